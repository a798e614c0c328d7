/**
 * Admits client requests, routes them and sends the responses.
 *
 *     write                         -> proposed; responds when its entry is applied
 *     linearizable read, login      -> waits for a read index, then served from this member's state
 *     serializable read, status     -> served immediately
 *     lease renewals, promotions    -> served by the leader; other members forward them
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
import { peerVersion } from '../version.ts';
import {
  checkPermission,
  isBlockedByNoSpace,
  growthBytes,
  isPathTooLong,
  isReadOnly,
  checkLocalRequest,
} from './apply.ts';
import { applyAuthRequest, isCheckedWhenCommitted, withHashedPassword } from './apply_auth.ts';
import { applyRequest } from './apply_kv.ts';
import { LeaseRequests } from './leases.ts';
import {
  type CorruptionChecker,
  hashBackend,
  hashKv,
  MaintenanceRequests,
  status,
  type VersionMonitor,
} from './maintenance.ts';
import { changeMembers, listMembers, onPromotionResponse, promotion } from './member_changes.ts';
import {
  type Invocation,
  isMixedCluster,
  isLeader,
  otherPrograms,
  propose,
  type RequestContext,
  timeoutErrorOf,
  type V2Invocation,
  type V3Waiter,
} from './pending.ts';
import type { PeerResponse, PeerCall, Tokens } from './ports.ts';

interface IncomingRequest {
  readonly id: RequestId;
  readonly request: ClientRequest;
  readonly token: ByteString | undefined;
  readonly deadlineNs: number;
}

/** Entry point for client requests. */
export class ClientRequests {
  readonly leases: LeaseRequests;
  readonly maintenance: MaintenanceRequests;
  private readonly context: RequestContext;
  /** Requests whose auth token was issued at an index that this member has not applied yet. */
  private awaitingToken: IncomingRequest[] = [];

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

  /** Returns the error if the request must be rejected up front, otherwise null. */
  private refuse(request: ClientRequest): ErrorResponse | null {
    const { state, config } = this.context;
    // Until the cluster version is decided, it is unknown which requests all members support.
    if (state.membership.version === null) return errors.notCapable;
    if (state.membership.get(config.id)?.isLearner === true && !isForLearners(request)) {
      return errors.notSupportedForLearner;
    }
    return validateRequest(request);
  }

  /** Proposes a v2 write or quorum read. v3 auth does not apply to it. */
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

  private admit(arrival: IncomingRequest): void {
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
   * Dispatches a request whose user is known.
   *
   * Most requests have their permissions checked later, when they are applied or served. The others, such as
   * membership changes and lease grants, are checked here.
   *
   * If this check denies a request, the client gets no error yet, because this member may not have applied a
   * recent permission grant. The request waits like a linearizable read, and `serve` then checks it again.
   */
  private route(invocation: Invocation): void {
    const { state, reads, ports } = this.context;
    const { auth, request } = invocation;
    const isCheckedLater =
      !state.auth.enabled ||
      !needsCluster(request) ||
      isCheckedWhenCommitted(request, isMixedCluster(this.context));
    if (isCheckedLater || checkPermission(state, auth, request) === null) this.send(invocation);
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
      // etcd 3.6 proposes AuthStatus, but that entry would crash an etcd 3.4 that reads the log.
      case 'auth_status':
      case 'authenticate':
        context.reads.add(invocation, context.ports.clock.nowNs());
        return;
      case 'member_list':
        if (request.member_list.linearizable === true)
          context.reads.add(invocation, context.ports.clock.nowNs());
        else this.serveLocally(invocation);
        return;
      case 'lease_grant':
        if (!this.refusedForSpace(invocation)) this.leases.grant(invocation);
        return;
      case 'lease_keep_alive':
      case 'lease_time_to_live':
        this.leases.handleTtlRequest(invocation);
        return;
      case 'member_add':
      case 'member_remove':
      case 'member_update':
      case 'member_promote':
        changeMembers(context, invocation);
        return;
      default:
        if (isRaftRequest(request)) this.proposeWrite(invocation);
        else this.serveLocally(invocation);
    }
  }

  /** Handles requests that this member serves without the log or the leader. */
  private serveLocally(invocation: Invocation): void {
    const { context } = this;
    const { request } = invocation;
    const denied = checkPermission(context.state, invocation.auth, request);
    if (denied !== null) context.respond(invocation, denied);
    else if (request.kind === 'defragment') this.maintenance.defragment(invocation);
    else if (request.kind === 'move_leader') this.maintenance.moveLeader(invocation);
    else context.respond(invocation, this.localResponse(request));
  }

  private localResponse(request: ClientRequest): ClientResponse {
    const { context } = this;
    const { store, lessor, auth } = context.state;
    switch (request.kind) {
      case 'status':
        return status(context);
      case 'hash':
        return hashBackend(context);
      case 'hash_kv':
        return hashKv(context, request.hash_kv.revision ?? 0);
      case 'member_list':
        return listMembers(context);
      case 'auth_status':
        return applyAuthRequest(auth, request, store.currentRevision);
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
   * Returns the password to put into the Raft entry next to its hash. etcd 3.4 members ignore the hash and
   * would store an empty password if the field were missing. The result depends on the peers:
   *
   * - If any peer is known to run etcd: the plaintext password.
   * - If all peers are known to run detcd: an empty string.
   * - Otherwise: a random password. It does not leak the real one, and an etcd peer stores no empty password.
   */
  private passwordFor34(password: ByteString): ByteString {
    const programs = otherPrograms(this.context);
    if (programs.includes('etcd')) return password;
    if (!programs.includes('unknown')) return emptyByteString;
    const { log, random } = this.context.ports;
    const what = 'a password was set while a member was unreachable';
    log.line(
      'info',
      `auth: ${what}: if that member runs etcd 3.4, set the password again to make it valid there`,
    );
    return Array.from({ length: 4 }, () => random.below(2 ** 32).toString(16)).join('-') as ByteString;
  }

  /**
   * Rejects a write that would exceed the quota, and raises the NOSPACE alarm (etcd: quotaKVServer). While
   * that alarm is active, also rejects txns whose only puts are nested, which the check at apply time misses.
   * Returns whether it rejected the request.
   */
  private refusedForSpace(invocation: Invocation): boolean {
    const { config, state } = this.context;
    const growth = growthBytes(invocation.request);
    const fits = growth === 0 || state.backend.sizeBytes + growth < config.quotaBytes;
    const isRefusedLater =
      growth === 0 || !state.alarms.has('NOSPACE') || isBlockedByNoSpace(invocation.request);
    if (fits && isRefusedLater) return false;
    if (!fits) this.raiseNoSpace();
    this.context.respond(invocation, errors.noSpace);
    return true;
  }

  /** Proposes a NOSPACE alarm for this member. */
  raiseNoSpace(): void {
    const { config, state, proposer, ports } = this.context;
    const memberID = state.ids.foreign(config.id);
    const alarm = { action: 'ACTIVATE', memberID, alarm: 'NOSPACE' } as const;
    proposer.propose({ kind: 'alarm', alarm }, null, null, ports.clock.nowNs());
  }

  // --- resuming pending requests

  /**
   * Continues a request whose read index has been applied, or a serializable read. Reads are executed here.
   * Other requests have their password or permissions checked and are then dispatched.
   */
  serve(invocation: Invocation): void {
    const { context } = this;
    const { request } = invocation;
    if (request.kind === 'authenticate') checkPassword(context, invocation);
    else if (request.kind === 'member_list' || request.kind === 'auth_status') this.serveLocally(invocation);
    else if (needsCluster(request)) {
      const denied = this.denialOf(invocation);
      if (denied !== null) context.respond(invocation, denied);
      else if (isLeaseTtlRequest(request) && isLeader(context)) this.leases.serveOnLeader(invocation);
      else this.send(invocation);
    } else if (isRequestOp(request)) {
      const { store, lessor } = context.state;
      const refused = checkLocalRequest(context.state, invocation.auth, request);
      context.respond(invocation, refused ?? applyRequest(store, request, lessor));
    }
  }

  /** Checks permissions, except for forwarded requests, which the forwarding member has checked. */
  private denialOf({ forPeer, auth, request }: Invocation): ErrorResponse | null {
    return forPeer === true ? null : checkPermission(this.context.state, auth, request);
  }

  /** Resumes the request whose entry was just applied. */
  onApplied(waiter: V3Waiter, response: ClientResponse): void {
    const { context } = this;
    const { invocation } = waiter;
    if (waiter.kind === 'authenticate') finishAuthenticate(context, invocation, waiter.revision, response);
    else if (waiter.kind === 'renewal') {
      const renewed = context.state.lessor.finishRenewal(waiter.pending, context.ports.clock.nowNs());
      if (renewed.kind === 'renewed') this.leases.finishRenewal(invocation, renewed.ttl);
      else this.leases.handleTtlRequest(invocation);
    } else context.respond(invocation, response);
  }

  /**
   * Serves the reads whose read index is now applied, and retries the requests in `awaitingToken`. Returns
   * whether it did either.
   */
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
      // Retry a permitted lease keep-alive or time-to-live request on the new leader. Every other request
      // that was waiting for a read index fails.
      if (isLeaseTtlRequest(invocation.request) && this.denialOf(invocation) === null)
        this.leases.retry(invocation);
      else context.respond(invocation, errors.leaderChanged);
    }
  }

  tick(nowNs: number): void {
    const { context } = this;
    for (const { invocation } of context.proposer.takeExpired(nowNs))
      context.respond(invocation, timeoutErrorOf(context, invocation));
    // As in etcd, reads and forwarded requests get the generic timeout error.
    for (const invocation of context.reads.tick(nowNs)) context.respond(invocation, errors.timeout);
    for (const invocation of context.peers.takeExpired(nowNs)) context.respond(invocation, errors.timeout);
    this.leases.tick(nowNs);
    this.maintenance.checkTransfers(nowNs);
    while ((this.awaitingToken[0]?.deadlineNs ?? Infinity) <= nowNs) {
      const { id } = this.awaitingToken.shift() as IncomingRequest;
      context.respond({ id }, errors.timeout);
    }
  }

  /** Fails all pending requests because the member is stopping. */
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

  /**
   * Passes queued proposals to Raft. If Raft drops a proposal, the client gets `proposalDropped`. It can
   * safely retry, because the proposal is in no log.
   */
  flush(): void {
    const { proposer, node, ports } = this.context;
    if (!proposer.isReady(node)) return;
    for (const { invocation } of proposer.flush(node, ports.clock.nowNs())) {
      this.context.respond(invocation, errors.proposalDropped);
    }
  }
}

/** Whether the request goes through the log. */
function isProposed(request: ClientRequest): boolean {
  const isRead = request.kind === 'auth_status' || (isRequestOp(request) && isReadOnly(request));
  return isRaftRequest(request) && !isRead;
}

/** Whether the request needs the log or the leader, and not only this member's state. */
function needsCluster(request: ClientRequest): boolean {
  const isOfMembers = request.kind.startsWith('member_') && request.kind !== 'member_list';
  return isOfMembers || isLeaseTtlRequest(request) || isProposed(request);
}

function isLeaseTtlRequest({ kind }: ClientRequest): boolean {
  return kind === 'lease_keep_alive' || kind === 'lease_time_to_live';
}

/**
 * Whether a learner may serve the request. A learner may lag, so it serves only status and serializable
 * reads.
 */
function isForLearners(request: ClientRequest): boolean {
  return request.kind === 'status' || (request.kind === 'range' && request.range.serializable === true);
}

function isSerializable(request: ClientRequest): boolean {
  if (request.kind === 'range') return request.range.serializable === true;
  if (request.kind !== 'txn') return false;
  return [...request.txn.success, ...request.txn.failure].every(isSerializable);
}

/**
 * First step of Authenticate. It runs after a read index, so this member has the latest passwords. The
 * password is checked outside the log because hashing is slow. Only a random token is proposed.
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

/**
 * Last step of Authenticate, after the entry with the token was applied. If the auth revision has changed
 * since the password check, the password may have changed too, so the request starts over (etcd:
 * Authenticate).
 */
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
  readonly versions: VersionMonitor;
  readonly corruption: CorruptionChecker;
  /** Called when a peer reports that this member was removed. */
  onRemoved(): void;
}

/** Handles calls from other members, and dispatches the responses to this member's calls. */
export class PeerRequests {
  private readonly context: PeerRequestsHost;

  constructor(context: PeerRequestsHost) {
    this.context = context;
  }

  onCall(id: RequestId, from: NodeId, call: PeerCall): void {
    const { state, ports } = this.context;
    const reply = (given: PeerResponse): void => ports.network.respondToPeer(id, given);
    if (state.membership.isRemoved(from)) reply({ kind: 'removed' });
    else if (call.kind === 'version') {
      reply({ kind: 'version', server: peerVersion, cluster: state.membership.version ?? '' });
    } else if (call.kind === 'hash_kv') reply(this.context.corruption.handleHashRequest(call.revision));
    else if (call.kind === 'member_promote')
      this.promote(this.invocationFor(id, promoteRequest(call.ID)), state.ids.find(call.ID) ?? noNode);
    else this.context.requests.leases.handleTtlRequest(this.invocationFor(id, leaseRequest(call)));
  }

  /** Wraps a forwarded request so that its response goes to the forwarding member. */
  private invocationFor(id: RequestId, request: ClientRequest): Invocation {
    const startedNs = this.context.ports.clock.nowNs();
    const deadlineNs = startedNs + this.context.config.requestTimeoutMs * nsPerMs;
    return { id, request, auth: null, startedNs, deadlineNs, forPeer: true };
  }

  /**
   * Handles a learner promotion that a follower forwarded. Responds with an error at once, or proposes the
   * conf change and responds when this member applies it.
   */
  private promote(invocation: Invocation, member: NodeId): void {
    const { context } = this;
    const change = isLeader(context) ? promotion(context, member) : errors.notLeader;
    if ('kind' in change) context.respond(invocation, change);
    else context.proposer.proposeConfChange(change, { kind: 'client', invocation }, invocation.startedNs);
  }

  onResponse(token: number, reply: PeerResponse | null): void {
    const { context } = this;
    const purpose = context.peers.take(token);
    if (reply?.kind === 'removed') this.context.onRemoved();
    if (reply?.kind === 'unreachable') context.node.reportUnreachable(reply.member);
    if (purpose === undefined) return;
    if (purpose.kind === 'version') this.context.versions.onResponse(purpose.member, reply);
    else if (purpose.kind === 'hash') this.context.corruption.onResponse(purpose.member, reply);
    else if (purpose.kind === 'invocation') this.relayResponse(purpose.invocation, reply);
    else if (reply !== null) context.links.recordContact(purpose.member, context.ports.clock.nowNs());
  }

  private relayResponse(invocation: Invocation, reply: PeerResponse | null): void {
    if (invocation.request.kind === 'member_promote') onPromotionResponse(this.context, invocation, reply);
    else this.context.requests.leases.onPeerResponse(invocation, reply);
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

/**
 * Converts a client response into the response to the member that forwarded the request. If the result is
 * `refused`, that member retries a lease request.
 */
export function toPeerResponse(
  response: ClientResponse,
  request: ClientRequest['kind'] | undefined,
): PeerResponse {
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
