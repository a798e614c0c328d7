/**
 * Finds the ends of connections that a failure may follow from:
 *
 *     blob  resets its connection with puller: puller never reads 468928 of 600000 written bytes
 *     sub   pub:7000 closes the connection, and sub never connects there again
 *     sub   connects to pub:7000 again, and sends nothing on the new connection
 *
 * Connections end all the time, so each rule needs a link to the failure's other steps.
 */
import type { LaneId } from '../base/lane.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import type { ByteStream, RecordedClose, Transfer } from '../run/world/recorder.ts';
import type { Snapshot } from '../run/world/snapshot.ts';
import { argument } from '../trace/kinds.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
import { eventsOfKind } from '../trace/trace.ts';
import type { SocketState } from '../world/tcp_segment.ts';
import {
  type Action,
  byOrder,
  identityOf,
  isProcessChange,
  type MessageAction,
  momentAfter,
  noteAt,
} from './action.ts';
import { type Connection, connectionsOf, describeEnd, endNsOf, wakeNs } from './connections.ts';
import type { RunActions } from './run_actions.ts';
import { affectsPath } from './suspect_faults.ts';
import type { WaitFilter } from './waits.ts';

/** A program's close of a connection, after which the rest of one direction is never read. */
interface Discard {
  readonly close: RecordedClose;
  readonly stream: ByteStream;
  readonly writtenBytes: number;
  /** When the reader can have noticed: the end reached it, or it closed its own socket. */
  readonly noticedNs: readonly number[];
}

const totalOf = (transfers: readonly Transfer[]): number => transfers.at(-1)?.end ?? 0;

/**
 * Returns a row for each close up to `endNs` that discarded written bytes, if one of the `shown` actions is a
 * message that it cut off, or the reader's reaction to it.
 */
export function discardingCloses(run: RunActions, shown: readonly Action[], endNs: number): Action[] {
  const { timesNs } = run.capture.trace;
  const followsFrom = (action: Action, { stream, noticedNs }: Discard): boolean => {
    if (isCutOff(run, action, stream)) return true;
    // A timer inherits the cause of the code that armed it, so a delayed reaction counts too.
    const actedNs = [action.atNs, timesNs[action.cause] ?? -Infinity];
    return (
      action.lane === stream.to.machine &&
      noticedNs.some((fromNs) => actedNs.some((atNs) => atNs >= fromNs && atNs - fromNs < wakeNs))
    );
  };
  return discardsOf(run)
    .filter((discard) => discard.close.atNs <= endNs && shown.some((each) => followsFrom(each, discard)))
    .filter((discard) => !isDueToFault(run, discard))
    .map((discard) => rowOfDiscard(run, discard));
}

/** Returns the discards on the connections between the user's programs, in order. */
function discardsOf({ capture: { recorder }, internalLanes }: RunActions): Discard[] {
  const outputOf = ({ local, remote }: SocketState): ByteStream => recorder.streamOf(local, remote);
  const closes = new Map(recorder.closes.map((close) => [outputOf(close.before), close]));
  const finalStates = new Map(recorder.sockets.map(({ inspect }) => [outputOf(inspect()), inspect()]));
  return recorder.closes.flatMap((close): Discard[] => {
    const { local, remote, state, fault, hasUnread } = close.before;
    const isHidden = [local, remote].some(
      (end) => internalLanes.has(end.machine) || recorder.probes.has(end),
    );
    if (isHidden || state !== 'established' || fault !== null) return [];
    const [output, input] = [recorder.streamOf(local, remote), recorder.streamOf(remote, local)];
    const [peer, peerClose] = [finalStates.get(input), closes.get(input)];
    if (peer === undefined) return [];

    // The run may have ended while the peer was still reading.
    const isPeerDone = peerClose !== undefined || (endNsOf(peer) !== null && !peer.hasUnread);
    const isPeerFirst = peerClose !== undefined && peerClose.order < close.order;
    const writtenBytes = totalOf(output.writes) + close.queuedBytes;
    const cutsOutput = close.isReset || close.queuedBytes > 0;
    if (cutsOutput && isPeerDone && !isPeerFirst && writtenBytes > totalOf(output.reads)) {
      const noticedNs = [endNsOf(peer), peerClose?.atNs ?? null].filter((atNs) => atNs !== null);
      return [{ close, stream: output, writtenBytes, noticedNs }];
    }

    // A reader routinely leaves before a late response or a farewell, which it has not begun to receive.
    const readBytes = totalOf(input.reads);
    const isWithinWrite = readBytes > 0 && !input.writes.some(({ end }) => end === readBytes);
    if (!hasUnread && !isWithinWrite) return [];
    return [{ close, stream: input, writtenBytes: totalOf(input.writes), noticedNs: [close.atNs] }];
  });
}

/** Whether an action has a request or a response on a stream that never arrived. */
function isCutOff({ capture }: RunActions, action: Action, stream: ByteStream): boolean {
  if (action.kind !== 'message' || action.stream === undefined) return false;
  const isResponse = action.stream === capture.recorder.streamOf(stream.to, stream.from);
  const leg = action.stream === stream ? action.request : isResponse ? action.response : undefined;
  return leg !== undefined && leg.arrival === undefined;
}

/** Whether a fault killed the process or dropped packets meanwhile. The fault's own rows show that. */
function isDueToFault(run: RunActions, { close, stream }: Discard): boolean {
  const isOwnExit = (action: Action): boolean =>
    action.lane === close.before.local.machine &&
    action.atNs === close.atNs &&
    isProcessChange(action, 'exit', 'failure', 'childExit');
  if (close.isProcessEnd && !run.all.some(isOwnExit)) return true;
  const { trace } = run.capture;
  const firstUnread = stream.writes.find(({ end }) => end > totalOf(stream.reads)) ?? close;
  return eventsOfKind(trace, 'drop').some(
    (drop) =>
      drop > firstUnread.order &&
      drop < close.order &&
      trace.lanes[drop] === stream.to.machine &&
      trace.arg(drop, argument('drop', 'from')) === stream.from.machine,
  );
}

function rowOfDiscard(run: RunActions, { close, stream, writtenBytes }: Discard): Action {
  const { atNs, order, cause, source, before } = close;
  const label = msg('close/discards', '{close}: {reader} never reads {unread} of {bytes} written bytes', {
    close: describeClose(close, run.nameOf(before.remote.machine)),
    reader: run.nameOf(stream.to.machine),
    unread: writtenBytes - totalOf(stream.reads),
    bytes: writtenBytes,
  });
  return noteAt({ atNs, order, cause, source, lane: before.local.machine }, 'operation', label);
}

function describeClose({ isProcessEnd, isReset }: RecordedClose, peer: string): StructuredMessage {
  if (isProcessEnd) return msg('close/process-end', 'its exit ends its connection with {peer}', { peer });
  return isReset
    ? msg('close/reset', 'resets its connection with {peer}', { peer })
    : msg('close/close', 'closes its connection with {peer}', { peer });
}

/**
 * Returns a row for each connection of an involved program that has failed, or that the other side has
 * closed, since the last progress, if the program has made no attempt to replace it. The earliest is first.
 */
export function unreplacedConnections(run: RunActions, snapshot: Snapshot, filter: WaitFilter): Action[] {
  const { trace } = run.capture;
  const outgoing = outgoingConnections(run, snapshot);
  const rows = outgoing.flatMap((connection) => {
    const { lane, opened, state } = connection;
    const atNs = endNsOf(state);
    if (atNs === null || atNs < filter.sinceNs || atNs > filter.untilNs || state.isActiveClose) return [];
    // A server that closes along with its response has only finished that exchange.
    const isOrderly = state.failure === null && !state.isClosedByProxy;
    if ((isOrderly && atNs - filter.sinceNs < wakeNs) || isIdle(run, connection)) return [];
    // Another machine with the same port is taken for another member of the same service.
    const isReplacement = (other: Connection): boolean =>
      other !== connection &&
      other.lane === lane &&
      other.state.remote.port === state.remote.port &&
      (other.opened.atNs >= atNs || (other.isOpen && endNsOf(other.state) === null));
    if (outgoing.findLast(isReplacement) !== undefined) return [];
    const label = msg('close/unreplaced', '{end}, and {machine} never connects there again', {
      end: describeEnd(connection),
      machine: run.nameOf(lane),
    });
    return noteAt({ ...momentAfter(trace, atNs), lane, source: opened.source }, 'operation', label);
  });
  return rows.filter(filter.isInvolved).sort(byOrder);
}

/** Returns the connections that the user's programs have opened, oldest first. */
function outgoingConnections(run: RunActions, moment: Pick<Snapshot, 'order' | 'processes'>): Connection[] {
  const isProgram = (lane: LaneId): boolean =>
    !run.internalLanes.has(lane) && run.capture.info.lanes[lane]?.kind !== 'client';
  return connectionsOf(run, moment).filter(({ lane, state }) => isProgram(lane) && !state.isAccepted);
}

/**
 * Returns the rows of the first connection by `endNs` that replaces one which a fault has ended: that it was
 * made, and what was first sent on it after any handshake, or that nothing was.
 */
export function successorOf(run: RunActions, fault: FaultGroup, endNs: number): Action[] {
  const { trace, recorder } = run.capture;
  const outgoing = outgoingConnections(run, { order: momentAfter(trace, endNs).order + 1, processes: [] });
  const accepted = new Set(
    recorder.sockets
      .map(({ inspect }) => inspect())
      .filter(({ isAccepted }) => isAccepted)
      .map(({ local, remote }) => recorder.streamOf(remote, local)),
  );
  const outputOf = ({ state }: Connection): ByteStream => recorder.streamOf(state.local, state.remote);
  const [successor] = outgoing.flatMap((old) => {
    const { lane, opened, state } = old;
    const endedNs = endNsOf(state) ?? state.endedNs ?? Infinity;
    const wasBroken = state.failure !== null || state.fault !== null || !state.isActiveClose;
    if (opened.order > fault.event || endedNs < fault.atNs || !wasBroken || isIdle(run, old)) return [];
    // A process that the fault has ended starts afresh.
    const isOwnEnd = !fault.isOnLinks && fault.targets.includes(lane);
    if (isOwnEnd || !affectsPath(fault, [lane, state.remote.machine])) return [];
    const isSuccessor = (other: Connection): boolean =>
      other.lane === lane &&
      other.state.remote.port === state.remote.port &&
      other.opened.atNs >= endedNs &&
      accepted.has(outputOf(other));
    const next = outgoing.find(isSuccessor);
    // The rows of an interrupted call already show its retry.
    const [last, first] = [old.sent.at(-1), next?.sent[0]];
    const isRetry =
      last?.failure !== undefined && first !== undefined && identityOf(last) === identityOf(first);
    return next === undefined || isRetry ? [] : [next];
  });
  if (successor === undefined) return [];
  const { lane, address, opened, sent } = successor;
  const row = (label: StructuredMessage): Action => {
    const { atNs, order, cause, source } = opened;
    return noteAt({ atNs, order, cause, source, lane }, 'operation', label);
  };
  const first = sent.find(({ isSetup }) => isSetup !== true);
  const isSilent = !outputOf(successor).writes.some(({ atNs }) => atNs <= endNs);
  if (isSilent)
    return [
      row(
        msg('close/silent', 'connects to {address} again, and sends nothing on the new connection', {
          address,
        }),
      ),
    ];
  if (first === undefined && sent.length > 0)
    return [
      row(msg('close/handshake', 'connects to {address} again, and sends only a handshake', { address })),
    ];
  return [row(msg('close/successor', 'connects to {address} again', { address })), ...(first ? [first] : [])];
}

/** Whether a connection was never used, or is HTTP between requests. A client replaces those on demand. */
function isIdle({ capture: { recorder } }: RunActions, { state, sent }: Connection): boolean {
  if (sent.length === 0) return recorder.streamOf(state.remote, state.local).reads.length === 0;
  const { response, sql, isUnpaired } = sent.at(-1) as MessageAction;
  const isHttp =
    sql === undefined && isUnpaired !== true && /^[2-5]\d\d\b/.test(response?.payload?.title ?? '');
  return isHttp && response?.arrival !== undefined && response.isUnfinished !== true;
}
