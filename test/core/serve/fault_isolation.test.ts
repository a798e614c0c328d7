import { EventEmitter } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { bodiesBytesMax } from '../../../core/limits.ts';
import { createConnectionLimiter } from '../../../core/serve/endpoints/listener.ts';
import { BodyReader } from '../../../core/serve/endpoints/reply.ts';
import {
  asMember,
  ConnectionFaultIsolator,
  bindToConnection,
} from '../../../core/serve/security/fault_isolation.ts';

it('a connection’s error closes it and is logged once, while the member’s own errors propagate', async () => {
  const lines: string[] = [];
  const isolator = new ConnectionFaultIsolator({
    enabled: () => true,
    line: (_level, text) => void lines.push(text),
  });
  const received: string[] = [];
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (bytes: Buffer) => {
      const command = bytes.toString();
      received.push(command);
      if (command === 'throw') throw new Error('thrown');
      const respond = bindToConnection(() => {
        throw new Error('in the response');
      });
      // An error in the response callback does not reach the member that invokes it.
      asMember(respond);
      expect(() => asMember(() => JSON.parse('{') as unknown)).toThrow(SyntaxError);
    });
  });
  isolator.guard(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  for (const command of ['throw', 'throw', 'respond']) {
    await new Promise((resolve) =>
      connect(port, '127.0.0.1')
        .on('error', () => undefined)
        .on('close', resolve)
        .end(command),
    );
  }
  await new Promise((resolve) => server.close(resolve));
  expect(received).toEqual(['throw', 'throw', 'respond']);
  expect(lines).toEqual([
    expect.stringMatching(/closed a connection that caused an error: thrown \(at .*fault_isolation.test/),
    expect.stringContaining('in the response'),
  ]);
});

it('servers with a shared connection limit reject extra connections until one closes', async () => {
  const share = createConnectionLimiter(2);
  const accepted: Socket[] = [];
  const echo = (socket: Socket): void => void accepted.push(socket.on('error', () => undefined).pipe(socket));
  const servers = [createServer(echo), createServer(echo)];
  for (const server of servers) {
    share(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  }
  const sockets: Socket[] = [];
  const isTaken = async (at: number): Promise<boolean> => {
    const socket = connect(((servers[at] as Server).address() as AddressInfo).port, '127.0.0.1').on(
      'error',
      () => undefined,
    );
    sockets.push(socket);
    socket.write('x');
    return new Promise((resolve) =>
      socket.once('data', () => resolve(true)).once('close', () => resolve(false)),
    );
  };
  expect([await isTaken(0), await isTaken(1), await isTaken(0), await isTaken(1)]).toEqual([
    true,
    true,
    false,
    false,
  ]);
  const released = new Promise((resolve) => accepted[0]?.once('close', resolve));
  sockets[0]?.destroy();
  await released;
  expect(await isTaken(1)).toBe(true);
  for (const socket of sockets) socket.destroy();
  for (const server of servers) await new Promise((resolve) => server.close(resolve));
});

it('slow senders on the client listener do not affect the peer listener', () => {
  const [clients, members] = [new BodyReader(), new BodyReader()];
  const outcomes: string[] = [];
  const send = (bodies: BodyReader, name: string, bytes: number): EventEmitter => {
    const request = new EventEmitter();
    const refuse = (): void => void outcomes.push(`${name} refused`);
    bodies.read(request as IncomingMessage, Infinity, refuse, (body) => {
      if (body !== null) outcomes.push(`${name} taken`);
    });
    // Emit a fake chunk that has only a length, because nothing else is read.
    request.emit('data', { length: bytes });
    return request;
  };
  const slow = send(clients, 'slow', bodiesBytesMax);
  send(clients, 'next', 1);
  const member = send(members, 'member', 1);
  slow.emit('close');
  member.emit('data', Buffer.from('x'));
  send(clients, 'later', 1);
  expect(outcomes).toEqual(['next refused']);
});
