import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { recordOutcome, type TestOutcome } from '../../../sim/report/results_page.ts';
import { project } from '../runtimes/node/project.ts';
import { root } from '../../tidy/sources.ts';
import { resultsIn } from './saved_page.ts';

const node = (folder: string, ...args: string[]) =>
  promisify(execFile)(process.execPath, args, { cwd: folder, env: { ...process.env, VITEST: undefined } });
const testsOf = (folder: string) => resultsIn(join(folder, 'runs/index.html')).subjects;

/** Returns `STATUS NAME` for each test on the page. */
function listed(folder: string): string[] {
  return testsOf(folder)
    .map(({ status, name }) => `${status} ${name}`)
    .sort((a, b) => a.localeCompare(b));
}

function record(folder: string, file: string, name: string, outcome: Partial<TestOutcome> = {}): void {
  const test = { path: join(folder, file), name, occurrence: 1 };
  recordOutcome(join(folder, 'runs'), test, { status: 'passed', summary: '', ...outcome });
}

it('lists the tests of a suite, and links to their reports', { tags: 'slow' }, async () => {
  const folder = project({
    'a.test.mjs': `import { callback, simTest } from 'detcd';
const base = { machines: { peer: callback(({ log }) => (log('up'), {})) }, nemesis: { faults: [] }, durationMs: 100, seeds: 1 };
simTest('holds', { ...base, check: ({ logs }) => logs('up').length > 0 });
simTest('holds', { ...base, check: ({ logs }) => logs('up').length > 0 });
simTest('reads nothing', { ...base, check: ({ logs }) => logs('down').length === 0 });
simTest('breaks', { ...base, check: () => false });`,
  });
  await expect(node(folder, 'a.test.mjs')).rejects.toMatchObject({
    code: 1,
    signal: null,
    stdout: expect.stringMatching(/\bfail 2$/m) as string,
  });
  expect(listed(folder)).toEqual([
    'failed breaks',
    'inconclusive reads nothing',
    'passed holds',
    'passed holds',
  ]);
  const tallyOf = (test: string) => testsOf(folder).find(({ name }) => name === test)?.tally;
  expect(tallyOf('breaks')?.listed).toMatchObject([{ saved: 'a.test.mjs/breaks-1' }]);
  expect(tallyOf('breaks')?.properties).toContainEqual({ id: 'scenario/check', runs: 1, violated: 1 });
  expect(tallyOf('holds')?.properties).toContainEqual({ id: 'scenario/check', runs: 1, violated: 0 });
  expect(tallyOf('reads nothing')?.properties).toContainEqual({ id: 'scenario/check', runs: 0, violated: 0 });
});

it('replaces an outcome, and drops those of a changed or deleted test file', () => {
  const folder = project({ a: '1', b: '1', c: '1' });
  for (const file of ['a', 'b', 'c']) record(folder, file, `in ${file}`, { status: 'failed' });
  writeFileSync(join(folder, 'a'), '2');
  rmSync(join(folder, 'b'));
  writeFileSync(join(folder, 'runs/.tests/damaged.outcome'), '{');
  record(folder, 'a', 'renamed');
  expect(listed(folder)).toEqual(['failed in c', 'passed renamed']);
  record(folder, 'c', 'in c');
  expect(listed(folder)).toEqual(['passed in c', 'passed renamed']);
  expect(readdirSync(join(folder, 'runs/.tests'))).toHaveLength(2);
});

it('loses no outcome when processes write at the same time', { tags: 'long' }, async () => {
  const module = pathToFileURL(join(root, 'sim/report/results_page.ts')).href;
  const folder = project({
    'write.mjs': `import { recordOutcome } from '${module}';
for (let occurrence = 0; occurrence < 20; occurrence++)
  recordOutcome('runs', { path: 'write.mjs', name: process.argv[2], occurrence }, { status: 'passed', summary: '' });`,
  });
  await Promise.all(['a', 'b', 'c'].map((name) => node(folder, 'write.mjs', name)));
  expect(listed(folder)).toHaveLength(60);
});

it('keeps names and messages as text', () => {
  const folder = project({ a: '' });
  const hostile = '"><script>alert(1)</script>';
  record(folder, 'a', hostile, { summary: hostile });
  expect(testsOf(folder)).toMatchObject([{ name: hostile, summary: hostile }]);
});

it('does not fail a test if the index cannot be written', () => {
  const folder = project({ a: '' });
  mkdirSync(join(folder, 'runs/index.html'), { recursive: true });
  expect(() => record(folder, 'a', 'passes')).not.toThrow();
});
