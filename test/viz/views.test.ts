import { describe, expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { withDefaults } from '../../sim/load/scenario_schema.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import { callback } from '../../sim/runtimes/callback/callback.ts';
import type { MachineView } from '../../sim/trace/machine_view.ts';
import { Session } from '../../viz/drawing/session.ts';
import { becomes, event, injected, nsOf } from '../../viz/lessons/lesson.ts';
import type { RunModel } from '../../viz/model/run_model.ts';
import { networkAt } from '../../viz/model/sides.ts';
import { ViewHistory } from '../../viz/model/view_history.ts';
import { remainingMs } from '../../viz/model/views.ts';
import { showViolation } from '../../viz/panels/violation_panel.ts';
import { explained, runWithViews } from '../../viz/worker/requests.ts';
import { modelOf } from './page_model.ts';
import { sample } from '../support/runs.ts';

function requestOf(name: string, more: Partial<RunRequest> = {}): RunRequest {
  const scenario = findScenario(name);
  if (scenario === undefined) throw new Error(`there is no scenario ${name}`);
  return { scenario, seed: '1', bugs: [], ...more };
}

function modelWithViews(request: RunRequest): RunModel {
  const { file, views } = runWithViews(request);
  return { ...modelOf(file), views: new ViewHistory(views) };
}

describe('the views of machines', () => {
  it.each(
    sample(['recorded-majority-crash', 'lesson-lease-expiry', 'lesson-cut-redis'], (name) =>
      name.startsWith('lesson-'),
    ),
  )('do not change a run of %s', { tags: 'slow' }, (name) => {
    const request = requestOf(name, { durationMs: 2500 });
    const { file, views } = runWithViews(request);
    expect(views.length).toBeGreaterThan(0);
    expect(file.info.digest).toBe(runScenario(request).info.digest);
  });

  it(
    'have etcd’s real election timers: they differ, and the first runs out when its member campaigns',
    { tags: 'slow' },
    () => {
      const run = modelWithViews(requestOf('lesson-leaders-die', { durationMs: 2500 }));
      const campaign = becomes('candidate')(run, -1);
      const atNs = nsOf(run, campaign) - 1;
      const left = run.members.map(({ id }) => {
        const timer = run.views?.at(id, atNs)?.view.timer;
        return timer === undefined ? Number.NaN : remainingMs(run, id, timer, atNs);
      });
      expect(left[(run.trace.lanes[campaign] as number) - 1]).toBeCloseTo(0, 2);
      expect(new Set(left.map(Math.round)).size).toBe(5);
    },
  );

  const ownProtocol = (inspect: () => MachineView): RunRequest => {
    const machines = {
      first: callback(() => ({}), { count: 1 }),
      own: callback(() => ({ inspect }), { count: 2 }),
    };
    return {
      scenario: withDefaults({ machines, durationMs: 200, *nemesis() {} }, 'own'),
      seed: '1',
      bugs: [],
    };
  };

  it('of a callback program name members by their number in the whole run', () => {
    const { views } = runWithViews(ownProtocol(() => ({ suspicions: [{ member: 2, state: 'dead' }] })));
    expect(views.map(({ view }) => view.suspicions?.[0]?.member)).toEqual([3, 3]);
  });

  it('are validated when the viewer records them, and are not computed otherwise', () => {
    const request = ownProtocol(() => ({ timer: { startMs: 0 } }) as MachineView);
    expect(() => runWithViews(request)).toThrow(/own-\d: inspect\(\).*endMs/s);
    expect(runScenario(request).info.verdict.violations).toEqual([]);
  });
});

it("the views of the Redis model show the sentinel that won the failover's vote", { tags: 'slow' }, () => {
  const { machines, views, durationNs } = modelWithViews(requestOf('lesson-cut-redis'));
  const viewsAt = (atNs: number) => machines.map(({ id }) => views?.at(id, atNs)?.view ?? {});
  expect(viewsAt(1e9).map(({ monitor, votes }) => [monitor, votes])).toEqual(
    machines.map(() => ['Sentinel', undefined]),
  );
  expect(viewsAt(durationNs).flatMap(({ votes }) => votes?.granted ?? [])).toEqual([2]);
});

describe('the sides of a partition', () => {
  const sidesAt = (name: string, durationMs: number): unknown => {
    const run = modelOf(runScenario(requestOf(name, { durationMs })));
    expect(networkAt(run, nsOf(run, event('boot')(run, -1))).sides).toHaveLength(1);
    return networkAt(run, nsOf(run, injected('partition')(run, -1))).sides;
  };

  it('include a client that is cut off with a machine', () => {
    expect(sidesAt('lesson-cut-redis', 5100)).toEqual([
      { machines: [1], clients: [4] },
      { machines: [2, 3], clients: [5] },
    ]);
  });

  it('give a client that reaches no machine a side of its own', { tags: 'slow' }, () => {
    expect(sidesAt('lesson-transfer-etcd', 4100)).toEqual([
      { machines: [], clients: [4] },
      { machines: [1, 2, 3], clients: [5] },
    ]);
  });
});

it('"Show it" fits the window to a short chain of causes', { tags: 'slow' }, () => {
  const request = requestOf('bug-respond-before-fsync', { bugs: ['respond-before-fsync'], durationMs: 1300 });
  const session = new Session(modelOf(explained(request, runScenario(request))));
  showViolation(session, 0);
  const { startNs, endNs } = session.window;
  const timesNs = session.model.info.explanation?.steps.map(({ atNs }) => atNs) ?? [];
  const [firstNs, lastNs] = [Math.min(...timesNs), Math.max(...timesNs)];
  expect([startNs < firstNs, lastNs < endNs]).toEqual([true, true]);
  expect((lastNs - firstNs) / (endNs - startNs)).toBeGreaterThan(0.5);
});
