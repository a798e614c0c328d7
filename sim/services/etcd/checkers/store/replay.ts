/**
 * Replays requests in revision order and compares each response with the store's state. A request without a
 * response is only applied. The responses must be well-formed (malformed.ts).
 */
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from '../../../../../core/api/kv.ts';
import { type ByteString, compareStrings, emptyByteString, toText } from '../../../../../core/base/bytes.ts';
import {
  type DeleteRangeResult,
  type EtcdRequest,
  type EtcdResponse,
  foundByDelete,
  pairBefore,
  holds,
  isOneKey,
  keepsSomething,
  type Modelled,
  noLease,
  type PutResult,
  type RangeResult,
  type TxnResult,
} from '../history/etcd_history.ts';
import type { KeyTable, LeaseTable } from './key_table.ts';
import { keys, Reads } from './reads.ts';
import type { ReplayStore } from './replay_store.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';

/** Whether a compare holds for one key. `id` is -1 for a key that was never written. */
function holdsFor(compare: Compare, id: number, store: ReplayStore, leases: LeaseTable): boolean {
  const exists = id >= 0 && store.mod[id] !== 0;
  switch (compare.target) {
    case 'VALUE':
      return exists && holds(compare.result, compareStrings(store.value[id] as string, compare.value));
    case 'LEASE': {
      const attached = exists ? leases.idOf(store.lease[id] as number) : noLease;
      return holds(compare.result, attached < compare.lease ? -1 : attached > compare.lease ? 1 : 0);
    }
    case 'MOD':
      return holds(compare.result, (exists ? (store.mod[id] as number) : 0) - compare.mod_revision);
    case 'CREATE':
      return holds(compare.result, (exists ? (store.create[id] as number) : 0) - compare.create_revision);
    case 'VERSION':
      return holds(compare.result, (exists ? (store.version[id] as number) : 0) - compare.version);
  }
}

/** Applies requests to a store and checks their responses. A response is null if none arrived. */
export class Replay {
  readonly store: ReplayStore;
  readonly reads: Reads;
  /** Whether the last `run` changed the store. */
  changed = false;
  private readonly table: KeyTable;
  private readonly leases: LeaseTable;
  /**
   * The lowest explicit revision that a range in the last `run` asked for, or Infinity. `runPast` checks the
   * results of such reads.
   */
  oldestRead = Infinity;
  private revision = 0;
  private sure = true;
  /**
   * The branch taken by a txn and each nested txn, in visiting order. All compares are evaluated before any
   * write.
   */
  private branches: boolean[] = [];
  private nextBranch = 0;

  constructor(store: ReplayStore, table: KeyTable, leases: LeaseTable) {
    this.store = store;
    this.reads = new Reads(store, table, leases);
    this.table = table;
    this.leases = leases;
  }

  /**
   * Applies a write as the change at `revision`, or checks a read at that revision. Returns false and sets
   * `reads.clash` if the response is wrong. `sure` is false if the write got no response and is only assumed
   * to have happened.
   */
  run(request: EtcdRequest, response: EtcdResponse | null, revision: number, sure: boolean): boolean {
    this.revision = revision;
    this.reads.revision = revision;
    this.sure = sure;
    this.changed = false;
    this.oldestRead = Infinity;
    return this.step(request, response);
  }

  /**
   * Checks a read that explicitly asked for `revision`. Call it while the replayed store is at that revision.
   */
  runPast(request: RangeRequest, response: RangeResult, revision: number): boolean {
    this.reads.revision = revision;
    return this.reads.range(request, response);
  }

  private step(request: EtcdRequest, response: EtcdResponse | null): boolean {
    switch (request.kind) {
      case 'put':
        return this.put(request.put, response?.kind === 'put' ? response.put : null);
      case 'range':
        if ((request.range.revision ?? 0) > 0)
          return this.past(request.range.revision as number, response === null);
        return response?.kind !== 'range' || this.reads.range(request.range, response.range);
      case 'delete_range': {
        const result = response?.kind === 'delete_range' ? response.delete_range : null;
        return this.deleteRange(request.delete_range, result);
      }
      case 'txn':
        this.branches = [];
        this.nextBranch = 0;
        this.decide(request.txn);
        return this.txn(request.txn, response?.kind === 'txn' ? response.txn : null);
      case 'lease_revoke':
        return this.revoke(this.leases.find(request.lease_revoke.ID));
      default:
        return true;
    }
  }

  /** Notes a read of a specific revision. `runPast` checks its result when the replay is at that revision. */
  private past(revision: number, isOpen: boolean): boolean {
    // A request that reads a future revision fails. So if this request got no response, it cannot be the one
    // that produced the current revision.
    if (isOpen && revision >= this.revision) return false;
    this.oldestRead = Math.min(this.oldestRead, revision);
    return true;
  }

  // --- Applying puts, deletes and lease revokes

  private put(
    request: Modelled<PutRequest, 'key' | 'value' | 'lease' | 'prev_kv' | 'ignore_value' | 'ignore_lease'>,
    result: PutResult | null,
  ): boolean {
    const { store } = this;
    const { key } = request;
    const id = this.table.find(key);
    const isNew = keepsSomething(request) && store.mod[id] === 0;
    if (isNew) {
      const text = msg(
        'store/nothing-to-keep',
        'right before revision {revision} {key} is absent, so a put with ignore_value or ignore_lease must fail',
        { revision: this.revision, key: toText(key) },
      );
      return this.reads.fail(id, store.lastSure[id] as number, text);
    }
    const named = request.lease ? this.leases.find(request.lease) : -1;
    const number = request.ignore_lease === true ? (store.lease[id] as number) : named;
    if (number >= 0 && !this.isAlive(number)) {
      const state = msg('lease/state', 'lease {lease} {state}', {
        lease: String(this.leases.leases[number]),
        state: this.leaseState(number),
      });
      return this.reads.fail(
        -1,
        0,
        msg('store/lease-state-at', '{state} at revision {revision}', { state, revision: this.revision }),
      );
    }
    const found = result === null ? undefined : pairBefore(result, request.prev_kv);
    if (found !== undefined && !this.reads.previous(id, found)) return false;
    const keepsValue = request.ignore_value === true;
    const value = keepsValue ? (store.value[id] as ByteString) : (request.value ?? emptyByteString);
    // With `ignore_value`, the value comes from the key's previous write. That may be a write without a
    // response, which is only assumed to have happened. So this put is not marked as certain.
    store.put(id, value, number, this.revision, this.sure && !keepsValue);
    this.changed = true;
    return true;
  }

  isAlive(lease: number): boolean {
    return this.leases.possiblyGranted(lease, this.revision) > (this.store.ended[lease] as number);
  }

  private leaseState(lease: number): StructuredMessage {
    if ((this.store.ended[lease] as number) > 0) return msg('lease/revoked', 'had been revoked');
    const isGranted = this.leases.possiblyGranted(lease, Infinity) > 0;
    return isGranted
      ? msg('lease/not-yet-granted', 'was not granted yet')
      : msg('lease/never-granted', 'was never granted');
  }

  private deleteRange(
    request: Modelled<DeleteRangeRequest, 'key' | 'range_end' | 'prev_kv'>,
    result: DeleteRangeResult | null,
  ): boolean {
    const kvs = result === null ? undefined : foundByDelete(result, request.prev_kv);
    if (kvs !== undefined) {
      const { prev_kv: _, ...range } = request;
      if (!this.reads.range(range, { kvs })) return false;
    }
    let deleted = 0;
    let [last, sureFrom] = [-1, this.revision];
    this.table.visit(request.key, request.range_end, (id) => {
      last = id;
      sureFrom = Math.min(sureFrom, this.store.lastSure[id] as number);
      if (this.store.mod[id] === 0) return;
      this.store.remove(id, this.revision, this.sure);
      deleted++;
    });
    if (deleted > 0) this.changed = true;
    if (result === null || result.deleted === deleted) return true;
    const key = isOneKey(request.range_end) ? last : -1;
    return this.reads.fail(
      key,
      sureFrom,
      msg(
        'store/wrong-delete-count',
        'it reports {deleted} deleted, although {keys} in the range at revision {revision}',
        {
          deleted: result.deleted,
          keys: keys(deleted),
          revision: this.revision,
        },
      ),
    );
  }

  private revoke(lease: number): boolean {
    const { store, leases } = this;
    if (!this.isAlive(lease)) return false;
    for (const key of this.keysOf(lease)) store.remove(key, this.revision, this.sure);
    // If the lease id was granted several times, its earlier grants must have ended unobserved, so count them
    // as ended too. If this revoke deleted no keys, do not count grants at the latest revision: the revoke
    // produced no revision, so it may have come before them.
    const before = leases.surelyGranted(lease, this.changed ? this.revision : this.revision - 1);
    store.end(lease, Math.max((store.ended[lease] as number) + 1, before));
    return true;
  }

  /** The lease's keys, in byte order: the order in which etcd deletes them. */
  private keysOf(lease: number): number[] {
    const { store, table } = this;
    const found: number[] = [];
    for (let key = store.firstKey(lease); key !== -1; key = store.nextKey(key)) found.push(key);
    this.changed = found.length > 0;
    return found.sort((a, b) => compareStrings(table.keys[a] as string, table.keys[b] as string));
  }

  // --- Evaluating txns

  private decide(txn: TxnRequest): void {
    const succeeded = txn.compare.every((compare) => this.compare(compare));
    this.branches.push(succeeded);
    for (const operation of succeeded ? txn.success : txn.failure) {
      if (operation.kind === 'txn') this.decide(operation.txn);
    }
  }

  private txn(
    request: Modelled<TxnRequest, 'compare' | 'success' | 'failure'>,
    result: TxnResult | null,
  ): boolean {
    const succeeded = this.branches[this.nextBranch++] as boolean;
    if (result !== null && result.succeeded !== succeeded) return this.comparedWrongly(request, succeeded);
    const operations = succeeded ? request.success : request.failure;
    for (let i = 0; i < operations.length; i++) {
      const operation = operations[i] as EtcdRequest;
      const response = result === null ? null : (result.responses[i] as EtcdResponse);
      if (operation.kind === 'txn') {
        if (!this.txn(operation.txn, response?.kind === 'txn' ? response.txn : null)) return false;
      } else if (!this.step(operation, response)) {
        return false;
      }
    }
    return true;
  }

  private comparedWrongly(request: TxnRequest, succeeded: boolean): boolean {
    const { store, table } = this;
    const verb = succeeded ? msg('store/compares-hold', 'hold') : msg('store/compares-fail', 'do not hold');
    // This txn is nested, and the outer txn has already written. Compares are evaluated before any write, so
    // the message cannot cite the current state as their input.
    if (this.changed) {
      return this.reads.fail(
        -1,
        0,
        msg('store/nested-compares', 'the compares of a nested txn {verb} right before revision {revision}', {
          verb,
          revision: this.revision,
        }),
      );
    }
    const odd = succeeded ? request.compare[0] : request.compare.find((compare) => !this.compare(compare));
    if (odd === undefined)
      return this.reads.fail(-1, 0, msg('store/empty-compare', 'it has no compares, so it must succeed'));
    let from = this.revision;
    for (const compare of request.compare) {
      table.visit(compare.key, compare.range_end, (id) => {
        from =
          compare.target === 'VALUE' || compare.target === 'MOD'
            ? Math.min(from, store.lastSure[id] as number)
            : 0;
      });
    }
    const only = request.compare.length === 1 && isOneKey(odd.range_end);
    const state = this.reads.stateOf(odd.key, table.find(odd.key));
    return this.reads.fail(
      only ? table.find(odd.key) : -1,
      from,
      msg('store/compares', 'its compares {verb}: right before revision {revision} {state}', {
        verb,
        revision: this.revision,
        state,
      }),
    );
  }

  private compare(compare: Compare): boolean {
    if (isOneKey(compare.range_end)) {
      const id = this.table.find(compare.key);
      return holdsFor(compare, id, this.store, this.leases);
    }
    let all = true;
    let isEmpty = true;
    this.table.visit(compare.key, compare.range_end, (id) => {
      if (this.store.mod[id] === 0) return;
      isEmpty = false;
      all &&= holdsFor(compare, id, this.store, this.leases);
    });
    // A range without keys is compared as one key that is absent (etcd: applyCompare).
    return isEmpty ? holdsFor(compare, -1, this.store, this.leases) : all;
  }
}
