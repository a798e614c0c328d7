// The time-to-verdict benchmark: `npm run bench -- verdict`. docs/concepts/performance.md has its results.
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { fail, root } from '../setup.mjs';
import { alternate, checkoutOf } from './checkouts.mjs';
import { measure, measureSwarm } from './measure.mjs';

const usage = `usage: npm run bench -- verdict [PART...] [OPTIONS]

Measures how long a passing verdict takes. \`npm run bench -- bugs\` measures failing ones. The parts (default: all):

  catalogue   seeds per CPU second, and false positives, in a swarm of the whole catalogue
  billing     wall time of a passing simTest
  runtimes    seeds per second and peak memory for each runtime
  scaling     seeds per second for each number of jobs

  --against REF  also measure this commit or directory, in alternation (not for runtimes and scaling)
  --seeds N      the number of seeds for catalogue and billing (default 200)
  --out FILE     write the results as JSON (default runs/verdict.json)`;

const print = (line = '') => process.stdout.write(`${line}\n`);
/** @type {(name: string, cells: (string | number)[]) => void} */
const printRow = (name, cells) =>
  print(name.padEnd(46) + cells.map((cell) => String(cell).padStart(12)).join(''));

function parseOptions() {
  const text = /** @type {const} */ ({ type: 'string' });
  const options = {
    against: text,
    seeds: text,
    out: text,
    help: /** @type {const} */ ({ type: 'boolean' }),
  };
  try {
    const { values, positionals } = parseArgs({ allowPositionals: true, options });
    const { seeds = '200' } = values;
    if (!/^[1-9]\d*$/.test(seeds)) throw new Error(`--seeds ${seeds}: expected a whole number from 1.`);
    const unknown = positionals.find((name) => !Object.hasOwn(parts, name));
    if (unknown !== undefined) throw new Error(`there is no part "${unknown}".`);
    return {
      out: 'runs/verdict.json',
      ...values,
      chosen: positionals.length > 0 ? positionals : Object.keys(parts),
      seeds,
    };
  } catch (error) {
    return fail(`${/** @type {Error} */ (error).message}\n\n${usage}`);
  }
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
  const { runs, cpuSeconds } = await measureSwarm(checkout, ['--jobs', '1', '--seeds', options.seeds]);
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
  const result = await measure(folder, [vitest, 'run'], { SEEDS: options.seeds });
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
  const { runs, cpuSeconds, wallSeconds, peakMegabytes, output } = await measureSwarm(
    root,
    args,
    join(root, folder),
  );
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
  catalogue: async () =>
    tabulate(await alternate(checkouts, 1, catalogue), {
      seedsPerCpuSecond: 'seeds per CPU s',
      virtualSecondsPerCpuSecond: 'virtual s per CPU s',
      failures: 'false positives',
    }),
  billing: async () =>
    tabulate(await alternate(checkouts, 0, billing), {
      wallSeconds: 'wall s',
      cpuSeconds: 'CPU s',
      peakMegabytes: 'peak MB',
    }),
  async runtimes() {
    /** @type {Record<string, object | null>} */
    const results = {};
    for (const [name, [folder, ...args]] of Object.entries(runtimes)) {
      // The first command fills the caches of compilers and database setups.
      await measureSwarm(root, [...args, '--seeds', '1', '--duration', '1s'], join(root, folder));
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
