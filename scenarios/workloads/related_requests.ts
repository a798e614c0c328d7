/** Derives requests from other requests. Independent random draws would hardly ever produce these. */
import type { RequestOp } from '../../core/api/kv.ts';
import {
  type ClientRequest,
  isRequestOp,
  type RequestKind,
  type SuccessResponse,
} from '../../core/api/rpcs.ts';
import { bytes, endOfKeys } from '../../core/client/keys.ts';
import type { LeaseId } from '../../core/store/mvcc/revision.ts';
import { operationsOf } from '../../sim/services/etcd/checkers/api/exchanges.ts';
import type { AnyRequestOptions } from '../../sim/services/etcd/workload/any_request.ts';
import type { RandomStream } from '../../sim/world/random.ts';

/** Fails in every store, because no key has a negative version. */
const falsehood = { key: bytes('a'), result: 'LESS', target: 'VERSION', version: 0 } as const;

/**
 * Puts a third of the plain reads and writes alone into a txn: into either branch, or into a nested txn. A
 * txn has its own code for permissions and quotas, but a random one mostly fails for another reason.
 */
export function sometimesInTxn(random: RandomStream, request: ClientRequest): ClientRequest {
  if (!isRequestOp(request) || request.kind === 'txn' || random.chance(2, 3)) return request;
  const wrap = (op: RequestOp): RequestOp =>
    random.chance(3, 4)
      ? { kind: 'txn', txn: { compare: [], success: [op], failure: [] } }
      : { kind: 'txn', txn: { compare: [falsehood], success: [], failure: [op] } };
  return random.chance(3, 4) ? wrap(request) : wrap(wrap(request));
}

/** By request: the natural next ones, which show its effect, build on it or undo it. */
export const nextKinds: Partial<Record<RequestKind, readonly RequestKind[]>> = {
  put: ['range', 'range', 'put', 'delete_range', 'lease_time_to_live'],
  delete_range: ['range', 'range', 'put', 'defragment', 'compact'],
  compact: ['range', 'hash_kv', 'hash_kv', 'compact', 'defragment'],
  lease_grant: ['put', 'put', 'lease_keep_alive', 'lease_time_to_live'],
  lease_keep_alive: ['lease_time_to_live', 'lease_revoke'],
  lease_revoke: ['range', 'lease_leases', 'lease_keep_alive', 'lease_time_to_live', 'put'],
  user_add: ['authenticate', 'user_get', 'user_change_password'],
  user_delete: ['authenticate', 'user_add'],
  user_change_password: ['authenticate'],
  user_revoke_role: ['user_get'],
  role_grant_permission: ['role_get'],
  role_revoke_permission: ['role_get'],
  role_delete: ['user_get', 'role_add'],
  auth_enable: ['authenticate', 'auth_status'],
  member_add: ['member_promote', 'member_promote', 'member_update', 'member_list'],
  member_update: ['member_list', 'member_promote'],
  member_remove: ['member_list', 'member_promote', 'member_add'],
  alarm: ['put', 'txn', 'lease_grant', 'lease_revoke', 'compact', 'status'],
  hash_kv: ['hash_kv', 'compact'],
  defragment: ['range', 'hash_kv', 'put', 'delete_range'],
  move_leader: ['lease_keep_alive', 'lease_time_to_live', 'range'],
};

/** Returns the options with which the next request names the same key, lease, member, user or revision. */
export function focusOf(request: ClientRequest, response: SuccessResponse): AnyRequestOptions {
  if (response.kind === 'lease_grant')
    return { leases: [response.lease_grant.ID], commonFields: ['lease', 'keys'] };
  if (response.kind === 'member_add') return { members: [response.member_add.member.ID] };
  switch (request.kind) {
    case 'lease_keep_alive':
      return { leases: [request.lease_keep_alive.ID] };
    case 'lease_revoke':
      return { leases: [request.lease_revoke.ID] };
    case 'member_update':
      return { members: [request.member_update.ID] };
    case 'member_remove':
      return { members: [request.member_remove.ID] };
    case 'user_add':
      return { users: [request.user_add.name] };
    case 'user_delete':
      return { users: [request.user_delete.name] };
    case 'user_change_password':
      return { users: [request.user_change_password.name] };
    case 'compact':
      return { exactRevision: request.compact.revision };
    case 'hash_kv':
      return response.kind === 'hash_kv' ? { exactRevision: response.hash_kv.header.revision } : {};
    default: {
      const [op] = operationsOf(request);
      if (op?.kind === 'delete_range') return { keys: [op.delete_range.key] };
      if (op?.kind !== 'put') return {};
      return { keys: [op.put.key], ...(op.put.lease ? { leases: [op.put.lease] } : {}) };
    }
  }
}

const all = { key: endOfKeys, range_end: endOfKeys };

/** Reads all keys in a txn, without a quorum. */
export const localReadTxn: ClientRequest = {
  kind: 'txn',
  txn: { compare: [], success: [{ kind: 'range', range: { ...all, serializable: true } }], failure: [] },
};

/**
 * Returns the requests that read all of a member's state. The first one goes through the log, so that the
 * others find the member up to date.
 */
export function surveyRequests(compacted: number, leases: readonly LeaseId[]): ClientRequest[] {
  return [
    { kind: 'alarm', alarm: { action: 'GET' } },
    { kind: 'member_list', member_list: {} },
    { kind: 'lease_leases', lease_leases: {} },
    ...leases.map((ID) => ({ kind: 'lease_time_to_live', lease_time_to_live: { ID, keys: true } }) as const),
    ...[0, compacted, compacted - 1].flatMap((revision, at) =>
      at === 0 || revision > 0 ? ({ kind: 'range', range: { ...all, revision } } as const) : [],
    ),
    { kind: 'hash_kv', hash_kv: { revision: compacted } },
    { kind: 'auth_status', auth_status: {} },
    ...['1', '2'].flatMap((each): ClientRequest[] => [
      { kind: 'user_get', user_get: { name: bytes(`u${each}`) } },
      { kind: 'role_get', role_get: { role: bytes(`r${each}`) } },
    ]),
  ];
}
