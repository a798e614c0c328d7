import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { crashStorm } from '../../../scenarios/etcd/crash_storm.ts';
import { openRun, type RunRequest, runScenario } from '../../../sim/run/run.ts';
import { Keyframes } from '../../../sim/search/keyframes.ts';
import { encodeRunFile } from '../../../sim/trace/codec.ts';
import { tiny } from './shrink/tiny.ts';
import { withStoredFaults } from '../../support/fault_schedules.ts';
import { clusterOf } from '../../../sim/services/etcd/service.ts';

const request: RunRequest = {
  scenario: crashStorm,
  seed: '5',
  members: 3,
  clients: 2,
  durationMs: 3000,
  knobs: { earlyStart: 1 },
};
const whole = runScenario(request);

function straightRun(atNs: number, of = request) {
  const run = openRun(of);
  run.runUntil(atNs);
  return run.trace;
}

function straight(atNs: number) {
  return straightRun(atNs).digestText;
}

function filled(keyframesMax: number, of = request): Keyframes {
  const keyframes = new Keyframes(of, { keyframesMax, spacingMin: 1 });
  for (let steps = 0; keyframes.refill(400 * nsPerMs); steps++) expect(steps).toBeLessThan(1000);
  return keyframes;
}

describe('seeking', () => {
  const times = [1234, 2999, 1, 2000, 1999, 1000, 2500, 700, 3000].map((ms) => ms * nsPerMs);

  it('gives the same state as an uninterrupted run, in any seek order', { tags: 'slow' }, () => {
    const keyframes = filled(5);
    expect(keyframes.copyCount).toBe(5);
    for (const [i, atNs] of times.entries()) {
      const { run, nowNs } = keyframes.seek(atNs);
      expect(nowNs).toBe(atNs);
      expect(run.trace.digestText).toBe(straight(atNs));
      // Rebuild the keyframes after only every other seek, because a real caller does not always have time
      // for that.
      if (i % 2 === 0) keyframes.refill();
    }
  });

  it(
    'simulates at most one keyframe interval after a refill, and keeps a bounded number of worlds',
    { tags: 'long' },
    () => {
      const keyframes = filled(6);
      const events = straightRun(3000 * nsPerMs).length;
      for (const atNs of times) {
        // Allow a margin of 400 events, because the survey advances the run in steps, and can place
        // keyframes only at their boundaries.
        expect(keyframes.seek(atNs).ranEvents).toBeLessThanOrEqual(events / 6 + 400);
        while (keyframes.refill()) expect(keyframes.copyCount).toBeLessThanOrEqual(8);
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
      const keyframes = new Keyframes(request, { keyframesMax: 6, spacingMin });
      while (keyframes.keyframeTimesNs.length === 0) keyframes.refill(3000 * nsPerMs);
      return keyframes.keyframeTimesNs.length;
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
      const keyframes = new Keyframes(request, { keyframesMax: 48, clock, spacingMin: 200, megabytes });
      while (keyframes.keyframeTimesNs.length === 0) keyframes.refill(3000 * nsPerMs);
      return keyframes.keyframeTimesNs;
    };
    const places = placesOf(1000);
    expect(places).toHaveLength(13);
    expect(places.filter((atNs) => atNs >= 2250 * nsPerMs).length).toBeGreaterThanOrEqual(11);
    expect(placesOf(10).length).toBeLessThan(5);
    expect(placesOf(1)).toHaveLength(1);
  });

  it('shares records between keyframes', { tags: 'slow' }, () => {
    const stored = withStoredFaults(request);
    const keyframes = filled(5, stored);
    const written = (atNs: number) => clusterOf(keyframes.seek(atNs).run);
    const late = written(2900 * nsPerMs);
    const early = written(keyframes.keyframeTimesNs[2] ?? NaN);
    expect(early.clusterState.trace.kinds).toBe(late.clusterState.trace.kinds);
    expect(early.history.calls.length).toBeGreaterThan(10);
    expect(early.history.calls[0]).toBe(late.history.calls[0]);
    const after = straightRun(2900 * nsPerMs, stored);
    // Compare the encoded events rather than the digests, because each copy of the simulation computes its
    // rolling digest separately.
    const file = { info: whole.info, trace: written(2900 * nsPerMs).clusterState.trace };
    expect(encodeRunFile(file)).toEqual(encodeRunFile({ info: whole.info, trace: after }));
  });

  it('continues from the previous seek if that is nearer than any keyframe', () => {
    const keyframes = new Keyframes(request, { keyframesMax: 4 });
    const before = keyframes.copyCount;
    expect(keyframes.seek(1000 * nsPerMs).ranNs).toBe(1000 * nsPerMs);
    expect(keyframes.seek(1050 * nsPerMs).ranNs).toBe(50 * nsPerMs);
    expect(keyframes.copyCount).toBe(before + 1);
    expect(keyframes.seek(900 * nsPerMs).ranNs).toBe(900 * nsPerMs);
  });

  it('stops at the early end of a run that has a violation', { tags: 'long' }, () => {
    const broken: RunRequest = {
      scenario: tiny,
      seed: '1',
      durationMs: 60_000,
      bugs: ['respond-before-fsync'],
    };
    const keyframes = filled(6, broken);
    const { nowNs, run } = keyframes.seek(59_000 * nsPerMs);
    expect(nowNs).toBeLessThan(40_000 * nsPerMs);
    expect(clusterOf(run).violations.length).toBeGreaterThan(0);
    expect(keyframes.keyframeTimesNs).toHaveLength(6);
    expect(Math.max(...keyframes.keyframeTimesNs)).toBeLessThan(nowNs);
  });
});
