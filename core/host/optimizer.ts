/**
 * V8's flags for a process that simulates many seeds of the same code. Every object of a run dies with it. By
 * default, V8 then frees their hidden classes, and discards the optimized code that depends on them.
 */
import { setFlagsFromString } from 'node:v8';

/** They save a fifth of the CPU time of a default swarm's first 70 runs, for about 50 MB in each thread. */
export const manySeedsFlags = [
  '--retain-maps-for-n-gc=1000',
  '--no-flush-bytecode',
  // A larger heap needs fewer collections. These apply only to the threads that start later.
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--initial-old-space-size=256',
];

/**
 * Sets those flags for the whole process. It is only for the built-in scenarios: a user's code is evaluated
 * again for each run, so V8 would keep ever more copies of it.
 */
export function keepOptimizedCode(): void {
  setFlagsFromString(manySeedsFlags.join(' '));
}
