/**
 * The protocol between the viewer and the load worker, the web worker that parses trace files. Also has
 * helpers for reading a trace file on either thread.
 */
import { decompressedBytesMax } from '../../sim/trace/untrusted_input.ts';
import type { RunColumns } from './run_model.ts';
import { msg, MessageError, type StructuredMessage } from '../../sim/base/message.ts';

export type Progress = (status: string) => void;

/** A request to the load worker to read a trace file. */
export interface LoadRequest {
  readonly bytes: Uint8Array;
  /**
   * Whether the worker may return the parsed run before it has verified the file's checksum. If the checksum
   * is wrong, an error message follows.
   */
  readonly mayVerifyLate: boolean;
}

/** A message from the load worker. */
export type LoadMessage =
  | { readonly type: 'progress'; readonly status: string }
  | { readonly type: 'columns'; readonly columns: RunColumns }
  /** A user-facing error. */
  | { readonly type: 'error'; readonly error: StructuredMessage };

/** Returns the distinct ArrayBuffers inside a plain value, for the transfer list of `postMessage`. */
export function buffersOf(value: unknown): ArrayBuffer[] {
  const found = new Set<ArrayBuffer>();
  visit(value, found);
  return [...found];
}

function visit(value: unknown, found: Set<ArrayBuffer>): void {
  if (typeof value !== 'object' || value === null) return;
  if (ArrayBuffer.isView(value)) {
    if (value.buffer instanceof ArrayBuffer) found.add(value.buffer);
  } else if (value instanceof Map) for (const inner of value.values()) visit(inner, found);
  else if (Array.isArray(value)) {
    // Skip arrays of primitives, which are long and hold no buffers.
    if (typeof value[0] === 'object') for (const inner of value) visit(inner, found);
  } else for (const inner of Object.values(value)) visit(inner, found);
}

/** Decompresses a trace file if it is gzipped. Throws an Error with a user-facing message. */
export async function unpack(bytes: Uint8Array): Promise<Uint8Array> {
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) return bytes;
  return inflated(bytes, 'gzip').catch((error: unknown) => {
    if (error instanceof UnpackedError) throw error;
    throw new MessageError(
      msg('viewer/damaged-gzip', 'expected a gzip stream, found one that is truncated or corrupt'),
    );
  });
}

class UnpackedError extends MessageError {}

const sliceBytes = 1 << 16;

/**
 * Decompresses incrementally. Throws if the output exceeds the limit for this input size (a decompression
 * bomb).
 */
export async function inflated(packed: Uint8Array, format: CompressionFormat): Promise<Uint8Array> {
  const bytesMax = decompressedBytesMax(packed.length);
  let length = 0;
  const pieces: Uint8Array[] = [];
  const { readable, writable } = new DecompressionStream(format);
  const [reader, writer] = [readable.getReader(), writable.getWriter()];
  // Write in slices, or the whole input would be decompressed before the size check. Write errors can be
  // ignored here, because the reader reports them too.
  for (let at = 0; at < packed.length; at += sliceBytes)
    writer.write(packed.slice(at, at + sliceBytes)).catch(() => undefined);
  writer.close().catch(() => undefined);
  // oxlint-disable-next-line no-await-in-loop
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    length += read.value.length;
    if (length > bytesMax)
      throw new UnpackedError(
        msg(
          'viewer/decompressed-too-large',
          'expected at most {bytesMax} bytes after decompression, found more',
          { bytesMax },
        ),
      );
    pieces.push(read.value);
  }
  const whole = new Uint8Array(length);
  pieces.reduce((at, piece) => (whole.set(piece, at), at + piece.length), 0);
  return whole;
}

/** Yields to the event loop, so that the browser can paint and handle input. */
export function yieldToBrowser(): Promise<void> {
  return new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = () => {
      port1.close();
      resolve();
    };
    port2.postMessage(null);
  });
}
