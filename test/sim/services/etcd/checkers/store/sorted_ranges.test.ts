import {
  requestOf,
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  type Pair,
  checkStore,
  type RangeRequest,
} from '../plain_history.ts';
import { describe, expect, it } from 'vitest';
import { requestText } from '../../../../../../sim/services/etcd/checkers/history/call_format.ts';
import { TinyEtcd } from './tiny_etcd.ts';

type Shown = EtcdResponse & { readonly kind: 'range' };
type Mutation = (recorded: Shown) => Shown;

const writes: EtcdRequest[] = [
  { kind: 'put', key: 'a', value: '3' },
  { kind: 'put', key: 'b', value: '1' },
  { kind: 'put', key: 'c', value: '2' },
  { kind: 'put', key: 'a', value: '4' },
  { kind: 'put', key: 'a', value: '4' },
  { kind: 'put', key: 'c', value: '2' },
];

/**
 * Checks a one-client history after mutating its last response. With `lost`, the fourth operation gets no
 * response.
 */
function verdictOf(
  requests: readonly EtcdRequest[],
  mutation: Mutation,
  lost = false,
  recorded?: EtcdResponse,
): string {
  const store = new TinyEtcd();
  store.past = new Map([[1, []]]);
  const operations = requests.map((input, at): EtcdOperation => {
    const response = store.apply(input, recorded);
    const output = at < requests.length - 1 ? response : mutated(response, mutation);
    return {
      id: at + 1,
      process: at + 1,
      input,
      callNs: 10 * at,
      callSequence: 0,
      returnNs: 10 * at + 5,
      returnSequence: 0,
      outcome: lost && at === 3 ? { status: 'unknown' } : { status: 'ok', output },
    };
  });
  return checkStore({ operations, watches: [] }, { stepsMax: 1000 }).verdict;
}

/**
 * Returns the verdict for `writes` followed by a range request with a mutated response. After the writes, the
 * keys' (mod revision, create revision, version) are a (6, 2, 3), b (3, 3, 1) and c (7, 4, 2).
 */
function verdictOfRange(range: RangeRequest, inTxn: boolean, mutation: Mutation, lost: boolean): string {
  const txn: EtcdRequest = { kind: 'txn', compares: [], success: [range], failure: [] };
  return verdictOf([...writes, inTxn ? txn : range], mutation, lost);
}

function mutated(recorded: EtcdResponse, mutation: Mutation): EtcdResponse {
  if (recorded.kind === 'range') return mutation(recorded);
  if (recorded.kind !== 'txn') throw new Error(`expected a range or a txn, found a ${recorded.kind}`);
  return {
    ...recorded,
    results: recorded.results.map((each) => (each.kind === 'range' ? mutation(each) : each)),
  };
}

const all = { kind: 'range', key: 'a', rangeEnd: 'z' } as const;
const turned: Mutation = (recorded) => ({ ...recorded, kvs: recorded.kvs.toReversed() });
const cut: Mutation = (recorded) => ({ ...recorded, kvs: recorded.kvs.slice(1) });
const miscounted: Mutation = (recorded) => ({ ...recorded, count: (recorded.count ?? 0) - 1 });
const showing =
  (pair: Pair): Mutation =>
  (recorded) => ({ ...recorded, kvs: [...recorded.kvs, pair] });
const [a, b, c]: [Pair, Pair, Pair] = [
  { key: 'a', value: '4', modRevision: 6, createRevision: 2, version: 3 },
  { key: 'b', value: '1', modRevision: 3, createRevision: 3, version: 1 },
  { key: 'c', value: '2', modRevision: 7, createRevision: 4, version: 2 },
];
const other =
  (...kvs: Pair[]): Mutation =>
  (recorded) => ({ ...recorded, kvs });

const cases: readonly (readonly [RangeRequest, readonly Mutation[]])[] = [
  [{ ...all, sortOrder: 'descend' }, [turned, cut, miscounted]],
  [{ ...all, sortOrder: 'ascend', sortTarget: 'version' }, [turned, cut, other(b, a, c)]],
  [{ ...all, sortOrder: 'descend', sortTarget: 'version' }, [turned, other(a, b, c)]],
  [{ ...all, sortOrder: 'descend', sortTarget: 'create' }, [turned, other(c, a, b)]],
  [{ ...all, sortTarget: 'mod' }, [turned, other(a, b, c)]],
  [{ ...all, sortOrder: 'ascend', sortTarget: 'value' }, [turned, other(a, b, c)]],
  // Without a sort order, etcd fetches only limit + 1 pairs before sorting, so c is not considered.
  [{ ...all, sortTarget: 'version', limit: 1 }, [other(a), other(c), other(b, a)]],
  [{ ...all, sortTarget: 'mod', sortOrder: 'descend', limit: 1 }, [other(a), other(b), other(c, a), cut]],
  [{ ...all, minModRevision: 6 }, [showing(b), cut, turned, miscounted]],
  [{ ...all, maxModRevision: 6 }, [showing(c), cut]],
  [{ ...all, minCreateRevision: 3 }, [showing(a), cut]],
  [{ ...all, maxCreateRevision: 3 }, [showing(c), cut]],
  [{ ...all, minModRevision: 4, limit: 1 }, [other(c), other(b), showing(c)]],
  [{ ...all, sortOrder: 'descend', keysOnly: true }, [turned, cut, showing(a), other(c, b, a)]],
  [{ ...all, sortOrder: 'descend', countOnly: true }, [miscounted, showing(a)]],
  [{ ...all, sortOrder: 'descend', revision: 4 }, [turned, cut, miscounted]],
  [{ kind: 'range', key: 'a', minModRevision: 7 }, [showing(a), miscounted]],
];

describe('a range that sorts or filters', () => {
  it.each(cases.map(([range, mutations]) => [requestText(requestOf(range)), range, mutations] as const))(
    '%s is checked',
    (_, range, mutations) => {
      for (const inTxn of [false, true]) {
        for (const lost of [false, true]) {
          expect(verdictOfRange(range, inTxn, (recorded) => recorded, lost)).toBe('linearizable');
          mutations.forEach((mutation, at) => {
            expect(verdictOfRange(range, inTxn, mutation, lost), `mutation ${at}`).toBe('violation');
          });
        }
      }
    },
  );

  it('may return tied keys in either order', () => {
    const requests: EtcdRequest[] = [
      { kind: 'put', key: 'a', value: '1' },
      { kind: 'put', key: 'b', value: '1' },
      { kind: 'put', key: 'c', value: '0' },
      { ...all, sortOrder: 'descend', sortTarget: 'value', limit: 1 },
    ];
    const shown = (key: string): string => {
      const recorded: EtcdResponse = { kind: 'range', kvs: [{ key, value: '1' }] };
      return verdictOf(requests, (response) => response, false, recorded);
    };
    expect(shown('a')).toBe('linearizable');
    expect(shown('b')).toBe('linearizable');
    const smallest = { key: 'c', value: '0', modRevision: 4, createRevision: 4, version: 1 };
    expect(verdictOf(requests, other(smallest))).toBe('violation');
  });
});
