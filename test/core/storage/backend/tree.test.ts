import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type ByteString, compareStrings, fromBytes } from '../../../../core/base/bytes.ts';
import type { Database, WriteTx } from '../../../../core/storage/backend/database.ts';
import type { WriteBucket } from '../../../../core/storage/backend/write_bucket.ts';
import { bytes, contentOf, contentOfFile, numbered, StorageBench, text } from './support.ts';
import { runs } from '../../../support/runs.ts';

const bucketName = text('bucket');

function bucketIn(transaction: WriteTx, name = bucketName): WriteBucket {
  return transaction.root.bucket(name) ?? transaction.root.createBucket(name);
}

function commit(bench: StorageBench, database: Database, work: (bucket: WriteBucket) => void): void {
  bench.settle();
  const transaction = database.write();
  work(bucketIn(transaction));
  database.commit(transaction);
  bench.settle();
  database.audit();
}

describe('pages', () => {
  it('fill to the requested factor when keys ascend', { tags: 'slow' }, () => {
    const sizes = [0.5, 0.9].map((fill) => {
      const bench = new StorageBench();
      const database = bench.database();
      commit(bench, database, (bucket) => {
        bucket.fillPercent = fill;
        for (let i = 0; i < 5000; i++) bucket.put(numbered(i), bytes('x'.repeat(73)));
      });
      return database.meta.highWater;
    });
    // Each of the 5000 elements takes 16 + 11 + 73 bytes. A page holds 20 of them at the first fill factor,
    // and 36 at the second.
    expect(sizes[0]).toBeGreaterThanOrEqual(250);
    expect(sizes[0]).toBeLessThan(262);
    expect(sizes[1]).toBeGreaterThanOrEqual(139);
    expect(sizes[1]).toBeLessThan(148);
  });

  it('overflow for a large value and are reused after it is deleted', () => {
    const bench = new StorageBench();
    const database = bench.database();
    const large = 'y'.repeat(20_000);
    commit(bench, database, (bucket) => bucket.put(text('large'), bytes(large)));
    expect(contentOfFile(bench.file())).toEqual(['bucket/ sequence 0', `bucket/large=${large}`]);
    commit(bench, database, (bucket) => bucket.delete(text('large')));
    commit(bench, database, (bucket) => bucket.put(text('small'), bytes('1')));
    expect(database.freePages).toBeGreaterThanOrEqual(5);
    const { highWater } = database.meta;
    commit(bench, database, (bucket) => bucket.put(text('again'), bytes(large)));
    expect(database.meta.highWater).toBe(highWater);
  });

  it('merge when keys are deleted, down to an inline bucket', { tags: 'slow' }, () => {
    const bench = new StorageBench();
    const database = bench.database();
    const inUse = () => database.meta.highWater - database.freePages;
    commit(bench, database, (bucket) => {
      for (let i = 0; i < 20_000; i++) bucket.put(numbered(i), bytes('value'));
    });
    const full = inUse();
    commit(bench, database, (bucket) => {
      for (let i = 0; i < 20_000; i++) if (i % 20 !== 0) bucket.delete(numbered(i));
    });
    commit(bench, database, (bucket) => bucket.put(text('z'), bytes('')));
    expect(inUse()).toBeLessThan(full / 4);
    commit(bench, database, (bucket) => {
      for (let i = 20; i < 20_000; i += 20) bucket.delete(numbered(i));
    });
    commit(bench, database, (bucket) => bucket.put(text('z'), bytes('1')));
    expect(contentOfFile(bench.file())).toEqual([
      'bucket/ sequence 0',
      'bucket/key00000000=value',
      'bucket/z=1',
    ]);
    // The pages in use are the two meta pages, the root page with the inline bucket, and the page that the
    // last commit freed.
    expect(inUse()).toBeLessThanOrEqual(4);
  });

  it('a bucket moves out of its parent when it grows and back when it shrinks', () => {
    const bench = new StorageBench();
    const database = bench.database();
    const sizes: number[] = [];
    for (const count of [1, 200, 0]) {
      commit(bench, database, (bucket) => {
        for (let i = 0; i < 200; i++) {
          if (i < count) bucket.put(numbered(i), bytes('0123456789'));
          else bucket.delete(numbered(i));
        }
      });
      const transaction = database.read();
      sizes.push(transaction.root.cursor().first() ? rootValueSize(transaction.root) : -1);
      transaction.end();
    }
    // The size of the bucket's value in its parent, at three stages: stored inline with one element, moved
    // out so that only its 16-byte header remains, and inline again but empty.
    expect(sizes).toEqual([16 + 16 + 16 + 11 + 10, 16, 16 + 16]);
  });
});

function rootValueSize(root: { cursor(): { first(): boolean; value: Uint8Array } }): number {
  const cursor = root.cursor();
  return cursor.first() ? cursor.value.length : -1;
}

describe('buckets', () => {
  it('nest, keep their sequence, and exist when empty', () => {
    const bench = new StorageBench();
    const database = bench.database();
    commit(bench, database, (bucket) => {
      bucket.createBucket(text('empty'));
      const inner = bucket.createBucket(text('inner'));
      inner.setSequence(7);
      for (let i = 0; i < 500; i++) inner.put(numbered(i), bytes(`${i}`));
      inner.createBucket(text('third')).put(text('a'), bytes('b'));
      bucket.put(text('plain'), bytes('value'));
    });
    const again = new StorageBench();
    again.install(bench.file());
    const reopened = again.database();
    const transaction = reopened.read();
    const lines = contentOf(transaction.root);
    expect(lines).toHaveLength(506);
    expect(lines).toContain('bucket/empty/ sequence 0');
    expect(lines).toContain('bucket/inner/ sequence 7');
    expect(lines).toContain('bucket/inner/key00000499=499');
    expect(lines).toContain('bucket/inner/third/a=b');
    expect(transaction.root.bucket(bucketName)?.get(text('inner'))).toBeUndefined();
    expect(transaction.root.bucket(bucketName)?.bucket(text('plain'))).toBeUndefined();
    transaction.end();
  });

  it('a bucket is not overwritten by a key, nor a key by a bucket', () => {
    const bench = new StorageBench();
    const transaction = bench.database().write();
    const bucket = bucketIn(transaction);
    expect(() => transaction.root.put(bucketName, bytes(''))).toThrow(/holds a nested bucket/);
    expect(() => transaction.root.delete(bucketName)).toThrow(/holds a nested bucket/);
    bucket.put(text('key'), bytes(''));
    expect(() => bucket.createBucket(text('key'))).toThrow(/exists/);
    expect(() => bucket.put(text(''), bytes(''))).toThrow(/must not be empty/);
  });
});

// Keys of several lengths around common prefixes; values from empty to several pages.
const anyKey = fc.oneof(
  fc.integer({ min: 0, max: 400 }).map((i) => numbered(i)),
  fc.string({ unit: 'binary-ascii', minLength: 1, maxLength: 40 }).map((key) => text(key)),
  fc.integer({ min: 1, max: 700 }).map((length) => text('long'.repeat(length))),
);
const anyValue = fc.oneof(
  { weight: 6, arbitrary: fc.integer({ min: 0, max: 60 }) },
  { weight: 2, arbitrary: fc.integer({ min: 300, max: 1500 }) },
  { weight: 1, arbitrary: fc.integer({ min: 4000, max: 13_000 }) },
);
const anyChange = fc.oneof(
  { weight: 5, arbitrary: fc.tuple(fc.constant('put' as const), anyKey, anyValue) },
  { weight: 3, arbitrary: fc.tuple(fc.constant('delete' as const), anyKey, fc.constant(0)) },
  // `fill` and `clear` change many consecutive keys. That builds trees with several levels, and makes their
  // nodes merge.
  {
    weight: 1,
    arbitrary: fc.tuple(
      fc.constant('fill' as const),
      fc.nat(400).map((i) => numbered(i)),
      anyValue,
    ),
  },
  {
    weight: 1,
    arbitrary: fc.tuple(
      fc.constant('clear' as const),
      fc.nat(400).map((i) => numbered(i)),
      fc.constant(0),
    ),
  },
);
type Change = readonly ['put' | 'delete' | 'fill' | 'clear', ByteString, number];

function applyChange(bucket: WriteBucket, model: Map<ByteString, string>, change: Change): void {
  const [kind, key, size] = change;
  const first = kind === 'fill' || kind === 'clear' ? Number(key.slice(3)) : 0;
  const keys =
    kind === 'put' || kind === 'delete' ? [key] : Array.from({ length: 60 }, (_, i) => numbered(first + i));
  for (const each of keys) {
    if (kind === 'put' || kind === 'fill') {
      const value = String.fromCharCode(97 + (each.length % 26)).repeat(kind === 'fill' ? size % 200 : size);
      bucket.put(each, bytes(value));
      model.set(each, value);
    } else {
      expect(bucket.delete(each)).toBe(model.delete(each));
    }
  }
}

function sortedPairs(model: ReadonlyMap<ByteString, string>): [ByteString, string][] {
  return [...model].sort(([a], [b]) => compareStrings(a, b));
}

/**
 * Checks that the bucket has the same content as the model, by iterating forwards and backwards and by
 * seeking to `probe`.
 */
function expectSame(
  bucket: { cursor(): ReturnType<WriteBucket['cursor']>; get(key: ByteString): Uint8Array | undefined },
  model: ReadonlyMap<ByteString, string>,
  probe: ByteString,
): void {
  const wanted = sortedPairs(model);
  const cursor = bucket.cursor();
  const forward: [ByteString, string][] = [];
  for (let found = cursor.first(); found; found = cursor.next())
    forward.push([cursor.key, fromBytes(cursor.value)]);
  expect(forward).toEqual(wanted);
  const index = wanted.findIndex(([key]) => key >= probe);
  expect(cursor.seek(probe) ? cursor.key : undefined).toBe(wanted[index]?.[0]);
  const value = bucket.get(probe);
  expect(value === undefined ? undefined : fromBytes(value)).toBe(model.get(probe));
}

it(
  'a tree matches a sorted map across commits and restarts, and leaks no page',
  { tags: 'slow' },
  async () => {
    const seen = { reused: 0, levels: 0 };
    await fc.assert(
      fc.property(
        fc.array(fc.array(anyChange, { maxLength: 25, size: 'max' }), { maxLength: 8 }),
        anyKey,
        (rounds, probe) => {
          const bench = new StorageBench();
          let database = bench.database();
          const model = new Map<ByteString, string>();
          for (const [round, changes] of rounds.entries()) {
            const before = database.freePages;
            commit(bench, database, (bucket) => {
              for (const change of changes) applyChange(bucket, model, change);
              expectSame(bucket, model, probe);
            });
            if (database.freePages < before) seen.reused++;
            const transaction = database.read();
            const committed = transaction.root.bucket(bucketName);
            if (committed !== undefined) expectSame(committed, model, probe);
            if (model.size > 200) seen.levels++;
            transaction.end();
            if (round % 3 === 2) database = bench.database();
          }
        },
      ),
      { numRuns: runs(8, 300) },
    );
    expect(seen.reused).toBeGreaterThan(0);
    expect(seen.levels).toBeGreaterThan(0);
  },
);
