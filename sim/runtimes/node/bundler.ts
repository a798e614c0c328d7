/**
 * Bundles a scenario's file. The callers are synchronous and esbuild is not, so it runs in a child
 * process (bundler_main.ts).
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { execPath, versions } from 'node:process';
import { fileURLToPath } from 'node:url';
import { getTsconfig } from 'get-tsconfig';
import { packageRoot } from '../../../core/host/package_root.ts';
import { withoutWatchdog } from '../../run/machines/process.ts';
import { cachedOnDisk, contentHash } from '../../host/disk_cache.ts';

/** The entry module to bundle, and the environment in which the result will run. */
export interface BundleRequest {
  /** The absolute path of the entry module. */
  readonly file: string;
  /**
   * The kind of output to produce:
   *
   * - `node`: an ES module whose default export evaluates a scenario's file (bundler_scenario.ts).
   * - `program`: the same for each boot of its callback programs, with their packages (bundler_program.ts).
   * - `test`: like `node` for a test file, with substitutes for its test runner's modules.
   * - `caller`: like `program` for a test file or a script, with those substitutes (load/caller_programs.ts).
   * - `browser`: CommonJS. The viewer's worker supplies `detcd` and `detcd/*`.
   * - `confined`: CommonJS from untrusted sources (bundler_confined.ts).
   *
   * Except for `node` and `test`, `async` is compiled to generators (bundler_async.ts).
   */
  readonly target: 'node' | 'program' | 'test' | 'caller' | 'browser' | 'confined';
}

/** The code with its inline source map, or a message with the location of the first error. */
export type BundleResult =
  | {
      readonly code: string;
      /** The absolute paths of the files that went into it. */
      readonly inputs: readonly string[];
      /** Whether one of them was saved during the build, so that the code may be out of date. */
      readonly isStale: boolean;
      /** The bundle of its callback programs, if it seems to have any. That spares a second child process. */
      readonly programs?: readonly [BundleRequest, BundleResult];
    }
  | {
      readonly error: string;
      /** Set only for `confined`. The path is relative to the entry module's folder. */
      readonly place?: { readonly path: string; readonly line: number };
    };

const main = fileURLToPath(new URL('dist/program/bundler.js', packageRoot));

/** Bundles a module with its imports, and blocks until that is done. The result is cached on disk. */
export function bundle(request: BundleRequest): BundleResult {
  return cachedBundle(request, () => {
    const result = withoutWatchdog(() => runBundler(request));
    if ('error' in result) return result;
    const { programs, ...own } = result;
    if (programs !== undefined) cachedBundle(programs[0], () => programs[1]);
    return own;
  });
}

function cachedBundle(request: BundleRequest, build: () => BundleResult): BundleResult {
  const { version } = createRequire(import.meta.url)('esbuild-wasm/package.json') as {
    readonly version: string;
  };
  return cachedOnDisk(
    [request, tsconfigKeyOf(request.file), version, versions.node, readFileSync(main, 'utf8')],
    () => {
      const result = build();
      return { result, hash: hashOfInputs(result) };
    },
    ({ result, hash }) => 'code' in result && !result.isStale && hash === hashOfInputs(result),
  ).result;
}

/** A tsconfig.json may extend a package that is not installed. esbuild then does without that one. */
function tsconfigKeyOf(file: string): unknown {
  try {
    return getTsconfig(file);
  } catch (error) {
    return String(error);
  }
}

/**
 * Hashes what a bundle depends on: its inputs, the names of the sources beside them, which may take over an
 * import, and the configuration and lock files above them.
 */
function hashOfInputs(result: BundleResult): string {
  if ('error' in result) return '';
  const folders = new Set(result.inputs.map((file) => dirname(file)));
  const neighbours = [...folders].map((folder) =>
    readdirSync(folder).filter((name) => /\.[cm]?[jt]sx?$/.test(name)),
  );
  for (const folder of folders) folders.add(dirname(folder));
  const settings = [...folders].flatMap((folder) => settingsFiles.map((name) => join(folder, name)));
  const hashes = [...result.inputs, ...settings].map(
    (file) => existsSync(file) && contentHash(readFileSync(file)),
  );
  return contentHash(JSON.stringify([neighbours, hashes]));
}

const settingsFiles = ['package.json', 'tsconfig.json', 'package-lock.json', 'pnpm-lock.yaml', 'yarn.lock'];

/** Like `bundle`, without the cache. It fails after `timeoutMs` (default: never). */
export function runBundler(request: BundleRequest, timeoutMs?: number): BundleResult {
  // `--liftoff-only` turns off V8's optimizing WebAssembly compiler. Optimizing esbuild takes seconds of CPU
  // time, which is more than a single build would save.
  const { stdout, stderr, status, signal, error } = spawnSync(execPath, ['--liftoff-only', main], {
    encoding: 'utf8',
    timeout: timeoutMs,
    maxBuffer: Infinity,
    input: JSON.stringify(request),
  });
  if (status === 0) return JSON.parse(stdout) as BundleResult;
  return { error: `the bundler failed: ${error?.message ?? signal ?? stderr}` };
}
