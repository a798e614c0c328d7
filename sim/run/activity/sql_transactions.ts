/**
 * Groups a run's SQL statements into transactions, and finds the outcome of each. The results on a connection
 * show what the program was told. The database's oracle corrects that where a result was lost, or where the
 * database has lost a commit.
 */
import { tablesWrittenBy, templateOf } from '../../trace/sql.ts';
import {
  type CommitAttempt,
  dataAccessOf,
  type IssuedStatement,
  type SqlConnection,
} from '../machines/data_access.ts';
import type { World } from '../world/world.ts';

/** A statement with what its text says. */
export interface Statement extends IssuedStatement {
  /** The SQL with `?` for each value. */
  readonly template: string;
  /** Its first word, in lower case. */
  readonly verb: string;
  readonly tablesWritten: readonly string[];
}

/** The statements that commit together. One outside a transaction block is a transaction of its own. */
export interface Transaction {
  readonly connection: SqlConnection;
  readonly statements: readonly [Statement, ...Statement[]];
  /** Those of `statements` that write a table. */
  readonly writes: readonly Statement[];
  /**
   * - `withdrawn`: the program chose to roll it back, or its row existed already.
   * - `failed`: an error or the end of its connection kept it from committing.
   * - `lost`: the database confirmed its commit, but does not have it at the end.
   * - `inDoubt`: its commit got no result, and the database cannot tell either.
   */
  outcome: 'open' | 'committed' | 'withdrawn' | 'failed' | 'lost' | 'inDoubt';
}

/** Whether the database has rejected a statement. A duplicate key does not count: the row is there. */
export function hasFailed({ engine, facts: { result } }: Statement): boolean {
  return result?.error !== undefined && !engine.duplicateCodes.includes(result.error.code);
}

/** Returns the number of rows that a statement has changed, if its result says so. */
export function changedRowsOf({ facts: { result } }: Statement): number | undefined {
  if (result?.error !== undefined) return 0;
  const count = /^(?:INSERT|REPLACE|UPDATE|DELETE|MERGE) (?:0 )?(\d+)$/.exec(result?.summary ?? '')?.[1];
  return count === undefined ? undefined : Number(count);
}

/** Returns the transactions in the order of their starts. It may query the databases. */
export function findTransactions(world: World): Transaction[] {
  const { connections, oracles } = dataAccessOf(world);
  const transactions = connections
    .flatMap(transactionsOn)
    .sort((a, b) => a.statements[0].order - b.statements[0].order);
  // Only the checks of requests need exact outcomes.
  if (!transactions.some(({ writes }) => writes.some(({ request }) => request))) return transactions;
  const attempts = transactions.filter(mayHaveCommittedChanges).map(attemptOf);
  for (const oracle of oracles) {
    const answers = oracle(attempts);
    for (const attempt of attempts) {
      const isPresent = answers.get(attempt);
      if (isPresent === undefined) continue;
      attempt.transaction.outcome = isPresent ? 'committed' : attempt.isConfirmed ? 'lost' : 'failed';
    }
  }
  return transactions;
}

function mayHaveCommittedChanges({ outcome, writes }: Transaction): boolean {
  if (outcome === 'inDoubt') return writes.length > 0;
  return outcome === 'committed' && writes.some((write) => (changedRowsOf(write) ?? 0) > 0);
}

function attemptOf(transaction: Transaction): CommitAttempt & { readonly transaction: Transaction } {
  const { connection, statements, outcome } = transaction;
  const { facts } = statements.at(-1) as Statement;
  return { transaction, connection, facts, isConfirmed: outcome === 'committed' };
}

function transactionsOn(connection: SqlConnection): Transaction[] {
  const groups: [Statement, ...Statement[]][] = [];
  for (const issued of connection.statements) {
    if (issued.facts.isSetup === true) continue;
    const template = templateOf(issued.facts.text);
    const verb = /\w+/.exec(template)?.[0].toLowerCase() ?? '';
    const statement = { ...issued, template, verb, tablesWritten: tablesWrittenBy(template) };
    const group = groups.at(-1);
    if (group?.at(-1)?.endsTransaction === false) group.push(statement);
    else groups.push([statement]);
  }
  return groups.map((statements) => ({
    connection,
    statements,
    writes: statements.filter(({ tablesWritten }) => tablesWritten.length > 0),
    outcome: outcomeOf(statements, connection),
  }));
}

function outcomeOf(statements: Transaction['statements'], connection: SqlConnection): Transaction['outcome'] {
  const last = statements.at(-1) as Statement;
  const { result } = last.facts;
  if (!last.endsTransaction && !connection.isClosed && !connection.host.hasEnded) return 'open';
  if (last.verb === 'rollback') return statements.some(hasFailed) ? 'failed' : 'withdrawn';
  if (!last.endsTransaction) {
    const isInBlock = statements.length > 1 && ['begin', 'start'].includes(statements[0].verb);
    const wasCommitting = !isInBlock || ['commit', 'end'].includes(last.verb);
    // An embedded database has ended with its process, so it cannot have gone on to finish the statement.
    return wasCommitting && connection.port !== undefined ? 'inDoubt' : 'failed';
  }
  // Postgres responds to the COMMIT of an aborted transaction with ROLLBACK, and not with an error.
  if (hasFailed(last) || result?.summary === 'ROLLBACK') return 'failed';
  return result?.error === undefined ? 'committed' : 'withdrawn';
}
