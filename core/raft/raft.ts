/**
 * A Raft node's state as plain data, and its role transitions.
 *
 * A term has at most one leader, because each node votes at most once per term and a leader needs a majority
 * (Raft paper, 5.1 and 5.2). A node must therefore persist `term` and `vote` before it responds to a peer.
 *
 *                 timeout                  wins pre-vote              wins vote
 *     follower -----------> pre-candidate ---------------> candidate -----------> leader
 *         ^                       |                            |                     |
 *         +-----------------------+----------------------------+---------------------+
 *             sees a higher term or this term's leader, loses the vote, or fails check-quorum
 *
 * Outgoing messages are queued in two lists. `messages` can be sent immediately. `messagesAfterAppend` holds
 * acknowledgements and votes, which can be sent only after the state is durable (Raft thesis, 3.8).
 *
 * The other modules in this directory mutate this state, and none does I/O. Start reading at `step.ts`.
 */
import { assert, fail } from '../base/assert.ts';
import type { ByteString } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import type { LogLevel } from '../ports.ts';
import { type Config, resolveConfig, type Settings } from './config.ts';
import { type HardState, isEmptyHardState } from './entry.ts';
import { lastIndex, makeRaftLog, markApplied, RaftError, type RaftLog, termOrZero } from './log.ts';
import {
  type Configuration,
  describeConfiguration,
  type Membership,
  type ProgressLimits,
  type ProgressMap,
  restoreMembership,
} from './membership.ts';
import type { Message } from './message.ts';
import { becomeReplicate, resetProgress } from './progress.ts';

export interface Raft {
  readonly id: NodeId;
  readonly settings: Settings;
  readonly raftLog: RaftLog;
  term: number;
  /** The candidate this node voted for in the current term, or 0. */
  vote: NodeId;
  role: Role;
  config: Configuration;
  progress: ProgressMap;
  isLearner: boolean;
  /**
   * Ticks since the election timer was reset, for example by a message from the leader, a granted vote or a
   * new term. The leader uses it to time quorum checks and leadership transfers.
   */
  electionElapsed: number;
  heartbeatElapsed: number;
  /**
   * The election timeout in ticks. It is drawn at random again whenever the node becomes a follower,
   * candidate or leader, but not for a pre-vote.
   */
  randomizedElectionTimeout: number;
  /** Messages that can be sent immediately. */
  messages: Message[];
  /** Acknowledgements and votes. They can be sent only after the hard state and the log are durable. */
  messagesAfterAppend: Message[];
  readStates: ReadState[];
  /**
   * High-water mark of unacknowledged appends to any one follower. Lets monitoring avoid scanning all
   * followers.
   */
  inflightsPeak: number;
}

/** The result of a ReadIndex request. The state machine may serve the read once it has applied `index`. */
export interface ReadState {
  readonly index: number;
  readonly context: ByteString;
}

/** A node's role with its role-specific state, which is discarded on a role change. */
type Role = Follower | Candidate | Leader;
export type RoleName = Role['kind'];

export interface Follower {
  readonly kind: 'follower';
  /** The current leader, or 0 if unknown. */
  readonly leader: NodeId;
}

export interface Candidate {
  readonly kind: 'preCandidate' | 'candidate';
  /** The first vote response from each node. */
  readonly votes: Map<NodeId, boolean>;
}

export interface Leader {
  readonly kind: 'leader';
  /** The target of the leadership transfer in progress, or 0. Proposals are dropped during a transfer. */
  transferee: NodeId;
  /**
   * An upper bound on the index of the last conf change. No new conf change is accepted until this index is
   * applied.
   */
  pendingConfIndex: number;
  /**
   * Payload bytes of the entries that this leader has appended and not applied yet, despite the name. It is
   * checked against `uncommittedBytesMax`.
   */
  uncommittedBytes: number;
  /**
   * The sequence number of this term's latest ReadIndex request. Heartbeats carry this number to identify the
   * read that they confirm.
   */
  readSequence: number;
  /** Reads that wait for a majority's heartbeats, oldest first. */
  readonly reads: PendingRead[];
  /**
   * Reads that arrived before the leader committed an entry of its own term. They start after that commit.
   */
  readonly earlyReads: ReadRequest[];
}

export interface ReadRequest {
  /** The requesting node: the leader itself or a follower. */
  readonly from: NodeId;
  readonly context: ByteString;
}

interface PendingRead {
  readonly request: ReadRequest;
  /**
   * The commit index when the request arrived. It becomes the read index once a majority confirms the
   * leadership.
   */
  readonly index: number;
  /** The context of the heartbeats that are sent to confirm leadership for this read. */
  readonly heartbeatContext: ByteString;
  readonly acks: Map<NodeId, boolean>;
}

/**
 * Restores a node's state from its storage. The caller must then call `becomeFollower`, as `RawNode` does.
 */
export function makeRaft(config: Config): Raft {
  const settings = resolveConfig(config);
  const { storage } = settings;
  const { hardState, confState } = storage.initialState();
  const raftLog = makeRaftLog(storage, settings.log, settings.committedBytesPerReadyMax);
  const restored = restoreMembership(confState, limitsOf(settings, lastIndex(raftLog)));
  const raft: Raft = {
    id: settings.id,
    settings,
    raftLog,
    term: 0,
    vote: noNode,
    role: { kind: 'follower', leader: noNode },
    config: restored.config,
    progress: restored.progress,
    isLearner: false,
    electionElapsed: 0,
    heartbeatElapsed: 0,
    randomizedElectionTimeout: settings.electionTicks,
    messages: [],
    messagesAfterAppend: [],
    readStates: [],
    inflightsPeak: 0,
  };
  if (!isEmptyHardState(hardState)) loadHardState(raft, hardState);
  if (settings.appliedIndex > 0) markApplied(raftLog, settings.appliedIndex, 0);
  return raft;
}

function loadHardState(raft: Raft, state: HardState): void {
  const { committed } = raft.raftLog;
  const last = lastIndex(raft.raftLog);
  if (state.commit < committed || state.commit > last) {
    fail(`${hex(raft.id)} state.commit ${state.commit} is out of range [${committed}, ${last}]`);
  }
  raft.raftLog.committed = state.commit;
  raft.term = state.term;
  raft.vote = state.vote;
}

function limitsOf(settings: Settings, last: number): ProgressLimits {
  const { inflightMessagesMax, inflightBytesMax } = settings;
  return { lastIndex: last, inflightMessagesMax, inflightBytesMax };
}

export function progressLimits(raft: Raft): ProgressLimits {
  return limitsOf(raft.settings, lastIndex(raft.raftLog));
}

export function membershipOf(raft: Raft): Membership {
  return { config: raft.config, progress: raft.progress };
}

export function hardStateOf(raft: Raft): HardState {
  return { term: raft.term, vote: raft.vote, commit: raft.raftLog.committed };
}

/** Returns the leader known to this node, or 0. */
export function leaderOf(raft: Raft): NodeId {
  const { role } = raft;
  if (role.kind === 'follower') return role.leader;
  return role.kind === 'leader' ? raft.id : noNode;
}

/** Returns the leader state, or null if the node is not the leader. */
export function asLeader(raft: Raft): Leader | null {
  return raft.role.kind === 'leader' ? raft.role : null;
}

/** Whether the node may campaign: it must be a voter and must not have a snapshot waiting to be persisted. */
export function isPromotable(raft: Raft): boolean {
  const own = raft.progress.get(raft.id);
  return own !== undefined && !own.isLearner && raft.raftLog.unstable.snapshot === null;
}

/**
 * Whether an entry of the current term is committed. Until then, a new leader's commit index may be stale.
 */
export function hasCommittedInTerm(raft: Raft): boolean {
  return termOrZero(raft.raftLog, raft.raftLog.committed) === raft.term;
}

// --- role transitions

/**
 * Enters a term: clears the vote if the term changes, resets the timers and draws a new election timeout. The
 * randomness resolves split votes (Raft paper, 5.2).
 */
function enterTerm(raft: Raft, term: number): void {
  if (raft.term !== term) {
    raft.term = term;
    raft.vote = noNode;
  }
  raft.electionElapsed = 0;
  raft.heartbeatElapsed = 0;
  const { electionTicks, random } = raft.settings;
  raft.randomizedElectionTimeout = electionTicks + random.below(electionTicks);
}

export function becomeFollower(raft: Raft, term: number, leader: NodeId): void {
  enterTerm(raft, term);
  raft.role = { kind: 'follower', leader };
  logRole(raft, 'follower');
}

/** Records the leader of the current term and resets the election timer. */
export function followLeader(raft: Raft, leader: NodeId): void {
  raft.electionElapsed = 0;
  if (leaderOf(raft) !== leader) raft.role = { kind: 'follower', leader };
}

/**
 * Starts a pre-vote. It leaves term, vote and timers unchanged, so that a node that cannot win does not
 * disrupt the cluster.
 */
export function becomePreCandidate(raft: Raft): void {
  assert(raft.role.kind !== 'leader', 'invalid transition [leader -> pre-candidate]');
  raft.role = { kind: 'preCandidate', votes: new Map() };
  logRole(raft, 'pre-candidate');
}

export function becomeCandidate(raft: Raft): void {
  assert(raft.role.kind !== 'leader', 'invalid transition [leader -> candidate]');
  enterTerm(raft, raft.term + 1);
  raft.vote = raft.id;
  raft.role = { kind: 'candidate', votes: new Map() };
  logRole(raft, 'candidate');
}

/**
 * Enters the leader role. The caller must append the term's first entry, which lets earlier entries commit
 * (Raft paper, 5.4.2).
 */
export function becomeLeader(raft: Raft): Leader {
  assert(raft.role.kind !== 'follower', 'invalid transition [follower -> leader]');
  enterTerm(raft, raft.term);
  const last = lastIndex(raft.raftLog);
  for (const progress of raft.progress.values()) {
    resetProgress(progress, progress.id === raft.id ? last : 0, last + 1);
  }
  const own = raft.progress.get(raft.id);
  assert(own !== undefined, 'a leader is part of its configuration');
  becomeReplicate(own);
  own.recentActive = true;
  const leader: Leader = {
    kind: 'leader',
    transferee: noNode,
    // The unapplied entries may contain a conf change. Assume that they do, instead of scanning them.
    pendingConfIndex: raft.settings.bugs.has('new-leader-forgets-conf-change') ? 0 : last,
    uncommittedBytes: 0,
    readSequence: 0,
    reads: [],
    earlyReads: [],
  };
  raft.role = leader;
  return leader;
}

// --- outgoing messages

/** Queues a message that does not depend on this node's disk and can be sent immediately. */
export function send(raft: Raft, message: Message): void {
  assert(message.to !== raft.id, 'a self-addressed message must use sendAfterAppend');
  // Most calls of `step` send one message. In V8, an array literal allocates one slot, whereas a push to an
  // empty array allocates 17.
  if (raft.messages.length === 0) raft.messages = [message];
  else raft.messages.push(message);
}

/**
 * Queues an acknowledgement or vote, including a self-addressed one, to be sent once the current state is
 * durable.
 */
export function sendAfterAppend(raft: Raft, message: Message): void {
  if (raft.messagesAfterAppend.length === 0) raft.messagesAfterAppend = [message];
  else raft.messagesAfterAppend.push(message);
}

// --- errors. Callers compare them by identity. The messages match etcd's.

/**
 * The proposal was not appended and can be retried. Causes: no leader, a leader that is removed or
 * transferring leadership, or too many uncommitted bytes.
 */
export const proposalDroppedError = new RaftError('proposalDropped', 'raft proposal dropped');

/** A local-only message type arrived from the network. */
export const stepLocalMessageError = new RaftError(
  'stepLocalMessage',
  'raft: cannot step raft local message',
);

/** A response from a node that is not part of the configuration. */
export const stepPeerNotFoundError = new RaftError('stepPeerNotFound', 'raft: cannot step as peer not found');

// --- logging. The lines match etcd's exactly, because test transcripts compare them.

/** Whether this log level is enabled. Check it before building an expensive line. */
export function isLogged(raft: Raft, level: LogLevel): boolean {
  return raft.settings.log.enabled(level);
}

/** Logs a line prefixed with the node's id. */
export function logLine(raft: Raft, level: LogLevel, text: string): void {
  if (isLogged(raft, level)) raft.settings.log.line(level, `${hex(raft.id)} ${text}`);
}

export function logRole(raft: Raft, role: string): void {
  if (isLogged(raft, 'info')) logLine(raft, 'info', `became ${role} at term ${raft.term}`);
}

export function logConfiguration(raft: Raft): void {
  if (!isLogged(raft, 'info')) return;
  logLine(raft, 'info', `switched to configuration ${describeConfiguration(raft.config)}`);
}

/** Ids print in hexadecimal, as in etcd. */
export function hex(id: NodeId): string {
  return id.toString(16);
}
