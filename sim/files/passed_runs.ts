/**
 * Keeps passing runs from piling up in `runs/`. When a run passes in a directory that detcd chose, a marker
 * file records a hash of the paths, sizes and change times of the files that detcd wrote. A directory is
 * deleted only while its contents still have that hash. So a rename, a copy, a further file or a later write,
 * as by `--out` or `--resume`, keeps it for good.
 */
import { createHash } from 'node:crypto';
import { existsSync, lstatSync, lutimesSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { ignoringErrors } from './leftovers.ts';
import { readOpened } from './opened_file.ts';

const passesMax = 10;
const markerName = '.passed';
const markerOf = (directory: string): string => join(directory, markerName);
const filesIn = (directory: string): string[] => readdirSync(directory).filter((name) => name !== markerName);

function hashOfMetadata(directory: string, names: readonly string[]): string {
  const hash = createHash('sha256').update(resolve(directory));
  for (const name of names.toSorted((a, b) => (a < b ? -1 : 1))) {
    const stats = lstatSync(join(directory, name), { throwIfNoEntry: false });
    if (stats !== undefined) hash.update(JSON.stringify([name, stats.size, stats.ctimeMs]));
  }
  return hash.digest('hex');
}

function isUnchangedPass(directory: string): boolean {
  try {
    if (!lstatSync(directory).isDirectory() || !lstatSync(markerOf(directory)).isFile()) return false;
    return readOpened(markerOf(directory), String) === hashOfMetadata(directory, filesIn(directory));
  } catch {
    return false;
  }
}

/** Whether a directory had a pass and has changed since, which makes it the user's. */
export function isChangedPass(directory: string): boolean {
  return existsSync(markerOf(directory)) && !isUnchangedPass(directory);
}

/** Makes the pass in a directory, if it has one, the most recently used. */
export function touchPass(directory: string): void {
  ignoringErrors(() => lutimesSync(markerOf(directory), new Date(), new Date()));
}

/**
 * Records that the files `names` in a default directory belong to a finished pass, and deletes the least
 * recently used passes next to it. It never throws, because cleaning up must not change a verdict.
 */
export function recordPass(directory: string, names: readonly string[]): void {
  ignoringErrors(() => {
    rmSync(markerOf(directory), { force: true });
    writeFileSync(markerOf(directory), hashOfMetadata(directory, names), { flag: 'wx' });
    if (!lstatSync(dirname(directory)).isSymbolicLink()) removeOldPasses(dirname(directory));
  });
}

function removeOldPasses(parent: string): void {
  const lastUseMs = (directory: string): number => lstatSync(markerOf(directory)).mtimeMs;
  const directories = readdirSync(parent).map((name) => join(parent, name));
  const passes = directories.filter(isUnchangedPass).sort((a, b) => lastUseMs(b) - lastUseMs(a));
  // Check again, because another process may have begun to write there during the scan.
  for (const old of passes.slice(passesMax)) if (isUnchangedPass(old)) rmSync(old, { recursive: true });
}
