/** The worker's handle of a socket of the world. What a process writes in one turn is sent together. */
import { type TcpAddress, type TcpErrorCode, tcpWindowBytes } from '../../world/tcp.ts';
import type { NodeProcess } from './process.ts';
import type { SocketEvent, SocketInfo } from './system_calls.ts';

/** Receives a connection's events, each in a turn of its process. */
export interface ConnectionOwner {
  onConnected(): void;
  /** Null is the end of the stream. */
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
  private readonly unsent: Buffer[] = [];
  /**
   * A lower bound of the free window. The exact value is fetched from the world's thread only when this runs
   * out.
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

  /** Calls `then` when there is room for more. */
  write(bytes: Buffer, then: () => void): void {
    const { process, id } = this;
    if (this.unsent.push(bytes) === 1) process.onIdle.push(() => this.flush());
    this.windowBytes -= bytes.length;
    if (this.windowBytes < 0 && !process.isOver) {
      this.flush();
      this.windowBytes = process.system.call.windowBytes(id);
    }
    if (this.windowBytes >= 0) then();
    else process.system.send.whenWritable(id, process.registerOnce(then));
  }

  /** The program has read this many bytes. */
  consume(count: number): void {
    if (count > 0) this.process.system.send.consume(this.id, count);
  }

  /** Ends the outgoing stream. */
  shutDown(): void {
    this.flush();
    this.process.system.send.shutDown(this.id);
  }

  close(how: 'close' | 'reset' = 'close'): void {
    this.flush();
    this.process.unregister(this.subscription);
    this.process.system.send.close(this.id, how);
  }

  private flush(): void {
    // A copy, because sending a small Buffer to another thread would clone its whole pool.
    if (this.unsent.length > 0)
      this.process.system.send.write(this.id, new Uint8Array(Buffer.concat(this.unsent.splice(0))));
  }
}
