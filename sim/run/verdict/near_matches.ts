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
 * A suspect line makes a passing test inconclusive. A line of another topic that a property reads is never
 * suspect, because the test accounts for it. Below, `wanted` is the topic in lower-case words.
 */
import { msg } from '../../base/message.ts';
import { editDistance } from '../../base/near_name.ts';
import type { NearMatch } from '../../trace/activity.ts';
import { argument, logLevelNames } from '../../trace/kinds.ts';
import type { LogLine, LogRecord } from '../world/logs.ts';
import type { World } from '../world/world.ts';

/** Matches a prefix such as `TypeError: ` or `[warn] `. */
const errorLabel =
  /^\W*(?:(?:uncaught|\w{0,30}(?:error|exception)|err|fatal|panic|bug|warn(?:ing)?|assertion failed|(?:invariant )?violat(?:ion|ed))\b(?: \[\w+\])?\W+){1,3}/i;
const denialBefore = /\b(?:no|not|never|non|without|zero|0)[ -](?:an? |any )?$/;
const denialAfter =
  /^\w*["']?(?:\s?[:=]\s?| )(?:['"]?0(?![.\d])|false\b|null\b|undefined\b|none\b|\[\]|''|"")/;
const featureWord =
  /\b(?:check(?:s|ing)?|detection|protection|handling|policy|enabled|disabled|passed|ok)\b/i;
const wordEnding = /^(?:e?[sd]|ing|ion)?(?![a-z\d])/;
/** Shorter words are often one edit away from an unrelated one: `lost` and `last`. */
const misspeltLengthMin = 7;
const exampleLengthMax = 200;
const settingName = /(?:log_?level|mode|policy|strategy)$/i;
const denialLengthMax = 16;
const fieldDepthMax = 2;
const levelArgument = argument('log', 'level');

/**
 * Finds the first line that is suspect, or else the first that mentions the topic. `firstFaultNs` is the time
 * of the first fault, after which even a correct program logs errors.
 */
export function findNearMatch(
  world: World,
  topic: string,
  firstFaultNs: number,
): Pick<NearMatch, 'hint' | 'isSuspect'> | undefined {
  const wanted = toLowerWords(topic);
  let firstMention: LogLine | undefined;
  // Candidates are the unread lines that may resemble the topic. There are none if the topic was logged.
  for (const candidate of findCandidates(world, topic)) {
    const { line } = candidate;
    if (isSuspect(candidate, wanted, firstFaultNs))
      return { isSuspect: true, hint: describeMatch(topic, line) };
    if (firstMention === undefined && mentions(toLowerWords(line.text), wanted)) firstMention = line;
  }
  if (firstMention === undefined) return undefined;
  return { isSuspect: false, hint: describeMatch(topic, firstMention) };
}

/** A log line with its parsed fields (`record`), and its text without prefixes and colours (`message`). */
interface Candidate {
  readonly line: LogLine;
  readonly record: LogRecord;
  readonly message: string;
  readonly hasErrorLevel: boolean;
}

/**
 * Yields the lines that contain the topic's first three letters, and that no property has read by a topic.
 * That cheap test spares a passing run most of the work. Yields nothing if the topic itself was logged.
 */
function* findCandidates({ logs, trace }: World, topic: string): Generator<Candidate> {
  const firstLetters = /^[a-z\d]{0,3}/.exec(toLowerWords(topic))?.[0] ?? '';
  const stem = new RegExp(firstLetters, 'i');
  // Fast path: skip the lookups below if no line can match.
  if (!logs.lines.some(({ text }) => stem.test(text))) return;
  const isSpeltCorrectly = logs.find(topic).length > 0;
  if (isSpeltCorrectly) return;
  // For each raw line, these have its parsed fields and its text without prefixes, at the same index.
  const allRecords = logs.find();
  const allMessages = logs.messages();
  const wholeLog = '';
  const namedTopics = logs.topicsRead.filter((each) => each.topic !== wholeLog);
  const alreadyRead = new Set(namedTopics.flatMap((each) => logs.find(each.topic)));
  for (const [at, line] of logs.lines.entries()) {
    const record = allRecords[at] as LogRecord;
    if (!stem.test(line.text) || alreadyRead.has(record)) continue;
    const hasErrorLevel = logLevelNames[trace.arg(line.event, levelArgument)] === 'error';
    yield { line, record, message: allMessages[at] as string, hasErrorLevel };
  }
}

/** Whether a line probably reports the wanted topic. The examples below are for `duplicate`. */
function isSuspect(candidate: Candidate, wanted: string, firstFaultNs: number): boolean {
  const { line, record, message, hasErrorLevel } = candidate;
  const isError = hasErrorLevel || errorLabel.test(message);
  // `Duplicate ticket` or `Error: duplicate ticket`. Both forms are tried, as a topic may look like a label.
  const unlabelled = message.replace(errorLabel, '');
  const startsWithTopic = [message, unlabelled].some((text) =>
    startsWithVariantOf(toLowerWords(text), wanted),
  );
  // `Duplicate detection enabled` reports no duplicate.
  const namesFeature = !isError && featureWord.test(message);
  if (startsWithTopic && !namesFeature) return true;
  // Otherwise the topic must occur, and not be denied, somewhere in the raw line, which includes all fields.
  if (!mentions(toLowerWords(line.text), wanted)) return false;
  // `Error: found a duplicate`. After a fault, even a correct program logs errors, so those prove nothing.
  if (isError && line.atNs < firstFaultNs) return true;
  // `issued { status: 'duplicate' }`
  return hasTopicInField(record, wanted);
}

/** Gives `lostUpdate`, `LOST_UPDATE` and `lost-update` the same form: `lost update`. */
function toLowerWords(text: string): string {
  const wordBreak = /(?<=[a-z])(?=[A-Z])|[_-]/g;
  return text.replaceAll(wordBreak, ' ').toLowerCase().trim();
}

/** Whether the text starts with the topic, allowing for another ending or one typo, and does not deny it. */
function startsWithVariantOf(text: string, wanted: string): boolean {
  if (text.startsWith(wanted)) return isAffirmed(text.slice(wanted.length));
  // A short word, or one with another initial, is often one edit from an unrelated word: `lost` and `cost`.
  if (wanted.length < misspeltLengthMin || text[0] !== wanted[0]) return false;
  // One typo makes the word at most one letter shorter or longer than the topic, as in `duplicte ticket`.
  const possibleEnds = [wanted.length - 1, wanted.length, wanted.length + 1];
  const wordEnd = possibleEnds.find((at) => !/[a-z]/.test(text.charAt(at)));
  if (wordEnd === undefined || denialAfter.test(text.slice(wordEnd))) return false;
  return editDistance(text.slice(0, wordEnd), wanted) <= 1;
}

/** Whether the text after a topic ends its word, perhaps with `s` or `ed`, and is no denial like `: 0`. */
function isAffirmed(rest: string): boolean {
  return wordEnding.test(rest) && !denialAfter.test(rest);
}

/** Whether the topic's first occurrence in the text is a word, and is not denied as in `no duplicate`. */
function mentions(text: string, wanted: string): boolean {
  const at = text.indexOf(wanted);
  if (at < 0) return false;
  const before = text.slice(Math.max(0, at - denialLengthMax), at);
  const startsWord = !/[a-z]$/.test(before);
  return startsWord && !denialBefore.test(before) && isAffirmed(text.slice(at + wanted.length));
}

/** Whether a log record has the topic as a flag (`isDuplicate: true`) or a value (`status: 'duplicate'`). */
function hasTopicInField(fields: object, wanted: string, depth = 0): boolean {
  return Object.entries(fields).some(([key, value]: [string, unknown]) => {
    // detcd adds these fields to every record, so they are not the program's report.
    if (depth === 0 && ['machine', 'process', 'text'].includes(key)) return false;
    // A setting such as `logLevel: 'error'` reports nothing.
    if (settingName.test(key)) return false;
    const flagName = toLowerWords(key).replace(/^(?:is|has|was) /, '');
    if (flagName === wanted) return value === true;
    if (typeof value === 'string')
      return startsWithVariantOf(toLowerWords(value.replace(errorLabel, '')), wanted);
    const isObject = typeof value === 'object' && value !== null;
    return isObject && depth < fieldDepthMax && hasTopicInField(value, wanted, depth + 1);
  });
}

/** Returns a hint that quotes the start of the line which resembles the topic. */
function describeMatch(topic: string, { machine, text }: LogLine): NearMatch['hint'] {
  // Twice the limit leaves enough text after its whitespace is collapsed.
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
