/** Checks that Postgres' guarantees hold under faults, and that the anomalies that it allows are found. */
import { describe, expect, it } from 'vitest';
import { calls, checkIsolation, type TransactionStep, virtualTime } from '../../../../sim/api/checkers.ts';
import type { NemesisOptions } from '../../../../sim/faults/strategies/default_nemesis.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { CompleteScenario, NemesisOf } from '../../../../sim/run/scenario/scenario.ts';
import { postgres, type PostgresOptions } from '../../../../sim/services/postgres/service.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { complete, seeds, testProgram } from './support.ts';

type Faults = ((nemesis: NemesisOf<{ db: ReturnType<typeof postgres> }>) => Script) | NemesisOptions;

const lostCommit = 'an acknowledged commit is lost';

/** Two programs insert rows. Each acknowledged row must be there at the end, on these machines. */
function writers(options: PostgresOptions, nemesis: Faults, durationMs: number): CompleteScenario {
  const setup = { sql: 'create table rows (id uuid primary key, padding text)' };
  return complete({
    machines: { db: postgres({ setup, ...options }), writer: testProgram('writer.mjs', { count: 2 }) },
    durationMs,
    recoveryMs: 1000,
    nemesis,
    check({ services, logs }) {
      const acknowledged = logs('acknowledged').map(({ id }) => id as string);
      const rows = services.db.query('select id from rows where id = any($1) and length(padding) = 1440', [
        acknowledged,
      ]);
      return rows.length === acknowledged.length || lostCommit;
    },
  });
}

const messagesOf = (scenario: CompleteScenario, seed: string): string[] =>
  runScenario({ scenario, seed }).info.verdict.violations.map(({ message }) => message);

/** Cuts the power three times: in the middle of a write or a sync if one comes, and also during recovery. */
const powerLosses: Faults = function* (nemesis) {
  const { random } = nemesis;
  for (let i = 0; i < 3; i++) {
    yield* nemesis.sleepBetween(1, random.pick([40, 1000, 1000]));
    yield* nemesis.untilBoundary({ machine: 'db', kind: random.pick(['write', 'sync', 'synced']) }, 300);
    nemesis.crash('db', random.pick(['tear', 'tear', 'drop', 'random']));
    yield* nemesis.sleepBetween(1, 100);
    nemesis.restart('db');
  }
};

describe.runIf(canUseEngine('postgres'))('Postgres', () => {
  it('loses no acknowledged commit to power losses with torn writes, in 200 seeds', () => {
    const scenario = writers({}, powerLosses, 3500);
    for (const seed of seeds(200)) expect(messagesOf(scenario, seed), `seed ${seed}`).toEqual([]);
  });

  it('loses some with fsync=off', () => {
    const scenario = writers({ settings: { fsync: false } }, powerLosses, 3500);
    expect(seeds(10).some((seed) => messagesOf(scenario, seed).includes(lostCommit))).toBe(true);
  });

  it.for([
    ['alone', {}],
    ['with a replica', { replicas: 1 }],
    [
      'with synchronous replication and failovers',
      { replicas: 1, failover: true, settings: { synchronous_standby_names: '*' } },
    ],
  ] as const)('survives the default nemesis %s', ([, options]) => {
    const scenario = writers(options, {}, 10_000);
    for (const seed of seeds(15)) expect(messagesOf(scenario, seed), `seed ${seed}`).toEqual([]);
  });

  it('gives one digest for one seed, also in a replay', () => {
    const request = { scenario: writers({ replicas: 1, failover: true }, {}, 10_000), seed: '3' };
    const { digest, faultSchedule } = runScenario(request).info;
    runScenario({ ...request, seed: '4' });
    expect(runScenario(request).info.digest).toBe(digest);
    expect(runScenario({ ...request, faultSchedule }).info.digest).toBe(digest);
  });

  it('loses commits in a failover to an asynchronous replica, and the shrinker keeps the promotion', () => {
    const scenario = writers(
      { replicas: 1 },
      function* (nemesis) {
        nemesis.replicaLag('db-2', 200);
        nemesis.clockStep('writer-1', 5);
        yield* nemesis.sleep(500);
        nemesis.partition(['db-1'], ['db-2']);
        yield* nemesis.sleep(500);
        nemesis.promote('db-2');
      },
      2000,
    );
    expect(messagesOf(scenario, '1')).toEqual([lostCommit]);
    const kinds = shrink({ scenario, seed: '1' }, { attempts: 15 }).file.info.faultSchedule.map(
      ({ kind }) => kind,
    );
    expect(kinds).toContain('promote');
    expect(kinds).not.toContain('replicaLag');
  });

  it('makes the old primary a replica of the new one, through two failovers', () => {
    const seen: unknown[] = [];
    const scenario = complete({
      machines: {
        db: postgres({ replicas: 2, setup: { sql: 'create table rows (id uuid, padding text)' } }),
        writer: testProgram('writer.mjs'),
      },
      durationMs: 6000,
      *nemesis(nemesis) {
        for (const replica of ['db-2', 'db-3']) {
          yield* nemesis.sleep(2000);
          nemesis.promote(replica);
          seen.push(nemesis.leader());
        }
      },
      check({ services: { db }, logs }) {
        const late = logs('acknowledged').find(({ atMs }) => atMs > 5000)?.['id'] as string;
        const sql = 'select pg_is_in_recovery() as is_replica from rows where id = $1';
        seen.push(
          db.primary,
          ...['db-1', 'db-2', 'db-3'].flatMap((machine) => db.query(sql, [late], { machine })),
        );
      },
    });
    expect(messagesOf(scenario, '1')).toEqual([]);
    expect(seen).toEqual([1, 2, 'db-3', { is_replica: true }, { is_replica: true }, { is_replica: false }]);
  });

  it.for([
    ['serializable', 'serializable', []],
    ['repeatable read', 'snapshot isolation', ['G2-item']],
    ['read committed', 'read committed', ['G-single', 'G2-item']],
  ] as const)('at %s provides %s, with the anomalies %j', ([ISOLATION, provided, expected]) => {
    const found = new Set<string>();
    const setup = {
      sql: `create table lists (key text primary key, items integer[] not null default '{}');
        insert into lists select 'k' || n from generate_series(0, 3) n`,
    };
    const scenario = complete({
      machines: {
        db: postgres({ setup, settings: { deadlock_timeout: '10ms' } }),
        app: testProgram('list_append.mjs', { count: 2, env: { ISOLATION } }),
      },
      durationMs: 6000,
      nemesis: {},
      check({ logs }) {
        const ends = new Map(logs('ended').map((record) => [record['id'], record]));
        const history = logs('invoked').map(({ id, steps, atMs }) => {
          const end = ends.get(id);
          const output = end?.['output'] as TransactionStep[];
          const call = { client: id as number, input: { kind: 'txn' as const, steps }, start: atMs };
          return { ...call, ...(end && { end: end.atMs, output, failed: output === undefined }) };
        });
        const { anomalies, holds } = checkIsolation(calls(history), virtualTime);
        for (const { name } of anomalies) found.add(name);
        const isBroken = anomalies.some(({ breaks }) =>
          breaks.some((level) => levels[provided].includes(level)),
        );
        return !isBroken || `only ${holds.join(', ')} holds`;
      },
    });
    for (const seed of seeds(4)) expect(messagesOf(scenario, seed), `seed ${seed}`).toEqual([]);
    expect([...found]).toEqual(expect.arrayContaining([...expected]));
  });
});

const readCommitted = ['read uncommitted', 'read committed'];
/** The levels that each one includes. */
const levels = {
  'read committed': readCommitted,
  'snapshot isolation': [...readCommitted, 'snapshot isolation'],
  serializable: [...readCommitted, 'snapshot isolation', 'repeatable read', 'serializable'],
};
