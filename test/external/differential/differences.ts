/**
 * Intentional differences from etcd 3.4. Most follow a fix in a later etcd. detcd also survives the invalid
 * requests that crash 3.4, treats an empty `range_end` as absent, and rejects an unknown sort order and a
 * password of more than 72 bytes.
 */
import { errors, grpcCodes } from '../../../core/api/errors.ts';
import type { RequestOp } from '../../../core/api/kv.ts';
import { type ClientRequest, type ClientResponse, isRequestOp } from '../../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../../core/api/watch.ts';
import { isReadOnly } from '../../../core/server/apply.ts';
import type { Names } from './names.ts';

export interface Exchange {
  readonly request: ClientRequest;
  readonly ours: ClientResponse;
}

export interface Difference {
  readonly name: string;
  /** Returns true for watch requests that must be sent to neither detcd nor etcd. */
  readonly skipsWatch?: (request: WatchRequest, names: Names, received: readonly WatchResponse[]) => boolean;
  /** Returns detcd's response as etcd 3.4 would send it, or null if this difference does not change it. */
  readonly as34?: (ours: ClientResponse) => ClientResponse | null;
  /**
   * Returns true for requests that must be sent to neither detcd nor etcd. `names` holds the state learned
   * from detcd's earlier responses.
   */
  readonly skipsBoth?: (request: ClientRequest, names: Names) => boolean;
  /**
   * Given detcd's response, returns true if the request must not be sent to etcd, because the two states
   * would then diverge.
   */
  readonly skipsEtcd?: (exchange: Exchange) => boolean;
  /**
   * Returns true if this difference explains why the two responses differ. Both servers must still be in the
   * same state afterwards.
   */
  readonly explains?: (exchange: Exchange, theirs: ClientResponse) => boolean;
}

const isError = (response: ClientResponse, error: ClientResponse): boolean =>
  response.kind === 'error' && error.kind === 'error' && response.message === error.message;

function operations(request: ClientRequest): readonly RequestOp[] {
  return request.kind === 'txn' ? [...request.txn.success, ...request.txn.failure] : [];
}

const nestedTxn = (op: RequestOp): boolean => op.kind === 'txn';
const isCheckedByUsOnly = (op: RequestOp): boolean =>
  op.kind === 'txn' || (op.kind === 'put' && (op.put.prev_kv === true || (op.put.lease ?? 0n) !== 0n));
const openEndedDelete = (op: RequestOp): boolean =>
  op.kind === 'delete_range'
    ? op.delete_range.range_end === '\0'
    : op.kind === 'txn' && operations(op).some(openEndedDelete);

// detcd ignores the stale token.
export const signingInWithAToken: Difference = { name: 'authenticating with an invalid token' };

const authRefusals: readonly string[] = [
  errors.invalidAuthToken,
  errors.permissionDenied,
  errors.userEmpty,
].map(({ message }) => message);

function isRefusedByAuth(response: ClientResponse): boolean {
  return response.kind === 'error' && authRefusals.includes(response.message);
}

/** Requests that etcd 3.4 allows without a token, or for any authenticated user. */
const freeIn34: ReadonlySet<string> = new Set<ClientRequest['kind']>([
  ...(['compact', 'lease_grant', 'lease_revoke', 'lease_keep_alive', 'lease_time_to_live'] as const),
  ...(['lease_leases', 'member_list', 'alarm', 'status', 'move_leader'] as const),
]);

function isActivation(request: ClientRequest): request is Extract<ClientRequest, { readonly kind: 'alarm' }> {
  return request.kind === 'alarm' && request.alarm.action === 'ACTIVATE';
}

/** Whether the value contains, at any depth, a range whose end is not after its start. */
function hasEmptyRange(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { key, range_end } = value as { readonly key?: unknown; readonly range_end?: unknown };
  const isRange = typeof key === 'string' && typeof range_end === 'string';
  if (isRange && range_end !== '' && range_end !== '\0' && range_end <= key) return true;
  return Object.values(value).some(hasEmptyRange);
}

/** Whether a stream with these responses has no watcher, or a compacted one that the client has not canceled. */
function ignoresProgress(received: readonly WatchResponse[]): boolean {
  const isCompacted = new Map<number, boolean>();
  for (const { watch_id, created, canceled, compact_revision } of received) {
    if (canceled && compact_revision === 0) isCompacted.delete(watch_id);
    else if (created || canceled) isCompacted.set(watch_id, canceled);
  }
  return isCompacted.size === 0 || [...isCompacted.values()].includes(true);
}

/**
 * While auth is disabled, etcd rejects a request that carries a token, and detcd does not. The comparison
 * avoids that by sending the request to etcd without its token.
 */
export const tokensWhileAuthIsOff: Difference = { name: 'tokens while auth is disabled' };

export const differences: readonly Difference[] = [
  {
    // detcd rejects a txn that also puts a key in that range.
    name: 'duplicate keys with an open-ended delete',
    skipsEtcd: ({ request, ours }) =>
      isError(ours, errors.duplicateKey) && operations(request).some(openEndedDelete),
  },
  {
    // detcd's result does not depend on their position.
    name: 'duplicate keys in nested transactions',
    skipsEtcd: ({ request, ours }) =>
      isError(ours, errors.duplicateKey) && operations(request).some(nestedTxn),
  },
  {
    // detcd refuses to grant a range that ends before it starts.
    name: 'permissions on empty ranges',
    skipsEtcd: ({ request, ours }) =>
      request.kind === 'role_grant_permission' && isError(ours, errors.invalidAuthManagement),
  },
  {
    // detcd rejects the watch as compacted.
    name: 'watching from a negative revision',
    skipsWatch: (request) => request.kind === 'create' && (request.create.start_revision ?? 0) < 0,
  },
  {
    // A watch from that revision receives it.
    name: 'a delete at the compact revision',
    skipsWatch: (request, names) =>
      request.kind === 'create' && names.mayBeCompactedDelete(request.create.start_revision ?? 0),
  },
  {
    // detcd sends no progress notification on that stream.
    name: 'progress with a future watcher',
    skipsWatch: (request, names) => request.kind === 'progress' && names.watchesFuture,
  },
  {
    // detcd ignores a progress request if the stream has no watcher, or a compacted one that the client has
    // not canceled.
    name: 'progress without a live watcher',
    skipsWatch: (request, _names, received) => request.kind === 'progress' && ignoresProgress(received),
  },
  {
    // Status, HashKV and Snapshot have them, and the response to Alarm has a header.
    name: 'fields of etcd 3.6',
    as34(ours) {
      if (ours.kind === 'alarm') return { kind: 'alarm', alarm: { alarms: ours.alarm.alarms } };
      return ours.kind === 'hash_kv'
        ? { kind: 'hash_kv', hash_kv: { ...ours.hash_kv, hash_revision: 0 } }
        : null;
    },
  },
  {
    // detcd always returns "Peer URLs already exists".
    name: 'a member added twice',
    explains: ({ request, ours }, theirs) =>
      request.kind === 'member_add' &&
      isError(ours, errors.peerUrlExists) &&
      isError(theirs, errors.memberExists),
  },
  {
    // detcd returns the hash instead of an error.
    name: 'HashKV at the compact revision',
    explains: ({ request, ours }, theirs) =>
      request.kind === 'hash_kv' &&
      ours.kind === 'hash_kv' &&
      ours.hash_kv.compact_revision === request.hash_kv.revision &&
      isError(theirs, errors.compacted),
  },
  {
    // detcd rejects them during a CORRUPT alarm.
    name: 'reads of a corrupt cluster',
    explains: ({ request, ours }) =>
      isError(ours, errors.corrupt) && isRequestOp(request) && isReadOnly(request),
  },
  {
    // They have the same message and code as for other requests.
    name: 'auth errors of maintenance requests',
    explains: ({ request, ours }, theirs) =>
      ['alarm', 'defragment', 'hash_kv'].includes(request.kind) &&
      ours.kind === 'error' &&
      theirs.kind === 'error' &&
      theirs.code === grpcCodes.UNKNOWN &&
      theirs.message.replace('auth: ', 'etcdserver: ') === ours.message,
  },
  {
    // CORRUPT takes precedence, and NOSPACE stays until it is disarmed.
    name: 'both alarm types at once',
    skipsBoth: (request, names) =>
      isActivation(request) &&
      ((request.alarm.alarm === 'CORRUPT' && names.hasAlarm('NOSPACE')) ||
        (request.alarm.alarm === 'NOSPACE' && names.hasAlarm('CORRUPT'))),
  },
  {
    // detcd still lists it as a learner.
    name: 'updating the peer URLs of a learner',
    skipsBoth: (request, names) =>
      request.kind === 'member_update' && names.isLearner(request.member_update.ID),
  },
  {
    // detcd does not raise them.
    name: 'alarms of type NONE',
    skipsBoth: (request) => isActivation(request) && request.alarm.alarm === 'NONE',
  },
  {
    // The user can no longer authenticate.
    name: 'changing to an empty password',
    skipsBoth: (request) =>
      request.kind === 'user_change_password' && request.user_change_password.password === '',
  },
  {
    // detcd still checks permissions.
    name: 'auth during an alarm',
    skipsBoth: (request, names) =>
      (names.authIsOn && isActivation(request)) ||
      (request.kind === 'auth_enable' && (names.hasAlarm('NOSPACE') || names.hasAlarm('CORRUPT'))),
  },
  {
    // detcd rejects nested puts too.
    name: 'NOSPACE in nested transactions',
    skipsEtcd: ({ request, ours }) => isError(ours, errors.noSpace) && operations(request).some(nestedTxn),
  },
  {
    // detcd also checks nested txns, and the `prev_kv` and lease of puts, unless a 3.4 member proposed them.
    name: 'permission checks in transactions',
    skipsEtcd: ({ request, ours }) =>
      isError(ours, errors.permissionDenied) && operations(request).some(isCheckedByUsOnly),
  },
  {
    // detcd checks the start key.
    name: 'permission checks on empty ranges',
    skipsBoth: (request, names) => names.authIsOn && isRequestOp(request) && hasEmptyRange(request),
    skipsWatch: (request, names) => names.authIsOn && hasEmptyRange(request),
  },
  {
    // detcd checks the whole range, not only the first key.
    name: 'permission checks on open-ended watches',
    skipsWatch: (request, names) =>
      names.authIsOn && request.kind === 'create' && request.create.range_end === '\0',
  },
  {
    // Compaction, changing alarms and leadership transfer need root. Leases, the member list and status need
    // a token. A lease also needs permission on its keys.
    name: 'permissions that 3.4 does not require',
    skipsEtcd: ({ request, ours }) => isRefusedByAuth(ours) && freeIn34.has(request.kind),
  },
  tokensWhileAuthIsOff,
  signingInWithAToken,
];

/** Counts how often each difference was matched. */
export class DifferenceCounts {
  private readonly used = new Map<string, number>(differences.map(({ name }) => [name, 0]));

  count(difference: Difference): void {
    this.used.set(difference.name, (this.used.get(difference.name) ?? 0) + 1);
  }

  get lines(): readonly string[] {
    return [...this.used].map(([name, count]) => `${String(count).padStart(7)}  ${name}`);
  }

  get unused(): readonly string[] {
    return [...this.used].filter(([, count]) => count === 0).map(([name]) => name);
  }
}
