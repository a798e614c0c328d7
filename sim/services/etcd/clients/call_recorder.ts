/** Records the calls and watches of one of detcd's own etcd clients, and formats them for the trace. */
import { type ErrorResponse, errors } from '../../../../core/api/errors.ts';
import type { PutRequest } from '../../../../core/api/kv.ts';
import type { ClientRequest, ClientResponse } from '../../../../core/api/rpcs.ts';
import type { WatchEvent, WatchResponse } from '../../../../core/api/watch.ts';
import { fail } from '../../../../core/base/assert.ts';
import { type ByteString, emptyByteString, toText } from '../../../../core/base/bytes.ts';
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
import { nsPerMs } from '../../../../core/limits.ts';
import { isAboutAuth } from '../checkers/auth.ts';
import { requestJson, watchRequestJson } from '../checkers/history/call_json.ts';
import { commandText, pairsText } from '../checkers/history/call_format.ts';
import {
  isCheckedRequest,
  revisionOf,
  startRevisionOf,
  watchResponseKind,
} from '../checkers/history/etcd_history.ts';
import type { KvInput } from '../../../checkers/history/registers.ts';
import type { WorkloadPhase } from '../../../run/workload/clients.ts';
import type { VirtualMachine } from '../../../run/machines/machine.ts';
import { argumentMax } from '../../../trace/codec.ts';
import { Kind, operationKindNames, statusNames, type WatchedChange } from '../../../trace/kinds.ts';
import { isGrpcRejection } from '../../../trace/summary/served.ts';
import { Attempts, type CallProblem } from '../invariants/response_invariants.ts';
import type { ClusterState } from '../state/cluster_state.ts';
import { msg } from '../../../base/message.ts';
import {
  type AuthCall,
  type CallHistory,
  type Credentials,
  nextRevisionOf,
  type OpenedWatch,
  type RecordedCall,
  type RecordedWatch,
  toTextResult,
  type WorkloadCall,
} from './call_history.ts';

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
  /** The member that the client's newest watch stream goes to, or 0. */
  watchServer = 0;
  /** The watches that properties can read and that have not ended. */
  private readonly opened = new Map<WatchId, OpenedWatch>();
  private readonly usersByToken = new Map<ByteString | undefined, Credentials | null>();
  private readonly clusterState: ClusterState;
  private readonly history: CallHistory;
  private readonly endpoint: number;
  private readonly client: string;
  /** The client's own clock, by which its timeouts are checked. The history has the true time. */
  private readonly clock: VirtualMachine['clock'];
  private readonly unblockedNs: () => number;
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
   * `process` is the logical process under which the history records the script's first call. `unblockedNs`
   * returns the time since which the client has had a connection and has not been paused.
   */
  constructor(
    clusterState: ClusterState,
    history: CallHistory,
    machine: VirtualMachine,
    process: number,
    unblockedNs: () => number,
  ) {
    this.unblockedNs = unblockedNs;
    this.clusterState = clusterState;
    this.history = history;
    this.endpoint = machine.number;
    this.clock = machine.clock;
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
        this.clock.nowNs(),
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
      if (attempts.inFlight === attempt) attempts.onResponse(response, this.clock.nowNs());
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
      if (state.kind === 'lost' && state.reason === 'silent' && this.clock.nowNs() < untilNs)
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
    const nowNs = this.clock.nowNs();
    if (open.by.kind === 'client') this.signedInNs = nowNs;
    if (outcome.status !== 'ok')
      this.reportProblem(
        open,
        open.attempts.onGivenUp(outcome.status, nowNs, Math.max(this.signedInNs, this.unblockedNs())),
      );
    else if (open.by.kind === 'keeper' && outcome.response.kind === 'lease_keep_alive')
      this.renewed = { open, keeper: open.by.keeper, ttlSeconds: outcome.response.lease_keep_alive.TTL };
    record.returnNs = this.clusterState.scheduler.nowNs;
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
    const event = this.traceWatch(record, startRevisionOf(request), 0, opened, cause);
    const { client, phase } = this;
    if (phase === 'probe' && cause < 0) return;
    const { callNs, responses } = record;
    const own = phase === 'probe' ? 'finalReads' : phase;
    this.opened.set(
      id,
      this.history.openWatch({ client, phase: own, event, server: 0, request, callNs, responses }),
    );
  }

  /** Reports a change of a watch to the properties. With `endReason`, a member has ended it. */
  private noteChange(id: WatchId, endReason?: string): void {
    const watch = this.opened.get(id);
    if (watch === undefined) return;
    watch.server = this.watchServer;
    if (endReason !== undefined && watch.responses.length === 0)
      watch.refusal = { atNs: this.clusterState.scheduler.nowNs, reason: endReason };
    if (endReason !== undefined) this.opened.delete(id);
    this.history.changed.add(watch);
  }

  onWatchRequested(id: WatchId): void {
    this.clusterState.invariants.clients.onWatchRequested(this.endpoint, this.watches.has(id));
  }

  onWatchResumed(id: WatchId, revision: number): void {
    const record = this.watches.get(id);
    if (record === undefined) return;
    this.clusterState.facts.watchesResumed++;
    this.clusterState.invariants.clients.onResumed(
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
    this.noteChange(id, response.canceled ? toText(response.cancel_reason) : undefined);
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
    this.clusterState.invariants.clients.onWatchRead(this.endpoint, reader.record.id, result, expected);
  }

  onWatchCanceled(id: WatchId): void {
    this.readers.delete(id);
    this.opened.delete(id);
    const record = this.watches.get(id);
    if (record !== undefined) this.traceWatch(record, 0, 0, { kind: 'closed' });
    this.watches.delete(id);
  }

  onWatchClosed(id: WatchId, { message: reason }: ErrorResponse): void {
    const reader = this.readers.get(id);
    if (reader === undefined) return;
    this.noteChange(id, reason);
    reader.last = { kind: 'canceled', reason };
    this.traceWatch(reader.record, 0, 0, reader.last);
    this.watches.delete(id);
  }

  private traceWatch(
    { id }: RecordedWatch,
    revision: number,
    count: number,
    data: object,
    cause = -1,
  ): number {
    const { trace } = this.clusterState;
    const text = trace.string(JSON.stringify(data));
    return trace.add(Kind.watched, this.endpoint, cause, id, traceable(revision), count, text);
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

interface KvCall {
  readonly kind: KvInput['kind'];
  readonly key: string;
  readonly expected?: string | null;
  readonly value?: string;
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
