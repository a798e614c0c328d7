/**
 * Membership change requests. Each is validated against the membership that this member has applied, then
 * proposed as a Raft conf change.
 */
import type { ClusterMember as ApiMember } from '../api/cluster.ts';
import { type ErrorResponse, errors } from '../api/errors.ts';
import { type ClientResponse, revisionHeader, validPeerUrls } from '../api/rpcs.ts';
import { type ByteString, compareStrings, fromText, toText } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import { healthIntervalMs, learnerReadyPercent, learnersMax, nsPerMs } from '../limits.ts';
import { type ConfChange, ConfChangeType, makeConfChange } from '../raft/membership.ts';
import { quorumOf } from '../raft/quorum.ts';
import { type Invocation, isLeader, otherPrograms, type RequestContext, timeoutErrorOf } from './pending.ts';
import type { PeerResponse } from './ports.ts';
import { type ClusterMember, confChangeContext, type MembershipError } from './state.ts';

const memberErrors: Readonly<Record<MembershipError, ErrorResponse>> = {
  idRemoved: errors.memberNotFound,
  idExists: errors.memberExists,
  idNotFound: errors.memberNotFound,
  peerUrlExists: errors.peerUrlExists,
  memberNotLearner: errors.memberNotLearner,
  tooManyLearners: errors.tooManyLearners,
  lastVoter: errors.memberNotEnoughStarted,
};

export function membershipErrorResponse(error: MembershipError): ErrorResponse {
  return memberErrors[error];
}

const toStrings = (list: readonly ByteString[]): string[] => list.map(toText);

function apiMember(member: ClusterMember, id: bigint): ApiMember {
  return {
    ID: id,
    name: fromText(member.name),
    peerURLs: member.peerUrls.map(fromText),
    clientURLs: member.clientUrls.map(fromText),
    isLearner: member.isLearner,
  };
}

/**
 * Returns the members in API form, sorted by 64-bit id as in etcd. The local node ids may sort differently.
 */
function memberList({ state }: RequestContext): ApiMember[] {
  return state.membership
    .list()
    .map((member) => apiMember(member, state.ids.foreign(member.id)))
    .sort((a, b) => (a.ID < b.ID ? -1 : a.ID > b.ID ? 1 : 0));
}

/**
 * Handles member_add, member_remove, member_update and member_promote. A follower forwards promotions to the
 * leader. The caller has checked permissions.
 */
export function changeMembers(context: RequestContext, invocation: Invocation): void {
  const change = changeOf(context, invocation);
  if (change === 'forward') forwardPromotion(context, invocation);
  else if ('kind' in change) context.respond(invocation, change);
  else
    context.proposer.proposeConfChange(change, { kind: 'client', invocation }, context.ports.clock.nowNs());
}

function changeOf(context: RequestContext, { request }: Invocation): ConfChange | ErrorResponse | 'forward' {
  const { ids } = context.state;
  switch (request.kind) {
    case 'member_add': {
      const { peerURLs, isLearner = false } = request.member_add;
      const refused = checkAddition(context, isLearner);
      if (refused !== null) return refused;
      // Trimmed and sorted, as etcd stores them.
      const peerUrls = toStrings(peerURLs)
        .map((url) => url.trim())
        .toSorted(compareStrings);
      const foreign = context.config.newMemberId(peerUrls, context.ports.clock.wallNs());
      const id = ids.local(foreign);
      const member = { id, name: '', peerUrls, clientUrls: [], isLearner };
      const type = isLearner ? ConfChangeType.addLearnerNode : ConfChangeType.addNode;
      // An etcd 3.4 member would apply the change with its fixed limit.
      const limit = otherPrograms(context).includes('etcd') ? learnersMax : context.config.learnersMax;
      return makeConfChange(type, id, confChangeContext(member, false, ids, limit));
    }
    case 'member_remove': {
      const id = ids.find(request.member_remove.ID);
      if (id === null) return errors.memberNotFound;
      return checkRemoval(context, id) ?? makeConfChange(ConfChangeType.removeNode, id);
    }
    case 'member_update': {
      const id = ids.find(request.member_update.ID);
      if (id === null) return errors.memberNotFound;
      const isKnown = context.state.membership.get(id) !== undefined;
      // etcd does not validate these URLs, and its other members crash when they apply invalid ones.
      if (isKnown && !validPeerUrls(request.member_update.peerURLs)) return errors.memberBadUrls;
      const peerUrls = toStrings(request.member_update.peerURLs);
      const member = { id, name: '', peerUrls, clientUrls: [], isLearner: false };
      return makeConfChange(ConfChangeType.updateNode, id, confChangeContext(member, false, ids));
    }
    case 'member_promote': {
      const id = ids.find(request.member_promote.ID);
      if (id === null) return errors.memberNotFound;
      return isLeader(context) ? promotion(context, id) : 'forward';
    }
    default:
      return errors.notCapable;
  }
}

/**
 * Returns the conf change that promotes a learner, or an error. The learner must have almost all of the
 * leader's log (etcd: isLearnerReady).
 */
export function promotion(context: RequestContext, id: NodeId): ConfChange | ErrorResponse {
  const { node, state, config } = context;
  const known = state.membership.get(id);
  if (known === undefined) return errors.memberNotFound;
  const { progress } = node.raft;
  const leaderMatch = progress.get(config.id)?.match ?? 0;
  const match = progress.get(id)?.match ?? 0;
  if (match * 100 < leaderMatch * learnerReadyPercent) return errors.learnerNotReady;
  if (!known.isLearner) return errors.memberNotLearner;
  const strict = config.strictReconfiguration;
  const refused = strict && !hasQuorumAfterPromote(context) ? errors.memberNotEnoughStarted : null;
  return refused ?? makeConfChange(ConfChangeType.addNode, id, confChangeContext(known, true, state.ids));
}

function forwardPromotion(context: RequestContext, invocation: Invocation): void {
  const { node, peers } = context;
  if (invocation.request.kind !== 'member_promote') return;
  if (node.leader === noNode) {
    context.respond(invocation, errors.noLeader);
    return;
  }
  const { ID } = invocation.request.member_promote;
  peers.call(node.leader, { kind: 'member_promote', ID }, { kind: 'invocation', invocation });
}

export function onPromotionResponse(
  context: RequestContext,
  invocation: Invocation,
  response: PeerResponse | null,
): void {
  if (response?.kind !== 'member_promote') {
    context.respond(invocation, timeoutErrorOf(context, invocation));
    return;
  }
  const { result } = response;
  if ('kind' in result) context.respond(invocation, result);
  else context.respond(invocation, { kind: 'member_promote', member_promote: result });
}

// --- strict reconfiguration: reject changes that risk quorum loss (etcd --strict-reconfig-check)

function checkAddition(context: RequestContext, isLearner: boolean): ErrorResponse | null {
  if (!context.config.strictReconfiguration) return null;
  if (!isLearner && !hasQuorumAfterAdd(context)) return errors.memberNotEnoughStarted;
  const voters = votersOf(context);
  // The connected voters must be a quorum even if the new member, learner or not, counts as a voter that is
  // down. A single member could never grow by that rule.
  const isSafe = voters.length === 1 || countConnected(context, voters) >= quorumOf(voters.length + 1);
  return isSafe ? null : errors.unhealthy;
}

function votersOf({ state }: RequestContext): ClusterMember[] {
  return state.membership.list().filter(({ isLearner }) => !isLearner);
}

/** Counts the members that have started. A member publishes its name when it starts. */
function countStarted(members: readonly ClusterMember[]): number {
  return members.filter(({ name }) => name !== '').length;
}

/** Whether the started voters would still form a quorum after adding a voter that has not started. */
function hasQuorumAfterAdd(context: RequestContext): boolean {
  const voters = votersOf(context);
  const started = countStarted(voters);
  // Allow growing a single-member cluster: the second member cannot start before it is added.
  if (started === 1 && voters.length === 1) return true;
  return started >= quorumOf(voters.length + 1);
}

/** Whether the started voters would form a quorum after promoting a running learner. */
function hasQuorumAfterPromote(context: RequestContext): boolean {
  const voters = votersOf(context);
  return countStarted(voters) + 1 >= quorumOf(voters.length + 1);
}

/** Counts the members that have been connected for the whole health interval, including this one. */
function countConnected({ config, links, ports }: RequestContext, members: readonly ClusterMember[]): number {
  const nowNs = ports.clock.nowNs();
  const sinceNs = nowNs - healthIntervalMs * nsPerMs;
  return members.filter(({ id }) => id === config.id || links.connectedSince(id, sinceNs, nowNs)).length;
}

function checkRemoval(context: RequestContext, id: NodeId): ErrorResponse | null {
  const { config, state, links, ports } = context;
  const member = state.membership.get(id);
  if (!config.strictReconfiguration || member === undefined || member.isLearner) return null;
  const voters = votersOf(context);
  const left = voters.filter((voter) => voter.id !== id);
  if (left.length === 0 || countStarted(left) < quorumOf(left.length)) return errors.memberNotEnoughStarted;
  // Removing a member that is down is safe. Removing one that is up must leave a quorum of active members.
  if (id !== config.id && !links.isActive(id, ports.clock.nowNs())) return null;
  return countConnected(context, voters) - 1 < quorumOf(left.length) ? errors.unhealthy : null;
}

// --- Responses to membership requests

/**
 * Builds the client's response after its membership change was applied. As in etcd, the header has no
 * revision.
 */
export function membersChanged(
  context: RequestContext,
  { request }: Invocation,
  change: ConfChange,
): ClientResponse {
  const members = memberList(context);
  const header = revisionHeader(0);
  if (request.kind === 'member_add') {
    const id = context.state.ids.foreign(change.nodeId);
    const member = members.find(({ ID }) => ID === id) as ApiMember;
    return { kind: 'member_add', member_add: { header, member, members } };
  }
  if (request.kind === 'member_update') return { kind: 'member_update', member_update: { header, members } };
  if (request.kind === 'member_promote')
    return { kind: 'member_promote', member_promote: { header, members } };
  return { kind: 'member_remove', member_remove: { header, members } };
}

export function listMembers(context: RequestContext): ClientResponse {
  return { kind: 'member_list', member_list: { header: revisionHeader(0), members: memberList(context) } };
}
