/**
 * One end of a TCP connection, in the kernel of its machine. Its methods are the system calls of a
 * non-blocking socket, with Linux's results (tcp(7), socket(7), RFC 9293). Bytes arrive once and in order, or
 * the connection ends.
 *
 *     connecting --> established --> over        by a reset, a timeout or a power loss, or once the process
 *          \------------------------^            has released the socket and its last segment has arrived
 *
 * After a loss, the sender retransmits its oldest lost segment with exponential backoff, and sends nothing
 * else until that one arrives. A reset is never retransmitted. So an end that sends nothing may never learn
 * that its peer is gone: the connection is half-open.
 *
 * If data arrives but a partition stops its acknowledgement, the sender fills one window and then retransmits
 * in the same way. The peer has those bytes already, so a probe stands for them.
 *
 * A write that has succeeded may not have left its machine: data beyond the peer's window waits for the peer
 * to read (tcp_window.ts). A reset, a timeout or a power loss discards that data.
 */
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import type { BoundaryKind } from './boundaries.ts';
import type { PortTable, SocketAddress } from './ports.ts';
import { ProtocolStep } from './protocol_step.ts';
import type { RandomStream } from './random.ts';
import { drawReadLength, loopbackNs, noBytes, splitGapNs, takeBytes } from './tcp_reads.ts';
import type {
  ConnectionTap,
  KeepAlive,
  Segmentation,
  SegmentDecoder,
  SocketState,
  TcpHost,
  TcpOwner,
  TcpPath,
  TcpSegment,
  TcpSettings,
} from './tcp_segment.ts';
import { SendWindow } from './tcp_window.ts';

/** The error code of a failed connection. */
export type TcpErrorCode = 'ECONNREFUSED' | 'ECONNRESET' | 'EHOSTUNREACH' | 'EPIPE' | 'ETIMEDOUT';

/** The open sockets of one process. */
interface OwnedSockets {
  readonly owner: TcpOwner;
  readonly open: Set<TcpSocket>;
  readonly decoder: SegmentDecoder | null;
}

/** A listener, as the port table holds it. */
export interface Binding {
  /** When it was last given a connection, as a count of all connections. */
  lastConnection: number;
  readonly sockets: OwnedSockets;
  readonly accept: (socket: TcpSocket) => void;
}

/** The members of `TcpNetwork` that a socket uses. They are documented there. */
interface Kernels {
  readonly host: TcpHost;
  readonly ports: PortTable<Binding>;
  readonly live: Set<TcpSocket>;
  atBoundary: TcpSocket | null;
  readonly segmentation: ReadonlyMap<number, Segmentation>;
  readonly disturbedReads: Map<number, number>;
  nextListenerAt(address: SocketAddress): Binding | undefined;
  takeSlot(client: TcpSocket, server: TcpSocket): number;
  readRandom(machine: number): RandomStream;
  isPowered(machine: number): boolean;
  transmit(
    segment: TcpSegment,
    path: TcpPath,
    onArrival: (event: number) => void,
    onLoss?: () => void,
    receiver?: TcpSocket,
  ): void;
}

/** Linux's defaults for a socket that only enables SO_KEEPALIVE. */
export const defaultKeepAlive: KeepAlive = { idleSeconds: 7200, intervalSeconds: 75, probes: 9 };

/** The most bytes that the send buffer and the peer's receive buffer hold together, without SO_SNDBUF. */
export const tcpBufferBytes = 1024 * 1024;
const segmentBytesMax = 64 * 1024;
/** A missing host is given up after three ARP requests, one second apart (arp(7)). */
const unreachableNs = 3 * nsPerSecond;
/** tcp_retries2 and tcp_orphan_retries. */
const retriesMax = { data: 15, released: 8 };
const retryNsMin = 200 * nsPerMs;
const retryNsMax = 120 * nsPerSecond;
/** Linux frees a released socket once the backoff of its window probes has reached `retryNsMax`. */
const releasedProbingNs = (2 ** 10 - 1) * retryNsMin + retryNsMax;

/** The settings of a socket on which no option is set. */
export const defaultSettings: TcpSettings = {
  userTimeoutMs: 0,
  connectRetries: 6,
  resetsOnClose: false,
  sendBufferBytes: null,
  windowBytes: null,
};

/** One end of a connection. `TcpStream` adds a write queue and callbacks to it. */
export class TcpSocket {
  /** The address of this end. */
  readonly local: SocketAddress;
  /** The address of the peer. */
  readonly remote: SocketAddress;
  /** Whether the socket came from a listener. */
  isAccepted = false;
  /** Whether the end of the peer's stream has arrived. Unread bytes may precede it. */
  hasPeerEnded = false;
  /** @internal */
  path: TcpPath = { fault: null };
  /**
   * See `TcpNetwork.takeSlot`. Both ends have the same.
   * @internal
   */
  slot = 0;
  /**
   * When the next retransmission is due, or 0 if nothing was lost.
   * @internal
   */
  retransmitNs = 0;
  /** @internal */
  step = new ProtocolStep();
  /** @internal */
  tap: ConnectionTap | undefined;
  /**
   * The stream that queues its writes, if it has one.
   * @internal
   */
  writeQueue: { readonly queuedBytes: number } | undefined;
  private readonly isUnix: boolean;
  private readonly tcp: Kernels;
  private readonly sockets: OwnedSockets;
  private peer: TcpSocket | null = null;
  private state: 'connecting' | 'established' | 'over' = 'connecting';
  /** Whether the process has closed the socket. The kernel still sends what was written. */
  private isReleased = false;
  /** The error that the next call reports (SO_ERROR). */
  private error: TcpErrorCode | null = null;
  private onReady: (() => void) | null = null;
  private isWaking = false;
  private isNewlyConnected = false;
  /** The trace event of the last thing that happened to the socket. */
  private lastEvent = -1;
  private settings = defaultSettings;

  private sentCount = 0;
  private inFlightCount = 0;
  private inFlightBytes = 0;
  /** The bytes that have arrived although their acknowledgements were lost, or null if none was. */
  private unacknowledgedBytes: number | null = null;
  /** The segments that were lost or are waiting behind a lost one. */
  private unsent: TcpSegment[] = [];
  private retries = 0;
  private readonly window: SendWindow;
  /** When the peer last acknowledged new data, or when this end began to wait for that. */
  private progressNs = 0;
  /** When `watchProgress` looks again, or Infinity. */
  private watchNs = Infinity;
  /** Whether the connection ended here while the peer's window was closed. */
  private awaitedWindow = false;
  private isBlocked = false;
  private isShutDown = false;
  /** See `ConnectionTap.hidesClose`. The socket then has nothing to read, and discards what is written. */
  private isCloseHidden = false;

  private receivedCount = 0;
  /** How many bytes of the next segment have arrived ahead of the rest. */
  private partBytes = 0;
  /** The length that was drawn for the next read when its bytes arrived, so that it is not split twice. */
  private drawnBytes = 0;
  private readonly outOfOrder = new Map<number, TcpSegment>();
  private unread: Uint8Array[] = [];
  /** The trace event of a reset that overtook data, and that takes effect after that data. */
  private earlyReset: number | null = null;

  private keepAlive: KeepAlive | null = null;
  private lastHeardNs = 0;
  private finNs: number | null = null;
  private isClosedByProxy = false;
  private isActiveClose = false;
  private endedNs: number | null = null;
  private failure: TcpErrorCode | null = null;

  /** @internal */
  constructor(tcp: Kernels, sockets: OwnedSockets, local: SocketAddress, remote: SocketAddress) {
    this.tcp = tcp;
    this.sockets = sockets;
    this.local = local;
    this.remote = remote;
    this.isUnix = typeof local.port === 'string' || typeof remote.port === 'string';
    this.window = new SendWindow(this.isUnix);
    sockets.open.add(this);
    tcp.live.add(this);
    sockets.owner.onSocket?.(() => this.inspect());
  }

  /** @internal */
  inspect(): SocketState {
    const { local, remote, isAccepted, state, endedNs, failure, finNs } = this;
    return {
      ...this.path,
      local,
      remote,
      isAccepted,
      state,
      endedNs,
      peerEndedNs: this.peer?.endedNs ?? null,
      failure,
      finNs,
      isClosedByProxy: this.isClosedByProxy,
      isRetransmitting: this.isRetransmitting,
      isActiveClose: this.isActiveClose,
      hasUnread: this.unread.length > 0,
    };
  }

  /** Whether it has data or a handshake that the network has not carried. */
  get isRetransmitting(): boolean {
    return this.unsent.length > 0 || this.retries > 0;
  }

  // --- System calls

  /** Whether the handshake is still in progress. Afterwards, `takeConnectError` tells whether it failed. */
  get isConnecting(): boolean {
    return this.state === 'connecting';
  }

  /** Whether the handshake has succeeded, and this end knows of no failure since. */
  get isEstablished(): boolean {
    return this.state === 'established' || this.isCloseHidden;
  }

  /**
   * Whether shutdown(2) and getpeername(2) succeed. A Unix socket stays connected to a peer that has closed.
   * @internal
   */
  get isConnected(): boolean {
    return this.isUnix ? this.peer !== null : this.isEstablished;
  }

  /** Whether `read` would return something other than EAGAIN. */
  get isReadable(): boolean {
    return this.unread.length > 0 || ((this.hasPeerEnded || this.state === 'over') && !this.isCloseHidden);
  }

  /** The number of bytes that `write` would accept now. */
  get writableBytes(): number {
    if (this.isCloseHidden) return this.capacityBytes;
    if (this.state !== 'established' || this.isShutDown) return 0;
    return Math.max(0, this.capacityBytes - this.window.bufferedBytes);
  }

  /**
   * Whether a third of the buffer is free. Only then does Linux wake a blocked writer.
   * @internal
   */
  get hasRoom(): boolean {
    return 3 * this.writableBytes >= this.capacityBytes;
  }

  private get capacityBytes(): number {
    const { sendBufferBytes } = this.settings;
    return sendBufferBytes === null ? tcpBufferBytes : sendBufferBytes + this.window.bytes;
  }

  /** Whether poll(2) reports the established socket as writable. If not, the watcher is called once it is. */
  pollWritable(): boolean {
    if (this.hasRoom) return true;
    if (this.isBlocked) return false;
    this.isBlocked = true;
    this.probeWindow();
    return false;
  }

  /**
   * Sets the function that is called, in an event of its own, when the handshake ends, when there is
   * something to read, when a blocked writer can continue, and when the connection fails. It is also called
   * after a `read` that leaves something to read. Like epoll(7), it may be called when nothing has changed.
   */
  watch(onReady: () => void): void {
    this.onReady = onReady;
    if (this.isReadable) this.wake();
  }

  /** Returns and clears the pending error. */
  takeError(): TcpErrorCode | null {
    const { error } = this;
    this.error = null;
    return error;
  }

  /**
   * Like `takeError`, after the handshake. If data has arrived, the handshake succeeded a round trip ago, and
   * an error is left for the reads.
   */
  takeConnectError(): TcpErrorCode | null {
    return this.unread.length > 0 ? null : this.takeError();
  }

  /**
   * Returns up to `bytesMax` received bytes (default 64 KiB), null at the end of the stream, or an error.
   * Bytes that arrived before an error are returned first.
   */
  read(bytesMax = segmentBytesMax): Uint8Array | null | TcpErrorCode | 'EAGAIN' {
    if (this.hidesClose() || !this.isReadable) return 'EAGAIN';
    if (this.unread.length > 0 || this.hasPeerEnded) this.boundary('receive');
    const { tcp, local, peer } = this;
    if (this.unread.length === 0) return this.hasPeerEnded ? null : this.takeError();
    let bytes = takeBytes(this.unread, bytesMax);
    let delayNs = this.wakeNs;
    const mode = tcp.segmentation.get(local.machine);
    if (mode !== undefined)
      tcp.disturbedReads.set(local.machine, (tcp.disturbedReads.get(local.machine) ?? 0) + 1);
    if (mode === 'split' && bytes.length > 1 && bytes.length !== this.drawnBytes) {
      const random = tcp.readRandom(local.machine);
      const length = drawReadLength(bytes, random);
      if (length < bytes.length) this.unread.unshift(bytes.subarray(length));
      bytes = bytes.slice(0, length);
      delayNs = splitGapNs(random);
    }
    this.drawnBytes = 0;
    this.sockets.owner.onTransfer?.(local, this.remote, 'read', bytes);
    this.tap?.onRead(bytes);
    if (peer !== null) peer.onPeerRead(bytes.length, this.unread.length === 0);
    if (this.isReadable) this.wake(delayNs);
    return bytes;
  }

  /**
   * Sends a copy of as many of the bytes as the buffer has room for, and returns their number. The first call
   * after a failure returns its error, and later ones return EPIPE. A Unix socket returns EPIPE once its peer
   * has closed.
   */
  write(bytes: Uint8Array): number | TcpErrorCode {
    if (this.hidesClose()) {
      this.tap?.onWrite(bytes);
      this.hidesClose();
      return bytes.length;
    }
    if (this.isUnix && this.peer?.isReleased === true) return 'EPIPE';
    if (this.state === 'over' || this.isShutDown) return this.takeError() ?? 'EPIPE';
    const count = Math.min(bytes.length, this.writableBytes);
    this.isBlocked = count < bytes.length;
    if (count > 0) {
      this.step.onWrite(this.isAccepted ? 'server' : 'client', bytes, this.tcp.host.nowNs());
      this.tap?.onWrite(bytes.subarray(0, count));
      this.sockets.owner.onTransfer?.(this.local, this.remote, 'write', bytes.subarray(0, count));
    }
    const segmentBytes = Math.min(segmentBytesMax, this.window.bytes);
    for (let at = 0; at < count; at += segmentBytes)
      this.send('data', new Uint8Array(bytes.subarray(at, Math.min(count, at + segmentBytes))));
    this.probeWindow();
    if (count > 0) this.boundary('send');
    return count;
  }

  /** Asks the tap, if the end of the connection is next to read. A peer that only shuts down still waits. */
  private hidesClose(): boolean {
    const { peer, isCloseHidden: wasHidden } = this;
    const isNext = this.unread.length === 0 && (this.hasPeerEnded || this.state === 'over');
    const isClosed = this.state === 'over' || this.isClosedByProxy || peer?.isReleased === true;
    const isByFault = peer?.isReleased !== true || peer.failure !== null;
    this.isCloseHidden = isNext && isClosed && !this.isReleased && this.tap?.hidesClose?.(isByFault) === true;
    if (wasHidden && !this.isCloseHidden) this.wake();
    return this.isCloseHidden;
  }

  /** Ends the outgoing stream. The socket still receives. */
  shutDown(): void {
    if (!this.sendEnd()) return;
    this.sockets.owner.onShutDown?.(this.local);
    this.boundary('close');
  }

  /**
   * Releases the socket. The peer gets what was written and then the end of the stream. With `reset`, or if
   * there are unread bytes (RFC 1122, section 4.2.2.13), it gets a reset instead, and never gets the data
   * that was lost on the way or that its window had no room for.
   */
  close(how: 'close' | 'reset' = 'close'): void {
    const hasEffect = this.isEstablished && !this.isShutDown;
    if (hasEffect) this.sockets.owner.onShutDown?.(this.local);
    this.release(how);
    if (hasEffect) this.boundary('close');
  }

  /** Enables keep-alive probes, or disables them for null. They are disabled by default. */
  setKeepAlive(keepAlive: KeepAlive | null): void {
    const own = keepAlive && { ...keepAlive };
    this.keepAlive = own;
    if (own === null || this.state !== 'established') return;
    this.sockets.owner.noteTimeout?.((own.idleSeconds + own.probes * own.intervalSeconds) * nsPerSecond);
    this.awaitIdle(own, own.idleSeconds * nsPerSecond, 0);
  }

  /**
   * Applies the socket options other than keep-alive.
   * @internal
   */
  configure(settings: TcpSettings): void {
    this.settings = settings;
    if (settings.userTimeoutMs > 0) this.sockets.owner.noteTimeout?.(settings.userTimeoutMs * nsPerMs);
    if (settings.windowBytes !== null) this.peer?.window.fix(settings.windowBytes);
    this.peer?.sendHeld();
    this.wakeWriter();
    this.watchProgress();
  }

  // --- What the kernel and the faults do

  /**
   * Closes the socket for a process that has ended. A connection that it never accepted is reset.
   * @internal
   */
  onProcessEnd(): void {
    this.release(this.isAccepted && this.onReady === null ? 'reset' : 'close', true);
  }

  /** @internal */
  release(how: 'close' | 'reset', isProcessEnd = false): void {
    const resets = how === 'reset' || this.settings.resetsOnClose || this.unread.length > 0;
    if (this.sockets.open.delete(this)) {
      this.tap?.onClose();
      this.sockets.owner.onSocketClose?.({
        before: this.inspect(),
        isReset: resets,
        isProcessEnd,
        queuedBytes: this.writeQueue?.queuedBytes ?? 0,
      });
    }
    this.isReleased = true;
    this.onReady = null;
    if (this.state === 'established' && resets) {
      this.sendReset(this.sockets.owner.machine.cause);
      this.forget();
    } else if (this.state === 'connecting') this.forget();
    else this.sendEnd();
    this.unread = [];
    this.forgetIfDone();
    this.watchProgress();
    // A Unix socket's peer needs no reset to learn that both directions have ended.
    if (this.isUnix && this.peer?.isEstablished === true) {
      this.peer.forget();
      this.peer.wake();
    }
  }

  /**
   * Ends the connection on this side, without notifying the peer.
   * @internal
   */
  forget(): void {
    this.state = 'over';
    this.endedNs ??= this.tcp.host.nowNs();
    this.unsent = [];
    this.awaitedWindow ||= this.window.isClosed;
    this.window.discard();
    this.retransmitNs = 0;
    this.tcp.live.delete(this);
    // Later, because after a power loss the machine's other sockets must be gone first.
    const { peer } = this;
    if (peer?.awaitsWindow === true) this.tcp.host.after(retryNsMin, () => peer.probeWindow());
  }

  /** @internal */
  resetBothEnds(cause: number): void {
    for (const end of [this, this.peer]) end?.onReset(cause);
  }

  /**
   * Receives a FIN that the peer did not send.
   * @internal
   */
  onProxyClose(event: number): void {
    if (this.hasPeerEnded) return;
    this.hasPeerEnded = true;
    this.isClosedByProxy = true;
    this.finNs = this.tcp.host.nowNs();
    this.lastEvent = event;
    this.wake();
  }

  // --- The handshake

  /** @internal */
  startHandshake(retries = 0, cause = this.sockets.owner.machine.cause): void {
    const { tcp, local, remote, path } = this;
    if (retries === 0) this.progressNs = tcp.host.nowNs();
    if (remote.machine === 0) return tcp.host.after(unreachableNs, () => this.fail('EHOSTUNREACH', cause));
    const delayNs = Math.min(nsPerSecond * (1 << Math.min(retries, 7)), retryNsMax);
    const dueNs = tcp.host.nowNs() + delayNs;
    const onLoss = (): void => {
      if (this.isConnecting) this.retransmitNs = Math.max(this.retransmitNs, dueNs);
    };
    const respond = (event: number): void => {
      const type = tcp.ports.find(remote).length === 0 ? 'reset' : 'accept';
      const response = { ...this.createSegment(type, event), from: remote.machine, to: local.machine };
      tcp.transmit(response, path, (arrival) => this.endHandshake(type, event, arrival), onLoss);
    };
    this.retransmitNs = 0;
    tcp.transmit(this.createSegment('connect', cause), path, respond, onLoss);
    if (!this.isConnecting) return;
    tcp.host.after(delayNs, () => {
      if (!this.isConnecting) return;
      if (retries < this.settings.connectRetries) this.startHandshake(retries + 1, cause);
      else this.fail('ETIMEDOUT', cause);
    });
  }

  /** The server's socket is created only now, so a server never sees a handshake that the client gave up. */
  private endHandshake(response: 'accept' | 'reset', request: number, event: number): void {
    const { tcp, local, remote } = this;
    // If the server has lost power since it responded, the next retransmission starts over.
    if (!this.isConnecting || !tcp.isPowered(remote.machine)) return;
    const binding = response === 'accept' ? tcp.nextListenerAt(remote) : undefined;
    if (binding === undefined) return this.fail('ECONNREFUSED', event);
    const peer = new TcpSocket(tcp, binding.sockets, remote, local);
    peer.path = this.path;
    peer.step = this.step;
    peer.isAccepted = true;
    this.slot = peer.slot = tcp.takeSlot(this, peer);
    peer.establish(this, request);
    this.establish(peer, event);
    const accept = (): void => {
      if (!tcp.ports.find(remote).includes(binding)) return peer.release('reset');
      peer.boundary('accept');
      binding.accept(peer);
    };
    binding.sockets.owner.post(accept, peer.wakeNs, request);
    this.isNewlyConnected = true;
    this.wake();
  }

  private establish(peer: TcpSocket, event: number): void {
    this.peer = peer;
    if (this.settings.windowBytes !== null) peer.window.fix(this.settings.windowBytes);
    this.state = 'established';
    this.retransmitNs = 0;
    this.lastEvent = event;
    this.lastHeardNs = this.tcp.host.nowNs();
    this.setKeepAlive(this.keepAlive);
  }

  // --- Sending

  private createSegment(
    type: TcpSegment['type'],
    cause: number,
    sequence = -1,
    bytes: Uint8Array = noBytes,
  ): TcpSegment {
    return { type, from: this.local.machine, to: this.remote.machine, sequence, bytes, cause };
  }

  private send(type: 'data' | 'close', bytes: Uint8Array = noBytes): void {
    if (this.state !== 'established') return;
    const { owner, decoder } = this.sockets;
    const segment = this.createSegment(type, owner.machine.cause, this.sentCount++, bytes);
    const messages = type === 'data' ? decoder?.(this, bytes) : undefined;
    if (!this.isWaiting) this.progressNs = this.tcp.host.nowNs();
    const described = messages === undefined ? segment : { ...segment, messages };
    if (this.window.admit(described)) this.enqueue(described);
    this.watchProgress();
  }

  /** Sends the segments that the peer's window has room for. */
  private sendHeld(): void {
    for (let next = this.window.take(); next !== undefined; next = this.window.take()) {
      if (!this.hasUnacknowledged) this.progressNs = this.tcp.host.nowNs();
      this.enqueue(next);
    }
  }

  /** Returns false if the stream has ended already. */
  private sendEnd(): boolean {
    if (this.state !== 'established' || this.isShutDown) return false;
    this.isShutDown = true;
    this.isActiveClose = !this.hasPeerEnded;
    this.send('close');
    return true;
  }

  private enqueue(segment: TcpSegment): void {
    const { unacknowledgedBytes, inFlightBytes, window } = this;
    const isWindowFull =
      unacknowledgedBytes !== null &&
      unacknowledgedBytes + inFlightBytes + segment.bytes.length > window.bytes;
    if (this.retries > 0 || isWindowFull) this.unsent.push(segment);
    else this.transmit(segment);
  }

  private transmit(segment: TcpSegment, isRetransmission = false): void {
    const peer = this.peer as TcpSocket;
    const { host } = this.tcp;
    const { from, to, bytes } = segment;
    const land = (): void => {
      this.inFlightCount--;
      this.inFlightBytes -= bytes.length;
    };
    const onArrival = (event: number): void => {
      land();
      // Otherwise the peer responded with a reset, which may get lost.
      if (!peer.receive(segment, event)) this.onLoss(segment);
      else if (from !== to && !host.network.isOpen(to, from)) this.onLostAcknowledgement(segment);
      else {
        if (segment.sequence < peer.receivedCount) this.progressNs = host.nowNs();
        this.onAcknowledged(isRetransmission);
      }
      peer.applyEarlyReset();
    };
    const onLoss = (): void => {
      land();
      this.onLoss(segment);
      peer.applyEarlyReset();
    };
    // The trace and a service's invariants learn of decoded messages only when their whole segment arrives.
    const isDivisible = segment.type === 'data' && segment.messages === undefined;
    this.inFlightCount++;
    this.inFlightBytes += bytes.length;
    const depart = (): void =>
      this.tcp.transmit(segment, this.path, onArrival, onLoss, isDivisible ? peer : undefined);
    const { aheadNs = 0 } = this.sockets.owner;
    if (aheadNs === 0) depart();
    else host.after(aheadNs, () => (this.state === 'over' ? onLoss() : depart()));
  }

  private onLostAcknowledgement({ bytes, cause }: TcpSegment): void {
    this.unacknowledgedBytes = (this.unacknowledgedBytes ?? 0) + bytes.length;
    if (this.unsent[0]?.type !== 'probe' || this.retransmitNs === 0)
      this.onLoss(this.createSegment('probe', cause));
  }

  private onAcknowledged(isRetransmission: boolean): void {
    this.lastHeardNs = this.tcp.host.nowNs();
    // An acknowledgement covers all earlier bytes, so it replaces the lost ones.
    const hasCaughtUp = this.unacknowledgedBytes !== null;
    if (hasCaughtUp) {
      this.unacknowledgedBytes = null;
      this.progressNs = this.lastHeardNs;
      this.unsent = this.unsent.filter(({ type }) => type !== 'probe');
    }
    if (isRetransmission || hasCaughtUp) {
      this.retries = 0;
      this.retransmitNs = 0;
      for (const segment of this.unsent.splice(0)) this.transmit(segment);
    }
    this.forgetIfDone();
    if (this.isReleased) this.watchProgress();
  }

  private onLoss(segment: TcpSegment): void {
    if (this.state !== 'established') return;
    const { host } = this.tcp;
    const later = this.unsent.findIndex(({ sequence }) => sequence > segment.sequence);
    this.unsent.splice(later < 0 ? this.unsent.length : later, 0, segment);
    if (this.retransmitNs > 0) return;
    const delayNs = Math.min(retryNsMin * (1 << Math.min(this.retries, retriesMax.data)), retryNsMax);
    const dueNs = (this.retransmitNs = host.nowNs() + delayNs);
    host.after(delayNs, () => {
      if (this.retransmitNs !== dueNs) return;
      this.retransmitNs = 0;
      const isLast = this.retries++ >= retriesMax[this.isReleased ? 'released' : 'data'];
      // A user timeout replaces the limit, also if it is longer.
      if (isLast && this.settings.userTimeoutMs === 0) return this.fail('ETIMEDOUT', segment.cause);
      this.transmit(this.unsent.shift() as TcpSegment, true);
    });
  }

  private get hasUnacknowledged(): boolean {
    return this.inFlightCount > 0 || this.unsent.length > 0;
  }

  /** Whether the peer has yet to acknowledge the handshake or anything that was written. */
  private get isWaiting(): boolean {
    return this.isConnecting || this.hasUnacknowledged || this.window.isClosed;
  }

  private get awaitsWindow(): boolean {
    return this.isBlocked || this.window.isClosed;
  }

  /** A released socket is freed once everything that it sent has arrived. */
  private forgetIfDone(): void {
    if (this.isReleased && this.state === 'established' && !this.isWaiting) this.forget();
  }

  /** When the socket gives up unless the peer acknowledges something, or Infinity. */
  private get deadlineNs(): number {
    const { userTimeoutMs } = this.settings;
    if (this.state === 'over' || !this.isWaiting) return Infinity;
    // Once connected, the user timeout counts from the first retransmission or window probe.
    const userNs = userTimeoutMs * nsPerMs + (this.isConnecting ? 0 : retryNsMin);
    const isOrphaned = this.isReleased && this.window.isClosed && !this.hasUnacknowledged;
    return (
      this.progressNs +
      Math.min(userTimeoutMs > 0 ? userNs : Infinity, isOrphaned ? releasedProbingNs : Infinity)
    );
  }

  /** Fails the connection at its deadline. Progress moves the deadline without setting another timer. */
  private watchProgress(): void {
    const { deadlineNs } = this;
    if (deadlineNs >= this.watchNs) return;
    const { host } = this.tcp;
    this.watchNs = deadlineNs;
    host.after(Math.max(0, deadlineNs - host.nowNs()), () => {
      if (this.watchNs !== deadlineNs) return;
      this.watchNs = Infinity;
      if (this.deadlineNs <= host.nowNs()) this.fail('ETIMEDOUT', this.lastEvent);
      else this.watchProgress();
    });
  }

  private sendReset(cause: number): void {
    const peer = this.peer as TcpSocket;
    this.tcp.transmit(this.createSegment('reset', cause), this.path, (event) => {
      peer.earlyReset ??= event;
      peer.applyEarlyReset();
    });
  }

  private onPeerRead(count: number, isDrained: boolean): void {
    const peer = this.peer as TcpSocket;
    // The peer announces that its window has opened, and so learns that this end is gone.
    if (this.awaitedWindow && peer.isEstablished) peer.sendProbe();
    this.awaitedWindow = false;
    this.window.onRead(count, isDrained);
    this.sendHeld();
    this.wakeWriter();
  }

  private wakeWriter(): void {
    if (!this.isBlocked || !this.hasRoom) return;
    this.isBlocked = false;
    this.wake(loopbackNs);
  }

  /**
   * An end that waits for the window probes it, and so learns that its peer is gone, or that the network has
   * forgotten the connection. Other probes are left out.
   * @internal
   */
  probeWindow(): void {
    if (!this.awaitsWindow || !this.isEstablished || this.hasUnacknowledged) return;
    const isPathGone = this.path.fault !== null && this.path.fault !== 'stall';
    if (this.peer?.state === 'over' || isPathGone) this.enqueue(this.createSegment('probe', this.lastEvent));
  }

  /** Probes the peer once the connection has been idle for long enough. `failures` probes got no response. */
  private awaitIdle(keepAlive: KeepAlive, delayNs: number, failures: number): void {
    const { host } = this.tcp;
    const idleNs = keepAlive.idleSeconds * nsPerSecond;
    host.after(delayNs, () => {
      if (this.keepAlive !== keepAlive || this.state !== 'established' || this.isReleased) return;
      const peer = this.peer as TcpSocket;
      const [from, to] = [this.local.machine, this.remote.machine];
      const isPathOpen =
        from === to ||
        (this.path.fault === null && host.network.isOpen(from, to) && host.network.isOpen(to, from));
      const leftNs = this.lastHeardNs + idleNs - host.nowNs();
      if (leftNs > 0) return this.awaitIdle(keepAlive, leftNs, 0);
      const { userTimeoutMs } = this.settings;
      const silentMs = 1000 * (keepAlive.idleSeconds + failures * keepAlive.intervalSeconds);
      // A user timeout replaces the count of probes.
      if (userTimeoutMs > 0 ? failures > 0 && silentMs >= userTimeoutMs : failures >= keepAlive.probes) {
        this.sendReset(this.lastEvent);
        return this.fail('ETIMEDOUT', this.lastEvent);
      }
      // Linux sends no probe while it has data to send. One that would get its response is left out here.
      if (this.isWaiting || (isPathOpen && (peer.isEstablished || this.hasPeerEnded)))
        return this.awaitIdle(keepAlive, idleNs, 0);
      this.sendProbe();
      this.awaitIdle(keepAlive, keepAlive.intervalSeconds * nsPerSecond, failures + 1);
    });
  }

  /** Sends a segment without data, once. An end that is gone responds with a reset. */
  private sendProbe(): void {
    const peer = this.peer as TcpSocket;
    this.tcp.transmit(this.createSegment('probe', this.lastEvent), this.path, (event) => {
      if (peer.state === 'over') peer.sendReset(event);
    });
  }

  // --- Receiving

  /**
   * Whether the process would get this segment's bytes next.
   * @internal
   */
  expects({ sequence }: TcpSegment): boolean {
    return this.isEstablished && !this.isReleased && sequence === this.receivedCount;
  }

  /**
   * Receives some of a data segment's missing bytes, but never the last. Returns false if it receives none.
   * @internal
   */
  receivePart(segment: TcpSegment, event: number): boolean {
    const missing = segment.bytes.subarray(this.partBytes);
    if (!this.expects(segment) || missing.length < 2) return false;
    const length = (this.drawnBytes = drawReadLength(missing, this.tcp.readRandom(this.local.machine)));
    if (length === missing.length) return false;
    this.unread.push(missing.slice(0, length));
    this.partBytes += length;
    this.lastHeardNs = this.tcp.host.nowNs();
    this.lastEvent = event;
    this.wake();
    return true;
  }

  /** Returns false if the segment was rejected with a reset. */
  private receive(segment: TcpSegment, event: number): boolean {
    // The last step of an orderly close, which Linux acknowledges for a released socket too.
    if (segment.type === 'close' && this.isReleased && this.peer?.hasPeerEnded === true) return true;
    if (this.state === 'over' || (this.isReleased && segment.type === 'data')) {
      this.forget();
      this.sendReset(event);
      return false;
    }
    const { tcp, outOfOrder } = this;
    this.lastHeardNs = tcp.host.nowNs();
    // Every segment carries an acknowledgement.
    if (this.unacknowledgedBytes !== null) this.onAcknowledged(false);
    if (segment.sequence !== this.receivedCount) {
      outOfOrder.set(segment.sequence, segment);
      return true;
    }
    for (let next: TcpSegment | undefined = segment; next; next = outOfOrder.get(this.receivedCount)) {
      outOfOrder.delete(this.receivedCount++);
      if (next.type !== 'data') [this.hasPeerEnded, this.finNs] = [true, this.lastHeardNs];
      else this.unread.push(this.partBytes === 0 ? next.bytes : next.bytes.subarray(this.partBytes));
      this.partBytes = 0;
    }
    this.lastEvent = event;
    const { machine } = this.local;
    // The range of Linux's delayed acknowledgements, for which Nagle's algorithm holds back small writes.
    if (!this.isWaking && tcp.segmentation.get(machine) === 'coalesce')
      this.wake(tcp.readRandom(machine).between(40, 200) * nsPerMs);
    else this.wake();
    return true;
  }

  /** A reset counts only at the expected sequence number (RFC 5961), so it cannot overtake data in flight. */
  private applyEarlyReset(): void {
    if (this.earlyReset !== null && this.peer?.inFlightCount === 0) this.onReset(this.earlyReset);
  }

  /**
   * Linux reports EPIPE if the peer had already ended its stream (`tcp_reset` in tcp_input.c).
   * @internal
   */
  onReset(event: number): void {
    this.fail(this.hasPeerEnded && !this.isShutDown ? 'EPIPE' : 'ECONNRESET', event);
  }

  private fail(code: TcpErrorCode, event: number): void {
    if (this.state === 'over') return;
    this.error = this.failure = code;
    this.lastEvent = event;
    this.forget();
    this.wake();
  }

  private boundary(kind: BoundaryKind): void {
    const { tcp } = this;
    tcp.atBoundary = this;
    try {
      this.sockets.owner.boundary(kind, this.remote.machine);
    } finally {
      tcp.atBoundary = null;
    }
  }

  private get wakeNs(): number {
    if (this.local.machine !== this.remote.machine) return 0;
    return loopbackNs + (this.sockets.owner.drawLoopbackDelayNs?.() ?? 0);
  }

  /**
   * Schedules the watcher, unless it is scheduled already or the socket was released.
   * @internal
   */
  wake(delayNs = this.wakeNs): void {
    if (this.isWaking || this.isReleased) return;
    this.isWaking = true;
    const notify = (): void => {
      this.isWaking = false;
      if (this.isNewlyConnected && !this.isReleased) this.boundary('connect');
      this.isNewlyConnected = false;
      this.onReady?.();
    };
    this.sockets.owner.post(notify, delayNs, this.lastEvent);
  }
}
