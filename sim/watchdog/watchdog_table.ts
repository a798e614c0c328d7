/**
 * The open calls of all threads of a process, in shared memory. Each thread that runs scenarios owns one row:
 * its thread id plus 1 (0 marks a free row), followed by its `openCall.state`.
 */
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { CallField } from '../world/open_call.ts';

const key = 'detcd: open calls';
const rowCount = 1024;
const rowLength = 1 + CallField.count;

/** A thread's call that has been open for longer than its limit. */
export interface OverdueCall {
  readonly threadId: number;
  readonly number: number;
}

/** Returns the table, which the first caller creates. Workers inherit it from the thread that starts them. */
export function sharedCallTable(): Int32Array {
  const buffer =
    (getEnvironmentData(key) as SharedArrayBuffer | undefined) ??
    new SharedArrayBuffer(rowCount * rowLength * Int32Array.BYTES_PER_ELEMENT);
  setEnvironmentData(key, buffer);
  return new Int32Array(buffer);
}

/** Returns the thread's `openCall.state` within the table, or undefined if the table is full. */
export function claimCallState(table: Int32Array, threadId: number): Int32Array | undefined {
  const row =
    rowsOf(table).find((each) => each[0] === threadId + 1) ??
    rowsOf(table).find((each) => Atomics.compareExchange(each, 0, 0, threadId + 1) === 0);
  return row?.subarray(1);
}

/** Frees the row of a thread that has exited. */
export function releaseCallState(table: Int32Array, threadId: number): void {
  const row = rowsOf(table).find((each) => each[0] === threadId + 1);
  // The id goes last, because another thread can claim the row from then on.
  row?.fill(0, 1).fill(0, 0, 1);
}

/** Returns a function to call once a second. It returns a call each time that its limit has passed again. */
export function pollerOf(table: Int32Array): () => OverdueCall | undefined {
  const threads = rowsOf(table).map((row) => ({ row, state: row.subarray(1), number: 0, polls: 0 }));
  return () => {
    let overdue: OverdueCall | undefined;
    for (const thread of threads) {
      const number = Atomics.load(thread.state, CallField.number);
      const limit = Atomics.load(thread.state, CallField.limitSeconds);
      thread.polls = number === thread.number && limit > 0 ? thread.polls + 1 : 0;
      thread.number = number;
      if (thread.polls > 0 && thread.polls % limit === 0)
        overdue ??= { threadId: Atomics.load(thread.row, 0) - 1, number };
    }
    return overdue;
  };
}

function rowsOf(table: Int32Array): Int32Array[] {
  return Array.from({ length: Math.floor(table.length / rowLength) }, (_, row) =>
    table.subarray(row * rowLength, (row + 1) * rowLength),
  );
}
