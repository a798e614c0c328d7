import { expect, it } from 'vitest';
import type { KvInput, KvOperation } from '../../../sim/checkers/history/registers.ts';
import { registersOf } from '../../../sim/checkers/linearizability/keys.ts';
import { searchRegister } from '../../../sim/checkers/linearizability/register_search.ts';
import { judgeUniqueWrites } from '../../../sim/checkers/linearizability/unique_writes.ts';
import { runs } from '../../runs.ts';
import { drawFrom, realHistory } from './histories.ts';

/** Another value, or another answer of a compare. */
function withLie(history: readonly KvOperation[], draw: (bound: number) => number): KvOperation[] {
  const at = draw(history.length);
  return history.map((operation, i) => {
    const { outcome } = operation;
    if (i !== at || outcome.status !== 'ok') return operation;
    const { output } = outcome;
    if (output.kind === 'get') {
      const value = `v${draw(history.length)}`;
      return { ...operation, outcome: { status: 'ok', output: { kind: 'get', value } } };
    }
    if (output.kind !== 'compareAndSwap') return operation;
    return { ...operation, outcome: { status: 'ok', output: { ...output, succeeded: !output.succeeded } } };
  });
}

it('a register whose values were each written once is judged without a search, and as the search does', () => {
  const histories = runs(1500, 100_000);
  const seen = { linearizable: 0, violation: 0, unknown: 0, left: 0 };
  const draw = drawFrom(7);
  for (let i = 0; i < histories; i++) {
    const shape = {
      operations: 2 + draw(12),
      clients: 2 + draw(5),
      keys: 1,
      unknownPer1000: draw(2) * 200,
      values: 0,
    };
    const real = realHistory({ ...shape, gets: 40, swaps: draw(50), deletes: 0 }, draw);
    const history = (draw(2) === 0 ? real : withLie(real, draw)).filter(
      ({ input, outcome }) => outcome.status === 'ok' || (input as KvInput).kind !== 'get',
    );
    const [register] = registersOf(history)?.values() ?? [];
    if (register === undefined) continue;
    const found = judgeUniqueWrites(register);
    seen[found?.verdict ?? 'left']++;
    if (found === null) continue;
    const { verdict } = searchRegister(register, { stepsMax: 1_000_000 });
    if (verdict !== found.verdict) expect({ history, verdict: found.verdict }).toEqual({ history, verdict });
  }
  expect(seen.linearizable).toBeGreaterThan(histories / 4);
  expect(seen.violation).toBeGreaterThan(histories / 10);
  expect(seen.left).toBeLessThan(histories / 20);
});
