import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Operation } from '../../../../sim/checkers/history/operation.ts';
import type { KvInput, KvOperation, KvOutput } from '../../../../sim/checkers/history/registers.ts';
import type { Explanation } from '../../../../sim/checkers/linearizability/explanation.ts';
import {
  checkLinearizability,
  kvModelFor,
  kvWrites,
  registerOf,
} from '../../../../sim/checkers/linearizability/keys.ts';
import { partsOf } from '../../../../sim/checkers/linearizability/model.ts';
import { refute } from '../../../../sim/checkers/linearizability/register.ts';
import { searchRegister } from '../../../../sim/checkers/linearizability/register_search.ts';
import { searchByModel } from '../../../../sim/checkers/linearizability/model_search.ts';
import { runs } from '../../../support/runs.ts';
import { drawFrom, realHistory } from './histories.ts';
import { hasOrder } from './naive.ts';

const histories = runs(800, 25_000);
const stepsMax = 5_000_000;

const value = fc.constantFrom('a', 'b', 'c');
const maybeValue = fc.option(value, { nil: null });

const inputAndOutput: fc.Arbitrary<readonly [KvInput, KvOutput]> = fc
  .tuple(fc.constantFrom('x', 'x', 'y'), fc.nat(9), value, maybeValue, fc.boolean())
  .map(([key, kind, written, other, flag]) => {
    if (kind < 4)
      return [
        { kind: 'get', key },
        { kind: 'get', value: other },
      ] as const;
    if (kind < 7) return [{ kind: 'put', key, value: written }, { kind: 'put' }] as const;
    if (kind < 8)
      return [
        { kind: 'delete', key },
        { kind: 'delete', deleted: flag ? 1 : 0 },
      ] as const;
    return [
      { kind: 'compareAndSwap', key, expected: { value: other }, value: written },
      { kind: 'compareAndSwap', succeeded: flag },
    ] as const;
  });

const status = fc.constantFrom('ok', 'ok', 'ok', 'ok', 'ok', 'unknown', 'fail');

/** Up to six operations whose calls and returns lie in any order, often at the same time. */
const smallHistory: fc.Arbitrary<KvOperation[]> = fc
  .array(fc.tuple(inputAndOutput, status), { minLength: 1, maxLength: 6 })
  .chain((operations) =>
    fc.tuple(
      fc.constant(operations),
      fc.shuffledSubarray(
        operations.flatMap((_, i) => [i, i]),
        { minLength: 2 * operations.length },
      ),
      fc.nat(2),
    ),
  )
  .map(([operations, events, tie]) =>
    operations.map(([[input, output], outcome], i): KvOperation => {
      const [call, end] = [events.indexOf(i), events.lastIndexOf(i)];
      return {
        id: i + 1,
        process: i + 1,
        input,
        callNs: call >> tie,
        callSequence: call,
        returnNs: end >> tie,
        returnSequence: end,
        outcome: outcome === 'ok' ? { status: 'ok', output } : { status: outcome as 'unknown' | 'fail' },
      };
    }),
  );

function byKey(history: readonly KvOperation[]): KvOperation[][] {
  return [...partsOf(history, kvModelFor([])).values()];
}

function checkAsRegister(operations: readonly Operation<KvInput, KvOutput>[]): string {
  const register = registerOf(operations);
  const { verdict, order } = searchRegister(register, { stepsMax });
  if (verdict === 'linearizable') expect(refute(register, order)).toBeNull();
  return verdict;
}

function checkAsModel(operations: readonly KvOperation[]): string {
  const { verdict, order } = searchByModel(kvModelFor(operations))(operations, { stepsMax });
  const register = registerOf(operations);
  if (verdict === 'linearizable') expect(refute(register, order)).toBeNull();
  return verdict;
}

/**
 * Verifies that a violation's explanation is minimal. Its operations must have no valid order, but must have
 * one as soon as the outcome of any one of them is treated as unknown.
 */
function expectTrue(history: readonly KvOperation[], { key, contradiction, culprit }: Explanation): void {
  const holding = (ids: readonly number[]): KvOperation[] =>
    history
      .filter(({ input, outcome }) => input.key === key && outcome.status !== 'fail')
      .map((operation): KvOperation => {
        const { id, input, outcome } = operation;
        const output = outcome.status === 'ok' ? outcome.output : undefined;
        // An operation that certainly changed nothing is marked as failed, which removes it, instead of being
        // given an unknown outcome.
        if (!ids.includes(id) && !kvWrites(input, output))
          return { ...operation, outcome: { status: 'fail' } };
        return ids.includes(id) ? operation : { ...operation, outcome: { status: 'unknown' } };
      });
  expect(contradiction.at(-1)).toBe(culprit);
  expect(hasOrder(holding(contradiction))).toBe(false);
  for (const id of contradiction) {
    if (id !== culprit) expect(hasOrder(holding(contradiction.filter((other) => other !== id)))).toBe(true);
  }
}

describe('small histories of any kind', () => {
  it('get the verdict of the definition from both searches', { tags: 'slow' }, async () => {
    const seen = { linearizable: 0, violation: 0 };
    await fc.assert(
      fc.property(smallHistory, (history) => {
        const wanted = hasOrder(history) ? 'linearizable' : 'violation';
        seen[wanted]++;
        const report = checkLinearizability(history, { stepsMax });
        expect(report.verdict).toBe(wanted);
        const keys = byKey(history);
        const verdicts = (check: (operations: readonly KvOperation[]) => string): string =>
          keys.every((operations) => check(operations) === 'linearizable') ? 'linearizable' : 'violation';
        expect(verdicts(checkAsRegister)).toBe(wanted);
        expect(verdicts(checkAsModel)).toBe(wanted);
        for (const explanation of report.explanations) expectTrue(history, explanation);
      }),
      { numRuns: histories },
    );
    // Both verdicts must be frequent enough for agreement to be meaningful.
    expect(seen.linearizable).toBeGreaterThan(histories / 20);
    expect(seen.violation).toBeGreaterThan(histories / 20);
  });
});

describe('longer histories with few values, some with a wrong response', () => {
  it('get the same verdict from both searches', { tags: 'slow' }, () => {
    const seen = { linearizable: 0, violation: 0, unknown: 0 };
    for (let seed = 1; seed <= histories / 4; seed++) {
      const draw = drawFrom(seed);
      const shape = {
        operations: 10 + draw(20),
        clients: 2 + draw(9),
        keys: 1,
        unknownPer1000: draw(2) * 200,
        values: draw(4),
        swaps: draw(30),
        deletes: draw(20),
      };
      const history = withWrongResponses(realHistory(shape, draw), draw(3), draw);
      for (const operations of byKey(history)) {
        const verdict = checkAsModel(operations);
        seen[verdict as keyof typeof seen]++;
        if (verdict !== 'unknown') expect(checkAsRegister(operations), `seed ${seed}`).toBe(verdict);
      }
    }
    expect(seen.linearizable).toBeGreaterThan(histories / 20);
    expect(seen.violation).toBeGreaterThan(histories / 40);
  });
});

function withWrongResponses(
  history: KvOperation[],
  count: number,
  draw: (bound: number) => number,
): KvOperation[] {
  const out = [...history];
  for (let i = 0; i < count; i++) {
    const at = draw(out.length);
    const operation = out[at] as KvOperation;
    if (operation.outcome.status !== 'ok') continue;
    const { output } = operation.outcome;
    const wrong: KvOutput =
      output.kind === 'get'
        ? { kind: 'get', value: draw(4) === 0 ? null : `v${draw(4)}` }
        : output.kind === 'delete'
          ? { kind: 'delete', deleted: 1 - output.deleted }
          : output.kind === 'compareAndSwap'
            ? { kind: 'compareAndSwap', succeeded: !output.succeeded }
            : output;
    out[at] = { ...operation, outcome: { status: 'ok', output: wrong } };
  }
  return out;
}

describe('many clients on one register with repeated values', () => {
  const crowd = { operations: 3000, keys: 1, clients: 50, deletes: 0 };

  it.each([
    [100, 0, 100_000],
    [20, 20, 400_000],
  ])(
    'are decided in few steps: %i values, %i of 1000 without a response',
    { tags: 'slow' },
    (values, unknownPer1000, steps) => {
      const history = realHistory({ ...crowd, values, unknownPer1000 }, drawFrom(1));
      expect(checkLinearizability(history, { stepsMax: steps }).verdict).toBe('linearizable');
    },
  );

  it('get the right verdict when the search backtracks', { tags: 'slow' }, () => {
    for (let seed = 1; seed <= histories / 16; seed++) {
      const draw = drawFrom(seed);
      const size = { operations: 50 + draw(250), clients: 4 + draw(12), unknownPer1000: draw(3) * 30 };
      const history = realHistory({ ...size, keys: 1, values: 2 + draw(20) }, draw);
      expect(checkAsRegister(history), `seed ${seed}`).toBe('linearizable');
    }
  });

  it('blame the mutated operation, even if the search was long', { tags: 'long' }, () => {
    const history = realHistory({ ...crowd, values: 20, unknownPer1000: 0 }, drawFrom(1));
    const target = history.find(({ id, input }) => id > 2000 && input.kind === 'get') as KvOperation;
    const outcome = { status: 'ok', output: { kind: 'get', value: 'unheard of' } } as const;
    const mutated = history.with(history.indexOf(target), { ...target, outcome });
    const [explanation] = checkLinearizability(mutated, { stepsMax: 50_000_000 }).explanations;
    expect(explanation?.contradiction).toEqual([target.id]);
  });
});
