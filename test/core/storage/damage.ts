import { dbPath } from '../../../core/server/boot.ts';
import type { VirtualDisk } from '../../../sim/world/disk/disk.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { CrashTestMember, powerLoss, referenceOf } from './crash_test_member.ts';
import { anyWrite } from './random_steps.ts';
import type { Reference } from './reference.ts';

/** A member's data directory after a power loss with no writes in flight. */
export interface SavedDirectory {
  readonly disk: VirtualDisk;
  readonly node: CrashTestMember;
  readonly reference: Reference;
  readonly files: { readonly log: string; readonly snapshot: string; readonly database: string };
}

/** Creates a directory with some entries, a snapshot, and a small database with free pages. */
export function createSavedDirectory(): SavedDirectory {
  const node = new CrashTestMember({ config: { walSegmentBytes: 64_000_000 } });
  node.single.lead();
  const random = new RandomStream('left');
  for (let i = 0; i < 16; i++) {
    node.request(anyWrite(random));
    node.single.completeSyncs();
    if (i % 5 === 3) node.commitBackend();
    node.single.completeSyncs();
  }
  const [log = ''] = node.logFiles();
  const [snapshot = ''] = node.snapshotFiles();
  const crashPoint = { disk: node.single.disk, acked: node.acked, saved: 0, number: 0 };
  return {
    disk: powerLoss(crashPoint, 'drop', random),
    node,
    reference: referenceOf(node),
    files: { log: `member/wal/${log}`, snapshot: `member/snap/${snapshot}`, database: dbPath },
  };
}

export interface DamageCounts {
  refused: number;
  harmless: number;
  /**
   * The number of starts that succeeded with a shorter log, because they treated its damaged end as never
   * synced.
   */
  shorter: number;
}

export function noDamage(): DamageCounts {
  return { refused: 0, harmless: 0, shorter: 0 };
}

/**
 * Starts a member on a corrupted copy. Throws if it starts with wrong data, or fails without naming a file.
 */
export function startDamaged(
  saved: SavedDirectory,
  seen: DamageCounts,
  mayBeShorter: boolean,
  damage: (disk: VirtualDisk) => void,
): void {
  const crashPoint = { disk: saved.disk, acked: 0, saved: 0, number: 0 };
  const disk = powerLoss(crashPoint, 'drop', new RandomStream('damage'));
  damage(disk);
  const again = new CrashTestMember({
    from: disk,
    log: saved.node.log,
    config: { walSegmentBytes: 64_000_000 },
  });
  const { single } = again;
  if (!single.member.failed) single.lead();
  const [reason] = single.failures;
  if (reason !== undefined) {
    if (!reason.includes('member/')) throw new Error(`the error names no file: ${reason}`);
    seen.refused++;
    return;
  }
  const { lastFound } = again;
  if (lastFound < saved.node.log.length) {
    if (!mayBeShorter) throw new Error(`silently lost ${saved.node.log.length - lastFound} entries`);
    seen.shorter++;
  } else seen.harmless++;
  const expected = saved.reference.at(lastFound);
  if (again.state !== expected) throw new Error(`silently wrong state: ${again.state}, not ${expected}`);
}

/** Flips these bits of a file, one at a time. */
export function flipBits(
  saved: SavedDirectory,
  path: string,
  bits: Iterable<number>,
  seen: DamageCounts,
): string[] {
  const wrong: string[] = [];
  for (const bit of bits) {
    try {
      startDamaged(saved, seen, false, (disk) => void disk.flipBit(path, bit));
    } catch (error) {
      wrong.push(`bit ${bit % 8} of byte ${Math.floor(bit / 8)} of ${path}: ${String(error)}`);
    }
  }
  return wrong;
}

/** Truncates a file to each of these sizes. */
export function cutFile(
  saved: SavedDirectory,
  path: string,
  sizes: Iterable<number>,
  seen: DamageCounts,
): string[] {
  const wrong: string[] = [];
  for (const size of sizes) {
    try {
      startDamaged(saved, seen, path.endsWith('.wal'), (disk) => {
        disk.truncate(path, size);
        disk.crash(new RandomStream('cut'), 'keep');
      });
    } catch (error) {
      wrong.push(`${path} cut to ${size} bytes: ${String(error)}`);
    }
  }
  return wrong;
}

/** Yields one bit of every `step`th byte, rotating the bit position. */
export function* someBits(bytes: number, step: number): Generator<number> {
  for (let at = 0, bit = 0; at < bytes; at += step, bit++) yield at * 8 + (bit % 8);
}
