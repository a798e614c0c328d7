/** `npm run bench -- porcupine`. docs/concepts/performance.md has its results. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import {
  jepsenLogs,
  type KnownHistory,
  type Traffic,
  writeHistory,
  writeUsualRegisters,
} from './histories.ts';
import {
  buildPrograms,
  measureDetcd,
  type Measurement,
  measurePorcupine,
  wronglyDecided,
} from './measure.ts';

interface Row {
  readonly title: string;
  /** The time limit. A row takes at most twice as long, so these must add up to a minute at most. */
  readonly seconds: number;
  /** Generates the history. Without it, the row reads the Jepsen logs. */
  readonly write?: (path: string) => KnownHistory;
}

const megabytes = 4096;
const hotKey = { operations: 5000, clients: 20, keys: 1 };
const manyKeys = { operations: 100_000, clients: 20, keys: 1000 };

const generating = (traffic: Traffic) => (path: string) => writeHistory(path, traffic);

const rows: Readonly<Record<string, Row>> = {
  jepsen: { title: "Jepsen's etcd logs", seconds: 5 },
  'many-keys': { title: '100,000 on 1,000 keys', seconds: 5, write: generating(manyKeys) },
  'ten-keys': { title: '100,000 on 10 keys', seconds: 5, write: generating({ ...manyKeys, keys: 10 }) },
  million: {
    title: '1,000,000 on 1,000 keys',
    seconds: 20,
    write: generating({ ...manyKeys, operations: 1_000_000 }),
  },
  registers: {
    title: "200,000 of Jepsen's usual registers",
    seconds: 5,
    write: (path) => writeUsualRegisters(path, 200_000),
  },
  'hot-key': { title: '5,000 on 1 key', seconds: 5, write: generating(hotKey) },
  stale: {
    title: '5,000 on 1 key, a stale read',
    seconds: 5,
    write: generating({ ...hotKey, hasStaleRead: true }),
  },
  'ten-clients': {
    title: '5,000 on 1 key, 10 clients',
    seconds: 5,
    write: generating({ ...hotKey, clients: 10 }),
  },
  repeated: {
    title: '5,000 on 1 key, 10 clients, 5 values',
    seconds: 5,
    write: generating({ ...hotKey, clients: 10, values: 5 }),
  },
};

const checkers = { detcd: measureDetcd, Porcupine: measurePorcupine };

const usage = `usage: npm run bench -- porcupine [ROW]...

Runs \`detcd check\` and Porcupine on the same files, in at most two minutes and a half. Exits with 1 if a
verdict is wrong. It needs Linux and Go, and the row jepsen needs the conformance data.

The rows (default: all), with the time limit of a process. Its memory limit is ${megabytes} MB.

${Object.entries(rows)
  .map(([name, { title, seconds }]) => `  ${name.padEnd(13)}${title} (${seconds} s)`)
  .join('\n')}`;

function refuse(problem: string): never {
  process.stderr.write(`${problem}\n`);
  process.exit(2);
}

function chosenRows(): Row[] {
  const { values, positionals } = parseArgs({ strict: false });
  if (values['help'] === true) {
    process.stdout.write(`${usage}\n`);
    process.exit(0);
  }
  const [option] = Object.keys(values);
  if (option !== undefined) refuse(`there is no option "${option}".\n\n${usage}`);
  return (positionals.length > 0 ? positionals : Object.keys(rows)).map(
    (name) =>
      (Object.hasOwn(rows, name) ? rows[name] : undefined) ??
      refuse(`there is no row "${name}".\n\n${usage}`),
  );
}

function printLine([title = '', checker = '', verdict = '', ...figures]: readonly string[]): void {
  const cells = [title.padEnd(36), checker.padEnd(9), verdict.padEnd(20)];
  process.stdout.write(`${[...cells, ...figures.map((figure) => figure.padStart(10))].join('  ')}\n`);
}

function describeVerdicts({ exceeded, verdicts = [] }: Measurement): string {
  if (exceeded !== null) return `stopped: ${exceeded}`;
  if (verdicts.length === 1) return verdicts.join('');
  return [...new Set(verdicts)]
    .map((verdict) => `${verdicts.filter((each) => each === verdict).length} ${verdict}`)
    .join(', ');
}

function compare(scratch: string, { title, seconds }: Row, histories: readonly KnownHistory[]): void {
  const paths = histories.map(({ path }) => path);
  for (const [checker, measure] of Object.entries(checkers)) {
    const measurement = measure(scratch, paths, { seconds, megabytes });
    const { wallSeconds, cpuSeconds, peakMegabytes } = measurement;
    const times = [wallSeconds, cpuSeconds].map((each) => each.toFixed(3));
    printLine([title, checker, describeVerdicts(measurement), ...times, peakMegabytes.toFixed(0)]);
    for (const { path, verdict } of wronglyDecided(histories, measurement)) {
      process.stderr.write(`${checker} is wrong about ${path} (${title}): expected ${verdict}.\n`);
      process.exitCode = 1;
    }
  }
}

const chosen = chosenRows();
if (process.platform !== 'linux')
  refuse('this benchmark needs Linux, where it can watch the memory of a process.');
if (spawnSync('go', ['version']).status !== 0)
  refuse('Porcupine needs Go. Install it from https://go.dev/dl.');
const scratch = mkdtempSync(join(tmpdir(), 'detcd-porcupine-'));
try {
  buildPrograms(scratch);
  printLine(['History', 'Checker', 'Verdict', 'Wall s', 'CPU s', 'Peak MB']);
  for (const row of chosen) {
    const histories =
      row.write === undefined
        ? jepsenLogs(process.env['DETCD_CONFORMANCE'] || 'conformance')
        : [row.write(join(scratch, 'history.txt'))];
    if (histories !== null) compare(scratch, row, histories);
    else process.stdout.write(`${row.title}: skipped: see "Conformance data" in CONTRIBUTING.md\n`);
  }
} finally {
  rmSync(scratch, { recursive: true });
}
