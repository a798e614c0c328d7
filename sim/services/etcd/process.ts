/**
 * One member's process on its machine. The member (core/server) is an object: a crash drops it, and a start makes a new one from what the disk
 * has. Everything that reaches it is one input; afterwards the trace is told what changed.
 *
 *     scheduleBoot -> boot -> inputs (messages, timers, disk, requests) -> crash | terminate | failed
 *                              pause: inputs wait in their order; resume: they come now
 *
 * Each start and each end counts `incarnation` up, so that a timer or an answer of an earlier life reaches nobody.
 * The machine outlives its processes: the disk keeps what it was given, and the clock goes on, right or wrong.
 */
import { errors } from '../../../core/api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import type { WatchResponse } from '../../../core/api/watch.ts';
import { AssertionError } from '../../../core/base/assert.ts';
import { type ByteString, emptyByteString, fromText, toBytes } from '../../../core/base/bytes.ts';
import { crc32c } from '../../../core/base/crc32c.ts';
import { type NodeId, nodeId, NodeIdTable, type RequestId, requestId } from '../../../core/base/ids.ts';
import { type BugId, type BugSwitches, isBugId } from '../../../core/bugs.ts';
import { nsPerMs } from '../../../core/limits.ts';
import {
  type DiskErrorCode,
  FailpointCrash,
  type Log,
  type LogLevel,
  type Random,
  type Token,
} from '../../../core/ports.ts';
import {
  type AppMessage,
  type Message,
  messageIndex,
  messageReject,
  MessageType,
  messageTypeName,
  type VoteMessage,
} from '../../../core/raft/message.ts';
import { dbPath, walDirectory } from '../../../core/server/boot.ts';
import { type MemberConfig, memberDefaults } from '../../../core/server/config.ts';
import { Member } from '../../../core/server/member.ts';
import type { EtcdNetwork, EtcdPorts, PeerAnswer, PeerCall, V2Answer } from '../../../core/server/ports.ts';
import { rootName } from '../../../core/store/auth/records.ts';
import type { AuthInfo } from '../../../core/store/auth/tokens.ts';
import { type ReadV2, readV2, type V2Request } from '../../../core/store/v2/request.ts';
import { type DiskWatch, VirtualMachine } from '../../run/machine.ts';
import { Kind, logLevelNames } from '../../trace/kinds.ts';
import type { CrashOutcome, SyncCompletion } from '../../world/disk/disk.ts';
import type { RandomStream } from '../../world/random.ts';
import { type Answering, BookedTokens, dueRefusal, Hearing, likeWatch } from './response_invariants.ts';
import type { TokenHolder } from './backend_invariants.ts';
import { ArmedFailpoints } from './failpoints.ts';
import { inSnapshot } from './invariants.ts';
import { memberSettingsOf } from './knobs.ts';
import { Observation, type SyncsDone } from './observation.ts';
import type { PeerAnswerEnvelope, StreamEnvelope, StreamFrame } from './streams.ts';
import type { RequestEnvelope, Transport } from './transport.ts';
import { adminEndpoint, Ev, type World, type WorldOptions } from './world.ts';

interface OpenRequest {
  readonly envelope: RequestEnvelope;
  readonly cameNs: number;
  /** What anybody knew to be committed when it came. */
  readonly committedIndex: number;
}

interface OpenV2Call {
  /** Its number among all of the run. */
  readonly call: number;
  /** Takes the response of a request that came through the gateway. */
  readonly respond: ((answer: V2Answer) => void) | undefined;
  readonly bytes: number;
  readonly cameNs: number;
}

/** The machine and the process of one member: what survives a crash (the disk) and what does not (the member object). */
export class MemberProcess extends VirtualMachine implements EtcdNetwork, Log, Random {
  readonly failpoints = new ArmedFailpoints();
  member: Member | null = null;
  appliedRevision = 1;
  heardNs = -Infinity;
  /** When somebody last answered it as a leader, or old answers came once more. */
  answeredNs = -Infinity;
  isHandedOver = false;
  /** When it last sent a heartbeat. */
  beatNs = -Infinity;
  toldCommit = 0;
  /** A put that came while it knew no leader, as long as it has proposed nothing since. */
  unproposed: RequestId | null = null;
  hearing = new Hearing(this.clock);
  /** By member: how often it was asked for the hash of its data. */
  readonly hashesAsked: number[] = [];
  private tokens: BookedTokens | null = null;
  /** The receivers of the gateway's watch streams, by stream id. */
  private readonly localStreams = new Map<number, (frame: StreamFrame) => void>();
  /** It was leader at some time. */
  private hasLed = false;
  private pausedNs = 0;
  /** The sort of input that is handled now. */
  private input: number = Input.start;
  readonly syncsDone: SyncsDone;

  private readonly world: World;
  private readonly transport: Transport;
  readonly config: MemberConfig;
  private readonly electionRandom: RandomStream;
  private observation: Observation;
  /** What it was asked and has not answered, oldest first. */
  readonly openRequests = new Map<RequestId, OpenRequest>();
  readonly openV2Calls = new Map<RequestId, OpenV2Call>();
  /** Watch streams on which it has said something since they last asked for progress. */
  private readonly answeredStreams = new Set<number>();
  private nextRequest = 1;
  /** The last request that it has answered without an error. */
  private succeeded = 0;
  /** The last watch stream that it has closed. */
  private refusedStream = -1;
  private lastPeerAnswer: PeerAnswer | null = null;

  /** What its program has from the next start on. */
  private bugs: BugSwitches;
  /** What its program has had since its last start. */
  startedWith: BugSwitches;

  constructor(world: World, transport: Transport, config: MemberConfig) {
    const syncsDone = { log: 0, newLogFiles: 0, backend: 0 };
    super(
      world.shared,
      config.id,
      logWatch(world, config.id, syncsDone, (path) => this.named(path)),
    );
    this.syncsDone = syncsDone;
    this.world = world;
    this.transport = transport;
    this.config = {
      ...config,
      failpoint: (site) => {
        this.observation.passes(site);
        this.failpoints.pass(site);
      },
    };
    this.bugs = config.bugs;
    this.startedWith = config.bugs;
    this.electionRandom = world.random.fork(`election/n${this.number}`);
    this.observation = new Observation(world, this);
  }

  /** The process runs: it has read its disk, hasn't failed. It may be paused. */
  get isUp(): boolean {
    return this.member !== null;
  }

  /** It can be asked something now. */
  get serves(): boolean {
    return this.member?.ready === true && !this.paused;
  }

  /** Clients that call it are heard; else its machine refuses them. */
  get takesConnections(): boolean {
    return this.member !== null && this.member.ready && this.member.hasJoined;
  }

  /** Of all files of its log. */
  get logBytes(): number {
    const names = this.disk.list(walDirectory).filter((name) => name.endsWith('.wal'));
    return names.reduce((sum, name) => sum + this.disk.sizeBytes(`${walDirectory}/${name}`), 0);
  }

  /** The newest snapshot that its process counts as durable. */
  get snapshotIndex(): number {
    return this.observation.snapshotIndex;
  }

  get tokenHolders(): readonly TokenHolder[] {
    return this.tokens?.holders ?? [];
  }

  requireMember(): Member {
    if (this.member === null) throw new Error(`n${this.number} is down`);
    return this.member;
  }

  // --- life

  boot(incarnation: number): void {
    if (incarnation !== this.incarnation) return;
    this.booting = false;
    this.cause = this.world.trace.add(Kind.boot, this.number, -1, this.incarnation);
    this.observation = new Observation(this.world, this);
    this.openRequests.clear();
    this.startedWith = this.bugs;
    const ports: EtcdPorts = {
      clock: this.clock,
      network: this,
      disk: this.disk,
      random: this,
      log: this,
    };
    const { answers } = this.world.invariants;
    const tokens = new WorldTokens(this, this.world.knob('authTokenTtlSeconds'), {
      passwordOf: (name) => this.member?.state?.auth.records.users.get(name)?.password,
      hasApplied: (index) => index <= this.requireMember().appliedIndex,
      onAsked: (isKnown, isOver) => {
        if (!isKnown) answers.onRefusal(this.number, 'token', errors.invalidAuthToken.message, isOver);
        else if (isOver) answers.onTaken(this.number, 'token', errors.invalidAuthToken);
      },
    });
    this.tokens = tokens;
    this.toldCommit = 0;
    this.hearing = new Hearing(this.clock);
    this.world.calmFromNs = Infinity;
    this.member = new Member(this.startConfig(), ports, this.observation, { tokens });
    this.handle(Input.start, this.cause, 0, null);
  }

  /** A member goes on alone until that has worked; after that, forgetting what is not committed would lose acknowledged writes. */
  private startConfig(): MemberConfig {
    const config = this.bugs === this.config.bugs ? this.config : { ...this.config, bugs: this.bugs };
    return this.hasLed ? { ...config, forceNewCluster: false } : config;
  }

  /** The planted bugs of its next start, in the order in which they were switched on. */
  get plannedBugs(): readonly BugId[] {
    return [...this.bugs];
  }

  hasBug(bug: string): boolean {
    return this.plannedBugs.some((each) => each === bug);
  }

  /** Another version of the program, at the next start. */
  switchBug(bug: string, on: boolean): void {
    if (!isBugId(bug)) return;
    const without = this.plannedBugs.filter((each) => each !== bug);
    this.bugs = new Set(on ? [...without, bug] : without);
  }

  protected override onPowerLoss({ droppedSectors, tornFiles }: CrashOutcome): void {
    const { facts } = this.world;
    facts.crashes++;
    facts.droppedSectors += droppedSectors;
    facts.tornFiles += tornFiles;
  }

  override pause(cause: number): void {
    this.pausedNs = this.world.scheduler.nowNs;
    super.pause(cause);
  }

  override resume(cause: number): void {
    const { member, world, config } = this;
    const electionNs = config.electionTicks * config.heartbeatIntervalMs * nsPerMs;
    const voters = member?.role === 'leader' ? member.configuration : null;
    if (member !== null && voters !== null && world.scheduler.nowNs - this.pausedNs >= electionNs)
      world.invariants.conduct.onStandstill(this.number, member.term, voters);
    super.resume(cause);
  }

  /** SIGTERM: the process is gone as soon as its member has brought everything to its disk. One that is paused goes on for that. */
  terminate(cause = -1): void {
    if (this.paused) this.resume(cause);
    this.handle(Input.terminate, cause, 0, null);
  }

  override closeStreams(): void {
    this.transport.watches.closeAll(this.number);
    super.closeStreams();
  }

  protected forget(): void {
    this.transport.watches.memberDown(this.number);
    this.transport.peers.memberDown(this.number);
    this.world.v2Watches.memberDown(this.number);
    this.localStreams.clear();
    this.member = null;
    this.answeredStreams.clear();
    this.openRequests.clear();
    this.openV2Calls.clear();
  }

  // --- inputs

  override timer(token: Token, incarnation: number): void {
    if (incarnation !== this.incarnation || this.member === null) return;
    this.handle(Input.timer, -1, token, null);
  }

  message(message: Message, cause: number): void {
    this.hears(message);
    this.handle(Input.message, cause, 0, message);
  }

  /** What the invariants must know of a message before it is handled. */
  private hears(message: Message): void {
    const { type, from, to, term } = message;
    const { conduct } = this.world.invariants;
    const { role, state, term: ownTerm } = this.requireMember();
    if (this.world.wireMode) this.passesDoor(message);
    this.isHandedOver =
      type === MessageType.timeoutNow || (type === MessageType.vote && (message.context ?? '') !== '');
    const isFromLeader = (type === MessageType.app || type === MessageType.heartbeat) && term >= ownTerm;
    // Nobody hears who was removed, or what is for another member.
    const isHeard = to === this.number && state?.membership.get(from) !== undefined;
    this.hearing.heard(from, isHeard && this.serves);
    if (isFromLeader && isHeard) this.heardNs = this.world.scheduler.nowNs;
    if (type === MessageType.heartbeat) this.toldCommit = Math.max(this.toldCommit, message.commit);
    else if (type === MessageType.app) this.hearsAppend(message);
    else if (type === MessageType.vote || type === MessageType.preVote) this.hearsVoteRequest(message);
    if (role !== 'leader') return;
    if (type === MessageType.appResp && term === ownTerm && !messageReject(message))
      conduct.onAppendAnswer(this.number, term, from, messageIndex(message));
    if (type === MessageType.appResp || type === MessageType.heartbeatResp)
      this.answeredNs = this.world.scheduler.nowNs;
    const voters = this.requireMember().configuration;
    if (voters === null) return;
    if (type === MessageType.readIndex)
      conduct.onReadAsked(this.number, ownTerm, from, message.context, voters);
    else if (type === MessageType.heartbeatResp && term === ownTerm)
      conduct.onHeartbeatAnswer(this.number, ownTerm, from, message.context, voters);
  }

  /** An append shows nothing to who lacks the entry before it. What it has behind the append may be left from another term. */
  private hearsAppend({ term, index, logTerm, entries, commit }: AppMessage): void {
    const own = this.requireMember().termAt(index);
    const shown = own === logTerm || own === inSnapshot ? index + entries.length : 0;
    this.world.invariants.conduct.onShown(this.number, term, shown);
    this.toldCommit = Math.max(this.toldCommit, Math.min(commit, shown));
  }

  private hearsVoteRequest({ type, from, term, logTerm, index }: VoteMessage): void {
    const member = this.requireMember();
    const { conduct } = this.world.invariants;
    const { lastIndex = 0 } = member.status() ?? {};
    const lastTerm = member.termAt(lastIndex);
    if (logTerm > lastTerm || (logTerm === lastTerm && index >= lastIndex))
      conduct.onUpToDate(this.number, from, term);
    // One about a term that has begun deposes nobody.
    if (type === MessageType.preVote)
      conduct.onPreVoteAsked(this.number, from, term, term > member.term ? this.unledNs() : Infinity);
  }

  /** On a real network a member refuses what can't be true. What its peers really say, and what is not out of date, must pass. */
  private passesDoor(message: Message): void {
    const member = this.requireMember();
    const { type, to, term } = message;
    // Who led before its restart may have lost what it had sent.
    const isLate =
      (term > 0 && term < member.term) || (type === MessageType.appResp && member.role !== 'leader');
    if (isLate || to !== this.number || this.disk.faultsHit > 0) return;
    const untruth = member.untruthOf(message);
    if (untruth !== null)
      this.world.invariants.answers.onRefusal(this.number, messageTypeName(type), untruth, false);
  }

  /** For how long it has not heard from its leader; Infinity if it follows none, or can't tell the time. */
  private unledNs(): number {
    const { role, leader } = this.requireMember();
    const isLed = role === 'follower' && leader !== 0 && this.clock.isTrue;
    return isLed ? this.world.scheduler.nowNs - this.heardNs : Infinity;
  }

  snapshot(message: Message, database: Uint8Array, cause: number): void {
    const arrived: ArrivedSnapshot = { message, database };
    this.passesDoor(message);
    this.hearing.heard(message.from);
    if (message.type === MessageType.snap)
      this.toldCommit = Math.max(this.toldCommit, message.snapshot.metadata.index);
    this.handle(Input.snapshot, cause, 0, arrived);
    this.world.onMoment('snapshotCame', this.number);
  }

  snapshotSent(to: number, incarnation: number, delivered: boolean): void {
    if (incarnation !== this.incarnation || this.member === null) return;
    if (this.defer(Ev.snapshotSent, to, incarnation, delivered)) return;
    this.observation.onSnapshotReported();
    this.handle(Input.snapshotSent, -1, to, delivered);
  }

  peerCall(id: RequestId, from: number, call: PeerCall, cause: number): void {
    const arrived: ArrivedCall = { from: nodeId(from), call };
    this.hearing.heard(from);
    this.lastPeerAnswer = null;
    this.handle(Input.peerCall, cause, id, arrived);
    if (call.kind !== 'member_promote' || !this.serves) return;
    const at = this.answering();
    if (at !== null) this.world.invariants.answers.onPromotion(at, call.ID, this.lastPeerAnswer);
  }

  peerAnswer({ from, token, answer, sendEvent }: PeerAnswerEnvelope, incarnation: number): void {
    if (incarnation !== this.incarnation || this.member === null) return;
    this.hearing.heard(from);
    this.handle(Input.peerAnswer, sendEvent, token, answer);
  }

  /** Something came on a client's watch stream. */
  frame({ stream, frame }: StreamEnvelope): void {
    if (this.member === null) {
      if (frame.kind !== 'closed')
        this.transport.watches.toClient(stream, { kind: 'closed', reason: 'connection refused' });
      return;
    }
    const asksProgress = frame.kind === 'request' && frame.request.kind === 'progress';
    const isServed = (asksProgress || frame.kind === 'closed') && this.answeredStreams.delete(stream);
    if (frame.kind === 'request' && frame.request.kind === 'create')
      this.world.invariants.upkeep.onWatchAsked(stream, frame.request.create);
    if (frame.kind === 'open') this.opens(stream, frame);
    else this.handle(Input.stream, -1, stream, frame);
    if (frame.kind === 'closed') this.world.invariants.conduct.onStreamClosed(stream);
    if (frame.kind === 'request' && (this.member?.state?.watches.unsyncedCount ?? 0) > 0)
      this.world.onMoment('watchFromPast', this.number);
    const at = asksProgress && isServed && this.serves ? this.answering() : null;
    if (at !== null) this.world.invariants.answers.onProgressAsked(at, this.answeredStreams.has(stream));
  }

  private opens(stream: number, frame: StreamFrame): void {
    const at = this.serves ? this.answering() : null;
    const due = at === null ? null : dueRefusal(at, likeWatch, false);
    this.handle(Input.stream, -1, stream, frame);
    if (due !== null && this.refusedStream !== stream)
      this.world.invariants.answers.onTaken(this.number, 'watch', due);
  }

  protected override onSynced(completion: SyncCompletion, cause: number): void {
    this.handle(Input.disk, cause, completion.token, completion.error);
  }

  request(envelope: RequestEnvelope, cause: number): void {
    const id = requestId(this.nextRequest++);
    const { scheduler, invariants } = this.world;
    this.openRequests.set(id, {
      envelope,
      cameNs: scheduler.nowNs,
      committedIndex: invariants.committedIndex,
    });
    const { request, token = emptyByteString } = envelope;
    const at = this.serves ? this.answering() : null;
    const due =
      at === null ? null : dueRefusal(at, request, token !== emptyByteString && token !== worldToken);
    this.handle(Input.request, cause, id, envelope);
    const isOpen = this.openRequests.has(id);
    // With a token it may wait for that.
    if (
      request.kind === 'put' &&
      isOpen &&
      token === emptyByteString &&
      at?.member.leader === 0 &&
      !at.state.auth.enabled
    )
      this.unproposed = id;
    if (due !== null && (isOpen || this.succeeded === id))
      invariants.answers.onTaken(this.number, request.kind, due);
    if (request.kind === 'move_leader' && isOpen && at?.state.auth.enabled === false) {
      const { ids } = at.state;
      invariants.conduct.onTransfer(
        this.number,
        ids.local(request.move_leader.targetID),
        at.member.transferee,
      );
    }
  }

  /** Returns the id of a watch stream from a process on this machine, which sends its frames to `frame`. */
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

  /** A program beside the member asks it something by the v2 API. False: the process does not serve now. */
  v2Request(call: number, request: V2Request, respond?: OpenV2Call['respond']): boolean {
    if (!this.serves) return false;
    const id = requestId(this.nextRequest++);
    this.openV2Calls.set(id, {
      call,
      respond,
      bytes: request.path.length + request.val.length,
      cameNs: this.world.scheduler.nowNs,
    });
    this.handle(Input.v2Request, this.world.trace.length - 1, id, request);
    return true;
  }

  /** A program beside the member waits there for changes of the v2 store. Null: the process does not serve now. */
  v2Watch(request: V2Request): ReadV2 | null {
    const state = this.serves ? this.member?.state : null;
    return state ? readV2(state.v2, request, this.clock.wallNs()) : null;
  }

  /**
   * One input: afterwards the trace learns what changed, and a member that can't go on is taken down. A failed assertion of the
   * core is the member's panic, which is a finding; any other exception is a bug of the simulator and ends the run.
   */
  private handle(input: number, cause: number, token: number, payload: unknown): void {
    this.cause = cause;
    this.input = input;
    try {
      giveInput(this.requireMember(), input, token, payload);
      this.world.invariants.onInput();
    } catch (error) {
      if (error instanceof FailpointCrash) {
        const row = this.world.shared.say('note', `n${this.number} ${error.message}`, cause);
        this.crash(this.disk.hasLied ? 'drop' : 'random', row);
        this.world.onMoment('failpoint', this.number);
        return;
      }
      if (!(error instanceof AssertionError)) throw error;
      this.observation.onPanic(error.message);
      this.end();
      return;
    }
    this.observation.compare();
    if (this.member?.role === 'leader') {
      this.hasLed = true;
      this.unproposed = null;
    }
    if (this.member?.stopped === true) this.observation.onStopped(this.member);
    if (this.member?.failed === true || this.member?.stopped === true) this.end();
  }

  // --- ports

  callPeer(to: NodeId, call: PeerCall, token: Token): void {
    const { number: from, incarnation } = this;
    if (call.kind === 'hash_kv') this.hashesAsked[to] = (this.hashesAsked[to] ?? 0) + 1;
    this.transport.peers.call(to, this.cause, { from, token, incarnation, call });
  }

  sendWatch(stream: number, response: WatchResponse): void {
    this.answeredStreams.add(stream);
    this.world.invariants.conduct.onWatchAnswer(this.number, stream, response);
    this.world.invariants.upkeep.onWatchAnswer(
      this.number,
      stream,
      response,
      this.config.watchResponseBytesMax,
    );
    if (response.fragment) this.world.onMoment('fragment', this.number);
    this.sendFrame(stream, { kind: 'response', response });
  }

  closeWatch(stream: number, reason: string): void {
    this.answeredStreams.delete(stream);
    this.refusedStream = stream;
    const at = this.answering();
    if (at !== null) this.world.invariants.answers.onStreamRefused(at, reason);
    this.sendFrame(stream, { kind: 'closed', reason });
  }

  answerPeer(id: RequestId, answer: PeerAnswer): void {
    if (answer.kind === 'lease_keep_alive' && answer.ttl > 0) this.renewed();
    this.lastPeerAnswer = answer;
    this.transport.peers.answer(id, this.cause, answer);
  }

  send(_to: NodeId, message: Message): void {
    this.recordPromise(message);
    if (message.type === MessageType.prop) this.unproposed = null;
    this.transport.sendMessage(this.number, this.cause, message);
  }

  sendSnapshot(_to: NodeId, message: Message, database: Uint8Array): void {
    if (message.type === MessageType.snap) this.observation.onSnapshotSent(message.snapshot.metadata);
    this.transport.sendSnapshot(this.number, this.cause, this.incarnation, message, database);
    this.world.onMoment('snapshotSent', this.number);
  }

  /** What others will count on once this message is out must survive a crash. */
  private recordPromise(message: Message): void {
    const { invariants } = this.world;
    if (message.type === MessageType.appResp && !messageReject(message)) {
      const index = messageIndex(message);
      this.observation.relies('acknowledge');
      invariants.onPromisedAppend(this.number, index, this.requireMember().termAt(index));
      if (index > this.requireMember().commitIndex)
        invariants.conduct.onAcknowledged(this.number, message.term, index);
    } else if (message.type === MessageType.voteResp && !messageReject(message)) {
      this.observation.relies('vote');
      invariants.onPromisedVote(this.number, message.term, message.to);
      invariants.conduct.onAgreed(this.number, message.to, message.term);
    } else if (message.type === MessageType.vote) {
      invariants.onPromisedVote(this.number, message.term, this.number);
    } else if (message.type === MessageType.heartbeat) {
      this.beatNs = this.world.scheduler.nowNs;
      invariants.conduct.onHeartbeat(this.number, message.term, message.context);
      invariants.conduct.onCommitTold(this.number, message.term, message.to, message.commit);
    } else if (message.type === MessageType.timeoutNow) {
      this.observation.onHandOver(message.to, message.term);
    } else if (message.type === MessageType.app) {
      invariants.conduct.onAppendSent(
        this.number,
        message.term,
        message.to,
        message.index + message.entries.length,
      );
      if (message.entries.length > 1) {
        const bytes = message.entries.reduce((sum, { data }) => sum + data.length, 0);
        invariants.upkeep.onAppendSent(this.number, bytes, this.config.messageBytesMax);
      }
    } else if (message.type === MessageType.preVoteResp && !messageReject(message)) {
      invariants.conduct.onPreVote(this.number, message.to, message.term);
      invariants.conduct.onAgreed(this.number, message.to, message.term);
    } else if (message.type === MessageType.readIndexResp) {
      const voters = this.requireMember().configuration;
      const { term, to, context } = message;
      if (voters !== null) invariants.conduct.onReadConfirmed(this.number, term, to, context, voters);
    }
  }

  respondV2(request: RequestId, answer: V2Answer): void {
    const open = this.openV2Calls.get(request);
    if (open === undefined) return;
    this.openV2Calls.delete(request);
    const at = this.answering();
    if (at !== null && answer.kind === 'refused')
      this.world.invariants.answers.onV2Refusal(at, open.bytes, answer.reason);
    if (open.respond === undefined) this.world.v2.answered(open.call, answer);
    else open.respond(answer);
  }

  private answering(cameNs = this.world.scheduler.nowNs): Answering | null {
    const member = this.requireMember();
    const { state } = member;
    if (state === null) return null;
    const { scheduler, roster, calmFromNs, machines } = this.world;
    const { isTrue } = this.clock;
    // A client may have added a member for which there is no machine.
    const isAllHere = state.membership.list().every(({ id }) => id <= machines);
    return {
      member,
      state,
      config: this.config,
      waitedNs: isTrue ? scheduler.nowNs - cameNs : Infinity,
      isRemoved: !roster.members.includes(this.number),
      hearing: isTrue ? this.hearing : null,
      calmNs: isTrue && isAllHere ? scheduler.nowNs - calmFromNs : 0,
    };
  }

  private renewed(): void {
    const { role, term, configuration } = this.requireMember();
    const { invariants, scheduler } = this.world;
    if (role !== 'leader' || !this.clock.isTrue) return;
    invariants.conduct.onRenewal(this.number, term, scheduler.nowNs);
    const isAtOnce = this.input === Input.request || this.input === Input.peerCall;
    if (isAtOnce && configuration !== null)
      invariants.conduct.onRenewedAtOnce(this.number, term, configuration);
  }

  private named(path: string): void {
    if (this.disk.faultsHit === 0)
      this.world.invariants.conduct.onNamed(this.number, path, this.disk.isUnsynced(path));
  }

  /** What the invariants must know of an answer. */
  private succeeds({ envelope, cameNs, committedIndex }: OpenRequest, response: ClientResponse): void {
    const { conduct } = this.world.invariants;
    const { appliedIndex, term } = this.requireMember();
    if (isLinearizable(envelope.request)) conduct.onRead(this.number, appliedIndex, committedIndex);
    if (response.kind === 'lease_keep_alive')
      conduct.onLeasePromised(term, response.lease_keep_alive, cameNs);
    if (response.kind !== 'lease_grant') return;
    conduct.onLeasePromised(term, response.lease_grant, cameNs);
    this.world.onMoment('lease', this.number);
  }

  respond(request: RequestId, response: ClientResponse): void {
    if (response.kind === 'lease_keep_alive' && response.lease_keep_alive.TTL > 0) this.renewed();
    const open = this.openRequests.get(request);
    if (open === undefined) return;
    const { envelope } = open;
    this.openRequests.delete(request);
    if (response.kind !== 'error') {
      this.succeeded = request;
      this.succeeds(open, response);
    }
    const at = this.answering(open.cameNs);
    if (at !== null) this.world.invariants.answers.onAnswer(at, envelope.request, response);
    if (envelope.respond !== undefined) return envelope.respond(response);
    if (envelope.client === adminEndpoint) {
      if (envelope.call === 0) return;
      const text = this.world.admin.answered(envelope.call, response);
      this.world.shared.say('note', `n${this.number} answers: ${text}`, this.cause);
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
    const { trace } = this.world;
    trace.add(Kind.log, this.number, this.cause, logLevelNames.indexOf(level), trace.string(text));
  }
}

/** A range that does not say otherwise, or a txn with one. */
function isLinearizable(request: ClientRequest): boolean {
  if (request.kind === 'txn') return [...request.txn.success, ...request.txn.failure].some(isLinearizable);
  return request.kind === 'range' && request.range.serializable !== true;
}

/** What a member can be given. Numbers, not closures: this is the hot path. */
const Input = {
  start: 0,
  timer: 1,
  message: 2,
  disk: 3,
  request: 4,
  snapshot: 5,
  snapshotSent: 6,
  peerCall: 7,
  peerAnswer: 8,
  stream: 9,
  terminate: 10,
  v2Request: 11,
} as const;

interface ArrivedCall {
  readonly from: NodeId;
  readonly call: PeerCall;
}

interface ArrivedSnapshot {
  readonly message: Message;
  readonly database: Uint8Array;
}

/** What the world itself signs its requests with, as a person who runs the cluster: it may do everything. */
export const worldToken = fromText('world.0');

class WorldTokens extends BookedTokens {
  override info(token: ByteString, revision: number, nowNs: number): AuthInfo | null {
    return token === worldToken ? { username: rootName, revision } : super.info(token, revision, nowNs);
  }
}

/** Gives a member one input; what `token` and `payload` are depends on its sort. */
function giveInput(member: Member, input: number, token: number, payload: unknown): void {
  if (input === Input.message) member.onMessage(payload as Message);
  else if (input === Input.timer) member.onTimer(token);
  else if (input === Input.disk) member.onDisk(token, payload as DiskErrorCode | null);
  else if (input === Input.request) {
    const { request, token: authToken } = payload as RequestEnvelope;
    member.onRequest(requestId(token), request, authToken);
  } else giveRare(member, input, token, payload);
}

function giveRare(member: Member, input: number, token: number, payload: unknown): void {
  if (input === Input.start) member.start();
  else if (input === Input.snapshot) {
    const { message, database } = payload as ArrivedSnapshot;
    member.onSnapshot(message, database);
  } else if (input === Input.snapshotSent) member.onSnapshotSent(nodeId(token), payload as boolean);
  else if (input === Input.peerCall) {
    const { from, call } = payload as ArrivedCall;
    member.onPeerCall(requestId(token), from, call);
  } else if (input === Input.peerAnswer) member.onPeerAnswer(token, payload as PeerAnswer | null);
  else if (input === Input.terminate) member.stop();
  else if (input === Input.v2Request) member.onV2Request(requestId(token), payload as V2Request);
  else giveFrame(member, token, payload as StreamFrame);
}

function giveFrame(member: Member, stream: number, frame: StreamFrame): void {
  if (frame.kind === 'open') member.onWatchOpen(stream, frame.window, frame.token);
  else if (frame.kind === 'request') member.onWatchRequest(stream, frame.request);
  else if (frame.kind === 'taken') member.onWatchTaken(stream, frame.count);
  else if (frame.kind === 'closed') member.onWatchClosed(stream);
}

const clusterId = 1n;

/** Ids of members without a machine are above. */
const machinesMax = 1_000_000;

/** Members that are added later are named by their addresses as the first ones are: http://n4:2380 is n4. */
function newMemberId(peerUrls: readonly string[]): bigint {
  const [url = ''] = peerUrls;
  const number = /^http:\/\/n(\d+):/.exec(url)?.[1];
  return number === undefined ? BigInt(machinesMax + crc32c(0, toBytes(fromText(url)))) : BigInt(number);
}

/** What each member of the world is started with; members are named n1, n2, ... */
export function memberConfigs(options: WorldOptions): MemberConfig[] {
  const { bugs, member, knobs = {}, imported = [] } = options;
  const machines = options.members + (options.spares ?? 0);
  const ids = Array.from({ length: machines }, (_, i) => nodeId(i + 1));
  const initialMembers = ids
    .slice(0, options.members)
    .map((id) => ({ id, name: `n${id}`, peerUrls: [`http://n${id}:2380`] }));
  const bindings = imported.map(({ node }, i): readonly [NodeId, bigint] => [nodeId(i + 1), node]);
  return ids.map((id) => ({
    ...memberDefaults,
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
    // One directory of a larger cluster goes on alone; all of them together go on as they are.
    forceNewCluster: imported.length === 1,
    bugs,
  }));
}

// --- what the invariants of durable logs hear of its disk

function isLog(path: string): boolean {
  return (
    path.startsWith(walDirectory) &&
    (path.length === walDirectory.length || path[walDirectory.length] === '/')
  );
}

function logWatch(world: World, member: number, done: SyncsDone, onRename: DiskWatch['onRename']): DiskWatch {
  const { logs } = world.invariants;
  return {
    watches: isLog,
    onRename,
    onWrite: () => logs.onWrite(member),
    onSyncStarted(sync) {
      logs.onSyncStarted(member, sync);
      world.onMoment('sync', member);
    },
    onSyncDone(path, sync, failed) {
      logs.onSyncDone(member, sync, path, failed);
      if (path === dbPath) done.backend++;
      else if (path.endsWith('.wal')) done.log++;
      else if (path.endsWith('.wal.tmp')) done.newLogFiles++;
    },
    onSyncLost: (sync) => logs.onSyncLost(member, sync),
  };
}
