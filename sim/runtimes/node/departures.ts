/**
 * Decides whether a handler hangs after its client has left. A correct handler need not respond to a client
 * that is gone, so its request counts only for as long as the program takes no notice. It takes notice in one
 * of these ways:
 *
 *     it tests for the client, or ends the response   `response.end()`, or Koa's test of `writableEnded`
 *     it listens for the departure                    `response.on('close', cancel)`, or `pipe`
 *     the departure cancels a timer                   a timeout that would have ended the request
 *
 * A logger takes no notice. Its listener also runs when the response finishes, or reads the status. And a
 * handler that tests and then writes, as a heartbeat does, has not given up, so its request counts again.
 */
import type { EventEmitter } from 'node:events';
import { loopOf } from './event_loop.ts';
import type { RequestKey } from './network_calls.ts';
import { type Callback, current, replace } from './process.ts';

/** The members through which a handler gives up, or tests for its client. */
const usedMembers = [
  'aborted',
  'cancelled',
  'closed',
  'destroy',
  'destroyed',
  'finished',
  'readable',
  'respond',
  'writable',
  'writableEnded',
];
/** The events of a handler that reads its request or pipes to its response, and so waits for the client. */
const transferEvents = new Set<unknown>(['data', 'readable', 'end', 'unpipe', 'drain']);

/** A request whose client has left. */
export class Departure {
  private readonly process = current();
  private readonly key: RequestKey;
  /** Whether the handler has tested for its client since its last write. */
  private hasTested = false;
  private hasEnded = false;
  /** Whether the code that runs is not the handler's. Node and loggers use the request too. */
  private isMuted = false;
  private statusReads = 0;

  constructor(key: RequestKey) {
    this.key = key;
    this.process.system.send.awaitRequest(key, true);
  }

  /** Runs a step that tells the program of the departure. */
  notify<Result>(step: () => Result): Result {
    const timers = this.process.own(loopOf).armed;
    try {
      return this.muted(step);
    } finally {
      if (timers.some(({ _destroyed }) => _destroyed)) this.end();
    }
  }

  /** Ends the request, because the program has dealt with the departure. */
  end(): void {
    if (!this.hasEnded) this.process.system.send.endFollowedRequest(this.key, false);
    this.hasEnded = true;
  }

  /** Watches the program's use of the request, of the response or of their socket. */
  watch(holder: EventEmitter, members = usedMembers): void {
    for (const name of members)
      if (name in holder) watchMember(holder, name, () => this.isMuted || this.setTested(true));
  }

  /** Watches a request and its response, before they emit `close`. `builtIn` are Node's own listeners. */
  watchExchange(request: EventEmitter, response: EventEmitter, builtIn: readonly unknown[] = []): void {
    watchMember(response, 'statusCode', () => this.statusReads++);
    // The package compression adds `flush`, and a listener that only frees its own buffers.
    const cleanups = response
      .listeners('close')
      .filter(({ name }) => name === 'onResponseClose' && 'flush' in response);
    const ignored = [...builtIn, ...response.listeners('finish'), ...cleanups.slice(0, 1)];
    for (const each of [request, response]) {
      this.watch(each);
      this.watchListeners(each, ignored);
    }
    this.watchWrites(response);
  }

  watchWrites(response: EventEmitter): void {
    replace(response, 'write', (write) => (...args: unknown[]) => {
      // A callback gets the error of the closed connection.
      if (typeof args.at(-1) === 'function') this.end();
      this.setTested(false);
      return this.muted(() => write.apply(response, args));
    });
    replace(response, 'end', (end) => (...args: unknown[]) => {
      this.end();
      return end.apply(response, args);
    });
  }

  private setTested(hasTested: boolean): void {
    if (this.hasEnded || this.hasTested === hasTested) return;
    this.hasTested = hasTested;
    this.process.system.send.awaitRequest(this.key, !hasTested);
  }

  private watchListeners(emitter: EventEmitter, ignored: readonly unknown[]): void {
    replace(emitter, 'on', (on) => (...args: unknown[]) => {
      if (!this.isMuted && transferEvents.has(args[0])) this.end();
      return on.apply(emitter, args);
    });
    replace(emitter, 'emit', (emit) => (...args: unknown[]) => {
      const listeners = args[0] === 'close' ? emitter.listeners('close') : [];
      const others = listeners.filter((listener) => !ignored.includes(listener));
      // Only a call of each by itself shows which of them reads the status.
      if (others.length === 0) return this.notify(() => emit.apply(emitter, args));
      for (const [i, listener] of emitter.rawListeners('close').entries()) {
        const { statusReads } = this;
        this.notify(() => (listener as Callback).apply(emitter, args.slice(1)));
        if (others.includes(listeners[i] as Callback) && statusReads === this.statusReads) this.end();
      }
      return true;
    });
  }

  private muted<Result>(step: () => Result): Result {
    const wasMuted = this.isMuted;
    this.isMuted = true;
    try {
      return step();
    } finally {
      this.isMuted = wasMuted;
    }
  }
}

/** Calls `onUse` whenever a member is read. */
function watchMember(holder: object, name: string, onUse: () => unknown): void {
  let own = Object.getOwnPropertyDescriptor(holder, name);
  const unwatched = (access: () => unknown): unknown => {
    if (own === undefined) Reflect.deleteProperty(holder, name);
    else Reflect.defineProperty(holder, name, own);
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
}
