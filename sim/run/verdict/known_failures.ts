/**
 * Sets a run's known failures apart from its verdict. Everything above the runner therefore sees only new
 * violations: a run that has no others passes, and one that has is reported and shrunk for the first of them.
 *
 * A violation is tolerated if
 *
 *     it matches an entry,
 *     its id is among the `consequences` of an entry that matched no later,
 *     it only says that a phase failed because of a violation that matched, or
 *     it only says that the system did not recover, while such a violation keeps a process down
 *       (known_outage.ts).
 *
 * Any other violation is new, even if a known failure has caused it. To report a symptom costs the user one
 * more word in an entry, whereas to hide a second bug defeats the test.
 *
 * An entry is a pattern with a reason. A pattern selects violations by their property (`id`), by how
 * it was violated (`subject`, such as `duplicate`), their source lines, the `fields` of their message, and
 * their `cause`: labels that are the same in every seed, such as `{ operation: 'PUT' }`. A pattern quotes a
 * line's text (`code`), which survives edits that change its number. A line is quotable if it can be read and
 * has no secret.
 *
 * The user lists entries, and services may supply more. A match pairs an entry with a violation of this run
 * that it selects.
 */
import { matchesWildcards } from '../../base/wildcards.ts';
import { type MessageField, msg, renderField, verbatimText } from '../../base/message.ts';
import {
  entriesBesides,
  type FailurePattern,
  type KnownFailure,
  type SuggestedEntry,
} from '../../trace/known_failure.ts';
import { redactText } from '../../trace/redaction/redact.ts';
import type { Verdict } from '../../trace/run_info.ts';
import {
  hintDetail,
  type CheckResult,
  sourceLinesOf,
  type SourceLine,
  type Violation,
  violationKey,
} from '../../trace/violation.ts';
import { fullySimulated, noFailure as noCrashProperty } from '../machines/process.ts';
import { noSpin } from '../machines/spin.ts';
import { readSourceLines } from '../world/location.ts';
import { isProcessDown } from './known_outage.ts';

/** Whether the violation agrees with every field that the pattern has. The id `*` matches any property. */
export function matchesFailure(pattern: FailurePattern, violation: Violation): boolean {
  const { id, location, cause = {}, fields } = violation;
  const lines = sourceLinesOf(location);
  return (
    (pattern.id === id || pattern.id === '*') &&
    matchesSubjectPattern(pattern, violation) &&
    (pattern.file === undefined || pattern.file === location?.file) &&
    matchesValues(pattern.cause, cause) &&
    matchesValues(pattern.fields, fields) &&
    matchesCallChain(pattern.function, lines, functionNameAt) &&
    matchesCallChain(pattern.code, lines, codeAt)
  );
}

/** Whether the violation has the pattern's `subject`, `message` and `fieldNames`, where those are given. */
function matchesSubjectPattern(
  { subject, message, fieldNames }: FailurePattern,
  violation: Violation,
): boolean {
  // In a pattern, `subject: null` selects the violations that have no subject.
  const kind = violation.subject?.kind ?? null;
  if (subject !== undefined && subject !== kind) return false;
  // `message` matches only the user's own text, because detcd's wording may change.
  const userText = kind === 'userMessage' ? violation.message : undefined;
  if (message !== undefined && !matchesWildcards(message, userText)) return false;
  if (fieldNames === undefined) return true;
  const names = Object.keys(violation.fields);
  return names.length === fieldNames.length && names.every((name) => fieldNames.includes(name));
}

/**
 * Whether a call stack (`lines`, innermost first) starts with the wanted texts, such as function names. A
 * pattern that wants none accepts any stack.
 */
function matchesCallChain(
  wanted: FailurePattern['code'],
  lines: readonly SourceLine[],
  textAt: (line: SourceLine) => string | undefined,
): boolean {
  if (wanted === undefined) return true;
  const texts = typeof wanted === 'string' ? [wanted] : wanted;
  return texts.every((text, at) => lines[at] !== undefined && textAt(lines[at]) === text.trim());
}

/** Whether each wanted value equals the value with its name. A wanted string may have wildcards. */
function matchesValues(wanted: FailurePattern['fields'], values: Violation['fields']): boolean {
  return Object.entries(wanted ?? {}).every(([name, value]) =>
    typeof value === 'string' ? matchesWildcards(value, textOf(values[name])) : value === values[name],
  );
}

/** Returns a field's text. A nested message of detcd's own has none, because its wording may change. */
function textOf(value: MessageField | undefined): string | undefined {
  return typeof value === 'string' ? value : verbatimText(value);
}

/** Returns the name of the function that contains a line. A pattern writes an unnamed one as ''. */
const functionNameAt = (line: SourceLine): string => line.function ?? '';

/** Returns the source text of a line without its indentation, if its file can be read. */
function codeAt(line: SourceLine): string | undefined {
  return readSourceLines(line)?.[line.line - 1]?.trim();
}

/** A program that could not be simulated makes the whole run unreliable, so no entry may excuse that. */
const isNeverTolerated = ({ id }: Violation): boolean => id === fullySimulated.id;

/** An entry, and a violation that it matches. */
interface Match {
  readonly entry: KnownFailure;
  readonly known: Violation;
  /** Whether it keeps a process down after the faults. */
  readonly isOutage: boolean;
}

/** The known failures that apply to one run. */
export class KnownFailures {
  /** The known violation that keeps a process down after the faults, once there is one. */
  outage: Violation | undefined;
  private readonly userEntries: readonly KnownFailure[];
  private readonly entries: readonly KnownFailure[];

  /** The user has `listed` some, and services have `supplied` others. `entriesBesides` drops duplicates. */
  constructor(listed: readonly KnownFailure[], supplied: readonly KnownFailure[]) {
    this.userEntries = entriesBesides(listed);
    this.entries = entriesBesides([...listed, ...supplied]);
  }

  get isEmpty(): boolean {
    return this.entries.length === 0;
  }

  /** Returns the entries that match. None matches if a program could not be simulated. */
  matching(violation: Violation): KnownFailure[] {
    if (isNeverTolerated(violation)) return [];
    return this.entries.filter((entry) => matchesFailure(entry, violation));
  }

  /**
   * Returns the verdict without its tolerated violations, and with the count of each entry. It passes if no
   * violation is left, and no check is still violated or undecided (`unknown`).
   */
  applyTo(verdict: Verdict): Verdict {
    if (this.isEmpty) return verdict;
    // The verdict has copies of the world's violations.
    const outageKey = this.outage && violationKey(this.outage);
    const matches = verdict.violations.flatMap((violation) =>
      this.matching(violation).map((entry) => ({
        entry,
        known: violation,
        isOutage: violationKey(violation) === outageKey,
      })),
    );
    const newViolations = verdict.violations.filter(
      (each) => findToleratingEntry(each, matches) === undefined,
    );
    const checks = this.updateCheckStatuses(verdict, matches);
    const knownFailures = this.countEntries(matches);
    const areChecksAcceptable = checks.every(({ status }) => status !== 'violated' && status !== 'unknown');
    // A hint suggests editing an entry, which the user can do only with their own.
    const userMatches = matches.filter(({ entry }) => this.userEntries.includes(entry));
    return {
      ...verdict,
      passed: newViolations.length === 0 && areChecksAcceptable,
      checks,
      violations: newViolations.map((each) => withConsequenceHint(each, userMatches)),
      ...(knownFailures.length > 0 && { knownFailures }),
    };
  }

  /**
   * Gives the status `known failure` to the checks whose violations are all tolerated. A failure that the
   * user has listed, such as a crash, may leave other checks undecided (`unknown`), which would make the run
   * inconclusive. Those become `not exercised`, which lets it pass. A service's entries have no such effect,
   * because the user has not agreed to lose checks to them.
   */
  private updateCheckStatuses({ checks, violations }: Verdict, matches: readonly Match[]): CheckResult[] {
    const hasListedFailure = matches.some(({ entry }) => this.userEntries.includes(entry));
    return checks.map((check) =>
      check.status === 'unknown' && hasListedFailure
        ? { ...check, status: 'not exercised' }
        : withKnownStatus(check, violations, matches),
    );
  }

  /** Counts 1 run for each entry that matched. The user's other entries get 0, since they may be obsolete. */
  private countEntries(matches: readonly Match[]) {
    return this.entries
      .map((entry) => ({ entry, runs: matches.some((match) => match.entry === entry) ? 1 : 0 }))
      .filter(({ entry, runs }) => runs > 0 || this.userEntries.includes(entry));
  }
}

/** Finds the entry that matches the violation itself, or a known violation that has caused it. */
function findToleratingEntry(violation: Violation, matches: readonly Match[]): KnownFailure | undefined {
  return matches.find((match) => violation === match.known || isConsequence(violation, match))?.entry;
}

/**
 * Whether a violation follows from a known one: the entry lists it among its `consequences`, or it only
 * reports a phase or a recovery that the known one broke, as in "the setup failed" after a known crash.
 */
function isConsequence(violation: Violation, { entry, known, isOutage }: Match): boolean {
  if (isOutage && (violation.kind === 'liveness' || isProcessDown(violation))) return true;
  const precedesKnown = violation.atNs < known.atNs;
  if (isNeverTolerated(violation) || precedesKnown) return false;
  if (entry.consequences?.includes(violation.id) === true) return true;
  // A failed phase copies the evidence of its cause, which ends with that violation's own trace event.
  const citesKnown = violation.evidence.some((event) => event === known.evidence.at(-1));
  return violation.subject?.kind === 'failedPhase' && citesKnown;
}

/**
 * Gives a check the status `known failure` if it has violations, and all of them are tolerated. So it does if
 * the run has stopped waiting for it, because of a known outage.
 */
function withKnownStatus(
  check: CheckResult,
  all: readonly Violation[],
  matches: readonly Match[],
): CheckResult {
  const entries = all.filter(({ id }) => id === check.id).map((each) => findToleratingEntry(each, matches));
  const outage = matches.find(({ isOutage }) => isOutage);
  if (outage !== undefined && check.kind === 'liveness' && check.status === 'passed')
    entries.push(outage.entry);
  if (entries.length === 0) return check;
  const hasNewViolation = entries.includes(undefined);
  if (hasNewViolation) return check;
  const { reason } = entries[0] as KnownFailure;
  const detail = msg('known/reason', 'known: {reason}', { reason });
  return { ...check, status: 'known failure', detail };
}

/**
 * Whether a violation suits the `consequences` of another. A crash needs an entry of its own, because its id
 * would excuse every later crash.
 */
function mayFollowFrom(violation: Violation, cause: Violation): boolean {
  const { id, atNs } = violation;
  return cause.atNs <= atNs && id !== cause.id && id !== noCrashProperty.id && !isNeverTolerated(violation);
}

/** If a known failure of another property came first, adds a hint that it may be the violation's cause. */
function withConsequenceHint(violation: Violation, matches: readonly Match[]): Violation {
  const earlier = matches.find(({ known }) => mayFollowFrom(violation, known));
  if (earlier === undefined) return violation;
  const hint = msg(
    'known/earlier',
    'This run had a known failure at {atNs}: {reason}. If that is the cause, add "{id}" to its `consequences`.',
    { atNs: earlier.known.atNs, reason: earlier.entry.reason, id: violation.id },
  );
  return { ...violation, details: [hintDetail(hint), ...violation.details] };
}

/**
 * Returns the entries that together tolerate all of a run's violations, starting with that of the first. A
 * later violation becomes one of an entry's `consequences` if it can, and so still fails every run that lacks
 * that entry's failure.
 */
export function entriesFor(violations: readonly Violation[]): SuggestedEntry[] {
  const entries: SuggestedEntry[] = [];
  let uncovered = violations;
  for (const violation of violations) {
    if (!uncovered.includes(violation)) continue;
    const pattern = patternOf(violation);
    if (pattern === undefined) continue;
    uncovered = uncovered.filter((each) => !patternTolerates(pattern, violation, each));
    const followers = uncovered.filter((each) => mayFollowFrom(each, violation));
    const consequences = [...new Set(followers.map(({ id }) => id))];
    entries.push({ ...pattern, ...(consequences.length > 0 && { consequences }) });
    uncovered = uncovered.filter((each) => !followers.includes(each));
  }
  return entries;
}

/** Whether the pattern of `known` tolerates another violation, even if it lists no `consequences`. */
function patternTolerates(pattern: FailurePattern, known: Violation, other: Violation): boolean {
  const match = { entry: { ...pattern, reason: '' }, known, isOutage: isProcessDown(known) };
  return matchesFailure(pattern, other) || isConsequence(other, match);
}

/**
 * Returns the narrowest pattern that should also match this bug in other seeds, and after edits elsewhere in
 * its file, such as `{ id: 'scenario/check', subject: 'duplicate', file: 'a.ts', code: 'unique(ids);' }`.
 * Returns undefined if the violation cannot be a known failure.
 */
export function patternOf(violation: Violation): FailurePattern | undefined {
  const { id, location, cause, operations } = violation;
  if (isNeverTolerated(violation)) return undefined;
  // A history checker describes one bug as a stale read in one seed, and as a lost write in the next. So
  // only its property and its `cause`, which are stable, go into the pattern.
  const isFromHistoryChecker = operations.length > 0 && location === undefined;
  // The line of a spin comes from samples of the stack, so it may differ even for the same seed.
  if (isFromHistoryChecker || id === noSpin.id) return { id, ...(cause && { cause }) };
  const lines = sourceLinesOf(location);
  const code = quotableCodeOf(lines);
  const functions = lines.map(functionNameAt);
  // Function names narrow down `code` that is ambiguous, and replace code that is not quotable.
  const needsFunctions = !isIdentifiedByCode(lines) && functions.some((name) => name !== '');
  const fields = stableFieldsOf(violation);
  return {
    id,
    ...subjectPatternOf(violation),
    ...(location && { file: location.file }),
    ...(needsFunctions && { function: unwrapSingle(functions) }),
    ...(code && { code: unwrapSingle(code) }),
    ...(cause && { cause }),
    ...(Object.keys(fields).length > 0 && { fields }),
  };
}

/**
 * Returns the part of a pattern that tells this kind of failure from the others of its property:
 *
 *     an uncaught error, a plain string   nothing: the rest of the pattern quotes its code or its text
 *     a user's message with fields        its wording: { message: 'member * is down' }
 *     one of the runner's own checks      its subject, which is unique: { subject: 'duplicate' }
 *     any other                           also its fields' names: its subject may be missing or ambiguous
 */
function subjectPatternOf(violation: Violation): Pick<FailurePattern, 'subject' | 'message' | 'fieldNames'> {
  const { scope, fields } = violation;
  const subject = violation.subject?.kind ?? null;
  const isPlainString = subject === null && verbatimText(violation) !== undefined;
  if (subject === 'uncaughtError' || isPlainString) return {};
  if (subject === 'userMessage') return { message: withoutFieldValues(violation) };
  const isFromRunner = scope === 'process' || scope === 'workload' || scope === 'scenario';
  if (isFromRunner && subject !== null) return { subject };
  return { subject, fieldNames: Object.keys(fields) };
}

/** Returns patterns for those fields of a violation that should be the same in every seed with its bug. */
function stableFieldsOf(violation: Violation): Record<string, string> {
  const { subject, fields } = violation;
  // An uncaught error has its class, such as `TypeError`, in the field `name`. `*` accepts any class.
  const errorClass = subject?.kind === 'uncaughtError' ? { name: textOf(fields['name']) ?? '*' } : undefined;
  return { ...topicPatternOf(violation), ...errorClass, ...textPatternOf(violation) };
}

/**
 * For a failure of `none(logs(topic))`, returns a pattern that keeps the entry from excusing other topics. If
 * the first line found was `corrupted page 7`, that is `{ first: 'corrupted*' }`. It is not needed if the
 * source line has a single `none`, because the line then implies the topic.
 */
function topicPatternOf({ subject, location, fields }: Violation): Record<string, string> {
  if (subject?.kind !== 'unexpectedItem' || callsNoneOnce(sourceLinesOf(location)[0])) return {};
  const firstWord = /^[a-z][a-z_-]*/i;
  const unexpectedLine = redactText(textOf(fields['first']) ?? '');
  const topic = firstWord.exec(unexpectedLine)?.[0];
  return topic === undefined ? {} : { first: `${topic}*` };
}

/**
 * Returns a pattern for the user's text in a violation, such as `{ text: 'job * is lost' }`. The text may
 * vary between seeds, so it is used only if the source lines do not identify the failure.
 */
function textPatternOf({ subject, location, fields }: Violation): Record<string, string> {
  // The message of a missed deadline quotes the user's text as its `reason`.
  const field = subject?.kind === 'missedDeadline' ? 'reason' : 'text';
  const text = textOf(fields[field]);
  if (text === undefined || isIdentifiedByCode(sourceLinesOf(location))) return {};
  return { [field]: maskNumbersAndSecrets(text) };
}

/** Whether the source line can be read and has exactly one call of `none`, so that it checks one topic. */
function callsNoneOnce(line: SourceLine | undefined): boolean {
  return line !== undefined && codeAt(line)?.match(/none\(/g)?.length === 1;
}

/** Returns the source text of each line. Undefined if there is none, or one is unreadable or has a secret. */
function quotableCodeOf(lines: readonly SourceLine[]): string[] | undefined {
  const code = lines.map((line) => codeAt(line) ?? '');
  return code.length > 0 && code.every((text) => text !== '' && redactText(text) === text) ? code : undefined;
}

/** Whether a pattern can quote each of the lines, and no other line of its file has the same text. */
function isIdentifiedByCode(lines: readonly SourceLine[]): boolean {
  const code = quotableCodeOf(lines);
  if (code === undefined) return false;
  return lines.every((line, at) => {
    const wholeFile = readSourceLines(line);
    return wholeFile?.filter((text) => text.trim() === code[at]).length === 1;
  });
}

/** Returns the only item of a list, or else the list. That keeps a printed entry short. */
function unwrapSingle(items: readonly string[]): string | readonly string[] {
  return items.length === 1 ? (items[0] as string) : items;
}

/** Returns the text of a user's message, with `*` for each field's value: `member * is down`. */
function withoutFieldValues({ message, fields }: Violation): string {
  const values = Object.entries(fields).map(([name, value]) => renderField(name, value));
  // The longest come first, because one value may be a part of another.
  const longestFirst = values.filter((value) => value !== '').sort((a, b) => b.length - a.length);
  return maskNumbersAndSecrets(longestFirst.reduce((text, value) => text.replaceAll(value, '*'), message));
}

/**
 * Turns a text into a pattern: `job 17 is lost` becomes `job * is lost`. A `*` replaces each word with a
 * digit, and everything from the first credential or line break on.
 */
function maskNumbersAndSecrets(text: string): string {
  const [line = ''] = text.split('\n');
  const redacted = redactText(line);
  // The first credential starts where redaction first changes the line.
  let safeLength = 0;
  while (safeLength < line.length && line[safeLength] === redacted[safeLength]) safeLength++;
  const kept = line.slice(0, safeLength) + (safeLength < text.length ? '*' : '');
  return kept.replaceAll(/[\w.-]+/g, (word) => (/\d/.test(word) ? '*' : word));
}
