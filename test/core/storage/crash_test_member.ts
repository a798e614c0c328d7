import type { ClientRequest } from '../../../core/api/rpcs.ts';
import type { RequestId } from '../../../core/base/ids.ts';
import { nsPerMs, purgeIntervalMs } from '../../../core/limits.ts';
import type { Random } from '../../../core/ports.ts';
import type { Entry } from '../../../core/raft/entry.ts';
import type { MemberConfig } from '../../../core/server/config.ts';
import type { RecoveryFacts } from '../../../core/server/observer.ts';
import { Timer } from '../../../core/server/ports.ts';
import { type DiskHost, VirtualDisk } from '../../../sim/world/disk/disk.ts';
import type { CrashMode } from '../../../sim/world/disk/faults.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { SingleMember } from '../server/single_member.ts';
import { type Reference, replayed, stateText } from './reference.ts';

/** Small limits, so that a short run takes snapshots, rotates WAL segments and purges old files. */
export const small: Partial<MemberConfig> = { snapshotCount: 10, catchUpEntries: 3, walSegmentBytes: 1000 };

/** A copy of the disk at a point where the power could fail. */
export interface CrashPoint {
  readonly disk: VirtualDisk;
  /** The highest log index that the member had acknowledged at this point. */
  readonly acked: number;
  /** The index of the newest snapshot that the member has finished saving. */
  readonly saved: number;
  readonly number: number;
}

const silentHost: DiskHost = {
  nowNs: () => 0,
  scheduleCompletion() {},
  onWrite() {},
  onSyncStart() {},
  onSyncDone() {},
  onRename() {},
  onTruncate() {},
  onRemove() {},
  onFault() {},
};

export interface CrashTestMemberOptions {
  /** The disk to start on. The member gets a copy of it. Default: an empty disk. */
  readonly from?: VirtualDisk;
  /** Creates a custom empty disk. */
  readonly newDisk?: (host: DiskHost) => VirtualDisk;
  /** The log entries that the member had written before this start. */
  readonly log?: readonly Entry[];
  /** For a follower: the leader's log, of which it may receive any prefix. */
  readonly leaderLog?: readonly Entry[];
  readonly peers?: number;
  readonly config?: Partial<MemberConfig>;
  /**
   * Record every nth crash point (a copy of the disk at a point where the power could fail). 0 records none.
   */
  readonly crashPointEvery?: number;
  /** Called before a crash point is recorded, to update `acked`. */
  readonly onCrashPoint?: () => void;
}

/**
 * A single member that records its Raft log and its crash points: copies of its disk at each point where the
 * power could fail.
 */
export class CrashTestMember {
  readonly single: SingleMember;
  readonly crashPoints: CrashPoint[] = [];
  log: Entry[];
  /** The highest index acknowledged to a client or leader. */
  acked = 0;
  facts: RecoveryFacts | null = null;
  crashPointEvery: number;
  /** The number of received snapshots that were installed. */
  installs = 0;
  private readonly onCrashPoint: () => void;
  private readonly leaderLog: readonly Entry[] | null;
  private saved = 0;
  private crashPointsSeen = 0;
  /**
   * The member's disk. It is set while `single` is still being constructed, because the member's startup
   * already records crash points.
   */
  private disk: VirtualDisk | null = null;

  constructor(parts: CrashTestMemberOptions = {}) {
    this.onCrashPoint = parts.onCrashPoint ?? (() => undefined);
    this.leaderLog = parts.leaderLog ?? null;
    this.log = [...(parts.leaderLog ?? parts.log ?? [])];
    this.crashPointEvery = parts.crashPointEvery ?? 0;
    const { from, newDisk = healthyDisk } = parts;
    this.single = new SingleMember(parts.peers ?? 1, [], {
      config: { ...small, ...parts.config },
      onDiskStep: () => this.recordCrashPoint(),
      disk: (host) => (this.disk = from?.clone(host, new RandomStream('disk')) ?? newDisk(host)),
      observer: {
        onAppend: (entries) => this.append(entries),
        onWriteAcknowledged: ({ index }) => (this.acked = Math.max(this.acked, index)),
        onSnapshotSaved: (index) => (this.saved = index),
        onSnapshotInstalled: (index) => this.installed(index),
        onRecovered: (facts) => this.recovered(facts),
      },
    });
  }

  private recordCrashPoint(): void {
    const { disk } = this;
    if (disk === null || this.crashPointEvery === 0) return;
    if (this.crashPointsSeen++ % this.crashPointEvery !== 0) return;
    this.onCrashPoint();
    const { acked, saved } = this;
    const copy = disk.clone(silentHost, new RandomStream('moment'));
    this.crashPoints.push({ disk: copy, acked, saved, number: this.crashPointsSeen });
  }

  private append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    if (this.leaderLog !== null) {
      this.log = this.leaderLog.slice(0, entries.at(-1)?.index);
      return;
    }
    if (first.index > this.log.length + 1) throw new Error(`a gap before entry ${first.index}`);
    this.log.length = first.index - 1;
    this.log.push(...entries);
  }

  private installed(index: number): void {
    this.installs++;
    if (this.leaderLog !== null) this.log = this.leaderLog.slice(0, index);
  }

  private recovered(facts: RecoveryFacts): void {
    this.facts = facts;
    const { snapshotIndex, entries } = facts;
    const last = snapshotIndex + entries.length;
    if (last > this.log.length)
      throw new Error(`recovered ${last - this.log.length} entries that were never written`);
    for (const entry of entries) checkSame(entry, this.log[entry.index - 1]);
    this.log.length = last;
  }

  /** The index of the last entry recovered at startup. */
  get lastFound(): number {
    return (this.facts?.snapshotIndex ?? 0) + (this.facts?.entries.length ?? 0);
  }

  get state(): string {
    const { store } = this.single.member;
    if (store === null) throw new Error(`no state: ${this.single.failures.join()}`);
    return stateText(store);
  }

  request(request: ClientRequest): RequestId {
    return this.single.request(request);
  }

  /** Commits the backend's batch. */
  commitBackend(): void {
    this.single.member.onTimer(Timer.commit);
  }

  /** Advances time by the purge interval. Old files are purged and pending requests time out. */
  purge(): void {
    this.single.nowNs += purgeIntervalMs * nsPerMs;
    this.single.tick();
  }

  snapshotFiles(): string[] {
    return this.single.disk.list('member/snap').filter((name) => name.endsWith('.snap'));
  }

  logFiles(): string[] {
    return this.single.disk.list('member/wal').filter((name) => name.endsWith('.wal'));
  }
}

function healthyDisk(host: DiskHost): VirtualDisk {
  return new VirtualDisk(host, { syncMinNs: 1, syncMeanNs: 0 }, new RandomStream('disk'));
}

function checkSame(found: Entry, written: Entry | undefined): void {
  const same =
    written !== undefined &&
    found.index === written.index &&
    found.term === written.term &&
    found.type === written.type &&
    Buffer.compare(found.data, written.data) === 0;
  if (!same) throw new Error(`entry ${found.index} is not the one that was written`);
}

export function powerLoss(crashPoint: CrashPoint, mode: CrashMode, random: Random): VirtualDisk {
  const disk = crashPoint.disk.clone(silentHost, new RandomStream('lost'));
  disk.crash(random, mode);
  return disk;
}

/** The expected state at the time of a crash. */
export interface PreCrashState {
  readonly log: readonly Entry[];
  readonly acked: number;
  /** The store's state after each log entry. */
  readonly reference: Reference;
}

/**
 * Restarts a member on a crashed disk and makes it leader. Throws if it lost an acknowledged entry or has one
 * that was never written.
 */
export function restarted(disk: VirtualDisk, before: PreCrashState, crashPointEvery = 0): CrashTestMember {
  const node = new CrashTestMember({ from: disk, log: before.log, crashPointEvery });
  checkStart(node, before);
  node.crashPointEvery = 0;
  return node;
}

/** Runs the checks of `restarted` on a member that has just started. */
export function checkStart(node: CrashTestMember, before: PreCrashState): void {
  const { single, lastFound } = node;
  single.lead();
  if (single.failures.length > 0) throw new Error(`does not start: ${single.failures.join()}`);
  if (single.member.role !== 'leader') throw new Error('does not lead');
  if (lastFound < before.acked) throw new Error(`entry ${before.acked} was acknowledged, ${lastFound} found`);
  const expected = before.reference.at(lastFound);
  if (node.state !== expected) throw new Error(`after entry ${lastFound}: ${node.state}, not ${expected}`);
}

export function referenceOf(node: CrashTestMember): Reference {
  return replayed(node.single.ids, node.log);
}
