/** Decides which seeds a `simTest` runs, and on how many threads, from its options and the environment. */
import { jobsMax } from '../../core/limits.ts';
import { UsageError } from '../base/usage_error.ts';
import { expectedSeed, restartSeed, seedPattern, singleFaultSeed } from '../base/seed.ts';
import { type RunRequest, surveyOf } from '../run/run.ts';
import type { Shard } from '../search/swarm.ts';
import { parseShard } from '../files/results_files.ts';

/** The seeds of a test, or of its shard. */
export interface TestSeeds {
  readonly shard: Shard;
  readonly saved: readonly string[];
  readonly fresh: Iterator<string, void>;
  /** The number of `fresh` seeds, which may be Infinity. */
  readonly freshCount: number;
}

const whole: Shard = { number: 1, count: 1 };

/**
 * Returns the saved seeds, the first seed's single faults and `count` new seeds from `from` on, reduced by
 * DETCD_SEED or DETCD_SHARD. Unless `isDivisible`, the first shard gets all of them. Throws UsageError if a
 * variable is invalid.
 */
export function seedsOfTest(
  known: readonly string[],
  from: number,
  count: number,
  isDivisible: boolean,
  planSingleFaults = (): readonly string[] => [],
): TestSeeds {
  const only = seedOfEnvironment();
  if (only !== undefined) return { shard: whole, saved: [only], fresh: [].values(), freshCount: 0 };
  const given = shardOfEnvironment();
  if (!isDivisible && given.number > 1) return { shard: given, saved: [], fresh: [].values(), freshCount: 0 };
  const shard = isDivisible ? given : whole;
  const isOwn = (position: number): boolean => position % shard.count === shard.number - 1;
  const repeated = known.filter((seed) => {
    const position = Number(seed) - from;
    return String(Number(seed)) === seed && position >= 0 && position < count && isOwn(position);
  });
  const singleFaults = planSingleFaults().filter(
    (seed, position) => isOwn(position) && !known.includes(seed),
  );
  function* fresh(): Generator<string, void> {
    yield* singleFaults;
    for (let position = shard.number - 1; position < count; position += shard.count)
      if (!repeated.includes(String(from + position))) yield String(from + position);
  }
  return {
    shard,
    saved: known.filter((_, position) => isOwn(position)),
    fresh: fresh(),
    freshCount:
      singleFaults.length +
      Math.max(0, Math.ceil((count - shard.number + 1) / shard.count)) -
      repeated.length,
  };
}

/**
 * Returns the seeds of the first `count` single faults of a seed, and of each program's restart. Unless the
 * user has chosen `count`, the restarts take the places of up to half of those. It takes the run without
 * faults.
 */
export function singleFaultSeeds(request: RunRequest, count: number, isChosen: boolean): string[] {
  const { sites } = surveyOf(request) ?? {};
  const restarts = sites?.restarts.list() ?? [];
  const places = isChosen ? count : Math.max(count - restarts.length, Math.ceil(count / 2));
  return [
    ...(sites?.singleFaults ?? []).slice(0, places).map((_, at) => singleFaultSeed(request.seed, at + 1)),
    ...restarts.map((_, at) => restartSeed(request.seed, at + 1)),
  ];
}

/** Returns the seed in DETCD_SEED, if it is set. Throws UsageError if it is invalid. */
export function seedOfEnvironment(): string | undefined {
  const given = process.env['DETCD_SEED'] ?? '';
  if (given === '') return undefined;
  if (seedPattern.test(given)) return given;
  throw new UsageError(`DETCD_SEED: expected ${expectedSeed}, got "${given}".`);
}

function shardOfEnvironment(): Shard {
  const given = process.env['DETCD_SHARD'] ?? '';
  try {
    return given === '' ? whole : parseShard(given);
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
