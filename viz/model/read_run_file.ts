/**
 * Turns the bytes of a trace file into a `RunModel`. A worker does the parsing, to keep the viewer
 * responsive.
 */
import { type LoadMessage, type LoadRequest, type Progress, yieldToBrowser } from './load_protocol.ts';
import { LoadWorker } from './load_worker_class.ts';
import { modelOfColumns, type RunColumns, type RunModel } from './run_model.ts';
import { translated, translatedMessage } from './text.ts';
import { MessageError } from '../../sim/base/message.ts';

/** A load worker that `prepareReading` started ahead of time, or null if there is no unused one. */
let idle: Worker | null = null;

/**
 * Starts the load worker early, while the trace file is still being chosen or fetched. Starting it takes
 * about a tenth as long as reading a file.
 */
export function prepareReading(): void {
  idle ??= started();
}

/**
 * Reads a trace file, gzipped or not. Throws an Error with a user-facing message.
 *
 * If `refuse` is given and the file is large, the model is returned before the file's checksums and digest
 * are verified, because verification is a fifth of the work. If verification later fails, `refuse` is called
 * with the reason.
 */
export async function readRunFile(
  bytes: Uint8Array,
  progress: Progress,
  refuse?: (reason: string) => void,
): Promise<RunModel> {
  const model = modelOfColumns((await inWorker(bytes, progress, refuse)) ?? (await onPage(bytes, progress)));
  // Let the browser paint before the caller builds the page. Otherwise receiving the data and building the
  // DOM would form one long task.
  await yieldToBrowser();
  return model;
}

function started(): Worker | null {
  if (LoadWorker === undefined) return null;
  try {
    const worker = new LoadWorker();
    // On file:// pages, some browsers create a worker but never run it. Discard it, or a later request would
    // hang.
    worker.addEventListener('error', () => {
      if (idle === worker) idle = null;
    });
    return worker;
  } catch {
    return null;
  }
}

/** Reads a trace file in the load worker. Resolves to null if no worker can be started. */
function inWorker(
  bytes: Uint8Array,
  progress: Progress,
  refuse?: (reason: string) => void,
): Promise<RunColumns | null> {
  const worker = idle ?? started();
  idle = null;
  return new Promise((resolve, reject) => {
    if (worker === null) return resolve(null);
    let isRead = false;
    worker.addEventListener('message', ({ data }: MessageEvent<LoadMessage>) => {
      if (data.type === 'progress') progress(translated(data.status));
      else if (data.type === 'columns') {
        isRead = true;
        resolve(data.columns);
      } else if (isRead) refuse?.(translatedMessage(data.error));
      else reject(new MessageError(data.error));
    });
    worker.addEventListener('error', () => resolve(null));
    // Copy the bytes instead of transferring them. If the worker fails, the main thread needs them to parse
    // the file itself.
    worker.postMessage({ bytes, mayVerifyLate: refuse !== undefined } satisfies LoadRequest, []);
  });
}

async function onPage(bytes: Uint8Array, progress: Progress): Promise<RunColumns> {
  const { readOnPage } = await import('./read_on_page.ts');
  return readOnPage(bytes, progress);
}
