/**
 * Reports orphans: stored failures whose test no longer exists, and which therefore never run.
 *
 * A test that was filtered or skipped still exists. So the check waits until each `simTest` that was declared
 * has started. A skipped suite or an `if` may also keep a call of `simTest` from being evaluated at all, so a
 * name that such a call in the source could declare is no orphan either.
 *
 *     vitest, Jest   declare all tests first     the last test fails
 *     node:test      may declare more later      the process fails as it exits
 */
import { readdirSync, realpathSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { printError } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { readOpened } from '../files/opened_file.ts';
import { exitCodes } from '../report/exit_codes.ts';
import { failuresPathOf, readFailures } from './failures_file.ts';
import { runningTestFile } from './runners.ts';
import type { RunnerName } from './running_test.ts';
import { testCallsIn } from './test_calls.ts';

/** The `simTest`s that one test runner has been given. */
export class DeclaredTests {
  private readonly runner: RunnerName;
  /** Whether the runner may declare tests at any time, so that no test is known to be the last. */
  private readonly checksAtExit: boolean;
  private readonly unstarted = new Set<symbol>();
  /** By file: the names of its tests that have started, with those of their suites. */
  private readonly started = new Map<string, Set<string>>();

  constructor(runner: RunnerName) {
    this.runner = runner;
    this.checksAtExit = runner === 'node';
  }

  /** Records a declared test, and returns the function to call when that test starts. */
  add(): (testPath: string, fullName: string) => void {
    // A runner may evaluate another file, or the same one again, in this process.
    const beginsFile = !this.checksAtExit && this.unstarted.size === 0;
    if (beginsFile) this.started.clear();
    const test = Symbol();
    this.unstarted.add(test);
    return (testPath, fullName) => this.onStart(test, testPath, fullName);
  }

  private onStart(test: symbol, testPath: string, fullName: string): void {
    const isFirst = this.started.size === 0;
    if (this.checksAtExit && isFirst) process.once('exit', () => this.atExit());
    this.unstarted.delete(test);
    this.started.getOrInsertComputed(testPath, () => new Set()).add(fullName);
  }

  /** Call it when a test has passed. Throws UsageError if it was the last one, and its file has orphans. */
  afterTest(): void {
    if (this.checksAtExit) return;
    const problems = this.describeOrphans();
    if (problems.length > 0) throw new UsageError(problems.join('\n'));
  }

  private atExit(): void {
    const problems = this.describeOrphans();
    if (problems.length === 0) return;
    printError(problems.map((problem) => `error: ${problem}\n`).join(''));
    if (Number(process.exitCode ?? 0) === 0) process.exitCode = exitCodes.usage;
  }

  private describeOrphans(): string[] {
    if (this.unstarted.size > 0) return [];
    return [...this.started]
      .filter(([testPath]) => this.isRunningFile(testPath))
      .flatMap(([testPath, names]) => [
        ...describeLostTests(testPath, names),
        ...describeLostFiles(testPath, names),
      ]);
  }

  /**
   * Jest and node:test store failures next to the file that calls `simTest`. If that is a helper, other test
   * files may have entries there.
   */
  private isRunningFile(testPath: string): boolean {
    if (this.runner === 'vitest') return true;
    return ignoringErrors(() => realpathSync(runningTestFile() ?? '') === realpathSync(testPath)) === true;
  }
}

/** Returns the names that have entries. An invalid file has none here, because its own tests report it. */
function storedNamesIn(path: string): string[] {
  const tests = ignoringErrors(() => [...readFailures(path, () => false)]) ?? [];
  return tests.filter(([, entries]) => entries.length > 0).map(([name]) => name);
}

function filesIn(directory: string): string[] {
  return (ignoringErrors(() => readdirSync(directory)) ?? []).map((name) => join(directory, name));
}

/** Returns the files that keep their failures in `path`. `a.test.js` and `a.spec.js` share one. */
function ownersOf(path: string): string[] {
  return filesIn(dirname(dirname(path))).filter(
    (each) => /\.[cm]?[jt]sx?$/.test(each) && failuresPathOf(each) === path,
  );
}

/** `a.js` may be only the program that `a.test.js` tested. A test file may leave `simTest` to a helper. */
function isTestFile(path: string): boolean {
  if (/\.(?:test|spec)\.\w+$/.test(path)) return true;
  return ignoringErrors(() => readOpened(path, (bytes) => bytes.includes('simTest'))) === true;
}

function describeLostTests(testPath: string, started: ReadonlySet<string>): string[] {
  const path = failuresPathOf(testPath);
  const others = storedNamesIn(path).filter((name) => !started.has(name));
  if (others.length === 0) return [];
  const unevaluated = ownersOf(path)
    .flatMap((owner) => testCallsIn(owner))
    .filter(({ fullName }) => ![...started].some((name) => fullName.test(name)));
  return others
    .filter((name) => !unevaluated.some(({ fullName }) => fullName.test(name)))
    .map(
      (name) =>
        `${relative('.', path)}: no test is called ${JSON.stringify(name)}, so its stored failures did not run. Rename the key to ${[...started].map((each) => JSON.stringify(each)).join(' or ')}, or delete it. If the test is only left out this time, declare it in a skipped suite.`,
    );
}

/** Finds the failures that stayed behind when these tests' file was renamed. */
function describeLostFiles(testPath: string, started: ReadonlySet<string>): string[] {
  const own = failuresPathOf(testPath);
  return filesIn(dirname(own))
    .filter((path) => path !== own && path.endsWith('.seeds.json'))
    .filter((path) => storedNamesIn(path).some((name) => started.has(name)))
    .filter((path) => !ownersOf(path).some(isTestFile))
    .map(
      (path) =>
        `${relative('.', path)}: no test file has this name, so its stored failures did not run. Move them to ${relative('.', own)}, or delete them.`,
    );
}
