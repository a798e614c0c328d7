/**
 * The `globalThis` of one boot of a callback program. It reads the listed globals from the thread, has its
 * own instances of those that belong to a process, and keeps what the program stores. So that state ends with
 * the process, and no other machine sees it.
 *
 * The scenario's file was also evaluated outside any process, with the real object. A boot does not see what
 * it stored there, or `globalThis.store ??= new Map()` would survive a crash.
 */
import thread from 'node:process';
import { createConsole } from '../../javascript/console.ts';
import { localeOf } from '../../javascript/dates.ts';
import { globalsOfFetch, listedGlobals } from '../../javascript/global_names.ts';
import { withoutGc } from '../../javascript/strong_references.ts';
import { type Boot, defineLazy, type Exports } from './boot.ts';
import { createDisposableStack } from './disposable_stack.ts';
import { createProcess } from './process_object.ts';
import { refusalOfGlobal, refusingFunction } from './refusals.ts';

type Maker = (boot: Boot, name: string) => unknown;

function consoleOf(boot: Boot): object {
  const { host, functions } = boot.loop;
  // Most programs never need the streams, which are expensive to create.
  const streamOf = (name: 'stdout' | 'stderr') =>
    ({
      write: (text: string) => boot.global.process[name].write(text),
      once() {},
      removeListener() {},
    }) as never;
  const [console, methods] = createConsole({
    stdout: streamOf('stdout'),
    stderr: streamOf('stderr'),
    uptimeMs: functions['performance.now'] as () => number,
    log(level, text, fields) {
      host.checkRunning();
      if (!boot.loop.isMuted) host.log(text, { level, fields });
    },
  });
  return Object.assign(console, methods);
}

function navigatorOf(boot: Boot): object {
  const language = localeOf(boot);
  const userAgent = `Node.js/${Number.parseInt(thread.versions.node, 10)}`;
  return { hardwareConcurrency: 1, platform: 'linux', userAgent, language, languages: [language] };
}

const refusing: Maker = (boot, name) =>
  refusingFunction(name, undefined, (used) => {
    throw refusalOfGlobal(boot, used, listedGlobals.get(name));
  });

/** Returns the function that makes a boot's own instance of a global, if it has one. */
function makerOf(name: string): Maker | undefined {
  const kind = listedGlobals.get(name);
  if (kind === 'pure') return undefined;
  if (kind === undefined) return () => undefined;
  if (kind !== 'simulated') return refusing;
  if (/Stream|QueuingStrategy/.test(name)) return (boot) => boot.builtin('stream/web')[name];
  if (/^performance/i.test(name)) return (boot) => boot.instance('perf_hooks')[name];
  if (globalsOfFetch.includes(name)) return (boot) => boot.instance('internal/deps/undici/undici')[name];
  if (name === 'Blob' || name === 'File') return (boot) => boot.builtin('buffer')[name];
  if (Object.hasOwn(withoutGc, name)) return () => Reflect.get(withoutGc, name);
  const makers: Record<string, Maker> = {
    AsyncDisposableStack: createDisposableStack,
    console: consoleOf,
    crypto: (boot) => boot.builtin('crypto')['webcrypto'],
    localStorage: () => undefined,
    navigator: navigatorOf,
    process: createProcess,
  };
  return makers[name];
}

/** Node's classes are not enumerable, whereas an assignment creates a global that is. */
const isStored = (key: PropertyKey): boolean => Object.prototype.propertyIsEnumerable.call(globalThis, key);

/** It includes the classes that are not listed, such as those of a later Node, so that they can be hidden. */
const nodeNames = Object.getOwnPropertyNames(globalThis).filter(
  (name) => listedGlobals.has(name) || (/^[A-Z]/.test(name) && !isStored(name)),
);
const makers = new Map(
  nodeNames.flatMap((name) => (makerOf(name) ? [[name, makerOf(name) as Maker] as const] : [])),
);

/**
 * The variables of the thread that must lead to the running boot's own. The bundler rewrites those of
 * `fetch`.
 */
export const ownGlobalNames: readonly string[] = [...makers.keys()].filter(
  (name) => !globalsOfFetch.includes(name),
);

/** Returns the global object of a boot. */
export function createGlobal(boot: Boot): object {
  const own: Exports = {};
  const deleted = new Set<PropertyKey>();
  const isInherited = (key: string | symbol): boolean => {
    if (Object.hasOwn(own, key) || deleted.has(key)) return false;
    if (typeof key === 'symbol') return !isStored(key);
    const make = makers.get(key);
    if (make === undefined) return listedGlobals.has(key) || key in Object.prototype;
    defineLazy(own, key, () => make(boot, key), /^[a-z]/.test(key));
    return false;
  };
  const stored = (key: string | symbol, isDone: boolean): boolean => {
    // The program may also use a stored global as a variable.
    if (typeof key === 'string' && !makers.has(key))
      boot.loop.properties.set(globalThis, key, {
        enumerable: true,
        get: () => own[key],
        set: (value) => void (own[key] = value),
      });
    return isDone;
  };
  const global = new Proxy(own, {
    get: (_, key, self) => (isInherited(key) ? Reflect.get(globalThis, key) : Reflect.get(own, key, self)),
    has: (_, key) => key in (isInherited(key) ? globalThis : own),
    ownKeys: () => [...nodeNames.filter(isInherited), ...Reflect.ownKeys(own)],
    getOwnPropertyDescriptor(_, key) {
      if (!isInherited(key)) return Reflect.getOwnPropertyDescriptor(own, key);
      const descriptor = Reflect.getOwnPropertyDescriptor(globalThis, key);
      return descriptor && { ...descriptor, configurable: true };
    },
    set: (_, key, value) => stored(key, Reflect.set(own, key, value)),
    defineProperty: (_, key, descriptor) => stored(key, Reflect.defineProperty(own, key, descriptor)),
    deleteProperty: (_, key) => stored(key, (deleted.add(key), Reflect.deleteProperty(own, key))),
  });
  return Object.assign(own, { globalThis: global, global }).global;
}
