/**
 * Histories in the shape of the file format (docs/how-to/check-a-history.md). Keys, values and lease ids are
 * strings, and unknown fields are omitted. Tests build and mutate histories in this shape. The wrappers below
 * convert them and call the checkers of the same name.
 */
import { fromText } from '../../../../../core/base/bytes.ts';
import {
  readRequest,
  readResponse,
  readWatchRequest,
  readWatchResponse,
} from '../../../../../sim/services/etcd/checkers/history/call_json.ts';
import type * as history from '../../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { Fields } from '../../../../../sim/checkers/history/file_reading.ts';
import * as json from '../../../../../sim/services/etcd/checkers/history/json_lines.ts';
import type { Operation } from '../../../../../sim/checkers/history/operation.ts';
import * as leases from '../../../../../sim/services/etcd/checkers/leases.ts';
import * as store from '../../../../../sim/services/etcd/checkers/store/check.ts';
import * as watching from '../../../../../sim/services/etcd/checkers/watches.ts';

/** Everything that clients observed in a run, and optionally what the members' disks held afterwards. */
export interface EtcdHistory {
  readonly operations: readonly EtcdOperation[];
  readonly watches: readonly WatchRecord[];
  /** The final content of the members' WALs. Absent if not collected. */
  readonly persisted?: readonly PersistedEntry[];
  /** The bound on clock drift. Absent if the members' clocks ran at the correct rate. */
  readonly clocks?: ClockBound;
}

/**
 * The maximum drift of a member's clock, in parts per million. A `slowPpm` of one million means a frozen
 * clock.
 */
export interface ClockBound {
  readonly fastPpm: number;
  readonly slowPpm: number;
}

/** A request found in a WAL, and the revision it was applied at if it changed the store. */
export interface PersistedEntry {
  readonly request: EtcdRequest;
  readonly revision?: number;
}

export interface WatchRequest {
  readonly key: string;
  readonly rangeEnd?: string;
  /** The revision to watch from. Absent or 0 to start at the next change. */
  readonly startRevision?: number;
  readonly noPut?: boolean;
  readonly noDelete?: boolean;
  readonly prevKv?: boolean;
  readonly progressNotify?: boolean;
}

/** One watcher since its creation, with its responses in arrival order. */
export interface WatchRecord {
  /** Unique among the watches of a history. */
  readonly id: number;
  readonly client?: string;
  readonly request: WatchRequest;
  readonly callNs: number;
  readonly callSequence: number;
  readonly responses: readonly WatchResponse[];
}

export interface WatchResponse {
  readonly kind: 'created' | 'events' | 'progress' | 'canceled';
  /** The header revision. */
  readonly revision: number;
  readonly ns: number;
  readonly sequence: number;
  readonly events?: readonly WatchEvent[];
  /** For a cancelled watch, the revision below which the store was compacted. */
  readonly compactRevision?: number;
  /**
   * True if the next response continues this one with more events of the same revision. This happens only if
   * the watcher requested fragments.
   */
  readonly fragment?: boolean;
}

export interface WatchEvent {
  readonly type: 'put' | 'delete';
  readonly key: string;
  /** The new value. Empty for a delete. */
  readonly value: string;
  /** The revision of the change. */
  readonly modRevision: number;
  readonly createRevision?: number;
  readonly version?: number;
  readonly lease?: string;
  /** If reported, whether the key did not exist before. */
  readonly isCreate?: boolean;
  /** If requested, the pair before the change. Null if there was none or it was compacted. */
  readonly prevKv?: Pair | null;
}

/**
 * etcd requests and responses as plain data, with the names of etcd's API. Lease checkpoints are not covered.
 */
export type EtcdRequest =
  | PutRequest
  | RangeRequest
  | DeleteRangeRequest
  | TxnRequest
  | LeaseGrantRequest
  | LeaseRevokeRequest
  | LeaseKeepAliveRequest
  | CompactRequest;

export interface PutRequest {
  readonly kind: 'put';
  readonly key: string;
  readonly value: string;
  /**
   * The lease to attach to the key. If it is absent or '0', the put detaches the key from any lease that it
   * had.
   */
  readonly lease?: string;
  readonly prevKv?: boolean;
}

export interface RangeRequest {
  readonly kind: 'range';
  readonly key: string;
  /**
   * The exclusive end of the key range. If absent, only `key` is read. '\0' means every key from `key` on.
   */
  readonly rangeEnd?: string;
  /** The maximum number of pairs to return. Absent or 0 for no limit. */
  readonly limit?: number;
  /** The revision to read at. Absent or 0 for the newest. */
  readonly revision?: number;
  /** Served from one member's possibly stale state, without a real-time guarantee. */
  readonly serializable?: boolean;
  readonly countOnly?: boolean;
  readonly keysOnly?: boolean;
  /**
   * If absent, pairs come in key order. With only `sortTarget`, etcd applies the limit first and then sorts
   * ascending (etcd: Range).
   */
  readonly sortOrder?: SortOrder;
  /** The field to sort by. Default: the key. */
  readonly sortTarget?: SortTarget;
  /** Inclusive revision filters. Absent or 0 for none. `count` also includes the filtered keys. */
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
}

export const sortOrders = ['ascend', 'descend'] as const;
export type SortOrder = (typeof sortOrders)[number];
export const sortTargets = ['key', 'version', 'create', 'mod', 'value'] as const;
export type SortTarget = (typeof sortTargets)[number];

export interface DeleteRangeRequest {
  readonly kind: 'deleteRange';
  readonly key: string;
  readonly rangeEnd?: string;
  readonly prevKv?: boolean;
}

export interface TxnRequest {
  readonly kind: 'txn';
  readonly compares: readonly Compare[];
  readonly success: readonly TxnOperation[];
  readonly failure: readonly TxnOperation[];
}

export type TxnOperation = PutRequest | RangeRequest | DeleteRangeRequest | TxnRequest;

export type CompareTarget = 'value' | 'version' | 'create' | 'mod' | 'lease';
export type CompareResult = 'equal' | 'notEqual' | 'greater' | 'less';

/**
 * A compare on one key, or on every existing key of a range. For an absent key, value compares fail and
 * numbers are 0.
 */
export interface Compare {
  readonly target: CompareTarget;
  readonly result: CompareResult;
  readonly key: string;
  readonly rangeEnd?: string;
  /** A string for `value` and `lease`, otherwise a number. */
  readonly operand: string | number;
}

/** With `lease` '0' the server chooses the id and returns it. `ttl` is in seconds. */
interface LeaseGrantRequest {
  readonly kind: 'leaseGrant';
  readonly lease: string;
  readonly ttl?: number;
}

interface LeaseRevokeRequest {
  readonly kind: 'leaseRevoke';
  readonly lease: string;
}

interface LeaseKeepAliveRequest {
  readonly kind: 'leaseKeepAlive';
  readonly lease: string;
}

interface CompactRequest {
  readonly kind: 'compact';
  readonly revision: number;
}

/** A key-value pair. Unreported metadata is absent. Lease '0' means none. */
export interface Pair {
  readonly key: string;
  readonly value: string;
  readonly modRevision?: number;
  readonly createRevision?: number;
  readonly version?: number;
  readonly lease?: string;
}

/**
 * Errors that the store itself returns. The request had no effect, but the error reveals something about the
 * state.
 */
export const etcdErrors = ['compacted', 'futureRevision', 'leaseNotFound', 'leaseExists'] as const;
export type EtcdError = (typeof etcdErrors)[number];

/** `revision` is the header revision. It is ignored for a compaction, as in etcd's robustness suite. */
export type EtcdResponse = EtcdResult & {
  /** The Raft term of the responding member. */
  readonly term?: number;
};

type EtcdResult =
  | { readonly kind: 'put'; readonly revision?: number; readonly prevKv?: Pair | null }
  | RangeResponse
  | {
      readonly kind: 'deleteRange';
      readonly revision?: number;
      readonly deleted: number;
      readonly prevKvs?: readonly Pair[];
    }
  | TxnResponse
  | {
      readonly kind: 'leaseGrant';
      readonly revision?: number;
      readonly lease?: string;
      readonly ttl?: number;
    }
  | { readonly kind: 'leaseRevoke'; readonly revision?: number }
  | { readonly kind: 'leaseKeepAlive'; readonly revision?: number; readonly ttl: number }
  | { readonly kind: 'compact'; readonly revision?: number }
  | { readonly kind: 'error'; readonly error: EtcdError; readonly revision?: number };

export interface RangeResponse {
  readonly kind: 'range';
  readonly revision?: number;
  readonly kvs: readonly Pair[];
  /** The number of keys in the range, regardless of the limit. */
  readonly count?: number;
}

interface TxnResponse {
  readonly kind: 'txn';
  readonly revision?: number;
  readonly succeeded: boolean;
  readonly results: readonly EtcdResponse[];
}

export type EtcdOperation = Operation<EtcdRequest, EtcdResponse>;

/** A put that keeps the key's value or lease. */
export interface KeepingPut extends PutRequest {
  readonly lease: string;
  readonly ignoreValue?: boolean;
  readonly ignoreLease?: boolean;
}

// --- conversion to the checkers' types

export function requestOf(plain: EtcdRequest): history.EtcdRequest {
  // Fast path: most requests are plain puts.
  if (plain.kind === 'put' && plain.lease === undefined && plain.prevKv === undefined)
    return { kind: 'put', put: { key: fromText(plain.key), value: fromText(plain.value) } };
  return readRequest(new Fields(1, plain));
}

export function operationOf(plain: EtcdOperation): history.EtcdOperation {
  const { id, process, callNs, callSequence, returnNs, returnSequence, client } = plain;
  const input = requestOf(plain.input);
  const outcome: history.EtcdOperation['outcome'] =
    plain.outcome.status === 'ok'
      ? { status: 'ok', output: readResponse(new Fields(1, plain.outcome.output), input) }
      : plain.outcome;
  // Avoid a spread, which would give each operation its own V8 shape.
  const operation = { id, process, input, callNs, callSequence, returnNs, returnSequence, outcome };
  return client === undefined ? operation : Object.assign(operation, { client });
}

export function historyOf({ operations, watches, persisted, ...rest }: EtcdHistory): history.EtcdHistory {
  const found = persisted?.map(({ request, ...more }) => ({ request: requestOf(request), ...more }));
  return {
    ...rest,
    operations: operations.map(operationOf),
    watches: watches.map(watchOf),
    ...(found === undefined ? {} : { persisted: found }),
  };
}

function watchOf({ request: plain, responses, ...rest }: WatchRecord): history.WatchRecord {
  const request = readWatchRequest(new Fields(1, plain));
  return {
    ...rest,
    request,
    responses: responses.map(({ ns, sequence, ...response }) =>
      readWatchResponse(new Fields(1, { ...response, at: [ns, sequence] }), request),
    ),
  };
}

// --- the checkers

export const checkStore = (
  { operations, watches, persisted }: EtcdHistory,
  options: store.StoreOptions,
): store.StoreReport =>
  store.checkStore(historyOf({ operations, watches, ...(persisted && { persisted }) }), options);

export const checkWatches = (
  { operations, watches }: Pick<EtcdHistory, 'operations' | 'watches'>,
  changes: Parameters<typeof watching.checkWatches>[1],
): ReturnType<typeof watching.checkWatches> =>
  watching.checkWatches(historyOf({ operations, watches }), changes);

export const checkLeases = (
  { operations }: Pick<EtcdHistory, 'operations'>,
  options: Parameters<typeof leases.checkLeases>[1],
): ReturnType<typeof leases.checkLeases> =>
  leases.checkLeases({ operations: operations.map(operationOf) }, options);

export const writeJsonLines = (plain: EtcdHistory): string => json.writeJsonLines(historyOf(plain));
