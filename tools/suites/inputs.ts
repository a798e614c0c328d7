// The files on which a suite's result depends. They are:
//
// - its test files;
// - the subjects and paths that it declares, and the subject `shared`;
// - the subject of each file that its tests import, directly or through test helpers and tools;
// - the parts of Markdown files that it declares. No other Markdown is an input.
//
// Imports inside the product are not followed, because every entry point reaches all of it. So a suite must
// declare a subject that it uses only through an entry point or a command.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { root } from '../setup.ts';
import { subjects, type Suite, suites } from './suites.ts';

/** The bytes of each file as Latin-1, by its path from the root. */
export type Tree = Map<string, string>;

const git = (...args: string[]) =>
  execFileSync('git', args, { cwd: root, maxBuffer: 2 ** 30, stdio: 'pipe' });
const gitPaths = (command: string, ...args: string[]): string[] =>
  String(git(command, '-z', ...args))
    .split('\0')
    .filter(Boolean);

/** Returns the files that git does not ignore, committed or not. */
export function workingTree(): Tree {
  return new Map(
    gitPaths('ls-files', '--cached', '--others', '--exclude-standard')
      // git also lists deleted files, and nested repositories.
      .filter((path) => existsSync(join(root, path)) && !path.endsWith('/'))
      .map((path) => [path, readFileSync(join(root, path), 'latin1')]),
  );
}

/** Returns the files of a commit. Throws if there is no such commit. */
export function treeAt(commit: string, working: Tree): Tree {
  const paths = gitPaths('ls-tree', '-r', '--name-only', commit);
  const changed = new Set(gitPaths('diff', '--name-only', '--no-renames', commit, '--'));
  return new Map(
    paths.map((path) => [
      path,
      changed.has(path) ? git('show', `${commit}:${path}`).toString('latin1') : (working.get(path) ?? ''),
    ]),
  );
}

const prefixes = Object.entries(subjects)
  .flatMap(([subject, paths]) => paths.map((prefix) => ({ subject, prefix })))
  .sort((a, b) => b.prefix.length - a.prefix.length);

const ownSubject =
  /^(?:test(?:\/(?:core|scenarios|e2e|external|support|sim(?:\/(?:runtimes|services|workloads))?))?|bench(?:\/bugs|\/speed)?|tools|examples)\/[^/]+/;
const knownSubjects: Map<string, string> = new Map();

/**
 * Returns a file's subject. Each part of `test`, `bench`, `tools` and `examples` is a subject of its own, so that
 * helpers bring their programs and data with them.
 */
function subjectOf(path: string) {
  const subject =
    knownSubjects.get(path) ??
    prefixes.find(({ prefix }) => path.startsWith(prefix))?.subject ??
    ownSubject.exec(path)?.[0] ??
    'shared';
  knownSubjects.set(path, subject);
  return subject;
}

const isTest = (path: string) => /^(?:test\/.*\.test\.ts|examples\/.*\.test\.[jt]s)$/.test(path);

export function testsOf(suite: Suite, tree: Tree): string[] {
  const matches = ({ tests = [] }: Suite, path: string): boolean =>
    tests.some((each) => (typeof each === 'string' ? path.startsWith(each) : each.test(path)));
  return [...tree.keys()]
    .filter(
      (path) =>
        isTest(path) &&
        matches(suite, path) &&
        Object.values(suites).find((each) => matches(each, path)) === suite,
    )
    .sort();
}

const relativeImport = /^(?:import|export) (?!type )(?:[^;']*? from )?'(\.[^']+)'|\bimport\('(\.[^']+)'\)/gm;

/** Returns the part of a tree on which a suite depends, sorted by path. */
export function inputsOf(suite: Suite, tree: Tree): Tree {
  const paths = [...tree.keys()].sort();
  const declared = suite.inputs.filter((input) => !Object.hasOwn(subjects, input));
  const reached = new Set([
    ...testsOf(suite, tree),
    ...paths.filter((path) => declared.some((prefix) => path.startsWith(prefix))),
  ]);
  for (const path of reached) {
    if (!/^(?:test|tools|bench|examples)\//.test(path)) continue;
    for (const [, name, dynamic = ''] of tree.get(path)?.matchAll(relativeImport) ?? [])
      reached.add(posix.join(path, '..', name ?? dynamic));
  }
  const used = new Set(['shared', ...suite.inputs, ...[...reached].map(subjectOf)]);
  const inputs = new Map();
  for (const path of paths) {
    const text = tree.get(path) ?? '';
    if (path.endsWith('.md')) {
      const parts = Object.entries(suite.pages ?? {}).flatMap(([prefix, pattern]) =>
        path.startsWith(prefix) ? (text.match(pattern) ?? []) : [],
      );
      if (parts.length > 0) inputs.set(path, parts.join('\n'));
    } else if (isTest(path) ? reached.has(path) : used.has(subjectOf(path))) inputs.set(path, text);
  }
  return inputs;
}

/** Returns the paths that were added, removed or edited. */
export const changesBetween = (before: Tree, after: Tree): string[] =>
  [...new Set([...before.keys(), ...after.keys()])].filter((path) => before.get(path) !== after.get(path));
