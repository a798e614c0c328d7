import { describe, expect, it } from 'vitest';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { openRun } from '../../../../sim/run/run.ts';
import { messageTypeNames } from '../../../../core/raft/message_names.ts';
import type { RunFile } from '../../../../sim/trace/codec.ts';
import { argument } from '../../../../sim/trace/kinds.ts';
import { epochNs } from '../../../../sim/world/time.ts';
import { kindsOf, passed, rows, timeOf, scenarioWith } from './fault_scenario.ts';
import { clusterOf } from '../../../../sim/services/etcd/service.ts';

const second = 1_000_000_000;

/** A workload without reads, because linearizable reads send extra heartbeats. */
const writes = { workload: registers({ ...mixedRegisters, get: 0, pauseMeanMs: 40, anyCallsPer100: 0 }) };

/** Returns the times in an interval at which a member sent heartbeats. */
function heartbeatsOf(file: RunFile, from: number, [first, last]: readonly [number, number]): number[] {
  const { trace } = file;
  const type = messageTypeNames.indexOf('MsgHeartbeat');
  const times = rows(file, 'send', (row) => {
    return trace.lanes[row] === from && trace.arg(row, argument('send', 'type')) === type;
  }).map((row) => trace.timesNs[row] ?? 0);
  return [...new Set(times)].filter((at) => at > first && at < last);
}

describe('a clock', () => {
  it.each([
    ['fast', 500_000, 66.7],
    ['slow', -500_000, 200],
  ] as const)('that runs %s changes the heartbeat interval', { tags: 'slow' }, (_, ppm, everyMs) => {
    let leader = 0;
    const file = passed(
      scenarioWith(function* (nemesis) {
        leader = nemesis.leader();
        nemesis.clockDrift(leader, ppm);
        yield* nemesis.sleep(1100);
        nemesis.clockDrift(leader, 0);
        yield* nemesis.sleep(500);
      }, writes),
    );
    expect(kindsOf(file)).toEqual(['clockDrift', 'clockDrift']);
    const times = heartbeatsOf(file, leader, [timeOf(file, 0) + second / 5, timeOf(file, 1)]);
    const gaps = times.slice(1).map((at, i) => at - (times[i] ?? 0));
    const mean = gaps.reduce((sum, gap) => sum + gap, 0) / gaps.length;
    expect(mean / 1_000_000).toBeCloseTo(everyMs, 0);
  });

  it('fires no timer while frozen, and resumes its timers when thawed', () => {
    let leader = 0;
    const file = passed(
      scenarioWith(function* (nemesis) {
        leader = nemesis.leader();
        yield* nemesis.sleep(330);
        nemesis.freezeClock(leader);
        yield* nemesis.sleep(800);
        nemesis.thawClock(leader);
        yield* nemesis.sleep(400);
      }, writes),
    );
    expect(kindsOf(file)).toEqual(['clockFreeze', 'clockThaw']);
    const [from, to] = [timeOf(file, 0), timeOf(file, 1)];
    expect(heartbeatsOf(file, leader, [from, to])).toEqual([]);
    const next = heartbeatsOf(file, leader, [to, Infinity])[0] ?? 0;
    const before = heartbeatsOf(file, leader, [0, from]).at(-1) ?? 0;
    // Allow 5 ms of deviation, because a heartbeat may wait for a pending fsync.
    const late = next - to - (100_000_000 - (from - before));
    expect(Math.abs(late)).toBeLessThan(5_000_000);
    const sent = rows(file, 'send', (row) => {
      const at = file.trace.timesNs[row] ?? 0;
      return file.trace.lanes[row] === leader && at > from && at < to;
    });
    expect(sent.length).toBeGreaterThan(0);
  });

  it('changes only its wall-clock time when stepped', () => {
    const stepped = scenarioWith(function* (nemesis) {
      yield* nemesis.sleep(100);
      nemesis.clockStep(1, 3_600_000);
      nemesis.clockStep(2, -5000);
      yield* nemesis.sleep(100);
    });
    const run = openRun({ scenario: stepped, seed: '1' });
    run.runUntil(2 * second);
    const seen = clusterOf(run).processes.map(({ clock }) => [clock.nowNs(), clock.wallNs() - epochNs]);
    expect(seen).toEqual([
      [2 * second, BigInt(3602 * second)],
      [2 * second, BigInt(-3 * second)],
      [2 * second, BigInt(2 * second)],
    ]);
    const file = run.close();
    expect(kindsOf(file)).toEqual(['clockStep', 'clockStep']);
    expect(file.info.verdict.violations).toEqual([]);
  });

  it('of a suspended machine does not count the pause', () => {
    const suspended = scenarioWith(function* (nemesis) {
      nemesis.suspend(1);
      yield* nemesis.sleep(500);
      nemesis.unsuspend(1);
    });
    const run = openRun({ scenario: suspended, seed: '1' });
    run.runUntil(2.5 * second);
    const readings = clusterOf(run).processes.map(({ clock }) => clock.nowNs());
    expect(readings).toEqual([2 * second, 2.5 * second, 2.5 * second]);
    expect(kindsOf(run.close())).toEqual(['pause', 'clockFreeze', 'clockThaw', 'resume']);
  });

  it('ignores faults that change nothing, and survives a crash', { tags: 'slow' }, () => {
    const file = passed(
      scenarioWith(function* (nemesis) {
        nemesis.clockDrift(1, 0);
        nemesis.thawClock(1);
        nemesis.clockStep(1, 0);
        nemesis.clockDrift(1, 100);
        nemesis.clockDrift(1, 100);
        yield* nemesis.bounce(1, 100);
        nemesis.clockDrift(1, 100);
        yield* nemesis.sleep(100);
      }),
    );
    expect(kindsOf(file)).toEqual(['clockDrift', 'crash', 'restart']);
  });
});
