/**
 * The variables of the thread that runs Node programs. Programs use the thread's modules, so a flag in the
 * host's NODE_OPTIONS, such as `--tls-min-v1.0`, would change their runs. The thread gets only those of
 * Node's flags and variables that decide how detcd itself loads.
 */
import { splitFlags } from '../flags.ts';
import { joinNodeOptions, mainNameOf, nodeValueFlags, splitNodeOptions } from './launch/flags.ts';

const keptFlag =
  /^--(?:require|import|experimental-loader|preserve-symlinks|no-warnings|permission|allow-[a-z-]+)$/;
const keptVariable = /^NODE_(?:PATH|PRESERVE_SYMLINKS|NO_WARNINGS|(?:DISABLE_)?COMPILE_CACHE)$/;

/** Returns the variables that replace the host's. */
export function threadVariablesOf(env: NodeJS.ProcessEnv): Record<string, string> {
  const cleared = Object.keys(env).filter((name) => name.startsWith('NODE_') && !keptVariable.test(name));
  const { flags } = splitFlags(splitNodeOptions(env['NODE_OPTIONS']), nodeValueFlags);
  return {
    ...Object.fromEntries(cleared.map((name) => [name, ''])),
    NODE_OPTIONS: joinNodeOptions(flags.filter(({ name }) => keptFlag.test(mainNameOf(name)))),
    // The thread cannot see that coverage is on, and exact counts need freshly compiled code.
    ...(env['NODE_V8_COVERAGE'] && { NODE_DISABLE_COMPILE_CACHE: '1' }),
  };
}
