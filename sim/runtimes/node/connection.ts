/**
 * A simulated TCP socket, as seen from the worker thread that runs Node programs. Each write is one system call,
 * so the world sees it in program order with the process's other effects.
 */
import { type TcpAddress, type TcpErrorCode, tcpWindowBytes } from '../../world/tcp.ts';
import type { NodeProcess } from './process.ts';
import type { SocketEvent, SocketInfo } from './system_calls.ts';

/**
 * Receives a connection's events. Each is delivered in a separate turn (event loop run) of the owning
 * process.
 */
export interface ConnectionOwner {
  onConnected(): void;
  /** Called with received bytes, or with null at the end of the stream. */
  onData(bytes: Buffer | null): void;
  onError(code: TcpErrorCode): void;
}

/** One end of a TCP connection. */
export class Connection {
  readonly local: TcpAddress;
  readonly remote: TcpAddress;
  peerProtocols: readonly string[] | null;
  private readonly process: NodeProcess;
  private readonly id: number;
  private readonly subscription: number;
  /**
   * A lower bound on the free space in the TCP send window. The exact value is fetched from the simulation's
   * thread only when this bound drops below 0.
   */
  private windowBytes = tcpWindowBytes;

  constructor(
    process: NodeProcess,
    { id, local, remote, peerProtocols }: SocketInfo,
    owner: ConnectionOwner,
  ) {
    this.process = process;
    this.id = id;
    this.local = local;
    this.remote = remote;
    this.peerProtocols = peerProtocols;
    const subscription = process.register((...[type, value]: SocketEvent) => {
      if (type === 'data')
        return owner.onData(value && Buffer.from(value.buffer, value.byteOffset, value.length));
      if (type === 'error') return owner.onError(value);
      this.peerProtocols = value;
      owner.onConnected();
    });
    this.subscription = subscription;
    process.system.send.subscribe(id, subscription);
  }

  /** Sends the bytes, and calls `then` as soon as the send window has room for more. */
  write(bytes: Buffer, then: () => void): void {
    const { process, id } = this;
    // Send a copy, because posting a small Buffer to another thread would clone the whole memory pool that it
    // was allocated from.
    process.system.send.write(id, new Uint8Array(bytes));
    this.windowBytes -= bytes.length;
    if (this.windowBytes < 0 && !process.isOver) this.windowBytes = process.system.call.windowBytes(id);
    if (this.windowBytes >= 0) then();
    else process.system.send.whenWritable(id, process.registerOnce(then));
  }

  /** Reports that the program has read this many bytes, which frees that much of the peer's send window. */
  consume(count: number): void {
    if (count > 0) this.process.system.send.consume(this.id, count);
  }

  /** Ends the outgoing stream. */
  shutDown(): void {
    this.process.system.send.shutDown(this.id);
  }

  close(how: 'close' | 'reset' = 'close'): void {
    this.process.unregister(this.subscription);
    this.process.system.send.close(this.id, how);
  }
}
