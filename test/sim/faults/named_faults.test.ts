/** A fault that the user names is injected, or the run says why it is not. */
import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { defaultNemesis } from '../../../sim/faults/strategies/default_nemesis.ts';
import { ImpossibleFault } from '../../../sim/faults/fault.ts';
import type { FaultAction } from '../../../sim/faults/schedule.ts';
import { isUsageError } from '../../../sim/base/usage_error.ts';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import type { CompleteScenario } from '../../../sim/run/scenario/scenario.ts';
import { forkRun } from '../../../sim/search/fork.ts';
import { builtInFaults } from '../../../sim/services/etcd/faults/index.ts';
import { etcd, type EtcdNemesis } from '../../../sim/services/etcd/service.ts';
import { Kind } from '../../../sim/trace/kinds.ts';
import type { Script } from '../../../sim/world/script.ts';
import { kindsOf, scenarioWith } from '../services/etcd/fault_scenario.ts';
import { type Example, examples, type Step } from './examples.ts';

/** Runs the fault phase. Returns what became of the fault, and all events other than faults. */
function play(kind: string, { before, inject, after }: Example) {
  let isRecorded = false;
  const scenario = scenarioWith(
    function* (nemesis) {
      yield* nemesis.moveLeader(1);
      yield* nemesis.sleep(200);
      nemesis.rotDisk(3);
      before?.(nemesis);
      yield* nemesis.sleep(200);
      const { record } = nemesis.internals;
      const { length } = record;
      inject(nemesis);
      isRecorded = record.slice(length).some((each) => each.kind === kind);
      after?.(nemesis);
    },
    { durationMs: 4000, sometimes: { 'the goal': 'reported' } },
  );
  const run = openRun({ scenario, seed: '1' });
  try {
    run.runUntil(Infinity);
  } catch (error) {
    if (isUsageError(error)) return { result: 'error' };
    throw error;
  }
  const { kinds, timesNs, length } = run.trace;
  const hasNote = run.infoSoFar().warnings?.some((each) => each.kind === 'leftOut') === true;
  return {
    result: isRecorded ? 'recorded' : hasNote ? 'note' : 'silent',
    events: timesNs
      .slice(0, length)
      .filter((_, row) => kinds[row] !== Kind.fault)
      .join(),
  };
}

describe.each(builtInFaults.all.map(({ kind }) => kind))('a scripted %s', { tags: 'slow' }, (kind) => {
  const example = examples[kind as FaultAction['kind']];

  it('takes effect or is reported', () => {
    const { result, events } = play(kind, example);
    expect(result).toBe(example.onEtcd ?? 'recorded');
    if (example.onEtcd === undefined)
      expect(events === play(kind, { ...example, inject() {} }).events).toBe(false);
  });

  // A repair without a fault to repair needs no report.
  if (!['resume', 'clockThaw', 'diskRelease', 'disarm'].includes(kind))
    it('is not dropped silently while all members are down', () => {
      expect(play(kind, { before: (n) => n.crash('etcd'), inject: example.inject }).result).not.toBe(
        'silent',
      );
    });
});

const runScript = (script: (nemesis: EtcdNemesis) => Script) =>
  runScenario({ scenario: scenarioWith(script), seed: '1' });

it.each(['kill', 'stop', 'pause'] as const)(
  'a %s keeps a starting member from running',
  { tags: 'slow' },
  (signal) => {
    const indexes: number[] = [];
    const { info } = runScript(function* (nemesis) {
      yield* nemesis.bounce(2, 0);
      nemesis[signal](2);
      yield* nemesis.sleep(300);
      indexes.push(nemesis.commitIndex(2));
    });
    expect([indexes, info.verdict.passed]).toEqual([[0], true]);
  },
);

it('suspend freezes the clock of a member that is paused already', () => {
  const file = runScript(function* (nemesis) {
    nemesis.pause(2);
    yield* nemesis.sleep(1);
    nemesis.suspend(2);
  });
  expect(kindsOf(file)).toEqual(['pause', 'clockFreeze']);
});

describe('an impossible fault', () => {
  it.each<[string, Step]>([
    ['n2 is using its disk', (n) => n.wipeDisk(2)],
    ['n3 is using its disk', (n) => [n.crash(2), n.swapDisks(2, 3)]],
    ['n2 has no durable data there', (n) => n.rotDisk(2, { file: 'missing' })],
    ['at least two groups', (n) => n.partition([1, 2])],
    ['n2 is not running', (n) => [n.crash(2), n.suspend(2)]],
    ['n2 is not accepting requests', (n) => [n.crash(2), n.flood(2, 1)]],
    ['with the effect sleep', (n) => n.failpoint(2, 'raftBeforeSave', 0, { sleepMs: 5 })],
  ])('is an error with its reason: %s', (reason, inject) => {
    expect(() =>
      runScript(function* (nemesis) {
        yield* nemesis.sleep(1);
        inject(nemesis);
      }),
    ).toThrow(reason);
  });

  it('is skipped within ifPossible, and only there', () => {
    const file = runScript(function* (nemesis) {
      yield* nemesis.sleep(1);
      expect(nemesis.ifPossible(() => nemesis.wipeDisk(2))).toBe(false);
      nemesis.ifPossible(() => nemesis.diskFaults(2, { lyingSync: true }));
      expect(() => nemesis.wipeDisk(2)).toThrow(ImpossibleFault);
    });
    expect([kindsOf(file), file.info.warnings]).toEqual([['diskFaults'], undefined]);
  });

  it('does not hide an earlier failure', { tags: 'slow' }, () => {
    const scenario = scenarioWith(
      function* (nemesis) {
        yield* nemesis.sleep(200);
        nemesis.wipeDisk(2);
      },
      {
        always: { leaderless: ({ services }) => services.etcd.leader === 0 },
      },
    );
    const { verdict, warnings } = runScenario({ scenario, seed: '1' }).info;
    expect([verdict.violations[0]?.id, warnings?.[0]?.kind]).toEqual(['always/leaderless', 'leftOut']);
  });

  const [atNs, wipe] = [2000 * nsPerMs, { kind: 'diskWipe', member: 2 } as const];
  const lie = { kind: 'diskFaults', member: 2, faults: { lyingSync: true } } as const;

  it('is an error in a fork, whereas an intolerable one is injected', { tags: 'slow' }, () => {
    const request = { scenario: scenarioWith(function* () {}), seed: '1' };
    const fork = (action: FaultAction) =>
      forkRun(request, [], { atNs, rest: 'nothing', faultSchedule: [{ atNs, ...action }] });
    expect(() => fork(wipe)).toThrow(ImpossibleFault);
    expect(kindsOf(fork(lie))).toEqual(['diskFaults']);
  });
});

describe('the fault atlas limits', { tags: 'slow' }, () => {
  it('a built-in script, also in a copy of its scenario', () => {
    const scenario = { ...findScenario('lying-fsync'), durationMs: 5000 } as CompleteScenario;
    const lies = (members: number) =>
      runScenario({ scenario, seed: '1', members }).info.faultSchedule.some(
        (fault) => fault.kind === 'diskFaults' && fault.faults.lyingSync === true,
      );
    expect([lies(4), lies(3)]).toEqual([true, false]);
  });

  it('the default nemesis within a script', () => {
    const fills = (members: number): boolean => {
      const scenario = scenarioWith(defaultNemesis({ faults: ['fullDisk'] }), {
        machines: { etcd: etcd({ members }) },
        durationMs: 10_000,
      });
      return kindsOf(runScenario({ scenario, seed: '1' })).includes('diskFaults');
    };
    expect([fills(3), fills(2)]).toEqual([true, false]);
  });
});
