import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { unique } from '../../../../sim/run/properties/findings.ts';

/** The start of a program that opens a database as `db`, and can `count()` the rows of its table `t`. */
export const opening = (pragmas: string, timeoutMs = 0): string => `
  const { DatabaseSync } = require('node:sqlite');
  const db = new DatabaseSync('/data/app.db', { timeout: ${timeoutMs} });
  db.exec('${pragmas}; create table if not exists t (n integer primary key, v)');
  const count = () => db.prepare('select count(*) as n from t').get().n;`;

/** A program that verifies its database at each start, and then commits two rows on two pages. */
export const committing = (pragmas: string) => ({
  'app.cjs': `${opening(pragmas)}
    if (db.prepare('pragma integrity_check').get().integrity_check !== 'ok' || count() % 2 === 1) throw new Error('corrupt');
    setTimeout(() => {
      db.exec('begin; insert into t values (null, zeroblob(3000)), (null, zeroblob(3000)); commit');
      console.log('committed', { rows: count() });
    }, 20);
    setInterval(() => {}, 1000);`,
});

/** Fails if `committing` has lost a commit. */
export const keepsCommits: Scenario = {
  durationMs: 100,
  recoveryMs: 100,
  check: ({ logs }) => unique(logs('committed'), 'rows'),
};
