import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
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
  function testFull(args: readonly string[], seed = '') {
    const PATH = mkdtempSync(join(tmpdir(), 'detcd-tiers-'));
    onTestFinished(() => rmSync(PATH, { recursive: true }));
    writeFileSync(join(PATH, 'npm'), '#!/bin/sh\necho "ran with $DETCD_TEST_SEED"\n[ "$2" != test:oracle ]', {
      mode: 0o755,
    });
    const env = { PATH, DETCD_TEST_SEED: seed };
    return spawnSync(process.execPath, ['tools/test_full.mjs', ...args], {
      cwd: root,
      env,
      encoding: 'utf8',
    });
  }

  it('draws a fresh seed and prints it', () => {
    const seeds = [1, 2].map(
      () => /ran with (\d+)[^]*DETCD_TEST_SEED=\1 /.exec(testFull(['unit']).stdout)?.[1],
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

  it('has the parts that the nightly workflow runs', () => {
    const parts = testFull(['--help']).stdout.match(/(?<=^ {2})\w+/gm) ?? [];
    const listed = /part:\s+\[([^\]]*)\]/.exec(read('.github/workflows/nightly.yml'))?.[1];
    expect(listed?.match(/\w+/g)).toEqual(parts);
  });
});
