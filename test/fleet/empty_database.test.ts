import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { Database } from '../../fleet/database.ts';
import { bin } from '../cli/run_here.ts';
import { hasPostgres, password, startPostgres } from './postgres.ts';

it.runIf(hasPostgres)(
  'the dashboard of a read-only user starts before the fleet exists, and shows it once it does',
  { tags: 'slow' },
  async () => {
    const { url, end } = await startPostgres();
    onTestFinished(end);
    const other = await Database.open({ address: url, name: 'other', creates: true });
    await other.sql(`create user reader password '${password}' in role pg_read_all_data`);
    await other.close();
    const args = ['fleet', 'report', '--listen', '0', '--db', url.replace('fleet', 'reader')];
    const dashboard = spawn(process.execPath, [bin, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
    onTestFinished(() => void dashboard.kill());
    const [printed] = await Promise.race([once(dashboard.stdout, 'data'), once(dashboard, 'exit')]);
    const home = /http\S+/.exec(String(printed))?.[0];
    const read = async () => (await fetch(`${home}fleet.json`)).json();
    const empty = await read();
    expect(empty).toMatchObject({ name: 'main', outcome: 'inconclusive', campaigns: [], machines: [] });
    expect((await fetch(`${home}failures/1.detcd`)).status).toBe(404);

    const db = await Database.open({ address: url, name: 'main', creates: true });
    onTestFinished(() => db.close());
    expect(await read()).toEqual({ ...(empty as object), at: expect.any(String) });
    await db.sql(`insert into fleet.batches (machine, seeds, wall_ms) values ('a', 1, 1000)`);
    expect(await read()).toMatchObject({ machines: [{ name: 'a' }] });
  },
);
