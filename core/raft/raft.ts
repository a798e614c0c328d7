/**
 * One node's state as plain data, and how it changes its role.
 *
 * Time is divided into terms. A term has at most one leader, because a node votes at most once in it and a leader
 * needs a majority (Raft paper, 5.1 and 5.2). So neither `term` nor `vote` may ever be forgotten or go back: both are
 * on disk before anybody hears of them.
 *
 *                 timeout                  a majority would vote       a majority has voted
 *     follower -----------> pre-candidate -----------------> candidate -----------------> leader
 *         ^                       |                              |                           |
 *         +-----------------------+------------------------------+---------------------------+
 *             a higher term, the term's leader speaks, the vote is lost, or no quorum answers the leader
 *
 * What leaves the node waits in two lists. `messages` promise nothing and may be sent at once. `messagesAfterAppend`
 * say "I have this on disk" (acknowledgements and votes): they leave when the disk has answered (Raft thesis, 3.8).
 *
 * Nothing here calls the outside or waits. The other chapters change this state: `step.ts` says who does what.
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
  /** Whom this node voted for in the term, 0 for nobody. */
  vote: NodeId;
  role: Role;
  config: Configuration;
  progress: ProgressMap;
  isLearner: boolean;
  /** Ticks since the leader was heard of, or as a leader since the last quorum check. */
  electionElapsed: number;
  heartbeatElapsed: number;
  /** In ticks; drawn anew on each change of role or term. */
  randomizedElectionTimeout: number;
  /** Messages that may leave at once. */
  messages: Message[];
  /** Messages that promise something: they may leave only when the state above is on disk. */
  messagesAfterAppend: Message[];
  readStates: ReadState[];
  /** The most appends that were ever unanswered to one follower: whoever watches that queue need not look at all followers. */
  inflightsMost: number;
}

/** The answer to a read: the state machine may serve it once it has applied `index`. */
export interface ReadState {
  readonly index: number;
  readonly context: ByteString;
}

/** What a node is in its term, with the state that only this role has: leaving the role forgets it. */
type Role = Follower | Candidate | Leader;
export type RoleName = Role['kind'];

export interface Follower {
  readonly kind: 'follower';
  /** 0 while nobody is known to lead. */
  readonly leader: NodeId;
}

export interface Candidate {
  readonly kind: 'preCandidate' | 'candidate';
  /** The first answer of each node. */
  readonly votes: Map<NodeId, boolean>;
}

export interface Leader {
  readonly kind: 'leader';
  /** Who shall lead next; proposals are dropped until then. 0 outside of a transfer. */
  transferee: NodeId;
  /** The last conf change in the log, or a bound on it: no other one is appended before it is applied. */
  pendingConfIndex: number;
  /** Payload bytes in the log that are not applied. */
  uncommittedBytes: number;
  /** Numbers the reads of this term; a heartbeat's context is such a number, never the request's own bytes. */
  readSequence: number;
  /** Reads that wait for a majority's heartbeats, oldest first. */
  readonly reads: PendingRead[];
  /** Reads that came before the term's first commit. */
  readonly earlyReads: ReadRequest[];
}

export interface ReadRequest {
  /** Who asked: the own node or a follower. */
  readonly from: NodeId;
  readonly context: ByteString;
}

interface PendingRead {
  readonly request: ReadRequest;
  /** The commit index when the request arrived: the answer, once it is known that nobody else led then. */
  readonly index: number;
  /** The context of the heartbeats that confirm it. */
  readonly heartbeatContext: ByteString;
  readonly acks: Map<NodeId, boolean>;
}

/** Restores a node from its storage. It still has to become a follower: see `RawNode`. */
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
    inflightsMost: 0,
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

/** Whom this node takes for the leader, 0 if nobody. */
export function leaderOf(raft: Raft): NodeId {
  const { role } = raft;
  if (role.kind === 'follower') return role.leader;
  return role.kind === 'leader' ? raft.id : noNode;
}

/** The leader's own state, null for any other role. */
export function asLeader(raft: Raft): Leader | null {
  return raft.role.kind === 'leader' ? raft.role : null;
}

/** A voter with its log in place may campaign. While a snapshot is being written the log's start is not on disk. */
export function isPromotable(raft: Raft): boolean {
  const own = raft.progress.get(raft.id);
  return own !== undefined && !own.isLearner && raft.raftLog.unstable.snapshot === null;
}

/** Whether an entry of the own term is committed. Until then a leader doesn't know what earlier leaders have committed. */
export function hasCommittedInTerm(raft: Raft): boolean {
  return termOrZero(raft.raftLog, raft.raftLog.committed) === raft.term;
}

// --- changes of role: what a node forgets and what it starts with

/** A new term has no vote yet. The timeout is drawn anew each time, so that split votes end (Raft paper, 5.2). */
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

/** Follows whoever proved to be the term's leader. Its message counts as a sign of life. */
export function followLeader(raft: Raft, leader: NodeId): void {
  raft.electionElapsed = 0;
  if (leaderOf(raft) !== leader) raft.role = { kind: 'follower', leader };
}

/** Only asks: neither term, vote nor timers change, so that a node that can't win disturbs nobody. */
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

/** The caller appends the term's first entry: until it commits, nothing of earlier terms may be counted (5.4.2). */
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
    // There may be a conf change in the part of the log that is not applied: wait for all of it rather than search.
    pendingConfIndex: raft.settings.bugs.has('new-leader-forgets-conf-change') ? 0 : last,
    uncommittedBytes: 0,
    readSequence: 0,
    reads: [],
    earlyReads: [],
  };
  raft.role = leader;
  return leader;
}

// --- what leaves the node

/** A message that promises nothing about this node's disk: it may leave before the disk is written. */
export function send(raft: Raft, message: Message): void {
  assert(message.to !== raft.id, 'a message to oneself waits for the disk');
  // Most steps send one message: a literal has room for one, an empty array that is pushed to makes room for 17.
  if (raft.messages.length === 0) raft.messages = [message];
  else raft.messages.push(message);
}

/** An acknowledgement or a vote, also the node's own to itself: it waits until the disk has what it promises. */
export function sendAfterAppend(raft: Raft, message: Message): void {
  if (raft.messagesAfterAppend.length === 0) raft.messagesAfterAppend = [message];
  else raft.messagesAfterAppend.push(message);
}

// --- refusals: values that callers compare by identity. The texts are etcd's

/** No leader, a leader on its way out, or too much uncommitted: the proposal was not appended and may be retried. */
export const proposalDroppedError = new RaftError('proposalDropped', 'raft proposal dropped');

/** A message that only the own node may step arrived from outside. */
export const stepLocalMessageError = new RaftError(
  'stepLocalMessage',
  'raft: cannot step raft local message',
);

/** A response from a node that is not part of the configuration. */
export const stepPeerNotFoundError = new RaftError('stepPeerNotFound', 'raft: cannot step as peer not found');

// --- lines for people: letter by letter etcd's, because transcripts compare them

/** Whether somebody reads this level: lines that are costly to build are built only then. */
export function isLogged(raft: Raft, level: LogLevel): boolean {
  return raft.settings.log.enabled(level);
}

/** A line that begins with the node's id. */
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
