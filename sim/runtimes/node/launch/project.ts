/** Finds what a script names in the real project. All reads are inputs of the run (sim/host/inputs.ts). */
import { basename, dirname, join, resolve } from 'node:path';
import { hostFiles, isFile } from '../../../host/inputs.ts';
import { readText } from '../../../host/text_file.ts';

/** A package.json. Its fields may have any type. */
export type Manifest = Readonly<Record<string, unknown>>;

const extensions = ['', '.js', '.ts', '.tsx', '.mjs', '.cjs', '.json'];

/** Returns the fields of an object that are strings. Any other value has none. */
export function stringsOf(value: unknown): Record<string, string> {
  const entries = typeof value === 'object' ? Object.entries(value ?? {}) : [];
  return Object.fromEntries(entries.filter(([, each]) => typeof each === 'string'));
}

/** Reads a JSON file, or returns undefined if there is none. Throws an error that names the file. */
export function readJson(path: string): Manifest | undefined {
  if (!isFile(path)) return undefined;
  const text = readText(path);
  try {
    return Object(JSON.parse(text)) as Manifest;
  } catch (error) {
    throw new SyntaxError(`${path} is not valid JSON: ${(error as Error).message}`, { cause: error });
  }
}

/** Returns the real path of the module that `node PATH` runs, or undefined. */
export function findModule(path: string): string | undefined {
  const asFile = (base: string): string | undefined => extensions.map((each) => base + each).find(isFile);
  const inDirectory = (): string | undefined => {
    const { main } = stringsOf(readJson(join(path, 'package.json')));
    const entry = main === undefined ? undefined : resolve(path, main);
    return (entry && (asFile(entry) ?? asFile(join(entry, 'index')))) ?? asFile(join(path, 'index'));
  };
  // TypeScript is often named by its compiled output.
  const found = asFile(path) ?? [path.replace(/\.([cm]?)js$/, '.$1ts')].find(isFile) ?? inDirectory();
  return found && hostFiles.realPath(found);
}

/** Returns the path of `node_modules/NAME` in a directory or above it, or undefined. */
export function findInstalled(folder: string, name: string): string | undefined {
  const path = join(folder, 'node_modules', name);
  if (hostFiles.entry(path) !== null) return path;
  return dirname(folder) === folder ? undefined : findInstalled(dirname(folder), name);
}

/** Returns the real path of the file that an executable runs. pnpm, and npm on Windows, install shims. */
export function targetOf(executable: string): string {
  const file = hostFiles.realPath(executable);
  if (basename(dirname(file)) !== '.bin') return file;
  const [, target] = /"\$basedir\/([^"]+)" +"\$@"/.exec(hostFiles.text(file)) ?? [];
  return (target === undefined ? undefined : findModule(join(dirname(file), target))) ?? file;
}

/** Returns the flags in the `#!` line of a Node program, or undefined if the file is not one. */
export function shebangFlagsOf(file: string): string[] | undefined {
  const [, words] = /^#!.*?\b(?:node|tsx|ts-node)\b(.*)/.exec(hostFiles.text(file)) ?? [];
  if (words === undefined) return /\.[cm]?[jt]s$/.test(file) ? [] : undefined;
  return words.match(/(?<=\s)--\S+/g) ?? [];
}

/** Returns the files of a package's `bin`, by command. */
export function binsOf({ bin, name }: Manifest): Record<string, string> {
  return typeof bin === 'string' ? { [basename(String(name))]: bin } : stringsOf(bin);
}

/** Returns the variables in which `npm run` describes a package. */
export function packageVariables(manifest: Manifest): Record<string, string> {
  const flatten = (name: string, value: unknown): [string, string][] => {
    if (value === undefined) return [];
    if (value === null || value === false) return [[name, '']];
    if (typeof value !== 'object') return [[name, typeof value === 'string' ? value : JSON.stringify(value)]];
    return Object.entries(value).flatMap(([key, each]) => flatten(`${name}_${key}`, each));
  };
  const { name, version, config, engines } = manifest;
  return Object.fromEntries(
    flatten('npm_package', { name, version, config, engines, bin: binsOf(manifest) }),
  );
}
