/** The user's real directories, which a program sees as the read-only lower layer of its machine's filesystem. */
import real from 'node:fs';
import { dirname, join, posix, relative, sep } from 'node:path';
import { type FileEntry, isWithin, type LowerLayer } from '../../world/disk/filesystem.ts';

/** The nearest folder above a file that has a package.json; its own if there is none. */
export function packageOf(file: string): string {
  for (let folder = dirname(file); folder !== dirname(folder); folder = dirname(folder))
    if (real.existsSync(join(folder, 'package.json'))) return folder;
  return dirname(file);
}

/** Where a program sees real folders: the same on everybody's machine, or digests would differ. */
export class Mounts implements LowerLayer {
  private readonly folders = new Map<string, string>();
  private readonly onAdd: ((path: string, folder: string) => void) | undefined;

  /** The worker decides what is mounted, and keeps a copy in the world's thread up to date through `onAdd`. */
  constructor(onAdd?: (path: string, folder: string) => void) {
    this.onAdd = onAdd;
  }

  add(path: string, folder: string): void {
    this.folders.set(path, folder);
    this.onAdd?.(path, folder);
  }

  find(path: string): FileEntry | null {
    const file = this.realOf(path);
    if (file === null || !real.existsSync(file)) return null;
    const stats = real.statSync(file);
    return { isDirectory: stats.isDirectory(), size: stats.size };
  }

  list(path: string): string[] {
    return real.readdirSync(this.realOf(path) as string);
  }

  read(path: string): Uint8Array {
    return real.readFileSync(this.realOf(path) as string);
  }

  /** A package outside of the project is mounted when its first file is loaded. */
  seenAs(file: string): string {
    for (const [seen, folder] of this.folders)
      if (file.startsWith(folder + sep)) return posix.join(seen, ...relative(folder, file).split(sep));
    const outer = /^.*?[\\/]node_modules(?=[\\/])/.exec(file)?.[0];
    const seen = `/packages-${this.folders.size}`;
    this.add(outer === undefined ? seen : `${seen}/node_modules`, outer ?? packageOf(file));
    return this.seenAs(file);
  }

  realOf(path: string): string | null {
    for (const [seen, folder] of this.folders)
      if (isWithin(path, seen)) return join(folder, path.slice(seen.length));
    return null;
  }

  /** The text with paths as the program sees them. */
  hidden(text: string): string {
    return [...this.folders].reduce((now, [seen, folder]) => now.replaceAll(folder + sep, `${seen}/`), text);
  }
}
