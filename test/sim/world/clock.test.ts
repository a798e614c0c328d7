import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { driftPpmMax, epochNs, VirtualClock } from '../../../sim/world/time.ts';

const drift = fc.integer({ min: -driftPpmMax, max: driftPpmMax });
const time = fc.integer({ min: 0, max: 10_000_000_000_000 });

describe('a virtual clock', () => {
  it('reads true time by default', () => {
    const clock = new VirtualClock();
    expect(clock.isTrue).toBe(true);
    expect([clock.localNs(123), clock.worldNs(123), clock.wallNs(123)]).toEqual([123, 123, epochNs + 123n]);
  });

  it('drifts by exactly the given rate, rounded down', async () => {
    await fc.assert(
      fc.property(drift, time, time, (ppm, since, elapsed) => {
        const clock = new VirtualClock();
        clock.run(since, { driftPpm: ppm });
        const exact = (BigInt(elapsed) * BigInt(1_000_000 + ppm)) / 1_000_000n;
        expect(BigInt(clock.localNs(since + elapsed))).toBe(BigInt(since) + exact);
      }),
    );
  });

  it('fires a timer at the earliest time at which the clock reads its deadline', async () => {
    await fc.assert(
      fc.property(drift, time, time, (ppm, since, delay) => {
        const clock = new VirtualClock();
        clock.run(since, { driftPpm: ppm });
        const due = clock.localNs(since) + delay;
        const at = clock.worldNs(due);
        expect(clock.localNs(at)).toBeGreaterThanOrEqual(due);
        if (at > since) expect(clock.localNs(at - 1)).toBeLessThan(due);
      }),
    );
  });

  it('never goes backwards, and its wall-clock time includes all steps', async () => {
    const change = fc.record({
      afterNs: fc.integer({ min: 0, max: 5_000_000_000 }),
      driftPpm: drift,
      frozen: fc.boolean(),
      stepNs: fc.integer({ min: -1_000_000_000_000, max: 1_000_000_000_000 }),
    });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 20 }), (changes) => {
        const clock = new VirtualClock();
        let now = 0;
        let previous = 0;
        let stepped = 0;
        for (const { afterNs, driftPpm, frozen, stepNs } of changes) {
          const wasFrozen = clock.frozen;
          now += afterNs;
          const local = clock.localNs(now);
          expect(local).toBeGreaterThanOrEqual(previous);
          if (wasFrozen) expect(local).toBe(previous);
          clock.run(now, { driftPpm, frozen });
          expect(clock.localNs(now)).toBe(local);
          clock.step(stepNs);
          stepped += stepNs;
          expect(clock.wallNs(now)).toBe(epochNs + BigInt(local + stepped));
          previous = local;
        }
      }),
    );
  });

  it('rejects a drift above 50 %', () => {
    expect(() => new VirtualClock().run(0, { driftPpm: driftPpmMax + 1 })).toThrow('ppm is beyond');
  });
});
