/**
 * Finds the line of a user's property that has returned a bare value such as `false`. No stack leads there,
 * so the property is called once more, with a state that throws when it is first read.
 */
import { type SourceLine, sourceLinesOf } from '../../trace/violation.ts';
import { lineOf, locate } from '../world/location.ts';

type PropertyFunction = (state: never) => unknown;

/** The user's own function that was called last. The runner sees only wrappers of it. */
export const lastProperty: { called: PropertyFunction | undefined } = { called: undefined };

/** An `eventually` property may return false thousands of times. */
const lines = new WeakMap<PropertyFunction, SourceLine | undefined>();

/** Returns the line at which `lastProperty` first reads its state, or undefined if it does not. */
export function lineOfLastProperty(): SourceLine | undefined {
  const { called } = lastProperty;
  // A function without a parameter would run to its end.
  return called === undefined || called.length === 0
    ? undefined
    : lines.getOrInsertComputed(called, findLine);
}

function findLine(property: PropertyFunction): SourceLine | undefined {
  let read: Error | undefined;
  const get = (): never => {
    throw (read ??= new Error('the state was read'));
  };
  try {
    property(new Proxy({}, { get }) as never);
  } catch {
    // Only the stack of `read` matters.
  }
  // The property may have passed the state on to a helper.
  const outermost = sourceLinesOf(locate(read?.stack).location).at(-1);
  return outermost && lineOf(outermost);
}
