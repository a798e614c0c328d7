/**
 * The store's in-memory state, and the read path.
 *
 * The index records the revisions at which each key changed. A read at revision r asks the index for the keys
 * in its range that existed at r, and for each key's newest change <= r. It then fetches that pair from the
 * cache or the backend. Historical and current reads work the same way, and later writes never change a
 * read's result.
 */
import { assertDefined, fail } from '../../base/assert.ts';
import type { ByteString } from '../../base/bytes.ts';
import { ProtobufReader } from '../../base/protobuf.ts';
import type { BugSwitches } from '../../bugs.ts';
import { pairCacheBytesMax } from '../../limits.ts';
import type { Failpoint } from '../../ports.ts';
import type {
  Backend,
  BatchTx,
  BackendReader,
  ReadView as BackendView,
} from '../../storage/backend/backend.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';
import {
  decodeKeyValue,
  firstRevision,
  type KeyRange,
  type KeyValue,
  type LeaseId,
  newStateDigest,
  notCompacted,
  type Revision,
  revisionKey,
  type StateDigest,
} from './revision.ts';
import { type KeyIndex, TreeIndex } from './key_index.ts';

/** State shared by the store's components. */
export interface StoreState {
  readonly backend: Backend;
  readonly leases: LeaseAttachments;
  readonly failpoint: Failpoint<CompactionSite>;
  readonly bugs: BugSwitches;
  /** Revision of the last finished write transaction that changed something. */
  revision: number;
  /** The oldest readable revision, or -1 if the store was never compacted. */
  compactRevision: number;
  /** The last compaction whose deletions are finished. Below `compactRevision` while one is in progress. */
  finishedCompactRevision: number;
  readonly index: TreeIndex;
  readonly pairs: PairCache;
  readonly digest: StateDigest;
  /** Unfinished compactions, oldest first. */
  readonly compactions: Compaction[];
  /** The backend batch of the open write transaction, or null. */
  batch: BatchTx | null;
}

export function newStoreState(
  backend: Backend,
  leases: LeaseAttachments,
  failpoint: Failpoint<CompactionSite>,
  bugs: BugSwitches,
  cacheBytesMax: number,
): StoreState {
  return {
    backend,
    leases,
    failpoint,
    bugs,
    revision: firstRevision,
    compactRevision: notCompacted,
    finishedCompactRevision: notCompacted,
    index: new TreeIndex(),
    pairs: new PairCache(cacheBytesMax),
    digest: newStateDigest(),
    compactions: [],
    batch: null,
  };
}

/**
 * Callbacks that tell the lessor which keys are attached to which lease.
 *
 * A put detaches the key from its previous lease, even if it is the same one, and attaches it to the new
 * lease. A delete detaches it. Opening or restoring a store attaches all live leased keys in key order, so
 * the leases must be loaded first. Implementations must ignore unknown leases.
 */
export interface LeaseAttachments {
  attach(lease: LeaseId, key: ByteString): void;
  detach(lease: LeaseId, key: ByteString): void;
}

export const noAttachments: LeaseAttachments = { attach: () => {}, detach: () => {} };

/** A compaction that is queued or in progress. */
export interface Compaction {
  readonly revision: number;
  /** The key at which the next scan starts. Null until the first step. */
  next: ByteString | null;
}

/** The compaction failpoints, in order and with etcd's names. */
export const compactionSites = [
  'compactBeforeCommitScheduledCompact',
  'compactAfterCommitScheduledCompact',
  'compactBeforeCommitBatch',
  'compactAfterCommitBatch',
  'compactBeforeSetFinishedCompact',
  'compactAfterSetFinishedCompact',
] as const;

export type CompactionSite = (typeof compactionSites)[number];

// --- Reading ranges at a revision

/** A readable view: the store, or a write transaction that sees its own changes. */
export interface ReadView {
  /** The revision that a read sees by default. In a write transaction, the first change increments it. */
  readonly currentRevision: number;
  /** The oldest readable revision, or -1 if the store was never compacted. */
  readonly compactRevision: number;
  range(range: KeyRange, options?: RangeOptions): RangeResult;
}

export interface RangeOptions {
  /** The revision to read at; absent or <= 0 means current. It must be readable: see `checkRevision`. */
  readonly revision?: number;
  /** Largest number of pairs returned; 0 or absent means all. */
  readonly limit?: number;
  /** If true, only counts the keys and leaves `kvs` empty. */
  readonly countOnly?: boolean;
}

export interface RangeResult {
  /** Ascending by key. */
  readonly kvs: KeyValue[];
  /** Number of keys in the range, regardless of the limit. */
  readonly count: number;
  /** The view's current revision, even for a historical read. */
  readonly revision: number;
}

export type RevisionError = 'compacted' | 'future';

/** Returns why a revision is unreadable, or null. A revision <= 0 means the current one. */
export function checkRevision(view: ReadView, revision: number): RevisionError | null {
  if (revision > view.currentRevision) return 'future';
  return revision > 0 && revision < view.compactRevision ? 'compacted' : null;
}

/** Reads a range, treating `view.currentRevision` as the current revision. */
export function readRange(
  state: StoreState,
  view: ReadView,
  range: KeyRange,
  options: RangeOptions,
): RangeResult {
  const wanted = options.revision ?? 0;
  if (checkRevision(view, wanted) !== null) fail(`range: revision ${wanted} can't be read`);
  const atRevision = wanted > 0 ? wanted : view.currentRevision;
  const limit = options.limit ?? 0;
  const pairsMax = options.countOnly === true ? 0 : limit > 0 ? limit : Infinity;
  const kvs: KeyValue[] = [];
  let count = 0;
  const pairs = new PairReader(state);
  state.index.visit(range, atRevision, (_key, revision, index) => {
    count++;
    if (kvs.length < pairsMax) kvs.push(pairs.read(index, revision));
    return true;
  });
  pairs.end();
  return { kvs, count, revision: view.currentRevision };
}

/**
 * Fetches pairs from the cache or the backend. It uses the open write transaction if there is one, and
 * otherwise opens a read transaction on the first cache miss. The caller must call `end`.
 */
class PairReader {
  private readonly state: StoreState;
  private view: BackendView | null = null;

  constructor(state: StoreState) {
    this.state = state;
  }

  read(index: KeyIndex, revision: Revision): KeyValue {
    const { pairs } = this.state;
    const cached = pairs.get(index, revision);
    if (cached !== undefined) return cached;
    const bytes = this.reading().get(Buckets.key, revisionKey(revision));
    const kv = decodeKeyValue(new ProtobufReader(assertDefined(bytes, 'an indexed revision')));
    pairs.set(index, kv);
    return kv;
  }

  private reading(): BackendReader {
    if (this.state.batch !== null) return this.state.batch;
    this.view ??= this.state.backend.read();
    return this.view;
  }

  end(): void {
    this.view?.end();
  }
}

/**
 * Caches the newest decoded pair of each key. The pair is stored on the key's index entry, so a range needs
 * no extra lookup. Above `bytesMax`, keys are evicted in FIFO order.
 */
export class PairCache {
  private readonly bytesMax: number;
  private bytes = 0;
  /** FIFO queue of keys with a cached pair, starting at `head`. */
  private queue: KeyIndex[] = [];
  private head = 0;

  constructor(bytesMax: number = pairCacheBytesMax) {
    this.bytesMax = bytesMax;
  }

  /** The cached pair for this revision, if any. The revision must come from the key's index. */
  get(index: KeyIndex, revision: Revision): KeyValue | undefined {
    const { cached } = index;
    // Comparing `main` is enough, because only a key's last change in a transaction is readable.
    return cached !== null && cached.mod_revision === revision.main ? cached : undefined;
  }

  set(index: KeyIndex, kv: KeyValue): void {
    const { cached } = index;
    if (cached === null) this.queue.push(index);
    else if (cached.mod_revision > kv.mod_revision) return;
    else this.bytes -= bytesOf(cached);
    index.cached = kv;
    this.bytes += bytesOf(kv);
    while (this.bytes > this.bytesMax) this.dropOldest();
  }

  private dropOldest(): void {
    const oldest = this.queue[this.head++] as KeyIndex;
    if (oldest.cached !== null) this.bytes -= bytesOf(oldest.cached);
    oldest.cached = null;
    if (2 * this.head < this.queue.length) return;
    this.queue = this.queue.slice(this.head);
    this.head = 0;
  }
}

/** Approximate memory overhead per cached pair. */
const pairOverheadBytes = 100;

function bytesOf(kv: KeyValue): number {
  return pairOverheadBytes + kv.key.length + kv.value.length;
}
