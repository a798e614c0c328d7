/**
 * The modules of a test file, as its runner has loaded them. A worker thread must evaluate the same code, or
 * it might pass a seed that the test's own `check` fails:
 *
 *     vitest       workers get the very code that vitest has produced (vitest_modules.ts)
 *     node:test    workers get a bundle of the files, unless a flag of Node changes what an import loads
 *     Jest         the same, but only with the `file` option, because a test cannot read Jest's configuration
 */
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import thread from 'node:process';
import { fileURLToPath } from 'node:url';
import { UsageError } from '../base/usage_error.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { hostFiles, type HostInput } from '../host/inputs.ts';
import type { Fingerprint } from '../trace/fingerprint.ts';
import { fromSameSources, readSources } from './sources.ts';
import { bundleTestFile, ownFileHint } from './test_file.ts';

/** The code of a test file. */
export interface TestModules {
  /** The files that it came from. */
  readonly sources: readonly HostInput[];
  /** The fingerprint of what the runner has made of those files, if that is known. */
  readonly entries?: Fingerprint;
  /** Returns the path of a bundle with the same code. Throws UsageError if there can be none. */
  bundle(): string;
}

/** Reads the files of a test that Node or Jest has just loaded. */
export function readTestModules(file: string, { isJestWithoutFile = false } = {}): TestModules {
  const flags = loadingFlags();
  const preloads = flags.flatMap(preloadOf);
  const sources = readSources(file, ...preloads);
  const conditions = flags.flatMap(({ name, value }) => (/^-C|^--conditions/.test(name) ? value : []));
  return {
    sources,
    entries: { '<runner>': conditions.join() },
    bundle() {
      if (isJestWithoutFile)
        throw new UsageError(`Jest's configuration may change what the test imports. ${ownFileHint}`);
      const obstacle = findFlagObstacle(file);
      if (obstacle !== undefined) throw new UsageError(`${obstacle}. ${ownFileHint}`);
      return fromSameSources(sources, () => bundleTestFile(file));
    },
  };
}

/** Returns the reason, if a flag of Node may give a file other modules than a bundler would. */
export function findFlagObstacle(file: string): string | undefined {
  const flag = loadingFlags().find((each) => changesImports(each, file));
  return flag && `Node's \`${flag.name} ${flag.value}\` may change what the test imports`;
}

/** These only remove types, as the bundler does. */
const typeStrippers = /^(?:.*[\\/])?(?:tsx|ts-node)(?:[\\/].*)?$/;
const loadingFlag = /(?:^| )(-C|-r|--(?:conditions|require|import|(?:experimental-)?loader))[= ]+"?([^ "]+)/g;

const moduleHook =
  /\b(?:register(?:Hooks)?|addHook)\s*\(|\._(?:load|resolveFilename|extensions)\b|require\.extensions/;

interface Flag {
  readonly name: string;
  readonly value: string;
}

function loadingFlags(): Flag[] {
  const line = [...thread.execArgv, thread.env['NODE_OPTIONS'] ?? ''].join(' ');
  return [...line.matchAll(loadingFlag)]
    .map(([, name = '', value = '']) => ({ name, value }))
    .filter(({ value }) => !typeStrippers.test(value));
}

function preloadOf({ name, value }: Flag): string[] {
  if (!['-r', '--require', '--import'].includes(name)) return [];
  const path = value.startsWith('file:') ? fileURLToPath(value) : value;
  const found = ignoringErrors(() => createRequire(join(thread.cwd(), 'file')).resolve(path));
  return found === undefined ? [] : [found];
}

/** A worker has the same preloads, but neither their hooks nor their assignments reach a bundle. */
function changesImports(flag: Flag, file: string): boolean {
  const [preload] = preloadOf(flag);
  if (preload === undefined || /register|hook|loader/.test(flag.value)) return true;
  const own = new Map(textsOf(readSources(file)));
  return textsOf(readSources(preload)).some(
    ([path, text]) => moduleHook.test(text) || (own.has(path) && basename(path) !== 'package.json'),
  );
}

function textsOf(sources: readonly HostInput[]): [path: string, text: string][] {
  return sources
    .filter(({ kind, subject }) => kind === 'content' && !/[\\/]node_modules[\\/]/.test(subject))
    .map(({ subject }) => [subject, ignoringErrors(() => hostFiles.text(subject)) ?? '']);
}
