/** Carries the requests and streams of the workload's clients to upstream members, over gRPC. */
import { errors } from '../../../../core/api/errors.ts';
import type { ClientResponse } from '../../../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../../../core/api/watch.ts';
import type { Connection, ConnectionEvents } from '../../../../core/client/balancer.ts';
import type { Route } from '../../../../core/client/calls.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { tcpOf } from '../../../run/world/tcp_bridge.ts';
import type { Exchange } from '../checkers/api/exchanges.ts';
import { WatchStream } from '../checkers/api/watch_streams.ts';
import type { ClientActor, ClientTransport } from '../clients/client_actor.ts';
import type { StreamFrame } from '../builtin/member/streams.ts';
import type { RequestEnvelope } from '../builtin/member/transport.ts';
import type { ClusterState } from '../state/cluster_state.ts';
import { CallTraffic } from './call_traffic.ts';
import { Channel, type LeaseCall, type WatchCall } from './channel.ts';
import { avoidedResponse, type IssueFilter } from './issue_filter.ts';
import type { Membership } from './membership.ts';
import type { Observations } from './observations.ts';
import type { Subject } from './subject.ts';

/** An open stream of lease renewals. */
interface RenewalStream {
  readonly call: LeaseCall;
  /** The last renewal, and the last one that had no other ahead of it. */
  newest?: Exchange;
  owed?: Exchange;
}

const isPending = (renewal?: Exchange): boolean => renewal !== undefined && renewal.response === undefined;

/** The channels of all clients. */
export class GrpcTransport implements ClientTransport {
  /** Returns the client at an endpoint. The cluster sets it once the clients exist. */
  clientAt: (endpoint: number) => ClientActor | undefined = () => undefined;
  readonly watches: ClientTransport['watches'] = {
    open: (client, route, window) => this.openStream(client, route, window),
    openForLeases: (client, route) => this.openLeaseStream(client, route),
    toMember: (stream, frame) => this.sendFrame(stream, frame),
    clientDown: (client, lostPower) => this.dropClient(client, lostPower),
  };
  /** Decodes the calls for the trace. The members' sockets need it too. */
  readonly calls = new CallTraffic();
  private readonly clusterState: ClusterState;
  private readonly membership: Membership;
  private readonly issues: IssueFilter;
  private readonly subject: Subject;
  private readonly observations: Observations;
  private readonly channels = new Map<number, Channel>();
  private readonly streams = new Map<number, WatchCall>();
  private readonly leaseStreams = new Map<number, RenewalStream>();
  /** The tokens of the users other than root. While auth is enabled, that includes the lack of a token. */
  private readonly userTokens = new Set<string | undefined>();
  private lastStream = 0;

  constructor(
    clusterState: ClusterState,
    membership: Membership,
    issues: IssueFilter,
    subject: Subject,
    observations: Observations,
  ) {
    this.observations = observations;
    this.subject = subject;
    this.issues = issues;
    this.clusterState = clusterState;
    this.membership = membership;
  }

  connect(client: number, to: number, events: ConnectionEvents): Connection {
    return this.channelOf(client).connect(to, events);
  }

  sendRequest(cause: number, to: number, envelope: RequestEnvelope, deadlineNs: number): void {
    const { client, call, operation, token } = envelope;
    const request = this.membership.withIds(envelope.request);
    const isAvoided = this.issues.avoidsRequest(request, this.userTokens.has(token));
    this.subject.onRequest(request.kind, isAvoided, this.clusterState.scheduler.nowNs);
    if (isAvoided) {
      const response = { call, operation, response: avoidedResponse };
      return this.clusterState.world.after(nsPerMs, () => this.clientAt(client)?.response(response));
    }
    const exchange = this.clusterState.exchanges.begin({ member: to, token, operation, deadlineNs }, request);
    const respond = (response: ClientResponse | null): void => {
      this.clusterState.exchanges.complete(exchange, response);
      if (
        request.kind === 'authenticate' &&
        response?.kind === 'authenticate' &&
        request.authenticate.name !== 'root'
      )
        this.userTokens.add(response.authenticate.token);
      if (response?.kind === 'auth_enable') this.userTokens.add(undefined);
      else if (response?.kind === 'auth_disable' || response === errors.authNotEnabled)
        this.userTokens.delete(undefined);
      if (response?.kind === 'lease_grant') this.clusterState.onTrigger('lease', to);
      this.clientAt(client)?.response({ call, operation, response });
    };
    const options = { ...envelope, deadlineNs, cause };
    if (envelope.stream === undefined) return this.channelOf(client).request(to, request, options, respond);
    const stream = this.leaseStreams.get(envelope.stream);
    // A member serves a stream in order, so a renewal has no deadline behind another, which may be stuck.
    if (stream === undefined || isPending(stream.newest)) this.clusterState.exchanges.release(exchange);
    else stream.owed = exchange;
    if (stream === undefined) return;
    stream.newest = exchange;
    stream.call.renew(request, options, respond);
  }

  private openLeaseStream(client: number, route: Route): number {
    const stream = ++this.lastStream;
    const call = this.channelOf(client).leaseStream(route.to, route, ({ message: reason }) => {
      if (this.forgetLeaseStream(stream) !== undefined)
        this.clientAt(client)?.frame({ stream, frame: { kind: 'closed', reason } });
    });
    this.leaseStreams.set(stream, { call });
    return stream;
  }

  /** Stops requiring a response on a stream that ends. Returns its call, unless it has ended before. */
  private forgetLeaseStream(id: number): LeaseCall | undefined {
    const { call, owed } = this.leaseStreams.get(id) ?? {};
    this.leaseStreams.delete(id);
    if (owed !== undefined) this.clusterState.exchanges.release(owed);
    return call;
  }

  private channelOf(client: number): Channel {
    const { world } = this.clusterState;
    let channel = this.channels.get(client);
    if (channel === undefined) {
      tcpOf(world).powerOn(client);
      world.recorder?.traced.add(client);
      this.channels.set(client, (channel = new Channel(world, client, this.calls)));
    }
    return channel;
  }

  private openStream(client: number, route: Route, window: number): number {
    const { to: member, token } = route;
    const stream = ++this.lastStream;
    const receive = (frame: StreamFrame): void => this.clientAt(client)?.frame({ stream, frame });
    const progress = new StreamProgress();
    const observer = new WatchStream(this.clusterState.exchanges, { member, token }, () =>
      this.clusterState.readsAtOnce(client),
    );
    const call: WatchCall = this.channelOf(client).watch(member, route, window, {
      onResponse: (response) => {
        observer.onResponse(response);
        const atNs = this.clusterState.scheduler.nowNs;
        this.observations.watchMessages.push({ stream, member, atNs, watch: response });
        if (progress.mayBeEarly(response) && this.issues.avoids('earlyProgress')) return call.take(1);
        if (response.fragment) this.clusterState.onTrigger('fragment', member);
        this.clusterState.journal?.add('watchResponse', Number(member), { client, response });
        receive({ kind: 'response', response });
      },
      onClosed: ({ message: reason }) => {
        observer.close();
        this.streams.delete(stream);
        receive({ kind: 'closed', reason });
      },
    });
    const send = (request: WatchRequest): void => {
      progress.onRequest(request);
      observer.onRequest(request);
      call.send(request);
    };
    const cancel = (): void => {
      observer.close();
      call.cancel();
    };
    this.streams.set(stream, { ...call, send, cancel });
    return stream;
  }

  private sendFrame(stream: number, frame: StreamFrame): void {
    const call = this.streams.get(stream);
    if (frame.kind === 'request') call?.send(frame.request);
    else if (frame.kind === 'taken') call?.take(frame.count);
    else if (frame.kind === 'closed') {
      (call ?? this.forgetLeaseStream(stream))?.cancel();
      this.streams.delete(stream);
    }
  }

  /** Closes the connections of a client whose process has ended. A power loss does not notify the members. */
  private dropClient(client: number, lostPower: boolean): void {
    if (lostPower) tcpOf(this.clusterState.world).powerOff(client);
    this.channels.get(client)?.close();
    this.channels.delete(client);
  }
}

/**
 * Recognizes the responses to a stream's progress requests that a member may have computed before it created
 * a watch, although they arrive after that watch's confirmation. A member ignores some requests, so only an
 * upper bound on the pending ones is known.
 */
export class StreamProgress {
  private requests = 0;
  private responses = 0;
  /** For each watch that is not confirmed yet: the number of progress requests before it. */
  private readonly creations: number[] = [];
  private newest = { requests: 0, revision: 0 };

  onRequest({ kind }: WatchRequest): void {
    if (kind === 'progress') this.requests++;
    else if (kind === 'create') this.creations.push(this.requests);
  }

  /** Must be called for each response. */
  mayBeEarly({ created, canceled, watch_id: id, header: { revision } }: WatchResponse): boolean {
    if (created) this.newest = { requests: this.creations.shift() ?? 0, revision };
    if (created || canceled || id !== -1) return false;
    return ++this.responses <= this.newest.requests && revision <= this.newest.revision;
  }
}
