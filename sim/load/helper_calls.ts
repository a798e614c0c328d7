/**
 * Finds the mistakes with `yield*` that leave no stack trace, by reading the script's source. A call of the
 * user's own generator runs none of its code, so nothing at run time shows that it was made.
 */
import { existsSync, readFileSync } from 'node:fs';
import { UsageError } from '../base/input.ts';
import { findLine } from './user_code.ts';

const commentOrString = /\/\/.*|\/\*[^]*?\*\/|(['"`])(?:\\[^]|(?!\1)[^\\])*\1/g;

/**
 * Matches `name(` at the start of a statement: after another statement, a condition or `else`, or on the line
 * after a statement without a semicolon.
 */
const statementCall = /(?<=[;{})]\s*|\belse\s+|(?<!\breturn|\byield)[\w\]]\s*\n\s*)\b([A-Za-z_]\w*)\(/g;

/** Matches a line of code with `yield` instead of `yield*`. */
const plainYield = /^(?!\s*(?:\/\*|\*\s))(?:(?!\/\/).)*\byield\b(?!\s*\*)/;

/** Returns `file:line` of the first `yield` without a star, or else the file. */
export function findPlainYield(file: string): string {
  return findLine(file, plainYield);
}

/** Throws UsageError if a statement of the script only calls a generator function that `file` declares. */
export function checkHelperCalls(file: string, script: (...args: never[]) => unknown): void {
  const code = withoutText(Function.prototype.toString.call(script));
  const names = [...code.matchAll(statementCall)]
    .filter((match) => isWholeStatement(code, match.index + match[0].length))
    .map(([, name = '']) => name);
  if (names.length === 0 || !existsSync(file)) return;
  const source = withoutText(readFileSync(file, 'utf8'));
  const name = names.find((each) => isOnlyGenerator(source, each));
  if (name === undefined) return;
  const place = findLine(file, new RegExp(`(?:^|[;{})]|\\belse)\\s*${name}\\(`));
  throw new UsageError(`${place}: ${name}(...) does nothing without yield* before it`);
}

function withoutText(source: string): string {
  return source.replaceAll(commentOrString, (found) => (found.startsWith('/') ? '' : '0'));
}

/** Whether the statement ends with the call whose arguments start at `from`, so its result is dropped. */
function isWholeStatement(code: string, from: number): boolean {
  let at = from;
  for (let depth = 1; depth > 0 && at < code.length; at++)
    depth += Number(code[at] === '(') - Number(code[at] === ')');
  return /^(?:\s*[;}]|\s*\n\s*\w)/.test(code.slice(at));
}

/** Whether the source declares a generator function of this name, and no other function or variable. */
function isOnlyGenerator(source: string, name: string): boolean {
  const generator = `function\\s*\\*\\s*${name}\\b|\\b(?:const|let|var)\\s+${name}\\s*=\\s*function\\s*\\*`;
  const others = source.replaceAll(new RegExp(generator, 'g'), '');
  return others !== source && !new RegExp(`\\b(?:function|const|let|var)\\s+${name}\\b`).test(others);
}
