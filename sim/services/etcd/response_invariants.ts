/**
 * Answers that no history can judge. The checkers of histories ask whether what a client was told is true; a member that refuses everything
 * says nothing false, and what a member tells about itself no other answer contradicts. So these are held against the member, as they leave it:
 *
 *     n2 is a voter, and answers "rpc not supported for learner"        broken: refusals have a reason
 *     n2 is a learner, and takes a put                                  broken: the same, the other way round
 *     n2's backend has the leases 7 and 9, and it lists 7               broken: members tell what they hold
 *
 * A refusal that is not in the table here is not judged.
 *
 * Nor is a client wrong in any history if it gives up at once, or calls every outcome open. It is held against what it sent and heard (`Attempts`).
 */
import { type ErrorResponse, errors, grpcCodes, outcomeOf } from '../../../core/api/errors.ts';
import type { RequestOp } from '../../../core/api/kv.ts';
import type { AlarmMember, AlarmRequest, StatusResponse } from '../../../core/api/maintenance.ts';
import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import { type ByteString, compareStrings, fromText, toText } from '../../../core/base/bytes.ts';
import type { RequestId } from '../../../core/base/ids.ts';
import type { KeeperState, Outcome } from '../../../core/client/api.ts';
import {
  clientRetryMs,
  healthIntervalMs,
  learnerReadyPercent,
  linkSilenceMs,
  nsPerMs,
  nsPerSecond,
  v2TreeBytesMax,
} from '../../../core/limits.ts';
import type { Clock, Random } from '../../../core/ports.ts';
import type { MemberConfig } from '../../../core/server/config.ts';
import type { Member } from '../../../core/server/member.ts';
import type { PeerAnswer } from '../../../core/server/ports.ts';
import type { ClusterMember, MemberState } from '../../../core/server/state.ts';
import type { AuthAnswer } from '../../../core/store/auth/errors.ts';
import { type AuthInfo, SimpleTokens, type TokenGrant } from '../../../core/store/auth/tokens.ts';
import { inRange } from './checkers/history/etcd_history.ts';
import { storedLeases, type TokenHolder } from './backend_invariants.ts';
import { msg, type MessageField, type PendingMessage, type StructuredMessage } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';

export const answerGuarantees = {
  neededRefusals: {
    id: 'etcd/justified-rejections',
    guarantee:
      'A member refuses a request, a token or a message of its peers only for a reason that holds, and does not take what it must refuse (etcd API: errors).',
  },
  ownState: {
    id: 'etcd/accurate-status',
    guarantee:
      'The leases, the members and the status that a member tells are those that it has (etcd API: LeaseLeases, MemberList, Status).',
  },
  attempts: {
    id: 'client/safe-retries',
    guarantee:
      'While it has time a client goes on to another member wherever that can do no harm, and nowhere else; it calls an outcome open exactly if a write may have been taken (etcd: clientv3, retry.go).',
  },
} as const satisfies Record<string, Property>;

type AnswerInvariant = keyof typeof answerGuarantees;
/** A client's wrong handling of one call. */
export type CallProblem = PendingMessage<'client' | 'operation'>;

type Tell = (invariant: AnswerInvariant, description: StructuredMessage, members: readonly number[]) => void;

/** A member at the moment of its answer. */
export interface Answering {
  readonly member: Member;
  readonly state: MemberState;
  readonly config: MemberConfig;
  /** Since the request came; Infinity if the member can't tell the time. */
  readonly waitedNs: number;
  readonly isRemoved: boolean;
  /** Null if the member can't tell the time. */
  readonly hearing: Hearing | null;
  /** For how long nothing at all has gone wrong. */
  readonly calmNs: number;
}

/** When a process has last heard of its peers. It may take no notice of a call or an answer; of a message for it, it must. */
export class Hearing {
  private readonly clock: Pick<Clock, 'nowNs'>;
  private readonly anyNs: number[] = [];
  private readonly messageNs: number[] = [];
  /** Since when messages have come without a long pause. */
  private readonly steadyNs: number[] = [];

  constructor(clock: Pick<Clock, 'nowNs'>) {
    this.clock = clock;
  }

  heard(peer: number, isMessage = false): void {
    const nowNs = (this.anyNs[peer] = this.clock.nowNs());
    if (!isMessage) return;
    if (!this.isLately(this.messageNs[peer])) this.steadyNs[peer] = nowNs;
    this.messageNs[peer] = nowNs;
  }

  isSilent(peer: number): boolean {
    return !this.isLately(this.anyNs[peer]);
  }

  /** Now, and for so long before. */
  isSurelyThere(peer: number, forNs = 0): boolean {
    return (
      this.isLately(this.messageNs[peer]) && (this.steadyNs[peer] ?? Infinity) <= this.clock.nowNs() - forNs
    );
  }

  private isLately(atNs = -Infinity): boolean {
    return this.clock.nowNs() - atNs <= linkSilenceMs * nsPerMs;
  }
}

type Reason = (at: Answering, request: ClientRequest) => boolean;

const isLate: Reason = ({ config, waitedNs }, { kind }) =>
  // A promotion is given up as soon as the leader can't be reached.
  kind === 'member_promote' || waitedNs >= config.requestTimeoutMs * nsPerMs;

/** What must be so for each refusal. */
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
  // Of a promotion it may be another member's answer.
  [errors.notLeader, ({ member }, { kind }) => kind !== 'move_leader' || member.role !== 'leader'],
  [errors.noLeader, ({ member }) => member.leader === 0],
  [errors.stopped, ({ member, isRemoved }) => member.isStopping || isRemoved],
  [errors.timeout, isLate],
  [errors.timeoutLeaderFailure, isLate],
  [errors.timeoutConnectionLost, (at, request) => isLate(at, request) && !hasHeardAll(at, at.waitedNs)],
  [errors.duplicateKey, (_, request) => request.kind === 'txn' && writesTwice([request])],
  [errors.memberNotEnoughStarted, (at, request) => mayBePassedOn(at, request) || costsQuorum(at, request)],
  // Each link is tried within a second and a tick of the last trouble.
  [
    errors.unhealthy,
    (at) => at.calmNs < (healthIntervalMs + 500) * nsPerMs && !hasHeardAll(at, healthIntervalMs * nsPerMs),
  ],
  [errors.learnerNotReady, (at, request) => mayBePassedOn(at, request) || promotesLaggard(at, request)],
  [errors.tooManyLearners, ({ state }) => state.membership.list().some(({ isLearner }) => isLearner)],
  [errors.memberNotFound, (at, request) => mayBePassedOn(at, request) || namedBy(at, request) === undefined],
  [
    errors.memberNotLearner,
    (at, request) => mayBePassedOn(at, request) || namedBy(at, request)?.isLearner === false,
  ],
  [
    errors.badLeaderTransferee,
    ({ state }, request) =>
      request.kind === 'move_leader' && memberOf(state, request.move_leader.targetID)?.isLearner !== false,
  ],
]);

/** What a member that is asked now must refuse it with, unless it has another reason; null: it may take it. `isSigned`: with a client's token. */
export function dueRefusal(at: Answering, request: ClientRequest, isSigned: boolean): ErrorResponse | null {
  const holds = (refusal: ErrorResponse): boolean => reasons.get(refusal)?.(at, request) === true;
  const { alarms, auth } = at.state;
  // A request may wait for its token, also where auth is not known to be on, and an alarm is looked at when it is committed.
  const isAtOnce = !auth.enabled && !isSigned;
  if (isAtOnce && !alarms.has('NOSPACE') && holds(errors.noSpace)) return errors.noSpace;
  if (isAtOnce && at.config.strictReconfiguration && costsQuorum(at, request))
    return errors.memberNotEnoughStarted;
  if (isAtOnce && at.config.strictReconfiguration && lacksPeers(at, request)) return errors.unhealthy;
  if (isAtOnce && promotesLaggard(at, request)) return errors.learnerNotReady;
  return alwaysDue.find(holds) ?? null;
}

const alwaysDue = [errors.notCapable, errors.notSupportedForLearner, errors.duplicateKey];

/** Writes are answered as they are applied, so the alarms of now count. As in etcd 3.4, a put in a txn in a txn is not looked for then. */
function refusalByAlarm({ state: { alarms } }: Answering, request: ClientRequest): ErrorResponse | null {
  if (alarms.count === 0) return null;
  const done = request.kind === 'txn' ? [...request.txn.success, ...request.txn.failure] : [request];
  const grows = done.some(({ kind }) => kind === 'put' || kind === 'lease_grant');
  const removes = done.some(({ kind }) => kind === 'delete_range' || kind === 'lease_revoke');
  const isRaised = (type: AlarmMember['alarm']): boolean =>
    alarms.list('NONE').some(({ alarm }) => alarm === type);
  if ((grows || removes) && isRaised('CORRUPT')) return errors.corrupt;
  return grows && isRaised('NOSPACE') ? errors.noSpace : null;
}

/** Whether the answer may be the leader's, where it was judged. */
function mayBePassedOn({ waitedNs }: Answering, { kind }: ClientRequest): boolean {
  return kind === 'member_promote' && waitedNs > 0;
}

function namedBy({ state }: Answering, request: ClientRequest): ClusterMember | undefined {
  if (request.kind === 'member_remove') return memberOf(state, request.member_remove.ID);
  if (request.kind === 'member_update') return memberOf(state, request.member_update.ID);
  return request.kind === 'member_promote' ? memberOf(state, request.member_promote.ID) : undefined;
}

/** Whether it leads, and messages of all other voters have come steadily for so long. */
function hasHeardAll({ member, config, hearing }: Answering, forNs: number): boolean {
  const voters = member.role === 'leader' ? member.configuration?.voters : undefined;
  return voters?.every((id) => id === config.id || hearing?.isSurelyThere(id, forNs) === true) === true;
}

/** By how much etcd expects the database to grow (etcd: quota.go, Cost). Not by core's own estimate: a mistake in that would be on both sides. */
function growthBytes(request: ClientRequest): number {
  if (request.kind === 'put') return 256 + request.put.key.length + (request.put.value?.length ?? 0);
  if (request.kind !== 'txn') return request.kind === 'lease_grant' ? 64 : 0;
  const sum = (branch: readonly RequestOp[]): number =>
    branch.reduce((bytes, op) => bytes + growthBytes(op), 0);
  return Math.max(sum(request.txn.success), sum(request.txn.failure));
}

/** Whether after this change the voters that have ever run would be no quorum. A cluster of one may grow. */
function costsQuorum({ member, state }: Answering, request: ClientRequest): boolean {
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

/** Whether a member is added while a voter is silent, or one that runs is removed and those who are heard would be no quorum. */
function lacksPeers({ state, config, hearing }: Answering, request: ClientRequest): boolean {
  if (hearing === null || (request.kind !== 'member_add' && request.kind !== 'member_remove')) return false;
  const voters = state.membership.list().filter(({ isLearner }) => !isLearner);
  const heard = voters.filter(({ id }) => id === config.id || !hearing.isSilent(id));
  if (request.kind === 'member_add') return heard.length < voters.length;
  const leaving = memberOf(state, request.member_remove.ID);
  if (leaving?.isLearner !== false) return false;
  const runs = leaving.id === config.id || hearing.isSurelyThere(leaving.id);
  return runs && 2 * (heard.length - 1) <= voters.length - 1;
}

/** Whether a leader is to promote a learner that has too little of its log. */
function promotesLaggard({ member, state, config }: Answering, request: ClientRequest): boolean {
  if (request.kind !== 'member_promote' || member.role !== 'leader') return false;
  const learner = memberOf(state, request.member_promote.ID);
  const matchOf = (of: number): number => member.status()?.progress.find(({ id }) => id === of)?.match ?? 0;
  return learner?.isLearner === true && 100 * matchOf(learner.id) < learnerReadyPercent * matchOf(config.id);
}

/** A watch has the reasons of any request that learners don't serve. */
export const likeWatch = { kind: 'lease_leases', lease_leases: {} } as const;

function memberOf({ membership, ids }: MemberState, ID: bigint): ClusterMember | undefined {
  return membership.list().find(({ id }) => ids.foreign(id) === ID);
}

/** Whether one way through these operations puts a key that it also puts or deletes elsewhere: by the definition, pair by pair. */
function writesTwice(operations: readonly RequestOp[]): boolean {
  const writesOf = (op: RequestOp): RequestOp[] =>
    op.kind === 'txn' ? [...op.txn.success, ...op.txn.failure].flatMap(writesOf) : [op];
  const hits = (put: RequestOp, other: RequestOp): boolean =>
    put.kind === 'put' &&
    (other.kind === 'delete_range'
      ? inRange(put.put.key, other.delete_range.key, other.delete_range.range_end)
      : other.kind === 'put' && other.put.key === put.put.key);
  const before: RequestOp[] = [];
  return operations.some((op) => {
    if (op.kind === 'txn' && (writesTwice(op.txn.success) || writesTwice(op.txn.failure))) return true;
    const writes = operations.length === 1 ? [] : writesOf(op);
    if (writes.some((one) => before.some((other) => hits(one, other) || hits(other, one)))) return true;
    before.push(...writes);
    return false;
  });
}

/** Below these sizes the v2 store has room, whatever else waits to be written. */
const smallV2RequestBytes = 1000;
const smallV2TreeBytes = v2TreeBytesMax / 16;

export class Answers {
  private readonly nameOf: (member: number) => string;
  private readonly tell: Tell;
  private readonly looked: Record<AnswerInvariant, number>;

  constructor(nameOf: (member: number) => string, tell: Tell, looked: Record<AnswerInvariant, number>) {
    this.nameOf = nameOf;
    this.tell = tell;
    this.looked = looked;
  }

  onAnswer(at: Answering, request: ClientRequest, response: ClientResponse): void {
    const { id } = at.config;
    if (response.kind === 'error') {
      const reason = reasons.get(response);
      if (reason !== undefined) this.onRefusal(id, request.kind, response.message, reason(at, request));
    } else if (response.kind === 'lease_leases') {
      const told = response.lease_leases.leases.map(({ ID }) => `${ID}`);
      // From the backend: the list is made from the lessor's memory.
      const stored = storedLeases(at.state.backend).map((lease) => `${lease.id}`);
      this.onTold(id, 'leases', listText(told), listText(stored));
    } else if (response.kind === 'member_list') {
      const told = response.member_list.members.map(({ ID, name, isLearner, peerURLs, clientURLs }) =>
        memberText(ID, toText(name), isLearner, [...peerURLs, ...clientURLs].map(toText)),
      );
      this.onTold(id, 'members', listText(told), listText(knownMembers(at.state)));
    } else if (response.kind === 'status') this.onStatus(at, response.status);
    else if (request.kind === 'alarm' && response.kind === 'alarm')
      this.onAlarm(at, request.alarm, response.alarm.alarms);
    else this.onDone(at, request, response);
    const due = response.kind === 'error' ? null : refusalByAlarm(at, request);
    if (due !== null) this.onTaken(id, request.kind, due);
  }

  private onAlarm(
    { state, config }: Answering,
    { action = 'GET', alarm = 'NONE', memberID = 0n }: AlarmRequest,
    told: readonly AlarmMember[],
  ): void {
    const words = (each: AlarmMember): string => `${each.alarm} of ${each.memberID}`;
    const held = state.alarms.list('NONE').map(words);
    const named = words({ alarm, memberID });
    if (action === 'GET' && alarm === 'NONE')
      this.onTold(config.id, 'alarms', listText(told.map(words)), listText(held));
    else if (
      (action === 'ACTIVATE' || action === 'DEACTIVATE') &&
      (alarm === 'NOSPACE' || alarm === 'CORRUPT')
    )
      this.onTold(
        config.id,
        'alarm',
        action === 'ACTIVATE' ? named : 'none',
        listText(held.filter((each) => each === named)),
      );
  }

  private onStatus({ member, state, config }: Answering, status: StatusResponse): void {
    const { raftTerm, raftIndex, raftAppliedIndex, leader, isLearner, errors: troubles } = status;
    const told = [raftTerm, raftIndex, raftAppliedIndex, leader, isLearner, troubles.length];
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
      'term, commit and applied index, leader, being a learner, and count of errors',
    );
    this.onTold(config.id, what, told.join(', '), held.join(', '));
    if (status.dbSizeInUse > status.dbSize)
      this.onTold(
        config.id,
        msg('status/bytes-in-use', 'bytes in use'),
        `${status.dbSizeInUse}`,
        `${status.dbSize}`,
      );
  }

  /** What it says it has done, it has. */
  private onDone(
    { member, state, config }: Answering,
    request: ClientRequest,
    response: ClientResponse,
  ): void {
    const partOf = (each: { readonly isLearner?: boolean } | undefined): string =>
      each === undefined ? 'no member' : each.isLearner === true ? 'a learner' : 'a voter';
    const changed = (ID: bigint, part: string): void =>
      this.onTold(
        config.id,
        msg('status/member', 'member {id}', { id: String(ID) }),
        part,
        partOf(memberOf(state, ID)),
      );
    if (request.kind === 'move_leader')
      this.onTold(
        config.id,
        'leader',
        `${request.move_leader.targetID}`,
        `${state.ids.foreign(member.leader)}`,
      );
    else if (request.kind === 'member_add' && response.kind === 'member_add')
      changed(response.member_add.member.ID, partOf(request.member_add));
    else if (request.kind === 'member_remove') changed(request.member_remove.ID, partOf(undefined));
    else if (request.kind === 'member_update') {
      const { ID, peerURLs } = request.member_update;
      this.onTold(
        config.id,
        msg('status/member-urls', 'URLs of member {id}', { id: String(ID) }),
        listText(peerURLs.map(toText)),
        listText(memberOf(state, ID)?.peerUrls ?? []),
      );
    } else if (request.kind === 'lease_grant' && response.kind === 'lease_grant') {
      // One and a half elections at least (etcd: minTTL).
      const leastSeconds = Math.ceil((1.5 * config.electionTicks * config.heartbeatIntervalMs) / 1000);
      const owed = Math.max(request.lease_grant.TTL, leastSeconds);
      this.onTold(config.id, msg('status/ttl', 'time to live'), `${response.lease_grant.TTL}`, `${owed}`);
    }
  }

  /** Another member has passed a promotion on to it. `answer`: what it has said at once; null: it has taken it. */
  onPromotion(at: Answering, ID: bigint, answer: PeerAnswer | null): void {
    const request = { kind: 'member_promote', member_promote: { ID } } as const;
    if (answer === null && promotesLaggard(at, request))
      this.onTaken(at.config.id, request.kind, errors.learnerNotReady);
    else if (answer?.kind === 'refused')
      this.onRefusal(at.config.id, request.kind, errors.notLeader.message, at.member.role !== 'leader');
    else if (answer?.kind === 'member_promote' && 'kind' in answer.result)
      this.onAnswer(at, request, answer.result);
  }

  /** It has not refused at once what `dueRefusal` names. */
  onTaken(member: number, what: string, { message }: ErrorResponse): void {
    const description = msg(
      'etcd/invalid-request-accepted',
      '{member} takes a {request} that it must refuse with "{error}"',
      { member: this.nameOf(member), request: what.replaceAll('_', ' '), error: message },
    );
    this.tell('neededRefusals', description, [member]);
  }

  /** It has closed a watch stream with these words. */
  onStreamRefused(at: Answering, message: string): void {
    for (const [refusal, reason] of reasons)
      if (refusal.message === message) this.onRefusal(at.config.id, 'watch', message, reason(at, likeWatch));
  }

  /** `bytes`: of the request's path and value. */
  onV2Refusal({ state, config }: Answering, bytes: number, refusal: ErrorResponse): void {
    if (refusal !== errors.noSpace && refusal !== errors.requestTooLarge) return;
    const isSmall = bytes < smallV2RequestBytes && state.v2.treeBytes < smallV2TreeBytes;
    this.onRefusal(config.id, 'v2 request', refusal.message, !isSmall);
  }

  /** A stream that it serves has asked how far its watchers are. Silence is a refusal: one of them lags or begins later, or answers wait. */
  onProgressAsked({ state: { watches, store, auth }, config }: Answering, isAnswered: boolean): void {
    // Then requests may wait for their token.
    if (isAnswered || auth.enabled) return;
    const lags = [...watches.watchers()].some(
      ({ state, startRevision }) => state !== 'synced' || startRevision > store.currentRevision,
    );
    const waits = [...watches.openStreams].some(({ hasResponses }) => hasResponses);
    this.looked.neededRefusals++;
    if (!lags && !waits)
      this.tell(
        'neededRefusals',
        msg(
          'etcd/missing-watch-progress',
          '{member} does not tell how far its watchers are, though none lags',
          { member: this.nameOf(config.id) },
        ),
        [config.id],
      );
  }

  onRefusal(member: number, what: string, refusal: string, isNeeded: boolean): void {
    this.looked.neededRefusals++;
    if (isNeeded) return;
    const description = msg(
      'etcd/unjustified-rejection',
      '{member} refuses a {request} with "{error}", which is not so',
      { member: this.nameOf(member), request: what.replaceAll('_', ' '), error: refusal },
    );
    this.tell('neededRefusals', description, [member]);
  }

  /** `wrong`: what `Attempts` says of a client's call. */
  onCall(client: number, operation: number, wrong: CallProblem | null): void {
    this.looked.attempts++;
    if (wrong !== null) this.tell('attempts', wrong({ client: this.nameOf(client), operation }), []);
  }

  onTold(member: number, what: MessageField, told: string, held: string): void {
    this.looked.ownState++;
    if (told === held) return;
    this.tell(
      'ownState',
      msg('status/mismatch', '{member} tells as its {subject} {reported}, and has {actual}', {
        member: this.nameOf(member),
        subject: what,
        reported: told,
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

/** As they are after their way through the API's byte strings. */
function knownMembers({ membership, ids }: MemberState): string[] {
  const asSent = (text: string): string => toText(fromText(text));
  return membership
    .list()
    .map(({ id, name, isLearner, peerUrls, clientUrls }) =>
      memberText(ids.foreign(id), asSent(name), isLearner, [...peerUrls, ...clientUrls].map(asSent)),
    );
}

// --- what a client makes of answers

/** By their names, and not by the client's own list. */
const readKinds = /^(?:range|status|hash|hash_kv|lease_time_to_live|lease_leases|\w+_get|\w+_list)$/;

function onlyReads(request: ClientRequest): boolean {
  if (request.kind !== 'txn') return readKinds.test(request.kind);
  return [...request.txn.success, ...request.txn.failure].every(({ kind }) => kind === 'range');
}

/** One call, by what went over the network. Its methods return what the client has done wrong, or null. */
export class Attempts {
  /** The one without an answer. */
  underWay: RequestId | null = null;
  private readonly request: ClientRequest;
  private readonly callNs: number;
  private readonly timeoutNs: number;
  private readonly isFixed: boolean;
  /** A member may have taken an earlier one. */
  private isOpen = false;
  /** Since when another member could be asked; Infinity: none is to be. */
  private idleNs = Infinity;

  /** `isFixed`: only one member is to be asked. */
  constructor(request: ClientRequest, callNs: number, timeoutNs: number, isFixed: boolean) {
    this.request = request;
    this.callNs = callNs;
    this.timeoutNs = timeoutNs;
    this.isFixed = isFixed;
  }

  private get mayRepeat(): boolean {
    const { kind } = this.request;
    return !this.isOpen || onlyReads(this.request) || kind === 'lease_keep_alive' || kind === 'authenticate';
  }

  onSent(attempt: RequestId): CallProblem | null {
    this.isOpen ||= this.underWay !== null;
    this.underWay = attempt;
    this.idleNs = Infinity;
    return this.mayRepeat
      ? null
      : (context) =>
          msg(
            'client/unsafe-retry',
            '{client}, call {operation}: it is sent again, and may have had its effect',
            context,
          );
  }

  /** Null: the connection was refused. */
  onAnswer(response: ClientResponse | null, nowNs: number): void {
    this.underWay = null;
    if (response !== null) {
      if (response.kind !== 'error') return;
      this.isOpen ||= outcomeOf(response) === 'unknown';
      if (response.code !== grpcCodes.UNAVAILABLE || response.message === errors.unhealthy.message) return;
    }
    if (this.mayRepeat && !this.isFixed) this.idleNs = nowNs;
  }

  /** It was a keeper's renewal, and this is what the keeper has made of it. */
  onRenewed(ttlSeconds: number, keeper: KeeperState): CallProblem | null {
    const isDeaf = keeper.kind === 'kept' && keeper.untilNs !== this.callNs + ttlSeconds * nsPerSecond;
    return isDeaf
      ? (context) =>
          msg(
            'client/renewal-ignored',
            '{client}, call {operation}: its answer tells how long a lease lasts, and the client takes no notice',
            context,
          )
      : null;
  }

  /** `signedInNs`: when the client was last busy getting a token, for which calls wait. */
  onGivenUp(status: Outcome['status'], nowNs: number, signedInNs: number): CallProblem | null {
    const isOpen = (this.isOpen || this.underWay !== null) && !onlyReads(this.request);
    if (isOpen !== (status === 'unknown'))
      return isOpen
        ? (context) =>
            msg(
              'client/false-failure',
              '{client}, call {operation}: it is said to have failed, and may have had its effect',
              context,
            )
        : (context) =>
            msg(
              'client/false-unknown',
              '{client}, call {operation}: it is said to be open, and has had no effect',
              context,
            );
    if (this.idleNs === Infinity || signedInNs >= this.idleNs) return null;
    const isIdle = nowNs < this.callNs + this.timeoutNs || nowNs - this.idleNs > 2 * clientRetryMs * nsPerMs;
    return isIdle
      ? (context) =>
          msg(
            'client/gave-up-early',
            '{client}, call {operation}: it is given up, and there was time to ask another member',
            context,
          )
      : null;
  }
}

interface TokenHost {
  passwordOf(username: ByteString): ByteString | undefined;
  hasApplied(index: number): boolean;
  /** Of each token that comes: whether the member knows it, and what the book says. */
  onAsked(isKnown: boolean, isOver: boolean): void;
}

/** A process' tokens, and beside them a book of those that must still be good: given out here, used in time, and ended by nobody. */
export class BookedTokens extends SimpleTokens {
  private readonly lastsNs: number;
  private readonly host: TokenHost;
  private readonly book = new Map<ByteString, TokenHolder & { usedNs: number }>();

  constructor(random: Random, ttlSeconds: number, host: TokenHost) {
    super(random, ttlSeconds);
    this.lastsNs = ttlSeconds * nsPerSecond;
    this.host = host;
  }

  /** Of all that nobody has ended, whether their time is over or not. */
  get holders(): TokenHolder[] {
    return [...this.book.values()];
  }

  override assign(grant: TokenGrant): AuthAnswer<ByteString> {
    const answer = super.assign(grant);
    const { username, nowNs: usedNs } = grant;
    if (this.enabled && answer.kind !== 'refused')
      this.book.set(answer.value, {
        username,
        password: this.host.passwordOf(username),
        secret: grant.simpleToken,
        usedNs,
      });
    return answer;
  }

  override info(token: ByteString, revision: number, nowNs: number): AuthInfo | null {
    const info = super.info(token, revision, nowNs);
    const booked = this.book.get(token);
    // It ends with the index of its entry: who has not come so far can't know yet whether it is good.
    const isOver =
      booked === undefined
        ? this.host.hasApplied(Number(/^[^.]+\.(\d{1,15})$/.exec(token)?.[1] ?? 0))
        : nowNs - booked.usedNs >= this.lastsNs;
    this.host.onAsked(info !== null, isOver);
    if (info !== null && booked !== undefined) booked.usedNs = nowNs;
    return info;
  }

  override invalidateUser(username: ByteString): void {
    super.invalidateUser(username);
    for (const [token, booked] of this.book) if (booked.username === username) this.book.delete(token);
  }

  override disable(): void {
    super.disable();
    this.book.clear();
  }
}
