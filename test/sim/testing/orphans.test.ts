import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { callback } from '../../../sim/api/library.ts';
import { simTestOf } from '../../../sim/testing/sim_test.ts';
import { testMsMax } from '../../support/timeouts.ts';
import { project } from '../runtimes/node/project.ts';

const storing = (name: string): string => JSON.stringify({ [name]: ['1'] });

describe('under a runner that declares all tests first', () => {
  const scenario = {
    machines: { app: callback(() => ({})) },
    nemesis: { faults: [] },
    durationMs: 50,
    seeds: 1,
  };

  /** Declares "a" and "b", and runs `started` in the suite "s". */
  async function runFile(files: Record<string, string>, started = ['a', 'b']): Promise<void> {
    const source = "describe('s', () => { simTest('a', {}); simTest('b', {}); });";
    const path = join(project({ 'x.test.mjs': source, ...files }), 'x.test.mjs');
    const bodies = new Map<string, () => Promise<void>>();
    const simTest = simTestOf(loader, 'vitest', (name, _, body) =>
      bodies.set(name, () => body(path, `s > ${name}`)),
    );
    for (const name of ['a', 'b']) simTest(name, scenario);
    for (const name of started) await bodies.get(name)?.(); // oxlint-disable-line no-await-in-loop
  }

  it.each(['s > old', 'old > a'])('the entry of "%s" is an error', async (name) => {
    await expect(runFile({ 'testdata/x.seeds.json': storing(name) })).rejects.toThrow(
      `no test is called "${name}"`,
    );
  });

  it('it is none if a test was filtered or skipped', async () => {
    await expect(runFile({ 'testdata/x.seeds.json': storing('s > old') }, ['a'])).resolves.toBeUndefined();
  });

  it.each([
    ['x.test.mjs', "if (hasGo()) simTest('go 1', {});", true],
    ['x.test.mjs', 'if (hasGo()) simTest(`go ${version}`, {});', true],
    ['x.spec.ts', "simTest('go 1', {} as Test);", true],
    ['x.test.mjs', "const check = (name) => simTest(name, {}); if (hasGo()) check('go 1');", true],
    ['x.test.mjs', "(hasGo() ? simTest : test.skip)('go 1', {});", true],
    ['x.test.mjs', "import { simTest as sim } from 'detcd'; if (hasGo()) sim('go 1', {});", true],
    ['x.test.mjs', "simTest.skip('go 1', {});", true],
    ['x.test.mjs', "simTest.skip.each([1])('go %i', () => ({}));", true],
    ['x.test.mjs', "simTest.skip.each([1])('node %i', () => ({}));", false],
    ['x.test.mjs', "describe('go 1', () => { simTest('a', {}); });", false],
    ['x.test.mjs', "simTest('a', { check() { log('go 1'); } });", false],
    ['x.test.mjs', "// simTest('go 1', {});", false],
    ['y.test.mjs', "simTest('go 1', {});", false],
  ])('a call in %s that was not evaluated may own it: %s', async (file, source, isOwned) => {
    const outcome = await runFile({ 'testdata/x.seeds.json': storing('go 1'), [file]: source }).catch(String);
    expect(outcome).toEqual(isOwned ? undefined : expect.stringContaining('no test is called'));
  });

  it('the entries of a renamed file are an error', { tags: 'slow' }, async () => {
    const left = { 'testdata/old.seeds.json': storing('s > a') };
    await expect(runFile(left)).rejects.toThrow('old.seeds.json: no test file has this name');
    await expect(runFile({ ...left, 'old.mjs': "log('a');" })).rejects.toThrow('no test file has this name');
    await expect(runFile({ ...left, 'old.mjs': "simTest('a', {});" })).resolves.toBeUndefined();
    await expect(runFile({ ...left, 'old.test.mjs': 'declareSharedTests();' })).resolves.toBeUndefined();
  });
});

describe('under node:test', () => {
  const source = `import { describe } from 'node:test';
    import { callback, simTest } from 'detcd';
    const test = { machines: { app: callback(() => ({})) }, nemesis: { faults: [] }, durationMs: 50, seeds: 1 };
    simTest('first', test);
    describe.skip('skipped', () => simTest('first', test));
    await new Promise((resolve) => setTimeout(resolve, 100));
    simTest('late', test);`;

  it.each([
    ['old', [], 2],
    ['old', ['--test'], 1],
    ['old', ['--test', '--test-name-pattern=first'], 0],
    ['late', [], 0],
    ['skipped > first', ['--test'], 0],
  ])('an entry of "%s" with the flags %j exits with %i', { tags: 'slow' }, (name, flags, code) => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [...flags, 'x.test.mjs'], {
      cwd: project({ 'x.test.mjs': source, 'testdata/x.seeds.json': storing(name) }),
      encoding: 'utf8',
      timeout: testMsMax,
    });
    expect([status, (stdout + stderr).includes('no test is called')]).toEqual([code, code !== 0]);
  });
});
