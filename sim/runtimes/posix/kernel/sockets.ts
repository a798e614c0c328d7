/**
 * Stream sockets over the world's TCP, for IPv4 and for Unix paths. The world's sockets are already
 * non-blocking sockets with Linux's results. This adds the states before a connection, options and peeking.
 */
import type { ProcessHost } from '../../../run/machines/process.ts';
import type { SocketAddress } from '../../../world/ports.ts';
import type { TcpListener } from '../../../world/tcp.ts';
import type { TcpErrorCode, TcpSocket } from '../../../world/tcp_socket.ts';
import { OpenFlag } from '../../../world/disk/open_flags.ts';
import { SocketOptions } from '../../socket_options.ts';
import { Errno, hasFlag, Poll } from './abi.ts';
import { endOfFile, OpenFile } from './descriptors.ts';

/** The address families. IPv6 is absent, as in a kernel that was built without it. */
export const Family = { unix: 1, ipv4: 2 } as const;

/** SOCK_STREAM, the only type of socket. */
export const streamType = 1;

/** A socket: new, bound, listening or connected. */
export class Socket extends OpenFile {
  readonly family: number;
  /** The address from bind(2), or null. */
  bound: SocketAddress | null = null;
  listener: TcpListener | null = null;
  /** The connections that a listener has not accepted yet. */
  readonly backlog: TcpSocket[] = [];
  connection: TcpSocket | null = null;
  readonly options: SocketOptions;
  readonly isShutDown = { read: false, write: false };
  private readonly onChange: () => void;
  /** An error that poll(2) has seen, and that no call has reported yet. */
  private error: TcpErrorCode | null = null;
  /** Bytes that MSG_PEEK has taken from the connection. */
  private peeked: Uint8Array = endOfFile;

  /** `onChange` is called when the connection may have new events. */
  constructor(host: ProcessHost, onChange: () => void, family: number, flags: number) {
    super(OpenFlag.readWrite | (flags & OpenFlag.nonBlocking));
    this.onChange = onChange;
    this.family = family;
    this.options = new SocketOptions(host);
  }

  /** Makes it the local end of a connection. */
  attach(connection: TcpSocket): void {
    this.connection = connection;
    connection.watch(this.onChange);
    this.options.attach(connection);
  }

  /** Returns the pending errno or 0, and clears it. */
  takeErrno(): number {
    const error = this.error ?? this.connection?.takeError() ?? null;
    this.error = null;
    return error === null ? 0 : Errno[error];
  }

  /** Follows `tcp_poll` in Linux's net/ipv4/tcp.c. */
  override events(wanted: number): number {
    const { connection, isShutDown } = this;
    if (this.listener !== null) return this.backlog.length > 0 ? Poll.in : 0;
    if (connection === null) return Poll.out | Poll.hangUp;
    if (connection.isConnecting) return 0;
    if (!connection.isEstablished) {
      this.error ??= connection.takeError();
      return Poll.in | Poll.out | Poll.hangUp | Poll.peerEnded | (this.error === null ? 0 : Poll.error);
    }
    let events = connection.isReadable || this.peeked.length > 0 ? Poll.in : 0;
    if (connection.hasPeerEnded || isShutDown.read)
      events |= Poll.in | Poll.peerEnded | (isShutDown.write ? Poll.hangUp : 0);
    if (hasFlag(wanted, Poll.out) && (isShutDown.write || connection.pollWritable())) events |= Poll.out;
    return events;
  }

  override read(bytesMax: number, peeks = false): Uint8Array | number {
    const { connection } = this;
    if (connection === null) return -Errno.ENOTCONN;
    const result = this.peeked.length < bytesMax ? connection.read(bytesMax - this.peeked.length) : 'EAGAIN';
    if (result instanceof Uint8Array) {
      this.peeked = this.peeked.length === 0 ? result : Buffer.concat([this.peeked, result]);
    } else if (result !== null && result !== 'EAGAIN') this.error = result;
    if (this.peeked.length === 0) {
      if (result === 'EAGAIN') return this.isShutDown.read ? endOfFile : -Errno.EAGAIN;
      return this.error === null || connection.hasPeerEnded ? endOfFile : -this.takeErrno();
    }
    const bytes = this.peeked.subarray(0, bytesMax);
    if (!peeks)
      this.peeked = bytes.length === this.peeked.length ? endOfFile : this.peeked.subarray(bytesMax);
    return bytes;
  }

  override write(bytes: Uint8Array): number {
    const { connection } = this;
    if (connection === null) return -Errno.EPIPE;
    if (this.error !== null) return -this.takeErrno();
    const result = connection.write(bytes);
    if (typeof result === 'string') return -Errno[result];
    return result === 0 ? -Errno.EAGAIN : result;
  }

  override close(): void {
    const { connection } = this;
    this.listener?.close();
    for (const waiting of this.backlog.splice(0)) waiting.close('reset');
    connection?.close(this.peeked.length > 0 ? 'reset' : 'close');
  }
}
