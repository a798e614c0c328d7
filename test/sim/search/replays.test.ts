/** The shrinker and the explanation share their runs, end them early, and bound their events. */
import { describe, expect, it, vi } from 'vitest';
import { callback, type Nemesis, type Scenario, type Script } from '../../../sim/api/library.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { explained, explainedShrunk } from '../../../sim/report/explained_run.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { candidateResultOf, type CandidateResult } from '../../../sim/search/shrink/candidates.ts';
import { eventsOf } from '../../../sim/search/budget.ts';
import { caseOf, Replays, simulate } from '../../../sim/search/replays.ts';
import { shrink, type ShrinkOptions } from '../../../sim/search/shrink/shrink.ts';
import { withoutBaseline } from '../run/support.ts';

function* nemesis(faults: Nemesis): Script {
  yield* faults.sleep(2000);
  yield* faults.bounce(1, 100);
}

/** Logs `restarted` after a crash. `intervalMs` returns the time between two of its timers. */
function requestOf(given: Partial<Scenario>, intervalMs = (_isRestarted: boolean): number => 100) {
  const app = callback(
    ({ disk, after, log }) => {
      const isRestarted = disk.readText('mark') !== null;
      disk.write('mark', 'x');
      disk.sync('mark', () => undefined);
      if (isRestarted) log('restarted');
      const tick = (): unknown => after(intervalMs(isRestarted), tick);
      tick();
      return {};
    },
    { count: 1, eventsPerSecondMax: 1e9 },
  );
  const scenario = completeScenario({ machines: { app }, durationMs: 5000, nemesis, ...given }, 'a.ts');
  return { scenario, seed: '1' };
}

const neverRestarts: Partial<Scenario> = { always: { up: ({ logs }) => logs('restarted').length === 0 } };

/** Returns a request whose `check` fails after a restart, and the end of each run in which it was called. */
function counted(intervalMs?: (isRestarted: boolean) => number) {
  const ends: { crashes: number; nowMs: number }[] = [];
  const check: Scenario['check'] = ({ logs, summary: { crashes }, nowMs }) => {
    ends.push({ crashes, nowMs });
    return logs('restarted').length === 0;
  };
  return { request: requestOf({ check }, intervalMs), ends };
}

describe('sharing', () => {
  it('simulates no full run twice, except for the recording of the result', () => {
    const { request } = counted();
    const replays = new Replays(request, runScenario(request));
    const run = vi.spyOn(replays, 'run');
    const shrunk = shrink(request, { attempts: Infinity, replays, isExplained: true });
    expect(explainedShrunk(request, shrunk).info.explanation?.passing).toBeDefined();
    // A failed `check` may be a lack of progress, so the cases differ only in their faults.
    const schedules = run.mock.calls
      // A recording that is requested again is the same object.
      .filter((_, i) => run.mock.results.findIndex(({ value }) => value === run.mock.results[i]?.value) === i)
      .filter(([{ draftRecoveryMs }]) => draftRecoveryMs === undefined)
      .map(([{ faultSchedule, seed = '' }]) => JSON.stringify(faultSchedule) + seed);
    expect(schedules).toContain('[]1');
    const repeated = schedules.filter((each, i) => schedules.indexOf(each) < i);
    expect(repeated).toEqual([`${JSON.stringify(shrunk.after.faultSchedule)}1`]);
  });

  it('gives the explanation that new runs give', { tags: 'slow' }, () => {
    const request = requestOf(neverRestarts);
    const shrunk = shrink(request, { attempts: Infinity, isExplained: true });
    const { explanation } = explainedShrunk(request, shrunk).info;
    expect(explanation?.passing).toBeDefined();
    expect(explanation).toMatchObject(
      explained(request, shrunk.file).info.explanation ?? expect.unreachable(),
    );
  });
});

describe("an explanation's replay", () => {
  it('calls `check` only at the end', () => {
    const { request, ends } = counted();
    explained(request, runScenario(request));
    expect(ends.length).toBeGreaterThan(2);
    expect(new Set(ends.map(({ nowMs }) => nowMs)).size).toBe(1);
  });
});

describe('an event storm', () => {
  /** Unless it crashes first, this program has a billion events. */
  const app = callback(
    ({ disk, after, log }) => {
      if (disk.readText('mark') !== null) return (log('restarted'), {});
      disk.write('mark', 'x');
      disk.sync('mark', () => undefined);
      const storm = (): unknown => after(0.00001, storm);
      after(2050, storm);
      return {};
    },
    { count: 1, eventsPerSecondMax: 1e9 },
  );
  const stormy = requestOf({
    ...withoutBaseline,
    machines: { app },
    check: ({ logs }) => logs('restarted').length === 0,
  });

  it('ends a replay without a verdict, and one without faults later', { tags: 'long' }, () => {
    const file = runScenario(stormy);
    const replays = new Replays(stormy, file);
    const late = file.info.faultSchedule.map((each) => ({ ...each, atNs: each.atNs + 1e9 }));
    expect(
      [late, []].map((faultSchedule) => replays.run({ ...caseOf(file.info), faultSchedule }).outcome),
    ).toMatchObject([
      // The work is the events and the fixed cost of a run.
      { verdict: null, work: 250_001 + 1000 },
      { verdict: null, work: 5_000_001 + 1000 },
    ]);
  });

  it(
    'in the candidates ends the search at the same attempt, with or without threads',
    { tags: 'long' },
    () => {
      const ahead: ShrinkOptions['parallel'] = ({ target, replays }) => {
        const results = new Map<string, CandidateResult>();
        return {
          width: 2,
          start(candidates) {
            for (const each of candidates)
              results.set(
                JSON.stringify(each),
                candidateResultOf(simulate(stormy, each, replays.eventsMaxOf(each)), target),
              );
          },
          take: (candidate) => results.get(JSON.stringify(candidate)),
        };
      };
      const [one, three] = [() => undefined, ahead].map((parallel) => {
        const { after, tried, exhausted } = shrink(stormy, { attempts: 10, parallel });
        return { after, tried, exhausted };
      });
      expect(one?.tried).toBeLessThan(5);
      expect(one?.exhausted).toBe(false);
      expect(three).toEqual(one);
    },
  );

  it('in the control run is reported, and is not taken for a pass', { tags: 'long' }, () => {
    const shrunk = shrink(stormy, { attempts: Infinity });
    expect(shrunk).toMatchObject({ exhausted: true, withoutFaults: null });
    const { info } = explainedShrunk(stormy, shrunk);
    expect(info.explanation?.shrunk?.isMinimal).toBe(false);
  });

  it('in the failing run gets few attempts, and no explanation', { tags: 'long' }, () => {
    const { request, ends } = counted(() => 0.004);
    const shrunk = shrink(request, { attempts: 4 });
    expect(eventsOf(shrunk.file.info)).toBeGreaterThan(2_000_000);
    expect(shrunk.tried).toBe(1);
    ends.length = 0;
    expect(explainedShrunk(request, shrunk).info.explanation).toBeUndefined();
    expect(ends).toEqual([]);
  });

  it.each([
    [100, true],
    [0.03, false],
  ])(
    'with a timer every %d ms, is recorded with source lines: %s',
    { tags: 'slow' },
    (intervalMs, hasSources) => {
      const { request } = counted(() => intervalMs);
      const file = runScenario(request);
      expect(new Replays(request, file).record(file).file?.world.recorder).toMatchObject({ hasSources });
    },
  );
});
