/**
 * The calls and watches of a run's clients: requests and responses of etcd's API, as they were sent and received. Checkers read them as a
 * history of the whole store (`etcdHistoryOf`), and as one register for each key that nobody wrote in another way (`registersOf`); people read
 * them in the trace.
 */
import { errors } from '../../../core/api/errors.ts';
import type { Compare, PutRequest } from '../../../core/api/kv.ts';
import {
  type AuthRequest,
  type ClientRequest,
  type ClientResponse,
  isRequestOp,
  type SuccessResponse,
} from '../../../core/api/rpcs.ts';
import type { Event, WatchResponse } from '../../../core/api/watch.ts';
import { assert, fail } from '../../../core/base/assert.ts';
import {
  type ByteString,
  compareStrings,
  emptyByteString,
  fromText,
  toText,
} from '../../../core/base/bytes.ts';
import type { RequestId } from '../../../core/base/ids.ts';
import type {
  CallOptions,
  KeeperId,
  KeeperState,
  Outcome,
  WatchAnswer,
  WatchId,
  WatchOptions,
} from '../../../core/client/api.ts';
import type { Caller, CallId, ClientObserver } from '../../../core/client/calls.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { authRefusalOf, isAboutAuth } from './checkers/auth.ts';
import { requestJson, watchRequestJson } from './checkers/history/call_json.ts';
import { commandText, pairsText } from './checkers/history/call_words.ts';
import {
  type AuthInput,
  type AuthOperation,
  type EtcdHistory,
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  inRange,
  isJudged,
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
} from './checkers/history/etcd_history.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import type { KvInput, KvOperation } from '../../checkers/history/registers.ts';
import { Kind, operationKindNames, statusNames } from '../../trace/kinds.ts';
import { Attempts, type CallProblem } from './response_invariants.ts';
import type { World } from './world.ts';
import { toKvOperation } from './checkers/history/register_conversion.ts';
import { msg } from '../../base/message.ts';

/** A request that changes or shows keys or leases (of users and roles: `RecordedCall<AuthCall>`), and its answer. */
export interface RecordedCall<Request extends ClientRequest = EtcdRequest> {
  /** Unique among all calls of a run, counting up from 1 in their order. */
  readonly id: number;
  /** Who called. After an unknown outcome a client goes on under a new number, for its old one may still be at it. */
  readonly process: number;
  /** The client's name on the timeline. */
  readonly client: string;
  /** Times tie, so events are ordered by (ns, sequence). */
  readonly callNs: number;
  readonly callSequence: number;
  /** -1: no answer yet. */
  returnNs: number;
  returnSequence: number;
  readonly request: Request;
  /** Who the client was signed in as; null: nobody. */
  readonly user: Credentials | null;
  /** A text method of the script's client made it (`textRequests`). */
  readonly isText: boolean;
  /** Null as long as it is under way. */
  outcome: Outcome | null;
}

type Credentials = SignIn['authenticate'];
type AuthCall = AuthRequest | SignIn;

/** A watch of a script, across all streams that carried it. */
export interface RecordedWatch extends WatchRecord {
  readonly responses: ReceivedResponse[];
}

/** The calls and watches of a run's clients, and the counters that number them. */
export class CallHistory {
  readonly calls: RecordedCall[] = [];
  /** What was asked about users and roles. */
  readonly authCalls: RecordedCall<AuthCall>[] = [];
  readonly watches: RecordedWatch[] = [];
  /** See `RunInfo.unscriptedOperations`. */
  readonly unscripted: number[] = [];
  /** Returns the id of a new operation, from 1. */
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

  /** A member has proposed this by itself. To the checkers it is a call that never gets its answer. */
  addUnasked(member: string, request: EtcdRequest, callNs: number): void {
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

  /** Whether scripts used more of etcd than single keys by text. */
  get isMoreThanKeys(): boolean {
    return this.watches.length > 0 || this.calls.some(({ isText }) => !isText);
  }

  /** Takes what is over from the record of the same run that went further: it is the same there, and one copy is enough. */
  shareWith(further: CallHistory): void {
    const { calls, watches } = this;
    calls.forEach(({ returnSequence }, i) => {
      if (returnSequence >= 0) calls[i] = further.calls[i] as RecordedCall;
    });
    watches.forEach(({ responses }, watch) => {
      responses.forEach((_, i) => (responses[i] = further.watches[watch]?.responses[i] as ReceivedResponse));
    });
  }

  /** Every key that a request names by itself and that can be asked for as text, in the order of text. */
  keys(): string[] {
    const keys = new Set<ByteString>();
    for (const { request } of this.calls) addKeys(request, keys);
    const texts = [...keys].filter((key) => key !== '' && fromText(toText(key)) === key).map(toText);
    return texts.sort(compareStrings);
  }
}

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

// --- writing it down

/** A call under way. */
interface Open {
  readonly operation: number;
  readonly invokeEvent: number;
  /** Null for requests that no checker judges. */
  readonly record: Pick<RecordedCall, 'returnNs' | 'returnSequence' | 'outcome'> | null;
  readonly by: Caller;
  /** Whom the client is if it succeeds; null: who it was. */
  readonly signsInAs: Credentials | null;
  readonly isText: boolean;
  /** An intervention made it, not the client's script. */
  readonly isByHand: boolean;
  readonly attempts: Attempts;
}

/** Who called, and when. */
type Moment = Pick<RecordedCall, 'id' | 'process' | 'callNs' | 'callSequence'>;

/**
 * Writes down the calls and watches of one client: for checkers into the run's history, for people into its trace.
 *
 * A trace's texts are JSON. Calls of a script's text methods stand there as the script made them, `{"kind":"put","key":"x","value":"1"}`; requests
 * of etcd's API have `words` for people in front, and the request as in history files.
 */
export class CallRecorder implements ClientObserver {
  /** The next call is one of a script's text method. */
  isText = false;
  /** The next call or watch is made by an intervention, `cause` is its trace row; null: by the client's script or its keepers. */
  byHand: { readonly cause: number } | null = null;
  /** Who the script is signed in as. */
  user: Credentials | null = null;
  private readonly world: World;
  private readonly history: CallHistory;
  private readonly endpoint: number;
  private readonly client: string;
  private readonly open = new Map<CallId, Open>();
  private readonly watches = new Map<WatchId, RecordedWatch>();
  /** Of watches that the script has not canceled: how many of their responses it has read. */
  private readonly readers = new Map<WatchId, { readonly record: RecordedWatch; read: number }>();
  /** Who calls in the history: the script, each keeper, and the client by itself can each have a call open. */
  private process: number;
  private readonly keepers = new Map<KeeperId, number>();
  /** The last renewal of each keeper that goes on. */
  private readonly kept = new Map<KeeperId, { readonly open: Open; readonly untilNs: number }>();
  private ownProcess = 0;
  /** When it last got a new token by itself; Infinity while it does. */
  private signedInNs = -Infinity;
  /** The renewal of a keeper that is being answered now. */
  private renewed: { readonly open: Open; readonly keeper: KeeperId; readonly ttlSeconds: number } | null =
    null;

  /** `process` is who calls in the history, client `number` of the run. */
  constructor(world: World, history: CallHistory, number: number, process: number) {
    this.world = world;
    this.history = history;
    this.endpoint = world.shared.endpointOfClient(number);
    this.client = world.shared.nameOf(this.endpoint);
    this.process = process;
  }

  /** Calls under way. */
  get openCalls(): number {
    return this.open.size;
  }

  /** Watches that nobody has ended: those of the script that go on hearing. */
  get openWatches(): Iterable<RecordedWatch> {
    return this.watches.values();
  }

  /** One of these that is not among the ids; undefined: there is none. */
  watchBeside(ids: ReadonlySet<WatchId>): RecordedWatch | undefined {
    // One that was refused waits for the new token.
    if (this.signedInNs === Infinity) return undefined;
    for (const [id, record] of this.watches) if (!ids.has(id)) return record;
    return undefined;
  }

  /** The history's id of a call, and the trace row of its invocation. */
  placeOf(call: CallId): { readonly operation: number; readonly invokeEvent: number } {
    return this.open.get(call) ?? { operation: 0, invokeEvent: -1 };
  }

  // --- calls

  onInvoke(id: CallId, request: ClientRequest, by: Caller, options: CallOptions): void {
    const isText = by.kind === 'script' && this.isText;
    const { byHand } = this;
    this.isText = false;
    this.byHand = null;
    const moment: Moment = {
      id: this.history.nextId(),
      // Nobody waits for a call made by hand, so each such call is somebody of its own.
      process: byHand === null ? this.processOf(by) : this.history.newProcess(),
      callNs: this.world.scheduler.nowNs,
      callSequence: this.history.nextSequence(),
    };
    const timeoutNs = Math.round((options.timeoutMs ?? this.world.knob('clientTimeoutMs')) * nsPerMs);
    if (by.kind === 'client') this.signedInNs = Infinity;
    if (by.kind !== 'script' || byHand !== null || request.kind === 'authenticate')
      this.history.unscripted.push(moment.id);
    this.open.set(id, {
      operation: moment.id,
      invokeEvent: this.traceInvoke(moment, byHand?.cause ?? -1, request, isText),
      record: this.record(moment, request, isText),
      by,
      signsInAs: request.kind === 'authenticate' ? request.authenticate : null,
      isText,
      isByHand: byHand !== null,
      attempts: new Attempts(request, moment.callNs, timeoutNs, options.endpoint !== undefined),
    });
  }

  onSent(id: CallId, attempt: RequestId): void {
    const open = this.open.get(id);
    if (open !== undefined) this.judge(open, open.attempts.onSent(attempt));
  }

  /** Before the client hears of it. Null: the connection was refused. */
  onAnswer(attempt: RequestId, response: ClientResponse | null): void {
    for (const { attempts } of this.open.values())
      if (attempts.underWay === attempt) attempts.onAnswer(response, this.world.scheduler.nowNs);
  }

  /** After the client has heard an answer. If that renewed a keeper's lease, the keeper has gone by it. */
  onHeard(stateOf: (keeper: KeeperId) => KeeperState): void {
    const { renewed } = this;
    if (renewed === null) return;
    this.renewed = null;
    const { open, keeper, ttlSeconds } = renewed;
    const state = stateOf(keeper);
    this.judge(open, open.attempts.onRenewed(ttlSeconds, state));
    if (state.kind === 'kept') this.kept.set(keeper, { open, untilNs: state.untilNs });
  }

  /** After a timer of the client. Who gives a lease up too soon does no wrong in any history, and can hold no lock. */
  onTimer(stateOf: (keeper: KeeperId) => KeeperState): void {
    for (const [keeper, { open, untilNs }] of this.kept) {
      const state = stateOf(keeper);
      if (state.kind !== 'kept') this.kept.delete(keeper);
      if (state.kind === 'lost' && state.reason === 'silent' && this.world.scheduler.nowNs < untilNs)
        this.judge(open, (context) =>
          msg(
            'client/lease-abandoned',
            '{client}, call {operation}: it has renewed a lease, and the client gives that up before its time',
            context,
          ),
        );
    }
  }

  private judge({ operation }: Open, wrong: CallProblem | null): void {
    this.world.invariants.answers.onCall(this.endpoint, operation, wrong);
  }

  /** Written out: with a spread each record would get a shape of its own when its time of return is set. */
  private record(moment: Moment, request: ClientRequest, isText: boolean): Open['record'] {
    if (isJudged(request)) return this.keep(this.history.calls, moment, request, isText);
    return isAboutAuth(request) ? this.keep(this.history.authCalls, moment, request, isText) : null;
  }

  private keep<Request extends ClientRequest>(
    calls: RecordedCall<Request>[],
    { id, process, callNs, callSequence }: Moment,
    request: Request,
    isText: boolean,
  ): RecordedCall<Request> {
    const record: RecordedCall<Request> = {
      id,
      process,
      client: this.client,
      callNs,
      callSequence,
      returnNs: -1,
      returnSequence: -1,
      request,
      user: this.user,
      isText,
      outcome: null,
    };
    calls.push(record);
    return record;
  }

  private processOf(by: Caller): number {
    if (by.kind === 'script') return this.process;
    if (by.kind === 'client') return (this.ownProcess ||= this.history.newProcess());
    const known = this.keepers.get(by.keeper) ?? this.history.newProcess();
    this.keepers.set(by.keeper, known);
    return known;
  }

  private newProcessFor(by: Caller): void {
    if (by.kind === 'script') this.process = this.history.newProcess();
    else if (by.kind === 'client') this.ownProcess = 0;
    else this.keepers.delete(by.keeper);
  }

  private traceInvoke(
    { id, process }: Moment,
    cause: number,
    request: ClientRequest,
    isText: boolean,
  ): number {
    const { trace } = this.world;
    const call = isText ? textCallJson(request) : null;
    const kind = operationKindNames.indexOf(call?.kind ?? 'other');
    const text = trace.string(JSON.stringify(call ?? invocationJson(request)));
    return trace.add(Kind.invoke, this.endpoint, cause, id, process, kind, text);
  }

  onReturn(id: CallId, outcome: Outcome): void {
    const open = this.open.get(id);
    if (open === undefined) return;
    this.open.delete(id);
    const sequence = this.history.nextSequence();
    const { record } = open;
    const { nowNs } = this.world.scheduler;
    if (open.by.kind === 'client') this.signedInNs = nowNs;
    if (outcome.status !== 'ok')
      this.judge(open, open.attempts.onGivenUp(outcome.status, nowNs, this.signedInNs));
    else if (open.by.kind === 'keeper' && outcome.response.kind === 'lease_keep_alive')
      this.renewed = { open, keeper: open.by.keeper, ttlSeconds: outcome.response.lease_keep_alive.TTL };
    if (record !== null) {
      record.returnNs = nowNs;
      record.returnSequence = sequence;
      record.outcome = outcome;
    }
    this.world.facts.operations[outcome.status]++;
    if (open.by.kind === 'script' && outcome.status === 'ok' && open.signsInAs !== null)
      this.user = open.signsInAs;
    this.traceReturn(open, outcome);
    if (outcome.status === 'unknown' && !open.isByHand) this.newProcessFor(open.by);
  }

  private traceReturn({ operation, invokeEvent, isText, isByHand }: Open, outcome: Outcome): void {
    const { trace } = this.world;
    const status = statusNames.indexOf(outcome.status);
    const revision = outcome.status === 'ok' ? (revisionOf(outcome.response) ?? 0) : 0;
    const text = returnText(outcome, isText, isByHand);
    trace.add(Kind.return, this.endpoint, invokeEvent, operation, status, revision, trace.string(text));
  }

  // --- watches

  onWatch(id: WatchId, request: WatchOptions): void {
    const record: RecordedWatch = {
      id: this.history.watches.length + 1,
      client: this.client,
      request,
      callNs: this.world.scheduler.nowNs,
      callSequence: this.history.nextSequence(),
      responses: [],
    };
    this.history.watches.push(record);
    this.watches.set(id, record);
    this.readers.set(id, { record, read: 0 });
    const cause = this.byHand?.cause ?? -1;
    this.byHand = null;
    const opened = { kind: 'opened', ...watchRequestJson(request) };
    this.traceWatch(record, startRevisionOf(request), 0, opened, cause);
  }

  onWatchAsked(id: WatchId): void {
    this.world.invariants.conduct.onWatchAsked(this.endpoint, this.watches.has(id));
  }

  onWatchResumed(id: WatchId, revision: number): void {
    const record = this.watches.get(id);
    if (record === undefined) return;
    this.world.facts.watchesResumed++;
    this.world.invariants.conduct.onResumed(this.endpoint, record.id, revision, nextRevisionOf(record));
    this.traceWatch(record, revision, 0, { kind: 'resumed' });
  }

  onWatchResponse(id: WatchId, response: WatchResponse): void {
    const record = this.watches.get(id);
    if (record === undefined) return;
    const ns = this.world.scheduler.nowNs;
    record.responses.push({ ns, sequence: this.history.nextSequence(), response });
    this.traceWatch(record, response.header.revision, response.events.length, watchJson(response));
    if (response.canceled) this.watches.delete(id);
  }

  /** The script gets an answer of a watch; null: its time is up. */
  onWatchRead(id: WatchId, answer: WatchAnswer | null): void {
    const reader = this.readers.get(id);
    if (reader === undefined) return;
    const { request, responses } = reader.record;
    const isOwed = (kind?: string): boolean =>
      kind !== 'created' && (kind !== 'progress' || request.progress_notify === true);
    if (!isOwed(answer?.kind)) return;
    const responseAt = (at: number) => responses[at]?.response as WatchResponse | undefined;
    let next = responseAt(reader.read);
    while (next !== undefined && !isOwed(watchResponseKind(next))) next = responseAt(++reader.read);
    // The end stays.
    if (next?.canceled === false) reader.read++;
    const owed = next === undefined ? null : answerOf(next);
    this.world.invariants.conduct.onHanded(this.endpoint, reader.record.id, answer, owed);
  }

  onWatchCanceled(id: WatchId): void {
    this.readers.delete(id);
    const record = this.watches.get(id);
    if (record !== undefined) this.traceWatch(record, 0, 0, { kind: 'closed' });
    this.watches.delete(id);
  }

  private traceWatch({ id }: RecordedWatch, revision: number, count: number, data: object, cause = -1): void {
    const { trace } = this.world;
    const text = trace.string(JSON.stringify(data));
    trace.add(Kind.watched, this.endpoint, cause, id, revision, count, text);
  }
}

// --- texts of the trace

function invocationJson(request: ClientRequest): Readonly<Record<string, unknown>> {
  if (!isJudged(request)) return { words: request.kind.replaceAll('_', ' ') };
  return { words: commandText(request), ...requestJson(request) };
}

function returnText(outcome: Outcome, isText: boolean, isByHand: boolean): string {
  if (outcome.status !== 'ok') return outcome.message;
  const { response } = outcome;
  if (isText) return JSON.stringify(textAnswer(response).value);
  switch (response.kind) {
    case 'range': {
      const { kvs, count } = response.range;
      // Who called by hand wants to know what was read.
      return JSON.stringify(isByHand ? { words: pairsText(kvs, count), count } : { count });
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

function answerOf({
  canceled,
  compact_revision: compactRevision,
  header,
  events,
}: WatchResponse): WatchAnswer {
  if (canceled)
    return compactRevision > 0 ? { kind: 'compacted', compactRevision } : { kind: 'canceled', reason: '' };
  const { revision } = header;
  return events.length === 0 ? { kind: 'progress', revision } : { kind: 'events', revision, events };
}

/** The first revision that a watch asked for and has not heard of. */
function nextRevisionOf({ request, responses }: RecordedWatch): number {
  let next = request.start_revision ?? 0;
  for (const { response } of responses) {
    const heard = response.events?.at(-1)?.kv.mod_revision ?? response.header.revision;
    if (!response.created || next === 0) next = Math.max(next, heard + 1);
  }
  return next;
}

/** The same text for all watchers that got the same. */
function watchJson(response: WatchResponse): object {
  const { events, compact_revision: compactRevision } = response;
  const kind = watchResponseKind(response);
  if (kind === 'events') return { kind, events: events.map(eventText) };
  return compactRevision === 0 ? { kind } : { kind, compactRevision };
}

function eventText({ type, kv: { key, value, mod_revision } }: Event): string {
  const name = toText(key);
  return type === 'PUT'
    ? `put ${name} = ${toText(value)} @${mod_revision}`
    : `delete ${name} @${mod_revision}`;
}

// --- text methods

/**
 * The text methods of a script's client: `get`, `put`, `delete` and `compareAndSwap` of one key, whose keys and values are text. What is sent, and
 * recorded, is a request of etcd's API; here it is made, and its answer becomes what the script is given.
 */
export const textRequests = {
  get: (key: string): ClientRequest => ({ kind: 'range', range: { key: fromText(key) } }),
  put: (key: string, value: string): ClientRequest => ({
    kind: 'put',
    put: { key: fromText(key), value: fromText(value) },
  }),
  delete: (key: string): ClientRequest => ({ kind: 'delete_range', delete_range: { key: fromText(key) } }),
  /** etcd's idiom: one txn; an absent key is one whose version is 0. */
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

export interface TextAnswer {
  /** What the script is given. */
  readonly value: string | boolean | null;
  /** The store's revision in the answer's header. */
  readonly revision: number;
}

export function textAnswer(response: SuccessResponse): TextAnswer {
  if (response.kind === 'range') {
    const { header, kvs } = response.range;
    return { value: kvs[0] === undefined ? null : toText(kvs[0].value), revision: header.revision };
  }
  if (response.kind === 'put') return { value: null, revision: response.put.header.revision };
  if (response.kind === 'delete_range') {
    const { header, deleted } = response.delete_range;
    return { value: deleted > 0, revision: header.revision };
  }
  assert(response.kind === 'txn', `a ${response.kind} answers no call on keys`);
  return { value: response.txn.succeeded, revision: response.txn.header.revision };
}

/** The call as a trace shows it: `{ kind: 'put', key: 'x', value: '1' }`. */
function textCallJson(request: ClientRequest): KvCall {
  if (request.kind === 'range') return { kind: 'get', key: toText(request.range.key) };
  if (request.kind === 'delete_range') return { kind: 'delete', key: toText(request.delete_range.key) };
  if (request.kind === 'put') return { kind: 'put', ...pairJson(request.put) };
  const [compare, write] = request.kind === 'txn' ? [request.txn.compare[0], request.txn.success[0]] : [];
  if (compare === undefined || write?.kind !== 'put') return fail(`a ${request.kind} is no call on one key`);
  const { key, value } = pairJson(write.put);
  const expected = compare.target === 'VALUE' ? toText(compare.value) : null;
  return { kind: 'compareAndSwap', key, expected, value };
}

function pairJson({ key, value }: PutRequest): { readonly key: string; readonly value: string } {
  return { key: toText(key), value: toText(value ?? emptyByteString) };
}

// --- as checkers read it

export function etcdHistoryOf(history: CallHistory): EtcdHistory {
  const { calls, watches } = history;
  return { operations: calls.map(operationOf), watches: [...watches], auth: authHistoryOf(history) };
}

function operationOf(call: RecordedCall): EtcdOperation {
  return operationWith(call, call.request, outcomeOf(call));
}

function operationWith<Input, Output>(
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

/** What was asked about users and roles; where auth may have been on, with all that was asked about keys. */
function authHistoryOf({ calls, authCalls }: CallHistory): AuthOperation[] {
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
      const who = user === null ? { user } : { user: user.name, password: user.password };
      return operationWith(call, { request, ...who }, authOutcomeOf(call));
    })
    .sort((a, b) => a.callSequence - b.callSequence);
}

function authOutcomeOf({ request, outcome }: RecordedCall<ClientRequest>): AuthOperation['outcome'] {
  if (outcome === null || outcome.status === 'unknown') return { status: 'unknown' };
  if (outcome.status === 'ok') return { status: 'ok', output: outcome.response };
  const error = outcome.error === null ? null : authRefusalOf(outcome.message);
  // A call that has waited in vain for a new token was never sent, and is given the sign-in's error.
  const isOfSignIn =
    request.kind !== 'authenticate' && (error === 'authFailed' || error === 'noPasswordUser');
  return error === null || isOfSignIn ? { status: 'fail' } : { status: 'ok', output: error };
}

/** Refusals that say something about the store. */
const errorsOfStore: ReadonlyMap<string, StoreError> = new Map(
  storeErrors.map((name) => [errors[name].message, name]),
);

function outcomeOf({ request, outcome }: RecordedCall): EtcdOperation['outcome'] {
  if (outcome === null || outcome.status === 'unknown') return { status: 'unknown' };
  // The answer is of the request's kind.
  if (outcome.status === 'ok') return { status: 'ok', output: outcome.response as EtcdResponse };
  const error = outcome.error === null ? undefined : errorsOfStore.get(outcome.message);
  // A member that lags may not know yet what others have written long ago: of the store this says nothing.
  const isBehind = error === 'futureRevision' && isLocalRead(request);
  return error === undefined || isBehind
    ? { status: 'fail' }
    : { status: 'ok', output: { kind: 'error', error } };
}

/** The operations on single keys that can be judged key by key: on keys that nobody wrote in another way. */
export function registersOf({ calls }: CallHistory): KvOperation[] {
  const registers: KvOperation[] = [];
  const written = new Set<string>();
  const ranges: { readonly key: ByteString; readonly range_end?: ByteString }[] = [];
  /** A key with a lease is written when the lease ends, too. */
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
  if (written.size + ranges.length === 0) return registers;
  return registers.filter(({ input: { key } }) => {
    const bytes = fromText(key);
    return !written.has(key) && !ranges.some((each) => inRange(bytes, each.key, each.range_end));
  });
}

/** To a text method a key that is absent has mod revision 0. */
function withAbsentKey(register: KvOperation): KvOperation {
  const { outcome } = register;
  if (outcome.status !== 'ok' || outcome.output.kind !== 'get' || outcome.output.value !== null)
    return register;
  return { ...register, outcome: { status: 'ok', output: { ...outcome.output, modRevision: 0 } } };
}
