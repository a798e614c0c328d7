/**
 * Formats requests and responses for people. Checker messages use call syntax, `put(x, "5")`. Traces use
 * command syntax, `put x = 5`.
 */
import type { Compare } from '../../../../../core/api/kv.ts';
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

/** Formats a request in call syntax: `get(x)`, `range(a..c, limit=2)`, `txn(if mod(x) = 4: put(x, "5"))`. */
export function requestText(request: EtcdRequest): string {
  const call = (name: string, first: string, ...shown: string[]): string =>
    `${name}(${[first, ...optionsOf(request, 'key', 'range_end', ...shown)].join(', ')})`;
  switch (request.kind) {
    case 'put': {
      const { key, value = emptyByteString, lease } = request.put;
      return call(
        'put',
        `${toText(key)}, ${quoted(value)}${lease ? `, lease ${lease}` : ''}`,
        'value',
        'lease',
      );
    }
    case 'range': {
      const { key, range_end, revision } = request.range;
      const keys = `${keysText(key, range_end)}${revision ? `, at revision ${revision}` : ''}`;
      return call(isOneKey(range_end) ? 'get' : 'range', keys, 'revision');
    }
    case 'delete_range':
      return call('delete', keysText(request.delete_range.key, request.delete_range.range_end));
    case 'txn': {
      const { compare, success, failure } = request.txn;
      const all = (operations: readonly EtcdRequest[]): string => operations.map(requestText).join(', ');
      const compares = compare.map(compareText).join(' and ');
      const otherwise = failure.length > 0 ? `, else ${all(failure)}` : '';
      const text = `${compares === '' ? '' : `if ${compares}: `}${all(success)}${otherwise}`;
      return call('txn', text, 'compare', 'success', 'failure');
    }
    case 'lease_grant':
      return call('grant', `lease ${request.lease_grant.ID ?? noLease}`, 'ID');
    case 'lease_revoke':
      return call('revoke', `lease ${request.lease_revoke.ID}`, 'ID');
    case 'lease_keep_alive':
      return call('keepAlive', `lease ${request.lease_keep_alive.ID}`, 'ID');
    case 'compact':
      return call('compact', String(request.compact.revision), 'revision');
  }
}

const signs = { EQUAL: '=', NOT_EQUAL: '!=', GREATER: '>', LESS: '<' } as const;

function compareText(compare: Compare): string {
  const operand = operandOf(compare);
  const what = `${compare.target.toLowerCase()}(${keysText(compare.key, compare.range_end)})`;
  return `${what} ${signs[compare.result]} ${typeof operand === 'string' ? quoted(operand) : operand}`;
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
