import { assert } from '../../../core/base/assert.ts';
import { fromBytes, fromText, toBytes } from '../../../core/base/bytes.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import type { Config } from '../../../core/raft/config.ts';
import {
  type ConfState,
  emptyConfState,
  emptyHardState,
  type Entry,
  EntryType,
  type HardState,
  type Snapshot,
} from '../../../core/raft/entry.ts';
import { MemoryStorage, RaftError } from '../../../core/raft/log.ts';
import {
  isLocalTarget,
  type Message,
  MessageType,
  type StorageAppendMessage,
  type StorageApplyMessage,
} from '../../../core/raft/message.ts';
import { RawNode } from '../../../core/raft/node.ts';
import type { Ready } from '../../../core/raft/ready.ts';
import { confChangeOf } from '../../../core/raft/wire.ts';
import type { RaftSafetyChecker } from './safety.ts';

const keptEntries = 3;
const firstIndex = 2;

/**
 * The test's state machine. It keeps a digest of all applied entries, so that two nodes' states can be
 * compared as strings.
 */
interface Machine {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  readonly digest: string;
}

/** A log whose snapshots come from the state machine. */
class NodeStorage extends MemoryStorage {
  make: () => Snapshot | RaftError;

  constructor(make: () => Snapshot | RaftError) {
    super();
    this.make = make;
  }

  override snapshot(): Snapshot | RaftError {
    return this.make();
  }
}

/** The synced state, which survives a crash. */
interface DurableState {
  hardState: HardState;
  snapshot: Snapshot | null;
  entries: Entry[];
}

export interface NodeParts {
  readonly checker: RaftSafetyChecker;
  send(message: Message): void;
}

export class ClusterNode {
  readonly id: NodeId;
  raw: RawNode;
  private storage: MemoryStorage;
  private machine: Machine;
  private readonly config: Omit<Config, 'id' | 'storage' | 'electionTicks' | 'heartbeatTicks'>;
  private readonly parts: NodeParts;
  private readonly durable: DurableState;
  /** Writes that have not been synced yet. Each is a function that makes its write durable. */
  private unsynced: (() => void)[] = [];
  private inWork: Ready | null = null;
  private appendWork: StorageAppendMessage[] = [];
  private applyWork: StorageApplyMessage[] = [];
  private localResponses: Message[] = [];

  constructor(id: NodeId, config: ClusterNode['config'], confState: ConfState | null, parts: NodeParts) {
    this.id = id;
    this.config = config;
    this.parts = parts;
    const metadata = { confState: confState ?? emptyConfState, index: firstIndex, term: 1 };
    const snapshot = confState === null ? null : { data: toBytes(fromText('start')), metadata };
    this.durable = { hardState: emptyHardState, snapshot, entries: [] };
    [this.storage, this.machine, this.raw] = this.boot();
  }

  private boot(): [MemoryStorage, Machine, RawNode] {
    const { hardState, snapshot, entries } = this.durable;
    const storage = new NodeStorage(() => this.makeSnapshot());
    if (snapshot !== null) storage.applySnapshot(snapshot);
    storage.append(entries);
    storage.setHardState(hardState);
    const machine: Machine =
      snapshot === null
        ? { index: 0, term: 0, confState: emptyConfState, digest: 'start' }
        : { ...snapshot.metadata, digest: fromBytes(snapshot.data) };
    const ticks = { electionTicks: 3, heartbeatTicks: 1 };
    const own = { id: this.id, storage, appliedIndex: machine.index };
    return [storage, machine, new RawNode({ ...this.config, ...ticks, ...own })];
  }

  /** Loses everything that was not synced, and starts again. */
  crash(): void {
    this.unsynced = [];
    this.inWork = null;
    this.appendWork = [];
    this.applyWork = [];
    this.localResponses = [];
    [this.storage, this.machine, this.raw] = this.boot();
    this.parts.checker.crashes++;
  }

  private makeSnapshot(): Snapshot {
    const { index, term, confState, digest } = this.machine;
    return { data: toBytes(fromText(digest)), metadata: { index, term, confState } };
  }

  /** Snapshots the state machine and compacts the log, keeping a few entries for slow followers. */
  compact(): void {
    const { index } = this.machine;
    const snapshot = this.makeSnapshot();
    // Compact only below Raft's own applied index, because Raft may still read entries that it does not know
    // to be applied.
    const to = Math.min(index, this.raw.appliedIndex) - keptEntries;
    if (index > this.storage.lastIndex() || to <= this.storage.firstIndex() || to < firstIndex) return;
    const made = this.storage.createSnapshot(index, snapshot.metadata.confState, snapshot.data);
    // Creating the snapshot fails if nothing was applied since the previous snapshot.
    if (made instanceof RaftError) return;
    this.storage.compact(to);
    // Once the snapshot is durable, a restart reads only the entries after it.
    this.unsynced.push(() => {
      this.durable.snapshot = snapshot;
      this.durable.entries = this.durable.entries.filter((entry) => entry.index > index);
    });
  }

  hasWork(): boolean {
    const isWaiting = this.inWork !== null || this.appendWork.length + this.applyWork.length > 0;
    return isWaiting || this.localResponses.length > 0 || this.raw.hasReady();
  }

  /**
   * Performs one unit of the node's pending work: handling a Ready, syncing the log, or applying a batch of
   * entries.
   */
  workOnce(): void {
    const localResponse = this.localResponses.shift();
    const append = this.appendWork[0];
    const apply = this.applyWork[0];
    if (this.inWork !== null) this.finish(this.inWork);
    else if (localResponse !== undefined) this.raw.step(localResponse);
    else if (this.raw.hasReady()) this.begin(this.raw.ready());
    else if (append !== undefined) this.doAppend(append);
    else if (apply !== undefined) this.doApply(apply);
  }

  private begin(ready: Ready): void {
    if (this.config.asyncStorageWrites === true) {
      for (const message of ready.messages) this.route(message);
      return;
    }
    const { entries, hardState, snapshot } = ready;
    if (ready.snapshot === null) this.apply(ready.committedEntries);
    for (const message of ready.messages) this.parts.send(message);
    this.write(hardState, entries, snapshot);
    if (ready.mustSync || snapshot !== null) this.inWork = ready;
    else this.complete(ready);
  }

  private finish(ready: Ready): void {
    this.sync();
    this.inWork = null;
    this.complete(ready);
  }

  private complete(ready: Ready): void {
    for (const message of ready.messagesAfterAppend) this.parts.send(message);
    this.raw.advance();
  }

  private write(hardState: HardState | null, entries: readonly Entry[], snapshot: Snapshot | null): void {
    if (snapshot !== null) this.restore(snapshot);
    if (hardState !== null) this.storage.setHardState(hardState);
    this.storage.append(entries);
    this.unsynced.push(() => {
      if (snapshot !== null) {
        this.durable.snapshot = snapshot;
        this.durable.entries = [];
      }
      const first = entries[0];
      if (first !== undefined) {
        const kept = this.durable.entries.filter((entry) => entry.index < first.index);
        this.durable.entries = [...kept, ...entries];
      }
      if (hardState !== null) this.durable.hardState = hardState;
    });
  }

  private sync(): void {
    for (const write of this.unsynced.splice(0)) write();
  }

  private restore(snapshot: Snapshot): void {
    assert(this.storage.applySnapshot(snapshot) === null, 'a received snapshot is new');
    this.machine = { ...snapshot.metadata, digest: fromBytes(snapshot.data) };
    this.parts.checker.applied(this.machine.index, this.machine.digest);
    this.parts.checker.snapshots++;
  }

  private apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const { index, term, data } = entry;
      // Skip entries that a snapshot already covered while they were waiting to be applied.
      if (index <= this.machine.index) continue;
      assert(index === this.machine.index + 1, 'entries are applied one after the other');
      let { confState } = this.machine;
      if (entry.type !== EntryType.normal) {
        const before = confState;
        confState = this.raw.applyConfChange(confChangeOf(entry));
        this.parts.checker.reconfigured(before, confState);
      }
      const content = entry.type === EntryType.normal ? fromBytes(data) : 'conf';
      const digest = `${hash(this.machine.digest)}/${index}:${term}:${content}`;
      this.machine = { index, term, confState, digest };
      this.parts.checker.applied(index, digest);
    }
  }

  private route(message: Message): void {
    if (message.type === MessageType.storageAppend) this.appendWork.push(message);
    else if (message.type === MessageType.storageApply) this.applyWork.push(message);
    else this.parts.send(message);
  }

  private doAppend(work: StorageAppendMessage): void {
    this.appendWork.shift();
    const { term, vote, commit, entries, snapshot, responses } = work;
    this.write(term === 0 ? null : { term, vote, commit }, entries, snapshot);
    this.sync();
    this.respond(responses);
  }

  private doApply(work: StorageApplyMessage): void {
    this.applyWork.shift();
    this.apply(work.entries);
    this.respond(work.responses);
  }

  private respond(responses: readonly Message[]): void {
    for (const response of responses) {
      if (response.to === this.id || isLocalTarget(response.from)) this.localResponses.push(response);
      else this.parts.send(response);
    }
  }
}

function hash(text: string): number {
  let value = 0;
  for (let i = 0; i < text.length; i++) value = (Math.imul(value, 31) + text.charCodeAt(i)) | 0;
  return value;
}
