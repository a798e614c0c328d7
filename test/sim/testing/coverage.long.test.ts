/** Tests code coverage through the test runners and `detcd swarm`, in their own reports. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { formatLcov } from '../../../sim/files/coverage_files.ts';
import type { Coverage } from '../../../sim/runtimes/node/code_coverage/counts.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { coveredProgram, expectedCounts, lcovCounts } from '../runtimes/node/covered_programs.ts';
import { project } from '../runtimes/node/project.ts';
import { root } from '../../tidy/sources.ts';

const testsOf = (from: string, ...options: string[]): string => `import { node } from 'detcd';
import { simTest } from '${from}';
const app = { machines: { app: node('./main.mjs') }, durationMs: 500, nemesis: { faults: [] } };
${options.map((each, index) => `simTest('test ${index}', { ...app, ${each} });`).join('\n')}`;

/** Runs Node, and returns a function that reads the files which it has written. */
function runNode(cwd: string, args: string[], variables = {}): (path: string) => string {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST')));
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd,
    encoding: 'utf8',
    env: { ...env, ...variables },
  });
  expect(status, stdout + stderr).toBe(0);
  expect(stdout).not.toContain('warning');
  return (path) => readFileSync(join(cwd, path), 'utf8');
}

type Counters = Record<string, Record<'s' | 'f' | 'b', Record<string, number | number[]>>>;

it.each(['v8', 'istanbul'])(
  "vitest's provider %s counts a seed like a unit test that runs the program",
  (provider) => {
    const folder = project({
      ...coveredProgram,
      'unit.test.mjs': `import { it } from 'vitest';\nit('runs', () => import('./main.mjs'));`,
      'sim.test.mjs': testsOf(
        'detcd/vitest',
        'seeds: 2',
        `seeds: 3, finds: 'scenario/check', check: () => false`,
      ),
    });
    symlinkSync(join(root, 'node_modules/@vitest'), join(folder, 'node_modules/@vitest'));
    const countsOf = (...filter: string[]): number[] => {
      const flags = ['--coverage', `--coverage.provider=${provider}`, '--coverage.exclude=**/dist/**'];
      const read = runNode(folder, ['node_modules/vitest/vitest.mjs', 'run', ...filter, ...flags]);
      const files = JSON.parse(read('coverage/coverage-final.json')) as Counters;
      expect(Object.keys(files)).toHaveLength(4);
      return Object.values(files).flatMap(({ s, f, b }) =>
        [s, f, b].flatMap((each) => Object.values(each).flat()),
      );
    };
    // The unit test, two passing seeds and one that fails.
    expect(countsOf()).toEqual(countsOf('unit').map((count) => 4 * count));
  },
);

it('under NODE_V8_COVERAGE, a test adds a file with each seed once, in whichever thread it ran', () => {
  const folder = project({ ...coveredProgram, 'sim.test.mjs': testsOf('detcd', 'seeds: 200, jobs: 2') });
  const read = runNode(folder, ['sim.test.mjs'], { NODE_V8_COVERAGE: join(folder, 'v8') });
  const files = readdirSync(join(folder, 'v8'))
    .filter((name) => /^coverage-\d+-\d{13}-\d+\.json$/.test(name))
    .flatMap((name) => (JSON.parse(read(`v8/${name}`)) as { result: Coverage }).result)
    .filter(({ url }) => Object.hasOwn(coveredProgram, basename(url)));
  expect(files).toHaveLength(4);
  expect(lcovCounts(formatLcov(files))).toMatchObject(expectedCounts(coveredProgram, 200));
});

it('swarm --coverage writes the sum over its threads, without the repetitions of a failure', () => {
  const folder = project({
    ...coveredProgram,
    'sim.test.mjs': testsOf('detcd', 'seeds: 1, check: () => false'),
  });
  const swarm = (path: string) =>
    detcdIn(folder, 'swarm', 'sim.test.mjs', '--seeds=4', '--jobs=2', '--coverage', path);
  expect(swarm('sim.test.mjs/lcov.info')).toMatchObject({
    code: 2,
    err: expect.stringContaining('--coverage sim.test.mjs/lcov.info'),
  });
  expect(existsSync(join(folder, 'runs'))).toBe(false);
  expect(swarm('coverage/lcov.info')).toMatchObject({ code: 1 });
  expect(lcovCounts(readFileSync(join(folder, 'coverage/lcov.info'), 'utf8'))).toMatchObject(
    expectedCounts(coveredProgram, 4),
  );
});
