/**
 * Tracks the call into a user's code that this thread is executing. No virtual time passes inside such a
 * call, so a watchdog that keeps finding the same one has found an endless loop (sim/watchdog/watchdog.ts).
 */

/**
 * The kind of user code that was called. A `property` is any function of `always`, `eventually`, `sometimes`
 * or `model`.
 */
export type CallKind = 'callback' | 'script' | 'property' | 'check';

/**
 * How long each kind of call may run, in wall time. A `check` gets longer, because it may search a whole
 * history.
 */
export const limitSeconds: Readonly<Record<CallKind, number>> = {
  callback: 5,
  script: 5,
  property: 5,
  check: 10,
};

/**
 * Indexes into `openCall.state`. `number` counts the outermost calls so far. `limitSeconds` is 0 if no call
 * is open, and inside `withoutWatchdog`.
 */
export const CallField = { number: 0, limitSeconds: 1, count: 2 } as const;

/** Returns the error message for an endless loop, given the JavaScript stack trace of its thread. */
export type LoopDescriber = (stack: string) => string;

/**
 * The call in progress. `kind` is null if there is none. The watchdog replaces `state` with memory that its
 * own thread can read.
 */
export const openCall: { kind: CallKind | null; state: Int32Array; describeLoop: LoopDescriber | null } = {
  kind: null,
  describeLoop: null,
  state: new Int32Array(CallField.count),
};

/** Calls a user's code. Only the outermost call counts, because a loop may keep making nested ones. */
export function watched<Result>(kind: CallKind, call: () => Result): Result {
  if (openCall.kind !== null) return call();
  const { state } = openCall;
  openCall.kind = kind;
  state[CallField.number] = (state[CallField.number] as number) + 1;
  state[CallField.limitSeconds] = limitSeconds[kind];
  try {
    return call();
  } finally {
    openCall.kind = null;
    state[CallField.limitSeconds] = 0;
  }
}

/** Runs code that is not JavaScript within the open call, with a limit and an error message of its own. */
export function withLoopLimit(seconds: number, describeLoop: LoopDescriber, call: () => void): void {
  const { state } = openCall;
  const limit = state[CallField.limitSeconds] as number;
  if (limit > 0) state[CallField.limitSeconds] = seconds;
  openCall.describeLoop = describeLoop;
  try {
    call();
  } finally {
    state[CallField.limitSeconds] = limit;
    openCall.describeLoop = null;
  }
}
