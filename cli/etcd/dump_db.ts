/**
 * `detcd etcd dump-db` prints a bbolt file from detcd or etcd: its meta pages, page counts and buckets, or
 * one bucket's key-value pairs. It reads as much of a damaged file as it can.
 */
import { statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { permission } from '../../core/api/auth.ts';
import { alarmMember } from '../../core/api/maintenance.ts';
import { type ByteString, fromText, toBytes } from '../../core/base/bytes.ts';
import { ProtobufError, ProtobufReader } from '../../core/base/protobuf.ts';
import { DiskError } from '../../core/ports.ts';
import { ReadOnlyDisk } from '../../core/serve/host/disk.ts';
import { readDatabase } from '../../core/storage/backend/database.ts';
import {
  BackendError,
  decodeMeta,
  firstDataPage,
  type Meta,
  newestMeta,
  PageFlag,
  readPageHeader,
} from '../../core/storage/backend/page.ts';
import { unusedPages, walkPages } from '../../core/storage/backend/page_check.ts';
import { type BucketReader, Pages } from '../../core/storage/backend/tree.ts';
import { decodeKeyValue, decodeRevision } from '../../core/store/mvcc/revision.ts';
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import { sharedOption } from '../shared/flag_values.ts';
import { messageFormatOf } from '../data_directory/entry_text.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { plural, type Style, styleFor } from '../../sim/report/format.ts';
import { recordOpenedPath } from '../../sim/files/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import {
  base64,
  formatFields,
  hexBytes,
  hexId,
  jsonText,
  type MessageFormat,
  quoted,
} from '../data_directory/readable.ts';

/** Defines `detcd etcd dump-db`. */
export function defineDumpDb(command: CliCommand): void {
  command
    .explain(
      `Prints a database file (member/snap/db, or a snapshot that etcdctl saved): its meta pages, pages and
      buckets; with BUCKET its pairs. FILE may also be a data directory. Nothing is changed. Password
      hashes are hidden, except with --json. The values of keys are always shown.`,
    )
    .arguments('<FILE> [BUCKET]')
    .addOption(sharedOption('limit'))
    .json('(with keys and values in base64)')
    .exitCodes('0 the file is intact, 1 it is damaged, 2 a usage error')
    .runs(dumpDatabase);
}

function dumpDatabase(
  path: string,
  bucket: string | undefined,
  flags: JsonFlags & { limit?: number },
): number {
  const limit = flags.limit ?? Infinity;
  const file = readFile(path);
  const dump = dumpDb(file);
  const json = flags.json === true;
  const style = styleFor(process.stdout);
  const exitCode = dump.damage === null ? exitCodes.passed : exitCodes.failed;
  if (bucket === undefined || dump.pages === null) {
    if (json) printJson(dbJson(dump));
    else print(dbText(dump, style));
    return exitCode;
  }
  const pairs = dumpPairs(file, bucket, limit) ?? [];
  const total = bucketSize(dump, bucket, path);
  if (json) printJson(pairsJson(bucket, pairs, total));
  else print(pairsText(bucket, pairs, total, style));
  return exitCode;
}

function bucketSize({ buckets }: DbDump, wanted: string, path: string): number {
  const found = buckets.find((bucket) => bucket.name === wanted);
  if (found !== undefined) return found.keys;
  const known = buckets.map((bucket) => bucket.name).join(', ');
  const has = known === '' ? 'It has none.' : `It has: ${known}.`;
  throw new UsageError(`${path} has no bucket "${wanted}". ${has}`);
}

/**
 * The paths at which to look for the database, if the user named a data directory, its `member` or its
 * `member/snap`.
 */
const places = ['member/snap/db', 'snap/db', 'db'] as const;

function readFile(path: string): Uint8Array {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) throw new UsageError(`${path}: no such file or directory.`);
  recordOpenedPath(path);
  const isDirectory = found.isDirectory();
  const disk = new ReadOnlyDisk(isDirectory ? path : dirname(path));
  const inside = isDirectory ? places.find((place) => disk.sizeBytes(place) >= 0) : basename(path);
  if (inside === undefined) {
    throw new UsageError(`${path}: expected a database file or a data directory with member/snap/db.`);
  }
  try {
    return disk.read(inside, 0, disk.sizeBytes(inside));
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    throw new UsageError(`${path}: ${error.message}`);
  }
}

// --- Formatting

/** Formats the dump for the terminal. */
function dbText(dump: DbDump, style: Style): string {
  const { fileBytes, metas, pages, buckets, damage } = dump;
  const out = [style(`a database of ${plural(fileBytes, 'byte')}`, 'bold'), '', 'meta pages'];
  metas.forEach((meta, slot) => out.push(`  ${slot}  ${metaText(meta)}`));
  if (pages !== null) {
    const counts = Object.entries(pages).map(([kind, count]) => `${grouped(count)} ${kind}`);
    out.push('', 'pages', `  ${counts.join(', ')}`, '', 'buckets');
    const width = Math.max(0, ...buckets.map(({ name }) => plainName(name).length));
    for (const { name, keys, keyBytes, valueBytes } of buckets) {
      const bytes = `${grouped(keyBytes)} + ${plural(valueBytes, 'byte')} of keys and values`;
      out.push(`  ${plainName(name).padEnd(width)}  ${plural(keys, 'key')}, ${bytes}`);
    }
  }
  if (buckets.length === 0 && pages !== null) out.push('  none');
  if (damage !== null) {
    out.push('', style('DAMAGED', 'red'), `  ${damage}`);
    if (dump.otherStateWhole) {
      out.push(
        '  The previous state, in the other meta page, is intact. A crash during a commit can cause this.',
      );
    }
  }
  return out.join('\n');
}

function plainName(name: DbDump['buckets'][number]['name']): string {
  return quoted(toBytes(name)).slice(1, -1);
}

function metaText({ meta, current }: DumpedMeta): string {
  if (meta === null) return 'no valid meta page';
  const { txid, root, freelist, highWater, pageBytes } = meta;
  const list = freelist === null ? 'not stored' : `in page ${freelist}`;
  const suffix = current ? ', current' : '';
  return `transaction ${txid}${suffix}: root in page ${root}, free list ${list}, ${plural(highWater, 'page')} of ${grouped(pageBytes)} bytes`;
}

/** Formats a bucket's pairs, one per line. */
function pairsText(bucket: string, pairs: readonly DumpedPair[], total: number, style: Style): string {
  const lines = pairs.map((pair) => formatPair(bucket, pair));
  const more = total - pairs.length;
  if (more > 0) lines.push(style(`and ${plural(more, 'more key')}`, 'dim'));
  return lines.length === 0 ? '(no keys)' : lines.join('\n');
}

/** Converts the dump for --json. */
function dbJson(dump: DbDump): unknown {
  return { ...dump, buckets: dump.buckets.map((bucket) => ({ ...bucket, name: plainName(bucket.name) })) };
}

function pairsJson(bucket: string, pairs: readonly DumpedPair[], total: number): unknown {
  return {
    bucket,
    total,
    pairs: pairs.map((pair) => {
      return { text: formatPair(bucket, pair), key: base64(pair.key), value: base64(pair.value) };
    }),
  };
}

type PairFormatter = (key: Uint8Array, value: Uint8Array) => string;

const lease: MessageFormat = { 1: ['id', 'id'], 2: ['ttl', 'number'], 3: ['remaining_ttl', 'number'] };
/** The fields of etcd's `authpb.User` record. `role` below does the same for `authpb.Role`. */
const user: MessageFormat = {
  1: ['name', 'text'],
  2: ['password_hash', 'secret'],
  3: ['role', 'text'],
  4: ['options', { 1: ['no_password', 'flag'] }],
};
const role: MessageFormat = { 1: ['name', 'text'], 2: ['permission', messageFormatOf(permission)] };
const alarm = messageFormatOf(alarmMember);

/** The formatter for each of etcd's buckets. */
const bucketFormatters: Readonly<Record<string, PairFormatter>> = {
  key: revisionPair,
  meta: metaPair,
  lease: (key, value) => `${hexBytes(key)}: ${formatFields(new ProtobufReader(value), lease)}`,
  auth: authPair,
  authUsers: (key, value) => `${quoted(key)}: ${formatFields(new ProtobufReader(value), user)}`,
  authRoles: (key, value) => `${quoted(key)}: ${formatFields(new ProtobufReader(value), role)}`,
  alarm: (key) => formatFields(new ProtobufReader(key), alarm),
  cluster: (key, value) => `${plainKey(key)}: ${jsonText(value, jsonBytesMax)}`,
  members: (key, value) => `${plainKey(key)}: ${jsonText(value, jsonBytesMax)}`,
  members_removed: (key, value) => `${plainKey(key)}: ${quoted(value)}`,
};
const jsonBytesMax = 1024;

/** Formats one pair. Falls back to raw bytes if it is not valid for its bucket. */
function formatPair(bucket: string, pair: DumpedPair): string {
  const { key, value, isBucket } = pair;
  if (isBucket) return `${quoted(key)}: a bucket`;
  try {
    return (bucketFormatters[bucket] ?? rawPair)(key, value);
  } catch (error) {
    if (!(error instanceof ProtobufError || error instanceof RangeError)) throw error;
    return rawPair(key, value);
  }
}

function rawPair(key: Uint8Array, value: Uint8Array): string {
  return `${quoted(key)}: ${quoted(value)}`;
}

function plainKey(key: Uint8Array): string {
  return quoted(key).slice(1, -1);
}

function revisionText(bytes: Uint8Array): string {
  const { revision, tombstone } = decodeRevision(bytes);
  return `${revision.main}/${revision.sub}${tombstone ? ' deletes' : ''}`;
}

function revisionPair(key: Uint8Array, value: Uint8Array): string {
  const { tombstone } = decodeRevision(key);
  const kv = decodeKeyValue(new ProtobufReader(value));
  const head = `${revisionText(key)} ${quoted(toBytes(kv.key))}`;
  if (tombstone) return head;
  const held = kv.lease === 0n ? '' : `, lease ${hexId(kv.lease)}`;
  const numbers = `create ${kv.create_revision}, mod ${kv.mod_revision}, version ${kv.version}${held}`;
  return `${head} = ${quoted(toBytes(kv.value))} (${numbers})`;
}

const uint64Bytes = 8;

function bigEndian(bytes: Uint8Array): string {
  if (bytes.length !== uint64Bytes) throw new RangeError('expected a 64-bit number');
  return new DataView(bytes.buffer, bytes.byteOffset, uint64Bytes).getBigUint64(0).toString();
}

function metaPair(key: Uint8Array, value: Uint8Array): string {
  const name = plainKey(key);
  if (name === 'consistent_index' || name === 'term') return `${name}: ${bigEndian(value)}`;
  if (name === 'scheduledCompactRev' || name === 'finishedCompactRev')
    return `${name}: ${revisionText(value)}`;
  if (name === 'confState') return `${name}: ${jsonText(value, jsonBytesMax)}`;
  return `${name}: ${quoted(value)}`;
}

function authPair(key: Uint8Array, value: Uint8Array): string {
  const name = plainKey(key);
  if (name === 'authRevision') return `${name}: ${bigEndian(value)}`;
  if (name === 'authEnabled') return `${name}: ${value[0] === 1 ? 'true' : 'false'}`;
  return rawPair(key, value);
}

// --- reading the file

interface DumpedMeta {
  /** Null if the page is not a meta page or its checksum is wrong. */
  readonly meta: Meta | null;
  readonly current: boolean;
}

interface PageCounts {
  readonly meta: number;
  readonly branch: number;
  readonly leaf: number;
  readonly freelist: number;
  /** Pages that continue a branch, leaf or freelist. */
  readonly overflow: number;
  readonly free: number;
}

interface DumpedBucket {
  readonly name: ByteString;
  readonly keys: number;
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly sequence: number;
}

interface DumpedPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly isBucket: boolean;
}

interface DbDump {
  readonly fileBytes: number;
  readonly metas: readonly [DumpedMeta, DumpedMeta];
  /** Null if the tree is corrupt. */
  readonly pages: PageCounts | null;
  readonly buckets: readonly DumpedBucket[];
  /** The problem, or null if the file is intact. The pages and buckets may still be readable. */
  readonly damage: string | null;
  /**
   * A database has two meta pages, for its last two commits. This is true if the newer commit's tree is
   * corrupt but the older commit's tree is intact.
   */
  readonly otherStateWhole: boolean;
}

/** The page size to assume if no meta page is valid. */
const usualPageBytes = 4096;

/** Reads as much of a database file as is valid. Reports corruption in the result instead of throwing. */
function dumpDb(file: Uint8Array): DbDump {
  const current = attempt(() => newestMeta(file));
  const pageBytes = current.value?.pageBytes ?? usualPageBytes;
  const both = [decodeMeta(file, 0), decodeMeta(file, pageBytes)] as const;
  const isCurrent = (meta: Meta | null) => meta !== null && meta.txid === current.value?.txid;
  const metas = [
    { meta: both[0], current: isCurrent(both[0]) },
    { meta: both[1], current: isCurrent(both[1]) },
  ] as const;
  const head = { fileBytes: file.length, metas, otherStateWhole: false };
  if (current.value === null) return { ...head, pages: null, buckets: [], damage: current.error };
  const read = attempt(() => ({
    pages: countPages(file, current.value as Meta),
    buckets: listBuckets(file),
  }));
  if (read.value !== null) return { ...head, ...read.value, damage: metaDamage(both) };
  const other = metas.find((one) => one.meta !== null && !one.current)?.meta ?? null;
  const otherStateWhole = other !== null && attempt(() => countPages(file, other)).value !== null;
  return { ...head, pages: null, buckets: [], damage: read.error, otherStateWhole };
}

/**
 * Describes an invalid meta page, or returns null if both are valid. With one invalid meta page the file
 * still opens, but that page may have held the latest commit.
 */
function metaDamage(metas: readonly (Meta | null)[]): string | null {
  const slot = metas.indexOf(null);
  return slot < 0
    ? null
    : `page ${slot}: expected a meta page, found none or a wrong checksum; it may have been the newer one`;
}

function attempt<Result>(work: () => Result): { readonly value: Result | null; readonly error: string } {
  try {
    return { value: work(), error: '' };
  } catch (error) {
    if (!(error instanceof BackendError)) throw error;
    return { value: null, error: error.message };
  }
}

function countPages(file: Uint8Array, meta: Meta): PageCounts {
  if (meta.highWater * meta.pageBytes > file.length) {
    throw new BackendError('corruptPage', -1, `${meta.highWater} pages`, `a file of ${file.length} bytes`);
  }
  const pages = new Pages(meta.pageBytes, file);
  const used = walkPages(meta, (pageId) => pages.fromFile(pageId));
  const counts = {
    meta: firstDataPage,
    branch: 0,
    leaf: 0,
    freelist: 0,
    overflow: 0,
    free: unusedPages(used).length,
  };
  for (let id = firstDataPage; id < meta.highWater; id++) {
    if (used[id] === 0) continue;
    const { flags, overflow } = readPageHeader(file, id * meta.pageBytes);
    if (flags === PageFlag.branch) counts.branch++;
    else if (flags === PageFlag.leaf) counts.leaf++;
    else counts.freelist++;
    counts.overflow += overflow;
    id += overflow;
  }
  return counts;
}

function listBuckets(file: Uint8Array): readonly DumpedBucket[] {
  const { root } = readDatabase(file);
  const names = root.cursor();
  const buckets: DumpedBucket[] = [];
  for (let found = names.first(); found; found = names.next()) {
    const bucket = root.bucket(names.key);
    if (bucket !== undefined) buckets.push({ name: names.key, ...countKeys(bucket) });
  }
  return buckets;
}

function countKeys(bucket: BucketReader): Omit<DumpedBucket, 'name'> {
  const cursor = bucket.cursor();
  let keys = 0;
  let keyBytes = 0;
  let valueBytes = 0;
  for (let found = cursor.first(); found; found = cursor.next()) {
    keys++;
    keyBytes += cursor.key.length;
    valueBytes += cursor.value.length;
  }
  return { keys, keyBytes, valueBytes, sequence: bucket.sequence };
}

/** Returns a bucket's pairs in key order, or null if there is no such bucket. Throws BackendError. */
function dumpPairs(file: Uint8Array, bucketName: string, limit: number): readonly DumpedPair[] | null {
  const bucket = readDatabase(file).root.bucket(fromText(bucketName));
  if (bucket === undefined) return null;
  const cursor = bucket.cursor();
  const pairs: DumpedPair[] = [];
  for (let found = cursor.first(); found && pairs.length < limit; found = cursor.next()) {
    pairs.push({ key: toBytes(cursor.key), value: cursor.value, isBucket: cursor.isBucket });
  }
  return pairs;
}
