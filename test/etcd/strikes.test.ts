import { expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { expectSameAgain, troubled } from './one_trouble.ts';
import { etcd, withEtcdOptions } from '../../sim/services/etcd/service.ts';

it('faults follow what members do, from the seed, and are replayed as every other fault is', () => {
  const calm = troubled(function* () {
    // All that happens is a strike's.
  });
  const scenario = withEtcdOptions(calm, { triggeredFaults: true });
  const runs = ['1', '2', '3', '4'].map((seed) => runScenario({ scenario, seed }));
  const hasCrash = ({ info }: RunFile): boolean => info.faultSchedule.some(({ kind }) => kind === 'crash');
  while (runs.length < 30 && !runs.some(hasCrash))
    runs.push(runScenario({ scenario, seed: String(runs.length + 1) }));
  for (const { info } of runs) expect(info.verdict.violations, `seed ${info.seed}`).toEqual([]);
  const struck = runs.find(hasCrash);
  if (struck === undefined) throw new Error('no run was struck');
  expectSameAgain(scenario, struck);
  expect(runScenario({ scenario: calm, seed: struck.info.seed }).info.faultSchedule).toEqual([]);
});

it('in some runs the end of what a follower is writing is replaced', () => {
  const calm = troubled(function* () {}, {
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
])('in some runs snapshots meet %s', (_what, isIt) => {
  const machines = { etcd: etcd({ snapshotCount: 20, catchUpEntries: 1, triggeredFaults: true }) };
  const calm = troubled(function* () {}, { durationMs: 8000, clients: 1, machines });
  const isStruck = (seed: number): boolean =>
    runScenario({ scenario: calm, seed: String(seed) }).info.faultSchedule.some(isIt);
  expect(Array.from({ length: 30 }, (_, at) => at + 1).some(isStruck)).toBe(true);
});

it.each([
  ['a member is asked to end', (each: ScheduledFault) => each.kind === 'stop'],
  ['answers are lost', (each: ScheduledFault) => each.kind === 'cut' && each.to.join() === '4'],
  [
    'nobody writes while a follower doubts',
    (each: ScheduledFault) => each.kind === 'cut' && each.from.join() === '4',
  ],
])('in some runs %s', (_what, isIt) => {
  const calm = troubled(function* () {}, {
    durationMs: 6000,
    clients: 1,
    machines: { etcd: etcd({ triggeredFaults: true }) },
  });
  const isStruck = (seed: number): boolean =>
    runScenario({ scenario: calm, seed: String(seed) }).info.faultSchedule.some(isIt);
  expect(Array.from({ length: 60 }, (_, at) => at + 1).some(isStruck)).toBe(true);
});

it.each(['member/wal/', '/member/wal', './member', ''])('"%s" is refused as a slow folder', (under) => {
  const scenario = troubled(function* (story) {
    yield* story.sleep(1);
    story.slowDisk(1, { syncMinMs: 1, syncMeanMs: 1, under });
  });
  expect(() => runScenario({ scenario, seed: '1' })).toThrow(/under.*a folder such as "data\/log"/);
});
