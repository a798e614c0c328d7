/**
 * The scheduler of a test. It finds the first seed of one scenario that does not pass (seed_search.ts), in
 * the caller's thread and in workers, because a test's closures cannot leave its thread.
 */
import { verbatim } from '../base/message.ts';
import type { CoverageReporter } from '../files/coverage_files.ts';
import { plural } from '../report/format.ts';
import { defaultBudget } from '../search/budget.ts';
import { countRuns, type SwarmResult, swarmRuns } from '../search/swarm.ts';
import { differentCode } from '../trace/fingerprint.ts';
import { type FailedSeed, type LocalHooks, LocalRunner } from './local_runner.ts';
import type { Schedule, Scheduler, Work } from './search.ts';
import { hasBudget, type Subject } from './search_plan.ts';
import { SeedCoverage } from './seed_coverage.ts';
import { searchSeeds } from './seed_search.ts';
import { TestWorkers, type TestWorkersOptions } from './test_workers.ts';

/** The options of an `OrderedScheduler`. */
export interface OrderedOptions
  extends LocalHooks, Pick<TestWorkersOptions, 'scenario' | 'settings' | 'jobs' | 'onUnusable'> {
  /** The wall time after which it only confirms a failure that it has found (default: no limit). */
  readonly timeoutMs?: number;
  /** Gets the code coverage of the seeds that count (default: it is not collected). */
  readonly reportCoverage?: CoverageReporter | undefined;
  /** Called after each result until one fails, with the number so far. `total` may be Infinity. */
  readonly onProgress?: (count: number, total: number) => void;
}

/** Runs one search. The caller closes `workers`, which it may first use to shrink the failure. */
export class OrderedScheduler implements Scheduler<FailedSeed> {
  readonly isExhaustive = false;
  readonly workers: TestWorkers;
  private readonly options: OrderedOptions;
  private readonly coverage: SeedCoverage | undefined;

  constructor(options: OrderedOptions) {
    this.options = options;
    this.coverage = options.reportCoverage && new SeedCoverage();
    this.workers = new TestWorkers({ ...options, coverage: this.coverage });
  }

  async run({ subjects, plan, options, earlier, record, retract }: Work): Promise<Schedule<FailedSeed>> {
    const { workers, coverage } = this;
    const { stored } = subjects[0] as Subject;
    const local = new LocalRunner({
      ...this.options,
      coverage,
      replayStored: stored && ((seeded) => stored.replay(seeded)),
      onRun: (wallMs) => workers.noteRun(wallMs),
    });
    const saved = [...swarmRuns({ ...plan, runs: 0, singleFaults: {} })].map(({ seed }) => seed);
    const total = countRuns(plan);
    const startMs = performance.now();
    const finished = new Set(earlier.map(({ seed }) => seed));
    let hasFailure = false;
    const onResult = (result: SwarmResult): void => {
      record({ ...result, endedMs: Math.round(performance.now() - startMs) });
      finished.add(result.seed);
      // Only lower seeds still run after a failure, so an estimate for all seeds would mislead.
      hasFailure ||= !result.passed;
      if (!hasFailure) this.options.onProgress?.(finished.size, hasBudget(options) ? Infinity : total);
    };
    const { passes, failure, isTimedOut, changed } = await searchSeeds({
      saved,
      fresh: swarmRuns(plan).flatMap(({ seed, isStored }) => (isStored ? [] : [seed])),
      freshCount: total - saved.length,
      // Each shard spends its own share, so the last few seeds depend on the number of shards.
      budget: hasBudget(options)
        ? { ...defaultBudget, work: defaultBudget.work / plan.shard.count }
        : undefined,
      timeMs: options.timeMs ?? Infinity,
      timeoutMs: this.options.timeoutMs ?? Infinity,
      workers,
      local,
      resumed: new Map(earlier.map((result) => [result.seed, result])),
      onResult,
      onRetracted(seeds) {
        retract(seeds);
        for (const seed of seeds) finished.delete(seed);
      },
      onDecided: (seed) => coverage?.count(seed),
    });
    const confirmed = failure === undefined ? [] : [local.confirm(failure)];
    for (const { result } of confirmed.filter((each) => each.result !== failure?.result)) {
      retract(new Set([result.seed]));
      onResult(result);
    }
    if (coverage !== undefined) await this.options.reportCoverage?.(coverage.total);
    const timeout = `the test timed out after ${plural(finished.size, 'run')}: raise \`timeoutMs\`, or set \`timeMs\``;
    return {
      results: [...passes, ...confirmed.map(({ result }) => result)],
      confirmed,
      gaps: [
        ...(changed.length > 0 ? [differentCode(changed)] : []),
        ...(isTimedOut ? [verbatim(timeout)] : []),
      ],
      isCutShort: isTimedOut,
    };
  }
}
