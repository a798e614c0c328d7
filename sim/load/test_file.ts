/**
 * Loads the `simTest`s of a test file without its test runner, for worker threads and for the CLI. The file
 * is bundled with substitutes for the runner's functions (bundler_scenario.ts), and evaluated:
 *
 *     describe, suite      evaluate their bodies
 *     simTest              records its name, options and scenario, also with `.skip` or `.only`
 *     it, test             do nothing
 *     hooks and mocks      do nothing, and make the tests in their scope unavailable
 *
 * A test is addressed as `FILE#NAME`, where NAME may start with the names of its suites.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { resolve } from 'node:path';
import { shellQuote } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import { hooksAndMocks, substitutesKey } from '../runtimes/node/bundler_scenario.ts';
import { writeBundle } from './scenario_bundle.ts';
import { splitParameters } from './parameters.ts';
import { checkReadable, evaluateBundle, withLoadErrors } from './scenario_file.ts';
import { StillLoading } from './still_loading.ts';
import { argumentsOfRow, formatTitle } from './test_title.ts';
import { type LinkedModule, linkModules, type LinkOptions } from './vitest_linker.ts';

/** The modifier of `simTest.skip` or `simTest.only`. */
export type TestModifier = 'skip' | 'only';

/** A `simTest` that a file has declared. */
export interface DeclaredTest {
  readonly name: string;
  /** The names of its suites and its own, joined by ` > `. */
  readonly fullName: string;
  readonly options: Readonly<Record<string, unknown>>;
  readonly scenario: object;
  readonly modifier: TestModifier | undefined;
  /** The name of a hook or a mock that applies to it, and that only the test runner can execute. */
  readonly needs: string | undefined;
  /** The name of an ordinary test before it that changes a variable, which the scenario may read. */
  readonly follows: string | undefined;
}

/** Called by `simTest` in place of declaring a test. */
export type TestCollector = (
  name: string,
  options: object,
  scenario: object,
  modifier?: TestModifier,
) => void;

interface Suite {
  readonly names: readonly string[];
  readonly parent: Suite | null;
  needs?: string;
}

type Call = (...args: unknown[]) => unknown;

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
    const tests = withLoadErrors(file, () => collectTests(() => evaluateBundle(bundle)));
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
  const found: { suite: Suite; test: Omit<DeclaredTest, 'needs'> }[] = [];
  const root: Suite = { names: [], parent: null };
  const pending: Promise<unknown>[] = [];
  // The body of an async suite goes on after its caller has returned.
  const suites = new AsyncLocalStorage<Suite>();
  const current = (): Suite => suites.getStore() ?? root;
  let deferred: (() => void)[] = [];
  let isVitest = false;
  let follows: string | undefined;
  const evaluateSuite = (suite: Suite, body: () => unknown): void => {
    const outer = deferred;
    deferred = [];
    const result = suites.run(suite, body);
    if (result instanceof Promise) pending.push(result);
    for (const inner of deferred) inner();
    deferred = outer;
  };
  const addSuite = (name: string, body: () => unknown): void => {
    const suite = { names: [...current().names, name], parent: current() };
    // The order decides which value a body sees in a variable that is assigned again.
    if (isVitest) deferred.push(() => evaluateSuite(suite, body));
    else evaluateSuite(suite, body);
  };
  const collect: TestCollector = (name, options, scenario, modifier) => {
    const fullName = [...current().names, name].join(' > ');
    found.push({
      suite: current(),
      test: { name, fullName, options: { ...options }, scenario, modifier, follows },
    });
  };
  const substitutes = createSubstitutes(
    addSuite,
    (name) => void (current().needs ??= name),
    (name, body) => void (follows ??= changesOuterVariable(body) ? name : undefined),
    () => isVitest,
  );
  const runner = {
    ...substitutes,
    useVitest: () => (isVitest = true),
    link(modules: readonly LinkedModule[], options: LinkOptions): void {
      isVitest = true;
      linkModules(modules, options, substitutes);
    },
  };
  // Jest and vitest can also provide their functions as globals.
  const restoreGlobals = setGlobals({
    ...substitutes,
    [Symbol.for(substitutesKey)]: runner,
    [collectorKey]: collect,
  });
  const restore = (): void => {
    restoreGlobals();
    suites.disable();
  };
  const fail = (error: unknown): never => {
    restore();
    throw error;
  };
  const finish = (): DeclaredTest[] | Promise<DeclaredTest[]> => {
    try {
      for (const inner of deferred.splice(0)) inner();
    } catch (error) {
      fail(error);
    }
    // No body may go on after the substitutes are gone, or else it would declare real tests.
    const bodies = pending.splice(0);
    if (bodies.length > 0)
      return Promise.allSettled(bodies)
        .then(() => Promise.all(bodies))
        .then(finish, fail);
    restore();
    return found.map(({ suite, test }) => ({ ...test, needs: needsOf(suite) }));
  };
  let evaluated: unknown;
  try {
    evaluated = evaluate();
  } catch (error) {
    fail(error);
  }
  return evaluated instanceof Promise ? evaluated.then(finish, fail) : finish();
}

const needsOf = (suite: Suite | null): string | undefined =>
  suite === null ? undefined : (suite.needs ?? needsOf(suite.parent));

const variable = String.raw`([a-z_$][\w$]*)`;
const fields = String.raw`(?:\.[\w$]+|\[[^\]]*\])*`;
const operator = String.raw`[-+*/|&?]{0,2}=(?![=>])|\+\+|--`;
const method = String.raw`\.(?:push|pop|shift|unshift|splice|set|add|delete|clear)\(`;
const assignment = new RegExp(
  String.raw`(?<![\w$.])${variable}${fields}\s*(?:${operator}|${method})|(?:\+\+|--|Object\.assign\()${variable}`,
  'gi',
);

/** Whether a function's text assigns to a variable that it does not declare, or to a field of one. */
function changesOuterVariable(body: Call): boolean {
  const text = String(body).replaceAll(/(['"`])(?:\\.|(?!\1)[^\\\n])*\1|\/\/.*/g, '0');
  const declarations = text.match(/\b(?:const|let|var)\b[^=;]*|\([^()]*\)\s*=>|[\w$]+\s*=>/g) ?? [];
  const declared = new Set(['this', ...declarations.join(' ').split(/[^\w$]+/)]);
  return [...text.matchAll(assignment)].some(
    ([, name, operand]) => !declared.has(name ?? operand ?? '') && !/^(?:const|let|var)$/.test(name ?? ''),
  );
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

/** Returns a function that accepts any chain of modifiers, such as `.skipIf(x).concurrent`. */
function chainable(call: Call, members: Readonly<Record<string, unknown>> = {}): Call {
  const chain: Call = new Proxy(() => undefined, {
    apply: (_, __, args: unknown[]) => call(...args) ?? chain,
    get: (_, key) => (typeof key === 'symbol' || key === 'then' ? undefined : (members[key] ?? chain)),
  });
  return chain;
}

function createSubstitutes(
  addSuite: (name: string, body: () => unknown) => void,
  addNeed: (name: string) => void,
  addTest: (name: string, body: Call) => void,
  isVitest: () => boolean,
): Record<string, unknown> {
  const declareSuite = (
    name: unknown,
    rest: readonly unknown[],
    row?: readonly unknown[],
    index = 0,
  ): void => {
    const body = rest.find((each): each is Call => typeof each === 'function');
    const template = typeof name === 'function' ? name.name : String(name);
    const title =
      row === undefined ? template : formatTitle(template, row, index, { quotesStrings: isVitest() });
    if (body !== undefined) addSuite(title, () => body(...(row ?? [])));
  };
  const table = (argumentsOf: (row: unknown) => readonly unknown[]) => (rows: readonly unknown[]) =>
    chainable((name, ...rest) =>
      rows.forEach((row, index) => declareSuite(name, rest, argumentsOf(row), index)),
    );
  const describe = chainable((name, ...rest) => declareSuite(name, rest), {
    each: table(argumentsOfRow),
    for: table((row) => [row]),
    skip: chainable(() => undefined),
    skipIf: (isSkipped: unknown) => (isSkipped ? chainable(() => undefined) : describe),
    runIf: (runs: unknown) => (runs ? describe : chainable(() => undefined)),
  });
  const needed = hooksAndMocks.map((name) => [name, chainable(() => addNeed(name))] as const);
  const members = { ...Object.fromEntries(needed), describe, suite: describe };
  // node:test also has all of its functions as members of `test`.
  const test = chainable((name, ...rest) => {
    const body = rest.find((each): each is Call => typeof each === 'function');
    if (body !== undefined) addTest(String(name), body);
  }, members);
  return { ...members, it: test, test };
}

/** Returns the tests that a runner would run: those with `.only`, or else those without `.skip`. */
export function enabledTests(tests: readonly DeclaredTest[]): DeclaredTest[] {
  const wanted = tests.some(({ modifier }) => modifier === 'only') ? 'only' : undefined;
  return tests.filter(({ modifier }) => modifier === wanted);
}

/**
 * Returns the test that `path` selects, which may omit the name if only one is enabled. Throws UsageError
 * if it selects none or several, or one that needs the test runner.
 */
export function selectTest(path: string, tests: readonly DeclaredTest[]): DeclaredTest {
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
  if (test.needs !== undefined && test.options['file'] === undefined)
    throw new UsageError(
      `${file} uses \`${test.needs}\`, which only its test runner can execute. ${ownFileHint}`,
    );
  return test;
}
