/**
 * The one search. `simTest`, `detcd swarm`, `detcd compare`, the fleet and the library's `search` all call
 * it, and differ only in their options and in what they print:
 *
 *     plan       stored failures, single faults, then seeds           search_plan.ts
 *     resume     take over earlier results, if they still hold        resume.ts
 *     schedule   in order until one fails, or in worker threads       ordered_scheduler.ts, pool_scheduler.ts
 *     execute    one run, with the checks that take replays           execute_run.ts, confirm.ts
 *     judge      the verdict, as `detcd show` gives it for shards     sim/report/swarm_report.ts
 */
import type { StructuredMessage } from '../base/message.ts';
import { type CampaignResults, collect } from '../report/swarm_report.ts';
import { runKey, type SwarmPlan, type SwarmResult } from '../search/swarm.ts';
import type { ResultsFile, UnstampedSession } from '../search/swarm_results.ts';
import { planSearch, type PlanOptions, type Subject } from './search_plan.ts';

/** Where a search keeps its results. */
export interface ResultsLog {
  /** The results that it takes over. Their runs are skipped, unless they have stored failures. */
  readonly earlier: ResultsFile | undefined;
  /** The path of its file, once it has one. */
  readonly path: string | undefined;
  add(result: SwarmResult): void;
  /** Removes the results of these seeds. Only the ordered scheduler retracts any. */
  remove?(seeds: ReadonlySet<string>): void;
  /** Records that a search without a fixed number of runs is complete. */
  end(): void;
  close(): void;
}

/** The options of `search`. */
export interface SearchSettings extends PlanOptions {
  /** Opens the log for a session (default: the results are only returned). It may throw UsageError. */
  readonly openLog?: ((session: UnstampedSession) => ResultsLog) | undefined;
  /** Whether the plan is only a sample of the scenario's runs, as a shard is (default false). */
  readonly isSample?: boolean;
}

/** The runs that a scheduler must execute. */
export interface Work {
  readonly subjects: readonly Subject[];
  readonly plan: SwarmPlan;
  readonly options: PlanOptions;
  readonly earlier: readonly SwarmResult[];
  /** Must be called with each result as soon as it is known. */
  readonly record: (result: SwarmResult) => void;
  /** Takes back the recorded results of these seeds. */
  readonly retract: (seeds: ReadonlySet<string>) => void;
}

/** The work that a scheduler has done. */
export interface Schedule<Confirmed> {
  /** The results that count, including the earlier ones. Each needs only the new part of its fingerprint. */
  readonly results: readonly SwarmResult[];
  /** The failures that were repeated, in the scheduler's own form. */
  readonly confirmed: readonly Confirmed[];
  /** The reasons why it has ended early, other than a failure. */
  readonly gaps: readonly StructuredMessage[];
  /** Whether it was interrupted or timed out, so that its log stays incomplete. */
  readonly isCutShort: boolean;
}

/** Decides where and when each run of a plan is executed. It applies no rule. */
export interface Scheduler<Confirmed> {
  /** Whether each planned run must get a result. Otherwise the scheduler ends at a failure or a budget. */
  readonly isExhaustive: boolean;
  run(work: Work): Promise<Schedule<Confirmed>>;
}

/** The outcome of `search`. */
export interface FinishedSearch<Confirmed> extends CampaignResults {
  readonly plan: SwarmPlan;
  /** The results as their file has them. */
  readonly file: ResultsFile;
  readonly confirmed: readonly Confirmed[];
}

/** Searches the subjects for failures. Throws UsageError if its log cannot be opened or resumed. */
export async function search<Confirmed>(
  subjects: readonly Subject[],
  options: SearchSettings,
  scheduler: Scheduler<Confirmed>,
): Promise<FinishedSearch<Confirmed>> {
  const { plan, session } = planSearch(subjects, options);
  const log = options.openLog?.(session);
  const { sessions = [], results: earlier = [], elapsedMs = 0 } = log?.earlier ?? {};
  const resumed = new Set(earlier.map(runKey));
  const storedOf = new Map(subjects.map(({ scenario, stored }) => [scenario.name, stored]));
  const record = (result: SwarmResult): void => {
    const credited = storedOf.get(result.scenario)?.creditTo(result) ?? result;
    // A stored seed runs again even if the search resumes.
    if (!result.passed || credited.untried !== undefined || !resumed.has(runKey(result))) log?.add(credited);
  };
  const startMs = performance.now();
  let schedule: Schedule<Confirmed>;
  try {
    const retract = (seeds: ReadonlySet<string>): void => log?.remove?.(seeds);
    schedule = await scheduler.run({ subjects, plan, options, earlier, record, retract });
    if (session.isTimed && !schedule.isCutShort) log?.end();
  } finally {
    log?.close();
  }
  const { runs: _, ...unbounded } = session;
  const file: ResultsFile = {
    path: log?.path ?? 'the search',
    sessions: [...sessions, { ...(scheduler.isExhaustive ? session : unbounded), stamp: '' }],
    results: schedule.results,
    elapsedMs: elapsedMs + Math.round(performance.now() - startMs),
    isCutShort: schedule.isCutShort && schedule.gaps.length === 0 && session.isTimed === true,
    wholeBytes: 0,
  };
  const collected = collect([file], {
    // Another shard may have reached the goals, or have had the faults.
    scope: options.isSample === true || plan.shard.count > 1 ? 'sample' : 'test',
    gaps: [...schedule.gaps, ...subjects.flatMap(({ stored }) => stored?.findUntried() ?? [])],
    passes: subjects.flatMap(({ stored }) => stored?.passes ?? []),
  });
  return { ...collected, plan, file, confirmed: schedule.confirmed };
}
