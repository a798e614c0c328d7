/** The watch protocol's messages: etcdserverpb requests and responses, and their events. */
import type { ByteString } from '../../base/bytes.ts';
import type { KeyValue } from '../mvcc/revision.ts';

/** An event type to filter out. An unknown enum value is kept as a number and filters nothing. */
export type WatchFilter = 'NOPUT' | 'NODELETE' | number;

/** etcdserverpb.WatchCreateRequest. */
export interface WatchCreateRequest {
  /** The key to watch, or the start of the range. */
  readonly key: ByteString;
  /** Absent or empty: this key alone. "\0": every key >= `key`. Otherwise keys in [key, range_end). */
  readonly range_end?: ByteString;
  /**
   * The first revision to watch, which may be in the past or the future. If absent or 0, the watch starts
   * with the next change.
   */
  readonly start_revision?: number;
  /** If true, the watcher periodically gets an empty response that reports its progress. */
  readonly progress_notify?: boolean;
  /** The event types to omit (default: none). */
  readonly filters?: readonly WatchFilter[];
  /** If true, events include the previous pair, unless it was compacted. */
  readonly prev_kv?: boolean;
  /** Must be unique within the stream. If absent or 0, the stream assigns one. */
  readonly watch_id?: number;
  /** If true, large responses may be split, even within a revision. */
  readonly fragment?: boolean;
}

/** Whether a watch event is a write or a deletion. */
export type EventType = 'PUT' | 'DELETE';

/** mvccpb.Event: one change of one key. Immutable, and shared by all watchers that get it. */
export interface WatchEvent {
  /** Whether the key was written or deleted. */
  readonly type: EventType;
  /** For a delete, holds only the key and the delete's revision as `mod_revision`. */
  readonly kv: KeyValue;
  /** The pair before the change, if the watch requested it and the key existed. */
  readonly prev_kv?: KeyValue;
}

/** etcdserverpb.WatchResponse, with only the revision in place of the header. */
export interface WatchResponse {
  /**
   * The header revision. In a progress notification, all events up to it have been sent. 0 if the watcher was
   * canceled by compaction.
   */
  readonly revision: number;
  /** `noWatchId` if the response is not for a specific watcher. */
  readonly watch_id: number;
  /** True in the response to a create request. */
  readonly created: boolean;
  /** True if the watcher was canceled or its creation was rejected. No more responses follow. */
  readonly canceled: boolean;
  /** If compaction canceled the watcher, the oldest revision that can still be watched; otherwise 0. */
  readonly compact_revision: number;
  readonly cancel_reason: ByteString;
  /** True if this response continues in the next one. */
  readonly fragment: boolean;
  readonly events: readonly WatchEvent[];
}

/** The watch id in responses that are not for a specific watcher (clientv3.InvalidWatchID). */
export const noWatchId = -1;
