/** Compares read results with the state of a replayed store, and describes any mismatch. */
import type { RangeRequest, SortTarget } from '../../../../../core/api/kv.ts';
import { type ByteString, compareStrings, toText } from '../../../../../core/base/bytes.ts';
import { quoted } from '../history/call_format.ts';
import {
  isInKeyOrder,
  isOneKey,
  fetchLimit,
  type Pair,
  passes,
  type RangeResult,
  sortingOf,
} from '../history/etcd_history.ts';
import type { Columns } from './columns.ts';
import type { KeyTable, LeaseTable } from './key_table.ts';
import type { ReplayStore } from './replay_store.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';

/** A mismatch between a response and the replayed store. */
export interface Clash {
  /** The number of the mismatched key, or -1 if the mismatch is not about one key. */
  readonly key: number;
  /** Only revisions above this one can have caused the mismatch. */
  readonly from: number;
  /** The last revision that can have caused it. */
  readonly until: number;
  /**
   * The mismatch as a clause for a violation message, for example `at revision 7 x is "b", written at
   * revision 5`.
   */
  readonly text: StructuredMessage;
}

/**
 * Checks read results against the replayed store. When a method returns false, it has stored the mismatch in
 * `clash`.
 */
export class Reads {
  clash: Clash | null = null;
  /** The revision of the store's current state. */
  revision = 0;
  private readonly store: ReplayStore;
  private readonly table: KeyTable;
  private readonly leases: LeaseTable;

  constructor(store: ReplayStore, table: KeyTable, leases: LeaseTable) {
    this.store = store;
    this.table = table;
    this.leases = leases;
  }

  fail(key: number, from: number, text: StructuredMessage, until = Infinity): false {
    this.clash = { key, from, until, text };
    return false;
  }

  /**
   * Fast path that checks a simple single-key read directly from the columns, without building its object.
   */
  plainGet(columns: Columns, i: number, key: number, revision: number): boolean {
    const { store } = this;
    this.revision = revision;
    const mod = columns.mod[i] as number;
    if (mod === 0 && store.mod[key] === 0) return true;
    if (mod === store.mod[key] && columns.value[i] === store.value[key]) {
      const [create, version] = [columns.create[i], columns.version[i]];
      const same =
        (create === 0 || create === store.create[key]) && (version === 0 || version === store.version[key]);
      if (same && (columns.lease[i] === 0 || store.lease[key] === -1)) return true;
    }
    const name = this.table.keys[key] as ByteString;
    const pair = columns.pair(i, name);
    if (pair !== null && store.mod[key] !== 0) return this.pair(pair, key, false);
    return this.fail(key, store.lastSure[key] as number, this.stateAt(name, key));
  }

  /**
   * Whether a range response matches the state. `known` is the number of the request's key, or -1 to look it
   * up.
   */
  range(request: RangeRequest, response: RangeResult, known: number): boolean {
    if (!isInKeyOrder(request)) return this.sortedRange(request, response);
    if (!isOneKey(request.range_end)) return this.rangeOfMany(request, response);
    const id = known >= 0 ? known : this.table.find(request.key);
    const exists = id >= 0 && this.store.mod[id] !== 0;
    const { kvs, count } = response;
    if (response.more === true) return this.wrongMore(1, true);
    const shown = exists && request.count_only !== true ? 1 : 0;
    const pair = kvs[0];
    if (kvs.length !== shown || (count !== undefined && count !== (exists ? 1 : 0))) {
      return this.fail(
        id,
        id < 0 ? this.revision : (this.store.lastSure[id] as number),
        this.stateAt(request.key, id),
      );
    }
    return pair === undefined || this.pair(pair, id, request.keys_only === true);
  }

  /**
   * Reports a range response whose `more` flag is wrong. `shown` is the number of matching keys before the
   * limit applies.
   */
  private wrongMore(shown: number, more: boolean): false {
    const text = msg(
      'store/wrong-more-flag',
      'at revision {revision} {keys} to return, whereas the response says that there {claim} more',
      {
        revision: this.revision,
        keys: keys(shown),
        claim: more ? msg('store/are', 'are') : msg('store/are-no', 'are no'),
      },
    );
    return this.fail(-1, 0, text);
  }

  private rangeOfMany(request: RangeRequest, { kvs, count, more }: RangeResult): boolean {
    const { table, store } = this;
    const order = table.inOrder();
    const end = table.upperBound(request.range_end as ByteString);
    const limit =
      request.count_only === true ? 0 : (request.limit ?? 0) > 0 ? (request.limit as number) : Infinity;
    let [found, sureFrom] = [0, this.revision];
    for (let at = table.lowerBound(request.key); at < end; at++) {
      const id = order[at] as number;
      sureFrom = Math.min(sureFrom, store.lastSure[id] as number);
      const pair = found < limit ? kvs[found] : undefined;
      const isShown = pair?.key === table.keys[id];
      if (store.mod[id] === 0) {
        if (isShown)
          return this.fail(id, store.lastSure[id] as number, this.stateAt(table.keys[id] as ByteString, id));
        continue;
      }
      if (found < limit) {
        if (pair === undefined || !isShown) {
          // Either this key is missing, or the returned one is out of order or out of range.
          return this.fail(
            id,
            store.lastSure[id] as number,
            msg('store/missing-key', '{state}, and it is not in the response', {
              state: this.stateAt(table.keys[id] as ByteString, id),
            }),
          );
        }
        if (!this.pair(pair, id, request.keys_only === true)) return false;
      }
      found++;
    }
    const shown = Math.min(found, limit);
    if (kvs.length !== shown)
      return this.fail(
        -1,
        sureFrom,
        msg(
          'store/wrong-length',
          '{keys} in the range at revision {revision}, whereas the response has {length}',
          {
            keys: keys(found),
            revision: this.revision,
            length: kvs.length,
          },
        ),
      );
    if (count !== undefined && count !== found)
      return this.fail(
        -1,
        sureFrom,
        msg(
          'store/wrong-count',
          "{keys} in the range at revision {revision}, whereas the response's count is {count}",
          {
            keys: keys(found),
            revision: this.revision,
            count,
          },
        ),
      );
    const isCut = limit > 0 && found > limit;
    return more === undefined || more === isCut || this.wrongMore(found, more);
  }

  /** Checks a range that sorts or filters. Its result depends on every key in the range. */
  private sortedRange(request: RangeRequest, { kvs, count, more }: RangeResult): boolean {
    const { table, store } = this;
    const wanted = wantedKeys(request, table, store);
    const limit = request.limit ?? 0;
    const shown =
      request.count_only === true ? 0 : limit > 0 ? Math.min(limit, wanted.length) : wanted.length;
    let existing = 0;
    table.visit(request.key, request.range_end, (id) => {
      if (store.mod[id] !== 0) existing++;
    });
    const at = misplaced(request, kvs, wanted, table, store);
    const state = msg('store/range-size', 'at revision {revision} {keys} in the range', {
      revision: this.revision,
      keys: keys(existing),
    });
    if (at >= 0)
      return this.fail(
        -1,
        0,
        msg('store/wrong-position', "{state}, and {key} can't be the {position} key in the response", {
          state,
          key: toText((kvs[at] as Pair).key),
          position: place(at),
        }),
      );
    if (kvs.length !== shown)
      return this.fail(
        -1,
        0,
        msg('store/wrong-page-length', '{state}, so the response should have {shown}, but it has {length}', {
          state,
          shown,
          length: kvs.length,
        }),
      );
    if (count !== undefined && count !== existing)
      return this.fail(
        -1,
        0,
        msg('store/wrong-page-count', "{state}, whereas the response's count is {count}", { state, count }),
      );
    const isCut = shown > 0 && wanted.length > shown;
    if (more !== undefined && more !== isCut) return this.wrongMore(wanted.length, more);
    return kvs.every((pair) => this.pair(pair, table.find(pair.key), request.keys_only === true));
  }

  pair(pair: Pair, id: number, keysOnly: boolean): boolean {
    const { store } = this;
    const name = this.table.keys[id] as ByteString;
    if (pair.key !== name)
      return this.fail(
        -1,
        0,
        msg('store/wrong-key', 'it returns the key {key}, which is not the one requested', {
          key: toText(pair.key),
        }),
      );
    // No state of the store could explain a value in a keys-only response, so `from` is Infinity: no revision
    // is to blame.
    if (keysOnly && pair.value !== '')
      return this.fail(
        -1,
        Infinity,
        msg('store/unexpected-value', 'it shows the value of {key}, although only keys were requested', {
          key: toText(name),
        }),
      );
    if (
      (pair.mod_revision !== undefined && pair.mod_revision !== store.mod[id]) ||
      (!keysOnly && pair.value !== store.value[id])
    ) {
      const sure = store.lastSure[id] as number;
      // If a completed write had already overwritten the returned pair, the read is stale whichever writes
      // produced the earlier revisions. So no earlier revision is blamed.
      const isOld = pair.mod_revision !== undefined && pair.mod_revision < sure;
      const state = this.stateAt(name, id);
      // An operation is printed with its values, but not with their revisions.
      const text =
        keysOnly || pair.value === store.value[id]
          ? msg('store/mod-revision', '{state}, not {reported}', {
              state,
              reported: pair.mod_revision ?? null,
            })
          : state;
      return this.fail(id, isOld ? this.revision : sure, text);
    }
    if (pair.create_revision !== undefined && pair.create_revision !== store.create[id]) {
      // Only a change at or after the lower of the two create revisions can resolve the mismatch.
      const from = Math.min(pair.create_revision, store.create[id] as number) - 1;
      const text = msg(
        'store/create-revision',
        'at revision {revision} {key} was created at revision {createRevision}, not {reported}',
        {
          revision: this.revision,
          key: toText(name),
          createRevision: store.create[id] ?? null,
          reported: pair.create_revision,
        },
      );
      return this.fail(id, from, text, this.untilLast(pair, id));
    }
    if (pair.version !== undefined && pair.version !== store.version[id]) {
      const from = pair.create_revision === undefined ? 0 : pair.create_revision - 1;
      const text = msg(
        'store/version',
        'at revision {revision} {key} has version {version}, not {reported}',
        {
          revision: this.revision,
          key: toText(name),
          version: store.version[id] ?? null,
          reported: pair.version,
        },
      );
      return this.fail(id, from, text, this.untilLast(pair, id));
    }
    if (pair.lease !== undefined && this.leases.find(pair.lease) !== store.lease[id]) {
      const lease = this.leases.leases[store.lease[id] as number];
      return this.fail(
        id,
        0,
        msg('store/key-lease', 'at revision {revision} {key} has {lease}', {
          revision: this.revision,
          key: toText(name),
          lease:
            lease === undefined
              ? msg('lease/none', 'no lease')
              : msg('lease/id', 'lease {lease}', { lease: String(lease) }),
        }),
      );
    }
    return true;
  }

  /**
   * Returns the last revision that can have caused a mismatch in this pair's metadata: the key's mod revision
   * if the response reports it, otherwise Infinity.
   */
  private untilLast({ mod_revision }: Pair, id: number): number {
    return mod_revision === undefined ? Infinity : (this.store.mod[id] as number);
  }

  previous(id: number, pair: Pair | null): boolean {
    const exists = this.store.mod[id] !== 0;
    if (pair === null ? !exists : exists && this.pair(pair, id, false)) return true;
    const name = this.table.keys[id] as ByteString;
    return this.fail(
      id,
      0,
      msg('store/state-before', 'right before revision {revision} {state}', {
        revision: this.revision,
        state: this.stateOf(name, id),
      }),
    );
  }

  stateAt(name: ByteString, id: number): StructuredMessage {
    return msg('store/state-at', 'at revision {revision} {state}', {
      revision: this.revision,
      state: this.stateOf(name, id),
    });
  }

  stateOf(name: ByteString, id: number): StructuredMessage {
    if (id < 0 || this.store.mod[id] === 0)
      return msg('store/key-absent', '{key} is absent', { key: toText(name) });
    return msg('store/key-value', '{key} is {value}, written at revision {revision}', {
      key: toText(name),
      value: quoted(this.store.value[id] as ByteString),
      revision: this.store.mod[id] ?? null,
    });
  }
}

export function keys(count: number): StructuredMessage {
  return count === 1
    ? msg('store/one-key', 'there is 1 key')
    : msg('store/keys', 'there are {count} keys', { count });
}

function place(at: number): string {
  return ['first', 'second', 'third'][at] ?? `${at + 1}th`;
}

/**
 * The numbers of the keys that a range matches, in its sort order and before its limit applies. Ties are
 * sorted by key.
 */
function wantedKeys(request: RangeRequest, table: KeyTable, store: ReplayStore): number[] {
  const found: number[] = [];
  table.visit(request.key, request.range_end, (id) => {
    if (store.mod[id] !== 0) found.push(id);
  });
  const wanted = found
    .slice(0, fetchLimit(request))
    .filter((id) => passes(request, store.mod[id] as number, store.create[id] as number));
  const sorting = sortingOf(request);
  if (sorting === null) return wanted;
  const { target, sign } = sorting;
  return wanted.sort(
    (a, b) =>
      sign * compareBy(target, a, b, table, store) ||
      compareStrings(table.keys[a] as string, table.keys[b] as string),
  );
}

/** Compares two keys by a range's sort target. etcd may return ties in either order. */
function compareBy(target: SortTarget, a: number, b: number, table: KeyTable, store: ReplayStore): number {
  switch (target) {
    case 'KEY':
      return compareStrings(table.keys[a] as string, table.keys[b] as string);
    case 'VALUE':
      return compareStrings(store.value[a] as string, store.value[b] as string);
    case 'VERSION':
      return (store.version[a] as number) - (store.version[b] as number);
    case 'CREATE':
      return (store.create[a] as number) - (store.create[b] as number);
    case 'MOD':
      return (store.mod[a] as number) - (store.mod[b] as number);
  }
}

/** The index of the first returned pair that is out of place, or -1. Tied keys may appear in any order. */
function misplaced(
  request: RangeRequest,
  kvs: readonly Pair[],
  wanted: readonly number[],
  table: KeyTable,
  store: ReplayStore,
): number {
  const target = sortingOf(request)?.target;
  const left = new Set(wanted);
  return kvs.findIndex(({ key }, at) => {
    const id = table.find(key);
    const expected = wanted[at];
    // Each key may appear only once.
    if (expected === undefined || !left.delete(id)) return true;
    return id !== expected && (target === undefined || compareBy(target, id, expected, table, store) !== 0);
  });
}
