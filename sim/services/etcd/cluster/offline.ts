/**
 * Reads and writes etcd's files while no member has them open, as etcdutl does. It works on copies of disks,
 * and takes no virtual time. Both implementations of etcd have the same formats.
 */
import { type ByteString, emptyByteString } from '../../../../core/base/bytes.ts';
import { nodeId, NodeIdTable } from '../../../../core/base/ids.ts';
import { noBugs } from '../../../../core/bugs.ts';
import { type Entry, EntryType } from '../../../../core/raft/entry.ts';
import { applyV3, entryRequests, isStorageError } from '../../../../core/server/apply.ts';
import { dbPath, loadPosition, snapDirectory, walDirectory } from '../../../../core/server/boot.ts';
import type { MemberConfig } from '../../../../core/server/config.ts';
import { restoreDatabase, restoreLog, type SyncStep } from '../../../../core/server/restore.ts';
import { BackendSink, MemberState } from '../../../../core/server/state.ts';
import { Backend, type BatchTx, ConsistentIndex } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { SnapDbs } from '../../../../core/storage/snap/snap_db.ts';
import { Publisher } from '../../../../core/storage/snap/snapshotter.ts';
import { noSnapshot, openWal, validSnapshots } from '../../../../core/storage/wal/recover.ts';
import { SimpleTokens, unprotectedHasher } from '../../../../core/store/auth/tokens.ts';
import { minimumTtl } from '../../../../core/store/lease/lease.ts';
import { scheduledCompactKey } from '../../../../core/store/mvcc/compaction.ts';
import { encodeRevision, type KeyValue, revisionKey } from '../../../../core/store/mvcc/revision.ts';
import { VirtualDisk } from '../../../world/disk/disk.ts';
import { defaultDiskLatency } from '../../../world/disk/faults.ts';
import { diskAfterCrash, type DiskImage, imageAfterCrash, silentHost } from '../../../world/disk/image.ts';
import { RandomStream } from '../../../world/random.ts';
import { memberConfigs } from '../builtin/member/process.ts';

/** The contents of a store after the log entry `index`. */
export interface StoreContents {
  readonly index: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly kvs: readonly KeyValue[];
  readonly leases: ReadonlySet<bigint>;
}

/** No result depends on its values. */
const anyRandom = (): RandomStream => new RandomStream('offline');
/** The token of syncs that need not complete. */
const stepToken = 1;

/** Opens a copy of a database file. Throws BackendError. */
export function openDatabase(database: Uint8Array): Backend {
  const disk = new VirtualDisk(silentHost, defaultDiskLatency, anyRandom());
  disk.write('db', 0, database);
  return Backend.open(disk, 'db', { stepToken });
}

/** Reads a saved snapshot. Returns the error's message if it is corrupt. */
export function readSnapshot(database: Uint8Array): StoreContents | string {
  try {
    return contentsOf(loadState(openDatabase(database)), []);
  } catch (error) {
    if (isStorageError(error)) return error.message;
    throw error;
  }
}

/**
 * Reads what --force-new-cluster must keep of a data directory: the database, and the entries that the WAL
 * records as committed. Returns null if the directory is missing or corrupt.
 */
export function readCommitted(original: VirtualDisk): StoreContents | null {
  const disk = diskAfterCrash(original, 'keep', anyRandom());
  return unlessCorrupt(() => {
    trimPreallocation(disk);
    const snapshot = validSnapshots(disk, walDirectory).at(-1) ?? noSnapshot;
    const { entries, hardState } = openWal(disk, walDirectory, snapshot, { stepToken });
    if (hardState.commit === 0) return null;
    let state = openState(disk, dbPath);
    // The member has received the leader's database, and has yet to install it.
    if (state.consistentIndex.position.index < snapshot.index) {
      const received = new SnapDbs(disk, snapDirectory, new Publisher(disk, stepToken));
      state = openState(disk, received.path(snapshot.index));
    }
    const applied = state.consistentIndex.position.index;
    return contentsOf(
      state,
      entries.filter(({ index }) => index > applied && index <= hardState.commit),
    );
  });
}

/** Upstream preallocates 64 MB for each WAL file. Scanning those zeros would take seconds. */
function trimPreallocation(disk: VirtualDisk): void {
  for (const name of disk.list(walDirectory)) {
    const path = `${walDirectory}/${name}`;
    const file = disk.fileAt(path);
    if (file !== null) disk.truncate(path, file.stored.length);
  }
}

function unlessCorrupt(read: () => StoreContents | null): StoreContents | null {
  try {
    return read();
  } catch (error) {
    if (isStorageError(error)) return null;
    throw error;
  }
}

function openState(disk: VirtualDisk, path: string): MemberState {
  return loadState(Backend.open(disk, path, { stepToken }));
}

/** Loads the state of a member from its database. Throws a storage error if that is corrupt. */
export function loadState(
  backend: Backend,
  config = memberConfigs({ members: 1, clients: 0, bugs: noBugs })[0] as MemberConfig,
): MemberState {
  const consistentIndex = new ConsistentIndex();
  loadPosition(consistentIndex, backend);
  const minTtl = minimumTtl(config.electionTicks, config.heartbeatIntervalMs);
  const security = { tokens: new SimpleTokens(anyRandom()), hasher: unprotectedHasher };
  return new MemberState(config, { ...security, consistentIndex, backend, snapshot: null, minTtl });
}

function contentsOf(state: MemberState, unapplied: readonly Entry[]): StoreContents {
  const { store, lessor, consistentIndex } = state;
  for (const entry of unapplied) {
    const read = entry.type === EntryType.normal && entry.data.length > 0 ? entryRequests.of(entry) : null;
    if (read?.kind === 'v3')
      applyV3(state, read.header, read.request, { index: entry.index, nowNs: 0, isAwaited: false });
  }
  return {
    index: unapplied.at(-1)?.index ?? consistentIndex.position.index,
    revision: store.currentRevision,
    compactRevision: store.compactRevision,
    kvs: store.range({ kind: 'span', low: emptyByteString, high: null }).kvs,
    leases: new Set(lessor.list().map(({ id }) => id)),
  };
}

/**
 * Restores a snapshot for the machines 1, 2 and so on, whose members get `memberIds`. `bumpedRevision` is the
 * revision to continue from, or null for the snapshot's own.
 */
export function restoredDirectories(
  database: Uint8Array,
  cluster: bigint,
  memberIds: readonly bigint[],
  bumpedRevision: number | null,
): DiskImage[] {
  const bindings = memberIds.map((id, at) => [nodeId(at + 1), id] as const);
  const ids = new NodeIdTable(bindings);
  const members = bindings.map(([id]) => ({
    id,
    name: `n${id}`,
    peerUrls: [`http://n${id}:2380`],
    clientUrls: [],
    isLearner: false,
  }));
  const amend = (tx: BatchTx): void => {
    // Since 3.6, a member reads the membership from its database.
    for (const member of members) new BackendSink(tx, ids).onMember(member);
    if (bumpedRevision === null) return;
    // A store rejects two deletions in a row, so the record of an earlier bump must go.
    for (const key of emptyRecordsOf(tx)) tx.delete(Buckets.key, key);
    // A store continues after its last record. No range includes this one, because it has no key.
    const revision = { main: bumpedRevision, sub: 0 };
    tx.put(Buckets.key, revisionKey(revision, true), new Uint8Array());
    tx.put(Buckets.meta, scheduledCompactKey, encodeRevision(revision, false));
  };
  return members.map(({ id: node }) =>
    writeImage(function* (disk) {
      const member = { database, node, cluster, members, ids, amend };
      yield* restoreDatabase(disk, member);
      yield* restoreLog(disk, { disk, directory: walDirectory }, member);
    }),
  );
}

function emptyRecordsOf(tx: BatchTx): ByteString[] {
  const keys: ByteString[] = [];
  tx.visit(Buckets.key, emptyByteString, undefined, (key, value) => {
    if (value.length === 0) keys.push(key);
    return true;
  });
  return keys;
}

/** Runs the steps on an empty disk whose syncs complete at once. The image has only what they synced. */
function writeImage(write: (disk: VirtualDisk) => Iterable<SyncStep>): DiskImage {
  const syncs: number[] = [];
  const host = { ...silentHost, scheduleCompletion: (id: number) => syncs.push(id) };
  const disk = new VirtualDisk(host, defaultDiskLatency, anyRandom());
  const lastToken = 1000;
  for (const { submit, owner } of write(disk)) {
    submit(lastToken);
    for (let id = syncs.shift(); id !== undefined; id = syncs.shift()) {
      const completion = disk.completeSync(id);
      if (completion !== null) owner?.onDisk(completion.token);
    }
  }
  return imageAfterCrash(disk, 'drop', anyRandom());
}
