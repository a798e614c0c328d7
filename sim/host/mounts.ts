/**
 * The user's real directories, which a program sees as the read-only lower layer of its machine's filesystem.
 */
import { existsSync } from 'node:fs';
import { join, sep } from 'node:path';
import { BoundedMap } from '../base/bounded_map.ts';
import type { FileEntry, LowerLayer } from '../world/disk/inodes.ts';
import { cacheEntriesMax, hostFiles, type InputLog, recordIn } from './inputs.ts';

/** Whether `path` is `ancestor` or lies beneath it. */
export const isWithin = (path: string, ancestor: string): boolean =>
  path === ancestor || path.startsWith(`${ancestor}/`);

/** Whether a simulated path has a backslash, which only Windows takes for a separator. */
export const hasHostSeparator = (path: string): boolean => sep !== '/' && path.includes(sep);

/** Returns the nearest directory above `file` that has a package.json, or else the file's own directory. */
export const { packageOf } = hostFiles;

/** Each real file's last simulated path. Nearly all boots of a program add the same mounts in one order. */
const lastPaths = new BoundedMap<string, { readonly mountsKey: string; readonly path: string }>(
  cacheEntriesMax,
);

/**
 * Maps real directories to the paths at which a simulated program sees them, such as /app. The simulated
 * paths must be the same on every computer, or the digests of a run would differ.
 */
export class Mounts implements LowerLayer {
  private readonly folders = new Map<string, string>();
  /** Equal for equal mounts. */
  private key = '';
  /** The inverse of `simulatedPathOf`, for the paths that it has returned. */
  private readonly realPaths = new Map<string, string>();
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
    this.key += `${path}\n${folder}\n`;
    this.onAdd?.(path, folder);
  }

  /** Returns each mount's simulated path and real directory. */
  entries(): [path: string, folder: string][] {
    return [...this.folders];
  }

  find(path: string): FileEntry | null {
    const file = this.realPathOf(path);
    const entry = file === null ? null : hostFiles.entry(file);
    return entry ?? (this.mountedBelow(path).length > 0 ? { isDirectory: true, size: 0 } : null);
  }

  list(path: string): string[] {
    const folder = this.realPathOf(path);
    return folder === null || !existsSync(folder) ? this.mountedBelow(path) : hostFiles.names(folder);
  }

  /** Returns the names in the directory `path` that lead to a mount point. */
  private mountedBelow(path: string): string[] {
    const below = [...this.folders.keys()].filter((mountPoint) => isWithin(mountPoint, path));
    return below.map((mountPoint) => mountPoint.slice(path.length + 1).replace(/\/.*/, ''));
  }

  read(path: string): Uint8Array {
    return hostFiles.bytes(this.realPathOf(path) as string);
  }

  /** Returns this layer with its reads recorded in `log`. */
  recordedIn(log: InputLog): LowerLayer {
    return {
      find: (path) => recordIn(log, () => this.find(path)),
      list: (path) => recordIn(log, () => this.list(path)),
      read: (path) => recordIn(log, () => this.read(path)),
    };
  }

  /** Returns the simulated path of a real file. A package outside the project is mounted on first use. */
  simulatedPathOf(file: string): string {
    let last = lastPaths.get(file);
    if (last?.mountsKey !== this.key) {
      // This may add a mount, so it comes before the key is read.
      const path = this.translateOrMount(file);
      lastPaths.set(file, (last = { mountsKey: this.key, path }));
    }
    this.realPaths.set(last.path, file);
    return last.path;
  }

  private translateOrMount(file: string): string {
    for (const [mountPoint, folder] of this.folders) {
      // Only a root directory ends with a separator.
      const prefix = folder.endsWith(sep) ? folder : folder + sep;
      if (file.startsWith(prefix)) return `${mountPoint}/${file.slice(prefix.length).replaceAll(sep, '/')}`;
    }
    const outer = /^.*?[\\/]node_modules(?=[\\/])/.exec(file)?.[0];
    const mountPoint = `/packages-${this.folders.size}`;
    this.add(outer === undefined ? mountPoint : `${mountPoint}/node_modules`, outer ?? packageOf(file));
    return this.translateOrMount(file);
  }

  realPathOf(path: string): string | null {
    const known = this.realPaths.get(path);
    if (known !== undefined) return known;
    if (hasHostSeparator(path)) return null;
    for (const [mountPoint, folder] of this.folders)
      if (isWithin(path, mountPoint)) return join(folder, path.slice(mountPoint.length));
    return null;
  }

  /** Replaces the real paths in a string with simulated paths. */
  hideRealPaths(text: string): string {
    let hidden = text;
    for (const [mountPoint, folder] of this.folders) {
      if (folder.endsWith(sep)) continue;
      const [before = '', ...rests] = hidden.split(folder + sep);
      hidden = rests.reduce(
        (done, rest) =>
          // A short real path such as /src also occurs inside others, such as /app/src.
          /\/[\w.@-]+$/.test(done.slice(-255))
            ? done + folder + sep + rest
            : `${done}${mountPoint}/${rest.replace(/^[^\s'"]*/, (path) => path.replaceAll(sep, '/'))}`,
        before,
      );
    }
    return hidden;
  }
}
