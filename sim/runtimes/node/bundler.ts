/**
 * Bundles users' TypeScript and ESM. The callers are synchronous and esbuild is not, so it runs in a child
 * process (bundler_main.ts).
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execPath } from 'node:process';
import { fileURLToPath } from 'node:url';
import { compileFunction } from 'node:vm';
import { packageRoot } from '../../../core/serve/config/package_root.ts';
import { packageOf } from './files.ts';

/** What to bundle, and where the result will run. */
export interface BundleRequest {
  /** The absolute path of the entry module. */
  readonly file: string;
  /**
   * The kind of output to produce:
   *
   * - `program`: a function body for a simulated process. It has no imports or exports, and loads built-in
   *   and CommonJS modules through `__detcd` (modules.ts). Its source map assumes that one line precedes it.
   * - `node`: an ES module whose default export evaluates a scenario's file (bundler_scenario.ts).
   * - `browser`: CommonJS without a source map. The viewer's worker supplies `detcd` and `detcd/*`.
   */
  readonly target: 'program' | 'node' | 'browser';
  /** ES modules that the simulated process has loaded and must not instantiate again. Default: none. */
  readonly loaded?: readonly string[];
}

/** The code with its inline source map, or a message with the location of the first error. */
export type BundleResult =
  | {
      readonly code: string;
      /** The ES modules that a program imports, including those in `loaded`. */
      readonly imported: readonly string[];
    }
  | { readonly error: string };

/** Bundles a module with its imports, and blocks until that is done. */
export function bundle(request: BundleRequest): BundleResult {
  const main = fileURLToPath(new URL('dist/program/bundler.js', packageRoot));
  // `--liftoff-only` turns off V8's optimizing WebAssembly compiler. Optimizing esbuild takes seconds of CPU
  // time, which is more than a single build would save.
  const { stdout, stderr, status, signal, error } = spawnSync(execPath, ['--liftoff-only', main], {
    encoding: 'utf8',
    maxBuffer: Infinity,
    input: JSON.stringify(request),
  });
  if (status === 0) return JSON.parse(stdout) as BundleResult;
  return { error: `the bundler failed: ${error?.message ?? signal ?? stderr}` };
}

/** Whether Node would load this file as CommonJS, so that it needs no bundling. */
export function isCommonJs(file: string): boolean {
  if (/\.(?:cjs|json|node)$/.test(file)) return true;
  if (/\.(?:mjs|[cm]?tsx?|jsx)$/.test(file)) return false;
  const manifest = join(packageOf(file), 'package.json');
  if (existsSync(manifest) && JSON.parse(readFileSync(manifest, 'utf8')).type === 'module') return false;
  try {
    return typeof compileFunction(readFileSync(file, 'utf8')) === 'function';
  } catch {
    return false;
  }
}
