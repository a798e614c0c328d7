/**
 * Permission checks for each kind of request, and the application of auth requests. `core/store/auth` holds
 * the users, roles and key permissions.
 */
import type { UserAddRequest, UserChangePasswordRequest } from '../api/auth.ts';
import { errors } from '../api/errors.ts';
import {
  type DeleteRangeRequest,
  type PutRequest,
  type RequestOp,
  type TxnRequest,
  txnsIn,
} from '../api/kv.ts';
import type { RaftRequest, RequestHeader } from '../api/raft_request.ts';
import {
  type AuthRequest,
  type ClientRequest,
  type ClientResponse,
  isAuthRequest,
  isRequestOp,
  revisionHeader,
  type RequiredPermission,
  rpcs,
} from '../api/rpcs.ts';
import { decodeBase64, encodeBase64 } from '../base/base64.ts';
import { type ByteString, emptyByteString } from '../base/bytes.ts';
import { type BugSwitches, noBugs } from '../bugs.ts';
import type { AuthResult, AuthErrorName } from '../store/auth/errors.ts';
import type { AuthStore } from '../store/auth/store.ts';
import type { AuthInfo } from '../store/auth/tokens.ts';
import { type LeaseId, noLease } from '../store/mvcc/revision.ts';

/** Returns the keys attached to a lease, or to all leases if `lease` is null. Empty for an unknown lease. */
type LeaseKeys = (lease: LeaseId | null) => Iterable<ByteString>;

/**
 * Returns the auth error if the user may not make the request, otherwise null.
 *
 * Call it before proposing a request, and when serving a request locally. Watches are checked at creation by
 * `AuthStore.checkRange`, with `range_end` exactly as the client sent it.
 */
export function checkAuth(
  auth: AuthStore,
  info: AuthInfo | null,
  request: ClientRequest,
  leaseKeys: LeaseKeys,
  bugs: BugSwitches = noBugs,
): AuthErrorName | null {
  const { needs } = rpcs[request.kind];
  if (needs !== 'depends') return checkRight(auth, info, needs);
  return auth.enabled ? checkRequestTargets(auth, info, request, leaseKeys, bugs) : null;
}

/** Checks an RPC whose required access level does not depend on the request's contents. */
export function checkRight(
  auth: AuthStore,
  info: AuthInfo | null,
  needs: RequiredPermission,
): AuthErrorName | null {
  if (!auth.enabled || needs === 'nothing') return null;
  return needs === 'user' ? auth.checkUser(info) : auth.checkAdmin(info);
}

function checkRequestTargets(
  auth: AuthStore,
  info: AuthInfo | null,
  request: ClientRequest,
  leaseKeys: LeaseKeys,
  bugs: BugSwitches,
): AuthErrorName | null {
  switch (request.kind) {
    case 'range':
    case 'put':
    case 'delete_range':
      return checkOp(auth, info, request, leaseKeys);
    case 'txn':
      if (bugs.has('txn-half-checked')) return checkTopLevelKeys(auth, info, request.txn);
      return checkTxn(auth, info, request.txn, leaseKeys);
    case 'lease_revoke':
      return auth.checkUser(info) ?? checkLeasePuts(auth, info, request.lease_revoke.ID, leaseKeys);
    case 'lease_keep_alive':
      return auth.checkUser(info) ?? checkLeasePuts(auth, info, request.lease_keep_alive.ID, leaseKeys);
    case 'lease_time_to_live': {
      const { ID, keys } = request.lease_time_to_live;
      return auth.checkUser(info) ?? (keys === true ? checkLeaseReads(auth, info, ID, leaseKeys) : null);
    }
    case 'lease_leases':
      return auth.checkUser(info) ?? checkLeaseReads(auth, info, null, leaseKeys);
    case 'alarm':
      return (request.alarm.action ?? 'GET') === 'GET' ? auth.checkUser(info) : auth.checkAdmin(info);
    case 'user_get':
      return auth.checkUserGet(info, request.user_get.name);
    case 'role_get':
      return auth.checkRoleGet(info, request.role_get.role);
    default:
      // No rule exists for this request, so require admin.
      return auth.checkAdmin(info);
  }
}

function infoOf({ username, auth_revision }: RequestHeader): AuthInfo | null {
  return username === undefined ? null : { username, revision: auth_revision ?? 0 };
}

/**
 * Checks permissions at apply time. Returns the auth error, or null if the request may be applied.
 *
 * This checks less than `checkAuth`, because all members must agree and the cluster may include etcd 3.4:
 *
 * - etcd 3.4 applies compactions, lease grants and alarms without checking the user.
 * - For a txn, etcd 3.4 checks only the top-level keys. detcd does the same if an etcd member proposed the
 *   entry (its request id decodes as 0) or may apply it (`as34`).
 */
export function checkCommitted(
  auth: AuthStore,
  header: RequestHeader,
  request: RaftRequest,
  leaseKeys: LeaseKeys,
  bugs: BugSwitches,
): AuthErrorName | null {
  if (!auth.enabled) return null;
  const info = infoOf(header);
  const isAs34 = header.ID === 0 || header.as34 === true;
  if (request.kind === 'txn' && isAs34) return checkTopLevelKeys(auth, info, request.txn);
  if (request.kind === 'lease_revoke') return checkLeasePuts(auth, info, request.lease_revoke.ID, leaseKeys);
  return isCheckedWhenCommitted(request)
    ? checkAuth(auth, info, request as ClientRequest, leaseKeys, bugs)
    : null;
}

/**
 * Whether `checkCommitted` fully checks the request's permissions when its entry is applied. If this returns
 * false, the member must call `checkAuth` before proposing the request. `mixedCluster` is true if the cluster
 * may include real etcd members.
 */
export function isCheckedWhenCommitted(request: ClientRequest | RaftRequest, mixedCluster = false): boolean {
  if (request.kind === 'txn') return !mixedCluster;
  return isRequestOp(request) || isAuthRequest(request);
}

function checkOp(
  auth: AuthStore,
  info: AuthInfo | null,
  op: Exclude<RequestOp, { readonly kind: 'txn' }>,
  leaseKeys: LeaseKeys,
): AuthErrorName | null {
  if (op.kind === 'range') return auth.checkRange(info, op.range.key, op.range.range_end);
  if (op.kind === 'put') return checkPut(auth, info, op.put, leaseKeys);
  return checkDeleteRange(auth, info, op.delete_range);
}

function checkPut(
  auth: AuthStore,
  info: AuthInfo | null,
  put: PutRequest,
  leaseKeys: LeaseKeys,
): AuthErrorName | null {
  const error = auth.checkPut(info, put.key) ?? checkLeasePuts(auth, info, put.lease ?? noLease, leaseKeys);
  if (error !== null) return error;
  return put.prev_kv === true ? auth.checkRange(info, put.key) : null;
}

function checkDeleteRange(
  auth: AuthStore,
  info: AuthInfo | null,
  request: DeleteRangeRequest,
): AuthErrorName | null {
  const { key, range_end, prev_kv } = request;
  const error = auth.checkDeleteRange(info, key, range_end);
  if (error !== null) return error;
  return prev_kv === true ? auth.checkRange(info, key, range_end) : null;
}

/**
 * Checks both branches and all nested txns (CVE-2026-33343). A compare needs read permission, because the
 * response reveals which branch ran.
 */
function checkTxn(
  auth: AuthStore,
  info: AuthInfo | null,
  txn: TxnRequest,
  leaseKeys: LeaseKeys,
): AuthErrorName | null {
  // Many puts may use the same large lease. Check its keys only once.
  const seen = new Set<LeaseId | null>();
  const keysOnce: LeaseKeys = (lease) => {
    if (seen.has(lease)) return [];
    seen.add(lease);
    return leaseKeys(lease);
  };
  for (const { compare, success, failure } of txnsIn(txn)) {
    for (const { key, range_end } of compare) {
      const error = auth.checkRange(info, key, range_end);
      if (error !== null) return error;
    }
    for (const branch of [success, failure]) {
      for (const op of branch) {
        const error = op.kind === 'txn' ? null : checkOp(auth, info, op, keysOnce);
        if (error !== null) return error;
      }
    }
  }
  return null;
}

/**
 * Checks a txn as etcd 3.4 does: only its top-level keys. Ignores nested txns, and the `lease` and `prev_kv`
 * of puts.
 */
function checkTopLevelKeys(auth: AuthStore, info: AuthInfo | null, txn: TxnRequest): AuthErrorName | null {
  const outermost = (ops: readonly RequestOp[]): RequestOp[] =>
    ops.flatMap((op): RequestOp[] => {
      if (op.kind === 'txn') return [];
      return op.kind === 'put' ? [{ kind: 'put', put: { key: op.put.key } }] : [op];
    });
  const known = { ...txn, success: outermost(txn.success), failure: outermost(txn.failure) };
  return checkTxn(auth, info, known, () => []);
}

/**
 * Checks that the user may write every key attached to the lease. This permission is needed to revoke the
 * lease (which deletes those keys), to renew it, and to attach another key to it.
 */
function checkLeasePuts(
  auth: AuthStore,
  info: AuthInfo | null,
  lease: LeaseId,
  leaseKeys: LeaseKeys,
): AuthErrorName | null {
  if (lease === noLease) return null;
  for (const key of leaseKeys(lease)) {
    const error = auth.checkPut(info, key);
    if (error !== null) return error;
  }
  return null;
}

function checkLeaseReads(
  auth: AuthStore,
  info: AuthInfo | null,
  lease: LeaseId | null,
  leaseKeys: LeaseKeys,
): AuthErrorName | null {
  for (const key of leaseKeys(lease)) {
    const error = auth.checkRange(info, key);
    if (error !== null) return error;
  }
  return null;
}

/**
 * Replaces the password with its hash before the request is proposed. This keeps the password out of the log
 * and makes all members store the same hash. `passwordFor34` returns the plaintext to include for etcd 3.4
 * members, or the empty string to include none.
 */
export function withHashedPassword(
  auth: AuthStore,
  request: AuthRequest,
  passwordFor34: (password: ByteString) => ByteString,
): AuthRequest {
  const hashed = (given = emptyByteString): Pick<UserAddRequest, 'password' | 'hashedPassword'> => {
    const password = passwordFor34(given);
    const hashedPassword = encodeBase64(auth.hashPassword(given));
    return password === emptyByteString ? { hashedPassword } : { password, hashedPassword };
  };
  if (request.kind === 'user_add') {
    const { password, ...rest } = request.user_add;
    if (rest.options?.no_password === true) return { kind: 'user_add', user_add: rest };
    return { kind: 'user_add', user_add: { ...rest, ...hashed(password) } };
  }
  if (request.kind === 'user_change_password') {
    const { name, password = emptyByteString } = request.user_change_password;
    // As in etcd, an empty password is not hashed, so the user can no longer authenticate.
    const fields = password === emptyByteString ? {} : hashed(password);
    return { kind: 'user_change_password', user_change_password: { name, ...fields } };
  }
  return request;
}

/**
 * Executes an auth request that `checkAuth` allowed. `revision` is the MVCC revision for the header.
 */
export function applyAuthRequest(auth: AuthStore, request: AuthRequest, revision: number): ClientResponse {
  const header = revisionHeader(revision);
  switch (request.kind) {
    case 'auth_status':
      return { kind: 'auth_status', auth_status: { header, ...auth.status() } };
    case 'user_get':
      return toResponse(auth.userGet(request.user_get.name), (roles) => ({
        kind: 'user_get',
        user_get: { header, roles },
      }));
    case 'role_get':
      return toResponse(auth.roleGet(request.role_get.role), (perm) => ({
        kind: 'role_get',
        role_get: { header, perm },
      }));
    case 'user_list':
      return { kind: 'user_list', user_list: { header, users: auth.userList() } };
    case 'role_list':
      return { kind: 'role_list', role_list: { header, roles: auth.roleList() } };
    default: {
      const error = applyMutation(auth, request);
      if (error !== null) return errors[error];
      return { kind: request.kind, [request.kind]: { header } } as unknown as ClientResponse;
    }
  }
}

function toResponse<Value>(
  result: AuthResult<Value>,
  respond: (value: Value) => ClientResponse,
): ClientResponse {
  return result.kind === 'refused' ? errors[result.error] : respond(result.value);
}

type AuthMutation = Exclude<
  AuthRequest,
  { readonly kind: 'auth_status' | 'user_get' | 'user_list' | 'role_get' | 'role_list' }
>;

function applyMutation(auth: AuthStore, request: AuthMutation): AuthErrorName | null {
  switch (request.kind) {
    case 'auth_enable':
      return auth.enable();
    case 'auth_disable':
      return auth.disable();
    case 'user_add': {
      const { name, options } = request.user_add;
      const no_password = options?.no_password ?? false;
      const hashedPassword = no_password ? emptyByteString : passwordHash(auth, request.user_add);
      return auth.userAdd({ name, hashedPassword, no_password });
    }
    case 'user_delete':
      return auth.userDelete(request.user_delete.name);
    case 'user_change_password': {
      const hashedPassword = passwordHash(auth, request.user_change_password);
      return auth.userChangePassword(request.user_change_password.name, hashedPassword);
    }
    case 'user_grant_role':
      return auth.userGrantRole(request.user_grant_role.user, request.user_grant_role.role);
    case 'user_revoke_role':
      return auth.userRevokeRole(request.user_revoke_role.name, request.user_revoke_role.role);
    case 'role_add':
      return auth.roleAdd(request.role_add.name);
    case 'role_delete':
      return auth.roleDelete(request.role_delete.role);
    case 'role_grant_permission':
      return auth.roleGrantPermission(
        request.role_grant_permission.name,
        request.role_grant_permission.perm ?? null,
      );
    case 'role_revoke_permission': {
      const { role, key, range_end } = request.role_revoke_permission;
      return auth.roleRevokePermission(role, key, range_end ?? emptyByteString);
    }
  }
}

/**
 * Returns the password hash to store, or null if its base64 is invalid. An entry proposed by etcd 3.4 holds
 * the plaintext password instead of a hash, so each member hashes it with its own salt. An entry with neither
 * yields an empty hash, which matches no password.
 */
function passwordHash(
  auth: AuthStore,
  {
    password = emptyByteString,
    hashedPassword = emptyByteString,
  }: UserAddRequest | UserChangePasswordRequest,
): ByteString | null {
  if (hashedPassword === emptyByteString && password !== emptyByteString) return auth.hashPassword(password);
  return decodeBase64(hashedPassword);
}
