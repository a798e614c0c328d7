import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { V2Operation, V2Watch, V2WatchEvent } from '../../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2History, type V2History } from '../../../sim/services/etcd/checkers/v2/watches.ts';
import { runs } from '../../runs.ts';
import { realV2Watches } from './real_watches.ts';

const numRuns = runs(8, 2000);
const seeds = fc.integer({ min: 1, max: 1_000_000 });
const stepsMax = 200_000;

function judged({ operations, watches, settled = 0 }: V2History & { readonly settled?: number }): string[] {
  const { violations, store } = checkV2History({ operations, watches }, { stepsMax, settled });
  return [...violations.map(({ guarantee }) => guarantee), ...store.violations.map(() => 'store')];
}

describe('watches of the v2 API', () => {
  it('of a real store are accepted, whatever answers were lost', () => {
    let events = 0;
    fc.assert(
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

/** A small history, told by what clients and watchers heard. */
class Told {
  readonly operations: V2Operation[] = [];
  readonly watches: V2Watch[] = [];

  set(index: number | null, atNs: number, value: string, more: { ttl?: number; key?: string } = {}): this {
    const id = this.operations.length + 1;
    const { key = '/k', ...rest } = more;
    const input = { kind: 'set', key, value, ...rest } as const;
    const common = { id, process: id, client: `c${id}`, input, callNs: atNs, callSequence: 0 };
    const lost = { returnNs: null, returnSequence: null, outcome: { status: 'unknown' } } as const;
    const output = { error: null, node: { modifiedIndex: index ?? 0 }, prevNode: null } as const;
    const heard = { returnNs: atNs + 10, returnSequence: 1, outcome: { status: 'ok', output } } as const;
    this.operations.push({ ...common, ...(index === null ? lost : heard) });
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

const heard = (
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

describe('what a watch of the v2 API tells', () => {
  it('must have been asked for by somebody, and before it was heard', () => {
    expect(judged(new Told().watch(0, 0, [heard(1, 50, 'a')]))).toEqual(['truthful']);
    expect(judged(new Told().set(null, 0, 'b').watch(0, 0, [heard(1, 50, 'a')]))).toEqual(['truthful']);
    expect(judged(new Told().set(null, 0, 'a').watch(0, 0, [heard(1, 50, 'a')]))).toEqual([]);
    expect(judged(new Told().set(null, 60, 'a').watch(0, 0, [heard(1, 50, 'a')]))).toEqual(['truthful']);
    expect(judged(new Told().set(1, 60, 'a').watch(0, 0, [heard(1, 50, 'a')]))).toEqual(['truthful']);
    // One operation does one change, two do two.
    const twice = [heard(1, 50, 'a'), heard(2, 60, 'a')];
    expect(judged(new Told().set(null, 0, 'a').watch(0, 0, twice))).toEqual(['truthful']);
    expect(judged(new Told().set(null, 0, 'a').set(null, 0, 'a').watch(0, 0, twice))).toEqual([]);
  });

  it('settles an operation without an answer: from then on reads show it', () => {
    const open = new Told().set(1, 0, 'old').set(null, 20, 'new');
    const events = [heard(1, 15, 'old'), heard(2, 50, 'new')];
    expect(judged(new Told().set(1, 0, 'old').set(null, 20, 'new').get(100, 'old'))).toEqual([]);
    expect(judged(open.get(100, 'old').watch(0, 0, events))).toEqual(['store']);
    expect(
      judged(new Told().set(1, 0, 'old').set(null, 20, 'new').get(100, 'new').watch(0, 0, events)),
    ).toEqual([]);
    // The answer left out what was there before; the watcher tells it, wrongly.
    const before = heard(2, 50, 'new', { value: 'other' });
    expect(
      judged(
        new Told()
          .set(1, 0, 'old')
          .set(2, 20, 'new')
          .watch(0, 0, [events[0] as V2WatchEvent, before]),
      ),
    ).toEqual(['store']);
  });

  it('is an expiry only of what had a time to live, when it was over, and then it is gone', () => {
    const living = (): Told => new Told().set(1, 0, 'a', { ttl: 2 });
    const on = 2 * second;
    expect(judged(living().watch(2, 1, [expired(2, on, 1)]))).toEqual([]);
    expect(judged(living().watch(2, 1, [expired(2, on - 1, 1)]))).toEqual(['expiry']);
    expect(judged(new Told().set(1, 0, 'a').watch(2, 1, [expired(2, on, 1)]))).toEqual(['expiry']);
    expect(
      judged(
        new Told()
          .set(1, 0, 'a')
          .set(2, 20, 'b', { ttl: 2, key: '/j' })
          .watch(2, 1, [expired(3, 3 * on, 9)]),
      ),
    ).toEqual(['expiry']);
    expect(
      judged(
        living()
          .get(on + 100, 'a')
          .watch(2, 1, [expired(2, on + 50, 1)]),
      ),
    ).toEqual(['store']);
    expect(
      judged(
        living()
          .get(on + 100, null)
          .watch(2, 1, [expired(2, on + 50, 1)]),
      ),
    ).toEqual([]);
    expect(
      judged(
        living()
          .get(on + 40, 'a')
          .watch(2, 1, [expired(2, on + 50, 1)]),
      ),
    ).toEqual([]);
  });

  it('is refused with 401 outside the window of 1,000 events, and only there', () => {
    expect(judged(new Told().watch(1, 1001, [], 401))).toEqual([]);
    expect(judged(new Told().watch(2, 1001, [], 401))).toEqual(['window']);
    expect(judged(new Told().watch(1, 1001, []))).toEqual(['window']);
    expect(judged(new Told().watch(2, 1001, []))).toEqual([]);
    expect(judged(new Told().watch(0, 1001, [], 401))).toEqual(['window']);
    expect(judged(new Told().watch(1, null, [], 401))).toEqual([]);
    expect(judged(new Told().watch(5, 1, [], 300))).toEqual([]);
  });

  it('begins behind the index at which it was asked for', () => {
    const two = (): Told => new Told().set(1, 0, 'a').set(2, 20, 'b');
    expect(judged(two().watch(0, 1, [heard(1, 15, 'a')]))).toEqual(['notBefore']);
    expect(judged(two().watch(0, 1, [heard(2, 50, 'b')]))).toEqual([]);
    expect(judged(two().watch(0, null, [heard(2, 50, 'b')]))).toEqual([]);
    expect(judged(two().watch(1, null, [heard(2, 50, 'b')]))).toEqual(['reliable']);
  });

  it('is accepted from a real store that has forgotten the first events', () => {
    const refused = new Set<number | null>();
    for (let seed = 1; seed <= 1; seed++) {
      const real = realV2Watches(seed, 20, { before: 1200 });
      for (const watch of real.watches) refused.add(watch.refused);
      expect(judged(real)).toEqual([]);
    }
    expect([...refused]).toContain(401);
  });
});
