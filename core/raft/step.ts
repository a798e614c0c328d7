/**
 * Message dispatch: first by the message's term, then by its type and the node's role.
 *
 *     term 0    A local message, proposal or read. No term check applies.
 *     higher    The node becomes a follower in that term, except for pre-votes and for vote
 *               requests while it has a live leader (see `isProtectedByLease`).
 *     equal     Goes to `stepFollower`, `stepCandidate` or `stepLeader`, except for vote requests
 *               and storage acknowledgements, which all roles handle alike.
 *     lower     Ignored, unless the sender must learn the newer term.
 *
 * A step only changes the node's state and queues outgoing messages. Time advances only through `tick`.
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

/** Processes one message. */
export function step(raft: Raft, message: Message): RaftError | null {
  const { term } = message;
  // Local messages, proposals and reads have term 0 and skip the term check.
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

/**
 * Handles a message with a higher term by becoming a follower in that term. Pre-vote requests and granted
 * pre-votes leave the term unchanged. Returns false, and changes nothing, for a vote or pre-vote request that
 * must be ignored (see `isProtectedByLease`).
 */
function enterHigherTerm(raft: Raft, message: Message): boolean {
  switch (message.type) {
    case MessageType.preVote:
      return !isProtectedByLease(raft, message);
    case MessageType.vote:
      if (isProtectedByLease(raft, message)) return false;
      break;
    case MessageType.preVoteResp:
      // A granted pre-vote carries a term that no node has entered yet. A rejection carries the voter's real
      // term.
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
 * Handles a message with a stale term. Most are ignored, with these exceptions:
 *
 * - With check-quorum or pre-vote, a stale leader's append or heartbeat gets a response, whose higher term
 *   makes that leader step down. Otherwise this node could never rejoin, because the others ignore its vote
 *   requests while they have a leader.
 * - A stale pre-vote request is rejected explicitly. Otherwise two nodes could wait for each other forever.
 * - A disk acknowledgement from an earlier term still marks its snapshot as stored.
 */
function stepLowerTerm(raft: Raft, message: Message): void {
  const { type, from } = message;
  const { settings } = raft;
  const leaderIgnoresHigherVotes = settings.checkQuorum || settings.preVote;
  if ((type === MessageType.heartbeat || type === MessageType.app) && leaderIgnoresHigherVotes) {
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
 * Forgets the current leader, so that the node may vote for another. Not allowed with lease-based reads,
 * because the vote could elect a second leader during the first one's lease.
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

/**
 * Handles a message on a candidate or pre-candidate. The two differ only in which vote responses they count.
 */
function stepCandidate(raft: Raft, candidate: Candidate, message: Message): RaftError | null {
  switch (message.type) {
    case MessageType.voteResp:
    case MessageType.preVoteResp:
      handleVoteResponse(raft, candidate, message);
      return null;
    // Another node has won this term's election.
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
      assert(message.entries.length > 0, 'a proposal must have at least one entry');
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

/**
 * Handles a message that concerns one member's progress. Ignores it if the member is not in the
 * configuration.
 */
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

/** Advances the node's logical clock by one tick. */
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
    // Abort a leadership transfer that has not finished within an election timeout.
    const leader = asLeader(raft);
    if (leader !== null) leader.transferee = noNode;
  }
  const leader = asLeader(raft);
  if (leader === null || raft.heartbeatElapsed < heartbeatTicks) return;
  raft.heartbeatElapsed = 0;
  broadcastHeartbeat(raft, leader);
}

/**
 * The largest accepted term jump. An election adds 1, so a member would have to campaign alone for a year to
 * get this far ahead. The limit stops an attacker from exhausting the term space with a few forged messages.
 */
const termStepMax = 2 ** 25;

/**
 * Validates a message from the network. Returns null if it is plausible, or the reason why no correct peer
 * could have sent it. Entry and snapshot payloads are not inspected.
 *
 * Raft trusts its peers and fails an assertion on an impossible message. Without this check, anyone who can
 * reach the peer port could crash the member.
 */
export function invalidMessageReason(raft: Raft, message: Message): string | null {
  const { type, from, to, term } = message;
  const last = lastIndex(raft.raftLog);
  if (to !== raft.id) return 'it is addressed to another member';
  const hasTerm = type !== MessageType.prop && type !== MessageType.readIndex;
  // A message with this node as its sender is valid only if it is a proposal or read request. A deposed
  // leader may forward such a request back to the node that it came from.
  if (from === noNode || (from === raft.id && hasTerm)) return 'its sender is missing or is this member';
  if (hasTerm !== term > 0) return `term ${term} in a message of type ${messageTypeName(type)}`;
  if (term > raft.term + termStepMax) return `term ${term} is too far ahead`;
  if (type === MessageType.app) return invalidAppendReason(message);
  if (type === MessageType.prop) return message.entries.length === 0 ? 'the proposal has no entries' : null;
  if (type === MessageType.snap) {
    const { index, term: ofSnapshot, confState } = message.snapshot.metadata;
    if (index === 0 || confState.voters.length === 0) return 'the snapshot is empty';
    return ofSnapshot > term ? `a snapshot of term ${ofSnapshot} in term ${term}` : null;
  }
  if (type === MessageType.appResp && !message.reject && message.index > last) {
    return `it acknowledges entry ${message.index}, but the last entry is ${last}`;
  }
  if (type === MessageType.heartbeat && message.commit > last) {
    return `it commits entry ${message.commit}, but the last entry is ${last}`;
  }
  return null;
}

function invalidAppendReason({ entries, index, logTerm, term }: AppMessage): string | null {
  let before = logTerm;
  for (const [i, entry] of entries.entries()) {
    if (entry.index !== index + 1 + i)
      return `found entry ${entry.index} where entry ${index + 1 + i} was expected`;
    if (entry.term < before)
      return `entry ${entry.index} of term ${entry.term} follows an entry of term ${before}`;
    before = entry.term;
  }
  return before > term ? `an entry of term ${before} in term ${term}` : null;
}
