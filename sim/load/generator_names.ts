/**
 * Tells from the source of the user's modules whether a name means a generator function. It follows relative
 * imports and re-exports. If in doubt, as when a file declares the name twice, the answer is no.
 */
import { dirname, resolve } from 'node:path';
import { readSource } from './user_code.ts';

const commentOrString = /\/\/.*|\/\*[^]*?\*\/|(['"`])(?:\\[^]|(?!\1)[^\\])*\1/g;

/** Matches `import { a, b as c } from './file'`, the same with `export`, and `export * from './file'`. */
const link = /\b(import|export)\s*(?:\w+\s*,\s*)?(\{[^{}]*\}|\*)\s*from\s*['"](\.[^'"]*)['"]/g;

/** Returns code without its comments, and with a 0 in place of each string. */
export function withoutText(source: string): string {
  return source.replaceAll(commentOrString, (found) => (found.startsWith('/') ? '' : '0'));
}

/** Whether `name` is a generator function that `file` declares or imports. */
export function isGeneratorIn(file: string, name: string): boolean {
  return isGenerator(file, name, 'import', new Set());
}

/** `via` is `export` if the name is one by which another module imports it. `visited` ends cycles. */
function isGenerator(file: string, name: string, via: 'import' | 'export', visited: Set<string>): boolean {
  if (visited.has(`${name} ${file}`)) return false;
  visited.add(`${name} ${file}`);
  const source = readSource(file);
  const code = withoutText(source);
  const generator = `function\\s*\\*\\s*${name}\\b|\\b(?:const|let|var)\\s+${name}\\s*=\\s*function\\s*\\*`;
  const others = code.replaceAll(new RegExp(generator, 'g'), '');
  if (new RegExp(`\\b(?:function|const|let|var)\\s+${name}\\b`).test(others)) return false;
  const links = linksOf(source, name).filter(({ keyword }) => via === 'export' || keyword === 'import');
  const named = links.filter(({ isStar }) => !isStar);
  // `export { other as name }` gives the name to something else.
  if (named.length === 0 && new RegExp(`\\bas\\s+${name}\\b`).test(code)) return false;
  const isDeclared = others !== code;
  if (isDeclared && via === 'import') return named.length === 0;
  const isExported = new RegExp(
    `\\bexport\\s+(?:${generator.replace('\\b(?:', '(?:')}|\\{[^{}]*\\b${name}\\b)`,
  );
  if (isDeclared && named.length === 0 && isExported.test(code)) return true;
  return (named.length > 0 ? named : links).some(({ specifier, original }) =>
    filesOf(resolve(dirname(file), specifier)).some((each) => isGenerator(each, original, 'export', visited)),
  );
}

/** An import or a re-export that may provide a name. */
interface Link {
  readonly keyword: string;
  readonly specifier: string;
  /** The name in the other module. */
  readonly original: string;
  readonly isStar: boolean;
}

function linksOf(source: string, name: string): Link[] {
  const code = source.replaceAll(commentOrString, (found) => (found.startsWith('/') ? '' : found));
  return [...code.matchAll(link)].flatMap(([, keyword = '', list = '', specifier = '']): Link[] => {
    if (list === '*') return [{ keyword, specifier, original: name, isStar: true }];
    return list
      .slice(1, -1)
      .split(',')
      .map((each) => each.trim().split(/\s+as\s+/))
      .filter((names) => names.at(-1) === name)
      .map(([original = name]) => ({ keyword, specifier, original, isStar: false }));
  });
}

/**
 * Returns the file that an import means, if there is one. It may omit the extension, or write `.js` for
 * `.ts`.
 */
function filesOf(path: string): string[] {
  const endings = ['.ts', '.js', '.mts', '.mjs', '/index.ts', '/index.js'];
  const paths = [path, path.replace(/js$/, 'ts'), ...endings.map((ending) => path + ending)];
  const found = paths.find((each) => readSource(each) !== '');
  return found === undefined ? [] : [found];
}
