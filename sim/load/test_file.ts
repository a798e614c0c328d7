/**
 * Loads the `simTest`s of a test file without its test runner, for worker threads and for the CLI. The file
 * is bundled with substitutes for the runner's functions (test_collection.ts), and evaluated.
 *
 * A test is addressed as `FILE#NAME`, where NAME may start with the names of its suites.
 */
import { resolve } from 'node:path';
import { shellQuote } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import { asLoad } from '../host/host_calls.ts';
import { substitutesKey } from '../runtimes/node/bundler_scenario.ts';
import { writeBundle } from './scenario_bundle.ts';
import { splitParameters } from './parameters.ts';
import { checkReadable, evaluateBundle, withLoadErrors } from './scenario_file.ts';
import { StillLoading } from './still_loading.ts';
import {
  type DeclaredTest,
  TestCollection,
  type TestCollector,
  type TestInSuite,
} from './test_collection.ts';

// A global, because a test runner may load detcd a second time.
const collectorKey = Symbol.for('detcd: collect tests');

/** The advice to print when workers or the CLI cannot load a scenario's test file. */
export const ownFileHint =
  "Move the scenario to a file of its own, and name that in the test's `file` option.";

/** Splits `FILE#NAME`. `test` is undefined if the path has no such suffix. */
export function parseTestPath(path: string): { readonly file: string; readonly test: string | undefined } {
  const [, file = splitParameters(path).file, test] = /^(.*?\.[cm]?[jt]sx?)#(.*)$/s.exec(path) ?? [];
  return { file, test };
}

/** Whether a path names a test file, by convention, as `detcd init` does, or by selecting a test. */
export function namesTestFile(path: string): boolean {
  return parseTestPath(path).test !== undefined || /(?:\.test|\.spec|\bdetcd-test)\.[cm]?[jt]sx?$/.test(path);
}

/** Returns the collector while `collectTests` evaluates a file. */
export function activeCollector(): TestCollector | undefined {
  return Reflect.get(globalThis, collectorKey) as TestCollector | undefined;
}

/** Bundles the file of a test without evaluating it, and returns the bundle's path. Throws UsageError. */
export function bundleTestFile(path: string): string {
  const { file } = parseTestPath(path);
  // A missing file gets a clearer error here than from the bundler.
  checkReadable(file);
  return writeBundle(file, resolve(file), 'test');
}

/** By bundle: a function that returns its tests, or throws. */
const testsByBundle = new Map<string, () => readonly DeclaredTest[]>();

/** Returns the `simTest`s of a test file. Throws UsageError. See `whenLoaded` for a top-level await. */
export function testsIn(path: string, bundle = bundleTestFile(path)): readonly DeclaredTest[] {
  const { file } = parseTestPath(path);
  if (!testsByBundle.has(bundle)) {
    const tests = withLoadErrors(file, () => asLoad(() => collectTests(() => evaluateBundle(bundle))));
    if (tests instanceof Promise) {
      const done = tests.then(
        (all) => testsByBundle.set(bundle, () => all),
        (error: unknown) => testsByBundle.set(bundle, () => withLoadErrors(file, throwing(error))),
      );
      const message = `${file} has a top-level await, which this caller cannot wait for. ${ownFileHint}`;
      testsByBundle.set(bundle, throwing(new StillLoading(message, done)));
    } else testsByBundle.set(bundle, () => tests);
  }
  return (testsByBundle.get(bundle) as () => readonly DeclaredTest[])();
}

const throwing = (error: unknown) => (): never => {
  throw error;
};

/**
 * Calls `evaluate`, which evaluates a test file's bundle, and returns the `simTest`s that it declares, or a
 * promise of them if `evaluate` or the body of a suite returns a promise.
 */
export function collectTests(evaluate: () => unknown): DeclaredTest[] | Promise<DeclaredTest[]> {
  const collection = new TestCollection();
  // Jest and vitest can also provide their functions as globals.
  const restore = setGlobals({
    ...collection.substitutes,
    [Symbol.for(substitutesKey)]: collection.runner,
    [collectorKey]: collection.collect,
  });
  let pending: Promise<void> | undefined;
  try {
    const evaluated = evaluate();
    pending = evaluated instanceof Promise ? evaluated.then(() => collection.finish()) : collection.finish();
  } finally {
    if (pending === undefined) restore();
  }
  return pending?.finally(restore).then(() => collection.simTests) ?? collection.simTests;
}

/** Sets global variables, and returns the function that restores them. */
function setGlobals(globals: object): () => void {
  const before = Reflect.ownKeys(globals).map(
    (key) => [key, Object.getOwnPropertyDescriptor(globalThis, key)] as const,
  );
  Object.assign(globalThis, globals);
  return () => {
    for (const [key, descriptor] of before)
      if (descriptor === undefined) Reflect.deleteProperty(globalThis, key);
      else Object.defineProperty(globalThis, key, descriptor);
  };
}

/** Returns the tests that a runner would run: those with `.only`, or else those without `.skip`. */
export function enabledTests<Test extends TestInSuite>(tests: readonly Test[]): Test[] {
  const wanted = tests.some(({ modifier }) => modifier === 'only') ? 'only' : undefined;
  return tests.filter(({ modifier }) => modifier === wanted);
}

/**
 * Returns the test that `path` selects, which may omit the name if only one is enabled. Throws UsageError
 * if it selects none or several.
 */
export function findTest<Test extends TestInSuite>(path: string, tests: readonly Test[]): Test {
  const { file, test: wanted } = parseTestPath(path);
  // Jest joins the names with spaces.
  const exact = tests.filter(({ fullName }) =>
    [fullName, fullName.replaceAll(' > ', ' ')].includes(wanted ?? ''),
  );
  const named =
    exact.length > 0 ? exact : tests.filter(({ name }) => wanted === undefined || wanted === name);
  const enabled = enabledTests(named);
  // A skipped test runs only if it is named.
  const matches = wanted !== undefined && enabled.length === 0 ? named : enabled;
  const [test] = matches;
  if (test === undefined || matches.length > 1) {
    if (tests.length === 0)
      throw new UsageError(
        `${file} declares no simTest. If it exports a scenario, do not name it like a test file.`,
      );
    if (exact.length > 1)
      throw new UsageError(`${file} has ${exact.length} tests named "${wanted}": give each its own name.`);
    const choices = tests.map(({ fullName }) => `\n  ${shellQuote(`${file}#${fullName}`)}`).join('');
    const none = wanted === undefined ? 'skips every simTest' : `has no simTest named "${wanted}"`;
    const problem = test === undefined ? none : 'has several simTests';
    throw new UsageError(`${file} ${problem}. Name one of these:${choices}`);
  }
  return test;
}

/** Like `findTest`, but it also throws if the test needs its runner. */
export function selectTest(path: string, tests: readonly DeclaredTest[]): DeclaredTest {
  const test = findTest(path, tests);
  if (test.needs !== undefined && test.options['file'] === undefined)
    throw new UsageError(
      `${parseTestPath(path).file} uses \`${test.needs}\`, which only its test runner can execute. ${ownFileHint}`,
    );
  return test;
}
