/**
 * One member's process on its machine. The member (core/server) is an object: a crash discards it, and a
 * start builds a new one from the disk. Each event that reaches the member is one input, after which its
 * changes are traced.
 *
 *     scheduleBoot -> boot -> inputs (messages, timers, disk, requests) -> crash | terminate | failed
 *                             pause queues the inputs, and resume delivers them in order
 *
 * After SIGTERM, the process outlives its member by `exitMs`. Its ports are closed then, but a restart waits.
 *
 * Every start and every exit increments `incarnation`, so that timers and responses for an earlier process
 * are dropped. The disk and the clock belong to the machine and outlive its processes.
 */
import { connectionLost, errors } from '../../../../../core/api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../../../../core/api/rpcs.ts';
import type { WatchResponse } from '../../../../../core/api/watch.ts';
import { AssertionError } from '../../../../../core/base/assert.ts';
import { type ByteString, emptyByteString, fromText, toBytes } from '../../../../../core/base/bytes.ts';
import { crc32c } from '../../../../../core/base/crc32c.ts';
import { type NodeId, nodeId, NodeIdTable, type RequestId, requestId } from '../../../../../core/base/ids.ts';
import { type BugId, type BugSwitches, isBugId } from '../../../../../core/bugs.ts';
import { nsPerMs, requestTimeoutMsOf } from '../../../../../core/limits.ts';
import {
  FailpointCrash,
  type Log,
  type LogLevel,
  type Random,
  type Token,
} from '../../../../../core/ports.ts';
import { type Message, MessageType, messageTypeName } from '../../../../../core/raft/message.ts';
import { walDirectory } from '../../../../../core/server/boot.ts';
import { type FailpointSite, type MemberConfig, memberDefaults } from '../../../../../core/server/config.ts';
import { Member } from '../../../../../core/server/member.ts';
import type {
  EtcdNetwork,
  EtcdPorts,
  PeerResponse,
  PeerCall,
  V2Result,
} from '../../../../../core/server/ports.ts';
import type { StopOptions } from '../../../../../core/server/stop.ts';
import { rootName } from '../../../../../core/store/auth/records.ts';
import type { AuthInfo } from '../../../../../core/store/auth/tokens.ts';
import { type V2ReadResult, readV2, type V2Request } from '../../../../../core/store/v2/request.ts';
import { VirtualMachine } from '../../../../run/machines/machine.ts';
import { argument, Kind, logLevelNames } from '../../../../trace/kinds.ts';
import type { MachineView } from '../../../../trace/machine_view.ts';
import type { Boundary, BoundaryKind } from '../../../../world/boundaries.ts';
import type { SyncCompletion } from '../../../../world/disk/disk.ts';
import type { CrashOutcome } from '../../../../world/disk/power_loss.ts';
import type { Exchange, Route } from '../../checkers/api/exchanges.ts';
import { WatchStream } from '../../checkers/api/watch_streams.ts';
import type { RandomStream } from '../../../../world/random.ts';
import {
  type ResponseContext,
  TrackedTokens,
  requiredRejection,
  PeerActivity,
  likeWatch,
} from '../../invariants/response_invariants.ts';
import type { TokenHolder } from '../../invariants/backend_invariants.ts';
import { ArmedFailpoints } from '../../state/failpoints.ts';
import { JournalWriter } from '../../state/journal.ts';
import { memberSettingsOf } from '../../state/knobs.ts';
import { peerCloseMs } from '../../state/limits.ts';
import { type LogLineage, LogRecorder } from './log_recorder.ts';
import { MemberViewer } from './member_view.ts';
import { Observation } from './observation.ts';
import { type OperationLinks, OperationRecorder } from './operation_recorder.ts';
import type { PeerResponseEnvelope } from './peer_calls.ts';
import type { StreamEnvelope, StreamFrame } from './streams.ts';
import { type RequestEnvelope, simulatorToken, type Transport } from './transport.ts';
import { adminEndpoint, Ev, type ClusterState, type ClusterStateOptions } from '../../state/cluster_state.ts';
import { timingOf } from '../../invariants/timing.ts';
import { diskObserverOf, type SyncsDone } from './disk_observer.ts';
import { type ArrivedCall, type ArrivedSnapshot, giveInput, Input } from './inputs.ts';
import { MessageObservation } from './message_observation.ts';

const syncedPath = argument('syncDone', 'file');

interface OpenRequest {
  readonly envelope: RequestEnvelope;
  readonly exchange: Exchange;
  readonly arrivedNs: number;
  /** The cluster's highest commit index when the request arrived. */
  readonly committedIndex: number;
}

interface OpenV2Call {
  /** The call's number, unique within the run. */
  readonly call: number;
  /** For a request that came through the gateway, the callback that receives the response. */
  readonly respond: ((response: V2Result) => void) | undefined;
  readonly bytes: number;
  readonly arrivedNs: number;
}

/**
 * Receives the points inside one input at which a member can be inspected. A probe must not change the
 * member.
 */
export interface MemberProbe {
  /** The member is about to handle a request. */
  onRequest(envelope: RequestEnvelope): void;
  onResponse(envelope: RequestEnvelope, response: ClientResponse): void;
  onFailpoint(site: FailpointSite): void;
}

/** The machine and the process of one member. The disk survives a crash, and the member object does not. */
export class MemberProcess extends VirtualMachine implements EtcdNetwork, Log, Random {
  readonly failpoints = new ArmedFailpoints();
  /** Set only in a replay that looks inside the member. */
  probe: MemberProbe | null = null;
  /** Set only in a replay for an explanation. */
  journal: JournalWriter | null = null;
  member: Member | null = null;
  appliedRevision = 1;
  /**
   * The id of a put request that is waiting because the member knew no leader when it arrived, or null. It is
   * cleared when the member forwards any proposal or becomes leader. A liveness check uses it to detect a put
   * that is never proposed.
   */
  unproposed: RequestId | null = null;
  peerActivity = new PeerActivity(this.clock);
  /**
   * By member: how many HashKV requests this member has sent to it. Used to verify that the periodic
   * corruption check runs.
   */
  readonly hashRequestCounts: number[] = [];
  private tokens: TrackedTokens | null = null;
  /**
   * By stream id: the callback that passes the member's watch frames to the gateway process on the same
   * machine.
   */
  private readonly localStreams = new Map<number, (frame: StreamFrame) => void>();
  private pausedNs = 0;
  /** When the process started, or null once its peers have seen it end. They do not see a power loss. */
  private connectedNs: number | null = null;
  /** Whether the member has stopped, and the process has yet to exit. */
  private isExiting = false;
  private startsAfterExit = false;
  /** Tells the gateway of the current process about SIGTERM. */
  onTerminate: (() => void) | null = null;
  /** The kind of input that the member is handling, as an `Input` value. */
  private input: number = Input.start;
  readonly syncsDone: SyncsDone;
  readonly messages: MessageObservation;
  readonly logRecorder: LogRecorder;
  readonly operationRecorder: OperationRecorder;

  private readonly clusterState: ClusterState;
  private readonly transport: Transport;
  readonly config: MemberConfig;
  private readonly electionRandom: RandomStream;
  observation: Observation;
  private viewer: MemberViewer | null = null;
  /** The requests that have no response yet, oldest first. */
  readonly openRequests = new Map<RequestId, OpenRequest>();
  /** The arrival of each open renewal that a follower has forwarded. */
  private readonly renewalsArrivedNs = new Map<RequestId, number>();
  readonly openV2Calls = new Map<RequestId, OpenV2Call>();
  /**
   * The watch streams on which the member has sent a response since their last progress request. Used to
   * detect a progress request that the member ignores.
   */
  private readonly respondedStreams = new Set<number>();
  private readonly watchStreams = new Map<number, WatchStream>();
  private nextRequest = 1;
  /**
   * The id of the last request that succeeded. It tells whether a request that was answered immediately was
   * accepted or rejected.
   */
  private succeeded = 0;
  /**
   * The id of the last watch stream that the member closed. It tells whether a new stream was rejected
   * immediately.
   */
  private refusedStream = -1;
  private lastPeerResponse: PeerResponse | null = null;

  /** The injected bugs for the next start. */
  private bugs: BugSwitches;
  /** The injected bugs of the current process. */
  startedWith: BugSwitches;

  constructor(
    clusterState: ClusterState,
    transport: Transport,
    config: MemberConfig,
    lineage: LogLineage,
    links: OperationLinks,
  ) {
    const syncsDone = { log: 0, newLogFiles: 0, backend: 0 };
    super(
      clusterState.world,
      config.id,
      diskObserverOf(clusterState, config.id, syncsDone, () => this.logRecorder, {
        onRename: (path) => this.observeRename(path),
        onBoundary: (kind, path) => this.passEffect(kind, path),
      }),
    );
    this.syncsDone = syncsDone;
    this.clusterState = clusterState;
    this.transport = transport;
    const { databaseSize } = clusterState;
    this.config = {
      ...config,
      ...(databaseSize && {
        padding: () => ({
          sizeBytes: databaseSize.paddingOf(this.number),
          inUseBytes: databaseSize.inUseBytes,
        }),
      }),
      failpoint: (site) => {
        this.observation.onFailpoint(site);
        this.probe?.onFailpoint(site);
        this.journal?.onSite(site);
        this.failpoints.pass(site);
      },
    };
    this.bugs = config.bugs;
    this.startedWith = config.bugs;
    this.electionRandom = clusterState.random.fork(`election/n${this.number}`);
    this.logRecorder = new LogRecorder(clusterState.trace, this, lineage);
    this.operationRecorder = new OperationRecorder(clusterState.trace, this, links);
    this.messages = new MessageObservation(clusterState, this);
    this.observation = new Observation(clusterState, this);
  }

  /** Whether the process is running or paused. */
  get isUp(): boolean {
    return this.member !== null || this.isExiting;
  }

  /** Whether the peer port is open. */
  get takesMessages(): boolean {
    return this.member !== null;
  }

  /** Whether the member can handle a request now. */
  get serves(): boolean {
    return this.member?.ready === true && !this.paused;
  }

  /** Whether the client port is open. Otherwise the machine refuses connections. */
  get takesConnections(): boolean {
    return this.member !== null && this.member.ready && this.member.hasJoined;
  }

  /** Whether the machine has lost power, so that it does not even refuse a connection. */
  get isOff(): boolean {
    return this.connectedNs !== null && !this.isUp && !this.booting;
  }

  /** Whether the member rejects a request that requires a leader. */
  get isLeaderless(): boolean {
    return this.serves && this.member?.leader === 0;
  }

  /** The total size of the WAL segments. */
  get logBytes(): number {
    const names = this.disk.list(walDirectory).filter((name) => name.endsWith('.wal'));
    return names.reduce((sum, name) => sum + this.disk.sizeBytes(`${walDirectory}/${name}`), 0);
  }

  /** The index of the newest snapshot that the process considers durable. */
  get snapshotIndex(): number {
    return this.observation.snapshotIndex;
  }

  get tokenHolders(): readonly TokenHolder[] {
    return this.tokens?.holders ?? [];
  }

  /** Whether a token names an entry that a restore has lost. As in etcd, the member waits for that index. */
  isFromLostEntry(token = emptyByteString): boolean {
    const index = this.transport.restoreEvent === 0 ? null : this.tokens?.awaitedIndex(token);
    return (index ?? 0) > this.clusterState.invariants.committedIndex;
  }

  override inspect(): MachineView | null {
    if (this.member === null) return null;
    this.viewer ??= new MemberViewer(this.config);
    const watches = this.transport.watches.servedBy(this.number);
    return this.viewer.viewOf(this.member, this.clock.nowNs() / nsPerMs, watches);
  }

  requireMember(): Member {
    if (this.member === null) throw new Error(`n${this.number} is down`);
    return this.member;
  }

  // --- Starting, pausing and stopping the process

  boot(incarnation: number): void {
    if (incarnation !== this.incarnation) return;
    this.booting = false;
    this.connectedNs = this.clusterState.scheduler.nowNs;
    this.cause = this.clusterState.trace.add(Kind.boot, this.number, -1, this.incarnation);
    this.observation = new Observation(this.clusterState, this);
    this.openRequests.clear();
    this.startedWith = this.bugs;
    const ports: EtcdPorts = {
      clock: this.clock,
      network: this,
      disk: this.disk,
      random: this,
      log: this,
    };
    const { responses } = this.clusterState.invariants;
    const tokens = new SimulatorTokens(this, this.clusterState.knob('authTokenTtlSeconds'), {
      passwordOf: (name) => this.member?.state?.auth.records.users.get(name)?.password,
      hasApplied: (index) => index <= this.requireMember().appliedIndex,
      onTokenPresented: (isKnown, isOver) => {
        if (!isKnown) responses.onRefusal(this.number, 'token', errors.invalidAuthToken.message, isOver);
        else if (isOver) responses.onWronglyAccepted(this.number, 'token', errors.invalidAuthToken);
      },
    });
    this.tokens = tokens;
    this.messages.confirmedCommit = 0;
    this.peerActivity = new PeerActivity(this.clock);
    this.member = new Member(this.startConfig(), ports, this.observation, { tokens });
    const { journal } = this.clusterState;
    this.journal = journal && new JournalWriter(journal, this.number, this.member, this.clock);
    this.passEffect('boot');
    this.handle(Input.start, this.cause, 0, null);
  }

  /** Returns the configuration for the next start. */
  private startConfig(): MemberConfig {
    const config = this.bugs === this.config.bugs ? this.config : { ...this.config, bugs: this.bugs };
    if (this.clusterState.forcedMember === this.number) return { ...config, forceNewCluster: true };
    // A wiped member must not bootstrap, or its first entries would pass for those of the restored log.
    return this.transport.restoreEvent === 0 ? config : { ...config, joins: true };
  }

  /** The injected bugs for the next start, in the order in which they were enabled. */
  get plannedBugs(): readonly BugId[] {
    return [...this.bugs];
  }

  hasBug(bug: string): boolean {
    return this.plannedBugs.some((each) => each === bug);
  }

  /**
   * Enables or disables an injected bug from the member's next start on, which models running another version
   * of etcd.
   */
  switchBug(bug: string, on: boolean): void {
    if (!isBugId(bug)) return;
    const without = this.plannedBugs.filter((each) => each !== bug);
    this.bugs = new Set(on ? [...without, bug] : without);
  }

  protected override onPowerLoss(outcome: CrashOutcome, event: number): void {
    this.logRecorder.onPowerLoss(event, outcome);
    const { facts } = this.clusterState;
    facts.crashes++;
    facts.droppedSectors += outcome.droppedSectors;
    facts.tornFiles += outcome.tornFiles;
  }

  override pause(cause: number): void {
    this.pausedNs = this.clusterState.scheduler.nowNs;
    super.pause(cause);
  }

  override resume(cause: number): void {
    const { member, clusterState, config } = this;
    const electionNs = config.electionTicks * config.heartbeatIntervalMs * nsPerMs;
    const voters = member?.role === 'leader' ? member.configuration : null;
    if (member !== null && voters !== null && clusterState.scheduler.nowNs - this.pausedNs >= electionNs)
      clusterState.invariants.ordering.onLeaderResumed(this.number, member.term, voters);
    super.resume(cause);
  }

  /**
   * Sends SIGTERM. A paused process is resumed first. No SIGKILL follows, because it would hide a stop that
   * never ends.
   */
  terminate(cause = -1, options?: StopOptions): void {
    this.startsAfterExit = false;
    // A process that is starting has no handler yet.
    if (this.booting) return this.kill(cause);
    if (this.paused) this.resume(cause);
    if (this.isTerminating) return;
    this.onTerminate?.();
    this.handle(Input.terminate, cause, 0, options);
  }

  override get isTerminating(): boolean {
    return this.isExiting || this.member?.isStopping === true;
  }

  override get canStart(): boolean {
    return this.isTerminating ? !this.startsAfterExit : super.canStart;
  }

  override scheduleBoot(delayNs?: number): void {
    const startMs = this.clusterState.options.member?.startMs;
    if (this.isTerminating) this.startsAfterExit = true;
    else super.scheduleBoot(delayNs ?? (startMs === undefined ? undefined : startMs * nsPerMs));
  }

  /** Discards the member that has stopped, and ends the process after the time that its exit takes. */
  private beginExit(): void {
    const { options, scheduler, roster, world } = this.clusterState;
    const hasPeer = roster.members.some((each) => {
      const peer = world.endpoints[each];
      return peer !== this && peer instanceof MemberProcess && peer.takesMessages;
    });
    const exitMs = options.member?.exitMs ?? (hasPeer ? peerCloseMs : 0);
    if (exitMs === 0) return this.exit();
    const { startsAfterExit } = this;
    this.end();
    this.startsAfterExit = startsAfterExit;
    this.isExiting = true;
    const { incarnation } = this;
    scheduler.schedule(scheduler.nowNs + exitMs * nsPerMs, Ev.machineTask, this.number, 0, 0, () => {
      if (this.incarnation === incarnation) this.exit();
    });
  }

  /** Ends the process, and starts the next one if a restart is waiting. */
  private exit(): void {
    // After a failed sync, a start needs the fault atlas's consent again.
    const restarts = this.startsAfterExit && !this.disk.hidesLoss;
    this.end();
    if (restarts) this.scheduleBoot();
  }

  /** The kernel closes the connections of a killed process, so its clients do not wait for a timeout. */
  override kill(cause: number): void {
    if (this.booting) return super.kill(cause);
    this.transport.watches.closeAll(this.number);
    for (const { envelope } of this.openRequests.values()) {
      const { client, call, operation, respond } = envelope;
      if (respond === undefined && client !== adminEndpoint)
        this.transport.sendResponse(cause, this.number, client, {
          call,
          operation,
          response: connectionLost,
        });
    }
    super.kill(cause);
  }

  protected override end(lostPower = false): void {
    if (!lostPower) this.connectedNs = null;
    this.transport.peers.memberDown(this.number, lostPower);
    super.end(lostPower);
  }

  override closeStreams(): void {
    this.transport.watches.closeAll(this.number);
    super.closeStreams();
  }

  protected discardProcess(): void {
    this.transport.watches.memberDown(this.number);
    this.clusterState.v2Watches.memberDown(this.number);
    if (this.clusterState.databaseSize) this.clusterState.databaseSize.blockedUntilNs[this.number] = 0;
    this.localStreams.clear();
    this.member = null;
    this.onTerminate = null;
    this.isExiting = false;
    this.startsAfterExit = false;
    this.respondedStreams.clear();
    for (const stream of this.watchStreams.keys()) this.forgetStream(stream);
    this.openRequests.clear();
    this.openV2Calls.clear();
  }

  // --- Passing timers, messages and requests to the member

  override timer(token: Token, incarnation: number): void {
    if (incarnation !== this.incarnation || this.member === null) return;
    this.handle(Input.timer, -1, token, null);
  }

  get hasElectionTimer(): boolean {
    const { role, configuration } = this.member ?? {};
    return this.serves && role !== 'leader' && configuration?.voters.includes(this.config.id) === true;
  }

  timeOut(cause: number): void {
    // The invariants must take the leader for silent, as the member does.
    this.messages.leaderContactNs = -Infinity;
    this.handle(Input.timeOut, cause, 0, null);
  }

  message(message: Message, cause: number): void {
    if (!this.passInput('receive', message.from, messageTypeName(message.type))) return;
    this.messages.onReceived(message);
    this.handle(Input.message, cause, 0, message);
  }

  snapshot(message: Message, database: Uint8Array, cause: number): void {
    if (!this.passInput('receive', message.from, messageTypeName(message.type))) return;
    const arrived: ArrivedSnapshot = { message, database };
    this.messages.onSnapshotReceived(message);
    this.handle(Input.snapshot, cause, 0, arrived);
    this.clusterState.onTrigger('snapshotReceived', this.number);
  }

  snapshotSent(to: number, incarnation: number, delivered: boolean): void {
    if (incarnation !== this.incarnation || this.member === null) return;
    if (this.defer(Ev.snapshotSent, to, incarnation, delivered)) return;
    this.observation.onSnapshotReported();
    this.handle(Input.snapshotSent, -1, to, delivered);
  }

  peerRequest(id: RequestId, from: number, call: PeerCall, cause: number): void {
    const arrived: ArrivedCall = { from: nodeId(from), call };
    this.peerActivity.onReceived(from);
    this.lastPeerResponse = null;
    this.journal?.onPeerCall(id, call);
    if (call.kind === 'lease_keep_alive') this.renewalsArrivedNs.set(id, this.clusterState.scheduler.nowNs);
    this.handle(Input.peerRequest, cause, id, arrived);
    if (call.kind !== 'member_promote' || !this.serves) return;
    const at = this.responseContext();
    if (at !== null) this.clusterState.invariants.responses.onPromotion(at, call.ID, this.lastPeerResponse);
  }

  peerResponse({ from, token, response, sendEvent }: PeerResponseEnvelope, incarnation: number): void {
    if (incarnation !== this.incarnation || this.member === null) return;
    this.peerActivity.onReceived(from);
    this.handle(Input.peerResponse, sendEvent, token, response);
  }

  /** Handles a frame on a client's watch stream. */
  frame({ stream, frame }: StreamEnvelope): void {
    if (this.member === null) {
      if (frame.kind !== 'closed')
        this.transport.watches.toClient(stream, { kind: 'closed', reason: 'connection refused' });
      return;
    }
    const isProgressRequest = frame.kind === 'request' && frame.request.kind === 'progress';
    const isServed = (isProgressRequest || frame.kind === 'closed') && this.respondedStreams.delete(stream);
    if (frame.kind === 'request' && frame.request.kind === 'create')
      this.clusterState.invariants.local.onWatchRequested(stream, frame.request.create);
    if (frame.kind === 'request' && frame.request.kind !== 'cancel')
      this.journal?.onWatchRequest(
        this.transport.watches.clientOf(stream),
        frame.request.kind === 'create' ? frame.request.create : undefined,
      );
    if (frame.kind === 'request') this.watchStreams.get(stream)?.onRequest(frame.request);
    else if (frame.kind === 'closed') this.forgetStream(stream);
    if (frame.kind === 'open') this.openStream(stream, frame);
    else this.handle(Input.stream, -1, stream, frame);
    if (frame.kind === 'closed') this.clusterState.invariants.ordering.onStreamClosed(stream);
    if (frame.kind === 'request' && (this.member?.state?.watches.unsyncedCount ?? 0) > 0)
      this.clusterState.onTrigger('watchFromPast', this.number);
    const isDue =
      isProgressRequest && isServed && this.watchStreams.get(stream)?.takesProgressRequests === true;
    const at = isDue && this.serves ? this.responseContext() : null;
    if (at !== null)
      this.clusterState.invariants.responses.onProgressRequest(at, this.respondedStreams.has(stream));
  }

  private routeOf(token: string | undefined, operation?: number): Route {
    return { member: this.number, incarnation: this.incarnation, token, operation };
  }

  private forgetStream(stream: number): void {
    this.watchStreams.get(stream)?.close();
    this.watchStreams.delete(stream);
  }

  private openStream(stream: number, frame: StreamFrame & { readonly kind: 'open' }): void {
    const isRead = (): boolean => this.clusterState.readsAtOnce(this.transport.watches.clientOf(stream));
    this.watchStreams.set(
      stream,
      new WatchStream(this.clusterState.exchanges, this.routeOf(frame.token), isRead),
    );
    const at = this.serves ? this.responseContext() : null;
    const due = at === null ? null : requiredRejection(at, likeWatch, false);
    this.handle(Input.stream, -1, stream, frame);
    if (due !== null && this.refusedStream !== stream)
      this.clusterState.invariants.responses.onWronglyAccepted(this.number, 'watch', due);
  }

  protected override onSynced(completion: SyncCompletion, cause: number): void {
    if (!this.passInput('synced', this.world.trace.text(cause, syncedPath))) return;
    this.handle(Input.disk, cause, completion.token, completion.error);
  }

  request(envelope: RequestEnvelope, cause: number): void {
    const { databaseSize, scheduler } = this.clusterState;
    const untilNs = databaseSize?.blockedUntilNs[this.number] ?? 0;
    if (untilNs <= scheduler.nowNs) return this.serve(envelope, cause);
    // etcd locks its backend while it defragments. Raft goes on, so a leader keeps its role.
    const { member } = this;
    scheduler.schedule(untilNs, Ev.machineTask, this.number, 0, 0, () => {
      if (this.member === member) this.request(envelope, cause);
    });
  }

  private serve(envelope: RequestEnvelope, cause: number): void {
    const {
      client,
      respond,
      request: { kind },
    } = envelope;
    // The gateway and the operator call in the middle of their own turns, which a fault must not interrupt.
    if (respond !== undefined || client === adminEndpoint) this.passEffect('receive', '', kind);
    else if (!this.passInput('receive', client, kind)) return;
    const id = requestId(this.nextRequest++);
    const { scheduler, invariants } = this.clusterState;
    this.openRequests.set(id, {
      envelope,
      exchange: this.clusterState.exchanges.begin(
        this.routeOf(envelope.token, envelope.operation),
        envelope.request,
      ),
      arrivedNs: scheduler.nowNs,
      committedIndex: invariants.committedIndex,
    });
    const { request, token = emptyByteString } = envelope;
    const at = this.serves ? this.responseContext() : null;
    const due =
      at === null
        ? null
        : requiredRejection(at, request, token !== emptyByteString && token !== simulatorToken);
    // The member does nothing with a request until it has applied the entry that issued the auth token.
    const knowsToken = at !== null && at.state.auth.awaitedIndex(token) <= at.member.appliedIndex;
    this.probe?.onRequest(envelope);
    this.handle(Input.request, cause, id, envelope);
    const isOpen = this.openRequests.has(id);
    const isAccepted = isOpen && knowsToken && !at.state.auth.enabled;
    // Remember a put that is waiting for a leader.
    if (request.kind === 'put' && isAccepted && at.member.leader === 0) this.unproposed = id;
    if (due !== null && (isOpen || this.succeeded === id))
      invariants.responses.onWronglyAccepted(this.number, request.kind, due);
    if (request.kind === 'move_leader' && isAccepted) {
      const { ids } = at.state;
      invariants.ordering.onTransfer(
        this.number,
        ids.local(request.move_leader.targetID),
        at.member.transferee,
      );
    }
  }

  /**
   * Creates a watch stream for a process on this machine and returns its id. `receive` gets the member's
   * frames. The process sends its own frames by calling the method `frame`.
   */
  createLocalStream(receive: (frame: StreamFrame) => void): number {
    const stream = this.transport.watches.allocateId();
    this.localStreams.set(stream, receive);
    return stream;
  }

  private sendFrame(stream: number, frame: StreamFrame): void {
    const receive = this.localStreams.get(stream);
    if (receive === undefined) this.transport.watches.toClient(stream, frame);
    else receive(frame);
  }

  /**
   * Handles a v2 request from a program on the same machine. Returns false if the member does not accept
   * requests now.
   */
  v2Request(call: number, request: V2Request, respond?: OpenV2Call['respond']): boolean {
    if (!this.serves) return false;
    const id = requestId(this.nextRequest++);
    this.openV2Calls.set(id, {
      call,
      respond,
      bytes: request.path.length + request.val.length,
      arrivedNs: this.clusterState.scheduler.nowNs,
    });
    this.handle(Input.v2Request, this.clusterState.trace.length - 1, id, request);
    return true;
  }

  /**
   * Starts a v2 watch for a program on the same machine. Returns null if the member does not accept requests
   * now.
   */
  v2Watch(request: V2Request): V2ReadResult | null {
    const state = this.serves ? this.member?.state : null;
    return state ? readV2(state.v2, request, this.clock.wallNs()) : null;
  }

  /**
   * Gives the member one input, traces the changes, and ends the process if the member has stopped. A failed
   * assertion in core is a panic and is reported as a violation. Any other exception is a simulator bug and
   * aborts the run.
   */
  private handle(input: number, cause: number, token: number, payload: unknown): void {
    this.cause = cause;
    this.input = input;
    try {
      giveInput(this.requireMember(), input, token, payload);
      this.clusterState.invariants.onInput();
    } catch (error) {
      if (error instanceof FailpointCrash) {
        const row = this.clusterState.world.addEvent('note', `n${this.number} ${error.message}`, cause);
        this.crash(this.failpoints.firedMode ?? (this.disk.hasLied ? 'drop' : 'random'), row);
        this.journal?.onFailpointCrash(row, this.failpoints.fired.at(-1) ?? '');
        this.clusterState.onTrigger('failpoint', this.number);
        return;
      }
      if (!(error instanceof AssertionError)) throw error;
      this.observation.onPanic(error.message);
      this.end();
      return;
    }
    this.observation.compare();
    this.journal?.afterInput();
    if (this.member?.role === 'leader') this.unproposed = null;
    if (this.member?.stopped === true) {
      this.observation.onStopped(this.member);
      this.beginExit();
    } else if (this.member?.failed === true) this.exit();
  }

  // --- Reporting I/O boundaries. A `target` is a path or a peer's number

  /** Reports something that the member has done. A fault lands once it has handled its current input. */
  passEffect(kind: BoundaryKind, target: string | number = '', text = ''): void {
    const boundary = this.boundaryAt(kind, target, text);
    if (boundary !== null) this.world.boundaries.passAfterTurn(boundary);
  }

  /** Reports an input before the member gets it. Returns false if a fault has ended the process there. */
  private passInput(kind: BoundaryKind, target: string | number, text = ''): boolean {
    const boundary = this.boundaryAt(kind, target, text);
    if (boundary === null) return true;
    const { member } = this;
    this.world.boundaries.pass(boundary);
    return this.member === member;
  }

  /** Returns null if nothing listens, or if the member is down and an operator's tool uses its disk. */
  private boundaryAt(kind: BoundaryKind, target: string | number, text: string): Boundary | null {
    const { boundaries, lanes } = this.world;
    if (!boundaries.isDetailed || !boundaries.isWatched || this.member === null) return null;
    // A client can add a member that has no machine.
    const name = typeof target === 'number' ? (lanes[target]?.name ?? '') : target;
    return { machine: this.number, kind, target: name, text };
  }

  // --- The network, random and log interfaces that the member calls

  connectionAgeNs(member: NodeId): number {
    const peer = this.clusterState.world.endpoints[member];
    const sinceNs = peer instanceof MemberProcess ? peer.connectedNs : null;
    return sinceNs === null ? -1 : this.clusterState.scheduler.nowNs - sinceNs;
  }

  callPeer(to: NodeId, call: PeerCall, token: Token): void {
    const { number: from, incarnation } = this;
    if (call.kind === 'hash_kv') this.hashRequestCounts[to] = (this.hashRequestCounts[to] ?? 0) + 1;
    this.transport.peers.call(to, this.cause, { from, token, incarnation, call });
  }

  sendWatch(stream: number, response: WatchResponse): void {
    this.respondedStreams.add(stream);
    this.watchStreams.get(stream)?.onResponse(response);
    this.journal?.onWatchResponse(this.transport.watches.clientOf(stream), response);
    this.clusterState.invariants.ordering.onWatchResponse(this.number, stream, response);
    this.clusterState.invariants.local.onWatchResponse(
      this.number,
      stream,
      response,
      this.config.watchResponseBytesMax,
    );
    if (response.fragment) this.clusterState.onTrigger('fragment', this.number);
    this.sendFrame(stream, { kind: 'response', response });
  }

  closeWatch(stream: number, reason: string): void {
    this.respondedStreams.delete(stream);
    this.refusedStream = stream;
    this.forgetStream(stream);
    const at = this.responseContext();
    if (at !== null) this.clusterState.invariants.responses.onStreamRefused(at, reason);
    this.sendFrame(stream, { kind: 'closed', reason });
  }

  respondToPeer(id: RequestId, response: PeerResponse): void {
    if (response.kind === 'lease_keep_alive' && response.ttl > 0)
      this.renewed(this.renewalsArrivedNs.get(id));
    this.renewalsArrivedNs.delete(id);
    this.journal?.onPeerResponse(id, response);
    this.lastPeerResponse = response;
    this.transport.peers.respond(id, this.cause, response);
  }

  send(_to: NodeId, message: Message): void {
    this.messages.onSent(message);
    this.journal?.onSend(message);
    if (message.type === MessageType.prop) this.unproposed = null;
    const event = this.transport.sendMessage(this.number, this.cause, message);
    if (event >= 0) this.operationRecorder.onSend(event, message);
    this.passEffect('send', message.to, messageTypeName(message.type));
  }

  sendSnapshot(_to: NodeId, message: Message, database: Uint8Array): void {
    if (message.type === MessageType.snap) this.observation.onSnapshotSent(message.snapshot.metadata);
    this.transport.sendSnapshot(this.number, this.cause, this.incarnation, message, database);
    this.passEffect('send', message.to, messageTypeName(message.type));
    this.clusterState.onTrigger('snapshotSent', this.number);
  }

  respondV2(request: RequestId, response: V2Result): void {
    const open = this.openV2Calls.get(request);
    if (open === undefined) return;
    this.openV2Calls.delete(request);
    const at = this.responseContext();
    if (at !== null && response.kind === 'refused')
      this.clusterState.invariants.responses.onV2Refusal(at, open.bytes, response.reason);
    if (open.respond === undefined) this.clusterState.v2.onResponse(open.call, response);
    else open.respond(response);
  }

  private responseContext(arrivedNs = this.clusterState.scheduler.nowNs): ResponseContext | null {
    const member = this.requireMember();
    const { state } = member;
    if (state === null) return null;
    const { scheduler, roster, exchanges, machines } = this.clusterState;
    const { isTrue } = this.clock;
    // A client may have added a member that has no machine.
    const isAllHere = state.membership.list().every(({ id }) => id <= machines);
    return {
      member,
      state,
      config: this.config,
      waitedNs: isTrue ? scheduler.nowNs - arrivedNs : Infinity,
      isRemoved: !roster.members.includes(this.number),
      peerActivity: isTrue ? this.peerActivity : null,
      calmForNs: () => (isTrue && isAllHere ? scheduler.nowNs - exchanges.calm.allCalmSinceNs() : 0),
    };
  }

  private renewed(arrivedNs = this.clusterState.scheduler.nowNs): void {
    const { role, term, configuration } = this.requireMember();
    const { invariants } = this.clusterState;
    if (role !== 'leader' || !this.clock.isTrue) return;
    invariants.leases.onRenewal(this.number, term, arrivedNs);
    const isAtOnce = this.input === Input.request || this.input === Input.peerRequest;
    if (isAtOnce && configuration !== null)
      invariants.ordering.onRenewedAtOnce(this.number, term, configuration);
  }

  private observeRename(path: string): void {
    this.logRecorder.onRename(path);
    if (this.disk.faultsHit === 0)
      this.clusterState.invariants.ordering.onRename(this.number, path, this.disk.isUnsynced(path));
  }

  /** Reports a successful response to the invariants. */
  private observeSuccess(
    { envelope, arrivedNs, committedIndex }: OpenRequest,
    response: ClientResponse,
  ): void {
    const { ordering, leases } = this.clusterState.invariants;
    const { appliedIndex, term } = this.requireMember();
    if (isLinearizable(envelope.request)) ordering.onRead(this.number, appliedIndex, committedIndex);
    if (response.kind === 'lease_keep_alive')
      leases.onLeaseResponse(term, response.lease_keep_alive, arrivedNs);
    if (response.kind !== 'lease_grant') return;
    leases.onLeaseResponse(term, response.lease_grant, arrivedNs);
    this.clusterState.onTrigger('lease', this.number);
  }

  respond(request: RequestId, response: ClientResponse): void {
    const open = this.openRequests.get(request);
    if (response.kind === 'lease_keep_alive' && response.lease_keep_alive.TTL > 0)
      this.renewed(open?.arrivedNs);
    if (open === undefined) return;
    const { envelope } = open;
    this.openRequests.delete(request);
    this.clusterState.exchanges.complete(open.exchange, response);
    this.probe?.onResponse(envelope, response);
    if (response.kind === 'error') this.operationRecorder.onError(request, envelope.request, response);
    this.journal?.onResponse(request, envelope.operation, envelope.request, response);
    if (response.kind !== 'error') {
      this.succeeded = request;
      this.observeSuccess(open, response);
    }
    const at = this.responseContext(open.arrivedNs);
    if (at !== null) this.clusterState.invariants.responses.onResponse(at, envelope.request, response);
    const isLocal = envelope.respond !== undefined || envelope.client === adminEndpoint;
    this.passEffect('send', isLocal ? '' : envelope.client, response.kind);
    if (envelope.respond !== undefined) return envelope.respond(response);
    if (envelope.client === adminEndpoint) {
      if (envelope.call === 0) return;
      const text = this.clusterState.admin.onResponse(envelope.call, response);
      this.clusterState.world.addEvent('note', `n${this.number} responds: ${text}`, this.cause);
      return;
    }
    this.transport.sendResponse(this.cause, this.number, envelope.client, {
      call: envelope.call,
      operation: envelope.operation,
      response,
    });
  }

  below(bound: number): number {
    return this.electionRandom.below(bound);
  }

  enabled(level: LogLevel): boolean {
    return level !== 'debug';
  }

  line(level: LogLevel, text: string): void {
    const { trace } = this.clusterState;
    trace.add(Kind.log, this.number, this.cause, logLevelNames.indexOf(level), trace.string(text));
    this.passEffect('log', '', text);
  }
}

/** Whether the request is a non-serializable range, or a txn that contains one. */
function isLinearizable(request: ClientRequest): boolean {
  if (request.kind === 'txn') return [...request.txn.success, ...request.txn.failure].some(isLinearizable);
  return request.kind === 'range' && request.range.serializable !== true;
}

class SimulatorTokens extends TrackedTokens {
  override info(token: ByteString, revision: number, nowNs: number): AuthInfo | null {
    return token === simulatorToken ? { username: rootName, revision } : super.info(token, revision, nowNs);
  }
}

const clusterId = 1n;

/**
 * A client can add a member at an address that has no simulated machine. Such members get ids above this
 * number.
 */
const machinesMax = 1_000_000;

/** Derives a new member's id from its peer URL, as for the initial members: http://n4:2380 is n4. */
function newMemberId(peerUrls: readonly string[]): bigint {
  const [url = ''] = peerUrls;
  const number = /^http:\/\/n(\d+):/.exec(url)?.[1];
  return number === undefined ? BigInt(machinesMax + crc32c(0, toBytes(fromText(url)))) : BigInt(number);
}

/** Returns the configuration of each member. Members are named n1, n2, ... */
export function memberConfigs(options: ClusterStateOptions): MemberConfig[] {
  const { bugs, member, knobs = {}, imported = [] } = options;
  const machines = options.members + (options.spares ?? 0);
  const ids = Array.from({ length: machines }, (_, i) => nodeId(i + 1));
  const initialMembers = ids
    .slice(0, options.members)
    .map((id) => ({ id, name: `n${id}`, peerUrls: [`http://n${id}:2380`] }));
  const bindings = imported.map(({ node }, i): readonly [NodeId, bigint] => [nodeId(i + 1), node]);
  return ids.map((id) => ({
    ...memberDefaults,
    requestTimeoutMs: requestTimeoutMsOf(timingOf(member).electionMs),
    ...memberSettingsOf(knobs),
    ...member,
    id,
    name: `n${id}`,
    clientUrls: [`http://n${id}:2379`],
    newMemberId: newMemberId,
    joins: id > options.members,
    clusterId: imported[0]?.cluster ?? clusterId,
    initialMembers,
    ids: new NodeIdTable(bindings),
    bugs,
  }));
}
