/**
 * The way of a client's request through a member: admitted or refused, sent its way, answered.
 *
 *     write                         -> proposed, answered when its entry is applied
 *     linearizable read, login      -> waits for a read index, then served from this member's state
 *     serializable read, status     -> served at once
 *     lease renewals, promotions    -> only the leader can answer: another member asks it
 */
import { type ErrorResponse, errors } from '../api/errors.ts';
import { isRaftRequest } from '../api/raft_request.ts';
import {
  type ClientRequest,
  type ClientResponse,
  isAuthRequest,
  isRequestOp,
  revisionHeader,
  rpcs,
  validateRequest,
} from '../api/rpcs.ts';
import { type ByteString, emptyByteString } from '../base/bytes.ts';
import { type NodeId, noNode, type RequestId } from '../base/ids.ts';
import { nsPerMs, v2TreeBytesMax } from '../limits.ts';
import { bytesAddedBy, type V2Request } from '../store/v2/request.ts';
import { etcdVersion } from '../version.ts';
import { denial, growsItself, growthBytes, isPathTooLong, isReadOnly, refusal } from './apply.ts';
import { isCheckedWhenCommitted, withHashedPassword } from './apply_auth.ts';
import { applyRequest } from './apply_kv.ts';
import { LeaseRequests } from './leases.ts';
import {
  type Corruption,
  hashBackend,
  hashKv,
  MaintenanceRequests,
  status,
  type Versions,
} from './maintenance.ts';
import { changeMembers, listMembers, onPromotionAnswer, promotion } from './member_changes.ts';
import {
  type Invocation,
  isAmongOthers,
  isLeader,
  otherPrograms,
  propose,
  type RequestContext,
  timeoutOf,
  type V2Invocation,
  type V3Waiter,
} from './pending.ts';
import type { PeerAnswer, PeerCall, Tokens } from './ports.ts';

interface Arrival {
  readonly id: RequestId;
  readonly request: ClientRequest;
  readonly token: ByteString | undefined;
  readonly deadlineNs: number;
}

/** Takes clients' requests: admits them, sends each its way, and answers. */
export class ClientRequests {
  readonly leases: LeaseRequests;
  readonly maintenance: MaintenanceRequests;
  private readonly context: RequestContext;
  /** Requests whose token this member can't know yet. */
  private awaitingToken: Arrival[] = [];

  constructor(context: RequestContext, tokens: Tokens) {
    this.context = context;
    this.leases = new LeaseRequests(context);
    this.maintenance = new MaintenanceRequests(context, tokens);
  }

  private get timeoutNs(): number {
    return this.context.config.requestTimeoutMs * nsPerMs;
  }

  onRequest(id: RequestId, request: ClientRequest, token: ByteString | undefined): void {
    const refused = this.refuse(request);
    if (refused !== null) {
      this.context.respond({ id }, refused);
      return;
    }
    const deadlineNs = this.context.ports.clock.nowNs() + this.timeoutNs;
    this.admit({ id, request, token, deadlineNs });
  }

  /** Why a request can't even be tried, or null. */
  private refuse(request: ClientRequest): ErrorResponse | null {
    const { state, config } = this.context;
    // Until the members have agreed on a version, nobody knows which requests all of them understand.
    if (state.membership.version === null) return errors.notCapable;
    if (state.membership.get(config.id)?.isLearner === true && !isForLearners(request)) {
      return errors.notSupportedForLearner;
    }
    return validateRequest(request);
  }

  /** A write of the v2 API, or a read that is to go through the log. It is not subject to v3's auth. */
  onV2Request(id: RequestId, request: V2Request): void {
    const { proposer, ports, state } = this.context;
    const startedNs = ports.clock.nowNs();
    const deadlineNs = startedNs + this.timeoutNs;
    const isTooLong = isPathTooLong(request.path);
    const bytes = isTooLong ? 0 : bytesAddedBy(state.v2, request);
    const invocation: V2Invocation = { id, auth: null, startedNs, deadlineNs, forV2: true, bytes };
    if (bytes > 0 && state.v2.treeBytes + proposer.v2Bytes + bytes > v2TreeBytesMax)
      return this.context.respond(invocation, errors.noSpace);
    const waiter = { kind: 'v2', invocation } as const;
    const fits = !isTooLong && proposer.proposeV2(request, startedNs, waiter);
    if (!fits) this.context.respond(invocation, errors.requestTooLarge);
  }

  private admit(arrival: Arrival): void {
    const { state, ports, applier } = this.context;
    const { id, request, token, deadlineNs } = arrival;
    const nowNs = ports.clock.nowNs();
    const given = rpcs[request.kind].needs === 'nothing' ? undefined : token;
    if (given !== undefined && state.auth.awaitedIndex(given) > applier.appliedIndex) {
      this.awaitingToken.push(arrival);
      return;
    }
    const info = state.auth.authInfo(given, nowNs);
    if (info.kind === 'refused') this.context.respond({ id }, errors[info.error]);
    else
      this.route({
        id,
        request,
        auth: info.value,
        startedNs: deadlineNs - this.timeoutNs,
        deadlineNs,
      });
  }

  /**
   * Not all that a user needs a right for is looked at again when it is committed (`checkCommitted`): who may not have it done is refused
   * here. But another member may have applied already what allows it, so that is made sure of first, as for a linearizable read.
   */
  private route(invocation: Invocation): void {
    const { state, reads, ports } = this.context;
    const { auth, request } = invocation;
    const isAskedLater =
      !state.auth.enabled ||
      !concernsAll(request) ||
      isCheckedWhenCommitted(request, isAmongOthers(this.context));
    if (isAskedLater || denial(state, auth, request) === null) this.send(invocation);
    else reads.add(invocation, ports.clock.nowNs());
  }

  private send(invocation: Invocation): void {
    const { context } = this;
    const { request } = invocation;
    switch (request.kind) {
      case 'range':
      case 'txn':
        if (request.kind === 'txn' && !isReadOnly(request)) this.proposeWrite(invocation);
        else if (isSerializable(request) || context.config.bugs.has('local-reads')) this.serve(invocation);
        else context.reads.add(invocation, context.ports.clock.nowNs());
        return;
      case 'authenticate':
        context.reads.add(invocation, context.ports.clock.nowNs());
        return;
      case 'lease_grant':
        if (!this.refusedForSpace(invocation)) this.leases.grant(invocation);
        return;
      case 'lease_keep_alive':
      case 'lease_time_to_live':
        this.leases.time(invocation);
        return;
      case 'member_add':
      case 'member_remove':
      case 'member_update':
      case 'member_promote':
        changeMembers(context, invocation);
        return;
      default:
        if (isRaftRequest(request)) this.proposeWrite(invocation);
        else this.local(invocation);
    }
  }

  /** What a member answers by itself. */
  private local(invocation: Invocation): void {
    const { context } = this;
    const { request } = invocation;
    const denied = denial(context.state, invocation.auth, request);
    if (denied !== null) context.respond(invocation, denied);
    else if (request.kind === 'defragment') this.maintenance.defragment(invocation);
    else if (request.kind === 'move_leader') this.maintenance.moveLeader(invocation);
    else context.respond(invocation, this.answer(request));
  }

  private answer(request: ClientRequest): ClientResponse {
    const { context } = this;
    const { store, lessor } = context.state;
    switch (request.kind) {
      case 'status':
        return status(context);
      case 'hash':
        return hashBackend(context);
      case 'hash_kv':
        return hashKv(context, request.hash_kv.revision ?? 0);
      case 'member_list':
        return listMembers(context);
      case 'lease_leases': {
        const header = revisionHeader(store.currentRevision);
        const leases = lessor.list().map(({ id }) => ({ ID: id }));
        return { kind: 'lease_leases', lease_leases: { header, leases } };
      }
      default:
        return errors.notCapable;
    }
  }

  private proposeWrite(invocation: Invocation): void {
    const { context } = this;
    if (this.refusedForSpace(invocation) || !isRaftRequest(invocation.request)) return;
    const request = isAuthRequest(invocation.request)
      ? withHashedPassword(context.state.auth, invocation.request, (password) => this.passwordFor34(password))
      : invocation.request;
    if (isRaftRequest(request)) propose(context, request, { kind: 'client', invocation });
  }

  /**
   * What an etcd 3.4 is to take for the password: it does not look for the hash, and without anything it would let in whoever gives an empty one.
   * If nobody is known to be one, but somebody might, that is a password which nobody has.
   */
  private passwordFor34(password: ByteString): ByteString {
    const programs = otherPrograms(this.context);
    if (programs.includes('etcd')) return password;
    if (!programs.includes('unknown')) return emptyByteString;
    const { log, random } = this.context.ports;
    const what = 'a password was set while a member was not reached';
    log.line('info', `auth: ${what}: if that one is an etcd 3.4, it must be set again to be valid there`);
    return Array.from({ length: 4 }, () => random.below(2 ** 32).toString(16)).join('-') as ByteString;
  }

  /** A write that would not fit is refused here, and an alarm raised for all members (etcd: quotaKVServer). */
  private refusedForSpace(invocation: Invocation): boolean {
    const { config, state } = this.context;
    const growth = growthBytes(invocation.request);
    const fits = growth === 0 || state.backend.sizeBytes + growth < config.quotaBytes;
    const isRefusedLater = growth === 0 || !state.alarms.has('NOSPACE') || growsItself(invocation.request);
    if (fits && isRefusedLater) return false;
    if (!fits) this.raiseNoSpace();
    this.context.respond(invocation, errors.noSpace);
    return true;
  }

  /** Raises the alarm of this member through the log. */
  raiseNoSpace(): void {
    const { config, state, proposer, ports } = this.context;
    const memberID = state.ids.foreign(config.id);
    const alarm = { action: 'ACTIVATE', memberID, alarm: 'NOSPACE' } as const;
    proposer.propose({ kind: 'alarm', alarm }, null, null, ports.clock.nowNs());
  }

  // --- what comes later

  /** A read whose time has come: this member has applied what the leader had committed. */
  serve(invocation: Invocation): void {
    const { context } = this;
    const { request } = invocation;
    if (request.kind === 'authenticate') checkPassword(context, invocation);
    else if (concernsAll(request)) {
      const denied = this.denialOf(invocation);
      if (denied !== null) context.respond(invocation, denied);
      else if (isLeaseTime(request) && isLeader(context)) this.leases.answer(invocation);
      else this.send(invocation);
    } else if (isRequestOp(request)) {
      const { store, lessor } = context.state;
      const refused = refusal(context.state, invocation.auth, request);
      context.respond(invocation, refused ?? applyRequest(store, request, lessor));
    }
  }

  /** Another member that asks for its own client has looked at that. */
  private denialOf({ forPeer, auth, request }: Invocation): ErrorResponse | null {
    return forPeer === true ? null : denial(this.context.state, auth, request);
  }

  /** The entry that somebody waited for is applied. */
  onApplied(waiter: V3Waiter, response: ClientResponse): void {
    const { context } = this;
    const { invocation } = waiter;
    if (waiter.kind === 'authenticate') finishAuthenticate(context, invocation, waiter.revision, response);
    else if (waiter.kind === 'renewal') {
      const renewed = context.state.lessor.finishRenewal(waiter.pending, context.ports.clock.nowNs());
      if (renewed.kind === 'renewed') this.leases.finishRenewal(invocation, renewed.ttl);
      else this.leases.time(invocation);
    } else context.respond(invocation, response);
  }

  /** Serves the reads that waited for what is applied now, and lets in whom it made known. Returns whether there was anybody. */
  onProgress(): boolean {
    const { reads, applier, ports } = this.context;
    const isReady = reads.isReady(applier.appliedIndex);
    if (isReady) for (const invocation of reads.takeReady(ports.clock.nowNs())) this.serve(invocation);
    if (this.awaitingToken.length === 0) return isReady;
    const arrivals = this.awaitingToken;
    this.awaitingToken = [];
    for (const arrival of arrivals) this.admit(arrival);
    return true;
  }

  onLeaderChanged(): void {
    const { context } = this;
    for (const invocation of context.reads.onLeaderChanged(context.ports.clock.nowNs())) {
      // Who leads now knows the lease's time. But one may wait here because it is not allowed: `route`.
      if (isLeaseTime(invocation.request) && this.denialOf(invocation) === null)
        this.leases.retry(invocation);
      else context.respond(invocation, errors.leaderChanged);
    }
  }

  tick(nowNs: number): void {
    const { context } = this;
    for (const { invocation } of context.proposer.takeExpired(nowNs))
      context.respond(invocation, timeoutOf(context, invocation));
    // Reads time out without a cause, as in etcd.
    for (const invocation of context.reads.tick(nowNs)) context.respond(invocation, errors.timeout);
    for (const invocation of context.peers.takeExpired(nowNs))
      context.respond(invocation, timeoutOf(context, invocation));
    this.leases.tick(nowNs);
    this.maintenance.checkTransfers(nowNs);
    while ((this.awaitingToken[0]?.deadlineNs ?? Infinity) <= nowNs) {
      const { id } = this.awaitingToken.shift() as Arrival;
      context.respond({ id }, errors.timeout);
    }
  }

  /** Answers everybody who waits: the member stops. */
  stop(): void {
    const { context } = this;
    const invocations = [
      ...context.proposer.takeExpired(Infinity).map(({ invocation }) => invocation),
      ...context.reads.takeAll(),
      ...this.leases.takeAll(),
      ...this.maintenance.takeAll(),
      ...context.peers.takeExpired(Infinity),
    ];
    for (const invocation of invocations) context.respond(invocation, errors.stopped);
    for (const { id } of this.awaitingToken) context.respond({ id }, errors.stopped);
    this.awaitingToken = [];
  }

  /** Proposes what waits for a leader. What raft dropped is in no log: the client may try again. */
  flush(): void {
    const { proposer, node, ports } = this.context;
    if (!proposer.isReady(node)) return;
    for (const { invocation } of proposer.flush(node, ports.clock.nowNs())) {
      this.context.respond(invocation, errors.proposalDropped);
    }
  }
}

/** Whether it goes through the log, so that every member does it. */
function isProposed(request: ClientRequest): boolean {
  return isRaftRequest(request) && !(isRequestOp(request) && isReadOnly(request));
}

/** More than this member's own state decides about it: the log, or the leader's clock. */
function concernsAll(request: ClientRequest): boolean {
  const isOfMembers = request.kind.startsWith('member_') && request.kind !== 'member_list';
  return isOfMembers || isLeaseTime(request) || isProposed(request);
}

function isLeaseTime({ kind }: ClientRequest): boolean {
  return kind === 'lease_keep_alive' || kind === 'lease_time_to_live';
}

/** Without a vote a member may lag without knowing: it only tells what may be old. */
function isForLearners(request: ClientRequest): boolean {
  return request.kind === 'status' || (request.kind === 'range' && request.range.serializable === true);
}

function isSerializable(request: ClientRequest): boolean {
  if (request.kind === 'range') return request.range.serializable === true;
  if (request.kind !== 'txn') return false;
  return [...request.txn.success, ...request.txn.failure].every(isSerializable);
}

/**
 * Signing in, after a linearizable read has made sure that this member knows the newest passwords: the password is compared
 * outside the log, because hashing is slow, and the log gets a random token to record.
 */
function checkPassword(context: RequestContext, invocation: Invocation): void {
  const { auth } = context.state;
  if (invocation.request.kind !== 'authenticate') return;
  const { name, password } = invocation.request.authenticate;
  const checked = auth.checkPassword(name, password);
  if (checked.kind === 'refused') {
    context.respond(invocation, errors[checked.error]);
    return;
  }
  const simple_token = auth.newSimpleToken();
  const body = { name, password: emptyByteString, simple_token };
  propose(
    context,
    { kind: 'internal_authenticate', internal_authenticate: body },
    { kind: 'authenticate', invocation: { ...invocation, auth: null }, revision: checked.value },
  );
}

/** The token was recorded. If users or roles changed meanwhile, the password may have: once more (etcd: Authenticate). */
function finishAuthenticate(
  context: RequestContext,
  invocation: Invocation,
  revision: number,
  response: ClientResponse,
): void {
  if (context.state.auth.revision === revision) context.respond(invocation, response);
  else context.reads.add(invocation, context.ports.clock.nowNs());
}

export interface PeerRequestsHost extends RequestContext {
  readonly requests: ClientRequests;
  readonly versions: Versions;
  readonly corruption: Corruption;
  /** Another member said that this one was removed. */
  onRemoved(): void;
}

/** Answers what other members ask, and takes their answers to where they were awaited. */
export class PeerRequests {
  private readonly context: PeerRequestsHost;

  constructor(context: PeerRequestsHost) {
    this.context = context;
  }

  onCall(id: RequestId, from: NodeId, call: PeerCall): void {
    const { state, ports } = this.context;
    const answer = (given: PeerAnswer): void => ports.network.answerPeer(id, given);
    if (state.membership.isRemoved(from)) answer({ kind: 'removed' });
    else if (call.kind === 'version') {
      answer({ kind: 'version', server: etcdVersion, cluster: state.membership.version ?? '' });
    } else if (call.kind === 'hash_kv') answer(this.context.corruption.answer(call.revision));
    else if (call.kind === 'member_promote')
      this.promote(this.invocationFor(id, promoteRequest(call.ID)), state.ids.find(call.ID) ?? noNode);
    else this.context.requests.leases.time(this.invocationFor(id, leaseRequest(call)));
  }

  /** What another member's client asked, to be answered to that member. */
  private invocationFor(id: RequestId, request: ClientRequest): Invocation {
    const startedNs = this.context.ports.clock.nowNs();
    const deadlineNs = startedNs + this.context.config.requestTimeoutMs * nsPerMs;
    return { id, request, auth: null, startedNs, deadlineNs, forPeer: true };
  }

  /** The answer comes when the change is applied here. */
  private promote(invocation: Invocation, member: NodeId): void {
    const { context } = this;
    const change = isLeader(context) ? promotion(context, member) : errors.notLeader;
    if ('kind' in change) context.respond(invocation, change);
    else context.proposer.proposeConfChange(change, { kind: 'client', invocation }, invocation.startedNs);
  }

  onAnswer(token: number, answer: PeerAnswer | null): void {
    const { context } = this;
    const purpose = context.peers.take(token);
    if (answer?.kind === 'removed') this.context.onRemoved();
    if (answer?.kind === 'unreachable') context.node.reportUnreachable(answer.member);
    if (purpose === undefined) return;
    if (purpose.kind === 'version') this.context.versions.onAnswer(purpose.member, answer);
    else if (purpose.kind === 'hash') this.context.corruption.onAnswer(purpose.member, answer);
    else if (purpose.kind === 'invocation') this.passBack(purpose.invocation, answer);
    else if (answer !== null) context.links.heard(purpose.member, context.ports.clock.nowNs());
  }

  private passBack(invocation: Invocation, answer: PeerAnswer | null): void {
    if (invocation.request.kind === 'member_promote') onPromotionAnswer(this.context, invocation, answer);
    else this.context.requests.leases.onPeerAnswer(invocation, answer);
  }
}

function promoteRequest(ID: bigint): ClientRequest {
  return { kind: 'member_promote', member_promote: { ID } };
}

function leaseRequest(
  call: Extract<PeerCall, { readonly kind: 'lease_keep_alive' | 'lease_time_to_live' }>,
): ClientRequest {
  if (call.kind === 'lease_keep_alive') return { kind: call.kind, lease_keep_alive: { ID: call.ID } };
  return { kind: call.kind, lease_time_to_live: { ID: call.ID, keys: call.keys } };
}

/** What the member that asked for its client gets. It tries again elsewhere when it is refused. */
export function peerAnswerOf(
  response: ClientResponse,
  request: ClientRequest['kind'] | undefined,
): PeerAnswer {
  switch (response.kind) {
    case 'lease_keep_alive':
      return { kind: 'lease_keep_alive', ttl: response.lease_keep_alive.TTL };
    case 'lease_time_to_live': {
      const { TTL: ttl, grantedTTL: grantedTtl, keys } = response.lease_time_to_live;
      return { kind: 'lease_time_to_live', ttl, grantedTtl, keys };
    }
    case 'member_promote':
      return { kind: 'member_promote', result: response.member_promote };
    case 'error':
      if (request !== 'member_promote' || response === errors.notLeader) return { kind: 'refused' };
      return { kind: 'member_promote', result: response };
    default:
      return { kind: 'refused' };
  }
}
