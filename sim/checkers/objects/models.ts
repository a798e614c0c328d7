/**
 * The objects that people test: registers, sets, locks, queues, stacks, counters, accounts, ids. Each is a model, and `objects` judges by name.
 *
 * A call is a function and its argument, as most histories write it (`:f :enqueue, :value 3`); an answer is a value. What a lock gives or a queue
 * holds is plain data and compared as such. Where there is a faster way than the search, the model knows it (collections.ts).
 */
import { compareStrings } from '../../../core/base/bytes.ts';
import type { Call, ObjectOperation } from '../history/operation.ts';
import { type CheckOptions, judgeHistory, type LinearizabilityReport } from '../linearizability/check.ts';
import { anyOf, dataText, impossible, type Model } from '../linearizability/model.ts';
import { Condition, noValue, type Register, RegisterTable } from '../linearizability/register.ts';
import { judgeRegister } from '../linearizability/register_search.ts';
import {
  describeCall,
  judgeBag,
  judgeCounter,
  judgeGrowingIds,
  judgeGrowingSet,
  judgeQueue,
  judgeStack,
  listOf,
  same,
} from './collections.ts';
import { logs } from './logs.ts';
import { tallies } from './tallies.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';

type ObjectModel<State> = Model<State, Call, unknown>;

const readers = new Set(['read', 'contains', 'peek', 'size']);

/** An operation is not in the words of these models. */
class ModelError extends Error {
  override readonly name = 'ModelError';
}

/** What all have in common. */
const object = {
  part: (call: Call): string => {
    if (typeof call.f === 'string') return call.key ?? '';
    throw new ModelError(
      `this model expected a request such as { f: 'write', value: 1 }, got ${dataText(call)}`,
    );
  },
  writes: ({ f }: Call): boolean => !readers.has(f),
  describe: describeCall,
};

// --- registers

/** `read`, `write` of a value, `cas` of [old, new]: answered false if the register held another value. */
export function registerModel(initial: unknown = null): ObjectModel<unknown> {
  return {
    ...object,
    initial,
    step: (held, { f, value }, output) => {
      if (f === 'read') return output === undefined || same(held, output) ? held : impossible;
      if (f === 'write') return value;
      const [old, next] = pairOf(value);
      const isRight = same(held, old) === (output !== false);
      if (!isRight) return impossible;
      return output === false ? held : next;
    },
    describeState: (held) => msg('state/value', 'the value is {value}', { value: dataText(held) }),
    fast: (operations, budget) => {
      const table = new RegisterTable(operations.length, dataText(initial));
      const own = table.register();
      const numberOf = (value: unknown): number => table.valueNumber(own, dataText(value));
      for (const operation of operations) {
        const { input, outcome } = operation;
        const output = outcome.status === 'ok' ? outcome.output : undefined;
        if (input.f === 'write') table.add(own, operation, Condition.any, 0, numberOf(input.value));
        else if (input.f === 'read') {
          const isTold = output !== undefined;
          const value = isTold ? numberOf(output) : 0;
          table.add(own, operation, isTold ? Condition.equal : Condition.any, value, noValue);
        } else {
          const [old, next] = pairOf(input.value).map(numberOf) as [number, number];
          if (output === false) table.add(own, operation, Condition.notEqual, old, noValue);
          else table.add(own, operation, Condition.equal, old, next);
        }
      }
      return judgeRegister(table.finish()[0] as Register, budget);
    },
  };
}

function pairOf(value: unknown): readonly [unknown, unknown] {
  return Array.isArray(value) ? [value[0], value[1]] : [undefined, undefined];
}

/** Several registers that are read and written together: `txn` of [[`r`, key, null], [`w`, key, value], ...], answered with what was read. */
export const multiRegisterModel: ObjectModel<ReadonlyMap<string, unknown>> = {
  ...object,
  initial: new Map(),
  step: (held, { value }, output) => {
    // Most steps that are tried are reads, and copy nothing.
    let next: Map<string, unknown> | undefined;
    for (const [at, each] of listOf(value).entries()) {
      const [f, key, written] = listOf(each);
      if (isWrite(f)) (next ??= new Map(held)).set(dataText(key), written);
      else if (
        output !== undefined &&
        !same((next ?? held).get(dataText(key)) ?? null, listOf(listOf(output)[at])[2] ?? null)
      )
        return impossible;
    }
    return next ?? held;
  },
  key: (held) => {
    let text = '';
    for (const key of [...held.keys()].sort(compareStrings)) text += `${key}=${dataText(held.get(key))} `;
    return text;
  },
  writes: ({ value }) => listOf(value).some((each) => isWrite(listOf(each)[0])),
};

/** `w`, `write`, or the same as keywords. */
function isWrite(verb: unknown): boolean {
  return typeof verb === 'string' && /^:?w/.test(verb);
}

// --- locks

interface LockState {
  readonly holder: string | null;
  readonly holds: number;
  /** The fence of the present holder, null if nobody was told; and the highest so far. */
  readonly fence: number | null;
  readonly highest: number;
}

export interface LockRules {
  /** Only who holds it may release it. */
  readonly owned?: boolean;
  /** How often its holder may take it; once unless told. */
  readonly holdsMax?: number;
}

/** `acquire`, answered with a fence if it has them: each holder gets a higher one than all before; false: somebody held it. `release`. */
export function lockModel({ owned = false, holdsMax = 1 }: LockRules = {}): ObjectModel<LockState> {
  return {
    ...object,
    // Fences may begin at 0.
    initial: { holder: null, holds: 0, fence: null, highest: -1 },
    step: (state, { f, by = '' }, output) => {
      const { holder, holds, fence, highest } = state;
      const isHis = holds > 0 && (!owned || holder === by);
      if (f === 'release') {
        if (output === false) return isHis ? impossible : state;
        if (!isHis) return impossible;
        return holds > 1 ? { ...state, holds: holds - 1 } : { holder: null, holds: 0, fence: null, highest };
      }
      const isFree = holds === 0 || (isHis && owned && holds < holdsMax);
      if (output === false) return isFree ? impossible : state;
      if (!isFree) return impossible;
      const told = typeof output === 'number' ? output : null;
      const next = { holder: owned ? by : null, holds: holds + 1 };
      if (holds === 0) {
        if (told !== null && told <= highest) return impossible;
        return { ...next, fence: told, highest: told ?? highest + 1 };
      }
      // Nobody may have been told of the fence until now.
      const isRight = told === null || (fence === null ? told >= highest : told === fence);
      return isRight ? { ...next, fence: told ?? fence, highest: Math.max(highest, told ?? 0) } : impossible;
    },
    describeState: ({ holder, holds }) =>
      holds === 0
        ? msg('state/lock-free', 'the lock is free')
        : msg('state/lock-held', '{holder} holds the lock', { holder: holder ?? 'somebody' }),
  };
}

/** `acquire` and `release` of one permit, or of `value`; only who has them gives them back. */
export function semaphoreModel(permits: number): ObjectModel<ReadonlyMap<string, number>> {
  return {
    ...object,
    initial: new Map(),
    step: (held, { f, value, by = '' }, output) => {
      const count = typeof value === 'number' ? value : 1;
      const own = held.get(by) ?? 0;
      const taken = [...held.values()].reduce((a, b) => a + b, 0);
      const fits = f === 'acquire' ? taken + count <= permits : own >= count;
      if (output === false) return fits ? impossible : held;
      if (!fits) return impossible;
      const next = new Map(held);
      next.set(by, f === 'acquire' ? own + count : own - count);
      if (next.get(by) === 0) next.delete(by);
      return next;
    },
    describeState: (held) =>
      msg('state/permits', '{taken} of {permits} permits are taken', {
        taken: [...held.values()].reduce((a, b) => a + b, 0),
        permits,
      }),
  };
}

// --- what holds many values

type Held = readonly unknown[];

function heldText(held: Held): StructuredMessage {
  return held.length === 0
    ? msg('state/empty', 'it is empty')
    : msg('state/items', 'it holds {items}', { items: held.map(dataText).join(', ') });
}

/** Whatever is put in comes out again, `pick` says which. Taking from an empty one answers null. */
function collection(puts: string, pick: (held: Held, wanted: unknown) => number): ObjectModel<Held> {
  return {
    ...object,
    initial: [],
    step: (held, { f, value }, output) => {
      if (f === puts) return [...held, value];
      if (output === null) return held.length === 0 ? held : impossible;
      const at = pick(held, output);
      const isRight = at >= 0 && at < held.length && (output === undefined || same(held[at], output));
      if (!isRight) return impossible;
      return f === 'peek' ? held : held.toSpliced(at, 1);
    },
    describeState: heldText,
  };
}

/** `enqueue`, `dequeue`: first in, first out. */
export const queueModel: ObjectModel<Held> = { ...collection('enqueue', () => 0), fast: judgeQueue };
/** `push`, `pop`: last in, first out. */
export const stackModel: ObjectModel<Held> = {
  ...collection('push', (held) => held.length - 1),
  fast: judgeStack,
};

/** `enqueue`, `dequeue`, in any order. */
export const bagModel: ObjectModel<Held> = {
  ...collection('enqueue', (held, wanted) => held.findIndex((each) => same(each, wanted))),
  step: (held, call, output) => {
    if (call.f === 'enqueue') return [...held, call.value];
    if (output === null) return held.length === 0 ? held : impossible;
    // Nobody heard what it took: it may have been any.
    const taken = held.flatMap((each, at) => (output === undefined || same(each, output) ? [at] : []));
    if (taken.length === 0) return impossible;
    if (call.f === 'peek') return held;
    return output === undefined
      ? anyOf(taken.map((at) => held.toSpliced(at, 1)))
      : held.toSpliced(taken[0] as number, 1);
  },
  key: (held) => held.map(dataText).sort(compareStrings).join(),
  fast: judgeBag,
};

/** `add`, `remove`, `contains` of a value; `read` of all. An `add` of what is there, and a `remove` of what is not, may be answered false. */
export const setModel: ObjectModel<ReadonlySet<string>> = {
  ...object,
  initial: new Set(),
  step: (held, { f, value }, output) => {
    const own = dataText(value);
    if (output === false && f !== 'contains') return held.has(own) === (f === 'add') ? held : impossible;
    if (f === 'add') return held.has(own) ? held : new Set(held).add(own);
    if (f === 'remove') return new Set([...held].filter((each) => each !== own));
    if (output === undefined) return held;
    if (f === 'contains') return output === held.has(own) ? held : impossible;
    const shown = new Set(listOf(output).map(dataText));
    return shown.size === held.size && [...shown].every((each) => held.has(each)) ? held : impossible;
  },
  describeState: (held) =>
    held.size === 0
      ? msg('state/set-empty', 'the set is empty')
      : msg('state/set', 'the set holds {items}', { items: [...held].join(', ') }),
  fast: judgeGrowingSet,
};

// --- numbers

export interface CounterRules {
  readonly initial?: number;
  /** It never leaves these: an `add` that would is refused, and answered false. */
  readonly min?: number;
  readonly max?: number;
}

/** `add` of any number, one unless told; `read`. An add may be answered with the count that it made. */
export function counterModel({
  initial = 0,
  min = -Infinity,
  max = Infinity,
}: CounterRules = {}): ObjectModel<number> {
  return {
    ...object,
    initial,
    step: (count, { f, value }, output) => {
      if (f === 'read') return output === undefined || output === count ? count : impossible;
      const next = count + (typeof value === 'number' ? value : 1);
      const fits = next >= min && next <= max;
      if (output === false) return fits ? impossible : count;
      return fits && (typeof output !== 'number' || output === next) ? next : impossible;
    },
    describeState: (count) => msg('state/count', 'the count is {count}', { count }),
    ...(min === -Infinity && max === Infinity ? { fast: judgeCounter(initial) } : {}),
  };
}

/** `transfer` of { from, to, amount }, false if there was not enough; `read` of all balances. */
export function bankModel(balances: ReadonlyMap<unknown, number>): ObjectModel<ReadonlyMap<string, number>> {
  return {
    ...object,
    initial: new Map([...balances].map(([account, balance]) => [dataText(account), balance])),
    step: (held, { f, value }, output) => {
      if (f === 'read') return output === undefined || sameBalances(held, output) ? held : impossible;
      const { from, to, amount } = value as {
        readonly from: unknown;
        readonly to: unknown;
        readonly amount: number;
      };
      const left = (held.get(dataText(from)) ?? 0) - amount;
      if (output === false) return left < 0 ? held : impossible;
      if (left < 0) return impossible;
      const next = new Map(held).set(dataText(from), left);
      return next.set(dataText(to), (next.get(dataText(to)) ?? 0) + amount);
    },
  };
}

function sameBalances(held: ReadonlyMap<string, number>, shown: unknown): boolean {
  const entries = shown instanceof Map ? [...shown] : Object.entries(shown ?? {});
  return (
    entries.length === held.size &&
    entries.every(([account, balance]) => held.get(dataText(account)) === balance)
  );
}

/** `generate`: each id is larger than all that were given before it was asked for. */
export const growingIdsModel: ObjectModel<number> = {
  ...object,
  initial: -Infinity,
  step: (last, _call, output) => {
    if (output === undefined) return impossible;
    return typeof output === 'number' && output > last ? output : impossible;
  },
  describeState: (last) => msg('state/last-id', '{last} had been given', { last }),
  fast: judgeGrowingIds,
};

// --- by name

export type JudgeObject = (
  history: readonly ObjectOperation[],
  options: CheckOptions,
) => LinearizabilityReport;

/** `writer`: its answers count only if they tell more than what was asked, as many clients give that back. */
function judgeAs<State>(model: ObjectModel<State>, writer = ''): JudgeObject {
  return (history, options) => judgeHistory(withoutEchoes(history, writer), model, options);
}

function withoutEchoes(history: readonly ObjectOperation[], writer: string): readonly ObjectOperation[] {
  const isEcho = ({ input: { f, value }, outcome }: ObjectOperation): boolean =>
    f !== writer || outcome.status !== 'ok' || same(outcome.output ?? null, value ?? null);
  if (writer === '' || !history.every(isEcho)) return history;
  return history.map((operation) =>
    operation.input.f === writer && operation.outcome.status === 'ok'
      ? { ...operation, outcome: { status: 'ok', output: undefined } }
      : operation,
  );
}

/** What histories call them. Those of tallies.ts and logs.ts are no linearizable objects. */
export const objects: Readonly<Record<string, JudgeObject>> = {
  'multi-register': judgeAs(multiRegisterModel),
  mutex: judgeAs(lockModel(), 'acquire'),
  'owned-mutex': judgeAs(lockModel({ owned: true }), 'acquire'),
  'reentrant-mutex': judgeAs(lockModel({ owned: true, holdsMax: 2 }), 'acquire'),
  semaphore: judgeAs(semaphoreModel(2)),
  'fifo-queue': judgeAs(queueModel),
  'unordered-queue': judgeAs(bagModel),
  stack: judgeAs(stackModel),
  'linearizable-set': judgeAs(setModel),
  counter: judgeAs(counterModel(), 'add'),
  'growing-ids': judgeAs(growingIdsModel),
  ...tallies,
  ...logs,
};
