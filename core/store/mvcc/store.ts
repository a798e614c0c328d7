/**
 * The multi-version key-value store (etcd: mvcc) and its write transactions.
 *
 * All changes in a transaction share one main revision and have consecutive sub revisions. With the store at
 * revision 6:
 *
 *     write()    takes the backend's apply lock
 *     put a      stored under 7.0; reads through the transaction see it
 *     delete b   stored under 7.1
 *     end()      the store is at 7; watchers get both changes together
 *
 * The backend never commits between write() and end(), so a revision survives a crash entirely or not at all.
 * There is no rollback: the caller must validate the whole request before it writes.
 */
import { assert } from '../../base/assert.ts';
import { type ByteString, toBytes } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { ProtobufWriter } from '../../base/protobuf.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import { compactionBatchLimit, pairCacheBytesMax, sharedEntries, sharedEntryBytesMax } from '../../limits.ts';
import { type Failpoint, noFailpoint } from '../../ports.ts';
import type { Backend, BatchTx } from '../../storage/backend/backend.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';
import { compactStep, scheduleCompaction } from './compaction.ts';
import { restoreState } from './restore.ts';
import {
  addPair,
  compareRevisions,
  decodeKey,
  decodeRecord,
  digestNumber,
  encodeKeyValue,
  hashPair,
  type KeyRange,
  keyRange,
  type KeyValue,
  type KvHash,
  type LeaseId,
  noLease,
  type PairHash,
  parseRevisionKey,
  removePair,
  type Revision,
  revisionKey,
  type RevisionRecord,
  tombstoneOf,
} from './revision.ts';
import {
  type Compaction,
  checkRevision,
  type CompactionSite,
  type LeaseAttachments,
  noAttachments,
  type RangeOptions,
  type RangeResult,
  readRange,
  type ReadView,
  type RevisionError,
  type StoreState,
} from './state.ts';
import {
  addPut,
  addTombstone,
  findRevision,
  type Generation,
  generationsOf,
  isLive,
  type KeyIndex,
  type TreeIndex,
} from './key_index.ts';

/** Receives the changes of one write transaction, in order. */
type WriteListener = (revision: number, changes: readonly RevisionRecord[]) => void;

/**
 * Serves reads at any revision since the last compaction. Pairs are in the backend and the index is in
 * memory.
 */
export class MvccStore implements ReadView {
  /**
   * Called synchronously at the end of each write transaction that changed something. The store is then
   * readable at the new revision. The listener must not write.
   */
  onWrite: WriteListener | null = null;
  private readonly leases: LeaseAttachments;
  private readonly cacheBytesMax: number;
  private state: StoreState;

  private constructor(
    backend: Backend,
    leases: LeaseAttachments,
    failpoint: Failpoint<CompactionSite>,
    bugs: BugSwitches,
    cacheBytesMax: number,
  ) {
    this.leases = leases;
    this.cacheBytesMax = cacheBytesMax;
    this.state = restoreState(backend, leases, failpoint, bugs, cacheBytesMax);
  }

  /** Opens the store on the backend's existing data. Throws MvccError. */
  static open(
    backend: Backend,
    leases: LeaseAttachments = noAttachments,
    failpoint: Failpoint<CompactionSite> = noFailpoint,
    bugs: BugSwitches = noBugs,
    cacheBytesMax = pairCacheBytesMax,
  ): MvccStore {
    return new MvccStore(backend, leases, failpoint, bugs, cacheBytesMax);
  }

  /** Replaces the state with another backend's data, after a snapshot was received. Throws MvccError. */
  restore(backend: Backend): void {
    assert(this.state.batch === null, 'cannot restore inside a write transaction');
    const { failpoint, bugs } = this.state;
    this.state = restoreState(backend, this.leases, failpoint, bugs, this.cacheBytesMax);
  }

  get currentRevision(): number {
    return this.state.revision;
  }

  get compactRevision(): number {
    return this.state.compactRevision;
  }

  // --- Reading keys and history

  range(range: KeyRange, options: RangeOptions = {}): RangeResult {
    this.checkNotWriting();
    return readRange(this.state, this, range, options);
  }

  /** The key's pair as of a revision. Undefined if there was none, or the revision can't be read. */
  pairAt(key: ByteString, revision: number): KeyValue | undefined {
    if (revision <= 0 || checkRevision(this, revision) !== null) return undefined;
    return this.range(keyRange(key), { revision }).kvs[0];
  }

  /**
   * Visits the changes with lowMain <= main < highMain in order; lowMain must be readable. The visitor
   * returns false to stop, and must not write.
   */
  visitChanges(lowMain: number, highMain: number, visitor: (record: RevisionRecord) => boolean): void {
    this.checkNotWriting();
    assert(lowMain > 0 && lowMain >= this.compactRevision, `changes from ${lowMain} on can't be read`);
    const view = this.state.backend.read();
    const [low, high] = [lowMain, highMain].map((main) => revisionKey({ main, sub: 0 }));
    view.visit(Buckets.key, low as ByteString, high, (key, value) => visitor(decodeRecord(key, value)));
    view.end();
  }

  /**
   * For inspection: visits the generations of every indexed key, including deleted ones, in byte order. The
   * visitor returns false to stop.
   */
  visitHistories(visitor: (key: ByteString, generations: readonly Generation[]) => boolean): void {
    this.state.index.visitAll((key, index) => visitor(key, generationsOf(index)));
  }

  /** Number of indexed keys, including deleted ones. */
  get keyCount(): number {
    return this.state.index.size;
  }

  private checkNotWriting(): void {
    assert(this.state.batch === null, 'reads must go through the open write transaction');
  }

  // --- Writing and compacting

  /**
   * Starts a write transaction and takes the backend's apply lock. Only one may be open. The caller must call
   * `end()`.
   */
  write(): WriteTxn {
    return new WriteTxn(this.state, (revision, changes) => this.onWrite?.(revision, changes));
  }

  /**
   * Makes the revisions before `revision` unreadable immediately. `compactStep` deletes them later. Returns
   * `compacted` or `future` if `revision` is out of range, and otherwise null. It does not wait for an
   * earlier compaction to finish.
   */
  compact(revision: number): RevisionError | null {
    return scheduleCompaction(this.state, revision);
  }

  /**
   * True while a compaction still has entries to delete. That can be so right after opening or restoring, if
   * a compaction was interrupted. Call `compactStep` every `compactionPauseMs` until it is false.
   */
  get compacting(): boolean {
    return this.state.compactions.length > 0;
  }

  /** The compaction that `compactStep` works on, if any. */
  get currentCompaction(): Readonly<Compaction> | undefined {
    return this.state.compactions[0];
  }

  /**
   * Runs one compaction batch of at most `revisionsMax` stored revisions. Returns whether there is more to
   * do.
   */
  compactStep(revisionsMax: number = compactionBatchLimit): boolean {
    return compactStep(this.state, revisionsMax);
  }

  /** The last compaction whose deletions are finished, or -1. */
  get finishedCompactRevision(): number {
    return this.state.finishedCompactRevision;
  }

  // --- Hashes for checking that members have the same data

  /**
   * Constant-time fingerprint of the current state, from 0 to 2^53 - 1. It must be equal on members at the
   * same revision. See StateDigest.
   */
  get digest(): number {
    return digestNumber(this.state.digest);
  }

  /**
   * etcd's HashKV up to and including a readable revision. 0 means current; a negative revision hashes no
   * entries. It scans the whole history.
   */
  hashKv(revision = 0): KvHash {
    this.checkNotWriting();
    assert(checkRevision(this, revision) === null, `hashKv: revision ${revision} can't be read`);
    const { backend, index } = this.state;
    return hashKv(backend, index, this.compactRevision, revision === 0 ? this.currentRevision : revision);
  }
}

/**
 * A set of changes that share one revision. Reads through the transaction see them immediately, and the store
 * sees them after `end()`. There is no rollback. A transaction without changes does not increment the
 * revision. It holds the backend's batch lock throughout, so a commit includes all of it or none.
 */
export class WriteTxn implements ReadView {
  /** The changes so far. A change's array index is its sub revision. */
  readonly changes: RevisionRecord[] = [];
  readonly compactRevision: number;
  /** The backend transaction, for data that must be saved atomically with the changes. */
  readonly batch: BatchTx;
  private readonly state: StoreState;
  private readonly notify: WriteListener;
  private ended = false;

  constructor(state: StoreState, notify: WriteListener) {
    assert(state.batch === null, 'only one write transaction may be open');
    this.batch = state.backend.lockForApply();
    state.batch = this.batch;
    this.state = state;
    this.notify = notify;
    this.compactRevision = state.compactRevision;
  }

  /** The store's revision before this transaction; one more after the first change. */
  get currentRevision(): number {
    return this.state.revision + (this.changes.length > 0 ? 1 : 0);
  }

  range(range: KeyRange, options: RangeOptions = {}): RangeResult {
    return readRange(this.state, this, range, options);
  }

  /** Puts a key, and returns the revision that this transaction writes. */
  put(key: ByteString, value: ByteString, lease: LeaseId = noLease): number {
    const revision = this.nextRevision();
    const { digest, leases, pairs } = this.state;
    const index = this.state.index.find(key) ?? this.state.index.insert(key);
    const previousLease = index.lease;
    if (isLive(index)) removePair(digest, index.hashLow, index.hashHigh);
    addPut(index, revision);
    index.lease = lease;
    const { created: create_revision, version } = index;
    const change = putChange(revision, {
      key,
      create_revision,
      mod_revision: revision.main,
      version,
      value,
      lease,
    });
    const { low, high } = change.hash;
    index.hashLow = low;
    index.hashHigh = high;
    addPair(digest, low, high);
    this.record(change);
    pairs.set(index, change.record.kv);
    if (previousLease !== noLease) leases.detach(previousLease, key);
    if (lease !== noLease) leases.attach(lease, key);
    return revision.main;
  }

  /** Deletes all keys of the range, in byte order. Returns how many there were. */
  deleteRange(range: KeyRange): number {
    const found: { readonly key: ByteString; readonly index: KeyIndex }[] = [];
    this.state.index.visit(range, this.currentRevision, (key, _revision, index) => {
      found.push({ key, index });
      return true;
    });
    for (const { key, index } of found) this.delete(key, index);
    return found.length;
  }

  private delete(key: ByteString, index: KeyIndex): void {
    const revision = this.nextRevision();
    const { lease } = index;
    assert(isLive(index), 'the key to delete must exist');
    removePair(this.state.digest, index.hashLow, index.hashHigh);
    addTombstone(index, revision);
    index.lease = noLease;
    this.record(changeOf({ revision, tombstone: true, kv: tombstoneOf(key) }));
    if (lease !== noLease) this.state.leases.detach(lease, key);
  }

  private nextRevision(): Revision {
    assert(!this.ended, 'the write transaction has ended');
    return { main: this.state.revision + 1, sub: this.changes.length };
  }

  private record({ record, key, bytes }: Change): void {
    this.batch.putSequential(Buckets.key, key, bytes);
    this.changes.push(record);
  }

  /** Makes the changes the store's newest revision. Returns the store's revision. */
  end(): number {
    assert(!this.ended, 'the write transaction has ended');
    const { currentRevision, state } = this;
    this.ended = true;
    state.revision = currentRevision;
    state.batch = null;
    state.backend.unlock();
    if (this.changes.length > 0) this.notify(currentRevision, this.changes);
    return currentRevision;
  }
}

/**
 * An encoded change and its bucket key. The members of a simulated cluster share these objects, so they must
 * not be modified.
 */
interface Change {
  readonly record: RevisionRecord;
  readonly key: ByteString;
  readonly bytes: Uint8Array;
}

const writer = new ProtobufWriter();

function changeOf(record: RevisionRecord): Change {
  writer.reset();
  encodeKeyValue(writer, record.kv);
  return { record, key: revisionKey(record.revision, record.tombstone), bytes: writer.finish() };
}

interface PutChange extends Change {
  readonly hash: PairHash;
}

const latestPuts: (PutChange | undefined)[] = new Array<undefined>(sharedEntries).fill(undefined);

/**
 * Encodes and hashes a put, with a small process-wide cache. The members of a simulated cluster apply the
 * same puts close together, so they can share the work. Only an identical pair is a cache hit, so a bug or
 * corrupt disk still shows as divergence.
 */
function putChange(revision: Revision, kv: KeyValue): PutChange {
  const slot = (revision.main + revision.sub) % sharedEntries;
  const known = latestPuts[slot];
  if (known !== undefined && known.record.revision.sub === revision.sub && isSamePair(known.record.kv, kv))
    return known;
  const change = { hash: hashPair(kv), ...changeOf({ revision, tombstone: false, kv }) };
  if (kv.value.length <= sharedEntryBytesMax) latestPuts[slot] = change;
  return change;
}

function isSamePair(a: KeyValue, b: KeyValue): boolean {
  return (
    a.mod_revision === b.mod_revision &&
    a.create_revision === b.create_revision &&
    a.version === b.version &&
    a.lease === b.lease &&
    a.key === b.key &&
    a.value === b.value
  );
}

/**
 * Computes etcd's HashKV up to and including a readable revision: CRC-32C over the bucket name, then over the
 * raw keys and values in order. The result does not depend on a compaction's progress.
 */
function hashKv(backend: Backend, index: TreeIndex, compactRevision: number, revision: number): KvHash {
  let hash = crc32c(0, toBytes(Buckets.key));
  // Of the entries at or below the compact revision, etcd hashes those visible at `revision`. If no key
  // exists at `revision`, it hashes those visible at the compact revision instead.
  const foundAt = index.hasKeysAt(revision) ? revision : compactRevision;
  const isVisible = (value: Uint8Array, stored: Revision): boolean => {
    const history = index.find(decodeKey(value));
    const found = history === undefined ? undefined : findRevision(history, foundAt);
    return found !== undefined && compareRevisions(found, stored) === 0;
  };
  const view = backend.read();
  view.visit(Buckets.key, '' as ByteString, undefined, (key, value) => {
    const { revision: stored, tombstone } = parseRevisionKey(key);
    if (stored.main > revision) return false;
    if (stored.main > compactRevision || (!tombstone && isVisible(value, stored)))
      hash = crc32c(crc32c(hash, toBytes(key)), value);
    return true;
  });
  view.end();
  return { hash, compactRevision, revision };
}
