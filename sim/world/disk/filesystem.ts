/**
 * A POSIX-like filesystem on a machine's disk, optionally over a read-only lower layer.
 *
 *     the lower layer     visible until a process writes to a file, which first copies it to the disk
 *     /tmp, /data, ...    empty at first
 *
 * A write is visible at once and outlives the process. It survives a power loss only after a sync. As on
 * ext4, syncing a file also makes its current name durable, but a later rename needs a sync of the directory.
 *
 * Paths are absolute and normalized. Every failure is a FileError.
 */
import { compareStrings } from '../../../core/base/bytes.ts';
import { DiskError, type DiskErrorCode, type Token } from '../../../core/ports.ts';
import type { SyncCompletion, VirtualDisk } from './disk.ts';
import type { BoundaryKind } from '../boundaries.ts';
import { epochNs } from '../time.ts';

/** The errno of a failed call. */
export type FileErrorCode =
  DiskErrorCode | 'EBADF' | 'EEXIST' | 'EINVAL' | 'EISDIR' | 'ENOTDIR' | 'ENOTEMPTY' | 'EROFS';

/** The error that a failed filesystem call throws. */
export class FileError extends Error {
  /** Always `FileError`. */
  override readonly name = 'FileError';
  /** The POSIX error code, such as `ENOENT`. */
  readonly code: FileErrorCode;
  /** The system call that failed, such as `open`. */
  readonly syscall: string;
  /** The path that the call was given, if any. */
  readonly path: string | undefined;

  constructor(code: FileErrorCode, syscall: string, path?: string) {
    super(`${code}: ${syscall} ${path ?? ''}`.trim());
    this.code = code;
    this.syscall = syscall;
    this.path = path;
  }
}

/** A file or a directory. */
export interface FileEntry {
  /** False for a regular file. */
  readonly isDirectory: boolean;
  /** The size in bytes. */
  readonly size: number;
}

/** File metadata. It is stored and reported, but permissions are never enforced. */
export interface FileAttributes {
  /** The inode number. */
  ino: number;
  /** The POSIX mode bits. */
  mode: number;
  /** The time of the last modification, in milliseconds since the epoch. */
  mtimeMs: number;
}

/**
 * Read-only files that are visible beneath a machine's own files, as in an overlay filesystem. The user's
 * project directory is an example.
 */
export interface LowerLayer {
  find(path: string): FileEntry | null;
  /** Returns the names in a directory. It is called only for a directory that exists. */
  list(path: string): readonly string[];
  /** Returns a file's contents. It is called only for a file that exists. */
  read(path: string): Uint8Array;
}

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
  /** The permissions of a new file (default 0o644). */
  readonly mode?: number | undefined;
}

/**
 * What a filesystem needs from the process that uses it. Each `cause` is the id of the trace event that
 * caused the callback.
 */
export interface FileSystemOwner {
  readonly machine: {
    readonly disk: VirtualDisk;
    readonly cause: number;
    registerCallback(callback: (error: DiskErrorCode | null, cause: number) => void): Token;
    onSyncComplete(completion: SyncCompletion, cause: number): void;
  };
  wallNs(): bigint;
  boundary(kind: BoundaryKind, path: string): void;
  post(callback: () => unknown, delayNs: number, cause: number): void;
}

interface OpenFile extends OpenOptions {
  path: string;
  position: number;
}

/** The file metadata that all processes of a machine share. */
interface Inodes {
  readonly attributes: Map<string, FileAttributes>;
  count: number;
}

const inodesByDisk = new WeakMap<VirtualDisk, Inodes>();
const standardDirectories = '/app /data /etc /home /run /tmp /var /var/lib /var/log /var/run /var/tmp'.split(
  ' ',
);
/**
 * A file that is unlinked while it is open moves to a hidden name with this prefix, so that its descriptors
 * keep working.
 */
const orphanPrefix = '/.orphan-';
const directory: FileEntry = { isDirectory: true, size: 4096 };

const parentOf = (path: string): string => path.slice(0, Math.max(1, path.lastIndexOf('/')));
const toMs = (ns: bigint): number => Number(ns / 1_000_000n);

/** Whether `path` is `ancestor` or lies beneath it. */
export const isWithin = (path: string, ancestor: string): boolean =>
  path === ancestor || path.startsWith(`${ancestor}/`);

/**
 * One process's view of its machine's files.
 *
 * @example
 * import type { ProcessHost } from 'detcd';
 *
 * export function appendDurably(host: ProcessHost, bytes: Uint8Array): void {
 *   const descriptor = host.files.open('/data/log', { write: true, create: true, append: true });
 *   host.files.write(descriptor, bytes);
 *   host.files.sync('/data/log', (error) => host.log(error ?? 'durable'));
 * }
 */
export class FileSystem {
  /** @internal */
  lower: LowerLayer | null = null;
  /**
   * Callbacks for watching files. Each is called synchronously after every change that this process makes.
   */
  readonly watchers = new Set<(event: 'rename' | 'change', path: string) => void>();
  private readonly owner: FileSystemOwner;
  private readonly disk: VirtualDisk;
  private readonly inodes: Inodes;
  private readonly openFiles = new Map<number, OpenFile>();
  private lastDescriptor = 16;

  /** @internal */
  constructor(owner: FileSystemOwner) {
    this.owner = owner;
    this.disk = owner.machine.disk;
    this.inodes = inodesByDisk.get(this.disk) ?? { attributes: new Map(), count: 0 };
    inodesByDisk.set(this.disk, this.inodes);
  }

  // --- Looking up, creating, removing and renaming files and directories

  /** Returns the type and size of the file or directory at `path`, or null if it does not exist. */
  find(path: string): FileEntry | null {
    const size = this.disk.sizeBytes(path.slice(1));
    if (size >= 0) return { isDirectory: false, size };
    if (this.disk.isDirectory(path.slice(1)) || standardDirectories.includes(path)) return directory;
    const entry = this.lower?.find(path) ?? null;
    return entry?.isDirectory === true ? directory : entry;
  }

  /** Like `find`, but throws a FileError for `syscall` if the path does not exist or has the wrong type. */
  require(path: string, syscall: string, isDirectory?: boolean): FileEntry {
    const entry = this.find(path);
    if (entry === null)
      throw new FileError(
        this.find(parentOf(path))?.isDirectory === false ? 'ENOTDIR' : 'ENOENT',
        syscall,
        path,
      );
    if (isDirectory === !entry.isDirectory)
      throw new FileError(isDirectory ? 'ENOTDIR' : 'EISDIR', syscall, path);
    return entry;
  }

  /** Returns the type, size and attributes of a path. Throws FileError if it does not exist. */
  stat(path: string): FileEntry & FileAttributes {
    return { ...this.require(path, 'stat'), ...this.attributesOf(path) };
  }

  /** Changes the given attributes of a file or directory. */
  setAttributes(path: string, attributes: Partial<Omit<FileAttributes, 'ino'>>): void {
    this.require(path, 'access');
    Object.assign(this.attributesOf(path), attributes);
  }

  /** Returns the names in a directory, sorted. */
  list(path: string): string[] {
    this.require(path, 'scandir', true);
    const names = new Set([
      ...this.disk.list(path.slice(1)).filter((name) => !`${path}${name}`.startsWith(orphanPrefix)),
      ...standardDirectories
        .filter((each) => parentOf(each) === path)
        .map((each) => each.slice(each.lastIndexOf('/') + 1)),
      ...(this.lower?.find(path)?.isDirectory === true ? this.lower.list(path) : []),
    ]);
    return [...names].sort(compareStrings);
  }

  /** Creates one directory. Throws FileError if it exists or its parent does not. */
  makeDirectory(path: string): void {
    this.create(path, true, 'mkdir');
  }

  /**
   * Creates a directory and any missing parents, like `mkdir -p`. Returns the first directory that it
   * created, or null if the directory already exists.
   */
  makeDirectories(path: string): string | null {
    if (this.find(path)?.isDirectory === true) return null;
    const first = this.find(parentOf(path)) === null ? this.makeDirectories(parentOf(path)) : path;
    this.makeDirectory(path);
    return first;
  }

  /** Deletes a file, or an empty directory if `isDirectory` is true. Throws FileError otherwise. */
  remove(path: string, isDirectory = false): void {
    const syscall = isDirectory ? 'rmdir' : 'unlink';
    this.requireRemovable(path, syscall);
    this.prepareUnlink(path, syscall, isDirectory);
    this.disk.remove(path.slice(1));
    this.notify('rename', path);
    this.owner.boundary('remove', path);
  }

  /** Moves a file or directory. Throws FileError if `from` does not exist. */
  rename(from: string, to: string): void {
    const { isDirectory } = this.require(from, 'rename');
    if (from === to) return;
    this.requireRemovable(from, 'rename');
    this.prepareParent(to, 'rename');
    if (isWithin(to, from)) throw new FileError('EINVAL', 'rename', from);
    if (this.find(to) !== null) this.prepareUnlink(to, 'rename', isDirectory);
    this.inodes.attributes.set(to, this.attributesOf(from));
    this.disk.rename(from.slice(1), to.slice(1));
    for (const file of this.openFiles.values())
      if (isWithin(file.path, from)) file.path = to + file.path.slice(from.length);
    for (const path of [from, to]) this.notify('rename', path);
    this.owner.boundary('rename', to);
  }

  // --- Opening, reading and writing files

  /** Opens a file and returns its descriptor. */
  open(path: string, options: OpenOptions): number {
    if (options.create === true && (options.exclusive === true || this.find(path) === null)) {
      this.create(path, false, 'open');
      if (options.mode !== undefined) this.attributesOf(path).mode = options.mode;
    }
    const { size } = this.require(path, 'open', options.write === true ? false : undefined);
    if (options.truncate === true && size > 0) this.truncate(path, 0);
    this.openFiles.set(++this.lastDescriptor, { ...options, path, position: 0 });
    return this.lastDescriptor;
  }

  /** Closes a descriptor that `open` returned. */
  close(descriptor: number): void {
    if (!this.openFiles.delete(descriptor)) throw new FileError('EBADF', 'close');
  }

  /** Returns a path that leads to an open file, even if the file was renamed or unlinked. */
  pathOf(descriptor: number, syscall: string): string {
    return this.fileOf(descriptor, syscall).path;
  }

  /** Reads up to `length` bytes. Position -1 uses and advances the descriptor's own position. */
  read(descriptor: number, length = Infinity, position = -1): Uint8Array {
    const file = this.fileOf(descriptor, 'read');
    const bytes = this.readFile(file.path, position < 0 ? file.position : position, length);
    if (position < 0) file.position += bytes.length;
    return bytes;
  }

  /** Writes all bytes. Position -1 uses and advances the descriptor's own position. */
  write(descriptor: number, bytes: Uint8Array, position = -1): void {
    const file = this.fileOf(descriptor, 'write');
    const at =
      file.append === true ? this.require(file.path, 'write').size : position < 0 ? file.position : position;
    this.copyUp(file.path);
    if (bytes.length > 0) this.writeToDisk(file.path, at, bytes);
    if (position < 0) file.position = at + bytes.length;
    this.notify('change', file.path);
    this.owner.boundary('write', file.path);
  }

  /** Reads a file, or a part of it, without opening it. */
  readFile(path: string, position = 0, length = Infinity): Uint8Array {
    const { size } = this.require(path, 'read', false);
    if (position >= size) return new Uint8Array(0);
    if (this.lower !== null && this.disk.sizeBytes(path.slice(1)) < 0)
      return new Uint8Array(this.lower.read(path).subarray(position, position + length));
    try {
      return this.disk.read(path.slice(1), position, Math.min(length, size));
    } catch (error) {
      throw error instanceof DiskError ? new FileError(error.code, 'read') : error;
    }
  }

  /** Sets a file's length to `size` bytes. */
  truncate(path: string, size: number): void {
    this.copyUp(path);
    this.disk.truncate(path.slice(1), size);
    this.notify('change', path);
    this.owner.boundary('truncate', path);
  }

  // --- Syncing to disk

  /** Syncs a file or directory and all of its parents, then calls back with null or the error. */
  sync(path: string, then: (error: DiskErrorCode | null) => void): void {
    this.startSync(path, (error, cause) =>
      this.owner.post(
        () => {
          this.owner.boundary('synced', path);
          then(error);
        },
        0,
        cause,
      ),
    );
    this.owner.boundary('sync', path);
  }

  /**
   * Syncs a file or directory without letting virtual time pass, as a blocking call needs. It also completes
   * all other syncs in progress on this disk. Throws FileError if the sync fails.
   */
  syncNow(path: string): void {
    const { machine } = this.owner;
    // Assume EIO until the sync reports a result. On a stalled disk it never does, so EIO is thrown.
    let failure = 'EIO' as DiskErrorCode | null;
    this.startSync(path, (error) => (failure = error));
    for (const completion of this.disk.completeAll()) machine.onSyncComplete(completion, machine.cause);
    if (failure !== null) throw new FileError(failure, 'fsync');
    this.owner.boundary('synced', path);
  }

  private startSync(path: string, then: (error: DiskErrorCode | null, cause: number) => void): void {
    let pending = 0;
    let failure: DiskErrorCode | null = null;
    const createToken = (): Token => {
      pending++;
      return this.owner.machine.registerCallback((error, cause) => {
        failure ??= error;
        if (--pending === 0) then(failure, cause);
      });
    };
    const parts = path === '/' ? [] : path.slice(1).split('/');
    for (let length = parts.length; length >= 0; length--) {
      const name = parts.slice(0, length).join('/');
      if (this.disk.isDirectory(name)) this.disk.syncDirectory(name, createToken());
      else if (this.disk.sizeBytes(name) >= 0) this.disk.sync(name, createToken());
    }
  }

  // --- Private helpers

  private fileOf(descriptor: number, syscall: string): OpenFile {
    const file = this.openFiles.get(descriptor);
    if (file === undefined || ((syscall === 'read' || syscall === 'write') && file[syscall] !== true))
      throw new FileError('EBADF', syscall);
    return file;
  }

  private attributesOf(path: string): FileAttributes {
    const { inodes } = this;
    const attributes = inodes.attributes.get(path) ?? {
      ino: ++inodes.count,
      mode: this.find(path)?.isDirectory === true ? 0o755 : 0o644,
      mtimeMs: toMs(epochNs),
    };
    inodes.attributes.set(path, attributes);
    return attributes;
  }

  private notify(event: 'rename' | 'change', path: string): void {
    this.attributesOf(event === 'change' ? path : parentOf(path)).mtimeMs = toMs(this.owner.wallNs());
    for (const watcher of this.watchers) watcher(event, path);
  }

  /**
   * Ensures that the parent directory of `path` exists on the disk. It is created there if so far it exists
   * only in the read-only lower layer or as a standard directory.
   */
  private prepareParent(path: string, syscall: string): void {
    const parent = parentOf(path);
    if (this.find(parent)?.isDirectory !== true) this.require(path, syscall);
    if (this.disk.isDirectory(parent.slice(1))) return;
    this.prepareParent(parent, syscall);
    this.disk.makeDirectory(parent.slice(1));
  }

  private create(path: string, isDirectory: boolean, syscall: string): void {
    if (this.find(path) !== null) throw new FileError('EEXIST', syscall, path);
    this.prepareParent(path, syscall);
    if (isDirectory) this.disk.makeDirectory(path.slice(1));
    else this.writeToDisk(path, 0, new Uint8Array(0));
    this.inodes.attributes.delete(path);
    this.attributesOf(path).mtimeMs = toMs(this.owner.wallNs());
    this.notify('rename', path);
    this.owner.boundary('create', path);
  }

  private writeToDisk(path: string, position: number, bytes: Uint8Array): void {
    const { disk } = this;
    const faultsBefore = disk.faultsHit;
    disk.write(path.slice(1), position, bytes);
    if (disk.faultsHit > faultsBefore)
      throw new FileError(disk.faults.fullAtBytes < Infinity ? 'ENOSPC' : 'EIO', 'write');
  }

  private copyUp(path: string): void {
    this.require(path, 'write', false);
    if (this.disk.sizeBytes(path.slice(1)) >= 0) return;
    this.prepareParent(path, 'write');
    this.writeToDisk(path, 0, this.readFile(path));
  }

  /**
   * Checks that `path` can be removed or replaced. If the file is open, preserves its contents for the open
   * descriptors.
   */
  private prepareUnlink(path: string, syscall: string, isDirectory: boolean): void {
    this.require(path, syscall, isDirectory);
    if (isDirectory && this.list(path).length > 0) throw new FileError('ENOTEMPTY', syscall, path);
    const holders = [...this.openFiles.values()].filter((file) => file.path === path);
    if (isDirectory || holders.length === 0) return;
    const orphan = `${orphanPrefix}${++this.inodes.count}`;
    this.disk.write(orphan.slice(1), 0, this.readFile(path));
    for (const file of holders) file.path = orphan;
  }

  private requireRemovable(path: string, syscall: string): void {
    if (standardDirectories.includes(path) || (this.lower?.find(path) ?? null) !== null)
      throw new FileError('EROFS', syscall, path);
  }
}
