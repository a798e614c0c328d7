import { checkStore, type EtcdOperation } from '../plain_history.ts';
import { expect } from 'vitest';
import { type Draw, drawFrom } from '../../../../checkers/linearizability/histories.ts';
import { mutate } from './mutate.ts';
import { hasStoreOrder } from './naive_store.ts';
import { realStoreHistory } from './real_store.ts';

/**
 * Compares the store check with a brute-force search on small histories, two thirds of them mutated. With
 * `sorts`, many ranges sort and filter.
 */
export function expectAgreement(
  fromSeed: number,
  toSeed: number,
  sorts = false,
): { linearizable: number; violation: number } {
  const seen = { linearizable: 0, violation: 0 };
  for (let seed = fromSeed; seed <= toSeed; seed++) {
    const draw = drawFrom(seed);
    const shape = {
      operations: 2 + draw(5),
      clients: 1 + draw(4),
      keys: 1 + draw(2),
      unknownPer1000: draw(3) * 200,
      values: draw(3),
      puts: 20 + draw(20),
      gets: 10 + draw(20),
      swaps: draw(20),
      deletes: draw(20),
      rich: draw(3) > 0,
      // Half of the histories favour rare operations.
      ...(draw(2) === 0 ? { puts: 15, gets: 5, swaps: 0, deletes: 5, rich: true } : {}),
      ...(draw(4) === 0 ? { puts: 5, gets: 5, swaps: 0, deletes: 0, rich: true, leases: true } : {}),
      ...(sorts ? { puts: 25, gets: 3, swaps: 2, deletes: 3, keys: 1 + draw(4), rich: true, sorts } : {}),
    };
    let history = realStoreHistory(shape, draw);
    history = history.map((each) => weakened(each, draw));
    const changes = draw(3);
    for (let i = 0; i < changes; i++) history = mutate(history, draw);
    const wanted = hasStoreOrder(history) ? 'linearizable' : 'violation';
    if (changes === 0) expect(wanted, `seed ${seed}: a real order is one`).toBe('linearizable');
    const report = checkStore({ operations: history, watches: [] }, { stepsMax: 100_000 });
    if (report.verdict !== wanted)
      expect.fail(
        `seed ${seed}: expected ${wanted} of\n${history.map((each) => JSON.stringify(each)).join('\n')}`,
      );
    expect(report.violation === null, `seed ${seed}`).toBe(wanted === 'linearizable');
    seen[wanted]++;
  }
  return seen;
}

/** Makes some reads serializable, and strips the revision from some grants. */
function weakened(operation: EtcdOperation, draw: Draw): EtcdOperation {
  const { input, outcome } = operation;
  if (input.kind === 'range' && input.revision === undefined && draw(3) === 0)
    return { ...operation, input: { ...input, serializable: true } };
  if (outcome.status !== 'ok' || outcome.output.kind !== 'leaseGrant' || draw(3) > 0) return operation;
  const { revision: _, ...output } = outcome.output;
  return { ...operation, outcome: { status: 'ok', output } };
}
