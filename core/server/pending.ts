/**
 * Requests that wait, and the three things they can wait for.
 *
 * A write waits for its entry: it is proposed as soon as a leader is known, carries an id of its own, and is answered when the entry with
 * that id is applied here. What a change of leaders lost is never answered by an entry, so every request has a deadline.
 *
 * A linearizable read needs no entry. The leader names its commit index and has a quorum confirm that it still leads; the read is served
 * when that much is applied here:
 *
 *     reads a, b     ask the leader (round 1)  ......  index 7, confirmed  ......  7 is applied: a and b are answered
 *     read c                    comes too late for round 1 ............  starts round 2
 *
 * What only the leader can answer, such as how long a lease has left, waits for that other member's answer.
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
import type { EtcdNetwork, EtcdPorts, MemberProgram, PeerCall } from './ports.ts';
import type { MemberState } from './state.ts';

/** A client's request that was admitted and waits for its answer. Plain data. */
export interface Invocation {
  readonly id: RequestId;
  readonly request: ClientRequest;
  /** Who asks, as of admission; null without auth or without a token. */
  readonly auth: AuthInfo | null;
  readonly startedNs: number;
  /** When it is answered with a timeout. */
  readonly deadlineNs: number;
  /** Another member passed it on: `id` is that of its call. */
  readonly forPeer?: true;
}

/** A request of the v2 API on its way through the log. Plain data. */
export interface V2Invocation extends Pick<Invocation, 'id' | 'startedNs' | 'deadlineNs'> {
  readonly auth: null;
  readonly forV2: true;
  /** What it may add to the v2 store's tree. */
  readonly bytes: number;
}

/** What an answer needs to know of its request. */
export type Answerable = Pick<Invocation, 'id' | 'forPeer'> &
  Partial<Pick<Invocation, 'request'> & Pick<V2Invocation, 'forV2'>>;

/** A running member, as its parts see it. */
export interface RequestContext {
  readonly config: MemberConfig;
  readonly ports: EtcdPorts;
  readonly node: RawNode;
  readonly state: MemberState;
  /** How far the state is. */
  readonly applier: { readonly appliedIndex: number };
  readonly proposer: Proposer;
  readonly reads: ReadQueue;
  readonly peers: PeerCalls;
  readonly links: PeerLinks;
  /** When this member's present leader was elected, as far as it knows. */
  readonly leaderSinceNs: number;
  /** This member leads, and a quorum has confirmed it since it last stood still. */
  leadsSurely(): boolean;
  /** To the client, or to the member that asks for its client. */
  respond(invocation: Answerable, response: ClientResponse): void;
}

export function isLeader({ node }: RequestContext): boolean {
  return node.role === 'leader';
}

const noInvocations: readonly Invocation[] = [];

/** Removes and returns those whose time is over. They need not be the first: a request that waited elsewhere before keeps its deadline. */
export function takeExpired(invocations: Invocation[], nowNs: number): readonly Invocation[] {
  // Asked at every tick; mostly nobody waits.
  if (invocations.length === 0) return noInvocations;
  const expired = invocations.filter(({ deadlineNs }) => deadlineNs <= nowNs);
  if (expired.length === 0) return expired;
  const left = invocations.filter(({ deadlineNs }) => deadlineNs > nowNs);
  invocations.length = 0;
  for (const invocation of left) invocations.push(invocation);
  return expired;
}

// --- who else will apply it

/** What the other members run. */
export function otherPrograms({ state, config, ports }: RequestContext): readonly MemberProgram[] {
  const others = state.membership.list().filter(({ id }) => id !== config.id);
  return others.map(({ id }) => ports.network.programOf?.(id) ?? 'detcd');
}

/** Whether members of a real etcd are, or may be, in the cluster. */
export function isAmongOthers(context: RequestContext): boolean {
  return otherPrograms(context).some((program) => program !== 'detcd');
}

// --- writes wait for their entry

/** Who waits for an entry to be applied, and what is to be done then. */
export type Waiter = V3Waiter | { readonly kind: 'v2'; readonly invocation: V2Invocation };

export type V3Waiter =
  /** The entry's result is the client's answer. */
  | { readonly kind: 'client'; readonly invocation: Invocation }
  /** A checkpoint that must be applied before the lease is renewed. */
  | { readonly kind: 'renewal'; readonly invocation: Invocation; readonly pending: PendingRenewal }
  /** A login that is void if the auth revision moved since the password was compared. */
  | { readonly kind: 'authenticate'; readonly invocation: Invocation; readonly revision: number };

const noWaiters: readonly Waiter[] = [];

/** Proposes what a client asked for; its answer is the entry's result. */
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

interface Pending {
  readonly id: number;
  readonly deadlineNs: number;
  readonly payload: Payload;
}

/**
 * Requests on their way through the log: proposed when there is a leader to propose to (as etcd's node blocks them until then),
 * matched with their entries by id, given up when their time is over.
 */
export class Proposer {
  /** What the writes that wait may add to the v2 store's tree. */
  v2Bytes = 0;
  private readonly ids: ProposalIds;
  private readonly waiters = new Map<number, Waiter>();
  private pending: Pending[] = [];
  /** Whether etcd 3.4 is, or may be, among them. */
  private readonly has34: () => boolean;

  /** `members`: who is in the cluster, as far as this member knows. */
  constructor(member: NodeId, members: () => readonly { readonly id: NodeId }[], has34 = () => false) {
    this.ids = new ProposalIds(member, members);
    this.has34 = has34;
  }

  /** An id that no other request of this cluster has. */
  nextId(nowNs: number): number {
    return this.ids.next(nowNs);
  }

  /** False if the entry would be too large; nothing is proposed then. */
  propose(request: RaftRequest, auth: AuthInfo | null, waiter: Waiter | null, nowNs: number): boolean {
    const ID = this.ids.next(nowNs);
    const by = auth === null ? { ID } : { ID, username: auth.username, auth_revision: auth.revision };
    const header = request.kind === 'txn' && this.has34() ? { ...by, as34: true } : by;
    const data = encodeRaftRequest({ header, request });
    if (data.length > requestBytesMax) return false;
    this.enqueue(ID, { kind: 'entry', data }, waiter, nowNs);
    return true;
  }

  /** False if the entry would be too large; nothing is proposed then. */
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
    // Not `id` first: V8 gives objects that begin alike one hidden class, and wide ids would make doubles of raft's small ones.
    this.pending.push({ payload, id, deadlineNs });
  }

  /** Whether something waits, and can be proposed now. */
  isReady(node: RawNode): boolean {
    return this.pending.length > 0 && node.leader !== noNode;
  }

  /** Proposes what waits if a leader is known. Returns the waiters of what raft dropped: it is in no log. */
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

  /** Removes and returns who waits for the entry, if it came from here and its time is not over. */
  take(id: number): Waiter | undefined {
    const waiter = this.waiters.get(id);
    if (waiter !== undefined) this.waiters.delete(id);
    if (waiter?.kind === 'v2') this.v2Bytes -= waiter.invocation.bytes;
    return waiter;
  }

  /** When the time of what has waited longest for a leader is over; Infinity if nothing waits. */
  get oldestDeadlineNs(): number {
    return this.pending[0]?.deadlineNs ?? Infinity;
  }

  /** Removes and returns all whose deadline has come, in the order of their proposals. */
  takeExpired(nowNs: number): readonly Waiter[] {
    // What nobody waits for any more must not pile up while there is no leader.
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

/** Microseconds below the prefix: more than a clock of 53 bits of nanoseconds can count. */
const idSpan = 2 ** 44;
/** What is left of 53 bits. */
const prefixes = 512;
/** Members with ids below this differ in their first piece. */
const smallIds = 64;

/** Pieces of a member's id, each of which may be its prefix: the first follows from the low 6 bits, the others from 9 bits each. */
function prefixesOf(member: NodeId): readonly number[] {
  const pieces = [(member % smallIds) * (prefixes / smallIds)];
  for (let rest = Math.floor(member / smallIds); rest > 0; rest = Math.floor(rest / prefixes)) {
    pieces.push(rest % prefixes);
  }
  return pieces;
}

/**
 * The first piece of this member's id that is no piece of another's. So two members that know each other never choose the same, whatever
 * else each of them knows, and neither do two of which only one knows the other. etcd takes 16 bits of the id and leaves it to chance.
 */
export function proposalPrefix(member: NodeId, others: readonly NodeId[]): number {
  const taken = new Set(others.flatMap((other) => (other === member ? [] : prefixesOf(other))));
  const own = prefixesOf(member);
  return own.find((piece) => !taken.has(piece)) ?? (own[0] as number);
}

/**
 * Ids that match an applied entry to the request that waits for it, as etcd's idutil: the member's prefix, then time, so that
 * an entry proposed before a restart is never taken for one proposed after it.
 */
export class ProposalIds {
  private readonly member: NodeId;
  private readonly members: () => readonly { readonly id: NodeId }[];
  private known: readonly { readonly id: NodeId }[] | null = null;
  private prefix = 0;
  private last = 0;

  /** `members`: who is in the cluster; the same array as long as nothing changes. */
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

/** One question to the leader, and the reads that its answer lets go. */
interface Round {
  readonly context: ByteString;
  readonly invocations: Invocation[];
  /** The log index to have applied before reading; -1: not known yet. */
  index: number;
  readonly begunNs: number;
  sentNs: number;
}

/**
 * Linearizable reads (Raft thesis 6.4; etcd: linearizableReadLoop): the leader tells its commit index once a quorum has confirmed
 * that it still leads, and the read is served here when that much is applied. One question is open at a time; reads that come
 * meanwhile share the next one.
 */
export class ReadQueue {
  private readonly node: RawNode;
  private round: Round | null = null;
  private waiting: Invocation[] = [];
  private rounds = 0;
  /** When the last question that a quorum has answered was begun. */
  confirmedNs = -Infinity;

  constructor(node: RawNode) {
    this.node = node;
  }

  /** When the time of the read that has waited longest is over; Infinity if none waits. */
  get oldestDeadlineNs(): number {
    const asked = this.round?.invocations[0]?.deadlineNs ?? Infinity;
    return Math.min(asked, this.waiting[0]?.deadlineNs ?? Infinity);
  }

  add(invocation: Invocation, nowNs: number): void {
    this.waiting.push(invocation);
    if (this.round === null) this.begin(nowNs);
  }

  /** Asks whether this member still leads, if nobody else does: `confirmedNs`. */
  probe(nowNs: number): void {
    if (this.round === null) this.begin(nowNs);
  }

  private begin(nowNs: number): void {
    // Unique per member and round: a late answer to an earlier question must not pass for this one's.
    const context = fromText(`${this.node.id.toString(16)}.${nowNs.toString(16)}.${++this.rounds}`);
    this.round = { context, invocations: this.waiting, index: -1, begunNs: nowNs, sentNs: nowNs };
    this.waiting = [];
    this.query(context);
  }

  private query(context: ByteString): void {
    const { node } = this;
    const { voters, outgoing } = node.raft.config;
    const isAlone = node.role === 'leader' && voters.length === 1 && outgoing.length === 0;
    // Also who leads alone must ask: raft may know only later how much of the log is committed.
    if (isAlone && node.raft.settings.bugs.has('singleton-reads-early')) {
      this.onReadState({ context, index: node.commitIndex });
    } else node.readIndex(context);
  }

  onReadState({ context, index }: ReadState): void {
    if (this.round === null || this.round.context !== context) return;
    this.round.index = index;
    this.confirmedNs = this.round.begunNs;
  }

  /** Whether there are reads that may be served now. */
  isReady(appliedIndex: number): boolean {
    const { round } = this;
    return round !== null && round.index >= 0 && round.index <= appliedIndex;
  }

  /** The reads that `isReady` tells of. */
  takeReady(nowNs: number): readonly Invocation[] {
    const { invocations } = assertDefined(this.round, 'a question that was answered');
    this.round = null;
    if (this.waiting.length > 0) this.begin(nowNs);
    return invocations;
  }

  /** Asks again what may have been lost; returns the reads whose time is up. */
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

  /** Another member leads: the question that is open may never be answered. Returns who asked it. */
  onLeaderChanged(nowNs: number): readonly Invocation[] {
    const { round } = this;
    if (round === null || round.index >= 0) return [];
    this.round = null;
    if (this.waiting.length > 0) this.begin(nowNs);
    return round.invocations;
  }
}

// --- what only another member can answer

/** What the answer is for. */
type Purpose =
  /** A client's request that was passed on. */
  | { readonly kind: 'invocation'; readonly invocation: Invocation }
  /** The leader compares versions. */
  | { readonly kind: 'version'; readonly member: NodeId }
  /** The leader compares data. */
  | { readonly kind: 'hash'; readonly member: NodeId }
  /** Is it there? */
  | { readonly kind: 'probe'; readonly member: NodeId };

/** Questions to other members whose answers are awaited. */
export class PeerCalls {
  private readonly network: EtcdNetwork;
  private readonly open = new Map<Token, Purpose>();
  /** How many of them are clients' requests: the others are waited for without end. */
  private invocations = 0;
  private issued = 0;

  constructor(network: EtcdNetwork) {
    this.network = network;
  }

  call(to: NodeId, call: PeerCall, purpose: Purpose): void {
    const token = ++this.issued;
    this.open.set(token, purpose);
    if (purpose.kind === 'invocation') this.invocations++;
    this.network.callPeer(to, call, token);
  }

  /** What the answer that came is for; undefined for an answer to nothing. */
  take(token: Token): Purpose | undefined {
    const purpose = this.open.get(token);
    this.open.delete(token);
    if (purpose?.kind === 'invocation') this.invocations--;
    return purpose;
  }

  /** Removes and returns what was passed on for clients whose time is over. */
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

// --- which members can be reached, and why a request ran out of time

interface Link {
  heardNs: number;
  probedNs: number;
  /** Heard from regularly since then. */
  activeSinceNs: number;
}

const nobody: readonly NodeId[] = [];

/** Since when this member has been hearing from each of the others (etcd: rafthttp's ActiveSince). */
export class PeerLinks {
  private readonly links = new Map<NodeId, Link>();
  private readonly silenceNs: number;
  /** The peers that were asked about last, and before when none of them is due. */
  private asked: readonly { readonly id: NodeId }[] = [];
  private quietUntilNs = -Infinity;

  /** A peer that is not heard from for `silenceNs` counts as disconnected. */
  constructor(silenceNs: number) {
    this.silenceNs = silenceNs;
  }

  heard(from: NodeId, nowNs: number): void {
    const link = this.links.get(from);
    if (link === undefined) this.links.set(from, { heardNs: nowNs, probedNs: nowNs, activeSinceNs: nowNs });
    else {
      if (nowNs - link.heardNs > this.silenceNs) link.activeSinceNs = nowNs;
      link.heardNs = nowNs;
    }
  }

  /** Whether the peer has been heard from without a longer pause from then until now. */
  connectedSince(peer: NodeId, sinceNs: number, nowNs: number): boolean {
    const link = this.links.get(peer);
    return link !== undefined && link.activeSinceNs <= sinceNs && nowNs - link.heardNs <= this.silenceNs;
  }

  /**
   * Those of these peers that it is time to ask whether they are there: followers tell each other nothing by themselves. Called at
   * every tick; as what is heard only puts a peer's time off, nobody is looked at before the time that was earliest at the last look.
   */
  due(peers: readonly { readonly id: NodeId }[], own: NodeId, nowNs: number): readonly NodeId[] {
    if (peers === this.asked && nowNs < this.quietUntilNs) return nobody;
    this.asked = peers;
    this.quietUntilNs = Infinity;
    const due: NodeId[] = [];
    for (const { id } of peers) if (id !== own && this.probes(id, nowNs)) due.push(id);
    return due;
  }

  private probes(peer: NodeId, nowNs: number): boolean {
    let link = this.links.get(peer);
    if (link === undefined) {
      link = { heardNs: -Infinity, probedNs: -Infinity, activeSinceNs: Infinity };
      this.links.set(peer, link);
    }
    const intervalNs = linkProbeIntervalMs * nsPerMs;
    const dueNs = Math.max(link.heardNs, link.probedNs) + intervalNs;
    const isDue = nowNs >= dueNs;
    if (isDue) link.probedNs = nowNs;
    this.quietUntilNs = Math.min(this.quietUntilNs, isDue ? nowNs + intervalNs : dueNs);
    return isDue;
  }

  isActive(peer: NodeId, nowNs: number): boolean {
    const link = this.links.get(peer);
    return link !== undefined && nowNs - link.heardNs <= this.silenceNs;
  }

  forget(peer: NodeId): void {
    this.links.delete(peer);
  }
}

/**
 * Why a request ran out of time, as far as this member can tell (etcd: parseProposeCtxErr): the leader it was meant for failed, or
 * the connection to it, or to a quorum, was not there all the time.
 */
export function timeoutOf(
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
