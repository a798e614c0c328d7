/** The `process` and `console` objects of a simulated process. */
import { Console } from 'node:console';
import type * as NodeFs from 'node:fs';
import { constants } from 'node:os';
import thread, { nextTick } from 'node:process';
import { Readable, Writable } from 'node:stream';
import { formatWithOptions, parseEnv } from 'node:util';
import type { LogLevel } from '../../../core/ports.ts';
import { builtinOf, defineBuiltin, isBuiltin } from './builtins.ts';
import { loopOf } from './event_loop.ts';
import { instantiateBuiltin } from './internals.ts';
import { fileError } from './fs/errors.ts';
import { Exit, type NodeProcess } from './process.ts';
import type { ProgramOptions } from './protocol.ts';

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

/** Fills in the object that a program sees as `process`. `program` is the entry module's simulated path. */
export function populateProcessApi(process: NodeProcess, { program, args, env }: ProgramOptions): void {
  const { api, spec } = process;
  const { pid } = spec;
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
  const fs = () => builtinOf(process, 'fs') as typeof NodeFs;
  let folder = '/app';
  api.on('warning', (warning) => process.system.send.log('warning', String(warning)));
  Object.assign(
    api,
    { version, versions, release, features, config, nextTick, platform: 'linux', arch: 'x64', title: 'node' },
    {
      [Symbol.toStringTag]: 'process',
      env: new Proxy(variables, { set: (all, name, value) => Reflect.set(all, name, String(value)) }),
      argv: ['/usr/bin/node', program, ...args],
      execPath: '/usr/bin/node',
      execArgv: [],
      pid,
      ppid: 1,
      stdin: Readable.from([]),
      stdout: outputOf(process, 1, 'info'),
      stderr: outputOf(process, 2, 'error'),
      cwd: () => folder,
      chdir: (to: string) => void (folder = fs().realpathSync(to)),
      hrtime: Object.assign(hrtime, { bigint: () => BigInt(process.nowNs) }),
      uptime: () => process.uptimeMs / 1000,
      memoryUsage: Object.assign(() => ({ ...memory }), { rss: () => memory.rss }),
      cpuUsage: () => ({ user: 0, system: 0 }),
      resourceUsage: () => Object.fromEntries(Object.keys(thread.resourceUsage()).map((name) => [name, 0])),
      getActiveResourcesInfo: () => process.own(loopOf).resources,
      umask: () => 0o022,
      ...Object.fromEntries(['getuid', 'geteuid', 'getgid', 'getegid'].map((name) => [name, () => 1000])),
      hasUncaughtExceptionCaptureCallback: () => process.captureUncaught !== null,
      setUncaughtExceptionCaptureCallback: (callback: NodeProcess['captureUncaught']) =>
        void (process.captureUncaught = callback),
      setSourceMapsEnabled: () => undefined,
      getBuiltinModule: (name: string) => (isBuiltin(name) ? builtinOf(process, name) : undefined),
      loadEnvFile: (path = '.env') =>
        Object.assign(variables, parseEnv(fs().readFileSync(path, 'utf8')), { ...variables }),
      emitWarning: (instantiateBuiltin('internal/process/warning', { process: api }) as NodeJS.Process)
        .emitWarning,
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

/** Creates a process's `console`. Use it through `process.own`. */
export function consoleOf(process: NodeProcess): object {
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

/** Makes `node:process` and `node:console` return each process's own objects. */
export function installProcessObject(): void {
  defineBuiltin('process', (process) => process.api);
  defineBuiltin('console', (process) => process.own(consoleOf));
}
