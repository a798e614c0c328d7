/** `node:sqlite` on the simulated SQLite. Errors have Node's codes. */
import { isAnyArrayBuffer } from 'node:util/types';
import { msg } from '../../../base/message.ts';
import { defineBuiltin } from '../builtins.ts';
import { codedError } from '../fs/errors.ts';
import { reach } from '../isolation.ts';
import { simulatedPathOfUrl } from '../linux.ts';
import { type Callback, current, notSimulatedStub } from '../process.ts';
import {
  Backup,
  Connection,
  isTooBig,
  OpenMode,
  type SqlFunction,
  type SqlValue,
  type Statement,
  Status,
  Switch,
} from './connection.ts';
import { engineOf } from './engine.ts';

type Options = Readonly<Record<string, unknown>>;

interface OptionTypes {
  boolean: boolean;
  number: number;
  string: string;
  function: Callback;
}

const invalidState = (message: string): Error => codedError('ERR_INVALID_STATE', message);
const invalidType = (message: string): Error => codedError('ERR_INVALID_ARG_TYPE', message, TypeError);

function required<Type extends keyof OptionTypes>(
  name: string,
  type: Type,
  value: unknown,
): OptionTypes[Type] {
  if (typeof value === type && (type !== 'number' || Number.isInteger(value)))
    return value as OptionTypes[Type];
  throw invalidType(`The "${name}" argument must be ${type === 'number' ? 'an integer' : `a ${type}`}.`);
}

function option<Type extends keyof OptionTypes>(options: unknown, name: string, type: Type) {
  if (options !== undefined && (typeof options !== 'object' || options === null))
    throw invalidType('The "options" argument must be an object.');
  const value = (options as Options | undefined)?.[name];
  return value === undefined ? undefined : required(`options.${name}`, type, value);
}

function pathOf(path: unknown): string {
  const text =
    path instanceof URL
      ? simulatedPathOfUrl(path)
      : path instanceof Uint8Array
        ? Buffer.from(path).toString()
        : path;
  if (typeof text === 'string' && !text.includes('\0')) return text;
  throw invalidType('The "path" argument must be a string, Uint8Array, or URL without null bytes.');
}

function connect(path: string, isReadOnly: boolean, busyTimeoutMs: number): Connection {
  const engine = engineOf(current());
  const createError = (message: string, errcode: number): Error =>
    Object.assign(codedError('ERR_SQLITE_ERROR', message), {
      errcode,
      errstr: engine.callForString('errstr', errcode),
    });
  const mode = OpenMode.uri + (isReadOnly ? OpenMode.readOnly : OpenMode.readWrite + OpenMode.create);
  return new Connection(engine, { path, mode, busyTimeoutMs, createError });
}

function fromSql(value: SqlValue, readsBigInts: boolean): unknown {
  if (typeof value !== 'bigint' || readsBigInts) return value;
  if (Number.isSafeInteger(Number(value))) return Number(value);
  const message = `Value is too large to be represented as a JavaScript number: ${value}`;
  throw codedError('ERR_OUT_OF_RANGE', message, RangeError);
}

/** Returns undefined for a type that SQLite cannot store. */
function toSql(value: unknown): SqlValue | undefined {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return value === null || ['number', 'bigint', 'string'].includes(typeof value)
    ? (value as SqlValue)
    : undefined;
}

const withoutPrototype = <Fields extends object>(fields: Fields): Fields =>
  Object.setPrototypeOf(fields, null);

/** The settings that a statement inherits from its database. */
interface StatementSettings {
  readBigInts: boolean;
  returnArrays: boolean;
  allowBareNamedParameters: boolean;
  allowUnknownNamedParameters: boolean;
}

const defaultSettings: StatementSettings = {
  readBigInts: false,
  returnArrays: false,
  allowBareNamedParameters: true,
  allowUnknownNamedParameters: false,
};

function settingsOf(options: unknown, defaults: StatementSettings): StatementSettings {
  const settings = { ...defaults };
  for (const name of Object.keys(defaults) as (keyof StatementSettings)[])
    settings[name] = option(options, name, 'boolean') ?? defaults[name];
  return settings;
}

class StatementSync {
  readonly #connection: Connection;
  readonly #statement: Statement;
  readonly #settings: StatementSettings;
  /** Counts executions. An iterator is valid until the next one starts. */
  #generation = 0;

  constructor(connection: Connection, statement: Statement, settings: StatementSettings) {
    if (!(connection instanceof Connection))
      throw codedError('ERR_ILLEGAL_CONSTRUCTOR', 'Illegal constructor');
    this.#connection = connection;
    this.#statement = statement;
    this.#settings = settings;
  }

  get sourceSQL(): string {
    return this.#live().sql;
  }

  get expandedSQL(): string {
    return this.#live().expandedSql;
  }

  run(...args: unknown[]): object {
    const { engine, handle } = this.#connection;
    this.#start(args).run();
    const [changes, lastInsertRowid] = ['changes64', 'last_insert_rowid'].map((name) => {
      const value = engine.callForBigInt(name, handle);
      return this.#settings.readBigInts ? value : Number(value);
    });
    return { changes, lastInsertRowid };
  }

  get(...args: unknown[]): unknown {
    const statement = this.#start(args);
    const row = statement.next();
    statement.reset();
    return row === null ? undefined : this.#rowShaper()(row);
  }

  all(...args: unknown[]): unknown[] {
    const statement = this.#start(args);
    const rows: SqlValue[][] = [];
    for (let row = statement.next(); row !== null; row = statement.next()) rows.push(row);
    return rows.map(this.#rowShaper());
  }

  iterate(...args: unknown[]): IterableIterator<unknown> {
    this.#start(args);
    const generation = this.#generation;
    let isDone = false;
    const finish = () => {
      this.#live().abandon();
      isDone = true;
      return withoutPrototype({ done: true, value: null });
    };
    const next = () => {
      const statement = this.#live();
      if (isDone) return withoutPrototype({ done: true, value: null });
      if (generation !== this.#generation) throw invalidState('iterator was invalidated');
      const row = statement.next();
      return row === null ? finish() : withoutPrototype({ done: false, value: this.#rowShaper()(row) });
    };
    return Object.setPrototypeOf({ next, return: finish }, iteratorPrototype);
  }

  columns(): object[] {
    return this.#live()
      .columns()
      .map(({ column, database, name, table, type }) =>
        withoutPrototype({ column, database, name, table, type }),
      );
  }

  setReadBigInts(isOn: unknown): void {
    this.#set('readBigInts', 'readBigInts', isOn);
  }

  setReturnArrays(isOn: unknown): void {
    this.#set('returnArrays', 'returnArrays', isOn);
  }

  setAllowBareNamedParameters(isOn: unknown): void {
    this.#set('allowBareNamedParameters', 'allowBareNamedParameters', isOn);
  }

  setAllowUnknownNamedParameters(isOn: unknown): void {
    this.#set('allowUnknownNamedParameters', 'enabled', isOn);
  }

  close(): void {
    this.#live().finalize();
  }

  [Symbol.dispose](): void {
    this.#statement.finalize();
  }

  #live(): Statement {
    if (this.#statement.handle === 0) throw invalidState('statement has been finalized');
    return this.#statement;
  }

  #set(name: keyof StatementSettings, argumentName: string, isOn: unknown): void {
    this.#live();
    this.#settings[name] = required(argumentName, 'boolean', isOn);
  }

  /** Binds an optional object to the named parameters, and the other arguments to the rest in order. */
  #start(args: readonly unknown[]): Statement {
    const statement = this.#live();
    const names = statement.parameterNames;
    this.#generation++;
    statement.reset();
    statement.clearBindings();
    const bind = (index: number, given: unknown): void => {
      const value = isAnyArrayBuffer(given)
        ? new Uint8Array(given)
        : toSql(typeof given === 'boolean' ? BigInt(given) : (given ?? null));
      if (value === undefined)
        throw invalidType(`Provided value cannot be bound to SQLite parameter ${index}.`);
      if (isTooBig(value))
        throw codedError('ERR_INVALID_ARG_VALUE', 'BigInt value is too large to bind.', TypeError);
      statement.bind(index, value);
    };
    const [first] = args;
    const hasObject =
      typeof first === 'object' && first !== null && !ArrayBuffer.isView(first) && !isAnyArrayBuffer(first);
    for (const [key, value] of hasObject ? Object.entries(first) : []) {
      const index = this.#indexOf(names, key);
      if (index > 0) bind(index, value);
      else if (!this.#settings.allowUnknownNamedParameters)
        throw invalidState(`Unknown named parameter '${key}'`);
    }
    let index = 0;
    for (const value of args.slice(Number(hasObject))) {
      while (/^[^?]/.test(names[index] ?? '')) index++;
      bind(++index, value);
    }
    return statement;
  }

  /** Returns 0 for an unknown name. */
  #indexOf(names: Statement['parameterNames'], key: string): number {
    if (names.includes(key) || !this.#settings.allowBareNamedParameters) return names.indexOf(key) + 1;
    const [name, other] = names.filter((each) => each?.slice(1) === key);
    if (other !== undefined)
      throw invalidState(
        `Cannot create bare named parameter '${key}' because of conflicting names '${name}' and '${other}'.`,
      );
    return name === undefined ? 0 : names.indexOf(name) + 1;
  }

  /** Call it after a step, because that may compile the statement again with other columns. */
  #rowShaper(): (row: readonly SqlValue[]) => unknown {
    const { returnArrays, readBigInts } = this.#settings;
    const names = returnArrays ? [] : this.#live().describeColumns('name');
    return (row) => {
      const values = row.map((value) => fromSql(value, readBigInts));
      return returnArrays
        ? values
        : withoutPrototype(Object.fromEntries(names.map((name, at) => [name, values[at]])));
    };
  }
}

const iteratorPrototype: object = Object.getPrototypeOf(Object.getPrototypeOf([].values()));

/** Records changes to a database, for `applyChangeset`. */
class Session {
  readonly #connection: Connection;
  #handle: number;

  constructor(connection: Connection, schema: string, table: string | undefined) {
    const { engine } = connection;
    this.#connection = connection;
    connection.check(engine.call('session_create', connection.handle, schema, engine.output));
    this.#handle = engine.heap.readInt(engine.output);
    connection.dependents.add(this[Symbol.dispose]);
    connection.check(engine.call('session_attach', this.#handle, table ?? 0));
  }

  changeset(): Uint8Array {
    return this.#export('session_changeset');
  }

  patchset(): Uint8Array {
    return this.#export('session_patchset');
  }

  close(): void {
    this.#requireOpen();
    this[Symbol.dispose]();
  }

  readonly [Symbol.dispose] = (): void => {
    if (this.#handle !== 0) this.#connection.engine.call('session_delete', this.#handle);
    this.#handle = 0;
  };

  #requireOpen(): void {
    if (!this.#connection.isOpen) throw invalidState('database is not open');
    if (this.#handle === 0) throw invalidState('session is not open');
  }

  #export(name: string): Uint8Array {
    const { engine } = this.#connection;
    this.#requireOpen();
    this.#connection.check(engine.call(name, this.#handle, engine.output, engine.output + 4));
    return engine.take(engine.heap.readInt(engine.output + 4), engine.heap.readInt(engine.output));
  }
}

/** Template tags that keep the most recently used statements compiled. */
function createTagStore(db: DatabaseSync, capacity: number): object {
  const cache = new Map<string, StatementSync>();
  const tag =
    (method: 'run' | 'get' | 'all' | 'iterate') =>
    (strings: readonly string[], ...values: unknown[]): unknown => {
      const sql = strings.join('?');
      const statement = cache.get(sql) ?? db.prepare(sql);
      cache.delete(sql);
      cache.set(sql, statement);
      if (cache.size > capacity) cache.delete(cache.keys().next().value as string);
      return statement[method]({}, ...values);
    };
  return {
    db,
    capacity,
    get size() {
      return cache.size;
    },
    run: tag('run'),
    get: tag('get'),
    all: tag('all'),
    iterate: tag('iterate'),
    clear: () => cache.clear(),
  };
}

/** The properties of `db.limits`, in the order of SQLite's SQLITE_LIMIT_ constants. */
const limitNames = (
  'length sqlLength column exprDepth compoundSelect vdbeOp functionArg attach likePatternLength variableNumber ' +
  'triggerDepth'
).split(' ');

const connections = new WeakMap<object, Connection>();

function connectionOf(db: object): Connection {
  const connection = connections.get(db);
  if (connection?.isOpen !== true) throw invalidState('database is not open');
  return connection;
}

function definitionOf(name: unknown, options: unknown, argumentCount: number): SqlFunction {
  const readsBigInts = option(options, 'useBigIntArguments', 'boolean') ?? false;
  return {
    name: required('name', 'string', name),
    argumentCount: option(options, 'varargs', 'boolean') === true ? -1 : argumentCount,
    isDeterministic: option(options, 'deterministic', 'boolean') ?? false,
    isDirectOnly: option(options, 'directOnly', 'boolean') ?? false,
    fromSql: (value) => fromSql(value, readsBigInts),
    toSql(result) {
      const value = toSql(result ?? null);
      if (value !== undefined && !isTooBig(value)) return value;
      const message =
        result instanceof Promise
          ? 'Asynchronous user-defined functions are not supported'
          : value === undefined
            ? 'Returned JavaScript value cannot be converted to a SQLite value'
            : 'BigInt value is too large for SQLite';
      throw Object.assign(codedError('ERR_SQLITE_ERROR', message), { errcode: 1, errstr: 'SQL logic error' });
    },
  };
}

const refuseExtension = notSimulatedStub(
  'DatabaseSync.loadExtension',
  msg('node/advice-sqlite-build', "SQLite's WebAssembly build cannot load native code"),
);

/** Libraries recognize a database by this property. */
const sqliteType = Symbol.for('sqlite-type');

class DatabaseSync {
  readonly [sqliteType] = 'node:sqlite';
  readonly #path: string;
  readonly #options: unknown;
  readonly #settings: StatementSettings;

  constructor(path: unknown, options?: unknown) {
    this.#path = pathOf(path);
    this.#options = options;
    this.#settings = settingsOf(options, defaultSettings);
    if (option(options, 'open', 'boolean') ?? true) this.open();
  }

  get isOpen(): boolean {
    return connections.get(this)?.isOpen ?? false;
  }

  get isTransaction(): boolean {
    return connectionOf(this).isInTransaction;
  }

  get limits(): object {
    const limit = (id: number, value: number): number => {
      const { engine, handle } = connectionOf(this);
      return engine.call('limit', handle, id, Math.min(value, 2 ** 31 - 1));
    };
    const accessorOf = (id: number) => ({
      enumerable: true,
      get: () => limit(id, -1),
      set: (value: number) => limit(id, value),
    });
    return Object.defineProperties(
      {},
      Object.fromEntries(limitNames.map((name, id) => [name, accessorOf(id)])),
    );
  }

  open(): void {
    if (this.isOpen) throw invalidState('database is already open');
    const options = this.#options;
    const isOn = (name: string, byDefault: boolean): boolean => option(options, name, 'boolean') ?? byDefault;
    const connection = connect(
      this.#path,
      isOn('readOnly', false),
      option(options, 'timeout', 'number') ?? 0,
    );
    connections.set(this, connection);
    connection.setSwitch(Switch.foreignKeys, isOn('enableForeignKeyConstraints', true));
    connection.setSwitch(Switch.defensive, isOn('defensive', true));
    for (const each of [Switch.quotedStringsInDml, Switch.quotedStringsInDdl])
      connection.setSwitch(each, isOn('enableDoubleQuotedStringLiterals', false));
    Object.assign(this.limits, (options as Options | undefined)?.['limits']);
  }

  close(): void {
    connectionOf(this).close();
  }

  [Symbol.dispose](): void {
    connections.get(this)?.close();
  }

  exec(sql: unknown): void {
    connectionOf(this).exec(required('sql', 'string', sql));
  }

  prepare(sql: unknown, options?: unknown): StatementSync {
    const connection = connectionOf(this);
    const settings = settingsOf(options, this.#settings);
    const { statement } = connection.prepare(required('sql', 'string', sql));
    if (statement === null)
      throw codedError('ERR_INVALID_ARG_VALUE', 'The SQL query contains no statements.', TypeError);
    return new StatementSync(connection, statement, settings);
  }

  createTagStore(capacity = 1000): object {
    connectionOf(this);
    return createTagStore(this, capacity);
  }

  location(schema: unknown = 'main'): string | null {
    const { engine, handle } = connectionOf(this);
    return engine.callForString('db_filename', handle, required('dbName', 'string', schema)) || null;
  }

  function(name: unknown, ...args: unknown[]): void {
    const connection = connectionOf(this);
    const call = required('function', 'function', args.at(-1));
    connection.defineFunction(definitionOf(name, args.length > 1 ? args[0] : undefined, call.length), call);
  }

  aggregate(name: unknown, options: Options): void {
    const connection = connectionOf(this);
    const { start } = options;
    if (start === undefined)
      throw invalidType('The "options.start" argument must be a function or a primitive value.');
    const step = required('options.step', 'function', options['step']);
    const inverse = option(options, 'inverse', 'function');
    connection.defineAggregate(
      definitionOf(name, options, Math.max(step.length, inverse?.length ?? 0, 1) - 1),
      {
        start: typeof start === 'function' ? (start as Callback) : () => start,
        step,
        inverse,
        result: option(options, 'result', 'function') ?? ((total) => total),
      },
    );
  }

  createSession(options?: unknown): Session {
    return new Session(
      connectionOf(this),
      option(options, 'db', 'string') ?? 'main',
      option(options, 'table', 'string'),
    );
  }

  applyChangeset(changeset: unknown, options?: unknown): boolean {
    const connection = connectionOf(this);
    const { engine } = connection;
    if (!(changeset instanceof Uint8Array)) throw invalidType('The first argument must be a Uint8Array.');
    const filter = option(options, 'filter', 'function') ?? (() => true);
    const onConflict = option(options, 'onConflict', 'function') ?? (() => abortChangeset);
    let thrown: [unknown] | undefined;
    const guarded = (work: () => unknown, fallback: number): number => {
      try {
        return Number(work());
      } catch (error) {
        thrown ??= [error];
        return fallback;
      }
    };
    const filterPointer = engine.addFunction(2, true, (_: number, table: number) =>
      guarded(() => Boolean(filter(engine.heap.readString(table))), 0),
    );
    const conflictPointer = engine.addFunction(3, true, (_: number, kind: number, _change: number) =>
      guarded(() => onConflict(kind) ?? -1, abortChangeset),
    );
    const status = engine.call(
      'changeset_apply',
      connection.handle,
      changeset.length,
      changeset,
      filterPointer,
      conflictPointer,
      0,
    );
    if (thrown !== undefined) throw thrown[0];
    if (status !== Status.ok && status !== Status.abort) throw connection.errorOf(status);
    return status === Status.ok;
  }

  setAuthorizer(callback: unknown): void {
    const connection = connectionOf(this);
    const { engine } = connection;
    if (callback !== null && typeof callback !== 'function')
      throw invalidType('The "callback" argument must be a function or null.');
    const authorize = (_: number, action: number, ...names: [number, number, number, number]): unknown =>
      connection.guard(() =>
        (callback as Callback)(action, ...names.map((name) => engine.heap.readString(name))),
      )?.value ?? deny;
    engine.call(
      'set_authorizer',
      connection.handle,
      callback === null ? 0 : engine.addFunction(6, true, authorize),
      0,
    );
  }

  serialize(schema: unknown = 'main'): Uint8Array {
    return connectionOf(this).serialize(required('dbName', 'string', schema));
  }

  deserialize(bytes: unknown, options?: unknown): void {
    const connection = connectionOf(this);
    if (!(bytes instanceof Uint8Array)) throw invalidType('The "buffer" argument must be a Uint8Array.');
    for (const release of connection.dependents) release();
    connection.deserialize(option(options, 'dbName', 'string') ?? 'main', bytes, false);
  }

  enableDefensive(isOn: unknown): void {
    connectionOf(this).setSwitch(Switch.defensive, required('active', 'boolean', isOn));
  }

  enableLoadExtension(): void {
    connectionOf(this);
  }

  loadExtension(): void {
    refuseExtension();
  }
}

/** Copies a database to a file, `rate` pages in each turn. Resolves to the number of pages. */
function backup(db: object, path: unknown, options?: unknown): Promise<number> {
  const [source, file] = [connectionOf(db), pathOf(path)];
  const [from = 'main', to = 'main'] = ['source', 'target'].map((name) => option(options, name, 'string'));
  const [rate = 100, progress] = [option(options, 'rate', 'number'), option(options, 'progress', 'function')];
  const process = current();
  const copyPages = async (): Promise<number> => {
    const copy = new Backup(source, from, connect(file, false, 0), to);
    try {
      for (;;) {
        await new Promise<void>((resolve) => process.later(resolve));
        if (!source.isOpen) throw invalidState('database is not open');
        const { isDone, totalPages, remainingPages } = copy.step(rate);
        if (isDone) return totalPages;
        progress?.({ totalPages, remainingPages });
      }
    } finally {
      copy.close();
    }
  };
  return copyPages();
}

const abortChangeset = 2;
const deny = 1;

/** Numbers consecutive constants, from `first`. */
const numbered = (prefix: string, first: number, names: string) =>
  names.split(' ').map((name, index) => [`SQLITE_${prefix}${name}`, first + index] as const);

const constants = [
  ...numbered('CHANGESET_', 0, 'OMIT REPLACE ABORT'),
  ...numbered('CHANGESET_', 1, 'DATA NOTFOUND CONFLICT CONSTRAINT FOREIGN_KEY'),
  ...numbered('', 0, 'OK DENY IGNORE'),
  ...numbered('', 0, 'COPY'),
  ...numbered('CREATE_', 1, 'INDEX TABLE TEMP_INDEX TEMP_TABLE TEMP_TRIGGER TEMP_VIEW TRIGGER VIEW'),
  ...numbered('', 9, 'DELETE'),
  ...numbered('DROP_', 10, 'INDEX TABLE TEMP_INDEX TEMP_TABLE TEMP_TRIGGER TEMP_VIEW TRIGGER VIEW'),
  ...numbered(
    '',
    18,
    'INSERT PRAGMA READ SELECT TRANSACTION UPDATE ATTACH DETACH ALTER_TABLE REINDEX ANALYZE',
  ),
  ...numbered('', 29, 'CREATE_VTABLE DROP_VTABLE FUNCTION SAVEPOINT RECURSIVE'),
];

/** Makes `node:sqlite` available to programs. */
export function installNodeSqlite(): void {
  Object.assign(DatabaseSync.prototype, { createModule: notSimulatedStub('Database.createModule') });
  for (const name of ['stat', 'resetStats'])
    Reflect.set(StatementSync.prototype, name, notSimulatedStub(`Statement.${name}`));
  const classes = { Database: DatabaseSync, DatabaseSync, Statement: StatementSync, StatementSync, Session };
  defineBuiltin('sqlite', (process) => {
    reach(process, 'sqlite', () => [DatabaseSync, StatementSync, Session]);
    return { ...classes, constants: Object.fromEntries(constants), backup };
  });
}
