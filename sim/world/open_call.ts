/**
 * Tracks the call into a user's code that this thread is executing. No virtual time passes inside such a
 * call, so a watchdog that keeps finding the same one has found an endless loop (sim/api/watchdog.ts).
 */

/** What was called. A `property` is any function of `always`, `eventually`, `sometimes` or `model`. */
export type CallKind = 'callback' | 'script' | 'property' | 'check';

/**
 * The call in progress. `kind` is null if there is none. `number` counts the outermost calls so far.
 * `waiting` is positive inside `withoutWatchdog`.
 */
export const openCall = { kind: null as CallKind | null, number: 0, waiting: 0 };

/** Calls a user's code. Only the outermost call counts, because a loop may keep making nested ones. */
export function watched<Result>(kind: CallKind, call: () => Result): Result {
  if (openCall.kind !== null) return call();
  openCall.kind = kind;
  openCall.number++;
  try {
    return call();
  } finally {
    openCall.kind = null;
  }
}
