/** The v2 store's tree: nodes by path, and their expiry order. */
import { assert } from '../../base/assert.ts';
import { type ByteString, compareStrings, emptyByteString } from '../../base/bytes.ts';
import { SortedMap } from '../../base/sorted_map.ts';
import { type NodeView, viewTree } from './event.ts';
import { jsonLength, nsPerSecond } from './json.ts';

/** 2000-01-01. etcd treats an earlier expiry, which results from TTL overflow, as no expiry. */
const expireNsMin = 946_684_800_000_000_000n;

export interface NewNode {
  readonly path: ByteString;
  readonly dir: boolean;
  readonly value: ByteString;
  readonly expireNs: bigint | null;
  /** Whether to replace an existing file at the path. */
  readonly replace: boolean;
}

/**
 * The reason why a node cannot be created: an ancestor is a file, the path exists, or the path is a
 * directory, which is never replaced.
 */
type CreateFailure =
  | { readonly kind: 'notDirectory'; readonly at: ByteString }
  | { readonly kind: 'taken' }
  | { readonly kind: 'isDirectory' };

/** The tree with its change index and expiry queue. All paths must be normalized with `cleanPath`. */
export class Keyspace {
  private readonly tree: Tree;
  private index = 0;
  /** The expiry queue. It is built lazily from the tree, and null until it is first needed. */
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

  find(path: ByteString): TreeNode | LookupFailure {
    return this.tree.find(path);
  }

  /** Approximate size of the tree in a snapshot. */
  get bytes(): number {
    return this.tree.bytes;
  }

  /** Upper bound on how much a write increases `bytes`, including new parent directories. */
  bytesToWrite(path: ByteString, value: ByteString): number {
    const found = this.find(path);
    if (!isLookupFailure(found) && !isDirectory(found))
      return Math.max(0, jsonLength(value) - jsonLength(found.value));
    const firstNew = isLookupFailure(found) ? found.at : path;
    let pathBytes = jsonLength(firstNew);
    let bytes = nodeBytes({ path: firstNew, value });
    for (const name of pathParts(path).slice(pathParts(firstNew).length)) {
      pathBytes += 1 + jsonLength(name);
      bytes += emptyNodeBytes + pathBytes;
    }
    return bytes;
  }

  /** Replaces all nodes, as with those of a snapshot. */
  reset(root: DirectoryNode, index: number): void {
    this.tree.reset(root);
    this.index = index;
    this.known = null;
  }

  /** Creates a node and any missing parents at the next index. */
  make({ path, dir, value, expireNs, replace }: NewNode): TreeNode | CreateFailure {
    const next = this.index + 1;
    const slash = path.lastIndexOf('/');
    const directory = this.tree.makeDirectories(cleanPath(path.slice(0, slash) as ByteString), next);
    if (isLookupFailure(directory)) return { kind: 'notDirectory', at: directory.at };
    const existing = directory.children.get(path.slice(slash + 1) as ByteString);
    if (existing !== undefined) {
      if (!replace) return { kind: 'taken' };
      if (isDirectory(existing)) return { kind: 'isDirectory' };
      this.forget(existing);
    }
    const until = expireNs !== null && expireNs < expireNsMin ? null : expireNs;
    const node = dir ? makeDirectory(path, next, until) : makeFile(path, value, next, until);
    this.tree.put(node);
    this.expiries().add(node);
    this.index = next;
    return node;
  }

  /** Updates an existing node at the next index. For a directory, only the expiry changes. */
  change(path: ByteString, value: ByteString, expireNs: bigint | null): TreeNode {
    this.index++;
    const node = this.tree.find(path);
    assert(!isLookupFailure(node), 'the node to change must exist');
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

  /** Removes a node and its descendants at the next index. */
  remove(node: TreeNode): void {
    this.index++;
    this.tree.remove(node.path);
    for (const gone of postOrderNodes(node)) this.forget(gone);
  }

  private forget(node: TreeNode): void {
    this.expiries().remove(node);
    this.tree.bytes -= nodeBytes(node);
  }

  /** The next node to expire, or null if none expires by `cutoffNs`. */
  expired(cutoffNs: bigint): TreeNode | null {
    const path = this.expiries().first();
    if (path === null) return null;
    const node = this.tree.find(path);
    assert(
      !isLookupFailure(node) && node.expireNs !== null,
      'a node in the expiry queue must be in the tree',
    );
    return node.expireNs > cutoffNs ? null : node;
  }

  private expiries(): Expiries {
    if (this.known !== null) return this.known;
    const found = new Expiries();
    for (const node of postOrderNodes(this.tree.root)) found.add(node);
    this.known = found;
    return found;
  }
}

/** The reason why a path lookup failed: a name is missing, or an ancestor is a file. */
interface LookupFailure {
  readonly kind: 'missing' | 'notDirectory';
  readonly at: ByteString;
}

export function isLookupFailure(found: TreeNode | LookupFailure): found is LookupFailure {
  return 'kind' in found;
}

/** Approximate size of a node in a snapshot, excluding its path and value. */
const emptyNodeBytes = 120;

function nodeBytes({ path, value }: Pick<TreeNode, 'path' | 'value'>): number {
  return emptyNodeBytes + jsonLength(path) + jsonLength(value);
}

/** The nodes by path. All paths must be normalized with `cleanPath`. */
class Tree {
  /** Approximate snapshot size of all nodes. */
  bytes = 0;
  private top: DirectoryNode;

  constructor(namespaces: readonly ByteString[]) {
    this.top = makeDirectory(rootPath, 0, null);
    for (const path of namespaces) {
      const name = pathParts(path)[0];
      assert(name !== undefined && pathParts(path).length === 1, 'a namespace must be a child of the root');
      this.top.children.set(name, makeDirectory(path, 0, null));
    }
    this.reset(this.top);
  }

  get root(): DirectoryNode {
    return this.top;
  }

  reset(root: DirectoryNode): void {
    this.top = root;
    this.bytes = postOrderNodes(root).reduce((sum, node) => sum + nodeBytes(node), 0);
  }

  find(path: ByteString): TreeNode | LookupFailure {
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
   * Returns a directory, creating it and missing parents at `index`. If a file is in the way,
   * returns a failure and creates nothing.
   */
  makeDirectories(path: ByteString, index: number): DirectoryNode | LookupFailure {
    let node = this.top;
    for (const name of pathParts(path)) {
      const child = node.children.get(name);
      if (child !== undefined && !isDirectory(child)) return { kind: 'notDirectory', at: child.path };
      const next = child ?? makeDirectory(childPath(node.path, name), index, null);
      if (child === undefined) this.put(next, node);
      node = next;
    }
    return node;
  }

  /** Inserts a new node. Its parent directory must exist. */
  put(node: TreeNode, parent = this.parentOf(node.path)): void {
    this.bytes += nodeBytes(node);
    parent.children.set(lastName(node.path), node);
  }

  remove(path: ByteString): void {
    const removed = this.parentOf(path).children.delete(lastName(path));
    assert(removed, 'the node to remove must exist');
  }

  private parentOf(path: ByteString): DirectoryNode {
    let node = this.top;
    for (const name of pathParts(path).slice(0, -1)) {
      const child = node.children.get(name);
      assert(child !== undefined && isDirectory(child), 'the parent directory must exist');
      node = child;
    }
    return node;
  }
}

function lastName(path: ByteString): ByteString {
  return path.slice(path.lastIndexOf('/') + 1) as ByteString;
}

export interface TreeNode {
  readonly path: ByteString;
  readonly createdIndex: number;
  modifiedIndex: number;
  /** When the node expires, in nanoseconds since 1970. Null means never. */
  expireNs: bigint | null;
  /** Empty for a directory. */
  value: ByteString;
  /** Null for a file. Unordered: see `sortedChildren`. */
  readonly children: Map<ByteString, TreeNode> | null;
}

export type DirectoryNode = TreeNode & { readonly children: Map<ByteString, TreeNode> };

export function isDirectory(node: TreeNode): node is DirectoryNode {
  return node.children !== null;
}

function makeFile(path: ByteString, value: ByteString, index: number, expireNs: bigint | null): TreeNode {
  return { path, createdIndex: index, modifiedIndex: index, expireNs, value, children: null };
}

export function makeDirectory(path: ByteString, index: number, expireNs: bigint | null): DirectoryNode {
  const children = new Map<ByteString, TreeNode>();
  return { path, createdIndex: index, modifiedIndex: index, expireNs, value: emptyByteString, children };
}

/** Children sorted by name. etcd iterates a Go map in random order; detcd sorts for determinism. */
export function sortedChildren(node: DirectoryNode): readonly (readonly [ByteString, TreeNode])[] {
  return [...node.children].sort((a, b) => compareStrings(a[0], b[0]));
}

const durationMax = (1n << 63n) - 1n;
const durationMin = -(1n << 63n);

/**
 * Remaining seconds, rounded up. Zero or negative once expired. Clamped to the range of a Go duration (2^63
 * ns).
 */
function ttlSeconds(expireNs: bigint, nowNs: bigint): number {
  const left = expireNs - nowNs;
  const duration = left > durationMax ? durationMax : left < durationMin ? durationMin : left;
  const begun = duration % nsPerSecond > 0n ? 1n : 0n;
  return Number(duration / nsPerSecond + begun);
}

/** A view of the node without its children. */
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

/** A view of the node with its children, or all descendants if `recursive`. Hidden nodes are omitted. */
export function listNode(whole: TreeNode, recursive: boolean, nowNs: bigint): NodeView {
  const below = (node: TreeNode): readonly TreeNode[] => {
    if (!isDirectory(node) || (node !== whole && !recursive)) return [];
    const shown = sortedChildren(node).filter(([name]) => !isHiddenName(name));
    return shown.map(([, child]) => child);
  };
  return viewTree(whole, (node) => viewNode(node, nowNs), below);
}

/** The subtree in post-order, with siblings sorted by name. The node itself comes last. */
export function postOrderNodes(whole: TreeNode): readonly TreeNode[] {
  const found: TreeNode[] = [];
  const open = [whole];
  // Collect the nodes in pre-order, last child first. Reversing that gives post-order.
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    found.push(node);
    if (isDirectory(node)) for (const [, child] of sortedChildren(node)) open.push(child);
  }
  return found.reverse();
}

/**
 * Added to expiry times in `sortKey`. It makes every RFC 3339 time positive, so that the zero-padded digits
 * sort chronologically.
 */
const offsetNs = 100_000_000_000_000_000_000n;
const digits = 22;

/**
 * The nodes with a TTL, earliest expiry first. Ties are ordered by path. In etcd, the order of ties depends
 * on its heap's history and may differ between members.
 */
class Expiries {
  private readonly paths = new SortedMap<string, ByteString>();

  get size(): number {
    return this.paths.size;
  }

  /** Ignores nodes without an expiry. */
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

/** Normalizes to an absolute path: collapses slashes, drops `.` and resolves `..`, stopping at the root. */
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

/** Names that start with `_` are hidden from listings and watches of their ancestors. */
function isHiddenName(name: ByteString): boolean {
  return name.startsWith('_');
}

/** Whether one of the names that lead from `ancestor` down to `path` is hidden. */
export function isHiddenBelow(ancestor: ByteString, path: ByteString): boolean {
  if (ancestor.length > path.length) return false;
  const rest = path.slice(ancestor.length) as ByteString;
  return cleanPath(rest).includes('/_');
}
