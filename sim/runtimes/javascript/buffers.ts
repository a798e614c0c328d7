/**
 * Uninitialized memory and the Buffer pool. Node cuts small Buffers from a pool of the whole thread, so their
 * offsets and their neighbours would depend on other processes and earlier runs. Each process gets its own
 * pool instead. Uninitialized memory holds a byte that the seed chooses, so code that assumes zeros fails.
 */
import { types } from 'node:util';
import { markAsUntransferable } from 'node:worker_threads';
import type { Callable, Replace } from './patch.ts';

const { poolSize } = Buffer;
const alloc = Buffer.alloc.bind(Buffer);
const viewOf = Buffer.from.bind(Buffer);
/** Larger allocations get fresh pages from the kernel, which are zero (M_MMAP_THRESHOLD in mallopt(3)). */
const reusedBytesMax = 128 * 1024;

/** The pool of one process. */
export class BufferMemory {
  private readonly garbage: number;
  private pool = new ArrayBuffer(0);
  private offset = 0;

  /** `garbage` is the byte that uninitialized memory holds. */
  constructor(garbage: number) {
    this.garbage = garbage;
  }

  allocate(size: number): Buffer {
    return size > reusedBytesMax ? alloc(size) : alloc(size).fill(this.garbage);
  }

  /** Cuts a Buffer from the pool if it is small, with the same alignment as Node. */
  allocatePooled(size: number): Buffer {
    if (!Number.isInteger(size) || size <= 0 || size >= poolSize / 2) return this.allocate(size);
    if (this.offset + size > this.pool.byteLength) {
      [this.pool, this.offset] = [new Uint8Array(poolSize).fill(this.garbage).buffer, 0];
      markAsUntransferable(this.pool);
    }
    const buffer = viewOf(this.pool, this.offset, size);
    this.offset += (size + 7) & ~7;
    return buffer;
  }
}

/** Replaces the functions of `Buffer` that use the pool or leave memory uninitialized. */
export function installBuffers(replace: Replace, currentMemory: () => BufferMemory | undefined): void {
  for (const name of ['allocUnsafe', 'allocUnsafeSlow'])
    replace(Buffer, name, (real) => (size: number, alignment: unknown) => {
      const memory = currentMemory();
      if (memory === undefined) return real(size, alignment);
      if (alignment === undefined && name === 'allocUnsafe') return memory.allocatePooled(size);
      // Node checks this argument. An offset of 0 suits every alignment.
      if (alignment !== undefined) real(size, alignment);
      return memory.allocate(size);
    });
  const movingToOwnPool = (real: Callable) => (value: unknown, second: unknown, third: unknown) => {
    const [buffer, memory] = [real(value, second, third) as Buffer, currentMemory()];
    const isView = typeof value !== 'string' && types.isAnyArrayBuffer(value);
    if (memory === undefined || isView || buffer.length >= poolSize / 2) return buffer;
    const copy = memory.allocatePooled(buffer.length);
    copy.set(buffer);
    return copy;
  };
  for (const name of ['from', 'copyBytesFrom', 'concat']) replace(Buffer, name, movingToOwnPool);
}
