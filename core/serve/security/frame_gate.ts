/**
 * Keeps HTTP/2 frames of invalid size from reaching Node. nghttp2 before 1.68.1, as shipped with Node.js 20,
 * aborts the process if such a frame follows a frame that ends the session (CVE-2026-27135).
 *
 *     socket -> FrameGate (checks each 9-byte frame header) -> node:http2
 *
 * No valid client sends such a frame, so the gate closes the connection. The gate costs CPU time, so it is
 * skipped if nghttp2 has the fix.
 */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

export const prefaceBytes = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'.length;
/** An HTTP/2 frame header: 24-bit length, type, flags and 32-bit stream id. */
export const frameHeaderBytes = 9;
export const FrameType = {
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  altSvc: 10,
  priorityUpdate: 16,
} as const;
export const acknowledged = 0x01;
export const padded = 0x08;
export const withPriority = 0x20;

/** Whether `length` is valid for the frame type (RFC 9113 section 6, RFC 7838, RFC 9218). */
function fits(type: number, flags: number, length: number): boolean {
  switch (type) {
    case FrameType.headers:
      return length >= (flags & padded ? 1 : 0) + (flags & withPriority ? 5 : 0);
    case FrameType.priority:
      return length === 5;
    case FrameType.reset:
    case FrameType.windowUpdate:
      return length === 4;
    case FrameType.settings:
      return flags & acknowledged ? length === 0 : length % 6 === 0;
    case FrameType.ping:
      return length === 8;
    case FrameType.goAway:
      return length >= 8;
    case FrameType.priorityUpdate:
      return length >= 4;
    default:
      // PUSH_PROMISE and ALTSVC are invalid from a client. Other frame types may have any length.
      return type !== FrameType.pushPromise && type !== FrameType.altSvc;
  }
}

const [major = 0, minor = 0, patch = 0] = (process.versions['nghttp2'] ?? '').split('.').map(Number);
const isNghttp2Fixed = (major - 1 || minor - 68 || patch - 1) >= 0;

/** Wraps an unread connection in a `FrameGate` if this Node version needs one. */
export function gated(socket: Socket): Duplex {
  return isNghttp2Fixed ? socket : new FrameGate(socket);
}

class FrameGate extends Duplex {
  private readonly socket: Socket;
  private readonly header = Buffer.alloc(frameHeaderBytes);
  private filled = 0;
  private bytesToHeader = prefaceBytes;

  constructor(socket: Socket) {
    super();
    this.socket = socket;
    socket.on('data', (bytes: Buffer) => {
      if (!this.allFit(bytes)) socket.destroy();
      else if (!this.push(bytes)) socket.pause();
    });
    socket.on('close', () => this.destroy());
  }

  private allFit(bytes: Buffer): boolean {
    const { header } = this;
    let at = this.bytesToHeader;
    while (at < bytes.length) {
      header[this.filled++] = bytes[at++] as number;
      if (this.filled < frameHeaderBytes) continue;
      const length = header.readUIntBE(0, 3);
      if (!fits(header[3] as number, header[4] as number, length)) return false;
      this.filled = 0;
      at += length;
    }
    this.bytesToHeader = at - bytes.length;
    return true;
  }

  override _read(): void {
    this.socket.resume();
  }

  /** Ignores write errors: they close the socket, which destroys the gate. */
  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: () => void): void {
    this.socket.write(Buffer.concat(chunks.map(({ chunk }) => chunk)), () => done());
  }

  override _final(done: () => void): void {
    this.socket.end(() => done());
  }

  override _destroy(_error: Error | null, done: () => void): void {
    this.socket.destroy();
    done();
  }
}
