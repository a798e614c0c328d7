import { describe, expect, it } from 'vitest';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdNemesis, EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import type { RunFile } from '../../../../sim/trace/codec.ts';
import { describeEvent } from '../../../../sim/trace/json_lines.ts';
import { argument, crashModeNames, dropReasons, Kind, type KindName } from '../../../../sim/trace/kinds.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { earlyEtcd } from './early_etcd.ts';

const wait = 1500;

/**
 * Runs three members under load with a fault script after the first election, and checks that the run
 * replays.
 */
function runWith(script: (nemesis: EtcdNemesis) => Script): RunFile {
  const scenario: EtcdScenario = {
    name: 'one-trouble',
    description: 'One fault script.',
    machines: { etcd: earlyEtcd({ members: 3 }) },
    clients: 2,
    durationMs: 5000,
    workload: registers({ ...mixedRegisters, pauseMeanMs: 20 }),
    *nemesis(nemesis) {
      yield* nemesis.untilLeader();
      yield* script(nemesis);
    },
    sometimes: { reached: 'reported' },
  };
  const file = runScenario({ scenario, seed: '1' });
  expect(file.info.verdict.violations).toEqual([]);
  const again = runScenario({ scenario, seed: '1', faultSchedule: file.info.faultSchedule });
  expect(again.info.digest).toBe(file.info.digest);
  return file;
}

function count(file: RunFile, kind: KindName, where: (index: number) => boolean = () => true): number {
  return eventsOfKind(file.trace, kind).filter(where).length;
}

function dropsFor(file: RunFile, reason: (typeof dropReasons)[number]): number {
  const position = argument('drop', 'reason');
  return count(file, 'drop', (i) => file.trace.arg(i, position) === dropReasons.indexOf(reason));
}

describe('faults take effect, are recorded and replay', () => {
  it('partitions, in both directions and in one', () => {
    const file = runWith(function* (nemesis) {
      nemesis.isolate(1);
      yield* nemesis.sleep(wait);
      nemesis.heal();
      nemesis.partitionOneWay([2], [3]);
      yield* nemesis.sleep(wait);
      nemesis.heal();
    });
    expect(file.info.faultSchedule.map(({ kind }) => kind)).toEqual([
      'partition',
      'partition',
      'heal',
      'partition',
      'heal',
    ]);
    expect(dropsFor(file, 'partition')).toBeGreaterThan(10);
    const { trace } = file;
    const from = argument('drop', 'from');
    const afterHeal = file.info.faultSchedule[2]?.atNs ?? 0;
    const later = eventsOfKind(trace, 'drop').filter((i) => (trace.timesNs[i] ?? 0) > afterHeal);
    expect(new Set(later.map((i) => `${trace.arg(i, from)}->${trace.lanes[i]}`))).toEqual(new Set(['2->3']));
  });

  it('hold delays messages, and release delivers all of them', () => {
    const file = runWith(function* (nemesis) {
      const leader = nemesis.leader();
      const [held = 0] = nemesis.others(leader);
      nemesis.hold([leader], [held]);
      yield* nemesis.sleep(500);
      nemesis.release([leader], [held]);
    });
    const [hold, release] = file.info.faultSchedule;
    const leader = hold?.kind === 'hold' ? hold.from[0] : 0;
    const held = hold?.kind === 'hold' ? hold.to[0] : 0;
    const { trace } = file;
    const during = eventsOfKind(trace, 'deliver').filter((i) => {
      const at = trace.timesNs[i] ?? 0;
      const sent = trace.timesNs[trace.causes[i] ?? 0] ?? 0;
      return (
        trace.lanes[i] === held &&
        trace.arg(i, 0) === leader &&
        sent > (hold?.atNs ?? 0) &&
        at < (release?.atNs ?? 0)
      );
    });
    expect(during).toEqual([]);
    expect(dropsFor(file, 'partition')).toBe(0);
  });

  it.each(['keep', 'drop', 'tear'] as const)('crash (%s) and restart', (mode) => {
    const file = runWith(function* (nemesis) {
      yield* nemesis.sleep(500);
      yield* nemesis.bounce(nemesis.leader(), 700, mode);
    });
    const [crash] = eventsOfKind(file.trace, 'crash');
    expect(crash).toBeDefined();
    expect(file.trace.arg(crash ?? 0, argument('crash', 'mode'))).toBe(crashModeNames.indexOf(mode));
    expect(count(file, 'boot')).toBe(4);
    expect(count(file, 'recovered')).toBe(4);
    expect(dropsFor(file, 'targetDown')).toBeGreaterThan(0);
    if (mode === 'keep') expect(file.trace.arg(crash ?? 0, argument('crash', 'droppedSectors'))).toBe(0);
  });

  it('pause freezes a member, resume lets it catch up', () => {
    const file = runWith(function* (nemesis) {
      const leader = nemesis.leader();
      nemesis.pause(leader);
      yield* nemesis.sleep(2500);
      nemesis.resume(leader);
    });
    const [pause, resume] = file.info.faultSchedule;
    const paused = pause?.kind === 'pause' ? pause.member : 0;
    const { trace } = file;
    const acted = eventsOfKind(trace, 'send').filter((i) => {
      const at = trace.timesNs[i] ?? 0;
      return trace.lanes[i] === paused && at > (pause?.atNs ?? 0) && at < (resume?.atNs ?? 0);
    });
    expect(acted).toEqual([]);
    expect(file.info.summary.elections).toBeGreaterThan(1);
  });

  it('links lose, duplicate and delay messages', () => {
    const file = runWith(function* (nemesis) {
      nemesis.links({ lossPer10k: 2000, duplicatePer10k: 3000, reorderPer10k: 10_000, delayMeanMs: 5 });
      yield* nemesis.sleep(wait);
      nemesis.links({});
    });
    expect(dropsFor(file, 'loss')).toBeGreaterThan(10);
    expect(count(file, 'duplicate')).toBeGreaterThan(10);
  });

  it('slow disks', () => {
    const file = runWith(function* (nemesis) {
      for (const member of nemesis.members) nemesis.slowDisk(member, { syncMinMs: 100, syncMeanMs: 0 });
      yield* nemesis.sleep(wait);
    });
    const { trace } = file;
    const slow = eventsOfKind(trace, 'syncDone').filter((i) => {
      return (trace.timesNs[i] ?? 0) - (trace.timesNs[trace.causes[i] ?? 0] ?? 0) >= 100_000_000;
    });
    expect(slow.length).toBeGreaterThan(10);
  });

  it('notes and goals are part of the fault schedule', () => {
    const file = runWith(function* (nemesis) {
      nemesis.note('a note');
      nemesis.reached('reached');
      nemesis.reached('reached');
      yield* nemesis.sleep(1);
    });
    expect(file.info.faultSchedule.map(({ kind }) => kind)).toEqual(['note', 'goal']);
    expect(file.info.sometimes).toEqual([{ goal: 'reached', reached: true }]);
    expect(count(file, 'note')).toBe(1);
  });

  it('faults that do not apply are skipped: crashing a stopped member, resuming a running one', () => {
    const file = runWith(function* (nemesis) {
      nemesis.crash(1, 'keep');
      nemesis.crash(1, 'keep');
      nemesis.resume(2);
      yield* nemesis.sleep(300);
      nemesis.restart(1);
      nemesis.restart(1);
    });
    expect(file.info.faultSchedule.map(({ kind }) => kind)).toEqual(['crash', 'restart']);
  });
});

describe('a trace', () => {
  it('describes its events', () => {
    const file = runWith(function* (nemesis) {
      yield* nemesis.bounce(1, 300, 'drop');
    });
    const lines = [Kind.boot, Kind.send, Kind.invoke, Kind.crash].map((kind) =>
      describeEvent(file, file.trace.kinds.indexOf(kind)),
    );
    expect(lines[0]).toMatch(/^0\.\d{6} s n\d boot incarnation=1$/);
    expect(lines[1]).toMatch(/^\d\.\d{6} s n\d send to=\d type=MsgPreVote term=2 /);
    expect(lines[2]).toMatch(
      /^0\.\d{6} s c\d invoke operation=1 process=\d operationKind=\w+ text=\{"kind":/,
    );
    expect(lines[3]).toMatch(
      / n1 crash keptSectors=0 droppedSectors=\d+ tornFiles=0 mode=drop text=(?:[\w/.-]+: (?:lost \d+)(?:; |$))*$/,
    );
  });

  it('links every delivery to its send and every return to its call', () => {
    const { trace } = runWith(function* (nemesis) {
      yield* nemesis.sleep(1);
    });
    for (const [kind, causeKind] of [
      ['deliver', 'send'],
      ['syncDone', 'syncStart'],
      ['return', 'invoke'],
      ['requestDeliver', 'requestSend'],
      ['responseDeliver', 'responseSend'],
    ] as const) {
      const events = eventsOfKind(trace, kind);
      expect(events.length).toBeGreaterThan(0);
      for (const i of events) expect(trace.kinds[trace.causes[i] ?? -1]).toBe(Kind[causeKind]);
    }
  });
});
