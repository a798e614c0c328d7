import { operationOf, checkStore } from '../plain_history.ts';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { checkLinearizability } from '../../../../../../sim/checkers/linearizability/keys.ts';
import * as store from '../../../../../../sim/services/etcd/checkers/store/check.ts';
import { IndexedHistory } from '../../../../../../sim/services/etcd/checkers/store/indexed_history.ts';
import { runs } from '../../../../../support/runs.ts';
import { drawFrom, realHistory } from '../../../../checkers/linearizability/histories.ts';
import { anomalies } from '../../../../checkers/linearizability/anomalies.ts';
import { expectAgreement } from './agreement.ts';
import { realStoreHistory, recordStoreHistory } from './real_store.ts';
import { storeAnomalies } from './store_anomalies.ts';
import { toEtcdOperation } from './from_registers.ts';

const histories = runs(200, 20_000);

describe('small histories of the whole store', () => {
  it('get the verdict of the definition', () => {
    const seen = expectAgreement(1, histories);
    // Both verdicts must be frequent enough for agreement to be meaningful.
    expect(seen.linearizable).toBeGreaterThan(histories / 20);
    expect(seen.violation).toBeGreaterThan(histories / 20);
  });

  it('get the verdict of the definition with sorted and filtered ranges', () => {
    const count = runs(100, 20_000);
    const seen = expectAgreement(1, count, true);
    expect(seen.linearizable).toBeGreaterThan(count / 20);
    expect(seen.violation).toBeGreaterThan(count / 20);
  });
});

const shape = {
  operations: 3000,
  clients: 10,
  keys: 8,
  unknownPer1000: 20,
  values: 0,
  puts: 25,
  gets: 30,
  swaps: 10,
  deletes: 5,
  rich: true,
};

describe('histories generated from a real order', () => {
  it('are accepted, with leases, compactions, ranges and lost responses', () => {
    for (let seed = 1; seed <= runs(2, 10); seed++) {
      const operations = realStoreHistory(shape, drawFrom(seed));
      const report = checkStore({ operations, watches: [] }, { stepsMax: 200_000 });
      expect(report.verdict, `seed ${seed}: ${report.violation?.message}`).toBe('linearizable');
    }
  });

  it.each(Object.keys(storeAnomalies))('are rejected with one injected anomaly: %s', async (name) => {
    const tries = runs(3, 100);
    let injected = 0;
    const property = fc.property(
      fc.integer({ min: 1, max: 2 ** 30 }),
      fc.integer({ min: 1, max: 10 }),
      (seed, clients) => {
        const draw = drawFrom(seed);
        const real = realStoreHistory({ ...shape, operations: 600, clients, unknownPer1000: 0 }, draw);
        const operations = storeAnomalies[name]?.(real, draw) ?? null;
        if (operations === null) return;
        injected++;
        const { verdict, violation } = checkStore({ operations, watches: [] }, { stepsMax: 200_000 });
        expect(verdict).toBe('violation');
        expect(violation?.message).not.toBe('');
        expect(violation?.contradiction.length).toBeGreaterThan(0);
      },
    );
    await fc.assert(property, { numRuns: tries });
    expect(injected).toBeGreaterThan(tries / 4);
  });
});

describe('revisions that no response claims', () => {
  it.each([
    [5, 1],
    [20, 10],
    [50, 100],
  ])('are filled almost without a search: %i clients, %i keys', (clients, keys) => {
    for (let seed = 1; seed <= 3; seed++) {
      const size = {
        ...shape,
        operations: 6000,
        clients,
        keys,
        unknownPer1000: 50,
        puts: 35,
        gets: 45,
        rich: false,
      };
      const operations = realStoreHistory(size, drawFrom(seed));
      const report = checkStore({ operations, watches: [] }, { stepsMax: 2000 });
      expect(report.verdict, `seed ${seed}: ${report.violation?.message}`).toBe('linearizable');
    }
  });

  const sizes = [
    [7, 10_000, 100],
    [7, 80_000, 100],
    [2, 40_000, 40_000],
  ] as const;
  it.each(sizes.slice(0, runs(1, sizes.length)))(
    'take about one step each: seed %i, %i operations, %i keys',
    (seed, operations, keys) => {
      const size = { ...shape, operations, clients: 50, keys, unknownPer1000: 50, rich: false };
      const indexed = new IndexedHistory(false);
      recordStoreHistory({ ...size, puts: 35, gets: 45 }, drawFrom(seed), (operation) =>
        indexed.add(operationOf(operation)),
      );
      const { verdict, steps } = store.checkStore(
        { operations: indexed.operations, watches: [] },
        { stepsMax: 1_000_000 },
      );
      expect(verdict).toBe('linearizable');
      expect(steps / (indexed.lastRevision - 1 - indexed.writes)).toBeLessThan(2);
    },
  );

  it('are mostly filled without the commit order, even if a fifth of the operations have no response', () => {
    const size = { ...shape, operations: 4000, clients: 50, keys: 100, unknownPer1000: 200, rich: false };
    const verdicts = Array.from({ length: 20 }, (_, at) => {
      const operations = realStoreHistory({ ...size, puts: 35, gets: 45 }, drawFrom(101 + at));
      return checkStore({ operations, watches: [] }, { stepsMax: 10_000 }).verdict;
    });
    expect(verdicts).not.toContain('violation');
    expect(verdicts.filter((each) => each === 'unknown').length).toBeLessThanOrEqual(3);
  });
});

describe('histories of single keys with revisions', () => {
  it('get the same verdict by values and by revisions', () => {
    const seen = { linearizable: 0, violation: 0 };
    for (let seed = 1; seed <= 60; seed++) {
      const draw = drawFrom(seed);
      const size = {
        operations: 200,
        clients: 5,
        keys: 3,
        unknownPer1000: draw(3) * 20,
        values: 0,
        revisions: true,
      };
      const real = realHistory(size, draw);
      const inject = Object.values(anomalies)[draw(10)];
      const history = inject === undefined ? real : (inject(real, draw) ?? real);
      const wanted = checkLinearizability(history, { stepsMax: 1_000_000 }).verdict;
      const report = store.checkStore(
        { operations: history.map(toEtcdOperation), watches: [] },
        { stepsMax: 100_000 },
      );
      // Skip histories that the store check cannot handle. The injected reads and writes carry no revisions,
      // so only the per-key check of values applies to them.
      if (report.verdict === 'inapplicable') continue;
      expect(report.verdict, `seed ${seed}`).toBe(wanted);
      seen[wanted as keyof typeof seen]++;
    }
    expect(seen.linearizable).toBeGreaterThan(20);
  });
});
