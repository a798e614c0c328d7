/**
 * The in-memory index of the revisions at which each key changed. The key-value pairs are in the backend.
 *
 * A put on a missing key starts a generation, and a tombstone ends it. A key that was put at 2 and 4, deleted
 * at 5, put at 7 and deleted at 9 has two generations:
 *
 *     change       2   4   5†   7   9†      († a tombstone)
 *     generation   1   1   1    2   2
 *
 * A read at revision r finds the newest change <= r, or nothing if that is a tombstone. Here a read at 4
 * finds 4, at 5 or 6 nothing, and at 8 finds 7.
 *
 * A compaction at r keeps what a read at r finds and every later change. It also keeps a tombstone at exactly
 * r, because a watch may start there:
 *
 *     r     keeps            because
 *     4     4  5†  7  9†     a read at 4 finds 4
 *     5     5†  7  9†        a watch from 5 must see the delete
 *     6     7  9†            the key did not exist at 6, and 5 is no longer readable
 *     8     7  9†            a read at 8 finds 7
 *     10    nothing          the key is removed from the index
 */
import { assert } from '../../base/assert.ts';
import { type ByteString, compareStrings } from '../../base/bytes.ts';
import { SortedMap } from '../../base/sorted_map.ts';
import { type KeyRange, type KeyValue, type LeaseId, noLease, type Revision } from './revision.ts';

/** The history of one key. Flat plain data, because there can be millions. */
export interface KeyIndex {
  /**
   * The key's changes in revision order, as two numbers each: the main revision, then `2 * sub + (tombstone ?
   * 1 : 0)`, where `sub` is the change's position in its transaction.
   */
  changes: number[];
  /** Revision of the put that created the key; 0 if it does not exist now. */
  created: number;
  /** Number of puts since `created`, including compacted ones; 0 if the key does not exist now. */
  version: number;
  /** Lease of the newest put; `noLease` if the key does not exist now. */
  lease: LeaseId;
  /**
   * The two halves of the current pair's hash. They are kept so that a later write can subtract the pair from
   * the `StateDigest` without reading it.
   */
  hashLow: number;
  hashHigh: number;
  /**
   * The key's cached pair, or null. It is managed by `PairCache`, and may be older than the key's current
   * pair.
   */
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

/** Records a delete, which ends the generation. */
export function addTombstone(index: KeyIndex, revision: Revision): void {
  addChange(index, revision, 1);
  index.created = 0;
  index.version = 0;
}

/**
 * A `changes` array shorter than this is copied at its exact size on each append, because `push` would
 * reserve a lot of spare capacity.
 */
const tightLength = 8;

function addChange(index: KeyIndex, { main, sub }: Revision, tombstone: 0 | 1): void {
  const { changes } = index;
  const last = changes.length - 2;
  const ascends =
    last < 0 ||
    (changes[last] as number) < main ||
    (changes[last] === main && (changes[last + 1] as number) >> 1 < sub);
  assert(ascends, 'the revisions of a key must ascend');
  const mark = 2 * sub + tombstone;
  if (changes.length === 0) index.changes = [main, mark];
  else if (changes.length < tightLength) index.changes = changes.concat(main, mark);
  else changes.push(main, mark);
}

/** Position of the newest change with main <= atRevision; -1 if there is none. */
function newestAt(changes: readonly number[], atRevision: number): number {
  const last = changes.length - 2;
  // Fast path: most reads are at the current revision.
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
 * Whether a compaction at `compactRevision` keeps this change. It keeps all later changes, the change that a
 * read at `compactRevision` finds, and a tombstone at exactly that revision. Tombstones below
 * `tombstonesFrom` are dropped; it differs from `compactRevision` only with an injected bug.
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

/** Drops the changes that a compaction does not keep (see `keeps`). Returns true if none are left. */
export function compactKeyIndex(
  index: KeyIndex,
  compactRevision: number,
  tombstonesFrom = compactRevision,
): boolean {
  const first = firstKept(index.changes, compactRevision, tombstonesFrom);
  if (first > 0) index.changes = index.changes.slice(first);
  return index.changes.length === 0;
}

/** A key's history from the put that created it to its tombstone (etcd: generation). */
export interface Generation {
  /** The revisions that are not compacted, oldest first. A tombstone comes last. */
  readonly revisions: readonly Revision[];
  /** Whether the last revision is a tombstone. */
  readonly ended: boolean;
}

/** A key's generations, oldest first. Rebuilt on each call, so use it for inspection and not for reads. */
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
  /** A hash index over the same keys. A point lookup in a large sorted tree costs microseconds. */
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
   * Like `insert`, but about three times faster for bulk loads. `find` sees the key immediately, but range
   * scans see it only after `sortKeys`.
   */
  insertUnsorted(key: ByteString): KeyIndex {
    const index = newKeyIndex();
    this.byKey.set(key, index);
    return index;
  }

  sortKeys(): void {
    assert(this.keys.size === 0, 'sortKeys() must be called once, before insert()');
    const entries = [...this.byKey].sort(([a], [b]) => compareStrings(a, b));
    for (const [key, index] of entries) this.keys.set(key, index);
  }

  /**
   * Visits the keys in the range that existed at `atRevision`, in order, with the revision of each pair. The
   * visitor returns false to stop, and must not change the index.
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

  /**
   * Visits every key with a stored revision, ascending. The visitor returns false to stop; it must not change
   * the index.
   */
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

  /** Drops the changes that a compaction does not keep (see `keeps`), and keys with no changes left. */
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
