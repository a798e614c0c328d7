/**
 * Schedules a fleet's jobs so that each seed is counted exactly once. A range is one scenario's share of
 * seeds within a campaign.
 *
 * - Plan: one transaction turns a range's next seeds into a job, so every seed is in exactly one job.
 * - Take: pg-boss leases a job to a worker. If the worker stops renewing the lease, another worker gets the
 *   job.
 * - Finish: one transaction deletes the job and writes its results. If two workers ran the job, the second
 *   finds it gone and writes nothing.
 *
 * Jobs are planned only when the queue is empty. This keeps the queue short, lets batch sizes follow measured
 * cost and lets a new build run next. Any worker that finds the queue empty does the planning, so a fleet has
 * no leader.
 */
import {
  formatEntry,
  formatViolation,
  type KnownFailuresFile,
  type SwarmResult,
  type RunResult,
  sumNotes,
  type TestVerdict,
  verdictOf,
  migrateResult,
} from '../cli/internal.ts';
import type { Build } from './builds.ts';
import { closeFixed, lockFailures } from './closing.ts';
import { type Database, within } from './database.ts';
import { missedGoalsAfter } from './goals.ts';
import { queueName } from './queue_schema.ts';
import type { Sql } from './sql.ts';

export interface Batch {
  readonly kind: 'seeds';
  readonly campaign: number;
  readonly range: number;
  readonly from: number;
  readonly count: number;
}

/**
 * A task for one failure:
 *
 * - 'investigate' shrinks it and bisects the builds.
 * - 'notify' sends the webhook notification.
 * - 'recheck' tries to reproduce the failure in a newer build.
 *
 * These values are stored in the database.
 */
export interface FailureTask {
  readonly kind: 'investigate' | 'notify' | 'recheck';
  readonly failure: number;
  readonly build?: number;
}

export interface Job {
  readonly id: string;
  readonly data: Batch | FailureTask;
  readonly retryCount: number;
}

/** Job priorities, lowest first. Within a rank, newer campaigns go first. */
const ranks = { mutants: 0, forever: 1, moreSeeds: 2, newBuild: 3, task: 4 };
export const jobLeaseSeconds = Number(process.env['DETCD_LEASE_SECONDS']) || 60;
const batchSeedsMax = 10_000;
const plannedMax = 200;
/** A scenario that failed in the last day gets this many times as many batches. */
const failingScenarioWeight = 4;

async function enqueue(
  db: Database,
  sql: Sql,
  jobs: readonly (readonly [rank: number, data: Batch | FailureTask])[],
): Promise<void> {
  const always = { expireInSeconds: jobLeaseSeconds, retryLimit: 2 ** 30 };
  const all = jobs.map(([rank, data]) => ({
    ...always,
    data,
    priority: rank * 2 ** 28 + (data.kind === 'seeds' ? data.campaign : 0),
  }));
  if (all.length > 0) await db.boss.insert(queueName, all, within(sql));
}

export function enqueueTasks(db: Database, sql: Sql, ...tasks: FailureTask[]): Promise<void> {
  return enqueue(
    db,
    sql,
    tasks.map((task) => [ranks.task, task]),
  );
}

export interface Campaign {
  readonly build: Build;
  /** Scenario names, or file paths within the build. */
  readonly scenarios: readonly string[];
  /** Flags for `detcd swarm`, such as sizes and injected bugs. */
  readonly flags: readonly string[];
  /** It is not among the flags, because a campaign with another list still replaces an earlier one. */
  readonly knownFailures?: KnownFailuresFile | null;
  /** The total across all scenarios, as in `detcd swarm`. Null means unlimited. */
  readonly seeds: number | null;
  /** The first seed. Null means 1 or, for an unlimited campaign, the first untried seed. */
  readonly from: number | null;
  readonly batchMs: number;
  /**
   * The mutants that the build can enable. If set, each mutant is one work item and is tested with `seeds`
   * runs.
   */
  readonly mutants: readonly string[] | null;
}

/**
 * Creates a campaign and returns its id. An unlimited campaign stops the earlier unlimited campaigns that
 * share its flags and at least one scenario.
 */
export function submit(
  db: Database,
  { build, scenarios, flags, knownFailures = null, seeds, from, batchMs, mutants }: Campaign,
): Promise<number> {
  const selection = [JSON.stringify(scenarios), JSON.stringify(flags)];
  return db.transaction(async (sql) => {
    await sql(`select pg_advisory_xact_lock(hashtext('fleet.ranges'))`);
    const [{ id: stored } = { id: 0 }] = await sql<{ id: number }>(
      // Reuse a build only if it is the newest. A reverted build gets a new position in the history.
      `with same as (update fleet.builds set tarball = $4 where sha256 = $1 and id = (select max(id) from fleet.builds where package = $2) returning id),
       new as (insert into fleet.builds (sha256, package, name, tarball) select $1, $2, $3, $4 where not exists (select from same) returning id)
       select id from same union select id from new`,
      build.sha256,
      build.package,
      build.name,
      build.tarball,
    );
    const older = await sql<{ id: number }>(
      `select c.id from fleet.campaigns c join fleet.builds b on b.id = build
       where seeds is null and not stopped and package = $1 and scenarios ?| array(select jsonb_array_elements_text($2::text::jsonb))
         and flags = $3::text::jsonb`,
      build.package,
      ...selection,
    );
    if (seeds === null) for (const each of older) await stop(sql, each.id);
    const [{ id } = { id: 0 }] = await sql<{ id: number }>(
      `insert into fleet.campaigns (build, seeds, batch_ms, mutants, scenarios, flags, known_failures)
       values ($1, $2, $3, $4::text::jsonb, $5::text::jsonb, $6::text::jsonb, $7::text::json) returning id`,
      stored,
      seeds,
      batchMs,
      mutants && JSON.stringify(mutants),
      ...selection,
      knownFailures && JSON.stringify(knownFailures),
    );
    const shares = scenarios.map((scenario, at) => ({
      scenario,
      count: seeds && Math.ceil((seeds - at) / scenarios.length),
    }));
    await sql(
      `insert into fleet.ranges (campaign, scenario, first_seed, next_seed, end_seed)
       select $1, scenario, first, first, first + count from jsonb_to_recordset($2::text::jsonb) as requested (scenario text, count bigint),
       lateral (select coalesce($3::bigint, (select max(next_seed) from fleet.ranges where scenario = requested.scenario and count is null), 1) as first) f`,
      id,
      JSON.stringify(mutants === null ? shares : [{ scenario: 'mutants', count: mutants.length }]),
      mutants === null ? from : 0,
    );
    const open = await sql<{ id: number }>(
      'select id from fleet.failures where closed_by is null and package = $1 and last_build < $2',
      build.package,
      stored,
    );
    await enqueueTasks(
      db,
      sql,
      ...open.map(({ id: failure }): FailureTask => ({ kind: 'recheck', failure, build: stored })),
    );
    if (mutants === null) await planSome(db, sql, scenarios.length);
    return id;
  });
}

/**
 * Stops a campaign. Running batches still count, and the seeds of queued batches become untried again.
 * Returns false if there is no such campaign.
 */
export async function stop(sql: Sql, campaign: number): Promise<boolean> {
  await sql(`select pg_advisory_xact_lock(hashtext('fleet.ranges'))`);
  await sql(
    `with gone as (delete from fleet_queue.job where state < 'active' and (data ->> 'campaign')::int = $1 returning data)
     update fleet.ranges set next_seed = least(next_seed, (select min((data ->> 'from')::bigint) from gone where (data ->> 'range')::int = id))
     where campaign = $1`,
    campaign,
  );
  await sql('update fleet.ranges set end_seed = next_seed where campaign = $1', campaign);
  return (
    (await sql('update fleet.campaigns set stopped = true where id = $1 returning id', campaign)).length > 0
  );
}

interface OpenSeedRange {
  readonly id: number;
  readonly campaign: number;
  readonly first_seed: number;
  next_seed: number;
  readonly end_seed: number | null;
  /**
   * The pass value for stride scheduling: the lowest goes next. It grows more slowly for recently failing
   * scenarios.
   */
  pass: number;
  /** The number of seeds that fit in one batch. Null until a batch has been timed. */
  readonly fitting: number | null;
  readonly is_mutants: boolean;
  readonly is_finder: boolean;
}

function rankOf({ is_mutants, first_seed, next_seed, end_seed }: OpenSeedRange): number {
  if (is_mutants) return ranks.mutants;
  return next_seed === first_seed ? ranks.newBuild : end_seed === null ? ranks.forever : ranks.moreSeeds;
}

/**
 * Orders ranges by rank. Finite campaigns go first, newest first. Unlimited campaigns share the remaining
 * capacity.
 */
function byUrgency(a: OpenSeedRange, b: OpenSeedRange): number {
  const age = ({ end_seed, campaign }: OpenSeedRange): number => (end_seed === null ? 0 : campaign);
  return rankOf(b) - rankOf(a) || age(b) - age(a) || a.pass - b.pass || a.id - b.id;
}

async function planSome(db: Database, sql: Sql, wanted: number): Promise<void> {
  const ranges = await sql<OpenSeedRange>(`
    select s.*, s.turn as pass, batch_ms * done / nullif(wall_ms, 0) as fitting, mutants is not null as is_mutants, scenario in (
      select scenario from fleet.failures join fleet.ranges found on found.id = range where last_seen > now() - interval '1 day') as is_finder
    from fleet.ranges s join fleet.campaigns c on c.id = campaign where end_seed is null or next_seed < end_seed`);
  // A new range starts near the current pass value, so that it does not monopolize the queue.
  const latest = ranges.reduce(
    (most, { pass, end_seed }) => (end_seed === null ? Math.max(most, pass) : most),
    0,
  );
  const [jobs, moved]: [[number, Batch][], Set<OpenSeedRange>] = [[], new Set()];
  while (jobs.length < wanted) {
    const [range] = ranges.filter(({ next_seed, end_seed }) => next_seed !== end_seed).sort(byUrgency);
    if (range === undefined) break;
    const { id, campaign, next_seed: from, end_seed, fitting, is_mutants } = range;
    const count = is_mutants
      ? 1
      : Math.min(Math.max(1, fitting ?? 4), batchSeedsMax, (end_seed ?? Infinity) - from);
    jobs.push([rankOf(range), { kind: 'seeds', campaign, range: id, from, count }]);
    range.next_seed += count;
    range.pass = Math.max(range.pass, latest - 1) + (range.is_finder ? 1 / failingScenarioWeight : 1);
    moved.add(range);
  }
  await enqueue(db, sql, jobs);
  await sql(
    `update fleet.ranges s set next_seed = m.next_seed, turn = m.pass
     from jsonb_to_recordset($1::text::jsonb) as m (id int, next_seed bigint, pass float8) where s.id = m.id`,
    JSON.stringify([...moved]),
  );
}

export async function countJobs(sql: Sql): Promise<{ readonly waiting: number; readonly running: number }> {
  const [counts = { waiting: 0, running: 0 }] = await sql<{ waiting: number; running: number }>(
    `select count(*) filter (where state < 'active') as waiting, count(*) filter (where state = 'active') as running from fleet_queue.job`,
  );
  return counts;
}

/**
 * Leases the next job. Returns 'done' if no work is queued or running, or null if the caller should retry
 * soon.
 */
export async function take(db: Database): Promise<Job | 'done' | null> {
  const fetch = async () => (await db.boss.fetch<Job['data']>(queueName))[0] ?? null;
  const job = await fetch();
  if (job !== null) return job;
  const isDone = await db.transaction(async (sql) => {
    const [planner] = await sql<{ mine: boolean }>(
      `select pg_try_advisory_xact_lock(hashtext('fleet.ranges')) as mine`,
    );
    if (planner?.mine !== true) return false;
    const before = await countJobs(sql);
    await planSome(db, sql, Math.min(plannedMax, 2 + before.running) - before.waiting);
    return before.running + before.waiting + (await countJobs(sql)).waiting === 0;
  });
  return isDone ? 'done' : fetch();
}

/** Renews job leases. They last `expire_seconds` from `started_on`, which pg-boss cannot reset. */
export async function renew(db: Database, jobs: readonly string[]): Promise<void> {
  await db.sql(
    `update fleet_queue.job set started_on = now() where name = $1 and id = any ($2::uuid[]) and state = 'active'`,
    queueName,
    jobs,
  );
}

/** Queues the jobs whose leases have expired again. */
export async function expireLeases(db: Database): Promise<void> {
  await db.sql(`update fleet_queue.job set state = 'retry'
    where state = 'active' and started_on + expire_seconds * interval '1 second' < now()`);
}

/** Atomically deletes the job and writes its results. Returns false if another worker already finished it. */
export function finish(db: Database, { id }: Job, write: (sql: Sql) => Promise<unknown>): Promise<boolean> {
  return db.transaction(async (sql) => {
    const { affected } = (await db.boss.deleteJob(queueName, id, within(sql))) as unknown as {
      affected: number;
    };
    if (affected === 1) await write(sql);
    return affected === 1;
  });
}

/** The settings for running one scenario's seeds in a campaign. */
export interface SeedRange extends Pick<
  Campaign,
  'scenarios' | 'flags' | 'knownFailures' | 'seeds' | 'mutants'
> {
  readonly id: number;
  readonly scenario: string;
  readonly build: number;
  readonly package: string;
  readonly stopped: boolean;
}

export async function seedRangeOf(sql: Sql, id: number): Promise<SeedRange> {
  const [range] = await sql<SeedRange>(
    `select s.id, scenario, scenarios, flags, known_failures as "knownFailures", seeds, mutants, stopped, build, package
     from fleet.ranges s join fleet.campaigns c on c.id = campaign join fleet.builds b on b.id = build where s.id = $1`,
    id,
  );
  return range as SeedRange;
}

export type Result = Omit<RunResult, 'scenario'> &
  Pick<SwarmResult, 'digest' | 'wallMs' | 'reached' | 'missed' | 'failpoints' | 'failures'>;

/** Replaces NUL characters and lone surrogates, which Postgres rejects in text. */
export const storable = (text: string): string => text.replace(/[\0\p{Surrogate}]/gu, '\ufffd');

export async function record(
  db: Database,
  sql: Sql,
  range: SeedRange,
  machine: string,
  results: readonly Result[],
  goalRuns = 0,
): Promise<void> {
  const [goals, failpoints] = [new Map<string, number>(), new Map<string, number>()];
  const add = (counts: Map<string, number>, name: string, more: number) =>
    counts.set(name, (counts.get(name) ?? 0) + more);
  const causes = new Map<string, Result[]>();
  for (const result of results) {
    for (const goal of [...result.reached, ...result.missed])
      add(goals, `${range.scenario}: ${goal}`, Number(result.reached.includes(goal)));
    for (const [site, times] of Object.entries(result.failpoints ?? {})) add(failpoints, site, times);
    for (const { signature } of result.failures.slice(0, 1))
      causes.set(signature, [...(causes.get(signature) ?? []), result]);
  }
  const older = await sql<{ id: number }>(
    `select f.id from fleet.failures f join fleet.ranges found on found.id = range
     where package = $1 and scenario = $2 and closed_by is null and last_build < $3`,
    range.package,
    range.scenario,
    range.build,
  );
  if (causes.size + older.length > 0) await lockFailures(sql, range.package);
  for (const failed of causes.values()) await recordFailure(db, sql, range, failed);
  await sql(
    `with seeds as (insert into fleet.results select seed, $1, passed, digest from jsonb_to_recordset($2::text::jsonb) as r (seed bigint, passed boolean, digest text)),
     batch as (insert into fleet.batches (machine, seeds, wall_ms, goals, failpoints) values ($3, $4::int, $5::int, $6::text::jsonb, $7::text::jsonb))
     update fleet.ranges set done = done + $4::int, wall_ms = wall_ms + $5::int, failed = failed + $8 where id = $1`,
    range.id,
    JSON.stringify(results, ['seed', 'passed', 'digest']),
    machine,
    results.length,
    results.reduce((sum, { wallMs }) => sum + wallMs, 1),
    JSON.stringify(Object.fromEntries(goals)),
    JSON.stringify(Object.fromEntries(failpoints)),
    results.filter(({ passed }) => !passed).length,
  );
  if (range.mutants === null) await recordVerdict(sql, range, results, goalRuns);
  await closeFixed(
    sql,
    older.map(({ id }) => id),
  );
}

/** A continuous campaign keeps only its most frequent notes. */
const notesMax = 200;
/** The number of results that a range keeps for the dashboard's grid and distributions. */
const latestMax = 100;

/**
 * Adds a batch to the notes of its range, whose row the caller has locked. A batch has only some of the
 * seeds, so a property stays inconclusive only while it is so in every batch.
 */
async function recordVerdict(
  sql: Sql,
  { id, scenario }: SeedRange,
  results: readonly Result[],
  goalRuns: number,
): Promise<void> {
  const batch = verdictOf(
    results.map((result) => ({ ...result, scenario })),
    'test',
  );
  const [row] = await sql<{ verdict: string | null; latest: string | null }>(
    'select verdict, latest from fleet.ranges where id = $1',
    id,
  );
  const all = [
    ...(row?.verdict ? [migrateResult(JSON.parse(row.verdict)) as Omit<TestVerdict, 'outcome'>] : []),
    batch,
  ];
  const reasons = batch.reasons.filter(
    (reason) => reason.id !== undefined && all[0]?.reasons.some((earlier) => earlier.id === reason.id),
  );
  reasons.push(...missedGoalsAfter(all.at(-2)?.reasons, { scenario, goalRuns, results }));
  const sum = sumNotes(all);
  // The failures have a table of their own.
  const latest = results.map((result) => ({
    ...result,
    failures: [],
    knownFailures: [],
    fingerprint: {},
    patch: undefined,
  }));
  await sql(
    'update fleet.ranges set verdict = $2, latest = $3 where id = $1',
    id,
    JSON.stringify({ ...sum, notes: sum.notes.slice(0, notesMax), reasons }),
    JSON.stringify([...(JSON.parse(row?.latest ?? '[]') as Result[]), ...latest].slice(-latestMax)),
  );
}

/**
 * Records a failure once per signature. An occurrence in a build older than the fix counts toward the closed
 * failure. An occurrence in the fixed build or later opens a new failure.
 */
async function recordFailure(
  db: Database,
  sql: Sql,
  range: SeedRange,
  failed: readonly Result[],
): Promise<void> {
  const {
    seed,
    outcome = 'failed',
    failures: [failure = { signature: '', id: '', message: '', pattern: undefined, entries: undefined }],
  } = failed[0] as Result;
  const entries = failure.entries ?? (failure.pattern && [failure.pattern]);
  const cause = [range.package, storable(failure.signature), range.build, failed.length];
  const countSighting = (id: number): Promise<unknown> =>
    sql(
      `insert into fleet.sightings as g values ($1, $2, $3) on conflict (failure, range) do update set seeds = g.seeds + $3`,
      id,
      range.id,
      failed.length,
    );
  const [known] = await sql<{ id: number }>(
    `update fleet.failures set seeds = seeds + $4, last_seen = now(), last_build = greatest(last_build, $3) where id = (
       select min(id) from fleet.failures where package = $1 and signature = $2 and (closed_by is null or closed_by > $3)) returning id`,
    ...cause,
  );
  if (known !== undefined) return void (await countSighting(known.id));
  const [{ id } = { id: 0 }] = await sql<{ id: number }>(
    'insert into fleet.failures (package, signature, last_build, seeds, message, range, seed, entry, outcome) values ($1, $2, $3, $4, $5, $6, $7, $8, $9) returning id',
    ...cause,
    storable(formatViolation(failure)),
    range.id,
    Number(seed),
    entries?.map(formatEntry).join(', ') ?? null,
    outcome,
  );
  await countSighting(id);
  await enqueueTasks(db, sql, { kind: 'investigate', failure: id });
}
