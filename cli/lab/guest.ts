/**
 * The code that runs inside a solution's realm (realm.ts). That realm evaluates the source of each function,
 * so a function must not use anything outside itself. The solution can tamper with this code's data, and
 * gains nothing by it. It must only never get `callHost`, or an error that `callHost` throws.
 */
import type { LogEntry } from '../../sim/checkers/consensus/published_log.ts';
import type { NodeStatus } from '../../sim/run/machines/status.ts';
import type { Machine } from '../../sim/runtimes/callback/callback.ts';
import type { createPromise, Promises } from '../../sim/runtimes/callback/promise.ts';
import type { RecordLog } from '../../sim/runtimes/callback/record_log.ts';
import type { RandomStream } from '../../sim/world/random.ts';
import type { Callable, createCodec } from './codec.ts';

/** Calls a function of the other realm by its id. The arguments and the result are encoded. */
export type RemoteCall = (id: number, args: string) => string;

/** A status whose `log` lacks its first `unchanged` entries, which the previous status had too. */
export interface StatusUpdate {
  readonly status: NodeStatus;
  readonly unchanged: number;
}

/** A machine, as it is sent to the solution's realm. */
export interface RemoteMachine extends Omit<Machine, 'show'> {
  readonly show: (update: StatusUpdate | (() => StatusUpdate)) => void;
  readonly openRecordLog: (name?: string) => RecordLog<unknown>;
  readonly setHandler: (name: string, handler: unknown) => void;
  /** Reports that all handlers are set. */
  readonly onBooted: () => void;
  readonly globals: RemoteGlobals;
}

/** The member's clocks, random values and event loop, from which the realm's globals are made. */
interface RemoteGlobals {
  readonly wallMs: () => number;
  readonly uptimeMs: () => number;
  readonly random: () => number;
  readonly randomUUID: () => string;
  readonly randomBytes: (count: number) => Uint8Array;
  readonly queueMicrotask: (job: () => void) => void;
  readonly startTimer: (callback: () => void, delayMs: number, isPeriodic: boolean) => RemoteTimer;
}

interface RemoteTimer {
  readonly close: () => void;
  readonly refresh: () => void;
}

/** The connection to the member. It has no globals if the solution's modules are only evaluated. */
interface Member {
  readonly globals: RemoteGlobals | undefined;
  readonly hasEnded: () => boolean;
}

/** Removes what depends on the host from the realm, and adds some harmless globals of Node. */
export function prepareGlobals(stackTraceLimit: number | undefined): void {
  const kept =
    /^(?:[a-z].*|.*(?:Error|Array|Map|Set)|Object|Function|Boolean|Number|BigInt|String|Symbol|RegExp|Date|Proxy|Reflect|JSON|Math|NaN|Infinity|ArrayBuffer|DataView|Iterator)$/;
  for (const name of Object.getOwnPropertyNames(globalThis))
    if (!kept.test(name)) Reflect.deleteProperty(globalThis, name);
  const locked = { writable: false, configurable: false };
  Object.defineProperty(globalThis, 'Error', { ...locked, value: Error });
  Object.defineProperty(Error, 'stackTraceLimit', { ...locked, value: stackTraceLimit });
  Object.defineProperty(Error, 'prepareStackTrace', { ...locked, value: undefined });
  function structuredClone(value: unknown): unknown {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map(structuredClone);
    if (value instanceof Uint8Array) return value.slice();
    if (value instanceof Set) return new Set([...value].map(structuredClone));
    if (value instanceof Map) return new Map(structuredClone([...value]) as [unknown, unknown][]);
    return Object.fromEntries(structuredClone(Object.entries(value)) as [string, unknown][]);
  }
  Object.assign(globalThis, {
    structuredClone,
    console: Object.fromEntries(Object.keys(console).map((name) => [name, () => undefined])),
    process: { env: {} },
    TextEncoder: class {
      encode = (text = '') => Uint8Array.from(unescape(encodeURIComponent(text)), (c) => c.charCodeAt(0));
    },
    TextDecoder: class {
      decode = (bytes = []) =>
        decodeURIComponent(escape(Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')));
    },
  });
}

/**
 * Replaces the real clock, entropy and promises with the member's. All of the solution's microtasks of a turn
 * run as one of the member's, so they keep the order that they have without a sandbox.
 */
export function installMachineGlobals(
  { globals, hasEnded }: Member,
  newPromise: typeof createPromise,
  installHelpers: (promises: Promises) => unknown,
): void {
  type Job = () => void;
  const [jobs, rejectionChecks]: [Job[], Job[]] = [[], []];
  let isScheduled = false;
  const drain = (): void => {
    for (const queue of [jobs, rejectionChecks])
      while (queue.length > 0) for (const job of queue.splice(0)) if (!hasEnded()) job();
    isScheduled = false;
  };
  const addTo = (queue: Job[]) => (job: Job) => {
    queue.push(job);
    if (!isScheduled) globals?.queueMicrotask(drain);
    isScheduled = true;
  };
  const promises = newPromise({ enqueue: addTo(jobs), checkRejection: addTo(rejectionChecks) });
  Object.assign(Array, { fromAsync: installHelpers(promises) });

  const [RealDate, { construct }] = [Date, Reflect];
  const now = (): number => globals?.wallMs() ?? 0;
  function MachineDate(...args: unknown[]): unknown {
    const date: unknown = construct(RealDate, args.length > 0 ? args : [now()], new.target ?? MachineDate);
    return new.target === undefined ? String(date) : date;
  }
  const { prototype, parse, UTC } = RealDate;
  prototype.constructor = Object.assign(MachineDate, { prototype, parse, UTC, now });

  const timerFunction =
    (isPeriodic: boolean) =>
    (callback: Callable, delayMs: unknown, ...args: unknown[]) => {
      const remote = globals?.startTimer(() => callback(...args), Number(delayMs), isPeriodic);
      const timer: object = { ...remote, ref: () => timer, unref: () => timer };
      return timer;
    };
  const clear = (timer?: Partial<RemoteTimer> | null): void => timer?.close?.();
  Math.random = () => globals?.random() ?? 0.5;
  Object.assign(globalThis, {
    Promise: promises.Promise,
    Date: MachineDate,
    setTimeout: timerFunction(false),
    setInterval: timerFunction(true),
    clearTimeout: clear,
    clearInterval: clear,
    queueMicrotask: addTo(jobs),
    performance: { now: () => globals?.uptimeMs() ?? 0 },
    crypto: {
      randomUUID: () => globals?.randomUUID() ?? '',
      getRandomValues(target: ArrayBufferView) {
        const { buffer, byteOffset, byteLength } = target;
        new Uint8Array(buffer, byteOffset, byteLength).set(globals?.randomBytes(byteLength) ?? []);
        return target;
      },
    },
  });
}

/**
 * Returns the function through which detcd calls into the realm. It encodes the result, followed by the error
 * if there is one. The id 0 evaluates the solution's modules, and boots it if it is given a machine.
 */
export function connectGuest(
  callHost: RemoteCall,
  newCodec: typeof createCodec,
  evaluate: (module: object, require: () => object) => void,
  installGlobals: (member: Member) => void,
): RemoteCall {
  let hasEnded = false;
  const codec = newCodec((id) => (...args) => {
    const encoded = codec.encode(args);
    let result: string;
    try {
      result = callHost(id, encoded);
    } catch {
      hasEnded = true;
      throw new Error('the member has ended');
    }
    return codec.decode(result)[0];
  });
  /** Other callbacks may return anything, even a value that cannot be encoded. */
  let readStatus: unknown;
  const published: LogEntry[] = [];

  /** Copying the whole log after every event would take most of a run's time. */
  function updateOf(status: NodeStatus): StatusUpdate {
    if (!Array.isArray(status?.log)) return { status, unchanged: 0 };
    const log: readonly LogEntry[] = status.log;
    let unchanged = 0;
    for (const { term, command } of published) {
      const entry = log[unchanged];
      if (entry?.term !== term || entry.command !== command) break;
      unchanged++;
    }
    published.length = unchanged;
    for (const entry of log.slice(unchanged))
      published.push(entry?.term === undefined ? entry : { term: entry.term, command: entry.command });
    return { status: { ...status, log: published.slice(unchanged) }, unchanged };
  }

  /** Draws indexes, so that `pick` and `shuffle` return the items themselves and not copies. */
  function localRandom(remote: RandomStream): object {
    return {
      ...(remote as object),
      fork: (label: string) => localRandom(remote.fork(label)),
      pick: (items: unknown[]) => items[remote.below(items.length)],
      shuffle: ([...items]: unknown[]) => remote.shuffle([...items.keys()]).map((index) => items[index]),
    };
  }

  /** A promise cannot cross the boundary, so those of the machine are made here, from its callbacks. */
  function localWaits({ after, disk }: RemoteMachine): object {
    const sync = (path: string, then?: (code: string | null) => void): unknown => {
      if (then !== undefined) return disk.sync(path, then);
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      const error = new Error();
      disk.sync(path, (code) =>
        code === null
          ? resolve()
          : reject(Object.assign(error, { code, message: `${code}: cannot sync ${path}` })),
      );
      return promise;
    };
    return {
      sleep: (ms: number) => new Promise<void>((resolve) => after(ms, resolve)),
      disk: { ...disk, sync },
    };
  }

  function localRecordLog(records: RecordLog<unknown>): object {
    const sync = (then?: () => void): unknown =>
      then === undefined ? new Promise<void>((resolve) => records.sync(resolve)) : records.sync(then);
    return { ...records, sync };
  }

  function boot(remote?: RemoteMachine): void {
    installGlobals({ globals: remote?.globals, hasEnded: () => hasEnded });
    const module = { exports: {} as { raft?: (machine: object) => unknown } };
    evaluate(module, () => ({
      refused: Symbol.for('detcd: refused'),
      openRecordLog: (_: Machine, name?: string) => remote && localRecordLog(remote.openRecordLog(name)),
    }));
    const { raft } = module.exports;
    if (typeof raft !== 'function') throw new TypeError('expected the solution to export a function `raft`');
    if (remote === undefined) return;
    const show: Machine['show'] = (given) =>
      remote.show(typeof given === 'function' ? (readStatus = () => updateOf(given())) : updateOf(given));
    const setHandlers = (program: unknown): void => {
      if (typeof program !== 'object' || program === null)
        throw new TypeError('expected `raft` to return an object of handlers');
      for (const name of new Set(['onMessage', 'onRequest', ...Object.keys(program)])) {
        const handler: unknown = Reflect.get(program, name);
        if (typeof handler === 'function') remote.setHandler(name, handler.bind(program));
      }
      remote.onBooted();
    };
    const result = raft({ ...remote, ...localWaits(remote), random: localRandom(remote.random), show });
    if (result instanceof Promise) void result.then(setHandlers);
    else setHandlers(result);
  }

  codec.encode([boot]);

  return (id, args) => {
    try {
      const callback = codec.exported[id] as Callable;
      const result = callback(...codec.decode(args));
      return codec.encode(callback === readStatus ? [result] : []);
    } catch (thrown) {
      const { name, message, stack = '' } = thrown instanceof Error ? thrown : new Error(String(thrown));
      return codec.encode([undefined, { name, message, stack }]);
    }
  };
}
