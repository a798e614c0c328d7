/**
 * The calls and watches of etcd's clients, as checkers read them. Requests and responses are those of etcd's API (core/api), as they were sent
 * and received: keys and values are bytes, lease ids have 64 bits. Answers may be partial, for other systems and old logs leave out revisions.
 * Their bodies are nested as they came, so that no call is copied. To put a million of them into the columns of the store's check takes a few
 * hundredths of a second longer than with flat ones. How they read as text, in files and for people, is for `call_json.ts` and
 * `call_words.ts` to say.
 */
import type {
  Compare,
  PutRequest,
  RangeRequest,
  RangeResponse,
  RequestOp,
  SortTarget,
} from '../../../../../core/api/kv.ts';
import type { AuthRequest, ClientRequest, SuccessResponse } from '../../../../../core/api/rpcs.ts';
import type {
  EventType,
  WatchCreateRequest,
  WatchResponse as SentWatchResponse,
} from '../../../../../core/api/watch.ts';
import type { ByteString } from '../../../../../core/base/bytes.ts';
import type { ErrorName } from '../../../../../core/api/errors.ts';
import type { Operation } from '../../../../checkers/history/operation.ts';

/** All that was recorded of a run from the outside, and what its members' disks said afterwards. */
export interface EtcdHistory {
  readonly operations: readonly EtcdOperation[];
  readonly watches: readonly WatchRecord[];
  /** What was asked about users and roles, and of whom. Absent: nobody wrote it down. */
  readonly auth?: readonly AuthOperation[];
  /** What the members' WALs hold in the end. Absent: nobody looked. */
  readonly persisted?: readonly PersistedEntry[];
  /** Absent: the members' clocks ran as they should. */
  readonly clocks?: ClockBound;
}

export type EtcdOperation = Operation<EtcdRequest, EtcdResponse>;

export type SignIn = Extract<ClientRequest, { readonly kind: 'authenticate' }>;

/** Something that rests on users and roles, or is about them. */
export interface AuthInput {
  /** Who the client was signed in as; null: nobody. */
  readonly user: ByteString | null;
  /** With this password. Absent: nobody wrote it down. */
  readonly password?: ByteString;
  readonly request: AuthRequest | SignIn | RequestOp;
}

/** The answer, or why the request was refused. */
export type AuthOutput = SuccessResponse | ErrorName;
export type AuthOperation = Operation<AuthInput, AuthOutput>;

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

// --- requests

const judgedKinds = [
  'put',
  'range',
  'delete_range',
  'txn',
  'lease_grant',
  'lease_revoke',
  'lease_keep_alive',
  'compact',
] as const;

/** The requests that are judged: those that change or show keys and leases. */
export type EtcdRequest = Extract<ClientRequest, { readonly kind: (typeof judgedKinds)[number] }>;

export function isJudged(request: ClientRequest): request is EtcdRequest {
  return (judgedKinds as readonly string[]).includes(request.kind);
}

/** Whether a put leaves alone some of what its key holds: then the key must exist, or else it is refused. */
export function keepsSomething({ ignore_value, ignore_lease }: PutRequest): boolean {
  return ignore_value === true || ignore_lease === true;
}

/** Whether a put sets its key to a value, whatever it held, and attaches it to no lease. */
export function isBlindPut(put: PutRequest): boolean {
  return (put.lease === undefined || put.lease === noLease) && !keepsSomething(put);
}

/** Answered from one member's state, which may be behind: a serializable range, or a txn of nothing else (etcd: Txn). */
export function isLocalRead(request: EtcdRequest): boolean {
  if (request.kind === 'range') return request.range.serializable === true;
  if (request.kind !== 'txn') return false;
  return [...request.txn.success, ...request.txn.failure].every(isLocalRead);
}

// --- answers

export type KeyValue = RangeResponse['kvs'][number];
/** 64 bits. */
export type LeaseId = KeyValue['lease'];
export const noLease: LeaseId = 0n;

/** A key with what is known of it: numbers that are not known are absent. */
export type Pair = Pick<KeyValue, 'key' | 'value'> & Partial<KeyValue>;

export interface Header {
  readonly revision?: number;
  readonly raft_term?: number;
}

interface Answered {
  readonly header?: Header;
}

export interface RangeAnswer extends Answered {
  readonly kvs: readonly Pair[];
  readonly count?: number;
  readonly more?: boolean;
}

export interface PutAnswer extends Answered {
  /** Absent where it was asked for: there was none. Null: it was asked for, and the answer is not known. */
  readonly prev_kv?: Pair | null;
}

export interface DeleteRangeAnswer extends Answered {
  readonly deleted: number;
  /** Of interest only where it was asked for. */
  readonly prev_kvs?: readonly Pair[];
}

export interface TxnAnswer extends Answered {
  readonly succeeded: boolean;
  readonly responses: readonly EtcdResponse[];
}

/** What the store itself answers with an error: certainly without effect, and it says something about the state. By etcd's names (core/api/errors.ts). */
export const storeErrors = ['compacted', 'futureRevision', 'leaseNotFound', 'leaseExists'] as const;
export type StoreError = (typeof storeErrors)[number];

/** An answer of the API, or what is known of it. A compaction's revision means nothing (etcd's robustness suite ignores it, too). */
export type EtcdResponse =
  | { readonly kind: 'range'; readonly range: RangeAnswer }
  | { readonly kind: 'put'; readonly put: PutAnswer }
  | { readonly kind: 'delete_range'; readonly delete_range: DeleteRangeAnswer }
  | { readonly kind: 'txn'; readonly txn: TxnAnswer }
  | {
      readonly kind: 'lease_grant';
      readonly lease_grant: Answered & { readonly ID?: LeaseId; readonly TTL?: number };
    }
  | { readonly kind: 'lease_revoke'; readonly lease_revoke: Answered }
  | { readonly kind: 'lease_keep_alive'; readonly lease_keep_alive: Answered & { readonly TTL: number } }
  | { readonly kind: 'compact'; readonly compact: Answered }
  | { readonly kind: 'error'; readonly error: StoreError };

export function headerOf(response: EtcdResponse | SuccessResponse): Header | undefined {
  switch (response.kind) {
    case 'put':
      return response.put.header;
    case 'range':
      return response.range.header;
    case 'txn':
      return response.txn.header;
    case 'delete_range':
      return response.delete_range.header;
    default: {
      // The kind names the one other property, which TypeScript can't follow through a union.
      const bodies = response as unknown as Readonly<Record<string, Answered | undefined>>;
      return bodies[response.kind]?.header;
    }
  }
}

export function revisionOf(response: EtcdResponse | SuccessResponse): number | undefined {
  return headerOf(response)?.revision;
}

/** The pair before a put, or before a watched change; null: there was none. Undefined: nobody asked, or the answer is not known. */
export function pairBefore(
  { prev_kv }: Pick<WatchEvent, 'prev_kv'>,
  asked: boolean | undefined,
): Pair | null | undefined {
  if (prev_kv === undefined) return asked === true ? null : undefined;
  return prev_kv ?? undefined;
}

/** The pairs that a delete found; undefined: nobody asked, or the answer is not known. */
export function foundByDelete(
  { prev_kvs }: DeleteRangeAnswer,
  asked: boolean | undefined,
): readonly Pair[] | undefined {
  return asked !== true && prev_kvs?.length === 0 ? undefined : prev_kvs;
}

/** The lease that a grant made, if that is known. */
export function grantedLease({ input, outcome }: EtcdOperation): LeaseId | null {
  if (input.kind !== 'lease_grant') return null;
  const isKnown = outcome.status === 'ok' && outcome.output.kind === 'lease_grant';
  const lease = (isKnown ? outcome.output.lease_grant.ID : undefined) ?? input.lease_grant.ID;
  return lease ? lease : null;
}

/** The time to live that a grant was answered with, in seconds; else the one that was asked for. */
export function grantedTtl({ input, outcome }: EtcdOperation): number | undefined {
  if (input.kind !== 'lease_grant') return undefined;
  const isKnown = outcome.status === 'ok' && outcome.output.kind === 'lease_grant';
  return (isKnown ? outcome.output.lease_grant.TTL : undefined) ?? input.lease_grant.TTL;
}

const million = 1_000_000;

/**
 * A history as it was promised under a bound on how fast the members' clocks ran, in parts per million: every time to live is as long as
 * the fastest clock made it, for a lease may run out by that clock. For the check of the store, which asks no more of clocks than that.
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
  const output = answered(outcome.output, least);
  if (request === input && output === outcome.output) return operation;
  return { ...operation, input: request, outcome: { ...outcome, output } };
}

function answered(output: EtcdResponse, least: (ttl: number) => number): EtcdResponse {
  if (output.kind === 'lease_keep_alive')
    return { kind: output.kind, lease_keep_alive: withLeast(output.lease_keep_alive, least) };
  if (output.kind === 'lease_grant')
    return { kind: output.kind, lease_grant: withLeast(output.lease_grant, least) };
  return output;
}

function withLeast<Body extends { readonly TTL?: number }>(body: Body, least: (ttl: number) => number): Body {
  return body.TTL === undefined ? body : { ...body, TTL: least(body.TTL) };
}

// --- watches

/** One watcher from its creation on, across all streams that carried it, with its responses in the order in which they came. */
export interface WatchRecord {
  /** Unique among the watches of a history. */
  readonly id: number;
  readonly client?: string;
  readonly request: WatchCreateRequest;
  readonly callNs: number;
  readonly callSequence: number;
  readonly responses: readonly ReceivedResponse[];
}

/** A response, and when it came. */
export interface ReceivedResponse {
  readonly ns: number;
  readonly sequence: number;
  readonly response: WatchResponse;
}

/** A watch response of the API, or what is known of it. */
export interface WatchResponse extends Pick<
  SentWatchResponse,
  'created' | 'canceled' | 'compact_revision' | 'fragment'
> {
  readonly header: { readonly revision: number };
  /** None: it tells how far the watcher has come. Null: there were some, which nobody wrote down. */
  readonly events: readonly WatchEvent[] | null;
}

/** An event of the API, or what is known of it. */
export interface WatchEvent {
  readonly type: EventType;
  /** After a delete: the key, and the delete's revision. */
  readonly kv: Pair & { readonly mod_revision: number };
  /** The pair before the change, as in `PutAnswer`. */
  readonly prev_kv?: Pair | null | undefined;
  /** In logs that leave out create revisions: whether the key did not exist before. */
  readonly is_create?: boolean | undefined;
}

export type WatchResponseKind = 'created' | 'events' | 'progress' | 'canceled';

export function watchResponseKind({ created, canceled, events }: WatchResponse): WatchResponseKind {
  if (canceled) return 'canceled';
  if (created) return 'created';
  return events?.length === 0 ? 'progress' : 'events';
}

/** The revision at which a watch is to begin; 0: with the next change, which a negative one means, too. */
export function startRevisionOf({ start_revision = 0 }: WatchCreateRequest): number {
  return Math.max(0, start_revision);
}

/** The first key of a watch's range: an empty one stands for the first of all (etcd: Watch). */
export function firstKeyOf({ key }: WatchCreateRequest): ByteString {
  return key === '' ? ('\0' as ByteString) : key;
}

// --- ranges

/** The range end that means "to the last key" (etcd: WithFromKey). */
export const toTheEnd = '\0' as ByteString;

/** Whether a range is its one key. */
export function isOneKey(rangeEnd: ByteString | undefined): boolean {
  return rangeEnd === undefined || rangeEnd === '';
}

/** Whether a key lies in a request's range: `key` alone without a range end. */
export function inRange(key: string, from: ByteString, rangeEnd: ByteString | undefined): boolean {
  if (rangeEnd === undefined || rangeEnd === '') return key === from;
  return key >= from && (rangeEnd === toTheEnd || key < rangeEnd);
}

/** Whether a range leaves out pairs by their revisions. */
export function isFiltered(request: RangeRequest): boolean {
  const { min_mod_revision = 0, max_mod_revision = 0 } = request;
  const { min_create_revision = 0, max_create_revision = 0 } = request;
  return (
    min_mod_revision !== 0 || max_mod_revision !== 0 || min_create_revision !== 0 || max_create_revision !== 0
  );
}

/** Whether a range shows a pair with these revisions. */
export function passes(request: RangeRequest, mod: number, create: number): boolean {
  return (
    isWithin(mod, request.min_mod_revision, request.max_mod_revision) &&
    isWithin(create, request.min_create_revision, request.max_create_revision)
  );
}

function isWithin(revision: number, min = 0, max = 0): boolean {
  return (min === 0 || revision >= min) && (max === 0 || revision <= max);
}

/** What a range sorts by; null: key order, ascending. */
export function sortingOf({ sort_order, sort_target = 'KEY' }: RangeRequest): {
  readonly target: SortTarget;
  readonly sign: 1 | -1;
} | null {
  // What has no name sorts nothing.
  if (typeof sort_order === 'number' || typeof sort_target === 'number') return null;
  if (sort_target === 'KEY' && sort_order !== 'DESCEND') return null;
  return { target: sort_target, sign: sort_order === 'DESCEND' ? -1 : 1 };
}

/**
 * How many pairs, in key order, a range looks at before it sorts them: one more than its limit where it neither filters nor was
 * asked for an order, for then etcd cuts to the limit first.
 */
export function lookedAtMax(request: RangeRequest): number {
  const { limit = 0, sort_order = 'NONE' } = request;
  return limit <= 0 || sort_order !== 'NONE' || isFiltered(request) ? Infinity : limit + 1;
}

/** Whether nothing but a range's bounds, limit and revision says what it shows, and in which order. */
export function isInKeyOrder(request: RangeRequest): boolean {
  return sortingOf(request) === null && !isFiltered(request);
}

// --- compares

/** The mod revision that the compare asks a single key to have, 0 for an absent key; -1 if it asks for something else. */
export function expectedMod(compare: Compare): number {
  if (compare.result !== 'EQUAL' || !isOneKey(compare.range_end)) return -1;
  if (compare.target === 'MOD') return compare.mod_revision;
  const isAbsent =
    (compare.target === 'VERSION' && compare.version === 0) ||
    (compare.target === 'CREATE' && compare.create_revision === 0);
  return isAbsent ? 0 : -1;
}

/** Whether a compare with something of a key's holds; `order`: of what the key has to what the compare gives. */
export function holds(result: Compare['result'], order: number): boolean {
  if (result === 'EQUAL') return order === 0;
  if (result === 'NOT_EQUAL') return order !== 0;
  return result === 'GREATER' ? order > 0 : order < 0;
}
