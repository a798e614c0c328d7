import { describe, expect, it } from 'vitest';
import type { ObjectCall, ObjectOperation } from '../../../../sim/checkers/history/operation.ts';
import { dataText, type Model } from '../../../../sim/checkers/linearizability/model.ts';
import { searchByModel } from '../../../../sim/checkers/linearizability/model_search.ts';
import * as models from '../../../../sim/checkers/objects/models.ts';
import { runs } from '../../../support/runs.ts';
import type { Draw } from '../linearizability/histories.ts';
import { expectAgreement, type Sample, type RecordedCall } from './definition.ts';

const budget = { stepsMax: 200_000 };

function operationsOf(history: readonly RecordedCall<ObjectCall, unknown>[]): ObjectOperation[] {
  return history.map(({ input, output, callNs, returnNs }, at) => ({
    id: at + 1,
    process: at,
    input,
    callNs,
    callSequence: 0,
    returnNs,
    returnSequence: 1,
    outcome: output === undefined ? { status: 'unknown' } : { status: 'ok', output },
  }));
}

/** A minimal reference implementation of an object: its responses and the resulting states. */
interface Plain<State> {
  readonly initial: State;
  readonly transitions: (state: State, call: ObjectCall) => readonly (readonly [unknown, State])[];
  readonly calls: (draw: Draw, at: number) => ObjectCall;
  /** Returns a wrong response. Undefined for a call without a result, whose time is mutated instead. */
  readonly corrupt: (draw: Draw, call: ObjectCall) => unknown;
}

const value = (draw: Draw): number => draw(3);
const one = <State>(response: unknown, state: State): readonly (readonly [unknown, State])[] => [
  [response, state],
];
const takesOf =
  (puts: string, takes: string) =>
  (draw: Draw, at: number): ObjectCall =>
    draw(2) === 0 ? { f: puts, value: at } : { f: takes };
const maybe = (draw: Draw, { value: put }: ObjectCall): unknown =>
  put !== undefined ? undefined : draw(4) === 0 ? null : draw(7);
/**
 * Returns the eight numbers after `last`. They stand for "any higher number", and cover every number that the
 * tests can draw.
 */
const above = (last: number): number[] => Array.from({ length: 8 }, (_, n) => last + n + 1);
const holder = (draw: Draw): string => ['a', 'b'][draw(2)] as string;
const lockCalls = (draw: Draw): ObjectCall => ({
  f: draw(2) === 0 ? 'acquire' : 'release',
  by: holder(draw),
});

type AnyPlain = Plain<unknown>;

/** Erases the state type. Each object only handles its own states. */
function of<State>(object: Plain<State>): AnyPlain {
  return object as unknown as AnyPlain;
}

interface Lock {
  readonly holds: readonly string[];
  readonly fences: number;
}

const noLock: Lock = { holds: [], fences: -1 };

function lock(owned: boolean, holdsMax: number, fenced: boolean): Plain<Lock> {
  return {
    initial: noLock,
    transitions: ({ holds, fences }, { f, by = '' }) => {
      const isHis = !owned || holds.includes(by);
      if (f === 'release')
        return holds.length > 0 && isHis
          ? one(null, { holds: holds.slice(1), fences })
          : one(false, { holds, fences });
      const isNew = holds.length === 0;
      if (!isNew && !(owned && isHis && holds.length < holdsMax)) return one(false, { holds, fences });
      if (!fenced) return one(null, { holds: [...holds, by], fences });
      const possible = isNew ? above(fences) : [fences];
      return possible.map((fence) => [fence, { holds: [...holds, by], fences: fence }] as const);
    },
    calls: lockCalls,
    corrupt: (draw, { f }) => (draw(2) === 0 ? false : fenced && f === 'acquire' ? draw(6) : null),
  };
}

const plain: Readonly<Record<string, AnyPlain>> = {
  registerModel: of<unknown>({
    initial: null,
    transitions: (held, { f, value: given }) => {
      if (f === 'read') return one(held, held);
      if (f === 'write') return one(null, given);
      const [old, next] = given as [unknown, unknown];
      return held === old ? one(true, next) : one(false, held);
    },
    calls: (draw) =>
      [{ f: 'read' }, { f: 'write', value: value(draw) }, { f: 'cas', value: [value(draw), value(draw)] }][
        draw(3)
      ] as ObjectCall,
    corrupt: (draw, { f }) =>
      f === 'write' ? undefined : f === 'cas' ? draw(2) === 0 : [null, 0, 1, 2][draw(4)],
  }),
  mutex: of(lock(false, 1, false)),
  ownedMutex: of(lock(true, 1, false)),
  reentrantMutex: of(lock(true, 2, false)),
  fencedMutex: of(lock(true, 2, true)),
  queueModel: of<readonly unknown[]>({
    initial: [],
    transitions: (held, { f, value: given }) =>
      f === 'enqueue' ? one(null, [...held, given]) : one(held[0] ?? null, held.slice(1)),
    calls: takesOf('enqueue', 'dequeue'),
    corrupt: maybe,
  }),
  stackModel: of<readonly unknown[]>({
    initial: [],
    transitions: (held, { f, value: given }) =>
      f === 'push' ? one(null, [...held, given]) : one(held.at(-1) ?? null, held.slice(0, -1)),
    calls: takesOf('push', 'pop'),
    corrupt: maybe,
  }),
  bagModel: of<readonly unknown[]>({
    initial: [],
    transitions: (held, { f, value: given }) => {
      if (f === 'enqueue') return one(null, [...held, given]);
      return held.length === 0
        ? one(null, held)
        : held.map((each, at) => [each, held.toSpliced(at, 1)] as const);
    },
    calls: takesOf('enqueue', 'dequeue'),
    corrupt: maybe,
  }),
  setModel: of<readonly unknown[]>({
    initial: [],
    transitions: (held, { f, value: given }) =>
      f === 'read'
        ? one(held, held)
        : one(
            null,
            [...new Set([...held, given])].sort((a, b) => Number(a) - Number(b)),
          ),
    calls: (draw) => (draw(2) === 0 ? { f: 'read' } : { f: 'add', value: draw(4) }),
    corrupt: (draw, { f }) => (f === 'add' ? undefined : [0, 1, 2, 3].filter(() => draw(2) === 0)),
  }),
  counterModel: of<number>({
    initial: 0,
    transitions: (count, { f, value: by }) =>
      f === 'read' ? one(count, count) : one(null, count + (by as number)),
    calls: (draw) => (draw(2) === 0 ? { f: 'read' } : { f: 'add', value: draw(6) - 2 }),
    corrupt: (draw, { f }) => (f === 'add' ? undefined : draw(8) - 2),
  }),
  boundedCounter: of<number>({
    initial: 0,
    transitions: (count, { f, value: by }) => {
      if (f === 'read') return one(count, count);
      const next = count + (by as number);
      return next < 0 || next > 3 ? one(false, count) : one(null, next);
    },
    calls: (draw) => (draw(2) === 0 ? { f: 'read' } : { f: 'add', value: draw(6) - 2 }),
    corrupt: (draw, { f }) => (f === 'read' ? draw(4) : draw(2) === 0 ? false : null),
  }),
  semaphore: of<readonly string[]>({
    initial: [],
    transitions: (held, { f, by = '' }) => {
      if (f === 'acquire') return held.length < 2 ? one(null, [...held, by]) : one(false, held);
      return held.includes(by) ? one(null, held.toSpliced(held.indexOf(by), 1)) : one(false, held);
    },
    calls: lockCalls,
    corrupt: (draw) => (draw(2) === 0 ? false : null),
  }),
  growingIdsModel: of<number>({
    initial: 0,
    transitions: (last) => above(last).map((id) => [id, id] as const),
    calls: () => ({ f: 'generate' }),
    corrupt: (draw) => 1 + draw(7),
  }),
  multiRegisterModel: of<readonly unknown[]>({
    initial: [null, null],
    transitions: (held, { value: steps }) => {
      const next = [...held];
      const response = (steps as [string, number, unknown][]).map(([f, key, given]) => {
        if (f === 'w') next[key] = given;
        return [f, key, next[key]];
      });
      return one(response, next);
    },
    calls: (draw) => ({
      f: 'txn',
      value: Array.from({ length: 1 + draw(2) }, () =>
        draw(2) === 0 ? ['r', draw(2), null] : ['w', draw(2), value(draw)],
      ),
    }),
    corrupt: (draw, { value: steps }) =>
      (steps as [string, number, unknown][]).map(([f, key, given]) => [f, key, f === 'r' ? draw(3) : given]),
  }),
  bank: of<Readonly<Record<string, number>>>({
    initial: { a: 2, b: 1 },
    transitions: (held, { f, value: transfer }) => {
      if (f === 'read') return one(held, held);
      const { from, to, amount } = transfer as { from: string; to: string; amount: number };
      const left = (held[from] as number) - amount;
      return left < 0
        ? one(false, held)
        : one(null, { ...held, [from]: left, [to]: (held[to] as number) + amount });
    },
    calls: (draw) => {
      const from = holder(draw);
      return draw(2) === 0
        ? { f: 'read' }
        : { f: 'transfer', value: { from, to: from === 'a' ? 'b' : 'a', amount: 1 + draw(2) } };
    },
    corrupt: (draw, { f }) => (f === 'read' ? { a: draw(4), b: draw(4) } : draw(2) === 0 ? false : null),
  }),
};

const checked: Readonly<Record<string, Model<never, ObjectCall, unknown>>> = {
  registerModel: models.registerModel(),
  mutex: models.lockModel(),
  ownedMutex: models.lockModel({ owned: true }),
  reentrantMutex: models.lockModel({ owned: true, holdsMax: 2 }),
  fencedMutex: models.lockModel({ owned: true, holdsMax: 2 }),
  queueModel: models.queueModel,
  stackModel: models.stackModel,
  bagModel: models.bagModel,
  setModel: models.setModel,
  counterModel: models.counterModel(),
  boundedCounter: models.counterModel({ min: 0, max: 3 }),
  semaphore: models.semaphoreModel(2),
  growingIdsModel: models.growingIdsModel,
  multiRegisterModel: models.multiRegisterModel,
  bank: models.bankModel(
    new Map([
      ['a', 2],
      ['b', 1],
    ]),
  ),
} as never;

describe('the search and the fast paths agree with the definition on small histories', () => {
  it.each(Object.keys(plain))('%s', { tags: 'slow' }, (name) => {
    const { initial, transitions, calls, corrupt } = plain[name] as AnyPlain;
    const model = checked[name] as Model<never, ObjectCall, unknown>;
    // Run fewer histories for `growingIdsModel`. The brute-force reference tries eight ids for each lost
    // response, so 100,000 histories would take over a minute.
    const histories = runs(200, name === 'growingIdsModel' ? 30_000 : 100_000);
    const search = searchByModel(model);
    const sample: Sample<unknown, ObjectCall, unknown> = {
      initial,
      transitions,
      inputs: (draw, at) => calls(draw, at),
      corrupt: ({ input }, draw) => {
        const output = corrupt(draw, input);
        return output === undefined ? { callNs: 0, returnNs: 9 } : { output };
      },
    };
    let decided = 0;
    expectAgreement(
      sample,
      (history) => {
        const operations = operationsOf(history).filter(
          ({ input, outcome }) => outcome.status === 'ok' || model.writes?.(input, undefined) !== false,
        );
        const { verdict } = search(operations, budget);
        const fast = model.fast?.(operations, budget) ?? null;
        if (fast !== null) decided++;
        if (fast !== null) expect(fast.verdict, dataText(history)).toBe(verdict);
        return verdict === 'linearizable';
      },
      histories,
    );
    if (model.fast !== undefined) expect(decided).toBeGreaterThan(histories / 20);
  });
});
