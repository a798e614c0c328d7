/**
 * Maintenance RPCs and background work. Every member removes compacted revisions and publishes its name and
 * client URLs. The leader also decides the cluster version, runs the corruption check, and replicates its
 * wall time so that v2 keys can expire.
 */
import { errors } from '../api/errors.ts';
import type { AlarmMember } from '../api/maintenance.ts';
import { type ClientResponse, revisionHeader } from '../api/rpcs.ts';
import { emptyByteString, fromText } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import {
  autoCompactionIntervalMs,
  nsPerMs,
  requestTimeoutMs,
  v2SyncIntervalMs,
  versionCheckIntervalMs,
} from '../limits.ts';
import type { Token } from '../ports.ts';
import { checkRevision } from '../store/mvcc/state.ts';
import { attributesJson, attributesKey, clusterVersionKey } from '../store/v2/membership_keys.ts';
import { makeV2Request } from '../store/v2/request.ts';
import { apiVersion, clusterVersion, minClusterVersion, peerVersion } from '../version.ts';
import type { MemberConfig } from './config.ts';
import { type Invocation, isLeader, type RequestContext } from './pending.ts';
import { Owner, type PeerResponse, Timer, type Tokens } from './ports.ts';
import type { ClusterMember } from './state.ts';

/**
 * Handles the maintenance requests that must wait: Defragment waits for the disk, and MoveLeader for the
 * leadership transfer.
 */
export class MaintenanceRequests {
  private readonly context: RequestContext;
  private readonly tokens: Tokens;
  private readonly defragmenting = new Map<Token, Invocation>();
  private transfers: { readonly invocation: Invocation; readonly target: NodeId }[] = [];

  constructor(context: RequestContext, tokens: Tokens) {
    this.context = context;
    this.tokens = tokens;
  }

  defragment(invocation: Invocation): void {
    const token = this.tokens.next(Owner.maintenance);
    this.defragmenting.set(token, invocation);
    this.context.state.backend.defragment(token);
  }

  onSynced(token: Token): void {
    const invocation = this.defragmenting.get(token);
    this.defragmenting.delete(token);
    if (invocation !== undefined) this.context.respond(invocation, { kind: 'defragment', defragment: {} });
  }

  /**
   * Responds with success to all pending defragment requests. Called when a snapshot has replaced the backend
   * that they were defragmenting.
   */
  onReplaced(): void {
    for (const invocation of this.defragmenting.values()) {
      this.context.respond(invocation, { kind: 'defragment', defragment: {} });
    }
    this.defragmenting.clear();
  }

  /** Transfers leadership. Responds once this member sees the target as leader. */
  moveLeader(invocation: Invocation): void {
    const { context } = this;
    if (invocation.request.kind !== 'move_leader') return;
    const { ids, membership } = context.state;
    const target = ids.find(invocation.request.move_leader.targetID) ?? noNode;
    const member = membership.get(target);
    if (!isLeader(context)) context.respond(invocation, errors.notLeader);
    else if (member === undefined || member.isLearner)
      context.respond(invocation, errors.badLeaderTransferee);
    else {
      context.node.transferLeader(target);
      const { config, ports } = context;
      const deadlineNs = ports.clock.nowNs() + config.electionTicks * config.heartbeatIntervalMs * nsPerMs;
      this.transfers.push({
        invocation: { ...invocation, deadlineNs: Math.min(deadlineNs, invocation.deadlineNs) },
        target,
      });
    }
  }

  takeAll(): readonly Invocation[] {
    const invocations = [
      ...this.defragmenting.values(),
      ...this.transfers.map(({ invocation }) => invocation),
    ];
    this.defragmenting.clear();
    this.transfers = [];
    return invocations;
  }

  /** Completes or times out leadership transfers. Call it on every tick and when the leader changes. */
  checkTransfers(nowNs: number): void {
    if (this.transfers.length === 0) return;
    const { context } = this;
    this.transfers = this.transfers.filter(({ invocation, target }) => {
      if (context.node.leader === target) {
        context.respond(invocation, { kind: 'move_leader', move_leader: {} });
        return false;
      }
      if (invocation.deadlineNs > nowNs) return true;
      context.respond(invocation, errors.timeoutLeaderTransfer);
      return false;
    });
  }
}

export function status(context: RequestContext): ClientResponse {
  const { node, state, applier, config } = context;
  const { backend, alarms, ids, membership } = state;
  const found = alarms.list('NONE').map(formatAlarm);
  if (node.leader === 0) found.unshift(errors.noLeader.message);
  return {
    kind: 'status',
    status: {
      header: revisionHeader(state.store.currentRevision),
      version: fromText(apiVersion),
      dbSize: backend.sizeBytes,
      leader: node.leader === 0 ? 0n : ids.foreign(node.leader),
      raftIndex: node.commitIndex,
      raftTerm: node.term,
      raftAppliedIndex: applier.appliedIndex,
      errors: found.map(fromText),
      dbSizeInUse: backend.sizeInUseBytes,
      isLearner: membership.get(config.id)?.isLearner ?? false,
      storageVersion: fromText(clusterVersion),
      dbSizeQuota: config.quotaBytes,
      downgradeInfo: { enabled: false, targetVersion: emptyByteString },
    },
  };
}

/** Formats an alarm as Go prints a protobuf message, omitting zero fields. */
function formatAlarm({ memberID, alarm }: AlarmMember): string {
  return `${memberID === 0n ? '' : `memberID:${memberID} `}${alarm === 'NONE' ? '' : `alarm:${alarm} `}`;
}

export function hashBackend({ state }: RequestContext): ClientResponse {
  const header = revisionHeader(state.store.currentRevision);
  return { kind: 'hash', hash: { header, hash: state.backend.hash() } };
}

export function hashKv({ state }: RequestContext, revision: number): ClientResponse {
  const { store } = state;
  const refused = checkRevision(store, revision);
  if (refused === 'compacted') return errors.compacted;
  if (refused === 'future') return errors.futureRevision;
  const { hash, compactRevision: compact_revision, revision: hash_revision } = store.hashKv(revision);
  const header = revisionHeader(store.currentRevision);
  return { kind: 'hash_kv', hash_kv: { header, hash, compact_revision, hash_revision } };
}

// --- compaction

/** Removes compacted revisions in batches, and proposes compactions if auto-compaction is on. */
export class Compactor {
  private readonly context: RequestContext;
  private stepArmed = false;
  /** Physical compaction requests, which get their response only after the revisions are removed. */
  private waiting: {
    readonly invocation: Invocation;
    readonly revision: number;
    readonly response: ClientResponse;
  }[] = [];
  /** For periodic auto-compaction: the store's revision, sampled every `intervalMs`, oldest first. */
  private samples: number[] = [];

  constructor(context: RequestContext) {
    this.context = context;
  }

  /**
   * Schedules the next batch of revisions to remove. Call it after every event that the member handles while
   * a compaction is in progress.
   */
  arm(): void {
    if (this.stepArmed) return;
    this.stepArmed = true;
    this.context.ports.clock.armTimer(Timer.compaction, this.context.config.compactionPauseMs * nsPerMs);
  }

  onStepTimer(): void {
    this.stepArmed = false;
    const { store } = this.context.state;
    if (store.compacting) store.compactStep(this.context.config.compactionBatchLimit);
    this.respondToFinished();
  }

  /** Delays the response until the revisions are removed (CompactionRequest.physical). */
  respondWhenDone(invocation: Invocation, revision: number, response: ClientResponse): void {
    this.waiting.push({ invocation, revision, response });
    this.respondToFinished();
  }

  takeAll(): readonly Invocation[] {
    const invocations = this.waiting.map(({ invocation }) => invocation);
    this.waiting = [];
    return invocations;
  }

  /** Responds to requests whose compaction has finished. Also call it after a snapshot replaced the store. */
  respondToFinished(): void {
    if (this.waiting.length === 0) return;
    const { store } = this.context.state;
    const isDone = (revision: number): boolean =>
      !store.compacting || store.finishedCompactRevision >= revision;
    const done = this.waiting.filter(({ revision }) => isDone(revision));
    this.waiting = this.waiting.filter(({ revision }) => !isDone(revision));
    for (const { invocation, response } of done) this.context.respond(invocation, response);
  }

  // --- auto-compaction

  startAuto(): void {
    if (this.context.config.autoCompaction.mode !== 'off') this.armAuto();
  }

  /**
   * Interval of the auto-compaction timer. In periodic mode, the store's revision is sampled each time it
   * fires.
   */
  private get intervalMs(): number {
    const { autoCompaction } = this.context.config;
    if (autoCompaction.mode !== 'periodic') return autoCompactionIntervalMs;
    // Like etcd, sample the revision ten times per retention period, treating a period above an hour as one
    // hour. etcd compacts only once per period, whereas detcd compacts at every sample.
    return Math.max(1, Math.floor(Math.min(autoCompaction.ms, 3_600_000) / 10));
  }

  private armAuto(): void {
    this.context.ports.clock.armTimer(Timer.autoCompaction, this.intervalMs * nsPerMs);
  }

  onAutoTimer(): void {
    this.armAuto();
    const { state, config } = this.context;
    const { autoCompaction } = config;
    const { currentRevision } = state.store;
    if (autoCompaction.mode === 'revision') this.compact(currentRevision - autoCompaction.revisions);
    else if (autoCompaction.mode === 'periodic') this.sample(currentRevision, autoCompaction.ms);
  }

  private sample(revision: number, periodMs: number): void {
    this.samples.push(revision);
    const samplesPerPeriod = Math.ceil(periodMs / this.intervalMs);
    if (this.samples.length <= samplesPerPeriod) return;
    this.samples = this.samples.slice(-samplesPerPeriod - 1);
    this.compact(this.samples[0] ?? 0);
  }

  private compact(revision: number): void {
    const { context } = this;
    // Compare with the last applied compaction, not the last proposed one, so that a dropped proposal is
    // retried (as in etcd).
    if (revision <= 0 || revision <= context.state.store.compactRevision || !isLeader(context)) return;
    // While a CORRUPT alarm is active, a compaction would be rejected when it is applied.
    if (context.state.alarms.has('CORRUPT')) return;
    context.proposer.propose(
      { kind: 'compact', compact: { revision } },
      null,
      null,
      context.ports.clock.nowNs(),
    );
  }
}

// --- corruption check

/**
 * The leader compares each voter's HashKV with its own at one revision, and raises a CORRUPT alarm for a
 * member that differs (etcd: monitorKVHash). Hashes are comparable only if the compact revisions match.
 */
export class CorruptionChecker {
  private readonly context: RequestContext;
  private expected: {
    readonly revision: number;
    readonly hash: number;
    readonly compactRevision: number;
  } | null = null;

  constructor(context: RequestContext) {
    this.context = context;
  }

  start(): void {
    const { corruptCheckMs } = this.context.config;
    if (corruptCheckMs > 0) this.context.ports.clock.armTimer(Timer.corruption, corruptCheckMs * nsPerMs);
  }

  onTimer(): void {
    this.start();
    const { context } = this;
    const { state, config, peers } = context;
    if (!isLeader(context)) return;
    const { hash, revision, compactRevision } = state.store.hashKv();
    this.expected = { revision, hash, compactRevision };
    for (const { id, isLearner } of state.membership.list()) {
      if (id !== config.id && !isLearner) {
        peers.call(id, { kind: 'hash_kv', revision }, { kind: 'hash', member: id });
      }
    }
  }

  /** Handles a hash request from the leader. */
  handleHashRequest(revision: number): PeerResponse {
    const { store } = this.context.state;
    // Refuse if this member has not reached the revision yet or has already compacted it. Neither case is
    // corruption.
    if (checkRevision(store, revision) !== null) return { kind: 'refused' };
    const { hash, compactRevision } = store.hashKv(revision);
    return { kind: 'hash_kv', revision, compactRevision, hash };
  }

  onResponse(member: NodeId, response: PeerResponse | null): void {
    const { expected, context } = this;
    if (expected === null || response?.kind !== 'hash_kv' || response.revision !== expected.revision) return;
    if (response.compactRevision !== expected.compactRevision || response.hash === expected.hash) return;
    const { state, proposer, ports } = context;
    const memberID = state.ids.foreign(member);
    ports.log.line(
      'error',
      `corruption: the data of member ${memberID.toString(16)} differ at revision ${expected.revision}`,
    );
    const alarm = { action: 'ACTIVATE', memberID, alarm: 'CORRUPT' } as const;
    proposer.propose({ kind: 'alarm', alarm }, null, null, ports.clock.nowNs());
  }
}

// --- member attributes and cluster version

const put = fromText('PUT');

/**
 * Replicates member metadata through the log. Each member publishes its name and client URLs (etcd: publish).
 * The leader publishes the cluster version that all members support (etcd: monitorVersions).
 */
export class VersionMonitor {
  private readonly context: RequestContext;
  private publishedAtNs = -Infinity;
  private readonly versions = new Map<NodeId, string | null>();
  private armed = false;

  constructor(context: RequestContext) {
    this.context = context;
  }

  /** Proposes this member's attributes, and retries until they are applied. Call it on every tick. */
  publish(nowNs: number): void {
    const { config, state, proposer } = this.context;
    const own = state.membership.get(config.id);
    if (own === undefined || isPublished(own, config)) return;
    if (nowNs - this.publishedAtNs < requestTimeoutMs * nsPerMs) return;
    this.publishedAtNs = nowNs;
    const val = attributesJson({ name: config.name, clientUrls: config.clientUrls });
    const path = attributesKey(state.ids.foreign(config.id));
    proposer.proposeV2(makeV2Request({ method: put, path, val }), nowNs);
  }

  /** Starts the periodic cluster version check. Called when this member has become leader. */
  onLeading(): void {
    this.compare();
  }

  onTimer(): void {
    this.armed = false;
    if (isLeader(this.context)) this.compare();
  }

  private compare(): void {
    const { config, state, peers, ports } = this.context;
    this.versions.clear();
    for (const { id } of state.membership.list()) {
      if (id === config.id) this.versions.set(id, peerVersion);
      else peers.call(id, { kind: 'version' }, { kind: 'version', member: id });
    }
    this.decide();
    if (this.armed) return;
    this.armed = true;
    ports.clock.armTimer(Timer.versions, versionCheckIntervalMs * nsPerMs);
  }

  onResponse(member: NodeId, response: PeerResponse | null): void {
    this.versions.set(member, response?.kind === 'version' ? response.server : null);
    this.decide();
  }

  /**
   * Proposes a cluster version, once every member has reported its version or failed to respond:
   *
   * - If all members report the minor version of `peerVersion`, proposes it, unless it is already set.
   * - Otherwise proposes `minClusterVersion`, but only if no cluster version is set yet.
   */
  private decide(): void {
    const { context } = this;
    const { membership } = context.state;
    const members = membership.list();
    if (!isLeader(context) || !members.every(({ id }) => this.versions.has(id))) return;
    const known = members.every(({ id }) =>
      isSameMinorVersion(this.versions.get(id) ?? null, clusterVersion),
    );
    if (known && membership.version !== clusterVersion) this.propose(clusterVersion);
    else if (!known && membership.version === null) this.propose(minClusterVersion);
  }

  private propose(version: string): void {
    const { proposer, ports } = this.context;
    const val = fromText(version);
    proposer.proposeV2(makeV2Request({ method: put, path: clusterVersionKey, val }), ports.clock.nowNs());
  }
}

/** Whether the major and minor versions match. */
function isSameMinorVersion(version: string | null, release: string): boolean {
  const head = (text: string): string => text.slice(0, text.lastIndexOf('.'));
  return version !== null && head(version) === head(release);
}

function isPublished(known: ClusterMember, { name, clientUrls }: MemberConfig): boolean {
  const published = known.clientUrls;
  return (
    known.name === name &&
    published.length === clientUrls.length &&
    clientUrls.every((url, i) => published[i] === url)
  );
}

// --- Expiring v2 keys

const sync = fromText('SYNC');

/**
 * The leader proposes its wall time, so that v2 keys expire at the same log index on all members (etcd:
 * sync).
 */
export class V2Clock {
  private readonly context: RequestContext;
  private armed = false;

  constructor(context: RequestContext) {
    this.context = context;
  }

  /**
   * Schedules a SYNC request, which expires v2 keys. Call it after every event that a leader handles while it
   * has v2 keys with a TTL.
   */
  arm(): void {
    if (this.armed) return;
    this.armed = true;
    this.context.ports.clock.armTimer(Timer.v2Sync, v2SyncIntervalMs * nsPerMs);
  }

  onTimer(): void {
    this.armed = false;
    const { proposer, ports } = this.context;
    if (!isLeader(this.context)) return;
    proposer.proposeV2(makeV2Request({ method: sync, time: ports.clock.wallNs() }), ports.clock.nowNs());
  }
}
