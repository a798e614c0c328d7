/**
 * The files of a machine that runs a Node program: its virtual disk, laid over the person's project, which it can read and never change.
 *
 *     /app/...            the project as it is on the real disk, until the program writes there: then its own copy
 *     /tmp, /data, ...    empty at first
 *
 * What is written can be read at once, outlives the process, and survives a loss of power only once it was synced. As on ext4, the sync of a file
 * makes its present name durable, too; a later rename needs a sync of the directory. fs.ts gives this the forms of Node's `fs`.
 */
import real from 'node:fs';
import { constants as system } from 'node:os';
import { dirname, join, posix, relative, sep } from 'node:path';
import { getSystemErrorMap } from 'node:util';
import { DiskError } from '../../../core/ports.ts';
import type { SyncCompletion, VirtualDisk } from '../../world/disk/disk.ts';
import { epochNs } from '../../world/time.ts';
import type { Loose } from './process.ts';

/** The nearest folder above a file that has a package.json; its own if there is none. */
export function packageOf(file: string): string {
  for (let folder = dirname(file); folder !== dirname(folder); folder = dirname(folder))
    if (real.existsSync(join(folder, 'package.json'))) return folder;
  return dirname(file);
}

/** Where a program sees real folders: the same on everybody's machine, or digests would differ. */
export class Mounts {
  private readonly folders = new Map<string, string>();

  constructor(program: string) {
    this.folders.set('/app', packageOf(program));
  }

  /** A package outside of the project is mounted when its first file is loaded. */
  seenAs(file: string): string {
    for (const [seen, folder] of this.folders)
      if (file.startsWith(folder + sep)) return posix.join(seen, ...relative(folder, file).split(sep));
    const outer = /^.*?[\\/]node_modules(?=[\\/])/.exec(file)?.[0];
    const seen = `/packages-${this.folders.size}`;
    this.folders.set(outer === undefined ? seen : `${seen}/node_modules`, outer ?? packageOf(file));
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

const isWithin = (path: string, folder: string): boolean => path === folder || path.startsWith(`${folder}/`);

/** `ENOENT: no such file or directory, open '/data/x'`, with Node's fields. */
export function fileError(code: string, syscall: string, path?: string): Error {
  const errno = -(system.errno as Loose)[code];
  const message = `${code}: ${getSystemErrorMap().get(errno)?.[1]}, ${syscall}${path === undefined ? '' : ` '${path}'`}`;
  return Object.assign(new Error(message), { errno, code, syscall, path });
}

const firstFolders = [
  '/app',
  '/data',
  '/etc',
  '/home',
  '/run',
  '/tmp',
  '/var',
  '/var/lib',
  '/var/log',
  '/var/run',
  '/var/tmp',
];
/** Files that lost their names while they were open. */
const orphans = '/.orphan-';

export interface Entry {
  readonly isDirectory: boolean;
  readonly size: number;
  /** Where it really is; null: on the virtual disk. */
  readonly real: string | null;
}

export interface OpenFile {
  path: string;
  position: number;
  readonly flags: number;
}

/** Paths are absolute and plain. What fails throws as Node does. */
export class FileSystem {
  readonly mounts: Mounts;
  /** Of the process that runs now. */
  readonly open = new Map<number, OpenFile>();
  readonly watchers = new Set<(event: 'rename' | 'change', path: string) => void>();
  private readonly disk: VirtualDisk;
  private readonly nowMs: () => number;
  private readonly attributes = new Map<string, { ino: number; mode: number; mtimeMs: number }>();
  private readonly syncs = new Map<number, (code: string | null) => void>();
  private count = 0;

  constructor(disk: VirtualDisk, mounts: Mounts, nowMs: () => number) {
    this.disk = disk;
    this.mounts = mounts;
    this.nowMs = nowMs;
  }

  /** The process has ended. */
  forget(): void {
    for (const each of [this.open, this.watchers, this.syncs]) each.clear();
  }

  find(path: string): Entry | null {
    const size = this.disk.sizeBytes(path.slice(1));
    if (size >= 0) return { isDirectory: false, size, real: null };
    if (this.disk.isDirectory(path.slice(1)) || firstFolders.includes(path))
      return { isDirectory: true, size: 4096, real: null };
    const file = this.mounts.realOf(path);
    if (file === null || !real.existsSync(file)) return null;
    const stats = real.statSync(file);
    return { isDirectory: stats.isDirectory(), size: stats.isDirectory() ? 4096 : stats.size, real: file };
  }

  entry(path: string, syscall: string, isDirectory?: boolean): Entry {
    const entry = this.find(path);
    if (entry === null)
      throw fileError(
        this.find(posix.dirname(path))?.isDirectory === false ? 'ENOTDIR' : 'ENOENT',
        syscall,
        path,
      );
    if (isDirectory === !entry.isDirectory)
      throw fileError(isDirectory ? 'ENOTDIR' : 'EISDIR', syscall, path);
    return entry;
  }

  /** They are kept and told, and forbid nothing. */
  attributesOf(path: string): { ino: number; mode: number; mtimeMs: number } {
    const mode = this.find(path)?.isDirectory === true ? 0o755 : 0o644;
    const found = this.attributes.get(path) ?? {
      ino: ++this.count,
      mode,
      mtimeMs: Number(epochNs / 1_000_000n),
    };
    this.attributes.set(path, found);
    return found;
  }

  private changed(event: 'rename' | 'change', path: string): void {
    this.attributesOf(event === 'change' ? path : posix.dirname(path)).mtimeMs = this.nowMs();
    for (const watcher of this.watchers) watcher(event, path);
  }

  list(path: string): string[] {
    this.entry(path, 'scandir', true);
    const folder = this.mounts.realOf(path);
    const names = new Set([
      ...this.disk.list(path.slice(1)).filter((name) => !`${path}${name}`.startsWith(orphans)),
      ...firstFolders.filter((each) => posix.dirname(each) === path).map((each) => posix.basename(each)),
      ...(folder !== null && real.existsSync(folder) ? real.readdirSync(folder) : []),
    ]);
    return [...names].sort((a, b) => (a < b ? -1 : 1));
  }

  read(path: string, position = 0, length = Infinity): Buffer {
    const { size, real: file } = this.entry(path, 'read', false);
    if (file !== null) return real.readFileSync(file).subarray(position, position + length);
    try {
      return Buffer.from(
        position >= size ? [] : this.disk.read(path.slice(1), position, Math.min(length, size)),
      );
    } catch (error) {
      throw error instanceof DiskError ? fileError(error.code, 'read') : error;
    }
  }

  /** With all above it. */
  makeFolders(path: string): void {
    if (this.disk.isDirectory(path.slice(1))) return;
    this.makeFolders(posix.dirname(path));
    this.disk.makeDirectory(path.slice(1));
  }

  private prepareFolderOf(path: string, syscall: string): void {
    if (this.find(posix.dirname(path))?.isDirectory !== true) this.entry(path, syscall);
    this.makeFolders(posix.dirname(path));
  }

  create(path: string, isDirectory: boolean, syscall: string): void {
    if (this.find(path) !== null) throw fileError('EEXIST', syscall, path);
    this.prepareFolderOf(path, syscall);
    if (isDirectory) this.disk.makeDirectory(path.slice(1));
    else this.put(path, 0, Buffer.alloc(0));
    this.attributes.delete(path);
    this.attributesOf(path).mtimeMs = this.nowMs();
    this.changed('rename', path);
  }

  private put(path: string, position: number, bytes: Uint8Array): void {
    const { disk } = this;
    const before = disk.faultsHit;
    disk.write(path.slice(1), position, bytes);
    if (disk.faultsHit > before)
      throw fileError(disk.faults.fullAtBytes < Infinity ? 'ENOSPC' : 'EIO', 'write');
  }

  private takeOver(path: string): void {
    if (this.entry(path, 'write', false).real === null) return;
    this.prepareFolderOf(path, 'write');
    this.put(path, 0, this.read(path));
  }

  write(path: string, position: number, bytes: Uint8Array): void {
    this.takeOver(path);
    if (bytes.length > 0) this.put(path, position, bytes);
    this.changed('change', path);
  }

  truncate(path: string, size: number): void {
    this.takeOver(path);
    this.disk.truncate(path.slice(1), size);
    this.changed('change', path);
  }

  /** Whoever has it open keeps what it holds. */
  private loseName(path: string, syscall: string, isDirectory: boolean): void {
    this.entry(path, syscall, isDirectory);
    if (isDirectory && this.list(path).length > 0) throw fileError('ENOTEMPTY', syscall, path);
    const holders = [...this.open.values()].filter((file) => file.path === path);
    if (isDirectory || holders.length === 0) return;
    const orphan = `${orphans}${++this.count}`;
    this.disk.write(orphan.slice(1), 0, this.read(path));
    for (const file of holders) file.path = orphan;
  }

  private requireOwn(path: string, syscall: string): void {
    const file = this.mounts.realOf(path);
    if (firstFolders.includes(path) || (file !== null && real.existsSync(file)))
      throw fileError('EROFS', syscall, path);
  }

  remove(path: string, isDirectory: boolean): void {
    const syscall = isDirectory ? 'rmdir' : 'unlink';
    this.requireOwn(path, syscall);
    this.loseName(path, syscall, isDirectory);
    this.disk.remove(path.slice(1));
    this.changed('rename', path);
  }

  rename(from: string, to: string): void {
    const { isDirectory } = this.entry(from, 'rename');
    if (from === to) return;
    this.requireOwn(from, 'rename');
    this.prepareFolderOf(to, 'rename');
    if (isWithin(to, from)) throw fileError('EINVAL', 'rename', from);
    if (this.find(to) !== null) this.loseName(to, 'rename', isDirectory);
    this.attributes.set(to, this.attributesOf(from));
    this.disk.rename(from.slice(1), to.slice(1));
    for (const file of this.open.values())
      if (isWithin(file.path, from)) file.path = to + file.path.slice(from.length);
    for (const path of [from, to]) this.changed('rename', path);
  }

  /** It, and the directories above it. `then` is called outside of any turn. */
  sync(path: string, then: (error: Error | null) => void): void {
    let left = 0;
    let failed: string | null = null;
    const token = (): number => {
      left++;
      this.syncs.set(++this.count, (code) => {
        failed ??= code;
        if (--left === 0) then(failed === null ? null : fileError(failed, 'fsync'));
      });
      return this.count;
    };
    const parts = path === '/' ? [] : path.slice(1).split('/');
    for (let length = parts.length; length >= 0; length--) {
      const name = parts.slice(0, length).join('/');
      if (this.disk.isDirectory(name)) this.disk.syncDirectory(name, token());
      else if (this.disk.sizeBytes(name) >= 0) this.disk.sync(name, token());
    }
  }

  /** No time can pass within a turn: it is done at once, with all that is under way. */
  syncNow(path: string): void {
    let failed: Error | null = fileError('EIO', 'fsync');
    this.sync(path, (error) => (failed = error));
    for (const completion of this.disk.completeAll()) this.onSynced(completion);
    if (failed !== null) throw failed;
  }

  onSynced({ token, error }: SyncCompletion): void {
    this.syncs.get(token)?.(error);
    this.syncs.delete(token);
  }
}
