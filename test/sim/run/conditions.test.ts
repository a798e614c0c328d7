import { expect, it } from 'vitest';
import { ConditionProbe } from '../../../sim/run/world/conditions.ts';

it('gives up forcing a retry before data that doubles in each round exhausts the memory', () => {
  const probe = new ConditionProbe({ fromNs: 0, forced: { site: 'retries', value: true } });
  let bytes = 100;
  for (let atNs = 0; probe.evaluate('retries', false, atNs); atNs += 1e8) bytes *= 2;
  expect(bytes).toBeGreaterThan(100);
  expect(bytes).toBeLessThan(10_000_000);
  expect(probe.isRunaway).toBe(true);
});
