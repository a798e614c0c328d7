/**
 * Answers that no history can judge. The checkers of histories ask whether what a client was told is true; a member that refuses everything
 * says nothing false, and what a member tells about itself no other answer contradicts. So these are held against the member, as they leave it:
 *
 *     n2 is a voter, and answers "rpc not supported for learner"        broken: refusals have a reason
 *     n2's backend has the leases 7 and 9, and it lists 7               broken: members tell what they hold
 *
 * A refusal that is not in the table here is not judged: a timeout, for one, may always be needed.
 */
import { type ErrorResponse, errors } from '../../core/api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../core/api/rpcs.ts';
import { type ByteString, compareStrings, fromText, toText } from '../../core/base/bytes.ts';
import { nsPerSecond, v2TreeBytesMax } from '../../core/limits.ts';
import type { Random } from '../../core/ports.ts';
import { growthBytes } from '../../core/server/apply.ts';
import type { MemberConfig } from '../../core/server/config.ts';
import type { Member } from '../../core/server/member.ts';
import type { MemberState } from '../../core/server/state.ts';
import type { AuthAnswer } from '../../core/store/auth/errors.ts';
import { type AuthInfo, SimpleTokens, type TokenGrant } from '../../core/store/auth/tokens.ts';
import type { Guarantee } from '../checkers/linearizability/report.ts';
import { storedLeases } from './audit.ts';

export const answerGuarantees = {
  neededRefusals: {
    name: 'refusals have a reason',
    guarantee:
      'A member refuses as a learner, for an alarm, for want of space, for its backlog, or for a token that is over, only when that is so (etcd API: errors).',
  },
  ownState: {
    name: 'members tell what they hold',
    guarantee:
      'The leases, the members and the status that a member tells are those that it has (etcd API: LeaseLeases, MemberList, Status).',
  },
} as const satisfies Record<string, Guarantee>;

type AnswerInvariant = keyof typeof answerGuarantees;
type Tell = (invariant: AnswerInvariant, sentence: string, members: readonly number[]) => void;

/** A member at the moment of its answer. */
export interface Answering {
  readonly member: Member;
  readonly state: MemberState;
  readonly config: MemberConfig;
}

type Reason = (at: Answering, request: ClientRequest) => boolean;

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
]);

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
    } else if (request.kind === 'move_leader') {
      const { ids } = at.state;
      this.onTold(id, 'leader', `${request.move_leader.targetID}`, `${ids.foreign(at.member.leader)}`);
    } else if (response.kind === 'status') {
      const { raftTerm, raftIndex, raftAppliedIndex } = response.status;
      const { term, commitIndex, appliedIndex } = at.member;
      const told = [raftTerm, raftIndex, raftAppliedIndex].join(', ');
      this.onTold(id, 'term, commit and applied index', told, [term, commitIndex, appliedIndex].join(', '));
    }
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
        `${this.nameOf(config.id)} does not tell how far its watchers are, though none lags`,
        [config.id],
      );
  }

  onRefusal(member: number, what: string, refusal: string, isNeeded: boolean): void {
    this.looked.neededRefusals++;
    if (isNeeded) return;
    const sentence = `${this.nameOf(member)} refuses a ${what.replaceAll('_', ' ')} with "${refusal}", which is not so`;
    this.tell('neededRefusals', sentence, [member]);
  }

  onTold(member: number, what: string, told: string, held: string): void {
    this.looked.ownState++;
    if (told === held) return;
    this.tell('ownState', `${this.nameOf(member)} tells as its ${what} ${told}, and has ${held}`, [member]);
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

/** A process' tokens, and beside them a book of those that must still be good: given out here, used in time, and ended by nobody. */
export class BookedTokens extends SimpleTokens {
  private readonly lastsNs: number;
  private readonly onUnknown: (isOver: boolean) => void;
  private readonly book = new Map<ByteString, { readonly username: ByteString; usedNs: number }>();

  /** `onUnknown` is told of each token that the member does not know. */
  constructor(random: Random, ttlSeconds: number, onUnknown: (isOver: boolean) => void) {
    super(random, ttlSeconds);
    this.lastsNs = ttlSeconds * nsPerSecond;
    this.onUnknown = onUnknown;
  }

  override assign(grant: TokenGrant): AuthAnswer<ByteString> {
    const answer = super.assign(grant);
    const { username, nowNs: usedNs } = grant;
    if (this.enabled && answer.kind !== 'refused') this.book.set(answer.value, { username, usedNs });
    return answer;
  }

  override info(token: ByteString, revision: number, nowNs: number): AuthInfo | null {
    const info = super.info(token, revision, nowNs);
    const booked = this.book.get(token);
    if (info === null) this.onUnknown(booked === undefined || nowNs - booked.usedNs >= this.lastsNs);
    else if (booked !== undefined) booked.usedNs = nowNs;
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
