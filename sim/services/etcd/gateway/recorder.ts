/**
 * Records the requests that pass through the gateways in the cluster's history, so that etcd's checkers also
 * cover real client libraries.
 *
 * A recorded call lasts from its arrival at the member until the member's response, which lies within the
 * interval that the program sees. Each retry is recorded as a separate call. The history is therefore valid
 * regardless of how the client library behaves.
 */
import { outcomeOf } from '../../../../core/api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../../../core/api/rpcs.ts';
import type { WatchEvent, WatchRequest, WatchResponse } from '../../../../core/api/watch.ts';
import type { ByteString } from '../../../../core/base/bytes.ts';
import type { Outcome } from '../../../../core/client/api.ts';
import { isReadOnly } from '../../../../core/client/calls.ts';
import type { Violation } from '../../../trace/violation.ts';
import type { RecordedCall, RecordedWatch } from '../clients/call_history.ts';
import { isAboutAuth } from '../checkers/auth.ts';
import { isCheckedRequest } from '../checkers/history/etcd_history.ts';
import type { Cluster } from '../builtin/cluster.ts';
import type { MemberProcess } from '../builtin/member/process.ts';

/** Records the calls of all gateways of a cluster. */
export class GatewayRecorder {
  readonly cluster: Cluster;
  /** By operation id: the trace event that delivered the request. */
  private readonly arrivals = new Map<number, number>();
  private readonly usersByToken = new Map<ByteString | undefined, RecordedCall['user']>();

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /**
   * Adds to a violation's evidence the trace events at which its requests arrived. Calls through a gateway
   * have no `invoke` events to point at.
   */
  withEvidence(violation: Violation): Violation {
    const arrivals = violation.operations
      .map((id) => this.arrivals.get(id) ?? -1)
      .filter((event) => event >= 0);
    return { ...violation, evidence: [...violation.evidence, ...arrivals] };
  }

  /**
   * Records the start of a call, and returns a function that records its response. If that function is never
   * called, the outcome is unknown.
   */
  begin(
    id: number,
    machine: MemberProcess,
    request: ClientRequest,
    token: ByteString | undefined,
  ): (response: ClientResponse) => void {
    const {
      history,
      world: { scheduler, shared },
    } = this.cluster;
    const add = <Request extends ClientRequest>(
      calls: RecordedCall<Request>[],
      recorded: Request,
    ): RecordedCall<Request> => {
      const call: RecordedCall<Request> = {
        id,
        process: history.newProcess(),
        client: shared.nameOf(machine.number),
        callNs: scheduler.nowNs,
        callSequence: history.nextSequence(),
        returnNs: -1,
        returnSequence: -1,
        request: recorded,
        user: this.usersByToken.get(token) ?? null,
        isText: false,
        outcome: null,
      };
      calls.push(call);
      this.arrivals.set(call.id, machine.cause);
      return call;
    };
    const call = isCheckedRequest(request)
      ? add(history.calls, request)
      : isAboutAuth(request)
        ? add(history.authCalls, request)
        : null;
    return (response) => {
      if (call === null) return;
      call.returnNs = scheduler.nowNs;
      call.returnSequence = history.nextSequence();
      call.outcome = classify(request, response);
      if (request.kind === 'authenticate' && response.kind === 'authenticate')
        this.usersByToken.set(response.authenticate.token, request.authenticate);
    };
  }
}

function classify(request: ClientRequest, response: ClientResponse): Outcome {
  if (response.kind !== 'error') return { status: 'ok', response };
  const mayHaveEffect = outcomeOf(response) === 'unknown' && !isReadOnly(request);
  return { status: mayHaveEffect ? 'unknown' : 'fail', message: response.message, error: response };
}

/**
 * Records the watches of one stream. If a client resumes a watch on another stream, it is recorded as a new
 * watch.
 */
export class WatchRecorder {
  private readonly cluster: Cluster;
  private readonly client: string;
  /** The pending create requests. A member responds to them in order. */
  private readonly requested: Pick<RecordedWatch, 'request' | 'callNs' | 'callSequence'>[] = [];
  /**
   * The active watches by watch id. `fragments` buffers the events of a fragmented response until its last
   * fragment arrives.
   */
  private readonly active = new Map<
    number,
    { readonly record: RecordedWatch; readonly fragments: (readonly WatchEvent[])[] }
  >();

  constructor(cluster: Cluster, client: string) {
    this.cluster = cluster;
    this.client = client;
  }

  onRequest(request: WatchRequest): void {
    const { history, world } = this.cluster;
    if (request.kind === 'create')
      this.requested.push({
        request: request.create,
        callNs: world.scheduler.nowNs,
        callSequence: history.nextSequence(),
      });
  }

  onResponse(response: WatchResponse): void {
    const { history, world } = this.cluster;
    if (response.created) {
      const creation = this.requested.shift();
      if (creation === undefined || response.canceled) return;
      const record = { ...creation, id: history.watches.length + 1, client: this.client, responses: [] };
      history.watches.push(record);
      this.active.set(response.watch_id, { record, fragments: [] });
    }
    // There may be no matching watch: the response to a progress request is addressed to the whole stream.
    const watch = this.active.get(response.watch_id);
    if (watch === undefined) return;
    if (response.canceled) this.active.delete(response.watch_id);
    watch.fragments.push(response.events);
    if (response.fragment) return;
    const events = watch.fragments.splice(0).flat();
    watch.record.responses.push({
      ns: world.scheduler.nowNs,
      sequence: history.nextSequence(),
      response: { ...response, events },
    });
  }
}
