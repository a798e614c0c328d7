/**
 * Programs that run beside a member and use etcd's v2 API there, without a network between: their operations and their watches. What they asked
 * and heard are notes of the run, by which they are judged.
 */
import { type ByteString, fromText, toText } from '../../../core/base/bytes.ts';
import { nsPerSecond } from '../../../core/limits.ts';
import type { V2Answer } from '../../../core/server/ports.ts';
import { eventIndex, type NodeView, type V2Event, withoutPrefix } from '../../../core/store/v2/event.ts';
import {
  makeV2Request,
  type ReadV2,
  type V2Request as StoreRequest,
} from '../../../core/store/v2/request.ts';
import { keysNamespace } from '../../../core/store/v2/store.ts';
import type { V2Watcher } from '../../../core/store/v2/watchers.ts';
import type {
  V2NodeView,
  V2Operation,
  V2Request,
  V2Response,
  V2Watch,
  V2WatchEvent,
} from './checkers/v2/operation.ts';
import { type Script, until } from '../../world/script.ts';
import { epochNs } from '../../world/time.ts';

/** Note topics: an operation that was asked for, and what was told of it. One that was never told of may have happened. */
const v2Topics = { asked: 'v2-asked', told: 'v2-told' } as const;

/** The run, as far as it concerns these programs: its time, and where clients' notes are kept. */
interface Notebook {
  readonly scheduler: { readonly nowNs: number };
  knob(name: 'clientTimeoutMs'): number;
  readonly shared: { noteOf(client: number, topic: string, data: unknown): void };
}

/** Takes a request to the member's process. False: it does not run, or not yet, or the run has no such member. */
type V2Sender = (member: number, call: number, request: StoreRequest) => boolean;

export class V2Calls {
  /** Set when there are processes. */
  sender: V2Sender = () => false;
  private readonly world: Notebook;
  private readonly answers = new Map<number, { readonly answer: V2Answer; readonly ns: number }>();
  private last = 0;
  private sequence = 0;

  constructor(world: Notebook) {
    this.world = world;
  }

  answered(call: number, answer: V2Answer): void {
    this.answers.set(call, { answer, ns: this.world.scheduler.nowNs });
  }

  /** One operation at this member, as a client's script asks for it. */
  *call(client: number, member: number, input: V2Request): Script<V2Operation['outcome']> {
    const { world } = this;
    const callNs = world.scheduler.nowNs;
    const id = ++this.last;
    world.shared.noteOf(client, v2Topics.asked, { id, input, callNs, callSequence: ++this.sequence });
    if (!this.sender(member, id, storeRequest(input, callNs)))
      return this.tell(client, id, { status: 'fail' });
    yield* until(() => this.answers.has(id), world.knob('clientTimeoutMs'));
    const found = this.answers.get(id);
    if (found === undefined || (found.answer.kind !== 'event' && found.answer.kind !== 'error'))
      return { status: 'unknown' };
    return this.tell(client, id, { status: 'ok', output: responseOf(found.answer) }, found.ns);
  }

  private tell(
    client: number,
    id: number,
    outcome: V2Operation['outcome'],
    returnNs = this.world.scheduler.nowNs,
  ): V2Operation['outcome'] {
    this.world.shared.noteOf(client, v2Topics.told, {
      id,
      outcome,
      returnNs,
      returnSequence: ++this.sequence,
    });
    return outcome;
  }
}

function storeRequest({ kind, key, ...asked }: V2Request, callNs: number): StoreRequest {
  const { value, ttl, dir = false, recursive = false, prevValue = '', prevIndex = 0 } = asked;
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
      throw new RangeError(`no client asks for ${kind} here`);
  }
}

function responseOf(answer: Extract<V2Answer, { readonly kind: 'event' | 'error' }>): V2Response {
  if (answer.kind === 'error') return { error: answer.error.code };
  const { action, node, prevNode } = withoutPrefix(answer.event, keysNamespace);
  return {
    error: null,
    node: viewOf(node, action === 'get'),
    prevNode: prevNode === null ? null : viewOf(prevNode, false),
  };
}

/** `listed`: with what a directory holds. */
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

/** What a program asks for: a GET with wait=true. */
export interface V2WatchRequest {
  /** Absolute, as `/dir/name`. */
  readonly key: string;
  readonly recursive?: boolean;
  readonly stream?: boolean;
  /** Absent or 0: from the next change on. */
  readonly waitIndex?: number;
}

/** What the member tells at once. */
export type V2WatchStart =
  | { readonly status: 'ok'; readonly watch: OpenV2Watch }
  /** `error`: etcd's code, such as 401; `etcdIndex`: the store's (X-Etcd-Index). */
  | { readonly status: 'refused'; readonly error: number; readonly etcdIndex: number }
  /** The member does not serve now. */
  | { readonly status: 'fail' };

/** An answer that is still being read. */
export interface OpenV2Watch {
  /** As it is noted. */
  readonly id: number;
  /** The store's index when the watch began (X-Etcd-Index). */
  readonly etcdIndex: number;
  /** The answer has ended and is read to its end. */
  readonly isOver: boolean;
  /** It ended because its events were not fetched in time. */
  readonly isOverflown: boolean;
  /** The next event; null: none came in this time, or none will come any more. */
  next(timeoutMs: number): Script<V2WatchEvent | null>;
  /** Hangs up. */
  end(): void;
}

/** Note topics, in the order of a watch's life: `skipped` is the world's, for no client is told that a snapshot jumped over changes. */
export const v2WatchTopics = {
  asked: 'v2-watch-asked',
  heard: 'v2-watch-heard',
  skipped: 'v2-watch-skipped',
  ended: 'v2-watch-ended',
} as const;

export type V2WatchAsked = Omit<V2Watch, 'client' | 'events' | 'returnNs'>;

/** Begins a watch at the member's process. Null: it does not run, or not yet, or the run has no such member. */
type V2WatchOpener = (member: number, request: StoreRequest) => ReadV2 | null;

export class V2Watches {
  /** Set when there are processes. */
  opener: V2WatchOpener = () => null;
  private readonly world: Notebook;
  private readonly open = new Set<Listener>();
  private last = 0;

  constructor(world: Notebook) {
    this.world = world;
  }

  /** One watch at this member, as a client's script asks for it. */
  begin(client: number, member: number, request: V2WatchRequest): V2WatchStart {
    const { key, recursive = false, stream = false, waitIndex = 0 } = request;
    const path = (keysNamespace + fromText(key)) as ByteString;
    const method = fromText('GET');
    const found = this.opener(
      member,
      makeV2Request({ method, path, wait: true, recursive, stream, since: BigInt(waitIndex) }),
    );
    if (found === null || found.kind === 'event') return { status: 'fail' };
    const asked = { id: ++this.last, key, recursive, stream, waitIndex, callNs: this.world.scheduler.nowNs };
    if (found.kind === 'error') {
      const { code, index } = found.error;
      this.note(client, 'asked', { ...asked, etcdIndex: index, refused: code });
      this.note(client, 'ended', { id: asked.id, returnNs: asked.callNs });
      return { status: 'refused', error: code, etcdIndex: index };
    }
    const { watcher } = found;
    this.note(client, 'asked', { ...asked, etcdIndex: watcher.startIndex, refused: null });
    const watch = new Listener(this.world, member, asked.id, watcher, (topic, data) => {
      this.note(client, topic, { id: asked.id, ...data });
      if (topic === 'ended') this.open.delete(watch);
    });
    this.open.add(watch);
    return { status: 'ok', watch };
  }

  /** The process is gone, and with it what its watchers had not fetched. */
  memberDown(member: number): void {
    for (const watch of this.open) if (watch.member === member) watch.end();
  }

  /** A snapshot has replaced the member's store. Its watchers stay and hear nothing of what it jumped over, as etcd's. */
  storeReplaced(member: number, index: number): void {
    for (const watch of this.open) if (watch.member === member) watch.skip(index);
  }

  private note(client: number, topic: keyof typeof v2WatchTopics, data: object): void {
    this.world.shared.noteOf(client, v2WatchTopics[topic], data);
  }
}

type Tell = (topic: keyof typeof v2WatchTopics, data: object) => void;

class Listener implements OpenV2Watch {
  readonly id: number;
  readonly member: number;
  private readonly world: Notebook;
  private readonly watcher: V2Watcher;
  private readonly tell: Tell;
  private ended = false;

  constructor(world: Notebook, member: number, id: number, watcher: V2Watcher, tell: Tell) {
    this.world = world;
    this.id = id;
    this.member = member;
    this.watcher = watcher;
    this.tell = tell;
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
    const event = found === null ? null : eventOf(found, this.world.scheduler.nowNs);
    if (event !== null) this.tell('heard', { event });
    // What was to come is told: one event, or all up to where too many waited.
    if (watcher.isClosed && (event === null || !watcher.stream)) this.end();
    return event;
  }

  end(): void {
    if (this.ended) return;
    this.ended = true;
    this.watcher.remove();
    this.tell('ended', { returnNs: this.world.scheduler.nowNs });
  }

  skip(index: number): void {
    this.tell('skipped', { index });
  }
}

function eventOf(told: V2Event, atNs: number): V2WatchEvent {
  const { action, node, prevNode } = withoutPrefix(told, keysNamespace);
  return {
    index: eventIndex(told),
    // Watchers hear of changes only.
    action: action as Exclude<typeof action, 'get'>,
    node: { ...viewOf(node, false), key: toText(node.key) },
    prevNode: prevNode === null ? null : viewOf(prevNode, false),
    atNs,
  };
}
