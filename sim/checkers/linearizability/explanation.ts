/**
 * Explains why a history is not linearizable, in a form that a person can verify by hand.
 *
 * First, a binary search finds the shortest prefix that is not linearizable. The last operation to return in
 * that prefix is the culprit. Then everything that the contradiction does not need is dropped, which usually
 * leaves two or three operations. Real time or the model's state excludes each position for the culprit:
 *
 *     put(x, "1") by client 1, from 10 ms to 20 ms
 *     get(x) = absent by client 2, from 30 ms to 40 ms  <- has no place
 *     Before put(x, "1")? No: that had returned at 20 ms, and this one began at 30 ms.
 *     Right after put(x, "1")? No: the value is "1" at that point.
 *
 * Deleting a write would invalidate the reads that saw it. So writes are relaxed instead: a relaxed write may
 * take effect at any time after its call, or never.
 *
 * If many operations remain, the start of the history is summarized by the state that it leads to
 * (window.ts). All budgets count search steps, so a history gets the same explanation on every machine.
 */
import type { Operation } from '../history/operation.ts';
import { minimize } from './minimize.ts';
import { type FullModel, holdingOnly, impossible, isOpen, type Partition } from './model.ts';
import { spanText, type TimeText } from './report.ts';
import { windowAfter } from './window.ts';
import { type MessageField, messageOf, msg, type StructuredMessage } from '../../base/message.ts';
import { counted, indented } from '../history/messages.ts';

/**
 * The evidence that a partition is not linearizable: messages for people, and operation ids for the viewer.
 */
export interface Explanation extends StructuredMessage {
  /** The partition's key. */
  readonly key: string;
  /** The id of the operation that cannot be linearized. */
  readonly culprit: number;
  /** The time at which the culprit returned. */
  readonly atNs: number;
  /** Further lines of explanation. */
  readonly details: readonly StructuredMessage[];
  /**
   * A linearization of the longest valid prefix (by return time). Includes pending and unknown operations
   * only where needed.
   */
  readonly prefix: readonly number[];
  /**
   * The number of operations, in order of return, that the explanation replaces by the state they lead to. 0
   * if it starts from the initial state.
   */
  readonly summarized: number;
  /**
   * Operations that contradict each other regardless of all that are not summarized. The culprit comes last.
   */
  readonly contradiction: readonly number[];
  /**
   * The writes that the contradiction does not need, but whose value one of its operations observed. They are
   * treated as if they may have taken effect at any time after their call, or never.
   */
  readonly possible: readonly number[];
  /** False if the budget for explaining ran out, so that a smaller contradiction may exist. */
  readonly smallest: boolean;
  /**
   * Each position at which the culprit could go in one valid order of the other operations, with the reason
   * why it cannot.
   */
  readonly positions: readonly ExcludedPosition[];
  /**
   * The real-time order among the contradicting operations: operation `before` returned before operation
   * `after` was called.
   */
  readonly edges: readonly { readonly before: number; readonly after: number }[];
}

/** Explains a partition that its checker found not linearizable. */
export function explain<State, Input, Output>(
  partition: Partition<State, Input, Output>,
  hints: ExplanationHints<State, Input, Output>,
  budget: StepBudget,
): Explanation {
  const { key } = partition;
  const formatter = new OperationFormatter(partition.model, hints.time);
  const prefix = longestPrefix(partition, budget);
  const { culprit } = prefix;
  const untilCulprit = { ...partition, operations: prefix.operations };
  const whole = smallestSubHistory(untilCulprit, culprit, budget);
  const { scope, early, held, smallest } =
    (whole.held.length > readableMax ? smallestInWindow(untilCulprit, culprit, budget.renewed()) : null) ??
    whole;
  const { model } = scope;
  const orderOf = (
    { checker }: Partition<State, Input, Output>,
    operations: readonly Operation<Input, Output>[],
  ): Operation<Input, Output>[] => {
    const rest = operations.filter(({ id }) => id !== culprit.id);
    return checker(rest, { stepsMax: budget.perSearch }).order.map(
      (at) => rest[at] as Operation<Input, Output>,
    );
  };
  const isHeld = new Set(held.filter((operation) => operation !== culprit));
  const others = orderOf(
    scope,
    holdingOnly(scope, (operation) => isHeld.has(operation)),
  );
  const possible = possibleOnes(partition, { operations: scope.operations, culprit }, held, others, hints);
  const isExplained = others.length > 0 || isHeld.size === 0;
  const positions = isExplained ? excludedPositions(model, formatter, others, culprit) : [];
  const context = {
    culprit,
    operations: partition.operations,
    refused: hints.refused ?? [],
    contradiction: whole.held,
    formatter,
  };
  const summary =
    hints.headline?.(context) ??
    msg('history/no-valid-position', '{operation}, has no place in any order of the operations{onKey}', {
      operation: formatter.withTimes(culprit),
      onKey: onKey(key),
    });
  const orders = possible.length > 0 ? null : countOrders(model, [...isHeld]);
  return {
    key,
    culprit: culprit.id,
    atNs: culprit.returnNs ?? culprit.callNs,
    ...summary,
    details: [
      prefixLine(key, prefix.explained),
      ...summaryLines(formatter, model, early),
      ...contradictionLines(formatter, held, possible, smallest),
      ...(held.length > 1 ? positionLines(positions, orders) : []),
    ],
    prefix: orderOf(partition, prefix.operations).map(({ id }) => id),
    summarized: early.length,
    contradiction: held.map(({ id }) => id),
    possible: possible.map(({ id }) => id),
    smallest,
    positions,
    edges: edgesWithin(held),
  };
}

/**
 * Returns the operations outside the contradiction that the explanation should still list: those that the
 * displayed order needs, and those that wrote an observed value.
 */
function possibleOnes<State, Input, Output>(
  { model, operations: all }: Partition<State, Input, Output>,
  { operations, culprit }: Pick<Prefix<Input, Output>, 'operations' | 'culprit'>,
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

/** Describes the state in which a window starts, and the last write that led to it. */
function summaryLines<State, Input, Output>(
  formatter: OperationFormatter<State, Input, Output>,
  model: FullModel<State, Input, Output>,
  early: readonly Operation<Input, Output>[],
): StructuredMessage[] {
  if (early.length === 0) return [];
  const lastWrite = early.findLast((operation) => isCompletedWrite(model, operation));
  return [
    msg('history/summarized', 'After the first {operations}, in every valid order, {state}.', {
      operations: counted(early.length, 'operation'),
      state: formatter.state(model.initial),
    }),
    ...(lastWrite === undefined
      ? []
      : [
          msg('history/last-summarized-write', 'The last write among them to return is {operation}.', {
            operation: formatter.withTimes(lastWrite),
          }),
        ]),
  ];
}

const possibleLinesMax = 8;

function contradictionLines<State, Input, Output>(
  formatter: OperationFormatter<State, Input, Output>,
  held: readonly Operation<Input, Output>[],
  possible: readonly Operation<Input, Output>[],
  smallest: boolean,
): StructuredMessage[] {
  const culprit = held.at(-1);
  const line = (operation: Operation<Input, Output>): StructuredMessage =>
    indented(formatter.withTimes(operation));
  const title =
    held.length === 1
      ? msg('history/contradicts-all', 'It contradicts the other operations, however they are ordered:')
      : msg('history/contradiction-size', '{heading} {operations}:', {
          heading: smallest
            ? msg('history/smallest-contradiction', 'The smallest contradiction has')
            : msg('history/contradiction', 'A contradiction has'),
          operations: counted(held.length, 'operation'),
        });
  const lines = [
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
      'Other operations wrote one of these values. The contradiction remains whenever they take effect, or if they never do:',
    ),
    ...inOrderOfCalls(possible).slice(0, possibleLinesMax).map(line),
    ...(left > 0
      ? [msg('history/more-operations', '  and {others}', { others: counted(left, 'other') })]
      : []),
  ];
}

/**
 * Returns the phrase " on KEY" for a message. It is empty if the key is empty, as it is when the history has
 * only one object.
 */
function onKey(key: string): MessageField {
  return key === '' ? '' : msg('history/on-key', ' on {key}', { key });
}

function prefixLine(key: string, explained: number | null): StructuredMessage {
  if (explained === null)
    return msg(
      'history/no-order',
      'Not all operations{onKey} can be put in an order that explains every response.',
      { onKey: onKey(key) },
    );
  if (explained === 0)
    return msg('history/first-to-return', 'It was the first operation{onKey} to return.', {
      onKey: onKey(key),
    });
  const first = explained === 1 ? msg('unit/operation', 'operation') : counted(explained, 'operation');
  return msg(
    'history/valid-prefix',
    "The first {operations}{onKey} to return can be put in an order that explains every response; the next one can't be added.",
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
    ...positions.map((position) => indented(messageOf(position))),
  ];
}

/**
 * The maximum number of operations in a contradiction for which the real-time `edges` are computed. Thousands
 * of operations would yield millions of edges.
 */
export const drawnMax = 200;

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
  /**
   * `operations` are all operations on the key that may have had an effect. `refused` are those that failed
   * and certainly had none.
   */
  readonly operations: readonly Operation<Input, Output>[];
  readonly refused: readonly Operation<Input, Output>[];
  /** The culprit and those it contradicts. */
  readonly contradiction: readonly Operation<Input, Output>[];
  readonly formatter: OperationFormatter<State, Input, Output>;
}

/** Optional inputs that improve an explanation. */
export interface ExplanationHints<State, Input, Output> {
  readonly time: TimeText;
  readonly refused?: readonly Operation<Input, Output>[];
  /** Summarizes the violation in one line. Return null to use the generic summary. */
  readonly headline?: (context: HeadlineContext<State, Input, Output>) => StructuredMessage | null;
  /**
   * Whether `open`, an operation without a response, could have written a value that one of the contradicting
   * (`held`) operations observed.
   */
  readonly couldExplain?: (
    open: Operation<Input, Output>,
    held: readonly Operation<Input, Output>[],
  ) => boolean;
}

/**
 * The cap on the violation search's cost when sizing the explanation's budget. This many steps take less than
 * a second.
 */
const verdictStepsMax = 2_000_000;

/** The search steps left for an explanation. When they run out, the best result so far is used. */
export class StepBudget {
  left: number;
  /** The limit per search, so that one hard search cannot use the whole budget. */
  readonly perSearch: number;
  private readonly limits: readonly [operations: number, stepsMax: number, verdictSteps: number];

  /**
   * `verdictSteps` is the cost of finding the violation. Finding the culprit repeats that search about 15
   * times.
   */
  constructor(operations: number, stepsMax: number, verdictSteps: number) {
    const again = Math.min(verdictSteps, verdictStepsMax);
    this.left = Math.min(stepsMax, Math.max(200_000, 300 * operations, 15 * again));
    this.perSearch = Math.max(20_000, 20 * operations, 2 * again);
    this.limits = [operations, stepsMax, verdictSteps];
  }

  /** Returns an unused budget of the same size. */
  renewed(): StepBudget {
    return new StepBudget(...this.limits);
  }
}

type Verdict = 'linearizable' | 'violation' | 'unknown';

function checkWithinBudget<State, Input, Output>(
  { checker }: Partition<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  budget: StepBudget,
): Verdict {
  const { verdict, steps } = checker(operations, {
    stepsMax: Math.max(1, Math.min(budget.left, budget.perSearch)),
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

interface Prefix<Input, Output> {
  /** The length of the valid prefix, in order of return. Null if the budget ran out first. */
  readonly explained: number | null;
  /** The next operation to return, which cannot be linearized. */
  readonly culprit: Operation<Input, Output>;
  /**
   * The operations that had been called when the culprit returned. Those that were still pending then have an
   * unknown outcome.
   */
  readonly operations: readonly Operation<Input, Output>[];
}

/**
 * Finds the longest linearizable prefix, by time of return, of a partition that is not linearizable as a
 * whole.
 */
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
  // Linearizability is prefix-closed, so binary search for the shortest violating prefix. The full history is
  // known to violate.
  let [low, high] = [0, returned.length];
  let exact = true;
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    const verdict = checkWithinBudget(partition, until(middle), budget);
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

interface SmallestSubHistory<State, Input, Output> {
  /** The operations that were considered, and the state in which they start. */
  readonly scope: Partition<State, Input, Output>;
  /** The operations that the scope's initial state summarizes, in order of return. */
  readonly early: readonly Operation<Input, Output>[];
  /**
   * The operations that were not relaxed, including the culprit. They contradict each other regardless of the
   * rest.
   */
  readonly held: readonly Operation<Input, Output>[];
  /** False if the budget ran out, so a smaller contradiction may exist. */
  readonly smallest: boolean;
}

/** Minimizes a contradiction by relaxing operations (ignoring their responses and return times). */
function smallestSubHistory<State, Input, Output>(
  scope: Partition<State, Input, Output>,
  culprit: Operation<Input, Output>,
  budget: StepBudget,
): SmallestSubHistory<State, Input, Output> {
  let decided = true;
  const contradicts = (others: readonly Operation<Input, Output>[]): boolean => {
    const kept = new Set(others).add(culprit);
    const relaxed = holdingOnly(scope, (operation) => kept.has(operation));
    const verdict = checkWithinBudget(scope, relaxed, budget);
    decided &&= verdict !== 'unknown';
    return verdict === 'violation';
  };
  // Drop reads first, so that the explanation uses writes where possible.
  const isWrite = (operation: Operation<Input, Output>): boolean => isCompletedWrite(scope.model, operation);
  const closed = scope.operations.filter((operation) => operation !== culprit && !isOpen(operation));
  const all = [...closed.filter((operation) => !isWrite(operation)), ...closed.filter(isWrite)];
  const held = minimize(all, contradicts, () => budget.left > 0).sort(compareReturns);
  return { scope, early: [], held: [...held, culprit], smallest: decided && budget.left > 0 };
}

function isCompletedWrite<State, Input, Output>(
  model: FullModel<State, Input, Output>,
  { input, outcome }: Operation<Input, Output>,
): boolean {
  return outcome.status === 'ok' && model.writes(input, outcome.output);
}

/** The longest contradiction that is listed without trying to summarize its start. */
const readableMax = 8;

/**
 * The numbers of completed operations to try in a window. The first leaves the culprit some context. A longer
 * window helps if an operation that the contradiction needs is pending at the cut, and a shorter one if the
 * state is ambiguous there.
 */
const windowSizes = [4, 5, 6, 3, 2, 8, 1, 12, 16, 24, 32];

/** Minimizes the first window that is not linearizable. Returns null if there is none. */
function smallestInWindow<State, Input, Output>(
  partition: Partition<State, Input, Output>,
  culprit: Operation<Input, Output>,
  budget: StepBudget,
): SmallestSubHistory<State, Input, Output> | null {
  const returned = partition.operations.filter((operation) => !isOpen(operation)).sort(compareReturns);
  for (const size of windowSizes.filter((each) => each < returned.length)) {
    if (budget.left <= 0) break;
    const early = returned.slice(0, -size);
    const { window, steps } = windowAfter(partition, new Set(early), Math.min(budget.left, budget.perSearch));
    budget.left -= steps;
    if (window === null || !window.operations.includes(culprit)) continue;
    if (checkWithinBudget(window, window.operations, budget) === 'violation')
      return { ...smallestSubHistory(window, culprit, budget), early };
  }
  return null;
}

/** A position where the culprit cannot be linearized, and the reason. */
export interface ExcludedPosition extends StructuredMessage {
  /** The id of the operation that precedes the position. Null at the start. */
  readonly after: number | null;
  /** The id of the operation that follows the position. Null at the end. */
  readonly before: number | null;
  /** Whether the real-time order or the object's state excludes the position. */
  readonly by: 'real time' | 'state';
  /**
   * The conflicting operation: it returned before the culprit was called, or it would observe the wrong
   * state.
   */
  readonly clash: number | null;
}

const positionLinesMax = 12;

/**
 * Explains, for each position in `order` (a linearization of the other operations), why the culprit cannot go
 * there.
 */
function excludedPositions<State, Input, Output>(
  model: FullModel<State, Input, Output>,
  formatter: OperationFormatter<State, Input, Output>,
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
          barrier: formatter.name(barrier),
          returnTime: formatter.returned(barrier),
          callTime: formatter.called(culprit),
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
        : msg('history/position-after', 'Right after {previous}', { previous: formatter.name(previous) });
    const { clash, reason } = clashAt(model, formatter, state, order.slice(at), culprit);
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
  formatter: OperationFormatter<State, Input, Output>,
  state: State,
  rest: readonly Operation<Input, Output>[],
  culprit: Operation<Input, Output>,
): { clash: number | null; reason: StructuredMessage } {
  const fitted = stepOf(model, state, culprit);
  if (fitted === impossible)
    return {
      clash: null,
      reason: msg('history/state-mismatch', '{state} at that point', { state: formatter.state(state) }),
    };
  let next: State = fitted as State;
  for (const later of rest) {
    const stepped: State | typeof impossible = stepOf(model, next, later);
    if (stepped === impossible) {
      return {
        clash: later.id,
        reason: msg(
          'history/later-state-mismatch',
          'it fits there, but the later {later} then fails because {state}',
          { later: formatter.name(later), state: formatter.state(next) },
        ),
      };
    }
    next = stepped as State;
  }
  return {
    clash: null,
    reason: msg(
      'history/predecessors-mismatch',
      'it fits there, but the operations that must precede it do not',
    ),
  };
}

const ordersMax = 1000;
const operationsMax = 10;

/**
 * Counts the valid linearizations of these operations. Operations without a response may be included or left
 * out. Returns null if there are too many to count.
 */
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

/** Formats the operations and states of one model. */
export class OperationFormatter<State, Input, Output> {
  private readonly model: FullModel<State, Input, Output>;
  readonly time: TimeText;

  constructor(model: FullModel<State, Input, Output>, time: TimeText) {
    this.model = model;
    this.time = time;
  }

  /** Formats an operation with its result and client: `get(x) = "2" by client 3`. */
  name({ input, outcome, process, client }: Operation<Input, Output>): StructuredMessage {
    const call = this.model.describe(input, outcome.status === 'ok' ? outcome.output : undefined);
    return msg('history/operation', '{call} by {client}', {
      call,
      client: client ?? msg('history/client', 'client {process}', { process }),
    });
  }

  state(state: State): MessageField {
    return this.model.describeState(state);
  }

  /**
   * Formats an operation with its result, client and times: `get(x) = "2" by client 3, from 300 ms to 310
   * ms`.
   */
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

  /** Formats an operation's interval: `from 300 ms to 310 ms`. */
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
