/**
 * What watchers heard, as a condition for the order that the store's check looks for.
 *
 * Where writes have no answer, several orders may explain all answers. Watches are judged by one of them, so it has to be one that explains what
 * they heard, too, if there is any:
 *
 *     revision   2           3        4        5
 *     maker      put(x, 1)   (open)   (open)   put(x, 5)      <- unanswered: put(w, 1), delete(w), put(y, 1), put(y, 2)
 *     w..y       put(x, 1)                     put(x, 5)      <- this watcher heard nothing of w: so y was put twice
 *
 * Two things are held against a replay: which keys a revision changed, and in which order (`agree`); and the pairs that events showed (`reads`).
 */
import type { ByteString } from '../../../../../core/base/bytes.ts';
import {
  firstKeyOf,
  inRange,
  startRevisionOf,
  type WatchEvent,
  type WatchRecord,
  watchResponseKind,
} from '../history/etcd_history.ts';
import { addTo } from './candidates.ts';
import type { KeyTable } from './key_table.ts';
import type { PastRead } from './packed_history.ts';
import type { ReplayStore } from './replay_store.ts';

/** A watch has heard all that it ever will of the revisions [from, until]. */
interface Heard {
  readonly request: WatchRecord['request'];
  readonly from: number;
  readonly until: number;
  readonly byRevision: ReadonlyMap<number, readonly WatchEvent[]>;
}

export class Watched {
  private readonly watches: readonly Heard[];
  private readonly table: KeyTable;

  /** `firstOpen`: the first revision that no answer names. What was before it is the same in every order. */
  constructor(watches: readonly WatchRecord[], table: KeyTable, firstOpen: number) {
    this.watches = watches.map((watch) => heardBy(watch, firstOpen));
    this.table = table;
  }

  /** What events say of the state, each change once. One without the pair before says nothing of it, for that may have been compacted. */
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

  /** Whether all watchers heard of this revision as the store has just made it, from `mark` of its log on. */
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

function heardBy({ request, responses }: WatchRecord, firstOpen: number): Heard {
  const byRevision = new Map<number, WatchEvent[]>();
  let [from, until] = [startRevisionOf(request), -1];
  for (const { response } of responses) {
    const kind = watchResponseKind(response);
    // Without a start it hears of what comes behind the revision that its creation was answered with.
    if (kind === 'created' && from === 0) from = response.header.revision + 1;
    if (kind === 'progress' && from > 0) until = Math.max(until, response.header.revision);
    for (const event of response.events ?? []) {
      const revision = event.kv.mod_revision;
      if (from === 0) from = revision;
      // Behind a fragment more of the same revision may come.
      until = Math.max(until, response.fragment ? revision - 1 : revision);
      if (revision >= firstOpen) addTo(byRevision, revision, event);
    }
  }
  return { request, from: Math.max(from, firstOpen), until, byRevision };
}
