/**
 * Real directories as the core's `Disk`: one that a member runs on, and one that is only looked at.
 *
 * A member writes without waiting, asks for syncs, and is told when they are done. What must hold:
 *
 * - The log's files have a queue of syncs, and all else has another: only a new file of the log waits for the backend. In each, completions come in the order in
 *   which the syncs were asked for, and never from within a call.
 * - In each, one sync runs at a time. The kernel tells of a failed write-back once: of two syncs of a file, one would report success for lost bytes.
 * - After a failed sync all later ones of the file fail: the kernel may have dropped what it could not write.
 *
 * Syncs of one file that wait next to each other are done as one, which covers all that was written before it begins:
 *
 *     asked for    a1  a2  a3  b4  a5
 *     done         a1, then a2 and a3 as one, then b4, then a5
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

/** Only the member's user may look at its data (etcd: 0700 and 0600). */
const directoryMode = 0o700;
const fileMode = 0o600;
/** Files that need no sync are kept open up to this many: the log's last, the database, and a snapshot on its way. */
const openFilesMax = 16;

/**
 * A member's data directory. Writes go to the operating system's page cache at once; syncs run in Node's thread pool. Only reads throw: errors
 * of writes come with the file's next sync, those of names with the next sync of a directory.
 */
export class DirectoryDisk implements Disk {
  readonly root: string;
  private readonly calls: SyncCalls;
  private readonly onDisk: (token: Token, error: DiskErrorCode | null) => void;
  private readonly logQueue = new SyncQueue();
  private readonly otherQueue = new SyncQueue();
  /** By path, least recently used first. */
  private readonly files = new Map<string, OpenFile>();
  /** Files that could not be opened for writing. */
  private readonly openErrors = new Map<string, DiskErrorCode>();
  private nameError: DiskErrorCode | null = null;

  /** The directory must exist. `onDisk` is told of completed syncs. */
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

  /** The open file, or null: then the next sync of the path reports why. */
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
      if (file.dirty || file.syncsUnderWay > 0) continue;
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
    file.syncsUnderWay++;
    const earlier = unopened ?? file.takeWriteError();
    this.queueOf(path).submit(file, (error) => {
      file.syncDone();
      this.onDisk(token, earlier ?? error);
    });
  }

  /** Also while the log's folder is being made under another name. */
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
    // All in one queue: an error of a name is told before any later name is called durable.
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

  /** Waits for the syncs under way, closes every file, calls back. The disk must not be used any more. */
  close(done: () => void): void {
    const busy = [this.logQueue, this.otherQueue].find(({ isIdle }) => !isIdle);
    // A completion in one may ask for a sync in the other.
    if (busy !== undefined) return busy.whenIdle(() => this.close(done));
    for (const path of this.files.keys()) this.forget(path);
    done();
  }
}

/** The operating system's syncs, replaceable so that their failures can be tested. */
export interface SyncCalls {
  fdatasync(descriptor: number, done: (error: NodeJS.ErrnoException | null) => void): void;
  fsync(descriptor: number, done: (error: NodeJS.ErrnoException | null) => void): void;
}

export const systemCalls: SyncCalls = { fdatasync, fsync };

/**
 * A file that is written to. It stays open from the first write to the sync that covers it: the kernel reports a failed write-back
 * only to who had the file open.
 */
class OpenFile implements SyncTarget {
  /** Not all that was written has been submitted to a sync. */
  dirty = false;
  /** Syncs submitted and not completed. */
  syncsUnderWay = 0;
  private readonly descriptor: number;
  private readonly calls: SyncCalls;
  /** Of a write, for the next sync to report. */
  private writeError: DiskErrorCode | null = null;
  /** A sync has failed: the kernel may have dropped the pages, so no later sync can be believed. */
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

  /** The error of the writes since the last call. */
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
    this.syncsUnderWay--;
    if (this.closing && this.syncsUnderWay === 0) closeSync(this.descriptor);
  }

  /** Closes the file, or lets the last sync do it. */
  close(): void {
    if (this.closing) return;
    this.closing = true;
    if (this.syncsUnderWay === 0) closeSync(this.descriptor);
  }
}

/** One sync of a directory's names. */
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
        done(error === null ? null : diskErrorCode(error));
      });
    },
  };
}

/** Stands for a file that could not be opened. */
const noFile: SyncTarget = { sync: (done) => void setImmediate(done, null) };

type SyncDone = (error: DiskErrorCode | null) => void;

/** What can be synced: an open file or a directory. */
interface SyncTarget {
  /** Starts the operating system's sync; `done` comes later, never from within the call. */
  sync(done: SyncDone): void;
}

interface Waiting {
  readonly target: SyncTarget;
  readonly done: SyncDone;
}

/** Syncs one at a time, in the order of submission; neighbours of one target are done as one. */
class SyncQueue {
  private readonly waiting: Waiting[] = [];
  private underWay = false;
  private readonly idleListeners: (() => void)[] = [];

  submit(target: SyncTarget, done: SyncDone): void {
    this.waiting.push({ target, done });
    if (!this.underWay) this.start();
  }

  get isIdle(): boolean {
    return !this.underWay;
  }

  /** Calls back when the syncs that are under way have ended. */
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
    this.underWay = true;
    first.target.sync((error) => {
      // Still under way while they are told: what that submits must wait for its turn.
      for (const { done } of this.waiting.splice(0, count)) done(error);
      this.underWay = false;
      this.start();
    });
  }
}

/** A real directory that is only looked at: whatever would change it throws DiskError with EROFS. */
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

/** Reads go through one buffer of this size, and blocks of zeros are not copied. */
const blockBytes = 1024 * 1024;
const zeroBlock = Buffer.alloc(blockBytes);

/** The real path of a port's path. Throws DiskError if it would lead out of the directory. */
function pathInside(root: string, path: string): string {
  const parts = path.split('/');
  if (path.startsWith('/') || path.includes('\0') || parts.includes('..')) {
    throw new DiskError('ENOENT', path, 'a path outside of the directory:');
  }
  return join(root, ...parts);
}

/** The port's code for an error of the operating system; what has none of its own is an input/output error. */
function diskErrorCode(error: unknown): DiskErrorCode {
  const code = error instanceof Error ? (error as NodeJS.ErrnoException).code : undefined;
  if (code === 'ENOENT' || code === 'ENOTDIR') return 'ENOENT';
  if (code === 'ENOSPC' || code === 'EDQUOT' || code === 'EFBIG') return 'ENOSPC';
  if (code === 'EROFS' || code === 'EACCES' || code === 'EPERM') return 'EROFS';
  return 'EIO';
}

/**
 * Reads a part of a file, fewer bytes at its end. A log's file is 64 MB of which most are zeros: those blocks are never touched in
 * the result, so they take no memory. Throws DiskError.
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
    // Somebody cut the file off meanwhile.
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

/** Names in byte order; empty if there is no such directory. Throws DiskError. */
function namesIn(root: string, path: string): readonly string[] {
  try {
    return readdirSync(pathInside(root, path)).sort(compareStrings);
  } catch (error) {
    const code = diskErrorCode(error);
    if (code === 'ENOENT') return [];
    throw new DiskError(code, path, 'list');
  }
}
