/** Distributes the runs of a swarm's plan over a pool of runners. */
import type { CompleteScenario } from '../run/scenario.ts';
import {
  brokenResult,
  runKey,
  type SwarmPlan,
  type SwarmResult,
  type SwarmRun,
  swarmRuns,
} from '../search/swarm.ts';
import { optionsFor, type Runner } from './swarm_runs.ts';
import type { RunOutcome, RunSettings } from './worker_pool.ts';

export interface Campaign {
  readonly plan: SwarmPlan;
  readonly settings: RunSettings;
  /** Looks up a scenario of the plan, or the canary's, by name. */
  readonly scenarioFor: (name: string) => CompleteScenario;
  /** The results of earlier sessions. Those runs are skipped. */
  readonly before: readonly SwarmResult[];
  /** The wall time after which no new run starts. Infinity for no limit. */
  readonly timeMs: number;
  readonly stopOnFailure: boolean;
}

export interface CampaignState {
  /** This session's results so far, including canaries. */
  readonly results: readonly SwarmResult[];
  readonly elapsedMs: number;
}

/** Called with each result, in the order in which the runs finish. */
type OnResult = (result: SwarmResult, state: CampaignState) => void;

/**
 * Assigns the plan's runs to idle runners. It stops when the plan is done, the time is up or `stop.requested`
 * is set. With `stopOnFailure` it also stops when a run other than a canary fails. Runs in progress always
 * finish. Returns this session's results.
 */
export async function runCampaign(
  campaign: Campaign,
  runners: readonly Runner[],
  onResult: OnResult,
  stop: { readonly requested: boolean } = { requested: false },
): Promise<readonly SwarmResult[]> {
  const { plan, settings, before, timeMs, stopOnFailure, scenarioFor } = campaign;
  const done = new Set(before.map(runKey));
  const results: SwarmResult[] = [];
  const startMs = performance.now();
  const runs = swarmRuns(plan);
  let failed = false;
  const next = (): SwarmRun | null => {
    if (stop.requested || failed || performance.now() - startMs >= timeMs) return null;
    for (;;) {
      const { value, done: over } = runs.next();
      if (over === true) return null;
      if (!done.has(runKey(value))) return value;
    }
  };
  const drain = async (runner: Runner): Promise<void> => {
    for (let run = next(); run !== null; run = next()) {
      // Each runner handles one run at a time. The parallelism comes from having several runners.
      const outcome = await runner.run(run); // oxlint-disable-line no-await-in-loop
      const elapsedMs = Math.round(performance.now() - startMs);
      const result = { ...resultFrom(outcome, run, scenarioFor(run.scenario), settings), endedMs: elapsedMs };
      results.push(result);
      if (stopOnFailure && !result.passed && !result.canary) failed = true;
      onResult(result, { results, elapsedMs });
    }
  };
  await Promise.all(runners.map(drain));
  return results;
}

function resultFrom(
  outcome: RunOutcome,
  run: SwarmRun,
  scenario: CompleteScenario,
  settings: RunSettings,
): SwarmResult {
  if (outcome.kind === 'result') return outcome.result;
  const { violation, wallMs } = outcome;
  const options = optionsFor(run, scenario, settings);
  return brokenResult(run, options, violation, { wallMs, endedMs: 0 });
}
