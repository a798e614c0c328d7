/**
 * What a program finds when it starts: its modules, its `process` and `console`, its globals. Each start has its own; only the compiled code is kept.
 *
 * All processes share one realm, so that an error from `net` is an `instanceof Error` everywhere. What a program sets on `globalThis` or on one of
 * Node's modules is kept for that process alone. What it does to a built-in prototype, all see.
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
  refusal,
  showLife,
} from './process.ts';
import { clearMarks, timerFunctions, timerPromises } from './time.ts';

const requireReal = createRequire(import.meta.url);

// --- compiled once

const parameters = ['exports', 'require', 'module', '__filename', '__dirname', '__detcd', '__load'];
const compiledFiles = new Map<
  string,
  { run: Callback; met: readonly string[]; without: ReadonlySet<string> }[]
>();
const namespaces = new WeakSet();
const resolvedNames = new Map<string, string>();

/** Node would load it for real, and once. The name is as long as the word, so that columns stay. */
const withOwnImport = (code: string): string =>
  code.replace(/(?<![.\w$'"`])import(?=\((?![^()\n]*\)\s*\{))/g, '__load');

/** `loaded`: the modules in ESM that a process has. Throws UsageError if it can't be bundled. */
export function compiled(file: string, loaded: ReadonlySet<string> = new Set()): Callback {
  const known = compiledFiles.get(file) ?? [];
  const fitting = known.find(({ met, without }) =>
    met.every((each) => loaded.has(each) === without.has(each)),
  );
  if (fitting !== undefined) return fitting.run;
  // Bundling in the middle of a turn does not count against the turn's time limit.
  showLife(true);
  try {
    const made = isCommonJs(file) ? { run: compileAlone(file), met: [] } : compileBundle(file, loaded);
    compiledFiles.set(file, [...known, { ...made, without: new Set(loaded) }]);
    return made.run;
  } finally {
    showLife();
  }
}

function compileAlone(file: string): Callback {
  if (file.endsWith('.node'))
    throw new Error(
      `${file.replace(/.*node_modules[\\/]/, '')} is a native add-on, which can't be simulated: take a package in pure JavaScript`,
    );
  const text = readFileSync(file, 'utf8');
  if (file.endsWith('.json'))
    return (_exports, _require, module) => ((module as LoadedModule).exports = JSON.parse(text));
  return compileFunction(withOwnImport(text), parameters, { filename: file }) as Callback;
}

function compileBundle(file: string, loaded: ReadonlySet<string>) {
  const bundled = bundle({ file, target: 'program', loaded: [...loaded] });
  if ('error' in bundled) throw new UsageError(`${file} can't be bundled: ${bundled.error}`);
  // As a module, for only then does Node read its source map.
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

// --- for each process

/** What a process is started with. */
export interface Start {
  readonly program: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** What a program knows as `module`. */
interface LoadedModule {
  exports: object;
  /** A Promise if the module has a top-level await. */
  done?: unknown;
  loaded?: boolean;
}

class Modules {
  readonly mounts: Mounts;
  private readonly process: NodeProcess;
  private readonly start: Start;
  private readonly cache: Record<string, LoadedModule> = {};
  private readonly loadedEsm = new Set<string>();
  private readonly builtins = new Map<string, object>();

  constructor(process: NodeProcess, start: Start) {
    this.process = process;
    this.start = start;
    this.mounts = new Mounts(process.system.send.mount);
    this.mounts.add('/app', packageOf(start.program));
  }

  get fs(): typeof NodeFs {
    return this.builtin('fs') as typeof NodeFs;
  }

  /** `file` is real. */
  module(file: string, parent: object | null = null): LoadedModule {
    const filename = this.mounts.seenAs(file);
    const cached = this.cache[filename];
    if (cached !== undefined) return cached;
    const run = compiled(file, this.loadedEsm);
    const path = posix.dirname(filename);
    const module: LoadedModule = (this.cache[filename] = { exports: {} });
    const require = this.requireFrom(file, module);
    Object.assign(module, { id: filename, filename, path, parent, children: [], paths: [], require });
    const link = {
      give: (of: string, all: object) => this.register(of, all),
      main: (all: object) => namespaces.add((module.exports = all)),
      isEsm: (all: object) => namespaces.has(all),
      // The bundler's paths are real, even where they begin with /app.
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
    const filename = this.mounts.seenAs(file);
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

  private realOf(name: string): string {
    const path = name.startsWith('file:') ? fileURLToPath(name) : name;
    return this.mounts.realOf(path) ?? path;
  }

  private resolve(name: string, from: string): string {
    const key = `${from}\n${this.realOf(name)}`;
    if (!resolvedNames.has(key)) {
      // TypeScript names its files by what they would be compiled to.
      const source = absolute(from, '..', this.realOf(name)).replace(/(?:\.js)?$/, '.ts');
      const isSource = /^(?:[./]|file:)/.test(name) && from.endsWith('ts') && existsSync(source);
      resolvedNames.set(key, isSource ? source : createRequire(from).resolve(this.realOf(name)));
    }
    return resolvedNames.get(key) as string;
  }

  private requireFrom(file: string, parent: object | null) {
    const { cache, mounts } = this;
    const { program } = this.start;
    const require = (name: string): unknown =>
      isBuiltin(name) ? this.builtin(name) : this.module(this.resolve(name, file), parent).exports;
    const resolve = (name: string): string =>
      isBuiltin(name) ? name : mounts.seenAs(this.resolve(name, file));
    return Object.assign(require, { resolve, cache, extensions: {}, main: cache[mounts.seenAs(program)] });
  }

  private metaOf(file: string): object {
    const filename = this.mounts.seenAs(file);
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

  builtin(asked: string): object {
    const name = asked.replace(/^node:/, '');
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
        createRequire: (from: unknown) => this.requireFrom(this.realOf(String(from)), null),
        register: refusal('module.register'),
      };
    if (typeof real === 'function') return real;
    const members = {
      ...Object.getOwnPropertyDescriptors(real),
      ...Object.getOwnPropertyDescriptors(differences(name, real, process)),
    };
    return Object.create(Object.getPrototypeOf(real), members);
  }
}

const ownMachine = msg('node/advice-own-machine', 'give that program a machine of its own');

/** What a program's copy of one of Node's modules has in place of the real thing. */
function differences(name: string, real: object, process: NodeProcess): object {
  const refused = (instead: StructuredMessage, names = Object.keys(real)): object =>
    Object.fromEntries(names.map((each) => [each, refusal(`${name}.${each}`, instead)]));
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
      return { AsyncLocalStorage: OwnStorage };
    case 'diagnostics_channel':
      return { subscribe: subscribeAlone, unsubscribe: unsubscribeAlone };
    default:
      return {};
  }
}

/** It hears what its own process publishes, for as long as that lives. */
function subscribeAlone(name: string, listener: Callback): void {
  const process = current();
  const own: Callback = (...args) => currentOrNone() === process && listener(...args);
  subscribe(name, own);
  process.own(subscriptions).push({ name, listener, own });
  process.leftovers.add(() => unsubscribe(name, own));
}

const subscriptions = (): { name: string; listener: Callback; own: Callback }[] => [];

function unsubscribeAlone(name: string, listener: Callback): boolean {
  return current()
    .own(subscriptions)
    .some((each) => each.name === name && each.listener === listener && unsubscribe(name, each.own));
}

/** Node would carry it along with every promise of every later run. */
class OwnStorage extends asyncHooks.AsyncLocalStorage<unknown> {
  constructor(...args: []) {
    super(...args);
    current().keepsContext = true;
    current().leftovers.add(() => this.disable());
  }
}

// --- process and console

/** Gives the process a signal, in its turn. */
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

function furnish(process: NodeProcess, modules: Modules, { program, args, env }: Start): void {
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
      argv: ['/usr/bin/node', modules.mounts.seenAs(program), ...args],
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
      getActiveResourcesInfo: () => [...process.holds].map(({ what }) => what),
      umask: () => 0o022,
      ...Object.fromEntries(['getuid', 'geteuid', 'getgid', 'getegid'].map((name) => [name, () => 1000])),
      setSourceMapsEnabled: () => undefined,
      getBuiltinModule: (name: string) => (isBuiltin(name) ? modules.builtin(name) : undefined),
      loadEnvFile: (path = '.env') =>
        Object.assign(variables, parseEnv(modules.fs.readFileSync(path, 'utf8')), { ...variables }),
      emitWarning: (warning: string | Error) => process.system.send.log('warning', String(warning)),
      dlopen: refusal(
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

/** Returns undefined if `fields` is absent or has a circular reference. */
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

// --- globals

type Properties = Record<PropertyKey, unknown>;

const realm: Properties = globalThis;
const globalsOf = () => new Map<PropertyKey, unknown>();
const modulesOf = new WeakMap<NodeProcess, Modules>();
const separated = new Set<PropertyKey>();

/** From now on each process has its own of this name; until it sets one, it has `otherwise`. */
function separate(name: PropertyKey, otherwise?: () => unknown): void {
  if (separated.has(name)) return;
  separated.add(name);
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
 * What a program knows as `globalThis`. Its own object holds what it has set. Under symbols it has nothing else: there libraries look for
 * another copy of themselves, and from Node 22 on undici would find Node's, with one pool and one timer for all machines and all runs.
 */
function globalOf(process: NodeProcess): object {
  const put = (own: Properties, name: string | symbol): boolean => {
    if (typeof name === 'symbol') return true;
    separate(name);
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

/** Node's own `fetch` is undici, too, but one for all: its pools and timers would be shared between machines. */
function undiciOf(process: NodeProcess): Properties | undefined {
  return modulesOf.get(process)?.module(requireReal.resolve('undici/index-fetch.js')).exports as
    Properties | undefined;
}

/** Node stamps events and files by a clock that it keeps to itself. An event gets its time when it is first asked for it. */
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

/** Keeps runs apart in what programs commonly set for the whole thread, such as implicit globals. */
export class SharedGlobals {
  private readonly initialNames = new Set(Object.keys(realm));
  private readonly restoreInitial = this.save();
  /** By session. */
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

  /** Removes the added globals. Returns a function that restores them and the settings. */
  private save(): () => void {
    const names = Object.keys(realm).filter((name) => !this.initialNames.has(name) && !separated.has(name));
    const added = names.map((name) => [name, realm[name]] as const);
    const stacks = {
      stackTraceLimit: Error.stackTraceLimit,
      prepareStackTrace: Reflect.get(Error, 'prepareStackTrace'),
    };
    const { defaultMaxListeners } = EventEmitter;
    for (const name of names) delete realm[name];
    return () => {
      for (const [name, value] of added) if (!separated.has(name)) realm[name] = value;
      Object.assign(Error, stacks);
      Object.assign(EventEmitter, { defaultMaxListeners });
    };
  }
}

/** Gives each process its own globals. */
export function installGlobals(): SharedGlobals {
  realm['BroadcastChannel'] = refusal('BroadcastChannel');
  Object.assign(Atomics, {
    waitAsync: refusal('Atomics.waitAsync', msg('node/advice-timer', 'wait with a timer')),
  });
  stampWithMachinesTime();
  for (const name of ['process', 'console', 'global', 'globalThis']) separate(name);
  for (const name of ['fetch', 'Headers', 'Request', 'Response', 'FormData', 'WebSocket'])
    if (name in realm) separate(name, () => currentOrNone()?.own(undiciOf)?.[name]);
  // For `path.resolve`.
  const folder = thread.cwd();
  thread.cwd = () => currentOrNone()?.api.cwd?.() ?? folder;
  return new SharedGlobals();
}

/** Runs the program's first module, in the first turn of its process. */
export function startProgram(process: NodeProcess, start: Start): void {
  const modules = new Modules(process, start);
  modulesOf.set(process, modules);
  furnish(process, modules, start);
  const global = globalOf(process);
  process
    .own(globalsOf)
    .set('process', process.api)
    .set('console', consoleOf(process))
    .set('global', global)
    .set('globalThis', global);
  const { done } = modules.module(start.program);
  if (!(done instanceof Promise)) return;
  process.isLoading = true;
  done.catch((error: unknown) => process.onUncaught(error)).finally(() => (process.isLoading = false));
}
