/**
 * The directory tree as programs see it: metadata, symbolic links, path resolution and the lower layer.
 *
 * The lower layer holds read-only files, such as the user's project. When a lookup first meets one of them,
 * it grafts a node into the disk's tree, as if the node had been durable there since before the run. From
 * then on it can be renamed, linked and removed like any other. Its bytes move to the disk at the first
 * write.
 *
 * Whether a node has been grafted must never be observable, because `peek` grafts too. So inode numbers are
 * assigned by the first `stat`.
 */
import { compareStrings, fromText } from '../../../core/base/bytes.ts';
import type { DiskErrorCode } from '../../../core/ports.ts';
import { epochNs } from '../time.ts';
import type { VirtualDisk } from './disk.ts';
import { VirtualFile } from './files.ts';
import { type Node, VirtualDirectory } from './names.ts';
import type { RecordLocks } from './record_locks.ts';

/** The errno of a failed call. */
export type FileErrorCode =
  | DiskErrorCode
  | 'EACCES'
  | 'EADDRINUSE'
  | 'EBADF'
  | 'EBUSY'
  | 'ECONNREFUSED'
  | 'EEXIST'
  | 'EFBIG'
  | 'EINVAL'
  | 'EISDIR'
  | 'ELOOP'
  | 'EMFILE'
  | 'ENAMETOOLONG'
  | 'ENOTDIR'
  | 'ENOTEMPTY'
  | 'ENXIO'
  | 'EPERM';

/** The error that a failed filesystem call throws. */
export class FileError extends Error {
  /** Always `FileError`. */
  override readonly name = 'FileError';
  /** The POSIX error code, such as `ENOENT`. */
  readonly code: FileErrorCode;
  /** The system call that failed, such as `open`. */
  readonly syscall: string;
  /** The path that the call was given, if any. */
  readonly path: string | undefined;

  /**
   * A runtime may belong to another copy of detcd than the disk, as when vitest transforms a linked detcd.
   * @internal
   */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof Error && value.name === 'FileError';
  }

  constructor(code: FileErrorCode, syscall: string, path?: string) {
    super(`${code}: ${syscall} ${path ?? ''}`.trim());
    this.code = code;
    this.syscall = syscall;
    this.path = path;
  }
}

/** The kind of an inode. The only devices are /dev/null, /dev/zero, /dev/random and /dev/urandom. */
export type FileType = 'file' | 'directory' | 'symlink' | 'device' | 'socket';

/** The metadata that a process can change. A power loss never reverts it. */
export interface FileAttributes {
  /** The permission bits, such as 0o644. */
  mode: number;
  /** The time of the last access, in nanoseconds since 1970. Reads do not update it (`noatime`). */
  atimeNs: bigint;
  /** The time of the last change of the contents, in nanoseconds since 1970. */
  mtimeNs: bigint;
}

/** Receives a watched inode's events, as from inotify(7). `name` is the affected name in its directory. */
export type FileWatcher = (event: 'rename' | 'change', name: string) => void;

/** A file or a directory of the lower layer. */
export interface FileEntry {
  /** False for a regular file. */
  readonly isDirectory: boolean;
  /** The size in bytes. */
  readonly size: number;
  /** The permission bits (default 0o755 for a directory, and 0o644 for a file). */
  readonly mode?: number;
  /** Set if the file is a symbolic link. */
  readonly target?: string;
}

/**
 * Read-only files that are visible beneath a machine's own files, as in an overlay filesystem. The user's
 * project directory is an example.
 */
export interface LowerLayer {
  find(path: string): FileEntry | null;
  /** Returns the names in a directory. It is called only for a directory that exists. */
  list(path: string): readonly string[];
  /** Returns a file's contents. It is called only for a file that exists. */
  read(path: string): Uint8Array;
}

/** The contents of a grafted file that has not been written yet. */
interface LowerFile {
  readonly layer: LowerLayer;
  readonly path: string;
  readonly size: number;
  bytes?: Uint8Array;
}

/** The metadata of a file or directory. */
export interface Inode extends FileAttributes {
  type: FileType;
  /** 0 until `numberOf` is called. */
  ino: number;
  /** The position of its creation among the disk's changes to names, or 0 if it is older than the run. */
  sequence: number;
  ctimeNs: bigint;
  birthtimeNs: bigint;
  /** Absent until a process locks a range of the file. */
  recordLocks?: RecordLocks;
  /** The target of a symbolic link, the name of a device, or the name with which a socket was bound. */
  target: string;
  /** The directory and the name through which the node was last reached. The root has no parent. */
  parent: VirtualDirectory | null;
  name: string;
  lowerFile: LowerFile | null;
  /** The lower directory whose entries this directory shows, and the names that no longer come from there. */
  lowerDirectory: { readonly path: string; readonly merged: Set<string> } | null;
  watchers: Set<FileWatcher> | null;
}

/** The result of a path resolution. */
export interface Location {
  /** The directory in which the last component, `name`, was looked up. */
  readonly directory: VirtualDirectory;
  readonly name: string;
  /** Undefined if the last component does not exist. */
  readonly node: Node | undefined;
  /** Whether the path ends with a slash, and so must name a directory. */
  readonly hasSlash: boolean;
}

/** The permissions that a call needs, with the values of access(2). Processes own every file. */
export const Permission = { read: 4, write: 2, execute: 1 } as const;

/** Linux's limits: see path_resolution(7). */
const symlinksMax = 40;
const nameBytesMax = 255;
const pathBytesMax = 4095;

const standardDirectories = 'app data dev etc home run tmp var var/lib var/log var/run var/tmp'.split(' ');
const devices = ['null', 'zero', 'random', 'urandom'];
const defaultModes: Readonly<Record<FileType, number>> = {
  file: 0o644,
  directory: 0o755,
  symlink: 0o777,
  device: 0o666,
  socket: 0o755,
};

const inodes = new WeakMap<Node, Inode>();
/** The last inode number of each tree that has its standard directories, by the tree's root. */
const inodeCounts = new WeakMap<VirtualDirectory, number>();

/** The lower layer that was last mounted on each disk. It lets a tool read a machine that is down. */
export const lastMounts = new WeakMap<VirtualDisk, LowerLayer>();

/** Returns a node's metadata. A node that no `FileSystem` created gets the defaults. */
export function inodeOf(node: Node): Inode {
  let inode = inodes.get(node);
  if (inode === undefined) {
    inode = {
      type: node.kind,
      ino: 0,
      sequence: 0,
      mode: defaultModes[node.kind],
      atimeNs: epochNs,
      mtimeNs: epochNs,
      ctimeNs: epochNs,
      birthtimeNs: epochNs,
      target: '',
      parent: null,
      name: '',
      lowerFile: null,
      lowerDirectory: null,
      watchers: null,
    };
    inodes.set(node, inode);
  }
  return inode;
}

/** Creates the node of a symbolic link, a device or a socket. */
export function specialFile(type: 'symlink' | 'device' | 'socket', target: string): VirtualFile {
  const file = new VirtualFile();
  Object.assign(inodeOf(file), { type, target, mode: defaultModes[type] });
  return file;
}

/** Returns the directories above a node, from its parent to the root. */
export function ancestorsOf(node: Node): VirtualDirectory[] {
  const above: VirtualDirectory[] = [];
  for (let at = inodeOf(node).parent; at !== null; at = inodeOf(at).parent) above.push(at);
  return above;
}

/** Returns a node's path on the disk, which has no leading slash. A removed node keeps its last path. */
export function diskPathOf(node: Node): string {
  const { parent, name } = inodeOf(node);
  return parent === null ? name : diskPathIn(parent, name);
}

/** Returns the path on the disk of a name in a directory. */
export function diskPathIn(directory: VirtualDirectory, name: string): string {
  return inodeOf(directory).parent === null ? name : `${diskPathOf(directory)}/${name}`;
}

/** Whether a directory has been removed or replaced. It then takes no new entries. */
export function isRemoved(directory: VirtualDirectory): boolean {
  const { parent, name } = inodeOf(directory);
  return parent !== null && parent.live.get(name) !== directory;
}

/** Returns the absolute path that a directory has now. Throws ENOENT if it has been removed. */
export function currentPathOf(directory: VirtualDirectory): string {
  if (isRemoved(directory)) throw new FileError('ENOENT', 'getcwd');
  return `/${diskPathOf(directory)}`;
}

/** Throws EACCES unless the node's owner has all these permissions. */
export function requirePermission(node: Node, permissions: number, syscall: string, path: string): void {
  if (((inodeOf(node).mode >> 6) & permissions) !== permissions) throw new FileError('EACCES', syscall, path);
}

const componentsOf = (path: string): string[] => path.split('/').filter((name) => name !== '');

/** Whether a string has more than `max` bytes in UTF-8, where one UTF-16 unit takes at most three. */
const isLonger = (text: string, max: number): boolean => text.length * 3 > max && fromText(text).length > max;

/** One process's view of a disk's tree, over that process's lower layer. */
export class Tree {
  lower: LowerLayer | null = null;
  /** The start of relative paths. It is an absolute path until the process has entered a directory. */
  workingDirectory: VirtualDirectory | string = '/';
  private readonly disk: VirtualDisk;

  constructor(disk: VirtualDisk) {
    this.disk = disk;
  }

  /** The root directory. It gets the standard directories on first use, so a disk that etcd owns has none. */
  private get root(): VirtualDirectory {
    const { root } = this.disk;
    if (inodeCounts.has(root)) return root;
    inodeCounts.set(root, 1);
    inodeOf(root).lowerDirectory = { path: '', merged: new Set() };
    for (const path of standardDirectories) this.graftDirectories(componentsOf(path));
    for (const name of devices) graft(this.graftDirectories(['dev']), name, specialFile('device', name));
    return root;
  }

  /** Returns a node's inode number. */
  numberOf(node: Node): number {
    const inode = inodeOf(node);
    if (inode.ino === 0) {
      inode.ino = (inodeCounts.get(this.root) as number) + 1;
      inodeCounts.set(this.root, inode.ino);
    }
    return inode.ino;
  }

  /** Creates a durable file, and the directories above it. Throws FileError if a node is in the way. */
  install(path: string, bytes: Uint8Array): void {
    const directory = this.graftDirectories(componentsOf(path).slice(0, -1));
    const name = path.slice(path.lastIndexOf('/') + 1);
    if (directory.live.get(name)?.kind === 'directory') throw new FileError('EISDIR', 'open', path);
    const file = new VirtualFile();
    graft(directory, name, file);
    this.disk.preload(file, bytes);
  }

  private graftDirectories(names: readonly string[]): VirtualDirectory {
    let directory = this.root;
    for (const name of names) {
      const node =
        directory.live.get(name) ?? graftDirectory(directory, name, `/${diskPathIn(directory, name)}`);
      if (node.kind !== 'directory') throw new FileError('ENOTDIR', 'mkdir', `/${names.join('/')}`);
      Object.assign(inodeOf(node), { parent: directory, name });
      directory = node;
    }
    return directory;
  }

  /**
   * Resolves a path as path_resolution(7) describes. `follow` says whether a symbolic link in the last
   * component is followed. Throws FileError unless all other components lead to a directory.
   */
  resolve(path: string, syscall: string, follow: boolean | 'unlessSlash'): Location {
    if (path === '') throw new FileError('ENOENT', syscall, path);
    if (isLonger(path, pathBytesMax)) throw new FileError('ENAMETOOLONG', syscall, path);
    const { root } = this;
    const start = path.startsWith('/') ? root : this.workingDirectory;
    const rest = componentsOf(typeof start === 'string' ? `${start}/${path}` : path);
    let hasSlash = path.endsWith('/');
    let directory = typeof start === 'string' ? root : start;
    let name = '';
    let node: Node | undefined = directory;
    for (let links = 0; rest.length > 0;) {
      if (node?.kind !== 'directory')
        throw new FileError(node === undefined ? 'ENOENT' : 'ENOTDIR', syscall, path);
      directory = node;
      requirePermission(directory, Permission.execute, syscall, path);
      name = rest.shift() as string;
      if (isLonger(name, nameBytesMax)) throw new FileError('ENAMETOOLONG', syscall, path);
      if (name === '.') continue;
      node = name === '..' ? (inodeOf(directory).parent ?? root) : this.child(directory, name);
      if (node === undefined || inodeOf(node).type !== 'symlink') continue;
      if (rest.length === 0 && (follow === 'unlessSlash' ? hasSlash : !follow)) continue;
      if (++links > symlinksMax) throw new FileError('ELOOP', syscall, path);
      const { target } = inodeOf(node);
      hasSlash ||= rest.length === 0 && target.endsWith('/');
      rest.unshift(...componentsOf(target));
      node = target.startsWith('/') ? root : directory;
    }
    if (node === undefined && isRemoved(directory)) throw new FileError('ENOENT', syscall, path);
    return { directory, name, node, hasSlash };
  }

  /** Like `resolve`, but returns the node, and throws FileError if there is none. */
  existing(path: string, syscall: string, follow = true): Node {
    const { node, hasSlash } = this.resolve(path, syscall, follow || path.endsWith('/'));
    if (node === undefined) throw new FileError('ENOENT', syscall, path);
    if (hasSlash && node.kind !== 'directory') throw new FileError('ENOTDIR', syscall, path);
    return node;
  }

  /** Returns a directory's entries, sorted by name. */
  entries(directory: VirtualDirectory): [string, Node][] {
    const path = inodeOf(directory).lowerDirectory?.path;
    const { lower } = this;
    const below = path !== undefined && lower?.find(path)?.isDirectory === true ? lower.list(path) : [];
    return [...new Set([...directory.live.keys(), ...below])].sort(compareStrings).flatMap((name) => {
      const node = this.child(directory, name);
      return node === undefined ? [] : [[name, node] as [string, Node]];
    });
  }

  private child(directory: VirtualDirectory, name: string): Node | undefined {
    const { lowerDirectory } = inodeOf(directory);
    let node = directory.live.get(name);
    if (lowerDirectory !== null && this.lower !== null) {
      const path = `${lowerDirectory.path}/${name}`;
      const grafted = node === undefined ? null : inodeOf(node).lowerFile;
      if (node === undefined && !lowerDirectory.merged.has(name))
        node = this.graftLower(directory, name, path);
      else if (node !== undefined && grafted?.path === path && grafted.layer !== this.lower) {
        // Another process grafted the file. This one may run another version of the project.
        const entry = this.lower.find(path);
        if (entry?.isDirectory !== false) return undefined;
        inodeOf(node).lowerFile = { layer: this.lower, path, size: entry.size };
      }
    }
    if (node === undefined) return undefined;
    lowerDirectory?.merged.add(name);
    const inode = inodeOf(node);
    inode.parent = directory;
    inode.name = name;
    return node;
  }

  private graftLower(directory: VirtualDirectory, name: string, path: string): Node | undefined {
    const layer = this.lower as LowerLayer;
    const entry = layer.find(path);
    if (entry === null) return undefined;
    const { isDirectory, size, mode, target } = entry;
    let node: Node;
    if (isDirectory) node = graftDirectory(directory, name, path);
    else {
      node = target === undefined ? new VirtualFile() : specialFile('symlink', target);
      if (target === undefined) inodeOf(node).lowerFile = { layer, path, size };
      graft(directory, name, node);
    }
    if (mode !== undefined) inodeOf(node).mode = mode;
    return node;
  }

  /** Moves a lower file's bytes to the disk, so that they can be changed. */
  copyUp(file: VirtualFile): void {
    const bytes = lowerBytesOf(file);
    if (bytes === null) return;
    inodeOf(file).lowerFile = null;
    this.disk.preload(file, bytes);
  }
}

/**
 * Returns the contents of a file on a disk, for checkers. It follows symbolic links. Returns null if there is
 * no such file, or if it is an unchanged file of the lower layer.
 */
export function writtenBytesAt(disk: VirtualDisk, path: string): Uint8Array | null {
  if (!inodeCounts.has(disk.root)) return disk.peek(path.replace(/^\//, ''));
  try {
    const node = new Tree(disk).existing(`/${path}`, 'open');
    return node.kind === 'file' && inodeOf(node).lowerFile === null ? node.read(0, node.size) : null;
  } catch (error) {
    if (error instanceof FileError) return null;
    throw error;
  }
}

/** Returns the contents of a file that are still in the lower layer, or null for any other file. */
export function lowerBytesOf(file: VirtualFile): Uint8Array | null {
  const { lowerFile } = inodeOf(file);
  return lowerFile === null ? null : (lowerFile.bytes ??= lowerFile.layer.read(lowerFile.path));
}

/** Adds a node under a name that is already durable. */
function graft(directory: VirtualDirectory, name: string, node: Node): void {
  directory.live.set(name, node);
  directory.durable.set(name, node);
  if (node.kind === 'file') node.links++;
}

function graftDirectory(parent: VirtualDirectory, name: string, lowerPath: string): VirtualDirectory {
  const directory = new VirtualDirectory();
  inodeOf(directory).lowerDirectory = { path: lowerPath, merged: new Set() };
  graft(parent, name, directory);
  return directory;
}
