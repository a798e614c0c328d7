/**
 * Checks a register without a search when each value is written only once (Gibbons and Korach, Testing shared
 * memories, 1997).
 *
 * A write and the reads of its value are adjacent in every linearization, and a swap links the value it found
 * to the value it wrote. These operations form a block with a known internal order. Block A must precede
 * block B if A's first return is before B's last call. The history is linearizable unless two blocks must
 * each precede the other:
 *
 *     A   write 1 |--|             read 1 |--|         B lies between A's first return and A's last call,
 *     B                write 2 |--|                    so there is no valid order
 *
 * Failed compares change nothing. Once the blocks are ordered, each is inserted where the value differs from
 * the one it expected. If that fails, another block order might still work, so the full search decides.
 */
import type { Timeline } from '../history/operation.ts';
import type { SearchResult } from './model.ts';
import { Condition, noValue, proven, type Register, type RegisterOperations } from './register.ts';

const none = -1;

/**
 * Checks a register's history without a search. Returns null if a value was written twice, or if this method
 * cannot decide for another reason.
 */
export function checkUniqueWrites(register: Register): SearchResult | null {
  const { operations, timeline } = register;
  const values = valuesOf(operations, timeline);
  if (values === null) return null;
  const blocks = new Blocks(operations, timeline, values);
  if (!blocks.build() || !blocks.putInOrder())
    return { verdict: 'violation', order: [], steps: operations.count };
  const order = withCompares(operations, timeline, blocks.order());
  if (order === null) return null;
  return { verdict: 'linearizable', order: proven(register, order), steps: operations.count };
}

interface Values {
  /** Per value: the operation that wrote it, and the swap that replaced it. -1 for none. */
  readonly writer: Int32Array;
  readonly swap: Int32Array;
  /**
   * The reads of each value, as a linked list. `reader` holds each value's first read, and `nextReader` each
   * read's successor.
   */
  readonly reader: Int32Array;
  readonly nextReader: Int32Array;
  /** True if two successful swaps found the same value, which is a violation. */
  readonly isTorn: boolean;
}

function valuesOf(
  { count, valueCount, condition, conditionValue, set, open }: RegisterOperations,
  { events }: Timeline,
): Values | null {
  const [writer, swap, reader] = [0, 0, 0].map(() => new Int32Array(valueCount).fill(none)) as [
    Int32Array,
    Int32Array,
    Int32Array,
  ];
  const nextReader = new Int32Array(count).fill(none);
  for (let i = 0; i < count; i++) {
    const value = set[i] as number;
    if (value === noValue) continue;
    // Give up on a rewrite of the initial value, a repeated value, or a delete (whose prior value is
    // unknown).
    if (value === 0 || writer[value] !== none || condition[i] === Condition.notEqual) return null;
    writer[value] = i;
  }
  let isTorn = false;
  const swapOf = (i: number): void => {
    const value = conditionValue[i] as number;
    isTorn ||= swap[value] !== none;
    swap[value] = i;
  };
  // Iterate backwards, so that the linked lists of readers end up in call order.
  for (let rank = events.length - 1; rank >= 0; rank--) {
    const i = events[rank] as number;
    if (i < 0 || condition[i] !== Condition.equal || open[i] === 1) continue;
    if (set[i] !== noValue) swapOf(i);
    else {
      const value = conditionValue[i] as number;
      nextReader[i] = reader[value] as number;
      reader[value] = i;
    }
  }
  // A compare-and-swap without a response took effect only if its value was observed. The value that it
  // expected must then have been present too, so follow the chain of such swaps backwards.
  for (let value = 0; value < valueCount; value++) {
    for (let at = value; reader[at] !== none || swap[at] !== none;) {
      const i = writer[at] as number;
      if (i === none || open[i] === 0 || condition[i] !== Condition.equal) break;
      at = conditionValue[i] as number;
      if (swap[at] === i) break;
      swapOf(i);
    }
  }
  return { writer, swap, reader, nextReader, isTorn };
}

class Blocks {
  private readonly operations: RegisterOperations;
  private readonly timeline: Timeline;
  private readonly values: Values;
  /** Per block: its first value, its first return and its last call. */
  private readonly first: number[] = [];
  private readonly firstReturn: number[] = [];
  private readonly lastCall: number[] = [];
  private sorted: number[] = [];

  constructor(operations: RegisterOperations, timeline: Timeline, values: Values) {
    this.operations = operations;
    this.timeline = timeline;
    this.values = values;
  }

  /** Builds the blocks. Returns false if one has no valid internal order. */
  build(): boolean {
    const { values, operations } = this;
    if (values.isTorn) return false;
    const inBlock = new Uint8Array(operations.valueCount);
    for (let value = 0; value < operations.valueCount; value++) {
      const writer = values.writer[value] as number;
      const isFirst = value === 0 || (writer !== none && operations.condition[writer] === Condition.any);
      const isSeen = values.reader[value] !== none || values.swap[value] !== none;
      if (!isFirst || (writer !== none && operations.open[writer] === 1 && !isSeen)) continue;
      if (!this.add(value, inBlock)) return false;
    }
    // A value outside every block was never written, or belongs to a cycle of swaps.
    for (let value = 0; value < operations.valueCount; value++) {
      const isSeen = values.reader[value] !== none || values.swap[value] !== none;
      const writer = values.writer[value] as number;
      const isDone = writer !== none && operations.open[writer] === 0;
      if (inBlock[value] === 0 && (isSeen || isDone)) return false;
    }
    return true;
  }

  private add(first: number, inBlock: Uint8Array): boolean {
    const { callRank, returnRank } = this.timeline;
    // The initial value precedes every operation.
    let [firstReturn, lastCall] = [first === 0 ? none : this.timeline.ranks, none];
    let isRight = true;
    this.visit(first, (operation, isLast, value) => {
      inBlock[value] = 1;
      const end = returnRank[operation] as number;
      firstReturn = Math.min(firstReturn, end);
      // Every earlier operation of the block must have been called before this one returned.
      isRight &&= end > lastCall;
      this.pendingCall = Math.max(this.pendingCall, callRank[operation] as number);
      if (isLast) lastCall = Math.max(lastCall, this.pendingCall);
    });
    inBlock[first] = 1;
    this.pendingCall = none;
    this.first.push(first);
    this.firstReturn.push(firstReturn);
    this.lastCall.push(lastCall);
    return isRight;
  }

  /**
   * The latest call among the operations visited so far, including the current group of reads of one value,
   * which may be in any order.
   */
  private pendingCall = none;

  /**
   * Visits a block's operations in order: each write, then the reads of its value. Those reads may be in any
   * order among themselves, and `isLast` marks the last operation of such a group.
   */
  private visit(first: number, visitor: (operation: number, isLast: boolean, value: number) => void): void {
    const { writer, swap, reader, nextReader } = this.values;
    if (first !== 0) visitor(writer[first] as number, true, first);
    for (let value = first; ;) {
      for (let i = reader[value] as number; i !== none; i = nextReader[i] as number)
        visitor(i, nextReader[i] === none, value);
      const next = swap[value] as number;
      if (next === none) return;
      value = this.operations.set[next] as number;
      visitor(next, true, value);
    }
  }

  /** Sorts the blocks. Returns false if two must each precede the other. */
  putInOrder(): boolean {
    const { firstReturn, lastCall } = this;
    const blocks = firstReturn.map((_, at) => at);
    const isLong = (at: number): boolean => (firstReturn[at] as number) < (lastCall[at] as number);
    const long = blocks.filter(isLong);
    long.sort((a, b) => (firstReturn[a] as number) - (firstReturn[b] as number));
    for (let at = 1; at < long.length; at++) {
      if ((firstReturn[long[at] as number] as number) < (lastCall[long[at - 1] as number] as number))
        return false;
    }
    // A block is long if its first return precedes its last call, and short otherwise. Place a short block at
    // its last call, or after the long block that contains that call.
    const place = Float64Array.from(firstReturn);
    const short = blocks.filter((at) => !isLong(at));
    short.sort((a, b) => (lastCall[a] as number) - (lastCall[b] as number));
    let next = 0;
    for (const at of short) {
      const call = lastCall[at] as number;
      while (next < long.length && (firstReturn[long[next] as number] as number) < call) next++;
      const end = next === 0 ? none : (lastCall[long[next - 1] as number] as number);
      if (end > (firstReturn[at] as number)) return false;
      place[at] = Math.max(call, end);
    }
    const isAfter = (at: number): number => (isLong(at) ? 0 : 1);
    blocks.sort((a, b) => (place[a] as number) - (place[b] as number) || isAfter(a) - isAfter(b) || a - b);
    this.sorted = blocks;
    return true;
  }

  order(): number[] {
    const order: number[] = [];
    for (const at of this.sorted) this.visit(this.first[at] as number, (operation) => order.push(operation));
    return order;
  }
}

/**
 * Inserts each failed compare-and-swap into `order`, at the first position that real time and the register's
 * values allow. Returns null if one of them has no such position.
 */
function withCompares(operations: RegisterOperations, timeline: Timeline, order: number[]): number[] | null {
  const { count, condition } = operations;
  if (!condition.includes(Condition.notEqual)) return order;
  const placeOf = new Int32Array(count).fill(none);
  for (let at = 0; at < order.length; at++) placeOf[order[at] as number] = at + 1;
  if (!placeCompares(operations, timeline, order, placeOf)) return null;
  // Link the compares at each position in call order.
  const first = new Int32Array(order.length + 1).fill(none);
  const next = new Int32Array(count);
  for (let rank = timeline.ranks - 1; rank >= 0; rank--) {
    const event = timeline.events[rank] as number;
    if (event < 0 || condition[event] !== Condition.notEqual) continue;
    const place = placeOf[event] as number;
    next[event] = first[place] as number;
    first[place] = event;
  }
  const whole: number[] = [];
  for (let at = 0; at <= order.length; at++) {
    for (let i = first[at] as number; i !== none; i = next[i] as number) whole.push(i);
    if (at < order.length) whole.push(order[at] as number);
  }
  return whole;
}

/**
 * Stores a position for each failed compare-and-swap in `placeOf`. Position n follows the first n operations
 * of `order`. Returns false if one of them has no valid position.
 */
function placeCompares(
  { condition, conditionValue, set }: RegisterOperations,
  { events, ranks, returnRank }: Timeline,
  order: readonly number[],
  placeOf: Int32Array,
): boolean {
  const size = order.length;
  const valueAt = new Int32Array(size + 1);
  for (let at = 0; at < size; at++) {
    const value = set[order[at] as number] as number;
    valueAt[at + 1] = value === noValue ? (valueAt[at] as number) : value;
  }
  // For each position, the next position with a different value.
  const after = new Int32Array(size + 1);
  after[size] = size + 1;
  for (let at = size - 1; at >= 0; at--)
    after[at] = valueAt[at] === valueAt[at + 1] ? (after[at + 1] as number) : at + 1;
  // For each rank, the last position that precedes every operation called at or after that rank.
  const last = new Int32Array(ranks + 1).fill(size);
  for (let rank = ranks - 1; rank >= 0; rank--) {
    const event = events[rank] as number;
    const own = event >= 0 && placeOf[event] !== none ? (placeOf[event] as number) - 1 : size;
    last[rank] = Math.min(own, last[rank + 1] as number);
  }
  let earliest = 0;
  for (let rank = 0; rank < ranks; rank++) {
    const event = events[rank] as number;
    if (event < 0) earliest = Math.max(earliest, placeOf[~event] as number);
    else if (condition[event] === Condition.notEqual) {
      const place = valueAt[earliest] === conditionValue[event] ? (after[earliest] as number) : earliest;
      if (place > (last[returnRank[event] as number] as number)) return false;
      placeOf[event] = place;
    }
  }
  return true;
}
