/**
 * The raftpb wire format. Like the generated Go code, writers emit fields in order, include non-nullable
 * proto2 scalars even when they are 0, and omit absent bytes and nested messages. Readers skip unknown fields
 * and throw ProtobufError on malformed input.
 */
import { unreachable } from '../base/assert.ts';
import { type ByteString, compareNumbers, emptyBytes, emptyByteString, fromBytes } from '../base/bytes.ts';
import { type NodeId, type NodeIdTable, noNode } from '../base/ids.ts';
import { ProtobufError, ProtobufReader, ProtobufWriter } from '../base/protobuf.ts';
import {
  type ConfState,
  emptySnapshot,
  type Entry,
  EntryType,
  type HardState,
  type Snapshot,
  type SnapshotMetadata,
} from './entry.ts';
import {
  type ConfChange,
  type ConfChangeSingle,
  ConfChangeTransition,
  ConfChangeType,
  type ConfChangeV2,
  makeConfChange,
} from './membership.ts';
import {
  type Message,
  messageCommit,
  messageContext,
  messageEntries,
  messageIndex,
  messageLogTerm,
  messageReject,
  messageRejectHint,
  messageResponses,
  messageSnapshot,
  MessageType,
  messageVote,
} from './message.ts';

/**
 * A reusable writer, because allocating one costs more than encoding a message. Null while in use or after an
 * exception.
 */
let spare: ProtobufWriter | null = null;

/** Encodes a value, reusing the spare writer if it is free. Safe to call reentrantly. */
export function encodeWith<T>(write: (writer: ProtobufWriter, value: T) => void, value: T): Uint8Array {
  const writer = spare ?? new ProtobufWriter();
  spare = null;
  writer.reset();
  write(writer, value);
  spare = writer;
  return writer.finish();
}

function readEnum(reader: ProtobufReader, count: number): number {
  const value = reader.uint();
  if (value >= count) throw new ProtobufError(`field ${reader.field}: unknown enum value ${value}`);
  return value;
}

// --- entries, states and configurations

export function writeEntry(writer: ProtobufWriter, entry: Entry): void {
  writer.varint(1, entry.type);
  writer.varint(2, entry.term);
  writer.varint(3, entry.index);
  if (entry.data.length > 0) writer.bytes(4, entry.data);
}

/** Decodes the message. Its `data` is a view into the reader's buffer, not a copy. */
export function readEntry(reader: ProtobufReader): Entry {
  let type: EntryType = EntryType.normal;
  let term = 0;
  let index = 0;
  let data: Uint8Array = emptyBytes;
  while (reader.next()) {
    if (reader.field === 1) type = readEnum(reader, 3) as EntryType;
    else if (reader.field === 2) term = reader.uint();
    else if (reader.field === 3) index = reader.uint();
    else if (reader.field === 4) data = reader.bytes();
    else reader.skip();
  }
  return { term, index, type, data };
}

function readHardState(reader: ProtobufReader): HardState {
  let term = 0;
  let vote = noNode;
  let commit = 0;
  while (reader.next()) {
    if (reader.field === 1) term = reader.uint();
    else if (reader.field === 2) vote = reader.uint() as NodeId;
    else if (reader.field === 3) commit = reader.uint();
    else reader.skip();
  }
  return { term, vote, commit };
}

/** The table that maps etcd's 64-bit node ids, or null if all ids are below 2^53. */
type Ids = NodeIdTable | null;

function writeNodeId(writer: ProtobufWriter, field: number, id: NodeId, ids: Ids): void {
  if (ids === null) writer.varint(field, id);
  else ids.write(writer, field, id);
}

function readNodeId(reader: ProtobufReader, ids: Ids): NodeId {
  return ids === null ? (reader.uint() as NodeId) : ids.read(reader);
}

export function writeConfState(writer: ProtobufWriter, state: ConfState, ids: Ids = null): void {
  const lists = [state.voters, state.learners, state.votersOutgoing, state.learnersNext];
  for (const [i, list] of lists.entries()) {
    for (const id of inForeignOrder(list, ids)) writeNodeId(writer, i + 1, id, ids);
  }
  writer.bool(5, state.autoLeave);
}

/**
 * Sorts by 64-bit id, the order used on disk and on the wire. It can differ from the order of the local ids.
 */
function inForeignOrder(list: readonly NodeId[], ids: Ids): readonly NodeId[] {
  if (ids === null) return list;
  return [...list].sort((a, b) => {
    const [first, second] = [ids.foreign(a), ids.foreign(b)];
    return first < second ? -1 : first > second ? 1 : 0;
  });
}

export function readConfState(reader: ProtobufReader, ids: Ids = null): ConfState {
  const lists: [NodeId[], NodeId[], NodeId[], NodeId[]] = [[], [], [], []];
  let autoLeave = false;
  while (reader.next()) {
    const list = lists[reader.field - 1];
    if (list !== undefined) list.push(readNodeId(reader, ids));
    else if (reader.field === 5) autoLeave = reader.bool();
    else reader.skip();
  }
  if (ids !== null) for (const list of lists) list.sort(compareNumbers);
  const [voters, learners, votersOutgoing, learnersNext] = lists;
  return { voters, learners, votersOutgoing, learnersNext, autoLeave };
}

function writeSnapshotMetadata(writer: ProtobufWriter, metadata: SnapshotMetadata, ids: Ids = null): void {
  writer.message(1, metadata.confState, (inner, state) => writeConfState(inner, state, ids));
  writer.varint(2, metadata.index);
  writer.varint(3, metadata.term);
}

function readSnapshotMetadata(reader: ProtobufReader, ids: Ids = null): SnapshotMetadata {
  let confState: ConfState | null = null;
  let index = 0;
  let term = 0;
  while (reader.next()) {
    if (reader.field === 1) confState = readConfState(reader.message(), ids);
    else if (reader.field === 2) index = reader.uint();
    else if (reader.field === 3) term = reader.uint();
    else reader.skip();
  }
  return { confState: confState ?? readConfState(new ProtobufReader(emptyBytes)), index, term };
}

export function writeSnapshot(writer: ProtobufWriter, snapshot: Snapshot, ids: Ids = null): void {
  if (snapshot.data.length > 0) writer.bytes(1, snapshot.data);
  writer.message(2, snapshot.metadata, (inner, metadata) => writeSnapshotMetadata(inner, metadata, ids));
}

/** Decodes the message. Its `data` is a view into the reader's buffer, not a copy. */
export function readSnapshot(reader: ProtobufReader, ids: Ids = null): Snapshot {
  let data: Uint8Array = emptyBytes;
  let metadata: SnapshotMetadata | null = null;
  while (reader.next()) {
    if (reader.field === 1) data = reader.bytes();
    else if (reader.field === 2) metadata = readSnapshotMetadata(reader.message(), ids);
    else reader.skip();
  }
  return { data, metadata: metadata ?? readSnapshotMetadata(new ProtobufReader(emptyBytes)) };
}

function writeConfChange(writer: ProtobufWriter, change: ConfChange, ids: Ids = null): void {
  writer.varint(1, change.id);
  writer.varint(2, change.type);
  writeNodeId(writer, 3, change.nodeId, ids);
  if (change.context.length > 0) writer.bytes(4, change.context);
}

function readConfChange(reader: ProtobufReader, ids: Ids = null): ConfChange {
  let id = 0;
  let type: ConfChangeType = ConfChangeType.addNode;
  let nodeId = noNode;
  let context: Uint8Array = emptyBytes;
  while (reader.next()) {
    // Field 1 is the proposer's request id. An id from a real etcd may exceed 2^53 and is then read as 0.
    // That is safe, because no request on this member waits for it.
    if (reader.field === 1) id = safeOrZero(reader.uint64());
    else if (reader.field === 2) type = readEnum(reader, 4) as ConfChangeType;
    else if (reader.field === 3) nodeId = readNodeId(reader, ids);
    else if (reader.field === 4) context = reader.bytes();
    else reader.skip();
  }
  return makeConfChange(type, nodeId, context, id);
}

function safeOrZero(value: bigint): number {
  return value <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(value) : 0;
}

function writeConfChangeSingle(writer: ProtobufWriter, change: ConfChangeSingle, ids: Ids): void {
  writer.varint(1, change.type);
  writeNodeId(writer, 2, change.nodeId, ids);
}

function readConfChangeSingle(reader: ProtobufReader, ids: Ids): ConfChangeSingle {
  let type: ConfChangeType = ConfChangeType.addNode;
  let nodeId = noNode;
  while (reader.next()) {
    if (reader.field === 1) type = readEnum(reader, 4) as ConfChangeType;
    else if (reader.field === 2) nodeId = readNodeId(reader, ids);
    else reader.skip();
  }
  return { type, nodeId };
}

function writeConfChangeV2(writer: ProtobufWriter, change: ConfChangeV2, ids: Ids = null): void {
  writer.varint(1, change.transition);
  for (const single of change.changes) {
    writer.message(2, single, (inner, value) => writeConfChangeSingle(inner, value, ids));
  }
  if (change.context.length > 0) writer.bytes(3, change.context);
}

function readConfChangeV2(reader: ProtobufReader, ids: Ids = null): ConfChangeV2 {
  let transition: ConfChangeTransition = ConfChangeTransition.auto;
  const changes: ConfChangeSingle[] = [];
  let context: Uint8Array = emptyBytes;
  while (reader.next()) {
    if (reader.field === 1) transition = readEnum(reader, 3) as ConfChangeTransition;
    else if (reader.field === 2) changes.push(readConfChangeSingle(reader.message(), ids));
    else if (reader.field === 3) context = reader.bytes();
    else reader.skip();
  }
  return { transition, changes, context };
}

export function encodeEntry(entry: Entry): Uint8Array {
  return encodeWith(writeEntry, entry);
}

export function decodeEntry(bytes: Uint8Array): Entry {
  return readEntry(new ProtobufReader(bytes));
}

export function decodeHardState(bytes: Uint8Array): HardState {
  return readHardState(new ProtobufReader(bytes));
}

export function encodeConfChange(change: ConfChange, ids: Ids = null): Uint8Array {
  return encodeWith((writer, value: ConfChange) => writeConfChange(writer, value, ids), change);
}

export function decodeConfChange(bytes: Uint8Array, ids: Ids = null): ConfChange {
  return readConfChange(new ProtobufReader(bytes), ids);
}

export function encodeConfChangeV2(change: ConfChangeV2, ids: Ids = null): Uint8Array {
  return encodeWith((writer, value: ConfChangeV2) => writeConfChangeV2(writer, value, ids), change);
}

export function decodeConfChangeV2(bytes: Uint8Array, ids: Ids = null): ConfChangeV2 {
  return readConfChangeV2(new ProtobufReader(bytes), ids);
}

/** The conf change that an entry of either kind carries. */
export function confChangeOf(entry: Entry, ids: Ids = null): ConfChange | ConfChangeV2 {
  return entry.type === EntryType.confChange
    ? decodeConfChange(entry.data, ids)
    : decodeConfChangeV2(entry.data, ids);
}

// --- Encoding and decoding Raft messages

/** Encodes the context of a ReadIndex message. As in etcd, it is stored as the data of a single entry. */
function writeReadContext(writer: ProtobufWriter, context: ByteString): void {
  writer.varint(1, 0);
  writer.varint(2, 0);
  writer.varint(3, 0);
  writer.byteString(4, context);
}

/**
 * Writes a raftpb.Message in the format of etcd-io/raft 3.6. The pseudo ids of the local disk and state
 * machine become 2^64-1 and 2^64-2, as in etcd. If `ids` is given, the message is for a real peer, which may
 * run an older release, so the fields for asynchronous storage are omitted.
 */
export function writeMessage(writer: ProtobufWriter, message: Message, ids: Ids = null): void {
  writer.varint(1, message.type);
  writeNodeId(writer, 2, message.to, ids);
  writeNodeId(writer, 3, message.from, ids);
  writer.varint(4, message.term);
  writer.varint(5, messageLogTerm(message));
  writer.varint(6, messageIndex(message));
  const context = messageContext(message);
  const isRead = message.type === MessageType.readIndex || message.type === MessageType.readIndexResp;
  if (isRead) writer.message(7, context, writeReadContext);
  else for (const entry of messageEntries(message)) writer.message(7, entry, writeEntry);
  writer.varint(8, messageCommit(message));
  const snapshot = messageSnapshot(message);
  if (snapshot !== null) writer.message(9, snapshot, (inner, value) => writeSnapshot(inner, value, ids));
  writer.bool(10, messageReject(message));
  writer.varint(11, messageRejectHint(message));
  if (!isRead && context.length > 0) writer.byteString(12, context);
  if (ids !== null) return;
  writer.varint(13, messageVote(message));
  for (const response of messageResponses(message)) writer.message(14, response, writeLocalMessage);
}

function writeLocalMessage(writer: ProtobufWriter, message: Message): void {
  writeMessage(writer, message);
}

interface RawMessage {
  type: number;
  to: NodeId;
  from: NodeId;
  term: number;
  logTerm: number;
  index: number;
  entries: Entry[];
  commit: number;
  snapshot: Snapshot | null;
  reject: boolean;
  rejectHint: number;
  context: ByteString;
  vote: NodeId;
  responses: Message[];
}

function readRaw(reader: ProtobufReader, ids: Ids): RawMessage {
  const raw: RawMessage = {
    type: MessageType.hup,
    to: noNode,
    from: noNode,
    term: 0,
    logTerm: 0,
    index: 0,
    entries: [],
    commit: 0,
    snapshot: null,
    reject: false,
    rejectHint: 0,
    context: emptyByteString,
    vote: noNode,
    responses: [],
  };
  while (reader.next()) readField(reader, raw, ids);
  return raw;
}

function readField(reader: ProtobufReader, raw: RawMessage, ids: Ids): void {
  switch (reader.field) {
    case 1:
      raw.type = reader.uint();
      break;
    case 2:
      raw.to = readEndpointId(reader, ids);
      break;
    case 3:
      raw.from = readEndpointId(reader, ids);
      break;
    case 4:
      raw.term = reader.uint();
      break;
    case 5:
      raw.logTerm = reader.uint();
      break;
    case 6:
      raw.index = reader.uint();
      break;
    case 7:
      // There is usually one entry. An array literal allocates one slot, whereas a push to an empty array
      // allocates 17.
      if (raw.entries.length === 0) raw.entries = [readEntry(reader.message())];
      else raw.entries.push(readEntry(reader.message()));
      break;
    case 8:
      raw.commit = reader.uint();
      break;
    case 9:
      raw.snapshot = readSnapshot(reader.message(), ids);
      break;
    case 10:
      raw.reject = reader.bool();
      break;
    case 11:
      raw.rejectHint = reader.uint();
      break;
    case 12:
      raw.context = reader.byteString();
      break;
    case 13:
      raw.vote = reader.uint() as NodeId;
      break;
    case 14:
      raw.responses.push(readMessage(reader.message()));
      break;
    default:
      reader.skip();
  }
}

/**
 * Reads a sender or recipient id. The local disk and state machine have negative ids. An unknown 64-bit id
 * becomes `noNode`.
 */
function readEndpointId(reader: ProtobufReader, ids: Ids): NodeId {
  return ids === null ? (reader.int() as NodeId) : (ids.find(reader.uint64()) ?? noNode);
}

function readContextOf(raw: RawMessage): ByteString {
  const entry = raw.entries[0];
  if (raw.entries.length !== 1 || entry === undefined) {
    throw new ProtobufError(`expected a ReadIndex message to carry one entry, found ${raw.entries.length}`);
  }
  return fromBytes(entry.data);
}

/** Reads raftpb.Message. Fields that the variant does not have are dropped. Throws ProtobufError. */
export function readMessage(reader: ProtobufReader, ids: Ids = null): Message {
  const raw = readRaw(reader, ids);
  const { to, from, term, logTerm, index, entries, commit, reject, rejectHint, context } = raw;
  const type = raw.type as MessageType;
  switch (type) {
    case MessageType.hup:
    case MessageType.beat:
    case MessageType.checkQuorum:
    case MessageType.unreachable:
    case MessageType.transferLeader:
    case MessageType.timeoutNow:
    case MessageType.forgetLeader:
      return { type, to, from, term };
    case MessageType.prop:
      return { type, to, from, term, entries };
    case MessageType.app:
      return { type, to, from, term, logTerm, index, entries, commit };
    case MessageType.appResp:
      return { type, to, from, term, logTerm, index, reject, rejectHint };
    case MessageType.vote:
    case MessageType.preVote:
      return { type, to, from, term, logTerm, index, context };
    case MessageType.voteResp:
    case MessageType.preVoteResp:
    case MessageType.snapStatus:
      return { type, to, from, term, reject };
    case MessageType.snap:
      return { type, to, from, term, snapshot: raw.snapshot ?? emptySnapshot };
    case MessageType.heartbeat:
      return { type, to, from, term, commit, context };
    case MessageType.heartbeatResp:
      return { type, to, from, term, context };
    case MessageType.readIndex:
      return { type, to, from, term, context: readContextOf(raw) };
    case MessageType.readIndexResp:
      return { type, to, from, term, index, context: readContextOf(raw) };
    case MessageType.storageAppend:
    case MessageType.storageAppendResp:
    case MessageType.storageApply:
    case MessageType.storageApplyResp:
      return readStorageMessage(type, raw);
    default:
      throw new ProtobufError(`unknown message type ${raw.type}`);
  }
}

type StorageMessageType =
  | typeof MessageType.storageAppend
  | typeof MessageType.storageAppendResp
  | typeof MessageType.storageApply
  | typeof MessageType.storageApplyResp;

function readStorageMessage(type: StorageMessageType, raw: RawMessage): Message {
  const { to, from, term, logTerm, index, entries, commit, snapshot, vote, responses } = raw;
  switch (type) {
    case MessageType.storageAppend:
      return { type, to, from, term, vote, commit, entries, snapshot, responses };
    case MessageType.storageAppendResp:
      return { type, to, from, term, logTerm, index, snapshot };
    case MessageType.storageApply:
      return { type, to, from, term, entries, responses };
    case MessageType.storageApplyResp:
      return { type, to, from, term, entries };
    default:
      return unreachable(type);
  }
}

export function encodeMessage(message: Message): Uint8Array {
  return encodeWith(writeLocalMessage, message);
}

/**
 * Decodes a Raft message. Entry and snapshot data are views into `bytes`, not copies. Throws ProtobufError on
 * malformed input.
 */
export function decodeMessage(bytes: Uint8Array): Message {
  return readMessage(new ProtobufReader(bytes));
}
