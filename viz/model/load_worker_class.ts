// The standalone build replaces this module with `load_worker_inside.ts`, because it cannot fetch a worker
// file.
const workers = import.meta.glob<new () => Worker>('../worker/load_worker.ts', {
  query: '?worker',
  import: 'default',
  eager: true,
});

/** The worker that reads trace files; undefined in a build without it. */
export const [LoadWorker] = Object.values(workers);
