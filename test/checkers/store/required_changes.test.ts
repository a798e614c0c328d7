import { operationOf, type EtcdOperation, type EtcdRequest, type EtcdResponse } from '../plain_history.ts';
import { describe, expect, it } from 'vitest';
import { RequiredChanges } from '../../../sim/services/etcd/checkers/store/candidate_order.ts';
import { KeyFacts } from '../../../sim/services/etcd/checkers/store/key_facts.ts';
import { ObservedWrites } from '../../../sim/services/etcd/checkers/store/observed_writes.ts';
import { PackedHistory } from '../../../sim/services/etcd/checkers/store/packed_history.ts';
import { Slots } from '../../../sim/services/etcd/checkers/store/slots.ts';
import { drawFrom } from '../linearizability/histories.ts';
import { realStoreHistory } from './real_store.ts';

/**
 * Runs the store checker's preprocessing on a history whose initial revision is 1, so that slot n stands for
 * revision n + 1.
 */
function known(operations: readonly EtcdOperation[]): { plan: PackedHistory; slots: Slots; facts: KeyFacts } {
  const plan = new PackedHistory(operations.length);
  for (const operation of operations) plan.add(operationOf(operation));
  plan.finish([]);
  const slots = new Slots(plan, 1);
  return {
    plan,
    slots,
    facts: new KeyFacts(plan, slots, new ObservedWrites(plan, slots, { watches: [] }, plan.past)),
  };
}

function completed(steps: readonly (readonly [EtcdRequest, EtcdResponse])[]): EtcdOperation[] {
  return steps.map(([input, output], at) => ({
    id: at + 1,
    process: 1,
    input,
    callNs: 10 * at,
    callSequence: 0,
    returnNs: 10 * at + 5,
    returnSequence: 0,
    outcome: { status: 'ok', output },
  }));
}

const put = (revision: number): readonly [EtcdRequest, EtcdResponse] => [
  { kind: 'put', key: 'a', value: `v${revision}` },
  { kind: 'put', revision },
];
const remove = (deleted: number, revision: number): readonly [EtcdRequest, EtcdResponse] => [
  { kind: 'deleteRange', key: 'a' },
  { kind: 'deleteRange', deleted, revision },
];
const get = (
  modRevision: number,
  createRevision: number,
  version: number,
  revision: number,
): readonly [EtcdRequest, EtcdResponse] => {
  const pair = { key: 'a', value: `v${modRevision}`, modRevision, createRevision, version, lease: '0' };
  return [
    { kind: 'range', key: 'a' },
    { kind: 'range', kvs: [pair], count: 1, revision },
  ];
};
const failedSwap = (operand: number, revision: number): readonly [EtcdRequest, EtcdResponse] => [
  {
    kind: 'txn',
    compares: [{ target: 'mod', result: 'equal', key: 'a', operand }],
    success: [{ kind: 'put', key: 'a', value: 'x' }],
    failure: [],
  },
  { kind: 'txn', succeeded: false, results: [], revision },
];

/**
 * Returns whether the checker concludes that key `a` must change at revision 3, which no response accounts
 * for. The first result assumes that `a` exists before that revision, and the second that it does not.
 */
function calls(history: readonly (readonly [EtcdRequest, EtcdResponse])[], spent = 0): [boolean, boolean] {
  const { facts } = known(completed(history));
  const required = (): RequiredChanges => new RequiredChanges(facts, 1);
  const used = new Int32Array(facts.quota.length).fill(spent);
  return [required().isRequired(0, 2, 2, used), required().isRequired(0, 2, 0, used)];
}

describe('a change of a key at an unclaimed revision', () => {
  it('is required if the next observation shows the key present, absent or different', () => {
    expect(calls([put(2), remove(0, 4)])).toEqual([true, false]);
    expect(calls([put(2), remove(1, 5)])).toEqual([false, true]);
    expect(calls([put(2), failedSwap(2, 3)])).toEqual([true, true]);
  });

  it('is not required if the key is overwritten first, or never observed again', () => {
    expect(calls([put(2), put(4), remove(0, 5)])).toEqual([false, false]);
    expect(
      calls([
        put(2),
        [
          { kind: 'put', key: 'b', value: 'v' },
          { kind: 'put', revision: 4 },
        ],
      ]),
    ).toEqual([false, false]);
  });

  it('is required once for each version that no known write explains', () => {
    const history = [put(2), put(4), get(4, 2, 3, 4)];
    expect(calls(history)).toEqual([true, true]);
    expect(calls(history, 1)).toEqual([false, false]);
    expect(calls([put(2), put(4), get(4, 2, 2, 4)])).toEqual([false, false]);
  });

  it('gets the same result in any order of slot queries', { tags: 'slow' }, () => {
    const mix = { values: 0, puts: 35, gets: 30, swaps: 15, deletes: 15, rich: false };
    let called = 0;
    for (let seed = 1; seed <= 5; seed++) {
      const draw = drawFrom(seed);
      const size = { operations: 600, clients: 8, keys: 4, unknownPer1000: 150, ...mix };
      const { plan, slots, facts } = known(realStoreHistory(size, draw));
      const required = new RequiredChanges(facts, plan.table.size);
      const spent = new Int32Array(facts.quota.length);
      for (let n = 0; n < 2000; n++) {
        const [slot, key, mod] = [
          slots.open[draw(slots.open.length)] as number,
          draw(plan.table.size),
          draw(2),
        ];
        const afresh = new RequiredChanges(facts, plan.table.size).isRequired(key, slot, mod, spent);
        expect(required.isRequired(key, slot, mod, spent), `seed ${seed}, slot ${slot}`).toBe(afresh);
        if (afresh) called++;
      }
    }
    expect(called).toBeGreaterThan(1000);
    expect(called).toBeLessThan(9000);
  });
});
