import { createServer } from 'node:http';
import { Duplex } from 'node:stream';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { textBytesMax } from '../../../sim/protocols/decoder.ts';
import { HttpDecoder, type HttpPart } from '../../../sim/protocols/http1.ts';
import { anyBytes, bytesOf, decodeAll, itDecodesIncrementally, textOf } from './support.ts';

const headerLines = fc
  .array(fc.stringMatching(/^X-[a-zA-Z]{1,4}:[ \t]{0,2}[ -~]{0,8}$/), { maxLength: 3 })
  .map((lines) => lines.map((line) => `${line}\r\n`).join(''));
const chunk = fc
  .tuple(anyBytes, fc.constantFrom('', ';a', ';a="b"'))
  .map(([data, extension]) => `${(data.length + 1).toString(16)}${extension}\r\n${data}.\r\n`);
const framedBody = fc.oneof(
  anyBytes.map((body) => `content-LENGTH: ${body.length}\r\n\r\n${body}`),
  fc
    .tuple(fc.array(chunk, { maxLength: 3 }), headerLines)
    .map(([chunks, trailers]) => `Transfer-Encoding: chunked\r\n\r\n${chunks.join('')}0\r\n${trailers}\r\n`),
);
const pipelined = (startLines: string[], body: fc.Arbitrary<string>) =>
  fc
    .array(fc.tuple(fc.constantFrom(...startLines), headerLines, body), { minLength: 1, maxLength: 3 })
    .map((messages) => messages.map(([line, headers, rest]) => `${line}\r\n${headers}${rest}`).join(''));
const requests = pipelined(
  ['GET / HTTP/1.1', 'POST /a?b=c HTTP/1.1'],
  fc.oneof(framedBody, fc.constant('\r\n')),
);

function summarize(part: HttpPart): string {
  if (part.kind === 'head') return part.title;
  return part.kind === 'body' ? `"${textOf(part.bytes)}"` : part.kind;
}

/** Returns the requests as Node's server reads them. */
async function readWithNode(text: string): Promise<object[]> {
  const found: Promise<object>[] = [];
  const server = createServer({ requireHostHeader: false }, (request) => {
    const { method, url, rawHeaders: headers } = request;
    found.push(
      request
        .toArray()
        .then((parts) => ({ title: `${method} ${url}`, headers, body: textOf(Buffer.concat(parts)) })),
    );
  });
  const socket = new Duplex({ read: () => undefined, write: (_bytes, _encoding, done) => done() });
  server.emit('connection', socket);
  // The server's listener comes first, and parses synchronously.
  await new Promise((resolve) => socket.once('data', resolve).push(bytesOf(text)));
  const result = await Promise.all(found);
  socket.destroy();
  server.close();
  return result;
}

describe('requests', () => {
  itDecodesIncrementally(() => new HttpDecoder('request'), requests);

  it("are read as Node's server reads them", { tags: 'slow' }, async () => {
    await fc.assert(
      fc.property(requests, async (text) => {
        const found: { title: string; headers: string[]; body: string }[] = [];
        for (const part of new HttpDecoder('request').push(bytesOf(text))) {
          const last = found.at(-1);
          if (part.kind === 'head') found.push({ title: part.title, headers: part.headers.flat(), body: '' });
          else if (part.kind === 'body' && last !== undefined) last.body += textOf(part.bytes);
        }
        expect(found).toEqual(await readWithNode(text));
      }),
    );
  });

  it('have offsets in the connection', () => {
    const text = 'PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\nA: b\r\n\r\n';
    expect(decodeAll(new HttpDecoder('request', 100), text).items).toMatchObject([
      { kind: 'head', start: 100, end: 146 },
      { kind: 'body', end: 151 },
      { kind: 'lastChunk', end: 156 },
      { kind: 'end', end: 100 + text.length },
    ]);
  });

  it.each([
    'no colon',
    ': no name',
    'Content-Length: -1',
    'Content-Length:',
    'Content-Length: 0\r\nContent-Length: 0',
  ])('with the header %j are decoded, but invalid', (header) => {
    const { items } = decodeAll(new HttpDecoder('request'), `GET / HTTP/1.1\r\n${header}\r\n\r\n`);
    expect(items).toMatchObject([{ isValid: false }, { kind: 'end' }]);
  });

  it.each([
    'PING\r\n\r\n',
    'GET / HTTP/2.0\r\n\r\n',
    'PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n-1\r\n',
  ])('end at the malformed %j', (text) => {
    const decoder = new HttpDecoder('request');
    expect(decodeAll(decoder, text).state).toBe('malformed');
    expect(decodeAll(decoder, 'GET / HTTP/1.1\r\n\r\n')).toEqual({ items: [], state: 'malformed' });
  });

  // A decoder that copied or scanned its buffer for each segment would not finish.
  it('have a limited head, even if it arrives in tiny segments', { tags: 'slow' }, () => {
    const decoder = new HttpDecoder('request');
    expect(decodeAll(decoder, 'x'.repeat(textBytesMax - 1), [4]).state).toBe('incomplete');
    expect(decodeAll(decoder, 'x').state).toBe('malformed');
  });
});

describe('responses', () => {
  itDecodesIncrementally(
    () => new HttpDecoder('response'),
    pipelined(['HTTP/1.1 200 OK', 'HTTP/1.0 500 '], framedBody),
  );

  // The cases of RFC 9112, sections 6.3 and 8.
  it.each([
    ['100 Continue\r\n\r\nHTTP/1.1 204 \r\n\r\n', ['100 Continue', 'end', '204 ', 'end']],
    ['304 \r\nContent-Length: 2\r\n\r\n', ['304 ', 'end']],
    [
      '200 OK\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n',
      ['200 OK', '"ab"', 'lastChunk', 'end'],
    ],
    ['200 OK\r\n\r\nab', ['200 OK', '"ab"', 'end']],
    ['200 OK\r\nContent-Length: 3\r\n\r\nab', ['200 OK', '"ab"']],
    ['200 OK\r\nTransfer-Encoding: chunked\r\n\r\nA\r\nab', ['200 OK', '"ab"']],
    ['200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n', ['200 OK', 'lastChunk']],
  ])('on a closed connection: %j', (text, parts) => {
    expect([...new HttpDecoder('response').push(bytesOf(`HTTP/1.1 ${text}`)).close()].map(summarize)).toEqual(
      parts,
    );
  });

  it('to HEAD have no body', () => {
    const decoder = new HttpDecoder('response');
    decoder.isResponseToHead = true;
    const { items } = decodeAll(decoder, 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n');
    expect(items.map(summarize)).toEqual(['200 OK', 'end']);
  });
});
