/** Compares read results with the state of a replayed store, and describes any mismatch. */
import type { RangeRequest, SortTarget } from '../../../../../core/api/kv.ts';
import { type ByteString, compareStrings, toText } from '../../../../../core/base/bytes.ts';
import { quoted } from '../history/call_format.ts';
import {
  isInKeyOrder,
  isOneKey,
  fetchLimit,
  type Modelled,
  noLease,
  type Pair,
  passes,
  type RangeResult,
  sortingOf,
} from '../history/etcd_history.ts';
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

  /** Whether a range response matches the state. */
  range(request: RangeRequest, response: RangeResult): boolean {
    const { table, store, revision } = this;
    const { kvs, count, more } = response;
    const existing = store.keysIn(table, request.key, request.range_end);
    const wanted = request.count_only === true ? [] : wantedKeys(request, existing, table, store);
    const { limit = 0 } = request;
    const shown = limit > 0 ? Math.min(limit, wanted.length) : wanted.length;
    const target = sortingOf(request)?.target;
    for (let at = 0; at < Math.max(shown, kvs.length); at++) {
      const [pair, due] = [kvs[at], wanted[at]];
      if (pair === undefined) return this.missing(request, due as number);
      const id = table.find(pair.key);
      if (id < 0 || store.mod[id] === 0) return this.wrongState(pair.key);
      if (due === undefined) return this.fail(-1, 0, this.stateAt(pair.key, id));
      // etcd may return tied keys in any order.
      const fits =
        id === due ||
        (target !== undefined && compareBy(target, id, due, table, store) === 0 && wanted.includes(id));
      if (!fits) return this.missing(request, due);
      if (!this.pair(pair, id, request.keys_only === true)) return false;
    }
    if (count !== undefined && count !== existing.length) {
      if (isOneKey(request.range_end)) return this.wrongState(request.key);
      const text = msg(
        'store/wrong-count',
        "{keys} in the range at revision {revision}, whereas the response's count is {count}",
        { keys: keys(existing.length), revision, count },
      );
      let sureFrom = revision;
      table.visit(request.key, request.range_end, (id) => {
        sureFrom = Math.min(sureFrom, store.lastSure[id] as number);
      });
      return this.fail(-1, sureFrom, text);
    }
    if (more === undefined || more === wanted.length > shown) return true;
    const claim = more ? msg('store/are', 'are') : msg('store/are-no', 'are no');
    const text = msg(
      'store/wrong-more-flag',
      'at revision {revision} {keys} to return, whereas the response says that there {claim} more',
      { revision, keys: keys(wanted.length), claim },
    );
    return this.fail(-1, 0, text);
  }

  /** Reports a response that is wrong about whether a key exists. */
  private wrongState(key: ByteString): false {
    const id = this.table.find(key);
    return this.fail(id, this.store.lastSure[id] ?? this.revision, this.stateAt(key, id));
  }

  /** Reports that a range response does not have a key where it is due. */
  private missing(request: RangeRequest, id: number): false {
    const key = this.table.keys[id] as ByteString;
    const text = msg('store/missing-key', '{state}, and it is missing from its place in the response', {
      state: this.stateAt(key, id),
    });
    // With a filter or a sort order, the place depends on every key in the range.
    if (!isInKeyOrder(request)) return this.fail(-1, 0, text);
    return isOneKey(request.range_end)
      ? this.wrongState(key)
      : this.fail(id, this.store.lastSure[id] as number, text);
  }

  private pair(
    pair: Modelled<Pair, 'key' | 'value' | 'mod_revision' | 'create_revision' | 'version' | 'lease'>,
    id: number,
    keysOnly: boolean,
  ): boolean {
    const { store } = this;
    const name = this.table.keys[id] as ByteString;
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
    const lease = this.leases.idOf(store.lease[id] as number);
    if (pair.lease !== undefined && pair.lease !== lease) {
      const [expected, reported] = [lease, pair.lease].map((each) =>
        each === noLease
          ? msg('lease/none', 'no lease')
          : msg('lease/id', 'lease {lease}', { lease: String(each) }),
      ) as [StructuredMessage, StructuredMessage];
      const text = msg(
        'store/other-lease',
        'at revision {revision} {key} has {expected}, but the response has {reported}',
        {
          revision: this.revision,
          key: toText(name),
          expected,
          reported,
        },
      );
      return this.fail(id, 0, text);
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
    // The state shows only the value, so for any other field the message of `pair` stays.
    if (exists && pair?.value === this.store.value[id]) return this.fail(id, 0, (this.clash as Clash).text);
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

/**
 * The numbers of the keys that a range matches, in its sort order and before its limit applies. Ties are
 * sorted by key.
 */
function wantedKeys(
  request: RangeRequest,
  existing: number[],
  table: KeyTable,
  store: ReplayStore,
): number[] {
  if (isInKeyOrder(request)) return existing;
  const wanted = existing.slice(0, fetchLimit(request)).filter((id) =>
    passes(request, {
      mod_revision: store.mod[id] as number,
      create_revision: store.create[id] as number,
      version: store.version[id] as number,
    }),
  );
  const sorting = sortingOf(request);
  if (sorting === null) return wanted;
  const { target, sign } = sorting;
  return wanted.sort(
    (a, b) =>
      sign * compareBy(target, a, b, table, store) ||
      compareStrings(table.keys[a] as string, table.keys[b] as string),
  );
}

/** Compares two keys by a range's sort target. */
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
