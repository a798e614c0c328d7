/** Tests `tests()` with the real pg and Postgres. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loader } from '../../../../cli/shared/run_selection.ts';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
import { postgres } from '../../../../sim/services/postgres/service.ts';
import { tests } from '../../../../sim/workloads/tests/workload.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { explain } from '../../explain/support.ts';
import { project } from '../../runtimes/node/project.ts';
import { infoOf, nodeTest, outcomesOf, server } from './suites.ts';

const pool = `import pg from 'pg'; const pool = new pg.Pool({ host: 'db', user: 'postgres' }).on('error', () => {});`;

/** Writes twice without a transaction, and responds with 400 to any error. */
const app = server(
  `if (method === 'GET') return (await pool.query('select sum(n) from entries')).rows[0].sum ?? '0';
  await pool.query('insert into entries values (1)');
  console.log('between');
  return pool.query('insert into entries select -1 from pg_sleep(0.1)').then(() => 200, () => 400);`,
  pool,
);
const calls = `it('reads', async () => assert.equal((await call('GET')).text, '0')); it('writes', () => call('POST'));`;

function scenarioOf(body: string, fields: Scenario = {}, hasServer = false) {
  const folder = project({ 'app.mjs': app, 'a.test.mjs': nodeTest(body) });
  const machines = {
    db: postgres({ setup: { sql: 'create table entries (n integer)' } }),
    ...(hasServer && { api: node(join(folder, 'app.mjs'), { ready: { port: 3000 } }) }),
  };
  function* nemesis(own: Nemesis) {
    yield* own.untilBoundary({ machine: hasServer ? 'api' : 'c1', kind: 'log', text: 'between' });
    yield* own.sleep(50);
    own.kill('db');
    yield* own.sleep(10);
    own.restart('db');
    yield* own.sleep(1000);
  }
  const workload = tests(join(folder, 'a.test.mjs'));
  return loader.loadObject(
    { machines, workload, nemesis, clients: 1, durationMs: 2000, recoveryMs: 0, ...fields },
    join(folder, 'sim.ts'),
  );
}

describe.runIf(canUseEngine('postgres'))('tests() with Postgres', () => {
  it.each([true, false])(
    'shows the test and the statements of a half-done request (server: %s)',
    (hasServer) => {
      const body = `${hasServer ? '' : "import './app.mjs';"} it('first', () => {}); it('writes', () => call('POST'));`;
      const { info, explanation } = explain({
        scenario: scenarioOf(body, { incompleteWrites: 'fail' }, hasServer),
      });
      expect(info.verdict.violations).toMatchObject([
        { id: 'request/atomic-writes', details: [{ fields: { test: { fields: { name: 'writes' } } } }, {}] },
      ]);
      const cited = explanation.steps.flatMap((step) =>
        step.kind !== 'fault' && step.kind !== 'violation' && step.isEvidence ? step.label.message : [],
      );
      expect(cited.slice(0, 3)).toEqual(
        ['POST /', 'values (1)', 'select -1'].map((text) => expect.stringContaining(text)),
      );
    },
  );

  it('resets a connection at each write of a request, unless the database is exempt', () => {
    const runsWith = (exempt: string[]) => {
      const scenario = scenarioOf(
        `import './app.mjs'; for (const name of 'abcdef') it(name, () => call('POST'));`,
        {
          nemesis: { strategies: ['reset-at-write'], exempt },
          incompleteWrites: 'fail',
        },
      );
      return [1, 2, 3, 4, 5, 6, 7, 8].map((seed) => infoOf(scenario, seed));
    };
    expect(runsWith([]).flatMap(({ verdict }) => verdict.violations.map(({ id }) => id))).toContain(
      'request/atomic-writes',
    );
    expect(runsWith(['db']).flatMap(({ strategies = [] }) => strategies)).toEqual([]);
  });

  it("fails for good after a half-done request in the test's process", () => {
    const { verdict } = infoOf(scenarioOf(`import './app.mjs'; ${calls}`));
    expect(verdict.violations).toMatchObject([{ id: 'tests/pass-again' }]);
  });

  it("counts a test's own lost connection, and fails for a statement that stays invalid", () => {
    const slow = `${pool} it('waits', () => { console.log('between'); return pool.query('select pg_sleep(0.1)'); });`;
    const info = infoOf(scenarioOf(slow));
    expect([info.verdict.violations, outcomesOf(info)]).toMatchObject([[], [{ failed: 1 }]]);
    // The recovery after a kill resets the statistics.
    const invalid = `it('divides', () => pool.query('select 1 / (stats_reset < pg_postmaster_start_time())::int from pg_stat_wal'));`;
    expect(infoOf(scenarioOf(slow + invalid)).verdict.violations).toMatchObject([{ id: 'tests/pass-again' }]);
  });
});
