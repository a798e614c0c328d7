/**
 * Formats requests and responses for people. Checker messages use call syntax, `put(x, "5")`. Traces use
 * command syntax, `put x = 5`.
 */
import type { Compare, RangeRequest } from '../../../../../core/api/kv.ts';
import { rpcs } from '../../../../../core/api/rpcs.ts';
import { type ByteString, emptyByteString, toText } from '../../../../../core/base/bytes.ts';
import {
  bodyOf,
  type EtcdRequest,
  type EtcdResponse,
  isOneKey,
  noLease,
  operandOf,
  type Pair,
  sortingOf,
  toTheEnd,
} from './etcd_history.ts';

/** Formats bytes as a quoted string. */
export function quoted(bytes: ByteString): string {
  return JSON.stringify(toText(bytes));
}

function keysText(key: ByteString, rangeEnd: ByteString | undefined): string {
  if (rangeEnd === undefined || rangeEnd === '') return toText(key);
  return rangeEnd === toTheEnd ? `${toText(key)}...` : `${toText(key)}..${toText(rangeEnd)}`;
}

/**
 * Formats every field of a request that is set, except for those that the caller has `shown`: `limit=2`,
 * `keys_only`.
 */
export function optionsOf(request: EtcdRequest, ...shown: readonly string[]): string[] {
  const body = bodyOf(request);
  return rpcs[request.kind].request.fields.flatMap(({ name }) => {
    const value = body[name] as string | number | bigint | boolean | undefined;
    if (!value || shown.includes(name)) return [];
    return value === true ? name : `${name}=${value}`;
  });
}

/** The fields that `callText` has words for, and those that it omits for brevity. */
const worded = [
  'key',
  'range_end',
  'value',
  'lease',
  'ignore_value',
  'ignore_lease',
  'limit',
  'revision',
  'serializable',
  'sort_order',
  'sort_target',
  'min_mod_revision',
  'max_mod_revision',
  'min_create_revision',
  'max_create_revision',
  'compare',
  'success',
  'failure',
  'ID',
];
const omitted = ['prev_kv', 'keys_only', 'count_only', 'TTL', 'physical'];

/** Formats a request in call syntax: `get(x)`, `range(a..c, limit 2)`, `txn(if mod(x) = 4: put(x, "5"))`. */
export function requestText(request: EtcdRequest): string {
  return `${[callText(request), ...optionsOf(request, ...worded, ...omitted)].join(', ')})`;
}

/** Formats a call up to its closing parenthesis. */
function callText(request: EtcdRequest): string {
  switch (request.kind) {
    case 'put': {
      const { key, value = emptyByteString, lease = noLease, ignore_lease, ignore_value } = request.put;
      const given = lease === noLease ? '' : `, lease ${lease}`;
      const kept = ignore_lease === true ? ', its lease kept' : given;
      return `put(${toText(key)}, ${ignore_value === true ? 'its value kept' : quoted(value)}${kept}`;
    }
    case 'range': {
      const { key, range_end, limit = 0, revision = 0, serializable } = request.range;
      const most = limit > 0 ? `, limit ${limit}` : '';
      const past = revision > 0 ? `, at revision ${revision}` : '';
      const loose = serializable === true ? ', serializable' : '';
      const form = `${most}${past}${loose}${formText(request.range)}`;
      return `${isOneKey(range_end) ? 'get' : 'range'}(${keysText(key, range_end)}${form}`;
    }
    case 'delete_range':
      return `delete(${keysText(request.delete_range.key, request.delete_range.range_end)}`;
    case 'txn': {
      const { compare, success, failure } = request.txn;
      const all = (operations: readonly EtcdRequest[]): string => operations.map(requestText).join(', ');
      const compares = compare.map(compareText).join(' and ');
      const otherwise = failure.length > 0 ? `, else ${all(failure)}` : '';
      return `txn(${compares === '' ? '' : `if ${compares}: `}${all(success)}${otherwise}`;
    }
    case 'lease_grant':
      return `grant(lease ${request.lease_grant.ID ?? noLease}`;
    case 'lease_revoke':
      return `revoke(lease ${request.lease_revoke.ID}`;
    case 'lease_keep_alive':
      return `keepAlive(lease ${request.lease_keep_alive.ID}`;
    case 'compact':
      return `compact(${request.compact.revision}`;
  }
}

/**
 * Formats a range request's sort order and revision filters: `, by version descending, mod revisions from 3
 * to 5`.
 */
function formText(range: RangeRequest): string {
  const sorting = sortingOf(range);
  const by =
    sorting === null ? '' : `, by ${sorting.target.toLowerCase()}${sorting.sign < 0 ? ' descending' : ''}`;
  const only = (name: string, min = 0, max = 0): string => {
    if (min === 0 && max === 0) return '';
    return `, ${name} revisions${min === 0 ? '' : ` from ${min}`}${max === 0 ? '' : ` to ${max}`}`;
  };
  const mod = only('mod', range.min_mod_revision, range.max_mod_revision);
  return `${by}${mod}${only('create', range.min_create_revision, range.max_create_revision)}`;
}

const signs = { EQUAL: '=', NOT_EQUAL: '!=', GREATER: '>', LESS: '<' } as const;

function compareText(compare: Compare): string {
  const operand = operandOf(compare);
  const what = `${compare.target.toLowerCase()}(${keysText(compare.key, compare.range_end)})`;
  return `${what} ${signs[compare.result]} ${typeof operand === 'string' ? quoted(operand) : typeof operand === 'bigint' ? `"${operand}"` : operand}`;
}

const pairsShown = 4;

/** Formats a response as a suffix for its request. Empty if there is nothing to show. */
export function responseText(request: EtcdRequest, response: EtcdResponse): string {
  switch (response.kind) {
    case 'range': {
      const { kvs, count } = response.range;
      const [first] = kvs;
      const isOne = request.kind === 'range' && isOneKey(request.range.range_end);
      if (isOne && first !== undefined) return ` = ${quoted(first.value)}`;
      if (isOne && count !== 1) return ' = absent';
      const shown = kvs.slice(0, pairsShown).map(({ key, value }) => `${toText(key)} = ${quoted(value)}`);
      const more = kvs.length - shown.length;
      const all = count !== undefined && count !== kvs.length ? `, ${count} in all` : '';
      return ` = [${shown.join(', ')}${more > 0 ? `, ${more} more` : ''}]${all}`;
    }
    case 'delete_range':
      return ` = ${response.delete_range.deleted} deleted`;
    case 'txn':
      return ` = ${response.txn.succeeded ? 'succeeded' : 'did not succeed'}`;
    case 'error':
      return ` = error ${response.error}`;
    case 'lease_keep_alive': {
      const { TTL } = response.lease_keep_alive;
      return TTL > 0 ? ` = renewed for ${TTL} s` : ' = lease not found';
    }
    default:
      return '';
  }
}

// --- Formatting for the trace

/**
 * Formats a request in command syntax: `put x = 5 with lease 7`, `range a..b at revision 4`, `txn if 1 hold:
 * put x = 5`.
 */
export function commandText(request: EtcdRequest): string {
  switch (request.kind) {
    case 'put': {
      const { key, value = emptyByteString, lease = noLease } = request.put;
      const isNamed =
        lease !== noLease || request.put.ignore_value === true || request.put.ignore_lease === true;
      return `put ${toText(key)} = ${toText(value)}${isNamed ? ` with lease ${lease}` : ''}`;
    }
    case 'range': {
      const { key, range_end, revision = 0, serializable } = request.range;
      const at = revision > 0 ? ` at revision ${revision}` : '';
      return `range ${spanOfKeys(key, range_end)}${at}${serializable === true ? ', serializable' : ''}`;
    }
    case 'delete_range':
      return `delete ${spanOfKeys(request.delete_range.key, request.delete_range.range_end)}`;
    case 'txn': {
      const { compare, success, failure } = request.txn;
      const condition = compare.length === 0 ? '' : `if ${compare.length} hold: `;
      const otherwise = failure.length === 0 ? '' : `; else ${failure.map(commandText).join(', ')}`;
      return `txn ${condition}${success.map(commandText).join(', ')}${otherwise}`;
    }
    case 'lease_grant':
      return `grant a lease of ${request.lease_grant.TTL} s`;
    case 'lease_revoke':
      return `revoke lease ${request.lease_revoke.ID}`;
    case 'lease_keep_alive':
      return `renew lease ${request.lease_keep_alive.ID}`;
    case 'compact':
      return `compact to revision ${request.compact.revision}`;
  }
}

function spanOfKeys(key: ByteString, rangeEnd: ByteString | undefined): string {
  if (rangeEnd === undefined || rangeEnd === '') return toText(key);
  if (rangeEnd !== toTheEnd) return `${toText(key)}..${toText(rangeEnd)}`;
  return `${key === '\0' ? '' : toText(key)}..`;
}

/** The maximum number of key-value pairs that `pairsText` lists. Further pairs are only counted. */
const pairsListedMax = 20;

/** Formats the key-value pairs of a range response: `a = 1, b = 2, and 7 more`. */
export function pairsText(kvs: readonly Pair[], count: number): string {
  const pairs = kvs.slice(0, pairsListedMax).map(({ key, value }) => `${toText(key)} = ${toText(value)}`);
  const more = count > pairs.length ? `, and ${count - pairs.length} more` : '';
  return pairs.length === 0 ? 'no such key' : `${pairs.join(', ')}${more}`;
}
