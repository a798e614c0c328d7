/**
 * The `import()` calls whose specifier is computed, as in a table of tests:
 *
 *     for (const name of ['cache', 'lock']) simTest(name, {}, (await import(`./${name}.ts`)).default);
 *
 * Each computed part stands for a part of one file's or directory's name. The files that match belong to the
 * test's bundle and to its fingerprint, like those that it imports by name.
 */
import { readdirSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Node } from '@babel/types';
import { nodesUnder, parseFile } from './babel_parser.ts';

/** One such call. */
export interface ComputedImport {
  /** The offset of the keyword `import`. */
  readonly start: number;
  /** The relative specifiers of the scripts that it may load. */
  readonly specifiers: readonly string[];
}

/** Stands for a computed part. No path can contain it. */
const wildcard = '\0';
/** Spares most files the parser. */
const mayHaveOne = /\bimport\s*\((?!\s*(['"])[^'"\n]*\1\s*[,)])/;

/** Finds the calls in `text`, which is the content of the file at `path`. Returns none for a syntax error. */
export function computedImportsIn(path: string, text: string): ComputedImport[] {
  if (!mayHaveOne.test(text)) return [];
  return nodesUnder(parseFile(path, text)).flatMap((node) => {
    if (node.type !== 'ImportExpression') return [];
    const pattern = patternOf(node.source);
    if (!pattern.includes(wildcard)) return [];
    const [first = '', ...segments] = pattern.split('/');
    const matches = first === '.' || first === '..' ? expand(dirname(path), first, segments) : [];
    const isOtherScript = (each: string): boolean =>
      /(?<!\.d)\.[cm]?[jt]sx?$/.test(each) && resolve(path, '..', each) !== path;
    return { start: node.start as number, specifiers: matches.filter(isOtherScript) };
  });
}

/**
 * Rewrites the calls for a bundle, which lies in another directory. With `namesMatches`, the matching scripts
 * are imported by name, so that they are bundled. Node loads any other. The line numbers stay the same.
 */
export function resolveComputedImports(path: string, text: string, namesMatches: boolean): string {
  const base = JSON.stringify(pathToFileURL(path));
  return computedImportsIn(path, text)
    .sort((a, b) => b.start - a.start)
    .reduce((result, { start, specifiers }) => {
      const named = (namesMatches ? specifiers : [])
        .map((each) => JSON.stringify(each))
        .map((each) => `name === ${each} ? import(${each}) : `);
      const other = String.raw`import(/^\.\.?\//.test(name) ? new globalThis.URL(name, ${base}).href : name, options)`;
      // A statement that began with a parenthesis would continue a previous one that has no semicolon.
      const load = `Object((name, options) => ${named.join('')}${other})`;
      return result.slice(0, start) + load + result.slice(start + 'import'.length);
    }, text);
}

function patternOf(node: Node): string {
  if (node.type === 'StringLiteral') return node.value;
  if (node.type === 'BinaryExpression' && node.operator === '+')
    return patternOf(node.left) + patternOf(node.right);
  if (node.type !== 'TemplateLiteral') return wildcard;
  return node.quasis.map(({ value }) => value.cooked ?? '').join(wildcard);
}

/** Returns the paths that start with `prefix`, which is relative to `folder`, and go on like `segments`. */
function expand(folder: string, prefix: string, [segment, ...rest]: readonly string[]): string[] {
  if (segment === undefined) return [prefix];
  if (segment === '..') return expand(folder, `${prefix}/..`, rest);
  const parts = segment.split(wildcard).map((part) => RegExp.escape(part));
  const pattern = new RegExp(`^${parts.join('.*')}$`);
  return namesIn(resolve(folder, prefix))
    .filter((name) => name === segment || (pattern.test(name) && !/^\.|^node_modules$/.test(name)))
    .flatMap((name) => expand(folder, `${prefix}/${name}`, rest));
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder).sort((a, b) => (a < b ? -1 : 1));
  } catch {
    // It is a file, or it does not exist.
    return [];
  }
}
