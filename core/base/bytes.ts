import { AssertionError } from './assert.ts';

/**
 * Keys and values are byte strings: immutable JavaScript strings that hold one byte (0 to 255) per character.
 * They compare in byte order with `<`, work as Map keys, and take one byte per character in V8. Text enters
 * and leaves through UTF-8.
 */
declare const byteStringBrand: unique symbol;
/** An etcd key or value. Workloads and properties get it as text. A member has one byte per character. */
export type ByteString = string & { readonly [byteStringBrand]: true };

export const emptyBytes = new Uint8Array(0);
export const emptyByteString = '' as ByteString;

/** ASCII text is identical to its UTF-8 byte string, so it needs no conversion. */
function isAscii(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) >= 0x80) return false;
  return true;
}

/** Builds a string from many small pieces. With `+=` alone, V8 would keep a node of 32 bytes for each. */
class StringBuilder {
  private text = '';
  private readonly pieces: string[] = [];

  add(piece: string): void {
    if (this.pieces.push(piece) === 1024) this.text += this.pieces.splice(0).join('');
  }

  finish(): string {
    return this.text + this.pieces.join('');
  }
}

/** UTF-8 encodes text. A lone surrogate becomes U+FFFD, as in the WHATWG encoder. */
export function fromText(text: string): ByteString {
  if (isAscii(text)) return text as ByteString;
  const out = new StringBuilder();
  for (const character of text) out.add(encodeCodePoint(character.codePointAt(0) ?? 0xfffd));
  return out.finish() as ByteString;
}

function encodeCodePoint(codePoint: number): string {
  const point = codePoint >= 0xd800 && codePoint <= 0xdfff ? 0xfffd : codePoint;
  if (point < 0x80) return String.fromCharCode(point);
  if (point < 0x800) return String.fromCharCode(0xc0 | (point >> 6), 0x80 | (point & 63));
  if (point < 0x10000) {
    return String.fromCharCode(0xe0 | (point >> 12), 0x80 | ((point >> 6) & 63), 0x80 | (point & 63));
  }
  return String.fromCharCode(
    0xf0 | (point >> 18),
    0x80 | ((point >> 12) & 63),
    0x80 | ((point >> 6) & 63),
    0x80 | (point & 63),
  );
}

/** Decodes UTF-8 for display. The conversion is lossy: a malformed byte becomes U+FFFD. */
export function toText(bytes: ByteString): string {
  return isAscii(bytes) ? bytes : decode(bytes, false);
}

/** Valid UTF-8 encodes no surrogate, so this plus a byte can stand for a malformed byte (as in PEP 383). */
const escapeBase = 0xdc00;

/** Decodes UTF-8 without loss: a malformed byte becomes U+DC00 plus that byte. */
export function toExactText(bytes: ByteString): string {
  return isAscii(bytes) ? bytes : decode(bytes, true);
}

/** The inverse of `toExactText`. */
export function fromExactText(text: string): ByteString {
  if (isAscii(text)) return text as ByteString;
  const out = new StringBuilder();
  for (const character of text) {
    const point = character.codePointAt(0) ?? 0xfffd;
    const byte = point - escapeBase;
    out.add(byte >= 0x80 && byte <= 0xff ? String.fromCharCode(byte) : encodeCodePoint(point));
  }
  return out.finish() as ByteString;
}

function decode(bytes: ByteString, isExact: boolean): string {
  const out = new StringBuilder();
  let at = 0;
  while (at < bytes.length) {
    const first = bytes.charCodeAt(at);
    const length = first < 0x80 ? 1 : first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : first >= 0xc2 ? 2 : 0;
    const point = length === 0 ? -1 : decodeCodePoint(bytes, at, first, length);
    out.add(String.fromCodePoint(point >= 0 ? point : isExact ? escapeBase + first : 0xfffd));
    at += point < 0 ? 1 : length;
  }
  return out.finish();
}

const smallestPoint = [0, 0, 0x80, 0x800, 0x10000] as const;

function decodeCodePoint(bytes: ByteString, at: number, first: number, length: number): number {
  if (at + length > bytes.length || first > 0xf4) return -1;
  let point = length === 1 ? first : first & (0xff >> (length + 1));
  for (let i = 1; i < length; i++) {
    const next = bytes.charCodeAt(at + i);
    if ((next & 0xc0) !== 0x80) return -1;
    point = (point << 6) | (next & 63);
  }
  const overlong = point < (smallestPoint[length] ?? 0);
  return overlong || point > 0x10ffff || (point >= 0xd800 && point <= 0xdfff) ? -1 : point;
}

/**
 * Characters that are unsafe to print to a terminal: control characters, bidirectional overrides, line
 * separators and invisible characters. Zero-width joiners and non-joiners are allowed, because Persian and
 * many emoji need them.
 */
const unprintable = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/**
 * Makes untrusted text safe to print on one terminal line. Unsafe characters become JSON escapes such as
 * `\u001b`.
 */
export function printable(text: string): string {
  return text.replace(unprintable, escapeUnits);
}

/** Escapes each UTF-16 code unit, so a character above U+FFFF becomes two escapes. */
function escapeUnits(character: string): string {
  return character
    .split('')
    .map((unit) => `\\u${hexDigits(unit.charCodeAt(0), 4)}`)
    .join('');
}

// The most bytes passed to one `String.fromCharCode` call. JavaScript engines limit the number of arguments.
const chunkBytes = 8192;
/**
 * Up to this length, converting eight bytes at a time is faster: 50 instead of 97 ns for 12 bytes, and 290
 * instead of 350 ns for 100 bytes.
 */
const shortBytes = 256;

/** Converts between `Uint8Array` and byte strings longer than `shortBytes`. */
export interface LongCopies {
  readonly read: (bytes: Uint8Array, start: number, end: number) => string;
  readonly write: (text: string, into: Uint8Array, at: number) => void;
}

export const plainCopies: LongCopies = {
  read(bytes, start, end) {
    let out = '';
    for (let at = start; at < end; at += chunkBytes) {
      const chunk = bytes.subarray(at, Math.min(at + chunkBytes, end));
      out += String.fromCharCode.apply(null, chunk as unknown as number[]);
    }
    return out;
  },
  write(text, into, at) {
    for (let i = 0; i < text.length; i++) into[at + i] = text.charCodeAt(i);
  },
};

let longCopies = plainCopies;

/**
 * Replaces the conversion of long byte strings with a faster, platform-specific one that must give identical
 * results. The portable default copies byte by byte.
 */
export function useLongCopies(copies: LongCopies): void {
  longCopies = copies;
}

/** Converts bytes[start, end) to a byte string. */
export function fromBytes(bytes: Uint8Array, start = 0, end: number = bytes.length): ByteString {
  if (end - start > shortBytes) return longCopies.read(bytes, start, end) as ByteString;
  let out = '';
  let at = start;
  for (; at + 8 <= end; at += 8) out += eightBytes(bytes, at);
  for (; at < end; at++) out += String.fromCharCode(bytes[at] as number);
  return out as ByteString;
}

function eightBytes(b: Uint8Array, at: number): string {
  return String.fromCharCode(
    b[at] as number,
    b[at + 1] as number,
    b[at + 2] as number,
    b[at + 3] as number,
    b[at + 4] as number,
    b[at + 5] as number,
    b[at + 6] as number,
    b[at + 7] as number,
  );
}

export function toBytes(text: ByteString): Uint8Array {
  const out = new Uint8Array(text.length);
  writeByteString(text, out, 0);
  return out;
}

/** Writes `text` to `into` at offset `at`. The caller must ensure that it fits. */
export function writeByteString(text: ByteString, into: Uint8Array, at: number): void {
  (text.length > shortBytes ? longCopies : plainCopies).write(text, into, at);
}

/**
 * `copyBytes` uses `Uint8Array.set` for at least this many bytes. For fewer, a loop is as fast, because `set`
 * needs a subarray.
 */
const copiedBySetMin = 64;

/** Copies bytes[start, end) to `into` at offset `at`. The caller must ensure that they fit. */
export function copyBytes(bytes: Uint8Array, start: number, end: number, into: Uint8Array, at: number): void {
  if (end - start === bytes.length) into.set(bytes, at);
  else if (end - start >= copiedBySetMin) into.set(bytes.subarray(start, end), at);
  else for (let i = start; i < end; i++) into[at + i - start] = bytes[i] as number;
}

/** Returns a new array with the bytes of all parts. */
export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const all = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** Whether `a` equals the first `length` bytes of `b` (by default, all of `b`). */
export function equalBytes(a: Uint8Array, b: Uint8Array, length = b.length): boolean {
  if (a.length !== length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/**
 * Compares strings by code unit, which is byte order for byte strings. Use it instead of `localeCompare`,
 * whose result depends on the machine.
 */
export function compareStrings(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

export function compareNumbers(a: number, b: number): number {
  return a - b;
}

/** Up to this length, `Array.sort` spends more time allocating scratch space (1 KB per call) than sorting. */
const fewElements = 10;

/** Sorts in place like `Array.sort`, but uses insertion sort for short lists. */
export function sortFew<Each>(list: Each[], compare: (a: Each, b: Each) => number): Each[] {
  if (list.length > fewElements) return list.sort(compare);
  for (let end = 1; end < list.length; end++) {
    const each = list[end] as Each;
    let at = end;
    for (; at > 0 && compare(list[at - 1] as Each, each) > 0; at--) list[at] = list[at - 1] as Each;
    list[at] = each;
  }
  return list;
}

// --- numbers as bytes

const twoTo32 = 0x1_0000_0000;

/** Encodes an integer from 0 to 2^53 - 1 as eight big-endian bytes. */
export function bigEndian64(value: number): Uint8Array {
  const high = Math.floor(value / twoTo32);
  const low = value >>> 0;
  const bytes = new Uint8Array(8);
  for (let i = 0; i < 4; i++) {
    bytes[i] = high >>> (24 - 8 * i);
    bytes[i + 4] = low >>> (24 - 8 * i);
  }
  return bytes;
}

/** Inverse of `bigEndian64`. Returns 0 if `bytes` is undefined or not eight bytes long. */
export function fromBigEndian64(bytes: Uint8Array | undefined): number {
  if (bytes === undefined || bytes.length !== 8) return 0;
  return Number(new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0));
}

/** Formats a number in hexadecimal, zero-padded to `digits`. */
export function hexDigits(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0');
}

/** Bytes in hexadecimal, two digits each. */
export function toHex(bytes: ByteString): string {
  let out = '';
  for (let i = 0; i < bytes.length; i++) out += hexDigits(bytes.charCodeAt(i), 2);
  return out;
}

// Little-endian accessors. bbolt writes its structures in native memory layout.

export function readUint16(bytes: Uint8Array, at: number): number {
  return (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
}

export function readUint32(bytes: Uint8Array, at: number): number {
  return (readUint16(bytes, at) | (readUint16(bytes, at + 2) << 16)) >>> 0;
}

/**
 * Reads a uint64. Values above 2^53 lose precision, which is safe because callers reject far smaller values.
 */
export function readUint64(bytes: Uint8Array, at: number): number {
  const high = readUint32(bytes, at + 4);
  const low = readUint32(bytes, at);
  // Avoid the multiplication if possible: V8 treats its result as a double and boxes every field that holds
  // it.
  return high === 0 ? low : high * twoTo32 + low;
}

export function writeUint16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
}

export function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  writeUint16(bytes, at, value);
  writeUint16(bytes, at + 2, value >>> 16);
}

export function writeUint64(bytes: Uint8Array, at: number, value: number): void {
  if (!Number.isSafeInteger(value) || value < 0)
    throw new AssertionError(`64-bit field: expected 0 to 2^53 - 1, got ${value}`);
  writeUint32(bytes, at, value >>> 0);
  writeUint32(bytes, at + 4, Math.floor(value / twoTo32));
}
