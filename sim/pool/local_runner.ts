/**
 * Runs the seeds of a search in the caller's own thread, and confirms the failures that it reports.
 *
 * The scenario's closures cannot be copied, so state may leak through them from one run to the next. To
 * detect that, the first pass runs twice. To confirm a later failure, both its seed and that pass run again.
 */
import { singleFaultOf } from '../base/seed.ts';
import type { LoadedRequest, LoadedScenario } from '../load/loader.ts';
import type { RunRequest } from '../run/run.ts';
import { type Coverage, withCoverage } from '../runtimes/node/code_coverage/counts.ts';
import { Replays } from '../search/replays.ts';
import type { SwarmResult } from '../search/swarm.ts';
import type { RunFile } from '../trace/codec.ts';
import type { Verdict } from '../trace/run_info.ts';
import { findDivergence, mayDiverge } from './confirm.ts';
import { divergedRun, type ExecutedRun, executeRun, thrownRun } from './execute_run.ts';
import { consoleOfSeed, type SeedOutput } from './seed_console.ts';
import type { SeedCoverage } from './seed_coverage.ts';
import type { RunSettings } from './worker_pool.ts';

/** The callbacks through which a caller observes the runs in its thread. */
export interface LocalHooks {
  /** Whether the caller expects this failure, which then needs no explanation (default: it does not). */
  readonly isSought?: (verdict: Verdict) => boolean;
  /** Gets what the scenario's own code prints (default: it is dropped). */
  readonly output?: SeedOutput | undefined;
  /** Called with the run that decides a seed, unless it threw. */
  readonly onFile?: (request: LoadedRequest, file: RunFile) => void;
  /** Called with a description of each step that starts, such as `seed 7`. */
  readonly onStep?: (step: string) => void;
}

export interface LocalRunnerOptions extends LocalHooks {
  readonly scenario: LoadedScenario;
  readonly settings: RunSettings;
  /** Replays the stored failures of a seed that has passed, and returns the first run that fails. */
  readonly replayStored?: ((seeded: LoadedRequest) => RunRequest | undefined) | undefined;
  /** Gets the code coverage of each seed (default: it is not collected). */
  readonly coverage?: SeedCoverage | undefined;
  /** Called with the wall time of each run. */
  readonly onRun?: (wallMs: number) => void;
}

/** A seed that did not pass. Its request has another seed if it is a neighbour of a stored failure. */
export type FailedSeed = ExecutedRun & {
  readonly request: LoadedRequest;
  /** The replays of a confirmed violation. One may have recorded it for its explanation. */
  readonly replays?: Replays;
};

/** The outcome of a seed in the test's thread. */
export interface SeedOutcome<Failure = FailedSeed> {
  readonly result: SwarmResult;
  /** Absent if the seed passed. */
  readonly failure?: Failure;
}

export class LocalRunner {
  private readonly options: LocalRunnerOptions;
  /** The first run that has passed. */
  private first: readonly [RunRequest, RunFile] | undefined;

  constructor(options: LocalRunnerOptions) {
    this.options = options;
  }

  /** Runs a seed. Its failure is not confirmed yet, because an earlier seed may still fail in a worker. */
  run(seed: string): SeedOutcome {
    const { scenario, settings, replayStored, output, onFile, onStep } = this.options;
    onStep?.(`seed ${seed}`);
    const coverage: Coverage | undefined = this.options.coverage && [];
    const print = output?.printerOf(seed) ?? (() => undefined);
    const planned = { scenario: scenario.name, seed, canary: false };
    const isRepeated = this.first === undefined && mayDiverge(scenario);
    const onRun = (wallMs: number): void => {
      this.options.onRun?.(wallMs);
      if (isRepeated) onStep?.(`repeating seed ${seed}, to confirm that runs are deterministic`);
    };
    const console = consoleOfSeed(scenario, seed, print);
    let run = executeRun(planned, scenario, settings, { console, coverage, isRepeated, onRun });
    if (isRepeated && run.problem === null && run.result.passed) this.first = [run.request, run.file];
    const instead = run.result.passed
      ? withCoverage(coverage, () => replayStored?.({ ...settings, scenario, seed }))
      : undefined;
    this.options.coverage?.offer(seed, coverage);
    if (instead !== undefined) {
      const options = { instead, console: consoleOfSeed(scenario, `${seed}, stored failure`, print) };
      run = executeRun(planned, scenario, settings, options);
      run = { ...run, result: { ...run.result, hasRecurred: true } };
    }
    const { file, result } = run;
    const request = { ...run.request, scenario };
    if (file !== null) onFile?.(request, file);
    return result.passed ? { result } : { result, failure: { ...run, request } };
  }

  /** Repeats a failure in a new thread. Returns it with its replays, or with the problem that it shows. */
  confirm(failure: FailedSeed): FailedSeed {
    if (failure.problem !== null) return failure;
    const { request, file, result } = failure;
    const { verdict } = file.info;
    this.options.onStep?.(`repeating seed ${request.seed}, to confirm that it fails`);
    const isExplained = verdict.violations.length > 0 && this.options.isSought?.(verdict) !== true;
    const replays = isExplained ? new Replays(request, file) : undefined;
    // Source lines are expensive, and the shrinker replaces a run of the whole nemesis with a smaller one.
    const isFinal = file.info.faultSchedule.length === 0 || singleFaultOf(request.seed) > 0;
    try {
      const divergence =
        findDivergence(request, file, isFinal ? replays : undefined) ??
        (this.first && findDivergence(...this.first));
      return divergence === undefined
        ? { ...failure, ...(replays && { replays }) }
        : { ...divergedRun(failure, divergence), request };
    } catch (error) {
      return { ...thrownRun(result, request, error), request };
    }
  }
}
