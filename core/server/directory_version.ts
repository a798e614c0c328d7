/**
 * Finds which etcd release a data directory needs, without modifying it. Three places can name one:
 *
 *     the backend's `clusterVersion`   the oldest release among the members, since 2.1
 *     the backend's `storageVersion`   the release whose schema the backend has, since 3.6
 *     the WAL                          a change of the cluster version that the backend has not applied yet
 *
 * An older server would skip the requests that it does not know, so it must not start on the directory.
 */
import { readRaftEntry } from '../api/raft_request.ts';
import { fromBigEndian64, fromBytes, fromText, toText } from '../base/bytes.ts';
import { ProtobufError, ProtobufReader } from '../base/protobuf.ts';
import { type Disk, DiskError } from '../ports.ts';
import { type Entry, EntryType } from '../raft/entry.ts';
import { readEntry } from '../raft/wire.ts';
import { Buckets } from '../storage/backend/bucket_names.ts';
import { readDatabase } from '../storage/backend/database.ts';
import { BackendError } from '../storage/backend/page.ts';
import type { BucketReader } from '../storage/backend/tree.ts';
import { formatSegmentName, RecordType, SegmentReader, WalError } from '../storage/wal/record.ts';
import { listSegments } from '../storage/wal/recover.ts';
import { membershipWriteOf } from '../store/v2/membership_keys.ts';
import { decodeV2Request } from '../store/v2/request.ts';
import { releaseOf } from '../version.ts';
import { dbPath, walDirectory } from './boot.ts';
import { clusterVersionName } from './state.ts';

/**
 * Returns the newest version that the directory names, such as `3.7.0`, or null if it names none. It skips
 * what is missing or corrupt, which a start reports better.
 */
export function directoryVersion(disk: Disk): string | null {
  const versions: (string | null)[] = [];
  let applied = 0;
  ignoreDamage(() => {
    const { root } = readDatabase(disk.read(dbPath, 0, Math.max(0, disk.sizeBytes(dbPath))));
    applied = fromBigEndian64(root.bucket(Buckets.meta)?.get(fromText('consistent_index')));
    versions.push(databaseVersion(root));
  });
  ignoreDamage(() => {
    for (const entry of entriesAfter(disk, applied)) ignoreDamage(() => versions.push(versionSetBy(entry)));
  });
  return newest(versions);
}

/** Returns the newest version that a backend names, or null. `root` is its root bucket. */
export function databaseVersion(root: Pick<BucketReader, 'bucket'>): string | null {
  const stored = [
    root.bucket(Buckets.cluster)?.get(clusterVersionName),
    root.bucket(Buckets.meta)?.get(fromText('storageVersion')),
  ];
  return newest(stored.map((bytes) => (bytes === undefined ? null : toText(fromBytes(bytes)))));
}

function newest(versions: readonly (string | null)[]): string | null {
  return versions.reduce((best, each) => (releaseOf(each ?? '') > releaseOf(best ?? '') ? each : best), null);
}

function ignoreDamage(read: () => unknown): void {
  try {
    read();
  } catch (error) {
    if (![BackendError, DiskError, WalError, ProtobufError].some((type) => error instanceof type))
      throw error;
  }
}

function* entriesAfter(disk: Disk, index: number): Generator<Entry> {
  const segments = listSegments(disk, walDirectory);
  const first = segments.findLastIndex(({ firstIndex }) => firstIndex <= index);
  for (const segment of segments.slice(Math.max(0, first))) {
    const path = `${walDirectory}/${formatSegmentName(segment)}`;
    const reader = new SegmentReader(disk.read(path, 0, disk.sizeBytes(path)), 0);
    while (reader.next()) {
      const entry = reader.type === RecordType.entry ? readEntry(new ProtobufReader(reader.data)) : null;
      if (entry !== null && entry.index > index) yield entry;
    }
  }
}

/** Up to 3.5, a leader sets the cluster version with a v2 request. */
function versionSetBy({ type, data }: Entry): string | null {
  if (type !== EntryType.normal) return null;
  const read = readRaftEntry(data);
  if (read.kind === 'v3' && read.request.kind === 'cluster_version_set')
    return read.request.cluster_version_set.ver;
  const write = read.kind === 'v2' ? membershipWriteOf(decodeV2Request(read.bytes)) : null;
  return write?.kind === 'clusterVersion' ? write.version : null;
}
