/** A client wrapper that adds a prefix to keys in requests and strips it from keys in responses. */
import type { Compare, RequestOp, ResponseOp } from '../../api/kv.ts';
import type { ClientRequest, SuccessResponse } from '../../api/rpcs.ts';
import type { ByteString } from '../../base/bytes.ts';
import type { KeyValue } from '../../store/mvcc/revision.ts';
import type { EtcdClient, Outcome, Task, WatchUpdate, WatchHandle } from '../api.ts';
import { endOfKeys, textPrefixRange } from '../keys.ts';

interface Keys {
  readonly key: ByteString;
  readonly range_end?: ByteString;
}

/**
 * Wraps a client so that it transparently operates only on keys under `prefix`.
 *
 * Guaranteed: no request through the wrapper reads, writes, compares, watches or reveals a key outside the
 * prefix. An unbounded range ends at the end of the prefix.
 *
 * Not guaranteed: isolation from clients that do not use the wrapper (use auth for that). Revisions, leases,
 * compaction and users are shared by the whole store.
 */
export function withNamespace(client: EtcdClient, prefix: ByteString): EtcdClient {
  const inside = new Namespace(prefix);
  function* through<Response>(
    call: Task<Outcome<Response>>,
    strip: (response: Response) => Response,
  ): Task<Outcome<Response>> {
    const outcome = yield* call;
    return outcome.status === 'ok' ? { status: 'ok', response: strip(outcome.response) } : outcome;
  }
  return {
    ...client,
    call: (request, options) =>
      through(client.call(inside.request(request), options), (result) => inside.response(result)),
    get: (key, options = {}) => {
      const { key: inner, ...rest } = inside.keys({ key, ...options });
      return through(client.get(inner, rest), (result) => inside.range(result));
    },
    range: (request, options) =>
      through(client.range(inside.keys(request), options), (result) => inside.range(result)),
    put: (key, value, options) =>
      through(client.put(inside.key(key), value, options), (result) => inside.put(result)),
    delete: (key, options = {}) => {
      const { key: inner, ...rest } = inside.keys({ key, ...options });
      return through(client.delete(inner, rest), (result) => inside.deleted(result));
    },
    txn: (request, options) =>
      through(client.txn(inside.txn(request), options), (result) => ({
        ...result,
        responses: result.responses.map((each) => inside.responseOp(each)),
      })),
    leaseTimeToLive: (id, withKeys) =>
      through(client.leaseTimeToLive(id, withKeys), (result) => ({
        ...result,
        keys: result.keys.filter((key) => inside.holds(key)).map((key) => inside.stripped(key)),
      })),
    *watch(options) {
      return inside.watch(yield* client.watch(inside.keys(options)));
    },
  };
}

/** Adds the prefix to requests and strips it from responses. */
class Namespace {
  private readonly prefix: ByteString;

  constructor(prefix: ByteString) {
    this.prefix = prefix;
  }

  key(key: ByteString): ByteString {
    return `${this.prefix}${key}` as ByteString;
  }

  holds(key: ByteString): boolean {
    return key.startsWith(this.prefix);
  }

  stripped(key: ByteString): ByteString {
    return key.slice(this.prefix.length) as ByteString;
  }

  rangeEnd({ range_end }: { readonly range_end?: ByteString }): { readonly range_end?: ByteString } {
    if (range_end === undefined || range_end.length === 0) return {};
    // An unbounded range ends at the end of the prefix.
    return {
      range_end: range_end === endOfKeys ? textPrefixRange(this.prefix).range_end : this.key(range_end),
    };
  }

  keys<Request extends Keys>(request: Request): Request {
    // The range from "\0" to "\0" means all keys. The first key under the prefix is the prefix itself.
    const all = request.key === endOfKeys && request.range_end === endOfKeys;
    const key = all ? this.prefix : this.key(request.key);
    return { ...request, key, ...this.rangeEnd(request) };
  }

  operation(op: RequestOp): RequestOp {
    switch (op.kind) {
      case 'range':
        return { kind: 'range', range: this.keys(op.range) };
      case 'put':
        return { kind: 'put', put: this.keys(op.put) };
      case 'delete_range':
        return { kind: 'delete_range', delete_range: this.keys(op.delete_range) };
      case 'txn':
        return { kind: 'txn', txn: this.txn(op.txn) };
    }
  }

  txn(request: Extract<RequestOp, { readonly kind: 'txn' }>['txn']): typeof request {
    return {
      compare: request.compare.map((compare): Compare => this.keys(compare)),
      success: request.success.map((op) => this.operation(op)),
      failure: request.failure.map((op) => this.operation(op)),
    };
  }

  request(request: ClientRequest): ClientRequest {
    switch (request.kind) {
      case 'range':
      case 'put':
      case 'delete_range':
      case 'txn':
        return this.operation(request);
      default:
        return request;
    }
  }

  // --- Stripping the prefix from responses

  pair(kv: KeyValue): KeyValue {
    return { ...kv, key: this.stripped(kv.key) };
  }

  range<Response extends { readonly kvs: readonly KeyValue[] }>(response: Response): Response {
    return { ...response, kvs: response.kvs.map((kv) => this.pair(kv)) };
  }

  put<Response extends { readonly prev_kv?: KeyValue }>(response: Response): Response {
    return response.prev_kv === undefined ? response : { ...response, prev_kv: this.pair(response.prev_kv) };
  }

  deleted<Response extends { readonly prev_kvs: readonly KeyValue[] }>(response: Response): Response {
    return { ...response, prev_kvs: response.prev_kvs.map((kv) => this.pair(kv)) };
  }

  responseOp(op: ResponseOp): ResponseOp {
    switch (op.kind) {
      case 'range':
        return { kind: 'range', range: this.range(op.range) };
      case 'put':
        return { kind: 'put', put: this.put(op.put) };
      case 'delete_range':
        return { kind: 'delete_range', delete_range: this.deleted(op.delete_range) };
      case 'txn':
        return {
          kind: 'txn',
          txn: { ...op.txn, responses: op.txn.responses.map((each) => this.responseOp(each)) },
        };
    }
  }

  response(response: SuccessResponse): SuccessResponse {
    switch (response.kind) {
      case 'range':
      case 'put':
      case 'delete_range':
      case 'txn':
        return this.responseOp(response);
      case 'lease_time_to_live': {
        const { lease_time_to_live: result } = response;
        const keys = result.keys.filter((key) => this.holds(key)).map((key) => this.stripped(key));
        return { kind: 'lease_time_to_live', lease_time_to_live: { ...result, keys } };
      }
      default:
        return response;
    }
  }

  watch(handle: WatchHandle): WatchHandle {
    const strip = (result: WatchUpdate | null): WatchUpdate | null => {
      if (result?.kind !== 'events') return result;
      const events = result.events.map((event) => ({ ...this.put(event), kv: this.pair(event.kv) }));
      return { ...result, events };
    };
    return {
      *next(timeoutMs) {
        return strip(yield* handle.next(timeoutMs));
      },
      progress: () => handle.progress(),
      cancel: () => handle.cancel(),
    };
  }
}
