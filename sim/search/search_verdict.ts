/** The rules of a search that no single run can show. `collect` applies them for every entry point. */
import { msg, type StructuredMessage } from '../base/message.ts';
import type { Reason } from '../trace/summary/outcome.ts';
import type { GoalTally, ScenarioTally, SwarmTally } from './swarm.ts';

/** By scenario name: the number of seeds from which on its goals must be reached. 0 disables the check. */
export type GoalRuns = Readonly<Record<string, number>>;

/**
 * The defaults of `GoalRuns`. The rarest built-in goal is reached by one run in eight (measured over 1,100
 * runs). So 10 runs miss it with probability 1/4, and 30 runs with probability 1/50.
 */
export const goalRunsDefault = { ofUser: 10, builtIn: 30 };

/**
 * Whether a goal that so many seeds have missed is a failure. For a limit of 1, a single fault suffices too.
 */
export const isGoalDecided = (seeds: number, goalRuns = 0): boolean =>
  goalRuns > 0 && Math.max(1, seeds) >= goalRuns;

/** Returns the reason for a goal that no run has reached. */
export function missedGoal(scenario: string, goal: string, runs: number): Reason {
  const fields = { scenario, runs, goal };
  return {
    ...msg('swarm/goal-missed', '{scenario} never reached this goal in {runs} runs: {goal}', fields),
    outcome: 'failed',
  };
}

/** Returns the goals of a scenario that fail the search. */
export function failedGoals({ scenario, seeds, goals }: ScenarioTally, goalRuns: GoalRuns): GoalTally[] {
  if (!isGoalDecided(seeds, goalRuns[scenario])) return [];
  return goals.filter(({ reached, isOptional }) => reached === 0 && isOptional !== true);
}

/**
 * Returns a reason for each failed goal, for an undetected canary, and for each seed with several digests.
 */
export function failureReasons(
  { scenarios, canary, disagreements }: SwarmTally,
  goalRuns: GoalRuns,
): Reason[] {
  const reasons: StructuredMessage[] = scenarios.flatMap((each) =>
    failedGoals(each, goalRuns).map(({ goal }) => missedGoal(each.scenario, goal, each.runs)),
  );
  if (canary.runs > 0 && canary.found === 0)
    reasons.push(
      msg('swarm/canary-missed', 'the canary, {bug}, was not found in {runs} runs', {
        bug: canary.bug,
        runs: canary.runs,
      }),
    );
  for (const { scenario, seed, digests } of disagreements)
    reasons.push(
      msg(
        'swarm/nondeterminism',
        '{scenario} seed {seed} is not deterministic: it gave the digests {digests}',
        { scenario, seed, digests },
      ),
    );
  return reasons.map((reason) => ({ ...reason, outcome: 'failed' }));
}
