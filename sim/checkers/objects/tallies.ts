/**
 * What needs no order: what was put in is there in the end, ids are given once, the sum of all accounts stays the same. Jepsen's suites judge many
 * histories so, also of systems that promise no linearizability.
 *
 *     client 1   add(1) |---|   add(2) |---|
 *     client 2                                 read() = #{1} |---|      <- 2 is lost, unless a later read shows it
 */
import type { Call, ObjectOperation } from '../history/operation.ts';
import type { CheckOptions, LinearizabilityReport } from '../linearizability/check.ts';
import { Wording } from '../linearizability/explanation.ts';
import { dataText, fullModel } from '../linearizability/model.ts';
import { type HistoryCheck, virtualTime } from '../linearizability/report.ts';
import { answerOf, describeCall, listOf, outOfBounds } from './collections.ts';
import { type MessageField, msg, type StructuredMessage, type PendingMessage } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';
import { counted, indented, withRemark } from '../history/messages.ts';

export interface Found {
  /** The field `operation` is the first of the operations. */
  readonly text: PendingMessage<'operation'>;
  readonly operations: readonly ObjectOperation[];
}

export interface Tally extends Property {
  /** Returns a message with the reason if the history cannot be checked. */
  readonly look: (history: readonly ObjectOperation[]) => readonly Found[] | StructuredMessage;
  /** It says what must be seen after what: without a common time nobody knows. */
  readonly isInTime?: boolean;
}

const setTally: Tally = {
  id: 'object/set',
  isInTime: true,
  guarantee:
    'What was added, or seen, is in the last read, and that shows nothing that nobody asked to add, and nothing twice.',
  look: (history) => {
    const reads = history.filter(({ input, outcome }) => input.f === 'read' && outcome.status === 'ok');
    const last = reads.reduce<ObjectOperation | undefined>(
      (a, b) => (a !== undefined && a.callNs > b.callNs ? a : b),
      undefined,
    );
    if (last === undefined) return msg('object/set-unread', 'nobody read the set');
    const shown = listOf(answerOf(last));
    const left = new Set(shown.map(dataText));
    const adds = history.filter(({ input }) => input.f === 'add');
    const asked = new Set(adds.map(({ input }) => dataText(input.value)));
    const isBefore = ({ returnNs, outcome }: ObjectOperation): boolean =>
      outcome.status === 'ok' && (returnNs ?? Infinity) <= last.callNs;
    const seen = new Set(reads.filter(isBefore).flatMap((read) => listOf(answerOf(read)).map(dataText)));
    const lost = adds.filter((add) => {
      const value = dataText(add.input.value);
      return !left.has(value) && (isBefore(add) || seen.has(value));
    });
    const foreign = [...left].filter((value) => !asked.has(value));
    return [
      ...lost.map((add): Found => ({
        text: (context) => msg('object/element-lost', '{operation}, is missing from the last read', context),
        operations: [add, last],
      })),
      ...foreign.map((value): Found => ({
        text: (context) =>
          msg('object/unexpected-element', '{operation}, shows {value}, which nobody asked to add', {
            ...context,
            value,
          }),
        operations: [last],
      })),
      ...reads.flatMap((read) =>
        repeated(listOf(answerOf(read))).map((value): Found => ({
          text: (context) =>
            msg('object/duplicate-element', '{operation}, shows {value} twice', { ...context, value }),
          operations: [read],
        })),
      ),
    ];
  },
};

/** A drain takes all that is left, one by one. */
function takenBy(take: ObjectOperation): readonly unknown[] {
  const answer = answerOf(take) ?? null;
  return take.input.f === 'drain' ? listOf(answer) : answer === null ? [] : [answer];
}

const totalQueueTally: Tally = {
  id: 'object/total-queue',
  guarantee: 'In the end all that was put in has come out, as often as it was put in, and nothing else.',
  look: (history) => {
    const asked = new Set<string>();
    const taken = new Map<string, number>();
    const takes = history.filter(({ input, outcome }) => input.f !== 'enqueue' && outcome.status === 'ok');
    for (const { input } of history) if (input.f === 'enqueue') asked.add(dataText(input.value));
    for (const value of takes.flatMap(takenBy).map(dataText)) taken.set(value, (taken.get(value) ?? 0) + 1);
    const lost = history.filter(({ input, outcome }) => {
      if (input.f !== 'enqueue' || outcome.status !== 'ok') return false;
      const value = dataText(input.value);
      const left = taken.get(value) ?? 0;
      taken.set(value, left - 1);
      return left <= 0;
    });
    const foreign = takes.filter((take) => takenBy(take).some((value) => !asked.has(dataText(value))));
    const isSpilt = history.some(({ input, outcome }) => input.f === 'drain' && outcome.status === 'unknown');
    if (isSpilt && lost.length > 0 && foreign.length === 0)
      return msg('object/drain-unknown', 'a drain had no answer');
    return [
      ...lost.map((put): Found => ({
        text: (context) => msg('object/item-lost', '{operation}, never came out', context),
        operations: [put],
      })),
      ...foreign.map((take): Found => ({
        text: (context) => msg('object/unexpected-item', '{operation}, took what nobody put in', context),
        operations: [take],
      })),
    ];
  },
};

const uniqueIdsTally: Tally = {
  id: 'object/unique-ids',
  guarantee: 'No id is given twice.',
  look: (history) => {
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
                msg('object/duplicate-id', '{operation}, was given an id that somebody had', context),
              operations: [operation, before],
            },
          ];
    });
  },
};

const counterBoundsTally: Tally = {
  id: 'object/counter-bounds',
  isInTime: true,
  guarantee:
    'A read lies between what had certainly been added when it began and what may have been when it returned.',
  look: (history) => {
    const done = history.filter(({ outcome }) => outcome.status !== 'fail');
    const odd = done.filter(
      (each) => each.input.f === 'read' && !['number', 'undefined'].includes(typeof answerOf(each)),
    );
    return [
      ...odd.map((read): Found => ({
        text: (context) => msg('object/not-a-number', '{operation}, shows no number', context),
        operations: [read],
      })),
      ...outOfBounds(done, 0).map(({ read, least, most }): Found => ({
        text: (context) =>
          msg('object/counter-out-of-bounds', '{operation}, and all that was added by then is {expected}', {
            ...context,
            expected: rangeText(least, most),
          }),
        operations: [read],
      })),
    ];
  },
};

function rangeText(least: number, most: number): MessageField {
  return least === most ? least : msg('object/range', '{least} to {most}', { least, most });
}

/** So many sums that adds without an answer can make are told one by one; of more only the bounds. */
const sumsMax = 4096;

const eventualCounterTally: Tally = {
  id: 'object/eventual-counter',
  guarantee: 'In the end everybody reads the sum of all that was added.',
  look: (history) => {
    const reads = history.filter(({ input, outcome }) => input.f === 'read' && outcome.status === 'ok');
    if (reads.length === 0) return msg('object/counter-unread', 'nobody read the counter');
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
    return reads.flatMap((read): Found[] => {
      const shown = Number((read.outcome as { readonly output?: unknown }).output);
      const isRight = sums.size > sumsMax ? shown >= least && shown <= most : sums.has(shown);
      const expected = rangeText(least, most);
      return isRight
        ? []
        : [
            {
              text: (context) =>
                msg('object/wrong-final-count', '{operation}, and all that was added is {expected}', {
                  ...context,
                  expected,
                }),
              operations: [read],
            },
          ];
    });
  },
};

const bankTally: Tally = {
  id: 'object/bank',
  guarantee: 'All reads show the same sum of all accounts, and no account is ever below zero.',
  look: (history) => {
    const reads = history.flatMap((operation) => {
      const { input, outcome } = operation;
      if (input.f !== 'read' || outcome.status !== 'ok') return [];
      const shown: unknown = outcome.output;
      const told: unknown[] = shown instanceof Map ? [...shown.values()] : Object.values(shown ?? {});
      const balances = told.map(Number);
      return [
        {
          operation,
          sum: balances.reduce((a, b) => a + b, 0),
          isBelow: balances.some((balance) => balance < 0),
          isEmpty: told.includes(null),
        },
      ];
    });
    if (reads.length === 0) return msg('object/accounts-unread', 'nobody read the accounts');
    // The history does not say what the sum is: what most reads show.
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
            } satisfies Found,
          ]
        : []),
      ...(sum === usual.sum
        ? []
        : [
            {
              text: (context) =>
                msg('object/wrong-total', '{operation}, shows {sum} in all, not {expected}', {
                  ...context,
                  sum,
                  expected: usual.sum,
                }),
              operations: [operation, usual.operation],
            } satisfies Found,
          ]),
      ...(isBelow
        ? [
            {
              text: (context) =>
                msg('object/negative-balance', '{operation}, shows an account below zero', context),
              operations: [operation],
            } satisfies Found,
          ]
        : []),
    ]);
  },
};

function repeated(values: readonly unknown[]): string[] {
  const seen = new Set<string>();
  return values.map(dataText).filter((value) => seen.size === seen.add(value).size);
}

const violationsMax = 10;

/** Each of several objects by itself. What can't be told of one can't be told of all, unless another is wrong. */
function lookAtEach(
  history: readonly ObjectOperation[],
  look: Tally['look'],
): readonly Found[] | StructuredMessage {
  const parts = new Map<string, ObjectOperation[]>();
  for (const operation of history) {
    const { key = '' } = operation.input;
    const part = parts.get(key);
    if (part === undefined) parts.set(key, [operation]);
    else part.push(operation);
  }
  const all = [...parts.values()].map(look);
  const found = all.flatMap((each) => ('messageId' in each ? [] : each));
  return found.length > 0 ? found : (all.find((each) => 'messageId' in each) ?? found);
}

export function judgeBy(
  tally: Tally,
): (history: readonly ObjectOperation[], options: CheckOptions) => LinearizabilityReport {
  const { id, guarantee, look, isInTime = false } = tally;
  return (history, { time = virtualTime, describe = describeCall, isTimeless = false }) => {
    const all = lookAtEach(history, look);
    const isOpen = isInTime && isTimeless && ('messageId' in all || all.length > 0);
    const found = isOpen
      ? msg('history/no-common-clock', 'nothing is known of the time between processes')
      : all;
    const wording = new Wording(
      fullModel<null, Call, unknown>({ initial: null, step: () => null, describe }),
      time,
    );
    const why = 'messageId' in found ? found : found.length === 0 ? null : counted(found.length, 'violation');
    const verdict = 'messageId' in found ? 'unknown' : found.length > 0 ? 'violation' : 'linearizable';
    const status = ({ unknown: 'unknown', violation: 'violated', linearizable: 'passed' } as const)[verdict];
    const check: HistoryCheck = {
      id,
      guarantee,
      status,
      detail: withRemark(counted(history.length, 'operation'), why),
    };
    const violations = 'messageId' in found ? [] : found.slice(0, violationsMax);
    return {
      verdict,
      checks: [check],
      violations: violations.map(({ text, operations }) => ({
        id,
        atNs: operations[0]?.returnNs ?? 0,
        ...text({ operation: wording.withTimes(operations[0] as ObjectOperation) }),
        details: operations.slice(1).map((each) => indented(wording.withTimes(each))),
        operations: operations.map((each) => each.id),
        evidence: [],
      })),
      linearizations: [],
      explanations: [],
    };
  };
}

/** By the names that histories have for them. */
export const tallies = {
  set: judgeBy(setTally),
  'total-queue': judgeBy(totalQueueTally),
  'unique-ids': judgeBy(uniqueIdsTally),
  bank: judgeBy(bankTally),
  'counter-bounds': judgeBy(counterBoundsTally),
  'eventual-counter': judgeBy(eventualCounterTally),
} as const;
