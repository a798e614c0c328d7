/**
 * Runs core/client over real connections. The core client handles endpoint selection, retries and watch
 * resumption, just as in a simulation. This file supplies gRPC and the real clock. The core client's
 * operations are generators, which `CtlClient.run` turns into promises.
 */
import type { ClientDuplexStream } from '@grpc/grpc-js';
import {
  connectionLost,
  errorFromMessage,
  type ErrorResponse,
  errors,
  grpcCodes,
} from '../../core/api/errors.ts';
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from '../../core/api/lease.ts';
import {
  type ClientRequest,
  type RequestBodies,
  type RequestKind,
  type ResponseBodies,
  type Rpc,
  rpcs,
  watchRpc,
} from '../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../core/api/watch.ts';
import { bodyOf, requestOf, responseOf, rpcOf } from '../../core/api/wire.ts';
import { assertDefined } from '../../core/base/assert.ts';
import { type ByteString, fromText } from '../../core/base/bytes.ts';
import { type NodeId, nodeId, type RequestId } from '../../core/base/ids.ts';
import { type EtcdClient, etcdClient, type Outcome, type Task } from '../../core/client/api.ts';
import type { Connection, ConnectionEvents } from '../../core/client/balancer.ts';
import type { ClientObserver, ClientPorts, Route } from '../../core/client/calls.ts';
import type { WaitId } from '../../core/client/timers.ts';
import { Client } from '../../core/client/client.ts';
import type { StreamId } from '../../core/ports.ts';
import { codeNames } from '../../core/base/grpc_codes.ts';
import { RealClock, systemRandom } from '../../core/serve/host/ports.ts';
import {
  Channel,
  credentialsFor,
  type Endpoint,
  errorOf,
  parseEndpoint,
  type TlsChoice,
} from './connection.ts';
import { ctlExit, CtlFailure } from './failure.ts';

interface ConnectOptions {
  readonly endpoints: readonly string[];
  readonly tls: TlsChoice;
  readonly dialTimeoutMs: number;
  readonly commandTimeoutMs: number;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly observer?: ClientObserver;
  /** Whether a member without a leader closes the watches (default false). */
  readonly requireLeader?: boolean;
}

/** A failed request. The message matches that of etcd's Go client. */
export class CallFailure extends Error {
  override readonly name = 'CallFailure';
  /** The server's error message, or null if there was no response. */
  readonly memberText: string | null;

  constructor(outcome: Exclude<Outcome<never>, { readonly status: 'ok' }>) {
    super(errorText(outcome.error));
    this.memberText = outcome.error?.message ?? null;
  }
}

/** An etcd client for `detcd etcd ctl`, with the core client's failover and retry rules. */
export class CtlClient {
  readonly endpoints: readonly Endpoint[];
  /** The API for building scripts to pass to `run`. */
  readonly api: EtcdClient = etcdClient(systemRandom);
  private readonly client: Client;
  private readonly ports: GrpcPorts;
  private readonly channels: ReadonlyMap<NodeId, Channel>;
  private readonly waiting = new Map<WaitId, (result: unknown) => void>();
  private token: ByteString | undefined;

  /** Creates the client. It connects on the first request. Throws CtlFailure if the TLS files are invalid. */
  constructor(options: ConnectOptions) {
    const { dialTimeoutMs, keepaliveMs, keepaliveTimeoutMs, commandTimeoutMs: timeoutMs } = options;
    this.endpoints = options.endpoints.map(parseEndpoint);
    if (this.endpoints.length === 0) throw new CtlFailure(ctlExit.badConnection, 'no endpoints provided');
    const shared = { dialTimeoutMs, keepaliveMs, keepaliveTimeoutMs };
    this.channels = new Map(
      this.endpoints.map((endpoint, position) => {
        const credentials = credentialsFor(endpoint, options.tls);
        return [
          nodeId(position + 1),
          new Channel({ ...shared, target: endpoint.target, credentials }),
        ] as const;
      }),
    );
    this.ports = new GrpcPorts(this.channels, (wait, result) => this.resume(wait, result));
    this.client = new Client(
      this.ports,
      { endpoints: [...this.channels.keys()], timeoutMs, requireLeader: options.requireLeader ?? false },
      options.observer ?? null,
    );
    this.ports.serve(this.client);
  }

  private resume(wait: WaitId, result: unknown): void {
    const resolve = this.waiting.get(wait);
    this.waiting.delete(wait);
    resolve?.(result);
  }

  /** Runs a generator script from `api` or from a recipe, and resolves with its result. */
  async run<Result>(task: Task<Result>): Promise<Result> {
    let next = task.next();
    while (next.done !== true) {
      const begun = this.client.begin(next.value);
      const result = begun.done
        ? begun.result
        : await new Promise((resolve) => this.waiting.set(begun.wait, resolve));
      next = task.next(result);
    }
    return next.value;
  }

  /** Sends one request and resolves with the response body. Rejects with CallFailure if it fails. */
  async call<Kind extends RequestKind>(kind: Kind, body: RequestBodies[Kind]): Promise<ResponseBodies[Kind]> {
    const outcome = await this.run(this.api.call(requestOf(kind, body)));
    if (outcome.status !== 'ok') throw new CallFailure(outcome);
    return (outcome.response as unknown as Readonly<Record<Kind, ResponseBodies[Kind]>>)[kind];
  }

  /**
   * Authenticates all later requests as this user. Does nothing if auth is disabled. Rejects with CtlFailure.
   */
  async signIn(name: string, password: string): Promise<void> {
    try {
      const { token } = await this.call('authenticate', {
        name: fromText(name),
        password: fromText(password),
      });
      this.token = token;
    } catch (error) {
      if (!(error instanceof CallFailure)) throw error;
      if (error.memberText === errors.authNotEnabled.message) return;
      throw new CtlFailure(ctlExit.badConnection, error.message);
    }
  }

  /**
   * Returns the first endpoint's channel and the auth token, for streaming calls. Resolves to null if
   * connecting fails.
   */
  direct(): Promise<{ readonly channel: Channel; readonly token: ByteString | undefined } | null> {
    const channel = assertDefined(this.channels.get(nodeId(1)), 'the first channel');
    const { token } = this;
    return new Promise((resolve) =>
      channel.connect((connected) => resolve(connected ? { channel, token } : null)),
    );
  }

  close(): void {
    this.ports.close();
  }
}

/** A stream of watches or of renewals. */
interface Stream {
  /** Null until the channel has connected. */
  call: ClientDuplexStream<unknown, unknown> | null;
  readonly unsent: (WatchRequest | LeaseKeepAliveRequest)[];
  /** The renewals that have no response yet, oldest first. */
  readonly attempts: RequestId[];
}

/** Implements the core client's I/O interfaces (`ClientPorts`) with gRPC and the real clock. */
class GrpcPorts implements ClientPorts {
  readonly clock: RealClock;
  readonly random = systemRandom;
  private readonly channels: ReadonlyMap<NodeId, Channel>;
  private readonly onResume: (wait: WaitId, result: unknown) => void;
  private readonly streams = new Map<StreamId, Stream>();
  private client: Client | null = null;
  private nextStream = 1;

  constructor(channels: ReadonlyMap<NodeId, Channel>, onResume: (wait: WaitId, result: unknown) => void) {
    this.channels = channels;
    this.onResume = onResume;
    this.clock = new RealClock((token) => this.to.onTimer(token));
  }

  /** Sets the client that receives responses and timer events. */
  serve(client: Client): void {
    this.client = client;
  }

  private get to(): Client {
    return assertDefined(this.client, 'the client of these ports');
  }

  private channel(node: NodeId): Channel {
    return assertDefined(this.channels.get(node), `the channel of endpoint ${node}`);
  }

  /** grpc-js does its own keep-alive. A connection's end shows when the next request is refused. */
  connect(to: NodeId, events: ConnectionEvents): Connection {
    this.channel(to).connect((connected) => {
      if (this.client !== null) queueMicrotask(() => (connected ? events.onAlive() : events.onClosed()));
    });
    return { isRetransmitting: false, ping: () => undefined, close: () => undefined };
  }

  send({ to, token, stream }: Route, attempt: RequestId, request: ClientRequest): void {
    if (stream !== undefined && request.kind === 'lease_keep_alive') {
      this.streams.get(stream)?.attempts.push(attempt);
      return this.sendStream(stream, request.lease_keep_alive);
    }
    const channel = this.channel(to);
    channel.connect((connected) => {
      if (this.client === null) return;
      if (!connected) this.to.onRefused(attempt);
      else if (request.kind === 'lease_keep_alive') this.keepAlive(channel, attempt, request, token);
      else this.call(channel, attempt, request, token);
    });
  }

  private call(
    channel: Channel,
    attempt: RequestId,
    request: ClientRequest,
    token: ByteString | undefined,
  ): void {
    channel.unary(rpcOf(request.kind), bodyOf(request), token, (result, failed) => {
      if (this.client === null) return;
      this.to.onResponse(attempt, failed ? (result as ErrorResponse) : responseOf(request.kind, result));
    });
  }

  /** Renews a lease once. LeaseKeepAlive is a streaming RPC, so this opens a stream of its own. */
  private keepAlive(
    channel: Channel,
    attempt: RequestId,
    { lease_keep_alive: body }: Extract<ClientRequest, { kind: 'lease_keep_alive' }>,
    token: ByteString | undefined,
  ): void {
    const call = channel.duplex(rpcs.lease_keep_alive, token, true);
    call.once('data', (result: LeaseKeepAliveResponse) => {
      call.end();
      if (this.client !== null) this.to.onResponse(attempt, responseOf('lease_keep_alive', result));
    });
    call.once('error', (error) => {
      if (this.client !== null) this.to.onResponse(attempt, errorOf(error));
    });
    call.write(body);
  }

  // --- Streams

  openStream(route: Route): StreamId {
    return this.open(watchRpc, route, (id, response: WatchResponse) =>
      this.to.onStreamResponse(id, response),
    );
  }

  openLeaseStream(route: Route): StreamId {
    return this.open(rpcs.lease_keep_alive, route, (id, response) => {
      const attempt = this.streams.get(id)?.attempts.shift();
      if (attempt !== undefined) this.to.onResponse(attempt, responseOf('lease_keep_alive', response));
    });
  }

  private open<Request, Response>(
    rpc: Rpc<Request, Response>,
    { to, token, requiresLeader }: Route,
    receive: (id: StreamId, response: Response) => void,
  ): StreamId {
    const id = this.nextStream++;
    const stream: Stream = { call: null, unsent: [], attempts: [] };
    this.streams.set(id, stream);
    const channel = this.channel(to);
    const isOpen = (): boolean => this.streams.has(id) && this.client !== null;
    channel.connect((connected) => {
      if (!isOpen()) return;
      if (!connected) return queueMicrotask(() => this.lost(id, connectionLost));
      const call = channel.duplex(rpc, token, requiresLeader);
      stream.call = call as Stream['call'];
      call.on('data', (response: Response) => isOpen() && receive(id, response));
      call.on('error', (error) => this.lost(id, errorOf(error)));
      call.on('end', () => this.lost(id, connectionLost));
      for (const request of stream.unsent) stream.call?.write(request);
    });
    return id;
  }

  private lost(id: StreamId, error: ErrorResponse): void {
    const [attempt] = this.streams.get(id)?.attempts ?? [];
    if (!this.streams.delete(id) || this.client === null) return;
    // The client renews a rejected token only if it gets the error as a response.
    if (attempt !== undefined && error.code !== grpcCodes.UNAVAILABLE) this.to.onResponse(attempt, error);
    this.to.onStreamClosed(id, error);
  }

  sendStream(id: StreamId, request: WatchRequest | LeaseKeepAliveRequest): void {
    const stream = this.streams.get(id);
    if (stream === undefined) return;
    if (stream.call === null) stream.unsent.push(request);
    else stream.call.write(request);
  }

  /**
   * The core client calls this when it has consumed a watch response, for flow control. Nothing is needed
   * here, because HTTP/2 has its own flow control.
   */
  takeStream(): void {}

  closeStream(id: StreamId): void {
    const stream = this.streams.get(id);
    this.streams.delete(id);
    stream?.call?.cancel();
  }

  // --- Resuming the client's generators, and shutting down

  resume(wait: WaitId, result: unknown): void {
    this.onResume(wait, result);
  }

  /** Closes all channels and stops all callbacks. */
  close(): void {
    this.client = null;
    this.clock.stop();
    for (const channel of this.channels.values()) channel.close();
  }
}

/** etcd errors that the Go client does not recognize, and therefore prints with their gRPC code. */
const unknownToClients = new Set<string>(
  [errors.noPasswordUser, errors.tokenVerifyOnly, errors.timeoutLeaderTransfer, errors.proposalDropped].map(
    ({ message }) => message,
  ),
);

/** Formats an error as etcd's Go client does. Null means that the request timed out. */
export function errorText(error: ErrorResponse | null): string {
  if (error === null || error.code === grpcCodes.DEADLINE_EXCEEDED) return 'context deadline exceeded';
  const { code, message } = error;
  if (errorFromMessage(message) !== null && !unknownToClients.has(message)) return message;
  const name = codeNames[code] ?? `Code(${code})`;
  return `rpc error: code = ${name} desc = ${message}`;
}
