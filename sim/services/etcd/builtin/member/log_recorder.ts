/**
 * Traces what happens to one member's log besides its appends: the entries that it loses, those that it gains
 * from a snapshot or finds at a start, and how much of it is synced and durable. It belongs to the machine,
 * and outlives the member's processes.
 *
 * On a sound disk, an fsync of the WAL makes durable what was saved before it started. After a disk fault
 * that no longer follows, so the recorder boots a copy of the disk and sees what it recovers. It does the
 * same after a power loss that may have lost entries.
 *
 *     append 5-7   fsync    append 8-9   fsync lies   power loss
 *     synced 4     7        7            9            7
 *     durable 4    7        7            7            7            logLoss 8-9
 */
import type { BugSwitches } from '../../../../../core/bugs.ts';
import { parentOf } from '../../../../../core/ports.ts';
import { memberDirectory, walDirectory } from '../../../../../core/server/boot.ts';
import type { MemberConfig } from '../../../../../core/server/config.ts';
import type { RecoveryFacts } from '../../../../../core/server/observer.ts';
import {
  appended,
  commonPrefix,
  emptyLog,
  type LogShape,
  runsOf,
  termAt,
  truncated,
} from '../../../../trace/facts/log_shape.ts';
import { Kind, type LogChangeName, logChangeNames } from '../../../../trace/kinds.ts';
import type { Trace } from '../../../../trace/trace.ts';
import type { VirtualDisk } from '../../../../world/disk/disk.ts';
import { diskAfterCrash } from '../../../../world/disk/image.ts';
import type { CrashOutcome } from '../../../../world/disk/power_loss.ts';
import { RandomStream } from '../../../../world/random.ts';
import { trialBoot } from './trial_boot.ts';

/**
 * For each term, a log that ends with its first entries. By Raft's Log Matching property, that gives the
 * terms of the entries that a snapshot stands for. The members of a cluster share it.
 */
export type LogLineage = Map<number, LogShape>;

/** The parts of a member's machine that the recorder reads. */
interface RecordedMachine {
  readonly number: number;
  readonly disk: VirtualDisk;
  readonly config: MemberConfig;
  readonly startedWith: BugSwitches;
}

type FoundLog = Pick<RecoveryFacts, 'snapshotIndex' | 'snapshotTerm' | 'entries'>;

/** The disk faults that make an fsync report success without persisting anything. */
const lies = new Set(['lying sync', 'lost directory sync']);
/** The disk faults that change bytes which were already durable. */
const corruptions = new Set(['bit rot', 'misdirected write', 'overwritten by a misdirected write']);

const kindLogSynced = Kind.logSynced;

export class LogRecorder {
  private readonly trace: Trace;
  private readonly machine: RecordedMachine;
  private readonly lineage: LogLineage;
  private log = emptyLog;
  private synced = 0;
  /** Null if it is unknown. */
  private durable: number | null = 0;
  /** The running syncs in the WAL's directory, each with the last index that was saved before it. */
  private syncs: { readonly id: number; covers: number }[] = [];
  /** The directory that must be synced before the last segment's name is durable. */
  private unsyncedDirectory: string | null = null;
  /** Whether the disk may still hold entries that the member has replaced. */
  private hasStaleTail = false;
  /** Whether the sync that is completing has lied. */
  private isLie = false;
  /** The honest syncs since a fault hit the WAL. Null if none has, or if the WAL has proved whole since. */
  private syncsInDoubt: number | null = null;

  constructor(trace: Trace, machine: RecordedMachine, lineage: LogLineage) {
    this.trace = trace;
    this.machine = machine;
    this.lineage = lineage;
  }

  // --- Changes of the log. Each `event` is the one that the recorded facts are about

  onAppend(event: number, firstIndex: number, count: number, term: number): void {
    const log = appended(this.log, firstIndex, count, term);
    if (term !== this.log.term && !this.lineage.has(term)) this.lineage.set(term, log);
    if (firstIndex <= this.log.lastIndex) {
      this.traceRuns(Kind.logLoss, event, 'append', this.log, commonPrefix(this.log, log));
      this.uncover(firstIndex - 1);
    }
    this.log = log;
  }

  onSnapshot(event: number, snapshotIndex: number, snapshotTerm: number): void {
    this.replace(event, 'snapshot', this.shapeOf({ snapshotIndex, snapshotTerm, entries: [] }));
  }

  /** `isDurable` says that a power loss could change nothing of what the member has read. */
  onRecovered(event: number, found: FoundLog, isDurable: boolean): void {
    this.replace(event, 'start', this.shapeOf(found));
    // The boot has started to sync all that it has read.
    for (const sync of this.syncs) sync.covers = this.log.lastIndex;
    if (isDurable) this.settle();
    else if (this.synced < this.log.lastIndex) this.syncsInDoubt = 0;
    this.traceSynced(event);
  }

  onPowerLoss(event: number, { files, droppedNames }: CrashOutcome): void {
    const { log, durable } = this;
    this.syncs = [];
    const isSound =
      durable !== null && droppedNames === 0 && this.syncsInDoubt === null && !this.hasStaleTail;
    const keepsUnsynced = files.some(
      ({ path, keptSectors }) => keptSectors > 0 && path.startsWith(walDirectory),
    );
    // Reading the disk is expensive, and needless if the durable prefix is all that can be left.
    const isKnown = isSound && (durable === log.lastIndex || !keepsUnsynced);
    this.reload(event, 'crash', isKnown ? truncated(log, durable) : this.readDurable());
  }

  /** Forgets the log without a loss, because the new cluster's entries are not the old one's. */
  onNewCluster(): void {
    this.trace.add(Kind.newCluster, this.machine.number, -1);
    this.lineage.clear();
    this.log = emptyLog;
    this.uncover(0);
    this.doubt();
  }

  /** Takes the log of a disk that has nothing unsynced. `found` is null if the member could not start. */
  private reload(event: number, by: LogChangeName, found: LogShape | null): void {
    if (found === null) {
      this.trace.add(Kind.logUnreadable, this.machine.number, event);
      return this.doubt();
    }
    this.replace(event, by, found);
    this.settle();
    this.traceSynced(event);
  }

  private replace(event: number, by: LogChangeName, log: LogShape): void {
    const kept = commonPrefix(this.log, log);
    this.traceRuns(Kind.logLoss, event, by, this.log, kept);
    this.traceRuns(Kind.logGain, event, by, log, kept);
    this.uncover(kept);
    this.log = log;
  }

  /** Notes that no sync so far covers the entries after `index`, because they are new. */
  private uncover(index: number): void {
    this.hasStaleTail ||= index < this.log.lastIndex;
    this.synced = Math.min(this.synced, index);
    if (this.durable !== null) this.durable = Math.min(this.durable, index);
    for (const sync of this.syncs) sync.covers = Math.min(sync.covers, index);
  }

  /** Notes that the whole log is durable. */
  private settle(): void {
    this.synced = this.durable = this.log.lastIndex;
    this.syncsInDoubt = this.unsyncedDirectory = null;
    this.hasStaleTail = false;
  }

  private doubt(): void {
    this.durable = null;
    this.syncsInDoubt = 0;
  }

  // --- The disk

  onSyncStarted(id: number): void {
    this.syncs.push({ id, covers: this.log.lastIndex });
  }

  onRename(to: string): void {
    if (to === walDirectory || to.endsWith('.wal')) this.unsyncedDirectory = parentOf(to);
  }

  onFault(event: number, fault: string, path: string): void {
    if (fault === 'swapped') return this.reload(event, 'wipe', this.readDurable());
    if (fault === 'wiped') return this.reload(event, 'wipe', emptyLog);
    if (!path.startsWith(walDirectory) && path !== memberDirectory) return;
    this.syncsInDoubt = 0;
    if (lies.has(fault)) this.isLie = true;
    if (!corruptions.has(fault)) return;
    this.doubt();
    this.traceSynced(event);
  }

  onSyncDone(event: number, id: number, path: string, failed: boolean): void {
    const { isLie, syncs, synced, durable } = this;
    this.isLie = false;
    if (path === this.unsyncedDirectory && !failed && !isLie) this.unsyncedDirectory = null;
    const at = syncs.findIndex((each) => each.id === id);
    if (at < 0) return;
    const covers = syncs.splice(at, 1)[0]?.covers ?? 0;
    if (failed) return this.onSyncFailed(event);
    if (path.endsWith('.wal')) this.synced = Math.max(synced, covers);
    if (!isLie && this.syncsInDoubt !== null) this.verify(++this.syncsInDoubt);
    else if (!isLie && this.unsyncedDirectory === null) this.durable = Math.max(durable ?? 0, this.synced);
    if (this.durable === this.log.lastIndex) this.hasStaleTail = false;
    if (this.synced !== synced || this.durable !== durable) this.traceSynced(event);
  }

  /** A sync that fails may have persisted the first sectors, with whole entries in them. */
  private onSyncFailed(event: number): void {
    if (this.durable === null || this.durable === this.log.lastIndex) return;
    const durable = commonPrefix(this.readDurable() ?? emptyLog, this.log);
    if (durable <= this.durable) return;
    this.durable = durable;
    this.traceSynced(event);
  }

  /**
   * Finds out what an honest sync has made durable. A boot reads the whole WAL, so a disk that stays damaged
   * is read only at the 1st, 2nd, 4th, 8th... `attempt`, and its durable index is unknown in between.
   */
  private verify(attempt: number): void {
    const found = (attempt & (attempt - 1)) === 0 ? this.readDurable() : null;
    this.durable = found && commonPrefix(found, this.log);
    if (this.durable !== null && this.durable >= this.synced) this.syncsInDoubt = null;
  }

  /** Returns the log that the member would recover after a power loss, or null if it could not start. */
  private readDurable(): LogShape | null {
    const { disk, config, startedWith } = this.machine;
    // No result depends on its values.
    const random = new RandomStream('durable log');
    const found = trialBoot(diskAfterCrash(disk, 'drop', random), random, { ...config, bugs: startedWith });
    return typeof found === 'string' ? null : this.shapeOf(found);
  }

  private shapeOf({ snapshotIndex, snapshotTerm, entries }: FoundLog): LogShape {
    let log = snapshotIndex === 0 ? emptyLog : this.logOfSnapshot(snapshotIndex, snapshotTerm);
    for (const { index, term } of entries) log = appended(log, index, 1, term);
    return log;
  }

  private logOfSnapshot(index: number, term: number): LogShape {
    if (termAt(this.log, index) === term) return truncated(this.log, index);
    const start = this.lineage.get(term);
    return start === undefined || start.firstIndex > index
      ? appended(emptyLog, index, 1, term)
      : { ...start, lastIndex: index };
  }

  // --- The trace

  private traceRuns(kind: number, event: number, by: LogChangeName, log: LogShape, after: number): void {
    const [{ number }, code] = [this.machine, logChangeNames.indexOf(by)];
    for (const { firstIndex, lastIndex, term } of runsOf(log, after))
      this.trace.add(kind, number, event, firstIndex, lastIndex - firstIndex + 1, term ?? 0, code);
  }

  private traceSynced(event: number): void {
    this.trace.add(kindLogSynced, this.machine.number, event, this.synced, this.durable ?? -1);
  }
}
