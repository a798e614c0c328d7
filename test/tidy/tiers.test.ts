import { execSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { longTests } from '../long/files.ts';
import { root, sources } from './sources.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');

// Vitest ignores a file filter that matches nothing. Without this test, renaming a test file would silently
// remove it from the CI merge gate.
it('every test file that the gate names exists', () => {
  const files = read('.ci/run').match(/\S+\.test\.ts/g) ?? [];
  expect(files).not.toEqual([]);
  expect(
    files.filter((file) => !['.', 'examples'].some((base) => existsSync(join(root, base, file)))),
  ).toEqual([]);
});

it('`npm test` has tests in every test directory that mirrors the product', () => {
  const tests = sources(/\.test\.ts$/).map(({ path }) => path);
  const suites = /^test\/(?:browser|long|oracle|package)\//;
  const directories = (paths: string[]) => new Set(paths.filter((path) => !suites.test(path)).map(dirname));
  const quick = directories(tests.filter((path) => !/\.(?:long|oracle|engine)\./.test(path)));
  expect([...directories(tests)].filter((directory) => !quick.has(directory))).toEqual([]);
});

describe.skipIf(process.platform !== 'linux')('.ci/run without the conformance data', () => {
  /** Runs the gate with a fake `npm`, and a fake `bash` for its installation step. */
  function gate(DETCD_CONFORMANCE: string) {
    const fakes = mkdtempSync(join(tmpdir(), 'detcd-tiers-'));
    onTestFinished(() => rmSync(fakes, { recursive: true }));
    // The real `tail` would wait up to a second for each step.
    for (const name of ['npm', 'bash', 'tail'])
      writeFileSync(join(fakes, name), '#!/bin/sh\n', { mode: 0o755 });
    const env = { PATH: `${fakes}:${process.env['PATH']}`, DETCD_CONFORMANCE };
    return spawnSync('/bin/bash', ['.ci/run'], { cwd: root, env, encoding: 'utf8' });
  }

  it('fails, and says what to set', () => {
    const { status, stdout } = gate('no-such-directory');
    expect([status, stdout]).toEqual([
      1,
      expect.stringMatching(/DETCD_CONFORMANCE[^]*\n0 passed, 1 failed\n$/),
    ]);
  });

  it('reports the conformance tests as skipped with DETCD_CONFORMANCE=none', () => {
    const { status, stdout } = gate('none');
    expect([status, stdout]).toEqual([0, expect.stringMatching(/SKIPPED: .*\n\d\d passed, 0 failed\n$/)]);
    expect(stdout).not.toContain('raft conformance');
  });
});

describe.skipIf(process.platform === 'win32')('npm run test:full', () => {
  /**
   * Runs the script behind `npm run test:full` with a fake `npm`, which prints its seed and fails only for
   * the oracle suite.
   */
  function testFull(args: readonly string[], seed = '', cwd = checkout(), more = {}) {
    const env = { PATH: `${cwd}:${process.env['PATH']}`, DETCD_TEST_SEED: seed, ...more };
    return spawnSync(process.execPath, ['tools/test_full.mjs', ...args], { cwd, env, encoding: 'utf8' });
  }

  /** Returns a directory with the script and the fake `npm`. */
  function checkout(): string {
    const folder = mkdtempSync(join(tmpdir(), 'detcd-tiers-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    for (const path of ['tools/test_full.mjs', 'tools/setup.mjs', '.gitignore'])
      cpSync(join(root, path), join(folder, path));
    const npm = '#!/bin/sh\necho "ran with $DETCD_TEST_SEED: $*"\n[ "$2" != test:oracle ]';
    writeFileSync(join(folder, 'npm'), npm, { mode: 0o755 });
    return folder;
  }

  it('draws a fresh seed and prints it', () => {
    const seeds = [1, 2].map(
      () => /DETCD_TEST_SEED=(\d+) [^]*ran with \1:/.exec(testFull(['unit']).stdout)?.[1],
    );
    expect(seeds[0]).not.toBe(seeds[1]);
  });

  it('continues after a failure and ends with the command that reproduces it', () => {
    const { status, stdout } = testFull(['oracle', 'unit'], '42');
    expect(status).toBe(1);
    expect(stdout).toMatch(/DETCD_TEST_SEED=42 npm run test:full oracle\n1 passed, 1 failed\n$/);
  });

  it('rejects an unknown part or a malformed seed', () => {
    expect(testFull(['orcale'])).toMatchObject({ status: 2, stderr: expect.stringContaining('"orcale"') });
    expect(testFull([], 'x')).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('DETCD_TEST_SEED=x'),
    });
  });

  it('runs the shards of a part, or one of them', () => {
    const shardsOf = (name: string): unknown => testFull([name]).stdout.match(/(?<=ran with.*--shard=)\S+/g);
    expect(shardsOf('long')).toEqual(['1/4', '2/4', '3/4', '4/4']);
    expect(shardsOf('long-2')).toEqual(['2/4']);
  });

  it.runIf(existsSync(join(root, '.git')))(
    'resumes with the shards that have not passed on this code',
    () => {
      const cwd = checkout();
      const commit =
        'git init -q && git add . && git -c user.name=a -c user.email=a@b.c commit -qm a --no-gpg-sign';
      execSync(commit, { cwd });
      const resumed = (seed = '', more = {}): unknown =>
        testFull(['unit', 'oracle', '--resume'], seed, cwd, more).stdout.match(/(?<=^=== )\w+: \S+/gm);
      const both = (seed: string) => ['unit', 'oracle'].map((name) => `${name}: DETCD_TEST_SEED=${seed}`);
      expect(resumed('5')).toEqual(both('5'));
      expect(resumed()).toEqual(['oracle: DETCD_TEST_SEED=5']);
      expect(resumed('6')).toEqual(both('6'));
      expect(resumed('', { DETCD_REQUIRE_ORACLES: '1' })).toEqual(both('6'));
      writeFileSync(join(cwd, 'new.ts'), 'changed');
      expect(resumed('6', { DETCD_REQUIRE_ORACLES: '1' })).toEqual(both('6'));
    },
  );

  it('lists the shards that the nightly workflow names', () => {
    const shards = JSON.parse(testFull(['--list']).stdout) as { readonly name: string }[];
    const named = read('.github/workflows/nightly.yml').match(/(?<=matrix\.name == ')\w+/g) ?? [];
    expect(named).not.toEqual([]);
    expect(shards.map(({ name }) => name)).toEqual(expect.arrayContaining(named));
  });
});

it('the long tier has the tests that use runs.ts through a helper', () => {
  expect(longTests).toContain('test/etcd/clock_faults.test.ts');
});

it.each([
  [{}, 'release.yml'],
  [{ GITHUB_REF_NAME: 'v99.0.0', NPM_TOKEN: 'x' }, 'expected the tag'],
])('nothing is published with the environment %j', (env, problem) => {
  expect(
    spawnSync(process.execPath, ['tools/release/publish.mjs'], { cwd: root, env, encoding: 'utf8' }),
  ).toMatchObject({ status: 2, stderr: expect.stringContaining(problem) });
});
