/**
 * Follows the handlers of HTTP/2 requests and of grpc-js once their client has left, when the bytes no longer
 * show whether they hang (run/machines/http2_request_tap.ts). departures.ts decides that.
 */
import { subscribe } from 'node:diagnostics_channel';
import type { EventEmitter } from 'node:events';
import type { Http2ServerRequest, Http2Session, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { Departure } from './departures.ts';
import { type Callback, current, replace } from './process.ts';
import { socketIdOf } from './timer_reports.ts';

/** A link in the chain of interceptors of grpc-js. The last one has the stream. */
interface InterceptedCall {
  readonly nextCall?: InterceptedCall;
  readonly stream?: ServerHttp2Stream;
}

/** The argument of a handler of grpc-js. It is a writable stream if the response is a stream. */
interface GrpcCall extends EventEmitter {
  readonly call: InterceptedCall;
  readonly writableEnded?: boolean;
}

/** The events by which a handler of grpc-js learns that its call is over. */
const grpcEndEvents = ['cancelled', 'close', 'drain'];

const stateOf = () => ({ requests: 0, servesGrpcJs: false });
/** The id of the socket of each session. */
const socketIds = new WeakMap<object, number | undefined>();
const servers = new WeakSet<object>();
/** The objects of Node's compatibility API and its own listeners for `close`, by their stream. */
const exchanges = new WeakMap<object, readonly [EventEmitter, EventEmitter, unknown[]]>();

/** Starts to follow the handler of a stream, and returns its key. */
function begin({ session, id }: ServerHttp2Stream, isUnary: boolean): string {
  const process = current();
  const key = `stream ${++process.own(stateOf).requests}`;
  const socket = session && socketIds.getOrInsertComputed(session, () => socketIdOfSession(session));
  if (socket !== undefined && id !== undefined) process.system.send.followStream(key, socket, id, isUnary);
  return key;
}

/** Node wraps a socket without a native handle in another one. */
function socketIdOfSession({ socket }: Http2Session): number | undefined {
  return socketIdOf(socket) ?? socketIdOf(Reflect.get(socket, 'stream'));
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

function followStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
  const process = current();
  const isGrpc = headers['content-type']?.startsWith('application/grpc') === true;
  if (headers[':method'] === 'CONNECT' || (isGrpc && process.own(stateOf).servesGrpcJs)) return;
  const { send } = process.system;
  const socket: Socket | undefined = stream.session?.socket;
  const key = begin(stream, false);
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

/** Extends the class `Server` of grpc-js, so that a call is open until its handler ends it. */
export function followGrpcServer({ Server }: { readonly Server: { readonly prototype: object } }): void {
  replace(
    Server.prototype,
    'register',
    (register) =>
      function (this: object, path: string, handler: Callback, ...rest: unknown[]) {
        current().own(stateOf).servesGrpcJs = true;
        return register.call(this, path, followHandler(handler, rest[2] === 'unary'), ...rest);
      },
  );
}

function streamOf({ nextCall, stream }: InterceptedCall): ServerHttp2Stream | undefined {
  return nextCall === undefined ? stream : streamOf(nextCall);
}

/** A handler gets `respond` unless its response is a stream. */
function followHandler(handler: Callback, isUnary: boolean) {
  return function (this: unknown, call: GrpcCall, ...callbacks: [respond?: Callback]): unknown {
    const stream = streamOf(call.call);
    if (stream === undefined) return handler.call(this, call, ...callbacks);
    const { send } = current().system;
    const key = begin(stream, isUnary);
    const [respond] = callbacks;
    let hasEnded = false;
    let isCancelled = false;
    const end = (): void => {
      hasEnded = true;
      send.endFollowedRequest(key, !isCancelled);
    };
    replace(call, 'emit', (emit) => (...args: unknown[]) => {
      const run = (): unknown => emit.apply(call, args);
      if (args[0] !== 'cancelled' || isCancelled) return run();
      // grpc-js also emits this once it has sent the status.
      if (call.writableEnded === true) end();
      isCancelled = true;
      if (hasEnded) return run();
      const departure = new Departure(key);
      if (grpcEndEvents.some((name) => call.listenerCount(name) > 0)) departure.end();
      else departure.watch(call, ['cancelled', 'closed', 'destroyed', 'writable']);
      if (respond === undefined) departure.watchWrites(call);
      // grpc-js destroys the stream next, which is not the handler's doing.
      if ('destroy' in call)
        replace(
          call,
          'destroy',
          (destroy) =>
            (...own: unknown[]) =>
              departure.notify(() => destroy.apply(call, own)),
        );
      return run();
    });
    try {
      if (respond === undefined) return handler.call(this, call);
      return handler.call(this, call, (...args: unknown[]) => (end(), respond(...args)));
    } catch (error) {
      // grpc-js responds with the error.
      end();
      throw error;
    }
  };
}
