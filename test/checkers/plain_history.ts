/**
 * Histories in the form in which files hold them (docs/reference/checkers.md, "The form of a history"): keys, values and leases are text, and what is not told
 * is left out. Tests write them like that, change them at will, and have them judged by the checkers under the checkers' own names.
 */
import { fromText } from '../../core/base/bytes.ts';
import {
  readRequest,
  readResponse,
  readWatchRequest,
  readWatchResponse,
} from '../../sim/services/etcd/checkers/history/call_json.ts';
import type * as history from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import { Fields } from '../../sim/checkers/history/file_reading.ts';
import * as json from '../../sim/services/etcd/checkers/history/json_lines.ts';
import type { Operation } from '../../sim/checkers/history/operation.ts';
import * as leases from '../../sim/services/etcd/checkers/leases.ts';
import * as sessions from '../../sim/services/etcd/checkers/sessions.ts';
import * as store from '../../sim/services/etcd/checkers/store/check.ts';
import * as values from '../../sim/services/etcd/checkers/store/without_revisions.ts';
import * as watching from '../../sim/services/etcd/checkers/watches.ts';

/** All that was recorded of a run from the outside, and what its members' disks said afterwards. */
export interface EtcdHistory {
  readonly operations: readonly EtcdOperation[];
  readonly watches: readonly WatchRecord[];
  /** What the members' WALs hold in the end. Absent: nobody looked. */
  readonly persisted?: readonly PersistedEntry[];
  /** Absent: the members' clocks ran as they should. */
  readonly clocks?: ClockBound;
}

/** How fast and how slow a member's clock may have run, in parts per million; a million slow: it stood still. */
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
  /** Absent or 0: from the next change on. */
  readonly startRevision?: number;
  readonly noPut?: boolean;
  readonly noDelete?: boolean;
  readonly prevKv?: boolean;
  readonly progressNotify?: boolean;
}

/** One watcher from its creation on, with all that it heard in the order it heard it. */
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
  /** Of the header. */
  readonly revision: number;
  readonly ns: number;
  readonly sequence: number;
  readonly events?: readonly WatchEvent[];
  /** Of a cancelled watch: the revision below which the store was compacted. */
  readonly compactRevision?: number;
  /** More of the same revision follows in the next response (a watcher that asked for fragments). */
  readonly fragment?: boolean;
}

export interface WatchEvent {
  readonly type: 'put' | 'delete';
  readonly key: string;
  /** Empty for a delete. */
  readonly value: string;
  /** Of the change. */
  readonly modRevision: number;
  readonly createRevision?: number;
  readonly version?: number;
  readonly lease?: string;
  /** Where it was told: whether the key did not exist before. */
  readonly isCreate?: boolean;
  /** Where it was asked for: the pair before the change, null if the store said that there is none (any more). */
  readonly prevKv?: Pair | null;
}

/**
 * What clients ask of etcd and what they hear, as plain data: the names of etcd's API, keys and values as text, lease ids as
 * decimal text. Left out: leases' checkpoints.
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
  /** Absent or '0': none; what the key was attached to before is detached. */
  readonly lease?: string;
  readonly prevKv?: boolean;
}

export interface RangeRequest {
  readonly kind: 'range';
  readonly key: string;
  /** Absent: `key` alone. '\0': every key from `key` on. Else [key, rangeEnd). */
  readonly rangeEnd?: string;
  /** Absent or 0: all. */
  readonly limit?: number;
  /** Absent or 0: the newest. */
  readonly revision?: number;
  /** Answered from one member's state, which may be behind: no promise about real time. */
  readonly serializable?: boolean;
  readonly countOnly?: boolean;
  readonly keysOnly?: boolean;
  /** Absent: pairs come in key order; with a target by that, ascending, but cut to the limit before that (etcd: Range). */
  readonly sortOrder?: SortOrder;
  /** Absent: the key. */
  readonly sortTarget?: SortTarget;
  /** Bounds of what is shown, both included; absent or 0: none. `count` counts what they leave out, too. */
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

/** Holds if it holds for the key, with a range for all keys that exist in it. Absent keys: values never compare, numbers are 0. */
export interface Compare {
  readonly target: CompareTarget;
  readonly result: CompareResult;
  readonly key: string;
  readonly rangeEnd?: string;
  /** Text for `value`, a lease id as text for `lease`, else a number. */
  readonly operand: string | number;
}

/** `lease` '0' lets the server choose; the answer then tells the id. `ttl` in seconds. */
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

/** A key with what was told of it. Numbers that were not told are absent; lease '0' is none. */
export interface Pair {
  readonly key: string;
  readonly value: string;
  readonly modRevision?: number;
  readonly createRevision?: number;
  readonly version?: number;
  readonly lease?: string;
}

/** What the store itself answers with an error: certainly without effect, and it says something about the state. */
export const etcdErrors = ['compacted', 'futureRevision', 'leaseNotFound', 'leaseExists'] as const;
export type EtcdError = (typeof etcdErrors)[number];

/** `revision` is the header's. It means nothing for a compaction (etcd's robustness suite ignores it there, too). */
export type EtcdResponse = EtcdAnswer & {
  /** The header's: in which term the member was that answered. */
  readonly term?: number;
};

type EtcdAnswer =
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
  /** Of all keys in the range, whatever the limit. */
  readonly count?: number;
}

interface TxnResponse {
  readonly kind: 'txn';
  readonly revision?: number;
  readonly succeeded: boolean;
  readonly results: readonly EtcdResponse[];
}

export type EtcdOperation = Operation<EtcdRequest, EtcdResponse>;

/** A put that leaves alone some of what its key holds. */
export interface KeepingPut extends PutRequest {
  readonly lease: string;
  readonly ignoreValue?: boolean;
  readonly ignoreLease?: boolean;
}

// --- as checkers read them

export function requestOf(plain: EtcdRequest): history.EtcdRequest {
  // Most of a long history is no more than that.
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
  // Not by spreading, which makes every operation an object of a shape of its own.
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

export const checkSessions = (
  operations: readonly EtcdOperation[],
  options?: sessions.SessionOptions,
): ReturnType<typeof sessions.checkSessions> => sessions.checkSessions(operations.map(operationOf), options);

export const checkWholeStore = (
  operations: readonly EtcdOperation[],
  options: Parameters<typeof values.checkWholeStore>[1],
): ReturnType<typeof values.checkWholeStore> => values.checkWholeStore(operations.map(operationOf), options);

export const isJudgedByValues = (request: EtcdRequest): boolean =>
  values.isJudgedByValues(requestOf(request));

export const writeJsonLines = (plain: EtcdHistory): string => json.writeJsonLines(historyOf(plain));
