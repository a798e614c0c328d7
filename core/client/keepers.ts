/**
 * Keeps leases alive. Each lease is renewed immediately, and again a third of its TTL after each response
 * (etcd: clientv3, lessor).
 *
 * A client can only know a time until which its lease is certainly alive. It counts from when it sent the
 * request, which precedes the renewal on the leader. With a TTL of 9 s:
 *
 *      0 s  request     1 s  response   alive until 9 s
 *      4 s  request                     no response: keeps retrying; still alive until 9 s
 *      9 s                              lost (`silent`): the lease may have expired and its keys be gone
 *
 * The cluster may keep the lease longer, for example after a leader change. The lease is certainly gone only
 * when a member reports that it does not exist (`expired`).
 */
import { errors } from '../api/errors.ts';
import { assert } from '../base/assert.ts';
import { keepAliveRetryMs, nsPerMs, nsPerSecond } from '../limits.ts';
import type { Token } from '../ports.ts';
import type { LeaseId } from '../store/mvcc/revision.ts';
import type { KeeperId, KeeperState, Outcome } from './api.ts';
import type { Calls, ClientPorts } from './calls.ts';
import type { Timers, WaitId } from './timers.ts';

interface Keeper {
  readonly id: KeeperId;
  readonly lease: LeaseId;
  ttlNs: number;
  state: KeeperState;
  /** When the client began the latest renewal request. The lease's TTL is counted from this time. */
  requestedNs: number;
  /** Timer that marks the lease as lost unless a renewal succeeds first. */
  deadline: Token;
  waiting: { readonly wait: WaitId; readonly timer: Token } | null;
}

export class Keepers {
  private readonly ports: ClientPorts;
  private readonly timers: Timers;
  private readonly calls: Pick<Calls, 'begin'>;
  private readonly keepers = new Map<KeeperId, Keeper>();
  private nextId = 1;

  constructor(ports: ClientPorts, timers: Timers, calls: Pick<Calls, 'begin'>) {
    this.ports = ports;
    this.timers = timers;
    this.calls = calls;
  }

  begin(lease: LeaseId, ttlSeconds: number): KeeperId {
    assert(ttlSeconds > 0, 'ttlSeconds must be positive');
    const id = this.nextId++;
    const nowNs = this.timers.nowNs();
    const ttlNs = ttlSeconds * nsPerSecond;
    const keeper: Keeper = {
      id,
      lease,
      ttlNs,
      // No renewal has confirmed the lease yet, so it is known to be alive only until now.
      state: { kind: 'kept', untilNs: nowNs },
      requestedNs: nowNs,
      deadline: this.timers.arm(ttlNs, { kind: 'keeperDeadline', keeper: id }),
      waiting: null,
    };
    this.keepers.set(id, keeper);
    this.renew(keeper);
    return id;
  }

  state(id: KeeperId): KeeperState {
    return this.keepers.get(id)?.state ?? { kind: 'stopped' };
  }

  /** The time until which the lease is known to be alive, or -Infinity if this client is not renewing it. */
  keptUntilNs(lease: LeaseId): number {
    const known = [...this.keepers.values()].filter((keeper) => keeper.lease === lease);
    return known.reduce(
      (most, { state }) => (state.kind === 'kept' ? Math.max(most, state.untilNs) : most),
      -Infinity,
    );
  }

  /**
   * Implements `LeaseKeeper.lost`. If the lease is already lost or its renewal was stopped, returns that
   * state. Otherwise returns null, and later resumes `wait` with the final state, or with null on timeout.
   */
  lost(id: KeeperId, timeoutNs: number, wait: WaitId): KeeperState | null {
    const keeper = this.keepers.get(id);
    if (keeper?.state.kind !== 'kept') return this.state(id);
    assert(keeper.waiting === null, 'only one script may wait on a lease keeper at a time');
    const timer = this.timers.arm(Math.max(0, timeoutNs), { kind: 'keeperWait', keeper: id, wait });
    keeper.waiting = { wait, timer };
    return null;
  }

  onWaitTimeout(id: KeeperId, wait: WaitId): void {
    const keeper = this.keepers.get(id);
    if (keeper?.waiting?.wait !== wait) return;
    keeper.waiting = null;
    this.ports.resume(wait, null);
  }

  stop(id: KeeperId): void {
    const keeper = this.keepers.get(id);
    if (keeper?.state.kind === 'kept') this.end(keeper, { kind: 'stopped' });
  }

  stopAll(): void {
    for (const id of this.keepers.keys()) this.stop(id);
  }

  // --- Sending renewal requests and handling their outcomes

  onRenew(id: KeeperId): void {
    const keeper = this.keepers.get(id);
    if (keeper?.state.kind === 'kept') this.renew(keeper);
  }

  private renew(keeper: Keeper): void {
    keeper.requestedNs = this.timers.nowNs();
    const request = { kind: 'lease_keep_alive', lease_keep_alive: { ID: keeper.lease } } as const;
    this.calls.begin(request, {}, { kind: 'keeper', keeper: keeper.id });
  }

  onOutcome(id: KeeperId, outcome: Outcome): void {
    const keeper = this.keepers.get(id);
    if (keeper?.state.kind !== 'kept') return;
    if (outcome.status === 'ok' && outcome.response.kind === 'lease_keep_alive') {
      this.onRenewed(keeper, outcome.response.lease_keep_alive.TTL);
    } else if (outcome.status !== 'ok' && outcome.message === errors.leaseNotFound.message) {
      this.end(keeper, { kind: 'lost', reason: 'expired' });
    } else {
      this.timers.arm(keepAliveRetryMs * nsPerMs, { kind: 'keeperRenew', keeper: id });
    }
  }

  private onRenewed(keeper: Keeper, ttlSeconds: number): void {
    if (ttlSeconds <= 0) {
      this.end(keeper, { kind: 'lost', reason: 'expired' });
      return;
    }
    const { timers } = this;
    keeper.ttlNs = ttlSeconds * nsPerSecond;
    const untilNs = keeper.requestedNs + keeper.ttlNs;
    keeper.state = { kind: 'kept', untilNs };
    timers.cancel(keeper.deadline);
    const leftNs = Math.max(0, untilNs - timers.nowNs());
    keeper.deadline = timers.arm(leftNs, { kind: 'keeperDeadline', keeper: keeper.id });
    timers.arm(Math.floor(keeper.ttlNs / 3), { kind: 'keeperRenew', keeper: keeper.id });
  }

  onDeadline(id: KeeperId): void {
    const keeper = this.keepers.get(id);
    if (keeper?.state.kind === 'kept') this.end(keeper, { kind: 'lost', reason: 'silent' });
  }

  private end(keeper: Keeper, state: KeeperState): void {
    keeper.state = state;
    this.timers.cancel(keeper.deadline);
    const { waiting } = keeper;
    if (waiting === null) return;
    keeper.waiting = null;
    this.timers.cancel(waiting.timer);
    this.ports.resume(waiting.wait, state);
  }
}
