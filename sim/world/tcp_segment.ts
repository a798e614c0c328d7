/** TCP's segments, and what TCP needs from the world and from the processes that own sockets. */
import type { BoundaryKind } from './boundaries.ts';
import type { DropReason, VirtualNetwork } from './network.ts';
import type { SocketAddress } from './ports.ts';
import type { RandomStream } from './random.ts';

/** A TCP segment on a link. A `probe` has no data: it is a keep-alive, a window probe or a window update. */
export interface TcpSegment {
  readonly type: 'connect' | 'accept' | 'data' | 'close' | 'reset' | 'probe';
  readonly from: number;
  readonly to: number;
  /** The position of a `data` or `close` segment within its direction of the connection. Otherwise -1. */
  readonly sequence: number;
  readonly bytes: Uint8Array;
  /** The trace event that caused the segment. */
  readonly cause: number;
  /** The messages whose last byte it carries, if a service decodes the connection. Never empty. */
  readonly messages?: readonly CarriedMessage[] | undefined;
}

/** A message that the trace shows in place of the segment that carries it. */
export type CarriedMessage = ProtocolMessage | OperationMessage;

/** The request or the response of a client's operation. */
export interface OperationMessage {
  /** The operation's id in the trace. */
  readonly operation: number;
  readonly isResponse: boolean;
}

/** A message of a service's own protocol. */
export interface ProtocolMessage {
  /** The `type` of its events. */
  readonly type: number;
  /** The arguments of its `send` event that follow `type`. */
  readonly details: readonly number[];
  /** Called when the segment reaches the other machine. */
  readonly onArrival?: () => void;
}

/** One end of a connection, as an observer sees it. */
export interface ConnectionEnd {
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  readonly isAccepted: boolean;
  /** The same object at both ends. */
  readonly path: TcpPath;
}

/** Is given the bytes of each data segment, once and in order, and returns the messages that end in them. */
export type SegmentDecoder = (sender: ConnectionEnd, bytes: Uint8Array) => TcpSegment['messages'];

/**
 * Connects TCP to the scheduler and the trace. `onSend`, `onDeliver` and `onDrop` return the id of the trace
 * event that they record. A `sent` parameter is the id that `onSend` returned for that segment.
 */
export interface TcpHost {
  readonly network: VirtualNetwork;
  readonly random: RandomStream;
  nowNs(): number;
  after(delayNs: number, task: () => void): void;
  onSend(segment: TcpSegment): number;
  onDeliver(segment: TcpSegment, sent: number): number;
  onDrop(segment: TcpSegment, sent: number, reason: DropReason): number;
}

/** The process that owns some sockets. */
export interface TcpOwner {
  readonly machine: { readonly number: number; readonly cause: number; readonly paused?: boolean };
  /** The time for which the segments that it writes now must wait (default 0). */
  readonly aheadNs?: number;
  post(callback: () => unknown, delayNs: number, cause: number): void;
  onEnd(callback: () => void): void;
  boundary(kind: BoundaryKind, peer: number): void;
  /** Is called when the process starts to connect, and may return an observer for that connection. */
  onConnect?(local: SocketAddress, remote: SocketAddress): ConnectionTap | undefined;
  /** Is called when the process has started to listen. */
  onListen?(port: SocketAddress['port'], ip: string): void;
  /** Returns a further delay before it notices data from its own machine (default: none). */
  readonly drawLoopbackDelayNs?: (() => number) | undefined;
  /** Is called for each new socket, with a function that returns its state at any later time. */
  readonly onSocket?: ((inspect: () => SocketState) => void) | undefined;
  /** Is called when the process closes a socket, or ends with it open. */
  readonly onSocketClose?: ((close: SocketClose) => void) | undefined;
  /** Is called with the time after which keep-alive or a user timeout gives up on a silent peer. */
  noteTimeout?(timeoutNs: number): void;
  /** Is called when the process closes an established socket, or shuts it down. */
  onShutDown?(local: SocketAddress): void;
  /** Observes the bytes that the process writes and reads. */
  onTransfer?(
    local: SocketAddress,
    remote: SocketAddress,
    direction: 'write' | 'read',
    bytes: Uint8Array,
  ): void;
}

/**
 * The way in which a machine's reads divide the byte stream:
 *
 * - `normal`: a read returns everything that has arrived.
 * - `split`: a read may end at any byte.
 * - `coalesce`: the reader wakes up late, so that one read returns several writes.
 */
export type Segmentation = 'normal' | 'split' | 'coalesce';

/**
 * The way in which a NAT, firewall or proxy between two ends treats their segments:
 *
 * - `stall`: it drops them until the fault ends.
 * - `blackhole`: it has forgotten the connection for good, and drops them.
 * - `forgotten`: it has forgotten the connection for good, and responds to them with a reset.
 * - `closed`: it has sent each end a FIN and closed its own sockets, so it responds to data with a reset.
 */
export type PathFault = 'stall' | 'blackhole' | 'forgotten' | 'closed';

/** The state that the two ends of a connection share. */
export interface TcpPath {
  /** The reason why none of its segments arrive, or null if they do. */
  fault: PathFault | null;
  /** The trace event that set `fault`. */
  faultEvent?: number;
}

/** The state of one end of a connection, for explanations. */
export interface SocketState extends Omit<ConnectionEnd, 'path'>, Readonly<TcpPath> {
  readonly state: 'connecting' | 'established' | 'over';
  /** When the connection ended at this end, and at the other. Null while it lasts. */
  readonly endedNs: number | null;
  readonly peerEndedNs: number | null;
  /** The error with which it failed at this end. */
  readonly failure: string | null;
  /** When the peer's FIN arrived, or null. */
  readonly finNs: number | null;
  /** Whether that FIN came from a proxy instead. */
  readonly isClosedByProxy: boolean;
  readonly isRetransmitting: boolean;
  /** Whether this end sent its FIN before the peer's arrived. */
  readonly isActiveClose: boolean;
  /** Whether bytes have arrived that the process has not read. */
  readonly hasUnread: boolean;
}

/** The close of a socket, for explanations. */
export interface SocketClose {
  /** The socket's state just before. */
  readonly before: SocketState;
  readonly isReset: boolean;
  /** Whether the kernel closed it, because the process had ended. */
  readonly isProcessEnd: boolean;
  /** The written bytes that the process had not handed to the kernel yet. */
  readonly queuedBytes: number;
}

/** The timing of the probes on an idle connection: TCP_KEEPIDLE, TCP_KEEPINTVL and TCP_KEEPCNT in tcp(7). */
export interface KeepAlive {
  /** How long the connection is idle before the first probe. */
  readonly idleSeconds: number;
  /** The time between probes that get no response. */
  readonly intervalSeconds: number;
  /** After this many such probes, the connection fails with ETIMEDOUT. */
  readonly probes: number;
}

/** The effects of a socket's options other than keep-alive (socket(7), tcp(7)). */
export interface TcpSettings {
  /** TCP_USER_TIMEOUT: how long data may stay unacknowledged or unsent, or 0 for Linux's own limits. */
  readonly userTimeoutMs: number;
  /** TCP_SYNCNT: how often a connection request is retransmitted. */
  readonly connectRetries: number;
  /** Whether SO_LINGER is on with a time of zero. */
  readonly resetsOnClose: boolean;
  /** The send buffer that SO_SNDBUF gives, or null. */
  readonly sendBufferBytes: number | null;
  /** The receive window that SO_RCVBUF gives, or null. */
  readonly windowBytes: number | null;
}

/** Observes what a process does with one connection. The bytes are valid only during the call. */
export interface ConnectionTap {
  onWrite(bytes: Uint8Array): void;
  onRead(bytes: Uint8Array): void;
  /** The process has closed the socket, or has ended. */
  onClose(): void;
  /**
   * Whether the process is not to learn yet that its peer or a fault has ended the connection (default
   * false).
   */
  hidesClose?(isByFault: boolean): boolean;
  /** Names the write to a database that the process has just sent, if any. Its values are left out. */
  nameWrite?(): string | undefined;
}
