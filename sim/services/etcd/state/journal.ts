/**
 * The journal has the facts that the trace leaves out: the contents of entries, the effect of applying each,
 * and the state of leases, watchers and replication. Explanations follow an object through these records.
 *
 * Only a replay with a recorder keeps a journal. Like the recorder it is passive. It reads a member's memory
 * but never its backend, because such a read can hit a disk fault and so change the run.
 */
import type { ClientRequest, ClientResponse } from '../../../../core/api/rpcs.ts';
import type { WatchCreateRequest, WatchResponse } from '../../../../core/api/watch.ts';
import type { ByteString } from '../../../../core/base/bytes.ts';
import type { NodeIdTable, RequestId } from '../../../../core/base/ids.ts';
import { type Entry, EntryType } from '../../../../core/raft/entry.ts';
import { lastIndex } from '../../../../core/raft/log.ts';
import type { Configuration } from '../../../../core/raft/membership.ts';
import { type Message, MessageType } from '../../../../core/raft/message.ts';
import type { Progress } from '../../../../core/raft/progress.ts';
import { entryRequests } from '../../../../core/server/apply.ts';
import type { FailpointSite } from '../../../../core/server/config.ts';
import type { Member } from '../../../../core/server/member.ts';
import type { PeerCall, PeerResponse } from '../../../../core/server/ports.ts';
import type { ClusterMember, MemberState } from '../../../../core/server/state.ts';
import type { Lease } from '../../../../core/store/lease/lease.ts';
import type { KeyRange, LeaseId, RevisionRecord } from '../../../../core/store/mvcc/revision.ts';
import type { Watcher } from '../../../../core/store/watch/watch_stream.ts';
import type { LaneId } from '../../../base/lane.ts';
import type { RoleName } from '../../../trace/kinds.ts';
import type { StructuredMessage } from '../../../base/message.ts';
import type { Trace, TracePosition } from '../../../trace/trace.ts';
import type { VirtualClock } from '../../../world/time.ts';

/** A member's position in Raft and in its store. */
export interface MemberStatus {
  readonly role: RoleName;
  readonly term: number;
  readonly lastIndex: number;
  readonly commit: number;
  readonly applied: number;
  /** The consistent index in memory, and the one that the newest database commit saves. */
  readonly consistentIndex: number;
  readonly savedIndex: number;
  readonly revision: number;
  readonly compacted: number;
  readonly configuration: Configuration;
}

/** The replicated state after an entry. Members that have applied the same entries agree on all of it. */
export interface Replica {
  readonly index: number;
  readonly revision: number;
  readonly digest: number;
  readonly authRevision: number;
  readonly members: readonly ClusterMember[];
}

/** By key, the revisions that a member's index holds. The last one is negative if it deleted the key. */
export type KeyRevisions = ReadonlyMap<ByteString, readonly number[]>;

/** The contents of each kind of record. */
interface Contents {
  status: { readonly status: MemberStatus };
  append: { readonly entries: readonly Entry[] };
  apply: {
    readonly entry: Entry;
    readonly replica: Replica;
    readonly changes: readonly RevisionRecord[];
    readonly error: string | undefined;
    readonly databaseBytes: number;
  };
  /** The member has loaded its state from its disk, with this log, or else from the leader's snapshot. */
  load: {
    readonly entries: readonly Entry[] | undefined;
    readonly replica: Replica;
    readonly keys: KeyRevisions;
    readonly hasAuth: boolean;
  };
  /** A test of crash recovery has read this log from a copy of the member's disk. */
  readBack: { readonly entries: readonly Entry[] };
  /** `keys` is set when a compaction has finished. */
  site: { readonly site: FailpointSite; readonly status: MemberStatus; readonly keys?: KeyRevisions };
  /** A failpoint has fired. The record's event is the note that announces it. `label` is not for a crash. */
  failpoint: { readonly site: string; readonly label?: StructuredMessage };
  /** `index` is the entry that carried the request, or 0. */
  response: {
    readonly operation: number;
    readonly request: ClientRequest;
    readonly index: number;
    readonly status: MemberStatus;
  };
  /** A follower sends the leader a proposal. */
  forward: { readonly entries: readonly Entry[] };
  /** The leader has restarted a lease's timer. */
  leaseTimer: {
    readonly lease: LeaseId;
    readonly reason: 'grant' | 'renewal' | 'promotion';
    /** In true time. It moves if the member's clock changes its rate before then. */
    dueNs: number;
  };
  /** The member has served a renewal from its own state. A `ttl` of 0 means that it has no such lease. */
  renewal: { readonly lease: LeaseId; readonly ttl: number; readonly status: MemberStatus };
  watchRequest: {
    readonly client: number;
    /** Undefined for a progress request. */
    readonly create: WatchCreateRequest | undefined;
    readonly status: MemberStatus;
  };
  watchResponse: { readonly client: number; readonly response: WatchResponse };
  watcher: {
    readonly client: number;
    readonly range: KeyRange;
    readonly state: Watcher['state'];
    /** The next revision to deliver, before and after the input. */
    readonly before: number;
    readonly next: number;
    readonly status: MemberStatus;
  };
  progress: Pick<Progress, 'id' | 'state' | 'match' | 'pendingSnapshot'>;
}

/** The time and the machine of a record. `order` is whole if the record has a trace event. */
export interface Place {
  readonly lane: LaneId;
  readonly atNs: number;
  readonly order: TracePosition;
}

export type RecordKind = keyof Contents;
export type JournalRecord<Kind extends RecordKind> = Place & Contents[Kind];

/** The records of all members of a cluster. */
export class Journal {
  /** Translates the member ids in entries. */
  ids: NodeIdTable | undefined;
  private readonly trace: Trace;
  private readonly records = new Map<RecordKind, Place[]>();
  private lastOrder = -1;

  constructor(trace: Trace) {
    this.trace = trace;
  }

  /** Returns the records of a kind, in order. */
  all<Kind extends RecordKind>(kind: Kind): readonly JournalRecord<Kind>[] {
    return (this.records.get(kind) ?? []) as JournalRecord<Kind>[];
  }

  /** Adds a record. It describes a trace event, or else lies between the newest event and the next. */
  add<Kind extends RecordKind>(kind: Kind, lane: LaneId, contents: Contents[Kind], event?: number): void {
    if (event === undefined) this.lastOrder = Math.max(this.lastOrder, this.trace.length - 1) + orderStep;
    const record = { lane, atNs: this.trace.nowNs, order: event ?? this.lastOrder, ...contents };
    if (this.records.get(kind)?.push(record) === undefined) this.records.set(kind, [record]);
  }

  get nowNs(): number {
    return this.trace.nowNs;
  }
}

const orderStep = 1 / 1_048_576;
/** These bound the cost of a record. The keys, leases and watchers beyond them are not followed. */
const [keysMax, leasesMax, watchersMax] = [1000, 64, 32];
const recordedSites =
  /^(?:beforeCommit|defragBeforeCopy|raftBeforeWALSaveSnapshot|compactAfterSetFinishedCompact)$/;

/** Writes the journal's records about one process of a member. */
export class JournalWriter {
  private readonly journal: Journal;
  private readonly lane: LaneId;
  private readonly member: Member;
  private readonly clock: Pick<VirtualClock, 'frozen' | 'worldNs'> & { nowNs(): number };
  /** The lease timers that are not due yet, each with its due time on the member's clock. */
  private readonly timers = new Map<Contents['leaseTimer'], number>();
  private status: MemberStatus | undefined;
  private changes: readonly RevisionRecord[] = [];
  private error: string | undefined;
  /** By request, the index of the applied entry that carried it. */
  private readonly acknowledged = new Map<RequestId, number>();
  private isPrimary = false;
  /** The client whose watch request is being handled. New watchers belong to it. */
  private client = 0;
  private readonly watchers = new WeakMap<Watcher, { client: number; state: string; next: number }>();
  /** By request id, the leases that peers have asked to renew. */
  private readonly renewals = new Map<number, LeaseId>();
  private readonly progress = new Map<number, string>();

  constructor(journal: Journal, lane: LaneId, member: Member, clock: JournalWriter['clock']) {
    this.journal = journal;
    this.lane = lane;
    this.member = member;
    this.clock = clock;
  }

  onAppend(event: number, entries: readonly Entry[]): void {
    this.journal.add('append', this.lane, { entries: [...entries] }, event);
  }

  onRejected(error: string): void {
    this.error = error;
  }

  onAcknowledged(id: RequestId, index: number): void {
    this.acknowledged.set(id, index);
  }

  onApply(event: number, entry: Entry): void {
    const { changes, error, member } = this;
    const state = member.state as MemberState;
    const [replica, databaseBytes] = [replicaOf(state, entry.index), state.backend.sizeBytes];
    this.journal.add('apply', this.lane, { entry, replica, changes, error, databaseBytes }, event);
    this.changes = [];
    this.error = undefined;
    const request = state.lessor.isPrimary ? requestOf(entry) : undefined;
    if (request?.kind === 'lease_grant' && error === undefined)
      this.addLeaseTimer(state.lessor.lookup(request.lease_grant.ID ?? 0n), 'grant');
  }

  /** Called after a start, with the recovered log, and after a snapshot was installed. */
  onLoad(event: number, index: number, entries?: readonly Entry[]): void {
    const state = this.member.state as MemberState;
    const [replica, keys, hasAuth] = [replicaOf(state, index), keysOf(state), state.auth.enabled];
    this.journal.add('load', this.lane, { entries: entries && [...entries], replica, keys, hasAuth }, event);
    if (entries === undefined) return;
    this.journal.ids = state.ids;
    const { onWrite } = state.store;
    state.store.onWrite = (revision, changes) => {
      this.changes = [...this.changes, ...changes];
      onWrite?.(revision, changes);
    };
  }

  onReadBack(entries: readonly Entry[]): void {
    this.journal.add('readBack', this.lane, { entries });
  }

  onSite(site: FailpointSite): void {
    const status = recordedSites.test(site) ? this.statusNow() : undefined;
    if (status === undefined) return;
    const keys = site === 'compactAfterSetFinishedCompact' && keysOf(this.member.state as MemberState);
    this.journal.add('site', this.lane, { site, status, ...(keys && { keys }) });
  }

  onFailpointCrash(event: number, site: string): void {
    this.journal.add('failpoint', this.lane, { site }, event);
  }

  onResponse(id: RequestId, operation: number, request: ClientRequest, response: ClientResponse): void {
    const status = this.statusNow();
    if (status === undefined) return;
    this.journal.add('response', this.lane, {
      operation,
      request,
      index: this.acknowledged.get(id) ?? 0,
      status,
    });
    if (response.kind === 'lease_keep_alive' && status.role === 'leader')
      this.onRenewal(response.lease_keep_alive.ID, response.lease_keep_alive.TTL);
  }

  onPeerCall(id: number, call: PeerCall): void {
    if (call.kind === 'lease_keep_alive') this.renewals.set(id, call.ID);
  }

  onPeerResponse(id: number, response: PeerResponse): void {
    const lease = this.renewals.get(id);
    if (lease !== undefined && response.kind === 'lease_keep_alive') this.onRenewal(lease, response.ttl);
    this.renewals.delete(id);
  }

  private onRenewal(lease: LeaseId, ttl: number): void {
    const status = this.statusNow();
    if (status !== undefined) this.journal.add('renewal', this.lane, { lease, ttl, status });
    if (ttl > 0) this.addLeaseTimer(this.member.state?.lessor.lookup(lease), 'renewal');
  }

  onSend(message: Message): void {
    if (message.type === MessageType.prop)
      this.journal.add('forward', this.lane, { entries: message.entries });
  }

  onWatchRequest(client: number, create: WatchCreateRequest | undefined): void {
    const status = this.statusNow();
    this.client = client;
    if (status !== undefined) this.journal.add('watchRequest', this.lane, { client, create, status });
  }

  onWatchResponse(client: number, response: WatchResponse): void {
    this.journal.add('watchResponse', this.lane, { client, response });
  }

  /** Records what the input has changed. */
  afterInput(): void {
    const { raft, state } = this.member;
    const status = this.statusNow();
    if (raft === null || state === null || status === undefined) return;
    if (this.status === undefined || !isSameStatus(this.status, status))
      this.journal.add('status', this.lane, { status });
    this.status = status;
    if (state.lessor.isPrimary && !this.isPrimary)
      for (const lease of state.lessor.list().slice(0, leasesMax)) this.addLeaseTimer(lease, 'promotion');
    this.isPrimary = state.lessor.isPrimary;
    this.followClock();
    this.compareWatchers(state, status);
    if (status.role !== 'leader') return this.progress.clear();
    for (const { id, state: now, match, pendingSnapshot } of raft.progress.values()) {
      if (this.progress.get(id) === now) continue;
      this.progress.set(id, now);
      this.journal.add('progress', this.lane, { id, state: now, match, pendingSnapshot });
    }
  }

  private compareWatchers({ watches }: MemberState, status: MemberStatus): void {
    let left = watchersMax;
    for (const stream of watches.openStreams)
      for (const watcher of stream.openWatchers) {
        if (left-- === 0) return;
        const { range, state, minRevision: next } = watcher;
        const known = this.watchers.get(watcher) ?? { client: this.client, state: '', next };
        if (known.state === state && known.next === next) continue;
        this.watchers.set(watcher, { client: known.client, state, next });
        // A watcher that keeps up advances with every write.
        if (known.state === 'synced' && state === 'synced' && next > known.next) continue;
        const { client, next: before } = known;
        this.journal.add('watcher', this.lane, { client, range, state, before, next, status });
      }
  }

  private addLeaseTimer(lease: Lease | undefined, reason: Contents['leaseTimer']['reason']): void {
    if (lease === undefined) return;
    const localNs = Math.round(lease.expiryMs * 1e6);
    if (!Number.isSafeInteger(localNs)) return;
    // A frozen clock has no due time until it runs again, so the one at its normal rate stands in.
    const { nowNs } = this.journal;
    const dueNs = this.clock.frozen ? nowNs + localNs - this.clock.nowNs() : this.clock.worldNs(localNs);
    this.journal.add('leaseTimer', this.lane, { lease: lease.id, reason, dueNs });
    this.timers.set(this.journal.all('leaseTimer').at(-1) as Contents['leaseTimer'], localNs);
  }

  /** Corrects the due times once the member's clock has changed its rate, or has been frozen. */
  private followClock(): void {
    const { clock, timers } = this;
    const [[oldest, oldestNs] = []] = timers;
    if (clock.frozen || oldestNs === undefined || oldest?.dueNs === clock.worldNs(oldestNs)) return;
    const nowNs = clock.nowNs();
    for (const [timer, localNs] of timers)
      if (localNs <= nowNs) timers.delete(timer);
      else timer.dueNs = clock.worldNs(localNs);
  }

  private statusNow(): MemberStatus | undefined {
    const { raft, state, role, term, commitIndex, appliedIndex } = this.member;
    if (raft === null || state === null) return undefined;
    return {
      role: raft.isLearner ? 'learner' : role,
      term,
      lastIndex: lastIndex(raft.raftLog),
      commit: commitIndex,
      applied: appliedIndex,
      consistentIndex: state.consistentIndex.position.index,
      savedIndex: state.consistentIndex.savedIndex,
      revision: state.store.currentRevision,
      compacted: state.store.compactRevision,
      configuration: raft.config,
    };
  }
}

/** Returns the request in a log entry, if it is one of the v3 API. */
export function requestOf(entry: Entry) {
  const read = entry.type === EntryType.normal && entry.data.length > 0 ? entryRequests.of(entry) : undefined;
  return read?.kind === 'v3' ? read.request : undefined;
}

function isSameStatus(a: MemberStatus, b: MemberStatus): boolean {
  return (
    a.role === b.role &&
    a.term === b.term &&
    a.lastIndex === b.lastIndex &&
    a.commit === b.commit &&
    a.applied === b.applied &&
    a.configuration === b.configuration
  );
}

function replicaOf({ store, auth, membership }: MemberState, index: number): Replica {
  const { currentRevision: revision, digest } = store;
  return { index, revision, digest, authRevision: auth.revision, members: membership.list() };
}

function keysOf({ store }: MemberState): KeyRevisions {
  const keys = new Map<ByteString, number[]>();
  store.visitHistories((key, generations) => {
    const revisions = generations.flatMap(({ revisions: all, ended }) =>
      all.map(({ main }, at) => (ended && at === all.length - 1 ? -main : main)),
    );
    return keys.set(key, revisions).size < keysMax;
  });
  return keys;
}
