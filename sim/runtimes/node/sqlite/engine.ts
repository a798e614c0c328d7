/**
 * One process's instance of SQLite: the unmodified module of the official package @sqlite.org/sqlite-wasm,
 * without that package's JavaScript.
 *
 *     node_sqlite.ts, better_sqlite3.ts    the two APIs that programs use
 *     connection.ts                        connections and statements, in terms of JavaScript values
 *     engine.ts                            SQLite's C API
 *     system_calls.ts                      the machine's files, locks and clock
 */
import { readFileSync } from 'node:fs';
import { packageRoot } from '../../../../core/host/package_root.ts';
import { outsideProcesses } from '../isolation.ts';
import { Exit, type NodeProcess } from '../process.ts';
import { Heap, type LinearMemory } from './heap.ts';
import { SqliteSystemCalls } from './system_calls.ts';

type CFunction = (...args: (number | bigint)[]) => unknown;

interface FunctionTable {
  grow(count: number): number;
  set(index: number, entry: unknown): void;
}

/** Node's type definitions lack WebAssembly. */
declare const WebAssembly: {
  readonly Module: {
    new (bytes: Uint8Array): object;
    imports(module: object): { module: string; name: string; kind: string }[];
  };
  readonly Instance: new (module: object, imports: object) => { readonly exports: Record<string, unknown> };
  readonly Memory: new (limits: { initial: number; maximum: number }) => LinearMemory;
};
const { Module, Instance, Memory } = WebAssembly;

/** An argument of a C function. Strings and bytes are copied into the heap for the duration of the call. */
export type CArgument = number | bigint | string | Uint8Array;

/** The limits that the module declares for its memory, in pages of 64 KiB. */
const memoryLimits = { initial: 128, maximum: 32_768 };
/** The offset of `xSleep` in `sqlite3_vfs`. */
const sleepMethodOffset = 60;

let compiled: object | undefined;

/** SQLite's C API, in one process. */
export class Engine {
  readonly process: NodeProcess;
  readonly heap = new Heap(new Memory(memoryLimits));
  /** The address of 16 bytes for output parameters. Read them before the next call. */
  readonly output: number;
  readonly system: SqliteSystemCalls;
  private readonly exports: Record<string, unknown>;

  constructor(process: NodeProcess) {
    this.process = process;
    compiled ??= outsideProcesses(
      () => new Module(readFileSync(new URL('dist/program/sqlite3.wasm', packageRoot))),
    );
    const system = new SqliteSystemCalls(process, this.heap, {
      allocateAligned: (...args) => this.invoke('emscripten_builtin_memalign', args) as number,
    });
    this.system = system;
    const imports: Record<string, Record<string, unknown>> = {};
    for (const { module, name, kind } of Module.imports(compiled))
      (imports[module] ??= {})[name] = kind === 'memory' ? this.heap.memory : system.importOf(module, name);
    this.exports = new Instance(compiled, imports).exports;
    this.invoke('__wasm_call_ctors', []);
    this.output = this.call('malloc', 16);
    // The build's default VFS takes no locks, and so has no WAL mode.
    const vfs = this.call('vfs_find', 'unix');
    this.call('vfs_register', vfs, 1);
    const sleep = this.addFunction(2, true, (_vfs, durationUs) => (system.sleep(durationUs), durationUs));
    this.heap.writeInts(vfs + sleepMethodOffset, sleep);
  }

  /** Calls `sqlite3_${name}`, or `sqlite3${name}` for the session extension. */
  call(name: string, ...args: CArgument[]): number {
    return this.invoke(
      /^(?:session|changeset)_/.test(name) ? `sqlite3${name}` : `sqlite3_${name}`,
      args,
    ) as number;
  }

  /** Calls a function that returns a 64-bit integer. */
  callForBigInt(name: string, ...args: CArgument[]): bigint {
    return this.invoke(`sqlite3_${name}`, args) as bigint;
  }

  /** Calls a function that returns a string which SQLite owns, or a null pointer. */
  callForString(name: string, ...args: CArgument[]): string | null {
    return this.heap.readString(this.call(name, ...args));
  }

  /** Copies data into the heap, with a zero byte after it. The caller frees it. */
  allocate(data: string | Uint8Array): number {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    const address = this.call('malloc', bytes.length + 1);
    if (address === 0) throw new RangeError('SQLite is out of memory');
    this.heap
      .bytes(address, bytes.length + 1)
      .fill(0, bytes.length)
      .set(bytes);
    return address;
  }

  /** Copies bytes that SQLite has allocated for the caller, and frees them. */
  take(address: number, length: number): Uint8Array {
    const bytes = new Uint8Array(this.heap.bytes(address, length));
    this.call('free', address);
    return bytes;
  }

  /**
   * Returns a C function pointer. The function's parameters, and its result if it has one, are ints or
   * pointers.
   */
  addFunction<Args extends number[]>(
    parameterCount: Args['length'],
    hasResult: boolean,
    callback: (...args: Args) => unknown,
  ): number {
    const table = this.exports['__indirect_function_table'] as FunctionTable;
    const index = table.grow(1);
    table.set(index, new Instance(adapterOf(parameterCount, hasResult), { m: { f: callback } }).exports['f']);
    return index;
  }

  private invoke(symbol: string, args: readonly CArgument[]): unknown {
    // The end of the process has unwound SQLite at an arbitrary point, and the program may have caught that.
    if (this.process.isOver) throw new Exit();
    const copies: number[] = [];
    const values = args.map((each) => {
      if (typeof each === 'number' || typeof each === 'bigint') return each;
      copies.push(this.allocate(each));
      return copies.at(-1) as number;
    });
    const result = (this.exports[symbol] as CFunction)(...values);
    for (const address of copies) this.call('free', address);
    return result;
  }
}

const adapters = new Map<string, object>();

/**
 * A table holds only WebAssembly functions. This module imports `m.f` with the given type, and exports it as
 * `f`.
 */
function adapterOf(parameterCount: number, hasResult: boolean): object {
  const key = `${parameterCount} ${hasResult}`;
  if (!adapters.has(key)) {
    const ints = (count: number): number[] => [count, ...Array.from({ length: count }, () => 0x7f)];
    const section = (id: number, ...entry: number[]): number[] => [id, entry.length + 1, 1, ...entry];
    const [m, f] = [0x6d, 0x66];
    const header = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
    const type = section(1, 0x60, ...ints(parameterCount), ...ints(Number(hasResult)));
    const bytes = [...header, ...type, ...section(2, 1, m, 1, f, 0, 0), ...section(7, 1, f, 0, 0)];
    adapters.set(key, new Module(Uint8Array.from(bytes)));
  }
  return adapters.get(key) as object;
}

const createEngine = (process: NodeProcess): Engine => new Engine(process);

/** Returns a process's SQLite, which starts on first use. */
export function engineOf(process: NodeProcess): Engine {
  return process.own(createEngine);
}
