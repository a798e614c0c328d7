/** The facts of a run that executes a project's tests once, for the terminal, the JSON and the viewer. */
import { isMachine } from '../../base/lane.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { isSuiteRun } from '../activity.ts';
import type { Step } from '../explanation.ts';
import type { RunInfo } from '../run_info.ts';

/** The ways in which a test can end, in the order in which reports count them. */
export const testStatuses = ['passed', 'failed', 'unfinished', 'skipped'] as const;

export type TestStatus = (typeof testStatuses)[number];

/** Whether a run consists of a suite alone. It has no machines, and so is not reported as a service. */
export function isTestRun({ activity, lanes }: Pick<RunInfo, 'activity' | 'lanes'>): boolean {
  return isSuiteRun(activity) && !lanes.some(isMachine);
}

/** Counts the results of a run's tests. A subtest counts like a test. */
export function testCountsOf({ activity }: RunInfo): Record<TestStatus, number> {
  const counts = { passed: 0, failed: 0, unfinished: 0, skipped: 0 };
  for (const test of (activity?.tests ?? []).flatMap((file) => file.tests))
    for (const status of testStatuses) counts[status] += test[status] ?? 0;
  return counts;
}

/** States what is known about the part that stalls play in a run's failure. Undefined if nothing is. */
export function describeStallNeed({ explanation, testStalls }: RunInfo): StructuredMessage | undefined {
  if (explanation === undefined) return undefined;
  const { passing, withoutFaults, shrunk } = explanation;
  const hasLostStalls = testStalls === undefined && (shrunk?.faultsBefore ?? 0) > 0;
  if (hasLostStalls || withoutFaults === 'fails')
    return msg('suite/needs-no-stall', 'The failure needs no stall.');
  const isNeeded = shrunk?.isMinimal === true || passing !== undefined || withoutFaults === 'passes';
  if (testStalls === undefined || !isNeeded) return undefined;
  if (testStalls.count === 1) return msg('suite/needs-stall', 'The failure needs this stall.');
  return shrunk === undefined
    ? msg('suite/needs-stalls', 'The failure needs some of these stalls.')
    : msg('suite/needs-shrunk', 'The failure needs stalls, and shrinking has left these.');
}

/** Returns the steps of an explanation that happen inside the tests, without their results and faults. */
export function stepsInTests(steps: readonly Step[]): Step[] {
  return steps.filter(({ kind }) => kind !== 'operation' && kind !== 'fault' && kind !== 'violation');
}
