/**
 * The `process` and `console` objects of a simulated process. Where Node's JavaScript checks the arguments of
 * a method, each process has its own instance of that code, over replacements for the native methods.
 */
import threadConsole, { Console } from 'node:console';
import { EventEmitter } from 'node:events';
import type * as NodeFs from 'node:fs';
import thread from 'node:process';
import { Readable, Writable } from 'node:stream';
import { parseEnv } from 'node:util';
import { valuesOf } from '../flags.ts';
import { builtinOf, defineBuiltin, isBuiltin } from './builtins.ts';
import { createConsole } from '../javascript/console.ts';
import {
  describingMembers,
  environmentOf,
  execPath,
  harmlessSignals,
  outputOf,
  rssBytes,
  signalNameOf,
  userId,
  variablesOf,
} from '../javascript/process.ts';
import { NoFinalization, StrongRef } from '../javascript/strong_references.ts';
import type { TaskCalls } from './tasks.ts';
import { reach } from './isolation.ts';
import { loopOf } from './event_loop.ts';
import { evalFlags, nodeFlagsOf } from './launch/flags.ts';
import { instantiateBuiltin, requireInternal } from './internals.ts';
import { errnos, signals } from '../javascript/linux_constants.ts';
import {
  type ActiveHandle,
  type Callback,
  currentOrNone,
  Exit,
  type NodeProcess,
  notSimulatedStub,
  replaceMembers,
} from './process.ts';
import type { ProgramOptions } from './launch/executable.ts';
import { decodeText } from '../../host/text_file.ts';

const { codes } = requireInternal('internal/errors') as {
  readonly codes: Record<
    'ERR_UNCAUGHT_EXCEPTION_CAPTURE_ALREADY_SET' | 'ERR_INVALID_ARG_TYPE',
    new (...args: unknown[]) => Error
  >;
};
const { validateBoolean, validateInteger } = requireInternal('internal/validators') as Record<
  'validateBoolean' | 'validateInteger',
  Callback
>;

/** The users and groups that exist, besides `node`. */
const otherUsers = ['root', 'nobody', 'nogroup'];
const resourceNames: Readonly<Record<ActiveHandle['what'], string | undefined>> = {
  timer: undefined,
  socket: 'TCPSocketWrap',
  server: 'TCPServerWrap',
  operation: 'FSReqCallback',
  pipe: 'PipeWrap',
  'child process': 'ProcessWrap',
  thread: 'MessagePort',
  'message port': 'MessagePort',
};

const startHooks: ((process: NodeProcess) => void)[] = [];

/** Calls `hook` for each program's process once its `process` object is complete, before its code runs. */
export function onProcessStart(hook: (process: NodeProcess) => void): void {
  startHooks.push(hook);
}

/** Runs the listeners of a signal, or else takes its default action. The process must be the current one. */
export function handleSignal(process: NodeProcess, number: number): void {
  const name = signalNameOf(number) ?? '';
  if (name !== 'SIGKILL' && (process.api.emit(name, name, number) || harmlessSignals.has(name))) return;
  process.end(128 + number, undefined, true);
}

/** kill(2). Returns 0 or a negative error number. */
function sendSignal(process: NodeProcess, pid: number, number: number): number {
  const name = signalNameOf(number);
  if (number !== 0 && name === undefined) return -errnos.EINVAL;
  const { api, spec } = process;
  if (pid !== spec.pid || name === undefined || name === 'SIGSTOP' || spec.child?.thread !== undefined)
    return process.remote<TaskCalls>().call.signal(pid, number) ? 0 : -errnos.ESRCH;
  // A signal to the process itself takes effect before the call returns.
  if (name !== 'SIGKILL' && api.listenerCount(name) > 0) process.later(() => api.emit(name, name, number), 0);
  else handleSignal(process, number);
  if (process.isOver) throw new Exit();
  return 0;
}

/** Defines a property whose value is created on first use. */
function defineLazily(holder: object, name: string, make: () => unknown): void {
  const set = (value: unknown): unknown => (
    Object.defineProperty(holder, name, { value, writable: true }),
    value
  );
  Object.defineProperty(holder, name, { configurable: true, enumerable: true, get: () => set(make()), set });
}

/** Adds members to a `process` object. Each function gets the shape of the thread's own. */
const addMembers = (api: object, members: object): object => replaceMembers(api, members, thread);

function addExiting(process: NodeProcess): void {
  const { api } = process;
  let exitCode: number | undefined;
  Object.defineProperty(api, 'exitCode', {
    enumerable: true,
    get: () => exitCode,
    set(given: unknown) {
      const code =
        typeof given === 'string' && given !== '' && !Number.isNaN(Number(given)) ? Number(given) : given;
      if (code !== null && code !== undefined) validateInteger(code, 'code');
      exitCode = (code ?? undefined) as number | undefined;
    },
  });
  addMembers(api, {
    _exiting: false,
    exit(...args: [code?: number]): never {
      if (args.length > 0) api.exitCode = args[0];
      process.exit(exitCode ?? 0);
      throw new Exit();
    },
    reallyExit(code: unknown): never {
      process.end(Number(code) || 0);
      throw new Exit();
    },
    hasUncaughtExceptionCaptureCallback: () => process.captureUncaught !== null,
    setUncaughtExceptionCaptureCallback(callback: unknown): void {
      if (callback !== null && typeof callback !== 'function')
        throw new codes.ERR_INVALID_ARG_TYPE('fn', ['Function', 'null'], callback);
      if (callback !== null && process.captureUncaught !== null)
        throw new codes.ERR_UNCAUGHT_EXCEPTION_CAPTURE_ALREADY_SET();
      process.captureUncaught = callback as Callback | null;
    },
    addUncaughtExceptionCaptureCallback(callback: unknown): void {
      if (typeof callback !== 'function') throw new codes.ERR_INVALID_ARG_TYPE('fn', 'Function', callback);
      process.addedCaptures.unshift(callback as Callback);
    },
  });
}

/** Adds the working directory, the umask, the user and `abort`. A worker thread can change none of them. */
function addProcessState(process: NodeProcess, cwd: string): void {
  const { api, spec } = process;
  // Node caches the path until the next `chdir`, so it does not show a rename.
  let folder = cwd;
  process.system.send.file(['startIn', [cwd]]);
  let umask = 0o022;
  const methods = {
    cwd: () => folder,
    chdir(to: string): void {
      const fs = builtinOf(process, 'fs') as typeof NodeFs;
      try {
        // The last component makes it fail for anything but a directory that may be searched.
        folder = fs.realpathSync.native(to === '' ? to : `${to}/.`);
      } catch (error) {
        const message = (error as Error).message.replace(
          /, \w+ '.*/s,
          () => `, chdir '${folder}' -> '${to}'`,
        );
        throw Object.assign(error as Error, { message, syscall: 'chdir', path: folder, dest: to });
      }
      process.system.send.file(['chdir', [folder]]);
    },
    umask(mask: number | undefined): number {
      const before = umask;
      if (mask !== undefined) umask = mask & 0o777;
      return before;
    },
    abort: () => sendSignal(process, spec.pid, (api.removeAllListeners('SIGABRT'), signals.SIGABRT)),
  };
  const isUnknown = (id: unknown): boolean =>
    typeof id === 'string' && id !== 'node' && !otherUsers.includes(id);
  const deny = (syscall: string): never => {
    throw Object.assign(new Error('EPERM, Operation not permitted'), {
      errno: errnos.EPERM,
      code: 'EPERM',
      syscall,
    });
  };
  // Each returns the position of an unknown name, counted from 1.
  const setter = (syscall: string) => (id: unknown) =>
    isUnknown(id) ? 1 : id === userId || id === 'node' ? 0 : deny(syscall);
  const credentials = {
    implementsPosixCredentials: true,
    ...Object.fromEntries(['setuid', 'seteuid', 'setgid', 'setegid'].map((name) => [name, setter(name)])),
    setgroups: (groups: readonly unknown[]) => groups.findIndex(isUnknown) + 1 || deny('setgroups'),
    initgroups: (_: unknown, group: unknown) => (isUnknown(group) ? 2 : deny('initgroups')),
  };
  const owns = spec.child?.thread === undefined ? 'does_own' : 'does_not_own';
  instantiateBuiltin(`internal/bootstrap/switches/${owns}_process_state`, {
    process: api,
    bindings: { process_methods: methods, credentials },
  });
}

/** Adds the clocks, the figures of resource usage, `kill` and `loadEnvFile`. */
function addMethods(process: NodeProcess, variables: Record<string, string>): void {
  const { api } = process;
  const hrtimeBuffer = new Uint32Array(3);
  const noUsage = (values: Float64Array): unknown => values.fill(0);
  const methods = {
    hrtimeBuffer,
    hrtime: () => hrtimeBuffer.set([0, Math.floor(process.nowNs / 1e9), process.nowNs % 1e9]),
    cpuUsage: noUsage,
    threadCpuUsage: noUsage,
    resourceUsage: noUsage,
    memoryUsage: (values: Float64Array) => values.set([rssBytes, rssBytes / 2, rssBytes / 4, 0, 0]),
    rss: () => rssBytes,
    _rawDebug: (text: string) => process.system.send.log('error', text),
    loadEnvFile(path = '.env'): void {
      const text = decodeText((builtinOf(process, 'fs') as typeof NodeFs).readFileSync(path), path);
      Object.assign(variables, parseEnv(text), { ...variables });
    },
  };
  const { wrapProcessMethods, hrtime } = instantiateBuiltin('internal/process/per_thread', {
    process: api,
    bindings: { process_methods: methods },
  }) as Record<'wrapProcessMethods' | 'hrtime', Callback>;
  Object.assign(api, wrapProcessMethods(methods));
  addMembers(api, {
    hrtime: Object.assign(hrtime, { bigint: () => BigInt(process.nowNs) }),
    uptime: () => process.uptimeMs / 1000,
    _kill: (pid: unknown, number: number) => sendSignal(process, Number(pid), number),
    getActiveResourcesInfo: () => [
      ...[...process.activeHandles].flatMap(({ what }) => resourceNames[what] ?? []),
      ...process.own(loopOf).resources,
    ],
    _getActiveHandles: () => [],
    _getActiveRequests: () => [],
    execve: notSimulatedStub('process.execve'),
    ref: Reflect.get(thread, 'ref') as unknown,
    unref: Reflect.get(thread, 'unref') as unknown,
  });
  defineLazily(api, 'finalization', () =>
    (
      instantiateBuiltin('internal/process/finalization', {
        process: api,
        primordials: { SafeWeakRef: StrongRef, SafeFinalizationRegistry: NoFinalization },
      }) as Record<'createFinalization', Callback>
    ).createFinalization(),
  );
}

function addWarnings(process: NodeProcess): void {
  const { api } = process;
  const { emitWarning } = instantiateBuiltin('internal/process/warning', { process: api }) as Record<
    'emitWarning',
    Callback
  >;
  Object.assign(api, { emitWarning });
}

/** Fills in the object that a program sees as `process`. `program` is the entry module's simulated path. */
export function populateProcessApi(
  process: NodeProcess,
  { program, args, env, launch }: ProgramOptions,
  cwd: string,
): void {
  const { api, spec } = process;
  const { child } = spec;
  // A child has only the variables that its parent passes.
  const variables = child === undefined ? variablesOf(process.name, env) : { ...env };
  // Each process has its own prototype, which programs may change.
  const { process: constructor } = { process: class extends EventEmitter {} };
  Object.setPrototypeOf(api, constructor.prototype);
  addMembers(api, {
    nextTick: Reflect.get(thread, 'nextTick') as unknown,
    ...describingMembers(),
    env: environmentOf(variables),
    argv: [execPath, ...(child?.isEval === true || launch?.source !== undefined ? [] : [program]), ...args],
    execArgv: [...(child?.execArgv ?? launch?.execArgv ?? [])],
    pid: spec.pid,
    ppid: child?.parentPid ?? 1,
    stdout: outputOf(Writable, 1, (bytes) => process.print('info', bytes)),
    stderr: outputOf(Writable, 2, (bytes) => process.print('error', bytes)),
    openStdin: () => (Reflect.get(api, 'stdin') as Readable).resume(),
    sourceMapsEnabled: false,
    setSourceMapsEnabled(isEnabled: unknown): void {
      validateBoolean(isEnabled, 'val');
      Object.assign(api, { sourceMapsEnabled: isEnabled });
    },
    getBuiltinModule: (name: string) => (isBuiltin(name) ? builtinOf(process, name) : undefined),
  });
  // `fork` removes this code from the flags that it passes on.
  if (child?.isEval === true)
    Reflect.set(api, '_eval', valuesOf(nodeFlagsOf({}, child.execArgv), ...evalFlags)[0]);
  defineLazily(api, 'stdin', () => Object.assign(Readable.from([]), { fd: 0 }));
  defineLazily(api, 'allowedNodeEnvironmentFlags', () => thread.allowedNodeEnvironmentFlags);
  addMethods(process, variables);
  addExiting(process);
  addProcessState(process, child?.cwd ?? cwd);
  addWarnings(process);
  for (const hook of startHooks) hook(process);
}

/** Creates a process's `console`. Use it through `process.own`. */
function consoleOf(process: NodeProcess): object {
  reach(process, 'Console', () => [Console]);
  const [own, methods] = createConsole({
    stdout: process.api.stdout as Writable,
    stderr: process.api.stderr as Writable,
    uptimeMs: () => process.uptimeMs,
    log(level, text, fields, args) {
      for (const each of args) process.errors.onSeen(each);
      process.errors.onOutput(text);
      process.system.send.log(level, text, fields);
    },
  });
  return replaceMembers(own, methods, threadConsole);
}

/** Makes `node:process` and `node:console` return each process's own objects. */
export function installProcessObject(): void {
  defineBuiltin('process', (process) => process.api);
  defineBuiltin('console', (process) => process.own(consoleOf));
  // Node's shared modules warn through the thread's own `process`. They emit most warnings only once per
  // thread, so passing those on would make a run depend on earlier runs.
  const emitWarning = (warning: unknown): void => {
    const api = currentOrNone()?.api as Partial<NodeJS.Process> | undefined;
    if (warning instanceof Error && warning.name === 'MaxListenersExceededWarning')
      api?.emitWarning?.(warning);
  };
  Object.assign(thread, { emitWarning });
  // They also read variables there, such as FORCE_COLOR and NODE_TLS_REJECT_UNAUTHORIZED. The host's must not
  // affect a run.
  const hostEnv = thread.env;
  Object.defineProperty(thread, 'env', {
    get() {
      const process = currentOrNone();
      return process === null ? hostEnv : (process.api.env ?? {});
    },
  });
  // `pipe` ends its destination unless that is one of these.
  for (const name of ['stdout', 'stderr'] as const) {
    const { get } = Object.getOwnPropertyDescriptor(thread, name) as { get: Callback };
    Object.defineProperty(thread, name, { get: () => currentOrNone()?.api[name] ?? get.call(thread) });
  }
}
