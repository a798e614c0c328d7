import { describe, expect, it } from 'vitest';
import { ConsistentIndex } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { keyRange } from '../../../../core/store/mvcc/revision.ts';
import { MvccStore } from '../../../../core/store/mvcc/store.ts';
import { StorageBench } from '../../storage/backend/support.ts';
import { everything, newStore, put, remove, StoreBench, text } from './support.ts';

describe('a write transaction and the backend', () => {
  it('holds the batch lock from its beginning to its end', () => {
    const { store, backend } = new StoreBench();
    const txn = store.write();
    expect(() => backend.lock()).toThrow('batch lock');
    txn.put(text('a'), text('1'));
    expect(() => backend.commit()).toThrow('batch lock');
    txn.end();
    backend.lock();
    backend.unlock();
  });

  it('saves other writes to its batch atomically with its changes', () => {
    const bench = new StoreBench();
    const tx = bench.backend.lock();
    tx.createBucket(Buckets.lease);
    tx.put(Buckets.lease, text('id'), new Uint8Array(1));
    bench.backend.unlock();
    put(bench.store, 'a');
    bench.save();
    const txn = bench.store.write();
    txn.deleteRange(keyRange(text('a')));
    txn.batch.delete(Buckets.lease, text('id'));
    txn.end();
    const leaseThere = (): boolean => {
      const view = bench.backend.read();
      const bytes = view.get(Buckets.lease, text('id'));
      view.end();
      return bytes !== undefined;
    };
    expect([bench.store.range(everything).count, leaseThere()]).toEqual([0, false]);
    bench.crash('drop');
    expect([bench.store.range(everything).count, leaseThere()]).toEqual([1, true]);
  });

  it('reuses another store’s encoded put only if the pair is identical', () => {
    const puts = [
      { key: text('a'), value: text('1'), lease: 0n },
      { key: text('a'), value: text('2'), lease: 0n },
      { key: text('b'), value: text('2'), lease: 0n },
      { key: text('b'), value: text('2'), lease: 7n },
    ];
    for (const pair of [...puts, ...puts]) {
      const bench = new StoreBench();
      const txn = bench.store.write();
      txn.put(pair.key, pair.value, pair.lease);
      txn.end();
      expect(bench.reopen().range(everything).kvs).toMatchObject([pair]);
    }
  });

  it('without changes keeps the revision but advances the consistent index', () => {
    const index = new ConsistentIndex();
    const store = MvccStore.open(new StorageBench().backend(index));
    index.stage({ index: 5, term: 1 });
    expect(index.position.index).toBe(0);
    expect(store.write().end()).toBe(1);
    expect(index.position.index).toBe(5);
  });

  it('reads its own writes, and older revisions', () => {
    const bench = new StoreBench();
    put(bench.store, 'a', 'old');
    const store = bench.reopen();
    const txn = store.write();
    txn.put(text('a'), text('new'));
    expect(txn.range(everything).kvs).toMatchObject([{ value: 'new' }]);
    expect(txn.range(everything, { revision: 2 }).kvs).toMatchObject([{ value: 'old' }]);
    txn.end();
    expect(bench.backend.openReaders).toBe(0);
  });
});

describe('the write listener', () => {
  it('is called once per transaction that changed something, with the store at the new revision', () => {
    const { store, backend } = new StoreBench();
    const calls: string[] = [];
    store.onWrite = (revision, changes) => {
      const pairs = store.range(everything).kvs.map(({ key, value }) => `${key}=${value}`);
      calls.push(`${revision} ${store.currentRevision}: ${changes.length} changes, ${pairs.join(' ')}`);
      expect(backend.openReaders).toBe(0);
    };
    put(store, 'a', '1');
    store.write().end();
    remove(store, 'missing');
    const txn = store.write();
    txn.put(text('b'), text('2'));
    txn.deleteRange(keyRange(text('a')));
    expect(calls).toHaveLength(1);
    txn.end();
    expect(calls).toEqual(['2 2: 1 changes, a=1', '3 3: 2 changes, b=2']);
  });
});

describe('history reads for watchers', () => {
  it('visits the changes between two revisions in order, until the visitor returns false', () => {
    const store = newStore();
    put(store, 'b', '1');
    const txn = store.write();
    txn.put(text('c'), text('2'));
    txn.put(text('a'), text('2'));
    txn.deleteRange(keyRange(text('b')));
    txn.end();
    put(store, 'b', '3');
    const visited = (low: number, high: number, most = 99): string[] => {
      const seen: string[] = [];
      store.visitChanges(low, high, ({ revision, tombstone, kv }) => {
        seen.push(`${revision.main}.${revision.sub} ${tombstone ? 'delete' : 'put'} ${kv.key}${kv.value}`);
        return seen.length < most;
      });
      return seen;
    };
    const third = ['3.0 put c2', '3.1 put a2', '3.2 delete b'];
    expect(visited(1, 9)).toEqual(['2.0 put b1', ...third, '4.0 put b3']);
    expect(visited(3, 4)).toEqual(third);
    expect(visited(3, 9, 2)).toEqual(third.slice(0, 2));
    expect(visited(5, 9)).toEqual([]);
  });

  it('finds the pair of a key at a revision', () => {
    const bench = new StoreBench();
    put(bench.store, 'a', '1');
    put(bench.store, 'a', '2');
    remove(bench.store, 'a');
    for (const store of [bench.store, bench.reopen()]) {
      const found = [-1, 0, 1, 2, 3, 4, 5].map((revision) => store.pairAt(text('a'), revision)?.value);
      expect(found).toEqual([undefined, undefined, undefined, '1', '2', undefined, undefined]);
    }
  });
});
