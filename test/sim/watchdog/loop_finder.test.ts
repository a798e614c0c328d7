import { expect, it } from 'vitest';
import { findLoop, KnownSpins } from '../../../sim/watchdog/loop_finder.ts';

const at = (name: string, line: number) => ({ file: 'a.js', line, function: name });
const caller = at('main', 20);
const samples = [
  [at('helper', 2), at('loop', 12), caller],
  [at('loop', 11), caller],
  [],
  [at('loop', 13), caller],
];

it('the loop is in the innermost function that stays on the stack, at its first sampled line', () => {
  expect(findLoop(samples).lines).toEqual([at('loop', 11), caller]);
});

it('samples without a line of the user give no line', () => {
  expect(findLoop([[], []]).lines).toEqual([]);
});

it('a known loop is recognized, and another line of its function is not', () => {
  const spins = new KnownSpins();
  const lines = spins.add(samples);
  expect(spins.recognize([[at('helper', 3), at('loop', 12), caller], []])).toBe(lines);
  expect(spins.recognize([[at('loop', 15), caller]])).toBeUndefined();
  expect(spins.recognize([[]])).toBeUndefined();
});

it('the short limit needs a spin, and stays above the calls that have ended', () => {
  const spins = new KnownSpins();
  expect(spins.shortLimitMs).toBe(Infinity);
  spins.add(samples);
  expect(spins.shortLimitMs).toBe(200);
  spins.onEnded(700);
  expect(spins.shortLimitMs).toBe(2800);
});
