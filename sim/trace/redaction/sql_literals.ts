/**
 * Finds the column that each literal of a SQL statement belongs to, for redaction. A traced statement has its
 * parameters in place of the placeholders, and may be cut off anywhere.
 *
 *     insert into users (name, password) values ('ann', md5('x'))     by position
 *     update users set (name, password) = ('ann', 'x')                by position
 *     ... where token in ('x', 'y') and password = lower('z')         by comparison
 */

const statementStart = /\b(?:insert|replace|merge|update|select|delete|set|where)\s/i;
const tokens = /'[^']*(?:''[^']*)*'?|[a-z_][\w$]*|\$?\d+(?:\.\d+)?|[(),;=]|<>/gi;
const comparison = /^(?:=|<>|in|i?like)$/i;
const clause = /^(?:;|and|or|where|from|set|on|returning|order|group|limit|insert|update|union|then)$/i;

/** Replaces each literal of a known column with the result of `replace`, which gets it without quotes. */
export function replaceLiterals(text: string, replace: (column: string, value: string) => string): string {
  const start = text.search(statementStart);
  if (start < 0) return text;
  let [depth, previous] = [0, ''];
  /** The last name, and the names since the last opening parenthesis. */
  let [name, names] = ['', [] as string[]];
  let compared: { readonly column: string; readonly depth: number } | undefined;
  let rows: { readonly columns: readonly string[]; readonly depth: number; at: number } | undefined;
  const visit = (token: string): string => {
    const followsList = previous === ')' && rows === undefined;
    previous = token;
    if (/^['\d]/.test(token)) {
      const column = compared?.column ?? rows?.columns[rows.at];
      if (column === undefined) return token;
      if (!token.startsWith("'")) return replace(column, token);
      const value = token.replaceAll(/^'|'$/g, '').replaceAll("''", "'");
      const replaced = replace(column, value);
      return replaced === value ? token : `'${replaced}'`;
    }
    if (token === '(') {
      if (rows?.depth === depth) rows.at = 0;
      [depth, names] = [depth + 1, []];
    } else if (token === ')') {
      if (compared?.depth === depth--) compared = undefined;
    } else if (token === ',') {
      if (compared?.depth === depth) compared = undefined;
      if (rows?.depth === depth) rows.at = -1;
      else if (rows?.depth === depth - 1) rows.at++;
    } else if (clause.test(token)) [compared, rows] = [undefined, undefined];
    else if (followsList && /^(?:values|select|=|in)$/i.test(token))
      // The list after SELECT is a row without parentheses.
      rows = { columns: names, depth: /^select$/i.test(token) ? depth - 1 : depth, at: 0 };
    else if (comparison.test(token)) compared = { column: name, depth };
    else if (!/^not$/i.test(token)) names.push((name = token));
    return token;
  };
  return text.slice(0, start) + text.slice(start).replace(tokens, visit);
}
