/** etcd's KV service: ranges, puts, deletes, transactions and compactions. */
import { type ByteString, emptyByteString } from '../base/bytes.ts';
import { type KeyValue, noLease } from '../store/mvcc/revision.ts';
import {
  bool,
  bytes,
  enumeration,
  enumSchema,
  int64,
  int64Id,
  type Message,
  message,
  type MessageOf,
  type MessageSchema,
  messageSchema,
  oneof,
  optional,
  repeated,
  schemaOf,
  uint64,
  uint64Id,
  unionSchema,
} from './schema.ts';

export const responseHeader = messageSchema('etcdserverpb.ResponseHeader', {
  /** The 64-bit id of the cluster. */
  cluster_id: uint64Id(1),
  /** The member that sent the response. */
  member_id: uint64Id(2),
  /** The store's revision when the request was applied. */
  revision: int64(3),
  raft_term: uint64(4),
});
/** etcd's ResponseHeader: the responding member, its raft term and the store's revision. */
export interface ResponseHeader extends MessageOf<typeof responseHeader> {}
/** The first field of every response. */
export const header = message<ResponseHeader>(1, responseHeader);

/**
 * The schema of a key-value pair. Its TypeScript type is declared by the MVCC store, which writes the same
 * encoding to the backend database.
 */
export const keyValue = schemaOf<KeyValue>('mvccpb.KeyValue', {
  key: bytes(1),
  create_revision: int64(2),
  mod_revision: int64(3),
  version: int64(4),
  value: bytes(5),
  lease: int64Id(6),
});

const sortOrder = enumSchema('etcdserverpb.RangeRequest.SortOrder', ['NONE', 'ASCEND', 'DESCEND']);
const sortTarget = enumSchema('etcdserverpb.RangeRequest.SortTarget', [
  'KEY',
  'VERSION',
  'CREATE',
  'MOD',
  'VALUE',
]);
export type SortOrder = (typeof sortOrder.names)[number];
export type SortTarget = (typeof sortTarget.names)[number];

export const rangeRequest = messageSchema('etcdserverpb.RangeRequest', {
  key: bytes(1),
  /** Absent or empty: this key alone. "\0": every key >= `key`. Otherwise keys in [key, range_end). */
  range_end: optional(bytes(2)),
  /** Largest number of pairs to return; 0 means all. */
  limit: optional(int64(3)),
  /** Reads the store as of this revision; 0 or less means now. */
  revision: optional(int64(4)),
  sort_order: optional(enumeration(5, sortOrder)),
  sort_target: optional(enumeration(6, sortTarget)),
  /** If true, the member serves the read from its local state, which may be stale. */
  serializable: optional(bool(7)),
  keys_only: optional(bool(8)),
  count_only: optional(bool(9)),
  min_mod_revision: optional(int64(10)),
  max_mod_revision: optional(int64(11)),
  min_create_revision: optional(int64(12)),
  max_create_revision: optional(int64(13)),
});
/** etcd's RangeRequest: reads `key`, or the keys in [`key`, `range_end`). */
export interface RangeRequest extends MessageOf<typeof rangeRequest> {}

export const rangeResponse = messageSchema('etcdserverpb.RangeResponse', {
  header,
  kvs: repeated(message(2, keyValue)),
  /** True if `limit` truncated the result. */
  more: bool(3),
  /** The number of keys in the range, ignoring the limit and the revision filters. */
  count: int64(4),
});
/** etcd's RangeResponse: the matching pairs in `kvs`, and their total `count`. */
export interface RangeResponse extends MessageOf<typeof rangeResponse> {}

export const putRequest = messageSchema('etcdserverpb.PutRequest', {
  key: bytes(1),
  value: optional(bytes(2)),
  /**
   * The lease to attach the key to. If absent or 0, the key has no lease afterwards, unless `ignore_lease` is
   * set.
   */
  lease: optional(int64Id(3)),
  /** If true, the response includes the previous key-value pair. */
  prev_kv: optional(bool(4)),
  /** If true, keeps the current value. Fails if the key does not exist. */
  ignore_value: optional(bool(5)),
  /** If true, keeps the current lease. Fails if the key does not exist. */
  ignore_lease: optional(bool(6)),
});
/** etcd's PutRequest: writes one key. */
export interface PutRequest extends MessageOf<typeof putRequest> {}

export const putResponse = messageSchema('etcdserverpb.PutResponse', {
  header,
  prev_kv: optional(message(2, keyValue)),
});
/** etcd's PutResponse. It has `prev_kv` only if the request set `prev_kv` and the key existed. */
export interface PutResponse extends MessageOf<typeof putResponse> {}

export const deleteRangeRequest = messageSchema('etcdserverpb.DeleteRangeRequest', {
  key: bytes(1),
  /** The exclusive end of the key range. It has the same special values as `RangeRequest.range_end`. */
  range_end: optional(bytes(2)),
  prev_kv: optional(bool(3)),
});
/** etcd's DeleteRangeRequest: deletes `key`, or the keys in [`key`, `range_end`). */
export interface DeleteRangeRequest extends MessageOf<typeof deleteRangeRequest> {}

export const deleteRangeResponse = messageSchema('etcdserverpb.DeleteRangeResponse', {
  header,
  deleted: int64(2),
  prev_kvs: repeated(message(3, keyValue)),
});
/** etcd's DeleteRangeResponse: `deleted` counts the removed keys. */
export interface DeleteRangeResponse extends MessageOf<typeof deleteRangeResponse> {}

const compareResult = enumSchema('etcdserverpb.Compare.CompareResult', [
  'EQUAL',
  'GREATER',
  'LESS',
  'NOT_EQUAL',
]);
const compareTarget = enumSchema('etcdserverpb.Compare.CompareTarget', [
  'VERSION',
  'CREATE',
  'MOD',
  'VALUE',
  'LEASE',
]);
/**
 * The operator of a txn's comparison.
 * @useDeclaredType
 */
export type CompareResult = (typeof compareResult.names)[number];
export type CompareTarget = (typeof compareTarget.names)[number];

const compareFields = {
  result: enumeration(1, compareResult),
  target: enumeration(2, compareTarget),
  key: bytes(3),
  version: oneof(int64(4)),
  create_revision: oneof(int64(5)),
  mod_revision: oneof(int64(6)),
  value: oneof(bytes(7)),
  lease: oneof(int64Id(8)),
  /**
   * The end of a key range, as in RangeRequest. If it is set, every key in the range must satisfy the
   * comparison.
   */
  range_end: optional(bytes(64)),
};
/** The wire form, in which the target appears twice: as an enum and as the oneof member that is set. */
interface RawCompare extends Message<typeof compareFields> {}
type Comparison<Target extends CompareTarget, Operand extends keyof RawCompare> = Pick<
  RawCompare,
  'key' | 'range_end'
> & { readonly target: Target; readonly result: CompareResult } & Readonly<
    Required<Pick<RawCompare, Operand>>
  >;

/** Compares a key's current field (left) with the given operand (right): GREATER means current > given. */
export type Compare =
  | Comparison<'VERSION', 'version'>
  | Comparison<'CREATE', 'create_revision'>
  | Comparison<'MOD', 'mod_revision'>
  | Comparison<'VALUE', 'value'>
  | Comparison<'LEASE', 'lease'>;

export const compare = unionSchema<Compare, RawCompare>(
  'etcdserverpb.Compare',
  'target_union',
  compareFields,
  (value) => value,
  toCompare,
);

/** As in etcd, an operand that is missing or does not match `target` counts as zero. */
function toCompare(raw: RawCompare): Compare {
  const compared = comparedField(raw);
  // Assign instead of spreading, which would take longer than the rest of decoding a txn.
  if (raw.range_end !== undefined && raw.range_end.length > 0) {
    (compared as { range_end?: ByteString }).range_end = raw.range_end;
  }
  return compared;
}

function comparedField({ result, target, key, ...raw }: RawCompare): Compare {
  if (typeof result === 'number' || typeof target === 'number') return unknownCompare(result, target, key);
  switch (target) {
    case 'VERSION':
      return { target, result, key, version: raw.version ?? 0 };
    case 'CREATE':
      return { target, result, key, create_revision: raw.create_revision ?? 0 };
    case 'MOD':
      return { target, result, key, mod_revision: raw.mod_revision ?? 0 };
    case 'VALUE':
      return { target, result, key, value: raw.value ?? emptyByteString };
    case 'LEASE':
      return { target, result, key, lease: raw.lease ?? noLease };
  }
}

/**
 * Translates a compare with an unknown enum value into a VERSION compare that has the same outcome as in
 * etcd:
 *
 * - With an unknown target, the two sides count as equal.
 * - With an unknown operator (`result`), the compare holds, except for a VALUE compare on a missing key.
 *
 * A version is 0 for a missing key and never negative, so a VERSION compare can express each case.
 */
function unknownCompare(
  result: CompareResult | number,
  target: CompareTarget | number,
  key: ByteString,
): Compare {
  const version = { target: 'VERSION', key } as const;
  if (typeof result === 'number')
    return { ...version, result: 'GREATER', version: target === 'VALUE' ? 0 : -1 };
  return result === 'EQUAL'
    ? { ...version, result: 'GREATER', version: -1 }
    : { ...version, result: 'LESS', version: 0 };
}

/** One operation of a txn. */
export type RequestOp =
  | { readonly kind: 'range'; readonly range: RangeRequest }
  | { readonly kind: 'put'; readonly put: PutRequest }
  | { readonly kind: 'delete_range'; readonly delete_range: DeleteRangeRequest }
  | { readonly kind: 'txn'; readonly txn: TxnRequest };

/**
 * Stands for a RequestOp that has none of range, put, delete_range and txn set. `validateRequest` recognizes
 * it by identity and returns `keyNotFound`.
 */
export const noOperation: RequestOp = { kind: 'put', put: { key: emptyByteString } };

const requestOpFields = {
  request_range: oneof(message(1, rangeRequest)),
  request_put: oneof(message(2, putRequest)),
  request_delete_range: oneof(message(3, deleteRangeRequest)),
  request_txn: oneof(message(4, () => txnRequest)),
};
export const requestOp: MessageSchema<RequestOp> = unionSchema<RequestOp, Message<typeof requestOpFields>>(
  'etcdserverpb.RequestOp',
  'request',
  requestOpFields,
  (op) => {
    if (op === noOperation) return {};
    if (op.kind === 'range') return { request_range: op.range };
    if (op.kind === 'put') return { request_put: op.put };
    if (op.kind === 'delete_range') return { request_delete_range: op.delete_range };
    return { request_txn: op.txn };
  },
  ({ request_range: range, request_put: put, request_delete_range: delete_range, request_txn: txn }) => {
    if (range !== undefined) return { kind: 'range', range };
    if (put !== undefined) return { kind: 'put', put };
    if (delete_range !== undefined) return { kind: 'delete_range', delete_range };
    if (txn !== undefined) return { kind: 'txn', txn };
    return noOperation;
  },
);

/**
 * Runs `success` if every compare holds, otherwise `failure`. The operations run in order and share one
 * revision.
 */
export const txnRequest = messageSchema('etcdserverpb.TxnRequest', {
  compare: repeated(message(1, compare)),
  success: repeated(message(2, requestOp)),
  failure: repeated(message(3, requestOp)),
});
/** etcd's TxnRequest: atomically runs `success` if every `compare` holds, and `failure` otherwise. */
export interface TxnRequest extends MessageOf<typeof txnRequest> {}

/**
 * Returns the txn and all nested txns, parents first. Nesting depth is unbounded, so traversals must not
 * recurse.
 */
export function txnsIn(txn: TxnRequest): readonly TxnRequest[] {
  const found = [txn];
  for (const { success, failure } of found) {
    for (const op of success) if (op.kind === 'txn') found.push(op.txn);
    for (const op of failure) if (op.kind === 'txn') found.push(op.txn);
  }
  return found;
}

/** The response to one operation of a txn. */
export type ResponseOp =
  | { readonly kind: 'range'; readonly range: RangeResponse }
  | { readonly kind: 'put'; readonly put: PutResponse }
  | { readonly kind: 'delete_range'; readonly delete_range: DeleteRangeResponse }
  | { readonly kind: 'txn'; readonly txn: TxnResponse };

const responseOpFields = {
  response_range: oneof(message(1, rangeResponse)),
  response_put: oneof(message(2, putResponse)),
  response_delete_range: oneof(message(3, deleteRangeResponse)),
  response_txn: oneof(message(4, () => txnResponse)),
};
export const responseOp: MessageSchema<ResponseOp> = unionSchema<
  ResponseOp,
  Message<typeof responseOpFields>
>(
  'etcdserverpb.ResponseOp',
  'response',
  responseOpFields,
  (op) => {
    if (op.kind === 'range') return { response_range: op.range };
    if (op.kind === 'put') return { response_put: op.put };
    if (op.kind === 'delete_range') return { response_delete_range: op.delete_range };
    return { response_txn: op.txn };
  },
  ({ response_range: range, response_put: put, response_delete_range: delete_range, response_txn: txn }) => {
    if (range !== undefined) return { kind: 'range', range };
    if (put !== undefined) return { kind: 'put', put };
    if (delete_range !== undefined) return { kind: 'delete_range', delete_range };
    if (txn !== undefined) return { kind: 'txn', txn };
    throw new RangeError('none of range, put, delete_range, txn is set');
  },
);

export const txnResponse = messageSchema('etcdserverpb.TxnResponse', {
  header,
  /** True if the `success` branch ran. */
  succeeded: bool(2),
  /** One response per operation of the chosen branch, in the same order. */
  responses: repeated(message(3, responseOp)),
});
/** etcd's TxnResponse: whether the comparisons held, and one response per operation that ran. */
export interface TxnResponse extends MessageOf<typeof txnResponse> {}

export const compactionRequest = messageSchema('etcdserverpb.CompactionRequest', {
  /** History below this revision is discarded, and reads below it fail. */
  revision: int64(1),
  /** If true, the response is sent only after the old revisions are removed from the backend. */
  physical: optional(bool(2)),
});
export interface CompactionRequest extends MessageOf<typeof compactionRequest> {}

export const compactionResponse = messageSchema('etcdserverpb.CompactionResponse', {
  header,
});
/** etcd's CompactionResponse. It has only a header. */
export interface CompactionResponse extends MessageOf<typeof compactionResponse> {}
