/**
 * Node's modules, as a callback program sees them. A library often imports `fs` or `net` for a default that
 * the program replaces, so only a call is refused. Timers and random values are the machine's, and the
 * helpers that return promises return the program's. All other modules are Node's own.
 *
 * These functions run during a turn, in which `Promise` and the other globals are the program's.
 */
import { AsyncLocalStorage as NodeStorage } from 'node:async_hooks';
import { isBuiltin } from 'node:module';
import { UsageError } from '../base/usage_error.ts';
import { asLaterEvaluation } from '../host/host_calls.ts';
import { inputsOf, recordIn } from '../host/inputs.ts';
import { currentLoop } from '../runtimes/callback/event_loop.ts';
import { fillRandom, randomInteger, randomUuid } from '../runtimes/standard_globals.ts';
import type { RandomStream } from '../world/random.ts';
import { createGlobal } from './program_globals.ts';

type Callable = (...args: unknown[]) => unknown;
type Module = Record<string, unknown>;

interface Abortable {
  readonly signal?: AbortSignal | undefined;
}

const ioModule = /^(?:fs|net|tls|dgram|dns|https?|http2|child_process|cluster|worker_threads|sqlite)(?:\/|$)/;
/** The exports of those modules that do no I/O. */
const harmless = /^(?:is[A-Z]|validate|Agent$|BlockList$|SocketAddress$|Stats$|Dirent$)/;

let isLoading = false;

function closeAtOnce(fs: Module, [descriptor, callback]: unknown[]): void {
  (fs['closeSync'] as Callable)(descriptor);
  if (typeof callback === 'function') setImmediate(callback as Callable, null);
}

/** Returns the exports of an I/O module that replace its functions. */
function refusals(id: string, real: Module): Module {
  const names = Object.entries(Object.getOwnPropertyDescriptors(real))
    .filter(([name, { value }]) => typeof value === 'function' && !harmless.test(name))
    .map(([name]) => name);
  const refuse = (name: string): Callable => {
    const check = (): void => {
      // A module's top level gets the results of the scenario's load (host/host_calls.ts).
      if (isLoading && (id === 'fs' || id === 'child_process') && name.endsWith('Sync')) return;
      const api = `${name} of node:${id}`;
      // Outside a turn, a property has called one of the program's methods.
      throw (
        currentLoop()?.refuse(api) ??
        new UsageError(`a callback program's method calls ${api}, which it cannot use.`)
      );
    };
    return new Proxy(real[name] as Callable, {
      apply(target, self, args: unknown[]) {
        // detect-libc, which many packages load, closes the file that it has read without waiting.
        if (isLoading && id === 'fs' && name === 'close') return closeAtOnce(real, args);
        check();
        return Reflect.apply(target, self, args);
      },
      construct: (...args) => (check(), Reflect.construct(...args) as object),
    });
  };
  return {
    ...Object.fromEntries(names.map((name) => [name, refuse(name)])),
    ...('promises' in real && { promises: builtin(`${id}/promises`) }),
  };
}

/** Returns a promise that `start` settles, unless the signal aborts first. `start` returns its own undo. */
function abortable(
  { signal }: Abortable,
  start: (resolve: (value: unknown) => void, reject: (error: unknown) => void) => () => void,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const abortError = (): Error =>
      Object.assign(new Error('The operation was aborted', { cause: signal?.reason }), {
        name: 'AbortError',
        code: 'ABORT_ERR',
      });
    if (signal?.aborted === true) throw abortError();
    const ending = (settle: (result: unknown) => void) => (result: unknown) => {
      signal?.removeEventListener('abort', onAbort);
      undo();
      settle(result);
    };
    const onAbort = (): void => ending(reject)(abortError());
    const undo = start(ending(resolve), ending(reject));
    signal?.addEventListener('abort', onAbort);
  });
}

const timerPromises = {
  setTimeout: (delayMs?: number, value?: unknown, options: Abortable = {}) =>
    abortable(options, (resolve) => {
      const timer = setTimeout(resolve, delayMs, value);
      return () => clearTimeout(timer);
    }),
  setImmediate: (value?: unknown, options: Abortable = {}) =>
    abortable(options, (resolve) => {
      const immediate = setImmediate(resolve, value);
      return () => clearImmediate(immediate);
    }),
};

function once(source: NodeJS.EventEmitter | EventTarget, name: string, options: Abortable = {}): unknown {
  return abortable(options, (resolve, reject) => {
    const onEvent = (...args: unknown[]): void => resolve(args);
    if (!('on' in source)) {
      source.addEventListener(name, onEvent);
      return () => source.removeEventListener(name, onEvent);
    }
    source.on(name, onEvent);
    if (name !== 'error') source.on('error', reject);
    return () => source.removeListener(name, onEvent).removeListener('error', reject);
  });
}

const promisifyCustom = Symbol.for('nodejs.util.promisify.custom');

function promisify(original: Callable): unknown {
  if (original.name === 'setTimeout' || original.name === 'setImmediate') return timerPromises[original.name];
  return (
    Reflect.get(original, promisifyCustom) ??
    function (this: unknown, ...args: unknown[]) {
      return new Promise((resolve, reject) =>
        original.call(this, ...args, (error: unknown, value: unknown) =>
          error ? reject(error) : resolve(value),
        ),
      );
    }
  );
}

/** Returns `node:crypto`'s random functions. The real ones run first, to check the arguments. */
function randomFunctions(real: Module): Module {
  const seeded = (name: string, make: (random: RandomStream, ...args: never[]) => unknown) =>
    function (...args: unknown[]): unknown {
      const loop = currentLoop();
      const callback =
        loop !== undefined && typeof args.at(-1) === 'function' ? (args.pop() as Callable) : null;
      const original = (real[loop === undefined ? name : name.replace(/Fill$/, 'FillSync')] as Callable)(
        ...args,
      );
      if (loop === undefined) return original;
      const result = make(loop.random, ...(args as never[]));
      return callback === null ? result : void setImmediate(callback, null, result);
    };
  return {
    randomBytes: seeded('randomBytes', (random, size: number) => fillRandom(random, Buffer.alloc(size))),
    randomFill: seeded('randomFill', fillRandom),
    randomFillSync: seeded('randomFillSync', fillRandom),
    randomInt: seeded('randomInt', randomInteger),
    randomUUID: seeded('randomUUID', (random) => randomUuid(random)),
    randomUUIDv7: seeded('randomUUIDv7', (random) => randomUuid(random, Date.now())),
    getRandomValues: (target: Uint8Array<ArrayBuffer>) => crypto.getRandomValues(target),
  };
}

class AsyncLocalStorage extends NodeStorage<unknown> {
  constructor(...args: ConstructorParameters<typeof NodeStorage>) {
    super(...args);
    currentLoop()?.context.add(this);
  }
}

/** Returns a `createRequire` that loads new instances of the modules for each process. */
function ownCreateRequire(real: Module): (path: string) => unknown {
  return (path) => {
    const load = (real['createRequire'] as (path: string) => NodeJS.Require)(path);
    const loadOwn = (name: string): unknown => {
      if (isBuiltin(name)) return builtin(name);
      // Node cannot load every native add-on twice.
      const addOns = Object.entries(load.cache).filter(([file]) => file.endsWith('.node'));
      currentLoop()?.properties.set(real, '_cache', { value: Object.fromEntries(addOns) });
      return load(name);
    };
    return Object.assign(loadOwn, load);
  };
}

/** By module: the exports that differ from Node's. */
const replacements: Readonly<Record<string, (real: Module) => Module>> = {
  async_hooks: () => ({ AsyncLocalStorage }),
  crypto: randomFunctions,
  events: () => ({ once }),
  module: (real) => ({ createRequire: ownCreateRequire(real) }),
  util: () => ({
    promisify: Object.assign(promisify, { custom: promisifyCustom }),
    types: builtin('util/types'),
  }),
  'util/types': () => ({
    isPromise: (value: unknown) => value instanceof Promise,
    isAsyncFunction: (value: unknown) => /Async\w*Function/.test(Object.prototype.toString.call(value)),
  }),
  'timers/promises': () => ({
    ...timerPromises,
    scheduler: {
      wait: (ms: number, options?: Abortable) => timerPromises.setTimeout(ms, undefined, options),
      yield: () => timerPromises.setImmediate(),
    },
  }),
  timers: (real) => {
    const names = Object.keys(real).filter((name) => /^(?:set|clear)/.test(name));
    const callGlobal = (name: string): Callable =>
      ({ [name]: (...args: unknown[]) => (Reflect.get(globalThis, name) as Callable)(...args) })[
        name
      ] as Callable;
    return {
      ...Object.fromEntries(names.map((name) => [name, callGlobal(name)])),
      promises: builtin('timers/promises'),
    };
  },
};

const modules = new Map<string, unknown>();

function builtin(name: string): unknown {
  const id = name.replace(/^node:/, '');
  return modules.getOrInsertComputed(id, () => {
    const real = process.getBuiltinModule(`node:${id}`) as Module;
    const replaced = ioModule.test(id) ? refusals(id, real) : replacements[id]?.(real);
    if (replaced === undefined) return real;
    // `events` is a class, which a copy would not be.
    if (typeof real === 'function')
      return new Proxy(real, {
        get: (target, key, self) =>
          Object.hasOwn(replaced, key) ? replaced[key as string] : Reflect.get(target, key, self),
      });
    const descriptors = {
      ...Object.getOwnPropertyDescriptors(real),
      ...Object.getOwnPropertyDescriptors(replaced),
    };
    return Object.create(Object.getPrototypeOf(real) as object, descriptors);
  });
}

function whileLoading<Result>(evaluate: () => Result): Result {
  const wasLoading = isLoading;
  const world = currentLoop()?.host.world;
  isLoading = true;
  try {
    return recordIn(world === undefined ? null : inputsOf(world), () => asLaterEvaluation(evaluate));
  } finally {
    isLoading = wasLoading;
  }
}

/** The argument of the bundle of a scenario's programs (runtimes/node/bundler_program.ts). */
export const programHost = {
  builtin,
  createGlobal,
  /** Calls a function that evaluates modules. */
  whileLoading,
  /** Returns a stand-in for the exports that `load` returns, which calls it on first use. */
  defer(load: () => object): object {
    const exports = (): object => whileLoading(load);
    return new Proxy(
      {},
      {
        get: (_, key) => Reflect.get(exports(), key),
        has: (_, key) => key in exports(),
        ownKeys: () => Reflect.ownKeys(exports()),
        getOwnPropertyDescriptor: (_, key) => {
          const descriptor = Object.getOwnPropertyDescriptor(exports(), key);
          return descriptor && { ...descriptor, configurable: true };
        },
      },
    );
  },
};

/** Whether the programs in a scenario's bundle use `async`, a global object, a package, or a module above. */
export function needsProgramBundle(code: string): boolean {
  const imported = code.matchAll(/(?:^import (?:[^;"]*? from )?|\b(?:import|__require)\()"([^"\n]*)"/gm);
  return (
    /\b(?:async\b|globalThis\b|global[.[]|process(?:\[|\.(?!env\b|getBuiltinModule)))/.test(
      code.slice(0, code.lastIndexOf('//# sourceMappingURL=')),
    ) ||
    imported.some(([, name = '']) => {
      const id = name.replace(/^node:/, '');
      return isBuiltin(name) ? ioModule.test(id) || id in replacements : !/^detcd(?:\/|$)/.test(name);
    })
  );
}
