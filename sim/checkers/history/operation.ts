/**
 * The input of every checker: operations as clients observed them, from call to response. A history is plain
 * data, recorded by the simulator or read from a file. Checkers see nothing else of a run.
 */

/** One operation, from call to response. Virtual time has ties, so events are ordered by (ns, sequence). */
export interface Operation<Input, Output> {
  /** Unique within the history. */
  readonly id: number;
  /**
   * The calling process. A process has at most one pending operation. After an unknown outcome, the client
   * continues as a new process.
   */
  readonly process: number;
  /** The caller's display name. Default: derived from the process number. */
  readonly client?: string;
  /** The line of the call, if the history was read from a file. */
  readonly line?: number;
  /**
   * True for a write that sets its object's initial value. It precedes all others, even without real time.
   * @internal
   */
  readonly isSetup?: true;
  /** The request. */
  readonly input: Input;
  /** The time of the call. Simulated runs use nanoseconds of virtual time. */
  readonly callNs: number;
  /**
   * Orders events that have the same time. Calls and returns share one counter, so no two events of a history
   * have the same (ns, sequence).
   */
  readonly callSequence: number;
  /**
   * Null if no response arrived. For an unknown outcome this is when the client gave up, which does not bound
   * when the operation took effect.
   */
  readonly returnNs: number | null;
  /** Like `callSequence`, for the response. Null if no response arrived. */
  readonly returnSequence: number | null;
  /** Whether the operation took effect, and its response. */
  readonly outcome: OperationOutcome<Output>;
}

/**
 * The outcome of an operation. `fail` means that it had no effect. `unknown` means that it may have had one.
 */
export type OperationOutcome<Output> =
  | { readonly status: 'ok'; readonly output: Output }
  /** Rejected, and certainly never applied. */
  | { readonly status: 'fail' }
  /** Indeterminate: the operation may take effect at any time after its call, or never. */
  | { readonly status: 'unknown' };

// --- transactions of lists and registers

/** A value that a transaction writes to a register or appends to a list. */
export type TransactionValue = string | number | boolean | null;

/** One read or write within a transaction. */
export type TransactionStep =
  | { readonly kind: 'append' | 'write'; readonly key: string; readonly value: TransactionValue }
  /** A read's `value` is a list's elements or a register's content. It is null before the first write. */
  | {
      readonly kind: 'read';
      readonly key: string;
      readonly value: TransactionValue | readonly TransactionValue[];
    };

/**
 * A transaction in a history. Its output is its steps with the read results filled in. Without a response,
 * the results of its reads are unknown.
 */
export type Transaction = Operation<
  { readonly kind: 'txn'; readonly steps: readonly TransactionStep[] },
  readonly TransactionStep[]
>;

/**
 * A request to an object: a function and its argument (`:f :enqueue, :value 3`). Responses are plain data.
 */
export interface ObjectCall {
  /** The function's name, such as `read`, `enqueue` or `acquire`. */
  readonly f: string;
  /** The function's argument, if it takes one. */
  readonly value?: unknown;
  /** Identifies the object, if the history covers several. */
  readonly key?: string;
  /** The caller, for objects that track it, such as a lock and its holder. */
  readonly by?: string;
}

export type ObjectOperation = Operation<ObjectCall, unknown>;

/** The result of a watch whose revisions decreased. Named after the error in Jepsen's etcd test. */
export const watchWentBack = ':nonmonotonic-watch';

// --- appendable strings

/**
 * A request to a store of appendable strings, as in MIT's key-value labs. An absent key holds the empty
 * string.
 */
export interface TextInput {
  readonly kind: 'get' | 'put' | 'append';
  readonly key: string;
  /** The string to put or append. Empty for a get. */
  readonly value: string;
}

/** The value that a get returned. Null for a put or an append. */
export type TextOutput = string | null;

export type TextOperation = Operation<TextInput, TextOutput>;

// --- time

/**
 * The calls and returns of some operations in one total order. An event's position in that order, counted
 * from 0, is its rank.
 */
export interface Timeline {
  /** The rank of each operation's call, indexed like the input operations. */
  readonly callRank: Int32Array;
  /** The rank of each operation's return. It equals `ranks` for an operation that never returns. */
  readonly returnRank: Int32Array;
  /** The total number of calls and returns. */
  readonly ranks: number;
  /** The event at each rank: `i` for the call of operation i, and `~i` for its return. */
  readonly events: Int32Array;
}

/** Orders events by (ns, sequence). Operations for which `isOpen` is true get no return event. */
export function timelineOf<Input, Output>(
  operations: readonly Operation<Input, Output>[],
  isOpen: (operation: Operation<Input, Output>) => boolean,
): Timeline {
  const times = new Times(operations.length);
  for (const operation of operations) times.add(operation, isOpen(operation));
  return times.inOrder();
}

/** Collects call and return times in typed arrays, one row per operation. */
class Times {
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
    const all: number[] = [];
    for (let at = 0; at < this.count; at++) all.push(at);
    const calls = sortedBy(all, callNs, callSequence);
    const returns = sortedBy(this.closed, returnNs, returnSequence);
    // Only imported histories have ties in (ns, sequence). Put the call first, so that the two operations
    // count as concurrent.
    const callIsFirst = (call: number, end: number): boolean => {
      const difference = (callNs[call] as number) - (returnNs[end] as number);
      if (difference !== 0) return difference < 0;
      return (callSequence[call] as number) <= (returnSequence[end] as number);
    };
    return merge(calls, returns, callIsFirst);
  }
}

/** The average displacement per item above which a general sort beats insertion sort. */
const displacementMax = 64;

/**
 * Stable sort by (ns, sequence). Histories are ordered by call, so returns are displaced by about the number
 * of clients at most. Insertion sort is fastest for such input.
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
