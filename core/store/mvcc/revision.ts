/**
 * The stored data: each put is a pair stored under its revision, and each delete is a tombstone.
 *
 * The history is the backend's `key` bucket, with one entry per change. Entries are never overwritten, and
 * only compaction deletes them. A put of a, a transaction that puts a and b, and a delete of b produce:
 *
 *     entry    pair                                      stored under
 *     2.0      a, created at 2, changed at 2, version 1  BE64(2) '_' BE64(0)
 *     3.0      a, created at 2, changed at 3, version 2  BE64(3) '_' BE64(0)
 *     3.1      b, created at 3, changed at 3, version 1  BE64(3) '_' BE64(1)
 *     4.0      b: a tombstone, the key alone             BE64(4) '_' BE64(0) 't'
 *
 * Two hashes let members compare their data. etcd's HashKV covers all stored entries. The state digest covers
 * the live pairs and is cheap enough for the simulator to compare after every applied entry.
 */
import { AssertionError } from '../../base/assert.ts';
import { type ByteString, emptyByteString, fromBytes, toHex, toBytes } from '../../base/bytes.ts';
import { ProtobufError, ProtobufReader, type ProtobufWriter } from '../../base/protobuf.ts';
import { SortedMap } from '../../base/sorted_map.ts';

/**
 * A lease id (int64). It is a bigint because etcd's lease ids use all 63 bits and must round-trip through a
 * real data directory. Revisions, versions and counts stay far below 2^53 and are numbers.
 */
export type LeaseId = bigint;

/** etcd's lease.NoLease: the key is not attached to a lease. */
export const noLease: LeaseId = 0n;

/** mvccpb.KeyValue: one key at one revision. */
export interface KeyValue {
  /** The key. It is never empty. */
  readonly key: ByteString;
  /** The revision of the put that created the key, or that created it again after its last delete. */
  readonly create_revision: number;
  /** Revision of this put. */
  readonly mod_revision: number;
  /** The number of puts since the key was created, starting at 1. A delete resets it. */
  readonly version: number;
  /** The stored value. */
  readonly value: ByteString;
  /** The lease that the key is attached to, or 0 for none. */
  readonly lease: LeaseId;
}

/** The pair stored for a delete, which has only the key. */
export function tombstoneOf(key: ByteString): KeyValue {
  return { key, create_revision: 0, mod_revision: 0, version: 0, value: emptyByteString, lease: noLease };
}

/**
 * One key, or all keys in [low, high), where a null `high` is unbounded. Requests encode it as:
 *
 *     key   range_end   meaning
 *     a                 only the key a
 *     a     c           all keys in [a, c), in byte order
 *     a     \0          all keys >= a
 */
export type KeyRange =
  | { readonly kind: 'point'; readonly key: ByteString }
  | { readonly kind: 'span'; readonly low: ByteString; readonly high: ByteString | null };

/** Converts the API's `key` and `range_end`. An empty end means a single key, and "\0" means unbounded. */
export function keyRange(key: ByteString, rangeEnd?: ByteString): KeyRange {
  if (rangeEnd === undefined || rangeEnd.length === 0) return { kind: 'point', key };
  return { kind: 'span', low: key, high: rangeEnd === '\0' ? null : rangeEnd };
}

/** Whether one of the keys is in the range. */
export function coversAny(range: KeyRange, keys: SortedMap<ByteString, unknown>): boolean {
  if (range.kind === 'point') return keys.get(range.key) !== undefined;
  const key = keys.ceiling(range.low)?.[0];
  return key !== undefined && endsBefore(key, range.high);
}

/** Whether `a < b`, where null (unbounded) sorts after every key. */
export function endsBefore(a: ByteString | null, b: ByteString | null): boolean {
  return a !== null && (b === null || a < b);
}

/** A set of keys built from possibly overlapping ranges. A lookup takes O(log n). */
export class KeySet {
  /** Disjoint, non-adjacent intervals, as a map from start to end. */
  private readonly parts = new SortedMap<ByteString, ByteString | null>();

  get size(): number {
    return this.parts.size;
  }

  add(range: KeyRange): void {
    let { low, high } = range.kind === 'span' ? range : { low: range.key, high: afterKey(range.key) };
    if (high !== null && high <= low) return;
    const before = this.parts.floor(low);
    if (before !== undefined && !endsBefore(before[1], low)) low = before[0];
    // Merge every interval that overlaps or touches the new one.
    for (let next = this.parts.ceiling(low); next !== undefined; next = this.parts.ceiling(low)) {
      if (endsBefore(high, next[0])) break;
      if (endsBefore(high, next[1])) high = next[1];
      this.parts.delete(next[0]);
    }
    this.parts.set(low, high);
  }

  has(key: ByteString): boolean {
    const part = this.parts.floor(key);
    return part !== undefined && endsBefore(key, part[1]);
  }

  /** The disjoint ranges, ascending. */
  ranges(): readonly KeyRange[] {
    const ranges: KeyRange[] = [];
    this.parts.visit(emptyByteString, undefined, (high, low) => {
      ranges.push({ kind: 'span', low, high });
      return true;
    });
    return ranges;
  }
}

/** The next possible key. */
function afterKey(key: ByteString): ByteString {
  return `${key}\0` as ByteString;
}

export function encodeKeyValue(writer: ProtobufWriter, kv: KeyValue): void {
  writer.byteStringNonEmpty(1, kv.key);
  writer.varintNonZero(2, kv.create_revision);
  writer.varintNonZero(3, kv.mod_revision);
  writer.varintNonZero(4, kv.version);
  writer.byteStringNonEmpty(5, kv.value);
  writeLease(writer, 6, kv.lease);
}

/** Decodes an mvccpb.KeyValue. Throws ProtobufError on invalid input. */
export function decodeKeyValue(reader: ProtobufReader): KeyValue {
  let key = emptyByteString;
  let create_revision = 0;
  let mod_revision = 0;
  let version = 0;
  let value = emptyByteString;
  let lease = noLease;
  while (reader.next()) {
    if (reader.field === 1) key = reader.byteString();
    else if (reader.field === 2) create_revision = reader.int();
    else if (reader.field === 3) mod_revision = reader.int();
    else if (reader.field === 4) version = reader.int();
    else if (reader.field === 5) value = reader.byteString();
    else if (reader.field === 6) lease = readLease(reader);
    else reader.skip();
  }
  return { key, create_revision, mod_revision, version, value, lease };
}

/** Decodes only the key, which is the first field. Throws ProtobufError. */
export function decodeKey(bytes: Uint8Array): ByteString {
  const reader = new ProtobufReader(bytes);
  while (reader.next()) {
    if (reader.field === 1) return reader.byteString();
    reader.skip();
  }
  return emptyByteString;
}

/** Writes a lease id as an int64 field unless it is 0. */
export function writeLease(writer: ProtobufWriter, field: number, lease: LeaseId | undefined): void {
  if (lease !== undefined && lease !== noLease) writeLeaseAlways(writer, field, lease);
}

const varintBytes = new Uint8Array(10);

/** Writes a lease id as an int64 field, even if it is 0. */
function writeLeaseAlways(writer: ProtobufWriter, field: number, lease: LeaseId): void {
  let rest = BigInt.asUintN(64, lease);
  let length = 0;
  for (; rest >= 0x80n; rest >>= 7n) varintBytes[length++] = Number(rest & 0x7fn) | 0x80;
  varintBytes[length++] = Number(rest);
  writer.rawVarint(field * 8);
  writer.rawBytes(varintBytes, 0, length);
}

export function readLease(reader: ProtobufReader): LeaseId {
  return BigInt.asIntN(64, reader.uint64());
}

// --- Revisions and their bucket keys

/**
 * One change to the store: `main` counts transactions that changed something, `sub` the changes within one.
 * Clients see only `main`.
 */
export interface Revision {
  readonly main: number;
  readonly sub: number;
}

/** A revision as it is stored. */
export interface StoredRevision {
  readonly revision: Revision;
  /** The change deleted its key. */
  readonly tombstone: boolean;
}

/** A new store's revision; the first change gets 2. */
export const firstRevision = 1;

/** The compact revision before the first compaction. */
export const notCompacted = -1;

export function compareRevisions(a: Revision, b: Revision): number {
  return a.main - b.main || a.sub - b.sub;
}

/**
 * The length of a key in etcd's `key` bucket: 8 big-endian bytes of the main revision, '_', and 8 of the sub
 * revision. A tombstone's key has an extra 't'.
 */
const revisionBytes = 17;
const separator = 0x5f;
const tombstoneMark = 0x74;
const twoTo32 = 0x1_0000_0000;

/**
 * Encodes a revision as a bucket key. Both numbers are unsigned big-endian, so keys sort in revision order.
 */
export function revisionKey({ main, sub }: Revision, tombstone = false): ByteString {
  if (!Number.isSafeInteger(main) || main < 0 || !Number.isSafeInteger(sub) || sub < 0)
    throw new AssertionError(`revision: expected 0 to 2^53 - 1, got ${main} and ${sub}`);
  const mainHigh = Math.floor(main / twoTo32);
  const subHigh = Math.floor(sub / twoTo32);
  // Build the key in one call. V8 would keep a concatenation as a rope, which it must flatten before
  // comparing.
  const key = String.fromCharCode(
    mainHigh >>> 24,
    (mainHigh >>> 16) & 255,
    (mainHigh >>> 8) & 255,
    mainHigh & 255,
    (main >>> 24) & 255,
    (main >>> 16) & 255,
    (main >>> 8) & 255,
    main & 255,
    separator,
    subHigh >>> 24,
    (subHigh >>> 16) & 255,
    (subHigh >>> 8) & 255,
    subHigh & 255,
    (sub >>> 24) & 255,
    (sub >>> 16) & 255,
    (sub >>> 8) & 255,
    sub & 255,
  );
  return (tombstone ? `${key}t` : key) as ByteString;
}

/** Decodes a key of the `key` bucket. Throws RangeError if it is not a valid revision key. */
export function parseRevisionKey(key: ByteString): StoredRevision {
  const tombstone = key.length === revisionBytes + 1;
  const wellFormed =
    key.charCodeAt(8) === separator &&
    (tombstone ? key.charCodeAt(revisionBytes) === tombstoneMark : key.length === revisionBytes);
  if (!wellFormed) throw new RangeError(`revision key: expected BE64 '_' BE64 ['t'], found ${toHex(key)}`);
  return { revision: { main: readUint64(key, 0), sub: readUint64(key, 9) }, tombstone };
}

/** Like `revisionKey`, but returns a Uint8Array. */
export function encodeRevision(revision: Revision, tombstone: boolean): Uint8Array {
  return toBytes(revisionKey(revision, tombstone));
}

/** Like `parseRevisionKey`, but takes a Uint8Array. */
export function decodeRevision(bytes: Uint8Array): StoredRevision {
  return parseRevisionKey(fromBytes(bytes));
}

function readUint64(key: ByteString, at: number): number {
  let value = 0;
  for (let i = 0; i < 8; i++) value = value * 256 + key.charCodeAt(at + i);
  if (!Number.isSafeInteger(value)) throw new RangeError(`revision key: above 2^53: ${toHex(key)}`);
  return value;
}

/** One stored change. Immutable. */
export interface RevisionRecord {
  readonly revision: Revision;
  /** True if the key was deleted. `kv` then holds only the key. */
  readonly tombstone: boolean;
  readonly kv: KeyValue;
}

/** Reads an entry of the `key` bucket. Throws MvccError. */
export function decodeRecord(key: ByteString, value: Uint8Array): RevisionRecord {
  try {
    const { revision, tombstone } = parseRevisionKey(key);
    return { revision, tombstone, kv: decodeKeyValue(new ProtobufReader(value)) };
  } catch (error) {
    if (!(error instanceof RangeError) && !(error instanceof ProtobufError)) throw error;
    throw new MvccError(`entry ${toHex(key)} of the key bucket: ${error.message}`);
  }
}

/** Thrown when the `key` or `meta` bucket is corrupt. */
export class MvccError extends Error {
  override readonly name = 'MvccError';

  constructor(what: string) {
    super(`mvcc: ${what}`);
  }
}

// --- Hashes for checking that members have the same data

/** A HashKV result. Members with the same `compactRevision` and `revision` must have the same `hash`. */
export interface KvHash {
  readonly hash: number;
  /** The last compact revision, or -1. Entries that this compaction deletes are not hashed. */
  readonly compactRevision: number;
  /** The newest revision included in the hash. */
  readonly revision: number;
}

/**
 * A fingerprint of the live pairs, updated in constant time per change. It is the sum of their hashes, in two
 * 32-bit lanes. The sum is independent of order and of compaction, and can be rebuilt from the live pairs.
 * Two members at the same revision with different digests have diverged.
 */
export interface StateDigest {
  /** The two 32-bit sums, both unsigned. */
  low: number;
  high: number;
}

export function newStateDigest(): StateDigest {
  return { low: 0, high: 0 };
}

/** Two 32-bit hashes of one pair, as int32. */
export interface PairHash {
  readonly low: number;
  readonly high: number;
}

const seedLow = 0x811c9dc5;
const seedHigh = 0x9747b28c;

export function hashPair(kv: KeyValue): PairHash {
  const hash = { low: seedLow, high: seedHigh };
  addText(hash, kv.key);
  addNumber(hash, kv.create_revision);
  addNumber(hash, kv.mod_revision);
  addNumber(hash, kv.version);
  addText(hash, kv.value);
  if (kv.lease !== noLease) addLease(hash, kv.lease);
  return { low: finish(hash.low), high: finish(hash.high) };
}

function addLease(hash: { low: number; high: number }, lease: LeaseId): void {
  addWord(hash, Number(BigInt.asIntN(32, lease)));
  addWord(hash, Number(BigInt.asIntN(32, lease >> 32n)));
}

// FNV-1a steps with two different primes. The length is hashed too, to keep adjacent fields distinct.
function addText(hash: { low: number; high: number }, text: string): void {
  let { low, high } = hash;
  for (let i = 0; i < text.length; i++) {
    const byte = text.charCodeAt(i);
    low = Math.imul(low ^ byte, 0x01000193);
    high = Math.imul(high ^ byte, 0x5bd1e995);
    high ^= high >>> 15;
  }
  hash.low = low;
  hash.high = high;
  addNumber(hash, text.length);
}

function addNumber(hash: { low: number; high: number }, value: number): void {
  addWord(hash, value | 0);
  addWord(hash, value < twoTo32 ? 0 : Math.floor(value / twoTo32));
}

function addWord(hash: { low: number; high: number }, word: number): void {
  const low = Math.imul(hash.low ^ word, 0x01000193);
  const high = Math.imul(hash.high ^ word, 0x5bd1e995);
  hash.low = low ^ (low >>> 13);
  hash.high = high ^ (high >>> 15);
}

// Final avalanche step, so that the last bytes affect all bits before hashes are summed.
function finish(hash: number): number {
  let mixed = hash ^ (hash >>> 16);
  mixed = Math.imul(mixed, 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = Math.imul(mixed, 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}

/** Adds a pair's hash, given as two 32-bit integers of either sign. */
export function addPair(digest: StateDigest, low: number, high: number): void {
  digest.low = (digest.low + low) >>> 0;
  digest.high = (digest.high + high) >>> 0;
}

export function removePair(digest: StateDigest, low: number, high: number): void {
  digest.low = (digest.low - low) >>> 0;
  digest.high = (digest.high - high) >>> 0;
}

/** Packs the low lane and 21 bits of the high lane into one safe integer. */
export function digestNumber(digest: StateDigest): number {
  return (digest.high >>> 11) * twoTo32 + digest.low;
}
