/** The paths and errors of Node's native `fs` binding. The errors have the same messages and fields. */
import { isUtf8 } from 'node:buffer';
import { getSystemErrorMap } from 'node:util';
import { errnos } from '../../javascript/linux_constants.ts';

/** A path as Node's `fs` passes it to the binding. */
export type NativePath = string | Uint8Array;

/** In a name that is not UTF-8, a byte from 0x80 is kept as this lone surrogate plus its value. */
const escapeBase = 0xdc00;

/** Decodes a path without loss. */
export function textOf(path: NativePath): string {
  if (typeof path === 'string') return path;
  const decode = (name: string): string => {
    const bytes = Buffer.from(name, 'latin1');
    if (isUtf8(bytes)) return bytes.toString();
    return String.fromCharCode(...Array.from(bytes, (byte) => (byte < 0x80 ? byte : escapeBase + byte)));
  };
  return Buffer.from(path).toString('latin1').split('/').map(decode).join('/');
}

/** Reverses `textOf`, and encodes the bytes as the `encoding` option asks. */
export function encodeName(
  path: string,
  encoding: BufferEncoding | 'buffer' | null | undefined,
): string | Buffer {
  // Latin-1 keeps the low byte of each escape.
  const encode = (name: string): string =>
    Buffer.from(name, /[\udc80-\udcff]/u.test(name) ? 'latin1' : 'utf8').toString('latin1');
  const bytes = Buffer.from(path.split('/').map(encode).join('/'), 'latin1');
  return encoding === 'buffer' ? bytes : bytes.toString(encoding || 'utf8');
}

const descriptions = getSystemErrorMap();

/** Creates the error of a failed system call: `ENOENT: no such file or directory, open '/data/x'`. */
export function fileError(
  code: keyof typeof errnos,
  syscall: string,
  ...paths: readonly NativePath[]
): NodeJS.ErrnoException {
  const errno = -errnos[code];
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
