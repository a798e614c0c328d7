/**
 * Integrity checks, run on every reachable page when a database file is opened.
 *
 * etcd's files store no freelist, so all unreachable pages are free. A page that is referenced twice, lies
 * outside the file or is malformed is an error.
 */
import { type ByteString, readUint32, readUint64 } from '../../base/bytes.ts';
import { treeDepthMax } from '../../limits.ts';
import {
  BackendError,
  firstDataPage,
  isIntact,
  isSealed,
  type Meta,
  PageFlag,
  pageHeaderBytes,
  readPageHeader,
  sealBytes,
} from './page.ts';
import { bucketFlag, bucketHeaderBytes, decodeBucketHeader, elementBytes, PageView } from './tree.ts';

/**
 * Checks every page reachable from `meta` with `checkPage`. Returns a map from page number to 1 (in use) or 0
 * (free). Throws BackendError for a page that is corrupt or referenced twice.
 *
 * With `exactSeparators`, each key of a branch must also equal its child's first key. A lookup tolerates a
 * lower one, but bbolt finds a node in its parent by that key when it rewrites the node.
 */
export function walkPages(meta: Meta, read: PageReader, { exactSeparators = false } = {}): Uint8Array {
  const walk = new PageWalker(meta, read, exactSeparators);
  walk.tree(meta.root, noBounds, true);
  if (meta.freelist !== null) {
    const listed = decodeFreelistPage(walk.take(meta.freelist), meta.freelist);
    // A page that is both listed as free and in use means that the freelist or the tree is corrupt.
    const twice = listed.find((id) => (walk.used[id] ?? 1) === 1);
    if (twice !== undefined) throw new BackendError('doubleUse', twice, 'a free page', 'a page in use');
  }
  return walk.used;
}

/** Numbers of the pages that are not in use, ascending. */
export function unusedPages(used: Uint8Array): number[] {
  const unused: number[] = [];
  for (const [id, use] of used.entries()) if (use === 0) unused.push(id);
  return unused;
}

/** Returns a page's bytes including overflow. Throws BackendError if the page does not exist. */
type PageReader = (pageId: number) => Uint8Array;

class PageWalker {
  /** Indexed by page number: 1 if the walk has reached the page, otherwise 0. */
  readonly used: Uint8Array;
  private readonly meta: Meta;
  private readonly read: PageReader;
  private readonly exactSeparators: boolean;

  constructor(meta: Meta, read: PageReader, exactSeparators: boolean) {
    this.exactSeparators = exactSeparators;
    this.meta = meta;
    this.read = read;
    this.used = new Uint8Array(meta.highWater);
    this.used.fill(1, 0, firstDataPage);
  }

  take(pageId: number): Uint8Array {
    const { highWater, pageBytes } = this.meta;
    if (pageId < firstDataPage || pageId >= highWater) {
      throw new BackendError(
        'corruptPage',
        pageId,
        `a page number from ${firstDataPage} to ${highWater - 1}`,
        `a reference to page ${pageId}`,
      );
    }
    const bytes = this.read(pageId);
    const end = pageId + bytes.length / pageBytes;
    if (end > highWater) {
      throw new BackendError('corruptPage', pageId, `its overflow below page ${highWater}`, `page ${end}`);
    }
    for (let id = pageId; id < end; id++) {
      if (this.used[id] === 1) throw new BackendError('doubleUse', id, 'one reference', 'a second reference');
      this.used[id] = 1;
    }
    return bytes;
  }

  tree(pageId: number, bounds: KeyBounds, top: boolean, depth = 1): void {
    if (depth > treeDepthMax)
      throw new BackendError('corruptPage', pageId, `a tree of at most ${treeDepthMax} levels`, 'more');
    const view = checkPage(this.take(pageId), pageId, bounds);
    if (this.exactSeparators && bounds.low !== undefined && view.key(0) !== bounds.low)
      throw new BackendError('corruptPage', pageId, "the parent's key as its first key", 'a higher key');
    if (view.leaf) return this.buckets(view, pageId, top);
    for (let index = 0; index < view.count; index++) {
      const high = index + 1 < view.count ? view.key(index + 1) : bounds.high;
      this.tree(view.childId(index), { low: view.key(index), high }, top, depth + 1);
    }
  }

  private buckets(leaf: PageView, pageId: number, top: boolean): void {
    for (let index = 0; index < leaf.count; index++) {
      if (!leaf.isBucket(index)) {
        if (!top) continue;
        throw new BackendError('corruptPage', pageId, 'only buckets in the root bucket', 'a plain key');
      }
      const value = leaf.value(index);
      const { root } = decodeBucketHeader(value, pageId);
      if (root !== 0) {
        this.tree(root, noBounds, false);
        continue;
      }
      const inline = checkPage(value.subarray(bucketHeaderBytes), 0, noBounds);
      const nested = Array.from({ length: inline.count }, (_, i) => inline.leaf && inline.isBucket(i));
      if (!inline.leaf || nested.includes(true)) {
        throw new BackendError('corruptPage', pageId, 'an inline bucket without buckets', 'a nested bucket');
      }
    }
  }
}

/**
 * Decodes a stored freelist. etcd's databases have one only until their first commit, whereas other bbolt
 * programs always do. `bytes` is the page including overflow. Throws BackendError.
 */
export function decodeFreelistPage(bytes: Uint8Array, pageId: number): number[] {
  const { flags, count: short } = readPageHeader(bytes);
  if (flags !== PageFlag.freelist) {
    throw new BackendError('corruptPage', pageId, 'a freelist page', `flags ${flags}`);
  }
  const start = short === countFollows ? pageHeaderBytes + 8 : pageHeaderBytes;
  const count = short === countFollows ? readUint64(bytes, pageHeaderBytes) : short;
  if (start + 8 * count > bytes.length) {
    const expected = `${start + 8 * count} bytes for a freelist of ${count} page ids`;
    throw new BackendError('corruptPage', pageId, expected, `${bytes.length} bytes`);
  }
  return Array.from({ length: count }, (_, i) => readUint64(bytes, start + 8 * i));
}

/**
 * A header count of this value means that the real count did not fit into 16 bits and is stored as the first
 * element.
 */
const countFollows = 0xffff;

// --- Checking the layout of one page

/** The keys of a page must lie in [low, high). Undefined means unbounded. */
interface KeyBounds {
  readonly low: ByteString | undefined;
  readonly high: ByteString | undefined;
}

export const noBounds: KeyBounds = { low: undefined, high: undefined };

/**
 * Validates a branch or leaf page, and its checksum (seal) if it has one. Throws BackendError.
 *
 * bbolt's layout is rigid: elements are packed in order and followed by zeros, and keys ascend within the
 * parent's bounds. This reveals most corruption. In a page without a checksum, a changed byte in a key, a
 * value or the last element's sizes can go undetected.
 *
 * `pageId` is the expected id in the header. It is 0 for an inline bucket, which has no page number or
 * checksum.
 */
export function checkPage(bytes: Uint8Array, pageId: number, bounds: KeyBounds): PageView {
  const wrong = (expected: string, found: string) => new BackendError('corruptPage', pageId, expected, found);
  if (bytes.length < pageHeaderBytes) throw wrong('a page header', `${bytes.length} bytes`);
  const sealed = pageId !== 0 && isSealed(bytes);
  const { id, flags, count } = readPageHeader(bytes);
  if (id !== pageId) throw wrong(`page number ${pageId}`, `${id}`);
  if (flags !== PageFlag.leaf && flags !== PageFlag.branch) throw wrong('a branch or leaf', `flags ${flags}`);
  const leaf = flags === PageFlag.leaf;
  if (!leaf && count === 0) throw wrong('a branch with children', 'none');
  let end = pageHeaderBytes + count * elementBytes;
  if (end > bytes.length) throw wrong(`room for ${count} elements`, `${bytes.length} bytes`);
  for (let index = 0; index < count; index++) {
    const element = pageHeaderBytes + index * elementBytes;
    const start = element + readUint32(bytes, leaf ? element + 4 : element);
    if (start !== end) throw wrong(`element ${index} at byte ${end}`, `byte ${start}`);
    if (leaf && readUint32(bytes, element) > bucketFlag) throw wrong('flags 0 or 1', `element ${index}`);
    end += readUint32(bytes, leaf ? element + 8 : element + 4) + (leaf ? readUint32(bytes, element + 12) : 0);
    if (end > bytes.length) throw wrong(`element ${index} within ${bytes.length} bytes`, `end at ${end}`);
  }
  // The rest of the page must be zero, because bbolt zeroes unused space. Non-zero bytes here reveal an
  // element count or size that was corrupted to a smaller value.
  const free = sealed ? bytes.length - sealBytes : bytes.length;
  for (let at = end; at < free; at++) {
    if (bytes[at] !== 0) throw wrong(`zeros from byte ${end}`, `${bytes[at]} at byte ${at}`);
  }
  // Check the seal last, because the checks above give more specific errors.
  if (sealed && !isIntact(bytes)) throw wrong('a matching checksum', 'a mismatch');
  const view = new PageView(bytes);
  if (count === 0 && bounds.low !== undefined) throw wrong('a leaf with keys', 'none');
  checkKeys(view, bounds, wrong);
  return view;
}

function checkKeys(
  view: PageView,
  bounds: KeyBounds,
  wrong: (expected: string, found: string) => BackendError,
): void {
  let previous: ByteString | undefined;
  for (let index = 0; index < view.count; index++) {
    const key = view.key(index);
    if (key.length === 0) throw wrong('keys of at least one byte', `an empty key in element ${index}`);
    if (previous !== undefined && key <= previous)
      throw wrong('ascending keys', `element ${index} out of order`);
    previous = key;
  }
  if (view.count === 0 || previous === undefined) return;
  const first = view.key(0);
  if (bounds.low !== undefined && first < bounds.low) throw wrong("keys above the parent's", 'a lower key');
  if (bounds.high !== undefined && previous >= bounds.high)
    throw wrong("keys below the next page's", 'a higher key');
}
