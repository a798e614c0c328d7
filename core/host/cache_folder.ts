/** The place of detcd's cache. Outside a project's `runs` and `testdata`, a test writes only there. */
import { accessSync, constants, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import thread from 'node:process';

/** The directory of all caches, or null if caching is disabled. */
export const cacheFolder = findFolder(thread.env);

function findFolder({
  DETCD_CACHE_DIR,
  XDG_CACHE_HOME,
  LOCALAPPDATA,
  HOME,
}: NodeJS.ProcessEnv): string | null {
  if (DETCD_CACHE_DIR !== undefined) return DETCD_CACHE_DIR || null;
  const parent = XDG_CACHE_HOME || LOCALAPPDATA || (HOME && join(HOME, '.cache'));
  return parent ? join(parent, 'detcd') : null;
}

/**
 * Creates a directory in the cache, for V8's compiled code, the `go` command or temporary files, and returns
 * its path. Returns undefined if the cache is disabled or read-only.
 */
export function folderInCache(name: 'compile' | 'go-build' | 'go-telemetry' | 'scratch'): string | undefined {
  if (cacheFolder === null) return undefined;
  const folder = resolve(cacheFolder, name);
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    accessSync(folder, constants.W_OK);
    return folder;
  } catch {
    return undefined;
  }
}
