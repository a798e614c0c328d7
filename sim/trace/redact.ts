/**
 * Removes credentials from a run before it is written, because reports and traces get shared. It works in two
 * passes. The first finds credentials by their context:
 *
 *     headers and fields     authorization, cookie, and names such as password, secret, token and api_key
 *     text                   `password=x`, `"token": "x"`, `Bearer x`, `scheme://user:x@host`, Redis's AUTH
 *     SQL                    `PASSWORD 'x'`, `crypt('x', ...)`, and the inserted value of a column with such
 *                            a name
 *     well-known formats     JSON web tokens, PEM private keys, and the keys of AWS, GitHub, Slack and Stripe
 *
 * The second also replaces every other occurrence of the longer values that the first has found. A numeric
 * `token` stays, because it is a fencing token. The faults' parameters stay, because a replay needs them.
 */
import type { ScheduledFault } from '../faults/schedule.ts';
import type { FaultTrigger } from '../faults/trigger.ts';
import type { RunFile } from './codec.ts';
import { Kind, kindSchemas, textArguments } from './kinds.ts';
import { Trace } from './trace.ts';

const placeholder = '[redacted]';
const names = String.raw`[\w-]{0,40}?(?:pass(?:word|wd|phrase)(?:[_-]?(?:hash|confirm(?:ation)?))?|[_-](?:pass|auth)|pwd|secret|token|(?:api|access|private|secret|signing|encryption|master|auth)[_-]?key|credentials?|authorization|cookie|session[_-]?id|signature)`;
const assigns = String.raw`(?:: string =|=>|[!=]==?|[:=]|\?\?|\|\|)`;
const secretName = new RegExp(`^(?:${names}|pass|auth)$`, 'i');
const mayHaveSecret =
  /pass|pwd|secret|token|key|credential|auth|cookie|session|signature|setuser|bearer|basic|crypt|:\/\/|eyJ|k_|gh._|_pat_|xox|AKIA|^[\w+/]{64}$/i;

/** In each pattern, the first group is kept and the second is the credential. */
const literalPatterns = [
  /()(-----BEGIN [A-Z ]*PRIVATE KEY-----[^]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$))/g,
  /()\b(eyJ[\w-]{8,}\.[\w-]*(?:\.[\w-]*)?)/g,
  /()\b((?:[sr]k_(?:live|test)|gh[pousr]|github_pat)_\w{12,}|xox[abprs]-[\w-]{10,}|AKIA[A-Z\d]{16})/g,
  // Logs and source excerpts split a PEM key into lines.
  /()(^(?=.*[a-z])(?=.*[A-Z])[A-Za-z\d+/]{64}$)/g,
  /(:\/\/[^\s/:@"']*:)([^\s/"']+)(?=@)/g,
  new RegExp(String.raw`(<${names}>)([^<]+)`, 'gi'),
  new RegExp(String.raw`(\bname="${names}"\s+)(\S+)`, 'gi'),
  /(\b(?:Bearer|Basic) )((?=[a-z]*[^a-z\s"'`$])[\w.~+/=-]{6,})/g,
  new RegExp(String.raw`(\b(?:${names}|pass)\\*["']?\]?\s*[:=]\s*\\+")((?:[^"\\]|\\+[^"\\])+)`, 'gi'),
  new RegExp(String.raw`(\b(?:${names}|pass)["']?\]?\s*${assigns}\s*")((?:[^"\\\n]|\\.)+)`, 'gi'),
  new RegExp(String.raw`(\b(?:${names}|pass)["']?\]?\s*${assigns}\s*')((?:[^'\\\n]|\\.)+)`, 'gi'),
  new RegExp(String.raw`(\b${names}["']?\s*[:=]\s*\x60)([^\x60$]+)(?=\x60)`, 'gi'),
  /(\bpassword\s+'|\bcrypt\(')((?:[^']|'')+)/gi,
  new RegExp(String.raw`([?&]${names}=)([^\s&"'\x60\\$]+)`, 'gi'),
];
/** These would also match ordinary code, such as `token: next()`, so source lines are exempt. */
const textPatterns = [
  ...literalPatterns,
  /(\b(?:authorization|cookie): )([^\s"'[{][^\r\n"']*)/gi,
  new RegExp(String.raw`(\b${names}(?:=(?!>)| = |"?: ?)|--${names} )([^\s&,;"'\x60\\[\]{}()]+)`, 'gi'),
  /(^(?:AUTH|auth|(?:HELLO|hello) \d+ (?:AUTH|auth)) )(\S+(?: \S+)?)$/g,
  /(^(?:HELLO|hello) \d+ (?:AUTH|auth) \S+ )(\S+)/g,
  /(\b(?:requirepass|masterauth|primaryauth) |^ACL SETUSER .*? >)([^\s"']+)/gi,
];

const insertPattern = /(\(([^()]*)\)\s*values\b)([^]*)/i;

/** A shorter value is too likely to occur in other text by chance. */
const spreadLengthMin = 6;
const spreadCountMax = 200;

class Redactor {
  private readonly found = new Set<string>();
  private spread: readonly string[] = [];

  /** From now on, the credentials that were found so far are replaced wherever they occur. */
  startSecondPass(): void {
    this.spread = [...this.found].slice(0, spreadCountMax).sort((a, b) => b.length - a.length);
  }

  /** Redacts a string. If it is JSON, it stays JSON. */
  text(text: string, patterns = textPatterns): string {
    if (!mayHaveSecret.test(text) && !this.spread.some((secret) => text.includes(secret))) return text;
    const parsed = parseObject(text);
    if (parsed !== undefined) {
      const redacted = JSON.stringify(this.value(parsed));
      return redacted === JSON.stringify(parsed) ? text : redacted;
    }
    // Known values go first, because a pattern may match only the first word of one.
    return patterns.reduce(
      (rest, pattern) =>
        rest.replace(pattern, (_, kept: string, secret: string) => kept + this.secret(kept, secret)),
      this.insertedValues(this.spread.reduce((rest, secret) => rest.replaceAll(secret, placeholder), text)),
    );
  }

  /** Redacts SQL's `(name, password) values ('ann', 'x')`, which may be cut off anywhere after `values`. */
  private insertedValues(text: string): string {
    return text.replace(insertPattern, (_, head: string, list: string, rows: string) => {
      const columns = list.split(',').map((name) => name.replaceAll(/[\s"`]/g, ''));
      let [depth, at] = [0, 0];
      const redact = (token: string): string => {
        if (token === '(' && depth++ === 0) at = 0;
        else if (token === ')') depth--;
        else if (token === ',' && depth === 1) at++;
        const column = columns[at] ?? '';
        const isSecret = token.startsWith("'") && depth > 0 && secretName.test(column);
        return isSecret ? `'${this.secret(column, token.replaceAll(/^'|'$/g, ''))}'` : token;
      };
      return head + rows.replaceAll(/'(?:[^']|'')*'?|[(),]/g, redact);
    });
  }

  /** Redacts plain JSON data. `name` is the field that holds it. */
  value(value: unknown, name = ''): unknown {
    if (typeof value === 'string')
      return secretName.test(name)
        ? this.secret(name, value)
        : this.text(value, name === 'lines' ? literalPatterns : textPatterns);
    if (typeof value === 'number' && secretName.test(name) && this.secret(name, `${value}`) === placeholder)
      return placeholder;
    if (typeof value !== 'object' || value === null) return value;
    if (!Array.isArray(value))
      return Object.fromEntries(
        Object.entries(value).map(([key, each]) => [
          key,
          // The fields of a message have our own names, and `token` is a fencing token or an id there.
          this.value(each, name === 'fields' && key === 'token' ? '' : key),
        ]),
      );
    const isPairList = name === 'headers' || name === 'fields';
    return value.map((each) =>
      isPairList && Array.isArray(each)
        ? [each[0], this.value(each[1], `${each[0]}`)]
        : this.value(each, name),
    );
  }

  private secret(context: string, value: string): string {
    const isHarmless = /^(?:true|false|null|undefined|string|)$/.test(value) || value.startsWith(placeholder);
    if (isHarmless || (/token/i.test(context) && /^\d+n?$/.test(value))) return value;
    // The parts of `Bearer x` and of `a=x; b=y` may each turn up alone. A plain word may be prose.
    for (const part of [value, ...value.split(/^(?:Bearer|Basic) |(?:^|; ?)[\w-]+=(?=.)/)])
      if (part.length >= spreadLengthMin && !/^(?:[A-Z]?[a-z]+|\d+|\/.*)$/.test(part)) this.found.add(part);
    return placeholder;
  }
}

const jsonLengthMax = 100_000;

function parseObject(text: string): unknown {
  if (!text.startsWith('{') || text.length > jsonLengthMax) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/**
 * Returns the run without credentials. If that changes a string of the trace, the result has a
 * `redactedDigest`. Its `digest` is still that of the run. The credentials among the variables of
 * `environments` are also replaced.
 */
export function redactRun({ info, trace }: RunFile, environments: readonly object[] = []): RunFile {
  const redactor = new Redactor();
  redactor.value(environments);
  const { verdict, explanation, detail, input, activity, warnings } = info;
  const shown = JSON.parse(
    JSON.stringify({ verdict, explanation, detail, input, activity, warnings }),
  ) as object;
  const faultTexts = new Set<number>();
  for (let event = 0; event < trace.length; event++)
    if (trace.kinds[event] === Kind.fault) faultTexts.add(trace.arg(event, 0));
  // A trigger may quote a log line, of which a replay needs only the first word.
  const redactFault = (fault: ScheduledFault): ScheduledFault =>
    fault.trigger === undefined
      ? fault
      : { ...fault, trigger: redactor.value(fault.trigger) as FaultTrigger };
  const redactAll = () => ({
    fields: { ...(redactor.value(shown) as object), faultSchedule: info.faultSchedule.map(redactFault) },
    strings: trace.strings.map((text, id) =>
      faultTexts.has(id)
        ? JSON.stringify(redactFault(JSON.parse(text) as ScheduledFault))
        : redactor.text(text),
    ),
  });
  redactAll();
  redactor.startSecondPass();
  const { fields, strings } = redactAll();
  if (strings.every((text, id) => text === trace.strings[id])) return { info: { ...info, ...fields }, trace };
  const copy = withStrings(trace, strings);
  return { info: { ...info, ...fields, redactedDigest: copy.digestText }, trace: copy };
}

/** Redacts a text that stands alone. */
export function redactText(text: string): string {
  return new Redactor().text(text);
}

/** Copies a trace with other strings. Two of them may have become equal, so their ids can change. */
function withStrings(trace: Trace, strings: readonly string[]): Trace {
  const copy = new Trace();
  const ids = strings.map((text) => copy.string(text));
  for (let event = 0; event < trace.length; event++) {
    const kind = trace.kinds[event] as number;
    copy.nowNs = trace.timesNs[event] as number;
    copy.begin(kind, trace.lanes[event] as number, trace.causes[event] as number);
    for (const [position, name] of (kindSchemas[kind]?.args ?? []).entries()) {
      const value = trace.arg(event, position);
      copy.argument(textArguments.has(name) ? (ids[value] ?? value) : value);
    }
  }
  return copy;
}
