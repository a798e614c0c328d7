/**
 * Executes ranges, puts, deletes and transactions on the store. The result depends only on the store, the
 * leases and the request, never on the member, its clock or randomness.
 *
 * A transaction is planned before it runs. All branches, including nested ones, are chosen from the state
 * before the transaction, and every step is validated. No step can fail after that, so the transaction is
 * atomic and takes one revision.
 */
import { type ErrorResponse, errors } from '../api/errors.ts';
import type {
  Compare,
  CompareResult,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseOp,
  SortTarget,
  TxnRequest,
  TxnResponse,
} from '../api/kv.ts';
import { type ClientResponse, revisionHeader } from '../api/rpcs.ts';
import { assert, assertDefined, unreachable } from '../base/assert.ts';
import { compareNumbers, compareStrings, emptyByteString } from '../base/bytes.ts';
import { type BugSwitches, noBugs } from '../bugs.ts';
import { rangeResponseBytesMax } from '../limits.ts';
import { keyRange, KeySet, type KeyValue, type LeaseId, noLease } from '../store/mvcc/revision.ts';
import { checkRevision, type ReadView } from '../store/mvcc/state.ts';
import type { MvccStore, WriteTxn } from '../store/mvcc/store.ts';

/**
 * Executes one committed request. A request that fails validation leaves the store unchanged. Response
 * headers hold only the revision; `withMember` fills in the rest. If `isAwaited` is false, a txn skips the
 * reads that only its response needs.
 */
export function applyRequest(
  store: MvccStore,
  request: RequestOp,
  leases: LeaseSet = noLeases,
  bugs: BugSwitches = noBugs,
  isAwaited = true,
): ClientResponse {
  if (request.kind === 'range') return applyRange(store, request.range);
  if (request.kind === 'txn') return applyTxn(store, request.txn, leases, bugs, isAwaited);
  if (request.kind === 'put') {
    const error = checkPut(store, request.put, leases);
    if (error !== null) return error;
  }
  const txn = store.write();
  const response: ClientResponse =
    request.kind === 'put'
      ? { kind: 'put', put: applyPut(txn, request.put) }
      : { kind: 'delete_range', delete_range: applyDeleteRange(txn, request.delete_range) };
  txn.end();
  return response;
}

/** The leases that a put may attach to. A ReadonlySet of ids satisfies this interface. */
interface LeaseSet {
  has(lease: LeaseId): boolean;
}

const noLeases: LeaseSet = { has: () => false };

// --- Executing range requests

function applyRange(store: MvccStore, range: RangeRequest): ClientResponse {
  const error = checkRevision(store, range.revision ?? 0);
  if (error !== null) return revisionErrors[error];
  const response = executeRange(store, range);
  return pairsBytes(response.kvs) > rangeResponseBytesMax
    ? errors.responseTooLarge
    : { kind: 'range', range: response };
}

const revisionErrors: { readonly [Error in 'compacted' | 'future']: ErrorResponse } = {
  compacted: errors.compacted,
  future: errors.futureRevision,
};

/** Executes a range. The caller has checked that its revision is readable. */
function executeRange(view: ReadView, request: RangeRequest): RangeResponse {
  const limit = Math.max(request.limit ?? 0, 0);
  // Filtering and sorting need all pairs. Otherwise fetch one pair beyond the limit, to set the response's
  // `more` flag.
  const needsAll = (request.sort_order ?? 'NONE') !== 'NONE' || hasFilter(request);
  const found = view.range(keyRange(request.key, request.range_end), {
    revision: request.revision ?? 0,
    limit: needsAll || limit === 0 ? 0 : limit + 1,
    countOnly: request.count_only === true,
  });
  const wanted = hasFilter(request) ? found.kvs.filter((kv) => passes(kv, request)) : found.kvs;
  sortPairs(wanted, request);
  const more = limit > 0 && wanted.length > limit;
  const kvs = more ? wanted.slice(0, limit) : wanted;
  return {
    header: revisionHeader(found.revision),
    kvs: request.keys_only === true ? kvs.map(withoutValue) : kvs,
    more,
    count: found.count,
  };
}

/** Per-pair overhead in a response, so that many small pairs also count towards the size limit. */
const pairOverheadBytes = 64;

function pairsBytes(kvs: readonly KeyValue[]): number {
  let bytes = kvs.length * pairOverheadBytes;
  for (const { key, value } of kvs) bytes += key.length + value.length;
  return bytes;
}

function hasFilter(request: RangeRequest): boolean {
  return (
    (request.min_mod_revision ?? 0) !== 0 ||
    (request.max_mod_revision ?? 0) !== 0 ||
    (request.min_create_revision ?? 0) !== 0 ||
    (request.max_create_revision ?? 0) !== 0
  );
}

function passes(kv: KeyValue, request: RangeRequest): boolean {
  return (
    within(kv.mod_revision, request.min_mod_revision, request.max_mod_revision) &&
    within(kv.create_revision, request.min_create_revision, request.max_create_revision)
  );
}

/** Whether `revision` is within the inclusive bounds. A bound of 0 means unbounded. */
function within(revision: number, min = 0, max = 0): boolean {
  return (min === 0 || revision >= min) && (max === 0 || revision <= max);
}

/**
 * Sorts the pairs in place. If the request has a sort target other than KEY but no sort order, the pairs are
 * sorted ascending. As in etcd, that sort sees only the pairs that were fetched under the limit. Ties stay in
 * key order, whereas etcd leaves their order unspecified for more than a dozen pairs.
 */
function sortPairs(kvs: KeyValue[], request: RangeRequest): void {
  const target = request.sort_target ?? 'KEY';
  const order = request.sort_order ?? 'NONE';
  // An unknown order or target (a raw enum number) leaves the pairs unsorted.
  if (typeof order === 'number' || typeof target === 'number') return;
  if (order === 'NONE' && target === 'KEY') return;
  const sign = order === 'DESCEND' ? -1 : 1;
  kvs.sort((a, b) => sign * compareBy(target, a, b) || compareStrings(a.key, b.key));
}

function compareBy(target: SortTarget, a: KeyValue, b: KeyValue): number {
  switch (target) {
    case 'KEY':
      return compareStrings(a.key, b.key);
    case 'VERSION':
      return compareNumbers(a.version, b.version);
    case 'CREATE':
      return compareNumbers(a.create_revision, b.create_revision);
    case 'MOD':
      return compareNumbers(a.mod_revision, b.mod_revision);
    case 'VALUE':
      return compareStrings(a.value, b.value);
    default:
      return unreachable(target);
  }
}

function withoutValue(kv: KeyValue): KeyValue {
  return { ...kv, value: emptyByteString };
}

// --- Executing puts and deletes

/** Returns the error for a standalone put, or null. As in etcd, the lease is checked before the key. */
function checkPut(view: ReadView, put: PutRequest, leases: LeaseSet): ErrorResponse | null {
  return checkLease(put, leases) ?? checkKept(put, () => keyExists(view, put));
}

function checkLease(put: PutRequest, leases: LeaseSet): ErrorResponse | null {
  const lease = put.lease ?? noLease;
  return lease === noLease || leases.has(lease) ? null : errors.leaseNotFound;
}

/**
 * Returns `keyNotFound` if the put keeps the key's current value or lease (`ignore_value`, `ignore_lease`)
 * but the key does not exist. Otherwise returns null.
 */
function checkKept(put: PutRequest, exists: () => boolean): ErrorResponse | null {
  const keeps = put.ignore_value === true || put.ignore_lease === true;
  return keeps && !exists() ? errors.keyNotFound : null;
}

function keyExists(view: ReadView, put: PutRequest): boolean {
  return view.range(keyRange(put.key), { countOnly: true }).count > 0;
}

/** Puts a pair after `checkPut` allowed it. */
function applyPut(txn: WriteTxn, request: PutRequest): PutResponse {
  const keepsSomething = request.ignore_value === true || request.ignore_lease === true;
  const before: KeyValue | undefined =
    keepsSomething || request.prev_kv === true ? txn.range(keyRange(request.key)).kvs[0] : undefined;
  const kept = keepsSomething
    ? assertDefined(before, 'the existing pair for a put with ignore_value or ignore_lease')
    : undefined;
  const value = request.ignore_value === true ? kept?.value : request.value;
  const lease = request.ignore_lease === true ? kept?.lease : request.lease;
  const revision = txn.put(request.key, value ?? emptyByteString, lease ?? noLease);
  const header = revisionHeader(revision);
  return request.prev_kv === true && before !== undefined ? { header, prev_kv: before } : { header };
}

function applyDeleteRange(txn: WriteTxn, request: DeleteRangeRequest): DeleteRangeResponse {
  const range = keyRange(request.key, request.range_end);
  const prev_kvs = request.prev_kv === true ? txn.range(range).kvs : [];
  const deleted = txn.deleteRange(range);
  return { header: revisionHeader(txn.currentRevision), deleted, prev_kvs };
}

// --- transactions: plan, validate, execute

function applyTxn(
  store: MvccStore,
  request: TxnRequest,
  leases: LeaseSet,
  bugs: BugSwitches,
  isAwaited: boolean,
): ClientResponse {
  const plan = planTxn(store, request);
  const error = checkPlan(store, plan, leases);
  if (error !== null) {
    if (bugs.has('partial-txn')) putSome(store, plan);
    return error;
  }
  const txn = store.write();
  const response = runTxn(txn, plan, isAwaited);
  const revision = txn.end();
  if (response === null) return errors.responseTooLarge;
  return { kind: 'txn', txn: { ...response, header: revisionHeader(revision) } };
}

/**
 * A txn with all branches chosen, flattened into steps. `begin` and `end` delimit each txn. The log may hold
 * arbitrarily deep nesting, so no code here recurses.
 *
 *     if a then { put x, if b then { get y } else { get z }, put v }
 *     -> begin a, put x, begin b, get y, end, put v, end
 */
type TxnPlan = readonly TxnStep[];

type TxnStep =
  | { readonly kind: 'range'; readonly range: RangeRequest }
  | { readonly kind: 'put'; readonly put: PutRequest }
  | { readonly kind: 'delete_range'; readonly delete_range: DeleteRangeRequest }
  | { readonly kind: 'begin'; readonly succeeded: boolean }
  | { readonly kind: 'end' };

const endStep: TxnStep = { kind: 'end' };

/**
 * Chooses every branch, including nested ones, from the state before the txn. No compare sees the txn's own
 * writes.
 */
function planTxn(view: ReadView, txn: TxnRequest): TxnPlan {
  const steps: TxnStep[] = [];
  const open: { readonly chosen: readonly RequestOp[]; next: number }[] = [];
  const begin = ({ compare, success, failure }: TxnRequest): void => {
    const succeeded = compare.every((one) => holds(view, one));
    steps.push({ kind: 'begin', succeeded });
    open.push({ chosen: succeeded ? success : failure, next: 0 });
  };
  begin(txn);
  for (let innermost = open.at(-1); innermost !== undefined; innermost = open.at(-1)) {
    const operation = innermost.chosen[innermost.next++];
    if (operation === undefined) {
      open.pop();
      steps.push(endStep);
    } else if (operation.kind === 'txn') begin(operation.txn);
    else steps.push(operation);
  }
  return steps;
}

/** Whether every key in the compare's range satisfies the compare. */
function holds(view: ReadView, compare: Compare): boolean {
  const { kvs } = view.range(keyRange(compare.key, compare.range_end));
  if (kvs.length > 0) return kvs.every((kv) => pairHolds(compare, kv));
  // For a missing key, every VALUE compare fails and the numeric fields are zero.
  return compare.target !== 'VALUE' && pairHolds(compare, { ...absent, key: compare.key });
}

const absent: KeyValue = {
  key: emptyByteString,
  create_revision: 0,
  mod_revision: 0,
  version: 0,
  value: emptyByteString,
  lease: noLease,
};

function pairHolds(compare: Compare, kv: KeyValue): boolean {
  return resultHolds(compare.result, compareOperand(compare, kv));
}

/** Negative, zero or positive if the pair's field is less than, equal to or greater than the operand. */
function compareOperand(compare: Compare, kv: KeyValue): number {
  switch (compare.target) {
    case 'VERSION':
      return kv.version - compare.version;
    case 'CREATE':
      return kv.create_revision - compare.create_revision;
    case 'MOD':
      return kv.mod_revision - compare.mod_revision;
    case 'VALUE':
      return compareStrings(kv.value, compare.value);
    case 'LEASE':
      return kv.lease < compare.lease ? -1 : kv.lease > compare.lease ? 1 : 0;
    default:
      return unreachable(compare);
  }
}

function resultHolds(result: CompareResult, sign: number): boolean {
  switch (result) {
    case 'EQUAL':
      return sign === 0;
    case 'NOT_EQUAL':
      return sign !== 0;
    case 'GREATER':
      return sign > 0;
    case 'LESS':
      return sign < 0;
    default:
      return unreachable(result);
  }
}

/**
 * Validates a planned txn and returns the first error, or null. If it returns null, no step can fail, which
 * makes the txn atomic. As in etcd, puts are checked before ranges.
 */
function checkPlan(view: ReadView, plan: TxnPlan, leases: LeaseSet): ErrorResponse | null {
  let deleted: KeySet | null = null;
  for (const step of plan) {
    // `validateRequest` rejects a txn that deletes and puts the same key, but an entry proposed by a real
    // etcd may contain one.
    if (step.kind === 'delete_range')
      (deleted ??= new KeySet()).add(keyRange(step.delete_range.key, step.delete_range.range_end));
    if (step.kind !== 'put') continue;
    const { put } = step;
    const error = checkTxnPut(put, leases, () => keyExists(view, put) && deleted?.has(put.key) !== true);
    if (error !== null) return error;
  }
  for (const step of plan) {
    const error = step.kind === 'range' ? checkTxnRange(view, step.range) : null;
    if (error !== null) return error;
  }
  return null;
}

/**
 * Returns the error for a put inside a txn, or null. Here the key is checked before the lease. `exists`
 * returns whether the key will exist when the put runs.
 */
function checkTxnPut(put: PutRequest, leases: LeaseSet, exists: () => boolean): ErrorResponse | null {
  return checkKept(put, exists) ?? checkLease(put, leases);
}

/**
 * Returns the error for a range inside a txn, or null. A standalone range treats every revision <= 0 as the
 * current one, but here only 0 has that meaning. A negative revision below the compact revision counts as
 * compacted.
 */
function checkTxnRange(view: ReadView, range: RangeRequest): ErrorResponse | null {
  const revision = range.revision ?? 0;
  if (revision > view.currentRevision) return errors.futureRevision;
  return revision !== 0 && revision < view.compactRevision ? errors.compacted : null;
}

/**
 * Executes a plan that `checkPlan` accepted. The caller sets the revision in the outermost header. Returns
 * null if the response would be too large; the writes are applied even then.
 */
function runTxn(txn: WriteTxn, plan: TxnPlan, isAwaited: boolean): TxnResponse | null {
  let bytesLeft = isAwaited ? rangeResponseBytesMax : -1;
  /**
   * Results of expensive ranges since the last write, keyed by request, so that a repeat needs no scan or
   * copy.
   */
  let reusable: Map<string, { readonly response: ResponseOp; readonly bytes: number }> | undefined;
  const outermost: ResponseOp[] = [];
  /** Stack of the response lists of open txns, innermost last. */
  const open = [outermost];
  const addResponse = (response: ResponseOp): void => void open.at(-1)?.push(response);
  for (const step of plan) {
    if (step.kind === 'begin') {
      const { succeeded } = step;
      const responses: ResponseOp[] = [];
      addResponse({ kind: 'txn', txn: { header: revisionHeader(0), succeeded, responses } });
      open.push(responses);
    } else if (step.kind === 'end') open.pop();
    else {
      if (step.kind !== 'range') reusable = undefined;
      const known = reusable?.get(JSON.stringify(step));
      const response = known?.response ?? runStep(txn, step, bytesLeft >= 0);
      if (response === null) continue;
      const bytes = known?.bytes ?? pairsBytes(pairsIn(response));
      if (response.kind === 'range' && bytes + response.range.count * pairOverheadBytes > reusedBytesMin)
        (reusable ??= new Map()).set(JSON.stringify(step), { response, bytes });
      bytesLeft -= bytes;
      addResponse(response);
    }
  }
  const [whole] = outermost;
  assert(whole?.kind === 'txn', 'a plan must have one outermost txn');
  return isAwaited && bytesLeft < 0 ? null : whole.txn;
}

/**
 * Within a txn, a range's result is cached for reuse only if its scanned and returned bytes together exceed
 * this size.
 */
const reusedBytesMin = 64 * 1024;

type WorkStep = Exclude<TxnStep, { readonly kind: 'begin' | 'end' }>;

/** Executes one step. If `needsResponse` is false, it skips reads and performs only writes. */
function runStep(txn: WriteTxn, step: WorkStep, needsResponse: boolean): ResponseOp | null {
  if (step.kind === 'range')
    return needsResponse ? { kind: 'range', range: executeRange(txn, step.range) } : null;
  if (step.kind === 'put') {
    const put = needsResponse || step.put.prev_kv !== true ? step.put : { ...step.put, prev_kv: false };
    return { kind: 'put', put: applyPut(txn, put) };
  }
  const { delete_range } = step;
  const request =
    needsResponse || delete_range.prev_kv !== true ? delete_range : { ...delete_range, prev_kv: false };
  return { kind: 'delete_range', delete_range: applyDeleteRange(txn, request) };
}

const noPairs: readonly KeyValue[] = [];

function pairsIn(response: ResponseOp): readonly KeyValue[] {
  if (response.kind === 'range') return response.range.kvs;
  if (response.kind === 'put') return response.put.prev_kv === undefined ? noPairs : [response.put.prev_kv];
  return response.kind === 'delete_range' ? response.delete_range.prev_kvs : noPairs;
}

/** Whether this is a key-value response, which `responseSizeBytes` can measure. */
export function isKvResponse(response: ClientResponse): response is ResponseOp {
  const { kind } = response;
  return kind === 'range' || kind === 'put' || kind === 'delete_range' || kind === 'txn';
}

/** Estimated size of the pairs in a response, including nested txns. */
export function responseSizeBytes(outermost: ResponseOp): number {
  let bytes = 0;
  const open = [outermost];
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    if (next.kind === 'txn') for (const response of next.txn.responses) open.push(response);
    else bytes += pairsBytes(pairsIn(next));
  }
  return bytes;
}

/** For an injected bug: applies the puts of a txn that failed validation. */
function putSome(store: MvccStore, steps: TxnPlan): void {
  const txn = store.write();
  for (const step of steps) {
    if (step.kind === 'put' && step.put.ignore_value !== true && step.put.ignore_lease !== true) {
      applyPut(txn, { ...step.put, lease: noLease });
    }
  }
  txn.end();
}
