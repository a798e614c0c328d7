/**
 * Scripted programs, with which the kernel is tested where no C toolchain is installed. A script is a
 * function that makes system calls. It has a real linear memory, and the same exports as a program that
 * Asyncify has rewritten. Its "call stack" is the list of the results that it has got so far: unwinding saves
 * that list, and rewinding runs the function again from its start. So a script must touch the outside only
 * through `Guest`.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { Errno } from '../../../../sim/runtimes/posix/kernel/abi.ts';
import type { LinearMemory } from '../../../../sim/runtimes/posix/kernel/memory.ts';
import type { Engine } from '../../../../sim/runtimes/posix/runtime.ts';
import type { Import, Instantiate } from '../../../../sim/runtimes/posix/kernel/program.ts';

/** A program's main function, a signal handler or a thread's function. */
export type Routine = (guest: Guest) => unknown;

/** A main function, or one together with the routines that it refers to by index. */
export type GuestProgram = Routine | { readonly main: Routine; readonly routines: readonly Routine[] };

const stackTop = 65_536;
const budgetAt = stackTop + 64;
/** The addresses of a global variable and of a thread-local one. */
export const Variable = { global: budgetAt + 4, threadLocal: budgetAt + 8 } as const;
const layout = [stackTop, budgetAt, budgetAt + 12, Variable.threadLocal, Variable.threadLocal + 4];
const unwound = new Error('unwound');
/** AT_FDCWD. */
const workingDirectory = -100;

const wasm = Reflect.get(globalThis, 'WebAssembly') as {
  Memory: new (limits: { initial: number }) => LinearMemory;
};

/**
 * The processor that a routine runs on. `once` performs an effect, or after a rewind returns its earlier
 * result.
 */
interface Processor {
  readonly memory: LinearMemory;
  readonly stackPointer: { value: number };
  readonly resolve: (name: string) => Import;
  readonly once: (effect: () => number) => number;
}

/** Returns the name of a negative result, or the result itself. */
export function named(result: number): string | number {
  return Object.entries(Errno).find(([, number]) => number === -result)?.[0] ?? result;
}

/** A routine's access to its memory and to the kernel. */
export class Guest {
  /** The address of `argv` in `main`, and 0 elsewhere. */
  argv = 0;
  private readonly processor: Processor;

  constructor(processor: Processor) {
    this.processor = processor;
  }

  /** Makes a system call. A string is passed as a pointer. */
  call(name: string, ...args: (number | string)[]): number {
    const numbers = args.map((each) =>
      typeof each === 'string' ? this.push(Buffer.from(`${each}\0`)) : each,
    );
    return this.processor.once(() => this.processor.resolve(name)(...numbers) as number);
  }

  /** Puts bytes on the stack, and returns their address. */
  push(bytes: Uint8Array): number {
    const { once, stackPointer, memory } = this.processor;
    return once(() => {
      stackPointer.value -= Math.ceil(bytes.length / 8) * 8;
      new Uint8Array(memory.buffer).set(bytes, stackPointer.value);
      return stackPointer.value;
    });
  }

  /** Puts a structure of 32-bit integers on the stack, and returns its address. */
  ints(...values: number[]): number {
    return this.push(new Uint8Array(Int32Array.from(values).buffer));
  }

  load(at: number): number {
    return this.processor.once(() => new DataView(this.processor.memory.buffer).getInt32(at, true));
  }

  store(at: number, value: number): void {
    this.processor.once(() => (new Int32Array(this.processor.memory.buffer)[at / 4] = value));
  }

  text(at: number, length = Infinity): string {
    const bytes: number[] = [];
    for (let byte; bytes.length < length && (byte = this.load(at + bytes.length) & 0xff) !== 0;)
      bytes.push(byte);
    return Buffer.from(bytes).toString();
  }

  open(path: string, flags: number): number {
    return this.call('__syscall_openat', workingDirectory, path, flags, this.ints(0o644));
  }

  write(fd: number, text: string): number {
    return this.call('writev', fd, this.ints(this.push(Buffer.from(text)), text.length), 1, -1);
  }

  /** Returns the text that it read, or the name of the error. */
  read(fd: number): string | number {
    const at = this.push(new Uint8Array(64));
    const count = this.call('readv', fd, this.ints(at, 64), 1, -1);
    return count < 0 ? named(count) : this.text(at, count);
  }

  print(...words: unknown[]): void {
    this.write(1, `${words.join(' ')}\n`);
  }

  sleep(ms: number): number {
    return this.call('nanosleep', ms * 1e6, this.ints(0, 0));
  }

  /** Reads CLOCK_REALTIME (0) or CLOCK_MONOTONIC (1), in milliseconds. */
  nowMs(clock: 0 | 1 = 1): number {
    const at = this.ints(0, 0, 0, 0);
    this.call('clock_gettime', clock, at);
    return this.load(at) * 1000 + this.load(at + 8) / 1e6;
  }

  /** Passes this many preemption points at once. */
  compute(points: number): void {
    const budget = this.load(budgetAt) - points;
    this.store(budgetAt, budget);
    if (budget <= 0) this.call('preempt');
  }

  /** Makes the program's routine with this index the handler of a signal. */
  handle(signal: number, routine: number, flags = 0): void {
    this.call('sigaction', signal, this.ints(routine + 1, ...new Int32Array(32), flags), 0);
  }

  /** Runs `body` in a child process, which exits with its result. Returns the child's pid. */
  fork(body: () => unknown): number {
    const pid = this.call('fork');
    return pid === 0 ? this.call('exit', Number(body() ?? 0)) : pid;
  }

  /** Waits for a child, and returns its exit code as a shell does. */
  wait(pid = -1): number {
    const at = this.ints(0);
    this.call('__syscall_wait4', pid, at, 0, 0);
    const status = this.load(at);
    return status < 256 && status > 0 ? 128 + status : status >> 8;
  }
}

function instantiate(program: GuestProgram, resolve: (name: string) => Import): ReturnType<Instantiate> {
  const { main, routines } = typeof program === 'function' ? { main: program, routines: [] } : program;
  const memory = new wasm.Memory({ initial: 2 });
  const words = (): Int32Array => new Int32Array(memory.buffer);
  const stackPointer = { value: stackTop };
  const asyncify = { state: 'normal', buffer: 0 };
  words().set(layout, stackTop / 4);

  /** Like Asyncify's frames, the lists of nested routines form a stack. The buffer begins with its end. */
  function saveResults(results: readonly number[]): void {
    const end = words()[asyncify.buffer / 4] as number;
    words().set([...results, results.length], end / 4);
    words()[asyncify.buffer / 4] = end + 4 * (results.length + 1);
  }

  function restoreResults(): number[] {
    const last = (words()[asyncify.buffer / 4] as number) / 4 - 1;
    const first = last - (words()[last] as number);
    words()[asyncify.buffer / 4] = 4 * first;
    return [...words().subarray(first, last)];
  }

  /** Runs a routine. `argument` is remembered, as Asyncify saves a function's parameters. */
  function enter(argument: number, run: (guest: Guest, argument: number) => void): void {
    const results = asyncify.state === 'rewinding' ? restoreResults() : [];
    let index = 0;
    const once = (effect: () => number): number => {
      if (index === results.length) {
        const result = effect();
        if (asyncify.state === 'unwinding') throw unwound;
        results.push(result);
      }
      return results[index++] as number;
    };
    try {
      run(
        new Guest({ memory, stackPointer, resolve, once }),
        once(() => argument),
      );
    } catch (error) {
      if (error !== unwound) throw error;
      saveResults(results);
    }
  }

  return {
    memory,
    __stack_pointer: stackPointer,
    __indirect_function_table: { get: () => () => undefined },
    posix_layout: () => stackTop,
    posix_start: (args) =>
      enter(args, (guest, argv) => guest.call('exit', Number(main(Object.assign(guest, { argv })) ?? 0))),
    posix_thread: (thread) =>
      enter(thread, (guest, index) => {
        routines[index]?.(guest);
        guest.call('thread_exit');
      }),
    posix_signal: (handler) => enter(handler, (guest, pointer) => routines[pointer - 1]?.(guest)),
    setThrew: () => undefined,
    asyncify_start_unwind: (buffer) => Object.assign(asyncify, { state: 'unwinding', buffer }),
    asyncify_start_rewind: (buffer) => Object.assign(asyncify, { state: 'rewinding', buffer }),
    asyncify_stop_unwind: () => (asyncify.state = 'normal'),
    asyncify_stop_rewind: () => (asyncify.state = 'normal'),
  };
}

/** Returns an engine with these programs in /bin, and the file /share/motd. It counts its instances. */
export function scriptedEngine(
  programs: Readonly<Record<string, GuestProgram>>,
): Engine & { instances: number } {
  const directory = mkdtempSync(join(tmpdir(), 'detcd-posix-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const name of ['bin', 'share']) mkdirSync(join(directory, name));
  for (const name of Object.keys(programs)) writeFileSync(join(directory, 'bin', name), name);
  writeFileSync(join(directory, 'share', 'motd'), 'welcome');
  const engine = {
    name: 'scripted',
    hash: directory,
    directory,
    instances: 0,
    compile:
      (bytes: Uint8Array): Instantiate =>
      (resolve) => {
        engine.instances++;
        return instantiate(programs[Buffer.from(bytes).toString()] as GuestProgram, resolve);
      },
  };
  return engine;
}
