/**
 * A cache on the real disk for the results of compilers and setups, shared by all threads and detcd processes
 * of a user. An entry's name is the hash of everything that determines it, so it never goes stale. An entry
 * is renamed into place once it is complete, so concurrent writers are safe. It starts with a checksum,
 * because a power loss can leave a renamed file without its data. The cache is optional: if it cannot be read
 * or written, the result is computed.
 */
import { createHash } from 'node:crypto';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { performance } from 'node:perf_hooks';
import thread from 'node:process';
import { fileURLToPath } from 'node:url';
import { deserialize, serialize } from 'node:v8';
import { threadId } from 'node:worker_threads';
import { cacheFolder, folderInCache } from '../../core/host/cache_folder.ts';
import { packageRoot } from '../../core/host/package_root.ts';

/** Part of every name, so that versions of detcd with different formats do not overwrite each other. */
const format = 2;
const checksumBytes = 32;
/** Writing a larger entry always cleans up. */
const smallEntryBytesMax = 2 ** 18;
const entryAgeMsMax = 30 * 24 * 3_600_000;
/** A build of upstream etcd has about 50 MB, and a comparison of releases needs many of them. */
const bytesMax = 4 * 2 ** 30;
/** By subdirectory: the names of detcd's files, including temporary ones. Any other file is the user's. */
const ownFileNames = {
  '.': /^[\da-f]{64}\.entry(?:\.\d+-\d+)?$/,
  go: /^[\da-f]{64}\.wasm(?:\.detcd-go-\w+)?(?:\.json|\.lock)?$/,
};
/** Node keeps compiled code in a directory for each of its releases. */
const compiledName = /^[\da-f]{8}$/;
/** The names of the files that a killed process has left in `scratchFolder`. */
const scratchName = /^(?:detcd-(?:go|setup|untested)-|go-build)/;
// The cache is also used during a run, when the clocks are virtual.
const { timeOrigin } = performance;
const elapsedMs = performance.now.bind(performance);
const realNowMs = (): number => timeOrigin + elapsedMs();
const temporarySuffix = `.${thread.pid}-${threadId}`;

/**
 * Returns the directory for temporary files, which is inside the cache. If that is disabled or read-only, it
 * is the system's.
 */
export function scratchFolder(): string {
  return folderInCache('scratch') ?? tmpdir();
}

/** Returns the SHA-256 hash of some data, in hex. */
export function contentHash(data: string | Uint8Array): string {
  return createHash('sha256').update(data).digest('hex');
}

let knownCodeHash: string | undefined;

/** Returns a hash of the detcd that is running, for a result that the simulator computes. */
export function ownCodeHash(): string {
  return (knownCodeHash ??= codeHashOf(packageRoot));
}

/** Returns a hash of a package's built code, and of the package.json that pins its compilers. */
export function codeHashOf(root: URL): string {
  const folder = fileURLToPath(new URL('dist/program', root));
  const hash = createHash('sha256').update(readFileSync(new URL('package.json', root)));
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) =>
    name.replaceAll('\\', '/'),
  );
  for (const name of names.filter((each) => /\.(?:c?js|wasm)$/.test(each)).sort((a, b) => (a < b ? -1 : 1)))
    hash.update(`${name}\0`).update(readFileSync(join(folder, name)));
  return hash.digest('hex');
}

/**
 * Returns the result of `compute`, which must be plain data and depend only on `inputs` (JSON). If it also
 * depends on something that is known only afterwards, `isValid` checks that for a stored result. Errors are
 * not cached.
 */
export function cachedOnDisk<Result>(
  inputs: readonly unknown[],
  compute: () => Result,
  isValid: (stored: Result) => boolean = () => true,
): Result {
  const file = entryPathOf(inputs);
  if (file === null) return compute();
  const bytes = readEntry(file);
  try {
    if (bytes !== undefined) {
      const stored = deserialize(bytes) as Result;
      if (isValid(stored)) return stored;
    }
  } catch {
    // A later version of Node wrote the entry, or a file that `isValid` reads is gone.
  }
  const result = compute();
  writeEntry(file, serialize(result));
  return result;
}

/** Returns the path of the entry for these inputs (JSON), or null if caching is disabled. */
export function entryPathOf(inputs: readonly unknown[]): string | null {
  return cacheFolder && join(cacheFolder, `${contentHash(JSON.stringify([format, inputs]))}.entry`);
}

function checksumOf(file: string, bytes: Uint8Array): Buffer {
  return createHash('sha256').update(basename(file)).update(bytes).digest();
}

/** Reads a file of the cache, and records the use in its modification time. Returns undefined if missing. */
export function readAndTouch(file: string): Buffer | undefined {
  const nowSeconds = realNowMs() / 1000;
  let bytes: Buffer | undefined;
  try {
    bytes = readFileSync(file);
    utimesSync(file, nowSeconds, nowSeconds);
  } catch {
    // The file is missing, or the cache is read-only.
  }
  return bytes;
}

/** Returns an entry's bytes, or undefined if it is missing, damaged or a copy of another entry. */
export function readEntry(file: string): Buffer | undefined {
  const all = readAndTouch(file);
  if (all === undefined) return undefined;
  const bytes = all.subarray(checksumBytes);
  return checksumOf(file, bytes).equals(all.subarray(0, checksumBytes)) ? bytes : undefined;
}

/** Writes an entry in one step, or not at all. It never throws. */
export function writeEntry(file: string, bytes: Uint8Array): void {
  const temporary = file + temporarySuffix;
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    try {
      writeFileSync(temporary, Buffer.concat([checksumOf(file, bytes), bytes]));
      renameSync(temporary, file);
    } finally {
      rmSync(temporary, { force: true });
    }
    // One small write in 256 cleans up.
    if (bytes.length > smallEntryBytesMax || basename(file).startsWith('00')) pruneCache(dirname(file));
  } catch {
    // The disk is read-only or full.
  }
}

/**
 * Deletes the entries and Go builds of a cache that have been unused for too long, and then the least
 * recently used until the rest fit in `keptBytesMax`. It needs no lock, because a process reads a whole file
 * into memory, and computes a missing one again. It never throws.
 */
export function pruneCache(parent: string, nowMs = realNowMs(), keptBytesMax = bytesMax): void {
  try {
    const compiled = namesIn(join(parent, 'compile')).map(
      (name) => [`compile/${name}`, compiledName] as const,
    );
    const files = [...Object.entries(ownFileNames), ...compiled].flatMap(([folder, pattern]) =>
      filesMatching(join(parent, folder), pattern),
    );
    let bytes = 0;
    for (const { path, size, usedMs } of files.sort((a, b) => b.usedMs - a.usedMs)) {
      bytes += size;
      if (bytes > keptBytesMax || nowMs - usedMs > entryAgeMsMax) rmSync(path, { force: true });
    }
    for (const name of namesIn(join(parent, 'scratch'))) {
      const path = join(parent, 'scratch', name);
      if (scratchName.test(name) && nowMs - lstatSync(path).mtimeMs > entryAgeMsMax)
        rmSync(path, { recursive: true });
    }
  } catch {
    // The files belong to another user, or are open on Windows.
  }
}

const namesIn = (folder: string): string[] => (existsSync(`${folder}/`) ? readdirSync(folder) : []);

/** Lists the regular files of a directory whose names match. Another process may be deleting them. */
function filesMatching(folder: string, pattern: RegExp): { path: string; size: number; usedMs: number }[] {
  return namesIn(folder).flatMap((name) => {
    const path = join(folder, name);
    const stats = pattern.test(name) ? lstatSync(path, { throwIfNoEntry: false }) : undefined;
    return stats?.isFile() === true ? { path, size: stats.size, usedMs: stats.mtimeMs } : [];
  });
}
