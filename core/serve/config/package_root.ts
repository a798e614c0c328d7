import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Worker, type WorkerOptions } from 'node:worker_threads';

/**
 * The folder of detcd's package.json, ending in a slash: files that are delivered beside the code are found from there, whether the
 * code runs from its sources, compiled, or bundled.
 */
export const packageRoot: URL = above(new URL('.', import.meta.url));

function above(folder: URL): URL {
  if (existsSync(new URL('package.json', folder))) return folder;
  const parent = new URL('..', folder);
  if (parent.href === folder.href) throw new Error(`no package.json above ${fileURLToPath(import.meta.url)}`);
  return above(parent);
}

/**
 * Starts a thread of this package. Node can't run the sources in one, so it runs the bundled file that the build made. Its environment says
 * where the program's compile cache is (see bin/detcd.mjs): threads don't hear of it otherwise.
 */
export function startThread(
  thread: 'swarm' | 'shrink' | 'hash' | 'watchdog' | 'program',
  options: WorkerOptions = {},
): Worker {
  const cache = fileURLToPath(new URL('dist/compile_cache', packageRoot));
  return new Worker(new URL(`dist/program/${thread}_thread.js`, packageRoot), {
    ...options,
    env: { NODE_COMPILE_CACHE: cache, ...process.env },
  });
}
