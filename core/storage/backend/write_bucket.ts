/**
 * A bucket in a write transaction, and how its tree is written on commit.
 *
 * Pages in use are never overwritten, because a reader or crash recovery may need them. A modified leaf goes
 * to a new page, and so does every branch above it. Here a leaf holds five keys, and "u" is put:
 *
 *     before    page 8     branch  a -> 4    e -> 2    m -> 3
 *               page 3     leaf    m o q s t
 *     after     page 10    leaf    m o
 *               page 11    leaf    q s t u
 *               page 12    branch  a -> 4    e -> 2    m -> 10    q -> 11
 *
 * The leaf overflowed and was split, keeping about half a page on the left (`fillPercent`). Both trees share
 * pages 2 and 4. Pages 3 and 8 are freed once the previous state is no longer needed.
 *
 * Before splitting, a leaf that deletions made too small is merged with a sibling. The rules match bbolt's,
 * so that file sizes do too.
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

/**
 * A bucket is stored inline in its parent if its size is at most a page divided by this number, as in bbolt.
 */
const inlinePart = 4;

/** bbolt's default fill factor for split pages. Half leaves room for inserts in any order. */
const defaultFillPercent = 0.5;

/** etcd's fill factor for buckets whose keys only increase. */
export const sequentialFillPercent = 0.9;

/**
 * A bucket in a write transaction. Modified nodes are copied into memory, where the transaction also reads
 * them.
 */
export class WriteBucket implements BucketReader {
  /** The fill factor for split pages, from 0.1 to 1. It is not persisted, so each transaction must set it. */
  fillPercent = defaultFillPercent;
  private readonly pages: NodeSource;
  /** The root node at the start of the transaction. */
  private readonly base: NodeView;
  /** The page of `base`, or 0 if the bucket is inline or new. */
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

  /** Inserts or replaces a key. The value is not copied, so the caller must not modify it afterwards. */
  put(key: ByteString, value: Uint8Array): void {
    assert(key.length > 0, 'a key must not be empty');
    const leaf = this.writableLeaf(key);
    const at = leaf.lowerBound(key);
    if (at < leaf.count && leaf.isBucket(at) && leaf.key(at) === key)
      throw new AssertionError(`the key ${key} holds a nested bucket, not a value`);
    leaf.put(key, value, false);
  }

  /** Deletes a key. Returns whether it existed. */
  delete(key: ByteString): boolean {
    const found = find(this.root, this.pages, key);
    if (found === undefined) return false;
    if (found.leaf.isBucket(found.index))
      throw new AssertionError(`the key ${key} holds a nested bucket, not a value`);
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

  /** Creates a nested bucket. The name must not exist yet. */
  createBucket(name: ByteString): WriteBucket {
    assert(find(this.root, this.pages, name) === undefined, `${name} exists`);
    const bucket = WriteBucket.empty(this.pages);
    this.opened.set(name, bucket);
    // Add the bucket to its parent now, so that it exists even if it stays empty.
    this.writableLeaf(name).put(name, bucket.inlineValue(), true);
    return bucket;
  }

  /**
   * Writes the bucket's modified nodes to new pages (bbolt calls this spilling). Returns the bucket's new
   * value for its parent, or null if nothing changed.
   */
  spill(context: SpillContext): Uint8Array | null {
    this.spillOpened(context);
    if (this.node === null) return null;
    this.node = rebalance(this.node, context);
    if (this.fitsInline()) {
      context.discard(this.node);
      return this.inlineValue();
    }
    const root = spillTree(this.node, this.fillPercent, context);
    return encodeBucketHeader({ root, sequence: this.sequenceNumber }, null);
  }

  /** Like `spill`, for the root bucket, which is never inline. Returns its root page. */
  spillRoot(context: SpillContext): number {
    this.spillOpened(context);
    this.node = rebalance(this.writableRoot(), context);
    return spillTree(this.node, this.fillPercent, context);
  }

  private spillOpened(context: SpillContext): void {
    for (const name of sortFew([...this.opened.keys()], compareStrings)) {
      const value = this.opened.get(name)?.spill(context) ?? null;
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

// --- rebalancing

/** The transaction services that rebalancing needs. */
interface RebalanceContext {
  readonly pages: NodeSource;
  /** Frees the node's page, if it has one. */
  discard(node: TreeNode): void;
}

/**
 * Rebalances a tree and returns its root. A root with one child is replaced by that child, and one with none
 * by an empty leaf.
 */
function rebalance(root: TreeNode, context: RebalanceContext): TreeNode {
  rebalanceChildren(root, context);
  let top = root;
  while (!top.leaf && top.count < 2) {
    const next = top.count === 0 ? new TreeNode(true, 0) : top.writableChild(0, context.pages);
    context.discard(top);
    top = next;
  }
  return top;
}

/**
 * Merges nodes that became too small with a neighbour, bottom up. Nodes that are then too large are split
 * when written.
 */
function rebalanceChildren(node: TreeNode, context: RebalanceContext): void {
  if (node.leaf) return;
  for (const child of node.nodes) if (child !== null) rebalanceChildren(child, context);
  for (let index = 0; index < node.count;) {
    const child = node.nodes[index];
    const settled =
      child === null || child === undefined || !child.shrunk || !isTooSmall(child, context.pages.pageBytes);
    // A merge or removal moves the later children one position to the left, so advance only if neither
    // happened.
    if (settled || !mergeAt(node, index, context)) index++;
  }
}

/**
 * Whether a node should be merged with a sibling. By bbolt's rule, that is when it fills at most a quarter of
 * a page or has no more than the minimum number of keys.
 */
function isTooSmall(node: TreeNode, pageBytes: number): boolean {
  return node.count <= (node.leaf ? leafKeysMin : branchKeysMin) || node.size() <= Math.floor(pageBytes / 4);
}

/**
 * Merges the child at `index` with a sibling, or removes it if it is empty. Returns whether the parent lost
 * an element.
 */
function mergeAt(parent: TreeNode, index: number, context: RebalanceContext): boolean {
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

/** The transaction services that writing a tree needs. */
export interface SpillContext extends RebalanceContext {
  /** Allocates `count` consecutive pages and returns the first page number. */
  allocate(count: number): number;
  /** Writes the node to `span` pages starting at `pageId`. The node is immutable afterwards. */
  write(pageId: number, span: number, node: TreeNode): void;
}

/** Writes a tree and returns its root page. If the root is split, new branch levels are added above it. */
function spillTree(root: TreeNode, fillPercent: number, context: SpillContext): number {
  let written = spillNode(root, fillPercent, context);
  while (written.length > 1) {
    const branch = new TreeNode(false, 0);
    branch.replaceChildren(0, 0, written);
    written = spillNode(branch, fillPercent, context);
  }
  return assertDefined(written[0], 'a root page').pageId;
}

/**
 * Writes a node's modified children and then the node to new pages. Older states may still need the old
 * pages.
 */
function spillNode(node: TreeNode, fillPercent: number, context: SpillContext): WrittenNode[] {
  if (!node.leaf) spillChildren(node, fillPercent, context);
  assert(
    node.nodes.every((child) => child === null),
    'a branch must be written after its modified children',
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

function spillChildren(node: TreeNode, fillPercent: number, context: SpillContext): void {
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
  /** The size of these elements, including a page header. */
  readonly bytes: number;
}

/** Both sides of a split keep at least this many keys, regardless of size. */
const keysPerPageMin = 2;

/**
 * Splits an oversized node into parts of about `fillPercent` of a page, by bbolt's rule. A part with a few
 * large elements may still span several pages.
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
