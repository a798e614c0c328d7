/** States the result of a crash point search, in the same words for the CLI, the library and `simTest`. */
import { grouped } from '../base/format_values.ts';
import { groupBy } from '../base/group_by.ts';
import { verbatim } from '../base/message.ts';
import type { CrashPointSurvey } from '../search/crash_points.ts';
import { type SwarmResult, tally } from '../search/swarm.ts';
import type { Reason } from '../trace/outcome.ts';
import { formatViolation, plural } from './format.ts';

/** Returns a reason for each scenario that has no crash point in any seed, and so was not tested. */
export function missingCrashPoints(surveys: readonly CrashPointSurvey[]): Reason[] {
  return [...groupBy(surveys, ({ scenario }) => scenario)]
    .filter(([, own]) => own.every(({ passed, points }) => passed && points === 0))
    .map(([scenario, own]) => ({ outcome: 'inconclusive', scenario, ...verbatim(summarizeSearch(own, [])) }));
}

/** Returns a line such as `all 42 crash points of app tried with kill, crash: 84 runs, 7 did not pass`. */
export function summarizeSearch(
  surveys: readonly CrashPointSurvey[],
  results: readonly SwarmResult[],
): string {
  if (!surveys.some(({ passed }) => passed))
    return 'no crash point tried, because the run does not pass without faults';
  const machines = [...new Set(surveys.flatMap((each) => each.machines))].join(', ');
  const points = surveys.reduce((sum, each) => sum + each.points, 0);
  if (points === 0)
    return `no crash point tried, because ${machines || 'the scenario'} did no I/O in the fault phase`;
  const tried = results.filter(({ crashPoint }) => crashPoint?.fault !== undefined);
  const isComplete = tried.length === surveys.reduce((sum, each) => sum + each.runs, 0);
  const scope = `${isComplete ? 'all' : 'only some of'} ${plural(points, 'crash point')} of ${machines}`;
  const failed = tried.filter(({ passed }) => !passed).length;
  const outcome = failed === 0 ? '' : `, ${grouped(failed)} did not pass`;
  return `${scope} tried with ${surveys[0]?.faults.join(', ')}: ${plural(tried.length, 'run')}${outcome}`;
}

/** Returns the summary of a search, followed by each group of failures with its faults. */
export function describeFailures(survey: CrashPointSurvey, results: readonly SwarmResult[]): string[] {
  return [
    summarizeSearch([survey], results),
    ...tally(results).groups.flatMap(({ example, runs }) => [
      `  ${formatViolation(example)}`,
      ...describeFailingPoints(runs).map((line) => `    ${line}`),
    ]),
  ];
}

/** Describes the faults of these runs. Those of one kind at one site of a program share a line. */
export function describeFailingPoints(runs: readonly SwarmResult[], linesMax = 10): string[] {
  const bySite = groupBy(runs, ({ scenario, seed, crashPoint }) =>
    crashPoint?.fault === undefined ? null : `${scenario} ${seed} ${crashPoint.fault} ${crashPoint.site}`,
  );
  const lines = [...bySite.values()].map(([first, ...others]) => {
    const more = others.length === 0 ? '' : ` (and ${grouped(others.length)} more like it)`;
    return `${first.crashPoint?.description}${more}`;
  });
  const omitted = lines.splice(linesMax).length;
  return omitted === 0 ? lines : [...lines, `and ${plural(omitted, 'more place')}`];
}
