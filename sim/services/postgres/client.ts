/**
 * A synchronous Postgres client for detcd's own use: it runs setup scripts and the queries of properties. It
 * connects over loopback, where the server asks for no password.
 */
import { PostgresDecoder } from './decoder.ts';
import { type Column, encode, Message, protocolVersion, TypeOid, uint16 } from './protocol.ts';
import type { ServerError } from './server_error.ts';

/** A connection on which reading runs the server until it has responded. */
export interface Connection {
  /** The code of the error that has ended it, if any. */
  readonly error?: string | null;
  write(bytes: Uint8Array): void;
  /** Returns null once the server has closed the connection. */
  read(): Uint8Array | null;
  close(): void;
}

/** A value for a placeholder. An array becomes a Postgres array, and another object becomes JSON. */
export type SqlParameter = string | number | bigint | boolean | null | object;

/** A row of a query's result, by column name. */
// The columns are the user's own, and a check should be able to use them without a cast.
// oxlint-disable-next-line typescript/no-explicit-any
export type SqlRow = Record<string, any>;

/** The server has rejected a statement or a connection, or has closed the connection. */
export class StatementError extends Error {
  override readonly name = 'StatementError';
  /** Undefined if the server closed the connection without an error. */
  readonly fields: ServerError | undefined;

  constructor(fields: ServerError | undefined) {
    const { message = 'the server closed the connection', detail, hint, context } = fields ?? {};
    const notes = Object.entries({ DETAIL: detail, HINT: hint, CONTEXT: context }).flatMap(([label, text]) =>
      text === undefined ? [] : `\n${label}: ${text}`,
    );
    super(message + notes.join(''));
    this.fields = fields;
  }
}

/** One session. Its methods throw StatementError. */
export class Client {
  /** Whether a transaction block is open. */
  isInTransaction = false;
  private readonly connection: Connection;
  private readonly responses = new PostgresDecoder();

  /** `parameters` are the user, the database and any settings for the session. */
  constructor(connection: Connection, parameters: Readonly<Record<string, string>>) {
    this.connection = connection;
    this.exchange([encode('', protocolVersion, ...Object.entries(parameters).flat(), '')]);
  }

  /** Runs a statement of a script. `copyData` is the input of `COPY ... FROM stdin`. */
  execute(sql: string, copyData = ''): void {
    this.exchange([encode('Q', sql)], copyData);
  }

  /** Runs one statement with parameters, and returns its rows. */
  query(sql: string, parameters: readonly SqlParameter[]): SqlRow[] {
    const values = parameters.flatMap((parameter) => {
      const bytes = parameter === null ? null : Buffer.from(formatParameter(parameter));
      return bytes === null ? -1 : [bytes.length, bytes];
    });
    return this.exchange([
      encode('P', '', sql, uint16(0)),
      encode('B', '', '', uint16(0), uint16(parameters.length), ...values, uint16(0)),
      encode('D', Buffer.from('P'), ''),
      encode('E', '', 0),
      encode('S'),
    ]);
  }

  close(): void {
    this.connection.write(encode('X'));
    this.connection.close();
  }

  /** Sends messages, and reads up to ReadyForQuery. */
  private exchange(messages: readonly Buffer[], copyData = ''): SqlRow[] {
    const { connection, responses } = this;
    const rows: SqlRow[] = [];
    let columns: Column[] = [];
    let error: ServerError | undefined;
    connection.write(Buffer.concat(messages));
    for (;;) {
      const frame = responses.next();
      if (frame === 'malformed') throw new RangeError('a message has an invalid length');
      const message = frame === 'incomplete' ? null : new Message(frame);
      if (message === null) {
        const bytes = connection.read();
        if (bytes === null && connection.error === 'ETIMEDOUT')
          throw new Error('the statement blocks: the server has not responded');
        if (bytes === null) throw new StatementError(error);
        responses.push(bytes);
      } else if (message.type === 'T') columns = message.columns();
      else if (message.type === 'D') rows.push(rowOf(columns, message.values()));
      else if (message.type === 'E') error ??= message.error();
      else if (message.type === 'G')
        connection.write(Buffer.concat([encode('d', Buffer.from(copyData)), encode('c')]));
      else if (message.type === 'Z') {
        this.isInTransaction = message.byte() !== 'I';
        if (error !== undefined) throw new StatementError(error);
        return rows;
      }
    }
  }
}

function formatParameter(value: Exclude<SqlParameter, null>): string {
  if (typeof value !== 'object') return String(value);
  if (value instanceof Uint8Array) return `\\x${Buffer.from(value).toString('hex')}`;
  if (value instanceof Date) return value.toISOString();
  if (!Array.isArray(value)) return JSON.stringify(value);
  const items = value.map((item: SqlParameter) => {
    if (item === null) return 'NULL';
    const text = formatParameter(item);
    return Array.isArray(item) ? text : `"${text.replaceAll(/["\\]/g, '\\$&')}"`;
  });
  return `{${items.join(',')}}`;
}

function rowOf(columns: readonly Column[], values: readonly (Buffer | null)[]): SqlRow {
  return Object.fromEntries(
    columns.map(({ name, type }, at) => {
      const text = values[at]?.toString();
      return [name, text === undefined ? null : parseValue(text, type)];
    }),
  );
}

function parseValue(text: string, type: number): unknown {
  switch (type) {
    case TypeOid.bool:
      return text === 't';
    case TypeOid.int2:
    case TypeOid.int4:
    case TypeOid.oid:
    case TypeOid.float4:
    case TypeOid.float8:
      return Number(text);
    case TypeOid.int8:
    case TypeOid.numeric:
      // `count` and `sum` have these types. A number is returned unless it would lose digits.
      return String(Number(text)) === text.replace(/\.0*$|(?<=\.\d*[1-9])0+$/, '') ? Number(text) : text;
    case TypeOid.json:
    case TypeOid.jsonb:
      return JSON.parse(text);
    default:
      return text;
  }
}
