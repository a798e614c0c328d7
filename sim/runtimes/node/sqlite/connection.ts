/**
 * SQLite's connections and statements, in terms of JavaScript values. This is what `node:sqlite` and
 * better-sqlite3 have in common. Each execution of a statement is an operation in the trace, with its
 * parameters and its result.
 *
 * A statement is finalized when its connection closes, never by the GC, whose timing would differ between
 * runs.
 */
import { followRequests } from '../served_requests.ts';
import { type SqlError, sqlRowsMax } from '../../../trace/sql.ts';
import type { Engine } from './engine.ts';
import { resultCodeName } from './result_codes.ts';

/** A value as SQLite stores it. An INTEGER is a bigint, and a REAL a number. */
export type SqlValue = null | bigint | number | string | Uint8Array;

/** SQLite's primary result codes that are not plain errors. */
export const Status = { ok: 0, abort: 4, busy: 5, locked: 6, row: 100, done: 101 };
/** The flags of `sqlite3_open_v2`. */
export const OpenMode = { readOnly: 1, readWrite: 2, create: 4, uri: 0x40 };
/** The switches of `sqlite3_db_config`. */
export const Switch = {
  foreignKeys: 1002,
  defensive: 1010,
  quotedStringsInDml: 1013,
  quotedStringsInDdl: 1014,
};

/** SQLITE_TRANSIENT: SQLite copies the value. */
const transient = -1;
/** The most characters of a statement, or of a value in its result, that are traced. */
const tracedLengthMax = 2048;
/** The last key of a connection or of a statement's execution. */
let lastKey = 0;

/** The options for opening a connection. */
export interface ConnectionOptions {
  readonly path: string;
  /** A sum of `OpenMode` flags. */
  readonly mode: number;
  readonly busyTimeoutMs: number;
  /** Creates the API's error for a message and an extended result code. */
  readonly createError: (message: string, code: number) => Error;
}

/** A function of the program that SQL can call. */
export interface SqlFunction {
  readonly name: string;
  /** -1 for any number. */
  readonly argumentCount: number;
  readonly isDeterministic: boolean;
  readonly isDirectOnly: boolean;
  /** Converts an argument for the program. */
  readonly fromSql: (value: SqlValue) => unknown;
  /** Converts the program's result. */
  readonly toSql: (result: unknown) => SqlValue;
}

/** The steps of an aggregate function. With `inverse` it is also a window function. */
export interface Aggregate {
  readonly start: () => unknown;
  readonly step: (total: unknown, ...args: unknown[]) => unknown;
  readonly inverse: ((total: unknown, ...args: unknown[]) => unknown) | undefined;
  readonly result: (total: unknown) => unknown;
}

/** A column of a statement's result. All but the name are null for an expression. */
export interface ColumnInfo {
  readonly name: string | null;
  readonly column: string | null;
  readonly table: string | null;
  readonly database: string | null;
  readonly type: string | null;
}

function readValue(engine: Engine, value: number): SqlValue {
  const type = engine.call('value_type', value);
  if (type === 1) return engine.callForBigInt('value_int64', value);
  if (type === 2) return engine.call('value_double', value);
  if (type === 5) return null;
  const address = engine.call(type === 3 ? 'value_text' : 'value_blob', value);
  const bytes = engine.heap.bytes(address, engine.call('value_bytes', value));
  return type === 3 ? bytes.toString() : new Uint8Array(bytes);
}

/** Calls the `sqlite3_bind_*` or `sqlite3_result_*` function for a value's type. */
function writeValue(engine: Engine, verb: 'bind' | 'result', target: number[], value: SqlValue): number {
  if (value === null) return engine.call(`${verb}_null`, ...target);
  if (typeof value === 'bigint') return engine.call(`${verb}_int64`, ...target, value);
  if (typeof value === 'number') return engine.call(`${verb}_double`, ...target, value);
  const [type, bytes] = typeof value === 'string' ? ['text', Buffer.from(value)] : ['blob', value];
  return engine.call(`${verb}_${type}`, ...target, bytes, bytes.length, transient);
}

function describeValue(value: SqlValue): string | null {
  if (value === null) return null;
  return value instanceof Uint8Array ? `(${value.length} bytes)` : String(value).slice(0, tracedLengthMax);
}

/** An open database. */
export class Connection {
  readonly engine: Engine;
  readonly key = ++lastKey;
  /** The `sqlite3*`, or 0 once it is closed. */
  handle: number;
  /** Callbacks that release the statements, sessions and backups before the connection closes. */
  readonly dependents = new Set<() => void>();
  private readonly createError: ConnectionOptions['createError'];
  /** The error that a function of the program threw while SQLite was calling it. */
  private thrown: { readonly error: unknown } | null = null;

  /** Throws the API's error if the database cannot be opened. */
  constructor(engine: Engine, { path, mode, busyTimeoutMs, createError }: ConnectionOptions) {
    this.engine = engine;
    this.createError = createError;
    followRequests(engine.process);
    const status = engine.call('open_v2', path, engine.output, mode, 0);
    this.handle = engine.heap.readInt(engine.output);
    if (status !== Status.ok) {
      const error = this.lastError();
      this.close();
      throw error;
    }
    engine.call('extended_result_codes', this.handle, 1);
    engine.call('busy_timeout', this.handle, busyTimeoutMs);
    // The WebAssembly build has pages of 8 KiB, and native builds of 4 KiB.
    this.setPragma('page_size = 4096');
    // Node closes a connection when its event loop or its worker thread ends, which checkpoints the WAL. In
    // a main thread, `process.exit` and an uncaught error do not.
    const { process } = engine;
    process.atExit.push(() => {
      if (process.hasRunOutOfWork || process.spec.child?.thread !== undefined) this.close();
    });
  }

  get isOpen(): boolean {
    return this.handle !== 0;
  }

  get isInTransaction(): boolean {
    return this.isOpen && this.engine.call('get_autocommit', this.handle) === 0;
  }

  close(): void {
    if (!this.isOpen) return;
    for (const release of this.dependents) release();
    this.engine.call('close_v2', this.handle);
    this.handle = 0;
  }

  /** Runs a pragma of the API's own, which is not traced. Returns whether it succeeded. */
  setPragma(assignment: string): boolean {
    return this.engine.call('exec', this.handle, `PRAGMA ${assignment}`, 0, 0, 0) === Status.ok;
  }

  /** Reads a pragma without tracing it. Returns null if that fails. */
  readPragma(name: string): string | null {
    const { engine } = this;
    engine.call('prepare_v2', this.handle, `PRAGMA ${name}`, -1, engine.output, 0);
    const handle = engine.heap.readInt(engine.output);
    const value =
      engine.call('step', handle) === Status.row ? engine.callForString('column_text', handle, 0) : null;
    engine.call('finalize', handle);
    return value;
  }

  setSwitch(option: number, isOn: boolean): void {
    this.engine.call('_wasm_db_config_ip', this.handle, option, Number(isOn), 0);
  }

  /** Returns the error of the call that has just failed: the program's own, if one of its functions threw. */
  lastError(): unknown {
    const { engine, handle, thrown } = this;
    this.thrown = null;
    if (thrown !== null) return thrown.error;
    return this.createError(
      engine.callForString('errmsg', handle) ?? '',
      engine.call('extended_errcode', handle),
    );
  }

  /** Returns the error for a result code that SQLite did not store in the connection. */
  errorOf(status: number): Error {
    return this.createError(this.engine.callForString('errstr', status) ?? '', status);
  }

  check(status: number): void {
    if (status !== Status.ok) throw this.lastError();
  }

  /**
   * Runs a function of the program for SQLite. If it throws, `lastError` has that error, and this returns
   * null.
   */
  guard<Result>(work: () => Result): { readonly value: Result } | null {
    try {
      return { value: work() };
    } catch (error) {
      this.thrown ??= { error };
      return null;
    }
  }

  /**
   * Compiles the first statement of `sql`. It is null if there are only comments. `rest` is the text after
   * it.
   */
  prepare(sql: string): { readonly statement: Statement | null; readonly rest: string } {
    const { engine } = this;
    const text = engine.allocate(sql);
    try {
      const { statement, end } = this.compile(text);
      return { statement, rest: engine.heap.readString(end) ?? '' };
    } finally {
      engine.call('free', text);
    }
  }

  /** Runs every statement of `sql`, and calls `before` ahead of each. */
  exec(sql: string, before?: (statement: Statement) => void): void {
    const text = this.engine.allocate(sql);
    try {
      for (let next = this.compile(text); next.statement !== null; next = this.compile(next.end)) {
        try {
          before?.(next.statement);
          while (next.statement.next() !== null);
        } finally {
          next.statement.finalize();
        }
      }
    } finally {
      this.engine.call('free', text);
    }
  }

  /** Traces the first statement of `sql`, which does not compile, as for want of a table. */
  private traceRejected(sql: string): void {
    const { engine, handle } = this;
    const { send } = engine.process.system;
    const [key, text = ''] = [++lastKey, /[^\s;][^;]*/.exec(sql)?.[0].slice(0, tracedLengthMax)];
    const code = resultCodeName(engine.call('extended_errcode', handle));
    const error = { code, message: engine.callForString('errmsg', handle) ?? '' };
    send.beginStatement(key, this.key, text, followRequests(engine.process).key);
    send.endStatement(key, { summary: '', rows: [], rowCount: 0, error }, this.isInTransaction);
  }

  /** Compiles the statement at an address. `end` is the address after it. */
  private compile(text: number): { readonly statement: Statement | null; readonly end: number } {
    const { engine } = this;
    engine.system.refreshMappings();
    const status = engine.call('prepare_v2', this.handle, text, -1, engine.output, engine.output + 4);
    if (status !== Status.ok) this.traceRejected(engine.heap.readString(text) ?? '');
    this.check(status);
    const [handle, end] = [engine.heap.readInt(engine.output), engine.heap.readInt(engine.output + 4)];
    return { statement: handle === 0 ? null : new Statement(this, handle), end };
  }

  serialize(schema: string): Uint8Array {
    const { engine } = this;
    const address = engine.call('serialize', this.handle, schema, engine.output, 0);
    const length = engine.heap.readInt(engine.output);
    if (address === 0 && length !== 0) throw this.lastError();
    return engine.take(address, length);
  }

  deserialize(schema: string, bytes: Uint8Array, isReadOnly: boolean): void {
    // FREEONCLOSE and RESIZEABLE, and READONLY.
    const flags = 3 + (isReadOnly ? 4 : 0);
    const [address, length] = [this.engine.allocate(bytes), BigInt(bytes.length)];
    this.check(this.engine.call('deserialize', this.handle, schema, address, length, length, flags));
  }

  defineFunction(definition: SqlFunction, call: (...args: unknown[]) => unknown): void {
    const pointer = this.engine.addFunction(3, false, (context: number, count: number, values: number) =>
      this.respond(context, definition, () => call(...this.argumentsOf(definition, count, values))),
    );
    this.register('create_function_v2', definition, pointer, 0, 0, 0);
  }

  defineAggregate(definition: SqlFunction, { start, step, inverse, result }: Aggregate): void {
    const { engine } = this;
    const groups = new Map<number, { total: unknown; isWindow: boolean }>();
    // The address of the context's memory identifies the group.
    const keyOf = (context: number): number => engine.call('aggregate_context', context, 1);
    const groupOf = (context: number) => {
      return groups.getOrInsertComputed(keyOf(context), () => ({ total: start(), isWindow: false }));
    };
    const fold = (update: Aggregate['step']): number =>
      engine.addFunction(3, false, (context: number, count: number, values: number) => {
        const updated = this.guard(() => {
          const group = groupOf(context);
          group.total = update(group.total, ...this.argumentsOf(definition, count, values));
        });
        if (updated === null) engine.call('result_error', context, '', 0);
      });
    const value = engine.addFunction(1, false, (context: number) =>
      this.respond(context, definition, () =>
        result(Object.assign(groupOf(context), { isWindow: true }).total),
      ),
    );
    const final = engine.addFunction(1, false, (context: number) => {
      if (this.thrown === null && groups.get(keyOf(context))?.isWindow !== true)
        this.respond(context, definition, () => result(groupOf(context).total));
      groups.delete(keyOf(context));
    });
    const window = inverse === undefined ? [0, 0] : [value, fold(inverse)];
    this.register('create_window_function', definition, fold(step), final, ...window, 0);
  }

  private register(create: string, definition: SqlFunction, ...pointers: number[]): void {
    const { name, argumentCount, isDeterministic, isDirectOnly } = definition;
    // SQLITE_UTF8, SQLITE_DETERMINISTIC and SQLITE_DIRECTONLY.
    const flags = 1 + (isDeterministic ? 0x800 : 0) + (isDirectOnly ? 0x80000 : 0);
    this.check(this.engine.call(create, this.handle, name, argumentCount, flags, 0, ...pointers));
  }

  private argumentsOf({ fromSql }: SqlFunction, count: number, values: number): unknown[] {
    const { engine } = this;
    return Array.from({ length: count }, (_, index) =>
      fromSql(readValue(engine, engine.heap.readInt(values + 4 * index))),
    );
  }

  private respond(context: number, { toSql }: SqlFunction, compute: () => unknown): void {
    const result = this.guard(() => toSql(compute()));
    if (result === null) this.engine.call('result_error', context, '', 0);
    else writeValue(this.engine, 'result', [context], result.value);
  }
}

/** One execution of a statement, for the trace. */
interface Execution {
  readonly key: number;
  readonly sql: string;
  readonly changesBefore: number;
  readonly rows: (string | null)[][];
  rowCount: number;
}

/** A compiled statement. */
export class Statement {
  /** The `sqlite3_stmt*`, or 0 once it is finalized. */
  handle: number;
  /** The name of each parameter with its prefix, or null for a `?`. SQLite's index is the position plus 1. */
  readonly parameterNames: readonly (string | null)[];
  private readonly connection: Connection;
  private readonly engine: Engine;
  private execution: Execution | null = null;

  constructor(connection: Connection, handle: number) {
    const { engine } = connection;
    [this.connection, this.engine, this.handle] = [connection, engine, handle];
    this.parameterNames = Array.from({ length: engine.call('bind_parameter_count', handle) }, (_, index) =>
      engine.callForString('bind_parameter_name', handle, index + 1),
    );
    connection.dependents.add(this.finalize);
  }

  get sql(): string {
    return this.engine.callForString('sql', this.handle) ?? '';
  }

  /** The text with the bound values in place of the parameters. */
  get expandedSql(): string {
    const address = this.engine.call('expanded_sql', this.handle);
    const text = this.engine.heap.readString(address) ?? this.sql;
    this.engine.call('free', address);
    return text;
  }

  get isReadOnly(): boolean {
    return this.engine.call('stmt_readonly', this.handle) !== 0;
  }

  get columnCount(): number {
    return this.engine.call('column_count', this.handle);
  }

  /** Returns one property of every column, such as its `name` or `table_name`. */
  describeColumns(property: string): (string | null)[] {
    return Array.from({ length: this.columnCount }, (_, index) =>
      this.engine.callForString(`column_${property}`, this.handle, index),
    );
  }

  columns(): ColumnInfo[] {
    const [origins, tables, databases, types] = [
      'origin_name',
      'table_name',
      'database_name',
      'decltype',
    ].map((property) => this.describeColumns(property));
    return this.describeColumns('name').map((name, index) => ({
      name,
      column: origins?.[index] ?? null,
      table: tables?.[index] ?? null,
      database: databases?.[index] ?? null,
      type: types?.[index] ?? null,
    }));
  }

  /** Binds the parameter with this index, counted from 1. */
  bind(index: number, value: SqlValue): void {
    this.connection.check(writeValue(this.engine, 'bind', [this.handle, index], value));
  }

  clearBindings(): void {
    this.engine.call('clear_bindings', this.handle);
  }

  /** Returns the next row. After the last one, or an error, the statement has been reset. */
  next(): SqlValue[] | null {
    const { engine, handle } = this;
    const execution = (this.execution ??= this.begin());
    const status = engine.call('step', handle);
    if (status !== Status.row) {
      if (status !== Status.done) throw this.endWithError();
      this.reset();
      return null;
    }
    const row = Array.from({ length: this.columnCount }, (_, index) =>
      readValue(engine, engine.call('column_value', handle, index)),
    );
    if (execution.rowCount++ < sqlRowsMax) execution.rows.push(row.map(describeValue));
    return row;
  }

  /** Runs the statement up to its first row, as both APIs do, and returns the number of changed rows. */
  run(): number {
    const before = this.totalChanges();
    this.next();
    this.reset();
    return this.changesSince(before);
  }

  /** Ends the execution in progress, if any. Outside a transaction that commits, so it can fail. */
  reset(): void {
    if (this.execution === null) return;
    if (this.engine.call('reset', this.handle) !== Status.ok) throw this.endWithError();
    this.end();
  }

  /**
   * Like `reset`, but only the trace shows a failure. Both APIs ignore it when an iterator is left early, and
   * better-sqlite3 also in `get`. So a program can get the row of an `INSERT ... RETURNING` that is rolled
   * back.
   */
  abandon(): void {
    if (this.execution === null) return;
    if (this.engine.call('reset', this.handle) === Status.ok) this.end();
    else this.endWithError();
  }

  readonly finalize = (): void => {
    this.end();
    this.engine.call('finalize', this.handle);
    this.handle = 0;
    this.connection.dependents.delete(this.finalize);
  };

  private totalChanges(): number {
    return this.engine.call('total_changes', this.connection.handle);
  }

  private changesSince(total: number): number {
    return this.totalChanges() === total ? 0 : this.engine.call('changes', this.connection.handle);
  }

  private endWithError(): unknown {
    const { connection, engine } = this;
    const code = resultCodeName(engine.call('extended_errcode', connection.handle));
    const error = connection.lastError();
    engine.call('reset', this.handle);
    this.end({ code, message: error instanceof Error ? error.message : '' });
    return error;
  }

  private begin(): Execution {
    const [key, sql] = [++lastKey, this.expandedSql.replace(/^[\s;]+/, '').slice(0, tracedLengthMax)];
    this.engine.system.refreshMappings();
    const { process } = this.engine;
    process.system.send.beginStatement(key, this.connection.key, sql, followRequests(process).key);
    return { key, sql, changesBefore: this.totalChanges(), rows: [], rowCount: 0 };
  }

  private end(error?: SqlError): void {
    if (this.execution === null) return;
    const { key, sql, changesBefore, rows, rowCount } = this.execution;
    this.execution = null;
    // SQLite has no command tags, so this follows PostgreSQL's: `UPDATE 1`, `COMMIT`.
    const verb = /^\w*/.exec(sql)?.[0].toUpperCase() || 'OK';
    const summary = /^(?:INSERT|REPLACE|UPDATE|DELETE)$/.test(verb)
      ? `${verb} ${this.changesSince(changesBefore)}`
      : verb;
    const names = this.describeColumns('name').map(String);
    const result = { summary, columns: names.length === 0 ? undefined : names, rows, rowCount, error };
    this.engine.process.system.send.endStatement(key, result, this.connection.isInTransaction);
  }
}

/** An online backup from one connection into another, which it closes at its end. */
export class Backup {
  private readonly source: Connection;
  private readonly target: Connection;
  private handle: number;

  constructor(source: Connection, sourceSchema: string, target: Connection, targetSchema: string) {
    [this.source, this.target] = [source, target];
    this.handle = source.engine.call('backup_init', target.handle, targetSchema, source.handle, sourceSchema);
    if (this.handle === 0) {
      const error = target.lastError();
      target.close();
      throw error;
    }
    source.dependents.add(this.close);
  }

  /** Copies up to `pages` pages. */
  step(pages: number): {
    readonly totalPages: number;
    readonly remainingPages: number;
    readonly isDone: boolean;
  } {
    const { engine } = this.source;
    const status = engine.call('backup_step', this.handle, pages);
    if (![Status.ok, Status.done, Status.busy, Status.locked].includes(status & 0xff))
      throw this.source.errorOf(status);
    return {
      totalPages: engine.call('backup_pagecount', this.handle),
      remainingPages: engine.call('backup_remaining', this.handle),
      isDone: status === Status.done,
    };
  }

  readonly close = (): void => {
    this.source.engine.call('backup_finish', this.handle);
    this.handle = 0;
    this.target.close();
    this.source.dependents.delete(this.close);
  };
}

export const isTooBig = (value: unknown): boolean =>
  typeof value === 'bigint' && BigInt.asIntN(64, value) !== value;
