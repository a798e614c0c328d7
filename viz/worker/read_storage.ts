/**
 * Decodes a member's WAL and database from the bytes of its virtual disk, with the decoders that the member
 * itself uses. Each file is read twice, from the page cache and from the durable copy: what differs is what a
 * power loss can destroy. Reading changes nothing, and damaged bytes end a listing instead of throwing.
 */
import type { ClientRequest } from '../../core/api/rpcs.ts';
import { type RaftRequest, readRaftEntry } from '../../core/api/raft_request.ts';
import {
  type ByteString,
  emptyBytes,
  fromBigEndian64,
  fromText,
  hexDigits,
  toText,
} from '../../core/base/bytes.ts';
import { ProtobufError } from '../../core/base/protobuf.ts';
import { sectorBytes } from '../../core/limits.ts';
import { type Entry, EntryType } from '../../core/raft/entry.ts';
import { decodeEntry, decodeHardState } from '../../core/raft/wire.ts';
import { dbPath, walDirectory } from '../../core/server/boot.ts';
import { Buckets } from '../../core/storage/backend/bucket_names.ts';
import { readDatabase } from '../../core/storage/backend/database.ts';
import { BackendError, decodeMeta, firstDataPage, metaSlot } from '../../core/storage/backend/page.ts';
import { checkPage, noBounds, walkPages } from '../../core/storage/backend/page_check.ts';
import {
  bucketHeaderBytes,
  childIndex,
  decodeBucketHeader,
  type NodeView,
  Pages,
  PageView as SerializedNode,
} from '../../core/storage/backend/tree.ts';
import { frameLength, lengthFieldBytes, RecordType, SegmentReader } from '../../core/storage/wal/record.ts';
import { isTornTail, isZero } from '../../core/storage/wal/tail.ts';
import { decodeRecord, MvccError } from '../../core/store/mvcc/revision.ts';
import type { VirtualDisk } from '../../sim/world/disk/disk.ts';
import type {
  DatabaseView,
  EntryView,
  PageView,
  RevisionView,
  TornRecord,
  WalRecordView,
  WalView,
} from '../model/member_recording.ts';

/** How many items of each list a view holds. */
const shown = {
  walRecords: 12,
  hexBytes: 48,
  pages: 60,
  leaves: 4,
  leafRecords: 5,
  characters: 10,
  txnOperations: 2,
};

// --- Labels

/** Returns a key or value as a short string, without trailing spaces. */
export function clipped(bytes: ByteString | undefined): string {
  const text = bytes === undefined ? '' : toText(bytes).trimEnd();
  return text.length <= shown.characters ? text : `${text.slice(0, shown.characters - 1)}\u2026`;
}

/** Returns a request as one would write it. Like all requests in the viewer, it is not translated. */
export function requestLabel(request: ClientRequest | RaftRequest): string {
  if (request.kind === 'put') return `put ${clipped(request.put.key)} = ${clipped(request.put.value)}`;
  if (request.kind === 'delete_range') return `delete ${clipped(request.delete_range.key)}`;
  if (request.kind === 'compact') return `compact ${request.compact.revision}`;
  if (request.kind === 'txn' && request.txn.success.length <= shown.txnOperations)
    return `txn ${request.txn.success.map(requestLabel).join(', ')}`.trimEnd();
  if (request.kind !== 'range') return request.kind.replaceAll('_', ' ');
  const { key, revision = 0 } = request.range;
  return `get ${clipped(key)}${revision > 0 ? ` @${revision}` : ''}`;
}

/** Describes a log entry by the request that it holds. */
export function entryView({ index, term, type, data }: Entry): EntryView {
  if (type !== EntryType.normal) return { index, term, label: 'membership' };
  if (data.length === 0) return { index, term, label: 'no-op' };
  const read = readRaftEntry(data);
  return { index, term, label: read.kind === 'v3' ? requestLabel(read.request) : 'metadata' };
}

/** Describes a record of the `key` bucket. */
export function revisionView(key: ByteString, value: Uint8Array): RevisionView {
  const { revision, tombstone, kv } = decodeRecord(key, value);
  return { revision: revision.main, key: clipped(kv.key), value: tombstone ? null : clipped(kv.value) };
}

// --- The WAL

const recordTypeNames = new Map(Object.entries(RecordType).map(([name, type]) => [type, name]));

/** Reads the end of the WAL's last segment. */
export function readWal(disk: VirtualDisk, isSyncing: boolean): WalView {
  const segments = disk.list(walDirectory).filter((name) => name.endsWith('.wal'));
  const path = `${walDirectory}/${segments.toSorted((a, b) => (a < b ? -1 : 1)).at(-1)}`;
  const cached = disk.peek(path) ?? emptyBytes;
  const durable = disk.peekDurable(path) ?? emptyBytes;
  let durableBytes = 0;
  while (durableBytes < cached.length && cached[durableBytes] === durable[durableBytes]) durableBytes++;
  const frames: { start: number; end: number; type: RecordType; data: Uint8Array }[] = [];
  const reader = new SegmentReader(cached, 0);
  while (reader.next())
    frames.push({ start: reader.frameStart, end: reader.offset, type: reader.type, data: reader.data });
  const synced = frames.filter(({ end }) => end <= durableBytes);
  const unsynced = frames.slice(synced.length);
  const half = shown.walRecords / 2;
  const records = [...synced.slice(-half), ...unsynced.slice(-half)].map(
    ({ start, end, type, data }): WalRecordView => ({
      offset: start,
      bytes: end - start,
      hex: Array.from(cached.subarray(start, Math.min(end, start + shown.hexBytes)), (byte) =>
        hexDigits(byte, 2),
      ).join(' '),
      isDurable: end <= durableBytes,
      type: recordTypeNames.get(type) ?? '',
      ...payloadOf(type, data),
    }),
  );
  return {
    records,
    entryCount: frames.filter(({ type }) => type === RecordType.entry).length,
    unsyncedCount: unsynced.length,
    durableBytes: synced.at(-1)?.end ?? 0,
    isSyncing,
    ...(reader.damage !== null && isTornTail(reader) && { torn: tornRecordAt(reader) }),
  };
}

/** Describes the record at which a reader has stopped. A lost sector is zeros, or is not in the file. */
function tornRecordAt({ bytes, offset, damage }: SegmentReader): TornRecord {
  const length = bytes.length - offset < lengthFieldBytes ? 0 : frameLength(bytes, offset);
  const end = offset + lengthFieldBytes + length;
  const sectors: boolean[] = [];
  for (let start = offset - (offset % sectorBytes); start < end; start += sectorBytes)
    sectors.push(!isZero(bytes, Math.max(start, offset), Math.min(start + sectorBytes, end)));
  if (damage?.kind !== 'crcMismatch') return { sectors };
  return { sectors, checksums: { stored: damage.found, computed: damage.expected } };
}

function payloadOf(type: RecordType, data: Uint8Array): Pick<WalRecordView, 'entry' | 'hardState'> {
  try {
    if (type === RecordType.entry) return { entry: entryView(decodeEntry(data)) };
    if (type !== RecordType.state) return {};
    const { term, commit } = decodeHardState(data);
    return { hardState: { term, commit } };
  } catch (error) {
    // A record's type has no checksum, so bit rot can make its data undecodable.
    if (error instanceof ProtobufError) return {};
    throw error;
  }
}

// --- The database

/** One version of the database file, as its newest valid meta page describes it. */
interface DatabaseFile {
  readonly pageBytes: number;
  readonly consistentIndex: number;
  /** The pages in use, by number. */
  readonly pages: ReadonlyMap<number, PageView>;
  readonly path: readonly PageView[];
  readonly leaves: readonly PageView[];
  /** By revision: the page that holds its record. */
  readonly pageOfRevision: ReadonlyMap<number, number>;
}

const noFile: DatabaseFile = {
  pageBytes: 0,
  consistentIndex: 0,
  pages: new Map(),
  path: [],
  leaves: [],
  pageOfRevision: new Map(),
};

const consistentIndexKey = fromText('consistent_index');

function decodeFile(bytes: Uint8Array): DatabaseFile {
  try {
    return walkFile(bytes);
  } catch (error) {
    if (error instanceof BackendError || error instanceof MvccError) return noFile;
    throw error;
  }
}

function walkFile(bytes: Uint8Array): DatabaseFile {
  const { meta, root } = readDatabase(bytes);
  const { pageBytes } = meta;
  const source = new Pages(pageBytes, bytes);
  const pages = new Map<number, PageView>();
  const pageOfRevision = new Map<number, number>();
  const add = (id: number, kind: PageView['kind'], leaf?: NodeView): PageView => {
    const records = leaf === undefined ? [] : recordsOf(leaf);
    for (const { revision } of records) pageOfRevision.set(revision, id);
    const page = { id, kind, records: records.slice(-shown.leafRecords) };
    pages.set(id, page);
    return page;
  };
  for (const [id, isUsed] of walkPages(meta, (page) => source.fromFile(page)).entries())
    if (isUsed === 1) add(id, 'other');
  for (let id = 0; id < firstDataPage; id++) pages.set(id, metaPage(bytes, id, pageBytes));
  const addTree = (id: number, kind?: PageView['kind']): PageView[] => {
    const node = source.view(id);
    if (node.leaf) return [kind === undefined ? add(id, 'leaf', node) : add(id, kind)];
    add(id, kind ?? 'branch');
    return Array.from({ length: node.count }, (_, at) => addTree(node.childId(at), kind)).flat();
  };
  addTree(meta.root, 'buckets');
  /** Returns the pages from `id` down to a leaf. */
  const descend = (id: number, choose: (branch: NodeView) => number): number[] => {
    const node = source.view(id);
    return node.leaf ? [id] : [id, ...descend(node.childId(choose(node)), choose)];
  };
  const path = [metaSlot(meta.txid), ...descend(meta.root, (branch) => childIndex(branch, Buckets.key))];
  let leaves: PageView[] = [];
  if (root.bucket(Buckets.key) !== undefined) {
    const holderId = path.at(-1) as number;
    const holder = source.view(holderId);
    const header = holder.value(holder.lowerBound(Buckets.key));
    const keyRoot = decodeBucketHeader(header, holderId).root;
    if (keyRoot === 0) {
      // A small bucket has no page of its own. Its only leaf is stored inline, after its header.
      leaves = [add(holderId, 'buckets', new SerializedNode(header.subarray(bucketHeaderBytes)))];
      path.pop();
    } else {
      leaves = addTree(keyRoot);
      path.push(...descend(keyRoot, (branch) => branch.count - 1).slice(0, -1));
    }
  }
  return {
    pageBytes,
    consistentIndex: fromBigEndian64(root.bucket(Buckets.meta)?.get(consistentIndexKey)),
    pages,
    path: path.flatMap((id) => pages.get(id) ?? []),
    leaves,
    pageOfRevision,
  };
}

function recordsOf(leaf: NodeView): RevisionView[] {
  return Array.from({ length: leaf.count }, (_, at) => revisionView(leaf.key(at), leaf.value(at)));
}

function barePage(id: number, kind: PageView['kind']): PageView {
  return { id, kind, records: [] };
}

function metaPage(bytes: Uint8Array, id: number, pageBytes: number): PageView {
  const meta = decodeMeta(bytes, id * pageBytes);
  return { ...barePage(id, 'meta'), ...(meta && { meta: { txid: meta.txid, root: meta.root } }) };
}

/**
 * Describes a page that a commit has written and that no meta page leads to yet. Only its own contents can
 * tell which tree it belongs to.
 */
function unlinkedPage(bytes: Uint8Array, id: number): PageView {
  const node = new SerializedNode(bytes);
  if (node.count === 0) return barePage(id, 'other');
  const isOfRevisions = node.key(0)[8] === '_' && node.key(0)[0] === '\0';
  if (!node.leaf) return barePage(id, isOfRevisions ? 'branch' : 'buckets');
  if (!isOfRevisions) return barePage(id, node.isBucket(0) ? 'buckets' : 'other');
  const records = recordsOf(node);
  return { id, kind: 'leaf', records: records.slice(-shown.leafRecords) };
}

/** The database file as the viewer shows it, and the page of each revision that reads can find in it. */
export interface DecodedDatabase {
  readonly view: DatabaseView;
  readonly pageOfRevision: ReadonlyMap<number, number>;
}

/**
 * Reads the backend's file. `written` has the offsets of the writes since its last sync. The bytes alone do
 * not show all of those, because a free page can be written with the contents that it already has.
 */
export function readBackend(
  disk: VirtualDisk,
  isSyncing: boolean,
  written: ReadonlySet<number>,
): DecodedDatabase {
  const cachedBytes = disk.peek(dbPath) ?? emptyBytes;
  const durableBytes = disk.peekDurable(dbPath) ?? emptyBytes;
  const [cached, durable] = [decodeFile(cachedBytes), decodeFile(durableBytes)];
  const { pageBytes } = durable;
  const pageCount = pageBytes === 0 ? 0 : Math.floor(durableBytes.length / pageBytes);
  const pages = Array.from(
    { length: pageCount },
    (_, id) => durable.pages.get(id) ?? barePage(id, cached.pages.has(id) ? 'new' : 'free'),
  );
  const unsynced: PageView[] = [];
  const pageOfRevision = new Map(cached.pageOfRevision);
  const cachedPages = pageBytes === 0 ? 0 : Math.floor(cachedBytes.length / pageBytes);
  for (let id = 0; id < cachedPages; id++) {
    const start = id * pageBytes;
    const bytes = cachedBytes.subarray(start, start + pageBytes);
    if (!written.has(start) && bytes.every((byte, at) => byte === durableBytes[start + at])) continue;
    const known = cached.pages.get(id);
    const whole = known === undefined ? withOverflow(cachedBytes, id, pageBytes) : null;
    const page = known ?? (whole === null ? barePage(id, 'other') : unlinkedPage(whole, id));
    if (whole !== null) id += whole.length / pageBytes - 1;
    for (const { revision } of page.records) pageOfRevision.set(revision, page.id);
    unsynced.push(page);
  }
  const view = {
    pageBytes,
    pages: pages.slice(0, shown.pages),
    pageCount,
    freeCount: pages.filter(({ kind }) => kind === 'free').length,
    consistentIndex: durable.consistentIndex,
    path: durable.path,
    leaves: durable.leaves.slice(-shown.leaves),
    leafCount: durable.leaves.length,
    unsynced,
    copyBytes: Math.max(0, disk.sizeBytes(`${dbPath}.tmp.0`)),
    isSyncing,
  };
  return { view, pageOfRevision };
}

/** Returns a page with its overflow pages, or null if it is not a valid branch or leaf. */
function withOverflow(file: Uint8Array, id: number, pageBytes: number): Uint8Array | null {
  try {
    return checkPage(new Pages(pageBytes, file).fromFile(id), id, noBounds).bytes;
  } catch (error) {
    if (error instanceof BackendError) return null;
    throw error;
  }
}
