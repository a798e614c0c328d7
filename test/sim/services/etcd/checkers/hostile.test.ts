import { expect, it } from 'vitest';
import type { Compare, RequestOp, TxnResponse } from '../../../../../core/api/kv.ts';
import type { ByteString } from '../../../../../core/base/bytes.ts';
import type {
  EtcdOperation,
  EtcdRequest,
  EtcdResponse,
} from '../../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { checkStore } from '../../../../../sim/services/etcd/checkers/store/check.ts';
import { toKvOperation } from '../../../../../sim/services/etcd/checkers/register_conversion.ts';
import { livesOf } from '../../../../../sim/services/etcd/checkers/store/lease_lives.ts';

/** Regression tests from malformed requests. The checkers must treat edge cases exactly as etcd does. */

const a = 'a' as ByteString;
const header = (revision: number) => ({ cluster_id: 1n, member_id: 1n, revision, raft_term: 2 });
const txn = (compare: readonly Compare[], success: readonly RequestOp[] = []): EtcdRequest => ({
  kind: 'txn',
  txn: { compare, success, failure: [] },
});
const txnResponse = (succeeded: boolean, revision: number): EtcdResponse => ({
  kind: 'txn',
  txn: { header: header(revision), succeeded, responses: [] } satisfies TxnResponse,
});
const put = (key: string, value: string): EtcdRequest => ({
  kind: 'put',
  put: { key: key as ByteString, value: value as ByteString },
});
const written = (revision: number): EtcdResponse => ({ kind: 'put', put: { header: header(revision) } });
const readAt = (revision: number): RequestOp => ({ kind: 'range', range: { key: a, revision } });
const compacted: EtcdResponse = { kind: 'error', error: 'compacted' };

/** Builds sequential operations of one second each. */
function sequence(...steps: readonly (readonly [EtcdRequest, EtcdResponse])[]): EtcdOperation[] {
  return steps.map(([input, output], i) => {
    const times = {
      callNs: i * 1e9,
      callSequence: 2 * i,
      returnNs: i * 1e9 + 5e6,
      returnSequence: 2 * i + 1,
    };
    return { id: i + 1, process: i + 1, input, ...times, outcome: { status: 'ok', output } };
  });
}

const nothingThere = { target: 'VALUE', result: 'LESS', key: a, range_end: 'c' as ByteString } as const;

it.each([
  [
    'a value in a range without keys compares with nothing',
    txn([{ ...nothingThere, value: 'b' as ByteString }]),
    txnResponse(false, 2),
  ],
  ['an empty txn is served by one member, which may be stale', txn([]), txnResponse(true, 1)],
  [
    'a revision below 0 is compacted from the beginning',
    { kind: 'compact', compact: { revision: -1 } },
    compacted,
  ],
  ['so is that of a read in a txn', txn([], [readAt(-2), readAt(2)]), compacted],
] as const)('%s', (_what, request, response) => {
  const operations = sequence([put('x', '1'), written(2)], [request, response]);
  expect(checkStore({ operations, watches: [] }, { stepsMax: 1000 }).violation).toBeNull();
});

it('a lease in a txn branch that was not taken does not count as alive', () => {
  const attach: RequestOp = { kind: 'put', put: { key: a, lease: 7n } };
  const never: Compare = { target: 'VERSION', result: 'GREATER', key: a, version: 9 };
  const granted: EtcdResponse = { kind: 'lease_grant', lease_grant: { header: header(1), ID: 7n, TTL: 2 } };
  const operations = sequence(
    [{ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 2 } }, granted],
    ...Array.from({ length: 20 }, () => [txn([never], [attach]), txnResponse(false, 1)] as const),
  );
  expect(livesOf(operations).get(7n)?.alive).toEqual([]);
});

it('keys that are not valid UTF-8 are not converted to registers, because two may look equal', () => {
  const [text, noText] = sequence([put('x', '1'), written(2)], [put('\xff', '1'), written(3)]);
  expect(toKvOperation(text as EtcdOperation)).not.toBeNull();
  expect(toKvOperation(noText as EtcdOperation)).toBeNull();
});
