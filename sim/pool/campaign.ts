/** Distributes the runs of a plan over a pool of runners. It serves swarms and bug hunts. */
import type { LoadedScenario } from '../load/loader.ts';
import type { Coverage } from '../runtimes/node/code_coverage/counts.ts';
import {
  brokenResult,
  runKey,
  type SwarmPlan,
  type SwarmResult,
  type SwarmRun,
  swarmRuns,
  withoutFingerprint,
} from '../search/swarm.ts';
import { optionsFor } from './execute_run.ts';
import { type Runner, type RunOutcome, type RunSettings, type SeedJob, terminatesId } from './worker_pool.ts';

export interface Campaign {
  /** A rule that generates the runs, or the runs themselves. */
  readonly plan: SwarmPlan | Iterable<SwarmRun>;
  readonly settings: RunSettings;
  /** Returns the scenario of a run. A canary's is built in, even if the plan has another of that name. */
  readonly scenarioOf: (run: SwarmRun) => LoadedScenario;
  /** The wall time after which a run is aborted and is inconclusive. */
  readonly runLimitMs: number;
  /** The results of earlier sessions (default: none). Those runs are skipped. */
  readonly before?: readonly SwarmResult[];
  /** Whether a run is repeated if it passes (default: none is). It is called once for each run. */
  readonly isRepeated?: (run: SwarmRun) => boolean;
  /** The wall time after which no new run starts (default: no limit). */
  readonly timeMs?: number;
  /** Whether no new run starts after this result (default: never). */
  readonly stopsAfter?: (result: SwarmResult) => boolean;
  /** Called with the code coverage of each run (default: it is not collected). */
  readonly onCoverage?: ((coverage: Coverage) => void) | undefined;
}

/** Whether a run has failed that is not a canary, which is expected to. */
export function isRealFailure({ passed, canary }: SwarmResult): boolean {
  return !passed && !canary;
}

export interface CampaignState {
  /** This session's results so far, including canaries. */
  readonly results: readonly SwarmResult[];
  readonly elapsedMs: number;
}

/** Called with each result, in the order in which the runs finish. */
type OnResult = (result: SwarmResult, state: CampaignState) => void;

/**
 * Assigns the plan's runs to idle runners. It stops when the plan is done, the time is up, `stopsAfter`
 * accepts a result, or `stop.requested` is set. Runs in progress finish, unless the caller stops their
 * runners too. Returns this session's results.
 */
export async function runCampaign(
  campaign: Campaign,
  runners: readonly Runner[],
  onResult: OnResult = () => undefined,
  stop: { readonly requested: boolean } = { requested: false },
): Promise<readonly SwarmResult[]> {
  const { plan, settings, scenarioOf, runLimitMs, before = [], timeMs = Infinity, stopsAfter } = campaign;
  const done = new Set(before.map(runKey));
  const results: SwarmResult[] = [];
  const startMs = performance.now();
  const runs = 'scenarios' in plan ? swarmRuns(plan) : plan[Symbol.iterator]();
  let isStopped = false;
  const next = (): SwarmRun | null => {
    if (stop.requested || isStopped || performance.now() - startMs >= timeMs) return null;
    for (;;) {
      const { value, done: over } = runs.next();
      if (over === true) return null;
      if (!done.has(runKey(value))) return value;
    }
  };
  const drain = async (runner: Runner): Promise<void> => {
    for (let run = next(); run !== null; run = next()) {
      const job = {
        scenario: scenarioOf(run),
        settings,
        run,
        isRepeated: campaign.isRepeated?.(run) === true,
        hasCoverage: campaign.onCoverage !== undefined,
      };
      // Each runner handles one run at a time. The parallelism comes from having several runners.
      const outcome = await runner.run(job, runLimitMs); // oxlint-disable-line no-await-in-loop
      if (outcome.kind === 'lost' && stop.requested) return;
      if (outcome.kind === 'result') campaign.onCoverage?.(outcome.coverage ?? []);
      const elapsedMs = Math.round(performance.now() - startMs);
      const result = { ...resultFrom(outcome, job), endedMs: elapsedMs };
      results.push(withoutFingerprint(result));
      onResult(result, { results, elapsedMs });
      isStopped ||= stopsAfter?.(result) === true;
    }
  };
  await Promise.all(runners.map(drain));
  return results;
}

function resultFrom(outcome: RunOutcome, { scenario, settings, run }: SeedJob): SwarmResult {
  if (outcome.kind === 'result') return outcome.result;
  const { violation, wallMs } = outcome;
  return brokenResult(
    run,
    optionsFor(run, scenario, settings),
    violation,
    { wallMs, endedMs: 0 },
    { outcome: violation.id === terminatesId ? 'inconclusive' : 'internal' },
  );
}
