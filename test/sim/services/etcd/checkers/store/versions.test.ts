import { type EtcdOperation, type EtcdRequest, type EtcdResponse, checkStore } from '../plain_history.ts';
import { describe, expect, it } from 'vitest';

/** Builds a history: first the requests that never get a response, then sequential completed operations. */
function history(
  open: readonly EtcdRequest[],
  completed: readonly (readonly [EtcdRequest, EtcdResponse])[],
): EtcdOperation[] {
  const all = [...open.map((input) => [input, null] as const), ...completed];
  return all.map(([input, output], at): EtcdOperation => {
    const common = { id: at + 1, process: at + 1, input, callNs: 10 * at, callSequence: 0 };
    if (output === null)
      return { ...common, returnNs: null, returnSequence: null, outcome: { status: 'unknown' } };
    return { ...common, returnNs: 10 * at + 5, returnSequence: 0, outcome: { status: 'ok', output } };
  });
}

const put = (key: string, value: string): EtcdRequest => ({ kind: 'put', key, value });
const wrote = (key: string, revision: number): readonly [EtcdRequest, EtcdResponse] => [
  put(key, `${key}${revision}`),
  { kind: 'put', revision },
];
/**
 * Returns a get of `key` and its response. Pass 0 for `create` and `version` to leave them out of the
 * response.
 */
const saw = (
  key: string,
  modRevision: number,
  create: number,
  version: number,
  revision: number,
): readonly [EtcdRequest, EtcdResponse] => {
  const metadata = create === 0 ? {} : { createRevision: create, version };
  const pair = { key, value: `${key}${modRevision}`, modRevision, ...metadata };
  return [
    { kind: 'range', key },
    { kind: 'range', kvs: [pair], count: 1, revision },
  ];
};

describe('changes that versions require', () => {
  it('are placed so that all fit, even where earliest deadline first fails', () => {
    // No response accounts for revisions 4, 6 and 9, so the three puts without a response must have made
    // them. `a` changed at 4 or 6, and `c` at 9. `b` changed at 4 or 9, because a read shows that it was
    // unchanged in between.
    const operations = history(
      [put('a', 'x'), put('b', 'y'), put('c', 'z')],
      [
        wrote('a', 2),
        wrote('b', 3),
        wrote('b', 5),
        wrote('a', 7),
        saw('a', 7, 2, 3, 7),
        wrote('c', 8),
        saw('b', 5, 0, 0, 8),
        wrote('b', 10),
        saw('b', 10, 3, 4, 10),
        wrote('c', 11),
        saw('c', 11, 8, 3, 11),
      ],
    );
    const { verdict, order } = checkStore({ operations, watches: [] }, { stepsMax: 100 });
    expect(verdict).toBe('linearizable');
    const [a, b, c] = [1, 2, 3];
    expect(order()).toEqual([4, 5, b, 6, a, 7, 8, 9, 10, c, 11, 12, 13, 14]);
  });
});
