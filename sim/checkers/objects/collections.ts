/**
 * Queues, stacks, sets, counters and ids without a search, in polynomial time where their values are unique. Each answers null where it can't
 * tell; then the search does. The tests hold both to the same verdict.
 */
import { type Call, type ObjectOperation, type Timeline, timelineOf } from '../history/operation.ts';
import { dataText, isOpen, type Judge, Meter, type SearchResult } from '../linearizability/model.ts';
import { checkQueue, type QueueOperation } from './queues.ts';

type Fast = Judge<Call, unknown, SearchResult | null>;

/** Plain data, by what it holds. */
export function same(a: unknown, b: unknown): boolean {
  return a === b || (typeof a === 'object' && typeof b === 'object' && dataText(a) === dataText(b));
}

/** What is in a list or set; nothing in what is neither, as a set that nobody made yet is read as null. */
export function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : value instanceof Set ? [...value] : [];
}

/** `enqueue(3)`, `read() = [1, 2]` */
export function describeCall({ f, value, key }: Call, output: unknown): string {
  const isAsked = value !== undefined && value !== null;
  const asked = [...(key === undefined ? [] : [key]), ...(isAsked ? [dataText(value)] : [])];
  const isTold = output !== undefined && output !== null && !same(output, value);
  return `${f}(${asked.join(', ')})${isTold ? ` = ${dataText(output)}` : ''}`;
}

/** These ways find no order, only that there is one. */
function found(isRight: boolean, steps: number): SearchResult {
  return { verdict: isRight ? 'linearizable' : 'violation', order: [], steps };
}

/** Undefined: nobody heard it. */
export function answerOf({ outcome }: ObjectOperation): unknown {
  return outcome.status === 'ok' ? outcome.output : undefined;
}

/** Puts and takes with their ranks for times; null if a value was put twice, or an answer is not told. */
function puttingAndTaking(
  operations: readonly ObjectOperation[],
  puts: string,
  takes: string,
): QueueOperation[] | null {
  const { callRank, returnRank } = timelineOf(operations, isOpen);
  const values = new Set<string>();
  const said: QueueOperation[] = [];
  for (const [at, operation] of operations.entries()) {
    const { f, value } = operation.input;
    const output = answerOf(operation);
    const isPut = f === puts;
    if ((!isPut && f !== takes) || (!isPut && output === undefined && !isOpen(operation))) return null;
    const text = isPut ? dataText(value) : output === undefined || output === null ? null : dataText(output);
    if (isPut && values.size === values.add(text as string).size) return null;
    const returnNs = isOpen(operation) ? null : (returnRank[at] as number);
    said.push({
      kind: isPut ? 'enqueue' : 'dequeue',
      value: text,
      callNs: callRank[at] as number,
      returnNs,
    });
  }
  return said;
}

export const judgeQueue: Fast = (operations) => {
  const queue = puttingAndTaking(operations, 'enqueue', 'dequeue');
  return queue === null ? null : found(checkQueue(queue, false).length === 0, queue.length);
};

/** What holds of a queue but the order. */
export const judgeBag: Fast = (operations) => {
  const queue = puttingAndTaking(operations, 'enqueue', 'dequeue');
  if (queue === null) return null;
  return found(
    checkQueue(queue, false).every(({ rule }) => rule === 'first in, first out'),
    queue.length,
  );
};

// --- stacks

/** A value of a stack: when it was pushed and popped. */
interface Stay {
  readonly pushCall: number;
  readonly pushReturn: number;
  readonly popCall: number;
  readonly popReturn: number;
}

/**
 * A stack can be empty whenever nothing must be in it, and then what comes before has nothing to do with what comes after. Where something is
 * in it all the time, one value must lie below all others: pushed first, popped last. Without that one the rest must be a stack again.
 *
 *     push a |--|                                  pop a |--|      a can lie below
 *                push b |--|   pop b |--|
 *                              push c |--|  pop c |--|             b and c: empty in between
 */
export const judgeStack: Fast = (operations, budget) => {
  const stack = puttingAndTaking(operations, 'push', 'pop');
  const stays = stack === null ? null : staysOf(stack);
  if (stack === null || stays === null) return null;
  const meter = new Meter(budget);
  const verdict = isRightlyNested(stays, looksOf(stack), meter);
  // A pop without an answer may have taken one that is still there for all we know.
  const isLost = stack.some(
    ({ kind, value, returnNs }) => kind === 'dequeue' && value === null && returnNs === null,
  );
  if (verdict === null || (!verdict && isLost)) return null;
  return found(verdict, stack.length);
};

/** Null if one was popped twice, or never pushed: the search will explain it. */
function staysOf(stack: readonly QueueOperation[]): Stay[] | null {
  const pops = new Map<string, QueueOperation>();
  for (const each of stack) {
    if (each.kind !== 'dequeue' || each.value === null) continue;
    if (pops.has(each.value)) return null;
    pops.set(each.value, each);
  }
  const stays = stack.flatMap(({ kind, value, callNs, returnNs }): Stay[] => {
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

function looksOf(stack: readonly QueueOperation[]): { readonly call: number; readonly end: number }[] {
  return stack.flatMap(({ kind, value, callNs, returnNs }) =>
    kind === 'dequeue' && value === null && returnNs !== null ? [{ call: callNs, end: returnNs }] : [],
  );
}

/** Null: out of budget. */
function isRightlyNested(
  all: readonly Stay[],
  looks: readonly { readonly call: number; readonly end: number }[],
  meter: Meter,
): boolean | null {
  if (all.some(({ pushCall, popReturn }) => popReturn < pushCall)) return false;
  // Where push and pop overlap, the value may have been there for no time at all.
  const stays = all.filter(({ pushReturn, popCall }) => pushReturn < popCall);
  stays.sort((a, b) => a.pushReturn - b.pushReturn);
  const full = spells(stays).map((group) => [group[0]?.pushReturn ?? 0, lastPop(group)] as const);
  if (looks.some(({ call, end }) => full.some(([from, until]) => from < call && end < until))) return false;
  let steps = 0;
  for (const left = [stays]; left.length > 0;) {
    for (const group of spells(left.pop() as Stay[])) {
      steps += group.length;
      if (meter.isSpent(steps, 0)) return null;
      const [first, last] = [group[0]?.pushReturn as number, lastPop(group)];
      const above = group.filter(({ pushCall, popReturn }) => pushCall > first || popReturn < last);
      if (above.length === group.length) return false;
      if (above.length > 0) left.push(above);
    }
  }
  return true;
}

function lastPop(group: readonly Stay[]): number {
  return group.reduce((latest, { popCall }) => Math.max(latest, popCall), 0);
}

/** Parts between which the stack can be empty. They come in the order of their pushes' returns. */
function spells(stays: readonly Stay[]): Stay[][] {
  const groups: Stay[][] = [];
  let until = -Infinity;
  for (const stay of stays) {
    if (stay.pushReturn > until) groups.push([]);
    groups.at(-1)?.push(stay);
    until = Math.max(until, stay.popCall);
  }
  return groups;
}

// --- sets, counters, ids

/**
 * A set that only grows: of two reads one shows all that the other does. So reads stand in the order of their sizes, and each add between the
 * reads that don't show its value and those that do; nothing may have returned before something at an earlier place was called.
 */
export const judgeGrowingSet: Fast = (operations) => {
  const reads = operations.flatMap((operation, at) => {
    const output = answerOf(operation);
    if (operation.input.f !== 'read' || output === undefined) return [];
    return [{ at, shown: [...new Set(listOf(output).map(dataText))] }];
  });
  const isOther = (operation: ObjectOperation): boolean =>
    operation.input.f === 'add' ? answerOf(operation) === false : operation.input.f !== 'read';
  if (operations.some(isOther)) return null;
  reads.sort((a, b) => a.shown.length - b.shown.length || a.at - b.at);
  // Places: adds that the first read shows, that read, adds that the next one shows besides, ...
  const placeOf = new Map<string, number>();
  const places = new Float64Array(operations.length).fill(NaN);
  for (const [n, { at, shown }] of reads.entries()) {
    for (const value of shown) if (!placeOf.has(value)) placeOf.set(value, 2 * n);
    if (placeOf.size !== shown.length) return found(false, operations.length);
    const isAsBefore = n > 0 && reads[n - 1]?.shown.length === shown.length;
    places[at] = isAsBefore ? (places[reads[n - 1]?.at as number] as number) : 2 * n + 1;
  }
  const timeline = timelineOf(operations, isOpen);
  const isRight = placeAdds(operations, timeline, placeOf, places, 2 * reads.length);
  return found(isRight && isInTime(timeline, places), operations.length);
};

/** The first add of a value puts it there; others say only that it is there when they return. False if nobody added one that was read. */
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
    // One half less: it bounds what comes behind it, and nothing bounds it.
    places[at] = added.has(value) ? place - 0.5 : place;
    added.add(value);
  }
  return [...placeOf.keys()].every((value) => added.has(value));
}

/** Nothing had returned before something at an earlier place was called. */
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

/** Each id is larger than those that had been given before it was asked for, and given once. */
export const judgeGrowingIds: Fast = (operations) => {
  const ids = operations.map(answerOf);
  const told = ids.filter((id) => id !== undefined);
  if (!told.every((id) => typeof id === 'number')) return null;
  const places = Float64Array.from(ids, (id) => (typeof id === 'number' ? id : NaN));
  const isOnce = new Set(told).size === told.length;
  let highest = -Infinity;
  const isGrowing = timelineOf(operations, isOpen).events.every((event) => {
    const id = places[event < 0 ? ~event : event] as number;
    if (event < 0) highest = Math.max(highest, id);
    return event < 0 || Number.isNaN(id) || id > highest;
  });
  return found(isOnce && isGrowing, operations.length);
};

/** A read out of its bounds is wrong in every order. What lies between them is for the search. */
export function judgeCounter(initial: number): Fast {
  return (operations) =>
    outOfBounds(operations, initial).length > 0 ? found(false, operations.length) : null;
}

interface Bounds {
  readonly read: ObjectOperation;
  least: number;
  most: number;
}

/** Reads of a counter that don't lie between the least and the most that the adds can make by then. None of the operations has failed. */
export function outOfBounds(operations: readonly ObjectOperation[], initial: number): Bounds[] {
  let [least, most] = [initial, initial];
  const reading = new Map<number, Bounds>();
  const wrong: Bounds[] = [];
  for (const event of timelineOf(operations, isOpen).events) {
    const at = event < 0 ? ~event : event;
    const operation = operations[at] as ObjectOperation;
    const { f, value } = operation.input;
    const output = answerOf(operation);
    if (f !== 'read') {
      const by = typeof value === 'number' ? value : 1;
      // Until it returns it may have been done or not.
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
