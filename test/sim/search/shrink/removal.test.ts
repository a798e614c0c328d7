import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { bisect, type TrySubsets, removeChunks, removePairs } from '../../../../sim/search/shrink/removal.ts';

const sortedSet = fc.uniqueArray(fc.nat(60)).map((items) => items.sort((a, b) => a - b));

/** Builds a `TrySubsets` that accepts the first candidate for which `keep` returns a list. */
function firstOf<Item>(keep: (rest: readonly Item[]) => readonly Item[] | null): TrySubsets<Item> {
  return (rests) => {
    let position = 0;
    for (const rest of rests) {
      const remaining = keep(rest);
      if (remaining !== null) return { position, remaining };
      position++;
    }
    return null;
  };
}

describe('removing chunks', () => {
  it('leaves exactly what is needed, when that is a set of items', async () => {
    await fc.assert(
      fc.property(sortedSet, fc.uniqueArray(fc.nat(60), { maxLength: 6 }), (items, wanted) => {
        const needed = items.filter((item) => wanted.includes(item));
        const remaining = removeChunks(
          items,
          firstOf((rest) => (needed.every((each) => rest.includes(each)) ? rest : null)),
        );
        expect(remaining).toEqual(needed);
      }),
    );
  });

  it('needs few tries for one item of many', () => {
    let tries = 0;
    const items = Array.from({ length: 1000 }, (_, i) => i);
    const remaining = removeChunks(
      items,
      firstOf((rest) => {
        tries++;
        return rest.includes(617) ? rest : null;
      }),
    );
    expect(remaining).toEqual([617]);
    expect(tries).toBeLessThan(40);
  });

  it('continues from the accepted list, which may be shorter than the candidate', () => {
    const remaining = removeChunks(
      [1, 2, 3, 4, 5, 6, 7, 8],
      firstOf((rest) => (rest.includes(3) ? rest.filter((item) => item % 2 === 1) : null)),
    );
    expect(remaining).toEqual([3]);
  });

  it('returns the list unchanged if no item can be removed', () => {
    expect(removeChunks([1, 2, 3], () => null)).toEqual([1, 2, 3]);
    expect(removeChunks([], () => null)).toEqual([]);
  });
});

it('removes a pair whose items cannot be removed singly', () => {
  const balanced = firstOf((list: readonly string[]) =>
    list.includes('keep') && list.includes('crash') === list.includes('restart') ? list : null,
  );
  expect(removeChunks(['crash', 'keep', 'restart'], balanced)).toEqual(['crash', 'keep', 'restart']);
  expect(removePairs(['crash', 'keep', 'restart'], balanced)).toEqual(['keep']);
});

it('bisect finds the smallest value that holds', async () => {
  await fc.assert(
    fc.property(fc.nat(1000), fc.nat(1000), (a, b) => {
      const [least, high] = [Math.min(a, b), Math.max(a, b)];
      expect(bisect(0, high, (value) => value >= least)).toBe(least);
    }),
  );
});
