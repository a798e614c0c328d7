/**
 * What the store holds in memory, and how a read finds its pairs.
 *
 * The pairs are in the database; the index says at which revisions each key was changed. A read at a revision asks it for the keys of its
 * range that existed then and for the revision of each one's newest change. The pair that this change stored is in the cache, or else in
 * the database under that revision. So the past is read as the present is, and no write changes what a read of it finds.
 *
 * A put on a key that does not exist begins a generation of it, a tombstone ends one. A key that was put at 2 and 4, deleted at 5, put at 7
 * and deleted at 9 has two:
 *
 *     change       2   4   5†   7   9†      († a tombstone)
 *     generation   1   1   1    2   2
 *
 * A read at a revision finds the newest change up to it, and nothing if that is a tombstone: 4 at 4, nothing at 5 or 6, 7 at 8.
 *
 * A compaction at r keeps what a read at r finds and all that comes later; and a tombstone at r itself, since a watch may begin there:
 *
 *     r     keeps            because
 *     4     4  5†  7  9†     a read at 4 finds 4
 *     5     5†  7  9†        a watch from 5 on has to see the delete
 *     6     7  9†            at 6 the key did not exist, and nobody can ask for 5 any more
 *     8     7  9†            a read at 8 finds 7
 *     10    nothing          the key leaves the index
 */
import { assert, assertDefined, fail } from '../../base/assert.ts';
import { type ByteString, compareStrings } from '../../base/bytes.ts';
import { ProtobufReader } from '../../base/protobuf.ts';
import { SortedMap } from '../../base/sorted_map.ts';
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
  noLease,
  notCompacted,
  type Revision,
  revisionKey,
  type StateDigest,
} from './revision.ts';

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

// --- the index

/** Plain data and flat, because there are millions of them. */
export interface KeyIndex {
  /** Two numbers for each change, ascending: main, and twice sub plus 1 for a tombstone. */
  changes: number[];
  /** Revision of the put that created the key; 0 if it does not exist now. */
  created: number;
  /** Puts since then, those that were compacted included; 0 if the key does not exist now. */
  version: number;
  /** Of the newest put; none if the key does not exist now. */
  lease: LeaseId;
  /** Hash of the pair as it is now, so that the state digest can take it out without reading the pair. */
  hashLow: number;
  hashHigh: number;
  /** The newest pair that was read or written lately: see PairCache. */
  cached: KeyValue | null;
}

export function newKeyIndex(): KeyIndex {
  return { changes: [], created: 0, version: 0, lease: noLease, hashLow: 0, hashHigh: 0, cached: null };
}

/** Whether the key exists now. */
export function isLive(index: KeyIndex): boolean {
  return index.version > 0;
}

/** Records a put; on a key that does not exist it starts a generation. Revisions must ascend. */
export function addPut(index: KeyIndex, revision: Revision): void {
  addChange(index, revision, 0);
  if (index.version === 0) index.created = revision.main;
  index.version++;
}

/** Records a delete: the end of the generation. */
export function addTombstone(index: KeyIndex, revision: Revision): void {
  addChange(index, revision, 1);
  index.created = 0;
  index.version = 0;
}

/** Up to here an array is replaced by one that just fits; a push would reserve room for many more changes. */
const tightLength = 8;

function addChange(index: KeyIndex, { main, sub }: Revision, tombstone: 0 | 1): void {
  const { changes } = index;
  const last = changes.length - 2;
  const ascends =
    last < 0 ||
    (changes[last] as number) < main ||
    (changes[last] === main && (changes[last + 1] as number) >> 1 < sub);
  assert(ascends, 'revisions of a key ascend');
  const mark = 2 * sub + tombstone;
  if (changes.length === 0) index.changes = [main, mark];
  else if (changes.length < tightLength) index.changes = changes.concat(main, mark);
  else changes.push(main, mark);
}

/** Position of the newest change with main <= atRevision; -1 if there is none. */
function newestAt(changes: readonly number[], atRevision: number): number {
  const last = changes.length - 2;
  // Most reads are of the present.
  if (last < 0 || (changes[last] as number) <= atRevision) return last;
  let low = 0;
  let high = last / 2;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((changes[2 * middle] as number) <= atRevision) low = middle + 1;
    else high = middle;
  }
  return 2 * low - 2;
}

function revisionAt(changes: readonly number[], position: number): Revision {
  return { main: changes[position] as number, sub: Math.floor((changes[position + 1] as number) / 2) };
}

function isTombstone(changes: readonly number[], position: number): boolean {
  return (changes[position + 1] as number) % 2 === 1;
}

/** The key's newest change with main <= atRevision. Undefined if the key did not exist then. */
export function findRevision(index: KeyIndex, atRevision: number): Revision | undefined {
  const { changes } = index;
  const position = newestAt(changes, atRevision);
  return position < 0 || isTombstone(changes, position) ? undefined : revisionAt(changes, position);
}

/**
 * Whether a compaction at `compactRevision` keeps this change. It keeps every change after it, and what a read at it finds; and a
 * tombstone at that very revision, because a watch may start there. An older tombstone goes: one below `tombstonesFrom`, which
 * differs from `compactRevision` only with a planted bug.
 */
export function keeps(
  index: KeyIndex,
  revision: Revision,
  compactRevision: number,
  tombstonesFrom = compactRevision,
): boolean {
  if (revision.main > compactRevision) return true;
  const position = firstKept(index.changes, compactRevision, tombstonesFrom);
  const { main, sub } = revision;
  return index.changes[position] === main && Math.floor((index.changes[position + 1] as number) / 2) === sub;
}

function firstKept(changes: readonly number[], compactRevision: number, tombstonesFrom: number): number {
  const newest = newestAt(changes, compactRevision);
  if (newest < 0) return 0;
  const gone = isTombstone(changes, newest) && (changes[newest] as number) < tombstonesFrom;
  return gone ? newest + 2 : newest;
}

/** Forgets what a compaction drops (see `keeps`). Returns whether nothing is left, so that the key can leave the index. */
export function compactKeyIndex(
  index: KeyIndex,
  compactRevision: number,
  tombstonesFrom = compactRevision,
): boolean {
  const first = firstKept(index.changes, compactRevision, tombstonesFrom);
  if (first > 0) index.changes = index.changes.slice(first);
  return index.changes.length === 0;
}

/** One life of a key: from the put that created it to its tombstone (etcd: generation). */
export interface Generation {
  /** What is stored of it, oldest first; a compaction has dropped those before. The tombstone is the last. */
  readonly revisions: readonly Revision[];
  /** The last of them is a tombstone: the key did not exist any more. */
  readonly ended: boolean;
}

/** A key's history as generations, oldest first. Built anew with each call: it is for showing the store, not for reads. */
export function generationsOf({ changes }: Readonly<KeyIndex>): Generation[] {
  const generations: Generation[] = [];
  let revisions: Revision[] = [];
  for (let at = 0; at < changes.length; at += 2) {
    const mark = changes[at + 1] as number;
    revisions.push({ main: changes[at] as number, sub: Math.floor(mark / 2) });
    if (mark % 2 === 0) continue;
    generations.push({ revisions, ended: true });
    revisions = [];
  }
  if (revisions.length > 0) generations.push({ revisions, ended: false });
  return generations;
}

const lowest = '' as ByteString;

/** All keys with a stored revision, deleted ones included, in byte order. */
export class TreeIndex {
  private readonly keys = new SortedMap<ByteString, KeyIndex>();
  /** The same by hash, for single keys: comparing strings from the root of a large tree down costs microseconds. */
  private readonly byKey = new Map<ByteString, KeyIndex>();

  /** Number of keys, deleted ones included. */
  get size(): number {
    return this.keys.size;
  }

  /** The key's history, or undefined if it has none. */
  find(key: ByteString): KeyIndex | undefined {
    return this.byKey.get(key);
  }

  /** Adds a key that has no history yet; the caller adds its first change. */
  insert(key: ByteString): KeyIndex {
    const index = newKeyIndex();
    this.keys.set(key, index);
    this.byKey.set(key, index);
    return index;
  }

  /**
   * The same for many keys in any order, which can be found at once but visited only after `sortKeys`: a million keys take a third
   * of the time.
   */
  insertUnsorted(key: ByteString): KeyIndex {
    const index = newKeyIndex();
    this.byKey.set(key, index);
    return index;
  }

  sortKeys(): void {
    assert(this.keys.size === 0, 'keys are sorted once, before others are inserted');
    const entries = [...this.byKey].sort(([a], [b]) => compareStrings(a, b));
    for (const [key, index] of entries) this.keys.set(key, index);
  }

  /**
   * Visits the keys of the range that existed at the revision, ascending, with where their pair is stored. The visitor
   * returns false to stop; it must not change the index.
   */
  visit(
    range: KeyRange,
    atRevision: number,
    visitor: (key: ByteString, revision: Revision, index: KeyIndex) => boolean,
  ): void {
    if (range.kind === 'point') {
      const index = this.byKey.get(range.key);
      const revision = index === undefined ? undefined : findRevision(index, atRevision);
      if (index !== undefined && revision !== undefined) visitor(range.key, revision, index);
      return;
    }
    this.keys.visit(range.low, range.high ?? undefined, (index, key) => {
      const revision = findRevision(index, atRevision);
      return revision === undefined || visitor(key, revision, index);
    });
  }

  /** Visits every key with a stored revision, ascending. The visitor returns false to stop; it must not change the index. */
  visitAll(visitor: (key: ByteString, index: KeyIndex) => boolean): void {
    this.keys.visit(lowest, undefined, (index, key) => visitor(key, index));
  }

  /** Visits the keys that exist now, ascending. */
  visitLive(visitor: (key: ByteString, index: KeyIndex) => void): void {
    this.keys.visit(lowest, undefined, (index, key) => {
      if (isLive(index)) visitor(key, index);
      return true;
    });
  }

  /** Whether any key existed at the revision. */
  hasKeysAt(revision: number): boolean {
    let found = false;
    this.keys.visit(lowest, undefined, (index) => {
      found = findRevision(index, revision) !== undefined;
      return !found;
    });
    return found;
  }

  /** Forgets what a compaction drops (see `keeps`), and keys of which nothing is left. */
  compact(compactRevision: number, tombstonesFrom = compactRevision): void {
    const emptied: ByteString[] = [];
    this.keys.visit(lowest, undefined, (index, key) => {
      if (compactKeyIndex(index, compactRevision, tombstonesFrom)) emptied.push(key);
      return true;
    });
    for (const key of emptied) {
      this.keys.delete(key);
      this.byKey.delete(key);
    }
  }
}
