/**
 * Follows a client's connection to Postgres and traces its statements. It only observes the bytes, so it
 * works for any driver and runtime.
 *
 * The client sends batches, and the server ends its response to each with ReadyForQuery:
 *
 *     startup      StartupMessage, passwords         Authentication..., BackendKeyData, ReadyForQuery
 *     simple       Query                             rows and CommandComplete per statement, ReadyForQuery
 *     extended     Parse, Bind, Execute, ..., Sync   the same for each Execute, ReadyForQuery
 *
 * A batch's statements end only at ReadyForQuery, because an implicit transaction can still fail to commit
 * after CommandComplete. After an error, the server skips the rest of the batch. Password messages are never
 * decoded. If the bytes violate the protocol, the tap stops.
 */
import { PostgresDecoder } from './decoder.ts';
import type { PendingStatement, SqlSession } from '../../run/machines/sql.ts';
import { type ByteRange, type SqlError, sqlRowsMax, tablesWrittenBy, templateOf } from '../../trace/sql.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';
import { type Column, Message, protocolVersion, TypeOid } from './protocol.ts';
import { withParameters } from './sql_text.ts';

/** A prepared statement. The server describes its types only if the client asks, and often only once. */
interface Prepared {
  readonly text: string;
  parameterTypes: readonly number[];
  columns?: readonly Column[];
}

interface Portal {
  readonly prepared: Prepared;
  readonly text: string;
  readonly resultFormats: readonly number[];
}

/** A statement and its result so far. */
interface Execution {
  readonly statement: PendingStatement;
  readonly portal: Portal;
  summary: string;
  rows: (string | null)[][];
  rowCount: number;
  error?: SqlError;
}

interface Batch {
  readonly executions: Execution[];
  /** The statements whose description the server has yet to send. */
  readonly described: Prepared[];
  /** The number of executions that the server has completed. */
  completed: number;
  isSimple?: true;
  /** The statement that it parsed last, which an error is attributed to if it executes nothing. */
  parsed?: { readonly text: string; readonly request: ByteRange };
}

const binaryFormat = 1;
const cancelRequestCode = (1234 << 16) | 5678;
const valueLengthMax = 1000;

const isWrite = (template: string): boolean => tablesWrittenBy(template).length > 0;

const portalOf = (text: string): Portal => ({
  prepared: { text, parameterTypes: [] },
  text,
  resultFormats: [],
});

/** The observer of one connection. */
export class StatementTap implements ConnectionTap {
  private readonly session: SqlSession;
  private readonly onBackend: (pid: number) => void;
  private readonly requests = new PostgresDecoder();
  private readonly responses = new PostgresDecoder();
  private readonly prepared = new Map<string, Prepared>();
  private readonly portals = new Map<string, Portal>();
  /**
   * The batches without a complete response, oldest first. The last is the one that the client is sending.
   */
  private readonly batches: Batch[] = [{ executions: [], described: [], completed: 0 }];
  private state: 'starting' | 'started' | 'stopped' = 'starting';
  /** The stream offsets at which the next statement and the next result start. */
  private requestStart = 0;
  private responseStart = 0;

  /** `onBackend` is given the id of the server process that serves the connection. */
  constructor(session: SqlSession, onBackend: (pid: number) => void) {
    this.session = session;
    this.onBackend = onBackend;
  }

  onWrite(bytes: Uint8Array): void {
    this.decode(this.requests, bytes, (message) => this.onRequest(message));
  }

  onRead(bytes: Uint8Array): void {
    this.decode(this.responses, bytes, (message) => this.onResponse(message, this.batches[0] as Batch));
  }

  onClose(): void {
    this.state = 'stopped';
    this.session.isClosed = true;
    // A fatal error is not followed by ReadyForQuery.
    for (const batch of this.batches.splice(0))
      for (const each of batch.executions)
        if (each.error === undefined) this.session.end(each.statement, undefined);
        else this.finish(each);
  }

  /** A commit is named after the last write before it, so that each kind of transaction has its own. */
  nameWrite(): string | undefined {
    const unanswered = this.batches.flatMap(({ executions }) => executions);
    const templates = unanswered.map(({ portal }) => templateOf(portal.text));
    const write = templates.find(isWrite);
    if (write !== undefined || !templates.some((each) => /^(?:commit|end)\b/i.test(each))) return write;
    const { transaction } = (unanswered[0] as Execution).statement.facts;
    const { statements } = this.session;
    const start = 1 + statements.findLastIndex(({ facts }) => facts.transaction !== transaction);
    const last = statements
      .slice(start)
      .map(({ facts }) => templateOf(facts.text))
      .findLast(isWrite);
    return last && `commit ${last}`;
  }

  private decode(decoder: PostgresDecoder, bytes: Uint8Array, onMessage: (message: Message) => void): void {
    if (this.state === 'stopped') return;
    decoder.push(bytes);
    try {
      for (;;) {
        this.requests.hasType = this.state === 'started';
        const frame = decoder.next();
        if (frame === 'incomplete') return;
        if (frame === 'malformed') return this.onClose();
        onMessage(new Message(frame));
      }
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      this.onClose();
    }
  }

  // --- What the client sends

  private onRequest(message: Message): void {
    const batch = this.batches.at(-1) as Batch;
    switch (message.type) {
      case '':
        return this.onStartup(message, batch);
      case 'Q':
        batch.isSimple = true;
        this.execute(batch, portalOf(message.string()), message);
        return this.endBatch(message);
      case 'P': {
        const [name, text] = [message.string(), message.string()];
        this.prepared.set(name, { text, parameterTypes: message.list(() => message.int32()) });
        batch.parsed = { text, request: { start: this.requestStart, end: message.end } };
        return;
      }
      case 'B':
        return this.bind(message);
      case 'D': {
        const [kind, name] = [message.byte(), message.string()];
        const prepared = kind === 'S' ? this.prepared.get(name) : this.portals.get(name)?.prepared;
        return void batch.described.push(prepared ?? portalOf('').prepared);
      }
      case 'E': {
        const name = message.string();
        return this.execute(batch, this.portals.get(name) ?? portalOf(`fetch ${name}`), message);
      }
      case 'S':
      case 'F':
        return this.endBatch(message);
      case 'p':
      case 'd':
      case 'c':
        this.requestStart = message.end;
        return;
      default:
    }
  }

  private onStartup(message: Message, batch: Batch): void {
    const code = message.int32();
    if (code >> 16 !== protocolVersion >> 16) {
      if (code !== cancelRequestCode) this.responses.bytesToSkip++;
      else this.execute(batch, portalOf('cancel the running statement'), message, true);
      return;
    }
    const fields = new Map<string, string>();
    for (let name = message.string(); name !== ''; name = message.string())
      fields.set(name, message.string());
    const user = fields.get('user') ?? '';
    this.state = 'started';
    this.execute(batch, portalOf(`connect to ${fields.get('database') ?? user} as ${user}`), message, true);
    (batch.executions[0] as Execution).summary = 'connected';
    this.endBatch(message);
  }

  private bind(message: Message): void {
    const [name, statement] = [message.string(), message.string()];
    // A statement may also have been prepared in SQL.
    const prepared = this.prepared.get(statement) ?? portalOf(`execute ${statement}`).prepared;
    const formats = message.list(() => message.uint16());
    const values = message
      .values()
      .map((value, at) => textOf(value, formatAt(formats, at), prepared.parameterTypes[at]));
    const resultFormats = message.list(() => message.uint16());
    this.portals.set(name, { prepared, text: withParameters(prepared.text, values), resultFormats });
  }

  private execute(batch: Batch, portal: Portal, { end }: ByteRange, isSetup = false): void {
    this.addExecution(batch, portal, { start: this.requestStart, end }, isSetup);
    this.requestStart = end;
  }

  private addExecution(batch: Batch, portal: Portal, request: ByteRange, isSetup = false): void {
    const statement = this.session.begin(portal.text, { request, isSetup });
    batch.executions.push({ statement, portal, summary: '', rows: [], rowCount: 0 });
  }

  private endBatch({ end }: Message): void {
    this.requestStart = end;
    this.batches.push({ executions: [], described: [], completed: 0 });
  }

  // --- What the server sends

  private onResponse(message: Message, batch: Batch): void {
    const current = batch.executions[batch.completed];
    switch (message.type) {
      case 'K':
        return this.onBackend(message.int32());
      case 't':
        if (batch.described[0] !== undefined)
          batch.described[0].parameterTypes = message.list(() => message.int32());
        return;
      case 'n':
        return void batch.described.shift();
      case 'T': {
        const prepared = batch.described.shift() ?? current?.portal.prepared;
        if (prepared !== undefined) prepared.columns = message.columns();
        // Of a simple query's several results, the last one with rows is kept.
        if (batch.isSimple === true && current !== undefined) [current.rows, current.rowCount] = [[], 0];
        return;
      }
      case 'D':
        if (current !== undefined && current.rowCount++ < sqlRowsMax)
          current.rows.push(rowOf(message, current.portal));
        return;
      case 'C':
      case 'I':
      case 's':
        if (current === undefined) return;
        current.summary = message.type === 'C' ? message.string() : '';
        this.respond(current, message);
        if (batch.isSimple !== true) batch.completed++;
        return;
      case 'E':
        return this.onError(message, batch);
      case 'Z':
        return this.onReady(message, batch);
      default:
    }
  }

  private onError(message: Message, batch: Batch): void {
    if (batch.executions.length === 0 && batch.parsed !== undefined)
      this.addExecution(batch, portalOf(batch.parsed.text), batch.parsed.request);
    // An idle connection has no statement to blame, and the server's log has the error.
    const failed = batch.executions[batch.completed] ?? batch.executions.at(-1);
    if (failed === undefined) return;
    const { code, message: text, detail } = message.error();
    failed.error = { code, message: text, detail };
    this.respond(failed, message);
    for (const skipped of batch.executions.slice(batch.completed + 1))
      skipped.error = { code, message: 'skipped' };
  }

  private onReady(message: Message, batch: Batch): void {
    if (this.batches.length > 1) this.batches.shift();
    const executions = batch.executions.splice(0);
    for (const each of executions) {
      this.respond(each, message);
      this.finish(each);
    }
    this.responseStart = message.end;
    if (message.byte() === 'I') this.session.endTransaction();
  }

  private respond({ statement: { facts } }: Execution, { end }: Message): void {
    facts.response = { start: this.responseStart, end };
  }

  private finish({ statement, portal, summary, rows, rowCount, error }: Execution): void {
    const columns = portal.prepared.columns?.map(({ name }) => name) ?? (rowCount > 0 ? [] : undefined);
    this.session.end(statement, { summary, columns, rows, rowCount, error });
  }
}

/** No format code means text, and a single one applies to all values. */
const formatAt = (formats: readonly number[], at: number): number => formats[at] ?? formats[0] ?? 0;

function rowOf(message: Message, { prepared, resultFormats }: Portal): (string | null)[] {
  return message
    .values()
    .map((value, at) => textOf(value, formatAt(resultFormats, at), prepared.columns?.[at]?.type));
}

function textOf(value: Buffer | null, format: number, type: number | undefined): string | null {
  if (value === null) return null;
  const start = value.subarray(0, valueLengthMax);
  if (format !== binaryFormat) return start.toString();
  if (type === TypeOid.int8 && value.length === 8) return String(value.readBigInt64BE());
  if ((type === TypeOid.int2 || type === TypeOid.int4) && value.length <= 4)
    return String(value.readIntBE(0, value.length));
  if (type === TypeOid.float8 && value.length === 8) return String(value.readDoubleBE());
  if (type === TypeOid.bool) return value[0] === 0 ? 'f' : 't';
  if (type === TypeOid.uuid)
    return start.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  // The binary format of the string types is their text.
  return start.every((byte) => byte >= 0x20 && byte < 0x7f)
    ? start.toString()
    : `\\x${start.toString('hex')}`;
}
