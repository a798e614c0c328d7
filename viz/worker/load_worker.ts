/** A worker that parses one trace file off the main thread, and then exits. */
import { decodeColumns, looksLikeLines } from '../../sim/trace/codec.ts';
import { columnsOf } from '../model/build_columns.ts';
import { buffersOf, type LoadMessage, type LoadRequest, unpack } from '../model/load_protocol.ts';
import { messageOfError } from '../../sim/base/message.ts';

const scope = self as unknown as DedicatedWorkerGlobalScope;

/**
 * Verifying a file of at least this many bytes takes longer than one frame, so it may be postponed until the
 * run is displayed.
 */
const longBytesMin = 2_000_000;
/** Delay verification until the first frame has been drawn, so that the two do not compete for CPU. */
const verifiesAfterMs = 500;

function post(message: LoadMessage, transfer: Transferable[] = []): void {
  scope.postMessage(message, transfer);
}

async function load({ bytes, mayVerifyLate }: LoadRequest): Promise<void> {
  post({ type: 'progress', status: 'unpacking' });
  const raw = await unpack(bytes);
  post({ type: 'progress', status: 'reading' });
  if (looksLikeLines(raw)) {
    // Import the JSON Lines reader lazily, because most trace files do not need it.
    const { readJsonLines } = await import('../model/read_on_page.ts');
    return handOver(readJsonLines(raw));
  }
  if (!mayVerifyLate || raw.length < longBytesMin) return handOver(decodeColumns(raw));
  try {
    handOver(decodeColumns(raw, false));
    await new Promise((done) => setTimeout(done, verifiesAfterMs));
  } finally {
    // Decode again, this time verifying the checksums. Do so even if parsing failed, because a checksum error
    // locates the damage more precisely.
    decodeColumns(raw);
  }
}

function handOver({ info, columns: trace }: ReturnType<typeof decodeColumns>): void {
  post({ type: 'progress', status: 'linking events' });
  const columns = columnsOf(info, trace);
  post({ type: 'columns', columns }, buffersOf(columns));
}

scope.addEventListener('message', ({ data }: MessageEvent<LoadRequest>) => {
  void load(data)
    .catch((error: unknown) => post({ type: 'error', error: messageOfError(error) }))
    .finally(() => scope.close());
});
