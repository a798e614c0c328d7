/** The errors of Node's native `fs` binding, with the same messages and fields. */
import { constants } from 'node:os';
import { getSystemErrorMap } from 'node:util';

/** A path as Node's `fs` passes it to the binding. */
export type NativePath = string | Uint8Array;

/** Decodes a path. Bytes that are not UTF-8 become U+FFFD. */
export const textOf = (path: NativePath): string =>
  typeof path === 'string' ? path : Buffer.from(path).toString();

const descriptions = getSystemErrorMap();

/** Creates the error of a failed system call: `ENOENT: no such file or directory, open '/data/x'`. */
export function fileError(
  code: keyof typeof constants.errno,
  syscall: string,
  ...paths: readonly NativePath[]
): NodeJS.ErrnoException {
  const errno = -constants.errno[code];
  const [path, dest] = paths.map(textOf);
  const quoted = [path, dest].flatMap((each) => (each === undefined ? [] : [` '${each}'`])).join(' ->');
  return Object.assign(
    new Error(`${code}: ${descriptions.get(errno)?.[1]}, ${syscall}${quoted}`),
    { errno, code, syscall },
    path === undefined ? {} : { path },
    dest === undefined ? {} : { dest },
  );
}

/** Returns the code of a failed system call. Throws any other error again, such as the process's `Exit`. */
export function codeOf(error: unknown): string {
  const { syscall, code } = error as NodeJS.ErrnoException;
  if (syscall === undefined || code === undefined) throw error;
  return code;
}

/** Returns the result of `call`, or undefined if a system call fails. */
export function orUndefined<Result>(call: () => Result): Result | undefined {
  try {
    return call();
  } catch (error) {
    codeOf(error);
    return undefined;
  }
}

/** Creates one of Node's errors that have a code but no errno, such as `ERR_OUT_OF_RANGE`. */
export function codedError(code: string, message: string, Type: new (text: string) => Error = Error): Error {
  return Object.assign(new Type(message), { code });
}
