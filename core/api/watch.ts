/** etcd's Watch service: one bidirectional stream that carries any number of watchers. */
import type { WatchEvent, EventType, WatchCreateRequest } from '../store/watch/messages.ts';
import { header, keyValue } from './kv.ts';
import {
  bool,
  bytes,
  enumeration,
  enumSchema,
  type Field,
  int64,
  type Message,
  message,
  type MessageOf,
  messageSchema,
  oneof,
  optional,
  repeated,
  schemaOf,
  string,
  unionSchema,
} from './schema.ts';

export type { WatchEvent, EventType, WatchCreateRequest };

const filterType = enumSchema('etcdserverpb.WatchCreateRequest.FilterType', ['NOPUT', 'NODELETE']);
const eventType = enumSchema('mvccpb.Event.EventType', ['PUT', 'DELETE']);

export const watchCreateRequest = schemaOf<WatchCreateRequest>('etcdserverpb.WatchCreateRequest', {
  key: bytes(1),
  range_end: optional(bytes(2)),
  start_revision: optional(int64(3)),
  progress_notify: optional(bool(4)),
  filters: optional(repeated(enumeration(5, filterType))),
  prev_kv: optional(bool(6)),
  watch_id: optional(int64(7)),
  fragment: optional(bool(8)),
});

export const watchCancelRequest = messageSchema('etcdserverpb.WatchCancelRequest', {
  watch_id: int64(1),
});
export interface WatchCancelRequest extends MessageOf<typeof watchCancelRequest> {}

/** Requests one progress notification that covers all watchers of the stream. */
export const watchProgressRequest = messageSchema('etcdserverpb.WatchProgressRequest', {});
export interface WatchProgressRequest extends MessageOf<typeof watchProgressRequest> {}

export type WatchRequest =
  | { readonly kind: 'create'; readonly create: WatchCreateRequest }
  | { readonly kind: 'cancel'; readonly cancel: WatchCancelRequest }
  | { readonly kind: 'progress'; readonly progress: WatchProgressRequest }
  /** No oneof member is set. The request is ignored. */
  | { readonly kind: 'none' };

const watchRequestFields = {
  create_request: oneof(message(1, watchCreateRequest)),
  cancel_request: oneof(message(2, watchCancelRequest)),
  progress_request: oneof(message(3, watchProgressRequest)),
};
export const watchRequest = unionSchema<WatchRequest, Message<typeof watchRequestFields>>(
  'etcdserverpb.WatchRequest',
  'request_union',
  watchRequestFields,
  (request) => {
    if (request.kind === 'create') return { create_request: request.create };
    if (request.kind === 'cancel') return { cancel_request: request.cancel };
    return request.kind === 'progress' ? { progress_request: request.progress } : {};
  },
  ({ create_request: create, cancel_request: cancel, progress_request: progress }) => {
    if (create !== undefined) return { kind: 'create', create };
    if (cancel !== undefined) return { kind: 'cancel', cancel };
    if (progress !== undefined) return { kind: 'progress', progress };
    return { kind: 'none' };
  },
);

export const event = schemaOf<WatchEvent>('mvccpb.Event', {
  // A server only ever sends the two known event types.
  type: enumeration(1, eventType) as Field<EventType, false>,
  kv: message(2, keyValue),
  prev_kv: optional(message(3, keyValue)),
});

export const watchResponse = messageSchema('etcdserverpb.WatchResponse', {
  header,
  /** The watcher's id, or -1 if the response is not for a specific watcher. */
  watch_id: int64(2),
  /** True if this is the response to a create request. */
  created: bool(3),
  /** True if the watcher was canceled and will receive no more events. */
  canceled: bool(4),
  /** If canceled because the start revision was compacted: the lowest revision that can be watched. */
  compact_revision: int64(5),
  cancel_reason: string(6),
  /** True if this is a fragment that the next response continues. */
  fragment: bool(7),
  events: repeated(message(11, event)),
});
export interface WatchResponse extends MessageOf<typeof watchResponse> {}
