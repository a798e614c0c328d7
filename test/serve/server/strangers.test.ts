import { EventEmitter } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { bodiesBytesMax } from '../../../core/limits.ts';
import { sharedRoom } from '../../../core/serve/endpoints/listener.ts';
import { Bodies } from '../../../core/serve/endpoints/reply.ts';
import { asMember, Strangers, toStranger } from '../../../core/serve/security/strangers.ts';

it('an error that a connection brings about ends the connection, and is told once; the member’s own goes on up', async () => {
  const lines: string[] = [];
  const strangers = new Strangers({ enabled: () => true, line: (_level, text) => void lines.push(text) });
  const asked: string[] = [];
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (bytes: Buffer) => {
      const word = bytes.toString();
      asked.push(word);
      if (word === 'throw') throw new Error('thrown');
      const answer = toStranger(() => {
        throw new Error('in the answer');
      });
      // What the answer throws does not reach the member that gives it.
      asMember(answer);
      expect(() => asMember(() => JSON.parse('{') as unknown)).toThrow(SyntaxError);
    });
  });
  strangers.guard(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  for (const word of ['throw', 'throw', 'answer']) {
    await new Promise((resolve) =>
      connect(port, '127.0.0.1')
        .on('error', () => undefined)
        .on('close', resolve)
        .end(word),
    );
  }
  await new Promise((resolve) => server.close(resolve));
  expect(asked).toEqual(['throw', 'throw', 'answer']);
  expect(lines).toEqual([
    expect.stringMatching(/closed a connection that caused an error: thrown \(at .*strangers.test/),
    expect.stringContaining('in the answer'),
  ]);
});

it('servers that share room take so many connections together, and the next when one has gone', async () => {
  const share = sharedRoom(2);
  const servers = [createServer(), createServer()];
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
    const closed = new Promise((resolve) => socket.once('close', resolve).resume());
    return Promise.race([
      closed.then(() => false),
      new Promise<boolean>((resolve) => setTimeout(resolve, 100, true)),
    ]);
  };
  expect([await isTaken(0), await isTaken(1), await isTaken(0), await isTaken(1)]).toEqual([
    true,
    true,
    false,
    false,
  ]);
  sockets[0]?.destroy();
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(await isTaken(1)).toBe(true);
  for (const socket of sockets) socket.destroy();
  for (const server of servers) await new Promise((resolve) => server.close(resolve));
});

it('who sends slowly to one face stands in nobody’s way at the other', () => {
  const [clients, members] = [new Bodies(), new Bodies()];
  const outcomes: string[] = [];
  const send = (bodies: Bodies, name: string, bytes: number): EventEmitter => {
    const request = new EventEmitter();
    const refuse = (): void => void outcomes.push(`${name} refused`);
    bodies.gather(request as IncomingMessage, Infinity, refuse, (body) => {
      if (body !== null) outcomes.push(`${name} taken`);
    });
    // It is counted, not looked at.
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
