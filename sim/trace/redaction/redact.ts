/**
 * Removes credentials from a run before it is shown or written, because reports and traces get shared. This
 * is a best effort. The first pass finds credentials by their context:
 *
 *     headers and fields     authorization, cookie, and names such as password, secret, token and api_key,
 *                            with everything that is nested under them
 *     keys of a store        the values of a key with such a name in its path, wherever they are quoted
 *     text                   `password=x`, `"token": "x"`, `Bearer x`, DSNs, signed URLs, Redis's AUTH
 *     SQL                    `PASSWORD 'x'`, `crypt('x', ...)`, and the values of a column with such a name
 *     well-known formats     JSON web tokens, PEM private keys, and the keys of some large vendors
 *
 * The second also replaces every other copy of the longer values that the first has found (known_secrets.ts).
 * A numeric `token` stays, because it is a fencing token. The faults' parameters stay, because a replay needs
 * them.
 *
 * The strings come from the program under test, so every pattern must take linear time: an unbounded
 * repetition that can fail must not be able to run over the start of the next attempt.
 */
import type { ScheduledFault } from '../../faults/schedule.ts';
import type { RunFile } from '../codec.ts';
import { argument, Kind } from '../kinds.ts';
import { KnownSecrets, secretLengthMin } from './known_secrets.ts';
import { findKeyParts, mayHaveKey, privateKeyPattern } from './private_keys.ts';
import { isLogLine } from '../replay_match.ts';
import type { RunInfo } from '../run_info.ts';
import { isSensitiveName, keyNames, names, sensitivePartsOf } from './sensitive_names.ts';
import { replaceLiterals } from './sql_literals.ts';
import { type Trace, withStrings } from '../trace.ts';
import { parseExactJson } from '../literals.ts';
import { isMessage } from '../../base/message.ts';

const placeholder = '[redacted]';
const prefix = String.raw`[\w.-]{0,40}?`;
/** These names also occur in prose, so they count only before a quoted or nested value. */
const quotedNames = String.raw`(?:${names}|\b(?:pass|otp))`;
const assigns = String.raw`(?:: string =|=>|[!=]==?|[:=]|\?\?|\|\|)`;
/** Under a sensitive name, the values of these fields are replaced, but their other copies are not. */
const descriptiveName =
  /(?:user|name|login|mail|id|type|kind|host|url|uri|path|scope|role|owner|holder|region|at)s?$/i;
/** Rules out most strings with one search. Every pattern needs one of these parts. */
const mayHaveSecret = new RegExp(
  String.raw`pass|pwd|secret|token|${keyNames}|----|cred|auth|cookie|session|sig|setuser|bearer|basic|crypt|jwt|hmac|otp|csrf|assertion|identified|@|eyJ|LS0t|k_|gh._|_pat_|xox|AKIA|AIza|hooks[./]|sk-|/bot|^[\w+/]{64}$`,
  'i',
);

/** In each pattern, the first group is kept and the second is the credential. */
function compilePatterns() {
  const source = [
    new RegExp(`()(${privateKeyPattern})`, 'g'),
    /()(?<![\w-])(eyJ[\w-]{8,}\.[\w-]*(?:\.[\w-]*)?)/g,
    /()\b((?:[sr]k_(?:live|test)|gh[pousr]|github_pat)_\w{12,}|xox[abprs]-[\w-]{10,}|AKIA[A-Z\d]{16}|AIza[\w-]{35})/g,
    /(hooks\.slack\.com\/services\/)([\w/]+)/g,
    /(\/api\/webhooks\/\d+\/)([\w-]{20,})/g,
    /(\/bot)(\d{1,16}:[\w-]{20,})/g,
    /()(?<![\w-])(sk-[\w-]{20,})/g,
    // An excerpt may have a PEM key's line without its BEGIN. A path such as tmp/TestAdd1/001 looks like one.
    /()(^(?!\/?[a-z]{3,}\/)(?=.*[a-z])(?=.*[A-Z])[A-Za-z\d+/]{64}$)/g,
    // DSNs: a URL with a password or with only a key, Go's MySQL driver, and Oracle.
    /(:\/\/[^\s/:@"']*:)([^\s/"']+)(?=@)/g,
    /(:\/\/)(\w{20,})(?=@)/g,
    /((?<![\w.-])[\w.-]{1,64}:)(?!\/\/)([^\s"'`]{1,128}?)(?=@(?:(?:tcp[46]?|unix|cloudsql)\(|\/))/g,
    /(\boracle:\w{1,8}:\w+\/)([^\s"'@]{1,128})(?=@)/g,
    new RegExp(String.raw`(<${prefix}${names}>)([^<]+)`, 'gi'),
    new RegExp(String.raw`(\bname="${prefix}${names}"\s+)(\S+)`, 'gi'),
    /(\b(?:Bearer|Basic) )((?=[a-z]*[^a-z\s"'`$])[\w.~+/=-]{6,})/g,
    new RegExp(String.raw`(${quotedNames}\\*["']?\]?\s*[:=]\s*\\+")((?:[^"\\]|\\+[^"\\])+)`, 'gi'),
    new RegExp(String.raw`(${quotedNames}["']?\]?\s*${assigns}\s*")((?:[^"\\\n]|\\.)+)`, 'gi'),
    new RegExp(String.raw`(${quotedNames}["']?\]?\s*${assigns}\s*')((?:[^'\\\n]|\\.)+)`, 'gi'),
    new RegExp(String.raw`(${names}["']?\s*[:=]\s*\x60)([^\x60$]+)(?=\x60)`, 'gi'),
    /(\b(?:password|identified by)\s+'|\bcrypt\(')((?:[^']|'')+)/gi,
    new RegExp(
      String.raw`((?:[?&;]|\\u0026)(?:${prefix}${names}|sig|hmac|auth|pass|otp)=)([^\s&;"'\x60\\$]+)`,
      'gi',
    ),
  ];
  // These would also match ordinary code, such as `token: next()`, so source lines are exempt.
  const text = [
    ...source,
    /(\b(?:authorization|cookie): )([^\s"'[{][^\r\n"']*)/gi,
    // Postgres quotes the value that violates a constraint.
    new RegExp(String.raw`(\(${prefix}${names}\)=\()([^)]+)`, 'gi'),
    new RegExp(
      String.raw`(${names}(?:=(?!>)| = |"?: ?)|--${prefix}${names} )([^\s&,;"'\x60\\[\]{}()]+)`,
      'gi',
    ),
    // Redis's commands. `auth enable` is one of etcd's.
    /(^(?:AUTH|auth(?! (?:enable|disable|status)$)|(?:HELLO|hello) \d+ (?:AUTH|auth)) )(\S+(?: \S+)?)$/g,
    /(^(?:HELLO|hello) \d+ (?:AUTH|auth) \S+ )(\S+)/g,
    /(\b(?:requirepass|masterauth|primaryauth) |^ACL SETUSER .*? >)([^\s"']+)/gi,
  ];
  // The start of a printed object or list, possibly after its type: `secret: Map(1) {`, `Tokens:[]string{`.
  const subtree = new RegExp(
    String.raw`((?:${quotedNames}|\b(?:auth|creds))(?:' =>|\\*["']?\s*[:=])\s*)(?:(?:(?:&|\[\])?[\w.]{1,40}(?:\(\d+\))? ?|\[Object: null prototype\] )?\{|(?:map)?\[)`,
    'gi',
  );
  return { source, text, subtree };
}

let patterns: ReturnType<typeof compilePatterns> | undefined;

/** Deeper data is replaced as a whole, so that it cannot overflow the stack. */
const depthMax = 64;
/** The fields of detcd's own data that identify a property, a message or a group of failures. */
const identifiers = new Set(['id', 'messageId', 'property', 'signature', 'digest']);

/** The fields that hold a value of the `key` next to them. */
const valueFields = new Set(['value', 'expected']);

/** The place of a value in a tree of data. */
interface Place {
  /** The field that holds it. */
  readonly name: string;
  /** The sensitive name that it is nested under, if any. */
  readonly under?: string | undefined;
  /** Whether detcd chose the name, as opposed to the program under test. */
  readonly isOwn: boolean;
  readonly depth: number;
}

/** Redacts strings and data. It remembers the credentials that it finds, and replaces their later copies. */
export class Redactor {
  private readonly known = new KnownSecrets();
  /** The texts that were between the BEGIN and the END of a private key. */
  private readonly keyLines = new Set<string>();
  /** The values of a store's sensitive keys. Unlike `known`, this has the short ones and the plain words. */
  private readonly stored = new Set<string>();
  /** Set while credentials are only collected. A replaced copy would hide the context of the next. */
  private isLearning = false;
  private isLearningSettings = false;

  /** `settings` has the environments, arguments and files of the programs. Their credentials are known. */
  constructor(settings: readonly object[] = []) {
    this.isLearningSettings = true;
    this.learn(() => this.value(settings, { name: '', isOwn: false, depth: 0 }));
    this.isLearningSettings = false;
  }

  /** Collects the credentials of a run. */
  learnFrom({ info, trace }: RunFile): this {
    this.learn(() => {
      for (const lines of linesByLane(trace)) this.learnKeys(lines);
      this.learnReads(trace);
      this.info(info);
      for (const text of trace.strings) this.text(text);
    });
    return this;
  }

  /** Redacts detcd's own plain data, such as violations or lines of a report. Ids and digests stay. */
  redact<Data>(data: Data): Data {
    const redact = (): Data => this.value(data, { name: '', isOwn: true, depth: 0 }) as Data;
    this.learn(redact);
    return redact();
  }

  /** Redacts the parts of a run's description that can quote the program. */
  info(info: RunInfo): RunInfo {
    const { verdict, explanation, detail, input, activity, warnings, errors, obstacles } = info;
    const shown = Object.entries({
      verdict,
      explanation,
      detail,
      input,
      activity,
      warnings,
      errors,
      obstacles,
    }).flatMap(([name, value]) =>
      value === undefined ? [] : [[name, this.value(value, { name, isOwn: true, depth: 0 })]],
    );
    const faultSchedule = info.faultSchedule.map((fault) => this.fault(fault));
    return { ...info, ...(Object.fromEntries(shown) as object), faultSchedule };
  }

  /** A trigger may quote a log line, of which a replay needs only the first word. */
  fault(fault: ScheduledFault): ScheduledFault {
    const { trigger } = fault;
    return trigger?.text === undefined
      ? fault
      : { ...fault, trigger: { ...trigger, text: this.text(trigger.text) } };
  }

  /** Redacts a string. If it is JSON, it stays JSON. */
  text(text: string, depth = 0, isSource = false): string {
    if (this.isLearning) this.learnKeys([text]);
    // The client's name marks a note as a log line.
    else if (this.keyLines.has(text)) return (/^c\d+ /.exec(text)?.[0] ?? '') + placeholder;
    // Known values go first, because a pattern may match only the first word of one.
    const rest = this.isLearning ? text : this.replaceStored(this.known.replaceIn(text, placeholder));
    if (rest === text && !mayHaveSecret.test(text)) return text;
    const parsed = parseJson(text);
    if (parsed !== undefined) {
      const redacted = this.value(parsed, { name: '', isOwn: false, depth: depth + 1 });
      return redacted === parsed ? text : JSON.stringify(redacted);
    }
    patterns ??= compilePatterns();
    const withoutSql = replaceLiterals(rest, (column, value) =>
      isSensitiveName(column) && !(isSource && /^\d/.test(value)) ? this.secret(column, value) : value,
    );
    return (isSource ? patterns.source : patterns.text).reduce(
      (done, pattern) =>
        done.replace(pattern, (all, kept: string, secret: string, at: number) =>
          isOwnName(done.slice(Math.max(0, at - ownNameLengthMax), at) + kept, secret)
            ? all
            : kept + this.secret(kept, secret),
        ),
      this.subtrees(withoutSql, patterns.subtree, isSource),
    );
  }

  /** Redacts the keys and values of a store. */
  pairs(pairs: readonly (readonly [key: string, value: string])[]): [key: string, value: string][] {
    const redact = (): [string, string][] =>
      pairs.map(([key, value]) => [this.text(key), this.storedValue(key, value)]);
    this.learn(redact);
    return redact();
  }

  /** Returns the sensitive name in the path of a store's key, if there is one. */
  private sensitiveNameIn(key: string): string | undefined {
    const [under, next = ''] = sensitivePartsOf(key);
    // `tokens/ann` names an owner, and `tokens/f3Xk91LmQa7z` is itself the credential.
    if (under !== undefined && /^(?=.*\d[a-z])[\w+=-]{12,}$/i.test(next)) this.secret(under, next);
    return under;
  }

  /** Redacts the value of a store's key. */
  private storedValue<Value>(key: string, value: Value, depth = 0): Value | string {
    const under = this.sensitiveNameIn(key);
    if (under === undefined || typeof value !== 'string')
      return this.value(value, { name: 'value', under, isOwn: false, depth }) as Value;
    const shown = this.secret(under, value);
    if (shown !== value) this.stored.add(value);
    return shown;
  }

  /** Collects the values that were read from sensitive keys. A response does not repeat its key. */
  private learnReads(trace: Trace): void {
    const keys = new Map<number, string>();
    for (let event = 0; event < trace.length; event++) {
      const kind = trace.kinds[event];
      if (kind !== Kind.invoke && kind !== Kind.return) continue;
      const name = kind === Kind.invoke ? 'invoke' : 'return';
      const operation = trace.arg(event, argument(name, 'operation'));
      const key = keys.get(operation);
      if (name === 'return' && key === undefined) continue;
      const text = trace.text(event, argument(name, 'text'));
      if (key !== undefined)
        this.storedValue(key, (parseJson(`{"value":${text}}`) as { value?: unknown } | undefined)?.value);
      else if (mayHaveSecret.test(text)) {
        const { key: named } = Object(parseJson(text)) as { readonly key?: unknown };
        if (typeof named === 'string') keys.set(operation, named);
      }
    }
  }

  /** Replaces the stored values that a text quotes, or gives as `key = value`. */
  private replaceStored(text: string): string {
    if (this.stored.size === 0) return text;
    return text
      .replaceAll(/(?<=")[^"\\]+(?=\\*")(?!\\*":)/g, (value) =>
        this.stored.has(value) ? placeholder : value,
      )
      .replaceAll(/(?<![^\s(])([^\s(]{1,256}) = ([^\s,)]+)/g, (all, key: string, value: string) =>
        this.stored.has(value) && sensitivePartsOf(key).length > 0 ? `${key} = ${placeholder}` : all,
      );
  }

  private learnKeys(texts: readonly string[]): void {
    if (!texts.some(mayHaveKey)) return;
    const { lines, fragments } = findKeyParts(texts);
    for (const line of lines) this.keyLines.add(line);
    for (const fragment of fragments) if (fragment.length >= secretLengthMin) this.known.add(fragment);
  }

  private learn(visit: () => unknown): void {
    this.isLearning = true;
    visit();
    this.isLearning = false;
  }

  /** Replaces each printed object or list under a sensitive name. It may be cut off. */
  private subtrees(text: string, start: RegExp, isSource: boolean): string {
    let [result, done] = ['', 0];
    start.lastIndex = 0;
    for (let match = start.exec(text); match !== null; match = start.exec(text)) {
      const [, head = ''] = match;
      const { end, leaves } = scanSubtree(text, start.lastIndex);
      start.lastIndex = end;
      const secrets = leaves.filter(
        ({ name, value, isQuoted }) =>
          (isQuoted || !(isSource || /^(?:\d{1,3}|redacted|Object|Array)$/.test(value))) &&
          this.secret(head, value, !isSource && !descriptiveName.test(name)) !== value,
      );
      if (secrets.length === 0) continue;
      result += text.slice(done, match.index + head.length) + placeholder;
      done = end;
    }
    return result + text.slice(done);
  }

  /** Redacts plain data. Returns the same value if it has no credential. */
  private value(value: unknown, place: Place): unknown {
    const { name, isOwn, depth } = place;
    if (depth > depthMax) return placeholder;
    const isNamed = !isOwn && (isSensitiveName(name) || this.isSecretSetting(name, value));
    const under = isNamed ? name : place.under;
    if (valueFields.has(name) && !this.isLearning && this.stored.has(value as string)) return placeholder;
    if (typeof value === 'string')
      return under === undefined
        ? this.text(value, depth, isOwn && name === 'lines')
        : this.secret(under, value, isNamed || !descriptiveName.test(name));
    // A small number that is only nested under a sensitive name is a count or a version.
    if (typeof value === 'number' && under !== undefined && (isNamed || value >= 1000))
      return this.secret(under, `${value}`) === placeholder ? placeholder : value;
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) {
      if (this.isLearning) this.learnKeys(value.filter((each) => typeof each === 'string'));
      // A header is a pair of a name and a value.
      const isPair = value.length === 2 && typeof value[0] === 'string' && /^(?:headers|fields)$/.test(name);
      const items = value.map((each, at) =>
        this.value(
          each,
          isPair && at === 1
            ? { name: value[0] as string, under, isOwn: false, depth: depth + 1 }
            : { name, under, isOwn, depth: depth + 1 },
        ),
      );
      return items.every((each, at) => Object.is(each, value[at])) ? value : items;
    }
    const isOwnMessage = isMessage(value);
    const { key: storeKey } = value as { readonly key?: unknown };
    const isSensitive = typeof storeKey === 'string' && this.sensitiveNameIn(storeKey) !== undefined;
    let isChanged = false;
    const entries = Object.entries(value).map(([key, each]: [string, unknown]) => {
      // The fields of a message may have a user's names. But `token` is a fencing token or an id there.
      const isOwnKey = isOwnMessage || (isOwn && (name !== 'fields' || key === 'token'));
      if (isOwnKey && identifiers.has(key)) return [key, each];
      const shownKey = isOwnKey || this.isLearning ? key : this.known.replaceIn(key, placeholder);
      const redacted =
        isSensitive && valueFields.has(key)
          ? this.storedValue(storeKey, each, depth + 1)
          : this.value(each, { name: key, under, isOwn: isOwnKey, depth: depth + 1 });
      isChanged ||= shownKey !== key || !Object.is(redacted, each);
      return [shownKey, redacted];
    });
    return isChanged ? Object.fromEntries(entries) : value;
  }

  /** Whether a setting has a credential under a name that would be harmless in other data. */
  private isSecretSetting(name: string, value: unknown): boolean {
    if (!this.isLearningSettings || typeof value !== 'string') return false;
    if (/(?:^|[_-])(?:salt|pepper|pw)$/i.test(name)) return true;
    // The URL of a stub has no token.
    if (/webhook/i.test(name)) return value.split(/[/?=]/).some((part) => /^(?=.*\d)[\w-]{16,}$/.test(part));
    // `STRIPE_KEY` has a credential, and `LOCK_KEY` does not. Only the value tells them apart.
    return (
      /key$/i.test(name) &&
      /^(?:(?=.*[a-z])(?=.*[A-Z])(?=.*\d)\S{12,}|(?=.*\d\d|.*\d[a-z])[\w+=-]{12,}|[A-Za-z\d]{20,})$/.test(
        value,
      )
    );
  }

  /** Returns the replacement of a sensitive value. If `isSpread`, its copies are replaced too. */
  private secret(context: string, value: string, isSpread = true): string {
    if (/^(?:true|false|null|undefined|string|\[redacted\]|)$/.test(value)) return value;
    if (/token/i.test(context) && /^\d+n?$/.test(value)) return value;
    if (!this.isLearning || !isSpread) return placeholder;
    // The parts of `Bearer x` and of `a=x; b=y` may each turn up alone. A cookie's attributes are no secrets.
    const parts = value
      .replaceAll(/; ?(?:(?:path|domain|expires|max-age|samesite)=[^;]*|httponly|secure)/gi, '')
      .split(/^(?:Bearer|Basic|Token) |(?:^|; ?)[\w-]+=(?=[^=])|\[redacted\]/);
    // A plain word may be prose. In a setting it is not, but a short one such as `postgres` has other uses.
    const isPlain = (part: string): boolean =>
      /^(?:[A-Z]?[a-z]+|\d+)$/.test(part)
        ? !this.isLearningSettings || part.length < 9
        : /^\/[a-z]+(?:\/|$)/.test(part);
    for (const part of parts) if (part.length >= secretLengthMin && !isPlain(part)) this.known.add(part);
    return placeholder;
  }
}

/** Returns the log lines of each lane, in order. Returns none if no string has a private key. */
function linesByLane(trace: Trace): Iterable<string[]> {
  if (!trace.strings.some(mayHaveKey)) return [];
  const lanes = new Map<number | undefined, string[]>();
  for (let event = 0; event < trace.length; event++) {
    const kind = trace.kinds[event];
    if (kind !== Kind.log && !isLogLine(trace, event)) continue;
    const position = kind === Kind.log ? argument('log', 'text') : argument('note', 'text');
    lanes.getOrInsertComputed(trace.lanes[event], () => []).push(trace.text(event, position));
  }
  return lanes.values();
}

const ownNameLengthMax = 64;

/**
 * Whether a value only repeats the name before it, as in a help text's `APP_MASTER_KEY='masterKey'`. A single
 * word does not count, because `password` is a common password.
 */
function isOwnName(before: string, value: string): boolean {
  if (value.length > ownNameLengthMax || !/^[a-z_-]+$/i.test(value) || !/[a-z][A-Z]|\w[_-]\w/.test(value))
    return false;
  const lettersOf = (text: string): string => text.replaceAll(/[\W_]/g, '').toLowerCase();
  return lettersOf(before).endsWith(lettersOf(value));
}

function parseJson(text: string): unknown {
  // A failed parse is slow, and many log lines start with a bracket.
  if (!/^(?:\{\s*"|\[\s*["[{])/.test(text)) return undefined;
  try {
    return parseExactJson(text);
  } catch {
    return undefined;
  }
}

/** A value in a printed object or list. */
interface Leaf {
  /** The last field name before it. */
  readonly name: string;
  readonly value: string;
  readonly isQuoted: boolean;
}

/** Reads JSON, which may be escaped, or the output of `util.inspect` or of Go, after its first bracket. */
function scanSubtree(text: string, start: number): { end: number; leaves: Leaf[] } {
  const tokens = /[[\]{}]|(\\*["'`])|[^\s[\]{}"'`\\,:]+|\\+/g;
  const leaves: Leaf[] = [];
  let [depth, name] = [1, ''];
  tokens.lastIndex = start;
  for (let match = tokens.exec(text); match !== null; match = tokens.exec(text)) {
    const [token, quote] = match;
    if (token === '[' || token === '{') depth++;
    else if (token === ']' || token === '}') depth--;
    else if (quote !== undefined || !/^(?:\\|=>$)/.test(token)) {
      const end = quote === undefined ? tokens.lastIndex : endOfString(text, tokens.lastIndex, quote);
      const value = quote === undefined ? token : text.slice(tokens.lastIndex, end);
      tokens.lastIndex = Math.min(text.length, end + (quote?.length ?? 0));
      if (text[tokens.lastIndex] === ':' || text.startsWith(' =>', tokens.lastIndex)) name = value;
      else leaves.push({ name, value, isQuoted: quote !== undefined });
    }
    if (depth === 0) return { end: tokens.lastIndex, leaves };
  }
  return { end: text.length, leaves };
}

/** Returns the position of the closing quote, which has as many backslashes before it as the opening one. */
function endOfString(text: string, start: number, quote: string): number {
  for (let at = start, backslashes = 0; at < text.length; at++) {
    if (text[at] === quote.at(-1) && backslashes === quote.length - 1) return at - backslashes;
    backslashes = text[at] === '\\' ? backslashes + 1 : 0;
  }
  return text.length;
}

/**
 * Returns the run without credentials. If that changes a string of the trace, the result has a
 * `redactedDigest`. Its `digest` is still that of the run. `settings` is as for `Redactor`.
 */
export function redactRun(file: RunFile, settings: readonly object[] = []): RunFile {
  const { trace } = file;
  const redactor = new Redactor(settings).learnFrom(file);
  const info = redactor.info(file.info);
  const faultTexts = new Set<number>();
  for (let event = 0; event < trace.length; event++)
    if (trace.kinds[event] === Kind.fault) faultTexts.add(trace.arg(event, 0));
  const strings = trace.strings.map((text, id) =>
    faultTexts.has(id)
      ? JSON.stringify(redactor.fault(JSON.parse(text) as ScheduledFault))
      : redactor.text(text),
  );
  if (strings.every((text, id) => text === trace.strings[id])) return { info, trace };
  const copy = withStrings(trace, strings);
  return { info: { ...info, redactedDigest: copy.digestText }, trace: copy };
}

/** Redacts a text that stands alone. */
export function redactText(text: string): string {
  return new Redactor().redact(text);
}
