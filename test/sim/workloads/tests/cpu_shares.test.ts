import { expect, it } from 'vitest';
import { findExpensiveTests, runsIn } from '../../../../sim/workloads/tests/cpu_shares.ts';

const times = (count: number, cpuMs: number): number[] => Array.from({ length: count }, () => cpuMs);

it.for([
  { suite: 'cheap tests', cpuMs: [0, 1, 30], periods: [] },
  { suite: 'one test', cpuMs: [5000], periods: [] },
  { suite: 'tests of a similar cost', cpuMs: [1000, 2000, 4000], periods: [] },
  { suite: 'many cheap tests that outweigh a large one', cpuMs: [...times(100, 20), 5000], periods: [] },
  { suite: 'a slow TestMain', outsideMs: 400, cpuMs: [1, 600], periods: [] },
  { suite: 'one outlier', cpuMs: [600, 1], periods: [55] },
  { suite: 'equal outliers', cpuMs: [1, ...times(3, 600)], periods: [55, 55, 55] },
  { suite: 'outliers of several sizes', cpuMs: [1, 100, 1000, 100_000], periods: [9, 45, 2273] },
  { suite: 'outliers of a similar cost', cpuMs: [1, 110, 165, 220], periods: [10, 15, 20] },
])('a suite with $suite has the periods $periods', ({ outsideMs = 0, cpuMs, periods }) => {
  const work = [outsideMs, ...cpuMs].map((ms, at) => ({
    file: './',
    name: at === 0 ? '' : `Test${at}`,
    cpuMs: ms,
    isConcurrent: false,
  }));
  expect(findExpensiveTests(work).map(({ period }) => Math.round(period))).toEqual(periods);
});

const indexesOf = (period: number, isConcurrent = false): number[] =>
  Array.from({ length: 10_000 }, (_, index) => index).filter((index) =>
    runsIn(index, { file: './', name: 'Test', cpuMs: 0, period, isConcurrent }),
  );

it.for([3, 8, 12.5, 64])(
  'a test with the period %d has its share of seeds, at each level of stalls',
  (period) => {
    const indexes = indexesOf(period);
    expect(Math.abs(indexes.length - 10_000 / period)).toBeLessThan(3);
    expect(new Set(indexes.slice(0, 40).map((index) => index % 8)).size).toBe(8);
    expect(new Set(indexesOf(period + 1)).isSubsetOf(new Set(indexes))).toBe(true);
  },
);

it('the most expensive test still gets the first seed, or the first eight if it starts goroutines', () => {
  expect([indexesOf(1e6), indexesOf(1e6, true)]).toEqual([[0], [0, 1, 2, 3, 4, 5, 6, 7]]);
});
