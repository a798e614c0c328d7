/** Compares UDP with the host's kernel. Nothing leaves the loopback interface. */
import { compareWithKernel } from './harness.ts';
import { withSockets } from './sockets.ts';

compareWithKernel(
  withSockets([
    {
      name: 'a datagram keeps its size, from 0 to 65,507 bytes',
      manual: 'udp(7), send(2)',
      program: `
      const [sender, receiver] = [await bindUdp(), await bindUdp()];
      const results = [];
      receiver.on('message', ({ length }) => results.push(length));
      for (const bytes of [0, 65_507, 65_508]) {
        const code = await send(sender, bytes, receiver.address().port, '127.0.0.1');
        if (code !== 'ok') results.push(code);
        await sleep(20);
      }
      return results;`,
      allowed: ['0,65507,EMSGSIZE'],
    },
    {
      name: 'only a connected socket learns that a port is closed',
      manual: 'udp(7)',
      program: `
      const [closed, plain, connected] = [await bindUdp(), await bindUdp(), await bindUdp()];
      const { port } = closed.address();
      await once(closed.close(), 'close');
      const errors = [];
      plain.on('error', ({ code }) => errors.push('plain ' + code));
      connected.on('error', ({ code }) => errors.push('connected ' + code));
      await connectUdp(connected, port);
      const codes = [await send(plain, 1, port, '127.0.0.1'), await send(connected, 1)];
      await sleep(20);
      return [codes, errors];`,
      allowed: ['ok,ok,connected ECONNREFUSED'],
    },
    {
      name: 'a connected socket receives only from its peer, and refuses the others',
      manual: 'connect(2), udp(7)',
      program: `
      const [socket, peer, other] = [await bindUdp(), await bindUdp(), await bindUdp()];
      const { port } = socket.address();
      const events = [];
      socket.on('message', ({ length }) => events.push(length));
      other.on('error', ({ code }) => events.push(code));
      await connectUdp(socket, peer.address().port);
      await connectUdp(other, port);
      await send(other, 1);
      await sleep(20);
      await send(peer, 2, port, '127.0.0.1');
      await sleep(20);
      return events;`,
      allowed: ['ECONNREFUSED,2'],
    },
    {
      name: 'a datagram goes to the most specific address, from a port that the first send binds',
      manual: 'udp(7), ip(7)',
      program: `
      const specific = await bindUdp(0, '127.0.0.1', { reuseAddr: true });
      const { port } = specific.address();
      const wildcard = await bindUdp(port, '0.0.0.0', { reuseAddr: true });
      const sender = dgram.createSocket('udp4');
      const events = [];
      for (const [name, socket] of Object.entries({ specific, wildcard }))
        socket.on('message', (_, from) => events.push(name, from.address, from.port === sender.address().port));
      for (const host of ['127.0.0.1', '127.0.0.2']) {
        await send(sender, 1, port, host);
        await sleep(20);
      }
      return events;`,
      allowed: ['specific,127.0.0.1,true,wildcard,127.0.0.1,true'],
    },
  ]),
);
