/**
 * Runs the seeds of a `simTest` in the test's own thread, and confirms the one failure that it reports.
 *
 * The scenario's closures cannot be copied, so state may leak through them from one run to the next. To
 * detect that, the first seed runs twice. To confirm a later failure, both its seed and the first run again.
 */
import { saveCodeCache } from '../runtimes/node/code_cache.ts';
import { type Coverage, withCoverage } from '../runtimes/node/code_coverage/counts.ts';
import { UsageError } from '../base/usage_error.ts';
import { verbatim } from '../base/message.ts';
import type { LoadedRequest, LoadedScenario } from '../load/loader.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import { type CrashPointOptions, type CrashPointPlan, planCrashPoints } from '../search/crash_points.ts';
import {
  brokenResult,
  plannedSchedule,
  resultOf,
  type SwarmResult,
  tally,
  type Timing,
} from '../search/swarm.ts';
import type { RunFile } from '../trace/codec.ts';
import type { Verdict } from '../trace/run_info.ts';
import { createViolation } from '../trace/violation.ts';
import { redactedInfo, redactorOf } from '../report/redaction.ts';
import { findDivergence } from './confirm.ts';
import { consoleOfSeed, type SeedOutput } from './seed_console.ts';
import type { SeedCoverage } from './seed_coverage.ts';
import { optionsFor, summarizeRun } from './swarm_runs.ts';
import type { Runner, RunSettings } from './worker_pool.ts';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { FingerprintUnion } from '../trace/fingerprint.ts';
import { runCampaign } from './campaign.ts';
import { Replays } from '../search/replays.ts';

export interface LocalRunnerOptions {
  readonly scenario: LoadedScenario;
  readonly settings: RunSettings;
  /** Replays the stored failures of a seed that has passed, and returns the first run that fails. */
  readonly replayStored: (seeded: LoadedRequest) => RunRequest | undefined;
  /** Unless this is null, each seed tries all of its crash points in place of the nemesis. */
  readonly crashPoints: CrashPointOptions | null;
  /** Selects the failure to report if a seed has several failing crash points. */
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

/** The finished search of one seed's crash points. */
interface CrashPointSearch extends CrashPointPlan {
  readonly results: readonly SwarmResult[];
  /** The code that its runs tested. */
  readonly tested: FingerprintUnion;
}

/** A seed that did not pass. */
export type FailedSeed = CheckedRun & {
  /** The test's seed. The run has another one if it is a neighbour of a stored failure. */
  readonly seed: string;
  readonly request: LoadedRequest;
  readonly search: CrashPointSearch | null;
  readonly result: SwarmResult;
};

/** The outcome of a seed in the test's thread. */
export interface SeedOutcome<Failure = FailedSeed> {
  readonly result: SwarmResult;
  /** Absent if the seed passed. */
  readonly failure?: Failure;
}

export class LocalRunner {
  /** The crash point search of each seed so far. */
  readonly searches: CrashPointSearch[] = [];
  private readonly options: LocalRunnerOptions;
  /** The first run that has passed. */
  private first: readonly [RunRequest, RunFile] | undefined;

  constructor(options: LocalRunnerOptions) {
    this.options = options;
  }

  /** Runs a seed. Its failure is not confirmed yet, because an earlier seed may still fail in a worker. */
  async run(seed: string): Promise<SeedOutcome> {
    const { scenario, settings, replayStored, crashPoints, output, onFile } = this.options;
    const startMs = performance.now();
    const seeded = { ...settings, scenario, seed };
    this.options.onStep(`seed ${seed}`);
    const coverage = this.options.coverage && [];
    const search = crashPoints && (await this.searchCrashPoints(seeded, crashPoints, coverage));
    let request = search === null ? seeded : this.runToReport(search, seeded);
    const print = output?.printerOf(seed) ?? (() => undefined);
    // A search has already counted the run that is reported.
    let run = this.runChecked(
      request,
      consoleOfSeed(scenario, seed, print),
      search === null ? coverage : undefined,
    );
    const hasPassed = search === null && run.problem === null && run.file.info.verdict.passed;
    const recurrence = hasPassed ? withCoverage(coverage, () => replayStored(seeded)) : undefined;
    this.options.coverage?.offer(seed, coverage);
    if (recurrence !== undefined) {
      request = { ...recurrence, scenario };
      run = this.runChecked(request, consoleOfSeed(scenario, `${seed}, stored failure`, print));
    }
    if (run.file !== null) onFile?.(request, run.file);
    saveCodeCache();
    const timing = { wallMs: Math.round(performance.now() - startMs), endedMs: 0 };
    const attempt = { ...run, seed, request, search };
    const result = this.resultOf(attempt, timing);
    return result.passed ? { result } : { result, failure: { ...attempt, result } };
  }

  /** Repeats a failure in a new thread. Returns it with its replays, or with the problem that it shows. */
  confirm(failure: FailedSeed): FailedSeed {
    if (failure.problem !== null) return failure;
    const { seed, request, search, file, result } = failure;
    const { verdict } = file.info;
    this.options.onStep(`repeating seed ${request.seed}, to confirm that it fails`);
    const isExplained = verdict.violations.length > 0 && !this.options.isSought(verdict);
    const replays = isExplained ? new Replays(request, file) : undefined;
    const run = catchingErrors(request, () => {
      const problem = findDivergence(request, file, replays) ?? (this.first && findDivergence(...this.first));
      return problem ? { file, problem } : { file, problem: null, ...(replays && { replays }) };
    });
    const attempt = { ...run, seed, request, search };
    const timing = { wallMs: result.wallMs, endedMs: 0 };
    return { ...attempt, result: run.problem === null ? result : this.resultOf(attempt, timing) };
  }

  /** `console` and `coverage` get the run's output and code coverage, but not those of its repetition. */
  private runChecked(request: RunRequest, console: object, coverage?: Coverage): CheckedRun {
    const timed = <Result>(run: () => Result): Result => {
      const startMs = performance.now();
      const result = run();
      this.options.onRun(performance.now() - startMs);
      return result;
    };
    return catchingErrors(request, () => {
      const file = timed(() => withCoverage(coverage, () => runScenario({ ...request, console })));
      if (this.first !== undefined || !file.info.verdict.passed) return { file, problem: null };
      this.options.onStep(`repeating seed ${request.seed}, to confirm that runs are deterministic`);
      this.first = [request, file];
      const problem = timed(() => findDivergence(request, file));
      return problem === null ? { file, problem: null } : { file, problem };
    });
  }

  private resultOf(run: CheckedRun & Pick<FailedSeed, 'seed' | 'search'>, timing: Timing): SwarmResult {
    const { scenario, settings } = this.options;
    const { seed, search } = run;
    if (run.problem !== null) {
      const broken = { scenario: scenario.name, seed, canary: false };
      const id = run.file === null ? 'run/no-exception' : 'run/deterministic';
      const violation = createViolation({ id }, verbatim(run.problem[0] ?? ''), 0);
      return brokenResult(broken, optionsFor(broken, scenario, settings), violation, timing);
    }
    const info = { ...redactedInfo(scenario, run.file), seed };
    search?.tested.add(run.file.info.fingerprint);
    return {
      ...resultOf({ ...run.file, info }, timing),
      ...(search && { fingerprint: search.tested.fingerprint }),
    };
  }

  /** Runs the campaign of a seed's crash points in this thread. An edit to the tested code ends it. */
  private async searchCrashPoints(
    request: RunRequest,
    options: CrashPointOptions,
    coverage: Coverage | undefined,
  ): Promise<CrashPointSearch> {
    const { scenario, settings } = this.options;
    const plan = planCrashPoints(request, options, redactorOf);
    const tested = new FingerprintUnion([plan.runs[0].surveyedCode]);
    const thisThread: Runner = {
      async run({ run }) {
        // This lets the test runner enforce its timeout.
        await yieldToEventLoop();
        const { faultSchedule = [] } = run;
        const file = withCoverage(coverage, () => runScenario({ ...request, faultSchedule }));
        tested.add(file.info.fingerprint);
        return { kind: 'result', result: summarizeRun(run, scenario, file) };
      },
      stop: () => Promise.resolve(),
    };
    const stopsAfter = (): boolean => tested.conflicts.length > 0;
    const campaign = {
      plan: plan.runs,
      settings,
      scenarioOf: () => scenario,
      runLimitMs: Infinity,
      stopsAfter,
    };
    const search = { ...plan, tested, results: await runCampaign(campaign, [thisThread]) };
    this.searches.push(search);
    return search;
  }

  /** Returns the request of a search's most relevant failure, or else of its run without faults. */
  private runToReport({ runs, results }: CrashPointSearch, seeded: LoadedRequest): LoadedRequest {
    const failing = tally(results).groups.map(({ runs: [first] }) => ({
      ...seeded,
      faultSchedule: plannedSchedule(runs, first) ?? [],
    }));
    // A result has only the first violations of its run, so choosing among several takes the runs themselves.
    const isSought = (request: RunRequest): boolean =>
      this.options.isSought(runScenario(request).info.verdict);
    const sought = failing.length > 1 ? failing.find(isSought) : undefined;
    return sought ?? failing[0] ?? { ...seeded, faultSchedule: [] };
  }
}

/** `problem` explains why the seed has no valid verdict: it threw, or it is nondeterministic. */
type CheckedRun =
  | { readonly file: RunFile; readonly problem: null; readonly replays?: Replays }
  | { readonly file: RunFile | null; readonly problem: readonly string[]; readonly isUsageError?: true };

/** Turns an exception into the run's `problem`. */
function catchingErrors({ scenario }: RunRequest, run: () => CheckedRun): CheckedRun {
  try {
    return run();
  } catch (error) {
    const redact = redactorOf(scenario);
    if (error instanceof UsageError)
      return { file: null, problem: redact(error.message).split('\n'), isUsageError: true };
    const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { file: null, problem: ['the run threw', ...redact(stack).split('\n')] };
  }
}
