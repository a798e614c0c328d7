/**
 * Reads the usual values of a history from its bytes, without making a string or an object: atoms, strings
 * without escapes, and pairs of those. It declines everything else, including all invalid input. The parser
 * (edn.ts) then reads the event, so each error has one source.
 */
import type { ByteCursor } from './history_bytes.ts';
import { hashStep, hashWord, pairDepthMax, type ValueId, type ValueTable } from './values.ts';

/** Returned in place of a position by a scanner that leaves the input to the parser. */
export const declined = -1;

/** Returns a table with a 1 for each byte whose character matches. */
export function byteClass(pattern: RegExp): Uint8Array {
  const table = new Uint8Array(256);
  for (let byte = 0; byte < 256; byte++) table[byte] = Number(pattern.test(String.fromCharCode(byte)));
  return table;
}

const inWord = byteClass(/(?![,()[\]{}";\\])[!-~]/);
const afterWord = byteClass(/[ ,\]}\n\r\t]/);
const inText = byteClass(/[ !#-[\]-\xff]/);
export const isSeparator = byteClass(/[ ,\t\r]/);

export const isDigit = (byte: number): boolean => byte >= 0x30 && byte <= 0x39;

/** Any integer of this many digits is its own id, or else is exact in floating point. */
const idDigitsMax = 9;
const exactDigitsMax = 15;
const powersOfTen = Float64Array.of(1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7);

/**
 * True only if four bytes are ASCII without a quote, a backslash or a control character. Each term sets the
 * top bit of a byte that is one of those.
 */
function isPlainText(word: number): boolean {
  const quotes = (word ^ 0x22222222) - 0x01010101;
  const backslashes = (word ^ 0x5c5c5c5c) - 0x01010101;
  return ((word | quotes | backslashes | (word - 0x20202020)) & 0x80808080) === 0;
}

/** Returns the number that four bytes spell, lowest byte first, or -1 unless all are digits. */
function fourDigitsOf(word: number): number {
  const digits = (word - 0x30303030) | 0;
  // The sum sets the top bit of a byte above 9.
  if (((digits | (digits + 0x76767676)) & 0x80808080) !== 0) return -1;
  const pairs = Math.imul(digits, 10) + (digits >> 8);
  return (pairs & 0xff) * 100 + ((pairs >> 16) & 0xff);
}

/**
 * Most words are short and repeat, such as `:invoke` or a key. The eight bytes at a word's start decide it if
 * they include its end, so they are the key of a cache. A slot is those bytes, the word's length and its id.
 */
const windowBytes = 8;
const windowBits = 13;

export class ValueScanner {
  /** The value that `scan` read last. */
  id: ValueId = 0;
  /** The integer that `scanInteger` read last, in a cell so that a large one needs no allocation. */
  readonly integer = new Float64Array(1);
  private readonly cursor: ByteCursor;
  private readonly values: ValueTable;
  private readonly isJson: boolean;
  private readonly windows = new Int32Array(4 << windowBits);

  constructor(cursor: ByteCursor, values: ValueTable, isJson: boolean) {
    this.cursor = cursor;
    this.values = values;
    this.isJson = isJson;
  }

  /** Reads the value at `start` into `id`, and returns its end. With `isLoose`, a string is a `looseText`. */
  scan(start: number, depth: number, isLoose: boolean): number {
    const { bytes, view } = this.cursor;
    let byte = bytes[start] as number;
    if (isDigit(byte)) {
      let at = start;
      let integer = 0;
      for (; isDigit(byte); byte = bytes[++at] as number)
        integer = (Math.imul(integer, 10) + byte - 0x30) | 0;
      this.id = integer;
      if (at - start <= idDigitsMax && afterWord[byte] === 1) return at;
    } else if (byte === 0x5b /* [ */)
      return depth < pairDepthMax ? this.scanPair(start + 1, depth + 1) : declined;
    else if (isLoose && byte === 0x22 /* " */) return this.scanText(start, true);
    const { windows } = this;
    const low = view.getInt32(start, true);
    const high = view.getInt32(start + 4, true);
    const slot = (Math.imul(low ^ Math.imul(high, 0x85ebca6b), 0x9e3779b1) >>> (32 - windowBits)) << 2;
    const length = windows[slot + 2] as number;
    if (windows[slot] !== low || windows[slot + 1] !== high || length === 0)
      return this.scanWord(start, slot, low, high);
    this.id = windows[slot + 3] as number;
    return start + length;
  }

  private scanWord(start: number, slot: number, low: number, high: number): number {
    const end = (low & 0xff) === 0x22 ? this.scanText(start, false) : this.scanAtom(start);
    if (end === declined || end - start >= windowBytes) return end;
    const { windows } = this;
    windows[slot] = low;
    windows[slot + 1] = high;
    windows[slot + 2] = end - start;
    windows[slot + 3] = this.id;
    return end;
  }

  private scanText(start: number, isLoose: boolean): number {
    const { bytes, view } = this.cursor;
    let at = start + 1;
    let hash = 0;
    for (let word; isPlainText((word = view.getInt32(at, true))); at += 4) hash = hashWord(hash, word);
    let byte;
    for (; inText[(byte = bytes[at] as number)] === 1; at++) hash = hashStep(hash, byte);
    if (byte !== 0x22) return declined;
    this.id = isLoose
      ? this.values.looseText(view, start + 1, at, hash)
      : this.values.text(bytes, start + 1, at, hash);
    return at + 1;
  }

  private scanAtom(start: number): number {
    const { bytes } = this.cursor;
    let byte = bytes[start] as number;
    let at = start;
    let hash = 0;
    // In JSON, the parser takes a colon for white space.
    if (byte === 0x23 /* # */ || (this.isJson && byte === 0x3a)) return declined;
    for (; inWord[byte] === 1; byte = bytes[++at] as number) hash = hashStep(hash, byte);
    if (at === start || afterWord[byte] === 0) return declined;
    this.id = this.values.atom(bytes, start, at, hash);
    return at;
  }

  /** Reads a non-negative integer into `integer`, and returns its end. */
  scanInteger(start: number): number {
    const { bytes, view } = this.cursor;
    let at = start;
    // Two parts fit integer arithmetic, which is faster than floating point.
    let head = 0;
    for (let four; at < start + 8 && (four = fourDigitsOf(view.getInt32(at, true))) >= 0; at += 4)
      head = (Math.imul(head, 10_000) + four) | 0;
    const middle = at;
    let tail = 0;
    let byte;
    for (; isDigit((byte = bytes[at] as number)); at++) tail = (Math.imul(tail, 10) + byte - 0x30) | 0;
    if (at === start || at - start > exactDigitsMax || afterWord[byte] === 0) return declined;
    this.integer[0] = head * (powersOfTen[at - middle] as number) + tail;
    return at;
  }

  /** Returns the first position from `start` on that is not white space or a comma within a line. */
  skip(start: number): number {
    const { bytes } = this.cursor;
    let at = start;
    while (isSeparator[bytes[at] as number] === 1) at++;
    return at;
  }

  private scanPair(start: number, depth: number): number {
    let at = this.scan(this.skip(start), depth, false);
    if (at === declined) return declined;
    const first = this.id;
    at = this.scan(this.skip(at), depth, false);
    if (at === declined || this.cursor.bytes[(at = this.skip(at))] !== 0x5d /* ] */) return declined;
    this.id = this.values.pair(first, this.id);
    return at + 1;
  }
}
