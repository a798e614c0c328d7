/**
 * `detcd swarm` runs many seeds on all cores, and `detcd show` summarizes the results later.
 *
 * A swarm follows a plan of runs (sim/search/swarm.ts). It hands them to worker threads until the plan is
 * done or a stop condition holds. Each result is appended to a file immediately, so that an interrupted swarm
 * can be resumed and the shards of several machines can be merged.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { baselineOf } from '../../sim/run/run.ts';
import { availableParallelism } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { keepOptimizedCode } from '../../core/host/optimizer.ts';
import { printError, rewriteLine } from '../../core/host/printing.ts';
import { version } from '../../core/version.ts';
import { isBuiltIn } from '../../sim/run/scenario/origin.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import {
  canary,
  canaryInterval,
  canaryRunsMin,
  fullLengthEvery,
  goalRunsDefault,
  runKey,
  seedsDefault,
  type Shard,
  type SwarmResult,
} from '../../sim/search/swarm.ts';
import { catalogue } from '../../scenarios/catalogue.ts';
import { swarmRound } from '../../scenarios/swarm_round.ts';
import { Option } from 'commander';
import { type CliCommand, print, printJson, onInterrupt } from '../shared/command.ts';
import {
  integer,
  knownFailuresOption,
  type RunFlags,
  runOptions,
  sharedOption,
  type VerboseFlags,
  writeOutput,
} from '../shared/flags.ts';
import { loader, prepareRuns, runChoice, withAllTests, withGoArgs } from '../shared/run_selection.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { formatElapsed, formatRow, plural, signOfLifeMs, styleFor } from '../../sim/report/format.ts';
import { addCoverage, formatLcov, nodeCoverageReporter } from '../../sim/files/coverage_files.ts';
import type { Coverage } from '../../sim/runtimes/node/code_coverage/counts.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { type LoadedScenario, withVariables } from '../../sim/load/loader.ts';
import { Confirmations, ConfirmingRunner } from '../../sim/pool/swarm_runs.ts';
import { collect, reportJson } from '../../sim/report/swarm_report.ts';
import { formatSwarmReport } from '../../sim/report/swarm_text.ts';
import { parseShard, readResults, resultsFileName, ResultsWriter } from '../../sim/files/results_files.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { recordPass } from '../../sim/files/passed_runs.ts';
import { describeNames } from '../../sim/trace/fingerprint.ts';
import {
  fingerprintsIn,
  type ResultsFile,
  type SessionLine,
  type UnstampedSession,
} from '../../sim/search/swarm_results.ts';
import { storedFormats } from '../../sim/base/stored_formats.ts';
import type { RunSettings } from '../../sim/pool/worker_pool.ts';
import { createExclusively, writeRunFiles } from '../../sim/files/run_files.ts';
import {
  type Campaign,
  type CampaignState,
  isRealFailure,
  plannedRuns,
  runCampaign,
} from '../../sim/pool/campaign.ts';
import { explained } from '../../sim/report/explained_run.ts';
import { experimentLines } from '../../sim/report/explanation_text.ts';
import { whyNotOnUpstream } from '../../sim/services/etcd/service.ts';
import { withExplainProgress, withProgress } from '../shared/step_progress.ts';
import { reproduceCommand } from '../../sim/report/command_lines.ts';
import { saveAtOnce } from '../../sim/report/failure_notice.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { countSingleFaults, runSeed } from '../../sim/search/seed_run.ts';
import { defaultSizes } from '../../sim/run/scenario/layout.ts';
import { recordLastFailure } from '../../sim/files/run_records.ts';
import { withoutCombinations } from '../../sim/run/scenario/deployment.ts';
import { wantsDebugger } from '../../sim/runtimes/node/session.ts';
import { failureDirectory, writeResultsPage } from '../../sim/report/results_page.ts';

/** The flags of `detcd swarm`. */
export interface SwarmFlags extends RunFlags, VerboseFlags {
  readonly singleFaults?: number;
  readonly seeds?: number;
  readonly time?: number;
  readonly from: number;
  readonly jobs: number;
  readonly shard?: Shard;
  readonly stopOnFailure?: true;
  readonly out?: string;
  readonly resume?: true;
  readonly canary?: boolean;
  readonly goalRuns?: number;
  readonly runLimit?: number;
  readonly coverage?: string;
}

/** Defines `detcd swarm`. */
export function defineSwarm(command: CliCommand): void {
  command
    .explain(
      'Runs scenarios on many seeds in worker threads, checks each run, and appends every result to a file. SCENARIOS are names from `detcd list`, your own files, test files with `simTest`s, or the directories of Go packages, with the flags of go test after `--` (default: all etcd scenarios). Each round runs every scenario. Without SCENARIOS, those that find the most bugs for their CPU time get the most runs, and with --etcd the whole API gets every second run. Without SCENARIOS and --duration, up to two seeds in three get a short run, with a third of the duration.',
    )
    .argument('[SCENARIOS...]')
    .addOptions([
      sharedOption(
        'seeds',
        `all scenarios together; default: ${seedsDefault}, or unlimited with --time`,
      ).argParser(integer(1, seedsMax)),
      sharedOption('time', 'no run starts after it'),
      sharedOption('from', 'the first seed').default(1),
      sharedOption('jobs').default(availableParallelism(), 'all cores'),
    ])
    .option(
      '--single-faults <N|all>',
      'first try single faults at the I/O boundaries of the first seed; --seeds is then 0 by default (docs/how-to/crash-points.md)',
      parseSingleFaults,
    )
    .option('--shard <I/N>', 'run part I of N; `detcd show` joins the parts', parseShard)
    .option('--stop-on-failure', 'start no run after one has failed')
    .addOption(new Option('--collect', 'continue after failures (default)').conflicts('stopOnFailure'))
    .addOption(sharedOption('out', 'a folder; default: the next of runs/swarm, runs/swarm-2, ...'))
    .option('--resume', 'continue from the existing results, skipping finished seeds')
    .option(
      '--canary',
      `inject a known etcd bug in 1 of 21 runs, and fail if it is missed (default for scenarios with etcd, from ${canaryRunsMin} seeds on)`,
    )
    .option('--no-canary', 'turn the canary off')
    .option(
      '--goal-runs <N>',
      `check a scenario's goals once it has N runs; 0: never (default: 0 with --bug, --etcd or --single-faults, else ${goalRunsDefault}, or ${goalRunsDefault * fullLengthEvery} with short runs, for which N/${fullLengthEvery} full runs also suffice)`,
      integer(0, seedsMax),
    )
    .addOption(sharedOption('run-limit', 'default: 10m, or 30m for Go packages'))
    .option('--coverage <FILE>', 'write the line coverage of the Node programs, in the lcov format')
    .addOptions([...runOptions('seed'), knownFailuresOption()])
    .verbose('each cause in full, every note, and the metrics')
    .json()
    .exitCodes(
      '0 PASSED, 1 FAILED (a run failed, a goal was never reached, or the canary was missed), 2 usage error, 3 INCONCLUSIVE (interrupted without a failure, the code changed meanwhile, or the runs checked nothing)',
    )
    .takesGoArgs()
    .runs((names: string[], flags: SwarmFlags) => runSwarm([swarmOptions(names, flags)], flags));
  const given = new Set<string>();
  for (const flag of ['canary', 'no-canary'])
    command.on(`option:${flag}`, () => {
      if (given.add(flag).size > 1) command.error('error: --canary and --no-canary contradict each other');
    });
}

/** Runs a swarm, or one for each variant of a comparison, and reports them. Returns the exit code. */
export async function runSwarm(
  sessions: readonly SwarmOptions[],
  { json, verbose }: SwarmFlags,
): Promise<number> {
  const options = sessions[0] as SwarmOptions;
  const { interrupted, confirmed, files } = await runSessions(sessions, !json);
  const sharded = options.shard.count > 1;
  // A goal is a situation that some run of a scenario must reach. A single shard cannot check the goals,
  // because another shard may have reached them.
  const collected = collect(files.map(readResults), { checkGoals: !sharded });
  const failure = interrupted
    ? undefined
    : explainFailure(collected.counted.groups[0]?.runs[0], confirmed, sessions);
  const page = writeResultsPage(collected);
  if (options.ownsDirectory && !interrupted && collected.verdict.outcome === 'passed')
    recordPass(
      dirname(options.file),
      [options.file, page ?? []].flat().map((path) => basename(path)),
    );
  if (json) printJson({ ...reportJson(collected), ...failure });
  else {
    print(formatSwarmReport(collected, styleFor(process.stdout), verbose));
    if (failure !== undefined) for (const line of experimentLines(failure.explanation)) print(line);
    if (interrupted && !options.variant) print('  Add --resume to continue.');
    if (sharded) print('  Goals are checked across all shards: run `detcd show` on their folder.');
    if (options.lcovPath !== undefined) print(formatRow('lcov', options.lcovPath));
    const shown = page === undefined ? undefined : join(dirname(options.file), basename(page));
    print(formatRow(shown === undefined ? 'results' : 'report', shown ?? dirname(options.file)));
  }
  return exitCodes[collected.verdict.outcome];
}

/** Explains a failed run, and writes its files. The run is repeated unless it is among the `confirmed`. */
function explainFailure(
  result: SwarmResult | undefined,
  confirmed: readonly RunFile[],
  sessions: readonly SwarmOptions[],
) {
  const options =
    sessions.find(({ variant }) => variant?.label === result?.scenario) ?? (sessions[0] as SwarmOptions);
  // A run that did not finish may never finish, and one of an earlier session may be of another scenario.
  const chosen = options.variant
    ? [...options.scenarios.values()][0]
    : options.scenarios.get(result?.scenario ?? '');
  if (result === undefined || result.digest === null || chosen === undefined) return undefined;
  const { scenario } = chosen;
  // Its command prints Go's own output.
  if (scenario.origin.isGoTest === true) return undefined;
  const { seed, durationMs, digest } = result;
  const request = { ...options.settings, scenario, seed, durationMs };
  const isSameRun = ({ info }: RunFile): boolean => info.scenario === scenario.name && info.digest === digest;
  const repeated =
    confirmed.find(isSameRun) ??
    withProgress('explain', `repeating seed ${seed}`, () => runSeed(request).file);
  if (!isSameRun(repeated)) return undefined;
  const paths = { scenario: chosen.address, knownFailures: options.knownFailuresPath };
  const reproduce = reproduceCommand(
    { ...repeated.info, options: { ...repeated.info.options, durationMs } },
    defaultSizes(scenario),
    paths,
  );
  const file = withExplainProgress((explaining) =>
    explained(request, repeated, { ...explaining, reproduce }),
  );
  const { explanation } = file.info;
  if (explanation === undefined) return undefined;
  const written = writeRunFiles(failureDirectory(options.file, result), file);
  // Other failures may have been found since, but the report starts with this one.
  recordLastFailure(dirname(written.trace), scenario);
  return { explanation, written };
}

/** The runs of one results file. */
export interface SwarmOptions extends Pick<SessionLine, 'variant'> {
  readonly plan: Campaign['plan'];
  readonly shard: Shard;
  /** See `SessionLine.singleFaults`. */
  readonly singleFaults?: SessionLine['singleFaults'] | undefined;
  readonly settings: RunSettings;
  readonly knownFailuresPath: string | undefined;
  /** The scenarios that the user chose, by name. The canary's need not be among them. */
  readonly scenarios: ReadonlyMap<string, ChosenScenario>;
  readonly isCatalogue: boolean;
  readonly jobs: number;
  readonly timeMs: number;
  readonly runLimitMs: number;
  readonly stopOnFailure: boolean;
  readonly resume: boolean;
  readonly goalRuns: number;
  readonly lcovPath: string | undefined;
  /** The path of the results file. */
  readonly file: string;
  /** Whether this session chose the directory of `file`, and shares it with no other session or shard. */
  readonly ownsDirectory: boolean;
}

interface ChosenScenario {
  readonly scenario: LoadedScenario;
  /** Its name or path, as the user wrote it. */
  readonly address: string;
}

const onlyShard: Shard = { number: 1, count: 1 };
const seedsMax = 1_000_000_000;
const runLimitMsDefault = 600_000;
/** A seed of a Go package may first have to run seed 1 twice, with and without its expensive tests. */
const goRunLimitMsDefault = 3 * runLimitMsDefault;
/** The most causes that a swarm reports before its end. */
const noticesMax = 10;

/** Applies the defaults to the flags and loads the scenarios. Throws UsageError. */
export function swarmOptions(names: readonly string[], flags: SwarmFlags): SwarmOptions {
  if (wantsDebugger())
    throw new UsageError('DETCD_INSPECT: a debugger gets one run. Use `detcd replay RUN --inspect`.');
  if (flags.singleFaults !== undefined && names.length === 0)
    throw new UsageError(
      '--single-faults needs a scenario, as in `detcd swarm ./app.ts --single-faults all`.',
    );
  const chosen = chosenScenarios(names, flags);
  const scenarios = [...chosen.values()].map(({ scenario }) => scenario);
  const { seed: _, bugs, ...sizes } = runChoice(flags, ...scenarios);
  // Build here, so that an error is reported once, and the build does not count towards a run's time limit.
  prepareRuns(scenarios, flags.etcd);
  const settings: RunSettings = { ...sizes, bugs };
  // Fail now if the file cannot be written, and not after the last run.
  if (flags.coverage !== undefined) writeOutput('--coverage', flags.coverage, '', { flag: 'a' });
  const timeMs = flags.time ?? Infinity;
  const runsDefault = flags.singleFaults === undefined ? seedsDefault : 0;
  const runs = flags.seeds ?? (timeMs === Infinity ? runsDefault : Infinity);
  const { shard = onlyShard, stopOnFailure = false, resume = false, from: firstSeed, jobs } = flags;
  // Canary runs inject a known bug to prove that the checkers detect it. With --bug they are redundant, so
  // they are off by default. With --bug, coverage goals are not checked by default either, because an
  // injected bug can make a goal unreachable. A canary says nothing about other systems or upstream etcd.
  const hasOwnEtcd =
    flags.etcd === undefined &&
    scenarios.some(({ machines }) => withoutCombinations(machines).some(({ kind }) => kind === 'etcd'));
  const { canary: hasCanary = runs >= canaryRunsMin && bugs.length === 0 && hasOwnEtcd } = flags;
  // Only the catalogue's checks are known to hold for any duration.
  const hasShortRuns = names.length === 0 && flags.duration === undefined;
  // A short run may end before it can reach a goal.
  const enoughRuns = goalRunsDefault * (hasShortRuns ? fullLengthEvery : 1);
  // Some goals count events that upstream etcd does not reveal, or need several faults.
  const {
    goalRuns = bugs.length > 0 || flags.etcd !== undefined || flags.singleFaults !== undefined
      ? 0
      : enoughRuns,
  } = flags;
  const canaryEvery = hasCanary ? canaryInterval : 0;
  const singleFaults =
    flags.singleFaults === undefined ? undefined : singleFaultsOf(scenarios, settings, firstSeed);
  // If there are none because the run without faults fails, one run shows that.
  const tried = Object.entries(singleFaults ?? {}).map(
    ([name, count]) => [name, Math.min(Math.max(1, count), flags.singleFaults ?? 0)] as const,
  );
  const plan = {
    singleFaults: Object.fromEntries(tried),
    scenarios:
      names.length === 0 ? swarmRound([...chosen.keys()], flags.etcd !== undefined) : [...chosen.keys()],
    firstSeed,
    runs,
    shard,
    canaryEvery,
    hasShortRuns,
  };
  const hasGoTests = chosen.values().some(({ scenario }) => scenario.origin.isGoTest === true);
  const runCount = tried.reduce((sum, [, count]) => sum + count, runs);
  return {
    plan,
    shard,
    singleFaults,
    settings,
    knownFailuresPath: flags.knownFailures?.path,
    scenarios: chosen,
    isCatalogue: names.length === 0,
    jobs: Math.min(jobs, Math.ceil(runCount / shard.count)),
    timeMs,
    runLimitMs: flags.runLimit ?? (hasGoTests ? goRunLimitMsDefault : runLimitMsDefault),
    stopOnFailure,
    resume,
    goalRuns,
    lcovPath: flags.coverage,
    file: resultsPath(resultsFileName(shard), flags),
    ownsDirectory: flags.out === undefined && !resume && shard.count === 1,
  };
}

function parseSingleFaults(text: string): number {
  if (/^(?:all|[1-9]\d{0,8})$/.test(text)) return text === 'all' ? Infinity : Number(text);
  throw new UsageError(`expected "all" or a whole number from 1, got "${text}".`);
}

/** Counts the single faults of each scenario, which takes its run without faults. */
function singleFaultsOf(scenarios: readonly LoadedScenario[], settings: RunSettings, seed: number) {
  return Object.fromEntries(
    scenarios.map((scenario) => {
      const request = { ...settings, scenario, seed: String(seed) };
      const count = countSingleFaults(request);
      if (count === 0 && baselineOf(request)?.passed !== false)
        throw new UsageError(
          `--single-faults: ${scenario.name} has none. They need a program of yours that does I/O, and faults in \`nemesis\`. For etcd, use failpoints.`,
        );
      return [scenario.name, count];
    }),
  );
}

/** Returns the catalogue's scenarios that run on upstream etcd, and counts the others on stderr. */
function upstreamCatalogue(): CompleteScenario[] {
  const applicable = catalogue.filter((scenario) => whyNotOnUpstream(scenario) === null);
  printError(
    `${catalogue.length - applicable.length} scenarios are not applicable to upstream etcd. \`detcd list --upstream\` says why.\n`,
  );
  return applicable;
}

function chosenScenarios(names: readonly string[], flags: SwarmFlags): Map<string, ChosenScenario> {
  const { etcd } = flags;
  // This rejects flags of `go test` without a package.
  withGoArgs(names[0], flags);
  const addresses =
    names.length > 0
      ? withAllTests(names).map((name) => withGoArgs(name, flags))
      : (etcd === undefined ? catalogue : upstreamCatalogue()).map(({ name }) => name);
  const chosen = new Map<string, ChosenScenario>();
  for (const address of addresses) {
    const scenario = withVariables(loader.load(address), flags.env);
    const other = chosen.get(scenario.name)?.address;
    if (other === address) throw new UsageError(`detcd swarm: ${scenario.name} is named twice.`);
    if (other !== undefined)
      throw new UsageError(
        `detcd swarm: ${other} and ${address} both have the name ${scenario.name}, which their results would share. Give one another \`name\`, or run two swarms.`,
      );
    // Bundle a file here, so that an error is reported before any run starts.
    scenario.origin.reference();
    chosen.set(scenario.name, { scenario, address });
  }
  return chosen;
}

/**
 * Returns the path of the results file. Without `out`, it is in one of `runs/swarm`, `runs/swarm-2`, ...: the
 * one after the last that has results, or with `resume` that last one. Deleted passes leave gaps in the
 * numbers.
 */
export function resultsPath(
  name: string,
  flags: Pick<SwarmFlags, 'out' | 'resume'>,
  parent = 'runs',
  stem = 'swarm',
): string {
  if (flags.out !== undefined) return join(flags.out, name);
  const nth = (number: number): string => join(parent, number === 1 ? stem : `${stem}-${number}`, name);
  const folders = ignoringErrors(() => readdirSync(parent)) ?? [];
  // A longer number is the user's, such as the date in `--out runs/swarm-20240131`.
  const numbers = folders.map((folder) => Number(/^[a-z]+-(\d{1,5})$/.exec(folder)?.[1] ?? 1));
  const last = Math.max(0, ...numbers.filter((number) => existsSync(nth(number))));
  if (flags.resume === true && last > 0) return nth(last);
  // Creating the file claims it, so that swarms which start together get different folders.
  for (let number = last + 1; ; number++) if (createExclusively(nth(number), '')) return nth(number);
}

async function runSessions(sessions: readonly SwarmOptions[], showProgress: boolean) {
  const confirmed: RunFile[] = [];
  const files: string[] = [];
  for (const options of sessions) {
    const session = await runSession(options, showProgress); // oxlint-disable-line no-await-in-loop
    confirmed.push(...session.confirmed);
    files.push(options.file);
    if (session.interrupted) return { interrupted: true, confirmed, files };
  }
  return { interrupted: false, confirmed, files };
}

/** Starts or resumes a swarm, and appends its results to the file. Ctrl+C aborts the current runs. */
async function runSession(
  options: SwarmOptions,
  showProgress: boolean,
): Promise<{ readonly interrupted: boolean; readonly confirmed: readonly RunFile[] }> {
  const session = sessionLine(options);
  const before = earlierResults(options, session);
  const writer = new ResultsWriter(options.file, session, before?.wholeBytes ?? 0);
  const results = before?.results ?? [];
  const progress = new SwarmProgress(
    { runs: countRemainingRuns(options.plan, results), timeMs: options.timeMs },
    showProgress,
  );
  const reported: RunFile[] = [];
  const confirmations = new Confirmations((result, file) => {
    if (reported.length >= noticesMax) return;
    reported.push(file);
    const { scenario } = options.scenarios.get(result.scenario) as ChosenScenario;
    progress.clear();
    saveAtOnce({ scenario }, file, () =>
      failureDirectory(options.file, { ...result, scenario: options.variant?.label ?? result.scenario }),
    );
  });
  if (options.scenarios.values().every(({ scenario }) => isBuiltIn(scenario))) keepOptimizedCode();
  const runners = Array.from({ length: options.jobs }, () => new ConfirmingRunner(confirmations));
  const { lcovPath } = options;
  const reportToNode = nodeCoverageReporter();
  let coverage: Coverage = [];
  const onCoverage = (more: Coverage): void => void (coverage = addCoverage(coverage, more));
  const stop = { requested: false };
  const stopListening = onInterrupt(() => {
    stop.requested = true;
    for (const runner of runners) void runner.stop();
  });
  try {
    const canaryScenario = loader.load(canary.scenario);
    const campaign: Campaign = {
      ...options,
      before: results,
      scenarioOf: (run) =>
        run.canary ? canaryScenario : (options.scenarios.get(run.scenario) as ChosenScenario).scenario,
      stopsAfter: (result) => writer.hasConflict || (options.stopOnFailure && isRealFailure(result)),
      onCoverage: (lcovPath ?? reportToNode) === undefined ? undefined : onCoverage,
    };
    await runCampaign(
      campaign,
      runners,
      (result, state) => {
        writer.add(result);
        progress.update(state);
      },
      stop,
    );
    if (session.isTimed && !stop.requested) writer.end();
  } finally {
    // The explanation of a failure blocks the thread, so a signal must end the process by itself.
    if (!stop.requested) stopListening();
    progress.clear();
    writer.close();
    await Promise.all(runners.map((runner) => runner.stop()));
  }
  if (lcovPath !== undefined) writeOutput('--coverage', lcovPath, formatLcov(coverage));
  await reportToNode?.(coverage);
  return { interrupted: stop.requested, confirmed: reported };
}

function sessionLine(options: SwarmOptions): UnstampedSession {
  const { settings, knownFailuresPath, scenarios, goalRuns, plan, timeMs, singleFaults } = options;
  const sources = [...scenarios].flatMap(([name, { scenario, address }]) => {
    const { env } = scenario.origin;
    return isBuiltIn(scenario) ? [] : [[name, { path: address, ...(env && { env }) }] as const];
  });
  const fingerprints = [...scenarios].map(
    ([name, { scenario }]) => [name, scenario.origin.code.fingerprint] as const,
  );
  return {
    kind: 'detcd swarm',
    scenarios: [...scenarios.keys()],
    version: storedFormats.results.version,
    build: version,
    fingerprints: Object.fromEntries(fingerprints),
    defaults: Object.fromEntries(
      [...scenarios].map(([name, { scenario }]) => [name, defaultSizes(scenario)]),
    ),
    ...settings,
    ...(knownFailuresPath !== undefined && { knownFailuresPath }),
    sources: Object.fromEntries(sources),
    goalRuns,
    shard: options.shard,
    ...(singleFaults && { singleFaults }),
    ...(options.variant && { variant: options.variant }),
    ...(options.isCatalogue && { isCatalogue: true }),
    ...(timeMs !== Infinity ? { isTimed: true } : { runs: countRemainingRuns(plan, []) }),
  };
}

/**
 * Reads the existing results file, or returns null if there is none. Throws UsageError if it exists without
 * `--resume`, or was written with different settings or code.
 */
function earlierResults(
  { file, resume, scenarios }: SwarmOptions,
  session: UnstampedSession,
): ResultsFile | null {
  if (!existsSync(file) || statSync(file).size === 0) return null;
  const found = readResults(file);
  if (!resume) {
    throw new UsageError(
      `${file} already has the results of ${found.results.length} runs. Continue with --resume, or choose another folder with --out.`,
    );
  }
  const last = found.sessions.at(-1) as SessionLine;
  for (const field of ['members', 'clients', 'durationMs', 'bugs', 'etcd', 'knownFailures'] as const) {
    const [was, is] = [JSON.stringify(last[field]), JSON.stringify(session[field])];
    if (was !== is) {
      throw new UsageError(
        `--resume: ${file} was written with ${field} ${was ?? 'not given'}, but now it is ${is ?? 'not given'}. Choose another folder with --out.`,
      );
    }
  }
  const fingerprints = fingerprintsIn([found]);
  for (const [name, { scenario }] of scenarios) {
    if (!found.sessions.some((each) => each.scenarios.includes(name))) continue;
    const changed = scenario.origin.code.changesSince(fingerprints.get(name)?.fingerprint ?? {});
    if (changed.length > 0)
      throw new UsageError(
        `--resume: ${name} has changed since ${file} was written: ${describeNames(changed)}. Choose another folder with --out.`,
      );
  }
  return found;
}

/** Returns the number of planned runs that have no result yet. */
function countRemainingRuns(plan: Campaign['plan'], before: readonly SwarmResult[]): number {
  if ('runs' in plan && plan.runs === Infinity) return Infinity;
  const done = new Set(before.map(runKey));
  let remaining = 0;
  for (const run of plannedRuns(plan)) if (!done.has(runKey(run))) remaining++;
  return remaining;
}

/** The limits of a swarm session, from which the remaining time is estimated. */
interface SessionLimits {
  /** The runs of this session, including canaries. Infinity if only `timeMs` limits it. */
  readonly runs: number;
  readonly timeMs: number;
}

/** Formats the progress of a swarm, such as `134/210 runs  312 seeds/min  15 s left  2 failed`. */
export function progressLine(
  { results: made, elapsedMs }: CampaignState,
  { runs, timeMs }: SessionLimits,
): string {
  const failed = made.filter((run) => !run.passed && !run.canary).length;
  const of = Number.isFinite(runs)
    ? `${grouped(made.length)}/${grouped(runs)} runs`
    : plural(made.length, 'run');
  const perMinute = made.length === 0 ? 0 : Math.round((made.length * 60_000) / Math.max(1, elapsedMs));
  const byRuns = made.length === 0 ? Infinity : (elapsedMs * (runs - made.length)) / made.length;
  const leftMs = Math.max(0, Math.min(byRuns, timeMs - elapsedMs));
  const left = Number.isFinite(leftMs) ? `  ${formatElapsed(leftMs)} left` : '';
  return `${of}  ${grouped(perMinute)} seeds/min${left}${failed > 0 ? `  ${failed} failed` : ''}`;
}

const redrawMs = 200;

/** The progress on stderr, if `on` is true. It rewrites one line on a terminal, and adds lines to a pipe. */
export class SwarmProgress {
  private readonly on: boolean;
  private readonly limits: SessionLimits;
  private readonly isTerminal = process.stderr.isTTY;
  private dueMs = this.isTerminal ? 0 : signOfLifeMs;

  constructor(limits: SessionLimits, on: boolean) {
    this.limits = limits;
    this.on = on;
  }

  update(state: CampaignState): void {
    if (!this.on || state.elapsedMs < this.dueMs) return;
    this.dueMs = state.elapsedMs + (this.isTerminal ? redrawMs : signOfLifeMs);
    const line = `swarm  ${progressLine(state, this.limits)}`;
    if (this.isTerminal) rewriteLine(`${line} `);
    else printError(`${line}\n`);
  }

  /** Erases the line. Call it before printing anything else. */
  clear(): void {
    if (this.on && this.isTerminal) rewriteLine('');
  }
}
