/**
 * A worker runs a fixed number of jobs at a time until it is stopped. All durable state is in the database,
 * so it can be killed at any time.
 *
 * - If the database is unavailable, the worker logs the error once, keeps its results and retries.
 * - If a job fails, the campaign records why and another worker gets the job. Repeated failures stop the
 *   campaign.
 * - If the local disk is full, the worker exits and releases its jobs.
 *
 * For each new failure, a worker shrinks it, bisects to the first bad build and then sends a notification.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Build, BuildHashMismatchError, type UnpackedBuild, type BuildWorkspace } from './builds.ts';
import { closeFixed, lockFailures } from './closing.ts';
import { type Database, DatabaseError } from './database.ts';
import {
  type Batch,
  type FailureTask,
  finish,
  type Job,
  jobLeaseSeconds,
  record,
  renew,
  type Result,
  enqueueTasks,
  expireLeases,
  stop,
  storable,
  type SeedRange,
  seedRangeOf,
  take,
} from './queue.ts';
import { queueName } from './queue_schema.ts';
import type { Sql } from './sql.ts';
import { failureLines, failuresOf } from './report.ts';
import { exitCodes, failureReason, UsageError } from '../cli/internal.ts';

export interface WorkerSettings {
  readonly machine: string;
  readonly jobs: number;
  /** Exit when no work is left, instead of waiting for more. */
  readonly untilDone: boolean;
  readonly webhook: string | undefined;
  readonly shrinkAttempts: number;
  /** Stops the worker and releases its jobs immediately. */
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
}

/** Writes a job's results in the transaction that finishes the job. */
type ResultWriter = (sql: Sql) => Promise<unknown>;
const nothing: ResultWriter = () => Promise.resolve();

interface Failure {
  readonly id: number;
  readonly signature: string;
  readonly range: number;
  readonly seed: number;
}

const triesMax = 5;
/** About an hour of retries. */
const notifyTriesMax = 60;
/**
 * The same seed may produce a different run in another build. A build has a failure if any of this many
 * consecutive seeds reproduces it.
 */
const probeSeeds = 20;
const buildKeptMs = 6 * 3_600_000;

export class FleetWorker {
  private readonly db: Database;
  private readonly workspace: Pick<BuildWorkspace, 'unpack'>;
  private readonly settings: WorkerSettings;
  private readonly builds = new Map<number, { readonly ready: Promise<UnpackedBuild>; usedMs: number }>();
  private readonly leasedJobs = new Set<string>();
  private lastLoggedError = '';

  constructor(db: Database, workspace: Pick<BuildWorkspace, 'unpack'>, settings: WorkerSettings) {
    this.db = db;
    this.workspace = workspace;
    this.settings = settings;
  }

  async work(): Promise<void> {
    const timer = setInterval(
      () => void this.runMaintenance().catch(() => undefined),
      (jobLeaseSeconds * 1000) / 3,
    );
    try {
      await Promise.all(Array.from({ length: this.settings.jobs }, () => this.takeJobs()));
    } catch (error) {
      if (this.leasedJobs.size > 0)
        await this.db.boss.fail(queueName, [...this.leasedJobs]).catch(() => undefined);
      if (!this.settings.signal.aborted) throw error;
    } finally {
      clearInterval(timer);
    }
  }

  private async runMaintenance(): Promise<void> {
    await renew(this.db, [...this.leasedJobs]);
    // Only one worker at a time needs to expire old leases.
    const due = await this.db.sql(`update fleet_queue.queue set maintain_on = now()
      where maintain_on is null or maintain_on < now() - interval '${jobLeaseSeconds / 4} seconds' returning 1`);
    if (due.length > 0) {
      await expireLeases(this.db);
      await this.db.sql(
        `delete from fleet.batches where ended < (select max(ended) from fleet.batches) - interval '1 day'`,
      );
    }
    for (const [id, { ready, usedMs }] of this.builds)
      if (Date.now() - usedMs > buildKeptMs && this.builds.delete(id)) await (await ready).remove();
  }

  private backOff(ms: number): Promise<void> {
    return sleep(ms * (0.5 + Math.random()), undefined, { signal: this.settings.signal });
  }

  private async withRetries<Value>(work: () => Promise<Value>): Promise<Value> {
    for (let delayMs = 500; ; delayMs = Math.min(2 * delayMs, 10_000)) {
      this.settings.signal.throwIfAborted();
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error;
        if (error.message !== this.lastLoggedError)
          this.settings.log(`${(this.lastLoggedError = error.message)} Trying again.`);
        await this.backOff(delayMs);
      }
    }
  }

  private readonly sql: Sql = (text, ...values) => this.withRetries(() => this.db.sql(text, ...values));

  private async takeJobs(): Promise<void> {
    for (let idleMs = 0; ;) {
      const job = await this.withRetries(() => take(this.db));
      if (job === 'done' && this.settings.untilDone) return;
      if (job === null || job === 'done') {
        await this.backOff((idleMs = Math.min(idleMs + 250, 10_000)));
        continue;
      }
      idleMs = 0;
      this.leasedJobs.add(job.id);
      const { data } = job;
      const writeResults = await (data.kind === 'seeds' ? this.runBatch(data) : this.runTask(data)).catch(
        (error: unknown) => this.handleJobError(job, error),
      );
      if (writeResults !== null) await this.withRetries(() => finish(this.db, job, writeResults));
      this.leasedJobs.delete(job.id);
      this.lastLoggedError = '';
      // This machine may be the problem, so let other workers take the job first.
      if (writeResults === null && data.kind === 'seeds') await this.backOff(3000 * jobLeaseSeconds);
    }
  }

  /** Handles a failed job. Returns null to let its lease expire, so that it is retried. */
  private async handleJobError({ data, retryCount }: Job, error: unknown): Promise<ResultWriter | null> {
    const reason = storable(failureReason(error));
    this.settings.signal.throwIfAborted();
    if (/no space left/.test(reason))
      throw new UsageError(`this machine's disk is full, so its jobs go to others: ${reason}`);
    this.settings.log(reason);
    if (data.kind !== 'seeds') {
      if (retryCount < (data.kind === 'notify' ? notifyTriesMax : triesMax)) return null;
      return data.kind === 'investigate'
        ? (sql) => enqueueTasks(this.db, sql, { ...data, kind: 'notify' })
        : nothing;
    }
    const [noted] = await this.sql<{ error_count: number }>(
      'update fleet.campaigns set last_error = $2, error_count = error_count + 1 where id = $1 returning error_count',
      data.campaign,
      reason,
    );
    const isHopeless =
      error instanceof BuildHashMismatchError || Math.min(retryCount, noted?.error_count ?? 0) >= triesMax;
    return isHopeless ? (sql) => stop(sql, data.campaign) : null;
  }

  private build(id: number): Promise<UnpackedBuild> {
    const fetched = async (): Promise<UnpackedBuild> => {
      const [build] = await this.sql<Build>('select * from fleet.builds where id = $1', id);
      return this.workspace.unpack(build as Build, this.settings.signal);
    };
    const { ready = fetched() } = this.builds.get(id) ?? {};
    this.builds.set(id, { ready, usedMs: Date.now() });
    ready.catch(() => this.builds.delete(id));
    return ready;
  }

  private async runBatch({ range: id, from, count }: Batch): Promise<ResultWriter> {
    const range = await seedRangeOf(this.sql, id);
    if (range.stopped) return nothing;
    const { scenario, flags, mutants } = range;
    const build = await this.build(range.build);
    const { results, goalRuns } =
      mutants === null
        ? await build.swarm([scenario, ...flags, `--from=${from}`, `--seeds=${count}`], range)
        : { results: [await tryMutant(build, range, from)], goalRuns: 0 };
    if (results.length !== count)
      throw new Error(
        `${scenario}: the build was given ${count} seeds to run, but returned ${results.length} results`,
      );
    const failed = results.filter(({ passed }) => !passed).length;
    this.settings.log(
      mutants === null
        ? `${scenario} ${from} to ${from + count - 1}: ${failed === 0 ? 'passed' : `${failed} failed`}`
        : `${mutants[from]}: ${failed === 0 ? 'not found' : 'found'}`,
    );
    return (sql) => record(this.db, sql, range, this.settings.machine, results, goalRuns);
  }

  // --- failures

  private async runTask({ kind, failure: id, build = 0 }: FailureTask): Promise<ResultWriter> {
    if (kind === 'notify') return this.notify(id);
    const [failure] = (await this.sql<Failure>(
      'select id, signature, range, seed from fleet.failures where id = $1',
      id,
    )) as [Failure];
    const range = await seedRangeOf(this.sql, failure.range);
    if (kind === 'investigate') return this.investigate(failure, range);
    const isThere = await this.reproduces(build, failure, range);
    return async (sql) => {
      await lockFailures(sql, range.package);
      if (isThere === true)
        await sql('update fleet.failures set last_build = greatest(last_build, $2) where id = $1', id, build);
      // The seeds of this recheck do not count towards closing the failure. But the campaigns may have passed
      // enough seeds while this task kept the failure open.
      await closeFixed(sql, [id]);
    };
  }

  /** Whether the build reproduces the failure. Returns null if the build cannot run the scenario. */
  private async reproduces(
    id: number,
    { seed, signature }: Failure,
    range: SeedRange,
  ): Promise<boolean | null> {
    const { scenario, flags } = range;
    const build = await this.build(id);
    const shows = async (seeds: number): Promise<boolean> => {
      const { results } = await build.swarm(
        [scenario, ...flags, `--from=${seed}`, `--seeds=${seeds}`],
        range,
      );
      return results.some(({ failures }) => failures.some((each) => storable(each.signature) === signature));
    };
    try {
      return (await shows(1)) || (await shows(probeSeeds));
    } catch (error) {
      if ((error as Error).cause === exitCodes.usage && !/no space left/.test(String(error))) return null;
      throw error;
    }
  }

  private async investigate(failure: Failure, range: SeedRange): Promise<ResultWriter> {
    const history = (
      await this.sql<{ id: number }>(
        'select id from fleet.builds where package = $1 order by id',
        range.package,
      )
    ).map(({ id }) => id);
    let [good, bad] = [-1, history.indexOf(range.build)];
    while (bad - good > 1) {
      const middle = (good + bad) >> 1;
      if (await this.reproduces(history[middle] ?? 0, failure, range)) bad = middle;
      else good = middle;
    }
    const build = await this.build(range.build);
    // Shrinking fails for a run that threw, which has no trace.
    const shrunk = await build
      .shrink(
        [
          range.scenario,
          ...range.flags,
          `--seed=${failure.seed}`,
          `--attempts=${this.settings.shrinkAttempts}`,
        ],
        range,
      )
      .catch(() => null);
    const newest = history.filter((id) => id > range.build).slice(-1);
    return async (sql) => {
      await sql(
        'update fleet.failures set first_bad = $2, shrunk = $3::text::jsonb, trace = $4 where id = $1',
        failure.id,
        history[bad],
        JSON.stringify(shrunk?.left.map(storable) ?? []),
        shrunk?.trace ?? null,
      );
      await enqueueTasks(
        this.db,
        sql,
        { kind: 'notify', failure: failure.id },
        ...newest.map((id): FailureTask => ({ kind: 'recheck', failure: failure.id, build: id })),
      );
    };
  }

  /**
   * Logs a failure and posts it to the webhook. Delivery is at least once, and retries carry the same
   * `Idempotency-Key`.
   */
  private async notify(id: number): Promise<ResultWriter> {
    const { webhook, log } = this.settings;
    const [failure] = await failuresOf(this.sql, id);
    const text = failure === undefined ? '' : failureLines(failure).join('\n');
    log(text);
    if (webhook === undefined) return nothing;
    const headers = { 'content-type': 'application/json', 'idempotency-key': `detcd-${this.db.name}-${id}` };
    const call = {
      method: 'POST',
      headers,
      body: JSON.stringify({ text, failure }),
      signal: AbortSignal.timeout(10_000),
    };
    // The URL is a secret, and fetch errors would include it.
    const response = await fetch(webhook, call).catch(() => null);
    if (response?.ok !== true)
      throw new Error(
        `the webhook ${response === null ? "can't be reached" : `returned ${response.status}`}`,
      );
    return nothing;
  }
}

async function tryMutant(
  build: UnpackedBuild,
  { scenarios, flags, knownFailures = null, seeds }: SeedRange,
  mutant: number,
): Promise<Result> {
  const { results: runs } = await build.swarm(
    [...scenarios, ...flags, `--seeds=${seeds}`, '--stop-on-failure', '--run-limit=1m'],
    { env: { DETCD_MUTANT: String(mutant) }, knownFailures },
  );
  const wallMs = runs.reduce((sum, run) => sum + run.wallMs, 0);
  return {
    seed: String(mutant),
    passed: runs.every(({ passed }) => passed),
    digest: null,
    wallMs,
    reached: [],
    missed: [],
    failures: [],
  };
}
