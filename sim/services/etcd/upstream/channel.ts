/**
 * etcd's API over gRPC, from one machine or client to the members. A client's balancer manages its own
 * connections (`connect`). For direct calls, a channel keeps another to each member, and soon replaces one
 * that is broken.
 */
import {
  connectionLost,
  errorFromMessage,
  type ErrorResponse,
  errors,
  type GrpcCode,
} from '../../../../core/api/errors.ts';
import { type ClientRequest, type ClientResponse, snapshotRpc, watchRpc } from '../../../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../../../core/api/watch.ts';
import {
  decodeMessage,
  decodeResponse,
  decodeWatchResponse,
  encodeRequest,
  encodeWatchRequest,
  rpcOf,
} from '../../../../core/api/wire.ts';
import { type ByteString, toBytes } from '../../../../core/base/bytes.ts';
import type { ConnectionEvents } from '../../../../core/client/balancer.ts';
import type { Route } from '../../../../core/client/calls.ts';
import { linuxTcpLimits, nsPerMs } from '../../../../core/limits.ts';
import { tcpOf } from '../../../run/world/tcp_bridge.ts';
import type { World } from '../../../run/world/world.ts';
import { TcpSockets } from '../../../world/tcp.ts';
import type { KeepAlive, TcpPath } from '../../../world/tcp_segment.ts';
import type { CallTraffic } from './call_traffic.ts';
import { type CallEnd, type CallHandler, type GrpcCall, GrpcConnection } from './grpc_connection.ts';
import { lagMsOf } from '../invariants/timing.ts';
import { clientPort } from '../service.ts';

/**
 * How long a call waits for its connection before it counts as refused. A starting member accepts connections
 * long before it serves them, and etcd's own client would not pick such a member.
 */
const connectTimeoutNs = 1000 * nsPerMs;
/** An idle watch notices within 4 s that its member has lost power. */
const keepAlive: KeepAlive = { idleSeconds: 2, intervalSeconds: 1, probes: 2 };

const channelPaths = new WeakSet<TcpPath>();

/** Whether a connection is a channel's, as opposed to a program's. */
export function isOfChannel(path: TcpPath): boolean {
  return channelPaths.has(path);
}

/** A call is direct unless it says otherwise. */
type CallRoute = Partial<Pick<Route, 'isDirect' | 'requiresLeader'>> & {
  readonly token?: string | undefined;
};

/** Options of one call. */
export interface ChannelCall extends CallRoute {
  /** When the call is cancelled, in true time. Its callback is then never called. */
  readonly deadlineNs: number;
  /** The trace event that caused it. */
  readonly cause: number;
  /** The operation that it belongs to, if it is a client's. */
  readonly operation?: number;
}

/** The client's side of a watch stream. */
export interface WatchCall {
  send(request: WatchRequest): void;
  /** Accepts `count` more responses. */
  take(count: number): void;
  cancel(): void;
}

/** Receives the events of a watch stream. */
export interface WatchHandler {
  onResponse(response: WatchResponse): void;
  onClosed(error: ErrorResponse): void;
}

/** The client's side of a stream of lease renewals. */
export interface LeaseCall {
  /** Sends a renewal. `respond` is not called if the stream ends for a reason other than this renewal. */
  renew(request: ClientRequest, call: ChannelCall, respond: (response: ClientResponse) => void): void;
  cancel(): void;
}

/** The connections of one endpoint. They keep working while a client is paused, as its kernel would. */
export class Channel {
  private readonly world: World;
  private readonly machine: { readonly number: number; cause: number };
  private readonly sockets: TcpSockets;
  private readonly connections = new Map<number, GrpcConnection>();
  private readonly balanced = new Map<number, GrpcConnection>();
  private readonly traffic: CallTraffic | null;

  /** With `traffic`, the trace shows the calls that belong to operations. */
  constructor(world: World, endpoint: number, traffic: CallTraffic | null = null) {
    this.traffic = traffic;
    const machine = { number: endpoint, cause: -1 };
    this.world = world;
    this.machine = machine;
    this.sockets = new TcpSockets(tcpOf(world), {
      machine,
      post: (callback, delayNs, cause) =>
        world.after(delayNs, () => {
          machine.cause = cause;
          callback();
        }),
      onEnd: () => undefined,
      boundary: () => undefined,
    });
    this.sockets.decoder = traffic?.decoder ?? null;
  }

  /** Sends a request. `respond` gets null if the member has certainly not received it. */
  request(
    to: number,
    request: ClientRequest,
    { deadlineNs, cause, operation, ...route }: ChannelCall,
    respond: (response: ClientResponse | null) => void,
  ): void {
    const { kind } = request;
    const timeoutNs = Math.max(nsPerMs, deadlineNs - this.world.scheduler.nowNs);
    let response: ClientResponse | null = null;
    this.machine.cause = cause;
    const metadata = { 'grpc-timeout': `${Math.ceil(timeoutNs / nsPerMs)}m` };
    const [connection, call] = this.createCall(
      to,
      rpcOf(kind).grpcPath,
      { ...route, metadata },
      {
        onMessage: (message) => (response = decodeResponse(kind, message)),
        onEnd: (end) => respond(end === 'unsent' ? null : (response ?? errorOf(end))),
      },
    );
    if (operation !== undefined) this.traffic?.track(connection.path, call, operation);
    connection.send(call, encodeRequest(request), true);
    this.world.after(timeoutNs, () => {
      if (!connection.isOpen(call)) return;
      connection.cancel(call);
      // Later calls would otherwise wait for TCP's backoff.
      if (route.isDirect !== false && connection.isRetransmitting) connection.close();
    });
  }

  /** Opens a watch stream, which passes on `window` responses before it needs `take`. */
  watch(to: number, route: CallRoute, window: number, handler: WatchHandler): WatchCall {
    const [connection, call] = this.createCall(to, watchRpc.grpcPath, route, {
      onMessage: (message) => handler.onResponse(decodeWatchResponse(message)),
      onEnd: (end) => handler.onClosed(streamErrorOf(end)),
    });
    call.credit = window;
    return {
      send: (request) => connection.send(call, encodeWatchRequest(request), false),
      take: (count) => this.world.after(0, () => connection.addCredit(call, count)),
      cancel: () => connection.cancel(call),
    };
  }

  /** Opens a stream of lease renewals, to which the member responds in order. */
  leaseStream(to: number, route: CallRoute, onClosed: (error: ErrorResponse) => void): LeaseCall {
    const kind = 'lease_keep_alive';
    const pending: ((response: ClientResponse) => void)[] = [];
    const [connection, call] = this.createCall(to, rpcOf(kind).grpcPath, route, {
      onMessage: (message) => pending.shift()?.(decodeResponse(kind, message)),
      onEnd(end) {
        const error = streamErrorOf(end);
        // A member reports "no leader" even while a renewal is in progress, so that is no response to it.
        if (error !== errors.noLeader && error !== connectionLost) pending.shift()?.(error);
        onClosed(error);
      },
    });
    connection.start(call);
    return {
      renew: (request, { cause, operation }, respond) => {
        this.machine.cause = cause;
        pending.push(respond);
        if (operation !== undefined) this.traffic?.trackMessage(connection.path, call, operation);
        connection.send(call, encodeRequest(request), false);
      },
      cancel: () => connection.cancel(call),
    };
  }

  /** Downloads a member's database. `receive` gets null if the call fails. */
  snapshot(to: number, token: string | undefined, receive: (database: Uint8Array | null) => void): void {
    const blobs: ByteString[] = [];
    const [connection, call] = this.createCall(
      to,
      snapshotRpc.grpcPath,
      { token },
      {
        onMessage: (message) => blobs.push(decodeMessage(snapshotRpc.response, message).blob),
        // The last message has the checksum.
        onEnd: (end) =>
          receive(
            typeof end === 'object' && end.code === 0
              ? toBytes(blobs.slice(0, -1).join('') as ByteString)
              : null,
          ),
      },
    );
    connection.send(call, new Uint8Array(), true);
  }

  /** Closes all connections, which ends their calls. */
  close(): void {
    const connections = [...this.connections.values(), ...this.balanced.values()];
    this.connections.clear();
    for (const connection of connections) connection.close();
  }

  private createCall(
    to: number,
    path: string,
    { token, isDirect, requiresLeader, metadata }: CallRoute & { readonly metadata?: object },
    handler: CallHandler,
  ): readonly [GrpcConnection, GrpcCall] {
    const connection = (isDirect === false && this.balanced.get(to)) || this.connectionTo(to);
    const fields = { ...metadata, ...(token && { token }), ...(requiresLeader && { hasleader: 'true' }) };
    const call = connection.createCall(path, fields, handler);
    if (!connection.isReady)
      this.world.after(connectTimeoutNs + 2 * lagMsOf(this.world.slowestLinks) * nsPerMs, () => {
        if (call.id > 0 || !connection.isOpen(call)) return;
        connection.cancel(call);
        if (connection.isRetransmitting) connection.close();
        handler.onEnd('unsent');
      });
    return [connection, call];
  }

  private connectionTo(machine: number): GrpcConnection {
    const known = this.connections.get(machine);
    if (known?.isUsable === true) return known;
    const connection = this.dial(machine, keepAlive);
    this.connections.set(machine, connection);
    return connection;
  }

  /** Opens the connection for the calls that are not direct. */
  connect(machine: number, events: ConnectionEvents): GrpcConnection {
    const connection = this.dial(machine, linuxTcpLimits.keepAlive);
    connection.events = events;
    this.balanced.set(machine, connection);
    return connection;
  }

  private dial(machine: number, probes: KeepAlive): GrpcConnection {
    const socket = this.sockets.connect({ machine, port: clientPort });
    socket.setKeepAlive(probes);
    channelPaths.add(socket.path);
    this.traffic?.observe(socket.path);
    return new GrpcConnection(socket, `${this.world.nameOf(machine)}:${clientPort}`);
  }
}

const streamErrorOf = (end: CallEnd): ErrorResponse => (end === 'unsent' ? connectionLost : errorOf(end));

/** Recognizes an error by its message, as etcd's client does, because some codes differ between releases. */
export function errorOf(end: Exclude<CallEnd, 'unsent'>): ErrorResponse {
  if (end === 'lost' || end.code === 0) return connectionLost;
  return errorFromMessage(end.message) ?? { kind: 'error', code: end.code as GrpcCode, message: end.message };
}
