import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { setActiveTimeout } from '../../../../sim/pool/worker_pool.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

it('time during which the process was suspended does not count towards the timeout', () => {
  let nowMs = 0;
  const pass = (ms: number, steps: number): void => {
    for (let i = 0; i < steps; i++) {
      nowMs += ms;
      vi.advanceTimersByTime(1000);
    }
  };
  const over = vi.fn<() => void>();
  setActiveTimeout(10_000, over, () => nowMs);
  pass(1000, 4);
  // A gap of an hour between two ticks, as when the computer sleeps, counts as only two ticks of running
  // time.
  pass(3_600_000, 1);
  pass(1000, 3);
  expect(over).not.toHaveBeenCalled();
  pass(1000, 1);
  expect(over).toHaveBeenCalledOnce();
  pass(1000, 20);
  expect(over).toHaveBeenCalledOnce();

  const stopped = vi.fn<() => void>();
  setActiveTimeout(10_000, stopped, () => nowMs)();
  pass(1000, 20);
  expect(stopped).not.toHaveBeenCalled();
});
