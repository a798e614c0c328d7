/** Checks that the failing test on the start page is what detcd reports today. DETCD_UPDATE=1 records it again. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { readRunFile, traceAt } from '../../sim/api/run_files.ts';
import { project } from '../runtimes/node/project.ts';
import { root } from '../tidy/sources.ts';

it("the start page shows the tutorial's test with its current explanation", { timeout: 1_200_000 }, () => {
  const tutorial = readFileSync(join(root, 'docs/tutorials/test-your-service.md'), 'utf8');
  const block = (name: string): string =>
    new RegExp(`\`\`\`ts\\n(// ${name}\\n[^]*?)\`\`\``).exec(tutorial)?.[1] ?? '';
  const test = block('billing.test.ts');
  const cwd = project({
    'package.json': '{ "type": "module" }',
    'worker.ts': block('worker.ts'),
    'billing.test.ts': test,
  });
  const vitest = join(root, 'node_modules/vitest/vitest.mjs');
  const { stdout, stderr } = spawnSync(process.execPath, [vitest, 'run'], { cwd, encoding: 'utf8' });
  const report = /file:\S+report\.html/.exec(stdout + stderr)?.[0] ?? expect.unreachable(stdout + stderr);
  const { explanation } = readRunFile(traceAt(dirname(fileURLToPath(report)))).info;
  // The page has no room for the passing run, and its text speaks of one partition.
  const { passing: _passing, window: _window, ...shown } = explanation ?? expect.unreachable();
  expect(shown.faults.map(({ kind }) => kind)).toEqual(['partition']);

  const recording = JSON.stringify({
    test: test.slice(test.indexOf('simTest(')).trimEnd(),
    explanation: shown,
  });
  const path = join(root, 'viz/page/home_example.json');
  if (process.env['DETCD_UPDATE'] === '1') writeFileSync(path, `${recording}\n`);
  expect(JSON.parse(readFileSync(path, 'utf8'))).toEqual(JSON.parse(recording));
});
