/**
 * Records the calls and watches of a run's clients, as requests and responses of etcd's API. The calls also
 * appear in the trace. Checkers read them in two forms:
 *
 * - `etcdHistoryOf` returns a history of the whole store.
 * - `registersOf` treats each key as a separate register. It covers only keys that are written by single-key
 *   operations alone.
 */
import { type ErrorResponse, errors } from '../../../../core/api/errors.ts';
import type { Compare, PutRequest } from '../../../../core/api/kv.ts';
import {
  type AuthRequest,
  type ClientRequest,
  type ClientResponse,
  isRequestOp,
  type SuccessResponse,
} from '../../../../core/api/rpcs.ts';
import type { WatchEvent, WatchResponse } from '../../../../core/api/watch.ts';
import { assert, fail } from '../../../../core/base/assert.ts';
import {
  type ByteString,
  compareStrings,
  emptyByteString,
  fromText,
  toText,
} from '../../../../core/base/bytes.ts';
import type { RequestId } from '../../../../core/base/ids.ts';
import type {
  CallOptions,
  KeeperId,
  KeeperState,
  Outcome,
  WatchUpdate,
  WatchId,
  WatchOptions,
} from '../../../../core/client/api.ts';
import type { Caller, ClientObserver, Route } from '../../../../core/client/calls.ts';
import type { CallId } from '../../../../core/client/timers.ts';
import { prefixRange } from '../../../../core/client/keys.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { authRefusalOf, isAboutAuth } from '../checkers/auth.ts';
import { requestJson, watchRequestJson } from '../checkers/history/call_json.ts';
import { commandText, pairsText } from '../checkers/history/call_format.ts';
import {
  type AuthInput,
  type AuthOperation,
  type EtcdHistory,
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  inRange,
  isCheckedRequest,
  isLocalRead,
  isOneKey,
  type ReceivedResponse,
  revisionOf,
  type SignIn,
  startRevisionOf,
  type StoreError,
  storeErrors,
  type WatchRecord,
  watchResponseKind,
} from '../checkers/history/etcd_history.ts';
import type { Operation } from '../../../checkers/history/operation.ts';
import type { KvInput, KvOperation } from '../../../checkers/history/registers.ts';
import type { OperationDetails, WorkloadPhase } from '../../../run/workload/clients.ts';
import { argumentMax } from '../../../trace/codec.ts';
import { Kind, operationKindNames, statusNames, type WatchedChange } from '../../../trace/kinds.ts';
import { isGrpcRejection } from '../../../trace/summary/served.ts';
import { Attempts, type CallProblem } from '../invariants/response_invariants.ts';
import type { ClusterState } from '../state/cluster_state.ts';
import { toKvOperation } from '../checkers/register_conversion.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';

/** A key or lease request and its outcome. Auth requests use `RecordedCall<AuthCall>`. */
export interface RecordedCall<Request extends ClientRequest = EtcdRequest> {
  /** Unique within a run, increasing from 1 in call order. */
  readonly id: number;
  /**
   * The logical process that made the call. After an unknown outcome a client continues as a new process,
   * because the old call may still take effect.
   */
  readonly process: number;
  /** The client's name on the timeline. */
  readonly client: string;
  /** Timestamps can tie, so events are ordered by (ns, sequence). */
  readonly callNs: number;
  readonly callSequence: number;
  /** -1 until the call returns. */
  returnNs: number;
  returnSequence: number;
  readonly request: Request;
  /** The credentials behind the token of the last attempt, or null. */
  user: Credentials | null;
  /**
   * Whether the call was made through one of the client's single-key string methods: `get`, `put`, `delete`
   * or `compareAndSwap` (see `textRequests`).
   */
  readonly isText: boolean;
  /** Null while the call is pending. */
  outcome: Outcome | null;
}

/** A call of one of the workload's clients, of any kind. */
export interface WorkloadCall extends Required<Pick<OperationDetails, 'phase' | 'origin'>> {
  readonly call: RecordedCall<ClientRequest>;
  /** The member that its last attempt went to, or 0. */
  server: number;
}

type Credentials = SignIn['authenticate'];
type AuthCall = AuthRequest | SignIn;

/**
 * A watch that a client's workload script opened, with its responses from all streams, including those after
 * a reconnect.
 */
export interface RecordedWatch extends WatchRecord {
  readonly responses: ReceivedResponse[];
}

/** The calls and watches of a run's clients, and the counters that number them. */
export class CallHistory {
  readonly calls: RecordedCall[] = [];
  /** The calls about users and roles. */
  readonly authCalls: RecordedCall<AuthCall>[] = [];
  /** All calls of the workload's clients, without the recovery phase's probes. */
  readonly workloadCalls: WorkloadCall[] = [];
  readonly watches: RecordedWatch[] = [];
  /** The programs' watches, each with the identity of its stream. */
  readonly programStreams = new Map<RecordedWatch, object>();
  /**
   * The ids of the calls that are not steps of a workload script, such as lease renewals and injected calls.
   * See `RunInfo.unscriptedOperations`.
   */
  readonly unscripted: number[] = [];
  /**
   * The reasons why calls that may have changed the store are missing, by the prefix of the keys that they
   * may have written. Null stands for calls that may have changed anything, including users and roles.
   */
  readonly gaps = new Map<ByteString | null, StructuredMessage>();
  /** The prefix of the keys that are known to be absent at the start. Other keys may have been imported. */
  freshPrefix = '';
  /** Allocates the next operation id. Ids start at 1. */
  readonly nextId: () => number;
  private sequence = 0;
  private processes: number;

  constructor(clients: number, nextId: () => number) {
    this.nextId = nextId;
    this.processes = clients;
  }

  nextSequence(): number {
    return this.sequence++;
  }

  newProcess(): number {
    return ++this.processes;
  }

  /** Records a request that a member proposed on its own. Checkers treat it as a call that never returns. */
  addInternalRequest(member: string, request: EtcdRequest, callNs: number): void {
    this.calls.push({
      id: this.nextId(),
      process: this.newProcess(),
      client: member,
      callNs,
      callSequence: this.nextSequence(),
      returnNs: -1,
      returnSequence: -1,
      request,
      user: null,
      isText: false,
      outcome: null,
    });
  }

  /**
   * Saves memory when the same run is executed twice, by making both histories point to the same objects for
   * completed calls and watch responses. `further` is the other execution's history. It must have advanced at
   * least as far as this history.
   */
  shareWith(further: CallHistory): void {
    const { calls, workloadCalls, watches } = this;
    workloadCalls.forEach(({ call }, i) => {
      if (call.returnSequence >= 0) workloadCalls[i] = further.workloadCalls[i] as WorkloadCall;
    });
    calls.forEach(({ returnSequence }, i) => {
      if (returnSequence >= 0) calls[i] = further.calls[i] as RecordedCall;
    });
    watches.forEach(({ responses }, watch) => {
      responses.forEach((_, i) => (responses[i] = further.watches[watch]?.responses[i] as ReceivedResponse));
    });
  }

  /** Returns the keys that single-key requests name and that are valid UTF-8, sorted. */
  keys(): string[] {
    const keys = new Set<ByteString>();
    for (const { request } of this.calls) addKeys(request, keys);
    const texts = [...keys].filter((key) => key !== '' && fromText(toText(key)) === key).map(toText);
    return texts.sort(compareStrings);
  }
}

/** The part of a `CallHistory` that the checkers read. */
export type RecordedHistory = Pick<CallHistory, 'calls' | 'authCalls' | 'watches' | 'gaps' | 'freshPrefix'>;

function addKeys(request: EtcdRequest, keys: Set<ByteString>): void {
  if (request.kind === 'put') keys.add(request.put.key);
  else if (request.kind === 'range') {
    if (isOneKey(request.range.range_end)) keys.add(request.range.key);
  } else if (request.kind === 'delete_range') {
    if (isOneKey(request.delete_range.range_end)) keys.add(request.delete_range.key);
  } else if (request.kind === 'txn') {
    for (const each of request.txn.success) addKeys(each, keys);
    for (const each of request.txn.failure) addKeys(each, keys);
  }
}

// --- Recording a client's calls and watches

/** The script that a client runs: one of the scenario's, or the recovery phase's probe. */
export type ScriptPhase = WorkloadPhase | 'probe';

/** A pending call. */
interface PendingCall {
  readonly operation: number;
  readonly invokeEvent: number;
  readonly deadlineNs: number;
  /** The call's history record, which is completed when the call returns. */
  readonly record: RecordedCall<ClientRequest>;
  /** Null if the recovery phase made the call. Only the checkers and the trace then have it. */
  readonly ofWorkload: WorkloadCall | null;
  readonly request: ClientRequest;
  readonly by: Caller;
  /**
   * For an authenticate request, the credentials that the client will have if the call succeeds. Null for
   * other requests.
   */
  readonly signsInAs: Credentials | null;
  readonly isText: boolean;
  /** Whether the nemesis or the user injected the call, as opposed to the client's script. */
  readonly isInjected: boolean;
  readonly attempts: Attempts;
}

/** A script's position in the responses of a watch. */
interface WatchReader {
  readonly record: RecordedWatch;
  read: number;
  /** The update that follows the responses, once the member has closed the watch's stream for good. */
  last: WatchUpdate | null;
}

/** The caller and the time of a call. */
type CallStart = Pick<RecordedCall, 'id' | 'process' | 'callNs' | 'callSequence'>;

/**
 * Records one client's calls and watches in the run's history (for checkers) and in its trace (for people).
 *
 * Trace texts are JSON. A string method's call appears as the script made it:
 * `{"kind":"put","key":"x","value":"1"}`. Any other request has a `description` field, followed by the
 * request in the format of history files, or by its `method` if history files do not record it.
 */
export class CallRecorder implements ClientObserver {
  /** Set if the next call comes from one of the client's single-key string methods (see `textRequests`). */
  isText = false;
  /**
   * Set if the nemesis or the user injects the next call or watch. `cause` is the trace event that caused the
   * injection. Null if the call comes from the client's script or from a lease keep-alive loop.
   */
  injected: { readonly cause: number } | null = null;
  phase: ScriptPhase = 'workload';
  /** Whether the script generates its requests at random, so that some kinds may never succeed. */
  isGenerating = false;
  private readonly usersByToken = new Map<ByteString | undefined, Credentials | null>();
  private readonly clusterState: ClusterState;
  private readonly history: CallHistory;
  private readonly endpoint: number;
  private readonly client: string;
  private readonly connectedSinceNs: () => number;
  private readonly open = new Map<CallId, PendingCall>();
  private readonly watches = new Map<WatchId, RecordedWatch>();
  /** For each watch that the script has not canceled, how many of its responses the script has read. */
  private readonly readers = new Map<WatchId, WatchReader>();
  /**
   * The logical process under which the history records the script's calls. Each lease keep-alive loop
   * (`keepers`) and the client library (`ownProcess`) use separate processes, because their calls can be
   * concurrent with the script's.
   */
  private process: number;
  private readonly keepers = new Map<KeeperId, number>();
  /**
   * For each active lease keep-alive loop: its last successful renewal, and the time until which that renewal
   * keeps the lease alive.
   */
  private readonly kept = new Map<KeeperId, { readonly open: PendingCall; readonly untilNs: number }>();
  private ownProcess = 0;
  /** When the client library's last attempt to refresh its auth token ended. Infinity during a refresh. */
  private signedInNs = -Infinity;
  /** The lease renewal whose response is being handled. */
  private renewed: {
    readonly open: PendingCall;
    readonly keeper: KeeperId;
    readonly ttlSeconds: number;
  } | null = null;

  /**
   * `number` is the client's number in the run. `process` is the logical process under which the history
   * records the script's first call.
   */
  constructor(
    clusterState: ClusterState,
    history: CallHistory,
    number: number,
    process: number,
    connectedSinceNs: () => number,
  ) {
    this.connectedSinceNs = connectedSinceNs;
    this.clusterState = clusterState;
    this.history = history;
    this.endpoint = clusterState.world.endpointOfClient(number);
    this.client = clusterState.world.nameOf(this.endpoint);
    this.process = process;
  }

  /** The number of pending calls. */
  get openCalls(): number {
    return this.open.size;
  }

  /** The attempts that are waiting for a response. */
  get attemptsInFlight(): RequestId[] {
    return [...this.open.values()].flatMap(({ attempts }) => attempts.inFlight ?? []);
  }

  /** Whether a renewal of the lease is waiting for its response. */
  isRenewing(lease: bigint): boolean {
    for (const { request } of this.open.values())
      if (request.kind === 'lease_keep_alive' && request.lease_keep_alive.ID === lease) return true;
    return false;
  }

  /** The watches that have not been canceled. */
  get openWatches(): Iterable<RecordedWatch> {
    return this.watches.values();
  }

  /** Returns an open watch whose id is not in `ids`, if there is one. */
  findWatchExcept(ids: ReadonlySet<WatchId>): RecordedWatch | undefined {
    // During a token refresh, an open watch may legitimately be missing from `ids`: it was rejected and is
    // waiting for the new token.
    if (this.signedInNs === Infinity) return undefined;
    for (const [id, record] of this.watches) if (!ids.has(id)) return record;
    return undefined;
  }

  /** Returns a call's id in the history, the trace event of its invocation, and when it times out. */
  invocationOf(call: CallId): Pick<PendingCall, 'operation' | 'invokeEvent' | 'deadlineNs'> {
    return this.open.get(call) ?? { operation: 0, invokeEvent: -1, deadlineNs: 0 };
  }

  // --- Recording calls

  onInvoke(id: CallId, request: ClientRequest, by: Caller, options: CallOptions): void {
    const isText = by.kind === 'script' && this.isText;
    const { injected } = this;
    const isProbe = this.phase === 'probe' && by.kind !== 'keeper' && injected === null;
    this.isText = false;
    this.injected = null;
    const start: CallStart = {
      id: this.history.nextId(),
      // An injected call is concurrent with all others, so it gets its own logical process.
      process: injected === null ? this.processOf(by) : this.history.newProcess(),
      callNs: this.clusterState.scheduler.nowNs,
      callSequence: this.history.nextSequence(),
    };
    const timeoutNs = Math.round((options.timeoutMs ?? this.clusterState.knob('clientTimeoutMs')) * nsPerMs);
    if (by.kind === 'client') this.signedInNs = Infinity;
    if (by.kind !== 'script' || injected !== null || isProbe || request.kind === 'authenticate')
      this.history.unscripted.push(start.id);
    const record = this.record(start, request, isText);
    const scripted = this.isGenerating ? 'generated' : 'script';
    const origin = by.kind === 'script' && injected === null ? scripted : 'background';
    const phase = this.phase === 'probe' ? 'finalReads' : this.phase;
    const ofWorkload: WorkloadCall | null = isProbe ? null : { call: record, phase, origin, server: 0 };
    if (ofWorkload !== null) this.history.workloadCalls.push(ofWorkload);
    this.open.set(id, {
      operation: start.id,
      invokeEvent: this.traceInvoke(start, injected?.cause ?? -1, request, isText, isProbe),
      deadlineNs: start.callNs + timeoutNs,
      record,
      ofWorkload,
      request,
      by,
      signsInAs: request.kind === 'authenticate' ? request.authenticate : null,
      isText,
      isInjected: injected !== null,
      attempts: new Attempts(
        request,
        start.callNs,
        timeoutNs,
        options.endpoint !== undefined || by.kind === 'keeper',
      ),
    });
  }

  onSent(id: CallId, attempt: RequestId, { to, token }: Route): void {
    const open = this.open.get(id);
    if (open === undefined) return;
    open.record.user = this.usersByToken.get(token) ?? null;
    if (open.ofWorkload !== null) open.ofWorkload.server = to;
    this.reportProblem(open, open.attempts.onSent(attempt));
  }

  /** Called before the client handles a response. Null means that the connection was refused. */
  onResponse(attempt: RequestId, response: ClientResponse | null): void {
    for (const { attempts } of this.open.values())
      if (attempts.inFlight === attempt) attempts.onResponse(response, this.clusterState.scheduler.nowNs);
  }

  /**
   * Called after the client has handled a response. If the response renewed a lease, checks that the lease's
   * keep-alive loop updated its expiry deadline.
   */
  onResponseHandled(stateOf: (keeper: KeeperId) => KeeperState): void {
    const { renewed } = this;
    if (renewed === null) return;
    this.renewed = null;
    const { open, keeper, ttlSeconds } = renewed;
    const state = stateOf(keeper);
    this.reportProblem(open, open.attempts.onRenewed(ttlSeconds, state));
    if (state.kind === 'kept') this.kept.set(keeper, { open, untilNs: state.untilNs });
  }

  /**
   * Called after a client timer fires. Checks that no lease keep-alive loop reports its lease as lost before
   * the last renewal has expired. The history would not show this bug, but it would make the client unable to
   * hold a lock.
   */
  onTimer(stateOf: (keeper: KeeperId) => KeeperState): void {
    for (const [keeper, { open, untilNs }] of this.kept) {
      const state = stateOf(keeper);
      if (state.kind !== 'kept') this.kept.delete(keeper);
      if (state.kind === 'lost' && state.reason === 'silent' && this.clusterState.scheduler.nowNs < untilNs)
        this.reportProblem(open, (context) =>
          msg(
            'client/lease-abandoned',
            '{client}, call {operation}: the client renewed a lease, but gave it up before it expired',
            context,
          ),
        );
    }
  }

  private reportProblem({ operation }: PendingCall, problem: CallProblem | null): void {
    this.clusterState.invariants.responses.onCall(this.endpoint, operation, problem);
  }

  /**
   * Creates a call's record, and gives it to the checker that covers the request. It lists the fields
   * explicitly because, with a spread, V8 would give each record its own hidden class.
   */
  private record(
    { id, process, callNs, callSequence }: CallStart,
    request: ClientRequest,
    isText: boolean,
  ): RecordedCall<ClientRequest> {
    const record: RecordedCall<ClientRequest> = {
      id,
      process,
      client: this.client,
      callNs,
      callSequence,
      returnNs: -1,
      returnSequence: -1,
      request,
      user: null,
      isText,
      outcome: null,
    };
    if (isCheckedRequest(request)) this.history.calls.push(record as RecordedCall);
    else if (isAboutAuth(request)) this.history.authCalls.push(record as RecordedCall<AuthCall>);
    return record;
  }

  private processOf(by: Caller): number {
    if (by.kind === 'script') return this.process;
    if (by.kind === 'client') return (this.ownProcess ||= this.history.newProcess());
    return this.keepers.getOrInsertComputed(by.keeper, () => this.history.newProcess());
  }

  private newProcessFor(by: Caller): void {
    if (by.kind === 'script') this.process = this.history.newProcess();
    else if (by.kind === 'client') this.ownProcess = 0;
    else this.keepers.delete(by.keeper);
  }

  private traceInvoke(
    { id, process }: CallStart,
    cause: number,
    request: ClientRequest,
    isText: boolean,
    isProbe: boolean,
  ): number {
    const { trace } = this.clusterState;
    const call = isText ? textCallJson(request) : null;
    const kind = operationKindNames.indexOf(call?.kind ?? 'other');
    const json = call ?? invocationJson(request);
    const text = trace.string(JSON.stringify(isProbe ? { ...json, isProbe } : json));
    return trace.add(Kind.invoke, this.endpoint, cause, id, process, kind, text);
  }

  onReturn(id: CallId, outcome: Outcome): void {
    const open = this.open.get(id);
    if (open === undefined) return;
    this.open.delete(id);
    const sequence = this.history.nextSequence();
    const { record } = open;
    const { nowNs } = this.clusterState.scheduler;
    if (open.by.kind === 'client') this.signedInNs = nowNs;
    if (outcome.status !== 'ok')
      this.reportProblem(
        open,
        open.attempts.onGivenUp(outcome.status, nowNs, Math.max(this.signedInNs, this.connectedSinceNs())),
      );
    else if (open.by.kind === 'keeper' && outcome.response.kind === 'lease_keep_alive')
      this.renewed = { open, keeper: open.by.keeper, ttlSeconds: outcome.response.lease_keep_alive.TTL };
    record.returnNs = nowNs;
    record.returnSequence = sequence;
    record.outcome = outcome;
    if (open.ofWorkload !== null) this.clusterState.facts.operations[outcome.status]++;
    if (outcome.status === 'ok' && outcome.response.kind === 'authenticate')
      this.usersByToken.set(outcome.response.authenticate.token, open.signsInAs);
    this.traceReturn(open, outcome);
    if (outcome.status === 'unknown' && !open.isInjected) this.newProcessFor(open.by);
  }

  private traceReturn({ operation, invokeEvent, isText, isInjected }: PendingCall, outcome: Outcome): void {
    const { trace } = this.clusterState;
    const status = statusNames.indexOf(outcome.status);
    const revision = outcome.status === 'ok' ? traceable(revisionOf(outcome.response) ?? 0) : 0;
    const text = returnText(outcome, isText, isInjected);
    trace.add(Kind.return, this.endpoint, invokeEvent, operation, status, revision, trace.string(text));
  }

  // --- Recording watches

  onWatch(id: WatchId, request: WatchOptions): void {
    const record: RecordedWatch = {
      id: this.history.watches.length + 1,
      client: this.client,
      request,
      callNs: this.clusterState.scheduler.nowNs,
      callSequence: this.history.nextSequence(),
      responses: [],
    };
    this.history.watches.push(record);
    this.watches.set(id, record);
    this.readers.set(id, { record, read: 0, last: null });
    const cause = this.injected?.cause ?? -1;
    this.injected = null;
    const opened = { kind: 'opened', ...watchRequestJson(request, 'trace') };
    this.traceWatch(record, startRevisionOf(request), 0, opened, cause);
  }

  onWatchRequested(id: WatchId): void {
    this.clusterState.invariants.ordering.onWatchRequested(this.endpoint, this.watches.has(id));
  }

  onWatchResumed(id: WatchId, revision: number): void {
    const record = this.watches.get(id);
    if (record === undefined) return;
    this.clusterState.facts.watchesResumed++;
    this.clusterState.invariants.ordering.onResumed(
      this.endpoint,
      record.id,
      revision,
      nextRevisionOf(record),
    );
    this.traceWatch(record, revision, 0, { kind: 'resumed' });
  }

  onWatchResponse(id: WatchId, response: WatchResponse): void {
    const record = this.watches.get(id);
    if (record === undefined) return;
    const ns = this.clusterState.scheduler.nowNs;
    record.responses.push({ ns, sequence: this.history.nextSequence(), response });
    this.traceWatch(record, response.header.revision, response.events.length, watchJson(response));
    if (response.canceled) this.watches.delete(id);
  }

  /** Called when the script reads a watch response. Null means that the read timed out. */
  onWatchRead(id: WatchId, result: WatchUpdate | null): void {
    const reader = this.readers.get(id);
    if (reader === undefined) return;
    const { request, responses } = reader.record;
    const isDeliverable = (kind?: string): boolean =>
      kind !== 'created' && (kind !== 'progress' || request.progress_notify === true);
    if (!isDeliverable(result?.kind)) return;
    const responseAt = (at: number) => responses[at]?.response as WatchResponse | undefined;
    let next = responseAt(reader.read);
    while (next !== undefined && !isDeliverable(watchResponseKind(next))) next = responseAt(++reader.read);
    // A cancellation is never consumed: every later read returns it again.
    if (next?.canceled === false) reader.read++;
    const expected = next === undefined ? reader.last : toWatchResult(next);
    this.clusterState.invariants.ordering.onWatchRead(this.endpoint, reader.record.id, result, expected);
  }

  onWatchCanceled(id: WatchId): void {
    this.readers.delete(id);
    const record = this.watches.get(id);
    if (record !== undefined) this.traceWatch(record, 0, 0, { kind: 'closed' });
    this.watches.delete(id);
  }

  onWatchClosed(id: WatchId, { message: reason }: ErrorResponse): void {
    const reader = this.readers.get(id);
    if (reader === undefined) return;
    reader.last = { kind: 'canceled', reason };
    this.traceWatch(reader.record, 0, 0, reader.last);
    this.watches.delete(id);
  }

  private traceWatch({ id }: RecordedWatch, revision: number, count: number, data: object, cause = -1): void {
    const { trace } = this.clusterState;
    const text = trace.string(JSON.stringify(data));
    trace.add(Kind.watched, this.endpoint, cause, id, traceable(revision), count, text);
  }
}

/** Clamps a revision to what a trace file holds. A faulty member can return any. */
function traceable(revision: number): number {
  return Math.max(-argumentMax, Math.min(revision, argumentMax));
}

// --- Formatting calls and watch responses for the trace

function invocationJson(request: ClientRequest): Readonly<Record<string, unknown>> {
  if (!isCheckedRequest(request))
    return { description: request.kind.replaceAll('_', ' '), method: request.kind };
  return { description: commandText(request), ...requestJson(request, 'trace') };
}

function returnText(outcome: Outcome, isText: boolean, isInjected: boolean): string {
  if (outcome.status !== 'ok') {
    const { error, message } = outcome;
    // Despite its code, "not capable" only means that the cluster has yet to elect its first leader.
    const isRejected =
      error !== null && isGrpcRejection(error.code) && error.message !== errors.notCapable.message;
    return isRejected ? JSON.stringify({ description: message, isError: false }) : message;
  }
  const { response } = outcome;
  if (isText) return JSON.stringify(toTextResult(response).value);
  switch (response.kind) {
    case 'range': {
      const { kvs, count } = response.range;
      // For an injected call, the trace also shows the values that were read.
      return JSON.stringify(isInjected ? { description: pairsText(kvs, count), count } : { count });
    }
    case 'delete_range':
      return JSON.stringify({ deleted: response.delete_range.deleted });
    case 'txn':
      return JSON.stringify({ succeeded: response.txn.succeeded });
    case 'lease_grant': {
      const { ID, TTL } = response.lease_grant;
      return JSON.stringify({ lease: String(ID), ttl: TTL });
    }
    case 'lease_keep_alive':
      return JSON.stringify({ ttl: response.lease_keep_alive.TTL });
    default:
      return '{}';
  }
}

function toWatchResult({
  canceled,
  compact_revision: compactRevision,
  header,
  events,
}: WatchResponse): WatchUpdate {
  if (canceled)
    return compactRevision > 0 ? { kind: 'compacted', compactRevision } : { kind: 'canceled', reason: '' };
  const { revision } = header;
  return events.length === 0 ? { kind: 'progress', revision } : { kind: 'events', revision, events };
}

/**
 * Returns the revision from which a watch must resume after a reconnect, given the responses received so far.
 */
export function nextRevisionOf({ request, responses }: RecordedWatch): number {
  let next = request.start_revision ?? 0;
  for (const { response } of responses) {
    const received = response.events?.at(-1)?.kv.mod_revision ?? response.header.revision;
    if (!response.created || next === 0) next = Math.max(next, received + 1);
  }
  return next;
}

/**
 * Formats a watch response for the trace. Equal responses give equal text, whichever watcher received them.
 */
function watchJson(response: WatchResponse): object {
  const { events, compact_revision: compactRevision } = response;
  const kind = watchResponseKind(response);
  if (kind === 'events') return { kind, events: events.map(toWatchedChange) };
  return compactRevision === 0 ? { kind } : { kind, compactRevision };
}

function toWatchedChange({ type, kv: { key, value, mod_revision: revision } }: WatchEvent): WatchedChange {
  return type === 'PUT'
    ? { type: 'put', key: toText(key), value: toText(value), revision }
    : { type: 'delete', key: toText(key), revision };
}

// --- The client's single-key methods that take and return strings

/**
 * Builds the etcd requests behind the workload client's string methods: `get`, `put`, `delete` and
 * `compareAndSwap` of one key.
 */
export const textRequests = {
  get: (key: string): ClientRequest => ({ kind: 'range', range: { key: fromText(key) } }),
  put: (key: string, value: string): ClientRequest => ({
    kind: 'put',
    put: { key: fromText(key), value: fromText(value) },
  }),
  delete: (key: string): ClientRequest => ({ kind: 'delete_range', delete_range: { key: fromText(key) } }),
  /**
   * Builds a txn that writes `value` if the key's value is `expected`. A null `expected` means that the key
   * must be absent, which etcd expresses as version 0.
   */
  compareAndSwap: (name: string, expected: string | null, value: string): ClientRequest => {
    const key = fromText(name);
    const compare: Compare =
      expected === null
        ? { target: 'VERSION', result: 'EQUAL', key, version: 0 }
        : { target: 'VALUE', result: 'EQUAL', key, value: fromText(expected) };
    const put = { key, value: fromText(value) };
    return { kind: 'txn', txn: { compare: [compare], success: [{ kind: 'put', put }], failure: [] } };
  },
};

interface KvCall {
  readonly kind: KvInput['kind'];
  readonly key: string;
  readonly expected?: string | null;
  readonly value?: string;
}

export interface TextResult {
  /** The value that is returned to the script. */
  readonly value: string | boolean | null;
  /** The store's revision in the response header. */
  readonly revision: number;
}

export function toTextResult(response: SuccessResponse): TextResult {
  if (response.kind === 'range') {
    const { header, kvs } = response.range;
    return { value: kvs[0] === undefined ? null : toText(kvs[0].value), revision: header.revision };
  }
  if (response.kind === 'put') return { value: null, revision: response.put.header.revision };
  if (response.kind === 'delete_range') {
    const { header, deleted } = response.delete_range;
    return { value: deleted > 0, revision: header.revision };
  }
  assert(response.kind === 'txn', `${response.kind} is not a response to a single-key call`);
  return { value: response.txn.succeeded, revision: response.txn.header.revision };
}

/** Converts a call to its form in the trace: `{ kind: 'put', key: 'x', value: '1' }`. */
function textCallJson(request: ClientRequest): KvCall {
  if (request.kind === 'range') return { kind: 'get', key: toText(request.range.key) };
  if (request.kind === 'delete_range') return { kind: 'delete', key: toText(request.delete_range.key) };
  if (request.kind === 'put') return { kind: 'put', ...pairJson(request.put) };
  const [compare, write] = request.kind === 'txn' ? [request.txn.compare[0], request.txn.success[0]] : [];
  if (compare === undefined || write?.kind !== 'put') return fail(`${request.kind} is not a single-key call`);
  const { key, value } = pairJson(write.put);
  const expected = compare.target === 'VALUE' ? toText(compare.value) : null;
  return { kind: 'compareAndSwap', key, expected, value };
}

function pairJson({ key, value }: PutRequest): { readonly key: string; readonly value: string } {
  return { key: toText(key), value: toText(value ?? emptyByteString) };
}

// --- Converting the history for the checkers

export function etcdHistoryOf(history: RecordedHistory): EtcdHistory {
  const { calls, watches } = history;
  return { operations: calls.map(operationOf), watches: [...watches], auth: authHistoryOf(history) };
}

function operationOf(call: RecordedCall): EtcdOperation {
  return operationWith(call, call.request, outcomeOf(call));
}

/** Returns a call as an operation with this request and outcome. */
export function operationWith<Input, Output>(
  call: Omit<RecordedCall, 'request'>,
  input: Input,
  outcome: Operation<Input, Output>['outcome'],
): Operation<Input, Output> {
  const isOpen = call.returnNs < 0;
  return {
    id: call.id,
    process: call.process,
    client: call.client,
    input,
    callNs: call.callNs,
    callSequence: call.callSequence,
    returnNs: isOpen ? null : call.returnNs,
    returnSequence: isOpen ? null : call.returnSequence,
    outcome,
  };
}

/** Returns the auth operations. If auth may have been enabled, the key operations are included. */
function authHistoryOf({ calls, authCalls }: RecordedHistory): AuthOperation[] {
  const mayBeOn = authCalls.some(
    ({ request, outcome }) => request.kind === 'auth_enable' && outcome?.status !== 'fail',
  );
  const all = mayBeOn
    ? [...authCalls, ...calls.filter(({ request }) => isRequestOp(request) && !isLocalRead(request))]
    : authCalls;
  return all
    .map((call) => {
      const request = call.request as AuthInput['request'];
      const { user } = call;
      const caller = user === null ? { user } : { user: user.name, password: user.password };
      return operationWith(call, { request, ...caller }, authOutcomeOf(call));
    })
    .sort((a, b) => a.callSequence - b.callSequence);
}

function authOutcomeOf({ request, outcome, user }: RecordedCall<ClientRequest>): AuthOperation['outcome'] {
  if (outcome === null || outcome.status === 'unknown') return { status: 'unknown' };
  if (outcome.status === 'ok') return { status: 'ok', output: outcome.response };
  const error = outcome.error === null ? null : authRefusalOf(outcome.message);
  // If the client's token refresh failed, the call was never sent. The error then comes from the authenticate
  // request and says nothing about this call.
  const isOfSignIn =
    request.kind !== 'authenticate' && (error === 'authFailed' || error === 'noPasswordUser');
  // A lagging member ignores a token until it has enabled auth. ../checkers/api knows which member that is.
  const isTokenIgnored = user !== null && error === 'userEmpty';
  return error === null || isOfSignIn || isTokenIgnored
    ? { status: 'fail' }
    : { status: 'ok', output: error };
}

/** The errors that reveal something about the store's state. */
const errorsOfStore: ReadonlyMap<string, StoreError> = new Map(
  storeErrors.map((name) => [errors[name].message, name]),
);

function outcomeOf({ request, outcome }: RecordedCall): EtcdOperation['outcome'] {
  if (outcome === null || outcome.status === 'unknown') return { status: 'unknown' };
  // The response has the same kind as the request.
  if (outcome.status === 'ok') return { status: 'ok', output: outcome.response as EtcdResponse };
  const error = outcome.error === null ? undefined : errorsOfStore.get(outcome.message);
  // A lagging member can reject a revision that was committed long ago, so this error reveals nothing about
  // the store.
  const isBehind = error === 'futureRevision' && isLocalRead(request);
  return error === undefined || isBehind
    ? { status: 'fail' }
    : { status: 'ok', output: { kind: 'error', error } };
}

/**
 * Returns the single-key operations, for checking each key as a separate register. A key is left out if
 * another kind of operation, such as a range delete or a multi-key txn, may have written it. So is a key
 * that a call in one of the history's gaps may have written, or that may have been imported.
 */
export function registersOf({ calls, gaps, freshPrefix }: RecordedHistory): KvOperation[] {
  const registers: KvOperation[] = [];
  const written = new Set<string>();
  const ranges: { readonly key: ByteString; readonly range_end?: ByteString }[] = [...gaps.keys()].map(
    (prefix) => prefixRange(prefix ?? emptyByteString),
  );
  /**
   * Collects the keys that a request may write, so that they are left out. A put with a lease also gets here,
   * because the lease's expiry can delete its key.
   */
  const addWrites = (request: EtcdRequest): void => {
    if (request.kind === 'put') written.add(toText(request.put.key));
    else if (request.kind === 'delete_range') ranges.push(request.delete_range);
    else if (request.kind === 'txn') [...request.txn.success, ...request.txn.failure].forEach(addWrites);
  };
  for (const call of calls) {
    const operation = operationOf(call);
    const register = toKvOperation(operation);
    if (register !== null) registers.push(call.isText ? withAbsentKey(register) : register);
    else if (operation.outcome.status !== 'fail') addWrites(call.request);
  }
  if (written.size + ranges.length === 0 && freshPrefix === '') return registers;
  return registers.filter(({ input: { key } }) => {
    if (!key.startsWith(freshPrefix)) return false;
    const bytes = fromText(key);
    return !written.has(key) && !ranges.some((each) => inRange(bytes, each.key, each.range_end));
  });
}

/** Sets `modRevision` to 0 in the output of a `get` that found no key. Returns other operations unchanged. */
function withAbsentKey(register: KvOperation): KvOperation {
  const { outcome } = register;
  if (outcome.status !== 'ok' || outcome.output.kind !== 'get' || outcome.output.value !== null)
    return register;
  return { ...register, outcome: { status: 'ok', output: { ...outcome.output, modRevision: 0 } } };
}
