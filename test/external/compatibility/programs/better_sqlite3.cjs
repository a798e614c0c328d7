// Prints what better-sqlite3 does. better_sqlite3.txt is its output with the native add-on, in an empty directory.
const { existsSync } = require('node:fs');
const { inspect } = require('node:util');
const { serve } = require('./serve.cjs');
const Database = require(process.env.PACKAGE);

function show(name, work) {
  try {
    console.log(`${name}: ${inspect(work(), { breakLength: Infinity, compact: true, depth: 3 })}`);
  } catch (error) {
    console.log(`${name}: ${error.name} ${error.code} ${error.message}`);
  }
}

const db = new Database('test.db');
const get = (sql, ...args) => db.prepare(sql).get(...args);
show('database', () => db);
db.exec('create table t (id integer primary key, v unique); create table u (t references t)');
for (const name of ['page_size', 'foreign_keys', 'synchronous', 'busy_timeout'])
  show(name, () => db.pragma(name));
const insert = db.prepare('insert into t (v) values (?)');
show('statement', () => [insert.reader, insert.readonly, insert.source, insert.busy, insert.database === db]);
for (const value of [
  1,
  1.5,
  2n ** 40n,
  'é',
  Buffer.from('ab'),
  null,
  undefined,
  true,
  2n ** 63n,
  new Date(0),
  1,
])
  show(`insert ${inspect(value)}`, () => insert.run(value));
const select = db.prepare('select id, v, 1 + 1 from t where id <= ?');
show('all', () => select.all(9));
show('modes', () => [
  select.pluck().get(1),
  select.raw().get(1),
  select.expand().get(1),
  select.expand(false).get(0),
]);
show('safe integers', () => [select.safeIntegers().get([1]), select.columns()]);
for (const args of [
  [],
  [1],
  [1, { a: 2 }],
  [[1], { b: 2 }],
  [1, 2, { a: 3 }],
  [{ a: 1 }, { a: 1 }],
  [new Map()],
])
  show(`bind ${inspect(args)}`, () => get('select ? as x, @a as y', ...args));
show('bound', () => db.prepare('select ?').bind(1).get(2));
show('not a reader', () => insert.get(1));
for (const sql of [
  '',
  'select 1; -- end',
  'select 1; select 2',
  'selec',
  'select "x"',
  'insert into u values (99) returning t',
])
  show(`prepare ${sql}`, () => db.prepare(sql).all());
const rows = select.iterate(2);
show('iterating', () => [rows.next(), select.busy, get('select 1 as n')]);
show('write while iterating', () => insert.run(7));
show('again while iterating', () => select.get(1));
show('iterated', () => [[...rows], rows.next(), select.busy]);

const move = db.transaction((value) => [insert.run(value), db.inTransaction, insert.run(1)]);
show('rolled back', () => move('new'));
show('nested', () => db.transaction(() => db.transaction(() => insert.run('inner'))()).immediate());
db.function('twice', (x) => x * 2);
db.function('reenters', () => get('select 1'));
db.function('bad', () => ({}));
db.aggregate('list', { start: () => [], step: (all, x) => void all.push(x), result: (all) => all.join() });
db.aggregate('sum2', { start: 0, step: (sum, x) => sum + x, inverse: (sum, x) => sum - x });
for (const call of ['twice(id)', 'reenters()', 'bad()', 'list(id)', 'sum2(id) over (rows 1 preceding)'])
  show(call, () => db.prepare(`select ${call} from t where id < 4 order by id`).pluck().all());
let steps = 0;
db.function('counts', () => ++steps);
show('run takes one step', () => [db.prepare('select counts() from t').run().changes, steps]);
db.exec('create table late (t references t deferrable initially deferred)');
const late = db.prepare('insert into late values (99) returning t');
show('failed commit in get', () => [late.get(), get('select count(*) as n from late')]);
show('failed commit in return', () => {
  const [row] = late.iterate();
  return [row, late.busy];
});
show('failed commit in run', () => late.run());

show('wal', () => [db.pragma('journal_mode = wal'), insert.run('wal'), db.pragma('synchronous')]);
const logged = [];
const other = new Database('test.db', { timeout: 1, verbose: (sql) => logged.push(sql) });
show('reopened', () => [
  other.prepare('select count(*) as n from t where id > ?').get(1n),
  other.pragma('synchronous'),
]);
show('explicit', () => [
  other.pragma('synchronous = full'),
  other.exec('select 1; select 2').pragma('synchronous'),
]);
show('verbose', () => logged);
db.exec('begin immediate');
show('locked', () => other.exec('delete from u'));
db.exec('commit');
other.close();
show('read only', () => new Database('test.db', { readonly: true }).exec('delete from t'));
show('must exist', () => new Database('none.db', { fileMustExist: true }));
show('serialize', () =>
  new Database(new Database().exec('create table s (x)').serialize()).pragma('table_info(s)'),
);

show('after a comment', () => db.prepare('select 1; /* one */ select 2'));
show('after a rule', () => db.prepare(`select 1; ${'-'.repeat(90)}\nselect 2`));

db.backup('backup.db').then((progress) => {
  show('backup', () => [progress, existsSync('backup.db'), db.close().open]);
  show('closed', () => insert.run(1));
  serve(() => 'hello');
});
