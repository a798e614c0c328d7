/**
 * Lets workloads use etcd's v2 API. Calls run directly on a member's machine, with no network in between.
 * Operations and watches are recorded in the client's log, which the v2 checkers read.
 */
import { type ByteString, fromText, toText } from '../../../../core/base/bytes.ts';
import { nsPerSecond } from '../../../../core/limits.ts';
import type { V2Result } from '../../../../core/server/ports.ts';
import { eventIndex, type NodeView, type V2Event, withoutPrefix } from '../../../../core/store/v2/event.ts';
import {
  makeV2Request,
  type V2ReadResult,
  type V2Request as StoreRequest,
} from '../../../../core/store/v2/request.ts';
import { keysNamespace } from '../../../../core/store/v2/store.ts';
import type { V2Watcher } from '../../../../core/store/v2/watchers.ts';
import type {
  V2NodeView,
  V2Operation,
  V2Request,
  V2Response,
  V2Watch,
  V2WatchEvent,
} from '../checkers/v2/operation.ts';
import { type Script, until } from '../../../world/script.ts';
import { epochNs } from '../../../world/time.ts';

/**
 * The topics under which `addClientLog` records a v2 operation's invocation and its result. An operation
 * with no recorded result may have taken effect. `applied` has a write's result on the first member that
 * applied it, which its client may never receive.
 */
const v2Topics = { requested: 'v2-request', responded: 'v2-response', applied: 'v2-applied' } as const;

/**
 * The run's interface for v2 calls and watches: the current time, the client timeout, and a way to record
 * data for the v2 checkers.
 */
interface V2Host {
  readonly scheduler: { readonly nowNs: number };
  knob(name: 'clientTimeoutMs'): number;
  readonly world: { addClientLog(client: number, topic: string, fields: object): void };
}

/**
 * Delivers a request to a member's process. Returns false if the member does not exist or does not accept
 * requests now.
 */
type V2Sender = (member: number, call: number, request: StoreRequest) => boolean;

export class V2Calls {
  /** Set by the cluster once its processes exist. */
  sender: V2Sender = () => false;
  private readonly clusterState: V2Host;
  private readonly responses = new Map<number, { readonly response: V2Result; readonly ns: number }>();
  /** The client of each write that no member has applied, by call. */
  private readonly unapplied = new Map<number, number>();
  private last = 0;
  private sequence = 0;

  constructor(clusterState: V2Host) {
    this.clusterState = clusterState;
  }

  onResponse(call: number, response: V2Result): void {
    this.responses.set(call, { response, ns: this.clusterState.scheduler.nowNs });
  }

  /** Called whenever a member applies a v2 request. */
  onApplied({ time }: StoreRequest, result: V2Result): void {
    const id = Number(time);
    const client = this.unapplied.get(id);
    if (client === undefined || (result.kind !== 'event' && result.kind !== 'error')) return;
    this.unapplied.delete(id);
    this.record('applied', client, id, { status: 'ok', output: responseOf(result) });
  }

  /** Runs one v2 operation on a member for a client's script. */
  *call(client: number, member: number, input: V2Request): Script<V2Operation['outcome']> {
    const { clusterState } = this;
    const callNs = clusterState.scheduler.nowNs;
    const id = ++this.last;
    clusterState.world.addClientLog(client, v2Topics.requested, {
      id,
      input,
      callNs,
      callSequence: ++this.sequence,
    });
    if (input.kind !== 'get') this.unapplied.set(id, client);
    // Only a SYNC uses the field `time`, so it can carry the call's number through the log.
    if (!this.sender(member, id, { ...storeRequest(input, callNs), time: BigInt(id) }))
      return this.record('responded', client, id, { status: 'fail' });
    yield* until(() => this.responses.has(id), clusterState.knob('clientTimeoutMs'));
    const found = this.responses.get(id);
    if (found === undefined || (found.response.kind !== 'event' && found.response.kind !== 'error'))
      return { status: 'unknown' };
    return this.record(
      'responded',
      client,
      id,
      { status: 'ok', output: responseOf(found.response) },
      found.ns,
    );
  }

  private record(
    topic: 'responded' | 'applied',
    client: number,
    id: number,
    outcome: V2Operation['outcome'],
    returnNs = this.clusterState.scheduler.nowNs,
  ): V2Operation['outcome'] {
    this.clusterState.world.addClientLog(client, v2Topics[topic], {
      id,
      outcome,
      returnNs,
      returnSequence: ++this.sequence,
    });
    return outcome;
  }
}

function storeRequest({ kind, key, ...requested }: V2Request, callNs: number): StoreRequest {
  const { value, ttl, dir = false, recursive = false, prevValue = '', prevIndex = 0 } = requested;
  const path = (keysNamespace + fromText(key)) as ByteString;
  const expiration = ttl === undefined ? 0n : epochNs + BigInt(callNs + ttl * nsPerSecond);
  const fields = { path, dir, recursive, val: fromText(value ?? ''), expiration };
  const compared = { prevValue: fromText(prevValue), prevIndex: BigInt(prevIndex) };
  switch (kind) {
    case 'get':
      return makeV2Request({ ...fields, method: fromText('QGET'), quorum: true });
    case 'set':
      return makeV2Request({ ...fields, method: fromText('PUT') });
    case 'create':
      return makeV2Request({ ...fields, method: fromText('PUT'), prevExist: false });
    case 'createInOrder':
      return makeV2Request({ ...fields, method: fromText('POST') });
    case 'update':
      return makeV2Request({ ...fields, method: fromText('PUT'), prevExist: true });
    case 'refresh':
      return makeV2Request({ ...fields, method: fromText('PUT'), prevExist: true, refresh: true });
    case 'compareAndSwap':
      return makeV2Request({ ...fields, ...compared, method: fromText('PUT') });
    case 'compareAndDelete':
      return makeV2Request({ ...fields, ...compared, method: fromText('DELETE') });
    case 'delete':
      return makeV2Request({ ...fields, method: fromText('DELETE') });
    default:
      throw new RangeError(`unsupported v2 operation: ${kind}`);
  }
}

function responseOf(response: Extract<V2Result, { readonly kind: 'event' | 'error' }>): V2Response {
  if (response.kind === 'error') return { error: response.error.code };
  const { action, node, prevNode } = withoutPrefix(response.event, keysNamespace);
  return {
    error: null,
    node: viewOf(node, action === 'get'),
    prevNode: prevNode === null ? null : viewOf(prevNode, false),
  };
}

/**
 * Converts a node of the v2 store to the form that the history records. `listed` is whether to include a
 * directory's children.
 */
function viewOf(node: NodeView, listed: boolean): V2NodeView {
  const { dir, createdIndex, modifiedIndex } = node;
  return {
    key: toText(node.key),
    ...(node.value === null ? {} : { value: toText(node.value) }),
    dir,
    createdIndex,
    modifiedIndex,
    ...(listed && dir ? { nodes: node.nodes.map((each) => viewOf(each, true)) } : {}),
  };
}

/** A v2 watch request: a GET with wait=true. */
export interface V2WatchRequest {
  /** An absolute path, such as `/dir/name`. */
  readonly key: string;
  /** Whether to watch the node's descendants too (default false). */
  readonly recursive?: boolean;
  /** Whether the watch stays open after its first event (default false). */
  readonly stream?: boolean;
  /**
   * The store index from which to report changes. If absent or 0, the watch starts with the store's next
   * change.
   */
  readonly waitIndex?: number;
}

/** The member's immediate response to a watch request. */
export type V2WatchStart =
  | { readonly status: 'ok'; readonly watch: OpenV2Watch }
  /** `error` is etcd's error code, such as 401. `etcdIndex` is the store's index (X-Etcd-Index). */
  | { readonly status: 'refused'; readonly error: number; readonly etcdIndex: number }
  /** The member does not accept requests now. */
  | { readonly status: 'fail' };

/** An open v2 watch. */
export interface OpenV2Watch {
  /**
   * The watch's id, unique among the run's v2 watches. The run records the watch and its events under this
   * id, for the v2 watch checker.
   */
  readonly id: number;
  /** The store's index when the watch began (X-Etcd-Index). */
  readonly etcdIndex: number;
  /** Whether the watch has ended, so that `next` will return no more events. */
  readonly isOver: boolean;
  /** Whether the watch ended because its events were not read in time. */
  readonly isOverflown: boolean;
  /** Waits for the next event. Returns null on timeout, or if the watch has ended. */
  next(timeoutMs: number): Script<V2WatchEvent | null>;
  /** Closes the watch. */
  end(): void;
}

/**
 * The topics under which `addClientLog` records a v2 watch for the v2 checkers. `skipped` records that the
 * member installed a snapshot, which makes the watch miss changes. The simulator records it, because a client
 * cannot tell.
 */
export const v2WatchTopics = {
  requested: 'v2-watch-request',
  received: 'v2-watch-event',
  skipped: 'v2-watch-skipped',
  ended: 'v2-watch-ended',
} as const;

export type V2WatchRequested = Omit<V2Watch, 'client' | 'events' | 'returnNs'>;

/**
 * Starts a watch in a member's process. Returns null if the member does not exist or does not accept requests
 * now.
 */
type V2WatchOpener = (member: number, request: StoreRequest) => V2ReadResult | null;

export class V2Watches {
  /** Set by the cluster once its processes exist. */
  opener: V2WatchOpener = () => null;
  private readonly clusterState: V2Host;
  private readonly open = new Set<Listener>();
  private last = 0;

  constructor(clusterState: V2Host) {
    this.clusterState = clusterState;
  }

  /** Starts a v2 watch on a member for a client's script. */
  begin(client: number, member: number, request: V2WatchRequest): V2WatchStart {
    const { key, recursive = false, stream = false, waitIndex = 0 } = request;
    const path = (keysNamespace + fromText(key)) as ByteString;
    const method = fromText('GET');
    const found = this.opener(
      member,
      makeV2Request({ method, path, wait: true, recursive, stream, since: BigInt(waitIndex) }),
    );
    if (found === null || found.kind === 'event') return { status: 'fail' };
    const requested = {
      id: ++this.last,
      key,
      recursive,
      stream,
      waitIndex,
      callNs: this.clusterState.scheduler.nowNs,
    };
    if (found.kind === 'error') {
      const { code, index } = found.error;
      this.log(client, 'requested', { ...requested, etcdIndex: index, refused: code });
      this.log(client, 'ended', { id: requested.id, returnNs: requested.callNs });
      return { status: 'refused', error: code, etcdIndex: index };
    }
    const { watcher } = found;
    this.log(client, 'requested', { ...requested, etcdIndex: watcher.startIndex, refused: null });
    const watch = new Listener(this.clusterState, member, requested.id, watcher, (topic, data) => {
      this.log(client, topic, { id: requested.id, ...data });
      if (topic === 'ended') this.open.delete(watch);
    });
    this.open.add(watch);
    return { status: 'ok', watch };
  }

  /** Ends the watches of a member whose process has ended. Their unread events are lost. */
  memberDown(member: number): void {
    for (const watch of this.open) if (watch.member === member) watch.end();
  }

  /**
   * Called when a snapshot replaces the member's v2 store. As in etcd, the member's watches stay open, but
   * miss the changes that the snapshot skips over.
   */
  storeReplaced(member: number, index: number): void {
    for (const watch of this.open) if (watch.member === member) watch.skip(index);
  }

  private log(client: number, topic: keyof typeof v2WatchTopics, data: object): void {
    this.clusterState.world.addClientLog(client, v2WatchTopics[topic], data);
  }
}

type LogWatch = (topic: keyof typeof v2WatchTopics, data: object) => void;

class Listener implements OpenV2Watch {
  readonly id: number;
  readonly member: number;
  private readonly clusterState: V2Host;
  private readonly watcher: V2Watcher;
  private readonly record: LogWatch;
  private ended = false;

  constructor(clusterState: V2Host, member: number, id: number, watcher: V2Watcher, record: LogWatch) {
    this.clusterState = clusterState;
    this.id = id;
    this.member = member;
    this.watcher = watcher;
    this.record = record;
  }

  get etcdIndex(): number {
    return this.watcher.startIndex;
  }

  get isOver(): boolean {
    return this.ended;
  }

  get isOverflown(): boolean {
    return this.watcher.isOverflown;
  }

  *next(timeoutMs: number): Script<V2WatchEvent | null> {
    const { watcher } = this;
    let found: V2Event | null = null;
    yield* until(() => {
      if (!this.ended) found ??= watcher.take();
      return found !== null || watcher.isClosed;
    }, timeoutMs);
    const event = found === null ? null : eventOf(found, this.clusterState.scheduler.nowNs);
    if (event !== null) this.record('received', { event });
    // End the watch once it has nothing more to deliver: after the single event of a non-streaming watch, or
    // after the last event before an overflow.
    if (watcher.isClosed && (event === null || !watcher.stream)) this.end();
    return event;
  }

  end(): void {
    if (this.ended) return;
    this.ended = true;
    this.watcher.remove();
    this.record('ended', { returnNs: this.clusterState.scheduler.nowNs });
  }

  skip(index: number): void {
    this.record('skipped', { index });
  }
}

function eventOf(event: V2Event, atNs: number): V2WatchEvent {
  const { action, node, prevNode } = withoutPrefix(event, keysNamespace);
  return {
    index: eventIndex(event),
    // Watch events are never reads.
    action: action as Exclude<typeof action, 'get'>,
    node: { ...viewOf(node, false), key: toText(node.key) },
    prevNode: prevNode === null ? null : viewOf(prevNode, false),
    atNs,
  };
}
