/**
 * Makes vitest run the test files whose simulated programs have changed. This runs in vitest's main process,
 * and gets each test file's reads from its metadata (sim/load/vitest_reads.ts).
 *
 *                           the inputs are known                         they are not
 *     --watch               reruns if one of them changes                reruns if any source file changes
 *     --changed, related    selects if one is named, or has changed      selects if any file is named
 *
 * Only the inputs of a complete pass are saved for later commands. Any other result may have read fewer files
 * than the next will.
 */
import { existsSync, rmSync, watchFile } from 'node:fs';
import { join, resolve, sep } from 'node:path';
import type { TestModule, TestProject, TestSpecification } from 'vitest/node';
import { UsageError } from '../base/usage_error.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { isWithin } from '../load/fingerprint.ts';
import { pluginKey, type TestReads } from '../load/vitest_reads.ts';
import { contentHash } from '../host/disk_cache.ts';
import { currentInput, hostFiles } from '../host/inputs.ts';
import { TestInputs } from './test_inputs.ts';

/** The private parts of `Vitest` that are used. Versions 4 and 5 have them, and no public equivalent. */
interface VitestInternals {
  readonly specifications?: {
    filterTestsBySource?: (all: TestSpecification[]) => Promise<TestSpecification[]>;
  };
  readonly watcher: { readonly changedTests: Set<string>; scheduleRerun(trigger: string): void };
}

/** A test file that uses detcd. */
interface KnownTest {
  readonly inputs: TestInputs | undefined;
  /** False if it has not run, or was stopped by an error, such as a failed build. */
  readonly isExact: boolean;
}

/** The files that may fix an error. With any file, the output of a rerun could start the next one. */
const sourcePath =
  /\.(?:[cm]?[jt]sx?|go|mod|sum|work|sql|ya?ml)$|[\\/](?:\.env[\w.]*|(?:package|tsconfig)[\w.]*\.json)$/;
/** The variables with which a test runs only some of its seeds. */
const seedFilters = ['DETCD_SEED', 'DETCD_SHARD', 'DETCD_RESUME'];
const pollMs = 1000;

const isInstalled = (path: string): boolean => path.includes(`${sep}node_modules${sep}`);
const isOutput = (path: string): boolean => isWithin(path, resolve('runs'));

/** The selection of one vitest project's tests. */
export class TestSelection {
  private readonly project: TestProject;
  private readonly internals: VitestInternals;
  private readonly tests = new Map<string, KnownTest>();
  /** The paths that have changed while tests are running, with their first events. Null between runs. */
  private deferred: Map<string, string> | null = null;
  /** The hash of each changed path when it was last handled. */
  private readonly handled = new Map<string, string>();
  private readonly polled = new Set<string>();

  constructor(project: TestProject) {
    this.project = project;
    this.internals = project.vitest as unknown as VitestInternals;
  }

  /** Connects to vitest. Throws UsageError if its version is not supported. */
  install(): void {
    const { vitest } = this.project;
    const { specifications = {} } = this.internals;
    const filter = specifications.filterTestsBySource?.bind(specifications);
    if (filter === undefined)
      throw new UsageError(`detcd's plugin does not support vitest ${vitest.version}: use 4 or 5.`);
    specifications.filterTestsBySource = async (all) => this.extend(all, new Set(await filter(all)));
    // The types allow only the keys that the user's project has declared.
    this.project.provide(pluginKey as never, true as never);
    vitest.config.reporters.push({
      onTestRunStart: () => void (this.deferred ??= new Map()),
      onTestModuleEnd: (module) => this.record(module),
      onTestRunEnd: () => this.handleDeferred(),
    });
    if (vitest.config.watch)
      vitest.vite.watcher.on('all', (event, path) => this.onFileEvent(event, resolve(path)));
  }

  // --- `--changed` and `related`

  /** Adds to the test files that vitest has selected by their imports. */
  private async extend(
    all: TestSpecification[],
    selected: ReadonlySet<TestSpecification>,
  ): Promise<TestSpecification[]> {
    const { related = [] } = this.project.vitest.config;
    const named = related.map((path) => resolve(path)).filter((path) => !isOutput(path));
    const skipped = all.filter((each) => each.project === this.project && !selected.has(each));
    await Promise.all(skipped.map(({ moduleId }) => this.restore(moduleId)));
    const added = new Set(skipped.filter(({ moduleId }) => this.isAffected(moduleId, named)));
    return all.filter((each) => selected.has(each) || added.has(each));
  }

  private isAffected(testPath: string, named: readonly string[]): boolean {
    const test = this.tests.get(testPath);
    if (test === undefined) return false;
    if (test.inputs === undefined) return named.length > 0;
    // After any change to its inputs, the test may read other files too.
    return test.inputs.includesAny(named) || test.inputs.isStale();
  }

  // --- the inputs of each test file

  private async restore(testPath: string): Promise<void> {
    const inputs = TestInputs.load(this.savedFileOf(testPath));
    if (inputs !== undefined || (await importsDetcd(this.project, testPath)))
      this.remember(testPath, { inputs, isExact: inputs !== undefined });
  }

  private async record(module: TestModule): Promise<void> {
    if (module.project !== this.project) return;
    const testPath = module.moduleId;
    const savedFile = this.savedFileOf(testPath);
    ignoringErrors(() => rmSync(savedFile, { force: true }));
    const { detcd: reads } = module.meta() as { readonly detcd?: TestReads };
    if (reads === undefined && (module.ok() || !(await importsDetcd(this.project, testPath)))) {
      this.tests.delete(testPath);
      return;
    }
    const isExact = reads !== undefined && reads.isIncomplete !== true && !hasError(module);
    const earlier = isExact ? undefined : this.tests.get(testPath)?.inputs;
    const inputs = earlier ?? TestInputs.ofTest(testPath, reads);
    this.remember(testPath, { inputs, isExact });
    if (isExact && isCompletePass(module)) ignoringErrors(() => inputs.save(savedFile));
  }

  private remember(testPath: string, test: KnownTest): void {
    this.tests.set(testPath, test);
    if (this.project.vitest.config.watch) for (const path of test.inputs?.paths ?? []) this.poll(path);
  }

  private savedFileOf(testPath: string): string {
    const { name, config } = this.project;
    return join(config.root, 'node_modules/.cache/detcd', `${contentHash(`${name}\n${testPath}`)}.json`);
  }

  // --- `--watch`

  /** Vite's watcher misses the paths outside its root, and those in a directory that has been replaced. */
  private poll(path: string): void {
    if (this.polled.has(path) || isInstalled(path)) return;
    this.polled.add(path);
    watchFile(path, { interval: pollMs, persistent: false }, (now, before) => {
      const isStillMissing = now.nlink === 0 && before.nlink === 0;
      // An edit of the configuration replaces the project.
      if (!isStillMissing && this.project.vitest.projects.includes(this.project))
        this.onFileEvent('change', path);
    });
  }

  private onFileEvent(event: string, path: string): void {
    if (isOutput(path)) return;
    // A running test may have read the old or the new contents. Its inputs will tell which.
    if (this.deferred === null) this.handleChange(path);
    else if (!this.deferred.has(path)) this.deferred.set(path, event);
  }

  private handleChange(path: string): void {
    const affected = [...this.tests].filter(
      ([testPath, test]) => needsRerun(test, path) && existsSync(testPath),
    );
    if (affected.length === 0) return void this.handled.delete(path);
    // A test that writes its own fixtures would otherwise rerun forever.
    const hash = currentInput(
      currentInput('entry', path).value === 'directory' ? 'names' : 'content',
      path,
    ).value;
    if (this.handled.get(path) === hash) return;
    this.handled.set(path, hash);
    const { watcher } = this.internals;
    for (const [testPath] of affected) watcher.changedTests.add(testPath);
    watcher.scheduleRerun(path);
  }

  private handleDeferred(): void {
    const events = this.deferred ?? [];
    this.deferred = null;
    for (const [path, event] of events) {
      const isTemporary = (event === 'add' || event === 'addDir') && !existsSync(path);
      // The event of its deletion may still be on its way.
      if (isTemporary) this.handled.set(path, 'missing');
      else this.handleChange(path);
    }
  }
}

function needsRerun({ inputs, isExact }: KnownTest, path: string): boolean {
  if (isExact) return inputs?.isStaleAt(path) === true;
  return sourcePath.test(path) || inputs?.paths.includes(path) === true;
}

/** Whether a test file has failed for another reason than a verdict. */
function hasError(module: TestModule): boolean {
  const errors = [...module.children.allTests()].flatMap((test) => test.result().errors ?? []);
  return [...module.errors(), ...errors].some(({ name }) => name !== 'SimTestError');
}

function isCompletePass(module: TestModule): boolean {
  const hasAllSeeds = seedFilters.every((name) => process.env[name] === undefined);
  return hasAllSeeds && [...module.children.allTests()].every((test) => test.result().state === 'passed');
}

/** Whether a test file may import detcd, also indirectly. It asks Vite, which knows the aliases. */
async function importsDetcd({ vite }: TestProject, testPath: string): Promise<boolean> {
  const files = new Set([testPath]);
  try {
    for (const file of files) {
      if (/['"`]detcd['"`/]/.test(hostFiles.text(file))) return true;
      // oxlint-disable-next-line no-await-in-loop -- The loop adds to the set that it iterates over.
      await vite.transformRequest(file, { ssr: true });
      for (const { file: imported } of vite.moduleGraph.getModuleById(file)?.importedModules ?? [])
        if (imported !== null && /\.[cm]?[jt]sx?$/.test(imported) && isProjectFile(imported))
          files.add(imported);
    }
    return false;
  } catch {
    // A file that does not compile may import anything.
    return true;
  }
}

const isProjectFile = (path: string): boolean => !isInstalled(resolve(path)) && existsSync(path);
