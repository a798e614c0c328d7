/** Reads the flags on a command line: Node's own, and those of the tools that start Node. */
import { type Flag, splitFlags, valuesOf } from '../../flags.ts';
import { flagAliases, oppositeOf, valueFlags } from './flag_support.ts';

/** Node's flags whose value may be the next word, in every spelling. */
export const nodeValueFlags: readonly string[] = [
  ...valueFlags,
  ...valueFlags.map((name) => `--${name.slice(2).replaceAll('-', '_')}`),
  ...Object.keys(flagAliases).filter((alias) => valueFlags.includes(flagAliases[alias] as string)),
];

export const evalFlags = ['-e', '-p', '-pe', '--eval', '--print'];
export const moduleFlags = ['--import', '--require', '-r', '--loader', '--experimental-loader'];
export const envFileFlags = ['--env-file', '--env-file-if-exists'];

/** Returns the main spelling of a flag: `--require` for `-r`, and `--expose-gc` for `--expose_gc`. */
export function mainNameOf(given: string): string {
  const name = given.replaceAll('_', '-');
  const negated = name.startsWith('--no-') ? flagAliases[oppositeOf(name)] : undefined;
  return negated === undefined ? (flagAliases[name] ?? name) : oppositeOf(negated);
}

/** Splits the value of NODE_OPTIONS as Node does. Within double quotes, a backslash escapes a character. */
export function splitNodeOptions(text = ''): string[] {
  return (text.match(/(?:[^ "]|"(?:[^"\\]|\\.)*")+/gs) ?? []).map((word) =>
    word.replaceAll(/"((?:[^"\\]|\\.)*)"/gs, (_, quoted: string) => quoted.replaceAll(/\\(.)/gs, '$1')),
  );
}

const quote = (word: string): string => `"${word.replaceAll(/["\\]/g, '\\$&')}"`;

/** Returns the value of NODE_OPTIONS that has these flags. */
export function joinNodeOptions(flags: readonly Flag[]): string {
  return flags.flatMap(({ words }) => words.map(quote)).join(' ');
}

/**
 * Returns the flags of a Node process, by their main names: those in NODE_OPTIONS, and then those on its
 * command line. A flag that a later one negates is left out.
 */
export function nodeFlagsOf(env: Readonly<Record<string, string>>, execArgv: readonly string[] = []): Flag[] {
  let flags: Flag[] = [];
  // As in Node, a word that is no flag ends its list.
  for (const words of [splitNodeOptions(env['NODE_OPTIONS']), execArgv])
    for (const flag of splitFlags(words, nodeValueFlags).flags) {
      const name = mainNameOf(flag.name);
      flags = [...flags.filter((each) => each.name !== oppositeOf(name)), { ...flag, name }];
    }
  return flags;
}

/** Returns the code that `--eval` or `--print` runs, if there is such a flag. */
export function evalSourceOf(flags: readonly Flag[]): string | undefined {
  const flag = flags.find(({ name }) => evalFlags.includes(name));
  return /^--?p/.test(flag?.name ?? '')
    ? `require('node:console').log(eval(${JSON.stringify(flag?.value)}))`
    : flag?.value;
}

/**
 * Returns a file name for code that was given as text. `--input-type` or its syntax decides its format, not
 * the project's `type`.
 */
export function evalName(source: string, flags: readonly Flag[] = []): string {
  const type = valuesOf(flags, '--input-type').at(-1);
  const isModule = type?.startsWith('module') ?? /^\s*(?:import|export)\s/m.test(source);
  return `[eval].${isModule ? 'm' : 'c'}${type?.endsWith('typescript') === true ? 'ts' : 'js'}`;
}

/** Whether a preloaded module only adds TypeScript to Node. The simulated loader has that built in. */
export function isTypeScriptHook(specifier: string): boolean {
  return /^(?:tsx|ts-node|tsm|jiti|sucrase|esbuild-register|@swc-node\/register|@esbuild-kit\/\w+-loader)(?:\/|$)/.test(
    specifier,
  );
}
