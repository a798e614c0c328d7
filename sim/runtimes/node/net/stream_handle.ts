/**
 * The base of the handles beneath a `net.Socket`. It stands in for libuv's stream, and has two kinds of user:
 *
 *     net.Socket                     calls `writeBuffer`, `shutdown` and their relatives
 *     HTTP parser, HTTP/2 session    native code, which takes over a native stream and bypasses the socket
 *
 * To serve both, it extends JSStream, Node's native stream whose operations are callbacks (`onwrite` and so
 * on). JSStream completes every write later, whereas libuv completes one at once if the kernel has room. So
 * the methods that `net.Socket` calls are overridden.
 */
import { internalBinding, requireInternal } from '../internals.ts';
import { current, markActivity, type NodeProcess, soon } from '../process.ts';
import { errno } from './addresses.ts';
import { withinRead } from './http2_ticks.ts';

/** Reports that an operation has ended, with 0 or a negative error number. */
export type Completion = (status: number) => void;

/** The object that Node passes along with an operation. */
export interface Request {
  oncomplete?: ((status: number, ...results: unknown[]) => void) | undefined;
  /** In a request that a write returns: its status if it is over already. */
  writeStatus?: number | null;
}

/**
 * A write's status, or its request if the write is not over at once. The IPC channel passes a request of its
 * own, and always gets a status.
 */
export type WriteResult = number | Request;

/** The parts of Node's native JSStream that are used here. */
export interface NativeStream {
  /** Receives what is read, unless native code has taken over. It finds the length in `streamBaseState`. */
  onread?: (this: object, buffer?: ArrayBuffer) => unknown;
  readBuffer(bytes: Uint8Array): void;
  emitEOF(): void;
  finishWrite(request: Request, status: number): void;
  finishShutdown(request: Request, status: number): void;
  useUserBuffer(buffer: Uint8Array): void;
  readStart(): number;
  readStop(): number;
  writeBuffer(request: Request | null, bytes: Uint8Array): WriteResult;
  shutdown(request: Request): number;
}

/** Node passes the results of reads and writes in the shared array `streamBaseState`. */
export const streamBinding = internalBinding('stream_wrap') as Readonly<
  Record<
    'kReadBytesOrError' | 'kArrayBufferOffset' | 'kBytesWritten' | 'kLastWriteWasAsync' | 'kLastWriteErr',
    number
  > & {
    ShutdownWrap: new () => Request;
    streamBaseState: Int32Array;
  }
>;

const { JSStream } = internalBinding('js_stream') as { readonly JSStream: new () => NativeStream };
const { symbols } = requireInternal('internal/async_hooks') as { readonly symbols: { owner_symbol: symbol } };

/**
 * Writes to any native stream. Returns the status if the write is over, and otherwise calls `onComplete`
 * later.
 */
export function writeTo(stream: NativeStream, bytes: Uint8Array, onComplete: Completion): number | null {
  const { streamBaseState, kLastWriteErr } = streamBinding;
  const result = stream.writeBuffer(null, bytes);
  if (typeof result === 'number') return result;
  result.oncomplete = onComplete;
  return streamBaseState[kLastWriteErr] === 0
    ? (result.writeStatus ?? null)
    : (streamBaseState[kLastWriteErr] as number);
}

/** Returns the socket or server that Node has built on a handle. The caller states its type. */
export const ownerOf = (handle: object): unknown => Reflect.get(handle, symbols.owner_symbol);

/** A stream's handle. Subclasses provide the transport. */
export abstract class StreamHandle extends JSStream {
  protected readonly process: NodeProcess = current();
  protected isReading = false;
  protected isClosed = false;
  /** Node appends this to the message of a write's error. */
  protected errorDetail: string | undefined;
  /**
   * The received items that have yet to be passed on: bytes, or a negative error number, which may be EOF.
   */
  private readonly inbox: (Uint8Array | number)[] = [];
  private readBytesMax = Infinity;
  private writtenBytes = 0;

  constructor() {
    super();
    // The native accessor counts only what native code writes.
    Object.defineProperty(this, 'bytesWritten', { get: () => this.writtenBytes });
  }

  /**
   * Sends the bytes. Returns the status if the write is over at once, and otherwise calls `onComplete` later.
   */
  protected abstract send(bytes: Uint8Array, onComplete: Completion): number | null;

  /** Ends the outgoing stream. Returns an error number, or 0 and calls `onComplete` later. */
  protected abstract sendEnd(onComplete: Completion): number;

  /** Called after `isReading` has been set. */
  protected abstract onReadingChanged(): number;

  isClosing(): boolean {
    return this.isClosed;
  }

  // --- Reading

  onreadstart(): number {
    this.isReading = true;
    if (this.inbox.length > 0) soon(() => this.passOn());
    return this.onReadingChanged();
  }

  onreadstop(): number {
    this.isReading = false;
    return this.onReadingChanged();
  }

  override readStart(): number {
    return this.onreadstart();
  }

  override readStop(): number {
    return this.onreadstop();
  }

  override useUserBuffer(buffer: Uint8Array): void {
    this.readBytesMax = buffer.length;
    super.useUserBuffer(buffer);
  }

  /** Passes bytes or an error number to the reader, now or once it reads again. */
  protected deliver(input: Uint8Array | number): void {
    this.inbox.push(input);
    this.passOn();
  }

  private passOn(): void {
    const { inbox } = this;
    while (this.isReading && !this.isClosed && inbox.length > 0) {
      const input = inbox.shift() as Uint8Array | number;
      markActivity();
      if (typeof input !== 'number') {
        if (input.length > this.readBytesMax) inbox.unshift(input.subarray(this.readBytesMax));
        withinRead(() => this.readBuffer(input.subarray(0, this.readBytesMax)));
        continue;
      }
      this.onreadstop();
      if (input === errno('EOF')) return this.emitEOF();
      // JSStream cannot emit an error. Native readers would only pass it on to `onread`.
      streamBinding.streamBaseState[streamBinding.kReadBytesOrError] = input;
      this.onread?.();
    }
  }

  // --- Writing

  private write(bytes: Uint8Array, onComplete: Completion): number | null {
    markActivity();
    this.writtenBytes += bytes.length;
    return this.isClosed ? errno('EBADF') : this.send(bytes, onComplete);
  }

  onwrite(request: Request, buffers: readonly Uint8Array[]): number {
    const finish: Completion = (status) => void soon(() => this.finishWrite(request, status));
    const status = this.write(Buffer.concat(buffers), finish);
    if (status !== null) finish(status);
    return 0;
  }

  onshutdown(request: Request): number {
    return this.sendEnd((status) => this.finishShutdown(request, status));
  }

  override shutdown(request: Request): number {
    return this.sendEnd(this.completionOf(request));
  }

  override writeBuffer(given: Request | null, bytes: Uint8Array): WriteResult {
    const { streamBaseState, kBytesWritten, kLastWriteWasAsync, kLastWriteErr } = streamBinding;
    const request = given ?? { writeStatus: null };
    const status = this.write(bytes, this.completionOf(request));
    streamBaseState[kBytesWritten] = bytes.length;
    // The IPC channel reads this.
    streamBaseState[kLastWriteWasAsync] = Number(status === null);
    streamBaseState[kLastWriteErr] = 0;
    return status ?? (given === null ? request : 0);
  }

  /** Unless `areBuffers`, each chunk is followed by its encoding. */
  writev(
    request: Request | null,
    chunks: readonly (string | Uint8Array)[],
    areBuffers: boolean,
  ): WriteResult {
    const buffers = chunks.flatMap((chunk, i) => {
      if (!areBuffers && i % 2 === 1) return [];
      return [typeof chunk === 'string' ? Buffer.from(chunk, chunks[i + 1] as BufferEncoding) : chunk];
    });
    return this.writeBuffer(request, Buffer.concat(buffers));
  }

  writeUtf8String(request: Request | null, text: string): WriteResult {
    return this.writeBuffer(request, Buffer.from(text));
  }

  writeLatin1String(request: Request | null, text: string): WriteResult {
    return this.writeBuffer(request, Buffer.from(text, 'latin1'));
  }

  writeAsciiString(request: Request | null, text: string): WriteResult {
    return this.writeLatin1String(request, text);
  }

  writeUcs2String(request: Request | null, text: string): WriteResult {
    return this.writeBuffer(request, Buffer.from(text, 'utf16le'));
  }

  private completionOf(request: Request): Completion {
    return this.process.bound((status: number) =>
      Object.assign(request, { error: this.errorDetail }).oncomplete?.(status),
    );
  }
}
