/**
 * Models of common objects: registers, sets, locks, queues, stacks, counters, accounts and id generators.
 * `objects` maps model names to checkers.
 *
 * A call is a function and its argument (`:f :enqueue, :value 3`). Arguments and responses are plain data,
 * compared by value. The fast paths are in collections.ts.
 */
import { compareStrings } from '../../../core/base/bytes.ts';
import type { ObjectCall, ObjectOperation } from '../history/operation.ts';
import {
  type CheckOptions,
  checkAgainstModel,
  type LinearizabilityReport,
} from '../linearizability/check.ts';
import { anyOf, dataText, impossible, type Model } from '../linearizability/model.ts';
import { buildRegister, Condition, noValue } from '../linearizability/register.ts';
import { checkRegister } from '../linearizability/register_search.ts';
import {
  describeCall,
  fastCheckBag,
  fastCheckCounter,
  fastCheckGrowingIds,
  fastCheckGrowingSet,
  fastCheckQueue,
  fastCheckStack,
  isList,
  listOf,
  same,
} from './collections.ts';
import { decimalSum } from './decimal.ts';
import { logs } from './logs.ts';
import { anonymousRules, collectionRules, counterRules, multiRegisterRules, setRules } from './open_rules.ts';
import { tallies } from './tallies.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';

/** A built-in model. Its inputs have the form `{ f, value }`, as in Jepsen. */
export type ObjectModel<State> = Model<State, ObjectCall, unknown>;

const readers = new Set(['read', 'contains', 'peek']);

/** Thrown if an operation is not a call that the model has, or has data that the model would misread. */
export class ModelError extends Error {
  override readonly name = 'ModelError';
}

/** The model functions that all models in this file share. */
const object = {
  part: (call: ObjectCall): string => {
    if (typeof call.f === 'string') return call.key ?? '';
    throw new ModelError(
      `this model expected a request such as { f: 'write', value: 1 }, got ${dataText(call)}`,
    );
  },
  writes: ({ f }: ObjectCall): boolean => !readers.has(f),
  describe: describeCall,
};

/** Returns those functions for a model that rejects any other `f`, which it would take for one of its own. */
function objectWith(name: string, ...functions: readonly string[]): typeof object {
  const part = (call: ObjectCall): string => {
    const key = object.part(call);
    if (functions.includes(call.f)) return key;
    const expected = functions.join(', ').replace(/, (?=\w+$)/, ' or ');
    throw new ModelError(`${name} expected \`f\` to be ${expected}, got ${dataText(call)}`);
  };
  return { ...object, part };
}

/**
 * Returns a call's argument or response if it is a number, or else null. Throws for a number in another form,
 * as a database driver may return it, because ignoring that would change the verdict.
 */
function numberIn(model: string, data: unknown): number | null {
  if (typeof data === 'number') return data;
  if (typeof data !== 'bigint' && !(typeof data === 'string' && /^-?\d+(?:\.\d+)?$/.test(data))) return null;
  throw new ModelError(
    `${model} expected a number, got the ${typeof data} ${data}. Convert it with Number().`,
  );
}

// --- registers

/**
 * A register: `read`, `write` of a value, and `cas` of [old, new]. A `cas` returns false if the register held
 * another value. With a `key` in each input it is a key-value store, in which every key starts at `initial`.
 */
export function registerModel(initial: unknown = null): ObjectModel<unknown> {
  return {
    ...objectWith('registerModel', 'read', 'write', 'cas'),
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
      const register = buildRegister(operations, dataText(initial), (input, output, numberOfText) => {
        const numberOf = (value: unknown): number => numberOfText(dataText(value));
        if (input.f === 'write') return [Condition.any, 0, numberOf(input.value)];
        if (input.f === 'read')
          return output === undefined
            ? [Condition.any, 0, noValue]
            : [Condition.equal, numberOf(output), noValue];
        const [old, next] = pairOf(input.value).map(numberOf) as [number, number];
        return output === false ? [Condition.notEqual, old, noValue] : [Condition.equal, old, next];
      });
      return checkRegister(register, budget);
    },
  };
}

function pairOf(value: unknown): readonly [unknown, unknown] {
  return Array.isArray(value) ? [value[0], value[1]] : [undefined, undefined];
}

/**
 * Several registers accessed atomically: `txn` of [[`r`, key, null], [`w`, key, value], ...]. The response
 * fills in the values read.
 */
export const multiRegisterModel: ObjectModel<ReadonlyMap<string, unknown>> = {
  ...object,
  part: (call) => {
    if (Array.isArray(call.value) && call.value.every(isRegisterStep)) return object.part(call);
    throw new ModelError(
      `multiRegisterModel expected \`value\` to be steps such as [['r', key, null]], got ${dataText(call)}`,
    );
  },
  initial: new Map(),
  step: (held, { value }, output) => {
    // Copy lazily, because most attempted steps only read.
    let next: Map<string, unknown> | undefined;
    for (const [at, each] of listOf(value).entries()) {
      const [f, key, written] = listOf(each);
      if (isWrite(f)) (next ??= new Map(held)).set(dataText(key), written);
      else if (output !== undefined) {
        const read = listOf(output)[at];
        if (!Array.isArray(read) || !same(read[1], key)) return impossible;
        if (!same((next ?? held).get(dataText(key)) ?? null, read[2] ?? null)) return impossible;
      }
    }
    return next ?? held;
  },
  key: (held) => {
    let text = '';
    for (const key of [...held.keys()].sort(compareStrings)) text += `${key}=${dataText(held.get(key))} `;
    return text;
  },
  writes: ({ value }) => listOf(value).some((each) => isWrite(listOf(each)[0])),
  openRules: multiRegisterRules(isWrite),
};

const isRegisterStep = (step: unknown): boolean =>
  Array.isArray(step) && /^:?(?:r|read|w|write)$/.test(String(step[0]));

/** Whether a transaction step's name is `w` or `write`, with or without a leading colon. */
function isWrite(fn: unknown): boolean {
  return typeof fn === 'string' && /^:?w/.test(fn);
}

// --- locks

/** The state of `lockModel`. */
export interface LockState {
  /** The client that holds the lock, or null if the lock is free. */
  readonly holder: string | null;
  /** The number of acquires that have not been released. */
  readonly holds: number;
  /** The current holder's fencing token, or null if it was not reported. */
  readonly fence: number | null;
  /** The highest fencing token so far. */
  readonly highest: number;
}

/** Options of `lockModel`. */
export interface LockRules {
  /** If true, only the holder may release the lock. Default: false. */
  readonly owned?: boolean;
  /** How many times the holder may acquire the lock without releasing it. Default: 1. */
  readonly holdsMax?: number;
}

/**
 * A lock with `acquire` and `release`. `acquire` returns false if the lock is held. It may return a fencing
 * token, which must exceed those of all earlier holders.
 */
export function lockModel({ owned = false, holdsMax = 1 }: LockRules = {}): ObjectModel<LockState> {
  return {
    ...objectWith('lockModel', 'acquire', 'release'),
    // Fencing tokens may start at 0.
    initial: { holder: null, holds: 0, fence: null, highest: -1 },
    step: (state, { f, by = '' }, output) => {
      const { holder, holds, fence, highest } = state;
      const isHolder = holds > 0 && (!owned || holder === by);
      if (f === 'release') {
        if (output === false) return isHolder ? impossible : state;
        if (!isHolder) return impossible;
        return holds > 1 ? { ...state, holds: holds - 1 } : { holder: null, holds: 0, fence: null, highest };
      }
      const isFree = holds === 0 || (isHolder && owned && holds < holdsMax);
      if (output === false) return isFree ? impossible : state;
      if (!isFree) return impossible;
      const reported = numberIn('lockModel', output);
      const next = { holder: owned ? by : null, holds: holds + 1 };
      if (holds === 0) {
        if (reported !== null && reported <= highest) return impossible;
        return { ...next, fence: reported, highest: reported ?? highest + 1 };
      }
      // A reentrant acquire may be the first to report the token.
      const isRight = reported === null || (fence === null ? reported >= highest : reported === fence);
      return isRight
        ? { ...next, fence: reported ?? fence, highest: Math.max(highest, reported ?? 0) }
        : impossible;
    },
    describeState: ({ holder, holds }) =>
      holds === 0
        ? msg('state/lock-free', 'the lock is free')
        : msg('state/lock-held', '{holder} holds the lock', { holder: holder ?? 'a client' }),
    ...(owned ? {} : { openRules: anonymousRules }),
  };
}

/**
 * A semaphore: `acquire` and `release` of `value` permits (default 1). A client can release only permits that
 * it holds.
 */
export function semaphoreModel(permits: number): ObjectModel<ReadonlyMap<string, number>> {
  return {
    ...objectWith('semaphoreModel', 'acquire', 'release'),
    initial: new Map(),
    step: (held, { f, value, by = '' }, output) => {
      const count = numberIn('semaphoreModel', value) ?? 1;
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

// --- collections

/** The items of a queue, stack or bag. */
export type CollectionState = readonly unknown[];

function heldText(held: CollectionState): StructuredMessage {
  return held.length === 0
    ? msg('state/empty', 'it is empty')
    : msg('state/items', 'it holds {items}', { items: held.map(dataText).join(', ') });
}

/**
 * A generic collection. `pick` selects the index to remove. Removing from an empty collection returns null.
 */
function collection(
  [name, puts, takes]: readonly [name: string, puts: string, takes: string],
  pick: (held: CollectionState, wanted: unknown) => number,
): ObjectModel<CollectionState> {
  return {
    ...objectWith(name, puts, takes, 'peek'),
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
    openRules: collectionRules(puts),
  };
}

/** A FIFO queue with `enqueue` and `dequeue`. */
export const queueModel: ObjectModel<CollectionState> = {
  ...collection(['queueModel', 'enqueue', 'dequeue'], () => 0),
  fast: fastCheckQueue,
};
/** A LIFO stack with `push` and `pop`. */
export const stackModel: ObjectModel<CollectionState> = {
  ...collection(['stackModel', 'push', 'pop'], (held) => held.length - 1),
  fast: fastCheckStack,
};

/** A queue without ordering: `dequeue` may return any item that `enqueue` added. */
export const bagModel: ObjectModel<CollectionState> = {
  ...collection(['bagModel', 'enqueue', 'dequeue'], (held, wanted) =>
    held.findIndex((each) => same(each, wanted)),
  ),
  step: (held, call, output) => {
    if (call.f === 'enqueue') return [...held, call.value];
    if (output === null) return held.length === 0 ? held : impossible;
    // Without a response, the dequeue may have removed any item.
    const taken = held.flatMap((each, at) => (output === undefined || same(each, output) ? [at] : []));
    if (taken.length === 0) return impossible;
    if (call.f === 'peek') return held;
    return output === undefined
      ? anyOf(taken.map((at) => held.toSpliced(at, 1)))
      : held.toSpliced(taken[0] as number, 1);
  },
  key: (held) => held.map(dataText).sort(compareStrings).join(),
  fast: fastCheckBag,
};

/**
 * A set: `add`, `remove` and `contains` of a value, and `read` of all values, each once. An `add` or `remove`
 * that changes nothing may return false.
 */
export const setModel: ObjectModel<ReadonlySet<string>> = {
  ...objectWith('setModel', 'add', 'remove', 'contains', 'read'),
  initial: new Set(),
  step: (held, { f, value }, output) => {
    const own = dataText(value);
    if (f === 'read' && !isList(output)) return impossible;
    if (output === false && f !== 'contains') return held.has(own) === (f === 'add') ? held : impossible;
    if (f === 'add') return held.has(own) ? held : new Set(held).add(own);
    if (f === 'remove') return new Set([...held].filter((each) => each !== own));
    if (output === undefined) return held;
    if (f === 'contains') return output === held.has(own) ? held : impossible;
    const shown = new Set(listOf(output).map(dataText));
    const isOnce = shown.size === listOf(output).length;
    return isOnce && shown.size === held.size && [...shown].every((each) => held.has(each))
      ? held
      : impossible;
  },
  describeState: (held) =>
    held.size === 0
      ? msg('state/set-empty', 'the set is empty')
      : msg('state/set', 'the set holds {items}', { items: [...held].join(', ') }),
  fast: fastCheckGrowingSet,
  openRules: setRules,
};

// --- numbers

/** Options of `counterModel`. */
export interface CounterRules {
  /** The counter's starting value. Default: 0. */
  readonly initial?: number;
  /** The lower bound. An `add` that would cross it returns false. Default: unbounded. */
  readonly min?: number;
  /** The upper bound. An `add` that would cross it returns false. Default: unbounded. */
  readonly max?: number;
}

/** A counter: `add` of a number (default 1) and `read`. An add may return the new count. */
export function counterModel({
  initial = 0,
  min = -Infinity,
  max = Infinity,
}: CounterRules = {}): ObjectModel<number> {
  const calls = objectWith('counterModel', 'add', 'read');
  return {
    ...calls,
    part: (call) => {
      if (call.f !== 'add' || typeof (call.value ?? 1) === 'number') return calls.part(call);
      throw new ModelError(`counterModel expected \`value\` to be a number, got ${dataText(call)}`);
    },
    initial,
    step: (count, { f, value }, output) => {
      if (f === 'read') return output === undefined || output === count ? count : impossible;
      const next = count + (typeof value === 'number' ? value : 1);
      const fits = next >= min && next <= max;
      if (output === false) return fits ? impossible : count;
      return fits && (numberIn('counterModel', output) ?? next) === next ? next : impossible;
    },
    describeState: (count) => msg('state/count', 'the count is {count}', { count }),
    ...(min === -Infinity && max === Infinity
      ? { fast: fastCheckCounter(initial), openRules: counterRules }
      : { openRules: anonymousRules }),
  };
}

/** Options of `bankModel`. */
export interface BankRules {
  /** If true, a transfer may overdraw an account. Default: false. */
  readonly negativeBalances?: boolean;
}

/**
 * Accounts: `transfer` of { from, to, amount }, which returns false on insufficient funds, and `read` of all
 * balances. Amounts are added as decimals.
 */
export function bankModel(
  balances: ReadonlyMap<unknown, number>,
  { negativeBalances = false }: BankRules = {},
): ObjectModel<ReadonlyMap<string, number>> {
  return {
    ...objectWith('bankModel', 'transfer', 'read'),
    initial: new Map([...balances].map(([account, balance]) => [dataText(account), balance])),
    step: (held, { f, value }, output) => {
      if (f === 'read') return output === undefined || sameBalances(held, output) ? held : impossible;
      const { from, to, amount } = value as {
        readonly from: unknown;
        readonly to: unknown;
        readonly amount: number;
      };
      const left = decimalSum([held.get(dataText(from)) ?? 0, -amount]);
      const isCovered = negativeBalances || left >= 0;
      if (output === false) return isCovered ? impossible : held;
      if (!isCovered) return impossible;
      const next = new Map(held).set(dataText(from), left);
      return next.set(dataText(to), decimalSum([next.get(dataText(to)) ?? 0, amount]));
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

/** An id generator: `generate` returns an id larger than all ids returned before its call. */
export const growingIdsModel: ObjectModel<number> = {
  ...objectWith('growingIdsModel', 'generate'),
  initial: -Infinity,
  step: (last, _call, output) => {
    if (output === undefined) return impossible;
    return typeof output === 'number' && output > last ? output : impossible;
  },
  describeState: (last) => msg('state/last-id', 'the last id issued is {last}', { last }),
  fast: fastCheckGrowingIds,
};

// --- by name

export type ObjectChecker = (
  history: readonly ObjectOperation[],
  options: CheckOptions,
) => LinearizabilityReport;

/**
 * Returns a checker for a model. `writer` names a function, such as `acquire`. If all responses to that
 * function merely echo their requests, as many clients log them, those responses are ignored.
 */
function checkerFor<State>(model: ObjectModel<State>, writer = ''): ObjectChecker {
  return (history, options) => checkAgainstModel(withoutEchoes(history, writer), model, options);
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

/** Checkers by model name. Those from tallies.ts and logs.ts check weaker properties than linearizability. */
export const objects: Readonly<Record<string, ObjectChecker>> = {
  'multi-register': checkerFor(multiRegisterModel),
  mutex: checkerFor(lockModel(), 'acquire'),
  'owned-mutex': checkerFor(lockModel({ owned: true }), 'acquire'),
  'reentrant-mutex': checkerFor(lockModel({ owned: true, holdsMax: 2 }), 'acquire'),
  semaphore: checkerFor(semaphoreModel(2)),
  'fifo-queue': checkerFor(queueModel),
  'unordered-queue': checkerFor(bagModel),
  stack: checkerFor(stackModel),
  'linearizable-set': checkerFor(setModel),
  counter: checkerFor(counterModel(), 'add'),
  'growing-ids': checkerFor(growingIdsModel),
  ...tallies,
  ...logs,
};
