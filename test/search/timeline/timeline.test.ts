import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { crashStorm } from '../../../scenarios/etcd/crash_storm.ts';
import { openRun, type RunRequest, runScenario } from '../../../sim/run/run.ts';
import type { ScheduledFault } from '../../../sim/faults/schedule.ts';
import { ForkError, forkRun, Timeline } from '../../../sim/search/timeline.ts';
import { encodeRunFile } from '../../../sim/trace/codec.ts';
import { firstDifference } from '../../../sim/trace/trace.ts';
import { tiny } from '../shrink/tiny.ts';
import { withStoredFaults } from '../../fault_schedules.ts';
import { clusterOf } from '../../../sim/services/etcd/service.ts';
import type { ForkContinuation } from '../../../sim/trace/fork.ts';

const request: RunRequest = {
  scenario: crashStorm,
  seed: '5',
  members: 3,
  clients: 2,
  durationMs: 3000,
  knobs: { earlyStart: 1 },
};
const whole = runScenario(request);
const recorded = whole.info.faultSchedule;
const asList: RunRequest = { ...request, faultSchedule: recorded };

function straightRun(atNs: number, of = request) {
  const run = openRun(of);
  run.runUntil(atNs);
  return run.trace;
}

function straight(atNs: number) {
  return straightRun(atNs).digestText;
}

function filled(keyframes: number, of = request): Timeline {
  const timeline = new Timeline(of, { keyframesMax: keyframes, spacingMin: 1 });
  for (let steps = 0; timeline.refill(400 * nsPerMs); steps++) expect(steps).toBeLessThan(1000);
  return timeline;
}

describe('seeking', () => {
  const times = [1234, 2999, 1, 2000, 1999, 1000, 2500, 700, 3000].map((ms) => ms * nsPerMs);

  it('gives the same state as an uninterrupted run, in any seek order', { tags: 'slow' }, () => {
    const timeline = filled(5);
    expect(timeline.copyCount).toBe(5);
    for (const [i, atNs] of times.entries()) {
      const { run, nowNs } = timeline.seek(atNs);
      expect(nowNs).toBe(atNs);
      expect(run.trace.digestText).toBe(straight(atNs));
      // Rebuild the keyframes after only every other seek, because a real caller does not always have time
      // for that.
      if (i % 2 === 0) timeline.refill();
    }
  });

  it(
    'simulates at most one keyframe interval after a refill, and keeps a bounded number of worlds',
    { tags: 'long' },
    () => {
      const timeline = filled(6);
      const events = straightRun(3000 * nsPerMs).length;
      for (const atNs of times) {
        // Allow a margin of 400 events, because the timeline first surveys the run in steps and can place
        // keyframes only at their boundaries.
        expect(timeline.seek(atNs).ranEvents).toBeLessThanOrEqual(events / 6 + 400);
        while (timeline.refill()) expect(timeline.copyCount).toBeLessThanOrEqual(8);
      }
    },
  );

  it('spaces keyframes evenly by events', { tags: 'slow' }, () => {
    const { keyframeTimesNs: placesNs } = filled(6);
    const run = openRun(request);
    const counts = [...placesNs, 3000 * nsPerMs].map((atNs) => {
      run.runUntil(atNs);
      return run.trace.length;
    });
    const events = counts.at(-1) ?? 0;
    const gaps = counts.slice(1, -1).map((count, i) => count - (counts[i] ?? 0));
    expect(placesNs[0]).toBe(0);
    expect(gaps).toHaveLength(5);
    for (const gap of gaps) expect(Math.abs(gap - events / 6)).toBeLessThan(400);
    // The spacing in time is uneven: the first election takes a third of the run but has few events.
    const waits = placesNs.slice(1).map((atNs, i) => atNs - (placesNs[i] ?? 0));
    expect(Math.max(...waits)).toBeGreaterThan(2 * Math.min(...waits));
  });

  it('limits keyframes by the minimum spacing', { tags: 'slow' }, () => {
    const events = straightRun(3000 * nsPerMs).length - openRun(request).trace.length;
    const placesOf = (spacingMin: number): number => {
      const timeline = new Timeline(request, { keyframesMax: 6, spacingMin });
      while (timeline.keyframeTimesNs.length === 0) timeline.refill(3000 * nsPerMs);
      return timeline.keyframeTimesNs.length;
    };
    expect(placesOf(Math.floor(events / 3))).toBe(3);
    expect(placesOf(Math.floor(events / 3) + 1)).toBe(2);
    expect(placesOf(events + 1)).toBe(1);
    expect(placesOf(Math.floor(events / 9))).toBe(6);
  });

  it('with a clock, spaces keyframes by wall time, within the memory budget', { tags: 'slow' }, () => {
    const placesOf = (megabytes: number): readonly number[] => {
      let [calls, ms] = [0, 0];
      // The clock is read before and after each of 1,024 steps. Steps in the last quarter take 100 times as
      // long.
      const clock = (): number => {
        calls++;
        if (calls % 2 === 0) ms += calls > 2 * 768 ? 10 : 0.1;
        return ms;
      };
      const timeline = new Timeline(request, { clock, spacingMin: 200, megabytes });
      while (timeline.keyframeTimesNs.length === 0) timeline.refill(3000 * nsPerMs);
      return timeline.keyframeTimesNs;
    };
    const places = placesOf(1000);
    expect(places).toHaveLength(13);
    expect(places.filter((atNs) => atNs >= 2250 * nsPerMs).length).toBeGreaterThanOrEqual(11);
    expect(placesOf(10).length).toBeLessThan(5);
    expect(placesOf(1)).toHaveLength(1);
  });

  it('shares records between keyframes, and a fork does not modify them', { tags: 'slow' }, () => {
    const stored = withStoredFaults(request);
    const timeline = filled(5, stored);
    const written = (atNs: number) => clusterOf(timeline.seek(atNs).run);
    const late = written(2900 * nsPerMs);
    const early = written(1000 * nsPerMs);
    expect(early.world.trace.kinds).toBe(late.world.trace.kinds);
    expect(early.history.calls.length).toBeGreaterThan(10);
    expect(early.history.calls[0]).toBe(late.history.calls[0]);
    const fork = { atNs: 1100 * nsPerMs, rest: 'nothing', faultSchedule: [] } as const;
    const { trace } = timeline.fork(fork, stored.faultSchedule).close();
    expect(trace.kinds).not.toBe(late.world.trace.kinds);
    const after = straightRun(2900 * nsPerMs, stored);
    expect(firstDifference(trace, after)).toBeLessThan(after.length);
    // Compare the encoded events rather than the digests, because each copy of the simulation computes its
    // rolling digest separately.
    const file = { info: whole.info, trace: written(2900 * nsPerMs).world.trace };
    expect(encodeRunFile(file)).toEqual(encodeRunFile({ info: whole.info, trace: after }));
  });

  it('continues from the previous seek if that is nearer than any keyframe', () => {
    const timeline = new Timeline(request, { keyframesMax: 4 });
    const before = timeline.copyCount;
    expect(timeline.seek(1000 * nsPerMs).ranNs).toBe(1000 * nsPerMs);
    expect(timeline.seek(1050 * nsPerMs).ranNs).toBe(50 * nsPerMs);
    expect(timeline.copyCount).toBe(before + 1);
    expect(timeline.seek(900 * nsPerMs).ranNs).toBe(900 * nsPerMs);
  });

  it('stops at the early end of a run that has a violation', { tags: 'long' }, () => {
    const broken: RunRequest = {
      scenario: tiny,
      seed: '2',
      durationMs: 60_000,
      bugs: ['respond-before-fsync'],
    };
    const timeline = filled(6, broken);
    const { nowNs, run } = timeline.seek(59_000 * nsPerMs);
    expect(nowNs).toBeLessThan(40_000 * nsPerMs);
    expect(clusterOf(run).violations.length).toBeGreaterThan(0);
    expect(timeline.keyframeTimesNs).toHaveLength(6);
    expect(Math.max(...timeline.keyframeTimesNs)).toBeLessThan(nowNs);
  });
});

describe('a fork', () => {
  const atNs = 1500 * nsPerMs;
  const rests: readonly ForkContinuation[] = ['recorded', 'nemesis'];

  it.each(rests)('without new faults equals the original run (%s)', { tags: 'slow' }, (rest) => {
    for (const of of [request, asList]) {
      const file = forkRun(of, recorded, { atNs, rest, faultSchedule: [] });
      expect(file.info.digest).toBe(whole.info.digest);
      expect(file.info.faultSchedule).toEqual(recorded);
    }
  });

  const change: ScheduledFault = { atNs, kind: 'pause', member: 1 };

  it.each([...rests, 'nothing'] as const)(
    'begins as the run did, differs after, and replays (%s)',
    { tags: 'slow' },
    (rest) => {
      const file = forkRun(request, recorded, { atNs, rest, faultSchedule: [change] });
      expect(file.info.faultSchedule).toContainEqual(change);
      expect(file.info.faultSchedule.filter((each) => each.atNs < atNs)).toEqual(
        recorded.filter((each) => each.atNs < atNs),
      );
      const at = firstDifference(file.trace, whole.trace);
      expect(at).toBeLessThan(Math.min(file.trace.length, whole.trace.length));
      expect(file.trace.timesNs[at]).toBe(atNs);
      const again = runScenario({ ...request, faultSchedule: file.info.faultSchedule });
      expect(again.info.digest).toBe(file.info.digest);
    },
  );

  it('is the same from a schedule, from time 0 and from a keyframe', { tags: 'long' }, () => {
    for (const rest of ['recorded', 'nothing'] as const) {
      const fork = {
        atNs,
        rest,
        faultSchedule: [change, { ...change, atNs: atNs + 1, kind: 'resume' as const }],
      };
      const kept = recorded.filter((each) => rest === 'recorded' || each.atNs < atNs);
      const list = [...kept, ...fork.faultSchedule].sort((a, b) => a.atNs - b.atNs);
      const digest = runScenario({ ...request, faultSchedule: list }).info.digest;
      expect(forkRun(request, recorded, fork).info.digest).toBe(digest);
      for (const of of [request, asList]) {
        const timeline = filled(3, of);
        expect(timeline.fork(fork, recorded).close().info.digest).toBe(digest);
        // The fork affects neither another fork nor a seek.
        expect(
          timeline.fork({ ...fork, faultSchedule: [], rest: 'recorded' }, recorded).close().info.digest,
        ).toBe(whole.info.digest);
        expect(timeline.seek(atNs).run.trace.digestText).toBe(straight(atNs));
      }
    }
  });

  it('counts the end of the fault phase from the end of the boot', () => {
    const waiting = { ...request, knobs: {}, durationMs: 300, faultSchedule: [] };
    const { bootMs = 0 } = runScenario(waiting).info;
    const forkAt = (ms: number) => () =>
      forkRun(waiting, [], { atNs: (bootMs + ms) * nsPerMs, rest: 'nothing', faultSchedule: [] });
    expect(forkAt(300)).not.toThrow();
    expect(forkAt(301)).toThrow(ForkError);
  });

  it('rejects faults before its time, a nemesis that did not produce the schedule, and a time after the end', () => {
    const early = { ...change, atNs: atNs - 1 };
    const fork = { atNs, rest: 'recorded', faultSchedule: [early] } as const;
    expect(() => forkRun(request, recorded, fork)).toThrow(ForkError);
    expect(() => forkRun(request, recorded, fork)).toThrow('cannot add a fault before its own time');
    const others = recorded.slice(1);
    const live = { atNs: 2900 * nsPerMs, rest: 'nemesis', faultSchedule: [] } as const;
    expect(recorded[0]?.atNs).toBeLessThan(live.atNs);
    expect(() => forkRun(request, others, live)).toThrow('the nemesis cannot continue');
    const late = { atNs: 3001 * nsPerMs, rest: 'nothing', faultSchedule: [] } as const;
    expect(() => forkRun(request, recorded, late)).toThrow(
      'expected a time after 0 and no later than the end of the fault phase at 3 s',
    );
  });
});
