/**
 * The requests of Node's native `fs` binding, each as the system calls that libuv makes for it. They have the
 * binding's names and arguments. A request that waits between two system calls is a generator (see
 * thread_pool.ts), and the same code serves the `Sync`, callback and Promise forms.
 */
import { msg } from '../../../base/message.ts';
import { blockBytes } from '../../../world/disk/disk.ts';
import type { FileStatus, FileSystem } from '../../../world/disk/filesystem.ts';
import type { FileAttributes, FileType } from '../../../world/disk/inodes.ts';
import { OpenFlag, openOptionsOf, syncsWrites } from '../../../world/disk/open_flags.ts';
import { fileConstants as constants } from '../../javascript/linux_constants.ts';
import { locationOf, type NodeProcess } from '../process.ts';
import { createProxy } from '../protocol.ts';
import { codeOf, encodeName, fileError, type NativePath, orUndefined, textOf } from './errors.ts';
import type { Steps } from './thread_pool.ts';

/** The system calls that take and return only data. */
type Files = Omit<FileSystem, 'mount' | 'install' | 'fsync' | 'watch' | 'directoryAt'>;
/** A file offset. Anything but a whole number from 0 means the descriptor's own offset. */
type Position = number | bigint | null | undefined;
type Encoding = BufferEncoding | 'buffer' | null | undefined;

const { O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_APPEND } = constants;

/** The user and the group of every process and every file. */
const ownerId = 1000;
/**
 * Linux copies a large write into the page cache piece by piece. Readers see the pieces arrive, and SIGKILL
 * ends the write between two of them.
 */
const pieceBytes = 256 * 1024;
const pieceNs = 150_000;
const nsPerSecond = 1_000_000_000n;
const ext4Magic = 0xef53;

/** The bits of `st_mode` that give a file's type. */
export const typeBits: Readonly<Record<FileType, number>> = {
  file: constants.S_IFREG,
  directory: constants.S_IFDIR,
  symlink: constants.S_IFLNK,
  device: constants.S_IFCHR,
  socket: constants.S_IFSOCK,
};

/** libuv's `uv_dirent_type_t`. */
export const direntTypes: Readonly<Record<FileType, number>> = {
  file: 1,
  directory: 2,
  symlink: 3,
  socket: 5,
  device: 6,
};

/** The paths that open a standard stream again. */
const standardStreams = new Map(
  ['stdin', 'stdout', 'stderr'].flatMap((name, descriptor) =>
    [`/dev/${name}`, `/dev/fd/${descriptor}`, `/proc/self/fd/${descriptor}`].map(
      (path) => [path, descriptor] as const,
    ),
  ),
);

/** Returns the 18 fields of a `uv_stat_t`, in the binding's order. */
export function statFields(status: FileStatus): bigint[] {
  const { type, mode, links, ino, size } = status;
  const blocks = type === 'symlink' ? 0 : Math.ceil(size / blockBytes) * (blockBytes / 512);
  const times = [status.atimeNs, status.mtimeNs, status.ctimeNs, status.birthtimeNs].flatMap((ns) => {
    const fraction = ((ns % nsPerSecond) + nsPerSecond) % nsPerSecond;
    return [(ns - fraction) / nsPerSecond, fraction];
  });
  const fields = [1, mode | typeBits[type], links, ownerId, ownerId, 0, blockBytes, ino, size, blocks];
  return [...fields.map(BigInt), ...times];
}

/** Packs fields into the array type that the `bigint` option asks for. */
export function packFields(fields: readonly bigint[], bigint: unknown): Float64Array | BigInt64Array {
  return bigint === true ? BigInt64Array.from(fields) : Float64Array.from(fields, Number);
}

function offsetOf(position: Position): number {
  const offset = typeof position === 'bigint' ? Number(position) : position;
  return typeof offset === 'number' && Number.isInteger(offset) && offset >= 0 ? offset : -1;
}

const bytesOf = (view: ArrayBufferView, start = 0, length = view.byteLength - start): Buffer =>
  Buffer.from(view.buffer, view.byteOffset + start, length);

/** Converts the seconds of `utimes` to attributes. libuv keeps whole microseconds. */
function timesOf(atime: number, mtime: number): Partial<FileAttributes> {
  const toNs = (seconds: number): bigint => BigInt(Math.round(seconds * 1e6)) * 1000n;
  return {
    ...(Number.isFinite(atime) && { atimeNs: toNs(atime) }),
    ...(Number.isFinite(mtime) && { mtimeNs: toNs(mtime) }),
  };
}

/** One process's system calls on files, as Node's `fs` needs them. */
export class FileCalls {
  private readonly process: NodeProcess;

  constructor(process: NodeProcess) {
    this.process = process;
  }

  /** Returns the system calls. Their errors name this `syscall` and these paths, as the program gave them. */
  as(syscall: string, ...paths: NativePath[]): Files {
    return createProxy((call) => {
      const result = this.process.system.call.file(call);
      if ('code' in result) throw fileError(result.code, syscall, ...paths);
      return result.value;
    }) as Files;
  }

  /** Returns a path's metadata, or undefined if `stat` fails. */
  find(path: NativePath, follow = true): FileStatus | undefined {
    return orUndefined(() => this.as('stat').stat(textOf(path), follow));
  }
}

/** Each public method implements the binding's function of the same name. */
export class Requests {
  readonly #process: NodeProcess;
  readonly #calls: FileCalls;
  /** The flags with which each descriptor was opened. */
  readonly #flags = new Map<number, number>();
  /** Writes the rest of the large write that is in progress. It stands for waiting for the inode's lock. */
  #finishWrite: (() => void) | null = null;

  constructor(process: NodeProcess) {
    this.#process = process;
    this.#calls = new FileCalls(process);
  }

  #masked(mode: number): number {
    return mode & 0o7777 & ~(this.#process.api.umask?.() ?? 0o022);
  }

  // --- Descriptors

  open(path: NativePath, flags: number, mode: number): number {
    return this.#open(path, flags, mode, this.#calls.as('open', path));
  }

  #open(path: NativePath, flags: number, mode: number, files: Files): number {
    const text = textOf(path);
    const descriptor =
      standardStreams.get(text) ?? files.open(text, openOptionsOf(flags, this.#masked(mode)));
    // A Buffer has no address here, so its alignment cannot be checked.
    if ((flags & OpenFlag.direct) !== 0)
      this.#process.system.send.warn(
        msg(
          'node/direct-io',
          'O_DIRECT is not simulated for Node: on Linux, a transfer fails with EINVAL unless its buffer, offset and length are aligned',
        ),
        locationOf(),
      );
    this.#flags.set(descriptor, flags);
    return descriptor;
  }

  close(descriptor: number): void {
    if (descriptor <= 2) return;
    this.#finishWrite?.();
    this.#calls.as('close').close(descriptor);
  }

  read(
    descriptor: number,
    view: ArrayBufferView,
    start: number,
    length: number,
    at: Position,
  ): Steps<number> {
    return this.readBuffers(descriptor, [bytesOf(view, start, length)], at);
  }

  *readBuffers(descriptor: number, views: readonly ArrayBufferView[], at: Position): Steps<number> {
    const files = this.#calls.as('read');
    const delayNs = files.drawReadDelayNs();
    if (delayNs > 0) yield delayNs;
    const length = views.reduce((sum, view) => sum + view.byteLength, 0);
    const bytes = bytesOf(files.read(descriptor, length, offsetOf(at)));
    let copied = 0;
    for (const view of views) if (copied < bytes.length) copied += bytes.copy(bytesOf(view), 0, copied);
    return copied;
  }

  readFileUtf8(file: NativePath | number, flags: number): string {
    const descriptor = typeof file === 'number' ? file : this.open(file, flags, 0o666);
    try {
      const pieces: Uint8Array[] = [];
      do pieces.push(this.#calls.as('read').read(descriptor, pieceBytes));
      while (pieces.at(-1)?.length === pieceBytes);
      return Buffer.concat(pieces).toString();
    } finally {
      if (descriptor !== file) this.close(descriptor);
    }
  }

  writeBuffer(
    descriptor: number,
    view: ArrayBufferView,
    start: number,
    length: number,
    at: Position,
  ): Steps<number> {
    return this.#write(descriptor, bytesOf(view, start, length), offsetOf(at));
  }

  writeBuffers(descriptor: number, views: readonly ArrayBufferView[], at: Position): Steps<number> {
    return this.#write(descriptor, Buffer.concat(views.map((view) => bytesOf(view))), offsetOf(at));
  }

  writeString(descriptor: number, text: string, at: Position, encoding: unknown): Steps<number> {
    const known = typeof encoding === 'string' && Buffer.isEncoding(encoding) ? encoding : 'utf8';
    return this.#write(descriptor, Buffer.from(text, known), offsetOf(at));
  }

  *writeFileUtf8(file: NativePath | number, text: string, flags: number, mode: number): Steps {
    const descriptor = typeof file === 'number' ? file : this.open(file, flags, mode);
    try {
      for (let rest = Buffer.from(text); rest.length > 0;)
        rest = rest.subarray(yield* this.#write(descriptor, rest, -1));
    } finally {
      if (descriptor !== file) this.close(descriptor);
    }
  }

  /** Like libuv, writes until all is written or a call fails, and reports that error only if nothing was. */
  *#write(descriptor: number, bytes: Buffer, offset: number, files = this.#calls.as('write')): Steps<number> {
    if (descriptor === 1 || descriptor === 2) {
      this.#process.print(descriptor === 1 ? 'info' : 'error', bytes);
      return bytes.length;
    }
    this.#finishWrite?.();
    const flags = this.#flags.get(descriptor) ?? 0;
    let written = 0;
    let isDone = false;
    const writePiece = (): boolean => {
      if (isDone) return false;
      // Copy the piece, because posting a small Buffer to another thread would clone its whole memory pool.
      const piece = new Uint8Array(bytes.subarray(written, written + pieceBytes));
      const write = (): number => files.write(descriptor, piece, offset < 0 ? -1 : offset + written);
      const count = written === 0 ? write() : (orUndefined(write) ?? 0);
      written += count;
      isDone = count === 0 || written === bytes.length;
      return !isDone;
    };
    const finish = (): void => {
      while (writePiece());
      this.#finishWrite = null;
    };
    // Appends are atomic for other processes too, so no time may pass between their pieces.
    if ((flags & O_APPEND) !== 0) finish();
    while (writePiece()) {
      this.#finishWrite = finish;
      yield pieceNs;
    }
    if (this.#finishWrite === finish) this.#finishWrite = null;
    if (syncsWrites(flags) && written > 0) yield { descriptor, syscall: 'write' };
    return written;
  }

  ftruncate(descriptor: number, size: number): void {
    this.#finishWrite?.();
    this.#calls.as('ftruncate').ftruncate(descriptor, size);
  }

  *fsync(descriptor: number): Steps {
    if (descriptor > 2) yield { descriptor, syscall: 'fsync' };
  }

  *fdatasync(descriptor: number): Steps {
    if (descriptor > 2) yield { descriptor, syscall: 'fdatasync' };
  }

  *copyFile(from: NativePath, to: NativePath, mode: number | null | undefined): Steps {
    const files = this.#calls.as('copyfile', from, to);
    const has = (flag: number): boolean => ((mode ?? 0) & flag) !== 0;
    const source = this.#open(from, 0, 0, files);
    let target = -1;
    try {
      const status = files.stat(source);
      target = this.#open(
        to,
        O_WRONLY | O_CREAT | (has(constants.COPYFILE_EXCL) ? O_EXCL : 0),
        status.mode,
        files,
      );
      if (files.stat(target).ino === status.ino) return;
      files.ftruncate(target, 0);
      files.setAttributes(target, { mode: status.mode });
      // ext4 cannot share blocks between files.
      if (has(constants.COPYFILE_FICLONE_FORCE)) throw fileError('ENOTSUP', 'copyfile', from, to);
      for (let offset = 0, count = 1; offset < status.size && count > 0; offset += count) {
        if (offset > 0) yield pieceNs;
        count = yield* this.#write(target, bytesOf(files.read(source, pieceBytes, offset)), -1, files);
      }
    } catch (error) {
      if (target >= 0) orUndefined(() => this.unlink(to));
      throw error;
    } finally {
      for (const descriptor of [source, target]) this.close(descriptor);
    }
  }

  // --- Names

  /**
   * With `recursive`, returns the first directory that it created. Only asynchronous calls pass `request`.
   * As in Node, their errors name the ancestor that failed, and are ENOTDIR if that is a dangling link.
   */
  mkdir(path: NativePath, mode: number, recursive: boolean, request?: unknown): string | undefined {
    const calls = this.#calls;
    let first: string | undefined;
    for (const missing = [textOf(path)]; missing.length > 0;) {
      const next = missing.pop() as string;
      const namesAncestor = request !== undefined && missing.length > 0;
      const files = calls.as('mkdir', namesAncestor ? next : path);
      try {
        files.mkdir(next, this.#masked(mode) & 0o1777);
        first ??= next;
      } catch (error) {
        const code = codeOf(error);
        const parent = next.slice(0, Math.max(0, next.lastIndexOf('/')));
        if (recursive && code === 'ENOENT' && parent !== '') missing.push(next, parent);
        else if (!recursive || code !== 'EEXIST') throw error;
        else if (namesAncestor && calls.find(next)?.type !== 'directory')
          throw fileError('ENOTDIR', 'mkdir', next);
        else if (files.stat(next).type !== 'directory')
          throw missing.length > 0 ? fileError('ENOTDIR', 'mkdir', path) : error;
      }
    }
    return recursive ? first : undefined;
  }

  mkdtemp(prefix: NativePath, encoding: Encoding): string | Buffer {
    const path = this.#unusedPath(prefix);
    this.#calls.as('mkdtemp', `${textOf(prefix)}XXXXXX`).mkdir(path, this.#masked(0o700));
    return encodeName(path, encoding);
  }

  mkstemp(prefix: NativePath, encoding: Encoding): [path: string | Buffer, descriptor: number] {
    const path = this.#unusedPath(prefix);
    const files = this.#calls.as('mkstemp', `${textOf(prefix)}XXXXXX`);
    return [encodeName(path, encoding), this.#open(path, O_RDWR | O_CREAT | O_EXCL, 0o600, files)];
  }

  #unusedPath(prefix: NativePath): string {
    for (;;) {
      const suffix = this.#process.random.below(36 ** 6).toString(36);
      const path = textOf(prefix) + suffix.padStart(6, '0');
      if (this.#calls.find(path, false) === undefined) return path;
    }
  }

  rmdir(path: NativePath): void {
    this.#calls.as('rmdir', path).rmdir(textOf(path));
  }

  unlink(path: NativePath): void {
    this.#calls.as('unlink', path).unlink(textOf(path));
  }

  /** Removes a tree. Node has checked `force` and `recursive` before it calls this. */
  rmSync(path: NativePath): void {
    const files = this.#calls.as('rm', path);
    const remove = (at: string, type: FileType | undefined): void => {
      if (type === 'directory') {
        for (const entry of files.readdir(at)) remove(`${at}/${entry.name}`, entry.type);
        files.rmdir(at);
      } else if (type !== undefined) files.unlink(at);
    };
    remove(textOf(path), this.#calls.find(path, false)?.type);
  }

  rename(from: NativePath, to: NativePath): void {
    this.#calls.as('rename', from, to).rename(textOf(from), textOf(to));
  }

  link(from: NativePath, to: NativePath): void {
    this.#calls.as('link', from, to).link(textOf(from), textOf(to));
  }

  symlink(target: NativePath, path: NativePath): void {
    this.#calls.as('symlink', target, path).symlink(textOf(target), textOf(path));
  }

  // --- Lookups

  access(path: NativePath, mode: number | null | undefined): void {
    this.#calls.as('access', path).access(textOf(path), mode ?? 0);
  }

  existsSync(path: NativePath): boolean {
    return this.#calls.find(path) !== undefined;
  }

  /** Returns 0 for a file, 1 for a directory, and a negative number for an error. */
  internalModuleStat(path: NativePath): number {
    const status = this.#calls.find(path);
    return status === undefined ? -2 : Number(status.type === 'directory');
  }

  stat(path: NativePath, bigint: unknown, _request: unknown, throwIfNoEntry?: boolean): object | undefined {
    return this.#stat('stat', path, bigint, throwIfNoEntry);
  }

  lstat(path: NativePath, bigint: unknown, _request: unknown, throwIfNoEntry?: boolean): object | undefined {
    return this.#stat('lstat', path, bigint, throwIfNoEntry);
  }

  #stat(syscall: string, path: NativePath, bigint: unknown, throwIfNoEntry = true): object | undefined {
    try {
      const status = this.#calls.as(syscall, path).stat(textOf(path), syscall === 'stat');
      return packFields(statFields(status), bigint);
    } catch (error) {
      if (throwIfNoEntry || !['ENOENT', 'ENOTDIR'].includes(codeOf(error))) throw error;
      return undefined;
    }
  }

  fstat(descriptor: number, bigint: unknown): object {
    return packFields(statFields(this.#calls.as('fstat').stat(descriptor)), bigint);
  }

  statfs(path: NativePath, bigint: unknown): object {
    const { totalBytes, freeBytes } = this.#calls.as('statfs', path).statfs(textOf(path));
    const [blocks, free] = [totalBytes / blockBytes, Math.floor(freeBytes / blockBytes)];
    // The second size is that of a fragment.
    return packFields(
      [ext4Magic, blockBytes, blockBytes, blocks, free, free, blocks, blocks].map(BigInt),
      bigint,
    );
  }

  readdir(path: NativePath, encoding: Encoding, withTypes: boolean): unknown[] {
    const entries = this.#calls.as('scandir', path).readdir(textOf(path));
    const names = entries.map(({ name }) => encodeName(name, encoding));
    return withTypes ? [names, entries.map(({ type }) => direntTypes[type])] : names;
  }

  /**
   * Lists a tree breadth first, and follows links. Returns the relative paths or, `withTypes`, the names,
   * their types, the number of entries in each directory, and the directories' relative paths.
   */
  readdirRecursive(root: NativePath, encoding: Encoding, withTypes: boolean): unknown[] {
    const calls = this.#calls;
    const pathOf = (relative: string): string =>
      relative === '' ? textOf(root) : `${textOf(root).replace(/\/$/, '')}/${relative}`;
    const directories = [''];
    const [names, types, counts]: [unknown[], number[], number[]] = [[], [], []];
    for (const directory of directories) {
      const entries = calls.as('scandir', pathOf(directory)).readdir(pathOf(directory));
      counts.push(entries.length);
      for (const { name, type } of entries) {
        const relative = directory === '' ? name : `${directory}/${name}`;
        names.push(encodeName(withTypes ? name : relative, encoding));
        types.push(direntTypes[type]);
        const targetType = type === 'symlink' ? calls.find(pathOf(relative))?.type : type;
        if (targetType === 'directory') directories.push(relative);
      }
    }
    return withTypes ? [names, types, counts, directories.map((each) => encodeName(each, encoding))] : names;
  }

  readlink(path: NativePath, encoding: Encoding): string | Buffer {
    return encodeName(this.#calls.as('readlink', path).readlink(textOf(path)), encoding);
  }

  realpath(path: NativePath, encoding: Encoding): string | Buffer {
    return encodeName(this.#calls.as('realpath', path).realpath(textOf(path)), encoding);
  }

  // --- Metadata

  chmod(path: NativePath, mode: number): void {
    this.#setAttributes('chmod', path, { mode: mode & 0o7777 });
  }

  fchmod(descriptor: number, mode: number): void {
    this.#setAttributes('fchmod', descriptor, { mode: mode & 0o7777 });
  }

  utimes(path: NativePath, atime: number, mtime: number): void {
    this.#setAttributes('utime', path, timesOf(atime, mtime));
  }

  lutimes(path: NativePath, atime: number, mtime: number): void {
    this.#setAttributes('lutime', path, timesOf(atime, mtime));
  }

  futimes(descriptor: number, atime: number, mtime: number): void {
    this.#setAttributes('futime', descriptor, timesOf(atime, mtime));
  }

  chown(path: NativePath, uid: number, gid: number): void {
    this.#setOwner('chown', path, [uid, gid]);
  }

  lchown(path: NativePath, uid: number, gid: number): void {
    this.#setOwner('lchown', path, [uid, gid]);
  }

  fchown(descriptor: number, uid: number, gid: number): void {
    this.#setOwner('fchown', descriptor, [uid, gid]);
  }

  /** Only root can give a file away (chown(2)), so the owner never changes. An id of -1 keeps it. */
  #setOwner(syscall: string, file: NativePath | number, ids: readonly number[]): void {
    this.#setAttributes(syscall, file, {});
    if (ids.some((id) => id !== ownerId && (id | 0) !== -1))
      throw fileError('EPERM', syscall, ...(typeof file === 'number' ? [] : [file]));
  }

  #setAttributes(syscall: string, file: NativePath | number, attributes: Partial<FileAttributes>): void {
    const calls = this.#calls;
    if (typeof file === 'number') calls.as(syscall).setAttributes(file, attributes);
    else calls.as(syscall, file).setAttributes(textOf(file), attributes, !syscall.startsWith('l'));
  }
}
