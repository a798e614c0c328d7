import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import {
  conditionPollMs,
  type Script,
  ScriptRunner,
  sleep,
  until,
  wakeDelayNs,
} from '../../../sim/world/script.ts';

/** Runs a script on its own clock and returns its end time in ns. */
function play(script: Script<unknown>): number {
  const runner = new ScriptRunner(script);
  let nowNs = 0;
  let wait = runner.resume(nowNs, undefined);
  while (wait !== null) {
    nowNs += wakeDelayNs(wait);
    wait = runner.wake(nowNs);
  }
  return nowNs;
}

describe('scripts', () => {
  it('sleep for the given time', () => {
    function* example(): Script {
      yield* sleep(3);
      yield* sleep(0.5);
    }
    expect(play(example())).toBe(3.5 * nsPerMs);
  });

  it('wait until a condition holds', () => {
    let polls = 0;
    let result: boolean | null = null;
    function* example(): Script {
      result = yield* until(() => ++polls === 4, 1000);
    }
    expect(play(example())).toBe(4 * conditionPollMs * nsPerMs);
    expect(result).toBe(true);
  });

  it('return false on timeout', () => {
    let result: boolean | null = null;
    function* example(): Script {
      result = yield* until(() => false, 12);
    }
    expect(play(example())).toBe(15 * nsPerMs);
    expect(result).toBe(false);
  });
});
