/**
 * A member's replicated state: keys, leases, users, alarms, the v2 store and the membership. Only committed
 * entries and installed snapshots change it.
 *
 * The membership consists of names, URLs, learner flags and removed ids. Because it depends only on the log,
 * all members validate a conf change the same way. It is persisted twice: in the v2 tree, which goes into
 * snapshots, and in backend buckets, which etcd's tools read.
 */
import { type AlarmMember, type AlarmType, alarmType } from '../api/maintenance.ts';
import { assert } from '../base/assert.ts';
import {
  type ByteString,
  compareNumbers,
  compareStrings,
  emptyBytes,
  emptyByteString,
  fromBytes,
  fromText,
  toBytes,
  toText,
} from '../base/bytes.ts';
import { type NodeId, type NodeIdTable, noNode } from '../base/ids.ts';
import { enumNumber, ProtobufReader, ProtobufWriter } from '../base/protobuf.ts';
import { type BugSwitches, noBugs } from '../bugs.ts';
import { learnersMax, requestTimeoutMsOf } from '../limits.ts';
import type { Snapshot } from '../raft/entry.ts';
import { type ConfChange, ConfChangeType } from '../raft/membership.ts';
import type { Backend, BatchTx, ConsistentIndex } from '../storage/backend/backend.ts';
import { Buckets } from '../storage/backend/bucket_names.ts';
import { AuthStore } from '../store/auth/store.ts';
import type { PasswordHasher, TokenProvider } from '../store/auth/tokens.ts';
import { Lessor } from '../store/lease/lessor.ts';
import { MvccStore } from '../store/mvcc/store.ts';
import { type NodeView, V2Code, V2Error } from '../store/v2/event.ts';
import { jsonObject, jsonString } from '../store/v2/json.ts';
import {
  attributesJson,
  attributesKey,
  clusterVersionKey,
  listJson,
  type MemberAttributes,
  membersKey,
  memberStoreKey,
  parseAttributes,
  parseRaftAttributes,
  raftAttributesJson,
  raftAttributesKey,
  removedMemberKey,
  removedMembersKey,
} from '../store/v2/membership_keys.ts';
import { V2Store } from '../store/v2/store.ts';
import type { WatchLimits } from '../store/watch/watch_stream.ts';
import { WatchableStore } from '../store/watch/watchable_store.ts';
import type { MemberConfig } from './config.ts';

interface StateParts {
  readonly consistentIndex: ConsistentIndex;
  readonly backend: Backend;
  /** The snapshot to restore from, or null to start empty. */
  readonly snapshot: Snapshot | null;
  readonly tokens: TokenProvider;
  readonly hasher: PasswordHasher;
  /** Minimum lease TTL in seconds. */
  readonly minTtl: number;
}

function watchLimitsOf(config: MemberConfig): WatchLimits {
  return {
    channelSlots: config.watchChannelSlots,
    controlSlots: config.watchControlSlots,
    watchersPerSync: config.watchersPerSync,
    batchRevisionsMax: config.watchBatchRevisionsMax,
    progressIntervalMs: config.watchProgressIntervalMs,
    responseBytesMax: config.watchResponseBytesMax,
  };
}

/** The replicated state and its watchers. The constructor throws if the stored data is corrupt. */
export class MemberState {
  readonly ids: NodeIdTable;
  readonly bugs: BugSwitches;
  readonly consistentIndex: ConsistentIndex;
  readonly membership: Membership;
  readonly v2 = new V2Store();
  readonly lessor: Lessor;
  readonly store: MvccStore;
  readonly auth: AuthStore;
  readonly alarms = new Alarms();
  readonly watches: WatchableStore;
  backend: Backend;
  snapshot: Snapshot | null;

  constructor(config: MemberConfig, parts: StateParts) {
    const { backend, snapshot } = parts;
    this.ids = config.ids;
    this.bugs = config.bugs;
    this.consistentIndex = parts.consistentIndex;
    this.backend = backend;
    this.snapshot = snapshot;
    this.membership = new Membership(config.ids);
    this.recoverTree();
    const { bugs, failpoint } = config;
    this.lessor = new Lessor({
      minTtl: parts.minTtl,
      // etcd's request timeout follows from the election timeout, which is all that the checkers know.
      revokeRetryMs: requestTimeoutMsOf(config.electionTicks * config.heartbeatIntervalMs),
      checkpoints: config.leaseCheckpoints,
      checkpointIntervalMs: config.leaseCheckpointMs,
      checkpointBatchMax: config.leaseCheckpointBatchMax,
      persistCheckpoints: config.persistLeaseCheckpoints,
      bugs,
    });
    // Recover the leases before the keys, because loading a key attaches it to its lease.
    this.lessor.recover(backend);
    this.store = MvccStore.open(backend, this.lessor, failpoint, bugs, config.pairCacheBytesMax);
    this.alarms.recover(backend);
    this.auth = AuthStore.open(backend, { tokens: parts.tokens, hasher: parts.hasher, bugs });
    this.watches = new WatchableStore(this.store, watchLimitsOf(config), bugs);
    this.store.onWrite = (revision, changes) => this.watches.onWrite(revision, changes);
  }

  /** Replaces the whole state with a snapshot and its backend (etcd: applySnapshot). */
  replace(snapshot: Snapshot, backend: Backend): void {
    this.snapshot = snapshot;
    this.backend = backend;
    this.lessor.recover(backend);
    this.store.restore(backend);
    this.watches.onRestore();
    this.alarms.recover(backend);
    this.auth.recover(backend);
    this.recoverTree();
  }

  /** The data for a `.snap` file: the serialized v2 store. */
  snapshotData(): Uint8Array {
    return this.v2.save();
  }

  private recoverTree(): void {
    if (this.snapshot !== null) readTree(this.snapshot, this.v2, this.membership);
  }
}

/** Restores the v2 store and membership from a snapshot. Throws V2SnapshotError if the data is invalid. */
export function readTree({ data }: Snapshot, v2: V2Store, membership: Membership): void {
  v2.recovery(data);
  readMembership(v2, membership);
}

// --- alarms

/**
 * The active alarms, replicated and stored in the backend (etcd: v3alarm). NOSPACE blocks requests that grow
 * the database. CORRUPT blocks key and lease requests. An alarm stays active until an operator disarms it.
 */
export class Alarms {
  private readonly raised = new Map<string, AlarmMember>();

  /** Loads the alarms from the backend, at startup or after a snapshot. Throws ProtobufError. */
  recover(backend: Backend): void {
    this.raised.clear();
    const view = backend.read();
    view.visit(Buckets.alarm, emptyByteString, undefined, (key) => {
      this.raised.set(key, readKey(toBytes(key)));
      return true;
    });
    view.end();
  }

  get count(): number {
    return this.raised.size;
  }

  has(type: AlarmType): boolean {
    for (const { alarm } of this.raised.values()) if (alarm === type) return true;
    return false;
  }

  /** Lists the alarms of one type, or all for NONE, sorted by member and then type. */
  list(type: AlarmType): AlarmMember[] {
    const keys = [...this.raised.keys()].sort(compareStrings);
    return keys
      .map((key) => this.raised.get(key) as AlarmMember)
      .filter(({ alarm }) => type === 'NONE' || alarm === type);
  }

  /** Raises the alarm unless it is already active. Its type must not be NONE. */
  activate(member: AlarmMember, backend: Backend): void {
    const key = keyOf(member);
    if (this.raised.has(key)) return;
    this.raised.set(key, member);
    backend.lockForApply().put(Buckets.alarm, key, emptyBytes);
    backend.unlock();
  }

  /** Disarms the alarm. Returns false if it was not active. */
  deactivate(member: AlarmMember, backend: Backend): boolean {
    const key = keyOf(member);
    if (!this.raised.delete(key)) return false;
    backend.lockForApply().delete(Buckets.alarm, key);
    backend.unlock();
    return true;
  }
}

/** Returns an alarm's key in the backend: the encoded etcdserverpb.AlarmMember. The stored value is empty. */
function keyOf({ memberID, alarm }: AlarmMember): ByteString {
  const writer = new ProtobufWriter();
  if (memberID !== 0n) writer.uint64(1, memberID);
  writer.varintNonZero(2, enumNumber(alarmType.names, alarm));
  return fromBytes(writer.finish());
}

function readKey(bytes: Uint8Array): AlarmMember {
  const reader = new ProtobufReader(bytes);
  let memberID = 0n;
  let alarm: AlarmType = 'NONE';
  while (reader.next()) {
    if (reader.field === 1) memberID = reader.uint64();
    else if (reader.field === 2) alarm = reader.enumValue(alarmType.names);
    else reader.skip();
  }
  return { memberID, alarm };
}

// --- membership

/** The replicated record of a member. */
export interface ClusterMember {
  readonly id: NodeId;
  /** Empty for a member that was added at runtime, until it has started and published its name. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** The reason why a conf change is rejected. */
export type MembershipError =
  | 'idRemoved'
  | 'idExists'
  | 'idNotFound'
  | 'peerUrlExists'
  | 'memberNotLearner'
  | 'tooManyLearners'
  | 'lastVoter';

/** The kind of change to a member's record. */
type MemberChange = 'added' | 'promoted' | 'raftAttributes' | 'attributes';

/** Persists membership changes. */
export interface MembershipSink {
  onMember(member: ClusterMember, change: MemberChange): void;
  onRemoved(id: NodeId): void;
  onVersion(version: string): void;
}

/**
 * The membership as of the last applied entry (etcd: membership.RaftCluster). It is rebuilt from the snapshot
 * and the log, so a conf change replayed after a restart is validated as it was the first time.
 */
export class Membership {
  /** The cluster version, or null until it is first decided. */
  version: string | null = null;
  private readonly ids: NodeIdTable;
  private readonly byId = new Map<NodeId, ClusterMember>();
  private readonly removedIds = new Set<NodeId>();
  /** Cached result of `list`, or null after a change. */
  private listed: readonly ClusterMember[] | null = null;

  constructor(ids: NodeIdTable) {
    this.ids = ids;
  }

  /** Replaces the membership with the contents of a snapshot. */
  reset(members: readonly ClusterMember[], removed: readonly NodeId[], version: string | null): void {
    this.listed = null;
    this.byId.clear();
    this.removedIds.clear();
    for (const member of members) this.byId.set(member.id, member);
    for (const id of removed) this.removedIds.add(id);
    this.version = version;
  }

  /** The members, sorted by id. Called on every tick, so it returns the same array until a member changes. */
  list(): readonly ClusterMember[] {
    this.listed ??= [...this.byId.values()].sort((a, b) => compareNumbers(a.id, b.id));
    return this.listed;
  }

  get(id: NodeId): ClusterMember | undefined {
    return this.byId.get(id);
  }

  isRemoved(id: NodeId): boolean {
    // Fast path: this runs for every message and the set is usually empty.
    return this.removedIds.size > 0 && this.removedIds.has(id);
  }

  /** The ids of removed members, ascending. They are never reused. */
  removed(): NodeId[] {
    return [...this.removedIds].sort(compareNumbers);
  }

  /** Returns why the conf change must be rejected, or null if it is valid. */
  check(change: ConfChange): MembershipError | null {
    const { type, nodeId } = change;
    if (this.removedIds.has(nodeId)) return 'idRemoved';
    if (nodeId === noNode) return 'idNotFound';
    const known = this.byId.get(nodeId);
    if (type === ConfChangeType.removeNode) {
      if (known === undefined) return 'idNotFound';
      // Raft needs at least one voter. etcd members crash if the last one is removed.
      return this.list().some(({ id, isLearner }) => id !== nodeId && !isLearner) ? null : 'lastVoter';
    }
    const fields = decodeFields(change);
    if (type === ConfChangeType.updateNode) {
      if (known === undefined) return 'idNotFound';
      return this.usesPeerUrl(fields, nodeId) ? 'peerUrlExists' : null;
    }
    if (fields.isPromote) {
      if (known === undefined) return 'idNotFound';
      return known.isLearner ? null : 'memberNotLearner';
    }
    if (known !== undefined) return 'idExists';
    if (this.usesPeerUrl(fields, nodeId)) return 'peerUrlExists';
    const learners = this.list().filter(({ isLearner }) => isLearner).length;
    return type === ConfChangeType.addLearnerNode && learners >= fields.learnersMax
      ? 'tooManyLearners'
      : null;
  }

  private usesPeerUrl({ peerUrls }: MemberFields, except: NodeId): boolean {
    for (const member of this.byId.values()) {
      if (member.id !== except && member.peerUrls.some((url) => peerUrls.includes(url))) return true;
    }
    return false;
  }

  /** Applies a change that `check` accepted. */
  apply(change: ConfChange, sinks: readonly MembershipSink[]): void {
    const { type, nodeId } = change;
    if (type === ConfChangeType.removeNode) {
      this.listed = null;
      this.byId.delete(nodeId);
      this.removedIds.add(nodeId);
      for (const sink of sinks) sink.onRemoved(nodeId);
      return;
    }
    const { name, peerUrls, clientUrls, isPromote } = decodeFields(change);
    const known = this.byId.get(nodeId);
    if (known !== undefined && isPromote) this.set({ ...known, isLearner: false }, 'promoted', sinks);
    else if (known !== undefined) this.set({ ...known, peerUrls }, 'raftAttributes', sinks);
    else {
      const isLearner = type === ConfChangeType.addLearnerNode;
      this.set({ id: nodeId, name, peerUrls, clientUrls, isLearner }, 'added', sinks);
    }
  }

  /** Records a member's published name and client URLs. Ignores unknown members. */
  setAttributes(id: NodeId, attributes: MemberAttributes, sinks: readonly MembershipSink[]): void {
    const known = this.byId.get(id);
    if (known !== undefined) this.set({ ...known, ...attributes }, 'attributes', sinks);
  }

  setVersion(version: string, sinks: readonly MembershipSink[]): void {
    this.version = version;
    for (const sink of sinks) sink.onVersion(version);
  }

  private set(member: ClusterMember, change: MemberChange, sinks: readonly MembershipSink[]): void {
    this.listed = null;
    this.byId.set(member.id, member);
    for (const sink of sinks) sink.onMember(member, change);
  }

  /** Converts a 64-bit member id in hex, as used in paths and keys, to the local node id. */
  idOf(hex: string): NodeId {
    return this.ids.local(BigInt(`0x${hex}`));
  }
}

// --- a member as JSON, in conf changes and in the backend

/** A member's JSON, as carried in conf changes and stored in the backend. Empty fields are omitted. */
export function memberJson(member: ClusterMember, ids: NodeIdTable): ByteString {
  const { id, name, peerUrls, clientUrls, isLearner } = member;
  return jsonObject([
    ['id', `${ids.foreign(id)}`],
    ['peerURLs', listJson(peerUrls)],
    ['isLearner', isLearner ? 'true' : null],
    ['name', name === '' ? null : jsonString(fromText(name))],
    ['clientURLs', clientUrls.length === 0 ? null : listJson(clientUrls)],
  ]);
}

export function encodeMember(member: ClusterMember, ids: NodeIdTable): Uint8Array {
  return toBytes(memberJson(member, ids));
}

/**
 * A conf change's context: the member, and whether the change promotes it from learner to voter (etcd:
 * ConfigChangeContext).
 *
 * It also carries the proposer's limit on learners, unless that is the default. etcd has no such field: each
 * member applies its own flag, so members with different flags disagree about the membership.
 */
export function confChangeContext(
  member: ClusterMember,
  isPromote: boolean,
  ids: NodeIdTable,
  limit = learnersMax,
): Uint8Array {
  const json = memberJson(member, ids);
  const limitField = limit === learnersMax ? '' : `,"learnersMax":${limit}`;
  return toBytes(`${json.slice(0, -1)},"isPromote":${isPromote}${limitField}}` as ByteString);
}

/** The fields of a conf change's context. Missing fields default to empty. */
interface MemberFields extends MemberAttributes {
  readonly peerUrls: readonly string[];
  /** True if the change promotes a learner to voter (etcd: ConfigChangeContext). */
  readonly isPromote: boolean;
  readonly learnersMax: number;
}

const noFields: MemberFields = { name: '', peerUrls: [], clientUrls: [], isPromote: false, learnersMax };

/** Whether a conf change promotes a learner. Raft knows that only as the addition of a voter. */
export const isPromotion = (change: ConfChange): boolean => decodeFields(change).isPromote;

function decodeFields({ context }: ConfChange): MemberFields {
  return context.length === 0 ? noFields : parseMember(toText(fromBytes(context)));
}

/** Parses a member's JSON. Throws SyntaxError if `text` is not a JSON object. */
function parseMember(text: string): MemberFields {
  const value: unknown = JSON.parse(text);
  if (typeof value !== 'object' || value === null) throw new SyntaxError('member: expected a JSON object');
  const fields = value as Readonly<Record<string, unknown>>;
  return {
    name: typeof fields['name'] === 'string' ? fields['name'] : '',
    peerUrls: stringsOf(fields['peerURLs']),
    clientUrls: stringsOf(fields['clientURLs']),
    isPromote: fields['isPromote'] === true,
    learnersMax: typeof fields['learnersMax'] === 'number' ? fields['learnersMax'] : learnersMax,
  };
}

export function stringsOf(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((item): item is string => typeof item === 'string') : [];
}

// --- persisting the membership

/** A dummy current time for v2 store calls. Membership keys never expire, so the time does not matter. */
const noTime = 0n;
const forever = { expireNs: null, refresh: false } as const;

/** Keeps the membership in the v2 tree, and so in snapshots. */
export class V2Sink implements MembershipSink {
  private readonly v2: V2Store;
  private readonly ids: NodeIdTable;
  private readonly savesPromotions: boolean;

  constructor(v2: V2Store, ids: NodeIdTable, bugs: BugSwitches = noBugs) {
    this.v2 = v2;
    this.ids = ids;
    this.savesPromotions = !bugs.has('promotion-not-saved');
  }

  onMember(member: ClusterMember, change: MemberChange): void {
    const id = this.ids.foreign(member.id);
    const value = change === 'attributes' ? attributesJson(member) : raftAttributesJson(member);
    if (change === 'attributes') this.set(attributesKey(id), value);
    else if (change === 'promoted' && !this.savesPromotions) return;
    else if (change !== 'added') this.v2.update(raftAttributesKey(id), { value, ...forever }, noTime);
    else this.create(raftAttributesKey(id), value);
  }

  onRemoved(member: NodeId): void {
    const id = this.ids.foreign(member);
    this.v2.delete(memberStoreKey(id), { dir: true, recursive: true }, noTime);
    this.create(removedMemberKey(id), emptyByteString);
  }

  onVersion(version: string): void {
    this.set(clusterVersionKey, fromText(version));
  }

  private create(path: ByteString, value: ByteString): void {
    this.v2.create(path, { dir: false, value, unique: false, expireNs: null }, noTime);
  }

  private set(path: ByteString, value: ByteString): void {
    this.v2.set(path, { dir: false, value, ...forever }, noTime);
  }
}

/** Loads the membership from a restored v2 tree. Throws V2SnapshotError on an invalid member record. */
function readMembership(v2: V2Store, membership: Membership): void {
  const members = childrenOf(v2, membersKey).map(({ key, nodes }): ClusterMember => {
    const id = membership.idOf(lastPart(key));
    const valueOf = (name: string): ByteString =>
      nodes?.find((node) => lastPart(node.key) === name)?.value ?? ('{}' as ByteString);
    return {
      id,
      ...parseRaftAttributes(valueOf('raftAttributes')),
      ...parseAttributes(valueOf('attributes')),
    };
  });
  const removed = childrenOf(v2, removedMembersKey).map(({ key }) => membership.idOf(lastPart(key)));
  const version = nodeAt(v2, clusterVersionKey)?.value ?? null;
  membership.reset(members, removed, version === null ? null : toText(version));
}

function lastPart(key: ByteString): string {
  return key.slice(key.lastIndexOf('/') + 1);
}

function childrenOf(v2: V2Store, path: ByteString): readonly NodeView[] {
  return nodeAt(v2, path)?.nodes ?? [];
}

function nodeAt(v2: V2Store, path: ByteString): NodeView | null {
  try {
    return v2.get(path, true, noTime).node;
  } catch (error) {
    if (error instanceof V2Error && error.code === V2Code.keyNotFound) return null;
    throw error;
  }
}

const removedText = toBytes(fromText('removed'));
/** Key of the cluster version in the backend's `cluster` bucket. */
export const clusterVersionName = fromText('clusterVersion');

/** Keeps the membership in the backend's buckets `members`, `members_removed` and `cluster`. */
export class BackendSink implements MembershipSink {
  private readonly tx: BatchTx;
  private readonly ids: NodeIdTable;

  constructor(tx: BatchTx, ids: NodeIdTable) {
    this.tx = tx;
    this.ids = ids;
  }

  onMember(member: ClusterMember): void {
    const key = fromText(memberHex(member.id, this.ids));
    this.tx.put(Buckets.members, key, encodeMember(member, this.ids));
  }

  onRemoved(id: NodeId): void {
    const key = fromText(memberHex(id, this.ids));
    this.tx.delete(Buckets.members, key);
    this.tx.put(Buckets.membersRemoved, key, removedText);
  }

  onVersion(version: string): void {
    this.tx.put(Buckets.cluster, clusterVersionName, toBytes(fromText(version)));
  }
}

/** Lower-case hex without padding, as etcd names members in keys and paths. */
function memberHex(id: NodeId, ids: NodeIdTable): string {
  assert(id > 0, 'a member id must be positive');
  return ids.foreign(id).toString(16);
}
