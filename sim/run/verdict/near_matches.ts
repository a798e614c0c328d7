/**
 * Finds the lines that `none(logs(topic))` may have been meant to catch. For the topic `duplicate`:
 *
 *     Duplicate ticket, duplicates, duplicte     another case, ending or spelling     suspect
 *     Error: duplicate ticket                    the topic after an error's label     suspect
 *     issued { status: 'duplicate' }             a field's value                      suspect
 *     issued { duplicate: true }                 a field that is set                  suspect
 *     Error: found a duplicate                   inside an error                      suspect before faults
 *     Duplicate detection enabled                the name of a feature or a check     only a hint
 *     skipped a duplicate                        inside any other line                only a hint
 *     no duplicate, duplicates: 0                a denial                             no match
 *
 * A line of another topic that a property reads is never suspect, because the test accounts for it.
 */
import { msg } from '../../base/message.ts';
import { editDistance } from '../../base/near_name.ts';
import type { NearMatch } from '../../trace/activity.ts';
import { argument, logLevelNames } from '../../trace/kinds.ts';
import type { LogLine, LogRecord } from '../world/logs.ts';
import type { World } from '../world/world.ts';

const errorLabel =
  /^\W*(?:(?:uncaught|\w{0,30}(?:error|exception)|err|fatal|panic|bug|warn(?:ing)?|assertion failed|(?:invariant )?violat(?:ion|ed))\b(?: \[\w+\])?\W+){1,3}/i;
const denialBefore = /\b(?:no|not|never|non|without|zero|0)[ -](?:an? |any )?$/;
const denialAfter =
  /^\w*["']?(?:\s?[:=]\s?| )(?:['"]?0(?![.\d])|false\b|null\b|undefined\b|none\b|\[\]|''|"")/;
const harmless = /\b(?:check(?:s|ing)?|detection|protection|handling|policy|enabled|disabled|passed|ok)\b/i;
const endings = /^(?:e?[sd]|ing|ion)?(?![a-z\d])/;
/** Shorter words are often one edit away from an unrelated one: `lost` and `last`. */
const misspeltLengthMin = 7;
const exampleLengthMax = 200;
const denialLengthMax = 16;
const fieldDepthMax = 2;
const levelArgument = argument('log', 'level');

/**
 * If no log line has the topic, finds the first line that is suspect, or else the first that mentions the
 * topic. The top of this file has examples of both.
 */
export function findNearMatch(
  { logs, trace }: World,
  topic: string,
  firstFaultNs: number,
): Pick<NearMatch, 'hint' | 'isSuspect'> | undefined {
  const wanted = normalize(topic);
  // A search for the first three letters rules out most lines, so that a passing run hardly pays for this.
  const stem = new RegExp(/^[a-z\d]{0,3}/.exec(wanted)?.[0] ?? '', 'i');
  if (!logs.lines.some(({ text }) => stem.test(text)) || logs.find(topic).length > 0) return undefined;
  const [records, messages] = [logs.find(), logs.messages()];
  const read = new Set(logs.topicsRead.flatMap((each) => (each.topic === '' ? [] : logs.find(each.topic))));
  let mention: LogLine | undefined;
  for (const [at, line] of logs.lines.entries()) {
    const [record, message] = [records[at] as LogRecord, messages[at] as string];
    if (!stem.test(line.text) || read.has(record)) continue;
    const unlabelled = message.replace(errorLabel, '');
    const isError = unlabelled !== message || logLevelNames[trace.arg(line.event, levelArgument)] === 'error';
    const startsWithTopic = [message, unlabelled].some((text) => startsLike(normalize(text), wanted));
    const namesFeature = !isError && harmless.test(message);
    if (startsWithTopic && !namesFeature) return { isSuspect: true, hint: describeMatch(topic, line) };
    if (!mentions(normalize(line.text), wanted)) continue;
    const isErrorBeforeFaults = isError && line.atNs < firstFaultNs;
    if (isErrorBeforeFaults || hasTopicInField(record, wanted))
      return { isSuspect: true, hint: describeMatch(topic, line) };
    mention ??= line;
  }
  return mention && { isSuspect: false, hint: describeMatch(topic, mention) };
}

/** Gives `lostUpdate`, `LOST_UPDATE` and `lost-update` the same form. */
function normalize(text: string): string {
  return text
    .replaceAll(/(?<=[a-z])(?=[A-Z])|[_-]/g, ' ')
    .toLowerCase()
    .trim();
}

/** Whether the text starts with the topic, allowing for another ending or one typo, and does not deny it. */
function startsLike(text: string, wanted: string): boolean {
  if (text.startsWith(wanted)) return isAffirmed(text.slice(wanted.length));
  if (wanted.length < misspeltLengthMin || text[0] !== wanted[0]) return false;
  // One typo makes the word at most one letter shorter or longer than the topic.
  const rest = text.slice(wanted.length - 1).replace(/^[a-z]{0,2}/, '');
  const start = text.slice(0, text.length - rest.length);
  const isWholeWord = !/^[a-z]/.test(rest);
  return isWholeWord && !denialAfter.test(rest) && editDistance(start, wanted) <= 1;
}

/** Whether the text after a topic ends its word, and does not deny it. */
function isAffirmed(rest: string): boolean {
  return endings.test(rest) && !denialAfter.test(rest);
}

/** Whether the topic's first occurrence in the text is a word, and is not denied as in `no duplicate`. */
function mentions(text: string, wanted: string): boolean {
  const at = text.indexOf(wanted);
  const before = text.slice(Math.max(0, at - denialLengthMax), at);
  const startsWord = at >= 0 && !/[a-z]$/.test(before);
  return startsWord && !denialBefore.test(before) && isAffirmed(text.slice(at + wanted.length));
}

/** Whether a log record has the topic as a flag (`isDuplicate: true`) or a value (`status: 'duplicate'`). */
function hasTopicInField(fields: object, wanted: string, depth = 0): boolean {
  return Object.entries(fields).some(([key, value]: [string, unknown]) => {
    // detcd adds these fields to every record.
    if (depth === 0 && ['machine', 'process', 'text'].includes(key)) return false;
    // A setting such as `logLevel: 'error'` reports nothing.
    if (/(?:log_?level|mode|policy|strategy)$/i.test(key)) return false;
    if (normalize(key).replace(/^(?:is|has|was) /, '') === wanted) return value === true;
    if (typeof value === 'string') return startsLike(normalize(value.replace(errorLabel, '')), wanted);
    const isObject = typeof value === 'object' && value !== null;
    return isObject && depth < fieldDepthMax && hasTopicInField(value, wanted, depth + 1);
  });
}

/** Returns a hint that quotes the start of the line which resembles the topic. */
function describeMatch(topic: string, { machine, text }: LogLine): NearMatch['hint'] {
  const line = text.slice(0, 2 * exampleLengthMax).replaceAll(/\s+/g, ' ');
  // It cuts between words, because redaction might not recognize the start of a credential.
  const example =
    line.length <= exampleLengthMax
      ? line
      : `${line.slice(0, line.lastIndexOf(' ', exampleLengthMax) + 1)}...`;
  return msg('reads/near-match', 'no log has the topic `{topic}`, but {machine} logged `{example}`', {
    topic,
    machine,
    example,
  });
}
