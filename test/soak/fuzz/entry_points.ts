/**
 * The entry points of a running member and an input generator for each. An input is all the raw bytes that
 * one connection sends. That can express any attack, bypasses client libraries and can be replayed from a
 * file.
 *
 *     input = f(entry point, seed, number, cluster ids)
 *
 * Inputs start as valid requests, mostly generated from the schemas in core/api (`anyRequest`), so that they
 * reach deep code paths.
 */
import { gzipSync } from 'node:zlib';
import { messageToJson } from '../../../core/api/json.ts';
import type { RequestOp } from '../../../core/api/kv.ts';
import {
  type RequestKind,
  requestKinds,
  type Rpc,
  rpcs,
  snapshotRpc,
  watchRpc,
} from '../../../core/api/rpcs.ts';
import { bodyOf, encodeMessage, rpcOf } from '../../../core/api/wire.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { ProtobufWriter } from '../../../core/base/protobuf.ts';
import { requestTimeoutMsOf } from '../../../core/limits.ts';
import { MessageType } from '../../../core/raft/message.ts';
import {
  type AnyKind,
  anyClientRequest,
  anyRequest,
} from '../../../sim/services/etcd/workload/any_request.ts';
import type { RandomStream } from '../../../sim/world/random.ts';
import { requestToJson } from '../../core/api/codecs.ts';
import { entryOf } from '../../sim/services/etcd/raft_entry.ts';
import { largeStore } from './large_store.ts';
import { hostileNumbers, hostileStrings, mutateBytes, mutatedJson } from './mutate.ts';

/** The cluster and member ids in hex. */
export interface ClusterIds {
  readonly cluster: string;
  readonly members: readonly string[];
}

export interface EntryPoint {
  readonly port: 'client' | 'peer';
  /** The size of the target cluster. One member is faster and is enough for client-facing entry points. */
  readonly members: 1 | 3;
  /**
   * The maximum latency that the input may cause for other clients. Peers are trusted, so a forged peer
   * message may cause an election or the loss of a proposal, but nothing worse.
   */
  readonly waitMsMax: number;
  readonly input: (random: RandomStream, ids: ClusterIds) => Buffer;
}

const waitMsMax = 1000;
/** The election timeout of the members. It is long, so that a busy machine does not cause elections. */
export const electionMs = 3000;
/** A request whose proposal is lost waits for the member's request timeout. */
export const lostProposalMsMax = requestTimeoutMsOf(electionMs) + waitMsMax;

/**
 * Valid requests that the fuzzer does not send, because they would legitimately make the cluster unusable.
 * Enabling auth locks out the well-behaved client (the canary), and membership changes can lose quorum.
 */
const disruptiveKinds: readonly AnyKind[] = ['auth_enable', 'member_add', 'member_remove', 'member_update'];
const kinds: readonly AnyKind[] = [...requestKinds, 'watch' as const, 'snapshot' as const].filter(
  (kind) => !disruptiveKinds.includes(kind),
);
const gatewayKinds = requestKinds.filter((kind) => kinds.includes(kind) && rpcs[kind].httpPaths.length > 0);

export const entryPoints = {
  requests: { port: 'client', members: 1, waitMsMax, input: grpcRequests },
  frames: { port: 'client', members: 1, waitMsMax, input: http2Frames },
  json: { port: 'client', members: 1, waitMsMax, input: gatewayRequest },
  http: { port: 'client', members: 1, waitMsMax, input: http1Request },
  v2: { port: 'client', members: 1, waitMsMax, input: v2Request },
  large: { port: 'client', members: 1, waitMsMax, input: largeResponseRequest },
  peers: { port: 'peer', members: 3, waitMsMax: lostProposalMsMax, input: peerRequest },
} as const satisfies Readonly<Record<string, EntryPoint>>;

// --- gRPC over HTTP/2

const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const Frame = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;
/** The HTTP/2 flag END_STREAM. The same bit means ACK in SETTINGS and PING frames. */
const last = 0x01;
const endHeaders = 0x04;
const frameBytesMax = 16_384;

function frame(type: number, flags: number, stream: number, payload: Uint8Array = Buffer.alloc(0)): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head[3] = type;
  head[4] = flags;
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, payload]);
}

/** Encodes HPACK literal fields without indexing (RFC 7541). */
function headerBlock(fields: readonly (readonly [string, string])[]): Buffer {
  const text = (value: string): Buffer => {
    const bytes = Buffer.from(value, 'latin1');
    const length: number[] = bytes.length < 127 ? [bytes.length] : [127];
    for (let rest = bytes.length - 127; rest >= 0; rest = Math.floor(rest / 128)) {
      length.push(rest >= 128 ? (rest % 128) | 128 : rest);
      if (rest < 128) break;
    }
    return Buffer.concat([Buffer.from(length), bytes]);
  };
  return Buffer.concat(fields.flatMap(([name, value]) => [Buffer.of(0), text(name), text(value)]));
}

function callHeaders(path: string): (readonly [string, string])[] {
  return [
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', path],
    [':authority', '127.0.0.1:2379'],
    ['content-type', 'application/grpc'],
    ['te', 'trailers'],
  ];
}

/** Adds gRPC's message prefix: the compression flag and the length. */
function grpcMessage(message: Uint8Array, flag = 0, length = message.length): Buffer {
  const head = Buffer.alloc(5);
  head[0] = flag;
  head.writeUInt32BE(length, 1);
  return Buffer.concat([head, message]);
}

function dataFrames(stream: number, bytes: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at === 0 || at < bytes.length; at += frameBytesMax) {
    const isLast = at + frameBytesMax >= bytes.length;
    frames.push(frame(Frame.data, isLast ? last : 0, stream, bytes.subarray(at, at + frameBytesMax)));
  }
  return frames;
}

const opening = [preface, frame(Frame.settings, 0, 0), frame(Frame.settings, last, 0)];

/** Several concurrent API requests with valid gRPC framing. */
function grpcRequests(random: RandomStream): Buffer {
  const calls = Array.from({ length: random.between(1, 8) }, (_, i) => grpcRequest(random, 2 * i + 1));
  return Buffer.concat([...opening, ...calls]);
}

function grpcRequest(random: RandomStream, stream: number): Buffer {
  const sizeMax = random.chance(1, 40) ? 200_000 : 5000;
  const { path, bytes } = anyRequest(random, { kinds, hostilePercent: 60, sizeMax });
  const body = random.chance(1, 4) ? mutateBytes(bytes, random) : bytes;
  const headers = frame(Frame.headers, endHeaders, stream, headerBlock(callHeaders(path)));
  return Buffer.concat([headers, ...dataFrames(stream, grpcMessage(body))]);
}

/** Several calls on one connection, with missing, corrupt and unexpected frames. */
function http2Frames(random: RandomStream): Buffer {
  const frames: Buffer[] = [];
  for (let call = 0, calls = random.between(1, 4); call < calls; call++) {
    const stream = random.chance(1, 8) ? random.pick([0, 1, 2, 2 ** 31 - 1]) : 2 * call + 1;
    frames.push(...oneCall(random, stream));
    if (random.chance(1, 3)) frames.push(frame(Frame.reset, 0, stream, uint32(random.below(15))));
  }
  for (let more = random.below(4); more > 0; more--) {
    frames.splice(random.below(frames.length + 1), 0, oddFrame(random));
  }
  if (random.chance(1, 6)) frames.splice(random.below(frames.length), 1);
  const sent = Buffer.concat([...(random.chance(1, 20) ? [preface] : opening), ...frames]);
  return random.chance(1, 3) ? mutateBytes(sent, random) : sent;
}

function oneCall(random: RandomStream, stream: number): Buffer[] {
  const { path, bytes } = anyRequest(random, { kinds, hostilePercent: 10, sizeMax: 200 });
  const fields = callHeaders(
    random.chance(1, 3) ? random.pick([`${path}x`, '/', '*', '//', '/etcdserverpb.KV/']) : path,
  );
  if (random.chance(1, 2)) fields.push(oddHeader(random));
  if (random.chance(1, 8)) fields.splice(random.below(fields.length), 1);
  const block = headerBlock(fields);
  const isWhole = !random.chance(1, 6);
  const headers = [
    frame(Frame.headers, isWhole ? endHeaders : 0, stream, isWhole ? block : block.subarray(0, 20)),
  ];
  if (!isWhole)
    headers.push(frame(Frame.continuation, random.chance(1, 2) ? endHeaders : 0, stream, block.subarray(20)));
  return [...headers, ...dataFrames(stream, oddMessage(random, bytes))];
}

function oddHeader(random: RandomStream): readonly [string, string] {
  const names = [
    'grpc-timeout',
    'grpc-encoding',
    'authorization',
    'token',
    'content-length',
    'cookie',
    ':status',
    'x-bin',
    'Upper',
  ];
  const values = [
    '1n',
    '99999999H',
    '-1S',
    'gzip',
    'deflate',
    'identity',
    'a'.repeat(9000),
    ...hostileStrings,
  ];
  return [random.pick(names), random.pick(values)];
}

/** Two gzip payloads. The second is a decompression bomb. */
const compressed = [100, 50_000_000].map((size) => gzipSync(Buffer.alloc(size)));

function oddMessage(random: RandomStream, bytes: Uint8Array): Buffer {
  switch (random.below(8)) {
    case 0:
      return grpcMessage(bytes, random.below(256));
    case 1:
      return grpcMessage(bytes, 0, random.pick([0, 1, bytes.length + 1, 2 ** 31, 2 ** 32 - 1]));
    case 2:
      return grpcMessage(random.pick(compressed), 1);
    case 3:
      return Buffer.concat([grpcMessage(bytes), grpcMessage(bytes)]);
    default:
      return grpcMessage(bytes);
  }
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

function oddFrame(random: RandomStream): Buffer {
  const stream = random.pick([0, 0, 1, 3, 5, 2 ** 31 - 1]);
  const number = uint32(random.pick([0, 1, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1]));
  switch (random.below(8)) {
    case 0:
      return frame(Frame.settings, 0, 0, Buffer.concat([Buffer.of(0, random.below(9)), number]));
    case 1:
      return Buffer.concat(Array.from({ length: 2000 }, () => frame(Frame.settings, 0, 0)));
    case 2:
      return Buffer.concat(
        Array.from({ length: random.pick([1, 1000]) }, () => frame(Frame.ping, 0, 0, Buffer.alloc(8))),
      );
    case 3:
      return frame(Frame.windowUpdate, 0, stream, number);
    case 4:
      return frame(Frame.goAway, 0, 0, Buffer.concat([number, number]));
    case 5:
      return frame(Frame.priority, 0, stream, Buffer.concat([number, Buffer.of(255)]));
    case 6:
      return frame(Frame.reset, 0, stream, number);
    default:
      return frame(random.below(256), random.below(256), stream, Buffer.alloc(random.below(40)));
  }
}

// --- HTTP/1

interface HttpCall {
  readonly method?: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string;
}

/** Builds an HTTP/1 request with `Connection: close`. */
function http({ method = 'GET', path, headers = {}, body = '' }: HttpCall): Buffer {
  const bytes = typeof body === 'string' ? Buffer.from(body) : body;
  const all = {
    Host: '127.0.0.1:2379',
    Connection: 'close',
    'Content-Length': String(bytes.length),
    ...headers,
  };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.concat([Buffer.from(`${method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n`, 'latin1'), bytes]);
}

function gatewayRequest(random: RandomStream): Buffer {
  const kind: RequestKind = random.pick(gatewayKinds);
  const request = anyClientRequest(random, { kinds: [kind], sizeMax: 100 });
  const body = mutatedJson(JSON.parse(requestToJson(request)), random);
  return http({ method: 'POST', path: random.pick(rpcs[kind].httpPaths), body });
}

const methods = ['GET', 'POST', 'PUT', 'DELETE', 'HEAD', 'OPTIONS', 'PATCH', 'CONNECT', 'TRACE', 'PRI'];
// prettier-ignore
const knownPaths = [
  '/health', '/version', '/metrics', '/v3/kv/range', '/v3/watch', '/v3/maintenance/snapshot', '/v2/keys/a', '/v2/members',
  '/v2/stats/self', '/v2/machines', '/debug/vars', '/v3/kv/../kv/put', '/', '*', 'http://127.0.0.1/version',
];

/** A generic hostile HTTP/1 request. */
function http1Request(random: RandomStream): Buffer {
  const path = random.chance(1, 3) ? oddPath(random, random.pick(knownPaths)) : random.pick(knownPaths);
  const headers: Record<string, string> = {};
  for (let more = random.below(4); more > 0; more--) {
    const name = random.pick([
      'Host',
      'Content-Length',
      'Transfer-Encoding',
      'Expect',
      'Upgrade',
      'Origin',
      'Authorization',
      'Range',
    ]);
    const known = [
      'chunked',
      '100-continue',
      'websocket',
      'h2c',
      'http://evil.example',
      'Basic OjpiOg==',
      '5',
      '-1',
      '99999999999',
    ];
    headers[name] = random.pick([...known, ...hostileStrings]);
  }
  const body = random.pick([
    '',
    '{}',
    '{"key":"YQ=="}',
    '5\r\nhello\r\n0\r\n\r\n',
    'ffffffffffffffff\r\nx',
    'x'.repeat(70_000),
  ]);
  const sent = http({ method: random.pick(methods), path, headers, body });
  const all = random.chance(1, 8) ? Buffer.concat([sent, sent]) : sent;
  return random.chance(1, 3) ? mutateBytes(all, random) : all;
}

function oddPath(random: RandomStream, path: string): string {
  const odd = random.pick([...hostileStrings, '/a'.repeat(3000), '%2f', '%c0%af', '/../'.repeat(20)]);
  const at = random.below(path.length + 1);
  return `${path.slice(0, at)}${random.chance(1, 2) ? encodeURI(wellFormed(odd)) : odd}${path.slice(at)}`;
}

/** Replaces lone surrogates, which `encodeURI` rejects. */
function wellFormed(text: string): string {
  return Buffer.from(text).toString();
}

// prettier-ignore
const v2Fields = [
  'value', 'ttl', 'prevValue', 'prevIndex', 'prevExist', 'recursive', 'sorted', 'wait', 'waitIndex', 'dir', 'quorum', 'stream', 'refresh',
  'noValueOnSuccess',
];

function v2Request(random: RandomStream): Buffer {
  const family = random.pick(['/v2/keys', '/v2/keys', '/v2/keys', '/v2/members', '/v2/stats']);
  const names = Array.from({ length: random.chance(1, 30) ? 3000 : random.below(5) }, () =>
    random.pick(['a', 'b', 'c', '_d']),
  );
  const plain = [family, ...names].join('/');
  const path = random.chance(1, 4) ? oddPath(random, plain) : plain;
  const form = Array.from({ length: random.below(5) }, () => {
    const value = random.pick([
      'true',
      'false',
      '1',
      '2',
      'x',
      '',
      ...hostileNumbers.map(String),
      ...hostileStrings,
    ]);
    const text = wellFormed(value);
    return `${random.pick(v2Fields)}=${random.chance(1, 6) ? text.replace(/\s/g, '+') : encodeURIComponent(text)}`;
  }).join('&');
  const method = random.pick(['GET', 'PUT', 'PUT', 'POST', 'DELETE', 'HEAD']);
  const headers = {
    'Content-Type': family === '/v2/members' ? 'application/json' : 'application/x-www-form-urlencoded',
  };
  return random.chance(1, 2)
    ? http({ method, path: `${path}?${form}`, headers })
    : http({ method, path, headers, body: family === '/v2/members' ? '{"peerURLs":["http://x"]}' : form });
}

// --- small requests against a large store

/** A valid request of a few kilobytes at most, whose response can reach hundreds of megabytes. */
function largeResponseRequest(random: RandomStream): Buffer {
  const prefix = random.pick([largeStore.largeValues, largeStore.smallValues]);
  const keys = { key: fromText(prefix), range_end: fromText(`${prefix}~`) };
  const repeat = (operation: RequestOp, count: number): RequestOp => ({
    kind: 'txn',
    txn: { compare: [], success: Array.from({ length: count }, () => operation), failure: [] },
  });
  switch (random.below(8)) {
    case 0:
      return http({ path: `${largeStore.v2Directory}?recursive=true&quorum=${random.chance(1, 2)}` });
    case 1:
      return validCall(random, snapshotRpc, {});
    case 2:
    case 3:
      return validCall(random, watchRpc, {
        kind: 'create',
        create: { ...keys, start_revision: 1, prev_kv: random.chance(1, 2) },
      });
    default: {
      const range: RequestOp = {
        kind: 'range',
        range: { ...keys, keys_only: random.chance(1, 4), serializable: random.chance(1, 2) },
      };
      const txn = repeat(range, random.between(1, 60));
      const request = random.pick([range, txn, repeat(txn, random.between(1, 6))]);
      return validCall(random, rpcOf(request.kind), bodyOf(request));
    }
  }
}

/**
 * Encodes a valid call, randomly for the JSON gateway or for gRPC. Half of the gRPC calls never open their
 * flow-control window, so the member cannot send a large response.
 */
function validCall<Request>(
  random: RandomStream,
  rpc: Pick<Rpc<Request, never>, 'grpcPath' | 'httpPaths' | 'request'>,
  request: Request,
): Buffer {
  if (random.chance(1, 2))
    return http({
      method: 'POST',
      path: random.pick(rpc.httpPaths),
      body: messageToJson(rpc.request, request),
    });
  const windows = random.chance(1, 2) ? [0, 1] : [];
  return Buffer.concat([
    ...opening,
    frame(Frame.headers, endHeaders, 1, headerBlock(callHeaders(rpc.grpcPath))),
    ...windows.map((stream) => frame(Frame.windowUpdate, 0, stream, uint32(2 ** 30))),
    ...dataFrames(1, grpcMessage(encodeMessage(rpc.request, request))),
  ]);
}

// --- between members

function peerRequest(random: RandomStream, ids: ClusterIds): Buffer {
  const outsider = random.pick(['1', 'ffffffffffffffff', '0', 'x']);
  const from = random.chance(1, 3) ? random.pick(ids.members) : outsider;
  const headers: Record<string, string> = {
    'X-Server-From': from,
    'X-Server-Version': random.chance(1, 10) ? random.pick(hostileStrings) : '3.4.0',
    'X-Min-Cluster-Version': '3.0.0',
    'X-Etcd-Cluster-ID': random.chance(1, 12) ? outsider : ids.cluster,
    'X-Raft-To': random.pick(ids.members),
  };
  if (random.chance(1, 6))
    headers['X-PeerURLs'] = random.pick(['http://127.0.0.1:1', 'http://[::1%lo]:1', ',', ...hostileStrings]);
  const sent = http(peerCall(random, from, ids, headers));
  return random.chance(1, 6) ? mutateBytes(sent, random) : sent;
}

function peerCall(
  random: RandomStream,
  from: string,
  ids: ClusterIds,
  headers: Readonly<Record<string, string>>,
): HttpCall {
  const message = (): Buffer => {
    const bytes = raftMessage(random, ids);
    return random.chance(1, 3) ? mutateBytes(bytes, random) : Buffer.from(bytes);
  };
  const small = (): Buffer => mutateBytes(Buffer.of(8, 1, 16, 2), random);
  switch (random.below(8)) {
    case 0:
      return { path: `/raft/stream/${random.pick(['msgapp', 'message', 'msgappv3'])}/${from}`, headers };
    case 1: {
      const head = Buffer.alloc(8);
      const body = message();
      head.writeBigUInt64BE(random.chance(1, 4) ? 2n ** 40n : BigInt(body.length));
      return {
        method: 'POST',
        path: '/raft/snapshot',
        headers,
        body: Buffer.concat([head, body, Buffer.alloc(5000)]),
      };
    }
    case 2:
      return { method: 'POST', path: random.pick(['/leases', '/leases/internal']), headers, body: small() };
    case 3:
      return { path: '/members/hashkv', headers, body: mutatedJson({ revision: random.below(100) }, random) };
    case 4:
      return {
        method: 'POST',
        path: `/members/promote/${random.pick(['1', '0', String(2n ** 64n), 'x'])}`,
        headers,
      };
    case 5:
      return {
        path: oddPath(
          random,
          random.pick(['/members', '/version', '/raft/probing', '/raft/stream/message/1']),
        ),
        headers,
      };
    default:
      return { method: 'POST', path: '/raft', headers, body: message() };
  }
}

/**
 * Generates a raftpb.Message from a sender outside the cluster. As in etcd, members trust each other, so a
 * forged message from a real member could destroy data.
 */
function raftMessage(random: RandomStream, ids: ClusterIds): Uint8Array {
  const writer = new ProtobufWriter();
  const number = (): bigint =>
    random.chance(1, 4)
      ? random.pick([2n ** 31n, 2n ** 53n - 1n, 2n ** 53n, 2n ** 63n, 2n ** 64n - 1n])
      : BigInt(random.below(40));
  // Generate proposals more often, because they carry no term and so can reach the Raft log.
  const isProposal = random.chance(1, 3);
  writer.varint(1, isProposal ? MessageType.prop : random.below(random.chance(1, 6) ? 200 : 24));
  writer.uint64(2, BigInt(`0x${random.pick(ids.members)}`));
  writer.uint64(3, random.pick([0n, 1n, 7n, 2n ** 64n - 1n]));
  for (const field of [4, 5, 6, 8, 10, 11])
    if (!isProposal && random.chance(3, 4)) writer.uint64(field, number());
  for (let entries = random.below(4); entries > 0; entries--) {
    writer.message(7, null, (inner) => {
      for (const field of [1, 2, 3]) inner.uint64(field, field === 1 ? BigInt(random.below(4)) : number());
      const request = anyRequest(random, { sizeMax: 20, kinds });
      const data = Buffer.from(entryOf(request, 1) ?? request.bytes);
      inner.bytes(4, random.chance(1, 2) ? mutateBytes(data, random) : data);
    });
  }
  if (random.chance(1, 4)) writer.bytes(9, mutateBytes(Buffer.of(18, 4, 10, 0, 16, 1), random));
  return writer.finish();
}
