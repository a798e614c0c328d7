/**
 * Explains a crash: how the error got out, which connection had just failed, and which warnings preceded it.
 * The runtime's own report of the crash, such as Go's stack trace, is in the violation and is no step.
 * A lane is the number of a machine or a client, and an order is a position among the trace's events.
 */
import { nsPerMs } from '../../core/limits.ts';
import { groupBy } from '../base/group_by.ts';
import { messageOf, msg } from '../base/message.ts';
import { formatShortTime } from '../faults/schedule.ts';
import { noFailure } from '../run/machines/process.ts';
import { Kind } from '../trace/kinds.ts';
import type { Violation } from '../trace/violation.ts';
import { type Action, byOrder, isProcessChange, shapeOf } from './action.ts';
import { type Connection, connectionsOf, isOutgoing, openingOf } from './connections.ts';
import { type DraftDiagnosis, type DraftFinding, placeOf, placeSuffix } from './diagnosis.ts';
import { describeError, findLastingError, isWarning } from './first_error.ts';
import type { RunActions } from './run_actions.ts';

const warningsMax = 3;
/** A process handles a packet within this time, unless it is unusually late. */
const wakeNs = 5 * nsPerMs;

type Crash = Pick<Action, 'lane' | 'atNs' | 'order'>;

/** Returns the diagnosis of a crash, or undefined if the violation is no crash or nothing was found. */
export function diagnoseCrash(run: RunActions, violation: Violation): DraftDiagnosis | undefined {
  const lane = run.failedLaneOf(violation);
  if (violation.id !== noFailure.id || lane === undefined) return undefined;
  const own = run.all.filter((action) => action.lane === lane && action.atNs <= violation.atNs);
  const exits = findEqualExits(run, own, violation);
  const [firstError] = exits;
  // The last event that the violation cites marks the crash. Without one, the whole trace counts as earlier.
  const crash = firstError ?? { lane, atNs: violation.atNs, order: violation.evidence.at(-1) ?? Infinity };
  const connection = findEndedConnection(run, crash);
  // The runtime has already described how the error got out, for example as an unhandled rejection.
  const crashKinds = violation.details.filter(({ role }) => role === 'crashKind');
  const findings = [
    firstError && describeError(run, firstError, exits.length),
    ...crashKinds.map((detail) => ({ label: messageOf(detail) })),
    describeRejectedPromise(run, crash),
    connection && describeEndedConnection(run, connection, crash),
    ...findWarnings(run, own, crash).map((line) => describeError(run, line)),
  ].filter((finding) => finding !== undefined);
  if (findings.length === 0) return undefined;
  // If a connection is to blame, `lanes` limits the diagram to its two ends.
  return {
    kind: 'crash',
    findings,
    firstError,
    ...(connection && { lanes: new Set([lane, connection.peer]) }),
  };
}

/** Whether a connection failed with an error in the instant of a crash. */
const hasJustFailed = ({ state }: Connection, { atNs }: Crash): boolean =>
  state.failure !== null && state.endedNs === atNs;

/** Finds the connection whose failure or close the process was handling when it crashed. */
function findEndedConnection(run: RunActions, crash: Crash): Connection | undefined {
  // `processes` would supply the states of open sockets at `order`. A crash records none, so each connection
  // has its state at the end of the run.
  const connections = connectionsOf(run, { order: crash.order, processes: [] });
  const own = connections.filter(({ lane }) => lane === crash.lane);
  const isJustBefore = (atNs: number | null | undefined): boolean =>
    typeof atNs === 'number' && atNs <= crash.atNs && crash.atNs - atNs < wakeNs;
  // It is routine that a client closes its connection, or that a server does right after its response.
  const isSuspicious = (each: Connection): boolean =>
    each.state.isClosedByProxy || (isOutgoing(each) && !isJustBefore(each.lastRead?.atNs));
  const isJustClosed = (each: Connection): boolean => isJustBefore(each.state.finNs) && isSuspicious(each);
  return own.findLast((each) => hasJustFailed(each, crash)) ?? own.findLast(isJustClosed);
}

/** Returns, among a machine's actions, the exits of the crash loop behind a violation, or none. */
function findEqualExits(run: RunActions, own: readonly Action[], { atNs, subject }: Violation): Action[] {
  const last = own.findLast((action) => isProcessChange(action, 'failure'));
  if (last === undefined || (last.atNs !== atNs && subject?.kind !== 'process:crashLoop')) return [];
  const lastStart = own.findLast((action) => action.order < last.order && isProcessChange(action, 'restart'));
  const errors = findLastingError(run, own, lastStart?.atNs ?? 0);
  return errors.includes(last) ? errors : [];
}

/**
 * Returns the last few distinct warnings before a crash, each at its first occurrence. Those of the previous
 * process count too, because it may have left damaged files behind.
 */
function findWarnings({ capture: { trace } }: RunActions, own: readonly Action[], crash: Crash): Action[] {
  const before = own.filter(({ order }) => order < crash.order);
  const starts = before.filter((action) => isProcessChange(action, 'start', 'restart'));
  const previousStartOrder = starts.at(-2)?.order ?? 0;
  const lines = before.filter((action) => action.order > previousStartOrder && isWarning(trace, action));
  return [...groupBy(lines, shapeOf).values()].map(([first]) => first).slice(-warningsMax);
}

// --- Rendering

/** States where the promise was created, if its unhandled rejection was the crash. */
function describeRejectedPromise({ capture }: RunActions, { lane, atNs }: Crash): DraftFinding | undefined {
  const rejection = capture.recorder.rejections.findLast((each) => each.lane === lane && each.atNs === atNs);
  // `lines` is the stack at the promise's creation, innermost first.
  const [created, caller] = rejection?.lines ?? [];
  if (created === undefined) return undefined;
  const place = placeOf(created);
  if (caller === undefined)
    return { source: created, label: msg('crash/promise', 'The promise was created at {place}.', { place }) };
  const label = msg('crash/promise-caller', 'The promise was created at {place}, in a call from {caller}.', {
    place,
    caller: placeOf(caller),
  });
  // Show the caller's code, which is where an `await` or a `catch` is likely to be missing.
  return { source: caller, label };
}

/** States that a connection had failed, or been closed, just before the crash. */
function describeEndedConnection(run: RunActions, connection: Connection, crash: Crash): DraftFinding {
  const { lane, address, opened, state, sent, received } = connection;
  const time = formatShortTime(opened.atNs);
  const fields = { machine: run.nameOf(lane), address, time, place: placeSuffix(opened.source) };
  const closer = state.isClosedByProxy ? msg('crash/proxy', 'a proxy') : msg('crash/peer', 'the peer');
  const label = hasJustFailed(connection, crash)
    ? msg(
        'crash/connection',
        "{machine}'s connection with {address}, opened at {time}{place}, had just failed with {code}.",
        { ...fields, code: state.failure },
      )
    : msg(
        'crash/connection-closed',
        "{machine}'s connection with {address}, opened at {time}{place}, had just been closed by {closer}.",
        { ...fields, closer },
      );
  const lastMessage = [...sent, ...received].sort(byOrder).at(-1);
  // The finding blames the event that broke the connection only if that is an injected fault.
  const { faultEvent } = state;
  const isInjected = faultEvent !== undefined && run.capture.trace.kinds[faultEvent] === Kind.fault;
  const fault = isInjected ? faultEvent : undefined;
  return { label, fault, source: opened.source, actions: [openingOf(connection), lastMessage] };
}
