/**
 * A program's environment: its modules, `process`, `console` and globals. Each process gets new instances,
 * and only compiled code is cached.
 *
 * All processes share one realm, so an error from `net` is an `instanceof Error` everywhere. Changes to
 * `globalThis` or to a built-in module are private to the process. Changes to a built-in prototype are
 * shared.
 */
import asyncHooks from 'node:async_hooks';
import { Console } from 'node:console';
import { webcrypto } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { EventEmitter } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import type * as NodeFs from 'node:fs';
import Module, { createRequire, isBuiltin } from 'node:module';
import { constants } from 'node:os';
import { isAbsolute, posix, resolve as absolute } from 'node:path';
import thread, { nextTick } from 'node:process';
import { Readable, Writable } from 'node:stream';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { formatWithOptions, parseArgs, parseEnv } from 'node:util';
import { compileFunction } from 'node:vm';
import type { LogLevel } from '../../../core/ports.ts';
import { UsageError } from '../../base/usage_error.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { bundle, isCommonJs } from './bundler.ts';
import { Mounts, packageOf } from './files.ts';
import { fileError, fsOf } from './fs.ts';
import {
  type Callback,
  current,
  currentOrNone,
  Exit,
  type NodeProcess,
  notSimulatedStub,
  sendHeartbeat,
} from './process.ts';
import { clearMarks, timerFunctions, timerPromises } from './time.ts';

const requireReal = createRequire(import.meta.url);

// --- Compiling modules. The results are shared by all processes.

const parameters = ['exports', 'require', 'module', '__filename', '__dirname', '__detcd', '__load'];
const compiledFiles = new Map<
  string,
  { run: Callback; met: readonly string[]; without: ReadonlySet<string> }[]
>();
const namespaces = new WeakSet();
const resolvedNames = new Map<string, string>();

/**
 * Replaces each `import(` in the source with `__load(`, which calls the simulated loader. Node's own
 * `import()` would share one module instance among all processes. Both names have the same length, so column
 * numbers are preserved.
 */
const withOwnImport = (code: string): string =>
  code.replace(/(?<![.\w$'"`])import(?=\((?![^()\n]*\)\s*\{))/g, '__load');

/**
 * Compiles a module, with caching. `loaded` has the ES modules that the process has already loaded. Throws
 * UsageError if bundling fails.
 */
export function compileModule(file: string, loaded: ReadonlySet<string> = new Set()): Callback {
  const known = compiledFiles.get(file) ?? [];
  const fitting = known.find(({ met, without }) =>
    met.every((each) => loaded.has(each) === without.has(each)),
  );
  if (fitting !== undefined) return fitting.run;
  // Bundling can be slow. Warn the simulation's thread, so that it does not report the program as blocking
  // the event loop.
  sendHeartbeat(true);
  try {
    const made = isCommonJs(file) ? { run: compileCommonJs(file), met: [] } : compileBundle(file, loaded);
    compiledFiles.set(file, [...known, { ...made, without: new Set(loaded) }]);
    return made.run;
  } finally {
    sendHeartbeat();
  }
}

function compileCommonJs(file: string): Callback {
  if (file.endsWith('.node'))
    throw new Error(
      `${file.replace(/.*node_modules[\\/]/, '')} is a native add-on, which can't be simulated: use a pure JavaScript package`,
    );
  const text = readFileSync(file, 'utf8');
  if (file.endsWith('.json'))
    return (_exports, _require, module) => ((module as LoadedModule).exports = JSON.parse(text));
  return compileFunction(withOwnImport(text), parameters, { filename: file }) as Callback;
}

function compileBundle(file: string, loaded: ReadonlySet<string>) {
  const bundled = bundle({ file, target: 'program', loaded: [...loaded] });
  if ('error' in bundled) throw new UsageError(`${file} can't be bundled: ${bundled.error}`);
  // Compile the bundle with Node's module loader, because only then does Node read its source map.
  const make = (sort: string) => {
    const module = new Module(file) as Module & {
      _compile(code: string, file: string, format: string): void;
    };
    const head = `module.exports = ${sort} (${parameters.join()}) { 'use strict'; {`;
    module._compile(`${head}\n${bundled.code}\n}}`, `${file}.bundle.cjs`, 'commonjs');
    return { run: module.exports as Callback, met: bundled.imported, module };
  };
  try {
    return make('function');
  } catch {
    return make('async function');
  }
}

// --- Loading modules. Each process has its own instances.

/** The entry module, arguments and environment of a process. */
export interface ProgramOptions {
  readonly program: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** The object that a program sees as `module`. */
interface LoadedModule {
  exports: object;
  /** If the module has a top-level await, a Promise that settles when it has finished loading. */
  done?: unknown;
  loaded?: boolean;
}

class Modules {
  readonly mounts: Mounts;
  private readonly process: NodeProcess;
  private readonly start: ProgramOptions;
  private readonly cache: Record<string, LoadedModule> = {};
  private readonly loadedEsm = new Set<string>();
  private readonly builtins = new Map<string, object>();

  constructor(process: NodeProcess, start: ProgramOptions) {
    this.process = process;
    this.start = start;
    this.mounts = new Mounts(process.system.send.mount);
    this.mounts.add('/app', packageOf(start.program));
  }

  get fs(): typeof NodeFs {
    return this.builtin('fs') as typeof NodeFs;
  }

  /** Loads a module, or returns it from the cache. `file` is a real path. */
  module(file: string, parent: object | null = null): LoadedModule {
    const filename = this.mounts.simulatedPathOf(file);
    const cached = this.cache[filename];
    if (cached !== undefined) return cached;
    const run = compileModule(file, this.loadedEsm);
    const path = posix.dirname(filename);
    const module: LoadedModule = (this.cache[filename] = { exports: {} });
    const require = this.requireFrom(file, module);
    Object.assign(module, { id: filename, filename, path, parent, children: [], paths: [], require });
    const link = {
      give: (of: string, all: object) => this.register(of, all),
      main: (all: object) => namespaces.add((module.exports = all)),
      isEsm: (all: object) => namespaces.has(all),
      // Paths from the bundler are real paths, not simulated ones, even if they begin with /app.
      load: (name: string): unknown => (isAbsolute(name) ? this.module(name, module).exports : require(name)),
      meta: (of: string) => this.metaOf(of),
    };
    try {
      const load = (name: unknown) => this.import(String(name), file);
      module.done = run.call(module.exports, module.exports, require, module, filename, path, link, load);
    } catch (error) {
      delete this.cache[filename];
      throw error;
    }
    module.loaded = true;
    return module;
  }

  private register(file: string, exports: object): void {
    const { process, cache } = this;
    const filename = this.mounts.simulatedPathOf(file);
    if (this.loadedEsm.has(file))
      process.system.send.notSimulated(
        msg(
          'node/module-loaded-twice',
          '{machine}: {filename} would be loaded twice, by a computed import() and by a static one: import it at the top',
          { machine: process.name, filename },
        ),
      );
    this.loadedEsm.add(file);
    namespaces.add(((cache[filename] ??= { exports }).exports = exports));
  }

  private async import(name: string, from: string): Promise<object> {
    const module: LoadedModule = isBuiltin(name)
      ? { exports: this.builtin(name) }
      : this.module(this.resolve(name, from));
    await module.done;
    return namespaces.has(module.exports) ? module.exports : { ...module.exports, default: module.exports };
  }

  private realPathOf(name: string): string {
    const path = name.startsWith('file:') ? fileURLToPath(name) : name;
    return this.mounts.realPathOf(path) ?? path;
  }

  private resolve(name: string, from: string): string {
    const key = `${from}\n${this.realPathOf(name)}`;
    if (!resolvedNames.has(key)) {
      // TypeScript sources import each other by the `.js` name of their compiled output.
      const source = absolute(from, '..', this.realPathOf(name)).replace(/(?:\.js)?$/, '.ts');
      const isSource = /^(?:[./]|file:)/.test(name) && from.endsWith('ts') && existsSync(source);
      resolvedNames.set(key, isSource ? source : createRequire(from).resolve(this.realPathOf(name)));
    }
    return resolvedNames.get(key) as string;
  }

  private requireFrom(file: string, parent: object | null) {
    const { cache, mounts } = this;
    const { program } = this.start;
    const require = (name: string): unknown =>
      isBuiltin(name) ? this.builtin(name) : this.module(this.resolve(name, file), parent).exports;
    const resolve = (name: string): string =>
      isBuiltin(name) ? name : mounts.simulatedPathOf(this.resolve(name, file));
    return Object.assign(require, {
      resolve,
      cache,
      extensions: {},
      main: cache[mounts.simulatedPathOf(program)],
    });
  }

  private metaOf(file: string): object {
    const filename = this.mounts.simulatedPathOf(file);
    const resolve = (name: string): string => pathToFileURL(this.requireFrom(file, null).resolve(name)).href;
    return {
      url: pathToFileURL(filename).href,
      filename,
      dirname: posix.dirname(filename),
      main: file === this.start.program,
      load: (name: unknown) => this.import(String(name), file),
      resolve,
    };
  }

  builtin(specifier: string): object {
    const name = specifier.replace(/^node:/, '');
    if (!this.builtins.has(name)) this.builtins.set(name, this.makeBuiltin(name));
    return this.builtins.get(name) as object;
  }

  private makeBuiltin(name: string): object {
    const { process } = this;
    if (name === 'process' || name === 'console') return process.own(globalsOf).get(name) as object;
    if (name === 'fs') return fsOf(process);
    if (name === 'fs/promises') return this.fs.promises;
    if (name === 'timers') return { ...timerFunctions, promises: timerPromises };
    if (name === 'timers/promises') return { ...timerPromises };
    const real: object = requireReal(`node:${name}`);
    if (name === 'module')
      return {
        ...real,
        createRequire: (from: unknown) => this.requireFrom(this.realPathOf(String(from)), null),
        register: notSimulatedStub('module.register'),
      };
    if (typeof real === 'function') return real;
    const members = {
      ...Object.getOwnPropertyDescriptors(real),
      ...Object.getOwnPropertyDescriptors(overridesFor(name, real, process)),
    };
    return Object.create(Object.getPrototypeOf(real), members);
  }
}

const ownMachine = msg('node/advice-own-machine', 'give that program a machine of its own');

/** Returns the exports that replace the real ones in a program's copy of a built-in module. */
function overridesFor(name: string, real: object, process: NodeProcess): object {
  const refused = (instead: StructuredMessage, names = Object.keys(real)): object =>
    Object.fromEntries(names.map((each) => [each, notSimulatedStub(`${name}.${each}`, instead)]));
  switch (name) {
    case 'child_process':
      return refused(ownMachine);
    case 'cluster':
      return refused(ownMachine, ['fork']);
    case 'worker_threads':
      return {
        ...refused(msg('node/advice-main-thread', 'do that work in the main thread'), ['Worker']),
        isMainThread: true,
        threadId: 0,
        parentPort: null,
        workerData: null,
      };
    case 'dgram':
      return refused(msg('node/advice-tcp', 'use TCP'));
    case 'sqlite':
      return refused(msg('node/advice-real-disk', 'it would write to the real disk'), ['DatabaseSync']);
    case 'tty':
      return { isatty: () => false };
    case 'crypto':
      return { getRandomValues: webcrypto.getRandomValues.bind(webcrypto) };
    case 'util':
      return {
        parseArgs: (config: object) => parseArgs({ args: process.api.argv?.slice(2), ...config }),
      };
    case 'async_hooks':
      return { AsyncLocalStorage: ProcessLocalStorage };
    case 'diagnostics_channel':
      return { subscribe: subscribePerProcess, unsubscribe: unsubscribePerProcess };
    default:
      return {};
  }
}

/** Subscribes to a diagnostics channel for this process only, until the process ends. */
function subscribePerProcess(name: string, listener: Callback): void {
  const process = current();
  const own: Callback = (...args) => currentOrNone() === process && listener(...args);
  subscribe(name, own);
  process.own(subscriptions).push({ name, listener, own });
  process.cleanups.add(() => unsubscribe(name, own));
}

const subscriptions = (): { name: string; listener: Callback; own: Callback }[] => [];

function unsubscribePerProcess(name: string, listener: Callback): boolean {
  return current()
    .own(subscriptions)
    .some((each) => each.name === name && each.listener === listener && unsubscribe(name, each.own));
}

/**
 * An `AsyncLocalStorage` that disables itself when its simulated process ends. Otherwise Node would keep
 * propagating its context to every Promise of later runs.
 */
class ProcessLocalStorage extends asyncHooks.AsyncLocalStorage<unknown> {
  constructor(...args: []) {
    super(...args);
    current().keepsContext = true;
    current().cleanups.add(() => this.disable());
  }
}

// --- The `process` and `console` objects of a simulated process

/**
 * Delivers a signal to a simulated process. Call it only while that process is the current one (see
 * process.ts).
 */
export function signal(process: NodeProcess, name: NodeJS.Signals): void {
  const number = constants.signals[name];
  if (name === 'SIGKILL' || !process.api.emit(name, name, number)) process.end(128 + number);
}

function outputOf(process: NodeProcess, fd: number, level: LogLevel): Writable {
  const write = (bytes: Buffer, _: string, then: () => void): void => {
    process.system.send.print(level, bytes.toString());
    then();
  };
  return Object.assign(new Writable({ write }), { fd, isTTY: false, _isStdio: true });
}

function populateProcessApi(
  process: NodeProcess,
  modules: Modules,
  { program, args, env }: ProgramOptions,
): void {
  const { api, spec } = process;
  const pid = 1000 * spec.machine + spec.incarnation;
  const variables = { HOSTNAME: process.name, HOME: '/home', ...env };
  const exit = (code = api.exitCode): never => {
    process.exit(Number(code ?? 0));
    throw new Exit();
  };
  const { version, versions, release, features, config } = thread;
  const memory = { rss: 2 ** 26, heapTotal: 2 ** 25, heapUsed: 2 ** 24, external: 0, arrayBuffers: 0 };
  const hrtime = ([seconds, ns] = [0, 0]): number[] => {
    const sinceNs = process.nowNs - seconds * 1e9 - ns;
    return [Math.floor(sinceNs / 1e9), sinceNs % 1e9];
  };
  let folder = '/app';
  Object.assign(
    api,
    { version, versions, release, features, config, nextTick, platform: 'linux', arch: 'x64', title: 'node' },
    {
      [Symbol.toStringTag]: 'process',
      env: new Proxy(variables, { set: (all, name, value) => Reflect.set(all, name, String(value)) }),
      argv: ['/usr/bin/node', modules.mounts.simulatedPathOf(program), ...args],
      execPath: '/usr/bin/node',
      execArgv: [],
      pid,
      ppid: 1,
      stdin: Readable.from([]),
      stdout: outputOf(process, 1, 'info'),
      stderr: outputOf(process, 2, 'error'),
      cwd: () => folder,
      chdir: (to: string) => void (folder = modules.fs.realpathSync(to)),
      hrtime: Object.assign(hrtime, { bigint: () => BigInt(process.nowNs) }),
      uptime: () => process.uptimeMs / 1000,
      memoryUsage: Object.assign(() => ({ ...memory }), { rss: () => memory.rss }),
      cpuUsage: () => ({ user: 0, system: 0 }),
      resourceUsage: () => Object.fromEntries(Object.keys(thread.resourceUsage()).map((name) => [name, 0])),
      getActiveResourcesInfo: () => [...process.activeHandles].map(({ what }) => what),
      umask: () => 0o022,
      ...Object.fromEntries(['getuid', 'geteuid', 'getgid', 'getegid'].map((name) => [name, () => 1000])),
      setSourceMapsEnabled: () => undefined,
      getBuiltinModule: (name: string) => (isBuiltin(name) ? modules.builtin(name) : undefined),
      loadEnvFile: (path = '.env') =>
        Object.assign(variables, parseEnv(modules.fs.readFileSync(path, 'utf8')), { ...variables }),
      emitWarning: (warning: string | Error) => process.system.send.log('warning', String(warning)),
      dlopen: notSimulatedStub(
        'process.dlopen',
        msg('node/advice-pure-javascript', 'use a package in pure JavaScript'),
      ),
      abort: () => exit(134),
      exit,
      kill(target: number, name: NodeJS.Signals | 0 = 'SIGTERM'): boolean {
        if (target !== pid) throw fileError('ESRCH', 'kill');
        if (name !== 0) process.later(() => signal(process, name), 0);
        return true;
      },
    },
  );
}

/**
 * Converts a logged object to JSON, with bigints as strings. Returns undefined if `fields` is absent or has a
 * circular reference.
 */
function jsonOf(fields: object | undefined): string | undefined {
  try {
    return JSON.stringify(fields, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value));
  } catch {
    return undefined;
  }
}

function consoleOf(process: NodeProcess): object {
  const line =
    (level: LogLevel) =>
    (...args: unknown[]): void => {
      const fields = args.find((each): each is object => typeof each === 'object' && each !== null);
      process.system.send.log(level, formatWithOptions({ breakLength: Infinity }, ...args), jsonOf(fields));
    };
  const [log, begun] = [line('info'), new Map<string, number>()];
  const time = (label = 'default'): void => void begun.set(label, process.uptimeMs);
  const timeLog = (label = 'default'): void =>
    log(`${label}: ${(process.uptimeMs - (begun.get(label) ?? 0)).toFixed(3)}ms`);
  const levels = { log, info: log, debug: log, warn: line('warning'), error: line('error') };
  return Object.assign(new Console(process.api.stdout as Writable, process.api.stderr), levels, {
    Console,
    time,
    timeLog,
    timeEnd: timeLog,
  });
}

// --- Keeping global variables separate between processes and runs

type Properties = Record<PropertyKey, unknown>;

const realm: Properties = globalThis;
const globalsOf = () => new Map<PropertyKey, unknown>();
const modulesOf = new WeakMap<NodeProcess, Modules>();
const isolatedGlobals = new Set<PropertyKey>();

/**
 * Makes a global variable private to each simulated process. Until a process sets it, reads return the result
 * of `otherwise`, if that is given, or else the global's original value.
 */
function isolateGlobal(name: PropertyKey, otherwise?: () => unknown): void {
  if (isolatedGlobals.has(name)) return;
  isolatedGlobals.add(name);
  const shared = otherwise === undefined ? realm[name] : undefined;
  Object.defineProperty(realm, name, {
    configurable: true,
    get() {
      const own = currentOrNone()?.own(globalsOf);
      return own?.has(name) === true ? own.get(name) : (otherwise?.() ?? shared);
    },
    set(value) {
      current().own(globalsOf).set(name, value);
    },
  });
}

/**
 * Creates a process's `globalThis`, a proxy that stores what the program sets.
 *
 * Reads of symbol keys do not fall through to the real global, because libraries use such keys to find other
 * copies of themselves. For example, on Node 22 and later undici would find Node's built-in copy, and would
 * then share one connection pool and one timer across all machines and runs.
 */
function globalOf(process: NodeProcess): object {
  const put = (own: Properties, name: string | symbol): boolean => {
    if (typeof name === 'symbol') return true;
    isolateGlobal(name);
    process.own(globalsOf).set(name, own[name]);
    return true;
  };
  const shared = (name: string | symbol): unknown =>
    typeof name === 'string' || name === Symbol.toStringTag ? realm[name] : undefined;
  return new Proxy<Properties>(
    {},
    {
      get: (own, name) => (Object.hasOwn(own, name) ? own[name] : shared(name)),
      has: (own, name) => name in own || shared(name) !== undefined,
      set: (own, name, value) => Reflect.set(own, name, value) && put(own, name),
      defineProperty: (own, name, descriptor) =>
        Reflect.defineProperty(own, name, descriptor) && put(own, name),
      deleteProperty: (own, name) => Reflect.deleteProperty(own, name) && put(own, name),
    },
  );
}

/**
 * Loads a private copy of undici, the library behind `fetch`, for one simulated process. Node's built-in
 * `fetch` would share connection pools and timers between machines.
 */
function undiciOf(process: NodeProcess): Properties | undefined {
  return modulesOf.get(process)?.module(requireReal.resolve('undici/index-fetch.js')).exports as
    Properties | undefined;
}

/**
 * Makes `Event` and `File` timestamps use the machine's clock instead of Node's internal one. An event gets
 * its timestamp when that is first read.
 */
function stampWithMachinesTime(): void {
  const stamps = new WeakMap<object, number>();
  Object.defineProperty(Event.prototype, 'timeStamp', {
    get(this: object) {
      if (!stamps.has(this)) stamps.set(this, currentOrNone()?.uptimeMs ?? 0);
      return stamps.get(this);
    },
  });
  realm['File'] = new Proxy(File, {
    construct: (Real, [parts, name, options], target) =>
      Reflect.construct(
        Real,
        [parts, name, { ...options, lastModified: options?.lastModified ?? Date.now() }],
        target,
      ),
  });
}

/**
 * Keeps thread-wide state, such as implicit globals and `Error.stackTraceLimit`, separate for each run. It
 * saves and restores that state whenever the worker thread switches between runs.
 */
export class SharedGlobals {
  private readonly initialNames = new Set(Object.keys(realm));
  private readonly restoreInitial = this.save();
  /** For each session (run), the function that restores its globals. */
  private readonly restorers = new Map<number, () => void>();
  private session: number | null = null;

  switchTo(session: number | null): void {
    if (session === this.session) return;
    const restore = this.save();
    if (this.session !== null) this.restorers.set(this.session, restore);
    this.session = session;
    (this.restorers.get(session ?? -1) ?? this.restoreInitial)();
    clearMarks();
  }

  discard(session: number): void {
    this.switchTo(null);
    this.restorers.delete(session);
  }

  /**
   * Removes the globals that programs have added. Returns a function that restores them, along with the
   * current stack trace and listener settings.
   */
  private save(): () => void {
    const names = Object.keys(realm).filter(
      (name) => !this.initialNames.has(name) && !isolatedGlobals.has(name),
    );
    const added = names.map((name) => [name, realm[name]] as const);
    const stacks = {
      stackTraceLimit: Error.stackTraceLimit,
      prepareStackTrace: Reflect.get(Error, 'prepareStackTrace'),
    };
    const { defaultMaxListeners } = EventEmitter;
    for (const name of names) delete realm[name];
    return () => {
      for (const [name, value] of added) if (!isolatedGlobals.has(name)) realm[name] = value;
      Object.assign(Error, stacks);
      Object.assign(EventEmitter, { defaultMaxListeners });
    };
  }
}

/** Gives each process its own globals. */
export function installGlobals(): SharedGlobals {
  realm['BroadcastChannel'] = notSimulatedStub('BroadcastChannel');
  Object.assign(Atomics, {
    waitAsync: notSimulatedStub('Atomics.waitAsync', msg('node/advice-timer', 'wait with a timer')),
  });
  stampWithMachinesTime();
  for (const name of ['process', 'console', 'global', 'globalThis']) isolateGlobal(name);
  for (const name of ['fetch', 'Headers', 'Request', 'Response', 'FormData', 'WebSocket'])
    if (name in realm) isolateGlobal(name, () => currentOrNone()?.own(undiciOf)?.[name]);
  // `path.resolve` calls the real `process.cwd`, so make that return the simulated process's working
  // directory.
  const folder = thread.cwd();
  thread.cwd = () => currentOrNone()?.api.cwd?.() ?? folder;
  return new SharedGlobals();
}

/** Sets up a new process's globals and runs its program's entry module. */
export function startProgram(process: NodeProcess, start: ProgramOptions): Readonly<LoadedModule> {
  const modules = new Modules(process, start);
  modulesOf.set(process, modules);
  populateProcessApi(process, modules, start);
  const global = globalOf(process);
  process
    .own(globalsOf)
    .set('process', process.api)
    .set('console', consoleOf(process))
    .set('global', global)
    .set('globalThis', global);
  const module = modules.module(start.program);
  const { done } = module;
  if (!(done instanceof Promise)) return module;
  process.isLoading = true;
  done.catch((error: unknown) => process.onUncaught(error)).finally(() => (process.isLoading = false));
  return module;
}
