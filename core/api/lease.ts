/**
 * etcd's Lease service. A lease is a time to live that keys can be attached to; when it ends, they are
 * deleted.
 */
import { header } from './kv.ts';
import {
  bool,
  bytes,
  int64,
  int64Id,
  message,
  type MessageOf,
  messageSchema,
  optional,
  repeated,
  string,
} from './schema.ts';

export const leaseGrantRequest = messageSchema('etcdserverpb.LeaseGrantRequest', {
  /** The requested time to live in seconds. The server raises it to its minimum TTL if necessary. */
  TTL: int64(1),
  /** The lease id. If it is absent or 0, the server generates an id. */
  ID: optional(int64Id(2)),
});
export interface LeaseGrantRequest extends MessageOf<typeof leaseGrantRequest> {}

export const leaseGrantResponse = messageSchema('etcdserverpb.LeaseGrantResponse', {
  header,
  ID: int64Id(2),
  /** The seconds granted. */
  TTL: int64(3),
  /** Never set. etcd returns a gRPC error instead. */
  error: string(4),
});
/** etcd's LeaseGrantResponse: the lease's `ID` and its granted `TTL` in seconds. */
export interface LeaseGrantResponse extends MessageOf<typeof leaseGrantResponse> {}

export const leaseRevokeRequest = messageSchema('etcdserverpb.LeaseRevokeRequest', {
  ID: int64Id(1),
});
export interface LeaseRevokeRequest extends MessageOf<typeof leaseRevokeRequest> {}

export const leaseRevokeResponse = messageSchema('etcdserverpb.LeaseRevokeResponse', {
  header,
});
/** etcd's LeaseRevokeResponse. It has only a header. */
export interface LeaseRevokeResponse extends MessageOf<typeof leaseRevokeResponse> {}

/** Sent on a gRPC stream, on which each request gets exactly one response. */
export const leaseKeepAliveRequest = messageSchema('etcdserverpb.LeaseKeepAliveRequest', {
  ID: int64Id(1),
});
export interface LeaseKeepAliveRequest extends MessageOf<typeof leaseKeepAliveRequest> {}

export const leaseKeepAliveResponse = messageSchema('etcdserverpb.LeaseKeepAliveResponse', {
  header,
  ID: int64Id(2),
  /** The new TTL in seconds, or 0 if the lease does not exist. */
  TTL: int64(3),
});
/** etcd's LeaseKeepAliveResponse: the lease's new `TTL` in seconds. */
export interface LeaseKeepAliveResponse extends MessageOf<typeof leaseKeepAliveResponse> {}

export const leaseTimeToLiveRequest = messageSchema('etcdserverpb.LeaseTimeToLiveRequest', {
  ID: int64Id(1),
  /** If true, the response lists the attached keys. */
  keys: optional(bool(2)),
});
export interface LeaseTimeToLiveRequest extends MessageOf<typeof leaseTimeToLiveRequest> {}

export const leaseTimeToLiveResponse = messageSchema('etcdserverpb.LeaseTimeToLiveResponse', {
  header,
  ID: int64Id(2),
  /** The remaining seconds, or -1 if the lease does not exist. */
  TTL: int64(3),
  /** The TTL in seconds that each renewal restores. */
  grantedTTL: int64(4),
  keys: repeated(bytes(5)),
});
/** etcd's LeaseTimeToLiveResponse: the remaining `TTL` in seconds, or -1 if the lease does not exist. */
export interface LeaseTimeToLiveResponse extends MessageOf<typeof leaseTimeToLiveResponse> {}

/** Lists all leases. */
export const leaseLeasesRequest = messageSchema('etcdserverpb.LeaseLeasesRequest', {});
export interface LeaseLeasesRequest extends MessageOf<typeof leaseLeasesRequest> {}

export const leaseStatus = messageSchema('etcdserverpb.LeaseStatus', {
  ID: int64Id(1),
});
export interface LeaseStatus extends MessageOf<typeof leaseStatus> {}

export const leaseLeasesResponse = messageSchema('etcdserverpb.LeaseLeasesResponse', {
  header,
  leases: repeated(message<LeaseStatus>(2, leaseStatus)),
});
export interface LeaseLeasesResponse extends MessageOf<typeof leaseLeasesResponse> {}

/** A lease's remaining TTL. The leader writes it to the log so that a new leader does not reset the TTL. */
export const leaseCheckpoint = messageSchema('etcdserverpb.LeaseCheckpoint', {
  ID: int64Id(1),
  /** The remaining time to live in seconds. */
  remaining_TTL: int64(2),
});
export interface LeaseCheckpoint extends MessageOf<typeof leaseCheckpoint> {}

/** Appears only in Raft entries. Clients cannot send it. */
export const leaseCheckpointRequest = messageSchema('etcdserverpb.LeaseCheckpointRequest', {
  checkpoints: repeated(message<LeaseCheckpoint>(1, leaseCheckpoint)),
});
export interface LeaseCheckpointRequest extends MessageOf<typeof leaseCheckpointRequest> {}
