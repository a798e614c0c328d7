/**
 * Invariants after every event: Raft's, and what a client was promised. They see what members did through `Observation` calls, never a
 * member's inside, and each call costs O(1): what holds for all pairs of logs is kept as one table of "who else had this (index, term)".
 *
 * The first four are the safety properties of the Raft paper (Ongaro and Ousterhout 2014, figure 3); "append only" is part of log matching
 * here.
 *
 *     index     1  2  3
 *     n1        1  1  2      <- term of each entry
 *     n2        1  2  2         broken: log matching. Both hold entry 3 of term 2, but not the same before it
 *
 * What quorums really did is in quorum_invariants.ts, with its guarantees. The report shows all in the order of `invariantGuarantees`.
 */
import type { WatchCreateRequest, WatchResponse } from '../../../core/api/watch.ts';
import { assert } from '../../../core/base/assert.ts';
import { memberLimits, nsPerMs, unappliedEntriesMax } from '../../../core/limits.ts';
import { answerGuarantees, Answers } from './response_invariants.ts';
import { Audit, auditGuarantees } from './backend_invariants.ts';
import { Conduct, conductGuarantees } from './ordering_invariants.ts';
import {
  Ballots,
  DurableLogs,
  quorumGuarantees,
  Standing,
  standingGuarantees,
  type Voters,
} from './quorum_invariants.ts';
import { msg, type PendingMessage, type StructuredMessage } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';

/** What one member must keep in order by itself: see `Upkeep`. */
const upkeepGuarantees = {
  consistentIndex: {
    id: 'etcd/consistent-index',
    guarantee:
      'The index that a backend says it holds the effects of never goes back and is never ahead of what was applied (etcd: consistent_index).',
  },
  keptRevisions: {
    id: 'etcd/compaction-preserves-reads',
    guarantee:
      'What readers and watchers from the compacted revision on are entitled to is the same before and after its removals (etcd: Compact).',
  },
  equalHashes: {
    id: 'etcd/hash-kv',
    guarantee:
      'Members that hash the same revision after the same compaction get the same hash (etcd: HashKV).',
  },
  boundedQueues: {
    id: 'etcd/bounded-queues',
    guarantee: 'No queue of a member grows beyond its limit, and nothing waits longer than its time.',
  },
} as const satisfies Record<string, Property>;

export const invariantGuarantees = {
  electionSafety: {
    id: 'raft/election-safety',
    guarantee: 'At most one member becomes leader in a term (Raft paper, Election Safety).',
  },
  logMatching: {
    id: 'raft/log-matching',
    guarantee:
      'If two logs hold an entry with the same index and term, the logs are identical up to there (Raft paper, Log Matching).',
  },
  leaderCompleteness: {
    id: 'raft/leader-completeness',
    guarantee:
      'An entry committed in a term is in the log of every later leader (Raft paper, Leader Completeness).',
  },
  stateMachineSafety: {
    id: 'raft/state-machine-safety',
    guarantee:
      'No two members apply different entries at the same index, and equal entries give equal states (Raft paper, State Machine Safety).',
  },
  durablePromise: {
    id: 'raft/durable-state',
    guarantee:
      'What a member acknowledged (entries, its vote, its term) is still on its disk after a restart (Raft thesis 3.8).',
  },
  ackedWrites: {
    id: 'etcd/acknowledged-writes',
    guarantee:
      'A write that a client was told succeeded is in the log of every later leader (etcd API, Durability).',
  },
  ...quorumGuarantees,
  ...upkeepGuarantees,
  ...standingGuarantees,
  ...conductGuarantees,
  ...answerGuarantees,
  ...auditGuarantees,
  noPanic: {
    id: 'etcd/no-panic',
    guarantee: 'No member ever finds itself in a state that its own assertions rule out (etcd: no panic).',
  },
} as const satisfies Record<string, Property>;

export type InvariantName = keyof typeof invariantGuarantees;

/** What these find is no loss by itself: it says why one came, or may come. */
export const reasonInvariants: ReadonlySet<InvariantName> = new Set(
  Object.keys({ ...conductGuarantees, ...answerGuarantees, ...auditGuarantees }) as InvariantName[],
);

/** When one of these breaks nothing is lost yet: a run goes on to its end, so that it can be seen what comes of it. */
export const latentInvariants: ReadonlySet<InvariantName> = new Set([
  'quorumDurable',
  'boundedQueues',
  ...reasonInvariants,
]);

export interface InvariantViolation {
  readonly invariant: InvariantName;
  readonly description: StructuredMessage;
  readonly members: readonly number[];
}

/** What a LogReader says of an entry that was applied long ago and is in the member's snapshot now. */
export const inSnapshot = -2;

/** Reads a member's log: the term of the entry at an index, -1 if the log does not hold it, or `inSnapshot`. */
type LogReader = (index: number) => number;

interface EntryFact {
  readonly term: number;
  /** One of another term at the same index. */
  readonly rival: EntryFact | undefined;
  readonly previousTerm: number;
  readonly hash: number;
  readonly firstSeenOn: number;
}

interface Promises {
  term: number;
  vote: number;
  /** Highest log index acknowledged to a leader, and the entry's term. */
  index: number;
  indexTerm: number;
  /** Highest index whose effects its backend was found to hold. */
  consistentIndex: number;
}

/** Of each invariant the first violations are told: once logs differ, every further entry differs. */
const violationsKept = 3;

function zeros(): Record<InvariantName, number> {
  const counts = Object.keys(invariantGuarantees).map((name) => [name, 0] as const);
  return Object.fromEntries(counts) as Record<InvariantName, number>;
}

export class Invariants {
  /** The first of each kind, in the order they were found. */
  readonly violations: InvariantViolation[] = [];
  /** How often each was found broken. */
  readonly broken = zeros();
  /** Whether nobody promised that this would not happen; the world knows what its disks did. */
  expects: (violation: InvariantViolation) => boolean = () => false;
  /** What broke, but was to be expected: the first of each kind, and how often. */
  readonly expected: InvariantViolation[] = [];
  readonly brokenAsExpected = zeros();
  /** How often each was looked at, for the report: a check that never looked has not passed. */
  readonly looked = zeros();
  /** The last entry that anybody knows to be committed. */
  committedIndex = 0;
  /** Who has found at a start another entry in the place of one that it had acknowledged. */
  readonly hasOldTail = new Set<number>();

  /** What the members' disks really hold of their logs. */
  readonly logs: DurableLogs;
  readonly ballots: Ballots;
  /** What a member must keep in order by itself. */
  readonly upkeep: Upkeep;
  /** Whether the members stand, and know who they are. */
  readonly standing: Standing;
  /** What must not happen too early. */
  readonly conduct: Conduct;
  /** What no history can judge. */
  readonly answers: Answers;
  /** What is held twice. */
  readonly audit: Audit;

  private readonly leaderOfTerm = new Map<number, number>();
  private readonly entriesByIndex: EntryFact[] = [];
  private readonly appliedHashes: number[] = [];
  private readonly appliedDigests: number[] = [];
  private readonly promises: Promises[];
  private committedTerm = 0;
  private committedDuringTerm = 0;
  private ackedIndex = 0;
  private ackedTerm = 0;
  private ackedDuringTerm = 0;
  /** Up to here a leader counted, and a quorum's disks held it. */
  private quorumIndex = 0;
  private readonly nameOf: (member: number) => string;

  constructor(members: number, nameOf: (member: number) => string) {
    this.nameOf = nameOf;
    const tell = (invariant: InvariantName, description: StructuredMessage, about: readonly number[]): void =>
      this.violate(invariant, description, about);
    this.logs = new DurableLogs(members);
    this.ballots = new Ballots(nameOf, tell, this.looked);
    this.upkeep = new Upkeep(members, nameOf, tell, this.looked);
    this.standing = new Standing(nameOf, tell, this.looked);
    this.conduct = new Conduct(nameOf, tell, this.looked);
    this.answers = new Answers(nameOf, tell, this.looked);
    this.audit = new Audit(nameOf, tell, this.looked);
    this.promises = Array.from({ length: members + 1 }, () => ({
      term: 0,
      vote: 0,
      index: 0,
      indexTerm: 0,
      consistentIndex: 0,
    }));
  }

  violate(invariant: InvariantName, description: StructuredMessage, members: readonly number[]): void {
    const violation = { invariant, description, members };
    const expected = this.expects(violation);
    const count = ++(expected ? this.brokenAsExpected : this.broken)[invariant];
    if (count <= violationsKept) (expected ? this.expected : this.violations).push(violation);
  }

  /** A member became leader. `termAt` reads its log. */
  onLeader(member: number, term: number, termAt: LogReader): void {
    this.looked.electionSafety++;
    const other = this.leaderOfTerm.get(term);
    if (other !== undefined && other !== member) {
      this.violate(
        'electionSafety',
        msg('raft/two-leaders', '{first} and {second} both led term {term}', {
          first: this.nameOf(other),
          second: this.nameOf(member),
          term,
        }),
        [other, member],
      );
    }
    this.leaderOfTerm.set(term, member);
    this.mustHold('leaderCompleteness', msg('raft/committed', 'committed'), member, term, termAt, [
      this.committedIndex,
      this.committedTerm,
      this.committedDuringTerm,
    ]);
    this.mustHold('ackedWrites', msg('raft/acknowledged', 'acknowledged to a client'), member, term, termAt, [
      this.ackedIndex,
      this.ackedTerm,
      this.ackedDuringTerm,
    ]);
  }

  private mustHold(
    invariant: InvariantName,
    what: StructuredMessage,
    leader: number,
    leaderTerm: number,
    termAt: LogReader,
    [index, term, duringTerm]: readonly [number, number, number],
  ): void {
    this.looked[invariant]++;
    // A late winner of an older term owes nothing to a newer one.
    if (index === 0 || duringTerm >= leaderTerm) return;
    const found = termAt(index);
    if (found === term || found === inSnapshot) return;
    const holds =
      found < 0
        ? msg('raft/entry-absent', 'does not have it')
        : msg('raft/entry-of-other-term', 'has an entry of term {term} there', { term: found });
    this.violate(
      invariant,
      msg(
        'raft/leader-lacks-entry',
        '{member} leads term {leaderTerm}, but its log {found}: entry {index} of term {term} was {status} in term {duringTerm}',
        { member: this.nameOf(leader), leaderTerm, found: holds, index, term, status: what, duringTerm },
      ),
      [leader],
    );
  }

  /** An entry of a member's log, behind an entry of `previousTerm`: as it is put there, or as a start finds it. */
  matchLogs(member: number, index: number, term: number, previousTerm: number, hash: number): void {
    this.looked.logMatching++;
    const rival = this.entriesByIndex[index];
    let known = rival;
    while (known !== undefined && known.term !== term) known = known.rival;
    if (known === undefined) {
      this.entriesByIndex[index] = { term, rival, previousTerm, hash, firstSeenOn: member };
    } else if (known.previousTerm !== previousTerm || known.hash !== hash) {
      const what =
        known.hash !== hash
          ? msg('raft/different-data', 'different data')
          : msg('raft/different-prefix', 'different entries before them');
      this.violate(
        'logMatching',
        msg('raft/logs-differ', '{first} and {second} hold entry {index} of term {term} with {difference}', {
          first: this.nameOf(known.firstSeenOn),
          second: this.nameOf(member),
          index,
          term,
          difference: what,
        }),
        [known.firstSeenOn, member],
      );
    }
  }

  /** A member put an entry into its log behind an entry of `previousTerm`. */
  onAppend(member: number, index: number, term: number, previousTerm: number, hash: number): void {
    this.matchLogs(member, index, term, previousTerm, hash);
    // A conflicting suffix was cut off with the new leader's consent: what was promised about it is void.
    const promise = this.promises[member] as Promises;
    if (index <= promise.index && (index < promise.index || term !== promise.indexTerm)) {
      promise.index = index - 1;
      promise.indexTerm = previousTerm;
    }
  }

  /** A member learnt that everything up to the entry (index, term) is committed. */
  onCommit(memberTerm: number, index: number, term: number): void {
    if (index <= this.committedIndex) return;
    this.committedIndex = index;
    this.committedTerm = term;
    this.committedDuringTerm = memberTerm;
  }

  /**
   * A leader counted everything up to (index, term) as committed, or a member told a client so. The voters are those the member
   * knows: where the configuration changed in the same step, it was counted with the one before or the one after.
   */
  onQuorum(member: number, index: number, term: number, before: Voters, after: Voters): void {
    this.looked.quorumDurable++;
    if (index <= this.quorumIndex) return;
    const { logs } = this;
    if (logs.quorumHolds(before, index, term) || (after !== before && logs.quorumHolds(after, index, term))) {
      this.quorumIndex = index;
      return;
    }
    const missing = logs.without(after, index, term);
    const names = missing.map((each) => this.nameOf(each));
    this.violate(
      'quorumDurable',
      msg(
        'raft/commit-without-quorum',
        '{member} counts entry {index} of term {term} as committed, but it is not on the disks of {missing}: no quorum holds it',
        { member: this.nameOf(member), index, term, missing: names },
      ),
      missing,
    );
    // Told once: what is committed behind it stands on the same ground.
    this.quorumIndex = index;
  }

  /** A member applied an entry; `digest` is the state's digest afterwards. */
  onApply(member: number, index: number, hash: number, digest: number): void {
    this.looked.stateMachineSafety++;
    const known = this.appliedHashes[index];
    if (known === undefined) {
      assert(index > 0, 'log indexes start at 1');
      this.appliedHashes[index] = hash;
      this.appliedDigests[index] = digest;
      return;
    }
    if (known !== hash) {
      this.violate(
        'stateMachineSafety',
        msg('raft/applied-entry-differs', '{member} applied another entry at index {index} than the first', {
          member: this.nameOf(member),
          index,
        }),
        [member],
      );
    } else if (this.appliedDigests[index] !== digest) {
      this.violate(
        'stateMachineSafety',
        msg(
          'raft/state-differs',
          '{member} has another state after applying entry {index} than the first that applied it',
          { member: this.nameOf(member), index },
        ),
        [member],
      );
    }
  }

  /** A snapshot replaced a member's state by the one after entry `index`. */
  onInstalled(member: number, index: number, digest: number): void {
    this.looked.stateMachineSafety++;
    const known = this.appliedDigests[index];
    if (known === undefined || known === digest) return;
    this.violate(
      'stateMachineSafety',
      msg(
        'raft/snapshot-state-differs',
        '{member} has another state after the snapshot at entry {index} than the first that applied it',
        { member: this.nameOf(member), index },
      ),
      [member],
    );
  }

  /** A member answered a client's write with success; the write is the entry (index, term). */
  onAcked(memberTerm: number, index: number, term: number): void {
    if (index <= this.ackedIndex) return;
    this.ackedIndex = index;
    this.ackedTerm = term;
    this.ackedDuringTerm = memberTerm;
  }

  /** A member told another one that it has entries up to (index, term) for good. */
  onPromisedAppend(member: number, index: number, term: number): void {
    const promise = this.promises[member] as Promises;
    if (index <= promise.index || term === inSnapshot) return;
    promise.index = index;
    promise.indexTerm = term;
  }

  /** A member granted its vote. */
  onPromisedVote(member: number, term: number, vote: number): void {
    this.ballots.onVote(member, term, vote);
    const promise = this.promises[member] as Promises;
    if (term < promise.term) return;
    promise.term = term;
    promise.vote = vote;
  }

  /** A member handled an input without a panic. */
  onInput(): void {
    this.looked.noPanic++;
  }

  /** An assertion of the core failed inside a member. */
  onPanic(member: number, text: string): void {
    this.violate(
      'noPanic',
      msg('etcd/panic', '{member} panicked: {text}', { member: this.nameOf(member), text }),
      [member],
    );
  }

  /**
   * What a member's backend holds after a start: the effects of all entries up to `consistentIndex`, with their digest. Its log
   * ends at `lastIndex`. Replaying the log from there is judged entry by entry, by `onApply`. `isDurable`: it was read from the platter;
   * what only the page cache had, a power loss may still take.
   */
  onRecoveredState(
    member: number,
    consistentIndex: number,
    lastIndex: number,
    digest: number,
    isDurable = true,
  ): void {
    this.looked.durablePromise++;
    this.looked.stateMachineSafety++;
    const promise = this.promises[member] as Promises;
    const name = this.nameOf(member);
    const tell = (description: PendingMessage<'member'>): void =>
      this.violate('durablePromise', description({ member: name }), [member]);
    if (consistentIndex > lastIndex) {
      tell((context) =>
        msg(
          'storage/backend-ahead-of-log',
          "{member}'s backend holds entry {consistentIndex}, but its log ends at {lastIndex}",
          { ...context, consistentIndex, lastIndex },
        ),
      );
    }
    // A log without entries is a new disk's.
    if (lastIndex > 0 && consistentIndex < promise.consistentIndex) {
      tell((context) =>
        msg(
          'storage/backend-lost-entries',
          "{member}'s backend held entry {before} after an earlier start, and now only {consistentIndex}",
          { ...context, before: promise.consistentIndex, consistentIndex },
        ),
      );
    }
    if (isDurable || consistentIndex < promise.consistentIndex) promise.consistentIndex = consistentIndex;
    const known = this.appliedDigests[consistentIndex];
    if (known === undefined || known === digest) return;
    this.violate(
      'stateMachineSafety',
      msg(
        'raft/restart-state-differs',
        '{member} has another state at entry {consistentIndex} after its restart than the first that applied it',
        { member: name, consistentIndex },
      ),
      [member],
    );
  }

  /** A member has read its disk after a start. */
  onRecovered(member: number, term: number, vote: number, termAt: LogReader): void {
    this.looked.durablePromise++;
    const promise = this.promises[member] as Promises;
    const name = this.nameOf(member);
    if (term < promise.term || (term === promise.term && vote !== promise.vote)) {
      this.violate(
        'durablePromise',
        msg(
          'raft/vote-lost',
          '{member} voted for {candidate} in term {voteTerm}; after its restart its disk says term {term}, vote {vote}',
          {
            member: name,
            candidate: this.nameOf(promise.vote),
            voteTerm: promise.term,
            term,
            vote: vote === 0 ? 'none' : this.nameOf(vote),
          },
        ),
        [member],
      );
      promise.term = 0;
    }
    const found = promise.index > 0 ? termAt(promise.index) : inSnapshot;
    if (found !== inSnapshot && found !== promise.indexTerm) {
      if (found > 0) this.hasOldTail.add(member);
      this.violate(
        'durablePromise',
        msg(
          'raft/entry-lost',
          '{member} acknowledged entry {index} of term {term}; after its restart its disk does not have it',
          { member: name, index: promise.index, term: promise.indexTerm },
        ),
        [member],
      );
      promise.index = 0;
    }
  }
}

// --- what one member must keep in order by itself

type UpkeepInvariant = keyof typeof upkeepGuarantees;

/** What is looked at after every input. */
export interface UpkeepGauges {
  readonly inflightMessages: number;
  readonly unappliedEntries: number;
  readonly watchAnswers: number;
  readonly watchControls: number;
  readonly overdueNs: number;
  readonly appliedIndex: number;
  readonly consistentIndex: number;
}

/** Those that the member was started with: a run may have drawn smaller ones than etcd's. */
type Bounds = Readonly<Record<'inflightMessagesMax' | 'watchChannelSlots' | 'watchControlSlots', number>>;

/** A hash of all that is readable at a revision, after a compaction. */
interface RevisionHash {
  readonly revision: number;
  readonly compactRevision: number;
  readonly hash: number;
}

/**
 * Committed entries that may wait to be applied: a member refuses requests from the first number on; as many again may be on their
 * way to a quorum by then.
 */
const unappliedMax = 2 * unappliedEntriesMax;

interface Kept {
  consistentIndex: number;
  /** What the backend held at the last start: it may be ahead of the log that is replayed. */
  recoveredIndex: number;
  /** Said of each queue once until it is within its bound again. */
  overfull: boolean;
  /** Readable contents when the removals of a compaction were planned. */
  planned: readonly RevisionHash[];
}

const resources = {
  inflightAppends: msg('limit/inflight-appends', 'appends to one follower without an answer'),
  unappliedEntries: msg('limit/unapplied-entries', 'committed entries that are not applied'),
  watchResponses: msg('limit/watch-responses', 'answers in the channel of a watch stream'),
  watchControls: msg('limit/watch-controls', "answers to a watch stream's requests"),
  appendBytes: msg('limit/append-bytes', 'bytes in one append'),
  watchBytes: msg('limit/watch-bytes', 'bytes in one answer to a watch'),
  inflightSnapshots: msg('limit/inflight-snapshots', 'snapshots on their way'),
};

type Tell = (invariant: UpkeepInvariant, description: StructuredMessage, members: readonly number[]) => void;

/**
 * A member's queues stay within their bounds, its backend's index in step, its history of revisions readable.
 *
 * A compaction may remove only what nobody can read any more. So what is readable is hashed when the removals are planned and again when
 * they are done, and members that hash the same revision after the same compaction must agree (etcd: HashKV).
 */
class Upkeep {
  /** By stream and watch: whether it wants large answers in parts. */
  private readonly wantsParts = new Map<number, Map<number, boolean>>();
  private readonly nameOf: (member: number) => string;
  private readonly tell: Tell;
  private readonly looked: Record<UpkeepInvariant, number>;
  private readonly kept: readonly Kept[];
  private lastHash: RevisionHash | null = null;
  /** The first hash of each revision after each compaction, and whose it is. */
  private readonly hashes = new Map<
    number,
    Map<number, { readonly hash: number; readonly member: number }>
  >();

  constructor(
    members: number,
    nameOf: (member: number) => string,
    tell: Tell,
    looked: Record<UpkeepInvariant, number>,
  ) {
    this.nameOf = nameOf;
    this.tell = tell;
    this.looked = looked;
    this.kept = Array.from({ length: members + 1 }, () => ({
      consistentIndex: 0,
      recoveredIndex: 0,
      overfull: false,
      planned: [],
    }));
  }

  /** A member has read its disk, or a snapshot replaced its state: its backend holds the effects up to this entry. */
  onRestored(member: number, consistentIndex: number): void {
    const kept = this.kept[member] as Kept;
    kept.consistentIndex = consistentIndex;
    kept.recoveredIndex = consistentIndex;
    kept.planned = [];
    kept.overfull = false;
  }

  /** After every input of a member. */
  onGauges(member: number, gauges: UpkeepGauges, bounds: Bounds = memberLimits): void {
    this.looked.boundedQueues++;
    this.looked.consistentIndex++;
    const kept = this.kept[member] as Kept;
    const { consistentIndex, appliedIndex } = gauges;
    if (consistentIndex !== kept.consistentIndex)
      this.onConsistentIndex(member, consistentIndex, appliedIndex);
    const overfull =
      gauges.inflightMessages > bounds.inflightMessagesMax ||
      gauges.unappliedEntries > unappliedMax ||
      gauges.watchAnswers > bounds.watchChannelSlots ||
      gauges.watchControls > bounds.watchControlSlots ||
      gauges.overdueNs > 0;
    if (overfull && !kept.overfull) this.onOverfull(member, gauges, bounds);
    kept.overfull = overfull;
  }

  private onConsistentIndex(member: number, consistentIndex: number, appliedIndex: number): void {
    const kept = this.kept[member] as Kept;
    const name = this.nameOf(member);
    if (consistentIndex < kept.consistentIndex) {
      const description = msg(
        'storage/consistent-index-decreased',
        "{member}'s backend went back from entry {before} to {consistentIndex}",
        { member: name, before: kept.consistentIndex, consistentIndex },
      );
      this.tell('consistentIndex', description, [member]);
    }
    if (consistentIndex > appliedIndex && consistentIndex > kept.recoveredIndex) {
      const description = msg(
        'storage/consistent-index-ahead',
        "{member}'s backend says that it holds entry {consistentIndex}, but only {appliedIndex} is applied",
        { member: name, consistentIndex, appliedIndex },
      );
      this.tell('consistentIndex', description, [member]);
    }
    kept.consistentIndex = consistentIndex;
  }

  private onOverfull(member: number, gauges: UpkeepGauges, bounds: Bounds): void {
    const { inflightMessages, unappliedEntries, watchAnswers, watchControls, overdueNs } = gauges;
    const queues: readonly (readonly [StructuredMessage, number, number])[] = [
      [resources.inflightAppends, inflightMessages, bounds.inflightMessagesMax],
      [resources.unappliedEntries, unappliedEntries, unappliedMax],
      [resources.watchResponses, watchAnswers, bounds.watchChannelSlots],
      [resources.watchControls, watchControls, bounds.watchControlSlots],
    ];
    for (const [what, count, max] of queues) this.onBounded(member, what, count, max);
    if (overdueNs <= 0) return;
    const late = msg('limit/overdue-by', '{overdueMs} ms after its time was over', {
      overdueMs: Math.round(overdueNs / nsPerMs),
    });
    this.tell(
      'boundedQueues',
      msg('limit/request-overdue', 'on {member} a proposal or read still waited {late}', {
        member: this.nameOf(member),
        late,
      }),
      [member],
    );
  }

  /** An append of several entries: a single one may have any size. */
  onAppendSent(member: number, bytes: number, bytesMax: number): void {
    this.onBounded(member, resources.appendBytes, bytes, bytesMax);
  }

  /** A member is asked for a watch. */
  onWatchAsked(stream: number, { watch_id: id = 0, fragment }: WatchCreateRequest): void {
    const known = this.wantsParts.get(stream) ?? new Map<number, boolean>();
    // An id that is asked for twice, or that the member may choose, may be another watch's.
    if (id === 0) known.clear();
    this.wantsParts.set(stream, known.set(id, fragment === true && !known.has(id) && !known.has(0)));
  }

  /** Counts keys and values alone. A single event may have any size. */
  onWatchAnswer(
    member: number,
    stream: number,
    { watch_id: id, events }: WatchResponse,
    bytesMax: number,
  ): void {
    if (events.length < 2 || this.wantsParts.get(stream)?.get(id) !== true) return;
    const bytes = events.reduce((sum, { kv }) => sum + kv.key.length + kv.value.length, 0);
    this.onBounded(member, resources.watchBytes, bytes, bytesMax);
  }

  onSnapshotSent(member: number, underWay: number, max: number): void {
    this.onBounded(member, resources.inflightSnapshots, underWay, max);
  }

  private onBounded(member: number, what: StructuredMessage, count: number, max: number): void {
    if (count > max)
      this.tell(
        'boundedQueues',
        msg('limit/exceeded', '{member} has {count} {resource}; the limit is {max}', {
          member: this.nameOf(member),
          count,
          resource: what,
          max,
        }),
        [member],
      );
  }

  // --- revisions

  /** A compaction is planned, or its removals are done: what is readable at some revisions, which must be the same both times. */
  onCompaction(member: number, isDone: boolean, hashes: readonly RevisionHash[]): void {
    const kept = this.kept[member] as Kept;
    for (const hash of hashes) this.onHash(member, hash);
    if (!isDone) {
      kept.planned = hashes;
      return;
    }
    this.looked.keptRevisions++;
    for (const { revision, compactRevision, hash } of kept.planned) {
      const now = hashes.find(
        (each) => each.revision === revision && each.compactRevision === compactRevision,
      );
      if (now === undefined || now.hash === hash) continue;
      const description = msg(
        'storage/compaction-changed-read',
        'after the removals of the compaction at revision {compactRevision}, {member} reads something else at revision {revision} than before',
        { compactRevision, member: this.nameOf(member), revision },
      );
      this.tell('keptRevisions', description, [member]);
    }
    kept.planned = [];
  }

  /** Revisions to hash again when the removals are done. */
  plannedRevisions(member: number): readonly number[] {
    return (this.kept[member] as Kept).planned.map(({ revision }) => revision);
  }

  /** A member hashed all that is readable at a revision. */
  onHash(member: number, { revision, compactRevision, hash }: RevisionHash): void {
    this.looked.equalHashes++;
    const last = this.lastHash;
    this.lastHash = { revision, compactRevision, hash };
    // Each revision has a change. A hash that misses it would call any two stores equal.
    if (last?.hash === hash && last.revision !== revision && last.compactRevision === compactRevision) {
      const description = msg(
        'storage/stale-hash',
        '{member} gave revision {revision} the hash of revision {hashedRevision}',
        { member: this.nameOf(member), revision, hashedRevision: last.revision },
      );
      this.tell('equalHashes', description, [member]);
    }
    let ofRevision = this.hashes.get(revision);
    if (ofRevision === undefined) this.hashes.set(revision, (ofRevision = new Map()));
    const known = ofRevision.get(compactRevision);
    if (known === undefined) ofRevision.set(compactRevision, { hash, member });
    else if (known.hash !== hash) {
      const names =
        known.member === member
          ? this.nameOf(member)
          : msg('storage/two-members', '{first} and {second}', {
              first: this.nameOf(known.member),
              second: this.nameOf(member),
            });
      const description = msg(
        'storage/hashes-differ',
        '{members} gave two hashes of revision {revision} after the compaction at {compactRevision}: {firstHash} and {hash}',
        { members: names, revision, compactRevision, firstHash: known.hash, hash },
      );
      this.tell('equalHashes', description, [known.member, member]);
    }
  }
}
