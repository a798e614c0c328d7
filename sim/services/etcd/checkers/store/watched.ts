/**
 * Uses watch events as constraints on the order that the store check searches for.
 *
 * If some writes got no response, several orders may explain all responses. Watches are checked against just
 * one of these orders. So the store check must pick an order that also explains the watch events, if there is
 * one. Below, "open" marks revisions and writes without a response, and `w..y` is a watch:
 *
 *     revision   2           3        4        5
 *     maker      put(x, 1)   (open)   (open)   put(x, 5)   <- open: put(w), delete(w), two put(y)
 *     w..y       put(x, 1)                     put(x, 5)   <- no event for w, so y was put twice
 *
 * A replay is checked in two ways. `agree` checks which keys each revision changed, and in which order.
 * `reads` supplies the key-value pairs in the events.
 */
import type { ByteString } from '../../../../../core/base/bytes.ts';
import { addTo } from '../../../../../core/base/maps.ts';
import {
  firstKeyOf,
  inRange,
  startRevisionOf,
  type WatchEvent,
  type WatchRecord,
  watchResponseKind,
} from '../history/etcd_history.ts';
import type { KeyTable } from './key_table.ts';
import type { PastRead } from './indexed_history.ts';
import type { ReplayStore } from './replay_store.ts';

/** The revisions [from, until] for which a watch has received all its events. */
interface WatchCoverage {
  readonly request: WatchRecord['request'];
  readonly from: number;
  readonly until: number;
  readonly byRevision: ReadonlyMap<number, readonly WatchEvent[]>;
}

export class WatchConstraints {
  private readonly watches: readonly WatchCoverage[];
  private readonly table: KeyTable;

  /**
   * `firstOpen` is the first revision that no response claims. Earlier revisions are the same in every order.
   */
  constructor(watches: readonly WatchRecord[], table: KeyTable, firstOpen: number) {
    this.watches = watches.map((watch) => coverageOf(watch, firstOpen));
    this.table = table;
  }

  /**
   * Converts the watch events to reads of the store's state at their revisions, without duplicates. An event
   * without a previous pair says nothing about the earlier state, because that state may have been compacted.
   */
  reads(): PastRead[] {
    const found = new Map<string, PastRead>();
    const add = (what: string, revision: number, key: ByteString, response: PastRead['response']): void => {
      const request = { key, count_only: response.count !== undefined };
      found.set(`${what} ${revision} ${key}`, { by: -1, revision, request, response });
    };
    for (const { byRevision } of this.watches) {
      for (const [revision, events] of byRevision) {
        for (const { type, kv, prev_kv, is_create } of events) {
          if (prev_kv) add('before', revision - 1, kv.key, { kvs: [prev_kv] });
          if (type !== 'PUT') continue;
          add('put', revision, kv.key, { kvs: [kv] });
          if (is_create !== undefined)
            add('new', revision - 1, kv.key, { kvs: [], count: is_create ? 0 : 1 });
        }
      }
    }
    return [...found.values()];
  }

  /** Whether every watcher's events for this revision match the store's changes since `mark`. */
  agree(revision: number, store: ReplayStore, mark: number): boolean {
    const { table } = this;
    const changed = store.keysChangedSince(mark);
    for (const { request, from, until, byRevision } of this.watches) {
      if (revision < from || revision > until) continue;
      const events = byRevision.get(revision) ?? [];
      let at = 0;
      for (const id of changed) {
        const key = table.keys[id] as ByteString;
        const isPut = store.mod[id] !== 0;
        if (!inRange(key, firstKeyOf(request), request.range_end)) continue;
        if (request.filters?.includes(isPut ? 'NOPUT' : 'NODELETE') === true) continue;
        const event = events[at++];
        if (event?.kv.key !== key || (event.type === 'PUT') !== isPut) return false;
      }
      if (at < events.length) return false;
    }
    return true;
  }
}

function coverageOf({ request, responses }: WatchRecord, firstOpen: number): WatchCoverage {
  const byRevision = new Map<number, WatchEvent[]>();
  let [from, until] = [startRevisionOf(request), -1];
  for (const { response } of responses) {
    const kind = watchResponseKind(response);
    // Without a start revision, a watch starts after the revision in its creation response.
    if (kind === 'created' && from === 0) from = response.header.revision + 1;
    if (kind === 'progress' && from > 0) until = Math.max(until, response.header.revision);
    for (const event of response.events ?? []) {
      const revision = event.kv.mod_revision;
      if (from === 0) from = revision;
      // After a fragment, more events of the same revision may follow.
      until = Math.max(until, response.fragment ? revision - 1 : revision);
      if (revision >= firstOpen) addTo(byRevision, revision, event);
    }
  }
  return { request, from: Math.max(from, firstOpen), until, byRevision };
}
