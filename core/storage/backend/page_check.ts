/**
 * Whether a database file can be trusted: every page that its newest state reaches is looked at when it is opened.
 *
 * What is reached is in use, and all other pages are free: etcd's files have no list of free pages. A page that is reached
 * twice, lies outside of the file, or does not look like what bbolt writes is an error.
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
 * Follows every bucket and page of a state, checks each, and returns which pages are in use, 1 or 0 by page number. Throws
 * BackendError on a damaged page and on one that is reached twice. bbolt's pages have no checksum: see `checkPage`.
 */
export function walkPages(meta: Meta, read: PageReader): Uint8Array {
  const walk = new Walk(meta, read);
  walk.tree(meta.root, noBounds, true);
  if (meta.freelist !== null) {
    const listed = decodeFreelistPage(walk.take(meta.freelist), meta.freelist);
    // The list is derived from the tree, so a difference means that one of them is damaged.
    const twice = listed.find((id) => (walk.used[id] ?? 1) === 1);
    if (twice !== undefined) throw new BackendError('doubleUse', twice, 'a free page', 'a use of it');
  }
  return walk.used;
}

/** Numbers of the pages that are not in use, ascending. */
export function unusedPages(used: Uint8Array): number[] {
  const unused: number[] = [];
  for (const [id, use] of used.entries()) if (use === 0) unused.push(id);
  return unused;
}

/** Gives a page's bytes with its overflow; throws BackendError if it is not there. */
type PageReader = (pageId: number) => Uint8Array;

class Walk {
  /** 1 for each page that is reached. */
  readonly used: Uint8Array;
  private readonly meta: Meta;
  private readonly read: PageReader;

  constructor(meta: Meta, read: PageReader) {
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
        `pages from ${firstDataPage} to below ${highWater}`,
        'it',
      );
    }
    const bytes = this.read(pageId);
    const end = pageId + bytes.length / pageBytes;
    if (end > highWater) {
      throw new BackendError('corruptPage', pageId, `its overflow below page ${highWater}`, `page ${end}`);
    }
    for (let id = pageId; id < end; id++) {
      if (this.used[id] === 1) throw new BackendError('doubleUse', id, 'one use', 'another');
      this.used[id] = 1;
    }
    return bytes;
  }

  tree(pageId: number, bounds: KeyBounds, top: boolean, depth = 1): void {
    if (depth > treeDepthMax)
      throw new BackendError('corruptPage', pageId, `a tree of at most ${treeDepthMax} levels`, 'more');
    const view = checkPage(this.take(pageId), pageId, bounds);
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
        throw new BackendError('corruptPage', pageId, 'an inline bucket without buckets', 'one with');
      }
    }
  }
}

/**
 * The page numbers in a stored list of free pages. etcd's databases have one only until their first commit; other programs'
 * have it always. `bytes` is the page with its overflow. Throws BackendError.
 */
export function decodeFreelistPage(bytes: Uint8Array, pageId: number): number[] {
  const { flags, count: short } = readPageHeader(bytes);
  if (flags !== PageFlag.freelist) {
    throw new BackendError('corruptPage', pageId, 'a freelist page', `flags ${flags}`);
  }
  const start = short === countFollows ? pageHeaderBytes + 8 : pageHeaderBytes;
  const count = short === countFollows ? readUint64(bytes, pageHeaderBytes) : short;
  if (start + 8 * count > bytes.length) {
    throw new BackendError('corruptPage', pageId, `${count} page numbers`, `${bytes.length} bytes`);
  }
  return Array.from({ length: count }, (_, i) => readUint64(bytes, start + 8 * i));
}

/** A count that does not fit into the header's 16 bits is stored as the first element. */
const countFollows = 0xffff;

// --- one page

/** Keys of a page lie in [low, high); undefined is no bound. */
interface KeyBounds {
  readonly low: ByteString | undefined;
  readonly high: ByteString | undefined;
}

export const noBounds: KeyBounds = { low: undefined, high: undefined };

/**
 * Refuses a page that was sealed and has changed, and what bbolt does not write. Its own pages carry no checksum, so a changed
 * byte within a key or a value passes there, and so may one in the sizes of a page's last element; its layout is rigid
 * (elements packed in order, zeros after them, keys ascending and within the parent's bounds), so other damage shows. `pageId`
 * is what the header must say: 0 for an inline bucket, whose page has no number and no seal of its own.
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
  // bbolt's buffers are zero where nothing is written, so a count or size that lost a bit leaves something behind.
  const free = sealed ? bytes.length - sealBytes : bytes.length;
  for (let at = end; at < free; at++) {
    if (bytes[at] !== 0) throw wrong(`zeros from byte ${end}`, `${bytes[at]} at byte ${at}`);
  }
  // Last, because what is found above says more.
  if (sealed && !isIntact(bytes)) throw wrong('the bytes of its checksum', 'others');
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
    if (key.length === 0) throw wrong('keys of at least one byte', `element ${index} without`);
    if (previous !== undefined && key <= previous) throw wrong('ascending keys', `element ${index} below`);
    previous = key;
  }
  if (view.count === 0 || previous === undefined) return;
  const first = view.key(0);
  if (bounds.low !== undefined && first < bounds.low) throw wrong("keys above the parent's", 'a lower one');
  if (bounds.high !== undefined && previous >= bounds.high)
    throw wrong("keys below the next page's", 'a higher');
}
