/** What the page and the workers that read trace files say to each other, and what each file goes through wherever it is read. */
import { unpackedBytesMax } from '../../sim/trace/outside.ts';
import type { RunColumns } from './run_model.ts';
import { msg, MessageError, type StructuredMessage } from '../../sim/base/message.ts';

export type Progress = (words: string) => void;

/** What the page asks a worker that reads a trace file. */
export interface LoadRequest {
  readonly bytes: Uint8Array;
  /** Whether the page still listens for an error when it has the columns. */
  readonly mayVerifyLate: boolean;
}

/** What the worker answers. */
export type LoadMessage =
  | { readonly type: 'progress'; readonly words: string }
  | { readonly type: 'columns'; readonly columns: RunColumns }
  /** A sentence for people. */
  | { readonly type: 'error'; readonly error: StructuredMessage };

/** Every buffer that a plain value holds, once: what a message may hand over instead of copying. */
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
    // Lists of numbers and texts are long and hold none.
    if (typeof value[0] === 'object') for (const inner of value) visit(inner, found);
  } else for (const inner of Object.values(value)) visit(inner, found);
}

/** The bytes of a trace file without their gzip wrapping, if they have one. Throws an Error whose message is for people. */
export async function unpack(bytes: Uint8Array): Promise<Uint8Array> {
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) return bytes;
  return inflated(bytes, 'gzip').catch((error: unknown) => {
    if (error instanceof UnpackedError) throw error;
    throw new MessageError(
      msg('viewer/damaged-gzip', 'expected a gzip stream, found one that is cut short or damaged'),
    );
  });
}

class UnpackedError extends MessageError {}

const sliceBytes = 1 << 16;

/** Unpacks piece by piece, and no further than what the packed bytes are worth. */
export async function inflated(packed: Uint8Array, format: CompressionFormat): Promise<Uint8Array> {
  const bytesMax = unpackedBytesMax(packed.length);
  let length = 0;
  const pieces: Uint8Array[] = [];
  const { readable, writable } = new DecompressionStream(format);
  const [reader, writer] = [readable.getReader(), writable.getWriter()];
  // In slices, or all would be unpacked before any of it is counted. What fails is told to the reader, too.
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
          'expected at most {bytesMax} bytes behind the packing, found more',
          { bytesMax },
        ),
      );
    pieces.push(read.value);
  }
  const whole = new Uint8Array(length);
  pieces.reduce((at, piece) => (whole.set(piece, at), at + piece.length), 0);
  return whole;
}

/** Lets the page paint and answer between two pieces of work. */
export function turn(): Promise<void> {
  return new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = () => {
      port1.close();
      resolve();
    };
    port2.postMessage(null);
  });
}
