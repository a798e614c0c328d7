/**
 * A cache on the real disk for the results of compilers, shared by all threads and detcd processes of a user.
 * An entry's name is the hash of everything that determines it, so it never goes stale. An entry is renamed
 * into place once it is complete, so concurrent writers are safe. The cache is optional: if it cannot be read
 * or written, the result is computed.
 */
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import thread from 'node:process';
import { threadId } from 'node:worker_threads';

const entryAgeMsMax = 30 * 24 * 3_600_000;
const bytesMax = 256 * 2 ** 20;
/** The directory of all caches, or null if caching is disabled. */
export const cacheFolder = findFolder(thread.env);
const temporarySuffix = `.${thread.pid}-${threadId}`;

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

/** Returns the SHA-256 hash of some data, in hex. */
export function contentHash(data: string | Uint8Array): string {
  return createHash('sha256').update(data).digest('hex');
}

/**
 * Returns the result of `compute`, which must be JSON and depend only on `inputs`. If it also depends on
 * something that is known only afterwards, `isValid` checks that for a stored result. Errors are not cached.
 */
export function cachedOnDisk<Result>(
  inputs: readonly unknown[],
  compute: () => Result,
  isValid: (stored: Result) => boolean = () => true,
): Result {
  if (cacheFolder === null) return compute();
  const name = contentHash(JSON.stringify(inputs));
  const file = join(cacheFolder, name);
  try {
    const stored = JSON.parse(readFileSync(file, 'utf8')) as Result;
    if (isValid(stored)) return stored;
  } catch {
    // The entry is missing or damaged.
  }
  const result = compute();
  try {
    mkdirSync(cacheFolder, { recursive: true, mode: 0o700 });
    writeFileSync(file + temporarySuffix, JSON.stringify(result));
    renameSync(file + temporarySuffix, file);
    // One write in 256 cleans up.
    if (name.startsWith('00')) pruneCache(cacheFolder, statSync(file).mtimeMs);
  } catch {
    // The disk is read-only or full, or another process is cleaning up.
  }
  return result;
}

/**
 * Deletes the entries in a directory that are too old, and then the oldest until the rest fit in
 * `keptBytesMax`.
 */
export function pruneCache(parent: string, nowMs: number, keptBytesMax = bytesMax): void {
  const entries = readdirSync(parent)
    .filter((name) => /^[\da-f]{64}(?:\.\d+-\d+)?$/.test(name))
    .flatMap((name) => {
      // Another process may have renamed or deleted it.
      const stats = statSync(join(parent, name), { throwIfNoEntry: false });
      return stats === undefined ? [] : [{ name, size: stats.size, writtenMs: stats.mtimeMs }];
    });
  let bytes = 0;
  for (const { name, size, writtenMs } of entries.sort((a, b) => b.writtenMs - a.writtenMs)) {
    bytes += size;
    if (bytes > keptBytesMax || nowMs - writtenMs > entryAgeMsMax)
      rmSync(join(parent, name), { force: true });
  }
}
