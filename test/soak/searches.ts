/** The soak's searches. All of them run correct code, so a failure is a bug in detcd or a false positive. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { shellQuote } from '../../core/host/printing.ts';
import { catalogue } from '../../scenarios/catalogue.ts';
import { swarmRound } from '../../scenarios/swarm_round.ts';
import type { Scenario } from '../../sim/api/library.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import type { reportJson } from '../../sim/report/swarm_report.ts';
import type { Ledger, SearchOutcome } from './ledger.ts';
import type { Search } from './soak.ts';
import { noteLines } from '../../sim/report/verdict.ts';

/** Runs a shell command. Its progress and its errors go to stderr. */
export async function shell(command: string): Promise<{ code: number | null; stdout: string }> {
  const child = spawn(`exec ${command}`, { shell: true, stdio: ['ignore', 'pipe', 'inherit'] });
  const [stdout] = await Promise.all([text(child.stdout), once(child, 'close')]);
  return { code: child.exitCode, stdout };
}

const timeFlag = (timeMs: number): string => `--time ${Math.max(1, Math.round(timeMs / 1000))}s`;
const emptyOutcome = { runs: 0, failures: [], inconclusive: [], goals: [] };

/** Runs `detcd swarm` with these scenarios and options. Its results go below `directory`. */
export async function swarm(
  args: readonly string[],
  directory: string,
  firstSeed: number,
  timeMs: number,
): Promise<SearchOutcome> {
  // One session has too few runs to check the goals, so the ledger adds them up.
  const command = `node cli/detcd.mjs swarm ${args.map(shellQuote).join(' ')} --from ${firstSeed} --goal-runs 0`;
  // A session that was killed has left results under the same seed.
  const out = shellQuote(join(directory, `${firstSeed}-${Date.now()}`));
  const { code, stdout } = await shell(`${command} ${timeFlag(timeMs)} --out ${out} --json`);
  if (stdout === '')
    return { ...emptyOutcome, nextSeed: firstSeed, inconclusive: [`no report from: ${command}`] };
  const report = JSON.parse(stdout) as ReturnType<typeof reportJson>;
  for (const line of noteLines(report)) process.stderr.write(`  ${line}\n`);
  const wholeSwarm = `${command} --seeds ${report.runs}`;
  const failures = report.failures.flatMap(({ id, message, runs }) =>
    runs.map(({ scenario, reproduce }) => ({
      message: `${scenario}: ${id}: ${message}`,
      // One run in a new process cannot show state that leaks between runs.
      reproduce: id === 'run/deterministic' ? wholeSwarm : reproduce,
    })),
  );
  // A swarm also fails without a failed run, for example if it misses its canary.
  if (code === exitCodes.failed && failures.length === 0)
    failures.push({
      message: report.reasons.map(({ message }) => message).join('; '),
      reproduce: wholeSwarm,
    });
  return {
    nextSeed: firstSeed + Math.max(0, ...report.scenarios.map(({ runs }) => runs)),
    runs: report.runs,
    failures,
    inconclusive: report.inconclusive.map(({ scenario = 'swarm', message }) => `${scenario}: ${message}`),
    goals: report.scenarios.flatMap(({ scenario, goals }) => goals.map((goal) => ({ scenario, ...goal }))),
  };
}

const catalogueRound = swarmRound(
  catalogue.map(({ name }) => name),
  false,
);
const catalogueRunsMin = 1 + Math.max(...catalogue.map(({ name }) => catalogueRound.indexOf(name)));

/** Makes a swarm inconclusive unless it made the `count` runs that reach each of its scenarios. */
export function covering(count: number, outcome: SearchOutcome): SearchOutcome {
  if (outcome.runs >= count) return outcome;
  const reason = `only ${outcome.runs} of the ${count} runs that reach every scenario were made. Give it more --time.`;
  return { ...outcome, inconclusive: [...outcome.inconclusive, reason] };
}

async function fuzz(seed: number, timeMs: number): Promise<SearchOutcome> {
  const options = `--seed ${seed} ${timeFlag(timeMs)}`;
  const { code, stdout } = await shell(`node test/soak/fuzz/main.ts ${options}`);
  const outcome = { ...emptyOutcome, nextSeed: seed + 1, runs: 1 };
  if (code === exitCodes.passed) return outcome;
  process.stderr.write(stdout);
  const saved = (existsSync('runs/fuzz') ? readdirSync('runs/fuzz') : [])
    .filter((name) => name.startsWith(`${seed}-`))
    .map((name) => `runs/fuzz/${name}`);
  if (code !== exitCodes.failed && saved.length === 0)
    return { ...outcome, inconclusive: ['it was stopped, or the machine is too busy'] };
  // The fuzzer saves no input for a failure that needs several, so the whole seed is replayed too.
  const failures = [...saved, options].map((args) => ({
    message: `the fuzzer failed on seed ${seed}`,
    reproduce: `npm run suite -- fuzz ${args}`,
  }));
  return { ...outcome, failures };
}

/** Returns the scenario files whose optional tools, such as a database engine, are installed. */
async function runnable(files: readonly string[]): Promise<string[]> {
  const kept = [];
  for (const file of files) {
    const { default: scenario } = (await import(pathToFileURL(file).href)) as { default: Scenario };
    try {
      for (const service of Object.values(scenario.machines ?? {})) service.prepare?.({});
      kept.push(file);
    } catch (error) {
      // The scenario uses the bundle, which has its own copy of the class.
      if (!(error instanceof Error) || error.name !== 'UsageError') throw error;
      process.stdout.write(`SKIPPED ${file}: ${error.message}\n`);
    }
  }
  return kept;
}

export const catalogueGoals = catalogue.flatMap(({ name, sometimes = {} }) =>
  Object.keys(sometimes).map((goal) => ({ scenario: name, goal })),
);

/** Returns all searches. `cases` has the programs of bench/bugs/programs as `SET/NAME`. */
export function searchesOf(ledger: Ledger, directory: string, cases: readonly string[]): Search[] {
  // Each set has its own swarm, because names are unique only within a set.
  const twins = [...new Set(cases.map((name) => name.split('/')[0]))].map((set): Search => {
    const files = cases
      .filter((name) => name.startsWith(`${set}/`))
      .map((name) => `bench/bugs/programs/${name}/fixed.mjs`);
    return {
      name: `twins/${set}`,
      weight: (3 * files.length) / cases.length,
      async run(seed, timeMs) {
        const kept = await runnable(files);
        const outcome = await swarm([...kept, '--no-canary'], directory, seed, timeMs);
        return { ...covering(kept.length, outcome), skipped: files.filter((file) => !kept.includes(file)) };
      },
    };
  });
  return [
    // The fuzzer overruns its time by its final checks, so it goes first and the others adapt.
    { name: 'fuzzer', weight: 1, run: fuzz },
    {
      name: 'catalogue',
      weight: 5,
      run: async (seed, timeMs) =>
        covering(catalogueRunsMin, await swarm(['--canary'], directory, seed, timeMs)),
    },
    {
      name: 'catalogue/goals',
      weight: 1,
      async run(seed, timeMs) {
        const missed = catalogueGoals.filter(({ scenario, goal }) => ledger.missesOf(scenario, goal) > 0);
        const names = new Set(missed.map(({ scenario }) => scenario));
        return names.size === 0 ? null : swarm([...names, '--no-canary'], directory, seed, timeMs);
      },
    },
    ...twins,
  ];
}
