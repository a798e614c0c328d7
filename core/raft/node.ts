/**
 * A Raft node, driven entirely by its caller. It does nothing between calls, and no call blocks:
 *
 *     node.tick()                      on every clock tick
 *     node.step(message)               for each message from a peer
 *     node.propose(data)               for each client request
 *     while (node.hasReady()) {
 *       const ready = node.ready();    what to persist, send and apply: see `Ready`
 *       ...                            do that work
 *       node.advance();                report that it is done
 *     }
 */
import { assert } from '../base/assert.ts';
import { type ByteString, emptyBytes } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import type { Config } from './config.ts';
import { type ConfState, emptyHardState, EntryType, makeEntry } from './entry.ts';
import { appendToLog, lastIndex, lastTerm, type RaftError } from './log.ts';
import {
  type ConfChange,
  ConfChangeType,
  type ConfChangeV2,
  type Configuration,
  isV2,
  makeConfChange,
} from './membership.ts';
import {
  isLocalTarget,
  isLocalType,
  isResponseType,
  makePlain,
  makeProp,
  makeReadIndex,
  makeSnapStatus,
  type Message,
  MessageType,
} from './message.ts';
import { cloneInflights, type Progress } from './progress.ts';
import { jointIds } from './quorum.ts';
import {
  becomeFollower,
  hex,
  isLogged,
  leaderOf,
  logConfiguration,
  makeRaft,
  type Raft,
  type RoleName,
  stepLocalMessageError,
  stepPeerNotFoundError,
} from './raft.ts';
import {
  applyConfChange,
  type ReadyTracker,
  hasReady,
  makeReadyTracker,
  type Ready,
  takeReady,
} from './ready.ts';
import { step, tick } from './step.ts';
import { encodeConfChange, encodeConfChangeV2 } from './wire.ts';

export class RawNode {
  /** The node's entire state. It is plain data except for the ports in `settings`. */
  readonly raft: Raft;
  private readonly tracker: ReadyTracker;

  /** Restores the node from its storage. Throws RangeError for an invalid configuration. */
  constructor(config: Config) {
    this.raft = makeRaft(config);
    const own = this.raft.progress.get(this.raft.id);
    this.raft.isLearner = own !== undefined && own.isLearner;
    logConfiguration(this.raft);
    becomeFollower(this.raft, this.raft.term, noNode);
    logStart(this.raft);
    this.tracker = makeReadyTracker(this.raft);
  }

  get id(): NodeId {
    return this.raft.id;
  }

  get term(): number {
    return this.raft.term;
  }

  /** The candidate this node voted for in the current term, or 0. */
  get vote(): NodeId {
    return this.raft.vote;
  }

  get role(): RoleName {
    return this.raft.role.kind;
  }

  /** The current leader, or 0 if unknown. */
  get leader(): NodeId {
    return leaderOf(this.raft);
  }

  /** The target of the leadership transfer in progress, or 0. */
  get transferee(): NodeId {
    const { role } = this.raft;
    return role.kind === 'leader' ? role.transferee : noNode;
  }

  get configuration(): Configuration {
    return this.raft.config;
  }

  get commitIndex(): number {
    return this.raft.raftLog.committed;
  }

  get appliedIndex(): number {
    return this.raft.raftLog.applied;
  }

  get lastIndex(): number {
    return lastIndex(this.raft.raftLog);
  }

  status(): Status {
    return statusOf(this.raft);
  }

  /** Advances the node's logical clock by one tick. */
  tick(): void {
    tick(this.raft);
  }

  /** Makes the election timeout elapse now. It has no effect on a leader. */
  timeOut(): void {
    const { raft } = this;
    if (raft.role.kind === 'leader') return;
    raft.electionElapsed = raft.randomizedElectionTimeout;
    tick(raft);
  }

  /** Starts a campaign without waiting for the election timeout. */
  campaign(): void {
    step(this.raft, makePlain(MessageType.hup, noNode, noNode, 0));
  }

  /**
   * Proposes an entry. A follower forwards it to the leader. Returns an error if the proposal was dropped,
   * otherwise null. Null does not guarantee that the entry will commit.
   */
  propose(data: Uint8Array): RaftError | null {
    return step(this.raft, makeProp(noNode, this.raft.id, [makeEntry(0, 0, EntryType.normal, data)]));
  }

  /** Proposes a conf change. If another one is pending, the leader replaces it with an empty entry. */
  proposeConfChange(change: ConfChange | ConfChangeV2): RaftError | null {
    const { ids } = this.raft.settings;
    const entry = isV2(change)
      ? makeEntry(0, 0, EntryType.confChangeV2, encodeConfChangeV2(change, ids))
      : makeEntry(0, 0, EntryType.confChange, encodeConfChange(change, ids));
    return step(this.raft, makeProp(noNode, noNode, [entry]));
  }

  /** To be called for each committed conf change. Returns the configuration to store with snapshots. */
  applyConfChange(change: ConfChange | ConfChangeV2): ConfState {
    return applyConfChange(this.raft, change);
  }

  /** Processes a message from a peer or, with asynchronous storage, from the local disk or state machine. */
  step(message: Message): RaftError | null {
    const { type, from } = message;
    const isFromPeer = !isLocalTarget(from);
    if (isFromPeer && isLocalType(type)) return stepLocalMessageError;
    if (isFromPeer && isResponseType(type) && !this.raft.progress.has(from)) return stepPeerNotFoundError;
    return step(this.raft, message);
  }

  hasReady(): boolean {
    return hasReady(this.raft, this.tracker);
  }

  /**
   * Returns the pending work. With synchronous storage, call `advance` before calling this again. With
   * asynchronous storage it can be called at any time.
   */
  ready(): Ready {
    assert(this.tracker.stepsOnAdvance.length === 0, 'the last Ready was not followed by advance');
    return takeReady(this.raft, this.tracker);
  }

  /** Reports that the last Ready has been written, synced, applied and sent. Synchronous storage only. */
  advance(): void {
    assert(!this.raft.settings.asyncStorageWrites, 'advance is not used with asynchronous storage');
    const steps = this.tracker.stepsOnAdvance;
    if (steps.length === 0) return;
    this.tracker.stepsOnAdvance = [];
    for (const message of steps) step(this.raft, message);
  }

  /**
   * Requests a linearizable read. A later Ready has a `ReadState` with this context. The request can be lost,
   * so the caller must retry.
   */
  readIndex(context: ByteString): void {
    step(this.raft, makeReadIndex(noNode, noNode, context));
  }

  /** Asks the leader to transfer leadership to `id`. */
  transferLeader(id: NodeId): void {
    step(this.raft, makePlain(MessageType.transferLeader, noNode, id, 0));
  }

  /**
   * Reports that the leader is known to be down, so this node may grant votes before its election timeout.
   */
  forgetLeader(): void {
    step(this.raft, makePlain(MessageType.forgetLeader, noNode, noNode, 0));
  }

  /** Reports that the last message to a peer could not be delivered. */
  reportUnreachable(id: NodeId): void {
    step(this.raft, makePlain(MessageType.unreachable, noNode, id, 0));
  }

  /** Reports the outcome of sending a snapshot to a peer. */
  reportSnapshot(id: NodeId, outcome: 'finish' | 'failure'): void {
    step(this.raft, makeSnapStatus(id, outcome === 'failure'));
  }

  /**
   * Starts a new cluster on an empty storage, with `peers` as its voters. Every initial member must call this
   * with the same list.
   */
  bootstrap(peers: readonly Peer[]): void {
    // Reset the last reported hard state, so that the first Ready includes it.
    this.tracker.hardState = emptyHardState;
    bootstrap(this.raft, peers);
  }
}

interface Peer {
  readonly id: NodeId;
  /** Stored in the conf change that adds the peer. Holds the member's name and addresses. */
  readonly context?: Uint8Array;
}

/**
 * Starts a new cluster on an empty storage: every member begins with the same log, one conf change per peer,
 * already committed. Throws if the log is not empty.
 */
function bootstrap(raft: Raft, peers: readonly Peer[]): void {
  assert(peers.length > 0, 'must provide at least one peer to Bootstrap');
  assert(raft.settings.storage.lastIndex() === 0, "can't bootstrap a nonempty Storage");
  becomeFollower(raft, 1, noNode);
  const changes = peers.map(({ id, context }) =>
    makeConfChange(ConfChangeType.addNode, id, context ?? emptyBytes),
  );
  const entries = changes.map((change, position) =>
    makeEntry(1, position + 1, EntryType.confChange, encodeConfChange(change, raft.settings.ids)),
  );
  appendToLog(raft.raftLog, entries);
  raft.raftLog.committed = entries.length;
  // Apply the changes now, so that the node can campaign immediately. Applying them again later is a no-op.
  for (const change of changes) applyConfChange(raft, change);
}

function logStart(raft: Raft): void {
  if (!isLogged(raft, 'info')) return;
  const { committed, applied } = raft.raftLog;
  const peers = jointIds(raft.config).map(hex);
  const last = `lastindex: ${lastIndex(raft.raftLog)}, lastterm: ${lastTerm(raft.raftLog)}`;
  const state = `term: ${raft.term}, commit: ${committed}, applied: ${applied}, ${last}`;
  raft.settings.log.line('info', `newRaft ${hex(raft.id)} [peers: [${peers.join(',')}], ${state}]`);
}

/** A point-in-time copy of a node's state, for display and for checkers. */
export interface Status {
  readonly id: NodeId;
  readonly term: number;
  readonly vote: NodeId;
  readonly role: RoleName;
  /** The current leader, or 0 if unknown. */
  readonly leader: NodeId;
  /** The target of the leadership transfer in progress, or 0. */
  readonly transferee: NodeId;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly config: Configuration;
  /** A copy of each member's progress, sorted by id. Empty unless the node is the leader. */
  readonly progress: readonly Progress[];
}

function statusOf(raft: Raft): Status {
  const { role } = raft;
  const isLeader = role.kind === 'leader';
  return {
    id: raft.id,
    term: raft.term,
    vote: raft.vote,
    role: role.kind,
    leader: leaderOf(raft),
    transferee: isLeader ? role.transferee : noNode,
    commitIndex: raft.raftLog.committed,
    appliedIndex: raft.raftLog.applied,
    lastIndex: lastIndex(raft.raftLog),
    config: raft.config,
    progress: isLeader
      ? [...raft.progress.values()].map((one) => ({ ...one, inflights: cloneInflights(one.inflights) }))
      : [],
  };
}
