/** `npm run bench -- cluster`, with a short load. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hasGo } from '../sim/runtimes/go/support.ts';
import { root } from '../tidy/sources.ts';

const args = [join(root, 'bench/speed/cluster.ts'), '--seconds', '6', '--seeds', '3'];

/** The first run builds etcd. */
const buildMsMax = 15 * 60_000;

it.runIf(hasGo)(
  "the real cluster serves the load, and gets the pauses of detcd's first seed",
  { timeout: buildMsMax },
  () => {
    const { status, stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    const [real, cold] = [
      ...stdout.matchAll(/^(?:etcd|detcd).{20,}? +[\d.]+ +[\d.]+ +(\d+) +([\d.]+) /gm),
    ].map(([, operations, pauses]) => ({ hasWorked: Number(operations) > 0, pauses: Number(pauses) }));
    expect([status, real]).toEqual([0, { hasWorked: true, pauses: cold?.pauses }]);
    expect(real?.pauses).toBeGreaterThan(0);
  },
);

it('the benchmark reports a skip without Go', () => {
  expect(spawnSync(process.execPath, args, { encoding: 'utf8', env: { PATH: root } })).toMatchObject({
    status: 0,
    stdout: 'skipped: the real etcd needs Go.\n',
  });
});
