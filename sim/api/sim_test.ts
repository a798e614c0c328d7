/**
 * Runs scenarios as vitest, Jest or node:test tests: `simTest('nothing is lost', { seeds: 100 }, scenario)`.
 */
import { basename, join, relative } from 'node:path';
import * as z from 'zod';
import { printOut } from '../../core/serve/host/printing.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { checkInput, plainFunction, UsageError, wholeNumber } from '../base/input.ts';
import { messageOfError, verbatim } from '../base/message.ts';
import { inconclusiveReasons } from '../run/earned_pass.ts';
import { fullySimulated } from '../run/process.ts';
import type { RunRequest } from '../run/run.ts';
import type { CompleteScenario, Machines, Scenario } from '../run/scenario.ts';
import { type CrashPointOptions, crashPointOptionsSchema, CrashPointSearch } from '../search/crash_points.ts';
import type { ShrinkOptions } from '../search/shrink.ts';
import { activitiesOf, brokenResult, resultOf, type SwarmResult } from '../search/swarm.ts';
import { type Verdict, verdictNameOf } from '../trace/run_info.ts';
import { createViolation, type Violation } from '../trace/violation.ts';
import { reproduceCommand } from './command_lines.ts';
import { completeScenario } from './complete_scenario.ts';
import { describeFailures, summarizeSearch } from './crash_point_report.ts';
import { formatElapsed, plural, slugOf } from './format.ts';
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
import { claimDirectory, reportIn, textWithoutCredentials } from './run_files.ts';
import { overridesSchema, type RunOverrides } from './run_overrides.ts';
import { loadScenario, sourceOf } from './scenario_file.ts';
import { type SeedOutcome, searchSeeds } from './seed_search.ts';
import { optionsFor } from './swarm_runs.ts';
import { type CheckedRun, checkedRunner, explainFailure, isDebugging } from './test_failure.ts';
import { activeCollector, ownFileHint } from './test_file.ts';
import { TestResults } from './test_results.ts';
import { TestProgress } from './test_progress.ts';
import { jobsMax, jobsOfEnvironment, seedsOfTest, type TestSeeds } from './test_seeds.ts';
import { TestWorkers } from './test_workers.ts';
import { version } from '../../core/version.ts';
import { resultsVersion } from '../search/swarm_results.ts';
import type { RunSettings } from './worker_pool.ts';
import { recordOutcome, type TestOutcome } from './suite_index.ts';
import { checkSameScenario, findScenarioFile, type ImportModule } from './test_scenario.ts';
import { callerOf } from './user_code.ts';

/** Options of `simTest`. */
export interface SimTestOptions extends RunOverrides {
  /** The number of new seeds to run, after the saved seeds that failed before. Required without `timeMs`. */
  readonly seeds?: number;
  /** The wall time after which no further new seed starts (default: no limit). At least one always runs. */
  readonly timeMs?: number;
  /**
   * The number of threads that run seeds and shrink, including the test's own. DETCD_JOBS overrides any value
   * but 1. By default, a test that takes more than a few seconds shares the cores with the other `simTest`s
   * that are running. Each further thread evaluates the test file again, or `file` if that is given, and has
   * its own copy of that file's variables. The result does not depend on the number.
   */
  readonly jobs?: number;
  /** The first new seed (default 1). */
  readonly from?: number;
  /**
   * Whether each goal must be reached by some seed (default: true if `seeds` is at least 10, unless `timeMs`
   * ends the test first).
   */
  readonly goals?: boolean;
  /**
   * The file whose default export is the scenario, relative to the working directory or else to the test. The
   * test then loads it as the CLI does, with fresh module state for each run and each boot of a `callback`
   * program, and a failure also prints a `detcd run` command. The test fails with UsageError if its scenario
   * is a modified copy. Jest cannot load the file again, so there it only adds the command.
   */
  readonly file?: string;
  /**
   * The wall-time limit for the whole test (default: 10 s per seed plus 100 s, `timeMs` plus 10 min, or 30
   * min with `crashPoints`).
   */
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
  seeds: wholeNumber(0).optional(),
  timeMs: wholeNumber(1).optional(),
  jobs: wholeNumber(1, jobsMax).optional(),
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
/** The time for the last seed, shrinking and the report, after `timeMs` has passed. */
const overtimeMs = 600_000;

/** With fewer seeds, goals are not checked by default. The seeds are fixed, so this check is never flaky. */
const goalSeedsMin = 10;

/**
 * Declares a test that runs a scenario: first the seeds in `testdata/TESTFILE.seeds.json` next to the test,
 * then new ones, on all free cores. The first seed that fails is added to that file and shrunk, and its
 * report is written to `runs/`, where `index.html` lists all tests. The test also fails if it is
 * inconclusive: a property read only empty data, a kind of operation never succeeded, or no fault was
 * injected. A pass prints one line, and a long test prints its progress. DETCD_SEED=N runs only that seed,
 * and DETCD_SHARD=I/N part I of N of the seeds. DETCD_RESUME=1 continues an interrupted test. Throws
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

/** What only some test runners have. */
export interface RunnerFeatures {
  readonly importModule?: ImportModule;
  /** Whether the runner executes files of the user's before each test file. */
  readonly hasSetupFiles?: () => boolean;
}

/** The longest that a timer can wait. */
const neverMs = 2 ** 31 - 1;

export function simTestOf(
  runner: RunnerName,
  declare: Declare,
  { importModule, hasSetupFiles }: RunnerFeatures = {},
): SimTest {
  return function simTest(name: string, options: SimTestOptions, given?: object): void {
    const subject = `simTest('${name}')`;
    checkInput(given === undefined ? optionsWithScenarioSchema : optionsSchema, options, subject);
    const scenario =
      given === undefined
        ? Object.fromEntries(Object.entries(options).filter(([key]) => key in scenarioSchema.shape))
        : checkInput(scenarioSchema, given, subject);
    if (options.seeds === undefined && options.timeMs === undefined)
      throw new UsageError(
        `${subject}: \`seeds\` is missing. Give a number of seeds, a time budget \`timeMs\`, or both.`,
        ['seeds'],
      );
    const collect = activeCollector();
    if (collect !== undefined) return collect(name, options, scenario);
    const { frame, file } = callerOf(simTest);
    const limitMs = isDebugging() ? neverMs : Math.min(timeoutMsOf(options), neverMs);
    const occurrence = increment(declarationCounts, JSON.stringify([file, name]));
    declare(name, limitMs, async (testPath = file, fullName = name) => {
      const record = (outcome: TestOutcome): void =>
        recordOutcome(
          runsDirectory,
          { path: testPath, name: fullName, occurrence },
          { ...outcome, summary: textWithoutCredentials(outcome.summary) },
        );
      const summary = 'The test is still running, or its process was stopped';
      record({ status: 'unfinished', summary: `${summary}.` });
      const onProgress = (progress: string): void =>
        record({ status: 'unfinished', summary: `${summary}: ${progress}` });
      try {
        if (options.file !== undefined && runner !== 'jest')
          await checkSameScenario(findScenarioFile(options.file, testPath), scenario, options, importModule);
        record({
          status: 'passed',
          summary: await runSimTest(name, options, scenario, testPath, {
            runner,
            fullName,
            occurrence,
            onProgress,
            timeoutMs: limitMs,
            hasSetupFiles: hasSetupFiles?.() ?? false,
          }),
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

function timeoutMsOf({ timeoutMs, timeMs, crashPoints, seeds = 0 }: SimTestOptions): number {
  if (timeoutMs !== undefined) return timeoutMs;
  if (crashPoints) return (timeMs ?? 0) + crashPointsMs;
  return timeMs === undefined ? msPerSeed * (seeds + 10) : timeMs + overtimeMs;
}

const runsDirectory = 'runs';

/** How often each test name has been declared in each file. */
const declarationCounts = new Map<string, number>();

/** Increments a counter, and returns its new value. */
function increment(counts: Map<string, number>, key: string): number {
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

/** Where a test is declared. */
export interface TestContext {
  readonly runner: RunnerName;
  /** The test's name with those of its suites. */
  readonly fullName: string;
  /** Tells apart the tests of one file that have the same name. */
  readonly occurrence: number;
  readonly onProgress: (progress: string) => void;
  /** The wall time after which the runner has given up on the test. */
  readonly timeoutMs: number;
  readonly hasSetupFiles: boolean;
}

/** Runs the body of a `simTest` that is declared in `testPath`, and summarizes its pass. Throws SimTestError. */
export async function runSimTest(
  name: string,
  options: SimTestOptions,
  given: object,
  testPath: string,
  context: Partial<TestContext> = {},
): Promise<string> {
  const test = new RunningTest(name, options, given, testPath, {
    runner: 'vitest',
    fullName: name,
    occurrence: 1,
    onProgress: () => undefined,
    timeoutMs: Infinity,
    hasSetupFiles: false,
    ...context,
  });
  try {
    return await test.run();
  } finally {
    test.close();
  }
}

/** A seed that did not pass. */
type FailedSeed = CheckedRun & { readonly request: RunRequest; readonly search: CrashPointSearch | null };

class RunningTest {
  private readonly name: string;
  private readonly options: SimTestOptions;
  private readonly testPath: string;
  private readonly context: TestContext;
  private readonly scenarioFile: string | undefined;
  private readonly scenario: CompleteScenario;
  private readonly corpusFile: string;
  private readonly corpus: ReturnType<typeof readCorpus>;
  private readonly seeds: TestSeeds;
  private readonly progress: TestProgress;
  private readonly results: TestResults | undefined;
  private finishedCount: number;
  private readonly workers: TestWorkers;
  private readonly searches: CrashPointSearch[] = [];
  private readonly runChecked = checkedRunner((wallMs) => this.workers.noteRun(wallMs));

  constructor(name: string, options: SimTestOptions, given: object, testPath: string, context: TestContext) {
    [this.name, this.options, this.testPath, this.context] = [name, options, testPath, context];
    const { file, seeds = Infinity, from = 1, timeMs = Infinity, finds, crashPoints = false } = options;
    const scenarioFile = (this.scenarioFile =
      file === undefined ? undefined : findScenarioFile(file, testPath));
    // Jest's `require` cannot load ES modules, which a reload needs.
    const loadedFile = context.runner === 'jest' ? undefined : scenarioFile;
    this.scenario =
      loadedFile === undefined
        ? completeScenario(given, scenarioFile ?? testPath)
        : loadScenario(loadedFile).scenario;
    this.corpusFile = corpusPath(testPath);
    this.corpus = readCorpus(this.corpusFile);
    // A part of the seeds need not find a known bug.
    this.seeds = seedsOfTest(
      entriesOf(this.corpus, context.fullName).map(seedOf),
      from,
      seeds,
      finds === undefined,
    );
    const jobs = jobsOfEnvironment() ?? options.jobs;
    const isSingle = options.jobs === 1 || isDebugging();
    this.progress = new TestProgress({ name, seeds: this.seedCount, timeMs });
    // Reproducing one seed must not replace the results of all, and `detcd report` cannot expect a failure.
    const hasResults = process.env['DETCD_SEED'] === undefined && finds === undefined;
    this.results = hasResults ? this.createResults(jobs ?? 1) : undefined;
    this.finishedCount = this.results?.resumed.size ?? 0;
    this.workers = new TestWorkers({
      name: this.scenario.name,
      path: loadedFile ?? this.address,
      settings: this.settings,
      jobs: isSingle || crashPoints !== false ? 1 : jobs,
      // A setup file may mock a module, and a worker that lacks the mock may still agree on the first seed.
      obstacle:
        context.hasSetupFiles && loadedFile === undefined && options.jobs === undefined
          ? `worker threads do not run \`setupFiles\`. If the scenario does not depend on them, set the test's \`jobs\`. Otherwise: ${ownFileHint}`
          : undefined,
      onUnusable: (reason) =>
        this.progress.print(textWithoutCredentials(`using one core, because ${reason}`)),
    });
  }

  async run(): Promise<string> {
    const { name, seeds, options, workers } = this;
    if (this.seedCount === 0) {
      if (
        seeds.shard.count === 1 ||
        (options.seeds === 0 && entriesOf(this.corpus, this.context.fullName).length === 0)
      )
        throw new SimTestError(
          `there is nothing to run: \`seeds\` is 0, and ${this.corpusFile} has no seeds for this test`,
        );
      printOut(`SKIPPED ${name}: other shards have all of its seeds\n`);
      return 'Other shards have all of its seeds.';
    }
    const { passes, failure } = await searchSeeds({
      ...seeds,
      timeMs: options.timeMs ?? Infinity,
      workers,
      runHere: (seed) => this.runSeed(seed),
      resumed: this.results?.resumed ?? new Map(),
      onResult: (result) => this.onResult(result),
    });
    if (failure === undefined) return this.confirmPass(passes);
    if (failure.problem === null && isSought(failure.file.info.verdict, options))
      return `Seed ${failure.request.seed} found the known bug.`;
    throw this.errorFor(failure);
  }

  close(): void {
    this.workers.close();
    this.results?.close();
  }

  private get seedCount(): number {
    return this.seeds.saved.length + this.seeds.freshCount;
  }

  private get relativePath(): string {
    return relative(process.cwd(), this.testPath).replaceAll('\\', '/');
  }

  /** The test as the CLI names it. */
  private get address(): string {
    return `${this.relativePath}#${this.context.fullName}`;
  }

  /** The options that override the scenario's settings. */
  private get settings(): RunSettings {
    const overrides = Object.entries(this.options).filter(
      ([key, value]) => key in overridesSchema.shape && value !== undefined,
    );
    return { bugs: [], ...Object.fromEntries(overrides) };
  }

  /** Whether each goal must be reached once all seeds have run. */
  private get hasGoals(): boolean {
    const { goals, seeds = 0 } = this.options;
    return goals ?? seeds >= goalSeedsMin;
  }

  private createResults(jobs: number): TestResults {
    const { scenarioFile, testPath, context, options } = this;
    return new TestResults({
      preferred: join(runsDirectory, basename(testPath), slugOf(context.fullName)),
      owner: [testPath, context.fullName, context.occurrence],
      scenario: this.scenario.name,
      source: () => ({
        path: scenarioFile ?? this.address,
        crc32c: sourceOf(scenarioFile ?? testPath).crc32c,
      }),
      session: {
        kind: 'detcd swarm',
        version: resultsVersion,
        build: version,
        ...this.settings,
        goalRuns: this.hasGoals ? Math.min(options.seeds ?? goalSeedsMin, goalSeedsMin) : 0,
        jobs,
        shard: this.seeds.shard,
        ...(options.timeMs === undefined && { runs: this.seedCount }),
      },
      // The summary of a search of crash points is not in the file.
      resumes: process.env['DETCD_RESUME'] === '1' && !options.crashPoints,
    });
  }

  private onResult(result: SwarmResult): void {
    const { progress, results } = this;
    if (progress.isLong) results?.keep();
    // A saved seed runs again even if the test resumes.
    if (results?.resumed.has(result.seed) !== true || !result.passed) {
      // A report on several tests must not check the goals of one that has turned that off.
      const missed = this.hasGoals ? result.missed : [];
      results?.add({ ...result, missed, endedMs: Math.round(progress.elapsedMs) });
      this.finishedCount++;
    }
    if (!result.passed) return progress.isLong ? progress.print(`seed ${result.seed} failed`) : undefined;
    const text = progress.countSeeds(this.finishedCount, this.workers.jobs);
    if (text !== undefined)
      this.context.onProgress(
        results?.path === undefined ? text : `${text}. DETCD_RESUME=1 continues from ${results.path}`,
      );
  }

  private async runSeed(seed: string): Promise<SeedOutcome<FailedSeed>> {
    const { options, scenario, corpusFile, corpus } = this;
    // A runner that times out only stops waiting for the test.
    if (this.progress.elapsedMs > this.context.timeoutMs)
      throw new SimTestError(
        `the test timed out after ${plural(this.finishedCount, 'seed')}: raise \`timeoutMs\`, or set \`timeMs\``,
      );
    const startMs = performance.now();
    const seeded = { ...this.settings, scenario, seed };
    const search = await searchCrashPoints(seeded, options);
    if (search !== null) this.searches.push(search);
    const request =
      search === null
        ? withStoredFaults(seeded, corpusFile, this.context.fullName, corpus)
        : runToReport(search, seeded, options);
    const run = this.runChecked(request);
    const failure = { ...run, request, search };
    const timing = { wallMs: Math.round(performance.now() - startMs), endedMs: 0 };
    if (run.problem !== null) {
      const broken = { scenario: scenario.name, seed, canary: false };
      const id = run.file === null ? 'run/no-exception' : 'run/deterministic';
      const violation = createViolation(id, verbatim(run.problem[0] ?? ''), 0);
      return {
        result: brokenResult(broken, optionsFor(broken, scenario, this.settings), violation, timing),
        failure,
      };
    }
    const result = resultOf(run.file, false, timing);
    return result.passed ? { result } : { result, failure };
  }

  /** Saves, shrinks and explains a failing seed. */
  private errorFor({ request, search, file, problem }: FailedSeed): SimTestError {
    const { name, scenario, corpusFile, context } = this;
    const { seed } = request;
    if (search === null) saveRegression(corpusFile, context.fullName, seed, file?.info);
    // Test runners treat the name filter as a regular expression.
    const pattern = quoted(name.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&'));
    const directory = problem === null ? directoryFor(this.testPath, name, seed) : '';
    const [headline, ...details] =
      problem === null
        ? explainFailure(request, file, this.shrinkOptions(request), context.fullName, directory)
        : problem;
    const lines = [`${scenario.name} seed ${seed}: ${headline}`, ...details.map((line) => `  ${line}`), ''];
    if (search !== null) lines.push(...describeFailures(search).map(textWithoutCredentials), '');
    else if (request.faultSchedule !== undefined)
      lines.push(
        `These faults come from ${relative('.', corpusFile)}, not from the nemesis. If they no longer matter, delete the entry with seed ${seed} under "${context.fullName}" in that file.`,
      );
    if (problem === null) lines.push(...warningLines(file.info));
    lines.push(
      `reproduce: DETCD_SEED=${seed} ${commandOf[context.runner](quoted(this.relativePath), pattern)}`,
    );
    const named = this.scenarioFile ?? (findScenario(scenario.name) === scenario ? scenario.name : null);
    if (file !== null && named !== null && request.faultSchedule === undefined)
      lines.push(`or:        ${reproduceCommand(file.info, { scenario: named })}`);
    const status = problem === null ? verdictNameOf(file.info.verdict) : 'failed';
    const report = problem === null ? reportIn(directory) : undefined;
    return errorWith({ status, summary: `Seed ${seed}: ${headline}`, report }, lines.join('\n'));
  }

  private shrinkOptions(request: RunRequest): ShrinkOptions {
    const { shrinkAttempts: attempts = 50 } = this.options;
    const of = attempts === Infinity ? '' : ` of at most ${attempts}`;
    let lastMs = performance.now();
    return {
      attempts,
      parallel: (search) => this.workers.shrinker(request, search, attempts),
      onRun: ({ tried }) => {
        this.workers.noteRun(performance.now() - lastMs);
        lastMs = performance.now();
        this.progress.update(`shrinking seed ${request.seed}, attempt ${tried}${of}`);
      },
    };
  }

  /**
   * Prints and returns the summary of a test in which no seed failed. Throws unless it has earned its pass.
   */
  private confirmPass(passes: readonly SwarmResult[]): string {
    const { name, options, searches } = this;
    const { number, count } = this.seeds.shard;
    const seeds = plural(passes.length, 'seed');
    const isWhole = process.env['DETCD_SEED'] === undefined && count === 1;
    const reasons = inconclusiveReasons(
      searches.length > 0 ? searches.flatMap(({ activities }) => activities) : activitiesOf(passes),
      isWhole && options.seeds !== 0 ? 'test' : 'sample',
    );
    if (reasons.length > 0) {
      const lines = reasons.map(({ id, message }) => `  ${id}: ${message}`);
      const summary = reasons.map(({ message }) => message).join('\n');
      throw errorWith(
        { status: 'inconclusive', summary },
        [`inconclusive after ${seeds}:`, ...lines].join('\n'),
      );
    }
    if (searches[0] !== undefined && searches.every(({ points }) => points === 0)) {
      const summary = summarizeSearch(searches[0]);
      throw errorWith({ status: 'inconclusive', summary }, `inconclusive: ${summary}`);
    }
    if (options.finds !== undefined)
      throw new SimTestError(`none of ${passes.length} seeds found ${String(options.finds)}`);
    const resumedCount = this.results?.resumed.size ?? 0;
    const isOutOfTime = passes.length < this.seedCount;
    const reached = new Set(passes.flatMap((result) => result.reached));
    const missed = this.scenario.sometimes.map(({ goal }) => goal).filter((goal) => !reached.has(goal));
    if (isWhole && (options.goals ?? (this.hasGoals && !isOutOfTime)) && missed.length > 0)
      throw new SimTestError(`none of ${passes.length} seeds reached this goal: ${missed.join('; ')}`);
    const summary = [
      `${seeds}${count > 1 ? ` of shard ${number}/${count}` : ''}${isOutOfTime ? ` in ${formatElapsed(this.progress.elapsedMs)}` : ''}`,
      ...(resumedCount > 0 ? [`${resumedCount} of them from an earlier run`] : []),
      searches.length > 0 ? summarizeSearch(...searches) : summarizePass(passes),
    ].join(', ');
    const warnings = new Set(passes.flatMap(warningLines));
    printOut(`PASSED  ${name}: ${summary}\n${[...warnings].map((line) => `  ${line}\n`).join('')}`);
    return summary;
  }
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

function isSought({ violations }: Verdict, { finds }: SimTestOptions): boolean {
  // If a program could not be simulated, the other violations say nothing about the known bug.
  const unsimulated = violations.filter(({ id }) => id === fullySimulated.id);
  const candidates = unsimulated.length > 0 ? unsimulated : violations;
  return candidates.some((violation) =>
    typeof finds === 'function' ? finds(violation) : violation.id === finds,
  );
}

/** How often each test name has failed in this process. Tests in different suites may share a name. */
const failureCounts = new Map<string, number>();

/** Claims the directory for a failing seed: `runs/TESTFILE/TEST-NAME-SEED`. */
function directoryFor(testPath: string, name: string, seed: string): string {
  const key = JSON.stringify([testPath, name, seed]);
  const preferred = join(runsDirectory, basename(testPath), `${slugOf(name)}-${seed}`);
  return claimDirectory(preferred, [key, increment(failureCounts, key)]);
}

function quoted(word: string): string {
  return /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
