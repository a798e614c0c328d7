import { describe, expect, it } from 'vitest';
import { AssertionError } from '../../../../core/base/assert.ts';
import { compactionBatchLimit } from '../../../../core/limits.ts';
import { ConsistentIndex } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { keyRange, revisionKey } from '../../../../core/store/mvcc/revision.ts';
import { checkRevision } from '../../../../core/store/mvcc/state.ts';
import { MvccStore } from '../../../../core/store/mvcc/store.ts';
import { StorageBench } from '../../storage/backend/support.ts';
import { compactAll, everything, put, remove, StoreBench, text } from './support.ts';

/** The stored revisions, such as `2 3 x5`, where x marks a tombstone. */
function stored(bench: StoreBench): string {
  const parts: string[] = [];
  bench.visitRecords(({ revision, tombstone }) => parts.push(`${tombstone ? 'x' : ''}${revision.main}`));
  return parts.join(' ');
}

/**
 * Returns a store with this history: a is put at revisions 2 and 3, b at 4, a is deleted at 5, c is put at 6,
 * and b again at 7.
 */
function filled(): StoreBench {
  const bench = new StoreBench();
  for (const key of ['a', 'a', 'b']) put(bench.store, key);
  remove(bench.store, 'a');
  for (const key of ['c', 'b']) put(bench.store, key);
  return bench;
}

describe('invalid compactions', () => {
  it('fail as compacted at or below the last compaction, and as future above the current revision', () => {
    const { store } = filled();
    expect(store.compact(8)).toBe('future');
    expect(store.compact(4)).toBeNull();
    expect([3, 4].map((revision) => store.compact(revision))).toEqual(['compacted', 'compacted']);
    expect(store.compact(7)).toBeNull();
    expect(store.compactRevision).toBe(7);
  });

  it('include negative revisions, while 0 is accepted once, as in etcd', () => {
    const { store } = filled();
    expect([-5, -1, 0, 0].map((revision) => store.compact(revision))).toEqual([
      'compacted',
      'compacted',
      null,
      'compacted',
    ]);
  });

  it('change nothing', () => {
    const bench = filled();
    bench.save();
    bench.store.compact(99);
    expect(bench.backend.settled).toBe(true);
    expect(bench.store.compacting).toBe(false);
    expect(bench.store.compactRevision).toBe(-1);
  });
});

describe('reads after a compaction', () => {
  it('fail only below the compact revision, as soon as it is scheduled', () => {
    const { store } = filled();
    store.compact(5);
    expect([4, 5, 6].map((revision) => checkRevision(store, revision))).toEqual(['compacted', null, null]);
    expect(store.range(everything, { revision: 5 }).kvs.map(({ key }) => key)).toEqual(['b']);
    expect(() => store.range(everything, { revision: 4 })).toThrow(AssertionError);
    expect(() => store.visitChanges(4, 9, () => true)).toThrow(AssertionError);
    expect(store.pairAt(text('a'), 4)).toBeUndefined();
    expect(store.pairAt(text('b'), 5)).toMatchObject({ mod_revision: 4 });
  });

  it('see unchanged versions and create revisions', () => {
    const { store } = filled();
    store.compact(7);
    compactAll(store);
    put(store, 'b');
    put(store, 'a');
    expect(store.range(everything).kvs).toMatchObject([
      { key: 'a', create_revision: 9, version: 1 },
      { key: 'b', create_revision: 4, version: 3 },
      { key: 'c', create_revision: 6, version: 1 },
    ]);
  });
});

describe('what a compaction removes', () => {
  it.each([
    [2, '2 3 4 x5 6 7'],
    [3, '3 4 x5 6 7'],
    [4, '3 4 x5 6 7'],
    // A tombstone at the compact revision is kept, because a watch may start there. An older one is deleted.
    [5, '4 x5 6 7'],
    [6, '4 6 7'],
    [7, '6 7'],
  ])('at revision %i: %s stays', (revision, left) => {
    const bench = filled();
    bench.store.compact(revision);
    expect(stored(bench)).toBe('2 3 4 x5 6 7');
    compactAll(bench.store);
    expect(stored(bench)).toBe(left);
    bench.reopen();
    expect(stored(bench)).toBe(left);
  });

  it('a kept tombstone and its key are removed by the next compaction', () => {
    const bench = filled();
    bench.store.compact(5);
    compactAll(bench.store);
    bench.store.compact(6);
    compactAll(bench.store);
    expect(stored(bench)).toBe('4 6 7');
    expect(bench.store.range(keyRange(text('a'))).count).toBe(0);
    expect(put(bench.store, 'a')).toBe(8);
    expect(bench.store.range(keyRange(text('a'))).kvs[0]).toMatchObject({ version: 1 });
  });

  it('does not change the digest', () => {
    const { store } = filled();
    const { digest } = store;
    store.compact(7);
    compactAll(store);
    expect(store.digest).toBe(digest);
  });
});

describe('compaction progress', () => {
  const puts = 3 * compactionBatchLimit;

  it('runs in batches of 1000 stored revisions, oldest compaction first', () => {
    const bench = new StoreBench();
    const { store } = bench;
    const txn = store.write();
    for (let i = 0; i < puts; i++) txn.put(text('k'), text(''));
    txn.end();
    put(store, 'k');
    put(store, 'k');
    store.compact(3);
    store.compact(4);
    const left: number[] = [];
    const finished: number[] = [];
    for (let more = true; more;) {
      more = store.compactStep();
      left.push(stored(bench).split(' ').length);
      finished.push(store.finishedCompactRevision);
    }
    expect(left).toEqual([puts - 998, puts - 1998, 2, 2, 1]);
    expect(finished).toEqual([-1, -1, -1, 3, 4]);
    expect(store.compacting).toBe(false);
    expect(store.compactStep()).toBe(false);
  });

  it('commits the scheduled compaction immediately, with the consistent index', () => {
    const bench = new StorageBench();
    const index = new ConsistentIndex();
    let backend = bench.backend(index);
    const store = MvccStore.open(backend);
    index.stage({ index: 7, term: 2 });
    put(store, 'a');
    index.stage({ index: 8, term: 2 });
    expect(store.compact(2)).toBeNull();
    bench.settle();
    bench.crash('drop');
    backend = bench.backend();
    const again = new ConsistentIndex();
    again.load(backend.read());
    expect(again.position).toEqual({ index: 8, term: 2 });
    expect(MvccStore.open(backend).compactRevision).toBe(2);
  });

  it('a step does not advance the consistent index, because it applies no entry', () => {
    const index = new ConsistentIndex();
    const backend = new StorageBench().backend(index);
    const store = MvccStore.open(backend);
    put(store, 'a');
    store.compact(2);
    index.stage({ index: 9, term: 2 });
    compactAll(store);
    expect(index.position).toEqual({ index: 0, term: 0 });
  });

  it('saves the finished revision atomically with the last deletions', () => {
    const bench = filled();
    bench.store.compact(7);
    bench.save();
    bench.store.compactStep();
    const seen = { left: stored(bench), finished: bench.store.finishedCompactRevision };
    expect(seen).toEqual({ left: '6 7', finished: 7 });
    // The deletions and the record that the compaction finished were in the same uncommitted batch, so the
    // crash undoes both.
    bench.crash('drop');
    expect(stored(bench)).toBe('2 3 4 x5 6 7');
    expect([bench.store.finishedCompactRevision, bench.store.compactRevision]).toEqual([-1, 7]);
    expect(bench.store.compacting).toBe(true);
  });

  it('writes both revisions as etcd does', () => {
    const bench = filled();
    bench.store.compact(6);
    compactAll(bench.store);
    const view = bench.backend.read();
    for (const key of ['scheduledCompactRev', 'finishedCompactRev']) {
      const bytes = view.get(Buckets.meta, text(key)) ?? new Uint8Array(0);
      expect(String.fromCharCode(...bytes)).toBe(revisionKey({ main: 6, sub: 0 }));
    }
    view.end();
  });
});

describe('HashKV after a compaction', () => {
  it('excludes a tombstone at the compact revision, even if no key is left', () => {
    const bench = new StoreBench();
    const { store } = bench;
    const ofNothing = store.hashKv().hash;
    put(store, 'a');
    remove(store, 'a');
    expect(store.compact(3)).toBeNull();
    compactAll(store);
    expect(stored(bench)).toBe('x3');
    expect(store.hashKv().hash).toBe(ofNothing);
  });
});
