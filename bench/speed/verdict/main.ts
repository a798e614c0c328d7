// The time-to-verdict benchmark: `npm run bench -- verdict`. docs/concepts/performance.md has its results.
import { mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { fail, root } from '../../../tools/setup.ts';
import { alternate, checkoutOf } from './checkouts.ts';
import { measureSwarm, SkippedError } from './measure.ts';
import { measureFailure, measurePass, subjects } from './whole_tests.ts';

const usage = `usage: npm run bench -- verdict [PART | PART/ROW]... [OPTIONS]

Measures how long a verdict takes. The parts (default: all), with their default number of seeds:

  pass        CPU seconds of a whole passing simTest (its budget)
  failure     CPU seconds of a failing one: to the notice of its failure, and in all (at most 50)
  catalogue   seeds per CPU second, and false positives, in a swarm of the whole catalogue (200)
  scaling     seeds per second in a minute, for each number of jobs

The rows of pass and failure are ${Object.keys(subjects).join(', ')}.

  --against REF  also measure this commit or directory, in alternation
  --seeds N      the number of seeds
  --out FILE     write the results as JSON (default runs/verdict.json)`;

/** The cells of a row, by their headings. */
type Figures = Record<string, number>;

interface Row {
  /** `PART` or `PART/ROW`. */
  name: string;
  /** May throw SkippedError. */
  measure: (checkout: string, seeds?: number) => Figures | Promise<Figures>;
}

const rows: Row[] = [];
const addRow = (name: string, measure: Row['measure']): void => void rows.push({ name, measure });

for (const [name, subject] of Object.entries(subjects))
  addRow(`pass/${name}`, (checkout, seeds) => measurePass(checkout, subject, seeds));
for (const [name, subject] of Object.entries(subjects))
  addRow(`failure/${name}`, (checkout, seeds) => measureFailure(checkout, subject, seeds));
addRow('catalogue', measureCatalogue);
for (let jobs = 1; jobs <= availableParallelism(); jobs *= 2)
  addRow(`scaling/${jobs}`, (checkout) => measureJobs(checkout, jobs));

const virtualSecondsOf = (runs: { virtualNs: number }[]) =>
  runs.reduce((sum, { virtualNs }) => sum + virtualNs / 1e9, 0);

async function measureCatalogue(checkout: string, seeds = 200) {
  const { runs, cpuSeconds } = await measureSwarm(checkout, ['--jobs=1', `--seeds=${seeds}`]);
  return {
    'seeds/CPU s': runs.length / cpuSeconds,
    'virtual/CPU': virtualSecondsOf(runs) / cpuSeconds,
    failures: runs.filter(({ passed }) => !passed).length,
  };
}

async function measureJobs(checkout: string, jobs: number) {
  const args = ['leader-isolated', `--jobs=${jobs}`, '--time=60s'];
  const { runs, cpuSeconds, wallSeconds, peakMegabytes, output } = await measureSwarm(checkout, args);
  // A failing run ends early, which would raise the rates.
  if (runs.length === 0 || runs.some(({ passed }) => !passed)) throw new SkippedError(output.trim());
  return {
    'seeds/s': runs.length / wallSeconds,
    'seeds/CPU s': runs.length / cpuSeconds,
    'virtual s': Math.round(virtualSecondsOf(runs) / runs.length),
    'peak MB': Math.round(peakMegabytes),
  };
}

function selectRows(given: string) {
  const selected = rows.filter(({ name }) => name === given || name.startsWith(`${given}/`));
  if (selected.length === 0) throw new Error(`there is no part or row "${given}".`);
  return selected;
}

function parseOptions() {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        against: { type: 'string' },
        seeds: { type: 'string' },
        out: { type: 'string', default: 'runs/verdict.json' },
        help: { type: 'boolean' },
      },
    });
    const { seeds } = values;
    if (seeds !== undefined && !/^[1-9]\d*$/.test(seeds))
      throw new Error(`--seeds ${seeds}: expected a whole number from 1.`);
    return {
      ...values,
      chosen: positionals.length > 0 ? positionals.flatMap(selectRows) : rows,
      seeds: seeds === undefined ? undefined : Number(seeds),
    };
  } catch (error) {
    return fail(`${(error as Error).message}\n\n${usage}`);
  }
}

const print = (line = '') => process.stdout.write(`${line}\n`);
const formatRow = (label: string, cells: string[]): string =>
  label.padEnd(28) + cells.map((cell) => cell.padStart(13)).join('');
let lastHeadings = '';

/** Measures and prints a row for one checkout. Returns its figures, or null if it was skipped. */
async function measureRow(row: Row, checkout: string, label: string) {
  try {
    const figures = await row.measure(checkout, options.seeds);
    const headings = formatRow('', Object.keys(figures));
    if (headings !== lastHeadings) print(`\n${headings}`);
    lastHeadings = headings;
    const cells = Object.values(figures).map((value) => value.toFixed(Number.isInteger(value) ? 0 : 2));
    print(formatRow(label, cells));
    return figures;
  } catch (error) {
    if (!(error instanceof SkippedError)) throw error;
    print(`${label}: skipped: ${error.message}`);
    return null;
  }
}

const options = parseOptions();
if (options.help) {
  print(usage);
  process.exit(0);
}
const { against, out } = options;
const checkouts = against === undefined ? [root] : [root, checkoutOf(against)];
const results = [];
for (const [position, row] of options.chosen.entries()) {
  const [now, before] = await alternate(checkouts, position, (checkout, side) =>
    measureRow(row, checkout, side === 0 ? row.name : `before: ${row.name}`),
  );
  results.push({ name: row.name, now, before });
  mkdirSync(dirname(out), { recursive: true });
  writeFileSync(out, `${JSON.stringify({ node: process.version, against, results }, null, 2)}\n`);
}
