/**
 * A simulated etcd client. It runs the client library from core/ on the simulated clock and network, driven
 * by a workload script. The nemesis or the user can also inject calls. All requests and responses are
 * recorded (see call_recorder.ts).
 *
 * Every input passes through the client's machine (client_machine.ts), which holds it back during a pause.
 * A restart creates a new library instance, and runs the script from its beginning.
 */
import * as z from 'zod';
import { checkInput, UsageError, wholeNumber } from '../../../base/input.ts';
import { connectionLost, errorFromMessage } from '../../../../core/api/errors.ts';
import type { LeaseKeepAliveResponse } from '../../../../core/api/lease.ts';
import { type ClientRequest, type ClientResponse, rpcs } from '../../../../core/api/rpcs.ts';
import type { WatchRequest } from '../../../../core/api/watch.ts';
import { assert } from '../../../../core/base/assert.ts';
import { type ByteString, fromText } from '../../../../core/base/bytes.ts';
import { type NodeId, nodeId, type RequestId } from '../../../../core/base/ids.ts';
import {
  type CallOptions,
  type ClientEffect,
  type EtcdClient,
  etcdClient,
  type KeeperId,
  type Outcome,
  type WatchUpdate,
  type WatchId,
} from '../../../../core/client/api.ts';
import type { Connection, ConnectionEvents } from '../../../../core/client/balancer.ts';
import type { ClientPorts, Route } from '../../../../core/client/calls.ts';
import type { CallId, WaitId } from '../../../../core/client/timers.ts';
import { Client, type ClientOptions } from '../../../../core/client/client.ts';
import { bytes, prefixRange } from '../../../../core/client/keys.ts';
import { withNamespace } from '../../../../core/client/recipes/namespace.ts';
import {
  keepAliveRetryMs,
  linuxTcpLimits,
  nsPerMs,
  nsPerSecond,
  watchWindow,
} from '../../../../core/limits.ts';
import type { Random, StreamId, Token } from '../../../../core/ports.ts';
import { revisionOf } from '../checkers/history/etcd_history.ts';
import type { ClientCall } from '../faults/client.ts';
import { RandomStream } from '../../../world/random.ts';
import {
  isSleep,
  isUntil,
  type Script,
  ScriptRunner,
  sleep,
  type ScriptWait,
  wakeDelayNs,
} from '../../../world/script.ts';
import {
  anyClientRequest,
  type AnyRequestOptions,
  anyV2Request,
  anyWatchRequest,
  usualKinds,
} from '../workload/any_request.ts';
import {
  type CallHistory,
  type RecordedWatch,
  type TextResult,
  toTextResult,
  textRequests,
} from './call_history.ts';
import { CallRecorder, type ScriptPhase } from './call_recorder.ts';
import { textClient } from '../workload/text_client.ts';
import type { CallResult, WorkloadClient } from '../workload/scenario.ts';
import type { StreamEnvelope, WatchTransport } from '../builtin/member/streams.ts';
import type { RequestEnvelope, ResponseEnvelope } from '../builtin/member/transport.ts';
import type { ClusterState } from '../state/cluster_state.ts';
import { copyLogFields } from '../../../run/machines/datagrams.ts';
import { ProcessEnded } from '../../../run/machines/process.ts';
import { ClientMachine } from './client_machine.ts';

/** A script that makes this many calls in a row without waiting is assumed to be in an endless loop. */
const immediateResultsMax = 100_000;

/**
 * The size limit of fuzzed (hostile) requests. It is large enough to exceed a member's limits, and small
 * enough to keep the checkers fast.
 */
const hostileSizeMax = 300;

/** The requests with which an administrator can stop a cluster or lock out all clients. */
const adminKinds: ReadonlySet<string> = new Set([
  'member_add',
  'member_remove',
  'member_update',
  'member_promote',
  'move_leader',
  'alarm',
  'auth_enable',
]);

/** The call number of a v2 request whose response is ignored. */
export const ignoredCall = 0;

/**
 * Carries a client's requests and streams. It passes what comes back to the actor's `response` and
 * `frame`, never from within one of these methods.
 */
export interface ClientTransport {
  connect(client: number, to: number, events: ConnectionEvents): Connection;
  /** The client stops waiting for the response at `deadlineNs`. */
  sendRequest(cause: number, to: number, envelope: RequestEnvelope, deadlineNs: number): void;
  readonly watches: Pick<WatchTransport, 'open' | 'openForLeases' | 'toMember' | 'clientDown'>;
  /** A token with root's permissions that needs no password. Upstream etcd has none. */
  readonly rootToken?: ByteString;
}

interface ClientProcess {
  readonly client: Client;
  readonly recorder: CallRecorder;
  readonly injectedCalls: InjectedCalls;
}

export class ClientActor implements ClientPorts {
  readonly clock: ClientPorts['clock'] = this;
  readonly random: Random;
  readonly tcpLimits = linuxTcpLimits;
  readonly machine: ClientMachine;
  readonly workloadClient: WorkloadClient;
  /** The client's number, from 1. */
  readonly number: number;
  readonly name: string;
  readonly endpoint: number;
  /** Whether the workload script has ended, or was killed with the client's process. */
  finished = false;
  /** Whether the workload script has done anything other than sleep, such as making a request. */
  hasRequested = false;
  /** Whether the workload phase is over, so that the script should finish. */
  over = false;
  /** Whether a script has read `over`, and so expects time to finish. */
  readsOver = false;

  private readonly clusterState: ClusterState;
  private readonly transport: ClientTransport;
  private readonly history: CallHistory;
  private readonly options: ClientOptions;
  private process: ClientProcess;
  /** Whether `vanish` has ended the process, and none has replaced it. */
  hasVanished = false;
  /** The script that a restarted process runs. It is null once the script's phase has ended. */
  private program: { readonly createScript: () => Script; readonly phase: ScriptPhase } | null = null;
  /** The lease that the process was last granted or has last renewed. */
  private lease: { readonly ttlMs: number; readonly untilNs: number } | null = null;
  /**
   * The first operation id of the client's current process, or Infinity while the process is dead. Responses
   * to operations with lower ids are dropped.
   */
  private firstOperation = 0;
  private runner: ScriptRunner | null = null;
  /**
   * Incremented each time the script yields. A scheduled wake-up carries this number, and is ignored if the
   * number has changed since.
   */
  private wait = 0;
  /** The id of the client library operation that the script is waiting for, or 0 if none. */
  private waiting: WaitId = 0;
  /** The script's last request to the client library, and when the script made it. */
  private lastWait: ScriptWait | null = null;
  private requestedNs = 0;
  /** The interval at which the client reads one frame from its watch streams. 0 means immediately. */
  takeEveryMs = 0;
  /** Incremented when `takeEveryMs` changes, to invalidate scheduled reads. */
  private pace = 0;
  /** The frames that have arrived on the client's watch streams but that it has not read yet. */
  private readonly unread: StreamEnvelope[] = [];
  /** Whether the client ignores all responses. */
  isDeaf = false;
  /** The responses to renewals that have arrived meanwhile. A stream loses none. */
  private readonly unreadRenewals: ResponseEnvelope[] = [];
  /** The newest stream of lease renewals. */
  private leaseStream: StreamId | null = null;
  /**
   * The calls and watch streams that carry fuzzed (hostile) requests. Their responses are read but not passed
   * to the workload script.
   */
  private readonly hostileCalls = new Set<WaitId>();
  private readonly hostileStreams = new Set<StreamId>();
  /**
   * The most recent lease ids that fuzzed requests tried to grant. Later fuzzed requests refer to these ids.
   */
  private leases: readonly bigint[] = [1n];
  /**
   * The current watch stream, and the watches that were requested on it and not rejected. `watches` is
   * cleared when the client learns that the stream has ended.
   */
  private stream = { id: -1, watches: new Set<WatchId>(), pendingCreates: [] as WatchId[] };
  /** The highest revision that the client has seen. */
  private revision = 1;
  /**
   * `renewals` holds the send time of each pending lease renewal. `guaranteedUntilNs` holds the time until
   * which the renewal responses guarantee that each lease exists.
   */
  private readonly renewals = new Map<RequestId, number>();
  private readonly guaranteedUntilNs = new Map<bigint, number>();
  /**
   * For each lease with no renewal pending: when the last response arrived, and when the next renewal is due.
   */
  private readonly nextRenewals = new Map<bigint, { readonly respondedNs: number; readonly dueNs: number }>();
  /**
   * Whether the script is waiting for `get`, `put`, `delete` or `compareAndSwap`, whose etcd response must be
   * converted to a plain value.
   */
  private waitsForText = false;

  constructor(
    clusterState: ClusterState,
    transport: ClientTransport,
    number: number,
    members: readonly NodeId[],
    history: CallHistory,
  ) {
    this.clusterState = clusterState;
    this.transport = transport;
    this.number = number;
    this.endpoint = clusterState.world.endpointOfClient(number);
    this.name = clusterState.world.nameOf(this.endpoint);
    this.machine = new ClientMachine(clusterState.world, this.endpoint, {
      onBoot: () => {
        this.replaceProcess();
        if (this.program !== null) this.start(this.program.createScript(), this.program.phase);
      },
      onEnd: (lostPower) => this.onEnd(lostPower),
    });
    this.history = history;
    const random = clusterState.world.random.fork(`client/${number}`);
    this.random = random.fork('retry');
    this.options = {
      ...clusterState.options.client,
      endpoints: members,
      start: number - 1,
      timeoutMs: clusterState.knob('clientTimeoutMs'),
      watchWindow: clusterState.knob('clientWatchWindow'),
    };
    this.process = this.newProcess(number);
    this.workloadClient = this.scriptClient(
      number,
      random,
      etcdClient(random.fork('etcd'), clusterState.options.bugs),
    );
  }

  /**
   * Creates a fresh client library instance with its recorder. `process` is its logical process number in the
   * history.
   */
  private newProcess(process: number): ClientProcess {
    const recorder = new CallRecorder(this.clusterState, this.history, this.machine, process, () =>
      Math.max(client.balancer.connectedSinceNs, this.machine.resumedNs),
    );
    const client: Client = new Client(this, this.options, recorder);
    return { client, recorder, injectedCalls: new InjectedCalls(client, recorder) };
  }

  /** Whether the process has ended and has not been restarted. */
  get isGone(): boolean {
    return !this.machine.isUp;
  }

  /** Whether a call is pending. */
  get busy(): boolean {
    return !this.isGone && this.process.recorder.openCalls > 0;
  }

  /** The TTL of the newest lease that the process holds, or Infinity if it has none. */
  get heldTtlMs(): number {
    return this.lease !== null && this.nowNs() < this.lease.untilNs ? this.lease.ttlMs : Infinity;
  }

  /** Whether the process reads each watch response as soon as it arrives. */
  get readsAtOnce(): boolean {
    return this.takeEveryMs === 0 && !this.isDeaf && !this.machine.paused;
  }

  get openWatches(): readonly RecordedWatch[] {
    return this.isGone ? [] : [...this.process.recorder.openWatches];
  }

  get lastStream(): StreamId {
    return this.stream.id;
  }

  /**
   * An open watch that the client library has not yet requested on its current watch stream, although it has
   * a connection.
   */
  get unresumedWatch(): RecordedWatch | undefined {
    const { client, recorder } = this.process;
    if (!this.machine.isPunctual || client.balancer.connectedSinceNs === Infinity) return undefined;
    return recorder.findWatchExcept(this.stream.watches);
  }

  // --- Running the workload script

  /** Runs a new script now, and after each restart until `stop`. */
  install(createScript: () => Script, phase: ScriptPhase): void {
    this.program = { createScript, phase };
    if (!this.isGone) this.start(createScript(), phase);
  }

  /** Runs a script in the current process. */
  start(script: Script, phase: ScriptPhase = 'workload'): void {
    this.process.recorder.phase = phase;
    this.process.recorder.isGenerating = false;
    this.finished = false;
    this.waiting = 0;
    const runner = new ScriptRunner(script);
    this.runner = runner;
    this.runScript(() => runner.resume(this.nowNs(), undefined));
  }

  /**
   * Stops the workload script and all lease keep-alive loops. Pending calls still get their responses, and
   * open watches keep receiving events.
   */
  stop(): void {
    this.program = null;
    this.runner = null;
    this.waiting = 0;
    this.process.injectedCalls.stop();
    this.machine.deliver(() => this.process.client.stopKeepers());
  }

  private wake(wait: number): void {
    const { runner } = this;
    if (runner !== null && wait === this.wait) this.runScript(() => runner.wake(this.nowNs()));
  }

  /** Runs the script from `step` on, until it has to wait or a fault ends the process at a boundary. */
  private runScript(step: () => ScriptWait | null): void {
    try {
      this.perform(step());
    } catch (error) {
      if (!(error instanceof ProcessEnded)) throw error;
    }
  }

  private perform(first: ScriptWait | null): void {
    let wait = first;
    // The script may have caught ProcessEnded.
    for (let steps = 0; wait !== null && !this.isGone; steps++) {
      assert(
        steps < immediateResultsMax,
        'a script made too many calls without waiting: is it in an endless loop?',
      );
      this.wait++;
      this.hasRequested ||= !isSleep(wait);
      if (isSleep(wait) || isUntil(wait)) {
        const { wait: number } = this;
        this.machine.setTimer(wakeDelayNs(wait), () => this.wake(number));
        return;
      }
      if (wait.kind === 'request') checkRequest(wait['request']);
      if (wait.kind === 'setEndpoints') checkEndpoints(wait['endpoints'], this.clusterState.machines);
      const { endpoint } = Object(wait['options']) as { readonly endpoint?: unknown };
      if (endpoint !== undefined)
        checkInput(wholeNumber(1, this.clusterState.machines), endpoint, 'the option `endpoint`');
      this.waitsForText = wait.kind === 'call';
      this.lastWait = wait;
      this.requestedNs = this.nowNs();
      const begun = this.process.client.begin(
        wait.kind === 'call' ? this.textRequest(wait['call'], wait['options']) : (wait as ClientEffect),
      );
      if (!begun.done) {
        this.waiting = begun.wait;
        return;
      }
      wait = (this.runner as ScriptRunner).resume(this.nowNs(), this.deliverResult(begun.result));
    }
    this.finished = true;
  }

  private deliverResult(result: unknown): unknown {
    const lastWait = this.lastWait as ClientEffect;
    if (lastWait.kind === 'watchNext')
      this.process.recorder.onWatchRead(lastWait.watch, result as WatchUpdate | null);
    return result;
  }

  /** Whether the script has waited longer than the timeout that it specified. */
  get isOverdue(): boolean {
    if (this.runner === null || this.waiting === 0 || !this.machine.isPunctual) return false;
    const { timeoutNs = Infinity } = this.lastWait as { readonly timeoutNs?: number };
    return this.nowNs() > this.requestedNs + Math.max(0, timeoutNs);
  }

  private textRequest(call: unknown, options: unknown): ClientEffect {
    this.process.recorder.isText = true;
    return { kind: 'request', request: call as ClientRequest, options: options as CallOptions };
  }

  resume(wait: WaitId, result: unknown): void {
    const { runner } = this;
    if (runner === null || wait !== this.waiting) {
      if (this.hostileCalls.delete(wait)) this.countHostile(result as Outcome);
      else this.process.injectedCalls.onOutcome(wait, result as Outcome);
      return;
    }
    this.waiting = 0;
    const given = this.waitsForText ? resultOf(result as Outcome) : this.deliverResult(result);
    this.runScript(() => runner.resume(this.nowNs(), given));
  }

  // --- Calls that the nemesis or the user injects

  /** Whether the call can be injected now. */
  permits(call: ClientCall): boolean {
    return !this.isGone && this.process.injectedCalls.permits(call);
  }

  /** Makes an injected call, concurrently with the script. `cause` is the fault's trace event. */
  injectCall(call: ClientCall, cause: number): void {
    this.machine.deliver(() => this.process.injectedCalls.injectCall(call, cause));
  }

  // --- Faults that make the client misbehave

  setDeaf(deaf: boolean): void {
    this.isDeaf = deaf;
    for (const envelope of this.unreadRenewals.splice(0)) this.response(envelope);
    if (this.takeEveryMs === 0) this.takeAll();
  }

  /** Kills the client's process. Members notice only by timeout, as after a power loss. */
  vanish(): void {
    this.hasVanished = true;
    this.machine.end(true);
  }

  private onEnd(lostPower: boolean): void {
    this.firstOperation = Infinity;
    this.runner = null;
    this.lease = null;
    this.finished = true;
    this.unread.length = 0;
    this.hostileCalls.clear();
    this.transport.watches.clientDown(this.endpoint, lostPower);
  }

  /** Resets the client's connections. It then ignores the responses and events that are on their way. */
  disconnect(): void {
    this.machine.deliver(() => this.resetConnections());
  }

  private resetConnections(): void {
    const { client, recorder } = this.process;
    // A token names an index of the old log, and a member would hold each request until it got that far.
    client.forgetToken();
    this.closeStream(this.stream.id);
    client.onStreamClosed(this.stream.id);
    for (const attempt of recorder.attemptsInFlight) {
      recorder.onResponse(attempt, connectionLost);
      client.onResponse(attempt, connectionLost);
    }
  }

  /** Ends the backoff for a member (default: all), so that no deadline has to allow for its two minutes. */
  reconnect(member?: number): void {
    const only = member === undefined ? undefined : nodeId(member);
    this.machine.deliver(() => this.process.client.balancer.reconnect(only));
  }

  /** Replaces the client's endpoints (default: all machines), whatever its script has chosen. */
  setEndpoints(members: readonly number[] = this.options.endpoints): void {
    const endpoints = members.map(nodeId);
    this.machine.deliver(() => this.process.client.begin({ kind: 'setEndpoints', endpoints }));
  }

  comeBack(): void {
    this.machine.startProcess();
    this.replaceProcess();
  }

  private replaceProcess(): void {
    this.hasVanished = false;
    this.firstOperation = this.history.nextId();
    this.process = this.newProcess(this.history.newProcess());
  }

  sendHostile(first: number, count: number, asAdmin: boolean, cause: number): void {
    for (let number = first; number < first + count; number++)
      this.machine.deliver(() => this.sendOneHostile(number, asAdmin, cause));
  }

  /**
   * Sends one fuzzed request, generated from the seed `number`. One in ten opens a watch stream, one in ten
   * is a v2 request, and the rest go through the client library.
   */
  private sendOneHostile(number: number, asAdmin: boolean, cause: number): void {
    const { revision, clusterState } = this;
    const random = new RandomStream(`hostile/${number}`);
    const member = random.between(1, clusterState.options.members);
    const options: AnyRequestOptions = {
      hostilePercent: 70,
      sizeMax: hostileSizeMax,
      revision,
      compacted: Math.max(0, revision - 20),
      members: Array.from({ length: clusterState.options.members }, (_, i) => BigInt(i + 1)),
      leases: this.leases,
      kinds: usualKinds.filter((kind) => asAdmin || !adminKinds.has(kind)),
    };
    const way = random.below(10);
    if (way === 0) {
      const stream = this.openStream(
        { to: nodeId(member), token: undefined, isDirect: true, requiresLeader: false },
        watchWindow,
      );
      this.hostileStreams.add(stream);
      for (let i = random.between(1, 4); i > 0; i--)
        this.sendStream(stream, anyWatchRequest(random, options));
    } else if (way === 1) clusterState.v2.sender(member, ignoredCall, anyV2Request(random, options));
    else {
      this.process.recorder.injected = { cause };
      const request = this.withNewLease(anyClientRequest(random, options), BigInt(number));
      const begun = this.process.client.begin({ kind: 'request', request, options: {} });
      if (!begun.done) this.hostileCalls.add(begun.wait);
    }
  }

  private countHostile({ status }: Outcome): void {
    const { facts } = this.clusterState;
    if (status === 'ok') facts.hostileDone++;
    else if (status === 'fail') facts.hostileRefused++;
  }

  /** Gives a lease grant a fresh id, because the store checker assumes that lease ids are never reused. */
  private withNewLease(request: ClientRequest, id: bigint): ClientRequest {
    if (request.kind !== 'lease_grant') return request;
    const ID = request.lease_grant.TTL % 2 === 0 ? id : -id;
    this.leases = [...this.leases.slice(-3), ID];
    return { kind: 'lease_grant', lease_grant: { ...request.lease_grant, ID } };
  }

  // --- The client library's clock and network, and the events that reach the client

  nowNs(): number {
    return this.machine.clock.nowNs();
  }

  armTimer(token: Token, delayNs: number): void {
    this.machine.setTimer(delayNs, () => this.timer(token));
  }

  connect(to: NodeId, events: ConnectionEvents): Connection {
    const { machine } = this;
    const { incarnation } = machine;
    const ifAlive = (event: keyof ConnectionEvents) => () => {
      if (incarnation === machine.incarnation) machine.deliver(() => events[event]());
    };
    return this.transport.connect(this.endpoint, to, {
      onAlive: ifAlive('onAlive'),
      onClosed: ifAlive('onClosed'),
    });
  }

  send(route: Route, attempt: RequestId, request: ClientRequest, call: CallId): void {
    // The library finishes its turn even if the process has ended at a boundary.
    if (this.isGone) return;
    const { to, token, isDirect, requiresLeader, stream } = route;
    const { operation, invokeEvent, deadlineNs } = this.process.recorder.invocationOf(call);
    const { endpoint: client } = this;
    this.process.recorder.onSent(call, attempt, route);
    if (request.kind === 'lease_keep_alive') {
      this.renewals.set(attempt, this.nowNs());
      this.nextRenewals.delete(request.lease_keep_alive.ID);
    }
    const signed = token ?? this.ownToken;
    const envelope = {
      client,
      call: attempt,
      operation,
      request,
      token: signed,
      isDirect,
      requiresLeader,
      stream,
    };
    this.transport.sendRequest(invokeEvent, to, envelope, deadlineNs);
  }

  /**
   * The auth token to send if the client library has none. With an imported data directory the passwords are
   * unknown, so clients use the transport's root token.
   */
  private get ownToken(): ByteString | undefined {
    return this.clusterState.options.imported === undefined ? undefined : this.transport.rootToken;
  }

  openStream(route: Route, window: number): StreamId {
    if (!route.isDirect) this.process.recorder.watchServer = route.to;
    return this.transport.watches.open(
      this.endpoint,
      { ...route, token: route.token ?? this.ownToken },
      window,
    );
  }

  openLeaseStream(route: Route): StreamId {
    const token = route.token ?? this.ownToken;
    return (this.leaseStream = this.transport.watches.openForLeases(this.endpoint, { ...route, token }));
  }

  sendStream(stream: StreamId, request: WatchRequest): void {
    if (request.kind === 'create' && !this.hostileStreams.has(stream)) {
      if (this.stream.id !== stream) this.stream = { id: stream, watches: new Set(), pendingCreates: [] };
      const { watch_id: id = 0 } = request.create;
      this.stream.watches.add(id);
      this.stream.pendingCreates.push(id);
      this.process.recorder.onWatchRequested(id);
    }
    this.transport.watches.toMember(stream, { kind: 'request', request });
  }

  takeStream(stream: StreamId, count: number): void {
    this.transport.watches.toMember(stream, { kind: 'taken', count });
  }

  closeStream(stream: StreamId): void {
    this.ended(stream);
    this.transport.watches.toMember(stream, { kind: 'closed', reason: 'the client closed it' });
  }

  private ended(stream: StreamId): void {
    if (this.stream.id === stream) this.stream.watches.clear();
  }

  private timer(token: Token): void {
    const { client, recorder } = this.process;
    client.onTimer(token);
    recorder.onTimer((keeper) => client.keeperState(keeper));
  }

  /**
   * Handles a frame that arrived on a stream. A client that reads its watches slowly or not at all queues
   * their frames.
   */
  frame(envelope: StreamEnvelope): void {
    this.machine.deliver(() => {
      if (envelope.stream === this.leaseStream || this.readsAtOnce) this.take(envelope);
      else this.unread.push(envelope);
    });
  }

  /**
   * Makes the client read one stream frame every `ms`. 0 means immediately, starting with the queued frames.
   */
  takeEvery(ms: number): void {
    this.takeEveryMs = ms;
    this.pace++;
    if (ms > 0) this.scheduleTake();
    else this.takeAll();
  }

  private takeAll(): void {
    if (this.isDeaf) return;
    for (const envelope of this.unread.splice(0)) this.machine.deliver(() => this.take(envelope));
  }

  /** Reads one queued frame, unless the interval has changed since this read was scheduled. */
  private takeOne(pace: number): void {
    if (pace !== this.pace) return;
    const envelope = this.isDeaf || this.machine.paused ? undefined : this.unread.shift();
    if (envelope !== undefined) this.take(envelope);
    this.scheduleTake();
  }

  private scheduleTake(): void {
    const { pace } = this;
    this.clusterState.world.after(this.takeEveryMs * nsPerMs, () => this.takeOne(pace));
  }

  private take({ stream, frame }: StreamEnvelope): void {
    if (frame.kind === 'closed') this.ended(stream);
    if (frame.kind === 'response' && frame.response.created && stream === this.stream.id) {
      // Create responses arrive in request order, and a rejection does not name its watch.
      const watch = this.stream.pendingCreates.shift();
      if (frame.response.canceled && watch !== undefined) this.stream.watches.delete(watch);
    }
    if (this.hostileStreams.has(stream)) this.takeStream(stream, 1);
    else if (frame.kind === 'response') this.process.client.onStreamResponse(stream, frame.response);
    else if (frame.kind === 'closed')
      this.process.client.onStreamClosed(stream, errorFromMessage(frame.reason) ?? connectionLost);
  }

  response(envelope: ResponseEnvelope): void {
    this.machine.deliver(() => this.handleResponse(envelope));
  }

  private handleResponse(envelope: ResponseEnvelope): void {
    const { call, operation, response } = envelope;
    if (response !== null && response.kind !== 'error' && operation >= this.firstOperation) {
      const hasFailed = response.kind === 'txn' && !response.txn.succeeded;
      this.machine.passBoundary('receive', hasFailed ? 'txn failed' : response.kind);
    }
    if (this.isDeaf && this.renewals.has(call)) this.unreadRenewals.push(envelope);
    if (this.isDeaf || operation < this.firstOperation) return;
    if (response !== null && response.kind !== 'error')
      this.revision = Math.max(this.revision, revisionOf(response) ?? 0);
    if (response !== null) this.noteLease(response);
    this.process.recorder.onResponse(call, response);
    if (response === null) this.process.client.onRefused(call);
    else this.process.client.onResponse(call, response);
    if (response?.kind === 'lease_keep_alive') this.renewed(call, response.lease_keep_alive);
  }

  private noteLease(response: ClientResponse): void {
    if (response.kind !== 'lease_grant' && response.kind !== 'lease_keep_alive') return;
    const { TTL } = response.kind === 'lease_grant' ? response.lease_grant : response.lease_keep_alive;
    if (TTL > 0) this.lease = { ttlMs: TTL * 1000, untilNs: this.nowNs() + TTL * nsPerSecond };
  }

  /**
   * Handles a lease renewal's response. Checks that the client library does not consider the lease alive for
   * longer than the renewals guarantee: the returned TTL, counted from when the renewal was sent.
   */
  private renewed(attempt: RequestId, { ID, TTL }: LeaseKeepAliveResponse): void {
    const requestedNs = this.renewals.get(attempt) ?? -Infinity;
    this.renewals.delete(attempt);
    const guaranteedUntilNs = Math.max(
      this.guaranteedUntilNs.get(ID) ?? -Infinity,
      requestedNs + TTL * nsPerSecond,
    );
    this.guaranteedUntilNs.set(ID, guaranteedUntilNs);
    const { client, recorder } = this.process;
    recorder.onResponseHandled((keeper) => client.keeperState(keeper));
    const untilNs = client.keptUntilNs(ID);
    this.clusterState.invariants.clients.onClaim(this.endpoint, ID, untilNs, guaranteedUntilNs);
    // If the lease's deadline now derives from this response, the keep-alive loop accepted it, so the next
    // renewal is due at the first tick after a third of the TTL. A response to an abandoned attempt does not
    // count.
    const dueNs = this.nowNs() + (TTL * nsPerSecond) / 3 + keepAliveRetryMs * nsPerMs;
    if (TTL > 0 && untilNs === requestedNs + TTL * nsPerSecond && !recorder.isRenewing(ID))
      this.nextRenewals.set(ID, { respondedNs: this.nowNs(), dueNs });
  }

  /**
   * Returns the leases that the client is keeping alive but has failed to renew: more than a third of the TTL
   * has passed since the last renewal response. Only responses that arrived at or after `fromNs` count.
   */
  unrenewed(fromNs: number): bigint[] {
    const late: bigint[] = [];
    for (const [lease, { respondedNs, dueNs }] of this.nextRenewals) {
      if (this.nowNs() <= dueNs) continue;
      if (this.isGone || this.process.client.keptUntilNs(lease) < this.nowNs())
        this.nextRenewals.delete(lease);
      else if (respondedNs >= fromNs && this.machine.isPunctual) late.push(lease);
    }
    return late;
  }

  // --- The client API that workload scripts call

  private scriptClient(number: number, random: RandomStream, etcd: EtcdClient): WorkloadClient {
    const isOver = (): boolean => {
      this.readsOver = true;
      return this.over;
    };
    return {
      number,
      members: this.clusterState.options.members,
      roundMs: this.clusterState.timing.roundMs,
      random,
      etcd: textClient(etcd),
      get over(): boolean {
        return isOver();
      },
      isWindingDown: () => this.over,
      v2: (member, request) => this.clusterState.v2.call(number, member, request),
      v2Watch: (member, request) => this.clusterState.v2Watches.begin(number, member, request),
      log: (topic, fields) => {
        const line = this.clusterState.world.addClientLog(number, topic, copyLogFields(fields));
        this.machine.passBoundary('log', line);
        if (this.isGone) throw new ProcessEnded();
      },
      markAsGenerating: () => {
        this.process.recorder.isGenerating = true;
      },
      sleep,
      get: (key) => textCall<string | null>(textRequests.get(key)),
      put: (key, value) => textCall<null>(textRequests.put(key, value)),
      delete: (key) => textCall<boolean>(textRequests.delete(key)),
      compareAndSwap: (key, expected, value) =>
        textCall<boolean>(textRequests.compareAndSwap(key, expected, value)),
    };
  }
}

const noOptions: CallOptions = {};

/** Makes one of the `textRequests`, and converts its response to a plain value. */
export function* textCall<Value>(request: ClientRequest, options = noOptions): Script<CallResult<Value>> {
  return (yield { kind: 'call', call: request, options }) as CallResult<Value>;
}

function resultOf(outcome: Outcome): CallResult<TextResult['value']> {
  if (outcome.status !== 'ok') return { status: outcome.status, message: outcome.message };
  const { value, revision } = toTextResult(outcome.response);
  return { status: 'ok', value, revision };
}

type Request = Exclude<ClientCall, { readonly kind: 'watch' | 'stopKeeping' }>;

/** Makes the calls that are injected into one client. No script waits for their responses. */
class InjectedCalls {
  private readonly client: Client;
  private readonly recorder: CallRecorder;
  /** By pending grant call: the lease to keep alive once the grant succeeds. */
  private readonly toKeep = new Map<WaitId, number>();
  private readonly kept = new Map<number, KeeperId>();

  constructor(client: Client, recorder: CallRecorder) {
    this.client = client;
    this.recorder = recorder;
  }

  /** Whether the call can be made now. */
  permits(call: ClientCall): boolean {
    return call.kind !== 'stopKeeping' || this.kept.has(call.lease);
  }

  /**
   * Makes a call on behalf of the nemesis or the user. `cause` is the trace event that requested the call.
   */
  injectCall(call: ClientCall, cause: number): void {
    if (call.kind === 'stopKeeping') {
      this.stopKeeping(call.lease);
      return;
    }
    this.recorder.injected = { cause };
    if (call.kind === 'watch') this.watch(call);
    else {
      this.recorder.isText = isText(call);
      const request = requestOf(call);
      const begun = this.client.begin({ kind: 'request', request, options: optionsOf(call) });
      if (call.kind === 'grant' && call.keep && !begun.done) this.toKeep.set(begun.wait, call.lease);
    }
  }

  private watch({ key, prefix, startRevision }: Extract<ClientCall, { readonly kind: 'watch' }>): void {
    const range = prefix === true ? prefixRange(fromText(key)) : { key: fromText(key) };
    const from = startRevision === undefined ? {} : { start_revision: startRevision };
    this.client.begin({ kind: 'watch', options: { ...range, ...from } });
  }

  private stopKeeping(lease: number): void {
    const keeper = this.kept.get(lease);
    this.kept.delete(lease);
    if (keeper !== undefined) this.client.begin({ kind: 'keeperStop', keeper });
  }

  /**
   * Handles the outcome of an injected call. If it was a successful grant with `keep`, starts the lease's
   * keep-alive loop.
   */
  onOutcome(wait: WaitId, outcome: Outcome): void {
    const lease = this.toKeep.get(wait);
    this.toKeep.delete(wait);
    if (lease === undefined || outcome.status !== 'ok' || outcome.response.kind !== 'lease_grant') return;
    const { ID, TTL } = outcome.response.lease_grant;
    const begun = this.client.begin({ kind: 'keep', lease: ID, ttlSeconds: TTL });
    if (begun.done) this.kept.set(lease, begun.result as KeeperId);
  }

  /**
   * Forgets which leases are being kept alive. Grants that are still pending will not start a keep-alive
   * loop.
   */
  stop(): void {
    this.toKeep.clear();
    this.kept.clear();
  }
}

/**
 * Whether the call is a linearizable get of the current value, a delete or a put without a lease. These are
 * recorded like the workload's own `get`, `delete` and `put`, so that they are checked and displayed in the
 * same way.
 */
function isText(call: Request): boolean {
  if (call.kind === 'get') return call.serializable !== true && call.revision === undefined;
  return call.kind === 'delete' || (call.kind === 'put' && call.lease === undefined);
}

function requestOf(call: Request): ClientRequest {
  switch (call.kind) {
    case 'put': {
      const lease = call.lease === undefined ? {} : { lease: BigInt(call.lease) };
      return { kind: 'put', put: { key: fromText(call.key), value: fromText(call.value), ...lease } };
    }
    case 'get': {
      const past = call.revision === undefined ? {} : { revision: call.revision };
      return { kind: 'range', range: { key: fromText(call.key), ...serializable(call), ...past } };
    }
    case 'compact':
      return { kind: 'compact', compact: { revision: call.revision } };
    case 'defragment':
      return { kind: 'defragment', defragment: {} };
    case 'range':
      return { kind: 'range', range: { ...prefixRange(fromText(call.prefix)), ...serializable(call) } };
    case 'delete':
      return { kind: 'delete_range', delete_range: { key: fromText(call.key) } };
    case 'grant':
      return { kind: 'lease_grant', lease_grant: { TTL: call.ttlSeconds, ID: BigInt(call.lease) } };
    case 'revoke':
      return { kind: 'lease_revoke', lease_revoke: { ID: BigInt(call.lease) } };
  }
}

function serializable(call: { readonly serializable?: boolean }): { readonly serializable?: true } {
  return call.serializable === true ? { serializable: true } : {};
}

function optionsOf({ via }: Request): CallOptions {
  return via === undefined ? {} : { endpoint: nodeId(via) };
}

type KeyCalls = Pick<WorkloadClient, 'etcd' | 'get' | 'put' | 'delete' | 'compareAndSwap'>;

/**
 * Returns a view of the client that prefixes all keys. The script does not see the prefix, but the history
 * and the trace do.
 */
export function withPrefix(client: WorkloadClient, prefix: string): WorkloadClient {
  const calls: KeyCalls = {
    etcd: withNamespace(client.etcd, bytes(prefix)),
    get: (key) => client.get(prefix + key),
    put: (key, value) => client.put(prefix + key, value),
    delete: (key) => client.delete(prefix + key),
    compareAndSwap: (key, expected, value) => client.compareAndSwap(prefix + key, expected, value),
  };
  // Inherit the other properties instead of copying them, because they can change.
  return Object.assign(Object.create(client) as WorkloadClient, calls);
}

/** Throws UsageError unless a script has passed a request to `client.etcd.call`. */
function checkRequest(given: unknown): void {
  const request = Object(given) as Readonly<Record<string, unknown>>;
  const kind = String(request['kind']);
  if (Object.hasOwn(rpcs, kind) && typeof request[kind] === 'object') return;
  throw new UsageError(
    `client.etcd.call(): expected a kind and a field of that name, as in { kind: 'member_list', member_list: {} }, but got the kind ${kind}. The kinds are ${Object.keys(rpcs).join(', ')}.`,
  );
}

function checkEndpoints(given: unknown, machines: number): void {
  checkInput(z.array(wholeNumber(1, machines)).min(1), given, 'client.etcd.setEndpoints()');
}
