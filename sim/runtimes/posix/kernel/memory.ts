/**
 * The memory of a program and of all processes that were forked from it. WebAssembly has no page tables, so
 * they all use one linear memory:
 *
 *     | main stack | constants | variables | heap chunks, thread stacks, shared memory, saved copies ... |
 *
 * - What a process allocates gets addresses that no other process uses, so it needs no further work.
 * - Shared memory is simply at the same address for everyone.
 * - What was private at a fork has one address in both processes. Only one of them holds that region at a
 *   time. The contents of the other are saved elsewhere, and `activate` swaps them.
 *
 * A program's memory is zeroed when it is allocated. So a run never depends on what used the memory before.
 */

/** The part of `WebAssembly.Memory` that is used here. */
export interface LinearMemory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}

/** A Buffer. The package's types reach this one, and must compile without Node's. */
export interface MemoryBytes extends Uint8Array {
  write(text: string, at: number, size?: number): number;
  toString(encoding?: 'utf8', start?: number, end?: number): string;
}

/** A range of addresses. */
export interface Block {
  readonly at: number;
  readonly size: number;
}

/** A block that processes have mapped. */
export class Region implements Block {
  readonly at: number;
  readonly size: number;
  readonly isShared: boolean;
  /** The number of its mappings, plus one while it is a System V segment. */
  users = 0;
  /** The mapping whose contents are in place, if the region is private. */
  holder: Mapping | null = null;

  constructor({ at, size }: Block, isShared = false) {
    this.at = at;
    this.size = size;
    this.isShared = isShared;
  }
}

/** One process's use of a region. */
export class Mapping {
  readonly region: Region;
  /** The lowest address that is in use. For a stack it is the stack pointer. */
  start: number;
  /** The block that holds the contents while another process holds the region. */
  saved: Block | null = null;

  constructor(region: Region, start = region.at) {
    this.region = region;
    this.start = start;
    region.users++;
  }

  get usedBytes(): number {
    return this.region.at + this.region.size - this.start;
  }
}

/** Allocations fail beyond this address. The rest of the first 2 GiB is kept for saved copies. */
export const memoryBytesMax = 1.5 * 2 ** 30;
const alignment = 4096;
const wasmPageBytes = 65_536;
/** Growing replaces the views of the memory, so it happens in large steps. */
const growthPages = 256;

/** One linear memory, with its allocator. */
export class Memory {
  bytes: MemoryBytes;
  view: DataView;
  private readonly linear: LinearMemory;
  /** Allocation begins here. Below it are the main stack and the program's data. */
  private base = 0;
  private top = 0;
  /** From here on, the memory has never been used. */
  private untouched = 0;
  /** The gaps below `top`, by address. No two are adjacent. */
  private gaps: Block[] = [];

  constructor(linear: LinearMemory) {
    this.linear = linear;
    this.bytes = Buffer.from(linear.buffer);
    this.view = new DataView(linear.buffer);
  }

  // --- Values

  int(at: number): number {
    return this.view.getInt32(at, true);
  }

  /** Stores consecutive 32-bit integers. */
  setInts(at: number, ...values: number[]): void {
    for (const [index, value] of values.entries()) this.view.setInt32(at + 4 * index, value, true);
  }

  long(at: number): number {
    return this.int(at + 4) * 2 ** 32 + this.view.getUint32(at, true);
  }

  setLong(at: number, value: number): void {
    this.setInts(at, value, Math.floor(value / 2 ** 32));
  }

  /** Stores a `struct timespec`. */
  setTime(at: number, ns: bigint): void {
    this.setLong(at, Number(ns / 1_000_000_000n));
    this.setInts(at + 8, Number(ns % 1_000_000_000n));
  }

  /** Returns a view that is valid until the memory grows. */
  range(at: number, size: number): Uint8Array {
    return new Uint8Array(this.bytes.buffer, at, size);
  }

  /** Reads a string that ends with a zero byte. */
  text(at: number): string {
    return this.bytes.toString('utf8', at, this.bytes.indexOf(0, at));
  }

  /** Stores a string and a zero byte, and returns their size. */
  setText(at: number, text: string): number {
    return this.bytes.write(`${text}\0`, at);
  }

  /** Reads an array of strings that ends with a null pointer, such as `argv`. */
  texts(at: number): string[] {
    if (at === 0) return [];
    const texts: string[] = [];
    for (let next = at; this.int(next) !== 0; next += 4) texts.push(this.text(this.int(next)));
    return texts;
  }

  // --- Allocation

  /** Frees everything from `base` on. */
  reset(base: number): void {
    this.base = this.top = alignUp(base);
    this.gaps = [];
  }

  /** Returns a zeroed region, or null if the memory is exhausted. */
  allocate(size: number, isShared = false): Region | null {
    const { untouched } = this;
    if (size > memoryBytesMax - this.top && !this.gaps.some((gap) => gap.size >= size)) return null;
    const block = this.reserve(size);
    if (block.at < untouched) this.bytes.fill(0, block.at, Math.min(untouched, block.at + block.size));
    return new Region(block, isShared);
  }

  /** Returns a block for the kernel's own use. It is not zeroed. */
  reserve(bytes: number): Block {
    const size = alignUp(Math.max(1, bytes));
    const index = this.gaps.findIndex((gap) => gap.size >= size);
    const gap = this.gaps[index];
    if (gap !== undefined) {
      if (gap.size === size) this.gaps.splice(index, 1);
      else this.gaps[index] = { at: gap.at + size, size: gap.size - size };
      return { at: gap.at, size };
    }
    this.top += size;
    this.untouched = Math.max(this.untouched, this.top);
    if (this.top > this.bytes.length) {
      this.linear.grow(Math.ceil((this.top - this.bytes.length) / wasmPageBytes) + growthPages);
      this.bytes = Buffer.from(this.linear.buffer);
      this.view = new DataView(this.linear.buffer);
    }
    return { at: this.top - size, size };
  }

  private free({ at, size }: Block): void {
    if (at < this.base) return;
    const { gaps } = this;
    const index = gaps.findLastIndex((gap) => gap.at < at) + 1;
    const [before, after] = [gaps[index - 1], gaps[index]];
    const joinsBefore = before !== undefined && before.at + before.size === at;
    const joinsAfter = after?.at === at + size;
    const start = joinsBefore ? before.at : at;
    const end = joinsAfter ? after.at + after.size : at + size;
    const joined = end === this.top ? [] : [{ at: start, size: end - start }];
    gaps.splice(joinsBefore ? index - 1 : index, Number(joinsBefore) + Number(joinsAfter), ...joined);
    if (end === this.top) this.top = start;
  }

  // --- Mappings

  /** Maps a new region, or a shared one, into the running process. */
  map(region: Region, start?: number): Mapping {
    const mapping = new Mapping(region, start);
    if (!region.isShared) region.holder = mapping;
    return mapping;
  }

  /** Returns a child's copy of a mapping of the running process. */
  fork(mapping: Mapping): Mapping {
    const copy = new Mapping(mapping.region, mapping.start);
    if (!mapping.region.isShared) this.save(copy);
    return copy;
  }

  unmap(mapping: Mapping): void {
    const { region, saved } = mapping;
    if (saved !== null) this.free(saved);
    if (region.holder === mapping) region.holder = null;
    this.release(region);
  }

  /** Drops one use of a region, and frees it after the last. */
  release(region: Region): void {
    if (--region.users === 0) this.free(region);
  }

  /** Puts the contents of a process's private mappings in place. */
  activate(mappings: readonly Mapping[]): void {
    for (const mapping of mappings) {
      const { region, saved } = mapping;
      if (region.holder === mapping || saved === null) continue;
      if (region.holder !== null) this.save(region.holder);
      this.bytes.copyWithin(mapping.start, saved.at, saved.at + mapping.usedBytes);
      region.holder = mapping;
    }
  }

  private save(mapping: Mapping): void {
    const { start, usedBytes } = mapping;
    if (mapping.saved === null || mapping.saved.size < usedBytes) {
      if (mapping.saved !== null) this.free(mapping.saved);
      mapping.saved = this.reserve(usedBytes);
    }
    this.bytes.copyWithin(mapping.saved.at, start, start + usedBytes);
  }
}

function alignUp(size: number): number {
  return Math.ceil(size / alignment) * alignment;
}
