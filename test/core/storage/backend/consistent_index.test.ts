import { describe, expect, it } from 'vitest';
import { type Backend, ConsistentIndex } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { readDatabase } from '../../../../core/storage/backend/database.ts';
import { bytes, numbered, StorageBench, text } from './support.ts';

const { key: keyBucket, meta } = Buckets;

function opened() {
  const bench = new StorageBench();
  const index = new ConsistentIndex();
  const backend = bench.backend(index);
  bench.settle();
  backend.lock().createBucket(keyBucket);
  backend.unlock();
  return { bench, index, backend };
}

function apply(backend: Backend, index: ConsistentIndex, at: number): void {
  index.stage({ index: at, term: 3 });
  backend.lockForApply().put(keyBucket, numbered(at), bytes('x'));
  backend.unlock();
}

/** Returns the index, term and number of applied entries that a restart would find now. */
function found(bench: StorageBench): [number, number, number] {
  const index = new ConsistentIndex();
  const again = new StorageBench();
  again.install(bench.file());
  const backend = again.backend();
  const view = backend.read();
  index.load(view);
  let entries = 0;
  view.visit(keyBucket, text(''), undefined, () => ++entries > 0);
  view.end();
  return [index.position.index, index.position.term, entries];
}

describe('the consistent index', () => {
  it('is saved with the data, in the format of etcd', () => {
    const { bench, index, backend } = opened();
    apply(backend, index, 1);
    apply(backend, index, 2);
    backend.onInterval();
    bench.settle();
    expect(found(bench)).toEqual([2, 3, 2]);
    const stored = readDatabase(bench.file()).root.bucket(meta);
    expect(stored?.get(text('consistent_index'))).toEqual(Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 2));
    expect(stored?.get(text('term'))).toEqual(Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 3));
  });

  // Regression test for etcd issue 13766: the consistent index advanced before the apply took the batch lock,
  // so a commit could save the index without the entry's data.
  it('is not saved for an entry whose apply has not started', () => {
    const { bench, index, backend } = opened();
    apply(backend, index, 1);
    index.stage({ index: 2, term: 3 });
    // Before entry 2 is applied, an unrelated write is committed. That commit must not save index 2.
    backend.lock().put(keyBucket, text('other'), bytes(''));
    backend.unlock();
    backend.commit();
    bench.settle();
    expect(found(bench)).toEqual([1, 3, 2]);
    backend.lockForApply().put(keyBucket, numbered(2), bytes('x'));
    backend.unlock();
    backend.commit();
    bench.settle();
    expect(found(bench)).toEqual([2, 3, 3]);
  });

  // Regression test for etcd issue 14685: a defragmentation committed the data without the consistent index,
  // so a restart applied the entries twice.
  it('is saved by every kind of commit', () => {
    const ways: readonly ((backend: Backend) => void)[] = [
      (backend) => backend.onInterval(),
      (backend) => backend.commit(),
      (backend) => backend.commit(50),
      (backend) => backend.defragment(),
    ];
    for (const way of ways) {
      const { bench, index, backend } = opened();
      for (let at = 1; at <= 5; at++) {
        apply(backend, index, at);
        way(backend);
        apply(backend, index, ++at);
        for (let step = 0; step < 8; step++) {
          const now = found(bench);
          expect(now[2]).toBe(now[0]);
          bench.settle(1);
        }
      }
      backend.commit();
      bench.settle();
      expect(found(bench)).toEqual([6, 3, 6]);
    }
  });

  it('is included in a snapshot, and is saved alone only by a forced commit', () => {
    const { bench, index, backend } = opened();
    apply(backend, index, 1);
    const again = new StorageBench();
    again.install(backend.snapshot());
    expect(found(again)).toEqual([1, 3, 1]);
    backend.commit();
    bench.settle();
    // An entry that writes nothing.
    index.stage({ index: 2, term: 4 });
    backend.lockForApply();
    backend.unlock();
    backend.onInterval();
    bench.settle();
    expect(found(bench)).toEqual([1, 3, 1]);
    backend.commit();
    bench.settle();
    expect(found(bench)).toEqual([2, 4, 1]);
  });

  it('causes no write if it is already saved', { tags: 'slow' }, () => {
    const { bench, index, backend } = opened();
    apply(backend, index, 1);
    backend.commit();
    bench.settle();
    const before = bench.file().slice();
    backend.commit(50);
    bench.settle();
    expect(bench.file()).toEqual(before);
  });

  it('is never saved as 0 and never decreases', () => {
    const { bench, index, backend } = opened();
    backend.lock().put(keyBucket, text('other'), bytes(''));
    backend.unlock();
    backend.commit();
    bench.settle();
    expect(readDatabase(bench.file()).root.bucket(meta)).toBeUndefined();
    index.stage({ index: 5, term: 1 });
    expect(() => index.stage({ index: 4, term: 1 })).toThrow(/must not decrease/);
  });
});
