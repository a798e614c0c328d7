/**
 * The safety invariants of Raft that follow from its messages alone. Each rests on what a message proves
 * about its sender, so no delay, loss or reordering can cause a false positive:
 *
 *     election safety       only the leader of a term sends appends, heartbeats and snapshots of that term
 *     log matching          an append is a piece of the leader's log, with the term of the entry before it
 *     leader completeness   that piece agrees with every entry that an earlier leader announced as committed
 *     durable state         a member stores its vote before it sends it, so it has one vote in each term
 *     follower commit       a heartbeat commits only entries that its receiver has acknowledged
 *     read index            a leader confirms a follower's read only after a quorum has responded to a
 *                           heartbeat that was first sent after the read
 *     leader stability      a member requests pre-votes before votes, except in a leadership transfer
 *
 * A message counts from the moment at which it is sent, although its receiver gets it later, or never.
 */
import { bigEndian64, type ByteString, emptyByteString, fromBytes } from '../../../../core/base/bytes.ts';
import { crc32c } from '../../../../core/base/crc32c.ts';
import type { NodeId } from '../../../../core/base/ids.ts';
import {
  type AppMessage,
  type HeartbeatMessage,
  type Message,
  MessageType,
} from '../../../../core/raft/message.ts';
import { describeTwoVotes, inSnapshot } from '../../../checkers/consensus/raft_safety.ts';
import type { Invariants } from '../invariants/invariants.ts';
import type { Voters } from '../invariants/quorum_invariants.ts';

/** A committed entry's term, and the term of the leader that announced the commit. */
interface Commit {
  readonly term: number;
  readonly duringTerm: number;
}

/** The settings of the members, which their messages do not show. */
export interface RaftSettings {
  readonly preVote: boolean;
  /** Returns the voters of a member's own configuration. */
  readonly votersOf: (member: number) => readonly number[];
}

/** A member's newest term as the leader. */
interface Leadership {
  readonly term: number;
  /**
   * By the context of its heartbeats: a string that sorts in the order of their first use. Up to 3.6, a
   * context is the id of a request, from any member.
   */
  readonly rounds: Map<ByteString, ByteString>;
  /** By member id: the highest index that it has acknowledged. An id moves between machines with its disk. */
  readonly acknowledged: Map<NodeId, number>;
}

/** The context of the vote requests in a leadership transfer. */
const transferContext = 'CampaignTransfer';

/** Checks the messages of one cluster. Members are given by their machine numbers. */
export class PeerInvariants {
  private readonly invariants: Invariants;
  private readonly nameOf: (member: number) => string;
  /** The `term/member` of each leader, and of each leader that has been reported for lacking an entry. */
  private readonly leaders = new Set<string>();
  private readonly incomplete = new Set<string>();
  /** By `term/id`: the vote. A machine that rejoins the cluster has a new id, and may vote again. */
  private readonly votes = new Map<string, number>();
  /** By `index/term`: the term of the preceding entry, until the entry is known to be committed. */
  private readonly previousTerms = new Map<string, number>();
  private readonly commits = new Map<number, Commit>();
  /** The `term/member` of each pre-vote campaign. */
  private readonly preVotes = new Set<string>();
  private readonly leaderships = new Map<number, Leadership>();
  /** By its voters: one object for each configuration, because `OrderingInvariants` compares identities. */
  private readonly configurations = new Map<string, Voters>();
  private readonly settings: RaftSettings;

  constructor(invariants: Invariants, nameOf: (member: number) => string, settings: RaftSettings) {
    this.settings = settings;
    this.invariants = invariants;
    this.nameOf = nameOf;
  }

  reset(): void {
    for (const each of [this.leaders, this.incomplete, this.votes, this.previousTerms, this.commits])
      each.clear();
    this.preVotes.clear();
    this.leaderships.clear();
  }

  /** Checks a message that the member `from` sends to `to`. */
  onSend(from: number, to: number, message: Message): void {
    const { type, term } = message;
    if (type === MessageType.preVote) this.preVotes.add(`${term}/${from}`);
    if (type === MessageType.vote) {
      this.onVote(from, message, from);
      const needsPreVote = this.settings.preVote && message.context !== transferContext;
      this.invariants.ordering.onTimeout(
        from,
        Infinity,
        needsPreVote && !this.preVotes.has(`${term}/${from}`),
      );
    }
    this.onSendToLeader(from, to, message);
    if (type === MessageType.readIndexResp && term === this.leaderships.get(from)?.term)
      this.invariants.ordering.onReadConfirmed(from, term, to, message.context, this.votersOf(from));
    if (type === MessageType.voteResp && !message.reject) this.onVote(from, message, to);
    if (type !== MessageType.app && type !== MessageType.heartbeat && type !== MessageType.snap) return;
    if (!this.leaders.has(`${term}/${from}`)) {
      this.leaders.add(`${term}/${from}`);
      // The leader's log is not visible here. `onAppend` checks the parts that it sends.
      this.invariants.onLeader(from, term, () => inSnapshot);
    }
    if (term > (this.leaderships.get(from)?.term ?? 0))
      this.leaderships.set(from, { term, rounds: new Map(), acknowledged: new Map() });
    if (type === MessageType.app) this.onAppend(from, message);
    if (type === MessageType.heartbeat) this.onHeartbeat(from, to, message);
  }

  private onHeartbeat(leader: number, to: number, message: HeartbeatMessage): void {
    const { term, commit, context } = message;
    const { ordering } = this.invariants;
    const leadership = this.leaderships.get(leader);
    // The message has waited in a queue since an earlier term.
    if (leadership?.term !== term) return;
    ordering.onAppendResponse(leader, term, to, leadership.acknowledged.get(message.to) ?? 0);
    ordering.onCommitSent(leader, term, to, commit);
    if (context === emptyByteString) return;
    const { rounds } = leadership;
    const round = rounds.getOrInsertComputed(context, () => fromBytes(bigEndian64(rounds.size)));
    ordering.onHeartbeat(leader, term, round);
  }

  private onSendToLeader(from: number, leader: number, message: Message): void {
    const { ordering } = this.invariants;
    const leadership = this.leaderships.get(leader);
    if (leadership === undefined) return;
    const { term, rounds, acknowledged } = leadership;
    // A forwarded read has no term.
    if (message.type === MessageType.readIndex)
      ordering.onReadRequest(leader, term, from, message.context, this.votersOf(leader));
    if (message.term !== term) return;
    if (message.type === MessageType.appResp && !message.reject)
      acknowledged.set(message.from, Math.max(acknowledged.get(message.from) ?? 0, message.index));
    if (message.type !== MessageType.heartbeatResp) return;
    const round = rounds.get(message.context);
    if (round !== undefined) ordering.onHeartbeatResponse(leader, term, from, round, this.votersOf(leader));
  }

  private votersOf(member: number): Voters {
    const voters = this.settings.votersOf(member);
    return this.configurations.getOrInsertComputed(String(voters), () => ({ voters, outgoing: [] }));
  }

  private onVote(member: number, { term, from: id }: Message, candidate: number): void {
    const { invariants, nameOf } = this;
    const first = this.votes.get(`${term}/${id}`) ?? candidate;
    this.votes.set(`${term}/${id}`, candidate);
    invariants.elections.onVote(member, term, candidate);
    invariants.checkCounts.durableState++;
    if (first === candidate) return;
    const description = describeTwoVotes(nameOf(member), nameOf(first), nameOf(candidate), term);
    invariants.violate('durableState', description, [member]);
  }

  private onAppend(leader: number, { term: leaderTerm, index, logTerm, entries, commit }: AppMessage): void {
    // An index that the leader has compacted has the term 0.
    if (logTerm > 0) this.checkHeld(leader, leaderTerm, index, logTerm);
    let before = logTerm;
    for (const entry of entries) {
      this.invariants.matchLogs(leader, entry.index, entry.term, before, crc32c(entry.type, entry.data));
      this.checkHeld(leader, leaderTerm, entry.index, entry.term);
      if (!this.commits.has(entry.index)) this.previousTerms.set(`${entry.index}/${entry.term}`, before);
      before = entry.term;
    }
    // Only this leader creates entries of its term. If the committed entry is one of them, that identifies it
    // and, by log matching, all entries before it.
    for (let at = commit, term = leaderTerm; !this.commits.has(at); at--) {
      const previous = this.previousTerms.get(`${at}/${term}`);
      if (previous === undefined) break;
      this.previousTerms.delete(`${at}/${term}`);
      this.commits.set(at, { term, duringTerm: leaderTerm });
      term = previous;
    }
  }

  /** Checks one entry of a leader's log. A deposed leader need not have what later leaders committed. */
  private checkHeld(leader: number, leaderTerm: number, index: number, heldTerm: number): void {
    const commit = this.commits.get(index);
    if (commit === undefined || commit.duringTerm >= leaderTerm) return;
    if (this.incomplete.has(`${leaderTerm}/${leader}`)) return;
    if (heldTerm !== commit.term) this.incomplete.add(`${leaderTerm}/${leader}`);
    this.invariants.checkCommitted(leader, leaderTerm, () => heldTerm, [
      index,
      commit.term,
      commit.duringTerm,
    ]);
  }
}
