/**
 * The system calls of SQLite's WebAssembly build, in the ABI of Emscripten's C library. SQLite's own Unix
 * layer (os_unix.c) runs on top of them, so journals, syncs of directories and locks work as they do on
 * Linux. Every write and sync is an I/O boundary, so a fault can end the process in the middle of a commit.
 *
 * Each process has its own linear memory, so a shared mapping is a copy of the machine's pages
 * (sql_calls.ts). Only one process runs at a time, and SQLite touches the pages only under its locks. It
 * is therefore enough to publish changes before each call on a file, and to fetch those of other processes
 * after each lock. A connection makes no system call for a lock that another one of its process holds, so
 * each statement also starts with a fetch.
 */
import { msg } from '../../../base/message.ts';
import { blockBytes } from '../../../world/disk/disk.ts';
import type { FileStatus } from '../../../world/disk/filesystem.ts';
import { OpenFlag, openOptionsOf } from '../../../world/disk/open_flags.ts';
import type { RecordLock } from '../../../world/disk/record_locks.ts';
import { WasiErrno } from '../../wasi_errno.ts';
import { codeOf } from '../fs/errors.ts';
import { FileCalls, typeBits } from '../fs/requests.ts';
import { locationOf, type NodeProcess } from '../process.ts';
import type { Heap } from './heap.ts';

/** Emscripten numbers its errors as WASI does. */
const errnos: Readonly<Record<string, number>> = WasiErrno;
const errnoOf = (code: string): number => errnos[code] ?? errnoOf('EIO');

const FcntlCommand = { getLock: 12, setLock: 13 };
const lockTypes = ['read', 'write', 'unlock'] as const;
const statBytes = 96;
const userId = 1000;
const pageBytes = 65_536;
const msPerDay = 86_400_000;

interface Mapping {
  readonly shared: Buffer;
  /** The contents when the process last published or fetched them. */
  readonly synced: Buffer;
}

/**
 * The module's allocator, for the system calls. It is one of the exports, which exist only after the imports.
 */
export interface Allocator {
  allocateAligned(alignment: number, length: number): number;
}

/** One process's imports of the SQLite module. */
export class SqliteSystemCalls {
  private readonly process: NodeProcess;
  private readonly heap: Heap;
  private readonly allocator: Allocator;
  private readonly files: ReturnType<FileCalls['as']>;
  /** The offset of each open descriptor. Keeping it here saves a call to the other thread for each seek. */
  private readonly offsets = new Map<number, number>();
  private readonly walIndexes = new Set<number>();
  /** By address. */
  private readonly mappings = new Map<number, Mapping>();
  private isLockedOut = false;

  constructor(process: NodeProcess, heap: Heap, allocator: Allocator) {
    this.process = process;
    this.heap = heap;
    this.allocator = allocator;
    this.files = new FileCalls(process).as('sqlite');
  }

  /** Returns the function for an import. One that SQLite can do without fails with ENOSYS. */
  importOf(module: string, name: string): (...args: never[]) => number {
    const pure = this.pureCalls[name];
    if (pure !== undefined) return pure;
    const call = this.fileCalls[name];
    // WASI functions return an errno, and Linux system calls its negation.
    const sign = module === 'env' ? -1 : 1;
    return (...args) => {
      if (call === undefined) return sign * errnoOf('ENOSYS');
      this.publishMappings();
      try {
        return call(...args) ?? 0;
      } catch (error) {
        return sign * errnoOf(codeOf(error));
      }
    };
  }

  /** Brings the shared mappings up to date. */
  refreshMappings(): void {
    this.publishMappings();
    this.fetchMappings();
  }

  /** The `xSleep` of SQLite's VFS, which its busy handler calls between two attempts to get a lock. */
  sleep(durationUs: number): void {
    // A worker thread can block while virtual time passes. A main thread cannot (see children/atomics.ts).
    if (this.process.spec.child?.thread !== undefined)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationUs / 1000);
    else if (this.isLockedOut)
      this.process.system.send.warn(
        msg(
          'node/sqlite-busy',
          "SQLite's busy timeout takes no virtual time in a main thread, so a lock of another process gives SQLITE_BUSY at once: end each transaction before the next await, or retry",
        ),
        locationOf(),
      );
  }

  private readonly pureCalls: Readonly<Record<string, (...args: never[]) => number>> = {
    emscripten_date_now: () => Math.floor(this.process.wallMs),
    emscripten_get_now: () => this.process.uptimeMs,
    emscripten_get_heap_max: () => 2 ** 31,
    emscripten_resize_heap: (neededBytes: number) => {
      const { memory } = this.heap;
      if (neededBytes < 0) return 0;
      const targetBytes = Math.min(2 ** 31, Math.max(neededBytes, 1.5 * memory.buffer.byteLength));
      memory.grow(Math.ceil((targetBytes - memory.buffer.byteLength) / pageBytes));
      return 1;
    },
    clock_time_get: (_clock: number, _precision: bigint, result: number) => {
      this.heap.view.setBigInt64(result, BigInt(Math.floor(this.process.wallMs)) * 1_000_000n, true);
      return 0;
    },
    environ_sizes_get: (count: number, size: number) => {
      for (const address of [count, size]) this.heap.writeInts(address, 0);
      return 0;
    },
    environ_get: () => 0,
    __syscall_geteuid32: () => userId,
    _tzset_js: () => 0,
    _localtime_js: (seconds: bigint, result: number) => {
      const date = new Date(Number(seconds) * 1000);
      const [year, month, day] = [date.getFullYear(), date.getMonth(), date.getDate()];
      const dayOfYear = (Date.UTC(year, month, day) - Date.UTC(year, 0, 1)) / msPerDay;
      const time = [date.getSeconds(), date.getMinutes(), date.getHours()];
      this.heap.writeInts(result, ...time, day, month, year - 1900, date.getDay(), dayOfYear, 0);
      return 0;
    },
  };

  private readonly fileCalls: Readonly<Record<string, (...args: never[]) => number | void>> = {
    __syscall_openat: (_directory: number, path: number, flags: number, rest: number) =>
      this.open(this.pathAt(path), flags, rest),
    fd_close: (descriptor: number) => {
      this.walIndexes.delete(descriptor);
      this.offsets.delete(descriptor);
      this.files.close(descriptor);
    },
    // SQLite seeks only from the start of a file.
    fd_seek: (descriptor: number, offset: bigint, _whence: number, result: number) => {
      this.offsets.set(descriptor, Number(offset));
      this.heap.view.setBigInt64(result, offset, true);
    },
    fd_read: (descriptor: number, vectors: number, _count: number, result: number) =>
      this.transfer(descriptor, vectors, result, (buffer, offset) => {
        const bytes = this.files.read(descriptor, buffer.length, offset);
        buffer.set(bytes);
        return bytes.length;
      }),
    // The copy keeps the whole linear memory from being sent to the other thread.
    fd_write: (descriptor: number, vectors: number, _count: number, result: number) =>
      this.transfer(descriptor, vectors, result, (buffer, offset) =>
        this.files.write(descriptor, new Uint8Array(buffer), offset),
      ),
    fd_sync: (descriptor: number) => this.process.block(this.files.fsyncNow(descriptor)),
    __syscall_ftruncate64: (descriptor: number, size: bigint) => {
      if (this.walIndexes.has(descriptor)) this.process.system.send.discardShared(descriptor);
      this.files.ftruncate(descriptor, Number(size));
    },
    __syscall_fcntl64: (descriptor: number, command: number, rest: number) =>
      this.fcntl(descriptor, command, rest),
    __syscall_fstat64: (descriptor: number, result: number) =>
      this.writeStat(result, this.files.stat(descriptor)),
    __syscall_stat64: (path: number, result: number) =>
      this.writeStat(result, this.files.stat(this.pathAt(path))),
    __syscall_lstat64: (path: number, result: number) =>
      this.writeStat(result, this.files.stat(this.pathAt(path), false)),
    __syscall_faccessat: (_directory: number, path: number, mode: number) =>
      this.files.access(this.pathAt(path), mode),
    __syscall_fchmod: (descriptor: number, mode: number) => this.files.setAttributes(descriptor, { mode }),
    __syscall_unlinkat: (_directory: number, path: number) => this.files.unlink(this.pathAt(path)),
    __syscall_readlinkat: (_directory: number, path: number, buffer: number, length: number) =>
      this.heap.bytes(buffer, length).write(this.files.readlink(this.pathAt(path))),
    __syscall_getcwd: (buffer: number, length: number) =>
      this.heap.bytes(buffer, length).write(`${this.process.api.cwd?.() ?? '/'}\0`),
    _mmap_js: (...args: [number, number, number, number, bigint, number, number]) => {
      const [length, , , descriptor, offset, isAllocated, result] = args;
      // Without a mapping of the database itself, SQLite reads it with read(2).
      if (!this.walIndexes.has(descriptor)) return -errnoOf('ENODEV');
      this.heap.writeInts(result, this.map(descriptor, Number(offset), length));
      this.heap.writeInts(isAllocated, 1);
      return 0;
    },
    _munmap_js: (address: number) => void this.mappings.delete(address),
  };

  private pathAt(address: number): string {
    return this.heap.readString(address) ?? '';
  }

  private open(path: string, flags: number, rest: number): number {
    const mode = (flags & OpenFlag.create) === 0 ? 0 : this.heap.readInt(rest);
    const umask = this.process.api.umask?.() ?? 0o022;
    const descriptor = this.files.open(path, openOptionsOf(flags, mode & ~umask));
    if (path.endsWith('-shm')) this.walIndexes.add(descriptor);
    return descriptor;
  }

  /** read(2) and write(2) pass a single vector. */
  private transfer(
    descriptor: number,
    vector: number,
    result: number,
    move: (buffer: Buffer, offset: number) => number,
  ): void {
    const { heap } = this;
    const offset = this.offsets.get(descriptor) ?? 0;
    const count = move(heap.bytes(heap.readInt(vector), heap.readInt(vector + 4)), offset);
    this.offsets.set(descriptor, offset + count);
    heap.writeInts(result, count);
  }

  private writeStat(address: number, { type, mode, links, size, ino }: FileStatus): void {
    const { heap } = this;
    heap.bytes(address, statBytes).fill(0);
    heap.writeInts(address, 1, mode | typeBits[type], links, userId, userId);
    heap.view.setBigInt64(address + 24, BigInt(size), true);
    heap.writeInts(address + 32, blockBytes);
    heap.view.setBigInt64(address + 88, BigInt(ino), true);
  }

  private fcntl(descriptor: number, command: number, rest: number): number {
    if (command !== FcntlCommand.getLock && command !== FcntlCommand.setLock) return 0;
    const { view } = this.heap;
    // struct flock: a short for the type, and two 64-bit numbers at 8 and 16 for the start and the length.
    const address = this.heap.readInt(rest);
    const [start = 0, length = 0] = [8, 16].map((field) => Number(view.getBigInt64(address + field, true)));
    const type = lockTypes[view.getInt16(address, true)] ?? 'unlock';
    const lock: RecordLock = { type, start, end: length === 0 ? Infinity : start + length };
    if (command === FcntlCommand.getLock) {
      const conflict = this.files.findConflictingLock(descriptor, lock);
      view.setInt16(address, lockTypes.indexOf(conflict?.type ?? 'unlock'), true);
      return 0;
    }
    const isGranted = this.files.lockRange(descriptor, lock);
    if (type !== 'unlock') this.isLockedOut = !isGranted;
    this.fetchMappings();
    return isGranted ? 0 : -errnoOf('EAGAIN');
  }

  private map(descriptor: number, offset: number, length: number): number {
    const shared = Buffer.from(this.process.system.call.mapShared(descriptor, offset, length));
    const address = this.allocator.allocateAligned(pageBytes, length);
    this.mappings.set(address, { shared, synced: Buffer.from(shared) });
    this.heap.bytes(address, length).set(shared);
    return address;
  }

  /**
   * Copies only the changed bytes, because other processes may have changed the rest since the last fetch.
   */
  private publishMappings(): void {
    for (const [address, { shared, synced }] of this.mappings) {
      const own = this.heap.bytes(address, shared.length);
      for (let start = 0; start < own.length; start += blockBytes) {
        const end = start + blockBytes;
        if (own.compare(synced, start, end, start, end) === 0) continue;
        for (let at = start; at < end; at++)
          if (own[at] !== synced[at]) shared[at] = synced[at] = own[at] as number;
      }
    }
  }

  private fetchMappings(): void {
    for (const [address, { shared, synced }] of this.mappings) {
      synced.set(shared);
      this.heap.bytes(address, shared.length).set(shared);
    }
  }
}
