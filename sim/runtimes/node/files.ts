/**
 * The user's real directories, which a program sees as the read-only lower layer of its machine's filesystem.
 */
import real from 'node:fs';
import { dirname, join, sep } from 'node:path';
import type { VirtualDisk } from '../../world/disk/disk.ts';
import { type FileEntry, inodeOf, type LowerLayer } from '../../world/disk/inodes.ts';
import type { Node } from '../../world/disk/names.ts';

/** Whether `path` is `ancestor` or lies beneath it. */
export const isWithin = (path: string, ancestor: string): boolean =>
  path === ancestor || path.startsWith(`${ancestor}/`);

/** Returns the nearest directory above `file` that has a package.json, or else the file's own directory. */
export function packageOf(file: string): string {
  for (let folder = dirname(file); folder !== dirname(folder); folder = dirname(folder))
    if (real.existsSync(join(folder, 'package.json'))) return folder;
  return dirname(file);
}

/**
 * Maps real directories to the paths at which a simulated program sees them, such as /app. The simulated
 * paths must be the same on every computer, or the digests of a run would differ.
 */
export class Mounts implements LowerLayer {
  private readonly folders = new Map<string, string>();
  private readonly onAdd: ((path: string, folder: string) => void) | undefined;

  /**
   * `onAdd` is called for each new mount. The worker thread decides what is mounted, and uses `onAdd` to
   * update the simulation thread's own `Mounts`.
   */
  constructor(onAdd?: (path: string, folder: string) => void) {
    this.onAdd = onAdd;
  }

  add(path: string, folder: string): void {
    this.folders.set(path, folder);
    this.onAdd?.(path, folder);
  }

  /** Returns each mount's simulated path and real directory. */
  entries(): [path: string, folder: string][] {
    return [...this.folders];
  }

  find(path: string): FileEntry | null {
    const file = this.realPathOf(path);
    if (file === null) return this.mountedBelow(path).length > 0 ? { isDirectory: true, size: 0 } : null;
    if (!real.existsSync(file)) return null;
    const stats = real.statSync(file);
    return { isDirectory: stats.isDirectory(), size: stats.size };
  }

  list(path: string): string[] {
    const folder = this.realPathOf(path);
    return folder === null ? this.mountedBelow(path) : real.readdirSync(folder);
  }

  /** Returns the names in the directory `path` that lead to a mount point. */
  private mountedBelow(path: string): string[] {
    const below = [...this.folders.keys()].filter((mountPoint) => isWithin(mountPoint, path));
    return below.map((mountPoint) => mountPoint.slice(path.length + 1).replace(/\/.*/, ''));
  }

  read(path: string): Uint8Array {
    return real.readFileSync(this.realPathOf(path) as string);
  }

  /** Returns the simulated path of a real file. A package outside the project is mounted on first use. */
  simulatedPathOf(file: string): string {
    for (const [mountPoint, folder] of this.folders)
      if (file.startsWith(folder + sep)) return mountPoint + file.slice(folder.length).replaceAll(sep, '/');
    const outer = /^.*?[\\/]node_modules(?=[\\/])/.exec(file)?.[0];
    const mountPoint = `/packages-${this.folders.size}`;
    this.add(outer === undefined ? mountPoint : `${mountPoint}/node_modules`, outer ?? packageOf(file));
    return this.simulatedPathOf(file);
  }

  realPathOf(path: string): string | null {
    for (const [mountPoint, folder] of this.folders)
      if (isWithin(path, mountPoint)) return join(folder, path.slice(mountPoint.length));
    return null;
  }

  /** Replaces the real paths in a string with simulated paths. */
  hideRealPaths(text: string): string {
    return [...this.folders].reduce(
      (now, [mountPoint, folder]) => now.replaceAll(folder + sep, `${mountPoint}/`),
      text,
    );
  }
}

/**
 * Returns the real files and directories that the Node programs of a machine have looked up. The modules of
 * installed packages are not among them, because the loader reads those directly.
 */
export function realPathsUsedOn({ root }: VirtualDisk): string[] {
  const paths: string[] = [];
  const layers = new Set<LowerLayer | undefined>();
  const visit = (node: Node): void => {
    const { lowerFile, lowerDirectory } = inodeOf(node);
    layers.add(lowerFile?.layer);
    paths.push((lowerFile ?? lowerDirectory)?.path ?? '');
    if (node.kind === 'directory') for (const child of node.live.values()) visit(child);
  };
  visit(root);
  const mounts = [...layers].filter((layer) => layer instanceof Mounts);
  return mounts.flatMap((each) => paths.flatMap((path) => each.realPathOf(path) ?? []));
}
