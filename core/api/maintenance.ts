/** etcd's Maintenance service: member status and cluster-wide alarms. */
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
/** An alarm type. An unknown type is kept as a number, and is stored and listed but has no effect. */
export type AlarmType = (typeof alarmType.names)[number] | number;

export const alarmRequest = messageSchema('etcdserverpb.AlarmRequest', {
  /** Whether to list, raise or clear alarms. Default: GET. */
  action: optional(enumeration(1, alarmAction)),
  /** The member whose alarm to raise or clear. GET ignores it and lists the alarms of all members. */
  memberID: optional(uint64Id(2)),
  /** The alarm type. For GET, absent or NONE selects all types. */
  alarm: optional(enumeration(3, alarmType)),
});
export interface AlarmRequest extends MessageOf<typeof alarmRequest> {}

export const alarmMember = messageSchema('etcdserverpb.AlarmMember', {
  memberID: uint64Id(1),
  alarm: enumeration(2, alarmType),
});
export interface AlarmMember extends MessageOf<typeof alarmMember> {}

export const alarmResponse = messageSchema('etcdserverpb.AlarmResponse', {
  /** etcd 3.4 omits the header. */
  header: optional(header),
  /**
   * For GET, the active alarms. For ACTIVATE, the requested alarm. For DEACTIVATE, the alarm if it was
   * active.
   */
  alarms: repeated(message<AlarmMember>(2, alarmMember)),
});
export interface AlarmResponse extends MessageOf<typeof alarmResponse> {}

export const statusRequest = messageSchema('etcdserverpb.StatusRequest', {});
export interface StatusRequest extends MessageOf<typeof statusRequest> {}

export const downgradeInfo = messageSchema('etcdserverpb.DowngradeInfo', {
  enabled: bool(1),
  targetVersion: string(2),
});
export interface DowngradeInfo extends MessageOf<typeof downgradeInfo> {}

export const statusResponse = messageSchema('etcdserverpb.StatusResponse', {
  header,
  version: string(2),
  /** Bytes of the backend's file, free pages included. */
  dbSize: int64(3),
  /** The leader's id, or 0 if unknown. */
  leader: uint64Id(4),
  /** The commit index. */
  raftIndex: uint64(5),
  raftTerm: uint64(6),
  raftAppliedIndex: uint64(7),
  /** Messages for the member's current problems, such as `etcdserver: no leader` or an active alarm. */
  errors: repeated(string(8)),
  /** Bytes of the backend's file without free pages. */
  dbSizeInUse: int64(9),
  isLearner: bool(10),
  /** The release whose format the backend has, such as `3.6.0`. Empty before etcd 3.6. */
  storageVersion: string(11),
  /** Bytes of the backend's file above which writes are refused. 0 before etcd 3.6. */
  dbSizeQuota: int64(12),
  /** Whether the cluster is being downgraded. Absent before etcd 3.6. */
  downgradeInfo: optional(message<DowngradeInfo>(13, downgradeInfo)),
});
export interface StatusResponse extends MessageOf<typeof statusResponse> {}

/** Rewrites the backend's file without its free pages. */
export const defragmentRequest = messageSchema('etcdserverpb.DefragmentRequest', {});
export interface DefragmentRequest extends MessageOf<typeof defragmentRequest> {}

export const defragmentResponse = messageSchema('etcdserverpb.DefragmentResponse', {
  /** etcd omits the header. */
  header: optional(header),
});
/** etcd's DefragmentResponse. It has no data. */
export interface DefragmentResponse extends MessageOf<typeof defragmentResponse> {}

/** Hashes the whole backend. Two members agree only while no write or compaction is in progress. */
export const hashRequest = messageSchema('etcdserverpb.HashRequest', {});
export interface HashRequest extends MessageOf<typeof hashRequest> {}

export const hashResponse = messageSchema('etcdserverpb.HashResponse', {
  header,
  /** The 32-bit hash of the backend database. */
  hash: uint32(2),
});
export interface HashResponse extends MessageOf<typeof hashResponse> {}

export const hashKVRequest = messageSchema('etcdserverpb.HashKVRequest', {
  /** Absent or 0: the current revision. */
  revision: optional(int64(1)),
});
export interface HashKVRequest extends MessageOf<typeof hashKVRequest> {}

export const hashKVResponse = messageSchema('etcdserverpb.HashKVResponse', {
  header,
  /** A 32-bit hash of all pairs from `compact_revision` to the requested revision. */
  hash: uint32(2),
  compact_revision: int64(3),
  /** The revision up to which the hash was computed. 0 before etcd 3.6. */
  hash_revision: int64(4),
});
export interface HashKVResponse extends MessageOf<typeof hashKVResponse> {}

export const moveLeaderRequest = messageSchema('etcdserverpb.MoveLeaderRequest', {
  targetID: uint64Id(1),
});
export interface MoveLeaderRequest extends MessageOf<typeof moveLeaderRequest> {}

export const moveLeaderResponse = messageSchema('etcdserverpb.MoveLeaderResponse', {
  /** etcd omits the header. */
  header: optional(header),
});
export interface MoveLeaderResponse extends MessageOf<typeof moveLeaderResponse> {}

/** Requests the backend file as a stream of chunks. */
export const snapshotRequest = messageSchema('etcdserverpb.SnapshotRequest', {});
export interface SnapshotRequest extends MessageOf<typeof snapshotRequest> {}

export const snapshotResponse = messageSchema('etcdserverpb.SnapshotResponse', {
  header,
  /** Bytes remaining after this chunk. */
  remaining_bytes: uint64(2),
  blob: bytes(3),
  /** The release whose format the backend has. Empty before etcd 3.6. */
  version: string(4),
});
export interface SnapshotResponse extends MessageOf<typeof snapshotResponse> {}
