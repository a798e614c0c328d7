/**
 * One member of the cluster, as the world sees it: a synchronous state machine. Every input (timer, message, disk completion, request) is
 * handled to its end before the next; what a member does in return it does through its ports; what must wait for the disk is continued by
 * `onDisk`.
 *
 * It must never answer, vote or acknowledge before what it says is on its disk. A member whose disk fails stops for good, as etcd does:
 * after a failed sync nobody knows what the disk holds.
 */
import { errors } from '../api/errors.ts';
import type { ClientRequest } from '../api/rpcs.ts';
import type { WatchRequest } from '../api/watch.ts';
import { assert } from '../base/assert.ts';
import type { ByteString } from '../base/bytes.ts';
import { type NodeId, noNode, type RequestId } from '../base/ids.ts';
import { ProtobufError } from '../base/protobuf.ts';
import { nsPerMs, removedGraceMs } from '../limits.ts';
import type { DiskErrorCode, PortHandler, StreamId, Token } from '../ports.ts';
import { compactedError, termAt } from '../raft/log.ts';
import type { Configuration } from '../raft/membership.ts';
import { type Message, MessageType, type SnapMessage } from '../raft/message.ts';
import type { Status } from '../raft/node.ts';
import type { RoleName } from '../raft/raft.ts';
import { untruthOf } from '../raft/step.ts';
import { ConsistentIndex } from '../storage/backend/backend.ts';
import type { DbReceipt } from '../storage/snap/snap_db.ts';
import type { AuthOptions } from '../store/auth/store.ts';
import { SimpleTokens, unprotectedHasher } from '../store/auth/tokens.ts';
import { minimumTtl } from '../store/lease/lease.ts';
import type { MvccStore } from '../store/mvcc/store.ts';
import { V2SnapshotError } from '../store/v2/json.ts';
import type { V2Request } from '../store/v2/request.ts';
import { isOfTheDisk } from './apply.ts';
import { type Booted, bootMember } from './boot.ts';
import type { MemberConfig } from './config.ts';
import type { Gauges, MemberObserver } from './observer.ts';
import {
  type EtcdPorts,
  type EtcdTraffic,
  MarkedSyncs,
  type PeerAnswer,
  type PeerCall,
  Timer,
  Tokens,
} from './ports.ts';
import { Running } from './running.ts';
import type { SnapshotReport } from './snapshots.ts';
import { MemberState } from './state.ts';

/** How a member hashes passwords and makes tokens; the defaults protect nothing and are for simulations. */
export type MemberSecurity = Partial<AuthOptions>;

export class Member implements PortHandler<EtcdTraffic> {
  /** A disk error stopped this member for good, or it was removed; it must not be called any more. */
  failed = false;

  private readonly config: MemberConfig;
  private readonly ports: EtcdPorts;
  /** Marked with what is synced, so that a failure can name it. */
  private readonly disk: MarkedSyncs<string>;
  private readonly observer: MemberObserver | null;
  private readonly security: MemberSecurity;
  private running: Running | null = null;
  private stopping = false;

  constructor(
    config: MemberConfig,
    ports: EtcdPorts,
    observer: MemberObserver | null,
    security: MemberSecurity = {},
  ) {
    this.config = config;
    this.disk = new MarkedSyncs(ports.disk, (path) => (path === '' ? 'the data directory' : path));
    this.ports = { ...ports, disk: this.disk };
    this.observer = observer;
    this.security = security;
  }

  /** Reads the disk, or prepares it at the first start, and takes part from then on. */
  start(): void {
    this.armTick();
    try {
      const tokens = new Tokens();
      const consistentIndex = new ConsistentIndex();
      const booted = bootMember(this.config, this.ports, tokens, consistentIndex);
      for (const broken of booted.broken) this.ports.log.line('warning', broken.message);
      this.run(booted, tokens, this.recoverState(booted, consistentIndex));
    } catch (error) {
      // What the disk holds is the outside's input: a member that can't read it stops, as etcd does.
      this.failOn(error);
    }
  }

  private recoverState({ backend, snapshot }: Booted, consistentIndex: ConsistentIndex): MemberState {
    const { electionTicks, heartbeatIntervalMs } = this.config;
    const tokens = this.security.tokens ?? new SimpleTokens(this.ports.random);
    const hasher = this.security.hasher ?? unprotectedHasher;
    const minTtl = minimumTtl(electionTicks, heartbeatIntervalMs);
    return new MemberState(this.config, { consistentIndex, backend, snapshot, tokens, hasher, minTtl });
  }

  private run(booted: Booted, tokens: Tokens, state: MemberState): void {
    const { config, ports, observer } = this;
    const { node, snapshot } = booted;
    const running = new Running({ config, ports, tokens, booted, state, observer });
    this.running = running;
    this.observer?.onRecovered({
      term: node.term,
      vote: node.vote,
      commitIndex: node.commitIndex,
      snapshotIndex: snapshot?.metadata.index ?? 0,
      snapshotTerm: snapshot?.metadata.term ?? 0,
      consistentIndex: state.consistentIndex.position.index,
      backendReplaced: booted.backendReplaced,
      entries: booted.entries,
      members: state.membership.list(),
      cutBytes: booted.cutBytes,
    });
    running.start(booted.recovered);
    this.advance(running);
  }

  /** What is applied now may show that the disk held something else before. */
  private advance(running: Running): void {
    try {
      running.advance();
    } catch (error) {
      this.failOn(error);
    }
  }

  /** Whatever else is thrown, an `ApplyError` above all, is for who runs the member: it can't go on. */
  private failOn(error: unknown): void {
    if (!isOutsideError(error)) throw error;
    this.fail(error.message);
  }

  private fail(reason: string): void {
    if (this.failed) return;
    this.failed = true;
    this.ports.log.line('error', reason);
    this.observer?.onFailed(reason);
  }

  // --- what others may see

  /** False while the disk is being read or prepared, and while the member stops: nothing is answered. */
  get ready(): boolean {
    return this.taking !== null && !this.failed;
  }

  /**
   * It has come to know the cluster that it joins. etcd's gRPC server takes nobody's connection before (embed: ReadyNotify), so that
   * clients use other members.
   */
  get hasJoined(): boolean {
    const membership = this.running?.state.membership;
    if (membership === undefined) return false;
    const { id, joins } = this.config;
    return !joins || membership.version !== null || membership.get(id) !== undefined;
  }

  /** It was asked to stop, and brings everything to its disk. */
  get isStopping(): boolean {
    return this.stopping && !this.stopped;
  }

  /** `stop` has come to its end: everything is durable, and the member does nothing any more. */
  get stopped(): boolean {
    return this.stopping && !this.failed && this.running?.stopped !== false;
  }

  /** What takes inputs. */
  private get taking(): Running | null {
    return this.stopping ? null : this.running;
  }

  get role(): RoleName {
    return this.running?.node.role ?? 'follower';
  }

  get term(): number {
    return this.running?.node.term ?? 0;
  }

  get vote(): NodeId {
    return this.running?.node.vote ?? noNode;
  }

  get leader(): NodeId {
    return this.running?.node.leader ?? noNode;
  }

  get transferee(): NodeId {
    return this.running?.node.transferee ?? noNode;
  }

  /** Null while the disk is being read. */
  get configuration(): Configuration | null {
    return this.running?.node.configuration ?? null;
  }

  /** A copy of what raft knows, null while the disk is being read. Who asks often asks for less. */
  status(): Status | null {
    return this.running?.node.status() ?? null;
  }

  get commitIndex(): number {
    return this.running?.node.commitIndex ?? 0;
  }

  get appliedIndex(): number {
    return this.running?.applier.appliedIndex ?? 0;
  }

  get revision(): number {
    return this.running?.state.store.currentRevision ?? 1;
  }

  /** The key-value store, null while the disk is being read. Others may only read it. */
  get store(): MvccStore | null {
    return this.running?.state.store ?? null;
  }

  /** All of the applied state, null while the disk is being read. Others may only read it. */
  get state(): MemberState | null {
    return this.running?.state ?? null;
  }

  /** Digest of the applied state: equal on members that applied the same entries. */
  get stateDigest(): number {
    return this.running?.state.store.digest ?? 0;
  }

  /** Fills in how full the queues are and how far the state is. False, and nothing is filled in, while the disk is being read. */
  measure(into: Gauges): boolean {
    if (this.running === null) return false;
    this.running.measure(into);
    return true;
  }

  /** Term of the log entry at `index`; -1 if the log does not hold it, -2 if it was applied and compacted away. */
  termAt(index: number): number {
    if (this.running === null) return -1;
    const term = termAt(this.running.node.raft.raftLog, index);
    if (typeof term === 'number') return term;
    return term === compactedError ? -2 : -1;
  }

  // --- inputs

  /**
   * The clean end, as etcd's after SIGTERM: from now on nothing is taken but `onDisk`, until `stopped`. The disk then holds all that was
   * applied, and the backend's consistent index is the applied index. Whoever waits learns that the outcome is open.
   */
  stop(): void {
    if (this.stopping) return;
    this.stopping = true;
    this.running?.stop();
  }

  private armTick(): void {
    this.ports.clock.armTimer(Timer.tick, this.config.heartbeatIntervalMs * nsPerMs);
  }

  onTimer(token: Token): void {
    if (this.stopping) return;
    const { running } = this;
    if (token === Timer.tick) this.armTick();
    if (running === null) return;
    if (token === Timer.tick) this.tick(running);
    else running.onTimer(token);
    this.advance(running);
  }

  private tick(running: Running): void {
    const nowNs = this.ports.clock.nowNs();
    const { removedAtNs } = running;
    if (removedAtNs >= 0 && nowNs - removedAtNs >= removedGraceMs * nsPerMs) {
      running.answerAll();
      this.fail('the member has been permanently removed from the cluster');
      return;
    }
    running.tick(nowNs);
  }

  onMessage(message: Message): void {
    const running = this.taking;
    if (running === null || !running.hears(message)) return;
    running.node.step(message);
    this.advance(running);
  }

  /** Why this message can't be true; null if it can, as far as this member knows. Ask it of what comes from a network that others reach. */
  untruthOf(message: Message): string | null {
    if (this.running === null) return null;
    const { node, applier } = this.running;
    return untruthOf(node.raft, message) ?? applier.unreadablePart(message);
  }

  onSnapshot(message: Message, database: Uint8Array): void {
    assert(message.type === MessageType.snap, 'a snapshot comes with its message');
    const running = this.taking;
    if (running === null || !running.hears(message)) return;
    running.onSnapshot(message, database);
    this.advance(running);
  }

  /**
   * A snapshot's message has arrived, and its database is going to, in pieces: those are written as they come, then
   * `onSnapshotReceived`, or the receipt is aborted. Null while nothing is taken.
   */
  receiveSnapshot(message: SnapMessage): DbReceipt | null {
    return this.taking?.receiveSnapshot(message) ?? null;
  }

  /** All pieces are here. `report` hears once whether raft has the snapshot, unless the member ends before. */
  onSnapshotReceived(message: SnapMessage, receipt: DbReceipt, report: SnapshotReport): void {
    const running = this.taking;
    if (running === null) return;
    if (running.hears(message)) running.onSnapshotReceived(message, receipt, report);
    else {
      receipt.abort();
      report(null);
    }
    this.advance(running);
  }

  onSnapshotSent(to: NodeId, delivered: boolean): void {
    const running = this.taking;
    if (running === null) return;
    running.onSnapshotSent(to, delivered);
    this.advance(running);
  }

  onDisk(token: Token, error: DiskErrorCode | null): void {
    const path = this.disk.completed(token) ?? 'nothing';
    const { running } = this;
    if (running === null) return;
    if (error !== null) {
      // After a failed sync nobody knows what the disk holds; etcd stops, too.
      this.fail(`disk: ${path}: sync failed: ${error}`);
      return;
    }
    try {
      running.onDisk(token);
      if (!this.stopping) running.advance();
    } catch (failure) {
      this.failOn(failure);
    }
  }

  onRequest(id: RequestId, request: ClientRequest, token?: ByteString): void {
    const running = this.taking;
    if (running === null) {
      this.ports.network.respond(id, errors.stopped);
      return;
    }
    running.requests.onRequest(id, request, token);
    this.advance(running);
  }

  onV2Request(id: RequestId, request: V2Request): void {
    const running = this.taking;
    if (running === null) {
      this.ports.network.respondV2?.(id, { kind: 'refused', reason: errors.stopped });
      return;
    }
    running.requests.onV2Request(id, request);
    this.advance(running);
  }

  onWatchOpen(stream: StreamId, window: number, token?: ByteString): void {
    const running = this.taking;
    if (running === null) this.ports.network.closeWatch(stream, errors.stopped.message);
    else {
      running.watches.open(stream, window, token);
      this.advance(running);
    }
  }

  onWatchRequest(stream: StreamId, request: WatchRequest): void {
    const running = this.taking;
    if (running === null) return;
    running.watches.request(stream, request);
    this.advance(running);
  }

  onWatchTaken(stream: StreamId, count: number): void {
    const running = this.taking;
    if (running === null) return;
    running.watches.taken(stream, count);
    this.advance(running);
  }

  onWatchClosed(stream: StreamId): void {
    this.taking?.watches.closed(stream);
  }

  onPeerCall(id: RequestId, from: NodeId, call: PeerCall): void {
    const running = this.taking;
    if (running === null) {
      this.ports.network.answerPeer(id, { kind: 'refused' });
      return;
    }
    running.links.heard(from, this.ports.clock.nowNs());
    running.peerRequests.onCall(id, from, call);
    this.advance(running);
  }

  onPeerAnswer(token: Token, answer: PeerAnswer | null): void {
    const running = this.taking;
    if (running === null) return;
    running.peerRequests.onAnswer(token, answer);
    this.advance(running);
  }
}

/** Errors that say what is wrong with the disk or its contents. They are no bugs of this program: the member stops with the message. */
function isOutsideError(error: unknown): error is Error {
  return isOfTheDisk(error) || error instanceof ProtobufError || error instanceof V2SnapshotError;
}
