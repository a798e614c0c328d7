/**
 * One raft node, driven from outside. Nothing happens between the calls, and no call waits:
 *
 *     node.tick()                        for each unit of time that has passed
 *     node.step(message)                 for each message from a peer
 *     node.propose(data)                 for each request of a client
 *     while (node.hasReady()) {
 *       const ready = node.ready();      what is to be written, sent and applied, and what waits for what: see `Ready`
 *       ...                              do it
 *       node.advance();                  it is done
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
import { applyConfChange, type Handover, hasReady, makeHandover, type Ready, takeReady } from './ready.ts';
import { step, tick } from './step.ts';
import { encodeConfChange, encodeConfChangeV2 } from './wire.ts';

export class RawNode {
  /** The node's whole state: plain data besides the ports in `settings`. */
  readonly raft: Raft;
  private readonly handover: Handover;

  /** Restores the node from its storage. Throws RangeError for a configuration that can't work. */
  constructor(config: Config) {
    this.raft = makeRaft(config);
    const own = this.raft.progress.get(this.raft.id);
    this.raft.isLearner = own !== undefined && own.isLearner;
    logConfiguration(this.raft);
    becomeFollower(this.raft, this.raft.term, noNode);
    logStart(this.raft);
    this.handover = makeHandover(this.raft);
  }

  get id(): NodeId {
    return this.raft.id;
  }

  get term(): number {
    return this.raft.term;
  }

  /** 0 if it has voted for nobody in its term. */
  get vote(): NodeId {
    return this.raft.vote;
  }

  get role(): RoleName {
    return this.raft.role.kind;
  }

  /** 0 if unknown. */
  get leader(): NodeId {
    return leaderOf(this.raft);
  }

  /** To whom this leader hands over; 0: to nobody. */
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

  /** One tick of the node's clock has passed. */
  tick(): void {
    tick(this.raft);
  }

  /** Campaigns now, whatever the timer says. */
  campaign(): void {
    step(this.raft, makePlain(MessageType.hup, noNode, noNode, 0));
  }

  /** Proposes an entry; a follower passes it to its leader. No error does not mean that it will be committed. */
  propose(data: Uint8Array): RaftError | null {
    return step(this.raft, makeProp(noNode, this.raft.id, [makeEntry(0, 0, EntryType.normal, data)]));
  }

  /** Proposes a conf change. The leader voids it if another one is pending: it then passes as an empty entry. */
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

  /** Takes a message from a peer, or from the own disk and state machine with asynchronous storage. */
  step(message: Message): RaftError | null {
    const { type, from } = message;
    const isFromPeer = !isLocalTarget(from);
    if (isFromPeer && isLocalType(type)) return stepLocalMessageError;
    if (isFromPeer && isResponseType(type) && !this.raft.progress.has(from)) return stepPeerNotFoundError;
    return step(this.raft, message);
  }

  hasReady(): boolean {
    return hasReady(this.raft, this.handover);
  }

  /**
   * Hands over what is to be done. With synchronous storage the next one may be taken only after `advance`; with asynchronous
   * storage at any time.
   */
  ready(): Ready {
    assert(this.handover.stepsOnAdvance.length === 0, 'the last Ready was not followed by advance');
    return takeReady(this.raft, this.handover);
  }

  /** The last Ready is done: written, synced, applied and sent. Synchronous storage only. */
  advance(): void {
    assert(!this.raft.settings.asyncStorageWrites, 'advance is not used with asynchronous storage');
    const steps = this.handover.stepsOnAdvance;
    if (steps.length === 0) return;
    this.handover.stepsOnAdvance = [];
    for (const message of steps) step(this.raft, message);
  }

  /** Asks for a linearizable read. The answer comes as a read state with this context, or never: then ask again. */
  readIndex(context: ByteString): void {
    step(this.raft, makeReadIndex(noNode, noNode, context));
  }

  /** Asks the leader to hand over to `id`. */
  transferLeader(id: NodeId): void {
    step(this.raft, makePlain(MessageType.transferLeader, noNode, id, 0));
  }

  /** The application knows that the leader is gone: vote for others before the timeout passes. */
  forgetLeader(): void {
    step(this.raft, makePlain(MessageType.forgetLeader, noNode, noNode, 0));
  }

  /** The last message to a peer could not be delivered. */
  reportUnreachable(id: NodeId): void {
    step(this.raft, makePlain(MessageType.unreachable, noNode, id, 0));
  }

  /** How the sending of a snapshot ended. */
  reportSnapshot(id: NodeId, outcome: 'finish' | 'failure'): void {
    step(this.raft, makeSnapStatus(id, outcome === 'failure'));
  }

  /** Starts a new cluster on an empty storage; see `bootstrap`. */
  bootstrap(peers: readonly Peer[]): void {
    // Whatever hard state there is counts as not written, so that the first Ready asks to write it.
    this.handover.hardState = emptyHardState;
    bootstrap(this.raft, peers);
  }
}

interface Peer {
  readonly id: NodeId;
  /** Travels in the conf change that adds the peer: the member's name and addresses. */
  readonly context?: Uint8Array;
}

/**
 * Starts a new cluster on an empty storage: every member begins with the same log, one conf change per peer, already committed.
 * Throws if the log is not empty.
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
  // Take effect now, so that the node may campaign at once; applying them again later changes nothing.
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

/** A node as it is now, for people and checkers. */
export interface Status {
  readonly id: NodeId;
  readonly term: number;
  readonly vote: NodeId;
  readonly role: RoleName;
  /** 0 if unknown. */
  readonly leader: NodeId;
  /** 0 outside of a leadership transfer. */
  readonly transferee: NodeId;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly config: Configuration;
  /** Ascending by id; empty unless the node leads. Copies. */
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
