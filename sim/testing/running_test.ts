/**
 * The body of a `simTest`. It loads the test's scenario, calls `search` with the test's options, and reports
 * the result: it stores, shrinks and explains a failure, or summarizes the pass.
 */
import { basename, join, relative } from 'node:path';
import { singleFaultOf } from '../base/seed.ts';
import { printable } from '../../core/base/bytes.ts';
import { shellQuote, withVariable, printOut } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import type { SimTestOptions } from './options.ts';
import { type FailedSeed, LocalRunner } from '../pool/local_runner.ts';
import type { LoadedRequest, LoadedScenario, ScenarioLoader } from '../load/loader.ts';
import { fullySimulated } from '../run/machines/process.ts';
import { replacementOf } from '../run/run.ts';
import { workBeforeNotice } from '../search/budget.ts';
import type { ShrinkOptions } from '../search/shrink/shrink.ts';
import { countRuns, onlyShard, resultOf, type SwarmResult } from '../search/swarm.ts';
import { type Verdict, verdictNameOf } from '../trace/run_info.ts';
import { formatVerdict, formatElapsed, formatRow, plural, slugOf, wrappedRow } from '../report/format.ts';
import { redactedInfo, redactorOf } from '../report/redaction.ts';
import { describeTried, emptyReadLines, faultsLine, untriedLines } from '../report/pass_summary.ts';
import { FailureStore } from './stored_failures.ts';
import type { Programs } from '../load/program_bundle.ts';
import { ScriptGuard } from './script_guard.ts';
import { claimDirectory, inFileName, reportIn, textWithoutCredentials } from '../files/run_files.ts';
import { overridesSchema } from '../load/run_overrides.ts';
import type { CoverageReporter } from '../files/coverage_files.ts';
import { reportExperiments } from '../pool/experiments.ts';
import { formatSummary, indented, type SummaryText } from '../report/summary_text.ts';
import { reportFailure } from '../report/test_failure.ts';
import { readTestModules, type TestModules } from '../load/test_modules.ts';
import { TestResults } from './test_results.ts';
import { TestProgress } from './test_progress.ts';
import { jobsOfEnvironment, seedOfEnvironment, shardOfEnvironment } from './test_environment.ts';
import { prepareScenario, storedFailuresOf } from './test_subject.ts';
import { OrderedScheduler } from '../pool/ordered_scheduler.ts';
import { type FinishedSearch, search, type SearchSettings } from '../pool/search.ts';
import { hasBudget, type StoredFailures, type Subject } from '../pool/search_plan.ts';
import type { UnstampedSession } from '../search/swarm_results.ts';
import type { RunSettings } from '../pool/worker_pool.ts';
import { linkFrom, type TestOutcome } from '../report/results_page.ts';
import { tallySubject } from '../report/results_tally.ts';
import type { RunName } from '../trace/summary/notes.ts';
import type { SubjectTally } from '../trace/summary/results.ts';
import { findScenarioFile } from '../load/file_option.ts';
import { reportLostReads } from '../load/vitest_reads.ts';
import { suggestKnownFailure } from '../report/known_failures.ts';
import { matchesFailure } from '../run/verdict/known_failures.ts';
import { abridge, describeReason, noteLines } from '../report/verdict.ts';
import { SeedOutput } from '../pool/seed_console.ts';
import { wantsDebugger } from '../runtimes/node/session.ts';
import { debugSingleSeed, reportSingleSeed } from './single_seed.ts';
import type { SourceLine, Violation } from '../trace/violation.ts';
import type { RunFile } from '../trace/codec.ts';
import { withFailure } from '../trace/failure.ts';
import { builtInProfiles } from '../services/profiles.ts';

/**
 * Thrown when a seed fails, a goal is never reached, or the test is inconclusive. For a failed seed, the
 * message has the command that reproduces it.
 */
export class SimTestError extends Error {
  /** Always `SimTestError`. */
  override readonly name = 'SimTestError';
}

/** The entry of each error on the results page. It is not a field, because test runners print those. */
export const outcomes = new WeakMap<Error, TestOutcome>();

/** The line of the user's code at which each error's violation occurred. */
export const failedLines = new WeakMap<Error, SourceLine>();

function problemText([sentence = '', ...more]: readonly string[]): SummaryText {
  return { sentence, body: more.map((line) => `  ${line}`) };
}

function errorWith(outcome: TestOutcome, message: string): SimTestError {
  const error = new SimTestError(message);
  outcomes.set(error, outcome);
  return error;
}

/** By test runner: the command that runs one test of a file. Both are quoted for a shell. */
const commandOf = {
  vitest: (path: string, pattern: string) => `npx vitest run ${path} -t ${pattern}`,
  jest: (path: string, pattern: string) =>
    `npx --node-options=--experimental-vm-modules jest ${path} -t ${pattern}`,
  node: (path: string, pattern: string) => `node --test --test-name-pattern ${pattern} ${path}`,
};

export type RunnerName = keyof typeof commandOf;

/** The directory for the reports and results of all tests. */
export const runsDirectory = 'runs';

/** The identity and the limits of a test, as its runner reports them. */
export interface TestContext {
  readonly runner: RunnerName;
  /** The test's name with those of its suites. */
  readonly fullName: string;
  /** Tells apart the tests of one file that have the same name. */
  readonly occurrence: number;
  readonly onProgress: (progress: string) => void;
  /** The wall time after which the search gives up, unless it has found a failure. */
  readonly timeoutMs: number;
  /** The test file as the runner has loaded it (default: as it is now). */
  readonly modules?: TestModules | undefined;
  /** The callback programs to boot instead of the given scenario's own. */
  readonly programs?: Programs | undefined;
  /** Gets the code coverage of the test's Node programs (default: it is not collected). */
  readonly reportCoverage?: CoverageReporter | undefined;
}

/**
 * Runs the body of a `simTest` that is declared in `testPath`, and summarizes its pass. Throws SimTestError.
 */
export async function runSimTest(
  loader: ScenarioLoader,
  name: string,
  options: SimTestOptions,
  given: object,
  testPath: string,
  context: Partial<TestContext> = {},
): Promise<TestOutcome> {
  const test = new RunningTest(loader, name, options, given, testPath, {
    runner: 'vitest',
    fullName: name,
    occurrence: 1,
    onProgress: () => undefined,
    timeoutMs: Infinity,
    ...context,
  });
  try {
    return { ...(await test.run()), tally: test.tally() };
  } catch (error) {
    if (error instanceof SimTestError)
      outcomes.set(error, {
        status: 'failed',
        summary: error.message,
        ...outcomes.get(error),
        tally: test.tally(),
      });
    throw error;
  } finally {
    test.close();
  }
}

class RunningTest {
  private readonly name: string;
  private readonly options: SimTestOptions;
  private readonly testPath: string;
  private readonly context: TestContext;
  private readonly scenarioFile: string | undefined;
  private readonly scenario: LoadedScenario;
  private readonly stored: FailureStore;
  private readonly script: ScriptGuard;
  private readonly progress: TestProgress;
  private readonly scheduler: OrderedScheduler;
  private results: TestResults | undefined;
  /** The runs that decided the test, and the directory of the one that has a report. */
  private decided: readonly SwarmResult[] = [];
  private readonly saved = new Map<SwarmResult, string>();

  constructor(
    loader: ScenarioLoader,
    name: string,
    options: SimTestOptions,
    given: object,
    testPath: string,
    context: TestContext,
  ) {
    [this.name, this.options, this.testPath, this.context] = [name, options, testPath, context];
    const { file, timeMs = Infinity } = options;
    const scenarioFile = (this.scenarioFile =
      file === undefined ? undefined : findScenarioFile(file, testPath));
    this.stored = new FailureStore(testPath, context.fullName);
    // Jest's `require` cannot load ES modules, which a reload needs.
    const loadedFile = context.runner === 'jest' ? undefined : scenarioFile;
    this.scenario =
      loadedFile === undefined
        ? loader.loadObject(given, scenarioFile ?? testPath, {
            address: this.address,
            modules: context.modules ?? readTestModules(testPath),
            programs: context.programs,
          })
        : loader.load(loadedFile);
    prepareScenario(this.scenario, this.settings);
    this.stored.check({ ...this.settings, scenario: this.scenario });
    this.script = new ScriptGuard(context.fullName, testPath, this.stored);
    const jobs = jobsOfEnvironment() ?? options.jobs;
    const onlySeed = seedOfEnvironment();
    this.progress = new TestProgress({ name, timeMs });
    this.scheduler = new OrderedScheduler({
      scenario: this.scenario,
      settings: this.settings,
      jobs: options.jobs === 1 ? 1 : jobs,
      timeoutMs: context.timeoutMs,
      reportCoverage: context.reportCoverage,
      output: new SeedOutput(),
      isSought: (verdict) => findSought(verdict, options) !== undefined,
      onUnusable: (reason) =>
        this.progress.print(textWithoutCredentials(`using one core, because ${reason}`)),
      onStep: (step) => this.progress.startStep(step),
      onProgress: (count, total) => this.onProgress(count, total),
      onFile(request, run) {
        if (onlySeed !== undefined)
          reportSingleSeed(request, run, preferredDirectory(testPath, name, onlySeed));
      },
    });
  }

  async run(): Promise<TestOutcome> {
    const { name, options, scenario } = this;
    const onlySeed = seedOfEnvironment();
    const stored = storedFailuresOf(this.stored, this.script, (step) => this.progress.update(step));
    if (wantsDebugger()) return this.debug(onlySeed, stored.replay);
    const skip = (): TestOutcome => {
      printOut(`SKIPPED ${name}: other shards have all of its seeds\n`);
      return { status: 'passed', summary: 'Other shards have all of its seeds.' };
    };
    if (onlySeed === undefined && options.seeds === 0 && !options.singleFaults && stored.seeds.length === 0)
      throw new SimTestError(
        `there is nothing to run: \`seeds\` is 0, and ${this.stored.path} has no seeds for this test`,
      );
    // A part of the seeds need not find a known bug, so the first shard gets all of them.
    if (onlySeed === undefined && options.finds !== undefined && shardOfEnvironment().number > 1)
      return skip();
    const subject: Subject = {
      scenario,
      address: this.scenarioFile ?? this.address,
      stored: onlySeed === undefined ? stored : { ...stored, seeds: [onlySeed] },
      goals: options.goals,
    };
    this.progress.startStep('the run without faults');
    const found = await search([subject], this.searchSettings(subject, onlySeed), this.scheduler);
    const [failure] = found.confirmed;
    this.decided = found.file.results;
    if (countRuns(found.plan) === 0) return skip();
    if (failure === undefined) return { status: 'passed', summary: this.confirmPass(found) };
    if (failure.file === null) reportLostReads();
    if (failure.problem !== null) throw this.errorFor(failure);
    const sought = findSought(failure.file.info.verdict, options);
    if (sought === undefined) throw this.errorFor(failure);
    this.restateFailure(failure.file, withFailure(failure.file, sought));
    const { seed } = failure.result;
    return { status: 'passed', summary: `Seed ${seed} found the known bug.`, seed };
  }

  private searchSettings(subject: Subject, onlySeed: string | undefined): SearchSettings {
    const { settings } = this;
    // Reproducing one seed must not replace the results of all, and `detcd show` cannot expect a failure.
    if (onlySeed !== undefined) return { settings, seeds: 0, isSample: true };
    const { from, seeds, timeMs, singleFaults, finds } = this.options;
    const chosen = { settings, from, seeds, timeMs, singleFaults, isSample: seeds === 0 && !singleFaults };
    if (finds !== undefined) return { ...chosen, shard: onlyShard, goalRuns: 0 };
    return {
      ...chosen,
      shard: shardOfEnvironment(),
      openLog: (session) => this.openResults(subject, session),
    };
  }

  private debug(seed: string | undefined, replayStored: StoredFailures['replay']): TestOutcome {
    const { scenario, settings } = this;
    if (seed === undefined)
      throw new UsageError('DETCD_INSPECT: a debugger gets one run. Choose it with DETCD_SEED=N.');
    const directory = preferredDirectory(this.testPath, this.name, seed);
    const findFailure = () => new LocalRunner({ scenario, settings, replayStored }).run(seed).failure;
    const problem = debugSingleSeed({ ...settings, scenario, seed }, directory, findFailure);
    if (problem !== undefined) throw new SimTestError(`${scenario.name} seed ${seed}: ${problem}`);
    return { status: 'passed', summary: `Seed ${seed} passed under a debugger.` };
  }

  /** Adds up the test's runs for the results page. */
  tally(): SubjectTally | undefined {
    if (this.decided.length === 0) return undefined;
    const address = this.scenarioFile === undefined ? this.address : linkFrom('.', this.scenarioFile);
    return tallySubject(this.decided, {
      address: `./${address}`,
      tolerated: this.settings.knownFailures,
      commandOf: (run) => this.commandFor(run.seed),
      savedOf: (run) => this.saved.get(run),
    });
  }

  private commandFor(seed: string): string {
    // Test runners treat the name filter as a regular expression.
    const pattern = shellQuote(this.name.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&'));
    return withVariable(
      'DETCD_SEED',
      seed,
      commandOf[this.context.runner](shellQuote(this.relativePath), pattern),
    );
  }

  close(): void {
    this.progress.close();
    this.scheduler.workers.close();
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

  private openResults(subject: Subject, session: UnstampedSession): TestResults {
    const { testPath, context } = this;
    return (this.results = new TestResults({
      preferred: join(runsDirectory, basename(testPath), slugOf(context.fullName)),
      owner: [testPath, context.fullName, context.occurrence],
      subject,
      session,
      resumes: process.env['DETCD_RESUME'] === '1',
      onChanged: (change) => this.progress.print(`starting over, because ${change}`),
    }));
  }

  private onProgress(count: number, total: number): void {
    const { progress, results } = this;
    if (progress.isLong) results?.keep();
    const text = progress.countRuns(count, total, this.scheduler.workers.jobs);
    if (text !== undefined)
      this.context.onProgress(
        results?.path === undefined ? text : `${text}. DETCD_RESUME=1 continues from ${results.path}`,
      );
  }

  /** A file that cannot be written, as in a read-only checkout, must not hide the violation. */
  private errorFor(failure: FailedSeed): SimTestError {
    const { scenario } = this;
    const { file, problem } = failure;
    const { seed } = failure.result;
    const reproduce = this.commandFor(seed);
    try {
      return this.reportFailure(failure, reproduce);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      const { sentence, body } =
        problem === null
          ? formatSummary(redactedInfo(scenario, file), false, file.trace)
          : problemText(problem);
      const reason = wrappedRow('no report', redactorOf(scenario)(error.message));
      const lines = [`seed ${seed}: ${sentence}`, ...body, ...reason, formatRow('reproduce', reproduce)];
      return new SimTestError(lines.join('\n'));
    }
  }

  /** Saves, shrinks and explains a failing seed. */
  private reportFailure(failure: FailedSeed, reproduce: string): SimTestError {
    const { request, file, problem } = failure;
    const { seed, hasRecurred, outcome } = failure.result;
    const { name, scenario, stored, context } = this;
    // A mistake in the test, such as a missing package, is not a regression to guard against. Every test
    // starts with its baseline anyway, and the user waits for that failure in order to edit the test.
    const isBaseline = file !== null && replacementOf(request) !== undefined;
    // An inconclusive run has no failure that could recur.
    const isInconclusive = problem === null && verdictNameOf(file.info.verdict) === 'inconclusive';
    const isStored = outcome !== 'usage' && !isBaseline && !isInconclusive;
    if (isStored) stored.addUnshrunk(seed, request, file);
    const storedPath = relative('.', stored.path);
    const recurrence =
      this.script.describeRecurrence() ??
      (request.faultSchedule?.length === 0
        ? `with seed ${request.seed}, in the search for the failure in ${storedPath}`
        : `with the faults in ${storedPath}`);
    const rows = hasRecurred
      ? [formatRow('recurred', recurrence)]
      : isStored
        ? [formatRow('stored', storedPath)]
        : [];
    const errorOf = (
      status: TestOutcome['status'],
      { sentence, body }: SummaryText,
      footer: readonly string[],
    ) =>
      errorWith(
        { status, summary: `Seed ${seed}: ${sentence}` },
        // The first line is not wrapped, because reporters and `toThrow` take it as the message.
        [
          printable(`${isInconclusive ? 'inconclusive at ' : ''}seed ${seed}: ${sentence}`),
          ...body,
          ...rows,
          ...footer,
        ].join('\n'),
      );
    if (problem !== null) return errorOf('failed', problemText(problem), [formatRow('reproduce', reproduce)]);
    const directory = directoryFor(this.testPath, name, seed);
    context.onProgress(`seed ${seed} failed, and its trace is in ${directory}`);
    const first = reportFailure(request, file, {
      directory,
      reproduce,
      shrinking: isBaseline ? null : { ...this.shrinkOptions(request), replays: failure.replays },
      explaining: {
        ...(isBaseline && failure.replays && { earlier: failure.replays }),
        test: context.fullName,
        onReplay: (number) => this.progress.startStep(`explaining seed ${seed}, replay ${number}`),
      },
    });
    const { shrunk } = first;
    if (isStored && shrunk !== undefined && this.options.shrinkAttempts !== 0) {
      this.progress.update(`storing the failure of seed ${seed}`);
      stored.addSteps(seed, request, shrunk);
    }
    if (reportIn(directory) !== undefined) this.restateFailure(file, shrunk?.file ?? file, directory);
    this.progress.update(`experiments on seed ${seed}`);
    const searched = this.decided.reduce((sum, { work = 0 }) => sum + work, 0);
    const reported = reportExperiments(request, first, workBeforeNotice(file, searched));
    // The entry is long, and few failures get one. It comes last, because a fix is the better choice.
    const entry =
      seedOfEnvironment() === undefined ? [] : suggestKnownFailure(redactedInfo(scenario, file).verdict);
    const error = errorOf(verdictNameOf(file.info.verdict), reported, [...reported.footer, ...entry]);
    const location = reported.file.info.verdict.violations[0]?.location;
    if (location !== undefined) failedLines.set(error, location);
    return error;
  }

  /** Makes the results page state the failure of `reported` for a run, and link to `directory`. */
  private restateFailure(original: RunFile, reported: RunFile, directory?: string): void {
    this.decided = this.decided.map((run) => {
      if (run.passed || run.digest !== original.info.digest) return run;
      const { failures } = resultOf(
        { ...reported, info: redactedInfo(this.scenario, reported) },
        run,
        builtInProfiles,
      );
      const linked = { ...run, failures };
      if (directory !== undefined) this.saved.set(linked, linkFrom(runsDirectory, directory));
      return linked;
    });
  }

  private shrinkOptions(request: LoadedRequest): ShrinkOptions {
    const { shrinkAttempts: attempts } = this.options;
    const of = Number.isFinite(attempts) ? ` of at most ${attempts}` : '';
    let lastMs = performance.now();
    return {
      attempts,
      parallel: (shrinking) => this.scheduler.workers.shrinker(request, shrinking, attempts),
      onStart: () =>
        this.progress.update(`${attempts === 0 ? 'explaining' : 'shrinking'} seed ${request.seed}`),
      onRun: ({ tried }) => {
        this.scheduler.workers.noteRun(performance.now() - lastMs);
        lastMs = performance.now();
        this.progress.update(`shrinking seed ${request.seed}, attempt ${tried}${of}`);
      },
    };
  }

  /** Prints and returns the summary of a test in which no seed failed. Throws unless it has passed. */
  private confirmPass({ plan, verdict, counted, singleFaults = 0 }: FinishedSearch<FailedSeed>): string {
    const { name, options, decided: results } = this;
    const { number, count } = plan.shard;
    const seedCount = results.filter(({ seed }) => singleFaultOf(seed) === 0).length;
    const tried = describeTried(results, singleFaults);
    const notes = noteLines(verdict, false, ({ seed }: RunName) => `seed ${seed}`);
    const reasons = verdict.reasons.map(({ scenario: _scenario, ...reason }) => describeReason(reason));
    if (verdict.outcome === 'failed') throw new SimTestError(reasons.join('\n  '));
    if (verdict.outcome !== 'passed') {
      const lines = [...reasons, ...notes];
      throw errorWith(
        { status: 'inconclusive', summary: lines.join('\n') },
        [`inconclusive after ${tried}:`, ...lines].join('\n  '),
      );
    }
    const noSeed = seedCount <= 1 ? 'no seed' : `none of ${plural(seedCount, 'seed')}`;
    if (options.finds !== undefined)
      throw new SimTestError(
        `${noSeed} found ${typeof options.finds === 'object' ? JSON.stringify(options.finds) : String(options.finds)}`,
      );
    const isOutOfTime = options.timeMs !== undefined && results.length < countRuns(plan);
    const resumedCount = this.results?.earlier?.results.length ?? 0;
    const summary = [
      `${tried}${count > 1 ? ` of shard ${number}/${count}` : ''}${isOutOfTime ? ` in ${formatElapsed(this.progress.elapsedMs)}` : ''}`,
      ...(resumedCount > 0 ? [`${resumedCount} of them from an earlier run`] : []),
    ].join(', ');
    const unreached = counted.scenarios.flatMap(({ goals }) => goals).filter(({ reached }) => reached === 0);
    const remarks = [
      ...(unreached.length === 0
        ? []
        : [`never reached: ${abridge(unreached.map(({ goal }) => `"${goal}"`))}`]),
      ...emptyReadLines(results),
    ];
    const isWhole = seedOfEnvironment() === undefined && count === 1;
    const lines = [
      faultsLine(results),
      ...untriedLines(results),
      ...notes,
      ...remarks,
      ...(hasBudget(options) && isWhole ? [searchLonger(seedCount)] : []),
      ...this.stored.describeReplays(),
      ...this.script.describe(),
    ];
    const title = formatVerdict('passed', `${name}: ${summary}`, String);
    printOut([title, ...indented(lines), ''].join('\n'));
    return [summary, ...remarks].join('\n');
  }
}

const searchLonger = (seeds: number): string =>
  formatRow(
    'more',
    `to search longer, set \`seeds\` above ${seeds}, \`singleFaults\` or \`timeMs\``,
  ).trimStart();

function findSought({ violations }: Verdict, { finds }: SimTestOptions): Violation | undefined {
  // If a program calls a wrong address, the other violations say nothing about the known bug.
  const unsimulated = violations.filter(({ id }) => id === fullySimulated.id);
  const candidates = unsimulated.length > 0 ? unsimulated : violations;
  return candidates.find((violation) =>
    typeof finds === 'function'
      ? finds(violation)
      : finds !== undefined && matchesFailure(typeof finds === 'string' ? { id: finds } : finds, violation),
  );
}

/** How often each test name has failed in this process. Tests in different suites may share a name. */
const failureCounts = new Map<string, number>();

/** Claims the directory for a failing seed: `runs/TESTFILE/TEST-NAME-SEED`. */
function directoryFor(testPath: string, name: string, seed: string): string {
  const key = JSON.stringify([testPath, name, seed]);
  return claimDirectory(preferredDirectory(testPath, name, seed), [key, increment(failureCounts, key)]);
}

function preferredDirectory(testPath: string, name: string, seed: string): string {
  return join(runsDirectory, basename(testPath), `${slugOf(name)}-${inFileName(seed)}`);
}

/** Increments a counter, and returns its new value. */
export function increment(counts: Map<string, number>, key: string): number {
  counts.set(key, (counts.get(key) ?? 0) + 1);
  return counts.get(key) ?? 0;
}
