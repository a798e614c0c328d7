/**
 * Multi-raft, as in TiKV and CockroachDB. The key space is divided into ranges, each named by its first key.
 * A range is a Raft group (the unmodified core/raft) with replicas on three machines, which are called
 * stores.
 *
 *                 n1       n2       n3       n4       n5
 *     "" .. "k"   leader   replica  replica
 *     "k" .. "t"           replica  leader   replica  learner    <- moving from n2 to n5
 *     "t" ..      replica                    replica  leader
 *
 * A split goes through the range's log, so every replica splits its state at the same entry and starts the
 * new group locally. Moving a replica takes two membership changes: the new store joins as a learner, and
 * replaces the old one through joint consensus once it has caught up.
 *
 * A store works in rounds. In one round it collects the Ready of every range, appends all their updates to
 * its log file as one line, and syncs once. Messages to the same store are sent as one batch. Nothing is
 * acknowledged or applied before the sync.
 *
 * Invariants: every key is in exactly one range, and replicas that have applied the same entries are equal.
 */
import { type ByteString, fromBytes, fromText, toBytes, toText } from '../../core/base/bytes.ts';
import type { NodeId } from '../../core/base/ids.ts';
import {
  type ConfState,
  emptyConfState,
  type Entry,
  EntryType,
  type HardState,
  type Snapshot,
  type SnapshotMetadata,
} from '../../core/raft/entry.ts';
import { MemoryStorage } from '../../core/raft/log.ts';
import { ConfChangeType, makeConfChangeV2 } from '../../core/raft/membership.ts';
import { type Message, MessageType, messageTypeName } from '../../core/raft/message.ts';
import { RawNode } from '../../core/raft/node.ts';
import type { Ready } from '../../core/raft/ready.ts';
import { confChangeOf } from '../../core/raft/wire.ts';
import type { Machine, Program } from '../../sim/runtimes/callback/callback.ts';
import type { MachineView } from '../../sim/trace/machine_view.ts';
import { refused } from '../../sim/run/machines/process.ts';
import {
  applyCommand,
  type Command,
  contains,
  keysOf,
  type Range,
  type Reply,
  splitOff,
} from './percolator.ts';

const tickMs = 100;
const electionTicks = 10;
const replicasPerRange = 3;
/** A follower that lags by more entries than this gets a snapshot. */
const keptEntries = 50;

/**
 * An instruction to a range's leader from the placement driver, the client that decides when ranges split and
 * move.
 */
export type PlacementCommand =
  | { readonly op: 'split'; readonly key: string }
  | { readonly op: 'move'; readonly key: string; readonly from: number; readonly to: number };

/** A leader's report on its range, for the placement driver. */
export interface RangeReport {
  readonly start: string;
  readonly leader: number;
  readonly keys: number;
  readonly middle: string;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

type Proposal = Command | Extract<PlacementCommand, { op: 'split' }>;

/** The Raft state of one range that must be written to the log file, in JSON-compatible form. */
interface RangeUpdate {
  readonly start: string;
  readonly snapshot: { readonly metadata: SnapshotMetadata; readonly data: ByteString } | null;
  readonly hardState: HardState | null;
  readonly entries: readonly (Omit<Entry, 'data'> & { readonly data: ByteString })[];
}

type Part = readonly [start: string, message: Message];

export interface Batch {
  readonly type: string;
  readonly parts: readonly Part[];
}

const encoded = (value: unknown): ByteString => fromText(JSON.stringify(value));
const decoded = (bytes: Uint8Array): unknown => JSON.parse(toText(fromBytes(bytes)));

/** A range's in-memory log and its applied state. */
class RangeLog extends MemoryStorage {
  /**
   * The range's keys and values. Null if this store has received messages for the range, but no snapshot yet.
   */
  range: Range | null = null;
  applied = 0;
  confState: ConfState = emptyConfState;

  take({ snapshot, hardState, entries }: RangeUpdate): this {
    if (snapshot !== null) {
      const { metadata } = snapshot;
      const data = toBytes(snapshot.data);
      this.applySnapshot({ metadata, data });
      this.range = decoded(data) as Range;
      this.applied = metadata.index;
      this.confState = metadata.confState;
    }
    if (hardState !== null) this.setHardState(hardState);
    this.append(entries.map((entry) => ({ ...entry, data: toBytes(entry.data) })));
    return this;
  }

  /** Builds a snapshot on demand, when a follower needs one. */
  override snapshot(): Snapshot {
    const { applied: index, confState } = this;
    return {
      data: toBytes(encoded(this.range)),
      metadata: { index, term: this.term(index) as number, confState },
    };
  }
}

export interface Replica {
  readonly start: string;
  readonly log: RangeLog;
  readonly node: RawNode;
  /**
   * Pending client requests by log index. If the entry applied at that index has another term, the proposal
   * was lost.
   */
  readonly waiting: Map<number, { readonly term: number; readonly respond: (reply: Reply) => void }>;
}

export class Store implements Program {
  readonly replicas = new Map<string, Replica>();
  private readonly machine: Machine;
  private readonly entryMs: number;
  /** The initial state of new ranges that have not been written to the log file yet. */
  private unsaved: RangeUpdate[] = [];
  private isInRound = true;

  /**
   * `entryMs` is the virtual time that the store spends on writing each log entry, which limits its
   * throughput.
   */
  constructor(machine: Machine, entryMs = 0) {
    this.machine = machine;
    this.entryMs = entryMs;
    const logs = new Map<string, RangeLog>();
    for (const saved of (machine.disk.readText('log') ?? '').split('\n').flatMap(roundIn))
      logs.set(saved.start, (logs.get(saved.start) ?? new RangeLog()).take(saved));
    for (const [start, log] of logs) this.open(start, log);
    const voters = machine.members.slice(0, replicasPerRange) as NodeId[];
    this.createReplica({ start: '', end: null, clock: 0, cells: {} }, voters);
    // Sync first, because the data just read may exist only in the page cache.
    this.save([], () => {
      this.isInRound = false;
      this.tick();
    });
  }

  private open(start: string, log: RangeLog): Replica {
    const node = new RawNode({
      id: this.machine.number as NodeId,
      storage: log,
      appliedIndex: log.applied,
      electionTicks,
      heartbeatTicks: 2,
      checkQuorum: true,
      preVote: true,
      stepDownOnRemoval: true,
      random: this.machine.random,
      log: { enabled: () => false, line: () => undefined },
    });
    const replica = { start, log, node, waiting: new Map() };
    this.replicas.set(start, replica);
    return replica;
  }

  /**
   * Creates this store's replica of a new range. All voters start from the same snapshot at index 1. Returns
   * null if this store is not a voter. Also returns null if it already has a replica, because replacing that
   * would lose its vote and entries.
   */
  private createReplica(range: Range, voters: readonly NodeId[]): Replica | null {
    const { start } = range;
    if (this.replicas.has(start) || !voters.includes(this.machine.number as NodeId)) return null;
    const metadata = { index: 1, term: 1, confState: { ...emptyConfState, voters } };
    const hardState = { term: 1, vote: 0 as NodeId, commit: 1 };
    const saved = { start, snapshot: { metadata, data: encoded(range) }, hardState, entries: [] };
    this.unsaved.push(saved);
    return this.open(start, new RangeLog().take(saved));
  }

  // --- inputs

  private tick(): void {
    for (const { node } of this.replicas.values()) node.tick();
    this.round();
    this.show();
    this.machine.after(tickMs, () => this.tick());
  }

  /**
   * Reports the store's status to the viewer. The viewer shows only one role per machine, so this reports the
   * store's role in the first range, which issues the timestamps.
   */
  private show(): void {
    const { role = 'follower', term: epoch = 0, leader = 0 } = this.replicas.get('')?.node ?? {};
    const names = this.led().map(({ start }) => `"${start}"`);
    const words = `leads ${names.length === 0 ? 'no range' : `the ranges from ${names.join(', ')}`}`;
    this.machine.show({
      role: role === 'preCandidate' ? 'follower' : role,
      epoch,
      leader,
      description: words,
    });
  }

  inspect(): MachineView {
    const ranges = [...this.replicas.values()].flatMap(({ log: { range }, node }) => {
      const { voters, learners } = node.configuration;
      if (range === null || ![...voters, ...learners].includes(node.id)) return [];
      const locks = keysOf(range).filter((key) => range.cells[key]?.lock !== null);
      return [{ start: range.start, end: range.end, isLeader: node.role === 'leader', locks }];
    });
    return { ranges };
  }

  led(): Replica[] {
    return [...this.replicas.values()].filter(({ node }) => node.role === 'leader');
  }

  onMessage({ parts }: Batch): void {
    for (const [start, message] of parts)
      (this.replicas.get(start) ?? this.open(start, new RangeLog())).node.step(message);
    this.round();
  }

  onRequest(request: Command | PlacementCommand | 'report', respond: (response: unknown) => void): void {
    if (request === 'report') return respond(this.led().map(reportOf));
    const replica = this.replicaOf(request.key);
    if (replica === null || replica.node.leader === 0) return respond(refused);
    const { start, node, waiting } = replica;
    if (node.role !== 'leader') return respond({ start, leader: node.leader } satisfies Reply);
    if (request.op === 'move') respond(move(node, request.from as NodeId, request.to as NodeId));
    else if (node.propose(toBytes(encoded(request))) !== null) respond(refused);
    else waiting.set(node.lastIndex, { term: node.term, respond });
    this.round();
  }

  /**
   * Returns this store's replica of the range that contains `key`, or null. A lagging replica may still claim
   * keys that were split off, so the matching range with the highest start key wins.
   */
  private replicaOf(key: string): Replica | null {
    let found: Replica | null = null;
    for (const replica of this.replicas.values()) {
      const { range } = replica.log;
      if (range !== null && contains(range, key) && range.start >= (found?.start ?? '')) found = replica;
    }
    return found;
  }

  // --- rounds: handling the Readys of all ranges in one batch

  private round(): void {
    if (this.isInRound) return;
    const work = [...this.replicas.values()]
      .filter(({ node }) => node.hasReady())
      .map((replica) => {
        const ready = replica.node.ready();
        return { replica, ready, saved: savedOf(replica.start, ready) };
      });
    if (work.length === 0) return;
    this.isInRound = true;
    const send = (which: 'messages' | 'messagesAfterAppend'): void =>
      this.send(
        work.flatMap(({ replica, ready }) => ready[which].map((message): Part => [replica.start, message])),
      );
    const finish = (): void => {
      send('messagesAfterAppend');
      for (const { replica, ready, saved } of work) {
        if (saved !== null) replica.log.take(saved);
        for (const entry of ready.committedEntries) this.apply(replica, entry);
        replica.node.advance();
      }
      this.isInRound = false;
      this.round();
    };
    send('messages');
    const changed = work.flatMap(({ saved }) => saved ?? []);
    if (changed.length === 0) finish();
    else this.save(changed, finish);
  }

  /**
   * Appends the updates to the log file as one line, syncs it, and calls `then`. After a failed sync the
   * disk's contents are unknown, so `then` is never called and the store stops making progress.
   */
  private save(changed: readonly RangeUpdate[], then: () => void): void {
    const { disk, after } = this.machine;
    const workMs = changed.reduce((sum, { entries }) => sum + entries.length * this.entryMs, 0);
    disk.append('log', `\n${JSON.stringify([...this.unsaved, ...changed])}\n`);
    this.unsaved = [];
    disk.sync('log', (error) => {
      if (error === null) after(workMs, then);
    });
  }

  private send(all: readonly Part[]): void {
    for (const to of this.machine.members) {
      const parts = all.filter(([, message]) => message.to === to);
      const [first] = parts;
      if (first !== undefined)
        this.machine.send(to, { type: messageTypeName(first[1].type), parts } satisfies Batch);
    }
    // Report success at once. If the snapshot is lost, the follower rejects the next append and gets another.
    for (const [start, { type, to }] of all)
      if (type === MessageType.snap) this.replicas.get(start)?.node.reportSnapshot(to, 'finish');
  }

  private apply(replica: Replica, entry: Entry): void {
    const { start, log, node, waiting } = replica;
    const client = waiting.get(entry.index);
    waiting.delete(entry.index);
    log.applied = entry.index;
    if (entry.index % keptEntries === 0) log.compact(entry.index - keptEntries);
    if (entry.type !== EntryType.normal) log.confState = node.applyConfChange(confChangeOf(entry));
    else if (entry.data.length > 0) {
      const outcome = this.outcomeOf(replica, decoded(entry.data) as Proposal);
      if (client?.term === entry.term) client.respond({ start, leader: node.leader, ...outcome });
    }
  }

  private outcomeOf({ log, node }: Replica, proposal: Proposal): Pick<Reply, 'result'> {
    const range = log.range as Range;
    // A split may have been applied since this entry was proposed.
    if (!contains(range, proposal.key)) return {};
    if (proposal.op !== 'split') return { result: applyCommand(range, proposal) };
    const { voters, learners, votersOutgoing } = log.confState;
    if (proposal.key === range.start || learners.length + votersOutgoing.length > 0) return {};
    const created = this.createReplica(splitOff(range, proposal.key), voters);
    // Campaign shortly, once the other replicas have split too, instead of waiting for an election timeout.
    if (node.role === 'leader') this.machine.after(tickMs / 5, () => created?.node.campaign());
    return { result: {} };
  }
}

/**
 * Takes the next step of a replica move and returns a status string. Raft ignores a membership change while
 * another is pending.
 */
function move(node: RawNode, from: NodeId, to: NodeId): string {
  const { config, progress, commitIndex } = node.status();
  if (config.outgoing.length > 0 || !config.voters.includes(from) || config.voters.includes(to))
    return 'not now';
  if (config.learners.length === 0) {
    node.proposeConfChange(makeConfChangeV2([{ type: ConfChangeType.addLearnerNode, nodeId: to }]));
    return 'it learns';
  }
  const match = progress.find(({ id }) => id === to)?.match ?? 0;
  if (match === 0 || match < commitIndex - keptEntries) return 'not now';
  if (from === node.id) {
    node.transferLeader(config.voters.find((voter) => voter !== from) ?? from);
    return 'another leads';
  }
  const changes = [
    { type: ConfChangeType.addNode, nodeId: to },
    { type: ConfChangeType.removeNode, nodeId: from },
  ];
  node.proposeConfChange(makeConfChangeV2(changes));
  return 'moved';
}

function reportOf({ start, log, node }: Replica): RangeReport {
  const keys = keysOf(log.range as Range);
  const { voters, learners } = log.confState;
  return {
    start,
    leader: node.id,
    keys: keys.length,
    middle: keys[keys.length >> 1] ?? start,
    voters,
    learners,
  };
}

/** Returns the parts of a Ready that must be persisted, or null if there are none. */
function savedOf(start: string, { snapshot, hardState, entries }: Ready): RangeUpdate | null {
  if (snapshot === null && hardState === null && entries.length === 0) return null;
  return {
    start,
    snapshot: snapshot === null ? null : { metadata: snapshot.metadata, data: fromBytes(snapshot.data) },
    hardState,
    entries: entries.map((entry) => ({ ...entry, data: fromBytes(entry.data) })),
  };
}

/**
 * Parses one line of the store's log file into the range updates that were saved together. Returns nothing
 * for a line torn by a power loss. Skipping it is safe, because its sync never finished, so the store never
 * acknowledged its contents.
 */
function roundIn(line: string): readonly RangeUpdate[] {
  try {
    return line.startsWith('[{"start"') ? (JSON.parse(line) as RangeUpdate[]) : [];
  } catch {
    return [];
  }
}
