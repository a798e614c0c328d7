import { expect, it } from 'vitest';
import { BoundedMap } from '../../../sim/base/bounded_map.ts';

it('a full map forgets its older half, but only for a new key', () => {
  const map = new BoundedMap<number, null>(4);
  for (const key of [1, 2, 3, 4, 4]) map.set(key, null);
  expect([...map.keys()]).toEqual([1, 2, 3, 4]);
  expect([...map.set(5, null).keys()]).toEqual([3, 4, 5]);
});

it('keeps its bound when it inserts missing keys', () => {
  const map = new BoundedMap<number, number>(4);
  for (const key of [1, 2, 3, 4, 5]) expect(map.getOrInsertComputed(key, () => -key)).toBe(-key);
  for (const key of [5, 6, 7]) expect(map.getOrInsert(key, 0)).toBe(key === 5 ? -5 : 0);
  expect([...map.keys()]).toEqual([5, 6, 7]);
});
