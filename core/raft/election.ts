/**
 * Who leads: campaigns, votes, and the two orderly ways out of office (no quorum, and a transfer).
 *
 * Whoever hears of no leader for an election timeout asks all voters, and leads with a majority of them. Two rules keep what is
 * committed (Raft paper, 5.4.1): a vote is on disk before it is given, and nobody votes for a log that is less up to date
 * than its own. The higher last term counts, then the greater length:
 *
 *     index   1  2  3  4  5
 *     n1      1  1  2  2            <- term of each entry. Both others vote for this log
 *     n2      1  1  1  1  1         longer, but its last term is lower: both others refuse it
 *     n3      1  1  2               n2 votes for it, n1 refuses it
 *
 * With pre-vote (Raft thesis, 9.6) a node asks first whether it could win, and changes nothing until it could. Three nodes in
 * term 5; their leader n1 dies:
 *
 *     n2   its timeout passes      asks n3 for a pre-vote for term 6. Stays in term 5
 *     n3   has no live leader      would vote for this log: says so, changes nothing
 *     n2   two of three would      is in term 6, votes for itself, asks n3 for its vote
 *     n3   sees a later term       is in term 6, writes its vote to the disk, then gives it
 *     n2   two of three have       leads term 6 and opens it with an empty entry
 *
 * Had n2 only been cut off, it would have asked in vain and come back in term 5. Without the pre-vote it would come back with a
 * higher term and depose a leader that works.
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

// --- the candidate

/** In the context of a vote request: the leader itself wants this election, so voters need not protect its lease. */
const campaignTransfer = fromText('CampaignTransfer');

/** 'transfer' skips the pre-vote: the leader asked for it, so nobody is being disturbed. */
type CampaignKind = 'preElection' | 'election' | 'transfer';

/** The election timeout passed, or somebody asked for a campaign. */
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

/** A committed conf change decides whose votes count: campaigning by an older configuration would be unsafe. */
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
  // A pre-vote asks about the term that the campaign would have.
  const term = isPreVote ? raft.term + 1 : raft.term;
  const context = kind === 'transfer' ? campaignTransfer : undefined;
  for (const id of jointIds(raft.config)) {
    if (id === raft.id) {
      // The own vote counts when it is on disk, and arrives like all others.
      sendAfterAppend(raft, makeVoteResp(responseType, id, id, term, false));
      continue;
    }
    logVoteRequest(raft, type, id);
    const { raftLog } = raft;
    send(raft, makeVote(type, id, raft.id, term, lastTerm(raftLog), lastIndex(raftLog), context));
  }
}

// --- the voter

/**
 * While its leader is alive a member neither votes nor raises its term, so that a node that comes back from a partition or was
 * removed can't depose it (Raft thesis, 4.2.3). True if the request is ignored for that.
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
 * A vote request of the own term, or a pre-vote of a later one. Learners vote, too: whoever asks may know of a promotion that
 * this node has not heard of.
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
  // The term of the request: a pre-candidate that lags behind would drop an answer with any other.
  sendAfterAppend(raft, makeVoteResp(answerType(message), from, raft.id, term, false));
  if (isPreVote) return;
  raft.electionElapsed = 0;
  raft.vote = from;
}

/** The answer carries the own term, from which a candidate that lags behind learns it. */
export function refuseVote(raft: Raft, message: VoteMessage): void {
  logVoteDecision(raft, message, 'rejected');
  sendAfterAppend(raft, makeVoteResp(answerType(message), message.from, raft.id, raft.term, true));
}

function answerType(message: VoteMessage): VoteRespMessage['type'] {
  return message.type === MessageType.vote ? MessageType.voteResp : MessageType.preVoteResp;
}

// --- the result

/** Counts an answer of the own campaign; those to an earlier pre-campaign of the same term don't count. */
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
    // An answer to a pre-vote may name the term that was asked about, which nobody has yet: the own term stays.
    becomeFollower(raft, raft.term, noNode);
  }
}

const openingEntries: readonly Entry[] = [makeEntry(0, 0)];

/** Opens the term with an empty entry: committing it commits everything before it (Raft paper, section 8). */
function lead(raft: Raft): void {
  const leader = becomeLeader(raft);
  const appended = appendAsLeader(raft, leader, openingEntries);
  assert(appended, 'an empty entry is never refused');
  logRole(raft, 'leader');
  broadcastAppend(raft);
}

// --- the end of a term of office

/**
 * A leader without a quorum might be on the wrong side of a partition: it makes room, and clients stop waiting for it. Whoever
 * was not heard of since the last check counts as gone.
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
 * Leadership transfer (Raft thesis, 3.10): bring the target up to date, then let it campaign at once. Proposals are dropped
 * until then. A newer target replaces an older one. It must end within an election timeout, or it is given up.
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

// --- lines for people

function logVoteRequest(raft: Raft, type: MessageType, to: NodeId): void {
  if (!isLogged(raft, 'info')) return;
  const request = `${messageTypeName(type)} request to ${hex(to)} at term ${raft.term}`;
  logLine(raft, 'info', `[${describeEnd(raft)}] sent ${request}`);
}

function describeEnd({ raftLog }: Raft): string {
  return `logterm: ${lastTerm(raftLog)}, index: ${lastIndex(raftLog)}`;
}

/** The answer to a vote request, with both logs: who is more up to date is the whole reason. */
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

/** How the voters have answered so far. Who wins is not decided here: see `jointVoteResult`. */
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
