/**
 * Many raft groups, as TiKV and CockroachDB have them. The keys are cut into ranges; each range is a raft group (core/raft, as it is) with replicas
 * on three of the stores, and is named by its first key.
 *
 *                 n1       n2       n3       n4       n5
 *     "" .. "k"   leader   replica  replica
 *     "k" .. "t"           replica  leader   replica  learner    <- on its way from n2 to n5
 *     "t" ..      replica                    replica  leader
 *
 * A split goes through the range's own log: every replica cuts its state at the same entry, and the new group begins on the spot. A replica moves
 * in two changes: the new store learns, and when it has caught up it takes the old one's place (joint consensus).
 *
 * All groups of a store work in common rounds: one line in its log, one sync, one message to each other store. Nothing is promised or applied before
 * that sync. What must never happen: a key in two ranges or in none, or two replicas that differ behind the same entry.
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
import { refused } from '../../sim/run/clients.ts';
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
/** Who lacks more entries than these gets a snapshot. */
const keptEntries = 50;

/** What the placement driver asks of a range's leader. */
export type Order =
  | { readonly op: 'split'; readonly key: string }
  | { readonly op: 'move'; readonly key: string; readonly from: number; readonly to: number };

/** What a store tells the placement driver of a range that it leads. */
export interface Report {
  readonly start: string;
  readonly leader: number;
  readonly keys: number;
  readonly middle: string;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

type Proposal = Command | Extract<Order, { op: 'split' }>;

/** What a round keeps of one range, as JSON can hold it. */
interface Saved {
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

/** A range's log in memory, and the state that it has led to. */
class RangeLog extends MemoryStorage {
  /** Null: this store has only heard of the range, and waits for a snapshot. */
  range: Range | null = null;
  applied = 0;
  confState: ConfState = emptyConfState;

  take({ snapshot, hardState, entries }: Saved): this {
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

  /** Made when a follower needs one. */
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
  /** Clients, by the index of what was proposed for them. An entry of another term there is not theirs. */
  readonly waiting: Map<number, { readonly term: number; readonly answer: (reply: Reply) => void }>;
}

export class Store implements Program {
  readonly replicas = new Map<string, Replica>();
  private readonly machine: Machine;
  private readonly entryMs: number;
  /** Ranges that have begun since the last round. */
  private unsaved: Saved[] = [];
  private isInRound = true;

  /** `entryMs`: the work that each entry is for a store. It is what bounds a store's capacity. */
  constructor(machine: Machine, entryMs = 0) {
    this.machine = machine;
    this.entryMs = entryMs;
    const logs = new Map<string, RangeLog>();
    for (const saved of (machine.disk.readText('log') ?? '').split('\n').flatMap(roundIn))
      logs.set(saved.start, (logs.get(saved.start) ?? new RangeLog()).take(saved));
    for (const [start, log] of logs) this.open(start, log);
    const voters = machine.members.slice(0, replicasPerRange) as NodeId[];
    this.found({ start: '', end: null, clock: 0, cells: {} }, voters);
    // What was read may be in the page cache only.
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

  /** A group begins behind an entry 1 that all its voters have. One that this store knows already keeps what it has promised. */
  private found(range: Range, voters: readonly NodeId[]): Replica | null {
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

  /** Its lane has one role: the one in the first range, which gives out the timestamps. */
  private show(): void {
    const { role = 'follower', term: epoch = 0, leader = 0 } = this.replicas.get('')?.node ?? {};
    const names = this.led().map(({ start }) => `"${start}"`);
    const words = `leads ${names.length === 0 ? 'no range' : `the ranges from ${names.join(', ')}`}`;
    this.machine.show({ role: role === 'preCandidate' ? 'follower' : role, epoch, leader, words });
  }

  led(): Replica[] {
    return [...this.replicas.values()].filter(({ node }) => node.role === 'leader');
  }

  onMessage({ parts }: Batch): void {
    for (const [start, message] of parts)
      (this.replicas.get(start) ?? this.open(start, new RangeLog())).node.step(message);
    this.round();
  }

  onRequest(request: Command | Order | 'report', answer: (response: unknown) => void): void {
    if (request === 'report') return answer(this.led().map(reportOf));
    const replica = this.replicaOf(request.key);
    if (replica === null || replica.node.leader === 0) return answer(refused);
    const { start, node, waiting } = replica;
    if (node.role !== 'leader') return answer({ start, leader: node.leader } satisfies Reply);
    if (request.op === 'move') answer(move(node, request.from as NodeId, request.to as NodeId));
    else if (node.propose(toBytes(encoded(request))) !== null) answer(refused);
    else waiting.set(node.lastIndex, { term: node.term, answer });
    this.round();
  }

  /** A replica that lags may still hold keys that were split off: the range that begins last knows best. */
  private replicaOf(key: string): Replica | null {
    let found: Replica | null = null;
    for (const replica of this.replicas.values()) {
      const { range } = replica.log;
      if (range !== null && contains(range, key) && range.start >= (found?.start ?? '')) found = replica;
    }
    return found;
  }

  // --- rounds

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

  /** After a sync that failed nobody knows what the disk holds: no further round begins. */
  private save(changed: readonly Saved[], then: () => void): void {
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
    // If it is lost, the follower refuses the next append and gets another.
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
      if (client?.term === entry.term) client.answer({ start, leader: node.leader, ...outcome });
    }
  }

  private outcomeOf({ log, node }: Replica, proposal: Proposal): Pick<Reply, 'result'> {
    const range = log.range as Range;
    // A split may have come between its proposal and now.
    if (!contains(range, proposal.key)) return {};
    if (proposal.op !== 'split') return { result: applyCommand(range, proposal) };
    const { voters, learners, votersOutgoing } = log.confState;
    if (proposal.key === range.start || learners.length + votersOutgoing.length > 0) return {};
    const born = this.found(splitOff(range, proposal.key), voters);
    // By then the others have split, too; and nobody waits for an election timeout.
    if (node.role === 'leader') this.machine.after(tickMs / 5, () => born?.node.campaign());
    return { result: {} };
  }
}

/** The next step of a move, in words. Raft voids a change while another is under way. */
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

function reportOf({ start, log, node }: Replica): Report {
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

/** Null: nothing to keep. */
function savedOf(start: string, { snapshot, hardState, entries }: Ready): Saved | null {
  if (snapshot === null && hardState === null && entries.length === 0) return null;
  return {
    start,
    snapshot: snapshot === null ? null : { metadata: snapshot.metadata, data: fromBytes(snapshot.data) },
    hardState,
    entries: entries.map((entry) => ({ ...entry, data: fromBytes(entry.data) })),
  };
}

/** A line that a power loss has torn is a round that never ended: nothing rests on it. */
function roundIn(line: string): readonly Saved[] {
  try {
    return line.startsWith('[{"start"') ? (JSON.parse(line) as Saved[]) : [];
  } catch {
    return [];
  }
}
