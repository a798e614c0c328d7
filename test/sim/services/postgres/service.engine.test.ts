/** `postgres()`: its options, its setup, the queries of properties, and what the trace shows. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { UsageError } from '../../../../sim/base/input.ts';
import { processes } from '../../../../sim/run/scenario/deployment.ts';
import { unique } from '../../../../sim/run/properties/findings.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
import type { PostgresState } from '../../../../sim/services/postgres/queries.ts';
import { postgres, type PostgresOptions } from '../../../../sim/services/postgres/service.ts';
import { redis } from '../../../../sim/services/redis/service.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { explain, outline } from '../../explain/support.ts';
import { project } from '../../runtimes/node/project.ts';
import type { Machines } from '../../../../sim/run/scenario/scenario.ts';
import { complete, inlineProgram, second } from './support.ts';

const counter = { sql: 'create table counter (n integer); insert into counter values (52)' };

/** Runs the service, with a program if one is given, and returns what `read` finds in the check. */
function observe<Result>(options: PostgresOptions, read: (db: PostgresState) => Result, body?: string) {
  const seen = { result: undefined as Result, lines: [] as string[] };
  const scenario = complete({
    machines: { db: postgres(options), ...(body !== undefined && { app: inlineProgram(body) }) },
    check({ services, logs }) {
      seen.result = read(services.db);
      seen.lines = logs().flatMap(({ machine, text }) => (machine === 'app' ? text : []));
    },
  });
  const file = runScenario({ scenario, seed: '1' });
  expect(file.info.verdict.violations).toEqual([]);
  return { ...seen, ...file };
}

const firstRow = (options: PostgresOptions, sql: string) => observe(options, (db) => db.query(sql)[0]).result;

describe.runIf(canUseEngine('postgres'))('postgres()', () => {
  it('has a replica streaming again before a rolling restart goes on', () => {
    let streams: number[] = [];
    const scenario = complete({
      machines: { db: postgres({ replicas: 2 }) },
      durationMs: 30_000,
      nemesis: (nemesis) => nemesis.rollingRestart(),
      check: ({ logs }) =>
        void (streams = logs().flatMap(({ text, atMs }) =>
          text.includes('started streaming WAL') ? atMs : [],
        )),
    });
    const { faultSchedule } = runScenario({ scenario, seed: '1' }).info;
    const stops = faultSchedule.filter(({ kind }) => kind !== 'restart').map(({ atNs }) => atNs / 1e6);
    const streamsAfter = (at: number) =>
      streams.some((atMs) => atMs > (stops[at] as number) && atMs <= (stops[at + 1] as number));
    expect([stops.length, streamsAfter(0), streamsAfter(1)]).toEqual([3, true, true]);
  });

  it('has the extensions, the time zones and the settings', () => {
    const extensions = ['pgcrypto', '"uuid-ossp"', 'citext', 'pg_trgm'];
    const setup = extensions.map((name) => ({ sql: `create extension ${name}` }));
    const row = firstRow(
      { setup: { sql: setup.map(({ sql }) => sql).join(';') }, settings: { timezone: 'Asia/Kolkata' } },
      `select encode(digest('a', 'sha1'), 'hex') as sha1, crypt('a', salted) = salted as matches,
        uuid_generate_v5(uuid_ns_dns(), 'example.com') as uuid, 'É'::citext = 'é' as folds,
        similarity('word', 'words') > 0.5 as is_similar, to_tsvector('english', 'cats')::text as stem,
        date_trunc('minute', now()) as now from crypt('a', gen_salt('bf', 4)) as salted`,
    );
    expect(row).toEqual({
      sha1: '86f7e437faa5a7fce15d1ddcb9eaeaea377667b8',
      matches: true,
      uuid: 'cfbff0d1-9375-5685-968c-48ce8b15ae17',
      folds: true,
      is_similar: true,
      stem: "'cat':1",
      now: '2026-01-01 05:30:00+05:30',
    });
  });

  it('asks for the password with SCRAM', () => {
    const { lines } = observe(
      { user: 'shop', password: "it's secret", database: 'orders' },
      () => undefined,
      `for (const password of ["it's secret", 'wrong'])
        await open({ user: 'shop', database: 'orders', password }).then(
          async (client) => console.log((await client.query('select system_user')).rows[0].system_user),
          (error) => console.log(error.code));`,
    );
    expect(lines).toEqual(['scram-sha-256:shop', '28P01']);
  });

  it('rejects invalid options', () => {
    expect(() => postgres({ settings: { port: 1 } })).toThrow(/port, which detcd sets itself/);
    expect(() => postgres({ failover: true })).toThrow(/needs a replica/);
    expect(() => postgres({ setup: './absent.sql' })).toThrow(/absent\.sql.*not found/);
    expect(() => firstRow({ settings: { work_mme: 1 } }, 'select')).toThrow(/unrecognized.*"work_mme"/);
    expect(() => firstRow({ settings: { max_connections: 0 } }, 'select')).toThrow(
      /valid range.*"max_connections"/,
    );
    expect(() => postgres({ settings: { log_error_verbosity: 'verbose' } })).toThrow(/detcd sets itself/);
  });

  it('rejects more than one machine in processes()', () => {
    const box = processes({ db: postgres(), app: inlineProgram('') }, { count: 2 });
    expect(() => runScenario({ scenario: complete({ machines: { box } }), seed: '1' })).toThrow(UsageError);
  });

  it('is on localhost, also for a setup program, unless there are two', () => {
    const program = () => inlineProgram(`await (await open({ host: 'localhost' })).end()`);
    const idsWith = (machines: Machines) =>
      runScenario({ scenario: complete({ machines }), seed: '1' }).info.verdict.violations.map(
        ({ id }) => id,
      );
    expect(idsWith({ db: postgres({ setup: program() }), app: program() })).toEqual([]);
    expect(idsWith({ db: postgres(), other: postgres(), app: program() })).toContain(
      'process/fully-simulated',
    );
  });

  it.each([
    [`await (await open()).query('table users')`, 'relation "users" does not exist', 'setup'],
    [`await open({ database: 'shop' })`, 'database "shop" does not exist', 'database'],
    [`await open({ user: 'ann' })`, 'role "ann" does not exist', 'user'],
  ])('has its error quoted if the baseline fails: %s', (body, error, option) => {
    const app = inlineProgram(`try { ${body} } catch { process.exit(1) }`);
    const scenario = complete({ machines: { db: postgres(), app }, nemesis: {} });
    const [violation] = runScenario({ scenario, seed: '5' }).info.verdict.violations;
    expect(violation?.details).toMatchObject([
      { fields: { machine: 'app', text: expect.stringContaining(error) } },
      { role: 'hint', fields: { name: 'db', option } },
      { role: 'hint', messageId: 'baseline/edit-machine' },
    ]);
  });

  describe('setup', () => {
    it('runs the files of a directory in order, and again when one changes', () => {
      const folder = project({
        'sql/2_table.sql': 'create table t (n int); create index concurrently on t (n);',
        'sql/2_table.down.sql': 'drop table t;',
        'sql/10_rows.sql': 'COPY t (n) FROM stdin;\n1\n2\n\\.\n',
      });
      const sum = () => firstRow({ setup: join(folder, 'sql') }, 'select sum(n) from t');
      expect(sum()).toEqual({ sum: 3 });
      writeFileSync(join(folder, 'sql/10_rows.sql'), 'insert into t values (7)');
      expect(sum()).toEqual({ sum: 7 });
    });

    it('gives each file a session of its own, and skips the half of a migration that undoes it', () => {
      const folder = project({
        'sql/1_dump.sql': `select pg_catalog.set_config('search_path', '', false);`,
        'sql/2_table.sql': '-- migrate:up\ncreate table t as select 1 as n;\n-- migrate:down\ndrop table t;',
      });
      expect(firstRow({ setup: join(folder, 'sql') }, 'select n from t')).toEqual({ n: 1 });
    });

    it('skips a file that ends with _down.sql only next to its _up.sql', () => {
      const folder = project({
        'sql/1_table_up.sql': 'create table t as select 1 as n;',
        'sql/1_table_down.sql': 'drop table t;',
        'sql/2_add_thumbs_down.sql': 'alter table t add thumbs_down int default 0;',
      });
      expect(firstRow({ setup: join(folder, 'sql') }, 'select * from t')).toEqual({ n: 1, thumbs_down: 0 });
    });

    it('skips rollbacks, but no migration whose title has such a word', () => {
      const rollbacks = [
        'down/9.sql',
        'x/Revert/a.sql',
        '1/down.sql',
        '1.undo.t.sql',
        'U1__t.sql',
        '1_down_t.sql',
        'down_migrations/1.sql',
        '4_undo.down.sql',
        'z_down.sql',
      ];
      const migrations = [
        '2_markdown.sql',
        '3_revert.sql',
        '4_undo.up.sql',
        '5_rollback/migration.sql',
        'thumbs_down.sql',
        'z.sql',
      ];
      const folder = project({
        'sql/1_t.sql': 'create table t as select 0 as n;',
        ...Object.fromEntries(migrations.map((name) => [`sql/${name}`, 'update t set n = n + 1;'])),
        ...Object.fromEntries(rollbacks.map((name) => [`sql/${name}`, 'select 1 / 0;'])),
      });
      expect(firstRow({ setup: join(folder, 'sql') }, 'select * from t')).toEqual({ n: migrations.length });
    });

    it('lists the files that ran before an error', () => {
      const folder = project({
        'sql/1.sql': 'select',
        'sql/2.sql': 'select',
        'sql/3.sql': 'table t',
        'sql/4.sql': 'select',
      });
      expect(() => firstRow({ setup: join(folder, 'sql') }, 'select')).toThrow(
        /3\.sql:1: .*\n.*ran before.*\n.*1\.sql\n.*2\.sql$/,
      );
    });

    it('rejects the path of a program', () => {
      const setup = join(project({ 'migrate.ts': 'export {};' }), 'migrate.ts');
      expect(() => firstRow({ setup }, 'select')).toThrow(/pass node\(/);
    });

    it.for([
      ['create table t (n int);\nCOPY t FROM stdin;\n1\nx\n\\.\n', /schema\.sql:4: invalid input syntax/],
      ['PGDMP\0', /schema\.sql is not SQL/],
      ['create table t (\n  n int,\n  m itn\n);', /schema\.sql:3: type "itn" does not exist$/],
      [
        'create table t (n int unique);\n-- rows\ninsert into t\n  values (1), (1);',
        /schema\.sql:3: duplicate key .*\nDETAIL: Key \(n\)=\(1\)/,
      ],
      ['select 1;\n\\connect other', /schema\.sql:2: \\connect is a command of psql/],
      ['begin; create table t ();', /schema\.sql: a transaction is still open/],
    ] as const)('reports the file, the line and the message for %j', ([sql, message]) => {
      const start = () => firstRow({ setup: join(project({ 'schema.sql': sql }), 'schema.sql') }, 'select');
      expect(start).toThrow(
        expect.objectContaining({ name: UsageError.name, message: expect.stringMatching(message) }),
      );
    });

    it('runs a program, and again when a file that it read changes', () => {
      const program = inlineProgram(`import { readFileSync } from 'node:fs';
        const client = await open();
        await client.query(readFileSync('/app/migration.sql', 'utf8'));
        await client.end();`);
      const migration = join(program.options.program, '../migration.sql');
      const setup = [program, { sql: 'update t set n = n + 1' }];
      for (const n of [10, 20]) {
        writeFileSync(migration, `create table t as select ${n} as n, now() as at`);
        const row = firstRow({ setup }, `select n, at < '2026-01-01' as is_past from t`);
        expect(row).toEqual({ n: n + 1, is_past: true });
      }
    });

    it('runs the commands of a script, and again when its env file changes', () => {
      const { program } = inlineProgram(`const client = await open();
        await client.query(process.argv[2]);
        await client.end();`).options;
      const [folder, run] = [dirname(program), `node ${basename(program)}`];
      const migrate = `${run} 'create table t (n int)' && ${run} "insert into t values ($N)"`;
      writeFileSync(join(folder, 'package.json'), JSON.stringify({ type: 'module', scripts: { migrate } }));
      const envFile = join(folder, '.env');
      for (const n of [10, 20]) {
        writeFileSync(envFile, `N=${n}`);
        expect(firstRow({ setup: node(folder, { script: 'migrate', envFile }) }, 'select n from t')).toEqual({
          n,
        });
      }
    });

    it.for([
      [`await (await open()).query('selct');`, /exited with code 1[^]*syntax error at or near "selct"/],
      ['await open();', /has not exited/],
    ] as const)('reports a program that does `%s`', ([body, message]) => {
      expect(() => firstRow({ setup: inlineProgram(body) }, 'select')).toThrow(message);
    });

    it('shows the error, the obstacles and the whole log of a program that fails', () => {
      const setup = inlineProgram(`for (let line = 0; line < 40; line++) console.log('step', line);
        process.dlopen({ exports: {} }, '/fast.node');
        await fetch('https://schemas.example').catch(() => console.error('no schema'));
        process.exit(2);`);
      let message = '';
      try {
        firstRow({ setup }, 'select');
      } catch (thrown) {
        ({ message } = thrown as Error);
      }
      const [, logPath] = /log: (.*)/.exec(message) ?? [];
      expect(message).toMatch(/code 2[^]*no schema[^]*fast\.node[^]*schemas\.example[^]*log: /);
      expect(readFileSync(logPath ?? '', 'utf8')).toContain('step 0\n');
      rmSync(dirname(logPath ?? ''), { recursive: true });
    });

    it('lists the obstacles of a program that succeeds, also from the cache', () => {
      const db = postgres({ setup: inlineProgram(`process.dlopen({ exports: {} }, '/fast.node');`) });
      for (const seed of ['1', '2']) {
        const { obstacles } = runScenario({
          scenario: complete({ machines: { db }, durationMs: 100 }),
          seed,
        }).info;
        expect(obstacles).toMatchObject([{ kind: 'add-on', machine: 'db-setup', isBlocking: false }]);
      }
    });
  });

  describe('query', () => {
    it('converts parameters and values', () => {
      const { result } = observe({}, (db) =>
        db.query(
          `select $1::int[] as list, $2::jsonb as json, $3::text as nothing, 9007199254740993 as big,
            12::int8 as small, 1.50 as decimal, 0.12345678901234567891 as precise`,
          [[1, null], { a: 1 }, null],
        ),
      );
      expect(result).toEqual([
        {
          list: '{1,NULL}',
          json: { a: 1 },
          nothing: null,
          big: '9007199254740993',
          small: 12,
          decimal: 1.5,
          precise: '0.12345678901234567891',
        },
      ]);
    });

    it.for(['select * from absent', 'update counter set n = 0'])('rejects `%s`', (sql) => {
      expect(() => firstRow({ setup: counter }, sql)).toThrow(UsageError);
    });

    it('reads a replica although the default isolation is serializable', () => {
      const options = { replicas: 1, settings: { default_transaction_isolation: 'serializable' } };
      const { result } = observe(options, (db) => db.query('select 1 as n', [], { machine: 'db-2' }));
      expect(result).toEqual([{ n: 1 }]);
    });

    it('in a check sees unlogged rows, and is not blocked by what a program has locked', () => {
      const { result } = observe(
        { setup: [counter, { sql: 'create unlogged table cache (n integer)' }] },
        (db) => [db.query('select n from cache'), db.query('select n from counter')],
        `const client = await open();
        await client.query('insert into cache values (1)');
        await client.query('begin; lock counter; update counter set n = 0');`,
      );
      expect(result).toEqual([[{ n: 1 }], [{ n: 52 }]]);
    });

    it('in a check sees one instant although a program on the same machine keeps writing', () => {
      const app = inlineProgram(`await sleep(500);
        const client = await open({ host: 'localhost' });
        for (;; await sleep(50)) await client.query('update counter set n = n + 1');`);
      const scenario = complete({
        machines: { box: processes({ db: postgres({ setup: counter }), app }) },
        durationMs: 1000,
        check({ services }) {
          const read = (seconds: number): number =>
            services.box.db.query('select n from counter, pg_sleep($1)', [seconds])[0]?.['n'];
          const first = read(0.2);
          return first > 52 && read(0) === first;
        },
      });
      expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
    });

    it.runIf(canUseEngine('valkey'))('works if the server shares its machine with Redis', () => {
      const scenario = complete({
        machines: { box: processes({ db: postgres({ setup: counter }), cache: redis() }) },
        durationMs: 500,
        eventually: { read: ({ services }) => services.box.db.query('select from counter').length === 1 },
      });
      expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
    });

    it('in a liveness property sees time pass without any write', () => {
      const lease = { sql: `create table lease as select timestamptz '2026-01-01 00:00:02Z' as expires_at` };
      let expiredMs = 0;
      const scenario = complete({
        machines: { db: postgres({ setup: lease }) },
        durationMs: 1000,
        eventually: {
          expires({ services, nowMs }) {
            expiredMs = nowMs;
            return services.db.query('select from lease where expires_at < now()').length === 1;
          },
        },
      });
      expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
      expect(expiredMs).toBeGreaterThan(1990);
      expect(expiredMs).toBeLessThan(3000);
    });

    it('in an invariant sees each commit, and does not change the run', () => {
      const app = inlineProgram(`const client = await open();
        for (let i = 0; i < 2; i++) await sleep(500), await client.query('update counter set n = n + 1');`);
      const machines = { db: postgres({ setup: counter }), app };
      const seen = new Set<number>();
      const watched = complete({
        machines,
        always: {
          watch: ({ services }) => void seen.add(services.db.query('select n from counter')[0]?.['n']),
        },
      });
      const [first, other] = [watched, complete({ machines })].map(
        (scenario) => runScenario({ scenario, seed: '1' }).info.digest,
      );
      expect([...seen]).toEqual([52, 53, 54]);
      expect(first).toBe(other);
    });
  });

  it('traces statements with their parameters, results, transactions and lock waits', () => {
    const { trace } = observe(
      { setup: counter },
      () => undefined,
      `const [a, b] = [await open(), await open()];
      await a.query('begin');
      await a.query('update counter set n = $1 where $2', [53, true]);
      const waiting = b.query({ name: 'locked', text: 'select n from counter for update' });
      await sleep(50);
      await a.query('commit');
      await waiting;
      await b.query('select 1 / $1::int', [0]).catch(() => {});`,
    );
    const textOf = (event: number) => JSON.parse(trace.text(event, 3)) as Record<string, unknown>;
    const statements = eventsOfKind(trace, 'return').map((event) => {
      const { description, transaction } = textOf(event);
      return [transaction, textOf(trace.causes[event] as number)['description'], description];
    });
    expect(statements.slice(2).toSorted((a, b) => Number(a[0]) - Number(b[0]))).toEqual([
      [3, 'begin', 'BEGIN'],
      [3, "update counter set n = 53 where 'true'", 'UPDATE 1'],
      [3, 'commit', 'COMMIT'],
      [4, 'select n from counter for update', 'n=53'],
      [5, 'select 1 / 0::int', '22012 division by zero'],
    ]);
    expect(trace.strings).toContainEqual(expect.stringMatching(/LOCK: +waits for ShareLock on transaction/));
  });

  describe('an explanation', () => {
    const race = `await Promise.all([0, 20].map(async (delayMs) => {
      const client = await open();
      await sleep(500 + delayMs - performance.now());
      await client.query('begin');
      const { rows } = await client.query('select n from counter');
      await client.query('update counter set n = $1', [rows[0].n + 1]);
      await sleep(50);
      await client.query('commit');
      console.log('issued', { ticket: rows[0].n + 1 });
    }));`;
    const transactions = [
      'app > db delivered: T1: begin => BEGIN',
      'app > db delivered: T1: select n from counter => n=52',
      'app > db delivered: T1: update counter set n = 53 => UPDATE 1',
      'app > db delivered: T2: begin => BEGIN',
      'app > db delivered: T2: select n from counter => n=52',
      'app > db delivered: T2: update counter set n = 53',
      expect.stringMatching(/^db: T2 waits for T1 \(ShareLock on transaction \d+\)$/),
      'app > db delivered: T1: commit => COMMIT',
      'db > app delivered: T2: UPDATE 1',
      'app > db delivered: T2: commit => COMMIT',
      'violation',
    ];

    it.for(['logs', 'query'])(
      'shows both transactions of a lost update that the check finds in %s',
      (source) => {
        const scenario = complete({
          machines: { db: postgres({ setup: counter }), app: inlineProgram(race) },
          check: ({ logs, services }) =>
            source === 'logs'
              ? unique(logs('issued'), 'ticket')
              : services.db.query('select n from counter')[0]?.['n'] === 54,
        });
        const { explanation } = explain({ scenario });
        expect(outline(explanation).filter((line) => !line.includes('issued'))).toEqual(transactions);
        expect(explanation.steps.slice(0, 3).map((step) => step.source?.line)).toEqual([6, 7, 8]);
      },
    );
  });

  it('recovers from a crash, and fails a low recoverWithinMs', () => {
    const scenario = complete({
      machines: { db: postgres({ setup: counter }) },
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        nemesis.crash('db');
      },
    });
    expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
    const { info } = runScenario({ scenario: { ...scenario, recoverWithinMs: 1 }, seed: '1' });
    expect(info.verdict.violations).toContainEqual(
      expect.objectContaining({ id: 'postgres/recovers', fields: { machine: 'db', seconds: 0.001 } }),
    );
  });

  it('recovers from a full disk and from a failed fsync', () => {
    const app = inlineProgram(`for (;; await sleep(100)) {
      const client = await open().catch(() => null);
      await client?.query('insert into counter select generate_series(1, 500)').catch(() => {});
      await client?.end();
    }`);
    const lines: string[] = [];
    const scenario = complete({
      machines: { db: postgres({ setup: counter }), app },
      durationMs: 6000,
      recoveryMs: 2000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        nemesis.fillDisk('db');
        yield* nemesis.sleep(1500);
        nemesis.diskFaults('db', {});
        yield* nemesis.sleep(2000);
        nemesis.diskFaults('db', { syncError: true });
      },
      check: ({ logs }) => void lines.push(...logs('postgres').map(({ text }) => text)),
    });
    const { verdict, summary } = runScenario({ scenario, seed: '1' }).info;
    expect(verdict.violations).toEqual([]);
    expect(lines).toContainEqual(expect.stringContaining('No space left on device'));
    expect(lines).toContainEqual(expect.stringMatching(/PANIC: .*sync/));
    expect(summary.virtualNs).toBeLessThan(15 * second);
  });
});
