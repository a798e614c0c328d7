/**
 * The members of `node:util` that depend on the process: its arguments, its NODE_DEBUG, its output and the
 * warnings that it has emitted. The thread's own would use the host's, so each process gets its own.
 */
import util from 'node:util';
import { builtinOf, defineBuiltin, overrideBuiltin } from '../builtins.ts';
import { instantiateBuiltin, internalBinding } from '../internals.ts';
import { type Callback, type NodeProcess, replace } from '../process.ts';

const internalUtilOf = ({ api }: NodeProcess) =>
  instantiateBuiltin('internal/util', { process: api }) as Record<'deprecate', Callback>;

function debuglogOf({ api }: NodeProcess): Callback {
  const { debuglog, initializeDebugEnv } = instantiateBuiltin('internal/util/debuglog', {
    process: api,
  }) as Record<'debuglog' | 'initializeDebugEnv', Callback>;
  initializeDebugEnv(api.env?.['NODE_DEBUG']);
  return debuglog;
}

/** Gives each process its own versions of these members. */
export function installUtil(): void {
  // The thread's instances have loaded early, and hold the real timers.
  for (const name of ['debounce', 'throttle'])
    replace(util, name, () => instantiateBuiltin(`internal/util/${name}`) as Callback);
  // A lazy member that a process loads counts as its patch, and would be swapped at every switch.
  for (const name of ['parseArgs', 'setTraceSigInt']) Reflect.get(util, name);
  // V8's ids count the scripts of the whole thread. The wrapper adds a frame, and Node allows 200.
  replace(
    internalBinding('util') as object,
    'getCallSites',
    (real) => (count: number) =>
      (real(Math.min(count + 1, 200)) as object[])
        .slice(1)
        .map((site) => Object.assign(site, { scriptId: '0' })),
  );
  overrideBuiltin('util', (process) => {
    const debuglog = function (...args: unknown[]) {
      return process.own(debuglogOf)(...args);
    };
    return {
      parseArgs: (config?: util.ParseArgsConfig) =>
        util.parseArgs({ ...config, args: config?.args ?? process.api.argv?.slice(2) }),
      deprecate: (original: unknown, message: unknown, code: unknown) =>
        process.own(internalUtilOf).deprecate(original, message, code),
      debuglog,
      debug: debuglog,
    };
  });
  defineBuiltin('sys', (process) => builtinOf(process, 'util'));
}
