/**
 * Lease requests and lease expiry. The set of leases is replicated through the log, but only the leader
 * tracks their remaining time.
 *
 * Grants and revokes are log entries. A renewal normally changes only the leader's memory, so followers
 * forward renewals to the leader. A leader whose process was paused may have been deposed, and a new leader
 * may have renewed the leases. So after a pause, a leader confirms its leadership with a quorum before it
 * renews or revokes.
 */
import { type ErrorResponse, errors } from '../api/errors.ts';
import { type ClientResponse, revisionHeader } from '../api/rpcs.ts';
import type { ByteString } from '../base/bytes.ts';
import { noNode } from '../base/ids.ts';
import { leaseCheckIntervalMs, nsPerMs } from '../limits.ts';
import { type LeaseId, noLease } from '../store/mvcc/revision.ts';
import { type Invocation, isLeader, propose, type RequestContext, takeExpired } from './pending.ts';
import { type PeerResponse, type PeerCall, Timer } from './ports.ts';

/** Handles lease grant, keep-alive and time-to-live requests. */
export class LeaseRequests {
  private readonly context: RequestContext;
  /**
   * Keep-alive and time-to-live requests to retry at the next tick, for example because no leader is known,
   * forwarding failed, or the lease is being revoked.
   */
  private waiting: Invocation[] = [];

  constructor(context: RequestContext) {
    this.context = context;
  }

  grant(invocation: Invocation): void {
    if (invocation.request.kind !== 'lease_grant') return;
    const { proposer, ports } = this.context;
    const { ID = noLease, TTL } = invocation.request.lease_grant;
    const id = ID === noLease ? BigInt(proposer.nextId(ports.clock.nowNs())) : ID;
    propose(
      this.context,
      { kind: 'lease_grant', lease_grant: { ID: id, TTL } },
      { kind: 'client', invocation },
    );
  }

  /** Handles a keep-alive or time-to-live request, or forwards it to the leader. */
  handleTtlRequest(invocation: Invocation): void {
    const { context } = this;
    const { node, ports, reads } = context;
    if (!isLeader(context)) {
      this.forwardToLeader(invocation);
      return;
    }
    const call = callOf(invocation);
    // An unknown lease may have been granted by a successor that this leader has not heard of. Denying it
    // would end the client's session.
    const isKnown = call !== null && context.state.lessor.has(call.ID);
    const isCurrent =
      (isKnown && context.applier.appliedIndex >= node.commitIndex) ||
      context.config.bugs.has('renews-before-apply');
    // If the leader's lease state may be stale, or it was paused, it waits for a ReadIndex first.
    if (isCurrent && context.isConfirmedLeader()) this.serveOnLeader(invocation);
    else reads.add(invocation, ports.clock.nowNs());
  }

  /** Serves the request on the leader, after its leadership was confirmed. */
  serveOnLeader(invocation: Invocation): void {
    const { request } = invocation;
    if (request.kind === 'lease_keep_alive') this.renew(invocation, request.lease_keep_alive.ID);
    else if (request.kind === 'lease_time_to_live') {
      const { ID, keys = false } = request.lease_time_to_live;
      const result = this.timeToLive(ID, keys);
      if (result.kind === 'refused') this.forwardToLeader(invocation);
      else this.context.respond(invocation, this.responseOf(invocation, result));
    }
  }

  private renew(invocation: Invocation, id: bigint): void {
    const { context } = this;
    const { state, ports } = context;
    const renewal = state.lessor.renew(id, ports.clock.nowNs());
    if (renewal.kind === 'renewed') this.finishRenewal(invocation, renewal.ttl);
    else if (renewal.kind === 'not-found') this.finishRenewal(invocation, 0);
    else if (renewal.kind === 'checkpoint') {
      context.config.failpoint('beforeCheckpointInLeaseRenew');
      const checkpoints = [{ ID: id, remaining_TTL: 0 }];
      const waiter = { kind: 'renewal', invocation, pending: renewal.pending } as const;
      propose(context, { kind: 'lease_checkpoint', lease_checkpoint: { checkpoints } }, waiter);
    } else this.waiting.push(invocation);
  }

  finishRenewal(invocation: Invocation, ttl: number): void {
    this.context.respond(invocation, this.responseOf(invocation, { kind: 'lease_keep_alive', ttl }));
  }

  timeToLive(id: bigint, withKeys: boolean): PeerResponse {
    const { state, ports, config } = this.context;
    config.failpoint('beforeLookupWhenLeaseTimeToLive');
    const found = state.lessor.timeToLive(id, ports.clock.nowNs(), withKeys);
    if (found.kind === 'not-primary') return { kind: 'refused' };
    if (found.kind === 'not-found') {
      return { kind: 'lease_time_to_live', ttl: -1, grantedTtl: 0, keys: [] };
    }
    return { kind: 'lease_time_to_live', ttl: found.ttl, grantedTtl: found.grantedTtl, keys: found.keys };
  }

  private forwardToLeader(invocation: Invocation): void {
    const { node, peers, config } = this.context;
    if (invocation.forPeer === true) {
      this.context.respond(invocation, errors.notLeader);
      return;
    }
    const call = callOf(invocation);
    if (call === null || node.leader === noNode || node.leader === config.id) this.waiting.push(invocation);
    else peers.call(node.leader, call, { kind: 'invocation', invocation });
  }

  /**
   * Handles the leader's response to a forwarded request. On failure, retries until the client's deadline.
   */
  onPeerResponse(invocation: Invocation, response: PeerResponse | null): void {
    if (response === null || response.kind === 'refused') this.waiting.push(invocation);
    else this.context.respond(invocation, this.responseOf(invocation, response));
  }

  /**
   * Returns the auth error if the client lacks read permission for any of a lease's keys, otherwise null. The
   * keys were already checked against this member's state, but the response may list other keys: it may come
   * from the leader, which is not told the user (GHSA-3p4g-rcw5-8298).
   */
  private checkKeysReadable({ auth }: Invocation, keys: readonly ByteString[]): ErrorResponse | null {
    for (const key of keys) {
      const denied = this.context.state.auth.checkRange(auth, key);
      if (denied !== null) return errors[denied];
    }
    return null;
  }

  private responseOf(invocation: Invocation, response: PeerResponse): ClientResponse {
    const { request } = invocation;
    const header = revisionHeader(this.context.state.store.currentRevision);
    if (request.kind === 'lease_keep_alive' && response.kind === 'lease_keep_alive') {
      const { ID } = request.lease_keep_alive;
      return { kind: 'lease_keep_alive', lease_keep_alive: { header, ID, TTL: response.ttl } };
    }
    if (request.kind === 'lease_time_to_live' && response.kind === 'lease_time_to_live') {
      const { ID } = request.lease_time_to_live;
      const { ttl: TTL, grantedTtl: grantedTTL, keys } = response;
      const denied = invocation.forPeer === true ? null : this.checkKeysReadable(invocation, keys);
      if (denied !== null) return denied;
      return { kind: 'lease_time_to_live', lease_time_to_live: { header, ID, TTL, grantedTTL, keys } };
    }
    return errors.stopped;
  }

  /** Queues the request for a retry at the next tick. */
  retry(invocation: Invocation): void {
    this.waiting.push(invocation);
  }

  takeAll(): readonly Invocation[] {
    const invocations = this.waiting;
    this.waiting = [];
    return invocations;
  }

  /** Times out or retries the queued requests. Call it on every tick. */
  tick(nowNs: number): void {
    if (this.waiting.length === 0) return;
    const invocations = this.waiting.sort((a, b) => a.deadlineNs - b.deadlineNs || a.id - b.id);
    this.waiting = [];
    for (const invocation of takeExpired(invocations, nowNs))
      this.context.respond(invocation, errors.timeout);
    for (const invocation of invocations) this.handleTtlRequest(invocation);
  }
}

function callOf({ request }: Invocation): Extract<PeerCall, { kind: `lease_${string}` }> | null {
  if (request.kind === 'lease_keep_alive') {
    return { kind: 'lease_keep_alive', ID: request.lease_keep_alive.ID };
  }
  if (request.kind !== 'lease_time_to_live') return null;
  const { ID, keys = false } = request.lease_time_to_live;
  return { kind: 'lease_time_to_live', ID, keys };
}

/** Runs on the leader: proposes revokes for expired leases and checkpoints for long ones. */
export class LeaseClock {
  private readonly context: RequestContext;
  private armed = false;
  /** Expired leases whose revoke is not proposed yet, earliest first. */
  private readonly waiting = new Set<LeaseId>();
  /** Leases whose revoke is proposed but not applied yet. */
  private readonly inFlight = new Set<LeaseId>();
  /**
   * The leases of `inFlight` that were proposed since the last expiry check. Only these count towards
   * `leaseRevokesPendingMax` (etcd: revokeExpiredLeases), so a revoke that Raft has dropped frees its slot at
   * the next check, long before its retry.
   */
  private readonly batch = new Set<LeaseId>();

  constructor(context: RequestContext) {
    this.context = context;
  }

  /** Starts tracking lease expiry. Called once the new leader has applied the first entry of its term. */
  promote(): void {
    const { config, state, ports } = this.context;
    const electionNs = config.electionTicks * config.heartbeatIntervalMs * nsPerMs;
    state.lessor.promote(ports.clock.nowNs(), electionNs);
    this.forget();
    this.arm();
  }

  demote(): void {
    this.context.state.lessor.demote();
    this.forget();
  }

  private forget(): void {
    this.waiting.clear();
    this.inFlight.clear();
    this.batch.clear();
  }

  private arm(): void {
    if (this.armed) return;
    this.armed = true;
    this.context.ports.clock.armTimer(Timer.leases, leaseCheckIntervalMs * nsPerMs);
  }

  onTimer(): void {
    this.armed = false;
    const { context } = this;
    const { state, ports } = context;
    if (!state.lessor.isPrimary) return;
    this.arm();
    const nowNs = ports.clock.nowNs();
    // If this process was paused, a new leader may have renewed the leases meanwhile. Ask a quorum to confirm
    // leadership, and look for expired leases when the timer next fires.
    if (!context.config.bugs.has('deposed-leader-revokes') && !context.isConfirmedLeader()) {
      context.reads.probe(nowNs);
      return;
    }
    const expired = state.lessor.takeExpired(nowNs);
    for (const own of expired) {
      const ID = context.config.bugs.has('revokes-last-of-batch') ? (expired.at(-1) ?? own) : own;
      // The lessor reports an expired lease again if it stays unrevoked for too long. Assume that an earlier
      // revoke proposal was lost, and queue a new one.
      this.waiting.add(ID);
    }
    this.batch.clear();
    this.revoke();
    this.checkpoint(nowNs);
  }

  private revoke(): void {
    const { state, proposer, ports, config } = this.context;
    const asRoot = state.auth.rootInfo();
    if (asRoot.kind === 'refused') return;
    for (const ID of this.waiting) {
      if (this.batch.size >= config.leaseRevokesPendingMax) return;
      this.waiting.delete(ID);
      this.inFlight.add(ID);
      this.batch.add(ID);
      const request = { kind: 'lease_revoke', lease_revoke: { ID } } as const;
      proposer.propose(request, asRoot.value, null, ports.clock.nowNs());
    }
  }

  private checkpoint(nowNs: number): void {
    const { state, proposer, config } = this.context;
    for (;;) {
      const checkpoints = state.lessor.takeCheckpoints(nowNs);
      if (checkpoints.length === 0) return;
      proposer.propose({ kind: 'lease_checkpoint', lease_checkpoint: { checkpoints } }, null, null, nowNs);
      if (checkpoints.length < config.leaseCheckpointBatchMax) return;
    }
  }

  /** Whether this member has proposed to revoke the lease, because it expired. */
  isRevoking(ID: LeaseId): boolean {
    return this.inFlight.has(ID);
  }

  onRevoked(ID: LeaseId): void {
    this.inFlight.delete(ID);
    this.waiting.delete(ID);
    if (this.batch.delete(ID) && this.waiting.size > 0) this.revoke();
  }
}
