/** etcd's Cluster service: membership. */
import { header } from './kv.ts';
import {
  bool,
  message,
  type MessageOf,
  messageSchema,
  optional,
  repeated,
  string,
  uint64Id,
} from './schema.ts';

/** A 64-bit member id. 0 means none. */
export type MemberId = bigint;

export const member = messageSchema('etcdserverpb.Member', {
  ID: uint64Id(1),
  /** Empty until the member has started once. */
  name: string(2),
  peerURLs: repeated(string(3)),
  /** Empty until the member has started once. */
  clientURLs: repeated(string(4)),
  /** If true, the member replicates the log but does not vote. */
  isLearner: bool(5),
});
export interface ClusterMember extends MessageOf<typeof member> {}

const members = repeated(message<ClusterMember>(2, member));

export const memberAddRequest = messageSchema('etcdserverpb.MemberAddRequest', {
  peerURLs: repeated(string(1)),
  isLearner: optional(bool(2)),
});
export interface MemberAddRequest extends MessageOf<typeof memberAddRequest> {}

export const memberAddResponse = messageSchema('etcdserverpb.MemberAddResponse', {
  header,
  member: message<ClusterMember>(2, member),
  /** All members, the new one included. */
  members: repeated(message<ClusterMember>(3, member)),
});
export interface MemberAddResponse extends MessageOf<typeof memberAddResponse> {}

export const memberRemoveRequest = messageSchema('etcdserverpb.MemberRemoveRequest', {
  ID: uint64Id(1),
});
export interface MemberRemoveRequest extends MessageOf<typeof memberRemoveRequest> {}

export const memberRemoveResponse = messageSchema('etcdserverpb.MemberRemoveResponse', {
  header,
  members,
});
export interface MemberRemoveResponse extends MessageOf<typeof memberRemoveResponse> {}

export const memberUpdateRequest = messageSchema('etcdserverpb.MemberUpdateRequest', {
  ID: uint64Id(1),
  peerURLs: repeated(string(2)),
});
export interface MemberUpdateRequest extends MessageOf<typeof memberUpdateRequest> {}

export const memberUpdateResponse = messageSchema('etcdserverpb.MemberUpdateResponse', {
  header,
  members,
});
export interface MemberUpdateResponse extends MessageOf<typeof memberUpdateResponse> {}

/** A member responds from its local state, unless the request asks for a linearizable read. */
export const memberListRequest = messageSchema('etcdserverpb.MemberListRequest', {
  linearizable: optional(bool(1)),
});
export interface MemberListRequest extends MessageOf<typeof memberListRequest> {}

export const memberListResponse = messageSchema('etcdserverpb.MemberListResponse', {
  header,
  members,
});
export interface MemberListResponse extends MessageOf<typeof memberListResponse> {}

/** Makes a learner a voter. */
export const memberPromoteRequest = messageSchema('etcdserverpb.MemberPromoteRequest', {
  ID: uint64Id(1),
});
export interface MemberPromoteRequest extends MessageOf<typeof memberPromoteRequest> {}

export const memberPromoteResponse = messageSchema('etcdserverpb.MemberPromoteResponse', {
  header,
  members,
});
export interface MemberPromoteResponse extends MessageOf<typeof memberPromoteResponse> {}
