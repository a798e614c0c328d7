/**
 * A program's environment: its modules, `process`, `console` and globals. Each process gets new instances,
 * and only compiled code is cached.
 *
 * All processes share one realm, so an error from `net` is an `instanceof Error` everywhere. Changes to
 * `globalThis` or to a built-in module are private to the process. Changes to a built-in prototype are
 * shared.
 */
import { EventEmitter } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import Module, { createRequire, isBuiltin } from 'node:module';
import { isAbsolute, posix, resolve as absolute } from 'node:path';
import thread from 'node:process';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { compileFunction } from 'node:vm';
import { UsageError } from '../../base/usage_error.ts';
import { msg } from '../../base/message.ts';
import { builtinOf, defineBuiltin } from './builtins.ts';
import { bundle, isCommonJs } from './bundler.ts';
import { Mounts, packageOf } from './files.ts';
import {
  type Callback,
  current,
  currentOrNone,
  type NodeProcess,
  notSimulatedStub,
  sendHeartbeat,
} from './process.ts';
import { consoleOf, populateProcessApi } from './process_object.ts';
import type { ProgramOptions } from './protocol.ts';
import { clearMarks } from './time.ts';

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

  constructor(process: NodeProcess, start: ProgramOptions) {
    this.process = process;
    this.start = start;
    this.mounts = new Mounts(process.system.send.mount);
    this.mounts.add('/app', packageOf(start.program));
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

  realPathOf(name: string): string {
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

  requireFrom(file: string, parent: object | null) {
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

  builtin(name: string): object {
    return builtinOf(this.process, name);
  }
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
  defineBuiltin('module', (process) => {
    const modules = modulesOf.get(process) as Modules;
    return {
      ...requireReal('node:module'),
      createRequire: (from: unknown) => modules.requireFrom(modules.realPathOf(String(from)), null),
      register: notSimulatedStub('module.register'),
    };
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
  populateProcessApi(process, { ...start, program: modules.mounts.simulatedPathOf(start.program) });
  const global = globalOf(process);
  process
    .own(globalsOf)
    .set('process', process.api)
    .set('console', process.own(consoleOf))
    .set('global', global)
    .set('globalThis', global);
  const module = modules.module(start.program);
  const { done } = module;
  if (!(done instanceof Promise)) return module;
  process.isLoading = true;
  done.catch((error: unknown) => process.onUncaught(error)).finally(() => (process.isLoading = false));
  return module;
}
