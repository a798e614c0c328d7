/**
 * Follows an HTTP/1 request whose client has left before the end of its response. Node then closes the
 * connection at once, so the bytes no longer show whether the handler hangs (run/machines/request_tap.ts).
 * departures.ts decides that.
 */
import { subscribe } from 'node:diagnostics_channel';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Departure } from './departures.ts';
import { type Callback, current, replace } from './process.ts';
import { socketIdOf } from './timer_reports.ts';

interface ServerSocket extends Socket {
  /** The response that is being written. */
  readonly _httpMessage?: ServerResponse | null;
}

const departureEvents = ['end', 'close'];

const connections = new WeakMap<Socket, Connection>();

/** A connection that has carried a request. */
class Connection {
  private readonly process = current();
  private readonly socket: ServerSocket;
  /** The socket's listeners from before the latest request. */
  private earlierListeners: unknown[] = [];
  private isClosing = false;
  private departure: Departure | undefined;

  constructor(socket: ServerSocket) {
    this.socket = socket;
    replace(socket, 'emit', (emit) => (...args: unknown[]) => {
      const isDeparture = args[0] === 'error' || departureEvents.includes(args[0] as string);
      const result = isDeparture ? this.notify(emit, args) : emit.apply(socket, args);
      // Until now, Node itself has used the socket.
      if (args[0] === 'close') this.departure?.watch(socket);
      return result;
    });
    replace(
      socket,
      '_destroy',
      (destroy) =>
        (...args: unknown[]) =>
          this.notify(destroy, args),
    );
  }

  onRequest(): void {
    this.earlierListeners = this.listeners;
  }

  private get listeners(): { readonly name: string }[] {
    return departureEvents.flatMap((name) => this.socket.listeners(name));
  }

  /** Runs a step of the connection's end. */
  private notify(step: Callback, args: unknown[]): unknown {
    if (!this.isClosing) this.keepRequest();
    this.isClosing = true;
    const run = (): unknown => step.apply(this.socket, args);
    return this.departure === undefined ? run() : this.departure.notify(run);
  }

  private keepRequest(): void {
    const { _httpMessage: response } = this.socket;
    const id = socketIdOf(this.socket);
    if (id === undefined || !response || response.writableEnded || response.destroyed) return;
    this.process.system.send.keepRequestOpen(id);
    this.departure = new Departure(id);
    if (this.listensForDeparture(response.req, response)) this.departure.end();
    else this.departure.watchExchange(response.req, response);
  }

  private listensForDeparture(request: IncomingMessage, response: ServerResponse): boolean {
    // A handler that waits for the end of the body never gets it now.
    const requestEvents = request.destroyed ? [] : ['aborted', 'end', 'error'];
    if (requestEvents.some((name) => request.listenerCount(name) > 0)) return true;
    const added = this.listeners.filter(
      (listener) => !this.earlierListeners.includes(listener) && listener.name !== 'onServerResponseClose',
    );
    // The package on-finished, as in morgan, pairs the response's `finish` with the socket's `close`.
    return added.length > (Reflect.get(response, '__onFinished') ? 1 : 0);
  }
}

/** Makes each HTTP server follow the requests that their clients abandon. */
export function installAbandonedRequests(): void {
  subscribe('http.server.request.start', (message) => {
    const { socket } = message as { readonly socket: Socket };
    const connection = connections.get(socket) ?? new Connection(socket);
    connections.set(socket, connection);
    connection.onRequest();
  });
}
