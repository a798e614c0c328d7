/**
 * The shrinker's search state. A case holds the parts of a run that the shrinker may change. Each candidate
 * case is run, and is accepted only if it has the same violation and its control run has no violation that is
 * new compared with the original's control run. The control run of a case is that case without its faults.
 */
import { assert } from '../../core/base/assert.ts';
import { isAnnotation, type ScheduledFault } from '../faults/schedule.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import type { ClientLoad, Knobs, RunInfo } from '../trace/run_info.ts';
import { DeterminismError } from '../world/guard.ts';
import { type Violation, violationKey } from '../trace/violation.ts';

/**
 * The parts of a run that the shrinker may change. The scenario, the seed and the injected bugs are fixed.
 */
export interface ShrinkCase {
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  readonly faultSchedule: readonly ScheduledFault[];
  /** One entry for each client whose operations were reduced, ordered by client number. */
  readonly load: readonly ClientLoad[];
  /** The knobs that differ from their defaults. */
  readonly knobs: Knobs;
  /** See `RunOptions.inputPath`. */
  readonly inputPath?: readonly number[];
}

export function caseOf({ options, faultSchedule }: RunInfo): ShrinkCase {
  const { members, clients, durationMs, load, knobs, inputPath } = options;
  return {
    members,
    clients,
    durationMs,
    faultSchedule,
    load: load ?? [],
    knobs: knobs ?? {},
    ...(inputPath && { inputPath }),
  };
}

/** Builds the request that runs a case, with the scenario and seed of `base`. */
export function requestOfCase(base: RunRequest, { load, ...sizes }: ShrinkCase): RunRequest {
  const { load: before, ...rest } = base;
  const left = load.length === 0 ? {} : { load };
  return before === undefined && load.length === 0 ? { ...rest, ...sizes } : { ...rest, ...sizes, ...left };
}

/** Returns the client's kept operation ranges, or null if it runs its whole script. */
export function loadOf({ load }: ShrinkCase, client: number): ClientLoad['operations'] | null {
  return load.find((each) => each.client === client)?.operations ?? null;
}

export function withLoad(from: ShrinkCase, client: number, operations: ClientLoad['operations']): ShrinkCase {
  const others = from.load.filter((each) => each.client !== client);
  const load = [...others, { client, operations }].sort((a, b) => a.client - b.client);
  return { ...from, load };
}

/** Whether the client has any operations left. */
export function isActive(from: ShrinkCase, client: number): boolean {
  return loadOf(from, client)?.length !== 0;
}

export function activeClients(from: ShrinkCase): number[] {
  return Array.from({ length: from.clients }, (_, i) => i + 1).filter((client) => isActive(from, client));
}

/** A client operation's number and start time. */
export interface PlacedOperation {
  readonly number: number;
  readonly atNs: number;
}

/** Merges consecutively numbered operations into ranges. */
export function rangesOf(operations: readonly PlacedOperation[]): ClientLoad['operations'] {
  const ranges: { first: number; last: number; atNs: number }[] = [];
  for (const { number, atNs } of operations) {
    const range = ranges.at(-1);
    if (range !== undefined && range.last === number - 1) range.last = number;
    else ranges.push({ first: number, last: number, atNs });
  }
  return ranges;
}

export function numbersIn(ranges: ClientLoad['operations']): number[] {
  return ranges.flatMap(({ first, last }) => Array.from({ length: last - first + 1 }, (_, i) => first + i));
}

/**
 * The violation whose `violationKey` is `target`; undefined if that run does not have it. It does not count
 * if the same property first failed at another source line: one bug's crash could then replace the fault
 * that exposes the other, and the shrunk run would report the wrong bug first.
 */
export function findViolation({ verdict: { violations } }: RunInfo, target: string): Violation | undefined {
  const found = violations.find((violation) => violationKey(violation) === target);
  return found?.location === undefined || found === violations.find(({ id }) => id === found.id)
    ? found
    : undefined;
}

/**
 * Whether two violations show the same bug. All strings that one check returns have the same key, and so do
 * thrown values without a stack. Only their words tell them apart. Words with digits do not count, because
 * they are values, which change as the run shrinks.
 */
function isSameViolation(a: Violation, b: Violation): boolean {
  const wordsOf = ({ location, messageId, fields: { text } }: Violation): string => {
    const isUserText = messageId === 'verbatim' || messageId === 'process/uncaught-error';
    if (location !== undefined || !isUserText || typeof text !== 'string') return '';
    return [...new Set(text.match(/[\p{L}\p{N}_-]+/gu))].filter((word) => !/\d/.test(word)).join(' ');
  };
  return violationKey(a) === violationKey(b) && wordsOf(a) === wordsOf(b);
}

export interface SearchOptions {
  /** The most candidates to run. Control runs do not count. */
  readonly attempts: number;
  /** Called after every run. */
  readonly onRun?: (search: Search) => void;
  /**
   * Called before each candidate, until it returns what runs candidates in parallel (default: nothing does).
   */
  readonly parallel?: (search: Search) => ParallelRunner | undefined;
}

/** The result of a candidate's run, reduced to the parts that the search needs. */
export interface CandidateResult {
  /** Null if the run threw. */
  readonly violations: readonly Violation[] | null;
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
  start(candidates: readonly ShrinkCase[]): void;
  /** Returns the result of a candidate that it has started, or undefined if the search must run it. */
  take(candidate: ShrinkCase): CandidateResult | undefined;
}

/** Holds the smallest failing run so far, and tries candidates to replace it. */
export class Search {
  readonly target: string;
  current: ShrinkCase;
  file: RunFile;
  violation: Violation;
  /** The number of candidates that ran. `accepted` counts those that reproduced the violation. */
  tried = 0;
  accepted = 0;
  /** The name of the current pass. */
  pass = '';
  private readonly base: RunRequest;
  private readonly options: SearchOptions;
  private parallel: ParallelRunner | undefined;
  /** The JSON of each rejected candidate. */
  private readonly rejected = new Set<string>();
  /** The violations of each control run so far, by the JSON of its case. Null if it threw. */
  private readonly controls = new Map<string, readonly Violation[] | null>();
  private readonly original: { readonly case: ShrinkCase; readonly violation: Violation };

  constructor(base: RunRequest, file: RunFile, violation: Violation, options: SearchOptions) {
    this.base = base;
    this.file = file;
    this.violation = violation;
    this.target = violationKey(violation);
    this.current = caseOf(file.info);
    this.original = { case: this.current, violation };
    this.options = options;
    this.noteControl(this.current, file.info);
  }

  /** Whether the budget of attempts is used up. */
  get over(): boolean {
    return this.tried >= this.options.attempts;
  }

  /**
   * Runs a candidate, and makes it the current case if it reproduces the violation. Returns whether it did.
   */
  attempt(candidate: ShrinkCase): boolean {
    return this.attemptFirst([candidate]) === 0;
  }

  /**
   * Runs candidates in order until one reproduces the violation, and makes that one the current case. Returns
   * its position, or -1 if none does. The result does not depend on the degree of parallelism. `allows` can
   * reject a run that reproduces the violation.
   */
  attemptFirst(candidates: Iterable<ShrinkCase>, allows: RunFilter = () => true): number {
    const untried = this.untried(candidates);
    const queue: Candidate[] = [];
    while (!this.over) {
      this.parallel ??= this.options.parallel?.(this);
      const wanted = Math.min(1 + (this.parallel?.width ?? 0), this.options.attempts - this.tried);
      for (let next; queue.length < wanted && (next = untried.next()).done !== true;) queue.push(next.value);
      const first = queue.shift();
      if (first === undefined) break;
      const { candidate, key, position } = first;
      // Threads that are left over start the control runs, which are needed if the candidate reproduces.
      const controls = [candidate, this.original.case]
        .filter(({ faultSchedule }) => !faultSchedule.every(isAnnotation))
        .map(withoutFaults)
        .filter((control) => !this.controls.has(JSON.stringify(control)));
      const { file } = this.run(candidate, [...queue.map((each) => each.candidate), ...controls]);
      this.tried++;
      const isAccepted = file !== null && allows(file) && this.isSameFailure(candidate, file);
      if (isAccepted) this.accept(candidate, file);
      else this.rejected.add(key);
      this.options.onRun?.(this);
      if (isAccepted) return position;
    }
    return -1;
  }

  private *untried(candidates: Iterable<ShrinkCase>): Generator<Candidate, void, undefined> {
    const seen = new Set([JSON.stringify(this.current)]);
    let position = -1;
    for (const candidate of candidates) {
      position++;
      const key = JSON.stringify(candidate);
      if (seen.has(key) || this.rejected.has(key)) continue;
      seen.add(key);
      yield { candidate, key, position };
    }
  }

  /**
   * Returns a candidate's result. While this thread runs it, the other threads run those that are `ahead`.
   */
  private run(candidate: ShrinkCase, ahead: readonly ShrinkCase[] = []): CandidateResult {
    const result = this.parallel?.take(candidate);
    if (result !== undefined) return result;
    this.parallel?.start(ahead);
    return tryCandidate(this.base, candidate, this.target);
  }

  /**
   * A property can fail for a new reason in a smaller run: "all 3 nodes finish" fails with 2 nodes. The
   * candidate's control run then fails too, in a way that the original's control run does not.
   */
  private isSameFailure(candidate: ShrinkCase, { info }: RunFile): boolean {
    const { original } = this;
    const found = findViolation(info, this.target);
    if (found === undefined || !isSameViolation(found, original.violation)) return false;
    this.noteControl(candidate, info);
    const known = this.controlOf(original.case) ?? [];
    return (
      this.controlOf(candidate)?.every((each) => known.some((other) => isSameViolation(each, other))) ?? false
    );
  }

  /** If the run has no faults, records it as its own control run, which saves running it again. */
  private noteControl(from: ShrinkCase, { faultSchedule, verdict }: RunInfo): void {
    if (faultSchedule.every(isAnnotation))
      this.controls.set(JSON.stringify(withoutFaults(from)), verdict.violations);
  }

  /** Returns the violations that a case has without its faults, or null if that run throws. */
  controlOf(from: ShrinkCase): readonly Violation[] | null {
    const control = withoutFaults(from);
    const key = JSON.stringify(control);
    if (!this.controls.has(key)) this.controls.set(key, this.run(control).violations);
    return this.controls.get(key) ?? null;
  }

  private accept(candidate: ShrinkCase, file: RunFile): void {
    const violation = findViolation(file.info, this.target);
    assert(violation !== undefined, 'an accepted run must have the target violation');
    // Use the recorded fault schedule, not the candidate's, because it omits faults that had no effect.
    this.current = effective(candidate, file.info);
    this.file = file;
    this.violation = violation;
    this.accepted++;
  }
}

const withoutFaults = (from: ShrinkCase): ShrinkCase => ({ ...from, faultSchedule: [] });

type RunFilter = (file: RunFile) => boolean;

interface Candidate {
  readonly candidate: ShrinkCase;
  readonly key: string;
  /** The index in the list of candidates. */
  readonly position: number;
}

/**
 * Runs a candidate. Returns null if it throws: a script may break in a smaller cluster, and that is not the
 * target violation. DeterminismError is rethrown.
 */
export function runCandidate(base: RunRequest, candidate: ShrinkCase): RunFile | null {
  try {
    return runScenario(requestOfCase(base, candidate));
  } catch (error) {
    if (error instanceof DeterminismError) throw error;
    return null;
  }
}

/** Like `runCandidate`, but keeps the run only if it has the violation whose `violationKey` is `target`. */
export function tryCandidate(base: RunRequest, candidate: ShrinkCase, target: string): CandidateResult {
  const file = runCandidate(base, candidate);
  return {
    violations: file?.info.verdict.violations ?? null,
    file: file !== null && findViolation(file.info, target) !== undefined ? file : null,
  };
}

function effective(candidate: ShrinkCase, info: RunInfo): ShrinkCase {
  return { ...candidate, faultSchedule: info.faultSchedule };
}
