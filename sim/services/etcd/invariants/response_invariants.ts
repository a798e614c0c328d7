/**
 * Checks responses that the history checkers cannot verify. For example, a member that rejects every request
 * never returns wrong data, and a member's status cannot be compared with any other response. So each
 * response is compared with the member's actual state at the moment it is sent:
 *
 *     n2 is a voter, but returns "rpc not supported for learner"    violation: the rejection is unjustified
 *     n2 is a learner, but accepts a put                            violation: it must reject the request
 *     n2's backend has leases 7 and 9, but it lists only 7          violation: the response is inaccurate
 *
 * ../checkers/api checks all responses from outside. The checks here are those that the member's memory makes
 * stricter.
 *
 * Clients have a similar gap: the history is always valid if a client gives up at once or reports every
 * outcome as unknown. So `Attempts` checks a client's behaviour against what it sent and received.
 */
import { type ErrorResponse, errors, grpcCodes, outcomeOf } from '../../../../core/api/errors.ts';
import type { AlarmMember, AlarmRequest, StatusResponse } from '../../../../core/api/maintenance.ts';
import type { ClientRequest, ClientResponse } from '../../../../core/api/rpcs.ts';
import { type ByteString, compareStrings, fromText, toText } from '../../../../core/base/bytes.ts';
import type { RequestId } from '../../../../core/base/ids.ts';
import type { KeeperState, Outcome } from '../../../../core/client/api.ts';
import {
  clientAttemptsMax,
  clientRetryMs,
  healthIntervalMs,
  learnerReadyPercent,
  linkSilenceMs,
  nsPerMs,
  nsPerSecond,
  v2TreeBytesMax,
} from '../../../../core/limits.ts';
import type { Clock, Random } from '../../../../core/ports.ts';
import type { MemberConfig } from '../../../../core/server/config.ts';
import type { Member } from '../../../../core/server/member.ts';
import type { PeerResponse } from '../../../../core/server/ports.ts';
import type { ClusterMember, MemberState } from '../../../../core/server/state.ts';
import type { AuthResult } from '../../../../core/store/auth/errors.ts';
import { type AuthInfo, SimpleTokens, type TokenGrant } from '../../../../core/store/auth/tokens.ts';
import { growthBytes } from '../checkers/api/alarms.ts';
import { apiGuarantees, missingRejection, unjustifiedRejection } from '../checkers/api/check.ts';
import { writesTwice } from '../checkers/history/txn_writes.ts';
import { storedLeases, type TokenHolder } from './backend_invariants.ts';
import {
  msg,
  type MessageField,
  type PendingMessage,
  type StructuredMessage,
} from '../../../base/message.ts';
import type { Property } from '../../../trace/violation.ts';
import { about } from '../../../trace/subject.ts';

export const responseGuarantees = {
  justifiedRejections: apiGuarantees.rejections,
  ownState: apiGuarantees.headers,
  attempts: {
    id: 'client/safe-retries',
    guarantee:
      'Until its timeout, a client retries on another member exactly when that is safe. It reports an outcome as unknown exactly when a write may have taken effect (etcd: clientv3, retry.go).',
  },
} as const satisfies Record<string, Property>;

type ResponseInvariant = keyof typeof responseGuarantees;
/** Describes how a client mishandled one call. */
export type CallProblem = PendingMessage<'client' | 'operation'>;

type ReportViolation = (
  invariant: ResponseInvariant,
  description: StructuredMessage,
  members: readonly number[],
) => void;

/** A member's state at the time of a response. */
export interface ResponseContext {
  readonly member: Member;
  readonly state: MemberState;
  readonly config: MemberConfig;
  /** The time since the request arrived, or Infinity if the member's clock is inaccurate. */
  readonly waitedNs: number;
  readonly isRemoved: boolean;
  /** When the member last heard from each peer. Null if the member's clock is inaccurate. */
  readonly peerActivity: PeerActivity | null;
  /** Returns how long all members have been calm. It is zero or negative if one is not. */
  readonly calmForNs: () => number;
}

/**
 * Tracks when a member last received anything from each peer, to check the member's own view of which peers
 * are active. A peer that recently sent a Raft message is certainly active (`isActive`). A peer that sent
 * nothing at all is certainly inactive (`isSilent`). If a peer sent only other calls or responses, the member
 * may decide either way.
 */
export class PeerActivity {
  private readonly clock: Pick<Clock, 'nowNs'>;
  private readonly anyNs: number[] = [];
  private readonly messageNs: number[] = [];
  /** By peer: since when raft messages have arrived without a long gap. */
  private readonly steadyNs: number[] = [];

  constructor(clock: Pick<Clock, 'nowNs'>) {
    this.clock = clock;
  }

  onReceived(peer: number, isMessage = false): void {
    const nowNs = (this.anyNs[peer] = this.clock.nowNs());
    if (!isMessage) return;
    if (!this.isRecent(this.messageNs[peer])) this.steadyNs[peer] = nowNs;
    this.messageNs[peer] = nowNs;
  }

  isSilent(peer: number): boolean {
    return !this.isRecent(this.anyNs[peer]);
  }

  /** Whether the peer is active now and has been for at least `forNs`. */
  isActive(peer: number, forNs = 0): boolean {
    return (
      this.isRecent(this.messageNs[peer]) && (this.steadyNs[peer] ?? Infinity) <= this.clock.nowNs() - forNs
    );
  }

  private isRecent(atNs = -Infinity): boolean {
    return this.clock.nowNs() - atNs <= linkSilenceMs * nsPerMs;
  }
}

type Reason = (at: ResponseContext, request: ClientRequest) => boolean;

const isLate: Reason = ({ config, waitedNs }, { kind }) =>
  // A timeout is always justified for a learner promotion, which times out as soon as the leader is
  // unreachable.
  kind === 'member_promote' || waitedNs >= config.requestTimeoutMs * nsPerMs;

/** For each error, the condition that justifies it. */
const reasons = new Map<ErrorResponse, Reason>([
  [
    errors.notSupportedForLearner,
    ({ state, config }, request) => {
      const mayBeOld = request.kind === 'status' || (request.kind === 'range' && request.range.serializable);
      return state.membership.get(config.id)?.isLearner === true && mayBeOld !== true;
    },
  ],
  [errors.notCapable, ({ state }) => state.membership.version === null],
  [errors.corrupt, ({ state }) => state.alarms.has('CORRUPT')],
  [
    errors.noSpace,
    ({ state, config }, request) => {
      const growth = growthBytes(request);
      const isFull = state.alarms.has('NOSPACE') || state.backend.sizeBytes + growth >= config.quotaBytes;
      return growth > 0 && isFull;
    },
  ],
  [
    errors.tooManyRequests,
    ({ member, config }) => member.commitIndex - member.appliedIndex > config.unappliedEntriesMax,
  ],
  // For a promotion, the error may have been forwarded from another member.
  [errors.notLeader, ({ member }, { kind }) => kind !== 'move_leader' || member.role !== 'leader'],
  [errors.noLeader, ({ member }) => member.leader === 0],
  [errors.stopped, ({ member, isRemoved }) => member.isStopping || isRemoved],
  [errors.timeout, isLate],
  [errors.timeoutLeaderFailure, isLate],
  [errors.timeoutConnectionLost, (at, request) => isLate(at, request) && !allVotersActive(at, at.waitedNs)],
  [errors.duplicateKey, (_, request) => request.kind === 'txn' && writesTwice([request])],
  [errors.memberNotEnoughStarted, (at, request) => mayBeForwarded(at, request) || costsQuorum(at, request)],
  // "Unhealthy cluster" is justified only during or shortly after a fault, because members probe each link
  // within about a second after the fault ends.
  [
    errors.unhealthy,
    (at) =>
      at.calmForNs() < (healthIntervalMs + 500) * nsPerMs && !allVotersActive(at, healthIntervalMs * nsPerMs),
  ],
  [errors.learnerNotReady, (at, request) => mayBeForwarded(at, request) || promotesLaggard(at, request)],
  [
    errors.tooManyLearners,
    (at) => at.state.membership.list().filter((m) => m.isLearner).length >= at.config.learnersMax,
  ],
  [errors.memberNotFound, (at, request) => mayBeForwarded(at, request) || namedBy(at, request) === undefined],
  [
    errors.memberNotLearner,
    (at, request) => mayBeForwarded(at, request) || namedBy(at, request)?.isLearner === false,
  ],
  [
    errors.badLeaderTransferee,
    ({ state }, request) =>
      request.kind === 'move_leader' && memberOf(state, request.move_leader.targetID)?.isLearner !== false,
  ],
]);

/**
 * Returns the error with which the member must reject this request now, or null if it may accept it. The
 * member may also reject the request with a different error, if that error is justified. `isSigned` is true
 * if the request carries a client's auth token.
 */
export function requiredRejection(
  at: ResponseContext,
  request: ClientRequest,
  isSigned: boolean,
): ErrorResponse | null {
  const holds = (refusal: ErrorResponse): boolean => reasons.get(refusal)?.(at, request) === true;
  const { alarms, auth } = at.state;
  // The rejections below must be immediate only without auth. A request with a token may first wait for the
  // log entry that issued the token, even if auth appears to be off. Also, if the NOSPACE alarm is already
  // raised, the member rejects the request only when it applies the request's entry.
  const isAtOnce = !auth.enabled && !isSigned;
  if (isAtOnce && !alarms.has('NOSPACE') && holds(errors.noSpace)) return errors.noSpace;
  if (isAtOnce && at.config.strictReconfiguration && costsQuorum(at, request))
    return errors.memberNotEnoughStarted;
  if (isAtOnce && at.config.strictReconfiguration && lacksPeers(at, request)) return errors.unhealthy;
  if (isAtOnce && promotesLaggard(at, request)) return errors.learnerNotReady;
  return alwaysDue.find(holds) ?? null;
}

const alwaysDue = [errors.notCapable, errors.notSupportedForLearner, errors.duplicateKey];

/**
 * Returns the error with which an active alarm forces the member to reject this request, or null. A member
 * responds to a write when it applies it, so the alarms at the time of the response apply. As in etcd 3.4,
 * puts in nested txns are not inspected.
 */
function rejectionByAlarm(
  { state: { alarms } }: ResponseContext,
  request: ClientRequest,
): ErrorResponse | null {
  if (alarms.count === 0) return null;
  const done = request.kind === 'txn' ? [...request.txn.success, ...request.txn.failure] : [request];
  const grows = done.some(({ kind }) => kind === 'put' || kind === 'lease_grant');
  const removes = done.some(({ kind }) => kind === 'delete_range' || kind === 'lease_revoke');
  const isRaised = (type: AlarmMember['alarm']): boolean =>
    alarms.list('NONE').some(({ alarm }) => alarm === type);
  if ((grows || removes) && isRaised('CORRUPT')) return errors.corrupt;
  return grows && isRaised('NOSPACE') ? errors.noSpace : null;
}

/** Whether the response may have been forwarded from the leader, where it was already checked. */
function mayBeForwarded({ waitedNs }: ResponseContext, { kind }: ClientRequest): boolean {
  return kind === 'member_promote' && waitedNs > 0;
}

function namedBy({ state }: ResponseContext, request: ClientRequest): ClusterMember | undefined {
  if (request.kind === 'member_remove') return memberOf(state, request.member_remove.ID);
  if (request.kind === 'member_update') return memberOf(state, request.member_update.ID);
  return request.kind === 'member_promote' ? memberOf(state, request.member_promote.ID) : undefined;
}

/** Whether the member is the leader and all other voters have been active for `forNs`. */
function allVotersActive({ member, config, peerActivity }: ResponseContext, forNs: number): boolean {
  const voters = member.role === 'leader' ? member.configuration?.voters : undefined;
  return voters?.every((id) => id === config.id || peerActivity?.isActive(id, forNs) === true) === true;
}

/**
 * Whether this membership change would leave too few started voters for a quorum. A voter counts as started
 * once it has published its name. A one-member cluster may always grow.
 */
function costsQuorum({ member, state }: ResponseContext, request: ClientRequest): boolean {
  if (request.kind !== 'member_add' && request.kind !== 'member_remove' && request.kind !== 'member_promote')
    return false;
  const voters = state.membership.list().filter(({ isLearner }) => !isLearner);
  const started = voters.filter(({ name }) => name !== '');
  if (request.kind === 'member_promote')
    return member.role === 'leader' && 2 * (started.length + 1) <= voters.length + 1;
  if (request.kind === 'member_add') {
    const isAlone = voters.length === 1 && started.length === 1;
    return request.member_add.isLearner !== true && !isAlone && 2 * started.length <= voters.length + 1;
  }
  const leaving = memberOf(state, request.member_remove.ID);
  const staying = started.filter((each) => each !== leaving);
  return leaving?.isLearner === false && 2 * staying.length <= voters.length - 1;
}

/**
 * Whether the member must reject a membership change because too few voters are reachable. That is so in two
 * cases:
 *
 * - The request adds a member to several voters, and the active ones are no quorum with one voter more.
 * - The request removes an active voter, and the remaining active voters would not be a quorum.
 */
function lacksPeers({ state, config, peerActivity }: ResponseContext, request: ClientRequest): boolean {
  if (peerActivity === null || (request.kind !== 'member_add' && request.kind !== 'member_remove'))
    return false;
  const voters = state.membership.list().filter(({ isLearner }) => !isLearner);
  const active = voters.filter(({ id }) => id === config.id || !peerActivity.isSilent(id));
  if (request.kind === 'member_add') return voters.length > 1 && 2 * active.length <= voters.length + 1;
  const leaving = memberOf(state, request.member_remove.ID);
  if (leaving?.isLearner !== false) return false;
  const runs = leaving.id === config.id || peerActivity.isActive(leaving.id);
  return runs && 2 * (active.length - 1) <= voters.length - 1;
}

/** Whether the request would make a leader promote a member that is too far behind. */
function promotesLaggard({ member, state, config }: ResponseContext, request: ClientRequest): boolean {
  if (request.kind !== 'member_promote' || member.role !== 'leader') return false;
  const learner = memberOf(state, request.member_promote.ID);
  const matchOf = (of: number): number => member.status()?.progress.find(({ id }) => id === of)?.match ?? 0;
  return learner !== undefined && 100 * matchOf(learner.id) < learnerReadyPercent * matchOf(config.id);
}

/**
 * A stand-in request for checking why a watch stream was rejected. Members reject this request and watches
 * for the same reasons.
 */
export const likeWatch = { kind: 'lease_leases', lease_leases: {} } as const;

function memberOf({ membership, ids }: MemberState, ID: bigint): ClusterMember | undefined {
  return membership.list().find(({ id }) => ids.foreign(id) === ID);
}

/**
 * A v2 write must not be rejected for its size or for lack of space if both the request and the v2 store are
 * below these sizes.
 */
const smallV2RequestBytes = 1000;
const smallV2TreeBytes = v2TreeBytesMax / 16;

export class ResponseInvariants {
  private readonly nameOf: (member: number) => string;
  private readonly report: ReportViolation;
  private readonly checkCounts: Record<ResponseInvariant, number>;

  constructor(
    nameOf: (member: number) => string,
    report: ReportViolation,
    checkCounts: Record<ResponseInvariant, number>,
  ) {
    this.nameOf = nameOf;
    this.report = report;
    this.checkCounts = checkCounts;
  }

  onResponse(at: ResponseContext, request: ClientRequest, response: ClientResponse): void {
    const { id } = at.config;
    if (response.kind === 'error') {
      const reason = reasons.get(response);
      if (reason !== undefined) this.onRefusal(id, request.kind, response.message, reason(at, request));
    } else if (response.kind === 'lease_leases') {
      const reported = response.lease_leases.leases.map(({ ID }) => `${ID}`);
      // Compare with the backend, because the response was built from the lessor's memory.
      const stored = storedLeases(at.state.backend).map((lease) => `${lease.id}`);
      this.compareReported(id, 'leases', listText(reported), listText(stored));
    } else if (response.kind === 'member_list') {
      const reported = response.member_list.members.map(({ ID, name, isLearner, peerURLs, clientURLs }) =>
        memberText(ID, toText(name), isLearner, [...peerURLs, ...clientURLs].map(toText)),
      );
      this.compareReported(id, 'members', listText(reported), listText(knownMembers(at.state)));
    } else if (response.kind === 'status') this.onStatus(at, response.status);
    else if (request.kind === 'alarm' && response.kind === 'alarm')
      this.onAlarm(at, request.alarm, response.alarm.alarms);
    else if (request.kind === 'move_leader')
      this.compareReported(
        id,
        'leader',
        `${request.move_leader.targetID}`,
        `${at.state.ids.foreign(at.member.leader)}`,
      );
    const due = response.kind === 'error' ? null : rejectionByAlarm(at, request);
    if (due !== null) this.onWronglyAccepted(id, request.kind, due);
  }

  private onAlarm(
    { state, config }: ResponseContext,
    { action = 'GET', alarm = 'NONE', memberID = 0n }: AlarmRequest,
    reported: readonly AlarmMember[],
  ): void {
    const format = (each: AlarmMember): string => `${each.alarm} of ${each.memberID}`;
    const held = state.alarms.list('NONE').map(format);
    const named = format({ alarm, memberID });
    if (action === 'GET' && alarm === 'NONE')
      this.compareReported(config.id, 'alarms', listText(reported.map(format)), listText(held));
    else if (
      (action === 'ACTIVATE' || action === 'DEACTIVATE') &&
      (alarm === 'NOSPACE' || alarm === 'CORRUPT')
    )
      this.compareReported(
        config.id,
        'alarm',
        action === 'ACTIVATE' ? named : 'none',
        listText(held.filter((each) => each === named)),
      );
  }

  private onStatus({ member, state, config }: ResponseContext, status: StatusResponse): void {
    const { raftTerm, raftIndex, raftAppliedIndex, leader, isLearner, errors: statusErrors } = status;
    const reported = [raftTerm, raftIndex, raftAppliedIndex, leader, isLearner, statusErrors.length];
    const held = [
      member.term,
      member.commitIndex,
      member.appliedIndex,
      member.leader === 0 ? 0 : state.ids.foreign(member.leader),
      state.membership.get(config.id)?.isLearner === true,
      state.alarms.list('NONE').length + Number(member.leader === 0),
    ];
    const what = msg(
      'status/raft-fields',
      'term, commit index, applied index, leader, learner flag and error count',
    );
    this.compareReported(config.id, what, reported.join(', '), held.join(', '));
    if (status.dbSizeInUse > status.dbSize)
      this.compareReported(
        config.id,
        msg('status/bytes-in-use', 'bytes in use'),
        `${status.dbSizeInUse}`,
        `${status.dbSize}`,
      );
  }

  /**
   * Checks how the member handled a learner promotion that another member forwarded to it. `response` is its
   * immediate response, or null if it accepted the request for processing.
   */
  onPromotion(at: ResponseContext, ID: bigint, response: PeerResponse | null): void {
    const request = { kind: 'member_promote', member_promote: { ID } } as const;
    if (response === null && promotesLaggard(at, request))
      this.onWronglyAccepted(at.config.id, request.kind, errors.learnerNotReady);
    else if (response?.kind === 'refused')
      this.onRefusal(at.config.id, request.kind, errors.notLeader.message, at.member.role !== 'leader');
    else if (response?.kind === 'member_promote' && 'kind' in response.result)
      this.onResponse(at, request, response.result);
  }

  /** Reports that the member accepted a request that it had to reject. */
  onWronglyAccepted(member: number, what: string, { message }: ErrorResponse): void {
    this.report('justifiedRejections', missingRejection(this.nameOf(member), what, message), [member]);
  }

  /** Called when the member closes a watch stream with this error message. */
  onStreamRefused(at: ResponseContext, message: string): void {
    for (const [refusal, reason] of reasons)
      if (refusal.message === message) this.onRefusal(at.config.id, 'watch', message, reason(at, likeWatch));
  }

  /**
   * Checks that a member did not reject a small v2 request as too large or for lack of space. `bytes` is the
   * size of the request's path and value.
   */
  onV2Refusal({ state, config }: ResponseContext, bytes: number, refusal: ErrorResponse): void {
    if (refusal !== errors.noSpace && refusal !== errors.requestTooLarge) return;
    const isSmall = bytes < smallV2RequestBytes && state.v2.treeBytes < smallV2TreeBytes;
    this.onRefusal(config.id, 'v2 request', refusal.message, !isSmall);
  }

  /**
   * Checks the handling of a watch progress request. The member may stay silent only if a watcher lags or
   * starts in the future, or if responses are queued.
   */
  onProgressRequest(
    { state: { watches, store, auth }, config }: ResponseContext,
    hasResponded: boolean,
  ): void {
    // Skip the check if the member responded. Also skip it if auth is enabled, because the request may be
    // waiting for the log entry that issued its token.
    if (hasResponded || auth.enabled) return;
    const lags = [...watches.watchers()].some(
      ({ state, startRevision }) => state !== 'synced' || startRevision > store.currentRevision,
    );
    const waits = [...watches.openStreams].some(({ hasResponses }) => hasResponses);
    this.checkCounts.justifiedRejections++;
    if (!lags && !waits)
      this.report(
        'justifiedRejections',
        msg(
          'etcd/missing-watch-progress',
          '{member} ignores a watch progress request, although no watcher lags',
          { member: this.nameOf(config.id) },
        ),
        [config.id],
      );
  }

  onRefusal(member: number, what: string, refusal: string, isNeeded: boolean): void {
    this.checkCounts.justifiedRejections++;
    if (!isNeeded)
      this.report('justifiedRejections', unjustifiedRejection(this.nameOf(member), what, refusal), [member]);
  }

  /** Reports the problem that `Attempts` found in a client's call, if any. */
  onCall(client: number, operation: number, problem: CallProblem | null): void {
    this.checkCounts.attempts++;
    if (problem !== null) this.report('attempts', problem({ client: this.nameOf(client), operation }), []);
  }

  compareReported(member: number, what: MessageField, reported: string, held: string): void {
    this.checkCounts.ownState++;
    if (reported === held) return;
    this.report(
      'ownState',
      msg('status/mismatch', '{member} reports its {subject} as {reported}, but actually has {actual}', {
        member: this.nameOf(member),
        subject: what,
        reported,
        actual: held,
      }),
      [member],
    );
  }
}

function listText(texts: readonly string[]): string {
  return texts.length === 0 ? 'none' : texts.toSorted(compareStrings).join(', ');
}

function memberText(id: bigint, name: string, isLearner: boolean, urls: readonly string[]): string {
  return `${id} (${[name, isLearner ? 'learner' : 'voter', ...urls].join(' ').trim()})`;
}

/** Formats the member list as it appears after a round trip through the API's byte strings. */
function knownMembers({ membership, ids }: MemberState): string[] {
  const asSent = (text: string): string => toText(fromText(text));
  return membership
    .list()
    .map(({ id, name, isLearner, peerUrls, clientUrls }) =>
      memberText(ids.foreign(id), asSent(name), isLearner, [...peerUrls, ...clientUrls].map(asSent)),
    );
}

// --- Checking how a client retries its calls

/** The read-only request kinds, listed here independently of the client's own list. */
const readKinds =
  /^(?:range|status|auth_status|hash|hash_kv|lease_time_to_live|lease_leases|\w+_get|\w+_list)$/;

/** The other kinds that clientv3 may send twice. */
const repeatableKinds = /^(?:lease_\w+|alarm|move_leader)$/;

function onlyReads(request: ClientRequest): boolean {
  if (request.kind !== 'txn') return readKinds.test(request.kind);
  return [...request.txn.success, ...request.txn.failure].every(({ kind }) => kind === 'range');
}

/**
 * Tracks the attempts (the first send and any retries) of one client call. `onSent`, `onRenewed` and
 * `onGivenUp` return a description of the client's misbehaviour, or null if it behaved correctly.
 */
export class Attempts {
  /** The attempt that is waiting for a response. */
  inFlight: RequestId | null = null;
  private readonly request: ClientRequest;
  private readonly callNs: number;
  private readonly timeoutNs: number;
  private readonly isFixed: boolean;
  /** Whether an earlier attempt may have taken effect. */
  private isOpen = false;
  private sent = 0;
  /** The time since which the client has been free to retry the call, or Infinity if it should not retry. */
  private idleNs = Infinity;

  /** `isFixed` is whether the call is pinned to one member. */
  constructor(request: ClientRequest, callNs: number, timeoutNs: number, isFixed: boolean) {
    this.request = request;
    this.callNs = callNs;
    this.timeoutNs = timeoutNs;
    this.isFixed = isFixed;
  }

  private get mayRepeat(): boolean {
    return !this.isOpen || onlyReads(this.request) || repeatableKinds.test(this.request.kind);
  }

  onSent(attempt: RequestId): CallProblem | null {
    this.isOpen ||= this.inFlight !== null;
    this.inFlight = attempt;
    this.sent++;
    this.idleNs = Infinity;
    return this.mayRepeat
      ? null
      : (context) =>
          msg(
            'client/unsafe-retry',
            '{client}, call {operation}: the client retried although an earlier attempt may have taken effect',
            context,
          );
  }

  /**
   * Records the response to the attempt in flight. A null `response` means that the connection was refused.
   */
  onResponse(response: ClientResponse | null, nowNs: number): void {
    this.inFlight = null;
    if (response !== null) {
      if (response.kind !== 'error') return;
      this.isOpen ||= outcomeOf(response) === 'unknown';
      const { kind } = this.request;
      if (response.code !== grpcCodes.UNAVAILABLE || this.sent >= clientAttemptsMax) return;
      if (!readKinds.test(kind) && kind !== 'lease_keep_alive') return;
    }
    if (!this.isFixed) this.idleNs = nowNs;
  }

  /** Checks that a lease's keep-alive loop set its deadline from the TTL in the renewal's response. */
  onRenewed(ttlSeconds: number, keeper: KeeperState): CallProblem | null {
    const isIgnored = keeper.kind === 'kept' && keeper.untilNs !== this.callNs + ttlSeconds * nsPerSecond;
    return isIgnored
      ? (context) =>
          about('etcd:renewalIgnored').msg(
            'client/renewal-ignored',
            "{client}, call {operation}: the client ignored the TTL in the renewal's response",
            context,
          )
      : null;
  }

  /**
   * Checks a call that ended without success: its status must be `unknown` exactly if it may have taken
   * effect, and the client must not have given up early. `blockedNs` is when the client last waited for an
   * auth token or a connection, which excuses a missing retry.
   */
  onGivenUp(status: Outcome['status'], nowNs: number, blockedNs: number): CallProblem | null {
    const isOpen = (this.isOpen || this.inFlight !== null) && !onlyReads(this.request);
    if (isOpen !== (status === 'unknown'))
      return isOpen
        ? (context) =>
            about('etcd:falseFailure').msg(
              'client/false-failure',
              '{client}, call {operation}: reported as failed, but it may have taken effect',
              context,
            )
        : (context) =>
            about('etcd:falseUnknown').msg(
              'client/false-unknown',
              '{client}, call {operation}: reported as unknown, but it cannot have taken effect',
              context,
            );
    if (this.idleNs === Infinity || blockedNs >= this.idleNs) return null;
    const isIdle = nowNs < this.callNs + this.timeoutNs || nowNs - this.idleNs > 2 * clientRetryMs * nsPerMs;
    return isIdle
      ? (context) =>
          about('etcd:gaveUpEarly').msg(
            'client/gave-up-early',
            '{client}, call {operation}: the client gave up although there was time to retry on another member',
            context,
          )
      : null;
  }
}

interface TokenHost {
  passwordOf(username: ByteString): ByteString | undefined;
  hasApplied(index: number): boolean;
  /**
   * Called for each token that is presented, with whether the member accepts it and whether it should have
   * expired.
   */
  onTokenPresented(isKnown: boolean, isOver: boolean): void;
}

/**
 * The auth tokens of a member's process, plus an independent record for checking them. According to that
 * record, a token is valid if this process issued it, it was last used within its TTL, and it was not
 * invalidated.
 */
export class TrackedTokens extends SimpleTokens {
  private readonly lastsNs: number;
  private readonly host: TokenHost;
  private readonly issued = new Map<ByteString, TokenHolder & { usedNs: number }>();

  constructor(random: Random, ttlSeconds: number, host: TokenHost) {
    super(random, ttlSeconds);
    this.lastsNs = ttlSeconds * nsPerSecond;
    this.host = host;
  }

  /** The holders of all tokens that have not been invalidated, including expired ones. */
  get holders(): TokenHolder[] {
    return [...this.issued.values()];
  }

  override assign(grant: TokenGrant): AuthResult<ByteString> {
    const result = super.assign(grant);
    const { username, nowNs: usedNs } = grant;
    if (this.enabled && result.kind !== 'refused')
      this.issued.set(result.value, {
        username,
        password: this.host.passwordOf(username),
        secret: grant.simpleToken,
        usedNs,
      });
    return result;
  }

  override info(token: ByteString, revision: number, nowNs: number): AuthInfo | null {
    const info = super.info(token, revision, nowNs);
    const record = this.issued.get(token);
    // Decide whether the token should be invalid. A token ends with the index of the log entry that issued
    // it. An unknown token counts as invalid only once the member has applied that entry.
    const isOver =
      record === undefined
        ? this.host.hasApplied(Number(/^[^.]+\.(\d{1,15})$/.exec(token)?.[1] ?? 0))
        : nowNs - record.usedNs >= this.lastsNs;
    this.host.onTokenPresented(info !== null, isOver);
    if (info !== null && record !== undefined) record.usedNs = nowNs;
    return info;
  }

  override invalidateUser(username: ByteString): void {
    super.invalidateUser(username);
    for (const [token, record] of this.issued) if (record.username === username) this.issued.delete(token);
  }

  override disable(): void {
    super.disable();
    this.issued.clear();
  }
}
