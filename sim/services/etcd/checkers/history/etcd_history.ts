/**
 * The calls and watches of etcd clients, as the checkers read them.
 *
 * Requests and responses have the types of etcd's API (core/api): keys and values are bytes, and lease ids
 * have 64 bits. Responses may be partial, because other systems and old logs omit revisions. Bodies stay
 * nested as they arrived, so recording a call copies nothing. `call_json.ts` and `call_format.ts` convert
 * them to text.
 */
import type {
  Compare,
  PutRequest,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseHeader,
  SortTarget,
} from '../../../../../core/api/kv.ts';
import type { LeaseGrantResponse } from '../../../../../core/api/lease.ts';
import type { AuthRequest, ClientRequest, SuccessResponse } from '../../../../../core/api/rpcs.ts';
import type { RawMessage } from '../../../../../core/api/schema.ts';
import type {
  EventType,
  WatchCreateRequest,
  WatchResponse as SentWatchResponse,
} from '../../../../../core/api/watch.ts';
import type { ByteString } from '../../../../../core/base/bytes.ts';
import type { ErrorName } from '../../../../../core/api/errors.ts';
import type { Operation } from '../../../../checkers/history/operation.ts';

/** Everything that clients observed in a run, and optionally what the members' disks held afterwards. */
export interface EtcdHistory {
  readonly operations: readonly EtcdOperation[];
  readonly watches: readonly WatchRecord[];
  /** The operations that involve auth, with their users. Absent if not recorded. */
  readonly auth?: readonly AuthOperation[];
  /** The committed requests, in log order. They only guide the search. Absent if not collected. */
  readonly persisted?: readonly PersistedEntry[];
  /** The bound on clock drift. Absent if the members' clocks ran at the correct rate. */
  readonly clocks?: ClockBound;
}

export type EtcdOperation = Operation<EtcdRequest, EtcdResponse>;

export type SignIn = Extract<ClientRequest, { readonly kind: 'authenticate' }>;

/** A request that changes, queries or depends on users and roles. */
export interface AuthInput {
  /** The user that the client authenticated as, or null. */
  readonly user: ByteString | null;
  /** The password that the client authenticated with. Absent if not recorded. */
  readonly password?: ByteString;
  readonly request: AuthRequest | SignIn | RequestOp;
}

/** The response, or the error with which the request was rejected. */
export type AuthOutput = SuccessResponse | ErrorName;
export type AuthOperation = Operation<AuthInput, AuthOutput>;

/**
 * The maximum drift of a member's clock, in parts per million. A `slowPpm` of one million means a frozen
 * clock.
 */
export interface ClockBound {
  readonly fastPpm: number;
  readonly slowPpm: number;
  /** The members' election timeout, by which a new leader extends leases (default 1,000). */
  readonly electionMs?: number;
}

/** A request in the members' log, and the revision that it produced if that is known. */
export interface PersistedEntry {
  readonly request: EtcdRequest;
  readonly revision?: number;
  /**
   * Set if the simulator saw it produce that revision, and the check may rely on that. No file can state it.
   */
  readonly isObserved?: true;
}

// --- The requests that the checkers cover

export const checkedKinds = [
  'put',
  'range',
  'delete_range',
  'txn',
  'lease_grant',
  'lease_revoke',
  'lease_keep_alive',
  'compact',
] as const;

/** The requests that are checked: those that read or change keys and leases. */
export type EtcdRequest = Extract<ClientRequest, { readonly kind: (typeof checkedKinds)[number] }>;

export function isCheckedRequest(request: ClientRequest): request is EtcdRequest {
  return (checkedKinds as readonly string[]).includes(request.kind);
}

/** A message of which the model handles `Names`. If it gets another field, callers fail to compile. */
export type Modelled<Message, Names extends keyof Message> = Message & {
  readonly [Name in Exclude<keyof Message, Names>]?: never;
};

/** Whether a put keeps the key's value or lease. Such a put fails if the key does not exist. */
export function keepsSomething({ ignore_value, ignore_lease }: PutRequest): boolean {
  return ignore_value === true || ignore_lease === true;
}

/** Whether a put sets its key unconditionally and without a lease. */
export function isBlindPut(put: PutRequest): boolean {
  return (put.lease === undefined || put.lease === noLease) && !keepsSomething(put);
}

/**
 * Whether a request is served from one member's possibly stale state: a serializable range, or a txn with
 * only such ranges (etcd: Txn).
 */
export function isLocalRead(request: EtcdRequest): boolean {
  if (request.kind === 'range') return request.range.serializable === true;
  if (request.kind !== 'txn') return false;
  return [...request.txn.success, ...request.txn.failure].every(isLocalRead);
}

// --- Responses, which may be only partly recorded

export type KeyValue = RangeResponse['kvs'][number];
/** A 64-bit lease id. */
export type LeaseId = KeyValue['lease'];
export const noLease: LeaseId = 0n;

/** A key-value pair. Its revisions, version and lease are absent if the history did not record them. */
export type Pair = Pick<KeyValue, 'key' | 'value'> & Partial<KeyValue>;

export type Header = Partial<ResponseHeader>;

interface WithHeader {
  readonly header?: Header;
}

export interface RangeResult extends WithHeader {
  readonly kvs: readonly Pair[];
  readonly count?: number;
  readonly more?: boolean;
}

export interface PutResult extends WithHeader {
  /**
   * The key-value pair that the put replaced. If the request asked for it, an absent field means that the key
   * did not exist, and null means that the pair is unknown.
   */
  readonly prev_kv?: Pair | null;
}

export interface DeleteRangeResult extends WithHeader {
  readonly deleted: number;
  /** Meaningful only if the request set `prev_kv`. */
  readonly prev_kvs?: readonly Pair[];
}

export interface TxnResult extends WithHeader {
  readonly succeeded: boolean;
  readonly responses: readonly EtcdResponse[];
}

/**
 * Errors that the store itself returns, by etcd's names (core/api/errors.ts). The request had no effect, but
 * the error reveals something about the state.
 */
export const storeErrors = ['compacted', 'futureRevision', 'leaseNotFound', 'leaseExists'] as const;
export type StoreError = (typeof storeErrors)[number];

/**
 * An API response, possibly partial. A compaction's header revision is ignored, as in etcd's robustness
 * suite.
 */
export type EtcdResponse =
  | { readonly kind: 'range'; readonly range: RangeResult }
  | { readonly kind: 'put'; readonly put: PutResult }
  | { readonly kind: 'delete_range'; readonly delete_range: DeleteRangeResult }
  | { readonly kind: 'txn'; readonly txn: TxnResult }
  | {
      readonly kind: 'lease_grant';
      readonly lease_grant: WithHeader & Partial<Omit<LeaseGrantResponse, 'header'>>;
    }
  | { readonly kind: 'lease_revoke'; readonly lease_revoke: WithHeader }
  | {
      readonly kind: 'lease_keep_alive';
      readonly lease_keep_alive: WithHeader & { readonly ID?: LeaseId; readonly TTL: number };
    }
  | { readonly kind: 'compact'; readonly compact: WithHeader }
  | { readonly kind: 'error'; readonly error: StoreError };

export function headerOf(response: EtcdResponse | SuccessResponse): Header | undefined {
  return response.kind === 'error' ? undefined : (bodyOf(response) as WithHeader).header;
}

/** Returns the body of a request or a response, which is the property named by its `kind`. */
export function bodyOf(message: { readonly kind: string }): RawMessage {
  return (message as RawMessage)[message.kind] as RawMessage;
}

export function revisionOf(response: EtcdResponse | SuccessResponse): number | undefined {
  return headerOf(response)?.revision;
}

/**
 * Returns a key's key-value pair as it was before a put or a watch event. Returns null if the key did not
 * exist, and undefined if the pair was not requested or is unknown.
 */
export function pairBefore(
  { prev_kv }: Pick<WatchEvent, 'prev_kv'>,
  isRequested: boolean | undefined,
): Pair | null | undefined {
  if (prev_kv === undefined) return isRequested === true ? null : undefined;
  return prev_kv ?? undefined;
}

/** Returns the pairs that a delete removed, or undefined if they were not requested or are unknown. */
export function foundByDelete(
  { prev_kvs }: DeleteRangeResult,
  isRequested: boolean | undefined,
): readonly Pair[] | undefined {
  return isRequested !== true && prev_kvs?.length === 0 ? undefined : prev_kvs;
}

/**
 * Returns the id of the lease that a grant creates, from the response or else from the request. Returns null
 * if the id is unknown or the operation is not a grant.
 */
export function grantedLease({ input, outcome }: EtcdOperation): LeaseId | null {
  if (input.kind !== 'lease_grant') return null;
  const isKnown = outcome.status === 'ok' && outcome.output.kind === 'lease_grant';
  const lease = (isKnown ? outcome.output.lease_grant.ID : undefined) ?? input.lease_grant.ID;
  return lease ? lease : null;
}

/** A grant's TTL in seconds: from the response if known, otherwise from the request. */
export function grantedTtl({ input, outcome }: EtcdOperation): number | undefined {
  if (input.kind !== 'lease_grant') return undefined;
  const isKnown = outcome.status === 'ok' && outcome.output.kind === 'lease_grant';
  return (isKnown ? outcome.output.lease_grant.TTL : undefined) ?? input.lease_grant.TTL;
}

const million = 1_000_000;

/**
 * Returns the history with every lease TTL shortened to the real time that it lasts on the fastest allowed
 * clock. `fastPpm` is that clock's drift in parts per million. A lease may legitimately expire that early, so
 * the store check can use the result without modelling clocks.
 */
export function onFastestClock(history: EtcdHistory, fastPpm: number): EtcdHistory {
  if (fastPpm === 0) return history;
  const least = (ttl: number): number => Math.floor((ttl * 1000 * million) / (million + fastPpm)) / 1000;
  return { ...history, operations: history.operations.map((operation) => shortened(operation, least)) };
}

function shortened(operation: EtcdOperation, least: (ttl: number) => number): EtcdOperation {
  const { input, outcome } = operation;
  const request: EtcdRequest =
    input.kind === 'lease_grant'
      ? { kind: 'lease_grant', lease_grant: withLeast(input.lease_grant, least) }
      : input;
  if (outcome.status !== 'ok') return request === input ? operation : { ...operation, input: request };
  const output = withShortenedTtl(outcome.output, least);
  if (request === input && output === outcome.output) return operation;
  return { ...operation, input: request, outcome: { ...outcome, output } };
}

function withShortenedTtl(output: EtcdResponse, least: (ttl: number) => number): EtcdResponse {
  if (output.kind === 'lease_keep_alive')
    return { kind: output.kind, lease_keep_alive: withLeast(output.lease_keep_alive, least) };
  if (output.kind === 'lease_grant')
    return { kind: output.kind, lease_grant: withLeast(output.lease_grant, least) };
  return output;
}

function withLeast<Body extends { readonly TTL?: number }>(body: Body, least: (ttl: number) => number): Body {
  return body.TTL === undefined ? body : { ...body, TTL: least(body.TTL) };
}

// --- Recorded watches and their events

/** One watcher since its creation, across all streams that carried it. Responses are in arrival order. */
export interface WatchRecord {
  /** Unique among the watches of a history. */
  readonly id: number;
  readonly client?: string;
  readonly request: WatchCreateRequest;
  readonly callNs: number;
  readonly callSequence: number;
  readonly responses: readonly ReceivedResponse[];
}

/** A watch response, and when the client received it. */
export interface ReceivedResponse {
  readonly ns: number;
  readonly sequence: number;
  readonly response: WatchResponse;
}

/** A watch response, possibly partial. */
export interface WatchResponse extends Pick<
  SentWatchResponse,
  'created' | 'canceled' | 'compact_revision' | 'fragment'
> {
  readonly header: { readonly revision: number };
  /** Empty for a progress notification. Null if there were events but they were not recorded. */
  readonly events: readonly WatchEvent[] | null;
}

/** A watch event, possibly partial. */
export interface WatchEvent {
  readonly type: EventType;
  /** For a delete, only the key and the delete's revision. */
  readonly kv: Pair & { readonly mod_revision: number };
  /** The pair before the change, encoded as in `PutResult`. */
  readonly prev_kv?: Pair | null | undefined;
  /** Whether the event created the key. Set only for imported histories that lack create revisions. */
  readonly is_create?: boolean | undefined;
}

export type WatchResponseKind = 'created' | 'events' | 'progress' | 'canceled';

export function watchResponseKind({ created, canceled, events }: WatchResponse): WatchResponseKind {
  if (canceled) return 'canceled';
  if (created) return 'created';
  return events?.length === 0 ? 'progress' : 'events';
}

/**
 * Returns a watch's start revision. 0 means that the watch starts with the store's next change. A negative
 * revision is treated as 0.
 */
export function startRevisionOf({ start_revision = 0 }: WatchCreateRequest): number {
  return Math.max(0, start_revision);
}

/** The first key of a watch's range. An empty key means the smallest key (etcd: Watch). */
export function firstKeyOf({ key }: WatchCreateRequest): ByteString {
  return key === '' ? ('\0' as ByteString) : key;
}

// --- Key ranges, and the filters and sorting of range requests

/** The range end that means "to the last key" (etcd: WithFromKey). */
export const toTheEnd = '\0' as ByteString;

/** Whether a range covers only a single key. */
export function isOneKey(rangeEnd: ByteString | undefined): boolean {
  return rangeEnd === undefined || rangeEnd === '';
}

/** Whether `key` lies in the range [from, rangeEnd). Without a range end, the range contains only `from`. */
export function inRange(key: string, from: ByteString, rangeEnd: ByteString | undefined): boolean {
  if (rangeEnd === undefined || rangeEnd === '') return key === from;
  return key >= from && (rangeEnd === toTheEnd || key < rangeEnd);
}

/** The fields of a range that select its state, its keys, their order and the form of the response. */
type RangeOption =
  | 'revision'
  | 'serializable'
  | 'key'
  | 'range_end'
  | 'limit'
  | 'sort_order'
  | 'sort_target'
  | 'keys_only'
  | 'count_only';
type RangeFilter = Exclude<keyof RangeRequest, RangeOption>;
type Counters = Pick<KeyValue, 'mod_revision' | 'create_revision' | 'version'>;

/** Every other field is a filter. A bound of 0 turns it off. */
const rangeFilters: Record<RangeFilter, (pair: Counters, bound: number) => boolean> = {
  min_mod_revision: (pair, bound) => pair.mod_revision >= bound,
  max_mod_revision: (pair, bound) => pair.mod_revision <= bound,
  min_create_revision: (pair, bound) => pair.create_revision >= bound,
  max_create_revision: (pair, bound) => pair.create_revision <= bound,
};
const filterNames = Object.keys(rangeFilters) as RangeFilter[];

/** Whether a range request filters its results. */
export function isFiltered(request: RangeRequest): boolean {
  return filterNames.some((name) => request[name]);
}

/** Whether a pair passes a range's filters. */
export function passes(request: RangeRequest, pair: Counters): boolean {
  return filterNames.every((name) => !request[name] || rangeFilters[name](pair, request[name]));
}

/**
 * Returns the field and direction by which a range request sorts its results, or null for the default,
 * ascending key order.
 */
export function sortingOf({ sort_order, sort_target = 'KEY' }: RangeRequest): {
  readonly target: SortTarget;
  readonly sign: 1 | -1;
} | null {
  // Unknown enum values do not sort.
  if (typeof sort_order === 'number' || typeof sort_target === 'number') return null;
  if (sort_target === 'KEY' && sort_order !== 'DESCEND') return null;
  return { target: sort_target, sign: sort_order === 'DESCEND' ? -1 : 1 };
}

/**
 * Returns the number of pairs, in key order, that a range fetches before sorting. Without a filter or an
 * explicit sort order, etcd fetches only limit + 1.
 */
export function fetchLimit(request: RangeRequest): number {
  const { limit = 0, sort_order = 'NONE' } = request;
  return limit <= 0 || sort_order !== 'NONE' || isFiltered(request) ? Infinity : limit + 1;
}

/** Whether a range is unfiltered and in ascending key order. */
export function isInKeyOrder(request: RangeRequest): boolean {
  return sortingOf(request) === null && !isFiltered(request);
}

// --- The compares of a txn

/** The field that holds a compare's operand, by its target. */
export const operandFields = {
  VERSION: 'version',
  CREATE: 'create_revision',
  MOD: 'mod_revision',
  VALUE: 'value',
  LEASE: 'lease',
} as const;

/** Returns the value, the lease id or the number with which a compare compares. */
export function operandOf(compare: Compare): ByteString | LeaseId | number {
  return (compare as RawMessage)[operandFields[compare.target]] as ByteString | LeaseId | number;
}

/**
 * If a compare requires a single key to have an exact mod revision, returns that revision. Returns 0 if it
 * requires the key to be absent, and -1 for any other compare.
 */
export function expectedMod(compare: Compare): number {
  if (compare.result !== 'EQUAL' || !isOneKey(compare.range_end)) return -1;
  if (compare.target === 'MOD') return compare.mod_revision;
  const isAbsent =
    (compare.target === 'VERSION' && compare.version === 0) ||
    (compare.target === 'CREATE' && compare.create_revision === 0);
  return isAbsent ? 0 : -1;
}

/** Whether a compare holds. `order` is the sign of comparing the key's field with the operand. */
export function holds(result: Compare['result'], order: number): boolean {
  if (result === 'EQUAL') return order === 0;
  if (result === 'NOT_EQUAL') return order !== 0;
  return result === 'GREATER' ? order > 0 : order < 0;
}
