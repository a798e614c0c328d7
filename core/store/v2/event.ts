/** Results of the v2 API: events, which describe what an operation did to a node, and errors. */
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

/** A node as it appears in an event. */
export interface NodeView {
  readonly key: ByteString;
  /** Null for a directory or a deleted node. */
  readonly value: ByteString | null;
  readonly dir: boolean;
  /** Nanoseconds since 1970; null if the node does not expire. */
  readonly expirationNs: bigint | null;
  /** Seconds left when the event was created, rounded up; 0 if the node does not expire. */
  readonly ttlSeconds: number;
  /** The children of a listed directory, sorted by key. */
  readonly nodes: readonly NodeView[];
  readonly modifiedIndex: number;
  readonly createdIndex: number;
}

/** The result of an operation. Immutable, because the history and watchers share it. */
export interface V2Event {
  readonly action: V2Action;
  readonly node: NodeView;
  readonly prevNode: NodeView | null;
  /**
   * The store's index when the event was created. For an event from the history, the index when the watch
   * began.
   */
  readonly etcdIndex: number;
  /** True if the operation only refreshed the TTL. Watchers are not notified of it. */
  readonly refresh: boolean;
}

/** A node view with only its key and indexes. */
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
 * Builds the view of a node and its descendants from any tree representation. `viewOf` converts one node and
 * `below` returns its children. It does not recurse, because directories can nest arbitrarily deep.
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

/** The event's index in the history. */
export function eventIndex(event: V2Event): number {
  return event.node.modifiedIndex;
}

/** Whether the operation created a new node, for which the v2 API responds with HTTP 201. */
export function isCreated(event: V2Event): boolean {
  return event.action === 'create' || (event.action === 'set' && event.prevNode === null);
}

/** The event's JSON as in v2 responses and snapshots: UTF-8, without a trailing newline. */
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

/**
 * The event as clients see it. As in etcd, `prefix` (such as `/1`) is stripped from keys and `refresh` is
 * hidden.
 */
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

/** The v2 error codes, named as in etcd's documentation. */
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

/** A request that the v2 store rejected. Every member rejects it in the same way. */
export class V2Error extends Error {
  override readonly name = 'V2Error';
  readonly code: V2Code;
  /** The `cause` field: usually the path that failed. May be empty. */
  readonly reason: ByteString;
  /** The store's index at the time of the error. */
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

/**
 * The error's JSON: {"errorCode","message","cause","index"}, omitting an empty cause. UTF-8, without a
 * trailing newline.
 */
export function errorJson(error: V2Error): ByteString {
  return jsonObject([
    ['errorCode', `${error.code}`],
    ['message', jsonString(error.message as ByteString)],
    ['cause', error.reason === '' ? null : jsonString(error.reason)],
    ['index', `${error.index}`],
  ]);
}
