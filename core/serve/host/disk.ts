/**
 * Implements the core's `Disk` on a real directory, in a writable and a read-only variant.
 *
 * A member writes to the page cache, requests syncs and is notified when they complete. The invariants are:
 *
 * - WAL files have one sync queue. All other files and all directories share a second queue. So a WAL sync
 *   waits for backend syncs only when a new segment needs a directory sync.
 * - Within a queue, syncs complete in request order, and always asynchronously.
 * - Each queue runs one sync at a time. The kernel reports a failed write-back only once, so a concurrent
 *   sync of the same file could report success for lost data.
 * - After a sync fails, all later syncs of that file fail, because the kernel may have dropped the dirty
 *   pages.
 *
 * Adjacent queued syncs of the same file are merged into one, which covers every write made before it starts.
 * Here the letter is the file and the digit is the request:
 *
 *     requested   a1  a2  a3  b4  a5
 *     performed   a1, then a2 and a3 as one, then b4, then a5
 */
import {
  closeSync,
  constants,
  fdatasync,
  fstatSync,
  fsync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmdirSync,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { compareStrings } from '../../base/bytes.ts';
import {
  bytesOf,
  type BytesOnDemand,
  type Disk,
  DiskError,
  type DiskErrorCode,
  type Token,
} from '../../ports.ts';
import { walDirectory } from '../../server/boot.ts';

/** As in etcd, only the owner can access the data. */
const directoryMode = 0o700;
const fileMode = 0o600;
/** Above this many open files, files whose writes are all synced are closed, least recently used first. */
const openFilesMax = 16;
const isWindows = process.platform === 'win32';

/**
 * A member's data directory. Writes go straight to the OS page cache, and syncs run in Node's thread pool.
 * Only reads throw. A write error is reported by the file's next sync. An error from a rename, remove or
 * mkdir is reported by the next directory sync.
 */
export class DirectoryDisk implements Disk {
  readonly root: string;
  private readonly calls: SyncCalls;
  private readonly onDisk: (token: Token, error: DiskErrorCode | null) => void;
  private readonly logQueue = new SyncQueue();
  private readonly otherQueue = new SyncQueue();
  /** The open files by path, least recently used first. */
  private readonly files = new Map<string, OpenFile>();
  /** For each file that could not be opened for writing, the error that its next sync will report. */
  private readonly openErrors = new Map<string, DiskErrorCode>();
  private nameError: DiskErrorCode | null = null;

  /** `root` must exist. `onDisk` is called for each completed sync. */
  constructor(
    root: string,
    onDisk: (token: Token, error: DiskErrorCode | null) => void,
    calls: SyncCalls = systemCalls,
  ) {
    this.root = root;
    this.calls = calls;
    this.onDisk = onDisk;
  }

  write(path: string, offsetBytes: number, written: Uint8Array | BytesOnDemand): void {
    this.open(path, constants.O_RDWR | constants.O_CREAT)?.write(offsetBytes, bytesOf(written));
  }

  truncate(path: string, sizeBytes: number): void {
    this.open(path, constants.O_RDWR)?.truncate(sizeBytes);
  }

  /**
   * Opens a file for writing, or returns it if it is already open. Returns null on failure, and the next sync
   * of the path then reports the error.
   */
  private open(path: string, flags: number): OpenFile | null {
    const known = this.files.get(path);
    if (known !== undefined) {
      this.files.delete(path);
      this.files.set(path, known);
      return known;
    }
    try {
      const file = new OpenFile(openSync(pathInside(this.root, path), flags, fileMode), this.calls);
      this.files.set(path, file);
      this.closeUnused();
      return file;
    } catch (error) {
      this.openErrors.set(path, diskErrorCode(error));
      return null;
    }
  }

  private closeUnused(): void {
    for (const [path, file] of this.files) {
      if (this.files.size <= openFilesMax) return;
      if (file.dirty || file.syncsInFlight > 0) continue;
      this.files.delete(path);
      file.close();
    }
  }

  private forget(path: string): void {
    this.files.get(path)?.close();
    this.files.delete(path);
    this.openErrors.delete(path);
  }

  rename(from: string, to: string): void {
    this.changeNames(() => {
      // Windows neither replaces an open file nor renames a directory that has one.
      if (isWindows)
        for (const path of this.files.keys())
          if (path === to || path.startsWith(`${from}/`)) this.forget(path);
      renameSync(pathInside(this.root, from), pathInside(this.root, to));
      this.forget(to);
      for (const [path, file] of this.files) {
        if (path !== from && !path.startsWith(`${from}/`)) continue;
        this.files.delete(path);
        this.files.set(to + path.slice(from.length), file);
      }
    });
  }

  remove(path: string): void {
    this.changeNames(() => {
      const real = pathInside(this.root, path);
      const found = statSync(real, { throwIfNoEntry: false });
      if (found === undefined) return;
      this.forget(path);
      if (found.isDirectory()) rmdirSync(real);
      else unlinkSync(real);
    });
  }

  makeDirectory(path: string): void {
    this.changeNames(() => {
      const real = pathInside(this.root, path);
      if (statSync(real, { throwIfNoEntry: false })?.isDirectory() === true) return;
      mkdirSync(real, { mode: directoryMode });
    });
  }

  private changeNames(change: () => void): void {
    try {
      change();
    } catch (error) {
      this.nameError ??= diskErrorCode(error);
    }
  }

  sync(path: string, token: Token): void {
    const unopened = this.takeOpenError(path);
    const file = this.open(path, constants.O_RDWR);
    if (file === null) {
      const error = unopened ?? this.takeOpenError(path);
      this.queueOf(path).submit(noFile, () => this.onDisk(token, error));
      return;
    }
    file.dirty = false;
    file.syncsInFlight++;
    const earlier = unopened ?? file.takeWriteError();
    this.queueOf(path).submit(file, (error) => {
      file.syncDone();
      this.onDisk(token, earlier ?? error);
    });
  }

  /**
   * Returns the sync queue for a path. The `walDirectory` prefix also matches the temporary directory in
   * which a new WAL is created.
   */
  private queueOf(path: string): SyncQueue {
    return path.startsWith(walDirectory) ? this.logQueue : this.otherQueue;
  }

  private takeOpenError(path: string): DiskErrorCode | null {
    const error = this.openErrors.get(path) ?? null;
    this.openErrors.delete(path);
    return error;
  }

  syncDirectory(path: string, token: Token): void {
    const earlier = this.nameError;
    this.nameError = null;
    // All directory syncs use the same queue. So a failed rename, remove or mkdir is reported before any
    // later directory sync reports success.
    const target = directorySync(pathInside(this.root, path), this.calls);
    this.otherQueue.submit(target, (error) => this.onDisk(token, earlier ?? error));
  }

  read(path: string, offsetBytes: number, lengthBytes: number): Uint8Array {
    return readPart(this.root, path, offsetBytes, lengthBytes);
  }

  sizeBytes(path: string): number {
    return fileSize(this.root, path);
  }

  list(path: string): readonly string[] {
    return namesIn(this.root, path);
  }

  /** Waits for pending syncs, closes every file and calls `done`. The disk must not be used afterwards. */
  close(done: () => void): void {
    const busy = [this.logQueue, this.otherQueue].find(({ isIdle }) => !isIdle);
    // A completion in one queue may request a sync in the other, so check both again.
    if (busy !== undefined) return busy.whenIdle(() => this.close(done));
    for (const path of this.files.keys()) this.forget(path);
    done();
  }
}

/** The OS sync calls. Tests replace them to inject failures. */
export interface SyncCalls {
  fdatasync(descriptor: number, done: (error: NodeJS.ErrnoException | null) => void): void;
  fsync(descriptor: number, done: (error: NodeJS.ErrnoException | null) => void): void;
}

export const systemCalls: SyncCalls = { fdatasync, fsync };

/**
 * A file open for writing. It stays open from the first write until the sync that covers it, because the
 * kernel reports a failed write-back only to descriptors that were open at the time.
 */
class OpenFile implements SyncTarget {
  /** Whether the file has writes for which no sync was requested yet. */
  dirty = false;
  /** Syncs submitted and not completed. */
  syncsInFlight = 0;
  private readonly descriptor: number;
  private readonly calls: SyncCalls;
  /** A write error for the next sync to report. */
  private writeError: DiskErrorCode | null = null;
  /** The error of a failed sync. The kernel may have dropped the pages, so no later sync can be trusted. */
  private failed: DiskErrorCode | null = null;
  private closing = false;

  constructor(descriptor: number, calls: SyncCalls) {
    this.descriptor = descriptor;
    this.calls = calls;
  }

  write(offsetBytes: number, bytes: Uint8Array): void {
    this.attempt(() => {
      for (let at = 0; at < bytes.length;) {
        at += writeSync(this.descriptor, bytes, at, bytes.length - at, offsetBytes + at);
      }
    });
  }

  truncate(sizeBytes: number): void {
    this.attempt(() => ftruncateSync(this.descriptor, sizeBytes));
  }

  private attempt(change: () => void): void {
    this.dirty = true;
    try {
      change();
    } catch (error) {
      this.writeError ??= diskErrorCode(error);
    }
  }

  /** Returns and clears the first write error since the last call. */
  takeWriteError(): DiskErrorCode | null {
    const error = this.writeError;
    this.writeError = null;
    return error;
  }

  sync(done: SyncDone): void {
    if (this.failed !== null) {
      setImmediate(done, this.failed);
      return;
    }
    this.calls.fdatasync(this.descriptor, (error) => {
      if (error !== null) this.failed = diskErrorCode(error);
      done(this.failed);
    });
  }

  syncDone(): void {
    this.syncsInFlight--;
    if (this.closing && this.syncsInFlight === 0) closeSync(this.descriptor);
  }

  /** Closes the file now, or after its last pending sync. */
  close(): void {
    if (this.closing) return;
    this.closing = true;
    if (this.syncsInFlight === 0) closeSync(this.descriptor);
  }
}

/** Returns a target that syncs a directory's entries. */
function directorySync(path: string, calls: SyncCalls): SyncTarget {
  return {
    sync(done) {
      let descriptor: number;
      try {
        descriptor = openSync(path, 'r');
      } catch (error) {
        setImmediate(done, diskErrorCode(error));
        return;
      }
      calls.fsync(descriptor, (error) => {
        closeSync(descriptor);
        // Windows cannot sync a directory. NTFS journals the changes to one.
        done(error === null || (isWindows && error.code === 'EPERM') ? null : diskErrorCode(error));
      });
    },
  };
}

/**
 * A no-op sync target that stands in for a file that could not be opened, so that its error is still reported
 * in queue order.
 */
const noFile: SyncTarget = { sync: (done) => void setImmediate(done, null) };

type SyncDone = (error: DiskErrorCode | null) => void;

/** An open file or a directory. */
interface SyncTarget {
  /** Starts the OS sync. `done` is always called asynchronously. */
  sync(done: SyncDone): void;
}

interface PendingSync {
  readonly target: SyncTarget;
  readonly done: SyncDone;
}

/** Runs syncs one at a time in submission order, merging adjacent syncs of the same target. */
class SyncQueue {
  private readonly waiting: PendingSync[] = [];
  private isSyncing = false;
  private readonly idleListeners: (() => void)[] = [];

  submit(target: SyncTarget, done: SyncDone): void {
    this.waiting.push({ target, done });
    if (!this.isSyncing) this.start();
  }

  get isIdle(): boolean {
    return !this.isSyncing;
  }

  /** Calls `listener` when the queue next becomes empty. */
  whenIdle(listener: () => void): void {
    this.idleListeners.push(listener);
  }

  private start(): void {
    const [first] = this.waiting;
    if (first === undefined) {
      for (const listener of this.idleListeners.splice(0)) listener();
      return;
    }
    const other = this.waiting.findIndex(({ target }) => target !== first.target);
    const count = other < 0 ? this.waiting.length : other;
    this.isSyncing = true;
    first.target.sync((error) => {
      // Keep `isSyncing` true during the callbacks, so that a sync that they submit waits in the queue
      // instead of starting.
      for (const { done } of this.waiting.splice(0, count)) done(error);
      this.isSyncing = false;
      this.start();
    });
  }
}

/** A read-only view of a real directory. Every mutation throws DiskError with EROFS. */
export class ReadOnlyDisk implements Disk {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  read(path: string, offsetBytes: number, lengthBytes: number): Uint8Array {
    return readPart(this.root, path, offsetBytes, lengthBytes);
  }

  sizeBytes(path: string): number {
    return fileSize(this.root, path);
  }

  list(path: string): readonly string[] {
    return namesIn(this.root, path);
  }

  write(path: string): void {
    refuse(path, 'write');
  }

  truncate(path: string): void {
    refuse(path, 'truncate');
  }

  rename(from: string): void {
    refuse(from, 'rename');
  }

  remove(path: string): void {
    refuse(path, 'remove');
  }

  makeDirectory(path: string): void {
    refuse(path, 'make the directory');
  }

  sync(path: string): void {
    refuse(path, 'sync');
  }

  syncDirectory(path: string): void {
    refuse(path, 'sync');
  }
}

function refuse(path: string, what: string): never {
  throw new DiskError('EROFS', path, what);
}

/** Files are read in blocks of this size. `readBlocks` does not copy blocks that hold only zeros. */
const blockBytes = 1024 * 1024;
const zeroBlock = Buffer.alloc(blockBytes);

/** Resolves `path` against `root`. Throws DiskError if it would escape the directory. */
function pathInside(root: string, path: string): string {
  const parts = path.split('/');
  if (path.startsWith('/') || path.includes('\0') || parts.includes('..')) {
    throw new DiskError('ENOENT', path, 'a path outside of the directory:');
  }
  return join(root, ...parts);
}

/** Maps an OS error to a `DiskErrorCode`. Unknown errors become EIO. */
function diskErrorCode(error: unknown): DiskErrorCode {
  const code = error instanceof Error ? (error as NodeJS.ErrnoException).code : undefined;
  if (code === 'ENOENT' || code === 'ENOTDIR') return 'ENOENT';
  if (code === 'ENOSPC' || code === 'EDQUOT' || code === 'EFBIG') return 'ENOSPC';
  if (code === 'EROFS' || code === 'EACCES' || code === 'EPERM') return 'EROFS';
  return 'EIO';
}

/**
 * Reads part of a file, stopping early at EOF. Throws DiskError.
 *
 * Blocks of zeros are never written into the result, so they use no physical memory. This matters because a
 * 64 MB WAL segment may be mostly zeros.
 */
function readPart(root: string, path: string, offsetBytes: number, lengthBytes: number): Uint8Array {
  let descriptor = -1;
  try {
    descriptor = openSync(pathInside(root, path), 'r');
    const size = fstatSync(descriptor).size;
    return readBlocks(descriptor, offsetBytes, Math.max(0, Math.min(lengthBytes, size - offsetBytes)));
  } catch (error) {
    if (error instanceof DiskError) throw error;
    throw new DiskError(diskErrorCode(error), path, 'read');
  } finally {
    if (descriptor >= 0) closeSync(descriptor);
  }
}

function readBlocks(descriptor: number, start: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  const block = Buffer.allocUnsafe(Math.min(blockBytes, length));
  let at = 0;
  while (at < length) {
    const wanted = Math.min(block.length, length - at);
    const got = readSync(descriptor, block, 0, wanted, start + at);
    // The file was truncated during the read.
    if (got === 0) return bytes.subarray(0, at);
    if (block.compare(zeroBlock, 0, got, 0, got) !== 0) bytes.set(block.subarray(0, got), at);
    at += got;
  }
  return bytes;
}

/** Size in bytes; -1 if there is no such file, or it is a directory. */
function fileSize(root: string, path: string): number {
  const found = statSync(pathInside(root, path), { throwIfNoEntry: false });
  return found?.isFile() === true ? found.size : -1;
}

/** Lists a directory in byte order. Returns an empty list if it does not exist. Throws DiskError. */
function namesIn(root: string, path: string): readonly string[] {
  try {
    return readdirSync(pathInside(root, path)).sort(compareStrings);
  } catch (error) {
    const code = diskErrorCode(error);
    if (code === 'ENOENT') return [];
    throw new DiskError(code, path, 'list');
  }
}
