import { profiles } from './arbitraries/sequences.ts';
import type { Tally } from './comparison.ts';
import { DifferenceCounts } from './differences.ts';
import { type MakeOurs, Pairs } from './pairs.ts';
import { expectNoDifference } from './search.ts';

export interface DifferentialOptions {
  readonly seed: number;
  /** The number of sequences per profile, and their maximum length. */
  readonly runs: number;
  readonly stepsMax: number;
  /** Names of the profiles to run. Default: all. */
  readonly only?: readonly string[];
  /** Creates the server to compare with etcd. Default: an in-process detcd member. */
  readonly makeOurs?: MakeOurs;
}

/**
 * Runs random request sequences against detcd and a real etcd. Throws on the first difference that is not a
 * documented one.
 */
export async function runDifferential({
  seed,
  runs,
  stepsMax,
  only,
  makeOurs,
}: DifferentialOptions): Promise<Tally> {
  const tally: Tally = { calls: 0, byKind: new Map(), differences: new DifferenceCounts() };
  const pairs = new Pairs(makeOurs);
  try {
    for (const { name, steps } of profiles) {
      if (only !== undefined && !only.includes(name)) continue;
      await expectNoDifference({ pairs, tally, seed, runs }, steps(stepsMax));
    }
  } finally {
    await pairs.close();
  }
  return tally;
}
