import { describe, expect, it } from 'vitest';
import { impossible } from '../../../../../../sim/checkers/linearizability/model.ts';
import { searchByModel } from '../../../../../../sim/checkers/linearizability/model_search.ts';
import { emptyV2, v2Model, type V2State } from '../../../../../../sim/services/etcd/checkers/v2/store.ts';
import { drawFrom } from '../../../../checkers/linearizability/histories.ts';
import { realV2History, requestOf } from './real_v2.ts';

function textOf({ index, nodes }: V2State): string {
  return JSON.stringify([index, [...nodes].sort(([a], [b]) => (a < b ? -1 : 1))]);
}

/** Generates states from random requests without responses. Many are reached by several paths. */
function* states(seed: number): Generator<V2State> {
  const draw = drawFrom(seed);
  for (let walk = 0; walk < 300; walk++) {
    let state = emptyV2;
    for (let id = 1; id <= 8; id++) {
      const request = { ...requestOf(draw, id, false), owner: draw(2) };
      const next = v2Model.step(state, request, undefined);
      if (next !== impossible) yield (state = next);
    }
  }
}

describe('states of the v2 store', () => {
  it(
    'have equal keys if they are equal, however they were reached, and are otherwise distinguished',
    { tags: 'slow' },
    () => {
      const known = new Map<string, V2State>();
      let again = 0;
      for (const state of states(1)) {
        const text = textOf(state);
        const other = known.get(text);
        if (other !== undefined && other.nodes !== state.nodes) {
          again++;
          expect(v2Model.key(state)).toBe(v2Model.key(other));
          expect(v2Model.equal?.(state, other)).toBe(true);
        }
        known.set(text, state);
      }
      expect(again).toBeGreaterThan(100);
      const all = [...known.values()];
      expect(all.length).toBeGreaterThan(100);
      expect(new Set(all.map((state) => v2Model.key(state))).size).toBe(all.length);
      for (const a of all.slice(0, 50)) for (const b of all) expect(v2Model.equal?.(a, b)).toBe(a === b);
    },
  );

  it('are distinguished by the search even if all share one key', { tags: 'slow' }, () => {
    const { equal: _, ...exact } = v2Model;
    const byText = searchByModel({ ...exact, key: textOf });
    const byHash = searchByModel({ ...v2Model, key: () => 0 });
    for (let seed = 1; seed <= 10; seed++) {
      const history = realV2History(seed, 60, { unknownPer100: 10, spread: 3 });
      expect(byHash(history, { stepsMax: 100_000 }), `seed ${seed}`).toEqual(
        byText(history, { stepsMax: 100_000 }),
      );
    }
  });
});
