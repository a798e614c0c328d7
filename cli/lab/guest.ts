/**
 * The code that runs inside a solution's realm (realm.ts). That realm evaluates the source of each function,
 * so a function must not use anything outside itself. The solution can tamper with this code's data, and
 * gains nothing by it. It must only never get `callHost`, or an error that `callHost` throws.
 */
import type { LogEntry } from '../../sim/checkers/consensus/published_log.ts';
import type { NodeStatus } from '../../sim/run/machines/status.ts';
import type { Machine } from '../../sim/runtimes/callback/callback.ts';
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
  readonly openRecordLog: (name?: string) => unknown;
  readonly setHandler: (name: string, handler: unknown) => void;
}

/** Removes the real clock, entropy and GC from the realm, and adds some harmless globals of Node. */
export function prepareGlobals(stackTraceLimit: number | undefined): void {
  const kept =
    /^(?:[a-z].*|.*(?:Error|Array|Map|Set)|Object|Function|Boolean|Number|BigInt|String|Symbol|RegExp|Promise|Proxy|Reflect|JSON|Math|NaN|Infinity|ArrayBuffer|DataView|Iterator)$/;
  for (const name of Object.getOwnPropertyNames(globalThis))
    if (!kept.test(name)) Reflect.deleteProperty(globalThis, name);
  const locked = { writable: false, configurable: false };
  Object.defineProperty(globalThis, 'Error', { ...locked, value: Error });
  Object.defineProperty(Error, 'stackTraceLimit', { ...locked, value: stackTraceLimit });
  Object.defineProperty(Error, 'prepareStackTrace', { ...locked, value: undefined });
  Math.random = () => {
    throw new Error('Math.random was called during a run: use machine.random');
  };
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
 * Returns the function through which detcd calls into the realm. It encodes the result, followed by the error
 * if there is one. The id 0 evaluates the solution's modules, and boots it if it is given a machine.
 */
export function connectGuest(
  callHost: RemoteCall,
  newCodec: typeof createCodec,
  evaluate: (module: object, require: () => object) => void,
): RemoteCall {
  const codec = newCodec((id) => (...args) => {
    const encoded = codec.encode(args);
    let result: string;
    try {
      result = callHost(id, encoded);
    } catch {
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

  function boot(remote?: RemoteMachine): void {
    const module = { exports: {} as { raft?: (machine: object) => Record<string, unknown> } };
    evaluate(module, () => ({
      refused: Symbol.for('detcd: refused'),
      openRecordLog: (_: Machine, name?: string) => remote?.openRecordLog(name),
    }));
    const { raft } = module.exports;
    if (typeof raft !== 'function') throw new TypeError('expected the solution to export a function `raft`');
    if (remote === undefined) return;
    const show: Machine['show'] = (given) =>
      remote.show(typeof given === 'function' ? (readStatus = () => updateOf(given())) : updateOf(given));
    const program = raft({ ...remote, random: localRandom(remote.random), show });
    if (typeof program !== 'object' || program === null || program instanceof Promise)
      throw new TypeError('expected `raft` to return an object of handlers');
    for (const name of new Set(['onMessage', 'onRequest', ...Object.keys(program)]))
      if (typeof program[name] === 'function') remote.setHandler(name, program[name].bind(program));
  }

  codec.encode([boot]);

  return (id, args) => {
    try {
      const callback = codec.exported[id] as Callable;
      const result = callback(...codec.decode(args));
      if (!(result instanceof Promise)) return codec.encode(callback === readStatus ? [result] : []);
      result.catch(() => undefined);
      throw new TypeError('a callback returned a Promise: it must be synchronous');
    } catch (thrown) {
      const { name, message, stack = '' } = thrown instanceof Error ? thrown : new Error(String(thrown));
      return codec.encode([undefined, { name, message, stack }]);
    }
  };
}
