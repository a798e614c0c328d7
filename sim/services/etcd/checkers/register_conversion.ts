/** Converts operations of etcd's API to operations on single-key registers. */
import type { TxnRequest } from '../../../../core/api/kv.ts';
import { assert } from '../../../../core/base/assert.ts';
import { type ByteString, emptyByteString, toText } from '../../../../core/base/bytes.ts';
import {
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  expectedMod,
  isBlindPut,
  isInKeyOrder,
  isOneKey,
  revisionOf,
} from './history/etcd_history.ts';
import { describeMalformed } from './store/malformed.ts';
import type { KvInput, KvOperation, KvOutput } from '../../../checkers/history/registers.ts';

/**
 * The replacement character that `toText` produces for invalid UTF-8. Different byte strings may then look
 * equal.
 */
const noText = '\ufffd';

/**
 * Returns null unless the request is a plain get, put, delete or compare-and-swap of one key, in valid UTF-8.
 * A register cannot express a malformed response, so the outcome is then unknown. `checkStore` reports it.
 */
export function toKvOperation(operation: EtcdOperation): KvOperation | null {
  const { outcome } = operation;
  const input = registerInput(operation.input);
  if (input === null || !isOfText(input)) return null;
  if (outcome.status !== 'ok') return { ...operation, input, outcome };
  if (describeMalformed(operation) !== null) return { ...operation, input, outcome: { status: 'unknown' } };
  return { ...operation, input, outcome: { status: 'ok', output: registerOutput(outcome.output) } };
}

function isOfText(input: KvInput): boolean {
  if (input.key.includes(noText)) return false;
  if (input.kind === 'put') return !input.value.includes(noText);
  if (input.kind !== 'compareAndSwap') return true;
  const { expected } = input;
  return !input.value.includes(noText) && !('value' in expected && expected.value?.includes(noText) === true);
}

/**
 * Converts a request to a register operation: a plain get, put, delete or compare-and-swap of one key.
 * Returns null for any other request.
 */
function registerInput(request: EtcdRequest): KvInput | null {
  switch (request.kind) {
    case 'put': {
      const { key, value, prev_kv } = request.put;
      const isPlain = isBlindPut(request.put) && prev_kv !== true;
      return isPlain ? { kind: 'put', key: toText(key), value: toText(value ?? emptyByteString) } : null;
    }
    case 'range': {
      const { range } = request;
      const isWhole = range.count_only !== true && range.keys_only !== true && isOneKey(range.range_end);
      const isNewest = !range.revision && range.serializable !== true;
      return isWhole && isNewest && isInKeyOrder(range) ? { kind: 'get', key: toText(range.key) } : null;
    }
    case 'delete_range': {
      const { key, range_end, prev_kv } = request.delete_range;
      return isOneKey(range_end) && prev_kv !== true ? { kind: 'delete', key: toText(key) } : null;
    }
    case 'txn':
      return swapInput(request.txn);
    default:
      return null;
  }
}

/** Returns the compare-and-swap of one key that a txn is, or null. `textOf` converts its keys and values. */
export function swapInput(
  { compare: compares, success, failure }: TxnRequest,
  textOf: (bytes: ByteString) => string = toText,
): Extract<KvInput, { readonly kind: 'compareAndSwap' }> | null {
  const [compare, write] = [compares[0], success[0]];
  if (compares.length !== 1 || success.length !== 1 || failure.length > 0) return null;
  if (compare === undefined || write?.kind !== 'put' || !isBlindPut(write.put)) return null;
  if (compare.key !== write.put.key || compare.result !== 'EQUAL' || !isOneKey(compare.range_end))
    return null;
  const mod = expectedMod(compare);
  if (mod < 0 && compare.target !== 'VALUE') return null;
  const expected =
    compare.target === 'VALUE'
      ? { value: textOf(compare.value) }
      : mod === 0
        ? { value: null }
        : { modRevision: mod };
  const value = textOf(write.put.value ?? emptyByteString);
  return { kind: 'compareAndSwap', key: textOf(compare.key), expected, value };
}

function registerOutput(output: EtcdResponse): KvOutput {
  const revision = revisionOf(output);
  const header = revision === undefined ? {} : { revision };
  if (output.kind === 'put') return { kind: 'put', ...header };
  if (output.kind === 'delete_range')
    return { kind: 'delete', deleted: output.delete_range.deleted, ...header };
  if (output.kind === 'txn') return { kind: 'compareAndSwap', succeeded: output.txn.succeeded, ...header };
  assert(output.kind === 'range', 'a well-formed response has the kind of its request');
  const [pair] = output.range.kvs;
  if (pair === undefined) return { kind: 'get', value: null, ...header };
  const { value, mod_revision: modRevision, version } = pair;
  return {
    kind: 'get',
    value: toText(value),
    ...(modRevision === undefined ? {} : { modRevision }),
    ...(version === undefined ? {} : { version }),
    ...header,
  };
}
