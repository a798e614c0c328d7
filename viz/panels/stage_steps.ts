/** Finds the moments at which the stage rests when the user steps forward. */
import { messagesTouching, Outcome } from '../model/messages.ts';
import type { RunModel } from '../model/run_model.ts';
import { lowerBound } from '../model/trace.ts';

/** Returns the time of the first event after `atNs`, or undefined if there is none. */
export function nextEventNs({ trace: { timesNs } }: RunModel, atNs: number): number | undefined {
  return timesNs[lowerBound(timesNs, Math.floor(atNs) + 1)];
}

/** Returns the first time after `atNs` at which a message is sent, arrives or is lost, or undefined. */
export function nextMessageNs({ messages }: RunModel, atNs: number): number | undefined {
  const afterNs = Math.floor(atNs) + 1;
  let nextNs = messages.sentNs[lowerBound(messages.sentNs, afterNs)];
  for (const row of messagesTouching(messages, afterNs, afterNs, Infinity)) {
    const endNs = messages.endNs[row] as number;
    if (messages.outcomes[row] !== Outcome.inFlight && endNs >= afterNs)
      nextNs = Math.min(nextNs ?? endNs, endNs);
  }
  return nextNs;
}
