/**
 * The state that the system calls of one Go process share: its descriptors, and the way to block a goroutine.
 */
import type { ProcessHost } from '../../run/machines/process.ts';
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
}

/** The open descriptors of a process. */
export class Descriptors {
  private readonly all: (Descriptor | undefined)[] = [];

  /** Returns the lowest free number. */
  add(descriptor: Descriptor): number {
    const free = this.all.indexOf(undefined);
    const number = free < 0 ? this.all.length : free;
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
    descriptor.close();
    return true;
  }
}

/** The part of a `GoProcess` that system calls use. */
export interface Kernel {
  readonly host: ProcessHost;
  readonly memory: Memory;
  readonly descriptors: Descriptors;
  /**
   * Makes the current call block its goroutine. The call must return the result of this method. `start` must
   * arrange for `finish` to be called with the error number, in a later event of the process.
   */
  block(start: (finish: (errno: number) => void) => void): number;
  /** Wakes the goroutines that wait for this descriptor. Call it in an event of the process. */
  notify(descriptor: number): void;
  /** Reports that the program needs something that is not simulated, and returns ENOSYS. */
  unsupported(feature: string): number;
}
