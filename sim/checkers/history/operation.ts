/**
 * What every checker reads: operations from call to answer, as clients saw them, and the order in which that happened. Plain data, made by the
 * simulator or read from a file. Checkers know nothing else of a run.
 */

/** One operation from its call to its answer. Virtual time has ties, so events are ordered by (ns, sequence). */
export interface Operation<Input, Output> {
  /** Unique within the history. */
  readonly id: number;
  /** Who asked. One process has one operation open at a time; after an unknown outcome a client goes on as a new one. */
  readonly process: number;
  /** What people call who asked, when there is a better name than the process' number. */
  readonly client?: string;
  /** Where the call stands in the file that the history was read from. */
  readonly line?: number;
  readonly input: Input;
  readonly callNs: number;
  /** Counts calls and returns together: no two events of a history share (ns, sequence). */
  readonly callSequence: number;
  /** Null when no answer ever came. For an unknown outcome it is when the client gave up, and bounds nothing. */
  readonly returnNs: number | null;
  readonly returnSequence: number | null;
  readonly outcome: Outcome<Output>;
}

export type Outcome<Output> =
  | { readonly status: 'ok'; readonly output: Output }
  /** Refused before it could have an effect: certainly never applied. */
  | { readonly status: 'fail' }
  /** May have been applied, may be applied at any later time, may never be. */
  | { readonly status: 'unknown' };

// --- transactions of lists and registers

export type Value = string | number | boolean | null;

export type Step =
  | { readonly kind: 'append' | 'write'; readonly key: string; readonly value: Value }
  /** A list's elements, or what a register held: null before the first write. */
  | { readonly kind: 'read'; readonly key: string; readonly value: Value | readonly Value[] };

/** The output are the steps with what they read. What an unanswered transaction read is not known. */
export type Transaction = Operation<
  { readonly kind: 'txn'; readonly steps: readonly Step[] },
  readonly Step[]
>;

/** What was asked of an object, as most histories write it: a function and its argument (`:f :enqueue, :value 3`). Answers are plain data. */
export interface Call {
  /** `read`, `enqueue`, `acquire` */
  readonly f: string;
  readonly value?: unknown;
  /** Where a history is about several objects of a kind. */
  readonly key?: string;
  /** Who asks, for objects that care: the holder of a lock. */
  readonly by?: string;
}

export type ObjectOperation = Operation<Call, unknown>;

/** The answer to a watch whose client found that revisions went back, by the name of that error in Jepsen's test of etcd. */
export const watchWentBack = ':nonmonotonic-watch';

// --- texts

/** A store of texts that can be appended to, as in MIT's key-value labs. An absent key holds the empty text. */
export interface TextInput {
  readonly kind: 'get' | 'put' | 'append';
  readonly key: string;
  /** Empty for a get. */
  readonly value: string;
}

/** What a get answered; null for the others. */
export type TextOutput = string | null;

export type TextOperation = Operation<TextInput, TextOutput>;

// --- time

/** The calls and returns of some operations in one total order, numbered from 0. */
export interface Timeline {
  /** Rank of each operation's call, by position in the input. */
  readonly callRank: Int32Array;
  /** Rank of the return; `ranks` for an operation that stays open to the end. */
  readonly returnRank: Int32Array;
  /** Number of calls and returns. */
  readonly ranks: number;
  /** Per rank: the operation's position, or its bitwise complement for a return. */
  readonly events: Int32Array;
}

/** Orders by (ns, sequence). `isOpen` says which operations have no return that binds. */
export function timelineOf<Input, Output>(
  operations: readonly Operation<Input, Output>[],
  isOpen: (operation: Operation<Input, Output>) => boolean,
): Timeline {
  const times = new Times(operations.length);
  for (const operation of operations) times.add(operation, isOpen(operation));
  return times.inOrder();
}

/** Calls and returns as columns, one operation after the other. */
export class Times {
  private readonly callNs: Float64Array;
  private readonly callSequence: Float64Array;
  private readonly returnNs: Float64Array;
  private readonly returnSequence: Float64Array;
  private readonly closed: number[] = [];
  private count = 0;

  constructor(capacity: number) {
    this.callNs = new Float64Array(capacity);
    this.callSequence = new Float64Array(capacity);
    this.returnNs = new Float64Array(capacity);
    this.returnSequence = new Float64Array(capacity);
  }

  add(
    { callNs, callSequence, returnNs, returnSequence }: Operation<unknown, unknown>,
    isOpen: boolean,
  ): void {
    const at = this.count++;
    this.callNs[at] = callNs;
    this.callSequence[at] = callSequence;
    if (returnNs === null || isOpen) return;
    this.closed.push(at);
    this.returnNs[at] = returnNs;
    this.returnSequence[at] = returnSequence ?? callSequence;
  }

  inOrder(): Timeline {
    const { callNs, callSequence, returnNs, returnSequence } = this;
    const all = Array.from({ length: this.count }, (_, at) => at);
    const calls = sortedBy(all, callNs, callSequence);
    const returns = sortedBy(this.closed, returnNs, returnSequence);
    // Equal (ns, sequence) would be a foreign history's: a call then comes before a return, which rules less out.
    const callIsFirst = (call: number, end: number): boolean => {
      const difference = (callNs[call] as number) - (returnNs[end] as number);
      if (difference !== 0) return difference < 0;
      return (callSequence[call] as number) <= (returnSequence[end] as number);
    };
    return merge(calls, returns, callIsFirst);
  }
}

/** Places an operation may be away from its own, on average, before a general sort is cheaper. */
const displacementMax = 64;

/**
 * Sorts by (ns, sequence); equal ones keep their order. Histories come ordered by call, so that returns are off by no more
 * than the number of clients, which insertion sorts fastest.
 */
function sortedBy(positions: readonly number[], ns: Float64Array, sequence: Float64Array): Int32Array {
  const compare = (a: number, b: number): number =>
    (ns[a] as number) - (ns[b] as number) || (sequence[a] as number) - (sequence[b] as number) || a - b;
  const sorted = new Int32Array(positions.length);
  let moves = displacementMax * positions.length;
  for (let i = 0; i < positions.length; i++) {
    const position = positions[i] as number;
    let at = i;
    for (; at > 0 && compare(sorted[at - 1] as number, position) > 0; at--)
      sorted[at] = sorted[at - 1] as number;
    sorted[at] = position;
    moves -= i - at;
    if (moves < 0) return Int32Array.from([...positions].sort(compare));
  }
  return sorted;
}

function merge(
  calls: Int32Array,
  returns: Int32Array,
  callIsFirst: (call: number, end: number) => boolean,
): Timeline {
  const ranks = calls.length + returns.length;
  const callRank = new Int32Array(calls.length);
  const returnRank = new Int32Array(calls.length).fill(ranks);
  const events = new Int32Array(ranks);
  let [nextCall, nextReturn] = [0, 0];
  for (let rank = 0; rank < ranks; rank++) {
    const call = calls[nextCall];
    const end = returns[nextReturn];
    if (call !== undefined && (end === undefined || callIsFirst(call, end))) {
      events[rank] = call;
      callRank[call] = rank;
      nextCall++;
    } else {
      events[rank] = ~(end as number);
      returnRank[end as number] = rank;
      nextReturn++;
    }
  }
  return { callRank, returnRank, ranks, events };
}
