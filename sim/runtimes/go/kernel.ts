/**
 * The state that the system calls of one Go process share: its descriptors, and the way to block a goroutine.
 */
import type { ProcessHost } from '../../run/machines/process.ts';
import type { SocketOptions } from '../socket_options.ts';
import type { Memory } from './wasm.ts';

/** WASI's file types. */
export const FileTypes = { device: 2, directory: 3, file: 4, socket: 6, symlink: 7 } as const;

/** The open file, socket or other object behind a descriptor. Its methods return an error number, or 0. */
export interface Descriptor {
  readonly type: number;
  /** Whether Go's poller waits for it after EAGAIN. */
  readonly isPollable: boolean;
  /** Stores the number of bytes at the address `countAt`. */
  read(into: Uint8Array, countAt: number): number;
  write(bytes: Uint8Array, countAt: number): number;
  close(): void;
  /** For a socket: like `read`, but the bytes can be read again. */
  peek?(into: Uint8Array, countAt: number): number;
  /** For a socket: its options. */
  readonly options?: SocketOptions;
}

/**
 * System calls of Linux, by name. Each returns an error number, or 0 or nothing for success, and may throw
 * FileError. Its result is 0 unless it calls `Kernel.setResult`.
 */
export type SystemCalls = Record<string, (...args: number[]) => number | void>;

/** The id of the user and of the group of every process. */
export const userId = 1000;

/** The open descriptors of a process. */
export class Descriptors {
  private readonly all: (Descriptor | undefined)[] = [];

  /** Returns the lowest free number from `numberMin` on. A descriptor may have several numbers. */
  add(descriptor: Descriptor, numberMin = 0): number {
    let number = numberMin;
    while (this.all[number] !== undefined) number++;
    this.all[number] = descriptor;
    return number;
  }

  get(number: number): Descriptor | undefined {
    return this.all[number];
  }

  /** Returns false if the descriptor is not open. */
  close(number: number): boolean {
    const descriptor = this.all[number];
    if (descriptor === undefined) return false;
    this.all[number] = undefined;
    if (!this.all.includes(descriptor)) descriptor.close();
    return true;
  }
}

/** The part of a `GoProcess` that system calls use. */
export interface Kernel {
  readonly host: ProcessHost;
  readonly memory: Memory;
  readonly descriptors: Descriptors;
  /** The address of the result of the current call in `SystemCalls`. It is valid until the call blocks. */
  readonly resultAt: number;
  /** Sets that result, and returns 0. */
  setResult(value: number): 0;
  /**
   * Makes the current call block its goroutine. The call must return the result of this method. `start` must
   * arrange for `finish` to be called with the error number, in a later event of the process.
   */
  block(start: (finish: (errno: number) => void) => void): number;
  /** Wakes the goroutines that wait for this descriptor. Call it in an event of the process. */
  notify(descriptor: number): void;
  /** Notes that the current call is not simulated (see unsupported.ts), and returns ENOSYS. */
  unsupported(feature: string): number;
}
