/**
 * `npm run mutants`: how many mistakes that nobody planted does the simulator find? (docs/POWER.md)
 *
 *     survey     the swarm's runs without a mistake, noting in which of them each mistake would have changed something
 *     trial      one mistake switched on, in some of those runs, until a check breaks
 */
import { type ChildProcess, fork } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { dirname, join, resolve as absolute } from 'node:path';
import { allStories, catalogue } from '../../scenarios/catalogue.ts';
import { flagInteger, flagText, parseFlags, print } from '../../cli/command.ts';
import { UsageError } from '../../sim/api/errors.ts';
import { afterRunning } from '../../sim/api/swarm_runs.ts';
import { buildProgram, byHand, draw, type Mistake, rooms, withSwitches } from './mistakes.ts';
import type { Ran, Run } from './runner.ts';

const usage = `usage: npm run mutants [-- WORDS...] [--by-hand] [--sample N] [--seed S] [--runs N] [--tries N] [--jobs J]

Makes mistakes in core, and tells which of them the swarm finds. WORDS: only rooms, or mistakes by hand, that have one of them in their path or name.

  --by-hand    those of test/mutants/by_hand.json, in place of a sample
  --sample N   so many mistakes (default 300), drawn from --seed (default 1)
  --runs N     the swarm's first N runs (default 300)
  --tries N    of these, a drawn mistake is tried in N in which it changes something (default 20); if one of them goes
               another way, also in one of each other story
  --pack DIR   try none: make the sample a build for \`detcd fleet submit --build DIR --seeds RUNS\`
  --jobs J     processes at a time (default: the machine's cores)`;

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
      const stopWaiting = afterRunning(runMsMax, lose('the run did not end'));
      this.child.on('message', end).on('exit', lose('the run threw')).send(run);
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
  const stories = prefix === undefined ? catalogue : allStories.filter(({ name }) => name.startsWith(prefix));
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
  const text = { type: 'string' } as const;
  const parsed = parseFlags('mutants', process.argv.slice(2), {
    'by-hand': { type: 'boolean' },
    sample: text,
    seed: text,
    runs: text,
    tries: text,
    jobs: text,
    pack: text,
  });
  if (parsed.values['help'] === true) return print(usage);
  const number = (flag: string, usual: number): number => flagInteger(parsed, flag, 1, 100_000) ?? usual;
  const campaign = { folder, runs: number('runs', 300), jobs: number('jobs', availableParallelism()) };
  const words = parsed.positionals;
  const chosen = <Item>(items: readonly Item[], nameOf: (item: Item) => string): Item[] => {
    const some = items.filter(
      (item) => words.length === 0 || words.some((word) => nameOf(item).includes(word)),
    );
    if (some.length > 0) return some;
    throw new UsageError(`expected a part of a path, such as raft or storage/wal, got "${words.join(' ')}"`);
  };
  const sample = () => draw(chosen(rooms, String), number('sample', 300), flagText(parsed, 'seed') ?? '1');
  const out = flagText(parsed, 'pack');
  if (out !== undefined) return pack(await sample(), absolute(out));
  if (parsed.values['by-hand'] === true)
    await tryByHand(
      chosen(byHand(), ({ file, name }) => `${file} ${name}`),
      campaign,
    );
  else await trySample(await sample(), number('tries', 20), campaign);
  printScore();
}

const programs = mkdtempSync(join(tmpdir(), 'detcd-mutants-'));
try {
  await main(programs);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 2;
} finally {
  rmSync(programs, { recursive: true, force: true });
}
