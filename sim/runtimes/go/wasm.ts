/** WebAssembly's API, which TypeScript declares only for browsers, and access to a Go process's memory. */

/** A compiled module. */
export interface WasmModule {
  readonly [Symbol.toStringTag]: 'WebAssembly.Module';
}

/** The functions that a module imports, by name. Integers arrive signed, and 64-bit ones as bigints. */
export type Imports = Record<string, (...args: never[]) => unknown>;

interface WasmApi {
  readonly Module: {
    new (bytes: Uint8Array): WasmModule;
    imports(module: WasmModule): { readonly module: string; readonly name: string }[];
  };
  readonly Instance: new (
    module: WasmModule,
    imports: Record<string, Imports>,
  ) => {
    readonly exports: {
      readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
      readonly _start: () => void;
    };
  };
  readonly RuntimeError: ErrorConstructor;
}

export const wasm = Reflect.get(globalThis, 'WebAssembly') as WasmApi;

/** The unit in which memory grows. */
export const wasmPageBytes = 65_536;

export { Errno } from './errno.ts';

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** The linear memory of a process. Addresses may be negative, as imports receive those above 2 GiB. */
export class Memory {
  /** Set once the module is instantiated. */
  source: { readonly buffer: ArrayBuffer } = { buffer: new ArrayBuffer(0) };
  private all = new Uint8Array(0);
  private data = new DataView(this.all.buffer);

  /** Use it at once: it is detached when the memory grows. */
  get view(): DataView {
    if (this.all.length === 0) {
      this.all = new Uint8Array(this.source.buffer);
      this.data = new DataView(this.source.buffer);
    }
    return this.data;
  }

  /** Lets the garbage collector free the memory. */
  release(): void {
    this.source = { buffer: new ArrayBuffer(0) };
    this.all = new Uint8Array(0);
    this.data = new DataView(this.all.buffer);
  }

  /** Returns the bytes themselves, not a copy. */
  bytes(address: number, length: number): Uint8Array {
    return new Uint8Array(this.view.buffer, address >>> 0, length);
  }

  /** Returns the bytes of a WASI `iovec`. Go always passes exactly one. */
  vector(address: number): Uint8Array {
    return this.bytes(this.uint32(address), this.uint32(address + 4));
  }

  text(address: number, length: number): string {
    return decoder.decode(this.bytes(address, length));
  }

  /** Reads a string that ends with a zero byte. */
  cString(address: number): string {
    const { view } = this;
    let length = 0;
    while (view.getUint8((address >>> 0) + length) !== 0) length++;
    return this.text(address, length);
  }

  /** Writes as much of a string as fits, and returns the number of bytes. */
  setText(address: number, lengthMax: number, text: string): number {
    return encoder.encodeInto(text, this.bytes(address, lengthMax)).written;
  }

  uint32(address: number): number {
    return this.view.getUint32(address >>> 0, true);
  }

  /** Reads a 64-bit integer that is below 2^53. */
  uint64(address: number): number {
    return this.uint32(address) + this.uint32(address + 4) * 2 ** 32;
  }

  /** Reads a signed 64-bit integer. Beyond 2^53 it is rounded. */
  int64(address: number): number {
    return this.uint32(address) + (this.uint32(address + 4) | 0) * 2 ** 32;
  }

  /** Writes a struct of `bytes` bytes that starts with these 64-bit integers, and is otherwise zero. */
  setStruct(address: number, bytes: number, fields: readonly (number | bigint)[] = []): 0 {
    this.bytes(address, bytes).fill(0);
    for (const [index, value] of fields.entries()) this.setUint64(address + 8 * index, value);
    return 0;
  }

  /** Returns 0, which a system call can return as its success. */
  setUint32(address: number, value: number): 0 {
    this.view.setUint32(address >>> 0, value, true);
    return 0;
  }

  /** Writes a safe integer. Unlike `setUint64`, it allocates no bigint. */
  setInt64(address: number, value: number): void {
    this.setUint32(address, value);
    this.setUint32(address + 4, Math.floor(value / 2 ** 32));
  }

  setUint64(address: number, value: number | bigint): 0 {
    this.view.setBigUint64(address >>> 0, BigInt(value), true);
    return 0;
  }
}
