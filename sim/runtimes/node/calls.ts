/**
 * Adapts Node's HTTP and HTTP/2 modules, and with them gRPC, for simulated processes. Their code runs
 * unmodified, except for these changes:
 *
 * - Each process gets its own connection pools.
 * - Each outgoing call is recorded in the trace. The wire alone would not show a call that gets no
 *   connection, or the client's error. Decoding is left to the simulation's thread.
 */
import { subscribe } from 'node:diagnostics_channel';
import http from 'node:http';
import http2 from 'node:http2';
import type { Socket } from 'node:net';
import { promisify } from 'node:util';
import { isUint8Array } from 'node:util/types';
import { grpcPathOf } from '../../protocols/grpc.ts';
import type { HeaderList } from '../../protocols/hpack.ts';
import { defineBuiltin } from './builtins.ts';
import { instantiateBuiltin, requireInternal } from './internals.ts';
import { type Callback, current, currentOrNone, replace } from './process.ts';
import type { CallOutcome } from './system_calls.ts';

interface EndCall {
  (outcome: CallOutcome): void;
  /** Identifies the call in system calls. */
  readonly key: number;
  /** Called when the call ends. */
  onEnd?: () => void;
}

let callCount = 0;

/** Records the start of a call in the trace. Returns a function whose first invocation records its end. */
export function beginCall(description: string): EndCall {
  const { send } = current().system;
  const key = ++callCount;
  send.beginCall(key, description);
  const finish = (outcome: CallOutcome): void => {
    send.endCall(key, outcome);
    end.onEnd?.();
  };
  const end: EndCall = Object.assign(finish, { key });
  return end;
}

/** Asks the handle, because `socket.localPort` would leave a cache on the socket. */
function localPortOf(socket: Socket | null | undefined): number | '' {
  const address: { port?: number } = {};
  (socket as { _handle?: { getsockname?(into: object): number } } | null)?._handle?.getsockname?.(address);
  return address.port ?? '';
}

/**
 * Tells the recorder which connection carries an HTTP/1 call. A run without a recorder adds the listener
 * too, because a program may print the socket.
 */
export function linkToSocket(key: number, socket: Socket | null): void {
  const { system, spec } = current();
  const link = (): void => {
    if (spec.capture !== undefined) system.send.linkCall(key, { port: localPortOf(socket) });
  };
  if (socket?.connecting === true) socket.once('connect', link);
  else link();
}

/** Tells the recorder which stream carries an HTTP/2 call. */
function linkToStream(key: number, stream: http2.ClientHttp2Stream): void {
  const { system, spec } = current();
  const link = (): void => {
    if (spec.capture === undefined) return;
    system.send.linkCall(key, { port: localPortOf(stream.session?.socket), stream: stream.id ?? 0 });
  };
  if (stream.pending) stream.once('ready', link);
  else link();
}

interface FetchMessage {
  readonly request: {
    readonly method: string;
    readonly origin: string | URL;
    readonly path: string;
    readonly upgrade: string | null;
  };
}

/** The messages that Node and undici publish, by diagnostics channel. */
interface Diagnostics {
  'http.client.request.start': {
    readonly request: http.ClientRequest & { readonly res?: http.IncomingMessage };
  };
  'http.client.response.finish': { readonly request: object; readonly response: http.IncomingMessage };
  'undici:request:create': FetchMessage;
  'undici:client:sendHeaders': FetchMessage & { readonly socket: Socket };
  'undici:request:headers': FetchMessage & { readonly response: { readonly statusCode: number } };
  'undici:request:error': FetchMessage & { readonly error?: NodeJS.ErrnoException };
}

function observe<Name extends keyof Diagnostics>(
  name: Name,
  listener: (message: Diagnostics[Name]) => void,
): void {
  subscribe(name, (message) => listener(message as Diagnostics[Name]));
}

/** Returns the outcome of an HTTP call from its connection's error, or from the reason of an abort. */
export function outcomeOfError(error: unknown): CallOutcome {
  if (!(error instanceof Error)) return { status: 'unknown', text: 'aborted' };
  const { code, message } = error as NodeJS.ErrnoException;
  return { status: code === 'ECONNREFUSED' ? 'fail' : 'unknown', text: message };
}

/** The signal of the `fetch` that is being called. undici creates its request before that call returns. */
let fetchSignal: unknown;

/** Wraps `fetch`, so that an abort ends its call. undici reports one only once it has a connection. */
export function withAbortTracing(original: typeof fetch): typeof fetch {
  return function fetch(input, ...rest) {
    fetchSignal = rest[0]?.signal ?? (Object(input) as Partial<Request>).signal;
    try {
      return original(input, ...rest);
    } finally {
      fetchSignal = undefined;
    }
  };
}

function endOnAbort(end: EndCall, signal: AbortSignal): void {
  const onAbort = (): void => end(outcomeOfError(signal.reason));
  signal.addEventListener('abort', onAbort);
  end.onEnd = () => signal.removeEventListener('abort', onAbort);
}

function installHttp(): void {
  const testRequests = new WeakMap<object, EndCall>();
  observe('http.client.request.start', ({ request }) => {
    const end = beginCall(
      `${request.method} ${String(request.getHeader('host') ?? request.host)}${request.path}`,
    );
    linkToSocket(end.key, request.socket);
    request.once('close', () => end(request.res?.statusCode));
    // A test can end, and its process exit, before the request closes.
    if ('test' in current().spec.executable) testRequests.set(request, end);
  });
  observe('http.client.response.finish', ({ request, response }) =>
    testRequests.get(request)?.(response.statusCode),
  );
  const fetches = new WeakMap<object, EndCall>();
  observe('undici:request:create', ({ request }) => {
    const end = beginCall(
      `${request.method} ${String(request.origin).replace(/^\w+:\/\//, '')}${request.path}`,
    );
    if (request.upgrade) end({ status: 'ok', text: 'upgrade requested' });
    else if (fetchSignal instanceof AbortSignal) endOnAbort(end, fetchSignal);
    fetches.set(request, end);
  });
  observe('undici:client:sendHeaders', ({ request, socket }) => {
    const end = fetches.get(request);
    if (end !== undefined) linkToSocket(end.key, socket);
  });
  observe('undici:request:headers', ({ request, response }) => fetches.get(request)?.(response.statusCode));
  observe('undici:request:error', ({ request, error }) => fetches.get(request)?.(outcomeOfError(error)));
  installGlobalAgent();
  const { maxHeaderSize } = http;
  Object.defineProperty(http, 'maxHeaderSize', {
    get: () => currentOrNone()?.httpHeaderBytesMax ?? maxHeaderSize,
  });
  // `https` numbers the TLS options that it has seen, and the numbers show in the names of its pools.
  defineBuiltin('https', ({ api }) => instantiateBuiltin('https', { process: api }) as object);
}

/** Gives each process a `globalAgent` of its own, which it may replace. */
function installGlobalAgent(): void {
  // `http.globalAgent` forwards to this module.
  const holder = requireInternal('_http_agent') as object;
  const original: unknown = Reflect.get(holder, 'globalAgent');
  const slotOf = () => ({ agent: new http.Agent({ keepAlive: true, scheduling: 'lifo', timeout: 5000 }) });
  Object.defineProperty(holder, 'globalAgent', {
    get: () => currentOrNone()?.own(slotOf).agent ?? original,
    set(agent: http.Agent) {
      Object.assign(currentOrNone()?.own(slotOf) ?? {}, { agent });
    },
  });
}

// --- HTTP/2

function adopt(session: http2.Http2Session): http2.Http2Session {
  const process = current();
  process.idleIterations = 3;
  const leftover = (): void => session.destroy();
  process.cleanups.add(leftover);
  session.once('close', () => process.cleanups.delete(leftover));
  return session;
}

function installHttp2(): void {
  for (const name of ['createServer', 'createSecureServer'])
    replace(
      http2,
      name,
      (create) =>
        (...args: unknown[]) =>
          (create(...args) as http2.Http2Server).on('session', adopt),
    );
  replace(
    http2,
    'performServerHandshake',
    (perform) =>
      (...args: unknown[]) =>
        adopt(perform(...args) as http2.Http2Session),
  );
  const connect = (real: Callback, args: unknown[]): http2.ClientHttp2Session => {
    const session = real(...args) as http2.ClientHttp2Session;
    adopt(session);
    replace(session, 'request', (request) => (...given: unknown[]) => {
      const stream = request.apply(session, given) as http2.ClientHttp2Stream;
      const grpcPath = grpcPathOf(listOf(stream.sentHeaders));
      if (grpcPath === undefined) followHttp2(stream);
      else followGrpc(stream, grpcPath);
      return stream;
    });
    return session;
  };
  replace(http2, 'connect', (real) =>
    Object.assign((...args: unknown[]) => connect(real, args), {
      [promisify.custom]: (authority: unknown, options: unknown) =>
        new Promise((resolve, reject) => {
          const onConnect = (): void => resolve(session.off('error', reject));
          const session = connect(real, [authority, options, onConnect]).once('error', reject);
        }),
    }),
  );
}

const listOf = (headers: object): HeaderList =>
  Object.entries(headers).map(([name, value]) => [name, String(value)]);

function followHttp2(stream: http2.ClientHttp2Stream): void {
  const {
    ':method': method,
    ':authority': host,
    ':path': path,
  } = stream.sentHeaders as Record<string, string>;
  const end = beginCall(`${method} ${host}${path}`);
  linkToStream(end.key, stream);
  stream.once('response', (headers) => end(headers[':status']));
  stream.once('close', () => end(undefined));
}

/** Passes a gRPC stream's bytes and headers to a `TracedGrpcStream`. */
function followGrpc(stream: http2.ClientHttp2Stream, path: string): void {
  const { send } = current().system;
  const key = ++callCount;
  send.openGrpc(key, path);
  linkToStream(key, stream);
  for (const name of ['write', 'end', 'push'] as const) {
    const report = name === 'push' ? send.readGrpc : send.writeGrpc;
    stream[name] = (...args: unknown[]) => {
      const [data, encoding] = args;
      const bytes = typeof data === 'string' ? Buffer.from(data, encoding as BufferEncoding) : data;
      // The batch is sent later, and the program may reuse its buffer by then.
      if (isUint8Array(bytes)) report(key, new Uint8Array(bytes));
      return Object.getPrototypeOf(stream)[name].apply(stream, args);
    };
  }
  const onHeaders = (headers: object): void => send.readGrpcHeaders(key, listOf(headers));
  stream
    .on('response', onHeaders)
    .on('trailers', onHeaders)
    .on('close', () => send.endCall(key, undefined));
}

export function installCalls(): void {
  installHttp();
  installHttp2();
}
