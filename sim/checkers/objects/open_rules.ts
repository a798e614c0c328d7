/**
 * The built-in models' rules for operations without a response (`OpenRules`). Each rule drops only an
 * operation that a valid order can do without, so a violation behind many timeouts needs no search of them.
 */
import type { ObjectCall, ObjectOperation } from '../history/operation.ts';
import { dataText, type OpenRules } from '../linearizability/model.ts';
import { listOf } from './collections.ts';
import { amountOf } from './counter_sums.ts';

type ObjectRules<State = unknown> = (operations: readonly ObjectOperation[]) => OpenRules<State, ObjectCall>;

/** The effect of a call on an object that does not track its callers. */
const effectOf = ({ f, value }: ObjectCall): unknown => [f, value];

/** The models take -0 for 0. */
const textOf = (data: unknown): string => dataText(data === 0 ? 0 : data);

function* responsesOf(operations: readonly ObjectOperation[]): Generator<readonly [ObjectCall, unknown]> {
  for (const { input, outcome } of operations) if (outcome.status === 'ok') yield [input, outcome.output];
}

export const anonymousRules: ObjectRules = () => ({ effectOf });

/** A transaction matters only if another one read a value that it writes. */
export function multiRegisterRules(isWrite: (fn: unknown) => boolean): ObjectRules {
  const pairOf = (step: unknown): string => `${textOf(listOf(step)[1])} ${textOf(listOf(step)[2] ?? null)}`;
  return (operations) => {
    const seen = new Set<string>();
    for (const [{ value }, output] of responsesOf(operations))
      for (const [at, step] of listOf(value).entries())
        if (!isWrite(listOf(step)[0])) seen.add(pairOf(listOf(output)[at]));
    const isSeen = (step: unknown): boolean => isWrite(listOf(step)[0]) && seen.has(pairOf(step));
    return { effectOf, isObserved: ({ value }) => listOf(value).some(isSeen) };
  };
}

/** An item that nothing returned is at best removed by another operation without a response. */
export function collectionRules(puts: string): ObjectRules {
  return (operations) => {
    const taken = [...responsesOf(operations)].filter(([{ f }]) => f !== puts);
    // A response without an item may have removed any.
    if (taken.some(([, output]) => output === undefined)) return { effectOf };
    const seen = new Set(taken.map(([, output]) => textOf(output)));
    return { effectOf, isObserved: ({ f, value }) => f !== puts || seen.has(textOf(value)) };
  };
}

/** An add matters only if a response shows that its element was there. */
export const setRules: ObjectRules = (operations) => {
  const seen = new Set<string>();
  for (const [{ f, value }, output] of responsesOf(operations)) {
    if (f === 'read') for (const element of listOf(output)) seen.add(textOf(element));
    else if (output === (f === 'contains')) seen.add(textOf(value));
  }
  return { effectOf, isObserved: ({ f, value }) => f !== 'add' || seen.has(textOf(value)) };
};

/** A counter without bounds that only grows shows nothing once it has passed the highest response. */
export const counterRules: ObjectRules<number> = (operations) => {
  if (operations.some((each) => each.input.f === 'add' && amountOf(each) < 0)) return { effectOf };
  let highest = -Infinity;
  for (const [, output] of responsesOf(operations))
    if (typeof output === 'number') highest = Math.max(highest, output);
  return { effectOf, isObservable: (count) => count <= highest };
};
