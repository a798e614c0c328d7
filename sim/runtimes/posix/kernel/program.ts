/**
 * Programs and their instances. A program is a WebAssembly module that tools/engines/shim/link.ts has built.
 * Each `exec` takes an instance, which the process then shares with everything that it forks.
 *
 * A thread compiles a program once, and reuses its instances. V8 frees a WebAssembly memory only in a major
 * GC, so with a new instance for each boot, a swarm would hold the memories of many finished runs.
 */
import { setFlagsFromString } from 'node:v8';
import { type Block, type LinearMemory, Memory } from './memory.ts';

/**
 * The exports of a program's WebAssembly instance. `posix_*` is the shim's, and `asyncify_*` is Binaryen's.
 */
export interface ProgramExports {
  readonly memory: LinearMemory;
  readonly __stack_pointer: { value: number };
  readonly __indirect_function_table: { get(index: number): (...args: unknown[]) => unknown };
  /** Returns the address of a `Layout`. */
  posix_layout(): number;
  posix_start(args: number, environment: number): void;
  posix_thread(thread: number): void;
  posix_signal(handler: number, signal: number, flags: number, sender: number): void;
  /** Tells the caller of an `invoke_*` import that a longjmp passed through it. */
  setThrew(hasThrown: number, value: number): void;
  asyncify_start_unwind(buffer: number): void;
  asyncify_stop_unwind(): void;
  asyncify_start_rewind(buffer: number): void;
  asyncify_stop_rewind(): void;
}

/** A function that a program imports. A 64-bit integer is a bigint. */
export type Import = (...args: number[]) => unknown;

/** Creates an instance of a program. `resolve` returns the function for the name of an import. */
export type Instantiate = (resolve: (name: string) => Import) => ProgramExports;

/** The handler that executes the imports of an instance. */
export interface ImportHandler {
  systemCall(name: string, args: number[]): number;
  /**
   * Calls a function of the program for LLVM's setjmp. Returns `fallback` if a longjmp leaves that function.
   */
  invoke(target: (...args: unknown[]) => unknown, args: unknown[], fallback: 0 | 0n): unknown;
}

/** The addresses of a program's parts. */
interface Layout {
  /** The main stack is everything below. */
  readonly stackTop: number;
  /** The writable data begins here, with the variable `posix_budget`. */
  readonly variables: number;
  readonly end: number;
  readonly threadLocalsStart: number;
  readonly threadLocalsEnd: number;
}

/** The part of the WebAssembly API that is used here. TypeScript declares it only for browsers. */
interface WebAssemblyApi {
  readonly Module: {
    new (bytes: Uint8Array): object;
    imports(module: object): { readonly module: string; readonly name: string }[];
  };
  readonly Instance: new (module: object, imports: object) => { readonly exports: ProgramExports };
}

const { WebAssembly: wasm } = globalThis as unknown as { readonly WebAssembly: WebAssemblyApi };

/** Holds any call stack that V8 allows. */
const unwindBufferBytes = 4 * 2 ** 20;
/** A memory cannot shrink, so a larger one is not kept for reuse. */
const reusedBytesMax = 512 * 2 ** 20;

/**
 * A module keeps its first tiering budget: how much a function must run before it is optimized. The largest
 * one stops nearly all functions.
 */
const baselineFlags = '--wasm-tiering-budget=2000000000';
const usualFlags = '--wasm-tiering-budget=13000000';

/**
 * Compiles a module with V8's baseline compiler only. Optimizing Postgres takes about 10 s of CPU time, and
 * makes it no faster. The flags affect only speed. A module keeps the setting that it was created with, so
 * other modules are optimized as usual.
 */
export function compile(bytes: Uint8Array): Instantiate {
  setFlagsFromString(baselineFlags);
  const module = new wasm.Module(bytes);
  setFlagsFromString(usualFlags);
  return (resolve) => {
    const imports: Record<string, Record<string, Import>> = {};
    for (const { module: group, name } of wasm.Module.imports(module))
      (imports[group] ??= {})[name] = resolve(name);
    return new wasm.Instance(module, imports).exports;
  };
}

/** A compiled program and its idle instances. */
export class Program {
  private readonly instantiate: Instantiate;
  private readonly idle: Instance[] = [];

  constructor(instantiate: Instantiate) {
    this.instantiate = instantiate;
  }

  /** Returns an instance in its initial state. Call `release` when no process uses it any more. */
  acquire(handler: ImportHandler): Instance {
    const instance = this.idle.pop() ?? new Instance(this.instantiate, this.idle);
    instance.reset(handler);
    return instance;
  }
}

/** One instance of a program, with its memory. */
export class Instance {
  readonly exports: ProgramExports;
  readonly memory: Memory;
  readonly layout: Layout;
  /** The buffer in which Asyncify saves a call stack: its current end and its limit, and then the frames. */
  unwindBuffer: Block = { at: 0, size: 0 };
  private readonly initialData: Uint8Array;
  private readonly pool: Instance[];
  private readonly functions: ((...args: unknown[]) => unknown)[] = [];
  private handler: ImportHandler | null = null;

  constructor(instantiate: Instantiate, pool: Instance[]) {
    this.pool = pool;
    this.exports = instantiate((name) => this.resolve(name));
    const memory = (this.memory = new Memory(this.exports.memory));
    const field = (index: number): number => memory.int(this.exports.posix_layout() + 4 * index);
    this.layout = {
      stackTop: field(0),
      variables: field(1),
      end: field(2),
      threadLocalsStart: field(3),
      threadLocalsEnd: field(4),
    };
    this.initialData = memory.range(this.layout.stackTop, this.layout.end - this.layout.stackTop).slice();
  }

  /** The values with which a new thread's thread-local variables begin. */
  get initialThreadLocals(): Uint8Array {
    const { stackTop, threadLocalsStart, threadLocalsEnd } = this.layout;
    return this.initialData.slice(threadLocalsStart - stackTop, threadLocalsEnd - stackTop);
  }

  reset(handler: ImportHandler): void {
    const { memory, layout } = this;
    this.handler = handler;
    memory.bytes.fill(0, 0, layout.stackTop).set(this.initialData, layout.stackTop);
    memory.reset(layout.end);
    this.unwindBuffer = memory.reserve(unwindBufferBytes);
  }

  release(): void {
    this.handler = null;
    if (this.memory.bytes.length <= reusedBytesMax) this.pool.push(this);
  }

  private resolve(name: string): Import {
    if (!name.startsWith('invoke_')) {
      const call = name.replace(/^__syscall_/, '');
      return (...args) => this.handler?.systemCall(call, args);
    }
    // The letter after the prefix is the type of the result, and `j` is a 64-bit integer.
    const fallback = name.startsWith('invoke_j') ? 0n : 0;
    return (index, ...args) => {
      const target = (this.functions[index] ??= this.exports.__indirect_function_table.get(index));
      return this.handler?.invoke(target, args, fallback);
    };
  }
}
