/**
 * A copy-on-write database in bbolt's file format: atomic commits and page reuse.
 *
 * Pages 0 and 1 are meta pages, each pointing to the root of a complete state. Transactions alternate between
 * them, so the previous meta always survives. Here transaction 4 puts "b" (the root bucket is not shown):
 *
 *     page           0        1        2         3     4       5         6                8
 *     before         meta 2   meta 3   e g h i   a c   free    m o q s   free             a->3 e->2 m->5
 *     step 1, sync   .        .        .         .     a b c   .         a->4 e->2 m->5   .
 *     step 2, sync   meta 4   .        .         .     .       .         .                .
 *
 * The newest valid meta wins. A crash before step 2 leaves meta 3, whose pages are untouched. A crash during
 * step 2 leaves meta 4 either complete or with a bad checksum, in which case meta 3 is used.
 *
 * Transaction 4 frees pages 3 and 8. They can be reused once transaction 4 is durable and no reader uses
 * state 3 or older. A long-lived reader pins all pages freed after its state, so the file grows while it is
 * open.
 */
import { assert, assertDefined, AssertionError } from '../../base/assert.ts';
import { emptyBytes, sortFew } from '../../base/bytes.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import { pageBytes as defaultPageBytes } from '../../limits.ts';
import {
  type BytesOnDemand,
  type Disk,
  type Failpoint,
  noFailpoint,
  parentOf,
  type Token,
} from '../../ports.ts';
import { BackendError, encodeMetaPage, firstDataPage, type Meta, metaSlot, newestMeta } from './page.ts';
import { unusedPages, walkPages } from './page_check.ts';
import {
  type BucketReader,
  CommittedBucket,
  type NodeSource,
  Pages,
  type PageSource,
  type TreeNode,
} from './tree.ts';
import { sequentialFillPercent, type SpillContext, WriteBucket } from './write_bucket.ts';

/** The backend's failpoints in commit order, named as in etcd and bbolt. */
export const backendSites = [
  'beforeWritebackBuf',
  'afterWritebackBuf',
  'commitBeforePreCommitHook',
  'commitAfterPreCommitHook',
  'beforeCommit',
  'beforeSyncDataPages',
  'beforeSyncMetaPage',
  'afterCommit',
  'beforeStartDBTxn',
  'afterStartDBTxn',
  'defragBeforeCopy',
  'defragBeforeRename',
] as const;

export type BackendSite = (typeof backendSites)[number];

/**
 * The in-memory state of one file. Defragmentation creates a new one, and existing readers keep the old one.
 */
interface FileState {
  readonly pages: Pages;
  readonly freelist: Freelist;
  readonly readers: Readers;
  /** The meta of the newest transaction, which may not be durable yet. */
  readonly meta: Meta;
}

/** A pending page write. */
interface PageWrite {
  readonly id: number;
  readonly page: BytesOnDemand;
}

function metaPage(meta: Meta): BytesOnDemand {
  return { length: meta.pageBytes, bytes: () => encodeMetaPage(meta) };
}

/**
 * The sync that the database is waiting for. A commit syncs the 'data' pages and then the 'meta' page.
 * Opening or replacing the database syncs the file ('file' if new, 'found' if it existed) and then its
 * directory entry ('name').
 */
type Stage = 'idle' | 'data' | 'meta' | 'file' | 'found' | 'name';

/**
 * The database. It runs one commit at a time, during which reads and the next write transaction can proceed.
 */
export class Database {
  private readonly disk: Disk;
  private readonly path: string;
  private readonly stepToken: Token;
  private state: FileState;
  private stage: Stage = 'idle';
  private durable: number;
  /**
   * The pages to write after a commit's first sync. This is the meta page, unless the bug 'meta-before-data'
   * is injected.
   */
  private secondStep: readonly PageWrite[] = [];
  private failpoint: Failpoint<BackendSite> = noFailpoint;
  private bugs: BugSwitches = noBugs;

  private constructor(disk: Disk, path: string, stepToken: Token, state: FileState) {
    this.disk = disk;
    this.path = path;
    this.stepToken = stepToken;
    this.state = state;
    this.durable = state.meta.txid;
  }

  /**
   * Opens or creates the file. Its directory must exist. A new file gets its final name only when it is
   * complete. Validates every page in use. Throws BackendError and DiskError.
   */
  static open(
    disk: Disk,
    path: string,
    stepToken: Token,
    failpoint: Failpoint<BackendSite> = noFailpoint,
    bugs: BugSwitches = noBugs,
    pageBytes = defaultPageBytes,
  ): Database {
    // With this injected bug, a defragmentation may still be writing its temporary file.
    if (!bugs.has('defrag-races-snapshot')) removeLeftovers(disk, path);
    const database = Database.openOrMake(disk, path, stepToken, pageBytes);
    database.failpoint = failpoint;
    database.bugs = bugs;
    return database;
  }

  private static openOrMake(disk: Disk, path: string, stepToken: Token, pageBytes: number): Database {
    const size = disk.sizeBytes(path);
    if (size >= 0) {
      const found = new Database(disk, path, stepToken, openNamed(disk.read(path, 0, size), path));
      found.syncExistingFile();
      return found;
    }
    const image = compactCopy(null, 1, pageBytes);
    const database = new Database(disk, path, stepToken, stateOf(image));
    database.durable = 0;
    database.submitFile(image);
    return database;
  }

  /** Whether everything committed is durable, so that another commit can start. */
  get idle(): boolean {
    return this.stage === 'idle';
  }

  /** Whether a replacement file is being written. */
  get isReplacing(): boolean {
    return this.stage === 'file';
  }

  /** The meta of the newest transaction, durable or not. */
  get meta(): Meta {
    return this.state.meta;
  }

  /** Id of the newest transaction that is known to be durable. */
  get durableTxid(): number {
    return this.durable;
  }

  /** The number of pages that can be reused immediately. */
  get freePages(): number {
    return this.state.freelist.freeCount;
  }

  get waitingCommits(): number {
    return this.state.freelist.waitingCommits;
  }

  get openReaders(): number {
    return this.state.readers.size;
  }

  /** Opens a read transaction on the newest committed state. The caller must `end` it. */
  read(): ReadTx {
    return new ReadTx(this.state.meta, this.state.pages, this.state.readers);
  }

  /** Starts the next transaction. There is one at a time: `commit` or `replace` ends it. */
  write(): WriteTx {
    return new WriteTx(this.state.meta, this.state.pages);
  }

  /**
   * Starts committing a transaction. Readers see its state immediately. It is durable once `idle` is true
   * again.
   */
  commit(transaction: WriteTx): void {
    this.checkStart(transaction);
    const { state } = this;
    const { pageBytes } = state.meta;
    // Reuse the pages that were freed by durable transactions, unless an open reader still needs them. Crash
    // recovery cannot need them, because it never goes back before the last durable transaction.
    state.freelist.release(Math.min(this.durable, state.readers.oldest));
    const { txid } = transaction;
    const writer = new PageWriter(state, txid, this.bugs.has('page-freed-early'));
    const root = transaction.root.spillRoot(writer);
    if (state.meta.freelist !== null) writer.freePage(state.meta.freelist);
    const { highWater, writes } = writer;
    const meta = { pageBytes, root, sequence: transaction.root.sequence, freelist: null, highWater, txid };
    const { pages, freelist, readers } = state;
    this.state = { pages, freelist, readers, meta };
    sortFew(writes, (a, b) => a.id - b.id);
    const metas = [{ id: metaSlot(txid), page: metaPage(meta) }];
    const metaFirst = this.bugs.has('meta-before-data');
    this.secondStep = metaFirst ? writes : metas;
    this.writePages(metaFirst ? metas : writes);
    this.stage = 'data';
    this.failpoint('beforeSyncDataPages');
    this.disk.sync(this.path, this.stepToken);
  }

  private writePages(writes: readonly PageWrite[]): void {
    const { pageBytes } = this.state.meta;
    for (const { id, page } of writes) this.disk.write(this.path, id * pageBytes, page);
  }

  /** Commits the transaction by writing a compacted copy of the database, which then replaces the file. */
  replace(transaction: WriteTx): void {
    this.checkStart(transaction);
    const image = compactCopy(transaction.root, transaction.txid, this.state.meta.pageBytes);
    this.state = stateOf(image);
    this.submitFile(image);
  }

  private checkStart(transaction: WriteTx): void {
    assert(this.idle, 'another commit is in progress');
    assert(transaction.txid === this.state.meta.txid + 1, 'a transaction must start from the newest state');
  }

  private get tempPath(): string {
    return `${this.path}.tmp.0`;
  }

  /**
   * Syncs an existing file after opening it. After a process crash, its newest state may be only in the page
   * cache. Without this sync, a power loss during the next commit could fall back to the previous state,
   * whose pages have been reused.
   */
  private syncExistingFile(): void {
    const { meta } = this.state;
    this.durable = meta.txid - 1;
    // Rewrite the meta page, because a failed sync may have left it marked clean in the page cache but not on
    // disk. Its data pages were durable before it was first written.
    this.disk.write(this.path, metaSlot(meta.txid) * meta.pageBytes, metaPage(meta));
    this.stage = 'found';
    this.disk.sync(this.path, this.stepToken);
  }

  private submitFile(image: DatabaseImage): void {
    this.disk.write(this.tempPath, 0, image);
    this.stage = 'file';
    this.disk.sync(this.tempPath, this.stepToken);
  }

  /** Whether the token belongs to this database's internal syncs. */
  owns(token: Token): boolean {
    return token === this.stepToken;
  }

  /**
   * Handles a successful sync. Returns true if it was one of the database's internal syncs. After a failed
   * sync the disk contents are unknown, so the member must stop instead of calling this.
   */
  onDisk(token: Token): boolean {
    if (token !== this.stepToken) return false;
    const { disk, path } = this;
    assert(!this.idle, 'a sync completed while the database was idle');
    if (this.stage === 'data') {
      this.writePages(this.secondStep);
      this.secondStep = [];
      this.stage = 'meta';
      this.failpoint('beforeSyncMetaPage');
      disk.sync(path, this.stepToken);
    } else if (this.stage === 'file' || this.stage === 'found') {
      if (this.stage === 'file') {
        this.failpoint('defragBeforeRename');
        disk.rename(this.tempPath, path);
      }
      this.stage = 'name';
      disk.syncDirectory(parentOf(path), this.stepToken);
    } else {
      this.stage = 'idle';
      this.durable = this.state.meta.txid;
    }
    return true;
  }

  /**
   * Checks that each page is exactly one of: in use, free, or pending release, and that no branch has a stale
   * key. Throws AssertionError and BackendError.
   */
  audit(): void {
    const { meta, pages, freelist } = this.state;
    const used = walkPages(meta, (pageId) => pages.page(pageId).bytes(), { exactSeparators: true });
    for (const id of [...freelist.freePages(), ...freelist.waitingPages()]) {
      assert(used[id] === 0, `page ${id} is in use and free, or free twice`);
      used[id] = 1;
    }
    const lost = unusedPages(used);
    assert(lost.length === 0, `pages ${lost.join(' ')} are neither in use nor free`);
  }
}

/** Opens the newest state of a database file read-only. Throws BackendError. */
export function readDatabase(file: Uint8Array): { readonly meta: Meta; readonly root: CommittedBucket } {
  const { meta, pages } = openFile(file);
  return { meta, root: new CommittedBucket(pages, pages.view(meta.root), meta.sequence) };
}

function openNamed(file: Uint8Array, path: string): FileState {
  try {
    return openFile(file);
  } catch (error) {
    throw error instanceof BackendError ? error.of(path) : error;
  }
}

function openFile(file: Uint8Array): FileState {
  const meta = newestMeta(file);
  if (meta.highWater * meta.pageBytes > file.length) {
    throw new BackendError('corruptPage', -1, `${meta.highWater} pages`, `a file of ${file.length} bytes`);
  }
  const pages = new Pages(meta.pageBytes, file);
  const used = walkPages(meta, (pageId) => pages.fromFile(pageId));
  return { pages, freelist: new Freelist(unusedPages(used)), readers: new Readers(), meta };
}

function stateOf({ meta, pages }: DatabaseImage): FileState {
  return { pages, freelist: new Freelist([]), readers: new Readers(), meta };
}

/** Removes the temporary files of an interrupted defragmentation. */
function removeLeftovers(disk: Disk, path: string): void {
  const parent = parentOf(path);
  for (const name of disk.list(parent)) {
    const leftover = parent === '' ? name : `${parent}/${name}`;
    if (leftover.startsWith(`${path}.tmp.`)) disk.remove(leftover);
  }
}

// --- transactions

/**
 * A snapshot of the database as of one transaction. The caller must `end` it, or its pages are never reused.
 */
export class ReadTx {
  readonly meta: Meta;
  /** The root bucket, which contains all other buckets. */
  readonly root: CommittedBucket;
  private readonly readers: Readers;
  private ended = false;

  constructor(meta: Meta, pages: PageSource, readers: Readers) {
    this.meta = meta;
    this.root = new CommittedBucket(pages, pages.view(meta.root), meta.sequence);
    this.readers = readers;
    readers.add(meta.txid);
  }

  end(): void {
    assert(!this.ended, 'the read transaction has already ended');
    this.ended = true;
    this.readers.remove(this.meta.txid);
  }
}

/** A write transaction. It reads its own writes. */
export class WriteTx {
  readonly txid: number;
  /** The root bucket, which contains all other buckets. */
  readonly root: WriteBucket;

  constructor(meta: Meta, pages: NodeSource) {
    this.txid = meta.txid + 1;
    this.root = new WriteBucket(pages, pages.view(meta.root), meta.root, meta.sequence);
  }
}

/** Allocates pages for a transaction's nodes and frees the pages that they replace. */
class PageWriter implements SpillContext {
  readonly pages: Pages;
  readonly writes: PageWrite[] = [];
  highWater: number;
  private readonly freelist: Freelist;
  private readonly txid: number;
  private readonly freesEarly: boolean;

  /** `freesEarly` enables the injected bug 'page-freed-early'. */
  constructor({ pages, freelist, meta }: Omit<FileState, 'readers'>, txid: number, freesEarly = false) {
    this.pages = pages;
    this.highWater = meta.highWater;
    this.freelist = freelist;
    this.txid = txid;
    this.freesEarly = freesEarly;
  }

  allocate(count: number): number {
    const reused = this.freelist.allocate(count);
    if (reused !== null) return reused;
    this.highWater += count;
    return this.highWater - count;
  }

  write(id: number, span: number, node: TreeNode): void {
    this.writes.push({ id, page: this.pages.set(id, span, node) });
  }

  discard({ pageId }: TreeNode): void {
    if (pageId !== 0) this.freePage(pageId);
  }

  freePage(pageId: number): void {
    this.freelist.freeLater(this.txid, pageId, this.pages.page(pageId).span);
    if (this.freesEarly) this.freelist.release(this.txid);
  }
}

/** Counts the open read transactions of one file by transaction id. */
class Readers {
  private readonly counts = new Map<number, number>();

  get size(): number {
    let sum = 0;
    for (const count of this.counts.values()) sum += count;
    return sum;
  }

  /** The oldest transaction id being read, or Infinity if there are no readers. */
  get oldest(): number {
    return Math.min(Infinity, ...this.counts.keys());
  }

  add(txid: number): void {
    this.counts.set(txid, (this.counts.get(txid) ?? 0) + 1);
  }

  remove(txid: number): void {
    const left = (this.counts.get(txid) ?? 0) - 1;
    if (left < 0) throw new AssertionError(`cannot end a read transaction at txid ${txid}: none is open`);
    if (left === 0) this.counts.delete(txid);
    else this.counts.set(txid, left);
  }
}

// --- free pages

/**
 * Tracks free pages and pending pages. A pending page is not part of the newest state, but a reader or crash
 * recovery may still need it. It becomes free on `release`.
 */
export class Freelist {
  private spans: Span[] = [];
  private waiting: Freed[] = [];
  private free = 0;

  /** `pageIds` must be ascending. */
  constructor(pageIds: readonly number[]) {
    for (const id of pageIds) this.add({ start: id, count: 1 });
  }

  /** Pages that can be allocated now. */
  get freeCount(): number {
    return this.free;
  }

  get waitingCommits(): number {
    return new Set(this.waiting.map(({ txid }) => txid)).size;
  }

  /** Adds a free span, merging it with adjacent spans. */
  private add({ start, count }: Span): void {
    const { spans } = this;
    let at = spans.length;
    while (at > 0 && (spans[at - 1] as Span).start > start) at--;
    const before = spans[at - 1];
    const after = spans[at];
    const beforeEnd = before === undefined ? -1 : before.start + before.count;
    const end = start + count;
    if (beforeEnd > start || (after !== undefined && end > after.start))
      throw new AssertionError(`page ${start} was freed twice`);
    this.free += count;
    const from = before !== undefined && beforeEnd === start ? before.start : start;
    const to = after !== undefined && after.start === end ? after.start + after.count : end;
    const joined = (from < start ? 1 : 0) + (to > end ? 1 : 0);
    spans.splice(from < start ? at - 1 : at, joined, { start: from, count: to - from });
  }

  /**
   * Allocates the lowest run of `count` adjacent free pages and returns its first page number, or null if
   * there is no such run.
   */
  allocate(count: number): number | null {
    const index = this.spans.findIndex((span) => span.count >= count);
    const span = this.spans[index];
    if (span === undefined) return null;
    this.free -= count;
    if (span.count === count) this.spans.splice(index, 1);
    else this.spans[index] = { start: span.start + count, count: span.count - count };
    return span.start;
  }

  /** Marks pages as pending: transaction `txid` no longer uses them, but earlier states do. */
  freeLater(txid: number, start: number, count: number): void {
    this.waiting.push({ txid, start, count });
  }

  /**
   * Makes the pages that transactions up to and including `txid` stopped using available for reuse. Call it
   * only when no reader or crash recovery needs a state older than `txid`.
   */
  release(txid: number): void {
    // `waiting` is ordered by transaction id.
    let count = 0;
    while (count < this.waiting.length && (this.waiting[count] as Freed).txid <= txid) count++;
    if (count === 0) return;
    for (const span of this.waiting.splice(0, count)) this.add(span);
  }

  /** Numbers of the free pages, ascending. */
  freePages(): number[] {
    return pagesOf(this.spans);
  }

  /** Numbers of the pending pages, in the order they were added. */
  waitingPages(): number[] {
    return pagesOf(this.waiting);
  }
}

/** Adjacent free pages. */
interface Span {
  readonly start: number;
  readonly count: number;
}

interface Freed extends Span {
  /** The transaction that stopped using these pages. */
  readonly txid: number;
}

function pagesOf(spans: readonly Span[]): number[] {
  return spans.flatMap(({ start, count }) => Array.from({ length: count }, (_, i) => start + i));
}

// --- Copying a database without its free pages

/** A whole database file without free pages. */
class DatabaseImage implements BytesOnDemand {
  readonly meta: Meta;
  readonly pages: Pages;
  private readonly written: readonly PageWrite[];

  constructor(meta: Meta, pages: Pages, written: readonly PageWrite[]) {
    this.meta = meta;
    this.pages = pages;
    this.written = written;
  }

  get length(): number {
    return this.meta.highWater * this.meta.pageBytes;
  }

  bytes(): Uint8Array {
    const bytes = new Uint8Array(this.length);
    for (const { id, page } of this.written) bytes.set(page.bytes(), id * this.meta.pageBytes);
    return bytes;
  }
}

/**
 * Copies every key and bucket under `root` into a new file image. A null root gives an empty database. As in
 * bbolt's snapshots, both metas point to the same state, one with the previous transaction id.
 */
export function compactCopy(root: BucketReader | null, txid: number, pageBytes: number): DatabaseImage {
  const pages = new Pages(pageBytes, emptyBytes);
  const copy = WriteBucket.empty(pages);
  if (root !== null) copyBucket(root, copy);
  const empty = { pageBytes, root: 0, sequence: 0, freelist: null, highWater: firstDataPage, txid };
  const writer = new PageWriter({ pages, freelist: new Freelist([]), meta: empty }, txid);
  const rootPage = copy.spillRoot(writer);
  const { highWater, writes } = writer;
  const meta = { ...empty, root: rootPage, sequence: copy.sequence, highWater };
  for (const each of [{ ...meta, txid: txid - 1 }, meta])
    writes.push({ id: metaSlot(each.txid), page: metaPage(each) });
  return new DatabaseImage(meta, pages, writes);
}

function copyBucket(from: BucketReader, to: WriteBucket): void {
  // Keys are copied in order, so pages can be filled densely.
  to.fillPercent = sequentialFillPercent;
  to.setSequence(from.sequence);
  const cursor = from.cursor();
  for (let found = cursor.first(); found; found = cursor.next()) {
    const { key } = cursor;
    if (!cursor.isBucket) to.put(key, cursor.value);
    else copyBucket(assertDefined(from.bucket(key), 'a bucket in its parent'), to.createBucket(key));
  }
}
