/** The results of a search show that it could not try a stored failure. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { failuresPathOf, updateFailures } from '../../../sim/testing/failures_file.ts';
import { bin } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

it('`show` is inconclusive like the swarm, whose results cannot be resumed', { tags: 'slow' }, () => {
  const cwd = project({
    'a.test.mjs': `import { callback, simTest } from 'detcd';
      const machines = { app: callback(() => ({}), { count: 1 }) };
      simTest('a', { machines, durationMs: 3000, nemesis: { faults: ['pause'] } });`,
  });
  updateFailures(failuresPathOf(join(cwd, 'a.test.mjs')), 'a', () => [
    { violation: 'scenario/check', seed: '1', steps: [{ inject: { kind: 'kill', member: 'app' } }] },
  ]);
  const detcd = (...args: string[]) => {
    const env = { ...process.env, VITEST: undefined };
    const { stdout, stderr } = spawnSync(process.execPath, [bin, ...args], { cwd, env, encoding: 'utf8' });
    return (stdout + stderr).replaceAll(/\s+/g, ' ');
  };
  const swarm = ['swarm', 'a.test.mjs', '--seeds', '2', '--jobs', '1', '--out', 'results'];
  for (const output of [detcd(...swarm), detcd('show', 'results')]) {
    expect(output).toContain('INCONCLUSIVE');
    expect(output.match(/the stored failure of seed 1 could not be tried/g), output).toHaveLength(1);
  }
  expect(detcd(...swarm, '--resume')).toMatch(/can't continue .* seed 1 could not be tried/);
});
