/**
 * JSON and time formats of etcd's v2 store. The output must match Go's byte for byte, because members compare
 * snapshots and etcd reads them.
 */
import { type ByteString, fromBytes, fromText, toText } from '../../base/bytes.ts';

const plain = /^[ !#-%'-;=?-[\]-\x7f]*$/;

export function jsonString(bytes: ByteString): string {
  if (plain.test(bytes)) return `"${bytes}"`;
  const out = new Uint8Array(escapeInto(null, bytes));
  escapeInto(out, bytes);
  return `"${fromBytes(out)}"`;
}

/** Length of `jsonString(bytes)`, excluding the quotes. */
export function jsonLength(bytes: ByteString): number {
  return plain.test(bytes) ? bytes.length : escapeInto(null, bytes);
}

const asciiEscapes = Array.from({ length: 0x80 }, (_, code) => {
  const character = String.fromCharCode(code);
  return plain.test(character) ? null : escapeAscii(code, character);
});

/**
 * Writes the JSON-escaped bytes to `out`, if given, and returns their length. It uses a buffer because
 * appending to a string one character at a time costs about 30 bytes of memory per character.
 */
function escapeInto(out: Uint8Array | null, bytes: ByteString): number {
  let end = 0;
  for (let at = 0; at < bytes.length;) {
    const first = bytes.charCodeAt(at);
    const rune = first < 0x80 ? null : decodeRune(bytes, at);
    const length = rune === null ? 1 : rune.length;
    const escape = rune === null ? (asciiEscapes[first] ?? null) : escapeRune(rune.point);
    const count = escape === null ? length : escape.length;
    if (out !== null)
      for (let i = 0; i < count; i++)
        out[end + i] = escape === null ? bytes.charCodeAt(at + i) : escape.charCodeAt(i);
    end += count;
    at += length;
  }
  return end;
}

function escapeAscii(point: number, character: string): string {
  if (character === '"' || character === '\\') return `\\${character}`;
  if (character === '\n') return '\\n';
  if (character === '\r') return '\\r';
  if (character === '\t') return '\\t';
  return `\\u00${point.toString(16).padStart(2, '0')}`;
}

function escapeRune(point: number): string | null {
  if (point < 0) return '\\ufffd';
  return point === 0x2028 || point === 0x2029 ? `\\u${point.toString(16)}` : null;
}

/** Formats a JSON object from encoded values, in the given order. Null fields are omitted (Go: omitempty). */
export function jsonObject(fields: readonly (readonly [name: string, text: string | null])[]): ByteString {
  const parts: string[] = [];
  for (const [name, text] of fields) if (text !== null) parts.push(`"${name}":${text}`);
  return `{${parts.join(',')}}` as ByteString;
}

/** Output strings mixed with parts that are not serialized yet, such as a node's children. */
export type Pieces<Part> = readonly (string | Part)[];

/** Serializes `whole` without recursion, so parts may nest arbitrarily deep. */
export function nestedText<Part extends object>(
  whole: Part,
  piecesOf: (part: Part) => Pieces<Part>,
): ByteString {
  return [...nestedChunks([whole], piecesOf, Infinity)].join('') as ByteString;
}

/** The incremental form of `nestedText`: yields strings of about `chunkBytes`, or of one longer piece. */
export function* nestedChunks<Part extends object>(
  pieces: Pieces<Part>,
  piecesOf: (part: Part) => Pieces<Part>,
  chunkBytes: number,
): Generator<ByteString> {
  let texts: string[] = [];
  let bytes = 0;
  const open = pieces.toReversed();
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    if (typeof next !== 'string') {
      for (const piece of piecesOf(next).toReversed()) open.push(piece);
      continue;
    }
    texts.push(next);
    if ((bytes += next.length) < chunkBytes) continue;
    yield texts.join('') as ByteString;
    texts = [];
    bytes = 0;
  }
  yield texts.join('') as ByteString;
}

/** Like `jsonObject`, but values may contain unserialized parts. */
export function objectPieces<Part>(
  fields: readonly (readonly [name: string, text: string | Pieces<Part> | null])[],
): Pieces<Part> {
  const pieces: (string | Part)[] = [];
  for (const [name, text] of fields) {
    if (text === null) continue;
    pieces.push(`${pieces.length === 0 ? '{' : ','}"${name}":`);
    if (typeof text === 'string') pieces.push(text);
    else for (const piece of text) pieces.push(piece);
  }
  pieces.push(pieces.length === 0 ? '{}' : '}');
  return pieces;
}

export function listPieces<Part>(parts: readonly Part[]): Pieces<Part> {
  return ['[', ...parts.flatMap((part, at) => (at === 0 ? [part] : [',', part])), ']'];
}

interface Rune {
  /** The code point; -1 for a byte that starts no valid sequence. */
  readonly point: number;
  /** Length in bytes; 1 for an invalid byte, as in Go. */
  readonly length: number;
}

const invalid: Rune = { point: -1, length: 1 };
const smallestPoint = [0, 0, 0x80, 0x800, 0x10000] as const;

/** Decodes the UTF-8 sequence at `at`. Overlong forms, surrogates and values above U+10FFFF are invalid. */
function decodeRune(bytes: ByteString, at: number): Rune {
  const first = bytes.charCodeAt(at);
  if (first < 0x80) return { point: first, length: 1 };
  const length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || at + length > bytes.length) return invalid;
  let point = first & (0xff >> (length + 1));
  for (let i = 1; i < length; i++) {
    const next = bytes.charCodeAt(at + i);
    if ((next & 0xc0) !== 0x80) return invalid;
    point = (point << 6) | (next & 63);
  }
  const wrong =
    point < (smallestPoint[length] ?? 0) || point > 0x10ffff || (point >= 0xd800 && point <= 0xdfff);
  return wrong ? invalid : { point, length };
}

// --- timestamps, in nanoseconds since 1970-01-01T00:00:00Z (bigint, because UnixNano needs all 64 bits)

export const nsPerSecond = 1_000_000_000n;
const secondsPerDay = 86_400;
const daysPerEra = 146_097;
/** Days from 0000-03-01, where the eras of 400 years start, to 1970-01-01. */
const daysToEpoch = 719_468;

/** Go's zero time. As an expiry it means that the node never expires. */
export const zeroTimeText = '0001-01-01T00:00:00Z';

function divideFloor(value: bigint, by: bigint): bigint {
  return (value - (((value % by) + by) % by)) / by;
}

/**
 * RFC 3339 in UTC with as many digits of the second's fraction as are needed (Go: RFC3339Nano). Years 0 to
 * 9999.
 */
export function formatTime(ns: bigint): string {
  const epochSeconds = divideFloor(ns, nsPerSecond);
  const fraction = ns - epochSeconds * nsPerSecond;
  const seconds = Number(epochSeconds);
  const day = Math.floor(seconds / secondsPerDay);
  const secondOfDay = seconds - day * secondsPerDay;
  const clock = [Math.floor(secondOfDay / 3600), Math.floor(secondOfDay / 60) % 60, secondOfDay % 60];
  const digits = fraction === 0n ? '' : `.${`${fraction}`.padStart(9, '0').replace(/0+$/, '')}`;
  return `${formatDay(day)}T${clock.map(two).join(':')}${digits}Z`;
}

/**
 * Formats a day since 1970 as a Gregorian date. The calculation uses 400-year eras with years that start in
 * March, so that the leap day comes last.
 */
function formatDay(dayOfEpoch: number): string {
  const days = dayOfEpoch + daysToEpoch;
  const era = Math.floor(days / daysPerEra);
  const dayOfEra = days - era * daysPerEra;
  const leapDays =
    Math.floor(dayOfEra / 1460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096);
  const yearOfEra = Math.floor((dayOfEra - leapDays) / 365);
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const monthFromMarch = Math.floor((5 * dayOfYear + 2) / 153);
  const dayOfMonth = dayOfYear - Math.floor((153 * monthFromMarch + 2) / 5) + 1;
  const month = monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9;
  const year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0);
  return `${`${year}`.padStart(4, '0')}-${two(month)}-${two(dayOfMonth)}`;
}

function two(value: number): string {
  return `${value}`.padStart(2, '0');
}

const pattern = /^(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)(?:\.(\d+))?(?:Z|([+-])(\d\d):(\d\d))$/;

/** Parses an RFC 3339 timestamp, truncating to nanoseconds. Returns null if it is invalid. */
export function parseTime(text: string): bigint | null {
  const match = pattern.exec(text);
  if (match === null) return null;
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = match.slice(1, 7).map(Number);
  if (month < 1 || month > 12 || day < 1 || day > daysIn(year, month)) return null;
  if (hour > 23 || minute > 59 || second > 59) return null;
  const [offsetHours, offsetMinutes] = [Number(match[9] ?? 0), Number(match[10] ?? 0)];
  if (offsetHours > 23 || offsetMinutes > 59) return null;
  const offset = (offsetHours * 3600 + offsetMinutes * 60) * (match[8] === '-' ? -1 : 1);
  const seconds = epochDay(year, month, day) * secondsPerDay + hour * 3600 + minute * 60 + second - offset;
  return BigInt(seconds) * nsPerSecond + BigInt((match[7] ?? '').padEnd(9, '0').slice(0, 9));
}

function daysIn(year: number, month: number): number {
  if (month === 2) return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
  return month === 4 || month === 6 || month === 9 || month === 11 ? 30 : 31;
}

function epochDay(year: number, month: number, day: number): number {
  const marchYear = month <= 2 ? year - 1 : year;
  const era = Math.floor(marchYear / 400);
  const yearOfEra = marchYear - era * 400;
  const dayOfYear = Math.floor((153 * (month > 2 ? month - 3 : month + 9) + 2) / 5) + day - 1;
  const dayOfEra = yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100) + dayOfYear;
  return era * daysPerEra + dayOfEra - daysToEpoch;
}

/**
 * Thrown for an invalid v2 store snapshot. The message has the location and the expected and actual value.
 */
export class V2SnapshotError extends Error {
  override readonly name = 'V2SnapshotError';

  constructor(where: string, expected: string, found: string) {
    super(`v2 store snapshot: ${where}: expected ${expected}, found ${found}`);
  }
}

const shownMax = 40;

/** Formats an unexpected value for an error message. */
function describeValue(value: unknown): string {
  if (value === undefined) return 'nothing';
  // Arrays and objects can be arbitrarily large or deep, so omit their contents.
  if (Array.isArray(value)) return value.length === 0 ? '[]' : '[...]';
  if (typeof value === 'object' && value !== null) return '{...}';
  const text = JSON.stringify(value);
  return text.length > shownMax ? `${text.slice(0, shownMax)}...` : text;
}

const ascii = /^[\0-\x7f]*$/;

/**
 * A parsed JSON value with its path, for error messages. A missing or null value reads as the given default.
 */
export class JsonCursor {
  private readonly value: unknown;
  private readonly parent: JsonCursor | null;
  private readonly name: string;

  constructor(value: unknown, parent: JsonCursor | null = null, name = '') {
    this.value = value;
    this.parent = parent;
    this.name = name;
  }

  static parse(bytes: Uint8Array): JsonCursor {
    if (bytes.length === 0) throw new V2SnapshotError('top level', 'JSON', 'no bytes');
    const text = fromBytes(bytes);
    try {
      return new JsonCursor(JSON.parse(ascii.test(text) ? text : toText(text)));
    } catch (error) {
      // Do not use the SyntaxError's message, which differs between JavaScript engines.
      if (!(error instanceof SyntaxError)) throw error;
      throw new V2SnapshotError('top level', 'JSON', `${bytes.length} bytes of invalid JSON`);
    }
  }

  /** The path to this value, such as `Root.Children.a` or `Events[3]`. */
  get where(): string {
    const names = [this.name];
    for (let place = this.parent; place !== null; place = place.parent) names.push(place.name);
    return names
      .toReversed()
      .reduce((above, name) => (above === '' || name.startsWith('[') ? above + name : `${above}.${name}`));
  }

  get isNull(): boolean {
    return this.value === null || this.value === undefined;
  }

  fail(expected: string): V2SnapshotError {
    return new V2SnapshotError(
      this.where === '' ? 'top level' : this.where,
      expected,
      describeValue(this.value),
    );
  }

  field(name: string): JsonCursor {
    const object = this.object();
    return new JsonCursor(Object.hasOwn(object, name) ? object[name] : undefined, this, name);
  }

  /** The object's fields, in unspecified order. */
  fields(): readonly (readonly [ByteString, JsonCursor])[] {
    const entries = Object.entries(this.object());
    return entries.map(([name, value]) => [fromText(name), new JsonCursor(value, this, name)]);
  }

  items(): readonly JsonCursor[] {
    const { value } = this;
    if (!Array.isArray(value)) throw this.fail('a list');
    return value.map((item: unknown, at) => new JsonCursor(item, this, `[${at}]`));
  }

  text(otherwise: ByteString): ByteString {
    if (this.isNull) return otherwise;
    if (typeof this.value !== 'string') throw this.fail('a string');
    return fromText(this.value);
  }

  flag(): boolean {
    if (this.isNull) return false;
    if (typeof this.value !== 'boolean') throw this.fail('true or false');
    return this.value;
  }

  count(otherwise: number): number {
    const value = this.integer(otherwise);
    if (value < 0) throw this.fail('an integer from 0 to 2^53 - 1');
    return value;
  }

  integer(otherwise: number): number {
    if (this.isNull) return otherwise;
    if (typeof this.value !== 'number' || !Number.isSafeInteger(this.value)) {
      throw this.fail('an integer below 2^53');
    }
    return this.value;
  }

  private object(): Readonly<Record<string, unknown>> {
    const { value } = this;
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw this.fail('an object');
    return value as Readonly<Record<string, unknown>>;
  }
}
