/**
 * Operations and watches of etcd's v2 API, as clients observe them. Fields that a response omits are not
 * checked.
 */
import type { Operation } from '../../../../checkers/history/operation.ts';

/** The kind of a v2 operation. `expire` is not a client request: it models a node's TTL elapsing. */
export type V2Kind =
  | 'get'
  | 'set'
  | 'create'
  | 'createInOrder'
  | 'update'
  | 'refresh'
  | 'compareAndSwap'
  | 'compareAndDelete'
  | 'delete'
  | 'expire';

/** A request to etcd's v2 keys API. */
export interface V2Request {
  /** The operation to perform. */
  readonly kind: V2Kind;
  /** An absolute path, such as `/dir/name`. For a createInOrder, the directory. */
  readonly key: string;
  /** The value to write. */
  readonly value?: string;
  /** Whether the node is a directory. */
  readonly dir?: boolean;
  /** For a get, lists all levels. For a delete, removes all descendants. */
  readonly recursive?: boolean;
  /** For a compare-and-swap or compare-and-delete: the value that the node must have. */
  readonly prevValue?: string;
  /** For a compare-and-swap or compare-and-delete: the modified index that the node must have. */
  readonly prevIndex?: number;
  /** The node's time to live, in seconds from the call. If absent, the node never expires. */
  readonly ttl?: number;
  /** True for a get without `quorum=true`, which may return any earlier state. */
  readonly stale?: boolean;
  /**
   * Links an `expire` to the write that set the node's TTL. A write has its own operation id here, and the
   * matching `expire` has the id of that write.
   */
  readonly owner?: number;
}

/** A node in a response. Omitted fields are not checked. */
export interface V2NodeView {
  /** The node's absolute path. */
  readonly key?: string;
  /** The node's value. Directories have none. */
  readonly value?: string;
  /** Whether the node is a directory. */
  readonly dir?: boolean;
  /** The store index at which the node was created. */
  readonly createdIndex?: number;
  /** The store index of the node's last change. */
  readonly modifiedIndex?: number;
  /** The children of a listed directory, in any order. */
  readonly nodes?: readonly V2NodeView[];
}

/** A v2 error code, or the node after and before the operation. */
export type V2Response =
  | { readonly error: number }
  | { readonly error: null; readonly node: V2NodeView | null; readonly prevNode: V2NodeView | null };

/** A v2 request and its outcome, from call to response. */
export type V2Operation = Operation<V2Request, V2Response>;

/** The kind of change that a v2 watch event reports. */
export type V2Action =
  'create' | 'set' | 'update' | 'delete' | 'compareAndSwap' | 'compareAndDelete' | 'expire';

/** A change as a watcher received it. Omitted fields are not checked. */
export interface V2WatchEvent {
  /** The change's index, which is the node's modified index. */
  readonly index: number;
  /** The kind of change. */
  readonly action: V2Action;
  /** The node that changed. */
  readonly node: V2NodeView & { readonly key: string };
  /** The node before the change. Null if the event reports that there was none. */
  readonly prevNode?: V2NodeView | null;
  /** The virtual time at which the client received the event. */
  readonly atNs: number;
}

/** One GET with wait=true, from its call to the end of its response. */
export interface V2Watch {
  readonly id: number;
  readonly client: string;
  readonly key: string;
  readonly recursive: boolean;
  readonly stream: boolean;
  /** The first store index to watch from, or 0 to start at the next change. */
  readonly waitIndex: number;
  readonly callNs: number;
  /** When the watch ended, or null if it was still open at the end of the history. */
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

/** The length of the zero-padded numeric names that `createInOrder` gives to new nodes. */
const nameDigits = 20;

/** The name of the node that a createInOrder creates at this index. */
export function nameInOrder(index: number): string {
  return String(index).padStart(nameDigits, '0');
}
