/** Header compression, against an independent encoder and Node's HTTP/2 server. */
import { once } from 'node:events';
import { performServerHandshake } from 'node:http2';
import { duplexPair } from 'node:stream';
import * as fc from 'fast-check';
import HPACK from 'hpack';
import { expect, it } from 'vitest';
import { fromText } from '../../../core/base/bytes.ts';
import { encodeHeaders, HpackDecoder } from '../../../sim/protocols/hpack.ts';
import { FrameFlag, FrameType, http2Preface, Http2Streams } from '../../../sim/protocols/http2.ts';

it('has the static table', () => {
  const indexes = Buffer.from(Array.from({ length: 61 }, (_, index) => 0x81 + index));
  expect(new HpackDecoder().decode(indexes)).toEqual(
    new HPACK().decode(indexes).map(([name, value]) => [name, value || '']),
  );
});

it('decodes Huffman codes and long values, while the dynamic table fills and evicts', () => {
  const [encoder, decoder] = [new HPACK(), new HpackDecoder()];
  for (let round = 0; round < 200; round++) {
    const headers = [
      [':path', `/${round % 7}`],
      ['x-mark', String.fromCharCode(round % 128).repeat(round + 1)],
    ] as const;
    expect(decoder.decode(encoder.encode(headers))).toEqual(headers);
  }
  const text = String.fromCharCode(...Array.from({ length: 2048 }, (_, code) => code));
  expect(decoder.decode(encoder.encode([['x', text]]))).toEqual([['x', fromText(text)]]);
});

it("encodes values of every size of length, as Node's server reads them", async () => {
  const headers = [
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', '/etcdserverpb.KV/Range'],
    [':authority', 'etcd1'],
    ...[0, 126, 127, 128, 254, 255, 9000].map((length) => [`x-${length}`, 'v'.repeat(length)] as const),
  ] as const;
  const block = encodeHeaders(headers);
  const [client, server] = duplexPair();
  const session = performServerHandshake(server);
  const settings = [0, 0, 0, FrameType.settings, 0, 0, 0, 0, 0];
  const head = [
    0,
    block.length >> 8,
    block.length & 255,
    FrameType.headers,
    FrameFlag.endHeaders,
    0,
    0,
    0,
    1,
  ];
  client.resume().write(Buffer.from([...Buffer.from(http2Preface), ...settings, ...head, ...block]));
  const [, , , rawHeaders] = await once(session, 'stream');
  session.destroy();
  expect(rawHeaders).toEqual(headers.flat());
});

it('rejects an unknown or evicted index and a truncated string, and never throws', async () => {
  const added = [0x40, 1, 97, 1, 98];
  expect(new HpackDecoder().decode(Buffer.from([...added, 0xbe]))).toHaveLength(2);
  for (const block of [[0x80], [...added, 0x20, 0xbe], [0x41, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f]])
    expect(new HpackDecoder().decode(Buffer.from(block))).toBeNull();
  await fc.assert(fc.property(fc.uint8Array(), (bytes) => void new HpackDecoder().decode(bytes)));
});

it("keeps the headers of a server's promise for later blocks", () => {
  const frame = (type: number, ...payload: number[]) => [
    0,
    0,
    payload.length,
    type,
    FrameFlag.endHeaders,
    0,
    0,
    0,
    1,
    ...payload,
  ];
  const bytes = [
    ...frame(FrameType.pushPromise, 0, 0, 0, 2, 0x40, 1, 97, 1, 98),
    ...frame(FrameType.headers, 0xbe),
  ];
  expect(new Http2Streams('server').push(Buffer.from(bytes))).toMatchObject([{ headers: [['a', 'b']] }]);
});
