/**
 * Queues (etcd: recipe.Queue, recipe.PriorityQueue): what is taken was put, once; the first first, or the most urgent first; nobody finds a
 * queue empty while something is in it.
 *
 *     client 1   enqueue a |---|   enqueue b |---|
 *     client 2                                      dequeue: b |---|   dequeue: a |---|      <- broken: a was put first
 *
 * Times decide only where one operation was over before the other began. Linear but for sorting: no search.
 */
import type { Fields } from '../history/file_reading.ts';
import type { Operation } from '../history/operation.ts';
import { type CheckOptions, judgeHistory, type LinearizabilityReport } from '../linearizability/check.ts';
import { impossible, type Model } from '../linearizability/model.ts';
import {
  foundIn,
  isOver,
  judged,
  judgedBySearch,
  type RecipeForm,
  type RecipeViolation,
  type Span,
  span,
} from './recipe_form.ts';
import { msg } from '../../base/message.ts';

const queueForm: RecipeForm = {
  recipe: 'queue',
  id: 'recipe/queue',
  guarantee:
    'What is taken was put, once, and what was put first is taken first; nobody finds it empty while something is in it; a drained queue lost nothing.',
  head: ['drained'],
  read: (head, lines) => {
    const drained = head.flag('drained');
    const operations = lines.map((fields) => queueOperation(fields, []));
    return {
      operations: operations.length,
      judge: (budget) => {
        if (!isPutAgain(operations))
          return judged(foundIn(checkQueue(operations, drained), { items: operations, lines }));
        const equal = operations.map((each) => ({ ...each, priority: 0 }));
        return judgedBySearch(searchPriorityQueue(equal, drained, { ...budget, describe: queueWords }));
      },
    };
  },
};

const priorityQueueForm: RecipeForm = {
  recipe: 'priorityQueue',
  id: 'recipe/priority-queue',
  guarantee:
    'What is taken was put, once, and nothing is taken while something more urgent is waiting; of the same priority what was put first is taken first; nobody finds it empty while something is in it; a drained queue lost nothing.',
  head: ['drained'],
  read: (head, lines) => {
    const drained = head.has('drained') && head.flag('drained');
    const operations = lines.map((fields): PriorityOperation => ({
      ...queueOperation(fields, ['priority']),
      // Who found it empty took nothing of any priority.
      priority: fields.has('priority') || fields.has('value') ? fields.integer('priority') : 0,
    }));
    return {
      operations: operations.length,
      judge: (budget) => {
        const found = isPutAgain(operations)
          ? []
          : [...withoutOrder(checkQueue(operations, drained)), ...checkPriorities(operations)];
        if (found.length > 0) return judged(foundIn(found, { items: operations, lines }));
        return judgedBySearch(searchPriorityQueue(operations, drained, budget));
      },
    };
  },
};

/** Then nobody can tell by a value who put it: it takes a search. */
function isPutAgain(operations: readonly QueueOperation[]): boolean {
  const put = operations.flatMap(({ kind, value }) => (kind === 'enqueue' ? [value] : []));
  return new Set(put).size < put.length;
}

function queueWords({ kind, value }: QueueOperation): string {
  return value === null ? `${kind}()` : `${kind}(${JSON.stringify(value)})`;
}

export const queueRecipes: readonly RecipeForm[] = [queueForm, priorityQueueForm];

function queueOperation(fields: Fields, more: readonly string[]): QueueOperation {
  fields.refuseOthers(['type', 'value', 'call', 'return', ...more]);
  const kind = fields.oneOf('type', ['enqueue', 'dequeue']);
  return { kind, value: fields.has('value') ? fields.text('value') : null, ...span(fields) };
}

export interface QueueOperation extends Span {
  readonly kind: 'enqueue' | 'dequeue';
  /** Unique among the values enqueued; null: a dequeue that found the queue empty, or whose answer nobody heard. */
  readonly value: string | null;
}

const orderRule = 'first in, first out';

type QueueRule = 'once' | 'no inventions' | 'nothing lost' | 'not empty' | typeof orderRule;

/**
 * A queue: what is taken was put, once; what was put first is taken first; nobody finds it empty while something is in it; with
 * `drained`, everything that was certainly put was taken. An operation without a return may or may not have happened.
 *
 * Exact for values that are put once (Henzinger, Sezgin, Vafeiadis: Aspect-oriented linearizability proofs, 2013). What was put and is never
 * seen again must have been taken by dequeues whose answers nobody heard, one each. All that asks for it has one form: everything whose
 * enqueue returned before x was gone by y. As these sets lie in each other, it is enough that each is no larger than the number of such
 * dequeues that were called by y.
 */
export function checkQueue(
  operations: readonly QueueOperation[],
  drained: boolean,
): RecipeViolation<QueueRule>[] {
  const { violations, stays } = pairUp(operations);
  const gone = new Unseen(operations, stays);
  return [
    ...violations,
    ...firstInFirstOut(operations, stays, gone),
    ...foundEmpty(operations, stays, gone),
    ...(drained ? nothingLost(operations, gone) : []),
  ];
}

/** A value that was put, and who took it as far as is known. */
interface Stay {
  readonly put: number;
  readonly take: number | null;
}

function pairUp(operations: readonly QueueOperation[]): {
  readonly violations: RecipeViolation<QueueRule>[];
  readonly stays: readonly Stay[];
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
        ...msg('queue/taken-twice', '{value} was taken twice', { value }),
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
        : msg('queue/never-enqueued', ', but nobody put it'),
    });
    violations.push({ rule: 'no inventions', ...summary, involved: isEarly ? [from, at] : [at] });
  }
  return { violations, stays: [...put].map(([value, at]) => ({ put: at, take: taken.get(value) ?? null })) };
}

/** Values that were certainly put, and that nobody is known to have taken; and the dequeues that may have. */
class Unseen {
  /** When their enqueues had returned, in order, with these. */
  private readonly puts: readonly (readonly [number, number])[];
  private readonly lostCalls: readonly number[];

  constructor(operations: readonly QueueOperation[], stays: readonly Stay[]) {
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

  /** The enqueue of one that can't have been gone by `byNs`, of those that had been put before `beforeNs`; null if all can. */
  left(beforeNs: number, byNs: number): number | null {
    const lost = countWhere(this.lostCalls, (callNs) => callNs <= byNs);
    const left = this.puts[lost];
    return left !== undefined && left[0] < beforeNs ? left[1] : null;
  }
}

/** How many of a sorted list fit, which are the first ones. */
function countWhere<Item>(sorted: readonly Item[], fits: (item: Item) => boolean): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (fits(sorted[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Going through what was taken in the order it was put: nobody may have been taken whole before somebody put whole before it. */
function firstInFirstOut(
  operations: readonly QueueOperation[],
  stays: readonly Stay[],
  gone: Unseen,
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
        ? msg('queue/not-taken', 'nobody had taken {value}', { value: one ?? null })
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
 * Nobody finds a queue empty unless there is a moment in the look at which nothing need be in it. Such moments begin where something may have
 * been taken, and end where something has been put.
 */
function foundEmpty(
  operations: readonly QueueOperation[],
  stays: readonly Stay[],
  gone: Unseen,
): RecipeViolation<'not empty'>[] {
  const sure = stays
    .flatMap(({ put, take }) => {
      const from = operations[put]?.returnNs ?? Infinity;
      const until = take === null ? from : (operations[take] as QueueOperation).callNs;
      return from < until ? [{ put, from, until }] : [];
    })
    .sort((a, b) => a.from - b.from || a.put - b.put);
  const looks = operations
    .flatMap(({ kind, value, callNs, returnNs }, at) =>
      kind === 'dequeue' && value === null && returnNs !== null ? [{ at, callNs, returnNs }] : [],
    )
    .sort((a, b) => a.callNs - b.callNs || a.at - b.at);
  const releases = operations
    .flatMap(({ kind, callNs }) => (kind === 'dequeue' ? [callNs] : []))
    .sort((a, b) => a - b);
  // The moments are taken from the last to the first, so that each look knows the next one that is free.
  const moments = [...releases, ...looks.map(({ callNs }) => callNs)].sort((a, b) => a - b);
  const freeFrom = freeMoments(moments, sure, gone);
  return looks.flatMap(({ at, callNs, returnNs }) => {
    const free = freeFrom[countWhere(moments, (ns) => ns < callNs)] ?? Infinity;
    if (free <= returnNs) return [];
    const there = sure.filter(({ from, until }) => from < callNs && callNs < until);
    const longest = there.reduce((a, b) => (b.until > a.until ? b : a), there[0] ?? { put: -1, until: 0 });
    const held = longest.put >= 0 ? longest.put : (gone.left(callNs, callNs) as number);
    const summary = msg('queue/falsely-empty', 'somebody found the queue empty while {value} was in it', {
      value: operations[held]?.value ?? null,
    });
    return [{ rule: 'not empty' as const, ...summary, involved: [held, at] }];
  });
}

/** For each of the moments the first from there on at which nothing need be in the queue. */
function freeMoments(
  moments: readonly number[],
  sure: readonly { readonly from: number; readonly until: number }[],
  gone: Unseen,
): Float64Array {
  const ends = sure.map(({ until }) => until).sort((a, b) => a - b);
  const free = new Float64Array(moments.length + 1).fill(Infinity);
  for (let at = moments.length - 1; at >= 0; at--) {
    const ns = moments[at] as number;
    const held = countWhere(sure, ({ from }) => from < ns) - countWhere(ends, (until) => until <= ns);
    free[at] = held === 0 && gone.left(ns, ns) === null ? ns : (free[at + 1] as number);
  }
  return free;
}

function nothingLost(operations: readonly QueueOperation[], gone: Unseen): RecipeViolation<'nothing lost'>[] {
  const left = gone.left(Infinity, Infinity);
  if (left === null) return [];
  const summary = msg('queue/item-lost', '{value} was put and never taken', {
    value: operations[left]?.value ?? null,
  });
  return [{ rule: 'nothing lost', ...summary, involved: [left] }];
}

/** What holds for a queue that gives by other rules than who came first, too. */
function withoutOrder(violations: readonly RecipeViolation<QueueRule>[]): RecipeViolation<QueueRule>[] {
  return violations.filter(({ rule }) => rule !== orderRule);
}

/** That what was put first is taken first, alone. */
function onlyOrder(operations: readonly QueueOperation[]): RecipeViolation<typeof orderRule>[] {
  return checkQueue(operations, false).flatMap(({ rule, ...found }) =>
    rule === orderRule ? [{ rule, ...found }] : [],
  );
}

export interface PriorityOperation extends QueueOperation {
  /** The lower, the sooner. Of a dequeue: that of what it took. */
  readonly priority: number;
}

/**
 * Nothing is taken while something more urgent is in the queue for the whole time of the dequeue, and of the same priority what was put
 * first is taken first.
 */
export function checkPriorities(
  operations: readonly PriorityOperation[],
): RecipeViolation<'most urgent first' | 'first in, first out'>[] {
  return [...mostUrgentFirst(operations), ...oldestFirst(operations)];
}

function oldestFirst(operations: readonly PriorityOperation[]): RecipeViolation<'first in, first out'>[] {
  const byPriority = new Map<number, number[]>();
  // Nobody knows which of them took what was never seen again.
  const lost = operations.flatMap(({ value, returnNs }, at) =>
    value === null && returnNs === null ? [at] : [],
  );
  operations.forEach(({ priority, value }, at) => {
    if (value === null) return;
    const known = byPriority.get(priority);
    if (known === undefined) byPriority.set(priority, [at]);
    else known.push(at);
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
  // What a dequeue that nobody heard of took may be gone since its call.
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
      '{value} of priority {priority} was taken while {otherValue} of priority {otherPriority} waited',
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

/**
 * The rules above know no order of all operations, and let some histories pass that have none. This looks for one: exact, but it may run out of
 * steps.
 */
export function searchPriorityQueue(
  operations: readonly PriorityOperation[],
  drained: boolean,
  options: CheckOptions,
): LinearizabilityReport {
  const all = operations.map((input, at): Operation<PriorityOperation, null> => ({
    id: at + 1,
    process: at + 1,
    input,
    callNs: input.callNs,
    callSequence: 0,
    returnNs: input.returnNs,
    returnSequence: 1,
    outcome: input.returnNs === null ? { status: 'unknown' } : { status: 'ok', output: null },
  }));
  const end = { kind: 'dequeue', value: null, priority: 0, callNs: Infinity, returnNs: Infinity } as const;
  const last = {
    id: 0,
    process: 0,
    input: end,
    callNs: Infinity,
    callSequence: 2,
    returnNs: Infinity,
    returnSequence: 3,
  };
  const history = drained ? [...all, { ...last, outcome: { status: 'ok', output: null } } as const] : all;
  return judgeHistory(history, priorityQueueModel, options);
}

/** The state: what is in the queue, in the order in which it was put. */
const priorityQueueModel: Model<readonly PriorityOperation[], PriorityOperation, null> = {
  initial: [],
  key: (held) => held.map(({ value, priority }) => JSON.stringify([value, priority])).join(),
  step: (held, operation) => {
    if (operation.kind === 'enqueue') return [...held, operation];
    const [first, ...others] = held;
    if (first === undefined)
      return operation.value === null && operation.returnNs !== null ? held : impossible;
    const next = others.reduce((a, b) => (b.priority < a.priority ? b : a), first);
    // Nobody heard what a lost one took.
    const isRight =
      operation.value === next.value || (operation.value === null && operation.returnNs === null);
    return isRight ? held.filter((each) => each !== next) : impossible;
  },
  describe: ({ kind, value, priority }) =>
    value === null ? `${kind}()` : `${kind}(${JSON.stringify(value)}, priority ${priority})`,
  describeState: (held) =>
    held.length === 0
      ? msg('state/queue-empty', 'the queue is empty')
      : msg('state/queue', '{items} wait', { items: held.map(({ value }) => value).join(', ') }),
};
