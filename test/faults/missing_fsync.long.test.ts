import { expect, it } from 'vitest';
import { run } from '../../sim/api/library.ts';
import { chain, chainWithPowerLosses } from './chain.ts';

const seeds = Array.from({ length: 50 }, (_, i) => i + 1);

it.each(['tail-acks-early', 'head-passes-early'] as const)('the default nemesis exposes %s', (bug) => {
  const isExposed = (seed: number): boolean =>
    run(chain(bug), { seed }).violations.some(({ id }) => id === 'history/linearizability');
  expect(seeds.some(isExposed)).toBe(true);
});

it.each([
  ['the default nemesis', chain(null)],
  ['frequent power losses', chainWithPowerLosses(null)],
])('a chain that syncs first survives %s', (_, given) => {
  expect(seeds.slice(0, 15).filter((seed) => !run(given, { seed }).passed)).toEqual([]);
});
