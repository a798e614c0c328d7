/** The diagnoses of hangs that lead through the locks and the connection pools of a database. */
import { describe, expect, it } from 'vitest';
import type { RunRequest } from '../../sim/run/run.ts';
import { postgres } from '../../sim/services/postgres/service.ts';
import { canUseEngine } from '../engines.ts';
import { complete, inlineProgram } from '../services/postgres/support.ts';
import { explain, findingsOf } from './support.ts';

const pool = (max: number) =>
  `const pool = new pg.Pool({ host: 'db', user: 'postgres', max: ${max} }); setInterval(() => {}, 1000);`;

/** Returns the ids of the findings. The bodies start at line 3 of their programs. */
function diagnosed(
  bodies: Record<string, string>,
  faultSchedule: RunRequest['faultSchedule'] = [],
): string[] {
  const programs = Object.entries(bodies).map(([name, body]) => [name, inlineProgram(body)] as const);
  const scenario = complete({
    machines: { db: postgres(), ...Object.fromEntries(programs) },
    eventually: { done: { withinMs: 4000, holds: ({ logs }) => logs('done').length > 0 } },
  });
  const { explanation } = explain({ scenario, faultSchedule }, { replays: 0 });
  return findingsOf(explanation).map((each) => each.replace('main.mjs:', ''));
}

describe.runIf(canUseEngine('postgres'))('a hang in a database client', () => {
  it('is a deadlock if the holders of a pool wait for the pool', () => {
    const app = `${pool(2)} await Promise.all([1, 2].map(async () => {
      const client = await pool.connect();
      await client.query('begin');
      await pool.query('select 1');
    }));`;
    expect(diagnosed({ app }).toSorted()).toEqual(['hang/deadlock', 'hang/pool 6', 'hang/pool-holder 5']);
  });

  it('is a deadlock if a transaction awaits a statement that waits for its lock', () => {
    const app = `const [one, two] = [await open(), await open()];
      await one.query('begin');
      await one.query('select pg_advisory_xact_lock(1)');
      await two.query('select pg_advisory_xact_lock(1)');`;
    expect(diagnosed({ app })).toEqual(['hang/deadlock', 'hang/lock 6', 'hang/holder 5']);
  });

  it('shows every step of a long deadlock', () => {
    const app = `const holders = [await open(), await open(), await open(), await open()];
      await Promise.all(holders.map(async (holder, key) => {
        const other = await open();
        await sleep(100);
        await holder.query('select pg_advisory_lock(' + key + ')');
        await other.query('select pg_sleep(0.5), pg_advisory_lock(' + ((key + 1) % 4) + ')');
      }));`;
    expect(diagnosed({ app })).toEqual([
      'hang/deadlock',
      ...[1, 2, 3, 4].flatMap(() => ['hang/lock 8', 'hang/holder 7']),
    ]);
  });

  it('names the last use of a connection that was never released', () => {
    const app = `${pool(1)} setTimeout(async () => void (await pool.connect()), 2000);
      const client = await pool.connect();
      await client.query('select 1');`;
    expect(diagnosed({ app }).slice(0, 3)).toEqual(['hang/pool 3', 'hang/pool-holder 5', 'hang/idle-holder']);
  });

  it('leaves out a connection that is not in the pool', () => {
    const app = `${pool(1)} await (await open()).query('listen jobs');
      await (await pool.connect()).query('begin');
      await pool.query('select 1');`;
    expect(diagnosed({ app }).toSorted()).toEqual(['hang/deadlock', 'hang/pool 5', 'hang/pool-holder 4']);
  });

  it.for([
    ['select pg_advisory_lock(1)', 'select pg_advisory_unlock(1)'],
    ['lock table pg_description', 'commit'],
  ])('follows a lock that was handed on after the wait began: %s', ([lock, unlock]) => {
    const take = (atMs: number): string =>
      `const client = await open(); await sleep(${atMs}); await client.query('begin'); await client.query('${lock}');`;
    const first = `${take(0)} await sleep(1500); await client.query('${unlock}');`;
    const findings = diagnosed({
      first,
      second: `\n${take(500)}`,
      third: `${take(1000)} console.log('done');`,
    });
    expect(findings).toEqual(['hang/lock 3', 'hang/holder 4', 'hang/idle-holder']);
  });

  it('follows a lock to a holder that has lost power', () => {
    const holder = `if ((await (await open()).query('select pg_try_advisory_lock(1) as got')).rows[0].got) await sleep(1e6);`;
    const waiter = `await sleep(2600); await (await open()).query('select pg_advisory_lock(1)');`;
    const findings = diagnosed({ holder, waiter }, [{ atNs: 2.5e9, kind: 'crash', member: 2, mode: 'drop' }]);
    expect(findings).toEqual(['hang/lock 3', 'hang/holder 3', 'hang/peer-lost-power', 'hang/sentence']);
  });
});
