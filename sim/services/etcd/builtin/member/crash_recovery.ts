/**
 * Tests a member's crash recovery at risky points. It simulates a power loss on a copy of the disk and boots
 * from that copy, without affecting the run. This happens after a snapshot becomes durable, after the log's
 * tail is replaced and again when the new tail is applied, after a clean stop, and during a snapshot or a
 * defragmentation. Half of these tests also tear a meta page of the backend.
 */
import type { BugSwitches } from '../../../../../core/bugs.ts';
import { isStorageError } from '../../../../../core/server/apply.ts';
import { dbPath, walDirectory } from '../../../../../core/server/boot.ts';
import { type FailpointSite, failpointSites, type MemberConfig } from '../../../../../core/server/config.ts';
import type { Member } from '../../../../../core/server/member.ts';
import { metaSlot, newestMeta, pageHeaderBytes } from '../../../../../core/storage/backend/page.ts';
import { parseSegmentName } from '../../../../../core/storage/wal/record.ts';
import type { VirtualDisk } from '../../../../world/disk/disk.ts';
import type { CrashMode } from '../../../../world/disk/faults.ts';
import { diskAfterCrash } from '../../../../world/disk/image.ts';
import type { RandomStream } from '../../../../world/random.ts';
import type { JournalWriter } from '../../state/journal.ts';
import type { ClusterState } from '../../state/cluster_state.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';
import { trialBoot } from './trial_boot.ts';
import type { SyncsDone } from './disk_observer.ts';
import { matchRecoveredLog } from './log_matching.ts';

/**
 * Crash recovery is tested the 1st, 2nd, 5th and 12th time that each kind of crash point is reached in a run.
 */
export const testedOccurrences = [1, 2, 5, 12];

const rareSites: ReadonlySet<FailpointSite> = new Set(
  failpointSites.filter((site) => /Snap|defrag|Release/.test(site)),
);

/**
 * The points at which crash recovery is tested, with their descriptions. The keys are part of random stream
 * labels, so renaming one changes which crashes are simulated.
 */
const crashPoints = {
  'has saved a snapshot': msg('storage/saved-snapshot', 'has saved a snapshot'),
  'has installed a snapshot': msg('storage/installed-snapshot', 'has installed a snapshot'),
  'has stopped cleanly': msg('storage/stopped-cleanly', 'has stopped cleanly'),
  'has replaced the end of its log': msg('storage/replaced-tail', 'has replaced the end of its log'),
  'has applied a replacing entry': msg(
    'storage/applied-replacement',
    'has applied an entry that replaced another',
  ),
};

export type SnapshotEvent = 'has saved a snapshot' | 'has installed a snapshot';

/** The parts of a member's process that the tests read. */
export interface TestedProcess {
  readonly number: number;
  readonly member: Member | null;
  readonly config: MemberConfig;
  readonly startedWith: BugSwitches;
  readonly disk: VirtualDisk;
  readonly syncsDone: Readonly<SyncsDone>;
  readonly journal: JournalWriter | null;
}

/** The tests of one start of a member. */
export class CrashRecoveryTester {
  private readonly clusterState: ClusterState;
  private readonly process: TestedProcess;
  /** The newest snapshot that the member considers durable. */
  private readonly durable: { readonly snapshotIndex: number };
  private logFilesAtApply: number;
  /** Whether the member overwrote existing log entries while handling the current input. */
  private hasReplacedTail = false;
  /** The first overwritten index that the member has not applied yet, or Infinity. */
  private replacedIndex = Infinity;
  private lastSite: FailpointSite | null = null;

  constructor(
    clusterState: ClusterState,
    process: TestedProcess,
    durable: { readonly snapshotIndex: number },
  ) {
    this.clusterState = clusterState;
    this.process = process;
    this.durable = durable;
    this.logFilesAtApply = process.syncsDone.newLogFiles;
  }

  onApply(): void {
    this.logFilesAtApply = this.process.syncsDone.newLogFiles;
  }

  /** Called when the member overwrites its log from `index` on. */
  onTailReplaced(index: number): void {
    this.hasReplacedTail = true;
    this.replacedIndex = Math.min(this.replacedIndex, index);
  }

  /** Tests the crash points that the member has reached while it handled one input. */
  afterInput(member: Member, snapshotEvent: SnapshotEvent | null): void {
    if (snapshotEvent !== null) this.test(member, snapshotEvent, { isSnapshot: true });
    if (this.hasReplacedTail) this.test(member, 'has replaced the end of its log');
    else if (member.appliedIndex >= this.replacedIndex) {
      this.replacedIndex = Infinity;
      this.test(member, 'has applied a replacing entry');
    }
    this.hasReplacedTail = false;
  }

  onStopped(member: Member): void {
    this.test(member, 'has stopped cleanly');
  }

  /**
   * Tests crash recovery by booting from a copy of the disk after a simulated power loss. A boot reads all
   * files, so only a few occurrences of each crash point are tested (`testedOccurrences`).
   */
  private test(member: Member, action: keyof typeof crashPoints, { isSnapshot = false } = {}): void {
    const kind = action + this.segmentBoundaryLabel(isSnapshot);
    // A failed member, or a disk on which a fault has taken effect, cannot be tested. Return before counting
    // this occurrence.
    if (member.failed || this.process.disk.faultsHit > 0) return;
    const count = this.clusterState.countOccurrence(kind);
    if (!testedOccurrences.includes(count)) return;
    // If the end of the log was just overwritten, the new entries are only in the page cache. Keep unsynced
    // writes in that case, so that the test covers those entries.
    const mode = this.hasReplacedTail ? 'keep' : count % 2 === 1 ? 'drop' : 'tear';
    this.bootAfterPowerLoss(
      member,
      crashPoints[action],
      mode,
      this.clusterState.random.fork(`rehearsal/${kind}/${count}`),
    );
  }

  /**
   * Returns a suffix for a crash point's name if the point lies at a WAL segment boundary, or else an empty
   * string. Such points are counted and sampled separately, because a boot must pick the right segment there.
   * The suffix is part of a random stream's label, so changing its text changes the run.
   */
  private segmentBoundaryLabel(isSnapshot: boolean): string {
    const { disk, syncsDone } = this.process;
    const isAtSnapshot = (name: string): boolean =>
      parseSegmentName(name)?.firstIndex === this.durable.snapshotIndex + 1;
    if (isSnapshot && disk.list(walDirectory).some(isAtSnapshot)) return ' where a log file ends';
    return syncsDone.newLogFiles > this.logFilesAtApply ? ' with a new log file' : '';
  }

  /**
   * Called when the member passes a failpoint. During rare operations, such as snapshots and defragmentation,
   * it may also test crash recovery. Each pair of consecutive failpoints gets one 1 in 4 chance per run.
   */
  onFailpoint(site: FailpointSite): void {
    const { lastSite } = this;
    this.lastSite = rareSites.has(site) ? site : null;
    if (lastSite === null && this.lastSite === null) return;
    const { member } = this.process;
    const step = `${lastSite} ${site}`;
    if (member === null || this.clusterState.countOccurrence(step) !== 1) return;
    const random = this.clusterState.random.fork(`rehearsal/${step}`);
    if (random.chance(1, 4))
      this.bootAfterPowerLoss(
        member,
        msg('storage/at-failpoint', 'is at {site}', { site }),
        random.pick(['keep', 'drop', 'tear']),
        random,
      );
  }

  private bootAfterPowerLoss(
    member: Member,
    action: StructuredMessage,
    mode: CrashMode,
    random: RandomStream,
  ): void {
    const { clusterState, process } = this;
    const { snapshotIndex } = this.durable;
    const { appliedIndex, failed, stopped, state } = member;
    if (failed || state === null || process.disk.faultsHit > 0) return;
    const disk = diskAfterCrash(process.disk, mode, random);
    if (random.fork('meta').chance(1, 2)) tearSpareMeta(disk);
    const config = { ...process.config, bugs: process.startedWith };
    const found = trialBoot(disk, random, config);
    const consistentIndex = stopped ? state.consistentIndex.position.index : snapshotIndex;
    const expected = { snapshotIndex, lastIndex: appliedIndex, consistentIndex };
    clusterState.invariants.ordering.onCrashRecoveryTest(process.number, action, expected, found);
    if (typeof found === 'string') return;
    process.journal?.onReadBack(found.entries);
    matchRecoveredLog(clusterState.invariants, process.number, found.snapshotTerm, found.entries);
    const other = found.entries.find(
      ({ index, term }) => index <= appliedIndex && member.termAt(index) > 0 && member.termAt(index) !== term,
    );
    if (other !== undefined)
      clusterState.invariants.ordering.onRecoveredOtherEntry(process.number, action, other.index);
  }
}

/**
 * Damages the backend's older meta page, as a power loss can while the next commit overwrites it: the page
 * has a higher transaction id, and the old root and checksum. Only the checksum keeps a boot from choosing
 * it.
 */
function tearSpareMeta(disk: VirtualDisk): void {
  const txidOffset = pageHeaderBytes + 48;
  const metasBytesMax = 2 * 65_536;
  const size = disk.sizeBytes(dbPath);
  if (size < 0) return;
  try {
    const { txid, pageBytes } = newestMeta(disk.read(dbPath, 0, Math.min(size, metasBytesMax)));
    disk.flipBit(dbPath, (metaSlot(txid + 1) * pageBytes + txidOffset) * 8 + 30);
  } catch (error) {
    // The boot reports a file without a valid meta page.
    if (!isStorageError(error)) throw error;
  }
}
