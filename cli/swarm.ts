/**
 * `detcd swarm` and `detcd report`: many seeds on all cores, and their results later.
 *
 * A campaign is a plan of runs (sim/search/swarm). It hands them to threads until all are done, the time is up or one fails; every result
 * is appended to a file at once, so that a campaign that was stopped goes on where it was, and shards of several machines can be put
 * together.
 */
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import type { BugId } from '../core/bugs.ts';
import { rewriteLine } from '../core/serve/host/printing.ts';
import { version } from '../core/version.ts';
import type { Scenario } from '../sim/services/etcd/scenario.ts';
import {
  brokenResult,
  canary,
  canaryInterval,
  canaryRunsMin,
  goalRunsDefault,
  runKey,
  type Shard,
  type SwarmPlan,
  type SwarmResult,
  type SwarmRun,
  swarmRuns,
} from '../sim/search/swarm.ts';
import { catalogue } from '../scenarios/catalogue.ts';
import {
  type Command,
  flagInteger,
  flagText,
  onePositional,
  type Parsed,
  parseFlags,
  print,
  printJson,
} from './command.ts';
import { grouped, leftText, plural, styleFor } from '../sim/api/format.ts';
import { failureReason, UsageError } from '../sim/api/errors.ts';
import { type LoadedScenario, loadScenario, namesFile } from '../sim/api/scenario_file.ts';
import { collect, exitCodeOf, reportJson, summary, swarmPage } from './swarm_report.ts';
import {
  readResults,
  resultsExtension,
  type ResultsFile,
  resultsFiles,
  resultsVersion,
  ResultsWriter,
  type SessionLine,
} from './swarm_results.ts';
import {
  optionsFor,
  type RunAnswer,
  type Runner,
  type RunSettings,
  ThreadRunner,
  type WorkerSettings,
} from '../sim/api/swarm_runs.ts';
import { flagDurationMs, runChoice, runFlags, scenarioNamed } from './which_run.ts';

const { seed: _seed, ...sizeFlags } = runFlags;

export const swarm: Command = {
  help: `usage: detcd swarm [SCENARIOS...] [options]

Runs scenarios from many seeds in worker threads, judges each run, and appends every result to a file. SCENARIOS are names
(\`detcd list\`) or files of your own; default: the whole catalogue. Each seed is run by every scenario before the next one.

  --seeds N         runs, all scenarios together (default 200; with --time: as many as there is time for)
  --time T          begin no further run after this much real time, such as 30s or 10m
  --from S          the first seed (default 1)
  --jobs J          worker threads (default: the machine's cores, here ${availableParallelism()})
  --shard I/N       the I-th of N parts of the same campaign, for machines side by side; \`detcd report\` joins them
  --stop-on-failure begin no further run after one has failed
  --collect         go on after failures (default)
  --out DIR         where the results go (default runs/swarm, or runs/swarm-2 and so on if there are results already)
  --resume          go on with the results that are there: seeds done are not run again
  --canary          plant a known bug in 1 of 21 runs, apart from the others: a swarm that does not find it is broken. On from
                    ${canaryRunsMin} seeds on; --no-canary switches it off
  --goal-runs N     judge a scenario's goals from this many of its runs on (default ${goalRunsDefault}; 0: never)
  --run-limit T     end a run that takes longer than this in real time; it counts as failed (default 10m)
  --bug ID[,ID]     switch a planted bug on in every run
  --members N, --clients N, --duration T   sizes, as in \`detcd run\`
  --json            print the summary as JSON
  --help            show this text

exit codes: 0 green; 1 red: a run failed, a goal was never reached, the canary was not found; 2 a mistake on the command line;
3 green so far: it was interrupted`,
  run(args) {
    const parsed = parseFlags('swarm', args, { ...sizeFlags, ...swarmFlags });
    return runSwarm(swarmOptions(parsed), parsed.values['json'] === true);
  },
};

async function runSwarm(options: SwarmOptions, json: boolean): Promise<number> {
  const { interrupted } = await runSession(options, !json);
  const sharded = options.plan.shard.count > 1;
  // What one shard did not reach, another may have.
  const collected = collect([readResults(options.file)], { judgeGoals: !sharded });
  if (json) printJson(reportJson(collected));
  else {
    print(summary(collected, styleFor(process.stdout)));
    print(`  results     ${options.file}`);
    if (interrupted && collected.missing.length > 0) print('  interrupted: --resume goes on from here');
    if (sharded) print('  goals are judged over all shards, by `detcd report` on their folder');
  }
  return exitCodeOf(collected);
}

const swarmFlags = {
  seeds: { type: 'string' },
  time: { type: 'string' },
  from: { type: 'string' },
  jobs: { type: 'string' },
  shard: { type: 'string' },
  'stop-on-failure': { type: 'boolean' },
  collect: { type: 'boolean' },
  out: { type: 'string' },
  resume: { type: 'boolean' },
  canary: { type: 'boolean' },
  'no-canary': { type: 'boolean' },
  'goal-runs': { type: 'string' },
  'run-limit': { type: 'string' },
} as const;

interface SwarmOptions {
  readonly plan: SwarmPlan;
  readonly settings: RunSettings;
  /** Every scenario of the plan, and the canary's. */
  readonly scenarios: readonly ChosenScenario[];
  readonly jobs: number;
  readonly timeMs: number;
  readonly runLimitMs: number;
  readonly stopOnFailure: boolean;
  readonly resume: boolean;
  readonly goalRuns: number;
  /** Where the results go. */
  readonly file: string;
}

interface ChosenScenario {
  readonly scenario: Scenario;
  /** Of one that is not of the catalogue. */
  readonly own: (LoadedScenario & { readonly path: string }) | null;
}

const seedsDefault = 200;
const seedsMax = 1_000_000_000;
const jobsMax = 1024;
const runLimitMsDefault = 600_000;

/** Throws UsageError. */
function swarmOptions(parsed: Parsed): SwarmOptions {
  const chosen = chosenScenarios(parsed.positionals);
  const { seed: _, bugs, ...sizes } = runChoice(parsed);
  const settings: RunSettings = { ...sizes, bugs };
  const timeMs = flagDurationMs(parsed, 'time') ?? Infinity;
  const runs = flagInteger(parsed, 'seeds', 1, seedsMax) ?? (timeMs === Infinity ? seedsDefault : Infinity);
  const shard = shardOf(parsed);
  const stopOnFailure = oneOf(parsed, 'stop-on-failure', 'collect') === 'stop-on-failure';
  const canaryEvery = hasCanary(parsed, runs, bugs) ? canaryInterval : 0;
  const firstSeed = flagInteger(parsed, 'from', 0, Number.MAX_SAFE_INTEGER - seedsMax) ?? 1;
  const plan = {
    scenarios: chosen.map(({ scenario }) => scenario.name),
    firstSeed,
    runs,
    shard,
    canaryEvery,
  };
  const jobs = flagInteger(parsed, 'jobs', 1, jobsMax) ?? availableParallelism();
  const resume = parsed.values['resume'] === true;
  return {
    plan,
    settings,
    scenarios: chosen,
    jobs: Math.min(jobs, Math.ceil(runs / shard.count)),
    timeMs,
    runLimitMs: flagDurationMs(parsed, 'run-limit') ?? runLimitMsDefault,
    stopOnFailure,
    resume,
    goalRuns: goalRunsOf(parsed, bugs),
    file: resultsPath(flagText(parsed, 'out'), fileName(shard), resume),
  };
}

function chosenScenarios(names: readonly string[]): ChosenScenario[] {
  if (names.length === 0) return catalogue.map((scenario) => ({ scenario, own: null }));
  const chosen = names.map((path): ChosenScenario => {
    if (!namesFile(path)) return { scenario: scenarioNamed(path), own: null };
    const own = loadScenario(path);
    return { scenario: own.scenario, own: { ...own, path } };
  });
  const seen = new Set<string>();
  for (const { scenario } of chosen) {
    if (seen.has(scenario.name)) throw new UsageError(`detcd swarm: ${scenario.name} is named twice.`);
    seen.add(scenario.name);
  }
  return chosen;
}

/** With a bug planted, nobody promises that a goal can be reached. */
function goalRunsOf(parsed: Parsed, bugs: readonly BugId[]): number {
  const given = flagInteger(parsed, 'goal-runs', 0, seedsMax);
  return given ?? (bugs.length > 0 ? 0 : goalRunsDefault);
}

function hasCanary(parsed: Parsed, runs: number, bugs: readonly BugId[]): boolean {
  const given = oneOf(parsed, 'canary', 'no-canary');
  if (given === 'canary') return true;
  // Whoever plants a bug looks for that one.
  return given === null && runs >= canaryRunsMin && bugs.length === 0;
}

function oneOf<Name extends string>(parsed: Parsed, ...flags: Name[]): Name | null {
  const given = flags.filter((flag) => parsed.values[flag] === true);
  if (given.length > 1) {
    throw new UsageError(`detcd swarm: --${given.join(' and --')} contradict each other; give one of them.`);
  }
  return given[0] ?? null;
}

function shardOf(parsed: Parsed): Shard {
  const given = flagText(parsed, 'shard');
  if (given === undefined) return { number: 1, count: 1 };
  const match = /^(\d{1,6})\/(\d{1,6})$/.exec(given);
  const shard = { number: Number(match?.[1]), count: Number(match?.[2]) };
  if (match !== null && shard.number >= 1 && shard.number <= shard.count) return shard;
  throw new UsageError(`--shard: expected I/N with I from 1 to N, such as 2/8, got "${given}".`);
}

function fileName({ number, count }: Shard): string {
  return count === 1 ? `results${resultsExtension}` : `results-${number}-of-${count}${resultsExtension}`;
}

/**
 * In the folder that was named; else in `runs/swarm`, or the first of `runs/swarm-2` and so on that has no results yet. Who resumes goes on
 * with the last that has.
 */
export function resultsPath(
  out: string | undefined,
  name: string,
  resume: boolean,
  exists: (path: string) => boolean = existsSync,
): string {
  if (out !== undefined) return join(out, name);
  const nth = (number: number): string => join('runs', number === 1 ? 'swarm' : `swarm-${number}`, name);
  let number = 1;
  while (exists(nth(number))) number++;
  return nth(resume && number > 1 ? number - 1 : number);
}

/** The scenario of a name of the plan, or of the canary. */
function scenarioIn(chosen: readonly ChosenScenario[], name: string): Scenario {
  const found = chosen.find(({ scenario }) => scenario.name === name)?.scenario;
  if (found !== undefined) return found;
  if (name !== canary.scenario) throw new Error(`the swarm has no scenario ${name}`);
  return scenarioNamed(name);
}

/** Runs a swarm, or goes on with one, in threads, and appends its results to the file. Ctrl+C ends it after the runs that go on. */
async function runSession(
  options: SwarmOptions,
  showProgress: boolean,
): Promise<{ readonly interrupted: boolean }> {
  const session = sessionLine(options);
  const before = earlierResults(options, session);
  const writer = new ResultsWriter(options.file, session, before?.wholeBytes ?? 0);
  const results = before?.results ?? [];
  const progress = new SwarmProgress(
    { runs: runsAhead(options.plan, results), timeMs: options.timeMs },
    showProgress,
  );
  const runners = Array.from(
    { length: options.jobs },
    () => new ThreadRunner(workerSettings(options), options.runLimitMs),
  );
  const stop = { asked: false };
  const onInterrupt = (): void => {
    stop.asked = true;
  };
  // The second one ends the process at once, as usual.
  process.once('SIGINT', onInterrupt);
  try {
    const campaign = {
      ...options,
      before: results,
      scenarioFor: (name: string) => scenarioIn(options.scenarios, name),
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
  } finally {
    process.removeListener('SIGINT', onInterrupt);
    progress.clear();
    writer.close();
    await Promise.all(runners.map((runner) => runner.stop()));
  }
  return { interrupted: stop.asked };
}

function sessionLine({ settings, scenarios, goalRuns, jobs, plan, timeMs }: SwarmOptions): SessionLine {
  const sources = scenarios.flatMap(({ scenario, own }) =>
    own === null ? [] : [[scenario.name, { path: own.path, crc32c: own.source.crc32c }] as const],
  );
  return {
    kind: 'detcd swarm',
    scenarios: plan.scenarios,
    version: resultsVersion,
    build: version,
    ...settings,
    sources: Object.fromEntries(sources),
    goalRuns,
    jobs,
    shard: plan.shard,
    ...(plan.runs === Infinity || timeMs !== Infinity ? {} : { runs: runsAhead(plan, []) }),
  };
}

/** Null if there are none. Throws UsageError if there are and should not be, or if they are of another campaign. */
function earlierResults({ file, resume }: SwarmOptions, session: SessionLine): ResultsFile | null {
  if (!existsSync(file)) return null;
  const found = readResults(file);
  if (!resume) {
    throw new UsageError(
      `${file}: there are results of ${found.results.length} runs: go on with --resume, or name another folder with --out.`,
    );
  }
  const last = found.sessions.at(-1) as SessionLine;
  for (const field of ['build', 'members', 'clients', 'durationMs', 'bugs'] as const) {
    const [was, is] = [JSON.stringify(last[field]), JSON.stringify(session[field])];
    if (was !== is) {
      throw new UsageError(
        `--resume: ${file} was made with ${field} ${was ?? 'not given'}, this is ${is ?? 'not given'}: name another folder with --out.`,
      );
    }
  }
  for (const [name, { crc32c }] of Object.entries(session.sources)) {
    const was = last.sources[name];
    if (was === undefined || was.crc32c === crc32c) continue;
    throw new UsageError(
      `--resume: ${name} has changed since ${file} was made: name another folder with --out.`,
    );
  }
  return found;
}

/** How many runs this session has to make. */
function runsAhead(plan: SwarmPlan, before: readonly SwarmResult[]): number {
  if (plan.runs === Infinity) return Infinity;
  const done = new Set(before.map(runKey));
  let ahead = 0;
  for (const run of swarmRuns(plan)) if (!done.has(runKey(run))) ahead++;
  return ahead;
}

function workerSettings({ settings, scenarios }: SwarmOptions): WorkerSettings {
  const files = scenarios.flatMap(({ scenario, own }) =>
    own === null ? [] : [{ name: scenario.name, path: own.path, module: own.module }],
  );
  return { ...settings, files };
}

export interface Campaign {
  readonly plan: SwarmPlan;
  readonly settings: RunSettings;
  /** The scenario of a name of the plan, or of the canary. */
  readonly scenarioFor: (name: string) => Scenario;
  /** Results of earlier sessions: their runs are not made again. */
  readonly before: readonly SwarmResult[];
  /** Real time after which no further run is begun; Infinity for none. */
  readonly timeMs: number;
  readonly stopOnFailure: boolean;
}

interface CampaignState {
  /** Of this session, with canaries. */
  readonly made: readonly SwarmResult[];
  readonly elapsedMs: number;
}

/** Hears of every result as it comes, in the order of the runs' ends. */
type OnResult = (result: SwarmResult, state: CampaignState) => void;

/**
 * Hands out the plan's runs to whoever is free, until all are done, the time is up, `stop` says so, or a run fails that should not.
 * Every run that was begun is brought to its end. Returns the results of this session.
 */
export async function runCampaign(
  campaign: Campaign,
  runners: readonly Runner[],
  onResult: OnResult,
  stop: { readonly asked: boolean } = { asked: false },
): Promise<readonly SwarmResult[]> {
  const { plan, settings, before, timeMs, stopOnFailure, scenarioFor } = campaign;
  const done = new Set(before.map(runKey));
  const made: SwarmResult[] = [];
  const startMs = performance.now();
  const runs = swarmRuns(plan);
  let failed = false;
  const next = (): SwarmRun | null => {
    if (stop.asked || failed || performance.now() - startMs >= timeMs) return null;
    for (;;) {
      const { value, done: over } = runs.next();
      if (over === true) return null;
      if (!done.has(runKey(value))) return value;
    }
  };
  const drain = async (runner: Runner): Promise<void> => {
    for (let run = next(); run !== null; run = next()) {
      // One after another is the point: each runner has its own.
      const answer = await runner.run(run); // oxlint-disable-line no-await-in-loop
      const elapsedMs = Math.round(performance.now() - startMs);
      const result = { ...resultFrom(answer, run, scenarioFor(run.scenario), settings), endedMs: elapsedMs };
      made.push(result);
      if (stopOnFailure && !result.passed && !result.canary) failed = true;
      onResult(result, { made, elapsedMs });
    }
  };
  await Promise.all(runners.map(drain));
  return made;
}

function resultFrom(
  answer: RunAnswer,
  run: SwarmRun,
  scenario: Scenario,
  settings: RunSettings,
): SwarmResult {
  if (answer.kind === 'result') return answer.result;
  const { check, reason, wallMs } = answer;
  const options = optionsFor(run, scenario, settings);
  return brokenResult(run, options, { check, reason, lines: [] }, { wallMs, endedMs: 0 });
}

/** What one can expect of a swarm before it ends. */
interface Ahead {
  /** Runs of this session with canaries; Infinity if only the clock ends it. */
  readonly runs: number;
  readonly timeMs: number;
}

/** `134/210 runs  312 seeds/min  15 s left  2 failed` */
export function progressLine({ made, elapsedMs }: CampaignState, { runs, timeMs }: Ahead): string {
  const failed = made.filter((run) => !run.passed && !run.canary).length;
  const of = Number.isFinite(runs)
    ? `${grouped(made.length)}/${grouped(runs)} runs`
    : plural(made.length, 'run');
  const perMinute = made.length === 0 ? 0 : Math.round((made.length * 60_000) / Math.max(1, elapsedMs));
  const byRuns = made.length === 0 ? Infinity : (elapsedMs * (runs - made.length)) / made.length;
  const leftMs = Math.max(0, Math.min(byRuns, timeMs - elapsedMs));
  const left = Number.isFinite(leftMs) ? `  ${leftText(leftMs)} left` : '';
  return `${of}  ${grouped(perMinute)} seeds/min${left}${failed > 0 ? `  ${failed} failed` : ''}`;
}

const redrawMs = 200;

/** One line on stderr that is rewritten; nothing when stderr is no terminal. */
class SwarmProgress {
  private readonly on: boolean;
  private readonly ahead: Ahead;
  private drawnAtMs = -Infinity;

  constructor(ahead: Ahead, on: boolean) {
    this.ahead = ahead;
    this.on = on && process.stderr.isTTY;
  }

  update(state: CampaignState): void {
    if (!this.on || state.elapsedMs - this.drawnAtMs < redrawMs) return;
    this.drawnAtMs = state.elapsedMs;
    rewriteLine(`swarm  ${progressLine(state, this.ahead)} `);
  }

  /** Before anything else is printed. */
  clear(): void {
    if (this.on) rewriteLine('');
  }
}

export const reportSwarm: Command = {
  help: `usage: detcd report DIR|FILE [--json] [--html PAGE]

Reads the results that \`detcd swarm\` wrote, of one file or of all below a folder (the shards of one campaign), and shows per scenario
how many runs there were and failed, how fast they were and which goals they reached; failures by what they have in common, each with
the lines that make it again; faults, failpoints and the canary.

  --html PAGE       write one page that needs nothing else
  --json            print the same for programs
  --help            show this text

exit codes: 0 green; 1 red: a run failed, a goal was never reached, the canary was not found, or the same run had two digests;
2 a mistake on the command line, or a file that is no such file; 3 green so far: a shard is missing, or was stopped before its end`,
  run(args) {
    const parsed = parseFlags('report', args, { html: { type: 'string' } });
    const path = onePositional('report', parsed, "a swarm's folder or file of results");
    const collected = collect(resultsFiles(path).map(readResults), {
      allShards: statSync(path).isDirectory(),
    });
    const page = flagText(parsed, 'html');
    if (page !== undefined) write(page, swarmPage(collected));
    if (parsed.values['json'] === true) printJson(reportJson(collected));
    else {
      print(summary(collected, styleFor(process.stdout)));
      if (page !== undefined) print(`  page        ${page}`);
    }
    return exitCodeOf(collected);
  },
};

function write(path: string, text: string): void {
  try {
    writeFileSync(path, text);
  } catch (error) {
    throw new UsageError(`--html ${path}: can't write there: ${failureReason(error)}`);
  }
}
