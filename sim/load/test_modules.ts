/**
 * The modules of a test file, as its runner has loaded them. A worker thread must evaluate the same code, or
 * it might pass a seed that the test's own `check` fails:
 *
 *     vitest       workers get the very code that vitest has produced (vitest_modules.ts)
 *     node:test    workers get a bundle of the files, unless a flag of Node changes what an import loads
 *     Jest         the same, unless Jest's configuration does
 */
import { createRequire } from 'node:module';
import { basename, dirname, join, relative } from 'node:path';
import thread from 'node:process';
import { fileURLToPath } from 'node:url';
import { UsageError } from '../base/usage_error.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { hostFiles, type HostInput } from '../runtimes/node/host/inputs.ts';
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
export function readTestModules(file: string, isJest = false): TestModules {
  const settings = isJest ? jestSettingsOf(file) : [];
  const flags = loadingFlags();
  const preloads = flags.flatMap(preloadOf);
  const sources = readSources(file, ...preloads, ...settings.flatMap(filesNamedBy));
  const conditions = flags.flatMap(({ name, value }) => (/^-C|^--conditions/.test(name) ? value : []));
  return {
    sources,
    entries: { '<runner>': conditions.join() },
    bundle() {
      const flag = flags.find((each) => changesImports(each, file));
      const obstacle = flag
        ? `Node's \`${flag.name} ${flag.value}\` may change what the test imports.`
        : jestObstacle(settings);
      if (obstacle !== undefined) throw new UsageError(isJest ? obstacle : `${obstacle} ${ownFileHint}`);
      return fromSameSources(sources, () => bundleTestFile(file));
    },
  };
}

/** These only remove types, as the bundler does. */
const typeStrippers = /^(?:.*[\\/])?(?:tsx|ts-node|ts-jest|babel-jest|@swc[\\/]jest)(?:[\\/].*)?$/;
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

// --- Jest. A test cannot ask it for its configuration, so the text of that is searched.

interface Settings {
  /** A file, or the command line. */
  readonly name: string;
  readonly folder: string;
  readonly files: readonly string[];
  readonly text: string;
}

const settingsName =
  /^(?:(?:jest|babel)\..*config\.\w+|\.babelrc(?:\.\w+)?|\.swcrc|package\.json|__mocks__)$/;
const jestOptions =
  /\b(?:moduleNameMapper|modulePaths|moduleDirectories|resolver|setupFiles\w*|automock|__mocks__|globals|projects|plugins|customExportConditions|astTransformers|jsdom)\b/;

function jestSettingsOf(file: string): Settings[] {
  const cwd = thread.cwd();
  const line = thread.argv
    .slice(2)
    .filter((each, at, all) => each.startsWith('-') || all[at - 1]?.startsWith('-') === true);
  const [, config] = /(?:^| )(?:-c|--config)[= ](\S+)/.exec(line.join(' ')) ?? [];
  const folders = new Set([cwd, hostFiles.packageOf(file), dirname(file)]);
  const paths = [...folders].flatMap((folder) =>
    (ignoringErrors(() => hostFiles.names(folder)) ?? [])
      .filter((name) => settingsName.test(name))
      .map((name) => join(folder, name)),
  );
  return [
    { name: "Jest's command line", folder: cwd, files: [], text: line.join(' ') },
    ...[...paths, ...(config === undefined ? [] : [config])].map((path) => {
      const texts = textsOf(readSources(path)).map(([each, text]) => {
        if (basename(each) !== 'package.json') return text;
        const { jest, babel } = (ignoringErrors(() => JSON.parse(text)) ?? {}) as Record<string, unknown>;
        return JSON.stringify([jest, babel]);
      });
      const text = [basename(path), ...texts].join('\n').replaceAll(/^\s*(?:\/\/|\/?\*).*/gm, '');
      return { name: relative('.', path), folder: dirname(path), files: [path], text };
    }),
  ];
}

/** Returns a file of settings, and the modules that it may load in place of the test's imports. */
function filesNamedBy({ folder, files, text }: Settings): string[] {
  const paths = [...text.matchAll(/['"](?:<rootDir>|\.)\/([^'"$*]+)['"]/g)];
  return [
    ...files,
    ...paths.map(([, path = '']) => join(folder, path)).filter((path) => /\.[cm]?[jt]sx?$/.test(path)),
  ];
}

function jestObstacle(settings: readonly Settings[]): string | undefined {
  for (const { name, text } of settings) {
    const [, preset = 'ts-jest'] = /\bpreset['"]?\s*:\s*['"]([^'"]+)/.exec(text) ?? [];
    const [, transforms = ''] = /\btransform['"]?\s*[:=]\s*(\{[^}]*|\w+)/.exec(text) ?? [];
    const values = [...transforms.matchAll(/['"]\s*:\s*\[?\s*['"]?([^'",\s]+)/g)].map(
      ([, each = '']) => each,
    );
    const hasTransform = /^\w/.test(transforms) || values.some((each) => !typeStrippers.test(each));
    const option =
      jestOptions.exec(text)?.[0] ??
      (hasTransform ? 'transform' : typeStrippers.test(preset) ? null : 'preset');
    if (option !== null) return `\`${option}\` in ${name} may change what the test imports.`;
  }
  return undefined;
}
