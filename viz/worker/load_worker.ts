/** Reads trace files beside the page, so that the page can paint and answer meanwhile. */
import { decodeColumns, looksLikeLines } from '../../sim/trace/codec.ts';
import { atOnce, columnsOf, trafficColumns, workColumns } from '../model/build_columns.ts';
import { buffersOf, type LoadMessage, type LoadRequest, unpack } from '../model/load_protocol.ts';
import type { RunColumns } from '../model/run_model.ts';
import { reasonOf } from '../model/text.ts';

const scope = self as unknown as DedicatedWorkerGlobalScope;

function post(message: LoadMessage, transfer: Transferable[] = []): void {
  scope.postMessage(message, transfer);
}

async function load({ bytes, part }: LoadRequest): Promise<void> {
  if (part !== 'work') post({ type: 'progress', words: 'unpacking' });
  const raw = await unpack(bytes);
  if (part !== 'work') post({ type: 'progress', words: 'reading' });
  const lines = looksLikeLines(raw);
  if (lines && part === 'work') return post({ type: 'columns', columns: {} });
  // Of two workers one verifies checksums and digest.
  const decoded = lines ? await readLines(raw) : decodeColumns(raw, part !== 'traffic');
  if (part !== 'work') post({ type: 'progress', words: 'linking events' });
  const columns = build(decoded, lines ? 'all' : part);
  post({ type: 'columns', columns }, buffersOf(columns));
}

function build(
  { info, columns }: ReturnType<typeof decodeColumns>,
  part: LoadRequest['part'],
): Partial<RunColumns> {
  if (part === 'all') return columnsOf(info, columns);
  return part === 'work' ? workColumns(info, columns) : atOnce(trafficColumns(info, columns));
}

/** The reader of JSON lines is fetched only for such a file. */
async function readLines(raw: Uint8Array): Promise<ReturnType<typeof decodeColumns>> {
  const { readJsonLines } = await import('../model/read_on_page.ts');
  return readJsonLines(raw);
}

scope.addEventListener('message', ({ data }: MessageEvent<LoadRequest>) => {
  load(data).catch((error: unknown) => {
    post({ type: 'error', text: reasonOf(error) });
  });
});
