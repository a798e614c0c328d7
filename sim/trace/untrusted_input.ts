/**
 * Limits for reading untrusted files, in the CLI and in the viewer:
 *
 * - Decompressed size is bounded by a multiple of the file's size. A 2 MB gzip stream can hold 2 GB of zeros.
 * - JSON and EDN nesting is bounded, so that recursive functions cannot overflow the stack.
 * - Lengths and counts are checked against the available bytes before memory is allocated.
 */
import { nestingMax, decompressedBytesMin, decompressedRatioMax } from '../../core/limits.ts';

/** Returns the most bytes that a compressed stream of this size is allowed to expand to. */
export function decompressedBytesMax(compressedBytes: number): number {
  return Math.max(decompressedBytesMin, compressedBytes * decompressedRatioMax);
}

/** Like JSON.parse, but rejects input that is nested too deeply. Throws SyntaxError. */
export function parseUntrustedJson(text: string): unknown {
  if (text.length > 2 * nestingMax && isTooDeep(text))
    throw new SyntaxError(`expected at most ${nestingMax} levels of JSON`);
  return JSON.parse(text);
}

const [quote, backslash, openBracket, closeBracket] = [0x22, 0x5c, 0x5b, 0x5d];
/** The difference in character code between `[` and `{`, and between `]` and `}`. */
const braceDistance = 0x20;

function isTooDeep(text: string): boolean {
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === quote) {
      at = endOfString(text, at);
      continue;
    }
    const bracket = code > closeBracket ? code - braceDistance : code;
    if (bracket === openBracket && ++depth > nestingMax) return true;
    if (bracket === closeBracket) depth--;
  }
  return false;
}

/**
 * Returns the index of the unescaped quote that closes the string at `start`, or `text.length` if there is
 * none.
 */
export function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end >= 0; end = text.indexOf('"', end + 1)) {
    let before = end;
    while (text.charCodeAt(before - 1) === backslash && before - 1 > start) before--;
    if ((end - before) % 2 === 0) return end;
  }
  return text.length;
}
