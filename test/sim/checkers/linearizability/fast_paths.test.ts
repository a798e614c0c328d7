/** Compares the fast paths of the models with the general search, on seeded random histories. */
import { describe, expect, it } from 'vitest';
import type { Operation, TextOperation } from '../../../../sim/checkers/history/operation.ts';
import type { KvOperation } from '../../../../sim/checkers/history/registers.ts';
import { checkLinearizability, kvModelFor } from '../../../../sim/checkers/linearizability/keys.ts';
import { type Model, partsOf } from '../../../../sim/checkers/linearizability/model.ts';
import { checkTextStore, textModel } from '../../../../sim/checkers/linearizability/texts.ts';
import { searchByModel } from '../../../../sim/checkers/linearizability/model_search.ts';
import { growingIdsModel, registerModel } from '../../../../sim/checkers/objects/models.ts';
import { runs } from '../../../support/runs.ts';
import { legalHistory, type SampleObject, sampleObjects } from '../objects/legal_histories.ts';
import { type Draw, drawFrom, realHistory } from './histories.ts';

const pick = <Item>(items: readonly Item[], draw: Draw): Item => items[draw(items.length)] as Item;

interface TextShape {
  readonly operations: number;
  readonly clients: number;
  readonly unknownPer1000: number;
  readonly kinds: readonly ('get' | 'put' | 'append')[];
  readonly value: (id: number) => string;
}

/** Generates a linearizable history of one string. A write that times out takes effect late, or never. */
function textHistory(shape: TextShape, draw: Draw): TextOperation[] {
  const history = Array.from({ length: shape.operations }, (_, id) => {
    const kind = pick(shape.kinds, draw);
    const isLost = draw(1000) < shape.unknownPer1000;
    const [callNs, returnNs] = [10 * id - draw(5 * shape.clients), 10 * id + 1 + draw(5 * shape.clients)];
    const effectNs = isLost ? pick([10 * id, 10 * id + draw(100), Infinity], draw) : 10 * id;
    const input = { kind, key: 'k', value: kind === 'get' ? '' : shape.value(id) };
    return { id, process: id, input, callNs, callSequence: 0, returnNs, returnSequence: 1, effectNs, isLost };
  });
  let text = '';
  return history
    .sort((a, b) => a.effectNs - b.effectNs || a.id - b.id)
    .map(({ isLost, ...operation }): TextOperation => {
      const { kind, value } = operation.input;
      text = kind === 'put' ? value : text + value;
      const output = kind === 'get' ? text : null;
      return { ...operation, outcome: isLost ? { status: 'unknown' } : { status: 'ok', output } };
    })
    .sort((a, b) => a.id - b.id);
}

function smallShape(draw: Draw) {
  return { operations: 2 + draw(12), clients: 1 + draw(5), unknownPer1000: draw(2) * 250 };
}

function smallTexts(draw: Draw): TextOperation[] {
  // Unique strings, unique ones that are prefixes or concatenations of others, and repeated or empty ones.
  const values = [
    (id: number) => `${id};`,
    (id: number) => `,${id.toString(2)}`,
    (id: number) => id.toString(2),
    (id: number) => pick(['', 'a', 'b', `${id};`, `${id};`], draw),
  ];
  const kinds = ['get', 'get', 'put', 'append', 'append'] as const;
  const history = textHistory({ ...smallShape(draw), kinds, value: pick(values, draw) }, draw);
  if (draw(3) > 0) return history;
  const at = draw(history.length);
  if (history[at]?.input.kind !== 'get') return history;
  const output = Array.from({ length: draw(4) }, () => pick(history, draw).input.value).join('');
  return history.with(at, { ...(history[at] as TextOperation), outcome: { status: 'ok', output } });
}

function smallKeys(draw: Draw, deletes: number, comparesRevisions = false): KvOperation[] {
  const mix = { gets: 35, swaps: draw(50), deletes, revisions: true, comparesRevisions };
  return realHistory({ ...smallShape(draw), ...mix, keys: 1, values: draw(2) * 3 }, draw);
}

function asRegisterCall(operation: KvOperation): Operation<unknown, unknown> {
  const { input, outcome } = operation;
  const value = 'value' in input ? input.value : null;
  const call =
    input.kind === 'compareAndSwap' && 'value' in input.expected
      ? { f: 'cas', value: [input.expected.value, value] }
      : { f: input.kind === 'get' ? 'read' : 'write', value };
  if (outcome.status !== 'ok') return { ...operation, input: call };
  const response = outcome.output;
  const output = 'succeeded' in response ? response.succeeded : 'value' in response ? response.value : null;
  return { ...operation, input: call, outcome: { status: 'ok', output } };
}

/** Exchanges the times of two operations, which often makes a history invalid. */
function withTimesExchanged<Each extends Operation<unknown, unknown>>(history: Each[], draw: Draw): Each[] {
  const [a, b] = [draw(history.length), draw(history.length)];
  const moved = (from: number, to: number): Each => {
    const { callNs, callSequence, returnNs, returnSequence } = history[to] as Each;
    return { ...(history[from] as Each), callNs, callSequence, returnNs, returnSequence };
  };
  return history.with(a, moved(a, b)).with(b, moved(b, a));
}

// oxlint-disable-next-line typescript/no-explicit-any
type AnyModel = Model<any, any, any>;

const subjects: [string, (draw: Draw) => [AnyModel, Operation<unknown, unknown>[]]][] = [
  ['strings', (draw) => [textModel, smallTexts(draw)]],
  ['keys', (draw) => [kvModelFor([]), smallKeys(draw, draw(2) * 10)]],
  [
    'keys with compares of revisions',
    (draw) => {
      const history = smallKeys(draw, draw(2) * 10, true);
      return [kvModelFor(history), history];
    },
  ],
  ['registers', (draw) => [registerModel(), smallKeys(draw, 0).map(asRegisterCall)]],
];

it.each(subjects)('the fast path of %s agrees with the general search', { tags: 'slow' }, (_, generate) => {
  const histories = runs(8000, 40_000);
  const seen = { linearizable: 0, violation: 0, unknown: 0, left: 0 };
  const budget = { stepsMax: 10_000_000 };
  for (let seed = 0; seed < histories; seed++) {
    const draw = drawFrom(seed);
    const [model, generated] = generate(draw);
    const history = draw(3) === 0 ? generated : withTimesExchanged(generated, draw);
    const operations = [...partsOf(history, model).values()].flat();
    const fast = model.fast?.(operations, budget)?.verdict;
    seen[fast ?? 'left']++;
    if (fast === undefined) continue;
    const { verdict } = searchByModel(model)(operations, budget);
    if (verdict !== fast) expect({ seed, operations, verdict: fast }).toEqual({ seed, operations, verdict });
  }
  expect(seen.linearizable).toBeGreaterThan(histories / 4);
  expect(seen.violation).toBeGreaterThan(histories / 10);
  expect(seen.unknown).toBe(0);
});

const growingIds: SampleObject = {
  model: growingIdsModel,
  create: () => (serial) => [{ f: 'generate' }, serial],
};

/** Generates an object's history. A third of them repeat values, and most are then damaged. */
function smallObject({ model, create }: SampleObject, draw: Draw): Operation<unknown, unknown>[] {
  const values = pick([3, Infinity, Infinity], draw);
  const repeating: SampleObject['create'] = (own) => {
    const perform = create(own);
    // More pushes than pops make a deep stack.
    const bias = draw(2) * 3;
    const biased =
      model === sampleObjects.stack.model
        ? create((bound) => Math.min(own(bound + bias), bound - 1))
        : perform;
    return (serial) => biased(serial % values);
  };
  const shape = { operations: 2 + draw(12), overlap: draw(6), unknownPer100: draw(2) * 20 };
  const history = legalHistory({ model, create: repeating }, shape, draw).map((each) => ({
    ...each,
    returnNs: each.returnNs ?? each.callNs + 5000,
  }));
  const [at, other] = [draw(history.length), pick(history, draw)];
  const own = history[at] as (typeof history)[number];
  if (
    draw(2) === 0 ||
    own.input.f !== other.input.f ||
    own.outcome.status !== 'ok' ||
    other.outcome.status !== 'ok'
  )
    return draw(4) === 0 ? history : withTimesExchanged(history, draw);
  return history.with(at, { ...own, outcome: other.outcome });
}

const { queue, stack, bag, set, counter } = sampleObjects;

it.each(Object.entries({ queue, stack, bag, set, counter, growingIds }))(
  'the fast path of a %s agrees with the general search',
  { tags: 'slow' },
  (name, object) => {
    const histories = runs(4000, 40_000);
    const seen = { linearizable: 0, violation: 0, unknown: 0, left: 0 };
    const budget = { stepsMax: 10_000_000 };
    const model: AnyModel = object.model;
    for (let seed = 0; seed < histories; seed++) {
      const operations = [...partsOf(smallObject(object, drawFrom(seed)), model).values()].flat();
      const fast = model.fast?.(operations, budget)?.verdict;
      seen[fast ?? 'left']++;
      if (fast === undefined) continue;
      const { verdict } = searchByModel(model)(operations, budget);
      if (verdict !== fast)
        expect({ seed, operations, verdict: fast }).toEqual({ seed, operations, verdict });
    }
    // A counter's fast path finds only violations.
    if (name !== 'counter') expect(seen.linearizable).toBeGreaterThan(histories / 10);
    expect(seen.violation).toBeGreaterThan(histories / 20);
    expect(seen.unknown).toBe(0);
  },
);

it('a stack of 20,000 values passes without a search', { tags: 'slow' }, () => {
  const depth = 20_000;
  const create: SampleObject['create'] = () => (serial) =>
    serial < depth ? [{ f: 'push', value: serial }, null] : [{ f: 'pop' }, 2 * depth - 1 - serial];
  const history = legalHistory(
    { ...stack, create },
    { operations: 2 * depth, overlap: 2, unknownPer100: 0 },
    drawFrom(1),
  );
  expect(stack.model.fast?.(history, { stepsMax: history.length })?.verdict).toBe('linearizable');
});

describe('a key whose 50 clients compare revisions', { tags: 'slow' }, () => {
  const mix = { gets: 45, swaps: 45, deletes: 0, revisions: true, comparesRevisions: true };
  const shape = { operations: 3000, clients: 50, keys: 1, unknownPer1000: 20, values: 0 };
  const history = realHistory({ ...shape, ...mix }, drawFrom(1));
  const budget = { stepsMax: 200 * history.length };

  it('passes', () => {
    expect(checkLinearizability(history, budget).verdict).toBe('linearizable');
  });

  it('fails if a get is stale', () => {
    const gets = history.filter(({ input, outcome }) => input.kind === 'get' && outcome.status === 'ok');
    const last = gets.at(-1) as KvOperation;
    const stale = history.with(history.indexOf(last), {
      ...last,
      outcome: (gets[100] as KvOperation).outcome,
    });
    const [explanation] = checkLinearizability(stale, budget).explanations;
    expect(explanation?.culprit).toBe(last.id);
  });
});

describe('a string with 50 clients and timeouts', { tags: 'slow' }, () => {
  const shape = { operations: 2000, clients: 50, unknownPer1000: 20, value: (id: number) => ` ${id}` };
  const history = textHistory({ ...shape, kinds: ['get', 'get', 'put', 'append', 'append'] }, drawFrom(1));

  it('passes in one step per operation', () => {
    expect(checkTextStore(history, { stepsMax: history.length }).verdict).toBe('linearizable');
  });

  it('fails with the smallest contradiction if a get is stale', () => {
    const [put, get] = [
      history.find(({ input, outcome }) => input.kind === 'put' && outcome.status === 'ok') as TextOperation,
      history.findLast(({ input }) => input.kind === 'get') as TextOperation,
    ];
    const stale = history.with(get.id, { ...get, outcome: { status: 'ok', output: put.input.value } });
    const [explanation] = checkTextStore(stale, { stepsMax: 10_000_000 }).explanations;
    expect(explanation).toMatchObject({ culprit: get.id, smallest: true });
    expect(explanation?.contradiction).toHaveLength(3);
  });
});
