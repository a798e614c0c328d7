/**
 * Finds the files that define a scenario: its own file, and all that it imports. Of an installed package,
 * only the package.json and the imported file count.
 *
 * A bundler would be exact, but it takes a second, and the files must be read when they are loaded and not
 * after an edit. So this module reads the imports from each file's syntax tree.
 */
import { createRequire, isBuiltin } from 'node:module';
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path';
import { createPathsMatcher } from 'get-tsconfig';
import { UsageError } from '../base/usage_error.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import {
  currentInput,
  findChanged,
  HostCache,
  hostFiles,
  type HostInput,
  type InputLog,
  isFile,
  lookAgain,
  recordIn,
} from '../host/inputs.ts';
import { nodesUnder, parseFile } from '../runtimes/node/babel_parser.ts';
import { computedImportsIn } from '../runtimes/node/computed_imports.ts';
import { findTsconfig } from '../runtimes/node/tsconfig.ts';
import { specifierOf } from './syntax.ts';
import { isOwnFile } from './user_code.ts';

/** Spares the parser a file that mentions no import but those of detcd and of Node, as most tests do. */
const ownImport = /^import [\w\s{},*]+ from ['"](?:detcd(?:\/\w+)?|node:[\w/]+)['"]/gm;
const mayImport = /\b(?:import|require)\b|\bfrom\s*['"/]/;
const extensions = ['.ts', '.mts', '.js', '.mjs', '.cjs', '.tsx', '.jsx', '.json'];
const importsByFile = new HostCache<readonly string[]>();

/** Reads these files and all that they import. */
export function readSources(...files: readonly string[]): HostInput[] {
  const log: InputLog = new Set();
  lookAgain();
  recordIn(log, () => {
    const paths = new Set(files.flatMap((file) => findFile(inRealDirectory(file)) ?? []));
    for (const path of paths)
      for (const each of importsByFile.get(path, () => importsOf(path)))
        if (!isOwnFile(each)) paths.add(each);
  });
  return [...log];
}

/** Whether one of these files imports a file of detcd by its path, which a bundle would then copy. */
export function importsOwnFile(sources: readonly HostInput[]): boolean {
  const imports = ({ subject }: HostInput): readonly string[] =>
    importsByFile.get(subject, () => importsOf(subject));
  return recordIn(null, () =>
    sources.some((each) => each.kind === 'content' && imports(each).some(isOwnFile)),
  );
}

/** A link above the project, such as macOS's /tmp, must not appear in the names of a fingerprint. */
function inRealDirectory(file: string): string {
  const { value } = currentInput('link', dirname(resolve(file)));
  return value === 'missing' ? resolve(file) : join(value, basename(file));
}

/** Calls `build`, which reads the same files again. Throws UsageError if one has changed meanwhile. */
export function fromSameSources<Result>(sources: readonly HostInput[], build: () => Result): Result {
  const result = build();
  const changed = findChanged(sources);
  if (changed === undefined) return result;
  throw new UsageError(`${relative('.', changed.subject)} has changed since it was loaded. Start again.`);
}

function importsOf(path: string): string[] {
  const text = ignoringErrors(() => hostFiles.text(path)) ?? '';
  if (/[\\/]node_modules[\\/]/.test(path) || !/\.[cm]?[jt]sx?$/.test(path)) return [];
  if (!mayImport.test(text.replaceAll(ownImport, ''))) return [];
  const named = nodesUnder(parseFile(path, text)).flatMap((node) => specifierOf(node) ?? []);
  const computed = computedImportsIn(path, text).flatMap(({ specifiers }) => specifiers);
  return [...named, ...computed].flatMap((request) => filesOf(request, path));
}

/** Returns the files that a module may get for an import, with the package.json of a package. */
export function resolveImport(request: string, from: string): string[] {
  return recordIn(null, () => filesOf(request, resolve(from)));
}

function filesOf(request: string, from: string): string[] {
  if (isBuiltin(request) || /^detcd(?:\/|$)/.test(request)) return [];
  if (request.startsWith('.') || isAbsolute(request))
    return [findFile(resolve(from, '..', request)) ?? []].flat();
  return ignoringErrors(() => findPackage(request, from)) ?? [];
}

function findFile(path: string): string | undefined {
  const candidates = [
    path,
    // TypeScript sources import each other by the name of their compiled output.
    path.replace(/\.([cm]?)js(x?)$/, '.$1ts$2'),
    ...extensions.map((each) => path + each),
    ...extensions.map((each) => join(path, `index${each}`)),
  ];
  // An import may name a file that the test creates later, which is no change to its sources.
  if (!recordIn(null, () => candidates.some(isFile))) return undefined;
  const found = candidates.find(isFile);
  return found && hostFiles.realPath(found);
}

function findPackage(request: string, from: string): string[] {
  const tsconfig = /\.[cm]?tsx?$/.test(from) ? findTsconfig(from) : null;
  const aliases = (tsconfig && createPathsMatcher(tsconfig)?.(request)) ?? [];
  const [aliased] = aliases.flatMap((each) => findFile(each) ?? []);
  if (aliased !== undefined) return [aliased];
  const [name = request] = /^(?:@[^/]+\/)?[^/]+/.exec(request) ?? [];
  let manifest = request.startsWith('#')
    ? findFile(join(hostFiles.packageOf(from), 'package.json'))
    : undefined;
  for (let folder = dirname(from); manifest === undefined; folder = dirname(folder)) {
    const path = join(folder, 'node_modules', name, 'package.json');
    if (isFile(path)) manifest = hostFiles.realPath(path);
    else if (folder === dirname(folder)) return [];
  }
  const required = ignoringErrors(() => createRequire(from).resolve(request)) ?? [];
  if (/[\\/]node_modules[\\/]/.test(manifest)) return [manifest, required].flat();
  // In a package of the user's, `import` may get another file than `require`.
  const { main, exports, imports } = JSON.parse(hostFiles.text(manifest)) as Record<string, unknown>;
  const targets = [...JSON.stringify([main, exports, imports]).matchAll(/"([^"*]+\.[cm]?[jt]sx?)"/g)];
  const folder = dirname(manifest);
  return [manifest, required, targets.flatMap(([, each = '']) => findFile(join(folder, each)) ?? [])].flat();
}
