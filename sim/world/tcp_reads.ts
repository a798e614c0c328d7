/** Divides the bytes that a socket has received into reads. */
import type { RandomStream } from './random.ts';

export const noBytes = new Uint8Array(0);
/** How long it takes to wake a process for a socket whose peer is on the same machine. */
export const loopbackNs = 50_000;

/** Removes up to `bytesMax` bytes from the front of `chunks`, and returns them in an array of their own. */
export function takeBytes(chunks: Uint8Array[], bytesMax: number): Uint8Array {
  const [first = noBytes] = chunks;
  if (chunks.length === 1 && first.length <= bytesMax && first.byteOffset === 0) return chunks.pop() ?? first;
  let [length, count] = [0, 0];
  while (count < chunks.length && length < bytesMax) length += (chunks[count++] as Uint8Array).length;
  const bytes = new Uint8Array(Math.min(length, bytesMax));
  let at = 0;
  for (const chunk of chunks.splice(0, count)) {
    const part = chunk.subarray(0, bytes.length - at);
    bytes.set(part, at);
    at += part.length;
    if (part.length < chunk.length) chunks.unshift(chunk.subarray(part.length));
  }
  return bytes;
}

/** Draws the time between two parts of a write that is split. */
export function splitGapNs(random: RandomStream): number {
  return random.between(loopbackNs, 4 * loopbackNs);
}

const carriageReturn = 13;

/**
 * Draws how many of at least two available bytes a read returns. Any length is possible, but the ones that
 * break careless parsers are likelier: inside a length prefix, a trailer, a UTF-8 character or a CRLF.
 */
export function drawReadLength(bytes: Uint8Array, random: RandomStream): number {
  const last = bytes.length - 1;
  const anywhere = random.between(1, last);
  const find = (matches: (at: number) => boolean): number | undefined => {
    for (let i = anywhere; i < anywhere + last; i++) if (matches(1 + (i % last))) return 1 + (i % last);
    return undefined;
  };
  switch (random.pick(['whole', 'whole', 'anywhere', 'prefix', 'trailer', 'sequence'] as const)) {
    case 'whole':
      return bytes.length;
    case 'anywhere':
      return anywhere;
    case 'prefix':
      return random.between(1, Math.min(last, 8));
    case 'trailer':
      return bytes.length - random.between(1, Math.min(last, 4));
    case 'sequence': {
      const continuesCharacter = (at: number): boolean => (bytes[at] as number) >> 6 === 0b10;
      const continuesLineEnd = (at: number): boolean => bytes[at - 1] === carriageReturn;
      const inCharacter = random.chance(3, 4) ? find(continuesCharacter) : undefined;
      return inCharacter ?? find(continuesLineEnd) ?? anywhere;
    }
  }
}
