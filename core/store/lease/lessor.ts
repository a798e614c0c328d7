/**
 * Manages a member's leases (etcd: lessor).
 *
 * Grants, revokes and checkpoints go through the log, so all members have the same leases and keys. Only the
 * leader's lessor, the primary, tracks time. It proposes a revoke for each expired lease, and every member
 * removes the lease when it applies that entry.
 *
 * Renewals are not replicated, so a new leader restarts every lease and adds one election timeout. A lease
 * may therefore last longer than its TTL, but never shorter. Example with a 600 s TTL and optional
 * checkpoints every 300 s:
 *
 *     time     event                                expiry on the leader
 *     0 s      leader n1 grants the lease           600 s
 *     300 s    checkpoint: 300 s remain             600 s
 *     400 s    n1 fails
 *     402 s    n2 becomes leader                    402 + 1 + 300 = 703 s (1003 s without the checkpoint)
 */
import { assert } from '../../base/assert.ts';
import { type ByteString, compareStrings, emptyByteString } from '../../base/bytes.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import {
  leaseCheckIntervalMs,
  leaseCheckpointBatchMax,
  leaseCheckpointIntervalMs,
  leaseRevokesPerSecond,
  requestTimeoutMs,
  leaseStalledTicks,
  leaseTtlSecondsMax,
  nsPerMs,
} from '../../limits.ts';
import type { BackendReader } from '../../storage/backend/backend.ts';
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
  /** Minimum TTL in seconds. Shorter TTLs are raised to it. See `minimumTtl`. */
  readonly minTtl: number;
  /** The time after which a revocation is retried. Default: etcd's default request timeout. */
  readonly revokeRetryMs?: number;
  /**
   * Periodically checkpoint remaining TTLs to the log (etcd 3.4: --experimental-enable-lease-checkpoint).
   * Default: false.
   */
  readonly checkpoints?: boolean;
  /** Also persist checkpoints in the backend (etcd: ...-checkpoint-persist). Default: false. */
  readonly persistCheckpoints?: boolean;
  readonly checkpointIntervalMs?: number;
  /** Maximum number of checkpoints per log entry. */
  readonly checkpointBatchMax?: number;
  readonly bugs?: BugSwitches;
}

export class Lessor implements LeaseAttachments {
  private readonly options: LessorOptions;
  private readonly bugs: BugSwitches;
  private readonly revokeRetryMs: number;
  private readonly checkpointIntervalMs: number;
  private readonly checkpointBatchMax: number;
  private backend: LeaseBackend | null = null;
  private readonly leases = new Map<LeaseId, LeaseState>();
  private readonly leaseOfKey = new Map<ByteString, LeaseId>();
  private readonly expiries = new TimeHeap();
  private readonly dueCheckpoints = new TimeHeap();
  private primary = false;

  constructor(options: LessorOptions) {
    assert(options.minTtl > 0, `minTtl must be positive, got ${options.minTtl} s`);
    this.options = options;
    this.bugs = options.bugs ?? noBugs;
    this.revokeRetryMs = options.revokeRetryMs ?? requestTimeoutMs;
    this.checkpointIntervalMs = options.checkpointIntervalMs ?? leaseCheckpointIntervalMs;
    this.checkpointBatchMax = options.checkpointBatchMax ?? leaseCheckpointBatchMax;
  }

  /**
   * Loads the leases from a backend, at startup or after a snapshot. Call it before restoring the key-value
   * store, which attaches keys to leases. Throws ProtobufError on a corrupt record.
   */
  recover(backend: LeaseBackend): void {
    this.demote();
    this.backend = backend;
    this.leases.clear();
    this.leaseOfKey.clear();
    const { checkpoints = false, persistCheckpoints = false } = this.options;
    const tx = backend.lock();
    tx.createBucket(Buckets.lease);
    tx.visit(Buckets.lease, emptyByteString, undefined, (_key, value) => {
      const { id, ttl, remainingTtl } = decodeLease(value);
      // The minimum TTL may have been raised since the lease was granted.
      const lease = this.add(id, Math.max(ttl, this.options.minTtl), remainingTtl);
      lease.isCheckpointUnknown = checkpoints && !persistCheckpoints;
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
      checkpointsSettled: 0,
      isCheckpointUnknown: false,
      keys: new Set(),
    };
    this.leases.set(id, lease);
    return lease;
  }

  // --- Applying log entries, identically on every member

  /**
   * Adds a lease of `ttl` seconds, but at least `minTtl`. `nowNs` is used only on the leader, to set the
   * expiry.
   */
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
    // Delete the keys in sorted order. The order determines each delete's sub revision, so it must be the
    // same on all members (etcd issue 6559).
    const keys = this.bugs.has('revokes-in-map-order') ? [...lease.keys] : keysOf(lease);
    for (const key of keys) txn.deleteRange({ kind: 'point', key });
    txn.batch.delete(Buckets.lease, leaseKey(id));
    this.forget(lease);
    txn.end();
    return null;
  }

  private forget(lease: Lease): void {
    // Deleting a key from the store detaches it from its lease, so no key may be left by now.
    assert(lease.keys.size === 0, `lease ${lease.id} has keys that the store does not have`);
    this.leases.delete(lease.id);
    this.expiries.delete(lease.id);
    this.dueCheckpoints.delete(lease.id);
  }

  /**
   * Applies lease checkpoints: records each lease's remaining TTL, so that the next leader does not restart
   * the lease with its full TTL. Ignores unknown leases.
   */
  checkpoint(checkpoints: readonly LeaseCheckpoint[], nowNs: number): void {
    const leases = checkpoints.flatMap(({ ID, remaining_TTL }) => {
      const lease = this.leases.get(ID);
      if (lease === undefined) return [];
      lease.remainingTtl = remaining_TTL;
      lease.isCheckpointUnknown = false;
      if (this.primary) this.scheduleCheckpoint(lease, nowNs);
      return [lease];
    });
    if (this.options.persistCheckpoints === true && leases.length > 0) this.persist(leases);
  }

  private persist(leases: readonly Lease[]): void {
    assert(this.backend !== null, 'recover() must be called before a lease is persisted');
    const tx = this.backend.lockForApply();
    for (const lease of leases) tx.put(Buckets.lease, leaseKey(lease.id), encodeLease(lease));
    this.backend.unlock();
  }

  /**
   * Attaches a key to a lease and detaches it from any other. Ignores an unknown lease, because a restored
   * store may hold keys whose lease is gone.
   */
  attach(id: LeaseId, key: ByteString): void {
    const lease = this.leases.get(id);
    if (lease === undefined) return;
    const before = this.leaseOfKey.get(key);
    if (before !== undefined && before !== id) this.leases.get(before)?.keys.delete(key);
    lease.keys.add(key);
    this.leaseOfKey.set(key, id);
  }

  /** Detaches the key, unless a put has already attached it to another lease. */
  detach(id: LeaseId, key: ByteString): void {
    if (this.leaseOfKey.get(key) !== id) return;
    this.leaseOfKey.delete(key);
    this.leases.get(id)?.keys.delete(key);
  }

  // --- Tracking expiry, only on the leader (the primary lessor)

  /**
   * Starts tracking lease expiry, which makes this lessor the primary. Call it when the leader has applied
   * the first entry of its term. A new leader does not know when leases were last renewed, so every lease
   * restarts, extended by `extendNs` (one election timeout).
   */
  promote(nowNs: number, extendNs: number): void {
    this.primary = true;
    for (const lease of this.leases.values()) this.restart(lease, nowNs, extendNs);
    spreadPileUps(this.leases.values(), expiryClockMs(nowNs), (lease, byMs) => {
      this.restart(this.leases.get(lease.id) as LeaseState, nowNs, extendNs + byMs * nsPerMs);
    });
    // Injected bug: a new leader schedules no checkpoints. Each later leader then restarts a lease with the
    // same old remaining TTL (etcd pull request 13508).
    if (this.bugs.has('checkpoints-end')) this.dueCheckpoints.clear();
  }

  /** Stops tracking expiry because the member is no longer the leader. */
  demote(): void {
    this.primary = false;
    this.expiries.clear();
    this.dueCheckpoints.clear();
    for (const lease of this.leases.values()) {
      lease.expiryMs = forever;
      // Stop waiting for this member's proposed checkpoints. Each is either lost or applied before the next
      // leader's first entry.
      lease.checkpointsSettled = lease.checkpointsTaken;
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

  /**
   * Renews a lease. The caller must have confirmed that this member is still the leader: see
   * `leadershipIsFresh`.
   */
  renew(id: LeaseId, nowNs: number): Renewal {
    if (!this.primary) return { kind: 'not-primary' };
    const lease = this.leases.get(id);
    if (lease === undefined) return { kind: 'not-found' };
    // Do not renew an expired lease. Its revoke may already be proposed, and would delete the lease right
    // after the renewal succeeded.
    if (isExpired(lease, nowNs)) return { kind: 'expired' };
    // If any member may have a checkpoint of the lease, it must be cleared through the log first. Otherwise
    // the next leader would use that old remaining TTL and expire the lease early.
    const isInFlight = lease.checkpointsSettled < lease.checkpointsTaken;
    if (lease.remainingTtl > 0 || isInFlight || lease.isCheckpointUnknown) {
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
   * Completes a renewal after the checkpoint that `renew` requested was applied. It checks the lease again,
   * because meanwhile the lease may have been revoked, replaced by a new lease with the same id (etcd issue
   * 20616), or checkpointed again.
   */
  finishRenewal({ lease, checkpointsTaken }: PendingRenewal, nowNs: number): Renewal {
    const present = this.leases.get(lease.id);
    const rechecks = !this.bugs.has('renews-dead-lease');
    if (rechecks && this.primary && present !== lease) return { kind: 'not-found' };
    // Proposals are applied in order, so every checkpoint proposed before this renewal is now applied or
    // lost.
    if (present !== undefined) {
      present.checkpointsSettled = Math.max(present.checkpointsSettled, checkpointsTaken);
    }
    if (rechecks) return this.renew(lease.id, nowNs);
    return present === undefined ? { kind: 'renewed', ttl: lease.ttl } : this.extend(present, nowNs);
  }

  /**
   * Returns the expired leases to revoke through the log, earliest first, up to the revoke rate limit. Call
   * it every `leaseCheckIntervalMs`. A proposal may be lost, so a lease that still exists after
   * `revokeRetryMs` is returned again. Empty unless this member is the leader.
   */
  takeExpired(nowNs: number): LeaseId[] {
    const limit = (leaseRevokesPerSecond * leaseCheckIntervalMs) / 1000;
    const nowMs = Math.floor(nowNs / nsPerMs);
    const expired: LeaseId[] = [];
    for (let due = this.expiries.first; due !== undefined && due.atMs <= nowMs; due = this.expiries.first) {
      if (expired.length === limit) break;
      expired.push(due.id);
      this.expiries.set(due.id, nowMs + this.revokeRetryMs);
    }
    return expired;
  }

  /**
   * Returns the due checkpoints, to be proposed as one entry. Call it again if it returns a full batch. Empty
   * unless this lessor is the primary and `checkpoints` is on.
   */
  takeCheckpoints(nowNs: number): LeaseCheckpoint[] {
    const nowMs = expiryClockMs(nowNs);
    const taken: LeaseCheckpoint[] = [];
    let due = this.dueCheckpoints.first;
    for (; due !== undefined && due.atMs <= nowMs; due = this.dueCheckpoints.first) {
      if (taken.length === this.checkpointBatchMax) break;
      const lease = this.leases.get(due.id) as LeaseState;
      // Schedule the next checkpoint now, in case this proposal is lost. If it is applied, `checkpoint`
      // reschedules again.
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

  // --- Reading leases

  /** Whether the lease exists. */
  has(id: LeaseId): boolean {
    return this.leases.has(id);
  }

  lookup(id: LeaseId): Lease | undefined {
    return this.leases.get(id);
  }

  /** The lease that the key is attached to, or `noLease`. */
  leaseOf(key: ByteString): LeaseId {
    return this.leaseOfKey.get(key) ?? noLease;
  }

  /**
   * Returns a lease's remaining TTL, which only the leader knows. Includes the attached keys if `withKeys` is
   * true.
   */
  timeToLive(id: LeaseId, nowNs: number, withKeys: boolean): TimeToLive {
    if (!this.primary) return { kind: 'not-primary' };
    const lease = this.leases.get(id);
    if (lease === undefined) return { kind: 'not-found' };
    const ttl = Math.trunc((lease.expiryMs - expiryClockMs(nowNs)) / 1000);
    return { kind: 'alive', ttl, grantedTtl: lease.ttl, keys: withKeys ? keysOf(lease) : [] };
  }

  /**
   * For invariant checkers: describes an inconsistency in the expiry or checkpoint heap, or returns null if
   * there is none.
   */
  findInconsistency(): string | null {
    if (this.expiries.size !== (this.primary ? this.leases.size : 0))
      return 'the expiry heap does not have exactly one entry per lease';
    return this.expiries.isInOrder && this.dueCheckpoints.isInOrder
      ? null
      : 'the lease expiry or checkpoint heap is out of order';
  }

  /** All leases, sorted by expiry (on the primary) and then by id. */
  list(): Lease[] {
    return [...this.leases.values()].sort(compareExpiries);
  }
}

function keysOf(lease: Lease): ByteString[] {
  return [...lease.keys].sort(compareStrings);
}

/**
 * The result of `renew`.
 *
 * - `checkpoint`: propose a checkpoint with 0 seconds remaining, and call `finishRenewal` once it is applied.
 * - `expired`: the lease is being revoked. Retry later to get the final result.
 * - `not-primary`: forward the request to the leader.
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
  /** Number of checkpoints that this member had proposed for the lease before this renewal. */
  readonly checkpointsTaken: number;
}

type GrantError = 'not-found' | 'ttl-too-large' | 'exists';

type TimeToLive =
  | {
      readonly kind: 'alive';
      /** Seconds left, rounded down; 0 or less if the lease has expired and is not revoked yet. */
      readonly ttl: number;
      readonly grantedTtl: number;
      /** The attached keys, sorted in byte order. */
      readonly keys: readonly ByteString[];
    }
  | { readonly kind: 'not-primary' }
  | { readonly kind: 'not-found' };

interface LeaseCheckpoint {
  readonly ID: LeaseId;
  /** The lease's remaining TTL in seconds. */
  readonly remaining_TTL: number;
}

/**
 * The most lease expiries per second that `spreadPileUps` allows. It is below the revoke rate limit, to leave
 * room for other leases.
 */
const spreadPerSecond = Math.floor((3 * leaseRevokesPerSecond) / 4);

const secondMs = 1000;

/**
 * Spreads out expiries after a leader change. Leases that restart together would otherwise expire together,
 * faster than they can be revoked. Calls `delay` with the extra milliseconds for each lease in an overfull
 * second, so that expiries stay near 75% of the revoke rate limit.
 */
function spreadPileUps(
  leases: Iterable<Lease>,
  nowMs: number,
  delay: (lease: Lease, byMs: number) => void,
): void {
  const sorted = [...leases].sort(compareExpiries);
  // Too few leases to exceed the revoke rate limit, even if all expire in the same second.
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
    // Extend the window up to this lease's new expiry, so that other leases that expire before then are
    // delayed too.
    windowEndMs = windowStartMs + slotMs;
    delay(lease, byMs);
  }
}

/**
 * Whether the leader has ticked recently enough to renew, revoke or checkpoint without confirming its
 * leadership. A stalled leader (in an fsync, for example) may have been deposed and the leases renewed
 * elsewhere. It must first confirm with a quorum, as for a linearizable read (etcd issue 15247).
 */
export function leadershipIsFresh(lastTickNs: number, nowNs: number, tickIntervalNs: number): boolean {
  return nowNs - lastTickNs < leaseStalledTicks * tickIntervalNs;
}

/** The part of a backend write transaction that the lessor uses. */
interface LeaseTx extends BackendReader {
  createBucket(name: ByteString): void;
  put(bucket: ByteString, key: ByteString, value: Uint8Array): void;
  delete(bucket: ByteString, key: ByteString): void;
}

/** The part of the backend that the lessor uses. */
interface LeaseBackend {
  lock(): LeaseTx;
  lockForApply(): LeaseTx;
  unlock(): void;
}

/**
 * The part of the key-value store that revoking a lease needs. Its transaction exposes the backend
 * transaction as `batch`, so that a lease and its keys are deleted atomically.
 */
interface RevokeStore {
  write(): RevokeTxn;
}

interface RevokeTxn {
  readonly batch: LeaseTx;
  deleteRange(range: KeyRange): number;
  end(): number;
}
