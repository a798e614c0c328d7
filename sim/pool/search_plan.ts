/** Plans the runs of a search, and describes them in the header of its results. */
import thread from 'node:process';
import { version } from '../../core/version.ts';
import type { StructuredMessage } from '../base/message.ts';
import { singleFaultSeed } from '../base/seed.ts';
import { storedFormats } from '../base/stored_formats.ts';
import { dataFilesOfLoads } from '../host/host_calls.ts';
import { isWithin, TestedCode } from '../load/fingerprint.ts';
import type { LoadedRequest, LoadedScenario } from '../load/loader.ts';
import type { RunRequest } from '../run/run.ts';
import { defaultSizes } from '../run/scenario/layout.ts';
import { isBuiltIn } from '../run/scenario/origin.ts';
import type { RunResult } from '../run/verdict/verdict.ts';
import { defaultBudget } from '../search/budget.ts';
import { goalRunsDefault } from '../search/search_verdict.ts';
import { defaultSingleFaults, planSingleFaults } from '../search/seed_run.ts';
import { countRuns, fullLengthEvery, onlyShard, type SwarmPlan, type SwarmResult } from '../search/swarm.ts';
import type { SessionLine, UnstampedSession } from '../search/swarm_results.ts';
import type { Fingerprint } from '../trace/fingerprint.ts';
import type { RunSettings } from './worker_pool.ts';

/** The failures that a scenario has had before, which a search tries first. */
export interface StoredFailures {
  readonly seeds: readonly string[];
  /** Replays those of a seed that has passed, and returns the first run that fails. */
  readonly replay: (seeded: LoadedRequest) => RunRequest | undefined;
  /** Returns a reason for each one that could not be tried. */
  findUntried(): StructuredMessage[];
  /** The passing runs of the replays that count for the verdict. */
  readonly passes: readonly RunResult[];
  /** Adds what the replays have shown to a result, because a results file lacks them. */
  creditTo(result: SwarmResult): SwarmResult;
}

/** One scenario of a search. */
export interface Subject {
  readonly scenario: LoadedScenario;
  /** Its name or path, as the user wrote it. */
  readonly address: string;
  readonly stored?: StoredFailures | undefined;
  /** Whether its goals must be reached (default: once it has enough seeds). */
  readonly goals?: boolean | undefined;
}

/** The choice of a search's runs. */
export interface PlanOptions extends Partial<Pick<SwarmPlan, 'shard' | 'canaryEvery' | 'hasShortRuns'>> {
  readonly settings: RunSettings;
  /** The first seed (default 1). */
  readonly from?: number | undefined;
  /** The number of new seeds in all shards (default: no limit with `timeMs`, and else a budget of work). */
  readonly seeds?: number | undefined;
  /** The wall time after which no new run starts (default: no limit). */
  readonly timeMs?: number | undefined;
  /** The number of single faults of each scenario (default: `defaultSingleFaults`, but at most `seeds`). */
  readonly singleFaults?: number | undefined;
  /** Replaces the subjects' `goals`. See `GoalRuns`. */
  readonly goalRuns?: number | undefined;
  /** See `SwarmPlan.scenarios` (default: each subject once). */
  readonly round?: readonly string[] | undefined;
  /** Further fields of the results' header. */
  readonly labels?: Pick<SessionLine, 'variant' | 'isCatalogue' | 'knownFailuresPath' | 'changes'>;
}

/** Whether `defaultBudget` ends the search. */
export const hasBudget = ({ seeds, timeMs }: Pick<PlanOptions, 'seeds' | 'timeMs'>): boolean =>
  (seeds ?? timeMs) === undefined;

/** Returns the plan and its header. Single faults take each scenario's run without faults. */
export function planSearch(subjects: readonly Subject[], options: PlanOptions) {
  const { settings, from = 1, shard = onlyShard, canaryEvery = 0, hasShortRuns = false, timeMs } = options;
  const { seeds = hasBudget(options) ? defaultBudget.seedsMax : Infinity } = options;
  const byName = <Value>(valueOf: (subject: Subject) => Value | undefined): Record<string, Value> =>
    Object.fromEntries(
      subjects.flatMap((subject) => {
        const value = valueOf(subject);
        return value === undefined ? [] : [[subject.scenario.name, value]];
      }),
    );
  const singleFaults = byName(({ scenario }) => singleFaultsOf(scenario, options));
  const plan: SwarmPlan = {
    scenarios: options.round ?? subjects.map(({ scenario }) => scenario.name),
    stored: byName(({ stored }) => stored?.seeds),
    singleFaults: byName(({ scenario }) => singleFaults[scenario.name]?.seeds),
    firstSeed: from,
    runs: seeds,
    shard,
    canaryEvery,
    hasShortRuns,
  };
  const runs = timeMs !== undefined || hasBudget(options) ? Infinity : countRuns(plan);
  const totals = byName(({ scenario }) => singleFaults[scenario.name]?.total);
  const session: UnstampedSession = {
    kind: 'detcd swarm',
    scenarios: subjects.map(({ scenario }) => scenario.name),
    version: storedFormats.results.version,
    build: version,
    node: thread.version,
    fingerprints: byName(({ scenario }) => fingerprintOf(scenario)),
    defaults: byName(({ scenario }) => defaultSizes(scenario)),
    ...settings,
    sources: byName(({ scenario, address }) => {
      const { env } = scenario.origin;
      return isBuiltIn(scenario) ? undefined : { path: address, ...(env && { env }) };
    }),
    goalRuns: byName((subject) => options.goalRuns ?? goalRunsOf(subject, options)),
    shard,
    ...(Object.keys(totals).length > 0 && { singleFaults: totals }),
    ...options.labels,
    ...(runs === Infinity ? { isTimed: true } : { runs }),
  };
  return { plan, session };
}

/** Adds the project's data files to the scenario's code. Those elsewhere may be a test runner's caches. */
function fingerprintOf({ origin }: LoadedScenario): Fingerprint {
  const { folder, fingerprint } = origin.code;
  if (origin.source === undefined) return fingerprint;
  const sources = dataFilesOfLoads().filter(({ subject }) =>
    [thread.cwd(), folder].some((each) => isWithin(subject, each)),
  );
  return new TestedCode(folder, { sources, entries: fingerprint }).fingerprint;
}

function goalRunsOf({ scenario, goals }: Subject, { settings, hasShortRuns }: PlanOptions): number {
  if (goals !== undefined) return Number(goals);
  if (!isBuiltIn(scenario)) return goalRunsDefault.ofUser;
  // An injected bug can make a built-in goal unreachable, and some count what upstream etcd does not reveal.
  if (settings.bugs.length > 0 || settings.etcd !== undefined) return 0;
  // A short run may end before it can reach a goal.
  return goalRunsDefault.builtIn * (hasShortRuns === true ? fullLengthEvery : 1);
}

function singleFaultsOf(
  scenario: LoadedScenario,
  { settings, from = 1, seeds = Infinity, singleFaults: chosen }: PlanOptions,
): ReturnType<typeof planSingleFaults> | undefined {
  const count = chosen ?? Math.min(seeds, defaultSingleFaults(scenario));
  if (count === 0) return undefined;
  try {
    const planned = planSingleFaults(
      { ...settings, scenario, seed: String(from) },
      count,
      chosen !== undefined,
    );
    if (planned.seeds.length > 0) return planned;
  } catch {
    // The first run throws again, where the error is reported.
  }
  // Without any, one run shows why: the baseline fails, or no fault can be injected.
  return seeds === 0 ? { seeds: [singleFaultSeed(from, 1)], total: 0 } : undefined;
}
