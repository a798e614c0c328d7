/**
 * Tracks the call into a user's code that this thread is executing. No virtual time passes inside such a
 * call, so one that uses more CPU time than its limit counts as an endless loop (sim/watchdog/watchdog.ts).
 */

/**
 * The kind of user code that was called. A `property` is any function of `always`, `eventually`, `sometimes`
 * or `model`.
 */
export type CallKind = 'callback' | 'script' | 'property' | 'check';

/** The CPU time that each kind of call may use. A `check` gets more, because it may search a history. */
export const limitSeconds: Readonly<Record<CallKind, number>> = {
  callback: 5,
  script: 5,
  property: 5,
  check: 10,
};

/**
 * Indexes into `openCall.state`.
 *
 *     number          counts the outermost calls so far
 *     limitSeconds    0 if no call is open, and inside `withoutWatchdog`
 *     scenario        tells the scenarios of a thread apart
 *     task            the kernel's id of the thread, or 0 if that is unknown
 *     servingTask     that of the thread which runs the scenario, if it is another one
 *     owner           the id of the thread which runs the scenario
 *     isLeft          1 once the watchdog has found a spin, and no longer runs code in the thread
 */
export const CallField = {
  number: 0,
  limitSeconds: 1,
  scenario: 2,
  task: 3,
  servingTask: 4,
  owner: 5,
  isLeft: 6,
  count: 7,
} as const;

/** Returns the error message for an endless loop, given the JavaScript stack trace of its thread. */
export type LoopDescriber = (stack: string) => string;

interface OpenCall {
  /** Null if there is no call. */
  kind: CallKind | null;
  /** The watchdog replaces it with memory that its own thread can read. */
  state: Int32Array;
  describeLoop: LoopDescriber | null;
}

/** The call in progress. */
export const openCall: OpenCall = { kind: null, describeLoop: null, state: new Int32Array(CallField.count) };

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

/**
 * Runs code that is not JavaScript within the open call, with a limit of its own. With `describeLoop`, an
 * endless loop in it is a usage error, and not a spin of the user's program.
 */
export function withLoopLimit(seconds: number, describeLoop: LoopDescriber | null, call: () => void): void {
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
