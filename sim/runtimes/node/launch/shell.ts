/**
 * Splits a script's line into simple commands, as `sh` does. A command can change the variables of the next,
 * so a word keeps its variables as placeholders until `expandWords` is called for its command.
 */
import { parse } from 'shell-quote';

/** Environment variables by name. */
export type Variables = Readonly<Record<string, string>>;

/** A command, and the operator before it. The first one's is `&&`. */
export interface SimpleCommand {
  readonly operator: string;
  readonly words: readonly string[];
}

/** A variable is stored between two NULs. A leading `"` means that it was quoted. */
const placeholder = /\0"?([^\0]*)\0/g;
/** An escaped character, a quoted string, or an expansion in braces. */
const quoted = String.raw`\\[^]|'[^']*'|"(?:\\[^]|[^"\\])*"|\$\{[^}]*\}`;
const outputRedirections = ['>', '>>', '>&', '>|', '&>', '&>>'];

/**
 * Returns the commands of a line, without redirections of their output. Returns the offending text instead if
 * the line needs a real shell.
 */
export function splitLine(text: string): SimpleCommand[] | { readonly unsupported: string } {
  const line = toOneLine(text).replace(/\$\(pwd\)|`pwd`/g, '${PWD}');
  const [substitution] =
    /\$\([^)]*\)?|`[^`]*`?/.exec(line.replace(/\\.|'[^']*'|("(?:\\.|[^"])*")/g, '$1')) ?? [];
  if (substitution !== undefined) return { unsupported: substitution };
  // shell-quote does not report quotes, so a word that is one quoted variable gets a mark.
  const marked = line.replace(new RegExp(quoted, 'g'), (all) =>
    all.replace(/^"\$(?:(\w+)|\{([^{}]*)\})"$/, '"$${\0$1$2}"'),
  );
  let tokens: ReturnType<typeof parse>;
  try {
    tokens = parse(marked, (name) => (name === '' ? '$' : `\0${name.replace('\0', '"')}\0`));
  } catch {
    return { unsupported: text };
  }
  let words: string[] = [];
  const commands = [{ operator: '&&', words }];
  for (let at = 0; at < tokens.length; at++) {
    const token = tokens[at] as string | parse.ControlOperator | parse.GlobPattern | parse.Comment;
    if (typeof token === 'string') words.push(token);
    else if ('comment' in token) return { unsupported: '#' };
    // In a start script, these characters are nearly always literal: `DEBUG=app:*`, or the query of a URL.
    else if (token.op === 'glob') words.push(token.pattern);
    else if (outputRedirections.includes(token.op)) {
      if (/^[12]$/.test(words.at(-1) ?? '') && line.includes(`${words.at(-1)}${token.op}`)) words.pop();
      const target = tokens[++at];
      // Such a command exists only for the file that it writes.
      const isFile = token.op !== '>&' && typeof target === 'string' && !/^\/dev\/|\.log$/.test(target);
      if (isFile && /^(?:echo|printf)$/.test(words[0] ?? '')) return { unsupported: `${token.op} ${target}` };
    } else if (['&&', '||', ';', '|', '&'].includes(token.op))
      commands.push({ operator: token.op, words: (words = []) });
    else return { unsupported: token.op };
  }
  return commands.filter((command) => command.words.length > 0);
}

/** Removes comments and newlines. shell-quote takes any `#` for a comment, and a newline for a space. */
function toOneLine(text: string): string {
  return text
    .replace(
      new RegExp(String.raw`${quoted}|(?<=^|(?<!\\)[\s;&|()])(#.*)|#`, 'g'),
      (all, comment?: string) => (comment !== undefined || all === '\\\n' ? '' : all === '#' ? "'#'" : all),
    )
    .replace(new RegExp(String.raw`${quoted}|(&&|\|\|?|;)\s+|\n\s*`, 'g'), (all, operator?: string) =>
      operator !== undefined ? `${operator} ` : all.startsWith('\n') ? ' ; ' : all,
    );
}

/** Returns a command's words as the script has them, for a message. */
export function formatWords(words: readonly string[]): string {
  return words
    .map((word) =>
      word.replace(placeholder, (_, name: string) => (/^\w+$/.test(name) ? `$${name}` : `\${${name}}`)),
    )
    .map((word) => (/\s/.test(word) ? `"${word}"` : word))
    .join(' ');
}

/**
 * Replaces the variables in a command's words. A word that is just one unquoted variable is split at spaces.
 * Returns undefined for an expansion that is not supported, such as `${NAME%.js}`, and if `isStrict`, for an
 * unset variable.
 */
export function expandWords(
  words: readonly string[],
  variables: Variables,
  isStrict = false,
): string[] | undefined {
  const expanded: string[] = [];
  // A leading assignment sees those before it. The command's other words do not.
  const assigned = { ...variables };
  let isLeading = true;
  for (const word of words) {
    const [target] = /^[A-Za-z_]\w*(?==)/.exec(word) ?? [];
    isLeading &&= target !== undefined;
    const known = isLeading ? assigned : variables;
    const isUnknown = (name: string): boolean =>
      valueOf(name, known) === undefined || (isStrict && /^\w+$/.test(name) && !(name in known));
    if ([...word.matchAll(placeholder)].some(([, name = '']) => isUnknown(name))) return undefined;
    const text = word.replace(placeholder, (_, name: string) => valueOf(name, known) ?? '');
    if (isLeading && target !== undefined) assigned[target] = text.slice(target.length + 1);
    expanded.push(...(/^\0[^"\0][^\0]*\0$/.test(word) ? (text.match(/\S+/g) ?? []) : [text]));
  }
  return expanded;
}

/** Replaces `$NAME`, `${NAME}` and `${NAME:-default}` in a string. */
export function expandText(text: string, variables: Variables): string {
  return text.replace(/\\\$|\$(\w+)|\$\{((?:[^{}]|\{[^{}]*\})*)\}/g, (all, name?: string, braced?: string) =>
    all === '\\$' ? '$' : (valueOf(name ?? braced ?? '', variables) ?? all),
  );
}

/** Evaluates the text between `${` and `}`. */
function valueOf(expression: string, variables: Variables): string | undefined {
  const [, name, colon, operator, operand = ''] = /^(\w+|[@*])(?:(:?)([-=+])(.*))?$/s.exec(expression) ?? [];
  if (name === undefined) return undefined;
  const value = Object.hasOwn(variables, name) ? variables[name] : undefined;
  const isSet = value !== undefined && (colon === '' || value !== '');
  const other = (): string => expandText(operand.replace(/^(["'])(.*)\1$/s, '$2'), variables);
  if (operator === '+') return isSet ? other() : '';
  return operator === undefined || isSet ? (value ?? '') : other();
}
