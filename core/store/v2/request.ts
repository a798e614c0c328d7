/**
 * A v2 request: its log encoding (etcdserverpb.Request) and its effect on the store. All members must reach
 * the same tree, so expiry times come from the request and never from a local clock.
 */
import { assert } from '../../base/assert.ts';
import { type ByteString, emptyByteString, fromText, toText } from '../../base/bytes.ts';
import { ProtobufReader, ProtobufWriter } from '../../base/protobuf.ts';
import { V2Error, type V2Event } from './event.ts';
import type { Expiry, V2Store } from './store.ts';
import type { V2Watcher } from './watchers.ts';

export interface V2Request {
  /** A 64-bit id chosen by the proposing member, so that it can recognize its own request. */
  readonly id: bigint;
  /** PUT, POST, DELETE, QGET (a quorum read) and SYNC go through the log. GET and HEAD are served locally. */
  readonly method: ByteString;
  readonly path: ByteString;
  readonly val: ByteString;
  readonly dir: boolean;
  /** The value that the node must currently have. Empty matches any value. */
  readonly prevValue: ByteString;
  /** The modified index that the node must currently have. 0 matches any index. */
  readonly prevIndex: bigint;
  /** Null if the client did not set it. */
  readonly prevExist: boolean | null;
  /** Nanoseconds since 1970, int64; 0: the node does not expire. */
  readonly expiration: bigint;
  readonly wait: boolean;
  readonly since: bigint;
  readonly recursive: boolean;
  readonly sorted: boolean;
  readonly quorum: boolean;
  /** For SYNC: nodes that expire by this time are deleted. Nanoseconds since 1970, int64. */
  readonly time: bigint;
  readonly stream: boolean;
  /** Null if the client did not set it. */
  readonly refresh: boolean | null;
}

const nothing: V2Request = {
  id: 0n,
  method: emptyByteString,
  path: emptyByteString,
  val: emptyByteString,
  dir: false,
  prevValue: emptyByteString,
  prevIndex: 0n,
  prevExist: null,
  expiration: 0n,
  wait: false,
  since: 0n,
  recursive: false,
  sorted: false,
  quorum: false,
  time: 0n,
  stream: false,
  refresh: null,
};

/** Builds a request, with defaults for omitted fields. */
export function makeV2Request(fields: Partial<V2Request>): V2Request {
  return { ...nothing, ...fields };
}

/**
 * Encodes the request as etcd does. All fields except prevExist and refresh are written even if they are
 * zero.
 */
export function encodeV2Request(request: V2Request): Uint8Array {
  const writer = new ProtobufWriter();
  writer.uint64(1, request.id);
  writer.byteString(2, request.method);
  writer.byteString(3, request.path);
  writer.byteString(4, request.val);
  writer.bool(5, request.dir);
  writer.byteString(6, request.prevValue);
  writer.uint64(7, request.prevIndex);
  if (request.prevExist !== null) writer.bool(8, request.prevExist);
  writer.uint64(9, request.expiration);
  writer.bool(10, request.wait);
  writer.uint64(11, request.since);
  writer.bool(12, request.recursive);
  writer.bool(13, request.sorted);
  writer.bool(14, request.quorum);
  writer.uint64(15, request.time);
  writer.bool(16, request.stream);
  if (request.refresh !== null) writer.bool(17, request.refresh);
  return writer.finish();
}

type Draft = { -readonly [Field in keyof V2Request]: V2Request[Field] };

/** Decodes an etcdserverpb.Request, skipping unknown fields. Throws ProtobufError on malformed input. */
export function decodeV2Request(bytes: Uint8Array): V2Request {
  const reader = new ProtobufReader(bytes);
  const draft: Draft = { ...nothing };
  while (reader.next()) readField(reader, draft);
  return draft;
}

function readField(reader: ProtobufReader, draft: Draft): void {
  const { field } = reader;
  if (field === 1) draft.id = reader.uint64();
  else if (field === 2) draft.method = reader.byteString();
  else if (field === 3) draft.path = reader.byteString();
  else if (field === 4) draft.val = reader.byteString();
  else if (field === 5) draft.dir = flag(reader);
  else if (field === 6) draft.prevValue = reader.byteString();
  else if (field === 7) draft.prevIndex = reader.uint64();
  else if (field === 8) draft.prevExist = flag(reader);
  else if (field === 9) draft.expiration = BigInt.asIntN(64, reader.uint64());
  else if (field === 10) draft.wait = flag(reader);
  else if (field === 11) draft.since = reader.uint64();
  else if (field === 12) draft.recursive = flag(reader);
  else if (field === 13) draft.sorted = flag(reader);
  else if (field === 14) draft.quorum = flag(reader);
  else if (field === 15) draft.time = BigInt.asIntN(64, reader.uint64());
  else if (field === 16) draft.stream = flag(reader);
  else if (field === 17) draft.refresh = flag(reader);
  else reader.skip();
}

function flag(reader: ProtobufReader): boolean {
  return reader.uint64() !== 0n;
}

/** The result of applying a v2 log entry. */
export type V2ApplyResult =
  | { readonly kind: 'event'; readonly event: V2Event }
  | { readonly kind: 'error'; readonly error: V2Error }
  /**
   * The result of a SYNC, which deletes expired nodes and has no waiting client. `expired` is the number
   * deleted.
   */
  | { readonly kind: 'synced'; readonly expired: number }
  /** The method is not valid in the log (etcd: "etcdserver: unknown method"). */
  | { readonly kind: 'unknownMethod' };

export type V2ReadResult =
  | { readonly kind: 'event'; readonly event: V2Event }
  | { readonly kind: 'watcher'; readonly watcher: V2Watcher }
  | { readonly kind: 'error'; readonly error: V2Error };

/**
 * Applies a committed request. `nowNs` is the member's wall clock in nanoseconds since 1970. It affects only
 * the TTLs reported in events, never the tree. For writes that also change the membership, see
 * `membershipWriteOf`.
 */
export function applyV2(store: V2Store, given: V2Request, nowNs: bigint): V2ApplyResult {
  const request = sanitizeUtf8(given);
  const { method, path, recursive } = request as { method: string } & V2Request;
  if (method === 'SYNC') return { kind: 'synced', expired: store.deleteExpiredKeys(request.time, nowNs) };
  if (method === 'PUT') return toResult(() => put(store, request, nowNs));
  if (method === 'POST') return toResult(() => create(store, request, true, nowNs));
  if (method === 'DELETE') return toResult(() => remove(store, request, nowNs));
  if (method === 'QGET') return toResult(() => store.get(path, recursive, nowNs));
  return { kind: 'unknownMethod' };
}

/** Upper bound on the bytes that the request adds to the tree. */
export function bytesAddedBy(store: V2Store, given: V2Request): number {
  if (!['PUT', 'POST'].includes(given.method)) return 0;
  const { path, val } = sanitizeUtf8(given);
  return store.bytesToWrite(path, val);
}

/** Serves a GET or HEAD from the local store. Returns a watcher if `wait` is set. */
export function readV2(store: V2Store, given: V2Request, nowNs: bigint): V2ReadResult {
  const request = sanitizeUtf8(given);
  const { path, recursive, stream, wait, since } = request;
  if (!wait) return toResult(() => store.get(path, recursive, nowNs));
  try {
    // `Number(since)` may round a value above 2^53. That is harmless, because the result still exceeds every
    // real index.
    return { kind: 'watcher', watcher: store.watch(path, { recursive, stream, sinceIndex: Number(since) }) };
  } catch (error) {
    return toErrorResult(error);
  }
}

/**
 * Replaces invalid UTF-8 with U+FFFD, as a snapshot's JSON would. A member that restores from a snapshot then
 * has the same tree as the others.
 */
function sanitizeUtf8(request: V2Request): V2Request {
  const saved = (bytes: ByteString): ByteString => fromText(toText(bytes));
  const { path, val, prevValue } = request;
  return { ...request, path: saved(path), val: saved(val), prevValue: saved(prevValue) };
}

function toResult(run: () => V2Event): { kind: 'event'; event: V2Event } | { kind: 'error'; error: V2Error } {
  try {
    return { kind: 'event', event: run() };
  } catch (error) {
    return toErrorResult(error);
  }
}

function toErrorResult(error: unknown): { kind: 'error'; error: V2Error } {
  if (!(error instanceof V2Error)) throw error;
  return { kind: 'error', error };
}

function put(store: V2Store, request: V2Request, nowNs: bigint): V2Event {
  const { path, dir, val: value, prevExist } = request;
  const compared = isCompared(request);
  if (prevExist === false) return create(store, request, false, nowNs);
  if (compared) return store.compareAndSwap(path, request, { value, ...expiryOf(request) }, nowNs);
  if (prevExist === true) return store.update(path, { value, ...expiryOf(request) }, nowNs);
  return store.set(path, { dir, value, ...expiryOf(request) }, nowNs);
}

function create(store: V2Store, request: V2Request, unique: boolean, nowNs: bigint): V2Event {
  const { path, dir, val: value } = request;
  return store.create(path, { dir, value, unique, expireNs: expiryOf(request).expireNs }, nowNs);
}

function remove(store: V2Store, request: V2Request, nowNs: bigint): V2Event {
  const { path, dir, recursive } = request;
  if (isCompared(request)) return store.compareAndDelete(path, request, nowNs);
  return store.delete(path, { dir, recursive }, nowNs);
}

function isCompared({ prevIndex, prevValue }: V2Request): boolean {
  assert(prevIndex >= 0n, 'prevIndex must not be negative');
  return prevIndex > 0n || prevValue !== '';
}

function expiryOf({ expiration, refresh }: V2Request): Expiry {
  return { expireNs: expiration === 0n ? null : expiration, refresh: refresh === true };
}
