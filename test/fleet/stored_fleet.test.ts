/** A fleet that an earlier commit wrote opens with all its rows, and its waiting job can be taken. */
import { join } from 'node:path';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Database } from '../../fleet/database.ts';
import { take } from '../../fleet/queue.ts';
import { reportOf, writeReport } from '../../fleet/report.ts';
import { storedFormats } from '../../sim/base/stored_formats.ts';
import { readRunFile } from '../../sim/files/run_files.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { expectedOf, fixtureNames, fixturesNamed, fixtureText } from '../support/formats/fixtures.ts';
import { hasPostgres, startPostgres } from './postgres.ts';

async function query(address: string, text: string): Promise<object[]> {
  const client = new Client(address);
  await client.connect();
  try {
    return (await client.query<object>(text)).rows;
  } finally {
    await client.end();
  }
}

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
    const db = await Database.open({ address, name: 'main', creates: false });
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

  it("gets today's version with the first submission, and not by being read", async () => {
    const address = await restore(fixtureText('ab28c6a9/fleet.sql.gz'));
    const formats = [];
    for (const creates of [false, true]) {
      await (await Database.open({ address, name: 'main', creates })).close();
      formats.push(...(await query(address, 'select format from detcd_main.format')));
    }
    expect(formats).toEqual([{ format: 6 }, { format: storedFormats.fleet.version }]);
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
