/**
 * What a member tells about itself, and the work that it does unasked: it removes compacted revisions, publishes its name, and as the
 * leader agrees with the others on a version, compares their data with its own, and gives them the time for the v2 store.
 */
import { errors } from '../api/errors.ts';
import type { AlarmMember } from '../api/maintenance.ts';
import { type ClientResponse, revisionHeader } from '../api/rpcs.ts';
import { fromText } from '../base/bytes.ts';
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
import { clusterVersion, etcdVersion, minClusterVersion } from '../version.ts';
import type { MemberConfig } from './config.ts';
import { type Invocation, isLeader, type RequestContext } from './pending.ts';
import { Owner, type PeerAnswer, Timer, type Tokens } from './ports.ts';
import type { ClusterMember } from './state.ts';

/** Requests that wait for the own disk, or for another member to lead. */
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
    const token = this.tokens.next(Owner.answer);
    this.defragmenting.set(token, invocation);
    this.context.state.backend.defragment(token);
  }

  onSynced(token: Token): void {
    const invocation = this.defragmenting.get(token);
    this.defragmenting.delete(token);
    if (invocation !== undefined) this.context.respond(invocation, { kind: 'defragment', defragment: {} });
  }

  /** The backend was replaced by a snapshot's: what waited for the old one is done with it. */
  onReplaced(): void {
    for (const invocation of this.defragmenting.values()) {
      this.context.respond(invocation, { kind: 'defragment', defragment: {} });
    }
    this.defragmenting.clear();
  }

  /** Hands the leadership over; the answer comes when this member sees the other lead. */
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

  /** Call it when the leader may have changed, and at each tick. */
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
  const found = alarms.list('NONE').map(alarmText);
  if (node.leader === 0) found.unshift(errors.noLeader.message);
  return {
    kind: 'status',
    status: {
      header: revisionHeader(state.store.currentRevision),
      version: fromText(etcdVersion),
      dbSize: backend.sizeBytes,
      leader: node.leader === 0 ? 0n : ids.foreign(node.leader),
      raftIndex: node.commitIndex,
      raftTerm: node.term,
      raftAppliedIndex: applier.appliedIndex,
      errors: found.map(fromText),
      dbSizeInUse: backend.sizeInUseBytes,
      isLearner: membership.get(config.id)?.isLearner ?? false,
    },
  };
}

/** As Go prints a message: what is zero is left out. */
function alarmText({ memberID, alarm }: AlarmMember): string {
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
  const found = store.hashKv(revision);
  const header = revisionHeader(store.currentRevision);
  return { kind: 'hash_kv', hash_kv: { header, hash: found.hash, compact_revision: found.compactRevision } };
}

// --- compaction

/** Removes compacted revisions a batch at a time, and with automatic compaction proposes compactions by itself. */
export class Compactor {
  private readonly context: RequestContext;
  private stepArmed = false;
  /** Compactions whose clients want their answer only when everything up to the revision is removed. */
  private waiting: {
    readonly invocation: Invocation;
    readonly revision: number;
    readonly response: ClientResponse;
  }[] = [];
  /** The revision at each look, oldest first: one per interval. */
  private seen: number[] = [];

  constructor(context: RequestContext) {
    this.context = context;
  }

  /** Call it after every input while there is something to remove. */
  arm(): void {
    if (this.stepArmed) return;
    this.stepArmed = true;
    this.context.ports.clock.armTimer(Timer.compaction, this.context.config.compactionPauseMs * nsPerMs);
  }

  onStepTimer(): void {
    this.stepArmed = false;
    const { store } = this.context.state;
    if (store.compacting) store.compactStep(this.context.config.compactionBatchLimit);
    this.answer();
  }

  /** The client wants to hear only when the removals are done (CompactionRequest.physical). */
  answerWhenDone(invocation: Invocation, revision: number, response: ClientResponse): void {
    this.waiting.push({ invocation, revision, response });
    this.answer();
  }

  takeAll(): readonly Invocation[] {
    const invocations = this.waiting.map(({ invocation }) => invocation);
    this.waiting = [];
    return invocations;
  }

  /** Answers those whose removals are done. Call it, too, when a snapshot has replaced the store. */
  answer(): void {
    if (this.waiting.length === 0) return;
    const { store } = this.context.state;
    const isDone = (revision: number): boolean =>
      !store.compacting || store.finishedCompactRevision >= revision;
    const done = this.waiting.filter(({ revision }) => isDone(revision));
    this.waiting = this.waiting.filter(({ revision }) => !isDone(revision));
    for (const { invocation, response } of done) this.context.respond(invocation, response);
  }

  // --- by itself

  startAuto(): void {
    if (this.context.config.autoCompaction.mode !== 'off') this.armAuto();
  }

  /** How often the revision is looked at. */
  private get intervalMs(): number {
    const { autoCompaction } = this.context.config;
    if (autoCompaction.mode !== 'periodic') return autoCompactionIntervalMs;
    // etcd, too, looks every tenth of a period up to an hour; but it compacts only once per period, or per hour, and here each look does.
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
    else if (autoCompaction.mode === 'periodic') this.look(currentRevision, autoCompaction.ms);
  }

  private look(revision: number, periodMs: number): void {
    this.seen.push(revision);
    const looks = Math.ceil(periodMs / this.intervalMs);
    if (this.seen.length <= looks) return;
    this.seen = this.seen.slice(-looks - 1);
    this.compact(this.seen[0] ?? 0);
  }

  private compact(revision: number): void {
    const { context } = this;
    // By what was done, not by what was proposed: a proposal may be dropped, and the revision may not move again (etcd tries again, too).
    if (revision <= 0 || revision <= context.state.store.compactRevision || !isLeader(context)) return;
    // It would be refused, at each look.
    if (context.state.alarms.has('CORRUPT')) return;
    context.proposer.propose(
      { kind: 'compact', compact: { revision } },
      null,
      null,
      context.ports.clock.nowNs(),
    );
  }
}

// --- do all members have the same data?

/**
 * The leader compares every member's data with its own, by HashKV at one revision, and raises CORRUPT for a member that differs
 * (etcd: monitorKVHash). Hashes can only be compared where both compacted alike.
 */
export class Corruption {
  private readonly context: RequestContext;
  private asked: {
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
    this.asked = { revision, hash, compactRevision };
    for (const { id, isLearner } of state.membership.list()) {
      if (id !== config.id && !isLearner) {
        peers.call(id, { kind: 'hash_kv', revision }, { kind: 'hash', member: id });
      }
    }
  }

  /** Another leader asks. */
  answer(revision: number): PeerAnswer {
    const { store } = this.context.state;
    // A member that lags can't tell yet; that it lags is no corruption.
    if (checkRevision(store, revision) !== null) return { kind: 'refused' };
    const { hash, compactRevision } = store.hashKv(revision);
    return { kind: 'hash_kv', revision, compactRevision, hash };
  }

  onAnswer(member: NodeId, answer: PeerAnswer | null): void {
    const { asked, context } = this;
    if (asked === null || answer?.kind !== 'hash_kv' || answer.revision !== asked.revision) return;
    if (answer.compactRevision !== asked.compactRevision || answer.hash === asked.hash) return;
    const { state, proposer, ports } = context;
    const memberID = state.ids.foreign(member);
    ports.log.line(
      'error',
      `corruption: the data of member ${memberID.toString(16)} differ at revision ${asked.revision}`,
    );
    const alarm = { action: 'ACTIVATE', memberID, alarm: 'CORRUPT' } as const;
    proposer.propose({ kind: 'alarm', alarm }, null, null, ports.clock.nowNs());
  }
}

// --- names and versions

const put = fromText('PUT');

/**
 * What members tell each other about themselves, through the log: each its name and where clients find it, until it sees that the
 * others know (etcd: publish); the leader the version that all of them have (etcd: monitorVersions).
 */
export class Versions {
  private readonly context: RequestContext;
  private publishedAtNs = -Infinity;
  private readonly versions = new Map<NodeId, string | null>();
  private armed = false;

  constructor(context: RequestContext) {
    this.context = context;
  }

  /** Call it at each tick: tells the name again as long as it is not known. */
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

  /** The member has begun to lead. */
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
      if (id === config.id) this.versions.set(id, etcdVersion);
      else peers.call(id, { kind: 'version' }, { kind: 'version', member: id });
    }
    this.decide();
    if (this.armed) return;
    this.armed = true;
    ports.clock.armTimer(Timer.versions, versionCheckIntervalMs * nsPerMs);
  }

  onAnswer(member: NodeId, answer: PeerAnswer | null): void {
    this.versions.set(member, answer?.kind === 'version' ? answer.server : null);
    this.decide();
  }

  /** As soon as every member has answered or could not: the lowest version, or at first the oldest there is. Patches do not count. */
  private decide(): void {
    const { context } = this;
    const { membership } = context.state;
    const members = membership.list();
    if (!isLeader(context) || !members.every(({ id }) => this.versions.has(id))) return;
    const known = members.every(({ id }) => isOfRelease(this.versions.get(id) ?? null, clusterVersion));
    if (known && membership.version !== clusterVersion) this.propose(clusterVersion);
    else if (!known && membership.version === null) this.propose(minClusterVersion);
  }

  private propose(version: string): void {
    const { proposer, ports } = this.context;
    const val = fromText(version);
    proposer.proposeV2(makeV2Request({ method: put, path: clusterVersionKey, val }), ports.clock.nowNs());
  }
}

/** Major and minor version are the same. */
function isOfRelease(version: string | null, release: string): boolean {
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

// --- time for the v2 store

const sync = fromText('SYNC');

/** The leader tells everybody the time, so that keys of the v2 store expire on all members at the same log index (etcd: sync). */
export class V2Clock {
  private readonly context: RequestContext;
  private armed = false;

  constructor(context: RequestContext) {
    this.context = context;
  }

  /** Call it after every input on a leader that has keys which expire. */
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
