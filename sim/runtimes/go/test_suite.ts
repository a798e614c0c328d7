/** The Go side of `tests()`. A package counts as one test file, and each execution starts its test binary. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { dirname, join, posix, relative, sep } from 'node:path';
import { UsageError } from '../../base/input.ts';
import { tapHttp } from '../../run/machines/http_tap.ts';
import type { TestRunner, TestSuite } from '../../run/workload/test_runner.ts';
import type { TestWork } from '../../run/workload/test_work.ts';
import type { WorkloadContext } from '../../run/workload/workload_program.ts';
import { defaultOpenFilesMax } from '../../world/descriptors.ts';
import { HostCache, hostFiles, inputsOf, lookAgain, recordIn } from '../../host/inputs.ts';
import { Mounts } from '../../host/mounts.ts';
import type { HostPaths } from '../../host/host_paths.ts';
import { buildGoTests, type GoBuild, listPackages } from './build.ts';
import { describeSubstitutions } from './go.ts';
import { testPreemptionStrategies } from './preemption.ts';
import { GoRuntime, releaseGoProcesses } from './runtime.ts';
import { binaryArgs, defaultTimeout, parseTestFlags, type TestFlags } from './test_flags.ts';
import { TestOutput } from './test_output.ts';
import { TestOwners } from './test_owners.ts';
import { describeWaits, TestProcess } from './test_process.ts';

/** Where tests see their module. The names are fixed, so that a run is the same in every checkout. */
const modulePath = '/src/1/2/3/app';
const wildcard = /[\\/]\.\.\.$/;
const skippedFolder = /^[._]|^(?:testdata|vendor|node_modules)$/;
const listings = new HostCache<readonly string[]>();

const isTestFile = (name: string): boolean => name.endsWith('_test.go');

/** Whether a pattern of `tests()` names Go code. */
export function isGoPattern(paths: HostPaths, pattern: string): boolean {
  if (wildcard.test(pattern) || pattern.endsWith('.go')) return true;
  const path = paths.candidatesFor(pattern).find((each) => existsSync(each));
  if (path === undefined || !statSync(path).isDirectory()) return false;
  return readdirSync(path).some((name) => name.endsWith('.go') || name === 'go.mod');
}

/** Selects the packages, without calling Go yet. `call` names the call in errors. Throws UsageError. */
export function goSuite(
  call: string,
  paths: HostPaths,
  patterns: readonly string[],
  { env = {}, goArgs = [] }: { readonly env?: TestSuite['env']; readonly goArgs?: readonly string[] },
): TestSuite {
  const flags = parseTestFlags(call, goArgs);
  const { tags } = flags;
  const folders = [...new Set(patterns.flatMap((pattern) => findTestFolders(call, paths, pattern)))];
  const [root, ...otherRoots] = new Set(folders.map(findModuleRoot));
  if (root === undefined)
    throw new UsageError(`${call}: there is no go.mod in that directory or above it. Run \`go mod init\`.`);
  if (otherRoots.length > 0)
    throw new UsageError(`${call}: the packages must share one go.mod. Write a test for each Go module.`);
  const nameOf = (folder: string): string => `./${relative(root, folder).replaceAll(sep, '/')}`;
  const build = (): Map<string, GoBuild> => {
    lookAgain();
    const selected = listings.get([...folders, ...tags].join(), () => selectByTags(call, folders, tags));
    return new Map(selected.map((directory) => [nameOf(directory), buildGoTests({ directory, tags })]));
  };
  return {
    files: folders.map(nameOf),
    env,
    prepare: build,
    strategies: (nemesis, context) => testPreemptionStrategies(nemesis, context, flags.allowsOverruns),
    createRunner: (context) => createRunner(context, recordIn(inputsOf(context.world), build), flags, env),
  };
}

function findTestFolders(call: string, paths: HostPaths, pattern: string): string[] {
  const start = pattern.endsWith('.go') ? undefined : paths.find(pattern.replace(wildcard, ''));
  if (start === undefined || !statSync(start).isDirectory())
    throw new UsageError(`${call}: Go tests whole packages. Instead of ${pattern}, name a directory.`);
  const folders = wildcard.test(pattern) ? treeOf(start) : [start];
  const tested = folders.filter((folder) => readdirSync(folder).some(isTestFile));
  if (tested.length > 0) return tested;
  throw new UsageError(
    `${call === pattern ? '' : `${call}: `}${pattern} has no _test.go file. Name a package with tests, or add /... to the directory of go.mod.`,
  );
}

/** Returns the directories that `FOLDER/...` stands for. As in Go, it stops at other modules. */
function treeOf(folder: string): string[] {
  const children = readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !skippedFolder.test(entry.name))
    .map(({ name }) => join(folder, name))
    .sort((a, b) => (a < b ? -1 : 1))
    .filter((each) => !existsSync(join(each, 'go.mod')));
  return [folder, ...children.flatMap(treeOf)];
}

function findModuleRoot(folder: string): string | undefined {
  if (existsSync(join(folder, 'go.mod'))) return folder;
  return dirname(folder) === folder ? undefined : findModuleRoot(dirname(folder));
}

/** Returns the directories in which the build constraints leave a test file. */
function selectByTags(call: string, folders: readonly string[], tags: readonly string[]): string[] {
  // These reads make the constraints inputs of the cached result.
  for (const folder of folders)
    for (const name of hostFiles.names(folder).filter(isTestFile)) hostFiles.bytes(join(folder, name));
  const tested = listPackages(folders, tags).filter((each) => each.TestGoFiles ?? each.XTestGoFiles);
  if (tested.length > 0) return tested.flatMap(({ Dir }) => Dir ?? []);
  throw new UsageError(
    `${call}: build constraints exclude every test file. Add their tag with the flag -tags=NAME.`,
  );
}

function createRunner(
  { world, settings, onTestOutput }: WorkloadContext,
  builds: ReadonlyMap<string, GoBuild>,
  flags: TestFlags,
  env: TestSuite['env'],
): TestRunner {
  for (const [name, { substitutions }] of builds) {
    // Portable code computes the same results, and nearly every project has some.
    const notable = substitutions.filter(({ kind }) => kind !== 'portable');
    for (const warning of describeSubstitutions(name, notable)) world.warn(warning);
  }
  const work = new Map<string, TestWork>();
  return {
    start(host, { file: name, finished, leftOut = [] }, listener) {
      const build = builds.get(name);
      if (build === undefined || (finished !== undefined && flags.failsFast)) return host.exit(0);
      const { Dir = '', Path = '' } = build.ownModule ?? {};
      const output =
        onTestOutput && new TestOutput(posix.join(Path, name), flags, finished !== undefined, onTestOutput);
      const observer = new TestProcess(host, Path, listener, output);
      const owners = new TestOwners(
        world.scheduler,
        (test) =>
          work.getOrInsert(`${name} ${test}`, { file: name, name: test, cpuMs: 0, isConcurrent: false }),
        (test) => observer.isOpen(test),
      );
      const startNs = world.scheduler.nowNs;
      let exitCode: number | undefined;
      const folder = posix.resolve(modulePath, name);
      host.defaultTap = tapHttp;
      host.descriptors.limit = defaultOpenFilesMax;
      host.files.mount(mountsOf(Dir).recordedIn(inputsOf(world)));
      host.onEnd(() => output?.end(exitCode, world.scheduler.nowNs - startNs));
      new GoRuntime(world, {
        build,
        args: [
          ...(settings.injectsFaults ? [] : [defaultTimeout]),
          ...binaryArgs(flags, [...leftOut, ...(finished ?? [])]),
        ],
        // overlay/runtime.go reads the last two.
        env: { ...env, ...world.env, PWD: folder, DETCD_MODULE: Path, DETCD_MODULE_DIR: modulePath },
        imports: (_host, memory) => owners.imports(memory),
        observer,
        onHandlerCrash: (_host, crash) => observer.onHandlerCrash(crash),
        onExit: (_host, code, crash) => observer.onExit((exitCode = code), crash, owners.runningTest),
      }).start(host);
    },
    work: () => [...work.values()],
    hasTimeout: !settings.injectsFaults,
    // All packages are in one module.
    describeHang: (host) => describeWaits(host, [...builds.values()][0]?.ownModule?.Path ?? ''),
    // Tests call closed ports on purpose, so an address without a listener is no violation.
    report: () => undefined,
    dispose: () => releaseGoProcesses(world),
  };
}

/** Shows a module at `modulePath`, and the real directories above it at that path's parents. */
function mountsOf(directory: string): Mounts {
  const mounts = new Mounts();
  // The first mount that contains a path has it.
  for (
    let [own, real] = [modulePath, directory];
    own !== '/';
    [own, real] = [posix.dirname(own), dirname(real)]
  )
    mounts.add(own, real);
  return mounts;
}
