/**
 * Runs the seeds of a `simTest` in the test's own thread, and confirms the one failure that it reports.
 *
 * The scenario's closures cannot be copied, so state may leak through them from one run to the next. To
 * detect that, the first seed runs twice. To confirm a later failure, both its seed and the first run again.
 */
import { type Coverage, withCoverage } from '../runtimes/node/code_coverage/counts.ts';
import { UsageError } from '../base/usage_error.ts';
import { verbatim } from '../base/message.ts';
import type { LoadedRequest, LoadedScenario } from '../load/loader.ts';
import type { RunRequest } from '../run/run.ts';
import { runSeed } from '../search/seed_run.ts';
import { brokenResult, type SwarmResult, type Timing } from '../search/swarm.ts';
import type { RunFile } from '../trace/codec.ts';
import type { Verdict } from '../trace/run_info.ts';
import { createViolation } from '../trace/violation.ts';
import { redactorOf } from '../report/redaction.ts';
import { findDivergence } from './confirm.ts';
import { consoleOfSeed, type SeedOutput } from './seed_console.ts';
import type { SeedCoverage } from './seed_coverage.ts';
import { optionsFor, summarizeRun } from './swarm_runs.ts';
import type { RunSettings } from './worker_pool.ts';
import { Replays } from '../search/replays.ts';

export interface LocalRunnerOptions {
  readonly scenario: LoadedScenario;
  readonly settings: RunSettings;
  /** Replays the stored failures of a seed that has passed, and returns the first run that fails. */
  readonly replayStored: (seeded: LoadedRequest) => RunRequest | undefined;
  /** Whether the test expects this failure, which then needs no explanation. */
  readonly isSought: (verdict: Verdict) => boolean;
  /** Gets the code coverage of each seed (default: it is not collected). */
  readonly coverage?: SeedCoverage | undefined;
  /** Gets what the scenario's own code prints (default: it is dropped). */
  readonly output?: SeedOutput;
  /** Called with the run that decides a seed, unless it threw. */
  readonly onFile?: (request: LoadedRequest, file: RunFile) => void;
  /** Called with a description of each step that starts, such as `confirming seed 7`. */
  readonly onStep: (step: string) => void;
  /** Called with the wall time of each run. */
  readonly onRun: (wallMs: number) => void;
}

/** A seed that did not pass. */
export type FailedSeed = CheckedRun & {
  /** The test's seed. The run has another one if it is a neighbour of a stored failure. */
  readonly seed: string;
  /** Set if the faults are those of a stored failure. */
  readonly hasRecurred: boolean;
  readonly result: SwarmResult;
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
    const { scenario, settings, replayStored, output, onFile } = this.options;
    const startMs = performance.now();
    const seeded = { ...settings, scenario, seed };
    this.options.onStep(`seed ${seed}`);
    const coverage = this.options.coverage && [];
    const print = output?.printerOf(seed) ?? (() => undefined);
    let run = this.runChecked(seeded, consoleOfSeed(scenario, seed, print), coverage);
    const hasPassed = run.problem === null && run.file.info.verdict.passed;
    const recurrence = hasPassed ? withCoverage(coverage, () => replayStored(seeded)) : undefined;
    this.options.coverage?.offer(seed, coverage);
    if (recurrence !== undefined) {
      const console = consoleOfSeed(scenario, `${seed}, stored failure`, print);
      run = this.runChecked({ ...recurrence, scenario }, console);
    }
    if (run.file !== null) onFile?.(run.request, run.file);
    const result = this.resultOf(seed, run, { wallMs: Math.round(performance.now() - startMs), endedMs: 0 });
    const hasRecurred = recurrence !== undefined;
    return result.passed ? { result } : { result, failure: { ...run, seed, hasRecurred, result } };
  }

  /** Repeats a failure in a new thread. Returns it with its replays, or with the problem that it shows. */
  confirm(failure: FailedSeed): FailedSeed {
    if (failure.problem !== null) return failure;
    const { seed, hasRecurred, request, file, result } = failure;
    const { verdict } = file.info;
    this.options.onStep(`repeating seed ${request.seed}, to confirm that it fails`);
    const isExplained = verdict.violations.length > 0 && !this.options.isSought(verdict);
    const replays = isExplained ? new Replays(request, file) : undefined;
    const run = catchingErrors(request, () => {
      const problem = findDivergence(request, file, replays) ?? (this.first && findDivergence(...this.first));
      return problem
        ? { request, file, problem }
        : { request, file, problem: null, ...(replays && { replays }) };
    });
    const timing = { wallMs: result.wallMs, endedMs: 0 };
    return {
      ...run,
      seed,
      hasRecurred,
      result: run.problem === null ? result : this.resultOf(seed, run, timing),
    };
  }

  /** `console` and `coverage` get the run's output and code coverage, but not those of its repetition. */
  private runChecked(given: LoadedRequest, console: object, coverage?: Coverage): CheckedRun {
    const timed = <Result>(run: () => Result): Result => {
      const startMs = performance.now();
      const result = run();
      this.options.onRun(performance.now() - startMs);
      return result;
    };
    return catchingErrors(given, () => {
      const { file, request: printing } = timed(() =>
        withCoverage(coverage, () => runSeed({ ...given, console })),
      );
      const request = { ...printing, console: undefined };
      if (this.first !== undefined || !file.info.verdict.passed) return { request, file, problem: null };
      this.options.onStep(`repeating seed ${request.seed}, to confirm that runs are deterministic`);
      this.first = [request, file];
      const problem = timed(() => findDivergence(request, file));
      return problem === null ? { request, file, problem: null } : { request, file, problem };
    });
  }

  private resultOf(seed: string, run: CheckedRun, timing: Timing): SwarmResult {
    const { scenario, settings } = this.options;
    const planned = { scenario: scenario.name, seed, canary: false };
    if (run.problem === null) return summarizeRun(planned, { ...settings, scenario, seed }, run.file, timing);
    const id = run.file === null ? 'run/no-exception' : 'run/deterministic';
    const violation = createViolation({ id }, verbatim(run.problem[0] ?? ''), 0);
    return brokenResult(planned, optionsFor(planned, scenario, settings), violation, timing);
  }
}

/** `problem` explains why the seed has no valid verdict: it threw, or it is nondeterministic. */
type CheckedRun = { readonly request: LoadedRequest } & (
  | { readonly file: RunFile; readonly problem: null; readonly replays?: Replays }
  | { readonly file: RunFile | null; readonly problem: readonly string[]; readonly isUsageError?: true }
);

/** Turns an exception into the run's `problem`. */
function catchingErrors(request: LoadedRequest, run: () => CheckedRun): CheckedRun {
  try {
    return run();
  } catch (error) {
    const redact = redactorOf(request.scenario);
    if (error instanceof UsageError)
      return { request, file: null, problem: redact(error.message).split('\n'), isUsageError: true };
    const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { request, file: null, problem: ['the run threw', ...redact(stack).split('\n')] };
  }
}
