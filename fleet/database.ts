/**
 * Stores a fleet's state in a Postgres server or in a local directory (PGlite). Each fleet has two schemas:
 * `detcd_NAME` for the tables below and `detcd_NAME_queue` for pg-boss. Database errors become usage errors
 * that never contain the password.
 *
 *     builds --< campaigns --< ranges (of one scenario's seeds) --< results (one per seed)
 *                                 \--< failures (one per signature) --< sightings (its seeds in each range)
 *                                 \--< known_failures (the seeds of each entry)
 *     batches (throughput and coverage of each finished batch)
 */
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Db, PgBoss } from 'pg-boss';
import { DataLock, failureReason, findVersionProblem, storedFormats, UsageError } from '../cli/internal.ts';
import { createQueue, migrateQueue, queueFormat } from './queue_schema.ts';
import type { Sql } from './sql.ts';

const postgresMin = 13;

/** The statements that create a fleet's tables. */
export const tables = `
  create table fleet.builds (id serial primary key, sha256 text not null, package text not null, name text not null, tarball bytea not null);
  create table fleet.campaigns (
    id serial primary key, build int not null references fleet.builds, scenarios jsonb not null, flags jsonb not null, seeds bigint, mutants jsonb,
    known_failures json,
    batch_ms int not null, stopped boolean not null default false, last_error text, error_count int not null default 0);
  create table fleet.ranges (
    id serial primary key, campaign int not null references fleet.campaigns, scenario text not null,
    first_seed bigint not null, next_seed bigint not null, end_seed bigint, turn float8 not null default 0,
    done bigint not null default 0, failed bigint not null default 0, wall_ms bigint not null default 0, verdict text, latest text);
  create index on fleet.ranges (campaign);
  create index on fleet.ranges (scenario);
  create index on fleet.ranges (campaign) where end_seed is null or next_seed < end_seed;
  create table fleet.results (seed bigint, range int, passed boolean not null, digest text, primary key (range, seed));
  create table fleet.batches (
    ended timestamptz not null default now(), machine text not null, seeds int not null, wall_ms int not null, goals jsonb, failpoints jsonb);
  create index on fleet.batches (ended);
  create table fleet.failures (
    id serial primary key, package text not null, signature text not null, message text not null, entry text, outcome text not null default 'failed',
    range int not null references fleet.ranges, seed bigint not null, seeds bigint not null, last_seen timestamptz not null default now(),
    last_build int not null, first_bad int, closed_by int, shrunk jsonb not null default '[]', trace bytea);
  create unique index on fleet.failures (package, md5(signature)) where closed_by is null;
  create table fleet.sightings (failure int references fleet.failures, range int references fleet.ranges, seeds bigint not null, primary key (failure, range));
  create table fleet.format as select ${storedFormats.fleet.version} as format;`;

/** A possibly transient database error. Workers retry after it. */
export class DatabaseError extends UsageError {}

class MissingFleetError extends UsageError {}

type Query = (text: string, values: unknown[]) => Promise<{ readonly rows?: unknown[] }>;

interface Driver {
  /** The database's location for messages, without credentials. */
  readonly place: string;
  /** Runs `work` on an exclusive connection. If it fails, any open transaction is rolled back. */
  withConnection<Result>(work: (query: Query) => Promise<Result>): Promise<Result>;
  close(): Promise<void>;
}

async function serverAt(address: string, connections: number): Promise<Driver> {
  const url = URL.parse(address);
  // An unescaped `/` or `#` in the password would be parsed as part of the path or fragment, and could be
  // printed.
  if (
    url === null ||
    !/^postgres(?:ql)?:$/.test(url.protocol) ||
    (url.pathname + url.search + url.hash).includes('@')
  )
    throw new UsageError(
      '--db: expected a folder, or postgres://USER:PASSWORD@HOST:PORT/DATABASE with special characters percent-encoded.',
    );
  const { default: pg } = await import('pg');
  pg.types.setTypeParser(pg.types.builtins.INT8, Number);
  const timeouts = { connectionTimeoutMillis: 10_000, query_timeout: 60_000, idleTimeoutMillis: 1000 };
  const pool = new pg.Pool({
    connectionString: address,
    application_name: 'detcd fleet',
    max: connections,
    ...timeouts,
  });
  // The next query on a broken connection reports the error.
  pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined));
  return {
    place: url.host + url.pathname,
    async withConnection(work) {
      const client = await pool.connect();
      const done = work((text, values) => client.query(text, values));
      done.then(
        () => client.release(),
        () => client.release(true),
      );
      return done;
    },
    close: () => pool.end(),
  };
}

async function embeddedIn(folder: string, creates: boolean): Promise<Driver> {
  const data = join(folder, 'postgres');
  if (!creates && !existsSync(data))
    throw new UsageError(
      `there is no fleet in ${folder}: create one with \`detcd fleet submit --seeds 100\`, or choose another with --db.`,
    );
  const { PGlite } = await import('@electric-sql/pglite');
  let lock: DataLock;
  try {
    lock = DataLock.take(folder);
  } catch (error) {
    throw new UsageError(
      `${failureReason(error)}. Only one command at a time can use a folder: watch progress with \`work --listen\`, or use a Postgres server.`,
    );
  }
  // The directory may be inside the user's package, so keep it out of git and out of builds.
  if (readdirSync(folder).length === 1) writeFileSync(join(folder, '.gitignore'), '*\n');
  const db = new PGlite(data);
  const query: Query = async (text, values) =>
    values.length > 0 ? db.query(text, values) : ((await db.exec(text)).at(-1) ?? {});
  let free: Promise<unknown> = Promise.resolve();
  return {
    place: folder,
    withConnection(work) {
      const done = free.then(() => work(query));
      free = done.catch(() => db.exec('rollback').catch(() => undefined));
      return done;
    },
    close: () =>
      free
        .then(() => db.close())
        .catch(() => undefined)
        .finally(() => lock.release()),
  };
}

/** Hints by prefix of the Postgres SQLSTATE or Node error code. */
const remedies: readonly (readonly [code: RegExp, words: string])[] = [
  [/^(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH)/, 'Is a Postgres running there?'],
  [/^3D/, 'Create it first, with createdb.'],
  [/^28/, 'Check the user and the password.'],
  [
    /^42501/,
    'The user needs CREATE on the database to create a fleet, and privileges on its two schemas to use it. After an upgrade of detcd, the user that created the fleet must submit or work first (docs/how-to/fleet.md).',
  ],
  [
    /^53100/,
    'Its disk is full. Nothing was partly written, and workers keep their results until there is space.',
  ],
];

export interface DatabaseOptions {
  /** A URL or a folder. */
  readonly address: string;
  readonly name: string;
  /** Whether to create the fleet if it does not exist. */
  readonly creates: boolean;
  /**
   * Whether the caller adds or takes jobs, which migrates an older fleet. Otherwise opening writes nothing.
   * Default: `creates`.
   */
  readonly usesQueue?: boolean;
  /** Whether to open a server that lacks the fleet, which another command may create. See `hasFleet`. */
  readonly waits?: boolean;
  readonly connections?: number;
}

export class Database {
  readonly name: string;
  /** The queue. It is started only with `usesQueue`. */
  readonly boss: PgBoss;
  private readonly driver: Driver;
  private isPrepared = false;

  private constructor(driver: Driver, name: string, Boss: typeof PgBoss) {
    this.driver = driver;
    this.name = name;
    this.boss = new Boss({
      ...within(this.sql),
      schema: `detcd_${name}_queue`,
      migrate: false,
      // pg-boss's maintenance deletes a job that has waited for two weeks, and its seeds would never run.
      supervise: false,
      schedule: false,
      registerInstance: false,
    });
    // Only the refresh of its cache runs in the background. The next query reports the error.
    this.boss.on('error', () => undefined);
  }

  /** Throws UsageError. */
  static async open({
    address,
    name,
    creates,
    usesQueue = creates,
    waits = false,
    connections = 4,
  }: DatabaseOptions): Promise<Database> {
    if (!/^[a-z][a-z0-9]{0,29}$/.test(name))
      throw new UsageError('--fleet: expected lowercase letters and digits.');
    const { PgBoss: Boss } = await import('pg-boss');
    const driver = /:\/|:.*@|password=/.test(address)
      ? await serverAt(address, connections)
      : await embeddedIn(address, creates);
    const db = new Database(driver, name, Boss);
    try {
      if (waits) await db.hasFleet();
      else await db.transaction((sql) => db.prepare(sql, { creates, usesQueue }));
      if (usesQueue) await db.boss.start();
      return db;
    } catch (error) {
      await db.close();
      throw error;
    }
  }

  /** Whether the fleet exists by now. It only reads. Throws UsageError if the fleet cannot be used. */
  async hasFleet(): Promise<boolean> {
    try {
      if (!this.isPrepared) await this.transaction((sql) => this.prepare(sql));
    } catch (error) {
      if (!(error instanceof MissingFleetError)) throw error;
    }
    return this.isPrepared;
  }

  /**
   * Creates a missing fleet or migrates an older one, in one transaction. Many workers may start at once, and
   * any of them may crash.
   */
  private async prepare(sql: Sql, { creates = false, usesQueue = false } = {}): Promise<void> {
    const {
      name,
      driver: { place },
    } = this;
    const queueSchema = `detcd_${name}_queue`;
    const [server] = await sql<{ major: number }>(
      `select current_setting('server_version_num')::int / 10000 as major`,
    );
    if ((server?.major ?? 0) < postgresMin)
      throw new UsageError(`${place}: expected Postgres ${postgresMin} or later, found ${server?.major}.`);
    await sql(`select pg_advisory_xact_lock(hashtext('fleet.format'))`);
    const schemas = await sql<{ name: string; marked: boolean }>(`
      select substr(nspname, 7) as name, exists (select from pg_class where relnamespace = n.oid and relname = 'format') as marked
      from pg_namespace n where nspname ~ '^detcd_[a-z0-9]+$'`);
    const own = schemas.find((each) => each.name === name);
    if (own?.marked === false)
      throw new UsageError(
        `${place}: the schema detcd_${name} exists but is not a fleet: choose another --fleet.`,
      );
    if (own === undefined) {
      const others = schemas.map((each) => each.name).join(', ') || 'none';
      if (!creates)
        throw new MissingFleetError(
          `${place} has no fleet "${name}" (it has: ${others}): \`detcd fleet submit\` creates one.`,
        );
      await sql(`create schema detcd_${name}; ${tables} create schema ${queueSchema}`);
      await createQueue(sql, queueSchema);
    }
    const [{ format } = { format: NaN }] = await sql<{ format: number }>('select format from fleet.format');
    const problem = findVersionProblem(storedFormats.fleet, format);
    if (problem !== null) throw new UsageError(`${place}: --fleet ${name}: ${problem.message}.`);
    // An older fleet's rows can be read as they are.
    if (usesQueue && format < storedFormats.fleet.version) {
      await sql('update fleet.format set format = $1', storedFormats.fleet.version);
      if (format < queueFormat) await migrateQueue(sql, queueSchema);
    }
    this.isPrepared = true;
  }

  readonly sql: Sql = (text, ...values) => this.connected((sql) => sql(text, ...values));

  /**
   * Runs `work` in a transaction. The idle timeout releases the locks of a worker that loses its connection.
   */
  transaction<Result>(
    work: (sql: Sql) => Promise<Result>,
    mode: 'read write' | 'read only' = 'read write',
  ): Promise<Result> {
    return this.connected(async (sql) => {
      await sql(`begin ${mode}; set local idle_in_transaction_session_timeout = '30s'`);
      const result = await work(sql);
      await sql('commit');
      return result;
    });
  }

  private async connected<Result>(work: (sql: Sql) => Promise<Result>): Promise<Result> {
    const placed = (text: string): string => text.replace(/\bfleet(?=\.|_queue\.)/g, `detcd_${this.name}`);
    try {
      return await this.driver.withConnection((query) =>
        work(async (text, ...values) => ((await query(placed(text), values)).rows ?? []) as never),
      );
    } catch (error) {
      if (error instanceof UsageError) throw error;
      const { code = '', message } = error as NodeJS.ErrnoException;
      const [, remedy = ''] = remedies.find(([pattern]) => pattern.test(code)) ?? [];
      // Class 42 errors (permissions, invalid SQL) are permanent, so they must not be retried.
      throw new (code.startsWith('42') ? UsageError : DatabaseError)(
        `the database at ${this.driver.place}: ${message || code}. ${remedy}`.trim(),
      );
    }
  }

  async close(): Promise<void> {
    await this.boss.stop({ graceful: false });
    await this.driver.close();
  }
}

/** Returns the options that make a pg-boss call run in this transaction. */
export function within(sql: Sql): { readonly db: Db } {
  return {
    db: { executeSql: async (text, values?: unknown[]) => ({ rows: await sql(text, ...(values ?? [])) }) },
  };
}
