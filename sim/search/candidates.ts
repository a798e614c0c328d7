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
   * Runs candidates in parallel (default: sequentially). It is read again for each attempt, so it may change.
   */
  readonly parallel?: ParallelRunner | undefined;
}

/** Runs several candidates in parallel. */
export interface ParallelRunner {
  /** The number of candidates per batch. */
  readonly width: number;
  /**
   * Returns the first candidate in list order that has the target violation, with its run, or null if none
   * has. The result must not depend on which candidate finishes first.
   */
  first(
    candidates: readonly ShrinkCase[],
    target: string,
  ): { readonly position: number; readonly file: RunFile } | null;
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
    const { parallel } = this.options;
    const now = JSON.stringify(this.current);
    const width = parallel?.width ?? 1;
    let window: Candidate[] = [];
    let position = -1;
    for (const candidate of candidates) {
      position++;
      if (this.over) return -1;
      const key = JSON.stringify(candidate);
      if (key === now || this.rejected.has(key) || window.some((each) => each.key === key)) continue;
      window.push({ candidate, key, position });
      // A window of parallel candidates never exceeds the remaining budget. Otherwise the result would depend
      // on the number of threads.
      if (window.length < Math.min(width, this.options.attempts - this.tried)) continue;
      const found = this.tryWindow(window, allows);
      if (found >= 0) return found;
      window = [];
    }
    return window.length === 0 ? -1 : this.tryWindow(window, allows);
  }

  private tryWindow(window: readonly Candidate[], allows: RunFilter): number {
    const { parallel } = this.options;
    const found =
      parallel === undefined || window.length === 1
        ? this.runOne((window[0] as Candidate).candidate)
        : parallel.first(
            window.map(({ candidate }) => candidate),
            this.target,
          );
    const tried = window.slice(0, found === null ? window.length : found.position + 1);
    const last = tried.at(-1) as Candidate;
    this.tried += tried.length;
    const isAccepted = found !== null && allows(found.file) && this.isSameFailure(last.candidate, found.file);
    for (const each of tried) if (!isAccepted || each !== last) this.rejected.add(each.key);
    if (isAccepted) this.accept(last.candidate, found.file);
    this.options.onRun?.(this);
    if (isAccepted) return last.position;
    return tried.length < window.length ? this.tryWindow(window.slice(tried.length), allows) : -1;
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
      this.controls.set(JSON.stringify({ ...from, faultSchedule: [] }), verdict.violations);
  }

  /** Returns the violations that a case has without its faults, or null if that run throws. */
  controlOf(from: ShrinkCase): readonly Violation[] | null {
    const control = { ...from, faultSchedule: [] };
    const key = JSON.stringify(control);
    if (!this.controls.has(key))
      this.controls.set(key, runCandidate(this.base, control)?.info.verdict.violations ?? null);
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

  private runOne(candidate: ShrinkCase): { readonly position: number; readonly file: RunFile } | null {
    const file = runCandidate(this.base, candidate);
    return file !== null && findViolation(file.info, this.target) !== undefined
      ? { position: 0, file }
      : null;
  }
}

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

function effective(candidate: ShrinkCase, info: RunInfo): ShrinkCase {
  return { ...candidate, faultSchedule: info.faultSchedule };
}
