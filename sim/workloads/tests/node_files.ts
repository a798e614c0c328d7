/** Finds a Node project's test files on the host, with the runner and the configuration of each. */
import { readdirSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { hostFiles, isDirectory, isFile } from '../../host/inputs.ts';
import { parsers } from '../../host/parsers.ts';
import type { TestSettings } from '../../runtimes/node/launch/executable.ts';
import { findInstalled, readJson, stringsOf } from '../../runtimes/node/launch/project.ts';

type Runner = TestSettings['runner'];

const runnerOfImport: Readonly<Record<string, Runner>> = {
  'node:test': 'node:test',
  vitest: 'vitest',
  '@jest/globals': 'jest',
};
const configNames = {
  jest: /^jest\b(?:.*\.json|.*\b(?:config|e2e)\b.*\.[cm]?[jt]s)$/,
  vitest: /^vite(?:st)?\b.*\bconfig\b.*\.[cm]?[jt]s$/,
};
/** The words in a configuration's name that do not say which tests it is for. */
const commonWords = ['jest', 'vite', 'vitest', 'config', 'package'];

/** Returns the real paths of the modules that an absolute pattern matches, sorted. */
export function findTestFiles(pattern: string): string[] {
  if (isFile(pattern)) return [realpathSync(pattern)];
  const glob = isDirectory(pattern) ? join(pattern, '**', '*{.,-,_}{test,spec,e2e}.*') : pattern;
  const modules = expand(glob)
    .filter((path) => /(?<!\.d)\.[cm]?[jt]sx?$/.test(path) && isFile(path))
    // A pattern often matches the simulation test itself.
    .filter((path) => !/['"]detcd(?:\/vitest)?['"]/.test(hostFiles.text(path)));
  return [...new Set(modules.map((path) => realpathSync(path)))].sort();
}

/** Expands an absolute glob. Wildcards skip node_modules and hidden names. */
function expand(pattern: string): string[] {
  // The directories that exist are no part of the glob, because their names may have brackets.
  let cwd = dirname(pattern);
  while (!isDirectory(cwd) && cwd !== dirname(cwd)) cwd = dirname(cwd);
  const options = { cwd, absolute: true, expandDirectories: false, ignore: '**/node_modules/**' };
  return parsers().globSync(relative(cwd, pattern).replaceAll(sep, '/'), options);
}

/** The listing is no input of a run, because a run's own reports would change it. */
function childrenOf(folder: string): string[] {
  const names = isDirectory(folder) ? readdirSync(folder).sort() : [];
  return names
    .filter((name) => name !== 'node_modules' && !name.startsWith('.'))
    .map((name) => join(folder, name));
}

/** Returns the runner that a file imports, or else the one that provides its global functions. */
export function findRunner(file: string): Runner {
  const imports = hostFiles.text(file).matchAll(/\b(?:from|require|import)[\s(]*['"]([^'"]+)['"]/g);
  for (const [, name = ''] of imports) if (name in runnerOfImport) return runnerOfImport[name] as Runner;
  const isInstalled = (name: string): boolean => findInstalled(dirname(file), name) !== undefined;
  const config = findConfig(file, 'vitest');
  // A project that uses Jest may have vitest only for its simulation tests.
  if (config !== undefined && /\bglobals\b/.test(hostFiles.text(config))) return 'vitest';
  return (['jest', 'vitest'] as const).find(isInstalled) ?? 'node:test';
}

/**
 * Returns the configuration for a test file, among those in the directories above it and in the project's
 * scripts. For `test/app.e2e-spec.ts`, `jest-e2e.json` beats `jest.config.js`, which beats `jest-unit.json`.
 */
export function findConfig(file: string, runner: Runner): string | undefined {
  if (runner === 'node:test') return undefined;
  const root = hostFiles.packageOf(file);
  const manifest = join(root, 'package.json');
  const { scripts, jest } = readJson(manifest) ?? {};
  const isConfig = (path: string): boolean =>
    configNames[runner].test(basename(path)) && !/setup/i.test(basename(path));
  const candidates: string[] = [];
  for (let path = file; path !== root; path = dirname(path))
    // The reverse order puts vitest.config before vite.config.
    candidates.push(...childrenOf(dirname(path)).filter(isConfig).toReversed());
  for (const script of Object.values(stringsOf(scripts))) {
    const [, path] = new RegExp(`\\b${runner}\\b.* (?:-c|--config)[ =](\\S+)`).exec(script) ?? [];
    if (path !== undefined && isFile(resolve(root, path))) candidates.push(resolve(root, path));
  }
  if (runner === 'jest' && jest !== undefined) candidates.push(manifest);
  const qualifiersOf = (path: string): string[] =>
    basename(path)
      .split(/[._-]/)
      .slice(0, -1)
      .filter((word) => !commonWords.includes(word));
  return (
    candidates.find((path) => qualifiersOf(path).some((word) => relative(root, file).includes(word))) ??
    candidates.find((path) => qualifiersOf(path).length === 0) ??
    candidates[0]
  );
}
