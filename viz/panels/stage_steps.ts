/** Finds the moments to which the user moves the stage. */
import { messagesTouching, Outcome } from '../model/messages.ts';
import type { RunModel } from '../model/run_model.ts';
import { lowerBound } from '../model/trace.ts';

/** A move of the stage: a step to an event or a message, a jump to a time, or a skip over a period. */
export type StageMove =
  | { readonly kind: 'step'; readonly to: 'event' | 'message'; readonly direction: 1 | -1 }
  | { readonly kind: 'seek'; readonly toNs: number }
  | { readonly kind: 'skip'; readonly forNs: number };

/** Returns the time to which a move leads from `atNs`, or undefined if the run has no such step. */
export function targetOfMove(model: RunModel, atNs: number, move: StageMove): number | undefined {
  if (move.kind === 'seek') return move.toNs;
  if (move.kind === 'skip') return Math.floor(atNs) + move.forNs;
  const { timesNs } = model.trace;
  if (move.direction > 0)
    return move.to === 'event'
      ? timesNs[lowerBound(timesNs, Math.floor(atNs) + 1)]
      : nextMessageNs(model, atNs);
  let event = lowerBound(timesNs, atNs) - 1;
  while (move.to === 'message' && model.messages.rowOfEvent[event] === -1) event--;
  return timesNs[event];
}

/** Returns the first time after `atNs` at which a message is sent, arrives or is lost, or undefined. */
function nextMessageNs({ messages }: RunModel, atNs: number): number | undefined {
  const afterNs = Math.floor(atNs) + 1;
  let nextNs = messages.sentNs[lowerBound(messages.sentNs, afterNs)];
  for (const row of messagesTouching(messages, afterNs, afterNs, Infinity)) {
    const endNs = messages.endNs[row] as number;
    if (messages.outcomes[row] !== Outcome.inFlight && endNs >= afterNs)
      nextNs = Math.min(nextNs ?? endNs, endNs);
  }
  return nextNs;
}
