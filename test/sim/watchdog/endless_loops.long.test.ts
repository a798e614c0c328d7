/** An endless loop in a scenario's own code ends the process with its line. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';
import { root } from '../../tidy/sources.ts';

const machines = 'machines: { a: callback(() => ({})) }';

it.each([
  '*nemesis(nemesis) { yield* nemesis.sleep(100); for (;;); }',
  'check({ logs }) { while (logs().length === 0); }',
])('detcd run reports the line of %s', (field) => {
  const folder = project({
    'loops.mjs': `import { callback } from 'detcd';\nexport default { ${machines},\n${field} };`,
  });
  const { code, err } = detcdIn(folder, 'run', './loops.mjs');
  expect(err).toMatch(/^loops\.mjs:3: .*\n$/);
  expect(code).toBe(2);
});

it('a workload that spins fails its process, as one that throws does', () => {
  const folder = project({
    'loops.mjs': `import { callback } from 'detcd';\nexport default { ${machines},\n*workload(client) { for (;;) client.random.below(10); } };`,
  });
  const { code, out } = detcdIn(folder, 'run', './loops.mjs');
  expect([code, out]).toEqual([1, expect.stringMatching(/process\/no-spin,\s+loops\.mjs:3/)]);
});

it('simTest reports the line of an invariant that never returns', () => {
  const cwd = project({
    'loops.test.ts': `import { callback } from 'detcd';
      import { simTest } from 'detcd/vitest';
      simTest('loops', { seeds: 1, ${machines},
        always: { stuck() { for (;;); } } });`,
  });
  const { status, stderr } = spawnSync(
    process.execPath,
    [join(root, 'node_modules/vitest/vitest.mjs'), 'run'],
    {
      cwd,
      encoding: 'utf8',
      timeout: 180_000,
    },
  );
  expect(stderr).toContain('loops.test.ts:4: ');
  expect(status).toBe(1);
});
