/** Describes the gRPC messages between a program and etcd for the trace and for explanations. */
import type { RequestOp } from '../../../../core/api/kv.ts';
import { isRequestOp } from '../../../../core/api/rpcs.ts';
import { watchRequest } from '../../../../core/api/watch.ts';
import {
  bodyOf,
  decodeMessage,
  decodeRequest,
  decodeResponse,
  decodeWatchResponse,
  kindsByPath,
} from '../../../../core/api/wire.ts';
import { type ByteString, toText } from '../../../../core/base/bytes.ts';
import { isReadOnly } from '../../../../core/client/calls.ts';
import type { CallDescription, MessageDescription } from '../../../protocols/grpc.ts';
import { commandText, requestText, responseText } from '../checkers/history/call_format.ts';
import {
  type EtcdRequest,
  type EtcdResponse,
  isCheckedRequest,
  isOneKey,
} from '../checkers/history/etcd_history.ts';

const watchPath = '/etcdserverpb.Watch/Watch';
const lockPaths = /^\/v3(?:lock|election)pb\.\w+\//;

/** See `ServiceInstance.describeCall`. */
export function describeCall(
  path: string,
  request?: Uint8Array,
  response?: Uint8Array,
): CallDescription | null {
  try {
    if (path === watchPath) return describeWatch(request, response);
    const kind = kindsByPath.get(path);
    if (kind === undefined || request === undefined)
      return lockPaths.test(path)
        ? { request: { label: path.replace(lockPaths, '').toLowerCase() }, response: { label: 'ok' } }
        : null;
    const asked = decodeRequest(kind, request);
    const answered = response && decodeResponse(kind, response);
    const isKnown = isCheckedRequest(asked);
    return {
      request: Object.assign(
        described(isKnown ? requestLabel(asked) : kind.replaceAll('_', ' '), bodyOf(asked)),
        isRequestOp(asked) && { keys: [...new Set(keysOf(asked))] },
        (isReadOnly(asked) || kind === 'lease_keep_alive') && { isRead: true },
      ),
      ...(answered && {
        response: described(
          isKnown ? responseLabel(asked, answered as EtcdResponse) : 'ok',
          bodyOf(answered),
        ),
      }),
    };
  } catch {
    // A program may send any bytes.
    return null;
  }
}

/** Lists the keys that a request names. That of a range is its first. */
function keysOf(request: RequestOp): string[] {
  if (request.kind !== 'txn') return [toText((bodyOf(request) as { readonly key: ByteString }).key)];
  const { compare, success, failure } = request.txn;
  return [...compare.map(({ key }) => toText(key)), ...[...success, ...failure].flatMap(keysOf)];
}

/** Leaves out the fields with default values, as protobuf does. */
function described(label: string, body: unknown, isOneWay = false): MessageDescription {
  const shown = (name: string, value: unknown): unknown => {
    const isDefault =
      value === '' ||
      value === 0 ||
      value === 0n ||
      value === false ||
      (Array.isArray(value) && value.length === 0);
    if (name === 'header') return { revision: (value as { readonly revision?: number } | null)?.revision };
    if (isDefault || value === null) return undefined;
    return typeof value === 'bigint'
      ? String(value)
      : typeof value === 'string'
        ? toText(value as ByteString)
        : value;
  };
  return {
    label,
    isOneWay,
    // Every run needs the label, but only an explanation needs the body.
    get body() {
      return JSON.stringify(body, shown);
    },
  };
}

/**
 * Recognizes the transaction that takes a lock: it creates a key with a lease, if the key is absent. A key
 * that ends with its lease's id only joins a queue of waiters, as in Go's `concurrency.Mutex`.
 */
function lockOf(request: EtcdRequest): { readonly key: string; readonly lease: bigint } | null {
  if (request.kind !== 'txn') return null;
  const {
    compare: [condition, ...others],
    success: [first],
  } = request.txn;
  if (condition === undefined || others.length > 0 || first?.kind !== 'put') return null;
  const { key, lease = 0n } = first.put;
  const isIfAbsent =
    /^txn\(if (?:create|version)\(.*\) = 0: /.test(requestText(request)) && condition.key === key;
  const isQueued = key.endsWith(lease.toString(16)) || key.endsWith(String(lease));
  return isIfAbsent && lease !== 0n && !isQueued ? { key: toText(key), lease } : null;
}

function requestLabel(request: EtcdRequest): string {
  const lock = lockOf(request);
  if (lock !== null) return `lock ${lock.key} with lease ${lock.lease}`;
  if (request.kind === 'txn') return requestText(request).replace(/^txn\((.*)\)$/s, 'txn $1');
  const isGet = request.kind === 'range' && isOneKey(request.range.range_end);
  return isGet ? commandText(request).replace('range', 'get') : commandText(request);
}

function responseLabel(request: EtcdRequest, response: EtcdResponse): string {
  if (response.kind === 'txn' && lockOf(request) !== null)
    return response.txn.succeeded ? 'lock granted' : 'already locked';
  if (response.kind === 'lease_grant') return `lease ${response.lease_grant.ID}`;
  return responseText(request, response).slice(' = '.length) || 'ok';
}

/** Only the creation of a watch is sure to get a response. The stream's other messages stand alone. */
function describeWatch(request: Uint8Array | undefined, response: Uint8Array | undefined): CallDescription {
  const asked = request && decodeMessage(watchRequest, request);
  const answered = response && decodeWatchResponse(response);
  const changes = answered?.events.map(({ type, kv }) =>
    type === 'DELETE' ? `${toText(kv.key)} deleted` : `${toText(kv.key)} = ${toText(kv.value)}`,
  );
  const state =
    answered?.canceled === true ? 'canceled' : answered?.created === true ? 'created' : 'progress';
  return {
    ...(asked && {
      request:
        asked.kind === 'create'
          ? Object.assign(described(`watch ${toText(asked.create.key)}`, asked), {
              keys: [toText(asked.create.key)],
              isRead: true,
            })
          : described(`watch: ${asked.kind}`, asked, true),
    }),
    ...(answered && {
      response: described(`watch: ${changes?.join(', ') || state}`, answered, !answered.created),
    }),
  };
}
