/**
 * Raft messages: between nodes, local to a node, and (with asynchronous storage) to its disk and state
 * machine.
 *
 * Messages are immutable, because one object may be delivered twice, late, or to a node in the same process.
 * Each variant has only the fields it needs and one constructor function.
 */
import { type ByteString, emptyByteString } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import type { Entry, HardState, Snapshot } from './entry.ts';
import { messageTypeNames } from './message_names.ts';

/** The message types, numbered as in etcd's raftpb so that messages can be exchanged with a real etcd. */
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

/** Pseudo node ids of the local disk and state machine, used with asynchronous storage writes. */
export const localAppendThread = -1 as NodeId;
export const localApplyThread = -2 as NodeId;

export function isLocalTarget(id: NodeId): boolean {
  return id === localAppendThread || id === localApplyThread;
}

interface Addressed {
  readonly to: NodeId;
  readonly from: NodeId;
  /** 0 for messages without a term: proposals, reads and most local messages. */
  readonly term: number;
}

/** Messages without a payload. */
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
  /** The proposed entries. Their term and index are 0 until the leader appends them. */
  readonly entries: readonly Entry[];
}

/**
 * AppendEntries (MsgApp). The entries follow the entry at `index`, whose term is `logTerm`. A message without
 * entries probes the follower's log or updates its commit index.
 */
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
  /**
   * On success, the last index that matches the leader's log. On rejection, the `index` of the rejected
   * MsgApp.
   */
  readonly index: number;
  readonly reject: boolean;
  readonly rejectHint: number;
}

export interface VoteMessage extends Addressed {
  readonly type: typeof MessageType.vote | typeof MessageType.preVote;
  readonly logTerm: number;
  readonly index: number;
  /**
   * The string `CampaignTransfer` during a leadership transfer, otherwise empty. It tells voters to consider
   * the request even if they have recently heard from a leader.
   */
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
  /**
   * Identifies the leader's newest pending ReadIndex request, or is empty if there is none. The follower
   * echoes it, which confirms the leadership for that read.
   */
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

/**
 * Asks the local disk to write the hard state (if the term is not 0), entries and snapshot, sync, then send
 * `responses`.
 */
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

/** Asks the local state machine to apply the entries, then send `responses`. */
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

/** True if the type is a response, whose sender must be in the configuration. */
export function isResponseType(type: MessageType): boolean {
  return isResponse[type] as boolean;
}

// --- constructors. A fixed field order per variant keeps the number of V8 hidden classes small.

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

/** Creates a MsgStorageAppend. Term, vote and commit are 0 if the hard state did not change. */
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

/**
 * Creates the disk's acknowledgement that the log is stable up to (logTerm, index). `index` is 0 if there
 * were no entries. `term` is the node's term when the write began.
 */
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

/**
 * Creates the state machine's acknowledgement. It has no term, because committed entries are valid in every
 * term.
 */
export function makeStorageApplyResp(to: NodeId, entries: readonly Entry[]): StorageApplyRespMessage {
  return { type: MessageType.storageApplyResp, to, from: localApplyThread, term: 0, entries };
}

// --- field accessors for any message. A field that the variant lacks reads as 0, empty or null.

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

/**
 * Returns the message's log entries. ReadIndex messages have none here: etcd encodes their context as an
 * entry on the wire, but it is available from `messageContext`.
 */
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
