/**
 * A large database without its bytes. Each database file has a padding, which only takes time to copy:
 *
 *     a new database          has the whole size
 *     a defragmented copy     has the part that is in use, and its first sync waits for the disk to write it
 *     a received snapshot     has the leader's padding, and arrives at the speed of the network or the disk
 *     a restored database     has the padding of the saved one
 *
 * The padding belongs to the file, so a power loss before the rename brings the old size back.
 * It does not prolong a start, a compaction or a hash, and copying it does not slow other I/O.
 */
import * as z from 'zod';
import { nsPerMs, nsPerSecond } from '../../../../core/limits.ts';
import { MessageType } from '../../../../core/raft/message.ts';
import { dbPath, snapDirectory } from '../../../../core/server/boot.ts';
import type { VirtualMachine } from '../../../run/machines/machine.ts';
import type { World } from '../../../run/world/world.ts';
import type { DropReason } from '../../../world/network.ts';

/** The data that a cluster has besides the keys that the run writes. */
export interface DatabaseOptions {
  /** The size of each member's database file. */
  readonly sizeBytes: number;
  /** The part of it that a defragmentation keeps (default: all). */
  readonly inUseBytes?: number;
  /** The rate at which a member writes a copy of it (default 100 MB/s). */
  readonly diskBytesPerSecond?: number;
  /** The rate at which a member sends a snapshot (default 125 MB/s, which is 1 Gbit/s). */
  readonly networkBytesPerSecond?: number;
}

const size = z.number().min(0).max(1e12);
// The minimum also catches a rate that was meant in MB/s.
const rate = z.number().min(100_000).optional();

export const databaseSchema: z.ZodType = z
  .strictObject({
    sizeBytes: size,
    inUseBytes: size.optional(),
    diskBytesPerSecond: rate,
    networkBytesPerSecond: rate,
  })
  .refine(({ sizeBytes, inUseBytes = 0 }) => inUseBytes <= sizeBytes, {
    path: ['inUseBytes'],
    error: 'at most `sizeBytes`',
  });

/** The interval at which a transfer notices that its connection is broken. */
const transferStepNs = 100 * nsPerMs;

const durationNs = (bytes: number, bytesPerSecond: number): number =>
  Math.ceil((bytes / bytesPerSecond) * nsPerSecond);

/** The paddings of a cluster's database files, and the copies in progress. */
export class DatabaseSize {
  readonly sizeBytes: number;
  readonly inUseBytes: number;
  /** The time for the slowest copy, which is the transfer of a whole database. */
  readonly copyMsMax: number;
  /** By member: the end of its latest defragmentation. */
  readonly blockedUntilNs: number[] = [];
  /** The receiver of each snapshot in transit. */
  readonly receivers: number[] = [];
  /** The padding of the last saved snapshot. */
  savedBytes = 0;
  private readonly world: World;
  private readonly diskRate: number;
  private readonly transferRate: number;
  private readonly paddings = new WeakMap<object, number>();

  constructor(world: World, options: DatabaseOptions) {
    const {
      sizeBytes,
      inUseBytes = sizeBytes,
      diskBytesPerSecond = 100e6,
      networkBytesPerSecond = 125e6,
    } = options;
    this.world = world;
    this.sizeBytes = Math.round(sizeBytes);
    this.inUseBytes = Math.round(inUseBytes);
    this.diskRate = diskBytesPerSecond;
    this.transferRate = Math.min(diskBytesPerSecond, networkBytesPerSecond);
    this.copyMsMax = Math.ceil(durationNs(sizeBytes, this.transferRate) / nsPerMs);
  }

  private machine(member: number): VirtualMachine {
    return this.world.endpoints[member] as VirtualMachine;
  }

  /** Returns the padding of a member's database. */
  paddingOf(member: number): number {
    const file = this.machine(member).disk.fileAt(dbPath);
    return (file && this.paddings.get(file)) ?? this.sizeBytes;
  }

  /** Returns the time for streaming a member's database to another disk. */
  transferNs(member: number): number {
    return durationNs(this.paddingOf(member), this.transferRate);
  }

  /** The time in which the members, side by side, write their copies of the saved snapshot. */
  get restoreMs(): number {
    return durationNs(this.savedBytes, this.diskRate) / nsPerMs;
  }

  /** Pads a database that was restored from the saved snapshot. */
  onRestore(member: number): void {
    const file = this.machine(member).disk.fileAt(dbPath);
    if (file !== null) this.paddings.set(file, this.savedBytes);
  }

  /** Pads a copy of the database at its first sync, and returns the time that this adds to the sync. */
  onSync(member: number, path: string, leader: number): number {
    const { disk } = this.machine(member);
    const file = disk.fileAt(path);
    if (file === null || this.paddings.has(file) || disk.fileAt(dbPath) === null) return 0;
    if (path.startsWith(`${dbPath}.tmp`)) {
      const copyNs = durationNs(this.inUseBytes, this.diskRate);
      this.paddings.set(file, this.inUseBytes);
      this.blockedUntilNs[member] = this.world.scheduler.nowNs + copyNs;
      return copyNs;
    }
    // Upstream responds to the sender only after this sync, so the sync can stand for the transfer.
    const isUpstreamSnapshot = path.startsWith(`${snapDirectory}/tmp`);
    const sender = leader || member;
    if (isUpstreamSnapshot || path.includes('.snap.db')) this.paddings.set(file, this.paddingOf(sender));
    return isUpstreamSnapshot ? this.transferNs(sender) : 0;
  }

  /** Sends the padding of a snapshot of detcd's own etcd. A partition or the end of a process breaks that. */
  transfer(from: number, to: number, onEnd: (broken: DropReason | null) => void): void {
    const { network, scheduler } = this.world;
    const endNs = scheduler.nowNs + this.transferNs(from);
    const [sender, receiver] = [this.machine(from), this.machine(to)];
    const [senderProcess, receiverProcess] = [sender.incarnation, receiver.incarnation];
    const whyBroken = (): DropReason | null => {
      if (!sender.isUp || sender.incarnation !== senderProcess) return 'senderDown';
      if (!receiver.isUp || receiver.incarnation !== receiverProcess) return 'targetDown';
      return network.isOpen(from, to, MessageType.snap) ? null : 'partition';
    };
    const step = (): void => {
      const broken = whyBroken();
      const leftNs = endNs - scheduler.nowNs;
      if (broken === null && leftNs > 0) return this.world.after(Math.min(leftNs, transferStepNs), step);
      this.receivers.splice(this.receivers.indexOf(to), 1);
      onEnd(broken);
    };
    this.receivers.push(to);
    step();
  }
}
