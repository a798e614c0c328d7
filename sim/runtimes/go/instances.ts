/**
 * The instances of Go modules. A thread reuses them: a new one has to fill its function table and fault in
 * its pages, and V8 starts a major GC for each large memory. A reused one has the same bytes and size as a
 * new one, so no run depends on the runs before it.
 */
import type { GoBuild } from './build.ts';
import { chunkBytes, type Window } from './mapping.ts';
import { type Imports, wasm, type WasmModule, wasmPageBytes } from './wasm.ts';

/** Enough for a rolling upgrade of three members through three releases. Each keeps the pages it has used. */
const idleMax = 10;
/** The instances that no process uses, oldest first. */
const idle: Instance[] = [];
/** By module: the contents of a new instance's memory, before it is grown. */
const images = new WeakMap<WasmModule, Uint8Array>();
const zeros = new Uint8Array(chunkBytes);

/** Returns the function for one of a module's imports. */
type ImportResolver = (module: string, name: string) => Imports[string];

/** One instance of a module, with its memory. */
export class Instance {
  readonly memory: { readonly buffer: ArrayBuffer };
  /** The address of Go's variable for the end of the used memory. Go zeroes what it gives back. */
  memoryEndAt = 0;
  private readonly module: WasmModule;
  private readonly image: Uint8Array;
  private readonly bytes: number;
  private readonly start: () => void;
  /** The current process's imports, in the module's order. */
  private calls: Imports[string][] = [];
  private isRunning = false;
  /** Once it is released: the ranges of its memory that are known to be zero, in ascending order. */
  private zeroRanges: readonly Window[] | null = null;

  private constructor({ module, bytes }: GoBuild) {
    const imports: Record<string, Imports> = {};
    for (const [index, each] of wasm.Module.imports(module).entries())
      (imports[each.module] ??= {})[each.name] = (...args) => this.calls[index]?.(...args);
    const { memory, _start: start } = new wasm.Instance(module, imports).exports;
    this.image = images.get(module) ?? new Uint8Array(memory.buffer).slice();
    images.set(module, this.image);
    // Go would grow its memory in small steps, and V8 collects garbage at each. Pages cost nothing until
    // used.
    memory.grow(Math.ceil(Math.min(16 * bytes, 2 ** 30) / wasmPageBytes));
    this.module = module;
    this.memory = memory;
    this.bytes = memory.buffer.byteLength;
    this.start = start;
  }

  /** Returns an instance in its initial state. */
  static acquire(build: GoBuild, resolve: ImportResolver): Instance {
    const index = idle.findLastIndex(({ module }) => module === build.module);
    const [reused] = index < 0 ? [] : idle.splice(index, 1);
    reused?.reset();
    const instance = reused ?? new Instance(build);
    instance.calls = wasm.Module.imports(build.module).map(({ module, name }) => resolve(module, name));
    return instance;
  }

  /** Runs the module until it pauses. */
  readonly run = (): void => {
    this.isRunning = true;
    try {
      this.start();
    } finally {
      this.isRunning = false;
      if (this.zeroRanges !== null) this.becomeIdle();
    }
  };

  /** Offers the instance for reuse, once its turn is over. `zeroRanges` need not be cleared. */
  release(zeroRanges: readonly Window[]): void {
    this.zeroRanges = zeroRanges.toSorted((a, b) => a.address - b.address);
    if (!this.isRunning) this.becomeIdle();
  }

  private becomeIdle(): void {
    this.calls = [];
    // A memory cannot shrink, and its size decides which accesses trap.
    if (this.memory.buffer.byteLength === this.bytes && idle.push(this) > idleMax) idle.shift();
  }

  private reset(): void {
    const { buffer } = this.memory;
    const end = new DataView(buffer).getUint32(this.memoryEndAt, true);
    let at = this.image.length;
    for (const { address, bytes } of [...(this.zeroRanges ?? []), { address: end, bytes: 0 }]) {
      for (; at < address; at += chunkBytes) {
        const chunk = new Uint8Array(buffer, at, Math.min(chunkBytes, address - at));
        // Reading an untouched page costs no memory, unlike writing it.
        if (Buffer.compare(chunk, zeros.subarray(0, chunk.length)) !== 0) chunk.fill(0);
      }
      at = Math.max(this.image.length, address + bytes);
    }
    new Uint8Array(buffer).set(this.image);
    this.zeroRanges = null;
  }
}
