/** Histories with many operations that timed out. */
import { describe, expect, it } from 'vitest';
import { checkRecording } from '../../../../sim/api/checkers.ts';
import type { ObjectCall, Operation } from '../../../../sim/checkers/history/operation.ts';
import { checkAgainstModel } from '../../../../sim/checkers/linearizability/check.ts';
import {
  explainsResponses,
  fullModel,
  impossible,
  type Model,
} from '../../../../sim/checkers/linearizability/model.ts';
import { searchByModel } from '../../../../sim/checkers/linearizability/model_search.ts';
import { textModel } from '../../../../sim/checkers/linearizability/texts.ts';
import { hasUnreachableRead } from '../../../../sim/checkers/objects/counter_sums.ts';
import {
  bagModel,
  counterModel,
  lockModel,
  multiRegisterModel,
  queueModel,
  registerModel,
  setModel,
  stackModel,
} from '../../../../sim/checkers/objects/models.ts';
import { drawFrom } from './histories.ts';

type Draw = (below: number) => number;
// oxlint-disable-next-line typescript/no-explicit-any
type AnyModel = Model<any, any, any>;
type AnyOperation = Operation<unknown, unknown>;

/** An operation from `callNs` to `returnNs`. Without an output, it timed out. */
function operationOf<Input>(
  id: number,
  input: Input,
  callNs: number,
  returnNs: number,
  ...output: unknown[]
): Operation<Input, unknown> {
  const outcome =
    output.length > 0 ? ({ status: 'ok', output: output[0] } as const) : ({ status: 'unknown' } as const);
  return { id, process: id, input, callNs, callSequence: 0, returnNs, returnSequence: 1, outcome };
}

/** Tries every order of every subset of the timeouts, with no memo and no pruning. */
function hasOrder(model: AnyModel, history: readonly AnyOperation[]): boolean {
  const { initial, step } = fullModel(model);
  const extend = (state: unknown, left: readonly AnyOperation[]): boolean => {
    const ends = left.flatMap(({ outcome, returnNs }) => (outcome.status === 'ok' ? (returnNs ?? []) : []));
    if (ends.length === 0) return true;
    return left.some(({ input, outcome, callNs }, at) => {
      if (callNs > Math.min(...ends)) return false;
      const next: unknown = step(state, input, outcome.status === 'ok' ? outcome.output : undefined);
      return next !== impossible && extend(next, left.toSpliced(at, 1));
    });
  };
  return extend(initial, history);
}

const collection = (puts: string, takes: string) => (draw: Draw) =>
  draw(2) === 0 ? [{ f: puts, value: draw(3) }, null] : [{ f: takes }, [null, 0, 1][draw(3)]];

const locking = (draw: Draw): unknown[] => [
  { f: draw(2) === 0 ? 'acquire' : 'release', by: `c${draw(2)}` },
  draw(4) > 0,
];

/** A user's model, of which the search knows nothing. Its operations do not commute. */
const affine: Model<number, { times: number; plus: number } | 'read', number> = {
  initial: 1,
  step: (state, input, output) => {
    if (input !== 'read') return (state * input.times + input.plus) % 7;
    return output === undefined || output === state ? state : impossible;
  },
};

/** Each model with a function that draws a request and a response. */
const models: readonly (readonly [string, AnyModel, (draw: Draw) => unknown[]])[] = [
  [
    'a model of the user',
    affine,
    (draw) => (draw(3) === 0 ? ['read', draw(7)] : [{ times: draw(3), plus: draw(2) }, 0]),
  ],
  [
    'strings',
    textModel,
    (draw) =>
      draw(3) === 0
        ? [{ kind: 'get', key: 'k', value: '' }, ['', 'a', 'ab', 'aa', 'ba', 'aab'][draw(6)]]
        : [{ kind: draw(4) === 0 ? 'put' : 'append', key: 'k', value: ['a', 'b', 'a', ''][draw(4)] }, null],
  ],
  [
    'a register',
    registerModel(0),
    (draw) =>
      [
        [{ f: 'read' }, draw(3)],
        [{ f: 'write', value: draw(3) }, null],
        [{ f: 'cas', value: [draw(3), draw(3)] }, draw(2) === 0],
      ][draw(3)] as unknown[],
  ],
  [
    'transactions',
    multiRegisterModel,
    (draw) => {
      const value = [0, 1].map(() =>
        draw(2) === 0 ? ['w', draw(2), draw(3)] : ['r', draw(2), [null, 0, 1][draw(3)]],
      );
      return [{ f: 'txn', value }, value];
    },
  ],
  [
    'a counter',
    counterModel(),
    (draw) => (draw(3) === 0 ? [{ f: 'read' }, draw(6)] : [{ f: 'add', value: 1 + draw(3) }, null]),
  ],
  [
    'a counter that falls',
    counterModel(),
    (draw) => (draw(3) === 0 ? [{ f: 'read' }, draw(3)] : [{ f: 'add', value: draw(5) - 2 }, null]),
  ],
  ['a lock', lockModel(), locking],
  ['an owned lock', lockModel({ owned: true }), locking],
  ['a queue', queueModel, collection('enqueue', 'dequeue')],
  ['a stack', stackModel, collection('push', 'pop')],
  ['a bag', bagModel, collection('enqueue', 'dequeue')],
  [
    'a set',
    setModel,
    (draw) =>
      draw(5) === 0
        ? [{ f: 'read' }, [0, 1].filter(() => draw(2) === 0)]
        : [{ f: ['add', 'add', 'remove', 'contains'][draw(4)], value: draw(3) }, draw(3) > 0],
  ],
];

it.each(models)('the search agrees with brute force on %s', { tags: 'slow' }, (_name, model, drawCall) => {
  const seen = { linearizable: 0, violation: 0, unknown: 0, withTimeouts: 0 };
  for (let seed = 1; seed <= 600; seed++) {
    const draw = drawFrom(seed);
    const history = Array.from({ length: 5 + draw(4) }, (_, at) => {
      const [input, output] = drawCall(draw);
      return operationOf(at, input, 2 * at, 2 * (at + draw(3)) + 1, ...(draw(8) < at ? [output] : []));
    });
    const { verdict, order } = searchByModel(model)(history, { stepsMax: 1_000_000 });
    expect(verdict, `seed ${seed}`).toBe(hasOrder(model, history) ? 'linearizable' : 'violation');
    expect(explainsResponses(model, history, order), `seed ${seed}`).toBe(true);
    seen[verdict]++;
    if (order.some((at) => history[at]?.outcome.status !== 'ok')) seen.withTimeouts++;
  }
  expect(Math.min(seen.linearizable, seen.violation, seen.withTimeouts)).toBeGreaterThan(20);
});

it('a read is unreachable only if no order of the adds explains it', { tags: 'slow' }, () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 60; seed++) {
    const draw = drawFrom(seed);
    const amounts = Array.from({ length: 10 }, (_, at) => (at === 0 ? -3 : 2 * at + 20));
    const history = amounts.map((value, at) => operationOf<ObjectCall>(at, { f: 'add', value }, at, at + 1));
    for (let at = 10; at < 14; at++) {
      const [input, output] =
        draw(2) === 0 ? [{ f: 'read' }, 6 * (at - 10) + draw(30)] : [{ f: 'add', value: draw(4) }, null];
      history.push(operationOf(at, input, 2 * at, 2 * (at + draw(2)) + 1, output));
    }
    const { verdict } = searchByModel(counterModel())(history, { stepsMax: 10_000_000 });
    seen.add(`${verdict} ${hasUnreachableRead(history, 0)}`);
  }
  expect(seen).toContain('violation true');
  expect(seen).toContain('linearizable false');
  expect(seen).not.toContain('linearizable true');
});

describe('after 24 timeouts', () => {
  const event = (process: number, type: string, f: string, value: string): string =>
    `{:process ${process}, :type :${type}, :f :${f}, :value ${value}}`;

  /** The timeouts, then a write with a concurrent read that misses it, then the `last` reads. */
  function historyOf(
    f: string,
    valueOf: (at: number) => string,
    write: string,
    read: string,
    before: string,
    last: readonly string[],
  ): string {
    const timeouts = Array.from({ length: 24 }, (_, at) =>
      ['invoke', 'info'].map((type) => event(100 + at, type, f, valueOf(at))),
    );
    const reading = (value: string): string[] => [
      event(1, 'invoke', read, read === 'txn' ? value : 'nil'),
      event(1, 'ok', read, value),
    ];
    const events = [event(0, 'invoke', f, write), ...reading(before), event(0, 'ok', f, write)];
    return [...timeouts.flat(), ...events, ...last.flatMap(reading)].join('\n');
  }

  const appends = (...last: string[]): string =>
    historyOf('append', (at) => `"${at % 23},"`, '"a"', 'get', '""', last);
  const adds = (...last: string[]): string =>
    historyOf('add', (at) => `${1000 + 37 * at * at}`, '1', 'read', '0', last);
  const elements = (...last: string[]): string =>
    historyOf('add', (at) => `${at % 23}`, '99', 'read', '#{}', last);
  const transactions = (...last: string[]): string =>
    historyOf(
      'txn',
      (at) => `[[:write :k${at} 1] [:write :y ${at}]]`,
      '[[:write :x 1]]',
      'txn',
      '[[:read :x nil] [:read :y nil]]',
      last,
    );

  it.each([
    ['texts', 'passed', appends()],
    ['texts', 'passed', appends('"7,a0,0,19,"')],
    ['texts', 'failed', appends('"7,"')],
    ['texts', 'failed', appends('"a7,"', '"a"')],
    ['counter', 'passed', adds()],
    ['counter', 'passed', adds('1001', '21574')],
    ['counter', 'failed', adds('90000', '89999')],
    ['counter', 'failed', adds('21574', '21575')],
    ['linearizable-set', 'passed', elements('#{99 3 4 5 6 7 8 9}')],
    ['linearizable-set', 'failed', elements('#{99 3 4}', '#{99 3}')],
    ['multi-register', 'passed', transactions()],
    ['multi-register', 'passed', transactions('[[:read :y 7] [:read :k3 1]]')],
    ['multi-register', 'failed', transactions('[[:read :x nil]]')],
    ['multi-register', 'failed', transactions('[[:read :y 7] [:read :k7 nil]]')],
  ])('the %s model says %s (%#)', (model, verdict, text) => {
    expect(checkRecording(text, { model, stepsMax: 100_000 }).verdict).toBe(verdict);
  });

  const log: Model<string, string | Date, string> = {
    initial: '',
    step: (state, input, output) => {
      if (input !== 'read') return state + (input instanceof Date ? input.getTime() : input);
      return output === state ? state : impossible;
    },
  };
  const verdictOf = (inputOf: (at: number) => string | Date, read: string): string => {
    const timeouts = Array.from({ length: 24 }, (_, at) => operationOf(at, inputOf(at), at, at + 1));
    const history = [...timeouts, operationOf(24, 'w', 30, 33, ''), operationOf(25, 'read', 31, 32, read)];
    return checkAgainstModel(history as Operation<string, string>[], log, { stepsMax: 200_000 }).verdict;
  };

  it("a user's model finds an order with few of them", { tags: 'slow' }, () => {
    expect(verdictOf((at) => `${at},`, '')).toBe('linearizable');
    expect(verdictOf((at) => `${at},`, '21,20,')).toBe('linearizable');
  });

  it("a user's model treats equal ones as one, but only plain data as equal", { tags: 'slow' }, () => {
    expect(verdictOf(() => 'x', 'y')).toBe('violation');
    expect(verdictOf((at) => new Date(at), '23')).toBe('linearizable');
  });
});
