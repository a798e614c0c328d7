/** Resolves the paths inside the options `replace` and `nodeArgs`, which also take names of packages. */
import { existsSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { UsageError } from '../../base/usage_error.ts';
import type { HostPaths } from '../../host/host_paths.ts';
import { recordIn } from '../../host/inputs.ts';
import { splitFlags } from '../flags.ts';
import { envFileFlags, moduleFlags, nodeValueFlags } from './launch/flags.ts';
import { findModule } from './launch/project.ts';

/** Returns the `replace` option with absolute paths. */
export function resolveReplacements(
  paths: HostPaths,
  replace: Readonly<Record<string, string>>,
): Record<string, string> {
  return Object.fromEntries(
    Object.entries(replace).map(([name, target]) => [name, resolveSpecifier(paths, target, 'replace')]),
  );
}

/** Returns the `nodeArgs` option with absolute paths. Throws UsageError for a word that is not a flag. */
export function resolveNodeArgs(paths: HostPaths, words: readonly string[]): string[] {
  const { flags, rest } = splitFlags(words, nodeValueFlags);
  const [joined] = flags.filter(({ name }) => /\s/.test(name));
  if (rest.length > 0 || joined !== undefined)
    throw new UsageError(
      `${paths.call}: \`nodeArgs\` has "${rest[0] ?? joined?.name}", which is not a flag of Node. Write ['--import', './x.js'] or ['--flag=value'], and put the program's own arguments in \`args\`.`,
    );
  return flags.flatMap(({ name, value, words: given }) => {
    if (value === undefined && nodeValueFlags.includes(name))
      throw new UsageError(`${paths.call}: \`nodeArgs\` has ${name} without a value: add one after it.`);
    if (value === undefined) return given;
    if (name === '--env-file') return [name, paths.find(value, 'nodeArgs')];
    if (envFileFlags.includes(name)) return [name, resolve(paths.folder, value)];
    return moduleFlags.includes(name) ? [name, resolveSpecifier(paths, value, 'nodeArgs')] : given;
  });
}

/** Leaves the name of a package as it is. */
function resolveSpecifier(paths: HostPaths, specifier: string, option: string): string {
  const path = specifier.startsWith('file:') ? fileURLToPath(specifier) : specifier;
  if (!/^\.\.?(?:[\\/]|$)/.test(path) && !isAbsolute(path)) return specifier;
  const exists = (each: string): boolean =>
    existsSync(each) || recordIn(null, () => findModule(each)) !== undefined;
  return paths.find(path, option, exists);
}
