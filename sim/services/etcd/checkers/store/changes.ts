/**
 * The store's changes, reconstructed from a history's responses. The watch checks compare events with them.
 */
import { lowerBound } from '../../../../../core/base/binary_search.ts';
import { type ByteString, emptyByteString } from '../../../../../core/base/bytes.ts';
import { type LeaseId, noLease } from '../history/etcd_history.ts';
import type { KeyTable } from './key_table.ts';
import type { IndexedHistory } from './indexed_history.ts';
import { Replay } from './replay.ts';
import { ReplayStore } from './replay_store.ts';

/**
 * Every change of every key, in the order that the store applied them and that watchers must receive them.
 */
export class Changes {
  readonly table: KeyTable;
  readonly initialRevision: number;
  lastRevision: number;
  // These arrays are parallel, with one entry per change.
  readonly revision: number[] = [];
  readonly key: number[] = [];
  readonly value: ByteString[] = [];
  /** The create revision. 0 for a delete. */
  readonly create: number[] = [];
  readonly version: number[] = [];
  readonly lease: LeaseId[] = [];
  /** The index of the previous change of the same key, or -1 if there is none. */
  readonly previous: number[] = [];
  /** Per key: the indexes of its changes, in order. */
  readonly ofKey: number[][];

  constructor(table: KeyTable, initialRevision: number) {
    this.table = table;
    this.initialRevision = initialRevision;
    this.lastRevision = initialRevision;
    this.ofKey = Array.from({ length: table.size }, () => []);
  }

  get count(): number {
    return this.revision.length;
  }

  /** Returns the index of the first change at or above `revision`. */
  firstFrom(revision: number): number {
    return lowerBound(this.revision, revision, 0, this.count);
  }

  /** Whether the key existed before the change. */
  foundKey(change: number): boolean {
    const previous = this.previous[change] as number;
    return previous >= 0 && this.create[previous] !== 0;
  }

  add(
    revision: number,
    key: number,
    value: ByteString,
    create: number,
    version: number,
    lease: LeaseId,
  ): void {
    const own = this.ofKey[key] as number[];
    this.previous.push(own.at(-1) ?? -1);
    own.push(this.count);
    this.revision.push(revision);
    this.key.push(key);
    this.value.push(value);
    this.create.push(create);
    this.version.push(version);
    this.lease.push(lease);
    this.lastRevision = revision;
  }
}

/** A model of the store that records each change while a history is replayed on it. */
class RecordingStore extends ReplayStore {
  private readonly changes: Changes;
  private readonly leases: readonly LeaseId[];

  constructor({ table, leases }: IndexedHistory, changes: Changes) {
    super(table.size, leases.size);
    this.changes = changes;
    this.leases = leases.leases;
  }

  override put(key: number, value: ByteString, lease: number, revision: number, sure: boolean): void {
    super.put(key, value, lease, revision, sure);
    const id = lease < 0 ? noLease : (this.leases[lease] as LeaseId);
    this.changes.add(revision, key, value, this.create[key] as number, this.version[key] as number, id);
  }

  override remove(key: number, revision: number, sure: boolean): void {
    super.remove(key, revision, sure);
    this.changes.add(revision, key, emptyByteString, 0, 0, noLease);
  }
}

/**
 * Replays a valid linearization and records its changes. `makers` gives the operation that produced each
 * revision.
 */
export function changesOf(plan: IndexedHistory, initialRevision: number, makers: Int32Array): Changes {
  const changes = new Changes(plan.table, initialRevision);
  const store = new RecordingStore(plan, changes);
  const replay = new Replay(store, plan.table, plan.leases);
  for (let slot = 1; slot < makers.length; slot++) {
    const { input } = plan.at(makers[slot] as number);
    replay.run(input, null, slot + initialRevision, true);
  }
  return changes;
}
