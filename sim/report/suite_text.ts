/** The summary of a run that executes a project's tests once, without faults. */
import { grouped } from '../base/format_values.ts';
import { formatShortDuration } from '../faults/fault.ts';
import type { RunInfo } from '../trace/run_info.ts';
import type { Violation, ViolationDetail } from '../trace/violation.ts';
import type { TestStalls } from '../world/preemption.ts';
import { formatRow, hanging, wrappedRow } from './format.ts';
import { testCountsOf, testStatuses } from '../trace/summary/suite.ts';

/** More stalls are only counted. */
const stallsShown = 8;
/** More groups of goroutines are only counted, unless the summary is verbose. */
const groupsShown = 6;

/** Counts the results, as in `2 passed, 1 failed`. */
export function countTests(info: RunInfo): string {
  const counts = testCountsOf(info);
  return testStatuses
    .filter((status) => counts[status] > 0 || status === 'passed')
    .map((status) => `${grouped(counts[status])} ${status}`)
    .join(', ');
}

/** Lists these failures with their hints and goroutines, and the run's stalls. */
export function suiteLines(
  { testStalls }: RunInfo,
  failures: readonly Violation[],
  verbose: boolean,
): string[] {
  return [
    ...failures.flatMap(({ message, location, details }) => [
      ...hanging(
        '  ',
        location ? `${message} (${shortLine(`${location.file}:${location.line}`)})` : message,
        4,
      ),
      ...details.filter(({ role }) => role === 'hint').flatMap((hint) => hanging('    ', hint.message, 6)),
      ...goroutineRows(details, verbose),
    ]),
    ...(testStalls === undefined ? [] : stallRows(testStalls)),
  ];
}

/** Formats the groups of goroutines among a violation's details. */
export function goroutineRows(details: readonly ViolationDetail[], verbose: boolean): string[] {
  const groups = details.filter(({ role }) => role === 'goroutines').map(({ message }) => message);
  const more = verbose ? 0 : groups.length - groupsShown;
  const rows = more > 1 ? [...groups.slice(0, groupsShown), `${more} more groups in the report`] : groups;
  return rows.flatMap((row, at) => wrappedRow(at === 0 ? 'goroutines' : '', row));
}

function stallRows({ count, longestNs, list = [] }: TestStalls): string[] {
  if (count > stallsShown)
    return [formatRow('stalls', `${grouped(count)}, of up to ${formatShortDuration(longestNs)}`)];
  return list.map(({ test, line, visit, stallNs }, at) =>
    formatRow(
      at === 0 ? 'stalls' : '',
      `${formatShortDuration(stallNs)} at ${shortLine(line)}, visit ${visit} in ${test}`,
    ),
  );
}

const shortLine = (line: string): string => line.split('/').slice(-2).join('/');
