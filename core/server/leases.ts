/**
 * Leases as clients and the leader's clock see them. Which leases there are, the log says; how long one has left, only the leader knows.
 *
 * So grants and revokes are entries, while renewals change nothing but the leader's clock: a follower asks the leader for its client. A
 * leader that stood still may have been deposed, and its leases renewed elsewhere: before it renews or revokes, a quorum must have
 * confirmed it.
 */
import { type ErrorResponse, errors } from '../api/errors.ts';
import { type ClientResponse, revisionHeader } from '../api/rpcs.ts';
import type { ByteString } from '../base/bytes.ts';
import { noNode } from '../base/ids.ts';
import { leaseCheckIntervalMs, nsPerMs } from '../limits.ts';
import { type LeaseId, noLease } from '../store/mvcc/revision.ts';
import {
  type Invocation,
  isLeader,
  propose,
  type RequestContext,
  takeExpired,
  timeoutOf,
} from './pending.ts';
import { type PeerAnswer, type PeerCall, Timer } from './ports.ts';

/** Clients' requests about leases: grants, renewals, and how long a lease has left. */
export class LeaseRequests {
  private readonly context: RequestContext;
  /** About a lease's time, which can't be answered yet: no leader is known, or the lease is just being revoked. */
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

  /** Renews a lease or tells its time, here or through the leader. */
  time(invocation: Invocation): void {
    const { context } = this;
    const { node, ports, reads } = context;
    if (!isLeader(context)) {
      this.passOn(invocation);
      return;
    }
    const appliesAll =
      context.applier.appliedIndex >= node.commitIndex || context.config.bugs.has('renews-before-apply');
    // A leader that was stalled, or lags behind its own log, may not know yet what became of the lease.
    if (appliesAll && context.leadsSurely()) this.answer(invocation);
    else reads.add(invocation, ports.clock.nowNs());
  }

  /** Answers on the leader, now that it is sure. */
  answer(invocation: Invocation): void {
    const { request } = invocation;
    if (request.kind === 'lease_keep_alive') this.renew(invocation, request.lease_keep_alive.ID);
    else if (request.kind === 'lease_time_to_live') {
      const { ID, keys = false } = request.lease_time_to_live;
      const time = this.timeToLive(ID, keys);
      if (time.kind === 'refused') this.passOn(invocation);
      else this.context.respond(invocation, this.responseOf(invocation, time));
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

  timeToLive(id: bigint, withKeys: boolean): PeerAnswer {
    const { state, ports, config } = this.context;
    config.failpoint('beforeLookupWhenLeaseTimeToLive');
    const found = state.lessor.timeToLive(id, ports.clock.nowNs(), withKeys);
    if (found.kind === 'not-primary') return { kind: 'refused' };
    if (found.kind === 'not-found') {
      return { kind: 'lease_time_to_live', ttl: -1, grantedTtl: 0, keys: [] };
    }
    return { kind: 'lease_time_to_live', ttl: found.ttl, grantedTtl: found.grantedTtl, keys: found.keys };
  }

  private passOn(invocation: Invocation): void {
    const { node, peers, config } = this.context;
    if (invocation.forPeer === true) {
      this.context.respond(invocation, errors.notLeader);
      return;
    }
    const call = callOf(invocation);
    if (call === null || node.leader === noNode || node.leader === config.id) this.waiting.push(invocation);
    else peers.call(node.leader, call, { kind: 'invocation', invocation });
  }

  /** The leader answered, or could not be reached: then once more, as long as the client waits. */
  onPeerAnswer(invocation: Invocation, answer: PeerAnswer | null): void {
    if (answer === null || answer.kind === 'refused') this.waiting.push(invocation);
    else this.context.respond(invocation, this.responseOf(invocation, answer));
  }

  /** Why the client may not see these keys of the lease, or null. They may have been found on another member (GHSA-3p4g-rcw5-8298). */
  private mayNotSee({ auth }: Invocation, keys: readonly ByteString[]): ErrorResponse | null {
    for (const key of keys) {
      const denied = this.context.state.auth.checkRange(auth, key);
      if (denied !== null) return errors[denied];
    }
    return null;
  }

  private responseOf(invocation: Invocation, answer: PeerAnswer): ClientResponse {
    const { request } = invocation;
    const header = revisionHeader(this.context.state.store.currentRevision);
    if (request.kind === 'lease_keep_alive' && answer.kind === 'lease_keep_alive') {
      const { ID } = request.lease_keep_alive;
      return { kind: 'lease_keep_alive', lease_keep_alive: { header, ID, TTL: answer.ttl } };
    }
    if (request.kind === 'lease_time_to_live' && answer.kind === 'lease_time_to_live') {
      const { ID } = request.lease_time_to_live;
      const { ttl: TTL, grantedTtl: grantedTTL, keys } = answer;
      const denied = invocation.forPeer === true ? null : this.mayNotSee(invocation, keys);
      if (denied !== null) return denied;
      return { kind: 'lease_time_to_live', lease_time_to_live: { header, ID, TTL, grantedTTL, keys } };
    }
    return errors.stopped;
  }

  /** To be asked again at the next tick. */
  retry(invocation: Invocation): void {
    this.waiting.push(invocation);
  }

  takeAll(): readonly Invocation[] {
    const invocations = this.waiting;
    this.waiting = [];
    return invocations;
  }

  /** Tries again what waits; call it at each tick. */
  tick(nowNs: number): void {
    if (this.waiting.length === 0) return;
    const invocations = this.waiting.sort((a, b) => a.deadlineNs - b.deadlineNs || a.id - b.id);
    this.waiting = [];
    for (const invocation of takeExpired(invocations, nowNs))
      this.context.respond(invocation, timeoutOf(this.context, invocation));
    for (const invocation of invocations) this.time(invocation);
  }
}

function callOf({ request }: Invocation): PeerCall | null {
  if (request.kind === 'lease_keep_alive') {
    return { kind: 'lease_keep_alive', ID: request.lease_keep_alive.ID };
  }
  if (request.kind !== 'lease_time_to_live') return null;
  const { ID, keys = false } = request.lease_time_to_live;
  return { kind: 'lease_time_to_live', ID, keys };
}

/** The leader's clock over the leases: what has expired is revoked, and long times are checkpointed, through the log. */
export class LeaseClock {
  private readonly context: RequestContext;
  private armed = false;
  /** Expired leases whose revokes wait for their turn, earliest first. */
  private readonly waiting = new Set<LeaseId>();
  /** Revokes proposed and not applied yet. */
  private readonly underWay = new Set<LeaseId>();

  constructor(context: RequestContext) {
    this.context = context;
  }

  /** This member has applied its own term's first entry: from now on time runs here. */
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
    this.underWay.clear();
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
    // A leader that was stalled may have been deposed, and the leases renewed elsewhere: it makes sure, and looks again.
    if (!context.config.bugs.has('deposed-leader-revokes') && !context.leadsSurely()) {
      context.reads.probe(nowNs);
      return;
    }
    const expired = state.lessor.takeExpired(nowNs);
    for (const own of expired) {
      const ID = context.config.bugs.has('revokes-last-of-batch') ? (expired.at(-1) ?? own) : own;
      // One that comes again was proposed long ago: its revoke is lost.
      this.underWay.delete(ID);
      this.waiting.add(ID);
    }
    this.revoke();
    this.checkpoint(nowNs);
  }

  private revoke(): void {
    const { state, proposer, ports, config } = this.context;
    const asRoot = state.auth.rootInfo();
    if (asRoot.kind === 'refused') return;
    for (const ID of this.waiting) {
      if (this.underWay.size >= config.leaseRevokesPendingMax) return;
      this.waiting.delete(ID);
      this.underWay.add(ID);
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

  onRevoked(ID: LeaseId): void {
    const isOver = this.underWay.delete(ID);
    this.waiting.delete(ID);
    if (isOver && this.waiting.size > 0) this.revoke();
  }
}
