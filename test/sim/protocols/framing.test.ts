/** The protocols whose messages start with their length. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { GrpcDecoder } from '../../../sim/protocols/grpc.ts';
import { FrameFlag, FrameType, Http2Decoder, http2Preface } from '../../../sim/protocols/http2.ts';
import { PostgresDecoder } from '../../../sim/services/postgres/decoder.ts';
import { anyBytes, bytesOf, decodeAll, itDecodesIncrementally, textOf } from './support.ts';

const { fromCharCode } = String;
const joined = (message: fc.Arbitrary<string>) =>
  fc.array(message, { maxLength: 4 }).map((all) => all.join(''));

describe('HTTP/2', () => {
  const frame = (type: number, flags: number, payload: string): string =>
    fromCharCode(0, payload.length >> 8, payload.length & 255, type, flags, 0x80, 0, 1, 3) + payload;
  const frames = joined(fc.tuple(fc.nat(10), fc.nat(255), anyBytes).map((fields) => frame(...fields)));
  itDecodesIncrementally(
    () => new Http2Decoder('client'),
    frames.map((text) => http2Preface + text),
  );

  it("reads a frame after the client's preface, and ignores the reserved bit", () => {
    const { items } = decodeAll(new Http2Decoder('client', 100), http2Preface + frame(0, 1, 'x'.repeat(300)));
    expect(items).toMatchObject([
      { type: 0, flags: 1, stream: 259, payloadBytes: 300, start: 124, end: 433 },
    ]);
  });

  // RFC 9113, sections 6.1, 6.2 and 6.7.
  it.each([
    [FrameType.data, FrameFlag.padded, '\x02ab\0\0', 'ab'],
    [FrameType.data, FrameFlag.padded, '\x04ab', ''],
    [FrameType.data, FrameFlag.priority, 'ab', 'ab'],
    [FrameType.headers, FrameFlag.padded | FrameFlag.priority, '\x01\0\0\0\x01\x0fab\0', 'ab'],
    [FrameType.ping, FrameFlag.padded, '12345678', '12345678'],
  ])('finds the content of type %i with flags %i: %j', (type, flags, payload, content) => {
    expect(decodeAll(new Http2Decoder('server'), frame(type, flags, payload)).items).toMatchObject([
      { content: bytesOf(content), payloadBytes: payload.length },
    ]);
  });
});

describe('gRPC', () => {
  itDecodesIncrementally(
    () => new GrpcDecoder(),
    joined(anyBytes.map((body) => fromCharCode(0, 0, 0, 0, body.length) + body)),
  );

  it('reads empty messages, and waits for a huge one', () => {
    const decoder = new GrpcDecoder();
    const { items, state } = decodeAll(decoder, '\0\0\0\0\x02ab\0\0\0\0\0\0\xff\xff\xff\xff');
    expect([items.map(textOf), state, decoder.unreadBytes]).toEqual([['ab', ''], 'incomplete', 5]);
  });
});

describe('Postgres', () => {
  itDecodesIncrementally(
    () => new PostgresDecoder(),
    joined(anyBytes.map((body) => `D\0\0\0${fromCharCode(body.length + 4)}${body}`)),
  );

  it('reads an SSLRequest, which has no type', () => {
    const decoder = new PostgresDecoder();
    decoder.hasType = false;
    expect(decodeAll(decoder, '\0\0\0\x08\x04\xd2\x16\x2f').items).toEqual([
      { type: '', body: bytesOf('\x04\xd2\x16\x2f'), start: 0, end: 8 },
    ]);
  });

  it('skips the refusals of encryption that are announced while it waits', () => {
    const decoder = new PostgresDecoder();
    for (let i = 0; i < 2; i++) {
      expect(decoder.next()).toBe('incomplete');
      decoder.bytesToSkip++;
      decoder.push(bytesOf('N'));
    }
    expect(decodeAll(decoder, 'Z\0\0\0\x05I').items).toEqual([
      { type: 'Z', body: bytesOf('I'), start: 2, end: 8 },
    ]);
  });

  it.each(['Z\0\0\0\x03', 'Z\x80\0\0\0'])('rejects the length in %j', (text) => {
    expect(decodeAll(new PostgresDecoder(), text).state).toBe('malformed');
  });
});
