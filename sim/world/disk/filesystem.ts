/**
 * The file system calls of one process, on its machine's disk. They follow the Linux man pages of the same
 * names, and no runtime's conventions:
 *
 *     open, close, read, write, ftruncate, fsync              descriptors, each with flags and an offset
 *     mkdir, rmdir, rename, link, symlink, unlink             names
 *     chdir, getcwd                                           the working directory
 *     stat, access, getdents, readlink, realpath, statfs      lookups
 *
 * Each call is atomic and takes no time, except `fsync`. Its effect is visible at once and outlives the
 * process, but survives a power loss only after an `fsync` (see disk.ts). Each call that has an effect ends
 * with an I/O boundary, where a fault can end the process.
 *
 * Paths may be relative, and need not be normalized (see inodes.ts). Every failure is a FileError.
 */
import { fromText } from '../../../core/base/bytes.ts';
import { DiskError, type DiskErrorCode, type Token } from '../../../core/ports.ts';
import type { BoundaryKind } from '../boundaries.ts';
import { type DescriptorCount, standardDescriptors } from '../descriptors.ts';
import type { SocketAddress } from '../ports.ts';
import type { RandomStream } from '../random.ts';
import { blockBytes, type SyncCompletion, type SyncScope, type VirtualDisk } from './disk.ts';
import { type FileMapping, VirtualFile } from './files.ts';
import type { MappedFile } from './mappings.ts';
import { type Node, type VirtualDirectory } from './names.ts';
import {
  ancestorsOf,
  currentPathOf,
  diskPathIn,
  diskPathOf,
  type FileAttributes,
  FileError,
  type FileType,
  type FileWatcher,
  inodeOf,
  isRemoved,
  lastMounts,
  type Location,
  lowerBytesOf,
  type LowerLayer,
  Permission,
  requirePermission,
  specialFile,
  Tree,
} from './inodes.ts';
import type { OpenOptions } from './open_flags.ts';
import { type RecordLock, RecordLocks } from './record_locks.ts';
import { hashOfName } from './traits.ts';

/** The result of `stat`. */
export interface FileStatus extends Readonly<FileAttributes> {
  /** The kind of file. */
  readonly type: FileType;
  /** The inode number. */
  readonly ino: number;
  /** The number of hard links. */
  readonly links: number;
  /** The size in bytes. */
  readonly size: number;
  /** The time of the last change of the contents or the metadata, in nanoseconds since 1970. */
  readonly ctimeNs: bigint;
  /** The time of the creation, in nanoseconds since 1970. */
  readonly birthtimeNs: bigint;
}

/**
 * The call that a sync stands for. `write` is the sync that O_SYNC or O_DSYNC adds to a write. It covers only
 * the pages that the descriptor has written since its last such sync.
 */
export type SyncKind = 'fsync' | 'fdatasync' | 'write';

/**
 * The process that uses a filesystem, as the filesystem sees it. Each `cause` is the id of the trace event
 * that caused the callback.
 */
export interface FileSystemOwner {
  readonly machine: {
    readonly disk: VirtualDisk;
    readonly cause: number;
    registerCallback(callback: (error: DiskErrorCode | null, cause: number) => void): Token;
    onSyncComplete(completion: SyncCompletion, cause: number): void;
  };
  readonly random: RandomStream;
  readonly descriptors: DescriptorCount;
  wallNs(): bigint;
  post(callback: () => unknown, delayNs: number, cause: number): void;
  onEnd(callback: () => void): void;
  boundary(kind: BoundaryKind, path: string): void;
}

/** The address of a Unix socket on its machine. */
type UnixAddress = { readonly port: string } & Required<Pick<SocketAddress, 'inode'>>;

interface OpenFile {
  readonly node: Node;
  readonly options: OpenOptions;
  offset: number;
  /** The range of its writes since its last sync of the kind `write`. */
  written?: readonly [start: number, end: number] | undefined;
}

/** Files are held in memory, so their size is limited, as by RLIMIT_FSIZE. */
const fileBytesMax = 2 ** 30;
/** The limit for `ftruncate`. The zeros that it appends take no memory. */
const sparseBytesMax = 2 ** 34;
/** The size that `statfs` reports for a disk that is not limited by a fault. */
const capacityBytes = 2 ** 36;
/** The delay until a watcher receives an event. */
const notificationNs = 50_000;

const pathOf = (node: Node): string => `/${diskPathOf(node)}`;
const isDots = (name: string): boolean => name === '' || name === '.' || name === '..';
const sizeOf = (file: VirtualFile): number => inodeOf(file).lowerFile?.size ?? file.size;

/**
 * One process's view of its machine's files. Descriptors 0 to 2 start as /dev/null, and a runtime gives them
 * their meaning.
 *
 * @example
 * import type { ProcessHost } from 'detcd/extend';
 *
 * export function appendDurably(host: ProcessHost, bytes: Uint8Array): void {
 *   const descriptor = host.files.open('/data/log', { write: true, create: true, append: true });
 *   host.files.write(descriptor, bytes);
 *   host.files.fsync(descriptor, (error) => host.log(error ?? 'durable'));
 * }
 */
export class FileSystem {
  /**
   * Observes each write of the process. `path` has no leading slash, and `bytes` is valid only during the
   * call.
   * @internal
   */
  onWrite: ((path: string, offsetBytes: number, bytes: Uint8Array, file: VirtualFile) => void) | null = null;
  private readonly owner: FileSystemOwner;
  private readonly disk: VirtualDisk;
  private readonly tree: Tree;
  /** The open files, by descriptor. */
  private readonly openFiles: (OpenFile | null)[];
  private readonly lockedFiles = new WeakSet<RecordLocks>();

  /** @internal */
  constructor(owner: FileSystemOwner) {
    this.owner = owner;
    this.disk = owner.machine.disk;
    this.tree = new Tree(this.disk);
    const standard = { node: specialFile('device', 'null'), options: { read: true, write: true }, offset: 0 };
    this.openFiles = Array.from({ length: standardDescriptors }, () => standard);
    owner.onEnd(() => {
      for (const open of this.openFiles) if (open?.node.kind === 'file') this.disk.letGo(open.node, open);
    });
  }

  // --- For runtimes and services. These are not system calls, so they are neither traced nor faulty.

  /** @internal */
  mount(lower: LowerLayer): void {
    this.tree.lower = lower;
    lastMounts.set(this.disk, lower);
  }

  /**
   * Sets the first working directory. If that does not exist, relative paths fail until it does.
   * @internal
   */
  startIn(path: string): void {
    this.tree.workingDirectory = path;
    if (this.peek(path) === 'directory')
      this.tree.workingDirectory = this.tree.existing(path, 'chdir') as VirtualDirectory;
  }

  /** Creates a durable file and the directories above it, as if they had existed before the run. */
  install(path: string, bytes: Uint8Array): void {
    this.tree.install(path, bytes);
  }

  /**
   * Returns a file's contents, or null if the path leads nowhere. `lower` stands for a file that is unchanged
   * from the lower layer's file at this very path.
   */
  peek(path: string): Uint8Array | 'lower' | 'directory' | null {
    try {
      const node = this.tree.existing(path, 'peek');
      if (node.kind === 'directory') return 'directory';
      if (inodeOf(node).lowerFile?.path === path) return 'lower';
      for (const mapping of node.mappings) mapping.writeBack(0, node.size);
      return lowerBytesOf(node) ?? node.read(0, node.size);
    } catch (error) {
      if (error instanceof FileError) return null;
      throw error;
    }
  }

  /** Draws how long a read waits for the disk, in nanoseconds. It is 0 unless a fault slows reads down. */
  drawReadDelayNs(): number {
    return this.disk.drawReadDelayNs();
  }

  // --- Descriptors

  /** Opens a file or a directory, and returns the lowest free descriptor. */
  open(path: string, options: OpenOptions): number {
    const { read = false, write = false, create = false, truncate = false } = options;
    const free = this.openFiles.indexOf(null);
    const descriptor = free < 0 ? this.openFiles.length : free;
    this.disk.hasOpenedFiles = true;
    if (!this.owner.descriptors.admits()) throw new FileError('EMFILE', 'open', path);
    const exclusive = create && options.exclusive === true;
    const follow = !exclusive && options.noFollow !== true;
    if (create) {
      // A trailing slash fails before the last component is looked at.
      const location = this.tree.resolve(path, 'open', follow && 'unlessSlash');
      if (location.hasSlash && !isDots(location.name)) throw new FileError('EISDIR', 'open', path);
      if (location.node === undefined || exclusive) {
        const file = new VirtualFile();
        this.requireFree(location, 'open', path);
        this.disk.link(diskPathIn(location.directory, location.name), file);
        this.addDescriptor(descriptor, file, options);
        this.created(location, file, options.mode);
        return descriptor;
      }
    }
    const node = this.tree.existing(path, 'open', follow);
    const { type } = inodeOf(node);
    if (options.directory === true && type !== 'directory') throw new FileError('ENOTDIR', 'open', path);
    if (type === 'symlink' && options.pathOnly !== true) throw new FileError('ELOOP', 'open', path);
    if (type === 'directory' && (write || create || truncate)) throw new FileError('EISDIR', 'open', path);
    requirePermission(
      node,
      (read ? Permission.read : 0) | (write || truncate ? Permission.write : 0),
      'open',
      path,
    );
    if (type === 'socket' && options.pathOnly !== true) throw new FileError('ENXIO', 'open', path);
    this.addDescriptor(descriptor, node, options);
    if (truncate && node.kind === 'file' && type === 'file') this.resize(node, 0);
    return descriptor;
  }

  private addDescriptor(descriptor: number, node: Node, options: OpenOptions): void {
    const open = { node, options, offset: 0, written: undefined };
    this.openFiles[descriptor] = open;
    if (node.kind === 'file') this.disk.hold(node, open);
    this.owner.descriptors.add(open, 'file');
  }

  /** Closes a descriptor. That makes nothing durable. */
  close(descriptor: number): void {
    const open = this.openFile(descriptor, 'close');
    inodeOf(open.node).recordLocks?.release(this);
    this.openFiles[descriptor] = null;
    if (open.node.kind === 'file') this.disk.letGo(open.node, open);
    this.owner.descriptors.remove(open);
  }

  /** Reads up to `length` bytes at `offset`. By default it uses and advances the descriptor's own offset. */
  read(descriptor: number, length: number, offset = -1): Uint8Array {
    const open = this.openFile(descriptor, 'read');
    const { node } = open;
    if (open.options.read !== true) throw new FileError('EBADF', 'read');
    if (node.kind === 'directory') throw new FileError('EISDIR', 'read');
    const { type, target } = inodeOf(node);
    if (type === 'device') return this.readDevice(target, length);
    const bytes = this.readFile(node, offset < 0 ? open.offset : offset, length);
    if (offset < 0) open.offset += bytes.length;
    return bytes;
  }

  private readDevice(name: string, length: number): Uint8Array {
    const bytes = new Uint8Array(name === 'null' ? 0 : length);
    return name === 'zero' ? bytes : bytes.map(() => this.owner.random.below(256));
  }

  private readFile(file: VirtualFile, offset: number, length: number): Uint8Array {
    if (offset >= sizeOf(file)) return new Uint8Array(0);
    const lower = lowerBytesOf(file);
    if (lower !== null) return new Uint8Array(lower.subarray(offset, offset + length));
    for (const mapping of file.mappings) mapping.writeBack(offset, offset + length);
    try {
      return this.disk.readFile(file, diskPathOf(file), offset, Math.min(length, file.size - offset));
    } catch (error) {
      throw error instanceof DiskError ? new FileError(error.code, 'read') : error;
    }
  }

  /**
   * Writes at `offset`, and returns the number of bytes written. By default it uses and advances the
   * descriptor's own offset. If the disk fills up, it writes only the bytes that fit (a short write), and
   * fails with ENOSPC if none does.
   */
  write(descriptor: number, bytes: Uint8Array, offset = -1): number {
    const open = this.openFile(descriptor, 'write');
    const { node } = open;
    if (open.options.write !== true || node.kind === 'directory') throw new FileError('EBADF', 'write');
    if (inodeOf(node).type === 'device' || bytes.length === 0) return bytes.length;
    this.tree.copyUp(node);
    // With O_APPEND, Linux ignores the offset of pwrite(2).
    const start = open.options.append === true ? node.size : offset < 0 ? open.offset : offset;
    if (start + bytes.length > fileBytesMax) throw new FileError('EFBIG', 'write');
    const written = bytes.subarray(0, this.disk.roomAt(node, start));
    for (const mapping of node.mappings) mapping.prepareWrite(start, start + written.length);
    const error = this.disk.writeFile(node, diskPathOf(node), start, bytes);
    const isShort = error === 'ENOSPC' && written.length > 0;
    if (error !== null && !isShort) throw new FileError(error, 'write');
    for (const mapping of node.mappings) mapping.show(written, start);
    this.onWrite?.(diskPathOf(node), start, written, node);
    const end = start + written.length;
    if (offset < 0) open.offset = end;
    open.written = [Math.min(start, open.written?.[0] ?? start), Math.max(end, open.written?.[1] ?? end)];
    this.changed(node);
    this.owner.boundary('write', pathOf(node));
    return written.length;
  }

  /** Sets the size of a file that is open for writing. */
  ftruncate(descriptor: number, size: number): void {
    const { node, options } = this.openFile(descriptor, 'ftruncate');
    if (options.write !== true || node.kind !== 'file' || inodeOf(node).type !== 'file' || size < 0)
      throw new FileError('EINVAL', 'ftruncate');
    if (size > sparseBytesMax) throw new FileError('EFBIG', 'ftruncate');
    this.resize(node, size);
  }

  private resize(file: VirtualFile, size: number): void {
    if (size === sizeOf(file)) return this.changed(file);
    this.tree.copyUp(file);
    if (size < file.size) for (const mapping of file.mappings) mapping.truncate(size);
    this.disk.truncateFile(file, diskPathOf(file), size);
    this.changed(file);
    this.owner.boundary('truncate', pathOf(file));
  }

  /**
   * Makes a file's contents and name, or a directory's entries, durable. The other kinds may leave out a
   * rename. It calls back with null or the error. Throws FileError if the descriptor cannot be synced.
   */
  fsync(descriptor: number, then: (error: DiskErrorCode | null) => void, kind: SyncKind = 'fsync'): void {
    const { node, scope } = this.prepareSync(descriptor, kind);
    this.sync(node, then, scope);
  }

  /**
   * Syncs every file and directory, as syncfs(2) does, and calls back with the first error or null.
   * @internal
   */
  syncAll(then: (error: DiskErrorCode | null) => void): void {
    const below = (node: Node): Node[] =>
      node.kind === 'directory' ? [...[...node.live.values()].flatMap(below), node] : [node];
    const nodes = below(this.disk.root);
    const next = (failure: DiskErrorCode | null): void => {
      for (let node = nodes.shift(); node !== undefined; node = nodes.shift()) {
        if (node.kind === 'file') for (const mapping of node.mappings) mapping.prepareSync(0, node.size);
        if (!this.disk.isDurable(node, ancestorsOf(node)))
          return this.sync(node, (error) => next(failure ?? error));
      }
      this.owner.post(() => then(failure), 0, this.owner.machine.cause);
    };
    next(null);
  }

  private sync(node: Node, then: (error: DiskErrorCode | null) => void, scope?: SyncScope): void {
    const { owner } = this;
    this.startSync(node, scope, (error, cause) => {
      const deliver = (): void => {
        owner.boundary('synced', pathOf(node));
        then(error);
      };
      owner.post(deliver, 0, cause);
    });
    owner.boundary('sync', pathOf(node));
  }

  /** Whether an `fsync` of the descriptor would have nothing to do. A runtime may then skip it. */
  isDurable(descriptor: number): boolean {
    const { node, options } = this.openFile(descriptor, 'fsync');
    if (options.pathOnly === true || (node.kind === 'file' && node.mappings.length > 0)) return false;
    return inodeOf(node).type !== 'device' && this.disk.isDurable(node, ancestorsOf(node));
  }

  /**
   * Like `fsync`, but it completes at once, as a blocking call needs. Returns the nanoseconds that it would
   * have taken if the disk is slow, and otherwise 0. Throws FileError if it fails.
   */
  fsyncNow(descriptor: number, kind: SyncKind = 'fsync'): number {
    const { owner } = this;
    // Assume EIO until the sync reports a result. On a stalled disk it never does.
    let failure = 'EIO' as DiskErrorCode | null;
    const { node, scope } = this.prepareSync(descriptor, kind);
    this.disk.hasInstantSyncs = true;
    this.startSync(node, scope, (error) => (failure = error));
    owner.boundary('sync', pathOf(node));
    const slowNs = this.disk.slowSyncNs(node);
    for (const each of this.disk.completeSyncsOf(node))
      owner.machine.onSyncComplete(each, owner.machine.cause);
    if (failure === 'EIO') this.disk.noteIoError();
    if (failure !== null) throw new FileError(failure, 'fsync');
    owner.boundary('synced', pathOf(node));
    return slowNs;
  }

  /** Returns the target of a sync, after storing the changes that were made through its mappings. */
  private prepareSync(
    descriptor: number,
    kind: SyncKind,
  ): { readonly node: Node; readonly scope: SyncScope } {
    const open = this.openFile(descriptor, 'fsync');
    const { node, options, written = [0, 0] } = open;
    if (options.pathOnly === true) throw new FileError('EBADF', 'fsync');
    if (inodeOf(node).type === 'device' && kind !== 'write') throw new FileError('EINVAL', 'fsync');
    const scope: SyncScope =
      kind === 'write'
        ? { isDataOnly: options.metadataSync !== true, range: written }
        : { isDataOnly: kind === 'fdatasync' };
    if (kind === 'write') open.written = undefined;
    if (node.kind === 'file')
      for (const mapping of node.mappings) mapping.prepareSync(...(scope.range ?? [0, node.size]));
    return { node, scope };
  }

  private startSync(
    node: Node,
    scope: SyncScope | undefined,
    then: (error: DiskErrorCode | null, cause: number) => void,
  ): void {
    this.disk.fsync(
      node,
      ancestorsOf(node),
      diskPathOf(node),
      this.owner.machine.registerCallback(then),
      scope,
    );
  }

  /**
   * Reserves the space for a file up to `endBytes`, as fallocate(2) does. Returns false if the disk is full.
   * @internal
   */
  reserve(descriptor: number, endBytes: number): boolean {
    const { node } = this.openFile(descriptor, 'fallocate');
    if (node.kind !== 'file') return false;
    this.tree.copyUp(node);
    return this.disk.reserve(node, diskPathOf(node), endBytes);
  }

  /**
   * Connects a mapping to a regular file. The result stays valid when the descriptor is closed.
   * @internal
   */
  map(descriptor: number, mapping: FileMapping): MappedFile {
    const { disk } = this;
    const { node } = this.openFile(descriptor, 'mmap');
    if (node.kind !== 'file') throw new FileError('EINVAL', 'mmap');
    this.tree.copyUp(node);
    node.mappings = [...node.mappings, mapping];
    disk.mappings.add(mapping);
    disk.hold(node, mapping);
    return {
      contents: node,
      store: (offset, bytes) => {
        disk.store(node, diskPathOf(node), offset, bytes);
        this.changed(node);
      },
      sync: (start, end, then) => this.sync(node, then, { isDataOnly: true, range: [start, end] }),
      unmap() {
        node.mappings = node.mappings.filter((each) => each !== mapping);
        disk.mappings.delete(mapping);
        disk.letGo(node, mapping);
      },
    };
  }

  private openFile(descriptor: number, syscall: string): OpenFile {
    const open = this.openFiles[descriptor] ?? null;
    if (open === null) throw new FileError('EBADF', syscall);
    return open;
  }

  // --- Record locks

  /**
   * Locks or unlocks a range of a file, as fcntl(2) does with F_SETLK. Returns false if another process holds
   * a conflicting lock. The process loses its locks on a file when it closes any descriptor of that file, or
   * ends.
   */
  lockRange(descriptor: number, lock: RecordLock): boolean {
    const { node, options } = this.openFile(descriptor, 'fcntl');
    if (lock.type !== 'unlock' && options[lock.type] !== true) throw new FileError('EBADF', 'fcntl');
    const locks = (inodeOf(node).recordLocks ??= new RecordLocks());
    if (!this.lockedFiles.has(locks)) this.owner.onEnd(() => locks.release(this));
    this.lockedFiles.add(locks);
    return locks.set(this, lock);
  }

  /**
   * Returns the locks of a file, for an owner that is not a process (F_OFD_SETLK).
   * @internal
   */
  recordLocksOf(descriptor: number): RecordLocks {
    return (inodeOf(this.openFile(descriptor, 'fcntl').node).recordLocks ??= new RecordLocks());
  }

  /** Returns a lock of another process that rules out this one, or null (F_GETLK). */
  findConflictingLock(descriptor: number, lock: RecordLock): RecordLock | null {
    return inodeOf(this.openFile(descriptor, 'fcntl').node).recordLocks?.findConflict(this, lock) ?? null;
  }

  // --- Names

  /** Creates one directory. `mode` has the umask applied. */
  mkdir(path: string, mode = 0o755): void {
    const location = this.tree.resolve(path, 'mkdir', false);
    const { directory, name } = location;
    this.requireFree({ ...location, hasSlash: false }, 'mkdir', path);
    this.disk.makeDirectory(diskPathIn(directory, name));
    this.created(location, directory.live.get(name) as Node, mode);
  }

  /** Creates a symbolic link at `path`. The target need not exist. */
  symlink(target: string, path: string): void {
    if (target === '') throw new FileError('ENOENT', 'symlink', path);
    const location = this.tree.resolve(path, 'symlink', false);
    const link = specialFile('symlink', target);
    this.requireFree(location, 'symlink', path);
    this.disk.link(diskPathIn(location.directory, location.name), link);
    this.created(location, link);
  }

  /**
   * Creates the file of a Unix socket, and returns the address to listen on. `name` is the path that reports
   * show, and `mode` has the umask applied.
   * @internal
   */
  bindSocket(path: string, name: string, mode: number): UnixAddress {
    const location = this.tree.resolve(path, 'bind', false);
    if (location.node !== undefined) throw new FileError('EADDRINUSE', 'bind', path);
    const socket = specialFile('socket', name);
    this.requireFree(location, 'bind', path);
    this.disk.link(diskPathIn(location.directory, location.name), socket);
    this.created(location, socket, mode);
    return { port: name, inode: this.tree.numberOf(socket) };
  }

  /**
   * Returns the address of the Unix socket that a path leads to, also after a rename or through a link.
   * @internal
   */
  findSocket(path: string): UnixAddress {
    const node = this.tree.existing(path, 'connect');
    requirePermission(node, Permission.write, 'connect', path);
    const { type, target } = inodeOf(node);
    if (type !== 'socket') throw new FileError('ECONNREFUSED', 'connect', path);
    return { port: target, inode: this.tree.numberOf(node) };
  }

  /** Gives the file at `from` the second name `to`. */
  link(from: string, to: string): void {
    const node = this.tree.existing(from, 'link', false);
    const location = this.tree.resolve(to, 'link', false);
    this.requireFree(location, 'link', to);
    if (node.kind === 'directory') throw new FileError('EPERM', 'link', from);
    const path = diskPathIn(location.directory, location.name);
    this.disk.link(path, node);
    inodeOf(node).ctimeNs = this.owner.wallNs();
    this.notify(node, 'change', inodeOf(node).name);
    this.entryChanged(location);
    this.owner.boundary('create', `/${path}`);
  }

  /** Removes a name. The file lives on, and keeps its space, while it has another name or is open. */
  unlink(path: string): void {
    const location = this.tree.resolve(path, 'unlink', false);
    const { node } = location;
    if (node === undefined) throw new FileError('ENOENT', 'unlink', path);
    if (location.hasSlash || isDots(location.name))
      throw new FileError(node.kind === 'directory' ? 'EISDIR' : 'ENOTDIR', 'unlink', path);
    requirePermission(location.directory, Permission.write, 'unlink', path);
    if (node.kind === 'directory') throw new FileError('EISDIR', 'unlink', path);
    this.remove(location, node);
  }

  /** Removes an empty directory. */
  rmdir(path: string): void {
    const location = this.tree.resolve(path, 'rmdir', false);
    const { node, name } = location;
    if (isDots(name))
      throw new FileError(name === '' ? 'EBUSY' : name === '.' ? 'EINVAL' : 'ENOTEMPTY', 'rmdir', path);
    if (node === undefined) throw new FileError('ENOENT', 'rmdir', path);
    requirePermission(location.directory, Permission.write, 'rmdir', path);
    if (node.kind !== 'directory') throw new FileError('ENOTDIR', 'rmdir', path);
    if (!this.isEmpty(node)) throw new FileError('ENOTEMPTY', 'rmdir', path);
    this.remove(location, node);
  }

  private remove(location: Location, node: Node): void {
    const path = diskPathOf(node);
    this.disk.remove(path);
    this.unlinked(node);
    this.entryChanged(location);
    this.owner.boundary('remove', `/${path}`);
  }

  /** Moves a file or a directory, and atomically replaces what `to` names. */
  rename(from: string, to: string): void {
    const source = this.tree.resolve(from, 'rename', false);
    const target = this.tree.resolve(to, 'rename', false);
    const { node } = source;
    const replaced = target.node;
    const fail = (code: FileError['code']): FileError => new FileError(code, 'rename', from);
    const contains = (outer: Node | undefined, inner: VirtualDirectory): boolean =>
      [inner, ...ancestorsOf(inner)].some((each) => each === outer);
    if (isDots(source.name) || isDots(target.name)) throw fail('EBUSY');
    if (node === undefined) throw fail('ENOENT');
    if (node.kind !== 'directory' && (source.hasSlash || target.hasSlash)) throw fail('ENOTDIR');
    if (contains(node, target.directory)) throw fail('EINVAL');
    if (contains(replaced, source.directory)) throw fail('ENOTEMPTY');
    if (node === replaced) return;
    for (const { directory } of [source, target])
      requirePermission(directory, Permission.write, 'rename', from);
    if (replaced !== undefined && replaced.kind !== node.kind)
      throw fail(node.kind === 'directory' ? 'ENOTDIR' : 'EISDIR');
    // Moving a directory rewrites its `..` entry.
    if (node.kind === 'directory' && source.directory !== target.directory)
      requirePermission(node, Permission.write, 'rename', from);
    if (replaced?.kind === 'directory' && !this.isEmpty(replaced)) throw fail('ENOTEMPTY');
    this.disk.rename(diskPathIn(source.directory, source.name), diskPathIn(target.directory, target.name));
    Object.assign(inodeOf(node), {
      parent: target.directory,
      name: target.name,
      ctimeNs: this.owner.wallNs(),
    });
    this.entryChanged(source);
    this.entryChanged(target);
    if (replaced !== undefined) this.unlinked(replaced);
    this.notify(node, 'rename', source.name);
    this.owner.boundary('rename', pathOf(node));
  }

  private isEmpty(directory: VirtualDirectory): boolean {
    return directory.live.size === 0 && this.tree.entries(directory).length === 0;
  }

  private requireFree({ directory, node, hasSlash }: Location, syscall: string, path: string): void {
    if (node !== undefined) throw new FileError('EEXIST', syscall, path);
    if (hasSlash) throw new FileError('ENOENT', syscall, path);
    requirePermission(directory, Permission.write, syscall, path);
  }

  // --- The working directory

  /** Makes relative paths start at a directory, also after it is renamed. The default is the root. */
  chdir(directory: string | number): void {
    this.tree.workingDirectory = this.directoryAt(directory);
  }

  /** Returns the path that the working directory has now. Fails with ENOENT if it has been removed. */
  getcwd(): string {
    const { workingDirectory } = this.tree;
    return typeof workingDirectory === 'string' ? workingDirectory : currentPathOf(workingDirectory);
  }

  /**
   * Returns the directory at a path or a descriptor, if the process may search it.
   * @internal
   */
  directoryAt(directory: string | number): VirtualDirectory {
    const node = this.nodeOf(directory, 'chdir', true);
    if (node.kind !== 'directory') throw new FileError('ENOTDIR', 'chdir', String(directory));
    requirePermission(node, Permission.execute, 'chdir', String(directory));
    return node;
  }

  // --- Lookups and metadata

  /** Returns the metadata of a path or a descriptor. With `follow` false, it is lstat(2). */
  stat(file: string | number, follow = true): FileStatus {
    const node = this.nodeOf(file, 'stat', follow);
    const { type, mode, target, atimeNs, mtimeNs, ctimeNs, birthtimeNs } = inodeOf(node);
    const ino = this.tree.numberOf(node);
    // Btrfs also reports one link for every directory. Counting subdirectories would list the lower layer.
    const links = node.kind === 'file' ? node.links : isRemoved(node) ? 0 : 1;
    const size =
      node.kind !== 'file' ? blockBytes : type === 'symlink' ? fromText(target).length : sizeOf(node);
    return { type, mode, atimeNs, mtimeNs, ctimeNs, birthtimeNs, ino, links, size };
  }

  /** Changes the given attributes of a path or a descriptor, as chmod(2) and utimensat(2) do. */
  setAttributes(file: string | number, attributes: Partial<FileAttributes>, follow = true): void {
    const node = this.nodeOf(file, 'chmod', follow);
    Object.assign(inodeOf(node), attributes, { ctimeNs: this.owner.wallNs() });
    this.notifyChange(node);
  }

  /** Fails unless the path exists with these permissions: the sum of 4 (read), 2 (write) and 1 (execute). */
  access(path: string, permissions = 0): void {
    requirePermission(this.tree.existing(path, 'access'), permissions, 'access', path);
  }

  /** Returns the entries of a directory without `.` and `..`, sorted by name as by scandir(3). */
  readdir(directory: string | number): { readonly name: string; readonly type: FileType }[] {
    return this.entriesOf(directory).map(([name, child]) => ({ name, type: inodeOf(child).type }));
  }

  /** Like `readdir`, but in the filesystem's own order, which depends on the seed. See getdents(2). */
  getdents(directory: string | number): { readonly name: string; readonly type: FileType }[] {
    const { traits } = this.disk;
    return this.entriesOf(directory)
      .map(([name, child]) => {
        const { type, sequence } = inodeOf(child);
        return { name, type, sequence: traits.listsByAge ? sequence : 0, hash: hashOfName(traits, name) };
      })
      .sort((a, b) => a.sequence - b.sequence || a.hash - b.hash)
      .map(({ name, type }) => ({ name, type }));
  }

  private entriesOf(directory: string | number): [string, Node][] {
    const node = this.nodeOf(directory, 'readdir', true);
    if (node.kind !== 'directory') throw new FileError('ENOTDIR', 'readdir', String(directory));
    if (typeof directory === 'string') requirePermission(node, Permission.read, 'readdir', directory);
    else if (this.openFile(directory, 'readdir').options.pathOnly === true)
      throw new FileError('EBADF', 'readdir');
    return this.tree.entries(node);
  }

  /** Returns the target of a symbolic link. */
  readlink(path: string): string {
    const { type, target } = inodeOf(this.tree.existing(path, 'readlink', false));
    if (type !== 'symlink') throw new FileError('EINVAL', 'readlink', path);
    return target;
  }

  /**
   * Returns the path that a descriptor's file or directory has now, after any renames.
   * @internal
   */
  pathOfDescriptor(descriptor: number): string {
    return pathOf(this.openFile(descriptor, 'readlink').node);
  }

  /** Returns the normalized path without symbolic links, as realpath(3) does. */
  realpath(path: string): string {
    return pathOf(this.tree.existing(path, 'realpath'));
  }

  /** Returns the size and the free space of the disk that holds `path`, in bytes. */
  statfs(path: string): { readonly totalBytes: number; readonly freeBytes: number } {
    this.tree.existing(path, 'statfs');
    const freeBytes = Math.min(capacityBytes, this.disk.faults.fullAtBytes) - this.disk.usedSpaceBytes;
    return { totalBytes: capacityBytes, freeBytes: Math.max(0, freeBytes) };
  }

  private nodeOf(file: string | number, syscall: string, follow: boolean): Node {
    return typeof file === 'string'
      ? this.tree.existing(file, syscall, follow)
      : this.openFile(file, syscall).node;
  }

  // --- Watching for changes

  /**
   * Watches the inode at `path`, as inotify(7) does, for changes by any process of the machine. A directory
   * also reports the changes to its entries. Returns a function that stops watching.
   */
  watch(path: string, watcher: FileWatcher): () => void {
    const { owner } = this;
    const inode = inodeOf(this.tree.existing(path, 'watch'));
    const watchers = (inode.watchers ??= new Set());
    let last = '';
    const enqueue: FileWatcher = (event, name) => {
      // inotify merges an event with an identical one that has not been read yet.
      const key = `${event} ${name}`;
      if (event === 'change' && key === last) return;
      last = key;
      const deliver = (): void => {
        if (last === key) last = '';
        if (watchers.has(enqueue)) watcher(event, name);
      };
      owner.post(deliver, notificationNs, owner.machine.cause);
    };
    const stop = (): void => void watchers.delete(enqueue);
    watchers.add(enqueue);
    owner.onEnd(stop);
    return stop;
  }

  private created(location: Location, node: Node, mode = inodeOf(node).mode): void {
    const nowNs = this.owner.wallNs();
    const times = { atimeNs: nowNs, mtimeNs: nowNs, ctimeNs: nowNs, birthtimeNs: nowNs };
    const sequence = this.disk.nameChangeCount;
    Object.assign(inodeOf(node), times, { mode, sequence, parent: location.directory, name: location.name });
    this.entryChanged(location);
    this.owner.boundary('create', pathOf(node));
  }

  private changed(file: VirtualFile): void {
    const inode = inodeOf(file);
    inode.mtimeNs = inode.ctimeNs = this.owner.wallNs();
    this.notifyChange(file);
  }

  private unlinked(node: Node): void {
    const inode = inodeOf(node);
    inode.ctimeNs = this.owner.wallNs();
    if (node.kind === 'file') this.notify(node, 'change', inode.name);
    if (node.kind === 'directory' || node.links === 0) this.notify(node, 'rename', inode.name);
  }

  private entryChanged({ directory, name }: Location): void {
    const inode = inodeOf(directory);
    inode.mtimeNs = inode.ctimeNs = this.owner.wallNs();
    this.notify(directory, 'rename', name);
  }

  private notifyChange(node: Node): void {
    const { parent, name } = inodeOf(node);
    if (parent !== null) this.notify(parent, 'change', name);
    this.notify(node, 'change', name);
  }

  private notify(node: Node, ...event: Parameters<FileWatcher>): void {
    for (const watcher of inodeOf(node).watchers ?? []) watcher(...event);
  }
}
