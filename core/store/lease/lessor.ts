/**
 * The leases of one member (etcd: lessor).
 *
 * Every member has the same leases with the same keys, for grants, revokes and checkpoints come out of the log. Time is measured by the
 * leader alone, the primary: it proposes to revoke what has expired, and a lease is gone when that entry is applied. No member removes one
 * by itself.
 *
 * Renewals are not in the log, so a new leader does not know of them. It gives every lease its time anew, and an election timeout on top: a
 * lease may last longer than was promised, never shorter. With 600 s to live, and (if turned on) a checkpoint of the time left every 300 s:
 *
 *     at       what happens                         expires on the leader at
 *     0 s      n1 leads and grants the lease        600 s
 *     300 s    a checkpoint: 300 s are left         600 s
 *     400 s    n1 fails
 *     402 s    n2 leads                             402 + 1 + 300 = 703 s; without the checkpoint 1003 s
 */
import { assert } from '../../base/assert.ts';
import { type ByteString, compareStrings, emptyByteString } from '../../base/bytes.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import {
  leaseCheckIntervalMs,
  leaseCheckpointBatchMax,
  leaseCheckpointIntervalMs,
  leaseRevokeRetryMs,
  leaseRevokesPerSecond,
  leaseStalledTicks,
  leaseTtlSecondsMax,
  nsPerMs,
} from '../../limits.ts';
import type { Reading } from '../../storage/backend/backend.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';
import { type KeyRange, type LeaseId, noLease } from '../mvcc/revision.ts';
import type { LeaseAttachments } from '../mvcc/state.ts';
import {
  compareExpiries,
  decodeLease,
  encodeLease,
  expiryClockMs,
  forever,
  isExpired,
  type Lease,
  leaseKey,
  type LeaseState,
  secondsToRun,
} from './lease.ts';
import { TimeHeap } from './time_heap.ts';

export interface LessorOptions {
  /** Seconds; shorter times are raised to it. See `minimumTtl`. */
  readonly minTtl: number;
  /** Write the time left into the log every so often (etcd 3.4: --experimental-enable-lease-checkpoint). Off by default. */
  readonly checkpoints?: boolean;
  /** Keep what checkpoints say in the backend, too (etcd: ...-checkpoint-persist). Off by default. */
  readonly persistCheckpoints?: boolean;
  readonly checkpointIntervalMs?: number;
  /** Checkpoints in one log entry. */
  readonly checkpointBatchMax?: number;
  readonly bugs?: BugSwitches;
}

export class Lessor implements LeaseAttachments {
  private readonly options: LessorOptions;
  private readonly bugs: BugSwitches;
  private readonly checkpointIntervalMs: number;
  private readonly checkpointBatchMax: number;
  private backend: LeaseBackend | null = null;
  private readonly leases = new Map<LeaseId, LeaseState>();
  private readonly leaseOfKey = new Map<ByteString, LeaseId>();
  private readonly expiries = new TimeHeap();
  private readonly dueCheckpoints = new TimeHeap();
  private primary = false;

  constructor(options: LessorOptions) {
    assert(options.minTtl > 0, `the shortest lease lasts ${options.minTtl} s`);
    this.options = options;
    this.bugs = options.bugs ?? noBugs;
    this.checkpointIntervalMs = options.checkpointIntervalMs ?? leaseCheckpointIntervalMs;
    this.checkpointBatchMax = options.checkpointBatchMax ?? leaseCheckpointBatchMax;
  }

  /**
   * Takes over the leases that a backend holds, at the start or after a snapshot replaced it. Comes before the key-value store
   * is restored, because that attaches keys to leases. Throws ProtobufError on a record that is no lease.
   */
  recover(backend: LeaseBackend): void {
    this.demote();
    this.backend = backend;
    this.leases.clear();
    this.leaseOfKey.clear();
    const tx = backend.lock();
    tx.createBucket(Buckets.lease);
    tx.visit(Buckets.lease, emptyByteString, undefined, (_key, value) => {
      const { id, ttl, remainingTtl } = decodeLease(value);
      // The shortest time may have been raised since the lease was granted.
      this.add(id, Math.max(ttl, this.options.minTtl), remainingTtl);
      return true;
    });
    backend.unlock();
  }

  private add(id: LeaseId, ttl: number, remainingTtl: number): LeaseState {
    const lease: LeaseState = {
      id,
      ttl,
      remainingTtl,
      expiryMs: forever,
      checkpointsTaken: 0,
      checkpointsOver: 0,
      keys: new Set(),
    };
    this.leases.set(id, lease);
    return lease;
  }

  // --- out of the log, alike on every member

  /** Adds a lease of `ttl` seconds, raised to the shortest. `nowNs` counts on the primary only. */
  grant(id: LeaseId, ttl: number, nowNs: number): Lease | GrantError {
    if (id === noLease) return 'not-found';
    if (ttl > leaseTtlSecondsMax) return 'ttl-too-large';
    if (this.leases.has(id)) return 'exists';
    const lease = this.add(id, Math.max(ttl, this.options.minTtl), 0);
    if (this.primary) this.restart(lease, nowNs, 0);
    this.persist([lease]);
    return lease;
  }

  /** Deletes the lease's keys and the lease, all in one transaction of the backend. */
  revoke(id: LeaseId, store: RevokeStore): 'not-found' | null {
    const lease = this.leases.get(id);
    if (lease === undefined) return 'not-found';
    const txn = store.write();
    // The order decides the sub revisions, so it must be the same everywhere (etcd issue 6559).
    const keys = this.bugs.has('revokes-in-map-order') ? [...lease.keys] : keysOf(lease);
    for (const key of keys) txn.deleteRange({ kind: 'point', key });
    txn.batch.delete(Buckets.lease, leaseKey(id));
    this.forget(lease);
    txn.end();
    return null;
  }

  private forget(lease: Lease): void {
    // The store detaches what it deletes, and every key that is attached exists.
    assert(lease.keys.size === 0, `lease ${lease.id} has keys that the store does not have`);
    this.leases.delete(lease.id);
    this.expiries.delete(lease.id);
    this.dueCheckpoints.delete(lease.id);
  }

  /** Takes note of the time left, so that the next primary does not start the lease anew. A missing lease is no error. */
  checkpoint(checkpoints: readonly LeaseCheckpoint[], nowNs: number): void {
    const leases = checkpoints.flatMap(({ ID, remaining_TTL }) => {
      const lease = this.leases.get(ID);
      if (lease === undefined) return [];
      lease.remainingTtl = remaining_TTL;
      if (this.primary) this.scheduleCheckpoint(lease, nowNs);
      return [lease];
    });
    if (this.options.persistCheckpoints === true && leases.length > 0) this.persist(leases);
  }

  private persist(leases: readonly Lease[]): void {
    assert(this.backend !== null, 'a lessor recovers before it grants');
    const tx = this.backend.lockForApply();
    for (const lease of leases) tx.put(Buckets.lease, leaseKey(lease.id), encodeLease(lease));
    this.backend.unlock();
  }

  /**
   * Binds a key to a lease; a key has one lease at most. A lease that is missing is ignored: a restored store may hold keys whose
   * lease it does not know.
   */
  attach(id: LeaseId, key: ByteString): void {
    const lease = this.leases.get(id);
    if (lease === undefined) return;
    const before = this.leaseOfKey.get(key);
    if (before !== undefined && before !== id) this.leases.get(before)?.keys.delete(key);
    lease.keys.add(key);
    this.leaseOfKey.set(key, id);
  }

  /** Releases the key if it is bound to this lease: a put may have bound it to another one before. */
  detach(id: LeaseId, key: ByteString): void {
    if (this.leaseOfKey.get(key) !== id) return;
    this.leaseOfKey.delete(key);
    this.leases.get(id)?.keys.delete(key);
  }

  // --- the primary's clock

  /**
   * The member leads and has applied its own term's first entry. Every lease gets its full time again, and `extendNs` (one
   * election timeout) for the time without a leader, because it is not known when it was renewed last.
   */
  promote(nowNs: number, extendNs: number): void {
    this.primary = true;
    for (const lease of this.leases.values()) this.restart(lease, nowNs, extendNs);
    spreadPileUps(this.leases.values(), expiryClockMs(nowNs), (lease, byMs) => {
      this.restart(this.leases.get(lease.id) as LeaseState, nowNs, extendNs + byMs * nsPerMs);
    });
    // Checkpoints go on under every leader, or all would start from what the first one left (etcd pull request 13508).
    if (this.bugs.has('checkpoints-end')) this.dueCheckpoints.clear();
  }

  /** The member does not lead any more: nothing expires here until it leads again. */
  demote(): void {
    this.primary = false;
    this.expiries.clear();
    this.dueCheckpoints.clear();
    for (const lease of this.leases.values()) {
      lease.expiryMs = forever;
      // What was under way is in the log before the next primary's first entry, or lost.
      lease.checkpointsOver = lease.checkpointsTaken;
    }
  }

  get isPrimary(): boolean {
    return this.primary;
  }

  private restart(lease: LeaseState, nowNs: number, extendNs: number): void {
    lease.expiryMs = expiryClockMs(nowNs + extendNs) + secondsToRun(lease) * 1000;
    this.expiries.set(lease.id, lease.expiryMs);
    this.scheduleCheckpoint(lease, nowNs);
  }

  private scheduleCheckpoint(lease: Lease, nowNs: number): void {
    if (this.options.checkpoints !== true) return;
    if (secondsToRun(lease) * 1000 <= this.checkpointIntervalMs) this.dueCheckpoints.delete(lease.id);
    else this.dueCheckpoints.set(lease.id, expiryClockMs(nowNs) + this.checkpointIntervalMs);
  }

  /** A client keeps the lease alive. The caller has made sure that this member still leads: see `leadershipIsFresh`. */
  renew(id: LeaseId, nowNs: number): Renewal {
    if (!this.primary) return { kind: 'not-primary' };
    const lease = this.leases.get(id);
    if (lease === undefined) return { kind: 'not-found' };
    // It may have been handed out already; a success now could be followed by its end at any time.
    if (isExpired(lease, nowNs)) return { kind: 'expired' };
    // The next primary would start from a checkpoint made before this renewal and end the lease early.
    if (lease.remainingTtl > 0 || lease.checkpointsOver < lease.checkpointsTaken) {
      return { kind: 'checkpoint', pending: { lease, checkpointsTaken: lease.checkpointsTaken } };
    }
    return this.extend(lease, nowNs);
  }

  private extend(lease: LeaseState, nowNs: number): Renewal {
    lease.expiryMs = expiryClockMs(nowNs) + lease.ttl * 1000;
    this.expiries.set(lease.id, lease.expiryMs);
    return { kind: 'renewed', ttl: lease.ttl };
  }

  /**
   * Goes on after the checkpoint that `renew` asked for was applied. Much may have happened meanwhile: the lease may be gone, or
   * gone and granted anew (etcd issue 20616), or there may be a later checkpoint to clear.
   */
  finishRenewal({ lease, checkpointsTaken }: PendingRenewal, nowNs: number): Renewal {
    const present = this.leases.get(lease.id);
    const looksAgain = !this.bugs.has('renews-dead-lease');
    if (looksAgain && this.primary && present !== lease) return { kind: 'not-found' };
    // Proposals keep their order, so all that were handed out before this one have been applied or are lost.
    if (present !== undefined) {
      present.checkpointsOver = Math.max(present.checkpointsOver, checkpointsTaken);
    }
    if (looksAgain) return this.renew(lease.id, nowNs);
    return present === undefined ? { kind: 'renewed', ttl: lease.ttl } : this.extend(present, nowNs);
  }

  /**
   * Leases that have expired and are to be revoked through the log, earliest first. Call it every `leaseCheckIntervalMs`. Each
   * comes again after `leaseRevokeRetryMs` as long as it is there, because a proposal may be lost. Empty unless primary.
   */
  takeExpired(nowNs: number): LeaseId[] {
    const limit = (leaseRevokesPerSecond * leaseCheckIntervalMs) / 1000;
    const nowMs = Math.floor(nowNs / nsPerMs);
    const expired: LeaseId[] = [];
    for (let due = this.expiries.first; due !== undefined && due.atMs <= nowMs; due = this.expiries.first) {
      if (expired.length === limit) break;
      expired.push(due.id);
      this.expiries.set(due.id, nowMs + leaseRevokeRetryMs);
    }
    return expired;
  }

  /**
   * Checkpoints that are due and are to go through the log as one entry. Call it again while it returns
   * `leaseCheckpointBatchMax` of them. Empty unless primary and `checkpoints` is on.
   */
  takeCheckpoints(nowNs: number): LeaseCheckpoint[] {
    const nowMs = expiryClockMs(nowNs);
    const taken: LeaseCheckpoint[] = [];
    let due = this.dueCheckpoints.first;
    for (; due !== undefined && due.atMs <= nowMs; due = this.dueCheckpoints.first) {
      if (taken.length === this.checkpointBatchMax) break;
      const lease = this.leases.get(due.id) as LeaseState;
      // Once more if the entry gets lost; if it is applied, the interval starts again.
      this.dueCheckpoints.set(due.id, nowMs + this.checkpointIntervalMs);
      const remaining = Math.ceil((lease.expiryMs - nowMs) / 1000);
      if (remaining <= 0) this.dueCheckpoints.delete(due.id);
      else if (remaining < lease.ttl) {
        lease.checkpointsTaken++;
        taken.push({ ID: lease.id, remaining_TTL: remaining });
      }
    }
    return taken;
  }

  // --- reading

  /** Whether a put may name the lease. */
  has(id: LeaseId): boolean {
    return this.leases.has(id);
  }

  lookup(id: LeaseId): Lease | undefined {
    return this.leases.get(id);
  }

  /** The lease the key is bound to, or `noLease`. */
  leaseOf(key: ByteString): LeaseId {
    return this.leaseOfKey.get(key) ?? noLease;
  }

  /** The time left is known to the primary only. Keys are listed if asked for. */
  timeToLive(id: LeaseId, nowNs: number, withKeys: boolean): TimeToLive {
    if (!this.primary) return { kind: 'not-primary' };
    const lease = this.leases.get(id);
    if (lease === undefined) return { kind: 'not-found' };
    const ttl = Math.trunc((lease.expiryMs - expiryClockMs(nowNs)) / 1000);
    return { kind: 'alive', ttl, grantedTtl: lease.ttl, keys: withKeys ? keysOf(lease) : [] };
  }

  /** For audits: why a lease might not end in time; null if all would. */
  disorder(): string | null {
    if (this.expiries.size !== (this.primary ? this.leases.size : 0)) return 'not every lease has one end';
    return this.expiries.isInOrder && this.dueCheckpoints.isInOrder
      ? null
      : 'the times of leases are out of order';
  }

  /** All leases: who expires first (on the primary), then by id. */
  list(): Lease[] {
    return [...this.leases.values()].sort(compareExpiries);
  }
}

function keysOf(lease: Lease): ByteString[] {
  return [...lease.keys].sort(compareStrings);
}

/**
 * `checkpoint`: a checkpoint of 0 seconds left must be proposed now, and `finishRenewal` be called when it was applied.
 * `expired`: it is being revoked; asking again later tells how that ended.
 * `not-primary`: ask the leader.
 */
export type Renewal =
  | { readonly kind: 'renewed'; readonly ttl: number }
  | { readonly kind: 'checkpoint'; readonly pending: PendingRenewal }
  | { readonly kind: 'expired' }
  | { readonly kind: 'not-primary' }
  | { readonly kind: 'not-found' };

/** A renewal that waits for its checkpoint. */
export interface PendingRenewal {
  readonly lease: Lease;
  /** Checkpoints of the lease that were handed out before. */
  readonly checkpointsTaken: number;
}

type GrantError = 'not-found' | 'ttl-too-large' | 'exists';

type TimeToLive =
  | {
      readonly kind: 'alive';
      /** Seconds left, rounded down; 0 or less if the lease has expired and is not revoked yet. */
      readonly ttl: number;
      readonly grantedTtl: number;
      /** In byte order. */
      readonly keys: readonly ByteString[];
    }
  | { readonly kind: 'not-primary' }
  | { readonly kind: 'not-found' };

interface LeaseCheckpoint {
  readonly ID: LeaseId;
  /** Seconds. */
  readonly remaining_TTL: number;
}

/** Below the limit, so that leases that fall due later find room. */
const spreadPerSecond = Math.floor((3 * leaseRevokesPerSecond) / 4);

const secondMs = 1000;

/**
 * Leases that a new primary restarts all at once would also expire all at once, faster than they can be revoked. Calls
 * `delay` for those that come too thick, with the milliseconds by which each must expire later, so that about three quarters
 * of the revoke rate fall due in a second.
 */
function spreadPileUps(
  leases: Iterable<Lease>,
  nowMs: number,
  delay: (lease: Lease, byMs: number) => void,
): void {
  const sorted = [...leases].sort(compareExpiries);
  // With fewer than that no second can hold too many.
  if (sorted.length < leaseRevokesPerSecond) return;
  let windowStartMs = -Infinity;
  let windowEndMs = -Infinity;
  let inWindow = 0;
  for (const lease of sorted) {
    const remainingMs = lease.expiryMs - nowMs;
    if (remainingMs > windowEndMs) {
      windowStartMs = remainingMs;
      windowEndMs = remainingMs + secondMs;
      inWindow = 1;
      continue;
    }
    inWindow++;
    if (inWindow <= spreadPerSecond) continue;
    const slotMs = Math.ceil((inWindow * secondMs) / spreadPerSecond);
    const byMs = Math.max(0, slotMs - (remainingMs - windowStartMs));
    // What would fall due before the last one that was moved belongs to the same pile.
    windowEndMs = windowStartMs + slotMs;
    delay(lease, byMs);
  }
}

/**
 * Whether a leader may trust its own belief to lead when it renews, revokes or checkpoints. One that was stalled (in an fsync,
 * say) may have been deposed meanwhile, and the leases renewed elsewhere: unless it ticked lately, it has to confirm its
 * leadership with a quorum first, as a linearizable read does (etcd issue 15247).
 */
export function leadershipIsFresh(lastTickNs: number, nowNs: number, tickIntervalNs: number): boolean {
  return nowNs - lastTickNs < leaseStalledTicks * tickIntervalNs;
}

/** What the lessor needs of a write transaction of the backend. */
interface LeaseTx extends Reading {
  createBucket(name: ByteString): void;
  put(bucket: ByteString, key: ByteString, value: Uint8Array): void;
  delete(bucket: ByteString, key: ByteString): void;
}

/** What the lessor needs of the backend. */
interface LeaseBackend {
  lock(): LeaseTx;
  lockForApply(): LeaseTx;
  unlock(): void;
}

/** What a revoke needs of the key-value store: its write transaction and the backend's, which are one. */
interface RevokeStore {
  write(): RevokeTxn;
}

interface RevokeTxn {
  readonly batch: LeaseTx;
  deleteRange(range: KeyRange): number;
  end(): number;
}
