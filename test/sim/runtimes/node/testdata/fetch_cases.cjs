// Requests to a server that misbehaves on demand. `observe` returns what the client and the server have seen.
const { once } = require('node:events');
const { createServer } = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');
const { gzipSync } = require('node:zlib');

const head = (status, ...fields) => [`HTTP/1.1 ${status}`, ...fields, '', ''].join('\r\n');
const whole = (status, body, ...fields) => head(status, `Content-Length: ${body.length}`, ...fields) + body;
const ok = whole('200 OK', 'hi');
const chunked = head('200 OK', 'Transfer-Encoding: chunked');
const end = (socket) => socket.end();
const reset = (socket) => socket.resetAndDestroy();
const abort = (_, controller) => controller.abort();
const timeOut = (_, controller) => controller.abort(new DOMException('late', 'TimeoutError'));
const post = { method: 'POST', body: 'é' };

async function readFirstPiece({ body }) {
  for await (const piece of body) return Buffer.from(piece).toString();
}

/** `steps` respond to the first request, and every later one gets `ok`. */
const cases = {
  get: {},
  post: { init: post },
  'put without a body': { init: { method: 'PUT' } },
  'empty body': { init: { method: 'PATCH', body: '' } },
  delete: { init: { method: 'DELETE' } },
  'own headers': { init: { ...post, headers: { 'Content-Type': 'a/b', Accept: 'c/d', 'X-Id': '1 2' } } },
  'conditional request': { init: { headers: { 'If-Match': '"1"' } } },
  'repeated header': { init: { headers: { a: '1', A: '2' } } },
  'invalid header': { init: { headers: { a: 'b\r\nc: d' } } },
  'get with a body': { init: { body: 'a' } },
  'binary body': { init: { method: 'post', body: new Uint8Array([65]) } },
  'escaped path': { path: '/a b/../é?q=é' },
  fragment: { path: '/a#b' },
  'aborted before': { init: { signal: AbortSignal.abort() } },
  'server error': { steps: [whole('503 Try Later', 'no', 'Set-Cookie: a', 'Set-Cookie: b')] },
  'no content': { steps: [head('204')] },
  'reset content': { steps: [whole('205 Reset', '')] },
  'unknown status': { steps: [whole('799 Odd', 'a')] },
  'early hints': { steps: [head('103 Early Hints') + ok] },
  'unrequested continue': { steps: [head('100 Continue') + ok] },
  json: { steps: [whole('200 OK', '[1]')], read: (response) => response.json() },
  clone: { read: async (response) => [response.clone().url, await response.text(), response.bodyUsed] },
  'read twice': { read: (response) => response.text().then(() => response.text()) },
  'whole chunks': { steps: [`${chunked}1\r\na\r\n1\r\nb\r\n0\r\n\r\n`] },
  'split response': { steps: [ok.slice(0, 5), ok.slice(5, -1), ok.slice(-1)] },
  'large body': {
    steps: [whole('200 OK', 'a'.repeat(500_000))],
    read: async (response) => (await response.text()).length,
  },
  'cancelled stream': { steps: [`${chunked}9\r\nab`], read: readFirstPiece },
  gzip: { steps: [whole('200 OK', gzipSync('abc').toString('latin1'), 'Content-Encoding: gzip')] },
  'redirect to get': { init: post, steps: [whole('303 See', '', 'Location: /b', 'Connection: close')] },
  'redirect with body': { init: post, steps: [whole('307 See', '', 'Location: /b', 'Connection: close')] },
  'manual redirect': { init: { redirect: 'manual' }, steps: [whole('302 See', '', 'Location: /b')] },
  'connection: close': { steps: [whole('200 OK', 'a', 'Connection: close')] },
  'short keep-alive': { steps: [whole('200 OK', 'a', 'Keep-Alive: timeout=1')] },
  'HTTP/1.0': { steps: [ok.replace('1.1', '1.0')] },
  'body until the end': { steps: [head('200 OK'), 'a', end] },
  'closed when idle': { steps: [ok, end] },
  'closed before the head': { steps: [end] },
  'reset before the head': { steps: [reset] },
  'closed in the body': { steps: [ok.slice(0, -1), end] },
  'reset in the body': { steps: [ok.slice(0, -1), reset] },
  'short last response': { steps: [whole('200 OK', 'ab', 'Connection: close').slice(0, -1), end] },
  'excess bytes': { steps: [`${ok}!`] },
  'not HTTP': { steps: ['-ERR unknown command\r\n'] },
  'space in a name': { steps: [whole('200 OK', 'a', 'Content Type: b')] },
  'invalid length': { steps: [head('200 OK', 'Content-Length: NaN')] },
  'invalid chunk': { steps: [chunked, 'z\r\n'] },
  'long chunk': { steps: [chunked, '1\r\nabc\r\n0\r\n\r\n'] },
  'large head': { steps: [whole('200 OK', '', `A: ${'a'.repeat(20_000)}`)] },
  'aborted before the head': { steps: [abort] },
  'timeout before the head': { steps: [timeOut] },
  'timeout in the body': { steps: [ok.slice(0, -1), timeOut] },
  'aborted after the body': { read: (response, controller) => (controller.abort(), response.text()) },
  refused: { port: 2 },
  'forbidden port': { port: 6000 },
};

function describeError({ name, message, cause }) {
  // The parser's codes differ between versions of Node.
  return [name, message, cause?.name === 'HTTPParserError' ? cause.name : cause?.code];
}

async function observeCase({ init, path = '/', port, steps = [ok], read = (response) => response.text() }) {
  const controller = new AbortController();
  const received = new Map();
  let responding;
  const respond = async (socket) => {
    for (const step of steps) {
      if (typeof step === 'string') socket.write(step, 'latin1');
      else step(socket, controller);
      await sleep(20);
    }
  };
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      received.set(socket, (received.get(socket) ?? '') + bytes.toString());
      if (!bytes.includes('\r\n\r\n')) return;
      if (responding === undefined) responding = respond(socket);
      else socket.write(ok);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${port ?? server.address().port}`;
  const request = async () => {
    const response = await fetch(`http://${host}${path}`, { signal: controller.signal, ...init });
    const { status, statusText, url, type, redirected, headers } = response;
    const body = await read(response, controller).catch(describeError);
    return [response instanceof Response, status, statusText, url, type, redirected, [...headers], body];
  };
  const first = await request().catch(describeError);
  await responding;
  await sleep(20);
  // A second request shows whether the connection is reused.
  if (!first.includes(`http://${host}/b`)) await request().catch(describeError);
  server.close();
  const text = JSON.stringify({ first, received: [...received.values()] });
  return JSON.parse(text.replaceAll(host, 'HOST'));
}

exports.observe = async () => {
  const results = {};
  for (const [name, each] of Object.entries(cases)) results[name] = await observeCase(each);
  return results;
};
