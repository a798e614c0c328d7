/**
 * Builds a Go program into a WebAssembly module with the user's toolchain, and caches it.
 *
 *     key    the hash of the inputs: Go's version, the overlay, and the sources or the module's version
 *     hash   the hash of the module. A seed gives the same run only on the same module
 *
 * A released program is built in an empty module that requires it. A directory is built where it is, and
 * nothing is written there. Equal inputs give an equal module on every computer, so no path of the cache may
 * reach the compiler's output.
 */
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import { UsageError } from '../../base/input.ts';
import { withoutWatchdog } from '../../run/machines/process.ts';
import { setV8Flags } from '../node/code_cache.ts';
import { cacheFolder, contentHash } from '../node/disk_cache.ts';
import {
  defineBuilds,
  HostCache,
  hostFiles,
  type HostInput,
  lookAgain,
  recording,
} from '../node/host_inputs.ts';
import { withLock } from './lock.ts';
import { dependencyFiles, type GoPackage, type Overlay, packageOverlay, standardOverlay } from './overlay.ts';
import { findToolchain, GoCommandError, runGo, type Toolchain } from './toolchain.ts';
import { wasm, type WasmModule } from './wasm.ts';
import { copyWorkspace, findWorkspace } from './workspace.ts';

/** A program that is ready to run. */
export interface GoBuild {
  /** The source of the build: an absolute directory, or `package@version`. */
  readonly program: string;
  /** The first 16 hex digits of the module's SHA-256 hash. */
  readonly hash: string;
  /** The user's source files, and the build itself. */
  readonly inputs: readonly HostInput[];
  /** The module. V8 compiles each function when it is first called, so a thread's first run is slower. */
  readonly module: WasmModule;
  /** The size of the module. */
  readonly bytes: number;
  /** The top directories of the standard library, such as `net`. They tell its files from the program's. */
  readonly standardFolders: ReadonlySet<string>;
  /** The packages of a local program and its dependencies. A module may be called `database` or `log` too. */
  readonly ownPackages: ReadonlySet<string>;
}

/** The directory in which the compiler runs, and the package that it builds there. */
interface Target {
  readonly directory: string;
  readonly package: string;
  readonly env: NodeJS.ProcessEnv;
  /** The user's go.work, or null. */
  readonly workspace: string | null;
  /** The result of `copyWorkspace`. */
  readonly workspaceCopy: string | null;
}

/** A target with its main package, last, and all that it imports. */
type ListedTarget = Target & { readonly packages: readonly GoPackage[] };

/** Increase it when a change in this file changes the module. */
const recipeVersion = 1;
/** `-s` leaves out the names of WebAssembly functions. Go's own tables have them. */
const buildFlags = ['-trimpath', '-buildvcs=false', '-ldflags=-s -buildid='];
/**
 * How much a function must run before V8 optimizes it, about 100 times its default. Go's code is large and
 * gains little, so with the default, optimizing etcd takes more CPU time than a run does.
 */
const tieringBudget = 200_000_000;
const errorLinesMax = 20;
const builds = new HostCache<GoBuild>();

defineBuilds('go', (program) => buildGo(program).hash);

/** Whether a program is written as `package@version`, and not as a directory. */
export function isReleased(program: string): boolean {
  return !isAbsolute(program) && /^[^./\\][^@]*@/.test(program);
}

/**
 * Returns the build of a main package, which is an absolute directory or `package@version`. It blocks while
 * Go compiles. A thread builds again only if a source has changed. Throws UsageError if the program cannot be
 * built.
 */
export function buildGo(program: string): GoBuild {
  lookAgain();
  return builds.get(program, () => withoutWatchdog(() => load(program)));
}

function load(program: string): GoBuild {
  const scratch = mkdtempSync(resolve(tmpdir(), 'detcd-go-'));
  try {
    const toolchain = findToolchain();
    const overlay = standardOverlay(toolchain);
    const local = isReleased(program) ? null : withPackages(program, localTarget(program, scratch));
    const bytes = readFileSync(findOrCompile(program, local, overlay, toolchain, scratch));
    setV8Flags(`--wasm-tiering-budget=${tieringBudget}`);
    const hash = contentHash(bytes).slice(0, 16);
    return {
      program,
      hash,
      inputs: [...(recording.log ?? []), { kind: 'go', subject: program, value: hash }],
      module: new wasm.Module(bytes),
      bytes: bytes.length,
      standardFolders: new Set(readdirSync(join(toolchain.root, 'src'))),
      ownPackages: new Set(
        local?.packages.flatMap((each) => (each.Standard === true ? [] : each.ImportPath)),
      ),
    };
  } catch (error) {
    if (!(error instanceof GoCommandError)) throw error;
    throw new UsageError(describeFailure(program, error.message));
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Returns the path of the module. */
function findOrCompile(
  program: string,
  local: ListedTarget | null,
  overlay: Overlay,
  toolchain: Toolchain,
  scratch: string,
): string {
  const sources = local?.packages.map((each) => contentsOf(each, toolchain)) ?? program;
  const recipe = [recipeVersion, toolchain.version, [...overlay.values()], dependencyFiles()];
  const settings = runGo(['env', 'GOFLAGS', 'GOEXPERIMENT'], scratch);
  const folder = resolve(cacheFolder ?? scratch, 'go');
  const cached = join(folder, `${contentHash(JSON.stringify([recipe, settings, sources]))}.wasm`);
  if (existsSync(cached)) return cached;
  const step = (text: string): void => void writeSync(2, `detcd: ${text}\n`);
  const file = makeWritableFolder(folder) ? cached : join(scratch, 'module.wasm');
  if (file !== cached) step(`cannot write to ${folder}: set DETCD_CACHE_DIR to keep the build`);
  const compile = (): void => {
    if (existsSync(file)) return;
    if (local === null) step(`downloading ${program}`);
    const target = local ?? withPackages(program, createRequiringModule(program, scratch));
    const { packages } = target;
    const caching = file === cached && cacheFolder !== null ? '; the result is cached' : '';
    step(`compiling ${program} with ${toolchain.version} (${packages.length} packages${caching})`);
    const startNs = process.hrtime.bigint();
    const overlayFile = writeOverlay(target, overlay, toolchain, scratch);
    // Containers that share the cache cannot see that another's lock is alive, and may build at the same
    // time.
    const part = `${file}.${basename(scratch)}`;
    const args = ['build', ...buildFlags, '-overlay', overlayFile, '-o', part, target.package];
    try {
      runGo(args, target.directory, target.env);
    } catch (error) {
      if (error instanceof GoCommandError) blameCgo(program, packages, error.message);
      throw error;
    }
    renameSync(part, file);
    step(`compiled ${program} in ${(process.hrtime.bigint() - startNs) / 1_000_000_000n} s`);
  };
  withLock(`${file}.lock`, compile, (pid) => step(`waiting for process ${pid}, which compiles ${program}`));
  return file;
}

/** Returns false if the directory cannot be created or is read-only. */
function makeWritableFolder(folder: string): boolean {
  try {
    mkdirSync(folder, { recursive: true });
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function localTarget(directory: string, scratch: string): Target {
  const workspace = findWorkspace(directory);
  const workspaceCopy = workspace === null ? null : copyWorkspace(workspace, scratch);
  return { directory, package: '.', env: {}, workspace, workspaceCopy };
}

function createRequiringModule(program: string, scratch: string): Target {
  const directory = join(scratch, 'module');
  const env = { GOWORK: 'off' };
  mkdirSync(directory);
  runGo(['mod', 'init', 'detcd'], directory, env);
  try {
    runGo(['get', program], directory, env);
  } catch (error) {
    if (!(error instanceof GoCommandError)) throw error;
    const problem =
      'cannot be downloaded. Check that this version exists, and that Go reaches its module proxy';
    throw new UsageError(describeFailure(program, error.message, problem));
  }
  return {
    directory,
    package: program.slice(0, program.indexOf('@')),
    env,
    workspace: null,
    workspaceCopy: null,
  };
}

function withPackages(program: string, target: Target): ListedTarget {
  const fields = 'ImportPath,Name,Dir,Standard,GoFiles,SFiles,EmbedFiles,IgnoredGoFiles,Module';
  const json = runGo(['list', '-e', '-deps', `-json=${fields}`, target.package], target.directory, {
    ...target.env,
    ...(target.workspaceCopy !== null && { GOWORK: target.workspaceCopy }),
  });
  const packages = JSON.parse(`[${json.replaceAll(/^\}\s*\{/gm, '},{')}]`) as GoPackage[];
  const name = packages.at(-1)?.Name;
  if (name !== undefined && name !== 'main')
    throw new UsageError(`${program} is the library \`${name}\`: name the directory of a \`main\` package.`);
  return { ...target, packages };
}

/** Throws UsageError if the build failed in a package that lacks its files that import C. */
function blameCgo(program: string, packages: readonly GoPackage[], output: string): void {
  const culprit = packages.find(
    ({ ImportPath, Dir = '', Standard, GoFiles, IgnoredGoFiles = [] }) =>
      Standard !== true &&
      !(ImportPath in dependencyFiles()) &&
      (GoFiles === undefined || output.includes(`# ${ImportPath}\n`)) &&
      IgnoredGoFiles.some((name) => /^import "C"/m.test(readFileSync(join(Dir, name), 'utf8'))),
  );
  if (culprit !== undefined)
    throw new UsageError(
      `${program} cannot be simulated: the package ${culprit.ImportPath} uses cgo, and only pure Go compiles to WebAssembly. Replace it with a package in pure Go.`,
    );
}

const isInside = (folder: string, path = ''): boolean => path.startsWith(folder + sep);

/** Returns what identifies a package's contents. In the module cache, the path has the version. */
function contentsOf(each: GoPackage, { moduleCache }: Toolchain): unknown {
  const { ImportPath, Dir, Standard, Module, GoFiles = [], SFiles = [], EmbedFiles = [] } = each;
  if (Standard === true || Dir === undefined) return ImportPath;
  if (isInside(moduleCache, Dir)) return relative(moduleCache, Dir);
  // A new file in the directory joins the package.
  hostFiles.names(Dir);
  const hashOf = (path: string): string => contentHash(hostFiles.bytes(path));
  const files = [...GoFiles, ...SFiles, ...EmbedFiles].map((name) => [name, hashOf(join(Dir, name))]);
  return [ImportPath, Module?.GoMod && hashOf(Module.GoMod), files];
}

/**
 * Writes the argument of `-overlay`, and returns its path.
 *
 * Go refuses an overlay inside the module cache. So a cached module that needs a file is replaced by a
 * directory that exists only in the overlay, and the `replace` directive exists only there too.
 */
function writeOverlay(
  { directory, env, workspace, workspaceCopy, packages }: ListedTarget,
  standard: Overlay,
  { moduleCache }: Toolchain,
  scratch: string,
): string {
  const manifest = workspace ?? runGo(['env', 'GOMOD'], directory, env).trim();
  const contents = new Map(standard);
  const paths = new Map<string, string>();
  if (workspaceCopy !== null) paths.set(`${manifest}.sum`, `${workspaceCopy}.sum`);
  const replacements = new Set<string>();
  for (const each of packages.filter(({ Standard }) => Standard !== true)) {
    const { Path = '', Dir = '', GoMod = '' } = each.Module ?? {};
    for (const [path, source] of packageOverlay(each)) {
      if (!isInside(moduleCache, path)) {
        contents.set(path, source);
        continue;
      }
      const copy = join(dirname(manifest), '.detcd', Path);
      for (const name of readdirSync(Dir, { recursive: true, encoding: 'utf8' }))
        if (/\.(?:go|s|h)$/.test(name)) paths.set(join(copy, name), join(Dir, name));
      paths.set(join(copy, 'go.mod'), GoMod);
      contents.set(join(copy, relative(Dir, path)), source);
      replacements.add(`-replace=${Path}=./.detcd/${Path}`);
    }
  }
  if (replacements.size > 0) {
    const command = manifest === workspace ? 'work' : 'mod';
    contents.set(manifest, runGo([command, 'edit', '-print', ...replacements], directory, env));
  }
  for (const [index, [path, source]] of [...contents].entries()) {
    paths.set(path, join(scratch, String(index)));
    writeFileSync(join(scratch, String(index)), source);
  }
  const file = join(scratch, 'overlay.json');
  writeFileSync(file, JSON.stringify({ Replace: Object.fromEntries(paths) }));
  return file;
}

function describeFailure(program: string, output: string, problem = 'does not build'): string {
  const lines = output.split('\n').filter((line) => !line.startsWith('go: downloading'));
  const isPlatform = /undefined: (?:syscall|unix)\.|build constraints exclude all Go files/.test(output);
  return [
    `${program} ${problem}:`,
    ...lines.slice(0, errorLinesMax).map((line) => `  ${line}`),
    ...(lines.length > errorLinesMax ? [`  and ${lines.length - errorLinesMax} more lines`] : []),
    ...(isPlatform
      ? [
          'Programs are built for GOOS=wasip1 GOARCH=wasm, which lacks some system calls. Give the package a file for that platform, with `//go:build wasip1`.',
        ]
      : []),
  ].join('\n');
}
