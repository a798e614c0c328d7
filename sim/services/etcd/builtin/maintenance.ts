/**
 * Checks a member's background maintenance. Clients would notice its absence only when a disk fills up or a
 * restart takes an hour.
 */
import { membersMax, nsPerMs } from '../../../../core/limits.ts';
import { snapDirectory, walDirectory } from '../../../../core/server/boot.ts';
import type { MemberConfig } from '../../../../core/server/config.ts';
import { msg, type PendingMessage } from '../../../base/message.ts';
import { about } from '../../../trace/subject.ts';
import type { Timing } from '../invariants/timing.ts';
import type { Cluster } from './cluster.ts';
import type { MemberProcess } from './member/process.ts';
import { Obligations } from './obligations.ts';

/** A background task that a member must run on its own. */
interface MaintenanceTask {
  /** How long the member's settings allow it to delay this task. */
  readonly waitsMs: (config: MemberConfig, timing: Timing) => number;
  /**
   * Describes the pending work, or returns null. The description's fields must change with any progress.
   * `hasApplied` is whether the member has applied entries since the last poll.
   */
  readonly pendingWork: (
    process: MemberProcess,
    hasApplied: boolean,
  ) => PendingMessage<'seconds' | 'member'> | null;
}

const maintenancePollIntervalNs = 1000 * nsPerMs;
/** Extra time for the work itself, and for faults that came and went between two polls. */
const maintenanceGraceMs = 4000;

/**
 * Parses the log index in the name of a WAL segment or snapshot file. It deliberately does not reuse the
 * parsers in core/, so that it can detect files that those parsers overlook and therefore never purge.
 */
function indexIn(name: string): number {
  const [digits] = /[\da-f]{16}(?=\.)/.exec(name) ?? [];
  return digits === undefined ? Infinity : Number.parseInt(digits, 16);
}

const maintenance: readonly MaintenanceTask[] = [
  {
    waitsMs: (config) => config.batchIntervalMs,
    pendingWork: ({ member, syncsDone }) =>
      (member?.state?.backend.pendingOperations ?? 0) === 0
        ? null
        : (context) =>
            msg(
              'maintenance/backend-not-committed',
              'for {seconds} s, {member} has not committed its pending backend changes (syncs so far: {syncs})',
              { ...context, syncs: syncsDone.backend },
            ),
  },
  {
    waitsMs: () => 0,
    // A member checks whether a snapshot is due only after applying an entry.
    pendingWork: ({ member, snapshotIndex, config }, hasApplied) =>
      hasApplied && (member?.appliedIndex ?? 0) - snapshotIndex > config.snapshotCount
        ? (context) =>
            msg(
              'maintenance/snapshot-overdue',
              'for {seconds} s, {member} has been more than {snapshotCount} entries past its snapshot at entry {snapshotIndex}',
              { ...context, snapshotCount: config.snapshotCount, snapshotIndex },
            )
        : null,
  },
  {
    waitsMs: (config) => config.purgeIntervalMs,
    pendingWork({ disk, snapshotIndex, config }) {
      const files =
        snapshotIndex === 0 ? [] : disk.list(walDirectory).filter((name) => name.endsWith('.wal'));
      // A segment is obsolete if the next segment also begins before the snapshot.
      const isOld = (name: string): boolean => indexIn(name) < snapshotIndex;
      const isSpare = files.length > Math.max(1, config.walFilesKept) && files.slice(0, 2).every(isOld);
      return isSpare
        ? (context) =>
            about('etcd:walNotPurged').msg(
              'maintenance/wal-not-purged',
              'for {seconds} s, {member} has not purged the obsolete WAL segment {file}',
              { ...context, file: files[0] ?? null },
            )
        : null;
    },
  },
  {
    waitsMs: (config) => config.purgeIntervalMs,
    pendingWork({ disk, snapshotIndex, config }) {
      const files = disk.list(snapDirectory).filter((name) => name.endsWith('.snap'));
      const isOld = indexIn(files[0] ?? '') < snapshotIndex;
      const isSpare = files.length > config.snapshotFilesKept && isOld;
      return isSpare
        ? (context) =>
            msg(
              'maintenance/snapshot-not-purged',
              'for {seconds} s, {member} has not purged the obsolete snapshot {file}',
              { ...context, file: files[0] ?? null },
            )
        : null;
    },
  },
  {
    waitsMs: (config) => config.purgeIntervalMs,
    pendingWork({ disk, member }) {
      const isOld = (name: string): boolean =>
        name.endsWith('.snap.db') && indexIn(name) < (member?.appliedIndex ?? 0);
      const old = disk.list(snapDirectory).find(isOld);
      return old === undefined
        ? null
        : (context) =>
            msg(
              'maintenance/snapshot-not-purged',
              'for {seconds} s, {member} has not purged the obsolete snapshot {file}',
              { ...context, file: old },
            );
    },
  },
  {
    waitsMs: () => 0,
    pendingWork({ disk }) {
      const left = disk.busyUntilNs > 0 ? [] : disk.list(snapDirectory);
      const name = left.find((each) => each.includes('.tmp'));
      return name === undefined
        ? null
        : (context) =>
            about('etcd:temporaryFileKept').msg(
              'maintenance/temporary-file-kept',
              'for {seconds} s, {member} has not removed the temporary file {file}',
              { ...context, file: name },
            );
    },
  },
  {
    waitsMs: (config, { lagMs }) => config.corruptCheckMs + membersMax * lagMs,
    pendingWork({ number, member, config, hashRequestCounts }) {
      const isRequired = config.corruptCheckMs > 0 && member?.role === 'leader';
      const others = isRequired ? (member.configuration?.voters ?? []).filter((each) => each !== number) : [];
      if (others.length === 0) return null;
      const counts = others.map((each) => hashRequestCounts[each] ?? 0);
      return (context) =>
        msg(
          'maintenance/corruption-check-overdue',
          'for {seconds} s, {member} has not run the corruption check against {others} (checks so far: {counts})',
          { ...context, others: others.map((each) => `n${each}`), counts },
        );
    },
  },
];

/** Reports a healthy member that leaves a maintenance task undone. */
export class MaintenanceChecker {
  nextNs = maintenancePollIntervalNs;
  private readonly cluster: Cluster;
  private readonly obligations = new Obligations();
  private readonly appliedIndexes: number[] = [];

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  check(nowNs: number, healthy: readonly MemberProcess[]): void {
    this.nextNs = nowNs + maintenancePollIntervalNs;
    const { invariants } = this.cluster.clusterState;
    this.obligations.beginPoll(nowNs);
    for (const process of healthy) {
      const { number, member, incarnation, disk, config } = process;
      // A disk that was affected by a fault may hold arbitrary files.
      if (member === null || disk.faultsHit > 0) continue;
      invariants.checkCounts.maintenance++;
      invariants.audit.check(member, config, process.tokenHolders);
      const hasApplied = member.appliedIndex !== this.appliedIndexes[number];
      this.appliedIndexes[number] = member.appliedIndex;
      for (const { waitsMs, pendingWork } of maintenance) {
        const describe = pendingWork(process, hasApplied);
        if (describe === null) continue;
        const withinMs = waitsMs(config, this.cluster.clusterState.timing) + maintenanceGraceMs;
        const description = describe({ seconds: withinMs / 1000, member: `n${number}` });
        if (this.obligations.track(description, withinMs, incarnation))
          invariants.violate('maintenance', description, [number]);
      }
    }
  }
}
