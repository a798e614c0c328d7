/** The library of docs/how-to/test-a-library.md, from its bug to a regression test. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { detcdIn } from '../../../cli/run_here.ts';
import { project } from '../node/project.ts';
import { libraryGuide } from './example.ts';

it('an async bug is found on threads, shrunk, replayed and exported, and its fix passes', () => {
  const files = libraryGuide();
  const test = files['journal.test.ts']?.replace('detcd/vitest', 'detcd') ?? '';
  const folder = project({
    ...files,
    'package.json': '{ "type": "module" }',
    'journal.test.ts': test,
  });
  const nodeTest = (file: string) =>
    spawnSync(process.execPath, ['--test', file], {
      cwd: folder,
      env: { PATH: process.env['PATH'], HOME: process.env['HOME'] },
      encoding: 'utf8',
      timeout: 100_000,
    });

  const swarm = detcdIn(folder, 'swarm', './cluster.ts', '--seeds', '20', '--jobs', '2');
  expect(swarm).toMatchObject({ code: 1, out: expect.stringContaining('scenario/check') });
  // The step after an `await` has its line.
  expect(nodeTest('journal.test.ts').stdout).toMatch(/writes [^]* \(cluster\.ts:7\)[^]*It passes without/);
  expect(detcdIn(folder, 'export', 'journal.test.ts', '--out', 'kept.test.ts').code).toBe(0);
  expect(readFileSync(join(folder, 'kept.test.ts'), 'utf8')).toContain("programs: './cluster.ts'");
  expect(nodeTest('kept.test.ts')).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('scenario/check'),
  });

  const fixed = files['journal.ts']?.replace('await (syncing', 'await syncing; $&') ?? '';
  writeFileSync(join(folder, 'journal.ts'), fixed);
  expect([nodeTest('journal.test.ts').status, nodeTest('kept.test.ts').status]).toEqual([0, 0]);
});
