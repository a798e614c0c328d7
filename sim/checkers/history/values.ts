/**
 * The values of a history, each as one integer, so that a million events need no objects.
 *
 *     0 to 2^30 - 1    that integer
 *     below 0          the bitwise complement of a row of the table
 *
 * Atoms, strings and pairs of those are interned: two of them are equal exactly if their ids are. Any other
 * value, such as a map or a list of steps, is kept as the parser returned it. The exception is a string that
 * is a whole `:value`. Most of those are new, so `looseText` leaves the look-up to `interned`.
 */
import { type Edn, isVector, parseAtom } from './edn.ts';
import { decodeUtf8, encodeUtf8 } from './history_bytes.ts';

export type ValueId = number;

export const nil: ValueId = ~0;
/** Stands for a field that an event does not have. */
export const absent: ValueId = ~1;

/** A `spelling` is an atom as the file has it, such as `+1`. Only `ValueTable` sees those. */
export const ValueKind = { atom: 0, text: 1, pair: 2, other: 3, spelling: 4 } as const;

/** Extends a string's hash by a byte. It is a polynomial, so the hash of a concatenation is cheap. */
export const hashFactor = 0x2c9277b5;
export const hashStep = (hash: number, byte: number): number => (Math.imul(hash, hashFactor) + byte) | 0;

/** Extends a hash by four bytes, the lowest first. */
export function hashWord(hash: number, word: number): number {
  const half = hashStep(hashStep(hash, word & 0xff), (word >> 8) & 0xff);
  return hashStep(hashStep(half, (word >> 16) & 0xff), word >>> 24);
}

const inlineLimit = 2 ** 30;
/** The deepest pairs of a usual workload are `[key [version [old new]]]`. */
export const pairDepthMax = 3;

/**
 * A row is its kind, its hash and two words. Those are the start and the length of a string or a spelling in
 * `bytes`, the items of a pair, or an index into `parsed`.
 */
const rowWords = 4;
const recentBits = 10;

/** Returns a longer copy. Pages cost nothing until they are written, so it grows in large steps. */
export function grown(words: Int32Array): Int32Array<ArrayBuffer> {
  const longer = new Int32Array((words.length < 1 << 26 ? 4 : 2) * words.length);
  longer.set(words);
  return longer;
}

/** Copies whole words, so it may read and overwrite three bytes after the end. */
export function copyBytes(from: DataView, start: number, to: DataView, target: number, length: number): void {
  for (let at = 0; at < length; at += 4) to.setInt32(target + at, from.getInt32(start + at, true), true);
}

/** Compares whole words, so it may read three bytes after the end. */
export function haveSameBytes(
  a: DataView,
  aStart: number,
  b: DataView,
  bStart: number,
  length: number,
): boolean {
  for (let at = 0; at < length; at += 4) {
    const difference = a.getInt32(aStart + at, true) ^ b.getInt32(bStart + at, true);
    // The shift drops the bytes after the end.
    if (difference << (8 * Math.max(0, at + 4 - length)) !== 0) return false;
  }
  return true;
}

/** A table's contents as plain data. */
export interface ValueRows {
  readonly rows: Int32Array<ArrayBuffer>;
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly parsed: readonly Edn[];
  /** The rows that are in the hash table. A string in any other row is loose. */
  readonly interned: Int32Array;
}

export class ValueTable {
  /** The UTF-8 of all strings. */
  bytes = new Uint8Array(1 << 12);
  view = new DataView(this.bytes.buffer);
  private bytesUsed = 0;
  private rows = new Int32Array(256 * rowWords);
  /** The number of rows. */
  count = 0;
  /** A hash table with linear probing. A slot is a hash and a row, which is 0 if the slot is free. */
  private slots = new Int32Array(2 << 9);
  private shift = 32 - 9;
  private slotsUsed = 0;
  /** The rows of some recent results of `looseText`, by their hashes. */
  private readonly recent = new Int32Array(1 << recentBits);
  private readonly parsed: Edn[] = [];
  private readonly atoms = new Map<Edn, ValueId>();
  private readonly isJson: boolean;
  /** The strings and pairs that `edn` has built, by row. */
  private readonly built = new Map<number, Edn>();
  private readonly adopted = new WeakMap<ValueRows, Int32Array>();

  constructor(isJson: boolean) {
    this.isJson = isJson;
    this.atoms.set(null, this.addParsed(ValueKind.atom, null));
    this.addParsed(ValueKind.atom, null);
  }

  kindOf(id: ValueId): number {
    return id >= 0 ? ValueKind.atom : (this.rows[rowWords * ~id] as number);
  }

  /** Whether a value is an atom or a string. */
  isScalar(id: ValueId): boolean {
    return this.kindOf(id) <= ValueKind.text;
  }

  hashOf(text: ValueId): number {
    return this.rows[rowWords * ~text + 1] as number;
  }

  /** Returns the first item of a pair, or the start of a string in `bytes`. */
  first(id: ValueId): number {
    return this.rows[rowWords * ~id + 2] as number;
  }

  /** Returns the second item of a pair, or the length of a string in bytes. */
  second(id: ValueId): number {
    return this.rows[rowWords * ~id + 3] as number;
  }

  /** Returns the id of the string in `from[start, end)`, whose hash is `hash`. */
  text(from: Uint8Array, start: number, end: number, hash: number): ValueId {
    return this.intern(ValueKind.text, from, start, end - start, hash);
  }

  /**
   * Like `text`, but only a recent equal string, such as that of a response's call, has the same id. It reads
   * whole words, so `from` must have three bytes after `end`.
   */
  looseText(from: DataView, start: number, end: number, hash: number): ValueId {
    const slot = Math.imul(hash, 0x9e3779b1) >>> (32 - recentBits);
    const row = this.recent[slot] as number;
    const length = end - start;
    const { rows } = this;
    const at = rowWords * row;
    const mayBeEqual = row !== 0 && rows[at + 1] === hash && rows[at + 3] === length;
    if (mayBeEqual && haveSameBytes(this.view, rows[at + 2] as number, from, start, length)) return ~row;
    const own = this.reserve(length);
    copyBytes(from, start, this.view, own, length);
    const id = this.add(ValueKind.text, hash, own, length);
    this.recent[slot] = ~id;
    return id;
  }

  /** Returns the id that all strings equal to a loose one share. Any other id stays. */
  interned(id: ValueId): ValueId {
    if (this.kindOf(id) !== ValueKind.text) return id;
    return this.intern(ValueKind.text, this.bytes, this.first(id), this.second(id), this.hashOf(id));
  }

  /** Like `text`, for an atom's spelling. */
  atom(from: Uint8Array, start: number, end: number, hash: number): ValueId {
    const { count } = this;
    const row = ~this.intern(ValueKind.spelling, from, start, end - start, ~hash);
    // The slot has the hash, so the row has room for the meaning.
    if (row === count) {
      const id = this.idOf(parseAtom(decodeUtf8(from.subarray(start, end)), this.isJson));
      this.rows[rowWords * row + 1] = id;
    }
    return this.rows[rowWords * row + 1] as number;
  }

  pair(first: ValueId, second: ValueId): ValueId {
    const { slots, rows } = this;
    const hash = hashStep(Math.imul(first, 0x85ebca6b), second);
    let slot = this.slotOf(hash);
    for (let row; (row = slots[slot + 1] as number) !== 0; slot = (slot + 2) & (slots.length - 1)) {
      const at = rowWords * row;
      if (slots[slot] !== hash || rows[at] !== ValueKind.pair) continue;
      if (rows[at + 2] === first && rows[at + 3] === second) return ~row;
    }
    return this.enter(slot, hash, this.add(ValueKind.pair, hash, first, second));
  }

  /** Returns the id of a parsed value, and `absent` for undefined. */
  idOf(value: Edn | undefined): ValueId {
    if (value === undefined) return absent;
    if (!isInterned(value, 0)) return this.addParsed(ValueKind.other, value);
    if (typeof value === 'number' && value >= 0 && value < inlineLimit && Number.isInteger(value))
      return value | 0;
    if (value === null || typeof value !== 'object')
      return this.atoms.getOrInsertComputed(value, () => this.addParsed(ValueKind.atom, value));
    if (isVector(value)) return this.pair(this.idOf(value[0]), this.idOf(value[1]));
    const bytes = encodeUtf8((value as { readonly text: string }).text);
    let hash = 0;
    for (const byte of bytes) hash = hashStep(hash, byte);
    return this.text(bytes, 0, bytes.length, hash);
  }

  /** Returns a value as the parser would. `absent` is nil. */
  edn(id: ValueId): Edn {
    if (id >= 0) return id;
    const kind = this.kindOf(id);
    const first = this.first(id);
    if (kind === ValueKind.pair) return [this.edn(first), this.edn(this.second(id))];
    if (kind !== ValueKind.text) return this.parsed[first] as Edn;
    return { text: decodeUtf8(this.bytes.subarray(first, first + this.second(id))) };
  }

  /** Like `edn`, for a value that many operations share, such as a key. */
  sharedEdn(id: ValueId): Edn {
    return id >= 0 ? id : (this.built.get(id) ?? this.built.getOrInsert(id, this.edn(id)));
  }

  /** Returns the contents of a table that only a scanner has filled, so that its parsed values are atoms. */
  toRows(): ValueRows {
    const { slots } = this;
    const interned: number[] = [];
    for (let at = 1; at < slots.length; at += 2) if (slots[at] !== 0) interned.push(slots[at] as number);
    return {
      rows: this.rows.subarray(0, rowWords * this.count),
      bytes: this.bytes.subarray(0, this.bytesUsed),
      parsed: this.parsed,
      interned: Int32Array.from(interned),
    };
  }

  /** Adds the values of another table once, and returns their ids in this one, by row. */
  adopt(other: ValueRows): Int32Array {
    return this.adopted.getOrInsertComputed(other, ({ rows, bytes, parsed, interned }) => {
      const ids = new Int32Array(rows.length / rowWords);
      const own = (id: ValueId): ValueId => (id < 0 ? (ids[~id] as number) : id);
      const offset = this.reserve(bytes.length);
      this.bytes.set(bytes, offset);
      for (const row of interned) ids[row] = 1;
      for (let row = 0, at = 0; row < ids.length; row++, at += rowWords) {
        const kind = rows[at] as number;
        const hash = rows[at + 1] as number;
        const first = rows[at + 2] as number;
        const second = rows[at + 3] as number;
        if (kind === ValueKind.pair) ids[row] = this.pair(own(first), own(second));
        else if (kind === ValueKind.text)
          ids[row] =
            ids[row] === 1
              ? this.intern(kind, bytes, first, second, hash)
              : this.add(kind, hash, offset + first, second);
        else if (kind !== ValueKind.spelling) ids[row] = row === ~absent ? absent : this.idOf(parsed[first]);
      }
      return ids;
    });
  }

  private slotOf(hash: number): number {
    return (Math.imul(hash, 0x9e3779b1) >>> this.shift) << 1;
  }

  private intern(kind: number, from: Uint8Array, start: number, length: number, hash: number): ValueId {
    const { slots, rows } = this;
    let slot = this.slotOf(hash);
    for (let row; (row = slots[slot + 1] as number) !== 0; slot = (slot + 2) & (slots.length - 1))
      if (slots[slot] === hash && rows[rowWords * row] === kind && this.hasBytes(row, from, start, length))
        return ~row;
    return this.enter(slot, hash, this.add(kind, hash, this.copy(from, start, length), length));
  }

  private hasBytes(row: number, from: Uint8Array, start: number, length: number): boolean {
    const { rows, bytes } = this;
    const own = rows[rowWords * row + 2] as number;
    let same = 0;
    if (rows[rowWords * row + 3] !== length) return false;
    while (same < length && bytes[own + same] === from[start + same]) same++;
    return same === length;
  }

  private copy(from: Uint8Array, start: number, length: number): number {
    const used = this.reserve(length);
    const { bytes } = this;
    for (let at = 0; at < length; at++) bytes[used + at] = from[start + at] as number;
    return used;
  }

  /** Returns the start of `length` new bytes. A word may be written across their end. */
  private reserve(length: number): number {
    const used = this.bytesUsed;
    if (used + length + 4 > this.bytes.length) {
      if (used + length + 4 >= 2 ** 31) throw new RangeError('expected less than 2 GiB of different strings');
      const longer = new Uint8Array(Math.min(2 ** 31, 4 * (used + length)));
      longer.set(this.bytes);
      this.bytes = longer;
      this.view = new DataView(longer.buffer);
    }
    this.bytesUsed = used + length;
    return used;
  }

  private addParsed(kind: number, value: Edn): ValueId {
    return this.add(kind, 0, this.parsed.push(value) - 1, 0);
  }

  private add(kind: number, hash: number, first: number, second: number): ValueId {
    const at = rowWords * this.count;
    if (at === this.rows.length) this.rows = grown(this.rows);
    const { rows } = this;
    rows[at] = kind;
    rows[at + 1] = hash;
    rows[at + 2] = first;
    rows[at + 3] = second;
    return ~this.count++;
  }

  private enter(slot: number, hash: number, id: ValueId): ValueId {
    this.slots[slot] = hash;
    this.slots[slot + 1] = ~id;
    if (4 * ++this.slotsUsed > this.slots.length) this.rehash();
    return id;
  }

  private rehash(): void {
    const old = this.slots;
    const slots = (this.slots = new Int32Array(4 * old.length));
    this.shift -= 2;
    for (let at = 0; at < old.length; at += 2) {
      if (old[at + 1] === 0) continue;
      let slot = this.slotOf(old[at] as number);
      while (slots[slot + 1] !== 0) slot = (slot + 2) & (slots.length - 1);
      slots[slot] = old[at] as number;
      slots[slot + 1] = old[at + 1] as number;
    }
  }
}

function isInterned(value: Edn, depth: number): boolean {
  if (value === null || typeof value !== 'object') return !Object.is(value, -0);
  // UTF-8 cannot hold half of a surrogate pair, which an escape can spell.
  if ('text' in value) return value.text.isWellFormed();
  if (depth === pairDepthMax || !isVector(value) || value.length !== 2) return false;
  return isInterned(value[0] as Edn, depth + 1) && isInterned(value[1] as Edn, depth + 1);
}
