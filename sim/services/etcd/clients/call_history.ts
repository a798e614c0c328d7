/**
 * The calls and watches of a run's clients, as requests and responses of etcd's API. call_recorder.ts and
 * program_recorder.ts add them, and checker_histories.ts converts them for the checkers.
 */
import type { Compare } from '../../../../core/api/kv.ts';
import type { AuthRequest, ClientRequest, SuccessResponse } from '../../../../core/api/rpcs.ts';
import { assert } from '../../../../core/base/assert.ts';
import {
  type ByteString,
  compareStrings,
  fromExactText,
  fromText,
  toExactText,
  toText,
} from '../../../../core/base/bytes.ts';
import type { Outcome } from '../../../../core/client/api.ts';
import {
  type EtcdRequest,
  isOneKey,
  type ReceivedResponse,
  type SignIn,
  startRevisionOf,
  type WatchRecord,
} from '../checkers/history/etcd_history.ts';
import type { OperationDetails, WorkloadPhase } from '../../../run/workload/clients.ts';
import type { StructuredMessage } from '../../../base/message.ts';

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

export type Credentials = SignIn['authenticate'];
export type AuthCall = AuthRequest | SignIn;

/**
 * A watch that a client's workload script opened, with its responses from all streams, including those after
 * a reconnect.
 */
export interface RecordedWatch extends WatchRecord {
  readonly responses: ReceivedResponse[];
}

/** A call that a program has made, as its member saw it. */
export interface ProgramCall {
  readonly call: RecordedCall<ClientRequest>;
  /** The member that got it, and the trace event that delivered it. */
  readonly server: number;
  readonly event: number;
}

/** A watch of a workload's client or of a program, from its request on. */
export interface OpenedWatch extends Pick<RecordedWatch, 'request' | 'callNs' | 'responses'> {
  /** Decreases from -1, so that it is no operation's id. */
  readonly id: number;
  readonly client: string;
  /** Undefined for a program's. */
  readonly phase: WorkloadPhase | undefined;
  /** The trace event at which the client opened it, or that delivered a program's request. */
  readonly event: number;
  /** The member that last served it, or 0. */
  server: number;
  /** Set if it has ended before it was established. */
  refusal?: { readonly atNs: number; readonly reason: string };
}

/** The calls and watches of a run's clients, and the counters that number them. */
export class CallHistory {
  readonly calls: RecordedCall[] = [];
  /** The calls about users and roles. */
  readonly authCalls: RecordedCall<AuthCall>[] = [];
  /** All calls of the workload's clients, without the recovery phase's probes. */
  readonly workloadCalls: WorkloadCall[] = [];
  readonly programCalls: ProgramCall[] = [];
  /** The watches that the checkers read. */
  readonly watches: RecordedWatch[] = [];
  /** The watches that properties read. Those include the refused ones, and lack the probes. */
  readonly openedWatches: OpenedWatch[] = [];
  /** The programs' calls and the watches that have begun or changed since a property last read them. */
  readonly changed = new Set<ProgramCall | OpenedWatch>();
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

  /** Adds a watch to `openedWatches`, and returns it. */
  openWatch(fields: Omit<OpenedWatch, 'id'>): OpenedWatch {
    const watch = { id: -1 - this.openedWatches.length, ...fields };
    this.openedWatches.push(watch);
    this.changed.add(watch);
    return watch;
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

/**
 * Returns the revision from which a watch must resume after a reconnect, given the responses received so far.
 */
export function nextRevisionOf({ request, responses }: Pick<RecordedWatch, 'request' | 'responses'>): number {
  return responses.reduce((next, { response }) => revisionAfter(next, response), request.start_revision ?? 0);
}

/** Returns the revision that a watch expects after a response, if it expected `next` before. */
export function revisionAfter(next: number, response: ReceivedResponse['response']): number {
  const received = response.events?.at(-1)?.kv.mod_revision ?? response.header.revision;
  return !response.created || next === 0 ? Math.max(next, received + 1) : next;
}

/** Returns the first revision whose changes an established watch delivers. */
export function firstRevisionOf({ request, responses }: OpenedWatch): number {
  return startRevisionOf(request) || (responses[0]?.response.header.revision ?? 0) + 1;
}

// --- The client's single-key methods that take and return strings

/**
 * Builds the etcd requests behind the workload client's string methods: `get`, `put`, `delete` and
 * `compareAndSwap` of one key.
 */
export const textRequests = {
  get: (key: string): ClientRequest => ({ kind: 'range', range: { key: fromExactText(key) } }),
  put: (key: string, value: string): ClientRequest => ({
    kind: 'put',
    put: { key: fromExactText(key), value: fromExactText(value) },
  }),
  delete: (key: string): ClientRequest => ({
    kind: 'delete_range',
    delete_range: { key: fromExactText(key) },
  }),
  /**
   * Builds a txn that writes `value` if the key's value is `expected`. A null `expected` means that the key
   * must be absent, which etcd expresses as version 0.
   */
  compareAndSwap: (name: string, expected: string | null, value: string): ClientRequest => {
    const key = fromExactText(name);
    const compare: Compare =
      expected === null
        ? { target: 'VERSION', result: 'EQUAL', key, version: 0 }
        : { target: 'VALUE', result: 'EQUAL', key, value: fromExactText(expected) };
    const put = { key, value: fromExactText(value) };
    return { kind: 'txn', txn: { compare: [compare], success: [{ kind: 'put', put }], failure: [] } };
  },
};

export interface TextResult {
  /** The value that is returned to the script. */
  readonly value: string | boolean | null;
  /** The store's revision in the response header. */
  readonly revision: number;
}

export function toTextResult(response: SuccessResponse): TextResult {
  if (response.kind === 'range') {
    const { header, kvs } = response.range;
    return { value: kvs[0] === undefined ? null : toExactText(kvs[0].value), revision: header.revision };
  }
  if (response.kind === 'put') return { value: null, revision: response.put.header.revision };
  if (response.kind === 'delete_range') {
    const { header, deleted } = response.delete_range;
    return { value: deleted > 0, revision: header.revision };
  }
  assert(response.kind === 'txn', `${response.kind} is not a response to a single-key call`);
  return { value: response.txn.succeeded, revision: response.txn.header.revision };
}
