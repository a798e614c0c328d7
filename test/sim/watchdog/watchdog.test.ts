import { describe, expect, it } from 'vitest';
import { claimCallState, pollerOf, releaseCallState } from '../../../sim/watchdog/watchdog_table.ts';
import { CallField } from '../../../sim/world/open_call.ts';

// The watchdog interrupts a thread only for an overdue call. An interrupt can fail in a healthy thread.
describe('the table of open calls', () => {
  function openCallOn(threadId: number) {
    const table = new Int32Array(new SharedArrayBuffer(64));
    const state = claimCallState(table, threadId) as Int32Array;
    state[CallField.number] = 7;
    state[CallField.limitSeconds] = 5;
    const poll = pollerOf(table);
    const overdueIn = (polls: number, between: () => unknown = () => undefined) =>
      Array.from({ length: polls }, () => (between(), poll())).filter((call) => call !== undefined);
    return { table, state, overdueIn };
  }

  it('reports a call when it exceeds its limit', () => {
    const { overdueIn } = openCallOn(3);
    expect(overdueIn(5)).toEqual([]);
    expect(overdueIn(1)).toEqual([{ threadId: 3, number: 7 }]);
  });

  it('does not report a thread whose calls return', () => {
    const { state, overdueIn } = openCallOn(3);
    expect(overdueIn(20, () => Atomics.add(state, CallField.number, 1))).toEqual([]);
  });

  it('does not report a thread that was terminated during a call', () => {
    const { table, overdueIn } = openCallOn(3);
    releaseCallState(table, 3);
    expect(overdueIn(20)).toEqual([]);
  });
});
