/**
 * The user-space side of a socket, as libuv and most event loops provide it: a queue for the writes that the
 * kernel has no room for, and a callback for each read. The queue belongs to the process, so it is lost when
 * the stream is closed or the process ends.
 */
import type { TcpErrorCode, TcpSocket } from './tcp_socket.ts';

/** Receives a stream's events. None arrives after its `close` or `end`. */
export interface TcpHandler {
  /** Called when an outgoing connection is established. */
  onConnected?(): void;
  /**
   * Called with the bytes of one read, or with null at the end of the stream. A read may return part of a
   * write, or several writes.
   */
  onData(bytes: Uint8Array | null): void;
  /** Called when the write queue has become empty. */
  onDrain?(): void;
  /** Called when a system call fails. The connection is over, and the handler should close the stream. */
  onError(code: TcpErrorCode, syscall: 'connect' | 'read' | 'write'): void;
  /** Called if the connection has failed while nothing reads or writes it. */
  onBroken?(): void;
}

/** A socket with a write queue and callbacks. `TcpSockets` has an example. */
export class TcpStream {
  /** The socket beneath the stream. */
  readonly socket: TcpSocket;
  private handler: TcpHandler | null;
  private isConnected: boolean;
  private isReading = true;
  private hasEnded = false;
  private queue: Uint8Array[] = [];
  private writeError: TcpErrorCode | null = null;
  /** The action to take on the socket once the queue is empty. */
  private afterQueue: 'shutDown' | 'close' | null = null;

  /** Takes over a socket from `connect` or from a listener, and starts to read it. */
  constructor(socket: TcpSocket, handler: TcpHandler) {
    this.socket = socket;
    this.handler = handler;
    this.isConnected = socket.isAccepted;
    socket.writeQueue = this;
    socket.watch(() => this.onReady());
  }

  /** The number of written bytes that the kernel has not taken yet. */
  get queuedBytes(): number {
    return this.queue.reduce((sum, { length }) => sum + length, 0);
  }

  /** Whether the kernel has taken all writes. Otherwise `onDrain` or `onError` follows. */
  get isDrained(): boolean {
    return this.queue.length === 0 && this.writeError === null;
  }

  /** Sends the bytes, which must not change afterwards. A failure is reported to `onError`. */
  write(bytes: Uint8Array): void {
    this.queue.push(bytes);
    if (this.queue.length > 1 || !this.isConnected) return;
    this.flush();
    if (this.writeError !== null) this.socket.wake();
  }

  /** Stops or resumes reading. While it is stopped, the kernel's buffer fills up and blocks the peer. */
  setReading(isReading: boolean): void {
    this.isReading = isReading;
    if (isReading && !this.hasEnded && this.socket.isReadable) this.socket.wake();
  }

  /** Ends the outgoing stream after the queued writes. The stream still receives. */
  shutDown(): void {
    this.afterQueue ??= 'shutDown';
    if (this.isConnected) this.flush();
  }

  /** Closes the socket after the queued writes. */
  end(): void {
    this.handler = null;
    this.afterQueue = 'close';
    if (this.isConnected) this.flush();
  }

  /** Closes the socket now, and discards the queued writes. See `TcpSocket.close`. */
  close(how: 'close' | 'reset' = 'close'): void {
    this.handler = null;
    this.afterQueue = null;
    this.socket.close(how);
    this.queue = [];
  }

  private flush(): void {
    const { socket, queue } = this;
    for (let bytes = queue.shift(); bytes !== undefined; bytes = queue.shift()) {
      const result = socket.write(bytes);
      if (typeof result === 'string') {
        this.writeError ??= result;
        queue.length = 0;
      } else if (result < bytes.length) return void queue.unshift(bytes.subarray(result));
    }
    if (this.afterQueue !== null) socket[this.afterQueue]();
  }

  /** Calls the handler at most once, so that each of its callbacks is an event of its own. */
  private onReady(): void {
    const { socket } = this;
    if (socket.isConnecting) return;
    if (!this.isConnected) return this.onHandshakeEnded();
    const hadQueue = this.queue.length > 0;
    if (hadQueue) this.flush();
    const { writeError } = this;
    if (writeError !== null) {
      this.writeError = null;
      return this.handler?.onError(writeError, 'write');
    }
    if (hadQueue && this.queue.length === 0) {
      if (socket.isReadable) socket.wake();
      return this.handler?.onDrain?.();
    }
    if (this.isReading && !this.hasEnded) this.read();
    else if (!socket.isEstablished) this.handler?.onBroken?.();
  }

  private onHandshakeEnded(): void {
    const { socket } = this;
    const error = socket.takeConnectError();
    if (error !== null) return this.handler?.onError(error, 'connect');
    this.isConnected = true;
    this.flush();
    if (socket.isReadable) socket.wake();
    this.handler?.onConnected?.();
  }

  private read(): void {
    const result = this.socket.read();
    if (result === 'EAGAIN') return;
    this.hasEnded = !(result instanceof Uint8Array);
    if (typeof result === 'string') return this.handler?.onError(result, 'read');
    if (result === null && !this.socket.isEstablished) this.socket.wake();
    this.handler?.onData(result);
  }
}
