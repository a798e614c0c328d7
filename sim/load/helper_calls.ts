/**
 * Finds the mistakes with `yield*` that leave no stack trace, by reading the script's source. A call of the
 * user's own generator runs none of its code, so nothing at run time shows that it was made.
 */
import { UsageError } from '../base/input.ts';
import { isGeneratorIn, withoutText } from './generator_names.ts';
import { findLine } from './user_code.ts';

/**
 * Matches the start of a statement: after another statement, a condition or `else`, or on the line after a
 * statement without a semicolon.
 */
const statementStart = /(?<=[;{})]\s*|\belse\s+|(?<!\breturn|\byield)[\w\]]\s*\n\s*)/.source;

/** Matches `name(` at the start of a statement. */
const statementCall = new RegExp(String.raw`${statementStart}\b([A-Za-z_]\w*)\(`, 'g');

const forEachGenerator = /\.forEach\(\s*function\s*\*/;
/** Matches a statement such as `nemesis.followers().forEach(function*`. */
const forEachStatement = new RegExp(
  String.raw`${statementStart}(?=[\w[])(?:[\w$.]|\([^()]*\)|\[[^[\]]*\])+${forEachGenerator.source}`,
);

/** Matches the declaration of a function that only shares its name with detcd's. */
const ownDefaultNemesis = /\b(?:function|const|let|var)[\s*]+defaultNemesis\b/;

/** Matches an imported name as vitest and Babel write it: `(0, module.name)` or `__vi_import_0__.name`. */
const compiledImport = /\(0,\s*[\w$]+\.(\w+)\)|\b__(?:vi|vite_ssr)_import_\d+__\.(\w+)/g;

/** Matches a line of code with `yield` instead of `yield*`. */
const plainYield = /^(?!\s*(?:\/\*|\*\s))(?:(?!\/\/).)*\byield\b(?!\s*\*)/;

/** Returns `file:line` of the first `yield` without a star, or else the file. */
export function findPlainYield(file: string): string {
  return findLine(file, plainYield);
}

/**
 * Throws UsageError if a statement of the script drops a script unstarted: it only calls `defaultNemesis` or
 * a generator function of `file` or its imports, or it passes a generator function to `forEach`.
 */
export function checkHelperCalls(file: string, script: (...args: never[]) => unknown): void {
  const compiled = withoutText(Function.prototype.toString.call(script));
  const code = compiled.replaceAll(compiledImport, '$1$2');
  const names = [...code.matchAll(statementCall)]
    .filter((match) => isWholeStatement(code, match.index + match[0].length))
    .map(([, name = '']) => name);
  for (const name of new Set(names)) {
    const isDefaultNemesis = name === 'defaultNemesis' && findLine(file, ownDefaultNemesis) === file;
    if (!isDefaultNemesis && !isGeneratorIn(file, name)) continue;
    const place = findLine(file, new RegExp(`(?:^|[;{})]|\\belse)\\s*${name}\\(`));
    // Without such a line, the compiled name is that of an import which the source calls by another one.
    if (place === file) continue;
    const problem = isDefaultNemesis
      ? 'by itself: write yield* defaultNemesis(...)(nemesis)'
      : 'without yield* before it';
    throw new UsageError(`${place}: ${name}(...) does nothing ${problem}`);
  }
  if (forEachStatement.test(code))
    throw new UsageError(
      `${findLine(file, forEachGenerator)}: forEach never runs the body of a function*: write a for...of loop`,
    );
}

/** Whether the statement ends with the call whose arguments start at `from`, so its result is dropped. */
function isWholeStatement(code: string, from: number): boolean {
  let at = from;
  for (let depth = 1; depth > 0 && at < code.length; at++)
    depth += Number(code[at] === '(') - Number(code[at] === ')');
  return /^(?:\s*[;}]|\s*\n\s*\w)/.test(code.slice(at));
}
