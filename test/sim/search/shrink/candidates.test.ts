import { describe, expect, it } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { patienceFor, workOf } from '../../../../sim/search/budget.ts';
import { Replays } from '../../../../sim/search/replays.ts';
import { Search } from '../../../../sim/search/shrink/candidates.ts';
import type { Violation } from '../../../../sim/trace/violation.ts';
import { alwaysFailing } from './tiny.ts';

describe('a search whose attempts gain little', { tags: 'slow' }, () => {
  const request = { scenario: completeScenario(alwaysFailing, 'a.ts'), seed: '1', members: 3 };
  const attempts = 500;

  /** Each attempt shortens the run by 1 ms, and is charged a quarter of the patience. */
  function searchOf(stopsEarly: boolean) {
    const file = runScenario(request);
    const replays = new Replays(request, file);
    const simulate = replays.run.bind(replays);
    replays.run = (runCase) => {
      const replay = simulate(runCase);
      return { ...replay, outcome: { ...replay.outcome, work: patienceFor(file) / 4 } };
    };
    expect(patienceFor(file)).toBeGreaterThanOrEqual(40 * workOf(file));
    const violation = file.info.verdict.violations[0] as Violation;
    const search = new Search(replays, violation, { attempts, stopsEarly });
    search.spendOn('simplifying');
    const trim = (count: number): boolean[] =>
      Array.from({ length: count }, () =>
        search.attempt({ ...search.current, durationMs: search.current.durationMs - 1 }),
      );
    return { search, trim };
  }

  it('stops simplifying, and still tries to remove faults', () => {
    const { search, trim } = searchOf(true);
    expect(trim(5)).toEqual([true, true, true, true, false]);
    search.spendOn('confirmingFaults');
    expect(trim(5)).not.toContain(false);
  });

  it('goes on after a real gain', () => {
    const { search, trim } = searchOf(true);
    trim(3);
    expect(search.attempt({ ...search.current, members: 2 })).toBe(true);
    expect(trim(5)).toEqual([true, true, true, true, false]);
  });

  it('uses all its attempts by default', () => {
    expect(searchOf(false).trim(5)).not.toContain(false);
  });
});
