/**
 * Clients that watch a node through the v2 API. `checkV2Watchers` compares the events that they received with
 * the responses to all operations.
 */
import { type V2WatchGuarantee, v2WatchGuarantees } from '../../sim/services/etcd/checkers/v2/evidence.ts';
import type { V2Operation, V2Watch, V2WatchEvent } from '../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2History } from '../../sim/services/etcd/checkers/v2/watches.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import {
  type OpenV2Watch,
  type V2WatchRequested,
  v2WatchTopics,
} from '../../sim/services/etcd/workload/v2.ts';
import type { Script } from '../../sim/world/script.ts';
import { checkV2Store, historyOf } from './v2_traffic.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { checkInput } from '../../sim/base/input.ts';
import { v2WatcherSchema } from './options.ts';
import { clientLogs, type RunLogs } from './client_logs.ts';
import { violationMessageOf } from '../../sim/trace/subject.ts';

/** Options of `v2Watcher`. */
export interface V2WatcherOptions {
  /** The number of members that a watcher can connect to. */
  readonly members: number;
  /** The path of the node to watch. */
  readonly key: string;
  /** Whether to watch the node's descendants too. */
  readonly recursive: boolean;
  /** Whether one request delivers many events, instead of one. */
  readonly stream: boolean;
  /** The longest time that the watcher spends processing an event. */
  readonly pauseMsMax: number;
  /** How often the watcher takes a long pause of `absenceMs`, per 1,000 events received. */
  readonly absencesPer1000: number;
  /** The length of a long pause, during which the watcher reads no events. */
  readonly absenceMs: number;
}

/**
 * The topics under which watchers log records.
 *
 * - `cleared`: the requested index was no longer in the event history.
 * - `overflown`: the member closed a stream because too many events were queued.
 * - `settled`: the watcher has caught up. The load was over, its member had served a quorum read sent at
 *   `callNs`, and the open watch had no more events.
 */
export const v2WatcherTopics = {
  cleared: 'v2-watch-cleared',
  overflown: 'v2-watch-overflown',
  settled: 'v2-watch-settled',
} as const;

/** The longest wait for an event before the watcher reconnects, possibly to another member. */
const eventWaitMsMax = 1500;
const retryMs = 50;
/**
 * After the load ends, a watcher makes a quorum read. If no event arrives within this time after it, the
 * watcher considers itself caught up.
 */
const settleMs = 200;

/**
 * Returns a workload that watches a node as v2 clients do: it requests the index after the last event that it
 * received. If that index is no longer in the event history, it reads the node and continues after the index
 * given in the error. Once the load ends, it keeps watching until it has received every event.
 */
export function v2Watcher(options: V2WatcherOptions): Workload {
  checkInput(v2WatcherSchema, options, 'v2Watcher()');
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
        client.log(v2WatcherTopics.cleared, { waitIndex, etcdIndex: start.etcdIndex });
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

/** Reads one watch response until it ends or times out. Returns the next index to request. */
function* read(
  client: WorkloadClient,
  watch: OpenV2Watch,
  waitIndex: number,
  { pauseMsMax, absencesPer1000, absenceMs }: V2WatcherOptions,
): Script<number> {
  const { random } = client;
  let next = waitIndex === 0 ? watch.etcdIndex + 1 : waitIndex;
  while (!watch.isOver) {
    const event: V2WatchEvent | null = yield* watch.next(random.between(100, eventWaitMsMax));
    if (event === null) break;
    next = event.index + 1;
    // If the watch started at a past index, etcd sends only the first event, even on a stream. So end the
    // watch and request the next index.
    if (event.index <= watch.etcdIndex) watch.end();
    if (client.over) continue;
    if (random.chance(absencesPer1000, 1000)) yield* client.sleep(absenceMs);
    else if (pauseMsMax > 0) yield* client.sleep(random.between(0, pauseMsMax));
  }
  if (watch.isOverflown) client.log(v2WatcherTopics.overflown, { next });
  return next;
}

/**
 * Waits until the member is up to date and the watch has no more events. Returns false if the watch ends
 * first.
 */
function* isSettled(client: WorkloadClient, watch: OpenV2Watch, member: number): Script<boolean> {
  while (!watch.isOver) {
    const callNs = yield* client.etcd.now();
    const { status } = yield* client.v2(member, { kind: 'get', key: '/' });
    const event: V2WatchEvent | null = yield* watch.next(settleMs);
    if (status !== 'ok' || event !== null || watch.isOver) continue;
    client.log(v2WatcherTopics.settled, { id: watch.id, callNs });
    return true;
  }
  return false;
}

/** Checks that the v2 operations are linearizable, and that the watch events agree with them. */
export function checkV2Watchers(observed: RunLogs): readonly PropertyReport[] {
  const operations = historyOf(observed);
  const watches = watchesOf(observed);
  const settled = settledIndex(observed, operations, watches);
  // The check of the events needs no search.
  const whole = checkV2History({ operations, watches }, { stepsMax: 0, settled });
  let events = 0;
  for (const watch of watches) events += watch.events.length;
  const watchReports = (Object.keys(v2WatchGuarantees) as V2WatchGuarantee[]).map(
    (guarantee): PropertyReport => {
      const violations = whole.violations.filter((each) => each.guarantee === guarantee);
      return {
        ...v2WatchGuarantees[guarantee],
        detail: msg('workload/watch-events', '{events} events of {watches} watches', {
          events,
          watches: watches.length,
        }),
        violations: violations.map((each) => ({ ...violationMessageOf(each), atNs: each.atNs })),
      };
    },
  );
  const store = checkV2Store(
    observed,
    (each, budget) => checkV2History({ operations: each, watches }, budget).store,
  );
  return [store, ...watchReports];
}

/**
 * Returns the index up to which every open watch must have received its events. That is the highest index
 * acknowledged before the first of the watchers' final quorum reads. Returns 0 if some open watch never
 * caught up.
 */
function settledIndex(
  observed: RunLogs,
  operations: readonly V2Operation[],
  watches: readonly V2Watch[],
): number {
  const left = clientLogs<{ readonly id: number; readonly callNs: number }>(
    observed,
    v2WatcherTopics.settled,
  ).map(({ data }) => data);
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

interface WatchRecord {
  readonly request: V2WatchRequested;
  readonly client: string;
  readonly events: V2WatchEvent[];
  readonly skips: Skip[];
  returnNs: number | null;
}

/**
 * Records that a snapshot at `index` replaced the member's store at `atNs`, so that its watchers skipped the
 * changes in between.
 */
interface Skip {
  readonly index: number;
  readonly atNs: number;
}

/** Returns the v2 watches in call order. */
export function watchesOf(observed: RunLogs): readonly V2Watch[] {
  const kept = new Map<number, WatchRecord>();
  for (const { topic, client, ns, data } of clientLogs(observed)) {
    if (topic === v2WatchTopics.requested) {
      const request = data as V2WatchRequested;
      kept.set(request.id, { request, client: `c${client}`, events: [], skips: [], returnNs: null });
      continue;
    }
    const watch = kept.get((data as { readonly id?: number }).id ?? 0);
    if (watch === undefined) continue;
    if (topic === v2WatchTopics.received) {
      watch.events.push((data as { readonly event: V2WatchEvent }).event);
    } else if (topic === v2WatchTopics.skipped) {
      watch.skips.push({ index: (data as { readonly index: number }).index, atNs: ns });
    } else if (topic === v2WatchTopics.ended) watch.returnNs = ns;
  }
  return [...kept.values()].flatMap(partsOf);
}

/**
 * Splits a watch into parts at each snapshot that its member installed. As in real etcd, a watcher gets no
 * events for the changes that a snapshot skips, so each part is checked as a separate watch.
 */
function partsOf({ request, client, events, skips, returnNs }: WatchRecord): readonly V2Watch[] {
  const parts: V2Watch[] = [];
  let rest: V2Watch = { ...request, client, events, returnNs };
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
