/**
 * Reads real data directories as the initial state of a simulation. A single directory runs as a one-member
 * cluster. Several directories must cover every member of one cluster exactly once.
 */
import { type ByteString, equalBytes, fromText, toText } from '../../core/base/bytes.ts';
import { NodeIdTable } from '../../core/base/ids.ts';
import { type Disk, DiskError } from '../../core/ports.ts';
import { EntryType } from '../../core/raft/entry.ts';
import { asV2, ConfChangeType } from '../../core/raft/membership.ts';
import { confChangeOf } from '../../core/raft/wire.ts';
import { directoryVersion } from '../../core/server/directory_version.ts';
import { Buckets } from '../../core/storage/backend/bucket_names.ts';
import { readDatabase } from '../../core/storage/backend/database.ts';
import { BackendError } from '../../core/storage/backend/page.ts';
import {
  formatSnapDbName,
  parseSnapName,
  Publisher,
  Snapshotter,
} from '../../core/storage/snap/snapshotter.ts';
import { WalError } from '../../core/storage/wal/record.ts';
import { noSnapshot, verifyWal } from '../../core/storage/wal/recover.ts';
import { scheduledCompactKey } from '../../core/store/mvcc/compaction.ts';
import { decodeRecord, decodeRevision, parseRevisionKey } from '../../core/store/mvcc/revision.ts';
import { releaseOf } from '../../core/version.ts';
import { type ImportedDirectory, recordOf } from '../../sim/services/etcd/state/cluster_state.ts';
import type { ImportedRecord, RunOptions } from '../../sim/trace/run_info.ts';
import { type DumpedSnap, dumpSnaps, dumpWal, findMember, type WalDump } from './member_files.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { plural } from '../../sim/report/format.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { hexId } from './readable.ts';

export interface ImportedMember {
  /** The path as the user wrote it. */
  readonly path: string;
  readonly inspection: DirectoryInspection;
  readonly directory: ImportedDirectory;
}

/**
 * Reads the directories of one member or of a whole cluster. Sorts them by member id, so that argument order
 * does not affect the run. Throws a UsageError that names the invalid directory.
 */
export function readImports(paths: readonly string[]): readonly ImportedMember[] {
  const found = paths.map((path) => readOne(path));
  found.sort((a, b) => compareIds(a.directory.node, b.directory.node));
  checkTogether(found);
  return found;
}

function compareIds(a: bigint, b: bigint): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function readOne(path: string): ImportedMember {
  const place = findMember(path);
  if (place.wal !== 'member/wal') {
    throw new UsageError(`${path}: expected the data directory itself, the one that holds member/.`);
  }
  const { disk } = place;
  try {
    return {
      path,
      inspection: inspectDirectory(disk),
      directory: readDirectory(disk, dumpWal(disk, place.wal)),
    };
  } catch (error) {
    if (!(error instanceof DiskError || error instanceof WalError)) throw error;
    throw new UsageError(`${path}: ${error.message}`);
  }
}

/**
 * Throws UsageError unless the directories cover every member of one cluster exactly once. A single directory
 * is always accepted.
 */
function checkTogether(found: readonly ImportedMember[]): void {
  const [first] = found;
  if (first === undefined || found.length === 1) return;
  const fail = (what: string): never => {
    throw new UsageError(what);
  };
  const pathByMember = new Map<bigint, string>();
  for (const { path, directory } of found) {
    const { node, cluster } = directory;
    if (cluster !== first.directory.cluster) {
      const clusters = `${first.path} belongs to cluster ${hexId(first.directory.cluster)}, ${path} to cluster ${hexId(cluster)}`;
      fail(`${clusters}: expected members of one cluster.`);
    }
    const other = pathByMember.get(node);
    if (other !== undefined) fail(`${other} and ${path} both belong to member ${hexId(node)}.`);
    pathByMember.set(node, path);
  }
  // The member with the highest commit index has the newest membership.
  const newest = found.reduce((a, b) =>
    b.inspection.wal.hardState.commit > a.inspection.wal.hardState.commit ? b : a,
  );
  const { members } = newest.inspection;
  for (const { path, directory } of found) {
    if (!members.includes(directory.node)) {
      fail(`${path}: member ${hexId(directory.node)} is not in the cluster, according to ${newest.path}.`);
    }
  }
  const missing = members.filter((member) => !pathByMember.has(member)).map(hexId);
  if (missing.length > 0) {
    const expected = `expected the directories of all ${members.length} members, or of exactly one`;
    fail(`${expected}; missing: ${missing.join(', ')}.`);
  }
}

// --- Comparing the members' databases

interface StoredRevisions {
  /** The records by revision key, in order. */
  readonly values: ReadonlyMap<ByteString, Uint8Array>;
  /** Revisions up to this one may have been compacted away. */
  readonly compacted: number;
  readonly last: number;
}

/**
 * Describes the first revision at which a member's database differs from the first member's. Compares only
 * the range of revisions that both have, and skips members without a database. Returns null if they agree.
 */
export function firstDifference(found: readonly ImportedMember[]): string | null {
  const [first, ...others] = found.flatMap(({ path, directory }) => {
    const file = directory.files.find((each) => each.path === dbPath);
    return file === undefined ? [] : [{ path, held: storedRevisions(file.bytes) }];
  });
  if (first === undefined) return null;
  for (const other of others) {
    const from = Math.max(first.held.compacted, other.held.compacted);
    const to = Math.min(first.held.last, other.held.last);
    const [one, two] = [first.held.values, other.held.values];
    for (const key of [...one.keys(), ...two.keys()]) {
      const { main } = parseRevisionKey(key).revision;
      if (main <= from || main > to) continue;
      const [mine, theirs] = [one.get(key), two.get(key)];
      if (mine !== undefined && theirs !== undefined && equalBytes(mine, theirs)) continue;
      const name = JSON.stringify(toText(decodeRecord(key, (mine ?? theirs) as Uint8Array).kv.key));
      return `${first.path} and ${other.path} differ in the key ${name}, at revision ${main}`;
    }
  }
  return null;
}

function storedRevisions(file: Uint8Array): StoredRevisions {
  const { root } = readDatabase(file);
  const values = new Map<ByteString, Uint8Array>();
  const cursor = root.bucket(Buckets.key)?.cursor();
  for (let more = cursor?.first() ?? false; more; more = cursor?.next() ?? false)
    if (cursor !== undefined) values.set(cursor.key, cursor.value);
  const newest = [...values.keys()].at(-1);
  const compacted = root.bucket(Buckets.meta)?.get(scheduledCompactKey);
  return {
    values,
    compacted: compacted === undefined ? 0 : decodeRevision(compacted).revision.main,
    last: newest === undefined ? 0 : parseRevisionKey(newest).revision.main,
  };
}

// --- Replaying a run that used imported directories

/**
 * Reads the directories that a trace was recorded on. Throws UsageError if `paths` is missing or does not
 * match the trace.
 */
export function importsFor(
  trace: string,
  { imported }: RunOptions,
  paths: readonly string[] = [],
): readonly ImportedMember[] {
  if (imported === undefined) {
    if (paths.length === 0) return [];
    throw new UsageError(`--import: ${trace} was not recorded on imported directories.`);
  }
  if (paths.length === 0) {
    throw new UsageError(
      `${trace} was recorded on imported directories; name them with --import DIR...: ${imported.map(recordText).join('; ')}.`,
    );
  }
  const found = readImports(paths);
  if (found.length !== imported.length) {
    throw new UsageError(
      `--import: ${trace} was recorded on ${plural(imported.length, 'directory', 'directories')}, got ${found.length}.`,
    );
  }
  found.forEach(({ path, directory }, i) => {
    const expected = recordText(imported[i] as ImportedRecord);
    const given = recordText(recordOf(directory));
    if (given === expected) return;
    throw new UsageError(
      `--import: ${path} is not what ${trace} was recorded on: expected ${expected}, found ${given}.`,
    );
  });
  return found;
}

function recordText({ member, cluster, files, bytes, crc32c }: ImportedRecord): string {
  return `member ${member} of cluster ${cluster} with ${plural(files, 'file')}, ${grouped(bytes)} bytes, crc32c ${crc32c}`;
}

// --- one directory

const walDirectory = 'member/wal';
const snapDirectory = 'member/snap';
const dbPath = 'member/snap/db';

/**
 * The largest data directory that can be imported. A simulated disk keeps two copies of everything in memory.
 */
const bytesMax = 256 * 1024 * 1024;

/** The contents of a data directory, and whether a member can start from it. */
interface DirectoryInspection {
  readonly wal: WalDump;
  readonly snaps: readonly DumpedSnap[];
  /** The etcd version that the directory needs, such as `3.7.0`, or null if it names none. */
  readonly version: string | null;
  /** Whether the database has auth enabled. */
  readonly hasAuth: boolean;
  /** The database's consistent index, or null if there is no readable database. */
  readonly appliedIndex: number | null;
  /** The voters and learners as of the WAL's commit index. */
  readonly members: readonly bigint[];
  /** The reasons why a member cannot start from the directory. Empty if it can. */
  readonly faults: readonly string[];
}

/** Runs a member's startup checks on a data directory without modifying it. */
export function inspectDirectory(disk: Disk): DirectoryInspection {
  const wal = dumpWal(disk, walDirectory);
  const snaps = dumpSnaps(disk, snapDirectory, wal);
  const faults: string[] = [];
  const newest = snaps.filter(({ status }) => status === 'valid').at(-1);
  const version = directoryVersion(disk);
  const needsSnapFile = releaseOf(version ?? '') < snapFilesUnusedSince;
  const mark =
    (needsSnapFile
      ? parseSnapName(newest?.name ?? '')
      : wal.snapshots.findLast(({ index }) => index <= wal.hardState.commit)) ?? noSnapshot;
  try {
    verifyWal(disk, walDirectory, mark);
  } catch (error) {
    if (!(error instanceof WalError || error instanceof DiskError)) throw error;
    faults.push(error.message);
  }
  const appliedIndex = readAppliedIndex(disk, mark.index, faults);
  // A newly received snapshot can be ahead of the last entry.
  const last = Math.max(wal.entries.at(-1)?.entry.index ?? 0, mark.index);
  if (appliedIndex !== null && appliedIndex > last) {
    faults.push(`the database has applied index ${appliedIndex}, but the log ends at ${last}`);
  }
  const received = disk.sizeBytes(`${snapDirectory}/${formatSnapDbName(mark.index)}`) >= 0;
  if (appliedIndex !== null && appliedIndex < mark.index && !received) {
    faults.push(
      `the database has applied index ${appliedIndex}, but the snapshot is at index ${mark.index} and its .snap.db file is missing`,
    );
  }
  const base =
    !needsSnapFile && appliedIndex !== null && appliedIndex >= mark.index
      ? membersInDatabase(disk, appliedIndex)
      : membersInSnapshot(disk, newest?.name);
  const hasAuth =
    appliedIndex !== null && rootOf(disk).bucket(Buckets.auth)?.get(fromText('authEnabled'))?.[0] === 1;
  return { wal, snaps, version, hasAuth, appliedIndex, members: membersOf(base, wal), faults };
}

/**
 * Since 3.7, a member starts from the WAL's record of a snapshot, and takes the members from its database.
 */
const snapFilesUnusedSince = releaseOf('3.7.0');

/** The voters and learners after the entry at `index`. */
interface MembersAt {
  readonly index: number;
  readonly ids: readonly bigint[];
}

function membersInSnapshot(disk: Disk, name: string | undefined): MembersAt {
  if (name === undefined) return { index: 0, ids: [] };
  const ids = new NodeIdTable();
  const snapshotter = new Snapshotter(disk, snapDirectory, new Publisher(disk, 0), ids);
  const { index, confState } = snapshotter.load(name).metadata;
  return { index, ids: [...confState.voters, ...confState.learners].map((id) => ids.foreign(id)) };
}

function rootOf(disk: Disk) {
  return readDatabase(disk.read(dbPath, 0, disk.sizeBytes(dbPath))).root;
}

function membersInDatabase(disk: Disk, index: number): MembersAt {
  const cursor = rootOf(disk).bucket(Buckets.members)?.cursor();
  const ids: bigint[] = [];
  for (let more = cursor?.first() ?? false; more; more = cursor?.next() ?? false)
    if (/^[0-9a-f]{1,16}$/.test(cursor?.key ?? '')) ids.push(BigInt(`0x${cursor?.key}`));
  return { index, ids };
}

/** Updates the members with the committed membership changes that follow. */
function membersOf({ index: from, ids: first }: MembersAt, wal: WalDump): readonly bigint[] {
  const ids = new NodeIdTable();
  const members = new Set(first.map((id) => ids.local(id)));
  for (const { entry, replaced } of wal.entries) {
    const { index, type } = entry;
    if (replaced || type === EntryType.normal || index <= from || index > wal.hardState.commit) continue;
    for (const change of asV2(confChangeOf(entry, ids)).changes) {
      if (change.type === ConfChangeType.removeNode) members.delete(change.nodeId);
      else if (change.type !== ConfChangeType.updateNode) members.add(change.nodeId);
    }
  }
  return [...members].map((member) => ids.foreign(member));
}

/**
 * Returns the index of the last entry applied to the database, or null if the database is missing or corrupt.
 * Adds any problem to `faults`. A missing database is a problem only if there is a snapshot. Otherwise
 * replaying the whole log rebuilds the database.
 */
function readAppliedIndex(disk: Disk, snapshotIndex: number, faults: string[]): number | null {
  const size = disk.sizeBytes(dbPath);
  if (size < 0) {
    if (snapshotIndex > 0) faults.push(`${dbPath} is missing, and the log starts after a snapshot`);
    return null;
  }
  try {
    const meta = readDatabase(disk.read(dbPath, 0, size)).root.bucket(Buckets.meta);
    const bytes = meta?.get(fromText('consistent_index'));
    if (bytes?.length !== 8) return 0;
    return Number(new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0));
  } catch (error) {
    if (!(error instanceof BackendError)) throw error;
    faults.push(`${dbPath}: ${error.message}`);
    return null;
  }
}

/** Reads the files that a member needs. Throws UsageError if they are too large for a simulated disk. */
export function readDirectory(disk: Disk, { node, cluster }: WalDump): ImportedDirectory {
  const files: { path: string; bytes: Uint8Array }[] = [];
  let total = 0;
  for (const directory of [walDirectory, snapDirectory]) {
    for (const name of disk.list(directory)) {
      const path = `${directory}/${name}`;
      const size = disk.sizeBytes(path);
      // Skip directories and temporary files.
      if (size < 0 || name.endsWith('.tmp')) continue;
      if (directory === snapDirectory && total + size > bytesMax) throw tooLarge();
      const read = disk.read(path, 0, size);
      const bytes = directory === walDirectory ? trimPreallocation(read) : read;
      total += bytes.length;
      if (total > bytesMax) throw tooLarge();
      files.push({ path, bytes });
    }
  }
  return { node, cluster, directories: ['member', walDirectory, snapDirectory], files };
}

function tooLarge(): UsageError {
  return new UsageError(
    `the directory holds more than ${bytesMax / 1024 / 1024} MiB, which is the limit of a simulated disk.`,
  );
}

const pageBytes = 4096;

/**
 * Trims most of a WAL segment's preallocated zeros. Keeps at least one zero page, so that the end of the log
 * reads the same.
 */
function trimPreallocation(bytes: Uint8Array): Uint8Array {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  const kept = (Math.floor(end / pageBytes) + 2) * pageBytes;
  return bytes.slice(0, Math.min(bytes.length, kept));
}
