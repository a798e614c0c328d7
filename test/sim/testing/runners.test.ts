/** `simTest` under each real test runner. test/verdicts compares their verdicts. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simTest } from '../../../sim/api/vitest.ts';
import { formatTitle } from '../../../sim/load/test_title.ts';
import { canUseJest, jestArgs } from '../../support/jest.ts';
import { testMsMax } from '../../support/timeouts.ts';
import { root } from '../../tidy/sources.ts';
import { project } from '../runtimes/node/project.ts';

/** The start of a test file. `named` returns a test that passes only if its argument is "passes". */
const header = (from = 'detcd'): string => `
  import { callback } from 'detcd';
  import { simTest } from '${from}';
  const named = (name) => (
    { machines: { app: callback(() => ({})) }, nemesis: { faults: [] }, durationMs: 50, seeds: 1,
      shrinkAttempts: 0, check: () => name === 'passes' });
  `;

function runNode(args: readonly string[], files: Record<string, string>, env = {}) {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: project(files),
    env: { ...process.env, ...env },
    encoding: 'utf8',
    timeout: testMsMax,
  });
  return { status, output: stdout + stderr };
}

const modifiers = (from?: string): Record<string, string> => ({
  'skip.test.mjs': `${header(from)}
    simTest.skip('is skipped', named('fails'));
    simTest.skip.each([1, 2])('is skipped %i', () => named('fails'));
    simTest.each([['a', 1], ['b', 2]])('row %s', (_, count) => named(count < 3 ? 'passes' : 'fails'));`,
  'only.test.mjs': `${header(from)}
    simTest('is left out', named('fails'));
    simTest['only']('is chosen', named('passes'));
    simTest.only.each([{ id: 'c' }])('row $id', ({ id }) => named(id === 'c' ? 'passes' : 'fails'));`,
  'testdata/skip.seeds.json': '{ "is skipped": ["1"], "is skipped 2": ["1"] }',
});
const enabled = ['is chosen', 'row a', 'row b', 'row c'];

function expectEnabledPassed({ status, output }: ReturnType<typeof runNode>): void {
  const passed = [...output.matchAll(/PASSED\S* +(.*): 1 seed/g)].map(([, name = '']) => name);
  expect({ status, passed: passed.toSorted() }, output).toEqual({ status: 0, passed: enabled });
}

describe('`.skip`, `.only` and `.each` select the same tests', { tags: 'slow' }, () => {
  it('under node:test', () => {
    const files = modifiers();
    const skip = runNode(['--test', 'skip.test.mjs'], files);
    const only = runNode(['--test', '--test-only', 'only.test.mjs'], files);
    expect(only.status).toBe(0);
    expectEnabledPassed({ status: skip.status, output: skip.output + only.output });
  });

  it('under vitest, where each test counts as an assertion', () => {
    const vitest = join(root, 'node_modules/vitest/vitest.mjs');
    const args = [vitest, 'run', '--allowOnly', '--expect.requireAssertions', '--no-isolate'];
    expectEnabledPassed(runNode(args, modifiers('detcd/vitest')));
  });

  it.runIf(canUseJest())('under Jest, where each test counts as an assertion', () => {
    const files = { ...modifiers(), 'setup.cjs': 'beforeEach(() => expect.hasAssertions());' };
    expectEnabledPassed(runNode([...jestArgs, '--runInBand', '--setupFilesAfterEnv=./setup.cjs'], files));
  });

  it('in a swarm, which runs a skipped test only by its name', () => {
    const detcd = join(root, 'cli/detcd.mjs');
    const swarm = [detcd, 'swarm', 'skip.test.mjs', 'only.test.mjs', '--seeds=4', '--jobs=1'];
    const { status, output } = runNode(swarm, modifiers());
    expect(output.match(/^skipped, because .*/gm)).toEqual([
      'skipped, because it has `.skip`: skip.test.mjs#is skipped',
      'skipped, because it has `.skip`: skip.test.mjs#is skipped 1',
      'skipped, because it has `.skip`: skip.test.mjs#is skipped 2',
      'skipped, because another test has `.only`: only.test.mjs#is left out',
    ]);
    expect([status, output]).toEqual([0, expect.stringContaining('4 scenarios')]);
    expect(runNode([detcd, 'run', 'skip.test.mjs#is skipped 2'], modifiers()).status).toBe(1);
  });
});

describe("a failure fails the runner's process", { tags: 'slow' }, () => {
  const failing = "simTest('fails', named('fails'));";

  it.runIf(canUseJest())("under Jest's workers, without its globals", () => {
    const { status, output } = runNode(
      [...jestArgs, '--maxWorkers=2', '--no-cache', '--injectGlobals=false'],
      {
        'a.test.mjs': header() + failing,
        'b.test.mjs': "import { test } from '@jest/globals'; test('makes Jest use workers', () => {});",
      },
    );
    expect([status, output]).toEqual([1, expect.stringMatching(/Tests: +1 failed, 1 passed/)]);
  });

  it("under Node, whatever other runners' globals and variables it sees", () => {
    const { status, output } = runNode(
      ['--import=./globals.mjs', 'a.test.mjs'],
      { 'a.test.mjs': header() + failing, 'globals.mjs': 'globalThis.test = () => {};' },
      { JEST_WORKER_ID: '1', VITEST: 'true' },
    );
    expect([status, output]).toEqual([1, expect.stringContaining('scenario/check')]);
  });

  const exitAfter = "import { after } from 'node:test'; after(() => process.exit(0));";
  it.each([
    [`${failing} process.exit(0);`, 1],
    [`${exitAfter} ${failing}`, 1],
    [`${exitAfter} simTest('passes', named('passes')); simTest.skip('fails', named('fails'));`, 0],
    [`import { describe } from 'node:test'; describe.todo('later', () => { ${failing} });`, 0],
  ])('under Node, `%s` exits with %i', (source, code) => {
    const { status, output } = runNode(['a.test.mjs'], { 'a.test.mjs': header() + source });
    expect(status, output).toBe(code);
  });

  it.each([
    [
      'node_modules/other-runner/bin.mjs',
      "await import('../../a.test.mjs'); process.exit(0);",
      'other-runner',
    ],
    [
      'main.mjs',
      "import { Worker } from 'node:worker_threads'; new Worker('./a.test.mjs');",
      'a worker thread',
    ],
  ])('under %s, the test is refused', (path, source, runner) => {
    const { status, output } = runNode([path], { 'a.test.mjs': header() + failing, [path]: source });
    expect([status, output]).toEqual([1, expect.stringContaining(`this file runs in ${runner},`)]);
  });
});

it("refuses detcd's `simTest` under vitest", async () => {
  const library = await import('../../../sim/api/library.ts');
  expect(() => library.simTest('a', {})).toThrow("import simTest from 'detcd/vitest'");
});

describe('simTest.each', () => {
  it.each([
    ['%s has %i%%', ['a', 2.5], 'a has 2%'],
    ['%j, row %# or %$', [{ a: 1 }], '{"a":1}, row 4 or 5'],
    ['$mode with $size.members, for $5', [{ mode: '%s', size: { members: 3 } }], '%s with 3, for $5'],
    ['%s and %s', ['$&'], '$& and %s'],
  ])('fills in the name of row %#', (template, row, name) => {
    expect(formatTitle(template, row, 4)).toBe(name);
  });

  it('refuses a table without rows, and a test that is not built from its row', () => {
    expect(() => simTest.each([])('a', () => ({}))).toThrow('an array with at least one row');
    expect(() => simTest.each([1])('a', {} as never)).toThrow("a function that returns a row's test");
  });

  it('refuses rows that get the same name', () => {
    expect(() => simTest.each([1, 2])('a', () => ({}))).toThrow('two rows are named "a"');
  });
});
