/**
 * Turns the bytes of a history into text. Bytes that are not UTF-8 are an error: replacing them would make
 * different values equal. Browsers load this module, so it must not import from Node.
 */
import { countLineBreaks, HistoryFormatError } from '../checkers/history/file_reading.ts';
import { newline } from '../checkers/history/history_bytes.ts';

/** The first characters of a run's trace. */
export const traceStart = 'detcdtrc';

/** Describes a trace that was passed in place of a history. */
export const traceDescription = "a run's trace (`detcd run --history FILE` writes histories)";

/** Decodes the consecutive chunks of one history. */
export class HistoryDecoder {
  /** The line on which the next chunk starts. */
  private line = 1;
  private readonly decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
  private isFirst = true;

  /** Pass `isCut` if the chunk may end within a character. Throws HistoryFormatError. */
  decode(bytes: Uint8Array, isCut = false): string {
    if (this.isFirst) requireTextStart(bytes);
    this.isFirst &&= bytes.length === 0;
    try {
      const text = this.decoder.decode(bytes, { stream: isCut });
      this.line += countLineBreaks(text);
      return text;
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
      throw invalidUtf8(bytes, this.line);
    }
  }
}

/** Returns the error for a chunk that starts on `line` and is not UTF-8. */
export function invalidUtf8(bytes: Uint8Array, line: number): HistoryFormatError {
  return notUtf8(line + validLinesIn(bytes), 'binary data or another encoding');
}

function notUtf8(line: number, found: string): HistoryFormatError {
  return new HistoryFormatError(line, 'text', `${found}. The file is not UTF-8: convert it, as with iconv`);
}

/** Throws HistoryFormatError for a trace, and for UTF-16, which may be valid UTF-8 with many zeros. */
export function requireTextStart(bytes: Uint8Array): void {
  const start = String.fromCharCode(...bytes.subarray(0, traceStart.length));
  if (start === traceStart) throw new HistoryFormatError(1, 'a history', traceDescription);
  if (/^(?:\xff\xfe|\xfe\xff)/.test(start)) throw notUtf8(1, 'UTF-16');
  if (bytes[0] === 0 || bytes[1] === 0) throw notUtf8(1, 'binary data or UTF-16');
}

/** Counts the lines before the first invalid one. The chunk may start and end within a character. */
function validLinesIn(bytes: Uint8Array): number {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  let start = bytes.findIndex((byte) => byte >> 6 !== 0b10);
  for (let count = 0; start >= 0 && start < bytes.length; count++) {
    const end = bytes.indexOf(newline, start) + 1 || bytes.length;
    try {
      decoder.decode(bytes.subarray(start, end), { stream: true });
    } catch {
      return count;
    }
    start = end;
  }
  // The invalid sequence began in the previous chunk, or is the first byte of this one.
  return 0;
}
