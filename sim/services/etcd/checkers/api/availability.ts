/**
 * The model of availability. A calm member (cluster/calm.ts) responds to every request, and refuses one only
 * for a cause that the simulator saw.
 */
import { type ErrorResponse, grpcCodes } from '../../../../../core/api/errors.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import type { Exchange } from './exchanges.ts';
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

/**
 * Whether Raft may drop a request although the members are calm. Until a member has applied a membership
 * change, it neither accepts another one nor starts an election.
 */
export function mayBeDropped(at: Exchange, all: readonly Exchange[], settings: ApiSettings): boolean {
  const marginNs = settings.electionMs * nsPerMs;
  const isNear = (other: Exchange): boolean => other !== at && Math.abs(other.callNs - at.callNs) < marginNs;
  return (
    (changesMembers(at) || at.request.kind === 'move_leader') &&
    all.some((other) => changesMembers(other) && isNear(other))
  );
}

/** Whether a timeout or a cancellation can have ended a request. `Exchange.overdue` covers a late one. */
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
    // Raft abandons a transfer after an election timeout.
    timeoutLeaderTransfer: (at) =>
      allowedIf(
        at.request.kind === 'move_leader' &&
          mayHaveTimedOut(at, { ...settings, requestTimeoutMs: settings.electionMs }),
      ),
    watchCanceled: ({ request, isCalm }) => allowedIf(request.kind === 'watch' && !isCalm),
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
