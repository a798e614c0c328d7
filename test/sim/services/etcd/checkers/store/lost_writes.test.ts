/**
 * Legal histories that a checker could wrongly reject. Several writes get no response, and only
 * some take effect. The search must find out which from indirect evidence, whichever it tries first.
 */
import { describe, expect, it } from 'vitest';
import { nsPerSecond } from '../../../../../../core/limits.ts';
import {
  checkStore,
  type EtcdOperation,
  type EtcdRequest,
  type PutRequest,
  type WatchRecord,
  type WatchRequest,
} from '../plain_history.ts';
import { TinyEtcd } from './tiny_etcd.ts';

interface Ambiguity {
  readonly evidence: string;
  readonly before?: readonly (EtcdRequest | 'lease 7 expires')[];
  /** The writes without a response that took effect, and those that did not. */
  readonly applied: readonly EtcdRequest[];
  readonly dropped: readonly EtcdRequest[];
  readonly after?: readonly EtcdRequest[];
  readonly watch?: WatchRequest & { readonly startRevision: number };
}

const put = (key: string, value = 'v'): PutRequest => ({ kind: 'put', key, value });
const remove = (key: string): EtcdRequest => ({ kind: 'deleteRange', key });
const txn = (...success: PutRequest[]): EtcdRequest => ({ kind: 'txn', compares: [], success, failure: [] });
const grant: EtcdRequest = { kind: 'leaseGrant', lease: '7', ttl: 2 };
const readAll: EtcdRequest = { kind: 'range', key: 'a', rangeEnd: '~' };
const leasedPut = (key: string): EtcdRequest => ({ ...put(key), lease: '7' });

/** The id that the checker gives to the expiry of the first lease. */
const expiryId = -1;

const cases: readonly Ambiguity[] = [
  {
    evidence: 'only a watcher observes that a key was recreated',
    before: [put('a')],
    applied: [remove('a')],
    dropped: [put('z')],
    after: [put('a', 'again')],
    watch: { key: 'a', startRevision: 4 },
  },
  {
    evidence: 'a watcher’s silence rules out a put and a delete',
    applied: [put('z'), remove('z')],
    dropped: [put('a'), remove('a')],
    watch: { key: 'a', startRevision: 2 },
  },
  {
    evidence: 'the order of a revision’s events identifies its writer',
    applied: [txn(put('a'), put('b'))],
    dropped: [txn(put('b'), put('a'))],
    watch: { key: 'a', rangeEnd: 'c', startRevision: 2 },
  },
  {
    evidence: 'a watcher that filters out puts is silent',
    applied: [put('b'), put('z'), remove('z')],
    dropped: [put('a'), remove('a')],
    after: [readAll],
    watch: { key: 'a', rangeEnd: 'c', startRevision: 2, noPut: true },
  },
  {
    evidence: 'a second grant contradicts the guess that a put, and not the lease’s expiry, made a revision',
    before: [grant, leasedPut('a'), 'lease 7 expires'],
    applied: [],
    dropped: [leasedPut('a')],
    after: [grant],
  },
];

describe.each(cases.map((each) => [each.evidence, each] as const))(
  '%s',
  (_, { before = [], applied, dropped, after = [], watch }) => {
    it.each(['before', 'after'])('if the dropped writes are called %s the applied ones', (place) => {
      const store = new TinyEtcd();
      store.events = [];
      const operations: EtcdOperation[] = [];
      const writers: number[] = [];
      const lost = place === 'before' ? [...dropped, ...applied] : [...applied, ...dropped];
      for (const [id, input] of [...before, ...lost, ...after, put('~')].entries()) {
        const { revision } = store;
        if (input === 'lease 7 expires') {
          store.apply({ kind: 'leaseRevoke', lease: '7' });
          if (store.revision > revision) writers.push(expiryId);
          continue;
        }
        const output = dropped.includes(input) ? null : store.apply(input);
        if (store.revision > revision) writers.push(id);
        const call = { id, process: id, input, callNs: 2 * id * nsPerSecond, callSequence: 0 };
        operations.push(
          output === null || applied.includes(input)
            ? { ...call, returnNs: null, returnSequence: null, outcome: { status: 'unknown' } }
            : { ...call, returnNs: call.callNs + 1, returnSequence: 0, outcome: { status: 'ok', output } },
        );
      }
      const watches = watch === undefined ? [] : [recordOf(watch, store)];
      const { verdict, order, steps } = checkStore({ operations, watches }, { stepsMax: 10_000 });
      const observers = operations.filter(
        ({ input }) => input.kind === 'range' || input.kind === 'leaseGrant',
      );
      const found = order().filter((id) => !observers.some((each) => each.id === id));
      expect({ verdict, writers: found, hasSearched: steps > 0 }).toEqual({
        verdict: 'linearizable',
        writers,
        hasSearched: true,
      });
    });
  },
);

/** Returns a watch that has received all its events, and then a progress notification. */
function recordOf(request: NonNullable<Ambiguity['watch']>, store: TinyEtcd): WatchRecord {
  const { key: from, rangeEnd = `${from}\0`, startRevision, noPut = false } = request;
  const events = (store.events ?? []).filter(
    ({ key, type, modRevision }) =>
      key >= from && key < rangeEnd && modRevision >= startRevision && !(noPut && type === 'put'),
  );
  const at = { revision: store.revision, ns: 100 * nsPerSecond, sequence: 0 };
  const received = events.length === 0 ? [] : [{ kind: 'events', ...at, events } as const];
  return {
    id: 1,
    request,
    callNs: 0,
    callSequence: 0,
    responses: [...received, { kind: 'progress', ...at }],
  };
}
