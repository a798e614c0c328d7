/** Turns the files that users write into text. */
import { UsageError } from '../base/usage_error.ts';
import { hostFiles } from './inputs.ts';

const utf8 = new TextDecoder('utf-8', { fatal: true });

/** Decodes a file, without its byte order mark. Throws UsageError naming `path` if it is not UTF-8. */
export function decodeText(bytes: Uint8Array, path: string): string {
  try {
    return utf8.decode(bytes);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    throw new UsageError(`${path}: the file is not UTF-8. Save it with the encoding UTF-8.`);
  }
}

/** Reads a file as an input of the run (inputs.ts), and decodes it with `decodeText`. */
export function readText(path: string): string {
  return decodeText(hostFiles.bytes(path), path);
}
