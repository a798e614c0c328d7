import { expect, it } from 'vitest';
import { checkMoments, earliestShownAs, positionOf } from '../../../cli/ask/moments.ts';
import type { RunFile } from '../../../sim/trace/codec.ts';

// The last element is spare capacity, as in a real trace.
const file = {
  trace: { length: 4, timesNs: Float64Array.of(1e6, 2e6, 2e6, 3.6e6, 0) },
  info: { summary: { virtualNs: 3.6e6 } },
} as RunFile;

it('places a time after all of its events, and an event among them', () => {
  expect(positionOf(file, { atNs: 2e6 })).toEqual({ atNs: 2e6, event: 2 });
  expect(positionOf(file, { event: 1 })).toEqual({ atNs: 2e6, event: 1 });
});

it('treats only a whole millisecond as rounded', () => {
  expect([0, 2e6, 2.1e6].map(earliestShownAs)).toEqual([0, 1.5e6, 2.1e6]);
});

it('accepts the end as a report rounds it, and nothing later', () => {
  expect(() => checkMoments(file, { at: { atNs: 4e6 } })).not.toThrow();
  expect(() => checkMoments(file, { at: { atNs: 5e6 } })).toThrow('past the end of the run');
  expect(() => checkMoments(file, { at: { event: 4 } })).toThrow('an event up to 3');
});

it('rejects a period that ends before it starts', () => {
  expect(() => checkMoments(file, { from: { event: 3 }, to: { atNs: 1e6 } })).toThrow('is after --to');
});
