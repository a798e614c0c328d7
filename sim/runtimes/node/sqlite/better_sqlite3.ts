/**
 * The native add-on of better-sqlite3 (versions 7 to 13), on the simulated SQLite. The package's own
 * JavaScript runs unmodified on top of it. Errors have the add-on's types and messages.
 */
import { msg } from '../../../base/message.ts';
import { defineAddOn } from '../add_ons.ts';
import { orUndefined } from '../fs/errors.ts';
import { FileCalls } from '../fs/requests.ts';
import { type Callback, current, notSimulatedStub } from '../process.ts';
import {
  Backup,
  Connection,
  isTooBig,
  OpenMode,
  type SqlFunction,
  type SqlValue,
  type Statement,
  Switch,
} from './connection.ts';
import { engineOf } from './engine.ts';
import { resultCodeName } from './result_codes.ts';

type ErrorClass = new (message: string, code: string) => Error;
type RowMode = 'flat' | 'pluck' | 'expand' | 'raw';
/** The value of a `safeIntegers` argument that stands for the database's default. */
const inherited = 2;
const busyMessage = 'This database connection is busy executing a query';
const commentsAndSeparators = /[\s;]+|--[^\n]*|\/\*[^]*?(?:\*\/|$)/g;

function fromSql(value: SqlValue, safeIntegers: boolean): unknown {
  if (typeof value === 'bigint') return safeIntegers ? value : Number(value);
  return value instanceof Uint8Array ? Buffer.from(value.buffer) : value;
}

/** Returns undefined for a type that SQLite cannot store. */
function toSql(value: unknown): SqlValue | undefined {
  if (value === null || value === undefined) return null;
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return ['number', 'bigint', 'string'].includes(typeof value) ? (value as SqlValue) : undefined;
}

/** The argument of a method such as `pluck`, which defaults to true. */
function toggleOf(args: readonly unknown[]): boolean {
  if (args.length === 0) return true;
  if (typeof args[0] !== 'boolean') throw new TypeError('Expected first argument to be a boolean');
  return args[0];
}

function requireString(value: unknown): void {
  if (typeof value !== 'string') throw new TypeError('Expected first argument to be a string');
}

/** The state that a database and its statements share. */
class DatabaseState {
  readonly connection: Connection;
  safeIntegers = false;
  isUnsafe = false;
  iterators = 0;
  private readonly logger: Callback | null;
  private isBusy = false;
  /** The default of `synchronous` is settled once the program has set its own. */
  private synchronous: 'stale' | 'default' | 'explicit' = 'stale';

  constructor(connection: Connection, logger: Callback | null) {
    this.connection = connection;
    this.logger = logger;
  }

  requireOpen(): void {
    if (!this.connection.isOpen) throw new TypeError('The database connection is not open');
  }

  requireIdle(): void {
    if (this.isBusy) throw new TypeError(busyMessage);
  }

  /**
   * Fails unless the database is open and no statement is running. `mutates` also rules out open iterators.
   */
  requireReady(mutates = false): void {
    this.requireOpen();
    this.requireIdle();
    if (mutates && this.iterators > 0 && !this.isUnsafe) throw new TypeError(busyMessage);
  }

  /** Runs SQL, during which the program's functions may not use the database. */
  whileBusy<Result>(work: () => Result): Result {
    this.isBusy = true;
    try {
      return work();
    } finally {
      this.isBusy = false;
    }
  }

  /** Called before each execution of a statement. */
  announce(statement: Statement): void {
    this.logger?.(statement.expandedSql.replace(/^[\s;]+/, ''));
    this.applyDefaultSynchronous(statement.sql);
  }

  /**
   * The add-on is compiled with SQLITE_DEFAULT_WAL_SYNCHRONOUS=1. So in WAL mode it does not sync at a
   * commit, and a power loss can undo one, unless the program sets `synchronous` itself.
   */
  applyDefaultSynchronous(nextSql: string): void {
    const { connection } = this;
    const [, pragma = '', assignment] = /\bpragma\s+(?:main\.)?(\w+)\s*([=(])?/i.exec(nextSql) ?? [];
    const name = pragma.toLowerCase();
    if (name === 'synchronous' && assignment !== undefined) this.synchronous = 'explicit';
    if (this.synchronous === 'explicit') return;
    if (name === 'journal_mode') this.synchronous = 'stale';
    if (this.synchronous !== 'stale' || !['', 'synchronous'].includes(name) || connection.isInTransaction)
      return;
    const mode = connection.readPragma('journal_mode');
    if (mode !== null && connection.setPragma(`synchronous = ${mode === 'wal' ? 'NORMAL' : 'FULL'}`))
      this.synchronous = 'default';
  }
}

function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Binds arrays and single values to the `?` parameters in order, and one object to the named ones. */
function bindArguments(statement: Statement, args: readonly unknown[]): void {
  const indexed = statement.parameterNames.map((name, at) => ({ name: name?.slice(1), index: at + 1 }));
  const anonymous = indexed.filter(({ name }) => name === undefined);
  const named = indexed.filter(({ name }) => name !== undefined);
  let hasObject = false;
  const bind = (index: number | undefined, given: unknown): void => {
    const value = toSql(given);
    if (value === undefined)
      throw new TypeError('SQLite3 can only bind numbers, strings, bigints, buffers, and null');
    if (isTooBig(value)) throw new RangeError('The bound string, buffer, or bigint is too big');
    if (index === undefined) throw new RangeError('Too many parameter values were provided');
    statement.bind(index, value);
  };
  for (const arg of args) {
    const isObject = typeof arg === 'object' && arg !== null && !ArrayBuffer.isView(arg);
    if (Array.isArray(arg)) for (const each of arg) bind(anonymous.shift()?.index, each);
    else if (isObject && isPlainObject(arg)) {
      if (hasObject) throw new TypeError('You cannot specify named parameters in two different objects');
      hasObject = true;
      for (const { name = '', index } of named) {
        if (!Object.hasOwn(arg, name)) throw new RangeError(`Missing named parameter "${name}"`);
        bind(index, Reflect.get(arg, name));
      }
    } else if (isObject && named.length > 0)
      throw new TypeError('Named parameters can only be passed within plain objects');
    else bind(anonymous.shift()?.index, arg);
  }
  if (!hasObject && named.length > 0) throw new TypeError('Missing named parameters');
  if (anonymous.length > 0) throw new RangeError('Too few parameter values were provided');
}

/** A prepared statement, as `db.prepare` returns it. */
class PreparedStatement {
  readonly reader: boolean;
  readonly readonly: boolean;
  readonly source: string;
  readonly database: object;
  readonly #state: DatabaseState;
  readonly #statement: Statement;
  #mode: RowMode = 'flat';
  #safeIntegers: boolean;
  #isBound = false;
  #isIterating = false;

  constructor(
    state: DatabaseState,
    statement: Statement,
    source: string,
    database: object,
    isPragma: boolean,
  ) {
    this.reader = statement.columnCount > 0 || isPragma;
    this.readonly = statement.isReadOnly;
    this.source = source;
    this.database = database;
    this.#state = state;
    this.#statement = statement;
    this.#safeIntegers = state.safeIntegers;
  }

  get busy(): boolean {
    return this.#isIterating && this.#state.connection.isOpen;
  }

  run(...args: unknown[]): { changes: number; lastInsertRowid: unknown } {
    const { engine, handle } = this.#state.connection;
    const changes = this.#execute(args, true, () => this.#statement.run());
    const rowId = engine.callForBigInt('last_insert_rowid', handle);
    return { changes, lastInsertRowid: fromSql(rowId, this.#safeIntegers) };
  }

  get(...args: unknown[]): unknown {
    return this.#execute(args, false, () => {
      const row = this.#statement.next();
      this.#statement.abandon();
      return row === null ? undefined : this.#rowShaper()(row);
    });
  }

  all(...args: unknown[]): unknown[] {
    return this.#execute(args, false, () => {
      const rows: SqlValue[][] = [];
      for (let row = this.#statement.next(); row !== null; row = this.#statement.next()) rows.push(row);
      return rows.map(this.#rowShaper());
    });
  }

  iterate(...args: unknown[]): IterableIterator<unknown> {
    const [state, statement] = [this.#state, this.#statement];
    this.#begin(args, false);
    this.#isIterating = true;
    state.iterators++;
    let phase: 'new' | 'started' | 'done' = 'new';
    const finish = (): IteratorResult<unknown> => {
      state.requireIdle();
      if (phase !== 'done') {
        [phase, this.#isIterating] = ['done', false];
        state.iterators--;
        statement.abandon();
      }
      return { value: undefined, done: true };
    };
    const step = (): SqlValue[] | null => {
      if (phase === 'new') state.announce(statement);
      phase = 'started';
      return statement.next();
    };
    const next = (): IteratorResult<unknown> => {
      state.requireIdle();
      let row: SqlValue[] | null = null;
      try {
        if (phase !== 'done') row = state.whileBusy(step);
      } finally {
        if (row === null) finish();
      }
      return row === null ? finish() : { value: this.#rowShaper()(row), done: false };
    };
    const iterator = { statement: this, next, return: finish, [Symbol.iterator]: () => iterator };
    return iterator;
  }

  bind(...args: unknown[]): this {
    if (this.#isBound) throw new TypeError('The bind() method can only be invoked once per statement object');
    this.#state.requireReady();
    this.#requireIdle();
    bindArguments(this.#statement, args);
    this.#isBound = true;
    return this;
  }

  pluck(...args: unknown[]): this {
    return this.#setMode('pluck', args);
  }

  expand(...args: unknown[]): this {
    return this.#setMode('expand', args);
  }

  raw(...args: unknown[]): this {
    return this.#setMode('raw', args);
  }

  safeIntegers(...args: unknown[]): this {
    this.#requireIdle();
    this.#safeIntegers = toggleOf(args);
    return this;
  }

  columns(): object[] {
    this.#requireReader('columns');
    this.#state.requireReady();
    return this.#statement.columns();
  }

  toString(): string {
    return this.#isBound && this.#state.connection.isOpen ? this.#statement.expandedSql : this.source;
  }

  #requireReader(method: string): void {
    if (!this.reader) throw new TypeError(`The ${method}() method is only for statements that return data`);
  }

  #requireIdle(): void {
    this.#state.requireIdle();
    if (this.#isIterating) throw new TypeError('This statement is busy executing a query');
  }

  #setMode(mode: RowMode, args: readonly unknown[]): this {
    this.#requireReader(mode);
    this.#requireIdle();
    if (toggleOf(args)) this.#mode = mode;
    else if (this.#mode === mode) this.#mode = 'flat';
    return this;
  }

  #begin(args: readonly unknown[], mutates: boolean): void {
    if (!mutates && !this.reader)
      throw new TypeError('This statement does not return data. Use run() instead');
    this.#state.requireOpen();
    this.#requireIdle();
    this.#state.requireReady(mutates);
    if (!this.#isBound) bindArguments(this.#statement, args);
    else if (args.length > 0) throw new TypeError('This statement already has bound parameters');
  }

  #execute<Result>(args: readonly unknown[], mutates: boolean, work: () => Result): Result {
    this.#begin(args, mutates);
    return this.#state.whileBusy(() => {
      this.#state.announce(this.#statement);
      return work();
    });
  }

  /** Call it after a step, because that may compile the statement again with other columns. */
  #rowShaper(): (row: readonly SqlValue[]) => unknown {
    const mode = this.#mode;
    const names = mode === 'flat' || mode === 'expand' ? this.#statement.describeColumns('name') : [];
    const tables = mode === 'expand' ? this.#statement.describeColumns('table_name') : [];
    return (row) => {
      const values = row.map((value) => fromSql(value, this.#safeIntegers));
      if (mode === 'raw') return values;
      if (mode === 'pluck') return values[0];
      if (mode === 'flat') return Object.fromEntries(names.map((name, at) => [name, values[at]]));
      const byTable = new Map<string, object>();
      for (const [at, name] of names.entries()) {
        const table = tables[at] ?? '$';
        byTable.set(table, { ...byTable.get(table), [name ?? '']: values[at] });
      }
      return Object.fromEntries(byTable);
    };
  }
}

type FunctionArguments = [
  name: string,
  count: number,
  safeIntegers: number,
  deterministic: boolean,
  direct: boolean,
];
type DatabaseArguments = [
  path: string,
  name: string,
  isInMemory: boolean,
  isReadOnly: boolean,
  mustExist: boolean,
  timeoutMs: number,
  logger: Callback | null,
  contents: Uint8Array | null,
  descriptor?: number | null,
];

const nativeOnly = msg('node/advice-sqlite-build', "SQLite's WebAssembly build cannot load native code");

/** The object behind the package's `Database`. */
class NativeDatabase {
  readonly name: string;
  readonly memory: boolean;
  readonly readonly: boolean;
  readonly table = notSimulatedStub('db.table of better-sqlite3');
  readonly loadExtension = notSimulatedStub('db.loadExtension of better-sqlite3', nativeOnly);
  readonly #state: DatabaseState;
  readonly #open: (path: string, mode: number, timeoutMs: number) => Connection;

  constructor(SqliteError: ErrorClass, args: DatabaseArguments) {
    const [path, name, isInMemory, isReadOnly, mustExist, timeoutMs, logger, contents, descriptor = null] =
      args;
    if (descriptor !== null) notSimulatedStub('opening better-sqlite3 on a file descriptor')();
    const createError = (message: string, code: number): Error =>
      new SqliteError(message, resultCodeName(code));
    this.#open = (file, mode, busyTimeoutMs) =>
      new Connection(engineOf(current()), { path: file, mode, busyTimeoutMs, createError });
    const mode = isReadOnly ? OpenMode.readOnly : OpenMode.readWrite + (mustExist ? 0 : OpenMode.create);
    const connection = this.#open(path, mode, timeoutMs);
    connection.setSwitch(Switch.defensive, true);
    connection.setSwitch(Switch.foreignKeys, true);
    if (contents !== null) connection.deserialize('main', contents, isReadOnly);
    this.#state = new DatabaseState(connection, logger);
    [this.name, this.memory, this.readonly] = [name, isInMemory, isReadOnly];
  }

  get open(): boolean {
    return this.#state.connection.isOpen;
  }

  get inTransaction(): boolean {
    return this.#state.connection.isInTransaction;
  }

  prepare(sql: string, database: object, isPragma: boolean, isExplain = false): PreparedStatement {
    const state = this.#state;
    requireString(sql);
    state.requireReady(isPragma);
    // A pragma takes effect when it is compiled.
    if (/^\s*pragma\b/i.test(sql)) state.applyDefaultSynchronous(sql);
    const { statement, rest } = state.connection.prepare(sql);
    if (statement === null) throw new RangeError('The supplied SQL string contains no statements');
    if (rest.replaceAll(commentsAndSeparators, '') !== '') {
      statement.finalize();
      throw new RangeError('The supplied SQL string contains more than one statement');
    }
    const prepared = new PreparedStatement(state, statement, sql, database, isPragma);
    if (isExplain) {
      const { parameterNames: names } = statement;
      const named = Object.fromEntries(names.map((name) => [name?.slice(1), null]));
      prepared.bind(
        named,
        names.filter((name) => name === null),
      );
    }
    return prepared;
  }

  exec(sql: string): void {
    const state = this.#state;
    requireString(sql);
    state.requireReady(true);
    state.whileBusy(() => state.connection.exec(sql, (statement) => state.announce(statement)));
  }

  close(): void {
    const state = this.#state;
    if (!state.connection.isOpen) return;
    state.requireIdle();
    if (state.iterators > 0) throw new TypeError(busyMessage);
    state.connection.close();
  }

  defaultSafeIntegers(...args: unknown[]): void {
    this.#state.safeIntegers = toggleOf(args);
  }

  unsafeMode(...args: unknown[]): void {
    const state = this.#state;
    state.isUnsafe = toggleOf(args);
    if (state.connection.isOpen) state.connection.setSwitch(Switch.defensive, !state.isUnsafe);
  }

  serialize(schema: string): Buffer {
    this.#state.requireReady(true);
    return Buffer.from(this.#state.connection.serialize(schema).buffer);
  }

  function(call: Callback, ...args: FunctionArguments): void {
    this.#state.connection.defineFunction(this.#definitionOf(args), call);
  }

  aggregate(
    start: unknown,
    step: Callback,
    inverse: Callback | null,
    result: Callback | null,
    ...args: FunctionArguments
  ): void {
    // A step that returns nothing has changed the total in place.
    const keeping =
      (update: Callback): Callback =>
      (total, ...values) => {
        const updated = update(total, ...values);
        return updated === undefined ? total : updated;
      };
    this.#state.connection.defineAggregate(this.#definitionOf(args), {
      start: typeof start === 'function' ? (start as Callback) : () => start,
      step: keeping(step),
      inverse: inverse === null ? undefined : keeping(inverse),
      result: result ?? ((total) => total),
    });
  }

  backup(database: object, schema: string, path: string, isNewFile: boolean): object {
    const state = this.#state;
    state.requireReady();
    const target = this.#open(path, OpenMode.readWrite + OpenMode.create, 0);
    const backup = new Backup(state.connection, schema, target, 'main');
    let isComplete = false;
    return {
      database,
      transfer(pages: number) {
        state.requireOpen();
        const { isDone, ...progress } = backup.step(pages);
        isComplete = isDone;
        return progress;
      },
      close() {
        backup.close();
        const files = new FileCalls(current());
        if (isNewFile && !isComplete) orUndefined(() => files.as('unlink').unlink(path));
      },
    };
  }

  #definitionOf([
    name,
    argumentCount,
    integers,
    isDeterministic,
    isDirectOnly,
  ]: FunctionArguments): SqlFunction {
    this.#state.requireReady(true);
    const safeIntegers = integers === inherited ? this.#state.safeIntegers : integers === 1;
    const convertResult = (result: unknown): SqlValue => {
      const [value, prefix] = [toSql(result), `User-defined function ${name}() returned`];
      if (value === undefined) throw new TypeError(`${prefix} an invalid value`);
      if (isTooBig(value)) throw new RangeError(`${prefix} a bigint that was too big`);
      return value;
    };
    const convertArgument = (value: SqlValue): unknown => fromSql(value, safeIntegers);
    return {
      name,
      argumentCount,
      isDeterministic,
      isDirectOnly,
      fromSql: convertArgument,
      toSql: convertResult,
    };
  }
}

/** Makes the add-on available to the package, also under an alias such as `better-sqlite3-12`. */
export function installBetterSqlite3(): void {
  defineAddOn(
    /\/node_modules\/better-sqlite3(?:-\d+)?\/(?!node_modules\/)|\/better_sqlite3\.node$/,
    createAddOn,
  );
}

/** Creates the add-on's exports for one copy of the package. */
function createAddOn(): object {
  let SqliteError: ErrorClass = Error as unknown as ErrorClass;
  const setErrorConstructor = (Class: ErrorClass): void => void (SqliteError = Class);
  return {
    setErrorConstructor,
    // The name since version 13.
    initialize: setErrorConstructor,
    Database: function Database(...args: DatabaseArguments) {
      return new NativeDatabase(SqliteError, args);
    },
  };
}
