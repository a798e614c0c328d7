/**
 * Finds the steps of a crash that are no actions of the program: the connection that had just ended, and the
 * call whose promise was rejected. The runtime's own report of the crash is in the violation.
 */
import { msg } from '../base/message.ts';
import { noFailure } from '../run/machines/process.ts';
import type { Violation } from '../trace/violation.ts';
import { type Action, isProcessChange, momentAfter, noteAt, shapeOf } from './action.ts';
import { connectionsOf, describeEnd, endNsOf, wakeNs } from './connections.ts';
import { isWarning } from './first_error.ts';
import type { RunActions } from './run_actions.ts';

const warningsMax = 2;

type Crash = Pick<Action, 'lane' | 'atNs' | 'order'>;

/** Returns those steps and the last warnings, or none if the violation is no crash. */
export function crashActions(run: RunActions, violation: Violation): Action[] {
  const lane = run.failedLaneOf(violation);
  if (violation.id !== noFailure.id || lane === undefined) return [];
  // The last event that the violation cites marks the crash. Without one, the whole trace counts as earlier.
  const crash = { lane, atNs: violation.atNs, order: violation.evidence.at(-1) ?? Infinity };
  return [...lastWarnings(run, crash), ...endedConnection(run, crash), ...rejectedPromise(run, crash)];
}

/**
 * Returns the last few distinct warnings before a crash or another action, each at its first occurrence.
 * Those of the previous process count too, because it may have left damaged files behind.
 */
export function lastWarnings({ all, capture: { trace } }: RunActions, crash: Omit<Crash, 'atNs'>): Action[] {
  const before = all.filter(({ lane, order }) => lane === crash.lane && order < crash.order);
  const starts = before.filter((action) => isProcessChange(action, 'start', 'restart'));
  const previousStartOrder = starts.at(-2)?.order ?? 0;
  const lines = before.filter((action) => action.order > previousStartOrder && isWarning(trace, action));
  return [...Map.groupBy(lines, shapeOf).values()].map(([first]) => first).slice(-warningsMax);
}

/** Returns the row of the last connection that failed, or that the other side closed, just before a crash. */
function endedConnection(run: RunActions, crash: Crash): Action[] {
  // A crash records no snapshot, so each connection has its state at the end of the run.
  const connections = connectionsOf(run, { order: crash.order, processes: [] });
  const rows = connections.flatMap((connection) => {
    const { lane, opened, state } = connection;
    const atNs = endNsOf(state);
    if (lane !== crash.lane || atNs === null || atNs > crash.atNs || crash.atNs - atNs >= wakeNs) return [];
    const moment = momentAfter(run.capture.trace, atNs);
    // The crash may be in the same instant.
    const order = Math.min(moment.order, crash.order - 0.5);
    return noteAt({ ...moment, order, lane, source: opened.source }, 'operation', describeEnd(connection));
  });
  return rows.slice(-1);
}

/** Returns the row of the call whose promise nothing handled, if that was the crash. */
function rejectedPromise({ capture }: RunActions, { lane, atNs }: Crash): Action[] {
  const rejection = capture.recorder.rejections.findLast((each) => each.lane === lane && each.atNs === atNs);
  // `lines` is the stack at the promise's creation. The caller is where an `await` or a `catch` is missing.
  const [created, source = created] = rejection?.lines ?? [];
  if (rejection === undefined || source === undefined) return [];
  const { order, cause } = rejection;
  const label = msg('crash/promise', 'nothing handles the rejection of this call');
  return [noteAt({ atNs, order, cause, lane, source }, 'operation', label)];
}
