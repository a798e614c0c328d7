/** Reads a history file block by block, so that only its events stay in memory. */
import { isUtf8 } from 'node:buffer';
import { closeSync, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { UsageError } from '../base/usage_error.ts';
import { HistoryFormatError } from '../checkers/history/file_reading.ts';
import { newline } from '../checkers/history/history_bytes.ts';
import type { ScanAhead } from '../checkers/history/scanned_ahead.ts';
import { failureReason, recordOpenedPath } from './errors.ts';
import { chunksBetween, defaultBlockBytes, type ReadAt } from './history_blocks.ts';
import { invalidUtf8, requireTextStart } from './history_text.ts';
import { readOpened, standardInput } from './opened_file.ts';
import { type Segments, startScanThreads } from './scan_threads.ts';

/** A reader of a file's UTF-8, which comes in chunks of whole lines, each of which the next may overwrite. */
type Parse<Result> = (chunks: Iterable<Uint8Array>, scanAhead: ScanAhead) => Result;

/**
 * Calls `parse` with a file. A pipe or a gzipped file is read at once, and on one thread. Throws UsageError
 * or HistoryFormatError.
 */
export function streamHistory<Result>(path: string, parse: Parse<Result>): Result {
  const readAtOnce = (): Result =>
    readOpened(path, (bytes) =>
      parseBlocks(
        (into, position) => bytes.copy(into, 0, Math.min(position, bytes.length)),
        parse,
        () => null,
      ),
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
    if (start[0] === 0x1f && start[1] === 0x8b) return readAtOnce();
    return parseBlocks(read, parse, (isJson) => startScanThreads(file, fstatSync(file).size, isJson));
  } finally {
    closeSync(file);
  }
}

/** Calls `parse` with the bytes that `read` returns, and with the segments that `startScans` may provide. */
export function parseBlocks<Result>(
  read: ReadAt,
  parse: Parse<Result>,
  startScans: (isJson: boolean) => Segments | null,
  blockBytes = defaultBlockBytes,
): Result {
  let segments = null as Segments | null;
  let current: { readonly position: number; readonly bytes: Uint8Array } | undefined;
  function* chunks(): Generator<Uint8Array> {
    // A binary file may have no line break, so look at its start before waiting for one.
    const start = Buffer.alloc(16);
    requireTextStart(start.subarray(0, read(start, 0)));
    for (const { position, bytes } of chunksBetween(read, 0, Infinity, blockBytes)) {
      if (bytes === null)
        throw new HistoryFormatError(lineAt(read, position), 'a line of less than 512 MiB', 'a longer one');
      if (!isUtf8(bytes)) throw invalidUtf8(bytes, lineAt(read, position));
      current = { position, bytes };
      yield bytes;
    }
  }
  const scanAhead: ScanAhead = (isJson) => {
    segments = startScans(isJson);
    return (chunk, at) => {
      // The first chunks reach the scanner as copies, after the format has been detected.
      if (chunk !== current?.bytes) return undefined;
      const segment = segments?.at(current.position + at);
      const run = segment?.runs.get(current.position + at);
      return segment && run && at + run.length <= chunk.length ? { ...run, segment } : undefined;
    };
  };
  try {
    return parse(chunks(), scanAhead);
  } finally {
    segments?.stop();
  }
}

/** Returns the line at a position. Only an error needs it, so it reads the file again. */
function lineAt(read: ReadAt, position: number): number {
  const block = Buffer.allocUnsafe(defaultBlockBytes);
  let line = 1;
  for (let start = 0; start < position; start += defaultBlockBytes) {
    const bytes = block.subarray(0, read(block.subarray(0, position - start), start));
    for (let at = bytes.indexOf(newline); at >= 0; at = bytes.indexOf(newline, at + 1)) line++;
  }
  return line;
}
