/**
 * Tests the boundaries at which the default nemesis places its faults. The bounds are far from the expected
 * counts.
 */
import { beforeAll, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import type { ScheduledFault } from '../../../sim/faults/schedule.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { callback, type Machine } from '../../../sim/runtimes/callback/callback.ts';

/** Pings about 20 times as often as it saves. It logs its recovery only after a restart. */
function replica({ number, disk, after, send, log }: Machine): object {
  const every = (ms: number, work: () => void): unknown =>
    after(ms, () => {
      every(ms, work);
      work();
    });
  if (disk.read('id') !== null) log('recovering');
  disk.write('id', 'x');
  disk.sync('id', () => undefined);
  every(23, () => send(3 - number, 'ping'));
  every(500, () => {
    disk.write('snapshot', 'x');
    disk.sync('snapshot', () => undefined);
    send(3 - number, 'saved');
  });
  return {};
}

const scenario = withDefaults(
  {
    machines: { replica: callback(replica, { count: 2 }) },
    // These two choose their boundaries in other ways.
    nemesis: {
      faults: ['crash', 'kill', 'stop', 'pause', 'partition'],
      strategies: ['!storm', '!rare-moment'],
    },
    durationMs: 10_000,
    recoveryMs: 0,
  },
  'aim',
);

let faults: ScheduledFault[] = [];
beforeAll(() => {
  faults = Array.from(
    { length: 60 },
    (_, seed) => runScenario({ scenario, seed: String(seed) }).info.faultSchedule,
  ).flat();
});

const count = (selects: (fault: ScheduledFault) => boolean): number => faults.filter(selects).length;

it('triggers every kind of interruption at a boundary', () => {
  const triggered = new Set(faults.flatMap(({ kind, trigger }) => (trigger === undefined ? [] : kind)));
  expect([...triggered].toSorted()).toEqual(['crash', 'kill', 'partition', 'pause', 'stop']);
});

it('hits a rare message far more often than its share of the traffic', () => {
  const sends = (text: string): number =>
    count(({ kind, trigger }) => kind !== 'crash' && trigger?.kind === 'send' && trigger.text === text);
  expect(sends('saved')).toBeGreaterThan(sends('ping') / 5);
});

it('cuts the power after an output that precedes its fsync', { tags: 'slow' }, () => {
  const only = { ...scenario, nemesis: { strategies: ['missing-sync'] } };
  const crashes = ['1', '2', '3']
    .flatMap((seed) => runScenario({ scenario: only, seed }).info.faultSchedule)
    .filter(({ kind }) => kind === 'crash');
  expect(new Set(crashes.map(({ trigger }) => trigger?.text))).toEqual(new Set(['saved']));
});

it('hits another machine than the one at the boundary', () => {
  expect(
    count((each) => each.kind === 'kill' && (each.trigger?.machine ?? each.member) !== each.member),
  ).toBeGreaterThan(0);
});

it('hits a machine during its recovery, and during its first start', () => {
  expect(count(({ trigger }) => trigger?.text === 'recovering')).toBeGreaterThan(10);
  expect(count(({ atNs, trigger }) => atNs < 100 * nsPerMs && trigger?.target === 'id')).toBeGreaterThan(0);
});

it('replays exactly', { tags: 'slow' }, () => {
  for (let seed = 0; seed < 15; seed++) {
    const { faultSchedule, digest } = runScenario({ scenario, seed: String(seed) }).info;
    expect(runScenario({ scenario, seed: String(seed), faultSchedule }).info.digest).toBe(digest);
  }
});
