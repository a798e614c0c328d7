/**
 * Replaces the start of a history by the states that it can lead to, so that only a short window remains.
 *
 * Some contradictions need almost every operation. A read of 99 after 100 increments is wrong only because of
 * all of them. Summarized, it takes two:
 *
 *     add add ... add  |  add  read = 99
 *     the count is 99  |  the window
 *
 * The early operations are those to be summarized, and the cut is the instant at which the last of them takes
 * effect. A search lists every state that the object can have at the cut. Any other operation that was
 * pending then may take effect on either side of the cut. If it comes before the cut in every valid order, it
 * is dropped. If it does so only in some orders, it is relaxed (see `holdingOnly`). So every linearization of
 * the history gives a linearization of the window, and a window that is not linearizable is a true
 * counterexample.
 */
import type { Operation } from '../history/operation.ts';
import {
  AnyOf,
  anyOf,
  holdingOnly,
  impossible,
  type Model,
  type Partition,
  type PartitionChecker,
} from './model.ts';
import { searchByModel } from './model_search.ts';

/** A summary with more states would be no easier to read than the operations. */
const statesMax = 8;

/** The object's state during the search, and how the search got there. */
interface Progress<State, Input, Output> {
  readonly state: State;
  readonly earlyCount: number;
  /** The operations that took effect although they are not early. */
  readonly pending: readonly Operation<Input, Output>[];
}

/**
 * Returns the partition without its `early` operations, which must be the first to return. Its model starts
 * in any state that they can lead to. The window is null if `stepsMax` does not suffice, or if there are too
 * many such states.
 */
export function windowAfter<State, Input, Output>(
  { key, operations, model }: Partition<State, Input, Output>,
  early: ReadonlySet<Operation<Input, Output>>,
  stepsMax: number,
): { readonly window: Partition<State, Input, Output> | null; readonly steps: number } {
  type Recorded = Operation<Input, Output>;
  const states: State[] = [];
  const timesBefore = new Map<Recorded, number>();
  let orders = 0;
  const reachCut = (state: State, pending: readonly Recorded[]): void => {
    orders++;
    for (const each of pending) timesBefore.set(each, (timesBefore.get(each) ?? 0) + 1);
    for (const one of state instanceof AnyOf ? (state.states as State[]) : [state]) {
      const isSame = (other: State): boolean =>
        model.key(other) === model.key(one) && model.equal?.(other, one) !== false;
      if (states.length <= statesMax && !states.some(isSame)) states.push(one);
    }
  };
  const { equal } = model;
  const untilCut: Model<Progress<State, Input, Output>, Recorded, Output> = {
    initial: { state: model.initial, earlyCount: 0, pending: [] },
    step: ({ state: before, earlyCount, pending }, operation, output) => {
      const state = model.step(before, operation.input, output);
      if (state === impossible) return impossible;
      if (!early.has(operation)) return { state, earlyCount, pending: [...pending, operation] };
      if (earlyCount + 1 < early.size) return { state, earlyCount: earlyCount + 1, pending };
      // Rejecting the last step makes the search backtrack through all other orders.
      reachCut(state, pending);
      return impossible;
    },
    key: ({ state }) => model.key(state),
    ...(equal && { equal: (a, b) => equal(a.state, b.state) }),
  };
  const { verdict, steps } = searchByModel(untilCut)(
    operations.map((operation) => ({ ...operation, input: operation })),
    { stepsMax },
  );
  if (verdict === 'unknown' || states.length === 0 || states.length > statesMax)
    return { window: null, steps };
  const late = operations.filter((each) => !early.has(each) && timesBefore.get(each) !== orders);
  // The model's functions accept a set of possible states (`anyOf`) in place of a single state.
  const started = { ...model, initial: (states.length === 1 ? states[0] : anyOf(states)) as State };
  const checker: PartitionChecker<Input, Output> = searchByModel(started);
  const rest = holdingOnly({ operations: late, model }, (each) => !timesBefore.has(each));
  return { window: { key, operations: rest, model: started, checker }, steps };
}
