/**
 * Checks that need no linearization: added items are present at the end, ids are unique, the total balance is
 * constant. Jepsen suites use such checks for many systems, including those that do not guarantee
 * linearizability.
 *
 *     client 1   add(1) |---|   add(2) |---|
 *     client 2                                 read() = #{1} |---|      <- 2 is lost if this read is last
 */
import { addTo } from '../../../core/base/maps.ts';
import { type ObjectCall, type ObjectOperation, watchWentBack } from '../history/operation.ts';
import type { CheckOptions, LinearizabilityReport } from '../linearizability/check.ts';
import { OperationFormatter } from '../linearizability/explanation.ts';
import { dataText, fullModel } from '../linearizability/model.ts';
import { type HistoryCheck, virtualTime } from '../linearizability/report.ts';
import { responseOf, describeCall, isList, listOf, outOfBounds } from './collections.ts';
import { decimalSum } from './decimal.ts';
import {
  isMessage,
  type MessageField,
  msg,
  type PendingMessage,
  type StructuredMessage,
  templateKey,
} from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';
import { counted, indented, tiedTimes, withRemark } from '../history/messages.ts';
import { about } from '../../trace/subject.ts';

export interface TallyViolation {
  /** The message. Its `operation` field is filled with the first of `operations`. */
  readonly text: PendingMessage<'operation'>;
  readonly operations: readonly ObjectOperation[];
}

const isSteps = (response: unknown): response is unknown[][] =>
  Array.isArray(response) && response.every(Array.isArray);
const notSteps: TallyViolation['text'] = (context) =>
  msg('object/not-steps', '{operation}, did not return a list of steps', context);

/** Whether a step is no poll, or has a list of messages for each partition. */
const isWholePoll = ([fn, polled = null]: readonly unknown[]): boolean =>
  !/^:?poll$/.test(String(fn)) ||
  polled === null ||
  (polled instanceof Map && [...polled.values()].every(isList));

/** The forms of response that a tally can read, each with the violation of a response of another form. */
const forms = {
  number: {
    fits: (response) => typeof response === 'number',
    text: (context) => msg('object/not-a-number', '{operation}, did not return a number', context),
  },
  list: {
    fits: isList,
    text: (context) => msg('object/not-a-list', '{operation}, did not return a list', context),
  },
  steps: { fits: isSteps, text: notSteps },
  polls: { fits: (response) => isSteps(response) && response.every(isWholePoll), text: notSteps },
  // Some suites number their accounts, and return a vector.
  balances: {
    fits: (response) => typeof response === 'object' && response !== null,
    text: (context) => msg('object/not-a-map', '{operation}, did not return a map', context),
  },
  events: {
    fits: (response) =>
      (response instanceof Map && isList(response.get(':log'))) || response === watchWentBack,
    text: (context) =>
      msg('object/not-events', '{operation}, did not return a map with a list in :log', context),
  },
} satisfies Record<string, Pick<TallyViolation, 'text'> & { fits(response: unknown): boolean }>;

/** The limits of a history's times. */
export type Clock = Required<Pick<CheckOptions, 'isTimeless' | 'hasTies'>>;

export interface Tally extends Property {
  /** By `f`: the form of its responses. `findViolations` would take one of another form for an empty one. */
  readonly responses?: Readonly<Record<string, keyof typeof forms>>;
  /**
   * Returns the violations in one object's history. If the history cannot be checked, returns a message with
   * the reason instead.
   */
  readonly findViolations: (
    history: readonly ObjectOperation[],
    clock: Clock,
  ) => readonly TallyViolation[] | StructuredMessage;
  /**
   * True if the check depends on real-time order. It then cannot report a violation for a history whose
   * processes share no clock, nor a pass for one whose times have ties.
   */
  readonly needsRealTime?: boolean;
}

const setTally: Tally = {
  id: 'object/set',
  responses: { read: 'list' },
  needsRealTime: true,
  guarantee:
    'The last read contains every element that was added or seen before it, no element that was never added, and no duplicates.',
  findViolations: (history) => {
    const reads = history.filter(({ input, outcome }) => input.f === 'read' && outcome.status === 'ok');
    const last = reads.reduce<ObjectOperation | undefined>(
      (a, b) => (a !== undefined && a.callNs > b.callNs ? a : b),
      undefined,
    );
    if (last === undefined) return msg('object/set-unread', 'the set was never read');
    const shown = listOf(responseOf(last));
    const left = new Set(shown.map(dataText));
    const adds = history.filter(({ input }) => input.f === 'add');
    const requested = new Set(adds.map(({ input }) => dataText(input.value)));
    const isBefore = ({ returnNs, outcome }: ObjectOperation): boolean =>
      outcome.status === 'ok' && (returnNs ?? Infinity) <= last.callNs;
    const seen = new Set(reads.filter(isBefore).flatMap((read) => listOf(responseOf(read)).map(dataText)));
    const lost = adds.filter((add) => {
      const value = dataText(add.input.value);
      return !left.has(value) && (isBefore(add) || seen.has(value));
    });
    const foreign = [...left].filter((value) => !requested.has(value));
    const violations = [
      ...lost.map((add): TallyViolation => ({
        text: (context) =>
          about('lostElement').msg(
            'object/element-lost',
            '{operation}, is missing from the last read',
            context,
          ),
        operations: [add, last],
      })),
      ...foreign.map((value): TallyViolation => ({
        text: (context) =>
          msg('object/unexpected-element', '{operation}, shows {value}, which was never added', {
            ...context,
            value,
          }),
        operations: [last],
      })),
      ...reads.flatMap((read) =>
        repeated(listOf(responseOf(read))).map((value): TallyViolation => ({
          text: (context) =>
            msg('object/duplicate-element', '{operation}, shows {value} twice', { ...context, value }),
          operations: [read],
        })),
      ),
    ];
    // An empty last read that lost nothing shows no add either. Jepsen's `set-full` calls that unknown.
    if (violations.length > 0 || left.size > 0) return violations;
    return msg('object/no-element-read', 'no read of the set follows a successful add');
  },
};

/** Returns the values that a dequeue or a drain removed. */
function takenBy(take: ObjectOperation): readonly unknown[] {
  const response = responseOf(take) ?? null;
  return take.input.f === 'drain' ? listOf(response) : response === null ? [] : [response];
}

const totalQueueTally: Tally = {
  id: 'object/total-queue',
  responses: { drain: 'list' },
  guarantee:
    'Every enqueued item is eventually dequeued, at least as often as it was enqueued, and no other item is.',
  findViolations: (history) => {
    const requested = new Set<string>();
    const taken = new Map<string, number>();
    const takes = history.filter(({ input, outcome }) => input.f !== 'enqueue' && outcome.status === 'ok');
    for (const { input } of history) if (input.f === 'enqueue') requested.add(dataText(input.value));
    for (const value of takes.flatMap(takenBy).map(dataText)) taken.set(value, (taken.get(value) ?? 0) + 1);
    const lost = history.filter(({ input, outcome }) => {
      if (input.f !== 'enqueue' || outcome.status !== 'ok') return false;
      const value = dataText(input.value);
      const left = taken.get(value) ?? 0;
      taken.set(value, left - 1);
      return left <= 0;
    });
    const foreign = takes.filter((take) => takenBy(take).some((value) => !requested.has(dataText(value))));
    const hasUnknownDrain = history.some(
      ({ input, outcome }) => input.f === 'drain' && outcome.status === 'unknown',
    );
    if (hasUnknownDrain && lost.length > 0 && foreign.length === 0)
      return msg('object/drain-unknown', 'a drain got no response');
    return [
      ...lost.map((put): TallyViolation => ({
        text: (context) =>
          about('lostItem').msg('object/item-lost', '{operation}, was never dequeued', context),
        operations: [put],
      })),
      ...foreign.map((take): TallyViolation => ({
        text: (context) =>
          msg('object/unexpected-item', '{operation}, took an item that was never enqueued', context),
        operations: [take],
      })),
    ];
  },
};

const uniqueIdsTally: Tally = {
  id: 'object/unique-ids',
  guarantee: 'No id is issued twice.',
  findViolations: (history) => {
    const given = new Map<string, ObjectOperation>();
    return history.flatMap((operation) => {
      const { outcome } = operation;
      if (outcome.status !== 'ok') return [];
      const id = dataText(outcome.output);
      const before = given.get(id);
      if (before === undefined) given.set(id, operation);
      return before === undefined
        ? []
        : [
            {
              text: (context) =>
                msg('object/duplicate-id', '{operation}, got an id that was already issued', context),
              operations: [operation, before],
            },
          ];
    });
  },
};

/** Explains why a counter without a successful read is undecided. */
export function counterUnread(): StructuredMessage {
  return msg('object/counter-unread', 'the counter was never read');
}

const counterBoundsTally: Tally = {
  id: 'object/counter-bounds',
  responses: { read: 'number' },
  needsRealTime: true,
  guarantee:
    'A read returns at least the sum of the adds that completed before it began, and at most the sum of those that may have taken effect before it returned.',
  findViolations: (history) => {
    const done = history.filter(({ outcome }) => outcome.status !== 'fail');
    return outOfBounds(done, 0).map(({ read, least, most }): TallyViolation => ({
      text: (context) =>
        msg('object/counter-out-of-bounds', '{operation}, but the adds up to that point sum to {expected}', {
          ...context,
          expected: rangeText(least, most),
        }),
      operations: [read],
    }));
  },
};

function rangeText(least: number, most: number): MessageField {
  return least === most ? least : msg('object/range', '{least} to {most}', { least, most });
}

/**
 * The maximum number of possible sums to enumerate for adds without a response. Beyond it, a read within the
 * bounds may remain undecided.
 */
const sumsMax = 4096;

const eventualCounterTally: Tally = {
  id: 'object/eventual-counter',
  guarantee: 'Every final read returns the sum of all adds.',
  findViolations: (history) => {
    const reads = history.filter(({ input, outcome }) => input.f === 'read' && outcome.status === 'ok');
    if (reads.length === 0) return counterUnread();
    const addsOf = (status: string): number[] =>
      history.flatMap(({ input, outcome }) =>
        input.f === 'add' && outcome.status === status ? [Number(input.value ?? 1)] : [],
      );
    const sum = addsOf('ok').reduce((a, b) => a + b, 0);
    const unknown = addsOf('unknown');
    const [least, most] = [-1, 1].map((sign) =>
      unknown.filter((each) => each * sign > 0).reduce((a, b) => a + b, sum),
    ) as [number, number];
    let sums = new Set([sum]);
    for (const add of unknown)
      if (add !== 0 && sums.size <= sumsMax) sums = new Set([...sums].flatMap((each) => [each, each + add]));
    const unexplained = reads.filter((read) => !sums.has(Number(responseOf(read))));
    const wrong = unexplained.filter((read) => {
      const shown = Number(responseOf(read));
      return sums.size <= sumsMax || !(shown >= least && shown <= most);
    });
    if (wrong.length === 0 && unexplained.length > 0)
      return msg('store/too-many-unknown', 'too many operations without a response');
    const expected = rangeText(least, most);
    return wrong.map((read) => ({
      text: (context) =>
        msg('object/wrong-final-count', '{operation}, but the adds sum to {expected}', {
          ...context,
          expected,
        }),
      operations: [read],
    }));
  },
};

const bankTally = ({ negativeBalances }: { readonly negativeBalances: boolean }): Tally => ({
  ...(negativeBalances
    ? { id: 'object/bank-total', guarantee: 'All reads show the same sum of all accounts.' }
    : {
        id: 'object/bank',
        guarantee: 'All reads show the same sum of all accounts, and no account is ever below zero.',
      }),
  responses: { read: 'balances' },
  findViolations: (history) => {
    const reads = history.flatMap((operation) => {
      const { input, outcome } = operation;
      if (input.f !== 'read' || outcome.status !== 'ok') return [];
      const shown: unknown = outcome.output;
      const reported: unknown[] = shown instanceof Map ? [...shown.values()] : Object.values(shown ?? {});
      const balances = reported.map(Number);
      return [
        {
          operation,
          sum: decimalSum(balances),
          isBelow: !negativeBalances && balances.some((balance) => balance < 0),
          isEmpty: reported.includes(null),
        },
      ];
    });
    if (reads.length === 0) return msg('object/accounts-unread', 'the accounts were never read');
    // The history does not record the expected total, so assume that it is the one that most reads saw.
    const votes = new Map<number, number>();
    for (const { sum } of reads) votes.set(sum, (votes.get(sum) ?? 0) + 1);
    const usual = reads.reduce((a, b) => ((votes.get(b.sum) ?? 0) > (votes.get(a.sum) ?? 0) ? b : a));
    return reads.flatMap(({ operation, sum, isBelow, isEmpty }) => [
      ...(isEmpty
        ? [
            {
              text: (context) =>
                msg('object/missing-balance', '{operation}, shows an account without a balance', context),
              operations: [operation],
            } satisfies TallyViolation,
          ]
        : []),
      ...(sum === usual.sum
        ? []
        : [
            {
              text: (context) =>
                msg(
                  'object/wrong-total',
                  '{operation}, shows a total balance of {sum} instead of {expected}',
                  {
                    ...context,
                    sum,
                    expected: usual.sum,
                  },
                ),
              operations: [operation, usual.operation],
            } satisfies TallyViolation,
          ]),
      ...(isBelow
        ? [
            {
              text: (context) =>
                msg('object/negative-balance', '{operation}, shows an account below zero', context),
              operations: [operation],
            } satisfies TallyViolation,
          ]
        : []),
    ]);
  },
});

function repeated(values: readonly unknown[]): string[] {
  const seen = new Set<string>();
  return values.map(dataText).filter((value) => seen.size === seen.add(value).size);
}

const violationsMax = 10;

function findMalformed(history: readonly ObjectOperation[], { responses = {} }: Tally): TallyViolation[] {
  return Object.entries(responses).flatMap(([f, name]) => {
    const { fits, text } = forms[name];
    return history
      .filter((each) => each.input.f === f && responseOf(each) !== undefined && !fits(responseOf(each)))
      .map((each) => ({ text, operations: [each] }));
  });
}

/**
 * Checks each object separately. Returns the malformed responses, or else all violations, or else the reason
 * why some object could not be checked.
 */
function checkEachObject(
  history: readonly ObjectOperation[],
  tally: Tally,
  clock: Clock,
): readonly TallyViolation[] | StructuredMessage {
  const malformed = findMalformed(history, tally);
  if (malformed.length > 0) return malformed;
  const parts = new Map<string, ObjectOperation[]>();
  for (const operation of history) addTo(parts, operation.input.key ?? '', operation);
  const all = [...parts.values()].map((part) => tally.findViolations(part, clock));
  const found = all.flatMap((each) => (isMessage(each) ? [] : each));
  return found.length > 0 ? found : (all.find(isMessage) ?? found);
}

export function checkWithTally(
  tally: Tally,
): (history: readonly ObjectOperation[], options: CheckOptions) => LinearizabilityReport {
  const { id, guarantee, needsRealTime = false } = tally;
  return (history, { time = virtualTime, describe = describeCall, isTimeless = false, hasTies = false }) => {
    const checked = checkEachObject(history, tally, { isTimeless, hasTies });
    const isTied = needsRealTime && hasTies && !isMessage(checked) && checked.length === 0;
    const all = isTied ? tiedTimes() : checked;
    const isOpen = needsRealTime && isTimeless && (isMessage(all) || all.length > 0);
    const found = isOpen
      ? msg('history/no-common-clock', 'the history has no real-time order across processes')
      : all;
    const formatter = new OperationFormatter(
      fullModel<null, ObjectCall, unknown>({ initial: null, step: () => null, describe }),
      time,
    );
    const why = isMessage(found) ? found : found.length === 0 ? null : counted(found.length, 'violation');
    const verdict = isMessage(found) ? 'unknown' : found.length > 0 ? 'violation' : 'linearizable';
    const status = ({ unknown: 'unknown', violation: 'violated', linearizable: 'passed' } as const)[verdict];
    const check: HistoryCheck = {
      id,
      guarantee,
      status,
      detail: withRemark(counted(history.length, 'operation'), why),
    };
    const totals = new Map<string, number>();
    // The first of each kind is kept, however many of other kinds precede it.
    const violations = (isMessage(found) ? [] : found).filter(({ text }, at) => {
      const key = templateKey(text({ operation: '' }));
      const before = totals.get(key) ?? 0;
      totals.set(key, before + 1);
      return at < violationsMax || before === 0;
    });
    return {
      verdict,
      totals,
      checks: [check],
      violations: violations.map(({ text, operations }) => ({
        id,
        atNs: operations[0]?.returnNs ?? 0,
        ...text({ operation: formatter.withTimes(operations[0] as ObjectOperation) }),
        details: operations.slice(1).map((each) => indented(formatter.withTimes(each))),
        operations: operations.map((each) => each.id),
        evidence: [],
      })),
      linearizations: [],
      explanations: [],
    };
  };
}

/** Checkers by model name. */
export const tallies = {
  set: checkWithTally(setTally),
  'total-queue': checkWithTally(totalQueueTally),
  'unique-ids': checkWithTally(uniqueIdsTally),
  bank: checkWithTally(bankTally({ negativeBalances: false })),
  'bank-negative-balances': checkWithTally(bankTally({ negativeBalances: true })),
  'counter-bounds': checkWithTally(counterBoundsTally),
  'eventual-counter': checkWithTally(eventualCounterTally),
} as const;
