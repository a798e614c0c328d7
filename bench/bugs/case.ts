/**
 * The cases of `npm run bench -- bugs`. A set supplies cases, and search.ts searches each in the same way.
 */
import type { RunOverrides } from '../../sim/load/run_overrides.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import type { MissOutcome, RunFailure, RunId, ShrunkFailure } from '../records/bug_report.ts';

export interface BugSet {
  /** The set's line in the help. */
  readonly description: string;
  /** The default of `--seeds`. */
  readonly seeds: number;
  /** The default of `--from` (default: 1). */
  readonly from?: readonly number[];
  /** Lists the cases. The driver applies the selection, so only a set that generates its cases needs it. */
  cases(selection: CaseSelection): readonly BugCase[] | Promise<readonly BugCase[]>;
}

export interface CaseSelection {
  readonly pattern: RegExp;
  readonly sample?: number;
  readonly sampleSeed: string;
}

export interface BugCase {
  readonly name: string;
  /** Installs and builds what the case needs. That time is not measured. May throw MissingToolError. */
  prepare(context: CaseContext): Bug | Promise<Bug>;
}

/** Skips a case, because Go or a database engine is not installed. */
export class MissingToolError extends Error {}

export interface CaseContext {
  /** The directory of the built checkout of detcd to measure. */
  readonly checkout: string;
  /** The first seed. */
  readonly from: number;
  /** The most runs that the search makes, or null if only its CPU time is limited. */
  readonly seeds: number | null;
  /** Returns a variant that runs in a child process. */
  readonly simulate: (simulation: Simulation) => Variant;
}

export interface Bug {
  readonly buggy: Variant;
  /** The twin, in which the bug is fixed. Any failure of it is a false positive. */
  readonly fixed?: Variant;
  /** Returns whether a failure of `buggy` is this bug. */
  isExpected(failure: RunFailure | Violation, run: RunOutcome): boolean;
  /** The number of single faults that come before the seeds, as in a test (default 0). */
  readonly singleFaults?: number;
  /** Returns the search's run with this index, or undefined after the last. Default: the seeds in order. */
  readonly plan?: (index: number) => PlannedRun | undefined;
  /** Returns why the search has missed the bug, if the case can tell. */
  explainMiss?(): MissOutcome;
}

/** Runs a program once, and may give up after `cpuSecondsMax`. Throws if it cannot be run at all. */
export type Variant = (run: PlannedRun, cpuSecondsMax?: number) => Promise<RunOutcome>;

export interface PlannedRun extends RunId, RunOverrides {}

export interface Simulation extends RunOverrides {
  /** The path of a mutated build, which exports only `run`. Default: the checkout's `detcd`. */
  readonly library?: string;
  /** The id of the mutant that the library switches on. */
  readonly mutant?: number;
  /** The path of a module whose default export is the scenario. Default: each run names a built-in one. */
  readonly file?: string;
  /** The same for the twin, on which a failure is replayed. */
  readonly twinFile?: string;
  /** The strategies to leave out of the default nemesis of the scenario in `file`. */
  readonly without?: readonly string[];
  /** The wall time after which a run counts as endless (default: ten minutes). */
  readonly runMsMax?: number;
}

export interface RunOutcome {
  /** The violations, or else the reason why the run has no verdict. Empty if the run passed. */
  readonly failures: readonly (RunFailure | Violation)[];
  /** The first run of a process includes the start of Node and detcd, because users wait for that too. */
  readonly cpuSeconds: number;
  /** The strategies that injected the run's faults. */
  readonly strategies?: readonly string[] | undefined;
  /** The data that the library's `run` returned, if it did. */
  readonly result?: unknown;
  /** Returns the twin's first violation under the run's faults. It must be called before the next run. */
  readonly replayOnTwin?: () => Promise<RunFailure | undefined>;
  /** Saves or shrinks the run. It must be called before the next run. */
  readonly inspect?: (inspection: Inspection) => Promise<ShrunkFailure | undefined>;
}

export interface Inspection {
  /** The directory for the trace and the report. */
  readonly save?: string;
  readonly shrink?: boolean;
}

/** Returns whether a checker reported the failure. A crash or an inconclusive run is no violation. */
export const isViolation = (failure: RunFailure): failure is Violation => 'fields' in failure;

/** Returns the plan of a swarm with named scenarios: each runs a seed before any runs the next one. */
export function roundRobin(scenarios: readonly string[], from: number): (index: number) => PlannedRun {
  return (index) => ({
    scenario: scenarios[index % scenarios.length] as string,
    seed: from + Math.floor(index / scenarios.length),
  });
}

/** Wraps a step that several cases need, so that it runs once for each checkout and first seed. */
export function shared<Value>(step: (context: CaseContext) => Value): (context: CaseContext) => Value {
  const values = new Map<string, Value>();
  return (context) => {
    const key = `${context.from} ${context.checkout}`;
    if (!values.has(key)) values.set(key, step(context));
    return values.get(key) as Value;
  };
}
