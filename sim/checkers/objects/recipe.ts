/** Types that the checkers of recipes share. A recipe is a coordination pattern, such as a lock. */
import type { StructuredMessage } from '../../base/message.ts';

/**
 * An operation's call and return times. If `returnNs` is null, it may take effect at any later time, or
 * never.
 */
export interface Span {
  readonly callNs: number;
  readonly returnNs: number | null;
}

/** Whether `a` returned before `b` was called. Equal times count as concurrent. */
export function isOver(a: Span, b: Span): boolean {
  return a.returnNs !== null && a.returnNs < b.callNs;
}

/**
 * A violation found by a recipe checker. `involved` holds indexes into the checker's input. `Rule` is the
 * union of the checker's rules, and the tests have a violating history for each.
 */
export interface RecipeViolation<Rule extends string = string> extends StructuredMessage {
  readonly rule: Rule;
  readonly involved: readonly number[];
}
