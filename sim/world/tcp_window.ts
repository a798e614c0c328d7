/**
 * Flow control for one direction of a connection. The receiver's kernel takes only as many unread bytes as
 * its window has room for, and the sender's kernel holds the rest:
 *
 *     written   [ read by the peer | sent, and not yet read | held ]
 *                                   <------- window ------->
 *
 * As on Linux, the window starts at the default of tcp_rmem, and grows if it limits a reader that keeps up.
 */
import type { TcpSegment } from './tcp_segment.ts';

const initialBytes = 128 * 1024;
const grownBytesMax = 768 * 1024;

/** The peer's receive window, as the sender sees it. */
export class SendWindow {
  /** The size of the window. */
  bytes = initialBytes;
  /** The bytes that were written and that the peer has not read. */
  bufferedBytes = 0;
  private heldBytes = 0;
  /** The segments from `first` on are held. */
  private held: TcpSegment[] = [];
  private first = 0;
  private isFixed = false;
  private readonly isUnix: boolean;

  /** A Unix socket holds nothing, because a write goes straight into the peer's queue. */
  constructor(isUnix: boolean) {
    this.isUnix = isUnix;
  }

  /** Whether a segment waits for the peer to read. */
  get isClosed(): boolean {
    return this.held.length > 0;
  }

  /** Sets the size for good, as SO_RCVBUF does. */
  fix(bytes: number): void {
    this.bytes = bytes;
    this.isFixed = true;
  }

  /** Adds a new segment. Returns true if it may be sent now, and otherwise holds it. */
  admit(segment: TcpSegment): boolean {
    const { length } = segment.bytes;
    const isHeld = this.isClosed || !this.hasRoomFor(length);
    this.bufferedBytes += length;
    if (!isHeld) return true;
    this.held.push(segment);
    this.heldBytes += length;
    return false;
  }

  /** Returns the next held segment if it may be sent now. */
  take(): TcpSegment | undefined {
    if (!this.isClosed) return undefined;
    const segment = this.held[this.first] as TcpSegment;
    const { length } = segment.bytes;
    if (!this.hasRoomFor(length)) return undefined;
    this.heldBytes -= length;
    // Removing each segment by itself would take quadratic time for many small writes.
    if (2 * ++this.first >= this.held.length) {
      this.held = this.held.slice(this.first);
      this.first = 0;
    }
    return segment;
  }

  /** Frees the bytes of a read. `isDrained` tells whether the peer has read all that has arrived. */
  onRead(count: number, isDrained: boolean): void {
    this.bufferedBytes -= count;
    if (isDrained && this.isClosed && !this.isFixed) this.bytes = Math.min(2 * this.bytes, grownBytesMax);
  }

  /** Drops the held segments. */
  discard(): void {
    this.held = [];
    this.first = 0;
  }

  /** An empty window takes a segment of any size. */
  private hasRoomFor(length: number): boolean {
    const usedBytes = this.bufferedBytes - this.heldBytes;
    return usedBytes === 0 || length === 0 || usedBytes + length <= this.bytes || this.isUnix;
  }
}
