/** Compares TCP, Unix sockets and lookups with the host's kernel. Nothing leaves the loopback interface. */
import { compareWithKernel, type KernelRow } from './harness.ts';
import { withSockets } from './sockets.ts';

/** A server that has unread input if `hasInput`, writes `bytes`, and then runs `ending`. */
const respond = (bytes: string, hasInput: boolean, ending: string, path = ''): string => `
  const [client, server] = await pair(${path});
  ${hasInput ? 'await write(client, 6); await sleep(20);' : ''}
  await write(server, ${bytes});
  ${ending};
  await sleep(50);
  return share(client, ${bytes});`;

/** A child process writes to a client that does not read, and is killed. */
const killed = (hasInput: boolean): string => `
  const listener = await listen();
  fs.writeFileSync('child.cjs', \`
    const socket = require('net').connect(\${listener.address().port}, '127.0.0.1').pause();
    socket.write(Buffer.alloc(\${total}), () => process.send('written'));
    setInterval(() => {}, 1000);\`);
  const child = require('node:child_process').fork('child.cjs');
  const [[socket]] = await Promise.all([once(listener, 'connection'), once(child, 'message')]);
  ${hasInput ? 'await write(socket, 1); await sleep(20);' : ''}
  child.kill('SIGKILL');
  await once(child, 'exit');
  await sleep(50);
  return share(socket);`;

const rows: KernelRow[] = [
  {
    name: 'a close delivers everything',
    manual: 'close(2)',
    program: respond('total', false, 'server.destroy()'),
    allowed: ['all'],
  },
  {
    name: 'a close with unread input loses what is unsent',
    manual: 'RFC 1122, 4.2.2.13',
    program: respond('total', true, 'server.destroy()'),
    allowed: ['part'],
  },
  {
    name: 'a close with unread input delivers what fits in the window',
    manual: 'RFC 1122, 4.2.2.13',
    program: respond('20_000', true, 'server.destroy()'),
    allowed: ['all'],
  },
  {
    name: 'a shutdown before that close does not save the data',
    manual: 'shutdown(2)',
    program: respond('total', true, 'server.end(); await sleep(20); server.destroy()'),
    allowed: ['part'],
  },
  {
    name: 'a linger time of zero loses what is unsent',
    manual: 'socket(7)',
    program: respond('total', false, 'server.resetAndDestroy()'),
    allowed: ['part'],
  },
  {
    name: 'input after a close loses what is unsent',
    manual: 'RFC 1122, 4.2.2.13',
    program: respond('total', false, 'server.destroy(); await sleep(20); await write(client, 1)'),
    allowed: ['part'],
  },
  {
    name: 'a Unix socket with unread input delivers everything',
    manual: 'unix(7)',
    program: respond('150_000', true, 'server.destroy()', "'socket'"),
    allowed: ['all'],
  },
  {
    name: 'a killed process delivers everything',
    manual: '_exit(2)',
    program: killed(false),
    allowed: ['all'],
    durationMs: 3000,
  },
  {
    name: 'a killed process with unread input loses what is unsent',
    manual: '_exit(2)',
    program: killed(true),
    allowed: ['part'],
    durationMs: 3000,
  },
  {
    name: 'a reset fails a read',
    manual: 'recv(2)',
    program: `
      const [client, server] = await pair();
      server.resetAndDestroy();
      return drain(client);`,
    allowed: ['0,ECONNRESET'],
  },
  {
    name: 'the second write to a closed peer fails',
    manual: 'send(2)',
    program: `
      const [client, server] = await pair();
      server.destroy();
      await sleep(20);
      const first = await write(client, 1);
      await sleep(20);
      return [first, await write(client, 1)];`,
    allowed: ['ok,EPIPE'],
  },
  {
    name: 'a socket receives after its shutdown',
    manual: 'shutdown(2)',
    program: `
      const [client, server] = await pair();
      client.end('request');
      const request = await drain(server);
      server.end('response');
      return [request, await drain(client)];`,
    allowed: ['7,end,8,end'],
  },
  {
    name: 'a zero window blocks the writer until the peer reads',
    manual: 'tcp(7)',
    program: `
      const [client, server] = await pair();
      const written = write(client, 2 ** 25);
      const before = await Promise.race([written, sleep(300).then(() => 'blocked')]);
      client.end();
      return [before, await share(server, 2 ** 25), await written];`,
    allowed: ['blocked,all,ok'],
  },
  {
    name: 'a blocked writer fails when its peer closes',
    manual: 'send(2)',
    program: `
      const [client, server] = await pair();
      const written = write(client, 2 ** 25);
      await sleep(50);
      server.destroy();
      return written;`,
    allowed: ['ECONNRESET', 'EPIPE'],
  },
  {
    name: 'a port is in use until its listener closes, and then refuses',
    manual: 'bind(2), connect(2)',
    program: `
      const listener = await listen();
      const { port } = listener.address();
      const second = await codeOf(() => listen({ host: '127.0.0.1', port }));
      await once(listener.close(), 'close');
      return [second, await codeOf(() => dial(port))];`,
    allowed: ['EADDRINUSE,ECONNREFUSED'],
  },
  {
    name: 'a listener has only its own loopback address',
    manual: 'ip(7)',
    program: `
      const { port } = (await listen({ host: '127.0.0.2', port: 0 })).address();
      return [await codeOf(() => dial(port, '127.0.0.2')), await codeOf(() => dial(port, '127.0.0.3'))];`,
    allowed: ['ok,ECONNREFUSED'],
  },
  {
    name: 'localhost is the loopback address, in any case',
    manual: 'hosts(5)',
    program: `return Promise.all(['localhost', 'LocalHost'].map(async (name) => (await dns.lookup(name, 4)).address));`,
    allowed: ['127.0.0.1,127.0.0.1'],
  },
  {
    name: 'a name may be an address in any notation of inet_aton',
    manual: 'getaddrinfo(3)',
    program: `
      const names = ['127.0.0.1', '127.1', '127.0.258', '2130706433', '0x7f.1', '0177.0.0.010'];
      return Promise.all(names.map((name) => dns.lookup(name, 4).then(({ address }) => address, ({ code }) => code)));`,
    allowed: ['127.0.0.1,127.0.0.1,127.0.1.2,127.0.0.1,127.0.0.1,127.0.0.8'],
  },
  {
    name: 'the loopback address has a name',
    manual: 'getnameinfo(3)',
    program: `return (await dns.lookupService('127.0.0.1', 54_321)).hostname.split('.')[0];`,
    allowed: ['localhost'],
  },
];

compareWithKernel(withSockets(rows));
