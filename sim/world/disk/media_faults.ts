/** Corrupts a disk's durable contents: places and applies bit rot and misdirected writes. */
import { sectorBytes } from '../../../core/limits.ts';
import type { RandomStream } from '../random.ts';
import { isUnder } from './faults.ts';
import { type Ranges, touchedSectors, type VirtualFile } from './files.ts';
import type { Namespace } from './names.ts';

/** The location of a sector in a file's durable contents. */
export interface Sector {
  readonly file: VirtualFile;
  readonly sector: number;
}

/** Picks a durable sector of the files uniformly at random. Returns null if there is none. */
function anySector(files: readonly VirtualFile[], random: RandomStream): Sector | null {
  const counts = files.map((file) => Math.ceil(file.platterSize / sectorBytes));
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (total === 0) return null;
  let place = random.below(total);
  for (const [i, file] of files.entries()) {
    const count = counts[i] as number;
    if (place < count) return { file, sector: place };
    place -= count;
  }
  return null;
}

/** Picks a random durable bit of the files. Returns null if there is none. */
export function anyBit(
  files: readonly VirtualFile[],
  random: RandomStream,
): { readonly file: VirtualFile; readonly bit: number } | null {
  const place = anySector(files, random);
  if (place === null) return null;
  const start = place.sector * sectorBytes;
  const byte = start + random.below(Math.min(sectorBytes, place.file.platterSize - start));
  return { file: place.file, bit: byte * 8 + random.below(8) };
}

/** Returns the files in or below a folder, sorted by path. The folder '' means the whole disk. */
export function filesUnder(names: Namespace, folder: string): VirtualFile[] {
  const files = names.files();
  return folder === '' ? files : files.filter((file) => isUnder(names.pathOf(file), folder));
}

/**
 * Makes a sync durable, except that one sector is written to the wrong place. Returns the intended and the
 * actual location, or null if nothing was misdirected.
 */
export function hardenMisdirected(
  { file, ranges, size }: { readonly file: VirtualFile; readonly ranges: Ranges; readonly size: number },
  files: readonly VirtualFile[],
  random: RandomStream,
): { readonly from: Sector; readonly to: Sector } | null {
  const sectors = touchedSectors(ranges).filter((sector) => sector * sectorBytes < size);
  const victim = sectors[sectors.length === 0 ? 0 : random.below(sectors.length)];
  const before = victim === undefined ? null : file.platterSector(victim);
  file.harden(ranges, size);
  const to = anySector(files, random);
  if (victim === undefined || before === null || to === null) return null;
  if (to.file === file && to.sector === victim) return null;
  const bytes = file.platterSector(victim);
  file.setPlatterSector(victim, before);
  to.file.setPlatterSector(to.sector, bytes);
  return { from: { file, sector: victim }, to };
}

/** Flips one bit in a file's durable contents. Returns false if the bit is beyond the end of the file. */
export function flipPlatterBit(file: VirtualFile, bit: number): boolean {
  const at = Math.floor(bit / 8);
  if (at >= file.platterSize) return false;
  const sector = Math.floor(at / sectorBytes);
  const bytes = file.platterSector(sector);
  bytes[at % sectorBytes] = (bytes[at % sectorBytes] as number) ^ (1 << (bit % 8));
  file.setPlatterSector(sector, bytes);
  return true;
}
