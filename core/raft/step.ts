/**
 * A message comes in: first its term decides, then its type and the node's role.
 *
 *     term of the message
 *     0          it is local, a proposal or a read: these belong to no term
 *     higher     somebody has got further: the node becomes a follower in that term. A pre-vote only asks, so it changes nothing,
 *                and while a leader is alive nobody follows a candidate's term (see `isProtectedByLease`)
 *     the own    `stepFollower`, `stepCandidate` or `stepLeader` has it, votes and the disk's answers excepted
 *     lower      from the past: ignored, unless its sender must learn that it is behind
 *
 * What follows from a message stands in the node's state and in its outgoing messages; nothing else happens. Time comes in the
 * same way, one `tick` after the other.
 */
import { assert } from '../base/assert.ts';
import { noNode } from '../base/ids.ts';
import {
  checkQuorum,
  handleTransfer,
  handleVoteRequest,
  handleVoteResponse,
  isProtectedByLease,
  refuseVote,
  startCampaign,
} from './election.ts';
import { lastIndex, type RaftError } from './log.ts';
import {
  type AppMessage,
  makeAppResp,
  makePlain,
  makeProp,
  makeReadIndex,
  type Message,
  MessageType,
  messageTypeName,
  type PropMessage,
} from './message.ts';
import {
  asLeader,
  becomeFollower,
  type Candidate,
  type Follower,
  followLeader,
  hex,
  isLogged,
  isPromotable,
  type Leader,
  logLine,
  proposalDroppedError,
  type Raft,
  send,
  sendAfterAppend,
} from './raft.ts';
import { broadcastHeartbeat, handleHeartbeat, requestRead } from './read_index.ts';
import { handleApplied, handleSnapshot, handleStored, handleStoredInEarlierTerm } from './ready.ts';
import {
  handleAppend,
  handleAppendResponse,
  handleHeartbeatResponse,
  handleSnapshotStatus,
  handleUnreachable,
  proposeAsLeader,
} from './replication.ts';

/** Takes one message in. */
export function step(raft: Raft, message: Message): RaftError | null {
  const { term } = message;
  // Messages of term 0 are local, or proposals and reads that belong to no term.
  if (term > raft.term) {
    if (!enterHigherTerm(raft, message)) return null;
  } else if (term < raft.term && term !== 0) {
    stepLowerTerm(raft, message);
    return null;
  }
  switch (message.type) {
    case MessageType.hup:
      startCampaign(raft, raft.settings.preVote ? 'preElection' : 'election');
      return null;
    case MessageType.vote:
    case MessageType.preVote:
      handleVoteRequest(raft, message);
      return null;
    case MessageType.storageAppendResp:
      handleStored(raft, message);
      return null;
    case MessageType.storageApplyResp:
      handleApplied(raft, message.entries);
      return null;
    default:
      return stepRole(raft, message);
  }
}

function stepRole(raft: Raft, message: Message): RaftError | null {
  const { role } = raft;
  if (role.kind === 'leader') return stepLeader(raft, role, message);
  if (role.kind === 'follower') return stepFollower(raft, role, message);
  return stepCandidate(raft, role, message);
}

/** A later term makes anybody a follower in it, pre-votes excepted. False if the message must be ignored. */
function enterHigherTerm(raft: Raft, message: Message): boolean {
  switch (message.type) {
    case MessageType.preVote:
      return !isProtectedByLease(raft, message);
    case MessageType.vote:
      if (isProtectedByLease(raft, message)) return false;
      break;
    case MessageType.preVoteResp:
      // Granted for a term that nobody has yet. A refusal carries a term that somebody really has.
      if (!message.reject) return true;
      break;
    default:
      break;
  }
  logTerms(raft, message, 'received', 'higher');
  const { type } = message;
  const isFromLeader =
    type === MessageType.app || type === MessageType.heartbeat || type === MessageType.snap;
  becomeFollower(raft, message.term, isFromLeader ? message.from : noNode);
  return true;
}

/**
 * Mostly ignored, but a node that is stuck must learn the term of the others. With check-quorum or pre-vote a returning node's
 * higher term deposes nobody, so it answers a lower leader to make it step down; and it refuses lower pre-votes instead of
 * staying silent, or two nodes could wait for each other forever.
 */
function stepLowerTerm(raft: Raft, message: Message): void {
  const { type, from } = message;
  const { settings } = raft;
  const higherTermDeposesNobody = settings.checkQuorum || settings.preVote;
  if ((type === MessageType.heartbeat || type === MessageType.app) && higherTermDeposesNobody) {
    if (!settings.bugs.has('silent-to-lower-leader')) {
      sendAfterAppend(raft, makeAppResp(from, raft.id, raft.term, 0));
    }
  } else if (type === MessageType.preVote && !settings.bugs.has('silent-to-lower-prevote')) {
    refuseVote(raft, message);
  } else if (type === MessageType.storageAppendResp) {
    handleStoredInEarlierTerm(raft, message);
  } else {
    logTerms(raft, message, 'ignored', 'lower');
  }
}

function logTerms(raft: Raft, message: Message, verb: string, relation: 'higher' | 'lower'): void {
  if (!isLogged(raft, 'info')) return;
  const { type, from, term } = message;
  const what = `${verb} a ${messageTypeName(type)} message with ${relation} term from ${hex(from)}`;
  logLine(raft, 'info', `[term: ${raft.term}] ${what} [term: ${term}]`);
}

function stepFollower(raft: Raft, follower: Follower, message: Message): RaftError | null {
  switch (message.type) {
    case MessageType.app:
      followLeader(raft, message.from);
      handleAppend(raft, message);
      return null;
    case MessageType.heartbeat:
      followLeader(raft, message.from);
      handleHeartbeat(raft, message);
      return null;
    case MessageType.snap:
      followLeader(raft, message.from);
      handleSnapshot(raft, message);
      return null;
    case MessageType.prop:
      return forwardProposal(raft, follower, message);
    case MessageType.timeoutNow: {
      const from = `received MsgTimeoutNow from ${hex(message.from)}`;
      logLine(raft, 'info', `[term ${raft.term}] ${from} and starts an election to get leadership.`);
      startCampaign(raft, 'transfer');
      return null;
    }
    case MessageType.transferLeader:
      if (!hasLeader(raft, follower, 'dropping leader transfer msg')) return null;
      send(raft, makePlain(message.type, follower.leader, message.from, raft.term));
      return null;
    case MessageType.readIndex:
      if (!hasLeader(raft, follower, 'dropping index reading msg')) return null;
      send(raft, makeReadIndex(follower.leader, message.from || raft.id, message.context));
      return null;
    case MessageType.readIndexResp:
      raft.readStates.push({ index: message.index, context: message.context });
      return null;
    case MessageType.forgetLeader:
      forgetLeader(raft, follower);
      return null;
    default:
      return null;
  }
}

function hasLeader(raft: Raft, follower: Follower, consequence: string): boolean {
  if (follower.leader !== noNode) return true;
  logLine(raft, 'info', `no leader at term ${raft.term}; ${consequence}`);
  return false;
}

function forwardProposal(raft: Raft, follower: Follower, message: PropMessage): RaftError | null {
  if (!hasLeader(raft, follower, 'dropping proposal')) return proposalDroppedError;
  if (raft.settings.disableProposalForwarding) {
    const what = `not forwarding to leader ${hex(follower.leader)} at term ${raft.term}; dropping proposal`;
    logLine(raft, 'info', what);
    return proposalDroppedError;
  }
  send(raft, makeProp(follower.leader, message.from || raft.id, message.entries));
  return null;
}

/**
 * The application knows that the leader is gone: now the node may vote for another. With lease-based reads it must not, because
 * a vote could make a second leader within the first one's lease.
 */
function forgetLeader(raft: Raft, follower: Follower): void {
  if (raft.settings.readOnlyOption === 'leaseBased') {
    raft.settings.log.line('error', 'ignoring MsgForgetLeader due to ReadOnlyLeaseBased');
    return;
  }
  if (follower.leader === noNode) return;
  logLine(raft, 'info', `forgetting leader ${hex(follower.leader)} at term ${raft.term}`);
  raft.role = { kind: 'follower', leader: noNode };
}

/** Candidates and pre-candidates differ only in which answers they count. */
function stepCandidate(raft: Raft, candidate: Candidate, message: Message): RaftError | null {
  switch (message.type) {
    case MessageType.voteResp:
    case MessageType.preVoteResp:
      handleVoteResponse(raft, candidate, message);
      return null;
    // Somebody has won this term's election.
    case MessageType.app:
      becomeFollower(raft, message.term, message.from);
      handleAppend(raft, message);
      return null;
    case MessageType.heartbeat:
      becomeFollower(raft, message.term, message.from);
      handleHeartbeat(raft, message);
      return null;
    case MessageType.snap:
      becomeFollower(raft, message.term, message.from);
      handleSnapshot(raft, message);
      return null;
    case MessageType.prop:
      logLine(raft, 'info', `no leader at term ${raft.term}; dropping proposal`);
      return proposalDroppedError;
    case MessageType.timeoutNow: {
      const state = candidate.kind === 'candidate' ? 'StateCandidate' : 'StatePreCandidate';
      const what = `ignored MsgTimeoutNow from ${hex(message.from)}`;
      logLine(raft, 'debug', `[term ${raft.term} state ${state}] ${what}`);
      return null;
    }
    default:
      return null;
  }
}

function stepLeader(raft: Raft, leader: Leader, message: Message): RaftError | null {
  switch (message.type) {
    case MessageType.beat:
      broadcastHeartbeat(raft, leader);
      return null;
    case MessageType.checkQuorum:
      checkQuorum(raft);
      return null;
    case MessageType.prop:
      assert(message.entries.length > 0, 'a proposal has entries');
      return proposeAsLeader(raft, leader, message.entries);
    case MessageType.readIndex:
      requestRead(raft, leader, { from: message.from, context: message.context });
      return null;
    case MessageType.forgetLeader:
      return null;
    default:
      stepFromMember(raft, leader, message);
      return null;
  }
}

/** Messages about one member; they mean nothing if it is not in the configuration. */
function stepFromMember(raft: Raft, leader: Leader, message: Message): void {
  const progress = raft.progress.get(message.from);
  if (progress === undefined) {
    logLine(raft, 'debug', `no progress available for ${hex(message.from)}`);
    return;
  }
  switch (message.type) {
    case MessageType.appResp:
      handleAppendResponse(raft, leader, progress, message);
      break;
    case MessageType.heartbeatResp:
      handleHeartbeatResponse(raft, leader, progress, message);
      break;
    case MessageType.snapStatus:
      handleSnapshotStatus(raft, progress, message.reject);
      break;
    case MessageType.unreachable:
      handleUnreachable(raft, progress);
      break;
    case MessageType.transferLeader:
      handleTransfer(raft, leader, progress);
      break;
    default:
      break;
  }
}

/** One unit of the node's own time has passed. */
export function tick(raft: Raft): void {
  if (raft.role.kind === 'leader') tickLeader(raft);
  else tickElection(raft);
}

function tickElection(raft: Raft): void {
  raft.electionElapsed++;
  if (raft.electionElapsed < raft.randomizedElectionTimeout || !isPromotable(raft)) return;
  raft.electionElapsed = 0;
  startCampaign(raft, raft.settings.preVote ? 'preElection' : 'election');
}

function tickLeader(raft: Raft): void {
  const { electionTicks, heartbeatTicks } = raft.settings;
  raft.heartbeatElapsed++;
  raft.electionElapsed++;
  if (raft.electionElapsed >= electionTicks) {
    raft.electionElapsed = 0;
    if (raft.settings.checkQuorum) checkQuorum(raft);
    // A transfer that takes this long has failed: take proposals again.
    const leader = asLeader(raft);
    if (leader !== null) leader.transferee = noNode;
  }
  const leader = asLeader(raft);
  if (leader === null || raft.heartbeatElapsed < heartbeatTicks) return;
  raft.heartbeatElapsed = 0;
  broadcastHeartbeat(raft, leader);
}

/**
 * Terms grow by one with an election: no member can be this far ahead of another, unless it was alone for a year. Whoever forges terms needs as many
 * messages as can't be sent in hours to come to the last one that there is.
 */
const termStepMax = 2 ** 25;

/**
 * Why a message that came over a network can't be true, whoever sent it; null if it can. What its entries and snapshots hold is not looked at: raft
 * doesn't know. Raft believes its peers, and stops where what they
 * say contradicts what it knows; whoever reaches a member's address must not be able to say such things.
 */
export function untruthOf(raft: Raft, message: Message): string | null {
  const { type, from, to, term } = message;
  const last = lastIndex(raft.raftLog);
  if (to !== raft.id) return 'it is for another member';
  const hasTerm = type !== MessageType.prop && type !== MessageType.readIndex;
  // What it has passed on to a leader that was deposed may come back under its own name.
  if (from === noNode || (from === raft.id && hasTerm)) return 'it comes from nobody else';
  if (hasTerm !== term > 0) return `term ${term} in a message of type ${messageTypeName(type)}`;
  if (term > raft.term + termStepMax) return `term ${term}, which no election can have reached`;
  if (type === MessageType.app) return untruthOfPlaces(message);
  if (type === MessageType.prop) return message.entries.length === 0 ? 'a proposal of nothing' : null;
  if (type === MessageType.snap) {
    const { index, term: ofSnapshot, confState } = message.snapshot.metadata;
    if (index === 0 || confState.voters.length === 0) return 'a snapshot of nothing';
    return ofSnapshot > term ? `a snapshot of term ${ofSnapshot} in term ${term}` : null;
  }
  if (type === MessageType.appResp && !message.reject && message.index > last) {
    return `it has entry ${message.index}, and the last one is ${last}`;
  }
  if (type === MessageType.heartbeat && message.commit > last) {
    return `entry ${message.commit} is committed, and known to be here, where the last one is ${last}`;
  }
  return null;
}

function untruthOfPlaces({ entries, index, logTerm, term }: AppMessage): string | null {
  let before = logTerm;
  for (const [i, entry] of entries.entries()) {
    if (entry.index !== index + 1 + i) return `entry ${entry.index} where ${index + 1 + i} belongs`;
    if (entry.term < before) return `entry ${entry.index} of term ${entry.term} behind one of term ${before}`;
    before = entry.term;
  }
  return before > term ? `an entry of term ${before} in term ${term}` : null;
}
