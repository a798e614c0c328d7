/** Tracks disk damage to the members' copies of the log, and compares it with what Raft tolerates. */
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { formatShortTime } from '../../../faults/schedule.ts';
import type { DiskPolicy, ReplicaDamage } from '../../../faults/fault.ts';
import { Kind } from '../../../trace/kinds.ts';
import type { DamagedMember } from '../../../trace/run_info.ts';
import type { Violation } from '../../../trace/violation.ts';
import { Atlas, type DamageKind, isFaultless, isUnder } from '../../../world/disk/faults.ts';
import type { InvariantViolation } from '../invariants/invariants.ts';
import type { EtcdMachine } from './machine.ts';
import { Ev, type ClusterState } from './cluster_state.ts';

const logFolder = 'member/wal';

/**
 * The kinds of disk fault that leave a member's copy of the log intact once they end. A disk swap ends when
 * the disks are swapped back.
 */
const transientFaults: readonly DamageKind[] = ['syncError', 'readError', 'full', 'stall', 'swap'];
/**
 * The kinds of disk fault after which a member's copy of the log may be intact. This includes write errors,
 * although a failed write can leave a hole in the log that makes the rest unreadable.
 */
const maybeTransientFaults: readonly DamageKind[] = [...transientFaults, 'writeError'];

/** The period from the first disk fault on a member until its copy of the log is intact again. */
interface DamagePeriod {
  /** How many faults had taken effect on the disk (`faultsHit`) before this period began. */
  readonly hitsBefore: number;
  /**
   * The member's incarnation and the cluster's progress when the last disk fault ended. Null while a fault is
   * active.
   */
  end: {
    readonly incarnation: number;
    /** The cluster's highest commit index at that time. */
    readonly commitIndex: number;
  } | null;
}

/**
 * Tracks the members' copies of the Raft log: which machine holds which member's files, which copies are
 * damaged, and when they recover. It reports this to the fault atlas (`Atlas`), which decides how much more
 * disk damage detcd may draw.
 *
 * A copy is intact again when all of these hold:
 *
 * - Its faults were transient and have ended.
 * - If a fault took effect, the member has restarted since, and so has read its log.
 * - The member has applied everything that was committed when the faults ended.
 *
 * A copy never recovers if it has permanent damage, or if it may have lost acknowledged entries.
 */
export class LogCopies implements DiskPolicy {
  readonly mediaFolder = logFolder;
  readonly atlas: Atlas;
  /** The time from which disk damage has voided Raft's safety, or Infinity. */
  private unsafeFromNs = Infinity;
  private readonly clusterState: ClusterState;
  private readonly processes: readonly EtcdMachine[];
  /**
   * By member number: the member whose files are on that member's disk, or 0 after a wipe. The two numbers
   * differ after a disk swap.
   */
  private readonly owners: number[];
  private readonly damagePeriods = new Map<number, DamagePeriod>();
  /** By member: the incarnation whose start is waiting for a stalled disk. */
  private readonly waitingStarts = new Map<number, number>();

  constructor(clusterState: ClusterState, processes: readonly EtcdMachine[]) {
    this.clusterState = clusterState;
    this.processes = processes;
    this.owners = [0, ...processes.map(({ number }) => number)];
    this.atlas = new Atlas(clusterState.roster.voters);
    clusterState.roster.onChange = (voters) => {
      this.atlas.setVoters(voters);
      if (this.atlas.isUnsafe) this.markUnsafe();
    };
  }

  private process(member: number): EtcdMachine {
    const process = this.processes[member - 1];
    if (process === undefined)
      throw new RangeError(`disk fault on member ${member}: there is no such member`);
    return process;
  }

  /** Whether the machine has its own member's files, and not a swapped or wiped disk. */
  hasOwnDisk(member: number): boolean {
    return this.owners[member] === member;
  }

  // --- Recording disk damage and recovery

  /**
   * Whether the file's content is protected by checksums. WAL records and snapshots are, but bbolt's pages
   * are not.
   */
  hasChecksums(path: string): boolean {
    return path === logFolder || isUnder(path, logFolder) || path.endsWith('.snap');
  }

  tolerates({ kinds, members }: ReplicaDamage): boolean {
    this.noticeRepairs();
    return this.atlas.allows(kinds, members);
  }

  damaged({ kinds, members }: ReplicaDamage): void {
    this.noticeRepairs();
    this.atlas.damage(kinds, members);
    for (const member of members) {
      if (this.atlas.failureModeAt(member) === null || this.damagePeriods.has(member)) continue;
      this.damagePeriods.set(member, { hitsBefore: this.process(member).disk.faultsHit, end: null });
    }
    if (this.atlas.isUnsafe) this.markUnsafe();
  }

  private markUnsafe(): void {
    this.unsafeFromNs = Math.min(this.unsafeFromNs, this.clusterState.scheduler.nowNs);
  }

  /**
   * Called after the faults on a member's disk have changed. Records whether, and when, its last fault ended.
   */
  changed(member: number): void {
    const period = this.damagePeriods.get(member);
    if (period === undefined) return;
    const { disk, incarnation } = this.process(member);
    const off = isFaultless(disk.faults) && !disk.stalled && this.hasOwnDisk(member);
    const commitIndex = Math.max(...this.processes.map((process) => process.member?.commitIndex ?? 0));
    period.end = off ? { incarnation, commitIndex } : null;
  }

  /** Marks recovered members as repaired in the atlas, which allows new damage. */
  private noticeRepairs(): void {
    for (const { member, failureMode } of this.atlas.damaged()) {
      const period = this.damagePeriods.get(member);
      if (failureMode !== 'stops' || period === undefined || !this.isIntact(member, period)) continue;
      this.damagePeriods.delete(member);
      this.atlas.repaired(member);
    }
  }

  private isIntact(member: number, { hitsBefore, end }: DamagePeriod): boolean {
    const { member: running, disk, incarnation } = this.process(member);
    if (end === null || running === null || !running.ready) return false;
    if (!this.atlas.faultsOf(member).every((kind) => maybeTransientFaults.includes(kind))) return false;
    const startedSince = incarnation > end.incarnation;
    return (startedSince || disk.faultsHit === hitsBefore) && running.appliedIndex >= end.commitIndex;
  }

  // --- Swapped and wiped disks

  swapped(one: number, two: number): void {
    const owner = this.owners[one] as number;
    this.owners[one] = this.owners[two] as number;
    this.owners[two] = owner;
    for (const member of [one, two]) this.changed(member);
  }

  areSwapped(one: number, two: number): boolean {
    return this.owners[one] === two && this.owners[two] === one;
  }

  /** Returns the pairs of members that have each other's disks. */
  swappedPairs(): (readonly [number, number])[] {
    return this.processes.flatMap(({ number: one }) => {
      const two = this.owners[one] as number;
      return two > one && this.areSwapped(one, two) ? [[one, two] as const] : [];
    });
  }

  wiped(member: number): void {
    this.owners[member] = 0;
  }

  /** Gives a machine a new disk, onto which a snapshot is restored. */
  replaceDisk(member: number): void {
    this.process(member).disk.replace();
    this.owners[member] = member;
    this.damagePeriods.delete(member);
    this.atlas.repaired(member);
    if (!this.atlas.isUnsafe) this.unsafeFromNs = Infinity;
  }

  /** Whether the member's disk was replaced and has no log, so that the member would start from scratch. */
  isWiped(member: number): boolean {
    const { disk } = this.process(member);
    return !this.hasOwnDisk(member) && !disk.list(logFolder).some((name) => name.endsWith('.wal'));
  }

  // --- Postponing a member's start while its disk is stalled

  /** If the member's disk is stalled, postpones this start until the stall ends and returns true. */
  postponesStart(member: number, incarnation: number): boolean {
    const process = this.process(member);
    if (!process.disk.stalled || process.incarnation !== incarnation) return false;
    this.waitingStarts.set(member, incarnation);
    const { trace } = this.clusterState;
    trace.add(Kind.diskFault, member, -1, trace.string('start waits'), trace.string(''), 0, 0);
    return true;
  }

  released(member: number): void {
    const incarnation = this.waitingStarts.get(member);
    if (incarnation === undefined) return;
    this.waitingStarts.delete(member);
    const { scheduler } = this.clusterState;
    scheduler.schedule(scheduler.nowNs, Ev.boot, member, 0, incarnation, null);
  }

  // --- Telling the checkers about the damage

  /** Returns the members that are down with permanent damage. They are not expected to recover. */
  lostMembers(): readonly number[] {
    return this.processes.map(({ number }) => number).filter((member) => this.isLost(member));
  }

  /**
   * Whether the member is down, and a disk fault that may cause permanent damage has taken effect on its
   * disk.
   */
  private isLost(member: number): boolean {
    const { isUp, booting } = this.process(member);
    if (isUp || booting || !this.wasHit(member)) return false;
    return (
      !this.hasOwnDisk(member) || this.atlas.faultsOf(member).some((kind) => !transientFaults.includes(kind))
    );
  }

  /**
   * Whether a disk fault has actually affected an operation since the member's current `DamagePeriod` began.
   */
  private wasHit(member: number): boolean {
    return this.process(member).disk.faultsHit > (this.damagePeriods.get(member)?.hitsBefore ?? Infinity);
  }

  /** Whether a disk fault has taken effect on the member's disk, and the member has not recovered from it. */
  isDamaged(member: number): boolean {
    return this.atlas.failureModeAt(member) !== null && (this.wasHit(member) || !this.hasOwnDisk(member));
  }

  /** Whether the member may have lost acknowledged entries without being able to detect it. */
  hasForgotten(member: number): boolean {
    const mode = this.atlas.failureModeAt(member);
    return (mode === 'forgets' || mode === 'corrupts') && this.wasHit(member);
  }

  /**
   * Whether a violation is only the injected fault itself. A member whose disk has lost synced data restarts
   * without it, and may panic because its log is shorter than the leader believes (in etcd: `tocommit is out
   * of range`). The other members must make up for that, so every other invariant still applies.
   */
  isDiskEffect({ invariant, members }: InvariantViolation): boolean {
    if (members.length === 0 || !members.every((member) => this.hasForgotten(member))) return false;
    // See `isUnsafeToStart`.
    const { hasOldTail } = this.clusterState.invariants;
    if (invariant === 'stateMachineSafety' && members.some((each) => hasOldTail.has(each))) this.markUnsafe();
    return invariant === 'durableState' || invariant === 'noPanic';
  }

  /**
   * Whether starting the member would void safety, although the atlas allows its damage. A lying disk can
   * bring back entries that a leader had replaced. A heartbeat then commits them, as in etcd.
   */
  isUnsafeToStart(member: number): boolean {
    return (
      this.unsafeFromNs === Infinity &&
      this.hasForgotten(member) &&
      this.clusterState.invariants.logs.hasStaleTail(member)
    );
  }

  /** Whether a member's only damage at `atNs` is syncs that lied, whose data the page cache still has. */
  private hasOnlyLied(member: number, atNs: number): boolean {
    return (
      atNs < this.process(member).disk.lossAfterLieNs &&
      this.atlas.faultsOf(member).every((kind) => kind === 'lyingSync' || transientFaults.includes(kind))
    );
  }

  /**
   * Says how the damage before a violation exceeds what Raft tolerates. Returns null if it does not, or if it
   * cannot have caused the violation.
   */
  describeExcess({ atNs, kind }: Violation): StructuredMessage | null {
    const namesOf = (members: readonly number[]): string[] => members.map((member) => `n${member}`);
    const forgetful = this.processes.map(({ number }) => number).filter((each) => this.hasForgotten(each));
    if (atNs >= this.unsafeFromNs && forgetful.some((each) => !this.hasOnlyLied(each, atNs)))
      return msg(
        'etcd/unsafe-disks',
        'These faults exceed what Raft tolerates: from {time} on, {members} could lose or corrupt synced data without noticing.',
        { time: formatShortTime(this.unsafeFromNs), members: namesOf(forgetful) },
      );
    const { voters } = this.clusterState.roster;
    const lost = this.lostMembers().filter((member) => voters.includes(member));
    if (kind !== 'liveness' || 2 * lost.length < voters.length) return null;
    return msg(
      'etcd/lost-quorum',
      'These faults exceed what Raft tolerates: disk damage keeps {members} down, so no quorum is left.',
      { members: namesOf(lost) },
    );
  }

  /** Returns the members whose copies have had any damage. */
  damagedMembers(): DamagedMember[] {
    this.noticeRepairs();
    const { atlas } = this;
    return this.processes.flatMap(({ number: member }): DamagedMember[] => {
      const faults = atlas.faultsOf(member);
      const failureMode = atlas.failureModeAt(member);
      const copy = failureMode === null ? 'repaired' : failureMode === 'stops' ? 'damaged' : 'forgetful';
      return faults.length === 0 ? [] : [{ member, faults, copy }];
    });
  }
}
