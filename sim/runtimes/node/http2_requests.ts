/**
 * Follows the handlers of HTTP/2 requests and of unary gRPC calls. The bytes do not show whether those hang:
 * a client's timeout resets the stream, grpc-js ends a call at its deadline by itself, and a unary call looks
 * like a stream, which may stay open.
 */
import { subscribe } from 'node:diagnostics_channel';
import type { EventEmitter } from 'node:events';
import type { Http2ServerRequest, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { RequestLine } from '../../run/machines/request_tap.ts';
import { Departure } from './departures.ts';
import { type Callback, current, replace } from './process.ts';

/** The argument of a handler of grpc-js. */
interface UnaryCall extends EventEmitter {
  getPeer(): string;
  getHost?(): string;
}

const countOf = (): { requests: number } => ({ requests: 0 });
const servers = new WeakSet<object>();
/** The objects of Node's compatibility API and its own listeners for `close`, by their stream. */
const exchanges = new WeakMap<object, readonly [EventEmitter, EventEmitter, unknown[]]>();

/** Lists a request of the client at `peer`, and returns its key. */
function begin(line: RequestLine, peer: string): string {
  const process = current();
  const key = `stream ${++process.own(countOf).requests}`;
  process.system.send.followRequest(key, line, /\d+(?:\.\d+){3}/.exec(peer)?.[0] ?? '127.0.0.1');
  return key;
}

/** Makes each HTTP/2 server follow its streams. */
export function installHttp2Requests(): void {
  subscribe('net.server.socket', (message) => {
    const { server } = (message as { readonly socket: { readonly server?: object } }).socket;
    if (server === undefined || !('updateSettings' in server) || servers.has(server)) return;
    servers.add(server);
    replace(server, 'emit', (emit) => (...args: unknown[]) => {
      const [name, first, second] = args;
      if (name === 'stream') followStream(first as ServerHttp2Stream, second as IncomingHttpHeaders);
      else if (name === 'request' && 'stream' in (first as object)) {
        const request = first as Http2ServerRequest;
        exchanges.set(request.stream, [request, second as EventEmitter, request.listeners('close')]);
      }
      return emit.apply(server, args);
    });
  });
}

/** Its request is awaited only once the client has left. Until then, the client's own wait shows a hang. */
function followStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
  const { ':method': method = '', ':path': target = '', ':authority': authority = '' } = headers;
  if (method === 'CONNECT' || headers['content-type']?.startsWith('application/grpc') === true) return;
  const { send } = current().system;
  const socket: Socket | undefined = stream.session?.socket;
  const key = begin({ method, target, authority }, socket?.remoteAddress ?? '');
  let isEndedByProgram = false;
  let hasAborted = false;
  let departure: Departure | undefined;
  for (const name of ['close', 'destroy'])
    replace(stream, name, (original) => (...args: unknown[]) => {
      // Node calls these too when it has lost the connection.
      isEndedByProgram ||= !hasAborted && stream.session?.destroyed === false && socket?.writable === true;
      return original.apply(stream, args);
    });
  const isAwaited = (): boolean => {
    const type = stream.headersSent ? stream.sentHeaders['content-type'] : headers.accept;
    const isRead = stream.endAfterHeaders || stream.readableEnded;
    return isRead && !isEndedByProgram && !String(type).startsWith('text/event-stream');
  };
  replace(stream, 'emit', (emit) => (...args: unknown[]) => {
    const run = (): unknown => emit.apply(stream, args);
    // Node emits this only if the response has not ended.
    if (args[0] === 'aborted' && isAwaited()) departure = depart(stream, key);
    hasAborted ||= args[0] === 'aborted';
    const result = departure === undefined ? run() : departure.notify(run);
    if (args[0] !== 'close') return result;
    if (departure === undefined) send.endFollowedRequest(key, !hasAborted);
    else {
      // Until now, Node itself has used the stream.
      departure.watch(stream);
      departure.watchWrites(stream);
    }
    return result;
  });
}

function depart(stream: ServerHttp2Stream, key: string): Departure {
  const departure = new Departure(key);
  const exchange = exchanges.get(stream);
  const listeners =
    exchange?.[0].listenerCount('aborted') ?? stream.listenerCount('aborted') + stream.listenerCount('close');
  if (listeners > 0) departure.end();
  else if (exchange !== undefined) departure.watchExchange(...exchange);
  return departure;
}

/** Extends the class `Server` of grpc-js, so that a unary call is open until its handler calls back. */
export function followGrpcServer({ Server }: { readonly Server: { readonly prototype: object } }): void {
  replace(
    Server.prototype,
    'register',
    (register) =>
      function (this: object, path: string, handler: Callback, ...rest: unknown[]) {
        return register.call(this, path, rest[2] === 'unary' ? followUnary(path, handler) : handler, ...rest);
      },
  );
}

function followUnary(target: string, handler: Callback) {
  return function (this: unknown, call: UnaryCall, respond: Callback): unknown {
    const { send } = current().system;
    const key = begin({ method: 'POST', target, authority: call.getHost?.() ?? '' }, call.getPeer());
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
      send.endFollowedRequest(key, true);
    };
    send.awaitRequest(key, true);
    replace(call, 'emit', (emit) => (...args: unknown[]) => {
      if (args[0] === 'cancelled' && !hasEnded) {
        const departure = new Departure(key);
        if (call.listenerCount('cancelled') > 0) departure.end();
        else departure.watch(call, ['cancelled']);
      }
      return emit.apply(call, args);
    });
    try {
      return handler.call(this, call, (...args: unknown[]) => (end(), respond(...args)));
    } catch (error) {
      // grpc-js responds with the error.
      end();
      throw error;
    }
  };
}
