/**
 * gRPC on node:http2 (gRPC's PROTOCOL-HTTP2.md). A call is one stream:
 *
 *     client   HEADERS :path=/etcdserverpb.KV/Put      DATA [packed? 1 byte] [length, 4 bytes] [message] ...
 *     server   HEADERS :status=200                     DATA the same ...                 HEADERS grpc-status=0, grpc-message
 *
 * A call ends once: by its handler, by its deadline, by what can't be read, or because the client is gone. After that its handler hears nothing
 * more, and what it sends goes nowhere. Refusals have the words of Go's server, which etcd's clients know.
 *
 * Why not the server of grpc-js, whose client `ctl` uses: this one answers a fifth more puts (docs/concepts/performance.md).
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
import { gated } from '../security/frame_gate.ts';

// --- methods

type Streaming = 'unary' | 'serverStream' | 'bothStream';

function encoder<T>(schema: MessageSchema<T>): (value: T) => Buffer {
  return (value) => {
    const bytes = encodeMessage(schema, value);
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  };
}

/** Without `responseSchema`, each response is encoded in one step. */
export interface GrpcMethod<Request, Response> extends MethodDefinition<Request, Response> {
  readonly responseSchema?: MessageSchema<Response>;
}

/** A method as grpc-js describes one. Its messages are written and read by their tables: the same as in the log and on the peers' wire. */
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

/** A method and what answers it. */
export interface ServedMethod {
  readonly definition: GrpcMethod<unknown, unknown>;
  readonly begin: (call: Call) => void;
}

/** `begin` is given each call before its first request, and says what is to become of that. */
export function served<Request, Response>(
  definition: GrpcMethod<Request, Response>,
  begin: (call: Call<Request, Response>) => void,
): ServedMethod {
  return { definition, begin } as unknown as ServedMethod;
}

/** `Put` of `/etcdserverpb.KV/Put`. */
export function methodName(grpcPath: string): string {
  return grpcPath.slice(grpcPath.lastIndexOf('/') + 1);
}

/** `etcdserverpb.KV` of `/etcdserverpb.KV/Put`. */
export function serviceName(grpcPath: string): string {
  return grpcPath.slice(1, grpcPath.lastIndexOf('/'));
}

/** gRPC's codes as Go names them, by their numbers: `NotFound` is 5. */
export const codeNames: readonly string[] =
  `OK Canceled Unknown InvalidArgument DeadlineExceeded NotFound AlreadyExists PermissionDenied ResourceExhausted FailedPrecondition Aborted
  OutOfRange Unimplemented Internal Unavailable DataLoss Unauthenticated`.split(/\s+/);

/** Counts the calls of one method, and their messages. */
export interface CallFigures {
  /** Returns what is to be told the code with which that call has ended. */
  begin(): (code: number) => void;
  received(bytes: number): void;
  sent(bytes: number): void;
}

// --- one call

type Status = Pick<ErrorResponse, 'code' | 'message'>;

/** Before each message: whether it is packed, and its length. */
export const prefixBytes = 5;
/** A message may be 512 KiB larger than a request (etcd: grpcOverheadBytes). */
const messageBytesMax = requestBytesMax + 512 * 1024;
/** Of a status: clients refuse long headers. */
const messageLengthMax = 2000;

const responseHeaders = { ':status': 200, 'content-type': 'application/grpc' };
const withTrailers = { waitForTrailers: true, sendDate: false };
const withoutBody = { endStream: true, sendDate: false };
const nobody = (): void => undefined;

export class Call<Request = unknown, Response = unknown> {
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
  /** Unless its method takes a stream, only the first request is told. */
  onRequest: (request: Request) => void = nobody;
  /** The client has sent its last request. */
  onRequestsEnded: () => void = nobody;
  /** It has ended, however that came. */
  onEnded: () => void = nobody;
  private readonly stream: ServerHttp2Stream;
  private readonly writer: ResponseWriter;
  private readonly method: GrpcMethod<Request, Response>;
  private readonly figures: CallFigures;
  /** Null: it has ended. */
  private count: ((code: number) => void) | null;
  private deadline: NodeJS.Timeout | undefined;
  private takesRequests = true;
  /** What has come of the next request, and how much there must be before it is looked at again. */
  private pieces: Buffer[] = [];
  private piecesBytes = 0;
  private neededBytes = prefixBytes;

  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    socket: Socket,
    method: GrpcMethod<Request, Response>,
    figures: CallFigures,
    scheduler: ResponseScheduler,
  ) {
    this.writer = new ResponseWriter(scheduler, socket, stream);
    this.stream = stream;
    this.headers = headers;
    this.socket = socket;
    this.method = method;
    this.figures = figures;
    this.count = figures.begin();
    stream.on('data', (piece: Buffer) => this.onData(piece));
    stream.on('end', () => this.onDataEnded());
    const gone = (): void => this.leave(grpcCodes.CANCELLED);
    // Node closes a stream that was reset without an error only when all of it was read.
    stream.on('close', gone).on('aborted', gone);
    const ms = timeoutMsOf(headers['grpc-timeout']);
    if (ms !== null) this.deadline = setTimeout(() => this.end(deadlineExceeded), ms);
  }

  get isOpen(): boolean {
    return this.count !== null && !this.stream.closed && !this.stream.destroyed;
  }

  /** One of a stream of answers. `sent` is called when the connection has taken it, unless the call has ended by then. */
  send(response: Response, sent: () => void = nobody): void {
    if (!this.isOpen) return;
    this.sendHeaders();
    this.writer.write(response, this.chunks(response), () => this.isOpen && sent());
  }

  /** Sends the only response and ends the call. */
  answer(response: Response): void {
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

  /** After all that was sent. `status`: what went wrong. */
  end(status: Status | null = null): void {
    if (!this.isOpen) return;
    if (this.stream.headersSent) return this.close(status);
    refuse(this.stream, status);
    this.leave(status?.code ?? 0);
  }

  /** Told when the last byte has left, or the client is gone. */
  whenFlushed(then: () => void): void {
    this.stream.on('close', then);
  }

  /** While it is paused, the client can send no more than the stream's window. */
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
    this.figures.sent(length);
    const prefix = Buffer.alloc(prefixBytes);
    prefix.writeUInt32BE(length, 1);
    yield prefix;
    yield* chunks;
  }

  private framed(response: Response): Buffer {
    const message = this.method.responseSerialize(response);
    this.figures.sent(message.length);
    const bytes = Buffer.allocUnsafe(prefixBytes + message.length);
    bytes[0] = 0;
    bytes.writeUInt32BE(message.length, 1);
    bytes.set(message, prefixBytes);
    return bytes;
  }

  private close(status: Status | null, last?: Buffer): void {
    const { stream } = this;
    stream.on('wantTrailers', () => stream.sendTrailers(fieldsOf(status)));
    this.writer.end(last);
    this.leave(status?.code ?? 0);
  }

  private leave(code: number): void {
    const { count } = this;
    if (count === null) return;
    this.count = null;
    this.takesRequests = false;
    this.pieces = [];
    if (this.deadline !== undefined) clearTimeout(this.deadline);
    if (this.method.requestStream) this.stream.resume();
    count(code);
    this.onEnded();
  }

  private onData(piece: Buffer): void {
    if (!this.takesRequests) return;
    this.pieces.push(piece);
    if ((this.piecesBytes += piece.length) < this.neededBytes) return;
    let bytes = this.pieces.length === 1 ? piece : Buffer.concat(this.pieces);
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
    this.pieces = bytes.length === 0 ? [] : [bytes];
    this.piecesBytes = bytes.length;
  }

  private onMessage(isPacked: boolean, bytes: Buffer): void {
    this.takesRequests = this.method.requestStream;
    let request: Request;
    try {
      const message = isPacked ? unzipSync(bytes, { maxOutputLength: messageBytesMax }) : bytes;
      this.figures.received(message.length);
      request = this.method.requestDeserialize(message);
    } catch (error) {
      return this.end(unreadable(error));
    }
    this.onRequest(request);
  }

  private onDataEnded(): void {
    if (!this.takesRequests) return;
    if (this.method.requestStream && this.piecesBytes === 0) this.onRequestsEnded();
    else this.end({ code: grpcCodes.INTERNAL, message: 'unexpected EOF' });
  }
}

const deadlineExceeded: Status = { code: grpcCodes.DEADLINE_EXCEEDED, message: 'context deadline exceeded' };

function tooLarge(size: number | string): Status {
  const message = `grpc: received message larger than max (${size} vs. ${messageBytesMax})`;
  return { code: grpcCodes.RESOURCE_EXHAUSTED, message };
}

function unreadable(error: unknown): Status {
  if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') return tooLarge('unpacked');
  return { code: grpcCodes.INTERNAL, message: `grpc: error unmarshalling request: ${reasonOf(error)}` };
}

const unitsMs: Readonly<Record<string, number>> = { H: 3.6e6, M: 6e4, S: 1e3, m: 1, u: 1e-3, n: 1e-6 };

/** Null: none, or further off than a timer can count. */
function timeoutMsOf(header: unknown): number | null {
  const [, count, unit = ''] = (typeof header === 'string' && /^(\d{1,8})([HMSmun])$/.exec(header)) || [];
  const ms = Math.ceil(Number(count) * (unitsMs[unit] ?? 0));
  return ms < 2 ** 31 ? ms : null;
}

/** Null: all is well. A header holds printable ASCII, and neither begins nor ends with a space. */
function fieldsOf(status: Status | null): Record<string, string> {
  if (status === null) return { 'grpc-status': '0' };
  const text = status.message.slice(0, messageLengthMax);
  const escape = (found: string): string => Buffer.from(found).toString('hex').replace(/../g, '%$&');
  return { 'grpc-status': String(status.code), 'grpc-message': text.replace(/[^ -$&-~]+|^ | $/g, escape) };
}

/** Ends a call that has had no answer, in one frame. */
function refuse(stream: ServerHttp2Stream, status: Status | null, httpStatus = 200): void {
  const headers = { ...responseHeaders, ':status': httpStatus, ...fieldsOf(status) };
  stream.respond(headers, withoutBody);
}

// --- connections

/** Memory of one connection for streams and headers, in MB: thousands of watches share one. */
const sessionMemoryMb = 1024;
/** What a client may send before it hears that it was read. With HTTP/2's own 64 KiB, a large value waits sixteen times for that. */
const windowBytes = 1024 * 1024;

export class GrpcServer {
  private readonly methods = new Map<string, ServedMethod & { readonly figures: CallFigures }>();
  private readonly sessions = new Set<ServerHttp2Session>();
  private readonly streamsMax: number;
  private readonly scheduler: ResponseScheduler;

  /** `streamsMax`: calls at once on one connection. */
  constructor(
    methods: readonly ServedMethod[],
    figuresOf: (method: ServedMethod) => CallFigures,
    streamsMax: number,
    scheduler = new ResponseScheduler(),
  ) {
    this.scheduler = scheduler;
    for (const method of methods)
      this.methods.set(method.definition.path, { ...method, figures: figuresOf(method) });
    this.streamsMax = Math.min(streamsMax, 2 ** 32 - 1);
  }

  /** A connection that speaks HTTP/2, of which nothing was read yet. */
  accept(socket: Socket): void {
    const session = http2.performServerHandshake(gated(socket), {
      maxSessionMemory: sessionMemoryMb,
      settings: { maxConcurrentStreams: this.streamsMax, initialWindowSize: windowBytes },
    });
    this.sessions.add(session);
    session.on('connect', () => session.destroyed || session.setLocalWindowSize(windowBytes));
    session.on('close', () => this.sessions.delete(session));
    // Whatever it is, it has ended this connection and no other.
    session.on('error', nobody);
    session.on('stream', (stream, headers) => this.onStream(stream, headers, socket));
  }

  private onStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, socket: Socket): void {
    stream.on('error', nobody);
    // Taken back in the packet in which it came.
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
    else method.begin(new Call(stream, headers, socket, method.definition, method.figures, this.scheduler));
  }

  private unknown(path: string): Status {
    const service = serviceName(path);
    const isKnown = [...this.methods.keys()].some((each) => serviceName(each) === service);
    const what = isKnown ? `method ${methodName(path)} for service` : 'service';
    return { code: grpcCodes.UNIMPLEMENTED, message: `unknown ${what} ${service}` };
  }

  /** Tells all clients to begin no more calls; a connection ends with its last one. */
  drain(): void {
    for (const session of this.sessions) session.close();
  }

  destroy(): void {
    for (const session of this.sessions) session.destroy();
  }
}
