/**
 * Checks that README.md, the tutorial and the start page show what `npm run example` prints today, including
 * its numbers. The failing run is stored in testdata, so that the merge gate can replay it without a search.
 * DETCD_UPDATE=1 stores it again and updates the start page. `npm run renew` also updates the documents.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { readRunFile, traceAt } from '../../../sim/files/run_files.ts';
import { sh } from '../../e2e/package/installed.ts';
import { project } from '../runtimes/node/project.ts';
import { root } from '../../tidy/sources.ts';
import { copyClone } from '../../tools/fresh_clone.ts';
import { missingLines } from './expected_output.ts';

const storedRun = 'test/sim/report/testdata/billing.seeds.json';
const tutorial = 'docs/tutorials/test-your-service.md';
const seedsFile = 'testdata/billing.seeds.json';
const read = (path: string): string => readFileSync(join(root, path), 'utf8');

// The documents show the output that users get.
beforeEach(() => {
  vi.stubEnv('DETCD_EXPERIMENTS', '1');
  return () => vi.unstubAllEnvs();
});

function expectRecorded(path: string, json: string): void {
  if (process.env['DETCD_UPDATE'] === '1') writeFileSync(join(root, path), json);
  expect(JSON.parse(read(path))).toEqual(JSON.parse(json));
}

function expectShown(path: string, output: string): void {
  const shown =
    /^SimTestError: .*occurred twice[^]*?(?=^```)/m.exec(read(path))?.[0] ?? expect.unreachable(path);
  expect(missingLines(shown.split('\n'), output), `${path}\n${output}`).toEqual([]);
}

/** Runs `npm run example` in a new project that has these files already. */
function runExample(files: Readonly<Record<string, string>>) {
  const directory = project({ 'package.json': '{ "type": "module" }', ...files });
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [join(root, 'tools/example.ts'), directory],
    {
      encoding: 'utf8',
      env: { ...process.env, NO_COLOR: '1' },
    },
  );
  expect(status, stdout + stderr).toBe(1);
  return {
    directory,
    output: stdout + stderr,
    read: (name: string) => readFileSync(join(directory, name), 'utf8'),
  };
}

it('the search of `npm run example` in a fresh clone finds the stored run', async () => {
  const clone = mkdtempSync(join(tmpdir(), 'detcd-clone-'));
  onTestFinished(() => rmSync(clone, { recursive: true }));
  copyClone(clone);
  const { code, output } = await sh('npm run example', clone);
  expect(code, output).toBe(1);
  expectRecorded(storedRun, readFileSync(join(clone, 'runs/example', seedsFile), 'utf8'));
  // The clone's package is the root of the example's paths.
  expectShown(tutorial, output.replaceAll('runs/example/', ''));
});

it('the documents and the start page show a replay of the stored run', () => {
  const example = runExample({ [seedsFile]: read(storedRun) });
  expect(example.output, 'the seed must still draw the stored faults').not.toContain('recurred');
  const test = example.read('billing.test.ts');
  for (const path of ['README.md', tutorial]) expect(read(path)).toContain(`\`\`\`ts\n${test}\`\`\``);
  expectShown(tutorial, example.output);
  expect(example.output, 'the code frame is at the check').toMatch(/❯ billing\.test\.ts:11:3\n/);

  const report = /report +(\S+)/.exec(example.output)?.[1] ?? expect.unreachable(example.output);
  const { explanation } = readRunFile(traceAt(dirname(join(example.directory, report)))).info;
  // The page has no room for the passing run, and its text speaks of one crash.
  const { passing: _passing, ...shown } = explanation ?? expect.unreachable();
  expect(shown.faults.map(({ kind }) => kind)).toEqual(['crash']);
  const recording = { test: test.slice(test.indexOf('simTest(')).trimEnd(), explanation: shown };
  expectRecorded('viz/page/home_example.json', `${JSON.stringify(recording)}\n`);
});
