/** From the bytes of a trace file to what the page draws. The work is done in a worker, so that the page can paint meanwhile. */
import { type LoadMessage, type LoadRequest, type Progress, turn } from './load_protocol.ts';
import { LoadWorker } from './load_worker_class.ts';
import { modelOfColumns, type RunColumns, type RunModel } from './run_model.ts';
import { translated, translatedMessage } from './text.ts';
import { MessageError } from '../../sim/base/message.ts';

/** A worker that nobody has asked for anything yet. */
let idle: Worker | null = null;

/** Starts the worker while the file is still on its way, or being chosen: that takes as long as a tenth of the reading. */
export function prepareReading(): void {
  idle ??= started();
}

/**
 * Reads a trace file, gzipped or not. Throws an Error whose message is for people.
 *
 * `refuse`: who gives it gets a long file before its checksums and its digest were verified, which is a fifth of the work, and is told a
 * second later if they are wrong.
 */
export async function readRunFile(
  bytes: Uint8Array,
  progress: Progress,
  refuse?: (reason: string) => void,
): Promise<RunModel> {
  const model = modelOfColumns((await inWorker(bytes, progress, refuse)) ?? (await onPage(bytes, progress)));
  // Taking the columns over is a piece of work of its own; building the page from them is the next.
  await turn();
  return model;
}

function started(): Worker | null {
  if (LoadWorker === undefined) return null;
  try {
    const worker = new LoadWorker();
    // Some policies for file:// pages let a worker be made and not run: who asks it later would wait for ever.
    worker.addEventListener('error', () => {
      if (idle === worker) idle = null;
    });
    return worker;
  } catch {
    return null;
  }
}

/** Null where no worker can be started. */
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
      if (data.type === 'progress') progress(translated(data.words));
      else if (data.type === 'columns') {
        isRead = true;
        resolve(data.columns);
      } else if (isRead) refuse?.(translatedMessage(data.error));
      else reject(new MessageError(data.error));
    });
    worker.addEventListener('error', () => resolve(null));
    // Copied, not handed over: the page needs the bytes if the worker fails.
    worker.postMessage({ bytes, mayVerifyLate: refuse !== undefined } satisfies LoadRequest, []);
  });
}

async function onPage(bytes: Uint8Array, progress: Progress): Promise<RunColumns> {
  const { readOnPage } = await import('./read_on_page.ts');
  return readOnPage(bytes, progress);
}
