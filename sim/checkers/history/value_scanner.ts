/**
 * Reads the usual values of a history from its bytes, without making a string or an object: atoms, strings
 * without escapes, and pairs of those. It declines everything else, including all invalid input. The parser
 * (edn.ts) then reads the event, so each error has one source.
 */
import type { ByteCursor } from './history_bytes.ts';
import { hashStep, pairDepthMax, type ValueId, type ValueTable } from './values.ts';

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

export class ValueScanner {
  /** The value that `scan` read last. */
  id: ValueId = 0;
  /** The integer that `scanInteger` read last, in a cell so that a large one needs no allocation. */
  readonly integer = new Float64Array(1);
  private readonly cursor: ByteCursor;
  private readonly values: ValueTable;
  private readonly isJson: boolean;

  constructor(cursor: ByteCursor, values: ValueTable, isJson: boolean) {
    this.cursor = cursor;
    this.values = values;
    this.isJson = isJson;
  }

  /** Reads the value at `start` into `id`, and returns its end. With `isLoose`, a string is a `looseText`. */
  scan(start: number, depth: number, isLoose: boolean): number {
    const { bytes } = this.cursor;
    let byte = bytes[start] as number;
    let at = start;
    let hash = 0;
    if (byte === 0x22 /* " */) {
      while (inText[(byte = bytes[++at] as number)] === 1) hash = hashStep(hash, byte);
      if (byte !== 0x22) return declined;
      this.id = isLoose
        ? this.values.looseText(bytes, start + 1, at, hash)
        : this.values.text(bytes, start + 1, at, hash);
      return at + 1;
    }
    if (byte === 0x5b /* [ */) return depth < pairDepthMax ? this.scanPair(start + 1, depth + 1) : declined;
    if (isDigit(byte)) {
      let integer = 0;
      for (; isDigit(byte); byte = bytes[++at] as number)
        integer = (Math.imul(integer, 10) + byte - 0x30) | 0;
      this.id = integer;
      if (at - start <= idDigitsMax && afterWord[byte] === 1) return at;
      byte = bytes[(at = start)] as number;
    }
    // In JSON, the parser takes a colon for white space.
    if (byte === 0x23 /* # */ || (this.isJson && byte === 0x3a)) return declined;
    for (; inWord[byte] === 1; byte = bytes[++at] as number) hash = hashStep(hash, byte);
    if (at === start || afterWord[byte] === 0) return declined;
    this.id = this.values.atom(bytes, start, at, hash);
    return at;
  }

  /** Reads a non-negative integer into `integer`, and returns its end. */
  scanInteger(start: number): number {
    const { bytes } = this.cursor;
    let at = start;
    let integer = 0;
    for (let byte; isDigit((byte = bytes[at] as number)); at++) integer = integer * 10 + (byte - 0x30);
    this.integer[0] = integer;
    return at > start && at - start <= exactDigitsMax && afterWord[bytes[at] as number] === 1 ? at : declined;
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
