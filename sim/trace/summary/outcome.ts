/** The outcomes of a command or a test, and their precedence. */
import type { StructuredMessage } from '../../base/message.ts';
import type { VerdictName } from '../run_info.ts';

/** A verdict, or an error that prevents one: the input is wrong (`usage`), or detcd or its host failed. */
export type Outcome = VerdictName | 'usage' | 'internal';

/** A reason why something has not passed. */
export interface Reason extends StructuredMessage {
  /** The outcome that it causes, unless another takes precedence. */
  readonly outcome: Exclude<Outcome, 'passed'>;
  /** The property and the scenario that it is about, if it is not about the search as a whole. */
  readonly id?: string;
  readonly scenario?: string;
}

/** A violation stands, whatever happened to the rest of the search. */
export const precedence = ['failed', 'usage', 'internal', 'inconclusive'] as const;

/** Returns the outcome of a whole, given those of its parts. */
export function outcomeOf(parts: readonly { readonly outcome: Outcome }[]): Outcome {
  return precedence.find((name) => parts.some(({ outcome }) => outcome === name)) ?? 'passed';
}
