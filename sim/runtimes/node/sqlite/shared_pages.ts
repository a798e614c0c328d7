/**
 * The pages of SQLite's WAL index (the `-shm` file), which the processes of a machine map into their memory. This
 * module runs in the simulation's thread.
 *
 * The pages never reach the virtual disk. That cannot be observed through SQLite, because the first process to open
 * a database truncates the index and rebuilds it.
 */
import type { ProcessHost } from '../../../run/process.ts';

/** By machine, inode number and offset. */
const pages = new WeakMap<object, Map<number, Map<number, SharedArrayBuffer>>>();

/** Creates the system calls for shared mappings. */
export function sharedPageCalls({ machine, files }: ProcessHost) {
  return {
    /** Returns the memory behind a mapping. Every process must map an offset with the same length. */
    mapShared(descriptor: number, offset: number, length: number): SharedArrayBuffer {
      const { ino } = files.stat(descriptor);
      const ofMachine = pages.get(machine) ?? new Map<number, Map<number, SharedArrayBuffer>>();
      const ofFile = ofMachine.get(ino) ?? new Map<number, SharedArrayBuffer>();
      const memory = ofFile.get(offset) ?? new SharedArrayBuffer(length);
      pages.set(machine, ofMachine.set(ino, ofFile.set(offset, memory)));
      return memory;
    },
    /** Drops the pages of a file that has been truncated. */
    discardShared(descriptor: number): void {
      pages.get(machine)?.delete(files.stat(descriptor).ino);
    },
  };
}
