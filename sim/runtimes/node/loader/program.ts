/**
 * Starts a program in a process: its loader, its globals, its preloaded modules and its entry
 * module. It also checks a program before a run, so that a typo is a usage error instead of a violation.
 */
import { createRequire } from 'node:module';
import { posix } from 'node:path';
import thread from 'node:process';
import type { Dispatcher } from 'undici';
import { UsageError } from '../../../base/usage_error.ts';
import { type Flag, valuesOf } from '../../flags.ts';
import { withAbortTracing } from '../calls.ts';
import { builtinOf, defineBuiltin, isBuiltin, reachBuiltin } from '../builtins.ts';
import { Mounts, packageOf } from '../../../host/mounts.ts';
import { placeOfPackage } from '../launch/workspace.ts';
import { defineGlobal } from '../globals.ts';
import { closeProcessRoutes } from '../host_access.ts';
import { HostCache } from '../../../host/inputs.ts';
import { internalBinding } from '../internals.ts';
import { installIsolation, outsideProcesses, reachLanguageCore } from '../isolation.ts';
import { envFileFlags, isTypeScriptHook, moduleFlags, nodeFlagsOf } from '../launch/flags.ts';
import { compileModule, needsSwc } from './compile.ts';
import type { ImportAttributes } from './esm_transform.ts';
import { importExtensions, Loader, parseSpecifier } from './loader.ts';
import { type PeekResult, Resolver } from './resolve.ts';
import { acceptSharedResponses } from './shared_response.ts';
import { installStackTraces } from './stacks.ts';
import {
  type Callback,
  current,
  currentOrNone,
  type NodeProcess,
  notSimulatedStub,
  replaceMembers,
} from '../process.ts';
import { applyFlags, namesProxy } from '../process_flags.ts';
import { populateProcessApi } from '../process_object.ts';
import { hostNameMark, type ProgramFiles, type ProgramOptions } from '../launch/executable.ts';

/** A program's entry module. */
export interface StartedProgram {
  /** Its exports, once `done` has settled. */
  exports: unknown;
  /** Settles when an ES module has been evaluated. */
  done?: Promise<unknown>;
}

const requireReal = createRequire(import.meta.url);
const programs = new WeakMap<NodeProcess, { readonly loader: Loader; readonly start: ProgramOptions }>();

function programOf(process: NodeProcess) {
  const program = programs.get(process);
  if (program === undefined) throw new Error('internal error: a built-in program has no module loader');
  return program;
}

/** Returns the module loader of a program's process. */
export const loaderOf = (process: NodeProcess): Loader => programOf(process).loader;

/**
 * Returns the options for a child process or thread of a program. It sees the same project at the same paths.
 * `entry` is a simulated path. With `source`, that text is run instead of the file's.
 */
export function childProgram(
  parent: NodeProcess,
  {
    entry,
    source,
    args,
    env,
  }: Pick<ProgramOptions, 'args' | 'env'> & { readonly entry: string; readonly source?: string | undefined },
): ProgramOptions {
  const { program, replace = {} } = programOf(parent).start;
  const loader = loaderOf(parent);
  const child = {
    entry: loader.absolute(entry),
    mounts: loader.mounts.entries(),
    isPlainNode: loader.resolver.isPlainNode,
    ...(source !== undefined && { source }),
  };
  return { program, replace, args, env, child };
}

/** Sets up a new process's globals and runs its program's entry module, or calls `main` instead. */
export function startProgram(
  process: NodeProcess,
  start: ProgramOptions,
  main?: () => undefined,
): Readonly<StartedProgram> {
  const { program, launch, replace = {} } = start;
  const place = start.child ?? launch;
  const flags = nodeFlagsOf(start.env, (process.spec.child ?? launch)?.execArgv);
  const mounts = mountsOf(program, place, process.system.send.mount);
  const loader = new Loader(
    process,
    mounts,
    new Resolver(mounts, createPeek(process), program, replace, conditionsOf(flags)),
    flags,
  );
  const entry = place?.entry ?? mounts.simulatedPathOf(program);
  // detcd itself loads a workload or a test, as a test runner does.
  const hasCompiler =
    'isWorkload' in start || 'test' in start || valuesOf(flags, ...moduleFlags).some(isTypeScriptHook);
  loader.resolver.isPlainNode = !hasCompiler && (place?.isPlainNode ?? !needsSwc(entry));
  loader.mayNeedCompiler = !hasCompiler && place?.isPlainNode === undefined;
  programs.set(process, { loader, start });
  reachLanguageCore(process);
  // `process` and its standard streams lead to these.
  reachBuiltin(process, 'stream');
  populateProcessApi(
    process,
    { ...start, ...(launch && withHostName(start, process.name)), program: entry },
    launch?.cwd ?? outsideProcesses(() => placeOfPackage(packageOf(program))).home,
  );
  closeProcessRoutes(process, (filename) => loader.addOns.load(filename));
  loadEnvFiles(loader, flags);
  applyFlags(process, flags);
  const started = runEntry(loader, entry, place?.source, flags, main);
  if (started.done === undefined) return started;
  process.isLoading = true;
  started.done
    .catch((error: unknown) => process.onUncaught(error, 'main'))
    .finally(() => (process.isLoading = false));
  return started;
}

/** Returns a function that looks at the machine's files. A module with many importers costs one call. */
function createPeek(process: NodeProcess): (path: string) => PeekResult {
  const results = new Map<string, PeekResult>();
  let version = process.worldVersion;
  return (path) => {
    if (version !== process.worldVersion) results.clear();
    if (!results.has(path)) {
      const result = process.system.call.file(['peek', [path]]);
      results.set(path, 'value' in result ? (result.value as PeekResult) : null);
      // This call has changed nothing.
      version = process.worldVersion;
    }
    return results.get(path) as PeekResult;
  };
}

function withHostName({ args, env }: ProgramOptions, name: string): Pick<ProgramOptions, 'args' | 'env'> {
  const fill = (text: string): string => text.replaceAll(hostNameMark, name);
  const variables = Object.entries(env).map(([key, value]) => [key, fill(value)] as const);
  return { args: args.map(fill), env: Object.fromEntries(variables) };
}

function mountsOf(
  program: string,
  place: ProgramOptions['child'],
  onAdd?: (path: string, folder: string) => void,
): Mounts {
  const mounts = new Mounts(onAdd);
  for (const [path, folder] of place?.mounts ?? [['/app', placeOfPackage(packageOf(program)).root] as const])
    mounts.add(path, folder);
  return mounts;
}

const conditionsOf = (flags: readonly Flag[]): string[] => valuesOf(flags, '--conditions');

function loadEnvFiles(loader: Loader, flags: readonly Flag[]): void {
  const { process, resolver } = loader;
  // A supervised process has the variables of its env files already, and a thread has its parent's.
  const { child } = process.spec;
  if (child === undefined || child.thread !== undefined) return;
  for (const path of valuesOf(flags, ...envFileFlags).toReversed())
    if (resolver.kindOf(loader.absolute(path)) === 'file') (process.api as NodeJS.Process).loadEnvFile(path);
}

function runEntry(
  loader: Loader,
  entry: string,
  text: string | undefined,
  flags: readonly Flag[],
  main: (() => undefined) | undefined,
): StartedProgram {
  const { Module, resolver } = loader;
  const preloads = (...names: string[]): string[] =>
    valuesOf(flags, ...names).filter((specifier) => !isTypeScriptHook(specifier));
  for (const request of preloads('--require')) new Module('internal/preload').require(request);
  const filename = (loader.main = text === undefined ? Module._resolveFilename(entry, null, true) : entry);
  const started: StartedProgram = { exports: undefined };
  const run = (): Promise<unknown> | undefined => {
    if (main !== undefined) return main();
    if (filename.endsWith('.wasm')) return loader.importFile(filename);
    const source = resolver.sourceOf(filename, text);
    const compiled = /\.(?:json|node)$/.test(filename) ? null : loader.compile(source);
    if (compiled?.record !== undefined) {
      if (text !== undefined) loader.createEsModule(source, compiled);
      return loader.importFile(filename).then((namespace) => (started.exports = namespace));
    }
    const paths = Module._nodeModulePaths(posix.dirname(filename));
    if (text === undefined) started.exports = Module._load(filename, null, true);
    else Object.assign(new Module(filename), { filename, paths })._compile(text, filename);
    return undefined;
  };
  const imports = preloads('--import');
  const preload = async (): Promise<void> => {
    for (const specifier of imports) await loader.import(specifier, loader.absolute('[import]'));
  };
  const done = imports.length === 0 ? run() : preload().then(run);
  return Object.assign(started, done && { done });
}

const checkedPrograms = new HostCache<void>();

/**
 * Compiles a program's entry module and its static imports. Throws UsageError for a syntax error or a missing
 * import.
 */
export function checkProgram(
  program: string,
  { replace = {}, files = {}, env = {}, launch }: ProgramFiles,
): void {
  if (launch?.source !== undefined) return;
  const conditions = conditionsOf(nodeFlagsOf(env, launch?.execArgv));
  checkedPrograms.get(JSON.stringify([program, replace, files, launch?.mounts, conditions]), () =>
    compileImports(mountsOf(program, launch), program, { replace, files, conditions }),
  );
}

type Strings = Readonly<Record<string, string>>;

function compileImports(
  mounts: Mounts,
  program: string,
  { replace, files, conditions }: { replace: Strings; files: Strings; conditions: readonly string[] },
): void {
  const { home } = placeOfPackage(packageOf(program));
  const given = new Map(
    Object.entries(files).map(([name, text]) => [posix.resolve(home, name), Buffer.from(text)]),
  );
  const isFolder = (path: string): boolean => [...given.keys()].some((each) => each.startsWith(`${path}/`));
  const peek = (path: string): PeekResult => given.get(path) ?? (isFolder(path) ? 'directory' : 'lower');
  const resolver = new Resolver(mounts, peek, program, replace, conditions);
  const filenames = new Set([mounts.simulatedPathOf(program)]);
  for (const filename of filenames) {
    let line = '1';
    try {
      for (const request of compileModule(resolver.sourceOf(filename)).record?.requests ?? []) {
        const { specifier } = request;
        if (specifier.startsWith('data:')) continue;
        line = String(request.line);
        const found = resolver.resolve(parseSpecifier(specifier)[0], filename, 'import', importExtensions);
        const problem = /^[./]/.test(specifier) ? 'does not exist' : 'is not installed';
        if (found === null) throw new Error(`imports "${specifier}", which ${problem}`);
        if (!isBuiltin(found) && /(?:\.[cm]?[jt]sx?|\/[^./]*)$/.test(found)) filenames.add(found);
      }
    } catch (error) {
      const { message, stack = '' } = error as Error;
      // The first line of a SyntaxError's stack names the file and the line.
      if (error instanceof SyntaxError) line = /^.*:(\d+)\n/.exec(stack)?.[1] ?? line;
      throw new UsageError(`${mounts.realPathOf(filename) ?? filename}:${line}: ${message}`);
    }
  }
}

/** The classes of undici that `node:http` exports. */
const socketClasses = ['WebSocket', 'CloseEvent', 'MessageEvent'];
/** The global classes that undici implements. Node's own copy would share connection pools and timers. */
const fetchGlobals = [
  ...socketClasses,
  'ErrorEvent',
  'EventSource',
  'FormData',
  'Headers',
  'Request',
  'Response',
];

/** A process's instance of undici. */
export interface Undici extends Readonly<Record<string, unknown>> {
  readonly fetch: typeof fetch;
  getGlobalDispatcher(): Dispatcher;
  /** Whether the program has left the connections of `fetch` to this instance's own agent. */
  hasDefaultAgent(): boolean;
}

/**
 * Returns a function that loads a file of undici as if that were a part of Node. undici then sends the user
 * agent `node`. It also gets a module cache of its own, because a program's `import 'undici'` may resolve to
 * the same files. Use it through `process.own`.
 */
export function undiciLoaderOf(process: NodeProcess): (file: string) => unknown {
  const loader = loaderOf(process);
  const { Module } = loader;
  const ownCache = Object.create(null) as typeof Module._cache;
  const folder = posix.dirname(loader.mounts.simulatedPathOf(requireReal.resolve('undici/index-fetch.js')));
  loader.fetchFolder = folder;
  return (file) => {
    const programCache = Module._cache;
    Module._cache = ownCache;
    Reflect.set(globalThis, '__UNDICI_IS_NODE__', true);
    try {
      return Module._load(`${folder}/${file}`);
    } finally {
      Reflect.deleteProperty(globalThis, '__UNDICI_IS_NODE__');
      Module._cache = programCache;
    }
  };
}

/** Whether any copy of undici has installed its agent in the current process. */
export const hasGlobalAgent = (): boolean =>
  Reflect.get(globalThis, Symbol.for('undici.globalDispatcher.2')) !== undefined;

/** Loads undici. Use it through `process.own`. */
export function undiciOf(process: NodeProcess): Undici {
  const hadAgent = hasGlobalAgent();
  const undici = process.own(undiciLoaderOf)('index-fetch.js') as Undici;
  acceptSharedResponses(process, undici);
  const agent = undici.getGlobalDispatcher();
  return {
    ...undici,
    fetch: withAbortTracing(undici.fetch),
    hasDefaultAgent: () => !hadAgent && undici.getGlobalDispatcher() === agent,
  };
}

const ownFetches = new WeakMap<NodeProcess, typeof fetch>();

/** Makes a process's `fetch` call this instead of undici. A patched global would cost time at each switch. */
export function setOwnFetch(process: NodeProcess, own: typeof fetch): void {
  ownFetches.set(process, own);
}

/** Replaces the members of `node:http` that lead to Node's own copy of undici. */
function hideUndiciInHttp(): void {
  const http = requireReal('node:http') as object;
  for (const name of socketClasses) {
    const classOf = () => current().own(undiciOf)[name] as Callback;
    // A getter would load undici for every ES import of the module.
    const lazyClass: Callback = new Proxy(function () {}, {
      get: (_, key): unknown => currentOrNone() && Reflect.get(classOf(), key),
      construct: (_, args, made) => Reflect.construct(classOf(), args, made),
    });
    Object.defineProperty(http, name, { get: () => lazyClass });
  }
  replaceMembers(http, {
    setGlobalProxyFromEnv: (env = thread.env) =>
      namesProxy(env) ? notSimulatedStub('http.setGlobalProxyFromEnv with a proxy')() : () => undefined,
  });
}

/**
 * Routes every `import()` of the thread to the current process's loader, also from `eval`, `new Function` and
 * `vm`. The runtime itself cannot use `import()` afterwards.
 */
function installDynamicImport(): void {
  const { setImportModuleDynamicallyCallback, kSourcePhase } = internalBinding('module_wrap') as {
    readonly setImportModuleDynamicallyCallback: Callback;
    readonly kSourcePhase: number;
  };
  setImportModuleDynamicallyCallback(
    async (_: unknown, specifier: string, phase: number, attributes: ImportAttributes, name: unknown) => {
      const process = current();
      const loader = loaderOf(process);
      const referrer = String(name);
      const from =
        process.scripts.get(referrer)?.filename ?? (referrer.startsWith('/') ? referrer : loader.main);
      if (phase === kSourcePhase) return loader.importSource(specifier, from);
      return loader.import(specifier, from, attributes);
    },
  );
}

/**
 * Installs the loader's hooks and starts the isolation. Call it after all other changes to shared objects.
 */
export function installModules(): void {
  defineBuiltin('module', (process) => loaderOf(process).Module);
  for (const name of ['process', 'console'])
    defineGlobal(name, (process) => builtinOf(process, name), Reflect.get(globalThis, name));
  for (const name of fetchGlobals) defineGlobal(name, (process) => process.own(undiciOf)[name]);
  // As in Node, `fetch` is a plain property that mocks can replace, and the first call loads undici.
  replaceMembers(globalThis, {
    fetch: (...args: Parameters<typeof fetch>) =>
      (ownFetches.get(current()) ?? current().own(undiciOf).fetch)(...args),
  });
  hideUndiciInHttp();
  // Node's undici leaves its connection pool where a program's copy would find it.
  for (const key of Object.getOwnPropertySymbols(globalThis))
    if (key.description?.startsWith('undici.') === true) Reflect.set(globalThis, key, undefined);
  // `path.resolve` calls the real `process.cwd`.
  const folder = thread.cwd();
  thread.cwd = () => currentOrNone()?.api.cwd?.() ?? folder;
  installDynamicImport();
  installStackTraces();
  installIsolation();
}
