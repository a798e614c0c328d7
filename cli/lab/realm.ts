/**
 * Runs each boot of a solution in a new realm (a `vm` context), which has only JavaScript's own globals. So
 * members share no variable with each other, with their earlier boots, or with the checkers.
 *
 * Only strings and numbers cross the boundary (codec.ts), because any object leads to the prototypes of its
 * realm. That includes errors, in both directions.
 */
import { SourceMap, type SourceMapPayload, type SourceOrigin } from 'node:module';
import { constants, createContext, Script } from 'node:vm';
import type { LogEntry } from '../../sim/checkers/consensus/published_log.ts';
import { ProgramError } from '../../sim/run/machines/datagrams.ts';
import type { NodeStatus } from '../../sim/run/machines/status.ts';
import { setSourceFiles } from '../../sim/run/world/location.ts';
import type { Machine, Program } from '../../sim/runtimes/callback/callback.ts';
import { installAsyncHelpers } from '../../sim/runtimes/callback/async_functions.ts';
import { ProgramPromise } from '../../sim/runtimes/callback/event_loop.ts';
import { createPromise } from '../../sim/runtimes/callback/promise.ts';
import { openRecordLog } from '../../sim/runtimes/callback/record_log.ts';
import { asyncHelpersKey } from '../../sim/runtimes/standard_globals.ts';
import { activeGlobals } from '../../sim/world/guard.ts';
import type { RandomStream } from '../../sim/world/random.ts';
import { type Callable, createCodec } from './codec.ts';
import {
  connectGuest,
  installMachineGlobals,
  prepareGlobals,
  type RemoteCall,
  type RemoteMachine,
  type StatusUpdate,
} from './guest.ts';

/** A solution, and how to run it. */
export interface RealmOptions {
  /** The solution's bundle. */
  readonly code: string;
  /**
   * Whether the solution's errors have stacks. Node formats a stack in detcd's realm, and a solution can make
   * that throw and catch the error. So no verdict may come from such a run.
   */
  readonly hasStacks: boolean;
  /** Called whenever the simulator calls the solution. */
  readonly onEnter?: () => void;
}

const bundleName = 'solution.bundle';
const bootId = 0;

/** Returns the solution as a callback program. Without a machine, that only evaluates its modules. */
export function isolatedProgram({
  code,
  hasStacks,
  onEnter,
}: RealmOptions): (machine?: Machine) => Program | Promise<Program> {
  const guest = new Script(
    `'use strict';
    (${String(prepareGlobals)})(${hasStacks ? Error.stackTraceLimit : undefined});
    (callHost, evaluate) => (${String(connectGuest)})(callHost, ${String(createCodec)}, evaluate, (remote) =>
      (${String(installMachineGlobals)})(remote, ${String(createPromise)}, (promises) =>
        (${String(installAsyncHelpers)})(promises, ${JSON.stringify(asyncHelpersKey)})));`,
    // `locate` skips frames with this prefix.
    { filename: 'node:detcd' },
  );
  const withoutHashbang = code.replace(/^#!.*/, '');
  let solution: Script | undefined;
  return (machine) => {
    solution ??= new Script(`(function (module, require) { 'use strict';\n${withoutHashbang}\n})`, {
      filename: bundleName,
      lineOffset: -1,
    });
    const context = createContext(constants.DONT_CONTEXTIFY, {
      codeGeneration: { strings: false, wasm: false },
      // The solution's promises are detcd's. If it got one of the engine's, that would never call back.
      microtaskMode: 'afterEvaluate',
    });
    const connect = guest.runInContext(context) as (callHost: RemoteCall, evaluate: unknown) => RemoteCall;
    const evaluate: unknown = solution.runInContext(context);
    const boot = connectHost((callHost) => connect(callHost, evaluate), onEnter);
    const handlers = {};
    let hasBooted = false;
    let onBooted = (): void => void (hasBooted = true);
    boot(machine && remoteMachine(machine, handlers, () => onBooted()));
    if (hasBooted || machine === undefined) return handlers;
    return new ProgramPromise((resolve) => (onBooted = () => resolve(handlers)));
  };
}

/** Creates detcd's end of the connection to a realm, and returns the function that boots the solution. */
function connectHost(connect: (callHost: RemoteCall) => RemoteCall, onEnter?: () => void): Callable {
  // A method such as `valueOf` would run the solution in the middle of a check, so those do nothing.
  const codec = createCodec((id, depth) => (depth === 0 ? (...args) => enter(id, args) : () => undefined));
  /**
   * The first error of a call to the machine. It ends the member even if the solution catches it. Otherwise a
   * solution could abort a check halfway, by calling with an almost full stack.
   */
  let hostError: unknown;
  let isInHost = false;

  const callGuest = connect((id, args) => {
    if (hostError !== undefined) throw hostError;
    const wasInHost = isInHost;
    try {
      isInHost = true;
      if (typeof id !== 'number' || typeof args !== 'string') throw tampered();
      return codec.encode([(codec.exported[id] as Callable)(...codec.decode(args))]);
    } catch (error) {
      throw (hostError ??= error);
    } finally {
      isInHost = wasInHost;
    }
  });

  function enter(id: number, args: readonly unknown[]): unknown {
    if (!isInHost) onEnter?.();
    const encoded = codec.encode(args);
    let reply: unknown;
    try {
      reply = callGuest(id, encoded);
    } catch {
      // The thrown value is the solution's, so it must not be touched.
    }
    if (hostError !== undefined) throw hostError;
    if (typeof reply !== 'string') throw tampered();
    const [result, error] = codec.decode(reply);
    if (error === undefined) return result;
    const { name, message, stack } = error as Record<string, unknown>;
    throw Object.assign(new Error(String(message)), { name: String(name), stack: String(stack) });
  }

  return (...args) => enter(bootId, args);
}

const tampered = (): Error => new ProgramError('the solution has changed a built-in object, such as JSON');

/** Returns all that a solution may call. Its `setHandler` adds to `handlers`. */
function remoteMachine(
  machine: Machine,
  handlers: Record<string, unknown>,
  onBooted: () => void,
): RemoteMachine {
  let log: readonly LogEntry[] = [];
  const statusOf = ({ status, unchanged }: StatusUpdate): NodeStatus => {
    if (!Array.isArray(status?.log)) return status;
    if (unchanged !== log.length || status.log.length > 0) log = log.slice(0, unchanged).concat(status.log);
    return { ...status, log };
  };
  return {
    ...machine,
    random: remoteRandom(machine.random),
    show: (given) => machine.show(typeof given === 'function' ? () => statusOf(given()) : statusOf(given)),
    globals: remoteGlobals,
    onBooted,
    openRecordLog: (name) => openRecordLog(machine, name),
    setHandler(name, handler) {
      if (typeof name === 'string' && name.startsWith('on')) handlers[name] = handler;
    },
  };
}

/**
 * Calls the running member's version of a global. The sandbox freezes `Math` and `Date`, so theirs stay real.
 */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the name decides the type
function callGlobal<Result>(name: string, ...args: unknown[]): Result {
  return activeGlobals()?.functions[name]?.(...(args as never[])) as Result;
}

const remoteGlobals: RemoteMachine['globals'] = {
  wallMs: () => callGlobal('Date.now'),
  uptimeMs: () => callGlobal('performance.now'),
  random: () => callGlobal('Math.random'),
  randomUUID: () => callGlobal('crypto.randomUUID'),
  randomBytes: (count) => callGlobal('crypto.getRandomValues', new Uint8Array(Math.min(count, 65_536))),
  queueMicrotask: (job) => callGlobal('queueMicrotask', job),
  startTimer(callback, delayMs, isPeriodic) {
    const timer = callGlobal<NodeJS.Timeout>(isPeriodic ? 'setInterval' : 'setTimeout', callback, delayMs);
    return { close: () => void timer.close(), refresh: () => void timer.refresh() };
  },
};

/** Returns a stream's methods as fields, because the codec copies no prototypes. */
function remoteRandom(random: RandomStream): RandomStream {
  const methods = ['below', 'between', 'chance', 'shuffle', 'exponential'] as const;
  return {
    ...Object.fromEntries(methods.map((name) => [name, random[name].bind(random)])),
    fork: (label) => remoteRandom(random.fork(label)),
  } as RandomStream;
}

/** Makes this thread's source locations refer to the files from which the bundle `code` was built. */
export function useSourcesOf(code: string): void {
  // The bundle ends with its source map as a data URL.
  const json = Buffer.from(code.slice(code.lastIndexOf(',') + 1), 'base64').toString();
  const payload = JSON.parse(json) as SourceMapPayload;
  const sources = payload.sources.map((source) => source?.slice(source.indexOf(':') + 1) ?? null);
  const map = new SourceMap({ ...payload, sources });
  setSourceFiles(
    (path, line, column) => {
      const origin: Partial<SourceOrigin> = path === bundleName ? map.findOrigin(line, column) : {};
      return { file: origin.fileName ?? path, line: origin.lineNumber ?? line };
    },
    ({ file }) => payload.sourcesContent[sources.indexOf(file)] ?? undefined,
  );
}
