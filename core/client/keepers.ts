/**
 * Keeps leases alive on one stream, which requires a leader (etcd: clientv3, lessor). A renewal is due a
 * third of the TTL after the last response, and the client sends the due ones every 500 ms.
 *
 * A renewal has no timeout. The stream stays on its member until it ends, and the next one opens 500 ms
 * later. So a member that is cut off from its peers costs a lease with a TTL of 5 s:
 *
 *     0.0 s  renewed on m2      alive until 5 s
 *     1.0 s  m2 is cut off
 *     2.0 s  renewal sent       no response, because m2 cannot reach the leader
 *     2.5 s                     m2 knows no leader
 *     5.2 s  "no leader"        m2 has missed a leader three times, and ends the stream
 *     5.7 s  renewal sent to m3, too late
 *
 * A client can only know a time until which its lease is certainly alive. It counts from when it sent the
 * request, which precedes the renewal on the leader. The cluster may keep the lease longer, for example after
 * a leader change. So the client keeps trying until a sweep, once per second, finds that the last response is
 * older than the TTL (`silent`), or a member reports that the lease does not exist (`expired`).
 *
 * clientv3 repeats an unanswered renewal every 500 ms. A member serves a stream in order, so the repetitions
 * only wait behind the first. Here one repetition stands for them all, and follows the late response.
 */
import { connectionLost, type ErrorResponse } from '../api/errors.ts';
import { assert } from '../base/assert.ts';
import { keepAliveRetryMs, keepAliveSweepMs, nsPerMs, nsPerSecond } from '../limits.ts';
import type { StreamId, Token } from '../ports.ts';
import type { LeaseId } from '../store/mvcc/revision.ts';
import type { KeeperId, KeeperState, Outcome } from './api.ts';
import type { Balancer } from './balancer.ts';
import type { Calls, ClientPorts, LeaseStream, SignIn } from './calls.ts';
import type { ConnectionId, Timers, WaitId } from './timers.ts';

const tickNs = keepAliveRetryMs * nsPerMs;
const sweepNs = keepAliveSweepMs * nsPerMs;

interface Keeper {
  readonly id: KeeperId;
  readonly lease: LeaseId;
  state: KeeperState;
  /** The time from which the next renewal is due. */
  dueNs: number;
  /** Timer that marks the lease as lost unless a renewal succeeds first. */
  deadline: Token;
  waiting: { readonly wait: WaitId; readonly timer: Token } | null;
}

/** A renewal that has no response yet. */
interface Renewal {
  readonly requestedNs: number;
  readonly isRepetition: boolean;
}

interface KeepersParts {
  readonly ports: ClientPorts;
  readonly timers: Timers;
  readonly balancer: Balancer;
  readonly signIn: SignIn;
  readonly calls: Pick<Calls, 'begin' | 'abandon'>;
}

export class Keepers {
  private readonly parts: KeepersParts;
  private readonly keepers = new Map<KeeperId, Keeper>();
  /** The keepers whose state is `kept`. */
  private readonly kept = new Set<Keeper>();
  private readonly renewals = new Map<KeeperId, Renewal>();
  private stream: LeaseStream | null = null;
  /** The timer of the next renewals, or of the next stream. It is null while idle or without a connection. */
  private tick: Token | null = null;
  /** The start of the first keeper, from which the sweeps are counted. */
  private firstNs = 0;
  private nextId = 1;

  constructor(parts: KeepersParts) {
    this.parts = parts;
  }

  begin(lease: LeaseId, ttlSeconds: number): KeeperId {
    assert(ttlSeconds > 0, 'ttlSeconds must be positive');
    const id = this.nextId++;
    const nowNs = this.parts.timers.nowNs();
    if (id === 1) this.firstNs = nowNs;
    // No renewal has confirmed the lease yet, so it is known to be alive only until now.
    const state: KeeperState = { kind: 'kept', untilNs: nowNs };
    const keeper: Keeper = { id, lease, state, dueNs: nowNs, deadline: 0, waiting: null };
    this.armDeadline(keeper, ttlSeconds * nsPerSecond);
    this.keepers.set(id, keeper);
    this.kept.add(keeper);
    if (this.tick === null) this.onTick();
    else this.renew(keeper, false);
    return id;
  }

  state(id: KeeperId): KeeperState {
    return this.keepers.get(id)?.state ?? { kind: 'stopped' };
  }

  /** The time until which the lease is known to be alive, or -Infinity if this client is not renewing it. */
  keptUntilNs(lease: LeaseId): number {
    const known = [...this.kept].filter((keeper) => keeper.lease === lease);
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
    const timer = this.parts.timers.arm(Math.max(0, timeoutNs), { kind: 'keeperWait', keeper: id, wait });
    keeper.waiting = { wait, timer };
    return null;
  }

  onWaitTimeout(id: KeeperId, wait: WaitId): void {
    const keeper = this.keepers.get(id);
    if (keeper?.waiting?.wait !== wait) return;
    keeper.waiting = null;
    this.parts.ports.resume(wait, null);
  }

  stop(id: KeeperId): void {
    const keeper = this.keepers.get(id);
    if (keeper?.state.kind === 'kept') this.end(keeper, { kind: 'stopped' });
  }

  stopAll(): void {
    for (const id of this.keepers.keys()) this.stop(id);
  }

  // --- Opening and reopening the stream

  /** Whether the stream is open on a connection. */
  uses(connection: ConnectionId): boolean {
    return this.stream?.connection === connection;
  }

  /** Opens the stream if leases are waiting for a connection, and there is one now. */
  onConnected(): void {
    if (this.tick === null) this.onTick();
  }

  /** Sends the renewals that are due, on a new stream if there is none. */
  onTick(): void {
    const { timers } = this.parts;
    this.tick = null;
    if (this.kept.size === 0) return;
    this.stream ??= this.open();
    if (this.stream === null) return;
    this.tick = timers.arm(tickNs, { kind: 'keeperTick' });
    for (const keeper of this.kept) if (keeper.dueNs <= timers.nowNs()) this.renew(keeper, false);
  }

  private open(): LeaseStream | null {
    const { ports, balancer, signIn } = this.parts;
    const picked = balancer.pick();
    if (picked === null) return null;
    const route = { to: picked.to, token: signIn.token, isDirect: false, requiresLeader: true };
    return { route: { ...route, stream: ports.openLeaseStream(route) }, connection: picked.connection };
  }

  /** The member closed the stream, or the connection was lost. */
  onClosed(id: StreamId, error: ErrorResponse): void {
    const { stream } = this;
    if (stream?.route.stream !== id) return;
    const { timers, calls } = this.parts;
    this.stream = null;
    timers.cancel(this.tick ?? 0);
    this.tick = this.kept.size === 0 ? null : timers.arm(tickNs, { kind: 'keeperTick' });
    calls.abandon(stream, error);
  }

  /** The client has closed a connection. */
  onAborted(connection: ConnectionId): void {
    if (this.uses(connection)) this.close(connectionLost);
  }

  private close(error: ErrorResponse): void {
    if (this.stream === null) return;
    const { stream } = this.stream.route;
    this.parts.ports.closeStream(stream);
    this.onClosed(stream, error);
  }

  private closeIfIdle(): void {
    if (this.kept.size + this.renewals.size === 0) this.close(connectionLost);
  }

  // --- Sending renewals and handling their outcomes

  private renew({ id, lease }: Keeper, isRepetition: boolean): void {
    if (this.stream === null || this.renewals.has(id)) return;
    const { timers, calls } = this.parts;
    this.renewals.set(id, { requestedNs: timers.nowNs(), isRepetition });
    const request = { kind: 'lease_keep_alive', lease_keep_alive: { ID: lease } } as const;
    calls.begin(request, { timeoutMs: Infinity }, { kind: 'keeper', keeper: id }, this.stream);
  }

  onOutcome(id: KeeperId, outcome: Outcome): void {
    const keeper = this.keepers.get(id) as Keeper;
    const renewal = this.renewals.get(id) as Renewal;
    this.renewals.delete(id);
    // An error is the end of the stream.
    if (outcome.status !== 'ok') return this.close(outcome.error ?? connectionLost);
    if (!this.kept.has(keeper)) this.closeIfIdle();
    else if (outcome.response.kind === 'lease_keep_alive')
      this.onRenewed(keeper, renewal, outcome.response.lease_keep_alive.TTL);
  }

  private onRenewed(keeper: Keeper, { requestedNs, isRepetition }: Renewal, ttlSeconds: number): void {
    if (ttlSeconds <= 0) return this.end(keeper, { kind: 'lost', reason: 'expired' });
    const nowNs = this.parts.timers.nowNs();
    const ttlNs = ttlSeconds * nsPerSecond;
    keeper.state = { kind: 'kept', untilNs: requestedNs + ttlNs };
    keeper.dueNs = nowNs + Math.floor(ttlNs / 3);
    this.armDeadline(keeper, ttlNs);
    if (!isRepetition && nowNs - requestedNs > tickNs) this.renew(keeper, true);
  }

  /** Arms the deadline for the first sweep after the TTL. */
  private armDeadline(keeper: Keeper, ttlNs: number): void {
    const { timers } = this.parts;
    const delayNs = ttlNs + sweepNs - ((timers.nowNs() + ttlNs - this.firstNs) % sweepNs);
    timers.cancel(keeper.deadline);
    keeper.deadline = timers.arm(delayNs, { kind: 'keeperDeadline', keeper: keeper.id });
  }

  onDeadline(id: KeeperId): void {
    const keeper = this.keepers.get(id);
    if (keeper?.state.kind === 'kept') this.end(keeper, { kind: 'lost', reason: 'silent' });
  }

  private end(keeper: Keeper, state: KeeperState): void {
    const { timers, ports } = this.parts;
    keeper.state = state;
    this.kept.delete(keeper);
    timers.cancel(keeper.deadline);
    this.closeIfIdle();
    const { waiting } = keeper;
    if (waiting === null) return;
    keeper.waiting = null;
    timers.cancel(waiting.timer);
    ports.resume(waiting.wait, state);
  }
}
