/**
 * Finds the SQL transactions behind a violation. A race between transactions is visible only if they are
 * shown whole, and together:
 *
 *     suspects    writers of the tables that the property queried, above all two that overlapped and read the
 *                 same rows. Otherwise, the transaction that each piece of evidence follows from
 *     rivals      the last other writer of a suspect's tables, a writer that overlapped with that one, and
 *                 the holders of the locks that a suspect waited for
 */
import { formatSqlResult, type SqlFacts, tablesUsedBy, tablesWrittenBy } from '../trace/sql.ts';
import type { TracePosition } from '../trace/trace.ts';
import { type Action, byOrder } from './action.ts';
import type { RunActions } from './run_actions.ts';

type Statement = Action & { readonly sql: SqlFacts };

interface Transaction {
  readonly number: number;
  /** An autocommitted write is preceded by the read that it follows from. */
  readonly statements: readonly Statement[];
  /** The orders of its first statement and of its last result. */
  readonly start: TracePosition;
  readonly end: TracePosition;
  readonly tables: readonly string[];
  /** Empty if it was rolled back. */
  readonly written: readonly string[];
}

interface Clues {
  readonly evidence: readonly Action[];
  /** The property's own statements. */
  readonly queries: readonly string[];
  /** The actions that mention a value from the violation. */
  readonly mentions: readonly Action[];
}

/** The actions to show, by importance. */
export interface TransactionSelection {
  readonly suspects: readonly Action[];
  readonly rivals: readonly Action[];
}

const suspectsMax = 3;
const hopsMax = 3;

/** Whether an action is a SQL statement of the program, as opposed to a driver's own setup. */
const isStatement = (action: Action | undefined): action is Statement =>
  action?.sql !== undefined && action.sql.isSetup !== true;
/** Whether a statement returned rows and wrote no table. */
const isRead = ({ sql }: Statement): boolean =>
  sql.result?.columns !== undefined && tablesWrittenBy(sql.text).length === 0;
/** Whether a transaction wrote one of the tables, and was not rolled back. */
const writesAny = ({ written }: Transaction, tables: readonly string[]): boolean =>
  written.some((table) => tables.includes(table));
/** Whether two different transactions were in progress at the same time. */
const overlap = (a: Transaction, b: Transaction): boolean => a !== b && a.start < b.end && b.start < a.end;

/** Whether an action only opens a transaction, and so says least about it. */
export function isBegin({ sql }: Action): boolean {
  const bareBegin = /^\s*(?:begin|start\s+transaction)\s*;?\s*$/i;
  return sql !== undefined && bareBegin.test(sql.text);
}

/** The transactions among the actions up to a violation. */
export class Transactions {
  private readonly run: RunActions;
  private readonly actions: readonly Action[];
  private readonly byNumber: ReadonlyMap<number, Transaction>;
  /** In the order of their starts. */
  private readonly transactions: readonly Transaction[];

  /** Groups `actions`, those up to the violation, by transaction. The whole `run` only supplies causes. */
  constructor(run: RunActions, actions: readonly Action[]) {
    this.run = run;
    this.actions = actions;
    const groups = Map.groupBy(actions.filter(isStatement), ({ sql }) => sql.transaction);
    this.transactions = [...groups].map(([number, statements]) => this.transactionOf(number, statements));
    this.byNumber = new Map(this.transactions.map((each) => [each.number, each]));
  }

  /** Returns the statements and the lock waits of the suspects, and those of their rivals. */
  select(clues: Clues): TransactionSelection {
    const suspects = [...new Set(this.findSuspects(clues))].slice(0, suspectsMax);
    // Suspects that race with each other need no further writer to explain them.
    const isRace = suspects.some((a) => suspects.some((b) => overlap(a, b) && writesAny(a, b.tables)));
    const rivals = suspects.flatMap((each) => [
      ...this.blockersOf(each),
      ...(isRace ? [] : this.lastWriters(each)),
    ]);
    const actionsOf = (each: Transaction): Action[] => [...each.statements, ...this.waitsOf(each)];
    return { suspects: suspects.flatMap(actionsOf), rivals: rivals.flatMap(actionsOf) };
  }

  /**
   * Returns the transactions that most likely caused the violation, by the first guess that finds any. A
   * writer wrote a table which the property queried, so without queries only guess 4 applies.
   *
   * 1. Two writers that race.
   * 2. The writers that mention a value from the violation.
   * 3. The writers whose last statement got no result.
   * 4. The transactions that the evidence follows from.
   * 5. The last writer, which left the state that the property saw.
   */
  private findSuspects({ evidence, queries, mentions }: Clues): Transaction[] {
    const queried = queries.flatMap((sql) => tablesUsedBy(sql));
    const writers = this.transactions.filter((each) => writesAny(each, queried));
    const mentioning = writers.filter(({ statements }) => statements.some((each) => mentions.includes(each)));
    // A program that never learns whether its commit succeeded often handles that wrongly.
    const inDoubt = writers.filter(({ statements }) => statements.at(-1)?.sql.result === undefined);
    const behindEvidence = evidence
      .map((action) => this.transactionBehind(action))
      .filter((each) => each !== undefined);
    const guesses = [findRace(writers), mentioning, inDoubt, behindEvidence];
    return guesses.find(({ length }) => length > 0) ?? writers.slice(-1);
  }

  /**
   * Builds a transaction from the statements that the database executed in it. An autocommitted write also
   * gets the read that led to it, because the two can race with others like one read-modify-write.
   */
  private transactionOf(number: number, executed: readonly Statement[]): Transaction {
    const first = executed[0] as Statement;
    const last = executed.at(-1) as Statement;
    const written = executed.flatMap(({ sql }) => tablesWrittenBy(sql.text));
    const isAutocommitWrite = executed.length === 1 && written.length > 0;
    const cause = isAutocommitWrite ? this.run.causeOf(first) : undefined;
    const statements = isStatement(cause) && isRead(cause) ? [cause, ...executed] : executed;
    const lastResponse = last.kind === 'message' ? last.response : undefined;
    const { result } = last.sql;
    const isRolledBack = result?.error !== undefined || /^rollback/i.test(result?.summary ?? '');
    return {
      number,
      statements,
      start: (statements[0] as Statement).order,
      // A statement has no response if it is pending, or if its database is embedded.
      end: (lastResponse ?? last).order,
      tables: statements.flatMap(({ sql }) => tablesUsedBy(sql.text)),
      written: isRolledBack ? [] : written,
    };
  }

  /**
   * Finds the transaction of the nearest statement among a piece of evidence and its causes. A statement that
   * produced the result of one of them counts too, such as a server's query for an HTTP response.
   */
  private transactionBehind(evidence: Action): Transaction | undefined {
    const chain = [evidence, ...this.run.ancestorsOf(evidence, hopsMax)];
    const statement = chain.flatMap((action) => [action, this.producerOfResult(action)]).find(isStatement);
    return statement && this.byNumber.get(statement.sql.transaction);
  }

  /** Returns the action that most likely supplied the data of a response, an operation or a log line. */
  private producerOfResult(action: Action): Action | undefined {
    if (action.kind === 'operation') return this.lastStatementDuring(action);
    // An in-process database, such as SQLite, sends no response that would be among a log line's causes.
    if (action.kind === 'log') return this.embeddedStatementBefore(action);
    // A server usually responds with the result of the action that last woke it.
    if (action.kind === 'message' && action.response !== undefined) return this.run.causeOf(action.response);
    return undefined;
  }

  /** Returns the last statement that a client ran during one of its operations, if that has returned. */
  private lastStatementDuring({ lane, events: [invoke, returned] }: Action): Action | undefined {
    if (invoke === undefined || returned === undefined) return undefined;
    const statements = this.actions.filter((each) => isStatement(each) && each.lane === lane);
    return statements.findLast(({ order }) => order > invoke && order < returned);
  }

  /**
   * Returns the statement just before a log line, in the same instant. Only an embedded database, such as
   * SQLite, responds that fast. Its statements are local operations, and not messages.
   */
  private embeddedStatementBefore({ lane, atNs, order }: Action): Action | undefined {
    const embedded = this.actions.filter((each) => isStatement(each) && each.kind === 'operation');
    return embedded.findLast((each) => each.lane === lane && each.atNs === atNs && each.order < order);
  }

  /** Returns the transactions that held the locks for which this one waited. */
  private blockersOf(transaction: Transaction): Transaction[] {
    const holders = this.waitsOf(transaction).flatMap(({ lockWait }) => lockWait?.holders ?? []);
    return holders.map((holder) => this.byNumber.get(holder)).filter((each) => each !== undefined);
  }

  private waitsOf({ number }: Transaction): Action[] {
    return this.actions.filter(({ lockWait }) => lockWait?.transaction === number);
  }

  /** Returns the last other writer of a suspect's tables, and the last one that overlapped that writer. */
  private lastWriters(suspect: Transaction): Transaction[] {
    const writers = this.transactions.filter(
      (each) => each !== suspect && each.start < suspect.end && writesAny(each, suspect.tables),
    );
    const last = writers.at(-1);
    return last === undefined ? [] : [last, ...writers.filter((each) => overlap(each, last)).slice(-1)];
  }
}

/** Returns the first two overlapping writers with the same result for the same read, as in a lost update. */
function findRace(writers: readonly Transaction[]): Transaction[] {
  const lastReaders = new Map<string, Transaction>();
  for (const writer of writers)
    for (const { sql } of writer.statements.filter(isRead)) {
      // Only a read of a table that the same transaction writes can be part of a read-modify-write.
      if (sql.result === undefined || !writesAny(writer, tablesUsedBy(sql.text))) continue;
      const read = `${sql.text} ${formatSqlResult(sql.result)}`;
      const other = lastReaders.get(read);
      if (other !== undefined && overlap(other, writer)) return [other, writer];
      lastReaders.set(read, writer);
    }
  return [];
}

/**
 * Returns the names `T1`, `T2`, ... by transaction number, so that a reader can tell interleaved statements
 * apart. Only a transaction with several shown statements gets a name, and only if two or more qualify.
 */
export function nameTransactions(actions: readonly Action[]): Map<number, string> {
  const byNumber = Map.groupBy(actions.filter(isStatement).sort(byOrder), ({ sql }) => sql.transaction);
  const named = [...byNumber].filter(([, statements]) => statements.length > 1);
  if (named.length < 2) return new Map();
  return new Map(named.map(([number], index) => [number, `T${index + 1}`]));
}
