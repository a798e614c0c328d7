import { readFileSync, readdirSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');

/**
 * The detcd package whose command the tests run, and which their temporary projects import. test/e2e/package sets
 * the variable to an installed copy.
 */
export const packageUnderTest = process.env['DETCD_UNDER_TEST'] ?? root;

export interface Source {
  /** Path from the root, with '/'. */
  readonly path: string;
  readonly text: string;
  /** The text with comments and string contents blanked out, line for line. */
  readonly code: string;
}

const directories = ['core', 'sim', 'scenarios', 'cli', 'fleet', 'viz', 'test', 'tools', 'bench'];

/** The directories of sim/ that must not depend on any particular service or runtime, lowest layer first. */
export const genericDirectories = [
  'base',
  'world',
  'protocols',
  'faults',
  'trace',
  'checkers',
  'run',
  'search',
  'explain',
].map((name) => `sim/${name}/`);

function walk(directory: string): string[] {
  return readdirSync(directory)
    .toSorted((a, b) => (a < b ? -1 : 1))
    .flatMap((name) => {
      const path = join(directory, name);
      // The lab's template is a student's project, which follows none of our rules.
      if (name === 'node_modules' || name === 'dist' || path.endsWith(join('lab', 'template'))) return [];
      return statSync(path).isDirectory() ? walk(path) : [path];
    });
}

/** The test files of a worker share these, so the tree is read once. */
let paths: readonly string[] | undefined;
const known = new Map<string, Source>();

export function sources(pattern: RegExp = /\.ts$/): Source[] {
  paths ??= directories
    .flatMap((directory) => walk(join(root, directory)))
    .map((path) => relative(root, path).replaceAll('\\', '/'));
  return paths.filter((path) => pattern.test(path)).map((path) => known.get(path) ?? readSource(path));
}

function readSource(path: string): Source {
  const text = readFileSync(join(root, path), 'utf8');
  const source = { path, text, code: withoutComments(text) };
  known.set(path, source);
  return source;
}

const trivia = /\/\*[\s\S]*?\*\/|\/\/[^\n]*|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"/g;

function withoutComments(text: string): string {
  return text.replace(trivia, (match) => match.replace(/[^\n]/g, ' '));
}

/** Returns the comments in a source text. */
export function commentsOf(text: string): string[] {
  return text.match(trivia)?.filter((match) => match.startsWith('/')) ?? [];
}

const importPattern =
  /(?:^|\n)\s*(?:import|export)\s[^;]*?from\s+'([^']+)'|(?:^|\n)\s*import\s+'([^']+)'|import\('([^']+)'\)/g;

/**
 * Returns a file's imports: package names unchanged, and relative paths resolved from the repository root.
 */
export function importsOf(source: Source): string[] {
  const found: string[] = [];
  for (const match of source.text.matchAll(importPattern)) {
    const target = match[1] ?? match[2] ?? match[3] ?? '';
    found.push(target.startsWith('.') ? join(dirname(source.path), target).replaceAll('\\', '/') : target);
  }
  return found;
}
