/**
 * A gRPC server on node:http2 (see gRPC's PROTOCOL-HTTP2.md). Each call is one stream:
 *
 *     client  HEADERS :path=/etcdserverpb.KV/Put  DATA [compressed: 1 byte][length: 4 bytes][message]...
 *     server  HEADERS :status=200                 DATA (same framing)...  HEADERS grpc-status, grpc-message
 *
 * A call ends exactly once: when its handler ends it, its deadline expires, a request is malformed or the
 * client disconnects. After that the handler gets no more requests, and its responses are dropped. Error
 * messages match Go's gRPC server, because etcd clients depend on them.
 *
 * This server is used instead of grpc-js's because it takes less CPU time for each request.
 */
import http2, { type IncomingHttpHeaders, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { unzipSync } from 'node:zlib';
import type { MethodDefinition } from '@grpc/grpc-js';
import { estimateBytes, measureProtobuf } from '../../api/chunks.ts';
import { type ErrorResponse, grpcCodes } from '../../api/errors.ts';
import type { Rpc } from '../../api/rpcs.ts';
import type { MessageSchema } from '../../api/schema.ts';
import { decodeMessage, encodeMessage } from '../../api/wire.ts';
import { requestBytesMax, responseChunkBytes } from '../../limits.ts';
import { reasonOf } from '../config/errors.ts';
import { type Chunk, isSmallResponse, ResponseScheduler, ResponseWriter } from '../host/responses.ts';

// --- Defining gRPC methods

type Streaming = 'unary' | 'serverStream' | 'bothStream';

function encoder<T>(schema: MessageSchema<T>): (value: T) => Buffer {
  return (value) => {
    const bytes = encodeMessage(schema, value);
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  };
}

/**
 * A gRPC method definition. If it has a `responseSchema`, large responses are encoded in chunks. Otherwise
 * each response is encoded in one step.
 */
export interface GrpcMethod<Request, Response> extends MethodDefinition<Request, Response> {
  readonly responseSchema?: MessageSchema<Response>;
}

/**
 * Builds a grpc-js method definition. It encodes messages with the same schemas as the log and the peer
 * protocol.
 */
export function methodOf<Request, Response>(
  { grpcPath, request, response }: Pick<Rpc<Request, Response>, 'grpcPath' | 'request' | 'response'>,
  streaming: Streaming,
): GrpcMethod<Request, Response> {
  return {
    path: grpcPath,
    requestStream: streaming === 'bothStream',
    responseStream: streaming !== 'unary',
    requestSerialize: encoder(request),
    requestDeserialize: (bytes) => decodeMessage(request, bytes),
    responseSchema: response,
    responseSerialize: encoder(response),
    responseDeserialize: (bytes) => decodeMessage(response, bytes),
  };
}

/** A method and its handler. */
export interface ServedMethod {
  readonly definition: GrpcMethod<unknown, unknown>;
  readonly begin: (call: Call) => void;
}

/**
 * Pairs a method with its handler. `begin` runs before a call's first request and sets the call's callbacks.
 */
export function served<Request, Response>(
  definition: GrpcMethod<Request, Response>,
  begin: (call: Call<Request, Response>) => void,
): ServedMethod {
  return { definition, begin } as unknown as ServedMethod;
}

/** Returns `Put` for `/etcdserverpb.KV/Put`. */
export function methodName(grpcPath: string): string {
  return grpcPath.slice(grpcPath.lastIndexOf('/') + 1);
}

/** Returns `etcdserverpb.KV` for `/etcdserverpb.KV/Put`. */
export function serviceName(grpcPath: string): string {
  return grpcPath.slice(1, grpcPath.lastIndexOf('/'));
}

/** Counts one method's calls and messages. */
export interface CallMetrics {
  /** Records the start of a call. Returns a callback to invoke with the call's final status code. */
  begin(): (code: number) => void;
  received(bytes: number): void;
  sent(bytes: number): void;
}

// --- Serving one gRPC call

type Status = Pick<ErrorResponse, 'code' | 'message'>;

/** The size of a message's prefix: a compression flag and the length. */
const prefixBytes = 5;
/**
 * The largest accepted gRPC message: the request size limit plus 512 KiB of overhead (etcd:
 * grpcOverheadBytes).
 */
const messageBytesMax = requestBytesMax + 512 * 1024;
/** Status messages are truncated to this length, because clients reject long headers. */
const messageLengthMax = 2000;

const responseHeaders = { ':status': 200, 'content-type': 'application/grpc' };
const withTrailers = { waitForTrailers: true, sendDate: false };
const withoutBody = { endStream: true, sendDate: false };
const noop = (): void => undefined;

export class Call<Request = unknown, Response = unknown> {
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
  /** Called for each request. Called at most once unless the method takes a request stream. */
  onRequest: (request: Request) => void = noop;
  /**
   * Called when the client has finished sending requests. Only methods that take a request stream get this
   * call.
   */
  onRequestsEnded: () => void = noop;
  /** Called when the call ends for any reason. */
  onEnded: () => void = noop;
  private readonly stream: ServerHttp2Stream;
  private readonly writer: ResponseWriter;
  private readonly method: GrpcMethod<Request, Response>;
  private readonly metrics: CallMetrics;
  /** Records the final status code. Null once the call has ended. */
  private count: ((code: number) => void) | null;
  private deadline: NodeJS.Timeout | undefined;
  private takesRequests = true;
  /**
   * Received bytes that do not form a complete request yet. Parsing resumes once `neededBytes` are buffered.
   */
  private buffered: Buffer[] = [];
  private bufferedBytes = 0;
  private neededBytes = prefixBytes;

  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    socket: Socket,
    method: GrpcMethod<Request, Response>,
    metrics: CallMetrics,
    scheduler: ResponseScheduler,
  ) {
    this.writer = new ResponseWriter(scheduler, socket, stream);
    this.stream = stream;
    this.headers = headers;
    this.socket = socket;
    this.method = method;
    this.metrics = metrics;
    this.count = metrics.begin();
    stream.on('data', (chunk: Buffer) => this.onData(chunk));
    stream.on('end', () => this.onDataEnded());
    const gone = (): void => this.finish(grpcCodes.CANCELLED);
    // After a reset without an error, Node emits 'close' only once all data was read, so also handle
    // 'aborted'.
    stream.on('close', gone).on('aborted', gone);
    const ms = timeoutMsOf(headers['grpc-timeout']);
    if (ms !== null) this.deadline = setTimeout(() => this.end(deadlineExceeded), ms);
  }

  get isOpen(): boolean {
    return this.count !== null && !this.stream.closed && !this.stream.destroyed;
  }

  /**
   * Sends one response of a stream. `sent` is called once the connection has accepted the response, but only
   * if the call is still open then.
   */
  send(response: Response, sent: () => void = noop): void {
    if (!this.isOpen) return;
    this.sendHeaders();
    this.writer.write(response, this.chunks(response), () => this.isOpen && sent());
  }

  /** Sends the only response and ends the call. */
  respond(response: Response): void {
    if (!this.isOpen) return;
    this.sendHeaders();
    if (isSmallResponse(response)) return this.close(null, this.framed(response));
    this.send(response);
    this.close(null);
  }

  /** Calls `then` once no earlier response is waiting to be encoded. */
  afterQueued(then: () => void): void {
    this.writer.afterQueued(then);
  }

  /** Ends the call after all queued responses. `status` is the error, or null for OK. */
  end(status: Status | null = null): void {
    if (!this.isOpen) return;
    if (this.stream.headersSent) return this.close(status);
    refuse(this.stream, status);
    this.finish(status?.code ?? 0);
  }

  /** Calls `then` when the last byte has been sent or the client has disconnected. */
  whenFlushed(then: () => void): void {
    this.stream.on('close', then);
  }

  /** Pauses or resumes reading. While paused, the client can send at most one flow-control window. */
  setPaused(isPaused: boolean): void {
    if (isPaused) this.stream.pause();
    else this.stream.resume();
  }

  private sendHeaders(): void {
    if (!this.stream.headersSent) this.stream.respond(responseHeaders, withTrailers);
  }

  private *chunks(response: Response): Generator<Chunk> {
    const schema = this.method.responseSchema;
    if (schema === undefined || estimateBytes(response, responseChunkBytes) <= responseChunkBytes) {
      yield this.framed(response);
      return;
    }
    const { length, chunks } = yield* measureProtobuf(schema, response);
    this.metrics.sent(length);
    const prefix = Buffer.alloc(prefixBytes);
    prefix.writeUInt32BE(length, 1);
    yield prefix;
    yield* chunks;
  }

  private framed(response: Response): Buffer {
    const message = this.method.responseSerialize(response);
    this.metrics.sent(message.length);
    const bytes = Buffer.allocUnsafe(prefixBytes + message.length);
    bytes[0] = 0;
    bytes.writeUInt32BE(message.length, 1);
    bytes.set(message, prefixBytes);
    return bytes;
  }

  private close(status: Status | null, last?: Buffer): void {
    const { stream } = this;
    stream.on('wantTrailers', () => stream.sendTrailers(trailersOf(status)));
    this.writer.end(last);
    this.finish(status?.code ?? 0);
  }

  private finish(code: number): void {
    const { count } = this;
    if (count === null) return;
    this.count = null;
    this.takesRequests = false;
    this.buffered = [];
    if (this.deadline !== undefined) clearTimeout(this.deadline);
    if (this.method.requestStream) this.stream.resume();
    count(code);
    this.onEnded();
  }

  private onData(chunk: Buffer): void {
    if (!this.takesRequests) return;
    this.buffered.push(chunk);
    if ((this.bufferedBytes += chunk.length) < this.neededBytes) return;
    let bytes = this.buffered.length === 1 ? chunk : Buffer.concat(this.buffered);
    this.neededBytes = prefixBytes;
    while (this.takesRequests && bytes.length >= prefixBytes) {
      const length = bytes.readUInt32BE(1);
      if (length > messageBytesMax) return this.end(tooLarge(length));
      if (bytes.length < prefixBytes + length) {
        this.neededBytes += length;
        break;
      }
      this.onMessage(bytes[0] !== 0, bytes.subarray(prefixBytes, prefixBytes + length));
      bytes = bytes.subarray(prefixBytes + length);
    }
    this.buffered = bytes.length === 0 ? [] : [bytes];
    this.bufferedBytes = bytes.length;
  }

  private onMessage(isCompressed: boolean, bytes: Buffer): void {
    this.takesRequests = this.method.requestStream;
    let request: Request;
    try {
      const message = isCompressed ? unzipSync(bytes, { maxOutputLength: messageBytesMax }) : bytes;
      this.metrics.received(message.length);
      request = this.method.requestDeserialize(message);
    } catch (error) {
      return this.end(decodeErrorStatus(error));
    }
    this.onRequest(request);
  }

  private onDataEnded(): void {
    if (!this.takesRequests) return;
    if (this.method.requestStream && this.bufferedBytes === 0) this.onRequestsEnded();
    else this.end({ code: grpcCodes.INTERNAL, message: 'unexpected EOF' });
  }
}

const deadlineExceeded: Status = { code: grpcCodes.DEADLINE_EXCEEDED, message: 'context deadline exceeded' };

function tooLarge(size: number | string): Status {
  const message = `grpc: received message larger than max (${size} vs. ${messageBytesMax})`;
  return { code: grpcCodes.RESOURCE_EXHAUSTED, message };
}

function decodeErrorStatus(error: unknown): Status {
  if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') return tooLarge('decompressed');
  return { code: grpcCodes.INTERNAL, message: `grpc: error unmarshalling request: ${reasonOf(error)}` };
}

const unitsMs: Readonly<Record<string, number>> = { H: 3.6e6, M: 6e4, S: 1e3, m: 1, u: 1e-3, n: 1e-6 };

/**
 * Parses a grpc-timeout header into milliseconds. Returns null if the header is absent or malformed, or if
 * the timeout is too long for `setTimeout`.
 */
function timeoutMsOf(header: unknown): number | null {
  const [, count, unit = ''] = (typeof header === 'string' && /^(\d{1,8})([HMSmun])$/.exec(header)) || [];
  const ms = Math.ceil(Number(count) * (unitsMs[unit] ?? 0));
  return ms < 2 ** 31 ? ms : null;
}

/**
 * Returns the trailers for `status` (null means OK). Percent-encodes the message, because a header value must
 * be printable ASCII without leading or trailing spaces.
 */
function trailersOf(status: Status | null): Record<string, string> {
  if (status === null) return { 'grpc-status': '0' };
  const text = status.message.slice(0, messageLengthMax);
  const escape = (found: string): string => Buffer.from(found).toString('hex').replace(/../g, '%$&');
  return { 'grpc-status': String(status.code), 'grpc-message': text.replace(/[^ -$&-~]+|^ | $/g, escape) };
}

/**
 * Ends a call before any response was sent. The status goes out in a single HEADERS frame (gRPC's
 * "trailers-only" response).
 */
function refuse(stream: ServerHttp2Stream, status: Status | null, httpStatus = 200): void {
  const headers = { ...responseHeaders, ':status': httpStatus, ...trailersOf(status) };
  stream.respond(headers, withoutBody);
}

// --- Accepting HTTP/2 connections

/**
 * Memory limit per connection for streams and headers, in MB. Thousands of watches may share a connection.
 */
const sessionMemoryMb = 1024;
/**
 * The flow-control window. With HTTP/2's default of 64 KiB, a 1 MiB value would wait for 16 window updates.
 */
const windowBytes = 1024 * 1024;

export class GrpcServer {
  private readonly methods = new Map<string, ServedMethod & { readonly metrics: CallMetrics }>();
  private readonly sessions = new Set<ServerHttp2Session>();
  private readonly streamsMax: number;
  private readonly scheduler: ResponseScheduler;

  /** `streamsMax` limits the concurrent calls per connection. */
  constructor(
    methods: readonly ServedMethod[],
    metricsOf: (method: ServedMethod) => CallMetrics,
    streamsMax: number,
    scheduler = new ResponseScheduler(),
  ) {
    this.scheduler = scheduler;
    for (const method of methods)
      this.methods.set(method.definition.path, { ...method, metrics: metricsOf(method) });
    this.streamsMax = Math.min(streamsMax, 2 ** 32 - 1);
  }

  /** Takes over an HTTP/2 connection whose data is still unread. */
  accept(socket: Socket): void {
    const session = http2.performServerHandshake(socket, {
      maxSessionMemory: sessionMemoryMb,
      settings: { maxConcurrentStreams: this.streamsMax, initialWindowSize: windowBytes },
    });
    this.sessions.add(session);
    session.on('connect', () => session.destroyed || session.setLocalWindowSize(windowBytes));
    session.on('close', () => this.sessions.delete(session));
    // A session error closes only that connection, so it needs no handling.
    session.on('error', noop);
    session.on('stream', (stream, headers) => this.onStream(stream, headers, socket));
  }

  private onStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, socket: Socket): void {
    stream.on('error', noop);
    // The client reset the stream in the same packet that opened it.
    if (stream.closed || stream.destroyed) return;
    const { ':path': path = '', 'content-type': type = '' } = headers;
    const method = this.methods.get(path);
    if (!type.startsWith('application/grpc'))
      refuse(
        stream,
        { code: grpcCodes.INTERNAL, message: `invalid gRPC request content-type "${type}"` },
        415,
      );
    else if (method === undefined) refuse(stream, this.unknown(path));
    else method.begin(new Call(stream, headers, socket, method.definition, method.metrics, this.scheduler));
  }

  private unknown(path: string): Status {
    const service = serviceName(path);
    const isKnown = [...this.methods.keys()].some((each) => serviceName(each) === service);
    const what = isKnown ? `method ${methodName(path)} for service` : 'service';
    return { code: grpcCodes.UNIMPLEMENTED, message: `unknown ${what} ${service}` };
  }

  /** Sends GOAWAY to all clients. Each connection closes when its last call ends. */
  drain(): void {
    for (const session of this.sessions) session.close();
  }

  destroy(): void {
    for (const session of this.sessions) session.destroy();
  }
}
