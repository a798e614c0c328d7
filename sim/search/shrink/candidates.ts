/**
 * The shrinker's search state. A case is the editable input of a run: its sizes, faults and operations. A
 * candidate is a smaller case to try, and the control run of a case is that case without its faults.
 *
 * A case is verified if its full run has the target violation, which is the one being shrunk, and its control
 * run has no violation that the original's control run lacks. Only a verified case is ever reported.
 *
 * That is too expensive for every candidate, so candidates run as drafts: with a short recovery phase, and
 * without a control run. Now and then the last accepted draft is verified. If that fails, the search returns
 * to an earlier one that holds, and verifies every candidate from there on:
 *
 *     original   draft   draft   draft   draft
 *     verified           holds   fails   fails
 *                        `-- the search goes on here, without drafts
 *
 * Candidates are considered one by one, while worker threads prefetch: they run the upcoming ones in case
 * those are needed. `replays` simulates cases and caches their outcomes.
 */
import { assert } from '../../../core/base/assert.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { isAnnotation, withoutRecovery } from '../../faults/schedule.ts';
import type { RunFile } from '../../trace/codec.ts';
import { Kind } from '../../trace/kinds.ts';
import type { ClientLoad, RunInfo } from '../../trace/run_info.ts';
import { eventsOfKind } from '../../trace/trace.ts';
import { type Violation, violationKey } from '../../trace/violation.ts';
import { verbatimText } from '../../base/message.ts';
import { budgetFor, patienceFor, workOf } from '../budget.ts';
import { FaultAuthors } from './fault_authors.ts';
import { bisect } from './removal.ts';
import { caseOf, caseKey, type Outcome, type Replay, type Replays, type RunCase } from '../replays.ts';
import { selectFailure, selectorOf, withFailure } from '../../trace/failure.ts';

/** Returns the client's kept operation ranges, or null if it runs its whole script. */
export function operationRangesOf({ load }: RunCase, client: number): ClientLoad['operations'] | null {
  return load.find((each) => each.client === client)?.operations ?? null;
}

/** Returns a copy of the case in which the client runs only these operations. */
export function withOperations(
  runCase: RunCase,
  client: number,
  operations: ClientLoad['operations'],
): RunCase {
  const others = runCase.load.filter((each) => each.client !== client);
  const load = [...others, { client, operations }].sort((a, b) => a.client - b.client);
  return { ...runCase, load };
}

/** Whether the client has any operations left. */
export function isActive(runCase: RunCase, client: number): boolean {
  const ranges = operationRangesOf(runCase, client);
  const runsWholeScript = ranges === null;
  return runsWholeScript || ranges.length > 0;
}

/** Returns the numbers of the clients that have operations left. */
export function activeClients(runCase: RunCase): number[] {
  return Array.from({ length: runCase.clients }, (_, i) => i + 1).filter((client) =>
    isActive(runCase, client),
  );
}

/** A client operation's number and start time. */
export interface TimedOperation {
  readonly number: number;
  readonly atNs: number;
}

/** Merges consecutively numbered operations into ranges. */
export function rangesOf(operations: readonly TimedOperation[]): ClientLoad['operations'] {
  const ranges: { first: number; last: number; atNs: number }[] = [];
  for (const { number, atNs } of operations) {
    const range = ranges.at(-1);
    if (range !== undefined && range.last === number - 1) range.last = number;
    else ranges.push({ first: number, last: number, atNs });
  }
  return ranges;
}

/** Expands ranges into the numbers of their operations: 1-3 and 7-7 give 1, 2, 3, 7. */
export function numbersIn(ranges: ClientLoad['operations']): number[] {
  return ranges.flatMap(({ first, last }) => Array.from({ length: last - first + 1 }, (_, i) => first + i));
}

/**
 * Returns the run's violation whose `violationKey` is `target`, if any. It does not count if the same
 * property failed earlier at another source line, because the shrunk run would then report that other bug
 * first.
 */
export function findViolation({ verdict }: Pick<Outcome, 'verdict'>, target: string): Violation | undefined {
  const violations = verdict?.violations ?? [];
  const found = violations.find((violation) => violationKey(violation) === target);
  if (found === undefined) return undefined;
  // Without a source line, it is enough that a replay of the shrunk run would select this violation.
  const { id, location, cause = {} } = found;
  // The tests of a suite fail independently.
  const selector = location === undefined || 'test' in cause ? selectorOf(found) : { id };
  return found === selectFailure(violations, selector) ? found : undefined;
}

/** Whether two violations show the same bug. */
function isSameViolation(a: Violation, b: Violation): boolean {
  return violationKey(a) === violationKey(b) && distinguishingWords(a) === distinguishingWords(b);
}

/**
 * Returns the words that identify a violation that has only free text and no source line, such as a string
 * that a check returned. Values change as the run shrinks, so "job 7 ran twice" gives "job ran twice".
 * Returns the empty string for other violations, whose key is enough.
 */
function distinguishingWords(violation: Violation): string {
  const { location, subject, fields } = violation;
  // The free text is a thrown error's message, or else the violation's own if it has no template.
  const text = subject?.kind === 'uncaughtError' ? fields['text'] : verbatimText(violation);
  if (location !== undefined || typeof text !== 'string') return '';
  const word = /[\p{L}\p{N}_-]+/gu;
  const digit = /\d/;
  return [...new Set(text.match(word))].filter((each) => !digit.test(each)).join(' ');
}

export interface SearchOptions {
  /**
   * The most candidates to try (default: as many as budget.ts allows). Verification does not count. A search
   * whose runs are very long ends sooner.
   */
  readonly attempts?: number | undefined;
  /**
   * Whether to stop simplifying before `attempts` are used up, once that gains little (default false). The
   * removal of whole faults and the shrinking of an `input` never stop early.
   */
  readonly stopsEarly?: boolean;
  /** Whether an explanation follows. The runs that it can reuse are then recorded (default false). */
  readonly isExplained?: boolean;
  /** The stored run that the request replays. It has the strategies of the faults, which a replay lacks. */
  readonly recorded?: RunInfo | undefined;
  /** Called with each verified run, which is the smallest so far. */
  readonly onShrunk?: (file: RunFile) => void;
  /** Called after every attempt. */
  readonly onRun?: (search: Search) => void;
  /** Called before each candidate, until it returns a runner (default: nothing runs in parallel). */
  readonly parallel?: (search: Search) => ParallelRunner | undefined;
}

/** The result of a candidate's run, reduced to the parts that the search needs. */
export interface CandidateResult {
  readonly outcome: Outcome;
  /** The run, if it has the target violation. */
  readonly file: RunFile | null;
}

/**
 * Runs candidates ahead of the search, which still considers them one by one. So the result of a search does
 * not depend on the number of threads, or on which of them is faster.
 */
export interface ParallelRunner {
  /** The most candidates that it can run at the same time. */
  readonly width: number;
  /** Starts as many of these candidates as it can, in order. */
  start(candidates: readonly RunCase[]): void;
  /** Returns the result of a candidate that it has started, or undefined if the search must run it. */
  take(candidate: RunCase): CandidateResult | undefined;
}

/** Thrown when a draft does not hold. The search is then at a verified case, and makes no more drafts. */
export class MisleadingDraft extends Error {}

/** A case with the target violation, and its run. */
interface FailingCase {
  readonly case: RunCase;
  readonly file: RunFile;
}

/** A gain in duration or operations leaves at most this share of them. */
const gainShareMax = 2 / 3;

/** Whether a failing case is so much smaller than an earlier one that a reader would notice. */
function isGain(now: FailingCase, earlier: FailingCase): boolean {
  const countsOf = ({ case: each }: FailingCase): number[] => [
    each.faultSchedule.length,
    each.members,
    activeClients(each).length,
    Object.keys(each.knobs).length,
  ];
  const amountsOf = ({ case: each, file }: FailingCase): number[] => [
    each.durationMs,
    eventsOfKind(file.trace, 'invoke').length,
  ];
  const [counts, amounts] = [countsOf(earlier), amountsOf(earlier)];
  return (
    countsOf(now).some((count, i) => count < (counts[i] as number)) ||
    amountsOf(now).some((amount, i) => amount < gainShareMax * (amounts[i] as number))
  );
}

/**
 * Drafts are verified once they have cost this many full runs, so that an interrupted search has a result.
 */
const runsPerVerification = 8;

/** Holds the smallest failing run so far, and tries candidates to replace it. */
export class Search {
  readonly target: string;
  current: RunCase;
  /** The run of `current`, which may be a draft. */
  file: RunFile;
  violation: Violation;
  /** The number of candidates that ran. `accepted` counts those that reproduced the violation. */
  tried = 0;
  accepted = 0;
  /** The number of runs that were abandoned because they had too many events. */
  abandoned = 0;
  pass = '';
  /** Whether a script has derived the faults from the input, which then must not change without them. */
  doFaultsFollowInput = false;
  /** Whether the input lists the faults. A candidate with other faults is then skipped. */
  keepsFaults = false;
  /** The `recoveryMs` of drafts. Undefined while each candidate is verified. */
  draftRecoveryMs: number | undefined;
  /** The cases that were accepted and not refuted, in order, from the original one. */
  readonly history: RunCase[];
  readonly replays: Replays;
  readonly authors: FaultAuthors;
  /** The most candidates to try, or Infinity if only their work is limited. */
  readonly attempts: number;
  private readonly options: SearchOptions;
  private parallel: ParallelRunner | undefined;
  /** The work of its runs so far, in whichever thread. */
  work = 0;
  /** The run that `attemptPlayed` was last given. */
  private played: { readonly key: string; readonly result: CandidateResult } | undefined;
  private workMax: number;
  /** The last verified case, and the value of `work` at that time. */
  private verified: FailingCase & { readonly work: number };
  /** The case of the last gain, and the value of `work` at which to give up. Set while it may stop early. */
  private lastGain: (FailingCase & { readonly workMax: number }) | undefined;
  /** The key of each rejected candidate. */
  private readonly rejected = new Set<string>();
  private readonly original: { readonly case: RunCase; readonly violation: Violation };

  /** Starts from the original run of `replays`, whose `violation` becomes the target. */
  constructor(replays: Replays, violation: Violation, options: SearchOptions) {
    const file = replays.original;
    this.replays = replays;
    this.file = file;
    this.violation = violation;
    this.target = violationKey(violation);
    this.current = caseOf(file.info);
    this.original = { case: this.current, violation };
    this.options = options;
    this.authors = new FaultAuthors(options.recorded ?? file.info);
    this.history = [this.current];
    this.verified = { case: this.current, file, work: 0 };
    this.attempts = options.attempts ?? Infinity;
    this.workMax = this.attempts * budgetFor('attempt', file);
    this.cacheAsOwnControlIfFaultless(this.current);
  }

  /** The current run, with the target as its failure. */
  get best(): RunFile {
    return withFailure(this.authors.addTo(this.file), this.violation);
  }

  get isOutOfBudget(): boolean {
    return (
      this.tried >= this.attempts || this.work >= Math.min(this.workMax, this.lastGain?.workMax ?? Infinity)
    );
  }

  /** Starts to spend one share of the budget, unless the caller has set the number of attempts. */
  spendOn(purpose: Parameters<typeof budgetFor>[0]): void {
    if (this.options.attempts === undefined) this.workMax = this.work + budgetFor(purpose, this.file);
    this.lastGain = undefined;
    if (this.options.stopsEarly === true && purpose === 'simplifying') this.markGain();
  }

  /** Like `attempt`, for a candidate that the caller has just run, with the search's `draftRecoveryMs`. */
  attemptPlayed(candidate: RunCase, replay: Replay): boolean {
    this.played = { key: caseKey(this.drafted(candidate)), result: candidateResultOf(replay, this.target) };
    return this.attempt(candidate);
  }

  private markGain(): void {
    const workMax = this.work + patienceFor(this.replays.original);
    this.lastGain = { case: this.current, file: this.file, workMax };
  }

  /** Whether the current case has the violation as a draft. This is not an attempt. */
  failsAsDraft(): boolean {
    return this.run(this.drafted(this.current)).file !== null;
  }

  /** Verifies the current case if it is a draft. Throws MisleadingDraft if it does not hold. */
  verify(): void {
    const drafts = this.history.splice(this.history.indexOf(this.verified.case) + 1);
    // The number of drafts from the end that are given up. Giving up all of them always holds.
    const holdsWithout = (count: number): boolean => {
      const draft = drafts.at(-1 - count) as RunCase;
      const { file } = this.run(draft, [withoutFaults(draft)]);
      const holds = file !== null && this.isSameBug(file) && this.passesControl(draft);
      if (holds) this.verified = { case: draft, file, work: this.work };
      return holds;
    };
    if (drafts.length === 0) return;
    const refuted = holdsWithout(0) ? 0 : bisect(1, drafts.length, holdsWithout);
    this.history.push(...drafts.slice(0, drafts.length - refuted));
    this.accepted -= refuted;
    this.moveTo(this.verified);
    if (refuted < drafts.length) this.options.onShrunk?.(this.best);
    if (refuted === 0) return;
    this.draftRecoveryMs = undefined;
    throw new MisleadingDraft();
  }

  /** Calls `verify` if that costs little next to the drafts since the last call. */
  verifyIfDue(): void {
    if (this.work - this.verified.work > runsPerVerification * workOf(this.verified.file)) this.verify();
  }

  /** The current case in the form in which `file` has run it. */
  get simulatedCase(): RunCase {
    return this.file === this.verified.file ? this.current : this.drafted(this.current);
  }

  private get isDrafting(): boolean {
    return this.draftRecoveryMs !== undefined;
  }

  private drafted(runCase: RunCase): RunCase {
    const { draftRecoveryMs } = this;
    return draftRecoveryMs === undefined ? runCase : { ...runCase, draftRecoveryMs };
  }

  /** Runs a candidate, and returns whether it reproduces the violation. It is then the current case. */
  attempt(candidate: RunCase): boolean {
    return this.attemptFirst([candidate]) !== null;
  }

  /**
   * Runs candidates in order until one reproduces the violation, and makes that one the current case. Returns
   * its position, or null if none does. The result does not depend on the degree of parallelism. `allows` can
   * reject a run that reproduces the violation.
   */
  attemptFirst(candidates: Iterable<RunCase>, allows: RunFilter = () => true): number | null {
    for (const { next, upcoming } of this.withLookahead(this.untried(candidates))) {
      const failingRun = this.reproduce(this.drafted(next.candidate), upcoming);
      this.tried++;
      const isAccepted =
        failingRun !== null &&
        allows(failingRun) &&
        this.isSameBug(failingRun) &&
        (this.isDrafting || this.passesControl(next.candidate));
      if (isAccepted) this.accept(next.candidate, failingRun);
      else this.rejected.add(next.key);
      this.options.onRun?.(this);
      if (isAccepted) return next.position;
    }
    return null;
  }

  /**
   * Returns a candidate's run if it has the target violation, or else null. Meanwhile, other threads start on
   * the `upcoming` candidates.
   */
  private reproduce(candidate: RunCase, upcoming: readonly Candidate[]): RunFile | null {
    // Skip a candidate that is known to lack the violation. One that has it must run again for its trace.
    const cached = this.replays.known(candidate);
    if (cached !== undefined && findViolation(cached, this.target) === undefined) return null;
    const casesToPrefetch = upcoming.map((each) => this.drafted(each.candidate));
    // A spare thread starts the control run, which is needed if the candidate reproduces.
    const hasFaults = !candidate.faultSchedule.every(isAnnotation);
    if (hasFaults && !this.isDrafting) casesToPrefetch.push(withoutFaults(candidate));
    // The result has a file only if the run has the target violation.
    return this.run(candidate, casesToPrefetch).file;
  }

  /** Yields each candidate while the budget lasts, with an upcoming one for each worker to prefetch. */
  private *withLookahead(
    candidates: Iterator<Candidate, void>,
  ): Generator<{ next: Candidate; upcoming: readonly Candidate[] }> {
    const queue: Candidate[] = [];
    while (!this.isOutOfBudget) {
      // Keep requesting the workers, which may become available only in the middle of a search.
      this.parallel ??= this.options.parallel?.(this);
      const workerCount = this.parallel?.width ?? 0;
      const attemptsLeft = this.attempts - this.tried;
      const wantedLength = Math.min(1 + workerCount, attemptsLeft);
      queue.push(...take(candidates, wantedLength - queue.length));
      const next = queue.shift();
      if (next === undefined) return;
      yield { next, upcoming: queue };
    }
  }

  /** Yields the candidates with their positions, but not duplicates, rejected ones or the current case. */
  private *untried(candidates: Iterable<RunCase>): Generator<Candidate, void, undefined> {
    const seen = new Set([caseKey(this.drafted(this.current))]);
    let position = -1;
    for (const candidate of candidates) {
      position++;
      const key = caseKey(this.drafted(candidate));
      if (seen.has(key) || this.rejected.has(key)) continue;
      if (this.keepsFaults && faultsKey(candidate) !== faultsKey(this.current)) continue;
      seen.add(key);
      yield { candidate, key, position };
    }
  }

  /**
   * Returns a candidate's result, from another thread if one started it, and charges it to the budget. If
   * this thread must run it, the workers start on `casesToPrefetch` meanwhile.
   */
  private run(candidate: RunCase, casesToPrefetch: readonly RunCase[] = []): CandidateResult {
    const played = this.played?.key === caseKey(candidate) ? this.played.result : undefined;
    const result =
      played ?? this.parallel?.take(candidate) ?? this.runInThisThread(candidate, casesToPrefetch);
    this.replays.remember(candidate, result.outcome);
    const { isTooLong, work } = result.outcome;
    // The shrinker reports this count, because an abandoned run may hide a smaller failure.
    if (isTooLong) this.abandoned++;
    this.work += work;
    return result;
  }

  /** Simulates a candidate, while the other threads start on `casesToPrefetch`. */
  private runInThisThread(candidate: RunCase, casesToPrefetch: readonly RunCase[]): CandidateResult {
    const { replays } = this;
    this.parallel?.start(casesToPrefetch.filter((each) => replays.known(each) === undefined));
    // The explanation compares the failure with a run without faults, and can reuse this one's messages.
    const isControl = candidate.faultSchedule.length === 0 && candidate.draftRecoveryMs === undefined;
    const isRecorded = this.options.isExplained === true && isControl;
    return candidateResultOf(replays.run(candidate, isRecorded ? { capture: 'messages' } : {}), this.target);
  }

  /**
   * Whether a run has the original violation. Besides its key, that compares the words of a free text. The
   * run must exceed no further limit of the system, because a correct system could then fail too.
   */
  private isSameBug({ info }: RunFile): boolean {
    const [found, { violation }] = [findViolation(info, this.target), this.original];
    const limitsOf = ({ details }: Violation) => details.filter(({ role }) => role === 'beyondLimits').length;
    return found !== undefined && isSameViolation(found, violation) && limitsOf(found) <= limitsOf(violation);
  }

  /**
   * Whether a candidate's control run has only violations that the original's has. A smaller run can have the
   * same violation for a new reason: "all 3 nodes finish" fails with 2 nodes.
   */
  private passesControl(candidate: RunCase): boolean {
    const { original } = this;
    this.cacheAsOwnControlIfFaultless(candidate);
    const inControl = this.violationsWithoutFaults(candidate);
    // A control run that did not finish proves nothing.
    if (inControl === null) return false;
    // There is nothing to excuse, so the original's control run is not needed.
    if (inControl.length === 0) return true;
    if (inControl.every((each) => this.hasBeforeFirstFault(each))) return true;
    // If the original's control run did not finish, it excuses no violation.
    const inOriginalControl = this.violationsWithoutFaults(original.case) ?? [];
    return inControl.every((each) => inOriginalControl.some((other) => isSameViolation(each, other)));
  }

  /** Whether the original had this violation before its first fault. Until then, it is its own control. */
  private hasBeforeFirstFault(violation: Violation): boolean {
    const { info, trace } = this.replays.original;
    const firstFaultNs = this.replays.known(this.original.case)?.firstFaultNs ?? 0;
    return info.verdict.violations.some((each) => {
      const event = each.evidence.at(-1) ?? -1;
      const isEarly =
        trace.kinds[event] === Kind.violation && (trace.timesNs[event] as number) < firstFaultNs;
      return isEarly && isSameViolation(each, violation);
    });
  }

  /** If a case has already run and no fault landed, caches it as its own control run, which saves a run. */
  private cacheAsOwnControlIfFaultless(runCase: RunCase): void {
    const outcome = this.replays.known(runCase);
    if (outcome === undefined) return;
    const injectedFaults = outcome.faultSchedule.filter((each) => !isAnnotation(each));
    if (injectedFaults.length === 0) this.replays.remember(withoutFaults(runCase), outcome);
  }

  /** Returns the violations that a case has without its faults, or null if that run did not finish. */
  violationsWithoutFaults(runCase: RunCase): readonly Violation[] | null {
    const control = withoutFaults(runCase);
    const { verdict } = this.replays.known(control) ?? this.run(control).outcome;
    return verdict?.violations ?? null;
  }

  /** Makes a candidate that has reproduced the violation the smallest run so far. */
  private accept(candidate: RunCase, file: RunFile): void {
    this.moveTo({ case: candidate, file });
    this.history.push(this.current);
    this.accepted++;
    if (this.lastGain !== undefined && isGain({ case: this.current, file }, this.lastGain)) this.markGain();
    if (this.isDrafting) return;
    this.verified = { case: this.current, file, work: this.work };
    this.options.onShrunk?.(this.best);
  }

  private moveTo({ case: runCase, file }: FailingCase): void {
    const violation = findViolation(file.info, this.target);
    assert(violation !== undefined, 'an accepted run must have the target violation');
    // Use the recorded fault schedule, not the candidate's, because it omits faults that had no effect.
    const faultSchedule = withoutRecovery(file.info.faultSchedule);
    // The boot's length depends on the members, the knobs and the faults.
    const { bootMs, measurement } = file.info;
    const { singlePlay, ...scheduled } = runCase;
    this.current = { ...scheduled, faultSchedule, ...(bootMs !== undefined && { bootMs }) };
    // From here on, a play is its faults and its length.
    if (singlePlay !== undefined && measurement !== undefined) {
      const playedMs = Math.ceil(measurement.faultsEndNs / nsPerMs) - (bootMs ?? 0);
      this.current = { ...this.current, durationMs: Math.min(runCase.durationMs, playedMs) };
      this.authors.learn(file.info);
    }
    this.file = file;
    this.violation = violation;
  }
}

const withoutFaults = (runCase: RunCase): RunCase => ({ ...runCase, faultSchedule: [] });

const faultsKey = ({ faultSchedule }: RunCase): string =>
  JSON.stringify(faultSchedule.filter((each) => !isAnnotation(each)));

type RunFilter = (file: RunFile) => boolean;

interface Candidate {
  readonly candidate: RunCase;
  readonly key: string;
  /** The index in the list of candidates. */
  readonly position: number;
}

/** Reduces a replay to its outcome, plus its large trace if it has the violation with the key `target`. */
export function candidateResultOf({ outcome, file }: Replay, target: string): CandidateResult {
  const didFinish = file !== undefined;
  const isKept = didFinish && findViolation(outcome, target) !== undefined;
  return { outcome, file: isKept ? { info: file.info, trace: file.trace } : null };
}

/** Consumes and returns the next items of an iterator, up to `count`. */
function take<Item>(iterator: Iterator<Item, void>, count: number): Item[] {
  const items: Item[] = [];
  while (items.length < count) {
    const next = iterator.next();
    if (next.done === true) break;
    items.push(next.value);
  }
  return items;
}
