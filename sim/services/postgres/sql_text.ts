/**
 * The lexical structure of Postgres' SQL, as far as it takes to find the placeholders of a statement and to
 * split a script into statements as psql does. Both must skip strings, quoted names and comments.
 */

/** A statement of a script. */
export interface ScriptStatement {
  readonly text: string;
  /** The line on which it starts, from 1. */
  readonly line: number;
  /** The lines that follow `COPY ... FROM stdin`. */
  readonly copyData?: string;
}

interface Token {
  readonly text: string;
  readonly start: number;
}

const tokenPattern = new RegExp(
  [
    String.raw`\s+`,
    String.raw`--[^\n]*`,
    String.raw`[eE]'(?:[^'\\]+|\\[^]|'')*'?`,
    String.raw`'[^']*'?`,
    String.raw`"[^"]*"?`,
    String.raw`(\$(?:[\p{L}_][\p{L}\d_]*)?\$)[^]*?(?:\1|$)`,
    String.raw`\$\d+`,
    String.raw`[\p{L}_][\p{L}\d_$]*`,
    '[^]',
  ].join('|'),
  'uy',
);

/** Returns the token at `start`, which is within the text. An unterminated one extends to the end. */
function tokenAt(sql: string, start: number): Token {
  if (!sql.startsWith('/*', start)) {
    tokenPattern.lastIndex = start;
    return { text: tokenPattern.exec(sql)?.[0] ?? sql.charAt(start), start };
  }
  // Block comments nest.
  let [end, depth] = [start + 2, 1];
  while (depth > 0 && end < sql.length) {
    const change = sql.startsWith('/*', end) ? 1 : sql.startsWith('*/', end) ? -1 : 0;
    depth += change;
    end += change === 0 ? 1 : 2;
  }
  return { text: sql.slice(start, end), start };
}

/** Returns a string as a SQL literal. */
export const quoteLiteral = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/** Returns a name as a quoted SQL identifier. */
export const quoteName = (name: string): string => `"${name.replaceAll('"', '""')}"`;

/** Replaces `$1`, `$2`, ... by these values, for display. */
export function withParameters(sql: string, values: readonly (string | null)[]): string {
  if (values.length === 0) return sql;
  let result = '';
  for (let at = 0; at < sql.length;) {
    const { text } = tokenAt(sql, at);
    const value = /^\$\d+$/.test(text) ? values[Number(text.slice(1)) - 1] : undefined;
    at += text.length;
    if (value === undefined) result += text;
    else result += value === null ? 'null' : /^-?\d+(?:\.\d+)?$/.test(value) ? value : quoteLiteral(value);
  }
  return result;
}

/** The comments with which dbmate, goose, sql-migrate and node-pg-migrate start each half of a migration. */
const directionLine = /^\s*--\s*(?:(?:migrate:|\+goose +|\+migrate +)(up|down)\b|(up|down) migration\s*$)/i;

/** Empties the lines of a migration file that undo it. */
export function withoutRollback(sql: string): string {
  const lines = sql.split('\n');
  let isDown = false;
  for (const [at, line] of lines.entries()) {
    const match = directionLine.exec(line);
    if (match !== null) isDown = (match[1] ?? match[2])?.toLowerCase() === 'down';
    if (isDown) lines[at] = '';
  }
  return lines.join('\n');
}

const isBlank = ({ text }: Token): boolean => /^(?:\s|--|\/\*)/.test(text);

function endOfLine(sql: string, at: number): number {
  const end = sql.indexOf('\n', at);
  return end < 0 ? sql.length : end + 1;
}

/**
 * Splits a script into statements. A psql command, such as `\connect`, is returned as a statement that starts
 * with a backslash.
 */
export function splitScript(sql: string): ScriptStatement[] {
  const statements: ScriptStatement[] = [];
  let [at, line] = [0, 1];
  const advance = (end: number): string => {
    const text = sql.slice(at, end);
    at = end;
    line += text.split('\n').length - 1;
    return text;
  };
  while (at < sql.length) {
    const first = tokenAt(sql, at);
    if (isBlank(first) || first.text === ';') {
      advance(at + first.text.length);
      continue;
    }
    const { end, words } =
      first.text === '\\' ? { end: endOfLine(sql, at), words: '' } : scanStatement(sql, at);
    const statement = { line, text: advance(end).trimEnd() };
    if (!/^copy .* from stdin /.test(words)) {
      statements.push(statement);
      continue;
    }
    advance(endOfLine(sql, at));
    const length = sql.slice(at).search(/^\\\.\r?$/m);
    statements.push({ ...statement, copyData: advance(length < 0 ? sql.length : at + length) });
    advance(endOfLine(sql, at));
  }
  return statements;
}

/** Finds the end of a statement, and its first words outside parentheses, each followed by a space. */
function scanStatement(sql: string, start: number): { end: number; words: string } {
  let [at, words, parentheses, blocks] = [start, '', 0, 0];
  while (at < sql.length) {
    const { text } = tokenAt(sql, at);
    at += text.length;
    if (text === '(') parentheses++;
    else if (text === ')') parentheses = Math.max(0, parentheses - 1);
    else if (parentheses > 0) continue;
    else if (text === ';' && blocks === 0) break;
    else if (/^(?:\w+|".*)$/s.test(text)) {
      const word = text.toLowerCase();
      if (words.length < 200) words += `${word} `;
      // The body of a routine may be `BEGIN ATOMIC ...; END`, in which CASE also ends with END.
      if (!/^create (?:or replace )?(?:function|procedure) /.test(words)) continue;
      if (word === 'begin' || (word === 'case' && blocks > 0)) blocks++;
      else if (word === 'end' && blocks > 0) blocks--;
    }
  }
  return { end: at, words };
}
