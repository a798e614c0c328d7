/**
 * Adapts Node's HTTP and HTTP/2 modules, and with them gRPC, for simulated processes. Their code runs
 * unmodified, except for these changes:
 *
 * - HTTP/2 pings are timed with the virtual clock. net/bindings.ts has the other uses of time.
 * - Each process gets its own connection pools.
 * - Each outgoing call is recorded in the trace.
 */
import { subscribe } from 'node:diagnostics_channel';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import type { Socket } from 'node:net';
import type { statusNames } from '../../trace/kinds.ts';
import { dispositionOf, isGrpcRejection } from '../../trace/served.ts';
import { requireInternal } from './internals.ts';
import { type Callback, current, currentOrNone, replace } from './process.ts';
import type { CallFacts, HeaderList } from '../../run/world/recorder.ts';

/**
 * Describes a gRPC call for the timeline: its response if one is given, and otherwise its request. Returns
 * null if it cannot decode the message.
 */
export type GrpcDescriber = (path: string, request: Buffer, response?: Buffer) => string | null;

interface EndCall {
  (status: (typeof statusNames)[number], description: string, isRejected?: boolean): void;
  /** Called when the call ends. */
  onEnd?: () => void;
  /** Reports facts about the call to the run's recorder. Absent if there is none. */
  addFacts?: (facts: CallFacts) => void;
}

let callCount = 0;
const descriptionLengthMax = 200;

/**
 * Records the start of an outgoing call in the trace. Returns a function that records the call's end, and
 * that ignores all but its first invocation.
 */
function beginCall(description: string): EndCall {
  const {
    system: { send },
    spec,
  } = current();
  const key = ++callCount;
  let isPending = true;
  send.beginOperation(key, description.slice(0, descriptionLengthMax));
  const end: EndCall = (status, result, isRejected = false) => {
    if (!isPending) return;
    isPending = false;
    const text = result.slice(0, descriptionLengthMax);
    send.endOperation(key, status, text, isRejected);
    end.onEnd?.();
    end.addFacts?.({ outcome: { status, text } });
  };
  if (spec.capture === undefined) return end;
  send.beginCall(key);
  end.addFacts = (facts) => send.addCallFacts(key, facts);
  end.addFacts({ description: description.slice(0, descriptionLengthMax) });
  return end;
}

/** Tells the recorder which connection carries an HTTP/1 call. */
function linkToSocket({ addFacts }: EndCall, socket: Socket | null): void {
  if (addFacts === undefined) return;
  const link = (): void => addFacts({ port: socket?.localPort ?? '' });
  if (socket?.connecting === true) socket.once('connect', link);
  else link();
}

/** Tells the recorder which stream carries an HTTP/2 call, and its headers. */
function linkToStream({ addFacts }: EndCall, stream: http2.ClientHttp2Stream): void {
  if (addFacts === undefined) return;
  const listOf = (headers: object): HeaderList =>
    Object.entries(headers).map(([name, value]) => [name, String(value)]);
  const link = (): void =>
    addFacts({
      port: stream.session?.socket.localPort ?? '',
      stream: stream.id ?? 0,
      requestHeaders: listOf(stream.sentHeaders),
    });
  if (stream.pending) stream.once('ready', link);
  else link();
  const onHeaders = (headers: object): void => addFacts({ responseHeaders: listOf(headers) });
  stream.on('response', onHeaders).on('trailers', onHeaders);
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

function endByStatus(end: EndCall | undefined, status: number | undefined): void {
  if (status === undefined) end?.('unknown', 'no response');
  else end?.(status < 400 ? 'ok' : 'fail', String(status), dispositionOf(null, status) === 'rejected');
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
  const onAbort = (): void =>
    end('unknown', signal.reason instanceof Error ? signal.reason.message : 'aborted');
  signal.addEventListener('abort', onAbort);
  end.onEnd = () => signal.removeEventListener('abort', onAbort);
}

function installHttp(): void {
  observe('http.client.request.start', ({ request }) => {
    const end = beginCall(
      `${request.method} ${String(request.getHeader('host') ?? request.host)}${request.path}`,
    );
    linkToSocket(end, request.socket);
    request.once('close', () => endByStatus(end, request.res?.statusCode));
  });
  const fetches = new WeakMap<object, EndCall>();
  observe('undici:request:create', ({ request }) => {
    const end = beginCall(
      `${request.method} ${String(request.origin).replace(/^\w+:\/\//, '')}${request.path}`,
    );
    if (request.upgrade) end('ok', 'upgrade requested');
    else if (fetchSignal instanceof AbortSignal) endOnAbort(end, fetchSignal);
    fetches.set(request, end);
  });
  observe('undici:client:sendHeaders', ({ request, socket }) => {
    const end = fetches.get(request);
    if (end !== undefined) linkToSocket(end, socket);
  });
  observe('undici:request:headers', ({ request, response }) =>
    endByStatus(fetches.get(request), response.statusCode),
  );
  observe('undici:request:error', ({ request, error }) =>
    fetches.get(request)?.(error?.code === 'ECONNREFUSED' ? 'fail' : 'unknown', String(error?.message)),
  );
  // `http.globalAgent` forwards to `_http_agent`.
  installGlobalAgent(requireInternal('_http_agent') as object, http.Agent);
  installGlobalAgent(https, https.Agent);
}

/** Gives each process a `globalAgent` of its own, which it may replace. */
function installGlobalAgent(holder: object, Agent: typeof http.Agent): void {
  const original: unknown = Reflect.get(holder, 'globalAgent');
  const slotOf = () => ({ agent: new Agent({ keepAlive: true, scheduling: 'lifo', timeout: 5000 }) });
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
  replace(session, 'ping', (ping) => (...args: unknown[]) => {
    const [then, sentMs] = [args.pop() as Callback, process.uptimeMs];
    const onPingAck: Callback = (error, _, payload) => then(error, process.uptimeMs - sentMs, payload);
    return ping.call(session, args[0] ?? Buffer.alloc(8), onPingAck);
  });
  return session;
}

function installHttp2(describe: GrpcDescriber): void {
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
  replace(http2, 'connect', (connect) => (...args: unknown[]) => {
    const session = connect(...args) as http2.ClientHttp2Session;
    adopt(session);
    replace(session, 'request', (request) => (...given: unknown[]) => {
      const stream = request.apply(session, given) as http2.ClientHttp2Stream;
      if (String(stream.sentHeaders['content-type']).startsWith('application/grpc'))
        followGrpc(stream, describe);
      else {
        const {
          ':method': method,
          ':authority': host,
          ':path': path,
        } = stream.sentHeaders as Record<string, string>;
        const end = beginCall(`${method} ${host}${path}`);
        linkToStream(end, stream);
        stream.once('response', (headers) => endByStatus(end, headers[':status']));
        stream.once('close', () => endByStatus(end, undefined));
      }
      return stream;
    });
    return session;
  });
}

/**
 * gRPC codes after which the call may have taken effect: Canceled, Unknown, DeadlineExceeded and Unavailable.
 */
const indefiniteCodes = new Set(['1', '2', '4', '14']);

/**
 * Records a gRPC call in the trace, from its first request message to its first response message. Recording a
 * long-lived stream until its end would fill the process's whole row on the timeline.
 */
function followGrpc(stream: http2.ClientHttp2Stream, describe: GrpcDescriber): void {
  const path = String(stream.sentHeaders[':path']);
  let end: EndCall | undefined;
  let requestBytes: Buffer;
  const once = (name: 'write' | 'push', onBytes: (bytes: Buffer) => unknown): void => {
    stream[name] = (...args: unknown[]): boolean => {
      stream[name] = Object.getPrototypeOf(stream)[name];
      if (args[0] !== null) onBytes(args[0] as Buffer);
      return Reflect.apply(stream[name], stream, args) as boolean;
    };
  };
  once('write', (bytes) => {
    end = beginCall(describe(path, (requestBytes = bytes)) ?? path.replace(/^.*\.|^\//, ''));
    linkToStream(end, stream);
  });
  once('push', (bytes) => end?.('ok', describe(path, requestBytes, bytes) ?? 'ok'));
  const onStatus = ({
    'grpc-status': code,
    'grpc-message': message = '',
  }: {
    'grpc-status'?: string;
    'grpc-message'?: string;
  }): void => {
    if (code !== undefined)
      end?.(
        code === '0' ? 'ok' : indefiniteCodes.has(code) ? 'unknown' : 'fail',
        message.replaceAll('%20', ' '),
        isGrpcRejection(Number(code)),
      );
  };
  stream
    .on('response', onStatus)
    .on('trailers', onStatus)
    .on('close', () => end?.('unknown', 'no response'));
}

export function installCalls(describeGrpc: GrpcDescriber): void {
  installHttp();
  installHttp2(describeGrpc);
}
