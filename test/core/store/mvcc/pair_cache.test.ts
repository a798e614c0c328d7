import { describe, expect, it } from 'vitest';
import { type KeyValue, noLease } from '../../../../core/store/mvcc/revision.ts';
import { PairCache } from '../../../../core/store/mvcc/state.ts';
import { addPut, newKeyIndex } from '../../../../core/store/mvcc/key_index.ts';
import { everything, put, StoreBench, text } from './support.ts';

/** A pair that takes 200 bytes. */
function pair(mod_revision: number, key = 'k'): KeyValue {
  const value = text('v'.repeat(99));
  return { key: text(key), create_revision: 2, mod_revision, version: 1, value, lease: noLease };
}

const at = (main: number): { main: number; sub: number } => ({ main, sub: 0 });

describe('pair cache', () => {
  it('keeps a key’s newest pair and returns it only for that revision', () => {
    const cache = new PairCache(1000);
    const index = newKeyIndex();
    expect(cache.get(index, at(2))).toBeUndefined();
    cache.set(index, pair(3));
    expect(cache.get(index, at(3))).toEqual(pair(3));
    cache.set(index, pair(2));
    expect(cache.get(index, at(2))).toBeUndefined();
    expect(cache.get(index, at(3))).toEqual(pair(3));
    cache.set(index, pair(4));
    expect(cache.get(index, at(3))).toBeUndefined();
  });

  it('evicts keys in FIFO order when it is over its limit', () => {
    const cache = new PairCache(1000);
    const indexes = Array.from({ length: 40 }, () => newKeyIndex());
    for (const [position, index] of indexes.entries()) {
      addPut(index, at(2));
      cache.set(index, pair(2));
      // A second write to the same key is not counted twice.
      cache.set(index, pair(3));
      const held = indexes.filter(({ cached }) => cached !== null);
      expect(held).toEqual(indexes.slice(Math.max(0, position - 4), position + 1));
    }
  });

  it('does not keep a pair that exceeds its limit', () => {
    const cache = new PairCache(100);
    const index = newKeyIndex();
    cache.set(index, pair(2));
    expect(index.cached).toBeNull();
  });

  it('does not affect read results', () => {
    const bench = new StoreBench();
    for (let i = 0; i < 50; i++) put(bench.store, `k${i % 7}`, `value ${i}`, BigInt(i % 3));
    const read = (): unknown[] =>
      Array.from({ length: 51 }, (_, i) => bench.store.range(everything, { revision: i + 1 }).kvs);
    const written = read();
    bench.reopen();
    expect(read()).toEqual(written);
    expect(read()).toEqual(written);
    expect(bench.backend.openReaders).toBe(0);
  });
});
