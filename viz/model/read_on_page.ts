/**
 * Two rarely used ways to read a trace, loaded on demand: reading on the main thread when no worker is
 * available, and reading the JSON Lines format.
 */
import { decodeColumns, looksLikeLines } from '../../sim/trace/codec.ts';
import { JsonLinesReader } from '../../sim/trace/json_lines.ts';
import { buildColumns } from './build_columns.ts';
import { type Progress, unpack, yieldToBrowser } from './load_protocol.ts';
import type { RunColumns } from './run_model.ts';
import { t } from './text.ts';
import { columnsOfTrace } from './trace.ts';

/**
 * Reads a trace file on the main thread if no worker can start. Yields between steps so that the browser can
 * paint.
 */
export async function readOnPage(bytes: Uint8Array, progress: Progress): Promise<RunColumns> {
  progress(t`reading`);
  await yieldToBrowser();
  const raw = await unpack(bytes);
  const { info, columns } = looksLikeLines(raw) ? readJsonLines(raw) : decodeColumns(raw);
  progress(t`linking events`);
  const steps = buildColumns(info, columns);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await yieldToBrowser();
  }
}

/** Decode this many bytes at a time, because a string of the whole file would double the memory use. */
const pieceBytes = 1 << 22;
const newline = 0x0a;

/** Parses a trace in JSON Lines format. Throws TraceFormatError. */
export function readJsonLines(bytes: Uint8Array): ReturnType<typeof decodeColumns> {
  const reader = new JsonLinesReader();
  const utf8 = new TextDecoder();
  for (let start = 0; start < bytes.length;) {
    const end = endOfPiece(bytes, start);
    const text = utf8.decode(bytes.subarray(start, end));
    let from = 0;
    for (let to = text.indexOf('\n'); to >= 0; to = text.indexOf('\n', from)) {
      reader.take(text.slice(from, to));
      from = to + 1;
    }
    if (from < text.length) reader.take(text.slice(from));
    start = end;
  }
  const { info, trace } = reader.finish();
  return { info, columns: columnsOfTrace(trace) };
}

/** Returns the offset after the chunk's last complete line. A line longer than a chunk extends the chunk. */
function endOfPiece(bytes: Uint8Array, start: number): number {
  if (start + pieceBytes >= bytes.length) return bytes.length;
  const last = bytes.lastIndexOf(newline, start + pieceBytes);
  const end = last >= start ? last : bytes.indexOf(newline, start + pieceBytes);
  return end < 0 ? bytes.length : end + 1;
}
