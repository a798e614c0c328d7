/** Reads a history file block by block, so that only its events stay in memory. */
import { constants, isUtf8 } from 'node:buffer';
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { UsageError } from '../base/usage_error.ts';
import { HistoryFormatError } from '../checkers/history/file_reading.ts';
import { newline } from '../checkers/history/history_bytes.ts';
import { failureReason, recordOpenedPath } from './errors.ts';
import { invalidUtf8, requireTextStart } from './history_text.ts';
import { readOpened, standardInput } from './opened_file.ts';

/** Small enough to stay in the CPU cache. */
const blockBytes = 1 << 16;

/**
 * Calls `parse` with a file's UTF-8, in chunks of whole lines, each of which the next may overwrite. A pipe
 * or a gzipped file is read at once. Throws UsageError or HistoryFormatError.
 */
export function streamHistory<Result>(path: string, parse: (chunks: Iterable<Uint8Array>) => Result): Result {
  const readAtOnce = (): Result =>
    readOpened(path, (bytes) =>
      parse(chunksOf((into, position) => bytes.copy(into, 0, Math.min(position, bytes.length)))),
    );
  const attempt = <Value>(call: () => Value): Value => {
    try {
      return call();
    } catch (error) {
      throw new UsageError(`${path}: can't read it: ${failureReason(error)}`);
    }
  };
  if (path === standardInput || !attempt(() => statSync(path)).isFile()) return readAtOnce();
  recordOpenedPath(path);
  const file = attempt(() => openSync(path, 'r'));
  const read: ReadAt = (into, position) => attempt(() => readSync(file, into, 0, into.length, position));
  try {
    const start = Buffer.alloc(2);
    read(start, 0);
    return start[0] === 0x1f && start[1] === 0x8b ? readAtOnce() : parse(chunksOf(read));
  } finally {
    closeSync(file);
  }
}

/** Fills `into` from a position in the file, and returns the number of bytes, which is 0 at the end. */
type ReadAt = (into: Buffer, position: number) => number;

function* chunksOf(read: ReadAt): Generator<Uint8Array> {
  let buffer = Buffer.allocUnsafeSlow(2 * blockBytes);
  // The buffer starts at `position`, with `held` bytes of a line that has not ended yet.
  for (let position = 0, held = 0, more = 1; more > 0;) {
    if (held + blockBytes > constants.MAX_STRING_LENGTH)
      throw new HistoryFormatError(lineAt(read, position), 'a line of less than 512 MiB', 'a longer one');
    if (held + blockBytes > buffer.length) buffer = Buffer.concat([buffer], 2 * buffer.length);
    more = read(buffer.subarray(held, held + blockBytes), position + held);
    // A binary file may have no line break, so look at its start before waiting for one.
    if (position + held === 0) requireTextStart(buffer.subarray(0, more));
    const lastBreak = buffer.subarray(held, held + more).lastIndexOf(newline);
    const end = more === 0 ? held : lastBreak < 0 ? 0 : held + lastBreak + 1;
    held += more;
    if (end === 0) continue;
    const chunk = buffer.subarray(0, end);
    if (!isUtf8(chunk)) throw invalidUtf8(chunk, lineAt(read, position));
    yield chunk;
    buffer.copyWithin(0, end, held);
    position += end;
    held -= end;
  }
}

/** Returns the line at a position. Only an error needs it, so it reads the file again. */
function lineAt(read: ReadAt, position: number): number {
  const block = Buffer.allocUnsafe(blockBytes);
  let line = 1;
  for (let start = 0; start < position; start += blockBytes) {
    const bytes = block.subarray(0, read(block.subarray(0, position - start), start));
    for (let at = bytes.indexOf(newline); at >= 0; at = bytes.indexOf(newline, at + 1)) line++;
  }
  return line;
}
