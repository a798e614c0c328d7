/**
 * Reads the reports of etcd's robustness suite (tests/robustness/report and model in etcd's repository).
 *
 * Each client has a directory `client-N` with `operations.json` and `watch.json`. These hold concatenated
 * JSON values: one per line up to etcd 3.6, and multi-line since. Values of 20 bytes or more appear only as
 * hashes and are compared as such. Go writes every field, most of them empty. An unknown non-empty field is
 * rejected, because it may change the meaning of the request.
 */
import type { Compare, RangeRequest, RequestOp } from '../../../../../core/api/kv.ts';
import type { LeaseGrantRequest } from '../../../../../core/api/lease.ts';
import { type ByteString, emptyByteString, fromText } from '../../../../../core/base/bytes.ts';
import { readId } from './call_json.ts';
import {
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  noLease,
  type Pair,
  type RangeResult,
  type ReceivedResponse,
  type StoreError,
  toTheEnd,
  type WatchEvent,
  type WatchRecord,
} from './etcd_history.ts';
import { Fields, jsonValues } from '../../../../checkers/history/file_reading.ts';

/** Parses one client's `operations.json`. */
export function parseRobustnessOperations(text: string): EtcdOperation[] {
  const operations: EtcdOperation[] = [];
  for (const fields of values(text)) {
    const operation = readOperation(fields, operations.length + 1);
    if (operation !== null) operations.push(operation);
  }
  return operations;
}

/** Parses one client's `watch.json`. */
export function parseRobustnessWatches(text: string, client: string): WatchRecord[] {
  return values(text).map((fields, at) => readWatch(fields, at + 1, client));
}

/** Merges the operations of several clients in call order and renumbers their ids. */
export function joinClients(clients: readonly (readonly EtcdOperation[])[]): EtcdOperation[] {
  const all = clients.flat();
  all.sort((a, b) => a.callNs - b.callNs || a.process - b.process || a.id - b.id);
  return all.map((operation, at) => ({ ...operation, id: at + 1 }));
}

function values(text: string): Fields[] {
  // Quote the 64-bit lease ids. As numbers they would be rounded and could collide.
  return jsonValues(text.replace(/("LeaseID":\s*)(-?\d+)/g, '$1"$2"')).map(
    ({ line, value }) => new Fields(line, value),
  );
}

function readOperation(fields: Fields, id: number): EtcdOperation | null {
  const input = readRequest(fields.child('Input'));
  if (input === null) return null;
  const callNs = fields.integer('Call');
  const output = fields.child('Output');
  const response = readResponse(input, output);
  const returnNs = fields.has('Return') ? fields.integer('Return') : 0;
  const process = fields.integer(fields.has('ClientId') ? 'ClientId' : 'ClientID');
  // The suite records no sequence numbers. Calls get sequence 0 and returns get 1, so that operations with
  // equal timestamps count as concurrent.
  const common = { id, process, client: `client ${process}`, input, callNs, callSequence: 0 };
  if (response !== null)
    return { ...common, returnNs, returnSequence: 1, outcome: { status: 'ok', output: response } };
  return { ...common, returnNs: null, returnSequence: null, outcome: { status: 'unknown' } };
}

function readRequest(fields: Fields): EtcdRequest | null {
  const type = fields.oneOf('Type', ['range', 'txn', 'leaseGrant', 'leaseRevoke', 'defragment', 'compact']);
  fields.refuseSet(['Type', 'Range', 'Txn', 'LeaseGrant', 'LeaseRevoke', 'Defragment', 'Compact']);
  switch (type) {
    case 'defragment':
      return null;
    case 'range': {
      const range = fields.child('Range');
      const revision = range.has('Revision') ? { revision: range.integer('Revision') } : {};
      return { kind: 'range', range: { ...readRange(range), ...revision } };
    }
    case 'leaseGrant': {
      // The suite does not record the TTL.
      const grant = { ID: readId(fields.child('LeaseGrant'), 'LeaseID') };
      return { kind: 'lease_grant', lease_grant: grant as LeaseGrantRequest };
    }
    case 'leaseRevoke':
      return { kind: 'lease_revoke', lease_revoke: { ID: readId(fields.child('LeaseRevoke'), 'LeaseID') } };
    case 'compact':
      return { kind: 'compact', compact: { revision: fields.child('Compact').integer('Revision') } };
    case 'txn':
      return readTxn(fields.child('Txn'));
  }
}

function readRange(fields: Fields): RangeRequest {
  fields.refuseSet(['Start', 'End', 'Limit', 'KeysOnly', 'Revision']);
  const end = fields.has('End') ? fields.text('End') : '';
  const limit = fields.has('Limit') ? fields.integer('Limit') : 0;
  return {
    key: fromText(fields.text('Start')),
    ...(end === '' ? {} : { range_end: fromText(end) }),
    ...(limit > 0 ? { limit } : {}),
    ...(fields.has('KeysOnly') && fields.flag('KeysOnly') ? { keys_only: true } : {}),
  };
}

/**
 * Reads a txn. The suite records a plain put or delete as a txn without conditions, so such a txn is
 * converted back to the put or delete.
 */
function readTxn(fields: Fields): EtcdRequest {
  fields.refuseSet(['Conditions', 'OperationsOnSuccess', 'OperationsOnFailure']);
  const list = (name: string): Fields[] => (fields.has(name) ? fields.children(name) : []);
  const compare = list('Conditions').map((condition): Compare => {
    condition.refuseSet(['Key', 'ExpectedRevision', 'ExpectedVersion']);
    const version = condition.has('ExpectedVersion') ? condition.integer('ExpectedVersion') : 0;
    const key = fromText(condition.text('Key'));
    if (version > 0) return { target: 'VERSION', result: 'EQUAL', key, version };
    const mod_revision = condition.has('ExpectedRevision') ? condition.integer('ExpectedRevision') : 0;
    return { target: 'MOD', result: 'EQUAL', key, mod_revision };
  });
  const success = list('OperationsOnSuccess').map(readTxnOperation);
  const failure = list('OperationsOnFailure').map(readTxnOperation);
  const [only] = success;
  const plain = compare.length === 0 && failure.length === 0 && success.length === 1;
  if (plain && (only?.kind === 'put' || only?.kind === 'delete_range')) return only;
  return { kind: 'txn', txn: { compare, success, failure } };
}

function readTxnOperation(fields: Fields): RequestOp {
  const type = fields.oneOf('Type', ['range-operation', 'put-operation', 'delete-operation']);
  if (type === 'range-operation') return { kind: 'range', range: readRange(fields.child('Range')) };
  if (type === 'delete-operation') {
    const deleted = fields.child('Delete');
    deleted.refuseSet(['Key']);
    return { kind: 'delete_range', delete_range: { key: fromText(deleted.text('Key')) } };
  }
  const put = fields.child('Put');
  put.refuseSet(['Key', 'Value', 'LeaseID']);
  const [key, value] = [fromText(put.text('Key')), readValue(put.child('Value'))];
  const lease = put.has('LeaseID') ? readId(put, 'LeaseID') : noLease;
  return { kind: 'put', put: lease === noLease ? { key, value } : { key, value, lease } };
}

function readValue(fields: Fields): ByteString {
  const hash = fields.has('Hash') ? fields.integer('Hash') : 0;
  if (hash !== 0) return fromText(`#${hash}`);
  return fields.has('Value') ? fromText(fields.text('Value')) : emptyByteString;
}

/** Reads an operation's response. Returns null if the outcome is unknown. */
function readResponse(input: EtcdRequest, output: Fields): EtcdResponse | null {
  const given = (name: string): string => (output.has(name) ? output.text(name) : '');
  if (given('Error') !== '') return null;
  if (['Persisted', 'PartialResponse'].some((name) => output.has(name) && output.flag(name))) return null;
  if (given('ClientError') !== '') return { kind: 'error', error: readError(output) };
  // The suite writes -1 for a revision that it ignores.
  const revision = output.has('Revision') ? output.integer('Revision') : -1;
  const withHeader = revision !== -1 ? { header: { revision } } : {};
  switch (input.kind) {
    case 'range':
      return { kind: 'range', range: { ...withHeader, ...readRangeResult(output.child('Range')) } };
    case 'txn': {
      const txn = output.child('Txn');
      const succeeded = !(txn.has('Failure') && txn.flag('Failure'));
      const results = txn.has('Results') ? txn.children('Results') : [];
      const operations = succeeded ? input.txn.success : input.txn.failure;
      if (results.length > operations.length)
        txn.fail('Results', 'no longer than the operations that ran', `${results.length} results`);
      const responses = operations.flatMap((each, at) => readResult(each, results[at]));
      return { kind: 'txn', txn: { ...withHeader, succeeded, responses } };
    }
    case 'put':
      return { kind: 'put', put: withHeader };
    case 'delete_range': {
      const [result] = output.child('Txn').children('Results');
      const deleted = result?.has('Deleted') === true ? result.integer('Deleted') : 0;
      return { kind: 'delete_range', delete_range: { ...withHeader, deleted } };
    }
    case 'lease_grant':
      return { kind: 'lease_grant', lease_grant: withHeader };
    case 'lease_revoke':
      return { kind: 'lease_revoke', lease_revoke: withHeader };
    case 'compact':
      return { kind: 'compact', compact: withHeader };
    default:
      throw new Error(`readRequest does not return a ${input.kind}`);
  }
}

function readResult(operation: RequestOp, result: Fields | undefined): EtcdResponse[] {
  if (result === undefined) return [];
  if (operation.kind === 'range') return [{ kind: 'range', range: readRangeResult(result) }];
  if (operation.kind === 'put') return [{ kind: 'put', put: {} }];
  const deleted = result.has('Deleted') ? result.integer('Deleted') : 0;
  return [{ kind: 'delete_range', delete_range: { deleted } }];
}

function readRangeResult(fields: Fields): RangeResult {
  const kvs = (fields.has('KVs') ? fields.children('KVs') : []).map((kv) =>
    readPair(kv, fromText(kv.text('Key'))),
  );
  return fields.has('Count') ? { kvs, count: fields.integer('Count') } : { kvs };
}

function readPair(fields: Fields, key: ByteString): Pair {
  return {
    key,
    value: fields.has('Value') ? readValue(fields.child('Value')) : emptyByteString,
    ...(fields.has('ModRevision') ? { mod_revision: fields.integer('ModRevision') } : {}),
    // Older reports carry no versions.
    ...(fields.has('Version') ? { version: fields.integer('Version') } : {}),
  };
}

function readError(output: Fields): StoreError {
  const text = output.text('ClientError');
  if (/compacted/.test(text)) return 'compacted';
  if (/future rev/.test(text)) return 'futureRevision';
  if (/lease not found/.test(text)) return 'leaseNotFound';
  return output.fail('ClientError', 'empty, or about a compacted revision, a future one or a missing lease');
}

function readWatch(fields: Fields, id: number, client: string): WatchRecord {
  const request = fields.child('Request');
  request.refuseSet(['Key', 'Revision', 'WithPrefix', 'WithProgressNotify', 'WithPrevKV']);
  const flag = (name: string): boolean => request.has(name) && request.flag(name);
  const key = fromText(request.text('Key'));
  const responses = (fields.has('Responses') ? fields.children('Responses') : []).map(readWatchResponse);
  return {
    id,
    client,
    request: {
      key,
      ...(flag('WithPrefix') ? { range_end: prefixEnd(key) } : {}),
      ...(request.has('Revision') ? { start_revision: request.integer('Revision') } : {}),
      prev_kv: flag('WithPrevKV'),
      progress_notify: flag('WithProgressNotify'),
    },
    callNs: 0,
    callSequence: 0,
    responses,
  };
}

function readWatchResponse(fields: Fields, at: number): ReceivedResponse {
  const progress = fields.has('IsProgressNotify') && fields.flag('IsProgressNotify');
  const events = (fields.has('Events') ? fields.children('Events') : []).map(readEvent);
  return {
    ns: fields.has('Time') ? fields.integer('Time') : 0,
    sequence: at,
    response: {
      header: { revision: fields.has('Revision') ? fields.integer('Revision') : 0 },
      created: false,
      canceled: fields.has('Error') && fields.text('Error') !== '',
      compact_revision: 0,
      fragment: false,
      events: progress || events.length > 0 ? events : null,
    },
  };
}

function readEvent(fields: Fields): WatchEvent {
  const isPut = fields.oneOf('Type', ['put-operation', 'delete-operation']) === 'put-operation';
  const key = fromText(fields.text('Key'));
  const value = isPut && fields.has('Value') ? readValue(fields.child('Value')) : emptyByteString;
  return {
    type: isPut ? 'PUT' : 'DELETE',
    kv: { key, value, mod_revision: fields.integer('Revision') },
    prev_kv: fields.has('PrevValue') ? readPair(fields.child('PrevValue'), key) : undefined,
    is_create: isPut && fields.has('IsCreate') ? fields.flag('IsCreate') : undefined,
  };
}

/** The range end for all keys that begin with `prefix` (etcd: WithPrefix). */
function prefixEnd(prefix: ByteString): ByteString {
  const stem = prefix.replace(/\xFF+$/, '');
  if (stem === '') return toTheEnd;
  const last = stem.charCodeAt(stem.length - 1);
  return (stem.slice(0, -1) + String.fromCharCode(last + 1)) as ByteString;
}
