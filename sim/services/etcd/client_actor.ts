/**
 * A client of a run: the core's client on the world's clock and network, the script that drives it, and what people ask of it by hand beside the
 * script. All that it asks and hears is written down (`call_history.ts`).
 */
import type { LeaseKeepAliveResponse } from '../../../core/api/lease.ts';
import type { ClientRequest } from '../../../core/api/rpcs.ts';
import type { WatchRequest } from '../../../core/api/watch.ts';
import { assert } from '../../../core/base/assert.ts';
import { type ByteString, fromText } from '../../../core/base/bytes.ts';
import { type NodeId, nodeId, type RequestId } from '../../../core/base/ids.ts';
import {
  type CallOptions,
  type Effect,
  type EtcdClient,
  etcdClient,
  type KeeperId,
  type Outcome,
  type WatchAnswer,
  type WatchId,
} from '../../../core/client/api.ts';
import type { CallId, ClientPorts, WaitId } from '../../../core/client/calls.ts';
import { Client, type ClientOptions } from '../../../core/client/client.ts';
import { bytes, prefixRange } from '../../../core/client/keys.ts';
import { withNamespace } from '../../../core/client/recipes/namespace.ts';
import { nsPerMs, nsPerSecond, watchWindow } from '../../../core/limits.ts';
import type { Random, StreamId, Token } from '../../../core/ports.ts';
import { revisionOf } from './checkers/history/etcd_history.ts';
import type { ClientCall } from './faults/client.ts';
import { RandomStream } from '../../world/random.ts';
import {
  isSleep,
  isUntil,
  type Script,
  ScriptRunner,
  sleep,
  type Wait,
  wakeDelayNs,
} from '../../world/script.ts';
import {
  anyClientRequest,
  type AnyRequestOptions,
  anyV2Request,
  anyWatchRequest,
  usualKinds,
} from './any_request.ts';
import {
  type CallHistory,
  CallRecorder,
  type RecordedWatch,
  type TextAnswer,
  textAnswer,
  textRequests,
} from './call_history.ts';
import { worldToken } from './process.ts';
import type { CallResult, WorkloadClient } from './scenario.ts';
import type { StreamEnvelope } from './streams.ts';
import type { ResponseEnvelope, Transport } from './transport.ts';
import { Ev, type World } from './world.ts';

/** A script that asks so often for what is there at once does nothing else. */
const immediateAnswersMax = 100_000;

/** Long enough for every bound of a member, short enough for a checker. */
const hostileSizeMax = 300;

/** By these an administrator may stop a cluster, or shut everybody out. */
const adminKinds: ReadonlySet<string> = new Set([
  'member_add',
  'member_remove',
  'member_update',
  'member_promote',
  'move_leader',
  'alarm',
  'auth_enable',
]);

/** Who waits for no answer of the v2 API. */
const nobody = 0;

interface ClientProcess {
  readonly client: Client;
  readonly recorder: CallRecorder;
  readonly byHand: CallsByHand;
}

export class ClientActor implements ClientPorts {
  readonly clock: ClientPorts['clock'] = this;
  readonly random: Random;
  readonly workloadClient: WorkloadClient;
  /** From 1. */
  readonly number: number;
  readonly endpoint: number;
  /** The script has come to its end. */
  finished = false;
  /** The script has waited for something other than time. */
  hasAsked = false;
  /** The load has ended: the script is to come to its own end. */
  over = false;

  private readonly world: World;
  private readonly transport: Transport;
  private readonly history: CallHistory;
  private readonly options: ClientOptions;
  private process: ClientProcess;
  /** Counts its processes: a timer of an earlier one is void. */
  private life = 0;
  /** Its process is gone, and none has come in its place. */
  isGone = false;
  /** The first call that is this process' own; answers to earlier ones reach nobody. */
  private firstOperation = 0;
  private runner: ScriptRunner | null = null;
  /** Number of the script's present wait: a wake-up for an earlier one, or for a script that was stopped, is void. */
  private wait = 0;
  /** What the client is to resume the script for; 0: nothing. */
  private waiting: WaitId = 0;
  /** The last that its script asked of the client, and when. */
  private asked: Wait | null = null;
  private askedNs = 0;
  /** How often it reads an answer of its streams; 0: it reads at once. */
  takeEveryMs = 0;
  /** Counts changes of that. */
  private pace = 0;
  /** What has come on its streams and was not read. */
  private readonly unread: StreamEnvelope[] = [];
  /** It reads nothing that comes back. */
  isDeaf = false;
  /** Calls and streams on which it asked for what nobody sane would. It reads what comes, and takes no notice. */
  private readonly hostileCalls = new Set<WaitId>();
  private readonly hostileStreams = new Set<StreamId>();
  /** The last leases that it asked for there. */
  private leases: readonly bigint[] = [1n];
  /** The stream of its process, and the watches that it has asked for there and was not refused; none when it knows that the stream has ended. */
  private stream = { id: -1, watches: new Set<WatchId>(), unanswered: [] as WatchId[] };
  /** The newest revision that it heard of. */
  private revision = 1;
  /** When each renewal was asked for, and until when leases surely last by what was answered. */
  private readonly renewals = new Map<RequestId, number>();
  private readonly surelyNs = new Map<bigint, number>();
  /** By lease whose last renewal is answered: when that was, and when the next is due. */
  private readonly nextRenewals = new Map<bigint, { readonly answeredNs: number; readonly dueNs: number }>();
  /** Of its script's gets, puts, deletes and swaps. */
  textOptions: CallOptions = {};
  /** The script waits for a text call, and takes its answer as one. */
  private waitsForText = false;

  constructor(
    world: World,
    transport: Transport,
    number: number,
    members: readonly NodeId[],
    history: CallHistory,
  ) {
    this.world = world;
    this.transport = transport;
    this.number = number;
    this.endpoint = world.shared.endpointOfClient(number);
    this.history = history;
    const random = world.random.fork(`client/${number}`);
    this.random = random.fork('retry');
    this.options = {
      endpoints: members,
      start: number - 1,
      timeoutMs: world.knob('clientTimeoutMs'),
      watchWindow: world.knob('clientWatchWindow'),
    };
    this.process = this.newProcess(number);
    this.workloadClient = this.scriptClient(
      number,
      random,
      etcdClient(random.fork('etcd'), world.options.bugs),
    );
  }

  /** `process`: its number in the history. */
  private newProcess(process: number): ClientProcess {
    const recorder = new CallRecorder(this.world, this.history, this.number, process);
    const client = new Client(this, this.options, recorder);
    return { client, recorder, byHand: new CallsByHand(client, recorder) };
  }

  /** A call is under way. */
  get busy(): boolean {
    return this.process.recorder.openCalls > 0;
  }

  get openWatches(): readonly RecordedWatch[] {
    return this.isGone ? [] : [...this.process.recorder.openWatches];
  }

  get lastStream(): StreamId {
    return this.stream.id;
  }

  /** One of these that it has not asked for on its stream, or for which it has none. */
  get unaskedWatch(): RecordedWatch | undefined {
    return this.isGone ? undefined : this.process.recorder.watchBeside(this.stream.watches);
  }

  // --- the script

  start(script: Script): void {
    this.finished = false;
    this.waiting = 0;
    this.runner = new ScriptRunner(script);
    this.goOn(this.runner.resume(this.nowNs(), undefined));
  }

  /** No further step of the script; a call under way still gets its answer, and its watches go on hearing. */
  stop(): void {
    this.runner = null;
    this.waiting = 0;
    this.process.byHand.stop();
    this.process.client.stopKeepers();
  }

  wake(wait: number): void {
    if (this.runner !== null && wait === this.wait) this.goOn(this.runner.wake(this.nowNs()));
  }

  /** Does what the script asks for, until it has to wait. */
  private goOn(first: Wait | null): void {
    let wait = first;
    for (let answered = 0; wait !== null; answered++) {
      assert(answered < immediateAnswersMax, 'a script must wait for something now and then');
      this.wait++;
      this.hasAsked ||= !isSleep(wait);
      if (isSleep(wait) || isUntil(wait)) {
        const dueNs = this.nowNs() + wakeDelayNs(wait);
        this.world.scheduler.schedule(dueNs, Ev.clientWake, this.endpoint, this.wait, 0, null);
        return;
      }
      if (wait.kind === 'signOut') this.process.recorder.user = null;
      this.waitsForText = wait.kind === 'call';
      this.asked = wait;
      this.askedNs = this.nowNs();
      const begun = this.process.client.begin(
        wait.kind === 'call' ? this.textRequest(wait['call'] as ClientRequest) : (wait as Effect),
      );
      if (!begun.done) {
        this.waiting = begun.wait;
        return;
      }
      wait = (this.runner as ScriptRunner).resume(this.nowNs(), this.handed(begun.answer));
    }
    this.finished = true;
  }

  private handed(answer: unknown): unknown {
    const asked = this.asked as Effect;
    if (asked.kind === 'watchNext')
      this.process.recorder.onWatchRead(asked.watch, answer as WatchAnswer | null);
    return answer;
  }

  /** Its script waits for longer than it has said that it would. */
  get isOverdue(): boolean {
    if (this.runner === null || this.waiting === 0) return false;
    const { timeoutNs = Infinity } = this.asked as { readonly timeoutNs?: number };
    return this.nowNs() > this.askedNs + Math.max(0, timeoutNs);
  }

  private textRequest(request: ClientRequest): Effect {
    this.process.recorder.isText = true;
    return { kind: 'request', request, options: this.textOptions };
  }

  resume(wait: WaitId, answer: unknown): void {
    if (this.runner === null || wait !== this.waiting) {
      if (this.hostileCalls.delete(wait)) this.countHostile(answer as Outcome);
      else this.process.byHand.answered(wait, answer as Outcome);
      return;
    }
    this.waiting = 0;
    const given = this.waitsForText ? resultOf(answer as Outcome) : this.handed(answer);
    this.goOn(this.runner.resume(this.nowNs(), given));
  }

  // --- what people ask for by hand

  /** Whether it makes sense to ask for it now. */
  permits(call: ClientCall): boolean {
    return !this.isGone && this.process.byHand.permits(call);
  }

  /** Does what an intervention asks for, beside whatever the script does. `cause` is the intervention's trace row. */
  ask(call: ClientCall, cause: number): void {
    this.process.byHand.ask(call, cause);
  }

  // --- bad manners

  setDeaf(deaf: boolean): void {
    this.isDeaf = deaf;
    if (this.takeEveryMs === 0) this.takeAll();
  }

  /** Nothing more comes from it. Members learn of that as they do of a machine that lost its power. */
  vanish(): void {
    this.isGone = true;
    this.life++;
    this.firstOperation = Infinity;
    this.runner = null;
    this.finished = true;
    this.unread.length = 0;
    this.hostileCalls.clear();
    this.transport.watches.clientDown(this.endpoint);
  }

  comeBack(): void {
    this.isGone = false;
    this.firstOperation = this.history.nextId();
    this.process = this.newProcess(this.history.newProcess());
  }

  sendHostile(first: number, count: number, asAdmin: boolean, cause: number): void {
    for (let number = first; number < first + count; number++) this.sendOneHostile(number, asAdmin, cause);
  }

  /** Watches and the v2 API have ways of their own to a member. */
  private sendOneHostile(number: number, asAdmin: boolean, cause: number): void {
    const { revision, world } = this;
    const random = new RandomStream(`hostile/${number}`);
    const member = random.between(1, world.options.members);
    const options: AnyRequestOptions = {
      hostilePercent: 70,
      sizeMax: hostileSizeMax,
      revision,
      compacted: Math.max(0, revision - 20),
      members: Array.from({ length: world.options.members }, (_, i) => BigInt(i + 1)),
      leases: this.leases,
      kinds: usualKinds.filter((kind) => asAdmin || !adminKinds.has(kind)),
    };
    const way = random.below(10);
    if (way === 0) {
      const stream = this.openStream(nodeId(member), watchWindow, undefined);
      this.hostileStreams.add(stream);
      for (let i = random.between(1, 4); i > 0; i--)
        this.sendStream(stream, anyWatchRequest(random, options));
    } else if (way === 1) world.v2.sender(member, nobody, anyV2Request(random, options));
    else {
      this.process.recorder.byHand = { cause };
      const request = this.withNewLease(anyClientRequest(random, options), BigInt(number));
      const begun = this.process.client.begin({ kind: 'request', request, options: {} });
      if (!begun.done) this.hostileCalls.add(begun.wait);
    }
  }

  private countHostile({ status }: Outcome): void {
    const { facts } = this.world;
    if (status === 'ok') facts.hostileDone++;
    else if (status === 'fail') facts.hostileRefused++;
  }

  /** A lease that ended is not granted again: the check of the store takes an id for one lease. */
  private withNewLease(request: ClientRequest, id: bigint): ClientRequest {
    if (request.kind !== 'lease_grant') return request;
    const ID = request.lease_grant.TTL % 2 === 0 ? id : -id;
    this.leases = [...this.leases.slice(-3), ID];
    return { kind: 'lease_grant', lease_grant: { ...request.lease_grant, ID } };
  }

  // --- ports and inputs

  nowNs(): number {
    return this.world.scheduler.nowNs;
  }

  armTimer(token: Token, delayNs: number): void {
    const dueNs = this.nowNs() + delayNs;
    this.world.scheduler.schedule(dueNs, Ev.clientTimer, this.endpoint, token, this.life, null);
  }

  send(
    to: NodeId,
    attempt: RequestId,
    request: ClientRequest,
    token: ByteString | undefined,
    call: CallId,
  ): void {
    const { operation, invokeEvent } = this.process.recorder.placeOf(call);
    const { endpoint: client } = this;
    this.process.recorder.onSent(call, attempt);
    if (request.kind === 'lease_keep_alive') {
      this.renewals.set(attempt, this.nowNs());
      this.nextRenewals.delete(request.lease_keep_alive.ID);
    }
    const signed = token ?? this.ownToken;
    this.transport.sendRequest(invokeEvent, to, { client, call: attempt, operation, request, token: signed });
  }

  /** Nobody knows the passwords of a directory that came from outside: there clients may do what its root may. */
  private get ownToken(): ByteString | undefined {
    return this.world.options.imported === undefined ? undefined : worldToken;
  }

  openStream(to: NodeId, window: number, token: ByteString | undefined): StreamId {
    return this.transport.watches.open(this.endpoint, to, window, token ?? this.ownToken);
  }

  sendStream(stream: StreamId, request: WatchRequest): void {
    if (request.kind === 'create' && !this.hostileStreams.has(stream)) {
      if (this.stream.id !== stream) this.stream = { id: stream, watches: new Set(), unanswered: [] };
      const { watch_id: id = 0 } = request.create;
      this.stream.watches.add(id);
      this.stream.unanswered.push(id);
      this.process.recorder.onWatchAsked(id);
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

  timer(token: Token, life: number): void {
    if (life !== this.life) return;
    const { client, recorder } = this.process;
    client.onTimer(token);
    recorder.onTimer((keeper) => client.keeperState(keeper));
  }

  /** Something came on a watch stream; a client that reads slowly leaves it there. */
  frame(envelope: StreamEnvelope): void {
    if (this.isGone) return;
    if (this.takeEveryMs === 0 && !this.isDeaf) this.take(envelope);
    else this.unread.push(envelope);
  }

  /** From now on it reads what comes on its streams only every so often, in order; 0: at once, beginning with what is there. */
  takeEvery(ms: number): void {
    this.takeEveryMs = ms;
    this.pace++;
    if (ms > 0) this.scheduleTake();
    else this.takeAll();
  }

  private takeAll(): void {
    if (!this.isDeaf) for (const envelope of this.unread.splice(0)) this.take(envelope);
  }

  /** Its time to read has come, unless it reads at another pace by now. */
  takeOne(pace: number): void {
    if (pace !== this.pace) return;
    const envelope = this.isDeaf ? undefined : this.unread.shift();
    if (envelope !== undefined) this.take(envelope);
    this.scheduleTake();
  }

  private scheduleTake(): void {
    const dueNs = this.nowNs() + this.takeEveryMs * nsPerMs;
    this.world.scheduler.schedule(dueNs, Ev.clientTake, this.endpoint, this.pace, 0, null);
  }

  private take({ stream, frame }: StreamEnvelope): void {
    if (frame.kind === 'closed') this.ended(stream);
    if (frame.kind === 'response' && frame.response.created && stream === this.stream.id) {
      // Creations are answered in their order; a refusal names no watch.
      const watch = this.stream.unanswered.shift();
      if (frame.response.canceled && watch !== undefined) this.stream.watches.delete(watch);
    }
    if (this.hostileStreams.has(stream)) this.takeStream(stream, 1);
    else if (frame.kind === 'response') this.process.client.onStreamResponse(stream, frame.response);
    else if (frame.kind === 'closed') this.process.client.onStreamClosed(stream);
  }

  response({ call, operation, response }: ResponseEnvelope): void {
    if (this.isDeaf || operation < this.firstOperation) return;
    if (response !== null && response.kind !== 'error')
      this.revision = Math.max(this.revision, revisionOf(response) ?? 0);
    this.process.recorder.onAnswer(call, response);
    if (response === null) this.process.client.onRefused(call);
    else this.process.client.onResponse(call, response);
    if (response?.kind === 'lease_keep_alive') this.renewed(call, response.lease_keep_alive);
  }

  /** What a client believes of its lease must follow from what it asked, and when. */
  private renewed(attempt: RequestId, { ID, TTL }: LeaseKeepAliveResponse): void {
    const askedNs = this.renewals.get(attempt) ?? -Infinity;
    this.renewals.delete(attempt);
    const surelyNs = Math.max(this.surelyNs.get(ID) ?? -Infinity, askedNs + TTL * nsPerSecond);
    this.surelyNs.set(ID, surelyNs);
    const { conduct } = this.world.invariants;
    const { client, recorder } = this.process;
    recorder.onHeard((keeper) => client.keeperState(keeper));
    const untilNs = client.keptUntilNs(ID);
    conduct.onClaim(this.endpoint, ID, untilNs, surelyNs);
    // Then it was its keeper's question, and not one that had been given up.
    if (TTL > 0 && untilNs === askedNs + TTL * nsPerSecond)
      this.nextRenewals.set(ID, { answeredNs: this.nowNs(), dueNs: this.nowNs() + (TTL * nsPerSecond) / 3 });
  }

  /** Leases that it keeps, and has not asked about again a third of their time after an answer since `fromNs`. */
  unrenewed(fromNs: number): bigint[] {
    const late: bigint[] = [];
    for (const [lease, { answeredNs, dueNs }] of this.nextRenewals) {
      if (this.nowNs() <= dueNs) continue;
      if (this.isGone || this.process.client.keptUntilNs(lease) < this.nowNs())
        this.nextRenewals.delete(lease);
      else if (answeredNs >= fromNs) late.push(lease);
    }
    return late;
  }

  // --- what the script is given

  private scriptClient(number: number, random: RandomStream, etcd: EtcdClient): WorkloadClient {
    function* call<Value>(wanted: ClientRequest): Script<CallResult<Value>> {
      return (yield { kind: 'call', call: wanted }) as CallResult<Value>;
    }
    const isOver = (): boolean => this.over;
    return {
      number,
      members: this.world.options.members,
      random,
      etcd,
      get over(): boolean {
        return isOver();
      },
      v2: (member, request) => this.world.v2.call(number, member, request),
      v2Watch: (member, request) => this.world.v2Watches.begin(number, member, request),
      note: (topic, data) => this.world.shared.noteOf(number, topic, data),
      sleep,
      get: (key) => call<string | null>(textRequests.get(key)),
      put: (key, value) => call<null>(textRequests.put(key, value)),
      delete: (key) => call<boolean>(textRequests.delete(key)),
      compareAndSwap: (key, expected, value) =>
        call<boolean>(textRequests.compareAndSwap(key, expected, value)),
    };
  }
}

function resultOf(outcome: Outcome): CallResult<TextAnswer['value']> {
  if (outcome.status !== 'ok') return { status: outcome.status, message: outcome.message };
  const { value, revision } = textAnswer(outcome.response);
  return { status: 'ok', value, revision };
}

type Request = Exclude<ClientCall, { readonly kind: 'watch' | 'stopKeeping' }>;

/** What interventions ask of one client beside its script: nobody waits for the answers but those who look. */
class CallsByHand {
  private readonly client: Client;
  private readonly recorder: CallRecorder;
  /** Leases that are to be kept as soon as they are granted. */
  private readonly toKeep = new Map<WaitId, number>();
  private readonly kept = new Map<number, KeeperId>();

  constructor(client: Client, recorder: CallRecorder) {
    this.client = client;
    this.recorder = recorder;
  }

  /** Whether it makes sense now. */
  permits(call: ClientCall): boolean {
    return call.kind !== 'stopKeeping' || this.kept.has(call.lease);
  }

  /** `cause` is the trace row that asks. */
  ask(call: ClientCall, cause: number): void {
    if (call.kind === 'stopKeeping') {
      this.stopKeeping(call.lease);
      return;
    }
    this.recorder.byHand = { cause };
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

  /** The answer to something that no script waits for. */
  answered(wait: WaitId, outcome: Outcome): void {
    const lease = this.toKeep.get(wait);
    this.toKeep.delete(wait);
    if (lease === undefined || outcome.status !== 'ok' || outcome.response.kind !== 'lease_grant') return;
    const { ID, TTL } = outcome.response.lease_grant;
    const begun = this.client.begin({ kind: 'keep', lease: ID, ttlSeconds: TTL });
    if (begun.done) this.kept.set(lease, begun.answer as KeeperId);
  }

  /** What is granted from now on is not kept. */
  stop(): void {
    this.toKeep.clear();
    this.kept.clear();
  }
}

/** Linearizable calls on one key have the form that workloads have, so that they are judged and drawn as theirs. */
function isText(call: Request): boolean {
  if (call.kind === 'get') return call.serializable !== true;
  return call.kind === 'delete' || (call.kind === 'put' && call.lease === undefined);
}

function requestOf(call: Request): ClientRequest {
  switch (call.kind) {
    case 'put': {
      const lease = call.lease === undefined ? {} : { lease: BigInt(call.lease) };
      return { kind: 'put', put: { key: fromText(call.key), value: fromText(call.value), ...lease } };
    }
    case 'get':
      return { kind: 'range', range: { key: fromText(call.key), ...serializable(call) } };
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

/** The same client with keys of its own: its script knows nothing of the prefix, the history and the trace do. */
export function withPrefix(client: WorkloadClient, prefix: string): WorkloadClient {
  const calls: KeyCalls = {
    etcd: withNamespace(client.etcd, bytes(prefix)),
    get: (key) => client.get(prefix + key),
    put: (key, value) => client.put(prefix + key, value),
    delete: (key) => client.delete(prefix + key),
    compareAndSwap: (key, expected, value) => client.compareAndSwap(prefix + key, expected, value),
  };
  // All else is seen through, not copied: it may change.
  return Object.assign(Object.create(client) as WorkloadClient, calls);
}
