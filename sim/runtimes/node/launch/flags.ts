/** Reads the flags on a command line: Node's own, and those of the tools that start Node. */
import { type Flag, splitFlags } from '../../flags.ts';

/** Node's flags whose value may be the next word. */
export const nodeValueFlags: readonly string[] =
  `-e -p -pe -r -C --eval --print --require --import --conditions
  --env-file --env-file-if-exists --loader --experimental-loader --run --title --input-type --watch-path
  --watch-kill-signal --disable-warning --disable-proto --dns-result-order --unhandled-rejections --inspect-port
  --max-http-header-size --icu-data-dir --openssl-config --tls-cipher-list --redirect-warnings --diagnostic-dir
  --heapsnapshot-signal --report-dir --report-directory --report-signal --localstorage-file
  --experimental-specifier-resolution --experimental-default-type --allow-fs-read --allow-fs-write`.split(
    /\s+/,
  );

export const evalFlags = ['-e', '-p', '-pe', '--eval', '--print'];
export const requireFlags = ['--require', '-r'];
export const loaderFlags = ['--loader', '--experimental-loader'];
export const moduleFlags = ['--import', ...requireFlags, ...loaderFlags];
export const envFileFlags = ['--env-file', '--env-file-if-exists'];

/** Returns the flags of a Node process: those in NODE_OPTIONS, and then those on its command line. */
export function nodeFlagsOf(env: Readonly<Record<string, string>>, execArgv: readonly string[] = []): Flag[] {
  const words = (env['NODE_OPTIONS']?.match(/(?:[^\s"]|"[^"]*")+/g) ?? []).map((word) =>
    word.replaceAll('"', ''),
  );
  const flags: Flag[] = [];
  // The value of a flag that `nodeValueFlags` lacks must not hide the flags after it.
  for (let left = [...words, ...execArgv]; left.length > 0;) {
    const split = splitFlags(left, nodeValueFlags);
    flags.push(...split.flags);
    left = split.rest.slice(1);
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
 * Returns a file name for code that was given as text. Its syntax decides its format, not the project's
 * `type`.
 */
export const evalName = (source: string): string =>
  `[eval].${/^\s*(?:import|export)\s/m.test(source) ? 'mjs' : 'cjs'}`;

/** Whether a preloaded module only adds TypeScript to Node. The simulated loader has that built in. */
export function isTypeScriptHook(specifier: string): boolean {
  return /^(?:tsx|ts-node|tsm|jiti|sucrase|esbuild-register|@swc-node\/register|@esbuild-kit\/\w+-loader)(?:\/|$)/.test(
    specifier,
  );
}
