/** `npm run suite -- soak`: searches for bugs and false positives on new seeds, for a given time. */
import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { Command } from 'commander';
import { parseDurationMs } from '../../cli/shared/flags.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { caseNames } from '../../bench/bugs/programs/cases.ts';
import { install } from '../../tools/setup.ts';
import { Ledger } from './ledger.ts';
import { catalogueGoals, searchesOf, shell } from './searches.ts';
import { soak } from './soak.ts';

const directory = 'runs/soak';
const command: Command = new Command('npm run suite -- soak')
  .description(
    `Replays the open failures of ${directory}/ledger.jsonl, then searches on new seeds and appends the results. Exits with 0 if it passed, 1 if it failed, 2 on a usage error, and 3 if it is inconclusive.`,
  )
  .argument('[SEARCH...]', 'catalogue, twins or fuzzer (default: all)')
  .option('--time <T>', 'the wall time of all searches together, such as 90s or 2h', '30m')
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : exitCodes.usage))
  .parse();

/** Returns the result of `read`, or ends with its usage error. */
function orUsageError<Value>(prefix: string, read: () => Value): Value {
  try {
    return read();
  } catch (error) {
    if (error instanceof UsageError) command.error(prefix + error.message);
    throw error;
  }
}

const { time } = command.opts<{ time: string }>();
const timeMs = orUsageError('--time: ', () => parseDurationMs(time));
const ledger = orUsageError('', () => new Ledger(`${directory}/ledger.jsonl`));
const all = searchesOf(ledger, directory, caseNames);
const named = command.args.flatMap((word) => {
  const matching = all.filter(({ name }) => `${name}/`.startsWith(`${word}/`));
  if (matching.length === 0) command.error(`there is no search "${word}". Use catalogue, twins or fuzzer.`);
  return matching;
});
const searches = all.filter((search) => named.length === 0 || named.includes(search));
install(resolve('bench/bugs/programs'));

// Ctrl-C also reaches the running swarm, which then reports the runs that it has finished.
const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interruption.abort());
const print = (line: string): void => void process.stdout.write(`${line}\n`);
print(`searching for ${time}: ${searches.map(({ name }) => name).join(', ')}`);
const git = spawnSync('git', ['describe', '--always', '--dirty', '--abbrev=8', '--exclude=*'], {
  encoding: 'utf8',
});
process.exitCode = await soak({
  ledger,
  searches,
  goals: catalogueGoals,
  timeMs,
  commit: git.status === 0 ? git.stdout.trim() : 'unknown',
  interrupted: interruption.signal,
  isFixed: async ({ reproduce }) => (await shell(reproduce)).code === exitCodes.passed,
  print,
});
