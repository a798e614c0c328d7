import { describe, expect, it } from 'vitest';
import type { ObjectOperation } from '../../../../sim/checkers/history/operation.ts';
import { checkAgainstModel } from '../../../../sim/checkers/linearizability/check.ts';
import { compareReturns } from '../../../../sim/checkers/linearizability/explanation.ts';
import { fullModel, isOpen, partsOf } from '../../../../sim/checkers/linearizability/model.ts';
import { windowAfter } from '../../../../sim/checkers/linearizability/window.ts';
import { searchByModel } from '../../../../sim/checkers/linearizability/model_search.ts';
import { runs } from '../../../support/runs.ts';
import {
  legalHistory,
  sampleLock,
  type SampleObject,
  sampleObjects,
  withResponse,
} from '../objects/legal_histories.ts';
import { drawFrom } from './histories.ts';

const stepsMax = 5_000_000;

it.each(Object.entries({ ...sampleObjects, lock: sampleLock }))(
  'no window of a legal history is a counterexample: %s',
  { tags: 'slow' },
  (_name, object: SampleObject) => {
    let windows = 0;
    for (let seed = 1; seed <= runs(15, 100); seed++) {
      const draw = drawFrom(seed);
      const history = legalHistory(
        object,
        { operations: 14, overlap: draw(6), unknownPer100: draw(3) * 10 },
        draw,
      );
      const operations = partsOf(history, object.model).get('') ?? [];
      const partition = {
        key: '',
        operations,
        model: fullModel(object.model),
        checker: searchByModel(object.model),
      };
      const returned = operations.filter((each) => !isOpen(each)).sort(compareReturns);
      for (let cut = 1; cut < returned.length; cut++) {
        const { window } = windowAfter(partition, new Set(returned.slice(0, cut)), stepsMax);
        if (window === null) continue;
        windows++;
        expect(window.checker(window.operations, { stepsMax }).verdict, `seed ${seed}, cut ${cut}`).toBe(
          'linearizable',
        );
      }
    }
    expect(windows).toBeGreaterThan(50);
  },
);

describe('a counterexample in a long history has a few operations', () => {
  const shape = { operations: 600, overlap: 2, unknownPer100: 0 };
  const explain = (history: readonly ObjectOperation[], { model }: SampleObject) => {
    const [explanation] = checkAgainstModel(history, model, { stepsMax }).explanations;
    expect(explanation?.contradiction.length).toBeLessThanOrEqual(4);
    expect(explanation?.smallest).toBe(true);
    return explanation;
  };

  it.each(["a user's register", 'counter'] as const)('a stale read of %s', { tags: 'slow' }, (name) => {
    const object: SampleObject = sampleObjects[name];
    const legal = legalHistory(object, shape, drawFrom(1));
    const reads = legal.filter(({ input }) => input.f === 'read');
    const [old, last] = [reads.at(-10), reads.at(-1)] as [ObjectOperation, ObjectOperation];
    const stale = withResponse(legal, last.id, old.outcome.status === 'ok' ? old.outcome.output : null);
    expect(explain(stale, object)).toMatchObject({ culprit: last.id, summarized: expect.any(Number) });
  });

  it('a lock with two holders, after the state that the earlier operations leave', { tags: 'slow' }, () => {
    const legal = legalHistory(sampleLock, { ...shape, operations: 60, overlap: 0 }, drawFrom(1));
    const explanation = explain(legal.toSpliced(57, 1), sampleLock);
    expect(explanation).toMatchObject({ culprit: 58, summarized: 54, contradiction: [55, 56, 58] });
    expect(
      explanation?.details.find(({ messageId }) => messageId === 'history/summarized')?.fields,
    ).toMatchObject({
      state: { messageId: 'state/lock-free' },
    });
  });

  it('under sequential consistency', () => {
    const { register } = sampleObjects;
    const legal = legalHistory(register, { ...shape, operations: 60 }, drawFrom(1));
    const last = legal.findLast(({ input }) => input.f === 'read') as ObjectOperation;
    const history = withResponse(legal, last.id, null).map((each) => ({ ...each, process: each.id % 2 }));
    const { violations } = checkAgainstModel(history, register.model, { stepsMax, isTimeless: true });
    expect(violations[0]?.operations).toEqual([last.id, expect.any(Number)]);
  });
});
