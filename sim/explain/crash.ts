/**
 * Explains a crash: how the error got out, which connection had just failed, and which warnings preceded it.
 * The runtime's own report of the crash, such as Go's stack trace, is in the violation and is no step.
 * A lane is the number of a machine or a client, and an order is a position among the trace's events.
 */
import { nsPerMs } from '../../core/limits.ts';
import { messageOf, msg } from '../base/message.ts';
import { formatShortTime } from '../faults/schedule.ts';
import { noFailure } from '../run/machines/process.ts';
import { argument, Kind, logLevelNames } from '../trace/kinds.ts';
import type { Trace } from '../trace/trace.ts';
import type { Violation } from '../trace/violation.ts';
import { abridge, type Action, byOrder, contentOf, isProcessChange, shapeOf } from './action.ts';
import { type Connection, connectionsOf, isOutgoing, openingOf } from './connections.ts';
import { type DraftDiagnosis, type DraftFinding, placeOf, placeSuffix } from './diagnosis.ts';
import { lastOfEach, sortByPreference } from './lists.ts';
import type { RunActions } from './run_actions.ts';

const changesMax = 3;
const warningsMax = 3;
const warningsExaminedMax = 20;
const rightAfterNs = 20 * nsPerMs;
/** A process handles a packet within this time, unless it is unusually late. */
const wakeNs = 5 * nsPerMs;
const warningLengthMax = 200;

// These patterns match the program's own log lines.
const continuationLine = /^[\s}\]]/;
const debugLine = /^\W*(?:debug|info|trace)\b/i;
/** Pino and Bunyan number their levels: 40 is a warning, 50 an error, and 60 fatal. */
const warningLine = /^\W*warn|"level":(?:"(?:warn|error)|[456]0\b)/i;
const timestampPrefix = /^\d{4}[-/]\d\d[-/]\d\d[T ][\d:.]+\S*\s+/;

type Crash = Pick<Action, 'lane' | 'atNs' | 'order'>;

/** A warning or an error in a program's log, with the changes to files right after it. */
type Warning = Readonly<{ line: Action; changes: readonly Action[] }>;

/** Returns the diagnosis of a crash, or undefined if the violation is no crash or nothing was found. */
export function diagnoseCrash(run: RunActions, violation: Violation): DraftDiagnosis | undefined {
  const lane = run.failedLaneOf(violation);
  if (violation.id !== noFailure.id || lane === undefined) return undefined;
  // The last event that the violation cites marks the crash. Without one, the whole trace counts as earlier.
  const crash = { lane, atNs: violation.atNs, order: violation.evidence.at(-1) ?? Infinity };
  const connection = findEndedConnection(run, crash);
  // The runtime has already described how the error got out, for example as an unhandled rejection.
  const crashKinds = violation.details.filter(({ role }) => role === 'crashKind');
  const findings = [
    ...crashKinds.map((detail) => ({ label: messageOf(detail) })),
    describeRejectedPromise(run, crash),
    connection && describeEndedConnection(run, connection, crash),
    ...findWarnings(run, crash).map((warning) => describeWarning(warning, run.nameOf(lane))),
  ].filter((finding) => finding !== undefined);
  if (findings.length === 0) return undefined;
  // If a connection is to blame, `lanes` limits the diagram to its two ends.
  return { kind: 'crash', findings, ...(connection && { lanes: new Set([lane, connection.peer]) }) };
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

/** Picks the few logged warnings and errors that most likely explain a crash, in time order. */
function findWarnings({ all, capture: { trace } }: RunActions, crash: Crash): Warning[] {
  const own = all.filter(({ lane, order }) => lane === crash.lane && order < crash.order);
  const newestFirst = recentWarningLines(trace, own).reverse();
  const [lastBeforeCrash] = newestFirst;
  const preferred = sortByPreference(
    newestFirst.map((line) => ({ line, changes: changesAfter(line, own) })),
    ({ line }) => line === lastBeforeCrash,
    // A warning that announces a change on the disk may matter long afterwards.
    ({ changes }) => changes.length > 0,
  );
  return preferred.slice(0, warningsMax).sort((a, b) => byOrder(a.line, b.line));
}

/**
 * Returns the last warnings among a machine's actions, oldest first. Those of the process before the current
 * one count too, because it may have left damaged files behind.
 */
function recentWarningLines(trace: Trace, actions: readonly Action[]): Action[] {
  const starts = actions.filter((action) => isProcessChange(action, 'start', 'restart'));
  // Without a previous process, all lines count.
  const previousStartOrder = starts.at(-2)?.order ?? 0;
  const lines = actions.filter((action) => action.order > previousStartOrder && isWarning(trace, action));
  // Lines that differ only in numbers and ids have the same shape, and count once.
  return lastOfEach(lines, shapeOf).sort(byOrder).slice(-warningsExaminedMax);
}

/** Whether an action is the first line of a warning or an error in a program's log. */
function isWarning(trace: Trace, action: Action): boolean {
  if (action.kind !== 'log') return false;
  const event = action.events[0] as number;
  // A line can also come from another kind of event, which has no level.
  if (trace.kinds[event] !== Kind.log) return false;
  const text = contentOf(action);
  // The level alone would mislead, because programs also write their debug output to stderr.
  if (continuationLine.test(text) || debugLine.test(text)) return false;
  const level = logLevelNames[trace.arg(event, argument('log', 'level'))];
  return level === 'warning' || level === 'error' || warningLine.test(text);
}

/** Returns, among a process's actions, its last change to each file right after a log line. */
function changesAfter(line: Action, actions: readonly Action[]): Action[] {
  const changes = actions
    .filter(({ order, atNs }) => order > line.order && atNs < line.atNs + rightAfterNs)
    .filter((action) => action.kind === 'file')
    .filter(({ change }) => change.kind !== 'sync');
  return lastOfEach(changes, ({ change }) => change.path).slice(-changesMax);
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

/** Quotes a warning, without the logger's timestamp. */
function describeWarning({ line, changes }: Warning, machine: string): DraftFinding {
  const text = abridge(contentOf(line).replace(timestampPrefix, ''), warningLengthMax);
  const fields = { time: formatShortTime(line.atNs), machine, text };
  const label = msg('crash/warning', 'Before that, at {time}, {machine} logged: {text}', fields);
  return { label, actions: [line, ...changes] };
}
