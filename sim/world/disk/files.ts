/**
 * The contents of a disk in two versions: what reads see (the page cache) and what survives a power loss (the
 * platter).
 *
 *     write "abc" to f    cache f = abc    platter -          dirty 0..3
 *     sync f              cache f = abc    platter f = abc    f has no durable name yet
 *     syncDirectory       a power loss now leaves f = abc
 *     write "x" at 0      cache f = xbc    platter f = abc    a power loss leaves abc or xbc
 *
 * Syncing a file makes its bytes durable, and syncing a directory makes its names durable. Unsynced bytes are
 * tracked as dirty ranges, and unsynced names as an ordered list of changes (see names.ts).
 */
import { sectorBytes } from '../../../core/limits.ts';
import type { BytesOnDemand, DiskErrorCode, Random } from '../../../core/ports.ts';

/** The size of a page of the cache. */
export const pageBytes = 4096;

export const roundUpToPage = (bytes: number): number => Math.ceil(bytes / pageBytes) * pageBytes;

const noMappings: readonly FileMapping[] = [];
/** A file that is extended beyond this size gets a hole, which a sync does not have to write. */
const denseBytesMax = 2 ** 30;
const holeBytesMin = 2 ** 18;
const nothing = new Uint8Array(0);
const capacityMin = 1024;

/**
 * The largest block size for lazy writes, whose bytes are computed only when they are read (see `Content`).
 * It is the usual size of a database page, but some runs use smaller pages.
 */
const blockBytesMax = 4096;

/** A lazy write that covers whole blocks from `start` and whose bytes have not been computed yet. */
interface LazyWrite {
  readonly start: number;
  readonly written: BytesOnDemand;
}

/**
 * The bytes of one version of a file: the cached version or the durable one. The bytes of a block-aligned
 * `BytesOnDemand` write are not computed until some part of this version is read. Until then the write is
 * lazy: it can be overwritten by another lazy write, or copied to the other version, at no cost.
 *
 * The bytes beyond the buffer are zero, so the tail of a preallocated file takes no memory.
 */
class Content {
  private buffer: Uint8Array = nothing;
  /** The blocks whose bytes have not been computed yet, by start offset. */
  private readonly lazy = new Map<number, LazyWrite>();
  private blockBytes = blockBytesMax;

  get isMaterialized(): boolean {
    return this.lazy.size === 0;
  }

  /** Returns the mutable buffer with all bytes computed, zero-padded to at least `end`. */
  upTo(end: number): Uint8Array {
    if (end > this.buffer.length) this.buffer = grown(this.buffer, end);
    if (this.lazy.size > 0) this.materialize();
    return this.buffer;
  }

  /** Returns a copy of the bytes [start, end). */
  read(start: number, end: number): Uint8Array {
    const stored = this.upTo(0);
    if (end <= stored.length) return stored.slice(start, end);
    const bytes = new Uint8Array(end - start);
    bytes.set(stored.subarray(start));
    return bytes;
  }

  zero(start: number, end: number): void {
    this.upTo(0).fill(0, start, end);
  }

  private materialize(): void {
    let from: LazyWrite | null = null;
    let bytes: Uint8Array = nothing;
    for (const [at, each] of this.lazy) {
      if (each !== from) bytes = each.written.bytes();
      from = each;
      const end = at + this.blockBytes;
      if (end > this.buffer.length) this.buffer = grown(this.buffer, end);
      this.buffer.set(bytes.subarray(at - each.start, end - each.start), at);
    }
    this.lazy.clear();
  }

  private useBlocksOf(bytes: number): void {
    if (bytes === this.blockBytes) return;
    this.materialize();
    this.blockBytes = bytes;
  }

  write(start: number, written: Uint8Array | BytesOnDemand): void {
    const end = start + written.length;
    if (written instanceof Uint8Array) {
      this.upTo(end).set(written, start);
      return;
    }
    let unitBytes = this.blockBytes;
    while (start % unitBytes !== 0 || end % unitBytes !== 0) unitBytes /= 2;
    if (unitBytes < sectorBytes) return this.write(start, written.bytes());
    this.useBlocksOf(unitBytes);
    const lazy = { start, written };
    for (let at = start; at < end; at += unitBytes) this.lazy.set(at, lazy);
  }

  /** Copies the bytes [start, end) from the file's other version. */
  copy(from: Content, start: number, end: number): void {
    let at = start;
    if (!from.isMaterialized) {
      const unitBytes = from.blockBytes;
      this.useBlocksOf(unitBytes);
      for (; at + unitBytes <= end; at += unitBytes) {
        const lazy = from.lazy.get(at);
        if (lazy === undefined) break;
        this.lazy.set(at, lazy);
      }
    }
    if (at >= end) return;
    const stored = from.upTo(0).subarray(at, end);
    if (stored.length > 0) this.upTo(at + stored.length).set(stored, at);
    if (at + stored.length < end) this.zero(at + stored.length, end);
  }

  clone(): Content {
    const copy = new Content();
    copy.buffer = this.buffer.slice();
    copy.blockBytes = this.blockBytes;
    for (const [at, lazy] of this.lazy) copy.lazy.set(at, lazy);
    return copy;
  }
}

/** A mapping, as its file sees it. All offsets are in the file. */
export interface FileMapping {
  /** Stores the changes to a range that an earlier sync has missed, before a write replaces them. */
  prepareWrite(start: number, end: number): void;
  /** Shows bytes that were written to the file. */
  show(bytes: Uint8Array, offset: number): void;
  /** Forgets the bytes from `size` on. It is called just before the file shrinks. */
  truncate(size: number): void;
  /** Stores the process's changes to a range in the page cache, before a read or a power loss. */
  writeBack(start: number, end: number): void;
  /** Like `writeBack`, before a sync of the range. */
  prepareSync(start: number, end: number): void;
}

export interface SectorCounts {
  kept: number;
  dropped: number;
}

/**
 * A file in two versions: `cache` is what reads see, and `platter` is the durable version that a crash
 * leaves. Both are zero beyond their sizes. The dirty ranges are the unsynced writes that no sync has picked
 * up yet. The data of a failed sync is no longer dirty, although it never reached the platter.
 */
export class VirtualFile {
  readonly kind = 'file';
  size = 0;
  platterSize = 0;
  /** The space that the file occupies: whole blocks, from its start to the last one written or reserved. */
  allocatedBytes = 0;
  /** The number of names that the file has now. */
  links = 0;
  /** The error of an earlier failed write, which the file's next sync reports. */
  writeError: DiskErrorCode | null = null;
  /** The shared mappings of running processes. */
  mappings = noMappings;
  private cache = new Content();
  private platter = new Content();
  /**
   * A compact form of the durable contents that `settle` creates for an idle file: only the sectors in which
   * they differ from the cache. Null while `platter` holds the full contents.
   */
  private platterDiff: ReadonlyMap<number, Uint8Array> | null = null;
  private dirty: Ranges = [];
  /** The smallest size to which the file was truncated since its last sync, or -1. */
  private truncatedTo = -1;
  /** The size that the last truncation has set. It is metadata, so a sync of any range persists it. */
  private resizedTo = 0;
  /** The end of the last block that has been written. A write beyond it allocates or initializes a block. */
  private writtenEnd = 0;
  /** Whether the size or the blocks have changed since the last sync began. Any sync commits that. */
  hasNewLayout = false;
  /** The contents of sectors before their last sync. Recorded only while the stale read fault is on. */
  private older = new Map<number, Uint8Array>();

  write(offset: number, written: Uint8Array | BytesOnDemand): void {
    if (written.length === 0) return;
    this.unsettle();
    const end = offset + written.length;
    this.cache.write(offset, written);
    // If the write starts beyond the end of the file, mark the gap as dirty too. After an unsynced truncate,
    // the durable version may still hold old bytes there.
    const start = offset > this.size ? this.size : offset;
    // Use an array literal for the first range. A file usually has just one dirty range, and pushing to an
    // empty array would allocate 17 slots.
    if (this.dirty.length === 0) this.dirty = [start, end];
    else addRange(this.dirty, start, end);
    if (end > this.size || end > this.writtenEnd) this.hasNewLayout = true;
    if (end > this.writtenEnd) this.writtenEnd = roundUpToPage(end);
    if (end > this.size) this.size = end;
  }

  truncate(size: number): void {
    this.unsettle();
    if (size < this.size) {
      this.cache.zero(size, this.size);
      if (this.truncatedTo < 0 || size < this.truncatedTo) this.truncatedTo = size;
    } else if (size <= denseBytesMax) addRange(this.dirty, this.size, size);
    // After an unsynced truncate, the durable version may still hold old bytes in the hole.
    else addRange(this.dirty, this.size, Math.min(size, this.platter.upTo(0).length));
    this.size = this.resizedTo = size;
    this.writtenEnd = Math.min(this.writtenEnd, roundUpToPage(size));
    this.hasNewLayout = true;
  }

  /** Gives an empty file contents that are already durable. */
  preload(bytes: Uint8Array): void {
    this.write(0, bytes);
    this.harden(this.takeDirty(), this.size);
    this.hasNewLayout = false;
  }

  read(offset: number, length: number): Uint8Array {
    return this.cache.read(Math.min(offset, this.size), Math.min(offset + length, this.size));
  }

  /** Returns the start of the cached contents, not a copy. The rest of the file is zero. */
  get stored(): Uint8Array {
    return this.cache.upTo(0).subarray(0, this.size);
  }

  /** Returns a copy of the file's durable contents. */
  readDurable(): Uint8Array {
    this.unsettle();
    return this.platter.read(0, this.platterSize);
  }

  /**
   * Returns how many bytes of these ranges a sync has to transfer. The zeros after the last data are usually
   * the hole of a preallocation, and only a large one is worth the search.
   */
  transferBytes(ranges: Ranges): number {
    if (rangesBytes(ranges) < holeBytesMin) return rangesBytes(ranges);
    const end = this.stored.findLastIndex((byte) => byte !== 0) + 1;
    return rangesBytes(ranges.map((offset) => Math.min(offset, end)));
  }

  hasUnsynced(): boolean {
    return this.dirty.length > 0 || this.size !== this.platterSize;
  }

  hasDirtyRanges(): boolean {
    return this.dirty.length > 0;
  }

  /** Returns the dirty ranges and marks them as clean, because a sync that is starting will persist them. */
  takeDirty(): Ranges {
    const taken = this.dirty;
    this.dirty = [];
    return taken;
  }

  /**
   * Like `takeDirty`, but only for the pages that overlap [start, end). Also returns the least size that is
   * durable after their sync.
   */
  takeDirtyPages(start: number, end: number): { readonly ranges: Ranges; readonly size: number } {
    const [from, to] = [start - (start % pageBytes), roundUpToPage(end)];
    const [ranges, rest]: [Ranges, Ranges] = [[], []];
    for (let i = 0; i < this.dirty.length; i += 2) {
      const [first, last] = [this.dirty[i] as number, this.dirty[i + 1] as number];
      addRange(rest, first, Math.min(last, from));
      addRange(ranges, Math.max(first, from), Math.min(last, to));
      addRange(rest, Math.max(first, to), last);
    }
    this.dirty = rest;
    // Otherwise the bytes that a truncation has removed would show around the pages.
    if (this.truncatedTo >= 0 && this.truncatedTo < this.platterSize) this.hardenTruncation();
    return { ranges, size: Math.max(this.platterSize, this.resizedTo, Math.min(this.size, to)) };
  }

  /** Marks the ranges as dirty again, because the sync that took them did not persist them. */
  returnDirty(ranges: Ranges): void {
    this.dirty = [...ranges, ...this.dirty];
  }

  /**
   * Makes these byte ranges durable, and sets the durable file size to `size`, which is the size when the
   * sync was submitted.
   */
  harden(ranges: Ranges, size: number): void {
    this.unsettle();
    for (let i = 0; i < ranges.length; i += 2) {
      const start = ranges[i] as number;
      const end = Math.min(ranges[i + 1] as number, size);
      if (start < end) this.platter.copy(this.cache, start, end);
    }
    this.setPlatterSize(size);
    this.truncatedTo = -1;
  }

  private setPlatterSize(size: number): void {
    if (size < this.platterSize) this.platter.zero(size, this.platterSize);
    this.platterSize = size;
  }

  /** Saves the current durable contents of these ranges, so that a stale read fault can return them later. */
  remember(ranges: Ranges): void {
    for (const sector of touchedSectors(ranges)) this.older.set(sector, this.platterSector(sector));
  }

  /** Returns the sectors in this byte range that have a saved older version, ascending. */
  rememberedSectors(offset: number, length: number): number[] {
    const end = Math.min(offset + length, this.size);
    const inside = [...this.older.keys()].filter(
      (at) => at * sectorBytes < end && (at + 1) * sectorBytes > offset,
    );
    return inside.sort((a, b) => a - b);
  }

  /** Like `read`, but returns the older version of one sector. */
  readStale(offset: number, length: number, sector: number): Uint8Array {
    const bytes = this.read(offset, length);
    const older = this.older.get(sector) as Uint8Array;
    const start = sector * sectorBytes;
    for (let i = Math.max(start, offset); i < Math.min(start + sectorBytes, offset + bytes.length); i++) {
      bytes[i - offset] = older[i - start] as number;
    }
    return bytes;
  }

  /** Returns a copy of one sector of the file's durable contents, zero-padded beyond their end. */
  platterSector(sector: number): Uint8Array {
    this.unsettle();
    const bytes = new Uint8Array(sectorBytes);
    const start = sector * sectorBytes;
    const end = Math.max(start, Math.min(start + sectorBytes, this.platterSize));
    bytes.set(this.platter.upTo(0).subarray(start, end));
    return bytes;
  }

  /**
   * Overwrites one sector of the file's durable contents, bypassing the page cache. Bytes beyond the durable
   * size are ignored.
   */
  setPlatterSector(sector: number, bytes: Uint8Array): void {
    this.unsettle();
    const start = sector * sectorBytes;
    const end = Math.min(start + sectorBytes, this.platterSize);
    if (start < end) this.platter.upTo(end).set(bytes.subarray(0, end - start), start);
  }

  isDirty(sector: number): boolean {
    return rangesTouch(this.dirty, sector);
  }

  /**
   * Reloads one sector of the page cache from the file's durable contents. The sector must not have unsynced
   * data.
   */
  evict(sector: number): void {
    this.unsettle();
    const start = sector * sectorBytes;
    const end = Math.min(start + sectorBytes, this.size);
    if (start < end) this.cache.upTo(end).set(this.platterSector(sector).subarray(0, end - start), start);
  }

  /** Simulates a power loss in which every unsynced byte of this file survives. */
  crashKeeping(counts: SectorCounts): void {
    counts.kept += touchedSectors(this.dirty).length;
    this.harden(this.dirty, this.size);
    this.reload();
  }

  /** Simulates a power loss in which every unsynced byte of this file is lost. */
  crashDropping(counts: SectorCounts): void {
    counts.dropped += touchedSectors(this.dirty).length;
    this.reload();
  }

  /**
   * Whether durable bytes were truncated and then written again without a sync, as `open(O_TRUNC)` and
   * `write` do.
   */
  get isRewritten(): boolean {
    return this.truncatedTo >= 0 && this.truncatedTo < Math.min(this.size, this.platterSize);
  }

  /**
   * Makes only the truncation of a rewritten file durable. A journal commits it at once, while the new data
   * can wait in the page cache for half a minute (delayed allocation, see `auto_da_alloc` in ext4(5)).
   */
  hardenTruncation(): void {
    this.harden([], this.truncatedTo);
  }

  /**
   * Simulates a power loss that keeps or loses each unsynced sector, and the size change, independently.
   * Returns whether some sectors were kept and others lost.
   *
   * The caller keeps and drops whole files itself. So a draw that would do either cuts the write short.
   */
  crashTearing(random: Random, counts: SectorCounts): boolean {
    this.unsettle();
    const sectors = touchedSectors(this.dirty);
    const size = this.tornSize(random, sectors);
    let survivors = sectors.filter(() => random.below(2) === 1);
    if (sectors.length > 1) {
      if (survivors.length === 0 && size === this.platterSize) survivors = sectors.slice(0, 1);
      else if (survivors.length === sectors.length && size === this.size) survivors.pop();
    }
    const kept = survivors.length;
    for (const sector of survivors) {
      const start = sector * sectorBytes;
      const end = Math.min(start + sectorBytes, size);
      if (start < end) this.platter.copy(this.cache, start, end);
    }
    counts.kept += kept;
    counts.dropped += sectors.length - kept;
    this.setPlatterSize(size);
    this.reload();
    return kept > 0 && kept < sectors.length;
  }

  /**
   * Draws the file's size after a torn write: the old size, the new size or, if the file grew, the end of an
   * unsynced sector. File systems update the size as they write pages.
   */
  private tornSize(random: Random, sectors: readonly number[]): number {
    if (this.size === this.platterSize) return this.size;
    const grew = this.size > this.platterSize && sectors.length > 0;
    const choice = random.below(grew ? 3 : 2);
    if (choice === 0) return this.platterSize;
    if (choice === 1) return this.size;
    const sector = sectors[random.below(sectors.length)] as number;
    return Math.max(this.platterSize, Math.min(this.size, (sector + 1) * sectorBytes));
  }

  private reload(): void {
    this.unsettle();
    this.dirty = [];
    this.truncatedTo = -1;
    this.writeError = null;
    this.size = this.resizedTo = this.platterSize;
    this.writtenEnd = Math.min(this.writtenEnd, roundUpToPage(this.size));
    this.hasNewLayout = false;
    this.cache = this.platter.clone();
  }

  /**
   * Saves memory while the file is idle, by storing only once the data that its cached and durable versions
   * share. The next use of the file undoes this.
   */
  settle(): void {
    // Do nothing if the file is already compact, or if it has lazy blocks, which the two versions already
    // share.
    if (this.platterDiff !== null || !this.cache.isMaterialized || !this.platter.isMaterialized) return;
    if (this.platterSize > denseBytesMax) return;
    const cache = this.cache.upTo(this.platterSize);
    const platter = this.platter.upTo(this.platterSize);
    const platterDiff = new Map<number, Uint8Array>();
    for (let start = 0; start < this.platterSize; start += sectorBytes) {
      if (isEqualSector(cache, platter, start)) continue;
      const sector = start / sectorBytes;
      platterDiff.set(sector, this.platterSector(sector));
      // Give up if so many sectors differ that little memory would be saved.
      if (platterDiff.size * diffShareMax > this.platterSize / sectorBytes) return;
    }
    this.platterDiff = platterDiff;
    this.platter = new Content();
  }

  /** Undoes `settle`. Must be called before the platter is read or either version changes. */
  private unsettle(): void {
    const { platterDiff } = this;
    if (platterDiff === null) return;
    this.platterDiff = null;
    this.platter = this.cache.clone();
    this.platter.upTo(this.platterSize).fill(0, this.platterSize);
    for (const [sector, bytes] of platterDiff) this.setPlatterSector(sector, bytes);
  }

  clone(): VirtualFile {
    this.unsettle();
    const copy = new VirtualFile();
    copy.size = this.size;
    copy.platterSize = this.platterSize;
    copy.allocatedBytes = this.allocatedBytes;
    copy.links = this.links;
    copy.truncatedTo = this.truncatedTo;
    copy.resizedTo = this.resizedTo;
    copy.writtenEnd = this.writtenEnd;
    copy.hasNewLayout = this.hasNewLayout;
    copy.writeError = this.writeError;
    copy.cache = this.cache.clone();
    copy.platter = this.platter.clone();
    copy.dirty = [...this.dirty];
    copy.older = new Map(this.older);
    return copy;
  }
}

/**
 * `VirtualFile.settle` stores a file compactly only if at most 1 in 8 of its sectors differs between the
 * cached and the durable version.
 */
const diffShareMax = 8;

function isEqualSector(a: Uint8Array, b: Uint8Array, start: number): boolean {
  for (let i = start; i < start + sectorBytes; i++) if ((a[i] ?? 0) !== (b[i] ?? 0)) return false;
  return true;
}

function grown(bytes: Uint8Array, needed: number): Uint8Array {
  const larger = new Uint8Array(Math.max(needed, bytes.length * 2, capacityMin));
  larger.set(bytes);
  return larger;
}

/**
 * Byte ranges in the order in which they were written, as a flat list: [start, end, start, end, ...]. A write
 * that touches the last range extends that range, so a file that is only appended to has a single range.
 */
export type Ranges = number[];

function addRange(ranges: Ranges, start: number, end: number): void {
  if (start >= end) return;
  const last = ranges.length - 2;
  if (last >= 0 && start <= (ranges[last + 1] as number) && end >= (ranges[last] as number)) {
    if (start < (ranges[last] as number)) ranges[last] = start;
    if (end > (ranges[last + 1] as number)) ranges[last + 1] = end;
    return;
  }
  ranges.push(start, end);
}

export function rangesBytes(ranges: Ranges): number {
  let bytes = 0;
  for (let i = 0; i < ranges.length; i += 2) bytes += (ranges[i + 1] as number) - (ranges[i] as number);
  return bytes;
}

/** Numbers of the sectors that the ranges touch, ascending, each once. */
export function touchedSectors(ranges: Ranges): number[] {
  const spans: [number, number][] = [];
  for (let i = 0; i < ranges.length; i += 2) {
    const start = ranges[i] as number;
    const end = ranges[i + 1] as number;
    spans.push([Math.floor(start / sectorBytes), Math.floor((end - 1) / sectorBytes)]);
  }
  spans.sort((a, b) => a[0] - b[0] || a[1] - b[1]);
  const sectors: number[] = [];
  let next = 0;
  for (const [first, last] of spans) {
    for (let sector = Math.max(first, next); sector <= last; sector++) sectors.push(sector);
    next = Math.max(next, last + 1);
  }
  return sectors;
}

export function rangesTouch(ranges: Ranges, sector: number): boolean {
  const start = sector * sectorBytes;
  for (let i = 0; i < ranges.length; i += 2) {
    if ((ranges[i] as number) < start + sectorBytes && (ranges[i + 1] as number) > start) return true;
  }
  return false;
}
