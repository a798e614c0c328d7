/**
 * etcd's storage backend: a database whose writes gather in a batch.
 *
 * A client's answer rests on the log, not on this file, so the batch is committed only every so often: every `batchIntervalMs`,
 * and as soon as it holds enough operations. What a crash takes from here is applied once more from the log; `ConsistentIndex`
 * says from where on.
 *
 * One commit is under way at a time; meanwhile the next batch fills.
 */
import { assert, AssertionError } from '../../base/assert.ts';
import { bigEndian64, type ByteString, compareStrings, fromBigEndian64, fromText } from '../../base/bytes.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import { batchOperationsMax } from '../../limits.ts';
import { type Disk, type Failpoint, noFailpoint, type Token } from '../../ports.ts';
import { Buckets } from './bucket_names.ts';
import { type BackendSite, compactCopy, Database, type ReadTx, type WriteTx } from './database.ts';
import { type BucketReader, hashBuckets, type HashIgnore, lowerBound } from './tree.ts';
import { sequentialFillPercent, type WriteBucket } from './write_bucket.ts';

/** Called by the backend; see ConsistentIndex. */
export interface BackendHooks {
  /** An apply has just taken the batch lock. */
  onLockForApply(): void;
  /** The transaction is about to be committed, whatever the reason: its last chance to put something. */
  onPreCommit(tx: BatchTx): void;
}

interface BackendOptions {
  /**
   * A disk token that the backend uses for its own steps; the member hands its completions to `onDisk`. One that replaces
   * another (a snapshot was received) needs a token of its own while steps of the other may still complete.
   */
  readonly stepToken: Token;
  readonly hooks?: BackendHooks;
  /** Of a file that is made; one that is there keeps its own. */
  readonly pageBytes?: number;
  readonly batchOperationsMax?: number;
  readonly failpoint?: Failpoint<BackendSite>;
  readonly bugs?: BugSwitches;
}

interface Batch {
  readonly transaction: WriteTx;
  readonly tx: BatchTx;
  /** What readers do not see in the last commit yet, but for the transaction's latest writes: those are added when somebody reads. */
  readonly buffers: Map<ByteString, BucketBuffer>;
  /** Tokens that wait for this batch to be durable. */
  readonly waiting: Token[];
}

/** Call `onInterval` every `batchIntervalMs`. */
export class Backend {
  private readonly disk: Disk;
  private readonly path: string;
  private readonly database: Database;
  private readonly hooks: BackendHooks | null;
  private readonly operationsMax: number;
  private readonly pass: Failpoint<BackendSite>;
  private readonly bugs: BugSwitches;
  /** Two planted bugs of the readers' buffer. */
  private readonly hidesDeletes: boolean;
  private readonly reusesBuffers: boolean;
  /** With one of them readers' buffers are filled at each unlock, as in etcd, else when somebody reads. */
  private readonly showsAtOnce: boolean;
  private batch: Batch;
  private locked = false;
  /** Under the lock: how many of the transaction's writes were there before it. */
  private unlockedWrites = 0;
  private closed = false;
  /** The batch is to be committed as soon as the commit under way is durable. */
  private commitWanted = false;
  private defragmentWanted = false;
  /** Tokens that wait for the commit under way. */
  private waitingForDurable: readonly Token[] = [];

  private constructor(disk: Disk, path: string, database: Database, options: BackendOptions) {
    this.disk = disk;
    this.path = path;
    this.database = database;
    this.hooks = options.hooks ?? null;
    this.operationsMax = options.batchOperationsMax ?? batchOperationsMax;
    this.pass = options.failpoint ?? noFailpoint;
    this.bugs = options.bugs ?? noBugs;
    this.hidesDeletes = this.bugs.has('deletes-hidden-from-readers');
    this.reusesBuffers = this.bugs.has('emptied-buffer-returns');
    this.showsAtOnce = this.hidesDeletes || this.reusesBuffers;
    this.batch = this.newBatch();
  }

  /** Opens or makes the database file; its directory must exist. Throws BackendError and DiskError. */
  static open(disk: Disk, path: string, options: BackendOptions): Backend {
    const { stepToken, failpoint, bugs, pageBytes } = options;
    const database = Database.open(disk, path, stepToken, failpoint, bugs, pageBytes);
    return new Backend(disk, path, database, options);
  }

  // --- writing

  /** Takes the batch lock for changes that no log entry asked for. The transaction is valid until `unlock`. */
  lock(): BatchTx {
    assert(!this.locked && !this.closed, 'the batch lock is free');
    this.locked = true;
    this.unlockedWrites = this.batch.tx.writes.length;
    return this.batch.tx;
  }

  /** Takes the batch lock for the apply of a log entry. */
  lockForApply(): BatchTx {
    const tx = this.lock();
    this.hooks?.onLockForApply();
    return tx;
  }

  /** Shows the changes to readers from now on, and commits a batch that is large enough. */
  unlock(): void {
    assert(this.locked, 'the batch lock is held');
    this.locked = false;
    this.pass('beforeWritebackBuf');
    if (this.showsAtOnce) this.showWrites();
    this.pass('afterWritebackBuf');
    if (this.batch.tx.pending >= this.operationsMax) this.commit();
  }

  /** Adds to the readers' buffers what was unlocked since the last time. */
  private showWrites(): void {
    const { tx, buffers } = this.batch;
    const { hidesDeletes } = this;
    const writes = tx.writes.splice(0, this.locked ? this.unlockedWrites : tx.writes.length);
    this.unlockedWrites = 0;
    for (const { bucket, key, value } of writes) {
      if (hidesDeletes && value === null) continue;
      let buffer = buffers.get(bucket);
      if (buffer === undefined) {
        buffer = new BucketBuffer();
        buffers.set(bucket, buffer);
      }
      buffer.set(key, value);
    }
    const last = writes.at(-1);
    if (last !== undefined) {
      const seen = buffers.get(last.bucket)?.get(last.key);
      assert(seen === last.value, 'readers see what was written, and what was deleted they do not');
    }
    if (this.reusesBuffers) {
      const written = new Set(writes.map(({ bucket }) => bucket));
      for (const [bucket, buffer] of buffers) if (!written.has(bucket)) buffer.mergeNothing();
    }
  }

  private runHook(): void {
    const forgotten = this.defragmentWanted && this.bugs.has('defrag-forgets-index');
    if (!forgotten) this.hooks?.onPreCommit(this.batch.tx);
    if (this.showsAtOnce) this.showWrites();
  }

  /** Commits what the batch holds, if anything. */
  onInterval(): void {
    if (this.batch.tx.pending > 0) this.commit();
  }

  /**
   * Forces a commit, also of what only the pre-commit hook puts. The token, if given, completes when everything written so far
   * is durable.
   */
  commit(token?: Token): void {
    assert(!this.locked && !this.closed, 'no commit under the batch lock or after the end');
    this.runHook();
    const { batch, database } = this;
    if (batch.tx.pending === 0) {
      if (token === undefined) return;
      if (database.idle) this.disk.sync(this.path, token);
      else this.waitingForDurable = [...this.waitingForDurable, token];
      return;
    }
    if (token !== undefined) batch.waiting.push(token);
    if (database.idle) this.startCommit();
    else this.commitWanted = true;
  }

  /**
   * Rewrites the database without its free pages, into a new file that takes the old one's name. Unless a commit is under way,
   * what the batch holds is committed first, as etcd does. What is written until then is committed by the new file itself. The
   * token, if given, completes when the new file is durable.
   */
  defragment(token?: Token): void {
    this.defragmentWanted = true;
    this.commit();
    if (token !== undefined) this.batch.waiting.push(token);
    this.goOn();
  }

  private startCommit(): void {
    this.commitWanted = false;
    this.pass('commitBeforePreCommitHook');
    const { transaction } = this.endBatch();
    this.pass('commitAfterPreCommitHook');
    this.pass('beforeCommit');
    this.database.commit(transaction);
    this.batch = this.newBatch();
  }

  private startDefragment(): void {
    this.commitWanted = false;
    const { transaction } = this.endBatch();
    this.defragmentWanted = false;
    this.pass('defragBeforeCopy');
    this.database.replace(transaction);
    this.batch = this.newBatch();
  }

  /** The one way out of a batch, so that no commit lacks what the hook puts. */
  private endBatch(): Batch {
    this.runHook();
    const { batch } = this;
    this.waitingForDurable = batch.waiting;
    return batch;
  }

  private newBatch(): Batch {
    this.pass('beforeStartDBTxn');
    const transaction = this.database.write();
    this.pass('afterStartDBTxn');
    return { transaction, tx: new BatchTx(transaction), buffers: this.newBuffers(), waiting: [] };
  }

  private newBuffers(): Map<ByteString, BucketBuffer> {
    if (!this.reusesBuffers || this.batch === undefined) return new Map();
    return new Map(
      [...this.batch.buffers].map(([bucket, buffer]) => [bucket, BucketBuffer.reused(buffer)] as const),
    );
  }

  private goOn(): void {
    if (!this.database.idle) return;
    if (this.defragmentWanted) this.startDefragment();
    else if (this.commitWanted) this.startCommit();
  }

  /** Tells of a completed sync that did not fail. True if it was one of the backend's own steps. */
  onDisk(token: Token): boolean {
    assert(!this.locked, 'completions come between changes');
    if (this.closed) return this.database.owns(token);
    if (!this.database.onDisk(token)) return false;
    if (!this.database.idle) return true;
    this.pass('afterCommit');
    // Nothing is left to be written, so these complete at once, with the caller's own tokens.
    for (const waiting of this.waitingForDurable) this.disk.sync(this.path, waiting);
    this.waitingForDurable = [];
    this.goOn();
    return true;
  }

  /**
   * Gives the file up, because another is about to take its name: what is under way or waits is dropped, and no token of it
   * completes. Readers keep what they read.
   */
  close(): void {
    assert(!this.locked, 'no close under the batch lock');
    const goesOn = this.database.isReplacing && this.bugs.has('defrag-races-snapshot');
    this.closed = !goesOn;
  }

  // --- reading

  /** Operations that the next commit will save. */
  get pendingOperations(): number {
    return this.batch.tx.pending;
  }

  /** A concurrent read transaction: what is committed and what was unlocked since. Must be ended. */
  read(): ReadView {
    if (!this.showsAtOnce) this.showWrites();
    const frozen = [...this.batch.buffers].map(([bucket, buffer]) => [bucket, buffer.freeze()] as const);
    return new ReadView(this.database.read(), new Map(frozen), this.reusesBuffers);
  }

  /** Whether nothing is on its way to the disk and the batch is empty. */
  get settled(): boolean {
    return this.database.idle && this.batch.tx.pending === 0;
  }

  /** Size of the database as of the last commit. */
  get sizeBytes(): number {
    return this.database.meta.highWater * this.database.meta.pageBytes;
  }

  /** The size without the pages that can be used again. */
  get sizeInUseBytes(): number {
    return this.sizeBytes - this.database.freePages * this.database.meta.pageBytes;
  }

  /** Of how many commits the pages that they gave up can't be used yet: the last one's, and those that readers hold back. */
  get waitingCommits(): number {
    return this.database.waitingCommits;
  }

  get openReaders(): number {
    return this.database.openReaders;
  }

  /** Fingerprint of everything written so far, equal on members that hold the same. Not under the batch lock. */
  hash(ignore?: HashIgnore): number {
    assert(!this.locked, 'no hash under the batch lock');
    return hashBuckets(this.batch.transaction.root, ignore);
  }

  /**
   * A database file that holds everything written so far and what the pre-commit hook puts, for a member that lags too far
   * behind. It has no free pages, so it may be smaller than this one.
   */
  snapshot(): Uint8Array {
    assert(!this.locked, 'no snapshot under the batch lock');
    this.runHook();
    const { transaction } = this.batch;
    return compactCopy(transaction.root, transaction.txid, this.database.meta.pageBytes).bytes();
  }

  /** Names of the buckets, in byte order. */
  bucketNames(): ByteString[] {
    const cursor = this.batch.transaction.root.cursor();
    const names: ByteString[] = [];
    for (let found = cursor.first(); found; found = cursor.next())
      if (cursor.isBucket) names.push(cursor.key);
    return names.sort(compareStrings);
  }

  /** Checks that every page is in use once or free. Throws AssertionError and BackendError. */
  audit(): void {
    this.database.audit();
  }
}

// --- the batch transaction

/** A null value is a delete. */
interface BatchedWrite {
  readonly bucket: ByteString;
  readonly key: ByteString;
  readonly value: Uint8Array | null;
}

/**
 * The batch transaction under its lock: writes go to the pages in memory, reads see them. Buckets must exist to be written to.
 * Values put must not be changed afterwards.
 */
export class BatchTx implements Reading {
  /** Writes that are not in the readers' buffers yet. */
  writes: BatchedWrite[] = [];
  /** Operations since the last commit. */
  pending = 0;
  private readonly transaction: WriteTx;

  constructor(transaction: WriteTx) {
    this.transaction = transaction;
  }

  private bucket(name: ByteString): WriteBucket {
    const bucket = this.transaction.root.bucket(name);
    if (bucket === undefined) throw new AssertionError(`no bucket ${name}`);
    return bucket;
  }

  /** Does nothing if the bucket exists. */
  createBucket(name: ByteString): void {
    if (this.transaction.root.bucket(name) !== undefined) return;
    this.transaction.root.createBucket(name);
    this.pending++;
  }

  put(bucket: ByteString, key: ByteString, value: Uint8Array): void {
    this.bucket(bucket).put(key, value);
    this.note({ bucket, key, value });
  }

  /** For keys that only ascend: the bucket's pages are filled up, because no key will come in between. */
  putSequential(bucket: ByteString, key: ByteString, value: Uint8Array): void {
    this.bucket(bucket).fillPercent = sequentialFillPercent;
    this.put(bucket, key, value);
  }

  delete(bucket: ByteString, key: ByteString): void {
    if (!this.bucket(bucket).delete(key)) return;
    this.note({ bucket, key, value: null });
  }

  private note(write: BatchedWrite): void {
    // Mostly it is the only one: a literal has room for one, an empty array that is pushed to makes room for 17.
    if (this.writes.length === 0) this.writes = [write];
    else this.writes.push(write);
    this.pending++;
  }

  get(bucket: ByteString, key: ByteString): Uint8Array | undefined {
    return this.transaction.root.bucket(bucket)?.get(key);
  }

  visit(bucket: ByteString, low: ByteString, high: ByteString | undefined, visitor: Visitor): void {
    const found = this.transaction.root.bucket(bucket);
    if (found !== undefined) visitBucket(found, low, high, visitor);
  }
}

// --- reading

/** Called for each pair; returns false to stop. The value must not be changed. */
type Visitor = (key: ByteString, value: Uint8Array) => boolean;

/** Something that the backend's buckets can be read from. A missing bucket reads as an empty one. */
export interface Reading {
  /** Undefined if the key is missing. The bytes must not be changed. */
  get(bucket: ByteString, key: ByteString): Uint8Array | undefined;
  /** Visits keys in [low, high) in byte order; `high` undefined means no end. Nothing may be written meanwhile. */
  visit(bucket: ByteString, low: ByteString, high: ByteString | undefined, visitor: Visitor): void;
}

/** Walks the plain keys of one bucket. */
function visitBucket(
  bucket: BucketReader,
  low: ByteString,
  high: ByteString | undefined,
  visitor: Visitor,
): void {
  const cursor = bucket.cursor();
  for (let found = cursor.seek(low); found; found = cursor.next()) {
    const { key } = cursor;
    if (high !== undefined && key >= high) return;
    if (!cursor.isBucket && !visitor(key, cursor.value)) return;
  }
}

/**
 * A concurrent read transaction: the last commit and, above it, what was written since. It stays as it is while writes, commits
 * and defragmentations go on, and must be ended.
 *
 *     last commit      a=1  b=1  c=1
 *     written since         b=2  c deleted  d=2
 *     a reader sees    a=1  b=2  d=2
 *
 * The buffer keeps deletes, too, so what a reader sees never depends on when a commit comes. (etcd's buffer lacks them, so it
 * must commit at once: issue 17230.)
 */
export class ReadView implements Reading {
  private readonly committed: ReadTx;
  /** Those that were read so far. */
  private readonly buckets = new Map<ByteString, BucketReader | undefined>();
  private readonly buffers: ReadonlyMap<ByteString, FrozenBuffer>;
  /** Only with a planted bug: revisions are written once, so one that is in both is not looked for. */
  private readonly repeats: boolean;

  constructor(committed: ReadTx, buffers: ReadonlyMap<ByteString, FrozenBuffer>, repeats = false) {
    this.committed = committed;
    this.buffers = buffers;
    this.repeats = repeats;
  }

  end(): void {
    this.committed.end();
  }

  get(bucket: ByteString, key: ByteString): Uint8Array | undefined {
    const buffer = this.buffers.get(bucket);
    if (buffer !== undefined) {
      const index = lowerBound(buffer.keys, buffer.count, key);
      if (index < buffer.count && buffer.keys[index] === key) return buffer.values[index] ?? undefined;
    }
    return this.bucket(bucket)?.get(key);
  }

  private bucket(name: ByteString): BucketReader | undefined {
    if (!this.buckets.has(name)) this.buckets.set(name, this.committed.root.bucket(name));
    return this.buckets.get(name);
  }

  visit(bucket: ByteString, low: ByteString, high: ByteString | undefined, visitor: Visitor): void {
    const committed = this.bucket(bucket);
    const buffer = this.buffers.get(bucket);
    if (buffer === undefined) {
      if (committed !== undefined) visitBucket(committed, low, high, visitor);
      return;
    }
    let at = lowerBound(buffer.keys, buffer.count, low);
    let stopped = false;
    // A walk over all keys looks for doubles in etcd, too.
    const repeats = this.repeats && bucket === Buckets.key && high !== undefined;
    // Hands out buffered pairs below `end`, deleted ones excepted.
    const visitBuffered = (end: ByteString | undefined): void => {
      for (; !stopped && at < buffer.count; at++) {
        const key = buffer.keys[at] as ByteString;
        if (end !== undefined && key >= end) return;
        const value = buffer.values[at];
        if (value !== null && value !== undefined) stopped = !visitor(key, value);
      }
    };
    if (committed !== undefined) {
      visitBucket(committed, low, high, (key, value) => {
        visitBuffered(key);
        if (stopped) return false;
        // The buffer is newer; what it says about this key comes with the next keys.
        const isBuffered = at < buffer.count && buffer.keys[at] === key;
        if (isBuffered && !(repeats && buffer.values[at] !== null)) return true;
        stopped = !visitor(key, value);
        return !stopped;
      });
    }
    visitBuffered(high);
  }
}

// --- what was written since the last commit

/** Changes to one bucket, in key order. */
class BucketBuffer {
  /** Only with a planted bug: what the first slot of the buffer that was here before holds still. */
  private leftover: { readonly key: ByteString; readonly value: Uint8Array | null } | null = null;
  private keys: ByteString[] = [];
  private values: (Uint8Array | null)[] = [];
  /** A reader holds the arrays: appending does not disturb it, anything else needs a copy. */
  private shared = false;

  set(key: ByteString, value: Uint8Array | null): void {
    const last = this.keys.at(-1);
    if (last === undefined || last < key) {
      this.keys.push(key);
      this.values.push(value);
      return;
    }
    if (this.shared) {
      this.keys = [...this.keys];
      this.values = [...this.values];
      this.shared = false;
    }
    const index = lowerBound(this.keys, this.keys.length, key);
    const known = this.keys[index] === key;
    this.keys.splice(index, known ? 1 : 0, key);
    this.values.splice(index, known ? 1 : 0, value);
  }

  /** What readers find: null for a deleted key, undefined for one that is not in here. */
  get(key: ByteString): Uint8Array | null | undefined {
    const { keys, values } = this;
    const index = lowerBound(keys, keys.length, key);
    return keys[index] === key ? values[index] : undefined;
  }

  freeze(): FrozenBuffer {
    this.shared = true;
    return { keys: this.keys, values: this.values, count: this.keys.length };
  }

  /** Only with a planted bug: an empty one whose first slot is still there, as of a buffer that is used again. */
  static reused({ keys, values, leftover }: BucketBuffer): BucketBuffer {
    const buffer = new BucketBuffer();
    const [key] = keys;
    buffer.leftover = key === undefined ? leftover : { key, value: values[0] ?? null };
    return buffer;
  }

  /** Only with a planted bug: merging no writes into an empty one takes the slot for a write. */
  mergeNothing(): void {
    if (this.keys.length > 0 || this.leftover === null) return;
    this.set(this.leftover.key, this.leftover.value);
    this.leftover = null;
  }
}

/** A buffer as it was when a reader took it: the first `count` entries. null: the key is deleted. */
interface FrozenBuffer {
  readonly keys: readonly ByteString[];
  readonly values: readonly (Uint8Array | null)[];
  readonly count: number;
}

// --- how far the log is applied

const indexKey = fromText('consistent_index');
const termKey = fromText('term');

export interface AppliedPosition {
  /** Raft index of the last entry whose effects the backend holds; 0: none. */
  readonly index: number;
  /** That entry's term. */
  readonly term: number;
}

const nowhere: AppliedPosition = { index: 0, term: 0 };

/**
 * Keeps the position in the raft log in step with the data: both are saved by the same transaction, on every way a commit can
 * come about. An entry's position is staged before it is applied and counts only from the moment its apply holds the batch
 * lock. Counting it earlier would let a commit in between save the position without the data, and a restart would skip the
 * entry (etcd issue 13766). For the same reason an entry takes the lock once: the end of the first time may bring a commit.
 */
export class ConsistentIndex implements BackendHooks {
  private staged: AppliedPosition = nowhere;
  private promoted: AppliedPosition = nowhere;
  /** What was put last. It is not put again: a commit with nothing new then writes no page, as in etcd 3.4. */
  private put: AppliedPosition = nowhere;
  private isApplying = false;

  /** What the next commit saves. */
  get position(): AppliedPosition {
    return this.promoted;
  }

  /** Takes over what an opened backend holds. */
  load(reading: Reading): void {
    const numberAt = (key: ByteString): number => fromBigEndian64(reading.get(Buckets.meta, key));
    this.promoted = { index: numberAt(indexKey), term: numberAt(termKey) };
    this.staged = this.promoted;
  }

  /** An entry is about to be applied. */
  stage({ index, term }: AppliedPosition): void {
    assert(index >= this.staged.index, 'positions ascend');
    this.staged = { index, term };
    this.isApplying = true;
  }

  /** The entry that was staged is applied: if it took no lock, it had nothing to save, and its position may be saved all the same. */
  settle(): void {
    this.promoted = this.staged;
    this.isApplying = false;
  }

  onLockForApply(): void {
    assert(
      !this.isApplying || this.promoted !== this.staged,
      'an entry makes all its changes under one lock',
    );
    this.promoted = this.staged;
  }

  onPreCommit(tx: BatchTx): void {
    const { index, term } = this.promoted;
    // Before the first entry there is nothing to say, and an index of 0 must not replace one.
    if (index === 0 || this.put === this.promoted) return;
    this.put = this.promoted;
    tx.createBucket(Buckets.meta);
    tx.put(Buckets.meta, indexKey, bigEndian64(index));
    if (term > 0) tx.put(Buckets.meta, termKey, bigEndian64(term));
  }
}
