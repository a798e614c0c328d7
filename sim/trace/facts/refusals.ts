/**
 * Reads why a member of the built-in etcd has ignored or rejected a Raft message. Whether it did is in the
 * trace: its response, or the lack of one. The reason is the first of Raft's rules, in the order of
 * core/raft/step.ts, that its state before the delivery breaks.
 */
import { type MessageTypeName, messageTypeNames } from '../../../core/raft/message_names.ts';
import type { LaneId } from '../../base/lane.ts';
import { argument, Kind } from '../kinds.ts';
import type { EventSource, Moment } from './events.ts';
import type { MemberState } from './member_state.ts';

/** The reason for a refusal. `term`, `lastIndex` and the like are the refusing member's own. */
export type RefusalReason =
  | { readonly kind: 'staleTerm'; readonly term: number; readonly messageTerm: number }
  | { readonly kind: 'isLeader' }
  /** `silentNs` is the time since its last message from that leader. */
  | { readonly kind: 'hasLeader'; readonly leader: LaneId; readonly silentNs: number }
  | { readonly kind: 'hasVoted'; readonly votedFor: LaneId; readonly term: number }
  | { readonly kind: 'newerLastTerm'; readonly lastTerm: number; readonly candidateTerm: number }
  | { readonly kind: 'longerLog'; readonly lastIndex: number; readonly candidateIndex: number }
  | { readonly kind: 'gap'; readonly lastIndex: number; readonly previousIndex: number }
  | { readonly kind: 'conflict'; readonly index: number; readonly term: number; readonly leaderTerm: number };

/** A delivery that its receiver has ignored, or has answered with a rejection. */
export interface Refusal extends Moment {
  readonly lane: LaneId;
  readonly from: LaneId;
  readonly type: MessageTypeName;
  readonly isIgnored: boolean;
  readonly reason: RefusalReason;
}

const responseTypes: Partial<Record<MessageTypeName, MessageTypeName>> = {
  MsgVote: 'MsgVoteResp',
  MsgPreVote: 'MsgPreVoteResp',
  MsgApp: 'MsgAppResp',
};
const leaderTypes: readonly MessageTypeName[] = ['MsgApp', 'MsgHeartbeat', 'MsgSnap'];
const [sendTo, sendType, sendTerm, sendLogTerm, sendIndex, sendReject] = [
  'to',
  'type',
  'term',
  'logTerm',
  'index',
  'reject',
].map((name) => argument('send', name)) as [number, number, number, number, number, number];
/** The search for a response, or for a leader's last message, gives up after this long. */
const searchNs = 5e9;

/** The part of the reader of facts that is needed here. */
interface MemberStates {
  isRecorded(lane: LaneId): boolean;
  stateAt(lane: LaneId, event: number): MemberState;
}

/** A delivered message, with its receiver's state before it. */
interface Delivery {
  readonly trace: EventSource;
  readonly event: number;
  readonly lane: LaneId;
  readonly from: LaneId;
  readonly type: MessageTypeName;
  readonly field: (position: number) => number;
  readonly state: MemberState;
}

/**
 * Returns the refusal of the message that `event` delivers. Null if there is none, or its reason is unknown.
 */
export function readRefusal(trace: EventSource, facts: MemberStates, event: number): Refusal | null {
  if (trace.kinds[event] !== Kind.deliver) return null;
  const [send, lane] = [trace.causes[event] as number, trace.lanes[event] as number];
  const type = send < 0 ? undefined : messageTypeNames[trace.arg(send, sendType)];
  if (type === undefined || !facts.isRecorded(lane)) return null;
  const field = (position: number): number => trace.arg(send, position);
  const state = facts.stateAt(lane, event);
  if (state.status !== 'up' || state.term === null || field(sendTerm) === 0) return null;
  const from = trace.lanes[send] as number;
  const delivery = { trace, event, lane, from, type, field, state };
  const found =
    field(sendTerm) < state.term
      ? staleTerm(delivery)
      : type === 'MsgApp'
        ? appendRefusal(delivery)
        : voteRefusal(delivery);
  return found && { event, atNs: trace.timesNs[event] as number, lane, from, type, ...found };
}

type Finding = Pick<Refusal, 'isIgnored' | 'reason'> | null;

function staleTerm({ type, field, state }: Delivery): Finding {
  const reason = { kind: 'staleTerm', term: state.term ?? 0, messageTerm: field(sendTerm) } as const;
  // A late response is routine, and says nothing about its sender.
  if (type.endsWith('Resp')) return null;
  return { isIgnored: type !== 'MsgPreVote' && type !== 'MsgApp' && type !== 'MsgHeartbeat', reason };
}

function appendRefusal(delivery: Delivery): Finding {
  const { trace, field, state } = delivery;
  const [index, leaderTerm] = [field(sendIndex), field(sendLogTerm)];
  const term = state.log?.find(({ lastIndex }) => lastIndex >= index)?.term;
  if (state.lastIndex === null || term === null || term === leaderTerm) return null;
  const isAbout = (send: number): boolean =>
    trace.arg(send, sendReject) === 1 && trace.arg(send, sendIndex) === index;
  if (responseTo(delivery, isAbout) < 0) return null;
  return {
    isIgnored: false,
    reason:
      term === undefined
        ? { kind: 'gap', lastIndex: state.lastIndex, previousIndex: index }
        : { kind: 'conflict', index, term, leaderTerm },
  };
}

function voteRefusal(delivery: Delivery): Finding {
  const { trace, from, type, field, state } = delivery;
  if (type !== 'MsgVote' && type !== 'MsgPreVote') return null;
  const isLaterTerm = field(sendTerm) > (state.term ?? 0);
  const response = responseTo(delivery);
  const leader = state.leader ?? 0;
  const withLeader = (): RefusalReason | null => {
    if (state.role === 'leader') return { kind: 'isLeader' };
    const silentNs = silenceOf(delivery, leader);
    return silentNs === null ? null : { kind: 'hasLeader', leader, silentNs };
  };
  let reason: RefusalReason | null;
  if (response < 0) reason = isLaterTerm && leader !== 0 && !isBusy(delivery) ? withLeader() : null;
  else if (trace.arg(response, sendReject) === 0) return null;
  else {
    const votedFor = isLaterTerm ? 0 : voteOf(delivery);
    if (votedFor !== 0 && votedFor !== from) reason = { kind: 'hasVoted', votedFor, term: state.term ?? 0 };
    else if (!isLaterTerm && votedFor === 0 && leader !== 0) reason = withLeader();
    else reason = newerLog(delivery);
  }
  return reason && { isIgnored: response < 0, reason };
}

function newerLog({ field, state }: Delivery): RefusalReason | null {
  const { term: lastTerm = null, lastIndex = 0 } = state.log?.at(-1) ?? {};
  const [candidateTerm, candidateIndex] = [field(sendLogTerm), field(sendIndex)];
  if (lastTerm === null) return null;
  if (lastTerm > candidateTerm) return { kind: 'newerLastTerm', lastTerm, candidateTerm };
  return lastTerm === candidateTerm && lastIndex > candidateIndex
    ? { kind: 'longerLog', lastIndex, candidateIndex }
    : null;
}

/** Returns the receiver's next event in a direction for which `holds` is true, or -1. */
function search(
  { trace, event, lane }: Delivery,
  direction: 1 | -1,
  holds: (event: number) => boolean,
  withinNs = searchNs,
): number {
  const atNs = trace.timesNs[event] as number;
  for (
    let at = event + direction;
    Math.abs((trace.timesNs[at] ?? Infinity) - atNs) <= withinNs && at < trace.length;
    at += direction
  )
    if (trace.lanes[at] === lane && holds(at)) return at;
  return -1;
}

/** Returns the send of the response, or -1. The next request of its kind, or a restart, ends the search. */
function responseTo(delivery: Delivery, isAbout: (send: number) => boolean = () => true): number {
  const { trace, from, type } = delivery;
  const [request, response] = [type, responseTypes[type] ?? type].map((name) =>
    messageTypeNames.indexOf(name),
  );
  const found = search(delivery, 1, (at) => {
    const kind = trace.kinds[at];
    if (kind === Kind.send)
      return trace.arg(at, sendTo) === from && trace.arg(at, sendType) === response && isAbout(at);
    const isRepeated = kind === Kind.deliver && trace.arg(at, 0) === from && trace.arg(at, 1) === request;
    return kind === Kind.boot || (isRepeated && type !== 'MsgApp');
  });
  return trace.kinds[found] === Kind.send ? found : -1;
}

/** Whether a response may merely be waiting, because the receiver has begun a sync or has one under way. */
function isBusy(delivery: Delivery): boolean {
  const { trace, event } = delivery;
  const isOfWal = (at: number): boolean =>
    (trace.kinds[at] === Kind.syncStart || trace.kinds[at] === Kind.syncDone) &&
    trace.text(at, 0).endsWith('.wal');
  if (search(delivery, 1, (at) => trace.kinds[at] === Kind.role && trace.causes[at] === event, 0) >= 0)
    return true;
  if (trace.kinds[search(delivery, -1, isOfWal, Infinity)] !== Kind.syncStart) return false;
  return (
    trace.kinds[search(delivery, 1, (at) => isOfWal(at) || trace.kinds[at] === Kind.boot)] !== Kind.syncDone
  );
}

/** Returns the time since the receiver's last message from a leader, or null if that is unknown. */
function silenceOf(delivery: Delivery, leader: LaneId): number | null {
  const { trace, event } = delivery;
  const last = search(
    delivery,
    -1,
    (at) =>
      trace.kinds[at] === Kind.deliver &&
      trace.arg(at, 0) === leader &&
      leaderTypes.some((name) => name === messageTypeNames[trace.arg(at, 1)]),
  );
  return last < 0 ? null : (trace.timesNs[event] as number) - (trace.timesNs[last] as number);
}

/** Returns the member for which the receiver has voted in its term, or 0. */
function voteOf(delivery: Delivery): LaneId {
  const { trace, state } = delivery;
  const last = search(delivery, -1, (at) => trace.kinds[at] === Kind.vote, Infinity);
  return last >= 0 && trace.arg(last, 0) === state.term ? trace.arg(last, 1) : 0;
}
