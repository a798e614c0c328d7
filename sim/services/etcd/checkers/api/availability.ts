/**
 * The model of availability. A calm member (cluster/calm.ts) responds to every request, and refuses one only
 * for a cause that the simulator saw.
 */
import { type ErrorResponse, grpcCodes } from '../../../../../core/api/errors.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import { type Exchange, mayTakeEffect } from './exchanges.ts';
import { allowedIf, type ApiModel, type ApiSettings, type Condition } from './model.ts';

const quorumOf = (voters: number): number => (voters >> 1) + 1;

/** Whether the connected voters may be no quorum after a membership change (etcd: strict reconfiguration). */
function mayCostQuorum({ request: { kind }, isCalm, connectivity }: Exchange): boolean {
  if (kind !== 'member_add' && kind !== 'member_remove' && kind !== 'member_promote') return false;
  if (!isCalm || connectivity === undefined) return true;
  const { voters, connected } = connectivity;
  if (kind === 'member_remove') return connected - 1 < quorumOf(voters - 1);
  return kind === 'member_add'
    ? voters > 1 && connected < quorumOf(voters + 1)
    : connected + 1 < quorumOf(voters + 1);
}

/** Whether the request adds, removes, updates or promotes a member. */
export const changesMembers = ({ request: { kind } }: Exchange): boolean =>
  kind.startsWith('member_') && kind !== 'member_list';

/** A compaction pauses after each batch of 1,000 revisions. Ten pauses fit into the time for a response. */
const promptOpsMax = 10_000;

const countOps = (all: readonly Exchange[]): number =>
  all.reduce(
    (sum, { request }) => sum + (request.kind === 'txn' ? (request.txn.success?.length ?? 0) : 1),
    0,
  );

/** Whether a request may wait for other work, or be dropped, although the member is calm. */
export function mayWait(at: Exchange, all: readonly Exchange[], settings: ApiSettings): boolean {
  if (at.request.kind === 'compact')
    return at.request.compact.physical === true && (settings.compactsSlowly || countOps(all) > promptOpsMax);
  // The renewal of an expired lease waits for its revocation, which a CORRUPT alarm rejects.
  if (at.request.kind === 'lease_keep_alive')
    return all.some(
      (each) =>
        each.start < at.end &&
        mayTakeEffect(each) &&
        each.request.kind === 'alarm' &&
        each.request.alarm.action === 'ACTIVATE' &&
        each.request.alarm.alarm === 'CORRUPT',
    );
  // The leader drops a membership change until it has applied the one before.
  const marginNs = settings.electionMs * nsPerMs;
  const isNear = (other: Exchange): boolean => other !== at && Math.abs(other.callNs - at.callNs) < marginNs;
  return changesMembers(at) && all.some((other) => changesMembers(other) && isNear(other));
}

/** Whether a timeout or a cancellation can have ended a request. `Exchange.overdueNs` covers a late one. */
function mayHaveTimedOut({ isCalm, route, callNs, returnNs }: Exchange, settings: ApiSettings): boolean {
  const dueNs = Math.min(route.deadlineNs ?? Infinity, callNs + settings.requestTimeoutMs * nsPerMs);
  // A member counts in ticks.
  return !isCalm || returnNs + settings.heartbeatMs * nsPerMs >= dueNs;
}

/** Returns the conditions of the errors with which a member refuses a valid request. It never has to. */
export function refusals(settings: ApiSettings) {
  const disturbed: Condition = ({ isCalm }) => allowedIf(!isCalm);
  const timedOut: Condition = (at) => allowedIf(mayHaveTimedOut(at, settings));
  return {
    memberNotEnoughStarted: (at) => allowedIf(mayCostQuorum(at)),
    unhealthy: (at) => allowedIf(at.request.kind !== 'member_promote' && mayCostQuorum(at)),
    notLeader: ({ request: { kind }, isCalm, connectivity }) =>
      allowedIf(
        kind === 'move_leader'
          ? !isCalm || connectivity?.isLeader !== true
          : kind === 'member_promote' && !isCalm,
      ),
    noLeader: disturbed,
    proposalDropped: disturbed,
    leaderChanged: disturbed,
    stopped: disturbed,
    // A member knows its cluster's version only from the log.
    notCapable: ({ isCalm, fresh }) => allowedIf(!isCalm || fresh === 0),
    tooManyRequests: ({ isCalm }) => allowedIf(!isCalm || settings.rejectsLoad),
    timeout: timedOut,
    timeoutLeaderFailure: timedOut,
    timeoutConnectionLost: timedOut,
    timeoutWaitAppliedIndex: disturbed,
    timeoutLeaderTransfer: ({ request }) => allowedIf(request.kind === 'move_leader'),
  } satisfies ApiModel['conditions'];
}

/** The errors with which etcd passes on the end of the caller's context. */
const contextErrors: ReadonlySet<string> = new Set([
  'context deadline exceeded',
  'context canceled',
  'etcdserver: request cancelled',
]);

/** Whether a disturbance or a deadline explains an error that etcd's API does not define. */
export function isInterrupted(
  at: Exchange,
  { code, message }: ErrorResponse,
  settings: ApiSettings,
): boolean {
  if (contextErrors.has(message) || code === grpcCodes.CANCELLED || code === grpcCodes.DEADLINE_EXCEEDED)
    return mayHaveTimedOut(at, settings);
  // A client learns only at its next request that a fault has broken an idle connection.
  return !at.isCalm || (code === grpcCodes.UNAVAILABLE && settings.hasHadFault);
}
