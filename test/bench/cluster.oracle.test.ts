/** `npm run bench -- cluster`, with a short load. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hasEtcd } from '../support/etcd_process.ts';
import { root } from '../tidy/sources.ts';

const args = [join(root, 'bench/speed/cluster.ts'), '--seconds', '6', '--seeds', '3'];

it.runIf(hasEtcd)("the real cluster serves the load, and gets the pauses of detcd's first seed", () => {
  const { status, stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  const [real, cold] = [...stdout.matchAll(/^(?:real|detcd).{20,}? +[\d.]+ +[\d.]+ +(\d+) +([\d.]+) /gm)].map(
    ([, operations, pauses]) => ({ hasWorked: Number(operations) > 0, pauses: Number(pauses) }),
  );
  expect([status, real]).toEqual([0, { hasWorked: true, pauses: cold?.pauses }]);
  expect(real?.pauses).toBeGreaterThan(0);
});

it('the benchmark reports a skip without etcd', () => {
  expect(spawnSync(process.execPath, args, { encoding: 'utf8', env: { PATH: root } })).toMatchObject({
    status: 0,
    stdout: '',
    stderr: expect.stringContaining('SKIPPED: etcd'),
  });
});
