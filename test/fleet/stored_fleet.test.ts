/** A fleet that an earlier commit wrote opens with all its rows, and its waiting job can be taken. */
import { join } from 'node:path';
import { PGlite } from '@electric-sql/pglite';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Database, DatabaseError } from '../../fleet/database.ts';
import { countJobs, expireLeases, finish, type Job, take } from '../../fleet/queue.ts';
import { reportOf, writeReport } from '../../fleet/report.ts';
import { storedFormats } from '../../sim/base/stored_formats.ts';
import { readRunFile } from '../../sim/files/run_files.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { expectedOf, fixtureNames, fixturesNamed, fixtureText } from '../support/formats/fixtures.ts';
import { hasPostgres, password, startPostgres } from './postgres.ts';

async function query(address: string, text: string): Promise<object[]> {
  const client = new Client(address);
  await client.connect();
  try {
    return (await client.query<object>(text)).rows;
  } finally {
    await client.end();
  }
}

/** The released fleet, whose waiting job has copies in other states. Each copy has its own first seed. */
const busyFleet = (): string => `${fixtureText('3f2228e4/fleet.sql.gz')}
  update detcd_main_queue.job set start_after = now() - interval '30 days', keep_until = now() - interval '16 days';
  insert into detcd_main_queue.job (name, priority, data, state, retry_limit, retry_count, expire_in, start_after, started_on, policy)
  select name, priority - seed, data || jsonb_build_object('from', seed), copy.state::detcd_main_queue.job_state, retry_limit, retries,
    lease::interval, now() + due::interval, now() - started::interval, policy
  from detcd_main_queue.job, (values
    (200, 'retry', 3, '1 minute', '-1 hour', '2 hours'),
    (300, 'active', 1, '1 minute', '-1 hour', '10 minutes'),
    (400, 'active', 0, '1 hour', '-1 hour', '10 minutes'),
    (500, 'created', 0, '1 minute', '1 hour', null)) as copy (seed, state, retries, lease, due, started);`;

/** Opens `busyFleet` as a worker does, and checks what becomes of each job. */
async function expectBusyJobs(address: string): Promise<void> {
  const db = await Database.open({ address, name: 'main', creates: false, usesQueue: true });
  onTestFinished(() => db.close());
  expect(await countJobs(db.sql)).toEqual({ waiting: 3, running: 2 });
  expect(await take(db)).toMatchObject({ data: { from: 100 }, retryCount: 0 });
  expect(await take(db)).toMatchObject({ data: { from: 200 }, retryCount: 4 });
  expect(await take(db)).toBeNull();
  await expireLeases(db);
  const expired = await take(db);
  expect(expired).toMatchObject({ data: { from: 300 }, retryCount: 2 });
  expect(await take(db)).toBeNull();
  const finishOnce = () => finish(db, expired as Job, () => Promise.resolve());
  expect([await finishOnce(), await finishOnce()]).toEqual([true, false]);
  expect(await countJobs(db.sql)).toEqual({ waiting: 1, running: 3 });
}

it('a stored fleet in a folder keeps its jobs', { tags: 'long' }, async () => {
  const folder = project({});
  const embedded = new PGlite(join(folder, 'postgres'));
  await embedded.exec(busyFleet());
  await embedded.close();
  await expectBusyJobs(folder);
});

describe.runIf(hasPostgres)('a stored fleet', { tags: 'slow' }, () => {
  let postgres: Awaited<ReturnType<typeof startPostgres>>;
  let databases = 0;
  beforeAll(async () => void (postgres = await startPostgres()));
  afterAll(() => postgres.end());

  /** Loads a dump into a new database, and returns its address. */
  async function restore(dump: string): Promise<string> {
    const name = `restored${++databases}`;
    await query(postgres.url, `create database ${name}`);
    const address = postgres.url.replace(/postgres$/, name);
    await query(address, dump);
    return address;
  }

  it.each(fixturesNamed(fixtureNames.fleet))('%s has what its writer reported', async (fixture) => {
    const address = await restore(fixtureText(fixture));
    const db = await Database.open({ address, name: 'main', creates: false, usesQueue: true });
    onTestFinished(() => db.close());
    const report = await reportOf(db);
    // The machines are those of the last hour.
    const {
      at: _,
      machines: _machines,
      ...expected
    } = JSON.parse(fixtureText(expectedOf(fixture))) as typeof report;
    expect(report).toMatchObject(expected);
    const results = await db.sql<{ passed: boolean }>('select passed from fleet.results');
    expect([results.length, results.filter(({ passed }) => !passed).length]).toEqual([
      8,
      expected.failures[0]?.seeds,
    ]);

    const folder = project({});
    await writeReport(db, report, folder);
    const { verdict, faultSchedule } = readRunFile(join(folder, 'failures/1.detcd')).info;
    expect([verdict.violations[0]?.id, faultSchedule[0]?.kind]).toEqual(['scenario/check', 'kill']);
    // This machine's clock may be behind that of the writer.
    await db.sql(`update fleet_queue.job set start_after = now() - interval '1 minute'`);
    expect(await take(db)).toMatchObject({ data: { kind: 'seeds', campaign: 2, from: 100 } });
  });

  const open = (address: string, usesQueue: boolean) =>
    Database.open({ address, name: 'main', creates: false, usesQueue });
  const as = (user: string, address: string) => address.replace('//fleet:', `//${user}:`);
  const stateOf = (address: string) =>
    query(
      address,
      'select format, version, to_jsonb(job) as job from detcd_main.format, detcd_main_queue.version, detcd_main_queue.job order by id',
    );

  it.each(['ab28c6a9', '3f2228e4'])(
    'of %s is migrated for its queue, and not by being read',
    async (commit) => {
      const address = await restore(fixtureText(`${commit}/fleet.sql.gz`));
      const before = await stateOf(address);
      const reader = await open(address, false);
      expect(await countJobs(reader.sql)).toEqual({ waiting: 1, running: 0 });
      await reader.close();
      expect(await stateOf(address)).toEqual(before);
      // Workers may start at once.
      for (const db of await Promise.all([open(address, true), open(address, true)])) await db.close();
      expect(await stateOf(address)).toMatchObject([{ format: storedFormats.fleet.version }]);
    },
  );

  it('keeps the leases, retries and start times of its jobs', async () => {
    await expectBusyJobs(await restore(busyFleet()));
  });

  it('is unchanged if the migration loses its connection, and migrates later', async () => {
    // The trigger fires when the old tables have been dropped, and the new ones are being created.
    const address = await restore(`${busyFleet()}
      create function public.die() returns event_trigger language plpgsql as 'begin perform pg_terminate_backend(pg_backend_pid()); end';
      create event trigger die on ddl_command_end when tag in ('CREATE INDEX') execute function public.die();`);
    const before = await stateOf(address);
    await expect(open(address, true)).rejects.toThrow(DatabaseError);
    expect(await stateOf(address)).toEqual(before);
    await query(address, 'drop event trigger die');
    await expectBusyJobs(address);
  });

  it('keeps its owner and the privileges of other users, who cannot migrate it', async () => {
    const schemas = 'detcd_main, detcd_main_queue';
    const address = await restore(`
      create user owner password '${password}'; create user worker password '${password}'; create user reader password '${password}';
      do $$ begin execute format('grant create on database %I to owner', current_database()); end $$;
      set role owner; ${busyFleet()}
      grant usage on schema ${schemas} to worker, reader;
      grant all on all tables in schema ${schemas} to worker;
      grant select on all tables in schema ${schemas} to reader;`);
    await expect(open(as('worker', address), true)).rejects.toThrow('the user that created the fleet');
    await (await open(address, true)).close();
    await expectBusyJobs(as('worker', address));
    expect(await stateOf(as('reader', address))).toEqual(await stateOf(as('owner', address)));
    await expect(query(as('reader', address), 'delete from detcd_main_queue.job')).rejects.toThrow(
      'permission denied',
    );
  });

  it('of a newer release is refused by name', async () => {
    const address = await restore(
      `${fixtureText('ab28c6a9/fleet.sql.gz')} update detcd_main.format set format = 99;`,
    );
    await expect(Database.open({ address, name: 'main', creates: true })).rejects.toThrow(
      'a newer release of detcd wrote this fleet, in format version 99',
    );
  });
});
