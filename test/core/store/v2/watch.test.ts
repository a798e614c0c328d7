import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type ByteString, fromBytes, toBytes } from '../../../../core/base/bytes.ts';
import { eventIndex, type V2Event } from '../../../../core/store/v2/event.ts';
import { applyV2, makeV2Request } from '../../../../core/store/v2/request.ts';
import { keysNamespace, V2Store } from '../../../../core/store/v2/store.ts';
import { historyCapacity, watcherEventsMax } from '../../../../core/store/v2/watchers.ts';
import { latest, type Operation, operation, requestOf } from './operations.ts';
import { Bench, bytes, noonNs, refusal, secondNs, taken, takenEvents } from './support.ts';

const stream = { stream: true } as const;
const deep = { recursive: true, stream: true } as const;

describe('watches of the v2 store', () => {
  it('a non-stream watcher gets one event', () => {
    const bench = new Bench();
    const watcher = bench.watch('/a');
    bench.put('/b', '1');
    expect(watcher.isClosed).toBe(false);
    bench.put('/a', '1');
    bench.put('/a', '2');
    expect(taken(watcher)).toEqual(['set /1/a']);
    expect(watcher.isClosed).toBe(true);
    expect(bench.store.watcherCount).toBe(0);
  });

  it('a watch is recursive only on request', () => {
    const bench = new Bench();
    const [near, far] = [bench.watch('/d', stream), bench.watch('/d', deep)];
    bench.put('/d/x', '1');
    bench.put('/de', '1');
    expect(taken(near)).toEqual([]);
    expect(taken(far)).toEqual(['set /1/d/x']);
  });

  it('a watcher that lags by more than 100 events is removed; it keeps the first 100', () => {
    const bench = new Bench();
    const [slow, quick] = [bench.watch('/a', stream), bench.watch('/a', stream)];
    for (let i = 0; i < watcherEventsMax; i++) {
      bench.put('/a', `${i}`);
      quick.take();
    }
    expect([slow.isClosed, bench.store.watcherCount]).toEqual([false, 2]);
    bench.put('/a', 'one more');
    expect([slow.isClosed, slow.isOverflown, bench.store.watcherCount]).toEqual([true, true, 1]);
    expect(quick.take()?.node.value).toBe('one more');
    bench.put('/a', 'unseen');
    const events = takenEvents(slow);
    expect([events.length, events.at(-1)?.node.value]).toEqual([100, '99']);
  });

  it('nodes starting with `_` are hidden from recursive watches, but not from a watch on them', () => {
    const bench = new Bench();
    const above = bench.watch('/d', deep);
    const root = bench.watch('/', deep);
    const inside = bench.watch('/d/_h', deep);
    const itself = bench.watch('/_x', stream);
    bench.put('/d/_h/x', '1');
    bench.put('/_x', '1');
    bench.put('/d/a_b', '1');
    expect(taken(above)).toEqual(['set /1/d/a_b']);
    expect(taken(root)).toEqual(['set /1/d/a_b']);
    expect(taken(inside)).toEqual(['set /1/d/_h/x']);
    expect(taken(itself)).toEqual(['set /1/_x']);
  });

  it('`refresh` keeps the value and increments the index, but does not notify watchers', () => {
    const bench = new Bench();
    bench.put('/a', 'x', bench.ttl(5n));
    const watcher = bench.watch('/a', stream);
    const response = bench.put('/a', '', { ...bench.ttl(50n), refresh: true, prevExist: true });
    expect(response).toContain('"value":"x"');
    expect(response.endsWith(',"refresh":true}')).toBe(true);
    bench.put('/a', '', { ...bench.ttl(60n), refresh: true });
    bench.put('/a', '', { ...bench.ttl(70n), refresh: true, prevIndex: 3n });
    expect(taken(watcher)).toEqual([]);
    expect(bench.store.currentIndex).toBe(4);
    expect(bench.watch('/a', { since: 2n }).take()).toBe(null);
    bench.sync(60n);
    expect(taken(watcher)).toEqual([]);
    expect(bench.get('/a')).toContain('"ttl":70');
    expect(bench.put('/none', '', { refresh: true })).toContain('"errorCode":100');
    bench.put('/a', 'y', { refresh: false });
    expect(taken(watcher)).toEqual(['set /1/a']);
  });

  it('deleting a directory notifies watchers below it, and a stream on it twice, as in etcd', () => {
    const bench = new Bench();
    bench.put('/d/x/y', '1');
    const below = bench.watch('/d/x/y', stream);
    const itself = bench.watch('/d', stream);
    const once = bench.watch('/d');
    const above = bench.watch('/', deep);
    bench.apply('DELETE', '/d', '', { recursive: true });
    expect(taken(below)).toEqual(['delete /1/d']);
    expect(taken(itself)).toEqual(['delete /1/d', 'delete /1/d']);
    expect(taken(once)).toEqual(['delete /1/d']);
    expect(taken(above)).toEqual(['delete /1/d']);
  });

  it('a watch from the past gets only the first matching event in the history', () => {
    const bench = new Bench();
    for (const value of ['1', '2', '3']) bench.put('/a', value);
    bench.put('/b', '4');
    const watcher = bench.watch('/a', { since: 2n, ...stream });
    expect(watcher.take()).toMatchObject({ node: { value: '2' }, etcdIndex: 4 });
    bench.put('/a', '5');
    expect(watcher.take()).toBe(null);
    expect(bench.store.watcherCount).toBe(0);
    expect(bench.watch('/a', { since: 5n }).take()?.node.value).toBe('5');
  });

  it('a watch from the past matches a deleted ancestor by string prefix, as in etcd', () => {
    const bench = new Bench();
    bench.put('/d', '', { dir: true });
    bench.put('/e', '', { dir: true, ...bench.ttl(5n) });
    bench.put('/f', 'a file');
    const since = 4n;
    bench.apply('DELETE', '/d', '', { dir: true });
    bench.sync(5n);
    bench.apply('DELETE', '/f');
    expect(taken(bench.watch('/d/x', { since }))).toEqual(['delete /1/d']);
    expect(taken(bench.watch('/e/x', { since }))).toEqual(['expire /1/e']);
    // `/dx` is not inside `/d`, but it starts with the same characters, so it also gets that directory's
    // deletion.
    expect(taken(bench.watch('/dx', { since }))).toEqual(['delete /1/d']);
    expect(taken(bench.watch('/f/x', { since }))).toEqual([]);
    expect(taken(bench.watch('/g', { since }))).toEqual([]);
    // Even from index 1, the watch skips the creation of the parent directory and gets only its deletion.
    expect(taken(bench.watch('/d/x', { since: 1n }))).toEqual(['delete /1/d']);
  });

  it('a watch in the future waits for its index', () => {
    const bench = new Bench();
    const watcher = bench.watch('/a', { since: 3n });
    const never = bench.watch('/a', { since: 2n ** 64n - 1n });
    for (const value of ['1', '2', '3', '4']) bench.put('/a', value);
    expect(watcher.take()?.node.value).toBe('3');
    expect(never.take()).toBe(null);
  });

  it('a watch index older than the history fails with 401 and the oldest available index', () => {
    const bench = new Bench();
    for (let i = 0; i < historyCapacity; i++) bench.put('/a', `${i}`);
    expect(bench.watch('/a', { since: 1n }).take()?.node.value).toBe('0');
    bench.put('/b', '');
    const error = refusal(() => bench.watch('/a', { since: 1n }));
    expect(error).toMatchObject({
      code: 401,
      message: 'The event in requested index is outdated and cleared',
      reason: 'the requested history has been cleared [2/1]',
      index: 1001,
      httpStatus: 400,
    });
    expect(bench.watch('/a', { since: 2n }).take()?.node.value).toBe('1');
    expect(bench.watch('/b', { since: 3n }).take()?.node.key).toBe('/1/b');
    expect(bench.watch('/c', { since: 3n }).take()).toBe(null);
  });

  it('onReady is called for each event and when the watch ends', () => {
    const bench = new Bench();
    const watcher = bench.watch('/a', stream);
    const seen: string[] = [];
    watcher.onReady = () => seen.push(watcher.isClosed ? 'closed' : (watcher.take()?.action ?? 'none'));
    bench.put('/a', '1');
    watcher.remove();
    watcher.remove();
    bench.put('/a', '2');
    expect(seen).toEqual(['set', 'closed']);
  });

  it('watchers survive a recovery', () => {
    const [bench, other] = [new Bench(), new Bench()];
    other.put('/a', '1');
    const watcher = bench.watch('/a', stream);
    bench.store.recovery(other.store.save());
    bench.put('/a', '2');
    expect(watcher.take()).toMatchObject({ node: { value: '2', modifiedIndex: 2 } });
  });
});

/** Applies the operations one second apart. After every seventh, applies a SYNC for 13 seconds earlier. */
function applyAll(
  store: V2Store,
  operations: readonly Operation[],
  onEach: () => void = () => undefined,
): void {
  operations.forEach((one, at) => {
    const nowNs = noonNs + BigInt(at) * secondNs;
    const fields = one.fields['prevIndex'] === latest ? { ...one.fields, prevIndex: '3' } : one.fields;
    applyV2(store, requestOf({ ...one, fields }, nowNs), nowNs);
    if (at % 7 === 6) {
      applyV2(store, makeV2Request({ method: bytes('SYNC'), time: nowNs - 13n * secondNs }), nowNs);
    }
    onEach();
  });
}

function saved(store: V2Store): string {
  return fromBytes(store.save());
}

describe('properties of the v2 store', () => {
  const many = fc.array(operation, { maxLength: 60, size: 'max' });

  it('a live watch and the history report the same events', { tags: 'slow' }, async () => {
    await fc.assert(
      fc.property(many, (operations) => {
        const store = new V2Store();
        const watcher = store.watch(keysNamespace, { recursive: true, stream: true, sinceIndex: 0 });
        const events: V2Event[] = [];
        applyAll(store, operations, () => events.push(...takenEvents(watcher)));

        const fromHistory: V2Event[] = [];
        for (let since = 1; ; since = eventIndex(fromHistory.at(-1) as V2Event) + 1) {
          const past = store.watch(keysNamespace, { recursive: true, stream: false, sinceIndex: since });
          const event = past.take();
          past.remove();
          if (event === null) break;
          fromHistory.push(event);
        }
        // Events replayed from the history differ from live ones in two ways: they include hidden nodes, and
        // they do not keep `etcdIndex`.
        const visible = fromHistory.filter(({ node }) => !node.key.includes('/_'));
        expect(visible.map((event) => ({ ...event, etcdIndex: eventIndex(event) }))).toEqual(events);
      }),
      { numRuns: 60 },
    );
  });

  it(
    'the same requests produce the same bytes in a store and its restored copy',
    { tags: 'slow' },
    async () => {
      await fc.assert(
        fc.property(many, many, (before, after) => {
          const store = new V2Store();
          applyAll(store, before);
          const bytesBefore = saved(store);
          const recovered = new V2Store();
          recovered.recovery(toBytes(bytesBefore as ByteString));
          expect(saved(recovered)).toBe(bytesBefore);

          applyAll(store, after);
          applyAll(recovered, after);
          expect(saved(recovered)).toBe(saved(store));
        }),
        { numRuns: 40 },
      );
    },
  );
});
