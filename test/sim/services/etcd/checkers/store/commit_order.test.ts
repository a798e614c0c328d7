import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { checkEtcd } from '../../../../../../sim/services/etcd/checkers/etcd_checks.ts';
import { runs } from '../../../../../support/runs.ts';
import { type Draw, drawFrom } from '../../../../checkers/linearizability/histories.ts';
import {
  checkStore,
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  historyOf,
  type PersistedEntry,
  type WatchRecord,
} from '../plain_history.ts';
import { mutate } from './mutate.ts';
import { hasStoreOrder } from './naive_store.ts';
import { realStoreHistory, type StoreShape } from './real_store.ts';
import { TinyEtcd } from './tiny_etcd.ts';

class LoggingEtcd extends TinyEtcd {
  readonly log: PersistedEntry[] = [];

  override apply(request: EtcdRequest): EtcdResponse {
    const before = this.revision;
    const response = super.apply(request);
    this.log.push({ request, ...(this.revision > before && { revision: this.revision }) });
    return response;
  }
}

const mix = { clients: 4, keys: 2, values: 0, puts: 20, gets: 10, swaps: 10, deletes: 15, rich: true };

function record(shape: StoreShape, draw: Draw) {
  const store = new LoggingEtcd();
  store.events = [];
  return { operations: realStoreHistory(shape, draw, store), store };
}

const withoutRevisions = (log: readonly PersistedEntry[]) => log.map(({ request }) => ({ request }));

/** The true log, and logs with missing, repeated, uncommitted, reordered and misnumbered entries. */
function logsOf(log: readonly PersistedEntry[], operations: readonly EtcdOperation[], draw: Draw) {
  const invented = operations.map((_, at) => ({
    request: (operations[draw(operations.length)] as EtcdOperation).input,
    revision: at + draw(3),
  }));
  return [log, log.toReversed(), log.filter(() => draw(2) === 0), invented, [...invented, ...log]].flatMap(
    (each) => [each, withoutRevisions(each)],
  );
}

describe('a right or wrong commit order', { tags: 'slow' }, () => {
  const seeds = fc.noBias(fc.integer({ min: 1, max: 2 ** 30 }));
  const numRuns = runs(150, 10_000);

  it('gives the verdict of a brute-force search', async () => {
    const seen = { linearizable: 0, violation: 0, reordered: 0 };
    const property = fc.property(seeds, (seed) => {
      const draw = drawFrom(seed);
      const shape = { ...mix, operations: 6, unknownPer1000: 450, values: draw(3), leases: draw(2) === 0 };
      const { operations: real, store } = record(shape, draw);
      const operations = draw(3) === 0 ? real : mutate(mutate(mutate(real, draw), draw), draw);
      const expected = hasStoreOrder(operations) ? 'linearizable' : 'violation';
      const orders = logsOf(store.log, operations, draw).map((persisted) => {
        const { verdict, order } = checkStore({ operations, watches: [], persisted }, { stepsMax: 100_000 });
        expect(verdict).toBe(expected);
        return order().join();
      });
      const observed = store.log.map((entry) => ({ ...entry, isObserved: true }));
      const bound = checkStore({ operations: real, watches: [], persisted: observed }, { stepsMax: 100_000 });
      expect(bound.verdict, 'the true log as the only order').toBe('linearizable');
      seen[expected]++;
      if (new Set(orders).size > 1) seen.reordered++;
    });
    await fc.assert(property, { numRuns });
    for (const count of Object.values(seen)) expect(count).toBeGreaterThan(numRuns / 50);
  });

  it('gives the same verdict on a watch, which may have lost an event', async () => {
    let violated = 0;
    const property = fc.property(seeds, fc.boolean(), (seed, isLossy) => {
      const draw = drawFrom(seed);
      const { operations, store } = record({ ...mix, operations: 12, unknownPer1000: 400 }, draw);
      const all = (store.events ?? []).filter(({ key }) => key === 'k0');
      const events = isLossy && all.length > 1 ? all.toSpliced(draw(all.length - 1), 1) : all;
      const response = { kind: 'events', revision: store.revision, ns: 1e12, sequence: 0, events } as const;
      const watch: WatchRecord = {
        id: 1,
        request: { key: 'k0', startRevision: 1 },
        callNs: 0,
        callSequence: 0,
        responses: events.length === 0 ? [] : [response],
      };
      const passes = (persisted: readonly PersistedEntry[]): boolean =>
        checkEtcd(historyOf({ operations, watches: [watch], persisted }), { stepsMax: 100_000 }).checks.every(
          ({ status }) => status === 'passed',
        );
      const expected = !isLossy || passes([]);
      for (const log of logsOf(store.log, operations, draw)) expect(passes(log)).toBe(expected);
      if (!expected) violated++;
    });
    await fc.assert(property, { numRuns: numRuns / 2 });
    expect(violated).toBeGreaterThan(numRuns / 50);
  });
});

it(
  'the commit order decides a history in which most responses are lost, with or without its revisions',
  { tags: 'slow' },
  () => {
    const { operations, store } = record(
      { ...mix, keys: 8, operations: 1000, unknownPer1000: 800 },
      drawFrom(1),
    );
    const verdicts = [store.log, withoutRevisions(store.log), []].map(
      (persisted) => checkStore({ operations, watches: [], persisted }, { stepsMax: 3000 }).verdict,
    );
    expect(verdicts).toEqual(['linearizable', 'linearizable', 'unknown']);
  },
);

/** Builds a history of operations that follow each other. Those without a response stay open. */
function sequential(...calls: readonly (readonly [EtcdRequest, EtcdResponse?])[]): EtcdOperation[] {
  return calls.map(([input, output], id) => ({
    id,
    process: id,
    input,
    callNs: id * 1e10,
    callSequence: 0,
    returnNs: id * 1e10 + 1,
    returnSequence: 0,
    outcome: output === undefined ? { status: 'unknown' } : { status: 'ok', output },
  }));
}

const put = (key: string) => ({ kind: 'put', key, value: 'v' }) as const;

it.each(['version', 'create', 'mod'] as const)('an entry matches a txn that compares %s with 0', (target) => {
  const compares = [{ target, result: 'equal', key: 'a', operand: 0 }] as const;
  const requests = [{ kind: 'txn', compares, success: [put('a')], failure: [] }, put('b')] as const;
  const operations = sequential([requests[0]], [requests[1]], [put('c'), { kind: 'put', revision: 3 }]);
  const orders = requests.map((request) =>
    checkStore({ operations, watches: [], persisted: [{ request, revision: 2 }] }, { stepsMax: 10 }).order(),
  );
  expect(orders).toEqual([
    [0, 2],
    [1, 2],
  ]);
});

it('an entry cannot use a lease that had ended, even if the lease is granted again later', () => {
  const grant = { kind: 'leaseGrant', lease: '7', ttl: 1 } as const;
  const request = { ...put('a'), lease: '7' };
  const operations = sequential(
    [grant, { kind: 'leaseGrant', lease: '7', revision: 1 }],
    [request, { kind: 'error', error: 'leaseNotFound' }],
    [request],
    [put('b'), { kind: 'put', revision: 3 }],
    [grant, { kind: 'leaseGrant', lease: '7', revision: 3 }],
  );
  const persisted = [{ request, revision: 2 }];
  expect(checkStore({ operations, watches: [], persisted }, { stepsMax: 1000 }).verdict).toBe('violation');
});
