/**
 * Uninitialized memory and the Buffer pool. Node cuts small Buffers from a pool of the whole thread, so their
 * offsets and their neighbours would depend on other processes and earlier runs. Each process gets its own
 * pool instead. Uninitialized memory holds a byte that the seed chooses, so code that assumes zeros fails.
 */
import { types } from 'node:util';
import { markAsUntransferable } from 'node:worker_threads';
import { requireInternal } from '../internals.ts';
import { type Callback, currentOrNone, type NodeProcess, replace } from '../process.ts';

const { FastBuffer } = requireInternal('internal/buffer') as {
  readonly FastBuffer: new (memory: ArrayBuffer, offset: number, length: number) => Buffer;
};
const { poolSize } = Buffer;
const alloc = Buffer.alloc.bind(Buffer);
/** Larger allocations get fresh pages from the kernel, which are zero (M_MMAP_THRESHOLD in mallopt(3)). */
const reusedBytesMax = 128 * 1024;

class Memory {
  private readonly garbage: number;
  private pool = new ArrayBuffer(0);
  private offset = 0;

  constructor(process: NodeProcess) {
    this.garbage = process.zeroesBuffers ? 0 : process.random.fork('memory').below(256);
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
    const buffer = new FastBuffer(this.pool, this.offset, size);
    this.offset += (size + 7) & ~7;
    return buffer;
  }
}

const memoryOf = (process: NodeProcess): Memory => new Memory(process);

/** Replaces the functions of `Buffer` that use the pool or leave memory uninitialized. */
export function installBuffers(): void {
  for (const name of ['allocUnsafe', 'allocUnsafeSlow'])
    replace(Buffer, name, (real) => (size: number, alignment: unknown) => {
      const memory = currentOrNone()?.own(memoryOf);
      if (memory === undefined) return real(size, alignment);
      if (alignment === undefined && name === 'allocUnsafe') return memory.allocatePooled(size);
      // Node checks this argument. An offset of 0 suits every alignment.
      if (alignment !== undefined) real(size, alignment);
      return memory.allocate(size);
    });
  const movingToOwnPool = (real: Callback) => (value: unknown, second: unknown, third: unknown) => {
    const [buffer, process] = [real(value, second, third) as Buffer, currentOrNone()];
    const isView = typeof value !== 'string' && types.isAnyArrayBuffer(value);
    if (process === null || isView || buffer.length >= poolSize / 2) return buffer;
    const copy = process.own(memoryOf).allocatePooled(buffer.length);
    copy.set(buffer);
    return copy;
  };
  for (const name of ['from', 'copyBytesFrom', 'concat']) replace(Buffer, name, movingToOwnPool);
}
