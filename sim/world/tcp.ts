/**
 * TCP over the world's links. Bytes arrive once and in order, or the connection ends.
 *
 *     lost, partitioned, corrupt   retransmitted with backoff from 200 ms, then ETIMEDOUT (as on Linux)
 *     held                         waits on the link, and later segments wait for it at the receiver
 *     no listener                  ECONNREFUSED
 *     the process ends             its kernel closes the connection, and resets it on more data
 *     power loss                   no retransmission; the peer gets ECONNRESET after 2 s (keep-alive)
 *     the process is paused        its kernel accepts connections and data until the window is full
 */
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import type { BoundaryKind } from './boundaries.ts';
import { type DropReason, otherTraffic, type VirtualNetwork } from './network.ts';

/** One end of a connection. */
export interface TcpAddress {
  /** The machine's number. */
  readonly machine: number;
  /** A number, or the path of a Unix socket. */
  readonly port: number | string;
}

/** Why a connection failed. */
export type TcpErrorCode = 'ECONNREFUSED' | 'ECONNRESET' | 'ETIMEDOUT';

/**
 * Receives a socket's events. Each is delivered in a separate callback of the owning process. No event
 * arrives after the socket's `close`.
 */
export interface TcpHandler {
  /** Called when an outgoing connection is established. */
  onConnected?(): void;
  /**
   * Called with received bytes, or with null at the end of the stream. The bytes count against the peer's
   * send window until the process calls the socket's `consume`.
   */
  onData(bytes: Uint8Array | null): void;
  /** Called when the connection fails or is reset. */
  onError(code: TcpErrorCode): void;
}

/** A TCP segment on a link. */
export interface TcpSegment {
  readonly type: 'connect' | 'accept' | 'data' | 'close' | 'reset';
  readonly from: number;
  readonly to: number;
  /**
   * The segment's sequence number within its direction of the connection. It is -1 for segments that are
   * handled on arrival regardless of order: a connection request, and the reset after a power loss.
   */
  readonly sequence: number;
  readonly bytes: Uint8Array;
  /** The trace event that caused the segment. */
  readonly cause: number;
}

/**
 * Connects TCP to the scheduler and the trace. `onSend` and `onDeliver` return the id of the trace event that
 * they record. A `sent` parameter is the id that `onSend` returned for that segment.
 */
export interface TcpHost {
  readonly network: VirtualNetwork;
  nowNs(): number;
  after(delayNs: number, task: () => void): void;
  onSend(segment: TcpSegment): number;
  onDeliver(segment: TcpSegment, sent: number): number;
  onDrop(segment: TcpSegment, sent: number, reason: DropReason): void;
}

/** The process that owns some sockets. */
export interface TcpOwner {
  readonly machine: { readonly number: number; readonly cause: number };
  post(callback: () => unknown, delayNs: number, cause: number): void;
  onEnd(callback: (lostPower: boolean) => void): void;
  boundary(kind: BoundaryKind, peer: number): void;
}

/** Options of `listen`. */
export interface ListenOptions {
  /** Binds to 127.0.0.1, which other machines cannot reach (default false). */
  readonly isLocal?: boolean;
  /** The ALPN protocols that peers see, for runtimes that skip the TLS handshake (default null). */
  readonly protocols?: readonly string[] | null;
}

/** A listening port. */
export interface TcpListener {
  /** The port that it listens on. */
  readonly port: TcpAddress['port'];
  /** Stops accepting connections. */
  close(): void;
}

interface Binding extends ListenOptions {
  readonly sockets: TcpSockets;
  readonly accept: (socket: TcpSocket) => TcpHandler;
}

/** A sender should wait while its peer has more unconsumed bytes than this. */
export const tcpWindowBytes = 1024 * 1024;
const noBytes = new Uint8Array(0);
const segmentBytesMax = 64 * 1024;
const loopbackNs = 50_000;
const keepAliveNs = 2 * nsPerSecond;
const connectRetries = { firstNs: nsPerSecond, count: 6 };
const dataRetries = { firstNs: 200 * nsPerMs, count: 15 };
const retryNsMax = 120 * nsPerSecond;

const keyOf = ({ machine, port }: TcpAddress): string => `${machine}:${port}`;

/** The listening ports of all machines in one simulation. */
export class TcpNetwork {
  readonly host: TcpHost;
  /** The active listeners, keyed by `machine:port`. */
  readonly bindings = new Map<string, Binding>();
  /**
   * Every address that has ever had a listener. `isLocal` is true if all of its listeners were bound to
   * 127.0.0.1.
   */
  readonly everBound = new Map<string, TcpAddress & { readonly isLocal: boolean }>();
  /** The retransmission timers that are running. */
  readonly retransmissions = new Set<{ readonly atNs: number; isNeeded(): boolean }>();
  private ephemeralCount = 0;

  constructor(host: TcpHost) {
    this.host = host;
  }

  /** When the last segment that waits for its retransmission timer will be sent, or 0 if none waits. */
  get lastRetransmissionNs(): number {
    let lastNs = 0;
    for (const timer of this.retransmissions) if (timer.isNeeded()) lastNs = Math.max(lastNs, timer.atNs);
    return lastNs;
  }

  allocatePort(): number {
    return 32_768 + (this.ephemeralCount++ % 28_000);
  }

  /** Whether the address has had a listener that the machine `from` could connect to. */
  wasReachable(address: TcpAddress, from: number): boolean {
    const bound = this.everBound.get(keyOf(address));
    return bound !== undefined && (!bound.isLocal || from === address.machine);
  }
}

/**
 * The sockets of one process. They are closed when it ends.
 *
 * @example
 * import type { ProcessHost } from 'detcd';
 *
 * export function serveEcho(host: ProcessHost): void {
 *   host.tcp.listen(7, (socket) => ({
 *     onData(bytes) {
 *       if (bytes === null) return socket.close();
 *       socket.consume(bytes.length);
 *       socket.write(bytes);
 *     },
 *     onError: () => socket.close(),
 *   }));
 * }
 */
export class TcpSockets {
  /** @internal */
  readonly owner: TcpOwner;
  /** @internal */
  readonly open = new Set<TcpSocket>();
  private readonly tcp: TcpNetwork;
  private readonly listeners = new Set<TcpListener>();

  /** @internal */
  constructor(tcp: TcpNetwork, owner: TcpOwner) {
    this.tcp = tcp;
    this.owner = owner;
    owner.onEnd((lostPower) => {
      for (const listener of this.listeners) listener.close();
      for (const socket of this.open) {
        if (lostPower) socket.losePower();
        else socket.close();
      }
    });
  }

  /** Listens on a port, or on an ephemeral one for 0. Returns null if the port is in use (EADDRINUSE). */
  listen(
    port: TcpAddress['port'],
    accept: (socket: TcpSocket) => TcpHandler,
    options: ListenOptions = {},
  ): TcpListener | null {
    const { bindings, everBound } = this.tcp;
    const address = { machine: this.owner.machine.number, port: port === 0 ? this.tcp.allocatePort() : port };
    const key = keyOf(address);
    if (bindings.has(key)) return null;
    bindings.set(key, { ...options, sockets: this, accept });
    everBound.set(key, {
      ...address,
      isLocal: options.isLocal === true && everBound.get(key)?.isLocal !== false,
    });
    const listener: TcpListener = {
      port: address.port,
      close: () => {
        if (this.listeners.delete(listener)) bindings.delete(key);
      },
    };
    this.listeners.add(listener);
    return listener;
  }

  /** Starts to connect. The socket can be written to from `onConnected` on. */
  connect(remote: TcpAddress, handler: TcpHandler, protocols: readonly string[] | null = null): TcpSocket {
    const local = { machine: this.owner.machine.number, port: this.tcp.allocatePort() };
    const socket = new TcpSocket(this.tcp, this, local, remote, protocols);
    socket.startHandshake(handler);
    return socket;
  }
}

/** One end of a connection, in the kernel of its machine. */
export class TcpSocket {
  /** The address of this end. */
  readonly local: TcpAddress;
  /** The address of the peer. */
  readonly remote: TcpAddress;
  private readonly tcp: TcpNetwork;
  /** The owning process's sockets. Null if this socket exists only to refuse a connection. */
  private readonly sockets: TcpSockets | null;
  private readonly protocols: readonly string[] | null;
  private handler: TcpHandler | null = null;
  private peer: TcpSocket | null = null;
  /**
   * A `closed` socket was released by its process. It still retransmits its data, and answers new data with a
   * reset. A `dead` socket sends nothing more, because its connection failed or its machine lost power.
   */
  private state: 'open' | 'closed' | 'dead' = 'open';
  private isShutDown = false;
  private sentCount = 0;
  private receivedCount = 0;
  private readonly outOfOrder = new Map<number, TcpSegment>();
  private unconsumedBytes = 0;
  private onWritable: (() => void) | null = null;

  /** @internal */
  constructor(
    tcp: TcpNetwork,
    sockets: TcpSockets | null,
    local: TcpAddress,
    remote: TcpAddress,
    protocols: readonly string[] | null,
  ) {
    this.tcp = tcp;
    this.sockets = sockets;
    this.local = local;
    this.remote = remote;
    this.protocols = protocols;
    sockets?.open.add(this);
  }

  /** The ALPN protocols that the peer offers, or null. */
  get peerProtocols(): readonly string[] | null {
    return this.peer?.protocols ?? null;
  }

  /**
   * The number of bytes that can still be written before the peer's receive window is full. While it is
   * negative, the writer should wait for `whenWritable`.
   */
  get windowBytes(): number {
    return tcpWindowBytes - this.unconsumedBytes;
  }

  /** Sends a copy of the bytes. Throws if the socket is not connected yet. */
  write(bytes: Uint8Array): void {
    if (this.state !== 'open' || this.isShutDown) return;
    if (this.peer === null) throw new Error('write: the socket is not connected: wait for onConnected');
    this.unconsumedBytes += bytes.length;
    for (let at = 0; at < bytes.length; at += segmentBytesMax)
      this.send('data', new Uint8Array(bytes.subarray(at, at + segmentBytesMax)));
    this.boundary('send');
  }

  /** Calls `callback` once, as soon as `windowBytes` is not negative. */
  whenWritable(callback: () => void): void {
    this.onWritable = callback;
    this.wakeWriter();
  }

  /**
   * Reports that the process has read this many of the received bytes, which lets the peer send that many
   * more.
   */
  consume(count: number): void {
    if (this.peer === null) return;
    this.peer.unconsumedBytes -= count;
    this.peer.wakeWriter();
  }

  /** Ends the outgoing stream. The socket still receives. */
  shutDown(): void {
    if (this.isShutDown) return;
    this.send('close');
    this.isShutDown = true;
    this.boundary('close');
  }

  /** Releases the socket. With `reset` the peer gets ECONNRESET instead of the end of the stream. */
  close(how: 'close' | 'reset' = 'close'): void {
    this.sockets?.open.delete(this);
    this.handler = null;
    if (this.state !== 'open') return;
    this.state = 'closed';
    if (this.peer === null) return;
    // Also reset if the peer is waiting for window space, because it would otherwise wait forever.
    if (how === 'reset' || this.peer.onWritable !== null) this.send('reset');
    else this.shutDown();
  }

  /** Sends the connection request. Only `TcpSockets.connect` calls this. */
  startHandshake(handler: TcpHandler): void {
    this.handler = handler;
    this.transmit(this.createSegment('connect', -1), 0);
  }

  /** Kills the socket when its machine loses power. The peer gets a reset after the keep-alive timeout. */
  losePower(): void {
    this.state = 'dead';
    this.tcp.host.after(keepAliveNs, () => this.transmit(this.createSegment('reset', -1, noBytes, -1), 0));
  }

  private wakeWriter(): void {
    if (this.onWritable === null || this.windowBytes < 0) return;
    this.sockets?.owner.post(this.onWritable, loopbackNs, -1);
    this.onWritable = null;
  }

  private createSegment(
    type: TcpSegment['type'],
    sequence: number,
    bytes: Uint8Array = noBytes,
    cause = this.sockets?.owner.machine.cause ?? -1,
  ): TcpSegment {
    return { type, from: this.local.machine, to: this.remote.machine, sequence, bytes, cause };
  }

  private send(type: TcpSegment['type'], bytes?: Uint8Array, cause?: number): void {
    if (this.state !== 'dead') this.transmit(this.createSegment(type, this.sentCount++, bytes, cause), 0);
  }

  private transmit(segment: TcpSegment, retries: number): void {
    const { host } = this.tcp;
    const { network } = host;
    const { from, to } = segment;
    if (from === to) return host.after(loopbackNs, () => this.arrive(segment, segment.cause));
    const sent = host.onSend(segment);
    const drop = (reason: DropReason): void => {
      host.onDrop(segment, sent, reason);
      this.retransmit(segment, retries);
    };
    const enterLink = (wasHeld: boolean): void => {
      const passage = network.send(from, to, host.nowNs(), otherTraffic, segment.bytes.length);
      if (passage.fate === 'drop') return drop(passage.reason);
      // A segment that was held and then released is not held again, even if the link's `hold` fault is still
      // active.
      if (passage.fate === 'hold' && !wasHeld)
        return network.hold(from, to, { release: () => enterLink(true), lose: () => drop('loss') });
      if (passage.corrupt) return drop('corrupt');
      host.after(passage.deliverNs - host.nowNs(), () => {
        if (network.isOpen(from, to)) this.arrive(segment, host.onDeliver(segment, sent));
        else drop('partition');
      });
    };
    enterLink(false);
  }

  private retransmit(segment: TcpSegment, retries: number): void {
    const { firstNs, count } = segment.type === 'connect' ? connectRetries : dataRetries;
    const { host, retransmissions } = this.tcp;
    const delayNs = Math.min(firstNs * (1 << retries), retryNsMax);
    const isNeeded = (): boolean =>
      segment.type === 'connect' ? this.state === 'open' : this.state !== 'dead' || segment.type === 'reset';
    const timer = { atNs: host.nowNs() + delayNs, isNeeded };
    retransmissions.add(timer);
    host.after(delayNs, () => {
      retransmissions.delete(timer);
      if (!isNeeded()) return;
      if (retries < count) this.transmit(segment, retries + 1);
      else this.fail('ETIMEDOUT', -1);
    });
  }

  /** Called when a segment that this socket sent reaches the remote machine. */
  private arrive(segment: TcpSegment, event: number): void {
    if (segment.type !== 'connect') return this.peer?.receive(segment, event);
    const { tcp, local, remote } = this;
    const bound = tcp.bindings.get(keyOf(remote));
    const binding = bound?.isLocal === true && local.machine !== remote.machine ? undefined : bound;
    const peer = new TcpSocket(tcp, binding?.sockets ?? null, remote, local, binding?.protocols ?? null);
    [this.peer, peer.peer] = [peer, this];
    peer.send(binding === undefined ? 'reset' : 'accept', noBytes, event);
    peer.post(event, () => {
      if (binding === undefined || tcp.bindings.get(keyOf(remote)) !== binding) return peer.close('reset');
      peer.boundary('accept');
      const handler = binding.accept(peer);
      if (binding.sockets.open.has(peer)) peer.handler = handler;
    });
  }

  private receive(segment: TcpSegment, event: number): void {
    if (segment.sequence < 0) return this.fail('ECONNRESET', event);
    const { outOfOrder } = this;
    outOfOrder.set(segment.sequence, segment);
    for (
      let next = outOfOrder.get(this.receivedCount);
      next !== undefined;
      next = outOfOrder.get(this.receivedCount)
    ) {
      outOfOrder.delete(this.receivedCount++);
      const { type, bytes } = next;
      if (type === 'reset') this.fail(this.peer?.sockets === null ? 'ECONNREFUSED' : 'ECONNRESET', event);
      else if (this.state !== 'open') {
        if (type !== 'close') this.send('reset', noBytes, event);
      } else if (type === 'accept') this.deliver(event, 'connect', (handler) => handler.onConnected?.());
      else this.deliver(event, 'receive', (handler) => handler.onData(type === 'data' ? bytes : null));
    }
  }

  private fail(code: TcpErrorCode, event: number): void {
    if (this.state === 'open') this.post(event, () => this.handler?.onError(code));
    this.state = 'dead';
  }

  private deliver(cause: number, kind: BoundaryKind, callback: (handler: TcpHandler) => void): void {
    this.post(cause, () => {
      if (this.handler !== null) this.boundary(kind);
      if (this.handler !== null) callback(this.handler);
    });
  }

  private boundary(kind: BoundaryKind): void {
    this.sockets?.owner.boundary(kind, this.remote.machine);
  }

  private post(cause: number, callback: () => void): void {
    this.sockets?.owner.post(callback, 0, cause);
  }
}
