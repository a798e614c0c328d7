/**
 * Small random histories of any object, and the definition to judge them by, word for word: is there an order of the operations, with any of
 * those without an answer left out, that respects real time and in which the object answers as the history says? It tries them all.
 */
import { expect } from 'vitest';
import { type Draw, drawFrom } from '../linearizability/histories.ts';

export interface Told<Input, Output> {
  readonly input: Input;
  /** Undefined: nobody heard, and it may have been done at any time after the call, or never. */
  readonly output: Output | undefined;
  readonly callNs: number;
  readonly returnNs: number;
}

export interface Definition<State, Input, Output> {
  readonly initial: State;
  /** All that the object may answer, with the states after it. */
  readonly answers: (state: State, input: Input) => readonly (readonly [Output, State])[];
}

export function hasOrder<State, Input, Output>(
  { initial, answers }: Definition<State, Input, Output>,
  history: readonly Told<Input, Output>[],
): boolean {
  const isOver = (a: Told<Input, Output>, b: Told<Input, Output>): boolean =>
    a.output !== undefined && a.returnNs < b.callNs;
  const extend = (left: readonly Told<Input, Output>[], state: State): boolean =>
    left.every(({ output }) => output === undefined) ||
    left.some((operation) => {
      if (left.some((other) => isOver(other, operation))) return false;
      const rest = left.filter((other) => other !== operation);
      const said = operation.output === undefined ? undefined : JSON.stringify(operation.output);
      return answers(state, operation.input).some(
        ([output, next]) => (said === undefined || JSON.stringify(output) === said) && extend(rest, next),
      );
    });
  return extend(history, initial);
}

export interface Sample<State, Input, Output> extends Definition<State, Input, Output> {
  readonly inputs: (draw: Draw, at: number) => Input;
  /** Another answer; or another input, for those that answer nothing. */
  readonly lie: (told: Told<Input, Output>, draw: Draw) => Partial<Told<Input, Output>>;
}

/** Where an object may give any higher number it gives the next one. */
const choicesMax = 7;

/** What really happened, with answers that got lost; every second one has a lie in it. */
function smallHistory<State, Input, Output>(
  { initial, answers, inputs, lie }: Sample<State, Input, Output>,
  draw: Draw,
  lostPer10: number,
): Told<Input, Output>[] {
  let state = initial;
  const spread = 1 + draw(6);
  const history = Array.from({ length: 2 + draw(6) }, (_, at) => at).flatMap((at): Told<Input, Output>[] => {
    const input = inputs(draw, at);
    const possible = answers(state, input);
    if (possible.length === 0) return [];
    const [output, next] = possible[draw(possible.length > choicesMax ? 1 : possible.length)] as readonly [
      Output,
      State,
    ];
    const isLost = draw(10) < lostPer10;
    if (!isLost || draw(2) === 0) state = next;
    const [callNs, returnNs] = [2 * at - draw(spread), 2 * at + draw(spread)];
    return [{ input, output: isLost ? undefined : output, callNs, returnNs }];
  });
  const at = draw(2 * history.length);
  return history.map((each, i) => (i === at ? { ...each, ...lie(each, draw) } : each));
}

/** That a judge says of so many small histories what the definition says. */
export function expectAgreement<State, Input, Output>(
  sample: Sample<State, Input, Output>,
  judge: (history: readonly Told<Input, Output>[]) => boolean,
  histories: number,
  lostPer10 = 2,
): void {
  const draw = drawFrom(histories);
  const seen = { true: 0, false: 0 };
  for (let i = 0; i < histories; i++) {
    const history = smallHistory(sample, draw, lostPer10);
    const wanted = hasOrder(sample, history);
    seen[`${wanted}`]++;
    if (judge(history) !== wanted)
      throw new Error(`expected ${wanted} of\n${history.map((each) => JSON.stringify(each)).join('\n')}`);
  }
  // Neither may be so rare that agreement on it means nothing.
  expect(Math.min(seen.true, seen.false)).toBeGreaterThan(histories / 20);
}

/** The same where no order is asked for. `tried` makes a history, and gives it with what the definition and the judge say: whether it is right. */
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
