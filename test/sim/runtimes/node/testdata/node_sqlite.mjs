// Prints what `node:sqlite` does. Run it in an empty directory.
import { existsSync } from 'node:fs';
import { backup, constants, DatabaseSync, StatementSync } from 'node:sqlite';
import { inspect } from 'node:util';

function show(name, work) {
  try {
    console.log(`${name}: ${inspect(work(), { breakLength: Infinity, compact: true })}`);
  } catch (error) {
    console.log(`${name}: ${error.name} ${error.code} ${error.errcode} ${error.errstr} ${error.message}`);
  }
}

const db = new DatabaseSync('test.db');
const get = (sql, ...args) => db.prepare(sql).get(...args);
show('constants', () => Object.entries(constants).map(String).sort().join(' '));
show('exec', () => db.exec('create table t (id integer primary key, v unique); create table u (t references t); -- end'));
for (const name of ['page_size', 'foreign_keys', 'synchronous', 'journal_mode', 'busy_timeout'])
  show(name, () => get(`pragma ${name}`));
const insert = db.prepare('insert into t (v) values (?)');
for (const value of [1, 1.5, 2n ** 40n, 'é\0x', Uint8Array.of(1, 2), new Uint8Array(0), '', null, true, undefined, 2n ** 63n, 1])
  show(`insert ${inspect(value)}`, () => insert.run(value));
show('all', () => db.prepare('select *, typeof(v) as type from t').all());
show('no row', () => get('select * from t where id = 99'));
show('no change', () => db.prepare('delete from t where id = 99').run());
show('foreign key', () => db.exec('insert into u values (99)'));
show('syntax', () => db.prepare('selec 1'));
show('quoted string', () => get('select "x"'));
show('empty', () => db.prepare('').run());
show('too large', () => get('select 9007199254740993'));
show('too many', () => get('select ?', 1, 2));
show('too few', () => get('select ? as a, ? as b', 1));
show('named', () => get('select :a as a, $b as b, ? as c, ?1 as d', { a: 1, $b: 2 }, 3));
show('array buffer', () => get('select ? as a, ? as b', new ArrayBuffer(1), new SharedArrayBuffer(2)));
show('unknown name', () => get('select :a', { b: 1 }));
show('ambiguous name', () => get('select :a, $a', { a: 1 }));
show('columns', () => db.prepare('select id as n, 1 from t').columns());
show('construct', () => new StatementSync());
show('instance', () => insert instanceof StatementSync);

const select = db.prepare('select id from t where id < ?');
select.setReadBigInts(true);
select.setReturnArrays(true);
show('settings', () => [select.all(3), select.sourceSQL, select.expandedSQL]);
show('bad setting', () => select.setReadBigInts(1));
const rows = select.iterate(3);
show('iterate', () => [rows.next(), rows.return(), rows.next(), [...select.iterate(3)]]);
show('invalidated', () => [select.iterate(3), select.all(2)][0].next());

db.function('twice', (x) => x * 2);
db.function('kinds', { varargs: true, useBigIntArguments: true }, (...all) => all.map((each) => typeof each).join());
db.function('fails', () => {
  throw new RangeError('mine');
});
db.function('bad', () => ({}));
for (const call of ['twice(2)', 'twice()', "kinds(1, 1.5, 'a', x'01', null)", 'fails()', 'bad()'])
  show(call, () => get(`select ${call} as v`));
db.aggregate('total2', { start: 0, step: (sum, x) => sum + x, inverse: (sum, x) => sum - x, result: (sum) => -sum });
show('aggregate', () => db.prepare('select total2(id) as v from t group by id % 2').all());
show('empty aggregate', () => get('select total2(id) as v from t where 0'));
show('window', () => db.prepare('select total2(id) over (rows 1 preceding) as v from t limit 3').all());

let steps = 0;
db.function('counts', () => ++steps);
show('run takes one step', () => [db.prepare('select counts() from t').run().changes, steps]);
db.exec('create table late (t references t deferrable initially deferred)');
const late = db.prepare('insert into late values (99) returning t');
show('failed commit in get', () => [late.get(), get('select count(*) as n from late')]);
show('failed commit in return', () => {
  const [row] = late.iterate();
  return [row, get('select count(*) as n from late')];
});
show('failed commit in run', () => late.run());
show('failed commit in all', () => late.all());

show('transaction', () => [db.isTransaction, db.exec('begin immediate'), db.isTransaction]);
const other = new DatabaseSync('test.db', { timeout: 10 });
show('locked', () => other.exec('delete from t'));
db.exec('rollback');
show('read only', () => new DatabaseSync('test.db', { readOnly: true }).exec('delete from t'));
show('missing', () => new DatabaseSync('no/such.db'));
show('bad path', () => new DatabaseSync(1));
show('bad option', () => new DatabaseSync(':memory:', { open: 1 }));
show('location', () => [db.location().endsWith('/test.db'), new DatabaseSync(':memory:').location()]);
show('wal', () => [get('pragma journal_mode = wal'), insert.run('wal'), get('pragma synchronous'), existsSync('test.db-wal')]);
show('other reads', () => other.prepare('select count(*) as n from t').get());
show('features', () => {
  db.exec("create virtual table temp.s using fts5(x); insert into s values ('a b')");
  return get("select json_extract('[1,2]', '$[1]') as j, sqrt(4) as m, datetime(0, 'unixepoch', 'localtime') as d, x from s('b')");
});

const tags = db.createTagStore(2);
show('tags', () => [tags.get`select ${1} as a`, tags.all`select ${'b'} as b`, tags.run`delete from u`, tags.size]);
const copy = new DatabaseSync(':memory:');
copy.exec('create table t (id integer primary key, v unique)');
const session = db.createSession({ table: 't' });
insert.run('tracked');
const changes = session.changeset();
show('changeset', () => [copy.applyChangeset(changes), copy.applyChangeset(changes), copy.prepare('select * from t').all()]);
show('conflict', () => copy.applyChangeset(changes, { onConflict: () => constants.SQLITE_CHANGESET_OMIT }));
show('closed session', () => [session.close(), session.changeset()]);
const restored = new DatabaseSync(':memory:');
show('deserialize', () => [restored.deserialize(copy.serialize()), restored.prepare('select v from t').all()]);
copy.setAuthorizer((action) => (action === constants.SQLITE_DELETE ? constants.SQLITE_DENY : constants.SQLITE_OK));
show('authorizer', () => [copy.exec('select * from t'), copy.exec('delete from t')]);
show('limits', () => [(copy.limits.column = 3), copy.limits.column, copy.prepare('select 1, 2, 3, 4')]);
const pages = await backup(db, 'backup.db', { rate: 1 });
show('backup', () => [pages, new DatabaseSync('backup.db').prepare('select count(*) as n from t').get()]);

show('close', () => [db.close(), db.isOpen]);
show('closed', () => db.exec('select 1'));
show('finalized', () => insert.run(1));
show('reopen', () => [db.open(), get('pragma integrity_check'), db.open()]);
