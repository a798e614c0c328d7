/**
 * Small random histories of any object, and a brute-force linearizability check as the reference. It tries
 * every order that respects real time, with every subset of the operations without a response.
 */
import { expect } from 'vitest';
import { type Draw, drawFrom } from '../linearizability/histories.ts';

export interface RecordedCall<Input, Output> {
  readonly input: Input;
  /**
   * Undefined if no response arrived. The operation may then take effect at any time after its call, or
   * never.
   */
  readonly output: Output | undefined;
  readonly callNs: number;
  readonly returnNs: number;
}

export interface Definition<State, Input, Output> {
  readonly initial: State;
  /** Every response that the object may give, each with the resulting state. */
  readonly transitions: (state: State, input: Input) => readonly (readonly [Output, State])[];
}

export function hasOrder<State, Input, Output>(
  { initial, transitions }: Definition<State, Input, Output>,
  history: readonly RecordedCall<Input, Output>[],
): boolean {
  const isOver = (a: RecordedCall<Input, Output>, b: RecordedCall<Input, Output>): boolean =>
    a.output !== undefined && a.returnNs < b.callNs;
  const extend = (left: readonly RecordedCall<Input, Output>[], state: State): boolean =>
    left.every(({ output }) => output === undefined) ||
    left.some((operation) => {
      if (left.some((other) => isOver(other, operation))) return false;
      const rest = left.filter((other) => other !== operation);
      const expected = operation.output === undefined ? undefined : JSON.stringify(operation.output);
      return transitions(state, operation.input).some(
        ([output, next]) =>
          (expected === undefined || JSON.stringify(output) === expected) && extend(rest, next),
      );
    });
  return extend(history, initial);
}

export interface Sample<State, Input, Output> extends Definition<State, Input, Output> {
  readonly inputs: (draw: Draw, at: number) => Input;
  /** Returns a wrong response, or a different input for an operation that returns nothing. */
  readonly corrupt: (
    recorded: RecordedCall<Input, Output>,
    draw: Draw,
  ) => Partial<RecordedCall<Input, Output>>;
}

/**
 * If a call has at least this many possible responses, it stands for an object that may return any higher
 * number, such as an id generator. The history generator then picks the next number.
 */
const choicesMax = 7;

/**
 * Generates a small history from the reference object, with some lost responses. In half of the histories,
 * one operation is then corrupted.
 */
export function smallHistory<State, Input, Output>(
  { initial, transitions, inputs, corrupt }: Sample<State, Input, Output>,
  draw: Draw,
  lostPer10: number,
): RecordedCall<Input, Output>[] {
  let state = initial;
  const spread = 1 + draw(6);
  const history = Array.from({ length: 2 + draw(6) }, (_, at) => at).flatMap(
    (at): RecordedCall<Input, Output>[] => {
      const input = inputs(draw, at);
      const possible = transitions(state, input);
      if (possible.length === 0) return [];
      const [output, next] = possible[draw(possible.length > choicesMax ? 1 : possible.length)] as readonly [
        Output,
        State,
      ];
      const isLost = draw(10) < lostPer10;
      if (!isLost || draw(2) === 0) state = next;
      const [callNs, returnNs] = [2 * at - draw(spread), 2 * at + draw(spread)];
      return [{ input, output: isLost ? undefined : output, callNs, returnNs }];
    },
  );
  const at = draw(2 * history.length);
  return history.map((each, i) => (i === at ? { ...each, ...corrupt(each, draw) } : each));
}

/** Asserts that a checker and the brute-force reference give the same verdict on many small histories. */
export function expectAgreement<State, Input, Output>(
  sample: Sample<State, Input, Output>,
  check: (history: readonly RecordedCall<Input, Output>[]) => boolean,
  histories: number,
  lostPer10 = 2,
): void {
  const draw = drawFrom(histories);
  const seen = { true: 0, false: 0 };
  for (let i = 0; i < histories; i++) {
    const history = smallHistory(sample, draw, lostPer10);
    const wanted = hasOrder(sample, history);
    seen[`${wanted}`]++;
    if (check(history) !== wanted)
      throw new Error(`expected ${wanted} of\n${history.map((each) => JSON.stringify(each)).join('\n')}`);
  }
  // Both verdicts must be frequent enough for agreement to be meaningful.
  expect(Math.min(seen.true, seen.false)).toBeGreaterThan(histories / 20);
}

/**
 * Like `expectAgreement`, for properties other than linearizability. `tried` returns a history, the
 * brute-force reference's verdict and the checker's verdict.
 */
export function expectSame(
  histories: number,
  tried: (draw: Draw) => readonly [history: unknown, wanted: boolean, found: boolean],
): void {
  const draw = drawFrom(histories);
  const seen = { true: 0, false: 0 };
  for (let i = 0; i < histories; i++) {
    const [history, wanted, found] = tried(draw);
    seen[`${wanted}`]++;
    if (found !== wanted) throw new Error(`expected ${wanted} of ${JSON.stringify(history)}`);
  }
  expect(Math.min(seen.true, seen.false)).toBeGreaterThan(histories / 20);
}

export function upTo(count: number): number[] {
  const all: number[] = [];
  while (all.length < count) all.push(all.length);
  return all;
}

export function subsetsOf<Item>(items: readonly Item[]): Item[][] {
  return upTo(1 << items.length).map((bits) => items.filter((_, at) => (bits >> at) % 2 === 1));
}

export function ordersOf<Item>(items: readonly Item[]): Item[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((first, at) => ordersOf(items.toSpliced(at, 1)).map((rest) => [first, ...rest]));
}
