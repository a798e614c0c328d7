import { expect, it } from 'vitest';
import { runScenario } from '../../../../sim/run/run.ts';
import type { ScheduledFault } from '../../../../sim/faults/schedule.ts';
import type { RunFile } from '../../../../sim/trace/codec.ts';
import { expectExactReplay, scenarioWith } from './fault_scenario.ts';
import { etcd, withEtcdOptions } from '../../../../sim/services/etcd/service.ts';

it('triggered faults are drawn from the seed and replayed like any other fault', { tags: 'slow' }, () => {
  const calm = scenarioWith(function* () {
    // The nemesis does nothing, so every fault in the run is a triggered fault.
  });
  const scenario = withEtcdOptions(calm, { triggeredFaults: true });
  const runs = ['1', '2', '3', '4'].map((seed) => runScenario({ scenario, seed }));
  const hasCrash = ({ info }: RunFile): boolean => info.faultSchedule.some(({ kind }) => kind === 'crash');
  while (runs.length < 30 && !runs.some(hasCrash))
    runs.push(runScenario({ scenario, seed: String(runs.length + 1) }));
  for (const { info } of runs) expect(info.verdict.violations, `seed ${info.seed}`).toEqual([]);
  const crashed = runs.find(hasCrash);
  if (crashed === undefined) throw new Error('no run had a triggered crash');
  expectExactReplay(scenario, crashed);
  expect(runScenario({ scenario: calm, seed: crashed.info.seed }).info.faultSchedule).toEqual([]);
});

it("in some runs a follower's unwritten log tail is replaced", { tags: 'long' }, () => {
  const calm = scenarioWith(function* () {}, {
    machines: { etcd: etcd({ members: 5 }) },
    durationMs: 8000,
    clients: 1,
  });
  const isReplaced = (seed: number): boolean =>
    runScenario({
      scenario: withEtcdOptions(calm, { triggeredFaults: true }),
      seed: String(seed),
    }).trace.strings.some((line) => line.startsWith('truncate the unstable entries'));
  expect(Array.from({ length: 30 }, (_, at) => at + 1).some(isReplaced)).toBe(true);
});

it.each([
  [
    'a backend that syncs slowly',
    (each: ScheduledFault) => each.kind === 'disk' && each.under === 'member/snap',
  ],
  ['a new term', (each: ScheduledFault) => each.kind === 'diskStall'],
])('in some runs a snapshot coincides with %s', { tags: 'long' }, (_what, matches) => {
  const machines = { etcd: etcd({ snapshotCount: 20, catchUpEntries: 1, triggeredFaults: true }) };
  const calm = scenarioWith(function* () {}, { durationMs: 8000, clients: 1, machines });
  const hasFault = (seed: number): boolean =>
    runScenario({ scenario: calm, seed: String(seed) }).info.faultSchedule.some(matches);
  expect(Array.from({ length: 30 }, (_, at) => at + 1).some(hasFault)).toBe(true);
});

it.each([
  ['a member is stopped gracefully', (each: ScheduledFault) => each.kind === 'stop'],
  ['responses are lost', (each: ScheduledFault) => each.kind === 'partition' && each.to.join() === '4'],
  [
    'a follower is partitioned while no client writes',
    (each: ScheduledFault) => each.kind === 'partition' && each.from.join() === '4',
  ],
])('in some runs %s', { tags: 'long' }, (_what, matches) => {
  const calm = scenarioWith(function* () {}, {
    durationMs: 6000,
    clients: 1,
    machines: { etcd: etcd({ triggeredFaults: true }) },
  });
  const hasFault = (seed: number): boolean =>
    runScenario({ scenario: calm, seed: String(seed) }).info.faultSchedule.some(matches);
  expect(Array.from({ length: 60 }, (_, at) => at + 1).some(hasFault)).toBe(true);
});

it.each(['member/wal/', '/member/wal', './member', ''])(
  '"%s" is rejected as the folder of slowDisk',
  (under) => {
    const scenario = scenarioWith(function* (nemesis) {
      yield* nemesis.sleep(1);
      nemesis.slowDisk(1, { syncMinMs: 1, syncMeanMs: 1, under });
    });
    expect(() => runScenario({ scenario, seed: '1' })).toThrow(/under.*a folder such as "data\/log"/);
  },
);
