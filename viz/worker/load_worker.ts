/** Reads one trace file beside the page, so that the page can paint and answer meanwhile; then it ends. */
import { decodeColumns, looksLikeLines } from '../../sim/trace/codec.ts';
import { columnsOf } from '../model/build_columns.ts';
import { buffersOf, type LoadMessage, type LoadRequest, unpack } from '../model/load_protocol.ts';
import { messageOfError } from '../../sim/base/message.ts';

const scope = self as unknown as DedicatedWorkerGlobalScope;

/** From here on verifying a file takes longer than a frame. */
const longBytesMin = 2_000_000;
/** By then the first picture is drawn, and needs the cores no longer. */
const verifiesAfterMs = 500;

function post(message: LoadMessage, transfer: Transferable[] = []): void {
  scope.postMessage(message, transfer);
}

async function load({ bytes, mayVerifyLate }: LoadRequest): Promise<void> {
  post({ type: 'progress', words: 'unpacking' });
  const raw = await unpack(bytes);
  post({ type: 'progress', words: 'reading' });
  if (looksLikeLines(raw)) {
    // This reader is fetched only for such a file.
    const { readJsonLines } = await import('../model/read_on_page.ts');
    return handOver(readJsonLines(raw));
  }
  if (!mayVerifyLate || raw.length < longBytesMin) return handOver(decodeColumns(raw));
  try {
    handOver(decodeColumns(raw, false));
    await new Promise((done) => setTimeout(done, verifiesAfterMs));
  } finally {
    // Also of a file that could not be read: its checksums tell best where the damage is.
    decodeColumns(raw);
  }
}

function handOver({ info, columns: trace }: ReturnType<typeof decodeColumns>): void {
  post({ type: 'progress', words: 'linking events' });
  const columns = columnsOf(info, trace);
  post({ type: 'columns', columns }, buffersOf(columns));
}

scope.addEventListener('message', ({ data }: MessageEvent<LoadRequest>) => {
  void load(data)
    .catch((error: unknown) => post({ type: 'error', error: messageOfError(error) }))
    .finally(() => scope.close());
});
