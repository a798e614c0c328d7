/** The flags of open(2). Every runtime uses the numbers of Linux on x86-64. */
import { sectorBytes } from '../../../core/limits.ts';
import { FileError } from './inodes.ts';

export const OpenFlag = {
  readOnly: 0,
  writeOnly: 1,
  readWrite: 2,
  accessMode: 3,
  create: 0o100,
  exclusive: 0o200,
  truncate: 0o1000,
  append: 0o2000,
  nonBlocking: 0o4000,
  dataSync: 0o10000,
  direct: 0o40000,
  directory: 0o200000,
  noFollow: 0o400000,
  closeOnExec: 0o2000000,
  /** The bit that O_SYNC adds to O_DSYNC. */
  metadataSync: 0o4000000,
  pathOnly: 0o10000000,
  /** The bit that O_TMPFILE adds to O_DIRECTORY. */
  temporary: 0o20000000,
} as const;

/** The flags of open(2). All default to false. */
export interface OpenOptions {
  /** Allows reads. */
  readonly read?: boolean;
  /** Allows writes. */
  readonly write?: boolean;
  /** Makes every write go to the end of the file (O_APPEND). */
  readonly append?: boolean;
  /** Creates the file if it does not exist (O_CREAT). */
  readonly create?: boolean;
  /** With `create`, fails if the file exists (O_EXCL). */
  readonly exclusive?: boolean;
  /** Empties the file (O_TRUNC). */
  readonly truncate?: boolean;
  /** Fails unless the path names a directory (O_DIRECTORY). */
  readonly directory?: boolean;
  /** Fails if the last component is a symbolic link (O_NOFOLLOW). */
  readonly noFollow?: boolean;
  /** Gives a descriptor that only names its file, and cannot be synced (O_PATH). */
  readonly pathOnly?: boolean;
  /** Makes a sync of the kind `write` include all metadata, as O_SYNC does and O_DSYNC does not. */
  readonly metadataSync?: boolean;
  /** The permissions of a new file, with the umask applied (default 0o644). */
  readonly mode?: number;
}

/** Decodes the flags. `mode` has the umask applied. */
export function openOptionsOf(flags: number, mode: number): OpenOptions {
  const has = (flag: number): boolean => (flags & flag) !== 0;
  const lookup = { directory: has(OpenFlag.directory), noFollow: has(OpenFlag.noFollow) };
  if (has(OpenFlag.pathOnly)) return { ...lookup, pathOnly: true };
  return {
    ...lookup,
    read: (flags & OpenFlag.accessMode) !== OpenFlag.writeOnly,
    write: (flags & OpenFlag.accessMode) !== OpenFlag.readOnly,
    append: has(OpenFlag.append),
    create: has(OpenFlag.create),
    exclusive: has(OpenFlag.exclusive),
    truncate: has(OpenFlag.truncate),
    metadataSync: has(OpenFlag.metadataSync),
    mode,
  };
}

/** Whether the runtime must follow each write with a sync of the kind `write` (O_SYNC and O_DSYNC). */
export const syncsWrites = (flags: number): boolean =>
  (flags & (OpenFlag.dataSync | OpenFlag.metadataSync)) !== 0;

/** With O_DIRECT, throws EINVAL unless a transfer's address, length or offset is a multiple of a sector. */
export function requireAligned(flags: number, bytes: number, syscall: string): void {
  if ((flags & OpenFlag.direct) !== 0 && bytes % sectorBytes !== 0) throw new FileError('EINVAL', syscall);
}
