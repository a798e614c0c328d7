/** etcd's Maintenance service: the state of one member, and alarms of all. */
import { header } from './kv.ts';
import {
  bool,
  bytes,
  enumeration,
  enumSchema,
  int64,
  message,
  type MessageOf,
  messageSchema,
  optional,
  repeated,
  string,
  uint32,
  uint64,
  uint64Id,
} from './schema.ts';

export const alarmType = enumSchema('etcdserverpb.AlarmType', ['NONE', 'NOSPACE', 'CORRUPT']);
const alarmAction = enumSchema('etcdserverpb.AlarmRequest.AlarmAction', ['GET', 'ACTIVATE', 'DEACTIVATE']);
/** Of an alarm that has no name here: its number. It is kept and told, and has no effect. */
export type AlarmType = (typeof alarmType.names)[number] | number;
export type AlarmAction = (typeof alarmAction.names)[number];

export const alarmRequest = messageSchema('etcdserverpb.AlarmRequest', {
  /** Absent: GET. */
  action: optional(enumeration(1, alarmAction)),
  /** The member concerned; with GET, absent or 0 means all. */
  memberID: optional(uint64Id(2)),
  /** With GET, absent or NONE means all. */
  alarm: optional(enumeration(3, alarmType)),
});
export interface AlarmRequest extends MessageOf<typeof alarmRequest> {}

export const alarmMember = messageSchema('etcdserverpb.AlarmMember', {
  memberID: uint64Id(1),
  alarm: enumeration(2, alarmType),
});
export interface AlarmMember extends MessageOf<typeof alarmMember> {}

export const alarmResponse = messageSchema('etcdserverpb.AlarmResponse', {
  /** etcd 3.4 leaves it out. */
  header: optional(header),
  /** With GET the alarms that are on, else those that this request switched. */
  alarms: repeated(message<AlarmMember>(2, alarmMember)),
});
export interface AlarmResponse extends MessageOf<typeof alarmResponse> {}

export const statusRequest = messageSchema('etcdserverpb.StatusRequest', {});
export interface StatusRequest extends MessageOf<typeof statusRequest> {}

export const statusResponse = messageSchema('etcdserverpb.StatusResponse', {
  header,
  version: string(2),
  /** Bytes of the backend's file, free pages included. */
  dbSize: int64(3),
  /** 0: none is known. */
  leader: uint64Id(4),
  /** Committed. */
  raftIndex: uint64(5),
  raftTerm: uint64(6),
  raftAppliedIndex: uint64(7),
  /** Such as `etcdserver: no leader` and alarms. */
  errors: repeated(string(8)),
  /** Bytes of the backend's file without free pages. */
  dbSizeInUse: int64(9),
  isLearner: bool(10),
});
export interface StatusResponse extends MessageOf<typeof statusResponse> {}

/** Rewrites the backend's file without its free pages. */
export const defragmentRequest = messageSchema('etcdserverpb.DefragmentRequest', {});
export interface DefragmentRequest extends MessageOf<typeof defragmentRequest> {}

export const defragmentResponse = messageSchema('etcdserverpb.DefragmentResponse', {
  /** etcd leaves it out. */
  header: optional(header),
});
export interface DefragmentResponse extends MessageOf<typeof defragmentResponse> {}

/** Of the whole backend; equal on two members only if nothing is being written or compacted. */
export const hashRequest = messageSchema('etcdserverpb.HashRequest', {});
export interface HashRequest extends MessageOf<typeof hashRequest> {}

export const hashResponse = messageSchema('etcdserverpb.HashResponse', {
  header,
  /** 32 bits. */
  hash: uint32(2),
});
export interface HashResponse extends MessageOf<typeof hashResponse> {}

export const hashKVRequest = messageSchema('etcdserverpb.HashKVRequest', {
  /** Absent or 0: now. */
  revision: optional(int64(1)),
});
export interface HashKVRequest extends MessageOf<typeof hashKVRequest> {}

export const hashKVResponse = messageSchema('etcdserverpb.HashKVResponse', {
  header,
  /** 32 bits, over all pairs from `compact_revision` up to the revision asked for. */
  hash: uint32(2),
  compact_revision: int64(3),
});
export interface HashKVResponse extends MessageOf<typeof hashKVResponse> {}

export const moveLeaderRequest = messageSchema('etcdserverpb.MoveLeaderRequest', {
  targetID: uint64Id(1),
});
export interface MoveLeaderRequest extends MessageOf<typeof moveLeaderRequest> {}

export const moveLeaderResponse = messageSchema('etcdserverpb.MoveLeaderResponse', {
  /** etcd leaves it out. */
  header: optional(header),
});
export interface MoveLeaderResponse extends MessageOf<typeof moveLeaderResponse> {}

/** Answered by a stream of the backend's file in pieces. */
export const snapshotRequest = messageSchema('etcdserverpb.SnapshotRequest', {});
export interface SnapshotRequest extends MessageOf<typeof snapshotRequest> {}

export const snapshotResponse = messageSchema('etcdserverpb.SnapshotResponse', {
  header,
  /** Bytes still to come after this piece. */
  remaining_bytes: uint64(2),
  blob: bytes(3),
});
export interface SnapshotResponse extends MessageOf<typeof snapshotResponse> {}
