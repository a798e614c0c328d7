/**
 * Operations and watches of etcd's v2 API, as clients observe them. Fields that a response omits are not
 * checked.
 */
import type { Operation } from '../../../../checkers/history/operation.ts';

export const v2Kinds = [
  'get',
  'set',
  'create',
  'createInOrder',
  'update',
  'refresh',
  'compareAndSwap',
  'compareAndDelete',
  'delete',
] as const;

/** `expire` is not a client request. It models a node's TTL elapsing. */
export type V2Kind = (typeof v2Kinds)[number] | 'expire';

export interface V2Request {
  readonly kind: V2Kind;
  /** An absolute path, such as `/dir/name`. For a createInOrder, the directory. */
  readonly key: string;
  readonly value?: string;
  readonly dir?: boolean;
  /** For a get, lists all levels. For a delete, removes all descendants. */
  readonly recursive?: boolean;
  readonly prevValue?: string;
  readonly prevIndex?: number;
  /** Seconds from the call. If absent, the node never expires. */
  readonly ttl?: number;
  /** For a get without quorum=true, which may return any earlier state. */
  readonly stale?: boolean;
  /**
   * The id of the operation that set the node's TTL. A change carries its own id, and an `expire` that of the
   * change it belongs to.
   */
  readonly owner?: number;
}

/** A node in a response. Omitted fields are not checked. */
export interface V2NodeView {
  readonly key?: string;
  readonly value?: string;
  readonly dir?: boolean;
  readonly createdIndex?: number;
  readonly modifiedIndex?: number;
  /** The children of a listed directory, in any order. */
  readonly nodes?: readonly V2NodeView[];
}

export type V2Response =
  | { readonly error: number }
  | { readonly error: null; readonly node: V2NodeView | null; readonly prevNode: V2NodeView | null };

export type V2Operation = Operation<V2Request, V2Response>;

export const v2Actions = [
  'create',
  'set',
  'update',
  'delete',
  'compareAndSwap',
  'compareAndDelete',
  'expire',
] as const;

export type V2Action = (typeof v2Actions)[number];

/** A change as a watcher received it. Omitted fields are not checked. */
export interface V2WatchEvent {
  /** The change's index, which is the node's modified index. */
  readonly index: number;
  readonly action: V2Action;
  readonly node: V2NodeView & { readonly key: string };
  /** Null if the event reports that there was no previous node. */
  readonly prevNode?: V2NodeView | null;
  readonly atNs: number;
}

/** One GET with wait=true, from its call to the end of its response. */
export interface V2Watch {
  readonly id: number;
  readonly client: string;
  readonly key: string;
  readonly recursive: boolean;
  readonly stream: boolean;
  /** 0 to start at the next change. */
  readonly waitIndex: number;
  readonly callNs: number;
  /** Null: it was still open when the history ended. */
  readonly returnNs: number | null;
  /** The store's index when the watch began or was rejected (X-Etcd-Index). Null if not reported. */
  readonly etcdIndex: number | null;
  readonly events: readonly V2WatchEvent[];
  /** etcd's error code if the watch was rejected, otherwise null. */
  readonly refused: number | null;
}

/** etcd's v2 error codes. */
export const V2Error = {
  keyNotFound: 100,
  testFailed: 101,
  notFile: 102,
  notDirectory: 104,
  nodeExists: 105,
  readOnly: 107,
  directoryNotEmpty: 108,
  eventIndexCleared: 401,
} as const;

export interface WatchedEvent {
  readonly watch: V2Watch;
  readonly event: V2WatchEvent;
}

export function cleanPath(path: string): string {
  const parts = path.split('/').filter((part) => part !== '' && part !== '.');
  return `/${parts.join('/')}`;
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf('/')));
}

/** Digits of the names that a createInOrder makes. */
const nameDigits = 20;

/** The name of the node that a createInOrder creates at this index. */
export function nameInOrder(index: number): string {
  return String(index).padStart(nameDigits, '0');
}
