/**
 * What the store keeps: pairs, each under the revision at which it was put, and a tombstone for each delete.
 *
 * The history is one bucket of the database, `key`, with an entry for each change. An entry is never overwritten; only a compaction removes
 * some. A put of a, a transaction that puts a and b, and a delete of b leave:
 *
 *     entry    pair                                      stored under
 *     2.0      a, created at 2, changed at 2, version 1  BE64(2) '_' BE64(0)
 *     3.0      a, created at 2, changed at 3, version 2  BE64(3) '_' BE64(0)
 *     3.1      b, created at 3, changed at 3, version 1  BE64(3) '_' BE64(1)
 *     4.0      b: a tombstone, the key alone             BE64(4) '_' BE64(0) 't'
 *
 * Members that hold the same have the same hash of it: etcd's of all that is stored, and one of the live pairs that costs next to nothing,
 * so that the simulator can compare the members after every entry they apply.
 */
import { AssertionError } from '../../base/assert.ts';
import { type ByteString, emptyByteString, fromBytes, toHex, toBytes } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { ProtobufError, ProtobufReader, type ProtobufWriter } from '../../base/protobuf.ts';
import { SortedMap } from '../../base/sorted_map.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';

/**
 * An int64. A bigint because etcd generates lease ids over all 63 bits, and a real member's directory must be read and
 * written back unchanged; revisions, versions and counts never come near 2^53 and are numbers.
 */
export type LeaseId = bigint;

/** etcd's lease.NoLease: the key is not attached to a lease. */
export const noLease: LeaseId = 0n;

/** mvccpb.KeyValue: one key at one revision. */
export interface KeyValue {
  readonly key: ByteString;
  /** Revision of the put that created the key's current generation. */
  readonly create_revision: number;
  /** Revision of this put. */
  readonly mod_revision: number;
  /** Number of puts in the current generation, 1 for the one that created it. */
  readonly version: number;
  readonly value: ByteString;
  readonly lease: LeaseId;
}

/** What a delete stores under its revision: the key and nothing else. */
export function tombstoneOf(key: ByteString): KeyValue {
  return { key, create_revision: 0, mod_revision: 0, version: 0, value: emptyByteString, lease: noLease };
}

/**
 * One key, or all keys in [low, high); `high` null means no end. A request names them so:
 *
 *     key   range_end   means
 *     a                 the key a alone
 *     a     c           every key from a on that sorts before c, by bytes
 *     a     \0          every key from a on
 */
export type KeyRange =
  | { readonly kind: 'point'; readonly key: ByteString }
  | { readonly kind: 'span'; readonly low: ByteString; readonly high: ByteString | null };

/** The API's way to say it: no end is a single key, and the end "\0" leaves the range open. */
export function keyRange(key: ByteString, rangeEnd?: ByteString): KeyRange {
  if (rangeEnd === undefined || rangeEnd.length === 0) return { kind: 'point', key };
  return { kind: 'span', low: key, high: rangeEnd === '\0' ? null : rangeEnd };
}

export function rangeCovers(range: KeyRange, key: ByteString): boolean {
  if (range.kind === 'point') return key === range.key;
  return key >= range.low && (range.high === null || key < range.high);
}

/** Whether one of the keys is in the range. */
export function coversAny(range: KeyRange, keys: SortedMap<ByteString, unknown>): boolean {
  if (range.kind === 'point') return keys.get(range.key) !== undefined;
  const key = keys.ceiling(range.low)?.[0];
  return key !== undefined && endsBefore(key, range.high);
}

/** Whether one end of an interval lies before another. Null, no end, comes after every key. */
export function endsBefore(a: ByteString | null, b: ByteString | null): boolean {
  return a !== null && (b === null || a < b);
}

/** Keys given by ranges that may overlap, however many: each question takes log n. */
export class KeySet {
  /** Intervals with gaps between them: where each begins, and its end. */
  private readonly parts = new SortedMap<ByteString, ByteString | null>();

  get size(): number {
    return this.parts.size;
  }

  add(range: KeyRange): void {
    let { low, high } = range.kind === 'span' ? range : { low: range.key, high: afterKey(range.key) };
    if (high !== null && high <= low) return;
    const before = this.parts.floor(low);
    if (before !== undefined && !endsBefore(before[1], low)) low = before[0];
    // Each part that it touches becomes a part of it, and is never met again.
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

  /** Apart from each other, ascending. */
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

/** Throws ProtobufError on bytes that are no KeyValue. */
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

/** The key alone, which is the first field. Throws ProtobufError. */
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

/** Writes a lease id even when it is 0, as a oneof member needs. */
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

// --- revisions

/**
 * One change to the store: `main` counts transactions that changed something, `sub` the changes within one. Clients see
 * only `main`.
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

/** Before the first compaction. */
export const notCompacted = -1;

export function compareRevisions(a: Revision, b: Revision): number {
  return a.main - b.main || a.sub - b.sub;
}

/** Bytes of a revision as a key of etcd's `key` bucket: BE64(main) '_' BE64(sub), then 't' for a tombstone. */
const revisionBytes = 17;
const separator = 0x5f;
const tombstoneMark = 0x74;
const twoTo32 = 0x1_0000_0000;

/** Keys sort as revisions do, because both numbers are big-endian and not negative. */
export function revisionKey({ main, sub }: Revision, tombstone = false): ByteString {
  if (!Number.isSafeInteger(main) || main < 0 || !Number.isSafeInteger(sub) || sub < 0)
    throw new AssertionError(`revision: expected 0 to 2^53 - 1, got ${main} and ${sub}`);
  const mainHigh = Math.floor(main / twoTo32);
  const subHigh = Math.floor(sub / twoTo32);
  // One call: strings that are put together are trees in V8 until somebody compares them.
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

/** Throws RangeError on a string that is no such key. */
export function parseRevisionKey(key: ByteString): StoredRevision {
  const tombstone = key.length === revisionBytes + 1;
  const wellFormed =
    key.charCodeAt(8) === separator &&
    (tombstone ? key.charCodeAt(revisionBytes) === tombstoneMark : key.length === revisionBytes);
  if (!wellFormed) throw new RangeError(`revision key: expected BE64 '_' BE64 ['t'], found ${toHex(key)}`);
  return { revision: { main: readUint64(key, 0), sub: readUint64(key, 9) }, tombstone };
}

/** The same as bytes. */
export function encodeRevision(revision: Revision, tombstone: boolean): Uint8Array {
  return toBytes(revisionKey(revision, tombstone));
}

/** Throws RangeError on bytes that are no such key. */
export function decodeRevision(bytes: Uint8Array): StoredRevision {
  return parseRevisionKey(fromBytes(bytes));
}

function readUint64(key: ByteString, at: number): number {
  let value = 0;
  for (let i = 0; i < 8; i++) value = value * 256 + key.charCodeAt(at + i);
  if (!Number.isSafeInteger(value)) throw new RangeError(`revision key: above 2^53: ${toHex(key)}`);
  return value;
}

/** What one change stored. Immutable. */
export interface RevisionRecord {
  readonly revision: Revision;
  /** True: the key was deleted; `kv` holds the key alone. */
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

/** A database whose `key` or `meta` bucket is not what etcd writes. */
export class MvccError extends Error {
  override readonly name = 'MvccError';

  constructor(what: string) {
    super(`mvcc: ${what}`);
  }
}

// --- comparing members

/** Two members with the same `compactRevision` and `revision` in it must have the same `hash`. */
export interface KvHash {
  readonly hash: number;
  /** The last compaction, of which the hash leaves out what it removes; -1 if there was none. */
  readonly compactRevision: number;
  /** The newest revision in it. */
  readonly revision: number;
}

/**
 * etcd's HashKV: CRC-32C over the bucket's name, then over the stored keys and values with main <= revision, in order and as the
 * bytes etcd stores. Up to the last compaction only the pairs that a read at `revision` finds count, so that the hash does not
 * depend on how far the removals are.
 */
export class KvHasher {
  private hash = crc32c(0, toBytes(Buckets.key));
  private readonly compactRevision: number;
  private readonly revision: number;

  constructor(compactRevision: number, revision: number) {
    this.compactRevision = compactRevision;
    this.revision = revision;
  }

  /** Adds the next entry of the bucket. `survives`: whether an entry from before the compaction counts. */
  add(
    key: ByteString,
    value: Uint8Array,
    { revision, tombstone }: StoredRevision,
    survives: () => boolean,
  ): void {
    if (revision.main > this.revision) return;
    if (revision.main <= this.compactRevision && (tombstone || !survives())) return;
    this.hash = crc32c(crc32c(this.hash, toBytes(key)), value);
  }

  finish(): KvHash {
    return { hash: this.hash, compactRevision: this.compactRevision, revision: this.revision };
  }
}

/**
 * A fingerprint of the live keys that is kept up to date in constant time per change: the sum, modulo 2^32 in two lanes, of
 * the hashes of every pair that exists now. A sum does not depend on the order, and a pair carries its revisions and version,
 * so two members at the same revision with different digests have different state. It can be built again from the keys
 * alone, whatever was compacted.
 */
export interface StateDigest {
  /** Unsigned 32-bit numbers. */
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

// FNV-1a's step with two different primes; the length goes in too, so that text can't run over into its neighbour.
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

// Spreads the last bytes over all bits before hashes are added up.
function finish(hash: number): number {
  let mixed = hash ^ (hash >>> 16);
  mixed = Math.imul(mixed, 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = Math.imul(mixed, 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}

/** The hash is two 32-bit numbers, of any sign. */
export function addPair(digest: StateDigest, low: number, high: number): void {
  digest.low = (digest.low + low) >>> 0;
  digest.high = (digest.high + high) >>> 0;
}

export function removePair(digest: StateDigest, low: number, high: number): void {
  digest.low = (digest.low - low) >>> 0;
  digest.high = (digest.high - high) >>> 0;
}

/** Both lanes in one safe integer: all of the low one and 21 bits of the high one. */
export function digestNumber(digest: StateDigest): number {
  return (digest.high >>> 11) * twoTo32 + digest.low;
}
