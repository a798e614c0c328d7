/**
 * The file system calls of a Go process: WASI's, and those that overlay/syscall.go adds. They translate to
 * the world's `FileSystem`. A sync or a slow read blocks only its goroutine.
 */
import { FileError } from '../../world/disk/inodes.ts';
import type { FileStatus, OpenOptions } from '../../world/disk/filesystem.ts';
import { type Descriptor, FileTypes, type Kernel } from './kernel.ts';
import { StandardStream } from './output.ts';
import { Mapping, type SharedFile, sharedFileOf, type Window, windowBytesMax } from './shared_files.ts';
import { Errno, type Imports, wasmPageBytes } from './wasm.ts';

/** WASI's `oflags`, `fdflags`, `rights` and `lookupflags`. */
const Open = { create: 1, directory: 2, exclusive: 4, truncate: 8 } as const;
const Flag = { append: 1, sync: 16 } as const;
const Right = { read: 2n, write: 64n } as const;
const followsSymlinks = 1;
/** The constants of overlay/syscall.go. */
const Lock = { shared: 1, exclusive: 2, nonBlocking: 4, unlock: 8 } as const;
const protectionWrite = 2;
const mapAnonymous = 0x20;

/** The only preopened directory is the root, after the standard streams. */
const rootDescriptor = 3;
const umask = 0o022;
/** By descriptor. On Linux they are links to the process's own streams. */
const streamPaths = ['/dev/stdin', '/dev/stdout', '/dev/stderr'];
const direntBytes = 24;
const zeros = Buffer.alloc(65_536);

/** An open file description. */
class OpenFile implements Descriptor {
  readonly type: number;
  readonly isPollable = false;
  readonly path: string;
  readonly options: OpenOptions;
  /** Its descriptor in the `FileSystem`. */
  readonly number: number;
  readonly shared: SharedFile;
  offset = 0;
  /** The entries of a directory, as of the last read from its start. */
  entries: Uint8Array[] = [];
  private readonly kernel: Kernel;
  private readonly syncsWrites: boolean;

  constructor(kernel: Kernel, path: string, options: OpenOptions, syncsWrites = false) {
    const { host } = kernel;
    this.kernel = kernel;
    this.path = path;
    this.options = options;
    this.syncsWrites = syncsWrites;
    this.number = host.files.open(path, options);
    const { type, ino, size } = this.status;
    this.type = FileTypes[type];
    this.shared = sharedFileOf(host, ino);
    if (options.truncate === true) for (const mapping of this.shared.mappings) mapping.truncate(size);
  }

  get status(): FileStatus {
    return this.kernel.host.files.stat(this.number);
  }

  read(into: Uint8Array, countAt: number, offset = -1): number {
    const { host, memory } = this.kernel;
    const bytes = host.files.read(this.number, into.length, offset < 0 ? this.offset : offset);
    into.set(bytes);
    if (offset < 0) this.offset += bytes.length;
    memory.setUint32(countAt, bytes.length);
    const delayNs = host.files.drawReadDelayNs();
    return delayNs === 0 ? 0 : this.kernel.block((finish) => host.post(() => finish(0), delayNs));
  }

  write(bytes: Uint8Array, countAt: number, offset = -1): number {
    const { host, memory } = this.kernel;
    const start = this.options.append === true ? this.status.size : offset < 0 ? this.offset : offset;
    const count = host.files.write(this.number, bytes, start);
    for (const mapping of this.shared.mappings) mapping.show(bytes.subarray(0, count), start);
    host.checkRunning();
    if (offset < 0) this.offset = start + count;
    memory.setUint32(countAt, count);
    return this.syncsWrites && this.type === FileTypes.file ? this.sync() : 0;
  }

  /** Reads a range in parts, without those that are all zeros, which is most of a preallocated file. */
  readWrittenParts(offset: number, length: number): { readonly bytes: Uint8Array; readonly at: number }[] {
    const end = Math.min(offset + length, this.status.size);
    const parts = [];
    for (let at = offset; at < end; at += zeros.length) {
      const bytes = this.kernel.host.files.read(this.number, Math.min(zeros.length, end - at), at);
      if (!zeros.subarray(0, bytes.length).equals(bytes)) parts.push({ bytes, at });
    }
    return parts;
  }

  sync(): number {
    return this.kernel.block((finish) =>
      this.kernel.host.files.fsync(this.number, (error) => finish(error === null ? 0 : Errno[error])),
    );
  }

  close(): void {
    this.shared.unlock(this);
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
class Files {
  readonly kernel: Kernel;
  /** The permissions of what the next call creates, if Go has passed any. */
  private nextMode: number | null = null;

  constructor(kernel: Kernel) {
    this.kernel = kernel;
    kernel.descriptors.add(new OpenFile(kernel, '/', { read: true }));
  }

  /** Throws FileError unless the descriptor is a file's. */
  get(descriptor: number): OpenFile {
    const found = this.kernel.descriptors.get(descriptor);
    if (found instanceof OpenFile) return found;
    throw new FileError(found === undefined ? 'EBADF' : 'EINVAL', 'go');
  }

  /** Returns the absolute form of a path that is relative to an open directory. */
  pathOf(directory: number, at: number, length: number): string {
    const base = directory === rootDescriptor ? '' : this.get(directory).path;
    return `${base}/${this.kernel.memory.text(at, length)}`;
  }

  setNextMode(mode: number): void {
    this.nextMode = mode;
  }

  takeMode(): number {
    const mode = (this.nextMode ?? 0o777) & 0o7777 & ~umask;
    this.nextMode = null;
    return mode;
  }
}

/** Creates the calls. Call it when the standard streams are the only descriptors. */
export function fileCalls(kernel: Kernel): Imports {
  const files = new Files(kernel);
  const calls = {
    ...descriptorCalls(files),
    ...nameCalls(files),
    ...lockCalls(files),
    ...mappingCalls(files),
  };
  return Object.fromEntries(Object.entries(calls).map(([name, call]) => [name, catchingFileErrors(call)]));
}

function descriptorCalls(files: Files): Imports {
  const { host, memory, descriptors } = files.kernel;
  return {
    fd_prestat_get: (fd: number, at: number) =>
      fd === rootDescriptor ? memory.setUint32(at, 0) + memory.setUint32(at + 4, 1) : Errno.EBADF,
    fd_prestat_dir_name: (_fd: number, at: number) => void memory.setText(at, 1, '/'),
    fd_pread: (fd: number, vector: number, _count: number, offset: bigint, countAt: number) =>
      files.get(fd).read(memory.vector(vector), countAt, Number(offset)),
    fd_pwrite: (fd: number, vector: number, _count: number, offset: bigint, countAt: number) =>
      files.get(fd).write(memory.vector(vector), countAt, Number(offset)),
    fd_sync: (fd: number) => files.get(fd).sync(),
    fd_seek(fd: number, distance: bigint, whence: number, resultAt: number) {
      const file = descriptors.get(fd);
      if (!(file instanceof OpenFile)) return file === undefined ? Errno.EBADF : Errno.ESPIPE;
      const offset = Number(distance) + (whence === 0 ? 0 : whence === 1 ? file.offset : file.status.size);
      return offset < 0 ? Errno.EINVAL : memory.setUint64(resultAt, (file.offset = offset));
    },
    fd_filestat_set_size(fd: number, size: bigint) {
      const { number, shared } = files.get(fd);
      host.files.ftruncate(number, Number(size));
      for (const mapping of shared.mappings) mapping.truncate(Number(size));
    },
    fd_filestat_get(fd: number, at: number) {
      const found = descriptors.get(fd);
      if (found === undefined) return Errno.EBADF;
      if (found instanceof OpenFile) return writeStatus(files.kernel, at, found.status);
      memory.bytes(at, statusBytes).fill(0)[16] = found.type;
      return 0;
    },
    /** A cookie is an index. The last entry may be cut off, and Go then asks for it again. */
    fd_readdir(fd: number, at: number, length: number, cookie: bigint, countAt: number) {
      const file = files.get(fd);
      if (cookie === 0n) file.entries = host.files.readdir(file.number).map(encodeEntry);
      let count = 0;
      for (const entry of file.entries.slice(Number(cookie))) {
        const part = entry.subarray(0, length - count);
        memory.bytes(at + count, part.length).set(part);
        count += part.length;
      }
      return memory.setUint32(countAt, count);
    },
  };
}

/** Returns a WASI `dirent` and its name. */
function encodeEntry({ name, type }: { name: string; type: FileStatus['type'] }, index: number): Uint8Array {
  const entry = Buffer.concat([Buffer.alloc(direntBytes), Buffer.from(name)]);
  entry.writeUInt32LE(index + 1, 0);
  entry.writeUInt32LE(entry.length - direntBytes, 16);
  entry.writeUInt8(FileTypes[type], 20);
  return entry;
}

const statusBytes = 72;

/** Writes Go's `Stat_t`, which is a WASI `filestat` followed by the mode. */
function writeStatus({ memory }: Kernel, at: number, status: FileStatus): 0 {
  const { ino, type, links, size, atimeNs, mtimeNs, ctimeNs, mode } = status;
  const fields = [1, ino, FileTypes[type], links, size, atimeNs, mtimeNs, ctimeNs, mode];
  for (const [index, value] of fields.entries()) memory.setUint64(at + 8 * index, value);
  return 0;
}

function nameCalls(files: Files): Imports {
  const { kernel } = files;
  const { host, memory } = kernel;
  type Path = [directory: number, at: number, length: number];
  const onPath =
    (call: (path: string) => void) =>
    (...path: Path) =>
      call(files.pathOf(...path));
  return {
    create_mode: (mode: number) => files.setNextMode(mode),
    path_open(
      directory: number,
      lookup: number,
      at: number,
      length: number,
      how: number,
      rights: bigint,
      _inherited: bigint,
      flags: number,
      resultAt: number,
    ) {
      const options = {
        read: (rights & Right.read) !== 0n || (how & Open.directory) !== 0,
        write: (rights & Right.write) !== 0n,
        append: (flags & Flag.append) !== 0,
        create: (how & Open.create) !== 0,
        exclusive: (how & Open.exclusive) !== 0,
        truncate: (how & Open.truncate) !== 0,
        directory: (how & Open.directory) !== 0,
        noFollow: lookup !== followsSymlinks,
        mode: files.takeMode(),
      };
      const path = files.pathOf(directory, at, length);
      const stream = kernel.descriptors.get(streamPaths.indexOf(path));
      const file =
        stream instanceof StandardStream
          ? stream
          : new OpenFile(kernel, path, options, (flags & Flag.sync) !== 0);
      return memory.setUint32(resultAt, kernel.descriptors.add(file));
    },
    path_create_directory: onPath((path) => host.files.mkdir(path, files.takeMode())),
    path_unlink_file: onPath((path) => host.files.unlink(path)),
    path_remove_directory: onPath((path) => host.files.rmdir(path)),
    path_rename: (from: number, at: number, length: number, ...to: Path) =>
      host.files.rename(files.pathOf(from, at, length), files.pathOf(...to)),
    path_link: (from: number, _lookup: number, at: number, length: number, ...to: Path) =>
      host.files.link(files.pathOf(from, at, length), files.pathOf(...to)),
    path_symlink: (at: number, length: number, ...link: Path) =>
      host.files.symlink(memory.text(at, length), files.pathOf(...link)),
    path_readlink(
      directory: number,
      at: number,
      length: number,
      into: number,
      room: number,
      countAt: number,
    ) {
      const target = host.files.readlink(files.pathOf(directory, at, length));
      return memory.setUint32(countAt, memory.setText(into, room, target));
    },
    path_filestat_get: (directory: number, lookup: number, at: number, length: number, into: number) =>
      writeStatus(
        kernel,
        into,
        host.files.stat(files.pathOf(directory, at, length), lookup === followsSymlinks),
      ),
    path_filestat_set_times: (
      fd: number,
      _: number,
      at: number,
      length: number,
      atimeNs: bigint,
      mtimeNs: bigint,
    ) => host.files.setAttributes(files.pathOf(fd, at, length), { atimeNs, mtimeNs }),
    chmod: (fd: number, at: number, length: number, mode: number) =>
      host.files.setAttributes(length === 0 ? files.get(fd).number : files.pathOf(fd, at, length), {
        mode: mode & 0o7777,
      }),
  };
}

function lockCalls(files: Files): Imports {
  const { kernel } = files;
  const owners = new Set<OpenFile>();
  kernel.host.onEnd(() => owners.forEach((owner) => owner.shared.unlock(owner)));
  return {
    flock(fd: number, how: number) {
      const owner = files.get(fd);
      const operation = how & ~Lock.nonBlocking;
      if (operation === Lock.unlock) return owner.shared.unlock(owner);
      if (operation !== Lock.shared && operation !== Lock.exclusive) return Errno.EINVAL;
      const request = { owner, isExclusive: operation === Lock.exclusive };
      owners.add(owner);
      if (owner.shared.tryLock(request)) return 0;
      if (operation !== how) return Errno.EAGAIN;
      return kernel.block((finish) =>
        owner.shared.awaitLock(request, () => kernel.host.post(() => finish(0))),
      );
    },
  };
}

function mappingCalls(files: Files): Imports {
  const { kernel } = files;
  const { host, memory } = kernel;
  const free: Window[] = [];
  /** By address. An anonymous mapping has no file. */
  const mapped = new Map<number, { readonly mapping: Mapping; readonly file: SharedFile | null }>();
  const bytesFor = (length: number): number =>
    Math.min(windowBytesMax, Math.max(1, Math.ceil(length / wasmPageBytes)) * wasmPageBytes);
  const findFree = (length: number): number => free.findIndex(({ bytes }) => bytes >= bytesFor(length));
  host.onEnd(() => mapped.forEach(({ mapping, file }) => file?.mappings.delete(mapping)));
  return {
    mmap_needs: (length: number) => (findFree(length) < 0 ? bytesFor(length) : 0),
    mmap(fd: number, offset: number, length: number, protection: number, flags: number, addressAt: number) {
      if (memory.uint32(addressAt) !== 0)
        free.push({ address: memory.uint32(addressAt), bytes: bytesFor(length) });
      if (length <= 0 || offset < 0 || offset % 4096 !== 0) return Errno.EINVAL;
      const file = (flags & mapAnonymous) === 0 ? files.get(fd) : null;
      if (file === null && length > windowBytesMax)
        return kernel.unsupported('anonymous mappings of this size');
      if (file !== null && file.type !== FileTypes.file) return Errno.ENODEV;
      if (file !== null && file.options.read !== true) return Errno.EACCES;
      if (file !== null && (protection & protectionWrite) !== 0)
        return kernel.unsupported('writable mappings of files');
      const contents = file?.readWrittenParts(offset, length) ?? [];
      const [window] = free.splice(findFree(length), 1) as [Window];
      const mapping = new Mapping(kernel, window, file?.path ?? '', offset, length);
      mapped.set(window.address, { mapping, file: file?.shared ?? null });
      file?.shared.mappings.add(mapping);
      for (const { bytes, at } of contents) mapping.show(bytes, at);
      host.checkRunning();
      return memory.setUint32(addressAt, window.address);
    },
    munmap(address: number) {
      const { mapping, file } = mapped.get(address >>> 0) ?? {};
      if (mapping === undefined) return Errno.EINVAL;
      if (file === null) memory.bytes(address, mapping.window.bytes).fill(0);
      mapping.truncate(0);
      file?.mappings.delete(mapping);
      mapped.delete(address >>> 0);
      free.push(mapping.window);
      return 0;
    },
  };
}
