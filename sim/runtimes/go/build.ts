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
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { withHeartbeat } from '../../../core/host/heartbeat.ts';
import { UsageError } from '../../base/input.ts';
import { withoutWatchdog } from '../../run/machines/process.ts';
import { cacheFolder } from '../../../core/host/cache_folder.ts';
import { contentHash, pruneCache, readAndTouch, scratchFolder } from '../../host/disk_cache.ts';
import {
  defineBuilds,
  HostCache,
  hostFiles,
  type HostInput,
  lookAgain,
  recording,
} from '../../host/inputs.ts';
import {
  createSdkPatch,
  findAssertions,
  type GoAssertion,
  isInSdk,
  sdkModule,
  SdkTag,
} from './antithesis_sdk.ts';
import { counterVersion, withCallCounter } from './call_counter.ts';
import {
  type GoPackage,
  hasCgoFile,
  linux,
  LinuxFiles,
  type PackageChanges,
  packageFields,
  type Platform,
  type Substitution,
} from './linux_files.ts';
import { readSystemCallNames } from './linux_library.ts';
import { withLock } from './lock.ts';
import { type Overlay, overlayFile, standardOverlay } from './overlay.ts';
import { applyPatch, type GoPatch, type Hook } from './patch.ts';
import { type TestedPackage, testFields, withTestFiles } from './test_packages.ts';
import { findToolchain, GoCommandError, outsideModuleCache, runGo, type Toolchain } from './toolchain.ts';
import { wasm, type WasmModule } from './wasm.ts';
import { copyWorkspace, findWorkspace } from './workspace.ts';

/** A program that is ready to run. */
export interface GoBuild {
  /** The source of the build: an absolute directory, `package@version`, or a pattern for test files. */
  readonly program: string;
  /** The Go module of a local program. */
  readonly ownModule: GoPackage['Module'];
  /** The first 16 hex digits of the module's SHA-256 hash. */
  readonly hash: string;
  /** The user's source files, and the build itself. */
  readonly inputs: readonly HostInput[];
  /** The module. V8 compiles each function when it is first called, so a thread's first run is slower. */
  readonly module: WasmModule;
  /** Whether the module counts its calls, as tests do: see call_counter.ts. */
  readonly countsCalls: boolean;
  /** The size of the module. */
  readonly bytes: number;
  /** The top directories of the standard library, such as `net`. They tell its files from the program's. */
  readonly standardFolders: ReadonlySet<string>;
  /** The packages of a local program and its dependencies. A module may be called `database` or `log` too. */
  readonly ownPackages: ReadonlySet<string>;
  /** The packages that are not built from the files that Linux uses. */
  readonly substitutions: readonly Substitution[];
  /** The hooks that its patch has added or found. */
  readonly hooks: readonly Hook[];
  /** The assertions in its sources. Absent unless it is built with Antithesis's SDK. */
  readonly assertions?: readonly GoAssertion[];
  /** The names of Linux's system calls, by number. */
  readonly systemCallNames: ReadonlyMap<number, string>;
}

/** The request to build a package's tests, as `go test -c` does. */
interface TestBuild {
  readonly directory: string;
  /** The build tags, besides those in GOFLAGS. */
  readonly tags: readonly string[];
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
  readonly tests?: TestBuild | undefined;
}

/** The file that is cached alongside a module. */
type BuildNotes = Pick<GoBuild, 'substitutions' | 'hooks' | 'assertions'>;

type CompiledModule = { readonly bytes: Buffer; readonly notes: BuildNotes };

type ListedTarget = Target & {
  readonly files: LinuxFiles;
  /** Whether it is built with Antithesis's SDK turned on. */
  readonly hasSdk: boolean;
};

/** Increase it when a change in this file or in linux_files.ts changes the module. */
const recipeVersion = 6;
const buildFlags = ['-trimpath', '-buildvcs=false'];
/**
 * How much a function must run before V8 optimizes it, about 100 times its default. Go's code is large and
 * gains little, so with the default, optimizing etcd takes more CPU time than a run does.
 */
const tieringBudget = 200_000_000;
/** The names in a package's directory that can change its build. */
const buildFileEndings = ['.go', '.s', '.h', '.syso', 'go.mod', 'go.work', 'vendor'];
const errorLinesMax = 20;
const builds = new HostCache<GoBuild>();
/** The programs that this thread has been asked to build. */
const requestedPrograms = new Set<string>();
/** The programs that are tests. */
const testBuilds = new Map<string, TestBuild>();

defineBuilds('go', currentBuildHash);

const kindOf = (patch: GoPatch | undefined) => (patch === undefined ? 'go' : 'patched');

/** Whether a program is written as `package@version`, and not as a directory. */
export function isReleased(program: string): boolean {
  return !isAbsolute(program) && /^[^./\\][^@]*@/.test(program);
}

/**
 * Returns the build of a main package, which is an absolute directory or `package@version`. It blocks while
 * Go compiles. A thread builds again only if a source has changed. Throws UsageError if the program cannot be
 * built.
 */
export function buildGo(program: string, patch?: GoPatch): GoBuild {
  requestedPrograms.add(program);
  lookAgain();
  const build = (): GoBuild => withHeartbeat(`building ${program}`, () => load(program, patch));
  return builds.get(`${kindOf(patch)} ${program}`, () => withoutWatchdog(build));
}

/** Like `buildGo`, for the tests of a package. Messages and fingerprints call it `DIRECTORY/*_test.go`. */
export function buildGoTests(tests: TestBuild): GoBuild {
  const { directory, tags } = tests;
  const program = join(directory, tags.length === 0 ? '*_test.go' : `*_test.go (${tags.join()})`);
  testBuilds.set(program, tests);
  return buildGo(program);
}

/**
 * Returns the hash that a program's build has now, if a scenario or a flag has named that program. Any other
 * name comes from the fingerprint in a results file, which must not choose code to compile.
 */
export function currentBuildHash(program: string, patch?: GoPatch): string {
  return requestedPrograms.has(program) ? buildGo(program, patch).hash : 'missing';
}

function load(program: string, patch: GoPatch | undefined): GoBuild {
  return withScratch(program, (scratch) => {
    const directory = testBuilds.get(program)?.directory ?? program;
    const selected = isReleased(program)
      ? findToolchain(scratch, { GOWORK: 'off' })
      : findToolchain(directory);
    const toolchain = outsideModuleCache(selected, scratch);
    const overlay = standardOverlay(toolchain, patch === undefined);
    const local = isReleased(program) ? null : withPackages(program, localTarget(program, scratch));
    const { bytes, notes } = findOrCompile(program, local, { overlay, patch }, toolchain, scratch);
    setFlagsFromString(`--wasm-tiering-budget=${tieringBudget}`);
    const hash = contentHash(bytes).slice(0, 16);
    return {
      program,
      ownModule: local?.files.packages.at(-1)?.Module,
      hash,
      inputs: [...(recording.log ?? []), { kind: kindOf(patch), subject: program, value: hash }],
      module: new wasm.Module(bytes),
      countsCalls: local?.tests !== undefined,
      bytes: bytes.length,
      standardFolders: new Set(readdirSync(join(toolchain.root, 'src'))),
      ownPackages: new Set(
        local?.files.packages.flatMap((each) => (each.Standard === true ? [] : each.ImportPath)),
      ),
      ...notes,
      systemCallNames: readSystemCallNames(toolchain.root),
    };
  });
}

/** Calls `work` with a temporary directory, and turns a failed `go` command into a UsageError. */
function withScratch<Result>(program: string, work: (scratch: string) => Result): Result {
  const scratch = mkdtempSync(resolve(scratchFolder(), 'detcd-go-'));
  try {
    return work(scratch);
  } catch (error) {
    if (!(error instanceof GoCommandError)) throw error;
    throw new UsageError(describeFailure(program, error.message));
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Returns the module's contents and not its path, because another process may evict it from the cache. */
function findOrCompile(
  program: string,
  local: ListedTarget | null,
  { overlay, patch }: { readonly overlay: Overlay; readonly patch: GoPatch | undefined },
  toolchain: Toolchain,
  scratch: string,
): CompiledModule {
  const sources = local === null ? program : sourcesOf(local.files, toolchain);
  const recipe = [
    recipeVersion,
    toolchain.version,
    [...overlay.values()],
    ['unix.go', 'assembly.go'].map(overlayFile),
    patch?.recipe,
  ];
  const settings = runGo(['env', 'GOFLAGS', 'GOEXPERIMENT'], scratch);
  // A go.work can set `godebug`, which is compiled in.
  const workspace = local?.workspace ? [contentHash(hostFiles.bytes(local.workspace))] : [];
  const tests = local?.tests ? ['tests', counterVersion, local.tests.tags] : [];
  const folder = resolve(cacheFolder ?? scratch, 'go');
  const cached = join(
    folder,
    `${contentHash(JSON.stringify([recipe, settings, sources, ...workspace, ...tests]))}.wasm`,
  );
  const found = findModule(cached);
  if (found !== undefined) return found;
  const step = (text: string): void => void writeSync(2, `detcd: ${text}\n`);
  const file = makeWritableFolder(folder) ? cached : join(scratch, 'module.wasm');
  if (file !== cached) step(`cannot write to ${folder}: set DETCD_CACHE_DIR to keep the build`);
  const compile = (): CompiledModule => {
    if (local === null) step(`downloading ${program}`);
    const target = local ?? withPackages(program, createRequiringModule(program, toolchain, scratch));
    const { packages } = target.files;
    const caching = file === cached && cacheFolder !== null ? '; the result is cached' : '';
    step(`compiling ${program} with ${toolchain.version} (${packages.length} packages${caching})`);
    const startNs = process.hrtime.bigint();
    // Containers that share the cache cannot see that another's lock is alive, and may build at the same
    // time.
    const part = `${file}.${basename(scratch)}`;
    let hooks: readonly Hook[] = [];
    compileVariants(program, { ...target, env: { ...target.env, GOROOT: toolchain.root } }, part, () => {
      const { changes } = applyPatch(target.files.changes(), target.hasSdk ? createSdkPatch() : undefined);
      const patched = applyPatch(changes, patch);
      hooks = patched.hooks;
      return writeOverlay(target, patched.changes, overlay, toolchain, scratch);
    });
    const notes: BuildNotes = {
      substitutions: target.files.substitutions().filter((each) => !isInSdk(each.package)),
      hooks,
      ...(target.hasSdk && { assertions: findAssertions(target.files.selected()) }),
    };
    const bytes = target.tests === undefined ? readFileSync(part) : withCallCounter(readFileSync(part));
    if (target.tests !== undefined) writeFileSync(part, bytes);
    writeFileSync(`${part}.json`, JSON.stringify(notes));
    const destination = bytes.includes(sdkModule) ? fileWithSdk(file) : file;
    renameSync(`${part}.json`, `${destination}.json`);
    renameSync(part, destination);
    step(`compiled ${program} in ${(process.hrtime.bigint() - startNs) / 1_000_000_000n} s`);
    pruneCache(dirname(folder));
    return { bytes, notes };
  };
  const onWait = (pid: number): void => step(`waiting for process ${pid}, which compiles ${program}`);
  return withLock(`${file}.lock`, () => findModule(file) ?? compile(), onWait);
}

/**
 * Returns the place of a module that lists Antithesis's SDK among its dependencies. The SDK's patch cannot be
 * part of the key, because a released program's dependencies are unknown until it is downloaded.
 */
function fileWithSdk(file: string): string {
  return join(
    dirname(file),
    `${contentHash(JSON.stringify([basename(file), createSdkPatch().recipe]))}.wasm`,
  );
}

/** Reads the cached module of a key, unless it has the SDK without the current patch. */
function findModule(file: string): CompiledModule | undefined {
  const found = readModule(file);
  return found === undefined || found.bytes.includes(sdkModule) ? readModule(fileWithSdk(file)) : found;
}

/** Reads a cached module and its notes. Returns undefined if either file is missing. */
function readModule(file: string): CompiledModule | undefined {
  const [bytes, json] = [file, `${file}.json`].map(readAndTouch);
  return bytes && json && { bytes, notes: JSON.parse(json.toString()) as BuildNotes };
}

/** Compiles until every package has a variant that works. Go's cache keeps the packages that already do. */
function compileVariants(program: string, target: ListedTarget, output: string, prepare: () => string): void {
  const { files } = target;
  /** By package: Go's output for its first variant, which is the closest to a build on Linux. */
  const firstErrors = new Map<string, string>();
  for (;;) {
    const args = [
      ...(target.tests === undefined ? ['build'] : ['test', '-c', '-vet=off']),
      ...buildFlags,
      // `-s` leaves out the names of WebAssembly functions. Only `withCallCounter` needs them.
      `-ldflags=${target.tests === undefined ? '-s' : '-w'} -buildid=`,
      ...tagFlags(target, target.hasSdk),
      '-overlay',
      prepare(),
      '-o',
      output,
      target.package,
    ];
    try {
      runGo(args, target.directory, target.env);
      return;
    } catch (error) {
      if (!(error instanceof GoCommandError)) throw error;
      const errors = errorsByPackage(error.message, files.selected());
      for (const [path, text] of errors) if (!firstErrors.has(path)) firstErrors.set(path, text);
      const stuck = [...errors.keys()].filter((path) => !files.reject(path));
      if (errors.size > 0 && stuck.length === 0) continue;
      const text = stuck.length > 0 ? stuck.map((path) => firstErrors.get(path)).join('\n') : error.message;
      throw new UsageError([describeFailure(program, text), ...hintsFor(files, stuck)].join('\n'));
    }
  }
}

/** Returns the parts of the output of `go build` that belong to one of these packages. */
function errorsByPackage(output: string, packages: readonly GoPackage[]): Map<string, string> {
  const errors = new Map<string, string>();
  const sections = output.split(/\n(?=# )/);
  // The linker reports all packages under the name of the main one.
  const unlinked = [...output.matchAll(/^(?:link: )?(\S+): (?:relocation target|invalid reference) .*/gm)];
  for (const { ImportPath, Dir = '', GoFiles } of packages) {
    const text =
      unlinked.length > 0
        ? unlinked.find(([, name = '']) => `${decodeURI(name)}.`.startsWith(`${ImportPath}.`))?.[0]
        : sections.find((each) => each.startsWith(`# ${ImportPath}\n`));
    if (text !== undefined) errors.set(ImportPath, text);
    else if (GoFiles === undefined)
      errors.set(ImportPath, `build constraints exclude all Go files in ${Dir}`);
  }
  return errors;
}

/** Returns the reasons why packages that may build on Linux do not build here. */
function hintsFor(files: LinuxFiles, failed: readonly string[]): string[] {
  return files.selected().flatMap((each) => {
    const path = each.ImportPath;
    if (!failed.includes(path)) return [];
    if (isInSdk(path))
      return `This version of ${sdkModule} is not supported. Use one up to v0.9, or set GOFLAGS=-tags=${SdkTag.off} to run without its assertions.`;
    if (hasCgoFile(each))
      return `The package ${path} uses cgo, and only pure Go compiles to WebAssembly. Replace it with a package in pure Go.`;
    if (files.hasAssembly(path))
      return `The package ${path} needs its assembly, and only pure Go compiles to WebAssembly. Replace it with a package in pure Go.`;
    return [];
  });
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

function localTarget(program: string, scratch: string, tests = testBuilds.get(program)): Target {
  const directory = tests?.directory ?? program;
  const workspace = findWorkspace(directory);
  const workspaceCopy = workspace === null ? null : copyWorkspace(workspace, scratch);
  return { directory, package: '.', env: {}, workspace, workspaceCopy, tests };
}

function createRequiringModule(program: string, { root }: Toolchain, scratch: string): Target {
  const directory = join(scratch, 'module');
  const env = { GOWORK: 'off', GOROOT: root };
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
  const files = listFiles(program, target, false);
  // A module records its build tags, so only a program that imports the SDK gets the SDK's.
  const importsSdk = files.packages.some((each) => isInSdk(each.ImportPath));
  const hasSdk = importsSdk && !userTags(target.directory).includes(SdkTag.off);
  return { ...target, hasSdk, files: hasSdk ? listFiles(program, target, true) : files };
}

function listFiles(program: string, target: Target, hasSdk: boolean): LinuxFiles {
  const { tests } = target;
  const files = new LinuxFiles(target.package, (platform, args) => {
    if (tests === undefined) return list(target, platform, hasSdk, args);
    const flags = args.includes(target.package) ? ['-test'] : [];
    return withTestFiles(list(target, platform, hasSdk, [...flags, ...args]), tests.directory);
  });
  const name = files.packages.at(-1)?.Name;
  if (tests === undefined && name !== undefined && name !== 'main')
    throw new UsageError(
      `${program} is the library \`${name}\`: name the directory of a \`main\` package, or run the library's tests with \`workload: tests(directory)\`.`,
    );
  return files;
}

/** Runs `go list`. */
function list(target: Target, platform: Platform, hasSdk: boolean, args: readonly string[]): TestedPackage[] {
  const env = { ...target.env, ...(target.workspaceCopy !== null && { GOWORK: target.workspaceCopy }) };
  const fields = target.tests === undefined ? packageFields : `${packageFields},${testFields}`;
  const command = ['list', '-e', `-json=${fields}`, ...tagFlags(target, hasSdk, platform.tags), ...args];
  const json = runGo(command, target.directory, { ...env, ...platform.env });
  return JSON.parse(`[${json.replaceAll(/^\}\s*\{/gm, '},{')}]`) as TestedPackage[];
}

/** Describes the packages in these directories, with their test files for Linux. Throws UsageError. */
export function listPackages(directories: readonly string[], tags: readonly string[]): TestedPackage[] {
  const [directory = ''] = directories;
  return withScratch(directory, (scratch) =>
    list(localTarget(directory, scratch, { directory, tags }), linux, false, ['-find', ...directories]),
  );
}

/** Returns the flag that adds build tags to the user's, if there are any to add. */
function tagFlags({ directory, tests }: Target, hasSdk: boolean, tags: readonly string[] = []): string[] {
  const added = [...(tests?.tags ?? []), ...tags, ...(hasSdk ? [SdkTag.on] : [])];
  return added.length === 0 ? [] : [`-tags=${[...userTags(directory), ...added].join()}`];
}

/** Returns the build tags in GOFLAGS, which a flag on the command line would replace. */
function userTags(directory: string): string[] {
  return /-tags=(\S+)/.exec(runGo(['env', 'GOFLAGS'], directory))?.[1]?.split(',') ?? [];
}

const isInside = (folder: string, path = ''): boolean => path.startsWith(folder + sep);

/** Returns what identifies the sources of a local program. */
function sourcesOf(files: LinuxFiles, toolchain: Toolchain): unknown {
  // The substitute for the user's assembly may import more of the user's packages.
  const hasOwnAssembly = files.packages.some(
    (each) => each.Standard !== true && each.Module?.Version === undefined && each.SFiles !== undefined,
  );
  const packages = [...files.packages, ...(hasOwnAssembly ? files.selected() : [])];
  return packages.map((each) => contentsOf(each, toolchain));
}

/** Returns what identifies a package's contents. In the module cache, the path has the version. */
function contentsOf(each: GoPackage, { moduleCache }: Toolchain): unknown {
  const { ImportPath, Dir, Standard, Module, GoFiles = [], SFiles = [], EmbedFiles = [] } = each;
  if (Standard === true || Dir === undefined) return ImportPath;
  if (isInside(moduleCache, Dir)) return relative(moduleCache, Dir).replaceAll('\\', '/');
  // A new source joins the package. Other files, such as detcd's reports, can only match a `go:embed`.
  if (EmbedFiles.length === 0) hostFiles.noteNames(Dir, buildFileEndings);
  else
    for (const folder of new Set(['.', ...EmbedFiles.flatMap(foldersAbove)]))
      hostFiles.names(join(Dir, folder));
  // The checksums do not change the module, but they decide whether it builds.
  const checksums = join(Module?.Dir ?? Dir, 'go.sum');
  if (hostFiles.entry(checksums) !== null) hostFiles.bytes(checksums);
  const hashOf = (path: string): string => contentHash(hostFiles.bytes(path));
  // Another variant of the package may use the files that Linux ignores.
  const ignored = (each.IgnoredGoFiles ?? []).filter((name) => !name.endsWith('_test.go'));
  const files = [...GoFiles, ...ignored, ...SFiles, ...EmbedFiles].map((name) => [
    name,
    hashOf(join(Dir, name)),
  ]);
  return [ImportPath, Module?.GoMod && hashOf(Module.GoMod), files];
}

/** Returns `a/b` and `a` for the relative path `a/b/c`. */
function foldersAbove(path: string): string[] {
  const folder = dirname(path);
  return folder === '.' ? [] : [folder, ...foldersAbove(folder)];
}

/**
 * Writes the argument of `-overlay`, and returns its path.
 *
 * Go refuses an overlay inside the module cache. So a cached module that needs a change is replaced by a
 * directory that exists only in the overlay, and the `replace` directive exists only there too.
 */
function writeOverlay(
  { directory, env, workspace, workspaceCopy }: Target,
  changes: readonly PackageChanges[],
  standard: Overlay,
  { moduleCache }: Toolchain,
  scratch: string,
): string {
  const manifest = workspace ?? runGo(['env', 'GOMOD'], directory, env).trim();
  const contents = new Map(standard);
  const paths = new Map<string, string>();
  if (workspaceCopy !== null) paths.set(`${manifest}.sum`, `${workspaceCopy}.sum`);
  const replacements = new Set<string>();
  const changedModules = new Set(
    changes
      .filter(({ added, hidden }) => added.size + hidden.length > 0)
      .map((each) => each.package.Module?.Path),
  );
  for (const { package: each, kept, hidden, added } of changes) {
    const { Path = '', Version = '', Dir: moduleFolder = '', GoMod = '' } = each.Module ?? {};
    if (!changedModules.has(each.Module?.Path)) continue;
    const { Dir = '' } = each;
    let folder = Dir;
    if (isInside(moduleCache, Dir)) {
      const copy = `.detcd/${Path.replaceAll('/', '+')}`;
      folder = join(dirname(manifest), copy, relative(moduleFolder, Dir));
      // The assembler needs a real directory. The assembly files that are kept are usually empty.
      for (const name of kept) if (!name.endsWith('.s')) paths.set(join(folder, name), join(Dir, name));
      paths.set(join(dirname(manifest), copy, 'go.mod'), GoMod);
      replacements.add(`-replace=${Path}@${Version}=./${copy}`);
    } else for (const name of hidden) paths.set(join(Dir, name), '');
    // The compiler would resolve a relative name in `scratch`, which -trimpath does not remove.
    const inFolder = (_: string, name: string): string => `//line ${resolve(folder, name)}`;
    for (const [name, source] of added)
      contents.set(join(folder, name), source.replace(/^\/\/line (.+)(?=:1:1\n)/, inFolder));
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
  return [
    `${program} ${problem}:`,
    ...lines.slice(0, errorLinesMax).map((line) => `  ${line}`),
    ...(lines.length > errorLinesMax ? [`  and ${lines.length - errorLinesMax} more lines`] : []),
  ].join('\n');
}
