/**
 * What the store holds in memory, and how a read finds its pairs.
 *
 * The pairs are in the database; the index says at which revisions each key was changed. A read at a revision asks it for the keys of its
 * range that existed then and for the revision of each one's newest change. The pair that this change stored is in the cache, or else in
 * the database under that revision. So the past is read as the present is, and no write changes what a read of it finds.
 */
import { assertDefined, fail } from '../../base/assert.ts';
import type { ByteString } from '../../base/bytes.ts';
import { ProtobufReader } from '../../base/protobuf.ts';
import type { BugSwitches } from '../../bugs.ts';
import { pairCacheBytesMax } from '../../limits.ts';
import type { Failpoint } from '../../ports.ts';
import type { Backend, BatchTx, Reading, ReadView as BackendView } from '../../storage/backend/backend.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';
import {
  decodeKeyValue,
  firstRevision,
  type KeyRange,
  type KeyValue,
  type KvHash,
  type KvHasher,
  type LeaseId,
  newStateDigest,
  notCompacted,
  type Revision,
  revisionKey,
  type StateDigest,
} from './revision.ts';
import { type KeyIndex, TreeIndex } from './key_index.ts';

/** What the store and its parts share. */
export interface StoreState {
  readonly backend: Backend;
  readonly leases: LeaseAttachments;
  readonly pass: Failpoint<CompactionSite>;
  readonly bugs: BugSwitches;
  /** The last finished write transaction that changed something. */
  revision: number;
  /** Older revisions can't be read, this one can. */
  compactRevision: number;
  /** The last compaction whose removals are done; below `compactRevision` while there is work left. */
  finishedCompactRevision: number;
  readonly index: TreeIndex;
  readonly pairs: PairCache;
  readonly digest: StateDigest;
  /** Compactions with removals to do, in the order in which they were requested. */
  readonly compactions: Compaction[];
  /** Of the latest finished compactions, oldest first. */
  readonly compactionHashes: KvHash[];
  /** The open write transaction's, null if there is none. */
  batch: BatchTx | null;
}

export function newStoreState(
  backend: Backend,
  leases: LeaseAttachments,
  pass: Failpoint<CompactionSite>,
  bugs: BugSwitches,
  cacheBytesMax: number,
): StoreState {
  return {
    backend,
    leases,
    pass,
    bugs,
    revision: firstRevision,
    compactRevision: notCompacted,
    finishedCompactRevision: notCompacted,
    index: new TreeIndex(),
    pairs: new PairCache(cacheBytesMax),
    digest: newStateDigest(),
    compactions: [],
    compactionHashes: [],
    batch: null,
  };
}

/**
 * Learns which keys are attached to which lease: the lessor. A put detaches the key from the lease of the pair before, even if it is
 * the same one, and attaches it to its own; a delete detaches. Opening and restoring a store attach every live pair that has a
 * lease, in key order, so the leases must be there before; one that is not, as after a revoke that the store did not see, is to
 * be ignored.
 */
export interface LeaseAttachments {
  attach(lease: LeaseId, key: ByteString): void;
  detach(lease: LeaseId, key: ByteString): void;
}

export const noAttachments: LeaseAttachments = { attach: () => {}, detach: () => {} };

/** Removals that are to be done, or under way. */
export interface Compaction {
  readonly revision: number;
  /** The compaction before, whose removals are done when this one's begin. */
  readonly previous: number;
  /** A member that ended had begun with it: what it removed is not there to be hashed any more. */
  readonly resumed: boolean;
  /** Null until the first step. */
  progress: CompactionProgress | null;
}

export interface CompactionProgress {
  /** The first entry that was not looked at. */
  next: ByteString;
  readonly hasher: KvHasher;
  /** Keys exist at the compaction's revision. */
  readonly keysExist: boolean;
}

/** Places in a compaction at which a process may be ended, named as in etcd, in their order. */
export const compactionSites = [
  'compactBeforeCommitScheduledCompact',
  'compactAfterCommitScheduledCompact',
  'compactBeforeCommitBatch',
  'compactAfterCommitBatch',
  'compactBeforeSetFinishedCompact',
  'compactAfterSetFinishedCompact',
] as const;

export type CompactionSite = (typeof compactionSites)[number];

// --- reading

/** Something that can be read: the store, or a write transaction that sees its own changes. */
export interface ReadView {
  /** What a read without a revision sees. In a write transaction it moves on by one with the first change. */
  readonly currentRevision: number;
  /** The last compaction; -1 if there was none. Older revisions can't be read, this one can. */
  readonly compactRevision: number;
  range(range: KeyRange, options?: RangeOptions): RangeResult;
}

export interface RangeOptions {
  /** Reads as of this revision; 0 or less, or absent, means now. Must be readable: see `checkRevision`. */
  readonly revision?: number;
  /** Largest number of pairs returned; 0 or absent means all. */
  readonly limit?: number;
  /** True: count only, `kvs` stays empty. */
  readonly countOnly?: boolean;
}

export interface RangeResult {
  /** Ascending by key. */
  readonly kvs: KeyValue[];
  /** Keys in the range, whatever the limit. */
  readonly count: number;
  /** The view's present revision, even for a read of an older one. */
  readonly revision: number;
}

export type RevisionError = 'compacted' | 'future';

/** Why a revision can't be read, or null. 0 and below stand for now. */
export function checkRevision(view: ReadView, revision: number): RevisionError | null {
  if (revision > view.currentRevision) return 'future';
  return revision > 0 && revision < view.compactRevision ? 'compacted' : null;
}

/** Reads the state as a view that stands at `view.currentRevision`. */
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
 * Finds the pairs of indexed revisions, in the cache or else in the backend: through the open write transaction, or through a
 * read transaction that starts with the first pair that needs it. Must be ended.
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

  private reading(): Reading {
    if (this.state.batch !== null) return this.state.batch;
    this.view ??= this.state.backend.read();
    return this.view;
  }

  end(): void {
    this.view?.end();
  }
}

/**
 * Keeps decoded pairs, one per key, the newest that was read or written; the pair hangs on the key's index, so that a range
 * finds it without a search. Above the bound the pairs go in the order in which their keys came: first in, first out.
 */
export class PairCache {
  private readonly bytesMax: number;
  private bytes = 0;
  /** Keys with a cached pair, oldest first from `head` on. */
  private queue: KeyIndex[] = [];
  private head = 0;

  constructor(bytesMax: number = pairCacheBytesMax) {
    this.bytesMax = bytesMax;
  }

  /** The pair that the key's change at this revision stored, which the index still has. */
  get(index: KeyIndex, revision: Revision): KeyValue | undefined {
    const { cached } = index;
    // Of several changes in one transaction only the last can be read.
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

/** What a pair takes besides its key and value, roughly. */
const pairOverheadBytes = 100;

function bytesOf(kv: KeyValue): number {
  return pairOverheadBytes + kv.key.length + kv.value.length;
}
