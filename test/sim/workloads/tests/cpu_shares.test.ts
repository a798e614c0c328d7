import { expect, it } from 'vitest';
import { findExpensiveTests } from '../../../../sim/workloads/tests/cpu_shares.ts';

const times = (count: number, cpuMs: number): number[] => Array.from({ length: count }, () => cpuMs);

it.for([
  { suite: 'cheap tests', cpuMs: [0, 1, 40], periods: [] },
  { suite: 'one test', cpuMs: [5000], periods: [] },
  { suite: 'tests of a similar cost', cpuMs: [1000, 2000, 4000], periods: [] },
  { suite: 'many cheap tests that outweigh a large one', cpuMs: [...times(100, 20), 5000], periods: [] },
  { suite: 'a slow TestMain', outsideMs: 400, cpuMs: [1, 600], periods: [] },
  { suite: 'one outlier', cpuMs: [600, 1], periods: [25] },
  { suite: 'equal outliers', cpuMs: [1, ...times(3, 600)], periods: [25, 25, 25] },
  { suite: 'outliers of several sizes', cpuMs: [1, 100, 1000, 100_000], periods: [5, 25, 125] },
])('a suite with $suite has the periods $periods', ({ outsideMs = 0, cpuMs, periods }) => {
  const work = [outsideMs, ...cpuMs].map((ms, at) => ({
    file: './',
    name: at === 0 ? '' : `Test${at}`,
    cpuMs: ms,
    isConcurrent: false,
  }));
  expect(findExpensiveTests(work).map(({ period }) => period)).toEqual(periods);
});
