import { expect, it } from 'vitest';
import type { KvInput, KvOperation } from '../../../../sim/checkers/history/registers.ts';
import { registerOf } from '../../../../sim/checkers/linearizability/keys.ts';
import { searchRegister } from '../../../../sim/checkers/linearizability/register_search.ts';
import { checkUniqueWrites } from '../../../../sim/checkers/linearizability/unique_writes.ts';
import { runs } from '../../../support/runs.ts';
import { drawFrom, realHistory } from './histories.ts';

/** Changes one value, or the result of one compare. */
function withAnomaly(history: readonly KvOperation[], draw: (bound: number) => number): KvOperation[] {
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

it('the unique-writes fast path agrees with the search', { tags: 'slow' }, () => {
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
    const history = (draw(2) === 0 ? real : withAnomaly(real, draw)).filter(
      ({ input, outcome }) => outcome.status === 'ok' || (input as KvInput).kind !== 'get',
    );
    const register = registerOf(history);
    const found = checkUniqueWrites(register);
    seen[found?.verdict ?? 'left']++;
    if (found === null) continue;
    const { verdict } = searchRegister(register, { stepsMax: 1_000_000 });
    if (verdict !== found.verdict) expect({ history, verdict: found.verdict }).toEqual({ history, verdict });
  }
  expect(seen.linearizable).toBeGreaterThan(histories / 4);
  expect(seen.violation).toBeGreaterThan(histories / 10);
  expect(seen.left).toBeLessThan(histories / 20);
});
