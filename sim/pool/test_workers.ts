/**
 * The worker threads of one `simTest`. They evaluate the same code as the test runner has, but without it
 * (sim/load/test_modules.ts). The test's own thread stays the authority:
 *
 * - A worker gets seeds only after it has repeated the test's first run with the same digest and verdict.
 * - Only a worker's passes count. The test's thread repeats a seed that failed there, or that killed the
 *   worker.
 * - If the two ever disagree, the test goes on without workers.
 *
 * A new thread is slow until V8 has optimized its code, so threads start only if enough work is left, and the
 * next test of the file reuses them.
 */
import { UsageError } from '../base/usage_error.ts';
import type { LoadedRequest, LoadedScenario } from '../load/loader.ts';
import type { ParallelRunner, Search } from '../search/shrink/candidates.ts';
import { attemptsDefault } from '../search/shrink/shrink.ts';
import { isSameResult, type SwarmResult } from '../search/swarm.ts';
import { CoreShare } from './core_share.ts';
import type { SeedCoverage } from './seed_coverage.ts';
import { ShrinkThreads } from './shrink_pool.ts';
import { ownFileHint } from '../load/test_file.ts';
import { PoolThread, type RunOutcome, type RunSettings } from './worker_pool.ts';
import type { SeedOutput } from './seed_console.ts';

export interface TestWorkersOptions {
  readonly scenario: LoadedScenario;
  readonly settings: RunSettings;
  /** The number of threads, including the test's own. Undefined chooses it from the cores and the work. */
  readonly jobs: number | undefined;
  /** Gets the code coverage of the seeds that pass (default: it is not collected). */
  readonly coverage?: SeedCoverage | undefined;
  /** Gets what the seeds that pass have printed (default: it is dropped). */
  readonly output?: SeedOutput | undefined;
  /** Called once, with the reason, if the test must go on without workers. */
  readonly onUnusable: (reason: string) => void;
}

interface Job {
  readonly thread: PoolThread;
  state: 'new' | 'verifying' | 'verified';
  /** The number of its seeds without a result. */
  open: number;
}

/** The test's thread cannot hand out a seed while it runs one, so each worker has further seeds waiting. */
const queueLength = 3;
/** The wall time for bundling the test file and loading detcd in a thread, besides its slow first runs. */
const loadMs = 1500;

const idleThreads: PoolThread[] = [];

export class TestWorkers {
  /** False once the test must go on without workers. */
  isUsable = true;
  private readonly options: TestWorkersOptions;
  private readonly share = new CoreShare();
  private readonly started: Job[] = [];
  private firstRunMs: number | undefined;
  /** A moving average, which soon forgets the slow first runs. */
  private runMs = 0;

  constructor(options: TestWorkersOptions) {
    this.options = options;
  }

  /** The number of threads that run seeds now, including the test's own. */
  get jobs(): number {
    return 1 + this.allowed().filter(({ state }) => state === 'verified').length;
  }

  /** Records the wall time of a run in the test's thread. */
  noteRun(wallMs: number): void {
    if (this.firstRunMs === undefined) this.firstRunMs = wallMs;
    else this.runMs = this.runMs === 0 ? wallMs : (this.runMs + wallMs) / 2;
  }

  /**
   * Starts the threads that are worth starting for the work that is left: `runs` more runs, in at most
   * `timeMs`. `reference` is a pass in the test's thread.
   */
  grow(runs: number, timeMs: number, reference: SwarmResult): void {
    if (runs <= 0) return;
    this.startThreads(this.runMs === 0 ? 0 : Math.min(runs * this.runMs, timeMs));
    for (const job of this.allowed())
      if (job.state === 'new') {
        job.state = 'verifying';
        void this.runOn(job, reference.seed).then((outcome) => {
          if (!this.started.includes(job)) return;
          if (outcome.kind === 'lost') this.giveUp(outcome.violation.message);
          else if (isSameResult(outcome.result, reference)) job.state = 'verified';
          else this.giveUpAt(outcome.result);
        });
      }
  }

  /** Whether `run` can be called. */
  get hasRoom(): boolean {
    return this.leastBusy() !== undefined;
  }

  /** Runs a seed in a worker. The result is null if the worker died, or is no longer trusted. */
  async run(seed: string): Promise<SwarmResult | null> {
    const job = this.leastBusy() as Job;
    const outcome = await this.runOn(job, seed);
    if (outcome.kind === 'lost') job.state = 'new';
    if (outcome.kind === 'lost' || !this.isUsable) return null;
    if (!outcome.result.passed) return outcome.result;
    this.options.coverage?.offer(seed, outcome.coverage);
    if (outcome.output !== undefined) this.options.output?.printerOf(seed)(outcome.output);
    return outcome.result;
  }

  /** Stops using workers, because one had this result for a seed that passes in the test's thread. */
  giveUpAt({ seed, failures: [failure] }: SwarmResult): void {
    const how = failure === undefined ? 'runs differently' : `fails (${failure.message})`;
    this.giveUp(`seed ${seed} ${how} outside the test runner. ${ownFileHint}`);
  }

  /** Returns what runs the candidates of a search with up to `attempts` runs, once that is worthwhile. */
  shrinker(request: LoadedRequest, search: Search, attempts?: number): ParallelRunner | undefined {
    // Without a set number, a search is likely to go on for about as long as it has lasted.
    const runsLeft = attempts === undefined ? search.tried : attempts - search.tried;
    // Many of the candidates that run ahead are not needed, and they get shorter as the run shrinks.
    this.startThreads((Math.min(runsLeft, attemptsDefault) * this.runMs) / 2);
    const threads = this.allowed().map(({ thread }) => thread);
    return threads.length === 0 ? undefined : new ShrinkThreads(threads, request, search);
  }

  /** Keeps the idle threads for the next test, and ends the others. */
  close(): void {
    this.share.release();
    for (const { thread, open } of this.started.splice(0))
      if (open === 0 && thread.isIdle && this.isUsable) idleThreads.push(thread);
      else void thread.stop();
  }

  private get jobsMax(): number {
    return this.isUsable ? (this.options.jobs ?? this.share.jobs()) : 1;
  }

  private allowed(): Job[] {
    return this.started.slice(0, this.jobsMax - 1);
  }

  private leastBusy(): Job | undefined {
    return this.allowed()
      .filter(({ state, open }) => state === 'verified' && open < queueLength)
      .toSorted((a, b) => a.open - b.open)[0];
  }

  /** Starts threads for as long as each would spend more time on `workMs` of work than on starting. */
  private startThreads(workMs: number): void {
    while (this.started.length + 1 < this.jobsMax) {
      const startMs = idleThreads.length > 0 ? 2 * this.runMs + loadMs / 10 : loadMs + (this.firstRunMs ?? 0);
      if (this.options.jobs === undefined && workMs / (this.started.length + 2) < startMs) return;
      if (!this.bundle()) return;
      this.started.push({ thread: idleThreads.pop() ?? new PoolThread(), state: 'new', open: 0 });
    }
  }

  /** Prepares the file that the workers load. Returns whether that succeeded. */
  private bundle(): boolean {
    try {
      this.options.scenario.origin.reference();
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      this.giveUp(error.message);
    }
    return this.isUsable;
  }

  private async runOn(job: Job, seed: string): Promise<RunOutcome> {
    const { scenario, settings, coverage } = this.options;
    job.open++;
    const outcome = await job.thread.run({
      scenario,
      settings,
      run: { scenario: scenario.name, seed, canary: false },
      hasCoverage: coverage !== undefined,
    });
    job.open--;
    // Outside its runner, a test's scenario may have a longer name.
    return outcome.kind === 'lost'
      ? outcome
      : { ...outcome, result: { ...outcome.result, scenario: scenario.name } };
  }

  private giveUp(reason: string): void {
    if (this.isUsable) this.options.onUnusable(reason);
    this.isUsable = false;
    for (const { thread } of this.started.splice(0)) void thread.stop();
  }
}
