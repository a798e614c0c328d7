/**
 * The names on a disk, in two versions: what lookups see, and what survives a power loss. Creations, removals
 * and renames take effect at once, and wait in an ordered list until a sync makes them durable:
 *
 *     create t, sync t, rename t to f     live f    durable t    a power loss leaves t or f
 *     sync the directory                  live f    durable f
 */
import { assert } from '../../../core/base/assert.ts';
import { compareStrings } from '../../../core/base/bytes.ts';
import type { VirtualFile } from './files.ts';

/** The file or directory that a name refers to. */
export type Node = VirtualFile | VirtualDirectory;

/** A directory in two versions: `live` is what lookups see, and `durable` is what a crash leaves. */
export class VirtualDirectory {
  readonly kind = 'directory';
  live = new Map<string, Node>();
  durable = new Map<string, Node>();
}

/**
 * An atomic change to directory entries: a creation, a removal or a rename. As in a journaling file system, a
 * crash keeps all of a rename or none of it.
 */
export interface NameChange {
  /** The position of this change among all changes of its disk. */
  readonly sequence: number;
  /** Whether this change gave a regular file its first name. */
  readonly isNewFile: boolean;
  readonly removeFrom: VirtualDirectory | null;
  readonly removeName: string;
  readonly addTo: VirtualDirectory | null;
  readonly addName: string;
  readonly node: Node;
  /** The path that the change added, or else removed, at its time. */
  readonly path: string;
}

/**
 * Whether `later` can be durable only if `earlier` is. POSIX does not order changes to directories, but every
 * journaling file system orders those that involve the same name or the same inode. Otherwise a log rotation
 * (rename `log` to `log.1`, create `log`) could lose the synced contents of the old log.
 */
function dependsOn(later: NameChange, earlier: NameChange): boolean {
  const { node, removeFrom, removeName, addTo, addName } = earlier;
  const involves = (directory: VirtualDirectory | null, name: string): boolean =>
    directory !== null &&
    ((later.removeFrom === directory && later.removeName === name) ||
      (later.addTo === directory && later.addName === name));
  if (later.node === node || later.node === removeFrom) return true;
  if (involves(removeFrom, removeName) || involves(addTo, addName)) return true;
  // An existing node must not move into a directory that a power loss then makes unreachable.
  return node.kind === 'directory' && later.removeFrom !== null && later.addTo !== null;
}

/**
 * Whether a commit for `nodes[0]` persists a change. The other nodes are the directories above it. ext4 and
 * XFS often persist the names in other directories too, but a program must not rely on that.
 */
function isCoveredBy(nodes: readonly Node[], { node, removeFrom, addTo }: NameChange): boolean {
  const directory = nodes[0]?.kind === 'file' ? nodes[1] : nodes[0];
  return nodes.includes(node) || removeFrom === directory || addTo === directory;
}

/**
 * The names that an fsync or one of its relatives may persist. On ext4 and XFS, a sync that has metadata to
 * write commits the journal, and with it the names that lead to its file, and the others in its directory.
 * Another sync persists no name. "Drawn" stands for `FilesystemTraits.commitsEagerly`:
 *
 *     since the last sync                fsync      fdatasync, O_DSYNC, msync
 *     created, resized or a new block    commits    commits
 *     renamed, linked or removed         commits    drawn
 *     only overwritten                   drawn      no
 *     unchanged file                     no         no
 *     unchanged directory                drawn      drawn
 *
 * If fdatasync leaves out a rename of its file, the next commit for any file persists it. Only ext4 leaves it
 * out, and ext4 commits its whole journal.
 */
export interface NameCoverage {
  /** The file or directory that is synced, and then the directories above it. */
  readonly nodes: readonly Node[];
  /** The `changeCount` when the sync began. */
  readonly before: number;
  /** Whether the sync commits in any case, or else which unsynced change to its own names makes it. */
  readonly commits: 'always' | 'ifNew' | 'ifChanged';
}

/** Returns the `wanted` changes and all that they depend on, in their original order. */
function withDependencies(
  changes: readonly NameChange[],
  wanted: ReadonlySet<NameChange>,
  mayBeNeeded: (change: NameChange) => boolean = () => true,
): NameChange[] {
  const taken: NameChange[] = [];
  for (const change of changes.toReversed())
    if (wanted.has(change) || (mayBeNeeded(change) && taken.some((later) => dependsOn(later, change))))
      taken.push(change);
  return taken.reverse();
}

/**
 * A disk's directory tree, and the creations, removals and renames that no directory sync has covered yet.
 */
export class Namespace {
  root = new VirtualDirectory();
  /** The number of name changes so far. */
  changeCount = 0;
  private pending: NameChange[] = [];
  /** The `sequence` of each change that a sync of its own file has left to the next commit. */
  private deferred = new Set<number>();
  // A cache of path lookups. Cleared whenever a name is removed.
  private readonly found = new Map<string, VirtualFile>();

  file(path: string): VirtualFile | null {
    const known = this.found.get(path);
    if (known !== undefined) return known;
    const node = this.lookup(path);
    if (node?.kind !== 'file') return null;
    this.found.set(path, node);
    return node;
  }

  directory(path: string): VirtualDirectory | null {
    const node = this.lookup(path);
    return node?.kind === 'directory' ? node : null;
  }

  private lookup(path: string): Node | null {
    if (path === '' || path === '.') return this.root;
    let node: Node | undefined = this.root;
    for (const part of path.split('/')) {
      if (node?.kind !== 'directory') return null;
      node = node.live.get(part);
    }
    return node ?? null;
  }

  private parent(path: string): VirtualDirectory {
    const slash = path.lastIndexOf('/');
    const directory = this.directory(slash < 0 ? '' : path.slice(0, slash));
    assert(directory !== null, `no directory for ${path}`);
    return directory;
  }

  add<Added extends Node>(path: string, node: Added): Added {
    const directory = this.parent(path);
    directory.live.set(lastPart(path), node);
    this.pending.push({
      sequence: this.changeCount++,
      isNewFile: node.kind === 'file' && ++node.links === 1,
      removeFrom: null,
      removeName: '',
      addTo: directory,
      addName: lastPart(path),
      node,
      path,
    });
    return node;
  }

  rename(from: string, to: string): void {
    const source = this.parent(from);
    const target = this.parent(to);
    const node = source.live.get(lastPart(from));
    assert(node !== undefined, `rename of ${from}, which does not exist`);
    source.live.delete(lastPart(from));
    const replaced = target.live.get(lastPart(to));
    if (replaced?.kind === 'file') replaced.links--;
    target.live.set(lastPart(to), node);
    this.pending.push({
      sequence: this.changeCount++,
      isNewFile: false,
      removeFrom: source,
      removeName: lastPart(from),
      addTo: target,
      addName: lastPart(to),
      node,
      path: to,
    });
    this.found.clear();
  }

  /** Removes a file or an empty directory. Returns the removed node, or null if the path does not exist. */
  remove(path: string): Node | null {
    const directory = this.parent(path);
    const node = directory.live.get(lastPart(path));
    if (node === undefined) return null;
    assert(node.kind === 'file' || node.live.size === 0, `remove of ${path}, a directory that is not empty`);
    directory.live.delete(lastPart(path));
    if (node.kind === 'file') node.links--;
    this.pending.push({
      sequence: this.changeCount++,
      isNewFile: false,
      removeFrom: directory,
      removeName: lastPart(path),
      addTo: null,
      addName: '',
      node,
      path,
    });
    this.found.clear();
    return node;
  }

  names(path: string): string[] {
    const directory = this.directory(path);
    return directory === null ? [] : [...directory.live.keys()].sort(compareStrings);
  }

  /**
   * Removes and returns the unsynced name changes in a directory, because a sync of that directory will
   * persist them.
   */
  takePending(directory: VirtualDirectory): NameChange[] {
    const touches = (change: NameChange) => change.removeFrom === directory || change.addTo === directory;
    const taken = this.pending.filter(touches);
    this.pending = this.pending.filter((change) => !touches(change));
    return taken;
  }

  /** Removes and returns the unsynced changes that a sync persists. */
  takeCovered({ nodes, before, commits }: NameCoverage): NameChange[] {
    const isCovered = (change: NameChange): boolean => change.sequence < before && isCoveredBy(nodes, change);
    const target = nodes.slice(0, 1);
    const own = this.pending.filter((change) => change.sequence < before && isCoveredBy(target, change));
    if (commits !== 'always' && !own.some(({ isNewFile }) => commits === 'ifChanged' || isNewFile)) {
      for (const { sequence } of own) this.deferred.add(sequence);
      return [];
    }
    const wanted = this.pending.filter((change) => isCovered(change) || this.deferred.has(change.sequence));
    this.deferred.clear();
    const taken = new Set(withDependencies(this.pending, new Set(wanted)));
    this.pending = this.pending.filter((change) => !taken.has(change));
    return [...taken];
  }

  /** Whether an fsync of `nodes[0]` could persist a change now. See `NameCoverage`. */
  hasCovered(nodes: readonly Node[]): boolean {
    return this.pending.some((change) => isCoveredBy(nodes, change));
  }

  /** Marks the changes as unsynced again, because the sync that took them did not persist them. */
  returnPending(changes: readonly NameChange[]): void {
    this.pending = [...changes, ...this.pending];
  }

  harden(changes: readonly NameChange[]): void {
    for (const { removeFrom, removeName, addTo, addName, node } of changes) {
      if (removeFrom?.durable.get(removeName) === node) removeFrom.durable.delete(removeName);
      addTo?.durable.set(addName, node);
    }
  }

  hasUnsynced(): boolean {
    return this.pending.length > 0;
  }

  /**
   * Returns every file once: first those reachable through a current or a durable name, and then those
   * that only an unsynced name change refers to. The order is deterministic.
   */
  files(): VirtualFile[] {
    const seen = new Set<Node>();
    const files: VirtualFile[] = [];
    const visit = (directory: VirtualDirectory): void => {
      for (const names of [directory.live, directory.durable]) {
        for (const name of [...names.keys()].sort(compareStrings)) {
          const node = names.get(name) as Node;
          if (seen.has(node)) continue;
          seen.add(node);
          if (node.kind === 'file') files.push(node);
          else visit(node);
        }
      }
    };
    visit(this.root);
    for (const { node } of this.pending) {
      if (node.kind === 'file' && !seen.has(node)) files.push(node);
      seen.add(node);
    }
    return files;
  }

  /**
   * Returns a file's current path, or else the path that a crash would leave it with, or '' if it has
   * neither.
   */
  pathOf(file: VirtualFile): string {
    const find = (directory: VirtualDirectory, names: 'live' | 'durable', above: string): string => {
      for (const [name, node] of directory[names]) {
        if (node === file) return above + name;
        const below = node.kind === 'directory' ? find(node, names, `${above}${name}/`) : '';
        if (below !== '') return below;
      }
      return '';
    };
    const live = find(this.root, 'live', '');
    return live === '' ? find(this.root, 'durable', '') : live;
  }

  /**
   * Simulates a power loss. It persists each unsynced name change for which `keep` returns true, and those
   * that it depends on. It then resets every directory to its durable entries, and returns the lost changes.
   */
  crash(keep: (change: NameChange) => boolean): { kept: number; lost: NameChange[] } {
    const drawn = new Set(this.pending.filter(keep));
    // A later change to a new file or to its name has the same result with and without the creation.
    const kept = withDependencies(this.pending, drawn, ({ isNewFile }) => !isNewFile);
    for (const file of this.files()) file.links = 0;
    const survivors = new Set(kept);
    const lost = this.pending.filter((change) => !survivors.has(change));
    this.harden(kept);
    this.pending = [];
    this.found.clear();
    const reload = (directory: VirtualDirectory): void => {
      directory.live = new Map(directory.durable);
      for (const node of directory.live.values()) {
        if (node.kind === 'directory') reload(node);
        else node.links++;
      }
    };
    reload(this.root);
    return { kept: kept.length, lost };
  }

  /** Copies the tree. `copyNode` must come from `nodeCopier`. */
  clone(copyNode: CopyNode): Namespace {
    const copy = new Namespace();
    copy.root = copyNode(this.root) as VirtualDirectory;
    copy.changeCount = this.changeCount;
    copy.deferred = new Set(this.deferred);
    copy.pending = this.pending.map((change) => copyChange(change, copyNode));
    return copy;
  }
}

export type CopyNode = (node: Node) => Node;

/** Returns a function that deep-copies nodes. A node with several names is copied only once. */
export function nodeCopier(): CopyNode {
  const copies = new Map<Node, Node>();
  const copyNode = (node: Node): Node => {
    const known = copies.get(node);
    if (known !== undefined) return known;
    const copy = node.kind === 'file' ? node.clone() : new VirtualDirectory();
    copies.set(node, copy);
    if (node.kind === 'directory' && copy.kind === 'directory') {
      for (const [name, child] of node.live) copy.live.set(name, copyNode(child));
      for (const [name, child] of node.durable) copy.durable.set(name, copyNode(child));
    }
    return copy;
  };
  return copyNode;
}

export function copyChange(change: NameChange, copyNode: CopyNode): NameChange {
  const { removeFrom, addTo } = change;
  return {
    ...change,
    removeFrom: removeFrom === null ? null : (copyNode(removeFrom) as VirtualDirectory),
    addTo: addTo === null ? null : (copyNode(addTo) as VirtualDirectory),
    node: copyNode(change.node),
  };
}

function lastPart(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}
