/** Runs `detcd export`, and then each test that it writes in a fresh process. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { project } from '../sim/runtimes/node/project.ts';
import { detcdIn } from './run_here.ts';

const app = `const fs = require('node:fs');
if (fs.existsSync('/data/count') && fs.readFileSync('/data/count', 'utf8') === '') console.log('lost');
const path = process.env.FIXED ? '/data/new' : '/data/count';
setInterval(() => (fs.writeFileSync(path, '1'), fs.renameSync(path, '/data/count'), console.log('saved')), 200);
`;
const fields = `machines: { app: node('./app.cjs', { env: { FIXED: process.env.FIXED ?? '' }, files: { '/data/count': '0' } }) },
  nemesis: { faults: ['kill'] },
  durationMs: 5000,
  check: ({ logs }) => (logs('saved'), none(logs('lost'))),`;

/** Returns a project without vitest, whose tests are for node:test. */
function nodeProject(files: Readonly<Record<string, string>> = {}): string {
  const folder = project({ 'app.cjs': app, ...files });
  rmSync(join(folder, 'node_modules/vitest'));
  return folder;
}

function runTest(folder: string, file: string, env: object = {}) {
  const { VITEST: _, NODE_PATH: __, ...inherited } = process.env;
  const { status, stdout, stderr } = spawnSync(process.execPath, [file], {
    cwd: folder,
    encoding: 'utf8',
    env: { ...inherited, ...env },
  });
  return { status, output: stdout + stderr };
}

function expectGuard(folder: string, file: string): void {
  expect(runTest(folder, file, { FIXED: '1' })).toMatchObject({ status: 0 });
  expect(runTest(folder, file)).toMatchObject({
    status: 1,
    output: expect.stringContaining('scenario/check'),
  });
}

const testFile = `import { node, none, simTest } from 'detcd';\nsimTest('saves', {\n  ${fields}\n  seeds: 30,\n});\n`;

it('a stored failure becomes a test that fails on the bug and passes on the fix', () => {
  const folder = nodeProject({ 'a.test.mjs': testFile });
  expect(detcdIn(folder, 'export', 'a.test.mjs')).toMatchObject({
    code: 2,
    err: expect.stringContaining('Run the test first'),
  });
  const trace = `${/keeps it in (\S+)/.exec(runTest(folder, 'a.test.mjs').output)?.[1]}/trace.detcd`;
  const { code, out } = detcdIn(folder, 'export', 'a.test.mjs');
  const file = /^wrote (a\.seed-\w+\.test\.mjs)$/m.exec(out)?.[1] ?? expect.unreachable(out);
  expect(code).toBe(0);
  const source = readFileSync(join(folder, file), 'utf8');
  expect(source).toMatch(/untilBoundary\([^]*nemesis\.kill\('app'\)/);
  expectGuard(folder, file);

  expect(detcdIn(folder, 'export', 'a.test.mjs')).toMatchObject({
    code: 2,
    err: expect.stringContaining('exists already'),
  });
  expect(readFileSync(join(folder, file), 'utf8')).toBe(source);
  expect(detcdIn(folder, 'export', 'a.test.mjs', '--out', 'sub/b.test.mjs').code).toBe(2);

  expect(detcdIn(folder, 'export', trace, '--scenario', 'a.test.mjs', '--out', 'b.test.mjs').code).toBe(0);
  expectGuard(folder, 'b.test.mjs');

  writeFileSync(join(folder, 'app.cjs'), app.replace('process.env.FIXED', 'true'));
  expect(detcdIn(folder, 'export', 'a.test.mjs', '--out', 'c.test.mjs')).toMatchObject({
    code: 0,
    out: expect.stringContaining('could not be checked'),
  });
});

it("a scenario file's failure becomes a test that imports it", () => {
  const folder = nodeProject({
    'saves.mjs': `import { node, none } from 'detcd';\nexport default {\n  ${fields}\n};\n`,
  });
  const seed =
    /--seed (\d+)/.exec(Object.values(detcdIn(folder, 'swarm', './saves.mjs', '--seeds', '8')).join())?.[1] ??
    '';
  expect(detcdIn(folder, 'export', './saves.mjs', '--seed', seed, '--out', 'test/saves.test.mjs').code).toBe(
    0,
  );
  expect(readFileSync(join(folder, 'test/saves.test.mjs'), 'utf8')).toContain(
    "import original from '../saves.mjs';",
  );
  expectGuard(folder, 'test/saves.test.mjs');
});

it('a run that passes is refused, and nothing is written', () => {
  const folder = nodeProject();
  const { code, err } = detcdIn(folder, 'export', 'leader-failover', '--out', 'a.test.mjs');
  expect({ code, isWritten: existsSync(join(folder, 'a.test.mjs')) }).toEqual({ code: 2, isWritten: false });
  expect(err).toContain('the run has no violation');
});

it("a trace of one of etcd's scenarios becomes a test that fails only with the injected bug", () => {
  const folder = nodeProject();
  const flags = ['--bug', 'respond-before-fsync', '--members', '3', '--duration', '8s'];
  const seed = ['1', '2', '3', '4', '5'].find(
    (each) =>
      detcdIn(folder, 'run', 'power-failure', '--seed', each, ...flags, '--out', 'failure').code === 1,
  );
  expect(seed).toBeDefined();
  expect(detcdIn(folder, 'export', 'failure', '--out', 'a.test.mjs')).toMatchObject({ code: 0 });
  const source = readFileSync(join(folder, 'a.test.mjs'), 'utf8');
  writeFileSync(join(folder, 'twin.test.mjs'), source.replace(/^ {2}bugs: .*\n/m, ''));
  expect(runTest(folder, 'twin.test.mjs')).toMatchObject({ status: 0 });
  expect(runTest(folder, 'a.test.mjs')).toMatchObject({
    status: 1,
    output: expect.stringContaining('(history/linearizability)'),
  });
});
