/**
 * A bucket that a transaction changes, and how its tree is written when the transaction commits.
 *
 * Pages are never overwritten, because a reader or a crash may need them as they are. So a changed leaf goes to a new page, and
 * so does every branch above it. Here leaves have room for five keys, and "u" is put:
 *
 *     before    page 8     branch  a -> 4    e -> 2    m -> 3
 *               page 3     leaf    m o q s t
 *     after     page 10    leaf    m o
 *               page 11    leaf    q s t u
 *               page 12    branch  a -> 4    e -> 2    m -> 10    q -> 11
 *
 * The leaf was too large and was split: about half a page stays on the left (`fillPercent`), the rest goes on. Pages 2 and 4
 * are part of both trees. Pages 3 and 8 are given up: they become free when nobody needs the state before.
 *
 * A leaf that has lost keys and became too small is merged with a neighbour before that. The rules are bbolt's, so that files
 * are as large as its own.
 */
import { assert, assertDefined, AssertionError } from '../../base/assert.ts';
import { type ByteString, compareStrings, emptyByteString, sortFew } from '../../base/bytes.ts';
import { pageHeaderBytes, sealBytes } from './page.ts';
import {
  branchKeysMin,
  type BucketReader,
  bucketRoot,
  childIndex,
  Cursor,
  decodeBucketHeader,
  encodeBucketHeader,
  find,
  leafKeysMin,
  type NodeSource,
  type NodeView,
  TreeNode,
  type WrittenNode,
} from './tree.ts';

/** bbolt keeps a bucket in its parent's leaf while it takes up to this part of a page. */
const inlinePart = 4;

/** How full bbolt makes the pages it splits, unless told otherwise: half, so that keys in any order find room. */
const defaultFillPercent = 0.5;

/** What etcd asks for where keys only ascend: no key will come in between. */
export const sequentialFillPercent = 0.9;

/** A bucket within a write transaction: pages are taken into memory where they are changed, and the transaction reads them there. */
export class WriteBucket implements BucketReader {
  /** How full pages get that are split, 0.1 to 1. It is not stored: each transaction sets it anew. */
  fillPercent = defaultFillPercent;
  private readonly pages: NodeSource;
  /** The root as it was found. */
  private readonly base: NodeView;
  /** Page of `base`; 0: it is inline or new. */
  private readonly basePage: number;
  private sequenceNumber: number;
  private node: TreeNode | null = null;
  private readonly opened = new Map<ByteString, WriteBucket>();

  constructor(pages: NodeSource, base: NodeView, basePage: number, sequence: number) {
    this.pages = pages;
    this.base = base;
    this.basePage = basePage;
    this.sequenceNumber = sequence;
  }

  static empty(pages: NodeSource): WriteBucket {
    const bucket = new WriteBucket(pages, new TreeNode(true, 0), 0, 0);
    bucket.writableRoot();
    return bucket;
  }

  get sequence(): number {
    return this.sequenceNumber;
  }

  setSequence(sequence: number): void {
    this.writableRoot();
    this.sequenceNumber = sequence;
  }

  private get root(): NodeView {
    return this.node ?? this.base;
  }

  private writableRoot(): TreeNode {
    this.node ??= this.basePage === 0 ? TreeNode.from(this.base, 0) : this.pages.take(this.basePage);
    return this.node;
  }

  private writableLeaf(key: ByteString): TreeNode {
    let node = this.writableRoot();
    while (!node.leaf) node = node.writableChild(childIndex(node, key), this.pages);
    return node;
  }

  get(key: ByteString): Uint8Array | undefined {
    const found = find(this.root, this.pages, key);
    return found === undefined || found.leaf.isBucket(found.index)
      ? undefined
      : found.leaf.value(found.index);
  }

  cursor(): Cursor {
    return new Cursor(this.root, this.pages);
  }

  /** Neither the key nor the value may be changed afterwards. */
  put(key: ByteString, value: Uint8Array): void {
    assert(key.length > 0, 'a key has at least one byte');
    const leaf = this.writableLeaf(key);
    const at = leaf.lowerBound(key);
    if (at < leaf.count && leaf.isBucket(at) && leaf.key(at) === key)
      throw new AssertionError(`${key} is a bucket`);
    leaf.put(key, value, false);
  }

  /** Returns whether the key was there. */
  delete(key: ByteString): boolean {
    const found = find(this.root, this.pages, key);
    if (found === undefined) return false;
    if (found.leaf.isBucket(found.index)) throw new AssertionError(`${key} is a bucket`);
    this.writableLeaf(key).removeAt(found.index);
    return true;
  }

  bucket(name: ByteString): WriteBucket | undefined {
    const known = this.opened.get(name);
    if (known !== undefined) return known;
    const found = find(this.root, this.pages, name);
    if (found === undefined || !found.leaf.isBucket(found.index)) return undefined;
    const value = found.leaf.value(found.index);
    const { root, sequence } = decodeBucketHeader(value, 0);
    const bucket = new WriteBucket(this.pages, bucketRoot(value, this.pages), root, sequence);
    this.opened.set(name, bucket);
    return bucket;
  }

  /** The name must not be taken. */
  createBucket(name: ByteString): WriteBucket {
    assert(find(this.root, this.pages, name) === undefined, `${name} exists`);
    const bucket = WriteBucket.empty(this.pages);
    this.opened.set(name, bucket);
    // A bucket that nothing is put into must be there all the same.
    this.writableLeaf(name).put(name, bucket.inlineValue(), true);
    return bucket;
  }

  /** Writes what has changed; returns the bucket's value in its parent, or null if nothing has. */
  settle(context: Spilling): Uint8Array | null {
    this.settleOpened(context);
    if (this.node === null) return null;
    this.node = rebalance(this.node, context);
    if (this.fitsInline()) {
      context.discard(this.node);
      return this.inlineValue();
    }
    const root = spillTree(this.node, this.fillPercent, context);
    return encodeBucketHeader({ root, sequence: this.sequenceNumber }, null);
  }

  /** The same for the bucket of buckets, which is never inline: returns its root page. */
  settleRoot(context: Spilling): number {
    this.settleOpened(context);
    this.node = rebalance(this.writableRoot(), context);
    return spillTree(this.node, this.fillPercent, context);
  }

  private settleOpened(context: Spilling): void {
    for (const name of sortFew([...this.opened.keys()], compareStrings)) {
      const value = this.opened.get(name)?.settle(context) ?? null;
      if (value !== null) this.writableLeaf(name).put(name, value, true);
    }
  }

  private fitsInline(): boolean {
    const node = this.writableRoot();
    if (!node.leaf || node.size() > this.pages.pageBytes / inlinePart) return false;
    return !node.buckets.includes(true);
  }

  private inlineValue(): Uint8Array {
    return encodeBucketHeader({ root: 0, sequence: this.sequenceNumber }, this.writableRoot());
  }
}

// --- merging what became too small

/** What rebalancing needs of its transaction. */
interface Rebalancing {
  readonly pages: NodeSource;
  /** The node's page, if it has one, is no longer needed. */
  discard(node: TreeNode): void;
}

/** Rebalances a whole tree and returns its root: a root with a single child gives way to it, one without any is an empty leaf. */
function rebalance(root: TreeNode, context: Rebalancing): TreeNode {
  rebalanceChildren(root, context);
  let top = root;
  while (!top.leaf && top.count < 2) {
    const next = top.count === 0 ? new TreeNode(true, 0) : top.writableChild(0, context.pages);
    context.discard(top);
    top = next;
  }
  return top;
}

/** Merges nodes that became too small with a neighbour, bottom up. Nodes that are then too large are split when written. */
function rebalanceChildren(node: TreeNode, context: Rebalancing): void {
  if (node.leaf) return;
  for (const child of node.nodes) if (child !== null) rebalanceChildren(child, context);
  for (let index = 0; index < node.count;) {
    const child = node.nodes[index];
    const settled =
      child === null || child === undefined || !child.shrunk || !isTooSmall(child, context.pages.pageBytes);
    // A merge moves the elements after it one to the left.
    if (settled || !mergeAt(node, index, context)) index++;
  }
}

/** bbolt's rule: a quarter of a page, or fewer keys than a page must have. */
function isTooSmall(node: TreeNode, pageBytes: number): boolean {
  return node.count <= (node.leaf ? leafKeysMin : branchKeysMin) || node.size() <= Math.floor(pageBytes / 4);
}

/** Whether an element of the parent went away. */
function mergeAt(parent: TreeNode, index: number, context: Rebalancing): boolean {
  const child = assertDefined(parent.nodes[index], 'a child to merge');
  child.shrunk = false;
  if (child.count === 0) {
    parent.removeAt(index);
    context.discard(child);
    return true;
  }
  if (parent.count < 2) return false;
  const leftIndex = index === 0 ? 0 : index - 1;
  const left = parent.writableChild(leftIndex, context.pages);
  const right = parent.writableChild(leftIndex + 1, context.pages);
  left.absorb(right);
  parent.removeAt(leftIndex + 1);
  context.discard(right);
  return true;
}

// --- writing a tree, children first

/** What writing a transaction's nodes needs of it. */
export interface Spilling extends Rebalancing {
  /** Number of the first of `count` adjacent pages. */
  allocate(count: number): number;
  /** The node takes `span` pages from this one on, and never changes again. */
  write(pageId: number, span: number, node: TreeNode): void;
}

/** Writes a tree and returns the page number of its root: a root that was split gets branches above it. */
function spillTree(root: TreeNode, fillPercent: number, context: Spilling): number {
  let written = spillNode(root, fillPercent, context);
  while (written.length > 1) {
    const branch = new TreeNode(false, 0);
    branch.replaceChildren(0, 0, written);
    written = spillNode(branch, fillPercent, context);
  }
  return assertDefined(written[0], 'a root page').pageId;
}

/** Writes the node, and the nodes under it before it, to new pages: the old ones belong to states that may still be needed. */
function spillNode(node: TreeNode, fillPercent: number, context: Spilling): WrittenNode[] {
  if (!node.leaf) spillChildren(node, fillPercent, context);
  assert(
    node.nodes.every((child) => child === null),
    'a branch is written when all that has changed under it is',
  );
  const { pageBytes } = context.pages;
  context.discard(node);
  return splitNode(node, pageBytes, fillPercent).map(({ start, end, bytes }) => {
    const span = Math.ceil((bytes + sealBytes) / pageBytes);
    const pageId = context.allocate(span);
    context.write(pageId, span, end - start === node.count ? node : node.part(start, end));
    return { firstKey: start < node.count ? node.key(start) : emptyByteString, pageId };
  });
}

function spillChildren(node: TreeNode, fillPercent: number, context: Spilling): void {
  for (let index = 0; index < node.count; index++) {
    const child = node.nodes[index];
    if (child === null || child === undefined) continue;
    const written = spillNode(child, fillPercent, context);
    node.replaceChildren(index, 1, written);
    index += written.length - 1;
  }
}

/** Elements [start, end) of a node. */
interface NodePart {
  readonly start: number;
  readonly end: number;
  /** Bytes they take with a page header. */
  readonly bytes: number;
}

/** A page that is split off keeps at least this many keys, whatever their size; so does the rest. */
const keysPerPageMin = 2;

/**
 * Cuts a node that is too large for a page into parts of about `fillPercent` of one (bbolt's rule, so that our files are as
 * large as its own). A part with few large elements may still take several pages.
 */
export function splitNode(node: TreeNode, pageBytes: number, fillPercent: number): NodePart[] {
  const fullBytes = Math.floor(pageBytes * fillPercent);
  const parts: NodePart[] = [];
  let start = 0;
  let rest = node.size();
  while (node.count - start > 2 * keysPerPageMin && rest + sealBytes >= pageBytes) {
    let bytes = pageHeaderBytes;
    let end = start;
    for (; end < node.count - keysPerPageMin; end++) {
      const next = node.elementSize(end);
      if (end - start >= keysPerPageMin && bytes + next > fullBytes) break;
      bytes += next;
    }
    parts.push({ start, end, bytes });
    start = end;
    rest -= bytes - pageHeaderBytes;
  }
  parts.push({ start, end: node.count, bytes: rest });
  return parts;
}
