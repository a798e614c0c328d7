/** Tests the comparison of requests with their writes, on the real pg and Postgres. */
import { describe, expect, it } from 'vitest';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { runResultOf, verdictOf } from '../../../../sim/run/verdict/verdict.ts';
import type { Client } from '../../../../sim/run/workload/clients.ts';
import type { PostgresState } from '../../../../sim/services/postgres/queries.ts';
import { postgres, type PostgresOptions } from '../../../../sim/services/postgres/service.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { complete, seeds, testProgram } from './support.ts';

const sql = 'create table orders (id text primary key); create table payments (id text primary key)';
const correct = ['/single', '/atomic', '/dry-run', '/idempotent', '/no-op', '/retry', '/optional-read'];
const [acknowledged, atomic] = ['request/acknowledged-writes', 'request/atomic-writes'];

function run(paths: readonly string[], more: Scenario = {}, db: PostgresOptions = {}, seed = '1'): RunInfo {
  const scenario = complete({
    machines: {
      db: postgres({ setup: { sql }, ...db }),
      api: testProgram('routes.mjs', { ready: { port: 3000 } }),
    },
    primary: 'api',
    incompleteWrites: 'fail',
    *workload(client: Client) {
      for (let i = client.number; ; i++) {
        yield* client.fetch(`http://api:3000${paths[i % paths.length]}`, { method: 'POST', body: 'x' });
        yield* client.sleep(100);
      }
    },
    ...more,
  } as Scenario);
  return runScenario({ scenario, seed }).info;
}

const found = ({ verdict }: RunInfo): string[] =>
  verdict.violations.map(({ id, cause }) => `${id} ${cause?.['route']}`);

const countUnpaid = (services: Record<string, unknown>): number =>
  (services['db'] as PostgresState).query('table orders except table payments').length;

const killAt = (line: string): Scenario => ({
  *nemesis(nemesis: Nemesis) {
    yield* nemesis.sleep(1000);
    yield* nemesis.untilLog(line);
    nemesis.kill('api');
  },
});

const powerLoss: Scenario = {
  *nemesis(nemesis: Nemesis) {
    yield* nemesis.sleep(1000);
    yield* nemesis.bounce('db', 1500, 'drop');
  },
};

describe.runIf(canUseEngine('postgres'))('incomplete writes', () => {
  it('are found after a kill between two statements, unless those share a transaction', () => {
    const info = run(['/split'], killAt('between'));
    expect(found(info)).toEqual([`${atomic} POST /split`]);
    expect(info.verdict.violations[0]?.fields['problem']).toMatchObject({
      fields: { committed: 'insert into orders values (?)', missing: 'insert into payments values (?)' },
    });
    expect(found(run(['/atomic'], killAt('between')))).toEqual([]);
  });

  it.each([
    [1, [`${atomic} POST /split`]],
    [2, []],
  ])('depend on what the database did with statement %i, whose result was missed', (count, expected) => {
    const info = run(['/split'], {
      clients: 1,
      *nemesis(nemesis: Nemesis) {
        yield* nemesis.sleep(1000);
        yield* nemesis.untilBoundary({ machine: 'api', kind: 'send', target: 'c1' });
        for (let i = 0; i < count; i++)
          yield* nemesis.untilBoundary({ machine: 'api', kind: 'send', target: 'db' });
        nemesis.kill('api');
      },
      check: ({ services }) => countUnpaid(services) === expected.length,
    });
    expect(found(info)).toEqual(expected);
  });

  it('are undecided if Postgres cannot list its commits after a restart', () => {
    const outcomeWith = (more: Scenario) => {
      const info = run(
        ['/single'],
        { ...powerLoss, ...more },
        { settings: { track_commit_timestamp: false } },
      );
      return verdictOf([runResultOf(info)], 'test').outcome;
    };
    expect([outcomeWith({ incompleteWrites: {} }), outcomeWith({ incompleteWrites: 'warn' })]).toEqual([
      'inconclusive',
      'passed',
    ]);
  });

  it('include a response before the commit', () => {
    expect(found(run(['/early'], killAt('responded')))).toEqual([`${acknowledged} POST /early`]);
  });

  it('include a swallowed error, and no correct route beside it', () => {
    const info = run(['/swallowed', ...correct], { ...powerLoss, clients: 8, durationMs: 5000 });
    expect(found(info)).toEqual([`${acknowledged} POST /swallowed`]);
  });

  it('include a COMMIT that was a rollback, but not a write that was undone', () => {
    expect(found(run(['/aborted', '/compensated']))).toEqual([`${acknowledged} POST /aborted`]);
  });

  it('include a commit that a power loss has undone', () => {
    const info = run(['/single'], powerLoss, {
      settings: { synchronous_commit: false, wal_writer_delay: '1s' },
    });
    expect(found(info)).toEqual([`${acknowledged} POST /single`]);
  });

  it.each([true, false])('include a commit that a failover has lost (replica cut off: %s)', (isCutOff) => {
    function* nemesis(own: Nemesis & { promote(name: string): void }) {
      if (isCutOff) own.partition('db-1', 'db-2');
      yield* own.sleep(1000);
      own.kill('api');
      yield* own.sleep(200);
      own.promote('db-2');
    }
    const info = run(['/single'], { nemesis }, { replicas: 1 });
    expect(found(info)).toEqual(isCutOff ? [`${acknowledged} POST /single`] : []);
    expect(info.warnings).toBeUndefined();
  });

  it.each(seeds(12))('do not occur in correct routes under the default nemesis (seed %s)', (seed) => {
    const info = run(correct, { nemesis: {}, clients: 6, durationMs: 8000 }, {}, seed);
    expect(found(info)).toEqual([]);
    expect(info.warnings).toBeUndefined();
    expect(info.activity?.exercised?.written).toEqual(['orders', 'payments']);
  });

  it('agree with the tables under the default nemesis', () => {
    const runs = seeds(16).map((seed) => {
      let isTorn = false;
      const check: Scenario['check'] = ({ services }) => void (isTorn = countUnpaid(services) > 0);
      const info = run(['/split'], { nemesis: {}, durationMs: 4000, recoveryMs: 3000, check }, {}, seed);
      return { seed, isTorn, isFound: found(info).includes(`${atomic} POST /split`) };
    });
    expect(runs.filter(({ isTorn, isFound }) => isTorn !== isFound)).toEqual([]);
    expect(new Set(runs.map(({ isTorn }) => isTorn)).size).toBe(2);
  });

  it('are not tested by a health check', () => {
    const { reasons } = verdictOf([runResultOf(run(['/health']))], 'test');
    expect(reasons.map(({ id }) => id)).toEqual(['workload/uses-data']);
  });
});
