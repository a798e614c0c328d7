/** The summary of a run that executes a project's tests once, without faults. */
import { grouped } from '../base/format_values.ts';
import { formatShortDuration } from '../faults/fault.ts';
import type { RunInfo } from '../trace/run_info.ts';
import type { Violation } from '../trace/violation.ts';
import type { TestStalls } from '../world/preemption.ts';
import { formatRow, hanging } from './format.ts';

const statuses = ['passed', 'failed', 'unfinished', 'skipped'] as const;
/** More stalls are only counted. */
const stallsShown = 8;

/** Counts the results, as in `2 passed, 1 failed`. A subtest counts like a test. */
export function countTests({ activity }: RunInfo): string {
  const tests = (activity?.tests ?? []).flatMap((file) => file.tests);
  return statuses
    .map((status) => ({ status, count: tests.reduce((sum, test) => sum + (test[status] ?? 0), 0) }))
    .filter(({ status, count }) => count > 0 || status === 'passed')
    .map(({ status, count }) => `${grouped(count)} ${status}`)
    .join(', ');
}

/** Lists these failures with their hints, and the run's stalls. */
export function suiteLines({ testStalls }: RunInfo, failures: readonly Violation[]): string[] {
  return [
    ...failures.flatMap(({ message, location, details }) => [
      ...hanging(
        '  ',
        location ? `${message} (${shortLine(`${location.file}:${location.line}`)})` : message,
        4,
      ),
      ...details.filter(({ role }) => role === 'hint').flatMap((hint) => hanging('    ', hint.message, 6)),
    ]),
    ...(testStalls === undefined ? [] : stallRows(testStalls)),
  ];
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
