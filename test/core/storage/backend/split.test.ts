import { describe, expect, it } from 'vitest';
import { TreeNode } from '../../../../core/storage/backend/tree.ts';
import { splitNode } from '../../../../core/storage/backend/write_bucket.ts';
import { bytes, numbered } from './support.ts';

/** Builds a B+tree leaf whose elements take up these numbers of bytes on a page. */
function leafOf(sizes: readonly number[]): TreeNode {
  const node = new TreeNode(true, 0);
  sizes.forEach((size, i) => node.put(numbered(i), bytes('x'.repeat(size - 16 - 11)), false));
  return node;
}

function counts(sizes: readonly number[], fillPercent = 0.5): number[] {
  return splitNode(leafOf(sizes), 4096, fillPercent).map(({ start, end }) => end - start);
}

const repeated = (count: number, size: number): number[] => Array.from({ length: count }, () => size);

// The sizes in these tests allow for a page's 16-byte header.
describe('a node is split', () => {
  it('only when it fills its page up to the seal', () => {
    expect(counts([...repeated(40, 100), 71])).toEqual([41]);
    expect(counts([...repeated(40, 100), 72])).toEqual([20, 21]);
  });

  it('into pages of the requested fill factor, plus a remainder', () => {
    expect(counts(repeated(100, 100))).toEqual([20, 20, 20, 40]);
    expect(counts(repeated(100, 100), 0.9)).toEqual([36, 36, 28]);
    const sizes = splitNode(leafOf(repeated(100, 100)), 4096, 0.5).map((part) => part.bytes);
    expect(sizes).toEqual([2016, 2016, 2016, 4016]);
  });

  it('only if each side keeps at least two keys, regardless of size', () => {
    expect(counts(repeated(4, 9000))).toEqual([4]);
    expect(counts(repeated(5, 9000))).toEqual([2, 3]);
    expect(counts([...repeated(4, 30), 9000])).toEqual([3, 2]);
  });

  it('into one page if it is empty', () => {
    expect(counts([])).toEqual([0]);
  });
});
