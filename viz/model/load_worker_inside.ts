// Inlines the worker in the bundle, so that the standalone viewer needs no other file.
const workers = import.meta.glob<new () => Worker>('../worker/load_worker.ts', {
  query: '?worker&inline',
  import: 'default',
  eager: true,
});

/** The worker that reads trace files. It replaces the export of the same name in `load_worker_class.ts`. */
export const [LoadWorker] = Object.values(workers);
