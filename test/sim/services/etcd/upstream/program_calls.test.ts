/** Recording programs' calls from a member's socket. Both sides of the connection are scripted here. */
import HPACK from 'hpack';
import { describe, expect, it } from 'vitest';
import { errors } from '../../../../../core/api/errors.ts';
import {
  type ClientRequest,
  type RequestKind,
  revisionHeader,
  watchRpc,
} from '../../../../../core/api/rpcs.ts';
import { type WatchRequest, type WatchResponse, watchResponse } from '../../../../../core/api/watch.ts';
import {
  encodeMessage,
  encodeRequest,
  encodeWatchRequest,
  rpcOf,
  zeroMessage,
} from '../../../../../core/api/wire.ts';
import { fromText } from '../../../../../core/base/bytes.ts';
import { FrameFlag, FrameType, http2Preface } from '../../../../../sim/protocols/http2.ts';
import { ExchangeLog } from '../../../../../sim/services/etcd/checkers/api/exchanges.ts';
import { CallHistory } from '../../../../../sim/services/etcd/clients/call_history.ts';
import { registersOf } from '../../../../../sim/services/etcd/clients/checker_histories.ts';
import { ProgramRecorder } from '../../../../../sim/services/etcd/clients/program_recorder.ts';
import { GrpcTap } from '../../../../../sim/services/etcd/upstream/grpc_tap.ts';
import { ProgramConnection } from '../../../../../sim/services/etcd/upstream/program_calls.ts';

type Fields = Readonly<Record<string, string>>;

function frame(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const header = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, stream);
  header.writeUIntBE(payload.length, 0, 3);
  return Buffer.concat([header, payload]);
}

/** Returns two DATA frames that divide the messages within the first prefix. The second is padded. */
function data(stream: number, ...messages: Uint8Array[]): Buffer {
  const bytes = Buffer.concat(messages.flatMap((each) => [Buffer.of(0, 0, 0, 0, each.length), each]));
  const padded = Buffer.concat([Buffer.of(2), bytes.subarray(3), Buffer.alloc(2)]);
  return Buffer.concat([
    frame(FrameType.data, 0, stream, bytes.subarray(0, 3)),
    frame(FrameType.data, FrameFlag.padded, stream, padded),
  ]);
}

/** Returns a HEADERS frame and its CONTINUATION. */
function headers(hpack: HPACK, stream: number, fields: Fields, flags = 0): Buffer {
  const block = hpack.encode(Object.entries(fields));
  return Buffer.concat([
    frame(FrameType.headers, flags, stream, block.subarray(0, 1)),
    frame(FrameType.continuation, FrameFlag.endHeaders, stream, block.subarray(1)),
  ]);
}

/** Opens a connection whose bytes arrive in pieces of this size. Each `read` or `write` takes 1 ns. */
function connect(pieceBytes: number, preface = http2Preface) {
  let lastId = 0;
  const history = new CallHistory(0, () => ++lastId);
  const scheduler = { nowNs: 0 };
  const recorder = new ProgramRecorder({ history, clusterState: { scheduler } });
  const exchanges = new ExchangeLog(
    scheduler,
    { voters: [1] },
    {
      roundMs: 1000,
      responseMs: 500,
      watchSyncMs: 220,
      watchBatchRevisions: 1000,
      hasFewWatchSlots: false,
      notificationMs: 5000,
    },
  );
  const tap = new GrpcTap(new ProgramConnection(recorder, exchanges, 'app', { number: 1, cause: 7 }));
  const [client, server] = [new HPACK(), new HPACK()];
  const transfer =
    (method: 'onRead' | 'onWrite') =>
    (...parts: Uint8Array[]): void => {
      const bytes = Buffer.concat(parts);
      for (let at = 0; at < bytes.length; at += pieceBytes) tap[method](bytes.subarray(at, at + pieceBytes));
      scheduler.nowNs++;
    };
  const open = (stream: number, path: string, fields: Fields = {}): Buffer =>
    headers(client, stream, { ':method': 'POST', ':path': path, ...fields });
  const trailers = (stream: number, code: number, text = ''): Buffer =>
    headers(
      server,
      stream,
      { 'grpc-status': `${code}`, 'grpc-message': encodeURI(text) },
      FrameFlag.endStream,
    );
  transfer('onRead')(Buffer.from(preface));
  return {
    history,
    tap,
    read: transfer('onRead'),
    write: transfer('onWrite'),
    open,
    trailers,
    call: (stream: number, request: ClientRequest, fields?: Fields): Buffer =>
      Buffer.concat([
        open(stream, rpcOf(request.kind).grpcPath, fields),
        data(stream, encodeRequest(request)),
      ]),
    reply: (stream: number, kind: RequestKind, body: object = {}): Buffer =>
      Buffer.concat([
        headers(server, stream, { ':status': '200' }),
        data(stream, responseBytes(kind, body)),
        trailers(stream, 0),
      ]),
    exchanges,
    statuses: () => history.calls.map(({ outcome }) => outcome?.status),
    gaps: () => [...history.gaps].map(([prefix, { messageId }]) => [prefix, messageId]),
  };
}

function responseBytes(kind: RequestKind, body: object): Uint8Array {
  const { response } = rpcOf(kind);
  return encodeMessage(response, { ...(zeroMessage(response) as object), ...body });
}

const put = (key: string): ClientRequest => ({ kind: 'put', put: { key: fromText(key) } });
const get: ClientRequest = { kind: 'range', range: { key: fromText('a') } };
const at = (revision: number) => ({ header: revisionHeader(revision) });
const watchOf = (key: string, id = 0): WatchRequest => ({
  kind: 'create',
  create: { key: fromText(key), watch_id: id },
});
const watchRequests = (...requests: WatchRequest[]): Buffer => data(1, ...requests.map(encodeWatchRequest));
const watchResponses = (...responses: Partial<WatchResponse>[]): Buffer =>
  data(
    1,
    ...responses.map((each) => encodeMessage(watchResponse, { ...zeroMessage(watchResponse), ...each })),
  );
const eventOf = (key: string): WatchResponse['events'][number] => ({
  type: 'PUT',
  kv: { key: fromText(key), value: fromText(''), create_revision: 2, mod_revision: 2, version: 1, lease: 0n },
});

describe.each([1, 7, 65_536])("a program's connection, in pieces of %i bytes", (pieceBytes) => {
  it('pairs concurrent calls by stream, from the last byte of the request to that of the response', () => {
    const { exchanges, history, read, write, call, reply } = connect(pieceBytes);
    const requests = Buffer.concat([
      call(1, put('a')),
      call(3, { kind: 'status', status: {} }),
      call(5, put('b')),
    ]);
    read(requests.subarray(0, -1));
    read(requests.subarray(-1));
    write(reply(3, 'status'), reply(5, 'put', at(2)));
    expect(exchanges.all.map(({ response }) => response?.kind)).toContain('status');
    write(reply(1, 'put', at(3)));
    expect(history.calls).toMatchObject([
      { client: 'app', request: put('a'), callNs: 1, returnNs: 4, outcome: { response: { put: at(3) } } },
      { client: 'app', request: put('b'), callNs: 2, returnNs: 3, outcome: { response: { put: at(2) } } },
    ]);
  });

  it('counts a call as failed only if its error proves that it had no effect', () => {
    const { read, write, call, trailers, statuses } = connect(pieceBytes);
    read(call(1, put('a')), call(3, put('a')), call(5, put('a')));
    write(
      trailers(1, errors.leaseNotFound.code, errors.leaseNotFound.message),
      trailers(3, errors.timeout.code, errors.timeout.message),
      trailers(5, 4, 'context deadline exceeded'),
    );
    expect(statuses()).toEqual(['fail', 'unknown', 'unknown']);
  });

  it('leaves a call open after a reset or a partial response, and completes one despite GOAWAY', () => {
    const { tap, read, write, call, reply, statuses } = connect(pieceBytes);
    read(call(1, put('a')), call(3, put('a')), call(5, put('a')), call(7, put('a')));
    read(frame(FrameType.reset, 0, 1, Buffer.of(0, 0, 0, 8)), call(9, put('a')).subarray(0, -1));
    write(frame(FrameType.goAway, 0, 0, Buffer.of(0, 0, 0, 5, 0, 0, 0, 0)), reply(1, 'put'), reply(3, 'put'));
    write(data(5, responseBytes('put', at(2))).subarray(0, -1));
    tap.onClose();
    expect(statuses()).toEqual([undefined, 'ok', undefined, undefined]);
  });

  it("pairs lease renewals in order, and does not take the stream's error for their outcome", () => {
    const { history, read, write, open, trailers } = connect(pieceBytes);
    const kind = 'lease_keep_alive';
    const renewals = [1n, 2n, 3n].map((ID) => encodeRequest({ kind, lease_keep_alive: { ID } }));
    read(open(1, rpcOf(kind).grpcPath), data(1, ...renewals));
    write(data(1, responseBytes(kind, { ID: 1n, TTL: 5 }), responseBytes(kind, { ID: 2n, TTL: 0 })));
    write(trailers(1, errors.noLeader.code, errors.noLeader.message));
    expect(history.calls).toMatchObject([
      { request: { [kind]: { ID: 1n } }, outcome: { response: { [kind]: { TTL: 5 } } } },
      { request: { [kind]: { ID: 2n } }, outcome: { response: { [kind]: { TTL: 0 } } } },
      { request: { [kind]: { ID: 3n } }, outcome: null },
    ]);
  });

  it('attributes a call to the user of its token', () => {
    const { history, read, write, call, reply } = connect(pieceBytes);
    const user = { name: fromText('ann'), password: fromText('secret') };
    read(call(1, { kind: 'authenticate', authenticate: user }));
    write(reply(1, 'authenticate', { token: 'abc.5' }));
    read(call(3, get, { token: 'abc.5' }), call(5, get, { authorization: 'Bearer abc.5' }), call(7, get));
    expect(history.calls.map((each) => each.user)).toEqual([user, user, null]);
  });

  it('follows watches by id, joins fragments, and stops at a cancellation', () => {
    const { history, read, write, open } = connect(pieceBytes);
    read(open(1, watchRpc.grpcPath), watchRequests(watchOf('a', 9), watchOf('denied'), watchOf('b')));
    write(
      watchResponses(
        { watch_id: 9, created: true },
        { watch_id: -1, created: true, canceled: true },
        { watch_id: 0, created: true },
        { watch_id: 9, events: [eventOf('a1')], fragment: true },
        { watch_id: 9, events: [eventOf('a2')] },
        { watch_id: 0, canceled: true },
        { watch_id: 0, events: [eventOf('b')] },
      ),
    );
    expect(history.watches).toMatchObject([
      {
        request: { key: 'a' },
        responses: [
          { response: { created: true } },
          { response: { events: [eventOf('a1'), eventOf('a2')] } },
        ],
      },
      {
        request: { key: 'b' },
        responses: [{ response: { created: true } }, { response: { canceled: true } }],
      },
    ]);
  });

  it("applies a stream's progress only to the watches that preceded the request for it", () => {
    const { history, read, write, open } = connect(pieceBytes);
    read(
      open(1, watchRpc.grpcPath),
      watchRequests(watchOf('a'), { kind: 'progress', progress: {} }, watchOf('b')),
    );
    write(
      watchResponses(
        { watch_id: 0, created: true },
        { watch_id: 1, created: true },
        { watch_id: -1, ...at(4) },
      ),
    );
    expect(history.watches.map(({ responses }) => responses.at(-1)?.response.header.revision)).toEqual([
      4, 0,
    ]);
  });
});

describe("the gaps in a history of programs' calls", () => {
  it('cover only the keys of a lock or an election', () => {
    const { history, read, open, call, gaps } = connect(7);
    const field = (number: number, bytes: Buffer): Buffer =>
      Buffer.concat([Buffer.of(8 * number + 2, bytes.length), bytes]);
    read(open(1, '/v3lockpb.Lock/Lock'), data(1, field(1, Buffer.from('lock'))));
    read(open(3, '/v3electionpb.Election/Resign'), data(3, field(1, field(2, Buffer.from('vote/1')))));
    read(open(5, '/v3electionpb.Election/Leader'), data(5, field(1, Buffer.from('other'))));
    read(call(7, put('lock/1')), call(9, put('other')));
    expect(gaps()).toEqual([
      ['lock', 'upstream/gap-method'],
      ['vote/1', 'upstream/gap-method'],
    ]);
    expect(registersOf(history).map(({ input }) => input.key)).toEqual(['other']);
  });

  it('include a compressed write, but not a compressed read', () => {
    const { history, read, call, gaps } = connect(7);
    read(call(1, get, { 'grpc-encoding': 'gzip' }));
    expect(gaps()).toEqual([]);
    read(call(3, put('a'), { 'grpc-encoding': 'gzip' }));
    expect([gaps(), history.calls]).toEqual([[[null, 'upstream/gap-compressed']], []]);
  });

  it('include a message or headers that cannot be decoded', () => {
    const [first, second] = [connect(7), connect(7)];
    first.read(first.open(1, rpcOf('put').grpcPath), data(1, Buffer.of(0x0a, 9)));
    // A literal whose name has an index beyond both tables.
    second.read(frame(FrameType.headers, FrameFlag.endHeaders, 1, Buffer.of(0x7f, 9, 0)));
    for (const { gaps } of [first, second]) expect(gaps()).toEqual([[null, 'upstream/gap-undecodable']]);
  });

  it('do not include HTTP/1, whose calls the gateway repeats in gRPC', () => {
    const { history, read, call, gaps } = connect(7, 'POST /v3/kv/put HTTP/1.1');
    read(call(1, put('a')));
    expect([gaps(), history.calls]).toEqual([[], []]);
  });
});
