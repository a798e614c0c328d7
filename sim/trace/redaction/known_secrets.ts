/**
 * Finds copies of known secrets in a string, in time that is linear in its length.
 *
 * A secret is stored in several forms: as it is, in hex, and in base64 and base64url at each of the three
 * alignments. Escapes are too varied to list, so they are decoded in both the forms and the searched string:
 *
 *     a+b/c   a%2Bb%2fc   a%252Bb/c   a+b\/c   a\u002bb/c     ->   a b/c
 *
 * A long form is stored as all its windows of 16 characters, so a copy that was cut off is found too.
 */
import { encodeBase64 } from '../../../core/base/base64.ts';
import { type ByteString, fromText, toHex } from '../../../core/base/bytes.ts';

/** A shorter value is too likely to occur in other text by chance. */
export const secretLengthMin = 6;
const windowLength = 16;
const secretLengthMax = 4096;
/** This bounds the memory. It is enough for about 5,000 secrets of 32 characters. */
const windowsMax = 1_000_000;
/** A hash shifts by 3 bits for each character, so it depends on the last `secretLengthMin` of them only. */
const hashMask = (1 << (3 * secretLengthMin)) - 1;

const escapes = /%(?:25){0,3}([\da-f]{2})|\\u([\da-f]{4})|\\x([\da-f]{2})|[\\+\n\r\t]/gi;
/** Backslashes are dropped, however often they were doubled. So a newline must equal the `n` of `\n`. */
const replacements: Readonly<Record<string, string>> = {
  '\\': '',
  '+': ' ',
  '\n': 'n',
  '\r': 'r',
  '\t': 't',
};

/** A set of secrets. */
export class KnownSecrets {
  private readonly secrets = new Set<string>();
  private readonly windows = new Set<string>();
  /** The lengths of the windows that start with the characters of a hash. Bit 0 is `secretLengthMin`. */
  private lengths: Uint16Array | undefined;

  add(secret: string): void {
    if (this.secrets.has(secret) || this.windows.size > windowsMax) return;
    this.secrets.add(secret);
    const lengths = (this.lengths ??= new Uint16Array(hashMask + 1));
    for (const form of new Set(formsOf(secret.slice(0, secretLengthMax)).map(decode))) {
      const length = Math.min(form.length, windowLength);
      if (length < secretLengthMin) continue;
      for (let start = 0; start + length <= form.length; start++) {
        let hash = 0;
        for (let at = start; at < start + secretLengthMin; at++) hash = roll(hash, form, at);
        lengths[hash] = (lengths[hash] as number) | (1 << (length - secretLengthMin));
        this.windows.add(form.slice(start, start + length));
      }
    }
  }

  /** Replaces each copy of a secret. Copies that touch or overlap become one placeholder. */
  replaceIn(text: string, placeholder: string): string {
    if (this.lengths === undefined) return text;
    const spans = this.spansIn(decode(text), this.lengths);
    if (spans.length === 0) return text;
    const offsets = offsetsOf(text);
    let [result, done] = ['', 0];
    for (const { start, end } of spans) {
      result += text.slice(done, offsets[start]) + placeholder;
      done = offsets[end] as number;
    }
    return result + text.slice(done);
  }

  private spansIn(text: string, lengths: Uint16Array): { start: number; end: number }[] {
    const spans: { start: number; end: number }[] = [];
    for (let at = 0, hash = 0; at < text.length; at++) {
      hash = roll(hash, text, at);
      const start = at + 1 - secretLengthMin;
      let bits = start < 0 ? 0 : (lengths[hash] as number);
      for (let end = at + 1; bits !== 0 && end <= text.length; end++, bits >>= 1) {
        if ((bits & 1) === 0 || !this.windows.has(text.slice(start, end))) continue;
        const last = spans.at(-1);
        if (last !== undefined && start <= last.end) last.end = Math.max(last.end, end);
        else spans.push({ start, end });
      }
    }
    return spans;
  }
}

function roll(hash: number, text: string, at: number): number {
  return ((hash << 3) ^ text.charCodeAt(at)) & hashMask;
}

function formsOf(secret: string): string[] {
  const bytes = fromText(secret);
  const hex = toHex(bytes);
  // The first and the last character of an unaligned copy also depend on the bytes around it.
  const inner = [0, 1, 2].map((shift) =>
    encodeBase64(('\0'.repeat(shift) + bytes) as ByteString).slice(
      Math.ceil((shift * 4) / 3),
      Math.floor(((shift + bytes.length) * 4) / 3),
    ),
  );
  const base64 = [encodeBase64(bytes), ...inner];
  return [
    secret,
    bytes,
    secret.replaceAll("'", "''"),
    secret.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
    // Encoding a percent sign or a backslash hides what looks like an escape in the secret itself.
    secret.replaceAll('\\', '%5C'),
    hex,
    hex.toUpperCase(),
    ...base64,
    ...base64.map((form) => form.replaceAll('+', '-').replaceAll('/', '_')),
  ];
}

function decodeEscape(escape: string, percent?: string, unicode?: string, byte?: string): string {
  const code = percent ?? unicode ?? byte;
  const character = code === undefined ? escape : String.fromCharCode(Number.parseInt(code, 16));
  return replacements[character] ?? character;
}

function decode(text: string): string {
  return text.replace(escapes, decodeEscape);
}

/** Maps each position of the decoded text, and its end, to a position of `text`. */
function offsetsOf(text: string): number[] {
  const offsets = [0];
  let at = 0;
  for (const { 0: escape, 1: percent, 2: unicode, 3: byte, index } of text.matchAll(escapes)) {
    while (at < index) offsets.push(++at);
    at += escape.length;
    if (decodeEscape(escape, percent, unicode, byte) !== '') offsets.push(at);
  }
  while (at < text.length) offsets.push(++at);
  return offsets;
}
