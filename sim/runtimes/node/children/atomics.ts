/**
 * `Atomics.wait`, `waitAsync` and `notify` in virtual time. task_threads.ts describes how threads take turns.
 */
import { isSharedArrayBuffer } from 'node:util/types';
import { msg } from '../../../base/message.ts';
import { type Callback, current, currentOrNone, locationOf, notSimulatedStub, replace } from '../process.ts';
import type { TaskCalls } from '../tasks.ts';
import type { Futex, WaitResult } from '../task_threads.ts';

type Words = Int32Array | BigInt64Array;

const refuseDeadlock = notSimulatedStub(
  'Atomics.wait without a timeout in a main thread',
  msg('node/advice-wait-async', 'no worker thread notified it without I/O, so use Atomics.waitAsync'),
);

function futexOf({ buffer, byteOffset, BYTES_PER_ELEMENT }: Words, index: unknown): Futex {
  const at = byteOffset + Math.trunc(Number(index) || 0) * BYTES_PER_ELEMENT;
  return { buffer: buffer as SharedArrayBuffer, byteOffset: at };
}

/** Converts a timeout or a count as ECMAScript does: a missing one is infinite. */
const limitOf = (given: unknown): number =>
  Number.isNaN(Number(given)) ? Infinity : Math.max(0, Number(given));

/**
 * Replaces the functions. Each first calls the original in a way that cannot block, which checks the
 * arguments and compares the value. `suspend` ends a worker thread's turn and blocks until the thread is
 * woken.
 */
export function installAtomics(suspend: () => WaitResult): void {
  replace(Atomics, 'wait', (real) => (words: Words, index: unknown, value: unknown, timeout: unknown) => {
    const result = real(words, index, value, 0);
    const timeoutMs = limitOf(timeout);
    if (result === 'not-equal' || timeoutMs === 0) return result;
    const process = current();
    const { send, call } = process.remote<TaskCalls>();
    if (process.spec.child?.thread !== undefined) {
      send.block(futexOf(words, index), timeoutMs);
      return suspend();
    }
    const waited = call.waitInMainThread(futexOf(words, index), timeoutMs);
    if (waited === 'ok') return waited;
    if (timeoutMs === Infinity) refuseDeadlock();
    if (waited === 'alone')
      process.system.send.warn(
        msg('node/blocking-sleep', 'Atomics.wait in a main thread takes no virtual time: wait with a timer'),
        locationOf(),
      );
    return 'timed-out';
  });
  replace(
    Atomics,
    'waitAsync',
    (real: Callback) => (words: Words, index: unknown, expected: unknown, timeout: unknown) => {
      const result = real(words, index, expected, 0) as { readonly value: string };
      const timeoutMs = limitOf(timeout);
      if (result.value === 'not-equal' || timeoutMs === 0) return result;
      const process = current();
      // As in Node, the wait does not keep the thread alive.
      const value = new Promise<WaitResult>((resolve) =>
        process
          .remote<TaskCalls>()
          .send.waitAsync(futexOf(words, index), timeoutMs, process.registerOnce<[WaitResult]>(resolve)),
      );
      return { async: true, value };
    },
  );
  replace(Atomics, 'notify', (real) => (words: Words, index: unknown, count: unknown) => {
    real(words, index, 0);
    const process = currentOrNone();
    if (process === null || !isSharedArrayBuffer(words.buffer)) return 0;
    return process.remote<TaskCalls>().call.notify(futexOf(words, index), Math.trunc(limitOf(count)));
  });
}
