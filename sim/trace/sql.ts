/**
 * SQL statements and their results as data, for traces and explanations. Nothing here is specific to a
 * database.
 */

/** The database's response to a statement. */
export interface SqlResult {
  /** The database's summary, such as `UPDATE 1` or `COMMIT`. */
  readonly summary: string;
  /** Absent unless the statement returns rows. */
  readonly columns?: readonly string[] | undefined;
  /** The first `sqlRowsMax` rows, as text. */
  readonly rows: readonly (readonly (string | null)[])[];
  /** The number of rows that it returned. */
  readonly rowCount: number;
  /** Set if it failed. `code` is a SQLSTATE such as `40001`, or the database's own name for the error. */
  readonly error?: SqlError | undefined;
}

/** The error of a failed statement. */
export interface SqlError {
  readonly code: string;
  readonly message: string;
  readonly detail?: string | undefined;
}

/** The offsets of a message within one direction of a TCP connection. */
export interface ByteRange {
  readonly start: number;
  end: number;
}

/** A statement, as a recorder keeps it. */
export interface SqlFacts {
  /** The SQL, with the parameters in place of the placeholders. */
  readonly text: string;
  /** The number of its transaction. A statement outside a transaction block is a transaction of its own. */
  readonly transaction: number;
  /** Whether it only opens the connection. */
  readonly isSetup?: boolean;
  /** Absent if the program never got one. */
  readonly result?: SqlResult | undefined;
  /** The byte ranges of the statement and its result on the connection. Absent for an embedded database. */
  readonly request?: ByteRange;
  response?: ByteRange;
}

/** A transaction's wait for a lock that other transactions hold. */
export interface LockWait {
  /** The lock's name, such as `ShareLock on relation 5`. */
  readonly lock: string;
  readonly transaction: number;
  readonly holders: readonly number[];
  /** The clients' ends of the holders' connections. A session may hold a lock outside any transaction. */
  readonly sessions: readonly { readonly machine: number; readonly port: number | string }[];
}

/** The most rows of a result that are kept. */
export const sqlRowsMax = 10;

/**
 * Formats a result on one line: `n=53`, `2 rows: id=1; id=2`, `UPDATE 1` or `40001 could not serialize ...`.
 */
export function formatSqlResult({ summary, columns, rows, rowCount, error }: SqlResult): string {
  if (error !== undefined) return `${error.code} ${error.message}`;
  if (columns === undefined) return summary;
  const lines = rows.map((row) => row.map((value, at) => `${columns[at] ?? at + 1}=${value}`).join(', '));
  return rowCount === 1 ? (lines[0] ?? '') : `${rowCount} rows${rowCount > 0 ? ': ' : ''}${lines.join('; ')}`;
}

/** Formats the rest of a result: an error's detail, or one JSON object per row. */
export function formatSqlBody({ columns = [], rows, error }: SqlResult): string {
  if (error !== undefined) return error.detail ?? '';
  const objects = rows.map((row) =>
    Object.fromEntries(row.map((value, at) => [columns[at] ?? at + 1, value])),
  );
  return objects.map((each) => JSON.stringify(each)).join('\n');
}

const valuesAndComments = /"[^"]*"|'[^']*(?:''[^']*)*'?|(?<![\w$])-?\d+(?:\.\d+)?\b|--[^\n]*|\/\*[^]*?\*\//g;

/** Returns a statement on one line, without comments, and with `?` for each string and number. */
export function templateOf(sql: string): string {
  return sql
    .replace(valuesAndComments, (text) => (text[0] === '"' ? text : /^(?:--|\/)/.test(text) ? ' ' : '?'))
    .replaceAll(/\s+/g, ' ')
    .trim();
}

/** A table's name, with an optional schema and quotes. */
const tableName = String.raw`(?:only\s+)?(?!select\b)(?:["\x60\w]+\.)?["\x60]?([a-z_]\w*)`;
/** The word also occurs in `FOR UPDATE`, `FOR NO KEY UPDATE`, `DO UPDATE` and `ON UPDATE`. */
const update = String.raw`update(?<!\b(?:for|key|do|on|then)\s+update)(?:\s+or\s+\w+)?`;
const usePattern = new RegExp(String.raw`\b(?:from|join|into|${update})\s+${tableName}`, 'gi');
const writePattern = new RegExp(String.raw`\b(?:into|${update}|delete\s+from)\s+${tableName}`, 'gi');

const tablesIn = (sql: string, pattern: RegExp): string[] =>
  [...sql.matchAll(pattern)].map(([, table = '']) => table.toLowerCase());

/** Returns the tables that a statement names, in lower case. The keywords before them identify them. */
export const tablesUsedBy = (sql: string): string[] => tablesIn(sql, usePattern);

/** Returns the tables that a statement writes itself, and not through a function or a trigger. */
export const tablesWrittenBy = (sql: string): string[] => tablesIn(sql, writePattern);
