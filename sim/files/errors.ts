/** Messages for errors that come from the operating system or from a damaged file. */
import { UsageError } from '../base/usage_error.ts';

/** Returns a short description of an operating system error. */
export function failureReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code } = error as NodeJS.ErrnoException;
  const known: Readonly<Record<string, string>> = {
    ENOENT: 'no such file or directory',
    EACCES: 'permission denied',
    EEXIST: 'a file with that name already exists',
    ENOTDIR: 'a part of the path is not a directory',
    EISDIR: 'it is a directory',
    ENOSPC: 'no space left on the disk',
    EROFS: 'the file system is read-only',
    ERR_STRING_TOO_LONG: 'expected less than 512 MiB of text, found more',
    ERR_FS_FILE_TOO_LARGE: 'expected a file of less than 2 GiB, found more',
  };
  return (code === undefined ? undefined : known[code]) ?? error.message;
}

/** Returns the error for a failed write, with the operating system's error as its `cause`. */
export function writeError(problem: string, cause: unknown): UsageError {
  return Object.assign(new UsageError(`${problem}: ${failureReason(cause)}`), { cause });
}

/** Whether an error comes from the state of the host, such as a full disk, and not from a wrong path. */
export function isHostFailure(error: unknown): boolean {
  const { code = '' } = Object(error) as NodeJS.ErrnoException;
  return ['ENOSPC', 'EDQUOT', 'EFBIG', 'EROFS', 'EACCES', 'EPERM', 'EIO', 'EMFILE', 'ENOMEM'].includes(code);
}

// --- attributing unexpected errors to input files

const opened: string[] = [];

/** Records an input path for `describeInputError`. `readOpened` does this itself. */
export function recordOpenedPath(path: string): void {
  opened.push(path);
}

/**
 * Describes an unexpected error as a problem with the input files that were opened. Returns null if none was
 * opened, or if DETCD_STACK is set.
 */
export function describeInputError(error: Error): string | null {
  if (opened.length === 0 || process.env['DETCD_STACK'] !== undefined) return null;
  const files = [...new Set(opened)].join(', ');
  return `${files}: cannot process this input: ${error.message} (if detcd wrote it, this is a bug in detcd; set DETCD_STACK=1 for the stack trace)`;
}
