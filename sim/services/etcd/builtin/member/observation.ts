/**
 * Observes one member. The member reports each step through `MemberObserver`. After each input that the
 * member handles, its state is also compared with its state before that input. Changes are written to the
 * trace and passed to the invariants. It also reports the risky points to crash_recovery.ts.
 */
import type { V2ApplyResult, V2Request } from '../../../../../core/store/v2/request.ts';
import { type ByteString, toText } from '../../../../../core/base/bytes.ts';
import type { RequestId } from '../../../../../core/base/ids.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import {
  type ConfState,
  type Entry,
  EntryType,
  type SnapshotMetadata,
} from '../../../../../core/raft/entry.ts';
import type { ConfChange, Configuration } from '../../../../../core/raft/membership.ts';
import { entryRequests } from '../../../../../core/server/apply.ts';
import type { FailpointSite } from '../../../../../core/server/config.ts';
import type { Member } from '../../../../../core/server/member.ts';
import {
  emptyGauges,
  type Gauges,
  type MemberObserver,
  type RecoveryFacts,
} from '../../../../../core/server/observer.ts';
import type { ClusterMember, MembershipError } from '../../../../../core/server/state.ts';
import { Kind, type RoleName, roleNames } from '../../../../trace/kinds.ts';
import type { TokenHolder } from '../../invariants/backend_invariants.ts';
import { unreadableIn } from '../../invariants/ordering_invariants.ts';
import { inSnapshot } from '../../../../checkers/consensus/raft_safety.ts';
import type { ClusterState } from '../../state/cluster_state.ts';
import { msg } from '../../../../base/message.ts';
import type { LogRecorder } from './log_recorder.ts';
import type { OperationRecorder } from './operation_recorder.ts';
import {
  CrashRecoveryTester,
  type SnapshotEvent,
  testedOccurrences,
  type TestedProcess,
} from './crash_recovery.ts';
import type { MessageObservation } from './message_observation.ts';
import { entryHashes, matchRecoveredLog } from './log_matching.ts';

const { append: kindAppend, apply: kindApply, commit: kindCommit, role: kindRole, vote: kindVote } = Kind;

/**
 * Extra time before a member's in-memory log must be compacted. An earlier clock fault may have delayed the
 * member's timers.
 */
const clockSlackMs = 10_000;

/** The parts of a member's process that `Observation` reads. */
export interface WatchedProcess extends TestedProcess {
  /**
   * The trace event of the input (a message, timer, disk completion or request) that the member is handling.
   */
  readonly cause: number;
  readonly clock: { readonly isTrue: boolean };
  readonly messages: Readonly<
    Pick<MessageObservation, 'leaderContactNs' | 'isLeaderTransfer' | 'confirmedCommit'>
  >;
  readonly tokenHolders: readonly TokenHolder[];
  readonly logBytes: number;
  readonly logRecorder: LogRecorder;
  readonly operationRecorder: OperationRecorder;
  appliedRevision: number;
  passEffect(kind: 'term'): void;
}

/** An earlier Raft state of the member, used to detect changes. */
interface RaftState {
  role: RoleName;
  term: number;
  leader: number;
  vote: number;
  commitIndex: number;
}

export class Observation implements MemberObserver {
  /** The index of the newest snapshot that the member considers durable. */
  snapshotIndex = 0;
  private readonly clusterState: ClusterState;
  private readonly process: WatchedProcess;
  private readonly crashRecovery: CrashRecoveryTester;
  /** The state as of the last call of `compare`. */
  private readonly seen: RaftState = { role: 'follower', term: 0, leader: 0, vote: 0, commitIndex: 0 };
  /** The state that the trace shows. It is ahead of `seen` during an input, and has no term at first. */
  private readonly traced: RaftState = { ...this.seen, term: -1 };
  private appendedIndex = 0;
  /**
   * `appliedAtAppend` is the member's applied index at its most recent log append. `appliedBefore` is its
   * applied index one append earlier.
   *
   * `onEmpty` needs to know what the leader had applied when it dropped a membership change. The leader makes
   * that decision some time before the append, so `appliedBefore` serves as a lower bound.
   */
  private appliedAtAppend = 0;
  private appliedBefore = 0;
  /** The indexes of the membership changes in the member's log, ascending. */
  private changes: number[] = [];
  /**
   * The cluster's member list as this member knows it now, and as it was before the last membership change.
   */
  private members: readonly ClusterMember[] = [];
  private membersBefore: readonly ClusterMember[] = [];
  private snapshotsUnderWay = 0;
  private snapshotReportedNs = -Infinity;
  private readonly gauges: Gauges = emptyGauges();
  private configuration: Configuration | null = null;
  /**
   * The index and term of the newest entry that the member acknowledged to a client while handling the
   * current input. The index is 0 if there is none.
   */
  private acknowledgedIndex = 0;
  private acknowledgedTerm = 0;
  /** Whether the page cache held unsynced data when the member started. */
  private readonly beganUnsynced: boolean;
  private readonly logBytesAtStart: number;
  /**
   * Whether the member found an existing log at startup and has not yet relied on it, for example by
   * acknowledging entries.
   */
  private hasFoundLog = false;
  private readonly logSyncsAtStart: number;
  /**
   * Whether the member saved or installed a snapshot while handling the current input. Null if it did
   * neither.
   */
  private snapshotEvent: SnapshotEvent | null = null;
  /**
   * Whether the member loaded its state from a backend (at startup or from a snapshot) while handling the
   * current input.
   */
  private isRestored = false;
  /** Whether the member appended log entries while handling the current input. */
  private hasAppended = false;
  private knowsCompactions = false;
  private compactRevision = -1;
  private alarms = 0;
  private finishedCompactRevision = -1;

  constructor(clusterState: ClusterState, process: WatchedProcess) {
    this.clusterState = clusterState;
    this.process = process;
    this.beganUnsynced = process.disk.hasUnsynced();
    this.logBytesAtStart = process.logBytes;
    this.logSyncsAtStart = process.syncsDone.log;
    this.crashRecovery = new CrashRecoveryTester(clusterState, process, this);
  }

  /**
   * Called whenever the member applies an entry, acknowledges entries or votes. The first time after it
   * started on an existing log, checks that it has synced that log. The sync is required because the log may
   * have been only in the page cache.
   */
  onLogUsed(use: keyof typeof logUses): void {
    if (!this.hasFoundLog) return;
    this.hasFoundLog = false;
    const { number, syncsDone } = this.process;
    this.clusterState.invariants.ordering.onLogUsed(
      number,
      logUses[use],
      syncsDone.log > this.logSyncsAtStart,
    );
  }

  /** Called when the member acknowledges its log up to `index` to the leader of `leaderTerm`. */
  onAcknowledged(leaderTerm: number, index: number): void {
    this.onLogUsed('acknowledge');
    const { member, number, disk } = this.process;
    // In a later term, the entry may have been replaced while the acknowledgement waited for the disk.
    const term = member?.term === leaderTerm ? member.termAt(index) : 0;
    if (term <= 0) return;
    const { invariants } = this.clusterState;
    invariants.onAppendAcknowledged(number, index, term);
    if (disk.faultsHit === 0)
      invariants.ordering.onAcknowledgementSent(number, index, invariants.logs.holds(number, index, term));
  }

  /** Called when the member sends its vote for `candidate`, which may be itself. */
  onVoteSent(term: number, candidate: number): void {
    const { number, disk } = this.process;
    const { invariants } = this.clusterState;
    invariants.onVoteGranted(number, term, candidate);
    if (disk.faultsHit === 0)
      invariants.ordering.onVoteSent(number, term, invariants.logs.holdsVote(number, term));
  }

  onReady(): void {
    const { member, number } = this.process;
    if (member === null) return;
    this.traceRaftState(member);
    this.clusterState.invariants.logs.onHardState(number, member.term, member.vote);
  }

  /**
   * Traces the changes of the Raft state. Raft has no effect except through a Ready, so tracing before each
   * Ready puts a commit before the applies and the messages that follow from it.
   */
  private traceRaftState(member: Member): void {
    const { role, term, leader, vote, commitIndex } = member;
    const { traced } = this;
    const { trace } = this.clusterState;
    const { number, cause } = this.process;
    // A member that could not read its disk has no Raft state.
    if (traced.term < 0 && member.state === null) return;
    if (isNewVote(member, traced)) trace.add(kindVote, number, cause, term, vote);
    if (role !== traced.role || term !== traced.term || leader !== traced.leader)
      trace.add(kindRole, number, cause, roleNames.indexOf(role), term, leader);
    if (commitIndex !== traced.commitIndex)
      trace.add(kindCommit, number, cause, commitIndex, member.termAt(commitIndex));
    traced.vote = vote;
    traced.role = role;
    traced.term = term;
    traced.leader = leader;
    traced.commitIndex = commitIndex;
  }

  onSave(entries: readonly Entry[]): void {
    const { number, cause, journal, logRecorder, operationRecorder } = this.process;
    // An `append` event has one term.
    for (let first = 0, end = 1; first < entries.length; end++) {
      const { index, term } = entries[first] as Entry;
      if (entries[end]?.term === term) continue;
      const run = end - first === entries.length ? entries : entries.slice(first, end);
      let bytes = 0;
      for (const { data } of run) bytes += data.length;
      const event = this.clusterState.trace.add(kindAppend, number, cause, index, run.length, term, bytes);
      journal?.onAppend(event, run);
      logRecorder.onAppend(event, index, run.length, term);
      operationRecorder.onAppend(event, run);
      first = end;
    }
  }

  onSaveSnapshot(index: number, term: number): void {
    const { number, cause, logRecorder } = this.process;
    const event = this.clusterState.trace.add(Kind.snapshotWritten, number, cause, index, term);
    logRecorder.onSnapshot(event, index, term);
  }

  onProposal(request: RequestId, id: number): void {
    this.process.operationRecorder.onProposal(request, id);
  }

  onReadRound(context: ByteString, requests: readonly RequestId[]): void {
    this.process.operationRecorder.onReadRound(context, requests);
  }

  onReadIndex(index: number): void {
    this.process.operationRecorder.onReadIndex(index);
  }

  onConfChange(entry: Entry, change: ConfChange, refused: MembershipError | null): void {
    this.process.operationRecorder.onConfChange(entry, change, refused);
  }

  onAppend(entries: readonly Entry[], previousTerm: number): void {
    const { clusterState, process } = this;
    const first = entries[0];
    if (first === undefined) return;
    let hasChange = false;
    this.hasAppended = true;
    while ((this.changes.at(-1) ?? 0) >= first.index) this.changes.pop();
    let before = previousTerm;
    for (const entry of entries) {
      clusterState.invariants.onAppend(
        process.number,
        entry.index,
        entry.term,
        before,
        entryHashes.of(entry),
      );
      clusterState.invariants.logs.onAppend(process.number, entry.index, entry.term);
      if (entry.data.length === 0 && before === entry.term) this.onEmpty(entry);
      before = entry.term;
      if (entry.type === EntryType.normal) continue;
      hasChange = true;
      this.onChange(entry);
    }
    clusterState.invariants.logs.onAppended(process.number);
    const { member } = process;
    this.appliedBefore = this.appliedAtAppend;
    this.appliedAtAppend = member?.appliedIndex ?? 0;
    const led = member?.role === 'leader' && member.term === first.term ? member.configuration : null;
    if (led !== null)
      clusterState.invariants.ordering.onLeaderAppend(process.number, first.term, first.index, led.voters);
    if (process.config.autoCompaction.mode !== 'off') this.noteCompactions(entries);
    // Fire the trigger for membership changes, except for the entries with which a new cluster adds its
    // initial members.
    if (hasChange && first.index > clusterState.options.members)
      clusterState.onTrigger('change', process.number);
    if (first.index <= this.appendedIndex) {
      clusterState.facts.truncatedEntries += this.appendedIndex - first.index + 1;
      this.crashRecovery.onTailReplaced(first.index);
    }
    this.appendedIndex = first.index + entries.length - 1;
  }

  /**
   * Adds the compaction requests among these log entries to the history, so that the checkers know about
   * automatic compactions. In the log, an automatic compaction looks the same as a client's compaction, so a
   * client's compaction is recorded twice.
   */
  private noteCompactions(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const read = entry.type === EntryType.normal ? entryRequests.of(entry) : null;
      if (
        read?.kind === 'v3' &&
        read.request.kind === 'compact' &&
        this.clusterState.countOccurrence(`${entry.index}/${entry.term}`) === 1
      )
        this.clusterState.onInternalRequest(this.process.number, read.request);
    }
  }

  private onChange({ index, term }: Entry): void {
    const { member, number } = this.process;
    if (member?.role === 'leader' && member.term === term)
      this.clusterState.invariants.ordering.onChange(
        number,
        index,
        this.changes.at(-1) ?? 0,
        member.appliedIndex,
      );
    this.changes.push(index);
  }

  /**
   * Called for an empty log entry that is not the first of its term. A leader appends such an entry in place
   * of a membership change that it drops. Dropping is allowed in only two cases:
   *
   * - Another membership change is pending.
   * - The leader has not yet applied the entries of earlier terms, which could contain a membership change.
   */
  private onEmpty({ index, term, type }: Entry): void {
    const { member, number } = this.process;
    if (member?.role !== 'leader' || member.term !== term || type !== EntryType.normal) return;
    const isNeeded =
      (this.changes.at(-1) ?? 0) > this.appliedBefore || member.termAt(this.appliedBefore) !== term;
    this.clusterState.invariants.ordering.onChangeDropped(number, index, isNeeded);
  }

  /** Called when the member sends MsgTimeoutNow to `to`. */
  onTimeoutNowSent(to: number, term: number): void {
    const { member, number } = this.process;
    if (member?.role === 'leader' && member.term === term)
      this.clusterState.invariants.ordering.onTimeoutNow(number, term, to, this.appendedIndex);
  }

  onSnapshotSent({ index, term }: SnapshotMetadata): void {
    const { number, config, member } = this.process;
    const { local, responses } = this.clusterState.invariants;
    responses.compareReported(
      number,
      msg('status/entry-term', 'term of entry {index}', { index }),
      `${term}`,
      `${member?.termAt(index)}`,
    );
    local.onSnapshotSent(number, ++this.snapshotsUnderWay, config.snapshotsInFlightMax);
  }

  /** Called when the member learns whether a snapshot that it sent has arrived. */
  onSnapshotReported(): void {
    this.snapshotsUnderWay--;
    this.snapshotReportedNs = this.clusterState.scheduler.nowNs;
  }

  /**
   * Checks that the member compacted its in-memory log after it saved a snapshot. The check is skipped if the
   * member recently sent a snapshot, because the receiving follower may still need the entries.
   */
  private checkLogCompacted(member: Member): void {
    const { number, config, clock } = this.process;
    const { invariants, scheduler } = this.clusterState;
    const keptNs = (config.releaseDelayAfterSnapshotMs + clockSlackMs) * nsPerMs;
    if (this.snapshotsUnderWay > 0 || scheduler.nowNs - this.snapshotReportedNs < keptNs || !clock.isTrue)
      return;
    const old = this.snapshotIndex - config.catchUpEntries - 1;
    if (old >= 1 && member.termAt(old) !== inSnapshot)
      invariants.ordering.onEntryKept(number, old, this.snapshotIndex);
  }

  onApply(entry: Entry, revision: number, digest: number): void {
    const { clusterState, process } = this;
    clusterState.invariants.onApply(process.number, entry.index, entryHashes.of(entry), digest);
    if (process.disk.faultsHit === 0)
      clusterState.invariants.ordering.onApply(
        process.number,
        entry.index,
        clusterState.invariants.logs.holds(process.number, entry.index, entry.term),
      );
    this.onLogUsed('apply');
    this.crashRecovery.onApply();
    clusterState.applied[entry.index] ??= {
      entry,
      revision: revision > process.appliedRevision ? revision : undefined,
    };
    process.appliedRevision = revision;
    if (entry.type !== EntryType.normal) clusterState.invariants.ordering.changes.add(entry.index);
    const state = process.member?.state;
    if (entry.type === EntryType.confChange && state)
      clusterState.invariants.audit.onChange(process.number, entry, this.membersBefore, state);
    const alarms = state?.alarms.count ?? 0;
    if (alarms !== this.alarms) {
      clusterState.alarmsChangedNs = clusterState.scheduler.nowNs;
      clusterState.onTrigger('alarm', process.number);
    }
    this.alarms = alarms;
    clusterState.trace.add(kindApply, process.number, process.cause, entry.index, revision);
    process.journal?.onApply(clusterState.trace.length - 1, entry);
  }

  onV2Applied(request: V2Request, result: V2ApplyResult): void {
    this.clusterState.v2.onApplied(request, result);
  }

  onRejected(error: string): void {
    this.process.journal?.onRejected(error);
  }

  onMembers(members: readonly ClusterMember[], index: number, isChange: boolean): void {
    this.membersBefore = this.members;
    this.members = members;
    this.clusterState.invariants.elections.onMembers(this.process.number, members, index);
    this.clusterState.roster.learn(members, index);
    this.clusterState.invariants.health.onMembers(this.process.number, index, members, isChange);
  }

  onSnapshotSaved(index: number, term: number, { voters, learners }: ConfState): void {
    const { clusterState, process } = this;
    const named = [...voters, ...learners].map((id) => ({ id, isLearner: learners.includes(id) }));
    const inOrder = named.sort((a, b) => a.id - b.id);
    clusterState.invariants.health.onMembers(process.number, index, inOrder, false);
    clusterState.facts.snapshotsSaved++;
    this.snapshotIndex = index;
    this.snapshotEvent = 'has saved a snapshot';
    clusterState.trace.add(Kind.snapshotSaved, process.number, process.cause, index, term);
    clusterState.onTrigger('snapshotSaved', process.number);
  }

  onSnapshotInstalled(index: number, term: number, revision: number, digest: number): void {
    const { clusterState, process } = this;
    clusterState.facts.snapshotsInstalled++;
    this.snapshotIndex = index;
    this.snapshotEvent = 'has installed a snapshot';
    this.isRestored = true;
    // If entries arrived together with the snapshot, they were appended before this call, and `appendedIndex`
    // already includes them.
    if (!this.hasAppended) this.appendedIndex = index;
    this.changes = this.changes.filter((each) => each > index && each <= this.appendedIndex);
    process.appliedRevision = revision;
    clusterState.invariants.onInstalled(process.number, index, digest);
    clusterState.invariants.logs.onInstalled(process.number, index, this.appendedIndex);
    // The snapshot's backend reflects all entries up to `index`.
    clusterState.invariants.local.onRestored(process.number, index);
    this.knowsCompactions = false;
    clusterState.invariants.audit.onInstalled(process.number, process.tokenHolders.length);
    clusterState.trace.add(Kind.snapshotInstalled, process.number, process.cause, index, term, revision);
    process.journal?.onLoad(clusterState.trace.length - 1, index);
    clusterState.onTrigger('snapshotInstalled', process.number);
    clusterState.v2Watches.storeReplaced(process.number, process.member?.state?.v2.currentIndex ?? 0);
  }

  onLeaseExpired(id: bigint, deleted: readonly ByteString[]): void {
    const [lease, keys] = [String(id), deleted.slice(0, 3).map(toText)];
    this.clusterState.world.addServiceEvent(
      this.process.number,
      keys.length === 0
        ? msg('etcd/lease-expired', 'lease {lease} expires', { lease })
        : msg('etcd/lease-expired-keys', 'lease {lease} expires, which deletes {keys}', { lease, keys }),
    );
  }

  onWriteAcknowledged(entry: Entry, request: RequestId): void {
    const { clusterState, process } = this;
    const { index, term } = entry;
    clusterState.invariants.onAcked(process.member?.term ?? 0, index, term);
    process.journal?.onAcknowledged(request, index);
    // Proposal ids derive from the clock, so they must be unique only while the clock is accurate.
    const read = process.clock.isTrue ? entryRequests.of(entry) : null;
    if (read?.kind === 'v3')
      clusterState.invariants.ordering.onProposalDone(process.number, read.header.ID, index);
    if (index <= this.acknowledgedIndex) return;
    this.acknowledgedIndex = index;
    this.acknowledgedTerm = term;
  }

  onRecovered(facts: RecoveryFacts): void {
    const { clusterState, process } = this;
    const { entries } = facts;
    const firstIndex = facts.snapshotIndex + 1;
    clusterState.invariants.onRecovered(process.number, facts.term, facts.vote, (index) => {
      return index < firstIndex ? inSnapshot : (entries[index - firstIndex]?.term ?? -1);
    });
    this.appendedIndex = firstIndex + entries.length - 1;
    this.snapshotIndex = facts.snapshotIndex;
    this.members = facts.members;
    this.hasFoundLog = this.appendedIndex > 0;
    this.isRestored = true;
    this.changes = entries.filter(({ type }) => type !== EntryType.normal).map(({ index }) => index);
    const { number, member } = process;
    matchRecoveredLog(clusterState.invariants, number, facts.snapshotTerm, entries);
    clusterState.invariants.onRecoveredState(
      number,
      facts.consistentIndex,
      this.appendedIndex,
      member?.stateDigest ?? 0,
      !this.beganUnsynced,
    );
    const { hidesLoss, hasLied } = process.disk;
    const isWhole = !hidesLoss && !hasLied && !this.beganUnsynced;
    clusterState.invariants.logs.onRecovered(number, facts.snapshotIndex, entries, isWhole);
    clusterState.invariants.local.onRestored(number, facts.consistentIndex);
    const { health } = clusterState.invariants;
    health.onStarted();
    if (facts.members.length > 0) health.onMembers(number, facts.snapshotIndex, facts.members, false);
    if (facts.cutBytes > 0 && process.disk.faultsHit === 0)
      clusterState.invariants.ordering.onRepaired(
        number,
        facts.cutBytes,
        this.logBytesAtStart - process.logBytes,
      );
    clusterState.facts.repairedBytes += facts.cutBytes;
    if (facts.backendReplaced) clusterState.facts.snapshotsFoundAtBoot++;
    const { trace } = clusterState;
    const event = trace.begin(Kind.recovered, process.number, process.cause);
    trace.argument(entries.length);
    trace.argument(facts.commitIndex);
    trace.argument(facts.cutBytes);
    trace.argument(facts.snapshotIndex);
    process.journal?.onLoad(event, facts.consistentIndex, entries);
    trace.add(Kind.storeLoaded, number, event, facts.consistentIndex, member?.revision ?? 0);
    process.logRecorder.onRecovered(event, facts, isWhole && clusterState.forcedMember !== number);
    clusterState.onTrigger('start', process.number);
  }

  onFailed(reason: string): void {
    const { clusterState, process } = this;
    const { number, disk } = process;
    this.onEnded(reason);
    // A removed member is expected to stop.
    if (clusterState.roster.members.includes(number))
      clusterState.invariants.health.onStopped(number, reason, disk.faultsHit);
  }

  /** Called when the member has stopped gracefully. */
  onStopped(member: Member): void {
    const { clusterState, process } = this;
    clusterState.trace.add(Kind.stopped, process.number, process.cause);
    clusterState.facts.gracefulStops++;
    this.crashRecovery.onStopped(member);
  }

  /** Called when the member passes a failpoint. */
  onFailpoint(site: FailpointSite): void {
    if (site === 'beforeCommit') this.clusterState.onTrigger('commit', this.process.number);
    this.crashRecovery.onFailpoint(site);
  }

  onPanic(text: string): void {
    this.clusterState.invariants.onPanic(this.process.number, text);
    this.onEnded(`panic: ${text}`);
  }

  private onEnded(reason: string): void {
    const { clusterState, process } = this;
    clusterState.trace.add(Kind.failed, process.number, process.cause, clusterState.trace.string(reason));
  }

  /**
   * Called after each input that the member handles. Compares the member's state with its previous state,
   * writes the changes to the trace and checks the invariants.
   */
  compare(): void {
    const { seen, process, clusterState } = this;
    const member = process.member;
    if (member === null) return;
    // While a Ready waits for the disk, the state changes without another Ready.
    this.traceRaftState(member);
    const { role, term, leader, vote, commitIndex } = member;
    if (term > seen.term) process.passEffect('term');
    if (isNewVote(member, seen)) {
      clusterState.onTrigger(term === seen.term ? 'lateVote' : 'vote', process.number);
      if (vote !== process.number && !process.messages.isLeaderTransfer && process.clock.isTrue) {
        const silenceNs =
          seen.leader === 0 ? Infinity : clusterState.scheduler.nowNs - process.messages.leaderContactNs;
        clusterState.invariants.ordering.onVote(process.number, term, vote, silenceNs);
      }
    }
    seen.vote = vote;
    const hasCounted = role === 'leader' || seen.role === 'leader' || seen.commitIndex === 0;
    const isLeading = role === 'leader' && seen.role === 'leader' && seen.term === term;
    const before = this.configuration;
    if (member.measure(this.gauges)) this.onGauges(member);
    if (role !== seen.role || term !== seen.term || leader !== seen.leader)
      this.roleChanged(member, role, term, leader, before);
    if (commitIndex !== seen.commitIndex) {
      seen.commitIndex = commitIndex;
      if (!hasCounted)
        clusterState.invariants.ordering.onFollowerCommit(
          process.number,
          commitIndex,
          process.messages.confirmedCommit,
        );
      const commitTerm = member.termAt(commitIndex);
      clusterState.invariants.onCommit(term, commitIndex, commitTerm);
      if (isLeading) this.quorum(before, commitIndex, commitTerm);
    }
    if (this.snapshotEvent === 'has saved a snapshot') this.checkLogCompacted(member);
    this.crashRecovery.afterInput(member, this.snapshotEvent);
    this.snapshotEvent = null;
    if (this.isRestored && process.disk.faultsHit === 0)
      clusterState.invariants.audit.check(member, process.config, process.tokenHolders);
    this.hasAppended = this.isRestored = false;
    if (this.acknowledgedIndex === 0) return;
    this.quorum(before, this.acknowledgedIndex, this.acknowledgedTerm);
    this.acknowledgedIndex = 0;
  }

  /**
   * Checks that a committed entry is durable on a quorum. `before` is the voter configuration before the
   * current input, which may have changed it.
   */
  private quorum(before: Configuration | null, index: number, term: number): void {
    const { configuration, clusterState, process } = this;
    if (configuration === null) return;
    clusterState.invariants.onQuorum(process.number, index, term, before ?? configuration, configuration);
  }

  private onGauges(member: Member): void {
    const { gauges, process, clusterState } = this;
    this.configuration = gauges.configuration;
    clusterState.invariants.local.onGauges(process.number, gauges, process.config);
    const { compactRevision, finishedCompactRevision } = gauges;
    const isPlanned = compactRevision !== this.compactRevision;
    const isDone = finishedCompactRevision !== this.finishedCompactRevision;
    if (!isPlanned && !isDone) return;
    this.compactRevision = compactRevision;
    this.finishedCompactRevision = finishedCompactRevision;
    if (this.knowsCompactions) this.onCompaction(member, isPlanned);
    this.knowsCompactions = true;
  }

  /**
   * Called when a compaction is scheduled (`isPlanned`) and when it finishes. Checks that the readable data
   * has the same hash both times, and that the finished compaction removed all unreadable data.
   */
  private onCompaction(member: Member, isPlanned: boolean): void {
    const { store } = member;
    const { local } = this.clusterState.invariants;
    const { number } = this.process;
    if (store === null) return;
    const revisions = isPlanned
      ? [this.compactRevision, store.currentRevision]
      : local.plannedRevisions(number);
    const hashes = revisions.map((revision) => store.hashKv(revision));
    local.onCompaction(number, !isPlanned, hashes);
    const { state } = member;
    if (isPlanned || state === null) return;
    const left = unreadableIn(state.backend, store.finishedCompactRevision);
    this.clusterState.invariants.ordering.onCompacted(number, store.finishedCompactRevision, left);
    if (
      this.process.disk.faultsHit === 0 &&
      testedOccurrences.includes(this.clusterState.countOccurrence('compaction'))
    )
      this.clusterState.invariants.audit.checkBatch(number, state.backend);
  }

  private onCampaign({ appliedIndex, commitIndex, role, configuration }: Member, term: number): void {
    const { seen, process, clusterState } = this;
    if (!process.messages.isLeaderTransfer && process.clock.isTrue) {
      const silenceNs =
        seen.leader === 0 ? Infinity : clusterState.scheduler.nowNs - process.messages.leaderContactNs;
      const needsPreVote = process.config.preVote && (configuration?.voters.length ?? 0) > 1;
      const skippedPreVote = needsPreVote && role === 'candidate' && seen.role !== 'preCandidate';
      clusterState.invariants.ordering.onTimeout(process.number, silenceNs, skippedPreVote);
    }
    if (
      configuration !== null &&
      ![...configuration.voters, ...configuration.outgoing].includes(process.config.id)
    )
      clusterState.invariants.ordering.onCampaignOfNonVoter(process.number);
    const unapplied =
      [...this.clusterState.invariants.ordering.changes].find(
        (index) => index > appliedIndex && index <= commitIndex,
      ) ?? 0;
    this.clusterState.invariants.ordering.onCampaign(this.process.number, term, unapplied);
  }

  private roleChanged(
    member: Member,
    role: RoleName,
    term: number,
    leader: number,
    before: Configuration | null,
  ): void {
    const { seen, process, clusterState, configuration } = this;
    if (role !== seen.role && (role === 'candidate' || role === 'preCandidate'))
      this.onCampaign(member, term);
    const isCampaigning = role === 'candidate' || role === 'leader';
    if (isCampaigning) clusterState.facts.becameCandidate(process.number, term);
    if (seen.role === 'leader' && role !== 'leader') clusterState.facts.stepDowns++;
    if (role === 'leader' && (seen.role !== 'leader' || seen.term !== term)) {
      clusterState.facts.becameLeader(term);
      clusterState.invariants.leases.onLeader(process.number, term, clusterState.scheduler.nowNs);
      clusterState.onTrigger('lead', process.number);
      clusterState.invariants.onLeader(process.number, term, (index) => member.termAt(index));
      if (configuration !== null)
        clusterState.invariants.elections.onLeader(
          process.number,
          term,
          before ?? configuration,
          configuration,
        );
    }
    seen.role = role;
    seen.term = term;
    seen.leader = leader;
  }
}

const logUses = {
  apply: msg('storage/applies-entry', 'applies an entry'),
  acknowledge: msg('storage/acknowledges-entries', 'acknowledges entries'),
  vote: msg('storage/votes', 'votes'),
};

/** A new term resets the vote, so a vote for the same candidate as in an earlier term is a new one. */
function isNewVote({ term, vote }: Member, before: RaftState): boolean {
  return vote !== 0 && (vote !== before.vote || term !== before.term);
}
