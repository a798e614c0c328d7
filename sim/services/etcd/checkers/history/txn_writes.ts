/** Finds a txn that changes one key twice. */
import { type RequestOp, txnsIn } from '../../../../../core/api/kv.ts';
import { inRange } from './etcd_history.ts';

/** Returns the operations in all branches, including the nested txns themselves. */
const operationsIn = (op: RequestOp): RequestOp[] =>
  op.kind === 'txn' ? [...txnsIn(op.txn)].flatMap(({ success, failure }) => [...success, ...failure]) : [op];

/**
 * Whether one execution of these txn operations can put a key twice, or both put and delete it. It compares
 * all pairs of operations instead of reusing core's algorithm, so that a bug there is caught.
 */
export function writesTwice(operations: readonly RequestOp[]): boolean {
  const hits = (put: RequestOp, other: RequestOp): boolean =>
    put.kind === 'put' &&
    (other.kind === 'delete_range'
      ? inRange(put.put.key, other.delete_range.key, other.delete_range.range_end)
      : other.kind === 'put' && other.put.key === put.put.key);
  const before: RequestOp[] = [];
  return operations.some((op) => {
    if (op.kind === 'txn' && (writesTwice(op.txn.success) || writesTwice(op.txn.failure))) return true;
    const writes = operations.length === 1 ? [] : operationsIn(op);
    if (writes.some((one) => before.some((other) => hits(one, other) || hits(other, one)))) return true;
    before.push(...writes);
    return false;
  });
}
