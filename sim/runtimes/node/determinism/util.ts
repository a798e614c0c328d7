/**
 * The members of `node:util` that depend on the process: its arguments, its NODE_DEBUG, its output and the
 * warnings that it has emitted. The thread's own would use the host's, so each process gets its own.
 */
import util from 'node:util';
import { builtinOf, defineBuiltin, overrideBuiltin } from '../builtins.ts';
import { instantiateBuiltin } from '../internals.ts';
import type { Callback, NodeProcess } from '../process.ts';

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
  overrideBuiltin('util', (process) => {
    const debuglog: Callback = (...args) => process.own(debuglogOf)(...args);
    const log = (...args: unknown[]): void => {
      const [, day, month, , time] = new Date().toUTCString().split(' ');
      (builtinOf(process, 'console') as Console).log(
        `${Number(day)} ${month} ${time} - ${util.format(...args)}`,
      );
    };
    return {
      parseArgs: (config?: util.ParseArgsConfig) =>
        util.parseArgs({ ...config, args: config?.args ?? process.api.argv?.slice(2) }),
      deprecate: (original: unknown, message: unknown, code: unknown) =>
        process.own(internalUtilOf).deprecate(original, message, code),
      debuglog,
      debug: debuglog,
      ...('log' in util && { log }),
    };
  });
  defineBuiltin('sys', (process) => builtinOf(process, 'util'));
}
