/**
 * One response of a legal history gets a value that nothing wrote. The explanation must blame that response.
 */
import { describe, expect, it } from 'vitest';
import type { Operation, TransactionStep } from '../../../sim/checkers/history/operation.ts';
import { checkAgainstModel } from '../../../sim/checkers/linearizability/check.ts';
import { checkLinearizability } from '../../../sim/checkers/linearizability/keys.ts';
import { virtualTime } from '../../../sim/checkers/linearizability/report.ts';
import { checkIsolation } from '../../../sim/checkers/transactions/levels.ts';
import type { Violation } from '../../../sim/trace/violation.ts';
import { runs } from '../../support/runs.ts';
import { type Draw, drawFrom, realHistory } from './linearizability/histories.ts';
import { legalHistory, type SampleObject, sampleObjects, withResponse } from './objects/legal_histories.ts';
import { checkStore } from '../services/etcd/checkers/plain_history.ts';
import { realStoreHistory } from '../services/etcd/checkers/store/real_store.ts';
import { recordTransactions } from './transactions/database.ts';

const histories = runs(12, 1000);
const stepsMax = 5_000_000;
const garbage = 987_654;

/**
 * Calls `test` with one seed after another, until it has returned true `histories` times. `test` returns
 * false if the seed's history has no response to change.
 */
function forHistories(test: (draw: Draw, label: string) => boolean): void {
  let tested = 0;
  for (let seed = 1; tested < histories && seed < 3 * histories; seed++)
    if (test(drawFrom(seed), `seed ${seed}`)) tested++;
  expect(tested).toBe(histories);
}

/** Changes one of the responses that `falsify` accepts. */
function injectValue<Input, Output>(
  history: readonly Operation<Input, Output>[],
  falsify: (output: Output) => Output | null,
  draw: Draw,
): { readonly history: Operation<Input, Output>[]; readonly at: number; readonly id: number } | null {
  const choices = history.flatMap((operation, at) => {
    const output = operation.outcome.status === 'ok' ? falsify(operation.outcome.output) : null;
    return output === null
      ? []
      : [{ at, changed: { ...operation, outcome: { status: 'ok' as const, output } } }];
  });
  const choice = choices[draw(Math.max(1, choices.length))];
  if (choice === undefined) return null;
  return { history: history.with(choice.at, choice.changed), at: choice.at, id: choice.changed.id };
}

function expectBlamed(violations: readonly Violation[], id: number, label: string): void {
  expect(violations, label).not.toEqual([]);
  const { operations, message, details } = violations[0] as Violation;
  expect(operations[0], label).toBe(id);
  expect([message, ...details.map((line) => line.message)].join('\n'), label).toContain(String(garbage));
}

function injectInObject(object: SampleObject, operations: number, draw: Draw) {
  const legal = legalHistory(object, { operations, overlap: draw(4), unknownPer100: draw(3) * 2 }, draw);
  const reads = legal.filter(
    ({ input, outcome }) => input.value === undefined && input.f !== 'add' && outcome.status === 'ok',
  );
  const read = reads[draw(Math.max(1, reads.length))];
  if (read?.outcome.status !== 'ok') return null;
  const { output } = read.outcome;
  return {
    id: read.id,
    history: withResponse(legal, read.id, Array.isArray(output) ? [...output, garbage] : garbage),
  };
}

describe('an impossible value is named in the explanation', () => {
  it.each(Object.entries(sampleObjects))('%s', (_name, object: SampleObject) => {
    forHistories((draw, label) => {
      const injected = injectInObject(object, 10 + draw(110), draw);
      if (injected === null) return false;
      const { violations, explanations } = checkAgainstModel(injected.history, object.model, { stepsMax });
      expectBlamed(violations, injected.id, label);
      expect(explanations[0]?.contradiction.length, label).toBeLessThanOrEqual(8);
      return true;
    });
  });

  it('sequential consistency', () => {
    forHistories((draw, label) => {
      const injected = injectInObject(sampleObjects.register, 10 + draw(30), draw);
      if (injected === null) return false;
      const history = injected.history.map((each) => ({ ...each, process: each.id % 3 }));
      const { violations } = checkAgainstModel(history, sampleObjects.register.model, {
        stepsMax,
        isTimeless: true,
      });
      expectBlamed(violations, injected.id, label);
      return true;
    });
  });

  it('keys without revisions', { tags: 'slow' }, () => {
    forHistories((draw, label) => {
      const shape = {
        operations: 10 + draw(190),
        clients: 1 + draw(5),
        keys: 1 + draw(3),
        unknownPer1000: draw(3) * 50,
      };
      const injected = injectValue(
        realHistory({ ...shape, values: draw(2) * 5, gets: 40, swaps: draw(20), deletes: draw(10) }, draw),
        (output) => (output.kind === 'get' ? { ...output, value: String(garbage) } : null),
        draw,
      );
      if (injected === null) return false;
      expectBlamed(checkLinearizability(injected.history, { stepsMax }).violations, injected.id, label);
      return true;
    });
  });

  it("etcd's store", { tags: 'slow' }, () => {
    forHistories((draw, label) => {
      const shape = {
        operations: 10 + draw(190),
        clients: 1 + draw(5),
        keys: 1 + draw(4),
        unknownPer1000: draw(3) * 100,
      };
      const mix = {
        values: draw(2) * 5,
        puts: 30,
        gets: 25,
        swaps: draw(15),
        deletes: draw(15),
        rich: draw(2) === 0,
      };
      const injected = injectValue(
        realStoreHistory({ ...shape, ...mix }, draw),
        (output) => {
          if (output.kind !== 'range') return null;
          const pair = output.kvs.at(-1);
          return pair === undefined
            ? null
            : { ...output, kvs: output.kvs.with(output.kvs.length - 1, { ...pair, value: String(garbage) }) };
        },
        draw,
      );
      if (injected === null) return false;
      const { violation } = checkStore({ operations: injected.history, watches: [] }, { stepsMax });
      expect(violation?.culprit, label).toBe(injected.id);
      expect(violation?.message, label).toContain(String(garbage));
      expect(violation?.contradiction.length, label).toBeLessThanOrEqual(8);
      return true;
    });
  });

  it('transactions', () => {
    forHistories((draw, label) => {
      const isList = draw(2) === 0;
      const shape = {
        transactions: 10 + draw(90),
        clients: 1 + draw(5),
        keys: 1 + draw(4),
        unknownPer100: draw(3) * 5,
      };
      const falsify = (steps: readonly TransactionStep[]): readonly TransactionStep[] | null => {
        const at = steps.findIndex(({ kind }) => kind === 'read');
        const read = steps[at];
        if (read === undefined) return null;
        const value = isList ? [...(Array.isArray(read.value) ? read.value : []), garbage] : garbage;
        return steps.with(at, { kind: 'read', key: read.key, value });
      };
      const legal = recordTransactions({ ...shape, isolation: 'serializable', isList, stepsMax: 4 }, draw);
      const injected = injectValue(legal, falsify, draw);
      if (injected === null) return false;
      expect(checkIsolation(injected.history, virtualTime).anomalies[0], label).toMatchObject({
        name: 'garbage read',
        transactions: [injected.at],
        message: expect.stringContaining(String(garbage)),
      });
      return true;
    });
  });
});
