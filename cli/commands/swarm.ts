/**
 * `detcd swarm` turns its flags into a `search` on all cores, and prints the result. Each result is appended
 * to a file immediately, so that an interrupted swarm can be resumed and `detcd show` can merge shards.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { baselineOf } from '../../sim/run/run.ts';
import { availableParallelism } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { keepOptimizedCode } from '../../core/host/optimizer.ts';
import { printError, rewriteLine } from '../../core/host/printing.ts';
import { isBuiltIn } from '../../sim/run/scenario/origin.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import {
  canary,
  canaryInterval,
  canaryRunsMin,
  fullLengthEvery,
  onlyShard,
  seedsDefault,
  type Shard,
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
import { formatLcov, nodeCoverageReporter } from '../../sim/files/coverage_files.ts';
import type { Coverage } from '../../sim/runtimes/node/code_coverage/counts.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { type LoadedScenario, withVariables } from '../../sim/load/loader.ts';
import { type ConfirmedCause, type PoolOptions, PoolScheduler } from '../../sim/pool/pool_scheduler.ts';
import { findChange } from '../../sim/pool/resume.ts';
import { type FinishedSearch, type ResultsLog, search } from '../../sim/pool/search.ts';
import type { PlanOptions, Subject } from '../../sim/pool/search_plan.ts';
import { goalRunsDefault } from '../../sim/search/search_verdict.ts';
import { subjectOf } from '../../sim/testing/test_subject.ts';
import {
  type CampaignResults,
  collect,
  commandFor,
  reportJson,
  swarmExitCode,
} from '../../sim/report/swarm_report.ts';
import { formatSwarmReport } from '../../sim/report/swarm_text.ts';
import { parseShard, readResults, resultsFileName, ResultsWriter } from '../../sim/files/results_files.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { recordPass } from '../../sim/files/passed_runs.ts';
import type { UnstampedSession } from '../../sim/search/swarm_results.ts';
import type { RunSettings } from '../../sim/pool/worker_pool.ts';
import { createExclusively, writeRunFiles } from '../../sim/files/run_files.ts';
import type { CampaignState } from '../../sim/pool/campaign.ts';
import { explained } from '../../sim/report/explained_run.ts';
import { addExperiments } from '../shared/experiments.ts';
import { whyNotOnUpstream } from '../../sim/services/etcd/service.ts';
import { withExplainProgress, withProgress } from '../shared/step_progress.ts';
import { saveAtOnce } from '../../sim/report/failure_notice.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { buildEtcd, changesOf } from '../../sim/services/etcd/upstream/versions.ts';
import { planSingleFaults, runSeed } from '../../sim/search/seed_run.ts';
import { recordLastFailure } from '../../sim/files/run_records.ts';
import { withoutCombinations } from '../../sim/run/scenario/deployment.ts';
import { wantsDebugger } from '../../sim/runtimes/node/session.ts';
import { failureDirectory, writeResultsPage } from '../../sim/report/results_page.ts';

/** The flags of `detcd swarm`. */
export interface SwarmFlags extends RunFlags, VerboseFlags {
  readonly singleFaults?: number;
  readonly seeds?: number;
  readonly time?: number;
  readonly from?: number;
  readonly jobs: number;
  readonly shard?: Shard;
  readonly stopOnFailure?: true;
  readonly out?: string;
  readonly resume?: true;
  readonly canary?: boolean;
  readonly goalRuns?: number;
  readonly runLimit?: number;
  readonly coverage?: string;
  readonly against?: string;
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
      sharedOption('from', 'the first seed; default: 1, after the stored failures of tests'),
      sharedOption('jobs').default(availableParallelism(), 'all cores'),
    ])
    .option(
      '--single-faults <N|all>',
      'first try single faults at the I/O boundaries of the first seed, and restart each program; --seeds is then 0 by default (docs/how-to/crash-points.md; default: as many as a test, or none with --seeds or --from)',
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
      `check a scenario's goals once it has N seeds; 0: never (default: ${goalRunsDefault.ofUser}; for a built-in scenario 0 with --bug or --etcd, else ${goalRunsDefault.builtIn}, or ${goalRunsDefault.builtIn * fullLengthEvery} with short runs, for which N/${fullLengthEvery} full runs also suffice)`,
      integer(0, seedsMax),
    )
    .addOption(sharedOption('run-limit', 'default: 10m, or 30m for Go packages'))
    .option('--coverage <FILE>', 'write the line coverage of the Node programs, in the lcov format')
    .addOptions([...runOptions('seed'), knownFailuresOption()])
    .option(
      '--against <VERSION>',
      'with --etcd: also run each seed on this release or checkout, and report the responses that differ',
    )
    .verbose('each cause in full, every note, and the metrics')
    .json()
    .exitCodes(
      '0 PASSED, 1 FAILED (a run failed, a goal was never reached, or the canary was missed), 2 usage error, 3 INCONCLUSIVE (interrupted without a failure, the code changed meanwhile, or the runs checked nothing), 5 no run failed, but a response differs from that of --against',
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
  const searches: FinishedSearch<ConfirmedCause>[] = [];
  let interrupted = false;
  for (const session of sessions) {
    const finished = await runSession(session, !json); // oxlint-disable-line no-await-in-loop
    searches.push(finished);
    if ((interrupted = finished.interrupted)) break;
  }
  const collected =
    sessions.length > 1 ? collect(searches.map(({ file }) => file)) : (searches[0] as CampaignResults);
  const confirmed = searches.flatMap((each) => each.confirmed);
  const failure = interrupted ? undefined : explainFailure(collected, confirmed, sessions);
  const page = writeResultsPage(collected);
  if (options.ownsDirectory && !interrupted && collected.verdict.outcome === 'passed')
    recordPass(
      dirname(options.file),
      [options.file, page ?? []].flat().map((path) => basename(path)),
    );
  if (json) {
    const explanation = failure && addExperiments(failure, { json }).info.explanation;
    printJson({ ...reportJson(collected), ...(failure && { explanation, written: failure.written }) });
  } else {
    print(formatSwarmReport(collected, styleFor(process.stdout), verbose));
    if (interrupted && sessions.length === 1) print('  Add --resume to continue.');
    if ((options.shard?.count ?? 1) > 1)
      print('  Goals are checked across all shards: run `detcd show` on their folder.');
    if (options.lcovPath !== undefined) print(formatRow('lcov', options.lcovPath));
    const shown = page === undefined ? undefined : join(dirname(options.file), basename(page));
    print(formatRow(shown === undefined ? 'results' : 'report', shown ?? dirname(options.file)));
    if (failure !== undefined) addExperiments(failure, { json });
  }
  return swarmExitCode(collected);
}

/**
 * Explains the first failure, and writes its files. Its run is repeated unless it is among the `confirmed`.
 */
function explainFailure(
  collected: CampaignResults,
  confirmed: readonly ConfirmedCause[],
  sessions: readonly SwarmOptions[],
) {
  const result = collected.counted.groups[0]?.runs[0];
  const variant = sessions.find(({ labels }) => labels.variant?.label === result?.scenario);
  const options = variant ?? (sessions[0] as SwarmOptions);
  // A run that did not finish may never finish, and one of an earlier session may be of another scenario.
  const chosen =
    variant?.subjects[0] ?? options.subjects.find(({ scenario }) => scenario.name === result?.scenario);
  if (result === undefined || result.digest === null || chosen === undefined) return undefined;
  const { scenario } = chosen;
  // Its command prints Go's own output.
  if (scenario.origin.isGoTest === true) return undefined;
  const { seed, durationMs, digest } = result;
  const isSameRun = ({ info }: RunFile): boolean => info.scenario === scenario.name && info.digest === digest;
  const cause = confirmed.find(({ file }) => isSameRun(file));
  const request = cause?.request ?? { ...options.settings, scenario, seed, durationMs };
  const repeated =
    cause?.file ?? withProgress('explain', `repeating seed ${seed}`, () => runSeed(request).file);
  if (!isSameRun(repeated)) return undefined;
  const reproduce = commandFor(result, collected);
  const file = withExplainProgress((explaining) =>
    explained(request, repeated, { ...explaining, reproduce }),
  );
  if (file.info.explanation === undefined) return undefined;
  const written = writeRunFiles(failureDirectory(options.file, result), file);
  // Other failures may have been found since, but the report starts with this one.
  recordLastFailure(dirname(written.trace), scenario);
  return { request, failing: repeated, file, written };
}

/** The runs of one results file. */
export interface SwarmOptions
  extends PlanOptions, Pick<PoolOptions, 'jobs' | 'runLimitMs' | 'stopOnFailure'> {
  readonly labels: NonNullable<PlanOptions['labels']>;
  /** The scenarios that the user chose. The canary's need not be among them. */
  readonly subjects: readonly Subject[];
  readonly resume: boolean;
  readonly lcovPath: string | undefined;
  /** The path of the results file. */
  readonly file: string;
  /** Whether this session chose the directory of `file`, and shares it with no other session or shard. */
  readonly ownsDirectory: boolean;
}

const seedsMax = 1_000_000_000;

/** Applies the defaults to the flags and loads the scenarios. Throws UsageError. */
export function swarmOptions(names: readonly string[], flags: SwarmFlags): SwarmOptions {
  if (wantsDebugger())
    throw new UsageError('DETCD_INSPECT: a debugger gets one run. Use `detcd replay RUN --inspect`.');
  if (flags.singleFaults !== undefined && names.length === 0)
    throw new UsageError(
      '--single-faults needs a scenario, as in `detcd swarm ./app.ts --single-faults all`.',
    );
  const { etcd, against } = flags;
  if (against !== undefined && etcd === undefined)
    throw new UsageError(
      `--against needs the etcd to compare with it, as in \`detcd swarm --etcd ../etcd --against ${against}\`.`,
    );
  const chosen = chosenScenarios(names, flags);
  const scenarios = chosen.map(({ scenario }) => scenario);
  const { seed: _, bugs, ...sizes } = runChoice(flags, ...scenarios);
  // Build here, so that an error is reported once, and the build does not count towards a run's time limit.
  prepareRuns(scenarios, flags.etcd);
  if (against !== undefined) buildEtcd(against);
  const changes = etcd === undefined ? undefined : changesOf(etcd);
  const settings: RunSettings = { ...sizes, bugs, ...(against !== undefined && { against }) };
  // Fail now if the file cannot be written, and not after the last run.
  if (flags.coverage !== undefined) writeOutput('--coverage', flags.coverage, '', { flag: 'a' });
  const { from, shard = onlyShard, resume = false, knownFailures } = flags;
  const runsDefault = flags.singleFaults === undefined ? seedsDefault : 0;
  const seeds = flags.seeds ?? (flags.time === undefined ? runsDefault : Infinity);
  if (flags.singleFaults !== undefined)
    for (const each of scenarios) requireSingleFaults(each, settings, from);
  // Canary runs inject a known bug to prove that the checkers detect it. With --bug they are redundant, so
  // they are off by default. A canary says nothing about other systems or upstream etcd.
  const hasOwnEtcd =
    flags.etcd === undefined &&
    scenarios.some(({ machines }) => withoutCombinations(machines).some(({ kind }) => kind === 'etcd'));
  const { canary: hasCanary = seeds >= canaryRunsMin && bugs.length === 0 && hasOwnEtcd } = flags;
  const isCatalogue = names.length === 0;
  // A range of seeds, such as a fleet's batch, has only those seeds.
  const hasOnlySeeds = (flags.seeds ?? from) !== undefined || scenarios.some(isBuiltIn);
  return {
    subjects: chosen.map(({ scenario, address }) => ({
      ...subjectOf(scenario, address, settings),
      ...(from !== undefined && { stored: undefined }),
    })),
    settings,
    from,
    seeds,
    timeMs: flags.time,
    shard,
    singleFaults: flags.singleFaults ?? (hasOnlySeeds ? 0 : undefined),
    goalRuns: flags.goalRuns,
    canaryEvery: hasCanary ? canaryInterval : 0,
    // Only the catalogue's checks are known to hold for any duration.
    hasShortRuns: isCatalogue && flags.duration === undefined,
    round: isCatalogue
      ? swarmRound(
          scenarios.map(({ name }) => name),
          etcd !== undefined,
          against !== undefined,
        )
      : undefined,
    labels: {
      ...(isCatalogue && { isCatalogue }),
      ...(changes && { changes }),
      ...(knownFailures && { knownFailuresPath: knownFailures.path }),
    },
    jobs: flags.jobs,
    runLimitMs: flags.runLimit,
    stopOnFailure: flags.stopOnFailure,
    resume,
    lcovPath: flags.coverage,
    file: resultsPath(resultsFileName(shard), flags),
    ownsDirectory: flags.out === undefined && !resume && shard.count === 1,
  };
}

function parseSingleFaults(text: string): number {
  if (/^(?:all|[1-9]\d{0,8})$/.test(text)) return text === 'all' ? Infinity : Number(text);
  throw new UsageError(`expected "all" or a whole number from 1, got "${text}".`);
}

/** Throws UsageError if a scenario has no single faults, unless its run without faults fails. */
function requireSingleFaults(scenario: LoadedScenario, settings: RunSettings, from = 1): void {
  const request = { ...settings, scenario, seed: String(from) };
  if (planSingleFaults(request, 0, true).total === 0 && baselineOf(request)?.passed !== false)
    throw new UsageError(
      `--single-faults: ${scenario.name} has none. They need a program of yours that does I/O, and faults in \`nemesis\`. For etcd, use failpoints.`,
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

function chosenScenarios(names: readonly string[], flags: SwarmFlags): Subject[] {
  const { etcd } = flags;
  // This rejects flags of `go test` without a package.
  withGoArgs(names[0], flags);
  const addresses =
    names.length > 0
      ? withAllTests(names).map((name) => withGoArgs(name, flags))
      : (etcd === undefined ? catalogue : upstreamCatalogue()).map(({ name }) => name);
  const chosen = new Map<string, Subject>();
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
  return [...chosen.values()];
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

/** Starts or resumes a swarm, and appends its results to the file. Ctrl+C aborts the current runs. */
async function runSession(options: SwarmOptions, showProgress: boolean) {
  const { subjects, lcovPath, labels, timeMs = Infinity } = options;
  const progress = new SwarmProgress(showProgress);
  const reportToNode = nodeCoverageReporter();
  const reportCoverage = async (coverage: Coverage): Promise<void> => {
    if (lcovPath !== undefined) writeOutput('--coverage', lcovPath, formatLcov(coverage));
    await reportToNode?.(coverage);
  };
  const scheduler = new PoolScheduler({
    ...options,
    canary: loader.load(canary.scenario),
    reportCoverage: (lcovPath ?? reportToNode) === undefined ? undefined : reportCoverage,
    onProgress: (state, runs) => progress.update(state, { runs, timeMs }),
    onConfirmed({ result, file }) {
      progress.clear();
      saveAtOnce(subjects.find(({ scenario }) => scenario.name === result.scenario) as Subject, file, () =>
        failureDirectory(options.file, { ...result, scenario: labels.variant?.label ?? result.scenario }),
      );
    },
  });
  if (subjects.every(({ scenario }) => isBuiltIn(scenario))) keepOptimizedCode();
  const stopListening = onInterrupt(() => scheduler.interrupt());
  try {
    const finished = await search(
      subjects,
      { ...options, openLog: (session) => openLog(options, session) },
      scheduler,
    );
    return { ...finished, interrupted: scheduler.stop.requested };
  } finally {
    // The explanation of a failure blocks the thread, so a signal must end the process by itself.
    if (!scheduler.stop.requested) stopListening();
    progress.clear();
  }
}

/** Opens the results file. Throws UsageError if it has results without `--resume`, or they no longer hold. */
function openLog({ file: path, resume, subjects }: SwarmOptions, session: UnstampedSession): ResultsLog {
  const earlier = existsSync(path) && statSync(path).size > 0 ? readResults(path) : undefined;
  if (earlier !== undefined && !resume)
    throw new UsageError(
      `${path} already has the results of ${earlier.results.length} runs. Continue with --resume, or choose another folder with --out.`,
    );
  const change =
    earlier && findChange(earlier, session, new Map(subjects.map((each) => [each.scenario.name, each])));
  if (change !== undefined)
    throw new UsageError(
      `--resume: can't continue ${path}, because ${change}. Choose another folder with --out.`,
    );
  return Object.assign(new ResultsWriter(path, session, earlier?.wholeBytes ?? 0), { earlier });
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
  private readonly isTerminal = process.stderr.isTTY;
  private dueMs = this.isTerminal ? 0 : signOfLifeMs;

  constructor(on: boolean) {
    this.on = on;
  }

  update(state: CampaignState, limits: SessionLimits): void {
    if (!this.on || state.elapsedMs < this.dueMs) return;
    this.dueMs = state.elapsedMs + (this.isTerminal ? redrawMs : signOfLifeMs);
    const line = `swarm  ${progressLine(state, limits)}`;
    if (this.isTerminal) rewriteLine(`${line} `);
    else printError(`${line}\n`);
  }

  /** Erases the line. Call it before printing anything else. */
  clear(): void {
    if (this.on && this.isTerminal) rewriteLine('');
  }
}
