/**
 * The columns of the table of verdicts: the ways in which a user can get one. Each runs the built package in a
 * new project. A test runner gets all of a column's rows in one process.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect } from 'vitest';
import type { JsonTestResults } from 'vitest/node';
import type { Run, SearchResult } from '../../sim/api/library.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { canUseJest, jestArgs } from '../support/jest.ts';
import { testMsMax } from '../support/timeouts.ts';
import { root } from '../tidy/sources.ts';
import {
  filesOf,
  type Form,
  type Row,
  runPathOf,
  scenarioPathOf,
  searchPathOf,
  seedsOf,
  testPathOf,
  type Twin,
} from './row.ts';

/** The verdict on one twin, and what was reported with it. */
export interface Cell {
  readonly outcome: string;
  readonly output: string;
}

export interface Column {
  readonly name: string;
  /** Returns the cells of the twins, in their order. */
  readonly judge: (twins: readonly Twin[]) => Cell[];
  readonly hasOneSeed?: true;
  /** Whether it reads the results of an earlier command, of which a usage error leaves none. */
  readonly readsResults?: true;
  /** The name of its row in the merge gate (default: any cheap one). */
  readonly gateRow?: string;
  readonly canRun?: boolean;
}

type Variables = Readonly<Record<string, string>>;

/** Writes the twins into a project, and returns its folder. */
function write(twins: readonly Twin[], form: Form, entryPoint?: string, folder = project({})): string {
  for (const [path, text] of twins.flatMap((twin) => Object.entries(filesOf(twin, form, entryPoint)))) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}

function runNode(cwd: string, args: readonly string[], variables: Variables = {}) {
  const env = { ...process.env, DETCD_JOBS: '1', DETCD_REPEAT: undefined, NO_COLOR: '1', ...variables };
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd,
    env,
    encoding: 'utf8',
    timeout: testMsMax,
  });
  return { status, output: stdout + stderr };
}

const thrown = (output: string): Cell => ({
  outcome: output.includes('UsageError') ? 'usage' : 'error',
  output,
});

const rowsOf = (twins: readonly Twin[]): Row[] => twins.map(({ row }) => row);
const correct = ({ row }: Twin): Twin => ({ row, isBroken: false });

// --- Test runners

interface Runner {
  /** Node's arguments, for a report in `report.json`. The test files follow. */
  readonly args: readonly string[];
  readonly entryPoint?: string;
}

const nodeTest: Runner = {
  args: [
    '--test',
    '--test-isolation=none',
    `--test-reporter=${new URL('testdata/node_reporter.mjs', import.meta.url).href}`,
    '--test-reporter-destination=report.json',
  ],
};
const jsonReport = '--outputFile=report.json';
const vitest: Runner = {
  args: [
    join(root, 'node_modules/vitest/vitest.mjs'),
    'run',
    `--config=${join(import.meta.dirname, 'testdata/vitest.config.mjs')}`,
    '--reporter=json',
    jsonReport,
  ],
  entryPoint: 'detcd/vitest',
};
const jest: Runner = { args: [...jestArgs, '--runInBand', '--json', jsonReport, '--runTestsByPath'] };

/** Runs the rows' tests, and checks that the runner's exit code agrees with its report. */
function runTests(folder: string, runner: Runner, rows: readonly Row[], variables?: Variables): Cell[] {
  const { status, output } = runNode(folder, [...runner.args, ...rows.map(testPathOf)], variables);
  const report: JsonTestResults = JSON.parse(readFileSync(join(folder, 'report.json'), 'utf8'));
  const tests = report.testResults.flatMap(({ assertionResults }) => assertionResults);
  const cells = rows.map(({ name, outcome }): Cell => {
    const test = tests.find(({ title }) => title === name);
    // A file that does not load has no test.
    if (test === undefined) return thrown(JSON.stringify(report) + output);
    const summary = new RegExp(`^PASSED +${name}:.*(?:\n .*)*`, 'm').exec(output)?.[0] ?? '';
    if (test.status === 'passed') return { outcome: 'passed', output: summary };
    const error = test.failureMessages?.join('\n') ?? '';
    // A usage error during a run fails its test as a violation does. Only the message differs.
    const failed = outcome === 'usage' ? outcome : 'failed';
    const failure = error.startsWith('SimTestError: inconclusive') ? 'inconclusive' : failed;
    return error.startsWith('SimTestError') ? { outcome: failure, output: error } : thrown(error);
  });
  expect(status, output).toBe(cells.every(({ outcome }) => outcome === 'passed') ? 0 : 1);
  return cells;
}

const inRunner =
  (runner: Runner, form: Form, variables?: Variables): Column['judge'] =>
  (twins) =>
    runTests(write(twins, form, runner.entryPoint), runner, rowsOf(twins), variables);

const resultsOfTest = (row: Row): string => join('runs', basename(testPathOf(row)));

function inShardedTests(twins: readonly Twin[]): Cell[] {
  const [folder, rows] = [write(twins, 'inline'), rowsOf(twins)];
  for (const shard of ['1/2', '2/2']) runTests(folder, nodeTest, rows, { DETCD_SHARD: shard });
  return rows.map((row) => detcd(folder, 'show', resultsOfTest(row)));
}

/** The correct twin passes first. Its results count for itself, but not for the broken one. */
function inResumedTests(twins: readonly Twin[]): Cell[] {
  const [folder, rows] = [write(twins.map(correct), 'inline'), rowsOf(twins)];
  // A test of a few seconds writes its results only if their folder exists.
  for (const row of rows) mkdirSync(join(folder, resultsOfTest(row), row.name), { recursive: true });
  runTests(folder, nodeTest, rows);
  const cells = runTests(write(twins, 'inline', 'detcd', folder), nodeTest, rows, { DETCD_RESUME: '1' });
  for (const [index, { output }] of cells.entries())
    expect(output.includes('from an earlier run'), output).toBe(twins[index]?.isBroken === false);
  return cells;
}

// --- The library

const inLibrary =
  <Result>(form: Form, pathOf: (row: Row) => string, cellOf: (result: Result) => Cell): Column['judge'] =>
  (twins) => {
    const folder = write(twins, form);
    const program = join(import.meta.dirname, 'testdata/import_each.mjs');
    const { status, output } = runNode(folder, [program, ...rowsOf(twins).map(pathOf)]);
    expect(status, output).toBe(0);
    const results: (Result | string)[] = JSON.parse(readFileSync(join(folder, 'report.json'), 'utf8'));
    return results.map((result) => (typeof result === 'string' ? thrown(result) : cellOf(result)));
  };

const inSearch = (form: Form): Column['judge'] =>
  inLibrary(form, searchPathOf, ({ verdict, failures, results }: SearchResult) => ({
    outcome: verdict.outcome,
    output: JSON.stringify([verdict, failures, results]),
  }));

const inRun = (form: Form): Column['judge'] =>
  inLibrary(form, runPathOf, (result: Run) => ({
    outcome: result.passed ? 'passed' : result.violations.length > 0 ? 'failed' : 'inconclusive',
    output: JSON.stringify(result),
  }));

// --- Commands

function detcd(folder: string, ...args: string[]): Cell {
  const { status, output } = runNode(folder, [join(root, 'cli/detcd.mjs'), ...args]);
  const [outcome] = Object.entries(exitCodes).find(([, code]) => code === status) ?? [`exit code ${status}`];
  return { outcome, output };
}

/** Runs a swarm of a row's own file or test, with its results in `out`. */
const swarm = (folder: string, row: Row, form: Form, ...flags: string[]): Cell =>
  detcd(folder, 'swarm', pathOf(row, form), `--seeds=${seedsOf(row)}`, '--jobs=1', '--out=out', ...flags);

const pathOf = (row: Row, form: Form): string => (form === 'file' ? scenarioPathOf : testPathOf)(row);

/** Gives each twin a project of its own. */
const inCommand =
  (form: Form, judge: (folder: string, row: Row, form: Form) => Cell): Column['judge'] =>
  (twins) =>
    twins.map((twin) => judge(write([twin], form), twin.row, form));

const run = (folder: string, row: Row, form: Form): Cell =>
  detcd(folder, 'run', pathOf(row, form), '--no-out');

function shardedSwarm(folder: string, row: Row, form: Form): Cell {
  for (const part of [1, 2]) swarm(folder, row, form, `--shard=${part}/2`, `--out=parts/${part}`);
  return detcd(folder, 'show', 'parts');
}

/** Resumes a swarm that was killed after its first result. */
function resumedSwarm(folder: string, row: Row, form: Form): Cell {
  swarm(folder, row, form);
  const path = join(folder, 'out/results.jsonl');
  const [session, result] = readFileSync(path, 'utf8').split('\n');
  writeFileSync(path, `${session}\n${result}\n`);
  return swarm(folder, row, form, '--resume');
}

/** Resumes the swarm of the correct twin. The broken one must be refused, and gets a new swarm. */
function inEditedSwarm(twin: Twin): Cell {
  const folder = write([correct(twin)], 'file');
  swarm(folder, twin.row, 'file');
  const resumed = swarm(write([twin], 'file', 'detcd', folder), twin.row, 'file', '--resume');
  if (!twin.isBroken) return resumed;
  expect(resumed).toEqual({ outcome: 'usage', output: expect.stringContaining('changed') });
  return swarm(folder, twin.row, 'file', '--out=again');
}

const hasJest = canUseJest();

/** The merge gate gives every row to the first column, so that must be a cheap one. */
export const columns: readonly Column[] = [
  { name: 'search(), from a file', judge: inSearch('file') },
  { name: 'search(), inline', judge: inSearch('inline') },
  { name: 'node:test, from a file', judge: inRunner(nodeTest, 'file') },
  { name: 'node:test, inline', judge: inRunner(nodeTest, 'inline') },
  { name: 'vitest, from a file', judge: inRunner(vitest, 'file') },
  { name: 'vitest, inline', judge: inRunner(vitest, 'inline') },
  { name: 'Jest, from a file', judge: inRunner(jest, 'file'), canRun: hasJest },
  { name: 'Jest, inline', judge: inRunner(jest, 'inline'), canRun: hasJest },
  { name: 'a test with two jobs', judge: inRunner(nodeTest, 'inline', { DETCD_JOBS: '2' }) },
  { name: 'a test in shards', judge: inShardedTests, readsResults: true },
  { name: 'a test, resumed after an edit', judge: inResumedTests, readsResults: true },
  { name: 'run, from a file', judge: inCommand('file', run), hasOneSeed: true },
  { name: 'run, inline', judge: inCommand('inline', run), hasOneSeed: true },
  { name: 'swarm, from a file', judge: inCommand('file', swarm) },
  { name: 'swarm, inline', judge: inCommand('inline', swarm) },
  { name: 'a swarm with two jobs', judge: inCommand('file', (...args) => swarm(...args, '--jobs=2')) },
  { name: 'a swarm in shards', judge: inCommand('file', shardedSwarm), readsResults: true },
  { name: 'a swarm, resumed', judge: inCommand('file', resumedSwarm), readsResults: true },
  { name: 'a swarm, resumed after an edit', judge: (twins) => twins.map(inEditedSwarm), readsResults: true },
  { name: 'run(), from a file', judge: inRun('file'), hasOneSeed: true, gateRow: 'state-between-runs' },
  { name: 'run(), inline', judge: inRun('inline'), hasOneSeed: true, gateRow: 'state-between-runs' },
];
