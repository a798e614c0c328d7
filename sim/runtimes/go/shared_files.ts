/**
 * The state of a file that the Go processes of a machine share: its advisory lock (flock(2)) and its
 * read-only mappings (mmap(2)).
 *
 * WebAssembly cannot map memory, so a mapping is a window in the process's own memory, in which every write
 * to the file is repeated. A database may map far more than its file holds, as etcd does with 10 GB. The
 * window then covers only the start of the mapping.
 */
import { msg } from '../../base/message.ts';
import { fullySimulated, type ProcessHost } from '../../run/machines/process.ts';
import type { Kernel } from './kernel.ts';

/** The most bytes of a file that one mapping shows. */
export const windowBytesMax = 256 * 2 ** 20;

/** Memory that a process has reserved for mappings. */
export interface Window {
  readonly address: number;
  readonly bytes: number;
}

/** One mapping of a file. */
export class Mapping {
  readonly window: Window;
  private readonly kernel: Kernel;
  private readonly path: string;
  private readonly offset: number;
  private readonly length: number;
  /** The window is zero from here on. */
  private usedBytes = 0;

  constructor(kernel: Kernel, window: Window, path: string, offset: number, length: number) {
    this.kernel = kernel;
    this.window = window;
    this.path = path;
    this.offset = offset;
    this.length = length;
  }

  /** Shows bytes that the file now has at `fileOffset`. */
  show(bytes: Uint8Array, fileOffset: number): void {
    const at = fileOffset - this.offset;
    const [start, end] = [Math.max(0, at), Math.min(this.length, at + bytes.length)];
    if (start >= end) return;
    if (end > this.window.bytes) return this.overflow();
    this.kernel.memory
      .bytes(this.window.address + start, end - start)
      .set(bytes.subarray(start - at, end - at));
    this.usedBytes = Math.max(this.usedBytes, end);
  }

  /** Forgets the file's bytes from `fileOffset` on. */
  truncate(fileOffset: number): void {
    const start = Math.max(0, fileOffset - this.offset);
    if (start >= this.usedBytes) return;
    this.kernel.memory.bytes(this.window.address + start, this.usedBytes - start).fill(0);
    this.usedBytes = start;
  }

  private overflow(): void {
    const { host } = this.kernel;
    host.world.report(
      fullySimulated,
      msg(
        'go/mapping-full',
        '{machine} has mapped {path}, which has outgrown the {mebibytes} MiB that a mapping can show: store less data',
        { machine: host.name, path: this.path, mebibytes: windowBytesMax / 2 ** 20 },
      ),
    );
    host.exit(1);
  }
}

interface LockRequest {
  /** The open file description. */
  readonly owner: object;
  readonly isExclusive: boolean;
}

/** One inode. */
export class SharedFile {
  readonly mappings = new Set<Mapping>();
  private holders: LockRequest[] = [];
  private waiters: (LockRequest & { readonly onGranted: () => void })[] = [];

  /**
   * Takes the lock and returns true, if no other owner's lock conflicts. As on Linux, the owner first loses a
   * lock of the other kind.
   */
  tryLock(request: LockRequest): boolean {
    const held = this.holders.find(({ owner }) => owner === request.owner);
    if (held?.isExclusive === request.isExclusive) return true;
    this.holders = this.holders.filter((each) => each !== held);
    const isGranted = this.grant(request);
    this.wake();
    return isGranted;
  }

  /** Calls back once the owner has been given the lock. */
  awaitLock(request: LockRequest, onGranted: () => void): void {
    this.waiters.push({ ...request, onGranted });
  }

  /** Releases the owner's lock, or cancels its wait. */
  unlock(owner: object): void {
    this.holders = this.holders.filter((each) => each.owner !== owner);
    this.waiters = this.waiters.filter((each) => each.owner !== owner);
    this.wake();
  }

  private grant(request: LockRequest): boolean {
    const isFree = this.holders.every(({ isExclusive }) => !isExclusive && !request.isExclusive);
    if (isFree) this.holders.push(request);
    return isFree;
  }

  private wake(): void {
    for (const waiter of this.waiters.splice(0)) {
      if (this.grant(waiter)) waiter.onGranted();
      else this.waiters.push(waiter);
    }
  }
}

const filesByMachine = new WeakMap<object, Map<number, SharedFile>>();

/** Returns the shared state of the inode with this number. */
export function sharedFileOf({ machine }: ProcessHost, ino: number): SharedFile {
  const files = filesByMachine.get(machine) ?? new Map<number, SharedFile>();
  const file = files.get(ino) ?? new SharedFile();
  filesByMachine.set(machine, files.set(ino, file));
  return file;
}
