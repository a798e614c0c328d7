import type { ErrorResponse } from '../../../core/api/errors.ts';
import {
  type ClientRequest,
  type ClientResponse,
  type RequestKind,
  type ResponseBodies,
  revisionHeader,
} from '../../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../../core/api/watch.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { type NodeId, nodeId, type RequestId } from '../../../core/base/ids.ts';
import { type EtcdClient, etcdClient, type Outcome, type Task } from '../../../core/client/api.ts';
import type { Connection, ConnectionEvents } from '../../../core/client/balancer.ts';
import type { Caller, ClientObserver, ClientPorts, Route } from '../../../core/client/calls.ts';
import type { WaitId } from '../../../core/client/timers.ts';
import { Client, type ClientOptions } from '../../../core/client/client.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { noLease } from '../../../core/store/mvcc/revision.ts';
import type { WatchEvent } from '../../../core/store/watch/messages.ts';

export interface Sent extends Route {
  readonly attempt: RequestId;
  readonly request: ClientRequest;
  readonly call: number;
}

export interface OpenedConnection extends Connection, ConnectionEvents {
  readonly to: number;
  readonly atMs: number;
  isRetransmitting: boolean;
  pings: number;
  isClosed: boolean;
}

export interface OpenedStream extends Route {
  readonly id: number;
  readonly window: number;
  readonly requests: WatchRequest[];
  readonly taken: number[];
  closed: boolean;
}

/** The state of a task that a test runs. */
export interface TaskState<Result> {
  done: boolean;
  result: Result | undefined;
}

/**
 * A real client connected to a fake cluster that the test controls. The test triggers every response and
 * advances the timers explicitly.
 */
export class ScriptedCluster implements ClientPorts, ClientObserver {
  nowNs = 0;
  readonly clock = {
    nowNs: (): number => this.nowNs,
    armTimer: (token: number, delayNs: number): void => {
      this.timers.push({ token, atNs: this.nowNs + delayNs });
    },
  };
  readonly random = { below: () => 0 };
  readonly sent: Sent[] = [];
  readonly connections: OpenedConnection[] = [];
  readonly streams: OpenedStream[] = [];
  readonly observed: string[] = [];
  readonly client: Client;
  readonly etcd: EtcdClient = etcdClient({ below: () => 0 });
  private timers: { readonly token: number; readonly atNs: number }[] = [];
  private readonly waiting = new Map<WaitId, (result: unknown) => void>();

  constructor(options: Partial<ClientOptions> = {}) {
    const endpoints = [1, 2, 3].map(nodeId);
    this.client = new Client(this, { endpoints, timeoutMs: 1000, ...options }, this);
    this.client.balancer.pick();
    for (const connection of this.connections) connection.onAlive();
  }

  /** Runs a task until it blocks. The test's later actions resume it. */
  run<Result>(task: Task<Result>): TaskState<Result> {
    const running: TaskState<Result> = { done: false, result: undefined };
    const go = (result: unknown): void => {
      for (let next = task.next(result); ;) {
        if (next.done === true) {
          running.done = true;
          running.result = next.value;
          return;
        }
        const begun = this.client.begin(next.value);
        if (!begun.done) {
          this.waiting.set(begun.wait, go);
          return;
        }
        next = task.next(begun.result);
      }
    };
    go(undefined);
    return running;
  }

  resume(wait: WaitId, result: unknown): void {
    const go = this.waiting.get(wait);
    this.waiting.delete(wait);
    go?.(result);
  }

  /** Advances time and fires due timers in order. */
  advance(ms: number): void {
    const untilNs = this.nowNs + Math.round(ms * nsPerMs);
    for (;;) {
      this.timers.sort((a, b) => a.atNs - b.atNs || a.token - b.token);
      const next = this.timers[0];
      if (next === undefined || next.atNs > untilNs) break;
      this.timers.shift();
      this.nowNs = next.atNs;
      this.client.onTimer(next.token);
    }
    this.nowNs = untilNs;
  }

  // --- ports

  connect(to: NodeId, events: ConnectionEvents): Connection {
    const connection: OpenedConnection = {
      ...events,
      to,
      atMs: this.nowNs / nsPerMs,
      isRetransmitting: false,
      pings: 0,
      isClosed: false,
      ping: () => void connection.pings++,
      close: () => void (connection.isClosed = true),
    };
    this.connections.push(connection);
    return connection;
  }

  /** Returns the newest connection to a member. */
  connection(to: number): OpenedConnection {
    return this.connections.findLast((each) => each.to === to) as OpenedConnection;
  }

  send(route: Route, attempt: RequestId, request: ClientRequest, call: number): void {
    this.sent.push({ ...route, attempt, request, call });
  }

  openStream(route: Route, window: number): number {
    const id = this.streams.length + 1;
    this.streams.push({ ...route, id, window, requests: [], taken: [], closed: false });
    return id;
  }

  openLeaseStream(route: Route): number {
    return this.openStream(route, 0);
  }

  sendStream(stream: number, request: WatchRequest): void {
    this.streams[stream - 1]?.requests.push(request);
  }

  takeStream(stream: number, count: number): void {
    this.streams[stream - 1]?.taken.push(count);
  }

  closeStream(stream: number): void {
    this.stream(stream).closed = true;
  }

  // --- scripted member behaviour

  get last(): Sent {
    const last = this.sent.at(-1);
    if (last === undefined) throw new Error('nothing was sent');
    return last;
  }

  /** The endpoint of each sent attempt, in order. */
  get route(): readonly number[] {
    return this.sent.map(({ to }) => to);
  }

  respond(response: ClientResponse, to: Sent = this.last): void {
    this.client.onResponse(to.attempt, response);
  }

  refuse(to: Sent = this.last): void {
    this.client.onRefused(to.attempt);
  }

  stream(id: number = this.streams.length): OpenedStream {
    const stream = this.streams[id - 1];
    if (stream === undefined) throw new Error(`there is no stream ${id}`);
    return stream;
  }

  /** Returns the most recent watch create request on the stream `id`, which defaults to the newest stream. */
  created(id?: number): Extract<WatchRequest, { kind: 'create' }>['create'] {
    const create = this.stream(id).requests.findLast((request) => request.kind === 'create');
    if (create?.kind !== 'create') throw new Error('no watch was created');
    return create.create;
  }

  sendWatchResponse(fields: Partial<WatchResponse> & { readonly revision?: number }, id?: number): void {
    const { revision = 0, ...rest } = fields;
    this.client.onStreamResponse(this.stream(id).id, {
      header: revisionHeader(revision),
      watch_id: 1,
      created: false,
      canceled: false,
      compact_revision: 0,
      cancel_reason: fromText(''),
      fragment: false,
      events: [],
      ...rest,
    });
  }

  break(id?: number, error?: ErrorResponse): void {
    this.client.onStreamClosed(this.stream(id).id, error);
  }

  // --- observer

  onInvoke(call: number, request: ClientRequest, by: Caller): void {
    this.observed.push(`invoke ${call} ${request.kind} by ${by.kind}`);
  }

  onReturn(call: number, outcome: Outcome): void {
    this.observed.push(`return ${call} ${outcome.status}`);
  }

  onWatch(watch: number): void {
    this.observed.push(`watch ${watch}`);
  }

  onWatchResumed(watch: number, revision: number): void {
    this.observed.push(`resume ${watch} at ${revision}`);
  }

  onWatchResponse(watch: number, { created, canceled, events, header }: WatchResponse): void {
    const what = created ? 'created' : canceled ? 'canceled' : `${events.length} events`;
    this.observed.push(`received ${watch} ${what} @${header.revision}`);
  }

  onWatchClosed(watch: number, { message }: ErrorResponse): void {
    this.observed.push(`closed ${watch}: ${message}`);
  }

  onWatchCanceled(watch: number): void {
    this.observed.push(`cancel ${watch}`);
  }
}

/** A success response with a default header and the given body fields. */
export function done(kind: RequestKind, body: object = {}): ClientResponse {
  const full = { header: revisionHeader(7), ...body } as unknown as ResponseBodies[RequestKind];
  return { kind, [kind]: full } as unknown as ClientResponse;
}

export function put(key: string, revision: number, value = `v${revision}`): WatchEvent {
  return {
    type: 'PUT',
    kv: {
      key: fromText(key),
      value: fromText(value),
      create_revision: revision,
      mod_revision: revision,
      version: 1,
      lease: noLease,
    },
  };
}
