/**
 * The exports that javascript/builtin_exports.ts lists as simulated, for one boot of a callback program. A
 * module that is not here is the boot's own instance of Node's (node_instances.ts).
 */
import asyncHooks from 'node:async_hooks';
import url from 'node:url';
import util from 'node:util';
import v8 from 'node:v8';
import { withoutGuard } from '../../../world/guard.ts';
import { errnos, fileConstants, signals } from '../../javascript/linux_constants.ts';
import { heapFunctions, osFunctions } from '../../javascript/machine.ts';
import type { Callable } from '../../javascript/patch.ts';
import { toCanonicalForm } from '../../javascript/serialization.ts';
import { callBlocking } from './blocking_calls.ts';
import { type Boot, defineLazy, type Exports, realModule } from './boot.ts';
import { createCrypto } from './crypto.ts';
import { refusal } from './refusals.ts';
import { createRequire } from './require.ts';

const noop = (): void => undefined;

/** Adds properties to `holder` that read through to the result of `source`, which is called on first use. */
function withLazy(holder: Exports, names: string, source: () => object): Exports {
  for (const name of names.split(' ')) defineLazy(holder, name, () => Reflect.get(source(), name));
  return holder;
}

function assertions(boot: Boot, isStrict: boolean): Exports {
  const exports = withLazy({}, 'rejects doesNotReject', () => boot.instance('assert'));
  defineLazy(exports, 'strict', () => boot.builtin('assert/strict'));
  defineLazy(exports, 'Assert', () => {
    const Real = realModule(isStrict ? 'assert/strict' : 'assert')['Assert'] as new () => object;
    class Assert extends Real {}
    withLazy(Assert.prototype as Exports, 'rejects doesNotReject', () => exports);
    return Assert;
  });
  return exports;
}

/** Node's ids count the resources of the whole thread. */
function asyncResources({ loop }: Boot): Exports {
  let resourceCount = 1;
  class AsyncLocalStorage extends asyncHooks.AsyncLocalStorage<unknown> {
    constructor(...args: ConstructorParameters<typeof asyncHooks.AsyncLocalStorage>) {
      super(...args);
      loop.context.add(this);
    }
  }
  class AsyncResource extends asyncHooks.AsyncResource {
    readonly #id = ++resourceCount;

    override asyncId(): number {
      return this.#id;
    }

    override triggerAsyncId(): number {
      return 0;
    }
  }
  return { AsyncLocalStorage, AsyncResource, executionAsyncId: () => 0, triggerAsyncId: () => 0 };
}

/** `Blob` is the thread's class, so its methods are swapped at each turn. That starts with its first use. */
function simulateBlobs(boot: Boot): void {
  const define = (name: string, value: (this: Blob) => unknown): void =>
    boot.loop.properties.set(Blob.prototype, name, { value, writable: true });
  for (const name of ['arrayBuffer', 'bytes', 'text'])
    define(name, function () {
      return callBlocking(boot, this.slice(), name, []);
    });
  define('stream', function () {
    const Stream = boot.builtin('stream/web')['ReadableStream'] as typeof ReadableStream;
    return new Stream({
      start: (controller) =>
        this.bytes().then((bytes) => (bytes.length > 0 && controller.enqueue(bytes), controller.close())),
    });
  });
}

const { Blob, File } = globalThis;

function buffers(boot: Boot): Exports {
  const exports = withLazy({}, 'Buffer', () => boot.global);
  defineLazy(exports, 'Blob', () => (simulateBlobs(boot), Blob));
  defineLazy(exports, 'File', () => {
    simulateBlobs(boot);
    return new Proxy(File, {
      construct: (Real, [parts, name, options]: [unknown, unknown, { lastModified?: number }?], target) =>
        Reflect.construct(
          Real,
          [parts, name, { ...options, lastModified: options?.lastModified ?? Date.now() }],
          target,
        ) as object,
    });
  });
  return exports;
}

/** Libraries create an agent when they load, for requests that they may never make. */
function agents(boot: Boot, id: string): Exports {
  const exports: Exports = { maxHeaderSize: 16_384 };
  defineLazy(exports, 'Agent', () => {
    const Emitter = boot.builtin('events') as unknown as Callable;
    // Older libraries call it without `new`.
    function Agent(this: Exports, options?: object): void {
      Emitter.call(this);
      Object.assign(this, { options: { ...options }, requests: {}, sockets: {}, freeSockets: {} });
    }
    const refuse = (): never => {
      throw refusal(boot, id, 'Agent', 'nodeOnly');
    };
    Object.assign(Agent.prototype, { destroy: noop, addRequest: refuse, createConnection: refuse });
    Object.setPrototypeOf(Agent.prototype, Emitter.prototype as object);
    return Agent;
  });
  defineLazy(exports, 'globalAgent', () => Reflect.construct(exports['Agent'] as Callable, []));
  return exports;
}

function operatingSystem({ loop: { host }, global }: Boot): Exports {
  const functions = osFunctions({
    name: () => host.name,
    number: () => host.machine.number,
    nowNs: () => host.nowNs(),
    variable: (name) => global.process.env[name],
  });
  // Node lets them stand for their result, as in `${os.hostname}`.
  for (const get of Object.values(functions)) Object.assign(get, { [Symbol.toPrimitive]: () => get() });
  const constants = { ...(realModule('os')['constants'] as object), errno: errnos, signals };
  return { ...functions, constants, getPriority: () => 0, EOL: '\n', devNull: '/dev/null' };
}

function performanceHooks({ loop, global }: Boot): Exports {
  const classes = 'Entry Mark Measure Observer ObserverEntryList ResourceTiming'.replaceAll(
    /\b(?=\w)/g,
    'Performance',
  );
  const exports = withLazy({}, `performance Performance ${classes}`, () => global);
  for (const name of ['eventLoopUtilization', 'timerify'])
    exports[name] = (...args: unknown[]) =>
      (Reflect.get(global.performance, name) as Callable).apply(global.performance, args);
  exports['createHistogram'] = (options: unknown) => {
    const histogram = (realModule('perf_hooks')['createHistogram'] as Callable)(options) as {
      record: Callable;
    };
    let previousNs: number | undefined;
    const recordDelta = (): void => {
      const nowNs = loop.host.nowNs();
      if (previousNs !== undefined) histogram.record(Math.max(1, nowNs - previousNs));
      previousNs = nowNs;
    };
    return Object.defineProperty(histogram, 'recordDelta', { value: recordDelta });
  };
  return exports;
}

function utilities(boot: Boot): Exports {
  const own = (): Exports => boot.instance('util');
  const exports = withLazy({}, 'callbackify debounce deprecate markPromiseAsHandled parseArgs throttle', own);
  defineLazy(exports, 'types', () => boot.builtin('util/types'));
  for (const name of ['debug', 'debuglog'])
    defineLazy(exports, name, () => boot.instance('internal/util/debuglog')['debuglog']);
  const promisify = (original: unknown): unknown => {
    // The global timers are wrappers of Node's, which name its real promise functions.
    const timer = ['setTimeout', 'setImmediate'].find((name) => boot.builtin('timers')[name] === original);
    if (timer !== undefined) return boot.builtin('timers/promises')[timer];
    return (boot.instance('internal/util')['promisify'] as Callable)(original);
  };
  return Object.assign(exports, {
    promisify: Object.assign(promisify, { custom: util.promisify.custom }),
    aborted: (signal: AbortSignal) =>
      new boot.loop.Promise<unknown>((resolve) =>
        signal.aborted ? resolve(undefined) : signal.addEventListener('abort', resolve, { once: true }),
      ),
    // A program's output is no terminal.
    styleText(format: 'red', text: string, options?: util.StyleTextOptions) {
      const styled = util.styleText(format, text, { validateStream: false });
      return options?.validateStream === false ? styled : text;
    },
    // V8's ids count the scripts of the whole thread.
    getCallSites: (count: unknown = 10) =>
      util
        .getCallSites(Math.min(200, (typeof count === 'number' ? count : 10) + 1))
        .slice(1)
        .map((site) => ({ ...site, scriptId: '0' })),
  });
}

let heap: ReturnType<typeof heapFunctions> | undefined;

function engine(): Exports {
  const canonical = (Real: typeof v8.Serializer) =>
    class extends Real {
      override releaseBuffer() {
        return toCanonicalForm(super.releaseBuffer()) as Buffer<ArrayBuffer>;
      }
    };
  return {
    ...(heap ??= withoutGuard(heapFunctions)),
    Serializer: canonical(v8.Serializer),
    DefaultSerializer: canonical(v8.DefaultSerializer),
    serialize: (value: unknown) => toCanonicalForm(v8.serialize(value)),
    startupSnapshot: { isBuildingSnapshot: () => false },
  };
}

const inspector = (): Exports => ({ url: noop, close: noop });

/** By module. A result may have further members, which the program does not get. */
export const simulated: Readonly<Record<string, (boot: Boot) => Exports>> = {
  assert: (boot) => assertions(boot, false),
  'assert/strict': (boot) => assertions(boot, true),
  async_hooks: asyncResources,
  buffer: buffers,
  cluster: () => ({ isMaster: true, isPrimary: true, isWorker: false }),
  constants: () => ({ ...errnos, ...signals, ...fileConstants }),
  crypto: createCrypto,
  dns: (boot) => withLazy({}, 'promises', () => ({ promises: boot.builtin('dns/promises') })),
  fs: (boot) =>
    withLazy({ constants: fileConstants }, 'promises', () => ({ promises: boot.builtin('fs/promises') })),
  'fs/promises': () => ({ constants: fileConstants }),
  http: (boot) => agents(boot, 'http'),
  https: (boot) => agents(boot, 'https'),
  inspector,
  'inspector/promises': inspector,
  module: (boot) =>
    withLazy(
      {
        createRequire: (file: string | URL) => createRequire(boot, file),
        enableCompileCache: () => ({ status: 3 }),
        findSourceMap: noop,
        flushCompileCache: noop,
        getCompileCacheDir: noop,
      },
      'Module',
      () => ({ Module: boot.builtin('module') }),
    ),
  os: operatingSystem,
  perf_hooks: performanceHooks,
  timers: (boot) => {
    const names = ['Immediate', 'Interval', 'Timeout'].flatMap((name) => [`set${name}`, `clear${name}`]);
    const functions = Object.fromEntries(names.map((name) => [name, Reflect.get(boot.global, name)]));
    return withLazy(functions, 'promises', () => ({ promises: boot.builtin('timers/promises') }));
  },
  trace_events: () => ({ getEnabledCategories: noop }),
  tty: () => ({ isatty: () => false }),
  url: (boot) => ({
    pathToFileURL(path: string, options?: url.PathToFileUrlOptions) {
      const { resolve, isAbsolute } = boot.builtin('path') as Record<'resolve' | 'isAbsolute', Callable>;
      if (options?.windows === true || isAbsolute(path) === true) return url.pathToFileURL(path, options);
      return url.pathToFileURL(`${String(resolve(path))}${path.endsWith('/') ? '/' : ''}`, options);
    },
  }),
  util: utilities,
  'util/types': ({ loop }) => ({
    isPromise: (value: unknown) => value instanceof loop.Promise,
    isAsyncFunction: (value: unknown) => /Async\w*Function/.test(Object.prototype.toString.call(value)),
  }),
  v8: engine,
  worker_threads: () => ({
    isInternalThread: false,
    isMainThread: true,
    parentPort: null,
    resourceLimits: {},
    threadId: 0,
    threadName: '',
    workerData: null,
  }),
};
