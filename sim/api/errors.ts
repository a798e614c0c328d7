/** Exit codes, and messages for errors that come from the operating system or from a damaged file. */

export const exitCodes = { passed: 0, violation: 1, usage: 2, undecided: 3 } as const;

/** Why the operating system refused, in words. */
export function failureReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code } = error as NodeJS.ErrnoException;
  const known: Readonly<Record<string, string>> = {
    ENOENT: 'no such file or directory',
    EACCES: 'permission denied',
    EEXIST: 'a file is in the way',
    ENOTDIR: 'a part of the path is a file',
    EISDIR: 'it is a directory',
    ENOSPC: 'no space left on the disk',
    EROFS: 'the file system is read-only',
    ERR_STRING_TOO_LONG: 'expected a text of less than 512 MiB, found more',
    ERR_FS_FILE_TOO_LARGE: 'expected a file of less than 2 GiB, found more',
  };
  return (code === undefined ? undefined : known[code]) ?? error.message;
}

// --- whose file it was

const opened: string[] = [];

/** Call for what is not read by `readOpened`, such as a member's directory. */
export function noteOpened(path: string): void {
  opened.push(path);
}

/** What to say of an error that nobody foresaw, if files of others were opened before; null if none was, or the stack is asked for. */
export function brokenBy(error: Error): string | null {
  if (opened.length === 0 || process.env['DETCD_STACK'] !== undefined) return null;
  const files = [...new Set(opened)].join(', ');
  return `${files}: can't go on with this: ${error.message} (if detcd wrote it, that is a fault of detcd; DETCD_STACK=1 shows where)`;
}
