/** Formats untrusted bytes as quoted text, hex or protobuf fields. Long values are truncated. */
import { ProtobufError, type ProtobufReader } from '../../core/base/protobuf.ts';

/** Longer byte strings are truncated. */
const printedBytesMax = 96;

const openBrace = 0x7b;

// Matches the characters that are unsafe to print on a terminal: control and format characters (including
// text-direction overrides), private-use and unassigned code points, and line separators.
const unsafe = /[\p{C}\p{Zl}\p{Zp}]/u;
const decoder = new TextDecoder('utf-8', { fatal: true });

/**
 * Quotes bytes, keeping printable UTF-8 and escaping the rest as \xNN. After `bytesMax` bytes, truncates and
 * reports how many were omitted.
 */
export function quoted(bytes: Uint8Array, bytesMax = printedBytesMax): string {
  const isTruncated = bytes.length > bytesMax;
  // Back up by at most three bytes to avoid splitting a character.
  const end = isTruncated ? characterStart(bytes, bytesMax) : bytes.length;
  const text = escaped(bytes.subarray(0, end));
  return isTruncated ? `"${text}"... (${bytes.length - end} more bytes)` : `"${text}"`;
}

/** Returns a JSON object unquoted if it is short and safe to print. Quotes anything else. */
export function jsonText(bytes: Uint8Array, bytesMax = printedBytesMax): string {
  const quotedText = quoted(bytes, bytesMax);
  if (bytes.length > bytesMax || bytes[0] !== openBrace) return quotedText;
  const text = decoded(bytes);
  return text === null || unsafe.test(text) ? quotedText : text;
}

function characterStart(bytes: Uint8Array, end: number): number {
  for (let at = end; at > end - 4 && at > 0; at--) if (((bytes[at] as number) & 0xc0) !== 0x80) return at;
  return end;
}

/** Matches ASCII text that needs no escaping, which is the common case. */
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

export function hexEscape(byte: number): string {
  return `\\x${byte.toString(16).padStart(2, '0')}`;
}

function sequenceLength(first: number): number {
  return first < 0x80 ? 1 : first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
}

function decoded(bytes: Uint8Array): string | null {
  try {
    const text = decoder.decode(bytes);
    // The decoder strips a byte order mark and returns an empty string. Treat the mark as undecodable, so
    // that it is printed as an escape.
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

/** The format of a field's value. */
export type FieldFormat =
  /** Text or a byte string, quoted. */
  | 'text'
  /** A secret. Only its length is printed. */
  | 'secret'
  /** An int64. */
  | 'number'
  /** A member's or lease's id. */
  | 'id'
  | 'flag'
  /** An enum's names, by number. */
  | readonly string[]
  | MessageFormat;

/**
 * The format of each field, by field number: its name, its format and the value to print if it is absent
 * (default: omit it).
 */
export interface MessageFormat {
  readonly [field: number]: readonly [name: string, show: FieldFormat, absent?: string];
}

/**
 * Formats a message as `name=value` pairs in field order. Prints the number and length of unknown fields.
 * Throws ProtobufError.
 */
export function formatFields(reader: ProtobufReader, formats: MessageFormat): string {
  const parts: { readonly field: number; readonly text: string }[] = [];
  while (reader.next()) {
    const { field } = reader;
    const known = formats[field];
    parts.push({
      field,
      text: known === undefined ? unknownField(reader) : oneField(reader, known[0], known[1]),
    });
  }
  for (const [key, [name, , absent]] of Object.entries(formats) as [string, MessageFormat[number]][]) {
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

function oneField(reader: ProtobufReader, name: string, format: FieldFormat): string {
  const value = formatValue(reader, format);
  if (value === '{}') return '';
  return format === 'flag' && value === 'true' ? name : `${name}=${value}`;
}

function formatValue(reader: ProtobufReader, format: FieldFormat): string {
  if (format === 'text') return quoted(reader.bytes());
  if (format === 'secret') return `(${reader.bytes().length} bytes, not shown)`;
  if (format === 'number') return BigInt.asIntN(64, reader.uint64()).toString();
  if (format === 'id') return hexId(reader.uint64());
  if (format === 'flag') return reader.uint64() === 0n ? 'false' : 'true';
  if (isNames(format)) {
    const number = reader.uint64();
    return format[Number(number)] ?? number.toString();
  }
  return `{${formatFields(reader.message(), format)}}`;
}

function isNames(format: readonly string[] | MessageFormat): format is readonly string[] {
  return Array.isArray(format);
}

/** Consumes an unknown field and describes it by number and length. */
export function unknownField(reader: ProtobufReader): string {
  const { field } = reader;
  try {
    return `field ${field} (${reader.bytes().length} bytes)`;
  } catch (error) {
    // The field is not length-delimited.
    if (!(error instanceof ProtobufError)) throw error;
    reader.skip();
    return `field ${field}`;
  }
}
