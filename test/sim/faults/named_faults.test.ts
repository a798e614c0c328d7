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

type Step = (nemesis: EtcdNemesis) => unknown;

interface Example {
  readonly inject: Step;
  /** The steps around the fault that it needs in order to show an effect. The control run has them too. */
  readonly before?: Step;
  readonly after?: Step;
  /** Set if it needs a program. fault_replay.long.test.ts shows its effect on one. */
  readonly onEtcd?: 'error' | 'note' | 'recorded';
}

const crash: Step = (n) => n.crash(2);
const restart: Step = (n) => n.restart(2);
const hold: Step = (n) => n.hold([1], [2]);

/** n1 leads, and n3's log is corrupt. The fault atlas would therefore allow no damage to n2. */
const examples: Record<FaultAction['kind'], Example> = {
  crash: { inject: crash },
  restart: { before: (n) => [n.crash(2), n.wipeDisk(2)], inject: restart },
  pause: { inject: (n) => n.pause(2) },
  resume: { before: (n) => n.pause(2), inject: (n) => n.resume(2) },
  stop: { inject: (n) => n.stop(2) },
  kill: { inject: (n) => n.kill(2) },
  upgrade: { inject: (n) => n.upgrade(2, 'v2'), onEtcd: 'error' },
  preempt: { inject: (n) => n.preempt(2), onEtcd: 'error' },
  partition: { inject: (n) => n.isolate(2) },
  hold: { inject: hold },
  letThrough: { before: hold, inject: (n) => n.letThrough([1], [2]) },
  release: { before: hold, inject: (n) => n.release([1], [2]) },
  heal: { before: hold, inject: (n) => n.heal() },
  links: { inject: (n) => n.links({ lossPer10k: 5000 }) },
  link: { inject: (n) => n.link([1], [2], { delayMinMs: 30 }) },
  clog: { inject: (n) => n.clog([1], [2], 200) },
  tcpReset: { inject: (n) => n.resetConnections([1], [2]), onEtcd: 'note' },
  tcpClose: { inject: (n) => n.closeConnections([1], [2]), onEtcd: 'note' },
  tcpStall: { inject: (n) => n.stallConnections([1], [2]), onEtcd: 'note' },
  tcpBlackhole: { inject: (n) => n.blackholeConnections([1], [2]), onEtcd: 'note' },
  tcpForget: { inject: (n) => n.forgetConnections([1], [2]), onEtcd: 'note' },
  tcpSegmentation: { inject: (n) => n.segmentation([2], 'split'), onEtcd: 'recorded' },
  dns: { inject: (n) => n.dns([2], 'slow'), onEtcd: 'recorded' },
  clockDrift: { inject: (n) => n.clockDrift(1, 200_000) },
  clockFreeze: { inject: (n) => n.freezeClock(1) },
  clockThaw: { before: (n) => n.freezeClock(1), inject: (n) => n.thawClock(1) },
  // The members read no wall clock. recipes.test.ts shows the effect.
  clockStep: { inject: (n) => n.clockStep(2, 1000), onEtcd: 'recorded' },
  disk: {
    inject: (n) => n.inject({ kind: 'disk', member: 2, syncMinNs: 1, syncMeanNs: 0, lyingSync: true }),
  },
  diskFaults: { inject: (n) => n.diskFaults(2, { lyingSync: true }) },
  diskStall: { inject: (n) => n.stallDisk(2) },
  diskRelease: { before: (n) => n.stallDisk(2), inject: (n) => n.releaseDisk(2) },
  diskRot: { before: crash, inject: (n) => n.rotDisk(2), after: restart },
  diskSwap: { before: (n) => n.crash('etcd'), inject: (n) => n.swapDisks(1, 2), after: restart },
  diskWipe: { before: crash, inject: (n) => n.wipeDisk(2), after: restart },
  extendFaults: { inject: (n) => n.extendFaults(60_000, 'slow') },
  shortenFaults: { inject: (n) => n.shortenFaults(1000) },
  note: { inject: (n) => n.note('now') },
  goal: { inject: (n) => n.reached('the goal') },
  failpoint: { inject: (n) => n.failpoint(2, 'raftBeforeSave') },
  disarm: { before: (n) => n.failpoint(2, 'raftBeforeSave', 40), inject: (n) => n.disarmFailpoints([2]) },
  admin: { inject: (n) => n.sendAdmin('moveLeader', 2, 1) },
  flood: { inject: (n) => n.flood(2, 3) },
  switchBug: { before: crash, inject: (n) => n.version(2, ['respond-before-fsync']), after: restart },
  repeat: { inject: (n) => n.repeat([1], [2], 'MsgApp') },
  forge: { inject: (n) => n.forge(1, 2, 'MsgApp', { reaches: 3 }) },
  slowClient: {
    before: (n) => n.call(1, { kind: 'watch', key: 'key0' }),
    inject: (n) => n.slowClient(1, true),
  },
  call: { inject: (n) => n.call(1, { kind: 'put', key: 'a', value: 'b' }) },
  hostile: { inject: (n) => n.sendHostile(1, 3) },
  deafClient: { inject: (n) => n.deafClient(1) },
  vanish: { before: (n) => n.partitionClient(1), inject: (n) => n.vanish(1), after: (n) => n.heal() },
  comeBack: {
    before: (n) => n.partitionClient(1),
    inject: (n) => [n.vanish(1), n.comeBack(1), n.call(1, { kind: 'put', key: 'a', value: 'b' })],
  },
  maintain: { inject: (n) => n.inject({ kind: 'maintain', member: 2, task: 'compact' }) },
  restoreSnapshot: {
    before: (n) => n.inject({ kind: 'maintain', member: 1, task: 'saveSnapshot' }),
    inject: (n) => n.inject({ kind: 'restoreSnapshot', bumpRevision: 0 }),
  },
  forceNewCluster: { inject: (n) => n.inject({ kind: 'forceNewCluster', member: 2 }) },
};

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

it.each(['kill', 'stop', 'pause'] as const)('a %s keeps a starting member from running', (signal) => {
  const indexes: number[] = [];
  const { info } = runScript(function* (nemesis) {
    yield* nemesis.bounce(2, 0);
    nemesis[signal](2);
    yield* nemesis.sleep(300);
    indexes.push(nemesis.commitIndex(2));
  });
  expect([indexes, info.verdict.passed]).toEqual([[0], true]);
});

it('suspend freezes the clock of a member that is paused already', () => {
  const file = runScript(function* (nemesis) {
    nemesis.pause(2);
    yield* nemesis.sleep(1);
    nemesis.suspend(2);
  });
  expect(kindsOf(file)).toEqual(['pause', 'clockFreeze']);
});

it("a user's script that outlasts the fault phase gets a note", () => {
  const scenario = { ...scenarioWith((nemesis) => nemesis.sleep(60_000)), rejectsVacuousPass: true };
  expect(runScenario({ scenario, seed: '1' }).info.warnings).toMatchObject([
    { messageId: 'nemesis/unfinished-script' },
  ]);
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

  it('does not hide an earlier failure', () => {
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

  it('is an error in a fork, whereas an intolerable one is injected', () => {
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
