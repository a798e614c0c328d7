/** The comparison of one seed's responses on two builds. */
import { expect, it } from 'vitest';
import { type ErrorName, errors } from '../../../../../core/api/errors.ts';
import { tagged } from '../../../../../core/api/rpcs.ts';
import type { Exchange } from '../../../../../sim/services/etcd/checkers/api/exchanges.ts';
import type { Observations } from '../../../../../sim/services/etcd/upstream/observations.ts';
import { compareResponses, receivedIn } from '../../../../../sim/services/etcd/upstream/responses.ts';

function call(kind: string, callNs: number, result: ErrorName | object = {}, returnNs = callNs + 2) {
  const response = typeof result === 'string' ? errors[result] : tagged(kind, result);
  return { route: { member: 1 }, request: tagged(kind, { key: 'a' }), response, callNs, returnNs };
}

type Call = ReturnType<typeof call>;

function compare(release: Call[], checkout: Call[], untilNs = Infinity) {
  const received = (exchanges: Call[]) =>
    receivedIn({
      exchanges: exchanges as unknown as Exchange[],
      watchMessages: [],
    } as unknown as Observations);
  const { compared, differences } = compareResponses(received(release), received(checkout), untilNs);
  return [compared, ...differences.map(({ kind, field, expected, found }) => [kind, field, expected, found])];
}

const first = call('put', 0);

it('finds nothing in equal runs', () => {
  expect(compare([first, call('range', 10)], [first, call('range', 10)])).toEqual([2]);
});

it('names each field once, and goes on after a read', () => {
  const run = (quota: number, version: number): Call[] => [
    call('status', 0, { quota }),
    call('status', 10, { quota }),
    call('range', 20, { kvs: [{ version: 1 }, { version }] }),
  ];
  expect(compare(run(5, 2), run(0, 3))).toEqual([
    3,
    ['status', 'quota', '5', '0'],
    ['range', 'kvs.version', '2', '3'],
  ]);
});

it('stops after a write that differs', () => {
  const run = (revision: number): Call[] => [call('put', 0, { revision }), call('range', 10, { revision })];
  expect(compare(run(2), run(3))).toEqual([1, ['put', 'revision', '2', '3']]);
});

it('reports a request that only one build rejects, although that takes another time', () => {
  expect(compare([first, call('put', 10, 'noSpace', 11)], [first, call('put', 10, {}, 15)])).toEqual([
    2,
    ['put', 'error', JSON.stringify(errors.noSpace.message), 'success'],
  ]);
});

it.each<[string, Call[], Call[]]>([
  ['a later response', [call('range', 10, { count: 1 })], [call('range', 10, { count: 2 }, 13)]],
  ['a timeout', [call('put', 10)], [call('put', 10, 'timeout', 99)]],
  ['another request', [call('put', 10), call('range', 20, { count: 1 })], [call('range', 20, { count: 0 })]],
  [
    'a read that a delayed write has missed',
    [call('put', 9, {}, 14), call('range', 10, { count: 1 })],
    [call('put', 9, {}, 30), call('range', 10, { count: 0 })],
  ],
  [
    'two writes in the other order',
    [call('put', 9, { revision: 2 }, 12), call('put', 10, { revision: 3 })],
    [call('put', 9, { revision: 3 }, 12), call('put', 10, { revision: 2 })],
  ],
])('loses step at %s', (_, release, checkout) => {
  expect(compare([first, ...release], [first, ...checkout])).toEqual([1]);
});

it('stops at the first fault that only one run has', () => {
  expect(
    compare([first, call('range', 10, { count: 1 })], [first, call('range', 10, { count: 0 })], 11),
  ).toEqual([1]);
});

it('compares the messages of each watch, in whichever order a stream has its watches', () => {
  const received = (...messages: [id: number, revision: number][]) =>
    receivedIn({
      exchanges: [],
      watchMessages: messages.map(([watch_id, revision]) => ({
        stream: 1,
        member: 1,
        atNs: 5,
        watch: { watch_id, revision },
      })),
    } as unknown as Observations);
  const fields = (...messages: [number, number][]): string[] =>
    compareResponses(received([1, 7], [3, 8]), received(...messages), Infinity).differences.map(
      ({ field }) => field,
    );
  expect([fields([3, 8], [1, 7]), fields([3, 7], [1, 7])]).toEqual([[], ['revision']]);
});
