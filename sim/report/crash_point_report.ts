/** States the result of a crash point search, in the same words for the CLI, the library and `simTest`. */
import { groupBy } from '../base/group_by.ts';
import { FaultRegistry } from '../faults/registry.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { boundaryOf } from '../faults/trigger.ts';
import type { CrashPointSearch, FailureGroup } from '../search/crash_points.ts';
import { siteOf } from '../world/boundaries.ts';
import { grouped } from '../base/format_values.ts';
import { formatViolation, plural } from './format.ts';
import { interrupted } from '../run/verdict/verdict.ts';
import type { Reason } from '../trace/outcome.ts';
import { differentCode } from '../trace/fingerprint.ts';
import { verbatim } from '../base/message.ts';

/** Returns why the searches of one scenario are incomplete, for `verdictOf`. */
export function gapsOf(...searches: readonly CrashPointSearch[]): Reason[] {
  const outcome = 'inconclusive';
  const conflicts = searches.flatMap(({ tested }) => tested.conflicts);
  if (conflicts.length > 0) return [{ outcome, ...differentCode(conflicts) }];
  if (searches.length === 0 || searches.some(({ baseline }) => !baseline.info.verdict.passed)) return [];
  if (searches.every(({ points }) => points === 0))
    return [{ outcome, ...verbatim(summarizeSearch(...searches)) }];
  return searches.some(({ points, pointsTried }) => pointsTried < points) ? [interrupted] : [];
}

/**
 * Sums up the finished searches of one scenario in a line such as `all 42 crash points of app tried with
 * kill, crash, tear: 103 runs, 7 did not pass`.
 */
export function summarizeSearch(...searches: readonly CrashPointSearch[]): string {
  const sum = (of: (search: CrashPointSearch) => number): number =>
    searches.reduce((total, search) => total + of(search), 0);
  const { machines = [], faults = [] } = searches[0] ?? {};
  const names = machines.join(', ');
  const [points, tried] = [sum((search) => search.points), sum((search) => search.pointsTried)];
  if (searches.some(({ baseline }) => !baseline.info.verdict.passed))
    return 'no crash point tried, because the run does not pass without faults';
  if (points === 0)
    return `no crash point tried, because ${names || 'the scenario'} did no I/O in the fault phase`;
  const failed = sum(({ failures }) => failures.flatMap((group) => group.faults).length);
  const outcome = failed === 0 ? '' : `, ${grouped(failed)} did not pass`;
  return `${tried === points ? 'all' : `${grouped(tried)} of`} ${plural(points, 'crash point')} of ${names} tried with ${faults.join(', ')}: ${plural(
    sum(({ runs }) => runs),
    'run',
  )}${outcome}`;
}

/** Names the reason why a group's runs did not pass. */
export function describeGroupFailure({ file }: FailureGroup): string {
  const [violation] = file.info.verdict.violations;
  return violation === undefined ? 'a check was inconclusive' : formatViolation(violation);
}

/** Returns the summary of a search, followed by each group of failures with its faults. */
export function describeFailures(search: CrashPointSearch): string[] {
  return [
    summarizeSearch(search),
    ...search.failures.flatMap((group) => [
      `  ${describeGroupFailure(group)}`,
      ...describeFailingPoints(group, linesShownMax).map((line) => `    ${line}`),
    ]),
  ];
}

/** The most lines that a terminal shows for one group. */
export const linesShownMax = 10;

/** Describes a group's faults. Those of one kind at one site of the program share a line. */
export function describeFailingPoints({ faults, file }: FailureGroup, linesMax = Infinity): string[] {
  const registry = new FaultRegistry();
  const keyOf = ({ trigger, ...fault }: ScheduledFault): string =>
    JSON.stringify([{ ...fault, atNs: 0 }, trigger && siteOf(boundaryOf(trigger))]);
  const lines = [...groupBy(faults, keyOf).values()].map(([first, ...others]) => {
    const { message } = registry.describeTimed(first, file.info);
    return others.length === 0 ? message : `${message} (and ${grouped(others.length)} more like it)`;
  });
  const omitted = lines.splice(linesMax).length;
  return omitted === 0 ? lines : [...lines, `and ${plural(omitted, 'more place')}`];
}
