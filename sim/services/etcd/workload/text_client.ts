/**
 * Workloads and properties see etcd's keys and values as text, and members see them as bytes. This module is
 * the boundary. Both conversions are exact, so a script can write back any value that it has read.
 */
import type { RangeRequest, TxnRequest } from '../../../../core/api/kv.ts';
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import { type ByteString, fromExactText, toExactText } from '../../../../core/base/bytes.ts';
import type {
  CallOptions,
  DeleteOptions,
  EtcdClient,
  GetOptions,
  Outcome,
  PutOptions,
  Task,
  WatchOptions,
} from '../../../../core/client/api.ts';
import { textPrefixRange } from '../../../../core/client/keys.ts';

/** A request whose keys, values and names are any strings. */
export type WithStrings<Data> = Data extends ByteString
  ? string
  : Data extends string | number | bigint | boolean | undefined
    ? Data
    : { [Name in keyof Data]: WithStrings<Data[Name]> };

/**
 * The whole etcd API for a workload. Keys, values and names are text, in requests and in responses. A byte
 * that is not valid UTF-8 is the character U+DC00 plus that byte, such as `'\udcff'`.
 */
export interface TextClient extends EtcdClient {
  /** Sends any API request. */
  call(request: WithStrings<ClientRequest>, options?: CallOptions): ReturnType<EtcdClient['call']>;
  /** Reads one key, or a range if `range_end` is set. */
  get(key: string, options?: WithStrings<GetOptions>): ReturnType<EtcdClient['get']>;
  /** Sends a RangeRequest. `get` is the shorthand. */
  range(request: WithStrings<RangeRequest>, options?: CallOptions): ReturnType<EtcdClient['range']>;
  /** Writes one key. */
  put(key: string, value: string, options?: PutOptions): ReturnType<EtcdClient['put']>;
  /** Deletes one key, or a range if the options have `range_end`. */
  delete(key: string, options?: WithStrings<DeleteOptions>): ReturnType<EtcdClient['delete']>;
  /** Runs an atomic compare-then-act transaction. */
  txn(request: WithStrings<TxnRequest>, options?: CallOptions): ReturnType<EtcdClient['txn']>;
  /** Starts a watch, which resumes automatically after a connection failure. */
  watch(options: WithStrings<WatchOptions>): ReturnType<EtcdClient['watch']>;
  /** Authenticates. Later calls carry the token. */
  authenticate(name: string, password: string): ReturnType<EtcdClient['authenticate']>;
}

type Conversion = <Data>(data: Data) => Data;

/** Converts each string in plain data. Parts without a change are shared, so ASCII costs no copy. */
function convertStrings(data: unknown, convert: (string: ByteString) => string): unknown {
  if (typeof data === 'string') return convert(data as ByteString);
  if (typeof data !== 'object' || data === null) return data;
  const parts = data as Readonly<Record<string, unknown>>;
  let copy: object | undefined;
  for (const name in parts) {
    const converted = convertStrings(parts[name], convert);
    if (!Object.is(converted, parts[name]))
      Reflect.set((copy ??= Array.isArray(data) ? data.slice() : { ...data }), name, converted);
  }
  return copy ?? data;
}

/** Decodes all byte strings of a request or a response. */
export const decoded: Conversion = (data) => convertStrings(data, toExactText) as typeof data;
const encoded: Conversion = (data) => convertStrings(data, fromExactText) as typeof data;

function converting(client: EtcdClient, ofRequest: Conversion, ofResponse: Conversion): EtcdClient {
  const convertCall = <Args extends unknown[], Response>(call: (...args: Args) => Task<Outcome<Response>>) =>
    function* (...args: Args): Task<Outcome<Response>> {
      const outcome = yield* call(...ofRequest(args));
      return outcome.status === 'ok' ? ofResponse(outcome) : outcome;
    };
  return {
    ...client,
    call: convertCall(client.call.bind(client)),
    get: convertCall(client.get.bind(client)),
    range: convertCall(client.range.bind(client)),
    put: convertCall(client.put.bind(client)),
    delete: convertCall(client.delete.bind(client)),
    txn: convertCall(client.txn.bind(client)),
    leaseTimeToLive: convertCall(client.leaseTimeToLive.bind(client)),
    authenticate: convertCall(client.authenticate.bind(client)),
    *watch(options) {
      const watch = yield* client.watch(ofRequest(options));
      return {
        ...watch,
        *next(timeoutMs) {
          const update = yield* watch.next(timeoutMs);
          return update?.kind === 'events' ? ofResponse(update) : update;
        },
      };
    },
  };
}

/** Wraps a client of byte strings as one of text. */
export const textClient = (client: EtcdClient): TextClient => converting(client, encoded, decoded);

/** The inverse of `textClient`, for a workload that generates arbitrary bytes. */
export const byteClient = (client: TextClient): EtcdClient => converting(client, decoded, encoded);

/** Gives a string the type of a key or a value, which the recipes take. It does not change the string. */
export const bytes = (string: string): ByteString => string as ByteString;
/** Gives a key or a value the type `string`. It does not change the string. */
export const text = (value: string): string => value;

/** Returns the `range_end` for a prefix: the lowest key that is greater than every key with that prefix. */
export function prefixEnd(prefix: string): ByteString {
  return prefixRange(prefix).range_end;
}

/** Returns the range of all keys that begin with `prefix`. An empty prefix means all keys. */
export function prefixRange(prefix: string): { readonly key: ByteString; readonly range_end: ByteString } {
  return textPrefixRange(prefix);
}
