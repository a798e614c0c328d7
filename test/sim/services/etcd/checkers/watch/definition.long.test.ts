/**
 * A brute-force reference for watches: some order of the operations yields changes that match every watcher's
 * responses.
 */
import { isDeepStrictEqual } from 'node:util';
import { it } from 'vitest';
import { checkEtcd } from '../../../../../../sim/services/etcd/checkers/etcd_checks.ts';
import { runs } from '../../../../../support/runs.ts';
import type { Draw } from '../../../../checkers/linearizability/histories.ts';
import { expectSame, upTo } from '../../../../checkers/objects/definition.ts';
import { historyOf, type WatchEvent, type WatchRecord, type WatchRequest } from '../plain_history.ts';
import { hasStoreOrder } from '../store/naive_store.ts';
import { realStoreHistory } from '../store/real_store.ts';
import { TinyEtcd } from '../store/tiny_etcd.ts';
import { isKept } from './real_watches.ts';

interface Delivery {
  readonly revision: number;
  /** The events in the response. Empty for a progress notification. */
  readonly events: readonly WatchEvent[];
  readonly fragment: boolean;
}

interface Watch {
  readonly request: WatchRequest;
  readonly created: number;
  readonly deliveries: readonly Delivery[];
}

function startOf({ request, created }: Omit<Watch, 'deliveries'>): number {
  return request.startRevision || created + 1;
}

function owedTo(watch: Omit<Watch, 'deliveries'>, store: TinyEtcd): WatchEvent[] {
  const { key: from, rangeEnd = `${from}\0`, noPut, noDelete, prevKv } = watch.request;
  return (store.events ?? [])
    .filter(({ key, modRevision }) => key >= from && key < rangeEnd && modRevision >= startOf(watch))
    .filter(({ type }) => (type === 'put' ? noPut : noDelete) !== true)
    .map(({ prevKv: before = null, ...event }) => (prevKv === true ? { ...event, prevKv: before } : event));
}

/**
 * Whether the watch received a prefix of its changes, in whole revisions, with no progress notification ahead
 * of a pending event or behind the watch's start.
 */
function isTrue(watch: Watch, store: TinyEtcd): boolean {
  const left = owedTo(watch, store);
  let progress = startOf(watch) - 1;
  return watch.deliveries.every(({ revision, events, fragment }) => {
    if (!isDeepStrictEqual(events, left.splice(0, events.length))) return false;
    const [last, next] = [events.at(-1)?.modRevision, left[0]?.modRevision ?? Infinity];
    if (last !== undefined) return last <= revision && (fragment || last < next);
    const before = progress;
    progress = revision;
    return before <= revision && revision < next;
  });
}

function trueWatch(store: TinyEtcd, draw: Draw): Watch {
  const request = {
    ...[{ key: 'k0' }, { key: 'k', rangeEnd: 'k2' }, { key: 'k', rangeEnd: 'l' }][draw(3)],
    ...[{ noPut: true }, { noDelete: true }][draw(8)],
    startRevision: draw(4),
    prevKv: draw(2) === 0,
  } as WatchRequest;
  const created = 1 + draw(Math.min(2, store.revision));
  const left = owedTo({ request, created }, store);
  const deliveries: Delivery[] = [];
  while (left.length > 0 && draw(8) > 0) {
    const events = left.splice(0, 1 + draw(3));
    const [revision, next] = [events.at(-1)?.modRevision ?? 0, left[0]?.modRevision ?? store.revision + 1];
    deliveries.push({ revision, events, fragment: next === revision });
    if (next > revision && draw(2) === 0)
      deliveries.push({ revision: next - 1, events: [], fragment: false });
  }
  return { request, created, deliveries };
}

function withAnomaly(watch: Watch, draw: Draw): Watch {
  const { deliveries } = watch;
  const at = draw(deliveries.length);
  const one = deliveries[at];
  if (one === undefined)
    return { ...watch, deliveries: [{ revision: 1 + draw(4), events: [], fragment: false }] };
  const { events } = one;
  const place = draw(events.length);
  const event = events[place];
  const instead = (change: Partial<Delivery>): Delivery[] => deliveries.with(at, { ...one, ...change });
  const mutations = [
    deliveries.toSpliced(at, 1),
    deliveries.toSpliced(draw(deliveries.length), 0, one),
    deliveries.toReversed(),
  ];
  mutations.push(instead({ revision: 1 + draw(5) }), instead({ fragment: false }));
  if (event !== undefined) {
    const ofPut = [
      { value: `v${draw(3)}` },
      { version: 1 + draw(2) },
      { createRevision: 2 + draw(2) },
      { isCreate: !event.isCreate },
      { lease: `${draw(2)}` },
    ];
    const { prevKv } = event;
    const ofPrevious = prevKv ? [null, { ...prevKv, value: 'v0' }, { ...prevKv, lease: `${draw(2)}` }] : [];
    const changes = [
      { key: `k${draw(3)}` },
      { modRevision: 2 + draw(4) },
      ...(event.type === 'put' ? ofPut : []),
      ...ofPrevious.map((each) => ({ prevKv: each })),
    ];
    mutations.push(instead({ events: events.toSpliced(place, 1) }), instead({ events: events.toReversed() }));
    mutations.push(
      ...changes.map((change) => instead({ events: events.with(place, { ...event, ...change }) })),
    );
  }
  return { ...watch, deliveries: mutations[draw(mutations.length)] as Delivery[] };
}

/** The timestamp of all watch responses. It is long after all operations were called. */
const ns = 10 ** 12;

function recordOf({ request, created, deliveries }: Watch, id: number): WatchRecord {
  const responses = deliveries.map((each, at) => {
    return { ...each, kind: each.events.length > 0 ? 'events' : 'progress', ns, sequence: at + 1 } as const;
  });
  const first = { kind: 'created', revision: created, ns, sequence: 0 } as const;
  return { id, request, callNs: 0, callSequence: 0, responses: [first, ...responses] };
}

it('the watch checks agree with the definition on small histories', () => {
  expectSame(runs(200, 4000), (draw) => {
    const store = new TinyEtcd();
    store.events = [];
    const size = { operations: 2 + draw(5), clients: 1 + draw(3), keys: 1 + draw(3), values: draw(3) };
    const mix = { puts: 25, gets: 0, swaps: 5, deletes: 10, rich: true, leases: draw(4) === 0 };
    const shape = { ...size, ...mix, unknownPer1000: draw(2) * 300 };
    const operations = realStoreHistory(shape, draw, store).filter(isKept);
    const count = 1 + draw(2);
    const mutated = draw(2 * count);
    const watches = upTo(count).map((at) =>
      at === mutated ? withAnomaly(trueWatch(store, draw), draw) : trueWatch(store, draw),
    );
    const wanted = hasStoreOrder(operations, undefined, (end) => watches.every((each) => isTrue(each, end)));
    const { checks } = checkEtcd(historyOf({ operations, watches: watches.map(recordOf) }), {
      stepsMax: 100_000,
    });
    return [{ operations, watches }, wanted, checks.every(({ status }) => status === 'passed')];
  });
});
