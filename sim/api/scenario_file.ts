/**
 * A scenario loaded from a user's file. The file is compiled if necessary, imported and validated. Its
 * checksum is recorded in the trace, because only the same file reproduces the same run. Further instances of
 * the scenario, with fresh module state, come from a bundle (run/reload.ts).
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, extname, resolve } from 'node:path';
import { types } from 'node:util';
import { crc32c } from '../../core/base/crc32c.ts';
import { catalogue } from '../../scenarios/catalogue.ts';
import { UsageError } from '../base/input.ts';
import { reloaderOf, setReloader } from '../run/reload.ts';
import type { CompleteScenario, Scenario } from '../run/scenario.ts';
import { withoutCombinations } from '../run/deployment.ts';
import { programOf } from '../runtimes/callback/callback.ts';
import { setUpstreamFactory } from '../services/etcd/service.ts';
import { createUpstreamInstance } from '../services/etcd/upstream/service.ts';
import type { ScenarioSource } from '../trace/run_info.ts';
import { completeScenario } from './complete_scenario.ts';
import { failureReason } from './errors.ts';
import { slugOf } from './format.ts';
import { useSourceMaps, writeBundle } from './scenario_bundle.ts';
import { checkSharedVariables } from './shared_variables.ts';
import { collectTests, type DeclaredTest, namesTestFile, parseTestPath, selectTest } from './test_file.ts';
import { findScenarioFile } from './test_scenario.ts';
import { findLine, isMisuse, withUserLine } from './user_code.ts';

// Every thread that runs scenarios in Node loads this module.
setUpstreamFactory(createUpstreamInstance);

export interface LoadedScenario {
  readonly scenario: CompleteScenario;
  readonly source: ScenarioSource;
  /** The path of the file's bundle, for `scenarioIn`. It is built on first use, and deleted at exit. */
  readonly module: string;
}

const javaScript = ['.js', '.mjs', '.cjs'];
const typeScript = ['.ts', '.mts'];

/** Whether `name` is a file path rather than the name of a built-in scenario. */
export function namesFile(name: string): boolean {
  return /[\\/]/.test(name) || [...javaScript, ...typeScript].includes(extname(parseTestPath(name).file));
}

const loaded = new Map<string, LoadedScenario>();

/**
 * Loads a file whose default export is a Scenario, and caches the result. TypeScript is loaded natively on
 * Node 22.18 and later, and is bundled with esbuild otherwise. `path` may also select a `simTest` (see
 * test_file.ts). Throws UsageError naming the file.
 */
export function loadScenario(path: string): LoadedScenario {
  const absolute = resolve(path);
  const known = loaded.get(absolute);
  if (known !== undefined) return known;
  if (namesTestFile(path)) {
    const { source, module } = bundleTestFile(path);
    return { scenario: scenarioIn(path, module), source, module };
  }
  const source = sourceOf(path);
  let module: string | undefined;
  const moduleOf = (): string => (module ??= writeBundle(path, absolute));
  const scenario = loadsNatively(path)
    ? reloadable(path, nativeExports(path, absolute), moduleOf)
    : scenarioIn(path, moduleOf());
  const found = {
    scenario,
    source,
    get module() {
      return moduleOf();
    },
  };
  loaded.set(absolute, found);
  return found;
}

const testsByBundle = new Map<string, readonly DeclaredTest[]>();

/** Bundles a test file without evaluating it. Throws UsageError. */
export function bundleTestFile(path: string): Omit<LoadedScenario, 'scenario'> {
  const { file } = parseTestPath(path);
  return { source: sourceOf(file), module: writeBundle(file, resolve(file), 'test') };
}

/** Returns the `simTest`s of a test file. Throws UsageError. */
export function testsIn(path: string, module = bundleTestFile(path).module): readonly DeclaredTest[] {
  const { file } = parseTestPath(path);
  const tests =
    testsByBundle.get(module) ?? evaluated(file, () => collectTests(() => evaluateBundle(module)));
  testsByBundle.set(module, tests);
  return tests;
}

/** A test's scenario is not reloaded for each run, because it is not in the test runner either. */
function scenarioOfTest(path: string, module: string): CompleteScenario {
  const tests = testsIn(path, module);
  const test = selectTest(path, tests);
  const { scenario: given, options } = test;
  const { file } = parseTestPath(path);
  const scenario =
    typeof options['file'] === 'string'
      ? loadScenario(findScenarioFile(options['file'], file)).scenario
      : completeScenario(given, file);
  if (tests.length === 1) return scenario;
  // The tests of a file usually share a default name, but a swarm tells its scenarios apart by name.
  const slug = slugOf(test.fullName);
  const number = tests.filter(({ fullName }) => slugOf(fullName) === slug).indexOf(test) + 1;
  const rename = (each: CompleteScenario): CompleteScenario => ({
    ...each,
    name: `${each.name}-${slug}${number > 1 ? `-${number}` : ''}`,
    seedPrefix: each.seedPrefix ?? each.name,
  });
  const [renamed, reload] = [rename(scenario), reloaderOf(scenario)];
  if (reload !== undefined) setReloader(renamed, () => rename(reload()));
  return renamed;
}

/** Identifies the contents of a scenario's or a test's file. Throws UsageError if it cannot be read. */
export function sourceOf(path: string): ScenarioSource {
  const absolute = resolve(path);
  try {
    const bytes = readFileSync(absolute);
    return { file: basename(absolute), crc32c: crc32c(0, bytes).toString(16).padStart(8, '0') };
  } catch (error) {
    throw new UsageError(`${path}: can't read it: ${failureReason(error)}`);
  }
}

/** Returns the scenario in a bundle. `path` is the file as the user wrote it, for error messages. */
export function scenarioIn(path: string, module: string): CompleteScenario {
  if (namesTestFile(path)) return scenarioOfTest(path, module);
  return reloadable(path, bundledExports(path, module), () => module);
}

interface Exports {
  readonly default?: unknown;
}

function reloadable(path: string, exports: Exports, moduleOf: () => string): CompleteScenario {
  const scenario = completeScenario(defaultExport(path, exports), path);
  if (catalogue.some(({ name }) => name === scenario.name)) {
    throw new UsageError(
      `${path}: there is a built-in scenario "${scenario.name}": give yours another \`name\`.`,
    );
  }
  const reload = (): unknown => defaultExport(path, bundledExports(path, moduleOf()));
  const hasPrograms = withoutCombinations(scenario.machines).some(programOf);
  if (hasPrograms) checkSharedVariables(path, readFileSync(moduleOf(), 'utf8'), reload() as Scenario);
  // Bundling takes about a second, so the first run uses the instance that is already loaded. That is not
  // possible with callback programs, because each of their boots needs a new instance from the bundle.
  let isUnused = !hasPrograms;
  setReloader(scenario, () => {
    if (!isUnused) return completeScenario(reload(), path);
    isUnused = false;
    return scenario;
  });
  return scenario;
}

function defaultExport(path: string, exports: Exports): unknown {
  // CommonJS that was compiled from an ES module nests its default export.
  if (exports.default !== undefined) return (exports.default as Exports | null)?.default ?? exports.default;
  const [name] = Object.keys(exports);
  throw new UsageError(
    name === undefined
      ? `${path}: exports nothing: write \`export default\` before the scenario.`
      : `${findLine(path, /^export\b/)}: expected a default export, found only named ones: add \`export default ${name};\`.`,
  );
}

const require = createRequire(import.meta.url);

function nativeExports(path: string, absolute: string): Exports {
  // With source maps, errors point to the line that the user wrote.
  if (typeScript.includes(extname(path))) process.setSourceMapsEnabled(true);
  const exports = evaluated(path, () => require(absolute) as Exports);
  // The `module.exports` of a CommonJS module is its default export.
  return types.isModuleNamespaceObject(exports) ? exports : { default: exports };
}

/** Evaluates the bundled modules again. */
function bundledExports(path: string, module: string): Exports {
  return evaluated(path, () => evaluateBundle(module));
}

function evaluateBundle(module: string): Exports {
  useSourceMaps();
  return (require(module) as { readonly default: () => Exports }).default();
}

function evaluated<Result>(path: string, evaluate: () => Result): Result {
  try {
    return evaluate();
  } catch (error) {
    if (isMisuse(error)) throw withUserLine(path, error);
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ERR_REQUIRE_ASYNC_MODULE')
      throw new UsageError(`${path}: a scenario file cannot use top-level await: remove it.`);
    const help = /'detcd'/.test(String(error))
      ? ' Install detcd in that project (see docs/how-to/install.md).'
      : '';
    throw new UsageError(`${path}: can't load it: ${failureReason(error)}.${help}`);
  }
}

function loadsNatively(path: string): boolean {
  const extension = extname(path);
  if (javaScript.includes(extension)) return true;
  if (!typeScript.includes(extension)) {
    const known = [...typeScript, ...javaScript].join(', ');
    throw new UsageError(`${path}: expected a scenario's file to end in ${known}.`);
  }
  // This is `strip` or `transform` if Node can load TypeScript natively.
  const reads = (process.features as { readonly typescript?: string | false }).typescript;
  return typeof reads === 'string';
}
