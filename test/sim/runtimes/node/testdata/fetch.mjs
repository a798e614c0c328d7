// Prints what the global `fetch` and `WebSocket` do. Its directory has `test.pem`, and undici is installed.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import { createSecureServer } from 'node:http2';
import { zstdCompressSync } from 'node:zlib';
import * as undici from 'undici';

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

const server = http.createServer(({ url, headers }, response) => {
  if (url === '/zstd') response.setHeader('content-encoding', 'zstd').end(zstdCompressSync('decoded'));
  else response.end(headers[url.slice(1)]);
});
// It accepts a WebSocket, sends one message, and drops the connection.
server.on('upgrade', ({ headers }, socket) => {
  const key = `${headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`;
  const accept = createHash('sha1').update(key).digest('base64');
  socket.write(`HTTP/1.1 101 OK\r\nupgrade: websocket\r\nconnection: upgrade\r\nsec-websocket-accept: ${accept}\r\n\r\n`);
  socket.end(Buffer.of(0x81, 0));
});
const origin = await listen(server);
const text = async (path, init) => (await fetch(`http://${origin}/${path}`, init)).text();

const cases = {
  zstd: () => text('zstd'),
  userAgent: () => text('user-agent'),
  userAgentOfPackage: async () => (await undici.fetch(`http://${origin}/user-agent`)).text(),
  sharesClassesWithPackage: () => undici.Response === Response,
  textStream: () => typeof new Response('').textStream,
  ownAgent: () => text('accept', { dispatcher: new undici.Agent({ connections: 4 }) }),
  contentLength: () => text('content-length', { method: 'POST', body: 'abc', headers: { 'content-length': '3' } }),
  async httpVersion() {
    process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0';
    const pem = readFileSync('test.pem');
    const secure = createSecureServer({ key: pem, cert: pem, allowHTTP1: true }, (request, response) =>
      response.end(request.httpVersion),
    );
    return (await fetch(`https://${await listen(secure)}`)).text();
  },
  async droppedWebSocket() {
    const socket = new WebSocket(`ws://${origin}`);
    const classes = [MessageEvent, ErrorEvent, CloseEvent, http.CloseEvent];
    const events = [];
    for (const type of ['message', 'error', 'close'])
      socket.addEventListener(type, (event) => events.push([type, classes.map((each) => event instanceof each)]));
    await new Promise((resolve) => socket.addEventListener('close', resolve));
    return events;
  },
};
for (const [name, observe] of Object.entries(cases)) console.log(name, JSON.stringify(await observe()));
process.exit(0);
