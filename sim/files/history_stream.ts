/** Reads a history file as a stream of text, so that only its operations stay in memory. */
import { constants } from 'node:buffer';
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { UsageError } from '../base/usage_error.ts';
import { HistoryFormatError } from '../checkers/history/file_reading.ts';
import { failureReason, recordOpenedPath } from './errors.ts';
import { HistoryDecoder, requireTextStart } from './history_text.ts';
import { readOpened, standardInput } from './opened_file.ts';

/** Small enough to stay in the CPU cache. */
const blockBytes = 1 << 16;

/**
 * Calls `parse` with a file's text, in chunks of whole lines. The bytes of a pipe or of a gzipped file are
 * read at once, and only their text is streamed. Throws UsageError or HistoryFormatError.
 */
export function streamHistory<Result>(path: string, parse: (chunks: Iterable<string>) => Result): Result {
  const readAtOnce = (): Result => readOpened(path, (bytes) => parse(chunksOf(blocksOf(bytes))));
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
  const readBlock = (): Buffer => {
    const block = Buffer.allocUnsafe(blockBytes);
    const length = attempt(() => readSync(file, block));
    return block.subarray(0, length);
  };
  function* blocksFrom(first: Buffer): Generator<Buffer> {
    for (let block = first; block.length > 0; block = readBlock()) yield block;
  }
  try {
    const first = readBlock();
    const isGzipped = first[0] === 0x1f && first[1] === 0x8b;
    return isGzipped ? readAtOnce() : parse(chunksOf(blocksFrom(first)));
  } finally {
    closeSync(file);
  }
}

function* blocksOf(bytes: Buffer): Generator<Buffer> {
  for (let start = 0; start < bytes.length; start += blockBytes)
    yield bytes.subarray(start, start + blockBytes);
}

function* chunksOf(blocks: Iterable<Buffer>): Generator<string> {
  const decoder = new HistoryDecoder();
  /** The start of a line that has not ended yet. */
  let open: Buffer[] = [];
  let openBytes = 0;
  for (const block of blocks) {
    // A binary file may have no line break, so look at its start before waiting for one.
    if (open.length === 0) requireTextStart(block);
    const end = block.lastIndexOf('\n') + 1;
    if (openBytes + block.length > constants.MAX_STRING_LENGTH)
      throw new HistoryFormatError(decoder.line, 'a line of less than 512 MiB', 'a longer one');
    if (end > 0) {
      yield decoder.decode(Buffer.concat([...open, block.subarray(0, end)]));
      [open, openBytes] = [[], 0];
    }
    open.push(block.subarray(end));
    openBytes += block.length - end;
  }
  yield decoder.decode(Buffer.concat(open));
}
