/**
 * The tree of the v2 store: nodes by their paths, and which of them expire next.
 *
 * A store and its clone share their nodes until one of them changes some. So nodes have owners: a tree changes only nodes that it made
 * itself and copies others first, from the root down to the change. To clone a store is to share its root and to give both sides a new owner.
 */
import { assert } from '../../base/assert.ts';
import { type ByteString, compareStrings, emptyByteString } from '../../base/bytes.ts';
import { SortedMap } from '../../base/sorted_map.ts';
import { type NodeView, viewTree } from './event.ts';
import { jsonLength, nsPerSecond } from './json.ts';

/** 2000-01-01: what etcd makes with an earlier expiry never expires; such times come out of overflown TTLs. */
const expireNsMin = 946_684_800_000_000_000n;

export interface NewNode {
  readonly path: ByteString;
  readonly dir: boolean;
  readonly value: ByteString;
  readonly expireNs: bigint | null;
  /** A file that stands there is replaced. */
  readonly replace: boolean;
}

/** Why a node can't be made: a file stands above it, the path is taken, or taken by a directory, which is never replaced. */
type Obstacle =
  | { readonly kind: 'notDirectory'; readonly at: ByteString }
  | { readonly kind: 'taken' }
  | { readonly kind: 'isDirectory' };

/** The tree, the index that counts its changes, and what is to expire when. All paths are clean. */
export class Keyspace {
  private readonly tree: Tree;
  private index = 0;
  /** Null: to be made from the tree when it is needed. */
  private known: Expiries | null = null;

  constructor(namespaces: readonly ByteString[]) {
    this.tree = new Tree(namespaces);
  }

  get currentIndex(): number {
    return this.index;
  }

  get root(): DirectoryNode {
    return this.tree.root;
  }

  get hasExpiring(): boolean {
    return this.expiries().size > 0;
  }

  find(path: ByteString): TreeNode | DeadEnd {
    return this.tree.find(path);
  }

  /** About what the tree takes in a snapshot. */
  get bytes(): number {
    return this.tree.bytes;
  }

  /** What a write may add to that, with the directories that it makes. */
  bytesToWrite(path: ByteString, value: ByteString): number {
    const found = this.find(path);
    if (!isDeadEnd(found) && !isDirectory(found))
      return Math.max(0, jsonLength(value) - jsonLength(found.value));
    const firstNew = isDeadEnd(found) ? found.at : path;
    let pathBytes = jsonLength(firstNew);
    let bytes = nodeBytes({ path: firstNew, value });
    for (const name of pathParts(path).slice(pathParts(firstNew).length)) {
      pathBytes += 1 + jsonLength(name);
      bytes += emptyNodeBytes + pathBytes;
    }
    return bytes;
  }

  /** Takes on a tree whose nodes are never changed. */
  reset(root: DirectoryNode, index: number): void {
    this.tree.reset(root);
    this.index = index;
    this.known = null;
  }

  /** Makes this one a copy of the other; nodes are shared until one side changes them. */
  copyFrom(other: Keyspace): void {
    this.reset(other.tree.share(), other.index);
  }

  /** Puts a new node, and the directories above it, into the tree under the next index. */
  make({ path, dir, value, expireNs, replace }: NewNode): TreeNode | Obstacle {
    const next = this.index + 1;
    const slash = path.lastIndexOf('/');
    const directory = this.tree.makeDirectories(cleanPath(path.slice(0, slash) as ByteString), next);
    if (isDeadEnd(directory)) return { kind: 'notDirectory', at: directory.at };
    const standing = directory.children.get(path.slice(slash + 1) as ByteString);
    if (standing !== undefined) {
      if (!replace) return { kind: 'taken' };
      if (isDirectory(standing)) return { kind: 'isDirectory' };
      this.forget(standing);
    }
    const until = expireNs !== null && expireNs < expireNsMin ? null : expireNs;
    const node = this.tree.put((owner) =>
      dir ? makeDirectory(owner, path, next, until) : makeFile(owner, path, value, next, until),
    );
    this.expiries().add(node);
    this.index = next;
    return node;
  }

  /** Changes an existing node under the next index. A directory keeps its own index: only its expiry changes. */
  change(path: ByteString, value: ByteString, expireNs: bigint | null): TreeNode {
    this.index++;
    const node = this.tree.change(path);
    this.expiries().remove(node);
    node.expireNs = expireNs;
    this.expiries().add(node);
    if (!isDirectory(node)) {
      this.tree.bytes += jsonLength(value) - jsonLength(node.value);
      node.value = value;
      node.modifiedIndex = this.index;
    }
    return node;
  }

  /** Takes a node out of the tree, with all below it, under the next index. */
  remove(node: TreeNode): void {
    this.index++;
    this.tree.remove(node.path);
    for (const gone of nodesUpTo(node)) this.forget(gone);
  }

  private forget(node: TreeNode): void {
    this.expiries().remove(node);
    this.tree.bytes -= nodeBytes(node);
  }

  /** The first node to expire, if it does so at `cutoffNs` or before; else null. */
  expired(cutoffNs: bigint): TreeNode | null {
    const path = this.expiries().first();
    if (path === null) return null;
    const node = this.tree.find(path);
    assert(!isDeadEnd(node) && node.expireNs !== null, 'what is to expire is in the tree');
    return node.expireNs > cutoffNs ? null : node;
  }

  private expiries(): Expiries {
    if (this.known !== null) return this.known;
    const found = new Expiries();
    for (const node of nodesUpTo(this.tree.root)) found.add(node);
    this.known = found;
    return found;
  }
}

/** Why a path leads nowhere: a name is missing, or a file stands where a directory is needed. */
interface DeadEnd {
  readonly kind: 'missing' | 'notDirectory';
  readonly at: ByteString;
}

export function isDeadEnd(found: TreeNode | DeadEnd): found is DeadEnd {
  return 'kind' in found;
}

/** A node's fields in a snapshot, but for its path and value. */
const emptyNodeBytes = 120;

function nodeBytes({ path, value }: Pick<TreeNode, 'path' | 'value'>): number {
  return emptyNodeBytes + jsonLength(path) + jsonLength(value);
}

/** The nodes by their paths. All paths are clean. */
class Tree {
  /** Of all nodes. */
  bytes = 0;
  private owner: Owner = {};
  private top: DirectoryNode;

  constructor(namespaces: readonly ByteString[]) {
    this.top = makeDirectory(this.owner, rootPath, 0, null);
    for (const path of namespaces) {
      const name = pathParts(path)[0];
      assert(name !== undefined && pathParts(path).length === 1, 'a namespace is a child of the root');
      this.top.children.set(name, makeDirectory(this.owner, path, 0, null));
    }
    this.reset(this.top);
  }

  get root(): DirectoryNode {
    return this.top;
  }

  /** Puts another tree in this one's place; its nodes are shared, never changed. */
  reset(root: DirectoryNode): void {
    this.owner = {};
    this.top = root;
    this.bytes = nodesUpTo(root).reduce((sum, node) => sum + nodeBytes(node), 0);
  }

  /** The root, for another tree as well: from now on neither changes a node of it without a copy. */
  share(): DirectoryNode {
    this.owner = {};
    return this.top;
  }

  find(path: ByteString): TreeNode | DeadEnd {
    let node: TreeNode = this.top;
    for (const name of pathParts(path)) {
      if (!isDirectory(node)) return { kind: 'notDirectory', at: node.path };
      const child: TreeNode | undefined = node.children.get(name);
      if (child === undefined) return { kind: 'missing', at: childPath(node.path, name) };
      node = child;
    }
    return node;
  }

  /**
   * The directory, to be changed; it and those above it are made with `index` where they are missing. A file on the way is a dead
   * end, and nothing was made then.
   */
  makeDirectories(path: ByteString, index: number): DirectoryNode | DeadEnd {
    let node = this.ownTop();
    for (const name of pathParts(path)) {
      const child = node.children.get(name);
      if (child !== undefined && !isDirectory(child)) return { kind: 'notDirectory', at: child.path };
      const next =
        child === undefined
          ? makeDirectory(this.owner, childPath(node.path, name), index, null)
          : this.owned(child);
      if (child === undefined) this.bytes += nodeBytes(next);
      if (next !== child) node.children.set(name, next);
      node = next;
    }
    return node;
  }

  /** Puts a new node under its path; its directory must exist. */
  put(make: (owner: Owner) => TreeNode): TreeNode {
    const node = make(this.owner);
    this.bytes += nodeBytes(node);
    this.parentOf(node.path).children.set(lastName(node.path), node);
    return node;
  }

  /** The node that stands at this path, as one that may be changed. */
  change(path: ByteString): TreeNode {
    if (path === rootPath) return this.ownTop();
    const parent = this.parentOf(path);
    const name = lastName(path);
    const node = parent.children.get(name);
    assert(node !== undefined, 'a node that is changed exists');
    const own = this.owned(node);
    if (own !== node) parent.children.set(name, own);
    return own;
  }

  remove(path: ByteString): void {
    const removed = this.parentOf(path).children.delete(lastName(path));
    assert(removed, 'a node that is removed exists');
  }

  private parentOf(path: ByteString): DirectoryNode {
    let node = this.ownTop();
    for (const name of pathParts(path).slice(0, -1)) {
      const child = node.children.get(name);
      assert(child !== undefined && isDirectory(child), 'the directory of a node exists');
      const own = this.owned(child);
      if (own !== child) node.children.set(name, own);
      node = own;
    }
    return node;
  }

  private ownTop(): DirectoryNode {
    this.top = this.owned(this.top);
    return this.top;
  }

  private owned<Node extends TreeNode>(node: Node): Node {
    if (node.owner === this.owner) return node;
    return { ...node, owner: this.owner, children: node.children === null ? null : new Map(node.children) };
  }
}

function lastName(path: ByteString): ByteString {
  return path.slice(path.lastIndexOf('/') + 1) as ByteString;
}

/** The tree that made a node may change it; others copy the node first. */
export type Owner = object;

export interface TreeNode {
  readonly owner: Owner;
  readonly path: ByteString;
  readonly createdIndex: number;
  modifiedIndex: number;
  /** Nanoseconds since 1970; null: never. */
  expireNs: bigint | null;
  /** Empty for a directory. */
  value: ByteString;
  /** Null for a file. Their order means nothing: see `sortedChildren`. */
  readonly children: Map<ByteString, TreeNode> | null;
}

export type DirectoryNode = TreeNode & { readonly children: Map<ByteString, TreeNode> };

export function isDirectory(node: TreeNode): node is DirectoryNode {
  return node.children !== null;
}

function makeFile(
  owner: Owner,
  path: ByteString,
  value: ByteString,
  index: number,
  expireNs: bigint | null,
): TreeNode {
  return { owner, path, createdIndex: index, modifiedIndex: index, expireNs, value, children: null };
}

export function makeDirectory(
  owner: Owner,
  path: ByteString,
  index: number,
  expireNs: bigint | null,
): DirectoryNode {
  const children = new Map<ByteString, TreeNode>();
  return {
    owner,
    path,
    createdIndex: index,
    modifiedIndex: index,
    expireNs,
    value: emptyByteString,
    children,
  };
}

/** etcd walks a Go map, in no order; here the order of the names is the one that shows. */
export function sortedChildren(node: DirectoryNode): readonly (readonly [ByteString, TreeNode])[] {
  return [...node.children].sort((a, b) => compareStrings(a[0], b[0]));
}

const durationMax = (1n << 63n) - 1n;
const durationMin = -(1n << 63n);

/** Seconds left, a begun second counts whole; past due it goes below 0, cut towards 0. Go's durations end at 2^63 ns. */
function ttlSeconds(expireNs: bigint, nowNs: bigint): number {
  const left = expireNs - nowNs;
  const duration = left > durationMax ? durationMax : left < durationMin ? durationMin : left;
  const begun = duration % nsPerSecond > 0n ? 1n : 0n;
  return Number(duration / nsPerSecond + begun);
}

/** The node as of now; of a directory no more than that it is one. */
export function viewNode(node: TreeNode, nowNs: bigint): NodeView {
  const dir = isDirectory(node);
  return {
    key: node.path,
    value: dir ? null : node.value,
    dir,
    expirationNs: node.expireNs,
    ttlSeconds: node.expireNs === null ? 0 : ttlSeconds(node.expireNs, nowNs),
    nodes: [],
    modifiedIndex: node.modifiedIndex,
    createdIndex: node.createdIndex,
  };
}

/** The node with what it holds, hidden nodes left out: its children, or, if `recursive`, all below. */
export function listNode(whole: TreeNode, recursive: boolean, nowNs: bigint): NodeView {
  const below = (node: TreeNode): readonly TreeNode[] => {
    if (!isDirectory(node) || (node !== whole && !recursive)) return [];
    const shown = sortedChildren(node).filter(([name]) => !isHiddenName(name));
    return shown.map(([, child]) => child);
  };
  return viewTree(whole, (node) => viewNode(node, nowNs), below);
}

/** All nodes below a node, names in order, each directory after what it holds; the node itself comes last. */
export function nodesUpTo(whole: TreeNode): readonly TreeNode[] {
  const found: TreeNode[] = [];
  const open = [whole];
  // From the end to the beginning: each directory before what it holds, of which the last comes first.
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    found.push(node);
    if (isDirectory(node)) for (const [, child] of sortedChildren(node)) open.push(child);
  }
  return found.reverse();
}

/** Makes every time that RFC 3339 can name positive, so that the digits sort as the times do. */
const offsetNs = 100_000_000_000_000_000_000n;
const digits = 22;

/**
 * Nodes that expire, the earliest first. etcd leaves the order of equal times to its heap's history, which members needn't share;
 * here the path decides.
 */
class Expiries {
  private readonly paths = new SortedMap<string, ByteString>();

  get size(): number {
    return this.paths.size;
  }

  /** Nodes without an expiry are passed over. */
  add(node: TreeNode): void {
    if (node.expireNs !== null) this.paths.set(sortKey(node.expireNs, node.path), node.path);
  }

  remove(node: TreeNode): void {
    if (node.expireNs !== null) this.paths.delete(sortKey(node.expireNs, node.path));
  }

  /** The path of the next node to expire; null if there is none. */
  first(): ByteString | null {
    let found: ByteString | null = null;
    this.paths.visit('', undefined, (path) => {
      found = path;
      return false;
    });
    return found;
  }
}

function sortKey(expireNs: bigint, path: ByteString): string {
  return `${`${expireNs + offsetNs}`.padStart(digits, '0')}${path}`;
}

export const rootPath = '/' as ByteString;

/** The shortest absolute path that means the same: one slash between parts, no `.`, and `..` resolved (it stops at the root). */
export function cleanPath(path: ByteString): ByteString {
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  }
  return `/${parts.join('/')}` as ByteString;
}

/** The parts of a clean path; none for the root. */
export function pathParts(path: ByteString): readonly ByteString[] {
  return path === rootPath ? [] : (path.slice(1).split('/') as ByteString[]);
}

export function childPath(parent: ByteString, name: ByteString): ByteString {
  return (parent === rootPath ? `/${name}` : `${parent}/${name}`) as ByteString;
}

/** The clean path itself and every directory above it, from the root down. */
export function pathsDownTo(path: ByteString): readonly ByteString[] {
  const paths = [rootPath];
  let here = rootPath;
  for (const part of pathParts(path)) paths.push((here = childPath(here, part)));
  return paths;
}

/** Names that start with `_` are hidden: lists and watches of a directory above pass them over. */
function isHiddenName(name: ByteString): boolean {
  return name.startsWith('_');
}

/** Whether one of the names that lead from `ancestor` down to `path` is hidden. */
export function isHiddenBelow(ancestor: ByteString, path: ByteString): boolean {
  if (ancestor.length > path.length) return false;
  const rest = path.slice(ancestor.length) as ByteString;
  return cleanPath(rest).includes('/_');
}
