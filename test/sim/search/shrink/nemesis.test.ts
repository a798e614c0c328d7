/** The shrinker plays the last strategies of the default nemesis alone. */
import { describe, expect, it } from 'vitest';
import { callback, defaultNemesis, none, type Scenario } from '../../../../sim/api/library.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { type RunRequest, runScenario } from '../../../../sim/run/run.ts';
import { caseOf, Replays, requestOfCase } from '../../../../sim/search/replays.ts';
import { Search, type SearchOptions } from '../../../../sim/search/shrink/candidates.ts';
import { groupsOf } from '../../../../sim/search/shrink/shrink_faults.ts';
import { playLastStrategies } from '../../../../sim/search/shrink/shrink_nemesis.ts';

const options = { faults: ['kill'], strategies: ['outage'] } as const;

/** Fails at its end if the program has restarted. */
function requestWith(nemesis: Scenario['nemesis']): RunRequest {
  const worker = callback(
    ({ disk, log }) => {
      if (disk.readText('started')) log('restarted');
      disk.write('started', 'yes');
      return {};
    },
    { count: 1 },
  );
  const scenario: Scenario = {
    name: 'restarts',
    machines: { worker },
    durationMs: 60_000,
    ...(nemesis && { nemesis }),
    check: ({ logs }) => none(logs('restarted').slice(-1)),
  };
  return { scenario: completeScenario(scenario, 'restarts'), seed: '1' };
}

function play(request: RunRequest, searchOptions: SearchOptions = {}) {
  const original = runScenario(request);
  expect(groupsOf({ file: original }, request).length).toBeGreaterThanOrEqual(5);
  const violation = original.info.verdict.violations[0] ?? expect.unreachable();
  const search = new Search(new Replays(request, original), violation, searchOptions);
  search.draftRecoveryMs = 1000;
  const isPlay = playLastStrategies(search, request);
  search.verify();
  return { original, search, isPlay };
}

describe('a single play', { tags: 'slow' }, () => {
  it('replaces the schedule with a short one, which fails in a full replay', () => {
    const request = requestWith(options);
    const { original, search, isPlay } = play(request);
    expect(original.info.faultStrategies?.[0]).toBe('outage');
    expect([isPlay, search.accepted]).toEqual([true, 1]);
    expect(search.current.faultSchedule.map(({ kind }) => kind)).toEqual(['kill', 'restart']);
    expect(search.current.durationMs).toBeLessThan(20_000);
    expect(search.best.info.faultStrategies).toEqual(['outage', 'outage']);
    expect(runScenario(requestOfCase(request, search.current)).info.digest).toBe(search.best.info.digest);
  });

  it('takes the strategies of a replay from its trace', () => {
    const request = requestWith(options);
    const { info: recorded } = runScenario(request);
    const replay = requestOfCase(request, caseOf(recorded));
    expect(play(replay).isPlay).toBe(false);
    expect(play(replay, { recorded }).search.current).toEqual(play(request).search.current);
  });

  it('does not take the place of a script', () => {
    expect(play(requestWith(defaultNemesis(options))).search.tried).toBe(0);
  });
});
