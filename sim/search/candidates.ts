/**
 * The search for a smaller failing run: a case (what may be changed of a run), the smallest one so far, and the only way to a smaller one,
 * which is to run it. A candidate counts only if it has the same violation: one with the same `violationKey`.
 */
import { assert } from '../../core/base/assert.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import type { ClientLoad, Knobs, RunInfo } from '../trace/run_info.ts';
import { DeterminismError } from '../world/guard.ts';
import { type Violation, violationKey } from '../trace/violation.ts';

/** What a shrinker may change of a run. The scenario, the seed and the planted bugs stay. */
export interface ShrinkCase {
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  readonly faultSchedule: readonly ScheduledFault[];
  /** One entry per client that does not do everything, by number. */
  readonly load: readonly ClientLoad[];
  /** Bounds that are not the standard ones. */
  readonly knobs: Knobs;
}

export function caseOf({ options, faultSchedule }: RunInfo): ShrinkCase {
  const { members, clients, durationMs, load, knobs } = options;
  return { members, clients, durationMs, faultSchedule, load: load ?? [], knobs: knobs ?? {} };
}

/** The run that a case is, of the same scenario and seed as `base`. */
function requestOfCase(base: RunRequest, { load, ...sizes }: ShrinkCase): RunRequest {
  const { load: before, ...rest } = base;
  const left = load.length === 0 ? {} : { load };
  return before === undefined && load.length === 0 ? { ...rest, ...sizes } : { ...rest, ...sizes, ...left };
}

/** The client's kept ranges; null: it does everything. */
export function loadOf({ load }: ShrinkCase, client: number): ClientLoad['operations'] | null {
  return load.find((each) => each.client === client)?.operations ?? null;
}

export function withLoad(from: ShrinkCase, client: number, operations: ClientLoad['operations']): ShrinkCase {
  const others = from.load.filter((each) => each.client !== client);
  const load = [...others, { client, operations }].sort((a, b) => a.client - b.client);
  return { ...from, load };
}

/** Whether the client asks for anything. */
export function isActive(from: ShrinkCase, client: number): boolean {
  return loadOf(from, client)?.length !== 0;
}

export function activeClients(from: ShrinkCase): number[] {
  return Array.from({ length: from.clients }, (_, i) => i + 1).filter((client) => isActive(from, client));
}

/** An operation that a client does, and when it began. */
export interface PlacedOperation {
  readonly number: number;
  readonly atNs: number;
}

/** The same operations at the same times; what lies between two ranges is left out. */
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
export function foundIn({ verdict: { violations } }: RunInfo, target: string): Violation | undefined {
  const found = violations.find((violation) => violationKey(violation) === target);
  return found?.location === undefined || found === violations.find(({ id }) => id === found.id)
    ? found
    : undefined;
}

export interface SearchHooks {
  /** False when the time is up: no further run begins. */
  readonly goOn: () => boolean;
  /** Told after every run. */
  readonly onRun?: (search: Search) => void;
  /** Absent: one after the other. May come and go from try to try. */
  readonly atOnce?: RunsAtOnce | undefined;
}

/** Runs several candidates at once, to have the answer sooner. */
export interface RunsAtOnce {
  /** How many it takes at a time. */
  readonly width: number;
  /**
   * The first of these, in their order, that has the target's violation, and its run; null if none has. What was accepted must not depend
   * on who was ready first.
   */
  first(
    candidates: readonly ShrinkCase[],
    target: string,
  ): { readonly position: number; readonly file: RunFile } | null;
}

/** The smallest failing run so far, and the only way to a smaller one: to run it. */
export class Search {
  readonly target: string;
  current: ShrinkCase;
  file: RunFile;
  violation: Violation;
  /** Candidates that ran, and those of them that failed in the same way. */
  tried = 0;
  accepted = 0;
  /** The pass that goes on, in a word. */
  pass = '';
  private readonly base: RunRequest;
  private readonly hooks: SearchHooks;
  /** Candidates that were refused. */
  private readonly refused = new Set<string>();
  /** The target violation in a case without its faults, by that case. */
  private readonly controls = new Map<string, Violation | undefined>();
  private readonly original: ShrinkCase;

  constructor(base: RunRequest, file: RunFile, violation: Violation, hooks: SearchHooks) {
    this.base = base;
    this.file = file;
    this.violation = violation;
    this.target = violationKey(violation);
    this.current = caseOf(file.info);
    this.original = this.current;
    this.hooks = hooks;
  }

  get over(): boolean {
    return !this.hooks.goOn();
  }

  /** Runs a candidate; if the same violation stays, it is the current case from now on. */
  attempt(candidate: ShrinkCase): boolean {
    return this.attemptFirst([candidate]) === 0;
  }

  /**
   * Runs candidates in their order until one has the same violation, which is the current case from then on. Returns its position, -1 if
   * none has. The result is the same however many run at once.
   */
  attemptFirst(candidates: Iterable<ShrinkCase>): number {
    const { atOnce } = this.hooks;
    const now = JSON.stringify(this.current);
    const width = atOnce?.width ?? 1;
    let window: Candidate[] = [];
    let position = -1;
    for (const candidate of candidates) {
      position++;
      if (this.over) return -1;
      const key = JSON.stringify(candidate);
      // Whatever was refused, or is what there is, needs no run.
      if (this.refused.has(key) || key === now) continue;
      window.push({ candidate, key, position });
      if (window.length < width) continue;
      const found = this.tryWindow(window);
      if (found >= 0) return found;
      window = [];
    }
    return window.length === 0 || this.over ? -1 : this.tryWindow(window);
  }

  private tryWindow(window: readonly Candidate[]): number {
    const { atOnce } = this.hooks;
    const found =
      atOnce === undefined || window.length === 1
        ? this.runOne((window[0] as Candidate).candidate)
        : atOnce.first(
            window.map(({ candidate }) => candidate),
            this.target,
          );
    const tried = window.slice(0, found === null ? window.length : found.position + 1);
    this.tried += tried.length;
    for (const [i, { key }] of tried.entries()) if (i !== found?.position) this.refused.add(key);
    const accepted = found === null ? undefined : tried.at(-1);
    if (found !== null && accepted !== undefined && !this.isSameFailure(accepted.candidate, found.file)) {
      this.refused.add(accepted.key);
      return tried.length < window.length ? this.tryWindow(window.slice(tried.length)) : -1;
    }
    if (found !== null && accepted !== undefined) this.accept(accepted.candidate, found.file);
    this.hooks.onRun?.(this);
    return accepted?.position ?? -1;
  }

  /**
   * A user's property can fail for a new reason in a smaller run: "all 3 nodes finish" fails with 2 nodes. So if
   * the original passes without its faults, a candidate must too. If it fails without them, but with another
   * string, then the key may cover two bugs, and only the string distinguishes them.
   */
  private isSameFailure(candidate: ShrinkCase, { info }: RunFile): boolean {
    const { id, location, fields } = this.violation;
    if (!/^(?:scenario|always|eventually)\//.test(id)) return true;
    const control = this.withoutFaults(this.original);
    if (control === undefined) return this.withoutFaults(candidate) === undefined;
    const { text } = fields;
    return (
      location !== undefined ||
      control.fields['text'] === text ||
      foundIn(info, this.target)?.fields['text'] === text
    );
  }

  private withoutFaults(from: ShrinkCase): Violation | undefined {
    const control = { ...from, faultSchedule: [] };
    const key = JSON.stringify(control);
    if (!this.controls.has(key)) {
      const file = runCandidate(this.base, control);
      this.controls.set(key, file === null ? undefined : foundIn(file.info, this.target));
    }
    return this.controls.get(key);
  }

  private accept(candidate: ShrinkCase, file: RunFile): void {
    const violation = foundIn(file.info, this.target);
    assert(violation !== undefined, 'a run that is accepted has the violation');
    // The record, not the candidate: what had no effect was not recorded.
    this.current = effective(candidate, file.info);
    this.file = file;
    this.violation = violation;
    this.accepted++;
  }

  private runOne(candidate: ShrinkCase): { readonly position: number; readonly file: RunFile } | null {
    const file = runCandidate(this.base, candidate);
    return file !== null && foundIn(file.info, this.target) !== undefined ? { position: 0, file } : null;
  }
}

interface Candidate {
  readonly candidate: ShrinkCase;
  readonly key: string;
  /** Among the candidates that were given. */
  readonly position: number;
}

/** Null if the run came to no end: what a smaller world breaks in a script is not the violation that is looked for. */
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
