/**
 * A placebo is a replay of a failing run with one neutral change: from some moment on, messages and syncs
 * draw other latencies. A real change, such as a removed fault or a spared file, shifts those draws too, and
 * may avoid a failure only by that. So it counts as needed only if the placebo at its moment still fails.
 */
import type { Run } from '../run/run.ts';

/** Makes a run a placebo just after `atNs`. Each `dose` from 1 gives another one. Call it at time 0. */
export function givePlacebo({ world, disks }: Run, atNs: number, dose = 1): void {
  world.after(atNs + 1, () => {
    for (let count = 0; count < dose; count++)
      for (const part of [world.network, ...disks]) part.skipLatency();
  });
}
