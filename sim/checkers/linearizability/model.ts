/**
 * Sequential models, which specify the object that a history is checked against. For example:
 *
 *     const counter: Model<number, 'add' | 'read', number> = {
 *       initial: 0,
 *       step: (n, input, output) => (input === 'add' ? n + 1 : output === n ? n : impossible),
 *     };
 *
 * A history is linearizable if each operation can be assigned an instant between its call and its return,
 * such that running the operations in that order produces every response (Herlihy and Wing 1990).
 * Linearizability is local, so each object can be checked separately.
 *
 *     client 1   put(x, 1) |------|
 *     client 2                      get(x) = absent |---|      <- violation: the put had already returned
 *
 * An operation without a response is open: it may take effect at any time after its call, or never.
 */
import { compareStrings } from '../../../core/base/bytes.ts';
import { addTo } from '../../../core/base/maps.ts';
import type { Operation } from '../history/operation.ts';
import { type MessageField, msg, type StructuredMessage } from '../../base/message.ts';
import { groupedCount, joined } from '../history/messages.ts';

/** The sequential specification of an object. All functions must be pure. */
export interface Model<State, Input, Output> {
  /** The object's state before any operation. */
  readonly initial: State;
  /**
   * Returns the state after the operation, or `impossible` if the object cannot return `output` in `state`. A
   * nondeterministic object returns `anyOf(states)`. If `output` is undefined, no response arrived: return
   * the state after the operation's effect, or `impossible` if it has none.
   */
  readonly step: (
    state: State,
    input: Input,
    output: Output | undefined,
  ) => State | AnyOf<State> | typeof impossible;
  /** Formats an operation and its response: `get(x) = "4"`. Default: the raw data. */
  readonly describe?: (input: Input, output: Output | undefined) => string;
  /** Describes a state as a clause: `the value is "4"`, `the key is absent`. */
  readonly describeState?: (state: State) => MessageField;
  /** Names the object that an operation acts on. Each object is checked separately. */
  readonly part?: (input: Input) => string;
  /**
   * Whether an operation can change the state, given its response. A read without a response is ignored.
   * Default: true.
   */
  readonly writes?: (input: Input, output: Output | undefined) => boolean;
  /**
   * Identifies a state. Different states need different keys unless `equal` is set. Default: the state
   * serialized.
   */
  readonly key?: (state: State) => string | number;
  /**
   * Compares states that have the same `key`. Set this for large states, so that `key` can be a cheap hash.
   */
  readonly equal?: (a: State, b: State) => boolean;
  /**
   * An optional fast path. Returns null for histories that need the general search.
   * @internal
   */
  readonly fast?: PartitionChecker<Input, Output, SearchResult | null>;
  /**
   * Tells the general search which of a partition's operations without a response it can skip.
   * @internal
   */
  readonly openRules?: (operations: readonly Operation<Input, Output>[]) => OpenRules<State, Input>;
}

/**
 * A model's knowledge of the operations without a response in one partition.
 * @internal
 */
export interface OpenRules<State, Input> {
  /** False if every valid order stays valid without this operation. */
  readonly isObserved?: (input: Input) => boolean;
  /** False if every valid order stays valid without an operation that led to this state. */
  readonly isObservable?: (state: State) => boolean;
  /** The part of an input that decides its effect. Default: all of it. */
  readonly effectOf?: (input: Input) => unknown;
}

/**
 * Returned by `step` to reject an operation. A registered symbol, because a user's model may load a second
 * copy of this module.
 */
export const impossible: unique symbol = Symbol.for('detcd: impossible');

/** Marks an `AnyOf`, a set of states that a nondeterministic object may be in. */
const anyOfMark = Symbol.for('detcd: any of');

/** The possible next states of a nondeterministic model. `anyOf` creates one. */
export class AnyOf<State> {
  /** The possible states. */
  readonly states: readonly State[];
  /** @internal */
  readonly [anyOfMark] = true;

  /** @internal */
  static [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && anyOfMark in value;
  }

  /** @internal */
  constructor(states: readonly State[]) {
    this.states = states;
  }
}

/** Return this from a model's `step` if the operation may lead to any one of several states. */
export function anyOf<State>(states: readonly State[]): AnyOf<State> {
  return new AnyOf(states);
}

/**
 * Limits a search by steps and by stored configurations. The search has no clock, so use `isOver` for a time
 * limit. If the budget runs out, the verdict is "unknown", which is not a pass.
 */
export interface Budget {
  /** The total for all partitions of a history. Steps that one partition does not use go to the others. */
  readonly stepsMax: number;
  /**
   * The maximum number of stored configurations. Each takes about 100 bytes, or more with many concurrent
   * clients.
   */
  readonly entriesMax?: number;
  /** Polled every few thousand steps. Return true to stop the search. */
  readonly isOver?: () => boolean;
}

const stepsBetweenPolls = 4096;

/** Tracks whether a search has spent its budget. */
export class Meter {
  private readonly budget: Budget;
  private nextPoll = stepsBetweenPolls;

  constructor(budget: Budget) {
    this.budget = budget;
  }

  isSpent(steps: number, entries: number): boolean {
    const { stepsMax, entriesMax, isOver } = this.budget;
    if (steps > stepsMax || (entriesMax !== undefined && entries > entriesMax)) return true;
    if (isOver === undefined || steps < this.nextPoll) return false;
    this.nextPoll = steps + stepsBetweenPolls;
    return isOver();
  }
}

/** Describes which limit left the search undecided. */
export function describeSpentBudget({ stepsMax, isOver }: Budget): StructuredMessage {
  return isOver?.() === true
    ? msg('history/time-limit', 'undecided in the time given')
    : msg('history/step-limit', 'undecided within {stepsMax} steps', { stepsMax: groupedCount(stepsMax) });
}

/** The result of a linearizability search. `unknown` means that the budget ran out. */
export type SearchVerdict = 'linearizable' | 'violation' | 'unknown';

export interface SearchResult {
  readonly verdict: SearchVerdict;
  /** Operation indexes in a valid linearization. Empty unless the verdict is "linearizable". */
  readonly order: readonly number[];
  readonly steps: number;
}

/** Decides whether some operations are linearizable. */
export type PartitionChecker<Input, Output, Result = SearchResult> = (
  operations: readonly Operation<Input, Output>[],
  budget: Budget,
) => Result;

/** The operations on one object, which can be checked independently (locality; Herlihy and Wing 1990). */
export interface Partition<State, Input, Output> {
  readonly key: string;
  /** The operations that constrain the order, in history order. */
  readonly operations: readonly Operation<Input, Output>[];
  readonly model: FullModel<State, Input, Output>;
  readonly checker: PartitionChecker<Input, Output>;
}

/** A deterministic model with all defaults filled in. */
export interface FullModel<State, Input, Output> {
  readonly initial: State;
  readonly step: (state: State, input: Input, output: Output | undefined) => State | typeof impossible;
  readonly describe: (input: Input, output: Output | undefined) => string;
  readonly describeState: (state: State) => MessageField;
  readonly writes: (input: Input, output: Output | undefined) => boolean;
  readonly key: (state: State) => string | number;
  readonly equal?: (a: State, b: State) => boolean;
}

export type Possible<State> = State | AnyOf<State>;

/**
 * Fills in a model's defaults and makes it deterministic. The state of a nondeterministic object becomes the
 * set of all states consistent with the responses so far.
 */
export function fullModel<State, Input, Output>(
  model: Model<State, Input, Output>,
): FullModel<Possible<State>, Input, Output> {
  const {
    key = dataText,
    equal,
    describeState = (state: State) => msg('state/data', 'the state is {state}', { state: dataText(state) }),
  } = model;
  const same = (a: State, b: State): boolean => key(a) === key(b) && equal?.(a, b) !== false;
  const statesOf = (state: Possible<State>): readonly State[] =>
    state instanceof AnyOf ? state.states : [state];
  const after = (
    states: readonly State[],
    input: Input,
    output: Output | undefined,
  ): Possible<State> | typeof impossible => {
    const next: State[] = [];
    for (const state of states) {
      const stepped = model.step(state, input, output);
      if (stepped === impossible) continue;
      for (const each of statesOf(stepped as Possible<State>)) {
        if (!next.some((other) => same(other, each))) next.push(each);
      }
    }
    if (next.length <= 1) return next.length === 0 ? impossible : (next[0] as State);
    return anyOf(next);
  };
  return {
    initial: model.initial,
    step: (state, input, output) => {
      if (state instanceof AnyOf) return after(state.states, input, output);
      const stepped = model.step(state, input, output);
      return stepped instanceof AnyOf ? after([state], input, output) : stepped;
    },
    describe: model.describe ?? describeData,
    describeState: (state) => joined(statesOf(state).map(describeState), 'or'),
    writes: model.writes ?? (() => true),
    key: (state) =>
      state instanceof AnyOf
        ? `any of ${state.states
            .map((each) => String(key(each)))
            .sort(compareStrings)
            .join('\0')}`
        : key(state),
    ...(equal === undefined
      ? {}
      : {
          equal: (a, b) => {
            const [some, others] = [statesOf(a), statesOf(b)];
            return (
              some.length === others.length && some.every((one) => others.some((other) => same(one, other)))
            );
          },
        }),
  };
}

function describeData(input: unknown, output: unknown): string {
  return output === undefined ? dataText(input) : `${dataText(input)} = ${dataText(output)}`;
}

/**
 * Serializes data canonically: the result is equal only for equal data. The order of map, set and object
 * entries is ignored.
 */
export function dataText(data: unknown): string {
  if (typeof data === 'string') return JSON.stringify(data);
  if (typeof data === 'bigint') return `${data}n`;
  if (typeof data !== 'object' || data === null) return Object.is(data, -0) ? '-0' : String(data);
  if (Array.isArray(data)) return `[${data.map(dataText).join(', ')}]`;
  if (data instanceof Set) return `#{${[...data].map(dataText).sort(compareStrings).join(', ')}}`;
  const entries = data instanceof Map ? [...data] : Object.entries(data);
  return `{${entries
    .map(([key, value]) => `${dataText(key)}: ${dataText(value)}`)
    .sort(compareStrings)
    .join(', ')}}`;
}

/**
 * Splits a history into partitions, in order of first use. Drops failed operations and reads without a
 * response.
 */
export function partsOf<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  { part = () => '', writes = () => true }: Pick<Model<State, Input, Output>, 'part' | 'writes'>,
): Map<string, Operation<Input, Output>[]> {
  const parts = new Map<string, Operation<Input, Output>[]>();
  for (const operation of history) {
    const { input, outcome } = operation;
    if (outcome.status === 'fail' || (outcome.status === 'unknown' && !writes(input, undefined))) continue;
    const name = part(input);
    addTo(parts, name, operation);
  }
  return parts;
}

/** Whether the model returns every response if the operations run in `order`, a list of their indexes. */
export function explainsResponses<State, Input, Output>(
  model: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  order: readonly number[],
): boolean {
  const { initial, step } = fullModel(model);
  let state = initial;
  for (const at of order) {
    const { input, outcome } = operations[at] as Operation<Input, Output>;
    const next = step(state, input, outcome.status === 'ok' ? outcome.output : undefined);
    if (next === impossible) return false;
    state = next;
  }
  return true;
}

/** Whether an operation may take effect at any time after its call, or never. */
export function isOpen<Input, Output>({ outcome }: Operation<Input, Output>): boolean {
  return outcome.status !== 'ok';
}

/**
 * Keeps the responses and return times of the `held` operations, and relaxes the rest. A relaxed write gets
 * an unknown outcome, and a relaxed read is dropped. Relaxing can only make a history easier to linearize.
 */
export function holdingOnly<State, Input, Output>(
  { operations, model }: Pick<Partition<State, Input, Output>, 'operations' | 'model'>,
  held: (operation: Operation<Input, Output>) => boolean,
): Operation<Input, Output>[] {
  const left: Operation<Input, Output>[] = [];
  for (const operation of operations) {
    const { outcome, input } = operation;
    if (outcome.status !== 'ok' || held(operation)) left.push(operation);
    else if (model.writes(input, outcome.output)) left.push({ ...operation, outcome: { status: 'unknown' } });
  }
  return left;
}
