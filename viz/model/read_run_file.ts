/**
 * From the bytes of a trace file to what the page draws. The work is done in workers, so that the page can paint meanwhile: one for a short
 * file; two for a long one on a machine with cores to spare, each of which reads it and derives half of the columns.
 */
import { type LoadMessage, type LoadRequest, type Progress, turn } from './load_protocol.ts';
import { LoadWorker } from './load_worker_class.ts';
import { modelOfColumns, type RunColumns, type RunModel } from './run_model.ts';
import { translated } from './text.ts';

/** Files above this are worth a second worker, which takes some milliseconds to start. */
const sharedBytesMin = 300_000;

/** Workers that nobody has asked for anything yet. */
const idle: Worker[] = [];
/** Each of two unpacks and decodes the whole file: on two cores, which the compiler and the page need too, one is as fast. */
const workersMax = (): number => (navigator.hardwareConcurrency > 2 ? 2 : 1);

/** Starts the workers while the file is still on its way, or being chosen: that takes as long as a tenth of the reading. */
export function prepareReading(): void {
  while (idle.length < workersMax()) {
    const worker = started();
    if (worker === null) return;
    idle.push(worker);
    // Some policies for file:// pages let a worker be made and not run: who asks it later would wait for ever.
    worker.addEventListener('error', () => {
      const at = idle.indexOf(worker);
      if (at >= 0) idle.splice(at, 1);
    });
  }
}

/** Reads a trace file, gzipped or not, in workers. Throws an Error whose message is for people. */
export async function readRunFile(bytes: Uint8Array, progress: Progress): Promise<RunModel> {
  const columns = (await inWorkers(bytes, progress)) ?? (await onPage(bytes, progress));
  // Taking the columns over is a piece of work of its own; building the page from them is the next.
  await turn();
  return modelOfColumns(columns);
}

/** Null where no worker can be started, as under some policies for file:// pages. */
async function inWorkers(bytes: Uint8Array, progress: Progress): Promise<RunColumns | null> {
  const isShared = bytes.length >= sharedBytesMin && workersMax() > 1;
  const parts = isShared ? (['work', 'traffic'] as const) : (['all'] as const);
  const workers = parts.map((part) => ({ part, worker: idle.pop() ?? started() }));
  try {
    const answers = workers.map(({ part, worker }) => ask(worker, { bytes, part }, progress));
    // The first one verifies, so it knows best what is wrong with a file.
    const columns = (await Promise.allSettled(answers)).map((answer) => {
      if (answer.status === 'rejected') throw answer.reason;
      return answer.value;
    });
    return columns.includes(null) ? null : (Object.assign({}, ...columns) as RunColumns);
  } finally {
    for (const { worker } of workers) worker?.terminate();
  }
}

function started(): Worker | null {
  if (LoadWorker === undefined) return null;
  try {
    return new LoadWorker();
  } catch {
    return null;
  }
}

function ask(
  worker: Worker | null,
  request: LoadRequest,
  progress: Progress,
): Promise<Partial<RunColumns> | null> {
  if (worker === null) return Promise.resolve(null);
  return new Promise((resolve, reject) => {
    worker.addEventListener('message', ({ data }: MessageEvent<LoadMessage>) => {
      if (data.type === 'progress') progress(translated(data.words));
      else if (data.type === 'columns') resolve(data.columns);
      else reject(new Error(data.text));
    });
    worker.addEventListener('error', () => resolve(null));
    // Copied, not handed over: the page needs the bytes if the worker fails.
    worker.postMessage(request, []);
  });
}

async function onPage(bytes: Uint8Array, progress: Progress): Promise<RunColumns> {
  const { readOnPage } = await import('./read_on_page.ts');
  return readOnPage(bytes, progress);
}
