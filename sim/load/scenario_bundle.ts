/** The temporary bundles from which scenario files are evaluated again, and their stack traces. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { findSourceMap } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../core/host/package_root.ts';
import { UsageError } from '../base/input.ts';
import { bundle } from '../runtimes/node/bundler.ts';
import { contentHash, scratchFolder } from '../host/disk_cache.ts';
import { asDetcd } from '../host/host_calls.ts';
import { ignoringErrors, isRunning } from '../files/leftovers.ts';

const abandonedMs = 24 * 3_600_000;
let folder: string | undefined;

/**
 * Bundles a scenario's or a test's file, and returns the path of the result, which is deleted at exit. Throws
 * UsageError that names the file by `path`, as the user wrote it.
 */
export function writeBundle(
  path: string,
  absolute: string,
  target: 'node' | 'program' | 'test' | 'caller' = 'node',
): string {
  const result = asDetcd(() => bundle({ file: absolute, target }));
  if ('code' in result) return asDetcd(() => writeBundleFile(result.code));
  throw new UsageError(`${path}: can't compile it:\n${result.error}`);
}

/** Writes a module into the directory of the bundles, and returns its path. */
export function writeBundleFile(code: string): string {
  const out = join((folder ??= createFolder()), `${contentHash(code).slice(0, 16)}.scenario-bundle.mjs`);
  // Another thread may be reading it.
  if (!existsSync(out)) writeFileSync(out, code);
  return out;
}

/** Returns the code of a bundle. */
export const readBundle = (path: string): string => readFileSync(path, 'utf8');

function createFolder(): string {
  removeAbandonedFolders();
  const created = mkdtempSync(join(scratchFolder(), `detcd-scenario-${process.pid}-`));
  process.once('exit', () => rmSync(created, { recursive: true, force: true }));
  // The scenario must share this process's detcd, so the package is linked instead of bundled.
  mkdirSync(join(created, 'node_modules'));
  symlinkSync(fileURLToPath(packageRoot), join(created, 'node_modules', 'detcd'), 'junction');
  return created;
}

/** A process that a signal ends cannot delete its folder, and test runners end their workers that way. */
function removeAbandonedFolders(): void {
  for (const name of ignoringErrors(() => readdirSync(scratchFolder())) ?? []) {
    const pid = /^detcd-scenario-([1-9]\d*)-/.exec(name)?.[1];
    const path = join(scratchFolder(), name);
    // The age protects a process in another container, which shares the directory but not the process ids.
    ignoringErrors(() => {
      if (pid !== undefined && !isRunning(Number(pid)) && Date.now() - statSync(path).mtimeMs > abandonedMs)
        rmSync(path, { recursive: true });
    });
  }
}

const bundlePosition = /(?<=at |\()([^(\n]*\.scenario-bundle\.mjs):(\d+):(\d+)/g;
/** If Vite's formatter maps a position itself, it takes the source's URL for a path below the bundle. */
const misplacedUrl = /(?<=at |\()[^(\n]*\/detcd-scenario-[^/\n]+\/file:\//g;
let ownFormatter: unknown;

/**
 * Makes stack traces show the lines that the user wrote. Call it before loading a bundle. A test runner may
 * have replaced Node's formatter with one that knows only the runner's own modules.
 */
export function useSourceMaps(): void {
  process.setSourceMapsEnabled(true);
  const format = Reflect.get(Error, 'prepareStackTrace') as ((...args: unknown[]) => unknown) | undefined;
  if (format === undefined || format === ownFormatter) return;
  ownFormatter = Error.prepareStackTrace = (error, frames) => {
    const stack = format(error, frames);
    if (typeof stack !== 'string') return stack;
    return stack.replaceAll(bundlePosition, originalPosition).replaceAll(misplacedUrl, 'file:///');
  };
}

function originalPosition(position: string, file: string, line: string, column: string): string {
  const origin = findSourceMap(file)?.findOrigin(Number(line), Number(column));
  return origin !== undefined && 'fileName' in origin
    ? `${origin.fileName}:${origin.lineNumber}:${origin.columnNumber}`
    : position;
}
