/** The whole-file API that callback programs have on their machine's disk. */
import { fromBytes, fromText, toBytes, toText } from '../../../core/base/bytes.ts';
import { DiskError, type DiskErrorCode } from '../../../core/ports.ts';
import { describeValue } from '../../base/input.ts';
import { ProgramError } from '../../run/machines/datagrams.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { VirtualFile } from '../../world/disk/files.ts';
import { type EventLoop, ProgramPromise } from './event_loop.ts';

type Callback = (error: string | null) => unknown;

/**
 * The machine's files. A write is readable at once, but is certain to survive a power loss only after `sync`
 * has completed.
 *
 * A write never throws a disk error (EIO or ENOSPC). The file's next `sync` reports it, and until then,
 * appends to that file are dropped and reads of it throw. After a failed sync the file's contents are
 * unknown, so a careful program stops serving.
 *
 * Methods throw ProgramError for a name that contains "/", and `truncate`, `rename` and `sync` also for a
 * missing file.
 */
export interface Files {
  /** Returns the whole file, or null if it does not exist. A disk error is thrown, with its `code`. */
  readonly read: (path: string) => Uint8Array | null;
  /** Like `read`, but decodes UTF-8. */
  readonly readText: (path: string) => string | null;
  /**
   * Replaces the file's contents. A crash may leave a partial write. For an atomic update, write a temporary
   * file, sync it and `rename` it.
   */
  readonly write: (path: string, content: Uint8Array | string) => void;
  /** Appends to a file. The write is not durable until it is synced. */
  readonly append: (path: string, content: Uint8Array | string) => void;
  /** Cuts a file to this size, or extends it with zeros. The change is not durable until it is synced. */
  readonly truncate: (path: string, sizeBytes: number) => void;
  /** Renames a file. */
  readonly rename: (from: string, to: string) => void;
  /** Deletes a file. */
  readonly remove: (path: string) => void;
  /** Returns the paths of all files, sorted. */
  readonly list: () => readonly string[];
  /**
   * Makes a file's contents, and the names of all files, durable. Calls back with null or an error code.
   * Without a callback it returns a promise, which rejects with an error that has the code in `code`.
   */
  readonly sync: {
    (path: string, then: (error: string | null) => unknown): void;
    (path: string): Promise<void>;
  };
}

function bytesOf(content: Uint8Array | string): Uint8Array {
  if (typeof content === 'string') return toBytes(fromText(content));
  if (ArrayBuffer.isView(content)) return content;
  throw new ProgramError(
    `expected a string or bytes as file contents, got a value of type ${typeof content}`,
  );
}

function checkFileName(method: string, path: unknown): void {
  if (typeof path !== 'string' || path.includes('/') || ['', '.', '..'].includes(path))
    throw new ProgramError(
      `disk.${method}: expected a file name without "/", found ${describeValue(path)}. A callback program's disk has no directories.`,
    );
}

function syncError(code: string, path: string, { stack = '' }: Error): Error {
  const error = new Error(`${code}: cannot sync ${path}`);
  return Object.assign(error, { code, stack: stack.replace(/.*/, () => String(error)) });
}

/** Returns the files of a process's machine. */
export function filesOf(host: ProcessHost, loop: EventLoop): Files {
  const { disk } = host.machine;
  /** The files to which a write of this process has failed, until it has been told so. */
  const failures = new Map<VirtualFile | null, DiskErrorCode>();
  const store = (path: string, offsetBytes: number, bytes: Uint8Array): void => {
    const error = disk.write(path, offsetBytes, bytes);
    if (error === null) failures.delete(disk.fileAt(path));
    else failures.set(disk.fileAt(path), error);
  };
  const checkName = (method: string, path: string): void => {
    host.checkRunning();
    checkFileName(method, path);
  };
  const checkExists = (method: string, path: string): void => {
    checkName(method, path);
    if (disk.sizeBytes(path) < 0)
      throw new ProgramError(`disk.${method}: there is no file ${describeValue(path)}.`);
  };
  const read = (path: string): Uint8Array | null => {
    checkName('read', path);
    const failure = failures.get(disk.fileAt(path));
    if (failure === 'EIO') disk.noteIoError();
    if (failure !== undefined) throw new DiskError(failure, path, 'write');
    const size = disk.sizeBytes(path);
    return size < 0 ? null : disk.read(path, 0, size);
  };
  function sync(path: string, then: Callback): void;
  function sync(path: string): Promise<void>;
  function sync(path: string, then?: Callback): Promise<void> | void {
    if (then === undefined) {
      const { promise, resolve, reject } = ProgramPromise.withResolvers<void>();
      // An error that is created later would not have the caller's line.
      const origin = new Error();
      sync(path, (code) => (code === null ? resolve() : reject(syncError(code, path, origin))));
      return promise;
    }
    checkExists('sync', path);
    // Wait for both the file sync and the directory sync, which may complete in either order.
    let failed: string | null = null;
    let left = 2;
    const file = disk.fileAt(path);
    const finish = loop.context.bind(then);
    const done: Callback = (error) => {
      failed ??= error;
      if (--left > 0) return;
      if (failed !== null) failures.delete(file);
      if (failed === 'EIO') disk.noteIoError();
      host.boundary('synced', path);
      loop.run(() => finish(failed));
    };
    disk.sync(path, host.token(done));
    disk.syncDirectory('', host.token(done));
    host.boundary('sync', path);
  }
  return {
    read,
    readText(path) {
      const bytes = read(path);
      return bytes === null ? null : toText(fromBytes(bytes));
    },
    write(path, content) {
      checkName('write', path);
      const bytes = bytesOf(content);
      if (disk.sizeBytes(path) > bytes.length) {
        disk.truncate(path, bytes.length);
        host.boundary('truncate', path);
      }
      store(path, 0, bytes);
      host.boundary('write', path);
    },
    append(path, content) {
      checkName('append', path);
      const [file, bytes] = [disk.fileAt(path), bytesOf(content)];
      const failure = failures.get(file);
      // These bytes would follow a gap that the program knows nothing of.
      if (file !== null && failure !== undefined) file.writeError = failure;
      else store(path, file?.size ?? 0, bytes);
      host.boundary('write', path);
    },
    truncate(path, sizeBytes) {
      checkExists('truncate', path);
      if (!Number.isSafeInteger(sizeBytes) || sizeBytes < 0)
        throw new ProgramError(`disk.truncate: expected a size in bytes, found ${describeValue(sizeBytes)}.`);
      disk.truncate(path, sizeBytes);
      host.boundary('truncate', path);
    },
    rename(from, to) {
      checkExists('rename', from);
      checkName('rename', to);
      disk.rename(from, to);
      host.boundary('rename', to);
    },
    remove(path) {
      checkName('remove', path);
      disk.remove(path);
      host.boundary('remove', path);
    },
    list: () => disk.list(''),
    sync,
  };
}
