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

it('`npm test` has tests in every test directory that mirrors the product', { tags: 'slow' }, () => {
  const tests = sources(/^test\/(?:core|sim|scenarios|cli|viz|fleet|tools|bench)\/.*\.test\.ts$/);
  const hasUntaggedCase = (code: string): boolean =>
    (code.match(/^ *it[.(]/gm)?.length ?? 1) > (code.match(/\btags: /g)?.length ?? 0);
  const quick = tests.filter(
    ({ path, code }) => !/\.(?:long|oracle|engine)\./.test(path) && hasUntaggedCase(code),
  );
  const directories = [...new Set(tests.map(({ path }) => `${dirname(path)}/`))];
  expect(directories.filter((directory) => !quick.some(({ path }) => path.startsWith(directory)))).toEqual(
    [],
  );
});

describe.skipIf(process.platform !== 'linux')('.ci/run without the conformance data', () => {
  /** Runs the gate with a fake `npm`, and a fake `bash` for its installation step. */
  function gate(DETCD_CONFORMANCE: string) {
    const fakes = mkdtempSync(join(tmpdir(), 'detcd-tiers-'));
    onTestFinished(() => rmSync(fakes, { recursive: true }));
    // The real `tail` would wait up to a second for each step.
    for (const name of ['npm', 'npx', 'bash', 'tail'])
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

it.each([
  [{}, 'release.yml'],
  [{ GITHUB_REF_NAME: 'v99.0.0', NPM_TOKEN: 'x' }, 'expected the tag'],
])('nothing is published with the environment %j', (env, problem) => {
  expect(
    spawnSync(process.execPath, ['tools/release/publish.ts'], { cwd: root, env, encoding: 'utf8' }),
  ).toMatchObject({ status: 2, stderr: expect.stringContaining(problem) });
});
