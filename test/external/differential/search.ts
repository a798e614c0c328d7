/** Searches for a sequence of requests to which detcd and etcd respond differently, and shrinks it. */
import * as fc from 'fast-check';
import { Comparison, type Mismatch, type Tally } from './comparison.ts';
import type { Pairs } from './pairs.ts';
import { type Step, describeStep } from './steps.ts';

export interface Search {
  readonly pairs: Pairs;
  readonly tally: Tally;
  readonly seed: number;
  readonly runs: number;
}

/** The most sequences to try while shrinking: first by fast-check, then by removing steps. */
const shrinkAttemptsMax = 100;
const leaveOutAttemptsMax = 200;

interface Counterexample {
  readonly steps: readonly Step[];
  readonly mismatch: Mismatch;
}

/**
 * Runs the steps against a newly started detcd and etcd, so that the result depends only on the steps.
 * Returns the first mismatch, or null.
 */
export async function compareFresh(
  pairs: Pairs,
  tally: Tally,
  steps: readonly Step[],
): Promise<Mismatch | null> {
  const { ours, theirs } = await pairs.take();
  try {
    return await new Comparison(ours, theirs, tally).run(steps);
  } finally {
    await Promise.all([ours.stop(), theirs.stop()]);
  }
}

/** On a mismatch, throws an error with the smallest sequence found and both responses. */
export async function expectNoDifference(
  search: Search,
  sequences: fc.Arbitrary<readonly Step[]>,
): Promise<void> {
  const { pairs, tally, seed, runs } = search;
  let attempts = 0;
  const smallest: { found: Counterexample | null } = { found: null };
  const property = fc.property(fc.noBias(sequences), async (steps) => {
    if (smallest.found !== null && ++attempts > shrinkAttemptsMax) return true;
    const mismatch = await compareFresh(pairs, tally, steps);
    if (mismatch === null) return true;
    // Steps after the mismatch are irrelevant.
    smallest.found = { steps: steps.slice(0, mismatch.step + 1), mismatch };
    return false;
  });
  try {
    await fc.assert(property, { seed, numRuns: runs });
  } catch (error) {
    // A mismatch gets the report below.
    if (smallest.found === null) throw error;
  }
  const { found } = smallest;
  if (found === null) return;
  const minimal = await withoutIdleSteps(search, found);
  throw new Error(await formatReport(search, minimal));
}

/**
 * Removes steps that the mismatch does not need, first in large chunks and then one by one. fast-check only
 * simplifies steps.
 */
async function withoutIdleSteps({ pairs, tally }: Search, found: Counterexample): Promise<Counterexample> {
  let smallest = found;
  let attempts = 0;
  for (let size = found.steps.length >> 1; size > 0; size >>= 1) {
    for (let end = smallest.steps.length - 1; end > 0 && attempts++ < leaveOutAttemptsMax; end -= size) {
      // Keep the last step, which shows the mismatch.
      const start = Math.max(0, end - size);
      const steps = smallest.steps.toSpliced(start, end - start);
      const mismatch = await compareFresh(pairs, tally, steps);
      if (mismatch === null) continue;
      smallest = { steps: steps.slice(0, mismatch.step + 1), mismatch };
      end = Math.min(end, smallest.steps.length - 1 + size);
    }
  }
  return smallest;
}

async function formatReport(
  { pairs, tally, seed }: Search,
  { steps, mismatch }: Counterexample,
): Promise<string> {
  const rerun = await compareFresh(pairs, tally, steps);
  return [
    `the responses differ (seed ${seed}), after ${steps.length} steps from a fresh start:`,
    ...steps.map((step, position) => `  ${position + 1}. ${describeStep(step)}`),
    `at: ${mismatch.what}`,
    `  ours:   ${mismatch.ours}`,
    `  theirs: ${mismatch.theirs}`,
    rerun === null
      ? 'the mismatch did not reproduce on a rerun, so it is a race'
      : 'the mismatch reproduces on a rerun',
  ].join('\n');
}
