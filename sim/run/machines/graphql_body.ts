/** Reads the body that a server writes, to tell whether it is a GraphQL result with `errors`. */
import { concatBytes, fromBytes } from '../../../core/base/bytes.ts';
import { graphQlStart, hasGraphQlErrors } from '../../trace/summary/served.ts';

type Decompress = (bytes: Uint8Array) => Uint8Array;

/**
 * The functions of `node:zlib`, by content coding. Only Node and Go programs need them, so no browser does.
 */
const decompressors = new Map([
  ['gzip', 'gunzipSync'],
  ['deflate', 'inflateSync'],
  ['br', 'brotliDecompressSync'],
  ['zstd', 'zstdDecompressSync'],
]);
const { process: host } = globalThis as {
  process?: { getBuiltinModule(name: string): Record<string, Decompress> };
};

/** Enough for a result's first key. */
const startBytes = 256;

/** The body of one response. */
export class GraphQlBody {
  private readonly decompressor: string | undefined;
  /** Null once it cannot be a GraphQL result. */
  private chunks: Uint8Array[] | null = [];

  /** `encoding` is the value of the response's Content-Encoding. */
  constructor(encoding = '') {
    this.decompressor = decompressors.get(encoding.trim().toLowerCase());
  }

  add(bytes: Uint8Array): void {
    if (this.chunks === null || bytes.length === 0) return;
    const isStart = this.chunks.length === 0 && this.decompressor === undefined;
    if (isStart && !graphQlStart.test(fromBytes(bytes.subarray(0, startBytes)))) this.chunks = null;
    else this.chunks.push(new Uint8Array(bytes));
  }

  /** Call it once the body is complete. */
  hasErrors(): boolean {
    const { chunks, decompressor } = this;
    if (chunks === null) return false;
    const bytes = concatBytes(chunks);
    try {
      const plain = decompressor ? host?.getBuiltinModule('node:zlib')[decompressor]?.(bytes) : bytes;
      return plain !== undefined && hasGraphQlErrors(fromBytes(plain));
    } catch {
      // No client can read errors from a corrupt body either.
      return false;
    }
  }
}
