/** Applies a request of upstream's log with detcd's state machine, and says whether upstream must agree. */
import { type TxnRequest, txnsIn } from '../../../../core/api/kv.ts';
import type { InternalRaftRequest, RaftRequest } from '../../../../core/api/raft_request.ts';
import {
  type ClientRequest,
  isAuthRequest,
  isRequestOp,
  validateRequest,
} from '../../../../core/api/rpcs.ts';
import { applyV3, checkPermission, growthBytes } from '../../../../core/server/apply.ts';
import type { MemberState } from '../../../../core/server/state.ts';
import { isEmptyInterval, requestedInterval } from '../../../../core/store/auth/permissions.ts';

/**
 * How an entry's effect upstream relates to its effect in detcd's state machine:
 *
 * - `same`: every release has this effect.
 * - `optional`: a member has this effect, or rejects the entry and changes nothing.
 * - `unknown`: a known issue may give it another effect. The request is then not applied.
 */
export type EntryEffect = 'same' | 'optional' | 'unknown';

/** Applies a request as the most permissive release does. */
export function applyRequest(
  state: MemberState,
  { header, request }: InternalRaftRequest,
  index: number,
): EntryEffect {
  if (mayTriggerKnownIssue(state, request)) return 'unknown';
  const { auth } = state;
  const { username, auth_revision: revision = 0 } = header;
  const user = username === undefined ? null : { username, revision };
  const isAdmin = auth.checkAdmin(user) === null;
  const asSent = request as ClientRequest;
  const isRevocation = request.kind === 'lease_revoke';
  const mayBeRejected =
    // Only newer releases count the puts of nested txns when they enforce this alarm.
    (state.alarms.has('NOSPACE') && growthBytes(request) > 0) ||
    // `applyV3` checks the permissions that all releases check, and `checkPermission` those that any does.
    ((isRequestOp(request) || isAuthRequest(asSent) || isRevocation) &&
      checkPermission(state, user, asSent) !== null) ||
    (!isAdmin && request.kind === 'txn' && hasEmptyRange(request.txn));
  // Newer releases let root revoke a lease although users or roles have changed since the proposal.
  const applied = isRevocation && isAdmin ? { ...header, auth_revision: auth.revision } : header;
  const response = applyV3(state, applied, request, { index, nowNs: 0, isAwaited: false });
  return mayBeRejected && response.kind !== 'error' ? 'optional' : 'same';
}

/** Whether upstream permits an empty range depends on the shape of its interval tree of permissions. */
function hasEmptyRange(txn: TxnRequest): boolean {
  return txnsIn(txn)
    .flatMap(({ compare, success, failure }) => [
      ...compare,
      ...[...success, ...failure].flatMap((op) =>
        op.kind === 'range' ? op.range : op.kind === 'delete_range' ? op.delete_range : [],
      ),
    ])
    .some(({ key, range_end: end }) => isEmptyInterval(requestedInterval(key, end)));
}

function mayTriggerKnownIssue({ auth }: MemberState, request: RaftRequest): boolean {
  // etcd-16380: upstream executes some invalid requests, and rejects others only when it applies them.
  // detcd's state machine relies on a validation before the proposal.
  if (validateRequest(request as ClientRequest, Infinity) !== null) return true;
  if (request.kind !== 'role_grant_permission') return false;
  // etcd-repeated-grant: upstream neither orders nor finds permissions that have the same key.
  const { name, perm } = request.role_grant_permission;
  const granted = auth.records.roles.get(name)?.keyPermission ?? [];
  const others = granted.filter(({ key, range_end: end }) => key !== perm?.key || end !== perm.range_end);
  return new Set([perm?.key, ...others.map(({ key }) => key)]).size <= others.length;
}
