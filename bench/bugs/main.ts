/**
 * `npm run bench -- bugs`: measures how soon a search finds each bug of a set (docs/concepts/bug-finding.md).
 */
import { resolve } from 'node:path';
import { CliCommand, print, printJson } from '../../cli/shared/command.ts';
import { integer } from '../../cli/shared/flags.ts';
import { printError } from '../../core/host/printing.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { RandomStream } from '../../sim/world/random.ts';
import type { BugReport, CaseResult, SetResult } from '../records/bug_report.ts';
import { fail, root } from '../../tools/setup.ts';
import { alternate, checkoutOf } from '../speed/verdict/checkouts.ts';
import { type BugCase, type BugSet, type CaseSelection, type Inspection, MissingToolError } from './case.ts';
import {
  formatCase,
  formatHeading,
  formatRates,
  formatStrategies,
  formatTimes,
  formatTotals,
  lostBugs,
  summarize,
} from './report.ts';
import { emptyResult, search, type SearchOptions } from './search.ts';
import { known, upstream } from './sets/etcd.ts';
import { lab } from './sets/lab.ts';
import { mutants, randomMutants } from './sets/mutants.ts';
import { deep, hard, programs, replicated, scripted } from './sets/programs.ts';
import { stored } from './sets/stored.ts';
import { SimulatorProcess } from './simulator_process.ts';

const sets = new Map(
  Object.entries({
    programs,
    deep,
    hard,
    replicated,
    scripted,
    stored,
    known,
    upstream,
    mutants,
    'random-mutants': randomMutants,
    lab,
  }),
);

interface Flags extends Inspection, Omit<CaseSelection, 'pattern'> {
  readonly seeds?: number;
  readonly cpu?: number;
  readonly from?: readonly number[];
  readonly twins: number;
  readonly jobs: number;
  readonly against?: string;
  readonly without?: readonly string[];
  readonly strategies?: true;
  readonly rate?: true;
  readonly warm?: true;
  readonly list?: true;
  readonly json?: true;
}

const setLines = [...sets].map(([name, set]) => `  ${name.padEnd(16)}${set.description} (${set.seeds})`);
const command = new CliCommand('npm run bench -- bugs')
  .explain(
    `Runs each case until it shows its bug under faults that its twin survives, in which the bug is fixed. CASES
    are SET, SET/PATTERN, or a PATTERN of the programs. A pattern is a regular expression, such as "qos2|framing".`,
  )
  .argument('[CASES...]', 'the cases to search', ['programs'])
  .option(
    '--seeds <N>',
    "the most seeds for each bug (default: the set's, unless --cpu is given)",
    integer(0),
  )
  .option('--cpu <S>', 'the most CPU seconds for each bug', integer(1))
  .option('--from <N,...>', "search once from each of these seeds (default: 1, or the set's)", (text) =>
    text.split(',').map(integer(0)),
  )
  .option(
    '--twins <N>',
    "each twin's runs: the one that showed the bug, and the first ones",
    integer(0, 1e6),
    1,
  )
  // First failures are mostly luck, and so is a count of fewer than ten hits.
  .option('--rate', 'continue after the first failure, and count the hits per CPU minute')
  .option(
    '--without <NAME,...>',
    'leave these strategies out (programs, deep, hard, replicated and lab)',
    (text) => text.split(','),
  )
  .option('--strategies', 'list for each strategy the bugs whose first failing run used it')
  .option(
    '--shrink',
    'shrink the first failure, count its faults, and replay it on the twin of a program (not for mutants of core or stored failures)',
  )
  .option('--save <DIR>', 'write its trace and its report to DIR/SET/NAME/FROM (likewise)')
  .option('--sample <N>', 'draw N cases of each set (default: all, or 150 random mutants)', integer(1))
  .option('--sample-seed <S>', 'the seed of the sample', '1')
  .option('--against <REF>', 'also measure this commit or directory, in alternation, and list the lost bugs')
  .option('--warm', 'let the cases share a process: faster, but their CPU times lack the startup')
  .option('--jobs <J>', 'searches at a time', integer(1, 256), 1)
  .option('--list', 'only list the cases')
  .json('print only JSON on stdout (with `npm run --silent`), and the progress on stderr')
  .addHelpText('after', `\nSets, with their default number of runs:\n${setLines.join('\n')}`)
  .exitCodes(
    '0 measured, even if bugs were missed or skipped, 1 a twin failed or a case could not run, 2 usage error',
  )
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .runs(main);

interface SelectedSet {
  readonly name: string;
  readonly set: BugSet;
  readonly cases: readonly BugCase[];
}

async function select(argument: string, flags: Flags): Promise<SelectedSet> {
  const [first = '', ...rest] = argument.split('/');
  const [name, source] = sets.has(first) ? [first, rest.join('/')] : ['programs', argument];
  let pattern: RegExp;
  try {
    pattern = new RegExp(source);
  } catch {
    throw new UsageError(`"${source}" is not a regular expression.`);
  }
  const set = sets.get(name) as BugSet;
  if (flags.without !== undefined && ![programs, deep, hard, replicated, lab].includes(set))
    throw new UsageError(
      `--without does not apply to the set ${name}: choose programs, deep, hard, replicated or lab.`,
    );
  const matching = (await set.cases({ ...flags, pattern })).filter((each) => pattern.test(each.name));
  if (matching.length === 0)
    throw new UsageError(
      `no case of ${name} matches "${source}". --help lists the sets, and SET --list the cases.`,
    );
  const drawn = new RandomStream(flags.sampleSeed).shuffle([...matching]).slice(0, flags.sample);
  return { name, set, cases: matching.filter((each) => drawn.includes(each)) };
}

/** A case that cannot run gets a result too, so that it does not void hours of other searches. */
async function measureCase(
  bugCase: BugCase,
  checkout: string,
  simulator: SimulatorProcess,
  options: SearchOptions & Pick<Flags, 'without'>,
): Promise<CaseResult> {
  const { name } = bugCase;
  const { from, seeds, without } = options;
  try {
    const bug = await bugCase.prepare({
      checkout,
      from,
      seeds,
      simulate: (each) => simulator.variantOf(checkout, { ...each, ...(without && { without }) }),
    });
    return { name, from, ...(await search(bug, options)) };
  } catch (error) {
    const outcome = error instanceof MissingToolError ? 'skipped' : 'error';
    return { name, from, ...emptyResult(), outcome, error: (error as Error).message };
  }
}

/** Returns a result for each checkout. The first checkout is this one. */
async function measureSet(
  { name, set, cases }: SelectedSet,
  checkouts: string[],
  { save, ...flags }: Flags,
): Promise<SetResult[]> {
  const log = flags.json ? (text: string) => printError(`${text}\n`) : print;
  const labelled = (text: string, side: number): string => (side === 0 ? text : `before: ${text}`);
  const budget = {
    seeds: flags.seeds ?? (flags.cpu === undefined ? set.seeds : null),
    cpu: flags.cpu ?? null,
  };
  const { from: firstSeeds = set.from ?? [1] } = flags;
  const waiting = cases.flatMap((bugCase) => firstSeeds.map((from) => ({ bugCase, from }))).entries();
  const results: CaseResult[][] = [];
  const job = async (): Promise<void> => {
    const simulators = checkouts.map(() => new SimulatorProcess());
    for (const [position, { bugCase, from }] of waiting)
      results[position] = await alternate(checkouts, position, async (checkout, side) => {
        const simulator = simulators[side] as SimulatorProcess;
        const saving = save !== undefined &&
          side === 0 && { save: resolve(save, name, bugCase.name, `${from}`) };
        const result = await measureCase(bugCase, checkout, simulator, {
          ...flags,
          ...budget,
          ...saving,
          from,
        });
        if (!flags.warm) simulator.stop();
        log(formatCase(labelled(result.name, side), result));
        return result;
      });
    for (const simulator of simulators) simulator.stop();
  };
  log(formatHeading(name));
  await Promise.all(Array.from({ length: flags.jobs }, job));
  return checkouts.map((_, side) => {
    const summary = summarize(
      { name, ...budget },
      results.map((sides) => sides[side] as CaseResult),
    );
    if (flags.rate) log(labelled(formatRates(summary), side));
    else if (firstSeeds.length > 1) log(labelled(formatTimes(summary), side));
    log(labelled(formatTotals(summary), side));
    if (flags.strategies) log(labelled(formatStrategies(summary), side));
    return summary;
  });
}

async function main(args: readonly string[], flags: Flags): Promise<number> {
  const selected = await Promise.all(args.map((argument) => select(argument, flags)));
  if (flags.list) {
    const names = selected.flatMap((set) => set.cases.map(({ name }) => `${set.name}/${name}`));
    print(flags.json ? JSON.stringify(names) : names.join('\n'));
    return 0;
  }
  const { against: ref, without } = flags;
  const checkouts = ref === undefined ? [root] : [root, checkoutOf(ref)];
  const measured: SetResult[][] = [];
  for (const set of selected) measured.push(await measureSet(set, checkouts, flags));
  const [now = [], before = []] = [0, 1].map((side) => measured.flatMap((sides) => sides[side] ?? []));
  const lost = lostBugs(before, now);
  const report: BugReport = {
    sets: now,
    ...(without && { without }),
    ...(ref !== undefined && { against: { ref, sets: before, lost } }),
  };
  if (flags.json) printJson(report);
  else if (ref !== undefined) print(`lost since ${ref}: ${lost.join(', ') || 'none'}`);
  const results = now.flatMap(({ cases }) => cases);
  const hasTwinFailed = results.some(
    ({ falsePositives, shrunk }) => falsePositives.length > 0 || shrunk?.failsOnTwin,
  );
  return hasTwinFailed || results.some(({ outcome }) => outcome === 'error') ? 1 : 0;
}

try {
  process.exitCode = await command.execute(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  fail(error.message);
}
