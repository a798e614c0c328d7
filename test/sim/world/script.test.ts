import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import {
  conditionPollMs,
  runUserScript,
  type Script,
  ScriptError,
  ScriptRunner,
  sleep,
  until,
  UntracedCallError,
  wakeDelayNs,
  withTracedCalls,
} from '../../../sim/world/script.ts';
import { detcdHere } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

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

describe('a missing yield* late in a script', () => {
  /** The script forgets `yield*` on line 4, in its 50th round, and then goes on with `rest`. */
  const fileOf = (rest: string, condition = 'true'): string => {
    const text = `// The default system is etcd.
      export default { clients: 1, durationMs: 400, nemesis: { faults: [] }, *workload(client) {
        for (let i = 0; i < 50; i++) yield* client.sleep(1);
        if (${condition}) client.put('a', '1');
        ${rest} } }`;
    return join(project({ 'a.mjs': text }), 'a.mjs');
  };

  it.each([
    ['ends', ''],
    ['goes on', 'for (;;) yield* client.sleep(1);'],
    ['is cut off', 'yield* client.sleep(1e6);'],
  ])('is reported at its line if the script %s', { tags: 'slow' }, (_, rest) => {
    const { code, err } = detcdHere('run', fileOf(rest), '--no-out');
    expect([code, err]).toEqual([2, expect.stringMatching(/a\.mjs:4:\d+: put\(...\) does nothing/)]);
  });

  it('is still a usage error if a replay does not repeat it', { tags: 'slow' }, () => {
    onTestFinished(() => void Reflect.deleteProperty(process, 'slips'));
    const file = fileOf('', '(process.slips = (process.slips ?? 0) + 1) === 1');
    const { code, err } = detcdHere('run', file, '--no-out');
    expect([code, err]).toEqual([2, expect.stringMatching(/a\.mjs: put\(...\) does nothing/)]);
  });

  it('has a stack trace only in a replay', () => {
    const forget = (): unknown[] => [
      ...runUserScript({ sleep }, function* (subject) {
        for (let i = 0; i < 50; i++) yield* subject.sleep(1);
        subject.sleep(1);
      }),
    ];
    expect(forget).toThrow(UntracedCallError);
    expect(() => withTracedCalls(forget)).toThrow(
      expect.objectContaining({ constructor: ScriptError, stack: expect.stringContaining('script.test.ts') }),
    );
  });
});
