/** `npm run bench -- outages`: the same faults on native etcd, and on both etcds of the simulator. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { packageRoot } from '../../../core/host/package_root.ts';
import { type MetricRow, tabulateMetrics } from '../../../sim/trace/summary/comparison.ts';
import { experiments, type Trial } from './experiments.ts';
import { measureNative } from './native.ts';
import { measureSimulated } from './simulated.ts';

const version = 'v3.6.18';
/** Fewer values give a median no confidence interval. */
const trialsMin = 6;
const clustersAtOnce = 4;

const usage = `usage: npm run bench -- outages [--trials N]

Measures how long writes stop, and how many fail, on etcd ${version} on loopback with the official client,
on the same release in the simulator, and on detcd's own etcd. It needs Go, which builds that release twice
on the first run. Use an idle machine.

  --trials N    how often each experiment is repeated on its cluster (default 7)
  NATIVE_ETCD   in the environment: an executable of that release, which saves one build`;

const pathOf = (path: string): string => fileURLToPath(new URL(path, packageRoot));

/** Builds the program in client/, and returns the path of the executable. */
function buildClient(): string {
  const path = pathOf('dist/native-etcd/client');
  execFileSync('go', ['build', '-o', path, '.'], { cwd: pathOf('bench/speed/outages/client') });
  return path;
}

/** Builds the release without the simulator, and returns the path of the executable. */
function buildNative(): string {
  const cwd = pathOf(`dist/native-etcd/${version}`);
  const path = join(cwd, 'etcd');
  if (existsSync(path)) return path;
  const server = 'go.etcd.io/etcd/server/v3';
  const options = { cwd, env: { ...process.env, CGO_ENABLED: '0' } };
  mkdirSync(cwd, { recursive: true });
  // `go install` refuses a module that has `replace` directives, as etcd's does.
  writeFileSync(join(cwd, 'go.mod'), 'module native\n');
  execFileSync('go', ['get', `${server}@${version}`], options);
  execFileSync('go', ['build', '-o', 'etcd', server], options);
  return path;
}

function summarize(trials: readonly Trial[]): MetricRow {
  const runs = trials.map(({ outageMs }, at) => ({ scenario: '', seed: `${at}`, metrics: { outageMs } }));
  return tabulateMetrics(runs).rows[0] as MetricRow;
}

const formatEstimate = ({ median, interval }: MetricRow): string =>
  `${Math.round(median)} (${interval?.map(Math.round).join('–')})`;

/** Marks a median that is neither within a quarter of the native one, nor within 100 ms. */
const markOf = (simulated: MetricRow, native: MetricRow): string =>
  Math.abs(simulated.median - native.median) > Math.max(native.median / 4, 100) ? ' †' : '';

function failedPercent(trials: readonly Trial[]): number {
  const total = (field: keyof Trial): number => trials.reduce((sum, trial) => sum + trial[field], 0);
  return (100 * total('failed')) / total('writes');
}

/** Formats the share of failed writes, and marks one that is more than ten points from the native one. */
const formatShare = (percent: number, native: number): string =>
  `${Math.round(percent)} %${Math.abs(percent - native) > 10 ? ' †' : ''}`;

const print = (line: string): boolean => process.stdout.write(`${line}\n`);
const printRow = (name: string, cells: readonly string[]): boolean =>
  print(name.padEnd(38) + cells.map((cell) => cell.padStart(22)).join(''));

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: { trials: { type: 'string', default: '7' }, help: { type: 'boolean' } },
  });
  if (values.help === true) {
    print(usage);
    return 0;
  }
  const trials = Number(values.trials);
  if (!Number.isInteger(trials) || trials < trialsMin) {
    process.stderr.write(
      `--trials: expected a whole number of ${trialsMin} or more, got "${values.trials}".\n`,
    );
    return 2;
  }
  if (spawnSync('go', ['version']).status !== 0) {
    print('skipped: the official client and upstream etcd need Go.');
    return 0;
  }
  const programs = { etcd: process.env['NATIVE_ETCD'] ?? buildNative(), client: buildClient() };
  if (!execFileSync(programs.etcd, ['--version'], { encoding: 'utf8' }).includes(`: ${version.slice(1)}\n`)) {
    process.stderr.write(
      `NATIVE_ETCD: expected etcd ${version}, but "${programs.etcd}" is another release.\n`,
    );
    return 2;
  }
  // The native clusters mostly wait, so a few share the machine with each other, but not with a simulation.
  const natives: Trial[][] = [];
  const waiting = [...experiments.entries()];
  const runWaiting = async (): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift())
      natives[next[0]] = await measureNative(next[1], trials, programs);
  };
  await Promise.all(Array.from({ length: clustersAtOnce }, runWaiting));
  print(
    `etcd and clientv3 ${version}, ${trials} trials each; outage: the median of the longest, in ms (95% interval)`,
  );
  printRow(
    '',
    ['failed', 'outage'].flatMap((figure) =>
      ['native', 'upstream', 'detcd'].map((side) => `${figure}, ${side}`),
    ),
  );
  const samples: string[] = [];
  for (const [at, experiment] of experiments.entries()) {
    const native = natives[at] ?? [];
    const sides = {
      native,
      upstream: measureSimulated(experiment, trials, version),
      detcd: measureSimulated(experiment, trials),
    };
    const results = Object.values(sides);
    printRow(experiment.name, [
      ...results.map((each) => formatShare(failedPercent(each), failedPercent(native))),
      ...results.map(summarize).map((each) => formatEstimate(each) + markOf(each, summarize(native))),
    ]);
    for (const [side, each] of Object.entries(sides)) {
      const cells = each.map(
        ({ outageMs, failed, writes }) => `${Math.round(outageMs)} ms ${failed}/${writes}`,
      );
      samples.push(`${experiment.name}, ${side}: ${cells.join(', ')}`);
    }
  }
  print(`\n${samples.join('\n')}`);
  return 0;
}

process.exitCode = await main();
