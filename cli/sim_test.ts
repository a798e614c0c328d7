/** Scenarios as tests: `simTest('nothing is lost', { seeds: 100 }, scenario)` in a file of vitest's, Jest's or node:test's. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { BugId } from '../core/bugs.ts';
import type { RunRequest } from '../sim/services/etcd/run.ts';
import { hosted } from '../sim/runtimes/node/host.ts';
import { isPrograms, type Programs, ProgramsError } from '../sim/runtimes/node/scenario.ts';
import { shrink } from '../sim/search/shrink.ts';
import { leftInWords } from '../sim/search/shrunk_words.ts';
import type { SystemScenario } from '../sim/runtimes/callback/port.ts';
import type { RunFile } from '../sim/trace/codec.ts';
import { anySystem, runScenario } from '../scenarios/any_run.ts';
import type { Scenario } from '../sim/services/etcd/scenario.ts';
import { checkScenario } from '../sim/run/scenario.ts';
import { inSeconds } from '../sim/trace/moment_text.ts';
import type { RunInfo } from '../sim/trace/run_info.ts';
import { findScenario } from '../scenarios/catalogue.ts';
import { plural } from '../sim/api/format.ts';
import { UsageError } from '../sim/api/errors.ts';
import { reproducingLine } from './report.ts';
import { differenceLines, writeRunFiles } from '../sim/api/run_files.ts';
import { placeOfFrame, withLines } from '../sim/api/scenario_file.ts';

export interface SimTestOptions {
  /** New seeds to run, after those of the corpus. */
  readonly seeds: number;
  /** The first new seed (default 1). */
  readonly from?: number;
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  readonly bugs?: readonly BugId[];
  /** Whether each goal must be reached by some seed (default: from 10 new seeds on). */
  readonly goals?: boolean;
  /** The scenario's own file, if it has one: then the line that runs it without a test runner is printed, too. */
  readonly file?: string;
  /** Real time for all seeds, in ms (default 10 s for each). */
  readonly timeoutMs?: number;
  /** Real time for shrinking a red seed of Node programs, in ms (default 10 s). */
  readonly shrinkMs?: number;
  /** Turns it around, for a known mistake: the test passes as soon as a seed is red with such a sentence, and fails if none is. */
  readonly finds?: RegExp;
}

/** Seeds that have failed before, by the name of the test: JSON beside the test, to be committed. */
export type Corpus = Readonly<Record<string, readonly string[]>>;

/** A seed failed, or a goal was never reached: the message has the sentence and the lines that do it again. */
export class SimTestError extends Error {
  override readonly name = 'SimTestError';
}

const msPerSeed = 10_000;

/** Of fewer seeds nobody expects every goal. The seeds are the same every time, so chance decides only once. */
const goalSeedsMin = 10;

/**
 * A test that runs a scenario: first the seeds of the corpus file (`testdata/TESTFILE.seeds.json` beside the test), then new ones. The
 * first that fails is appended to the corpus, and fails the test with its sentence and the lines that run it again.
 * DETCD_SEED=N runs only that seed.
 */
export interface SimTest {
  (name: string, options: SimTestOptions, scenario: Scenario | SystemScenario | Programs): void;
  /** Node programs, unchanged (docs/PROGRAMS.md). A red seed is also shrunk, and its timeline written. */
  (name: string, options: SimTestOptions & Programs): void;
}

/** By test runner: the command that runs one test of a file. Both are quoted for a shell. */
const commandOf = {
  vitest: (path: string, pattern: string) => `npx vitest run ${path} -t ${pattern}`,
  jest: (path: string, pattern: string) =>
    `NODE_OPTIONS=--experimental-vm-modules npx jest ${path} -t ${pattern}`,
  node: (path: string, pattern: string) => `node --test --test-name-pattern ${pattern} ${path}`,
};

export type RunnerName = keyof typeof commandOf;

/** Declares a test. The runner tells the body which file it is in, if it knows. */
export type Declare = (name: string, timeoutMs: number, body: (testPath?: string) => Promise<void>) => void;

/** The longest that a timer can wait. */
const neverMs = 2 ** 31 - 1;

export function simTestOf(runner: RunnerName, declare: Declare): SimTest {
  return function simTest(name: string, options: SimTestOptions, given?: object): void {
    const scenario = given ?? options;
    const fault = isPrograms(scenario) ? null : checkScenario(scenario);
    if (fault !== null) throw new TypeError(`simTest('${name}'): expected a Scenario: ${fault}`);
    if (!Number.isInteger(options.seeds) || options.seeds < 0) {
      throw new TypeError(
        `simTest('${name}'): expected \`seeds\` to be a whole number, found ${JSON.stringify(options.seeds)}`,
      );
    }
    if (options.finds !== undefined && typeof options.finds.test !== 'function')
      throw new TypeError(
        `simTest('${name}'): expected \`finds\` to be a regular expression, such as /came twice/`,
      );
    const timeoutMs = options.timeoutMs ?? msPerSeed * (options.seeds + 10);
    const { frame, file } = callerOf(simTest);
    declare(
      name,
      process.env['DETCD_INSPECT'] === undefined ? Math.min(timeoutMs, neverMs) : neverMs,
      (testPath = file) =>
        runSimTest(name, options, scenario, testPath, runner).catch((error: unknown) => {
          // The runner then shows the person's test, and not these lines.
          if (error instanceof SimTestError || error instanceof ProgramsError)
            error.stack = `${error.name}: ${runner === 'vitest' ? name : error.message}\n${frame}`;
          throw error;
        }),
    );
  };
}

/** Where a function that is under way was called: the line of the stack, and its file. */
export function callerOf(called: (...args: never[]) => unknown): {
  readonly frame: string;
  readonly file: string;
} {
  const holder = { stack: '' };
  Error.captureStackTrace(holder, called);
  const frame = holder.stack.split('\n')[1] ?? '';
  return { frame, file: placeOfFrame(frame)?.file ?? 'script' };
}

/** A scenario as a person gave it in the file `path`, ready to run: its mistakes will be told with their lines. */
export function runnable(given: object, path: string): Scenario {
  if (isPrograms(given)) return hosted(given, path);
  const scenario = given as Scenario;
  return findScenario(scenario.name) === scenario ? scenario : withLines(path, scenario);
}

/** What the test does, for the test file at `testPath`. Throws SimTestError. */
export async function runSimTest(
  name: string,
  options: SimTestOptions,
  given: object,
  testPath: string,
  runner: RunnerName = 'vitest',
): Promise<void> {
  const scenario = runnable(given, options.file ?? testPath);
  const corpusFile = corpusPath(testPath);
  const corpus = readCorpus(corpusFile);
  const known = corpus[name] ?? [];
  const missed = new Set(scenario.sometimes.map(({ goal }) => goal));
  const seeds = seedsFor(options, known);
  if (seeds.length === 0) {
    throw new SimTestError(
      `there is nothing to run: \`seeds\` is 0, and ${corpusFile} has none of this test`,
    );
  }
  for (const seed of seeds) {
    const failure = runSeed(seed, options, scenario, missed, seed === seeds[0]);
    if (failure !== null) {
      if (options.finds?.test(failure.sentence) === true) return;
      if (!known.includes(seed)) writeCorpus(corpusFile, { ...corpus, [name]: [...known, seed] });
      const path = relative(process.cwd(), testPath).replaceAll('\\', '/');
      // Runners take a test's name for a regular expression.
      const again = commandOf[runner](quoted(path), quoted(name.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')));
      throw new SimTestError(failureText(failure, scenario, seed, options, again));
    }
    // The runner's thread must answer in between.
    await new Promise((resolve) => setImmediate(resolve)); // oxlint-disable-line no-await-in-loop
  }
  if (options.finds !== undefined)
    throw new SimTestError(`no seed of ${seeds.length} found ${String(options.finds)}`);
  const judged = process.env['DETCD_SEED'] === undefined && (options.goals ?? options.seeds >= goalSeedsMin);
  if (judged && missed.size > 0) {
    throw new SimTestError(`no seed of ${options.seeds} reached this goal: ${[...missed].join('; ')}`);
  }
}

function seedsFor({ seeds, from = 1 }: SimTestOptions, known: readonly string[]): readonly string[] {
  const only = process.env['DETCD_SEED'];
  if (only !== undefined) return [only];
  const fresh = Array.from({ length: seeds }, (_, at) => String(from + at));
  return [...known, ...fresh.filter((seed) => !known.includes(seed))];
}

interface SeedFailure {
  readonly sentence: string;
  readonly lines: readonly string[];
  /** Null if it threw. */
  readonly info: RunInfo | null;
}

/** Null if all held; the goals that it reached are taken out of `missed`. */
function runSeed(
  seed: string,
  { members, clients, durationMs, bugs, finds, shrinkMs = 10_000 }: SimTestOptions,
  scenario: Scenario,
  missed: Set<string>,
  isFirst: boolean,
): SeedFailure | null {
  const request = {
    scenario,
    seed,
    ...(members === undefined ? {} : { members }),
    ...(clients === undefined ? {} : { clients }),
    ...(durationMs === undefined ? {} : { durationMs }),
    ...(bugs === undefined ? {} : { bugs }),
  };
  let file: RunFile;
  try {
    file = runScenario(request);
  } catch (error) {
    if (error instanceof ProgramsError || error instanceof UsageError)
      return { sentence: error.message, lines: [], info: null };
    const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { sentence: 'the run threw', lines: stack.split('\n'), info: null };
  }
  const { info } = file;
  // Under a debugger once is enough.
  const looksCloser = info.options.programs === true && process.env['DETCD_INSPECT'] === undefined;
  const again = looksCloser && (isFirst || !info.verdict.passed) ? runScenario(request) : file;
  if (again.info.digest !== info.digest)
    return {
      sentence: 'two runs of this seed differ: something real got in',
      lines: differenceLines(file, again),
      info,
    };
  for (const { goal, reached } of info.sometimes) if (reached) missed.delete(goal);
  if (info.verdict.passed) return null;
  const [first] = info.verdict.violations;
  if (first !== undefined) {
    const lines = [
      ...first.lines,
      ...(looksCloser && finds === undefined ? shrunkLines(request, shrinkMs) : []),
    ];
    return { sentence: `${first.check}: ${first.sentence}`, lines, info };
  }
  const check = info.verdict.checks.find(({ status }) => status !== 'passed' && status !== 'not promised');
  return {
    sentence: `${check?.name ?? 'a check'}: ${check?.status ?? ''} ${check?.detail ?? ''}`,
    lines: [],
    info,
  };
}

/** The fewest faults that do the same, and where to see them. */
function shrunkLines(request: RunRequest, forMs: number): string[] {
  const untilMs = performance.now() + forMs;
  const { file, before, after, violation } = shrink(anySystem, request, {
    goOn: () => performance.now() < untilMs,
  });
  const { trace, timeline } = writeRunFiles(join('runs', `${request.scenario.name}-${request.seed}`), file);
  const faults = leftInWords(file, after).map((line) => `  ${line}`);
  const story = [
    `${faults.length} of its ${plural(before.interventions.length, 'fault')} will do:`,
    ...faults,
    `  then ${violation.sentence}`,
  ];
  return [
    '',
    ...(faults.length === 0 ? ['It takes no fault.'] : story),
    `timeline: ${pathToFileURL(timeline ?? trace).href}`,
  ];
}

function failureText(
  { sentence, lines, info }: SeedFailure,
  scenario: Scenario,
  seed: string,
  { file }: SimTestOptions,
  again: string,
): string {
  const out = [`${scenario.name} seed ${seed}: ${sentence}`, ...lines.map((line) => `  ${line}`), ''].map(
    inSeconds,
  );
  out.push(`again: DETCD_SEED=${seed} ${again}`);
  const named = file ?? (findScenario(scenario.name) === scenario ? scenario.name : null);
  if (info !== null && named !== null) out.push(`or:    ${reproducingLine(info, { scenario: named })}`);
  return out.join('\n');
}

function quoted(word: string): string {
  return /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** `a/b.test.ts` keeps its seeds in `a/testdata/b.seeds.json`. */
export function corpusPath(testPath: string): string {
  const base = basename(testPath).replace(/(?:\.(?:test|spec))?\.[cm]?[jt]sx?$/, '');
  return join(dirname(testPath), 'testdata', `${base}.seeds.json`);
}

function readCorpus(path: string): Corpus {
  if (!existsSync(path)) return {};
  let value: unknown;
  try {
    value = JSON.parse(readFileSync(path, 'utf8'));
  } catch (error) {
    throw new SimTestError(`${path}: expected JSON: ${String(error)}`);
  }
  const lists = typeof value === 'object' && value !== null ? Object.values(value) : [null];
  const isSeed = (seed: unknown): boolean => typeof seed === 'string' && /^\d+$/.test(seed);
  if (lists.every((list) => Array.isArray(list) && list.every(isSeed))) return value as Corpus;
  throw new SimTestError(`${path}: expected lists of seeds by the names of tests, found something else`);
}

function writeCorpus(path: string, corpus: Corpus): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${JSON.stringify(corpus, null, 2)}\n`);
}
