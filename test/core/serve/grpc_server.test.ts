import { once } from 'node:events';
import { type ClientHttp2Stream, connect, constants, type OutgoingHttpHeaders } from 'node:http2';
import { type AddressInfo, createServer } from 'node:net';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { Registry } from 'prom-client';
import { describe, expect, it, onTestFinished } from 'vitest';
import { codeNames } from '../../../core/base/grpc_codes.ts';
import { type Call, GrpcServer, served } from '../../../core/serve/endpoints/grpc_server.ts';
import { GrpcMetrics } from '../../../core/serve/endpoints/metrics.ts';

type Texts = Call<string, string>;

function framed(bytes: Buffer | string, isCompressed = false): Buffer {
  const prefix = Buffer.from([Number(isCompressed), 0, 0, 0, 0]);
  prefix.writeUInt32BE(bytes.length, 1);
  return Buffer.concat([prefix, Buffer.from(bytes)]);
}

/** Defines a method whose messages are strings. "?" fails to decode. */
function method(name: string, requestStream: boolean, begin: (call: Texts) => void) {
  const read = (bytes: Buffer): string => {
    if (String(bytes) === '?') throw new Error('no text');
    return String(bytes);
  };
  const write = (text: string): Buffer => Buffer.from(text);
  const codecs = { requestSerialize: write, responseSerialize: write };
  const shape = { path: `/test.S/${name}`, requestStream, responseStream: requestStream };
  return served({ ...shape, ...codecs, requestDeserialize: read, responseDeserialize: read }, begin);
}

/** Returns the responses, followed by the status. */
async function outcome(stream: ClientHttp2Stream): Promise<string[]> {
  const pieces: Buffer[] = [];
  let status = 'no status';
  const readStatus = (fields: Record<string, unknown>): void => {
    const { 'grpc-status': code, 'grpc-message': message = '' } = fields as Record<string, string>;
    if (code !== undefined) status = `${codeNames[Number(code)]} ${decodeURIComponent(message)}`.trimEnd();
  };
  stream.on('response', readStatus).on('trailers', readStatus);
  stream.on('data', (piece: Buffer) => pieces.push(piece));
  await once(stream, 'end');
  const responses: string[] = [];
  for (let rest = Buffer.concat(pieces); rest.length > 0; rest = rest.subarray(5 + rest.readUInt32BE(1)))
    responses.push(rest.toString('utf8', 5, 5 + rest.readUInt32BE(1)));
  return [...responses, status];
}

async function started(isExtensive = false) {
  const registry = new Registry();
  const waiting: Texts[] = [];
  const methods = [
    method('Echo', false, (call) => (call.onRequest = (text) => call.respond(text))),
    method('Refuse', false, (call) => (call.onRequest = (message) => call.end({ code: 5, message }))),
    method('Echoes', true, (call) => {
      waiting.push(call);
      call.onRequest = (text) => call.send(text);
      call.onRequestsEnded = () => call.end();
    }),
  ];
  const grpc = new GrpcServer(methods, new GrpcMetrics(registry, isExtensive).of, Infinity);
  const server = createServer({ noDelay: true }, (socket) =>
    grpc.accept(socket.on('error', () => undefined)),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(() => {
    client.destroy();
    grpc.destroy();
    server.close();
  });
  const open = (name: string, more: OutgoingHttpHeaders = {}) =>
    client.request({
      ':method': 'POST',
      ':path': `/test.S/${name}`,
      'content-type': 'application/grpc',
      ...more,
    });
  const invoke = (name: string, bytes: Buffer, more?: OutgoingHttpHeaders) =>
    outcome(open(name, more).end(bytes));
  return { grpc, client, registry, waiting, open, invoke };
}

describe('a gRPC call', () => {
  it('receives its messages intact and in order, however the bytes are split', { tags: 'slow' }, async () => {
    const { open } = await started();
    const texts = fc.array(fc.stringMatching(/^[a-z]{0,9}$/), { maxLength: 5 });
    const chunkSizes = fc.iterator(fc.integer({ min: 1, max: 12 }), { minLength: Infinity });
    const property = fc.property(texts, chunkSizes, async (sent, sizes) => {
      const stream = open('Echoes');
      const received = outcome(stream);
      for (let rest = Buffer.concat(sent.map((text) => framed(text))); rest.length > 0;) {
        const size = sizes.next().value as number;
        await new Promise((resolve) => stream.write(rest.subarray(0, size), resolve));
        rest = rest.subarray(size);
      }
      stream.end();
      expect(await received).toEqual([...sent, 'OK']);
    });
    await fc.assert(property, { numRuns: 30 });
  });

  it('accepts large and compressed messages, and uses only the first request of a unary call', async () => {
    const { invoke } = await started();
    const large = 'x'.repeat(2_000_000);
    expect(await invoke('Echo', framed(large))).toEqual([large, 'OK']);
    expect(await invoke('Echo', framed(gzipSync('a'), true))).toEqual(['a', 'OK']);
    expect(await invoke('Echo', Buffer.concat([framed('a'), framed('b')]))).toEqual(['a', 'OK']);
  });

  it('is rejected with the same messages as by Go’s server', async () => {
    const { invoke } = await started();
    const a = framed('a');
    const outcomes = await Promise.all([
      invoke('Nothing', a),
      invoke('Echo', a, { ':path': '/test.T/Echo' }),
      invoke('Echo', a, { 'content-type': 'text/plain' }),
      invoke('Echo', framed('?')),
      invoke('Echo', Buffer.alloc(0)),
      invoke('Echoes', Buffer.concat([a, a.subarray(0, 5)])),
      invoke('Echo', Buffer.from([0, 255, 255, 255, 255])),
      invoke('Echo', framed(gzipSync(Buffer.alloc(3_000_000)), true)),
      invoke('Refuse', framed(Buffer.from(' 100% 任期\n'))),
    ]);
    expect(outcomes.map((each) => each.join(', '))).toEqual([
      'Unimplemented unknown method Nothing for service test.S',
      'Unimplemented unknown service test.T',
      'Internal invalid gRPC request content-type "text/plain"',
      'Internal grpc: error unmarshalling request: no text',
      'Internal unexpected EOF',
      'a, Internal unexpected EOF',
      'ResourceExhausted grpc: received message larger than max (4294967295 vs. 2097152)',
      'ResourceExhausted grpc: received message larger than max (decompressed vs. 2097152)',
      'NotFound  100% 任期',
    ]);
  });

  it('ends at its deadline, and ignores a deadline too far away for a timer', async () => {
    const { open } = await started();
    const far = open('Echoes', { 'grpc-timeout': '99999999H' });
    const near = open('Echoes', { 'grpc-timeout': '5m' });
    expect(await outcome(near)).toEqual(['DeadlineExceeded context deadline exceeded']);
    expect(await outcome(far.end())).toEqual(['OK']);
  });

  it.each([constants.NGHTTP2_CANCEL, constants.NGHTTP2_NO_ERROR])(
    'ends when the client resets it with code %i, even while paused',
    async (code) => {
      const { open, waiting } = await started();
      const stream = open('Echoes').on('error', () => undefined);
      stream.write(framed('a'));
      await once(stream, 'data');
      const call = waiting[0] as Texts;
      call.setPaused(true);
      await new Promise((resolve) => stream.write(framed('b'), resolve));
      await new Promise<void>((resolve) => {
        call.onEnded = resolve;
        stream.close(code);
      });
      expect(call.isOpen).toBe(false);
      expect(() => call.respond('c')).not.toThrow();
    },
  );

  it('continues while the server drains', async () => {
    const { grpc, client, open } = await started();
    const stream = open('Echoes');
    stream.write(framed('a'));
    await once(stream, 'response');
    grpc.drain();
    await once(client, 'goaway');
    expect(await outcome(stream.end(framed('b')))).toEqual(['a', 'b', 'OK']);
  });
});

it.each([false, true])(
  'metrics count started calls, status codes and messages (latency histogram: %s)',
  async (isExtensive) => {
    const { invoke, registry } = await started(isExtensive);
    await invoke('Refuse', framed('no'));
    await invoke('Refuse', framed('?'));
    await invoke('Echoes', Buffer.concat([framed('abc'), framed('d')]));
    const text = await registry.metrics();
    const unary = 'grpc_method="Refuse",grpc_service="test.S",grpc_type="unary"';
    const stream = 'grpc_method="Echoes",grpc_service="test.S",grpc_type="bidi_stream"';
    for (const line of [
      `grpc_server_started_total{${unary}} 2`,
      `grpc_server_handled_total{grpc_code="NotFound",${unary}} 1`,
      `grpc_server_handled_total{grpc_code="Internal",${unary}} 1`,
      `grpc_server_handled_total{grpc_code="OK",${stream}} 1`,
      `grpc_server_handled_total{grpc_code="Canceled",${stream}} 0`,
      `grpc_server_msg_received_total{${stream}} 2`,
      `grpc_server_msg_sent_total{${stream}} 2`,
      'etcd_network_client_grpc_received_bytes_total 7',
      'etcd_network_client_grpc_sent_bytes_total 4',
    ])
      expect(text).toContain(`${line}\n`);
    expect(text.includes(`grpc_server_handling_seconds_count{${unary}} 2\n`)).toBe(isExtensive);
    expect(codeNames.length).toBe(17);
  },
);
