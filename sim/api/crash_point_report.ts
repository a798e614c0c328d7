/** States the result of a crash point search, in the same words for the CLI, the library and `simTest`. */
import { groupBy } from '../base/group_by.ts';
import { FaultRegistry } from '../faults/registry.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { boundaryOf } from '../faults/trigger.ts';
import type { CrashPointSearch, FailureGroup } from '../search/crash_points.ts';
import type { VerdictName } from '../trace/run_info.ts';
import { siteOf } from '../world/boundaries.ts';
import { grouped, plural } from './format.ts';

/** Returns the verdict of a finished search. One without any crash point is inconclusive. */
export function verdictOfSearch({ failures, inconclusive, points }: CrashPointSearch): VerdictName {
  if (failures.some(({ file }) => file.info.verdict.violations.length > 0)) return 'failed';
  return failures.length > 0 || inconclusive.length > 0 || points === 0 ? 'inconclusive' : 'passed';
}

/** Returns a line such as `all 42 crash points of app tried with kill, crash, tear: 103 runs, 7 did not pass`. */
export function summarizeSearch(search: CrashPointSearch): string {
  const { baseline, machines, faults, points, pointsTried, runs, failures } = search;
  const names = machines.join(', ');
  if (!baseline.info.verdict.passed) return 'no crash point tried, because the run does not pass without faults';
  if (points === 0) return `no crash point tried, because there is no I/O of ${names || 'a program'} in the fault phase`;
  const failed = failures.reduce((sum, group) => sum + group.faults.length, 0);
  const extent = pointsTried === points ? 'all' : `${grouped(pointsTried)} of`;
  const outcome = failed === 0 ? '' : `, ${grouped(failed)} did not pass`;
  return `${extent} ${plural(points, 'crash point')} of ${names} tried with ${faults.join(', ')}: ${plural(runs, 'run')}${outcome}`;
}

/** Describes a group's faults. Those of one kind at one site of the program share a line. */
export function describeFailingPoints({ faults, file }: FailureGroup): string[] {
  const registry = new FaultRegistry();
  const keyOf = ({ trigger, atNs: _, ...action }: ScheduledFault): string =>
    JSON.stringify([action, trigger && siteOf(boundaryOf(trigger))]);
  return [...groupBy(faults, keyOf).values()].map(([first, ...others]) => {
    const { message } = registry.describeTimed(first, file.info);
    return others.length === 0 ? message : `${message} (and ${grouped(others.length)} more like it)`;
  });
}
