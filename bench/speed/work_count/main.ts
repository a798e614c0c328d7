// The noise-free benchmark: `npm run bench -- work`. It counts the work of the fixed runs (runs.ts,
// count.ts), and compares it with record.json (compare.ts). The merge gate runs it.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { hasGo } from '../../../sim/runtimes/go/toolchain.ts';
import { hasEngine } from '../../../sim/runtimes/posix/engine.ts';
import { fail, root } from '../../../tools/setup.ts';
import { differences, formatChange, recordOf } from './compare.ts';
import { countWork, type Work } from './count.ts';
import { fixedRuns } from './runs.ts';

const usage = `usage: npm run bench -- work [RUN...] [OPTIONS]

Counts the work of fixed runs, within 1 % under any load:

  tokens    the names, literals and operators of detcd's source that were executed
  bytes     the bytes allocated on the JavaScript heap
  buffers   the bytes of typed arrays and of WebAssembly memory

It fails if a total is a tenth above or below bench/speed/work_count/record.json. It also fails if one source
file's count has changed by a tenth, and by 1 % of the total.

The runs are ${Object.keys(fixedRuns).join(', ')}.

  --update REASON  record the runs that differ, with the reason for the change
  --repeat N       count each run N times, and print the spread
  --calibrate      compare the counts with CPU time, for catalogue scenarios`;

interface RecordedWork extends Work {
  node: number;
  reason: string;
}

const recordPath = join(root, 'bench/speed/work_count/record.json');
const program = join(root, 'dist/program');
const simulate = [join(root, 'bench/speed/work_count/simulate.ts'), program];
const units = ['tokens', 'bytes', 'buffers'] as const;
const nodeMajor = Number.parseInt(process.versions.node, 10);

const print = (line = ''): void => void process.stdout.write(`${line}\n`);
const printRow = (name: string, cells: string[]): void =>
  print(name.padEnd(20) + cells.map((cell) => cell.padStart(11)).join(''));
const millions = (count: number) => `${(count / 1e6).toFixed(1)} M`;

function parseOptions() {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        update: { type: 'string' },
        repeat: { type: 'string', default: '1' },
        calibrate: { type: 'boolean' },
        help: { type: 'boolean' },
      },
    });
    const unknown = positionals.find((name) => !Object.hasOwn(fixedRuns, name));
    if (unknown !== undefined) throw new Error(`there is no run "${unknown}".`);
    if (values.update?.trim() === '') throw new Error('--update: expected the reason for the change.');
    if (!/^[1-9]\d*$/.test(values.repeat))
      throw new Error(`--repeat ${values.repeat}: expected a whole number from 1.`);
    const names = positionals.length > 0 ? positionals : Object.keys(fixedRuns);
    return { ...values, names, repeat: Number(values.repeat) };
  } catch (error) {
    return fail(`${(error as Error).message}\n\n${usage}`);
  }
}

/** Returns why a run cannot be measured on this machine, or null. */
function missingTool(name: string) {
  const needs = fixedRuns[name]?.needs;
  if (needs === 'go' && !hasGo()) return 'it needs Go';
  if (needs === 'postgres' && !hasEngine(needs))
    return 'it needs the engine from `npm run engines -- postgres`';
  return null;
}

const spreadOf = (counts: number[]) =>
  `${((100 * Math.max(...counts)) / Math.min(...counts) - 100).toFixed(2)} %`;

/** Counts a run, and prints its row. Returns its work, and how that differs from the record. */
function measure(name: string, recorded: RecordedWork | undefined) {
  execFileSync(process.execPath, [...simulate, name, 'prepare']);
  const all = Array.from({ length: options.repeat }, () => countWork([...simulate, name], program));
  const work = all[0] as Work;
  const problems = recorded === undefined ? ['it has no record'] : [];
  const cells = [];
  for (const unit of units) {
    // Allocations depend on the version of V8.
    const known = unit === 'tokens' || recorded?.node === nodeMajor ? recorded?.[unit] : undefined;
    cells.push(millions(work[unit].total), known ? formatChange(work[unit].total, known.total) : 'none');
    if (known) problems.push(...differences(work[unit], known).map((line) => `${unit}, ${line}`));
  }
  printRow(name, cells);
  if (all.length > 1)
    printRow(
      `  spread of ${all.length}`,
      units.flatMap((unit) => [spreadOf(all.map((each) => each[unit].total)), '']),
    );
  return { work, problems };
}

/** Counts the chosen runs, and reports or records those that differ from their records. */
function checkRecord() {
  const record: Record<string, RecordedWork> = JSON.parse(readFileSync(recordPath, 'utf8'));
  const changed: string[] = [];
  const lines: string[] = [];
  printRow(
    'RUN',
    units.flatMap((unit) => [unit, 'to record']),
  );
  for (const name of options.names) {
    const missing = missingTool(name);
    if (missing !== null) {
      print(`${name}: SKIPPED, because ${missing}`);
      continue;
    }
    const { work, problems } = measure(name, record[name]);
    if (problems.length === 0) continue;
    changed.push(name);
    lines.push(...problems.map((line) => `  ${name}: ${line}`));
    const { tokens, bytes, buffers } = work;
    const counts = { tokens: recordOf(tokens), bytes: recordOf(bytes), buffers: recordOf(buffers) };
    record[name] = { reason: options.update ?? '', node: nodeMajor, ...counts };
  }
  if (changed.length === 0) {
    print('\nThe work agrees with its record.');
    return;
  }
  print(`\nThe work differs from bench/speed/work_count/record.json:\n${lines.join('\n')}`);
  if (options.update !== undefined) {
    writeFileSync(recordPath, `${JSON.stringify(record, null, 2)}\n`);
    print(`Recorded ${changed.join(', ')}. Commit that file.`);
    return;
  }
  print(`If that is intended, record it: npm run bench -- work ${changed.join(' ')} --update "THE REASON"`);
  process.exitCode = 1;
}

/** Catalogue scenarios with little and with much work, and the fixed runs of real programs. */
const calibrated = [
  'swim-death',
  'zookeeper',
  'calm-days',
  'lease-holders',
  'compaction-storm',
  'power-failure',
  'leader-isolated',
  'everything-at-once',
  'node',
  'go',
];

/** Prints the counts of several scenarios next to their CPU time. */
function calibrate() {
  printRow('SCENARIO', ['CPU ms', 'tokens', 'ns/token', 'bytes', 'ns/byte']);
  const start = countWork([...simulate, 'start'], program);
  for (const name of calibrated) {
    if (missingTool(name) !== null) continue;
    const cpuNs = 1e9 * Number(execFileSync(process.execPath, [...simulate, name, 'time']));
    const work = countWork([...simulate, name], program);
    // The CPU time does not include loading detcd.
    const counts = [work.tokens.total - start.tokens.total, work.bytes.total - start.bytes.total];
    printRow(name, [
      (cpuNs / 1e6).toFixed(0),
      ...counts.flatMap((count) => [millions(count), (cpuNs / count).toFixed(1)]),
    ]);
  }
}

const options = parseOptions();
process.chdir(root);
if (options.help) print(usage);
else if (options.calibrate) calibrate();
else checkRecord();
