/**
 * Declares the tests of `detcd`'s `simTest` in the runner that has loaded it. A test that went to another
 * runner would fail unnoticed, so the runner is identified by who loaded the code:
 *
 *     Jest         its module loader sets `import.meta.jest`
 *     node:test    Node itself has started a file of the user's, with or without `--test`
 *     any other    is refused, as is vitest, whose tests need `detcd/vitest`
 *
 * A global `test` proves nothing: Jest may inject none, and Mocha may. Nor does an environment variable,
 * which child processes inherit.
 */
import { realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { getCallSites } from 'node:util';
import { isMainThread } from 'node:worker_threads';
import { printError } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { isOwnFile } from '../load/user_code.ts';
import { exitCodes } from '../report/exit_codes.ts';

/** The options of a test, as vitest and node:test name them. */
export interface DeclareOptions {
  readonly timeout: number;
  readonly skip?: true;
  readonly only?: true;
}

/**
 * Declares a test in a test runner. The runner passes the test file's path to `body`, if it knows the path,
 * and the test's name with those of its suites. `caller` is the file that declares the test.
 */
export type Declare = (
  name: string,
  options: DeclareOptions,
  body: (testPath?: string, fullName?: string) => Promise<void>,
  caller: string,
) => void;

type JestTest = (name: string, body: () => unknown, timeoutMs: number) => void;

/** The used part of `@jest/globals`. */
interface JestGlobals {
  readonly test: JestTest & { readonly skip: JestTest; readonly only: JestTest };
  readonly expect: {
    (value: unknown): { toBe(expected: unknown): void };
    getState(): { readonly currentTestName?: string; readonly testPath?: string };
  };
}

/** Jest provides this module itself, whether or not it is installed. */
const jestGlobals = (): JestGlobals => createRequire(import.meta.url)('@jest/globals') as JestGlobals;

const declareInJest: Declare = (name, { timeout, skip, only }, body) => {
  const { test, expect } = jestGlobals();
  const run = (): Promise<void> => {
    // The test counts as an assertion for `expect.hasAssertions()`.
    expect(true).toBe(true);
    return body(undefined, expect.getState().currentTestName);
  };
  (skip ? test.skip : only ? test.only : test)(name, run, timeout);
};

const declareInNode: Declare = (name, options, body, caller) => {
  const other = otherRunner(caller);
  if (other !== undefined)
    throw new UsageError(
      other === 'vitest'
        ? "under vitest, import simTest from 'detcd/vitest'"
        : `simTest('${name}'): this file runs in ${other}, which would not notice a failure. Run it with \`node --test\`, vitest or Jest. In another runner, call \`search()\` and assert on its verdict.`,
    );
  const whenDeclared = holdExitCode(name);
  const test = process.getBuiltinModule('node:test').test(name, options, async ({ fullName }) => {
    // In a suite, `test` resolves before this has started.
    const whenPassed = holdExitCode(name);
    await body(undefined, fullName);
    whenPassed();
  });
  void test.then(whenDeclared);
};

/** Returns what runs the file `caller`, unless that is Node itself or detcd. */
function otherRunner(caller: string): string | undefined {
  if ('__vitest_worker__' in globalThis) return 'vitest';
  const entry = ignoringErrors(() => realpathSync(process.argv[1] ?? '')) ?? '';
  if (isOwnFile(entry)) return undefined;
  const [folder, name] = /^.*[\\/]node_modules[\\/]((?:@[^\\/]+[\\/])?[^\\/]+)(?=[\\/])/.exec(entry) ?? [];
  if (folder !== undefined && !caller.startsWith(folder)) return name;
  return isMainThread ? undefined : 'a worker thread';
}

/** The tests of node:test that are yet to pass. */
const unpassed = new Set<{ readonly name: string }>();
let isWatchingExit = false;

/**
 * Keeps `process.exit(0)` from hiding a test that has failed or not ended, until the returned function is
 * called.
 */
function holdExitCode(name: string): () => void {
  if (!isWatchingExit) {
    isWatchingExit = true;
    process.on('exit', () => {
      const [first] = unpassed;
      if (first === undefined || Number(process.exitCode ?? 0) !== 0) return;
      // Without that call, node:test has decided, as for a failure in a `todo` suite.
      if (!getCallSites().some(({ functionName }) => functionName === 'exit')) return;
      printError(`error: process.exit() was called, but simTest('${first.name}') has not passed.\n`);
      process.exitCode = exitCodes.failed;
    });
  }
  const test = { name };
  unpassed.add(test);
  return () => void unpassed.delete(test);
}

/** The runner of `detcd`'s `simTest`. */
export const loadingRunner =
  'jest' in import.meta
    ? ({ name: 'jest', declare: declareInJest } as const)
    : ({ name: 'node', declare: declareInNode } as const);

/** Returns the file that Jest or node:test is running. */
export function runningTestFile(): string | undefined {
  return loadingRunner.name === 'jest' ? jestGlobals().expect.getState().testPath : process.argv[1];
}
