import { expect, it } from 'vitest';
import type { KvInput, KvOperation } from '../../../sim/checkers/history/registers.ts';
import { checkInCallOrder, registersOf } from '../../../sim/checkers/linearizability/keys.ts';
import { refute } from '../../../sim/checkers/linearizability/register.ts';
import { searchRegister } from '../../../sim/checkers/linearizability/register_search.ts';
import { checkUniqueWrites } from '../../../sim/checkers/linearizability/unique_writes.ts';
import { runs } from '../../runs.ts';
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
    const [register] = registersOf(history)?.values() ?? [];
    if (register === undefined) continue;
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

it('the call-order pass finds only valid orders, and finds one for most valid histories', () => {
  const histories = runs(400, 40_000);
  const seen = { found: 0, missed: 0, violation: 0 };
  const draw = drawFrom(8);
  for (let i = 0; i < histories; i++) {
    const shape = { operations: 2 + draw(14), clients: 2 + draw(3), keys: 1 + draw(2), values: draw(4) };
    const real = realHistory({ ...shape, unknownPer1000: 0, swaps: draw(30) }, draw);
    const history = draw(2) === 0 ? real : withAnomaly(real, draw);
    const registers = [...(registersOf(history)?.values() ?? [])];
    const report = checkInCallOrder(history, { stepsMax: 0 });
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

it('the call-order pass decides few clients on many keys, and declines what it cannot check', () => {
  const shape = { operations: 2000, clients: 5, keys: 100, unknownPer1000: 0, values: 0 };
  const verdictOf = (history: readonly KvOperation[]): string | undefined =>
    checkInCallOrder(history, { stepsMax: 0 })?.verdict;
  expect(verdictOf(realHistory(shape, drawFrom(1)))).toBe('linearizable');
  expect(verdictOf(realHistory({ ...shape, operations: 50, revisions: true }, drawFrom(1)))).toBeUndefined();
  // A get finds nothing although a put had already returned. The two operations are passed to the checker in
  // reverse order.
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
  expect(verdictOf([get, put])).toBeUndefined();
});
