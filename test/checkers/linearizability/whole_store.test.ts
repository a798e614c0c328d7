import {
  type EtcdOperation,
  type EtcdResponse,
  checkStore,
  checkWholeStore,
  isCheckedByValues,
} from '../plain_history.ts';
import { describe, expect, it } from 'vitest';
import { runs } from '../../runs.ts';
import { describeSensitivity } from '../mutants.ts';
import { expectSame } from '../objects/definition.ts';
import { mutate } from '../store/mutate.ts';
import { hasStoreOrder } from '../store/naive_store.ts';
import { realStoreHistory } from '../store/real_store.ts';
import { storeAnomalies } from '../store/store_anomalies.ts';
import { type Draw, drawFrom } from './histories.ts';

const histories = runs(150, 2000);

/** Strips all revisions from a response. */
function silent(output: EtcdResponse): EtcdResponse {
  const { revision: _, ...rest } = output;
  const bare = <Each extends object>(pair: Each): Each => {
    const {
      modRevision: _mod,
      createRevision: _create,
      lease: _lease,
      ...left
    } = pair as Each & {
      modRevision?: number;
      createRevision?: number;
      lease?: string;
    };
    return left as unknown as Each;
  };
  if (rest.kind === 'range') return { ...rest, kvs: rest.kvs.map(bare) };
  if (rest.kind === 'txn') return { ...rest, results: rest.results.map(silent) };
  if (rest.kind === 'put' && rest.prevKv) return { ...rest, prevKv: bare(rest.prevKv) };
  if (rest.kind === 'deleteRange' && rest.prevKvs !== undefined)
    return { ...rest, prevKvs: rest.prevKvs.map(bare) };
  return rest;
}

function history(draw: Draw, operations: number): EtcdOperation[] {
  const shape = {
    operations,
    clients: 1 + draw(4),
    keys: 1 + draw(4),
    unknownPer1000: draw(2) * 150,
    values: draw(3),
    puts: 30,
    gets: 20,
    swaps: 0,
    deletes: 15,
    rich: true,
  };
  const all = realStoreHistory(shape, draw).filter(({ input }) => isCheckedByValues(input));
  return all.length > 0 ? all : history(draw, operations);
}

const without = (operations: readonly EtcdOperation[]): EtcdOperation[] =>
  operations.map((each) =>
    each.outcome.status === 'ok'
      ? { ...each, outcome: { status: 'ok', output: silent(each.outcome.output) } }
      : each,
  );

describe('the whole store by values', () => {
  it('accepts what the revision check accepts', { tags: 'slow' }, () => {
    let accepted = 0;
    for (let seed = 1; seed <= histories; seed++) {
      const real = history(drawFrom(seed), 3 + (seed % 10));
      const { verdict } = checkStore({ operations: real, watches: [] }, { stepsMax: 10_000 });
      if (verdict !== 'linearizable') continue;
      accepted++;
      expect(checkWholeStore(without(real), { stepsMax: 100_000 })?.verdict, `seed ${seed}`).toBe(verdict);
    }
    expect(accepted).toBeGreaterThan(histories / 2);
  });

  it('agrees with the definition', () => {
    expectSame(histories, (draw) => {
      const real = history(draw, 3 + draw(5));
      const stripped = without(draw(2) === 0 ? real : mutate(mutate(real, draw), draw));
      const verdict = checkWholeStore(stripped, { stepsMax: 100_000 })?.verdict;
      expect(verdict).toMatch(/linearizable|violation/);
      return [stripped, hasStoreOrder(stripped, silent), verdict === 'linearizable'];
    });
  });

  it('explains a txn that saw half of another', () => {
    const at = (id: number, input: EtcdOperation['input'], output: EtcdResponse): EtcdOperation => ({
      id,
      process: id,
      input,
      callNs: 10 * id,
      callSequence: 0,
      returnNs: 10 * id + 5,
      returnSequence: 0,
      outcome: { status: 'ok', output },
    });
    const both: EtcdOperation['input'] = {
      kind: 'txn',
      compares: [],
      success: [
        { kind: 'put', key: 'a', value: '1' },
        { kind: 'put', key: 'b', value: '1' },
      ],
      failure: [],
    };
    const half = [
      at(1, both, { kind: 'txn', succeeded: true, results: [{ kind: 'put' }, { kind: 'put' }] }),
      at(
        2,
        { kind: 'range', key: 'a', rangeEnd: 'c' },
        { kind: 'range', kvs: [{ key: 'a', value: '1' }], count: 1 },
      ),
      at(3, { kind: 'put', key: 'z', value: '1' }, { kind: 'put' }),
    ];
    const report = checkWholeStore(half, { stepsMax: 1000 });
    expect(report?.verdict).toBe('violation');
    expect(report?.explanations[0]?.culprit).toBe(2);
    // The key z is checked independently of a and b, so the violation does not affect it.
    expect(report?.linearizations.map(({ key }) => key)).toEqual(['a, b', 'z']);
    const lease: EtcdOperation = at(
      4,
      { kind: 'leaseGrant', lease: '1' },
      { kind: 'leaseGrant', lease: '1' },
    );
    expect(checkWholeStore([...half, lease], { stepsMax: 1000 })).toBeNull();
  });
});

const corrupt =
  (name: string) =>
  (real: readonly EtcdOperation[], pick: number): readonly EtcdOperation[] | null =>
    storeAnomalies[name]?.(real, drawFrom(pick)) ?? null;

describeSensitivity<readonly EtcdOperation[], string>('the history of values that one client receives', {
  numRuns: 8,
  truth: (size, seed) => {
    const shape = { operations: 4 * size, clients: 1, keys: 2, unknownPer1000: 0, values: 0, rich: false };
    return realStoreHistory({ ...shape, puts: 40, gets: 40, swaps: 0, deletes: 20 }, drawFrom(seed));
  },
  check: (real) =>
    (checkWholeStore(without(real), { stepsMax: 100_000 })?.violations ?? []).map(({ id }) => id),
  mutants: {
    'history/linearizability': [
      corrupt('phantom'),
      corrupt('lostWrite'),
      corrupt('staleRead'),
      corrupt('miscounted'),
    ],
  },
});
