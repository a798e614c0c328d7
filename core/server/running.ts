/**
 * A member after boot. This object owns all components and is passed to each of them: Raft and its Ready
 * loop, the WAL, the state and its snapshots, pending requests, and background maintenance.
 *
 * Every input ends with `advance`. It proposes queued requests, runs the Ready loop and serves the reads and
 * watches that became ready, until no work is left.
 */
import { errors } from '../api/errors.ts';
import { type ClientResponse, withMember } from '../api/rpcs.ts';
import { type NodeId, noNode, type RequestId } from '../base/ids.ts';
import { linkSilenceMs, nsPerMs, removedGraceMs, removedRefusalMs } from '../limits.ts';
import type { Token } from '../ports.ts';
import type { Snapshot } from '../raft/entry.ts';
import type { ConfChange } from '../raft/membership.ts';
import { makeSnap, type Message, MessageType, type SnapMessage } from '../raft/message.ts';
import type { RawNode } from '../raft/node.ts';
import type { SoftState } from '../raft/ready.ts';
import type { Backend } from '../storage/backend/backend.ts';
import type { DbTransfer, SnapDbs } from '../storage/snap/snap_db.ts';
import type { Publisher, Snapshotter } from '../storage/snap/snapshotter.ts';
import type { Wal } from '../storage/wal/wal.ts';
import { leadershipIsFresh } from '../store/lease/lessor.ts';
import { Applier, type ApplierHost } from './apply.ts';
import { type BootResult, loadPosition, replaceBackend } from './boot.ts';
import type { MemberConfig } from './config.ts';
import { LeaseClock } from './leases.ts';
import { Compactor, CorruptionChecker, V2Clock, VersionMonitor } from './maintenance.ts';
import { membersChanged, membershipErrorResponse } from './member_changes.ts';
import type { Gauges, MemberObserver } from './observer.ts';
import {
  type ResponseTarget,
  isMixedCluster,
  isLeader,
  PeerCalls,
  PeerLinks,
  Proposer,
  ReadQueue,
  type RequestContext,
  type V3Waiter,
  type Waiter,
} from './pending.ts';
import { type EtcdPorts, Owner, ownerOf, Timer, type Tokens, type V2Result } from './ports.ts';
import { RaftLoop, type RaftLoopHost } from './raft_loop.ts';
import { ClientRequests, toPeerResponse, PeerRequests, type PeerRequestsHost } from './requests.ts';
import { SnapshotInbox, SnapshotMaker, SnapshotOutbox, type SnapshotReport } from './snapshots.ts';
import type { MembershipError, MemberState } from './state.ts';
import { GracefulStop, type StopOptions } from './stop.ts';
import { Watches } from './watches.ts';

interface RunningParts {
  readonly config: MemberConfig;
  readonly ports: EtcdPorts;
  readonly tokens: Tokens;
  readonly booted: BootResult;
  readonly state: MemberState;
  readonly observer: MemberObserver | null;
}

export class RunningMember implements RequestContext, RaftLoopHost, ApplierHost, PeerRequestsHost {
  readonly config: MemberConfig;
  readonly ports: EtcdPorts;
  readonly observer: MemberObserver | null;
  readonly node: RawNode;
  readonly state: MemberState;
  readonly loop: RaftLoop;
  readonly applier: Applier;
  /** Together with `reads` and `peers`, holds the requests that wait for Raft or for other members. */
  readonly proposer: Proposer;
  readonly reads: ReadQueue;
  readonly peers: PeerCalls;
  readonly links: PeerLinks;
  /** Together with `peerRequests` and `watches`, handles incoming requests. */
  readonly requests: ClientRequests;
  readonly peerRequests: PeerRequests;
  readonly watches: Watches;
  /** This field and the next four run background maintenance. */
  readonly leaseClock: LeaseClock;
  readonly versions: VersionMonitor;
  readonly corruption: CorruptionChecker;
  private readonly compactor: Compactor;
  private readonly v2Clock: V2Clock;

  private readonly tokens: Tokens;
  private readonly wal: Wal;
  private readonly publisher: Publisher;
  private readonly snapshotter: Snapshotter;
  private readonly snapDbs: SnapDbs;
  private readonly maker: SnapshotMaker;
  private readonly inbox: SnapshotInbox;
  private readonly outbox: SnapshotOutbox;
  /**
   * The backend that a snapshot replaced. It is closed, and kept only to receive and ignore the completions
   * of its in-flight syncs.
   */
  private replacedBackend: Backend | null = null;
  private ending: GracefulStop | null = null;
  /** The number of client requests that have no response yet. */
  openRequests = 0;

  /** When this member last became the leader. */
  leaderSinceNs = -Infinity;
  /** When this member stops, because it has learned that it was removed from the cluster. */
  removedStopNs = Infinity;
  /**
   * Whether the v2 store may hold keys with a TTL. While it is false, the leader does not check the store for
   * expiring keys.
   */
  v2MayExpire = true;
  private leader: NodeId = noNode;
  lastTickNs: number;
  /**
   * When this member last detected that it had been paused. Leadership confirmed before then may be stale.
   */
  private pauseDetectedNs = -Infinity;
  private purgedAtNs: number;
  private commitTimerArmed = false;

  constructor({ booted, config, observer, ports, tokens, state }: RunningParts) {
    const { node, storage, wal, publisher, snapshotter, snapDbs, snapshot } = booted;
    this.config = config;
    // Probes are sent only on ticks.
    this.links = new PeerLinks(Math.max(linkSilenceMs, 2.5 * config.heartbeatIntervalMs) * nsPerMs);
    this.ports = ports;
    this.observer = observer;
    this.node = node;
    this.state = state;
    this.tokens = tokens;
    this.wal = wal;
    this.publisher = publisher;
    this.snapshotter = snapshotter;
    this.snapDbs = snapDbs;
    this.lastTickNs = ports.clock.nowNs();
    this.purgedAtNs = this.lastTickNs;
    this.proposer = new Proposer(
      config.id,
      () => state.membership.list(),
      () => isMixedCluster(this),
      observer,
    );
    this.reads = new ReadQueue(node, observer);
    this.peers = new PeerCalls(ports.network);
    this.applier = new Applier(this);
    this.requests = new ClientRequests(this, tokens);
    this.watches = new Watches(this);
    this.leaseClock = new LeaseClock(this);
    this.versions = new VersionMonitor(this);
    this.compactor = new Compactor(this);
    this.corruption = new CorruptionChecker(this);
    this.v2Clock = new V2Clock(this);
    this.peerRequests = new PeerRequests(this);
    this.inbox = new SnapshotInbox(snapDbs, tokens, config.bugs);
    const making = { storage, wal, snapshotter, snapDbs, tokens, config, observer };
    this.outbox = new SnapshotOutbox(config.releaseDelayAfterSnapshotMs);
    this.maker = new SnapshotMaker(making, snapshot?.metadata.index ?? 0);
    const { bugs, failpoint } = config;
    this.loop = new RaftLoop({
      node,
      storage,
      wal,
      snapshotter,
      tokens,
      host: this,
      bugs,
      failpoint,
      observer,
    });
  }

  /** Starts the Ready loop and the periodic background work. Call it once, before any other method. */
  start(recovered: boolean): void {
    this.loop.start(recovered);
    this.compactor.startAuto();
    this.corruption.start();
  }

  /** Does all the work that is possible without waiting. Call it after every input. */
  advance(): void {
    if (this.hasLeftRaft) return;
    for (let first = true; ; first = false) {
      this.requests.flush();
      if (!this.loop.pump() && !first) break;
      const served = this.requests.onProgress();
      if (this.watches.clients.size > 0) this.watches.flush();
      if (this.state.store.compacting) this.compactor.arm();
      if (this.v2MayExpire && isLeader(this)) this.armV2Clock();
      // Loop again only if Raft may have more work: a request was just served, or a proposal is queued.
      if (!served && !this.proposer.isReady(this.node)) break;
    }
    this.armCommit();
    if (this.ending?.checkDrain() === true) this.advance();
  }

  private armV2Clock(): void {
    this.v2MayExpire = this.state.v2.hasExpiringKeys();
    if (this.v2MayExpire) this.v2Clock.arm();
  }

  // --- Sending responses

  respond({ id, forPeer, forV2, request }: ResponseTarget, response: ClientResponse): void {
    const { network } = this.ports;
    if (forV2 === true) {
      const reason = response.kind === 'error' ? response : errors.stopped;
      this.respondV2(id, { kind: 'refused', reason });
    } else if (forPeer !== true) {
      this.openRequests--;
      network.respond(id, this.complete(response));
    } else network.respondToPeer(id, toPeerResponse(response, request?.kind));
  }

  respondV2(id: RequestId, result: V2Result): void {
    this.openRequests--;
    this.ports.network.respondV2?.(id, result);
  }

  private complete(response: ClientResponse): ClientResponse {
    const { config, node } = this;
    const member_id = config.ids.foreign(config.id);
    return withMember(response, { cluster_id: config.clusterId, member_id, raft_term: node.term });
  }

  // --- Disk completions, backend commits and graceful stop

  /** Dispatches the completion of a successful sync. */
  onDisk(token: Token): void {
    const owner = ownerOf(token);
    if (owner === Owner.wal) this.wal.onDisk(token);
    else if (owner === Owner.publisher) this.publisher.onDisk(token);
    else if (owner === Owner.backend)
      void (this.state.backend.onDisk(token) || this.replacedBackend?.onDisk(token));
    else if (owner === Owner.snapshot)
      this.maker.onSynced(token, this.outbox.allowsCompaction(this.ports.clock.nowNs()));
    else if (!this.hasLeftRaft) {
      if (owner === Owner.raftLoop) this.loop.onSynced(token);
      else if (owner === Owner.receipt) this.onSnapshotSynced(token);
      else if (owner === Owner.maintenance) this.requests.maintenance.onSynced(token);
    }
    this.ending?.onSynced(token);
  }

  /** Schedules a backend commit one batch interval after the first uncommitted change. */
  private armCommit(): void {
    if (this.commitTimerArmed || this.state.backend.pendingOperations === 0) return;
    this.commitTimerArmed = true;
    this.ports.clock.armTimer(Timer.commit, this.config.batchIntervalMs * nsPerMs);
  }

  /** Periodically deletes obsolete WAL and snapshot files. */
  private purge(nowNs: number): void {
    const { purgeIntervalMs, walFilesKept, snapshotFilesKept } = this.config;
    if (nowNs - this.purgedAtNs < purgeIntervalMs * nsPerMs) return;
    this.purgedAtNs = nowNs;
    this.wal.purge(walFilesKept);
    this.snapshotter.purge(snapshotFilesKept);
    this.snapDbs.purge(this.applier.appliedIndex);
  }

  /** Begins a graceful stop. */
  stop(options?: StopOptions): void {
    const { maker, wal, tokens } = this;
    this.ending ??= new GracefulStop(this, { maker, wal, tokens }, options);
  }

  /** True once a graceful stop waits only for the disk. */
  get hasLeftRaft(): boolean {
    return this.ending?.hasLeftRaft === true;
  }

  /** Fails all pending requests and closes all watch streams with `errors.stopped`. */
  failAllPending(): void {
    this.requests.stop();
    for (const invocation of this.compactor.takeAll()) this.respond(invocation, errors.stopped);
    this.watches.closeAll(errors.stopped.message);
  }

  /** True once the graceful stop has made all state durable. */
  get stopped(): boolean {
    return this.ending?.done === true;
  }

  // --- Timers and ticks

  onTimer(token: Token): void {
    if (token === Timer.commit) {
      this.commitTimerArmed = false;
      this.state.backend.onInterval();
    } else if (token === Timer.compaction) this.compactor.onStepTimer();
    else if (token === Timer.watchSync) this.watches.onSyncTimer();
    else if (token === Timer.watchVictims) this.watches.onVictimTimer();
    else if (token === Timer.leases) this.leaseClock.onTimer();
    else if (token === Timer.versions) this.versions.onTimer();
    else if (token === Timer.autoCompaction) this.compactor.onAutoTimer();
    else if (token === Timer.corruption) this.corruption.onTimer();
    else if (token === Timer.v2Sync) this.v2Clock.onTimer();
    else if (token === Timer.transfer) this.ending?.onTimer();
  }

  tick(nowNs: number): void {
    const { config, state, peers } = this;
    this.purge(nowNs);
    this.node.tick();
    if (!this.isTickTimely(nowNs)) this.pauseDetectedNs = nowNs;
    this.lastTickNs = nowNs;
    this.requests.tick(nowNs);
    if (this.watches.clients.size > 0) state.watches.tickProgress(nowNs);
    this.versions.publish(nowNs);
    for (const id of this.links.due(state.membership.list(), config.id, nowNs))
      peers.call(id, { kind: 'version' }, { kind: 'probe', member: id });
  }

  private isTickTimely(nowNs: number): boolean {
    return leadershipIsFresh(this.lastTickNs, nowNs, this.config.heartbeatIntervalMs * nsPerMs);
  }

  /**
   * Whether this member is the leader and a quorum has confirmed that since its last process pause. A tick
   * that fires late is taken as a pause. After a pause, only a successful ReadIndex request or a new election
   * counts as confirmation.
   */
  isConfirmedLeader(): boolean {
    return (
      isLeader(this) &&
      this.isTickTimely(this.ports.clock.nowNs()) &&
      this.reads.confirmedNs >= this.pauseDetectedNs
    );
  }

  /** Writes queue depths and applied positions to `into`. */
  measure(into: Gauges): void {
    const { node, state, applier, proposer, reads } = this;
    into.inflightMessages = node.raft.inflightsPeak;
    into.appliedIndex = applier.appliedIndex;
    into.unappliedEntries = node.commitIndex - into.appliedIndex;
    into.overdueNs = this.lastTickNs - Math.min(proposer.oldestDeadlineNs, reads.oldestDeadlineNs);
    into.consistentIndex = state.consistentIndex.position.index;
    into.compactRevision = state.store.compactRevision;
    into.finishedCompactRevision = state.store.finishedCompactRevision;
    into.configuration = node.raft.config;
    into.queuedWatchResponses = 0;
    into.watchControls = 0;
    if (this.watches.clients.size === 0) return;
    for (const { queuedResponses, queuedControls } of state.watches.openStreams) {
      if (queuedResponses > into.queuedWatchResponses) into.queuedWatchResponses = queuedResponses;
      if (queuedControls > into.watchControls) into.watchControls = queuedControls;
    }
  }

  // --- Ready loop callbacks

  onSoftState({ leader, role }: SoftState): void {
    const nowNs = this.ports.clock.nowNs();
    if (role !== 'leader') {
      this.leaseClock.demote();
      // Forget the last pause. If this member becomes leader again, winning that election confirms its
      // leadership.
      this.pauseDetectedNs = -Infinity;
    }
    if (leader === this.leader) return;
    this.leader = leader;
    if (leader === noNode) return;
    if (role === 'leader') this.leaderSinceNs = nowNs;
    this.requests.onLeaderChanged();
    this.requests.maintenance.checkTransfers(nowNs);
  }

  /** Starts a snapshot if one is due. All applied entries are in the stable log at this point. */
  onStored(): void {
    const { appliedIndex: index, confState } = this.applier;
    if (!this.maker.isDue(index)) return;
    this.maker.begin({ index, confState, data: () => this.state.snapshotData() }, this.state.backend);
  }

  /**
   * Whether to pass a received message on to Raft. Rejects messages from removed members. Also rejects
   * messages addressed to another member id, such as a former member at the same address (etcd issue 17081).
   * Records contact with the sender of an accepted message.
   */
  acceptMessage({ from, to }: Message): boolean {
    const isForThis = to === this.node.id || this.config.bugs.has('message-to-another-member');
    if (!isForThis || this.state.membership.isRemoved(from)) return false;
    this.links.recordContact(from, this.ports.clock.nowNs());
    return true;
  }

  send(message: Message): void {
    // Send nothing to removed members (etcd: transport.RemovePeer), except the append that commits the
    // removal. etcd's leader sends that while it applies the entry.
    if (message.type !== MessageType.app && this.state.membership.isRemoved(message.to)) return;
    this.ports.network.send(message.to, message);
  }

  // --- applier callbacks

  onResult(waiter: V3Waiter, response: ClientResponse): void {
    const { request } = waiter.invocation;
    if (request.kind === 'compact' && request.compact.physical === true && response.kind !== 'error') {
      this.compactor.respondWhenDone(waiter.invocation, this.state.store.compactRevision, response);
    } else this.requests.onApplied(waiter, response);
  }

  onConfChange(waiter: Waiter | undefined, change: ConfChange, refused: MembershipError | null): void {
    const { config, state } = this;
    if (refused === null && state.membership.isRemoved(config.id)) this.onRemoved();
    if (refused === null && state.membership.isRemoved(change.nodeId)) this.links.forget(change.nodeId);
    if (waiter === undefined || waiter.kind === 'v2') return;
    const response =
      refused === null ? membersChanged(this, waiter.invocation, change) : membershipErrorResponse(refused);
    this.respond(waiter.invocation, response);
  }

  onTermStarted(term: number): void {
    if (this.node.role !== 'leader' || this.node.term !== term) return;
    this.leaseClock.promote();
    this.versions.onLeading();
  }

  onRemoved(): void {
    if (this.removedStopNs < Infinity) return;
    const { clock } = this.ports;
    const delayNs = (isLeader(this) ? removedGraceMs : removedRefusalMs) * nsPerMs;
    this.removedStopNs = clock.nowNs() + delayNs;
    if (!isLeader(this)) clock.armTimer(Timer.tick, delayNs);
  }

  // --- sending and receiving snapshots

  /**
   * Sends the current applied state, which is at least as new as the snapshot that Raft requested. If it
   * cannot be sent now, reports a failure to Raft, which tries again later.
   */
  sendSnapshot({ to, from, term }: SnapMessage): void {
    const { appliedIndex: index, appliedTerm, confState } = this.applier;
    // While the log is replayed after a restart, the backend may be ahead of the applied index. Send nothing
    // then, because the snapshot metadata would not match the database.
    const isAhead = this.state.consistentIndex.position.index > index;
    if (isAhead || this.outbox.sending >= this.config.snapshotsInFlightMax) {
      this.node.reportSnapshot(to, 'failure');
      return;
    }
    const metadata = { index, term: appliedTerm, confState };
    const message = makeSnap(to, from, term, { data: this.state.snapshotData(), metadata });
    this.outbox.begin(to);
    this.ports.network.sendSnapshot(to, message, this.state.backend.snapshot());
  }

  onSnapshot(message: SnapMessage, db: Uint8Array): void {
    const refused = this.inbox.receive(message, db);
    if (refused !== null) this.refuse(message, refused);
  }

  /** Starts receiving the snapshot's database in chunks. */
  receiveSnapshot(message: SnapMessage): DbTransfer {
    return this.inbox.begin(message);
  }

  /** Completes `receiveSnapshot` after the last chunk. `report` is called with the result. */
  onSnapshotReceived(message: SnapMessage, receipt: DbTransfer, report: SnapshotReport): void {
    this.inbox.finish(message, receipt, (refused) => {
      if (refused !== null) this.refuse(message, refused);
      report(refused);
    });
  }

  private onSnapshotSynced(token: Token): void {
    const received = this.inbox.onSynced(token);
    if (received === undefined) return;
    const { message, report } = received;
    const before = this.node.raft.raftLog.unstable.snapshot;
    this.node.step(message);
    report(null);
    // If Raft ignored this snapshot, its database will never be opened, so allow the file to be deleted.
    if (this.node.raft.raftLog.unstable.snapshot === before)
      this.snapDbs.unpin(message.snapshot.metadata.index);
  }

  private refuse({ snapshot }: SnapMessage, reason: string): void {
    this.ports.log.line('error', `snapshot ${snapshot.metadata.index} from the leader: ${reason}`);
  }

  onSnapshotSent(to: Message['to'], delivered: boolean): void {
    if (!this.outbox.end(to, delivered, this.ports.clock.nowNs())) return;
    this.node.reportSnapshot(to, delivered ? 'finish' : 'failure');
  }

  applySnapshot(snapshot: Snapshot): void {
    const { index, term } = snapshot.metadata;
    const { consistentIndex, backend } = this.state;
    const { disk } = this.ports;
    const { tokens, config } = this;
    const { failpoint, bugs } = config;
    failpoint('applyBeforeOpenSnapshot');
    const old = { backend, path: this.snapDbs.path(index) };
    const received = replaceBackend(disk, tokens, consistentIndex, old, config);
    this.replacedBackend = backend;
    if (!bugs.has('index-of-old-backend')) loadPosition(consistentIndex, received);
    failpoint('applyAfterOpenSnapshot');
    this.snapDbs.unpin(index);
    this.state.replace(snapshot, received);
    this.applier.restart();
    this.v2MayExpire = true;
    this.requests.maintenance.onReplaced();
    this.compactor.respondToFinished();
    this.maker.onReceived(index);
    this.snapDbs.release(index);
    this.observer?.onMembers?.(this.state.membership.list(), index, false);
    this.observer?.onSnapshotInstalled(
      index,
      term,
      this.state.store.currentRevision,
      this.state.store.digest,
    );
  }
}
