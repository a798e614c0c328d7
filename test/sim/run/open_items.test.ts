import { describe, expect, it } from 'vitest';
import { verbatim } from '../../../sim/base/message.ts';
import { inconclusiveReasons } from '../../../sim/run/verdict/tested_something.ts';
import { OpenItems, type StartedItem } from '../../../sim/run/world/open_items.ts';

/** Returns a run that starts one item for each step, and ends those whose step has no `?`. */
function runOf(steps: string, mustEnd: StartedItem['mustEnd'] = 'in some run') {
  const items = new OpenItems();
  for (const step of steps.split(' ')) {
    const key = step.replace('?', '');
    const item = {
      mustEnd,
      key,
      startNs: 0,
      describe: () => ({ ...verbatim(key), location: { file: 'a.ts', line: 7 } }),
    };
    items.add(item);
    if (step === key) items.end(item);
  }
  const activity = {
    faults: {},
    machines: [],
    tries: [],
    expectsFaults: false,
    reads: [],
    operations: [],
    ...items.summarize(),
  };
  return { scenario: 'a', seed: '1', activity };
}

describe.each(['test', 'sample'] as const)('the open items of a %s', (scope) => {
  it('make it inconclusive if they end in no run, once each and with their line', () => {
    expect(inconclusiveReasons([runOf('a b?'), runOf('a b?')], scope)).toMatchObject([
      { id: 'scenario/started-work-ends', fields: { reason: { message: 'b' }, file: 'a.ts', line: 7 } },
    ]);
  });

  it('let it pass if they end in another run, or earlier in a loop', () => {
    expect(inconclusiveReasons([runOf('a?'), runOf('a')], scope)).toEqual([]);
    expect(inconclusiveReasons([runOf('a a a?')], scope)).toEqual([]);
  });
});
