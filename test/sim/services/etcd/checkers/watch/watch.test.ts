import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { WatchGuarantee } from '../../../../../../sim/services/etcd/checkers/watches.ts';
import {
  checkStore,
  checkWatches,
  type EtcdHistory,
  type EtcdOperation,
  type WatchEvent,
  type WatchRecord,
  type WatchResponse,
} from '../plain_history.ts';
import { watchedHistory } from './real_watches.ts';
import { runs } from '../../../../../support/runs.ts';

const numRuns = runs(15, 60);

function broken(history: EtcdHistory, watches: readonly WatchRecord[]): WatchGuarantee[] {
  const store = checkStore({ operations: history.operations, watches: [] }, { stepsMax: 10_000 });
  expect(store.verdict).toBe('linearizable');
  return checkWatches({ ...history, watches }, store.changes()).violations.map(({ guarantee }) => guarantee);
}

/** Mutates the responses of the watch with the most events. */
function changed(
  history: EtcdHistory,
  change: (responses: WatchResponse[], received: number[]) => void,
): WatchRecord[] {
  const count = ({ responses }: WatchRecord): number =>
    responses.reduce((sum, { events }) => sum + (events?.length ?? 0), 0);
  const longest = [...history.watches].sort((a, b) => count(b) - count(a) || a.id - b.id)[0] as WatchRecord;
  const responses = longest.responses.map((each) => ({ ...each }));
  change(
    responses,
    responses.flatMap(({ kind }, at) => (kind === 'events' ? [at] : [])),
  );
  return [{ ...longest, responses }];
}

type Mutant = (responses: WatchResponse[], received: number[], pick: number) => void;

/** Mutants that violate some guarantee. watch_mutants.test.ts has those that target a specific one. */
const mutants: Readonly<Record<string, Mutant>> = {
  'a response moves after a later one': (responses, received, pick) => {
    const n = pick % (received.length - 1);
    const [a, b] = [received[n] as number, received[n + 1] as number];
    [responses[a], responses[b]] = [responses[b] as WatchResponse, responses[a] as WatchResponse];
  },
  'an event moves to another revision': (responses, received, pick) => {
    const at = received[pick % received.length] as number;
    const events = [...(responses[at]?.events ?? [])];
    const n = pick % events.length;
    events[n] = { ...(events[n] as WatchEvent), modRevision: (events[n] as WatchEvent).modRevision + 1 };
    responses[at] = { ...(responses[at] as WatchResponse), events };
  },
};

describe('watches', () => {
  it.for([
    ['one key twice', 'a', 'unknown'],
    ['two keys', 'b', 'violation'],
  ] as const)('that receive two events of a key, from a txn that changed %s', ([, second, verdict]) => {
    const nested = (key: string) =>
      ({ kind: 'txn', compares: [], success: [{ kind: 'put', key, value: '1' }], failure: [] }) as const;
    const result = { kind: 'txn', succeeded: true, results: [{ kind: 'put' }] } as const;
    const txn: EtcdOperation = {
      id: 1,
      process: 1,
      callNs: 1,
      callSequence: 1,
      returnNs: 2,
      returnSequence: 2,
      input: { kind: 'txn', compares: [], success: [nested('a'), nested(second)], failure: [] },
      outcome: {
        status: 'ok',
        output: { kind: 'txn', revision: 2, succeeded: true, results: [result, result] },
      },
    };
    const event = { type: 'put', key: 'a', value: '1', modRevision: 2 } as const;
    const responses = [{ kind: 'events', revision: 2, ns: 3, sequence: 3, events: [event, event] }] as const;
    const watch = { id: 1, request: { key: 'a', startRevision: 2 }, callNs: 0, callSequence: 0, responses };
    const changes = checkStore({ operations: [txn], watches: [] }, { stepsMax: 100 }).changes();
    expect(changes?.count).toBe(2);
    for (const known of [changes, null])
      expect(checkWatches({ operations: [txn], watches: [watch] }, known).verdict).toBe(verdict);
  });

  it('that receive the right events are accepted', { tags: 'slow' }, () => {
    let events = 0;
    for (let seed = 1; seed <= numRuns; seed++) {
      const history = watchedHistory(seed);
      expect(broken(history, history.watches), `seed ${seed}`).toEqual([]);
      for (const { responses } of history.watches)
        for (const response of responses) events += response.events?.length ?? 0;
    }
    expect(events).toBeGreaterThan(numRuns * 10);
  });

  it.each(Object.keys(mutants))('are rejected where %s', async (name) => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 10_000 }), fc.nat(1000), (seed, pick) => {
        const history = watchedHistory(seed, 120, 3);
        const watches = changed(history, (responses, received) => {
          fc.pre(received.length > 2);
          mutants[name]?.(responses, received, pick);
        });
        expect(broken(history, watches)).not.toEqual([]);
      }),
      { numRuns },
    );
  });

  it('must not receive a txn split across responses, or changes from before their start', () => {
    const event = (key: string, modRevision: number): WatchEvent => ({
      type: 'put',
      key,
      value: 'v',
      modRevision,
    });
    const watch = (startRevision: number, responses: WatchEvent[][]): WatchRecord => ({
      id: 1,
      request: { key: 'a', rangeEnd: 'z', startRevision },
      callNs: 0,
      callSequence: 0,
      responses: responses.map((events, at) => ({
        kind: 'events',
        revision: 9,
        ns: at,
        sequence: at,
        events,
      })),
    });
    const check = (record: WatchRecord): WatchGuarantee | undefined =>
      checkWatches({ operations: [], watches: [record] }, null).violations[0]?.guarantee;
    expect(check(watch(2, [[event('a', 2), event('b', 2)]]))).toBeUndefined();
    expect(check(watch(2, [[event('a', 2)], [event('b', 2)]]))).toBe('atomic');
    expect(check(watch(3, [[event('a', 2)]]))).toBe('notBefore');
    expect(check(watch(1, [[event('a', 2)], [event('b', 1)]]))).toBe('ordered');
    const withProgress = (revision: number, { responses, ...rest }: WatchRecord): WatchRecord => ({
      ...rest,
      responses: [{ kind: 'progress', revision, ns: 0, sequence: 0 }, ...responses],
    });
    expect(check(withProgress(4, watch(5, [])))).toBeUndefined();
    expect(check(withProgress(3, watch(5, [])))).toBe('notBefore');
    expect(check(withProgress(3, watch(5, [[event('a', 6)], [event('b', 5)]])))).toBe('ordered');
  });

  it('are undecided where the changes of the store are not known', () => {
    const history = watchedHistory(3);
    expect(checkWatches(history, null).verdict).toBe('unknown');
  });
});
