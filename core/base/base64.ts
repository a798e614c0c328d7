/**
 * Strict base64 and base64url (RFC 4648). Decoders reject non-canonical input unless documented otherwise.
 */
import { type ByteString, fromBytes } from './bytes.ts';

const common = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';

interface Alphabet {
  /** Maps a 6-bit value to its character code. */
  readonly letters: Uint8Array;
  /** Maps a character code to its 6-bit value, or to 64 if the character is not in the alphabet. */
  readonly values: Uint8Array;
}

function alphabet(letters: string): Alphabet {
  const values = new Uint8Array(128).fill(64);
  for (let value = 0; value < letters.length; value++) values[letters.charCodeAt(value)] = value;
  return { letters: Uint8Array.from(letters, (letter) => letter.charCodeAt(0)), values };
}

const standard = alphabet(`${common}+/`);
const urlSafe = alphabet(`${common}-_`);

/** Encodes base64url (RFC 4648 section 5) without padding, as used by JWT. */
export function encodeBase64Url(bytes: ByteString): ByteString {
  return encode(bytes, urlSafe) as ByteString;
}

/** Decodes base64url. Returns null for padding, invalid characters or non-zero trailing bits. */
export function decodeBase64Url(text: ByteString): ByteString | null {
  return decode(text, urlSafe);
}

/** Encodes base64 (RFC 4648 section 4) with padding. */
export function encodeBase64(bytes: ByteString): ByteString {
  const text = encode(bytes, standard);
  return text.padEnd(Math.ceil(text.length / 4) * 4, '=') as ByteString;
}

/** Decodes padded base64. Returns null for any input that `encodeBase64` would not produce. */
export function decodeBase64(text: string): ByteString | null {
  return decode(withoutPadding(text), standard);
}

/**
 * Decodes base64 as Go's protojson does. It takes either alphabet, with or without padding, skips line breaks
 * and ignores trailing bits.
 */
export function decodeBase64Loosely(text: string): ByteString | null {
  const letters = text.replace(/[\r\n]/g, '');
  const used = /[-_]/.test(letters) ? urlSafe : standard;
  return decode(letters.endsWith('=') ? withoutPadding(letters) : letters, used, true);
}

/** Strips the padding. If the length is not a multiple of 4, returns a string that `decode` rejects. */
function withoutPadding(text: string): string {
  if (text.length % 4 !== 0) return '=';
  const padding = text.endsWith('==') ? 2 : text.endsWith('=') ? 1 : 0;
  return text.slice(0, text.length - padding);
}

/** Output is collected in blocks: appending single characters to a string is many times slower. */
const block = new Uint8Array(16 * 1024);

function encode(bytes: ByteString, { letters }: Alphabet): string {
  let out = '';
  let size = 0;
  for (let at = 0; at < bytes.length; at += 3) {
    const left = bytes.length - at;
    const group =
      (bytes.charCodeAt(at) << 16) |
      ((left > 1 ? bytes.charCodeAt(at + 1) : 0) << 8) |
      (left > 2 ? bytes.charCodeAt(at + 2) : 0);
    block[size++] = letters[group >> 18] as number;
    block[size++] = letters[(group >> 12) & 63] as number;
    if (left > 1) block[size++] = letters[(group >> 6) & 63] as number;
    if (left > 2) block[size++] = letters[group & 63] as number;
    if (size < block.length) continue;
    out += fromBytes(block);
    size = 0;
  }
  return out + fromBytes(block, 0, size);
}

function decode(text: string, { values }: Alphabet, dropsRest = false): ByteString | null {
  if (text.length % 4 === 1) return null;
  const bytes = new Uint8Array(Math.floor((text.length * 3) / 4));
  let size = 0;
  let bits = 0;
  let held = 0;
  for (let at = 0; at < text.length; at++) {
    const value = values[text.charCodeAt(at)] ?? 64;
    if (value === 64) return null;
    held = ((held << 6) | value) & 0xffff;
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    bytes[size++] = (held >>> bits) & 0xff;
  }
  return dropsRest || (held & ((1 << bits) - 1)) === 0 ? fromBytes(bytes) : null;
}
