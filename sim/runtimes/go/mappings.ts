/** The system calls for mappings, and the memory that one Go process has set aside for them. */
import { msg } from '../../base/message.ts';
import { fullySimulated } from '../../run/machines/process.ts';
import { blockBytes } from '../../world/disk/disk.ts';
import type { Files, OpenFile } from './files.ts';
import { FileTypes, type Kernel, type SystemCalls } from './kernel.ts';
import { chunkBytes, Mapping, type Window } from './mapping.ts';
import { Errno } from './wasm.ts';

/**
 * A database may map far more than it uses, as etcd does with 10 GB, but a process has only 4 GiB. So the
 * window of a longer mapping covers only its start.
 */
const windowBytesMax = 256 * 2 ** 20;
/**
 * A mapping is whole up to this length if the process can write it, or if its file is already larger than a
 * window. Nothing can check those accesses.
 */
const wholeBytesMax = 2 ** 30;
/** Up to this length, the other mappings of a file see each store at the end of its turn. */
const sharedExactlyBytesMax = 16 * 2 ** 20;

const protectionWrite = 2;
const Flag = { shared: 1, private: 2, fixed: 0x10, anonymous: 0x20, sync: 0x80000 } as const;
const mayMove = 1;
const Sync = { async: 1, waits: 4 } as const;
const Advice = { dontNeed: 4, remove: 9 } as const;
/** A constant of overlay/syscall.go. */
const needsMemory = 0xfffe;

const roundUp = (bytes: number, unit: number): number => Math.ceil(bytes / unit) * unit;
const endOf = ({ address, bytes }: Window): number => address + bytes;

/** `fileBytes` is the size of the file from the mapping's offset on. */
function windowBytesFor(length: number, isWritable: boolean, fileBytes: number): number {
  const lengthMax = isWritable || fileBytes > windowBytesMax ? wholeBytesMax : windowBytesMax;
  return roundUp(length <= lengthMax ? length : windowBytesMax, chunkBytes);
}

const overlaps = (a: Window, b: Window): boolean => a.address < endOf(b) && b.address < endOf(a);

/** Returns the parts of ranges that are outside another one. */
function subtract(ranges: readonly Window[], hole: Window): Window[] {
  return ranges.flatMap((each) => {
    const after = Math.max(each.address, endOf(hole));
    return [
      { address: each.address, bytes: Math.min(endOf(each), hole.address) - each.address },
      { address: after, bytes: endOf(each) - after },
    ].filter(({ bytes }) => bytes > 0);
  });
}

/** The mappings of one process. */
export class Mappings {
  private readonly kernel: Kernel;
  private readonly files: Files;
  /** The unused memory, which is zero, in ascending order. */
  private free: Window[] = [];
  /** The memory that follows no file: anonymous mappings, and private copies of files. */
  private anonymous: Window[] = [];
  /** The parts of `anonymous` that Linux would not refill with zeros: shared memory, and copies of files. */
  private backed: Window[] = [];
  /** The mappings of files, and whether `mprotect` can make their stores reach the file. */
  private readonly mapped = new Map<Mapping, boolean>();

  /** The windows of the read-only mappings that the process had at its end. They have been zeroed. */
  private readonly cleared: Window[] = [];
  /** Whether the process could store beyond the end of a window, where nothing knows of it. */
  private mayHaveStrayStores = false;

  constructor(kernel: Kernel, files: Files) {
    this.kernel = kernel;
    this.files = files;
    kernel.host.onEnd((lostPower) => {
      for (const mapping of this.mapped.keys()) {
        // The page cache outlives the process.
        if (!lostPower) mapping.writeBack(0, Infinity);
        mapping.file.unmap();
      }
      this.forgetAll();
    });
  }

  /** Whether the process can store to a file. */
  get hasWritable(): boolean {
    return [...this.mapped.keys()].some(({ isWritable }) => isWritable);
  }

  /**
   * Drops the mappings of a process that never runs again, and returns ranges of its memory that are zero.
   * Returns null if it may have written beyond the memory that Go knows of.
   */
  clear(): Window[] | null {
    this.forgetAll();
    return this.mayHaveStrayStores ? null : [...this.free, ...this.cleared];
  }

  private forgetAll(): void {
    for (const mapping of this.mapped.keys()) {
      this.noteAccess(mapping);
      if (mapping.isWritable) continue;
      mapping.forget(0);
      this.cleared.push(mapping.window);
    }
    this.mapped.clear();
  }

  /** Call it before a mapping's length or window changes. */
  private noteAccess({ isWritable, length, window }: Mapping): void {
    this.mayHaveStrayStores ||= isWritable && length > window.bytes;
  }

  /** Takes the memory that Go has reserved after `needsMemory`. Returns an error number. */
  addMemory(address: number, bytes: number): number {
    if (address === 0) return this.kernel.unsupported('more than 4 GiB of memory and mappings');
    this.release({ address, bytes });
    return 0;
  }

  /** Shows the process's stores in the other mappings of the same files. Call it at the end of a turn. */
  share(): void {
    for (const mapping of this.mapped.keys())
      if (mapping.file.contents.mappings.length <= 1) continue;
      else if (mapping.length <= sharedExactlyBytesMax) mapping.writeBack(0, Infinity);
      else mapping.writeBackLikely(0, Infinity);
  }

  /** Ends the process if an access outside its memory may have been in a mapping that exceeds its window. */
  blameWindow(): void {
    for (const { length, window, options, file } of this.mapped.keys())
      if (Math.min(length, file.contents.size - options.offset) > window.bytes) options.onOverflow();
    this.kernel.host.checkRunning();
  }

  get calls(): SystemCalls {
    const { kernel } = this;
    return {
      mmap: (_hint, length, protection, flags, fd, offset) => this.map(length, protection, flags, fd, offset),
      munmap: (address, length) => this.unmap(address, length),
      mremap: (address, length, newLength, flags) => this.remap(address, length, newLength, flags),
      msync: (address, length, flags) => {
        const mapping = this.find(address);
        const isContradictory = (flags & Sync.async) !== 0 && (flags & Sync.waits) !== 0;
        if (address % blockBytes !== 0 || isContradictory) return Errno.EINVAL;
        if (mapping === undefined) return this.isAnonymous(address) || length === 0 ? 0 : Errno.ENOMEM;
        // On Linux, MS_ASYNC does nothing. Neither does MS_SYNC, unless the mapping could write to its file.
        if ((flags & Sync.waits) === 0 || length === 0 || this.mapped.get(mapping) !== true) return 0;
        const start = mapping.options.offset + address - mapping.window.address;
        const end = start + roundUp(length, blockBytes);
        for (const each of mapping.file.contents.mappings) each.prepareSync(start, end);
        kernel.host.checkRunning();
        return kernel.block((finish) =>
          mapping.file.sync(start, end, (error) => finish(error === null ? 0 : Errno[error])),
        );
      },
      mprotect: (address, _length, protection) => {
        const mapping = this.find(address);
        if (mapping === undefined || (protection & protectionWrite) === 0) return 0;
        if (this.mapped.get(mapping) !== true) return kernel.unsupported('mprotect of this kind of mapping');
        mapping.isWritable = true;
        return 0;
      },
      madvise: (address, length, advice) =>
        this.advise({ address, bytes: roundUp(length, blockBytes) }, advice),
      // All pages are in memory.
      mincore: (_address, length, at) => void kernel.memory.bytes(at, Math.ceil(length / blockBytes)).fill(1),
      ...Object.fromEntries(['mlock', 'munlock', 'mlockall', 'munlockall'].map((name) => [name, () => 0])),
    };
  }

  private advise(range: Window, advice: number): number {
    if (range.address % blockBytes !== 0) return Errno.EINVAL;
    if (advice === Advice.remove) return this.kernel.unsupported('MADV_REMOVE');
    if (advice !== Advice.dontNeed || !this.isAnonymous(range.address)) return 0;
    if (this.isBacked(range)) return this.kernel.unsupported('MADV_DONTNEED on this kind of mapping');
    this.kernel.memory.bytes(range.address, range.bytes).fill(0);
    return 0;
  }

  private map(length: number, protection: number, flags: number, fd: number, offset: number): number {
    const { kernel } = this;
    if (length <= 0 || offset < 0 || offset % blockBytes !== 0) return Errno.EINVAL;
    if ((flags & (Flag.shared | Flag.private)) === 0) return Errno.EINVAL;
    if ((flags & Flag.fixed) !== 0) return kernel.unsupported('mappings at a fixed address');
    // MAP_SYNC needs persistent memory. Only MAP_SHARED_VALIDATE, which is both bits, checks for it.
    const validatedSync = Flag.shared | Flag.private | Flag.sync;
    if ((flags & validatedSync) === validatedSync) return Errno.ENOTSUP;
    const file = (flags & Flag.anonymous) === 0 ? this.files.get(fd) : null;
    const [isShared, isWritable] = [(flags & Flag.shared) !== 0, (protection & protectionWrite) !== 0];
    if (file !== null && file.type !== FileTypes.file) return Errno.ENODEV;
    if (file !== null && (!file.canRead || (isShared && isWritable && !file.canWrite))) return Errno.EACCES;
    const isCopy = file === null || (isWritable && !isShared);
    if (isCopy && length > wholeBytesMax) return kernel.unsupported('private mappings of more than 1 GiB');
    const window = this.allocate(
      isCopy ? roundUp(length, blockBytes) : windowBytesFor(length, isWritable, file.status.size - offset),
    );
    if (window === null) return needsMemory;
    if (isCopy) this.anonymous.push(window);
    if (isCopy && (isShared || file !== null)) this.backed.push(window);
    if (file !== null) {
      const mapping = this.open(file, offset, window, length);
      mapping.isWritable = isShared && isWritable;
      if (isCopy) mapping.file.unmap();
      else this.mapped.set(mapping, isShared && file.canWrite);
    }
    kernel.host.checkRunning();
    return kernel.setResult(window.address);
  }

  private open({ number, path }: OpenFile, offset: number, window: Window, length: number): Mapping {
    const { host, memory } = this.kernel;
    const onOverflow = (): void => {
      const { onUnsupported } = host.root;
      if (onUnsupported !== null) onUnsupported(`a mapping above ${windowBytesMax / 2 ** 20} MiB`);
      else
        host.world.report(
          fullySimulated,
          msg(
            'go/mapping-full',
            '{machine} has mapped {path}, which has outgrown the {mebibytes} MiB that a mapping can show: store less data',
            { machine: host.name, path, mebibytes: windowBytesMax / 2 ** 20 },
          ),
          { subject: { kind: 'unsupportedCall' } },
        );
      if (!host.hasEnded) host.exit(1);
    };
    const mapping = new Mapping(
      { memory, offset, open: (each) => host.files.map(number, each), onOverflow },
      window,
      roundUp(length, blockBytes),
    );
    mapping.load();
    // The new mapping shows these too.
    for (const each of mapping.file.contents.mappings) each.writeBack(offset, offset + length);
    return mapping;
  }

  private unmap(address: number, length: number): number {
    if (address % blockBytes !== 0 || length <= 0) return Errno.EINVAL;
    const mapping = this.find(address);
    if (mapping === undefined) {
      this.unmapAnonymous({ address, bytes: roundUp(length, blockBytes) });
      return 0;
    }
    const kept = address - mapping.window.address;
    if (kept + roundUp(length, blockBytes) < mapping.length)
      return this.kernel.unsupported('munmap of the start or the middle of a mapped file');
    this.shorten(mapping, kept);
    return 0;
  }

  private unmapAnonymous(hole: Window): void {
    for (const each of this.anonymous) {
      const address = Math.max(each.address, hole.address);
      const end = Math.min(endOf(each), endOf(hole));
      if (address >= end) continue;
      this.kernel.memory.bytes(address, end - address).fill(0);
      this.release({ address, bytes: end - address });
    }
    this.anonymous = subtract(this.anonymous, hole);
    this.backed = subtract(this.backed, hole);
  }

  /** Unmaps all but the first `length` bytes. */
  private shorten(mapping: Mapping, length: number): void {
    const { address, bytes } = mapping.window;
    this.noteAccess(mapping);
    mapping.writeBack(mapping.options.offset + length, Infinity);
    mapping.forget(length);
    mapping.length = length;
    mapping.window = { address, bytes: Math.min(bytes, roundUp(length, chunkBytes)) };
    this.release({ address: endOf(mapping.window), bytes: bytes - mapping.window.bytes });
    if (length > 0) return;
    mapping.file.unmap();
    this.mapped.delete(mapping);
  }

  private remap(address: number, oldLength: number, newLength: number, flags: number): number {
    const { kernel } = this;
    const mapping = this.find(address);
    if (newLength <= 0 || address % blockBytes !== 0) return Errno.EINVAL;
    if (mapping === undefined && !this.isAnonymous(address)) return Errno.EFAULT;
    if ((flags & ~mayMove) !== 0 || (mapping !== undefined && mapping.window.address !== address))
      return kernel.unsupported('this kind of mremap');
    const [before, after] = [roundUp(oldLength, blockBytes), roundUp(newLength, blockBytes)];
    if (after < before && mapping !== undefined) this.shorten(mapping, after);
    else if (after < before) this.unmapAnonymous({ address: address + after, bytes: before - after });
    if (after <= before) return kernel.setResult(address);
    if (this.isBacked({ address, bytes: before })) return kernel.unsupported('this kind of mremap');
    if (mapping === undefined && after > wholeBytesMax)
      return kernel.unsupported('private mappings of more than 1 GiB');
    const bytes =
      mapping === undefined
        ? after
        : windowBytesFor(after, mapping.isWritable, mapping.file.contents.size - mapping.options.offset);
    let window = mapping?.window ?? null;
    if (window === null || bytes > window.bytes) {
      if (flags !== mayMove) return Errno.ENOMEM;
      window = this.allocate(bytes);
      if (window === null) return needsMemory;
    }
    if (mapping === undefined) {
      kernel.memory.bytes(window.address, before).set(kernel.memory.bytes(address, before));
      this.unmapAnonymous({ address, bytes: before });
      this.anonymous.push(window);
    } else this.move(mapping, window, after);
    kernel.host.checkRunning();
    return kernel.setResult(window.address);
  }

  /** Makes a mapping longer, in its own window or in a new one. */
  private move(mapping: Mapping, window: Window, length: number): void {
    this.noteAccess(mapping);
    const loaded = window === mapping.window ? mapping.length : 0;
    if (window !== mapping.window) {
      mapping.writeBack(0, Infinity);
      mapping.forget(0);
      this.release(mapping.window);
    }
    mapping.window = window;
    mapping.length = length;
    mapping.load(loaded);
  }

  private find(address: number): Mapping | undefined {
    return [...this.mapped.keys()].find(({ window }) => window.address <= address && address < endOf(window));
  }

  private isAnonymous(address: number): boolean {
    return this.anonymous.some((each) => each.address <= address && address < endOf(each));
  }

  private isBacked(range: Window): boolean {
    return this.backed.some((each) => overlaps(each, range));
  }

  /** Takes the smallest free range that fits. Without one, it sets the call's result to the missing bytes. */
  private allocate(bytes: number): Window | null {
    const [best] = this.free.filter((each) => each.bytes >= bytes).sort((a, b) => a.bytes - b.bytes);
    if (best === undefined) {
      this.kernel.setResult(roundUp(bytes, chunkBytes));
      return null;
    }
    const window = { address: best.address, bytes };
    this.free = subtract(this.free, window);
    return window;
  }

  private release(window: Window): void {
    if (window.bytes === 0) return;
    const merged: Window[] = [];
    for (const each of [...this.free, window].sort((a, b) => a.address - b.address)) {
      const last = merged.at(-1);
      if (last === undefined || endOf(last) !== each.address) merged.push(each);
      else merged[merged.length - 1] = { address: last.address, bytes: last.bytes + each.bytes };
    }
    this.free = merged;
  }
}
