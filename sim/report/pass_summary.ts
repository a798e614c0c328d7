/** The line that says what a passing test did. */
import { alwaysEmptySources, closestMatches } from '../run/verdict/tested_something.ts';
import { activitiesOf, type SwarmResult, tallyGoals } from '../search/swarm.ts';
import { grouped } from '../base/format_values.ts';
import type { Activity } from '../trace/activity.ts';
import { plural } from './format.ts';
import { abridge } from './verdict.ts';

/** Returns a line such as `1,204 operations, 31 faults (crash 20, pause 11), 2 of 3 goals reached`. */
export function summarizePass(results: readonly SwarmResult[]): string {
  const activities = activitiesOf(results);
  const families = new Map<string, number>();
  for (const [family, count] of results.flatMap(({ faults }) => Object.entries(faults)))
    families.set(family, (families.get(family) ?? 0) + count);
  const faults = [...families.values()].reduce((sum, count) => sum + count, 0);
  const byFamily = [...families]
    .sort(([a, x], [b, y]) => y - x || (a < b ? -1 : 1))
    .map(([family, count]) => `${family} ${grouped(count)}`);
  const countGoals = (of: (result: SwarmResult) => readonly string[]): number =>
    new Set(results.flatMap((result) => of(result).map((goal) => `${result.scenario} ${goal}`))).size;
  const goals = countGoals(({ reached, missed }) => [...reached, ...missed]);
  // `operations` includes the programs' own calls, which would overstate what the workload has tested.
  const operations = results.reduce((sum, run) => sum + (run.service?.attempts ?? run.operations), 0);
  const empty = alwaysEmptySources(activities);
  const parts = [
    plural(operations, 'operation'),
    faults === 0 ? 'no faults' : `${plural(faults, 'fault')} (${byFamily.join(', ')})`,
    ...describePairs(activities),
    ...(goals === 0 ? [] : [`${countGoals(({ reached }) => reached)} of ${plural(goals, 'goal')} reached`]),
  ];
  return [
    parts.join(', '),
    ...describeOptionalGoals(results),
    ...(empty.length === 0 ? [] : [`always empty: ${empty.join(', ')}`]),
    ...closestMatches(activities).map(({ hint }) => hint.message),
  ].join('; ');
}

const optionalGoalsShown = 5;

/** Names the optional goals that no run reached, because no failure will. */
function describeOptionalGoals(results: readonly SwarmResult[]): string[] {
  const missed = tallyGoals(results).filter(({ reached, isOptional }) => reached === 0 && isOptional);
  const names = missed.map(({ goal }) => `"${goal}"`);
  return missed.length === 0 ? [] : [`optional goals not reached: ${abridge(names, optionalGoalsShown)}`];
}

/** Returns `140 of 212 pairs of I/O site and fault tried`, or nothing if the default nemesis saw no pair. */
function describePairs(activities: readonly Activity[]): string[] {
  const [seen = 0, tried = 0] = (['seen', 'tried'] as const).map(
    (field) => new Set(activities.flatMap(({ pairs }) => pairs?.[field] ?? [])).size,
  );
  return seen === 0 ? [] : [`${grouped(tried)} of ${plural(seen, 'pair')} of I/O site and fault tried`];
}
