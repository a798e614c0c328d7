/**
 * Parses positional arguments as keys, ranges and ids. Arguments may use Go string quoting and contain
 * arbitrary bytes.
 */
import { type ByteString, fromText, toText } from '../../core/base/bytes.ts';
import { endOfKeys, prefixEnd } from '../../core/client/keys.ts';
import { badArgs, type CtlFailure } from './failure.ts';
import type { FlagValues } from './flags.ts';
import { parseInt64, parseUint64, ValueError } from './go_values.ts';

/** Runs `read`, converting a ValueError to a CtlFailure with `failureOf`. */
export function readValue<Value>(read: () => Value, failureOf: (reason: string) => CtlFailure): Value {
  try {
    return read();
  } catch (error) {
    if (error instanceof ValueError) throw failureOf(error.message);
    throw error;
  }
}

/** Parses a hex lease id. `what` names the argument in error messages. */
export function leaseIdOf(text: string, what: string): bigint {
  const failureOf = (reason: string): CtlFailure => badArgs(`bad ${what} (${reason}), expecting ID in Hex`);
  return readValue(() => parseInt64(text, 16), failureOf);
}

export function memberIdOf(text: string | undefined): bigint {
  if (text === undefined || text === '') throw badArgs('member ID is not provided');
  const failureOf = (reason: string): CtlFailure =>
    badArgs(`bad member ID arg (${reason}), expecting ID in Hex`);
  return readValue(() => parseUint64(text, 16), failureOf);
}

interface KeyRange {
  readonly key: ByteString;
  readonly range_end?: ByteString;
}

/** Builds the key range for `get` or `del` from the arguments, --prefix and --from-key. */
export function keyRangeOf(command: string, words: readonly string[], flags: FlagValues): KeyRange {
  const [first, end] = words;
  const [prefix, fromKey] = [flags.isSet('prefix'), flags.isSet('from-key')];
  if (prefix && fromKey)
    throw badArgs('`--prefix` and `--from-key` cannot be set at the same time, choose one');
  if (first === undefined)
    throw badArgs(`${command} command needs one argument as key and an optional argument as range_end`);
  if (!prefix && !fromKey)
    return { key: argumentBytes(first), ...(end === undefined ? {} : { range_end: argumentBytes(end) }) };
  if (end !== undefined)
    throw badArgs('too many arguments, only accept one argument when `--prefix` or `--from-key` is set');
  return openRange(argumentBytes(first), prefix);
}

/** Returns the range of keys with this prefix or, if `isPrefix` is false, of all keys from `key` on. */
export function openRange(key: ByteString, isPrefix: boolean): Required<KeyRange> {
  if (key === '') return { key: endOfKeys, range_end: endOfKeys };
  return { key, range_end: isPrefix ? prefixEnd(key) : endOfKeys };
}

const word = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\s]\S*[^'"\s]?/g;

/** Splits a line into arguments at spaces, honouring quotes. Double quotes allow Go escapes. */
export function splitLine(line: string): readonly string[] {
  return (line.match(word) ?? []).map((part) => {
    if (part.startsWith("'")) return part.slice(1, -1);
    const quoted = part.startsWith('"') ? unquote(part) : null;
    return quoted === null ? part : encodeArgument(quoted.bytes);
  });
}

/**
 * Encodes bytes as an argument string that `argumentBytes` decodes again. Bytes that are not valid UTF-8 are
 * stored one per character, after the prefix `rawMark`.
 */
function encodeArgument(bytes: ByteString): string {
  const text = toText(bytes);
  return fromText(text) === bytes ? text : rawMark + bytes;
}

/** Marks an argument that holds one byte per character. Real arguments cannot contain NUL. */
const rawMark = '\u0000bytes:';

/** Returns the bytes that an argument stands for. */
export function argumentBytes(text: string): ByteString {
  return text.startsWith(rawMark) ? (text.slice(rawMark.length) as ByteString) : fromText(text);
}

interface Unquoted {
  readonly bytes: ByteString;
  /** The text after the closing quote. */
  readonly rest: string;
}

const plainEscapes: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
  "'": "'",
  '"': '"',
};

/**
 * Parses the Go string literal, double-quoted or raw, at the start of `text`. Returns null if there is none.
 */
export function unquote(text: string): Unquoted | null {
  if (text.startsWith('`')) {
    const end = text.indexOf('`', 1);
    return end < 0 ? null : { bytes: fromText(text.slice(1, end)), rest: text.slice(end + 1) };
  }
  if (!text.startsWith('"')) return null;
  let out = '';
  for (let at = 1; at < text.length;) {
    const character = String.fromCodePoint(text.codePointAt(at) ?? 0);
    if (character === '"') return { bytes: out as ByteString, rest: text.slice(at + 1) };
    if (character !== '\\') {
      out += fromText(character);
      at += character.length;
      continue;
    }
    const escape = readEscape(text.slice(at + 1));
    if (escape === null) return null;
    out += escape.bytes;
    at += 1 + escape.length;
  }
  return null;
}

interface Escape {
  readonly bytes: string;
  /** The number of characters after the backslash. */
  readonly length: number;
}

function readEscape(text: string): Escape | null {
  const plain = plainEscapes[text.charAt(0)];
  if (plain !== undefined) return { bytes: plain, length: 1 };
  const byte = /^(?:x([0-9a-fA-F]{2})|([0-3][0-7]{2}))/.exec(text);
  if (byte !== null) {
    const [whole, hex, octal] = byte;
    const value = hex === undefined ? Number.parseInt(octal as string, 8) : Number.parseInt(hex, 16);
    return { bytes: String.fromCharCode(value), length: whole.length };
  }
  const point = /^(?:u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8}))/.exec(text);
  if (point === null) return null;
  const value = Number.parseInt((point[1] ?? point[2]) as string, 16);
  if (value > 0x10ffff) return null;
  return { bytes: fromText(String.fromCodePoint(value)), length: point[0].length };
}
