/**
 * Applies a search's rule for goals to a range, of whose seeds a batch has only a few. The range keeps a
 * reason for each goal that all its batches have missed, which counts once they add up to enough seeds.
 */
import { isGoalDecided, missedGoal, type TestVerdict } from '../cli/internal.ts';

type Reason = TestVerdict['reasons'][number];

/** A batch's runs, with the number of seeds that its swarm requires for the scenario's goals. */
export interface GoalBatch {
  readonly scenario: string;
  readonly goalRuns: number;
  readonly results: readonly {
    readonly reached: readonly string[];
    readonly missed: readonly string[];
    readonly optionalGoals?: readonly string[];
  }[];
}

/** Returns a range's reasons for its goals after a batch. `earlier` is undefined for its first batch. */
export function missedGoalsAfter(earlier: readonly Reason[] | undefined, batch: GoalBatch): Reason[] {
  const { scenario, goalRuns, results } = batch;
  const excluded = new Set(
    results.flatMap(({ reached, optionalGoals = [] }) => [...reached, ...optionalGoals]),
  );
  const runsBefore = new Map(
    earlier?.filter(isOfGoal).map(({ fields }) => [fields['goal'] as string, fields['runs'] as number]) ??
      results.flatMap(({ missed }) => missed.map((goal) => [goal, 0] as const)),
  );
  return [...runsBefore]
    .filter(([goal]) => goalRuns > 0 && !excluded.has(goal))
    .map(([goal, runs]) => {
      const reason = missedGoal(scenario, goal, runs + results.length);
      return { ...reason, fields: { ...reason.fields, goalRuns } };
    });
}

/** Whether a reason of a range counts already. */
export function isDecided(reason: Reason): boolean {
  return (
    !isOfGoal(reason) || isGoalDecided(reason.fields['runs'] as number, reason.fields['goalRuns'] as number)
  );
}

const isOfGoal = ({ fields }: Reason): boolean => fields['goalRuns'] !== undefined;
