/**
 * Pending requests. A request can wait for one of three things.
 *
 * A write waits for its log entry. It is proposed with a unique id once a leader is known, and gets its
 * response when this member applies the entry with that id. A leader change can lose the proposal, so every
 * request has a deadline.
 *
 * A linearizable read waits for a read index. The leader records its commit index and confirms its leadership
 * with a quorum. The read is served once this member has applied that index:
 *
 *     reads a, b     ReadIndex (round 1)  ......  index 7, confirmed  ......  7 applied: serve a and b
 *     read c                 arrives too late for round 1 ..................  starts round 2
 *
 * A request that only the leader can serve, such as a lease's remaining TTL, waits for the leader's response.
 */
import { type ErrorResponse, errors } from '../api/errors.ts';
import { encodeRaftRequest, type RaftRequest } from '../api/raft_request.ts';
import type { ClientRequest, ClientResponse } from '../api/rpcs.ts';
import { assertDefined } from '../base/assert.ts';
import { type ByteString, fromText } from '../base/bytes.ts';
import { type NodeId, noNode, type RequestId } from '../base/ids.ts';
import {
  linkProbeIntervalMs,
  nsPerMs,
  readIndexRetryMs,
  requestBytesMax,
  requestTimeoutMs,
} from '../limits.ts';
import type { Token } from '../ports.ts';
import type { ConfChange } from '../raft/membership.ts';
import type { RawNode } from '../raft/node.ts';
import type { ReadState } from '../raft/raft.ts';
import type { AuthInfo } from '../store/auth/tokens.ts';
import type { PendingRenewal } from '../store/lease/lessor.ts';
import { encodeV2Request, type V2Request } from '../store/v2/request.ts';
import type { MemberConfig } from './config.ts';
import type { MemberObserver } from './observer.ts';
import type { EtcdNetwork, EtcdPorts, MemberProgram, PeerCall } from './ports.ts';
import type { MemberState } from './state.ts';

/** A client request that the member has accepted and not responded to yet. Plain data. */
export interface Invocation {
  readonly id: RequestId;
  readonly request: ClientRequest;
  /**
   * The user that was authenticated when the request arrived. Null if auth is off or the request has no
   * token.
   */
  readonly auth: AuthInfo | null;
  readonly startedNs: number;
  /** When the request times out. */
  readonly deadlineNs: number;
  /** Set if another member forwarded the request. `id` then identifies the peer call. */
  readonly forPeer?: true;
}

/** A v2 request that is going through the log. Plain data. */
export interface V2Invocation extends Pick<Invocation, 'id' | 'startedNs' | 'deadlineNs'> {
  readonly auth: null;
  readonly forV2: true;
  /** Upper bound on the bytes that the request adds to the v2 tree. */
  readonly bytes: number;
}

/** The fields of a request that are needed to route its response. */
export type ResponseTarget = Pick<Invocation, 'id' | 'forPeer'> &
  Partial<Pick<Invocation, 'request'> & Pick<V2Invocation, 'forV2'>>;

/** The view of a running member that its components share. */
export interface RequestContext {
  readonly config: MemberConfig;
  readonly ports: EtcdPorts;
  readonly node: RawNode;
  readonly state: MemberState;
  readonly applier: { readonly appliedIndex: number };
  readonly proposer: Proposer;
  readonly reads: ReadQueue;
  readonly peers: PeerCalls;
  readonly links: PeerLinks;
  /** When this member last became the leader. */
  readonly leaderSinceNs: number;
  /** Whether this member is the leader and a quorum has confirmed that since its last process pause. */
  isConfirmedLeader(): boolean;
  /** Sends the response to the client, or to the member that forwarded the request. */
  respond(invocation: ResponseTarget, response: ClientResponse): void;
}

export function isLeader({ node }: RequestContext): boolean {
  return node.role === 'leader';
}

const noInvocations: readonly Invocation[] = [];

/**
 * Removes and returns the requests past their deadline. The array is not sorted by deadline, because a
 * request keeps its deadline when it moves between queues.
 */
export function takeExpired(invocations: Invocation[], nowNs: number): readonly Invocation[] {
  // Fast path: this runs on every tick and the array is usually empty.
  if (invocations.length === 0) return noInvocations;
  const expired = invocations.filter(({ deadlineNs }) => deadlineNs <= nowNs);
  if (expired.length === 0) return expired;
  const left = invocations.filter(({ deadlineNs }) => deadlineNs > nowNs);
  invocations.length = 0;
  for (const invocation of left) invocations.push(invocation);
  return expired;
}

// --- Detecting real etcd members in the cluster

/** Returns, for each other member, whether it runs detcd or real etcd, or `unknown`. */
export function otherPrograms({ state, config, ports }: RequestContext): readonly MemberProgram[] {
  const others = state.membership.list().filter(({ id }) => id !== config.id);
  return others.map(({ id }) => ports.network.programOf?.(id) ?? 'detcd');
}

/** Whether the cluster includes, or may include, real etcd members. */
export function isMixedCluster(context: RequestContext): boolean {
  return otherPrograms(context).some((program) => program !== 'detcd');
}

// --- writes wait for their entry

/** A request that waits for an entry to be applied. `kind` determines what happens then. */
export type Waiter = V3Waiter | { readonly kind: 'v2'; readonly invocation: V2Invocation };

export type V3Waiter =
  /** The entry's result is the response to the client. */
  | { readonly kind: 'client'; readonly invocation: Invocation }
  /** A lease renewal that waits for its lease checkpoint entry to be applied. */
  | { readonly kind: 'renewal'; readonly invocation: Invocation; readonly pending: PendingRenewal }
  /**
   * An Authenticate request that waits for the entry that registers its token. `revision` is the auth
   * revision at which the password was checked. If the auth revision has changed by then, the request starts
   * over.
   */
  | { readonly kind: 'authenticate'; readonly invocation: Invocation; readonly revision: number };

const noWaiters: readonly Waiter[] = [];

/**
 * Proposes a client's request. Responds with an error instead if too many committed entries are still
 * unapplied, or if the request is too large.
 */
export function propose(
  context: RequestContext,
  request: Parameters<Proposer['propose']>[0],
  waiter: Waiter,
): void {
  const { proposer, ports, node, applier, config } = context;
  const { invocation } = waiter;
  if (node.commitIndex - applier.appliedIndex > config.unappliedEntriesMax) {
    context.respond(invocation, errors.tooManyRequests);
    return;
  }
  const fits = proposer.propose(request, invocation.auth, waiter, ports.clock.nowNs());
  if (!fits) context.respond(invocation, errors.requestTooLarge);
}

type Payload =
  | { readonly kind: 'entry'; readonly data: Uint8Array }
  | { readonly kind: 'confChange'; readonly change: ConfChange };

interface PendingProposal {
  readonly id: number;
  readonly deadlineNs: number;
  readonly payload: Payload;
}

/**
 * Tracks proposals. It queues them until a leader is known (as etcd's node does), matches applied entries to
 * waiters by id, and expires waiters at their deadline.
 */
export class Proposer {
  /** Upper bound on the bytes that pending v2 writes add to the v2 tree. */
  v2Bytes = 0;
  private readonly ids: ProposalIds;
  private readonly waiters = new Map<number, Waiter>();
  private pending: PendingProposal[] = [];
  /** Whether the cluster includes, or may include, an etcd 3.4 member. */
  private readonly has34: () => boolean;
  private readonly observer: MemberObserver | null;

  /** `members` returns the current membership as this member knows it. */
  constructor(
    member: NodeId,
    members: () => readonly { readonly id: NodeId }[],
    has34 = () => false,
    observer: MemberObserver | null = null,
  ) {
    this.ids = new ProposalIds(member, members);
    this.has34 = has34;
    this.observer = observer;
  }

  /** Returns an id that is unique in the cluster. */
  nextId(nowNs: number): number {
    return this.ids.next(nowNs);
  }

  /** Queues a proposal. Returns false and queues nothing if the entry would be too large. */
  propose(request: RaftRequest, auth: AuthInfo | null, waiter: Waiter | null, nowNs: number): boolean {
    const ID = this.ids.next(nowNs);
    const by = auth === null ? { ID } : { ID, username: auth.username, auth_revision: auth.revision };
    const header = request.kind === 'txn' && this.has34() ? { ...by, as34: true } : by;
    const data = encodeRaftRequest({ header, request });
    if (data.length > requestBytesMax) return false;
    this.enqueue(ID, { kind: 'entry', data }, waiter, nowNs);
    return true;
  }

  /** Queues a proposal. Returns false and queues nothing if the entry would be too large. */
  proposeV2(request: V2Request, nowNs: number, waiter: Waiter | null = null): boolean {
    const id = this.ids.next(nowNs);
    const data = encodeV2Request({ ...request, id: BigInt(id) });
    if (data.length > requestBytesMax) return false;
    this.enqueue(id, { kind: 'entry', data }, waiter, nowNs);
    return true;
  }

  proposeConfChange(change: ConfChange, waiter: Waiter | null, nowNs: number): void {
    const id = this.ids.next(nowNs);
    this.enqueue(id, { kind: 'confChange', change: { ...change, id } }, waiter, nowNs);
  }

  private enqueue(id: number, payload: Payload, waiter: Waiter | null, nowNs: number): void {
    const deadlineNs = waiter?.invocation.deadlineNs ?? nowNs + requestTimeoutMs * nsPerMs;
    if (waiter !== null) this.waiters.set(id, waiter);
    if (waiter?.kind === 'v2') this.v2Bytes += waiter.invocation.bytes;
    else if (waiter !== null && waiter.invocation.forPeer !== true)
      this.observer?.onProposal?.(waiter.invocation.id, id);
    // Do not put `id` first. V8 would share a hidden class with Raft's objects, and these large ids would
    // turn their small integer ids into doubles.
    this.pending.push({ payload, id, deadlineNs });
  }

  /** Whether proposals are queued and a leader is known. */
  isReady(node: RawNode): boolean {
    return this.pending.length > 0 && node.leader !== noNode;
  }

  /**
   * Passes queued proposals to Raft if a leader is known. Returns the waiters of proposals that Raft dropped,
   * which are definitely not in any log.
   */
  flush(node: RawNode, nowNs: number): readonly Waiter[] {
    if (!this.isReady(node)) return noWaiters;
    const dropped: Waiter[] = [];
    const pending = this.pending;
    this.pending = [];
    for (const { id, payload, deadlineNs } of pending) {
      if (deadlineNs <= nowNs) continue;
      const refused =
        payload.kind === 'entry' ? node.propose(payload.data) : node.proposeConfChange(payload.change);
      const waiter = refused === null ? undefined : this.take(id);
      if (waiter !== undefined) dropped.push(waiter);
    }
    return dropped;
  }

  /**
   * Removes and returns the request that is waiting for the proposal with this id. Returns undefined if there
   * is none, for example because another member made the proposal or the request timed out.
   */
  take(id: number): Waiter | undefined {
    const waiter = this.waiters.get(id);
    if (waiter !== undefined) this.waiters.delete(id);
    if (waiter?.kind === 'v2') this.v2Bytes -= waiter.invocation.bytes;
    return waiter;
  }

  /** Deadline of the oldest proposal that is waiting for a leader, or Infinity if there is none. */
  get oldestDeadlineNs(): number {
    return this.pending[0]?.deadlineNs ?? Infinity;
  }

  /** Removes and returns the waiters past their deadline, in proposal order. */
  takeExpired(nowNs: number): readonly Waiter[] {
    // Drop expired proposals so that they do not pile up while there is no leader.
    if (this.pending.length > 0) this.pending = this.pending.filter(({ deadlineNs }) => deadlineNs > nowNs);
    if (this.waiters.size === 0) return noWaiters;
    const out: Waiter[] = [];
    for (const [id, waiter] of this.waiters) {
      if (waiter.invocation.deadlineNs > nowNs) continue;
      this.take(id);
      out.push(waiter);
    }
    return out;
  }
}

/**
 * The range of a proposal id's timestamp part, in microseconds. It covers the whole range of the member's
 * clock (2^53 ns).
 */
const idSpan = 2 ** 44;
/** The number of member prefixes. A 53-bit id has 9 bits left after its 44-bit timestamp. */
const prefixes = 512;
/**
 * The number of distinct first-choice prefixes in `prefixesOf`. Members with ids below this value never share
 * a first choice.
 */
const smallIds = 64;

/**
 * Returns the proposal id prefixes that a member may use, in order of preference. The first comes from the
 * low 6 bits of the member id. Each further group of 9 bits in the id gives one more prefix.
 */
function prefixesOf(member: NodeId): readonly number[] {
  const pieces = [(member % smallIds) * (prefixes / smallIds)];
  for (let rest = Math.floor(member / smallIds); rest > 0; rest = Math.floor(rest / prefixes)) {
    pieces.push(rest % prefixes);
  }
  return pieces;
}

/**
 * Chooses the prefix of this member's proposal ids: the first of its candidates (`prefixesOf`) that no member
 * in `others` could choose. If all are shared, it falls back to the first candidate and accepts the risk of a
 * collision. etcd always accepts that risk: it uses 16 bits of the member id.
 */
export function proposalPrefix(member: NodeId, others: readonly NodeId[]): number {
  const taken = new Set(others.flatMap((other) => (other === member ? [] : prefixesOf(other))));
  const own = prefixesOf(member);
  return own.find((piece) => !taken.has(piece)) ?? (own[0] as number);
}

/**
 * Generates the ids that match applied entries to waiting requests, like etcd's idutil. An id is the member's
 * prefix followed by a timestamp, so ids from before and after a restart do not collide.
 */
export class ProposalIds {
  private readonly member: NodeId;
  private readonly members: () => readonly { readonly id: NodeId }[];
  private known: readonly { readonly id: NodeId }[] | null = null;
  private prefix = 0;
  private last = 0;

  /** `members` returns the current membership. It must return the same array until the membership changes. */
  constructor(member: NodeId, members: () => readonly { readonly id: NodeId }[]) {
    this.member = member;
    this.members = members;
  }

  next(nowNs: number): number {
    const members = this.members();
    if (members !== this.known) {
      this.known = members;
      const ids = members.map(({ id }) => id);
      this.prefix = proposalPrefix(this.member, ids) * idSpan;
    }
    const micros = Math.floor(nowNs / 1000) % idSpan;
    this.last = micros > this.last ? micros : this.last + 1;
    return this.prefix + this.last;
  }
}

// --- linearizable reads wait for an index

/** One ReadIndex request and the batch of reads that wait for it. */
interface ReadRound {
  readonly context: ByteString;
  readonly invocations: Invocation[];
  /** The index that must be applied before the reads are served; -1 until the leader responds. */
  index: number;
  readonly begunNs: number;
  sentNs: number;
}

/**
 * Batches linearizable reads (Raft thesis 6.4; etcd: linearizableReadLoop). The leader returns its commit
 * index once a quorum has confirmed its leadership, and the reads are served when this member has applied
 * that index. One ReadIndex request is in flight at a time; reads that arrive meanwhile share the next one.
 */
export class ReadQueue {
  private readonly node: RawNode;
  private readonly observer: MemberObserver | null;
  private round: ReadRound | null = null;
  private waiting: Invocation[] = [];
  private rounds = 0;
  /**
   * The start time of the most recent ReadIndex request that a quorum confirmed. A leader uses it to tell
   * whether its leadership was confirmed after a process pause.
   */
  confirmedNs = -Infinity;

  constructor(node: RawNode, observer: MemberObserver | null) {
    this.node = node;
    this.observer = observer;
  }

  /** Deadline of the oldest pending read, or Infinity if there is none. */
  get oldestDeadlineNs(): number {
    const inRound = this.round?.invocations[0]?.deadlineNs ?? Infinity;
    return Math.min(inRound, this.waiting[0]?.deadlineNs ?? Infinity);
  }

  /** The read index that reads are waiting for: -1 until the leader responds, or null if no read waits. */
  get readIndex(): number | null {
    return this.round === null || this.round.invocations.length === 0 ? null : this.round.index;
  }

  add(invocation: Invocation, nowNs: number): void {
    this.waiting.push(invocation);
    if (this.round === null) this.begin(nowNs);
  }

  /**
   * Sends a ReadIndex request only to confirm leadership and update `confirmedNs`. Does nothing if one is
   * already in flight.
   */
  probe(nowNs: number): void {
    if (this.round === null) this.begin(nowNs);
  }

  private begin(nowNs: number): void {
    // The context is unique per member and ReadIndex request, so that a late response to an earlier request
    // is ignored.
    const context = fromText(`${this.node.id.toString(16)}.${nowNs.toString(16)}.${++this.rounds}`);
    this.round = { context, invocations: this.waiting, index: -1, begunNs: nowNs, sentNs: nowNs };
    this.observer?.onReadRound?.(
      context,
      this.waiting.filter(({ forPeer }) => forPeer !== true).map(({ id }) => id),
    );
    this.waiting = [];
    this.query(context);
  }

  private query(context: ByteString): void {
    const { node } = this;
    const { voters, outgoing } = node.raft.config;
    const isAlone = node.role === 'leader' && voters.length === 1 && outgoing.length === 0;
    // Injected bug: a leader that is the only voter skips Raft. That is wrong, because its commit index may
    // be stale until it commits an entry of its own term.
    if (isAlone && node.raft.settings.bugs.has('singleton-reads-early')) {
      this.onReadState({ context, index: node.commitIndex });
    } else node.readIndex(context);
  }

  onReadState({ context, index }: ReadState): void {
    if (this.round === null || this.round.context !== context) return;
    this.round.index = index;
    this.observer?.onReadIndex?.(index);
    this.confirmedNs = this.round.begunNs;
  }

  /**
   * Whether the current ReadIndex request has been confirmed and its index applied, so that its reads may be
   * served.
   */
  isReady(appliedIndex: number): boolean {
    const { round } = this;
    return round !== null && round.index >= 0 && round.index <= appliedIndex;
  }

  /**
   * Removes and returns the reads whose read index has been applied, and starts the next ReadIndex request if
   * more reads wait. Requires `isReady`.
   */
  takeReady(nowNs: number): readonly Invocation[] {
    const { invocations } = assertDefined(this.round, 'the finished ReadIndex round');
    this.round = null;
    if (this.waiting.length > 0) this.begin(nowNs);
    return invocations;
  }

  /** Retries a ReadIndex request that may have been lost. Returns the reads that timed out. */
  tick(nowNs: number): readonly Invocation[] {
    const { round } = this;
    const expired = takeExpired(this.waiting, nowNs);
    if (round === null) return expired;
    const given = takeExpired(round.invocations, nowNs);
    const isOld = nowNs - round.sentNs >= readIndexRetryMs * nsPerMs;
    if (round.invocations.length === 0 && (given.length > 0 || isOld)) {
      this.round = null;
      if (this.waiting.length > 0) this.begin(nowNs);
    } else if (round.index < 0 && isOld) {
      round.sentNs = nowNs;
      this.query(round.context);
    }
    return [...given, ...expired];
  }

  takeAll(): readonly Invocation[] {
    const invocations = [...(this.round?.invocations ?? []), ...this.waiting];
    this.round = null;
    this.waiting = [];
    return invocations;
  }

  /**
   * Abandons a ReadIndex request that has no response yet, because after a leader change it may never get
   * one. Returns the reads that were waiting for it.
   */
  onLeaderChanged(nowNs: number): readonly Invocation[] {
    const { round } = this;
    if (round === null || round.index >= 0) return [];
    this.round = null;
    if (this.waiting.length > 0) this.begin(nowNs);
    return round.invocations;
  }
}

// --- calls to other members

/** The purpose of a call to a peer. */
type CallPurpose =
  /** A forwarded client request. */
  | { readonly kind: 'invocation'; readonly invocation: Invocation }
  /** The leader's version check. */
  | { readonly kind: 'version'; readonly member: NodeId }
  /** The leader's corruption check. */
  | { readonly kind: 'hash'; readonly member: NodeId }
  /** A connectivity probe. */
  | { readonly kind: 'probe'; readonly member: NodeId };

/** Calls to other members that are waiting for a response. */
export class PeerCalls {
  private readonly network: EtcdNetwork;
  private readonly open = new Map<Token, CallPurpose>();
  /** Number of open calls that are forwarded client requests. Only those have a deadline. */
  private invocations = 0;
  private issued = 0;

  constructor(network: EtcdNetwork) {
    this.network = network;
  }

  call(to: NodeId, call: PeerCall, purpose: CallPurpose): void {
    const token = ++this.issued;
    this.open.set(token, purpose);
    if (purpose.kind === 'invocation') this.invocations++;
    this.network.callPeer(to, call, token);
  }

  /** Removes the call and returns its purpose, or undefined for an unknown token. */
  take(token: Token): CallPurpose | undefined {
    const purpose = this.open.get(token);
    this.open.delete(token);
    if (purpose?.kind === 'invocation') this.invocations--;
    return purpose;
  }

  /** Removes and returns the forwarded client requests that are past their deadline. */
  takeExpired(nowNs: number): readonly Invocation[] {
    if (this.invocations === 0) return noInvocations;
    const expired: Invocation[] = [];
    for (const [token, purpose] of this.open) {
      if (purpose.kind !== 'invocation' || purpose.invocation.deadlineNs > nowNs) continue;
      this.open.delete(token);
      this.invocations--;
      expired.push(purpose.invocation);
    }
    return expired;
  }
}

// --- peer connectivity and timeout causes

interface Link {
  lastContactNs: number;
  probedNs: number;
  /** Start of the current period of uninterrupted contact. */
  activeSinceNs: number;
}

const noPeers: readonly NodeId[] = [];

/** Tracks how long each peer has been continuously connected (etcd: rafthttp's ActiveSince). */
export class PeerLinks {
  private readonly links = new Map<NodeId, Link>();
  private readonly silenceNs: number;
  /** Cache for `due`: the last peer list, and the earliest time at which one of those peers needs a probe. */
  private lastPeers: readonly { readonly id: NodeId }[] = [];
  private quietUntilNs = -Infinity;

  /** A peer that sends nothing for `silenceNs` counts as disconnected. */
  constructor(silenceNs: number) {
    this.silenceNs = silenceNs;
  }

  recordContact(from: NodeId, nowNs: number): void {
    const link = this.links.get(from);
    if (link === undefined)
      this.links.set(from, { lastContactNs: nowNs, probedNs: nowNs, activeSinceNs: nowNs });
    else {
      if (nowNs - link.lastContactNs > this.silenceNs) link.activeSinceNs = nowNs;
      link.lastContactNs = nowNs;
    }
  }

  /** Whether the peer has been continuously connected since `sinceNs`. */
  connectedSince(peer: NodeId, sinceNs: number, nowNs: number): boolean {
    const link = this.links.get(peer);
    return (
      link !== undefined && link.activeSinceNs <= sinceNs && nowNs - link.lastContactNs <= this.silenceNs
    );
  }

  /**
   * Returns the peers that have been silent long enough to need a connectivity probe, and records them as
   * probed. Probes are needed because followers do not otherwise exchange messages.
   *
   * This runs on every tick, so it skips the scan until the earliest due time that the previous scan found.
   * That is safe because a received message can only postpone a probe.
   */
  due(peers: readonly { readonly id: NodeId }[], own: NodeId, nowNs: number): readonly NodeId[] {
    if (peers === this.lastPeers && nowNs < this.quietUntilNs) return noPeers;
    this.lastPeers = peers;
    this.quietUntilNs = Infinity;
    const due: NodeId[] = [];
    for (const { id } of peers) if (id !== own && this.probes(id, nowNs)) due.push(id);
    return due;
  }

  private probes(peer: NodeId, nowNs: number): boolean {
    let link = this.links.get(peer);
    if (link === undefined) {
      link = { lastContactNs: -Infinity, probedNs: -Infinity, activeSinceNs: Infinity };
      this.links.set(peer, link);
    }
    const intervalNs = linkProbeIntervalMs * nsPerMs;
    const dueNs = Math.max(link.lastContactNs, link.probedNs) + intervalNs;
    const isDue = nowNs >= dueNs;
    if (isDue) link.probedNs = nowNs;
    this.quietUntilNs = Math.min(this.quietUntilNs, isDue ? nowNs + intervalNs : dueNs);
    return isDue;
  }

  /** How long the peer has been continuously connected, or -1 if it is not connected. */
  ageNs(peer: NodeId, nowNs: number): number {
    return this.isActive(peer, nowNs) ? nowNs - (this.links.get(peer) as Link).activeSinceNs : -1;
  }

  isActive(peer: NodeId, nowNs: number): boolean {
    const link = this.links.get(peer);
    return link !== undefined && nowNs - link.lastContactNs <= this.silenceNs;
  }

  forget(peer: NodeId): void {
    this.links.delete(peer);
  }
}

/**
 * Chooses the timeout error by its likely cause (etcd: parseProposeCtxErr): a leader failure, a lost
 * connection to the leader or to a quorum, or neither. Only the failed leader's successor reports the first.
 */
export function timeoutErrorOf(
  context: RequestContext,
  { startedNs }: Pick<Invocation, 'startedNs'>,
): ErrorResponse {
  const { config, node, links } = context;
  const electedNs = context.leaderSinceNs;
  const electionNs = config.electionTicks * config.heartbeatIntervalMs * nsPerMs;
  if (startedNs > electedNs - 2 * electionNs && startedNs < electedNs) return errors.timeoutLeaderFailure;
  const nowNs = context.ports.clock.nowNs();
  if (node.leader === config.id) {
    const voters = node.raft.config.voters.filter((id) => id !== config.id);
    const connected = voters.filter((id) => links.connectedSince(id, startedNs, nowNs)).length + 1;
    return connected > (voters.length + 1) / 2 ? errors.timeout : errors.timeoutConnectionLost;
  }
  if (node.leader === noNode) return errors.timeout;
  return links.connectedSince(node.leader, startedNs, nowNs) ? errors.timeout : errors.timeoutConnectionLost;
}
