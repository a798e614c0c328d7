/** The answers of the v2 API: what an operation did to which node, or why it was refused. */
import type { ByteString } from '../../base/bytes.ts';
import {
  formatTime,
  jsonObject,
  jsonString,
  listPieces,
  nestedChunks,
  objectPieces,
  type Pieces,
} from './json.ts';

export const v2Actions = [
  'get',
  'create',
  'set',
  'update',
  'delete',
  'compareAndSwap',
  'compareAndDelete',
  'expire',
] as const;
export type V2Action = (typeof v2Actions)[number];

/** A node as an event shows it. */
export interface NodeView {
  readonly key: ByteString;
  /** Null for a directory, and where the event is about a node that is gone. */
  readonly value: ByteString | null;
  readonly dir: boolean;
  /** Nanoseconds since 1970; null if the node does not expire. */
  readonly expirationNs: bigint | null;
  /** Seconds left when the event was made, rounded up; 0 if the node does not expire. */
  readonly ttlSeconds: number;
  /** What a listed directory holds, in the order of the keys. */
  readonly nodes: readonly NodeView[];
  readonly modifiedIndex: number;
  readonly createdIndex: number;
}

/** What an operation did or found. Never changed once it is made: history and watchers share it. */
export interface V2Event {
  readonly action: V2Action;
  readonly node: NodeView;
  readonly prevNode: NodeView | null;
  /** The store's index when the event was made, or, for an event out of the history, when the watch began. */
  readonly etcdIndex: number;
  /** The operation did no more than put off the expiry: watchers don't learn of it. */
  readonly refresh: boolean;
}

/** A node with nothing known but where it is and when it changed. */
export function bareNode(key: ByteString, modifiedIndex: number, createdIndex: number): NodeView {
  return {
    key,
    value: null,
    dir: false,
    expirationNs: null,
    ttlSeconds: 0,
    nodes: [],
    modifiedIndex,
    createdIndex,
  };
}

/**
 * The view of a node and of all below it, made from whatever holds them; directories may lie in each other however deep, so nothing here
 * that walks through them calls itself.
 */
export function viewTree<From>(
  root: From,
  viewOf: (from: From) => NodeView,
  below: (from: From) => readonly From[],
): NodeView {
  const open: { readonly from: From; readonly nodes: NodeView[] }[] = [];
  const show = (from: From): NodeView => {
    const nodes: NodeView[] = [];
    open.push({ from, nodes });
    return { ...viewOf(from), nodes };
  };
  const whole = show(root);
  for (const { from, nodes } of open) for (const one of below(from)) nodes.push(show(one));
  return whole;
}

/** The event's own place in the history. */
export function eventIndex(event: V2Event): number {
  return event.node.modifiedIndex;
}

/** Whether the operation made a node where none was (the v2 API then answers 201). */
export function isCreated(event: V2Event): boolean {
  return event.action === 'create' || (event.action === 'set' && event.prevNode === null);
}

/** The event as the v2 API and the snapshot print it. UTF-8, no line end. */
export function eventJson(event: V2Event): ByteString {
  return [...nestedChunks(eventPieces(event), nodePieces, Infinity)].join('') as ByteString;
}

/** The incremental form of `eventJson(withoutPrefix(event, prefix))`. */
export function clientEventChunks(
  event: V2Event,
  prefix: ByteString,
  chunkBytes: number,
): Iterable<ByteString> {
  const pieces = eventPieces({ ...event, refresh: false });
  return nestedChunks(pieces, (node) => nodePieces(stripPrefix(node, prefix)), chunkBytes);
}

function eventPieces(event: V2Event): Pieces<NodeView> {
  return objectPieces([
    ['action', jsonString(event.action as string as ByteString)],
    ['node', [event.node]],
    ['prevNode', event.prevNode === null ? null : [event.prevNode]],
    ['refresh', event.refresh ? 'true' : null],
  ]);
}

function nodePieces(node: NodeView): Pieces<NodeView> {
  return objectPieces([
    ['key', node.key === '' ? null : jsonString(node.key)],
    ['value', node.value === null ? null : jsonString(node.value)],
    ['dir', node.dir ? 'true' : null],
    ['expiration', node.expirationNs === null ? null : `"${formatTime(node.expirationNs)}"`],
    ['ttl', numberOrNothing(node.ttlSeconds)],
    ['nodes', node.nodes.length === 0 ? null : listPieces(node.nodes)],
    ['modifiedIndex', numberOrNothing(node.modifiedIndex)],
    ['createdIndex', numberOrNothing(node.createdIndex)],
  ]);
}

function numberOrNothing(value: number): string | null {
  return value === 0 ? null : `${value}`;
}

/** The event as clients see it: `prefix` (such as `/1`) is cut off each key, and `refresh` is not shown (etcd). */
export function withoutPrefix(event: V2Event, prefix: ByteString): V2Event {
  const { node, prevNode } = event;
  return {
    ...event,
    node: nodeWithoutPrefix(node, prefix),
    prevNode: prevNode === null ? null : nodeWithoutPrefix(prevNode, prefix),
    refresh: false,
  };
}

function nodeWithoutPrefix(whole: NodeView, prefix: ByteString): NodeView {
  return viewTree(
    whole,
    (node) => stripPrefix(node, prefix),
    ({ nodes }) => nodes,
  );
}

function stripPrefix(node: NodeView, prefix: ByteString): NodeView {
  return node.key.startsWith(prefix) ? { ...node, key: node.key.slice(prefix.length) as ByteString } : node;
}

/** The v2 API's numbers, by the names of its documentation. */
export const V2Code = {
  keyNotFound: 100,
  testFailed: 101,
  notFile: 102,
  notDir: 104,
  nodeExist: 105,
  keyIsPreserved: 106,
  rootReadOnly: 107,
  dirNotEmpty: 108,
  unauthorized: 110,
  valueRequired: 200,
  prevValueRequired: 201,
  ttlNotNumber: 202,
  indexNotNumber: 203,
  timeoutNotNumber: 205,
  invalidField: 209,
  invalidForm: 210,
  refreshValue: 211,
  refreshTtlRequired: 212,
  raftInternal: 300,
  leaderElect: 301,
  watcherCleared: 400,
  eventIndexCleared: 401,
} as const;
export type V2Code = (typeof V2Code)[keyof typeof V2Code];

const messages: Readonly<Record<V2Code, string>> = {
  100: 'Key not found',
  101: 'Compare failed',
  102: 'Not a file',
  104: 'Not a directory',
  105: 'Key already exists',
  106: 'The prefix of given key is a keyword in etcd',
  107: 'Root is read only',
  108: 'Directory not empty',
  110: 'The request requires user authentication',
  200: 'Value is Required in POST form',
  201: 'PrevValue is Required in POST form',
  202: 'The given TTL in POST form is not a number',
  203: 'The given index in POST form is not a number',
  205: 'The given timeout in POST form is not a number',
  209: 'Invalid field',
  210: 'Invalid POST form',
  211: 'Value provided on refresh',
  212: 'A TTL must be provided on refresh',
  300: 'Raft Internal Error',
  301: 'During Leader Election',
  400: 'watcher is cleared due to etcd recovery',
  401: 'The event in requested index is outdated and cleared',
};

const badRequest = 400;
const httpStatuses: ReadonlyMap<V2Code, number> = new Map<V2Code, number>([
  [V2Code.keyNotFound, 404],
  [V2Code.notFile, 403],
  [V2Code.dirNotEmpty, 403],
  [V2Code.unauthorized, 401],
  [V2Code.testFailed, 412],
  [V2Code.nodeExist, 412],
  [V2Code.raftInternal, 500],
  [V2Code.leaderElect, 500],
]);

/** A request that the v2 store refuses. The same request is refused alike on every member. */
export class V2Error extends Error {
  override readonly name = 'V2Error';
  readonly code: V2Code;
  /** Mostly the path at which it failed; empty if there is nothing to say. */
  readonly reason: ByteString;
  /** The store's index when it refused. */
  readonly index: number;

  constructor(code: V2Code, reason: ByteString, index: number) {
    super(messages[code]);
    this.code = code;
    this.reason = reason;
    this.index = index;
  }

  get httpStatus(): number {
    return httpStatuses.get(this.code) ?? badRequest;
  }
}

/** The error as the v2 API prints it: {"errorCode","message","cause","index"}; an empty cause is left out. UTF-8, no line end. */
export function errorJson(error: V2Error): ByteString {
  return jsonObject([
    ['errorCode', `${error.code}`],
    ['message', jsonString(error.message as ByteString)],
    ['cause', error.reason === '' ? null : jsonString(error.reason)],
    ['index', `${error.index}`],
  ]);
}
