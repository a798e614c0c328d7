/**
 * What is judged: operations with their times, and a model of the object that they were done on. Everybody can write a model:
 *
 *     const counter: Model<number, 'add' | 'read', number> = {
 *       initial: 0,
 *       step: (count, input, output) => (input === 'add' ? count + 1 : output === count ? count : impossible),
 *     };
 *
 * A history is linearizable if each operation can be given one moment between its call and its return, such that the object, asked in the
 * order of these moments, gives every answer (Herlihy and Wing 1990). Objects can be judged one by one: a history is linearizable if
 * each object's part is.
 *
 *     client 1   put(x, 1) |------|
 *     client 2                      get(x) = absent |---|      <- has no moment: the put had returned before it was called
 *
 * An operation without an answer is open: it may have taken effect at any time after its call, or never.
 */
import { compareStrings } from '../../../core/base/bytes.ts';
import type { Operation } from '../history/operation.ts';
import { type MessageField, msg, type StructuredMessage } from '../../base/message.ts';
import { groupedCount, joined } from '../history/messages.ts';

/** A sequential object: what its operations do and answer when they come one after the other. Purely functional. */
export interface Model<State, Input, Output> {
  readonly initial: State;
  /**
   * The state after the operation if `output` is what the object answers in `state`, else `impossible`; `anyOf(states)` where the object
   * may choose. `output` undefined: nobody heard the answer. Then the state after the operation's effect, `impossible` if it has none.
   */
  readonly step: (
    state: State,
    input: Input,
    output: Output | undefined,
  ) => State | AnyOf<State> | typeof impossible;
  /** The operation and its answer as a person reads them: `get(x) = "4"`. Without it: the data. */
  readonly describe?: (input: Input, output: Output | undefined) => string;
  /** A clause: `the value is "4"`, `the key is absent`. */
  readonly describeState?: (state: State) => MessageField;
  /** Which of several objects of this kind an operation is done on: each is judged by itself. */
  readonly part?: (input: Input) => string;
  /** Whether an operation can change the state, as far as its answer tells. One that can't and has no answer says nothing. */
  readonly writes?: (input: Input, output: Output | undefined) => boolean;
  /** Equal for equal states, and different for different ones unless there is `equal`. Without it: by the data. */
  readonly key?: (state: State) => string | number;
  /** For large states, whose whole text would cost too much: then the key is but a hash, and states that share one are compared. */
  readonly equal?: (a: State, b: State) => boolean;
  /** A faster way than the search, for histories that it fits; null for others. */
  readonly fast?: Judge<Input, Output, SearchResult | null>;
}

/** Known by its name: a person's file may bring its own copy of this one. */
export const impossible: unique symbol = Symbol.for('detcd: impossible');

/** States of which the object may be in any. */
const anyOfMark = Symbol.for('detcd: any of');

export class AnyOf<State> {
  readonly states: readonly State[];
  readonly [anyOfMark] = true;

  static [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && anyOfMark in value;
  }

  constructor(states: readonly State[]) {
    this.states = states;
  }
}

export function anyOf<State>(states: readonly State[]): AnyOf<State> {
  return new AnyOf(states);
}

/**
 * What a search may cost. It has no clock: it counts steps, and the configurations that it keeps in mind. Who has a clock says when it is
 * enough. What runs out ends in "unknown", which is no pass.
 */
export interface Budget {
  /** For all parts of a history together: each gets its share, and what others leave of theirs. */
  readonly stepsMax: number;
  /** Configurations kept at one time: some 100 bytes each, more where many clients are at work. */
  readonly entriesMax?: number;
  /** Asked every few thousand steps. */
  readonly isOver?: () => boolean;
}

const stepsBetweenLooks = 4096;

/** Whether a search has spent its budget. */
export class Meter {
  private readonly budget: Budget;
  private nextLook = stepsBetweenLooks;

  constructor(budget: Budget) {
    this.budget = budget;
  }

  isSpent(steps: number, entries: number): boolean {
    const { stepsMax, entriesMax, isOver } = this.budget;
    if (steps > stepsMax || (entriesMax !== undefined && entries > entriesMax)) return true;
    if (isOver === undefined || steps < this.nextLook) return false;
    this.nextLook = steps + stepsBetweenLooks;
    return isOver();
  }
}

/** Why there is no verdict. */
export function spentText({ stepsMax, isOver }: Budget): StructuredMessage {
  return isOver?.() === true
    ? msg('history/time-limit', 'undecided in the time given')
    : msg('history/step-limit', 'undecided within {stepsMax} steps', { stepsMax: groupedCount(stepsMax) });
}

export type SearchVerdict = 'linearizable' | 'violation' | 'unknown';

export interface SearchResult {
  readonly verdict: SearchVerdict;
  /** Positions of the operations in an order that explains every answer; empty unless linearizable. */
  readonly order: readonly number[];
  readonly steps: number;
}

/** Decides whether some operations have an order that explains them. */
export type Judge<Input, Output, Result = SearchResult> = (
  operations: readonly Operation<Input, Output>[],
  budget: Budget,
) => Result;

/** What can be judged on its own: a history is linearizable if each object's part is (locality; Herlihy and Wing 1990). */
export interface Partition<State, Input, Output> {
  readonly key: string;
  /** Those that say something, in the order of the history. */
  readonly operations: readonly Operation<Input, Output>[];
  readonly model: FullModel<State, Input, Output>;
  readonly judge: Judge<Input, Output>;
}

/** A model with all that it may leave out, whose state is one or any of several. */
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
 * An object that may choose is in all the states that it may have chosen, until an answer rules some of them out: so the searches need to know
 * of one state only.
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

/** Data as text: equal for equal data, different for different. Maps, sets and objects go by what they hold, not by its order. */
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

/** The parts of a history that are judged on their own, in order of first use. What never had an effect, and reads without an answer, say nothing. */
export function partsOf<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  { part = () => '', writes = () => true }: Pick<Model<State, Input, Output>, 'part' | 'writes'>,
): Map<string, Operation<Input, Output>[]> {
  const parts = new Map<string, Operation<Input, Output>[]>();
  for (const operation of history) {
    const { input, outcome } = operation;
    if (outcome.status === 'fail' || (outcome.status === 'unknown' && !writes(input, undefined))) continue;
    const name = part(input);
    const others = parts.get(name);
    if (others === undefined) parts.set(name, [operation]);
    else others.push(operation);
  }
  return parts;
}

/** Takes effect at any time after its call, or never. An answer without a time of return rules nothing out in time. */
export function isOpen<Input, Output>({ outcome }: Operation<Input, Output>): boolean {
  return outcome.status !== 'ok';
}
