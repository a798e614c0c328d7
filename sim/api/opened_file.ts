/**
 * The one way into files and directories that others may have written. Whatever is wrong with one ends a command with one line that names it:
 *
 *     it can't be opened, or is no whole gzip stream      told here
 *     it is not what it should be                         its reader says where, what was expected and what was found; here the name is added
 *     it is, and what was asked of it breaks all the same `brokenBy`: the command line tells whose file it was, and not a stack
 */
import { closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { unpackedBytesMax } from '../trace/outside.ts';
import { TraceFormatError } from '../trace/run_info.ts';
import { failureReason, noteOpened } from './errors.ts';
import { UsageError } from '../base/usage_error.ts';
import { msg } from '../base/message.ts';

/** The name under which a file is read from the standard input. */
export const standardInput = '-';

/** Reads a file, gzipped or not, and gives what `read` makes of its bytes. Every failure is a UsageError that names the file. */
export function readOpened<Result>(path: string, read: (bytes: Buffer) => Result): Result {
  noteOpened(path);
  let bytes: Buffer;
  try {
    bytes = readAll(path);
  } catch (error) {
    throw new UsageError(`${path}: can't read it: ${failureReason(error)}`);
  }
  try {
    return read(bytes[0] === 0x1f && bytes[1] === 0x8b ? gunzip(bytes) : bytes);
  } catch (error) {
    if (!isAboutFile(error)) throw error;
    throw new UsageError(`${path}: ${failureReason(error)}`);
  }
}

/** A pipe or a device may never end. No text can be longer than this. */
const streamBytesMax = 512 * 1024 * 1024;

function readAll(path: string): Buffer {
  const file = path === standardInput ? 0 : openSync(path, 'r');
  try {
    if (fstatSync(file).isFile()) return readFileSync(file);
    // Memory that nobody has written to costs nothing.
    const bytes = Buffer.allocUnsafe(streamBytesMax);
    for (let length = 0; length < bytes.length;) {
      const more = readMore(file, bytes, length);
      if (more === 0) return bytes.subarray(0, length);
      length += more;
    }
    throw new Error(`expected its end within ${streamBytesMax >> 20} MiB, found more`);
  } finally {
    if (file !== 0) closeSync(file);
  }
}

const pauseMs = 2;

/** Node makes the standard input non-blocking: a pipe whose writer is slower than we are is empty for now, and has not ended. */
function readMore(file: number, bytes: Buffer, from: number): number {
  for (;;) {
    try {
      return readSync(file, bytes, from, bytes.length - from, null);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs);
    }
  }
}

/** A reader's own error, or one of Node's, such as that of a text which is too long for it. */
function isAboutFile(error: unknown): boolean {
  return error instanceof Error && (/(Format|Intervention)Error$/.test(error.name) || 'code' in error);
}

/** Piece by piece, and no further than what the packed bytes are worth. */
function gunzip(packed: Uint8Array): Buffer {
  const maxOutputLength = unpackedBytesMax(packed.length);
  try {
    return gunzipSync(packed, { maxOutputLength });
  } catch (error) {
    const isTooMuch = (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE';
    const found = isTooMuch ? 'more' : failureReason(error);
    const expected = isTooMuch
      ? `at most ${maxOutputLength} bytes behind the packing`
      : 'a whole gzip stream';
    throw new TraceFormatError(
      msg('trace/damaged', 'damaged: expected {expected}, found {found}', { expected, found }),
    );
  }
}
