import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { KvOperation } from '../../../../sim/checkers/history/registers.ts';
import { checkLinearizability } from '../../../../sim/checkers/linearizability/keys.ts';
import { runs } from '../../../support/runs.ts';
import { drawFrom, type HistoryShape, realHistory } from './histories.ts';
import { anomalies } from './anomalies.ts';

const histories = runs(40, 1000);
const stepsMax = 5_000_000;

function shapeOf(seed: number): HistoryShape {
  const draw = drawFrom(seed ^ 0x5eed);
  return {
    operations: 20 + draw(200),
    clients: 1 + draw(12),
    keys: 1 + draw(4),
    unknownPer1000: draw(3) * 50,
    values: 0,
    revisions: draw(2) === 0,
  };
}

describe('histories generated from a real order', () => {
  it('are accepted, with a linearization that contains every completed operation', () => {
    for (let seed = 1; seed <= histories; seed++) {
      const history = realHistory(shapeOf(seed), drawFrom(seed));
      const { verdict, checks, linearizations } = checkLinearizability(history, { stepsMax });
      expect(verdict, `seed ${seed}`).toBe('linearizable');
      expect(checks.map(({ status }) => status)).toEqual(['passed', 'passed']);
      const ordered = new Set(linearizations.flatMap(({ operations }) => operations));
      const left = history.filter(({ id, outcome }) => outcome.status === 'ok' && !ordered.has(id));
      expect(left).toEqual([]);
    }
  });

  it('are accepted with few distinct values', () => {
    for (let seed = 1; seed <= histories; seed++) {
      const shape = { ...shapeOf(seed), values: 3, clients: 4 };
      const { verdict } = checkLinearizability(realHistory(shape, drawFrom(seed)), { stepsMax });
      expect(verdict, `seed ${seed}`).toBe('linearizable');
    }
  });

  it('of 50 clients on one key with repeated values are decided', () => {
    const shape = { operations: 300, clients: 50, keys: 1, unknownPer1000: 0, values: 20, deletes: 0 };
    const history = realHistory(shape, drawFrom(3));
    const budget = { stepsMax: 50_000_000 };
    expect(checkLinearizability(history, budget).verdict).toBe('linearizable');
    // No operation deletes the key.
    const last = history.findLast(({ input }) => input.kind === 'get') as KvOperation;
    const outcome = { status: 'ok', output: { kind: 'get', value: null } } as const;
    const mutated = history.map((operation) => (operation === last ? { ...operation, outcome } : operation));
    expect(checkLinearizability(mutated, budget).verdict).toBe('violation');
  });

  it.each(Object.entries(anomalies))('are rejected with one %s', async (name, inject) => {
    let injected = 0;
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 1_000_000 }), (seed) => {
        const draw = drawFrom(seed);
        const mutated = inject(realHistory({ ...shapeOf(seed), revisions: false }, draw), draw);
        if (mutated === null) return;
        injected++;
        const { verdict, violations } = checkLinearizability(mutated, { stepsMax });
        expect(verdict, name).toBe('violation');
        expect(violations[0]?.message).toMatch(/by client \d+/);
      }),
      { numRuns: histories },
    );
    expect(injected).toBeGreaterThan(histories / 2);
  });
});
