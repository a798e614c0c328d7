/** `npm run bench -- outages`: the same faults on native etcd, and on both etcds of the simulator. */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { packageRoot } from '../../../core/host/package_root.ts';
import { type MetricRow, tabulateMetrics } from '../../../sim/trace/summary/comparison.ts';
import { nativeEtcd, nativeVersion as version } from '../native_etcd.ts';
import {
  type Experiment,
  experiments,
  isPartition,
  type StreamExperiment,
  streamExperiments,
  type Trial,
} from './experiments.ts';
import type { Programs } from './native.ts';

/** A row of the table. */
type Row = Experiment | StreamExperiment;

const allRows: readonly Row[] = [...experiments, ...streamExperiments];

const usage = `usage: npm run bench -- outages [--partitions] [--trials N] [--only TEXT]...

Measures what faults cost writes, leases and watches: on etcd ${version} on loopback with the official client,
on the same release in the simulator, and on detcd's own etcd. It needs Go, which builds that release twice
on the first run. Use an idle machine.

  --partitions  run the partitions, instead of the other faults. They need Linux, nftables and root, and drop
                packets only inside a network namespace of their own
  --trials N    how often each experiment is repeated (default 7; a median's interval needs 6)
  --only TEXT   run only the experiments whose names contain this text
  NATIVE_ETCD   in the environment: an executable of that release, which saves one build`;

const pathOf = (path: string): string => fileURLToPath(new URL(path, packageRoot));

/** Builds the program in client/, and returns the path of the executable. */
function buildClient(): string {
  const path = pathOf('dist/native-etcd/client');
  execFileSync('go', ['build', '-o', path, '.'], { cwd: pathOf('bench/speed/outages/client') });
  return path;
}

/** Returns the median time, or undefined if no trial has a time. */
function summarize(trials: readonly Trial[]): MetricRow | undefined {
  const runs = trials.flatMap(({ timeMs }, at) =>
    timeMs === null ? [] : { scenario: '', seed: `${at}`, metrics: { timeMs } },
  );
  return runs.length === 0 ? undefined : tabulateMetrics(runs).rows[0];
}

/** Formats a median, and marks one that is neither within a quarter of the native one, nor within 100 ms. */
function formatTime(row: MetricRow | undefined, native: MetricRow | undefined): string {
  if (row === undefined) return '–';
  const interval = row.interval ? ` (${row.interval.map(Math.round).join('–')})` : '';
  const isOff =
    native !== undefined && Math.abs(row.median - native.median) > Math.max(native.median / 4, 100);
  return `${Math.round(row.median)}${interval}${isOff ? ' †' : ''}`;
}

function failedPercent(trials: readonly Trial[]): number {
  const total = (field: 'failed' | 'total'): number => trials.reduce((sum, trial) => sum + trial[field], 0);
  return (100 * total('failed')) / total('total');
}

/** Formats the share that failed, and marks one that is more than ten points from the native one. */
const formatShare = (percent: number, native: number): string =>
  `${Math.round(percent)} %${Math.abs(percent - native) > 10 ? ' †' : ''}`;

const print = (line: string): boolean => process.stdout.write(`${line}\n`);
const printRow = (name: string, cells: readonly string[]): boolean =>
  print(name.padEnd(38) + cells.map((cell) => cell.padStart(22)).join(''));

/** Returns the native trials of each row, by its name. */
function runNatively(
  rows: readonly Row[],
  trials: number,
  { etcd, client }: Programs,
): Record<string, Trial[]> {
  const program = fileURLToPath(new URL('native_rows.ts', import.meta.url));
  const args = [program, etcd, client, `${trials}`, ...rows.map(({ name }) => name)];
  const output = rows.some(isPartition)
    ? execFileSync('unshare', ['--net', process.execPath, ...args])
    : execFileSync(process.execPath, args);
  return JSON.parse(output.toString()) as Record<string, Trial[]>;
}

/** Resolves to the simulated trials of each row, by its name. Each core takes a share of the rows. */
async function simulate(
  rows: readonly Row[],
  trials: number,
): Promise<Record<string, Record<string, Trial[]>>> {
  const program = fileURLToPath(new URL('simulate_rows.ts', import.meta.url));
  const count = Math.min(availableParallelism(), rows.length);
  const shares = Array.from({ length: count }, async (_, share) => {
    const names = rows.filter((_row, at) => at % count === share).map(({ name }) => name);
    const { stdout } = await promisify(execFile)(process.execPath, [program, version, `${trials}`, ...names]);
    return JSON.parse(stdout) as [string, Record<string, Trial[]>][];
  });
  return Object.fromEntries((await Promise.all(shares)).flat());
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      trials: { type: 'string', default: '7' },
      partitions: { type: 'boolean', default: false },
      only: { type: 'string', multiple: true },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    print(usage);
    return 0;
  }
  const trials = Number(values.trials);
  if (!Number.isInteger(trials) || trials < 1) {
    process.stderr.write(`--trials: expected a whole number of 1 or more, got "${values.trials}".\n`);
    return 2;
  }
  const offered = allRows.filter((row) => isPartition(row) === values.partitions);
  const rows = offered.filter(({ name }) => values.only?.some((text) => name.includes(text)) ?? true);
  if (rows.length === 0) {
    process.stderr.write(
      `--only: expected a part of one of these names:\n${offered.map(({ name }) => `  ${name}\n`).join('')}`,
    );
    return 2;
  }
  if (spawnSync('go', ['version']).status !== 0) {
    print('skipped: the official client and upstream etcd need Go.');
    return 0;
  }
  if (values.partitions && spawnSync('unshare', ['--net', 'nft', 'list', 'ruleset']).status !== 0) {
    process.stderr.write(
      '--partitions: `unshare --net nft list ruleset` fails. Install nftables, and run as root.\n',
    );
    return 2;
  }
  const programs = { etcd: nativeEtcd(), client: buildClient() };
  const natives = runNatively(rows, trials, programs);
  const simulated = await simulate(rows, trials);
  print(`etcd and clientv3 ${version}, ${trials} trials each; time: the median, in ms (95% interval)`);
  printRow(
    '',
    ['failed', 'time'].flatMap((figure) =>
      ['native', 'upstream', 'detcd'].map((side) => `${figure}, ${side}`),
    ),
  );
  const samples: string[] = [];
  for (const row of rows) {
    const native = natives[row.name] ?? [];
    const sides = { native, ...simulated[row.name] };
    const results = Object.values(sides);
    printRow(row.name, [
      ...results.map((each) => formatShare(failedPercent(each), failedPercent(native))),
      ...results.map(summarize).map((each) => formatTime(each, summarize(native))),
    ]);
    for (const [side, each] of Object.entries(sides)) {
      const cells = each.map(
        ({ timeMs, failed, total }) =>
          `${timeMs === null ? '' : `${Math.round(timeMs)} ms `}${failed}/${total}`,
      );
      samples.push(`${row.name}, ${side}: ${cells.join(', ')}`);
    }
  }
  print(`\n${samples.join('\n')}`);
  return 0;
}

process.exitCode = await main();
