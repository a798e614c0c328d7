import { expect, it } from 'vitest';
import type { KvInput, KvOperation } from '../../../sim/checkers/history/registers.ts';
import { judgeByCalls, registersOf } from '../../../sim/checkers/linearizability/keys.ts';
import { refute } from '../../../sim/checkers/linearizability/register.ts';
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

it('one pass in the order of the calls finds only orders that are some, and most that there are', () => {
  const histories = runs(400, 40_000);
  const seen = { found: 0, missed: 0, violation: 0 };
  const draw = drawFrom(8);
  for (let i = 0; i < histories; i++) {
    const shape = { operations: 2 + draw(14), clients: 2 + draw(3), keys: 1 + draw(2), values: draw(4) };
    const real = realHistory({ ...shape, unknownPer1000: 0, swaps: draw(30) }, draw);
    const history = draw(2) === 0 ? real : withLie(real, draw);
    const registers = [...(registersOf(history)?.values() ?? [])];
    const report = judgeByCalls(history, { stepsMax: 0 });
    if (report === null) {
      const isRight = registers.every((each) => searchRegister(each, { stepsMax: 1e6 }).order.length > 0);
      seen[isRight ? 'missed' : 'violation']++;
      continue;
    }
    seen.found++;
    registers.forEach((register, at) => {
      const order = (report.linearizations[at]?.operations ?? []).map((id) => register.ids.indexOf(id));
      if (refute(register, order) !== null) expect({ history, order }).toBeNull();
    });
  }
  expect(seen.found).toBeGreaterThan(histories / 2);
  expect(seen.violation).toBeGreaterThan(histories / 10);
  expect(seen.missed).toBeLessThan(histories / 50);
});

it('that pass is enough for few clients on many keys, and leaves alone what it does not look at', () => {
  const shape = { operations: 2000, clients: 5, keys: 100, unknownPer1000: 0, values: 0 };
  const judged = (history: readonly KvOperation[]): string | undefined =>
    judgeByCalls(history, { stepsMax: 0 })?.verdict;
  expect(judged(realHistory(shape, drawFrom(1)))).toBe('linearizable');
  expect(judged(realHistory({ ...shape, operations: 50, revisions: true }, drawFrom(1)))).toBeUndefined();
  // Read from its end, a get finds nothing behind a put that had returned.
  const [put, get] = [0, 1].map((id): KvOperation => ({
    id,
    process: id,
    callNs: 2 * id,
    callSequence: 0,
    returnNs: 2 * id + 1,
    returnSequence: 0,
    input: id === 0 ? { kind: 'put', key: 'x', value: '1' } : { kind: 'get', key: 'x' },
    outcome: { status: 'ok', output: id === 0 ? { kind: 'put' } : { kind: 'get', value: null } },
  })) as [KvOperation, KvOperation];
  expect(judged([get, put])).toBeUndefined();
});
