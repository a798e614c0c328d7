import { reasonOf } from '../../core/serve/config/errors.ts';

/** etcdctl's exit codes. */
export const ctlExit = {
  success: 0,
  error: 1,
  badConnection: 2,
  invalidInput: 3,
  badFeature: 4,
  interrupted: 5,
  io: 5,
  badArgs: 128,
} as const;

/**
 * Ends a command with an exit code. The message is printed to stderr after "Error: ". An empty message prints
 * nothing.
 */
export class CtlFailure extends Error {
  override readonly name = 'CtlFailure';
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function badArgs(message: string): CtlFailure {
  return new CtlFailure(ctlExit.badArgs, message);
}

const errnoMessages: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EEXIST: 'file exists',
  EISDIR: 'is a directory',
  ENOTDIR: 'not a directory',
  ENOSPC: 'no space left on device',
};

/** Formats a file error as Go does: `open PATH: no such file or directory`. */
export function fileReason(operation: string, path: string, error: unknown): string {
  const code = (error as NodeJS.ErrnoException | null)?.code ?? '';
  return `${operation} ${path}: ${errnoMessages[code] ?? (code === '' ? reasonOf(error) : code)}`;
}
