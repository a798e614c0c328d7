import { expect, it } from 'vitest';
import { InternedBitSet, WindowedBitSet } from '../../../../sim/checkers/linearizability/search_memo.ts';
import { drawFrom } from './histories.ts';

it.each([20, 100, 5000])('a set of %i bits has equal ids exactly for equal contents', (size) => {
  const draw = drawFrom(size);
  const bits = [...new Set([0, 1, size - 1, ...Array.from({ length: 5 }, () => draw(size))])];
  const set = new InternedBitSet(size);
  const ids = new Map([[0, set.id]]);
  for (let step = 0, content = 0; step < 3000; step++) {
    const at = draw(bits.length);
    set.toggle(bits[at] as number);
    content ^= 1 << at;
    expect([set.has(bits[at] as number), set.id]).toEqual([
      (content & (1 << at)) !== 0,
      ids.get(content) ?? set.id,
    ]);
    ids.set(content, set.id);
  }
  expect(ids.size).toBeGreaterThan(50);
  expect(new Set(ids.values()).size).toBe(ids.size);
});

it('the window of a set leaves out its full start and its empty end', () => {
  const set = new WindowedBitSet(1000);
  const toggled = (bit: number): number[] => {
    set.toggle(bit);
    return [set.from, set.to];
  };
  for (let bit = 0; bit < 95; bit++) set.toggle(bit);
  expect([95, 200, 5, 200, 5].map(toggled)).toEqual([
    [3, 3],
    [3, 7],
    [0, 7],
    [0, 3],
    [3, 3],
  ]);
});
