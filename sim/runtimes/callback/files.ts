/** The whole-file API that callback programs have on their machine's disk. */
import { fromBytes, fromText, toBytes, toText } from '../../../core/base/bytes.ts';
import type { Disk, Token } from '../../../core/ports.ts';
import { describeValue } from '../../base/input.ts';
import { ProgramError } from '../../run/datagrams.ts';

type Callback = (error: string | null) => void;

/**
 * The machine's files. What is written can be read at once, and survives a loss of power only once a sync has called back. Syncs can fail: then it
 * is not known what the disk holds, and a careful program serves nothing more.
 */
export interface Files {
  /** All of a file; null if there is none. */
  readonly read: (path: string) => Uint8Array | null;
  /** The same as text (UTF-8). */
  readonly readText: (path: string) => string | null;
  /** Replaces all of it. A crash may leave any part: write beside it, sync, and `rename` where it has to be all or nothing. */
  readonly write: (path: string, content: Uint8Array | string) => void;
  readonly append: (path: string, content: Uint8Array | string) => void;
  readonly rename: (from: string, to: string) => void;
  readonly remove: (path: string) => void;
  readonly list: () => readonly string[];
  /** Makes a file, its name included, durable. `error` is null, or why it could not. */
  readonly sync: (path: string, then: (error: string | null) => void) => void;
}

function bytesOf(content: Uint8Array | string): Uint8Array {
  if (typeof content === 'string') return toBytes(fromText(content));
  if (ArrayBuffer.isView(content)) return content;
  throw new ProgramError(`a file takes text or bytes, got a value of type ${typeof content}`);
}

function checkName(method: string, path: unknown): void {
  if (typeof path !== 'string' || path.includes('/') || ['', '.', '..'].includes(path))
    throw new ProgramError(
      `disk.${method}: expected a file name without "/", found ${describeValue(path)}. A callback program's disk has no directories.`,
    );
}

export function filesOn(disk: Disk, callback: (then: Callback) => Token): Files {
  const checkExists = (method: string, path: string): void => {
    checkName(method, path);
    if (disk.sizeBytes(path) < 0)
      throw new ProgramError(`disk.${method}: there is no file ${describeValue(path)}.`);
  };
  const read = (path: string): Uint8Array | null => {
    checkName('read', path);
    const size = disk.sizeBytes(path);
    return size < 0 ? null : disk.read(path, 0, size);
  };
  return {
    read,
    readText(path) {
      const bytes = read(path);
      return bytes === null ? null : toText(fromBytes(bytes));
    },
    write(path, content) {
      checkName('write', path);
      const bytes = bytesOf(content);
      if (disk.sizeBytes(path) > bytes.length) disk.truncate(path, bytes.length);
      disk.write(path, 0, bytes);
    },
    append(path, content) {
      checkName('append', path);
      disk.write(path, Math.max(0, disk.sizeBytes(path)), bytesOf(content));
    },
    rename(from, to) {
      checkExists('rename', from);
      checkName('rename', to);
      disk.rename(from, to);
    },
    remove(path) {
      checkName('remove', path);
      disk.remove(path);
    },
    list: () => disk.list(''),
    sync(path, then) {
      checkExists('sync', path);
      // Its bytes and its name, whichever is done first.
      let failed: string | null = null;
      let left = 2;
      const done: Callback = (error) => {
        failed ??= error;
        return --left === 0 ? then(failed) : undefined;
      };
      disk.sync(path, callback(done));
      disk.syncDirectory('', callback(done));
    },
  };
}
