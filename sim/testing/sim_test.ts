/**
 * Runs scenarios as vitest, Jest or node:test tests: `simTest('nothing is lost', { seeds: 100 }, scenario)`.
 */
import { resolve, sep } from 'node:path';
import { framesOf } from '../run/world/location.ts';
import { optionsSchema, optionsWithScenarioSchema, type SimTestOptions, tableSchema } from './options.ts';
import { defaultSingleFaultsMax } from '../search/seed_run.ts';
import {
  failedLines,
  increment,
  outcomes,
  type RunnerName,
  runsDirectory,
  runSimTest,
  SimTestError,
} from './running_test.ts';
import type { ScenarioLoader } from '../load/loader.ts';
import { checkInput, UsageError } from '../base/input.ts';
import { messageOfError } from '../base/message.ts';
import type { Machines, Scenario } from '../run/scenario/scenario.ts';
import type { DefaultMachines } from '../load/scenario_schema.ts';
import { scenarioSchema } from '../load/scenario_schema.ts';
import { textWithoutCredentials } from '../files/run_files.ts';
import { wantsDebugger } from '../runtimes/node/session.ts';
import { activeCollector } from '../load/test_file.ts';
import type { TestForm, TestModifier } from '../load/test_collection.ts';
import { argumentsOfRow, formatTitle } from '../load/test_title.ts';
import type { Declare } from './runners.ts';
import { recordOutcome, type TestOutcome } from '../report/results_page.ts';
import {
  checkSameScenario,
  findProgramsFile,
  findScenarioFile,
  type ImportModule,
} from '../load/file_option.ts';
import { importProgramsOfCaller } from '../load/caller_programs.ts';
import { bootCollector } from '../load/library_calls.ts';
import { hasCallbackPrograms, type Programs } from '../load/program_bundle.ts';
import { importPrograms, loadPrograms } from '../load/scenario_file.ts';
import { readTestModules, type TestModules } from '../load/test_modules.ts';
import { type CoverageReporter, nodeCoverageReporter } from '../files/coverage_files.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { failuresPathOf, readFailures } from './failures_file.ts';
import { isExportedTest } from './exported_test.ts';
import { DeclaredTests } from './orphans.ts';
import { pathOfProjectFile, readProjectFile } from '../host/project_paths.ts';
import { callerOf } from '../load/user_code.ts';

const msPerSeed = 10_000;
/** The time for a stored failure's runs and its search. */
const storedFailureMs = 600_000;
const allSingleFaultsMs = 1_800_000;
/** The time for the default budget, or for the last seed after `timeMs`, and for the report. */
const overtimeMs = 600_000;

/**
 * Declares a test that runs a scenario: first the failures in `testdata/TESTFILE.seeds.json` next to the
 * test, then single faults, and then new seeds, on all free cores. The first seed that fails is shrunk and
 * stored there, and its report is written to `runs/`, where `index.html` lists all tests.
 *
 * The test also fails if it is inconclusive: a property read only empty data, a kind of operation never
 * succeeded, or no fault was injected. Throws UsageError if an option or the scenario is invalid.
 *
 * `DETCD_SEED=N` runs only that seed, prints its programs' output, and always writes a report.
 *
 * Each boot of a `callback` program evaluates the test file again, so that the program has its own variables.
 *
 * @example
 * import { etcd, node, simTest, unique } from 'detcd';
 *
 * simTest('an invoice is charged once', {
 *   machines: { etcd: etcd(), worker: node('./worker.ts', { count: 3 }) },
 *   check: ({ logs }) => unique(logs('charged'), 'invoice'),
 * });
 */
export interface SimTest extends SimTestFunction {
  /** Declares a test that does not run. Its stored failures are kept. */
  readonly skip: SimTestFunction;
  /**
   * Declares a test that runs instead of the file's other tests, as the runner's own `only` does.
   * `node --test` needs `--test-only` for that.
   */
  readonly only: SimTestFunction;
}

/** `simTest`, `simTest.skip` or `simTest.only`. */
export interface SimTestFunction {
  <Of extends Machines = DefaultMachines, Primary extends string = string, Input = unknown>(
    name: string,
    test: SimTestOptions & Scenario<Of, Primary, Input>,
  ): void;
  <Of extends Machines = DefaultMachines, Primary extends string = string, Input = unknown>(
    name: string,
    options: SimTestOptions,
    scenario: Scenario<Of, Primary, Input>,
  ): void;
  /**
   * Declares a test for each row. `build` gets the row, or the items of a row that is an array, and returns
   * the test's options and scenario. In `name`, `%s`, `%d`, `%i`, `%f`, `%j` and `%o` stand for the next
   * item, `%#` for the row's index, and `$field` for a field of the row. Throws UsageError if there is no
   * row, or if two rows get the same name.
   *
   * @example
   * import { etcd, simTest } from 'detcd';
   *
   * simTest.each([3, 5])('%i members survive faults', (members) => ({
   *   machines: { etcd: etcd({ members }) },
   * }));
   */
  each<const Row>(
    rows: readonly Row[],
  ): <Of extends Machines = DefaultMachines, Primary extends string = string, Input = unknown>(
    name: string,
    build: (
      ...row: Row extends readonly unknown[] ? Row : [Row]
    ) => SimTestOptions & Scenario<Of, Primary, Input>,
  ) => void;
}

/** The features that only some test runners have. */
export interface RunnerFeatures {
  readonly importModule?: ImportModule;
  /** Describes the test file that is running, if the runner keeps the code that it has evaluated. */
  readonly readModules?: (testPath: string) => TestModules;
  /** Returns a reporter if the runner collects code coverage in its own way, and that is turned on. */
  readonly coverageReporter?: () => CoverageReporter | undefined;
}

/** The longest that a timer can wait. */
const neverMs = 2 ** 31 - 1;

/** Returns the `simTest` function of a test runner. */
export function simTestOf(
  loader: ScenarioLoader,
  runner: RunnerName,
  declare: Declare,
  { importModule, readModules, coverageReporter }: RunnerFeatures = {},
): SimTest {
  const declared = new DeclaredTests(runner);
  const add: AddTest = ({ frame, file }, form, name, options, given) => {
    // A boot needs only the machines, which have been validated.
    const boot = bootCollector();
    if (boot !== undefined) return boot.collect(name, options, given ?? options, form);
    const subject = `simTest('${name}')`;
    checkInput(given === undefined ? optionsWithScenarioSchema : optionsSchema, options, subject);
    const scenario =
      given === undefined
        ? Object.fromEntries(Object.entries(options).filter(([key]) => key in scenarioSchema.shape))
        : checkInput(scenarioSchema, given, subject);
    const collect = activeCollector();
    if (collect !== undefined) return collect(name, options, scenario, form);
    if (form.modifier === 'skip')
      return declare(name, { timeout: neverMs, skip: true }, async () => {}, file);
    const noteStart = declared.add();
    const limitMs = wantsDebugger() ? Infinity : timeoutMsOf(name, options, file);
    const occurrence = increment(declarationCounts, JSON.stringify([file, name]));
    const isJestWithoutFile = runner === 'jest' && options.file === undefined;
    // The files may be edited while earlier tests run.
    const modules = readModules === undefined ? readTestModules(file, { isJestWithoutFile }) : undefined;
    const body = async (testPath = file, fullName = name): Promise<void> => {
      noteStart(testPath, fullName);
      const record = (outcome: TestOutcome): void => {
        if (wantsDebugger()) return;
        recordOutcome(
          runsDirectory,
          { path: testPath, name: fullName, occurrence },
          { ...outcome, summary: textWithoutCredentials(outcome.summary) },
        );
      };
      const summary = 'The test is still running, or its process was stopped';
      record({ status: 'unfinished', summary: `${summary}.` });
      const onProgress = (progress: string): void =>
        record({ status: 'unfinished', summary: `${summary}: ${progress}` });
      try {
        if (options.file !== undefined)
          await checkSameScenario(findScenarioFile(options.file, testPath), scenario, options, importModule);
        const code = modules ?? readModules?.(testPath);
        const programs = await programsOfTest(options, scenario, { testPath, fullName, runner, code });
        record(
          await runSimTest(loader, name, options, scenario, testPath, {
            runner,
            fullName,
            occurrence,
            onProgress,
            programs,
            timeoutMs: limitMs,
            modules: code,
            reportCoverage: coverageReporter?.() ?? nodeCoverageReporter(),
          }),
        );
        declared.afterTest();
      } catch (error) {
        record(outcomes.get(error as Error) ?? { status: 'failed', summary: messageOfError(error).message });
        if (error instanceof SimTestError || error instanceof UsageError)
          setStack(error, { frame, file }, runner);
        throw error;
      }
    };
    // The search enforces `limitMs`. A runner cannot interrupt a run, and its timeout would only replace the
    // failure that the run has found.
    declare(name, { timeout: neverMs, ...(form.modifier === 'only' && { only: true }) }, body, file);
  };
  return Object.assign(withModifier(add, undefined), {
    skip: withModifier(add, 'skip'),
    only: withModifier(add, 'only'),
  });
}

type AddTest = (
  caller: ReturnType<typeof callerOf>,
  form: TestForm,
  name: string,
  options: SimTestOptions,
  scenario?: object,
) => void;

function withModifier(add: AddTest, modifier: TestModifier | undefined): SimTestFunction {
  function simTest(name: string, options: SimTestOptions, scenario?: object): void {
    add(callerOf(simTest), { modifier }, name, options, scenario);
  }
  simTest.each = (rows: readonly unknown[]) =>
    function declareRows(template: string, build: (...row: never) => SimTestOptions): void {
      const subject = `simTest.each(rows)('${template}', build)`;
      checkInput(tableSchema, { rows, build }, subject);
      const caller = callerOf(declareRows);
      const tests = rows
        .map(argumentsOfRow)
        .map((row, index) => ({ name: formatTitle(template, row, index), row }));
      const [, repeated] =
        Map.groupBy(tests, ({ name }) => name)
          .values()
          .find((same) => same.length > 1) ?? [];
      if (repeated !== undefined)
        throw new UsageError(
          `${subject}: two rows are named "${repeated.name}", so they would share their stored failures. Add a placeholder such as %s, $field or %# to the name.`,
        );
      for (const [index, { name, row }] of tests.entries())
        add(caller, { modifier, table: { template, index } }, name, build(...(row as never)));
    };
  return simTest;
}

/** Returns the callback programs for a scenario that runs as the object that the test has passed. */
async function programsOfTest(
  { file, programs }: SimTestOptions,
  scenario: Scenario,
  {
    testPath,
    fullName,
    runner,
    code,
  }: { testPath: string; fullName: string; runner: RunnerName; code: TestModules | undefined },
): Promise<Programs | undefined> {
  if (file !== undefined && programs !== undefined)
    throw new UsageError(
      '`programs`: the test has `file`, which includes the programs. Remove one of them.',
      ['programs'],
    );
  if (programs !== undefined)
    return (runner === 'jest' ? importPrograms : loadPrograms)(findProgramsFile(programs, testPath));
  if (file === undefined) return importProgramsOfCaller(`${testPath}#${fullName}`, scenario, code?.sources);
  const isFromFile = runner === 'jest' && hasCallbackPrograms(scenario);
  return isFromFile ? importPrograms(findScenarioFile(file, testPath)) : undefined;
}

/**
 * Makes the runner point at the user's line that failed, or else at the test. JSON reports have only the
 * stack, so it needs the whole message.
 */
function setStack(error: Error, test: ReturnType<typeof callerOf>, runner: RunnerName): void {
  // vitest would take a simulated program's frames for the test's, and print them again. Jest would repeat a
  // message that the stack does not contain verbatim.
  const message = runner === 'vitest' ? error.message.replaceAll(/^( *)(?=at )/gm, '$1| ') : error.message;
  error.stack = `${error.name}: ${message}\n${test.frame}`;
  const location = failedLines.get(error);
  const file = location && pathOfProjectFile(location);
  if (location === undefined || file === undefined) return;
  const { line } = location;
  const column = 1 + Math.max(0, readProjectFile(location)?.split('\n')[line - 1]?.search(/\S/) ?? 0);
  error.stack = `${error.name}: ${message}\n    at ${file}:${line}:${column}`;
  // The line is already that of the source. vitest would apply its source map again, unless it gets frames.
  if (runner !== 'vitest') return;
  // Its GitHub reporter annotates the first frame in a file that Vite has loaded. A program's file is none.
  const testLine = framesOf(test.frame)[0]?.source.line ?? 1;
  const ofTest = { method: '', file: test.file.replaceAll(sep, '/'), line: testLine, column: 1 };
  const stacks = [{ ...ofTest, file: file.replaceAll(sep, '/'), line, column }, ofTest];
  Object.assign(error, { stacks: resolve(file) === resolve(test.file) ? stacks.slice(0, 1) : stacks });
}

function timeoutMsOf(
  name: string,
  { timeoutMs, timeMs, seeds, singleFaults = Math.min(seeds ?? 0, defaultSingleFaultsMax) }: SimTestOptions,
  testPath: string,
): number {
  if (timeoutMs !== undefined) return timeoutMs;
  // The test's full name is not known yet, so all stored failures of its file count.
  const stored =
    ignoringErrors(() => [...readFailures(failuresPathOf(testPath), () => false).values()].flat()) ?? [];
  const storedMs = storedFailureMs * (stored.length + Number(isExportedTest(name, testPath)));
  const singleFaultsMs = singleFaults === Infinity ? allSingleFaultsMs : msPerSeed * singleFaults;
  if (timeMs !== undefined) return storedMs + timeMs + overtimeMs;
  return storedMs + singleFaultsMs + (seeds === undefined ? overtimeMs : msPerSeed * (seeds + 10));
}

/** How often each test name has been declared in each file. */
const declarationCounts = new Map<string, number>();
