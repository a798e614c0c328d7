/**
 * A simulated TCP socket, as seen from the worker thread that runs Node programs. Each write is one system
 * call, so the world sees it in program order with the process's other effects.
 */
import type { TcpAddress } from '../../world/tcp.ts';
import { defaultKeepAlive, tcpBufferBytes, type TcpErrorCode } from '../../world/tcp_socket.ts';
import type { NodeProcess } from './process.ts';
import type { SocketEvent, SocketInfo } from './net/system_calls.ts';

/**
 * Receives a connection's events. Each is delivered in a separate turn (event loop run) of the owning
 * process.
 */
export interface ConnectionOwner {
  onConnected(): void;
  /** Called with received bytes, or with null at the end of the stream. */
  onData(bytes: Buffer | null): void;
  onError(code: TcpErrorCode, syscall: string): void;
}

/** One end of a TCP connection. */
export class Connection {
  readonly local: TcpAddress;
  readonly remote: TcpAddress;
  peerProtocols: readonly string[] | null;
  private readonly process: NodeProcess;
  private readonly id: number;
  private readonly subscription: number;
  private onDrain: (() => void) | null = null;
  private isReading = true;
  /**
   * A lower bound on the free space in the TCP send window. The exact value is fetched from the simulation's
   * thread only when this bound drops below 0.
   */
  private windowBytes = tcpBufferBytes;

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
    const subscription = process.register((...event: SocketEvent) => {
      const [type, value] = event;
      if (type === 'data')
        return owner.onData(value && Buffer.from(value.buffer, value.byteOffset, value.length));
      if (type === 'error') return owner.onError(value, event[2]);
      if (type === 'drain') return this.onDrain?.();
      if (type !== 'connected') return;
      this.peerProtocols = value;
      owner.onConnected();
    });
    this.subscription = subscription;
    process.system.send.subscribe(id, subscription);
  }

  /** Sends the bytes, and calls `then` once the kernel has taken them all. */
  write(bytes: Buffer, then: () => void): void {
    const { process, id } = this;
    // Send a copy, because posting a small Buffer to another thread would clone the whole memory pool that it
    // was allocated from.
    process.system.send.write(id, new Uint8Array(bytes));
    this.windowBytes -= bytes.length;
    if (this.windowBytes < 0 && !process.isOver) this.windowBytes = process.system.call.writableBytes(id);
    if (this.windowBytes >= 0) then();
    else this.onDrain = then;
  }

  setReading(isReading: boolean): void {
    if (isReading !== this.isReading) this.process.system.send.setReading(this.id, isReading);
    this.isReading = isReading;
  }

  setKeepAlive(isEnabled: boolean, idleSeconds: number): void {
    const keepAlive = idleSeconds > 0 ? { idleSeconds, intervalSeconds: 1, probes: 10 } : defaultKeepAlive;
    this.process.system.send.setKeepAlive(this.id, isEnabled ? keepAlive : null);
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
