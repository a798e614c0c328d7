/**
 * Checks a consensus protocol by the state that its members publish. It reads no messages, so it cannot tell
 * which votes and entries a member has acknowledged. It uses what must follow from those instead:
 *
 *     a member is the leader of a term     a majority has voted for it, and keeps those votes in a restart
 *     an entry is committed                a majority has it and keeps it, and no log without it can win
 *
 * So a member may lose a vote or an entry that was not synced yet, as long as no majority depended on it:
 *
 *     n1  1 1 2   commits entry 3
 *     n2  1 1 2   restarts without entry 3: no violation, because n1 and n3 still have it
 *     n3  1 1 2   restarts without entry 3: n2 or n3 must have acknowledged it before syncing it
 *
 * A member whose state is unknown, as while it is down, counts towards every majority.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { dataText } from '../linearizability/model.ts';
import type { ConsensusProperty } from './guarantees.ts';
import { isBehind, isEntry, type LogEnd, type LogEntry, PublishedLog } from './published_log.ts';
import {
  describeTwoVotes,
  inSnapshot,
  RaftSafety,
  type SafetyViolation,
  type SettledEntry,
} from './raft_safety.ts';
import { about } from '../../trace/subject.ts';

/** A member's state. An absent field is unchanged, or unknown. Members are machine numbers. */
export interface PublishedState {
  readonly role: string;
  readonly term: number;
  /** 0 for no vote. */
  readonly vote?: number | undefined;
  readonly log?: readonly LogEntry[] | undefined;
  readonly firstIndex?: number | undefined;
  readonly snapshotIndex?: number | undefined;
  readonly commitIndex?: number | undefined;
}

/** A change of one member's state. `isRecovery` marks the first of its kind since the process started. */
export type StateChange = { readonly member: number; readonly term: number } & (
  | { readonly kind: 'lead' }
  | { readonly kind: 'term'; readonly isRecovery: boolean; readonly vote: number | undefined }
  | { readonly kind: 'vote'; readonly vote: number }
  | { readonly kind: 'commit' | 'snapshot'; readonly index: number }
  | {
      readonly kind: 'log';
      readonly isRecovery: boolean;
      readonly isLeader: boolean;
      /** The log now has entries of these `terms` from `index` on. It had `removed` ones there before. */
      readonly index: number;
      readonly terms: readonly number[];
      readonly removed: number;
    }
);

/** The checker's connection to its run. */
export interface CheckerHost {
  readonly nameOf: (member: number) => string;
  /** Called once the published state allows a check. */
  declare(property: ConsensusProperty): void;
  /** `rule` is the rule of the Raft paper that prevents the violation. */
  report(property: ConsensusProperty, description: StructuredMessage, rule: StructuredMessage): void;
  /** Called before the change is checked. */
  onChange(change: StateChange): void;
  /** Throws, because a program has published this as an entry. */
  rejectEntry(entry: unknown): never;
}

/** One member, as it last published itself. */
export class Replica {
  readonly log = new PublishedLog();
  role = '';
  term = 0;
  /** The candidate that its current process has voted for in `term`, or 0. */
  vote = 0;
  commitIndex = 0;
  /** These tell whether its current process has published that part. */
  hasTerm = false;
  hasVote = false;
  hasLog = false;
  /** The entries up to here have been compared with the committed ones. */
  comparedIndex = 0;
  readonly member: number;

  constructor(member: number) {
    this.member = member;
  }
}

interface Ballot {
  readonly voter: number;
  readonly candidate: number;
  /** The end of the voter's log when it voted, if that is known. */
  readonly end: LogEnd | null;
  isLost: boolean;
}

const rules = {
  oneVote: msg(
    'raft-rule/one-vote',
    'Raft paper 5.2: a member grants one vote in a term, and a candidate needs the votes of a majority in its own term.',
  ),
  terms: msg(
    'raft-rule/terms',
    'Raft paper 5.1: a member adopts a higher term, and rejects a message of a lower one.',
  ),
  restriction: msg(
    'raft-rule/restriction',
    "Raft paper 5.4.1: a voter refuses a candidate whose log is behind its own. It compares the last entries' terms first, and then the lengths.",
  ),
  persistence: msg(
    'raft-rule/persistence',
    'Raft paper, figure 2: the term, the vote and the log must be on disk before a member sends anything that depends on them.',
  ),
  consistencyCheck: msg(
    'raft-rule/consistency-check',
    'Raft paper 5.3: a follower accepts entries only if it has the one before them, with the same term. It removes a conflicting entry and all that follow.',
  ),
  truncation: msg(
    'raft-rule/truncation',
    'Raft paper 5.3: a follower removes entries only if they conflict with those of its leader. A leader never changes its own.',
  ),
  commit: msg(
    'raft-rule/commit',
    "Raft paper, figure 2: a leader commits an entry once a majority has acknowledged it in the leader's term. A follower commits only up to the last entry that it knows to match its leader's.",
  ),
  ownTerm: msg(
    'raft-rule/own-term',
    'Raft paper 5.4.2 and figure 8: a leader counts replicas only for an entry of its own term.',
  ),
  oldSnapshot: msg(
    'raft-rule/old-snapshot',
    'Raft paper 7: a follower ignores a snapshot that is behind its own state.',
  ),
  snapshot: msg('raft-rule/snapshot', 'Raft paper 7: a snapshot covers only committed entries.'),
};

/** A command that a member has read back from JSON lacks its undefined fields, but is the same command. */
function withoutUndefined(data: unknown): unknown {
  if (Array.isArray(data)) return data.map(withoutUndefined);
  if (typeof data !== 'object' || data === null || Object.getPrototypeOf(data) !== Object.prototype)
    return data;
  const fields = Object.entries(data).filter(([, value]) => value !== undefined);
  return Object.fromEntries(fields.map(([name, value]) => [name, withoutUndefined(value)]));
}

/** Checks the members of one group. */
export class ConsensusChecker {
  readonly replicas: readonly Replica[];
  private readonly host: CheckerHost;
  private readonly safety: RaftSafety;
  /** By term. */
  private readonly ballots = new Map<number, Ballot[]>();
  /** By index. `member` was the first to commit the entry. */
  private readonly committed: { readonly term: number; readonly hash: number; readonly member: number }[] =
    [];
  private lastCommitted: SettledEntry = [0, 0, 0];
  private readonly hashes = new Map<string, number>();
  /** False once the voters are known to differ from the group's machines. */
  hasFixedQuorum: boolean;
  /** -1 until a member publishes its commit index. */
  private commitIndexMax = -1;

  constructor(members: readonly number[], hasFixedQuorum: boolean, host: CheckerHost) {
    this.replicas = members.map((member) => new Replica(member));
    this.hasFixedQuorum = hasFixedQuorum;
    this.host = host;
    this.safety = new RaftSafety(host.nameOf);
    host.declare('electionSafety');
    host.declare('oneVote');
  }

  /** Returns a member's last state. */
  replicaOf(member: number): Replica {
    return this.replicas.find((each) => each.member === member) as Replica;
  }

  /** Returns the members that have voted for a candidate in a term, and have not lost that vote. */
  votersFor(candidate: number, term: number): number[] {
    return this.ballotsFor(candidate, term).flatMap(({ voter, isLost }) => (isLost ? [] : voter));
  }

  private ballotsFor(candidate: number, term: number): Ballot[] {
    return this.ballots.get(term)?.filter((each) => each.candidate === candidate) ?? [];
  }

  /** Called when a member's process has ended. */
  onEnd(member: number): void {
    const replica = this.replicaOf(member);
    replica.hasTerm = replica.hasVote = replica.hasLog = false;
    replica.vote = replica.commitIndex = replica.comparedIndex = 0;
    replica.role = '';
  }

  /** Checks a member's new state. */
  publish(member: number, state: PublishedState): void {
    const replica = this.replicaOf(member);
    const { role, term, vote, log, commitIndex } = state;
    const wasLeader = replica.role === 'leader' && replica.term === term;
    const isCompacted = replica.hasLog && (state.snapshotIndex ?? 0) > replica.log.snapshotIndex;
    // A leader may commit entries and compact them in one step, so this is the last chance to see them.
    if (isCompacted && wasLeader && commitIndex !== undefined)
      this.updateCommit(replica, Math.min(commitIndex, state.snapshotIndex ?? 0));
    if (role === 'learner') this.hasFixedQuorum = false;
    replica.role = role;
    this.updateTerm(replica, state);
    if (log !== undefined || state.snapshotIndex !== undefined)
      this.updateLog(replica, state, wasLeader && role === 'leader');
    if (vote !== undefined) this.updateVote(replica, vote);
    if (role === 'leader' && !wasLeader) this.onElected(replica);
    if (commitIndex !== undefined && replica.hasLog) this.updateCommit(replica, commitIndex);
    if (isCompacted) this.checkSnapshot(replica);
  }

  private isMajority(count: number): boolean {
    return 2 * count > this.replicas.length;
  }

  private namesOf(members: readonly number[]): string[] {
    return members.toSorted((a, b) => a - b).map((member) => this.host.nameOf(member));
  }

  private reportIfAny(
    property: ConsensusProperty,
    violation: SafetyViolation | null,
    rule: StructuredMessage,
  ): void {
    if (violation !== null) this.host.report(property, violation.description, rule);
  }

  // --- Terms, votes and elections

  private updateTerm(replica: Replica, { term, vote }: PublishedState): void {
    const { member, term: before, hasTerm } = replica;
    if (hasTerm && term === before) return;
    [replica.term, replica.hasTerm, replica.vote] = [term, true, 0];
    this.host.onChange({ kind: 'term', member, term, vote, isRecovery: !hasTerm });
    if (!hasTerm || term > before) return;
    this.host.report(
      'oneVote',
      about('regressedTerm').msg(
        'raft/term-decreased',
        '{member} went back from term {before} to term {term}',
        {
          member: this.host.nameOf(member),
          before,
          term,
        },
      ),
      rules.terms,
    );
  }

  private updateVote(replica: Replica, vote: number): void {
    const { member, term, vote: before } = replica;
    if (!replica.hasVote) this.recoverVote(replica, vote);
    if (vote === 0 || vote === before) return;
    replica.vote = vote;
    if (this.votersFor(vote, term).includes(member)) return;
    // Some programs record the leader of a term as their vote, whichever candidate they had voted for.
    if (this.safety.leaders.get(term) === vote && before !== 0) return;
    this.host.onChange({ kind: 'vote', member, term, vote });
    this.addBallot(replica, vote);
    if (before === 0) return;
    const { nameOf } = this.host;
    this.host.report(
      'oneVote',
      describeTwoVotes(nameOf(member), nameOf(before), nameOf(vote), term),
      rules.oneVote,
    );
  }

  private addBallot(replica: Replica, candidate: number): void {
    const { member: voter, term, hasLog } = replica;
    const ballot = { voter, candidate, end: hasLog ? this.endOf(replica) : null, isLost: false };
    this.ballots.set(term, [...(this.ballots.get(term) ?? []), ballot]);
  }

  /** Finds the votes that a member has lost in a restart, and checks the elections that had them. */
  private recoverVote(replica: Replica, vote: number): void {
    replica.hasVote = true;
    if (this.hasFixedQuorum)
      for (const each of ['electedByVoters', 'durableState'] as const) this.host.declare(each);
    for (const [term, ballots] of this.ballots) {
      const ballot = ballots.find(({ voter, isLost }) => voter === replica.member && !isLost);
      if (ballot === undefined || term < replica.term) continue;
      ballot.isLost = term > replica.term || vote !== ballot.candidate;
      if (ballot.isLost && this.safety.leaders.get(term) === ballot.candidate)
        this.checkVotes(ballot.candidate, term);
    }
  }

  private onElected(replica: Replica): void {
    const { member, term, log } = replica;
    this.host.onChange({ kind: 'lead', member, term });
    this.reportIfAny('electionSafety', this.safety.addLeader(member, term), rules.oneVote);
    if (replica.hasVote) {
      if (!this.votersFor(member, term).includes(member)) this.addBallot(replica, member);
      this.checkVotes(member, term);
    }
    if (!replica.hasLog) return;
    const violation = this.safety.checkLeaderHas(
      member,
      term,
      (index) => log.termAt(index),
      this.lastCommitted,
    );
    this.reportIfAny('leaderCompleteness', violation, rules.restriction);
    if (replica.hasVote) this.checkRestriction(replica);
  }

  /** Checks that a majority still has its vote for the leader of a term. */
  private checkVotes(leader: number, term: number): void {
    const ballots = this.ballots.get(term) ?? [];
    const voters = this.votersFor(leader, term);
    const unknown = this.replicas.filter(
      ({ member, hasVote }) => !hasVote && !ballots.some(({ voter }) => voter === member),
    );
    if (!this.hasFixedQuorum || this.isMajority(voters.length + unknown.length)) return;
    const lost = this.ballotsFor(leader, term).flatMap(({ voter }) => (voters.includes(voter) ? [] : voter));
    const fields = { leader: this.host.nameOf(leader), term, count: this.replicas.length };
    if (lost.length > 0)
      this.host.report(
        'durableState',
        about('lostElectingVote').msg(
          'raft/votes-lost',
          '{leader} was elected in term {term}, but a majority no longer has that vote: {lost} lost it in a restart',
          { leader: fields.leader, term, lost: this.namesOf(lost) },
        ),
        rules.persistence,
      );
    else
      this.host.report(
        'electedByVoters',
        msg(
          'raft/elected-without-majority',
          '{leader} became the leader of term {term}, in which only {voters} voted for it: that is no majority of {count}',
          { ...fields, voters: this.namesOf(voters) },
        ),
        rules.oneVote,
      );
  }

  private checkRestriction(leader: Replica): void {
    const { member, term } = leader;
    // It may have appended an entry in the step of its election.
    let index = leader.log.lastIndex;
    while (leader.log.termAt(index) === term && index > 0) index--;
    const own = this.endOf(leader, index);
    this.host.declare('upToDateVotes');
    for (const { voter, end } of this.ballotsFor(member, term)) {
      if (own === null || end === null || end.term >= term || !isBehind(own, end)) continue;
      this.host.report(
        'upToDateVotes',
        msg(
          'raft/vote-for-shorter-log',
          "{member} voted for {leader} in term {leaderTerm}, although its own log ended with entry {index} of term {term}, and the candidate's with entry {otherIndex} of term {otherTerm}",
          {
            member: this.host.nameOf(voter),
            leader: this.host.nameOf(member),
            leaderTerm: term,
            ...end,
            otherIndex: own.index,
            otherTerm: own.term,
          },
        ),
        rules.restriction,
      );
    }
  }

  // --- Logs

  /** Returns the term of an entry, also of one in a snapshot, or undefined if it was never published. */
  private knownTermAt({ log }: Replica, index: number): number | undefined {
    const term = log.termAt(index);
    return term === inSnapshot ? this.committed[index]?.term : term;
  }

  private endOf(replica: Replica, index = replica.log.lastIndex): LogEnd | null {
    const term = this.knownTermAt(replica, index);
    return term === undefined ? null : { index, term };
  }

  private readonly hashOf = (entry: LogEntry): number => {
    if (!isEntry(entry)) this.host.rejectEntry(entry);
    const { hashes } = this;
    const text = dataText(withoutUndefined(entry.command));
    return hashes.get(text) ?? hashes.set(text, hashes.size).size - 1;
  };

  private updateLog(replica: Replica, state: PublishedState, isSameLeader: boolean): void {
    const { member, term, log, hasLog } = replica;
    const { lastIndex, snapshotIndex: before } = log;
    const committedTerm = this.knownTermAt(replica, replica.commitIndex) ?? inSnapshot;
    const { snapshotIndex = hasLog ? before : 0, firstIndex = snapshotIndex + 1 } = state;
    log.snapshotIndex = snapshotIndex;
    if (snapshotIndex !== before)
      this.host.onChange({ kind: 'snapshot', member, term, index: snapshotIndex });
    if (state.log === undefined) return;
    replica.hasLog = true;
    if (!hasLog) this.host.declare('logMatching');
    // The entries that an earlier snapshot had covered are new again.
    const changed = Math.min(
      log.replace(firstIndex, state.log, this.hashOf),
      snapshotIndex < before ? snapshotIndex + 1 : Infinity,
    );
    const index = Math.max(changed, snapshotIndex + 1);
    const removed = Math.max(0, lastIndex + 1 - index);
    if (index <= Math.max(lastIndex, log.lastIndex)) {
      const [terms, isLeader] = [log.terms.slice(index), replica.role === 'leader'];
      this.host.onChange({ kind: 'log', member, term, index, terms, removed, isLeader, isRecovery: !hasLog });
      replica.comparedIndex = Math.min(replica.comparedIndex, index - 1);
      this.matchLogs(replica, index);
    }
    if (removed > 0 && isSameLeader)
      this.host.report(
        'logMatching',
        about('overwrittenLeaderEntry').msg(
          'raft/leader-overwrote',
          '{member} removed or changed its entry {index} as the leader of term {leaderTerm}',
          {
            member: this.host.nameOf(member),
            index,
            leaderTerm: term,
          },
        ),
        rules.truncation,
      );
    if (removed > 0 && index <= replica.commitIndex && !log.has(replica.commitIndex, committedTerm))
      this.host.report(
        'stateMachineSafety',
        about('removedCommittedEntry').msg(
          'raft/own-commit-removed',
          '{member} removed entry {index}, which it had committed',
          {
            member: this.host.nameOf(member),
            index: replica.commitIndex,
          },
        ),
        snapshotIndex < before ? rules.oldSnapshot : rules.truncation,
      );
    if (!hasLog || removed > 0) this.checkCopies(replica, hasLog ? 'truncation' : 'restart');
    if (!hasLog) this.checkRecoveredTerm(replica);
  }

  /** A member that goes back before the term of its entries would let an older leader replace them. */
  private checkRecoveredTerm(replica: Replica): void {
    const [index, term] = this.lastCommitted;
    if (!this.hasFixedQuorum || replica.term >= term || !replica.log.has(index, term)) return;
    const keepers = this.replicas.filter(
      (each) => !each.hasLog || (each.log.has(index, term) && each.term >= term),
    );
    if (this.isMajority(keepers.length)) return;
    this.host.report(
      'durableState',
      about('lostVote').msg(
        'raft/term-lost',
        '{member} restarted in term {recoveredTerm}, although the majority of the committed entry {index} of term {term} depends on it',
        { member: this.host.nameOf(replica.member), recoveredTerm: replica.term, index, term },
      ),
      rules.persistence,
    );
  }

  private matchLogs(replica: Replica, from: number): void {
    const { member, log } = replica;
    for (let index = from; index <= log.lastIndex; index++) {
      const [term, previousTerm] = [log.termAt(index), this.knownTermAt(replica, index - 1)];
      if (term === inSnapshot || previousTerm === undefined) continue;
      const violation = this.safety.addEntry(member, index, term, previousTerm, log.hashes[index] as number);
      if (violation !== null) return this.reportIfAny('logMatching', violation, rules.consistencyCheck);
    }
  }

  // --- Commits

  private updateCommit(replica: Replica, commitIndex: number): void {
    const { member, term, log } = replica;
    if (this.commitIndexMax < 0) {
      for (const each of ['leaderCompleteness', 'stateMachineSafety'] as const) this.host.declare(each);
      if (this.hasFixedQuorum)
        for (const each of ['quorumDurable', 'durableState'] as const) this.host.declare(each);
    }
    // A member may know of commits whose entries it has yet to receive.
    const end = Math.min(commitIndex, log.lastIndex);
    if (end > replica.commitIndex) this.host.onChange({ kind: 'commit', member, term, index: end });
    replica.commitIndex = end;
    this.commitIndexMax = Math.max(this.commitIndexMax, end);
    const [before] = this.lastCommitted;
    for (let index = Math.max(replica.comparedIndex, log.snapshotIndex) + 1; index <= end; index++)
      this.commit(replica, index);
    replica.comparedIndex = Math.max(replica.comparedIndex, end);
    if (this.lastCommitted[0] > before && this.checkCopies(replica, 'commit')) this.checkRivals(replica);
  }

  private commit({ member, term: duringTerm, log }: Replica, index: number): void {
    const [term, hash] = [log.termAt(index), log.hashes[index] as number];
    if (term === inSnapshot) return;
    const first = (this.committed[index] ??= { term, hash, member });
    if (index > this.lastCommitted[0]) this.lastCommitted = [index, term, duringTerm];
    if (first.term === term && first.hash === hash) return;
    const { nameOf } = this.host;
    this.host.report(
      'stateMachineSafety',
      about('differentCommits').msg(
        'raft/committed-entry-differs',
        '{member} committed entry {index} of term {term}, but {other} had committed a different entry {index}, of term {otherTerm}',
        { member: nameOf(member), index, term, other: nameOf(first.member), otherTerm: first.term },
      ),
      rules.commit,
    );
  }

  /** Checks that a majority has the last committed entry, after `cause` has happened on a member. */
  private checkCopies(replica: Replica, cause: 'commit' | 'restart' | 'truncation'): boolean {
    const [index, term] = this.lastCommitted;
    if (!this.hasFixedQuorum || (cause !== 'commit' && replica.log.has(index, term))) return true;
    const lacking = this.replicas.filter(({ hasLog, log }) => hasLog && !log.has(index, term));
    if (this.isMajority(this.replicas.length - lacking.length)) return true;
    const missing = this.namesOf(lacking.map(({ member }) => member));
    const fields = { member: this.host.nameOf(replica.member), index, term, missing };
    if (cause === 'commit')
      this.host.report(
        'quorumDurable',
        msg(
          'raft/commit-without-majority',
          '{member} committed entry {index} of term {term}, but no majority has it: it is not in the logs of {missing}',
          fields,
        ),
        rules.commit,
      );
    else if (cause === 'restart')
      this.host.report(
        'durableState',
        about('lostCommittedEntry').msg(
          'raft/committed-entry-lost',
          'entry {index} of term {term} was committed, but since the restart of {member} no majority has it: it is not in the logs of {missing}',
          fields,
        ),
        rules.persistence,
      );
    else
      this.host.report(
        'quorumDurable',
        about('removedCommittedEntry').msg(
          'raft/committed-entry-removed',
          '{member} removed entry {index} of term {term}, which was committed, so no majority has it: it is not in the logs of {missing}',
          fields,
        ),
        rules.truncation,
      );
    return false;
  }

  /**
   * Checks that no member could be elected without the last committed entry. That finds figure 8 of the Raft
   * paper at its step (c), whether or not the run goes on to (d).
   */
  private checkRivals(committer: Replica): void {
    const [index, term] = this.lastCommitted;
    // A protocol without votes, such as Viewstamped Replication, chooses its leader's log in another way.
    if (!this.hasFixedQuorum || !committer.hasVote) return;
    for (const rival of this.replicas) {
      const end = rival.log.has(index, term) ? null : this.endOf(rival);
      // A log of an earlier term is behind that of every member that has the entry.
      if (end === null || end.term <= term) continue;
      const wouldVote = (voter: Replica): boolean => {
        const own = voter.hasLog ? this.endOf(voter) : null;
        return voter === rival || (own !== null && !isBehind(end, own));
      };
      if (!this.isMajority(this.replicas.filter(wouldVote).length)) continue;
      const { nameOf } = this.host;
      this.host.report(
        'leaderCompleteness',
        about('overwritableCommit').msg(
          'raft/rival-can-win',
          '{member} committed entry {index} of term {term}, but {other} lacks it and can still be elected, because its log ends in term {otherTerm}',
          { member: nameOf(committer.member), index, term, other: nameOf(rival.member), otherTerm: end.term },
        ),
        rules.ownTerm,
      );
    }
  }

  private checkSnapshot({ member, log: { snapshotIndex: index } }: Replica): void {
    if (this.commitIndexMax < 0 || index <= this.commitIndexMax) return;
    this.host.report(
      'stateMachineSafety',
      about('uncommittedSnapshot').msg(
        'raft/uncommitted-snapshot',
        '{member} has a snapshot up to entry {index}, which is not committed',
        {
          member: this.host.nameOf(member),
          index,
        },
      ),
      rules.snapshot,
    );
  }
}
