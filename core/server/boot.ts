/**
 * How a member starts: from what its disk holds, or as a new one.
 *
 *     member/wal/      the log, with records of snapshots and the hard state (term, vote, commit)
 *     member/snap/     *.snap: what a snapshot covers; *.snap.db: backends that came from the leader; db: the backend
 *
 * The newest snapshot that the log knows decides where the log is read from. The backend must not be older than that snapshot: if it is, a
 * crash came between the receipt of a newer one and its taking effect, and that one takes its place (etcd: bootstrap).
 */
import { fromBytes, toText } from '../base/bytes.ts';
import type { NodeId, NodeIdTable } from '../base/ids.ts';
import { ProtobufReader, ProtobufWriter } from '../base/protobuf.ts';
import { heartbeatTicks } from '../limits.ts';
import type { Disk } from '../ports.ts';
import {
  type Entry,
  EntryType,
  type HardState,
  isEmptyHardState,
  makeEntry,
  type Snapshot,
} from '../raft/entry.ts';
import { MemoryStorage } from '../raft/log.ts';
import { asV2, ConfChangeType, makeConfChange } from '../raft/membership.ts';
import { RawNode } from '../raft/node.ts';
import { confChangeOf, encodeConfChange } from '../raft/wire.ts';
import { Backend, type ConsistentIndex } from '../storage/backend/backend.ts';
import { Buckets } from '../storage/backend/bucket_names.ts';
import { BackendError } from '../storage/backend/page.ts';
import { SnapDbs } from '../storage/snap/snap_db.ts';
import { Publisher, type SnapError, Snapshotter } from '../storage/snap/snapshotter.ts';
import { WalError } from '../storage/wal/record.ts';
import { noSnapshot, openWal, type Recovered, validSnapshots } from '../storage/wal/recover.ts';
import { Wal, walExists, type WalOptions } from '../storage/wal/wal.ts';
import { clusterVersion } from '../version.ts';
import type { MemberConfig } from './config.ts';
import {
  type EtcdPorts,
  nobodyToken,
  Owner,
  publisherStepToken,
  type Tokens,
  walStepToken,
} from './ports.ts';
import { clusterVersionName, encodeMember } from './state.ts';

/** What a member has when it has read its disk. */
export interface Booted {
  readonly node: RawNode;
  readonly storage: MemoryStorage;
  readonly wal: Wal;
  readonly publisher: Publisher;
  readonly snapshotter: Snapshotter;
  readonly snapDbs: SnapDbs;
  readonly backend: Backend;
  /** Where the log starts, null for its first entry. */
  readonly snapshot: Snapshot | null;
  /** A received backend took the place of an older one: a crash had come between its receipt and its taking effect. */
  readonly backendReplaced: boolean;
  /** False at the first start. */
  readonly recovered: boolean;
  /** Entries of the log that was found, empty at the first start. */
  readonly entries: readonly Entry[];
  /** Bytes of a torn tail that were cut off. */
  readonly cutBytes: number;
  /** Snapshot files that could not be trusted. */
  readonly broken: readonly SnapError[];
}

/** A start needs neither time nor others. */
type BootPorts = Pick<EtcdPorts, 'disk' | 'random' | 'log'>;

/** The parts of the snapshot directory. */
type SnapParts = Pick<Booted, 'publisher' | 'snapshotter' | 'snapDbs'>;

/** Starts from what the disk holds, else as a new member. Throws WalError, SnapError, BackendError and DiskError. */
export function bootMember(
  config: MemberConfig,
  ports: BootPorts,
  tokens: Tokens,
  consistentIndex: ConsistentIndex,
): Booted {
  const { disk } = ports;
  disk.makeDirectory(memberDirectory);
  disk.makeDirectory(snapDirectory);
  const publisher = new Publisher(disk, publisherStepToken);
  const parts: SnapParts = {
    publisher,
    snapshotter: new Snapshotter(disk, snapDirectory, publisher, config.ids),
    snapDbs: new SnapDbs(disk, snapDirectory, publisher),
  };
  const booted = walExists(disk, walDirectory)
    ? restart(config, ports, tokens, parts, consistentIndex)
    : firstStart(config, ports, tokens, parts, consistentIndex);
  // The log waits for these before it takes anything: a folder's own name is durable before anything in it is counted on.
  for (const folder of ['', memberDirectory]) booted.wal.step(() => disk.syncDirectory(folder, walStepToken));
  return booted;
}

function firstStart(
  config: MemberConfig,
  ports: BootPorts,
  tokens: Tokens,
  parts: SnapParts,
  consistentIndex: ConsistentIndex,
): Booted {
  const { disk } = ports;
  const backend = openBackend(disk, tokens, consistentIndex, config);
  refuseOrphan(consistentIndex);
  const metadata = encodeMetadata({ node: config.id, cluster: config.clusterId }, config.ids);
  const wal = Wal.create(disk, walDirectory, metadata, walOptions(config));
  const storage = new MemoryStorage();
  const node = newMember(config, ports, storage);
  const nothing = {
    snapshot: null,
    backendReplaced: false,
    recovered: false,
    entries: [],
    cutBytes: 0,
    broken: [],
  };
  return { ...parts, ...nothing, node, storage, wal, backend };
}

function restart(
  config: MemberConfig,
  ports: BootPorts,
  tokens: Tokens,
  parts: SnapParts,
  consistentIndex: ConsistentIndex,
): Booted {
  const { disk } = ports;
  const { snapshot, broken } = parts.snapshotter.loadNewest(validSnapshots(disk, walDirectory, config.bugs));
  // Before the backend is opened, which may begin a file under a name that counts as a leftover.
  parts.snapDbs.removeOrphans(snapshot?.metadata.index ?? 0);
  const { backend, replaced } = recoverBackend(
    disk,
    tokens,
    consistentIndex,
    snapshot,
    parts.snapDbs,
    config,
  );
  refuseNewer(backend);
  const recovered = openWal(disk, walDirectory, snapshot?.metadata ?? noSnapshot, walOptions(config));
  checkOwner(config, recovered.metadata);
  const storage = new MemoryStorage();
  const { wal, cutBytes } = recovered;
  const found = {
    ...parts,
    snapshot,
    backendReplaced: replaced,
    recovered: true,
    cutBytes,
    broken,
    storage,
    wal,
    backend,
  };
  if (isEmptyHardState(recovered.hardState)) {
    // The first save was torn before its hard state: it never counted, and the members it would commit are not known.
    refuseOrphan(consistentIndex);
    return { ...found, node: newMember(config, ports, storage), entries: [] };
  }
  const { hardState, entries } = config.forceNewCluster
    ? aloneFromNowOn(config, recovered, snapshot)
    : recovered;
  restore(
    storage,
    snapshot,
    { ...hardState, commit: committedOf(hardState, consistentIndex, entries) },
    entries,
  );
  return { ...found, node: newNode(config, ports, storage), entries };
}

function walOptions({
  ids,
  walSegmentBytes: segmentBytes,
  walPreallocationBytes: preallocationBytes,
  bugs,
}: MemberConfig): WalOptions {
  return { stepToken: walStepToken, ids, segmentBytes, preallocationBytes, bugs };
}

/**
 * What was applied was committed, also if the hard state that said so was not synced. Without this a leader whose state is ahead of its
 * commit index could name no snapshot, and a follower that needs one to acknowledge anything would never let it go on.
 */
function committedOf(
  { commit }: HardState,
  { position }: ConsistentIndex,
  entries: readonly Entry[],
): number {
  const applied = entries.find(({ index }) => index === position.index);
  return applied?.term === position.term ? Math.max(commit, position.index) : commit;
}

function restore(
  storage: MemoryStorage,
  snapshot: Snapshot | null,
  hardState: HardState,
  entries: readonly Entry[],
): void {
  if (snapshot !== null) storage.applySnapshot(snapshot);
  storage.setHardState(hardState);
  storage.append(entries);
}

/** A cluster that has agreed on a later version writes what this one would pass over (etcd: mustDetectDowngrade). */
function refuseNewer(backend: Backend): void {
  const tx = backend.lock();
  const stored = tx.get(Buckets.cluster, clusterVersionName);
  backend.unlock();
  const found = stored === undefined ? '' : toText(fromBytes(stored));
  if (releaseOf(found) <= releaseOf(clusterVersion)) return;
  throw new BackendError('newerVersion', -1, `a cluster of version ${clusterVersion} at most`, found, dbPath);
}

/** 3.4.0 is 3004; 0 for what is no version. */
function releaseOf(text: string): number {
  const [, major = 0, minor = 0] = /^(\d+)\.(\d+)\./.exec(text) ?? [];
  return Number(major) * 1000 + Number(minor);
}

/** A state without the log that led to it: the log was lost, and with it what this member promised. */
function refuseOrphan(consistentIndex: ConsistentIndex): void {
  const { index } = consistentIndex.position;
  if (index === 0) return;
  const found = `a backend at entry ${index}`;
  throw new WalError('gap', walDirectory, 0, 'the log that led to the backend', found);
}

/** A member that never counted: one of the first, or one that was added to a cluster and knows nobody yet. */
function newMember(config: MemberConfig, ports: BootPorts, storage: MemoryStorage): RawNode {
  return config.joins ? newNode(config, ports, storage) : bootstrapped(config, ports, storage);
}

function bootstrapped(config: MemberConfig, ports: BootPorts, storage: MemoryStorage): RawNode {
  const node = newNode(config, ports, storage);
  const members = [...config.initialMembers].sort((a, b) => a.id - b.id);
  node.bootstrap(
    members.map(({ id, name, peerUrls }) => ({
      id,
      context: encodeMember({ id, name, peerUrls, clientUrls: [], isLearner: false }, config.ids),
    })),
  );
  return node;
}

function newNode(config: MemberConfig, ports: BootPorts, storage: MemoryStorage): RawNode {
  const { bugs } = config;
  const checkQuorum = !bugs.has('lease-without-check-quorum');
  return new RawNode({
    id: config.id,
    electionTicks: config.electionTicks,
    heartbeatTicks,
    storage,
    messageBytesMax: config.messageBytesMax,
    inflightMessagesMax: config.inflightMessagesMax,
    checkQuorum,
    preVote: config.preVote,
    // Clocks drift and processes stand still: etcd does not read by leases either.
    readOnlyOption: bugs.has('lease-reads') || !checkQuorum ? 'leaseBased' : 'safe',
    ids: config.ids,
    random: ports.random,
    log: ports.log,
    bugs,
  });
}

// --- where things are, and whose they are

/** etcd's layout of a member's data directory. */
export const memberDirectory = 'member';
export const walDirectory = 'member/wal';
export const snapDirectory = 'member/snap';
export const dbPath = 'member/snap/db';

function checkOwner(config: MemberConfig, metadata: Uint8Array): void {
  const owner = decodeMetadata(metadata, config.ids);
  if (owner.node === config.id && owner.cluster === config.clusterId) return;
  const name = (node: typeof owner.node, cluster: bigint): string =>
    `member ${config.ids.foreign(node).toString(16)} of cluster ${cluster.toString(16)}`;
  const expected = name(config.id, config.clusterId);
  throw new WalError('metadataConflict', walDirectory, 0, expected, name(owner.node, owner.cluster));
}

/** Whose log a WAL is (etcdserverpb.Metadata). Both ids have 64 bits in a real etcd. */
interface Metadata {
  readonly node: NodeId;
  readonly cluster: bigint;
}

export function encodeMetadata({ node, cluster }: Metadata, ids: NodeIdTable): Uint8Array {
  const writer = new ProtobufWriter();
  ids.write(writer, 1, node);
  writer.uint64(2, cluster);
  return writer.finish();
}

/** Throws ProtobufError. */
function decodeMetadata(bytes: Uint8Array, ids: NodeIdTable): Metadata {
  const reader = new ProtobufReader(bytes);
  let node = ids.local(0n);
  let cluster = 0n;
  while (reader.next()) {
    if (reader.field === 1) node = ids.read(reader);
    else if (reader.field === 2) cluster = reader.uint64();
    else reader.skip();
  }
  return { node, cluster };
}

// --- the backend

/** The part of a member's configuration that its backend needs. */
type BackendSettings = Pick<MemberConfig, 'pageBytes' | 'batchOperationsMax' | 'failpoint' | 'bugs'>;

/** Opens the member's backend, or makes one, with all of etcd's buckets in it. Throws BackendError and DiskError. */
function openBackend(
  disk: Disk,
  tokens: Tokens,
  consistentIndex: ConsistentIndex,
  settings: BackendSettings,
): Backend {
  const backend = openUnknown(disk, tokens, consistentIndex, settings);
  loadPosition(consistentIndex, backend);
  return backend;
}

/** The position in the log goes with the backend. */
export function loadPosition(consistentIndex: ConsistentIndex, backend: Backend): void {
  const view = backend.read();
  consistentIndex.load(view);
  view.end();
}

function openUnknown(
  disk: Disk,
  tokens: Tokens,
  hooks: ConsistentIndex,
  { pageBytes, batchOperationsMax, failpoint, bugs }: BackendSettings,
): Backend {
  // Each gets a token of its own: what is under way for one that was replaced is no concern of the next.
  const stepToken = tokens.next(Owner.backend);
  const backend = Backend.open(disk, dbPath, {
    stepToken,
    hooks,
    pageBytes,
    batchOperationsMax,
    failpoint,
    bugs,
  });
  const tx = backend.lock();
  for (const bucket of Object.values(Buckets)) tx.createBucket(bucket);
  backend.unlock();
  return backend;
}

/**
 * Opens the backend that goes with the snapshot from which the member starts. If the one that is there is older, a crash came
 * between the receipt of the snapshot and its taking effect: the received one takes its place (etcd: recoverSnapshotBackend).
 * Throws SnapError if there is none.
 */
function recoverBackend(
  disk: Disk,
  tokens: Tokens,
  consistentIndex: ConsistentIndex,
  snapshot: Snapshot | null,
  snapDbs: SnapDbs,
  settings: BackendSettings,
): { readonly backend: Backend; readonly replaced: boolean } {
  const backend = openBackend(disk, tokens, consistentIndex, settings);
  if (snapshot === null || consistentIndex.position.index >= snapshot.metadata.index) {
    return { backend, replaced: false };
  }
  const received = snapDbs.path(snapshot.metadata.index);
  const old = { backend, path: received };
  const replacement = replaceBackend(disk, tokens, consistentIndex, old, settings);
  loadPosition(consistentIndex, replacement);
  return { backend: replacement, replaced: true };
}

/** Puts the backend received at `path` into the place of another, which is closed. Its position is to be loaded before anything else. */
export function replaceBackend(
  disk: Disk,
  tokens: Tokens,
  consistentIndex: ConsistentIndex,
  { backend, path }: { readonly backend: Backend; readonly path: string },
  settings: BackendSettings,
): Backend {
  backend.close();
  disk.rename(path, dbPath);
  disk.syncDirectory(snapDirectory, nobodyToken);
  return openUnknown(disk, tokens, consistentIndex, settings);
}

// --- after the loss of a majority: one member goes on alone

/** The log of a member that goes on alone. */
interface LoneLog {
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
}

/**
 * Drops what is not committed here and commits conf changes that remove everybody else, and add this member if it is not among
 * them; writes them to the log. What others had committed and this member not is lost: only for a majority that never comes back
 * (etcd: restartAsStandaloneNode).
 */
function aloneFromNowOn(config: MemberConfig, recovered: Recovered, snapshot: Snapshot | null): LoneLog {
  const { hardState, wal } = recovered;
  const committed = recovered.entries.filter(({ index }) => index <= hardState.commit);
  const last = committed.at(-1)?.index ?? snapshot?.metadata.index ?? 0;
  const added = changesToAlone(config, membersOf(config, snapshot, committed)).map((change, position) =>
    makeEntry(
      hardState.term,
      last + 1 + position,
      EntryType.confChange,
      encodeConfChange(change, config.ids),
    ),
  );
  const alone = { ...hardState, commit: last + added.length };
  if (added.length > 0) wal.save(alone, added);
  return { hardState: alone, entries: [...committed, ...added] };
}

function membersOf(
  config: MemberConfig,
  snapshot: Snapshot | null,
  entries: readonly Entry[],
): ReadonlySet<NodeId> {
  const { voters, learners } = snapshot?.metadata.confState ?? { voters: [], learners: [] };
  const members = new Set<NodeId>([...voters, ...learners]);
  for (const entry of entries) {
    if (entry.type === EntryType.normal) continue;
    for (const { type, nodeId } of asV2(confChangeOf(entry, config.ids)).changes) {
      if (type === ConfChangeType.removeNode) members.delete(nodeId);
      else if (type !== ConfChangeType.updateNode) members.add(nodeId);
    }
  }
  return members;
}

function changesToAlone(config: MemberConfig, members: ReadonlySet<NodeId>) {
  const { id, ids } = config;
  const others = [...members].filter((member) => member !== id).sort((a, b) => a - b);
  const changes = others.map((member) => makeConfChange(ConfChangeType.removeNode, member));
  if (members.has(id)) return changes;
  const own = config.initialMembers.find((member) => member.id === id);
  const context = encodeMember(
    { id, name: own?.name ?? '', peerUrls: own?.peerUrls ?? [], clientUrls: [], isLearner: false },
    ids,
  );
  return [makeConfChange(ConfChangeType.addNode, id, context), ...changes];
}
