/** Tests SQLite in the simulator: against the real `node:sqlite`, across processes, and under crashes. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { argument } from '../../../../sim/trace/kinds.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import { project, simulated } from './project.ts';
import { committing, keepsCommits, opening } from './sqlite_programs.ts';
import { sample } from '../../../support/runs.ts';

const testdata = (name: string): string => readFileSync(new URL(`testdata/${name}`, import.meta.url), 'utf8');

it('node:sqlite gives the results and errors of the real Node', { tags: 'slow' }, () => {
  const files = { 'probe.mjs': testdata('node_sqlite.mjs') };
  const options = { cwd: project(files), env: { TZ: 'UTC' }, encoding: 'utf8' } as const;
  const real = execFileSync(process.execPath, ['--no-warnings', 'probe.mjs'], options);
  expect(simulated(files)).toMatchObject({ lines: real.trimEnd().split('\n'), violations: [] });
});

it('traces each statement with its parameters and its result', () => {
  const { trace } = simulated({
    'app.cjs': `${opening('')}
      db.prepare('insert into t values (?, ?)').run(1n, 'a');
      db.prepare('select * from t').all();
      try { db.exec('insert into t values (1, 0)'); } catch {}`,
  });
  const described = (kind: 'invoke' | 'return'): string[] =>
    eventsOfKind(trace, kind).map(
      (event) => JSON.parse(trace.text(event, argument(kind, 'text'))).description,
    );
  expect(described('invoke').slice(1)).toEqual([
    "insert into t values (1, 'a')",
    'select * from t',
    'insert into t values (1, 0)',
  ]);
  expect(described('return')).toEqual([
    'CREATE',
    'INSERT 1',
    'n=1, v=a',
    'SQLITE_CONSTRAINT_PRIMARYKEY UNIQUE constraint failed: t.n',
  ]);
});

it('takes time and randomness from the run', { tags: 'slow' }, () => {
  const files = {
    'app.cjs': `${opening('')}
      const row = db.prepare("select unixepoch() as now, hex(randomblob(8)) as id").get();
      console.log(row.now === Math.floor(Date.now() / 1000), row.id);`,
  };
  const [first, again, other] = ['1', '1', '2'].map((seed) => simulated(files, {}, { seed }).lines[0]);
  expect(first).toMatch(/^true /);
  expect(again).toBe(first);
  expect(other).not.toBe(first);
});

describe.each(sample(['wal', 'delete'], 2))('two processes with journal_mode = %s', (mode) => {
  const pragma = `pragma journal_mode = ${mode}`;

  it('see each other, across checkpoints', { tags: 'slow' }, () => {
    const { lines, violations } = simulated({
      'app.cjs': `${opening(`${pragma}; pragma wal_autocheckpoint = 3`)}
        if (!process.send) require('node:child_process').fork(__filename).on('exit', () =>
          console.log(count(), db.prepare('pragma integrity_check').get().integrity_check));
        const add = (left) => {
          db.prepare('insert into t values (?, randomblob(3000))').run(count() + 1);
          if (left > 1) setTimeout(add, 50 * Math.random(), left - 1);
          else if (process.send) setTimeout(process.exit, 2000);
        };
        add(20);`,
    });
    expect({ lines, violations }).toEqual({ lines: ['40 ok'], violations: [] });
  });

  it('exclude each other, until the holder of the lock is killed', { tags: 'slow' }, () => {
    const { lines, info } = simulated({
      'app.cjs': `${opening(pragma, 100)}
        const write = () => {
          try { db.exec('insert into t values (null, 0)'); console.log(count()); } catch (error) { console.log(error.errcode); }
        };
        if (process.send) db.exec('begin immediate; insert into t values (null, 1)'), process.send(''), setInterval(count, 100);
        else {
          const child = require('node:child_process').fork(__filename);
          child.on('message', () => (write(), child.kill('SIGKILL'))).on('exit', write);
        }`,
    });
    expect(lines).toEqual(['5', '1']);
    expect(info.warnings).toMatchObject([{ messageId: 'node/sqlite-busy' }]);
  });
});

it(
  "reads another process's commit while a second connection holds the same read lock",
  { tags: 'slow' },
  () => {
    const { lines } = simulated({
      'app.cjs': `${opening('pragma journal_mode = wal')}
      if (process.send) db.exec('insert into t values (null, 0)'), process.exit();
      const other = new DatabaseSync('/data/app.db');
      count();
      other.exec('begin; select * from t');
      require('node:child_process').fork(__filename).on('exit', () => console.log(count()));`,
    });
    expect(lines).toEqual(['1']);
  },
);

it('waits for a lock in virtual time in a worker thread', { tags: 'long' }, () => {
  const { lines } = simulated({
    'app.cjs': `${opening('', 5000)}
      const { isMainThread, Worker } = require('node:worker_threads');
      if (isMainThread) db.exec('begin immediate'), new Worker(__filename), setTimeout(() => db.exec('commit'), 1000);
      else db.exec('insert into t values (null, 0)'), console.log(count(), process.uptime() > 0.8);`,
  });
  expect(lines).toEqual(['1 true']);
});

it('rolls back a commit that a kill interrupts between two pages', () => {
  const { lines, violations, trace } = simulated(committing('pragma synchronous = extra'), {
    ...keepsCommits,
    *nemesis(nemesis) {
      for (let write = 0; write < 2; write++)
        yield* nemesis.untilBoundary({ kind: 'write', target: /app\.db$/ });
      yield* nemesis.bounce('app', 10, 'keep');
    },
  });
  expect(eventsOfKind(trace, 'boot')).toHaveLength(2);
  expect({ lines, violations }).toEqual({ lines: ['committed { rows: 2 }'], violations: [] });
});

it.for([
  ['', false],
  ['process.exit()', true],
  ["throw new Error('fatal')", true],
] as const)('a program that ends with `%s` leaves its WAL: %s', ([ending, leavesWal]) => {
  const { lines } = simulated({
    'app.cjs': `if (process.argv[2] === 'child') { ${opening('pragma journal_mode = wal')} ${ending} }
      else require('node:child_process').spawn(process.execPath, [__filename, 'child'], { stdio: 'ignore' })
        .on('exit', () => console.log('left', require('node:fs').existsSync('/data/app.db-wal')));`,
  });
  expect(lines).toContain(`left ${leavesWal}`);
});
