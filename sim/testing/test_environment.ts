/** The variables that choose a `simTest`'s seeds and threads. */
import { jobsMax } from '../../core/limits.ts';
import { expectedSeed, seedPattern } from '../base/seed.ts';
import { UsageError } from '../base/usage_error.ts';
import { parseShard } from '../files/results_files.ts';
import { onlyShard, type Shard } from '../search/swarm.ts';

/** Returns the seed in DETCD_SEED, if it is set. Throws UsageError if it is invalid. */
export function seedOfEnvironment(): string | undefined {
  const given = process.env['DETCD_SEED'] ?? '';
  if (given === '') return undefined;
  if (seedPattern.test(given)) return given;
  throw new UsageError(`DETCD_SEED: expected ${expectedSeed}, got "${given}".`);
}

/** Returns the shard in DETCD_SHARD, or else the only one. Throws UsageError if it is invalid. */
export function shardOfEnvironment(): Shard {
  const given = process.env['DETCD_SHARD'] ?? '';
  try {
    return given === '' ? onlyShard : parseShard(given);
  } catch (error) {
    throw new UsageError(`DETCD_SHARD: ${(error as Error).message}`);
  }
}

/** Returns the number in DETCD_JOBS, if it is set. Throws UsageError if it is invalid. */
export function jobsOfEnvironment(): number | undefined {
  const given = process.env['DETCD_JOBS'] ?? '';
  if (given === '') return undefined;
  if (/^[1-9]\d*$/.test(given) && Number(given) <= jobsMax) return Number(given);
  throw new UsageError(`DETCD_JOBS: expected a whole number from 1 to ${jobsMax}, got "${given}".`);
}
