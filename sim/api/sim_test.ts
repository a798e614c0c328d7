/**
 * Runs scenarios as vitest, Jest or node:test tests: `simTest('nothing is lost', { seeds: 100 }, scenario)`.
 */
import { basename, join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as z from 'zod';
import { printOut } from '../../core/serve/host/printing.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { checkInput, plainFunction, UsageError, wholeNumber } from '../base/input.ts';
import { messageOfError } from '../base/message.ts';
import { inconclusiveReasons } from '../run/earned_pass.ts';
import { fullySimulated } from '../run/process.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { CompleteScenario, Machines, Scenario } from '../run/scenario.ts';
import { type CrashPointOptions, crashPointOptionsSchema, CrashPointSearch } from '../search/crash_points.ts';
import { shrink, ShrinkError } from '../search/shrink.ts';
import { activitiesOf, resultOf, type SwarmResult } from '../search/swarm.ts';
import type { RunFile } from '../trace/codec.ts';
import { type Verdict, verdictNameOf } from '../trace/run_info.ts';
import type { Violation } from '../trace/violation.ts';
import { reproduceCommand } from './command_lines.ts';
import { completeScenario } from './complete_scenario.ts';
import { findDivergence } from './confirm.ts';
import { describeFailures, summarizeSearch } from './crash_point_report.ts';
import { plural } from './format.ts';
import { summarizePass } from './pass_summary.ts';
import { warningLines } from './warnings.ts';
import type { DefaultMachines } from './pure/index.ts';
import { scenarioSchema } from './pure/scenario.ts';
import {
  corpusPath,
  entriesOf,
  readCorpus,
  saveRegression,
  seedOf,
  withStoredFaults,
} from './regressions.ts';
import { claimDirectory, reportIn, textWithoutCredentials, writeRunFiles } from './run_files.ts';
import { overridesSchema, type RunOverrides } from './run_request.ts';
import { loadScenario } from './scenario_file.ts';
import { recordOutcome, type TestOutcome } from './suite_index.ts';
import { checkSameScenario, findScenarioFile, type ImportModule } from './test_scenario.ts';
import { callerOf } from './user_code.ts';
import { describeShrinking, explained, explainedShrunk } from './explained_run.ts';
import { detailsBesides, formatExplanation } from './explanation_text.ts';

/** Options of `simTest`. */
export interface SimTestOptions extends RunOverrides {
  /** The number of new seeds to run, after the saved seeds that failed before. */
  readonly seeds: number;
  /** The first new seed (default 1). */
  readonly from?: number;
  /** Whether each goal must be reached by some seed (default: true if `seeds` is at least 10). */
  readonly goals?: boolean;
  /**
   * The file whose default export is the scenario, relative to the working directory or else to the test. The
   * test then loads it as the CLI does, with fresh module state for each run and each boot of a `callback`
   * program, and a failure also prints a `detcd run` command. The test fails with UsageError if its scenario
   * is a modified copy. Jest cannot load the file again, so there it only adds the command.
   */
  readonly file?: string;
  /** The wall-time limit for the whole test (default: 10 s per seed plus 100 s, or 30 min with `crashPoints`). */
  readonly timeoutMs?: number;
  /** The most candidate runs to try when shrinking a failing seed (default 50), or Infinity. */
  readonly shrinkAttempts?: number;
  /**
   * Replaces the nemesis with an exhaustive search (default false). Each seed runs once without faults, and then
   * once for each of its I/O boundaries and each kind of fault. Failing seeds are not saved.
   */
  readonly crashPoints?: boolean | CrashPointOptions;
  /**
   * Inverts the test, for a known bug. It passes as soon as a seed has a violation with this property id, or
   * one that this predicate accepts. It fails if no seed has, or if an earlier seed fails in another way.
   */
  readonly finds?: string | ((violation: Violation) => boolean);
}

const optionsSchema = overridesSchema.extend({
  seeds: wholeNumber(0),
  from: wholeNumber(0).optional(),
  goals: z.boolean().optional(),
  file: z.string().optional(),
  timeoutMs: z.number().min(0).or(z.literal(Infinity)).optional(),
  shrinkAttempts: wholeNumber(0).or(z.literal(Infinity)).optional(),
  crashPoints: z.union([z.boolean(), crashPointOptionsSchema]).optional(),
  finds: z
    .union([z.string(), plainFunction], "a property id such as 'scenario/check', or a predicate")
    .optional(),
});
const optionsWithScenarioSchema = optionsSchema.extend(scenarioSchema.shape);

/**
 * Thrown when a seed fails, a goal is never reached, or the test is inconclusive. For a failed seed, the
 * message has the command that reproduces it.
 */
export class SimTestError extends Error {
  /** Always `SimTestError`. */
  override readonly name = 'SimTestError';
}

const msPerSeed = 10_000;
const crashPointsMs = 1_800_000;

/** With fewer seeds, goals are not checked by default. The seeds are fixed, so this check is never flaky. */
const goalSeedsMin = 10;

/**
 * Declares a test that runs a scenario: first the seeds in `testdata/TESTFILE.seeds.json` next to the test,
 * then new ones. The first seed that fails is added to that file and shrunk, and its report is written to
 * `runs/`, where `index.html` lists all tests. The test also fails if it is inconclusive: a property read only empty data, a kind of operation
 * never succeeded, or no fault was injected. A pass prints one line. DETCD_SEED=N runs only that seed. Throws
 * UsageError if an option or the scenario is invalid.
 *
 * Without the `file` option, a variable outside a `callback` program's function is shared by all machines and
 * survives their crashes, which can hide a bug. Declare a program's state inside its function.
 *
 * @example
 * import { etcd, node, simTest, unique } from 'detcd';
 *
 * simTest('an invoice is charged once', {
 *   machines: { etcd: etcd(), worker: node('./worker.ts', { count: 3 }) },
 *   seeds: 200,
 *   check: ({ logs }) => unique(logs('charged'), 'invoice'),
 * });
 */
export interface SimTest {
  <Of extends Machines = DefaultMachines, Primary extends string = string, Input = unknown>(
    name: string,
    test: SimTestOptions & Scenario<Of, Primary, Input>,
  ): void;
  <Of extends Machines = DefaultMachines, Primary extends string = string, Input = unknown>(
    name: string,
    options: SimTestOptions,
    scenario: Scenario<Of, Primary, Input>,
  ): void;
}

/** By test runner: the command that runs one test of a file. Both are quoted for a shell. */
const commandOf = {
  vitest: (path: string, pattern: string) => `npx vitest run ${path} -t ${pattern}`,
  jest: (path: string, pattern: string) =>
    `NODE_OPTIONS=--experimental-vm-modules npx jest ${path} -t ${pattern}`,
  node: (path: string, pattern: string) => `node --test --test-name-pattern ${pattern} ${path}`,
};

export type RunnerName = keyof typeof commandOf;

/**
 * Declares a test in a test runner. The runner passes the test file's path to `body`, if it knows the path,
 * and the test's name with those of its suites.
 */
export type Declare = (
  name: string,
  timeoutMs: number,
  body: (testPath?: string, fullName?: string) => Promise<void>,
) => void;

/** The longest that a timer can wait. */
const neverMs = 2 ** 31 - 1;

export function simTestOf(runner: RunnerName, declare: Declare, importModule?: ImportModule): SimTest {
  return function simTest(name: string, options: SimTestOptions, given?: object): void {
    const subject = `simTest('${name}')`;
    checkInput(given === undefined ? optionsWithScenarioSchema : optionsSchema, options, subject);
    const scenario =
      given === undefined
        ? Object.fromEntries(Object.entries(options).filter(([key]) => key in scenarioSchema.shape))
        : checkInput(scenarioSchema, given, subject);
    const timeoutMs =
      options.timeoutMs ?? (options.crashPoints ? crashPointsMs : msPerSeed * (options.seeds + 10));
    const { frame, file } = callerOf(simTest);
    const limitMs = isDebugging() ? neverMs : Math.min(timeoutMs, neverMs);
    const occurrence = count(declarationCounts, JSON.stringify([file, name]));
    declare(name, limitMs, async (testPath = file, fullName = name) => {
      const record = (outcome: TestOutcome): void =>
        recordOutcome(
          runsDirectory,
          { path: testPath, name: fullName, occurrence },
          { ...outcome, summary: textWithoutCredentials(outcome.summary) },
        );
      record({ status: 'unfinished', summary: 'The test is still running, or its process was stopped.' });
      try {
        if (options.file !== undefined && runner !== 'jest')
          await checkSameScenario(findScenarioFile(options.file, testPath), scenario, options, importModule);
        record({
          status: 'passed',
          summary: await runSimTest(name, options, scenario, testPath, runner, fullName),
        });
      } catch (error) {
        record(outcomes.get(error as Error) ?? { status: 'failed', summary: messageOfError(error).message });
        // Make the runner point at the user's test instead of this file.
        if (error instanceof SimTestError || error instanceof UsageError)
          error.stack = `${error.name}: ${runner === 'vitest' ? name : error.message}\n${frame}`;
        throw error;
      }
    });
  };
}

const runsDirectory = 'runs';

/** How often each test name has been declared in each file. */
const declarationCounts = new Map<string, number>();

/** Increments a counter, and returns its new value. */
function count(counts: Map<string, number>, key: string): number {
  counts.set(key, (counts.get(key) ?? 0) + 1);
  return counts.get(key) ?? 0;
}

/** What the suite's index shows for an error. It is not a field, because test runners print those. */
const outcomes = new WeakMap<Error, TestOutcome>();

function errorWith(outcome: TestOutcome, message: string): SimTestError {
  const error = new SimTestError(message);
  outcomes.set(error, outcome);
  return error;
}

/** Runs the body of a `simTest` that is declared in `testPath`, and summarizes its pass. Throws SimTestError. */
export async function runSimTest(
  name: string,
  options: SimTestOptions,
  given: object,
  testPath: string,
  runner: RunnerName = 'vitest',
  fullName = name,
): Promise<string> {
  const scenarioFile = options.file === undefined ? undefined : findScenarioFile(options.file, testPath);
  // Jest's `require` cannot load ES modules, which a reload needs.
  const scenario =
    scenarioFile === undefined || runner === 'jest'
      ? completeScenario(given, scenarioFile ?? testPath)
      : loadScenario(scenarioFile).scenario;
  const corpusFile = corpusPath(testPath);
  const corpus = readCorpus(corpusFile);
  const known = entriesOf(corpus, fullName).map(seedOf);
  const missed = new Set(scenario.sometimes.map(({ goal }) => goal));
  const seeds = seedsFor(options, known);
  if (seeds.length === 0) {
    throw new SimTestError(
      `there is nothing to run: \`seeds\` is 0, and ${corpusFile} has no seeds for this test`,
    );
  }
  const results: SwarmResult[] = [];
  const warnings = new Set<string>();
  const runSeed = seedRunner();
  const searches: CrashPointSearch[] = [];
  for (const seed of seeds) {
    const seeded = requestFor(scenario, seed, options);
    const search = await searchCrashPoints(seeded, options); // oxlint-disable-line no-await-in-loop
    if (search !== null) searches.push(search);
    const request =
      search === null
        ? withStoredFaults(seeded, corpusFile, fullName, corpus)
        : runToReport(search, seeded, options);
    const { file, problem } = runSeed(request);
    for (const line of warningLines(file?.info ?? {})) warnings.add(line);
    if (problem !== null || !file.info.verdict.passed) {
      if (problem === null && isSought(file.info.verdict, options))
        return `Seed ${seed} found the known bug.`;
      if (search === null) saveRegression(corpusFile, fullName, seed, file?.info);
      const path = relative(process.cwd(), testPath).replaceAll('\\', '/');
      // Test runners treat the name filter as a regular expression.
      const command = commandOf[runner](quoted(path), quoted(name.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')));
      const directory = problem === null ? directoryFor(testPath, name, seed) : '';
      const [headline, ...details] =
        problem === null ? explainFailure(request, file, options, fullName, directory) : problem;
      const lines = [`${scenario.name} seed ${seed}: ${headline}`, ...details.map((line) => `  ${line}`), ''];
      if (search !== null) lines.push(...describeFailures(search).map(textWithoutCredentials), '');
      else if (request.faultSchedule !== undefined)
        lines.push(
          `These faults come from ${relative('.', corpusFile)}, not from the nemesis. If they no longer matter, delete the entry with seed ${seed} under "${fullName}" in that file.`,
        );
      if (problem === null) lines.push(...warningLines(file.info));
      lines.push(`reproduce: DETCD_SEED=${seed} ${command}`);
      const named = scenarioFile ?? (findScenario(scenario.name) === scenario ? scenario.name : null);
      if (file !== null && named !== null && request.faultSchedule === undefined)
        lines.push(`or:        ${reproduceCommand(file.info, { scenario: named })}`);
      const status = problem === null ? verdictNameOf(file.info.verdict) : 'failed';
      const report = problem === null ? reportIn(directory) : undefined;
      throw errorWith({ status, summary: `Seed ${seed}: ${headline}`, report }, lines.join('\n'));
    }
    results.push(resultOf(file, false, { wallMs: 0, endedMs: 0 }));
    for (const { goal, reached } of file.info.sometimes) if (reached) missed.delete(goal);
    // Yield to the event loop, so that the test runner can report progress and enforce its timeout.
    await new Promise((resolve) => setImmediate(resolve)); // oxlint-disable-line no-await-in-loop
  }
  const isWhole = process.env['DETCD_SEED'] === undefined && options.seeds > 0;
  const reasons = inconclusiveReasons(
    searches.length > 0 ? searches.flatMap(({ activities }) => activities) : activitiesOf(results),
    isWhole ? 'test' : 'sample',
  );
  if (reasons.length > 0) {
    const lines = reasons.map(({ id, message }) => `  ${id}: ${message}`);
    const summary = reasons.map(({ message }) => message).join('\n');
    throw errorWith(
      { status: 'inconclusive', summary },
      [`inconclusive after ${plural(seeds.length, 'seed')}:`, ...lines].join('\n'),
    );
  }
  if (searches[0] !== undefined && searches.every(({ points }) => points === 0)) {
    const summary = summarizeSearch(searches[0]);
    throw errorWith({ status: 'inconclusive', summary }, `inconclusive: ${summary}`);
  }
  if (options.finds !== undefined)
    throw new SimTestError(`none of ${seeds.length} seeds found ${String(options.finds)}`);
  const checksGoals =
    process.env['DETCD_SEED'] === undefined && (options.goals ?? options.seeds >= goalSeedsMin);
  if (checksGoals && missed.size > 0) {
    throw new SimTestError(`none of ${options.seeds} seeds reached this goal: ${[...missed].join('; ')}`);
  }
  const summary = `${plural(seeds.length, 'seed')}, ${searches.length > 0 ? summarizeSearch(...searches) : summarizePass(results)}`;
  printOut(`PASSED  ${name}: ${summary}\n${[...warnings].map((line) => `  ${line}\n`).join('')}`);
  return summary;
}

/** Tries all crash points of a seed. Returns null unless the test has the `crashPoints` option. */
async function searchCrashPoints(
  request: RunRequest,
  { crashPoints = false }: SimTestOptions,
): Promise<CrashPointSearch | null> {
  if (crashPoints === false) return null;
  const search = new CrashPointSearch(request, crashPoints === true ? {} : crashPoints);
  // oxlint-disable-next-line no-await-in-loop
  while (search.advance()) await new Promise((resolve) => setImmediate(resolve));
  return search;
}

/** Returns the request of a search's most relevant failure, or else of its run without faults. */
function runToReport(
  { failures }: CrashPointSearch,
  request: RunRequest,
  options: SimTestOptions,
): RunRequest {
  const failure = failures.find(({ file }) => isSought(file.info.verdict, options)) ?? failures[0];
  return failure?.request ?? { ...request, faultSchedule: [] };
}

function seedsFor({ seeds, from = 1 }: SimTestOptions, known: readonly string[]): readonly string[] {
  const only = process.env['DETCD_SEED'];
  if (only !== undefined) return [only];
  const fresh = Array.from({ length: seeds }, (_, at) => String(from + at));
  return [...known, ...fresh.filter((seed) => !known.includes(seed))];
}

function requestFor(scenario: CompleteScenario, seed: string, options: SimTestOptions): RunRequest {
  const overrides = Object.entries(options).filter(([key]) => key in overridesSchema.shape);
  return { ...Object.fromEntries(overrides), scenario, seed };
}

/** `problem` explains why the seed has no valid verdict: it threw, or it is nondeterministic. */
type SeedOutcome =
  | { readonly file: RunFile; readonly problem: null }
  | { readonly file: RunFile | null; readonly problem: readonly string[] };

/** Under a debugger each seed runs only once, so that a breakpoint is hit only once. */
const isDebugging = (): boolean => process.env['DETCD_INSPECT'] !== undefined;

/**
 * Returns a function that runs one seed of a test. The scenario's closures cannot be copied, so state may
 * leak through them from one run to the next. To detect that, the function runs the first seed twice. When a
 * later seed fails, it repeats both that seed and the first one.
 */
function seedRunner(): (request: RunRequest) => SeedOutcome {
  let first: readonly [RunRequest, RunFile] | undefined;
  return (request) => {
    try {
      const file = runScenario(request);
      if (isDebugging() || (first !== undefined && file.info.verdict.passed)) return { file, problem: null };
      const problem =
        findDivergence(request, file) ?? (first === undefined ? null : findDivergence(...first));
      first ??= [request, file];
      return problem === null ? { file, problem: null } : { file, problem };
    } catch (error) {
      if (error instanceof UsageError) return { file: null, problem: [error.message] };
      const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
      return { file: null, problem: ['the run threw', ...stack.split('\n')] };
    }
  };
}

function isSought({ violations }: Verdict, { finds }: SimTestOptions): boolean {
  // If a program could not be simulated, the other violations say nothing about the known bug.
  const unsimulated = violations.filter(({ id }) => id === fullySimulated.id);
  const candidates = unsimulated.length > 0 ? unsimulated : violations;
  return candidates.some((violation) =>
    typeof finds === 'function' ? finds(violation) : violation.id === finds,
  );
}

/** Shrinks a failing run and writes its timeline. Returns the report, headline first. */
function explainFailure(
  request: RunRequest,
  file: RunFile,
  { shrinkAttempts = 50 }: SimTestOptions,
  test: string,
  directory: string,
): string[] {
  const {
    violations: [violation],
    checks,
  } = file.info.verdict;
  if (violation === undefined) {
    const inconclusive = checks.filter(({ status }) => status === 'violated' || status === 'unknown');
    return [
      ...inconclusive.map(({ id, status, detail }) => `${id}: ${status} ${detail?.message ?? ''}`),
      writeTimeline(file, directory),
    ];
  }
  const shrunk = isDebugging() ? { file, lines: [] } : shrinkFailure(request, file, shrinkAttempts, test);
  // The message describes the run that the report shows.
  const { explanation, verdict } = shrunk.file.info;
  const shown = verdict.violations[0] ?? violation;
  const { id, message, location } = shown;
  return [
    `${id}${location === undefined ? '' : ` (${location.file}:${location.line})`}: ${message}`,
    ...detailsBesides(shown, explanation),
    '',
    ...(explanation === undefined ? [] : formatExplanation(explanation)),
    ...shrunk.lines,
    writeTimeline(shrunk.file, directory),
  ];
}

function shrinkFailure(
  request: RunRequest,
  original: RunFile,
  attempts: number,
  test: string,
): { file: RunFile; lines: string[] } {
  try {
    const shrunk = shrink(request, { attempts });
    const file = explainedShrunk(request, shrunk, { test });
    const lines = describeShrinking(file.info, shrunk);
    if (!shrunk.exhausted)
      lines.push(
        `Shrinking stopped after ${plural(attempts, 'attempt')}. More \`shrinkAttempts\` may shrink it further.`,
      );
    return { file, lines };
  } catch (error) {
    // The violation matters more than what went wrong with a smaller run.
    if (!(error instanceof ShrinkError || error instanceof UsageError)) throw error;
    return {
      file: explained(request, original, { test }),
      lines: [`It could not be shrunk: ${error.message}`],
    };
  }
}

/** How often each test name has failed in this process. Tests in different suites may share a name. */
const failureCounts = new Map<string, number>();

/** Claims the directory for a failing seed: `runs/TESTFILE/TEST-NAME-SEED`. */
function directoryFor(testPath: string, name: string, seed: string): string {
  const key = JSON.stringify([testPath, name, seed]);
  const words = name.toLowerCase().match(/[a-z0-9]+/g) ?? ['test'];
  const preferred = join(runsDirectory, basename(testPath), `${words.join('-').slice(0, 80)}-${seed}`);
  return claimDirectory(preferred, [key, count(failureCounts, key)]);
}

function writeTimeline(file: RunFile, directory: string): string {
  const { trace, report } = writeRunFiles(directory, file);
  return `report: ${pathToFileURL(report ?? trace).href}`;
}

function quoted(word: string): string {
  return /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
