/** The packed `@detcd/fleet` beside the packed detcd. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from '../../tidy/sources.ts';
import { equipped, sh } from './installed.ts';

it('the packed fleet runs a campaign', async () => {
  const fleet = 'npx detcd fleet --db campaign';
  const steps = ['submit leader-failover --seeds 2', 'work --jobs 1', 'report --out dashboard'];
  expect(await sh(steps.map((step) => `${fleet} ${step}`).join(' && '), equipped())).toEqual({
    code: 0,
    output: expect.stringContaining('2 of 2 seeds'),
  });
});

it("the fleet's own tests pass against the installed packages", { timeout: 1_800_000 }, async () => {
  const installed = join(equipped(), 'node_modules/detcd');
  const { code, output } = await sh(`DETCD_UNDER_TEST=${installed} npm run test:long -- test/fleet/`, root);
  expect(code, output).toBe(0);
});
