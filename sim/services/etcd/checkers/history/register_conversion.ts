/** Converts between operations on single-key registers and requests of etcd's API. */
import type { Compare, RequestOp, TxnRequest } from '../../../../../core/api/kv.ts';
import { emptyByteString, fromText, toText } from '../../../../../core/base/bytes.ts';
import {
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  expectedMod,
  isBlindPut,
  isInKeyOrder,
  isOneKey,
  revisionOf,
} from './etcd_history.ts';
import type { KvInput, KvOperation, KvOutput } from '../../../../checkers/history/registers.ts';

/** Converts a single-key operation to etcd's API, for export or for the store check. */
export function toEtcdOperation(operation: KvOperation): EtcdOperation {
  const { input, outcome } = operation;
  return {
    ...operation,
    input: toRequest(input),
    outcome: outcome.status === 'ok' ? { status: 'ok', output: toResponse(input, outcome.output) } : outcome,
  };
}

function toRequest(input: KvInput): EtcdRequest {
  const key = fromText(input.key);
  if (input.kind === 'get') return { kind: 'range', range: { key } };
  if (input.kind === 'put') return { kind: 'put', put: { key, value: fromText(input.value) } };
  if (input.kind === 'delete') return { kind: 'delete_range', delete_range: { key } };
  const { expected } = input;
  const compare: Compare =
    'value' in expected && expected.value !== null
      ? { target: 'VALUE', result: 'EQUAL', key, value: fromText(expected.value) }
      : { target: 'MOD', result: 'EQUAL', key, mod_revision: 'value' in expected ? 0 : expected.modRevision };
  const success: RequestOp[] = [{ kind: 'put', put: { key, value: fromText(input.value) } }];
  return { kind: 'txn', txn: { compare: [compare], success, failure: [] } };
}

function toResponse({ key }: KvInput, output: KvOutput): EtcdResponse {
  const withHeader = output.revision === undefined ? {} : { header: { revision: output.revision } };
  if (output.kind === 'put') return { kind: 'put', put: withHeader };
  if (output.kind === 'delete')
    return { kind: 'delete_range', delete_range: { ...withHeader, deleted: output.deleted } };
  if (output.kind === 'compareAndSwap') {
    const { succeeded } = output;
    return {
      kind: 'txn',
      txn: { ...withHeader, succeeded, responses: succeeded ? [{ kind: 'put', put: {} }] : [] },
    };
  }
  const { value, modRevision, version } = output;
  if (value === null) return { kind: 'range', range: { ...withHeader, kvs: [], count: 0 } };
  const pair = {
    key: fromText(key),
    value: fromText(value),
    ...(modRevision === undefined ? {} : { mod_revision: modRevision }),
    ...(version === undefined ? {} : { version }),
  };
  return { kind: 'range', range: { ...withHeader, kvs: [pair], count: 1 } };
}

/**
 * The replacement character that `toText` produces for invalid UTF-8. Different byte strings may then look
 * equal.
 */
const noText = '\ufffd';

/**
 * The inverse of `toEtcdOperation`. Returns null unless the operation is a plain get, put, delete or
 * compare-and-swap of one key. Also returns null if a key or value in the request is not valid UTF-8.
 */
export function toKvOperation(operation: EtcdOperation): KvOperation | null {
  const { outcome } = operation;
  const input = registerInput(operation.input);
  if (input === null || !isOfText(input)) return null;
  if (outcome.status !== 'ok') return { ...operation, input, outcome };
  const output = registerOutput(input, outcome.output);
  return output === null ? null : { ...operation, input, outcome: { status: 'ok', output } };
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

function swapInput({ compare: compares, success, failure }: TxnRequest): KvInput | null {
  const [compare, write] = [compares[0], success[0]];
  if (compares.length !== 1 || success.length !== 1 || failure.length > 0) return null;
  if (compare === undefined || write?.kind !== 'put' || !isBlindPut(write.put)) return null;
  if (compare.key !== write.put.key || compare.result !== 'EQUAL' || !isOneKey(compare.range_end))
    return null;
  const mod = expectedMod(compare);
  if (mod < 0 && compare.target !== 'VALUE') return null;
  const expected =
    compare.target === 'VALUE'
      ? { value: toText(compare.value) }
      : mod === 0
        ? { value: null }
        : { modRevision: mod };
  const value = toText(write.put.value ?? emptyByteString);
  return { kind: 'compareAndSwap', key: toText(compare.key), expected, value };
}

function registerOutput(input: KvInput, output: EtcdResponse): KvOutput | null {
  const revision = revisionOf(output);
  const header = revision === undefined ? {} : { revision };
  if (input.kind === 'put' && output.kind === 'put') return { kind: 'put', ...header };
  if (input.kind === 'delete' && output.kind === 'delete_range') {
    const { deleted, prev_kvs } = output.delete_range;
    return deleted > 1 || (prev_kvs?.length ?? 0) > 0 ? null : { kind: 'delete', deleted, ...header };
  }
  if (input.kind === 'compareAndSwap' && output.kind === 'txn') {
    const { succeeded, responses } = output.txn;
    const isWhole = responses.length === Number(succeeded) && responses.every(({ kind }) => kind === 'put');
    return isWhole ? { kind: 'compareAndSwap', succeeded, ...header } : null;
  }
  if (input.kind !== 'get' || output.kind !== 'range') return null;
  const { kvs, count = kvs.length } = output.range;
  const [pair] = kvs;
  const isOther = pair !== undefined && toText(pair.key) !== input.key;
  if (kvs.length > 1 || count !== kvs.length || isOther) return null;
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
