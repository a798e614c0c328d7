/** The steps of hangs that lead through the locks and the connection pools of a database. */
import { describe, expect, it } from 'vitest';
import type { RunRequest } from '../../../sim/run/run.ts';
import { postgres } from '../../../sim/services/postgres/service.ts';
import { canUseEngine } from '../../support/engines.ts';
import { complete, inlineProgram } from '../services/postgres/support.ts';
import { explain, notesOf, outline } from './support.ts';

const pool = (max: number) =>
  `const pool = new pg.Pool({ host: 'db', user: 'postgres', max: ${max} }); setInterval(() => {}, 1000);`;

/** Explains why nothing logs `done`. The bodies start at line 3 of their programs. */
function explained(bodies: Record<string, string>, faultSchedule: RunRequest['faultSchedule'] = []) {
  const programs = Object.entries(bodies).map(([name, body]) => [name, inlineProgram(body)] as const);
  const scenario = complete({
    machines: { db: postgres(), ...Object.fromEntries(programs) },
    eventually: { done: { withinMs: 4000, holds: ({ logs }) => logs('done').length > 0 } },
  });
  return explain({ scenario, faultSchedule }, { replays: 0 }).explanation;
}

describe.runIf(canUseEngine('postgres'))('a hang in a database client', () => {
  it('shows the line that waits for its own pool', () => {
    const app = `${pool(2)} await Promise.all([1, 2].map(async () => {
      const client = await pool.connect();
      await client.query('begin');
      await pool.query('select 1');
    }));`;
    expect(notesOf(explained({ app }))).toEqual(['wait/forever main.mjs:6']);
  });

  it('shows the statement that waits for a lock, and the last one of its holder', () => {
    const app = `const [one, two] = [await open(), await open()];
      await one.query('begin');
      await one.query('select pg_advisory_xact_lock(1)');
      await two.query('select pg_advisory_xact_lock(1)');`;
    const { steps } = explained({ app });
    expect(steps.filter(({ kind }) => kind === 'message').map(({ source }) => source?.line)).toEqual([5, 6]);
    expect(steps.map(({ label }) => label.messageId)).toContain('sql/lock-wait-holders');
  });

  it('shows the last statement of a holder that has lost power', () => {
    const holder = `if ((await (await open()).query('select pg_try_advisory_lock(1) as got')).rows[0].got) await sleep(1e6);`;
    const waiter = `await sleep(2600); await (await open()).query('select pg_advisory_lock(1)');`;
    const explanation = explained({ holder, waiter }, [
      { atNs: 2.5e9, kind: 'crash', member: 2, mode: 'drop' },
    ]);
    expect(outline(explanation).join('\n')).toMatch(
      /^holder > .*pg_try_advisory_lock[^]*fault[^]*waiter > /m,
    );
  });
});
