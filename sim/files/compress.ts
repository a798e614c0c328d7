/** Compresses the files that detcd reads back. */
import { constants, gzipSync } from 'node:zlib';
import { decompressedBytesMax } from '../trace/untrusted_input.ts';

/** Returns a gzip stream that expands no more than a reader of untrusted files allows. */
export function compress(bytes: Uint8Array): Uint8Array {
  const smallest = gzipSync(bytes, { level: 6 });
  if (bytes.length <= decompressedBytesMax(smallest.length)) return smallest;
  // Repetitive logs and values shrink a thousandfold. Huffman codes alone take at least a bit for each byte.
  return gzipSync(bytes, { strategy: constants.Z_HUFFMAN_ONLY });
}
