/**
 * The behaviours in which ext4 and XFS differ. A seed draws them once for each disk, from a stream of their
 * own. Drawing them for each call would hide bugs, because one of many syncs would always be lucky.
 */
import { fromText, toBytes } from '../../../core/base/bytes.ts';
import { crc32c } from '../../../core/base/crc32c.ts';
import type { Random } from '../../../core/ports.ts';

export interface FilesystemTraits {
  /** Whether a sync commits in the cases in which only some filesystems do (see `NameCoverage`). */
  readonly commitsEagerly: boolean;
  /** Whether a directory lists its entries oldest first, as on XFS, and not by a hash, as on ext4. */
  readonly listsByAge: boolean;
  /** The seed of that hash. */
  readonly hashSeed: number;
}

export function drawTraits(random: Random): FilesystemTraits {
  // The order of a hash gets more seeds, because it finds more bugs.
  return {
    commitsEagerly: random.below(2) === 0,
    listsByAge: random.below(4) === 0,
    hashSeed: random.below(2 ** 32),
  };
}

/** Returns the position of a name in the order of the hash. */
export function hashOfName({ hashSeed }: FilesystemTraits, name: string): number {
  // A CRC is linear, so without the multiplications similar names would keep a pattern under every seed.
  const mixed = Math.imul(crc32c(0, toBytes(fromText(name))) ^ hashSeed, 0x9e3779b1);
  return Math.imul(mixed ^ (mixed >>> 15), 0x85ebca6b) >>> 0;
}
