/** The `process` of one boot of a callback program. It inherits nothing from the real one. */
import { EventEmitter } from 'node:events';
import thread from 'node:process';
import type { Readable, Writable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import { format } from 'node:util';
import type { LogLevel } from '../../../../core/ports.ts';
import { LineSplitter } from '../../../run/machines/line_splitter.ts';
import { ProcessEnded } from '../../../run/machines/process.ts';
import { currentStack } from '../../../world/real_work.ts';
import { listedProcessMembers } from '../../javascript/global_names.ts';
import { errnos, signals } from '../../javascript/linux_constants.ts';
import type { Callable } from '../../javascript/patch.ts';
import {
  describingMembers,
  emitUncaught,
  environmentOf,
  execPath,
  getReport,
  harmlessSignals,
  outputOf,
  rssBytes,
  signalNameOf,
} from '../../javascript/process.ts';
import { type Boot, defineLazy, type Exports } from './boot.ts';
import { refusalOfGlobal } from './refusals.ts';
import { isLoading, scenarioArguments, workingDirectory, withScenarioVariables } from './top_level.ts';

type Api = EventEmitter & Exports;

const noop = (): void => undefined;
const noTime = () => ({ user: 0, system: 0 });
const noUsage = Object.fromEntries(Object.keys(thread.resourceUsage()).map((name) => [name, 0]));
const refusedMembers = [...listedProcessMembers]
  .filter(([, kind]) => kind !== 'simulated')
  .map(([name]) => name);

/** Connects the error handlers, `exit`, `abort` and the signals to the boot's event loop. */
function endingMembers({ loop }: Boot, api: Api): Exports {
  const { host } = loop;
  const captures = { captureUncaught: null as Callable | null, addedCaptures: [] as Callable[] };
  loop.handlers = {
    onUncaught: (error, origin) => emitUncaught(api, captures, error, origin),
    onUnhandled: (reason, promise) => api.emit('unhandledRejection', reason, promise),
    onTerminate: () => (api.listenerCount('SIGTERM') > 0 ? () => deliver('SIGTERM') : undefined),
  };
  const deliver = (name: string): void => {
    const number = Reflect.get(signals, name) as number;
    if (name === 'SIGKILL' || !(api.emit(name, name, number) || harmlessSignals.has(name)))
      loop.exit(128 + number);
  };
  const reallyExit = (code: unknown): never => loop.exit(Number(code ?? 0) & 255);
  return {
    exitCode: undefined,
    _exiting: false,
    reallyExit,
    exit(code: unknown = api['exitCode']): never {
      const isFirst = api['_exiting'] !== true;
      Object.assign(api, { exitCode: code, _exiting: true });
      if (isFirst) api.emit('exit', Number(code ?? 0));
      return reallyExit(api['exitCode']);
    },
    abort(): never {
      host.checkRunning();
      host.reportUncaught({ name: 'SIGABRT', message: 'process.abort() was called', stack: currentStack() });
      host.exit(128 + signals.SIGABRT);
      throw new ProcessEnded('the process has aborted');
    },
    kill(pid: unknown, signal: string | number = 'SIGTERM'): true {
      const name = typeof signal === 'number' ? signalNameOf(signal) : signal;
      if (signal !== 0 && !Object.hasOwn(signals, name ?? ''))
        throw Object.assign(new TypeError(`Unknown signal: ${signal}`), { code: 'ERR_UNKNOWN_SIGNAL' });
      // It is its machine's only process.
      if (![host.pid, -host.pid, 0].includes(Number(pid)))
        throw Object.assign(new Error('kill ESRCH'), {
          errno: -errnos.ESRCH,
          code: 'ESRCH',
          syscall: 'kill',
        });
      if (name === undefined) return true;
      if (name !== 'SIGKILL' && api.listenerCount(name) > 0) loop.startTimer(0, () => api.emit(name, name));
      else deliver(name);
      return true;
    },
    hasUncaughtExceptionCaptureCallback: () => captures.captureUncaught !== null,
    setUncaughtExceptionCaptureCallback: (capture: Callable | null) =>
      void (captures.captureUncaught = capture),
    addUncaughtExceptionCaptureCallback: (capture: Callable) => void captures.addedCaptures.unshift(capture),
  };
}

function createOutput(boot: Boot, fd: number, level: LogLevel): Writable {
  const { host } = boot.loop;
  const [lines, decoder] = [new LineSplitter((line) => host.log(line, { level })), new StringDecoder()];
  host.onOutputEnd(() => lines.flush());
  const Stream = boot.builtin('stream')['Writable'] as typeof Writable;
  return outputOf(Stream, fd, (bytes) => {
    host.checkRunning();
    if (!boot.loop.isMuted) lines.write(decoder.write(bytes));
  });
}

/** Like Node's, it emits the warning in the next tick, and prints it. */
function emitWarning({ loop }: Boot, api: Api, given: string | Error, type: unknown, code: unknown): void {
  const options = (typeof type === 'object' ? { ...type } : { type, code }) as Exports;
  const warning =
    typeof given === 'string'
      ? Object.assign(new Error(given), {
          name: typeof options['type'] === 'string' ? options['type'] : 'Warning',
          ...(typeof options['code'] === 'string' && { code: options['code'] }),
        })
      : given;
  loop.nextTick(() => {
    loop.host.log(`(node:${loop.host.pid}) ${warning.name}: ${warning.message}`, { level: 'error' });
    api.emit('warning', warning);
  });
}

/** Returns the `process` of a boot. */
export function createProcess(boot: Boot): object {
  const { host, functions } = boot.loop;
  // The thread's emitter would warn of many listeners on the real stderr.
  const api = new EventEmitter().setMaxListeners(0) as Api;
  const refuse = (name: string) => (): never => {
    throw refusalOfGlobal(boot, `process.${name}`, listedProcessMembers.get(name) ?? 'refused');
  };
  const memory = {
    rss: rssBytes,
    heapTotal: rssBytes / 2,
    heapUsed: rssBytes / 4,
    external: 0,
    arrayBuffers: 0,
  };
  const hrtime = (earlier?: unknown): unknown => (functions['process.hrtime'] as Callable)(earlier);
  for (const name of refusedMembers) api[name] = refuse(name);
  Object.assign(api, describingMembers(), endingMembers(boot, api), {
    env: environmentOf(withScenarioVariables(boot.variables)),
    binding(): never {
      // lodash and iconv-lite probe for it when they load, and catch an ordinary error.
      if (isLoading()) throw new Error('process.binding is not available to a callback program');
      return refuse('binding')();
    },
    execArgv: [],
    pid: host.pid,
    ppid: 1,
    cwd: workingDirectory,
    umask: () => 0o022,
    nextTick: functions['process.nextTick'],
    uptime: functions['process.uptime'],
    hrtime: Object.assign(hrtime, { bigint: functions['process.hrtime.bigint'] }),
    cpuUsage: noTime,
    threadCpuUsage: noTime,
    resourceUsage: () => ({ ...noUsage }),
    memoryUsage: Object.assign(() => ({ ...memory }), { rss: () => rssBytes }),
    report: { getReport, writeReport: refuse('report.writeReport') },
    ref: noop,
    unref: noop,
    sourceMapsEnabled: false,
    setSourceMapsEnabled: noop,
    emitWarning: (given: string | Error, type: unknown, code: unknown) =>
      emitWarning(boot, api, given, type, code),
    _rawDebug: (...args: unknown[]) => host.log(format(...args), { level: 'error' }),
    getBuiltinModule: (name: string) =>
      (boot.builtin('module')['isBuiltin'] as Callable)(name) === true ? boot.builtin(name) : undefined,
  });
  const argv = [execPath];
  Object.defineProperty(api, 'argv', {
    get: () => scenarioArguments() ?? argv,
    set(value: unknown) {
      Object.defineProperty(api, 'argv', { value, writable: true });
    },
    enumerable: true,
    configurable: true,
  });
  defineLazy(api, 'allowedNodeEnvironmentFlags', () => thread.allowedNodeEnvironmentFlags);
  defineLazy(api, 'stdout', () => createOutput(boot, 1, 'info'));
  defineLazy(api, 'stderr', () => createOutput(boot, 2, 'error'));
  defineLazy(api, 'stdin', () =>
    Object.assign((boot.builtin('stream')['Readable'] as typeof Readable).from([]), { fd: 0 }),
  );
  return api;
}
