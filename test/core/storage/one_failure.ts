import type { CrashMode } from '../../../sim/world/disk/faults.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { FailingDisk, type FailingKind, type Failure } from './failing_disk.ts';
import { CrashTestMember, type CrashPoint, powerLoss, referenceOf, restarted } from './crash_test_member.ts';
import { anyWrite } from './random_steps.ts';

const writes = 26;
const modes: readonly CrashMode[] = ['keep', 'drop', 'tear'];

/**
 * A run that exercises every kind of disk operation, including a restart. It ends early if the member stops.
 */
class FailureRun {
  readonly node: CrashTestMember;
  readonly disk: FailingDisk;

  constructor(failure: Failure | null) {
    let disk: FailingDisk | null = null;
    this.node = new CrashTestMember({
      newDisk: (host) => {
        disk = new FailingDisk(host);
        disk.failure = failure;
        return disk;
      },
    });
    if (disk === null) throw new Error('the member has no disk');
    this.disk = disk;
    this.play();
  }

  private get stopped(): boolean {
    return this.node.single.member.failed;
  }

  private play(): void {
    const { node } = this;
    const random = new RandomStream('life');
    if (!this.stopped) node.single.lead();
    for (let i = 0; i < writes && !this.stopped; i++) {
      if (i === writes - 4) node.single.restart('keep');
      if (i === writes - 4 && !this.stopped) node.single.lead();
      if (this.stopped) return;
      node.request(anyWrite(random));
      for (let k = random.below(4); k > 0 && !this.stopped; k--) node.single.completeSync();
      if (i % 5 === 4 && !this.stopped) node.commitBackend();
    }
    while (!this.stopped && node.single.completeSync());
    if (!this.stopped) node.purge();
  }
}

export function operationsOf(kind: FailingKind): number {
  return new FailureRun(null).disk.counts[kind];
}

export interface FailureCounts {
  stopped: number;
  harmless: number;
  /**
   * The number of times that the member restarted successfully right after the disk error, with the page
   * cache as the error left it.
   */
  restartedAtOnce: number;
  /**
   * The number of times that such an immediate restart failed, and the member started only after a power loss
   * had cleared the page cache.
   */
  refusedAtOnce: number;
}

export function nothingFailed(): FailureCounts {
  return { stopped: 0, harmless: 0, restartedAtOnce: 0, refusedAtOnce: 0 };
}

/**
 * Makes one disk operation fail. Checks that the member, if it stops, names the affected file, and that it
 * loses no acknowledged write.
 */
export function failOnce(failure: Failure, seen: FailureCounts): void {
  const { node, disk } = new FailureRun(failure);
  const { single, acked } = node;
  const where = `${failure.kind} ${failure.number}, of ${disk.failedPath}`;
  try {
    if (!single.member.failed) {
      seen.harmless++;
      return;
    }
    seen.stopped++;
    const [reason = ''] = single.failures;
    if (disk.failedPath === null || !reason.includes(disk.failedPath))
      throw new Error(`the error does not name the file: ${reason}`);
    disk.failure = null;
    const reference = referenceOf(node);
    const crashPoint: CrashPoint = { disk, acked, saved: 0, number: 0 };
    const random = new RandomStream(where);
    for (const mode of modes)
      restarted(powerLoss(crashPoint, mode, random), { log: node.log, acked, reference });
    // Skip the immediate restart after a failed directory sync. On a journaling file system, retrying that
    // sync would not succeed.
    const ofNames = failure.kind === 'sync' && disk.directoryFailed;
    if (!ofNames) startAtOnce(node, acked, seen);
  } catch (error) {
    throw new Error(where, { cause: error });
  }
}

/** Restarts the process on the existing page cache, performs writes, and then cuts the power. */
function startAtOnce(node: CrashTestMember, acked: number, seen: FailureCounts): void {
  const { single } = node;
  const before = { log: [...node.log], acked, reference: referenceOf(node) };
  single.restartProcess();
  if (single.failures.length === 1) single.lead();
  const random = new RandomStream('at once');
  if (single.failures.length > 1) {
    seen.refusedAtOnce++;
    const crashPoint: CrashPoint = { disk: single.disk, acked, saved: 0, number: 0 };
    restarted(powerLoss(crashPoint, 'drop', random), before);
    return;
  }
  seen.restartedAtOnce++;
  for (let i = 0; i < 2; i++) {
    node.request(anyWrite(random));
    single.completeSyncs();
    node.commitBackend();
    // Complete the sync of the data pages but not of the meta page.
    single.completeSync();
    const crashPoint: CrashPoint = { disk: single.disk, acked: node.acked, saved: 0, number: 0 };
    const later = { log: node.log, acked: node.acked, reference: referenceOf(node) };
    restarted(powerLoss(crashPoint, 'drop', random), later);
  }
  if (node.acked <= acked) throw new Error('the restarted member acknowledged no write');
}
