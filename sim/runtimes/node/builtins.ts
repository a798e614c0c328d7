/**
 * Provides the exports that `require` returns for Node's built-in modules. By default they are the worker
 * thread's own instance, which all processes share. `defineBuiltin` gives each process its own exports
 * instead.
 */
import type * as Crypto from 'node:crypto';
import type * as Util from 'node:util';
import { createRequire, isBuiltin as isPublicOrInternal } from 'node:module';
import { listedExports, unlistedExports } from '../javascript/builtin_exports.ts';
import { requireInternal } from './internals.ts';
import { isolateSetting, reach, watchGroup } from './isolation.ts';
import { type Callback, type NodeProcess, notSimulatedStub, replaceMembers } from './process.ts';

const requireReal = createRequire(import.meta.url);
const factories = new Map<string, (process: NodeProcess) => object>();
const overriders = new Map<string, ((process: NodeProcess, real: object) => object)[]>();
const builtinsOf = () => new Map<string, object>();

/** Makes `require(name)` return what `make` creates, once for each process. `name` has no `node:` prefix. */
export function defineBuiltin(name: string, make: (process: NodeProcess) => object): void {
  factories.set(name, make);
}

/** Gives each process a copy of a module's exports, in which what `make` returns replaces some of them. */
export function overrideBuiltin(name: string, make: (process: NodeProcess, real: object) => object): void {
  overriders.set(name, [...(overriders.get(name) ?? []), make]);
}

/**
 * Whether a specifier names a built-in module. Node's own check also accepts its internals in this thread.
 */
export function isBuiltin(specifier: string): boolean {
  return isPublicOrInternal(specifier) && !/^(?:node:)?internal\//.test(specifier);
}

/** Returns a built-in module as this process sees it. */
export function builtinOf(process: NodeProcess, specifier: string): object {
  const name = specifier.replace(/^node:/, '');
  // A process's own exports may still contain shared classes.
  if (!factories.has(name) || name in companions || name in settings) reachBuiltin(process, name);
  return readOnlyBuiltinOf(process, name);
}

/** Like `builtinOf`, for code that is known not to patch the module. It saves the search for patches. */
export function readOnlyBuiltinOf(process: NodeProcess, specifier: string): object {
  const name = specifier.replace(/^node:/, '');
  const builtins = process.own(builtinsOf);
  return builtins.getOrInsertComputed(name, () => {
    if (name !== 'process' && name !== 'console' && listedExports(name) === undefined)
      notSimulatedStub(`node:${name}`)();
    const own = factories.get(name)?.(process);
    return own === undefined ? sharedBuiltin(process, name) : refuseUnlisted(name, own);
  });
}

/** By module: the functions that a later release of Node has added, and that the allowlist lacks. */
const unlistedFunctions = new Map<string, readonly string[]>();

/** Replaces the functions in a module's `exports` that javascript/builtin_exports.ts does not list. */
function refuseUnlisted(id: string, exports: object): object {
  if (listedExports(id) === undefined) return exports;
  const names = unlistedFunctions.getOrInsertComputed(id, () =>
    unlistedExports(id, exports).filter((name) => typeof Reflect.get(exports, name) === 'function'),
  );
  for (const name of names)
    Reflect.defineProperty(exports, name, { value: notSimulatedStub(`${id}.${name}`), writable: true });
  return exports;
}

/** The modules whose objects a program gets through another module, such as a request's socket. */
const companions: Readonly<Record<string, readonly string[]>> = {
  http: ['net'],
  https: ['http', 'tls'],
  http2: ['tls'],
  tls: ['net'],
  net: ['stream'],
  child_process: ['net'],
  cluster: ['net'],
  worker_threads: ['stream'],
  zlib: ['stream'],
  stream: ['events'],
  'dns/promises': ['dns'],
  'assert/strict': ['assert'],
};

/** The shared objects of a module that no data property of its exports leads to. */
const hiddenRoots: Readonly<Record<string, (real: never) => unknown[]>> = {
  util: ({ inspect }: typeof Util) => [inspect.defaultOptions],
  crypto: ({ webcrypto, subtle }: typeof Crypto) => [webcrypto, subtle],
  dns: ({ promises }: { readonly promises: object }) => [promises],
  stream: ({ promises }: { readonly promises: object }) => [promises],
  http2: () => [requireInternal('internal/http2/core')],
};

/** A getter and a setter for state that a module keeps in a variable. */
type Setting = readonly [get: () => unknown, set: (value: unknown) => unknown];

function accessor(holder: object, name: string): Setting {
  const { get, set } = Object.getOwnPropertyDescriptor(holder, name) as { get: Callback; set: Callback };
  return [get.bind(holder), set.bind(holder)];
}

function methods(holder: object, name: string, ...args: unknown[]): Setting {
  const [get, set] = ['get', 'set'].map((verb) =>
    (Reflect.get(holder, verb + name) as Callback).bind(holder, ...args),
  );
  return [get as Callback, set as Callback];
}

const settings: Readonly<Record<string, (real: object) => Setting[]>> = {
  events: (real) => [accessor(real, 'defaultMaxListeners'), accessor(real, 'captureRejections')],
  stream: (real) => [true, false].map((isObjectMode) => methods(real, 'DefaultHighWaterMark', isObjectMode)),
  net: (real) => ['', 'AttemptTimeout'].map((suffix) => methods(real, `DefaultAutoSelectFamily${suffix}`)),
  dns: (real) => [methods(real, 'DefaultResultOrder')],
};

const realBuiltins = new Map<string, object>();
const reachedOf = () => new Set<string>();

function realBuiltin(name: string): object {
  return realBuiltins.getOrInsertComputed(name, () =>
    refuseUnlisted(name, requireReal(`node:${name}`) as object),
  );
}

function rootsOf(name: string): unknown[] {
  const real = realBuiltin(name);
  return [real, ...(hiddenRoots[name]?.(real as never) ?? [])];
}

/** Keeps this process's changes to the thread's instance of a module private. */
export function reachBuiltin(process: NodeProcess, name: string): void {
  if (process.own(reachedOf).has(name)) return;
  process.own(reachedOf).add(name);
  reach(process, name, () => rootsOf(name));
  for (const [get, set] of settings[name]?.(realBuiltin(name)) ?? []) isolateSetting(process, get, set);
  for (const each of companions[name] ?? []) reachBuiltin(process, each);
}

function sharedBuiltin(process: NodeProcess, name: string): object {
  watchGroup(name, () => rootsOf(name));
  const real = realBuiltin(name);
  const overrides = {};
  for (const make of overriders.get(name) ?? []) replaceMembers(overrides, make(process, real), real);
  if (Reflect.ownKeys(overrides).length === 0) return real;
  const members = {
    ...Object.getOwnPropertyDescriptors(real),
    ...Object.getOwnPropertyDescriptors(overrides),
  };
  return Object.create(Object.getPrototypeOf(real), members);
}
