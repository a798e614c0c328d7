/**
 * `npm run mutants`: how many mistakes that nobody planted does the simulator find? (docs/concepts/bug-finding.md)
 *
 *     survey     the swarm's runs without a mistake, noting in which of them each mistake would have changed something
 *     trial      one mistake switched on, in some of those runs, until a check breaks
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
import { afterRunning } from '../../sim/api/swarm_runs.ts';
import { buildProgram, byHand, draw, type Mistake, rooms, withSwitches } from './mistakes.ts';
import type { Ran, Run } from './runner.ts';

const positive = integer(1, 100_000);
const commandLine = new CliCommand('npm run mutants --')
  .description('Mutates core, and reports which mutants the swarm finds.')
  .argument('[WORDS...]', 'only directories or hand-made mutants with one of these in their path or name')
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

/** A process for each mistake: runs share what they have worked out, and none is to meet another mistake's. */
class Runner {
  private readonly child: ChildProcess;

  constructor(program: string, id: number) {
    this.child = fork(program, [String(id)], { execArgv: ['--max-old-space-size=1500'], stdio: 'ignore' });
  }

  run(run: Run): Promise<Ran> {
    return new Promise((resolve) => {
      const end = (ran: Ran): void => {
        stopWaiting();
        this.child.removeAllListeners('message').removeAllListeners('exit');
        resolve(ran);
      };
      const lose = (check: string) => () => end({ check, digest: '', reached: [], differed: [], surely: [] });
      const stopWaiting = afterRunning(runMsMax, lose('run/terminates'));
      this.child.on('message', end).on('exit', lose('run/no-exception')).send(run);
    });
  }

  /** Until one is red, or `goesOn` says no. */
  async runAll(runs: readonly Run[], goesOn?: (soFar: readonly Ran[]) => boolean): Promise<Ran[]> {
    const all: Ran[] = [];
    for (const run of runs) {
      all.push(await this.run(run));
      if (all.at(-1)?.check !== null || goesOn?.(all) === false) break;
    }
    this.child.kill('SIGKILL');
    return all;
  }
}

/** As a swarm makes them: each seed by every story before the next. */
function firstRuns(count: number, prefix?: string): Run[] {
  const stories = prefix === undefined ? catalogue : allScenarios.filter(({ name }) => name.startsWith(prefix));
  return Array.from({ length: count }, (_, at) => ({
    scenario: stories[at % stories.length]?.name ?? '',
    seed: String(1 + Math.floor(at / stories.length)),
  }));
}

/** `unseen`: a run went another way, and no check minded. */
const fates = ['found', 'unseen', 'no difference', 'never reached', 'not found'] as const;
type Fate = (typeof fates)[number];

const results: { readonly room: string; readonly fate: Fate }[] = [];

function tell(
  { name, file, right, mistaken }: Mistake,
  runs: readonly Run[],
  ran: readonly Ran[],
  otherwise: Fate,
): void {
  const [check, last] = [ran.at(-1)?.check ?? null, runs[ran.length - 1]];
  const short = (code: string): string => code.replaceAll(/\s+/g, ' ').slice(0, 90);
  const fate = check === null ? otherwise : 'found';
  const how =
    check === null
      ? `${short(right)}  =>  ${short(mistaken)}`
      : `by "${check}" in run ${ran.length} (${last?.scenario} ${last?.seed})`;
  results.push({ room: dirname(file), fate });
  print(`${fate.padEnd(14)}${name}  ${how}`);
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

async function tryByHand(mistakes: readonly Mistake[], campaign: Campaign): Promise<void> {
  await inParallel(mistakes, campaign.jobs, async (mistake) => {
    const change = (file: string, source: string): string =>
      file === mistake.file ? source.replace(mistake.right, () => mistake.mistaken) : source;
    const program = await buildProgram(join(campaign.folder, mistake.name), change);
    const runs = firstRuns(campaign.runs, mistake.stories);
    tell(mistake, runs, await new Runner(program, -1).runAll(runs), 'not found');
  });
}

async function trySample(
  drawn: Awaited<ReturnType<typeof draw>>,
  tries: number,
  campaign: Campaign,
): Promise<void> {
  const program = await buildProgram(campaign.folder, (file, source) => withSwitches(file, source, drawn));
  const all = firstRuns(campaign.runs);
  const survey = (await new Runner(program, -1).runAll(all)).map((ran, at) => ({
    ...ran,
    run: all[at] as Run,
    times: new Map(ran.differed),
  }));
  const red = survey.find(({ check }) => check !== null);
  if (red !== undefined)
    throw new UsageError(`${red.run.scenario} ${red.run.seed} is red without a mistake: ${red.check}`);
  await inParallel(drawn, campaign.jobs, async (mistake, id) => {
    const sure = survey.filter(({ surely }) => surely.includes(id));
    // From the runs that meet it most to those that meet it least, evenly.
    const meeting = (sure.length > 0 ? sure : survey)
      .filter(({ times }) => times.has(id))
      .sort((a, b) => (b.times.get(id) ?? 0) - (a.times.get(id) ?? 0));
    const chosen = meeting.filter((_, at) => (at * tries) % meeting.length < tries);
    // Often only one story has the check that would object.
    for (const each of meeting)
      if (!chosen.some(({ run }) => run.scenario === each.run.scenario)) chosen.push(each);
    const differs = (ran: readonly Ran[]): boolean =>
      ran.some(({ digest }, at) => digest !== chosen[at]?.digest);
    const runs = chosen.map(({ run }) => run);
    const ran =
      runs.length === 0
        ? []
        : await new Runner(program, id).runAll(runs, (soFar) => soFar.length < tries || differs(soFar));
    const same = survey.some(({ reached }) => reached.includes(id)) ? 'no difference' : 'never reached';
    tell(mistake, runs, ran, differs(ran) ? 'unseen' : same);
  });
}

async function pack(drawn: Awaited<ReturnType<typeof draw>>, folder: string): Promise<void> {
  const change = (file: string, source: string): string => withSwitches(file, source, drawn);
  await buildProgram(join(folder, 'dist/program'), change, ['test/mutants/swarm.ts', 'swarm_thread.js']);
  mkdirSync(join(folder, 'bin'), { recursive: true });
  writeFileSync(join(folder, 'bin/detcd.mjs'), "import '../dist/program/swarm_thread.js';\n");
  const manifest = {
    name: 'detcd-mutants',
    version: '0.0.0',
    type: 'module',
    mutants: drawn.map(({ name }) => name),
  };
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
}

function printScore(): void {
  const columns = fates.filter((each) => each === 'found' || results.some(({ fate }) => fate === each));
  const line = (name: string, cells: readonly (string | number)[]): void =>
    print(name.padEnd(22) + cells.map((cell) => String(cell).padStart(15)).join(''));
  print('');
  line('', [...columns, 'score']);
  for (const name of new Set([...rooms, ...results.map(({ room }) => room), 'all'])) {
    const own = results.filter(({ room }) => room === name || name === 'all');
    const counts = columns.map((each) => own.filter(({ fate }) => fate === each).length);
    if (own.length > 0) line(name, [...counts, `${Math.round((100 * (counts[0] ?? 0)) / own.length)} %`]);
  }
}

async function main(folder: string): Promise<void> {
  const flags = commandLine.parse().opts<Flags>();
  const campaign = { folder, runs: flags.runs, jobs: flags.jobs };
  const words = commandLine.args;
  const chosen = <Item>(items: readonly Item[], nameOf: (item: Item) => string): Item[] => {
    const some = items.filter(
      (item) => words.length === 0 || words.some((word) => nameOf(item).includes(word)),
    );
    if (some.length > 0) return some;
    throw new UsageError(`expected a part of a path, such as raft or storage/wal, got "${words.join(' ')}"`);
  };
  const sample = () => draw(chosen(rooms, String), flags.sample, flags.seed);
  const out = flags.pack;
  if (out !== undefined) return pack(await sample(), absolute(out));
  if (flags.byHand === true)
    await tryByHand(
      chosen(byHand(), ({ file, name }) => `${file} ${name}`),
      campaign,
    );
  else await trySample(await sample(), flags.tries, campaign);
  printScore();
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
