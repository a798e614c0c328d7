/**
 * The base of the incremental decoders. A decoder reads one direction of a connection:
 *
 *     for (const frame of decoder.push(bytes)) ...
 *
 * Each protocol is a generator that reads as if all bytes were there, and is suspended while they are not. So
 * the results do not depend on how the input is segmented, and the time is linear in its length.
 *
 * The input is whatever a program wrote. A decoder never throws on it, and never allocates memory for a
 * length that the input merely declares.
 */
import { emptyBytes, fromBytes } from '../../core/base/bytes.ts';

/** A decoder's next item, or the reason that there is none. `malformed` is final. */
export type Decoded<Item> = Item | 'incomplete' | 'malformed';

/** A step of a decoder, which waits for input and then returns a result. */
export type Reading<Result> = Generator<'incomplete', Result, void>;

/** The longest line or HTTP head, with its terminator. Go's HTTP server has the same limit. */
export const textBytesMax = 1 << 20;

/** Reads an unsigned big-endian integer of `count` bytes. */
export function readBigEndian(bytes: Uint8Array, at: number, count: number): number {
  let value = 0;
  for (let i = 0; i < count; i++) value = value * 256 + (bytes[at + i] as number);
  return value;
}

/** A decoder. Iterating takes the items that are complete. The bytes in an item never change. */
export abstract class Decoder<Item extends object> {
  /** The offset in the connection of the first unread byte. */
  protected offset: number;
  /** The unread bytes are buffer[from, to). Items refer to the bytes before them, which are never reused. */
  private buffer: Uint8Array = emptyBytes;
  private from = 0;
  private to = 0;
  private isMalformed = false;
  private readonly items = this.decode();

  /** `offset` is the position in the connection of the first byte that will be pushed. */
  constructor(offset = 0) {
    this.offset = offset;
  }

  /** Yields the items, and returns at the first malformed one. */
  protected abstract decode(): Generator<Item | 'incomplete', void, void>;

  /** The number of bytes that have been pushed and not yet read. */
  get unreadBytes(): number {
    return this.to - this.from;
  }

  /** Adds a copy of the next bytes. They are decoded only when the caller takes items. */
  push(bytes: Uint8Array): this {
    if (this.isMalformed) return this;
    if (this.to + bytes.length > this.buffer.length) {
      const unread = this.buffer.subarray(this.from, this.to);
      this.buffer = new Uint8Array(2 * unread.length + bytes.length);
      this.buffer.set(unread);
      [this.from, this.to] = [0, unread.length];
    }
    this.buffer.set(bytes, this.to);
    this.to += bytes.length;
    return this;
  }

  /** Takes the next item. */
  next(): Decoded<Item> {
    const { done, value } = this.items.next();
    if (done !== true) return value;
    this.isMalformed = true;
    return 'malformed';
  }

  *[Symbol.iterator](): Generator<Item, void, void> {
    for (let item = this.next(); typeof item !== 'string'; item = this.next()) yield item;
  }

  /** Returns the next `count` bytes, and leaves them unread. */
  protected *peek(count: number): Reading<Uint8Array> {
    while (this.unreadBytes < count) yield 'incomplete';
    return this.buffer.subarray(this.from, this.from + count);
  }

  /** Reads the next `count` bytes. */
  protected *read(count: number): Reading<Uint8Array> {
    const bytes = yield* this.peek(count);
    this.from += count;
    this.offset += count;
    return bytes;
  }

  /**
   * Reads through the next `terminator`, and returns the bytes before it, one per character. Returns null if
   * it is not within `textBytesMax`.
   */
  protected *readUntil(terminator: string): Reading<string | null> {
    for (let length = 0; length + terminator.length <= textBytesMax; length++) {
      while (this.unreadBytes < length + terminator.length) yield 'incomplete';
      if (this.hasAt(length, terminator))
        return fromBytes(yield* this.read(length + terminator.length), 0, length);
    }
    return null;
  }

  private hasAt(at: number, text: string): boolean {
    for (let i = 0; i < text.length; i++)
      if (this.buffer[this.from + at + i] !== text.charCodeAt(i)) return false;
    return true;
  }
}
