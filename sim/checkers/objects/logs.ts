/**
 * Checks logs with many readers: Kafka partitions, watch events, and the write order that readers observe
 * when each key is written once. All readers must see the same order:
 *
 *     partition 7    offset   0   1   2   3
 *                    value    a   b   c   d
 *     process 1      polls    a   b
 *     process 2      polls        b       d      <- skips c, which others saw
 */
import { addTo } from '../../../core/base/maps.ts';
import { type ObjectOperation, type Transaction, watchWentBack } from '../history/operation.ts';
import { dataText } from '../linearizability/model.ts';
import { Cycles } from '../transactions/cycles.ts';
import {
  Dependencies,
  presumed,
  process as processOrder,
  realtime,
  wr,
} from '../transactions/dependencies.ts';
import { responseOf, listOf } from './collections.ts';
import { type TallyViolation, checkWithTally, type Clock, type Tally } from './tallies.ts';
import { msg } from '../../base/message.ts';
import { about } from '../../trace/subject.ts';

type Step = readonly [fn: string, ...rest: readonly unknown[]];

/** Returns the steps of the response, or of the request if there was no response. */
function stepsOf({ input, outcome }: ObjectOperation): readonly Step[] {
  const value = outcome.status === 'ok' ? outcome.output : input.value;
  if (!Array.isArray(value)) return [];
  const steps = value.filter((each): each is readonly unknown[] => Array.isArray(each));
  return steps.map(([fn, ...rest]) => [String(fn).replace(/^:/, ''), ...rest]);
}

function entriesOf(value: unknown): readonly (readonly [string, unknown])[] {
  return value instanceof Map ? [...(value as ReadonlyMap<string, unknown>)] : [];
}

function isOk({ outcome }: ObjectOperation): boolean {
  return outcome.status === 'ok';
}

// --- Kafka

/** A message in a partition, as sent or as polled. */
interface Message {
  readonly operation: ObjectOperation;
  readonly key: string;
  readonly value: string;
  /** -1 if the offset was not reported. */
  readonly offset: number;
}

/** Names a partition. It is a string when it is a map key, so it becomes a string everywhere. */
function partitionOf(key: unknown): string {
  return typeof key === 'string' ? key.replace(/^:|^"|"$/g, '') : dataText(key);
}

function messageOf(operation: ObjectOperation, key: unknown, reported: unknown): Message {
  const isPlaced = Array.isArray(reported) && reported.length === 2;
  const [offset, value] = isPlaced ? (reported as readonly unknown[]) : [null, reported];
  return {
    operation,
    key: partitionOf(key),
    value: dataText(value),
    offset: typeof offset === 'number' ? offset : -1,
  };
}

function sentBy(operation: ObjectOperation): Message[] {
  return stepsOf(operation).flatMap(([fn, key, reported]) =>
    fn === 'send' ? [messageOf(operation, key, reported)] : [],
  );
}

function polledBy(operation: ObjectOperation): Message[] {
  if (!isOk(operation)) return [];
  const polls = stepsOf(operation).flatMap(([fn, polled]) => (fn === 'poll' ? entriesOf(polled) : []));
  return polls.flatMap(([key, messages]) => listOf(messages).map((each) => messageOf(operation, key, each)));
}

/** A map key for an offset or a value within a partition: `3 of 7`. */
function partitionKeyOf(key: string, what: string | number): string {
  return `${what} of ${key}`;
}

const kafkaTally: Tally = {
  id: 'object/log',
  responses: { txn: 'polls', poll: 'polls', send: 'steps' },
  guarantee:
    'A partition has one value at each offset, consumers see all of them in this order, and nothing that was not sent.',
  findViolations: (history, clock) => {
    const polled = history.flatMap(polledBy);
    const offsets = new Map(polled.map(({ key, value, offset }) => [partitionKeyOf(key, value), offset]));
    // A poll reveals the offset of a send that did not report it.
    const sent = history
      .flatMap(sentBy)
      .map((each) =>
        each.offset >= 0
          ? each
          : { ...each, offset: offsets.get(partitionKeyOf(each.key, each.value)) ?? -1 },
      );
    return [
      ...misplaced([...sent.filter(({ operation }) => isOk(operation)), ...polled]),
      ...lostOrForeign(sent, polled),
      ...outOfOrder(history, polled),
      ...sentBackwards(sent),
      ...polledEarly(history, sent, polled, clock),
    ];
  },
};

/** Finds two different values at one offset of a partition, or one value at two offsets. */
function misplaced(messages: readonly Message[]): TallyViolation[] {
  const values = new Map<string, Message>();
  const offsets = new Map<string, Message>();
  return messages.flatMap((message) => {
    const { key, value, offset, operation } = message;
    if (offset < 0) return [];
    const [at, of] = [partitionKeyOf(key, offset), partitionKeyOf(key, value)];
    const [other, before] = [values.get(at), offsets.get(of)];
    if (other === undefined) values.set(at, message);
    if (before === undefined) offsets.set(of, message);
    if (other !== undefined && other.value !== value)
      return [
        {
          text: (context) =>
            msg(
              'log/offset-conflict',
              '{operation}, has {value} at offset {offset} of {key}, but another operation has {otherValue} there',
              { ...context, value, offset, key, otherValue: other.value },
            ),
          operations: [operation, other.operation],
        },
      ];
    if (before !== undefined && before.offset !== offset)
      return [
        {
          text: (context) =>
            msg(
              'log/duplicate-value',
              '{operation}, has {value} at offset {offset} of {key}, but that value is also at offset {otherOffset}',
              { ...context, value, offset, key, otherOffset: before.offset },
            ),
          operations: [operation, before.operation],
        },
      ];
    return [];
  });
}

function lostOrForeign(sent: readonly Message[], polled: readonly Message[]): TallyViolation[] {
  const seen = new Set(polled.map(({ key, value }) => partitionKeyOf(key, value)));
  const highest = new Map<string, number>();
  for (const { key, offset } of polled) highest.set(key, Math.max(offset, highest.get(key) ?? -1));
  const senders = new Map(sent.map((each) => [partitionKeyOf(each.key, each.value), each.operation]));
  const unseen = sent.filter(
    ({ operation, key, value }) => isOk(operation) && !seen.has(partitionKeyOf(key, value)),
  );
  const isSkipped = ({ key, offset }: Message): boolean => offset >= 0 && offset <= (highest.get(key) ?? -1);
  const foreign = polled.flatMap(({ operation, key, value }): TallyViolation[] => {
    const sender = senders.get(partitionKeyOf(key, value));
    if (sender === undefined)
      return [
        {
          text: (context) =>
            msg('log/unsent-value', '{operation}, received {value} from {key}, which was never sent', {
              ...context,
              value,
              key,
            }),
          operations: [operation],
        },
      ];
    if (sender.outcome.status !== 'fail') return [];
    return [
      {
        text: (context) =>
          msg(
            'log/failed-send-visible',
            '{operation}, received {value} from {key}, although its send had failed',
            {
              ...context,
              value,
              key,
            },
          ),
        operations: [operation, sender],
      },
    ];
  });
  return [
    ...unseen.filter(isSkipped).map(({ operation, key, value }): TallyViolation => ({
      text: (context) =>
        about('lostItem').msg(
          'log/lost-value',
          '{operation}: no consumer ever got {value} of {key}, though later messages were seen',
          {
            ...context,
            value,
            key,
          },
        ),
      operations: [operation],
    })),
    ...foreign,
    // Jepsen's test ends with polls of everything, so its checker fails these too.
    ...unseen
      .filter((each) => !isSkipped(each))
      .map(({ operation, key, value }): TallyViolation => ({
        text: (context) =>
          about('lostItem').msg(
            'log/unseen-value',
            '{operation}: no consumer ever got {value} of {key}. The history must end with polls of all messages',
            { ...context, value, key },
          ),
        operations: [operation],
      })),
  ];
}

/**
 * Finds polls of a message that cannot have been committed yet: one of the same transaction, or one whose
 * send depends on the poll through other polls, the order of a process or real time (G1c).
 */
function polledEarly(
  history: readonly ObjectOperation[],
  sent: readonly Message[],
  polled: readonly Message[],
  { isTimeless, hasTies }: Clock,
): TallyViolation[] {
  const senders = new Map(sent.map((each) => [partitionKeyOf(each.key, each.value), each.operation]));
  const places = new Map(history.map((operation, at) => [operation, at]));
  // The graph reads only the processes, times and statuses of its transactions.
  const graph = new Dependencies(history as unknown as readonly Transaction[]);
  const violationOf = (
    { operation, key, value }: Message,
    others: readonly ObjectOperation[],
  ): TallyViolation => ({
    text: (context) =>
      msg(
        'log/early-poll',
        '{operation}, received {value} from {key} before its send can have been committed',
        { ...context, value, key },
      ),
    operations: [operation, ...others],
  });
  /** The message of each edge. */
  const messages: Message[] = [];
  for (const message of polled) {
    const sender = senders.get(partitionKeyOf(message.key, message.value));
    if (sender === undefined || sender.outcome.status === 'fail') continue;
    if (sender === message.operation) return [violationOf(message, [])];
    const from = places.get(sender) as number;
    graph.committed[from] = 1;
    graph.add(from, places.get(message.operation) as number, wr);
    messages.push(message);
  }
  if (hasTies) graph.addTiedProcessOrder();
  const rule = { edges: wr | presumed | processOrder | (isTimeless ? 0 : realtime), isApart: false };
  const cycle = new Cycles(graph, rule).smallest(rule, wr) ?? [];
  const message = cycle.map(({ edge }) => messages[edge]).find((each) => each !== undefined);
  if (message === undefined) return [];
  const involved = cycle.map(({ from }) => history[from] as ObjectOperation);
  return [
    violationOf(
      message,
      involved.filter((each) => each !== message.operation),
    ),
  ];
}

/**
 * Finds polls that skip or go back. A consumer with assigned partitions must resume where it stopped, also
 * after it is assigned the same partition again. A subscriber may be rebalanced between polls.
 */
function outOfOrder(history: readonly ObjectOperation[], polled: readonly Message[]): TallyViolation[] {
  const known = new Map<string, Set<number>>();
  for (const { key, offset } of polled) known.set(key, (known.get(key) ?? new Set()).add(offset));
  const sorted = new Map([...known].map(([key, offsets]) => [key, [...offsets].sort((a, b) => a - b)]));
  const places = new Map(
    [...sorted].map(([key, offsets]) => [key, new Map(offsets.map((offset, at) => [offset, at]))]),
  );
  const subscribers = new Set(
    history.filter(({ input }) => input.f === 'subscribe').map(({ process }) => process),
  );
  const last = new Map<number, Map<string, Message>>();
  return history.flatMap((operation) => {
    const { process, input } = operation;
    const own = last.getOrInsertComputed(process, () => new Map<string, Message>());
    if ((input.f === 'assign' || input.f === 'subscribe') && operation.outcome.status !== 'fail') {
      // If the test also subscribes, an assignment may resume from the offset that the group has committed.
      const kept = new Set(subscribers.size > 0 ? [] : listOf(input.value).map(partitionOf));
      for (const key of own.keys()) if (!kept.has(key)) own.delete(key);
    }
    return polledBy(operation).flatMap((message): TallyViolation[] => {
      const { key, offset } = message;
      const before = own.get(key);
      own.set(key, message);
      const isFree = before === undefined || (subscribers.has(process) && before.operation !== operation);
      const placeIn = (at: number): number => places.get(key)?.get(at) ?? -1;
      if (isFree || placeIn(offset) === placeIn(before.offset) + 1) return [];
      const what =
        offset > before.offset
          ? msg('log/skips', 'skips messages that other clients saw')
          : msg('log/goes-back', 'goes back');
      return [
        {
          text: (context) =>
            msg('log/poll-order', '{operation}, goes from offset {from} of {key} to {to}: it {problem}', {
              ...context,
              from: before.offset,
              key,
              to: offset,
              problem: what,
            }),
          operations: [operation, before.operation],
        },
      ];
    });
  });
}

/** Finds sends that got a lower offset than an earlier send by the same process to the same partition. */
function sentBackwards(sent: readonly Message[]): TallyViolation[] {
  const last = new Map<string, Message>();
  return sent.flatMap((message): TallyViolation[] => {
    const { operation, key, offset } = message;
    if (operation.outcome.status === 'fail' || offset < 0) return [];
    const before = last.get(partitionKeyOf(key, operation.process));
    last.set(partitionKeyOf(key, operation.process), message);
    if (before === undefined || before.offset <= offset) return [];
    const text: TallyViolation['text'] = (context) =>
      msg(
        'log/send-order',
        '{operation}, got offset {offset} of {key}, lower than that of an earlier send by the same producer',
        { ...context, offset, key },
      );
    return [{ text, operations: [operation, before.operation] }];
  });
}

// --- watches

interface Watcher {
  readonly operation: ObjectOperation;
  readonly log: string[];
  revision: number;
}

const watchTally: Tally = {
  id: 'object/watch',
  responses: { watch: 'events', 'final-watch': 'events' },
  guarantee:
    'All watchers of a key see the same values in the same order, from the beginning up to their own revision.',
  findViolations: (history) => {
    const back = history.filter((operation) => responseOf(operation) === watchWentBack);
    if (back.length > 0)
      return back.map((each): TallyViolation => ({
        text: (context) =>
          msg('log/watch-regressed', '{operation}, received a revision that it had already passed', context),
        operations: [each],
      }));
    const watchers = new Map<number, Watcher>();
    for (const operation of history) {
      const { process, outcome, input } = operation;
      if (input.f === 'write' || outcome.status !== 'ok') continue;
      const seen = new Map(entriesOf(outcome.output));
      const own = watchers.get(process) ?? { operation, log: [], revision: 0 };
      for (const value of listOf(seen.get(':log'))) own.log.push(dataText(value));
      own.revision = Math.max(own.revision, Number(seen.get(':revision') ?? 0));
      watchers.set(process, { ...own, operation });
    }
    if (watchers.size === 0) return msg('log/no-watchers', 'the history has no watchers');
    const found = differences([...watchers.values()]);
    const revisions = new Set([...watchers.values()].map(({ revision }) => revision));
    // A watcher that stopped early may have been about to miss an event. Jepsen's checker says unknown.
    if (found.length > 0 || revisions.size === 1) return found;
    return msg('log/watchers-behind', 'the watchers ended at different revisions');
  },
};

/**
 * Compares each watcher's events with those of a reference watcher. The reference is the watcher with the
 * highest revision. Ties go to the sequence of events that most watchers saw.
 */
function differences(watchers: readonly Watcher[]): TallyViolation[] {
  const votes = new Map<string, number>();
  const textOf = ({ revision, log }: Watcher): string => `${revision} ${log.join()}`;
  for (const each of watchers) votes.set(textOf(each), (votes.get(textOf(each)) ?? 0) + 1);
  const votesOf = (each: Watcher): number => votes.get(textOf(each)) as number;
  const [longest] = [...watchers].sort(
    (a, b) => b.revision - a.revision || votesOf(b) - votesOf(a) || b.log.length - a.log.length,
  ) as [Watcher];
  return watchers.flatMap((each) => {
    const { log, revision, operation } = each;
    const at = log.findIndex((value, place) => value !== longest.log[place]);
    const isShort = revision === longest.revision && log.length < longest.log.length;
    if (at < 0 && !isShort) return [];
    const place = at < 0 ? log.length : at;
    const [own, other] = [log[place] ?? 'nothing', longest.log[place] ?? 'nothing'];
    return [
      {
        text: (context) =>
          msg(
            'log/watch-diverged',
            '{operation}, saw {value} as event {position}, but another watcher saw {other}',
            { ...context, value: own, position: place + 1, other },
          ),
        operations: [operation, longest.operation],
      },
    ];
  });
}

// --- write order across keys

const longForkTally: Tally = {
  id: 'object/no-long-fork',
  responses: { txn: 'steps', read: 'steps' },
  guarantee:
    'If each key is written once, all readers observe the writes in the same order (snapshot isolation).',
  findViolations: (history) => {
    const written = new Set<string>();
    const writes = history.flatMap(stepsOf).filter(([fn]) => fn.startsWith('w'));
    const again = writes
      .map(([, key]) => dataText(key))
      .find((key) => written.size === written.add(key).size);
    if (again !== undefined)
      return msg('object/written-again', 'the key {key} is written more than once', { key: again });
    const groups = new Map<
      string,
      { readonly operation: ObjectOperation; readonly seen: ReadonlySet<string> }[]
    >();
    for (const operation of history) {
      const reads = isOk(operation) ? stepsOf(operation).filter(([fn]) => fn.startsWith('r')) : [];
      if (reads.length < 2) continue;
      const keys = reads.map(([, key]) => dataText(key));
      const seen = new Set(
        reads.filter(([, , value]) => value !== null && value !== undefined).map(([, key]) => dataText(key)),
      );
      const name = keys.sort((a, b) => (a < b ? -1 : Number(a > b))).join();
      addTo(groups, name, { operation, seen });
    }
    return [...groups.values()].flatMap((reads) => {
      const sorted = reads.sort((a, b) => a.seen.size - b.seen.size);
      return sorted.slice(1).flatMap(({ operation, seen }, at): TallyViolation[] => {
        const before = sorted[at] as (typeof sorted)[number];
        const missing = [...before.seen].find((key) => !seen.has(key));
        if (missing === undefined) return [];
        const other = [...seen].find((key) => !before.seen.has(key)) as string;
        return [
          {
            text: (context) =>
              msg(
                'object/long-fork',
                '{operation}, sees the write to {other} but not the write to {missing}; another read sees the opposite',
                { ...context, other, missing },
              ),
            operations: [operation, before.operation],
          },
        ];
      });
    });
  },
};

const sequentialTally: Tally = {
  id: 'object/sequential',
  responses: { read: 'list' },
  guarantee:
    "A client that reads one process's writes in reverse order, and sees one, also sees all earlier ones.",
  findViolations: (history) =>
    history.flatMap((operation): TallyViolation[] => {
      if (operation.input.f !== 'read' || !isOk(operation)) return [];
      const seen = listOf(responseOf(operation));
      // With several keys, each response is a [key values] pair.
      const found = Array.isArray(seen.at(-1)) ? listOf(seen.at(-1)) : seen;
      const first = found.findIndex((each) => each !== null);
      return first < 0 || !found.includes(null, first)
        ? []
        : [
            {
              text: (context) =>
                msg(
                  'object/write-order',
                  '{operation}, sees a later write but misses an earlier one',
                  context,
                ),
              operations: [operation],
            },
          ];
    }),
};

const commentsTally: Tally = {
  id: 'object/comments',
  responses: { read: 'list' },
  needsRealTime: true,
  guarantee: 'A read that sees a write also sees every write that completed before that write was called.',
  findViolations: (history) => {
    const writes = history.filter(({ input, outcome }) => input.f === 'write' && outcome.status !== 'fail');
    return history.flatMap((read): TallyViolation[] => {
      if (read.input.f !== 'read' || !isOk(read)) return [];
      const seen = new Set(listOf(responseOf(read)).map(dataText));
      const isSeen = ({ input }: ObjectOperation): boolean => seen.has(dataText(input.value));
      const last = writes.filter(isSeen).at(-1);
      const missing = writes.find(
        (each) =>
          isOk(each) && !isSeen(each) && last !== undefined && (each.returnNs ?? Infinity) < last.callNs,
      );
      if (last === undefined || missing === undefined) return [];
      return [
        {
          text: (context) =>
            msg(
              'object/missed-earlier-write',
              '{operation}, sees the later of these two writes but misses the earlier one',
              context,
            ),
          operations: [read, missing, last],
        },
      ];
    });
  },
};

const echoTally: Tally = {
  id: 'object/echo',
  guarantee: 'Each response echoes its request.',
  findViolations: (history) =>
    history.flatMap((operation): TallyViolation[] => {
      const { input, outcome } = operation;
      if (outcome.status !== 'ok') return [];
      const reported =
        outcome.output instanceof Map
          ? (outcome.output as ReadonlyMap<string, unknown>).get(':echo')
          : outcome.output;
      return dataText(reported) === dataText(input.value)
        ? []
        : [
            {
              text: (context) => msg('object/wrong-echo', '{operation}, did not echo its request', context),
              operations: [operation],
            },
          ];
    }),
};

export const logs = {
  kafka: checkWithTally(kafkaTally),
  watch: checkWithTally(watchTally),
  'long-fork': checkWithTally(longForkTally),
  sequential: checkWithTally(sequentialTally),
  comments: checkWithTally(commentsTally),
  echo: checkWithTally(echoTally),
} as const;
