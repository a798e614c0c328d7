import { expect, it } from 'vitest';
import { isDecided, missedGoalsAfter } from '../../fleet/goals.ts';

/** Returns the reasons of a range whose batches have four seeds each, and reach the goal as `reaches` says. */
function reasonsAfter(reaches: readonly boolean[], goalRuns = 10): string[] {
  let reasons;
  for (const isReached of reaches) {
    const result = isReached ? { reached: ['g'], missed: [] } : { reached: [], missed: ['g'] };
    reasons = missedGoalsAfter(reasons, {
      scenario: 's',
      goalRuns,
      results: [result, result, result, result],
    });
  }
  return (reasons ?? []).filter(isDecided).map(({ message }) => message);
}

it('a goal fails a range once its batches together have missed it in enough seeds', () => {
  expect(reasonsAfter([false, false])).toEqual([]);
  expect(reasonsAfter([false, false, false])).toEqual(['s never reached this goal in 12 runs: g']);
  expect(reasonsAfter([false, false, false], 0)).toEqual([]);
});

it('a goal that any batch has reached stays reached', () => {
  expect(reasonsAfter([true, false, false, false])).toEqual([]);
  expect(reasonsAfter([false, false, false, true, false, false, false])).toEqual([]);
});
