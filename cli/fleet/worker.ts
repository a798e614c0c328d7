/**
 * A worker: so many jobs at a time, for as long as it is let. It holds nothing that the fleet could miss, so it may be killed at any moment.
 *
 *     the database is away      it says so once, keeps what it has found, and tries again
 *     a job can't be done       its campaign notes why, and it goes to somebody else; a campaign of which that is all that comes is stopped
 *     its own disk is full      it ends, and leaves its jobs to others
 *
 * A new failure is shrunk, its first bad build is found by bisection, and then the team is told.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Build, ForgedBuild, type Unpacked, type Workshop } from './builds.ts';
import { type Database, DatabaseError, queueName, type Sql } from './database.ts';
import {
  type Batch,
  type Errand,
  finish,
  type Job,
  loanSeconds,
  record,
  renew,
  type Result,
  sendOn,
  stop,
  storable,
  type Strand,
  strandOf,
  take,
} from './queue.ts';
import { failureLines, failuresOf } from './report.ts';
import { exitCodes, failureReason } from '../../sim/api/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';

export interface WorkerSettings {
  readonly machine: string;
  readonly jobs: number;
  /** Else it waits for more. */
  readonly untilDone: boolean;
  readonly webhook: string | undefined;
  readonly shrinkMs: number;
  /** Ends it: its jobs go back at once. */
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
}

/** What a job has found, to be written with its end. */
type Findings = (sql: Sql) => Promise<unknown>;
const nothing: Findings = () => Promise.resolve();

interface Failure {
  readonly id: number;
  readonly signature: string;
  readonly strand: number;
  readonly seed: number;
}

const triesMax = 5;
/** An hour of tries. */
const tellingsMax = 60;
/** Another build may draw otherwise from the same seed: it has a failure if one of so many seeds from there on shows it. */
const probeSeeds = 20;
const buildKeptMs = 6 * 3_600_000;

export class FleetWorker {
  private readonly db: Database;
  private readonly workshop: Pick<Workshop, 'unpack'>;
  private readonly settings: WorkerSettings;
  private readonly builds = new Map<number, { readonly ready: Promise<Unpacked>; usedMs: number }>();
  private readonly loans = new Set<string>();
  private lastComplaint = '';

  constructor(db: Database, workshop: Pick<Workshop, 'unpack'>, settings: WorkerSettings) {
    this.db = db;
    this.workshop = workshop;
    this.settings = settings;
  }

  async work(): Promise<void> {
    const timer = setInterval(() => void this.keepHouse().catch(() => undefined), (loanSeconds * 1000) / 3);
    try {
      await Promise.all(Array.from({ length: this.settings.jobs }, () => this.takeJobs()));
    } catch (error) {
      if (this.loans.size > 0) await this.db.boss.fail(queueName, [...this.loans]).catch(() => undefined);
      if (!this.settings.signal.aborted) throw error;
    } finally {
      clearInterval(timer);
    }
  }

  private async keepHouse(): Promise<void> {
    await renew(this.db, [...this.loans]);
    // One worker at a time is enough to look for loans that have run out.
    const due = await this.db.sql(`update fleet_queue.version set maintained_on = now()
      where maintained_on is null or maintained_on < now() - interval '${loanSeconds / 4} seconds' returning 1`);
    if (due.length > 0) {
      await this.db.boss.expire();
      await this.db.sql(
        `delete from fleet.batches where ended < (select max(ended) from fleet.batches) - interval '1 day'`,
      );
    }
    for (const [id, { ready, usedMs }] of this.builds)
      if (Date.now() - usedMs > buildKeptMs && this.builds.delete(id)) await (await ready).remove();
  }

  private rest(ms: number): Promise<void> {
    return sleep(ms * (0.5 + Math.random()), undefined, { signal: this.settings.signal });
  }

  private async patiently<Answer>(work: () => Promise<Answer>): Promise<Answer> {
    for (let restMs = 500; ; restMs = Math.min(2 * restMs, 10_000)) {
      this.settings.signal.throwIfAborted();
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error;
        if (error.message !== this.lastComplaint)
          this.settings.log(`${(this.lastComplaint = error.message)} Trying again.`);
        await this.rest(restMs);
      }
    }
  }

  private readonly sql: Sql = (text, ...values) => this.patiently(() => this.db.sql(text, ...values));

  private async takeJobs(): Promise<void> {
    for (let idleMs = 0; ;) {
      const job = await this.patiently(() => take(this.db));
      if (job === 'done' && this.settings.untilDone) return;
      if (job === null || job === 'done') {
        await this.rest((idleMs = Math.min(idleMs + 250, 10_000)));
        continue;
      }
      idleMs = 0;
      this.loans.add(job.id);
      const { data } = job;
      const findings = await (data.kind === 'seeds' ? this.runBatch(data) : this.runErrand(data)).catch(
        (error: unknown) => this.giveUp(job, error),
      );
      if (findings !== null) await this.patiently(() => finish(this.db, job, findings));
      this.loans.delete(job.id);
      this.lastComplaint = '';
      // It may be this machine that is broken: others get the job first.
      if (findings === null && data.kind === 'seeds') await this.rest(3000 * loanSeconds);
    }
  }

  /** Null: its loan runs out, and it is tried again. */
  private async giveUp({ data, retryCount }: Job, error: unknown): Promise<Findings | null> {
    const reason = storable(failureReason(error));
    this.settings.signal.throwIfAborted();
    if (/no space left/.test(reason))
      throw new UsageError(`this machine's disk is full, so its jobs go to others: ${reason}`);
    this.settings.log(reason);
    if (data.kind !== 'seeds') {
      if (retryCount < (data.kind === 'tell' ? tellingsMax : triesMax)) return null;
      return data.kind === 'examine' ? (sql) => sendOn(this.db, sql, { ...data, kind: 'tell' }) : nothing;
    }
    const [noted] = await this.sql<{ troubles: number }>(
      'update fleet.campaigns set trouble = $2, troubles = troubles + 1 where id = $1 returning troubles',
      data.campaign,
      reason,
    );
    const isHopeless = error instanceof ForgedBuild || Math.min(retryCount, noted?.troubles ?? 0) >= triesMax;
    return isHopeless ? (sql) => stop(sql, data.campaign) : null;
  }

  private build(id: number): Promise<Unpacked> {
    const fetched = async (): Promise<Unpacked> => {
      const [build] = await this.sql<Build>('select * from fleet.builds where id = $1', id);
      return this.workshop.unpack(build as Build, this.settings.signal);
    };
    const { ready = fetched() } = this.builds.get(id) ?? {};
    this.builds.set(id, { ready, usedMs: Date.now() });
    ready.catch(() => this.builds.delete(id));
    return ready;
  }

  private async runBatch({ strand: id, from, count }: Batch): Promise<Findings> {
    const strand = await strandOf(this.sql, id);
    if (strand.stopped) return nothing;
    const { scenario, flags, mutants } = strand;
    const build = await this.build(strand.build);
    const results =
      mutants === null
        ? await build.swarm([scenario, ...flags, `--from=${from}`, `--seeds=${count}`])
        : [await tryMutant(build, strand, from)];
    if (results.length !== count)
      throw new Error(`${scenario}: expected ${count} results of its build, got ${results.length}`);
    const failed = results.filter(({ passed }) => !passed).length;
    this.settings.log(
      mutants === null
        ? `${scenario} ${from} to ${from + count - 1}: ${failed === 0 ? 'passed' : `${failed} failed`}`
        : `${mutants[from]}: ${failed === 0 ? 'not found' : 'found'}`,
    );
    return (sql) => record(this.db, sql, strand, this.settings.machine, results);
  }

  // --- failures

  private async runErrand({ kind, failure: id, build = 0 }: Errand): Promise<Findings> {
    if (kind === 'tell') return this.tell(id);
    const [failure] = (await this.sql<Failure>(
      'select id, signature, strand, seed from fleet.failures where id = $1',
      id,
    )) as [Failure];
    const strand = await strandOf(this.sql, failure.strand);
    if (kind === 'examine') return this.examine(failure, strand);
    const isThere = await this.has(build, failure, strand);
    if (isThere === null) return nothing;
    if (isThere)
      return (sql) =>
        sql('update fleet.failures set last_build = greatest(last_build, $2) where id = $1', id, build);
    return (sql) =>
      sql(
        'update fleet.failures set closed_by = least(closed_by, $2) where id = $1 and last_build < $2',
        id,
        build,
      );
  }

  /** Null: that build can't run the scenario. */
  private async has(
    id: number,
    { seed, signature }: Failure,
    { scenario, flags }: Strand,
  ): Promise<boolean | null> {
    const build = await this.build(id);
    const shows = async (seeds: number): Promise<boolean> => {
      const results = await build.swarm([scenario, ...flags, `--from=${seed}`, `--seeds=${seeds}`]);
      return results.some(({ failures }) => failures.some((each) => storable(each.signature) === signature));
    };
    try {
      return (await shows(1)) || (await shows(probeSeeds));
    } catch (error) {
      if ((error as Error).cause === exitCodes.usage && !/no space left/.test(String(error))) return null;
      throw error;
    }
  }

  private async examine(failure: Failure, strand: Strand): Promise<Findings> {
    const history = (
      await this.sql<{ id: number }>(
        'select id from fleet.builds where package = $1 order by id',
        strand.package,
      )
    ).map(({ id }) => id);
    let [good, bad] = [-1, history.indexOf(strand.build)];
    while (bad - good > 1) {
      const middle = (good + bad) >> 1;
      if (await this.has(history[middle] ?? 0, failure, strand)) bad = middle;
      else good = middle;
    }
    const build = await this.build(strand.build);
    // A run that threw has no trace.
    const shrunk = await build
      .shrink([
        strand.scenario,
        ...strand.flags,
        `--seed=${failure.seed}`,
        `--time=${this.settings.shrinkMs}ms`,
      ])
      .catch(() => null);
    const newest = history.filter((id) => id > strand.build).slice(-1);
    return async (sql) => {
      await sql(
        'update fleet.failures set first_bad = $2, shrunk = $3::text::jsonb, trace = $4 where id = $1',
        failure.id,
        history[bad],
        JSON.stringify(shrunk?.left.map(storable) ?? []),
        shrunk?.trace ?? null,
      );
      await sendOn(
        this.db,
        sql,
        { kind: 'tell', failure: failure.id },
        ...newest.map((id): Errand => ({ kind: 'recheck', failure: failure.id, build: id })),
      );
    };
  }

  /** A worker that dies between the call and the job's end makes it come twice, with the same key. */
  private async tell(id: number): Promise<Findings> {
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
    // Its address is a secret, and errors would have it.
    const response = await fetch(webhook, call).catch(() => null);
    if (response?.ok !== true)
      throw new Error(`the webhook ${response === null ? "can't be reached" : `answers ${response.status}`}`);
    return nothing;
  }
}

async function tryMutant(
  build: Unpacked,
  { scenarios, flags, seeds }: Strand,
  mutant: number,
): Promise<Result> {
  const runs = await build.swarm(
    [...scenarios, ...flags, `--seeds=${seeds}`, '--stop-on-failure', '--run-limit=1m'],
    { DETCD_MUTANT: String(mutant) },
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
