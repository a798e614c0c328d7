/**
 * The safety invariants that are checked after every event: Raft's, and etcd's guarantees to clients. They
 * see members only through calls from `Observation`. Each call costs O(1).
 *
 * The first four are the safety properties of the Raft paper, which sim/checkers/consensus defines for any
 * protocol. Leader Append-Only is covered by log matching.
 *
 * The other *_invariants.ts files add more. Reports list them all in the order of `invariantGuarantees`.
 */
import type { WatchCreateRequest, WatchResponse } from '../../../../core/api/watch.ts';
import { assert } from '../../../../core/base/assert.ts';
import { memberLimits, nsPerMs, unappliedEntriesMax } from '../../../../core/limits.ts';
import { responseGuarantees, ResponseInvariants } from './response_invariants.ts';
import { Audit, auditGuarantees } from './backend_invariants.ts';
import { ClientInvariants } from './client_invariants.ts';
import { LeaseInvariants } from './lease_invariants.ts';
import { OrderingInvariants } from './ordering_invariants.ts';
import { orderingGuarantees } from './ordering_guarantees.ts';
import {
  ElectionInvariants,
  DurableLogs,
  quorumGuarantees,
  HealthInvariants,
  healthGuarantees,
  type Voters,
} from './quorum_invariants.ts';
import { msg, type PendingMessage, type StructuredMessage } from '../../../base/message.ts';
import { consensusGuarantees } from '../../../checkers/consensus/guarantees.ts';
import {
  inSnapshot,
  type LogReader,
  RaftSafety,
  type SafetyViolation,
  type SettledEntry,
} from '../../../checkers/consensus/raft_safety.ts';
import type { Property } from '../../../trace/violation.ts';
import type { SourceLocation } from '../../../trace/violation.ts';
import { type Timing, timingOf } from './timing.ts';
import { about } from '../../../trace/subject.ts';

/** The invariants of a single member's state: see `LocalInvariants`. */
const localGuarantees = {
  consistentIndex: {
    id: 'etcd/consistent-index',
    guarantee:
      "A backend's consistent index never decreases and never exceeds the applied index (etcd: consistent_index).",
  },
  keptRevisions: {
    id: 'etcd/compaction-preserves-reads',
    guarantee:
      'A compaction does not change what reads and watches return at or after the compacted revision (etcd: Compact).',
  },
  equalHashes: {
    id: 'etcd/hash-kv',
    guarantee:
      'Members that hash the same revision after the same compaction get the same hash (etcd: HashKV).',
  },
  boundedQueues: {
    id: 'etcd/bounded-queues',
    guarantee: 'No queue of a member exceeds its limit, and no request waits beyond its timeout.',
  },
} as const satisfies Record<string, Property>;

export const invariantGuarantees = {
  electionSafety: consensusGuarantees.electionSafety,
  logMatching: consensusGuarantees.logMatching,
  leaderCompleteness: consensusGuarantees.leaderCompleteness,
  stateMachineSafety: consensusGuarantees.stateMachineSafety,
  durableState: consensusGuarantees.durableState,
  ackedWrites: {
    id: 'etcd/acknowledged-writes',
    guarantee:
      'A write that was acknowledged to a client is in the log of every later leader, and in every later backup of the member that acknowledged it (etcd API, Durability).',
  },
  ...quorumGuarantees,
  ...localGuarantees,
  ...healthGuarantees,
  ...orderingGuarantees,
  ...responseGuarantees,
  ...auditGuarantees,
  noPanic: {
    id: 'etcd/no-panic',
    guarantee: 'No assertion fails in any member (etcd: no panic).',
  },
} as const satisfies Record<string, Property>;

/** The properties that the recovery phase checks. */
export const endGuarantees = {
  progress: {
    id: 'etcd/progress',
    kind: 'liveness',
    guarantee:
      'After faults are healed, for a quorum or for all members, the cluster commits an entry and serves reads within a bounded simulated time (liveness).',
  },
  convergence: {
    id: 'etcd/convergence',
    kind: 'liveness',
    guarantee:
      'Once the cluster is idle, every member has applied the same entries and has the same state (etcd: equal HashKV), and every watcher has received all its events.',
  },
} as const;

export type InvariantName = keyof typeof invariantGuarantees;

/**
 * The invariants that point to a root cause. Violating one does not in itself lose data or break a client
 * guarantee, but it explains how that happened or could happen.
 */
export const causeInvariants: ReadonlySet<InvariantName> = new Set(
  Object.keys({ ...orderingGuarantees, ...responseGuarantees, ...auditGuarantees }) as InvariantName[],
);

/** The invariants whose violation does not end the run early, so that the run can show the consequences. */
export const latentInvariants: ReadonlySet<InvariantName> = new Set([
  'quorumDurable',
  'boundedQueues',
  ...causeInvariants,
]);

export interface InvariantViolation {
  readonly invariant: InvariantName;
  readonly description: StructuredMessage;
  readonly members: readonly number[];
  /** The line of upstream etcd that panicked. */
  readonly location?: SourceLocation;
}

interface AcknowledgedState {
  term: number;
  vote: number;
  /** The highest log index acknowledged to a leader, and that entry's term. */
  index: number;
  indexTerm: number;
  /**
   * The highest consistent index (the last entry applied to the backend) that the member has recovered at a
   * start. Later starts must not recover less.
   */
  consistentIndex: number;
}

/** How many violations of each invariant are kept. Later ones are usually consequences of the first. */
const violationsKept = 3;

function zeros(): Record<InvariantName, number> {
  const counts = Object.keys(invariantGuarantees).map((name) => [name, 0] as const);
  return Object.fromEntries(counts) as Record<InvariantName, number>;
}

export class Invariants {
  /** A known panic raises it, so that it does not take the place of a new one. */
  violationsKept = violationsKept;
  /** The first few violations of each invariant, in the order in which they were found. */
  readonly violations: InvariantViolation[] = [];
  /** How many times each invariant was violated. */
  readonly broken = zeros();
  /** Whether a violation is only an injected disk fault taking effect. `Cluster` sets this hook. */
  isDiskEffect: (violation: InvariantViolation) => boolean = () => false;
  /** The first few of those for each invariant. `diskEffectCounts` counts them all. */
  readonly diskEffects: InvariantViolation[] = [];
  readonly diskEffectCounts = zeros();
  /**
   * How many times each invariant was checked. The report shows this, because a check that never ran proves
   * nothing.
   */
  readonly checkCounts = zeros();
  /** The highest index that any member knows to be committed. */
  committedIndex = 0;
  /**
   * The members that, after a restart, had a different entry in place of an entry that they had acknowledged.
   * This happens when a disk fault brings back an old, overwritten end of the log.
   */
  readonly hasOldTail = new Set<number>();

  /** The entries that are actually durable on each member's disk. */
  logs!: DurableLogs;
  elections!: ElectionInvariants;
  /** Checks each member's queues, consistent index and hashes. */
  local!: LocalInvariants;
  /** Checks that members on healthy disks keep running and agree on the membership. */
  health!: HealthInvariants;
  /**
   * Checks that members do things in the required order, for example that data is synced before it is
   * acknowledged.
   */
  ordering!: OrderingInvariants;
  leases!: LeaseInvariants;
  clients!: ClientInvariants;
  /** Checks properties of responses that the history checkers cannot verify. */
  responses!: ResponseInvariants;
  /** Checks that memory and backend match. */
  audit!: Audit;

  private safety!: RaftSafety;
  private readonly appliedHashes: number[] = [];
  private readonly appliedDigests: number[] = [];
  private acknowledgedStates!: AcknowledgedState[];
  private committedTerm = 0;
  private committedDuringTerm = 0;
  private ackedIndex = 0;
  private ackedTerm = 0;
  private ackedDuringTerm = 0;
  /** The highest committed index that has been checked to be durable on a quorum. */
  private quorumIndex = 0;
  private readonly members: number;
  private readonly timing: Timing;
  private readonly nameOf: (member: number) => string;

  constructor(members: number, nameOf: (member: number) => string, timing = timingOf()) {
    this.nameOf = nameOf;
    this.members = members;
    this.timing = timing;
    this.reset();
  }

  /** Forgets what the members have done, because a new cluster starts. The violations and the counts stay. */
  reset(): void {
    const { members, nameOf, timing } = this;
    this.hasOldTail.clear();
    this.appliedHashes.length = this.appliedDigests.length = 0;
    this.committedIndex = this.committedTerm = this.committedDuringTerm = 0;
    this.ackedIndex = this.ackedTerm = this.ackedDuringTerm = this.quorumIndex = 0;
    const report = (
      invariant: InvariantName,
      description: StructuredMessage,
      involved: readonly number[],
    ): void => this.violate(invariant, description, involved);
    this.safety = new RaftSafety(nameOf);
    this.logs = new DurableLogs(members);
    this.elections = new ElectionInvariants(nameOf, report, this.checkCounts);
    this.local = new LocalInvariants(members, nameOf, report, this.checkCounts);
    this.health = new HealthInvariants(nameOf, report, this.checkCounts);
    this.ordering = new OrderingInvariants(nameOf, report, this.checkCounts, timing);
    this.ordering.hasSyncedNames = (member) => this.logs.hasSyncedNames(member);
    this.leases = new LeaseInvariants(nameOf, report, this.checkCounts, timing);
    this.clients = new ClientInvariants(nameOf, report, this.checkCounts);
    this.responses = new ResponseInvariants(nameOf, report, this.checkCounts);
    this.audit = new Audit(nameOf, report, this.checkCounts);
    this.acknowledgedStates = Array.from({ length: members + 1 }, () => ({
      term: 0,
      vote: 0,
      index: 0,
      indexTerm: 0,
      consistentIndex: 0,
    }));
  }

  violate(
    invariant: InvariantName,
    description: StructuredMessage,
    members: readonly number[],
    location?: SourceLocation,
  ): void {
    const violation = { invariant, description, members, ...(location && { location }) };
    const isEffect = this.isDiskEffect(violation);
    const count = ++(isEffect ? this.diskEffectCounts : this.broken)[invariant];
    if (count <= this.violationsKept) (isEffect ? this.diskEffects : this.violations).push(violation);
  }

  /** Counts a check of `safety`, and records its violation if it has found one. */
  private record(invariant: InvariantName, violation: SafetyViolation | null): void {
    this.checkCounts[invariant]++;
    if (violation !== null) this.violate(invariant, violation.description, violation.members);
  }

  /** Called when a member becomes leader. `termAt` reads its log. */
  onLeader(member: number, term: number, termAt: LogReader): void {
    this.record('electionSafety', this.safety.addLeader(member, term));
    this.checkCommitted(member, term, termAt, [
      this.committedIndex,
      this.committedTerm,
      this.committedDuringTerm,
    ]);
    const acked = [this.ackedIndex, this.ackedTerm, this.ackedDuringTerm] as const;
    const status = msg('raft/acknowledged', 'acknowledged to a client');
    this.record('ackedWrites', this.safety.checkLeaderHas(member, term, termAt, acked, status));
  }

  /** Checks that a leader's log has a committed entry. */
  checkCommitted(leader: number, leaderTerm: number, termAt: LogReader, entry: SettledEntry): void {
    this.record('leaderCompleteness', this.safety.checkLeaderHas(leader, leaderTerm, termAt, entry));
  }

  /** Checks log matching for an entry that a member appends or reads. See `RaftSafety.addEntry`. */
  matchLogs(member: number, index: number, term: number, previousTerm: number, hash: number): void {
    this.record('logMatching', this.safety.addEntry(member, index, term, previousTerm, hash));
  }

  /** Called when a member appends an entry. `previousTerm` is the term of the preceding entry. */
  onAppend(member: number, index: number, term: number, previousTerm: number, hash: number): void {
    this.matchLogs(member, index, term, previousTerm, hash);
    // If this entry overwrites entries that the member had acknowledged, a new leader has replaced them. The
    // member then no longer has to keep them across a restart.
    const acknowledged = this.acknowledgedStates[member] as AcknowledgedState;
    if (index <= acknowledged.index && (index < acknowledged.index || term !== acknowledged.indexTerm)) {
      acknowledged.index = index - 1;
      acknowledged.indexTerm = previousTerm;
    }
  }

  /** Called when a member learns that all entries up to (index, term) are committed. */
  onCommit(memberTerm: number, index: number, term: number): void {
    if (index <= this.committedIndex) return;
    this.committedIndex = index;
    this.committedTerm = term;
    this.committedDuringTerm = memberTerm;
  }

  /**
   * Checks that a quorum has durably stored the entry (index, term), which a leader has committed or a member
   * has acknowledged to a client. `before` and `after` are the voters before and after the current step. A
   * quorum of either is enough.
   */
  onQuorum(member: number, index: number, term: number, before: Voters, after: Voters): void {
    this.checkCounts.quorumDurable++;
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
      about('commitWithoutQuorum').msg(
        'raft/commit-without-quorum',
        '{member} treats entry {index} of term {term} as committed, but it is not durable on a quorum: the disks of {missing} lack it',
        { member: this.nameOf(member), index, term, missing: names },
      ),
      missing,
    );
    // Advance `quorumIndex` anyway, so that the violation is not reported again for this entry or earlier
    // ones.
    this.quorumIndex = index;
  }

  /** Called when a member applies an entry. `digest` is the digest of its state afterwards. */
  onApply(member: number, index: number, hash: number, digest: number): void {
    this.checkCounts.stateMachineSafety++;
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
        about('differentAppliedEntries').msg(
          'raft/applied-entry-differs',
          '{member} applied a different entry at index {index} than the first member that applied that index',
          {
            member: this.nameOf(member),
            index,
          },
        ),
        [member],
      );
    } else if (this.appliedDigests[index] !== digest) {
      this.violate(
        'stateMachineSafety',
        about('differentStates').msg(
          'raft/state-differs',
          'after applying entry {index}, {member} has a different state than the first member that applied it',
          { member: this.nameOf(member), index },
        ),
        [member],
      );
    }
  }

  /** Called when a member installs a snapshot of the state after entry `index`. */
  onInstalled(member: number, index: number, digest: number): void {
    this.checkCounts.stateMachineSafety++;
    const known = this.appliedDigests[index];
    if (known === undefined || known === digest) return;
    this.violate(
      'stateMachineSafety',
      msg(
        'raft/snapshot-state-differs',
        'after installing the snapshot at entry {index}, {member} has a different state than the first member that applied that entry',
        { member: this.nameOf(member), index },
      ),
      [member],
    );
  }

  /** Called when a member acknowledges a client's write, which is the entry (index, term). */
  onAcked(memberTerm: number, index: number, term: number): void {
    if (index <= this.ackedIndex) return;
    this.ackedIndex = index;
    this.ackedTerm = term;
    this.ackedDuringTerm = memberTerm;
  }

  /** Checks a backup at `revision`. Its member had returned `acknowledged` to a client before the request. */
  onBackup(member: number, revision: number, acknowledged: number): void {
    this.checkCounts.ackedWrites++;
    if (revision >= acknowledged) return;
    const description = msg(
      'etcd/stale-backup',
      'a backup of {member} ends at revision {revision}, although {member} had acknowledged revision {acknowledged} before it was requested',
      { member: this.nameOf(member), revision, acknowledged },
    );
    this.violate('ackedWrites', description, [member]);
  }

  /**
   * Called when a member acknowledges to a leader that it has durably stored the entries up to (index, term).
   */
  onAppendAcknowledged(member: number, index: number, term: number): void {
    const acknowledged = this.acknowledgedStates[member] as AcknowledgedState;
    if (index <= acknowledged.index) return;
    acknowledged.index = index;
    acknowledged.indexTerm = term;
  }

  /** Called when a member grants its vote. */
  onVoteGranted(member: number, term: number, vote: number): void {
    this.elections.onVote(member, term, vote);
    const acknowledged = this.acknowledgedStates[member] as AcknowledgedState;
    if (term < acknowledged.term) return;
    acknowledged.term = term;
    acknowledged.vote = vote;
  }

  /** Called when a member has handled an input without a panic. */
  onInput(): void {
    this.checkCounts.noPanic++;
  }

  /** Called when an assertion fails inside a member. */
  onPanic(member: number, text: string, location?: SourceLocation): void {
    this.violate(
      'noPanic',
      about('panic').msg('etcd/panic', '{member} panicked: {text}', { member: this.nameOf(member), text }),
      [member],
      location,
    );
  }

  /**
   * Checks a member's backend after a start. The backend reflects all entries up to `consistentIndex` and has
   * the given digest. The log ends at `lastIndex`. The replay of the remaining entries is checked later, by
   * `onApply`.
   *
   * `isDurable` is false if the state may have been read from unsynced data in the page cache, which a power
   * loss can still drop.
   */
  onRecoveredState(
    member: number,
    consistentIndex: number,
    lastIndex: number,
    digest: number,
    isDurable = true,
  ): void {
    this.checkCounts.durableState++;
    this.checkCounts.stateMachineSafety++;
    const acknowledged = this.acknowledgedStates[member] as AcknowledgedState;
    const name = this.nameOf(member);
    const report = (description: PendingMessage<'member'>): void =>
      this.violate('durableState', description({ member: name }), [member]);
    if (consistentIndex > lastIndex) {
      report((context) =>
        msg(
          'storage/backend-ahead-of-log',
          "{member}'s backend holds entry {consistentIndex}, but its log ends at {lastIndex}",
          { ...context, consistentIndex, lastIndex },
        ),
      );
    }
    // Skip this check if the log is empty, because the member then has a new disk.
    if (lastIndex > 0 && consistentIndex < acknowledged.consistentIndex) {
      report((context) =>
        about('etcd:backendLostEntries').msg(
          'storage/backend-lost-entries',
          "{member}'s backend was at entry {before} after an earlier start, but is now only at {consistentIndex}",
          { ...context, before: acknowledged.consistentIndex, consistentIndex },
        ),
      );
    }
    if (isDurable || consistentIndex < acknowledged.consistentIndex)
      acknowledged.consistentIndex = consistentIndex;
    const known = this.appliedDigests[consistentIndex];
    if (known === undefined || known === digest) return;
    this.violate(
      'stateMachineSafety',
      about('wrongStateAfterRestart').msg(
        'raft/restart-state-differs',
        'after its restart, {member} has a different state at entry {consistentIndex} than the first member that applied it',
        { member: name, consistentIndex },
      ),
      [member],
    );
  }

  /** Checks that a member's log, term and vote survived a restart. */
  onRecovered(member: number, term: number, vote: number, termAt: LogReader): void {
    this.checkCounts.durableState++;
    const acknowledged = this.acknowledgedStates[member] as AcknowledgedState;
    const name = this.nameOf(member);
    if (term < acknowledged.term || (term === acknowledged.term && vote !== acknowledged.vote)) {
      this.violate(
        'durableState',
        about('lostVote').msg(
          'raft/vote-lost',
          '{member} voted for {candidate} in term {voteTerm}, but after its restart its disk has term {term} and vote {vote}',
          {
            member: name,
            candidate: this.nameOf(acknowledged.vote),
            voteTerm: acknowledged.term,
            term,
            vote: vote === 0 ? 'none' : this.nameOf(vote),
          },
        ),
        [member],
      );
      acknowledged.term = 0;
    }
    const found = acknowledged.index > 0 ? termAt(acknowledged.index) : inSnapshot;
    if (found !== inSnapshot && found !== acknowledged.indexTerm) {
      if (found > 0) this.hasOldTail.add(member);
      this.violate(
        'durableState',
        about('lostEntry').msg(
          'raft/entry-lost',
          '{member} acknowledged entry {index} of term {term}, but after its restart its disk does not have it',
          { member: name, index: acknowledged.index, term: acknowledged.indexTerm },
        ),
        [member],
      );
      acknowledged.index = 0;
    }
  }
}

// --- Invariants of a single member

type LocalInvariant = keyof typeof localGuarantees;

/** A member's queue lengths and indexes, which are checked after every input that it handles. */
export interface MemberGauges {
  readonly inflightMessages: number;
  readonly unappliedEntries: number;
  readonly queuedWatchResponses: number;
  readonly watchControls: number;
  readonly overdueNs: number;
  readonly appliedIndex: number;
  readonly consistentIndex: number;
}

/** The limits that the member was started with. A run's knobs can make them smaller than etcd's defaults. */
type QueueLimits = Readonly<
  Record<'inflightMessagesMax' | 'watchChannelSlots' | 'watchControlSlots', number>
>;

/** A hash of all data that is readable at `revision` after the compaction at `compactRevision`. */
interface RevisionHash {
  readonly revision: number;
  readonly compactRevision: number;
  readonly hash: number;
}

/**
 * The limit on committed entries that are waiting to be applied. A member rejects new requests once it has
 * `unappliedEntriesMax` such entries, but the same number again may already be in flight.
 */
const unappliedMax = 2 * unappliedEntriesMax;

interface LocalState {
  consistentIndex: number;
  /**
   * The consistent index at the last start. It can be ahead of the applied index while the log is replayed.
   */
  recoveredIndex: number;
  /**
   * Whether one of the member's queues is over its limit. While it is set, the violation is not reported
   * again.
   */
  overfull: boolean;
  /**
   * The hashes of the readable data, taken when the running compaction was scheduled. They must be unchanged
   * when it finishes.
   */
  planned: readonly RevisionHash[];
}

const resources = {
  inflightAppends: msg('limit/inflight-appends', 'unacknowledged appends to one follower'),
  unappliedEntries: msg('limit/unapplied-entries', 'committed but unapplied entries'),
  watchResponses: msg('limit/watch-responses', 'responses queued on a watch stream'),
  watchControls: msg('limit/watch-controls', 'control responses queued on a watch stream'),
  appendBytes: msg('limit/append-bytes', 'bytes in one append'),
  watchBytes: msg('limit/watch-bytes', 'bytes in one watch response'),
  inflightSnapshots: msg('limit/inflight-snapshots', 'snapshots in flight'),
};

type ReportViolation = (
  invariant: LocalInvariant,
  description: StructuredMessage,
  members: readonly number[],
) => void;

/**
 * Checks that a member's queues stay within their limits, its consistent index is valid and its revisions
 * stay readable.
 *
 * A compaction may remove only unreadable data. So the readable data is hashed when the compaction is
 * scheduled and again when it finishes. Members that hash the same revision after the same compaction must
 * also agree (etcd: HashKV).
 */
class LocalInvariants {
  /** By stream and watch id: whether the watch requested fragmented responses. */
  private readonly wantsFragments = new Map<number, Map<number, boolean>>();
  private readonly nameOf: (member: number) => string;
  private readonly report: ReportViolation;
  private readonly checkCounts: Record<LocalInvariant, number>;
  private readonly state: readonly LocalState[];
  private lastHash: RevisionHash | null = null;
  /** By revision and compaction revision: the first hash that was computed, and by which member. */
  private readonly hashes = new Map<
    number,
    Map<number, { readonly hash: number; readonly member: number }>
  >();

  constructor(
    members: number,
    nameOf: (member: number) => string,
    report: ReportViolation,
    checkCounts: Record<LocalInvariant, number>,
  ) {
    this.nameOf = nameOf;
    this.report = report;
    this.checkCounts = checkCounts;
    this.state = Array.from({ length: members + 1 }, () => ({
      consistentIndex: 0,
      recoveredIndex: 0,
      overfull: false,
      planned: [],
    }));
  }

  /** Called when a member has read its disk or installed a snapshot. */
  onRestored(member: number, consistentIndex: number): void {
    const state = this.state[member] as LocalState;
    state.consistentIndex = consistentIndex;
    state.recoveredIndex = consistentIndex;
    state.planned = [];
    state.overfull = false;
  }

  /** Called after every input of a member. */
  onGauges(member: number, gauges: MemberGauges, limits: QueueLimits = memberLimits): void {
    this.checkCounts.boundedQueues++;
    this.onConsistentIndex(member, gauges.consistentIndex, gauges.appliedIndex);
    const state = this.state[member] as LocalState;
    const overfull =
      gauges.inflightMessages > limits.inflightMessagesMax ||
      gauges.unappliedEntries > unappliedMax ||
      gauges.queuedWatchResponses > limits.watchChannelSlots ||
      gauges.watchControls > limits.watchControlSlots ||
      gauges.overdueNs > 0;
    if (overfull && !state.overfull) this.onOverfull(member, gauges, limits);
    state.overfull = overfull;
  }

  /** Checks a backend's consistent index against the previous one, and against the applied index. */
  onConsistentIndex(member: number, consistentIndex: number, appliedIndex: number): void {
    this.checkCounts.consistentIndex++;
    const state = this.state[member] as LocalState;
    if (consistentIndex === state.consistentIndex) return;
    const name = this.nameOf(member);
    if (consistentIndex < state.consistentIndex) {
      const description = msg(
        'storage/consistent-index-decreased',
        "{member}'s backend went back from entry {before} to {consistentIndex}",
        { member: name, before: state.consistentIndex, consistentIndex },
      );
      this.report('consistentIndex', description, [member]);
    }
    if (consistentIndex > appliedIndex && consistentIndex > state.recoveredIndex) {
      const description = msg(
        'storage/consistent-index-ahead',
        "{member}'s backend has consistent index {consistentIndex}, but the applied index is only {appliedIndex}",
        { member: name, consistentIndex, appliedIndex },
      );
      this.report('consistentIndex', description, [member]);
    }
    state.consistentIndex = consistentIndex;
  }

  private onOverfull(member: number, gauges: MemberGauges, limits: QueueLimits): void {
    const { inflightMessages, unappliedEntries, queuedWatchResponses, watchControls, overdueNs } = gauges;
    const queues: readonly (readonly [StructuredMessage, number, number])[] = [
      [resources.inflightAppends, inflightMessages, limits.inflightMessagesMax],
      [resources.unappliedEntries, unappliedEntries, unappliedMax],
      [resources.watchResponses, queuedWatchResponses, limits.watchChannelSlots],
      [resources.watchControls, watchControls, limits.watchControlSlots],
    ];
    for (const [what, count, max] of queues) this.onBounded(member, what, count, max);
    if (overdueNs <= 0) return;
    const late = msg('limit/overdue-by', '{overdueMs} ms after its timeout', {
      overdueMs: Math.round(overdueNs / nsPerMs),
    });
    this.report(
      'boundedQueues',
      msg('limit/request-overdue', 'on {member}, a proposal or read was still pending {late}', {
        member: this.nameOf(member),
        late,
      }),
      [member],
    );
  }

  /**
   * Checks that an append message with several entries is within the size limit. A message with a single
   * entry may have any size.
   */
  onAppendSent(member: number, bytes: number, bytesMax: number): void {
    this.onBounded(member, resources.appendBytes, bytes, bytesMax);
  }

  /** Called when a member receives a request to create a watch. */
  onWatchRequested(stream: number, { watch_id: id = 0, fragment }: WatchCreateRequest): void {
    const known = this.wantsFragments.get(stream) ?? new Map<number, boolean>();
    // Record whether the size of this watch's responses must be checked. It is not checked if the watch id
    // was requested twice, or if the member chooses the id (id 0), because responses cannot then be matched
    // to one request.
    if (id === 0) known.clear();
    this.wantsFragments.set(stream, known.set(id, fragment === true && !known.has(id) && !known.has(0)));
  }

  /**
   * If the watch requested fragmented responses, checks that this response is within the size limit, counting
   * only keys and values. A response with a single event may have any size.
   */
  onWatchResponse(
    member: number,
    stream: number,
    { watch_id: id, events }: WatchResponse,
    bytesMax: number,
  ): void {
    if (events.length < 2 || this.wantsFragments.get(stream)?.get(id) !== true) return;
    const bytes = events.reduce((sum, { kv }) => sum + kv.key.length + kv.value.length, 0);
    this.onBounded(member, resources.watchBytes, bytes, bytesMax);
  }

  onSnapshotSent(member: number, underWay: number, max: number): void {
    this.onBounded(member, resources.inflightSnapshots, underWay, max);
  }

  private onBounded(member: number, what: StructuredMessage, count: number, max: number): void {
    if (count > max)
      this.report(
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

  // --- Checking that compactions preserve readable data

  /**
   * Called when a compaction is scheduled, and again (with `isDone`) when it finishes. `hashes` covers the
   * data that is readable at some revisions. Each revision's hash must be the same in both calls.
   */
  onCompaction(member: number, isDone: boolean, hashes: readonly RevisionHash[]): void {
    const state = this.state[member] as LocalState;
    for (const hash of hashes) this.onHash(member, hash);
    if (!isDone) {
      state.planned = hashes;
      return;
    }
    this.checkCounts.keptRevisions++;
    for (const { revision, compactRevision, hash } of state.planned) {
      const now = hashes.find(
        (each) => each.revision === revision && each.compactRevision === compactRevision,
      );
      if (now !== undefined && now.hash !== hash) this.onReadChanged(member, compactRevision, revision);
    }
    state.planned = [];
  }

  /** Called when a compaction has removed data that is readable at `revision`. */
  onReadChanged(member: number, compactRevision: number, revision: number): void {
    const description = msg(
      'storage/compaction-changed-read',
      'the compaction at revision {compactRevision} changed what {member} reads at revision {revision}',
      { compactRevision, member: this.nameOf(member), revision },
    );
    this.report('keptRevisions', description, [member]);
  }

  /** Returns the revisions to hash again when the compaction finishes. */
  plannedRevisions(member: number): readonly number[] {
    return (this.state[member] as LocalState).planned.map(({ revision }) => revision);
  }

  /** Called when a member has hashed everything that is readable at a revision. */
  onHash(member: number, { revision, compactRevision, hash }: RevisionHash): void {
    this.checkCounts.equalHashes++;
    const last = this.lastHash;
    this.lastHash = { revision, compactRevision, hash };
    // Every revision changes something, so equal hashes of different revisions mean that the hash ignores
    // data.
    if (last?.hash === hash && last.revision !== revision && last.compactRevision === compactRevision) {
      const description = msg(
        'storage/stale-hash',
        '{member} computed the same hash for revisions {revision} and {hashedRevision}',
        { member: this.nameOf(member), revision, hashedRevision: last.revision },
      );
      this.report('equalHashes', description, [member]);
    }
    const ofRevision = this.hashes.getOrInsertComputed(revision, () => new Map());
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
      const description = about('differentHashes').msg(
        'storage/hashes-differ',
        '{members} computed different hashes of revision {revision} after the compaction at {compactRevision}: {firstHash} and {hash}',
        { members: names, revision, compactRevision, firstHash: known.hash, hash },
      );
      this.report('equalHashes', description, [known.member, member]);
    }
  }
}
