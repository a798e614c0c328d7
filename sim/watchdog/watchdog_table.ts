/**
 * The open calls of all threads of a process, in shared memory. Each thread that runs a user's code owns one
 * row: its thread id plus 1 (0 marks a free row), followed by its `openCall.state`.
 */
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { CallField } from '../world/open_call.ts';

const key = 'detcd: open calls';
const rowCount = 1024;
const rowLength = 1 + CallField.count;

/** A call that was open at two polls in a row. */
export interface LongCall {
  readonly threadId: number;
  readonly number: number;
  readonly state: Int32Array;
  /** Identifies its scenario in the process. */
  readonly scenario: string;
  limitMs: number;
  /** The CPU time that it has used since about then. */
  cpuMs: number;
}

/** The clocks that `pollerOf` reads, in milliseconds. See cpu_time.ts. */
export interface Clocks {
  readonly taskCpuMs: (task: number) => number | undefined;
  readonly processCpuMs: () => number;
  readonly wallMs: () => number;
}

/** Whether this thread, or one that it descends from, has created the table. */
export function hasCallTable(): boolean {
  return getEnvironmentData(key) !== undefined;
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

/** Frees the rows of a thread that has exited, and of those that ran its programs. */
export function releaseCallState(table: Int32Array, threadId: number): void {
  for (const row of rowsOf(table))
    // The id goes last, because another thread can claim the row from then on.
    if (row[0] === threadId + 1 || row[1 + CallField.owner] === threadId) row.fill(0, 1).fill(0, 0, 1);
}

/** The poller's memory of one row. */
interface PolledThread {
  readonly row: Int32Array;
  readonly state: Int32Array;
  number: number;
  call: LongCall | null;
  /** Its CPU time at the last poll, if it had an open call and the time was known. */
  cpuMs: number | undefined;
}

/** Returns a function that lists the long calls that are open. A call is the same object at each poll. */
export function pollerOf(table: Int32Array, clocks: Clocks): () => LongCall[] {
  const threads = rowsOf(table).map((row): PolledThread => ({
    row,
    state: row.subarray(1),
    number: 0,
    call: null,
    cpuMs: undefined,
  }));
  let last = { cpuMs: clocks.processCpuMs(), wallMs: clocks.wallMs() };
  return () => {
    const now = { cpuMs: clocks.processCpuMs(), wallMs: clocks.wallMs() };
    const working = threads.filter(
      ({ state, number }) => state[CallField.number] !== number || state[CallField.limitSeconds] !== 0,
    );
    const shareMs = Math.min((now.cpuMs - last.cpuMs) / working.length, now.wallMs - last.wallMs);
    last = now;
    for (const thread of threads) if (thread.state[CallField.limitSeconds] === 0) thread.cpuMs = undefined;
    return working.flatMap((thread) => updateCall(thread, clocks, shareMs) ?? []);
  };
}

/** Charges a thread's call with its CPU time since the last poll, or with `shareMs` if that is unknown. */
function updateCall(thread: PolledThread, clocks: Clocks, shareMs: number): LongCall | null {
  const { row, state, cpuMs: beforeMs } = thread;
  const read = (field: number): number => Atomics.load(state, field);
  const [number, limitMs] = [read(CallField.number), 1000 * read(CallField.limitSeconds)];
  if (number !== thread.number || limitMs === 0) {
    Object.assign(thread, { number, call: null, cpuMs: undefined });
    return null;
  }
  const ownMs = clocks.taskCpuMs(read(CallField.task));
  thread.cpuMs =
    ownMs === undefined ? undefined : ownMs + (clocks.taskCpuMs(read(CallField.servingTask)) ?? 0);
  const threadId = Atomics.load(row, 0) - 1;
  const scenario = `${read(CallField.owner)}/${read(CallField.scenario)}`;
  const call = (thread.call ??= { threadId, number, state, scenario, limitMs, cpuMs: 0 });
  call.limitMs = limitMs;
  call.cpuMs += thread.cpuMs === undefined ? shareMs : thread.cpuMs - (beforeMs ?? thread.cpuMs);
  return call;
}

function rowsOf(table: Int32Array): Int32Array[] {
  return Array.from({ length: Math.floor(table.length / rowLength) }, (_, row) =>
    table.subarray(row * rowLength, (row + 1) * rowLength),
  );
}
