/**
 * A database in bbolt's file format: what makes a commit atomic, and when a page may be used again.
 *
 * Two pages hold a meta, which names the root of a whole state. Transactions take turns, so the meta of the one before stays.
 * Here transaction 4 puts "b" (trees are shown without the root tree above them):
 *
 *     page                 0        1        2         3      4      5          6                       8
 *     before               meta 2   meta 3   e g h i   a c    free   m o q s    free                    a->3 e->2 m->5
 *     first step, sync     .        .        .         .      a b c  .          a->4 e->2 m->5          .
 *     second step, sync    meta 4   .        .         .      .      .          .                       .
 *
 * A crash before the second step leaves meta 3, and none of its pages was touched. A crash within it leaves meta 4 either whole
 * or with a wrong checksum, and then meta 3 counts. The newest valid meta wins.
 *
 * Pages 3 and 8 are given up by transaction 4. They are free as soon as it is durable (no crash can fall back to state 3) and
 * nobody reads state 3 or an older one: then transaction 5 writes to them. A reader of state 4 keeps what transactions 5 and
 * later give up; the file grows meanwhile.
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
import { sequentialFillPercent, type Spilling, WriteBucket } from './write_bucket.ts';

/** Places in the backend and in its database at which a process may be ended, named as in etcd and bbolt, in the order of a commit. */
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

/** One file's state in memory. A defragmentation starts a new one; readers of the old keep it. */
interface FileState {
  readonly pages: Pages;
  readonly freelist: Freelist;
  readonly readers: Readers;
  /** The newest transaction, whose way to the disk may be under way. */
  readonly meta: Meta;
}

/** A page on its way to its place in the file. */
interface PageWrite {
  readonly id: number;
  readonly page: BytesOnDemand;
}

function metaPage(meta: Meta): BytesOnDemand {
  return { length: meta.pageBytes, bytes: () => encodeMetaPage(meta) };
}

/** What is awaited: data pages before the meta that names them; a new file's or a found file's bytes before its name. */
type Stage = 'idle' | 'data' | 'meta' | 'file' | 'found' | 'name';

/** One commit at a time. While it is under way everything can be read, and the next transaction can be filled. */
export class Database {
  private readonly disk: Disk;
  private readonly path: string;
  private readonly stepToken: Token;
  private state: FileState;
  private stage: Stage = 'idle';
  private durable: number;
  /** What is to be written when the first step of a commit is durable. */
  private secondStep: readonly PageWrite[] = [];
  private pass: Failpoint<BackendSite> = noFailpoint;
  private bugs: BugSwitches = noBugs;

  private constructor(disk: Disk, path: string, stepToken: Token, state: FileState) {
    this.disk = disk;
    this.path = path;
    this.stepToken = stepToken;
    this.state = state;
    this.durable = state.meta.txid;
  }

  /**
   * Opens the file, or makes one: its directory must exist, and the new file appears under its name only when it is complete.
   * Reads and checks every page that is in use. Throws BackendError and DiskError.
   */
  static open(
    disk: Disk,
    path: string,
    stepToken: Token,
    failpoint: Failpoint<BackendSite> = noFailpoint,
    bugs: BugSwitches = noBugs,
    pageBytes = defaultPageBytes,
  ): Database {
    // With the planted bug somebody may still be at it.
    if (!bugs.has('defrag-races-snapshot')) removeLeftovers(disk, path);
    const database = Database.openOrMake(disk, path, stepToken, pageBytes);
    database.pass = failpoint;
    database.bugs = bugs;
    return database;
  }

  private static openOrMake(disk: Disk, path: string, stepToken: Token, pageBytes: number): Database {
    const size = disk.sizeBytes(path);
    if (size >= 0) {
      const found = new Database(disk, path, stepToken, openNamed(disk.read(path, 0, size), path));
      found.submitFound();
      return found;
    }
    const image = compactCopy(null, 1, pageBytes);
    const database = new Database(disk, path, stepToken, stateOf(image));
    database.durable = 0;
    database.submitFile(image);
    return database;
  }

  /** True: everything committed is durable, and another commit can start. */
  get idle(): boolean {
    return this.stage === 'idle';
  }

  /** A new file is being written that is to take the name. */
  get isReplacing(): boolean {
    return this.stage === 'file';
  }

  /** The newest transaction's, durable or not. */
  get meta(): Meta {
    return this.state.meta;
  }

  /** Id of the newest transaction that is known to be durable. */
  get durableTxid(): number {
    return this.durable;
  }

  /** Pages that can be used again at once. */
  get freePages(): number {
    return this.state.freelist.freeCount;
  }

  get waitingCommits(): number {
    return this.state.freelist.waitingCommits;
  }

  get openReaders(): number {
    return this.state.readers.size;
  }

  /** Reads the newest committed state; must be ended. */
  read(): ReadTx {
    return new ReadTx(this.state.meta, this.state.pages, this.state.readers);
  }

  /** Starts the next transaction. There is one at a time: `commit` or `replace` ends it. */
  write(): WriteTx {
    return new WriteTx(this.state.meta, this.state.pages);
  }

  /** Writes the transaction's pages. Its state is the newest from now on, and durable when the database is idle again. */
  commit(transaction: WriteTx): void {
    this.checkStart(transaction);
    const { state } = this;
    const { pageBytes } = state.meta;
    // A crash falls back to the durable state at worst: pages given up by it or before, which no reader needs, are free.
    state.freelist.release(Math.min(this.durable, state.readers.oldest));
    const { txid } = transaction;
    const writer = new PageWriter(state, txid, this.bugs.has('page-freed-early'));
    const root = transaction.root.settleRoot(writer);
    if (state.meta.freelist !== null) writer.giveUp(state.meta.freelist);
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
    this.pass('beforeSyncDataPages');
    this.disk.sync(this.path, this.stepToken);
  }

  private writePages(writes: readonly PageWrite[]): void {
    const { pageBytes } = this.state.meta;
    for (const { id, page } of writes) this.disk.write(this.path, id * pageBytes, page);
  }

  /** Commits the transaction by writing everything into a new file without free pages, which then takes the file's name. */
  replace(transaction: WriteTx): void {
    this.checkStart(transaction);
    const image = compactCopy(transaction.root, transaction.txid, this.state.meta.pageBytes);
    this.state = stateOf(image);
    this.submitFile(image);
  }

  private checkStart(transaction: WriteTx): void {
    assert(this.idle, 'one commit at a time');
    assert(transaction.txid === this.state.meta.txid + 1, 'a transaction starts from the newest state');
  }

  private get makingPath(): string {
    return `${this.path}.tmp.0`;
  }

  /**
   * What was found may be in the page cache only, if the process ended and the machine did not: without a sync, a power loss
   * during the next commit could bring back the state before, whose pages are free by now.
   */
  private submitFound(): void {
    const { meta } = this.state;
    this.durable = meta.txid - 1;
    // Written again, because the page cache may hold a page clean that a failed sync never brought to the platter. Its data pages
    // were durable before it was written first.
    this.disk.write(this.path, metaSlot(meta.txid) * meta.pageBytes, metaPage(meta));
    this.stage = 'found';
    this.disk.sync(this.path, this.stepToken);
  }

  private submitFile(image: DatabaseImage): void {
    this.disk.write(this.makingPath, 0, image);
    this.stage = 'file';
    this.disk.sync(this.makingPath, this.stepToken);
  }

  /** Whether the token is the one of this database's steps. */
  owns(token: Token): boolean {
    return token === this.stepToken;
  }

  /**
   * Tells of a completed sync. True if it was one of the database's own steps. A sync that failed must not be handed over: what
   * the disk holds is not known any more, and the member stops.
   */
  onDisk(token: Token): boolean {
    if (token !== this.stepToken) return false;
    const { disk, path } = this;
    assert(!this.idle, 'a completed step of the database was under way');
    if (this.stage === 'data') {
      this.writePages(this.secondStep);
      this.secondStep = [];
      this.stage = 'meta';
      this.pass('beforeSyncMetaPage');
      disk.sync(path, this.stepToken);
    } else if (this.stage === 'file' || this.stage === 'found') {
      if (this.stage === 'file') {
        this.pass('defragBeforeRename');
        disk.rename(this.makingPath, path);
      }
      this.stage = 'name';
      disk.syncDirectory(parentOf(path), this.stepToken);
    } else {
      this.stage = 'idle';
      this.durable = this.state.meta.txid;
    }
    return true;
  }

  /** Checks the pages in memory: each is in use, free, or waits to be free. Throws AssertionError and BackendError. */
  audit(): void {
    const { meta, pages, freelist } = this.state;
    const used = walkPages(meta, (pageId) => pages.page(pageId).bytes());
    for (const id of [...freelist.freePages(), ...freelist.waitingPages()]) {
      assert(used[id] === 0, `page ${id} is in use and free, or free twice`);
      used[id] = 1;
    }
    const lost = unusedPages(used);
    assert(lost.length === 0, `pages ${lost.join(' ')} are neither in use nor free`);
  }
}

/** A database file's newest state, for those who only read it. Throws BackendError. */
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

/** What a defragmentation left that did not come to its end. */
function removeLeftovers(disk: Disk, path: string): void {
  const parent = parentOf(path);
  for (const name of disk.list(parent)) {
    const leftover = parent === '' ? name : `${parent}/${name}`;
    if (leftover.startsWith(`${path}.tmp.`)) disk.remove(leftover);
  }
}

// --- transactions

/** The database as one transaction left it, whatever is written meanwhile. Must be ended: until then its pages can't be used again. */
export class ReadTx {
  readonly meta: Meta;
  /** The bucket of buckets. */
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
    assert(!this.ended, 'a read transaction ends once');
    this.ended = true;
    this.readers.remove(this.meta.txid);
  }
}

/** Changes that become a state of the database when they are committed. It reads its own changes. */
export class WriteTx {
  readonly txid: number;
  /** The bucket of buckets. */
  readonly root: WriteBucket;

  constructor(meta: Meta, pages: NodeSource) {
    this.txid = meta.txid + 1;
    this.root = new WriteBucket(pages, pages.view(meta.root), meta.root, meta.sequence);
  }
}

/** Gives the nodes of a transaction their pages, and gives up the pages that it has replaced. */
class PageWriter implements Spilling {
  readonly pages: Pages;
  readonly writes: PageWrite[] = [];
  highWater: number;
  private readonly freelist: Freelist;
  private readonly txid: number;
  private readonly freesEarly: boolean;

  /** `freesEarly`: a planted bug. */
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
    if (pageId !== 0) this.giveUp(pageId);
  }

  giveUp(pageId: number): void {
    this.freelist.freeLater(this.txid, pageId, this.pages.page(pageId).span);
    if (this.freesEarly) this.freelist.release(this.txid);
  }
}

/** Counts who still reads which transaction's state of one file. */
class Readers {
  private readonly counts = new Map<number, number>();

  get size(): number {
    let sum = 0;
    for (const count of this.counts.values()) sum += count;
    return sum;
  }

  /** The oldest state that is read; Infinity if none is. */
  get oldest(): number {
    return Math.min(Infinity, ...this.counts.keys());
  }

  add(txid: number): void {
    this.counts.set(txid, (this.counts.get(txid) ?? 0) + 1);
  }

  remove(txid: number): void {
    const left = (this.counts.get(txid) ?? 0) - 1;
    if (left < 0) throw new AssertionError(`a reader of transaction ${txid} ends once`);
    if (left === 0) this.counts.delete(txid);
    else this.counts.set(txid, left);
  }
}

// --- free pages

/**
 * Pages no state needs, and pages that the newest state does not need but an older one may: a reader's, or the one a crash
 * falls back to. The latter wait until `release`.
 */
export class Freelist {
  private spans: Span[] = [];
  private waiting: Freed[] = [];
  private free = 0;

  /** `pageIds`: ascending. */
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

  /** Joins it with its neighbours. */
  private add({ start, count }: Span): void {
    const { spans } = this;
    let at = spans.length;
    while (at > 0 && (spans[at - 1] as Span).start > start) at--;
    const before = spans[at - 1];
    const after = spans[at];
    const beforeEnd = before === undefined ? -1 : before.start + before.count;
    const end = start + count;
    if (beforeEnd > start || (after !== undefined && end > after.start))
      throw new AssertionError(`page ${start} is free twice`);
    this.free += count;
    const from = before !== undefined && beforeEnd === start ? before.start : start;
    const to = after !== undefined && after.start === end ? after.start + after.count : end;
    const joined = (from < start ? 1 : 0) + (to > end ? 1 : 0);
    spans.splice(from < start ? at - 1 : at, joined, { start: from, count: to - from });
  }

  /** The lowest run of `count` adjacent free pages; null if there is none. */
  allocate(count: number): number | null {
    const index = this.spans.findIndex((span) => span.count >= count);
    const span = this.spans[index];
    if (span === undefined) return null;
    this.free -= count;
    if (span.count === count) this.spans.splice(index, 1);
    else this.spans[index] = { start: span.start + count, count: span.count - count };
    return span.start;
  }

  /** The state that transaction `txid` makes does not need these pages, those before it do. */
  freeLater(txid: number, start: number, count: number): void {
    this.waiting.push({ txid, start, count });
  }

  /** Makes pages free that were given up by transactions up to and including `txid`: no state before it is needed. */
  release(txid: number): void {
    // They wait in the order of their transactions.
    let count = 0;
    while (count < this.waiting.length && (this.waiting[count] as Freed).txid <= txid) count++;
    if (count === 0) return;
    for (const span of this.waiting.splice(0, count)) this.add(span);
  }

  /** Numbers of the free pages, ascending. */
  freePages(): number[] {
    return pagesOf(this.spans);
  }

  /** Numbers of the pages that wait, in the order they were given up. */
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
  /** The transaction whose state no longer needs them. */
  readonly txid: number;
}

function pagesOf(spans: readonly Span[]): number[] {
  return spans.flatMap(({ start, count }) => Array.from({ length: count }, (_, i) => start + i));
}

// --- a new file without free pages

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
 * Copies every key and bucket under `root` into a new file; null makes an empty database. Both of its metas name the same
 * state, as in bbolt's snapshots: the other slot's with the transaction before.
 */
export function compactCopy(root: BucketReader | null, txid: number, pageBytes: number): DatabaseImage {
  const pages = new Pages(pageBytes, emptyBytes);
  const copy = WriteBucket.empty(pages);
  if (root !== null) copyBucket(root, copy);
  const empty = { pageBytes, root: 0, sequence: 0, freelist: null, highWater: firstDataPage, txid };
  const writer = new PageWriter({ pages, freelist: new Freelist([]), meta: empty }, txid);
  const rootPage = copy.settleRoot(writer);
  const { highWater, writes } = writer;
  const meta = { ...empty, root: rootPage, sequence: copy.sequence, highWater };
  for (const each of [{ ...meta, txid: txid - 1 }, meta])
    writes.push({ id: metaSlot(each.txid), page: metaPage(each) });
  return new DatabaseImage(meta, pages, writes);
}

function copyBucket(from: BucketReader, to: WriteBucket): void {
  // Keys arrive in order: nothing will come in between.
  to.fillPercent = sequentialFillPercent;
  to.setSequence(from.sequence);
  const cursor = from.cursor();
  for (let found = cursor.first(); found; found = cursor.next()) {
    const { key } = cursor;
    if (!cursor.isBucket) to.put(key, cursor.value);
    else copyBucket(assertDefined(from.bucket(key), 'a bucket in its parent'), to.createBucket(key));
  }
}
