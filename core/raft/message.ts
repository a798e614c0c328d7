/**
 * The messages of raft: between nodes, from a node to itself, and, with asynchronous storage, to its own disk and state machine.
 *
 * A message never changes after it was made: it may be delivered twice, late, or to a node that shares its memory. Each variant
 * has exactly the fields that it needs, and one function that makes it.
 */
import { type ByteString, emptyByteString } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import type { Entry, HardState, Snapshot } from './entry.ts';
import { messageTypeNames } from './message_names.ts';

/** The numbers are raftpb's, so that messages can go over the wire to a real etcd. */
export const MessageType = {
  hup: 0,
  beat: 1,
  prop: 2,
  app: 3,
  appResp: 4,
  vote: 5,
  voteResp: 6,
  snap: 7,
  heartbeat: 8,
  heartbeatResp: 9,
  unreachable: 10,
  snapStatus: 11,
  checkQuorum: 12,
  transferLeader: 13,
  timeoutNow: 14,
  readIndex: 15,
  readIndexResp: 16,
  preVote: 17,
  preVoteResp: 18,
  storageAppend: 19,
  storageAppendResp: 20,
  storageApply: 21,
  storageApplyResp: 22,
  forgetLeader: 23,
} as const;
export type MessageType = (typeof MessageType)[keyof typeof MessageType];

export function messageTypeName(type: MessageType): string {
  return messageTypeNames[type];
}

/** Targets that are no nodes: the own disk and the own state machine (asynchronous storage writes). */
export const localAppendThread = -1 as NodeId;
export const localApplyThread = -2 as NodeId;

export function isLocalTarget(id: NodeId): boolean {
  return id === localAppendThread || id === localApplyThread;
}

interface Addressed {
  readonly to: NodeId;
  readonly from: NodeId;
  /** 0 in messages that belong to no term: proposals, reads, and most of what a node tells itself. */
  readonly term: number;
}

/** Messages that say nothing but their type. */
interface PlainMessage extends Addressed {
  readonly type:
    | typeof MessageType.hup
    | typeof MessageType.beat
    | typeof MessageType.checkQuorum
    | typeof MessageType.unreachable
    | typeof MessageType.transferLeader
    | typeof MessageType.timeoutNow
    | typeof MessageType.forgetLeader;
}

export interface PropMessage extends Addressed {
  readonly type: typeof MessageType.prop;
  /** Term and index are 0 until the leader appends them. */
  readonly entries: readonly Entry[];
}

/** Entries that follow (logTerm, index). Without entries it is a probe or it carries the commit index. */
export interface AppMessage extends Addressed {
  readonly type: typeof MessageType.app;
  readonly logTerm: number;
  readonly index: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
}

export interface AppRespMessage extends Addressed {
  readonly type: typeof MessageType.appResp;
  /** With `reject`, the follower's term at `rejectHint`; else 0. */
  readonly logTerm: number;
  /** The last index known to match, or the one that was rejected. */
  readonly index: number;
  readonly reject: boolean;
  readonly rejectHint: number;
}

export interface VoteMessage extends Addressed {
  readonly type: typeof MessageType.vote | typeof MessageType.preVote;
  readonly logTerm: number;
  readonly index: number;
  /** `campaignTransfer` overrides the voters' lease. */
  readonly context: ByteString;
}

export interface VoteRespMessage extends Addressed {
  readonly type: typeof MessageType.voteResp | typeof MessageType.preVoteResp;
  readonly reject: boolean;
}

export interface SnapMessage extends Addressed {
  readonly type: typeof MessageType.snap;
  readonly snapshot: Snapshot;
}

export interface HeartbeatMessage extends Addressed {
  readonly type: typeof MessageType.heartbeat;
  readonly commit: number;
  /** Names the newest pending read, empty if there is none. */
  readonly context: ByteString;
}

export interface HeartbeatRespMessage extends Addressed {
  readonly type: typeof MessageType.heartbeatResp;
  readonly context: ByteString;
}

interface SnapStatusMessage extends Addressed {
  readonly type: typeof MessageType.snapStatus;
  readonly reject: boolean;
}

interface ReadIndexMessage extends Addressed {
  readonly type: typeof MessageType.readIndex;
  readonly context: ByteString;
}

interface ReadIndexRespMessage extends Addressed {
  readonly type: typeof MessageType.readIndexResp;
  readonly index: number;
  readonly context: ByteString;
}

/** For the own disk: write the state (if the term is not 0), the entries and the snapshot, sync, then send `responses`. */
export interface StorageAppendMessage extends Addressed {
  readonly type: typeof MessageType.storageAppend;
  readonly vote: NodeId;
  readonly commit: number;
  readonly entries: readonly Entry[];
  readonly snapshot: Snapshot | null;
  readonly responses: readonly Message[];
}

export interface StorageAppendRespMessage extends Addressed {
  readonly type: typeof MessageType.storageAppendResp;
  readonly logTerm: number;
  readonly index: number;
  readonly snapshot: Snapshot | null;
}

/** For the own state machine: apply the entries, then send `responses`. */
export interface StorageApplyMessage extends Addressed {
  readonly type: typeof MessageType.storageApply;
  readonly entries: readonly Entry[];
  readonly responses: readonly Message[];
}

interface StorageApplyRespMessage extends Addressed {
  readonly type: typeof MessageType.storageApplyResp;
  readonly entries: readonly Entry[];
}

export type Message =
  | PlainMessage
  | PropMessage
  | AppMessage
  | AppRespMessage
  | VoteMessage
  | VoteRespMessage
  | SnapMessage
  | HeartbeatMessage
  | HeartbeatRespMessage
  | SnapStatusMessage
  | ReadIndexMessage
  | ReadIndexRespMessage
  | StorageAppendMessage
  | StorageAppendRespMessage
  | StorageApplyMessage
  | StorageApplyRespMessage;

const localTypes: readonly MessageType[] = [
  MessageType.hup,
  MessageType.beat,
  MessageType.unreachable,
  MessageType.snapStatus,
  MessageType.checkQuorum,
  MessageType.storageAppend,
  MessageType.storageAppendResp,
  MessageType.storageApply,
  MessageType.storageApplyResp,
];

const responseTypes: readonly MessageType[] = [
  MessageType.appResp,
  MessageType.voteResp,
  MessageType.heartbeatResp,
  MessageType.unreachable,
  MessageType.readIndexResp,
  MessageType.preVoteResp,
  MessageType.storageAppendResp,
  MessageType.storageApplyResp,
];

function flags(types: readonly MessageType[]): readonly boolean[] {
  return messageTypeNames.map((_, type) => types.includes(type as MessageType));
}

const isLocal = flags(localTypes);
const isResponse = flags(responseTypes);

/** True if the type must not come over the network. */
export function isLocalType(type: MessageType): boolean {
  return isLocal[type] as boolean;
}

/** True if the type answers a request of this node, so that its sender must be known. */
export function isResponseType(type: MessageType): boolean {
  return isResponse[type] as boolean;
}

// --- one function per variant: its fields always come in the same order, so the step functions meet few hidden classes

export function makePlain(type: PlainMessage['type'], to: NodeId, from: NodeId, term: number): PlainMessage {
  return { type, to, from, term };
}

export function makeProp(to: NodeId, from: NodeId, entries: readonly Entry[]): PropMessage {
  return { type: MessageType.prop, to, from, term: 0, entries };
}

export function makeApp(
  to: NodeId,
  from: NodeId,
  term: number,
  logTerm: number,
  index: number,
  entries: readonly Entry[],
  commit: number,
): AppMessage {
  return { type: MessageType.app, to, from, term, logTerm, index, entries, commit };
}

export function makeAppResp(to: NodeId, from: NodeId, term: number, index: number): AppRespMessage {
  return { type: MessageType.appResp, to, from, term, logTerm: 0, index, reject: false, rejectHint: 0 };
}

export function makeAppReject(
  to: NodeId,
  from: NodeId,
  term: number,
  index: number,
  hintIndex: number,
  hintTerm: number,
): AppRespMessage {
  return {
    type: MessageType.appResp,
    to,
    from,
    term,
    logTerm: hintTerm,
    index,
    reject: true,
    rejectHint: hintIndex,
  };
}

export function makeVote(
  type: VoteMessage['type'],
  to: NodeId,
  from: NodeId,
  term: number,
  logTerm: number,
  index: number,
  context: ByteString = emptyByteString,
): VoteMessage {
  return { type, to, from, term, logTerm, index, context };
}

export function makeVoteResp(
  type: VoteRespMessage['type'],
  to: NodeId,
  from: NodeId,
  term: number,
  reject: boolean,
): VoteRespMessage {
  return { type, to, from, term, reject };
}

export function makeSnap(to: NodeId, from: NodeId, term: number, snapshot: Snapshot): SnapMessage {
  return { type: MessageType.snap, to, from, term, snapshot };
}

export function makeHeartbeat(
  to: NodeId,
  from: NodeId,
  term: number,
  commit: number,
  context: ByteString,
): HeartbeatMessage {
  return { type: MessageType.heartbeat, to, from, term, commit, context };
}

export function makeHeartbeatResp(
  to: NodeId,
  from: NodeId,
  term: number,
  context: ByteString,
): HeartbeatRespMessage {
  return { type: MessageType.heartbeatResp, to, from, term, context };
}

export function makeSnapStatus(from: NodeId, reject: boolean): SnapStatusMessage {
  return { type: MessageType.snapStatus, to: noNode, from, term: 0, reject };
}

export function makeReadIndex(to: NodeId, from: NodeId, context: ByteString): ReadIndexMessage {
  return { type: MessageType.readIndex, to, from, term: 0, context };
}

export function makeReadIndexResp(
  to: NodeId,
  from: NodeId,
  term: number,
  index: number,
  context: ByteString,
): ReadIndexRespMessage {
  return { type: MessageType.readIndexResp, to, from, term, index, context };
}

/** A message for the own disk. Term, vote and commit are 0 when the hard state did not change. */
export function makeStorageAppend(
  from: NodeId,
  state: HardState,
  entries: readonly Entry[],
  snapshot: Snapshot | null,
  responses: readonly Message[],
): StorageAppendMessage {
  return {
    type: MessageType.storageAppend,
    to: localAppendThread,
    from,
    term: state.term,
    vote: state.vote,
    commit: state.commit,
    entries,
    snapshot,
    responses,
  };
}

/** The disk's answer: everything up to this entry is stable; index 0 if there was none. `term`: the node's when the write began. */
export function makeStorageAppendResp(
  to: NodeId,
  term: number,
  logTerm: number,
  index: number,
  snapshot: Snapshot | null,
): StorageAppendRespMessage {
  return {
    type: MessageType.storageAppendResp,
    to,
    from: localAppendThread,
    term,
    logTerm,
    index,
    snapshot,
  };
}

export function makeStorageApply(
  from: NodeId,
  entries: readonly Entry[],
  responses: readonly Message[],
): StorageApplyMessage {
  return { type: MessageType.storageApply, to: localApplyThread, from, term: 0, entries, responses };
}

/** The state machine's answer. It belongs to no term: what is committed stays committed. */
export function makeStorageApplyResp(to: NodeId, entries: readonly Entry[]): StorageApplyRespMessage {
  return { type: MessageType.storageApplyResp, to, from: localApplyThread, term: 0, entries };
}

// --- the fields of any message, for printing, the wire and the trace. What a variant lacks reads as 0, empty or null

const noEntries: readonly Entry[] = [];
const noMessages: readonly Message[] = [];

export function messageLogTerm(message: Message): number {
  switch (message.type) {
    case MessageType.app:
    case MessageType.appResp:
    case MessageType.vote:
    case MessageType.preVote:
    case MessageType.storageAppendResp:
      return message.logTerm;
    default:
      return 0;
  }
}

export function messageIndex(message: Message): number {
  switch (message.type) {
    case MessageType.app:
    case MessageType.appResp:
    case MessageType.vote:
    case MessageType.preVote:
    case MessageType.readIndexResp:
    case MessageType.storageAppendResp:
      return message.index;
    default:
      return 0;
  }
}

export function messageCommit(message: Message): number {
  switch (message.type) {
    case MessageType.app:
    case MessageType.heartbeat:
    case MessageType.storageAppend:
      return message.commit;
    default:
      return 0;
  }
}

/** Log entries. The context of a read travels on the wire as an entry, but it is none: see `messageContext`. */
export function messageEntries(message: Message): readonly Entry[] {
  switch (message.type) {
    case MessageType.prop:
    case MessageType.app:
    case MessageType.storageAppend:
    case MessageType.storageApply:
    case MessageType.storageApplyResp:
      return message.entries;
    default:
      return noEntries;
  }
}

export function messageReject(message: Message): boolean {
  switch (message.type) {
    case MessageType.appResp:
    case MessageType.voteResp:
    case MessageType.preVoteResp:
    case MessageType.snapStatus:
      return message.reject;
    default:
      return false;
  }
}

export function messageRejectHint(message: Message): number {
  return message.type === MessageType.appResp ? message.rejectHint : 0;
}

export function messageContext(message: Message): ByteString {
  switch (message.type) {
    case MessageType.vote:
    case MessageType.preVote:
    case MessageType.heartbeat:
    case MessageType.heartbeatResp:
    case MessageType.readIndex:
    case MessageType.readIndexResp:
      return message.context;
    default:
      return emptyByteString;
  }
}

export function messageVote(message: Message): NodeId {
  return message.type === MessageType.storageAppend ? message.vote : noNode;
}

export function messageSnapshot(message: Message): Snapshot | null {
  switch (message.type) {
    case MessageType.snap:
    case MessageType.storageAppend:
    case MessageType.storageAppendResp:
      return message.snapshot;
    default:
      return null;
  }
}

export function messageResponses(message: Message): readonly Message[] {
  switch (message.type) {
    case MessageType.storageAppend:
    case MessageType.storageApply:
      return message.responses;
    default:
      return noMessages;
  }
}
