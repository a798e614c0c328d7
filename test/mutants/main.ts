/**
 * `npm run bench -- mutants`: mutation testing of the simulator. It measures how many mutants of core the
 * swarm detects (docs/concepts/bug-finding.md).
 *
 *     survey   runs the swarm unmutated, and records which runs each mutant would affect
 *     trial    enables one mutant in some of those runs, until a check fails
 */
import { type ChildProcess, fork } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { dirname, join, resolve as absolute } from 'node:path';
import { allScenarios, catalogue } from '../../scenarios/catalogue.ts';
import { CommanderError } from 'commander';
import { integer } from '../../cli/shared/flags.ts';
import { CliCommand, print } from '../../cli/shared/command.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { setActiveTimeout } from '../../sim/pool/worker_pool.ts';
import { buildProgram, byHand, draw, type Mutant, mutatedDirectories, withSwitches } from './mutants.ts';
import type { MutantRunResult, Run } from './runner.ts';

const positive = integer(1, 100_000);
const commandLine = new CliCommand('npm run bench -- mutants')
  .description('Mutates core, and reports which mutants the swarm finds.')
  .argument('[FILTER...]', 'only directories or hand-made mutants with one of these in their path or name')
  .option('--by-hand', 'the mutants of test/mutants/by_hand.json instead of a sample')
  .option('--sample <N>', 'mutants to draw', positive, 300)
  .option('--seed <S>', 'the seed of the sample', '1')
  .option('--runs <N>', "the swarm's first N runs", positive, 300)
  .option(
    '--tries <N>',
    'runs to try of those that a mutant affects; if one diverges, also one per other scenario',
    positive,
    20,
  )
  .option('--pack <DIR>', 'only pack the sample for `detcd fleet submit --build DIR --seeds RUNS`')
  .option('--jobs <J>', 'processes at a time', positive, availableParallelism())
  .exitOverride();

type Flags = Record<'sample' | 'runs' | 'tries' | 'jobs', number> & {
  byHand?: true;
  seed: string;
  pack?: string;
};

const runMsMax = 60_000;

/**
 * Executes the runs of one mutant in a separate process. Runs share caches, so one mutant must not run in the
 * same process as another.
 */
class Runner {
  private readonly child: ChildProcess;

  constructor(program: string, id: number) {
    this.child = fork(program, [String(id)], { execArgv: ['--max-old-space-size=1500'], stdio: 'ignore' });
  }

  run(run: Run): Promise<MutantRunResult> {
    return new Promise((resolve) => {
      const end = (ran: MutantRunResult): void => {
        stopWaiting();
        this.child.removeAllListeners('message').removeAllListeners('exit');
        resolve(ran);
      };
      const lose = (check: string) => () => end({ check, digest: '', reached: [], differed: [], surely: [] });
      const stopWaiting = setActiveTimeout(runMsMax, lose('run/terminates'));
      this.child.on('message', end).on('exit', lose('run/no-exception')).send(run);
    });
  }

  /** Runs in order until a run fails or `shouldContinue` returns false. */
  async runAll(
    runs: readonly Run[],
    shouldContinue?: (soFar: readonly MutantRunResult[]) => boolean,
  ): Promise<MutantRunResult[]> {
    const all: MutantRunResult[] = [];
    for (const run of runs) {
      all.push(await this.run(run));
      if (all.at(-1)?.check !== null || shouldContinue?.(all) === false) break;
    }
    this.child.kill('SIGKILL');
    return all;
  }
}

/** Lists runs in swarm order: every scenario with one seed before the next seed. */
function firstRuns(count: number, prefix?: string): Run[] {
  const scenarios =
    prefix === undefined ? catalogue : allScenarios.filter(({ name }) => name.startsWith(prefix));
  return Array.from({ length: count }, (_, at) => ({
    scenario: scenarios[at % scenarios.length]?.name ?? '',
    seed: String(1 + Math.floor(at / scenarios.length)),
  }));
}

/** The possible results for a mutant. `unseen` means that it changed a run's trace, but no check failed. */
type MutantOutcome = 'found' | 'unseen' | 'no difference' | 'never reached' | 'not found';

const results: { readonly directory: string; readonly outcome: MutantOutcome }[] = [];

function report(
  { name, file, original, mutated }: Mutant,
  runs: readonly Run[],
  ran: readonly MutantRunResult[],
  otherwise: MutantOutcome,
): void {
  const [check, last] = [ran.at(-1)?.check ?? null, runs[ran.length - 1]];
  const short = (code: string): string => code.replaceAll(/\s+/g, ' ').slice(0, 90);
  const outcome = check === null ? otherwise : 'found';
  const how =
    check === null
      ? `${short(original)}  =>  ${short(mutated)}`
      : `by "${check}" in run ${ran.length} (${last?.scenario} ${last?.seed})`;
  results.push({ directory: dirname(file), outcome });
  print(`${outcome.padEnd(14)}${name}  ${how}`);
}

async function inParallel<Item>(
  items: readonly Item[],
  jobs: number,
  work: (item: Item, at: number) => Promise<void>,
): Promise<void> {
  const left = items.entries();
  const job = async (): Promise<void> => {
    for (const [at, item] of left) await work(item, at);
  };
  await Promise.all(Array.from({ length: jobs }, job));
}

interface Campaign {
  readonly folder: string;
  readonly runs: number;
  readonly jobs: number;
}

/** Throws if a run fails, because that false positive would count as finding every mutant. */
async function runUnmutated(program: string, runs: readonly Run[]): Promise<MutantRunResult[]> {
  const ran = await new Runner(program, -1).runAll(runs);
  const [check, last] = [ran.at(-1)?.check ?? null, runs[ran.length - 1]];
  if (check !== null)
    throw new UsageError(`${last?.scenario} ${last?.seed} fails without any mutant: ${check}`);
  return ran;
}

async function tryByHand(mutants: readonly Mutant[], campaign: Campaign): Promise<void> {
  const failedRuns = new Map<string, Run>();
  await inParallel(mutants, campaign.jobs, async (mutant) => {
    const change = (file: string, source: string): string =>
      file === mutant.file ? source.replace(mutant.original, () => mutant.mutated) : source;
    const program = await buildProgram(join(campaign.folder, mutant.name), change);
    const runs = firstRuns(campaign.runs, mutant.scenarioPrefix);
    const ran = await new Runner(program, -1).runAll(runs);
    report(mutant, runs, ran, 'not found');
    const last = runs[ran.length - 1] as Run;
    if (ran.at(-1)?.check !== null) failedRuns.set(`${last.scenario} ${last.seed}`, last);
  });
  const unmutated = await buildProgram(join(campaign.folder, 'unmutated'), (_, source) => source);
  await runUnmutated(unmutated, [...failedRuns.values()]);
}

async function trySample(
  drawn: Awaited<ReturnType<typeof draw>>,
  tries: number,
  campaign: Campaign,
): Promise<void> {
  const program = await buildProgram(campaign.folder, (file, source) => withSwitches(file, source, drawn));
  const all = firstRuns(campaign.runs);
  const survey = (await runUnmutated(program, all)).map((ran, at) => ({
    ...ran,
    run: all[at] as Run,
    times: new Map(ran.differed),
  }));
  await inParallel(drawn, campaign.jobs, async (mutant, id) => {
    const sure = survey.filter(({ surely }) => surely.includes(id));
    // Choose `tries` of the runs that reach the mutant, spread evenly from those that reach it most often to
    // those that reach it least often.
    const affected = (sure.length > 0 ? sure : survey)
      .filter(({ times }) => times.has(id))
      .sort((a, b) => (b.times.get(id) ?? 0) - (a.times.get(id) ?? 0));
    const chosen = affected.filter((_, at) => (at * tries) % affected.length < tries);
    // Add one run of every other scenario, since often only one scenario has the relevant check.
    for (const each of affected)
      if (!chosen.some(({ run }) => run.scenario === each.run.scenario)) chosen.push(each);
    const differs = (ran: readonly MutantRunResult[]): boolean =>
      ran.some(({ digest }, at) => digest !== chosen[at]?.digest);
    const runs = chosen.map(({ run }) => run);
    const ran =
      runs.length === 0
        ? []
        : await new Runner(program, id).runAll(runs, (soFar) => soFar.length < tries || differs(soFar));
    const same = survey.some(({ reached }) => reached.includes(id)) ? 'no difference' : 'never reached';
    report(mutant, runs, ran, differs(ran) ? 'unseen' : same);
  });
}

async function pack(drawn: Awaited<ReturnType<typeof draw>>, folder: string): Promise<void> {
  const change = (file: string, source: string): string => withSwitches(file, source, drawn);
  await buildProgram(join(folder, 'dist/program'), change, ['test/mutants/swarm.ts', 'pool_thread.js']);
  mkdirSync(join(folder, 'bin'), { recursive: true });
  writeFileSync(join(folder, 'bin/detcd.mjs'), "import '../dist/program/pool_thread.js';\n");
  const manifest = {
    name: 'detcd-mutants',
    version: '0.0.0',
    type: 'module',
    mutants: drawn.map(({ name }) => name),
  };
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
}

function printScore(misses: readonly MutantOutcome[]): void {
  const columns = ['found', ...misses];
  const line = (name: string, cells: readonly (string | number)[]): void =>
    print(name.padEnd(22) + cells.map((cell) => String(cell).padStart(15)).join(''));
  print('');
  line('', [...columns, 'score']);
  for (const name of new Set([...mutatedDirectories, ...results.map(({ directory }) => directory), 'all'])) {
    const own = results.filter(({ directory }) => directory === name || name === 'all');
    const counts = columns.map((each) => own.filter(({ outcome }) => outcome === each).length);
    if (own.length > 0) line(name, [...counts, `${Math.round((100 * (counts[0] ?? 0)) / own.length)} %`]);
  }
}

async function main(folder: string): Promise<void> {
  const flags = commandLine.parse().opts<Flags>();
  const campaign = { folder, runs: flags.runs, jobs: flags.jobs };
  const filters = commandLine.args;
  const chosen = <Item>(items: readonly Item[], nameOf: (item: Item) => string): Item[] => {
    const some = items.filter(
      (item) => filters.length === 0 || filters.some((filter) => nameOf(item).includes(filter)),
    );
    if (some.length > 0) return some;
    throw new UsageError(
      `expected a part of a path, such as raft or storage/wal, got "${filters.join(' ')}"`,
    );
  };
  const sample = () => draw(chosen(mutatedDirectories, String), flags.sample, flags.seed);
  const out = flags.pack;
  if (out !== undefined) return pack(await sample(), absolute(out));
  if (flags.byHand === true)
    await tryByHand(
      chosen(byHand(), ({ file, name }) => `${file} ${name}`),
      campaign,
    );
  else await trySample(await sample(), flags.tries, campaign);
  printScore(flags.byHand === true ? ['not found'] : ['unseen', 'no difference', 'never reached']);
}

const programs = mkdtempSync(join(tmpdir(), 'detcd-mutants-'));
try {
  await main(programs);
} catch (error) {
  if (error instanceof UsageError) process.stderr.write(`${error.message}\n`);
  else if (!(error instanceof CommanderError)) throw error;
  process.exitCode = error instanceof CommanderError && error.exitCode === 0 ? 0 : 2;
} finally {
  rmSync(programs, { recursive: true, force: true });
}
