/**
 * Bytes that others wrote, as text: quoted, in hexadecimal, or by the fields of their protobuf message where it is known. Long values are
 * cut.
 */
import { ProtobufError, type ProtobufReader } from '../../core/base/protobuf.ts';

/** Longer byte strings are cut here. */
const shownBytesMax = 96;

const openBrace = 0x7b;

// Control and format characters (also those that turn the direction of text), private use, what is not assigned, separators.
const unsafe = /[\p{C}\p{Zl}\p{Zp}]/u;
const decoder = new TextDecoder('utf-8', { fatal: true });

/** In double quotes: UTF-8 text as it is, everything else as \xNN; cut after `bytesMax` bytes with the number of those left out. */
export function quoted(bytes: Uint8Array, bytesMax = shownBytesMax): string {
  const cut = bytes.length > bytesMax;
  // Up to three bytes more, so that a character is not cut in two.
  const end = cut ? characterStart(bytes, bytesMax) : bytes.length;
  const text = escaped(bytes.subarray(0, end));
  return cut ? `"${text}"... (${bytes.length - end} more bytes)` : `"${text}"`;
}

/** JSON as it is, if it is JSON that is safe to print; else in quotes. */
export function jsonText(bytes: Uint8Array, bytesMax = shownBytesMax): string {
  const shown = quoted(bytes, bytesMax);
  if (bytes.length > bytesMax || bytes[0] !== openBrace) return shown;
  const text = decoded(bytes);
  return text === null || unsafe.test(text) ? shown : text;
}

function characterStart(bytes: Uint8Array, end: number): number {
  for (let at = end; at > end - 4 && at > 0; at--) if (((bytes[at] as number) & 0xc0) !== 0x80) return at;
  return end;
}

/** Nothing to escape: nearly all there is in a log. */
const printable = /^[ !#-[\]-~]*$/;

function escaped(bytes: Uint8Array): string {
  const ascii = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
  if (printable.test(ascii)) return ascii;
  let out = '';
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at] as number;
    const length = sequenceLength(first);
    const character = decoded(bytes.subarray(at, at + length));
    if (character === null) {
      out += hexEscape(first);
      at++;
    } else {
      out += unsafe.test(character)
        ? controlEscape(character, bytes.subarray(at, at + length))
        : plain(character);
      at += length;
    }
  }
  return out;
}

function plain(character: string): string {
  return character === '"' || character === '\\' ? `\\${character}` : character;
}

function controlEscape(character: string, bytes: Uint8Array): string {
  if (character === '\n') return '\\n';
  if (character === '\t') return '\\t';
  return Array.from(bytes, hexEscape).join('');
}

function hexEscape(byte: number): string {
  return `\\x${byte.toString(16).padStart(2, '0')}`;
}

function sequenceLength(first: number): number {
  return first < 0x80 ? 1 : first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
}

function decoded(bytes: Uint8Array): string | null {
  try {
    const text = decoder.decode(bytes);
    // The decoder takes a byte order mark away.
    return text.length === 0 ? null : text;
  } catch {
    return null;
  }
}

/** A member's, cluster's or lease's id as etcd prints it: hexadecimal without leading zeros. */
export function hexId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}

export function hexBytes(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
}

/** How a field's value is put into words. */
export type Show =
  /** Text or a byte string, quoted. */
  | 'text'
  /** What must not be shown: only its length is. */
  | 'secret'
  /** An int64. */
  | 'number'
  /** A member's or lease's id. */
  | 'id'
  | 'flag'
  /** An enum's names, by number. */
  | readonly string[]
  | MessageWords;

/** A message's fields by number: name, value's kind, and what is said if the field is absent (else nothing is). */
export interface MessageWords {
  readonly [field: number]: readonly [name: string, show: Show, absent?: string];
}

/**
 * A message in words: `name=value` for each field that is there, in its order; a field that is not known by its number and length.
 * Throws ProtobufError.
 */
export function fieldWords(reader: ProtobufReader, words: MessageWords): string {
  const parts: { readonly field: number; readonly text: string }[] = [];
  while (reader.next()) {
    const { field } = reader;
    const known = words[field];
    parts.push({
      field,
      text: known === undefined ? unknownField(reader) : oneField(reader, known[0], known[1]),
    });
  }
  for (const [key, [name, , absent]] of Object.entries(words) as [string, MessageWords[number]][]) {
    const field = Number(key);
    if (absent !== undefined && !parts.some((part) => part.field === field)) {
      parts.push({ field, text: `${name}=${absent}` });
    }
  }
  return parts
    .sort((a, b) => a.field - b.field)
    .map(({ text }) => text)
    .filter((text) => text !== '')
    .join(' ');
}

function oneField(reader: ProtobufReader, name: string, show: Show): string {
  const value = valueWords(reader, show);
  if (value === '{}') return '';
  return show === 'flag' && value === 'true' ? name : `${name}=${value}`;
}

function valueWords(reader: ProtobufReader, show: Show): string {
  if (show === 'text') return quoted(reader.bytes());
  if (show === 'secret') return `(${reader.bytes().length} bytes, not shown)`;
  if (show === 'number') return BigInt.asIntN(64, reader.uint64()).toString();
  if (show === 'id') return hexId(reader.uint64());
  if (show === 'flag') return reader.uint64() === 0n ? 'false' : 'true';
  if (isNames(show)) {
    const number = reader.uint64();
    return show[Number(number)] ?? number.toString();
  }
  return `{${fieldWords(reader.message(), show)}}`;
}

function isNames(show: readonly string[] | MessageWords): show is readonly string[] {
  return Array.isArray(show);
}

/** Says that a field is there, without knowing what it is. */
export function unknownField(reader: ProtobufReader): string {
  const { field } = reader;
  try {
    return `field ${field} (${reader.bytes().length} bytes)`;
  } catch (error) {
    // Not a field with a length.
    if (!(error instanceof ProtobufError)) throw error;
    reader.skip();
    return `field ${field}`;
  }
}
