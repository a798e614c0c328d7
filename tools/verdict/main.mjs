// The time-to-verdict benchmark: `npm run bench -- verdict`. docs/concepts/performance.md has its results.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { fail, root, run } from '../setup.mjs';
import { bugSets, runTwins } from './bug_sets.mjs';
import { measure, measureSwarm, newPath } from './measure.mjs';

const usage = `usage: npm run bench -- verdict [PART...] [OPTIONS]

Measures how long a verdict takes. By default it measures all parts, which takes hours:

  programs    CPU seconds to the first failure of each buggy program in tools/bugs
  known       the same for each of etcd's known bugs, in the scenarios that suit it
  mutants     the same for each hand-written mutant, in a swarm of the whole catalogue
  twins       false positives of the fixed programs
  catalogue   seeds per CPU second, and false positives, in a swarm of the whole catalogue
  billing     wall time of a passing simTest
  runtimes    seeds per second and peak memory for each runtime
  scaling     seeds per second for each number of jobs

  --against REF  also measure this commit or directory, in alternation (not for runtimes and scaling)
  --every N      take only every Nth mutant (default 1)
  --seeds N      the number of seeds for catalogue and billing (default 200)
  --lanes N      search for N bugs at a time (default 1)
  --out FILE     write the results as JSON (default runs/verdict.json)

With --against, the command fails if this checkout finds fewer bugs of a set, or has more false positives.`;

const print = (line = '') => process.stdout.write(`${line}\n`);
/** @type {(name: string, cells: (string | number)[]) => void} */
const printRow = (name, cells) =>
  print(name.padEnd(46) + cells.map((cell) => String(cell).padStart(12)).join(''));
/** @param {number | null} seconds */
const formatSeconds = (seconds) => (seconds === null || seconds === Infinity ? 'missed' : seconds.toFixed(1));
const twinSeeds = 5;

function parseOptions() {
  const text = /** @type {const} */ ({ type: 'string' });
  const options = {
    against: text,
    every: text,
    seeds: text,
    lanes: text,
    out: text,
    help: /** @type {const} */ ({ type: 'boolean' }),
  };
  try {
    const { values, positionals } = parseArgs({ allowPositionals: true, options });
    /** @type {(name: 'every' | 'seeds' | 'lanes', otherwise: number) => number} */
    const count = (name, otherwise) => {
      const given = String(values[name] ?? otherwise);
      if (!/^[1-9]\d*$/.test(given)) throw new Error(`--${name} ${given}: expected a whole number from 1.`);
      return Number(given);
    };
    const unknown = positionals.find((name) => !Object.hasOwn(parts, name));
    if (unknown !== undefined) throw new Error(`there is no part "${unknown}".`);
    return {
      out: 'runs/verdict.json',
      ...values,
      chosen: positionals.length > 0 ? positionals : Object.keys(parts),
      every: count('every', 1),
      seeds: count('seeds', 200),
      lanes: count('lanes', 1),
    };
  } catch (error) {
    return fail(`${/** @type {Error} */ (error).message}\n\n${usage}`);
  }
}

/**
 * Returns the directory of a built checkout of `ref`, which may already be one.
 * @param {string} ref
 */
function checkoutOf(ref) {
  const isDirectory = existsSync(join(ref, 'package.json'));
  const folder = isDirectory ? resolve(ref) : newPath();
  if (!isDirectory) {
    try {
      const commit = execFileSync('git', ['rev-parse', '--verify', `${ref}^{commit}`], {
        cwd: root,
        stdio: 'pipe',
      });
      execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', root, folder]);
      execFileSync('git', ['checkout', '--quiet', '--detach', String(commit).trim()], { cwd: folder });
    } catch {
      fail(`--against ${ref}: expected a commit of this repository, or the directory of a checkout.`);
    }
  }
  run(process.execPath, ['tools/build.mjs'], { cwd: folder });
  return folder;
}

/**
 * Measures each checkout in turn. The order depends on `turn`, so that neither always goes first.
 * @template T
 * @param {number} turn
 * @param {(checkout: string) => Promise<T>} work
 */
async function alternate(turn, work) {
  /** @type {T[]} */
  const results = [];
  const order = [...checkouts.entries()];
  for (const [index, checkout] of turn % 2 === 0 ? order : order.reverse())
    results[index] = await work(checkout);
  return results;
}

/**
 * A missed bug counts as infinitely slow.
 * @param {(number | null)[]} values
 */
function median(values) {
  const sorted = values.map((each) => each ?? Infinity).sort((a, b) => Number(a > b) - Number(a < b));
  return ((sorted[(sorted.length - 1) >> 1] ?? NaN) + (sorted[sorted.length >> 1] ?? NaN)) / 2;
}

/** @param {import('./bug_sets.mjs').BugSet} set */
async function searchSet({ names, search, cpuSecondsMax }, every = 1) {
  const waiting = names()
    .filter((_, index) => index % every === 0)
    .entries();
  /** @type {Record<string, (number | null)[]>} */
  const bugs = {};
  const lane = async () => {
    for (const [turn, name] of waiting) {
      bugs[name] = await alternate(turn, (checkout) => search(checkout, name, cpuSecondsMax));
      printRow(`  ${name}`, bugs[name].map(formatSeconds));
    }
  };
  await Promise.all(Array.from({ length: options.lanes }, lane));
  const columns = checkouts.map((_, index) => Object.values(bugs).map((each) => each[index] ?? null));
  const found = columns.map((column) => column.filter((each) => each !== null).length);
  const medianCpuSeconds = columns.map(median);
  printRow(`found of ${Object.keys(bugs).length}, in ${cpuSecondsMax} CPU s each`, found);
  printRow('median CPU s to the first failure', medianCpuSeconds.map(formatSeconds));
  return { cpuSecondsMax, found, medianCpuSeconds, bugs };
}

/**
 * Prints one row for each field of the checkouts' results, and returns the rows.
 * @template {string} Field
 * @param {Record<NoInfer<Field>, number>[]} results
 * @param {Record<Field, string>} labels
 */
function tabulate(results, labels) {
  const fields = /** @type {Field[]} */ (Object.keys(labels));
  const rows = fields.map((field) => /** @type {const} */ ([field, results.map((each) => each[field])]));
  for (const [field, cells] of rows)
    printRow(
      labels[field],
      cells.map((cell) => (Number.isInteger(cell) ? cell : cell.toFixed(2))),
    );
  return Object.fromEntries(rows);
}

/** @param {string} checkout */
async function catalogue(checkout) {
  const { runs, cpuSeconds } = await measureSwarm(checkout, [
    '--jobs',
    '1',
    '--seeds',
    String(options.seeds),
  ]);
  return {
    seedsPerCpuSecond: runs.length / cpuSeconds,
    virtualSecondsPerCpuSecond: runs.reduce((sum, { virtualNs }) => sum + virtualNs / 1e9, 0) / cpuSeconds,
    failures: runs.filter(({ passed }) => !passed).length,
  };
}

/** @param {string} checkout */
async function billing(checkout) {
  // Inside the checkout, `detcd` resolves to the checkout itself.
  const folder = join(checkout, 'runs/verdict-billing');
  cpSync(new URL('billing', import.meta.url), folder, { recursive: true });
  const vitest = join(checkout, 'node_modules/vitest/vitest.mjs');
  const result = await measure(folder, [vitest, 'run'], { env: { SEEDS: String(options.seeds) } });
  if (result.code !== 0) throw new Error(`the billing test failed:\n${result.output}`);
  return result;
}

/**
 * A passing scenario for each runtime, and its directory.
 * @type {Record<string, [folder: string, ...args: string[]]>}
 */
const runtimes = {
  "detcd's etcd": ['.', 'leader-isolated'],
  callback: ['.', 'zookeeper'],
  node: ['examples/retries', 'retries.test.ts#with an idempotency key it does not'],
  'node and etcd': ['tools/verdict/billing', 'billing.test.mjs'],
  postgres: ['examples/write-skew', 'write-skew.test.ts#at SERIALIZABLE one of them fails'],
  redis: ['examples/redis-lock', 'redis-lock.test.ts#a replicated lock survives the failover'],
  go: ['examples/raft-store', 'raft-store.test.ts#with a barrier, reads are linearizable'],
  'upstream etcd': ['.', 'calm-days', '--etcd', 'v3.6.18'],
};

/**
 * Runs a swarm for a while, and prints its rates.
 * @param {string} name
 * @param {string} folder
 * @param {string[]} args
 */
async function printRates(name, folder, args) {
  const { runs, cpuSeconds, wallSeconds, peakMegabytes, output } = await measureSwarm(root, args, {
    cwd: join(root, folder),
  });
  // A failing run ends early, which would raise the rates.
  const failed = runs.find(({ passed }) => !passed);
  if (runs.length === 0 || failed !== undefined) {
    print(`${name}: skipped: ${failed?.failures[0]?.message ?? output.trim()}`);
    return null;
  }
  const rates = {
    seedsPerSecond: runs.length / wallSeconds,
    seedsPerCpuSecond: runs.length / cpuSeconds,
    virtualSecondsPerSeed: runs.reduce((sum, { virtualNs }) => sum + virtualNs / 1e9, 0) / runs.length,
    peakMegabytes,
  };
  printRow(
    name,
    Object.values(rates).map((value, index) => value.toFixed(index < 2 ? 2 : 0)),
  );
  return rates;
}

const rateHeadings = ['seeds/s', 'seeds/CPU s', 'virtual s', 'peak MB'];

/** @type {Record<string, () => Promise<object>>} */
const parts = {
  programs: () => searchSet(bugSets.programs),
  known: () => searchSet(bugSets.known),
  mutants: () => searchSet(bugSets.mutants, options.every),
  twins: async () =>
    tabulate(await alternate(0, (checkout) => runTwins(checkout, twinSeeds)), {
      runs: 'runs',
      failures: 'false positives',
    }),
  catalogue: async () =>
    tabulate(await alternate(1, catalogue), {
      seedsPerCpuSecond: 'seeds per CPU s',
      virtualSecondsPerCpuSecond: 'virtual s per CPU s',
      failures: 'false positives',
    }),
  billing: async () =>
    tabulate(await alternate(0, billing), {
      wallSeconds: 'wall s',
      cpuSeconds: 'CPU s',
      peakMegabytes: 'peak MB',
    }),
  async runtimes() {
    /** @type {Record<string, object | null>} */
    const results = {};
    for (const [name, [folder, ...args]] of Object.entries(runtimes)) {
      // The first command fills the caches of compilers and database setups.
      await measureSwarm(root, [...args, '--seeds', '1', '--duration', '1s'], { cwd: join(root, folder) });
      results[name] = await printRates(name, folder, [...args, '--jobs', '1', '--time', '20s']);
    }
    return results;
  },
  async scaling() {
    /** @type {Record<number, object | null>} */
    const results = {};
    for (let jobs = 1; jobs <= availableParallelism(); jobs *= 2)
      results[jobs] = await printRates(`--jobs ${jobs}`, '.', [
        'leader-isolated',
        '--jobs',
        String(jobs),
        '--time',
        '60s',
      ]);
    return results;
  },
};

const options = parseOptions();
if (options.help) {
  print(usage);
  process.exit(0);
}
const checkouts = [...(options.against === undefined ? [] : [checkoutOf(options.against)]), root];
// This installs the dependencies of the programs, which must not count as searching.
if (options.chosen.some((name) => name === 'programs' || name === 'twins'))
  for (const cwd of checkouts)
    execFileSync(process.execPath, ['tools/bugs/main.mjs', 'classic', '--seeds', '0'], { cwd });
/** @type {Record<string, object | undefined>} */
const results = {};
for (const name of options.chosen) {
  print();
  const compared = options.against === undefined ? [] : ['before', 'now'];
  printRow(name.toUpperCase(), name === 'runtimes' || name === 'scaling' ? rateHeadings : compared);
  results[name] = await parts[name]?.();
  mkdirSync(dirname(options.out), { recursive: true });
  writeFileSync(
    options.out,
    `${JSON.stringify({ node: process.version, against: options.against, results }, null, 2)}\n`,
  );
}
/** @type {(counts: number[]) => number} */
const change = ([before = 0, now = before]) => now - before;
/** @param {{ found?: number[], failures?: number[] }} [result] */
const isWorse = ({ found = [], failures = [] } = {}) => change(found) < 0 || change(failures) > 0;
const worse = Object.keys(results).filter((name) => isWorse(results[name]));
if (worse.length > 0) fail(`worse than ${options.against} in: ${worse.join(', ')}`);
