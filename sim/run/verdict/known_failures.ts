/**
 * Sets a run's known failures apart from its verdict. Everything above the runner therefore sees only new
 * violations: a run that has no others passes, and one that has is reported and shrunk for the first of them.
 *
 * A violation is tolerated if
 *
 *     it matches an entry,
 *     its id is among the `consequences` of an entry that matched no later, or
 *     it only says that a phase failed because of a violation that matched.
 *
 * Any other violation is new, even if a known failure has caused it. To report a symptom costs the user one
 * more word in an entry, whereas to hide a second bug defeats the test.
 */
import { type MessageField, msg } from '../../base/message.ts';
import { entriesBesides, type FailurePattern, type KnownFailure } from '../../trace/known_failure.ts';
import { redactText } from '../../trace/redact.ts';
import type { Verdict } from '../../trace/run_info.ts';
import { type CheckResult, sourceLinesOf, type SourceLine, type Violation } from '../../trace/violation.ts';
import { fullySimulated, noFailure } from '../machines/process.ts';
import { readSourceLines } from '../world/location.ts';

/** Whether the violation agrees with every field of the pattern. */
export function matchesFailure(pattern: FailurePattern, violation: Violation): boolean {
  const { id, messageId, location, cause = {}, fields } = violation;
  const lines = sourceLinesOf(location);
  const chainMatches = (given: FailurePattern['code'], of: (line: SourceLine) => unknown): boolean =>
    [given ?? []].flat().every((wanted, at) => lines[at] !== undefined && of(lines[at]) === wanted.trim());
  const valuesMatch = (wanted: FailurePattern['fields'], values: Violation['fields']): boolean =>
    Object.entries(wanted ?? {}).every(([name, value]) => matchesValue(value, values[name]));
  return (
    (pattern.id === id || pattern.id === '*') &&
    (pattern.messageId ?? messageId) === messageId &&
    (pattern.file ?? location?.file) === location?.file &&
    valuesMatch(pattern.cause, cause) &&
    valuesMatch(pattern.fields, fields) &&
    chainMatches(pattern.function, (line) => line.function ?? '') &&
    chainMatches(pattern.code, codeAt)
  );
}

function matchesValue(wanted: MessageField, value: MessageField | undefined): boolean {
  if (typeof wanted !== 'string') return wanted === value;
  const text = textOf(value);
  const parts = wanted.split('*').map((part) => part.replaceAll(/[$()+.?[\\\]^{|}]/g, '\\$&'));
  return text !== undefined && new RegExp(`^${parts.join('.*')}$`, 's').test(text);
}

/** A nested message counts only if it is the user's own text, because detcd's wording may change. */
function textOf(value: MessageField | undefined): string | undefined {
  if (typeof value === 'string') return value;
  const isNested = typeof value === 'object' && value !== null && 'messageId' in value;
  return isNested && value.messageId === 'verbatim' ? value.message : undefined;
}

function codeAt(line: SourceLine): string | undefined {
  return readSourceLines(line)?.[line.line - 1]?.trim();
}

/** The known failures that apply to one run. */
export class KnownFailures {
  private readonly listed: readonly KnownFailure[];
  private readonly entries: readonly KnownFailure[];

  /** The user has `listed` some, and services have `supplied` others. */
  constructor(listed: readonly KnownFailure[], supplied: readonly KnownFailure[]) {
    this.listed = entriesBesides(listed);
    this.entries = entriesBesides([...listed, ...supplied]);
  }

  /** Returns the entries that match. None matches if a program could not be simulated. */
  matching(violation: Violation): KnownFailure[] {
    if (violation.id === fullySimulated.id) return [];
    return this.entries.filter((entry) => matchesFailure(entry, violation));
  }

  /** Returns the verdict without its known violations, and with the count of each entry. */
  applyTo(verdict: Verdict): Verdict {
    if (this.entries.length === 0) return verdict;
    const matches = verdict.violations.flatMap((known) =>
      this.matching(known).map((entry) => ({ entry, known })),
    );
    const excuseFor = (violation: Violation): KnownFailure | undefined =>
      matches.find(({ entry, known }) => violation === known || followsFrom(violation, known, entry))?.entry;
    const violations = verdict.violations.filter((each) => excuseFor(each) === undefined);
    const checks = verdict.checks.map((check): CheckResult => {
      // A failure that the user has listed can end a run before a check is decided. That must not stop the
      // search. A run goes on after those of a service, so they explain no undecided check.
      if (check.status === 'unknown' && matches.some(({ entry }) => this.listed.includes(entry)))
        return { ...check, status: 'not exercised' };
      const own = verdict.violations.find(({ id }) => id === check.id);
      const entry = own && excuseFor(own);
      if (entry === undefined || violations.some(({ id }) => id === check.id)) return check;
      const detail = msg('known/reason', 'known: {reason}', { reason: entry.reason });
      return { ...check, status: 'known failure', detail };
    });
    const withHint = (violation: Violation): Violation => {
      const earlier = matches.find(
        ({ entry, known }) =>
          this.listed.includes(entry) && known.atNs <= violation.atNs && known.id !== violation.id,
      );
      // A crash is better served by its own entry, which is narrower.
      if (earlier === undefined || [fullySimulated.id, noFailure.id].includes(violation.id)) return violation;
      const hint = msg(
        'known/earlier',
        'This run had a known failure at {atNs}: {reason}. If that is the cause, add "{id}" to its `consequences`.',
        { atNs: earlier.known.atNs, reason: earlier.entry.reason, id: violation.id },
      );
      return { ...violation, details: [hint, ...violation.details] };
    };
    // The user cannot remove a service's entry, so it is listed only if it occurred.
    const knownFailures = this.entries
      .map((entry) => ({ entry, runs: Number(matches.some((match) => match.entry === entry)) }))
      .filter(({ entry, runs }) => runs > 0 || this.listed.includes(entry));
    const isDecided = checks.every(({ status }) => status !== 'violated' && status !== 'unknown');
    return {
      ...verdict,
      passed: violations.length === 0 && isDecided,
      checks,
      violations: violations.map(withHint),
      ...(knownFailures.length > 0 && { knownFailures }),
    };
  }
}

function followsFrom(violation: Violation, known: Violation, { consequences = [] }: KnownFailure): boolean {
  if (violation.id === fullySimulated.id || violation.atNs < known.atNs) return false;
  if (consequences.includes(violation.id)) return true;
  return (
    violation.messageId === 'workload/phase-failed' &&
    violation.evidence.includes(known.evidence.at(-1) ?? -1)
  );
}

/**
 * Returns the narrowest pattern that should also match this bug in other seeds, and after edits elsewhere in
 * its file. Returns undefined if the violation cannot be a known failure.
 */
export function patternOf(violation: Violation): FailurePattern | undefined {
  const { id, messageId, location, cause, operations, fields } = violation;
  if (id === fullySimulated.id) return undefined;
  // A history checker describes one bug as a stale read in one seed, and as a lost write in the next.
  if (operations.length > 0 && location === undefined) return { id, ...(cause && { cause }) };
  const lines = sourceLinesOf(location);
  const code = lines.map((line) => codeAt(line) ?? '');
  const hasCode = lines.length > 0 && code.every((text) => text !== '' && redactText(text) === text);
  const isDistinct =
    hasCode &&
    lines.every((line, at) => readSourceLines(line)?.filter((each) => each.trim() === code[at]).length === 1);
  const names = lines.map((line) => line.function ?? '');
  // The user's text may vary with the seed, so it is used only if the code does not identify the failure.
  const textField = messageId === 'scenario/deadline' ? 'reason' : 'text';
  const text = isDistinct ? undefined : textOf(fields[textField]);
  // One line may call `none` for several topics.
  const [topic] =
    /^[a-z][a-z_-]*/i.exec(
      messageId === 'scenario/unexpected' ? redactText(textOf(fields['first']) ?? '') : '',
    ) ?? [];
  const stable = {
    ...(topic !== undefined && code[0]?.split('none(').length !== 2 && { first: `${topic}*` }),
    ...(messageId === 'process/uncaught-error' && { name: textOf(fields['name']) ?? '*' }),
    ...(text !== undefined && { [textField]: withoutValues(text) }),
  };
  return {
    id,
    ...(messageId !== 'verbatim' && messageId !== 'process/uncaught-error' && { messageId }),
    ...(location && { file: location.file }),
    ...(!isDistinct && names.some((name) => name !== '') && { function: chainOf(names) }),
    ...(hasCode && { code: chainOf(code) }),
    ...(cause && { cause }),
    ...(Object.keys(stable).length > 0 && { fields: stable }),
  };
}

function chainOf(items: readonly string[]): string | readonly string[] {
  return items.length === 1 ? (items[0] as string) : items;
}

/** Replaces further lines, credentials and words with digits by `*`. */
function withoutValues(text: string): string {
  const [line = ''] = text.split('\n');
  const redacted = redactText(line);
  let length = 0;
  while (length < line.length && line[length] === redacted[length]) length++;
  const kept = line.slice(0, length) + (length < text.length ? '*' : '');
  return kept.replaceAll(/[\w.-]+/g, (word) => (/\d/.test(word) ? '*' : word));
}
