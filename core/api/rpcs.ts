/**
 * The RPCs of etcd 3.6, except Downgrade: their gRPC and JSON gateway paths, message schemas (see schema.ts)
 * and stateless validation (`validateRequest`).
 *
 * Message shapes and field names follow etcdserverpb, with the `Auth` prefix dropped from type names. A oneof
 * becomes a union tagged by `kind` (`target` for Compare). Protocol strings are UTF-8 byte strings, like
 * keys.
 */
import { type ByteString, emptyByteString, toText } from '../base/bytes.ts';
import { SortedMap } from '../base/sorted_map.ts';
import {
  passwordBytesMax,
  storedNameBytesMax,
  txnOperationsMax,
  txnOperationsWithNestedMax,
  txnRangesMax,
} from '../limits.ts';
import { isValidPermission } from '../store/auth/permissions.ts';
import { coversAny, keyRange, KeySet, noLease } from '../store/mvcc/revision.ts';
import * as auth from './auth.ts';
import * as cluster from './cluster.ts';
import { type ErrorResponse, errors } from './errors.ts';
import * as kv from './kv.ts';
import type { RequestOp, ResponseHeader, TxnRequest } from './kv.ts';
import * as lease from './lease.ts';
import * as maintenance from './maintenance.ts';
import type { SnapshotRequest, SnapshotResponse } from './maintenance.ts';
import type { MessageOf, MessageSchema } from './schema.ts';
import * as watch from './watch.ts';
import type { WatchRequest, WatchResponse } from './watch.ts';

/** The permission that an RPC requires while auth is enabled, as in etcd 3.5.36. */
export type RequiredPermission =
  /** None, not even a valid token. */
  | 'nothing'
  /** Any authenticated user. */
  | 'user'
  /** The root role. */
  | 'root'
  /**
   * Depends on the keys, lease or name in the request. See `core/server/apply_auth.ts`, and `watches.ts` for
   * watches.
   */
  | 'depends';

export interface Rpc<Request, Response> {
  /** `/package.Service/Method`, the value of gRPC's `:path` header. */
  readonly grpcPath: string;
  /** The JSON gateway's POST paths. */
  readonly httpPaths: readonly string[];
  readonly needs: RequiredPermission;
  readonly request: MessageSchema<Request>;
  readonly response: MessageSchema<Response>;
}

function rpc<Request, Response>(
  grpcPath: string,
  httpPaths: readonly string[],
  needs: RequiredPermission,
  request: MessageSchema<Request>,
  response: MessageSchema<Response>,
): Rpc<Request, Response> {
  return { grpcPath: `/etcdserverpb.${grpcPath}`, httpPaths, needs, request, response };
}

export const rpcs = {
  range: rpc<kv.RangeRequest, kv.RangeResponse>(
    'KV/Range',
    ['/v3/kv/range'],
    'depends',
    kv.rangeRequest,
    kv.rangeResponse,
  ),
  put: rpc<kv.PutRequest, kv.PutResponse>('KV/Put', ['/v3/kv/put'], 'depends', kv.putRequest, kv.putResponse),
  delete_range: rpc<kv.DeleteRangeRequest, kv.DeleteRangeResponse>(
    'KV/DeleteRange',
    ['/v3/kv/deleterange'],
    'depends',
    kv.deleteRangeRequest,
    kv.deleteRangeResponse,
  ),
  txn: rpc<kv.TxnRequest, kv.TxnResponse>('KV/Txn', ['/v3/kv/txn'], 'depends', kv.txnRequest, kv.txnResponse),
  compact: rpc<kv.CompactionRequest, kv.CompactionResponse>(
    'KV/Compact',
    ['/v3/kv/compaction'],
    'root',
    kv.compactionRequest,
    kv.compactionResponse,
  ),

  lease_grant: rpc<lease.LeaseGrantRequest, lease.LeaseGrantResponse>(
    'Lease/LeaseGrant',
    ['/v3/lease/grant'],
    'user',
    lease.leaseGrantRequest,
    lease.leaseGrantResponse,
  ),
  lease_revoke: rpc<lease.LeaseRevokeRequest, lease.LeaseRevokeResponse>(
    'Lease/LeaseRevoke',
    ['/v3/lease/revoke', '/v3/kv/lease/revoke'],
    'depends',
    lease.leaseRevokeRequest,
    lease.leaseRevokeResponse,
  ),
  lease_keep_alive: rpc<lease.LeaseKeepAliveRequest, lease.LeaseKeepAliveResponse>(
    'Lease/LeaseKeepAlive',
    ['/v3/lease/keepalive'],
    'depends',
    lease.leaseKeepAliveRequest,
    lease.leaseKeepAliveResponse,
  ),
  lease_time_to_live: rpc<lease.LeaseTimeToLiveRequest, lease.LeaseTimeToLiveResponse>(
    'Lease/LeaseTimeToLive',
    ['/v3/lease/timetolive', '/v3/kv/lease/timetolive'],
    'depends',
    lease.leaseTimeToLiveRequest,
    lease.leaseTimeToLiveResponse,
  ),
  lease_leases: rpc<lease.LeaseLeasesRequest, lease.LeaseLeasesResponse>(
    'Lease/LeaseLeases',
    ['/v3/lease/leases', '/v3/kv/lease/leases'],
    'depends',
    lease.leaseLeasesRequest,
    lease.leaseLeasesResponse,
  ),

  member_add: rpc<cluster.MemberAddRequest, cluster.MemberAddResponse>(
    'Cluster/MemberAdd',
    ['/v3/cluster/member/add'],
    'root',
    cluster.memberAddRequest,
    cluster.memberAddResponse,
  ),
  member_remove: rpc<cluster.MemberRemoveRequest, cluster.MemberRemoveResponse>(
    'Cluster/MemberRemove',
    ['/v3/cluster/member/remove'],
    'root',
    cluster.memberRemoveRequest,
    cluster.memberRemoveResponse,
  ),
  member_update: rpc<cluster.MemberUpdateRequest, cluster.MemberUpdateResponse>(
    'Cluster/MemberUpdate',
    ['/v3/cluster/member/update'],
    'root',
    cluster.memberUpdateRequest,
    cluster.memberUpdateResponse,
  ),
  member_list: rpc<cluster.MemberListRequest, cluster.MemberListResponse>(
    'Cluster/MemberList',
    ['/v3/cluster/member/list'],
    'user',
    cluster.memberListRequest,
    cluster.memberListResponse,
  ),
  member_promote: rpc<cluster.MemberPromoteRequest, cluster.MemberPromoteResponse>(
    'Cluster/MemberPromote',
    ['/v3/cluster/member/promote'],
    'root',
    cluster.memberPromoteRequest,
    cluster.memberPromoteResponse,
  ),

  alarm: rpc<maintenance.AlarmRequest, maintenance.AlarmResponse>(
    'Maintenance/Alarm',
    ['/v3/maintenance/alarm'],
    'depends',
    maintenance.alarmRequest,
    maintenance.alarmResponse,
  ),
  status: rpc<maintenance.StatusRequest, maintenance.StatusResponse>(
    'Maintenance/Status',
    ['/v3/maintenance/status'],
    'user',
    maintenance.statusRequest,
    maintenance.statusResponse,
  ),
  defragment: rpc<maintenance.DefragmentRequest, maintenance.DefragmentResponse>(
    'Maintenance/Defragment',
    ['/v3/maintenance/defragment'],
    'root',
    maintenance.defragmentRequest,
    maintenance.defragmentResponse,
  ),
  hash: rpc<maintenance.HashRequest, maintenance.HashResponse>(
    'Maintenance/Hash',
    ['/v3/maintenance/hash'],
    'root',
    maintenance.hashRequest,
    maintenance.hashResponse,
  ),
  hash_kv: rpc<maintenance.HashKVRequest, maintenance.HashKVResponse>(
    'Maintenance/HashKV',
    ['/v3/maintenance/hashkv'],
    'root',
    maintenance.hashKVRequest,
    maintenance.hashKVResponse,
  ),
  move_leader: rpc<maintenance.MoveLeaderRequest, maintenance.MoveLeaderResponse>(
    'Maintenance/MoveLeader',
    ['/v3/maintenance/transfer-leadership'],
    'root',
    maintenance.moveLeaderRequest,
    maintenance.moveLeaderResponse,
  ),

  auth_enable: rpc<auth.AuthEnableRequest, auth.AuthEnableResponse>(
    'Auth/AuthEnable',
    ['/v3/auth/enable'],
    'root',
    auth.authEnableRequest,
    auth.authEnableResponse,
  ),
  auth_disable: rpc<auth.AuthDisableRequest, auth.AuthDisableResponse>(
    'Auth/AuthDisable',
    ['/v3/auth/disable'],
    'root',
    auth.authDisableRequest,
    auth.authDisableResponse,
  ),
  auth_status: rpc<auth.AuthStatusRequest, auth.AuthStatusResponse>(
    'Auth/AuthStatus',
    ['/v3/auth/status'],
    'root',
    auth.authStatusRequest,
    auth.authStatusResponse,
  ),
  authenticate: rpc<auth.AuthenticateRequest, auth.AuthenticateResponse>(
    'Auth/Authenticate',
    ['/v3/auth/authenticate'],
    'nothing',
    auth.authenticateRequest,
    auth.authenticateResponse,
  ),
  user_add: rpc<auth.UserAddRequest, auth.UserAddResponse>(
    'Auth/UserAdd',
    ['/v3/auth/user/add'],
    'root',
    auth.userAddRequest,
    auth.userAddResponse,
  ),
  user_get: rpc<auth.UserGetRequest, auth.UserGetResponse>(
    'Auth/UserGet',
    ['/v3/auth/user/get'],
    'depends',
    auth.userGetRequest,
    auth.userGetResponse,
  ),
  user_list: rpc<auth.UserListRequest, auth.UserListResponse>(
    'Auth/UserList',
    ['/v3/auth/user/list'],
    'root',
    auth.userListRequest,
    auth.userListResponse,
  ),
  user_delete: rpc<auth.UserDeleteRequest, auth.UserDeleteResponse>(
    'Auth/UserDelete',
    ['/v3/auth/user/delete'],
    'root',
    auth.userDeleteRequest,
    auth.userDeleteResponse,
  ),
  user_change_password: rpc<auth.UserChangePasswordRequest, auth.UserChangePasswordResponse>(
    'Auth/UserChangePassword',
    ['/v3/auth/user/changepw'],
    'root',
    auth.userChangePasswordRequest,
    auth.userChangePasswordResponse,
  ),
  user_grant_role: rpc<auth.UserGrantRoleRequest, auth.UserGrantRoleResponse>(
    'Auth/UserGrantRole',
    ['/v3/auth/user/grant'],
    'root',
    auth.userGrantRoleRequest,
    auth.userGrantRoleResponse,
  ),
  user_revoke_role: rpc<auth.UserRevokeRoleRequest, auth.UserRevokeRoleResponse>(
    'Auth/UserRevokeRole',
    ['/v3/auth/user/revoke'],
    'root',
    auth.userRevokeRoleRequest,
    auth.userRevokeRoleResponse,
  ),
  role_add: rpc<auth.RoleAddRequest, auth.RoleAddResponse>(
    'Auth/RoleAdd',
    ['/v3/auth/role/add'],
    'root',
    auth.roleAddRequest,
    auth.roleAddResponse,
  ),
  role_get: rpc<auth.RoleGetRequest, auth.RoleGetResponse>(
    'Auth/RoleGet',
    ['/v3/auth/role/get'],
    'depends',
    auth.roleGetRequest,
    auth.roleGetResponse,
  ),
  role_list: rpc<auth.RoleListRequest, auth.RoleListResponse>(
    'Auth/RoleList',
    ['/v3/auth/role/list'],
    'root',
    auth.roleListRequest,
    auth.roleListResponse,
  ),
  role_delete: rpc<auth.RoleDeleteRequest, auth.RoleDeleteResponse>(
    'Auth/RoleDelete',
    ['/v3/auth/role/delete'],
    'root',
    auth.roleDeleteRequest,
    auth.roleDeleteResponse,
  ),
  role_grant_permission: rpc<auth.RoleGrantPermissionRequest, auth.RoleGrantPermissionResponse>(
    'Auth/RoleGrantPermission',
    ['/v3/auth/role/grant'],
    'root',
    auth.roleGrantPermissionRequest,
    auth.roleGrantPermissionResponse,
  ),
  role_revoke_permission: rpc<auth.RoleRevokePermissionRequest, auth.RoleRevokePermissionResponse>(
    'Auth/RoleRevokePermission',
    ['/v3/auth/role/revoke'],
    'root',
    auth.roleRevokePermissionRequest,
    auth.roleRevokePermissionResponse,
  ),
};

/**
 * The streaming Watch RPC. LeaseKeepAlive also streams, but is listed in `rpcs` because it has one response
 * per request.
 */
export const watchRpc: Rpc<WatchRequest, WatchResponse> = rpc(
  'Watch/Watch',
  ['/v3/watch'],
  'depends',
  watch.watchRequest,
  watch.watchResponse,
);

/** The Snapshot RPC, which streams the backend file. */
export const snapshotRpc: Rpc<SnapshotRequest, SnapshotResponse> = rpc(
  'Maintenance/Snapshot',
  ['/v3/maintenance/snapshot'],
  'root',
  maintenance.snapshotRequest,
  maintenance.snapshotResponse,
);

export type RequestKind = keyof typeof rpcs;
export const requestKinds: readonly RequestKind[] = Object.keys(rpcs) as RequestKind[];

/**
 * Message types by kind, which is the RPC's name in snake case. Excludes the streaming RPCs Watch and
 * Snapshot.
 */
export type RequestBodies = { readonly [Kind in RequestKind]: MessageOf<(typeof rpcs)[Kind]['request']> };
export type ResponseBodies = { readonly [Kind in RequestKind]: MessageOf<(typeof rpcs)[Kind]['response']> };

/** A union of `{ kind: K, [K]: body }` for all kinds. */
export type Tagged<Bodies> = {
  [K in keyof Bodies]: { readonly kind: K } & { readonly [Name in K]: Bodies[K] };
}[keyof Bodies];

/** Any request that a client can send to a member. */
export type ClientRequest = Tagged<RequestBodies>;

/** A successful response. Its kind matches the request's. */
export type SuccessResponse = Tagged<ResponseBodies>;

export type ClientResponse = SuccessResponse | ErrorResponse;

/** Builds `{ kind, [kind]: body }`. V8 is several times slower with a computed key in a literal. */
export function tagged(kind: string, body: unknown): Readonly<Record<string, unknown>> {
  const message: Record<string, unknown> = { kind };
  message[kind] = body;
  return message;
}

/** Whether a request is one of the four kinds allowed in a txn. */
export function isRequestOp(request: { readonly kind: string }): request is kv.RequestOp {
  const { kind } = request;
  return kind === 'range' || kind === 'put' || kind === 'delete_range' || kind === 'txn';
}

const authKinds = [
  ...(['auth_enable', 'auth_disable', 'auth_status'] as const),
  ...(['user_add', 'user_get', 'user_list', 'user_delete'] as const),
  ...(['user_change_password', 'user_grant_role', 'user_revoke_role'] as const),
  ...(['role_add', 'role_get', 'role_list', 'role_delete'] as const),
  ...(['role_grant_permission', 'role_revoke_permission'] as const),
] as const;

/**
 * Any Auth service request except Authenticate, whose password is verified before anything is proposed. All
 * but AuthStatus go through the Raft log, even reads.
 */
export type AuthRequest = Extract<ClientRequest, { readonly kind: (typeof authKinds)[number] }>;

const authKindsKnown: ReadonlySet<string> = new Set(authKinds);

export function isAuthRequest(request: { readonly kind: string }): request is AuthRequest {
  return authKindsKnown.has(request.kind);
}

/**
 * Returns a response header with only the revision set. `withMember` later fills in the other fields of the
 * outermost header, but not those of responses nested in a txn.
 */
export function revisionHeader(revision: number): ResponseHeader {
  return { cluster_id: 0n, member_id: 0n, revision, raft_term: 0 };
}

/**
 * Adds the cluster id, member id and term to the outermost header. Errors and responses without a header are
 * unchanged.
 */
export function withMember(
  response: ClientResponse,
  member: { readonly cluster_id: bigint; readonly member_id: bigint; readonly raft_term: number },
): ClientResponse {
  if (response.kind === 'error') return response;
  const { kind } = response;
  // The body is stored in the property that `kind` names, which TypeScript cannot narrow across the union.
  const body = (response as unknown as Readonly<Record<string, { readonly header?: ResponseHeader }>>)[kind];
  if (body?.header === undefined) return response;
  const { cluster_id, member_id, raft_term } = member;
  const header: ResponseHeader = { cluster_id, member_id, revision: body.header.revision, raft_term };
  // Copy in a loop, because a spread with an overridden property takes V8 microseconds.
  const filled: Record<string, unknown> = {};
  for (const name in body) filled[name] = name === 'header' ? header : body[name as 'header'];
  return tagged(kind, filled) as unknown as ClientResponse;
}

// --- stateless validation before a request is proposed (in etcd: the gRPC layer)

/**
 * Validates a request without looking at the store. Returns the error response, or null if the request may
 * proceed. As in etcd 3.4, some errors are detected only during apply: an excessive TTL, an unreadable
 * revision, and an empty user or role name.
 */
export function validateRequest(
  request: ClientRequest,
  operationsMax: number = txnOperationsMax,
): ErrorResponse | null {
  switch (request.kind) {
    case 'range':
    case 'put':
    case 'delete_range':
      return checkOp(request, operationsMax);
    case 'txn':
      return (
        checkTxn(request.txn, operationsMax) ?? checkTxnTotals(request.txn) ?? checkDuplicateKeys(request.txn)
      );
    case 'member_add':
      return validPeerUrls(request.member_add.peerURLs) ? null : errors.memberBadUrls;
    case 'alarm': {
      const { action = 'GET', memberID = 0n, alarm = 'NONE' } = request.alarm;
      const isNone = action === 'ACTIVATE' && memberID === 0n && alarm === 'NONE';
      return isNone ? errors.alarmNotGiven : null;
    }
    case 'user_add':
      if (isPasswordTooLong(request)) return errors.passwordTooLong;
      return request.user_add.name.length > storedNameBytesMax ? errors.requestTooLarge : null;
    case 'user_change_password':
      return isPasswordTooLong(request) ? errors.passwordTooLong : null;
    case 'role_add':
      return request.role_add.name.length > storedNameBytesMax ? errors.requestTooLarge : null;
    case 'role_grant_permission': {
      const { perm } = request.role_grant_permission;
      // A grant without a permission would crash every etcd 3.4 member that applied it. etcd 3.5 rejects it.
      if (perm === undefined) return errors.permissionNotGiven;
      return isValidPermission(perm) ? null : errors.invalidAuthManagement;
    }
    default:
      return null;
  }
}

function checkOp(op: RequestOp, operationsMax: number): ErrorResponse | null {
  if (op === kv.noOperation) return errors.keyNotFound;
  if (op.kind === 'txn') return checkTxn(op.txn, operationsMax);
  if (op.kind === 'range') return checkRange(op.range);
  if (op.kind === 'delete_range') return op.delete_range.key.length === 0 ? errors.emptyKey : null;
  const { put } = op;
  if (put.key.length === 0) return errors.emptyKey;
  if (put.ignore_value === true && put.value !== undefined && put.value.length > 0)
    return errors.valueProvided;
  if (put.ignore_lease === true && (put.lease ?? noLease) !== noLease) return errors.leaseProvided;
  return null;
}

/** Returns the password that the request sets, or null if it sets none. */
export function newPasswordOf(request: ClientRequest): ByteString | null {
  if (request.kind === 'user_change_password')
    return request.user_change_password.password ?? emptyByteString;
  if (request.kind !== 'user_add' || request.user_add.options?.no_password === true) return null;
  return request.user_add.password ?? emptyByteString;
}

function isPasswordTooLong(request: ClientRequest): boolean {
  return (newPasswordOf(request)?.length ?? 0) > passwordBytesMax;
}

/** Validates a range request. The decoders leave an unknown value of an enum as a number. */
function checkRange({ key, sort_order, sort_target }: kv.RangeRequest): ErrorResponse | null {
  if (key.length === 0) return errors.emptyKey;
  return typeof sort_target === 'number' || typeof sort_order === 'number' ? errors.invalidSortOption : null;
}

/**
 * Validates a txn and enforces etcd's limit on operations. A txn counts as the length of its longest list
 * (compare, success or failure). Each nested txn may use what remains of the limit, so nesting levels add up
 * but sibling txns do not.
 */
function checkTxn(txn: TxnRequest, operationsMax: number): ErrorResponse | null {
  const operations = Math.max(txn.compare.length, txn.success.length, txn.failure.length);
  if (operations > operationsMax) return errors.tooManyOps;
  for (const compare of txn.compare) if (compare.key.length === 0) return errors.emptyKey;
  for (const branch of [txn.success, txn.failure]) {
    for (const op of branch) {
      const error = checkOp(op, operationsMax - operations);
      if (error !== null) return error;
    }
  }
  return null;
}

/**
 * Enforces detcd's limits on the total operations and ranges, which etcd's per-level limit does not bound.
 */
function checkTxnTotals(txn: TxnRequest): ErrorResponse | null {
  let operations = 0;
  let ranges = 0;
  const count = (range_end: ByteString | undefined): void => {
    if (range_end !== undefined && range_end.length > 0) ranges++;
  };
  for (const { compare, success, failure } of kv.txnsIn(txn)) {
    for (const { range_end } of compare) count(range_end);
    operations += success.length + failure.length;
    for (const branch of [success, failure]) {
      for (const op of branch) {
        if (op.kind === 'range') count(op.range.range_end);
        else if (op.kind === 'delete_range') count(op.delete_range.range_end);
      }
    }
  }
  const isTooMuch = ranges > txnRangesMax || operations > txnOperationsWithNestedMax;
  return isTooMuch ? errors.tooManyOps : null;
}

/** The keys that a list of operations may put or delete, including in nested txns. */
interface Footprint {
  readonly puts: SortedMap<ByteString, true>;
  readonly deletes: KeySet;
}

/**
 * Rejects a txn that may put a key twice, or both put and delete it. All writes of a txn share one revision,
 * and a key has one value per revision. Deletes may overlap, and mutually exclusive branches may share keys.
 *
 * This closes two known gaps in etcd's check: an open-ended delete ("\0") is fully considered (etcd issue
 * 22445), and the order of nested txns does not matter (etcd issue 16380).
 */
function checkDuplicateKeys(txn: TxnRequest): ErrorResponse | null {
  const distinct = footprintOf(txn.success) !== null && footprintOf(txn.failure) !== null;
  return distinct ? null : errors.duplicateKey;
}

/**
 * Returns the keys that `ops` may write, or null if a key may be put twice, or both put and deleted. The
 * recursion is safe, because `checkTxn` has already bounded the depth.
 */
function footprintOf(ops: readonly RequestOp[]): Footprint | null {
  let all: Footprint = { puts: new SortedMap(), deletes: new KeySet() };
  for (const op of ops) {
    if (op.kind === 'range') continue;
    if (op.kind === 'put') {
      const { key } = op.put;
      if (all.puts.get(key) === true || all.deletes.has(key)) return null;
      all.puts.set(key, true);
    } else if (op.kind === 'delete_range') {
      const range = keyRange(op.delete_range.key, op.delete_range.range_end);
      if (coversAny(range, all.puts)) return null;
      all.deletes.add(range);
    } else {
      const [success, failure] = [footprintOf(op.txn.success), footprintOf(op.txn.failure)];
      if (success === null || failure === null) return null;
      const either = mergeFootprints(success, failure);
      if (clash(all, either)) return null;
      all = mergeFootprints(all, either);
    }
  }
  return all;
}

/**
 * Merges the smaller footprint into the larger one, which is modified and returned. This way each key is
 * moved only O(log n) times.
 */
function mergeFootprints(a: Footprint, b: Footprint): Footprint {
  const [small, large] = sizeOf(a) < sizeOf(b) ? [a, b] : [b, a];
  forEachKey(small.puts, (key) => {
    large.puts.set(key, true);
  });
  for (const range of small.deletes.ranges()) large.deletes.add(range);
  return large;
}

function clash(a: Footprint, b: Footprint): boolean {
  const [small, large] = sizeOf(a) < sizeOf(b) ? [a, b] : [b, a];
  let clashes = small.deletes.ranges().some((range) => coversAny(range, large.puts));
  forEachKey(small.puts, (key) => (clashes ||= large.puts.get(key) === true || large.deletes.has(key)));
  return clashes;
}

function sizeOf({ puts, deletes }: Footprint): number {
  return puts.size + deletes.size;
}

function forEachKey(keys: SortedMap<ByteString, true>, each: (key: ByteString) => void): void {
  keys.visit(emptyByteString, undefined, (_value, key) => {
    each(key);
    return true;
  });
}

const schemes = ['http', 'https', 'unix', 'unixs'];

/** Captures scheme, authority and path. The query and fragment are ignored. */
const urlParts = /^([A-Za-z][A-Za-z0-9+.-]*):\/\/([^/?#]*)([^?#]*)(?:\?[^#]*)?(?:#.*)?$/;
/** An optional user, a host (in brackets if it contains colons) and a port, which may be empty. */
const authorityParts = /^(?:[^@\s<>"]*@)?(?:\[[^[\]@]*\]|[^:[\]@\s<>"%]*):\d*$/;

/**
 * Whether etcd accepts these peer URLs. There must be at least one, and each needs a known scheme, a host, a
 * port and no path. Surrounding whitespace is ignored.
 */
export function validPeerUrls(urls: readonly ByteString[]): boolean {
  return urls.length > 0 && urls.every((url) => validPeerUrl(toText(url).trim()));
}

function validPeerUrl(url: string): boolean {
  for (let at = 0; at < url.length; at++) {
    const code = url.charCodeAt(at);
    if (code < 0x20 || code === 0x7f) return false;
  }
  const [, scheme = '', authority = '', path = ''] = urlParts.exec(url) ?? [];
  return schemes.includes(scheme.toLowerCase()) && authorityParts.test(authority) && path === '';
}
