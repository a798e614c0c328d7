import { describe, expect, it } from 'vitest';
import { errorNames, errors, grpcCodes, outcomeOf } from '../../../core/api/errors.ts';
import { noOperation, type RequestOp } from '../../../core/api/kv.ts';
import { type ClientRequest, validateRequest } from '../../../core/api/rpcs.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { calls, peerUrls, rootCalls } from './gateway_calls.ts';

const put = (key: string, more: object = {}): RequestOp => ({
  kind: 'put',
  put: { key: fromText(key), ...more },
});
const get = (key: string): RequestOp => ({ kind: 'range', range: { key: fromText(key) } });
const remove = (key: string, end?: string): RequestOp => ({
  kind: 'delete_range',
  delete_range: { key: fromText(key), ...(end === undefined ? undefined : { range_end: fromText(end) }) },
});
const txn = (success: RequestOp[], failure: RequestOp[] = []): RequestOp => ({
  kind: 'txn',
  txn: { compare: [], success, failure },
});
const times = (count: number, op: RequestOp): RequestOp[] => Array.from({ length: count }, () => op);

describe('validation before proposing', () => {
  it('requires a key in every operation and compare', () => {
    const comparing: RequestOp = {
      kind: 'txn',
      txn: {
        compare: [{ target: 'MOD', result: 'EQUAL', key: fromText(''), mod_revision: 0 }],
        success: [],
        failure: [],
      },
    };
    for (const request of [
      put(''),
      get(''),
      remove(''),
      txn([get('')]),
      txn([], [txn([put('')])]),
      comparing,
    ]) {
      expect(validateRequest(request)).toBe(errors.emptyKey);
    }
    for (const request of [put('a'), get('a'), remove('a'), txn([])])
      expect(validateRequest(request)).toBeNull();
  });

  it('rejects a value with ignore_value and a lease with ignore_lease', () => {
    const value = fromText('v');
    expect(validateRequest(put('a', { value, ignore_value: true }))).toBe(errors.valueProvided);
    expect(validateRequest(put('a', { lease: 7n, ignore_lease: true }))).toBe(errors.leaseProvided);
    expect(validateRequest(put('a', { value, ignore_lease: true }))).toBeNull();
    expect(validateRequest(put('a', { lease: 7n, ignore_value: true }))).toBeNull();
    expect(validateRequest(txn([put('a', { value, ignore_value: true })]))).toBe(errors.valueProvided);
  });

  it('rejects an empty operation and an unknown sort target', () => {
    expect(validateRequest(txn([get('a'), noOperation]))).toBe(errors.keyNotFound);
    const sorted = (sort_order: 'NONE' | number): RequestOp => ({
      kind: 'range',
      range: { key: fromText('a'), sort_order, sort_target: 9 },
    });
    expect(validateRequest(txn([sorted('NONE')]))).toBe(errors.invalidSortOption);
    expect(validateRequest(sorted(7))).toBe(errors.invalidSortOption);
  });

  it('counts at most 128 operations over nesting', () => {
    expect(validateRequest(txn(times(128, get('a'))))).toBeNull();
    expect(validateRequest(txn(times(129, get('a'))))).toBe(errors.tooManyOps);
    expect(validateRequest(txn([], times(129, get('a'))))).toBe(errors.tooManyOps);
    expect(validateRequest(txn([txn(times(127, get('a')))]))).toBeNull();
    expect(validateRequest(txn([txn(times(128, get('a')))]))).toBe(errors.tooManyOps);
    // Sibling txns do not add up towards the limit of 128 operations. Each of the three nested txns counts as
    // the parent's 3 operations plus its own 125.
    expect(validateRequest(txn(times(3, txn(times(125, get('a'))))))).toBeNull();
    expect(validateRequest(txn(times(2, get('a'))), 1)).toBe(errors.tooManyOps);
  });
});

describe('duplicate keys', () => {
  const refused: readonly (readonly [string, RequestOp])[] = [
    ['put and put', txn([put('a'), put('a')])],
    ['put and put in failure', txn([], [put('a'), put('a')])],
    ['a put inside a delete range', txn([put('b'), remove('a', 'c')])],
    ['a delete range over a put, first', txn([remove('a', 'c'), put('b')])],
    ['a put of a deleted key', txn([remove('a'), put('a')])],
    ['a put and a nested put', txn([put('a'), txn([], [put('a')])])],
    ['puts of two nested txns', txn([txn([put('a')]), txn([], [put('a')])])],
    ['a nested delete and a put', txn([txn([remove('a', 'c')]), put('b')])],
    ['a nested put before a nested delete (etcd issue 16380)', txn([txn([put('a')]), txn([remove('a')])])],
    ['an open-ended delete and a put (etcd issue 22445)', txn([remove('a', '\0'), put('b')])],
    ['inside a nested txn', txn([txn([], [txn([put('a'), remove('a')])])])],
  ];
  it.each(refused)('refuses %s', (_name, request) => {
    expect(validateRequest(request)).toBe(errors.duplicateKey);
  });

  const allowed: readonly (readonly [string, RequestOp])[] = [
    ['overlapping deletes', txn([remove('a', 'c'), remove('b'), remove('b')])],
    ['the same key in then and else', txn([put('a')], [put('a'), remove('b', 'c')])],
    ['the same key in the branches of a nested txn', txn([txn([put('a')], [put('a')])])],
    ['put and delete in branches that exclude each other', txn([txn([put('a')], [remove('a')])])],
    ['reads of a key that is put', txn([get('a'), put('a'), get('a')])],
    ['a put at the end of a deleted range', txn([remove('a', 'c'), put('c')])],
    ['a put before an open-ended delete', txn([remove('b', '\0'), put('a')])],
  ];
  it.each(allowed)('allows %s', (_name, request) => {
    expect(validateRequest(request)).toBeNull();
  });
});

describe('a txn with thousands of operations', () => {
  /** 8,000 puts and deletes in doubly nested txns, followed by `more`. */
  const wide = (more: RequestOp[]): RequestOp => {
    const leaves = (at: string): RequestOp[] =>
      Array.from({ length: 10 }, (_, i) => [
        put(`p${at}.${i}`),
        remove(`d${at}.${i}`, at.endsWith('.0') && i === 0 ? `d${at}.${i}z` : ''),
      ]).flat();
    const inner = (at: string): RequestOp =>
      txn(Array.from({ length: 25 }, (_, i) => txn(leaves(`${at}.${i}`))));
    const all = Array.from({ length: 16 }, (_, i) => inner(String(i)));
    return txn([...all, ...more]);
  };
  // A duplicate-key check that takes quadratic time would block the member for seconds on this txn.
  it('is validated quickly', { tags: 'slow' }, () => {
    expect(validateRequest(wide([]))).toBeNull();
    expect(validateRequest(wide([put('p0.0.0')]))).toBe(errors.duplicateKey);
    expect(validateRequest(wide([put('d0.0.0y')]))).toBe(errors.duplicateKey);
    expect(validateRequest(wide([remove('p15', 'p151')]))).toBe(errors.duplicateKey);
  });
});

describe('ranges and operations of a txn', () => {
  it('are limited in total across nested and sibling txns', () => {
    const operations = txn(times(30, txn(times(90, get('a')))));
    expect(validateRequest(txn(times(3, operations)))).toBeNull();
    expect(validateRequest(txn(times(4, operations)))).toBe(errors.tooManyOps);
    const ranges = (count: number): RequestOp => txn(times(count, remove('a', 'b')));
    expect(validateRequest(txn(times(3, ranges(125))))).toBeNull();
    expect(validateRequest(txn(times(4, ranges(100))))).toBe(errors.tooManyOps);
  });
});

describe('other requests', () => {
  it.each(peerUrls)('the peer URL %j is valid: %s', (url, taken) => {
    const request: ClientRequest = { kind: 'member_add', member_add: { peerURLs: [fromText(url)] } };
    expect(validateRequest(request)).toBe(taken ? null : errors.memberBadUrls);
  });

  it('a new member needs at least one URL, and all must be valid', () => {
    const add = (...urls: string[]): ClientRequest => ({
      kind: 'member_add',
      member_add: { peerURLs: urls.map((url) => fromText(url)) },
    });
    expect(validateRequest(add())).toBe(errors.memberBadUrls);
    expect(validateRequest(add('http://h:1', 'h:1'))).toBe(errors.memberBadUrls);
    expect(validateRequest(add('http://h:1', 'https://h:2'))).toBeNull();
  });

  it('a granted permission must be present and cover a valid range', () => {
    const grant = { name: fromText('r') };
    expect(validateRequest({ kind: 'role_grant_permission', role_grant_permission: grant })).toBe(
      errors.permissionNotGiven,
    );
    const granting = (key: string, end: string): unknown => {
      const perm = { permType: 'READ', key: fromText(key), range_end: fromText(end) } as const;
      return validateRequest({ kind: 'role_grant_permission', role_grant_permission: { ...grant, perm } });
    };
    expect(granting('a', '')).toBeNull();
    expect([granting('', ''), granting('b', 'a')]).toEqual(Array(2).fill(errors.invalidAuthManagement));
  });

  it('errors that depend on the store are left to the apply step', () => {
    for (const { request, error } of [...calls, ...rootCalls]) {
      const refused = validateRequest(request);
      if (refused !== null) expect(refused, request.kind).toBe(errors[error ?? 'timeout']);
      else expect(['emptyKey', 'memberBadUrls', 'permissionNotGiven'], request.kind).not.toContain(error);
    }
  });
});

describe('errors', () => {
  it('are distinct, and start as clients expect', () => {
    const messages = errorNames.map((name) => errors[name].message);
    expect(new Set(messages).size).toBe(messages.length);
    const translated = errorNames.filter((name) => errors[name].code !== grpcCodes.UNKNOWN);
    for (const name of translated) expect(errors[name].message).toMatch(/^etcdserver: \S/);
  });

  it("have etcd's messages and codes", () => {
    expect(errors.compacted).toEqual({
      kind: 'error',
      code: 11,
      message: 'etcdserver: mvcc: required revision has been compacted',
    });
    expect(errors.futureRevision.message).toBe('etcdserver: mvcc: required revision is a future revision');
    expect(errors.futureRevision.code).toBe(grpcCodes.OUT_OF_RANGE);
    expect(errors.emptyKey).toEqual({ kind: 'error', code: 3, message: 'etcdserver: key is not provided' });
    expect(errors.leaseNotFound).toEqual({
      kind: 'error',
      code: 5,
      message: 'etcdserver: requested lease not found',
    });
    expect(errors.tooManyRequests).toEqual({
      kind: 'error',
      code: 2,
      message: 'etcdserver: too many requests',
    });
    expect(errors.timeout).toEqual({ kind: 'error', code: 14, message: 'etcdserver: request timed out' });
    expect(errors.timeoutLeaderFailure.message).toBe(
      'etcdserver: request timed out, possibly due to previous leader failure',
    );
    expect(errors.requestTooLarge).toEqual({
      kind: 'error',
      code: 3,
      message: 'etcdserver: request is too large',
    });
  });

  it('have an unknown outcome exactly if the request may have been applied', () => {
    const unknown = errorNames.filter((name) => outcomeOf(errors[name]) === 'unknown');
    expect(unknown).toEqual([
      'responseTooLarge',
      'noSpace',
      'timeoutLeaderTransfer',
      'watchCanceled',
      'leaderChanged',
      'stopped',
      'timeout',
      'timeoutLeaderFailure',
      'timeoutConnectionLost',
      'timeoutWaitAppliedIndex',
    ]);
    expect(outcomeOf({ kind: 'error', code: 3, message: 'something else' })).toBe('unknown');
  });
});
