/**
 * Cuts a history file into chunks of whole lines. Every thread that reads a part of it cuts at the same
 * bytes.
 */
import { constants } from 'node:buffer';
import { EventTable } from '../checkers/history/event_table.ts';
import { ByteCursor, newline } from '../checkers/history/history_bytes.ts';
import { MapScanner } from '../checkers/history/map_scanner.ts';
import { type ScannedSegment, SegmentWriter } from '../checkers/history/scanned_ahead.ts';

/** Small enough to stay in the CPU cache. */
export const defaultBlockBytes = 1 << 16;

/** Fills `into` from a position in the file, and returns the number of bytes, which is 0 at the end. */
export type ReadAt = (into: Buffer, position: number) => number;

/** The lines that end in one block of a file. The next chunk overwrites them. */
export interface Chunk {
  readonly position: number;
  /** Null for a line that is too long for a string. It is the last chunk. */
  readonly bytes: Buffer | null;
}

/** Yields the bytes from the position `start` up to `end`, or up to the end of the file. */
export function* chunksBetween(
  read: ReadAt,
  start: number,
  end: number,
  blockBytes: number,
): Generator<Chunk> {
  let buffer = Buffer.allocUnsafeSlow(2 * blockBytes);
  // The buffer starts at `position`, with `held` bytes of a line that has not ended yet.
  for (let position = start, held = 0, more = 1; more > 0;) {
    if (held + blockBytes > constants.MAX_STRING_LENGTH) return yield { position, bytes: null };
    if (held + blockBytes > buffer.length) buffer = Buffer.concat([buffer], 2 * buffer.length);
    const next = position + held;
    more = read(buffer.subarray(held, held + Math.min(blockBytes - (next % blockBytes), end - next)), next);
    const lastBreak = buffer.subarray(held, held + more).lastIndexOf(newline);
    const length = more === 0 ? held : lastBreak < 0 ? 0 : held + lastBreak + 1;
    held += more;
    if (length === 0) continue;
    yield { position, bytes: buffer.subarray(0, length) };
    buffer.copyWithin(0, length, held);
    position += length;
    held -= length;
  }
}

/**
 * Scans some chunks of a file of maps. Their bytes need not be valid, because the file's reader checks them.
 */
export function scanSegment(chunks: Iterable<Chunk>, isJson: boolean): ScannedSegment {
  let position = 0;
  const cursor = new ByteCursor(
    Iterator.from(chunks).map((chunk) => {
      ({ position } = chunk);
      return chunk.bytes ?? new Uint8Array();
    }),
  );
  const table = new EventTable(isJson);
  const scanner = new MapScanner(cursor, table, isJson);
  const writer = new SegmentWriter();
  while (cursor.hasMore()) scanner.scanAhead(position, writer);
  return writer.finish(table.values.toRows());
}
