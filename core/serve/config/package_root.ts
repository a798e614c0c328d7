import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Worker, type WorkerOptions } from 'node:worker_threads';

/**
 * The directory that contains detcd's package.json, with a trailing slash. Use it to locate shipped files,
 * whether the code runs from source, compiled or bundled.
 */
export const packageRoot: URL = findPackageRoot(new URL('.', import.meta.url));

function findPackageRoot(folder: URL): URL {
  if (existsSync(new URL('package.json', folder))) return folder;
  const parent = new URL('..', folder);
  if (parent.href === folder.href) throw new Error(`no package.json above ${fileURLToPath(import.meta.url)}`);
  return findPackageRoot(parent);
}

/**
 * Starts one of this package's worker threads from its built bundle, because Node cannot run the sources in a
 * worker. Workers don't inherit the compile cache (see bin/detcd.mjs), so its path is passed in the
 * environment.
 */
export function startThread(
  thread: 'pool' | 'hash' | 'watchdog' | 'program',
  options: WorkerOptions = {},
): Worker {
  const cache = fileURLToPath(new URL('dist/compile_cache', packageRoot));
  return new Worker(new URL(`dist/program/${thread}_thread.js`, packageRoot), {
    ...options,
    env: { NODE_COMPILE_CACHE: cache, ...process.env },
  });
}
