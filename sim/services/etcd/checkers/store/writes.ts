/** Classifies requests by the changes that they make to the store. */
import type { RequestOp } from '../../../../../core/api/kv.ts';
import { type ByteString, emptyByteString } from '../../../../../core/base/bytes.ts';
import {
  type EtcdRequest,
  type EtcdResponse,
  expectedMod,
  isBlindPut,
  isOneKey,
} from '../history/etcd_history.ts';

/** Whether the response shows that the request changed the store. */
export function hasWritten(input: EtcdRequest, output: EtcdResponse): boolean {
  if (input.kind === 'put') return true;
  if (input.kind === 'delete_range') return output.kind === 'delete_range' && output.delete_range.deleted > 0;
  if (input.kind !== 'txn' || output.kind !== 'txn') return false;
  const { succeeded, responses } = output.txn;
  const operations = succeeded ? input.txn.success : input.txn.failure;
  for (let i = 0; i < operations.length; i++) {
    const response = responses[i];
    if (response !== undefined && hasWritten(operations[i] as EtcdRequest, response)) return true;
  }
  return false;
}

/** Whether a request without a response may have changed the store. */
export function mayWrite(input: EtcdRequest): boolean {
  switch (input.kind) {
    case 'put':
    case 'delete_range':
    case 'lease_revoke':
      return true;
    case 'txn':
      return input.txn.success.some(mayWrite) || input.txn.failure.some(mayWrite);
    default:
      return false;
  }
}

/** Whether a request puts or deletes one key, whatever the state of the store. */
export function isBlindWrite(input: EtcdRequest): boolean {
  if (input.kind === 'delete_range') return isOneKey(input.delete_range.range_end);
  return input.kind === 'put' && isBlindPut(input.put);
}

/** Whether a request can make only one change. The store's state then decides at most whether it does. */
export function hasFixedEffect(input: EtcdRequest): boolean {
  if (input.kind !== 'txn') return isBlindWrite(input);
  const { success, failure } = input.txn;
  return success.length === 1 && isBlindWrite(success[0] as RequestOp) && !failure.some(mayWrite);
}

/** A txn whose only write is to put a key, if that has the mod revision `expects`. An absent key has 0. */
export interface Swap {
  readonly key: ByteString;
  readonly value: ByteString;
  readonly expects: number;
}

/** Returns the request as a compare-and-swap, or null if it is none. */
export function swapOf(input: EtcdRequest): Swap | null {
  if (input.kind !== 'txn' || input.txn.compare.length !== 1 || !hasFixedEffect(input)) return null;
  const [compare, write] = [input.txn.compare[0], input.txn.success[0]];
  if (write?.kind !== 'put' || compare?.key !== write.put.key) return null;
  const expects = expectedMod(compare);
  return expects < 0 ? null : { key: compare.key, value: write.put.value ?? emptyByteString, expects };
}
