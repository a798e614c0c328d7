/**
 * SQL statements in the trace, whatever the database. A `SqlSession` stands for one connection of a program.
 * Each statement is an operation on that program's lane, like an HTTP call:
 *
 *     invoke   {"description": "update counter set n = 53"}
 *     return   {"description": "UPDATE 1", "transaction": 17}
 *
 * A replay with a recorder also keeps the statements as `CallFacts.sql`, from which sim/explain selects the
 * transactions behind a violation. Their text has the parameters in place of the placeholders.
 */
import { msg } from '../../base/message.ts';
import { formatSqlResult, type LockWait, type SqlFacts, type SqlResult } from '../../trace/sql.ts';
import {
  dataAccessOf,
  isInService,
  type IssuedStatement,
  type SqlConnection,
  type SqlEngine,
} from './data_access.ts';
import type { ProcessHost } from './process.ts';
import { TracedCall } from './traced_call.ts';

/** A statement that has begun. */
export interface PendingStatement extends IssuedStatement {
  readonly call: TracedCall;
}

const descriptionLengthMax = 500;

/** Traces the statements of one connection. */
export class SqlSession implements SqlConnection {
  readonly engine: SqlEngine;
  readonly host: ProcessHost;
  readonly port: number | string | undefined;
  readonly statements: IssuedStatement[] = [];
  request: IssuedStatement['request'];
  isClosed = false;
  private lastEnded: IssuedStatement | undefined;
  private openTransaction: number | null = null;

  /** `port` is the local port of the TCP connection. An embedded database has none. */
  constructor(engine: SqlEngine, host: ProcessHost, port?: number | string) {
    this.engine = engine;
    this.host = host;
    this.port = port;
    dataAccessOf(host.world).connections.push(this);
  }

  /** The number of the current transaction, which is unique in the run. */
  get transaction(): number {
    this.openTransaction ??= ++dataAccessOf(this.host.world).transactionCount;
    return this.openTransaction;
  }

  /** Records that the program has issued a statement. Call it inside the program's system call. */
  begin(text: string, more: Pick<SqlFacts, 'request' | 'isSetup'> = {}): PendingStatement {
    const facts = { ...more, text, transaction: this.transaction };
    const link = this.port === undefined ? {} : { port: this.port };
    const { host } = this;
    const request = dataAccessOf(host.world).requestFinders.get(host)?.() ?? this.request;
    const call = new TracedCall(host, describe(text), { sql: facts, ...link });
    const [atNs, order] = [host.world.scheduler.nowNs, dataAccessOf(host.world).statementCount++];
    const statement = {
      facts,
      engine: this.engine,
      call,
      request,
      atNs,
      order,
      wasInService: isInService(host),
      event: call.event,
      endsTransaction: false,
    };
    this.statements.push(statement);
    return statement;
  }

  /** Records a statement's result. `undefined` means that the connection ended without one. */
  end(statement: PendingStatement, result: SqlResult | undefined): void {
    const { facts, call } = (this.lastEnded = statement);
    const { transaction } = this;
    const status = result === undefined ? 'unknown' : result.error === undefined ? 'ok' : 'fail';
    const description = result === undefined ? 'connection closed' : describe(formatSqlResult(result));
    // A pipelined statement is issued before it is known whether its predecessor ends the transaction.
    Object.assign(facts, { result, transaction });
    call.end(status, description, { transaction });
    if (statement.event < 0) statement.event = this.host.world.trace.length - 1;
  }

  /** Call it after a statement that leaves no transaction open. The next statement starts a new one. */
  endTransaction(): void {
    this.openTransaction = null;
    if (this.lastEnded !== undefined) this.lastEnded.endsTransaction = true;
  }

  /** Reports that the current statement waits for a lock on the machine `server`, for explanations. */
  waitsFor(server: ProcessHost['machine'], lock: LockWait['lock'], holders: readonly SqlSession[]): void {
    const fields = {
      machine: this.host.name,
      lock,
      holders: holders.map(({ host }) => host.name),
    };
    this.host.world.recorder?.addServiceEvent(
      server,
      holders.length === 0
        ? msg('sql/lock-wait', '{machine} waits for {lock}', fields)
        : msg('sql/lock-wait-holders', '{machine} waits for {holders} ({lock})', fields),
      {
        lock,
        transaction: this.transaction,
        // Reading `transaction` would start one, and so change the run.
        holders: holders.flatMap(({ openTransaction }) => openTransaction ?? []),
        sessions: holders.map(({ host, port = '' }) => ({ machine: host.machine.number, port })),
      },
    );
  }
}

function describe(text: string): string {
  return text
    .slice(0, 4 * descriptionLengthMax)
    .replaceAll(/\s+/g, ' ')
    .trim()
    .slice(0, descriptionLengthMax);
}
