/**
 * The adapter of Jest 29 and 30. jest-circus runs the file, with Jest's own `expect`, mock functions, fake
 * timers and snapshots. This stands in for jest-runtime and the test environment, which it is given.
 */
import { posix } from 'node:path';
import type { Callback } from '../process.ts';
import type { TestProcess } from './test_process.ts';

/** The options of Jest that this adapter reads. jest-circus gets all others as they are. */
interface JestConfig {
  readonly rootDir: string;
  /** Always empty, because the loader compiles the files. */
  readonly transform: readonly [];
  readonly setupFiles: readonly string[];
  readonly setupFilesAfterEnv: readonly string[];
  readonly globalSetup?: string;
  readonly globalTeardown?: string;
  readonly globals?: object;
  readonly moduleNameMapper?: Readonly<Record<string, string | readonly string[]>>;
  readonly modulePaths?: readonly string[];
  readonly moduleDirectories?: readonly string[];
  readonly testEnvironment?: string;
  readonly preset?: string;
}

/** A test or a `describe` block. An error may come with a second one, which locates the test or the hook. */
interface Task {
  readonly name: string;
  readonly parent?: Task;
  readonly errors: readonly unknown[];
}

type Methods = Readonly<Record<string, Callback | undefined>>;
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- The caller states the type.
type Require = <Exports>(name: string) => Exports;

const defaults = {
  setupFiles: [],
  setupFilesAfterEnv: [],
  snapshotSerializers: [],
  snapshotFormat: { escapeString: false, printBasicPrototype: false },
  testMatch: [],
  fakeTimers: {},
  injectGlobals: true,
  maxConcurrency: 5,
  updateSnapshot: 'none',
};
const mockMethods = ['fn', 'spyOn', 'mocked', 'replaceProperty', 'isMockFunction'];
const resetMethods = ['clearAllMocks', 'resetAllMocks', 'restoreAllMocks'];
const moduleMethods = ['mock', 'doMock', 'setMock', 'unstable_mockModule', 'requireMock', 'isolateModules'];

/** Runs the process's file to its end. */
export async function runJestFile(test: TestProcess): Promise<void> {
  const { loader } = test;
  const config = await loadConfig(test);
  const inRoot = `${config.rootDir}/[config]`;
  const runSetup = async (path: string | undefined): Promise<void> => {
    const setup = path && (await test.importDefault(path, inRoot));
    if (typeof setup === 'function') await (setup as Callback)(config, config);
  };
  loader.resolver.aliasesOf = (request) => aliasesOf(request, config);
  loader.hasLooseExports = true;
  await runSetup(config.globalSetup);
  loader.forgetOwnModules();

  const require = requireOfJest(test);
  const { jest, fakeTimersModern } = createJestObject(test, require, config);
  const jestGlobals = { jest };
  loader.stubOf = (request) => (request === '@jest/globals' ? jestGlobals : undefined);
  Object.assign(globalThis, config.globals, jestGlobals);
  for (const path of config.setupFiles) await runSetup(path);
  const environment = { global: globalThis, fakeTimersModern, handleTestEvent: onEvent.bind(null, test) };
  const runtime = {
    ...jest,
    requireInternalModule: require,
    requireModule: require,
    setGlobalsForRuntime: (globals: object) => Object.assign(jestGlobals, globals),
    // An import also loads CommonJS.
    unstable_shouldLoadAsEsm: () => true,
    unstable_importModule: (path: string) =>
      path === loader.main ? loader.importFile(path) : runSetup(path),
    enterTestCode: () => undefined,
    leaveTestCode: () => undefined,
  };
  const circus = require<Callback & { default?: Callback }>('jest-circus/runner');
  await (circus.default ?? circus)(config, config, environment, runtime, loader.main);
  await runSetup(config.globalTeardown);
}

async function loadConfig(test: TestProcess): Promise<JestConfig> {
  const { config: path } = test.settings;
  if (path === undefined) return { ...defaults, rootDir: test.loader.absolute('.'), transform: [] };
  // Loading ts-jest would load the TypeScript compiler. The loader applies tsconfig's `paths` by itself.
  const tsJest = new Proxy({}, { get: () => () => ({}) });
  test.loader.stubOf = (request) => (/^ts-jest(?:\/|$)/.test(request) ? tsJest : undefined);
  const exported = await test.importDefault<Callback | { readonly jest?: object }>(path);
  const value = typeof exported === 'function' ? await exported() : exported;
  const given = (path.endsWith('/package.json') ? Object(value).jest : value) as Partial<JestConfig>;
  const { testEnvironment = 'node' } = given;
  if (!['node', 'jest-environment-node'].includes(testEnvironment))
    test.refuse(`testEnvironment: '${testEnvironment}'`);
  if ('projects' in given) test.ignoredOption = 'projects';
  // The presets of ts-jest only compile TypeScript.
  else if (given.preset && !given.preset.startsWith('ts-jest')) test.ignoredOption = 'preset';
  const rootDir = posix.resolve(posix.dirname(path), given.rootDir ?? '.');
  const expanded = JSON.parse(JSON.stringify(given).replaceAll(/<rootDir>\/?/g, `${rootDir}/`)) as object;
  return { ...defaults, ...expanded, rootDir, transform: [] };
}

function aliasesOf(request: string, config: JestConfig): string[] {
  const { moduleNameMapper = {}, modulePaths = [], moduleDirectories = [], rootDir } = config;
  for (const [pattern, targets] of Object.entries(moduleNameMapper)) {
    const groups = new RegExp(pattern).exec(request);
    if (groups !== null)
      return [targets].flat().map((each) => each.replaceAll(/\$(\d+)/g, (_, at) => groups[Number(at)] ?? ''));
  }
  const folders = [...modulePaths, ...moduleDirectories].filter((each) => each !== 'node_modules');
  return [request, ...folders.map((each) => posix.resolve(rootDir, each, request))];
}

/** Returns a `require` for Jest's packages. With pnpm, only their dependents can see them. */
function requireOfJest({ loader }: TestProcess): Require {
  const resolve = (name: string, from: string) => loader.resolver.resolve(name, from, 'require', ['.js']);
  const places = [loader.main];
  for (const name of ['jest', '@jest/core', 'jest-config', 'jest-environment-node'])
    places.unshift(resolve(name, places[0] as string) ?? loader.main);
  return (name) =>
    loader.Module._load(places.map((from) => resolve(name, from)).find(Boolean) ?? name) as never;
}

function createJestObject(test: TestProcess, require: Require, config: JestConfig) {
  const { loader } = test;
  type Class = new (options: object) => Methods;
  const mocker = new (require<{ ModuleMocker: Class }>('jest-mock').ModuleMocker)(globalThis);
  const { ModernFakeTimers } = require<{ ModernFakeTimers: Class }>('@jest/fake-timers');
  const fakeTimersModern = new ModernFakeTimers({ global: globalThis, config });
  // Methods without a result can be chained.
  const methodsOf = (owner: Methods, names: readonly string[]): object =>
    Object.fromEntries(names.map((name) => [name, (...args: unknown[]) => owner[name]?.(...args) ?? jest]));
  const jest: object = {
    ...methodsOf(fakeTimersModern, Object.getOwnPropertyNames(ModernFakeTimers.prototype)),
    ...methodsOf(mocker, [...mockMethods, ...resetMethods]),
    // A retry would hide a flaky test.
    ...methodsOf({}, ['retryTimes', 'unmock', 'dontMock']),
    ...test.refusing('jest', moduleMethods),
    setTimeout: (ms: number) => Reflect.set(globalThis, Symbol.for('TEST_TIMEOUT_SYMBOL'), ms),
    resetModules: () => loader.forgetOwnModules(),
    requireActual: (request: string) => loader.Module._load(request, { filename: loader.main }),
  };
  return { jest, fakeTimersModern };
}

async function onEvent(
  test: TestProcess,
  event: { readonly name: string; readonly test: Task; readonly error?: unknown },
  state: { readonly unhandledErrors: readonly unknown[] },
): Promise<void> {
  const { listener } = test;
  if (event.name === 'test_start' && test.settings.finished.includes(nameOf(event.test)))
    Object.assign(event.test, { mode: 'skip' });
  else if (event.name === 'test_start') await test.pause();
  else if (event.name === 'error') test.onUncaught(event.error);
  else if (event.name === 'test_started') listener.onTestStart(nameOf(event.test));
  else if (event.name === 'test_skip' || event.name === 'test_todo')
    listener.onTestEnd(nameOf(event.test), 'skipped');
  else if (event.name === 'test_done') {
    const { errors } = event.test;
    listener.onTestEnd(nameOf(event.test), errors.length === 0 ? 'passed' : failureOf(test, errors[0]));
    await test.awaitRequests();
  } else if (event.name === 'run_finish')
    for (const error of state.unhandledErrors) listener.onFileFailure(failureOf(test, error));
}

function failureOf(test: TestProcess, errors: unknown) {
  const [error, declaration] = [errors].flat();
  if (typeof error !== 'string') return test.failureOf(error);
  // A timeout is thrown as a string, without a code or a stack.
  const { stack } = Object(declaration) as Error;
  return test.failureOf({ name: 'Error', message: error, stack });
}

function nameOf({ name, parent }: Task): string {
  return parent?.parent ? `${nameOf(parent)} > ${name}` : name;
}
