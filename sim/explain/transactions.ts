/**
 * Finds the SQL transactions behind a violation. A race between transactions is visible only if they are
 * shown whole, and together:
 *
 *     suspects    the transaction that each piece of evidence follows from. If the property queried the
 *                 database instead, two that overlapped, read the same rows and both wrote
 *     rivals      the last other writer of a suspect's tables, a writer that overlapped with that one, and
 *                 the holders of the locks that a suspect waited for
 *
 * Tables are recognized by the keywords before them. That is a guess, which decides only what is shown.
 */
import { groupBy } from '../base/group_by.ts';
import { formatSqlResult, type SqlFacts } from '../trace/sql.ts';
import type { Action } from './action.ts';
import type { RunActions } from './run_actions.ts';

type Statement = Action & { readonly sql: SqlFacts };

interface Transaction {
  readonly number: number;
  /** An autocommitted write is preceded by the read that it follows from. */
  readonly statements: readonly Statement[];
  readonly start: number;
  readonly end: number;
  readonly tables: readonly string[];
  /** Empty if it was rolled back. */
  readonly written: readonly string[];
}

/** The actions to show, by importance. */
export interface TransactionSelection {
  readonly suspects: readonly Action[];
  readonly rivals: readonly Action[];
}

const name = String.raw`(?:only\s+)?(?!(?:set|skip|of|nowait|select)\b)(?:["\x60\w]+\.)?["\x60]?([a-z_]\w*)`;
const tablePattern = new RegExp(String.raw`\b(?:from|join|into|update)\s+${name}`, 'gi');
const writePattern = new RegExp(String.raw`\b(?:into|update|delete\s+from)\s+${name}`, 'gi');
const suspectsMax = 3;
const hopsMax = 3;

const namesIn = (sql: string, pattern: RegExp): string[] =>
  [...sql.matchAll(pattern)].map(([, table = '']) => table.toLowerCase());
const isStatement = (action: Action | undefined): action is Statement =>
  action?.sql !== undefined && action.sql.isSetup !== true;
const isRead = ({ sql }: Statement): boolean =>
  sql.result?.columns !== undefined && namesIn(sql.text, writePattern).length === 0;
const writesAny = ({ written }: Transaction, tables: readonly string[]): boolean =>
  written.some((table) => tables.includes(table));
const overlap = (a: Transaction, b: Transaction): boolean => a !== b && a.start < b.end && b.start < a.end;

/** Whether an action only opens a transaction, and so says least about it. */
export function isBegin({ sql }: Action): boolean {
  return sql !== undefined && /^\s*(?:begin|start\s+transaction)\s*;?\s*$/i.test(sql.text);
}

/** The transactions among the actions up to a violation. */
export class Transactions {
  private readonly run: RunActions;
  private readonly actions: readonly Action[];
  private readonly byNumber: ReadonlyMap<number, Transaction>;
  /** In the order of their starts. */
  private readonly all: readonly Transaction[];

  constructor(run: RunActions, actions: readonly Action[]) {
    this.run = run;
    this.actions = actions;
    const groups = groupBy(actions.filter(isStatement), ({ sql }) => sql.transaction);
    this.all = [...groups].map(([number, statements]) => this.describe(number, statements));
    this.byNumber = new Map(this.all.map((each) => [each.number, each]));
  }

  /**
   * `queries` are the property's own statements, and `mentions` are the actions that mention a value from the
   * violation.
   */
  select(
    evidence: readonly Action[],
    queries: readonly string[],
    mentions: readonly Action[],
  ): TransactionSelection {
    const queried = queries.flatMap((sql) => namesIn(sql, tablePattern));
    const writers = this.all.filter((each) => writesAny(each, queried));
    const race = findRace(writers);
    const mentioning = writers.filter(({ statements }) => statements.some((each) => mentions.includes(each)));
    const behind = evidence.flatMap((action) => this.behind(action) ?? []);
    // A program that never learns whether its commit succeeded often handles that wrongly.
    const inDoubt = writers.filter(({ statements }) => statements.at(-1)?.sql.result === undefined);
    const [found = []] = [race, mentioning, inDoubt, behind, writers.slice(-1)].filter(
      ({ length }) => length > 0,
    );
    const suspects = [...new Set(found)].slice(0, suspectsMax);
    const isRace = suspects.some((a) => suspects.some((b) => overlap(a, b) && writesAny(a, b.tables)));
    const rivals = suspects.flatMap((each) => [
      ...this.waitsOf(each).flatMap(({ lockWait }) =>
        (lockWait?.holders ?? []).flatMap((holder) => this.byNumber.get(holder) ?? []),
      ),
      ...(isRace ? [] : this.lastWriters(each)),
    ]);
    const actionsOf = (each: Transaction): Action[] => [...each.statements, ...this.waitsOf(each)];
    return { suspects: suspects.flatMap(actionsOf), rivals: rivals.flatMap(actionsOf) };
  }

  private describe(number: number, own: readonly Statement[]): Transaction {
    const [first, last] = [own[0], own.at(-1)] as [Statement, Statement];
    const written = own.flatMap(({ sql }) => namesIn(sql.text, writePattern));
    const parent = own.length === 1 && written.length > 0 ? this.run.parentOf(first) : undefined;
    const statements = isStatement(parent) && isRead(parent) ? [parent, first] : own;
    const { result } = last.sql;
    const isRolledBack = result?.error !== undefined || /^rollback/i.test(result?.summary ?? '');
    return {
      number,
      statements,
      start: (statements[0] as Statement).order,
      end: (last.kind === 'message' ? last.response?.order : undefined) ?? last.order,
      tables: statements.flatMap(({ sql }) => namesIn(sql.text, tablePattern)),
      written: isRolledBack ? [] : written,
    };
  }

  /** Finds the transaction that an action follows from, also if a server ran it for a request. */
  private behind(evidence: Action): Transaction | undefined {
    let action: Action | undefined = evidence;
    for (let hops = 0; action !== undefined && hops <= hopsMax; hops++) {
      const statement = isStatement(action) ? action : this.lastStatementFor(action);
      if (isStatement(statement)) return this.byNumber.get(statement.sql.transaction);
      action = this.run.parentOf(action);
    }
    return undefined;
  }

  private lastStatementFor(action: Action): Action | undefined {
    if (action.kind === 'message') return action.response && this.run.causeOf(action.response);
    // An embedded database answers at once, so a log line follows from the last statement of its own turn.
    if (action.kind === 'log')
      return this.actions.findLast(
        (each) =>
          each.kind === 'operation' &&
          isStatement(each) &&
          each.lane === action.lane &&
          each.atNs === action.atNs &&
          each.order < action.order,
      );
    const [start = 0, end = 0] = action.kind === 'operation' ? action.events : [];
    return this.actions.findLast(
      (each) => isStatement(each) && each.lane === action.lane && each.order > start && each.order < end,
    );
  }

  private waitsOf({ number }: Transaction): Action[] {
    return this.actions.filter(({ lockWait }) => lockWait?.transaction === number);
  }

  private lastWriters(suspect: Transaction): Transaction[] {
    const writers = this.all.filter(
      (each) => each !== suspect && each.start < suspect.end && writesAny(each, suspect.tables),
    );
    const last = writers.at(-1);
    return last === undefined ? [] : [last, ...writers.filter((each) => overlap(each, last)).slice(-1)];
  }
}

/**
 * Returns the first two writers that overlap and got the same result for the same read, as in a lost update.
 */
function findRace(writers: readonly Transaction[]): Transaction[] {
  const lastReaders = new Map<string, Transaction>();
  for (const writer of writers)
    for (const { sql } of writer.statements.filter(isRead)) {
      if (sql.result === undefined || !writesAny(writer, namesIn(sql.text, tablePattern))) continue;
      const read = `${sql.text} ${formatSqlResult(sql.result)}`;
      const other = lastReaders.get(read);
      if (other !== undefined && overlap(other, writer)) return [other, writer];
      lastReaders.set(read, writer);
    }
  return [];
}

/**
 * Names the transactions of which several statements are shown `T1`, `T2`, ..., by their numbers. One machine
 * may run several at once. Returns no names if there is only one.
 */
export function nameTransactions(actions: readonly Action[]): Map<number, string> {
  const statements = actions.filter(isStatement).sort((a, b) => a.order - b.order);
  const numbers = [...groupBy(statements, ({ sql }) => sql.transaction)].flatMap(([number, { length }]) =>
    length > 1 ? number : [],
  );
  return new Map(numbers.length > 1 ? numbers.map((number, at) => [number, `T${at + 1}`]) : []);
}
