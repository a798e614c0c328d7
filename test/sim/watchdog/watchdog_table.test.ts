import { expect, it } from 'vitest';
import { claimCallState, pollerOf, releaseCallState } from '../../../sim/watchdog/watchdog_table.ts';
import { CallField } from '../../../sim/world/open_call.ts';

/** Opens a call on each thread. A poll takes 1 s of wall time, in which each thread gets `cpuMs`. */
function openCalls(threadIds: number[], { cpuMs = 1000, hasProc = true } = {}) {
  const table = new Int32Array(new SharedArrayBuffer(256));
  const states = threadIds.map((id) => {
    const state = claimCallState(table, id) as Int32Array;
    state[CallField.number] = 7;
    state[CallField.limitSeconds] = 5;
    state[CallField.task] = 100 + id;
    return state;
  });
  let polls = 0;
  const poll = pollerOf(table, {
    taskCpuMs: (task) => (hasProc && task > 0 ? polls * cpuMs : undefined),
    processCpuMs: () => polls * cpuMs * threadIds.length,
    wallMs: () => polls * 1000,
  });
  const after = (count: number, between: () => unknown = () => undefined) =>
    Array.from({ length: count }, () => (polls++, between(), poll())).at(-1);
  return { table, state: states[0] as Int32Array, after };
}

it('a call is charged its CPU time, and not the time that it waits for a core', () => {
  expect(openCalls([3]).after(12)).toMatchObject([{ threadId: 3, number: 7, limitMs: 5000, cpuMs: 10_000 }]);
  expect(openCalls([3], { cpuMs: 50 }).after(12)).toMatchObject([{ cpuMs: 500 }]);
});

it('a call is also charged the time of the thread that serves it', () => {
  const { state, after } = openCalls([3], { cpuMs: 400 });
  state[CallField.servingTask] = 100;
  expect(after(12)).toMatchObject([{ cpuMs: 8000 }]);
});

it("without /proc, the working threads share the process's time", () => {
  const { after } = openCalls([3, 4], { cpuMs: 50, hasProc: false });
  expect(after(11)).toMatchObject([{ cpuMs: 500 }, { cpuMs: 500 }]);
});

it('a thread whose calls return has no long call', () => {
  const { state, after } = openCalls([3]);
  expect(after(20, () => Atomics.add(state, CallField.number, 1))).toEqual([]);
});

it('the thread of a program is released with the thread that owns it', () => {
  const { table, state, after } = openCalls([3, 4]);
  state[CallField.owner] = 2;
  releaseCallState(table, 2);
  expect(after(3)).toMatchObject([{ threadId: 4 }]);
});

it('a thread that was terminated during a call has no long call', () => {
  const { table, after } = openCalls([3]);
  expect(after(3)).toHaveLength(1);
  releaseCallState(table, 3);
  expect(after(1)).toEqual([]);
});
