/**
 * The log of every request that a member received, with its response. It has the requests of clients, of
 * programs and of the simulator itself. Unlike a call in the history, an exchange is one attempt on one
 * member.
 */
import { outcomeOf } from '../../../../../core/api/errors.ts';
import type { RequestOp, ResponseOp } from '../../../../../core/api/kv.ts';
import {
  type ClientRequest,
  type ClientResponse,
  isAuthRequest,
  isRequestOp,
} from '../../../../../core/api/rpcs.ts';
import type { WatchCreateRequest, WatchResponse } from '../../../../../core/api/watch.ts';
import type { ByteString } from '../../../../../core/base/bytes.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import type { StructuredMessage } from '../../../../base/message.ts';
import { revisionOf } from '../history/etcd_history.ts';

/** A unary request, or the creation of a watch. */
export type ApiRequest = ClientRequest | { readonly kind: 'watch'; readonly watch: WatchCreateRequest };
/** The response to an `ApiRequest`. */
export type ApiResponse = ClientResponse | { readonly kind: 'watch'; readonly watch: WatchResponse };

/** The receiver and the sender of a request. */
export interface Route {
  readonly member: number;
  /** Upstream needs none, because a member catches up after a start before it serves. */
  readonly incarnation?: number;
  readonly token: string | undefined;
  /** The id of the call in the history. 0 is the simulator itself, and a watch has none. */
  readonly operation?: number | undefined;
  /** When the member may give up, because the caller has. It is 0 if the simulator would not see that. */
  readonly deadlineNs?: number;
}

/** The voters from the point of view of one member. */
export interface Connectivity {
  readonly isLeader: boolean;
  readonly voters: number;
  /** The voters, including itself, to which it has certainly been connected for etcd's health interval. */
  readonly connected: number;
}

/** The disturbances that the simulator has seen (cluster/calm.ts). */
export interface Calm {
  /** Whether a fault may have lost a message or broken a connection. */
  readonly hasHadFault: boolean;
  /** The time after a disturbance until a member is calm. */
  readonly settleNs: number;
  /** Returns the time of a member's last disturbance. */
  disturbedNs(member: number): number;
  /** Returns the time at which a member last started, or installed a snapshot. */
  reloadedNs(member: number): number;
  /** Returns the time at which any member last changed its role, its term or its leader. */
  rolesChangedNs(): number;
  /** Returns the time since which all members have been calm. It is in the future while one is not. */
  allCalmSinceNs(): number;
  connectivity(member: number): Connectivity;
}

/** The deadlines of a calm member. */
export interface ResponseTiming {
  readonly roundMs: number;
  /** For a response. */
  readonly responseMs: number;
  /** For the next step of a watcher that is behind. Infinity if watchers may starve each other. */
  readonly watchSyncMs: number;
  /** The most revisions that such a step covers. */
  readonly watchBatchRevisions: number;
  /** Whether the watches of a stream have so few slots for responses that they block each other. */
  readonly hasFewWatchSlots: boolean;
  /** The interval of progress notifications. */
  readonly notificationMs: number;
}

/** A response that a member owes on a watch stream. It lapses at the member's next disturbance. */
export interface Obligation {
  readonly member: number;
  readonly sinceNs: number;
  dueNs: number;
  readonly onOverdue: (withinMs: number) => void;
}

/** A period in which a calm member has left a request without a response. */
export interface Overdue {
  /** Since when the member has been calm. */
  readonly calmNs: number;
  /** The deadline, unless the request waits for other work. */
  readonly dueNs: number;
  /** The last time at which the member was seen to be calm, and the caller still waited. */
  readonly untilNs: number;
}

/** A change of a key that a response has acknowledged. */
export interface KeyChange {
  readonly key: ByteString;
  /** The watch filter that drops its event. */
  readonly filter: 'NOPUT' | 'NODELETE';
}

/** A request and its response. `start`, `end`, `fresh` and `since` count the log's events. */
export interface Exchange {
  readonly route: Route;
  readonly request: ApiRequest;
  /** Undefined without a response. Null if the member has certainly not received the request. */
  response: ApiResponse | null | undefined;
  readonly callNs: number;
  returnNs: number;
  readonly start: number;
  end: number;
  /** The member has applied every change that was acknowledged before this. */
  readonly fresh: number;
  /** The same for the state that the response is from, which may be a later one or the leader's. */
  since: number;
  /** Whether that state is at least as new as the member's own. */
  isLocal: boolean;
  /** The member's last disturbance before the response. */
  disturbedNs: number;
  /** The last time before the response at which the member lost what it had only in memory. */
  reloadedNs: number;
  /** Whether the member was calm from the request to the response. */
  isCalm: boolean;
  /** At the response to a request about members. */
  connectivity?: Connectivity;
  overdue?: Overdue;
}

/** A violation that `WatchStream` has found. */
export interface StreamProblem {
  readonly subject: 'streams' | 'responses';
  readonly description: StructuredMessage;
  readonly atNs: number;
}

/** The time that a request ahead of another one, or a batch of a compaction, can take: a few syncs. */
export const queuedRequestMs = 20;

/** The exchanges of one run. */
export class ExchangeLog {
  /** In the order of the requests. */
  readonly all: Exchange[] = [];
  readonly streamProblems: StreamProblem[] = [];
  readonly clock: { readonly nowNs: number };
  readonly timing: ResponseTiming;
  /** The cluster sets it. */
  calm: Calm = {
    hasHadFault: true,
    settleNs: 0,
    disturbedNs: () => Infinity,
    reloadedNs: () => Infinity,
    rolesChangedNs: () => Infinity,
    allCalmSinceNs: () => Infinity,
    connectivity: () => ({ isLeader: false, voters: 0, connected: 0 }),
  };
  /** The responses that are owed. Delete one when it arrives. */
  readonly obligations = new Set<Obligation>();
  readonly changeListeners = new Set<(change: KeyChange, revision: number) => void>();
  /** Called with each exchange that succeeds. */
  onSuccess: (exchange: Exchange) => void = () => undefined;
  /** The highest revision in a response. */
  revision = 0;
  private readonly roster: { readonly voters: readonly number[] };
  /** By member: the latest request that it has applied and acknowledged. */
  private readonly applied: Exchange[] = [];
  /** The number of requests and responses so far. */
  events = 0;
  /** The deadline of each request whose response is owed. */
  private readonly owed = new Map<Exchange, number>();
  /** When the leader has worked off the last backlog that a connection delivered. */
  private backlogEndNs = 0;
  /** The leadership transfers that were not rejected. The leader drops proposals during one. */
  private transfers: Exchange[] = [];

  constructor(clock: ExchangeLog['clock'], roster: ExchangeLog['roster'], timing: ResponseTiming) {
    this.clock = clock;
    this.roster = roster;
    this.timing = timing;
  }

  /** Returns the last disturbance of a member, apart from the transfer that `own` requests. */
  disturbedNs(member: number, own?: Exchange): number {
    const last = this.transfers.findLast((each) => each !== own);
    const transferEndNs =
      last === undefined ? 0 : Math.min(last.returnNs, last.callNs + 2 * this.timing.roundMs * nsPerMs);
    return Math.max(this.calm.disturbedNs(member), transferEndNs);
  }

  /** Whether a member has been calm since a time. */
  isCalm(member: number, sinceNs: number): boolean {
    return this.disturbedNs(member) + this.calm.settleNs <= sinceNs;
  }

  /** Returns the deadline of a response that takes `withinMs` after the work that is ahead of it. */
  private deadlineNs(withinMs: number): number {
    const startNs = Math.max(this.clock.nowNs, this.backlogEndNs);
    return startNs + (withinMs + this.owed.size * queuedRequestMs) * nsPerMs;
  }

  /** Requires a response within `withinMs`, if the member is calm until then. */
  require(member: number, withinMs: number, onOverdue: Obligation['onOverdue']): Obligation {
    const obligation = { member, sinceNs: this.clock.nowNs, dueNs: this.deadlineNs(withinMs), onOverdue };
    this.obligations.add(obligation);
    return obligation;
  }

  /** Extends the deadlines for the log entries that a connection has delivered at once. */
  onBacklog(entries: number): void {
    const workNs = entries * queuedRequestMs * nsPerMs;
    this.backlogEndNs = Math.max(this.backlogEndNs, this.clock.nowNs) + workNs;
    for (const obligation of this.obligations) obligation.dueNs += workNs;
    for (const [exchange, dueNs] of this.owed) this.owed.set(exchange, dueNs + workNs);
  }

  /** Records the responses that are overdue although their member has stayed calm. */
  reportOverdue(): void {
    const { nowNs } = this.clock;
    for (const obligation of this.obligations) {
      const { member, sinceNs, dueNs, onOverdue } = obligation;
      if (dueNs > nowNs) continue;
      this.obligations.delete(obligation);
      if (this.isCalm(member, sinceNs)) onOverdue(Math.round((dueNs - sinceNs) / nsPerMs));
    }
    for (const [exchange, dueNs] of this.owed) {
      if (dueNs > nowNs) continue;
      const untilNs = Math.min(nowNs, exchange.route.deadlineNs ?? Infinity);
      const calmNs = this.calmSinceNs(exchange);
      // Without a fault, a member that is settling only delays a request. A new leader drops a membership
      // change, though.
      const isKept = !this.calm.hasHadFault && !changesRoles(exchange.request);
      const isOwed = dueNs <= untilNs && calmNs <= exchange.callNs + (isKept ? this.calm.settleNs - 1 : 0);
      if (isOwed) exchange.overdue = { calmNs, dueNs, untilNs };
      if (!isOwed || untilNs < nowNs) this.owed.delete(exchange);
    }
  }

  /**
   * Returns the time since which the members that a request needs have been calm. A leadership transfer may
   * need any voter. One that works starts an election, which ends the calm.
   */
  private calmSinceNs(exchange: Exchange): number {
    const { calm, roster } = this;
    const { member } = exchange.route;
    const others = exchange.request.kind === 'move_leader' ? roster.voters : [];
    // The roster lacks upstream's voters that have no machine.
    if (others.length > 0 && others.length < calm.connectivity(member).voters) return Infinity;
    return Math.max(...[member, ...others].map((each) => this.disturbedNs(each, exchange))) + calm.settleNs;
  }

  /** Saves memory, like `CallHistory.shareWith`. */
  shareWith(further: ExchangeLog): void {
    for (const [at, { end }] of this.all.entries())
      if (end < Infinity) this.all[at] = further.all[at] as Exchange;
  }

  begin(route: Route, request: ApiRequest): Exchange {
    const last = this.applied[route.member];
    const fresh = last !== undefined && isSameProcess(last.route, route) ? last.start : 0;
    const exchange: Exchange = {
      route,
      request,
      response: undefined,
      callNs: this.clock.nowNs,
      returnNs: Infinity,
      start: ++this.events,
      end: Infinity,
      fresh,
      // Any voter may believe that it leads.
      since: isForwarded(request)
        ? Math.min(fresh, ...this.roster.voters.map((voter) => this.applied[voter]?.start ?? 0))
        : fresh,
      isLocal: !isForwarded(request),
      disturbedNs: Infinity,
      reloadedNs: Infinity,
      isCalm: false,
    };
    this.all.push(exchange);
    if (request.kind === 'move_leader') this.transfers.push(exchange);
    // A renewal of an expired lease waits for its revocation.
    const { responseMs, roundMs } = this.timing;
    const withinMs = responseMs + (request.kind === 'lease_keep_alive' ? roundMs : 0);
    this.owed.set(exchange, this.deadlineNs(withinMs));
    return exchange;
  }

  /**
   * Whether the leader that has committed a member's last acknowledged change still leads. It applies what it
   * has committed before it considers a promotion.
   */
  private hasKeptLeader({ fresh }: Exchange): boolean {
    return this.calm.rolesChangedNs() < (this.all.findLast(({ start }) => start === fresh)?.callNs ?? 0);
  }

  /** Stops requiring the response to a request. */
  release(exchange: Exchange): void {
    this.owed.delete(exchange);
  }

  complete(exchange: Exchange, response: ApiResponse | null): void {
    const { request, route, start } = exchange;
    exchange.response = response;
    exchange.returnNs = this.clock.nowNs;
    exchange.end = ++this.events;
    this.release(exchange);
    exchange.disturbedNs = this.disturbedNs(route.member, exchange);
    exchange.reloadedNs = this.calm.reloadedNs(route.member);
    if (request.kind === 'member_promote' && this.hasKeptLeader(exchange))
      [exchange.since, exchange.isLocal] = [exchange.fresh, true];
    exchange.isCalm = exchange.disturbedNs + this.calm.settleNs <= exchange.callNs;
    if (request.kind === 'move_leader' && !mayTakeEffect(exchange))
      this.transfers = this.transfers.filter((each) => each !== exchange);
    if (changesRoles(request)) exchange.connectivity = this.calm.connectivity(route.member);
    if (response === null || response.kind === 'error') return;
    this.onSuccess(exchange);
    const revision = revisionIn(exchange) ?? 0;
    this.revision = Math.max(this.revision, revision);
    if (this.changeListeners.size > 0)
      for (const change of changesOf(request, response))
        for (const listener of this.changeListeners) listener(change, revision);
    if (isForwarded(request)) {
      if (exchange.isCalm) exchange.since = start;
    } else if (isLogged(request)) {
      exchange.since = start;
      if (start > (this.applied[route.member]?.start ?? 0)) this.applied[route.member] = exchange;
    } else if (request.kind === 'member_list' && request.member_list.linearizable === true)
      exchange.since = start;
  }
}

const changesRoles = ({ kind }: ApiRequest): boolean =>
  kind === 'move_leader' || (kind.startsWith('member_') && kind !== 'member_list');

/** Returns the revision in the header of a successful unary response. */
export function revisionIn({ response }: Exchange): number | undefined {
  return response && response.kind !== 'error' && response.kind !== 'watch'
    ? revisionOf(response)
    : undefined;
}

/** Returns the changes of keys that a response shows. A deleted range does not name its keys by default. */
function changesOf(request: ApiRequest, response: ApiResponse | ResponseOp | undefined): KeyChange[] {
  if (request.kind === 'put') return [{ key: request.put.key, filter: 'NOPUT' }];
  if (request.kind === 'delete_range' && response?.kind === 'delete_range') {
    const { deleted, prev_kvs } = response.delete_range;
    const pairs = deleted > 0 && !request.delete_range.range_end ? [request.delete_range] : prev_kvs;
    return pairs.map(({ key }) => ({ key, filter: 'NODELETE' }));
  }
  if (request.kind !== 'txn' || response?.kind !== 'txn') return [];
  const { succeeded, responses } = response.txn;
  const branch = succeeded ? request.txn.success : request.txn.failure;
  return branch.flatMap((op, at) => changesOf(op, responses[at]));
}

/** Whether nothing has disturbed the member of `at` from the request of `first` to the response of `at`. */
export function isUndisturbed(first: Exchange, at: Exchange): boolean {
  return at.isCalm && at.disturbedNs < first.callNs;
}

/** Whether one process received both requests. */
export function isSameProcess(a: Route, b: Route): boolean {
  return a.member === b.member && a.incarnation === b.incarnation;
}

/** Whether there is a response, and it is no error. */
export function hasSucceeded({ response }: Exchange): boolean {
  return response !== undefined && response !== null && response.kind !== 'error';
}

/** Whether the request has taken effect, or may do so at any later time. */
export function mayTakeEffect({ response }: Exchange): boolean {
  return response !== null && (response?.kind !== 'error' || outcomeOf(response) === 'unknown');
}

/** Whether a follower passes the request on to the leader, and returns the leader's response. */
export function isForwarded({ kind }: ApiRequest): boolean {
  return kind === 'lease_time_to_live' || kind === 'lease_keep_alive' || kind === 'member_promote';
}

const storeChanges: ReadonlySet<string> = new Set([
  'put',
  'delete_range',
  'compact',
  'lease_grant',
  'lease_revoke',
]);
const otherEntries: ReadonlySet<string> = new Set([
  'alarm',
  'authenticate',
  'member_add',
  'member_remove',
  'member_update',
]);

/** Whether the request can change keys, leases or the compacted revision. */
export function changesStore(request: ApiRequest): boolean {
  return request.kind === 'txn' ? operationsOf(request).some(changesStore) : storeChanges.has(request.kind);
}

/** Whether the member responds only after it has applied the request's entry. */
export function isLogged(request: ApiRequest): boolean {
  return (
    changesStore(request) ||
    otherEntries.has(request.kind) ||
    (isAuthRequest(request) && request.kind !== 'auth_status')
  );
}

/** Returns the ranges, puts and deletes of a request, from all branches. */
export function operationsOf(request: ApiRequest): RequestOp[] {
  if (request.kind === 'txn') return [...request.txn.success, ...request.txn.failure].flatMap(operationsOf);
  return isRequestOp(request) ? [request] : [];
}
