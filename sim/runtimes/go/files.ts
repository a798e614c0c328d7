/**
 * The file system calls of a Go process, with the numbers and structs of linux/amd64. They translate to the
 * world's `FileSystem`. A sync or a slow read blocks only its goroutine.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import { currentPathOf, FileError } from '../../world/disk/inodes.ts';
import { blockBytes } from '../../world/disk/disk.ts';
import type { FileStatus, SyncKind } from '../../world/disk/filesystem.ts';
import { OpenFlag, openOptionsOf, requireAligned, syncsWrites } from '../../world/disk/open_flags.ts';
import type { RecordLock, RecordLocks } from '../../world/disk/record_locks.ts';
import { type Descriptor, FileTypes, type Kernel, type SystemCalls, userId } from './kernel.ts';
import { StandardStream } from './output.ts';
import { type SharedFile, sharedFileOf } from './shared_files.ts';
import { Errno, type Imports } from './wasm.ts';

/** The constants of the calls whose names end with `at`. */
const At = {
  workingDirectory: -100,
  noFollow: 0x100,
  removeDirectory: 0x200,
  follow: 0x400,
  emptyPath: 0x1000,
} as const;
const Lock = { shared: 1, exclusive: 2, nonBlocking: 4, unlock: 8 } as const;
/** The commands of fcntl(2). Those from 36 on are for the locks of an open file description. */
const Control = {
  duplicate: [0, 1030],
  ignored: [1, 2],
  getFlags: 3,
  setFlags: 4,
  getLock: [5, 36],
  setLock: [6, 37],
  awaitLock: [7, 38],
};
const changeableFlags = OpenFlag.append | OpenFlag.nonBlocking | OpenFlag.direct;
const recordLockTypes = ['read', 'write', 'unlock'] as const;
/** -1 in 32 bits. */
const unknownPid = 2 ** 32 - 1;
const lockRetryNs = 5 * nsPerMs;
/** The `d_type` of each kind of file. Its bits in a mode are 4096 times that. */
const entryTypes = { device: 2, directory: 4, file: 8, symlink: 10, socket: 12 } as const;
const Allocate = { keepSize: 1, punchHole: 2, zeroRange: 16 } as const;
const Time = { now: 2 ** 30 - 1, omit: 2 ** 30 - 2 } as const;
const ext4Magic = 0xef53;
const billion = 1_000_000_000n;
/** By descriptor. On Linux they are links to the process's own streams. */
const streamPaths = ['/dev/stdin', '/dev/stdout', '/dev/stderr'];
const hostsPath = '/etc/hosts';
const hosts = '127.0.0.1 localhost\n::1 localhost\n';

/** An open file description. */
export class OpenFile implements Descriptor {
  readonly type: number;
  readonly isPollable = false;
  flags: number;
  /** Its descriptor in the `FileSystem`. */
  readonly number: number;
  readonly shared: SharedFile;
  /** In a directory, it is an index into `entries`. */
  offset = 0;
  /** The entries of a directory, as of the last read from its start. */
  entries: Uint8Array[] = [];
  /** The file's record locks, once this description has asked for one of its own. */
  recordLocks: RecordLocks | null = null;
  private readonly kernel: Kernel;

  constructor(kernel: Kernel, path: string, flags: number, mode: number) {
    const { host } = kernel;
    this.kernel = kernel;
    this.flags = flags;
    // The description appends by itself, because fcntl(2) can change that flag.
    this.number = host.files.open(path, openOptionsOf(flags & ~OpenFlag.append, mode));
    const { type, ino } = this.status;
    this.type = FileTypes[type];
    this.shared = sharedFileOf(host, ino);
  }

  get path(): string {
    return this.kernel.host.files.pathOfDescriptor(this.number);
  }

  get canRead(): boolean {
    return (this.flags & OpenFlag.accessMode) !== OpenFlag.writeOnly;
  }

  get canWrite(): boolean {
    return (this.flags & OpenFlag.accessMode) !== OpenFlag.readOnly;
  }

  get status(): FileStatus {
    return this.kernel.host.files.stat(this.number);
  }

  /** Returns the offset at a distance from the start (0), the current offset (1) or the end (2). */
  offsetOf(distance: number, whence: number): number {
    return distance + (whence === 0 ? 0 : whence === 1 ? this.offset : this.status.size);
  }

  read(into: Uint8Array, countAt: number, offset = -1): number {
    const { host, memory } = this.kernel;
    const start = offset < 0 ? this.offset : offset;
    // On ext4, a read at the end of a file succeeds at any offset.
    if ((this.flags & OpenFlag.direct) !== 0 && start < this.status.size)
      requireAligned(this.flags, start, 'read');
    const bytes = host.files.read(this.number, into.length, start);
    into.set(bytes);
    if (offset < 0) this.offset += bytes.length;
    memory.setUint32(countAt, bytes.length);
    const delayNs = host.files.drawReadDelayNs();
    return delayNs === 0 ? 0 : this.kernel.block((finish) => host.post(() => finish(0), delayNs));
  }

  write(bytes: Uint8Array, countAt: number, offset = -1): number {
    const { host, memory } = this.kernel;
    const start = (this.flags & OpenFlag.append) !== 0 ? this.status.size : offset < 0 ? this.offset : offset;
    requireAligned(this.flags, start, 'write');
    const count = host.files.write(this.number, bytes, start);
    host.checkRunning();
    if (offset < 0) this.offset = start + count;
    memory.setUint32(countAt, count);
    return syncsWrites(this.flags) && this.type === FileTypes.file && count > 0 ? this.sync('write') : 0;
  }

  sync(kind: SyncKind): number {
    return this.kernel.block((finish) =>
      this.kernel.host.files.fsync(this.number, (error) => finish(error === null ? 0 : Errno[error]), kind),
    );
  }

  unlock(): void {
    this.shared.unlock(this);
    this.recordLocks?.release(this);
  }

  close(): void {
    this.unlock();
    this.kernel.host.files.close(this.number);
  }
}

/** Returns a version of a call that returns the error number of a FileError. */
export function catchingFileErrors(call: Imports[string]): Imports[string] {
  return (...args) => {
    try {
      return call(...args) ?? 0;
    } catch (error) {
      if (error instanceof FileError) return Errno[error.code];
      throw error;
    }
  };
}

/** The open files of one process. */
export class Files {
  readonly kernel: Kernel;
  umask = 0o022;
  /** The files that have asked for a lock. */
  readonly lockOwners = new Set<OpenFile>();

  constructor(kernel: Kernel, workingDirectory: string) {
    this.kernel = kernel;
    kernel.host.files.startIn(workingDirectory);
    kernel.host.onEnd(() => this.lockOwners.forEach((owner) => owner.unlock()));
  }

  /** Throws FileError unless the descriptor is open. */
  any(descriptor: number): Descriptor {
    const found = this.kernel.descriptors.get(descriptor);
    if (found === undefined) throw new FileError('EBADF', 'go');
    return found;
  }

  /** Throws FileError unless the descriptor is a file's. */
  get(descriptor: number): OpenFile {
    const found = this.any(descriptor);
    if (found instanceof OpenFile) return found;
    throw new FileError('EINVAL', 'go');
  }

  /** Returns the path at an address. If it is relative to an open directory, the result is absolute. */
  pathOf(at: number, directory: number = At.workingDirectory): string {
    const path = this.kernel.memory.cString(at);
    if (path === '') throw new FileError('ENOENT', 'go');
    const [kernelFolder] = /^\/(?:proc|sys)(?=\/|$)/.exec(path) ?? [];
    // A scenario may have supplied the file.
    if (kernelFolder !== undefined && !this.exists(path)) this.kernel.unsupported(kernelFolder);
    // A resolver with its own name server reads it. Most runs are spared the file.
    if (path === hostsPath && !this.exists(path)) this.kernel.host.files.install(path, Buffer.from(hosts));
    if (path.startsWith('/') || (directory | 0) === At.workingDirectory) return path;
    return `${currentPathOf(this.kernel.host.files.directoryAt(this.get(directory).number))}/${path}`;
  }

  private exists(path: string): boolean {
    return catchingFileErrors(() => void this.kernel.host.files.stat(path, false))() === 0;
  }
}

/** Creates the calls. */
export function fileCalls(files: Files): SystemCalls {
  const calls = {
    ...transferCalls(files),
    ...spaceCalls(files),
    ...statusCalls(files),
    ...nameCalls(files),
    ...controlCalls(files),
  };
  return { ...calls, ...olderCalls(calls) };
}

/** Creates the calls that those with `at` have replaced. C libraries that were translated to Go make them. */
function olderCalls(calls: SystemCalls): SystemCalls {
  const here = At.workingDirectory;
  const call = (name: string, ...args: number[]): number | void => calls[name]?.(...args);
  return {
    open: (at, flags, mode) => call('openat', here, at, flags, mode),
    stat: (at, into) => call('newfstatat', here, at, into, 0),
    lstat: (at, into) => call('newfstatat', here, at, into, At.noFollow),
    access: (at, permissions) => call('faccessat', here, at, permissions),
    chmod: (at, mode) => call('fchmodat', here, at, mode),
    chown: (at, user, group) => call('fchownat', here, at, user, group, 0),
    mkdir: (at, mode) => call('mkdirat', here, at, mode),
    rmdir: (at) => call('unlinkat', here, at, At.removeDirectory),
    unlink: (at) => call('unlinkat', here, at, 0),
    rename: (from, to) => call('renameat', here, from, here, to),
    link: (from, to) => call('linkat', here, from, here, to, 0),
    symlink: (target, at) => call('symlinkat', target, here, at),
    readlink: (at, into, room) => call('readlinkat', here, at, into, room),
  };
}

function transferCalls(files: Files): SystemCalls {
  const { kernel } = files;
  const { host, memory } = kernel;
  const bufferAt = (fd: number, at: number, length: number): Uint8Array => {
    const file = files.any(fd);
    if (file instanceof OpenFile && length > 0)
      for (const bytes of [at, length]) requireAligned(file.flags, bytes, 'go');
    return memory.bytes(at, length);
  };
  const vectorsAt = (fd: number, at: number, count: number): Uint8Array[] =>
    Array.from({ length: count }, (_, index) =>
      bufferAt(fd, memory.uint64(at + 16 * index), memory.uint64(at + 16 * index + 8)),
    );
  const scatter = (vectors: readonly Uint8Array[], read: (into: Uint8Array) => number): number => {
    const all = Buffer.concat(vectors);
    const errno = read(all);
    let start = 0;
    for (const each of vectors) each.set(all.subarray(start, (start += each.length)));
    return errno;
  };
  return {
    read: (fd, at, length) => files.any(fd).read(bufferAt(fd, at, length), kernel.resultAt),
    write: (fd, at, length) => files.any(fd).write(bufferAt(fd, at, length), kernel.resultAt),
    pread64: (fd, at, length, offset) =>
      offset < 0 ? Errno.EINVAL : files.get(fd).read(bufferAt(fd, at, length), kernel.resultAt, offset),
    pwrite64: (fd, at, length, offset) =>
      offset < 0 ? Errno.EINVAL : files.get(fd).write(bufferAt(fd, at, length), kernel.resultAt, offset),
    readv: (fd, at, count) =>
      scatter(vectorsAt(fd, at, count), (all) => files.any(fd).read(all, kernel.resultAt)),
    writev: (fd, at, count) => files.any(fd).write(Buffer.concat(vectorsAt(fd, at, count)), kernel.resultAt),
    preadv: (fd, at, count, offset) =>
      offset < 0
        ? Errno.EINVAL
        : scatter(vectorsAt(fd, at, count), (all) => files.get(fd).read(all, kernel.resultAt, offset)),
    pwritev: (fd, at, count, offset) =>
      offset < 0
        ? Errno.EINVAL
        : files.get(fd).write(Buffer.concat(vectorsAt(fd, at, count)), kernel.resultAt, offset),
    lseek(fd, distance, whence) {
      const file = files.any(fd);
      if (!(file instanceof OpenFile)) return Errno.ESPIPE;
      if (whence < 0 || whence > 4) return Errno.EINVAL;
      // SEEK_DATA and SEEK_HOLE, as on a file system that does not tell its holes.
      if (whence > 2 && distance >= file.status.size) return Errno.ENXIO;
      const offset =
        whence === 3 ? distance : whence === 4 ? file.status.size : file.offsetOf(distance, whence);
      return offset < 0 ? Errno.EINVAL : kernel.setResult((file.offset = offset));
    },
    getdents64(fd, at, length) {
      const file = files.get(fd);
      if (file.offset === 0) file.entries = host.files.getdents(file.number).map(encodeEntry);
      let count = 0;
      for (const entry of file.entries.slice(file.offset)) {
        if (count + entry.length > length) return count === 0 ? Errno.EINVAL : kernel.setResult(count);
        memory.bytes(at + count, entry.length).set(entry);
        count += entry.length;
        file.offset++;
      }
      return kernel.setResult(count);
    },
    fsync: (fd) => files.get(fd).sync('fsync'),
    fdatasync: (fd) => files.get(fd).sync('fdatasync'),
    sync: () => kernel.block((finish) => host.files.syncAll(() => finish(0))),
    syncfs: (fd) =>
      files.get(fd) &&
      kernel.block((finish) => host.files.syncAll((error) => finish(error === null ? 0 : Errno[error]))),
    // It guarantees nothing, because it writes no metadata and leaves the data in the disk's cache.
    sync_file_range: (fd) => void files.get(fd),
    fadvise64: (fd) => void files.get(fd),
    readahead: (fd) => void files.get(fd),
  };
}

/** Returns a `linux_dirent64`. Its inode number is only not 0. */
function encodeEntry({ name, type }: { name: string; type: FileStatus['type'] }, index: number): Uint8Array {
  const nameAt = 19;
  const entry = Buffer.alloc(8 * Math.ceil((nameAt + Buffer.byteLength(name) + 1) / 8));
  entry.writeUInt32LE(index + 1, 0);
  entry.writeUInt32LE(index + 1, 8);
  entry.writeUInt16LE(entry.length, 16);
  entry.writeUInt8(entryTypes[type], 18);
  entry.write(name, nameAt);
  return entry;
}

function spaceCalls(files: Files): SystemCalls {
  const { host, memory } = files.kernel;
  const writeSpace = (path: string, at: number): 0 => {
    const { totalBytes, freeBytes } = host.files.statfs(path);
    const [total, free] = [totalBytes / blockBytes, Math.floor(freeBytes / blockBytes)];
    return memory.setStruct(at, 120, [
      ext4Magic,
      blockBytes,
      total,
      free,
      free,
      total,
      free,
      1,
      255,
      blockBytes,
    ]);
  };
  return {
    ftruncate: (fd, size) => host.files.ftruncate(files.get(fd).number, size),
    truncate(at, size) {
      const number = host.files.open(files.pathOf(at), { write: true });
      try {
        host.files.ftruncate(number, size);
      } finally {
        host.files.close(number);
      }
    },
    fallocate(fd, mode, offset, length) {
      const { number, status, canWrite } = files.get(fd);
      if (offset < 0 || length <= 0) return Errno.EINVAL;
      if (!canWrite) return Errno.EBADF;
      if ((mode & ~(Allocate.keepSize | Allocate.punchHole | Allocate.zeroRange)) !== 0) return Errno.ENOTSUP;
      const growth = (mode & Allocate.keepSize) === 0 ? offset + length - status.size : 0;
      const needsSpace = (mode & Allocate.punchHole) === 0;
      if (!needsSpace && mode !== (Allocate.punchHole | Allocate.keepSize)) return Errno.ENOTSUP;
      if (!needsSpace)
        host.world.warn(
          msg(
            'go/punch-hole',
            '{machine} punches a hole in a file, which reads as zeros but frees no space in detcd',
            { machine: host.name },
          ),
        );
      if (needsSpace && !host.files.reserve(number, offset + length)) return Errno.ENOSPC;
      if ((mode & ~Allocate.keepSize) !== 0 && offset < status.size)
        host.files.write(number, new Uint8Array(Math.min(length, status.size - offset)), offset);
      host.checkRunning();
      if (growth > 0) host.files.ftruncate(number, offset + length);
      return 0;
    },
    statfs: (at, into) => writeSpace(files.pathOf(at), into),
    fstatfs: (fd, into) => files.any(fd) && writeSpace('/', into),
  };
}

/** Writes a `struct stat`. */
function writeStatus({ memory }: Kernel, at: number, status: FileStatus): 0 {
  const { type, ino, links, size, atimeNs, mtimeNs, ctimeNs, mode } = status;
  const times = [atimeNs, mtimeNs, ctimeNs].flatMap((ns) => [ns / billion, ns % billion]);
  const modeAndUser = 4096 * entryTypes[type] + mode + userId * 2 ** 32;
  const sectors = 8 * Math.ceil(size / blockBytes);
  return memory.setStruct(at, 144, [
    1,
    ino,
    links,
    modeAndUser,
    userId,
    0,
    size,
    blockBytes,
    sectors,
    ...times,
  ]);
}

function statusCalls(files: Files): SystemCalls {
  const { kernel } = files;
  const { host, memory } = kernel;
  const fstat = (fd: number, at: number): number => {
    const found = files.any(fd);
    if (found instanceof OpenFile) return writeStatus(kernel, at, found.status);
    const type = entryTypes[found.type === FileTypes.device ? 'device' : 'socket'];
    return memory.setStruct(at, 144, [0, 0, 1, 4096 * type + 0o666]);
  };
  const access = (directory: number, at: number, permissions: number): void =>
    host.files.access(files.pathOf(at, directory), permissions);
  /** All files belong to the one user. -1 leaves an id as it is. */
  const chown = (user: number, group: number): number =>
    [user | 0, group | 0].every((id) => id === -1 || id === userId) ? 0 : Errno.EPERM;
  const timeAt = (at: number): bigint | null => {
    const ns = at < 32 ? Time.now : memory.int64(at + 8);
    if (ns === Time.omit) return null;
    return ns === Time.now ? host.wallNs() : BigInt(memory.int64(at)) * billion + BigInt(ns);
  };
  const noAttributes = (): number => Errno.ENOTSUP;
  return {
    fstat,
    newfstatat: (directory, at, into, flags) =>
      (flags & At.emptyPath) !== 0 && memory.cString(at) === ''
        ? fstat(directory, into)
        : writeStatus(
            kernel,
            into,
            host.files.stat(files.pathOf(at, directory), (flags & At.noFollow) === 0),
          ),
    faccessat: access,
    faccessat2(directory, at, permissions, flags) {
      // A symbolic link itself has all permissions.
      const follow = (flags & At.noFollow) === 0;
      if (host.files.stat(files.pathOf(at, directory), follow).type !== 'symlink')
        access(directory, at, permissions);
    },
    fchmod: (fd, mode) => host.files.setAttributes(files.get(fd).number, { mode: mode & 0o7777 }),
    fchmodat: (directory, at, mode) =>
      host.files.setAttributes(files.pathOf(at, directory), { mode: mode & 0o7777 }),
    fchmodat2: (directory, at, mode, flags) =>
      host.files.setAttributes(
        files.pathOf(at, directory),
        { mode: mode & 0o7777 },
        (flags & At.noFollow) === 0,
      ),
    fchown: (fd, user, group) => files.get(fd) && chown(user, group),
    fchownat: (directory, at, user, group, flags) =>
      host.files.stat(files.pathOf(at, directory), (flags & At.noFollow) === 0) && chown(user, group),
    utimensat(directory, at, timesAt, flags) {
      const [atimeNs, mtimeNs] = [timeAt(timesAt), timeAt(timesAt + 16)];
      host.files.setAttributes(
        at === 0 ? files.get(directory).number : files.pathOf(at, directory),
        { ...(atimeNs !== null && { atimeNs }), ...(mtimeNs !== null && { mtimeNs }) },
        (flags & At.noFollow) === 0,
      );
    },
    umask(mask) {
      kernel.setResult(files.umask);
      files.umask = mask & 0o777;
    },
    ...Object.fromEntries(
      ['get', 'set', 'list', 'remove'].flatMap((verb) =>
        ['', 'l', 'f'].map((prefix) => [`${prefix}${verb}xattr`, noAttributes]),
      ),
    ),
  };
}

function nameCalls(files: Files): SystemCalls {
  const { kernel } = files;
  const { host, memory, descriptors } = kernel;
  const rename = (from: number, fromAt: number, to: number, toAt: number): void =>
    host.files.rename(files.pathOf(fromAt, from), files.pathOf(toAt, to));
  return {
    openat(directory, at, flags, mode) {
      if ((flags & OpenFlag.temporary) !== 0) return Errno.ENOTSUP;
      const path = files.pathOf(at, directory);
      const stream = descriptors.get(streamPaths.indexOf(path));
      const file =
        stream instanceof StandardStream
          ? stream
          : new OpenFile(kernel, path, flags, mode & 0o7777 & ~files.umask);
      return kernel.setResult(descriptors.add(file));
    },
    close: (fd) => (descriptors.close(fd) ? 0 : Errno.EBADF),
    mkdirat: (directory, at, mode) =>
      host.files.mkdir(files.pathOf(at, directory), mode & 0o7777 & ~files.umask),
    unlinkat: (directory, at, flags) =>
      host.files[(flags & At.removeDirectory) === 0 ? 'unlink' : 'rmdir'](files.pathOf(at, directory)),
    renameat: rename,
    // Linux has this error for the flags that a file system lacks.
    renameat2: (from, fromAt, to, toAt, flags) =>
      flags === 0 ? rename(from, fromAt, to, toAt) : Errno.EINVAL,
    linkat(from, fromAt, to, toAt, flags) {
      const path = files.pathOf(fromAt, from);
      host.files.link((flags & At.follow) === 0 ? path : host.files.realpath(path), files.pathOf(toAt, to));
    },
    symlinkat: (targetAt, directory, at) =>
      host.files.symlink(memory.cString(targetAt), files.pathOf(at, directory)),
    readlinkat: (directory, at, into, room) =>
      kernel.setResult(memory.setText(into, room, host.files.readlink(files.pathOf(at, directory)))),
    getcwd(into, room) {
      const path = host.files.getcwd();
      return Buffer.byteLength(path) < room
        ? kernel.setResult(memory.setText(into, room, `${path}\0`))
        : Errno.ERANGE;
    },
    chdir: (at) => host.files.chdir(files.pathOf(at)),
    fchdir: (fd) => host.files.chdir(files.get(fd).number),
  };
}

function controlCalls(files: Files): SystemCalls {
  const { kernel } = files;
  const { descriptors } = kernel;
  /** `number` is the lowest one, or with `replaces` the only one. */
  const duplicate = (fd: number, number: number, replaces = false): number => {
    const found = files.any(fd);
    // Go's poller knows a socket by one number.
    if (found.isPollable) return kernel.unsupported('dup of a socket');
    if (number < 0 || number > 2 ** 20) return Errno.EBADF;
    if (replaces && fd === number) return kernel.setResult(fd);
    if (replaces) descriptors.close(number);
    return kernel.setResult(descriptors.add(found, number));
  };
  return {
    dup: (fd) => duplicate(fd, 0),
    dup2: (fd, number) => duplicate(fd, number, true),
    dup3: (fd, number) => duplicate(fd, number, true),
    // No descriptor is a terminal or a device that has requests.
    ioctl: (fd) => files.any(fd) && Errno.ENOTTY,
    fcntl(fd, command, argument) {
      const found = files.any(fd);
      if (Control.duplicate.includes(command)) return duplicate(fd, argument);
      if (Control.ignored.includes(command)) return 0;
      if (command === Control.setFlags) {
        if (found instanceof OpenFile)
          found.flags = (found.flags & ~changeableFlags) | (argument & changeableFlags);
        return 0;
      }
      if (command === Control.getFlags)
        return kernel.setResult(
          found instanceof OpenFile
            ? found.flags
            : OpenFlag.readWrite | (found.isPollable ? OpenFlag.nonBlocking : 0),
        );
      if (![Control.getLock, Control.setLock, Control.awaitLock].flat().includes(command))
        return kernel.unsupported(`the command ${command} of fcntl`);
      return lockRecord(files, found, command, argument);
    },
    flock(fd, how) {
      const owner = files.get(fd);
      const operation = how & ~Lock.nonBlocking;
      if (operation === Lock.unlock) return owner.shared.unlock(owner);
      if (operation !== Lock.shared && operation !== Lock.exclusive) return Errno.EINVAL;
      const request = { owner, isExclusive: operation === Lock.exclusive };
      files.lockOwners.add(owner);
      if (owner.shared.tryLock(request)) return 0;
      if (operation !== how) return Errno.EAGAIN;
      return kernel.block((finish) =>
        owner.shared.awaitLock(request, () => kernel.host.post(() => finish(0))),
      );
    },
  };
}

/** Runs a command of fcntl(2) that has a `struct flock`. */
function lockRecord(files: Files, file: Descriptor, command: number, at: number): number {
  const { kernel } = files;
  const { host, memory } = kernel;
  const describe = (lock: RecordLock | null): 0 => {
    if (lock === null) return memory.setUint32(at, recordLockTypes.indexOf('unlock'));
    const length = lock.end === Infinity ? 0 : lock.end - lock.start;
    return memory.setStruct(at, 32, [recordLockTypes.indexOf(lock.type), lock.start, length, unknownPid]);
  };
  // A program asks about its standard input to learn whether the kernel has a command.
  if (!(file instanceof OpenFile)) return Control.getLock.includes(command) ? describe(null) : 0;
  const type = recordLockTypes[memory.uint32(at) & 0xffff];
  const from = file.offsetOf(memory.int64(at + 8), memory.uint32(at) >>> 16);
  const length = memory.int64(at + 16);
  const start = from + Math.min(0, length);
  if (type === undefined || start < 0) return Errno.EINVAL;
  const lock = { type, start, end: length === 0 ? Infinity : start + Math.abs(length) };
  const own = command >= 36 ? (file.recordLocks = host.files.recordLocksOf(file.number)) : null;
  if (Control.getLock.includes(command))
    return describe(
      own === null ? host.files.findConflictingLock(file.number, lock) : own.findConflict(file, lock),
    );
  if ((type === 'read' && !file.canRead) || (type === 'write' && !file.canWrite)) return Errno.EBADF;
  files.lockOwners.add(file);
  const tryLock = catchingFileErrors(() =>
    (own?.set(file, lock) ?? host.files.lockRange(file.number, lock)) ? 0 : Errno.EAGAIN,
  ) as () => number;
  const errno = tryLock();
  if (errno !== Errno.EAGAIN || Control.setLock.includes(command)) return errno;
  return kernel.block((finish) => {
    const retry = (): void => {
      const result = tryLock();
      if (result === Errno.EAGAIN) host.post(retry, lockRetryNs);
      else finish(result);
    };
    host.post(retry, lockRetryNs);
  });
}
