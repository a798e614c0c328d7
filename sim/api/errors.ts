/**
 * A person's mistakes, in sentences: what was expected, what was found, and which name may have been meant. They are shown without a stack,
 * and the exit code is 2.
 */

/** A mistake of the person at the keyboard: its message is shown without a stack, and the exit code is 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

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

/** For whoever gave a name that there is not: the one that may have been meant, else `otherwise`. */
export function hintFor(given: string, names: readonly string[], otherwise: string): string {
  const near = nearName(given, names);
  return near === undefined ? otherwise : `Did you mean ${near}?`;
}

/** The name that a person may have meant: one that begins with the given text or has it in it, else one that differs in few letters. */
export function nearName(given: string, names: readonly string[]): string | undefined {
  if (given === '') return undefined;
  const within = names.find((name) => name.startsWith(given)) ?? names.find((name) => name.includes(given));
  if (within !== undefined) return within;
  const most = Math.min(3, Math.floor(given.length / 3));
  const near = names.map((name) => ({ name, changes: changesBetween(given, name) }));
  return near.filter(({ changes }) => changes <= most).sort((a, b) => a.changes - b.changes)[0]?.name;
}

/** How many letters must be put in, left out, replaced, or exchanged with their neighbour (the optimal string alignment distance). */
function changesBetween(a: string, b: string): number {
  let [beforeLast, last]: [number[], number[]] = [[], Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSame = a[i - 1] === b[j - 1];
      const at = (from: readonly number[], column: number): number => from[column] as number;
      let fewest = Math.min(at(last, j) + 1, at(row, j - 1) + 1, at(last, j - 1) + (isSame ? 0 : 1));
      const isExchange = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      if (isExchange) fewest = Math.min(fewest, at(beforeLast, j - 2) + 1);
      row.push(fewest);
    }
    [beforeLast, last] = [last, row];
  }
  return last[b.length] as number;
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
