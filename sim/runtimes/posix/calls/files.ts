/** The system calls on paths and metadata. They resolve relative paths, and leave the rest to the world. */
import { blockBytes } from '../../../world/disk/disk.ts';
import type { FileStatus } from '../../../world/disk/filesystem.ts';
import { currentPathOf, type FileType } from '../../../world/disk/inodes.ts';
import type { VirtualDirectory } from '../../../world/disk/names.ts';
import { OpenFlag, openOptionsOf } from '../../../world/disk/open_flags.ts';
import { Errno, hasFlag, SystemError, userId } from '../kernel/abi.ts';
import { DiskFile, type OpenFile } from '../kernel/descriptors.ts';
import type { SystemCalls } from '../kernel/executor.ts';
import type { Kernel } from '../kernel/kernel.ts';
import { Socket } from '../kernel/sockets.ts';

/** AT_FDCWD. */
const workingDirectory = -100;
const AtFlag = { noFollow: 0x100, removeDirectory: 0x200 } as const;
/** UTIME_NOW and UTIME_OMIT. */
const SpecialTime = { now: 0x3fffffff, omit: 0x3ffffffe } as const;

/** The types of `struct dirent`. `st_mode` has the same numbers from its bit 12 on. */
const typeNumbers: Readonly<Record<FileType | 'pipe', number>> = {
  pipe: 1,
  device: 2,
  directory: 4,
  file: 8,
  symlink: 10,
  socket: 12,
};
const statBytes = 96;
const statfsBytes = 64;
/** The offset of `d_name` in `struct dirent`. */
const nameOffset = 19;

/** Makes a path of the running process absolute. */
export function absolutePath(kernel: Kernel, path: string, directory = workingDirectory): string {
  if (path === '' || path.startsWith('/')) return path;
  const start = directory === workingDirectory ? kernel.process.directory : directoryOf(kernel, directory);
  return `${currentPathOf(start)}/${path}`;
}

function directoryOf(kernel: Kernel, fd: number): VirtualDirectory {
  return kernel.host.files.directoryAt(diskFileOf(kernel, fd, 'ENOTDIR').descriptor);
}

const pathAt = (kernel: Kernel, at: number, directory?: number): string =>
  absolutePath(kernel, kernel.memory.text(at), directory);

function diskFileOf({ process }: Kernel, fd: number, otherwise: SystemError['code'] = 'EINVAL'): DiskFile {
  const file = process.descriptors.get(fd);
  if (!(file instanceof DiskFile)) throw new SystemError(otherwise);
  return file;
}

/** Opens an absolute path with the flags of open(2). */
export function openFile({ host, process }: Kernel, path: string, flags: number, mode: number): DiskFile {
  // The description appends by itself, because fcntl(2) can change that flag.
  const descriptor = host.files.open(
    path,
    openOptionsOf(flags & ~OpenFlag.append, mode & 0o7777 & ~process.umask),
  );
  const { accessMode, append, nonBlocking, dataSync, metadataSync, direct } = OpenFlag;
  const kept = accessMode | append | nonBlocking | dataSync | metadataSync | direct;
  return new DiskFile(host.files, descriptor, flags & kept);
}

/** Stores a `struct stat`. */
function storeStatus({ memory }: Kernel, at: number, status: FileStatus): number {
  const { type, mode, ino, links, size } = status;
  memory.bytes.fill(0, at, at + statBytes);
  memory.setInts(at, 1, (typeNumbers[type] << 12) | mode, links, userId, userId);
  memory.setLong(at + 24, size);
  memory.setInts(at + 32, blockBytes, Math.ceil(size / blockBytes) * (blockBytes / 512));
  memory.setTime(at + 40, status.atimeNs);
  memory.setTime(at + 56, status.mtimeNs);
  memory.setTime(at + 72, status.ctimeNs);
  memory.setLong(at + 88, ino);
  return 0;
}

function storeStreamStatus({ memory }: Kernel, at: number, file: OpenFile): number {
  memory.bytes.fill(0, at, at + statBytes);
  memory.setInts(
    at,
    2,
    (typeNumbers[file instanceof Socket ? 'socket' : 'pipe'] << 12) | 0o600,
    1,
    userId,
    userId,
  );
  memory.setInts(at + 32, blockBytes);
  return 0;
}

function storeFilesystemStatus({ host, memory }: Kernel, path: string, at: number): number {
  const { totalBytes, freeBytes } = host.files.statfs(path);
  const free = Math.floor(freeBytes / blockBytes);
  memory.bytes.fill(0, at, at + statfsBytes);
  memory.setInts(at + 4, blockBytes, totalBytes / blockBytes, free, free);
  memory.setInts(at + 36, 255, blockBytes);
  return 0;
}

function getdents64(kernel: Kernel, fd: number, start: number, size: number): number {
  const { memory } = kernel;
  const directory = diskFileOf(kernel, fd, 'ENOTDIR');
  if (directory.offset === 0)
    directory.entries = [
      { name: '.', type: 'directory' },
      { name: '..', type: 'directory' },
      ...directory.files.getdents(directory.descriptor),
    ];
  let at = start;
  for (let entry; (entry = directory.entries[directory.offset]) !== undefined;) {
    const length = Math.ceil((nameOffset + Buffer.byteLength(entry.name) + 1) / 8) * 8;
    if (at + length > start + size) break;
    directory.offset++;
    // The inode number only needs to be nonzero. Looking it up would number every file.
    memory.setInts(at, 1, 0, directory.offset, 0, length | (typeNumbers[entry.type] << 16));
    memory.setText(at + nameOffset, entry.name);
    at += length;
  }
  return at - start;
}

function setTimes(kernel: Kernel, directory: number, path: number, times: number, flags: number): void {
  const { memory, host } = kernel;
  const file = path === 0 ? diskFileOf(kernel, directory).descriptor : pathAt(kernel, path, directory);
  const entries = ['atimeNs', 'mtimeNs'].flatMap((name, index) => {
    const at = times + 16 * index;
    const ns = times === 0 ? SpecialTime.now : memory.int(at + 8);
    if (ns === SpecialTime.omit) return [];
    return [
      [name, ns === SpecialTime.now ? host.wallNs() : BigInt(memory.long(at)) * 1_000_000_000n + BigInt(ns)],
    ];
  });
  host.files.setAttributes(file, Object.fromEntries(entries) as object, !hasFlag(flags, AtFlag.noFollow));
}

function truncate(kernel: Kernel, path: number, size: bigint): void {
  const file = openFile(kernel, pathAt(kernel, path), OpenFlag.writeOnly, 0);
  try {
    file.files.ftruncate(file.descriptor, Number(size));
  } finally {
    file.close();
  }
}

/** Turns a function that throws on failure into a system call that returns 0. */
function action<Args extends unknown[]>(act: (kernel: Kernel, ...args: Args) => unknown) {
  return (kernel: Kernel, ...args: Args): number => {
    act(kernel, ...args);
    return 0;
  };
}

/** The system calls of this module. */
export const fileCalls = {
  /** `rest` points to the mode. */
  openat(kernel: Kernel, directory: number, path: number, flags: number, rest: number) {
    const mode = hasFlag(flags, OpenFlag.create) ? kernel.memory.int(rest) : 0;
    return kernel.addDescriptor(() => openFile(kernel, pathAt(kernel, path, directory), flags, mode), flags);
  },
  getdents64,

  stat64: (kernel: Kernel, path: number, at: number) =>
    storeStatus(kernel, at, kernel.host.files.stat(pathAt(kernel, path))),
  lstat64: (kernel: Kernel, path: number, at: number) =>
    storeStatus(kernel, at, kernel.host.files.stat(pathAt(kernel, path), false)),
  newfstatat: (kernel: Kernel, directory: number, path: number, at: number, flags: number) =>
    storeStatus(
      kernel,
      at,
      kernel.host.files.stat(pathAt(kernel, path, directory), !hasFlag(flags, AtFlag.noFollow)),
    ),
  fstat64(kernel: Kernel, fd: number, at: number) {
    const file = kernel.process.descriptors.get(fd);
    if (file instanceof DiskFile) return storeStatus(kernel, at, file.files.stat(file.descriptor));
    return storeStreamStatus(kernel, at, file);
  },
  statfs64: (kernel: Kernel, path: number, _size: number, at: number) =>
    storeFilesystemStatus(kernel, pathAt(kernel, path), at),
  fstatfs64: (kernel: Kernel, _fd: number, _size: number, at: number) =>
    storeFilesystemStatus(kernel, '/', at),
  faccessat: action((kernel, directory: number, path: number, mode: number) =>
    kernel.host.files.access(pathAt(kernel, path, directory), mode),
  ),
  readlinkat: (kernel: Kernel, directory: number, path: number, at: number, size: number) =>
    kernel.memory.bytes.write(kernel.host.files.readlink(pathAt(kernel, path, directory)), at, size),

  mkdirat: action((kernel, directory: number, path: number, mode: number) =>
    kernel.host.files.mkdir(pathAt(kernel, path, directory), mode & 0o7777 & ~kernel.process.umask),
  ),
  rmdir: action((kernel, path: number) => kernel.host.files.rmdir(pathAt(kernel, path))),
  unlinkat: action((kernel, directory: number, path: number, flags: number) =>
    kernel.host.files[hasFlag(flags, AtFlag.removeDirectory) ? 'rmdir' : 'unlink'](
      pathAt(kernel, path, directory),
    ),
  ),
  renameat: action((kernel, fromDirectory: number, from: number, toDirectory: number, to: number) =>
    kernel.host.files.rename(pathAt(kernel, from, fromDirectory), pathAt(kernel, to, toDirectory)),
  ),
  linkat: action((kernel, fromDirectory: number, from: number, toDirectory: number, to: number) =>
    kernel.host.files.link(pathAt(kernel, from, fromDirectory), pathAt(kernel, to, toDirectory)),
  ),
  symlinkat: action((kernel, target: number, directory: number, path: number) =>
    kernel.host.files.symlink(kernel.memory.text(target), pathAt(kernel, path, directory)),
  ),

  chmod: action((kernel, path: number, mode: number) =>
    kernel.host.files.setAttributes(pathAt(kernel, path), { mode: mode & 0o7777 }),
  ),
  fchmod: action((kernel, fd: number, mode: number) =>
    kernel.host.files.setAttributes(diskFileOf(kernel, fd).descriptor, { mode: mode & 0o7777 }),
  ),
  utimensat: action(setTimes),
  truncate64: action(truncate),
  ftruncate64: action((kernel, fd: number, size: bigint) =>
    kernel.host.files.ftruncate(diskFileOf(kernel, fd).descriptor, Number(size)),
  ),
  /** Not every filesystem has it (fallocate(2)). */
  fallocate: () => -Errno.EOPNOTSUPP,
  /** Advice may be ignored. */
  fadvise64: () => 0,

  chdir: action(
    (kernel, path: number) =>
      (kernel.process.directory = kernel.host.files.directoryAt(pathAt(kernel, path))),
  ),
  fchdir: action((kernel, fd: number) => (kernel.process.directory = directoryOf(kernel, fd))),
  getcwd({ memory, process }: Kernel, at: number, size: number) {
    const path = currentPathOf(process.directory);
    return Buffer.byteLength(path) < size ? memory.setText(at, path) : -Errno.ERANGE;
  },
  umask({ process }: Kernel, mask: number) {
    const before = process.umask;
    process.umask = mask & 0o777;
    return before;
  },
} satisfies SystemCalls;
