/**
 * Access to the linear memory of a process's SQLite. Views are created again each time, because the memory
 * can grow.
 */

/** A WebAssembly.Memory. */
export interface LinearMemory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}

/** Reads and writes C data. */
export class Heap {
  readonly memory: LinearMemory;

  constructor(memory: LinearMemory) {
    this.memory = memory;
  }

  get view(): DataView {
    return new DataView(this.memory.buffer);
  }

  /** Returns a view of a range, without copying it. */
  bytes(address: number, length: number): Buffer {
    return Buffer.from(this.memory.buffer, address, length);
  }

  /** Reads a pointer or a C int. */
  readInt(address: number): number {
    return this.view.getInt32(address, true);
  }

  /** Writes consecutive pointers or C ints. */
  writeInts(address: number, ...values: number[]): void {
    values.forEach((value, index) => this.view.setInt32(address + 4 * index, value, true));
  }

  /** Reads a string that ends with a zero byte. Returns null for a null pointer. */
  readString(address: number): string | null {
    if (address === 0) return null;
    const all = Buffer.from(this.memory.buffer);
    return all.toString('utf8', address, all.indexOf(0, address));
  }
}
