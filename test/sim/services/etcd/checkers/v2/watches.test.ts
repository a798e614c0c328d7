import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type {
  V2Operation,
  V2Watch,
  V2WatchEvent,
} from '../../../../../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2History, type V2History } from '../../../../../../sim/services/etcd/checkers/v2/watches.ts';
import { runs } from '../../../../../support/runs.ts';
import { realV2Watches } from './real_watches.ts';

const numRuns = runs(8, 2000);
const seeds = fc.integer({ min: 1, max: 1_000_000 });
const stepsMax = 200_000;

function check({ operations, watches, settled = 0 }: V2History & { readonly settled?: number }): string[] {
  const { violations, store } = checkV2History({ operations, watches }, { stepsMax, settled });
  return [...violations.map(({ guarantee }) => guarantee), ...store.violations.map(() => 'store')];
}

describe('watches of the v2 API', () => {
  it('of a real store are accepted, whichever responses were lost', async () => {
    let events = 0;
    await fc.assert(
      fc.property(seeds, (seed) => {
        const real = realV2Watches(seed, 60, { unknownPer100: 10 });
        for (const watch of real.watches) events += watch.events.length;
        const { violations, store } = checkV2History(real, { stepsMax, settled: real.settled });
        expect(
          [...violations, ...store.violations].map(({ message, details }) =>
            [message, ...details.map((line) => line.message)].join('\n'),
          ),
        ).toEqual([]);
      }),
      { numRuns },
    );
    expect(events).toBeGreaterThan(numRuns);
  });
});

const second = 1_000_000_000;

/** Builds a small history of operations and watches. */
class HistoryBuilder {
  readonly operations: V2Operation[] = [];
  readonly watches: V2Watch[] = [];

  set(index: number | null, atNs: number, value: string, more: { ttl?: number; key?: string } = {}): this {
    const id = this.operations.length + 1;
    const { key = '/k', ...rest } = more;
    const input = { kind: 'set', key, value, ...rest } as const;
    const common = { id, process: id, client: `c${id}`, input, callNs: atNs, callSequence: 0 };
    const lost = { returnNs: null, returnSequence: null, outcome: { status: 'unknown' } } as const;
    const output = { error: null, node: { modifiedIndex: index ?? 0 }, prevNode: null } as const;
    const received = { returnNs: atNs + 10, returnSequence: 1, outcome: { status: 'ok', output } } as const;
    this.operations.push({ ...common, ...(index === null ? lost : received) });
    return this;
  }

  get(atNs: number, value: string | null): this {
    const id = this.operations.length + 1;
    const output =
      value === null ? { error: 100 } : ({ error: null, node: { value }, prevNode: null } as const);
    const input = { kind: 'get', key: '/k' } as const;
    this.operations.push({
      id,
      process: id,
      client: `c${id}`,
      input,
      callNs: atNs,
      callSequence: 0,
      returnNs: atNs + 10,
      returnSequence: 1,
      outcome: { status: 'ok', output },
    });
    return this;
  }

  watch(
    waitIndex: number,
    etcdIndex: number | null,
    events: readonly V2WatchEvent[],
    refused: number | null = null,
  ): this {
    const id = this.watches.length + 1;
    this.watches.push({
      id,
      client: `w${id}`,
      key: '/k',
      recursive: true,
      stream: true,
      waitIndex,
      etcdIndex,
      events,
      refused,
      callNs: 0,
      returnNs: null,
    });
    return this;
  }
}

const received = (
  index: number,
  atNs: number,
  value: string,
  prev?: V2WatchEvent['prevNode'],
): V2WatchEvent => ({
  index,
  action: 'set',
  node: { key: '/k', value, modifiedIndex: index },
  atNs,
  ...(prev === undefined ? {} : { prevNode: prev }),
});
const expired = (index: number, atNs: number, prev: number): V2WatchEvent => ({
  index,
  action: 'expire',
  node: { key: '/k', modifiedIndex: index },
  atNs,
  prevNode: { modifiedIndex: prev },
});

describe('a v2 watch event', () => {
  it('must have been requested by a client before it was received', () => {
    expect(check(new HistoryBuilder().watch(0, 0, [received(1, 50, 'a')]))).toEqual(['truthful']);
    expect(check(new HistoryBuilder().set(null, 0, 'b').watch(0, 0, [received(1, 50, 'a')]))).toEqual([
      'truthful',
    ]);
    expect(check(new HistoryBuilder().set(null, 0, 'a').watch(0, 0, [received(1, 50, 'a')]))).toEqual([]);
    expect(check(new HistoryBuilder().set(null, 60, 'a').watch(0, 0, [received(1, 50, 'a')]))).toEqual([
      'truthful',
    ]);
    expect(check(new HistoryBuilder().set(1, 60, 'a').watch(0, 0, [received(1, 50, 'a')]))).toEqual([
      'truthful',
    ]);
    // One set operation can account for only one event, so two events require two sets.
    const twice = [received(1, 50, 'a'), received(2, 60, 'a')];
    expect(check(new HistoryBuilder().set(null, 0, 'a').watch(0, 0, twice))).toEqual(['truthful']);
    expect(check(new HistoryBuilder().set(null, 0, 'a').set(null, 0, 'a').watch(0, 0, twice))).toEqual([]);
  });

  it('resolves an operation without a response, which later reads must then reflect', () => {
    const open = new HistoryBuilder().set(1, 0, 'old').set(null, 20, 'new');
    const events = [received(1, 15, 'old'), received(2, 50, 'new')];
    expect(check(new HistoryBuilder().set(1, 0, 'old').set(null, 20, 'new').get(100, 'old'))).toEqual([]);
    expect(check(open.get(100, 'old').watch(0, 0, events))).toEqual(['store']);
    expect(
      check(new HistoryBuilder().set(1, 0, 'old').set(null, 20, 'new').get(100, 'new').watch(0, 0, events)),
    ).toEqual([]);
    // The response omits the previous node, and the event reports a wrong one.
    const before = received(2, 50, 'new', { value: 'other' });
    expect(
      check(
        new HistoryBuilder()
          .set(1, 0, 'old')
          .set(2, 20, 'new')
          .watch(0, 0, [events[0] as V2WatchEvent, before]),
      ),
    ).toEqual(['store']);
  });

  it('may be an expiry only after a TTL has elapsed, and the node is then gone', () => {
    const living = (): HistoryBuilder => new HistoryBuilder().set(1, 0, 'a', { ttl: 2 });
    const on = 2 * second;
    expect(check(living().watch(2, 1, [expired(2, on, 1)]))).toEqual([]);
    expect(check(living().watch(2, 1, [expired(2, on - 1, 1)]))).toEqual(['expiry']);
    expect(check(new HistoryBuilder().set(1, 0, 'a').watch(2, 1, [expired(2, on, 1)]))).toEqual(['expiry']);
    expect(
      check(
        new HistoryBuilder()
          .set(1, 0, 'a')
          .set(2, 20, 'b', { ttl: 2, key: '/j' })
          .watch(2, 1, [expired(3, 3 * on, 9)]),
      ),
    ).toEqual(['expiry']);
    expect(
      check(
        living()
          .get(on + 100, 'a')
          .watch(2, 1, [expired(2, on + 50, 1)]),
      ),
    ).toEqual(['store']);
    expect(
      check(
        living()
          .get(on + 100, null)
          .watch(2, 1, [expired(2, on + 50, 1)]),
      ),
    ).toEqual([]);
    expect(
      check(
        living()
          .get(on + 40, 'a')
          .watch(2, 1, [expired(2, on + 50, 1)]),
      ),
    ).toEqual([]);
  });

  it('is replaced by error 401 only outside the window of 1,000 events', () => {
    expect(check(new HistoryBuilder().watch(1, 1001, [], 401))).toEqual([]);
    expect(check(new HistoryBuilder().watch(2, 1001, [], 401))).toEqual(['window']);
    expect(check(new HistoryBuilder().watch(1, 1001, []))).toEqual(['window']);
    expect(check(new HistoryBuilder().watch(2, 1001, []))).toEqual([]);
    expect(check(new HistoryBuilder().watch(0, 1001, [], 401))).toEqual(['window']);
    expect(check(new HistoryBuilder().watch(1, null, [], 401))).toEqual([]);
    expect(check(new HistoryBuilder().watch(5, 1, [], 300))).toEqual([]);
  });

  it('comes after the index at which the watch was created', () => {
    const two = (): HistoryBuilder => new HistoryBuilder().set(1, 0, 'a').set(2, 20, 'b');
    expect(check(two().watch(0, 1, [received(1, 15, 'a')]))).toEqual(['notBefore']);
    expect(check(two().watch(0, 1, [received(2, 50, 'b')]))).toEqual([]);
    expect(check(two().watch(0, null, [received(2, 50, 'b')]))).toEqual([]);
    expect(check(two().watch(1, null, [received(2, 50, 'b')]))).toEqual(['reliable']);
  });

  it('is accepted from a real store that has dropped its oldest events', () => {
    const refused = new Set<number | null>();
    for (let seed = 1; seed <= 1; seed++) {
      const real = realV2Watches(seed, 20, { before: 1200 });
      for (const watch of real.watches) refused.add(watch.refused);
      expect(check(real)).toEqual([]);
    }
    expect([...refused]).toContain(401);
  });
});
