/** Node's `net`, `tls`, `dgram`, `http` and `http2` on the simulated network. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { etcd, httpStub, type Machines, type Nemesis } from '../../../../sim/api/library.ts';
import { simulated } from './project.ts';
import { undecidedIn } from '../../run/support.ts';

/** A nemesis that does this once the programs have started. */
const after = (ms: number, inject: (nemesis: Nemesis) => unknown) =>
  function* (nemesis: Nemesis) {
    yield* nemesis.sleep(ms);
    inject(nemesis);
  };

it.runIf(process.platform === 'linux')('sockets behave as on real Node', { tags: 'slow' }, () => {
  const file = fileURLToPath(new URL('testdata/network.mjs', import.meta.url));
  const { lines, violations } = simulated({ 'a.mjs': readFileSync(file, 'utf8') }, (program) => ({
    machines: { a: program('a.mjs', { absent: ['localhost', '127.0.0.1'] }) },
  }));
  expect(violations).toEqual([]);
  expect(lines).toEqual(execFileSync(process.execPath, [file], { encoding: 'utf8' }).trimEnd().split('\n'));
});

it('a listener on all addresses sees mapped IPv4 addresses, and one on loopback is private', () => {
  const { lines } = simulated({
    'server.js': `const net = require('net');
      net.createServer((socket) => socket.end(socket.remoteAddress)).listen(1);
      net.createServer().listen(2, 'localhost');`,
    'client.js': `setTimeout(() => [1, 2].forEach((port, i) => setTimeout(() => require('net').connect(port, 'server')
      .on('data', (text) => console.log(String(text))).on('error', ({ code }) => console.log(code)), 100 * i)), 100)`,
  });
  expect(lines).toEqual(['::ffff:10.0.0.2', 'ECONNREFUSED']);
});

it("keep-alive notices a server's power loss ten seconds after its delay", () => {
  const { logs } = simulated(
    {
      'server.js': `require('net').createServer().listen(1)`,
      'client.js': `setTimeout(() => require('net').connect({ port: 1, host: 'server', keepAlive: true, keepAliveInitialDelay: 3000 })
        .resume().on('error', ({ code }) => console.log(code)), 100)`,
    },
    { nemesis: after(1000, (nemesis) => nemesis.crash('server')) },
  );
  expect(logs.map(({ text, atMs }) => [text, Math.floor(atMs / 1000)])).toEqual([['ETIMEDOUT', 13]]);
});

describe("a socket on a file descriptor does not depend on the host's descriptors", () => {
  it.each([0, 1, 2])('%i is not a socket', (fd) => {
    const { lines, violations } = simulated({
      'a.js': `require('net').createServer().listen({ fd: ${fd} }).on('error', ({ code }) => console.log(code))`,
    });
    expect([lines, violations]).toEqual([['EINVAL'], []]);
  });

  it.each([
    "require('net').createServer().listen({ fd: 900 })",
    "new (require('net').Socket)({ fd: 900 })",
    "require('dgram').createSocket('udp4').bind({ fd: 900 })",
  ])('%s is refused', { tags: 'slow' }, (code) => {
    const { info } = simulated({ 'a.js': code });
    expect(undecidedIn(info.verdict)[0]).toMatchObject({
      id: 'process/fully-simulated',
      message: expect.stringContaining('a socket on a file descriptor is not simulated'),
    });
  });
});

it('a killed process leaves its Unix socket behind', () => {
  const server = `require('net').createServer().listen('/tmp/s', () => console.log('up')).on('error', ({ code }) => console.log(code))`;
  const { lines } = simulated({ 'a.js': server }, { nemesis: after(1000, (nemesis) => nemesis.kill('a')) });
  expect(lines).toEqual(['up', 'EADDRINUSE']);
});

describe('TLS', () => {
  const split = after(0, (nemesis) => nemesis.segmentation(nemesis.machines(), 'split'));

  it('negotiates ALPN and SNI, also when reads are split and when it starts on an open connection', () => {
    const { lines } = simulated(
      {
        'server.js': `const secure = require('tls').createServer({ key: 'any', cert: 'any', ALPNProtocols: ['b', 'a'] },
            (socket) => socket.end(socket.servername + ' ' + socket.alpnProtocol));
          require('net').createServer((socket) => socket.write('!', () => secure.emit('connection', socket))).listen(1)`,
        'client.js': `setTimeout(() => { const socket = require('net').connect(1, 'server').once('data', () =>
          require('stream/consumers').text(require('tls').connect({ socket, servername: 'example', ALPNProtocols: ['a', 'b'] }))
            .then(console.log)); }, 100)`,
      },
      { nemesis: split },
    );
    expect(lines).toEqual(['example b']);
  });

  it('carries HTTP/2', () => {
    const { lines } = simulated({
      'server.js': `require('http2').createSecureServer({}, (request, response) => response.end(request.httpVersion)).listen(443)`,
      'client.js': `setTimeout(() => require('http2').connect('https://server').request().on('data', (text) => console.log(String(text))), 100)`,
    });
    expect(lines).toEqual(['2.0']);
  });

  it('reaches a stub, except on its port 80', { tags: 'slow' }, () => {
    const app = `for (const url of ['https://api/', 'https://api:80/']) console.log(await fetch(url).then(({ ok }) => ok, ({ cause }) => cause.code))`;
    const { lines } = simulated({ 'app.mjs': app }, (program) => ({
      machines: { api: httpStub(), app: program('app.mjs') },
      nemesis: split,
    }));
    expect(lines).toEqual(['GET / 200', 'true', 'ERR_SSL_WRONG_VERSION_NUMBER']);
  });
});

describe('UDP', () => {
  const receiver = `const socket = require('dgram').createSocket('udp4').on('message', (text, { address }) => console.log(text + ' ' + address))
    .bind(9, () => socket.addMembership('239.1.1.1'))`;

  it('reaches one machine, or all by broadcast and multicast', () => {
    const { logs } = simulated({
      'a.js': `const socket = require('dgram').createSocket('udp4').bind(() => socket.setBroadcast(true));
        setTimeout(() => ['b', '255.255.255.255', '239.1.1.1', '239.1.1.2'].forEach((to) => socket.send(to, 9, to)), 100)`,
      'b.js': receiver,
      'c.js': receiver,
    });
    expect(logs.map(({ machine, text }) => `${machine} ${text}`).toSorted()).toEqual([
      'b 239.1.1.1 10.0.0.1',
      'b 255.255.255.255 10.0.0.1',
      'b b 10.0.0.1',
      'c 239.1.1.1 10.0.0.1',
      'c 255.255.255.255 10.0.0.1',
    ]);
  });

  it.each([
    ['8.8.8.8', '10.0.0.1'],
    ['127.0.0.5', '127.0.0.1'],
  ])('a socket that connects to %s has the address %s', (peer, own) => {
    const source = `const socket = require('dgram').createSocket('udp4');
      socket.connect(53, '${peer}', () => console.log(socket.address().address))`;
    expect(simulated({ 'a.js': source }).lines).toEqual([own]);
  });

  it.for([
    [{ lossPer10k: 10_000 }, 0],
    [{ duplicatePer10k: 10_000 }, 2],
  ] as const)('follows its link: %o', ([change, count]) => {
    const { lines } = simulated(
      {
        'a.js': `setTimeout(() => require('dgram').createSocket('udp4').send('x', 9, 'b'), 500)`,
        'b.js': receiver,
      },
      { nemesis: after(100, (nemesis) => nemesis.links(change)) },
    );
    expect(lines).toHaveLength(count);
  });
});

describe("a database's usual port on localhost", () => {
  const get = `fetch('http://localhost:2379/version').then((it) => it.text(), () => 'refused').then(console.log)`;
  const outputWith = (source: string, databases: Machines) => {
    const { lines, violations } = simulated({ 'app.js': source }, (program) => ({
      machines: { ...databases, app: program('app.js') },
      durationMs: 1000,
    }));
    return [...lines, ...violations.map(({ id }) => id)];
  };

  it('reaches the only such database', { tags: 'slow' }, () => {
    expect(outputWith(get, { store: etcd() })).toEqual([expect.stringContaining('etcdserver')]);
    expect(outputWith(get, {})).toEqual(['refused', 'process/fully-simulated']);
  });

  it("reaches the machine's own listener first", { tags: 'slow' }, () => {
    const own = `require('http').createServer((_, it) => it.end('own')).listen(2379, () => ${get})`;
    expect(outputWith(own, { store: etcd() })).toEqual(['own']);
  });
});

describe('forward', () => {
  const files = (host: string, address: string) => ({
    'server.js': `require('net').createServer((socket) => socket.end('hello')).listen(1, '${host}')`,
    'client.js': `setTimeout(() => require('net').connect(${address}).on('data', (text) => console.log(String(text))), 100)`,
  });

  it("lets a program reach another machine's port on localhost", () => {
    const { lines, violations } = simulated(files('::', "2, 'localhost'"), (program) => ({
      machines: {
        server: program('server.js'),
        client: program('client.js', { forward: { 2: 'server:1' } }),
      },
    }));
    expect({ lines, violations }).toEqual({ lines: ['hello'], violations: [] });
  });

  it('lets other machines reach a server that listens on localhost', () => {
    const { lines, violations } = simulated(files('localhost', "1, 'server'"), (program) => ({
      machines: {
        server: program('server.js', { forward: { 1: 'localhost' } }),
        client: program('client.js'),
      },
    }));
    expect({ lines, violations }).toEqual({ lines: ['hello'], violations: [] });
  });

  it.each([
    [{ 1: 'nowhere' }, '`forward` sends port 1 to "nowhere", but no machine has that name'],
    [{ 1: 'a:0' }, '`host` or `host:port`'],
    [{ 70_000: 'a' }, 'forward'],
  ])('rejects %o', (forward, message) => {
    expect(() =>
      simulated({ 'a.js': '' }, (program) => ({ machines: { a: program('a.js', { forward }) } })),
    ).toThrow(message);
  });
});
