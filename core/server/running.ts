/**
 * A member that has read its disk. All its parts are fields of one object, which each of them gets: raft and the loop that drives it, the
 * log, the state and its snapshots, the requests that wait, and what the member does unasked.
 *
 * An input ends in `advance`: what waited for a leader is proposed, raft's loop does all that needs no waiting, and what was applied lets
 * reads and watches go, until there is nothing more to do.
 */
import { errors } from '../api/errors.ts';
import { type ClientResponse, withMember } from '../api/rpcs.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import { linkSilenceMs, nsPerMs } from '../limits.ts';
import type { Token } from '../ports.ts';
import type { Snapshot } from '../raft/entry.ts';
import type { ConfChange } from '../raft/membership.ts';
import { makeSnap, type Message, type SnapMessage } from '../raft/message.ts';
import type { RawNode } from '../raft/node.ts';
import type { SoftState } from '../raft/ready.ts';
import type { Backend } from '../storage/backend/backend.ts';
import type { DbReceipt, SnapDbs } from '../storage/snap/snap_db.ts';
import type { Publisher, Snapshotter } from '../storage/snap/snapshotter.ts';
import type { Wal } from '../storage/wal/wal.ts';
import { leadershipIsFresh } from '../store/lease/lessor.ts';
import { Applier, type ApplierHost } from './apply.ts';
import { type Booted, loadPosition, replaceBackend } from './boot.ts';
import type { MemberConfig } from './config.ts';
import { LeaseClock } from './leases.ts';
import { Compactor, Corruption, V2Clock, Versions } from './maintenance.ts';
import { membersChanged, membershipErrorResponse } from './member_changes.ts';
import type { Gauges, MemberObserver } from './observer.ts';
import {
  type Answerable,
  isAmongOthers,
  isLeader,
  PeerCalls,
  PeerLinks,
  Proposer,
  ReadQueue,
  type RequestContext,
  type V3Waiter,
  type Waiter,
} from './pending.ts';
import { type EtcdPorts, Owner, ownerOf, Timer, type Tokens } from './ports.ts';
import { RaftLoop, type RaftLoopHost } from './raft_loop.ts';
import { ClientRequests, peerAnswerOf, PeerRequests, type PeerRequestsHost } from './requests.ts';
import { SnapshotInbox, SnapshotMaker, SnapshotOutbox, type SnapshotReport } from './snapshots.ts';
import type { MembershipError, MemberState } from './state.ts';
import { Watches } from './watches.ts';

interface RunningParts {
  readonly config: MemberConfig;
  readonly ports: EtcdPorts;
  readonly tokens: Tokens;
  readonly booted: Booted;
  readonly state: MemberState;
  readonly observer: MemberObserver | null;
}

export class Running implements RequestContext, RaftLoopHost, ApplierHost, PeerRequestsHost {
  readonly config: MemberConfig;
  readonly ports: EtcdPorts;
  readonly observer: MemberObserver | null;
  readonly node: RawNode;
  readonly state: MemberState;
  readonly loop: RaftLoop;
  readonly applier: Applier;
  /** What waits for raft, and for other members. */
  readonly proposer: Proposer;
  readonly reads: ReadQueue;
  readonly peers: PeerCalls;
  readonly links = new PeerLinks(linkSilenceMs * nsPerMs);
  /** What comes from outside. */
  readonly requests: ClientRequests;
  readonly peerRequests: PeerRequests;
  readonly watches: Watches;
  /** What is done unasked. */
  readonly leaseClock: LeaseClock;
  readonly versions: Versions;
  readonly corruption: Corruption;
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
  /** Steps of the backend before may still complete; it is closed and does nothing about them. */
  private replacedBackend: Backend | null = null;
  private ending: CleanStop | null = null;

  /** When the present leader was elected, as far as this member knows. */
  leaderSinceNs = -Infinity;
  /** This member was removed from the cluster: since when, or -1. */
  removedAtNs = -1;
  /** The v2 store may hold keys that expire: it is looked at only after something changed there. */
  v2MayExpire = true;
  private leader: NodeId = noNode;
  private lastTickNs: number;
  /** When this member last found that it had stood still: what it believed before may be over. */
  private doubtedNs = -Infinity;
  private purgedAtNs: number;
  private commitTimerArmed = false;

  constructor({ booted, config, observer, ports, tokens, state }: RunningParts) {
    const { node, storage, wal, publisher, snapshotter, snapDbs, snapshot } = booted;
    this.config = config;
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
      () => isAmongOthers(this),
    );
    this.reads = new ReadQueue(node);
    this.peers = new PeerCalls(ports.network);
    this.applier = new Applier(this);
    this.requests = new ClientRequests(this, tokens);
    this.watches = new Watches(this);
    this.leaseClock = new LeaseClock(this);
    this.versions = new Versions(this);
    this.compactor = new Compactor(this);
    this.corruption = new Corruption(this);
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

  /** Call once before all else. */
  start(recovered: boolean): void {
    this.loop.start(recovered);
    this.compactor.startAuto();
    this.corruption.start();
  }

  /** Call after every input: lets out what it brought about, until there is nothing more that needs no waiting. */
  advance(): void {
    for (let first = true; ; first = false) {
      this.requests.flush();
      if (!this.loop.pump() && !first) break;
      const served = this.requests.onProgress();
      if (this.watches.clients.size > 0) this.watches.flush();
      if (this.state.store.compacting) this.compactor.arm();
      if (this.v2MayExpire && isLeader(this)) this.armV2Clock();
      // Nothing else can have given raft more to do.
      if (!served && !this.proposer.isReady(this.node)) break;
    }
    this.armCommit();
  }

  private armV2Clock(): void {
    this.v2MayExpire = this.state.v2.hasExpiringKeys();
    if (this.v2MayExpire) this.v2Clock.arm();
  }

  // --- answers

  respond({ id, forPeer, forV2, request }: Answerable, response: ClientResponse): void {
    const { network } = this.ports;
    if (forV2 === true) {
      const reason = response.kind === 'error' ? response : errors.stopped;
      network.respondV2?.(id, { kind: 'refused', reason });
    } else if (forPeer !== true) network.respond(id, this.complete(response));
    else network.answerPeer(id, peerAnswerOf(response, request?.kind));
  }

  private complete(response: ClientResponse): ClientResponse {
    const { config, node } = this;
    const member_id = config.ids.foreign(config.id);
    return withMember(response, { cluster_id: config.clusterId, member_id, raft_term: node.term });
  }

  // --- the disk

  /** A sync is done, and did not fail. */
  onDisk(token: Token): void {
    const owner = ownerOf(token);
    if (owner === Owner.wal) this.wal.onDisk(token);
    else if (owner === Owner.publisher) this.publisher.onDisk(token);
    else if (owner === Owner.backend)
      void (this.state.backend.onDisk(token) || this.replacedBackend?.onDisk(token));
    else if (owner === Owner.snapshot)
      this.maker.onSynced(token, this.outbox.isQuiet(this.ports.clock.nowNs()));
    else if (this.ending === null) {
      if (owner === Owner.raftLoop) this.loop.onSynced(token);
      else if (owner === Owner.receipt) this.onSnapshotSynced(token);
      else if (owner === Owner.answer) this.requests.maintenance.onSynced(token);
    }
    this.ending?.onSynced(token);
  }

  /** What the backend holds is committed some time after the first change. */
  private armCommit(): void {
    if (this.commitTimerArmed || this.state.backend.pendingOperations === 0) return;
    this.commitTimerArmed = true;
    this.ports.clock.armTimer(Timer.commit, this.config.batchIntervalMs * nsPerMs);
  }

  /** Removes files that nobody needs any more, now and then. */
  private purge(nowNs: number): void {
    const { purgeIntervalMs, walFilesKept, snapshotFilesKept } = this.config;
    if (nowNs - this.purgedAtNs < purgeIntervalMs * nsPerMs) return;
    this.purgedAtNs = nowNs;
    this.wal.purge(walFilesKept);
    this.snapshotter.purge(snapshotFilesKept);
    this.snapDbs.purge(this.applier.appliedIndex);
  }

  /**
   * Nothing is applied or sent any more, and nobody is to wait any longer: what becomes of the requests is open. What raft and a received
   * snapshot were about to do, the next start does as after a crash.
   */
  stop(): void {
    this.answerAll();
    const { maker, wal, tokens } = this;
    this.ending ??= new CleanStop({ maker, wal, backend: this.state.backend, tokens });
  }

  /** Tells everybody who waits that the member stops. */
  answerAll(): void {
    this.requests.stop();
    for (const invocation of this.compactor.takeAll()) this.respond(invocation, errors.stopped);
    this.watches.closeAll(errors.stopped.message);
  }

  /** All that this member knows is on the disk. */
  get stopped(): boolean {
    return this.ending?.done === true;
  }

  // --- time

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
  }

  tick(nowNs: number): void {
    const { config, state, peers } = this;
    this.purge(nowNs);
    this.node.tick();
    if (!this.ticks(nowNs)) this.doubtedNs = nowNs;
    this.lastTickNs = nowNs;
    this.requests.tick(nowNs);
    if (this.watches.clients.size > 0) state.watches.tickProgress(nowNs);
    this.versions.publish(nowNs);
    for (const id of this.links.due(state.membership.list(), config.id, nowNs))
      peers.call(id, { kind: 'version' }, { kind: 'probe', member: id });
  }

  private ticks(nowNs: number): boolean {
    return leadershipIsFresh(this.lastTickNs, nowNs, this.config.heartbeatIntervalMs * nsPerMs);
  }

  /** This member leads, and a quorum has confirmed it since it last stood still: one tick after a standstill proves nothing. */
  leadsSurely(): boolean {
    return isLeader(this) && this.ticks(this.ports.clock.nowNs()) && this.reads.confirmedNs >= this.doubtedNs;
  }

  /** Fills in how full the queues are and how far the state is. */
  measure(into: Gauges): void {
    const { node, state, applier, proposer, reads } = this;
    into.inflightMessages = node.raft.inflightsMost;
    into.appliedIndex = applier.appliedIndex;
    into.unappliedEntries = node.commitIndex - into.appliedIndex;
    into.overdueNs = this.lastTickNs - Math.min(proposer.oldestDeadlineNs, reads.oldestDeadlineNs);
    into.consistentIndex = state.consistentIndex.position.index;
    into.compactRevision = state.store.compactRevision;
    into.finishedCompactRevision = state.store.finishedCompactRevision;
    into.configuration = node.raft.config;
    into.watchAnswers = 0;
    into.watchControls = 0;
    if (this.watches.clients.size === 0) return;
    for (const { waitingAnswers, waitingControls } of state.watches.openStreams) {
      if (waitingAnswers > into.watchAnswers) into.watchAnswers = waitingAnswers;
      if (waitingControls > into.watchControls) into.watchControls = waitingControls;
    }
  }

  // --- what raft hands out

  onSoftState({ leader, role }: SoftState): void {
    const nowNs = this.ports.clock.nowNs();
    if (role !== 'leader') {
      this.leaseClock.demote();
      // Who is elected has just heard from a quorum.
      this.doubtedNs = -Infinity;
    }
    if (leader === this.leader) return;
    this.leader = leader;
    if (leader === noNode) return;
    this.leaderSinceNs = nowNs;
    this.requests.onLeaderChanged();
    this.requests.maintenance.checkTransfers(nowNs);
  }

  /** What was applied last is in the stable log now. */
  onStored(): void {
    const { appliedIndex: index, confState } = this.applier;
    if (!this.maker.isDue(index)) return;
    this.maker.begin({ index, confState, data: () => this.state.snapshotData() }, this.state.backend);
  }

  /** False for a message that is not for this member (another may have had its address, etcd issue 17081), or of one that was removed. */
  hears({ from, to }: Message): boolean {
    const isForThis = to === this.node.id || this.config.bugs.has('message-to-another-member');
    if (!isForThis || this.state.membership.isRemoved(from)) return false;
    this.links.heard(from, this.ports.clock.nowNs());
    return true;
  }

  send(message: Message): void {
    // Who was removed needs to hear nothing more (etcd: transport.RemovePeer).
    if (this.state.membership.isRemoved(message.to)) return;
    this.ports.network.send(message.to, message);
  }

  // --- what was applied

  onResult(waiter: V3Waiter, response: ClientResponse): void {
    const { request } = waiter.invocation;
    if (request.kind === 'compact' && request.compact.physical === true && response.kind !== 'error') {
      this.compactor.answerWhenDone(waiter.invocation, this.state.store.compactRevision, response);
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

  onTermOpened(term: number): void {
    if (this.node.role !== 'leader' || this.node.term !== term) return;
    this.leaseClock.promote();
    this.versions.onLeading();
  }

  onRemoved(): void {
    if (this.removedAtNs < 0) this.removedAtNs = this.ports.clock.nowNs();
  }

  // --- snapshots to and from others

  /** Sends the state as it is now, which is as new as what raft asked for, or newer. */
  sendSnapshot({ to, from, term }: SnapMessage): void {
    const { appliedIndex: index, appliedTerm, confState } = this.applier;
    // After a start the backend may hold more than is known to be committed: then the message would name an older state than it brings.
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

  /** The database of this snapshot is going to come in pieces. */
  receiveSnapshot(message: SnapMessage): DbReceipt {
    return this.inbox.begin(message);
  }

  /** All pieces are here. */
  onSnapshotReceived(message: SnapMessage, receipt: DbReceipt, report: SnapshotReport): void {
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
    // One that raft has no use for is not going to be opened.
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
    this.compactor.answer();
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

interface CleanStopParts {
  readonly maker: Pick<SnapshotMaker, 'busy'>;
  readonly wal: Pick<Wal, 'sync'>;
  readonly backend: Pick<Backend, 'commit'>;
  readonly tokens: Tokens;
}

/** What is awaited. */
type Stage = 'snapshot' | 'log' | 'backend' | 'done';

/**
 * The way of a member to its end, once nothing is applied any more: the snapshot that is being made is finished, the log is synced,
 * then the backend is committed with the position of the last applied entry. So the backend never knows of more than the log does.
 */
export class CleanStop {
  private readonly parts: CleanStopParts;
  private stage: Stage = 'snapshot';
  private token: Token = -1;

  constructor(parts: CleanStopParts) {
    this.parts = parts;
    this.onSynced(this.token);
  }

  /** Everything is durable. */
  get done(): boolean {
    return this.stage === 'done';
  }

  /** Call after every completed sync that did not fail. */
  onSynced(token: Token): void {
    const { maker, wal, backend } = this.parts;
    if (this.stage === 'snapshot') {
      if (!maker.busy) wal.sync(this.enter('log'));
    } else if (token === this.token) {
      if (this.stage === 'log') backend.commit(this.enter('backend'));
      else this.stage = 'done';
    }
  }

  private enter(stage: Stage): Token {
    this.stage = stage;
    this.token = this.parts.tokens.next(Owner.nobody);
    return this.token;
  }
}
