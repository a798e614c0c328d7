import { once } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import net from 'node:net';
import { text } from 'node:stream/consumers';

const listening = async (server) => (await once(server.listen(0, '127.0.0.1'), 'listening'), server.address().port);
const echo = net.createServer((socket) => socket.pipe(socket));
const port = await listening(echo);
console.log((await text(net.connect(port, '127.0.0.1').end('x'.repeat(5_000_000)))).length);
console.log(await once(net.createServer().listen(port, '127.0.0.1'), 'listening').catch(({ code }) => code));
// On a busy host, a timeout that is set earlier can fire before the connection is made.
const idle = net.connect(port, '127.0.0.1', () => idle.setTimeout(20));
for (const event of ['connect', 'timeout', 'finish', 'end', 'close']) idle.on(event, () => console.log(event, idle.readyState));
await once(idle, 'timeout');
await once(idle.resume().end(), 'close');
await once(echo.close(), 'close');
console.log(await once(net.connect(port, '127.0.0.1'), 'connect').catch(({ code }) => code));

const handle = async (request, response) => (request.url === '/cut' ? request.socket.destroy() : response.end(`got ${await text(request)}`));
const pages = http.createServer(handle);
const url = `http://127.0.0.1:${await listening(pages)}`;
for (const body of ['one', 'two']) {
  const request = http.request(url, { method: 'POST' }).end(body);
  console.log(await text((await once(request, 'response'))[0]), request.reusedSocket);
  console.log(await (await fetch(url, { method: 'POST', body })).text());
}
console.log(await fetch(`${url}/cut`).catch((error) => `${error instanceof TypeError} ${error.cause.code}`));
pages.close();

const streams = http2.createServer(handle);
const session = http2.connect(`http://127.0.0.1:${await listening(streams)}`);
console.log((await text(session.request({ ':method': 'POST' }).end('y'.repeat(300_000)))).length);
session.close();
streams.close();
process.on('exit', (code) => console.log('exit', code));
