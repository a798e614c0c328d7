/**
 * Applies Linux's rules for file names to the host's files. The usual filesystems of Windows and macOS find
 * `greeting.js` under the name `Greeting.js`, so a program would work there and fail on the Linux that it is
 * deployed to.
 *
 * Only the part of a path that lies inside a project counts. The user may have typed the rest, such as the
 * working directory, in any case.
 */
import real from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import thread from 'node:process';

/** APFS also ignores Unicode's normal forms. */
const fold = (name: string): string => name.normalize().toLowerCase();

const swapCase = (name: string): string =>
  name.replaceAll(/[a-z]/gi, (letter) => (letter < 'a' ? letter.toLowerCase() : letter.toUpperCase()));

/** Finds the paths that exist only because the host ignores differences between names. */
export class Spelling {
  /** The filesystems that are known to tell cases apart, by device. Their paths need no check. */
  private readonly exactDevices = new Set<number>();
  /** By directory: its names, by their folded form. */
  private readonly listings = new Map<string, Map<string, string[]>>();

  /** Makes later checks list the directories again. */
  forget(): void {
    this.listings.clear();
  }

  /** Whether Linux would find a file that the host has found at the absolute `path`, on this device. */
  isExact(path: string, device: number): boolean {
    if (this.exactDevices.has(device)) return true;
    const swapped = swapCase(basename(path));
    if (swapped !== basename(path) && !real.existsSync(join(dirname(path), swapped))) {
      // A link or a mount point has its name on another filesystem than its contents.
      if (real.statSync(dirname(path)).dev === device) this.exactDevices.add(device);
      return true;
    }
    const workingDirectory = thread.cwd() + sep;
    for (let at = path; at !== dirname(at); at = dirname(at)) {
      if (workingDirectory.startsWith(at + sep)) break;
      // A name that is not listed in any case is an alias, such as a short name on Windows.
      const names = this.listingOf(dirname(at)).get(fold(basename(at)));
      if (names?.includes(basename(at)) === false) return !this.isInProject(at);
    }
    return true;
  }

  private listingOf(folder: string): Map<string, string[]> {
    return this.listings.getOrInsertComputed(folder, () => {
      const listing = new Map<string, string[]>();
      try {
        for (const name of real.readdirSync(folder))
          listing.getOrInsertComputed(fold(name), () => []).push(name);
      } catch {
        // A directory above the project may be unreadable.
      }
      return listing;
    });
  }

  private isInProject(path: string): boolean {
    const folder = dirname(path);
    return folder !== path && (real.existsSync(join(folder, 'package.json')) || this.isInProject(folder));
  }
}
