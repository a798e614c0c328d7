/**
 * Finds the responses that are wrong in every state of the store, such as a get that returns another key.
 * That takes only the request, so it applies even if a history lacks calls or revisions.
 */
import type { RangeRequest } from '../../../../../core/api/kv.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';
import { quoted } from '../history/call_format.ts';
import {
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  inRange,
  isFiltered,
  isOneKey,
  noLease,
  type Pair,
  type RangeResult,
  revisionOf,
  type StoreError,
} from '../history/etcd_history.ts';
import { hasWritten } from './writes.ts';

/** A field of a response, and its impossible value. */
type Flaw = readonly [field: string, value: string | number | bigint | boolean];

/** Describes the first impossible field of an operation's response. Returns null if there is none. */
export function describeMalformed({ input, outcome }: EtcdOperation): StructuredMessage | null {
  if (outcome.status !== 'ok') return null;
  const { output } = outcome;
  if (output.kind === 'error' && canFail(input, output.error)) return null;
  const flaw = flawOf(input, output) ?? flawOfInnerRevisions(input, output);
  if (flaw === null) return null;
  return msg('store/malformed', 'no response to this request can have {field} = {value}', {
    field: flaw[0],
    value: String(flaw[1]),
  });
}

function canFail(request: EtcdRequest, error: StoreError, isInTxn = false): boolean {
  const { kind } = request;
  if (kind === 'txn')
    return [...request.txn.success, ...request.txn.failure].some((each) => canFail(each, error, true));
  if (error === 'leaseExists') return kind === 'lease_grant';
  if (error === 'leaseNotFound')
    return kind === 'put'
      ? Boolean(request.put.lease)
      : kind === 'lease_revoke' || kind === 'lease_keep_alive';
  if (kind !== 'range') return kind === 'compact';
  const { revision = 0 } = request.range;
  // A negative revision means the latest, but in a txn it may count as compacted (etcd: checkRequestRange).
  return revision > 0 || (revision < 0 && isInTxn && error === 'compacted');
}

function flawOf(request: EtcdRequest, response: EtcdResponse): Flaw | null {
  if (response.kind === 'error') return ['error', response.error];
  if (request.kind === 'range' && response.kind === 'range')
    return flawOfPairs(request.range, response.range.kvs) ?? flawOfSize(request.range, response.range);
  if (request.kind === 'put' && response.kind === 'put') {
    const { prev_kv } = response.put;
    if (!prev_kv) return null;
    return request.put.prev_kv === true
      ? flawOfPairs(request.put, [prev_kv])
      : ['prev_kv', quoted(prev_kv.value)];
  }
  if (request.kind === 'delete_range' && response.kind === 'delete_range') {
    const { range_end, prev_kv } = request.delete_range;
    const { deleted, prev_kvs } = response.delete_range;
    if (deleted < 0 || (deleted > 1 && isOneKey(range_end))) return ['deleted', deleted];
    if (prev_kvs === undefined) return null;
    if (prev_kvs.length !== (prev_kv === true ? deleted : 0)) return ['prev_kvs.length', prev_kvs.length];
    return flawOfPairs(request.delete_range, prev_kvs);
  }
  if (request.kind === 'txn' && response.kind === 'txn') {
    const { succeeded, responses } = response.txn;
    const branch = succeeded ? request.txn.success : request.txn.failure;
    if (responses.length !== branch.length) return ['responses.length', responses.length];
    return branch.map((each, at) => flawOf(each, responses[at] as EtcdResponse)).find(Boolean) ?? null;
  }
  if (request.kind === 'lease_grant' && response.kind === 'lease_grant') {
    const { ID, TTL, error } = response.lease_grant;
    if (ID === noLease || (ID !== undefined && ID !== (request.lease_grant.ID || ID))) return ['ID', ID];
    if (TTL !== undefined && TTL < request.lease_grant.TTL) return ['TTL', TTL];
    return error ? ['error', quoted(error)] : null;
  }
  if (request.kind === 'lease_keep_alive' && response.kind === 'lease_keep_alive') {
    const { ID } = response.lease_keep_alive;
    if (ID !== undefined && ID !== request.lease_keep_alive.ID) return ['ID', ID];
  }
  return response.kind === request.kind ? null : ['kind', response.kind];
}

function flawOfSize(request: RangeRequest, { kvs, count, more }: RangeResult): Flaw | null {
  const { limit = 0, count_only } = request;
  if (kvs.length > (count_only === true ? 0 : limit > 0 ? limit : Infinity))
    return ['kvs.length', kvs.length];
  if (more === true && (limit <= 0 || isOneKey(request.range_end))) return ['more', more];
  const isComplete = (limit <= 0 || isOneKey(request.range_end)) && count_only !== true;
  const isMiscounted = count !== undefined && count !== kvs.length && isComplete && !isFiltered(request);
  return isMiscounted ? ['count', count] : null;
}

function flawOfPairs(request: RangeRequest, pairs: readonly Pair[]): Flaw | null {
  for (const pair of pairs) {
    if (!inRange(pair.key, request.key, request.range_end)) return ['key', quoted(pair.key)];
    if (request.keys_only === true && pair.value !== '') return ['value', quoted(pair.value)];
    for (const name of counters) if (pair[name] !== undefined && pair[name] < 1) return [name, pair[name]];
  }
  const hasDuplicate = pairs.length > 1 && new Set(pairs.map(({ key }) => key)).size < pairs.length;
  return hasDuplicate ? ['keys', pairs.map(({ key }) => quoted(key)).join(', ')] : null;
}

const counters = ['version', 'create_revision', 'mod_revision'] as const;

/** An operation within a txn reports the txn's revision, or the previous one before the first write. */
function flawOfInnerRevisions(input: EtcdRequest, output: EtcdResponse): Flaw | null {
  const last = input.kind === 'txn' ? revisionOf(output) : undefined;
  if (last === undefined) return null;
  let due = hasWritten(input, output) ? last - 1 : last;
  const visit = (request: EtcdRequest, response: EtcdResponse): Flaw | null => {
    if (request.kind === 'txn' && response.kind === 'txn') {
      const { succeeded, responses } = response.txn;
      const branch = succeeded ? request.txn.success : request.txn.failure;
      return branch.map((each, at) => visit(each, responses[at] as EtcdResponse)).find(Boolean) ?? null;
    }
    if (hasWritten(request, response)) due = last;
    const revision = revisionOf(response) ?? due;
    return revision === due ? null : [`${response.kind}.header.revision`, revision];
  };
  return visit(input, output);
}
