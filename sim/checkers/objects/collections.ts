/**
 * Polynomial-time checks for queues, stacks, sets, counters and ids with unique values. Each returns null if
 * it cannot decide, and the generic search takes over. The tests check that both agree.
 */
import { lowerBound } from '../../../core/base/binary_search.ts';
import { type ObjectCall, type ObjectOperation, type Timeline, timelineOf } from '../history/operation.ts';
import { dataText, isOpen, type PartitionChecker, type SearchResult } from '../linearizability/model.ts';
import { hasUnreachableRead } from './counter_sums.ts';
import { MinTree } from './min_tree.ts';
import { checkQueue, type QueueOperation } from './queues.ts';

type FastCheck = PartitionChecker<ObjectCall, unknown, SearchResult | null>;

/** Compares plain data by value. */
export function same(a: unknown, b: unknown): boolean {
  return a === b || (typeof a === 'object' && typeof b === 'object' && dataText(a) === dataText(b));
}

/** Whether a response is a list, a set or absent. A set that does not exist yet reads as null. */
export function isList(value: unknown): boolean {
  return value === undefined || value === null || Array.isArray(value) || value instanceof Set;
}

/** Returns the items of a list or set, or none for any other value. Check a response with `isList` first. */
export function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : value instanceof Set ? [...value] : [];
}

/** Formats a call with its result: `enqueue(3)`, `read() = [1, 2]`. */
export function describeCall({ f, value, key }: ObjectCall, output: unknown): string {
  const hasArgument = value !== undefined && value !== null;
  const args = [...(key === undefined ? [] : [key]), ...(hasArgument ? [dataText(value)] : [])];
  const hasResult = output !== undefined && output !== null && !same(output, value);
  return `${f}(${args.join(', ')})${hasResult ? ` = ${dataText(output)}` : ''}`;
}

/** Builds a result without an order. The fast paths only prove that one exists. */
function found(isRight: boolean, steps: number): SearchResult {
  return { verdict: isRight ? 'linearizable' : 'violation', order: [], steps };
}

/** Returns the response, or undefined if there was none. */
export function responseOf({ outcome }: ObjectOperation): unknown {
  return outcome.status === 'ok' ? outcome.output : undefined;
}

/**
 * Converts a collection's history to queue operations, with timeline positions as their times. `puts` and
 * `takes` name its insert and remove functions. Returns null if a value was inserted twice or a removal has
 * no recorded result.
 */
function toQueueOperations(
  operations: readonly ObjectOperation[],
  puts: string,
  takes: string,
): QueueOperation[] | null {
  const { callRank, returnRank } = timelineOf(operations, isOpen);
  const values = new Set<string>();
  const converted: QueueOperation[] = [];
  for (const [at, operation] of operations.entries()) {
    const { f, value } = operation.input;
    const output = responseOf(operation);
    const isPut = f === puts;
    if ((!isPut && f !== takes) || (!isPut && output === undefined && !isOpen(operation))) return null;
    const text = isPut ? dataText(value) : output === undefined || output === null ? null : dataText(output);
    if (isPut && values.size === values.add(text as string).size) return null;
    const returnNs = isOpen(operation) ? null : (returnRank[at] as number);
    converted.push({
      kind: isPut ? 'enqueue' : 'dequeue',
      value: text,
      callNs: callRank[at] as number,
      returnNs,
    });
  }
  return converted;
}

export const fastCheckQueue: FastCheck = (operations) => {
  const queue = toQueueOperations(operations, 'enqueue', 'dequeue');
  return queue === null ? null : found(checkQueue(queue, false).length === 0, queue.length);
};

/** Checks a bag, a queue without ordering, by applying all queue rules except FIFO order. */
export const fastCheckBag: FastCheck = (operations) => {
  const queue = toQueueOperations(operations, 'enqueue', 'dequeue');
  if (queue === null) return null;
  return found(
    checkQueue(queue, false).every(({ rule }) => rule === 'first in, first out'),
    queue.length,
  );
};

// --- stacks

/** The times at which one value was pushed and popped. */
interface StackValue {
  readonly pushCall: number;
  readonly pushReturn: number;
  readonly popCall: number;
  readonly popReturn: number;
}

/**
 * Checks a stack from the bottom up. A value can be at the bottom if the stack can be empty during its push
 * and during its pop. Without that value, the rest must again be a valid stack.
 *
 *     push a |--|                                  pop a |--|      a can be at the bottom
 *                push b |--|   pop b |--|
 *                              push c |--|  pop c |--|             b and c: empty in between
 */
export const fastCheckStack: FastCheck = (operations) => {
  const stack = toQueueOperations(operations, 'push', 'pop');
  if (stack === null) return null;
  const stays = staysOf(stack);
  if (stays === null) return found(false, stack.length);
  const verdict = isRightlyNested(stays, emptyPopsOf(stack), 2 * stack.length);
  // A pop without a response may have removed a value that appears to be still there.
  const isLost = stack.some(
    ({ kind, value, returnNs }) => kind === 'dequeue' && value === null && returnNs === null,
  );
  if (!verdict && isLost) return null;
  return found(verdict, stack.length);
};

/**
 * Pairs each pushed value with its pop. Returns null if a value was popped twice or never pushed, which no
 * order of the operations explains.
 */
function staysOf(stack: readonly QueueOperation[]): StackValue[] | null {
  const pops = new Map<string, QueueOperation>();
  for (const each of stack) {
    if (each.kind !== 'dequeue' || each.value === null) continue;
    if (pops.has(each.value)) return null;
    pops.set(each.value, each);
  }
  const stays = stack.flatMap(({ kind, value, callNs, returnNs }): StackValue[] => {
    if (kind !== 'enqueue') return [];
    const pop = pops.get(value as string);
    pops.delete(value as string);
    if (pop === undefined && returnNs === null) return [];
    const [popCall, popReturn] =
      pop === undefined ? [Infinity, Infinity] : [pop.callNs, pop.returnNs ?? Infinity];
    return [{ pushCall: callNs, pushReturn: Math.min(returnNs ?? Infinity, popReturn), popCall, popReturn }];
  });
  return pops.size > 0 ? null : stays;
}

function emptyPopsOf(stack: readonly QueueOperation[]): { readonly call: number; readonly end: number }[] {
  return stack.flatMap(({ kind, value, callNs, returnNs }) =>
    kind === 'dequeue' && value === null && returnNs !== null ? [{ call: callNs, end: returnNs }] : [],
  );
}

/**
 * Whether the pushes and pops can be nested as a stack requires, given the pops that found it empty. Times
 * are ranks below `ranks`, and gap n is the time between the ranks n and n + 1. Takes O(n log n) time.
 */
function isRightlyNested(
  all: readonly StackValue[],
  emptyPops: readonly { readonly call: number; readonly end: number }[],
  ranks: number,
): boolean {
  if (all.some(({ pushCall, popReturn }) => popReturn < pushCall)) return false;
  // If its push and pop overlap, a value may have been removed immediately, so it constrains nothing.
  const stays = all.filter(({ pushReturn, popCall }) => pushReturn < popCall);
  /** The number of values that are certainly on the stack in each gap. */
  const depths = new MinTree(new Float64Array(ranks));
  /** The negated return of each operation that still needs an empty gap, at the rank of its call. */
  const returns = new Float64Array(ranks).fill(Infinity);
  const byCall = new Map<number, { readonly stay: StackValue; waiting: number }>();
  for (const stay of stays) {
    const { pushCall, pushReturn, popCall, popReturn } = stay;
    depths.add(pushReturn, popCall, 1);
    const value = { stay, waiting: popCall === Infinity ? 1 : 2 };
    returns[pushCall] = -pushReturn;
    byCall.set(pushCall, value);
    if (popCall === Infinity) continue;
    returns[popCall] = -popReturn;
    byCall.set(popCall, value);
  }
  const emptyGaps = depths.takeAtMost(ranks, 0);
  if (emptyPops.some(({ call, end }) => (emptyGaps[lowerBound(emptyGaps, call)] ?? end) >= end)) return false;
  const waiting = new MinTree(returns);
  let left = stays.length;
  for (let gap = emptyGaps.pop(); gap !== undefined; gap = emptyGaps.pop()) {
    for (const call of waiting.takeAtMost(gap + 1, -gap - 1)) {
      const value = byCall.get(call);
      if (value === undefined || --value.waiting > 0) continue;
      left--;
      depths.add(value.stay.pushReturn, value.stay.popCall, -1);
      for (const opened of depths.takeAtMost(ranks, 0)) emptyGaps.push(opened);
    }
  }
  return left === 0;
}

// --- sets, counters, ids

/**
 * Checks a grow-only set. Of any two reads, one contains the other, so reads are ordered by size. Each add
 * goes between the reads without its value and those with it. The resulting order must respect real time.
 */
export const fastCheckGrowingSet: FastCheck = (operations) => {
  const reads = operations.flatMap((operation, at) => {
    const output = responseOf(operation);
    if (operation.input.f !== 'read' || output === undefined) return [];
    return [{ at, shown: listOf(output).map(dataText) }];
  });
  const isOther = (operation: ObjectOperation): boolean =>
    operation.input.f === 'add'
      ? responseOf(operation) === false
      : operation.input.f !== 'read' || !isList(responseOf(operation));
  if (operations.some(isOther)) return null;
  reads.sort((a, b) => a.shown.length - b.shown.length || a.at - b.at);
  // Positions alternate: adds first seen by read 0, read 0, adds first seen by read 1, read 1, and so on.
  const placeOf = new Map<string, number>();
  const places = new Float64Array(operations.length).fill(NaN);
  for (const [n, { at, shown }] of reads.entries()) {
    for (const value of shown) if (!placeOf.has(value)) placeOf.set(value, 2 * n);
    if (placeOf.size !== shown.length || new Set(shown).size < shown.length)
      return found(false, operations.length);
    const isAsBefore = n > 0 && reads[n - 1]?.shown.length === shown.length;
    places[at] = isAsBefore ? (places[reads[n - 1]?.at as number] as number) : 2 * n + 1;
  }
  const timeline = timelineOf(operations, isOpen);
  const isRight = placeAdds(operations, timeline, placeOf, places, 2 * reads.length);
  return found(isRight && isInTime(timeline, places), operations.length);
};

/**
 * Assigns each add a position relative to the reads, in `places`. The first add of a value inserts it. Later
 * adds of it only show that it is present when they return. Returns false if a value was read but never
 * added.
 */
function placeAdds(
  operations: readonly ObjectOperation[],
  { events }: Timeline,
  placeOf: ReadonlyMap<string, number>,
  places: Float64Array,
  last: number,
): boolean {
  const added = new Set<string>();
  for (const at of events) {
    const operation = at < 0 ? undefined : operations[at];
    if (operation?.input.f !== 'add') continue;
    const value = dataText(operation.input.value);
    const place = placeOf.get(value) ?? (isOpen(operation) ? NaN : last);
    // A half position marks a repeated add: it constrains later operations but is not constrained itself.
    places[at] = added.has(value) ? place - 0.5 : place;
    added.add(value);
  }
  return [...placeOf.keys()].every((value) => added.has(value));
}

/** Whether no operation returned before an operation at an earlier position was called. */
function isInTime({ events }: Timeline, places: Float64Array): boolean {
  let highest = -Infinity;
  for (const event of events) {
    const place = places[event < 0 ? ~event : event] as number;
    if (Number.isNaN(place)) continue;
    if (event < 0) highest = Math.max(highest, Math.ceil(place));
    else if (Number.isInteger(place) && place < highest) return false;
  }
  return true;
}

/** Checks that ids are unique, and that each exceeds all ids returned before its call. */
export const fastCheckGrowingIds: FastCheck = (operations) => {
  const ids = operations.map(responseOf);
  const returned = ids.filter((id) => id !== undefined);
  if (!returned.every((id) => typeof id === 'number')) return null;
  const places = Float64Array.from(ids, (id) => (typeof id === 'number' ? id : NaN));
  const isOnce = new Set(returned).size === returned.length;
  let highest = -Infinity;
  const isGrowing = timelineOf(operations, isOpen).events.every((event) => {
    const id = places[event < 0 ? ~event : event] as number;
    if (event < 0) highest = Math.max(highest, id);
    return event < 0 || Number.isNaN(id) || id > highest;
  });
  return found(isOnce && isGrowing, operations.length);
};

/**
 * A fast check for counters. It reports a violation if a read is outside the range that completed and
 * concurrent adds allow, or is none of their sums, and otherwise returns null so that the search decides.
 */
export function fastCheckCounter(initial: number): FastCheck {
  return (operations) =>
    outOfBounds(operations, initial).length > 0 || hasUnreachableRead(operations, initial)
      ? found(false, operations.length)
      : null;
}

interface Bounds {
  readonly read: ObjectOperation;
  least: number;
  most: number;
}

/**
 * Returns the counter reads outside the range that completed and concurrent adds allow. `operations` must not
 * include failed operations.
 */
export function outOfBounds(operations: readonly ObjectOperation[], initial: number): Bounds[] {
  let [least, most] = [initial, initial];
  const reading = new Map<number, Bounds>();
  const wrong: Bounds[] = [];
  for (const event of timelineOf(operations, isOpen).events) {
    const at = event < 0 ? ~event : event;
    const operation = operations[at] as ObjectOperation;
    const { f, value } = operation.input;
    const output = responseOf(operation);
    if (f !== 'read') {
      const by = typeof value === 'number' ? value : 1;
      // A pending add may or may not have taken effect.
      const [low, high] = event < 0 ? [Math.max(by, 0), Math.min(by, 0)] : [Math.min(by, 0), Math.max(by, 0)];
      [least, most] = [least + low, most + high];
      for (const each of reading.values()) {
        if (event >= 0) [each.least, each.most] = [each.least + low, each.most + high];
      }
    } else if (typeof output !== 'number') continue;
    else if (event >= 0) reading.set(at, { read: operation, least, most });
    else {
      const bounds = reading.get(at) as Bounds;
      reading.delete(at);
      if (output < bounds.least || output > bounds.most) wrong.push(bounds);
    }
  }
  return wrong;
}
