/**
 * Records the calls of programs in the cluster's history, so that etcd's checkers also cover real client
 * libraries. The gateway of detcd's own etcd feeds it, and so do the sockets of upstream members.
 *
 * A recorded call lasts from its arrival at the member until the member's response, which lies within the
 * interval that the program sees. Each retry is recorded as a separate call. The history is therefore valid
 * regardless of how the client library behaves.
 */
import { outcomeOf } from '../../../../core/api/errors.ts';
import type { RequestOp } from '../../../../core/api/kv.ts';
import { type ClientRequest, type ClientResponse, isRequestOp } from '../../../../core/api/rpcs.ts';
import type { WatchEvent, WatchRequest, WatchResponse } from '../../../../core/api/watch.ts';
import { type ByteString, toText } from '../../../../core/base/bytes.ts';
import type { Outcome } from '../../../../core/client/api.ts';
import { isReadOnly } from '../../../../core/client/calls.ts';
import { dataAccessOf } from '../../../run/machines/data_access.ts';
import type { CheckReport } from '../../../run/scenario/service.ts';
import { isAboutAuth } from '../checkers/auth.ts';
import { isCheckedRequest, watchResponseKind } from '../checkers/history/etcd_history.ts';
import type { AuthCall, CallHistory, OpenedWatch, RecordedCall, RecordedWatch } from './call_history.ts';

/** The parts of a cluster that a recorder uses. */
export interface RecordedCluster {
  readonly history: CallHistory;
  readonly clusterState: { readonly scheduler: { readonly nowNs: number } };
}

/** The arrival of a request at a member. */
interface Arrival {
  /** The id of its operation. */
  readonly id: number;
  /** The name under which the history has the caller. */
  readonly client: string;
  /** The member that got it. */
  readonly server: number;
  /** The trace event that delivered it. */
  readonly event: number;
  readonly token: ByteString | undefined;
  /** Set if detcd itself has sent it, so that it is no part of what the programs exercise. */
  readonly isInspection?: true;
}

/** Records the calls that programs make to the members of one cluster. */
export class ProgramRecorder {
  readonly cluster: RecordedCluster;
  /** By operation id: the trace event that delivered the request. */
  private readonly arrivals = new Map<number, number>();
  private readonly usersByToken = new Map<ByteString | undefined, RecordedCall['user']>();

  constructor(cluster: RecordedCluster) {
    this.cluster = cluster;
    dataAccessOf(cluster.clusterState).databases.add('etcd');
  }

  /**
   * Adds to the evidence of each violation the trace events at which its requests arrived. A program's calls
   * have no `invoke` events to point at.
   */
  withEvidence(report: CheckReport): CheckReport {
    const violations = report.violations.map((violation) => {
      const arrivals = violation.operations
        .map((id) => this.arrivals.get(id) ?? -1)
        .filter((event) => event >= 0);
      return { ...violation, evidence: [...violation.evidence, ...arrivals] };
    });
    return { ...report, violations };
  }

  /**
   * Records the start of a call, and returns a function that records its response. If that function is never
   * called, the outcome is unknown.
   */
  begin(
    request: ClientRequest,
    { id, client, server, event, token, isInspection }: Arrival,
  ): (response: ClientResponse) => void {
    const {
      history,
      clusterState: { scheduler },
    } = this.cluster;
    const isChecked = isCheckedRequest(request) || isAboutAuth(request);
    const call: RecordedCall<ClientRequest> = {
      id,
      process: isChecked ? history.newProcess() : 0,
      client,
      callNs: scheduler.nowNs,
      callSequence: history.nextSequence(),
      returnNs: -1,
      returnSequence: -1,
      request,
      user: this.usersByToken.get(token) ?? null,
      isText: false,
      outcome: null,
    };
    if (isCheckedRequest(request)) history.calls.push(call as RecordedCall);
    else if (isChecked) history.authCalls.push(call as RecordedCall<AuthCall>);
    this.arrivals.set(id, event);
    const ofProgram = { call, server, event };
    if (!isInspection) {
      history.programCalls.push(ofProgram);
      history.changed.add(ofProgram);
    }
    const access = dataAccessOf({ scheduler });
    const isExercise = !isInspection && access.isMachineInService(client);
    return (response) => {
      call.returnNs = scheduler.nowNs;
      call.returnSequence = history.nextSequence();
      call.outcome = classify(request, response);
      if (!isInspection) history.changed.add(ofProgram);
      if (isRequestOp(request) && isExercise)
        for (const { key, isWrite } of keysOf(request, response))
          access.noteKey(key, { isWrite, hasFailed: response.kind === 'error' });
      if (request.kind === 'authenticate' && response.kind === 'authenticate')
        this.usersByToken.set(response.authenticate.token, request.authenticate);
    };
  }
}

/** Lists the keys of a request. A txn has those of its comparisons and of the branch that ran. */
function keysOf(request: RequestOp, response?: ClientResponse): { key: string; isWrite: boolean }[] {
  if (request.kind === 'range') return [{ key: request.range.key, isWrite: false }];
  if (request.kind === 'put') return [{ key: request.put.key, isWrite: true }];
  if (request.kind === 'delete_range') return [{ key: request.delete_range.key, isWrite: true }];
  const { compare, success, failure } = request.txn;
  const branch = response?.kind === 'txn' && !response.txn.succeeded ? failure : success;
  return [...compare.map(({ key }) => ({ key, isWrite: false })), ...branch.flatMap((op) => keysOf(op))];
}

function classify(request: ClientRequest, response: ClientResponse): Outcome {
  if (response.kind !== 'error') return { status: 'ok', response };
  const mayHaveEffect = outcomeOf(response) === 'unknown' && !isReadOnly(request);
  return { status: mayHaveEffect ? 'unknown' : 'fail', message: response.message, error: response };
}

/** The watch id of a response that is addressed to the whole stream. */
const allWatches = -1;

/** A member, with the trace event that it is handling. */
export interface ServingMember {
  readonly number: number;
  readonly cause: number;
}

/**
 * Records the watches of one stream. If a client resumes a watch on another stream, it is recorded as a new
 * watch.
 */
export class WatchRecorder {
  private readonly cluster: RecordedCluster;
  private readonly client: string;
  private readonly member: ServingMember;
  /** The pending create requests. A member responds to them in order. */
  private readonly requested: { readonly opened: OpenedWatch; readonly callSequence: number }[] = [];
  /** The history's sequence numbers of the progress requests that have had no response, oldest first. */
  private readonly progressRequests: number[] = [];
  /**
   * The active watches by watch id. `fragments` buffers the events of a fragmented response until its last
   * fragment arrives.
   */
  private readonly active = new Map<
    number,
    {
      readonly record: RecordedWatch;
      readonly opened: OpenedWatch;
      readonly fragments: (readonly WatchEvent[])[];
    }
  >();

  constructor(cluster: RecordedCluster, client: string, member: ServingMember) {
    this.member = member;
    this.cluster = cluster;
    this.client = client;
  }

  onRequest(request: WatchRequest): void {
    const { history, clusterState } = this.cluster;
    if (request.kind === 'progress') this.progressRequests.push(history.nextSequence());
    else if (request.kind === 'create')
      this.requested.push({
        opened: history.openWatch({
          client: this.client,
          phase: undefined,
          event: this.member.cause,
          server: this.member.number,
          request: request.create,
          callNs: clusterState.scheduler.nowNs,
          responses: [],
        }),
        callSequence: history.nextSequence(),
      });
  }

  onResponse(response: WatchResponse): void {
    const { history, clusterState } = this.cluster;
    if (response.created) {
      const creation = this.requested.shift();
      if (creation === undefined) return;
      const { opened, callSequence } = creation;
      if (response.canceled) {
        opened.refusal = { atNs: clusterState.scheduler.nowNs, reason: toText(response.cancel_reason) };
        history.changed.add(opened);
        return;
      }
      // Larger ids are clamped when they are decoded, so their watches could be confused.
      if (Math.abs(response.watch_id) >= Number.MAX_SAFE_INTEGER) return;
      const { request, callNs, client, responses } = opened;
      const record = { request, callNs, callSequence, id: history.watches.length + 1, client, responses };
      history.watches.push(record);
      history.programStreams.set(record, this);
      this.active.set(response.watch_id, { record, opened, fragments: [] });
    } else if (response.watch_id === allWatches && watchResponseKind(response) === 'progress')
      return this.onStreamProgress(response);
    const watch = this.active.get(response.watch_id);
    if (watch === undefined) return;
    if (response.canceled) this.active.delete(response.watch_id);
    watch.fragments.push(response.events);
    if (response.fragment) return;
    const events = watch.fragments.splice(0).flat();
    this.add(watch.opened, { ...response, events });
  }

  /**
   * A member may ignore a progress request, so the response could be to any that is open. It certainly covers
   * the watches that were requested before the oldest of them.
   */
  private onStreamProgress(response: WatchResponse): void {
    const requested = this.progressRequests.shift() ?? -1;
    for (const { record, opened, fragments } of this.active.values())
      if (record.callSequence < requested && fragments.length === 0) this.add(opened, response);
  }

  private add(watch: OpenedWatch, response: WatchResponse): void {
    const { history, clusterState } = this.cluster;
    watch.responses.push({ ns: clusterState.scheduler.nowNs, sequence: history.nextSequence(), response });
    history.changed.add(watch);
  }
}
