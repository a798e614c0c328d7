/** Compares binding, addressing and lookups with the host's kernel. Nothing leaves the loopback interface. */
import { existsSync } from 'node:fs';
import { compareWithKernel } from './harness.ts';
import { withSockets } from './sockets.ts';

compareWithKernel(
  withSockets([
    {
      name: 'a port is free once its listener closes, although its connections live on',
      manual: 'socket(7), accept(2)',
      program: `
      const listener = await listen();
      const { port } = listener.address();
      const client = net.connect(port, '127.0.0.1');
      const [server] = await once(listener, 'connection');
      listener.close();
      await sleep(20);
      const code = await codeOf(() => listen({ host: '127.0.0.1', port }));
      server.end('alive');
      return [code, await drain(client)];`,
      allowed: ['ok,5,end'],
    },
    {
      name: 'a port belongs to one protocol and one address',
      manual: 'bind(2), ip(7)',
      program: `
      const { port } = (await listen()).address();
      return codesOf([
        () => listen({ host: '127.0.0.2', port }),
        () => listen({ host: '0.0.0.0', port }),
        () => bindUdp(port),
        () => bindUdp(port),
      ]);`,
      allowed: ['ok,EADDRINUSE,ok,EADDRINUSE'],
    },
    {
      name: 'a client can bind its address, but not to the port of a listener',
      manual: 'bind(2), getpeername(2)',
      program: `
      const listener = await listen();
      const { port } = listener.address();
      const client = net.connect({ host: '127.0.0.1', port, localAddress: '127.0.0.5' });
      const [[server]] = await Promise.all([once(listener, 'connection'), once(client, 'connect')]);
      const taken = { host: '127.0.0.1', port, localAddress: '127.0.0.1', localPort: port };
      const code = await codeOf(() => once(net.connect(taken), 'connect'));
      return [server.remoteAddress, server.remotePort === client.localPort, server.localAddress, code];`,
      allowed: ['127.0.0.5,true,127.0.0.1,EADDRINUSE'],
    },
    {
      name: 'a connection to another loopback address comes from 127.0.0.1',
      manual: 'ip(7), getsockname(2)',
      program: `
      const listener = await listen({ host: '127.0.0.2', port: 0 });
      const client = net.connect(listener.address().port, '127.0.0.2');
      const [[server]] = await Promise.all([once(listener, 'connection'), once(client, 'connect')]);
      const any = net.connect((await listen()).address().port, '0.0.0.0');
      await once(any, 'connect');
      return [client.remoteAddress, client.localAddress, server.localAddress, server.remoteAddress, any.remoteAddress];`,
      allowed: ['127.0.0.2,127.0.0.1,127.0.0.2,127.0.0.1,127.0.0.1'],
    },
    {
      name: 'a Unix socket is reached through its inode',
      manual: 'unix(7)',
      program: `
      const connect = (path) => () => once(net.connect(path), 'connect');
      await listen('./a');
      fs.renameSync('a', 'b');
      fs.symlinkSync('b', 'link');
      const moved = await codesOf(['./a', './b', './link'].map(connect));
      fs.unlinkSync('b');
      fs.writeFileSync('a', '');
      return [moved, await codesOf([connect('./b'), connect('./a'), () => listen('./b')])];`,
      allowed: ['ENOENT,ok,ok,ENOENT,ECONNREFUSED,ok'],
    },
    {
      name: "a killed server's socket file stays, but its abstract name does not",
      manual: 'unix(7)',
      program: `
      const abstract = '\\0detcd-kernel-' + process.pid;
      fs.writeFileSync('child.cjs', \`
        const listen = (path, then) => require('net').createServer().listen(path, then);
        listen('./s', () => listen(\${JSON.stringify(abstract)}, () => process.send('listening')));\`);
      const child = require('node:child_process').fork('child.cjs');
      await once(child, 'message');
      child.kill('SIGKILL');
      await once(child, 'exit');
      return [fs.statSync('s').isSocket(), await codesOf([
        () => once(net.connect('./s'), 'connect'),
        () => listen('./s'),
        () => fs.openSync('s'),
        () => once(net.connect(abstract), 'connect'),
        () => listen(abstract),
      ])];`,
      allowed: ['true,ECONNREFUSED,EADDRINUSE,ENXIO,ECONNREFUSED,ok'],
      durationMs: 3000,
    },
    {
      name: 'the first write to a closed Unix socket fails',
      manual: 'unix(7), send(2)',
      program: `
      const [client, server] = await pair('./s');
      server.destroy();
      await sleep(20);
      return write(client, 1);`,
      allowed: ['EPIPE'],
    },
  ]),
);

// A minimal container has no names for its ports.
if (process.platform !== 'linux' || existsSync('/etc/services'))
  compareWithKernel(
    withSockets([
      {
        name: 'a well-known port has the name of its service',
        manual: 'getnameinfo(3), services(5)',
        program: `
      const ports = [22, 80, 443, 5432, 54_321];
      return Promise.all(ports.map(async (port) => (await dns.lookupService('127.0.0.1', port)).service));`,
        allowed: ['ssh,http,https,postgresql,54321'],
      },
    ]),
  );
