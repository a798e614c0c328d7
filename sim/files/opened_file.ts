/**
 * Reads untrusted input files. Every problem ends the command with one line that names the file:
 *
 * - This module reports a file that cannot be opened, or is not a complete gzip stream.
 * - The file's parser reports invalid contents, and this module adds the file name.
 * - If a file parses but later causes an error, `describeInputError` names the file instead of printing a
 *   stack.
 */
import { closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { decompressedBytesMax } from '../trace/untrusted_input.ts';
import { TraceFormatError } from '../trace/run_info.ts';
import { failureReason, recordOpenedPath } from './errors.ts';
import { UsageError } from '../base/usage_error.ts';
import { msg } from '../base/message.ts';

/** The file name that stands for standard input. */
export const standardInput = '-';

/**
 * Reads a file, decompresses it if it is gzipped, and returns `read(bytes)`. Throws UsageError naming the
 * file.
 */
export function readOpened<Result>(path: string, read: (bytes: Buffer) => Result): Result {
  recordOpenedPath(path);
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

/** The limit for a pipe or device, which may never end. No string can be longer than this. */
const streamBytesMax = 512 * 1024 * 1024;

function readAll(path: string): Buffer {
  const file = path === standardInput ? 0 : openSync(path, 'r');
  try {
    if (fstatSync(file).isFile()) return readFileSync(file);
    // The operating system commits these pages only when they are written.
    const bytes = Buffer.allocUnsafe(streamBytesMax);
    for (let length = 0; length < bytes.length;) {
      const more = readMore(file, bytes, length);
      if (more === 0) return bytes.subarray(0, length);
      length += more;
    }
    throw new Error(`expected at most ${streamBytesMax >> 20} MiB, found more`);
  } finally {
    if (file !== 0) closeSync(file);
  }
}

const pauseMs = 2;

/**
 * Reads more bytes, retrying on EAGAIN. Node makes stdin non-blocking, so a pipe with a slow writer can be
 * empty.
 */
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

/** Whether this is a parser's error, or one of Node's, such as ERR_STRING_TOO_LONG. */
function isAboutFile(error: unknown): boolean {
  return error instanceof Error && (error.name.endsWith('FormatError') || 'code' in error);
}

/** Decompresses with a size limit, as a defence against gzip bombs. */
function gunzip(compressed: Uint8Array): Buffer {
  const maxOutputLength = decompressedBytesMax(compressed.length);
  try {
    return gunzipSync(compressed, { maxOutputLength });
  } catch (error) {
    const isTooMuch = (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE';
    const found = isTooMuch ? 'more' : failureReason(error);
    const expected = isTooMuch
      ? `at most ${maxOutputLength} bytes after decompression`
      : 'a complete gzip stream';
    throw new TraceFormatError(
      msg('trace/damaged', 'damaged: expected {expected}, found {found}', { expected, found }),
    );
  }
}
