/**
 * The native jobs with which Node reads or writes a whole file in one request to the thread pool. A job is
 * not atomic. Time passes between its system calls, so other requests and faults can land there.
 */
import type { FileErrorCode } from '../../../world/disk/inodes.ts';
import type { Callback } from '../process.ts';
import { codeOf, fileError, type NativePath } from './errors.ts';
import type { FileCalls, Requests } from './requests.ts';
import type { Steps, ThreadPool } from './thread_pool.ts';

/** Creates the binding's classes `ReadFileJob` and `WriteFileJob` for one process. */
export function fileJobs(calls: FileCalls, requests: Requests, pool: ThreadPool): object {
  /** Returns the contents, or else the open descriptor and the size of a file that Node reads in pieces. */
  function* read(path: NativePath, flags: number, bytesMax: number): Steps<unknown[]> {
    const descriptor = requests.open(path, flags, 0o666);
    yield pool.drawGapNs();
    const status = calls.as('fstat').stat(descriptor);
    const size = status.type === 'file' ? status.size : 0;
    if (size === 0 || size > bytesMax) return [undefined, descriptor, size];
    try {
      yield pool.drawGapNs();
      const bytes = Buffer.alloc(size);
      let length = 0;
      for (let count = 1; count > 0 && length < size; length += count)
        count = yield* requests.read(descriptor, bytes, length, size - length, -1);
      return [bytes.subarray(0, length), -1];
    } catch (error) {
      // Unlike a single read's error, the job's names the file.
      throw fileError(codeOf(error) as FileErrorCode, 'read', path);
    } finally {
      requests.close(descriptor);
    }
  }

  function* write(path: NativePath, flags: number, mode: number, data: ArrayBufferView): Steps<unknown[]> {
    const descriptor = requests.open(path, flags, mode);
    try {
      for (let length = 0; length < data.byteLength;) {
        yield pool.drawGapNs();
        length += yield* requests.writeBuffer(descriptor, data, length, data.byteLength - length, -1);
      }
      return [];
    } finally {
      requests.close(descriptor);
    }
  }

  const jobClassOf = <Args extends unknown[]>(start: (...args: Args) => Steps<unknown[]>) =>
    class Job {
      ondone: Callback | undefined;
      readonly #steps: Steps<unknown[]>;

      constructor(...args: Args) {
        this.#steps = start(...args);
      }

      run(): void {
        pool.submit(this.#steps, (error, results = []) => this.ondone?.(error, ...(results as unknown[])));
      }
    };
  return { ReadFileJob: jobClassOf(read), WriteFileJob: jobClassOf(write) };
}
