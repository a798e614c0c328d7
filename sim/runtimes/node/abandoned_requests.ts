/**
 * Follows a request whose client has left before the end of its response. Node then closes the connection at
 * once, so the bytes no longer show whether the handler hangs (run/machines/request_tap.ts).
 *
 * A correct handler need not call `end` for a client that is gone. So the request stays open only for as long
 * as the program takes no notice of it. It takes notice in one of these ways:
 *
 *     it uses the request or the response again   `response.end()`, or Koa's test of `writableEnded`
 *     it listens for the departure                `response.on('close', cancel)`, or `pipe`
 *     the departure cancels a timer               a timeout that would have ended the request
 *
 * A listener that also runs when the response finishes, as a logger's does, is not one for the departure. Nor
 * does a plain `write` count, because a heartbeat may go on for a response that never ends.
 */
import { subscribe } from 'node:diagnostics_channel';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { loopOf } from './event_loop.ts';
import type { SocketInfo } from './network_calls.ts';
import { type Callback, current, replace } from './process.ts';

interface Handle {
  readonly socket?: SocketInfo | null;
  /** The handle beneath that of a TLS socket. */
  readonly _parent?: Handle;
}

interface ServerSocket extends Socket {
  readonly _handle?: Handle | null;
  /** The response that is being written. */
  readonly _httpMessage?: ServerResponse | null;
}

/** The members through which a handler responds, reads its request, or tests for its client. */
const usedMembers = [
  'aborted',
  'closed',
  'destroy',
  'destroyed',
  'end',
  'finished',
  'headersSent',
  'on',
  'readable',
  'socket',
  'writableEnded',
];
const departureEvents = ['end', 'close'];

const connections = new WeakMap<Socket, Connection>();

/** A connection that has carried a request. */
class Connection {
  private readonly process = current();
  private readonly socket: ServerSocket;
  /** The socket's listeners from before the latest request. */
  private earlierListeners: unknown[] = [];
  private isClosing = false;
  /** Whether the socket's listeners are running. Node's own use the request too. */
  private isNotifying = false;
  private isWriting = false;
  /** Set while a request is kept open. */
  private endRequest: (() => void) | undefined;

  constructor(socket: ServerSocket) {
    this.socket = socket;
    replace(socket, 'emit', (emit) => (...args: unknown[]) => {
      const isDeparture = args[0] === 'error' || departureEvents.includes(args[0] as string);
      return isDeparture ? this.notify(emit, args) : emit.apply(socket, args);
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
    if (this.endRequest === undefined || this.isNotifying) return step.apply(this.socket, args);
    const timers = this.process.own(loopOf).armed;
    this.isNotifying = true;
    try {
      return step.apply(this.socket, args);
    } finally {
      this.isNotifying = false;
      if (timers.some(({ _destroyed }) => _destroyed)) this.endRequest?.();
    }
  }

  private keepRequest(): void {
    const { _handle: handle, _httpMessage: response } = this.socket;
    const id = (handle?._parent ?? handle)?.socket?.id;
    if (id === undefined || !response || response.writableEnded || response.destroyed) return;
    if (this.listensForDeparture(response.req, response)) return;
    const { send } = this.process.system;
    const onUse = (): void => void (this.isNotifying || this.isWriting || this.endRequest?.());
    const restores = [response.req, response].flatMap((each) =>
      usedMembers.filter((name) => name in each).map((name) => watchMember(each, name, onUse)),
    );
    replace(response, 'write', (write) => (...args: unknown[]) => {
      // A callback gets the error of the closed connection.
      this.isWriting = typeof args.at(-1) !== 'function';
      try {
        return write.apply(response, args);
      } finally {
        this.isWriting = false;
      }
    });
    send.keepRequestOpen(id);
    this.endRequest = () => {
      this.endRequest = undefined;
      for (const restore of restores) restore();
      send.endKeptRequest(id);
    };
  }

  private listensForDeparture(request: IncomingMessage, response: ServerResponse): boolean {
    const onFinish = response.listeners('finish');
    if (response.listeners('close').some((listener) => !onFinish.includes(listener))) return true;
    // A handler that waits for the end of the body never gets it now.
    const requestEvents = request.destroyed ? [] : ['aborted', 'close', 'end', 'error'];
    if (requestEvents.some((name) => request.listenerCount(name) > 0)) return true;
    const added = this.listeners.filter(
      (listener) => !this.earlierListeners.includes(listener) && listener.name !== 'onServerResponseClose',
    );
    // The package on-finished, as in morgan, pairs the response's `finish` with the socket's `close`.
    return added.length > (Reflect.get(response, '__onFinished') ? 1 : 0);
  }
}

/** Calls `onUse` whenever a member is read. Returns the function that stops that. */
function watchMember(holder: object, name: string, onUse: () => void): () => void {
  let own = Object.getOwnPropertyDescriptor(holder, name);
  const restore = (): void =>
    void (own === undefined
      ? Reflect.deleteProperty(holder, name)
      : Reflect.defineProperty(holder, name, own));
  const unwatched = (access: () => unknown): unknown => {
    restore();
    try {
      return access();
    } finally {
      own = Object.getOwnPropertyDescriptor(holder, name);
      watch();
    }
  };
  const watch = (): boolean =>
    Reflect.defineProperty(holder, name, {
      configurable: true,
      enumerable: own?.enumerable === true,
      get() {
        const value = unwatched(() => Reflect.get(holder, name));
        onUse();
        return value;
      },
      set: (value) => {
        unwatched(() => Reflect.set(holder, name, value));
      },
    });
  watch();
  return restore;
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
