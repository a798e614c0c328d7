import { expect, it } from 'vitest';
import { PollCounter } from '../../../../sim/runtimes/node/polling.ts';

type Call = readonly [path: string, result: unknown, traceLength?: number];

const repeatsMax = 2000;

function pollsAfter(callAt: (index: number) => Call, count = 3 * repeatsMax): PollCounter {
  const counter = new PollCounter(repeatsMax);
  for (let index = 0; index < count; index++) {
    const [path, result, traceLength = 0] = callAt(index);
    counter.count(['call', [path]], result, traceLength);
  }
  return counter;
}

it.each<[string, boolean, (index: number) => Call]>([
  ['repeats one call', true, () => ['/lock', { size: 0n }]],
  ['alternates between two calls', true, (index) => [`/lock${index % 2}`, true]],
  ['reads at the end of a file', true, () => ['/log', new Uint8Array(0)]],
  ['reads the same bytes', false, () => ['/zeros', new Uint8Array(1)]],
  ['writes', false, (index) => ['/log', 1, index >> 4]],
  ['gets new results', false, (index) => ['/directory', index]],
  ['repeats a call between new ones', false, (index) => [index % 2 === 0 ? '/' : `/${index}`, true]],
])('a turn that %s polls: %s', (_, isPolling, callAt) => {
  expect(pollsAfter(callAt).isPolling).toBe(isPolling);
});

it('a turn polls only from the limit on, and only until it makes progress', () => {
  expect(pollsAfter(() => ['/lock', true], repeatsMax).isPolling).toBe(false);
  const counter = pollsAfter(() => ['/lock', true]);
  counter.count(['call', ['/other']], true, 0);
  expect(counter.isPolling).toBe(false);
});
