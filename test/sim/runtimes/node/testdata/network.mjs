// Each probe prints one line, which must be the same on real Node.
import dgram from 'node:dgram';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import tls from 'node:tls';

const host = '127.0.0.1';
const open = async (server) => (await once(server.listen(0, host), 'listening'), { host, port: server.address().port });
const closedPort = async (server = net.createServer()) => [await open(server), server.close()][0];
const errorOf = async (emitter) => (await once(emitter, 'error'))[0];
const bound = async (socket = dgram.createSocket('udp4')) => (await once(socket.bind(0, host), 'listening'), socket);
/** Returns a client, and the server's end of its connection, which does not read yet. */
async function pair(options) {
  const server = net.createServer({ pauseOnConnect: true });
  const client = net.connect({ ...(await open(server)), ...options });
  return [client, (await Promise.all([once(server, 'connection'), once(client, 'connect')]))[0][0]];
}
const write = (socket, data) => new Promise((done) => socket.write(data, done));

const probes = {
  async 'write to a closed peer'() {
    const [client, other] = await pair({ allowHalfOpen: true });
    other.destroy();
    await once(client.resume().on('error', () => {}), 'end');
    for (; ; await sleep(10)) {
      const error = await write(client, 'x');
      if (error) return `${error.syscall} ${error.code}`;
    }
  },
  async 'close with unread data'() {
    const [client, other] = await pair();
    await write(client.resume(), 'x');
    await sleep(50);
    other.destroy();
    return (await errorOf(client)).message;
  },
  async 'destroy drops the write queue'() {
    const [client, other] = await pair();
    other.write(Buffer.alloc(3e7));
    other.destroy();
    return (await text(client)).length < 3e7;
  },
  async 'two writes in one read'() {
    const [client, other] = await pair({ noDelay: true });
    for (const each of 'ab') await write(client, each), await sleep(50);
    return String((await once(other.resume(), 'data'))[0]);
  },
  async 'lookup option'() {
    const lookup = (name, options, then) => then(new Error(`${name} is forbidden`));
    return (await errorOf(net.connect({ host: 'localhost', port: 1, lookup }))).message;
  },
  async 'maxConnections'() {
    const server = Object.assign(net.createServer(), { maxConnections: 1 });
    const address = await open(server);
    for (let i = 0; i < 2; i++) net.connect(address).on('error', () => {});
    return (await once(server, 'drop'))[0].remoteAddress;
  },
  async "listen on another server's handle"() {
    const first = net.createServer();
    const address = await open(first);
    await once(net.createServer((socket) => socket.end('second')).listen(first), 'listening');
    return text(net.connect(address));
  },
  async 'headersTimeout and requestTimeout'() {
    const options = { requestTimeout: 200, headersTimeout: 100, connectionsCheckingInterval: 20 };
    const address = await open(http.createServer(options, () => {}));
    const send = async (request) => {
      const socket = net.connect(address);
      socket.write(request);
      return (await text(socket)).slice(9, 12);
    };
    return Promise.all(['GET / HTTP/1.1\r\n', 'POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\n\r\n'].map(send));
  },
  async 'TLS to a plain port'() {
    const address = await open(http.createServer());
    return (await Promise.all([https.get(address), tls.connect(address)].map(errorOf))).map(({ code }) => code.slice(0, 7));
  },
  async 'plain text to a TLS port'() {
    const server = https.createServer();
    const request = http.get(await open(server));
    return (await Promise.all([once(server, 'tlsClientError'), once(request, 'error')])).map(([{ code }]) => code);
  },
  async 'HTTP/2 to a closed port'() {
    const session = http2.connect(`http://${host}:${(await closedPort()).port}`);
    return Promise.race([once(session, 'connect').then(() => 'connect'), errorOf(session)]).catch(({ code }) => code);
  },
  async 'HTTP/2 addresses and idle timeout'() {
    const server = http2.createServer((request, response) => response.end(request.socket.remoteAddress));
    const session = http2.connect(`http://${host}:${(await open(server)).port}`);
    const body = await text(session.request());
    await new Promise((done) => session.setTimeout(20, done));
    return body;
  },
  async 'HTTP/2 body after awaiting the headers'() {
    const server = http2.createServer((request, response) => setTimeout(() => response.end('body'), 1));
    const stream = http2.connect(`http://${host}:${(await open(server)).port}`).request();
    await once(stream, 'response');
    return text(stream);
  },
  async 'HTTP/2 GOAWAY after awaiting the settings'() {
    const settingsAndGoaway = Buffer.from('000000040000000000' + '000008070000000000' + '00'.repeat(8), 'hex');
    const server = net.createServer((socket) => socket.on('error', () => {}).once('data', () => socket.write(settingsAndGoaway)));
    const session = http2.connect(`http://${host}:${(await open(server)).port}`);
    await once(session, 'remoteSettings');
    return session.closed;
  },
  async 'Unix socket'() {
    const path = `${fs.mkdtempSync('/tmp/socket-')}/s`;
    const server = net.createServer((socket) => socket.end('hello'));
    await once(server.listen(path), 'listening');
    const results = [await text(net.connect(path)), (await errorOf(net.createServer().listen(path))).code];
    await once(server.close(), 'close');
    fs.rmdirSync(path.slice(0, -2));
    return [...results, (await errorOf(net.connect(path))).code];
  },
  async 'UDP'() {
    const [one, two] = [await bound(), await bound()];
    const { port } = two.address();
    one.send(['a', 'b'], port, host);
    const [message, from] = await once(two, 'message');
    two.close();
    one.connect(port, host, () => one.send('x'));
    return [message, from.port === one.address().port, (await errorOf(one)).code];
  },
};

for (const [name, probe] of Object.entries(probes)) console.log(`${name}: ${await probe()}`);
process.exit();
