import type { Compare, RequestOp } from '../../../../../../core/api/kv.ts';
import { fromText } from '../../../../../../core/base/bytes.ts';
import type { KvInput, KvOperation, KvOutput } from '../../../../../../sim/checkers/history/registers.ts';
import type {
  EtcdOperation,
  EtcdRequest,
  EtcdResponse,
} from '../../../../../../sim/services/etcd/checkers/history/etcd_history.ts';

/** Converts a single-key operation to etcd's API, for the store check. */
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
