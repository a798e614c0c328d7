/**
 * One cluster member, as a synchronous state machine. Each input (timer, message, disk completion, request)
 * runs to completion before the next. All output goes through the ports (the clock, disk, network and log
 * interfaces). Work that waits for the disk resumes in `onDisk`.
 *
 * A member must never send a response, vote or acknowledgement before the state that it reports is durable.
 * As in etcd, a disk error stops the member permanently, because the disk's contents are unknown after a
 * failed fsync.
 */
import { errors } from '../api/errors.ts';
import type { ClientRequest } from '../api/rpcs.ts';
import type { WatchRequest } from '../api/watch.ts';
import { assert } from '../base/assert.ts';
import type { ByteString } from '../base/bytes.ts';
import { type NodeId, noNode, type RequestId } from '../base/ids.ts';
import { ProtobufError } from '../base/protobuf.ts';
import { nsPerMs } from '../limits.ts';
import type { DiskErrorCode, PortHandler, StreamId, Token } from '../ports.ts';
import type { Entry } from '../raft/entry.ts';
import { compactedError, entriesFrom, firstIndex, isEntries, lastIndex, termAt } from '../raft/log.ts';
import type { Configuration } from '../raft/membership.ts';
import { type Message, MessageType, type SnapMessage } from '../raft/message.ts';
import type { Status } from '../raft/node.ts';
import type { Raft, RoleName } from '../raft/raft.ts';
import { invalidMessageReason } from '../raft/step.ts';
import { ConsistentIndex } from '../storage/backend/backend.ts';
import type { DbTransfer } from '../storage/snap/snap_db.ts';
import type { AuthOptions } from '../store/auth/store.ts';
import { SimpleTokens, unprotectedHasher } from '../store/auth/tokens.ts';
import { minimumTtl } from '../store/lease/lease.ts';
import type { MvccStore } from '../store/mvcc/store.ts';
import { V2SnapshotError } from '../store/v2/json.ts';
import type { V2Request } from '../store/v2/request.ts';
import { isStorageError } from './apply.ts';
import { type BootResult, bootMember } from './boot.ts';
import type { MemberConfig } from './config.ts';
import type { Gauges, MemberObserver } from './observer.ts';
import {
  type EtcdPorts,
  type EtcdTraffic,
  MarkedSyncs,
  type PeerResponse,
  type PeerCall,
  Timer,
  Tokens,
} from './ports.ts';
import { RunningMember } from './running.ts';
import type { SnapshotReport } from './snapshots.ts';
import { MemberState } from './state.ts';
import type { StopOptions } from './stop.ts';

/** Password hashing and token generation. The defaults are insecure and meant for simulations. */
export type MemberSecurity = Partial<AuthOptions>;

export class Member implements PortHandler<EtcdTraffic> {
  /**
   * True once the member has stopped permanently because of a disk error, corrupt data or its removal from
   * the cluster. Pass it no more inputs after that.
   */
  failed = false;

  private readonly config: MemberConfig;
  private readonly ports: EtcdPorts;
  /** Records the path of each sync, for error messages. */
  private readonly disk: MarkedSyncs<string>;
  private readonly observer: MemberObserver | null;
  private readonly security: MemberSecurity;
  private running: RunningMember | null = null;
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

  /** Recovers from disk, or bootstraps on the first start, and begins to participate in the cluster. */
  start(): void {
    this.armTick();
    try {
      const tokens = new Tokens();
      const consistentIndex = new ConsistentIndex();
      const booted = bootMember(this.config, this.ports, tokens, consistentIndex);
      for (const broken of booted.broken) this.ports.log.line('warning', broken.message);
      this.run(booted, tokens, this.recoverState(booted, consistentIndex));
    } catch (error) {
      // Corrupt or unreadable data on disk is not a bug in detcd. As in etcd, the member logs the error and
      // stops.
      this.failOn(error);
    }
  }

  private recoverState({ backend, snapshot }: BootResult, consistentIndex: ConsistentIndex): MemberState {
    const { electionTicks, heartbeatIntervalMs } = this.config;
    const tokens = this.security.tokens ?? new SimpleTokens(this.ports.random);
    const hasher = this.security.hasher ?? unprotectedHasher;
    const minTtl = minimumTtl(electionTicks, heartbeatIntervalMs);
    return new MemberState(this.config, { consistentIndex, backend, snapshot, tokens, hasher, minTtl });
  }

  private run(booted: BootResult, tokens: Tokens, state: MemberState): void {
    const { config, ports, observer } = this;
    const { node, snapshot } = booted;
    const running = new RunningMember({ config, ports, tokens, booted, state, observer });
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

  /**
   * Runs all pending work. Applying entries can reveal corrupt data on disk, which stops the member just as
   * it would at startup.
   */
  private advance(running: RunningMember): void {
    try {
      running.advance();
    } catch (error) {
      this.failOn(error);
    }
  }

  /**
   * Stops the member on a storage or decoding error. Rethrows any other error, such as `ApplyError`, which
   * the member's caller must treat as fatal.
   */
  private failOn(error: unknown): void {
    if (!isExternalError(error)) throw error;
    this.fail(error.message);
  }

  private fail(reason: string): void {
    if (this.failed) return;
    this.failed = true;
    this.ports.log.line('error', reason);
    this.observer?.onFailed(reason);
  }

  // --- read-only state

  /**
   * Whether the member serves requests. False before it has booted, and once it is stopping or has failed.
   */
  get ready(): boolean {
    return this.serving !== null && !this.failed;
  }

  /**
   * Whether this member has joined the cluster. An initial member has joined once it has booted. A member
   * added later must first apply its own addition, which tells it whether it is a learner. etcd's gRPC server
   * accepts no connections before that (embed: ReadyNotify), so clients use other members.
   */
  get hasJoined(): boolean {
    const membership = this.running?.state.membership;
    if (membership === undefined) return false;
    const { id, joins } = this.config;
    return !joins || membership.get(id) !== undefined || membership.isRemoved(id);
  }

  /** True while a graceful stop is in progress. */
  get isStopping(): boolean {
    return this.stopping && !this.stopped;
  }

  /** True once `stop` has finished and all state is durable. */
  get stopped(): boolean {
    return this.stopping && !this.failed && this.running?.stopped !== false;
  }

  /** The running member if it accepts inputs, otherwise null. */
  private get accepting(): RunningMember | null {
    return this.running?.hasLeftRaft === true ? null : this.running;
  }

  /** The running member if it accepts new client requests, otherwise null. */
  private get serving(): RunningMember | null {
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

  /** The Raft configuration, or null before boot. */
  get configuration(): Configuration | null {
    return this.running?.node.configuration ?? null;
  }

  /** A copy of the Raft status, or null before boot. On hot paths use the individual getters instead. */
  status(): Status | null {
    return this.running?.node.status() ?? null;
  }

  /** Raft's own state, or null before boot. Callers must not modify it. */
  get raft(): Raft | null {
    return this.running?.node.raft ?? null;
  }

  /** When Raft last ticked, on the member's clock. */
  get lastTickNs(): number {
    return this.running?.lastTickNs ?? 0;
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

  /** The key-value store, or null before boot. Callers must not modify it. */
  get store(): MvccStore | null {
    return this.running?.state.store ?? null;
  }

  /** The applied state, or null before boot. Callers must not modify it. */
  get state(): MemberState | null {
    return this.running?.state ?? null;
  }

  /**
   * Digest of the key-value store, or 0 before boot. It is equal on members that applied the same entries.
   */
  get stateDigest(): number {
    return this.running?.state.store.digest ?? 0;
  }

  /** Writes queue depths and applied positions to `into`. Before boot, returns false and writes nothing. */
  measure(into: Gauges): boolean {
    if (this.running === null) return false;
    this.running.measure(into);
    return true;
  }

  /**
   * Returns the term of the log entry at `index`. Returns -2 if the entry was compacted away, and -1 if it is
   * beyond the end of the log or the member has not booted.
   */
  termAt(index: number): number {
    if (this.running === null) return -1;
    const term = termAt(this.running.node.raft.raftLog, index);
    if (typeof term === 'number') return term;
    return term === compactedError ? -2 : -1;
  }

  /** For inspection: the last `count` entries of the log, including those that are not in the WAL yet. */
  lastEntries(count: number): readonly Entry[] {
    if (this.running === null) return [];
    const log = this.running.node.raft.raftLog;
    const entries = entriesFrom(log, Math.max(firstIndex(log), lastIndex(log) - count + 1), Infinity);
    return isEntries(entries) ? entries : [];
  }

  /** For inspection: see `ReadQueue.readIndex`. */
  get readIndex(): number | null {
    return this.running?.reads.readIndex ?? null;
  }

  // --- Inputs: timers, messages, disk completions and requests

  /**
   * Begins a graceful stop (stop.ts). Keep passing all inputs until `stopped` is true. Everything applied is
   * then durable, and the consistent index equals the applied index.
   */
  stop(options?: StopOptions): void {
    if (this.stopping) return;
    this.stopping = true;
    if (this.running === null) return;
    this.running.stop(options);
    this.advance(this.running);
  }

  private armTick(): void {
    this.ports.clock.armTimer(Timer.tick, this.config.heartbeatIntervalMs * nsPerMs);
  }

  onTimer(token: Token): void {
    const running = this.accepting;
    if (running === null) return;
    if (token === Timer.tick) this.armTick();
    if (token === Timer.tick) this.tick(running);
    else running.onTimer(token);
    this.advance(running);
  }

  private tick(running: RunningMember): void {
    const nowNs = this.ports.clock.nowNs();
    if (nowNs >= running.removedStopNs) {
      running.failAllPending();
      this.fail('the member has been permanently removed from the cluster');
      return;
    }
    running.tick(nowNs);
  }

  /** Makes the election timeout elapse now, as if the leader had been silent. */
  timeOut(): void {
    const running = this.accepting;
    if (running === null) return;
    running.node.timeOut();
    this.advance(running);
  }

  onMessage(message: Message): void {
    const running = this.accepting;
    if (running === null || !running.acceptMessage(message)) return;
    running.node.step(message);
    this.advance(running);
  }

  /**
   * Describes why the message is invalid, or returns null if this member finds nothing wrong. Call it on
   * messages from an untrusted network.
   */
  invalidMessageReason(message: Message): string | null {
    if (this.running === null) return null;
    const { node, applier } = this.running;
    return invalidMessageReason(node.raft, message) ?? applier.findDecodeError(message);
  }

  onSnapshot(message: Message, database: Uint8Array): void {
    assert(message.type === MessageType.snap, 'a snapshot must arrive with a MsgSnap');
    const running = this.accepting;
    if (running === null || !running.acceptMessage(message)) return;
    running.onSnapshot(message, database);
    this.advance(running);
  }

  /**
   * Starts receiving a snapshot whose database arrives in chunks. The caller writes the chunks to the
   * returned transfer, then calls `onSnapshotReceived` or aborts the transfer. Returns null if the member has
   * not booted or is about to exit.
   */
  receiveSnapshot(message: SnapMessage): DbTransfer | null {
    return this.accepting?.receiveSnapshot(message) ?? null;
  }

  /**
   * Completes `receiveSnapshot` after the last chunk. `report` is called with the reason if the database is
   * invalid, and otherwise with null. It is never called if the member stops first.
   */
  onSnapshotReceived(message: SnapMessage, receipt: DbTransfer, report: SnapshotReport): void {
    const running = this.accepting;
    if (running === null) return;
    if (running.acceptMessage(message)) running.onSnapshotReceived(message, receipt, report);
    else {
      receipt.abort();
      report(null);
    }
    this.advance(running);
  }

  onSnapshotSent(to: NodeId, delivered: boolean): void {
    const running = this.accepting;
    if (running === null) return;
    running.onSnapshotSent(to, delivered);
    this.advance(running);
  }

  onDisk(token: Token, error: DiskErrorCode | null): void {
    const path = this.disk.completed(token) ?? 'nothing';
    const { running } = this;
    if (running === null) return;
    if (error !== null) {
      // The disk's contents are unknown after a failed fsync, so stop, as etcd does.
      this.fail(`disk: ${path}: sync failed: ${error}`);
      return;
    }
    try {
      running.onDisk(token);
      running.advance();
    } catch (failure) {
      this.failOn(failure);
    }
  }

  onRequest(id: RequestId, request: ClientRequest, token?: ByteString): void {
    const running = this.serving;
    if (running === null) {
      this.ports.network.respond(id, errors.stopped);
      return;
    }
    running.openRequests++;
    running.requests.onRequest(id, request, token);
    this.advance(running);
  }

  onV2Request(id: RequestId, request: V2Request): void {
    const running = this.serving;
    if (running === null) {
      this.ports.network.respondV2?.(id, { kind: 'refused', reason: errors.stopped });
      return;
    }
    running.openRequests++;
    running.requests.onV2Request(id, request);
    this.advance(running);
  }

  onWatchOpen(stream: StreamId, window: number, token?: ByteString): void {
    const running = this.serving;
    if (running === null) this.ports.network.closeWatch(stream, errors.stopped.message);
    else {
      running.watches.open(stream, window, token);
      this.advance(running);
    }
  }

  onWatchRequest(stream: StreamId, request: WatchRequest): void {
    const running = this.accepting;
    if (running === null) return;
    running.watches.request(stream, request);
    this.advance(running);
  }

  onWatchTaken(stream: StreamId, count: number): void {
    const running = this.accepting;
    if (running === null) return;
    running.watches.taken(stream, count);
    this.advance(running);
  }

  onWatchClosed(stream: StreamId): void {
    this.accepting?.watches.closed(stream);
  }

  onPeerCall(id: RequestId, from: NodeId, call: PeerCall): void {
    const running = this.accepting;
    if (running === null) {
      this.ports.network.respondToPeer(id, { kind: 'refused' });
      return;
    }
    running.links.recordContact(from, this.ports.clock.nowNs());
    running.peerRequests.onCall(id, from, call);
    this.advance(running);
  }

  onPeerResponse(token: Token, response: PeerResponse | null): void {
    const running = this.accepting;
    if (running === null) return;
    running.peerRequests.onResponse(token, response);
    this.advance(running);
  }
}

/**
 * Whether the error is caused by the disk or its contents rather than by a bug. The member logs it and stops.
 */
export function isExternalError(error: unknown): error is Error {
  return isStorageError(error) || error instanceof ProtobufError || error instanceof V2SnapshotError;
}
