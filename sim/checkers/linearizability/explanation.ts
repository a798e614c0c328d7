/**
 * Says why a history has no order, in sentences that a person can check by hand.
 *
 * First the culprit: the history is cut off ever earlier, until the shortest part that can't be explained is left; the operation that
 * returned last in it has no place. Then everything is removed that the contradiction does not need. What is left is mostly two or three
 * operations, and each place where the culprit could go is excluded by a time or by a state:
 *
 *     put(x, "1") by client 1, from 10 ms to 20 ms
 *     get(x) = absent by client 2, from 30 ms to 40 ms  <- has no place
 *     Before put(x, "1")? No: that had returned at 20 ms, and this one began at 30 ms.
 *     Right after put(x, "1")? No: the value is "1" then.
 *
 * Removing a write would make liars of those who saw it. So operations are not removed but loosened: a loosened write may have taken
 * effect at any time after its call, or never.
 */
import type { Operation } from '../history/operation.ts';
import { type FullModel, impossible, isOpen, type Partition } from './model.ts';
import { spanText, type TimeText } from './report.ts';
import { type MessageField, msg, type StructuredMessage } from '../../base/message.ts';
import { counted, indented, summaryOf } from '../history/messages.ts';

/** Why a part of a history is not linearizable: sentences for people, ids for the page. Operations go by their ids. */
export interface Explanation extends StructuredMessage {
  readonly key: string;
  /** The operation that can't be placed, and when it returned. */
  readonly culprit: number;
  readonly atNs: number;
  readonly details: readonly StructuredMessage[];
  /** An order of the longest explainable prefix, by time of return. Pending and unknown ones only where needed. */
  readonly prefix: readonly number[];
  /** These contradict each other whatever the others did; the culprit comes last. */
  readonly contradiction: readonly number[];
  /** Not held to anything, but what they could have written was seen by one in the contradiction. */
  readonly possible: readonly number[];
  /** False if the budget for explaining ran out, so that a smaller contradiction may exist. */
  readonly smallest: boolean;
  /** Where the culprit can't go, for one order of the others. */
  readonly positions: readonly ExcludedPosition[];
  /** Real time within the contradiction: the first had returned before the second was called. */
  readonly edges: readonly { readonly before: number; readonly after: number }[];
}

/** Explains a partition that its judge calls a violation. */
export function explain<State, Input, Output>(
  partition: Partition<State, Input, Output>,
  hints: ExplanationHints<State, Input, Output>,
  budget: StepBudget,
): Explanation {
  const { model, judge, key } = partition;
  const wording = new Wording(model, hints.time);
  const prefix = longestPrefix(partition, budget);
  const { culprit } = prefix;
  const { held, smallest } = smallestSubHistory(partition, prefix, budget);
  const orderOf = (operations: readonly Operation<Input, Output>[]): Operation<Input, Output>[] =>
    judge(operations, { stepsMax: budget.perQuestion }).order.map(
      (at) => operations[at] as Operation<Input, Output>,
    );
  const isHeld = new Set(held.filter((operation) => operation !== culprit));
  const scope = { operations: prefix.operations, model };
  const others = orderOf(
    holdingOnly(scope, (operation) => isHeld.has(operation)).filter(({ id }) => id !== culprit.id),
  );
  const possible = possibleOnes(partition, prefix, held, others, hints);
  const isExplained = others.length > 0 || isHeld.size === 0;
  const positions = isExplained ? excludedPositions(model, wording, others, culprit) : [];
  const context = {
    culprit,
    operations: partition.operations,
    refused: hints.refused ?? [],
    contradiction: held,
    wording,
  };
  const summary =
    hints.headline?.(context) ??
    msg('history/no-valid-position', '{operation}, has no place in any order of the operations{onKey}', {
      operation: wording.withTimes(culprit),
      onKey: onKey(key),
    });
  const orders = possible.length > 0 ? null : countOrders(model, [...isHeld]);
  return {
    key,
    culprit: culprit.id,
    atNs: culprit.returnNs ?? culprit.callNs,
    ...summary,
    details: [
      ...contradictionLines(wording, key, prefix.explained, held, possible, smallest),
      ...(held.length > 1 ? positionLines(positions, orders) : []),
    ],
    prefix: orderOf(prefix.operations.filter((operation) => operation !== culprit)).map(({ id }) => id),
    contradiction: held.map(({ id }) => id),
    possible: possible.map(({ id }) => id),
    smallest,
    positions,
    edges: edgesWithin(held),
  };
}

/** Operations that are not held but worth a line: the shown order needs them, or they wrote what somebody found. */
function possibleOnes<State, Input, Output>(
  { model, operations: all }: Partition<State, Input, Output>,
  { operations, culprit }: Prefix<Input, Output>,
  held: readonly Operation<Input, Output>[],
  others: readonly Operation<Input, Output>[],
  { couldExplain }: ExplanationHints<State, Input, Output>,
): Operation<Input, Output>[] {
  const ids = new Set(held.map(({ id }) => id));
  const needed = new Set(others.map(({ id }) => id));
  const worth = holdingOnly({ operations, model }, ({ id }) => ids.has(id))
    .filter((operation) => isOpen(operation) && operation.id !== culprit.id)
    .filter((operation) => needed.has(operation.id) || couldExplain?.(operation, held) === true);
  const worthIds = new Set(worth.map(({ id }) => id));
  return all.filter(({ id }) => worthIds.has(id));
}

const possibleLinesMax = 8;

function contradictionLines<State, Input, Output>(
  wording: Wording<State, Input, Output>,
  key: string,
  explained: number | null,
  held: readonly Operation<Input, Output>[],
  possible: readonly Operation<Input, Output>[],
  smallest: boolean,
): StructuredMessage[] {
  const culprit = held.at(-1);
  const line = (operation: Operation<Input, Output>): StructuredMessage =>
    indented(wording.withTimes(operation));
  const title =
    held.length === 1
      ? msg('history/contradicts-all', 'It contradicts all the others, wherever they are put:')
      : msg('history/contradiction-size', '{heading} {operations}:', {
          heading: smallest
            ? msg('history/smallest-contradiction', 'The smallest contradiction has')
            : msg('history/contradiction', 'A contradiction has'),
          operations: counted(held.length, 'operation'),
        });
  const lines = [
    prefixLine(key, explained),
    title,
    ...inOrderOfCalls(held).map((each) =>
      each === culprit
        ? msg('history/culprit-line', '{line}  <- has no place', { line: line(each) })
        : line(each),
    ),
  ];
  if (possible.length === 0) return lines;
  const left = possible.length - possibleLinesMax;
  return [
    ...lines,
    msg(
      'history/other-writers',
      'Others wrote one of these values. Wherever they go after their calls, or if they had no effect, it does not help:',
    ),
    ...inOrderOfCalls(possible).slice(0, possibleLinesMax).map(line),
    ...(left > 0
      ? [msg('history/more-operations', '  and {others}', { others: counted(left, 'other') })]
      : []),
  ];
}

/** Where there is but one object it has no name. */
function onKey(key: string): MessageField {
  return key === '' ? '' : msg('history/on-key', ' on {key}', { key });
}

function prefixLine(key: string, explained: number | null): StructuredMessage {
  if (explained === null)
    return msg(
      'history/no-order',
      'Not all operations{onKey} can be put in an order that explains every answer.',
      { onKey: onKey(key) },
    );
  if (explained === 0)
    return msg('history/first-to-return', 'It was the first operation{onKey} to return.', {
      onKey: onKey(key),
    });
  const first = explained === 1 ? msg('unit/operation', 'operation') : counted(explained, 'operation');
  return msg(
    'history/valid-prefix',
    "The first {operations}{onKey} to return can be put in an order that explains every answer; the next one can't be added.",
    { operations: first, onKey: onKey(key) },
  );
}

function inOrderOfCalls<Input, Output>(
  operations: readonly Operation<Input, Output>[],
): Operation<Input, Output>[] {
  return [...operations].sort((a, b) => a.callNs - b.callNs || a.callSequence - b.callSequence);
}

function positionLines(positions: readonly ExcludedPosition[], orders: number | null): StructuredMessage[] {
  if (positions.length === 0) return [];
  const several = msg('history/several-orders', 'The others have several possible orders. In one of them:');
  return [
    orders === 1
      ? msg('history/positions', 'Where could it go?')
      : msg('history/positions-with-note', 'Where could it go? {note}', { note: several }),
    ...positions.map((position) => indented(summaryOf(position))),
  ];
}

/** Of a contradiction that could not be made small: thousands of operations would make millions of edges. */
const drawnMax = 200;

function edgesWithin<Input, Output>(
  held: readonly Operation<Input, Output>[],
): { before: number; after: number }[] {
  if (held.length > drawnMax) return [];
  const ordered = [...held].sort(compareReturns);
  return ordered.flatMap((before) =>
    ordered
      .filter((after) => precedes(before, after))
      .map((after) => ({ before: before.id, after: after.id })),
  );
}

export interface HeadlineContext<State, Input, Output> {
  readonly culprit: Operation<Input, Output>;
  /** All operations on the key that may have had an effect, and those that certainly had none. */
  readonly operations: readonly Operation<Input, Output>[];
  readonly refused: readonly Operation<Input, Output>[];
  /** The culprit and those it contradicts. */
  readonly contradiction: readonly Operation<Input, Output>[];
  readonly wording: Wording<State, Input, Output>;
}

/** What explaining can use beside the model. */
export interface ExplanationHints<State, Input, Output> {
  readonly time: TimeText;
  readonly refused?: readonly Operation<Input, Output>[];
  /** Says the violation in one sentence, or null if it can't. */
  readonly headline?: (context: HeadlineContext<State, Input, Output>) => StructuredMessage | null;
  /** Whether an open operation could explain what one of the others found. */
  readonly couldExplain?: (
    open: Operation<Input, Output>,
    held: readonly Operation<Input, Output>[],
  ) => boolean;
}

/** A part of a second. */
const verdictStepsMax = 2_000_000;

/** Steps that are left for explaining. Explaining stops where they end, with what was found until then. */
export class StepBudget {
  left: number;
  /** So that one hard question doesn't take everything. */
  readonly perQuestion: number;

  /** `verdictSteps`: what it took to find the violation. To find the culprit is to ask that again some 15 times. */
  constructor(operations: number, stepsMax: number, verdictSteps: number) {
    const again = Math.min(verdictSteps, verdictStepsMax);
    this.left = Math.min(stepsMax, Math.max(200_000, 300 * operations, 15 * again));
    this.perQuestion = Math.max(20_000, 20 * operations, 2 * again);
  }
}

type Verdict = 'linearizable' | 'violation' | 'unknown';

function judgeWithin<State, Input, Output>(
  { judge }: Partition<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  budget: StepBudget,
): Verdict {
  const { verdict, steps } = judge(operations, {
    stepsMax: Math.max(1, Math.min(budget.left, budget.perQuestion)),
  });
  budget.left -= steps;
  return verdict;
}

/** Negative if `a` had returned before `b` did. Only for operations that returned. */
export function compareReturns<Input, Output>(
  a: Operation<Input, Output>,
  b: Operation<Input, Output>,
): number {
  return (
    (a.returnNs ?? 0) - (b.returnNs ?? 0) || (a.returnSequence ?? 0) - (b.returnSequence ?? 0) || a.id - b.id
  );
}

/** Real time: `a` had returned before `b` was called, so `a` must come first. */
export function precedes<Input, Output>(a: Operation<Input, Output>, b: Operation<Input, Output>): boolean {
  if (isOpen(a) || a.returnNs === null) return false;
  return a.returnNs < b.callNs || (a.returnNs === b.callNs && (a.returnSequence ?? 0) < b.callSequence);
}

/**
 * Holds only some operations to their answers and their times of return. The others are loosened: writes may have taken effect
 * or not, at any time after their calls; reads are left out. Leaving writes out, too, would make lies out of those who saw
 * them; loosening one can only make a history easier to explain.
 */
function holdingOnly<State, Input, Output>(
  { operations, model }: Pick<Partition<State, Input, Output>, 'operations' | 'model'>,
  held: (operation: Operation<Input, Output>) => boolean,
): Operation<Input, Output>[] {
  const left: Operation<Input, Output>[] = [];
  for (const operation of operations) {
    const { outcome, input } = operation;
    if (outcome.status !== 'ok' || held(operation)) left.push(operation);
    else if (model.writes(input, outcome.output)) left.push({ ...operation, outcome: { status: 'unknown' } });
  }
  return left;
}

interface Prefix<Input, Output> {
  /** How many operations can be explained, in the order of their returns; null if the budget didn't suffice to tell. */
  readonly explained: number | null;
  /** The next one to return: it can't be. */
  readonly culprit: Operation<Input, Output>;
  /** What had been called when the culprit returned; those still pending then are unknown. */
  readonly operations: readonly Operation<Input, Output>[];
}

/** The longest prefix, by time of return, that is linearizable, of a partition that is not. */
function longestPrefix<State, Input, Output>(
  partition: Partition<State, Input, Output>,
  budget: StepBudget,
): Prefix<Input, Output> {
  const returned = partition.operations.filter((operation) => !isOpen(operation)).sort(compareReturns);
  const until = (count: number): Operation<Input, Output>[] => {
    const last = returned[count - 1] as Operation<Input, Output>;
    const called = partition.operations.filter((operation) => !precedes(last, operation));
    const held = new Set(returned.slice(0, count));
    return holdingOnly({ operations: called, model: partition.model }, (operation) => held.has(operation));
  };
  // Linearizability is prefix-closed: find the first count that is a violation. All of them is one.
  let [low, high] = [0, returned.length];
  let exact = true;
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    const verdict = judgeWithin(partition, until(middle), budget);
    if (verdict === 'violation') high = middle;
    else low = middle;
    exact &&= verdict !== 'unknown';
  }
  return {
    explained: exact ? high - 1 : null,
    culprit: returned[high - 1] as Operation<Input, Output>,
    operations: until(high),
  };
}

interface SmallestSubHistory<Input, Output> {
  /** Held to their answers, the culprit among them: they contradict each other whatever the others did. */
  readonly held: readonly Operation<Input, Output>[];
  /** False if the budget ran out, so that it may be possible with fewer. */
  readonly smallest: boolean;
}

/** Loosens operations while the contradiction stays: halves first, then ever smaller pieces, then one by one. */
function smallestSubHistory<State, Input, Output>(
  partition: Partition<State, Input, Output>,
  { culprit, operations }: Prefix<Input, Output>,
  budget: StepBudget,
): SmallestSubHistory<Input, Output> {
  const scope = { operations, model: partition.model };
  let decided = true;
  const contradicts = (kept: ReadonlySet<Operation<Input, Output>>): boolean => {
    const verdict = judgeWithin(
      partition,
      holdingOnly(scope, (operation) => kept.has(operation)),
      budget,
    );
    decided &&= verdict !== 'unknown';
    return verdict === 'violation';
  };
  // Reads go first, so that what stays speaks of writes where it can.
  const isWrite = ({ input, outcome }: Operation<Input, Output>): boolean =>
    outcome.status === 'ok' && partition.model.writes(input, outcome.output);
  const closed = operations.filter((operation) => operation !== culprit && !isOpen(operation));
  let held = [...closed.filter((operation) => !isWrite(operation)), ...closed.filter(isWrite)];
  for (let piece = held.length; piece > 0 && budget.left > 0;) {
    let dropped = false;
    for (let at = 0; at < held.length && budget.left > 0;) {
      const rest = [...held.slice(0, at), ...held.slice(at + piece)];
      if (contradicts(new Set([...rest, culprit]))) {
        held = rest;
        dropped = true;
      } else {
        at += piece;
      }
    }
    // One by one until nothing can go any more.
    if (piece > 1) piece = Math.min(piece >> 1, Math.max(1, held.length >> 1));
    else if (!dropped) break;
  }
  return { held: [...held.sort(compareReturns), culprit], smallest: decided && budget.left > 0 };
}

/** A place in an order of other operations where the culprit can't go, and what keeps it out. */
interface ExcludedPosition extends StructuredMessage {
  /** Ids of the operations before and after the place; null at the ends. */
  readonly after: number | null;
  readonly before: number | null;
  readonly by: 'real time' | 'state';
  /** The operation that the culprit clashes with: it had returned before, or it finds another state then. */
  readonly clash: number | null;
}

const positionLinesMax = 12;

/** Goes through the places in `order`, one that explains all the others, and says of each why the culprit can't go there. */
function excludedPositions<State, Input, Output>(
  model: FullModel<State, Input, Output>,
  wording: Wording<State, Input, Output>,
  order: readonly Operation<Input, Output>[],
  culprit: Operation<Input, Output>,
): ExcludedPosition[] {
  const positions: ExcludedPosition[] = [];
  const earliest = order.findLastIndex((other) => precedes(other, culprit)) + 1;
  const barrier = order[earliest - 1];
  if (barrier !== undefined) {
    positions.push({
      after: null,
      before: barrier.id,
      by: 'real time',
      clash: barrier.id,
      ...msg(
        'history/position-before',
        'Before {barrier}? No: that had returned at {returnTime}, and this one began at {callTime}.',
        {
          barrier: wording.name(barrier),
          returnTime: wording.returned(barrier),
          callTime: wording.called(culprit),
        },
      ),
    });
  }
  let state = model.initial;
  for (let at = 0; at <= order.length && positions.length < positionLinesMax; at++) {
    const previous = order[at - 1];
    if (previous !== undefined) state = stepOf(model, state, previous) as State;
    if (at < earliest) continue;
    const place =
      previous === undefined
        ? msg('history/position-first', 'At the very beginning')
        : msg('history/position-after', 'Right after {previous}', { previous: wording.name(previous) });
    const { clash, reason } = clashAt(model, wording, state, order.slice(at), culprit);
    positions.push({
      after: previous?.id ?? null,
      before: order[at]?.id ?? null,
      by: 'state',
      clash,
      ...msg('history/position-excluded', '{place}? No: {reason}.', { place, reason }),
    });
  }
  return positions;
}

function stepOf<State, Input, Output>(
  model: FullModel<State, Input, Output>,
  state: State,
  { input, outcome }: Operation<Input, Output>,
): State | typeof impossible {
  return model.step(state, input, outcome.status === 'ok' ? outcome.output : undefined);
}

function clashAt<State, Input, Output>(
  model: FullModel<State, Input, Output>,
  wording: Wording<State, Input, Output>,
  state: State,
  rest: readonly Operation<Input, Output>[],
  culprit: Operation<Input, Output>,
): { clash: number | null; reason: StructuredMessage } {
  const fitted = stepOf(model, state, culprit);
  if (fitted === impossible)
    return {
      clash: null,
      reason: msg('history/state-mismatch', '{state} then', { state: wording.state(state) }),
    };
  let next: State = fitted as State;
  for (const later of rest) {
    const stepped: State | typeof impossible = stepOf(model, next, later);
    if (stepped === impossible) {
      return {
        clash: later.id,
        reason: msg(
          'history/later-state-mismatch',
          'it fits there, but for {later}, which comes later, {state} then',
          { later: wording.name(later), state: wording.state(next) },
        ),
      };
    }
    next = stepped as State;
  }
  return {
    clash: null,
    reason: msg('history/predecessors-mismatch', 'it fits there, but others that must come before it do not'),
  };
}

const ordersMax = 1000;
const operationsMax = 10;

/** How many orders explain the operations, open ones used or not; null if there are too many to count. */
function countOrders<State, Input, Output>(
  model: FullModel<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
): number | null {
  if (operations.length > operationsMax) return null;
  let orders = 0;
  const extend = (left: readonly Operation<Input, Output>[], state: State): void => {
    if (orders >= ordersMax) return;
    if (left.every((operation) => isOpen(operation))) orders++;
    for (const operation of left) {
      if (left.some((other) => other !== operation && precedes(other, operation))) continue;
      const next = stepOf(model, state, operation);
      if (next === impossible) continue;
      extend(
        left.filter((other) => other !== operation),
        next,
      );
    }
  };
  extend(operations, model.initial);
  return orders >= ordersMax ? null : orders;
}

/** Words for operations of one model. */
export class Wording<State, Input, Output> {
  private readonly model: FullModel<State, Input, Output>;
  readonly time: TimeText;

  constructor(model: FullModel<State, Input, Output>, time: TimeText) {
    this.model = model;
    this.time = time;
  }

  /** `get(x) = "2" by client 3` */
  name({ input, outcome, process, client }: Operation<Input, Output>): StructuredMessage {
    const said = this.model.describe(input, outcome.status === 'ok' ? outcome.output : undefined);
    return msg('history/operation', '{call} by {client}', {
      call: said,
      client: client ?? msg('history/client', 'client {process}', { process }),
    });
  }

  state(state: State): MessageField {
    return this.model.describeState(state);
  }

  /** `get(x) = "2" by client 3, from 300 ms to 310 ms` */
  withTimes(operation: Operation<Input, Output>): StructuredMessage {
    const { callNs, returnNs, outcome } = operation;
    const name = this.name(operation);
    const from = msg('history/operation-start', '{operation}, from {time}', {
      operation: name,
      time: this.time(callNs),
    });
    if (outcome.status === 'fail')
      return msg('history/operation-failed', '{operation}, refused without effect', { operation: from });
    if (isOpen(operation))
      return msg(
        'history/operation-unknown',
        '{operation}, outcome unknown: it may have taken effect at any time after that',
        { operation: from },
      );
    return returnNs === null
      ? from
      : msg('history/operation-interval', '{operation}, {interval}', {
          operation: name,
          interval: spanText(this.time, callNs, returnNs),
        });
  }

  /** `from 300 ms to 310 ms` */
  span({ callNs, returnNs }: Operation<Input, Output>): StructuredMessage {
    return returnNs === null
      ? msg('history/open-interval', 'from {time} on', { time: this.time(callNs) })
      : spanText(this.time, callNs, returnNs);
  }

  called({ callNs }: Operation<Input, Output>): StructuredMessage {
    return this.time(callNs);
  }

  returned({ returnNs }: Operation<Input, Output>): StructuredMessage {
    return returnNs === null ? msg('history/unknown-time', 'an unknown time') : this.time(returnNs);
  }
}
