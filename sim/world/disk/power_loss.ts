/** The effect of a power loss on the contents of files, and the record of all that it has undone. */
import { compareStrings } from '../../../core/base/bytes.ts';
import type { Random } from '../../../core/ports.ts';
import type { CrashMode } from './faults.ts';
import type { SectorCounts, VirtualFile } from './files.ts';
import type { NameChange, Namespace } from './names.ts';

/** The effect of a crash on the unsynced data. */
export interface CrashOutcome {
  /** The mode that was applied. Never 'random'. */
  readonly mode: CrashMode;
  readonly keptSectors: number;
  readonly droppedSectors: number;
  /** How many files had some unsynced sectors kept and others lost. */
  readonly tornFiles: number;
  readonly keptNames: number;
  readonly droppedNames: number;
  /** The files that had unsynced sectors, sorted by path. */
  readonly files: readonly FileOutcome[];
  /** The losses of contents by path, and then those of names in the order of their changes. */
  readonly losses: readonly Loss[];
}

/**
 * Something that a power loss has undone. `leftBytes` is the size of the file at `path` afterwards, or null
 * if there is none. For a removal, it is the size of the removed file, if that is back.
 */
export type Loss = { readonly path: string } & Readonly<
  | { kind: 'contents'; bytes: number; leftBytes: number | null; isTorn: boolean }
  | { kind: 'remove'; leftBytes: number | null }
  | { kind: 'create' | 'rename' }
>;

/** A loss that an experiment prevents. */
export type SparedLoss = Pick<Loss, 'kind' | 'path'>;

interface FileOutcome {
  readonly path: string;
  readonly keptSectors: number;
  readonly droppedSectors: number;
}

interface FileDamage extends FileOutcome {
  readonly file: VirtualFile;
  /** The size before the crash. */
  readonly bytes: number;
}

/**
 * Formats a crash outcome: `member/snap/db: kept 3, lost 2; names: lost 1`. Empty if everything was synced.
 */
export function formatCrashOutcome({ files, keptNames, droppedNames }: Omit<CrashOutcome, 'losses'>): string {
  const counts = (kept: number, dropped: number): string =>
    [...(kept > 0 ? [`kept ${kept}`] : []), ...(dropped > 0 ? [`lost ${dropped}`] : [])].join(', ');
  const parts = files.map((each) => `${each.path}: ${counts(each.keptSectors, each.droppedSectors)}`);
  if (keptNames + droppedNames > 0) parts.push(`names: ${counts(keptNames, droppedNames)}`);
  return parts.join('; ');
}

/**
 * Applies a power loss to the contents of every file. `mode` must not be 'random'. Returns the files that had
 * unsynced sectors or lost an unsynced size, sorted by path.
 */
export function crashFiles(
  names: Namespace,
  mode: CrashMode,
  random: Random,
  spared: readonly SparedLoss[],
): FileDamage[] {
  const outcomes: FileDamage[] = [];
  const sparedPaths = new Set(spared.filter(({ kind }) => kind === 'contents').map(({ path }) => path));
  for (const file of names.files()) {
    const counts = { kept: 0, dropped: 0 };
    const bytes = file.size;
    const isSpared = sparedPaths.size > 0 && file.hasUnsynced() && sparedPaths.has(names.pathOf(file));
    // The draws stay the same, so that the other files fare as they would have.
    if (isSpared && mode === 'tear') tearFile(file.clone(), random, { kept: 0, dropped: 0 });
    if (mode === 'keep' || isSpared) file.crashKeeping(counts);
    else if (mode === 'drop') file.crashDropping(counts);
    else tearFile(file, random, counts);
    const { kept: keptSectors, dropped: droppedSectors } = counts;
    if (keptSectors + droppedSectors > 0 || file.size !== bytes) {
      outcomes.push({ path: names.pathOf(file), keptSectors, droppedSectors, file, bytes });
    }
  }
  return outcomes.sort((a, b) => compareStrings(a.path, b.path));
}

/**
 * Applies a `tear` crash to one file: randomly keeps all its unsynced data, drops all of it, or decides per
 * sector. Each file is decided separately because the kernel writes files back independently.
 */
function tearFile(file: VirtualFile, random: Random, counts: SectorCounts): void {
  // A truncation frees its blocks only when it is durable, so new data never lands among the old.
  if (file.isRewritten) {
    const step = random.below(4);
    if (step > 0) file.hardenTruncation();
    if (step < 3) return file.crashDropping(counts);
  }
  const draw = file.hasUnsynced() ? random.below(6) : 0;
  if (draw === 0) file.crashKeeping(counts);
  else if (draw === 1) file.crashDropping(counts);
  else file.crashTearing(random, counts);
}

// Picks the mode of a `random` crash. `tear` gets half of the probability because it finds the most bugs.
export function drawMode(random: Random): CrashMode {
  const draw = random.below(4);
  return draw === 0 ? 'keep' : draw === 1 ? 'drop' : 'tear';
}

/** Lists the losses of a crash that is complete. */
export function lossesOf(
  names: Namespace,
  damages: readonly FileDamage[],
  lost: readonly NameChange[],
): Loss[] {
  const ofContents = damages
    .filter(
      ({ path, droppedSectors, bytes, file }) => path !== '' && (droppedSectors > 0 || file.size !== bytes),
    )
    .map(({ path, bytes, keptSectors }): Loss => {
      const leftBytes = names.file(path)?.size ?? null;
      return { kind: 'contents', path, bytes, leftBytes, isTorn: keptSectors > 0 };
    });
  const ofNames = lost.map((change): Loss => {
    const [kind, { path, node }] = [kindOfChange(change), change];
    if (kind !== 'remove') return { kind, path };
    return { kind, path, leftBytes: node.kind === 'file' && node.links > 0 ? node.size : null };
  });
  return [...ofContents, ...ofNames];
}

/** Names what a change has done to its path. */
export function kindOfChange({ removeFrom, addTo }: NameChange): 'create' | 'rename' | 'remove' {
  if (addTo === null) return 'remove';
  return removeFrom === null ? 'create' : 'rename';
}
