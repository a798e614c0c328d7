import { Worker, type WorkerOptions } from 'node:worker_threads';
import { folderInCache } from './cache_folder.ts';
import { packageRoot } from './package_root.ts';

/**
 * Starts one of this package's worker threads from its built bundle, because Node cannot run the sources in a
 * worker. Workers don't inherit the compile cache (see cli/compile_cache_main.ts), so its path is passed in
 * the environment. `options.env` adds to the process's environment.
 */
export function startThread(
  name: 'pool' | 'experiments' | 'hash' | 'watchdog' | 'program' | 'view' | 'scan',
  options: Omit<WorkerOptions, 'env'> & { readonly env?: Readonly<Record<string, string>> } = {},
): Worker {
  const cache = folderInCache('compile');
  return new Worker(new URL(`dist/program/${name}_thread.js`, packageRoot), {
    ...options,
    env: { ...(cache && { NODE_COMPILE_CACHE: cache }), ...process.env, ...options.env },
  });
}
