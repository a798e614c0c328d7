/**
 * The adapter of vitest 4 and 5. Its `startTests` runs the file, and the tests import the real `vitest`. This
 * stands in for the worker, whose state vitest reads from a global variable.
 */
import { posix } from 'node:path';
import { type Callback, replace } from '../process.ts';
import type { TestProcess } from './test_process.ts';
import { loadVitestConfig, type VitestConfig } from './vitest_config.ts';

/** A test, a suite or a file. */
interface Task {
  readonly name: string;
  readonly mode: string;
  readonly suite?: Task;
  readonly filepath?: string;
  readonly result?: {
    readonly state: string;
    readonly errors?: readonly (Partial<Error> & { readonly diff?: string })[];
  };
}

type Manifest = { readonly version: string };
type RunnerClass = new (config: object) => object;

interface Vitest extends Readonly<Record<string, unknown>> {
  readonly vi: object;
  /** Since vitest 4.1. */
  readonly TestRunner?: RunnerClass;
}

const globalNames = [
  ['suite', 'describe', 'test', 'it', 'expect', 'assert', 'chai', 'expectTypeOf', 'vi', 'vitest'],
  [
    'beforeAll',
    'afterAll',
    'beforeEach',
    'afterEach',
    'aroundAll',
    'aroundEach',
    'onTestFailed',
    'onTestFinished',
  ],
].flat();
const fakedByDefault = ['Timeout', 'Interval', 'Immediate'].flatMap((each) => [`set${each}`, `clear${each}`]);

/** Runs the process's file to its end. */
export async function runVitestFile(test: TestProcess): Promise<void> {
  const { loader, process } = test;
  const given = await loadVitestConfig(test);
  if ((given.environment ?? 'node') !== 'node') test.refuse(`environment: '${given.environment}'`);
  test.catchUncaught();
  loader.hasLooseExports = true;
  const manifest = loader.resolver.resolve('vitest/package.json', loader.main, 'import', []) as string;
  const major = Number.parseInt((JSON.parse(loader.resolver.read(manifest)) as Manifest).version, 10);
  const config = completeConfig(test, given, major);
  const providedContext = {};
  const teardowns = await runGlobalSetup(test, given, providedContext);
  loader.forgetOwnModules();
  // The variables that were passed to `tests()` name the simulation's machines, so they win.
  Object.assign(process.api.env ?? {}, given.env, test.settings.env);
  Reflect.set(globalThis, '__vitest_worker__', {
    config,
    providedContext,
    filepath: loader.main,
    ctx: { pool: 'forks' },
    environment: { name: 'node' },
    metaEnv: process.api.env,
    rpc: { snapshotSaved: () => undefined },
    onCleanup: () => undefined,
  });
  const vitest = await importVitest(test);
  const runner = await createRunner(test, vitest, config);
  // vitest 5 has absorbed `@vitest/runner`, and exports this function only for its browser mode.
  const home = major >= 5 ? 'vitest/internal/browser' : '@vitest/runner';
  const { startTests } = await test.import<{ startTests: Callback }>(home, manifest);
  const [file] = (await startTests([loader.main], runner)) as Task[];
  // A file that could not be imported has had no `onAfterRunSuite`.
  reportSuite(test, file as Task);
  for (const teardown of teardowns) if (typeof teardown === 'function') await (teardown as Callback)();
}

function completeConfig(test: TestProcess, given: VitestConfig, major: number): object {
  const { resolver } = test.loader;
  const snapshotEnvironment = {
    getVersion: () => '1',
    getHeader: () => '',
    resolvePath: (file: string) => `${posix.dirname(file)}/__snapshots__/${posix.basename(file)}.snap`,
    resolveRawPath: (file: string, path: string) => posix.resolve(posix.dirname(file), path),
    readSnapshotFile: (path: string) => (resolver.kindOf(path) === 'file' ? resolver.read(path) : null),
  };
  return {
    testTimeout: 5000,
    hookTimeout: 10_000,
    maxConcurrency: 5,
    allowOnly: true,
    expect: {},
    tags: [],
    clearMocks: major >= 5,
    taskTitleValueFormatTruncate: 40,
    ...given,
    // A retry would hide a flaky test.
    retry: 0,
    experimental: {},
    setupFiles: modulesOf(test, given.root, given.setupFiles),
    sequence: { hooks: 'stack', ...given.sequence, setupFiles: 'list', shuffle: false },
    fakeTimers: { shouldClearNativeTimers: true, toFake: [...fakedByDefault, 'Date'], ...given.fakeTimers },
    snapshotOptions: { updateSnapshot: 'none', snapshotEnvironment },
  };
}

/** Resolves the setup files of a configuration. Each is a path from its root, or a package. */
function modulesOf({ loader }: TestProcess, root: string, names: VitestConfig['setupFiles'] = []): string[] {
  // Normalizing would lose a `..` that leads out of the package.
  const pathOf = (name: string): string => (posix.isAbsolute(name) ? name : `${root}/${name}`);
  return [names]
    .flat()
    .map((name) => loader.resolver.resolve(pathOf(name), loader.main, 'import', ['.js']) ?? name);
}

/** Returns the functions that undo it, in the order in which they must run. */
async function runGlobalSetup(test: TestProcess, config: VitestConfig, provided: object): Promise<unknown[]> {
  const project = { config, provide: (key: string, value: unknown) => Reflect.set(provided, key, value) };
  const teardowns: unknown[] = [];
  for (const path of modulesOf(test, config.root, config.globalSetup)) {
    const { setup, teardown } = await test.import<Partial<Record<string, Callback>>>(path);
    const run = setup ?? (await test.importDefault<Callback | undefined>(path));
    teardowns.unshift(await run?.(project), teardown);
  }
  return teardowns;
}

async function importVitest(test: TestProcess): Promise<Vitest> {
  const { loader } = test;
  const vitest = await test.import<Vitest>('vitest');
  const { vi } = vitest;
  // vitest refuses `require`, to which a tsconfig.json may compile the imports.
  loader.stubOf = (request) => (request === 'vitest' ? vitest : undefined);
  for (const name of globalNames) Reflect.set(globalThis, name, vitest[name]);
  Object.assign(vi, test.refusing('vi', ['mock', 'doMock', 'importMock']), {
    importActual: (specifier: string) => test.import(specifier),
    resetModules: () => loader.forgetOwnModules(),
  });
  replace(vi, 'spyOn', (spyOn) => (target: unknown, ...rest: unknown[]) => {
    const isModule = Object(target)[Symbol.toStringTag] === 'Module';
    return isModule ? test.refuse('vi.spyOn() of an ES module') : spyOn(target, ...rest);
  });
  return vitest;
}

async function createRunner(test: TestProcess, vitest: Vitest, config: object): Promise<object> {
  const { listener, loader } = test;
  const Runner =
    vitest.TestRunner ??
    (await test.import<{ VitestTestRunner: RunnerClass }>('vitest/runners')).VitestTestRunner;
  const runner = Object.assign(new Runner(config), {
    importFile: (path: string) => (path === loader.main ? loader.importFile(path) : test.import(path)),
    getImportDurations: () => ({}),
    getModuleFetchDuration: () => 0,
    trace: undefined,
  });
  const before = (hook: string, observe: (task: Task) => unknown): void =>
    replace(runner, hook, (original) => async (task: Task) => {
      await observe(task);
      return original.call(runner, task);
    });
  const running = new Set<Task>();
  // A test that calls `context.skip()` gets no `onAfterRunTask`.
  const endSkipped = (): void => {
    for (const task of running)
      if (task.mode === 'skip' && running.delete(task)) listener.onTestEnd(nameOf(task), 'skipped');
  };
  before('onBeforeRunTask', async (task) => {
    endSkipped();
    if (test.settings.finished.includes(nameOf(task))) Object.assign(task, { mode: 'skip' });
    if (task.mode !== 'run' && task.mode !== 'queued') return listener.onTestEnd(nameOf(task), 'skipped');
    await test.pause();
    running.add(task);
    listener.onTestStart(nameOf(task));
  });
  before('onAfterRunTask', async (task) => {
    running.delete(task);
    const outcome = task.result?.state === 'pass' ? 'passed' : 'skipped';
    listener.onTestEnd(nameOf(task), failureOf(test, task) ?? outcome);
    await test.awaitRequests();
  });
  // The runner's own method would only save the snapshots.
  return Object.assign(runner, {
    onAfterRunSuite: (suite: Task) => {
      endSkipped();
      reportSuite(test, suite);
    },
  });
}

function reportSuite(test: TestProcess, suite: Task): void {
  const failure = failureOf(test, suite);
  if (failure !== undefined) test.listener.onFileFailure(failure);
}

function failureOf(test: TestProcess, { result }: Task) {
  const [error] = result?.state === 'fail' ? (result.errors ?? []) : [];
  if (error === undefined) return undefined;
  const message = `${error.message}\n${error.diff ?? ''}`;
  return test.failureOf({ ...error, message, expected: undefined });
}

function nameOf({ name, suite }: Task): string {
  return suite === undefined || suite.filepath !== undefined ? name : `${nameOf(suite)} > ${name}`;
}
