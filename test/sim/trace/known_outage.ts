import { expect } from 'vitest';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import type { RunSummary } from '../../../sim/trace/run_info.ts';
import type { Script } from '../../../sim/world/script.ts';

/** The fields of a scenario in which the machine `store` is paused once, for two seconds. */
export const pausedStore = {
  *nemesis(nemesis: Nemesis): Script {
    yield* nemesis.sleep(2500);
    nemesis.pause(nemesis.machines('store')[0] as number);
    yield* nemesis.sleep(2000);
    nemesis.resume(nemesis.machines('store')[0] as number);
  },
  clients: 1,
  durationMs: 5500,
  recoveryMs: 0,
};

/**
 * Asserts the outage of `pausedStore`. The client may sleep for 100 ms at each end, and an attempt that
 * starts in the last 200 ms is served.
 */
export function expectOutageOfPause({ service, outages, metrics }: RunSummary): void {
  expect(outages).toHaveLength(1);
  expect(service?.longestOutage?.durationNs).toBeGreaterThan(1.6e9);
  expect(service?.longestOutage?.durationNs).toBeLessThan(2.1e9);
  expect(metrics?.['p50Ms']).toBeLessThan(20);
}
