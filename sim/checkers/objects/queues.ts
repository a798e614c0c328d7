/**
 * Checks queues (etcd's recipe.Queue and recipe.PriorityQueue). Each dequeued item was enqueued and is
 * dequeued once, in FIFO or priority order. No dequeue reports an empty queue while it holds an item.
 *
 *     client 1   enqueue a |---|   enqueue b |---|
 *     client 2                                      dequeue: b |---|   dequeue: a |---|      <- violation
 *
 * Only non-overlapping operations are ordered. With unique values the FIFO check needs no search and is
 * linear apart from sorting.
 */
import { partitionPoint } from '../../../core/base/binary_search.ts';
import { addTo } from '../../../core/base/maps.ts';
import { isOver, type RecipeViolation, type Span } from './recipe.ts';
import { msg } from '../../base/message.ts';
import { about } from '../../trace/subject.ts';

export interface QueueOperation extends Span {
  readonly kind: 'enqueue' | 'dequeue';
  /**
   * The value that was enqueued or dequeued. Each value is enqueued only once. Null for a dequeue that found
   * the queue empty or got no response.
   */
  readonly value: string | null;
}

const orderRule = 'first in, first out';

type QueueRule = 'once' | 'no inventions' | 'nothing lost' | 'not empty' | typeof orderRule;

/**
 * Checks a FIFO queue. With `drained`, every completed enqueue must also have been dequeued. An operation
 * without a return may or may not have taken effect.
 *
 * The check is exact for unique values (Henzinger, Sezgin, Vafeiadis: Aspect-oriented linearizability proofs,
 * 2013). A value that was enqueued but never seen again must have been removed by a dequeue without a
 * response, one value per dequeue. Every such constraint has the form "all values enqueued before x were gone
 * by y". These sets are nested, so it is enough that each is no larger than the number of such dequeues
 * called by y.
 */
export function checkQueue(
  operations: readonly QueueOperation[],
  drained: boolean,
): RecipeViolation<QueueRule>[] {
  const { violations, stays } = pairUp(operations);
  const gone = new UnseenItems(operations, stays);
  return [
    ...violations,
    ...firstInFirstOut(operations, stays, gone),
    ...foundEmpty(operations, stays, gone),
    ...(drained ? nothingLost(operations, gone) : []),
  ];
}

/** The indexes of a value's enqueue and, if known, its dequeue. */
interface QueueItem {
  readonly put: number;
  readonly take: number | null;
}

function pairUp(operations: readonly QueueOperation[]): {
  readonly violations: RecipeViolation<QueueRule>[];
  readonly stays: readonly QueueItem[];
} {
  const violations: RecipeViolation<QueueRule>[] = [];
  const put = new Map<string, number>();
  const taken = new Map<string, number>();
  operations.forEach(({ kind, value }, at) => {
    if (value === null) return;
    const before = taken.get(value);
    if (kind === 'enqueue') put.set(value, at);
    else if (before === undefined) taken.set(value, at);
    else
      violations.push({
        rule: 'once',
        ...about('itemTakenTwice').msg('queue/taken-twice', '{value} was taken twice', { value }),
        involved: [before, at],
      });
  });
  for (const [value, at] of taken) {
    const from = put.get(value);
    const isEarly = from !== undefined && isOver(operations[at] as Span, operations[from] as Span);
    if (from !== undefined && !isEarly) continue;
    const summary = msg('queue/invalid-item', '{value} was taken{reason}', {
      value,
      reason: isEarly
        ? msg('queue/before-enqueue', ' before it was put')
        : msg('queue/never-enqueued', ', but it was never enqueued'),
    });
    violations.push({ rule: 'no inventions', ...summary, involved: isEarly ? [from, at] : [at] });
  }
  return { violations, stays: [...put].map(([value, at]) => ({ put: at, take: taken.get(value) ?? null })) };
}

/**
 * Values that were enqueued but never seen again, and the dequeues without a response that may have removed
 * them.
 */
class UnseenItems {
  /** Pairs of (enqueue return time, enqueue index), sorted by time. */
  private readonly puts: readonly (readonly [number, number])[];
  private readonly lostCalls: readonly number[];

  constructor(operations: readonly QueueOperation[], stays: readonly QueueItem[]) {
    this.puts = stays
      .flatMap(({ put, take }): [number, number][] => {
        const { returnNs } = operations[put] as QueueOperation;
        return take === null && returnNs !== null ? [[returnNs, put]] : [];
      })
      .sort((a, b) => a[0] - b[0] || a[1] - b[1]);
    this.lostCalls = operations
      .filter(({ kind, value, returnNs }) => kind === 'dequeue' && value === null && returnNs === null)
      .map(({ callNs }) => callNs)
      .sort((a, b) => a - b);
  }

  /**
   * Finds a value that was enqueued before `beforeNs` and must still be in the queue at `byNs`, because too
   * few dequeues without a response had been called by then. Returns the index of its enqueue, or null if
   * there is none.
   */
  left(beforeNs: number, byNs: number): number | null {
    const lost = partitionPoint(this.lostCalls, (callNs) => callNs <= byNs);
    const left = this.puts[lost];
    return left !== undefined && left[0] < beforeNs ? left[1] : null;
  }
}

/**
 * Checks FIFO order: if enqueue(a) returned before enqueue(b) was called, dequeue(b) must not return before
 * dequeue(a) is called.
 */
function firstInFirstOut(
  operations: readonly QueueOperation[],
  stays: readonly QueueItem[],
  gone: UnseenItems,
): RecipeViolation<typeof orderRule>[] {
  const pairs = stays.flatMap(({ put: from, take: at }) =>
    at === null
      ? []
      : [{ from, at, put: operations[from] as QueueOperation, take: operations[at] as QueueOperation }],
  );
  const byPutReturn = pairs.filter(({ put: { returnNs } }) => returnNs !== null);
  byPutReturn.sort((a, b) => (a.put.returnNs as number) - (b.put.returnNs as number) || a.from - b.from);
  const byPutCall = [...pairs].sort((a, b) => a.put.callNs - b.put.callNs || a.from - b.from);
  let next = 0;
  let latest: (typeof pairs)[number] | null = null;
  for (const later of byPutCall) {
    for (; next < byPutReturn.length; next++) {
      const earlier = byPutReturn[next] as (typeof pairs)[number];
      if ((earlier.put.returnNs as number) >= later.put.callNs) break;
      if (latest === null || earlier.take.callNs > latest.take.callNs) latest = earlier;
    }
    const overtaken = latest !== null && isOver(later.take, latest.take) ? latest : null;
    const skipped = gone.left(later.put.callNs, later.take.returnNs ?? Infinity);
    const first = overtaken?.from ?? skipped;
    if (first === null) continue;
    const [one, other] = [operations[first]?.value, later.put.value];
    const end =
      overtaken === null
        ? msg('queue/not-taken', '{value} had not been taken', { value: one ?? null })
        : msg('queue/overtaken', '{value} was taken before it', { value: other });
    const summary = msg('queue/out-of-order', '{first} was put before {second}, but {when}{outcome}', {
      first: one ?? null,
      second: other,
      when: overtaken === null ? msg('queue/when-taken', 'when {value} was taken, ', { value: other }) : '',
      outcome: end,
    });
    const involved = [first, later.from, later.at, ...(overtaken === null ? [] : [overtaken.at])];
    return [{ rule: orderRule, ...summary, involved }];
  }
  return [];
}

/**
 * Checks dequeues that reported an empty queue. Each must overlap an instant at which the queue could be
 * empty. Such periods begin at a dequeue's call and end at an enqueue's return.
 */
function foundEmpty(
  operations: readonly QueueOperation[],
  stays: readonly QueueItem[],
  gone: UnseenItems,
): RecipeViolation<'not empty'>[] {
  const sure = stays
    .flatMap(({ put, take }) => {
      const from = operations[put]?.returnNs ?? Infinity;
      const until = take === null ? from : (operations[take] as QueueOperation).callNs;
      return from < until ? [{ put, from, until }] : [];
    })
    .sort((a, b) => a.from - b.from || a.put - b.put);
  const emptyDequeues = operations
    .flatMap(({ kind, value, callNs, returnNs }, at) =>
      kind === 'dequeue' && value === null && returnNs !== null ? [{ at, callNs, returnNs }] : [],
    )
    .sort((a, b) => a.callNs - b.callNs || a.at - b.at);
  const releases = operations
    .flatMap(({ kind, callNs }) => (kind === 'dequeue' ? [callNs] : []))
    .sort((a, b) => a - b);
  // The instants at which the queue may become empty. `freeMoments` finds, for each of them, the next one at
  // which it really can be.
  const instants = [...releases, ...emptyDequeues.map(({ callNs }) => callNs)].sort((a, b) => a - b);
  const freeFrom = freeMoments(instants, sure, gone);
  return emptyDequeues.flatMap(({ at, callNs, returnNs }) => {
    const free = freeFrom[partitionPoint(instants, (ns) => ns < callNs)] ?? Infinity;
    if (free <= returnNs) return [];
    const there = sure.filter(({ from, until }) => from < callNs && callNs < until);
    const longest = there.reduce((a, b) => (b.until > a.until ? b : a), there[0] ?? { put: -1, until: 0 });
    const held = longest.put >= 0 ? longest.put : (gone.left(callNs, callNs) as number);
    const summary = about('queue:falselyEmpty').msg(
      'queue/falsely-empty',
      'a client found the queue empty while {value} was in it',
      {
        value: operations[held]?.value ?? null,
      },
    );
    return [{ rule: 'not empty' as const, ...summary, involved: [held, at] }];
  });
}

/** For each instant, returns the first instant at or after it at which the queue could be empty. */
function freeMoments(
  instants: readonly number[],
  sure: readonly { readonly from: number; readonly until: number }[],
  gone: UnseenItems,
): Float64Array {
  const ends = sure.map(({ until }) => until).sort((a, b) => a - b);
  const free = new Float64Array(instants.length + 1).fill(Infinity);
  for (let at = instants.length - 1; at >= 0; at--) {
    const ns = instants[at] as number;
    const held = partitionPoint(sure, ({ from }) => from < ns) - partitionPoint(ends, (until) => until <= ns);
    free[at] = held === 0 && gone.left(ns, ns) === null ? ns : (free[at + 1] as number);
  }
  return free;
}

function nothingLost(
  operations: readonly QueueOperation[],
  gone: UnseenItems,
): RecipeViolation<'nothing lost'>[] {
  const left = gone.left(Infinity, Infinity);
  if (left === null) return [];
  const summary = about('lostItem').msg('queue/item-lost', '{value} was put and never taken', {
    value: operations[left]?.value ?? null,
  });
  return [{ rule: 'nothing lost', ...summary, involved: [left] }];
}

/** Checks only FIFO order. */
function onlyOrder(operations: readonly QueueOperation[]): RecipeViolation<typeof orderRule>[] {
  return checkQueue(operations, false).flatMap(({ rule, ...found }) =>
    rule === orderRule ? [{ rule, ...found }] : [],
  );
}

export interface PriorityOperation extends QueueOperation {
  /** Lower values are dequeued first. For a dequeue, the priority of the item that it returned. */
  readonly priority: number;
}

/**
 * Checks that no item is dequeued while a higher-priority item is queued for the whole dequeue, and that
 * equal priorities are FIFO.
 */
export function checkPriorities(
  operations: readonly PriorityOperation[],
): RecipeViolation<'most urgent first' | 'first in, first out'>[] {
  return [...mostUrgentFirst(operations), ...oldestFirst(operations)];
}

function oldestFirst(operations: readonly PriorityOperation[]): RecipeViolation<'first in, first out'>[] {
  const byPriority = new Map<number, number[]>();
  // A dequeue without a response may have removed an item of any priority.
  const lost = operations.flatMap(({ value, returnNs }, at) =>
    value === null && returnNs === null ? [at] : [],
  );
  operations.forEach(({ priority, value }, at) => {
    if (value === null) return;
    addTo(byPriority, priority, at);
  });
  return [...byPriority.values()]
    .map((places) => [...places, ...lost])
    .flatMap((places) =>
      onlyOrder(places.map((at) => operations[at] as PriorityOperation)).map((violation) => ({
        ...violation,
        involved: violation.involved.map((at) => places[at] as number),
      })),
    );
}

function mostUrgentFirst(operations: readonly PriorityOperation[]): RecipeViolation<'most urgent first'>[] {
  const taken = new Map<string, PriorityOperation>();
  // An item may be gone from the time of the first dequeue without a response.
  let lostSinceNs = Infinity;
  for (const operation of operations) {
    if (operation.kind !== 'dequeue') continue;
    if (operation.value !== null) taken.set(operation.value, operation);
    else if (operation.returnNs === null) lostSinceNs = Math.min(lostSinceNs, operation.callNs);
  }
  const enqueues = operations
    .map((operation, at) => ({ ...operation, at }))
    .filter(({ kind }) => kind === 'enqueue');
  return operations.flatMap((take, at) => {
    if (take.kind !== 'dequeue' || take.value === null || take.returnNs === null) return [];
    const { returnNs } = take;
    const passedOver = enqueues.find((put) => {
      if (put.value === null || put.priority >= take.priority || !isOver(put, take)) return false;
      const its = taken.get(put.value);
      return its === undefined ? lostSinceNs > returnNs : its.callNs > returnNs;
    });
    if (passedOver === undefined) return [];
    const summary = msg(
      'queue/priority-inversion',
      '{value} of priority {priority} was taken while {otherValue} of priority {otherPriority} was still queued',
      {
        value: take.value,
        priority: take.priority,
        otherValue: passedOver.value,
        otherPriority: passedOver.priority,
      },
    );
    return [{ rule: 'most urgent first', ...summary, involved: [at, passedOver.at] }];
  });
}
