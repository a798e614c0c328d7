/** The bytes of a history file, which the scanners read in place and the parsers read as text. */

/**
 * A history: its whole text, or valid UTF-8 in chunks of whole lines. A chunk may be overwritten once the
 * next one is requested.
 */
export type HistorySource = string | Iterable<Uint8Array>;

/** The parts of the Encoding API that are used. This layer has no types of Node or of browsers. */
interface Encoding {
  readonly TextDecoder: new (label: string, options: object) => { decode(bytes: Uint8Array): string };
  readonly TextEncoder: new () => { encode(text: string): Uint8Array };
}

const encoding = globalThis as unknown as Encoding;
let decoder: InstanceType<Encoding['TextDecoder']> | undefined;
let encoder: InstanceType<Encoding['TextEncoder']> | undefined;

export function decodeUtf8(bytes: Uint8Array): string {
  return (decoder ??= new encoding.TextDecoder('utf-8', { ignoreBOM: true })).decode(bytes);
}

export function encodeUtf8(text: string): Uint8Array {
  return (encoder ??= new encoding.TextEncoder()).encode(text);
}

/** Returns a history's chunks. Half of a surrogate pair becomes an escape, so that it stays distinct. */
export function bytesOf(source: HistorySource): Iterable<Uint8Array> {
  if (typeof source !== 'string') return source;
  const escape = (half: string): string => JSON.stringify(half).slice(1, -1);
  return [encodeUtf8(source.isWellFormed() ? source : source.replaceAll(/\p{Surrogate}/gu, escape))];
}

export const newline = 0x0a;

/** The zeros after a chunk. A scanner stops at a zero, and may compare this many bytes ahead. */
export const paddingBytes = 32;

/** A position in a history's bytes. */
export class ByteCursor {
  /** The current chunk, from 0 to `end`, and then zeros. */
  bytes = new Uint8Array(paddingBytes);
  view = new DataView(this.bytes.buffer);
  /** The current chunk as the source gave it. */
  chunk: Uint8Array = this.bytes;
  at = 0;
  end = 0;
  private readonly chunks: Iterator<Uint8Array>;

  constructor(source: HistorySource) {
    this.chunks = bytesOf(source)[Symbol.iterator]();
  }

  /** Moves on to the next chunk if this one has been read. Returns false at the end of the file. */
  hasMore(): boolean {
    while (this.at === this.end) {
      const next = this.chunks.next();
      if (next.done === true) return false;
      const { length } = next.value;
      if (length + paddingBytes > this.bytes.length) {
        this.bytes = new Uint8Array(length + (length >> 3) + paddingBytes);
        this.view = new DataView(this.bytes.buffer);
      }
      this.chunk = next.value;
      this.bytes.set(next.value);
      this.bytes.fill(0, length, length + paddingBytes);
      this.at = 0;
      this.end = length;
    }
    return true;
  }

  /** Consumes `count` bytes and the rest of their last line, but no more than the chunk. */
  takeLines(count = 0): string {
    return this.take(this.endOfLine(count));
  }

  /** Consumes the rest of the line. */
  skipLine(): void {
    this.at = this.endOfLine(0);
  }

  private endOfLine(offset: number): number {
    const end = this.bytes.indexOf(newline, Math.min(this.at + offset, this.end - 1)) + 1;
    return end === 0 || end > this.end ? this.end : end;
  }

  /** Consumes the bytes before the index `end`. */
  take(end: number): string {
    const text = decodeUtf8(this.bytes.subarray(this.at, end));
    this.at = end;
    return text;
  }

  /** Returns about `count` bytes of the chunk without consuming them. */
  peek(count: number): string {
    return decodeUtf8(this.bytes.subarray(this.at, Math.min(this.end, this.at + count)));
  }
}
