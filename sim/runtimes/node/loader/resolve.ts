/**
 * Finds and reads modules. All paths that go in and out are simulated paths (see `Mounts`).
 *
 * A program's code is nearly always on the real disk and unchanged, and a system call per probed path would
 * dominate a boot. So a request is first resolved on the real disk, with a cache for the whole thread. Node's
 * own resolvers do that for packages. One system call then checks that the machine has not replaced or
 * removed the file, except in `node_modules`. Only if that fails is the machine's filesystem searched.
 *
 * That cache is the module graph. Its edges lead to real paths, so they are valid for every process, whatever
 * its mounts are and whatever its machine's disk holds. A boot follows thousands of them, so following one
 * must not build or normalize a path.
 *
 * Each run checks the cached results that it uses against the real disk once (sim/host/inputs.ts).
 */
import { createRequire } from 'node:module';
import { dirname, isAbsolute, join, posix, resolve as absolute } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { createPathsMatcher } from 'get-tsconfig';
import { BoundedMap } from '../../../base/bounded_map.ts';
import { isBuiltin } from '../builtins.ts';
import { hasHostSeparator, type Mounts } from '../../../host/mounts.ts';
import {
  addInputs,
  cacheEntriesMax,
  currentInput,
  HostCache,
  hostFiles,
  type InputLog,
  isUnchanged,
  recordIn,
} from '../../../host/inputs.ts';
import { requireInternal } from '../internals.ts';
import { outsideProcesses } from '../isolation.ts';
import { needsSwc, type Source, tsconfigOf } from './compile.ts';

/**
 * The entry at a path on a machine: a directory, a file's contents, or null if there is none. `lower` means
 * that the real project decides.
 */
export type PeekResult = 'lower' | 'directory' | Uint8Array | null;

/** The way in which a module is requested. It selects the conditions of a package's `exports`. */
export type RequestKind = 'require' | 'import';

/** The parts of a package.json that the loader reads. */
interface Manifest {
  readonly type?: unknown;
  readonly main?: unknown;
}

/** The real disk, or a machine's filesystem. */
interface FileView {
  kindOf(path: string): 'file' | 'directory' | null;
  read(path: string): string;
  join(...parts: string[]): string;
}

const { defaultResolve } = requireInternal('internal/modules/esm/resolve') as {
  readonly defaultResolve: (
    specifier: string,
    context: { parentURL: string; conditions?: readonly string[] },
  ) => { readonly url: string };
};

const realKinds = new HostCache<ReturnType<FileView['kindOf']>>();
const realTexts = new HostCache<string>();
const realManifests = new HostCache<Manifest>();
const realPaths = new HostCache<string>();
const searchPaths = new BoundedMap<string, readonly string[]>(cacheEntriesMax);

const realDisk: FileView = {
  kindOf: (path) =>
    realKinds.get(path, () => {
      const entry = hostFiles.entry(path);
      return entry === null ? null : entry.isDirectory ? 'directory' : 'file';
    }),
  read: (path) => realTexts.get(path, () => hostFiles.text(path)),
  join,
};

const followLinks = (path: string): string => realPaths.get(path, () => hostFiles.realPath(path));
const isInstalled = (path: string): boolean => /[\\/]node_modules[\\/]/.test(path);
const existsInstalled = (path: string): boolean => isInstalled(path) && realDisk.kindOf(path) !== null;
const isRelative = (request: string): boolean => /^\.\.?(?:\/|$)/.test(request);
const areEqual = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((each, at) => each === b[at]);
const sourceExtensions = ['.ts', '.tsx', '.jsx'];

function parseManifest(text: string): Manifest {
  try {
    return Object(JSON.parse(text)) as Manifest;
  } catch {
    return {};
  }
}

/** Node's search for a path: the file, the file with each extension, and then the directory's entry. */
function probe(
  view: FileView,
  path: string,
  extensions: readonly string[],
  isPlainNode = false,
): string | null {
  const asFile = (base: string): string | undefined =>
    [
      base,
      ...extensions.map((each) => base + each),
      // TypeScript sources import each other by the name of their compiled output.
      ...(isPlainNode ? [] : [base.replace(/\.([cm]?)js(x?)$/, '.$1ts$2'), base.replace(/\.js$/, '.tsx')]),
    ].find((each) => view.kindOf(each) === 'file');
  const file = /[\\/]$/.test(path) ? undefined : asFile(path);
  if (file !== undefined || view.kindOf(path) !== 'directory') return file ?? null;
  const manifest = view.join(path, 'package.json');
  const { main } = view.kindOf(manifest) === 'file' ? parseManifest(view.read(manifest)) : {};
  const entry = typeof main === 'string' && main !== '' ? view.join(path, main) : null;
  return (
    (entry && (asFile(entry) ?? asFile(view.join(entry, 'index')))) ??
    asFile(view.join(path, 'index')) ??
    null
  );
}

/** Finds the module at a path. Node's `import` tries no extension and no directory. */
function findAt(view: FileView, path: string, { kind, extensions, isPlainNode }: SearchRules): string | null {
  if (!isPlainNode || kind === 'require') return probe(view, path, extensions, isPlainNode);
  return view.kindOf(path) === 'file' ? path : null;
}

/** Returns the `node_modules` directories that Node searches from a normalized path, nearest first. */
export function nodeModulePaths(folder: string): string[] {
  // A program may change its `module.paths`, so it gets a copy.
  return searchPaths.getOrInsertComputed(folder, () => listSearchPaths(folder)).slice();
}

/** Avoids `node:path`, because the running program may have patched that and others get the result. */
function listSearchPaths(folder: string): string[] {
  const paths: string[] = [];
  for (let end = folder.length; end > 1; end = folder.lastIndexOf('/', end - 1))
    if (!folder.endsWith('/node_modules', end)) paths.push(`${folder.slice(0, end)}/node_modules`);
  return [...paths, '/node_modules'];
}

/** The inputs of the packages that Node's resolvers have looked for, by the package of the importer. */
const packageLookups = new Map<string, InputLog>();

/**
 * Whether Node's resolvers may have cached a package.json or a link that has since changed. Nothing clears
 * their caches, so the thread must then be replaced.
 */
export function hasStalePackages(): boolean {
  for (const [project, inputs] of packageLookups) {
    // A temporary project that was deleted must not cost a thread.
    if (currentInput('entry', project).value === 'missing') continue;
    for (const input of inputs) if (!isUnchanged(input)) return true;
  }
  return false;
}

/** Reads what Node's resolvers are about to read, because their own reads cannot be recorded. */
function recordPackageLookup(request: string, from: string): void {
  const readManifest = (folder: string): boolean => {
    const path = join(folder, 'package.json');
    return realDisk.kindOf(path) === 'file' && realDisk.read(path) !== '';
  };
  const log: InputLog = new Set();
  const project = recordIn(log, () => {
    const [name = request] = /^(?:@[^/]+\/)?[^/]+/.exec(request) ?? [];
    let own: string | undefined;
    for (
      let folder = dirname(from), isFound = false;
      !isFound || own === undefined;
      folder = dirname(folder)
    ) {
      // The importer's own package.json has its `imports` and `exports`.
      if (own === undefined && readManifest(folder)) own = folder;
      const installed = join(folder, 'node_modules', name);
      if (!isFound && realDisk.kindOf(installed) !== null) {
        followLinks(installed);
        const file = probe(realDisk, join(folder, 'node_modules', request), ['.js']);
        isFound = readManifest(installed) || file !== null;
      }
      if (folder === dirname(folder)) break;
    }
    return own ?? dirname(from);
  });
  addInputs(log);
  addInputs(
    log,
    packageLookups.getOrInsertComputed(project, () => new Set()),
  );
}

/**
 * Resolves a package with the conditions of `--conditions`, which only Node's resolver for imports accepts.
 * Returns null if the ordinary resolvers must decide, as for a package without `exports`.
 */
function resolveWithConditions(request: string, from: string, kind: RequestKind, own: readonly string[]) {
  const { getDefaultConditions } = requireInternal('internal/modules/esm/utils') as {
    readonly getDefaultConditions: () => readonly string[];
  };
  const conditions = [...getDefaultConditions().map((each) => (each === 'import' ? kind : each)), ...own];
  try {
    return fileURLToPath(defaultResolve(request, { parentURL: pathToFileURL(from).href, conditions }).url);
  } catch {
    return null;
  }
}

/** Resolves a package with Node's resolvers. Returns null if it is not installed. */
function resolvePackage(
  request: string,
  from: string,
  { kind, conditions, isPlainNode }: SearchRules,
): string | null {
  recordPackageLookup(request, from);
  const chosen = conditions.length === 0 ? null : resolveWithConditions(request, from, kind, conditions);
  if (chosen !== null) return chosen;
  const resolvers = [
    () => createRequire(from).resolve(request),
    () => {
      const { url } = defaultResolve(request, { parentURL: pathToFileURL(from).href });
      return url.startsWith('file:') ? fileURLToPath(url) : url;
    },
  ];
  if (kind === 'import') resolvers.reverse();
  let failure: unknown;
  // TypeScript may be written for a bundler, which accepts what either resolver accepts.
  for (const resolve of needsSwc(from) && !isPlainNode ? resolvers : resolvers.slice(0, 1))
    try {
      const found = resolve();
      return isAbsolute(found) || isBuiltin(found) ? found : null;
    } catch (error) {
      if (!String((error as NodeJS.ErrnoException).code).endsWith('MODULE_NOT_FOUND')) failure ??= error;
    }
  if (failure !== undefined) throw failure as Error;
  return null;
}

/** Returns the paths to which a tsconfig.json maps a request. */
function aliasesOf(request: string, from: string): string[] {
  const tsconfig = tsconfigOf(from);
  return (tsconfig && createPathsMatcher(tsconfig)?.(request)) ?? [];
}

/** Everything but the files that decides where a request leads. */
interface SearchRules {
  readonly kind: RequestKind;
  /** In the order in which they are tried. */
  readonly extensions: readonly string[];
  readonly conditions: readonly string[];
  readonly isPlainNode: boolean;
  /** Equal for equal rules. */
  readonly key: string;
}

function resolveOnRealDisk(request: string, from: string, rules: SearchRules) {
  const find = (path: string): string | null => {
    const found = findAt(realDisk, path, rules);
    return found === null ? null : followLinks(found);
  };
  if (isRelative(request) || isAbsolute(request))
    return find(absolute(dirname(from), request) + (/(?:^|\/)\.{0,2}$/.test(request) ? '/' : ''));
  const aliases =
    !needsSwc(from) || rules.isPlainNode ? [] : outsideProcesses(() => aliasesOf(request, from));
  return aliases.map(find).find((each) => each !== null) ?? resolvePackage(request, from, rules);
}

/** An edge of the module graph. */
interface Edge {
  /** A real path, or the name of a built-in module. */
  readonly target: string;
  readonly isInstalled: boolean;
}

/** The edges that leave a directory under one set of rules, by request. */
type Edges = HostCache<Edge | null>;

const edgesByFolder = new BoundedMap<string, Edges>(cacheEntriesMax);
/** The edges that each file used last, to save building their key. */
const edgesByFile = new BoundedMap<string, { readonly rulesKey: string; readonly edges: Edges }>(
  cacheEntriesMax,
);

/** Resolves a real file's request through the module graph. */
function followEdge(request: string, from: string, rules: SearchRules): Edge | null {
  let last = edgesByFile.get(from);
  if (last?.rulesKey !== rules.key) {
    const key = `${dirname(from)}\n${needsSwc(from)}\n${rules.key}`;
    last = { rulesKey: rules.key, edges: edgesByFolder.getOrInsertComputed(key, () => new HostCache()) };
    edgesByFile.set(from, last);
  }
  return last.edges.get(request, () => {
    const target = resolveOnRealDisk(request, from, rules);
    return target === null ? null : { target, isInstalled: existsInstalled(target) };
  });
}

/** One process's view of its modules' files. */
export class Resolver implements FileView {
  readonly join = posix.join.bind(posix);
  /** Returns the requests to try first for one in the project's own code, by a test runner's aliases. */
  aliasesOf: ((request: string) => readonly string[]) | undefined;
  /**
   * Whether modules are found and checked by Node's own rules (see plain_node.ts). Otherwise they may be
   * written for a compiler or a bundler.
   */
  isPlainNode = false;
  private readonly mounts: Mounts;
  private readonly peek: (path: string) => PeekResult;
  private readonly replacements: Readonly<Record<string, string>>;
  /** The real path of the machine's program. */
  private readonly program: string;
  /** The values of `--conditions`. */
  private readonly conditions: readonly string[];
  private lastRules: SearchRules | undefined;
  /** As in Node, a request keeps its result even if the program then deletes the file. */
  private readonly resolutions = new Map<string, string>();
  private readonly replacementFiles = new Set<string>();
  private readonly packageTypes = new Map<string, unknown>();

  constructor(
    mounts: Mounts,
    peek: Resolver['peek'],
    program: string,
    replacements: Resolver['replacements'],
    conditions: readonly string[],
  ) {
    this.conditions = conditions;
    this.mounts = mounts;
    this.peek = peek;
    this.program = program;
    this.replacements = replacements;
  }

  /**
   * Returns the path of the module that `from` requests, the name of a built-in module, or null if there is
   * none. `folders` returns where to search for a package that Node's resolver does not find. Throws Node's
   * error if a package does not export the request.
   */
  resolve(
    request: string,
    from: string,
    kind: RequestKind,
    extensions: readonly string[],
    folders = (): readonly string[] => nodeModulePaths(posix.resolve(posix.dirname(from))),
  ): string | null {
    if (isBuiltin(request)) return request;
    const rules = this.rulesOf(from, kind, extensions);
    const replacement = this.replacementOf(request, from, kind, extensions);
    if (replacement !== null) return replacement;
    if (this.aliasesOf !== undefined && !isInstalled(from) && !posix.isAbsolute(request))
      for (const alias of this.aliasesOf(request)) {
        const found = this.find(alias, from, rules, folders);
        if (found !== null) return found;
      }
    return this.find(request, from, rules, folders);
  }

  private find(request: string, from: string, rules: SearchRules, folders: () => readonly string[]) {
    const edge = this.findReal(request, from, rules);
    if (edge?.isInstalled === true) return this.mounts.simulatedPathOf(edge.target);
    const key = `${rules.kind}\n${from}\n${request}`;
    const found =
      this.resolutions.get(key) ??
      this.targetOnMachine(edge) ??
      this.searchMachine(request, from, rules, folders());
    if (found !== null) this.resolutions.set(key, found);
    return found;
  }

  private rulesOf(
    from: string,
    kind: RequestKind,
    registered: readonly string[],
    isPlainNode = this.isPlainNode && !this.isReplacement(from),
  ): SearchRules {
    const { lastRules, conditions } = this;
    const compiled = isPlainNode ? [] : sourceExtensions;
    const extensions = needsSwc(from) ? [...compiled, ...registered] : [...registered, ...compiled];
    if (
      lastRules?.kind === kind &&
      lastRules.isPlainNode === isPlainNode &&
      areEqual(lastRules.extensions, extensions)
    )
      return lastRules;
    const key = `${kind}\n${extensions.join()}\n${conditions.join()}\n${isPlainNode}`;
    return (this.lastRules = { kind, extensions, conditions, isPlainNode, key });
  }

  /** Whether the `replace` option has led to this file. */
  isReplacement(filename: string): boolean {
    return this.replacementFiles.has(filename);
  }

  /** Resolves what the `replace` option names instead: a real path, or a package of the program. */
  private replacementOf(request: string, from: string, kind: RequestKind, extensions: readonly string[]) {
    const name = Object.keys(this.replacements).find((each) => `${request}/`.startsWith(`${each}/`));
    if (name === undefined) return null;
    const target = `${this.replacements[name]}${request.slice(name.length)}`;
    if (isBuiltin(target)) return target;
    const found = followEdge(target, this.program, this.rulesOf(from, kind, extensions, false));
    if (found === null)
      throw Object.assign(
        new Error(`Cannot find module '${this.mounts.hideRealPaths(target)}', which replaces '${request}'`),
        {
          code: 'MODULE_NOT_FOUND',
        },
      );
    // A replacement may wrap the original.
    const path = this.mounts.simulatedPathOf(found.target);
    this.replacementFiles.add(path);
    return path === from ? null : path;
  }

  /** Returns an edge's target as the program sees it, or null if the machine has removed the file. */
  private targetOnMachine(edge: Edge | null): string | null {
    if (edge === null) return null;
    if (isBuiltin(edge.target)) return edge.target;
    const path = this.mounts.simulatedPathOf(edge.target);
    return this.peek(path) === null ? null : path;
  }

  private searchMachine(request: string, from: string, rules: SearchRules, folders: readonly string[]) {
    const bases = isRelative(request) || posix.isAbsolute(request) ? [posix.dirname(from)] : folders;
    for (const base of bases) {
      const path = posix.resolve(base, request);
      // A package's own name always leads to its directory's entry.
      const isPackage = /^(?:@[^/]+\/)?[^./][^/]*$/.test(request);
      const found = isPackage
        ? probe(this, path, rules.extensions, rules.isPlainNode)
        : findAt(this, path, rules);
      if (found !== null) return found;
    }
    return null;
  }

  private findReal(request: string, from: string, rules: SearchRules): Edge | null {
    if (hasHostSeparator(request) && !isAbsolute(request)) return null;
    const realFrom = this.mounts.realPathOf(from);
    const target = posix.isAbsolute(request) ? this.realTargetOf(request) : request;
    if (target === null || (realFrom === null && isRelative(request))) return null;
    try {
      return followEdge(target, realFrom ?? this.program, rules);
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException;
      throw Object.assign(new Error(this.mounts.hideRealPaths(message)), { code });
    }
  }

  private realTargetOf(path: string): string | null {
    // Like a relative request, `/app/../setup.js` leads to a module outside the project.
    const real = this.mounts.realPathOf(posix.normalize(path)) ?? this.mounts.realPathOf(path);
    // The host's other files do not exist on the machine, but an installed package may be named by its path.
    return real ?? (isInstalled(path) ? path : null);
  }

  private look(path: string): PeekResult {
    const real = this.mounts.realPathOf(path);
    return real !== null && existsInstalled(real) ? 'lower' : this.peek(path);
  }

  kindOf(path: string): ReturnType<FileView['kindOf']> {
    const found = this.look(path);
    if (found === 'lower') return realDisk.kindOf(this.mounts.realPathOf(path) ?? '');
    return found instanceof Uint8Array ? 'file' : found;
  }

  read(path: string): string {
    const found = this.look(path);
    if (found instanceof Uint8Array) return new TextDecoder().decode(found);
    const real = found === 'lower' ? this.mounts.realPathOf(path) : null;
    if (real !== null && realDisk.kindOf(real) === 'file') return realDisk.read(real);
    throw Object.assign(new Error(`ENOENT: no such file or directory, open '${path}'`), {
      code: 'ENOENT',
      path,
    });
  }

  /** Reads a file that `resolve` has found. */
  readBytes(path: string): Uint8Array {
    const found = this.look(path);
    return found instanceof Uint8Array ? found : hostFiles.bytes(this.mounts.realPathOf(path) ?? '');
  }

  /** Describes a module for `compileModule`. */
  sourceOf(filename: string, text = this.read(filename)): Source {
    const packageType = this.packageTypeOf(posix.dirname(filename));
    return { filename, realPath: this.mounts.realPathOf(filename), text, packageType };
  }

  private packageTypeOf(folder: string): unknown {
    return this.packageTypes.getOrInsertComputed(folder, () => {
      const path = posix.join(folder, 'package.json');
      const real = this.mounts.realPathOf(path);
      if (real !== null && realDisk.kindOf(real) === 'file')
        return realManifests.get(real, () => parseManifest(realDisk.read(real))).type;
      const isOnRealDisk = real !== null && realDisk.kindOf(dirname(real)) !== null;
      if (!isOnRealDisk && this.kindOf(path) === 'file') return parseManifest(this.read(path)).type;
      const parent = posix.dirname(folder);
      return parent === folder || folder.endsWith('/node_modules') ? undefined : this.packageTypeOf(parent);
    });
  }
}
