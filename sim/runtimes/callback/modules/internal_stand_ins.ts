/**
 * Stand-ins for the internal modules and native bindings that Node's sources need (node_instances.ts). Each
 * has only the members that those sources use, and is built from Node's public API.
 */
import { Buffer } from 'node:buffer';
import util from 'node:util';
import { outsideProcess } from '../../../world/guard.ts';
import { errnos, signals } from '../../javascript/linux_constants.ts';
import { type Callable, type Replace, symbolOf } from '../../javascript/patch.ts';
import { performanceOn, type PerformanceParts } from '../../javascript/performance.ts';
import { compressInTurns, gzipAsOnUnix, type ZlibBinding } from '../../javascript/zlib.ts';
import { asyncHelpersKey } from '../../standard_globals.ts';
import { type Boot, defineLazy, type Exports, later, realModule } from './boot.ts';
import { realBinding } from './node_source.ts';

/** By the name of what they stand for. */
export type StandIns = Readonly<Record<string, (() => object) | undefined>>;

const noop = (): void => undefined;
const symbols = (...names: string[]): Exports =>
  Object.fromEntries(names.map((name) => [name, Symbol(name)]));

function FastBuffer(memory = new ArrayBuffer(0), offset?: number, length?: number): Buffer {
  return Buffer.from(memory, offset, length);
}

/** The stand-ins for modules that need no process. */
export const sharedModules: StandIns = {
  'internal/abort_controller': () => ({ AbortController, AbortSignal }),
  'internal/assert/assertion_error': () => realModule('assert')['AssertionError'] as object,
  'internal/async_hooks': () => ({ enabledHooksExist: () => false, symbols: symbols('owner_symbol') }),
  'internal/buffer': () => ({ FastBuffer }),
  'internal/encoding': () => ({ TextDecoder, TextEncoder }),
  'internal/errors/error_source': () => ({ getErrorSourceExpression: noop }),
  'internal/event_target': () => ({
    ...symbols('kResistStopPropagation', 'kWeakHandler'),
    isEventTarget: (value: unknown) => value instanceof EventTarget,
    kEvents: symbolOf(new EventTarget(), 'kEvents'),
    Event,
    EventTarget,
    initEventTarget: (target: object) => Object.assign(target, new EventTarget()),
    defineEventHandler: noop,
  }),
  'internal/fs/glob': () => ({
    matchGlobPattern: (path: string, pattern: string, isWindows: boolean) =>
      (realModule(isWindows ? 'path/win32' : 'path/posix')['matchesGlob'] as Callable)(path, pattern),
  }),
  'internal/histogram': () => ({ isHistogram: (value: unknown) => 'percentile' in Object(value) }),
  'internal/options': () => ({ getOptionValue: () => '' }),
  'internal/perf/event_loop_delay': () => noop,
  'internal/process/permission': () => ({ isEnabled: () => false }),
  'internal/trace_events': () => ({ categoryEnabledChecker: () => () => false }),
  'internal/util/colors': () => ({ shouldColorize: () => false }),
  'internal/util/comparisons': () => ({
    isDeepStrictEqual: util.isDeepStrictEqual,
  }),
  'internal/util/inspect': () => ({
    inspect: util.inspect,
    format: util.format,
    formatWithOptions: util.formatWithOptions,
    stripVTControlCharacters: util.stripVTControlCharacters,
    identicalSequenceRange: () => [0, 0],
    getStringWidth: (text: string) => text.length,
  }),
  'internal/util/types': () => util.types,
  'internal/v8/startup_snapshot': () => ({ namespace: { isBuildingSnapshot: () => false } }),
  'internal/worker/io': () => ({}),
  'internal/worker/js_transferable': () => ({
    ...symbols('kDeserialize', 'kTransfer', 'kTransferList'),
    markTransferMode: noop,
    structuredClone,
  }),
  // `zlib` extends these classes, which are refused.
  'internal/zip': () => ({ ZipBuffer: Object, ZipEntry: Object, ZipFile: Object }),
  // Node takes a `RegExp` that no program has changed from a new context.
  vm: () => realModule('vm'),
};

const utilBinding = {
  constants: { kPending: 0 },
  privateSymbols: symbols('arrow_message_private_symbol', 'decorated_private_symbol'),
  getSharedArrayBufferGrowable: (buffer: SharedArrayBuffer) => buffer.growable,
  isInsideNodeModules: () => true,
};

/** The stand-ins for bindings that need no process. */
export const sharedBindings: StandIns = {
  buffer: () => ({
    copyArrayBuffer: (to: ArrayBuffer, toOffset: number, from: ArrayBuffer, offset: number, length: number) =>
      new Uint8Array(to).set(new Uint8Array(from, offset, length), toOffset),
  }),
  constants: () => ({ os: { errno: errnos, signals }, zlib: realModule('zlib')['constants'] }),
  messaging: () => ({ DOMException }),
  string_decoder: () => ({
    encodings: ['ascii', 'utf8', 'base64', 'utf16le', 'latin1', 'hex', 'buffer', 'base64url'],
  }),
  types: () => util.types,
  util: () => utilBinding,
};

/** A frame is a function that enters the stores that were current, or undefined if there is no storage. */
function contextFramesOf({ loop: { context } }: Boot): object {
  const current = (): (() => unknown) | undefined => {
    const enter = context.bind(noop);
    return enter === noop ? undefined : enter;
  };
  const set = (frame?: () => unknown): void => (context.leave(), void frame?.());
  const exchange = (frame?: () => unknown): unknown => {
    const prior = current();
    set(frame);
    return prior;
  };
  return { current, set, exchange };
}

/** Node's sources create a timer first, and then `insert` it. */
function timerClassesOf(boot: Boot): object {
  const { setTimeout, setInterval, setImmediate } = boot.builtin('timers') as Record<
    'setTimeout' | 'setInterval' | 'setImmediate',
    Callable
  >;
  function Timeout(then: Callable, ms: unknown, args: unknown[] = [], isPeriodic = false): unknown {
    return (isPeriodic ? setInterval : setTimeout)(then, ms, ...args);
  }
  function Immediate(then: Callable, args: unknown[]): unknown {
    return setImmediate(then, ...args);
  }
  return { Timeout, Immediate, insert: noop, TIMEOUT_MAX: 2 ** 31 - 1 };
}

const performanceOf = ({ loop, wallMs }: Boot): PerformanceParts =>
  performanceOn(loop.functions['performance.now'] as () => number, wallMs);

/** Returns the stand-ins for modules that belong to a boot. */
export function modulesOf(boot: Boot): StandIns {
  return {
    'internal/perf/utils': () => performanceOf(boot).utils,
    'internal/perf/event_loop_utilization': () => performanceOf(boot),
    'internal/async_context_frame': () => contextFramesOf(boot),
    'internal/blob': () => ({
      isBlob: (value: unknown) => value instanceof Blob,
      get Blob() {
        return boot.builtin('buffer')['Blob'];
      },
    }),
    'internal/process/task_queues': () => ({
      queueMicrotask: (job: () => unknown) => boot.loop.queueMicrotask(job),
    }),
    'internal/timers': () => timerClassesOf(boot),
    'internal/util/types': () => boot.builtin('util/types'),
  };
}

const assign: Replace = (holder, name, make) =>
  void Reflect.set(holder, name, make(Reflect.get(holder, name) as Callable));

function zlibBindingOf(boot: Boot): object {
  const binding = { ...realBinding('zlib') };
  gzipAsOnUnix(binding as unknown as ZlibBinding);
  for (const name of ['Zlib', 'BrotliEncoder', 'BrotliDecoder', 'ZstdCompress', 'ZstdDecompress']) {
    const Real = binding[name] as new (...args: unknown[]) => object;
    binding[name] = function (...args: unknown[]): object {
      // A program's own handle would count as work on the real event loop.
      const handle = outsideProcess(() => new Real(...args));
      compressInTurns(handle, assign, (job) => later(boot, job));
      return handle;
    };
  }
  return binding;
}

/** Returns the stand-ins for bindings that belong to a boot. */
export function bindingsOf(boot: Boot): StandIns {
  const { loop } = boot;
  const { isPending } = Reflect.get(loop.Promise, Symbol.for(asyncHelpersKey)) as Record<
    'isPending',
    Callable
  >;
  return {
    // These only spare a web stream's pipe the change of context that its promises make anyway.
    async_context_frame: () => ({
      getContinuationPreservedEmbedderData: noop,
      setContinuationPreservedEmbedderData: noop,
    }),
    diagnostics_channel: () => ({ linkNativeChannel: noop }),
    errors: () => ({
      triggerUncaughtException(error: unknown) {
        throw error;
      },
    }),
    performance: () => ({ ...performanceOf(boot).binding, constants: realModule('perf_hooks')['constants'] }),
    timers: () => ({ getLibuvNow: () => Math.floor(loop.host.nowNs() / 1e6) }),
    types: () => boot.builtin('util/types'),
    util: () => ({
      ...utilBinding,
      /** `from` is the module that has these exports, or gives the module that each name stands for. */
      defineLazyProperties(holder: object, from: string | Exports, names: string[], isEnumerable = true) {
        const load = (name: string): unknown =>
          typeof from === 'string' ? boot.instance(from)[name] : boot.instance(from[name] as string);
        for (const name of names) defineLazy(holder, name, () => load(name), isEnumerable);
      },
      getPromiseDetails: (promise: unknown) => [
        isPending(promise) === true ? utilBinding.constants.kPending : 1,
      ],
      markPromiseAsHandled: (promise: Promise<unknown>) => void promise.then(undefined, noop),
    }),
    zlib: () => zlibBindingOf(boot),
  };
}
