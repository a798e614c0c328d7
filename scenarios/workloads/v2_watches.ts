/**
 * Clients that follow a node by the v2 API: ask for the index behind the last they heard of, and read and go on where that is cleared.
 * `judgeV2Watches` holds what they heard against the answers to all operations.
 */
import { type V2WatchGuarantee, v2WatchGuarantees } from '../../sim/services/etcd/checkers/v2/evidence.ts';
import type { V2Operation, V2Watch, V2WatchEvent } from '../../sim/services/etcd/checkers/v2/operation.ts';
import { v2Guarantee } from '../../sim/services/etcd/checkers/v2/store.ts';
import { checkV2History, type V2HistoryReport } from '../../sim/services/etcd/checkers/v2/watches.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { type OpenV2Watch, type V2WatchAsked, v2WatchTopics } from '../../sim/services/etcd/v2.ts';
import type { Observed } from '../../sim/run/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { firstOf, halvingsMax, historyOf } from './v2_traffic.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { summaryOf } from '../../sim/checkers/history/messages.ts';

export interface V2WatcherOptions {
  /** Members that run programs. */
  readonly members: number;
  readonly key: string;
  readonly recursive: boolean;
  readonly stream: boolean;
  /** The longest time that it spends on what it heard. */
  readonly pauseMsMax: number;
  /** Of a thousand events, after how many it is away for long. */
  readonly absencesPer1000: number;
  readonly absenceMs: number;
}

/**
 * What watchers noted. `settled`: all was over, its member had answered a quorum read that was asked for at `callNs`, and the watch, which
 * is left open, had told all it had to tell.
 */
export const v2WatcherTopics = {
  cleared: 'v2-watch-cleared',
  overflown: 'v2-watch-overflown',
  settled: 'v2-watch-settled',
} as const;

/** So long it waits on one answer before it asks again, maybe another member. */
const patienceMsMax = 1500;
const retryMs = 50;
/** So long it listens after the quorum read. */
const settleMs = 200;

/**
 * Follows a node as clients of etcd's v2 API do: it asks for the index behind the last one that it heard of, and if the events from
 * there on are cleared it reads what is there and goes on behind the index at which it was refused. When the load is over it listens until
 * it can have missed nothing.
 */
export function v2Watcher(options: V2WatcherOptions): Workload {
  const { members, key, recursive, stream } = options;
  return function* (client): Script {
    const { random } = client;
    let member = 1 + (client.number % members);
    for (let waitIndex = 0; ;) {
      const start = client.v2Watch(member, { key, recursive, stream, waitIndex });
      if (start.status === 'ok') {
        const { watch } = start;
        waitIndex = yield* read(client, watch, waitIndex, options);
        if (client.over && (yield* isSettled(client, watch, member))) return;
        watch.end();
        if (random.chance(1, 3)) member = 1 + (member % members);
      } else if (start.status === 'refused') {
        client.note(v2WatcherTopics.cleared, { waitIndex, etcdIndex: start.etcdIndex });
        const { status } = yield* client.v2(member, { kind: 'get', key, recursive });
        if (status === 'ok') waitIndex = start.etcdIndex + 1;
        else yield* client.sleep(retryMs);
      } else {
        member = 1 + (member % members);
        yield* client.sleep(retryMs);
      }
    }
  };
}

/** Reads one answer to its end, or until nothing comes. Returns the next index to ask for. */
function* read(
  client: WorkloadClient,
  watch: OpenV2Watch,
  waitIndex: number,
  { pauseMsMax, absencesPer1000, absenceMs }: V2WatcherOptions,
): Script<number> {
  const { random } = client;
  let next = waitIndex === 0 ? watch.etcdIndex + 1 : waitIndex;
  while (!watch.isOver) {
    const event: V2WatchEvent | null = yield* watch.next(random.between(100, patienceMsMax));
    if (event === null) break;
    next = event.index + 1;
    // Of what is past etcd tells a stream the first event and no more.
    if (event.index <= watch.etcdIndex) watch.end();
    if (client.over) continue;
    if (random.chance(absencesPer1000, 1000)) yield* client.sleep(absenceMs);
    else if (pauseMsMax > 0) yield* client.sleep(random.between(0, pauseMsMax));
  }
  if (watch.isOverflown) client.note(v2WatcherTopics.overflown, { next });
  return next;
}

/** A watch that has been silent: waits until its member knows all that was done, and it has nothing more to tell. False: it ended. */
function* isSettled(client: WorkloadClient, watch: OpenV2Watch, member: number): Script<boolean> {
  while (!watch.isOver) {
    const callNs = yield* client.etcd.now();
    const { status } = yield* client.v2(member, { kind: 'get', key: '/' });
    const event: V2WatchEvent | null = yield* watch.next(settleMs);
    if (status !== 'ok' || event !== null || watch.isOver) continue;
    client.note(v2WatcherTopics.settled, { id: watch.id, callNs });
    return true;
  }
  return false;
}

/** Histories are ten times as long as those of the traffic alone; what watchers heard is judged without a search. */
const usualStepsMax = 30_000;

/**
 * Operations and watches of the v2 API together. What watchers heard is judged whole; where the search for an order of the operations
 * gives up, it is tried with the first half of the history.
 */
export function judgeV2Watches(
  { notes }: Pick<Observed, 'notes'>,
  stepsMax = usualStepsMax,
): readonly PropertyReport[] {
  const operations = historyOf(notes);
  const watches = watchesOf(notes);
  const settled = settledIndex(notes, operations, watches);
  const whole = checkV2History({ operations, watches }, { stepsMax, settled });
  let events = 0;
  for (const watch of watches) events += watch.events.length;
  const heard = (Object.keys(v2WatchGuarantees) as V2WatchGuarantee[]).map((guarantee): PropertyReport => {
    const violations = whole.violations.filter((each) => each.guarantee === guarantee);
    return {
      ...v2WatchGuarantees[guarantee],
      detail: msg('workload/watch-events', '{events} events of {watches} watches', {
        events,
        watches: watches.length,
      }),
      violations: violations.map((each) => ({ ...summaryOf(each), atNs: each.atNs })),
    };
  });
  return [storeCheck(operations, watches, whole, stepsMax), ...heard];
}

function storeCheck(
  operations: readonly V2Operation[],
  watches: readonly V2Watch[],
  whole: V2HistoryReport,
  stepsMax: number,
): PropertyReport {
  let { store } = whole;
  let { length } = operations;
  for (let halvings = 0; halvings < halvingsMax && store.verdict === 'unknown'; halvings++) {
    length >>= 1;
    const endNs = operations[length]?.callNs ?? Infinity;
    const first = { operations: firstOf(operations, length), watches: watchesUntil(watches, endNs) };
    ({ store } = checkV2History(first, { stepsMax }));
  }
  if (store.verdict === 'unknown') {
    return {
      ...v2Guarantee,
      detail: msg('workload/no-operations-checked', 'none of {total} operations could be judged', {
        total: operations.length,
      }),
      violations: [],
    };
  }
  return {
    ...v2Guarantee,
    detail: msg('workload/operations-checked', '{checked} of {total} operations', {
      checked: length,
      total: operations.length,
    }),
    violations: store.violations.map((each) => ({ ...summaryOf(each), atNs: each.atNs })),
  };
}

/** As they looked at this time. */
function watchesUntil(watches: readonly V2Watch[], endNs: number): readonly V2Watch[] {
  return watches
    .filter(({ callNs }) => callNs < endNs)
    .map((watch) => ({
      ...watch,
      returnNs: watch.returnNs !== null && watch.returnNs < endNs ? watch.returnNs : null,
      events: watch.events.filter(({ atNs }) => atNs < endNs),
    }));
}

/** The last index told before the first of the quorum reads behind which the watches were left open; 0: not all of them were. */
function settledIndex(
  notes: Observed['notes'],
  operations: readonly V2Operation[],
  watches: readonly V2Watch[],
): number {
  const left = notes.flatMap(({ topic, data }) =>
    topic === v2WatcherTopics.settled ? [data as { readonly id: number; readonly callNs: number }] : [],
  );
  const ids = new Set(left.map(({ id }) => id));
  if (watches.some(({ id, returnNs }) => returnNs === null && !ids.has(id))) return 0;
  const endNs = left.reduce((first, { callNs }) => Math.min(first, callNs), Infinity);
  let settled = 0;
  for (const { returnNs, outcome } of operations) {
    if (returnNs === null || returnNs >= endNs || outcome.status !== 'ok' || outcome.output.error !== null)
      continue;
    settled = Math.max(settled, outcome.output.node?.modifiedIndex ?? 0);
  }
  return settled;
}

interface Kept {
  readonly asked: V2WatchAsked;
  readonly client: string;
  readonly events: V2WatchEvent[];
  readonly skips: Skip[];
  returnNs: number | null;
}

/** A snapshot took the place of the member's store, at this index then. */
interface Skip {
  readonly index: number;
  readonly atNs: number;
}

/** In the order of their calls. */
export function watchesOf(notes: Observed['notes']): readonly V2Watch[] {
  const kept = new Map<number, Kept>();
  for (const { topic, client, ns, data } of notes) {
    if (topic === v2WatchTopics.asked) {
      const asked = data as V2WatchAsked;
      kept.set(asked.id, { asked, client: `c${client}`, events: [], skips: [], returnNs: null });
      continue;
    }
    const watch = kept.get((data as { readonly id?: number } | null)?.id ?? 0);
    if (watch === undefined) continue;
    if (topic === v2WatchTopics.heard) {
      watch.events.push((data as { readonly event: V2WatchEvent }).event);
    } else if (topic === v2WatchTopics.skipped) {
      watch.skips.push({ index: (data as { readonly index: number }).index, atNs: ns });
    } else if (topic === v2WatchTopics.ended) watch.returnNs = ns;
  }
  return [...kept.values()].flatMap(partsOf);
}

/**
 * Who waits at a member whose store is replaced by a snapshot hears nothing of what that jumped over, in etcd, too: from there on it is
 * judged as a watch that began then.
 */
function partsOf({ asked, client, events, skips, returnNs }: Kept): readonly V2Watch[] {
  const parts: V2Watch[] = [];
  let rest: V2Watch = { ...asked, client, events, returnNs };
  for (const { index, atNs } of skips) {
    const before = rest.events.filter((event) => event.index <= index);
    parts.push({ ...rest, returnNs: atNs, events: before });
    rest = {
      ...rest,
      callNs: atNs,
      waitIndex: rest.waitIndex > index ? rest.waitIndex : 0,
      etcdIndex: index,
      events: rest.events.filter((event) => event.index > index),
    };
  }
  return [...parts, rest];
}
