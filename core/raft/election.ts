/**
 * Leader election: campaigns, votes, check-quorum and leadership transfer.
 *
 * A node that has no leader contact for an election timeout requests votes, and becomes leader with a
 * majority. Two rules protect committed entries (Raft paper, 5.4.1). A voter persists its vote before it
 * responds. A voter rejects a candidate whose log is less up to date than its own, comparing the last term
 * first and then the length:
 *
 *     index   1  2  3  4  5
 *     n1      1  1  2  2        <- term of each entry. n2 and n3 would vote for n1
 *     n2      1  1  1  1  1     longer, but its last term is lower: n1 and n3 reject n2
 *     n3      1  1  2           n2 would vote for n3, n1 rejects n3
 *
 * With pre-vote (Raft thesis, 9.6), a node increments its term only once it knows that it could win. For
 * example, three nodes are in term 5 and their leader n1 crashes:
 *
 *     n2   times out            sends n3 a pre-vote request for term 6, stays in term 5
 *     n3   has no live leader   grants the pre-vote, changes no state
 *     n2   has 2 of 3           enters term 6, votes for itself, sends n3 a vote request
 *     n3   sees a higher term   enters term 6, persists its vote, then responds
 *     n2   has 2 of 3           becomes leader of term 6 and appends an empty entry
 *
 * If n2 had merely been partitioned, its pre-votes would have failed and it would rejoin in term 5. Without
 * pre-vote it would rejoin with a higher term and depose a healthy leader.
 */
import { assert } from '../base/assert.ts';
import { fromText } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import { type Entry, EntryType, makeEntry } from './entry.ts';
import { isEntries, isUpToDate, lastIndex, lastTerm, type RaftLog, readEntries } from './log.ts';
import {
  makeVote,
  makeVoteResp,
  MessageType,
  messageTypeName,
  type VoteMessage,
  type VoteRespMessage,
} from './message.ts';
import type { Progress } from './progress.ts';
import { jointIds, jointVoteResult } from './quorum.ts';
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
  type Candidate,
  hex,
  isLogged,
  isPromotable,
  type Leader,
  leaderOf,
  logLine,
  logRole,
  type Raft,
  send,
  sendAfterAppend,
} from './raft.ts';
import { appendAsLeader, broadcastAppend, sendAppend, sendTimeoutNow } from './replication.ts';

// --- Campaigning as a candidate

/**
 * The context that marks a vote request as part of a leadership transfer. Voters consider such a request even
 * if they have recently heard from the leader.
 */
const campaignTransfer = fromText('CampaignTransfer');

/**
 * The kind of election. 'preElection' is the pre-vote phase. 'transfer' skips the pre-vote, because the
 * leader itself requested the election.
 */
type CampaignKind = 'preElection' | 'election' | 'transfer';

/** Starts a campaign if the node is eligible. Called on an election timeout or on request. */
export function startCampaign(raft: Raft, kind: CampaignKind): void {
  if (raft.role.kind === 'leader') {
    logLine(raft, 'debug', 'ignoring MsgHup because already leader');
    return;
  }
  if (!isPromotable(raft)) {
    logLine(raft, 'warning', 'is unpromotable and can not campaign');
    return;
  }
  if (hasUnappliedConfChange(raft.raftLog)) {
    const reason = 'since there are still pending configuration changes to apply';
    logLine(raft, 'warning', `cannot campaign at term ${raft.term} ${reason}`);
    return;
  }
  logLine(raft, 'info', `is starting a new election at term ${raft.term}`);
  campaign(raft, kind);
}

/**
 * Whether a configuration change is committed but not applied yet. The node must not campaign then, because
 * its set of voters is out of date.
 */
function hasUnappliedConfChange(log: RaftLog): boolean {
  const end = log.committed + 1;
  for (let low = log.applied + 1; low < end;) {
    const page = readEntries(log, low, end, log.applyingBytesMax);
    assert(isEntries(page), 'unapplied entries are never compacted');
    if (page.some((entry) => entry.type !== EntryType.normal)) return true;
    low += page.length;
  }
  return false;
}

function campaign(raft: Raft, kind: CampaignKind): void {
  const isPreVote = kind === 'preElection';
  if (isPreVote) becomePreCandidate(raft);
  else becomeCandidate(raft);
  const type = isPreVote ? MessageType.preVote : MessageType.vote;
  const responseType = isPreVote ? MessageType.preVoteResp : MessageType.voteResp;
  // A pre-vote request carries the term that the real election would use.
  const term = isPreVote ? raft.term + 1 : raft.term;
  const context = kind === 'transfer' ? campaignTransfer : undefined;
  for (const id of jointIds(raft.config)) {
    if (id === raft.id) {
      // The candidate's own vote counts only once it is durable, so it is delivered as a message like the
      // others.
      sendAfterAppend(raft, makeVoteResp(responseType, id, id, term, false));
      continue;
    }
    logVoteRequest(raft, type, id);
    const { raftLog } = raft;
    send(raft, makeVote(type, id, raft.id, term, lastTerm(raftLog), lastIndex(raftLog), context));
  }
}

// --- Responding to vote requests

/**
 * Returns true if the vote request must be ignored because this node has heard from a leader within the
 * election timeout. This stops a removed or rejoining node from deposing the leader (Raft thesis, 4.2.3). It
 * applies only with `checkQuorum`, and never to a leadership transfer.
 */
export function isProtectedByLease(raft: Raft, message: VoteMessage): boolean {
  const { settings } = raft;
  if (!settings.checkQuorum || message.context === campaignTransfer) return false;
  const remaining = settings.electionTicks - raft.electionElapsed;
  if (leaderOf(raft) === noNode || remaining <= 0) return false;
  logVoteDecision(raft, message, 'ignored', `: lease is not expired (remaining ticks: ${remaining})`);
  return true;
}

/**
 * Handles a vote request for the current term, or a pre-vote request for a later term. Learners vote too,
 * because the candidate may know of a promotion that this node has not applied yet.
 */
export function handleVoteRequest(raft: Raft, message: VoteMessage): void {
  const { from, term, logTerm, index } = message;
  const isPreVote = message.type === MessageType.preVote;
  const mayVote =
    raft.vote === from ||
    (raft.vote === noNode && leaderOf(raft) === noNode) ||
    (isPreVote && term > raft.term);
  const abstains = raft.isLearner && raft.settings.bugs.has('learner-refuses-vote');
  if (abstains || !mayVote || !isUpToDate(raft.raftLog, logTerm, index)) {
    refuseVote(raft, message);
    return;
  }
  logVoteDecision(raft, message, 'cast');
  // Respond with the request's term. For a pre-vote, this node's own term may be lower, and the sender would
  // ignore a response with a stale term.
  sendAfterAppend(raft, makeVoteResp(voteResponseType(message), from, raft.id, term, false));
  if (isPreVote) return;
  raft.electionElapsed = 0;
  raft.vote = from;
}

/** Rejects a vote request. The response carries this node's term, so that a stale candidate can catch up. */
export function refuseVote(raft: Raft, message: VoteMessage): void {
  logVoteDecision(raft, message, 'rejected');
  sendAfterAppend(raft, makeVoteResp(voteResponseType(message), message.from, raft.id, raft.term, true));
}

function voteResponseType(message: VoteMessage): VoteRespMessage['type'] {
  return message.type === MessageType.vote ? MessageType.voteResp : MessageType.preVoteResp;
}

// --- Counting votes

/**
 * Counts a vote response. Ignores late pre-vote responses once the real election has started, and vice versa.
 */
export function handleVoteResponse(raft: Raft, candidate: Candidate, message: VoteRespMessage): void {
  const isPreVote = candidate.kind === 'preCandidate';
  if (message.type !== (isPreVote ? MessageType.preVoteResp : MessageType.voteResp)) return;
  const { votes } = candidate;
  logVoteReceived(raft, message);
  if (!votes.has(message.from)) votes.set(message.from, !message.reject);
  logTally(raft, message.type, votes);
  const result = jointVoteResult(raft.config, votes);
  if (result === 'won') {
    if (isPreVote) campaign(raft, 'election');
    else lead(raft);
  } else if (result === 'lost') {
    // Keep the current term. A pre-vote response may carry the proposed term, which no node has entered yet.
    becomeFollower(raft, raft.term, noNode);
  }
}

const openingEntries: readonly Entry[] = [makeEntry(0, 0)];

/**
 * Becomes leader and appends an empty entry. Committing it commits all earlier entries (Raft paper, section
 * 8).
 */
function lead(raft: Raft): void {
  const leader = becomeLeader(raft);
  const appended = appendAsLeader(raft, leader, openingEntries);
  assert(appended, 'an empty entry is never refused');
  logRole(raft, 'leader');
  broadcastAppend(raft);
}

// --- Giving up leadership: check-quorum and leadership transfer

/**
 * Steps down unless a quorum was active since the last check. A leader in a minority partition cannot make
 * progress, and stepping down lets its clients fail fast.
 */
export function checkQuorum(raft: Raft): void {
  if (!isQuorumActive(raft)) {
    logLine(raft, 'warning', 'stepped down to follower since quorum is not active');
    becomeFollower(raft, raft.term, noNode);
  }
  for (const progress of raft.progress.values()) {
    if (progress.id !== raft.id) progress.recentActive = false;
  }
}

function isQuorumActive({ config, progress }: Raft): boolean {
  const active = new Map<NodeId, boolean>();
  for (const { id, isLearner, recentActive } of progress.values()) {
    if (!isLearner) active.set(id, recentActive);
  }
  return jointVoteResult(config, active) === 'won';
}

/**
 * Starts a leadership transfer (Raft thesis, 3.10): brings the target up to date, then tells it to campaign.
 * The leader drops proposals meanwhile. A transfer to a different target replaces a pending one. A transfer
 * is aborted after an election timeout.
 */
export function handleTransfer(raft: Raft, leader: Leader, target: Progress): void {
  const term = `[term ${raft.term}]`;
  if (target.isLearner) {
    logLine(raft, 'debug', 'is learner. Ignored transferring leadership');
    return;
  }
  const previous = leader.transferee;
  const to = hex(target.id);
  if (previous === target.id) {
    const what = `transfer leadership to ${to} is in progress, ignores request to same node ${to}`;
    logLine(raft, 'info', `${term} ${what}`);
    return;
  }
  if (previous !== noNode) {
    leader.transferee = noNode;
    logLine(raft, 'info', `${term} abort previous transferring leadership to ${hex(previous)}`);
  }
  if (target.id === raft.id) {
    logLine(raft, 'debug', 'is already leader. Ignored transferring leadership to self');
    return;
  }
  logLine(raft, 'info', `${term} starts to transfer leadership to ${to}`);
  raft.electionElapsed = 0;
  leader.transferee = target.id;
  if (target.match === lastIndex(raft.raftLog)) {
    sendTimeoutNow(raft, target.id);
    logLine(raft, 'info', `sends MsgTimeoutNow to ${to} immediately as ${to} already has up-to-date log`);
  } else {
    sendAppend(raft, target);
  }
}

// --- logging

function logVoteRequest(raft: Raft, type: MessageType, to: NodeId): void {
  if (!isLogged(raft, 'info')) return;
  const request = `${messageTypeName(type)} request to ${hex(to)} at term ${raft.term}`;
  logLine(raft, 'info', `[${describeEnd(raft)}] sent ${request}`);
}

function describeEnd({ raftLog }: Raft): string {
  return `logterm: ${lastTerm(raftLog)}, index: ${lastIndex(raftLog)}`;
}

/** Logs a vote decision with the last entry of both logs. */
function logVoteDecision(
  raft: Raft,
  message: VoteMessage,
  verb: 'cast' | 'rejected' | 'ignored',
  reason = '',
): void {
  if (!isLogged(raft, 'info')) return;
  const { type, from, logTerm, index } = message;
  const request = `${messageTypeName(type)} ${verb === 'cast' ? 'for' : 'from'}`;
  const theirs = `${hex(from)} [logterm: ${logTerm}, index: ${index}] at term ${raft.term}${reason}`;
  logLine(raft, 'info', `[${describeEnd(raft)}, vote: ${hex(raft.vote)}] ${verb} ${request} ${theirs}`);
}

function logVoteReceived(raft: Raft, { type, from, reject }: VoteRespMessage): void {
  if (!isLogged(raft, 'info')) return;
  const what = reject ? `${messageTypeName(type)} rejection` : messageTypeName(type);
  logLine(raft, 'info', `received ${what} from ${hex(from)} at term ${raft.term}`);
}

/** Logs the votes received so far. `jointVoteResult` decides the outcome. */
function logTally(raft: Raft, type: MessageType, votes: ReadonlyMap<NodeId, boolean>): void {
  if (!isLogged(raft, 'info')) return;
  let granted = 0;
  let rejected = 0;
  for (const { id, isLearner } of raft.progress.values()) {
    const vote = votes.get(id);
    if (isLearner || vote === undefined) continue;
    if (vote) granted++;
    else rejected++;
  }
  const name = messageTypeName(type);
  logLine(raft, 'info', `has received ${granted} ${name} votes and ${rejected} vote rejections`);
}
