/**
 * Decides when a failure is fixed. Any edit can shift a run's timing, so the seed that failed says little
 * about a newer build. A failure is closed only when newer builds have passed so many seeds that, at its
 * measured rate, it would have recurred with a probability of 99 %.
 *
 * Only seeds of the same scenario, flags and package count, and a seed that several builds ran counts once.
 */
import type { FailureAbsence } from '../cli/internal.ts';
import type { Sql } from './sql.ts';

/** The accepted probability of closing a failure that is still there. */
const risk = 0.01;

/**
 * Returns how many passing seeds close a failure that `failed` of `total` seeds had.
 *
 * The failure rate is itself an estimate, and a poor one after few failures. So this averages over all rates
 * that fit the measurement (a uniform prior). The probability that n more seeds all pass is then the product
 * of (total + 1 - i) / (total + 1 + n - i) for i from 0 to `failed`. For 2 of 150 that takes 547 seeds, where
 * the plain rate would give 344.
 */
export function seedsToClose(failed: number, total: number): number {
  const isEnough = (seeds: number): boolean => {
    let allPass = 1;
    for (let i = 0; i <= failed && allPass > risk; i++) allPass *= (total + 1 - i) / (total + 1 + seeds - i);
    return allPass <= risk;
  };
  let [low, high] = [0, (total + 1) / risk];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (isEnough(middle)) high = middle;
    else low = middle;
  }
  return high;
}

/** The finished seeds of one range, as evidence about one failure. */
interface RangeEvidence {
  readonly failure: number;
  readonly build: number;
  /** Whether the build is newer than every build that had the failure. */
  readonly is_newer: boolean;
  readonly first_seed: number;
  readonly done: number;
  /** The seeds that failed in any way. */
  readonly failed: number;
  /** The seeds that had this failure. */
  readonly seen: number;
}

/**
 * Returns the seed ranges that can show each failure, ordered by their first seed. They come from the build
 * that found the failure and from all later builds.
 */
function evidenceFor(sql: Sql, failures: readonly number[]): Promise<RangeEvidence[]> {
  return sql<RangeEvidence>(
    `select f.id as failure, c.build, c.build > f.last_build as is_newer, s.first_seed, s.done, s.failed, coalesce(g.seeds, 0) as seen
     from fleet.failures f join fleet.ranges found on found.id = f.range join fleet.campaigns finder on finder.id = found.campaign
       join fleet.ranges s on s.scenario = found.scenario and s.done > 0
       join fleet.campaigns c on c.id = s.campaign and c.flags = finder.flags and c.build >= finder.build
       join fleet.builds b on b.id = c.build and b.package = f.package
       left join fleet.sightings g on g.failure = f.id and g.range = s.id
     where f.id = any ($1::int[]) order by s.first_seed`,
    failures,
  );
}

/**
 * Counts the distinct seeds of ranges that are ordered by their first seed. `count` selects some of each
 * range's runs. Because ranges may overlap, `selected` is that share of all runs, applied to the distinct
 * seeds.
 */
function distinctSeeds(
  ranges: readonly RangeEvidence[],
  count: (range: RangeEvidence) => number,
): { readonly total: number; readonly selected: number } {
  let [total, end, runs, selected] = [0, 0, 0, 0];
  for (const range of ranges) {
    const { first_seed, done } = range;
    total += Math.max(0, first_seed + done - Math.max(first_seed, end));
    end = Math.max(end, first_seed + done);
    runs += done;
    selected += count(range);
  }
  return { total, selected: runs === 0 ? 0 : Math.floor((total * selected) / runs) };
}

/** The evidence that a failure is gone, and the newest build that contributed to the evidence. */
interface MeasuredAbsence {
  readonly absence: FailureAbsence;
  readonly build: number;
}

/**
 * Returns, by id, the evidence that these failures are gone. It omits those that no newer build has tried.
 */
export async function absencesOf(
  sql: Sql,
  failures: readonly number[],
): Promise<Map<number, MeasuredAbsence>> {
  const evidence = await evidenceFor(sql, failures);
  const absences = new Map<number, MeasuredAbsence>();
  for (const id of failures) {
    const own = evidence.filter(({ failure }) => failure === id);
    const newer = own.filter(({ is_newer }) => is_newer);
    if (newer.length === 0) continue;
    const rate = distinctSeeds(
      own.filter(({ is_newer }) => !is_newer),
      ({ seen }) => seen,
    );
    const absence = {
      passedSeeds: distinctSeeds(newer, ({ done, failed }) => done - failed).selected,
      neededSeeds: seedsToClose(Math.max(1, rate.selected), Math.max(1, rate.total)),
    };
    absences.set(id, { absence, build: newer.reduce((newest, { build }) => Math.max(newest, build), 0) });
  }
  return absences;
}

/**
 * Serializes the transactions that open or close a package's failures, so that each sees the others' seeds.
 * Take it before changing any row.
 */
export async function lockFailures(sql: Sql, packageName: string): Promise<void> {
  await sql(`select pg_advisory_xact_lock(hashtext('fleet.failures'), hashtext($1))`, packageName);
}

/**
 * Closes those of these failures that have been absent for long enough. The caller holds `lockFailures`. A
 * failure stays open while a task may still reproduce it in a newer build.
 */
export async function closeFixed(sql: Sql, failures: readonly number[]): Promise<void> {
  if (failures.length === 0) return;
  for (const [id, { absence, build }] of await absencesOf(sql, failures)) {
    if (absence.passedSeeds < absence.neededSeeds) continue;
    await sql(
      `update fleet.failures f set closed_by = $2 where id = $1 and closed_by is null and not exists (
         select from fleet_queue.job where state <= 'active' and (data ->> 'failure')::int = f.id and data ->> 'kind' <> 'notify')`,
      id,
      build,
    );
  }
}
