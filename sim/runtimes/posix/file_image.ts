/**
 * File images: immutable trees of files that machines mount copy-on-write. An engine's own files are one, and
 * a service's prepared state, such as a data directory after `initdb` and the user's schema, is another.
 *
 * Mounting copies nothing, so every seed starts from the same state at no cost. The world copies a file to
 * the machine's disk when it is first written (see `LowerLayer`).
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { deflateSync, inflateSync } from 'node:zlib';
import { addTo } from '../../../core/base/maps.ts';
import { withHeartbeat } from '../../../core/host/heartbeat.ts';
import type { VirtualMachine } from '../../run/machines/machine.ts';
import { type ProcessHost, withoutWatchdog } from '../../run/machines/process.ts';
import { type FileEntry, inodeOf, lowerBytesOf, type LowerLayer, Tree } from '../../world/disk/inodes.ts';
import type { Node } from '../../world/disk/names.ts';
import { cachedOnDisk, ownCodeHash } from '../../host/disk_cache.ts';

/** A file, a directory or a symbolic link of an image. */
export interface ImageEntry extends FileEntry {
  /** A file's contents, or the path on the real disk from which they are read when they are first needed. */
  contents?: Uint8Array | string;
}

const directoryEntry: ImageEntry = { isDirectory: true, size: 0 };
/** The number of images that a thread keeps in memory. */
const cachedImagesMax = 8;
const cachedImages = new Map<string, FileImage>();
/** The mounted images of each machine, by process name. Postgres and Valkey can share a machine. */
const mounted = new WeakMap<VirtualMachine, Map<string | undefined, FileImage>>();

/** An immutable tree of files. */
export class FileImage implements LowerLayer {
  /** By absolute path. The root's path is empty. */
  readonly entries = new Map<string, ImageEntry>([['', directoryEntry]]);
  private readonly names = new Map<string, string[]>();
  private readonly overlays = new WeakMap<FileImage, FileImage>();

  /** Directories above the entries are added. A later entry replaces an earlier one with the same path. */
  constructor(entries: Iterable<readonly [string, ImageEntry]>) {
    for (const [path, entry] of entries) this.add(path, entry);
  }

  private add(path: string, entry: ImageEntry): void {
    if (!this.entries.has(path)) {
      const parent = path.slice(0, path.lastIndexOf('/'));
      if (!this.entries.has(parent)) this.add(parent, directoryEntry);
      addTo(this.names, parent, path.slice(parent.length + 1));
    }
    this.entries.set(path, entry);
  }

  find(path: string): ImageEntry | null {
    return this.entries.get(path) ?? null;
  }

  list(path: string): readonly string[] {
    return this.names.get(path) ?? [];
  }

  read(path: string): Uint8Array {
    const entry = this.entries.get(path) as ImageEntry;
    if (typeof entry.contents === 'string') entry.contents = readFileSync(entry.contents);
    return entry.contents ?? new Uint8Array(0);
  }

  /** Returns an image with these files on top of those of `base`. */
  over(base: FileImage): FileImage {
    return this.overlays.getOrInsertComputed(base, () => new FileImage([...base.entries, ...this.entries]));
  }
}

/**
 * Returns the files of a real directory, as they appear at `/`. Their contents are read when needed. The
 * files in a directory called `bin` are executable. The real permissions are ignored, because packages do not
 * keep them.
 */
export function imageOfDirectory(directory: string): FileImage {
  const entries: [string, ImageEntry][] = [];
  const visit = (path: string): void => {
    const contents = join(directory, path);
    const status = statSync(contents);
    if (status.isDirectory()) {
      entries.push([path, directoryEntry]);
      for (const name of readdirSync(contents).sort((a, b) => (a < b ? -1 : 1))) visit(`${path}/${name}`);
    } else
      entries.push([
        path,
        { isDirectory: false, size: status.size, mode: isProgram(path) ? 0o755 : 0o644, contents },
      ]);
  };
  visit('');
  return new FileImage(entries);
}

/** Whether a file of an engine is one of its programs. */
export function isProgram(path: string): boolean {
  return /\/bin\/[^/]+$/.test(path);
}

/** Remembers the image of a process, for `captureImage`. */
export function recordMount({ machine, processName }: ProcessHost, image: FileImage): void {
  mounted.set(machine, (mounted.get(machine) ?? new Map()).set(processName, image));
}

/**
 * Returns what a machine has below the directory `root`, including what is only in the page cache. That is
 * what a process would find after SIGKILL. It does not change the run. Throws FileError if there is no such
 * directory.
 */
export function captureImage(machine: VirtualMachine, root: string): FileImage {
  const tree = new Tree(machine.disk);
  const top = root.replace(/\/$/, '');
  tree.lower = [...(mounted.get(machine)?.values() ?? [])].find((image) => image.find(top) !== null) ?? null;
  const entries: [string, ImageEntry][] = [];
  const visit = (path: string, node: Node): void => {
    const { type, mode, target } = inodeOf(node);
    if (node.kind === 'directory') {
      entries.push([path, { ...directoryEntry, mode }]);
      for (const [name, child] of tree.entries(node)) visit(`${path}/${name}`, child);
    } else if (type === 'symlink') entries.push([path, { isDirectory: false, size: 0, target }]);
    else if (type === 'file') {
      const contents = lowerBytesOf(node) ?? node.read(0, node.size);
      entries.push([path, { isDirectory: false, size: contents.length, mode, contents }]);
    }
  };
  visit(top, tree.existing(root, 'open'));
  return new FileImage(entries);
}

/**
 * Returns the image that `prepare` computes, which must depend only on detcd, the engine and `inputs` (JSON).
 * It is cached in this thread and on the real disk, so `prepare` runs once for all seeds. Errors are not
 * cached.
 */
export function cachedImage(
  engine: { readonly hash: string },
  inputs: readonly unknown[],
  prepare: () => FileImage,
): FileImage {
  const allInputs = ['posix image', ownCodeHash(), engine.hash, ...inputs];
  const key = JSON.stringify(allInputs);
  const build = () => withHeartbeat("preparing a database's files", () => encodeImage(prepare()));
  const image = cachedImages.get(key) ?? withoutWatchdog(() => decodeImage(cachedOnDisk(allInputs, build)));
  // The most recently used image is last.
  cachedImages.delete(key);
  cachedImages.set(key, image);
  for (const old of [...cachedImages.keys()].slice(0, -cachedImagesMax)) cachedImages.delete(old);
  return image;
}

/** Compresses an image for the disk. */
export function encodeImage(image: FileImage): Uint8Array {
  const entries = [...image.entries].map(([path, entry]) => [path, { ...entry, contents: image.read(path) }]);
  return deflateSync(serialize(entries), { level: 1 });
}

/** Reverses `encodeImage`. */
export function decodeImage(bytes: Uint8Array): FileImage {
  return new FileImage(deserialize(inflateSync(bytes)) as [string, ImageEntry][]);
}
