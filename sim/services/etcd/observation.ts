/**
 * What one member does, as seen from outside: the core tells of each step (`MemberObserver`), and after every input its state is compared with what
 * was seen before. Changes go into the trace, and everything to the invariants.
 *
 * Now and then a power loss is rehearsed: the member starts on a copy of its disk, and nobody notices. That is when a snapshot has just become
 * durable, the end of the log was replaced, the member has stopped cleanly, or it is in the midst of a snapshot or a defragmentation.
 */
import { AssertionError } from '../../../core/base/assert.ts';
import { crc32c } from '../../../core/base/crc32c.ts';
import type { BugSwitches } from '../../../core/bugs.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { noFailpoint } from '../../../core/ports.ts';
import {
  type ConfState,
  type Entry,
  EntryType,
  SharedByEntry,
  type SnapshotMetadata,
} from '../../../core/raft/entry.ts';
import type { Configuration } from '../../../core/raft/membership.ts';
import { entryRequests, isOfTheDisk } from '../../../core/server/apply.ts';
import { bootMember, walDirectory } from '../../../core/server/boot.ts';
import { type FailpointSite, failpointSites, type MemberConfig } from '../../../core/server/config.ts';
import type { Member } from '../../../core/server/member.ts';
import {
  emptyGauges,
  type Gauges,
  type MemberObserver,
  type RecoveryFacts,
} from '../../../core/server/observer.ts';
import { type EtcdPorts, Tokens } from '../../../core/server/ports.ts';
import type { ClusterMember } from '../../../core/server/state.ts';
import { ConsistentIndex } from '../../../core/storage/backend/backend.ts';
import { parseSegmentName } from '../../../core/storage/wal/record.ts';
import { Kind, type RoleName, roleNames } from '../../trace/kinds.ts';
import type { VirtualDisk } from '../../world/disk/disk.ts';
import type { CrashMode } from '../../world/disk/faults.ts';
import { diskAfterCrash } from '../../world/disk/image.ts';
import type { RandomStream } from '../../world/random.ts';
import type { TokenHolder } from './backend_invariants.ts';
import { type Start, unreadableIn } from './ordering_invariants.ts';
import { inSnapshot } from './invariants.ts';
import type { World } from './world.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';

const { append: kindAppend, apply: kindApply, commit: kindCommit, role: kindRole, vote: kindVote } = Kind;

/** Every member appends and applies it. */
const entryHashes = new SharedByEntry(({ type, data }) => crc32c(type, data));

/** Which of a run's moments of each kind. */
const rehearsedMoments = [1, 2, 5, 12];

const rareSites: ReadonlySet<FailpointSite> = new Set(
  failpointSites.filter((site) => /Snap|defrag|Release/.test(site)),
);

/** What a clock that was wrong for a while may have lost. */
const clockSlackMs = 10_000;

/** How many syncs a machine's disk has ended, well or not. */
export interface SyncsDone {
  log: number;
  /** Of files that the log is about to go on in. */
  newLogFiles: number;
  backend: number;
}

/** The process that is watched. */
export interface WatchedProcess {
  readonly number: number;
  readonly member: Member | null;
  readonly config: MemberConfig;
  readonly startedWith: BugSwitches;
  readonly disk: VirtualDisk;
  readonly syncsDone: Readonly<SyncsDone>;
  /** Trace row of the input that is handled now. */
  readonly cause: number;
  readonly clock: { readonly isTrue: boolean };
  /** When its leader last said something to it. */
  readonly heardNs: number;
  /** The last message tells it to stand for election, or asks for its vote, because the leader wants it so. */
  readonly isHandedOver: boolean;
  readonly tokenHolders: readonly TokenHolder[];
  /** The highest commit index that a leader has told it since its start. */
  readonly toldCommit: number;
  readonly logBytes: number;
  appliedRevision: number;
}

/** The state last written to the trace. */
interface Seen {
  role: RoleName;
  term: number;
  leader: number;
  vote: number;
  commitIndex: number;
}

export class Observation implements MemberObserver {
  /** The newest snapshot that it counts as durable. */
  snapshotIndex = 0;
  private readonly world: World;
  private readonly process: WatchedProcess;
  private readonly seen: Seen = { role: 'follower', term: 0, leader: 0, vote: 0, commitIndex: 0 };
  private appendedIndex = 0;
  /** What it had applied at its last append, and at the one before: raft knew of that much when it took what is appended next. */
  private appliedAtAppend = 0;
  private appliedBefore = 0;
  /** Indexes of the changes of the members in its log, ascending. */
  private changes: number[] = [];
  /** Whom it knows, and knew before the last change. */
  private members: readonly ClusterMember[] = [];
  private membersBefore: readonly ClusterMember[] = [];
  private snapshotsUnderWay = 0;
  private snapshotReportedNs = -Infinity;
  private readonly gauges: Gauges = emptyGauges();
  private configuration: Configuration | null = null;
  /** The newest entry that a client was answered for in the input that is handled now. */
  private acknowledgedIndex = 0;
  private acknowledgedTerm = 0;
  /** At its start the page cache held what the platter did not. */
  private readonly beganUnsynced: boolean;
  private readonly logBytesAtStart: number;
  /** It started on a log, and has not been seen to rest on it after a sync. */
  private hasFoundLog = false;
  private readonly logSyncsAtStart: number;
  private logFilesAtApply: number;
  /** What became of a snapshot in the input that is handled now. */
  private snapshotMoment: 'has saved a snapshot' | 'has installed a snapshot' | null = null;
  /** Its state was read from a backend in the input that is handled now. */
  private isRestored = false;
  /** Entries of its log were replaced in the input that is handled now. */
  private hasReplacedTail = false;
  /** It has appended in that input. */
  private hasAppended = false;
  private lastSite: FailpointSite | null = null;
  private knowsCompactions = false;
  private compactRevision = -1;
  private alarms = 0;
  private finishedCompactRevision = -1;

  constructor(world: World, process: WatchedProcess) {
    this.world = world;
    this.process = process;
    this.beganUnsynced = process.disk.hasUnsynced();
    this.logBytesAtStart = process.logBytes;
    this.logSyncsAtStart = process.syncsDone.log;
    this.logFilesAtApply = process.syncsDone.newLogFiles;
  }

  /** It does something that rests on its log. Whether the power was lost before its start it can't know, so that excuses nothing. */
  relies(use: keyof typeof logUses): void {
    if (!this.hasFoundLog) return;
    this.hasFoundLog = false;
    const { number, syncsDone } = this.process;
    this.world.invariants.conduct.onRelied(number, logUses[use], syncsDone.log > this.logSyncsAtStart);
  }

  onAppend(entries: readonly Entry[], previousTerm: number): void {
    const { world, process } = this;
    const first = entries[0];
    if (first === undefined) return;
    let hasChange = false;
    this.hasAppended = true;
    while ((this.changes.at(-1) ?? 0) >= first.index) this.changes.pop();
    let before = previousTerm;
    let bytes = 0;
    for (const entry of entries) {
      world.invariants.onAppend(process.number, entry.index, entry.term, before, entryHashes.of(entry));
      world.invariants.logs.onAppend(process.number, entry.index, entry.term);
      if (entry.data.length === 0 && before === entry.term) this.onEmpty(entry);
      before = entry.term;
      bytes += entry.data.length;
      if (entry.type === EntryType.normal) continue;
      hasChange = true;
      this.onChange(entry);
    }
    world.invariants.logs.onAppended(process.number);
    const { member } = process;
    this.appliedBefore = this.appliedAtAppend;
    this.appliedAtAppend = member?.appliedIndex ?? 0;
    const led = member?.role === 'leader' && member.term === first.term ? member.configuration : null;
    if (led !== null)
      world.invariants.conduct.onLeaderAppend(process.number, first.term, first.index, led.voters);
    if (process.config.autoCompaction.mode !== 'off') this.noteCompactions(entries);
    // At its first start a member adds the first ones itself.
    if (hasChange && first.index > world.options.members) world.onMoment('change', process.number);
    if (first.index <= this.appendedIndex) {
      world.facts.truncatedEntries += this.appendedIndex - first.index + 1;
      this.hasReplacedTail = true;
    }
    this.appendedIndex = first.index + entries.length - 1;
    world.trace.add(kindAppend, process.number, process.cause, first.index, entries.length, before, bytes);
  }

  /** Those that a member proposes by itself can't be told from a client's, which are then in the history twice. */
  private noteCompactions(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const read = entry.type === EntryType.normal ? entryRequests.of(entry) : null;
      if (
        read?.kind === 'v3' &&
        read.request.kind === 'compact' &&
        this.counted(`${entry.index}/${entry.term}`) === 1
      )
        this.world.onUnasked(this.process.number, read.request);
    }
  }

  private onChange({ index, term }: Entry): void {
    const { member, number } = this.process;
    if (member?.role === 'leader' && member.term === term)
      this.world.invariants.conduct.onChange(number, index, this.changes.at(-1) ?? 0, member.appliedIndex);
    this.changes.push(index);
  }

  /** Not the first of its term. A new leader can't know whether its log ends with a change, so it drops all until it has applied that far. */
  private onEmpty({ index, term, type }: Entry): void {
    const { member, number } = this.process;
    if (member?.role !== 'leader' || member.term !== term || type !== EntryType.normal) return;
    const isNeeded =
      (this.changes.at(-1) ?? 0) > this.appliedBefore || member.termAt(this.appliedBefore) !== term;
    this.world.invariants.conduct.onChangeDropped(number, index, isNeeded);
  }

  /** It tells `to` to stand for election. */
  onHandOver(to: number, term: number): void {
    const { member, number } = this.process;
    if (member?.role === 'leader' && member.term === term)
      this.world.invariants.conduct.onHandOver(number, term, to, this.appendedIndex);
  }

  onSnapshotSent({ index, term }: SnapshotMetadata): void {
    const { number, config, member } = this.process;
    const { upkeep, answers } = this.world.invariants;
    answers.onTold(
      number,
      msg('status/entry-term', 'term of entry {index}', { index }),
      `${term}`,
      `${member?.termAt(index)}`,
    );
    upkeep.onSnapshotSent(number, ++this.snapshotsUnderWay, config.snapshotsInFlightMax);
  }

  /** It hears whether one that it sent has arrived. */
  onSnapshotReported(): void {
    this.snapshotsUnderWay--;
    this.snapshotReportedNs = this.world.scheduler.nowNs;
  }

  /** After a snapshot the log is cut, unless a follower that was sent one may need it. */
  private looksAtLog(member: Member): void {
    const { number, config, clock } = this.process;
    const { invariants, scheduler } = this.world;
    const keptNs = (config.releaseDelayAfterSnapshotMs + clockSlackMs) * nsPerMs;
    if (this.snapshotsUnderWay > 0 || scheduler.nowNs - this.snapshotReportedNs < keptNs || !clock.isTrue)
      return;
    const old = this.snapshotIndex - config.catchUpEntries - 1;
    if (old >= 1 && member.termAt(old) !== inSnapshot)
      invariants.conduct.onEntryKept(number, old, this.snapshotIndex);
  }

  onApply(entry: Entry, revision: number, digest: number): void {
    const { world, process } = this;
    world.invariants.onApply(process.number, entry.index, entryHashes.of(entry), digest);
    if (process.disk.faultsHit === 0)
      world.invariants.conduct.onApply(
        process.number,
        entry.index,
        world.invariants.logs.holds(process.number, entry.index, entry.term),
      );
    this.relies('apply');
    // Ids are made of its clock's time.
    const read =
      entry.index === this.acknowledgedIndex && entry.type === EntryType.normal && process.clock.isTrue
        ? entryRequests.of(entry)
        : null;
    if (read?.kind === 'v3')
      world.invariants.conduct.onProposalDone(process.number, read.header.ID, entry.index);
    this.logFilesAtApply = process.syncsDone.newLogFiles;
    process.appliedRevision = revision;
    if (entry.type !== EntryType.normal) world.invariants.conduct.changes.add(entry.index);
    const state = process.member?.state;
    if (entry.type === EntryType.confChange && state)
      world.invariants.audit.onChange(process.number, entry, this.membersBefore, state);
    const alarms = state?.alarms.count ?? 0;
    if (alarms !== this.alarms) {
      world.alarmsMovedNs = world.scheduler.nowNs;
      world.onMoment('alarm', process.number);
    }
    this.alarms = alarms;
    world.trace.add(kindApply, process.number, process.cause, entry.index, revision);
  }

  onMembers(members: readonly ClusterMember[], index: number, isChange: boolean): void {
    this.membersBefore = this.members;
    this.members = members;
    this.world.invariants.ballots.onMembers(this.process.number, members, index);
    this.world.roster.learn(members, index);
    this.world.calmFromNs = Infinity;
    this.world.invariants.standing.onMembers(this.process.number, index, members, isChange);
  }

  onSnapshotSaved(index: number, term: number, { voters, learners }: ConfState): void {
    const { world, process } = this;
    const named = [...voters, ...learners].map((id) => ({ id, isLearner: learners.includes(id) }));
    const inOrder = named.sort((a, b) => a.id - b.id);
    world.invariants.standing.onMembers(process.number, index, inOrder, false);
    world.facts.snapshotsSaved++;
    this.snapshotIndex = index;
    this.snapshotMoment = 'has saved a snapshot';
    world.trace.add(Kind.snapshotSaved, process.number, process.cause, index, term);
    world.onMoment('snapshotSaved', process.number);
  }

  onSnapshotInstalled(index: number, term: number, revision: number, digest: number): void {
    const { world, process } = this;
    world.facts.snapshotsInstalled++;
    this.snapshotIndex = index;
    this.snapshotMoment = 'has installed a snapshot';
    this.isRestored = true;
    // Entries that came with it are appended first.
    if (!this.hasAppended) this.appendedIndex = index;
    this.changes = this.changes.filter((each) => each > index && each <= this.appendedIndex);
    process.appliedRevision = revision;
    world.invariants.onInstalled(process.number, index, digest);
    world.invariants.logs.onInstalled(process.number, index, this.appendedIndex);
    // The backend that came with it holds this much.
    world.invariants.upkeep.onRestored(process.number, index);
    this.knowsCompactions = false;
    world.invariants.audit.onInstalled(process.number, process.tokenHolders.length);
    world.trace.add(Kind.snapshotInstalled, process.number, process.cause, index, term, revision);
    world.onMoment('snapshotInstalled', process.number);
    world.v2Watches.storeReplaced(process.number, process.member?.state?.v2.currentIndex ?? 0);
  }

  onWriteAcknowledged(index: number, term: number): void {
    this.world.invariants.onAcked(this.process.member?.term ?? 0, index, term);
    if (index <= this.acknowledgedIndex) return;
    this.acknowledgedIndex = index;
    this.acknowledgedTerm = term;
  }

  onRecovered(facts: RecoveryFacts): void {
    const { world, process } = this;
    const { entries } = facts;
    const firstIndex = facts.snapshotIndex + 1;
    world.invariants.onRecovered(process.number, facts.term, facts.vote, (index) => {
      return index < firstIndex ? inSnapshot : (entries[index - firstIndex]?.term ?? -1);
    });
    this.appendedIndex = firstIndex + entries.length - 1;
    this.snapshotIndex = facts.snapshotIndex;
    this.members = facts.members;
    this.hasFoundLog = this.appendedIndex > 0;
    this.isRestored = true;
    this.changes = entries.filter(({ type }) => type !== EntryType.normal).map(({ index }) => index);
    const { number, member } = process;
    this.found(facts.snapshotTerm, entries);
    world.invariants.onRecoveredState(
      number,
      facts.consistentIndex,
      this.appendedIndex,
      member?.stateDigest ?? 0,
      !this.beganUnsynced,
    );
    const { hidesLoss, hasLied } = process.disk;
    const isWhole = !hidesLoss && !hasLied && !this.beganUnsynced;
    world.invariants.logs.onRecovered(number, facts.snapshotIndex, entries, isWhole);
    world.invariants.upkeep.onRestored(number, facts.consistentIndex);
    const { standing } = world.invariants;
    standing.onStarted();
    if (facts.members.length > 0) standing.onMembers(number, facts.snapshotIndex, facts.members, false);
    if (facts.cutBytes > 0 && process.disk.faultsHit === 0)
      world.invariants.conduct.onRepaired(number, facts.cutBytes, this.logBytesAtStart - process.logBytes);
    world.facts.repairedBytes += facts.cutBytes;
    if (facts.backendReplaced) world.facts.snapshotsFoundAtBoot++;
    const { trace } = world;
    trace.begin(Kind.recovered, process.number, process.cause);
    trace.argument(entries.length);
    trace.argument(facts.commitIndex);
    trace.argument(facts.cutBytes);
    trace.argument(facts.snapshotIndex);
    world.onMoment('start', process.number);
  }

  /** A start has read these entries, behind one of that term. */
  private found(snapshotTerm: number, entries: readonly Entry[]): void {
    let before = snapshotTerm;
    for (const entry of entries) {
      this.world.invariants.matchLogs(
        this.process.number,
        entry.index,
        entry.term,
        before,
        entryHashes.of(entry),
      );
      before = entry.term;
    }
  }

  onFailed(reason: string): void {
    const { world, process } = this;
    const { number, disk } = process;
    this.onEnded(reason);
    // Who was removed stops by itself.
    if (world.roster.members.includes(number))
      world.invariants.standing.onStopped(number, reason, disk.faultsHit);
  }

  /** It has ended as it was asked to. */
  onStopped(member: Member): void {
    const { world, process } = this;
    world.trace.add(Kind.stopped, process.number, process.cause);
    world.facts.gracefulStops++;
    this.rehearse(member, 'has stopped cleanly');
  }

  onPanic(text: string): void {
    this.world.invariants.onPanic(this.process.number, text);
    this.onEnded(`panic: ${text}`);
  }

  private onEnded(reason: string): void {
    const { world, process } = this;
    world.trace.add(Kind.failed, process.number, process.cause, world.trace.string(reason));
  }

  /** Compares the member's state with what the trace knows; called after every input. */
  compare(): void {
    const { seen, process, world } = this;
    const member = process.member;
    if (member === null) return;
    const { role, term, leader, vote, commitIndex } = member;
    if (vote !== seen.vote && vote !== 0) {
      world.trace.add(kindVote, process.number, process.cause, term, vote);
      world.onMoment(term === seen.term ? 'lateVote' : 'vote', process.number);
      if (vote !== process.number && !process.isHandedOver && process.clock.isTrue) {
        const heardNs = seen.leader === 0 ? Infinity : world.scheduler.nowNs - process.heardNs;
        world.invariants.conduct.onVote(process.number, term, vote, heardNs);
      }
    }
    seen.vote = vote;
    const hasCounted = role === 'leader' || seen.role === 'leader' || seen.commitIndex === 0;
    const isLeading = role === 'leader' && seen.role === 'leader' && seen.term === term;
    const before = this.configuration;
    if (member.measure(this.gauges)) this.measured(member);
    if (role !== seen.role || term !== seen.term || leader !== seen.leader)
      this.roleChanged(member, role, term, leader, before);
    if (commitIndex !== seen.commitIndex) {
      seen.commitIndex = commitIndex;
      if (!hasCounted)
        world.invariants.conduct.onCommitLearnt(process.number, commitIndex, process.toldCommit);
      const commitTerm = member.termAt(commitIndex);
      world.invariants.onCommit(term, commitIndex, commitTerm);
      if (isLeading) this.quorum(before, commitIndex, commitTerm);
      world.trace.add(kindCommit, process.number, process.cause, commitIndex, commitTerm);
    }
    if (this.snapshotMoment === 'has saved a snapshot') this.looksAtLog(member);
    if (this.snapshotMoment !== null) this.rehearse(member, this.snapshotMoment);
    if (this.hasReplacedTail) this.rehearse(member, 'has replaced the end of its log');
    if (this.isRestored && process.disk.faultsHit === 0)
      world.invariants.audit.look(member, process.config, process.tokenHolders);
    this.hasReplacedTail = this.hasAppended = this.isRestored = false;
    if (this.acknowledgedIndex === 0) return;
    this.quorum(before, this.acknowledgedIndex, this.acknowledgedTerm);
    this.acknowledgedIndex = 0;
  }

  /** A start reads all files, so it is rehearsed at ever fewer moments of a kind: the rarer a kind, the more of it is seen. */
  private rehearse(member: Member, did: keyof typeof crashPoints): void {
    const kind = did + this.logFileWords();
    this.snapshotMoment = null;
    // A moment that can't be rehearsed does not use up those of the others.
    if (member.failed || this.process.disk.faultsHit > 0) return;
    const count = this.counted(kind);
    if (!rehearsedMoments.includes(count)) return;
    // What has just been written is only in the page cache.
    const mode = this.hasReplacedTail ? 'keep' : count % 2 === 1 ? 'drop' : 'tear';
    this.losePower(member, crashPoints[did], mode, this.world.random.fork(`rehearsal/${kind}/${count}`));
  }

  /** Where a file of the log ends is a kind of its own: there a start must choose the right one. */
  private logFileWords(): string {
    const { disk, syncsDone } = this.process;
    const isAtSnapshot = (name: string): boolean =>
      parseSegmentName(name)?.firstIndex === this.snapshotIndex + 1;
    if (this.snapshotMoment !== null && disk.list(walDirectory).some(isAtSnapshot))
      return ' where a log file ends';
    return syncsDone.newLogFiles > this.logFilesAtApply ? ' with a new log file' : '';
  }

  /** It passes a failpoint. The steps of rare work are rehearsed, too: each from one place to the next, at most once in a run. */
  passes(site: FailpointSite): void {
    if (site === 'beforeCommit') this.world.onMoment('commit', this.process.number);
    const { lastSite } = this;
    this.lastSite = rareSites.has(site) ? site : null;
    if (lastSite === null && this.lastSite === null) return;
    const { member } = this.process;
    const step = `${lastSite} ${site}`;
    if (member === null || this.counted(step) !== 1) return;
    const random = this.world.random.fork(`rehearsal/${step}`);
    if (random.chance(1, 4))
      this.losePower(
        member,
        msg('storage/at-failpoint', 'is at {site}', { site }),
        random.pick(['keep', 'drop', 'tear']),
        random,
      );
  }

  private counted(kind: string): number {
    const { momentCounts } = this.world;
    const count = (momentCounts.get(kind) ?? 0) + 1;
    momentCounts.set(kind, count);
    return count;
  }

  private losePower(
    { appliedIndex, failed, stopped, state }: Member,
    did: StructuredMessage,
    mode: CrashMode,
    random: RandomStream,
  ): void {
    const { world, process, snapshotIndex } = this;
    if (failed || state === null || process.disk.faultsHit > 0) return;
    const disk = diskAfterCrash(process.disk, mode, random);
    const config = { ...process.config, bugs: process.startedWith };
    const found = startOn({ disk, random, log: { enabled: () => false, line() {} } }, config);
    const consistentIndex = stopped ? state.consistentIndex.position.index : snapshotIndex;
    const owed = { snapshotIndex, lastIndex: appliedIndex, consistentIndex };
    world.invariants.conduct.onRehearsed(process.number, did, owed, found);
    if (typeof found !== 'string') this.found(found.snapshotTerm, found.entries);
  }

  /** What counts as committed now: the configuration may have changed in the same input. */
  private quorum(before: Configuration | null, index: number, term: number): void {
    const { configuration, world, process } = this;
    if (configuration === null) return;
    world.invariants.onQuorum(process.number, index, term, before ?? configuration, configuration);
  }

  private measured(member: Member): void {
    const { gauges, process, world } = this;
    this.configuration = gauges.configuration;
    world.invariants.upkeep.onGauges(process.number, gauges, process.config);
    const { compactRevision, finishedCompactRevision } = gauges;
    const isPlanned = compactRevision !== this.compactRevision;
    const isDone = finishedCompactRevision !== this.finishedCompactRevision;
    if (!isPlanned && !isDone) return;
    this.compactRevision = compactRevision;
    this.finishedCompactRevision = finishedCompactRevision;
    if (this.knowsCompactions) this.compacted(member, isPlanned);
    this.knowsCompactions = true;
  }

  /** What can be read must not change by what is removed: hashed when it is planned, and again when it is done. */
  private compacted(member: Member, isPlanned: boolean): void {
    const { store } = member;
    const { upkeep } = this.world.invariants;
    const { number } = this.process;
    if (store === null) return;
    const revisions = isPlanned
      ? [this.compactRevision, store.currentRevision]
      : upkeep.plannedRevisions(number);
    const hashes = revisions.map((revision) => store.hashKv(revision));
    upkeep.onCompaction(number, !isPlanned, hashes);
    const { state } = member;
    if (isPlanned || state === null) return;
    const left = unreadableIn(state.backend, store.finishedCompactRevision);
    this.world.invariants.conduct.onCompacted(number, store.finishedCompactRevision, left);
    if (this.process.disk.faultsHit === 0 && rehearsedMoments.includes(this.counted('compaction')))
      this.world.invariants.audit.lookAtBatch(number, state.backend);
  }

  private campaigns({ appliedIndex, commitIndex, role, configuration }: Member, term: number): void {
    const { seen, process, world } = this;
    if (!process.isHandedOver && process.clock.isTrue) {
      const heardNs = seen.leader === 0 ? Infinity : world.scheduler.nowNs - process.heardNs;
      const mustAsk = process.config.preVote && (configuration?.voters.length ?? 0) > 1;
      const isUnasked = mustAsk && role === 'candidate' && seen.role !== 'preCandidate';
      world.invariants.conduct.onTimeout(process.number, heardNs, isUnasked);
    }
    if (
      configuration !== null &&
      ![...configuration.voters, ...configuration.outgoing].includes(process.config.id)
    )
      world.invariants.conduct.onCampaignOfNonVoter(process.number);
    const unapplied =
      [...this.world.invariants.conduct.changes].find(
        (index) => index > appliedIndex && index <= commitIndex,
      ) ?? 0;
    this.world.invariants.conduct.onCampaign(this.process.number, term, unapplied);
  }

  private roleChanged(
    member: Member,
    role: RoleName,
    term: number,
    leader: number,
    before: Configuration | null,
  ): void {
    const { seen, process, world, configuration } = this;
    world.trace.add(kindRole, process.number, process.cause, roleNames.indexOf(role), term, leader);
    if (role !== seen.role && (role === 'candidate' || role === 'preCandidate')) this.campaigns(member, term);
    const stands = role === 'candidate' || role === 'leader';
    if (stands) world.facts.stoodForElection(process.number, term);
    if (seen.role === 'leader' && role !== 'leader') world.facts.stepDowns++;
    if (role === 'leader' && (seen.role !== 'leader' || seen.term !== term)) {
      world.facts.becameLeader(term);
      world.invariants.conduct.onLeader(process.number, term, world.scheduler.nowNs);
      world.onMoment('lead', process.number);
      world.invariants.onLeader(process.number, term, (index) => member.termAt(index));
      if (configuration !== null)
        world.invariants.ballots.onLeader(process.number, term, before ?? configuration, configuration);
    }
    seen.role = role;
    seen.term = term;
    seen.leader = leader;
  }
}

/** Where crash recovery is tested. The keys label random streams, so changing one changes what is tested. */
const crashPoints = {
  'has saved a snapshot': msg('storage/saved-snapshot', 'has saved a snapshot'),
  'has installed a snapshot': msg('storage/installed-snapshot', 'has installed a snapshot'),
  'has stopped cleanly': msg('storage/stopped-cleanly', 'has stopped cleanly'),
  'has replaced the end of its log': msg('storage/replaced-tail', 'has replaced the end of its log'),
};

const logUses = {
  apply: msg('storage/applies-entry', 'applies an entry'),
  acknowledge: msg('storage/acknowledges-entries', 'acknowledges entries'),
  vote: msg('storage/votes', 'votes'),
};

type Found = Start & Pick<RecoveryFacts, 'snapshotTerm' | 'entries'>;

/** What a member finds that starts on this disk, or why it can't. */
function startOn(ports: Pick<EtcdPorts, 'disk' | 'random' | 'log'>, config: MemberConfig): Found | string {
  const plain = { ...config, failpoint: noFailpoint, forceNewCluster: false };
  try {
    const backend = new ConsistentIndex();
    const { snapshot, entries } = bootMember(plain, ports, new Tokens(), backend);
    const snapshotIndex = snapshot?.metadata.index ?? 0;
    return {
      snapshotIndex,
      snapshotTerm: snapshot?.metadata.term ?? 0,
      entries,
      lastIndex: snapshotIndex + entries.length,
      consistentIndex: backend.position.index,
    };
  } catch (error) {
    if (!isOfTheDisk(error) && !(error instanceof AssertionError)) throw error;
    return error.message;
  }
}
