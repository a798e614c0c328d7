/**
 * Files come from strangers. What all their readers keep to, on the command line and on the page:
 *
 *     packed files       unpack to a multiple of their size at most: a gzip stream of 2 MB can hold 2 GB of zeros
 *     JSON, EDN          are nested to a depth that any function can follow
 *     lengths, counts    are held against the bytes that are there before memory is taken for them
 */
import { nestingMax, unpackedBytesMin, unpackedRatioMax } from '../../core/limits.ts';

/** What a gzip stream of so many bytes may unpack to. */
export function unpackedBytesMax(packedBytes: number): number {
  return Math.max(unpackedBytesMin, packedBytes * unpackedRatioMax);
}

/** As JSON.parse, but refuses what is nested too deep. Throws SyntaxError. */
export function parsedJson(text: string): unknown {
  if (text.length > 2 * nestingMax && isTooDeep(text))
    throw new SyntaxError(`expected at most ${nestingMax} levels of JSON`);
  return JSON.parse(text);
}

const [quote, backslash, openBracket, closeBracket] = [0x22, 0x5c, 0x5b, 0x5d];
/** From a bracket to the brace of the same direction. */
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

/** Where the string that begins at a quote ends: at the next quote without a backslash, or behind the text. */
export function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end >= 0; end = text.indexOf('"', end + 1)) {
    let before = end;
    while (text.charCodeAt(before - 1) === backslash && before - 1 > start) before--;
    if ((end - before) % 2 === 0) return end;
  }
  return text.length;
}
