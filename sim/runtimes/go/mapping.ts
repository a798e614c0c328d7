/**
 * One mapping (mmap(2)). WebAssembly cannot map memory, so it is a window in the process's own memory. Writes
 * to the file are repeated in the window. The process's stores are found by comparing the window with the
 * file, whenever a difference could show (see sim/world/disk/mappings.ts).
 *
 * A database maps hundreds of megabytes and syncs each commit, so such a sync compares only the chunks near
 * those that hold data. It may miss a store far from them. So when a chunk that a sync has skipped turns out
 * to have changed, it becomes durable at once. Linux may write back a dirty page at any time, so that hides a
 * loss at worst, and never invents one.
 */
import type { FileMapping } from '../../world/disk/files.ts';
import type { MappedFile } from '../../world/disk/mappings.ts';
import type { Memory } from './wasm.ts';

/** The unit of comparison. A window consists of whole chunks. */
export const chunkBytes = 65_536;
/** The number of chunks that a sync compares after the start of its range, and after each that holds data. */
const lookAheadChunks = 16;
/** A sync compares all of a range up to this size, until its mapping has spent the budget on that. */
const exactBytesMax = 64 * 2 ** 20;
const exactBudgetBytes = 2 ** 30;
const zeros = new Uint8Array(chunkBytes);

const isEqual = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;

/** A range of a process's memory. */
export interface Window {
  readonly address: number;
  readonly bytes: number;
}

/** The arguments of a `Mapping`. */
export interface MappingOptions {
  readonly memory: Memory;
  /** The offset in the file. */
  readonly offset: number;
  /** Connects the mapping to its file. */
  open(mapping: FileMapping): MappedFile;
  /** Called if the mapping is longer than its window, and data reaches the end of the window. */
  onOverflow(): void;
}

/** A mapping of a file. Its window must be zero at the start. */
export class Mapping implements FileMapping {
  readonly options: MappingOptions;
  readonly file: MappedFile;
  window: Window;
  /** It may exceed the window. */
  length: number;
  /** Whether the process's stores reach the file. */
  isWritable = false;
  /** The chunks that may hold data, as far as comparisons have shown. */
  private readonly used = new Set<number>();
  /** The chunks that a sync has skipped, and that were not compared since. */
  private readonly skipped: number[] = [];
  private exactBytes = 0;

  constructor(options: MappingOptions, window: Window, length: number) {
    this.options = options;
    this.window = window;
    this.length = length;
    this.file = options.open(this);
  }

  /** Copies the file's contents to the window, from an offset in the mapping on. */
  load(from = 0): void {
    const { offset } = this.options;
    const stored = this.file.contents.stored.subarray(0, offset + this.length);
    for (let at = offset + from; at < stored.length; at += chunkBytes) {
      const bytes = stored.subarray(at, at + chunkBytes);
      if (!isEqual(bytes, zeros.subarray(0, bytes.length))) this.show(bytes, at);
    }
  }

  prepareWrite(start: number, end: number): void {
    const last = Math.min(this.endInWindow(end), this.skipped.length * chunkBytes);
    for (let chunk = this.chunkAt(start); chunk * chunkBytes < last; chunk++)
      if (this.skipped[chunk] === 1) this.compare(chunk);
  }

  show(bytes: Uint8Array, fileOffset: number): void {
    const at = fileOffset - this.options.offset;
    const [start, end] = [Math.max(0, at), Math.min(this.length, at + bytes.length)];
    if (start >= end) return;
    if (end > this.window.bytes) return this.options.onOverflow();
    this.view(start, end).set(bytes.subarray(start - at, end - at));
    for (let chunk = Math.floor(start / chunkBytes); chunk * chunkBytes < end; chunk++) this.used.add(chunk);
  }

  truncate(size: number): void {
    this.prepareWrite(size, Infinity);
    const start = Math.max(0, size - this.options.offset);
    const clear = (chunk: number): void => {
      const end = Math.min((chunk + 1) * chunkBytes, this.window.bytes);
      if (end <= start || chunk * chunkBytes >= end) return;
      const bytes = this.view(Math.max(start, chunk * chunkBytes), end);
      // Reading an untouched page costs no memory, unlike writing it.
      if (!isEqual(bytes, zeros.subarray(0, bytes.length))) bytes.fill(0);
    };
    const end = this.isWritable ? this.endInWindow(Infinity) : 0;
    for (let chunk = Math.floor(start / chunkBytes); chunk * chunkBytes < end; chunk++) clear(chunk);
    this.forget(start);
  }

  /** Zeroes the window from an offset in the mapping on. Its stores must have been written back. */
  forget(start: number): void {
    // The process may store to the rest of the file's last page, which no comparison covers.
    const lastChunk = this.chunkAt(this.file.contents.size);
    if (this.isWritable && lastChunk * chunkBytes < this.window.bytes) this.used.add(lastChunk);
    for (const chunk of this.used) {
      const end = (chunk + 1) * chunkBytes;
      if (end > start) this.view(Math.max(start, end - chunkBytes), end).fill(0);
      if (end - chunkBytes >= start) this.used.delete(chunk);
    }
  }

  writeBack(start: number, end: number): void {
    if (!this.isWritable) return;
    const last = this.endInWindow(end);
    for (let chunk = this.chunkAt(start); chunk * chunkBytes < last; chunk++) this.compare(chunk, start, end);
  }

  prepareSync(start: number, end: number): void {
    const bytes = this.endInWindow(end) - this.chunkAt(start) * chunkBytes;
    if (bytes > exactBytesMax || this.exactBytes > exactBudgetBytes)
      return this.writeBackLikely(start, end, (chunk) => (this.skipped[chunk] = 1));
    this.exactBytes += Math.max(0, bytes);
    this.writeBack(start, end);
  }

  /** Like `writeBack`, but only near the chunks that hold data. */
  writeBackLikely(start: number, end: number, onSkipped?: (chunk: number) => void): void {
    if (!this.isWritable) return;
    const last = this.endInWindow(end);
    let remaining = lookAheadChunks;
    for (let chunk = this.chunkAt(start); chunk * chunkBytes < last; chunk++) {
      if (remaining-- > 0 || this.used.has(chunk)) this.compare(chunk, start, end);
      else onSkipped?.(chunk);
      if (this.used.has(chunk)) remaining = lookAheadChunks;
    }
  }

  private chunkAt(fileOffset: number): number {
    return Math.floor(Math.max(0, fileOffset - this.options.offset) / chunkBytes);
  }

  /** Returns the offset in the mapping at which a range of the file, the file or the window ends. */
  private endInWindow(fileOffset: number): number {
    const end = Math.min(fileOffset, this.file.contents.size) - this.options.offset;
    return Math.min(end, this.length, this.window.bytes);
  }

  private view(start: number, end: number): Uint8Array {
    return this.options.memory.bytes(this.window.address + start, end - start);
  }

  /** Stores the changes to the part of a chunk that is in a range of the file. */
  private compare(chunk: number, fileStart = 0, fileEnd = Infinity): void {
    const { offset } = this.options;
    const { contents } = this.file;
    const wasSkipped = this.skipped[chunk] === 1;
    if (wasSkipped) this.skipped[chunk] = 0;
    const start = wasSkipped ? chunk * chunkBytes : Math.max(chunk * chunkBytes, fileStart - offset);
    const end = Math.min((chunk + 1) * chunkBytes, this.endInWindow(wasSkipped ? Infinity : fileEnd));
    if (start >= end) return;
    const now = this.view(start, end);
    const stored = contents.stored.subarray(offset + start, offset + end);
    const padding = stored.length === 0 ? zeros.subarray(0, now.length) : null;
    const old =
      stored.length === now.length ? stored : (padding ?? contents.read(offset + start, now.length));
    if (isEqual(now, old)) return;
    this.used.add(chunk);
    const [first, last] = differingRange(now, old);
    const at = offset + start + first;
    const changed = now.subarray(first, last);
    // Another mapping may have its own changes between these.
    for (const other of contents.mappings)
      if (other !== this)
        for (let i = first; i < last; i++)
          if (now[i] !== old[i]) other.show(now.subarray(i, i + 1), at + i - first);
    this.file.store(at, changed);
    if (wasSkipped) contents.harden([at, at + changed.length], contents.platterSize);
    // The process cannot be stopped at the end of the window, but one that appends passes its last chunks.
    if (this.length > this.window.bytes && end > this.window.bytes - lookAheadChunks * chunkBytes)
      this.options.onOverflow();
  }
}

/** Returns the offset of the first difference, and that after the last. There must be one. */
function differingRange(a: Uint8Array, b: Uint8Array): [number, number] {
  const step = 2048;
  const isSame = (start: number): boolean =>
    isEqual(a.subarray(start, start + step), b.subarray(start, start + step));
  let [first, last] = [0, a.length];
  while (isSame(first)) first += step;
  while (a[first] === b[first]) first++;
  while (last >= step && isSame(last - step)) last -= step;
  while (a[last - 1] === b[last - 1]) last--;
  return [first, last];
}
