import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type ByteString, fromText } from '../../../core/base/bytes.ts';
import { v2HistoryBytesMax, v2TreeBytesMax } from '../../../core/limits.ts';
import { applyV2, bytesAddedBy, makeV2Request, type V2Request } from '../../../core/store/v2/request.ts';
import { V2Store } from '../../../core/store/v2/store.ts';
import { Keyspace } from '../../../core/store/v2/tree.ts';
import { LocalCluster } from './local_cluster.ts';

function request(method: string, path: string, value = '', more: Partial<V2Request> = {}): V2Request {
  return makeV2Request({
    method: fromText(method),
    path: fromText(`/1${path}`),
    val: fromText(value),
    recursive: true,
    ...more,
  });
}

it(
  'concurrent writes to deep paths cannot exceed the v2 size limit, and a delete frees space',
  { tags: 'long' },
  () => {
    const cluster = new LocalCluster(1);
    const leader = cluster.elect();
    const bytesAfter = (...requests: V2Request[]): number => {
      for (const each of requests) leader.member.onV2Request(leader.newRequest(), each);
      cluster.run(200);
      return leader.member.state?.v2.treeBytes ?? 0;
    };
    const deep = (name: string): V2Request => request('PUT', `/${name}`.repeat(3000));
    const full = bytesAfter(...['a', 'b', 'c', 'd', 'e', 'f'].map(deep));
    expect(full).toBeGreaterThan(v2TreeBytesMax / 2);
    expect(full).toBeLessThan(v2TreeBytesMax);
    expect(bytesAfter(request('DELETE', '/a'))).toBeLessThan(full);
    expect(bytesAfter(deep('g'))).toBe(full);
  },
);

it('rewriting one large key keeps the event history in a snapshot bounded', { tags: 'slow' }, () => {
  const store = new V2Store();
  const large = request('PUT', '/a', 'x'.repeat(1e6));
  for (let i = 0; i < 12; i++) applyV2(store, large, 0n);
  expect(store.save().length).toBeLessThan(v2HistoryBytesMax + 2e6);
});

it(
  'the tracked tree size matches a recount, and no write adds more than its estimate',
  { tags: 'slow' },
  async () => {
    const paths = fc
      .array(fc.constantFrom('/a', '/"'), { minLength: 1, maxLength: 3 })
      .map((names) => names.join(''));
    const steps = fc.tuple(
      fc.constantFrom('PUT', 'PUT', 'DELETE'),
      paths,
      fc.string(),
      fc.record({ prevExist: fc.option(fc.boolean()) }),
    );
    await fc.assert(
      fc.property(fc.array(steps), (all) => {
        const store = new V2Store();
        for (const step of all) {
          // A tilde stands for an invalid UTF-8 byte.
          const next = { ...request(...step), val: step[2].replaceAll('~', '\xff') as ByteString };
          const foreseen = store.treeBytes + bytesAddedBy(store, next);
          applyV2(store, next, 0n);
          expect(store.treeBytes).toBeLessThanOrEqual(foreseen);
        }
        const recounted = new Keyspace([]);
        recounted.reset(store['keys'].root, 0);
        expect(store.treeBytes).toBe(recounted.bytes);
      }),
    );
  },
);
